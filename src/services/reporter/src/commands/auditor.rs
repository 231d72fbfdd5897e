//! Reconciles and supervises each day in a thread of its own, for the most part while the day is
//! open. Every host does so: each has a database of its own.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use rialto_config::venue::{Program, Venue};
use rialto_reports::{
    Check, DateSums, DueDay, Location, Progress, Reconciled, ReportError, Reports, due_days,
};
use rialto_runtime::sys::process::give_way;

use super::{now, say};

/// Differences of a day that are logged.
const SAID_MAX: u64 = 20;
/// The rows of the open day are compared after this many events.
const STEP: u64 = 1 << 18;
/// The first pause after an error, such as damage that the node then repairs. Each further one is
/// twice as long, because an attempt may read a whole day.
const RETRY: Duration = Duration::from_secs(10);

/// The thread, which ends with this.
#[derive(Debug)]
pub(crate) struct Auditor {
    /// The present day and the database's last event, as the thread knows them.
    told: (u64, u64),
    tell: Sender<(u64, u64)>,
    /// Until then a server has no index for the comparison of an open day.
    was_current: bool,
    reconciled: Receiver<u64>,
}

struct Work {
    logs: PathBuf,
    archive: Option<PathBuf>,
    database: Location,
    /// The venue whose node is told each result.
    venue: Option<Venue>,
    reconciled: Sender<u64>,
}

impl Auditor {
    pub(crate) fn new(
        logs: &Path,
        archive: Option<&Path>,
        database: &Location,
        venue: Option<&Venue>,
    ) -> Self {
        let ((tell, told), (done, reconciled)) = (channel(), channel());
        let logs = logs.to_owned();
        let archive = archive.map(Path::to_owned);
        let database = database.clone();
        let venue = venue.cloned();
        let work = Work { logs, archive, database, venue, reconciled: done };
        let thread = thread::Builder::new().name("auditor".to_owned());
        if let Err(error) = thread.spawn(move || work.run(&told)) {
            say(&format!("cannot reconcile: {error}"));
        }
        Self { told: (0, 0), tell, was_current: false, reconciled }
    }

    /// Returns a day whose logs are not needed any more, if there is one.
    pub(crate) fn poll(&mut self, progress: &Progress) -> Option<u64> {
        self.was_current |= progress.is_current();
        if progress.day > self.told.0 || self.was_current && progress.sequence > self.told.1 + STEP
        {
            self.told = (progress.day, progress.sequence);
            let _has_not_started = self.tell.send(self.told);
        }
        self.reconciled.try_iter().last()
    }
}

impl Work {
    fn places(&self) -> (&Path, Option<&Path>, &Location) {
        (&self.logs, self.archive.as_deref(), &self.database)
    }

    fn run(&self, told: &Receiver<(u64, u64)>) {
        // If this fails, the comparison only takes more of the machine.
        let _ = give_way();
        let mut day = 0;
        let mut check = None;
        let mut sums = None;
        let mut has_failed = false;
        let mut retry_at = None::<Instant>;
        let mut pause = RETRY;
        loop {
            let wait = retry_at.map(|at| at.saturating_duration_since(Instant::now()));
            let at = match told.recv_timeout(wait.unwrap_or(Duration::MAX)) {
                Ok(at) => told.try_iter().last().unwrap_or(at),
                Err(RecvTimeoutError::Timeout) => {
                    pause *= 2;
                    retry_at = self.close(None, None).then(|| Instant::now() + pause);
                    continue;
                }
                Err(RecvTimeoutError::Disconnected) => return,
            };
            if at.0 > day {
                pause = RETRY;
                retry_at = self.close(check.take(), sums.take()).then(|| Instant::now() + pause);
                (day, has_failed) = (at.0, false);
            } else if !has_failed {
                let advance = || Check::advance(check, self.places(), at);
                check = catch_unwind(AssertUnwindSafe(advance)).unwrap_or_default();
                has_failed = check.is_none();
                if self.venue.is_some() {
                    let advance = || Reports::open(&self.database).ok()?.sum_up(sums, day).ok();
                    sums = catch_unwind(AssertUnwindSafe(advance)).unwrap_or_default();
                }
            }
        }
    }

