//! The vendors' own books, against which `--verify` holds the node's: LOBSTER's order book file,
//! and Databento's market by price (MBP) as CSV.

use std::path::{Path, PathBuf};

use rialto_protocol::types::{Date, Nanos};

use super::table::Table;
use super::{Side, databento, lobster};
use crate::error::Result;

/// The best levels of both sides, by [`Side`]: price and shares, best first.
pub(crate) type Depth = [Vec<(u32, u64)>; 2];

/// The books of one symbol.
pub(crate) struct DepthFile {
    pub(crate) path: PathBuf,
    /// Empty if the file does not say it.
    pub(crate) symbol: String,
    pub(super) date: Option<Date>,
    table: Table,
    /// By level and side, the columns of price and size.
    levels: Vec<[(usize, usize); 2]>,
    is_lobster: bool,
    symbol_column: Option<usize>,
    last: Depth,
}

impl DepthFile {
    /// The table is before its first row.
    pub(super) fn of_lobster(path: &Path, table: Table) -> Self {
        let levels = (0..table.width()).step_by(4).map(|at| [(at + 2, at + 3), (at, at + 1)]);
        let (path, (symbol, date), levels) =
            (path.to_owned(), lobster::named(path), levels.collect());
        let last = Depth::default();
        Self { path, symbol, date, table, levels, is_lobster: true, symbol_column: None, last }
    }

    /// The table is at its header. Of several symbols, that of the first row is read.
    pub(super) fn of_databento(path: &Path, mut table: Table) -> Result<Self, String> {
        let columns = |side: &str, level: usize| {
            let column = |what: &str| table.column(&format!("{side}_{what}_{level:02}"));
            column("px").zip(column("sz"))
        };
        let levels =
            (0..table.width()).map_while(|at| Some([columns("bid", at)?, columns("ask", at)?]));
        let levels: Vec<_> = levels.collect();
        let symbol_column = table.column("symbol").or_else(|| table.column("instrument_id"));
        let time = table.column("ts_recv").or_else(|| table.column("ts_event"));
        if levels.is_empty() || !table.next()? {
            return Err("has no books with the price and size of both sides".to_owned());
        }
        table.read_again();
        let date = time
            .and_then(|at| databento::Moment::parse(table.cell(at)))
            .map(|it| Date::of(Nanos(it.local)));
        let symbol = symbol_column.map_or("", |column| table.cell(column)).to_uppercase();
        let path = path.to_owned();
        let last = Depth::default();
        Ok(Self { path, symbol, date, table, levels, is_lobster: false, symbol_column, last })
    }

    pub(crate) const fn levels(&self) -> usize {
        self.levels.len()
    }

    /// The next book that differs from the last.
    pub(crate) fn next_change(&mut self) -> Result<Option<Depth>> {
        while let Some(depth) = self.next_row()? {
            if depth != self.last {
                self.last.clone_from(&depth);
                return Ok(Some(depth));
            }
        }
        Ok(None)
    }

    pub(super) fn next_row(&mut self) -> Result<Option<Depth>, String> {
        let row = self.read_row();
        row.map_err(|why| format!("{}, line {}: {why}", self.path.display(), self.table.number))
    }

    /// Whether the name says that this has a row for each message of that file.
    pub(super) fn belongs_to(&self, messages: &Path) -> bool {
        self.is_lobster
            && lobster::stem(messages).replace("MESSAGE", "ORDERBOOK") == lobster::stem(&self.path)
    }

    fn read_row(&mut self) -> Result<Option<Depth>, String> {
        while self.table.next()? {
            let row = &self.table;
            if self.symbol_column.is_some_and(|at| !row.cell(at).eq_ignore_ascii_case(&self.symbol))
            {
                continue;
            }
            let mut depth = Depth::default();
            for (level, side) in self.levels.iter().flat_map(|level| Side::BOTH.map(|s| (level, s)))
            {
                let (price, size) = level[side as usize];
                let shares = row.whole(size, "size")?;
                if shares > 0 {
                    let price = if self.is_lobster {
                        row.small(price, "price")?
                    } else {
                        databento::price(row, price)?.0
                    };
                    depth[side as usize].push((price, shares));
                }
            }
            return Ok(Some(depth));
        }
        Ok(None)
    }
}
