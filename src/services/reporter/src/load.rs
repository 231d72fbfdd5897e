//! Fills a database with some days of the archive.

use std::path::Path;

use rialto_event_store::manifest::CLOSING;
use rialto_protocol::types::{Date, Nanos};

use crate::archive::Day;
use crate::intake::Intake;
use crate::keeper::closing;
use crate::rows::PositionRow;
use crate::source::{Places, Source};
use crate::store::Store;
use crate::{Keeper, Location, ReportError, Reporter};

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
                what: "these dates".into(),
            });
        }
        let mut store = Store::open(database)?;
        if store.position()?.is_some() {
            return Err(ReportError::NotEmpty(database.clone()));
        }
        let paths = || days.iter().map(|(_, path)| path);
        let earlier = paths().take(first.saturating_sub(1)).rfind(|it| it.join(CLOSING).exists());
        match earlier {
            Some(day) => begin_after(&mut store, day)?,
            None if days.is_empty() || Day::with(archive, 1)?.is_some() => {}
            None if first == 1 => begin_after(&mut store, &days[0].1)?,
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
        // So it tells no node.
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
                return Keeper::open(database)?.close_days().map(|()| progress.time);
            }
        }
    }

    /// Lets an empty database begin after the oldest closed day of the archive. Returns whether it
    /// does now.
    ///
    /// # Errors
    /// Errors of the archive and of the database.
    pub fn begin_late(archive: &Path, database: &Location) -> Result<bool, ReportError> {
        let mut store = Store::open(database)?;
        let oldest = Day::sessions(archive)?.into_iter().find(|day| day.1.join(CLOSING).exists());
        let (Some((_, day)), None) = (oldest, store.position()?) else { return Ok(false) };
        begin_after(&mut store, &day).map(|()| true)
    }
}

fn begin_after(store: &mut Store, directory: &Path) -> Result<(), ReportError> {
    let (end, rows) = (Day::at(directory)?.end(), closing::read(directory)?);
    let last = rows.days.values().next_back().filter(|day| day.end_sequence == end.event_sequence);
    let last = last.ok_or_else(|| ReportError::Archive {
        path: directory.to_owned(),
        what: format!("its {CLOSING} is of another day"),
    })?;
    store.write(&rows, None, &PositionRow { id: 1, time: last.end_time, day: last.day + 1, ..end })
}
