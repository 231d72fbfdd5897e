//! Reconciles and supervises each day that has ended, in a thread of its own. Every host does so:
//! each has a database of its own.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, channel};
use std::thread;

use rialto_config::venue::{Program, Venue};
use rialto_reporter::{
    DueDay, Filter, Location, Reconciled, ReportError, Reports, Supervision, due_days,
    reconcile_due_with_archive,
};
use rialto_runtime::sys::process::give_way;

use super::{now, say};

/// Starts the comparisons.
#[derive(Debug)]
pub(crate) struct Auditor {
    logs: PathBuf,
    archive: Option<PathBuf>,
    database: Location,
    /// The venue whose node is told each result.
    venue: Option<Venue>,
    /// The day up to which was looked for ended days.
    day: u64,
    /// Receives the number of each reconciled day, and is closed after the last.
    running: Option<Receiver<u64>>,
}

/// Differences of a day that are logged.
const SAID_MAX: u64 = 20;

impl Auditor {
    pub(crate) fn new(
        logs: &Path,
        archive: Option<&Path>,
        database: &Location,
        venue: Option<&Venue>,
    ) -> Self {
        let (logs, archive) = (logs.to_owned(), archive.map(Path::to_owned));
        Self {
            logs,
            archive,
            database: database.clone(),
            venue: venue.cloned(),
            day: 0,
            running: None,
        }
    }

    /// Starts comparing if a day has ended since the last call. `day` is the present day. Returns a
    /// day whose logs are not needed any more, if there is one.
    pub(crate) fn look(&mut self, day: u64) -> Option<u64> {
        if let Some(running) = &self.running {
            match running.try_recv() {
                Ok(reconciled) => return Some(reconciled),
                Err(std::sync::mpsc::TryRecvError::Empty) => return None,
                Err(std::sync::mpsc::TryRecvError::Disconnected) => self.running = None,
            }
        }
        if day > self.day {
            self.day = day;
            let (logs, database) = (self.logs.clone(), self.database.clone());
            let (archive, venue) = (self.archive.clone(), self.venue.clone());
            let (tell, running) = channel();
            let work = move || {
                // If this fails, the comparison only takes more of the machine.
                let _ = give_way();
                let days = due_days(&database).unwrap_or_else(|error| {
                    say(&format!("cannot reconcile: {error}"));
                    Vec::new()
                });
                for day in days {
                    let end = ("reconciled_event", day.events().1);
                    // A comparison that panics has failed too, and the node must learn that.
                    let attempt = || compare(&logs, archive.as_deref(), &database, &day);
                    let compared = catch_unwind(AssertUnwindSafe(attempt));
                    if let Some(venue) = &venue {
                        let is_equal =
                            matches!(compared, Ok(Ok(Reconciled { differences: 0, .. })));
                        let name = if is_equal { "reconciled_s" } else { "reconcile_failing_s" };
                        let alerts = supervise(&database, &day).unwrap_or_else(|error| {
                            say(&format!("cannot make the reports of supervision: {error}"));
                            1
                        });
                        let mut status =
                            vec![(name, now().second()), ("supervision_alerts", alerts)];
                        status.extend(is_equal.then_some(end));
                        // If this fails, the node sees the age of the result before it.
                        let _ = venue.write_status(Program::Reporter, &status);
                    }
                    let Ok(compared) = compared else { break };
                    match compared {
                        Ok(Reconciled { differences: 0, .. }) => {
                            let _ = tell.send(day.number());
                        }
                        // The logs of this day are kept to find out why.
                        Ok(_) => break,
                        Err(error) => say(&format!("cannot reconcile a day: {error}")),
                    }
                }
            };
            match thread::Builder::new().name("auditor".to_owned()).spawn(work) {
                Ok(_) => self.running = Some(running),
                Err(error) => say(&format!("cannot reconcile: {error}")),
            }
        }
        None
    }
}

/// Counts and logs the alerts of a day's date.
fn supervise(database: &Location, day: &DueDay) -> Result<u64, ReportError> {
    let Some(date) = day.date() else { return Ok(0) };
    let filter = Filter { from: Some(date), to: Some(date), ..Filter::default() };
    let (mut reports, mut all) = (Reports::open(database)?, 0);
    for &(report, name) in Supervision::ALL {
        let mut alerts = 0;
        reports.supervise(report, &filter, None, &mut |row| {
            alerts += row.integer("alert").unsigned_abs();
            Ok(())
        })?;
        if alerts > 0 {
            say(&format!(
                "{alerts} alerts: rialto report {name} --alerts --from {date} --to {date} \
                 --database DATABASE"
            ));
        }
        all += alerts;
    }
    Ok(all)
}

fn compare(
    logs: &Path,
    archive: Option<&Path>,
    database: &Location,
    day: &DueDay,
) -> Result<Reconciled, ReportError> {
    let mut said = 0;
    let done = reconcile_due_with_archive(logs, archive, database, day, now(), &mut |row| {
        said += 1;
        if said <= SAID_MAX {
            say(&format!("difference: {}", row.json()));
        }
        Ok(())
    })?;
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
