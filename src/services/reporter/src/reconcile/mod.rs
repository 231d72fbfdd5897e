//! Reconciliation: compares the rows of a day with the event log, and its balances with those of a
//! real engine.
//!
//! The rows are built again from the events, and compared with the database, cell by cell. Then an
//! engine replays the command log up to the end of the day, and all its balances must be those in
//! the database. Spot checks show that the views answer as the rows demand.

mod compare;
mod engine;
mod samples;

use std::path::Path;

use rialto_protocol::types::{AccountId, Date, Nanos};

use self::compare::Comparer;
use self::samples::Samples;
use crate::answer::{Columns, Value};
use crate::extract::Extractor;
use crate::question::Statement;
use crate::source::{Places, Source};
use crate::store::{See, Store};
use crate::{Location, ReportError};

/// The number of events whose rows are compared at a time.
const EVENTS_MAX: u64 = 16_384;

/// The numbers of compared items and of differences.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reconciled {
    /// Trading days.
    pub days: u64,
    /// Rows.
    pub rows: u64,
    /// Balances of the engine.
    pub balances: u64,
    /// Cells and rows that differ.
    pub differences: u64,
}

/// A trading day in the database.
#[derive(Clone, Copy, Debug)]
struct Day {
    number: i64,
    date: i64,
    /// The last event and the last command before the day.
    before: (u64, u64),
    end_sequence: u64,
    end_command: u64,
}

/// Compares the trading days of a date, or all that have ended, with the logs of a node and with
/// the balances of an engine. Passes each difference to `see`: table, key of the row, column, value
/// in the database, and right value.
///
/// # Errors
/// [`ReportError::NoDay`] if no day of the date has ended in the database, and errors of the logs,
/// the database and `see`.
pub fn reconcile(
    logs: &Path,
    database: &Location,
    date: Option<Date>,
    see: See<'_>,
) -> Result<(Reconciled, Columns), ReportError> {
    reconcile_with_archive(logs, None, database, date, see)
}

/// As [`reconcile`]. Days that the node has removed from its logs are read from the directory
/// `archive`.
///
/// # Errors
/// As [`reconcile`].
pub fn reconcile_with_archive(
    logs: &Path,
    archive: Option<&Path>,
    database: &Location,
    date: Option<Date>,
    see: See<'_>,
) -> Result<(Reconciled, Columns), ReportError> {
    let mut store = Store::open_to_read(database)?;
    let days = days(&mut store, date)?;
    if days.is_empty() {
        return Err(ReportError::NoDay { database: database.clone() });
    }
    compare(Places { logs, archive, database }, &mut store, &days, see)
}

/// A trading day that has ended and was not reconciled yet.
#[derive(Clone, Copy, Debug)]
pub struct DueDay(Day);

impl DueDay {
    /// The number of the day.
    #[must_use]
    pub const fn number(&self) -> u64 {
        self.0.number.cast_unsigned()
    }

    /// The date of the day.
    #[must_use]
    pub fn date(&self) -> Option<Date> {
        u32::try_from(self.0.date).ok().and_then(Date::from_number)
    }

    /// The last event before the day, and its own last.
    #[doc(hidden)]
    #[must_use]
    pub const fn events(&self) -> (u64, u64) {
        (self.0.before.0, self.0.end_sequence)
    }

    /// Records a result in the database.
    ///
    /// # Errors
    /// Errors of the database.
    #[doc(hidden)]
    pub fn record(
        &self,
        database: &Location,
        now: Nanos,
        done: Reconciled,
    ) -> Result<(), ReportError> {
        let text = "INSERT INTO reconciliations (day, time, compared, differences) \
                    VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING RETURNING day";
        let numbers = [now.0, done.rows + done.balances, done.differences].map(u64::cast_signed);
        let parameters = [self.0.number].into_iter().chain(numbers).map(Value::Integer).collect();
        let statement = Statement { text: text.to_owned(), parameters };
        Store::open(database)?.ask(&statement, &mut |_| Ok(()))?;
        Ok(())
    }
}

