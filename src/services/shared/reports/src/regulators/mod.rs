//! The export of a day for regulators: the events of all orders and trades, one JSON object a line
//! and one file a kind, in the shape that US exchanges report to the Consolidated Audit Trail.
//!
//! The same pass checks the chain of each order, from its entry to its end. If one has a gap, no
//! file is written.

mod chain;
mod events;
mod line;
mod rows;

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use rialto_protocol::types::{Date, Nanos};
use rialto_runtime::sys::disk::atomic_file::{PRIVATE, Replacement};
use rialto_runtime::sys::disk::file::create_directory;

use self::events::Events;
use self::line::{KINDS, Lines};
use crate::batch::Batch;
use crate::days::{Day, Days};
use crate::rows::AmendmentRow;
use crate::store::Store;
use crate::{Location, LongDay, ReportError};

/// The ends of the files' names.
const WHOLE: &str = "jsonl";
const PARTIAL: &str = "partial.jsonl";

/// A file of the export.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exported {
    /// The file.
    pub path: PathBuf,
    /// The number of its lines.
    pub events: u64,
}

/// Writes the files of a date into `directory`, which is created. Files of an earlier export of the
/// date are replaced. With an `archive`, the orders and their executions come from there, and the
/// database need not have them. The files of a date without trading are empty.
///
/// The caller must have found no [incompleteness](crate::Reports::incompleteness).
///
/// # Errors
/// [`ReportError::BrokenChain`] if the events of an order have a gap, [`ReportError::InnerDate`]
/// if an earlier day has all of the date's trading, and errors of the database, the archive and the
/// operating system. Then no file is changed.
pub fn export_day(
    database: &Location,
    archive: Option<&Path>,
    date: Date,
    directory: &Path,
) -> Result<Vec<Exported>, ReportError> {
    let mut store = Store::open_to_read(database)?;
    let all = Days::read(&mut store)?;
    let days = all.ended_on(date);
    let export = Export { archive, date, directory, all: &all, days: &days };
    let files = export.run(&mut store, WHOLE)?;
    for file in &files {
        let _usually_absent = fs::remove_file(file.path.with_extension(PARTIAL));
    }
    Ok(files)
}

/// As [`export_day`], for a date that the database has only in part. An open session is included as
/// far as it is stored, and the names of the files end with `.partial.jsonl`.
///
/// # Errors
/// Those of [`export_day`].
pub fn export_partial_day(
    database: &Location,
    archive: Option<&Path>,
    date: Date,
    directory: &Path,
) -> Result<Vec<Exported>, ReportError> {
    let mut store = Store::open_to_read(database)?;
    let all = Days::read(&mut store)?;
    let days: Vec<_> = all.all().filter(|day| day.date == date.number()).collect();
    Export { archive, date, directory, all: &all, days: &days }.run(&mut store, PARTIAL)
}

/// The sessions to export, and where they go.
struct Export<'a> {
    archive: Option<&'a Path>,
    date: Date,
    directory: &'a Path,
    all: &'a Days,
    days: &'a [Day],
}

/// A file that is being written.
struct Output {
    replacement: Replacement,
    events: u64,
}

impl Export<'_> {
    fn run(&self, store: &mut Store, extension: &str) -> Result<Vec<Exported>, ReportError> {
        let directory = self.directory;
        let existed = directory.exists();
        create_directory(directory).map_err(ReportError::io("create", directory))?;
        let outputs = self.fill(store, extension).inspect_err(|_| {
            let _may_have_others = (!existed).then(|| fs::remove_dir(directory));
        })?;
        let mut files = Vec::new();
        for Output { replacement, events } in outputs {
            let path = replacement.path().to_owned();
            replacement.finish().map_err(ReportError::io("write", &path))?;
            files.push(Exported { path, events });
        }
        Ok(files)
    }

    /// Returns a complete file of each kind, which does not have its name yet.
    fn fill(&self, store: &mut Store, extension: &str) -> Result<Vec<Output>, ReportError> {
        let mut outputs = Vec::new();
        for kind in KINDS {
            let stem = self.directory.join(format!("{}_{kind}", self.date.number()));
            let path = stem.with_extension(extension);
            let replacement = Replacement::begin(&path, &stem.with_extension("part"), PRIVATE)
                .map_err(ReportError::io("write", &path))?;
            outputs.push(Output { replacement, events: 0 });
        }
        write(store, self, &mut outputs)?;
        if outputs.iter().all(|output| output.events == 0)
            && let Some(day) = LongDay::find(store, self.all, self.date)?
        {
            return Err(ReportError::InnerDate(day));
        }
        // A full disk must show before the first file replaces that of an earlier export.
        for Output { replacement, .. } in &outputs {
            replacement.file.sync_all().map_err(ReportError::io("write", replacement.path()))?;
        }
        Ok(outputs)
    }
}

fn write(
    store: &mut Store,
    export: &Export<'_>,
    outputs: &mut [Output],
) -> Result<(), ReportError> {
    let &Export { archive, all, days, .. } = export;
    let Some(first) = days.first() else { return Ok(()) };
    let mut flush = |lines: &mut Lines| {
        for (output, (text, more)) in outputs.iter_mut().zip(&mut lines.written) {
            let written = output.replacement.file.write_all(text);
            written.map_err(ReportError::io("write", output.replacement.path()))?;
            text.clear();
            output.events += std::mem::take(more);
        }
        Ok::<_, ReportError>(())
    };
    // Carried orders begin on the day before. If there are none, that day may be missing.
    let mut events = Events::default();
    let eve = all.get(first.number - 1);
    let mut unread = None;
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
        let take = |batch: &Batch| {
            events.take(batch, Some(&mut lines));
            flush(&mut lines)
        };
        if day.has_ended() {
            rows::read(store, archive, day, take)?;
            let ended =
                events.chains.end_day(day.number.cast_unsigned(), day.date, store.location());
            ended.map_err(|gap| unread.take().unwrap_or(gap))?;
        } else {
            // An open session is in no archive, and its orders need not have ended.
            let stored = store.numbers("SELECT event_sequence FROM log_position")?;
            let end = (stored.first().map_or(0, |sequence| sequence.cast_unsigned()), 0);
            rows::read(store, None, Day { end, ..day }, take)?;
        }
        for row in store.rows::<AmendmentRow>(&format!("WHERE day = {} ORDER BY 1", day.number))? {
            let number = row.match_number.0;
            let of = all.with_event(number);
            let text =
                format!("SELECT time FROM trades WHERE day = {of} AND match_number = {number}");
            let time = store.numbers(&text)?.pop().ok_or_else(store.damaged("trades"))?;
            lines.amended(&row, Nanos(time.cast_unsigned()));
        }
        flush(&mut lines)?;
        store.require(tables, day.span().days)?;
    }
    Ok(())
}
