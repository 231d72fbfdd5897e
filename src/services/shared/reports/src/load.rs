//! Fills a database with some days of the archive.

use std::path::{Path, PathBuf};

use rialto_event_store::manifest::CLOSING;
use rialto_protocol::types::{Date, Nanos};

use crate::archive::Day;
use crate::batch::Batch;
use crate::intake::Intake;
use crate::keeper::closing;
use crate::question::Statement;
use crate::rows::PositionRow;
use crate::source::{Places, Source};
use crate::store::Store;
use crate::{Keeper, Location, ReportError, Reporter};

/// The `loaded_event` of a database whose load has not finished.
pub(crate) const UNFINISHED: i64 = i64::MAX;

/// The days and firms to load.
#[derive(Clone, Copy, Debug)]
pub struct Load<'a> {
    /// The directory of the days.
    pub archive: &'a Path,
    /// A node's logs, to go on after the archive.
    pub logs: Option<&'a Path>,
    /// The first date.
    pub from: Option<Date>,
    /// The last date.
    pub to: Option<Date>,
    /// `None` for all.
    pub firms: Option<&'a [String]>,
}

impl Load<'_> {
    /// Fills a new database. It also gets the sessions before and after the dates, which have the
    /// rest of their orders. Returns the time of its last event.
    ///
    /// # Errors
    /// Errors of the archive and of the database.
    pub fn fill(&self, database: &Location) -> Result<Nanos, ReportError> {
        let Self { archive, logs, from, to, firms } = *self;
        let days = Day::sessions(archive)?;
        let first = days.partition_point(|(date, _)| from.is_some_and(|from| *date < from));
        let end = days.partition_point(|(date, _)| to.is_none_or(|to| *date <= to));
        if first >= end && logs.is_none() {
            return Err(ReportError::NotArchived {
                path: archive.into(),
                what: "these dates (--logs adds the open day)".into(),
            });
        }
        if Store::peek(database)?.is_some() {
            return Err(ReportError::NotEmpty(database.clone()));
        }
        let mut store = Store::open(database)?;
        store.execute(&Statement::new("UPDATE coverage SET loaded_event = $1", [UNFINISHED]))?;
        let paths = || days.iter().map(|(_, path)| path);
        match first_closing(paths().take(first.saturating_sub(1)).rev()) {
            Some(Ok((rows, at))) => store.write(&rows, None, &at)?,
            _ if days.is_empty() || Day::with(archive, 1)?.is_some() => {}
            Some(Err(error)) => return Err(error),
            None if first == 1 => {
                let (rows, at) = closing_of(&days[0].1)?;
                store.write(&rows, None, &at)?;
            }
            None => {
                let what = format!("the first day, and a day before these dates with {CLOSING}");
                return Err(ReportError::NotArchived { path: archive.into(), what });
            }
        }
        let at = store.position()?;
        let places = Places { logs: logs.unwrap_or(archive), archive: Some(archive), database };
        let source = if logs.is_some() {
            Source::open(places, at.as_ref())?
        } else {
            let last = Day::at(&days[end.min(days.len() - 1)].1)?.last_event();
            Source::archived(archive, at.as_ref(), last, database)?
        };
        let until = source.until;
        let intake = Intake::new(source, places, at.as_ref());
        let mut reporter = Reporter::with(store, intake, at, archive)?;
        // A load must not report its days to a node as stored.
        reporter.hold_days();
        if let Some(firms) = firms {
            reporter.choose_firms(firms)?;
        }
        loop {
            let progress = reporter.step()?;
            if progress.sequence >= until || progress.is_current() {
                // One more step makes the indexes.
                reporter.step()?;
                reporter.check_firms(firms.unwrap_or_default())?;
                let mark = "UPDATE coverage SET loaded_event = (SELECT event_sequence FROM \
                            log_position)";
                Store::open(database)?.execute(&Statement::new(mark, []))?;
                return Keeper::open(database)?.close_days().map(|()| progress.time);
            }
        }
    }

    /// Lets an empty database begin after the oldest closed day of an archive that has lost the
    /// exchange's first day. Returns whether it does now.
    ///
    /// # Errors
    /// Errors of the archive and of the database.
    pub fn begin_late(archive: &Path, database: &Location) -> Result<bool, ReportError> {
        if Store::peek(database)?.is_some() || matches!(Day::with(archive, 1), Ok(Some(_))) {
            return Ok(false);
        }
        let mut store = Store::open(database)?;
        let days = Day::sessions(archive)?;
        let closing = first_closing(days.iter().map(|day| &day.1)).transpose()?;
        closing.map_or(Ok(false), |(rows, at)| store.write(&rows, None, &at).map(|()| true))
    }
}

/// The rows with which a database begins after a day, and its position.
type Closing = Result<(Batch, PositionRow), ReportError>;

/// The first sound closing file of these days, or else the error of a damaged one.
fn first_closing<'a>(days: impl Iterator<Item = &'a PathBuf>) -> Option<Closing> {
    let mut all = days.filter(|day| day.join(CLOSING).exists()).map(|day| closing_of(day));
    let first = all.next()?;
    Some(first.or_else(|error| all.find(Result::is_ok).unwrap_or(Err(error))))
}

fn closing_of(directory: &Path) -> Closing {
    let end = Day::at(directory)?.end();
    let rows = closing::read(directory)?;
    let last = rows.days.values().next_back().filter(|day| day.end_sequence == end.event_sequence);
    let last = last.ok_or_else(|| ReportError::Archive {
        path: directory.to_owned(),
        what: format!("its {CLOSING} is of another day"),
    })?;
    let at = PositionRow { id: 1, time: last.end_time, day: last.day + 1, ..end };
    Ok((rows, at))
}