/// The days that ended after the last one that [`reconcile_due`] has reconciled.
///
/// # Errors
/// Errors of the database.
pub fn due_days(database: &Location) -> Result<Vec<DueDay>, ReportError> {
    let mut store = Store::open_to_read(database)?;
    let text = "SELECT COALESCE(MAX(day), 0) AS day FROM reconciliations".to_owned();
    let mut last = 0;
    store.ask(&Statement { text, parameters: Vec::new() }, &mut |row| {
        last = row.integer("day");
        Ok(())
    })?;
    let days = days(&mut store, None)?;
    Ok(days.into_iter().filter(|day| day.number > last).map(DueDay).collect())
}

/// As [`reconcile`], for a single day, and records the result in the database.
///
/// # Errors
/// As [`reconcile`]. Then nothing is recorded.
pub fn reconcile_due(
    logs: &Path,
    database: &Location,
    day: &DueDay,
    now: Nanos,
    see: See<'_>,
) -> Result<Reconciled, ReportError> {
    reconcile_due_with_archive(logs, None, database, day, now, see)
}

/// As [`reconcile_due`], with the archive of [`reconcile_with_archive`].
///
/// # Errors
/// As [`reconcile_due`].
pub fn reconcile_due_with_archive(
    logs: &Path,
    archive: Option<&Path>,
    database: &Location,
    day: &DueDay,
    now: Nanos,
    see: See<'_>,
) -> Result<Reconciled, ReportError> {
    let mut store = Store::open_to_read(database)?;
    let (done, _) = compare(Places { logs, archive, database }, &mut store, &[day.0], see)?;
    day.record(database, now, done)?;
    Ok(done)
}

fn compare(
    places: Places<'_>,
    store: &mut Store,
    days: &[Day],
    see: See<'_>,
) -> Result<(Reconciled, Columns), ReportError> {
    let columns = Columns::of(&["date", "table", "key", "column", "database", "right"]);
    let mut comparer = Comparer::new(store, &columns, see);
    for day in days {
        comparer.begin(day.date);
        let mut source = Source::after(places, day.before)?;
        source.until = day.end_sequence;
        let mut samples = Samples::default();
        let mut extractor = Extractor::new(day.number.cast_unsigned(), AccountId::NONE);
        while source.taken.0 < day.end_sequence {
            let first = source.taken.0 + 1;
            let mut is_at_end = false;
            while !is_at_end
                && source.taken.0 < day.end_sequence
                && (source.taken.0 + 1 - first < EVENTS_MAX || !extractor.trades.are_complete())
            {
                is_at_end = !source.take(&mut extractor, places)?;
            }
            if is_at_end && source.taken.0 < day.end_sequence {
                return Err(ReportError::ShortLog {
                    path: places.logs.join("events"),
                    sequence: day.end_sequence,
                    database: places.database.clone(),
                });
            }
            comparer.events(&extractor.batch, first, source.taken.0)?;
            samples.take(&extractor.batch);
            extractor.batch.clear_events();
        }
        comparer.amended(&mut extractor.batch, day.before.0 + 1, day.end_sequence)?;
        comparer.definitions(&extractor.batch, day.number)?;
        comparer.balances(&extractor.batch, day.number)?;
        comparer.candles(day.number, day.before.0 + 1, day.end_sequence)?;
        samples.check(&extractor.batch, &mut comparer)?;
        let balances = engine::balances(places, day)?;
        comparer.engine(&balances, day.number)?;
    }
    let done = comparer.finish();
    Ok((Reconciled { days: days.len() as u64, ..done }, columns))
}

/// The ended days of a date, or all ended days.
fn days(store: &mut Store, date: Option<Date>) -> Result<Vec<Day>, ReportError> {
    let text = "SELECT day, date, end_sequence, end_command FROM days ORDER BY day";
    let statement = Statement { text: text.to_owned(), parameters: Vec::new() };
    let (mut days, mut before) = (Vec::new(), (0, 0));
    store.ask(&statement, &mut |row| {
        let number = |column| row.integer(column).cast_unsigned();
        let (end_sequence, end_command) = (number("end_sequence"), number("end_command"));
        let (day, began) = (row.integer("day"), row.integer("date"));
        if end_sequence != 0 && date.is_none_or(|date| i64::from(date.number()) == began) {
            days.push(Day { number: day, date: began, before, end_sequence, end_command });
        }
        before = (end_sequence, end_command);
        Ok(())
    })?;
    Ok(days)
}
