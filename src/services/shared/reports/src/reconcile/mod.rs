//! Reconciliation: compares the rows of a day with the event log, and its balances with those of a
//! real engine.
//!
//! The rows are built again from the events, and compared with the database, cell by cell. Then an
//! engine replays the command log up to the end of the day, and all its balances must be those in
//! the database. Spot checks show that the views answer as the rows demand.

mod check;
mod compare;
mod engine;
mod samples;

use std::path::Path;

use rialto_protocol::types::{Date, Nanos};

pub use self::check::Check;
use crate::answer::{Columns, Value};
use crate::days::{Day, Days};
use crate::question::Statement;
use crate::source::Places;
use crate::store::{See, Store};
use crate::{Location, ReportError};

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

/// Compares the trading days of a date, or all that have ended, with the logs of a node and with
/// the balances of an engine. Passes each difference to `see`: table, key of the row, column, value
/// in the database, and right value. Days that the node has removed from its logs are read from the
/// directory `archive`.
///
/// # Errors
/// [`ReportError::NoDay`] if no day of the date has ended in the database, and errors of the logs,
/// the database and `see`.
pub fn reconcile(
    logs: &Path,
    archive: Option<&Path>,
    database: &Location,
    date: Option<Date>,
    see: See<'_>,
) -> Result<(Reconciled, Columns), ReportError> {
    let mut store = Store::open_to_read(database)?;
    let days = Days::read(&mut store)?;
    let days = date.map_or_else(|| ended_after(&days, 0), |date| days.ended_on(date));
    if days.is_empty() {
        return Err(ReportError::NoDay { database: database.clone() });
    }
    let places = Places { logs, archive, database };
    let mut all = Reconciled::default();
    for day in days {
        store.require("", (day.number, day.number))?;
        let done = Check::begin(places, day)?.finish(places, &mut store, see)?;
        all.days += 1;
        all.rows += done.rows;
        all.balances += done.balances;
        all.differences += done.differences;
    }
    Ok((all, compare::columns()))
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
        Date::from_number(self.0.date)
    }

    /// The last event before the day, and its own last.
    #[must_use]
    pub const fn events(&self) -> (u64, u64) {
        (self.0.before.0, self.0.end.0)
    }

    /// Compares the day, going on from where that has `begun`. It stays due until it is recorded.
    ///
    /// # Errors
    /// As [`reconcile`].
    pub fn compare(
        &self,
        begun: &mut Option<Check>,
        (logs, archive, database): (&Path, Option<&Path>, &Location),
        see: See<'_>,
    ) -> Result<Reconciled, ReportError> {
        let places = Places { logs, archive, database };
        let begun = begun.take_if(|check| check.day == self.0.number);
        let mut check = begun.map_or_else(|| Check::begin(places, self.0), Ok)?;
        let done = check.finish(places, &mut Store::open_to_read(database)?, see)?;
        let counts = check.counts();
        if !counts.omitted_orders.is_empty() {
            Store::open(database)?.put(&counts)?;
        }
        Ok(done)
    }

    /// Records a result in the database.
    ///
    /// # Errors
    /// Errors of the database.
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

/// The days that ended after the last one whose result was [recorded](DueDay::record).
///
/// # Errors
/// Errors of the database.
pub fn due_days(database: &Location) -> Result<Vec<DueDay>, ReportError> {
    let mut store = Store::open_to_read(database)?;
    let last = store.numbers("SELECT COALESCE(MAX(day), 0) FROM reconciliations")?[0];
    Ok(ended_after(&Days::read(&mut store)?, last).into_iter().map(DueDay).collect())
}

/// The days after `last` that have ended, and have rows.
fn ended_after(days: &Days, last: i64) -> Vec<Day> {
    days.all().filter(|day| day.has_ended() && day.number > last.max(days.first - 1)).collect()
}
