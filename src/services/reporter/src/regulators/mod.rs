//! The export of a day for regulators: the events of all orders and trades, one JSON object a line
//! and one file a kind, in the shape that US exchanges report to the Consolidated Audit Trail.
//!
//! First the chain of each order is checked, from its entry to its end. If one has a gap, no file
//! is written.

mod chain;
mod kinds;
mod line;

use std::fs::{self, File};
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};

use rialto_protocol::types::Date;

use self::chain::Chains;
use self::kinds::KINDS;
use self::line::Line;
use crate::answer::Value;
use crate::question::Statement;
use crate::store::Store;
use crate::{Location, ReportError};

/// A file of the export.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exported {
    /// The file.
    pub path: PathBuf,
    /// The number of its lines.
    pub events: u64,
}

/// A trading day that has ended.
#[derive(Clone, Copy, Debug)]
struct Day {
    number: i64,
    date: i64,
    /// Nanoseconds by which local time is ahead of UTC.
    offset: i64,
    /// The end of the day before, and its offset. The clocks may have changed since.
    before: (i64, i64),
    /// The events after the first and up to the second belong to the day.
    events: (i64, i64),
}

/// Writes the files of a trading day into `directory`, which is created. Files of an earlier export
/// of the day are replaced.
///
/// # Errors
/// [`ReportError::NoDay`] if no day of this date has ended in the database,
/// [`ReportError::BrokenChain`] if the events of an order have a gap, and errors of the database
/// and the operating system. Then no file is changed.
pub fn export_day(
    database: &Location,
    date: Date,
    directory: &Path,
) -> Result<Vec<Exported>, ReportError> {
    let mut store = Store::open_to_read(database)?;
    let days = days(&mut store, date)?;
    if days.is_empty() {
        return Err(ReportError::NoDay { database: database.clone() });
    }
    for day in &days {
        KINDS.iter().try_for_each(|kind| store.require(&kind.sql(), (day.number, day.number)))?;
        let mut chains = Chains::default();
        store.ask(&chain::statement(day), &mut |row| {
            chains.take(row);
            Ok(())
        })?;
        if let Err(gap) = chains.finish(database) {
            // Carried orders begin on the day before.
            store.require(&chain::statement(day).text, (day.number - 1, day.number))?;
            return Err(gap);
        }
    }
    fs::create_dir_all(directory).map_err(ReportError::io("create", directory))?;
    let mut written = Vec::new();
    for kind in KINDS {
        let path = directory.join(format!("{}_{}.jsonl", date.number(), kind.name));
        let unfinished = path.with_extension("part");
        let failed = || ReportError::io("write", &unfinished);
        let mut file = BufWriter::new(File::create(&unfinished).map_err(failed())?);
        let (mut events, mut line) = (0, Line::default());
        for day in &days {
            let statement = Statement { text: kind.sql(), parameters: parameters(day) };
            store.ask(&statement, &mut |row| {
                line.write(kind, day, row.values());
                events += 1;
                file.write_all(line.bytes()).map_err(failed())
            })?;
        }
        let file = file.into_inner().map_err(|error| failed()(error.into_error()))?;
        file.sync_all().map_err(failed())?;
        written.push((unfinished, Exported { path, events }));
    }
    // All files are complete before the first gets its name.
    for (unfinished, Exported { path, .. }) in &written {
        fs::rename(unfinished, path).map_err(ReportError::io("rename", unfinished))?;
    }
    Ok(written.into_iter().map(|(_, exported)| exported).collect())
}

/// The parameters of every statement: the number of the day, the event before its first, and its
/// last event.
fn parameters(day: &Day) -> Vec<Value> {
    [day.number, day.events.0, day.events.1].map(Value::Integer).to_vec()
}

/// The days of a date that have ended. A day that began anew after a disaster has the same date.
fn days(store: &mut Store, date: Date) -> Result<Vec<Day>, ReportError> {
    let text =
        "SELECT day, date, midnight, end_sequence, end_time FROM days ORDER BY day".to_owned();
    let (mut days, mut last_event, mut before) = (Vec::new(), 0, (0, 0));
    store.ask(&Statement { text, parameters: Vec::new() }, &mut |row| {
        let (began, end) = (row.integer("date"), row.integer("end_sequence"));
        let in_utc = began.try_into().ok().and_then(Date::from_number).map(Date::midnight);
        let offset = in_utc.map_or(0, |it| it.0.cast_signed() - row.integer("midnight"));
        if end != 0 && began == i64::from(date.number()) {
            days.push(Day {
                number: row.integer("day"),
                date: began,
                offset,
                before,
                events: (last_event, end),
            });
        }
        (last_event, before) = (end, (row.integer("end_time"), offset));
        Ok(())
    })?;
    Ok(days)
}
