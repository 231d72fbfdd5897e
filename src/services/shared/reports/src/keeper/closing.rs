//! The closing file of an archived day: the rows with which a database can begin after it. The next
//! day's start restates everything else.
//!
//! It is compressed by zstd, with a checksum. Each line is a JSON array: a table's name and a row.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::Path;

use rialto_event_store::manifest::CLOSING;
use rialto_runtime::sys::disk::atomic_file::{UNRESTRICTED, replace_with};
use serde_json::Value as Json;

use crate::ReportError;
use crate::answer::Value;
use crate::batch::Batch;
use crate::cell::Row;
use crate::reports::lots::{Lots, can_add};
use crate::rows::{CoverageRow, DayRow, LastPriceRow, LotsRow, OmittedFirmRow, SymbolRow};
use crate::store::{Store, select};

/// Whether no day after `{day}` needs a row of `lots`.
pub(super) const IS_SPENT: &str = "day < {day} AND (
    SELECT lots.day <= l.taken_day OR lots.day < l.day AND lots.newest = '[]' FROM lots l
    WHERE l.account = lots.account AND l.instrument = lots.instrument AND l.day <= {day}
    ORDER BY l.day DESC LIMIT 1)";
/// Former symbols still find their instruments.
const IS_LAST_USE: &str = "(instrument, day) IN (
    SELECT instrument, MAX(day) FROM symbols WHERE day <= {day} GROUP BY instrument, symbol)";

pub(super) fn write(store: &mut Store, day: i64, path: &Path) -> Result<(), ReportError> {
    let failed = || ReportError::io("write", path);
    let mut out = BufWriter::new(zstd::Encoder::new(Vec::new(), 1).map_err(failed())?);
    out.get_mut().include_checksum(true).map_err(failed())?;
    let rows = |which: &str| {
        format!("WHERE day <= {day} AND {which} ORDER BY 1, 2, 3")
            .replace("{day}", &day.to_string())
    };
    for (table, statement) in [
        (DayRow::TABLE, select::<DayRow>(&rows("TRUE"))),
        (SymbolRow::TABLE, select::<SymbolRow>(&rows(IS_LAST_USE))),
        (OmittedFirmRow::TABLE, select::<OmittedFirmRow>(&rows("TRUE"))),
        (LastPriceRow::TABLE, select::<LastPriceRow>(&rows("day = {day}"))),
        (LotsRow::TABLE, select::<LotsRow>(&rows(&format!("NOT ({IS_SPENT})")))),
    ] {
        store.ask(&statement, &mut |row| {
            let cells = row.values().iter().map(|value| match value {
                Value::Integer(number) => Json::from(*number),
                Value::Text(text) => text.as_str().into(),
            });
            let line: Json = [table.into()].into_iter().chain(cells).collect();
            writeln!(out, "{line}").map_err(failed())
        })?;
    }
    let unfinished = path.with_extension("part");
    replace_with(path, &unfinished, UNRESTRICTED, |file| {
        file.write_all(&out.into_inner()?.finish()?)
    })
    .map_err(failed())
}

/// The rows of the file in the directory of a day.
pub(crate) fn read(day: &Path) -> Result<Batch, ReportError> {
    let path = day.join(CLOSING);
    let lines = File::open(&path).and_then(zstd::Decoder::new).map(BufReader::new);
    lines.and_then(parse).map_err(ReportError::io("read", &path))
}

fn parse(lines: impl BufRead) -> io::Result<Batch> {
    let mut batch = Batch::default();
    for line in lines.lines() {
        let cells: Vec<Json> = serde_json::from_str(&line?)?;
        add(&mut batch, &cells).ok_or_else(|| io::Error::other("a row is unknown"))?;
    }
    if !batch.days.values().all(DayRow::is_possible) || !batch.lots.iter().all(are_possible) {
        return Err(io::Error::other("a number is out of range"));
    }
    let last = batch.days.keys().next_back().ok_or(io::ErrorKind::UnexpectedEof)?;
    let closed_day = last.cast_signed();
    let first_day = closed_day.saturating_add(1);
    batch.coverage = Some(CoverageRow { id: 1, first_day, closed_day, loaded_event: 0 });
    Ok(batch)
}

/// Whether reports would accept these lots. A database must not begin with any others.
fn are_possible(lots: &LotsRow) -> bool {
    [lots.shares, lots.priced, lots.cost].iter().all(|total| can_add([*total]))
        && [&lots.oldest, &lots.newest].iter().all(|text| Lots::parse(text).is_some())
}

fn add(batch: &mut Batch, cells: &[Json]) -> Option<()> {
    let (table, cells) = cells.split_first()?;
    let value = |cell: &Json| cell.as_i64().map(Value::from).or(cell.as_str().map(Value::from));
    let values = &cells.iter().map(value).collect::<Option<Vec<_>>>()?;
    match table.as_str()? {
        DayRow::TABLE => batch.days.extend([DayRow::get(values)?].map(|row| (row.day, row))),
        SymbolRow::TABLE => {
            let row = SymbolRow::get(values)?;
            batch.symbols.insert((row.instrument, row.day), row);
        }
        OmittedFirmRow::TABLE => batch.omitted_firms.push(Row::get(values)?),
        LastPriceRow::TABLE => batch.last_prices.push(Row::get(values)?),
        LotsRow::TABLE => batch.lots.push(Row::get(values)?),
        _ => return None,
    }
    Some(())
}

// The target is not in `tests/fuzz`, because all tests of that package would then be compiled again
// after a change of the reporter.
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_bytes_are_refused_or_let_a_database_begin_after_their_last_day() {
        let target = |bytes: &[u8]| {
            let Ok(batch) = parse(bytes) else { return };
            let last = batch.days.keys().max().unwrap().cast_signed();
            assert_eq!(batch.coverage.unwrap().closed_day, last);
        };
        let corpus = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/corpus/closing");
        rialto_harness::corpus::replay(corpus.as_ref(), target, 10_000);
        let whole = parse(&include_bytes!("../../tests/corpus/closing/two_days")[..]).unwrap();
        assert_eq!((whole.coverage.unwrap().first_day, whole.lots.len()), (3, 2));
    }

    #[test]
    fn a_number_out_of_range_is_damage() {
        let whole = include_str!("../../tests/corpus/closing/two_days");
        // The last event of a day, the cost of an account's lots, and the shares of one lot.
        for number in [",1490,", ",25000000,", ",900,"] {
            let forged = whole.replace(number, &format!(",{},", i64::MAX));
            let error = parse(forged.as_bytes()).err().unwrap();
            assert_eq!(error.to_string(), "a number is out of range");
        }
    }
}