    /// Reconciles the days that are due. Returns whether an error kept it from comparing one.
    fn close(&self, mut check: Option<Check>, mut sums: Option<DateSums>) -> bool {
        let mut has_error = false;
        let days = due_days(&self.database).unwrap_or_else(|error| {
            say(&format!("cannot reconcile: {error}"));
            Vec::new()
        });
        for day in days {
            // A comparison that panics has failed too, and the node must learn that.
            let copies = self.venue.as_ref().and_then(|venue| venue.kept_days.as_ref());
            let attempt = || match (compare(&mut check, self.places(), &day), copies) {
                // The storage may hang, so it is asked only for a day that this host lacks.
                (Err(ReportError::Hole { .. }), Some((_, copies))) => {
                    compare(&mut None, (&self.logs, Some(copies), &self.database), &day)
                }
                (compared, _) => compared,
            };
            let compared = catch_unwind(AssertUnwindSafe(attempt));
            if let Some(venue) = &self.venue {
                let is_equal = matches!(compared, Ok(Ok(Reconciled { differences: 0, .. })));
                let name = if is_equal { "reconciled_s" } else { "reconcile_failing_s" };
                let alerts = supervise(sums.take(), &self.database, &day);
                let alerts = alerts.unwrap_or_else(|error| {
                    say(&format!("cannot make the reports of supervision: {error}"));
                    1
                });
                let mut status = vec![(name, now().second()), ("supervision_alerts", alerts)];
                status.extend(is_equal.then_some(("reconciled_event", day.events().1)));
                // If this fails, the node sees the age of the result before it.
                let _ = venue.write_status(Program::Reporter, &status);
            }
            // Last, so that after a restart the day is still due unless it was supervised.
            match compared.map(|done| record(&self.database, &day, done?)) {
                Ok(Ok(Reconciled { differences: 0, .. })) => {
                    let _ = self.reconciled.send(day.number());
                }
                Ok(Err(error)) => {
                    let error = error.given(self.archive.as_deref());
                    say(&format!("cannot reconcile a day: {error}"));
                    has_error = true;
                }
                // The logs of this day are kept to find out why.
                _ => break,
            }
        }
        has_error
    }
}

/// Counts and logs the alerts of a day's date.
fn supervise(
    begun: Option<DateSums>,
    database: &Location,
    day: &DueDay,
) -> Result<u64, ReportError> {
    let Some(date) = day.date() else { return Ok(0) };
    let mut reports = Reports::open(database)?;
    let mut alerts = BTreeMap::new();
    let sums = reports.sum_up(begun, day.number())?;
    reports.supervise_all(sums, |name, row| {
        if row.integer("alert") == 1 {
            *alerts.entry(name).or_default() += 1;
        }
    })?;
    for (name, alerts) in &alerts {
        say(&format!(
            "{alerts} alerts: rialto report {name} --alerts --from {date} --to {date} \
             --database DATABASE"
        ));
    }
    Ok(alerts.values().sum())
}

fn compare(
    begun: &mut Option<Check>,
    places: (&Path, Option<&Path>, &Location),
    day: &DueDay,
) -> Result<Reconciled, ReportError> {
    let mut said = 0;
    day.compare(begun, places, &mut |row| {
        said += 1;
        if said <= SAID_MAX {
            say(&format!("difference: {}", row.json()));
        }
        Ok(())
    })
}

fn record(database: &Location, day: &DueDay, done: Reconciled) -> Result<Reconciled, ReportError> {
    day.record(database, now(), done)?;
    let date = day.date().map_or_else(String::new, |date| date.to_string());
    let Reconciled { rows, balances, differences, .. } = done;
    say(&format!(
        "reconciled {date}: {rows} rows, {balances} balances of the engine: {differences} \
         differences"
    ));
    if differences > 0 {
        say(&format!("to see all of them: rialto report reconcile --date {date}"));
    }
    Ok(done)
}
