//! The export of a day for regulators: the events of all orders and trades, one JSON object a line
//! and one file a kind, in the shape that US exchanges report to the Consolidated Audit Trail.
//!
//! The same pass checks the chain of each order, from its entry to its end. If one has a gap, no
//! file is written.

mod chain;
mod events;
mod line;
mod rows;

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use rialto_protocol::types::{Date, Nanos};
use rialto_runtime::sys::file::{create_directory, sync_name};

use self::events::Events;
use self::line::{KINDS, Lines};
use crate::days::{Day, Days};
use crate::rows::AmendmentRow;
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

/// Writes the files of a trading day into `directory`, which is created. Files of an earlier export
/// of the day are replaced. With an `archive`, the orders and their executions come from there, and
/// the database need not have them.
///
/// # Errors
/// [`ReportError::NoDay`] if no day of this date has ended in the database,
/// [`ReportError::BrokenChain`] if the events of an order have a gap, and errors of the
/// database, the archive and the operating system. Then no file is changed.
pub fn export_day(
    database: &Location,
    archive: Option<&Path>,
    date: Date,
    directory: &Path,
) -> Result<Vec<Exported>, ReportError> {
    let mut store = Store::open_to_read(database)?;
    let all = Days::read(&mut store)?;
    let days = all.ended_on(date);
    if days.is_empty() {
        return Err(ReportError::NoDay { database: database.clone() });
    }
    let existed = directory.exists();
    create_directory(directory).map_err(ReportError::io("create", directory))?;
    let parts = KINDS.map(|kind| directory.join(format!("{}_{kind}.part", date.number())));
    let files = write(&mut store, archive, (&all, &days), &parts).inspect_err(|_| {
        for part in &parts {
            let _may_be_missing = fs::remove_file(part);
        }
        let _may_have_others = (!existed).then(|| fs::remove_dir(directory));
    })?;
    // All files are complete before the first gets its name.
    let name = |(part, events): (&PathBuf, u64)| {
        let path = part.with_extension("jsonl");
        fs::rename(part, &path)
            .and_then(|()| sync_name(&path))
            .map_err(ReportError::io("rename", part))?;
        Ok(Exported { path, events })
    };
    parts.iter().zip(files).map(name).collect()
}

/// Returns the number of lines of each file.
fn write(
    store: &mut Store,
    archive: Option<&Path>,
    (all, days): (&Days, &[Day]),
    paths: &[PathBuf],
) -> Result<Vec<u64>, ReportError> {
    // The files have the orders of all firms.
    let mut options = File::options();
    options.write(true).create(true).truncate(true).mode(0o640);
    let create = |path| Ok((options.open(path).map_err(ReportError::io("write", path))?, path, 0));
    let files = paths.iter().map(PathBuf::as_path).map(create);
    let mut files = files.collect::<Result<Vec<_>, ReportError>>()?;
    let mut flush = |lines: &mut Lines| {
        for ((file, path, count), (text, more)) in files.iter_mut().zip(&mut lines.written) {
            file.write_all(text).map_err(ReportError::io("write", path))?;
            text.clear();
            *count += std::mem::take(more);
        }
        Ok::<_, ReportError>(())
    };
    // Carried orders begin on the day before. If there are none, that day may be missing.
    let (mut events, eve, mut unread) = (Events::default(), all.get(days[0].number - 1), None);
    if eve.has_ended() && !rows::has_parked_none(store, eve)? {
        let read = rows::read(store, archive, eve, |batch| {
            events.take(batch, None);
            Ok(())
        });
        let _its_own_gaps = events.chains.end_day(eve.number.cast_unsigned(), 1, store.location());
        unread = read.err();
    }
    for &day in days {
        let tables = "trades trade_amendments";
        store.require(tables, day.span().days)?;
        let mut lines = Lines::of_day(store, all, day.number)?;
        rows::read(store, archive, day, |batch| {
            events.take(batch, Some(&mut lines));
            flush(&mut lines)
        })?;
        let ended = events.chains.end_day(day.number.cast_unsigned(), day.date, store.location());
        ended.map_err(|gap| unread.take().unwrap_or(gap))?;
        for row in store.rows::<AmendmentRow>(&format!("WHERE day = {} ORDER BY 1", day.number))? {
            let (number, of) = (row.match_number.0, all.with_event(row.match_number.0));
            let text =
                format!("SELECT time FROM trades WHERE day = {of} AND match_number = {number}");
            let time = store.numbers(&text)?.pop().ok_or_else(store.damaged("trades"))?;
            lines.amended(&row, Nanos(time.cast_unsigned()));
        }
        flush(&mut lines)?;
        store.require(tables, day.span().days)?;
    }
    let sync = |(file, path, count): (File, _, _)| {
        file.sync_all().map(|()| count).map_err(ReportError::io("write", path))
    };
    files.into_iter().map(sync).collect()
}
