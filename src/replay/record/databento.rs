//! Databento's market by order (MBO) as CSV, with readable or raw prices and times.
//!
//! An execution takes three rows: `T` for the trade, `F` for the resting order's fill, and the `C`
//! or `M` that takes its shares from the book. A `T` that no `F` follows was hidden.

use std::collections::HashMap;

use rialto_protocol::types::{Date, Nanos};

use super::table::Table;
use super::{Action, Message, Parser, Removal, Side, Symbols, Terms};
use crate::units::{DECIMALS, fixed, parse_clock};

/// Raw prices have nine decimals: so many of their units make one of ours.
const RAW_UNITS: u64 = 100_000;

pub(super) struct Databento {
    table: Table,
    columns: Columns,
    /// The day of the first row. Times count from its midnight.
    date: Option<Date>,
    /// Book and publisher by instrument id, or else by symbol.
    instruments: HashMap<String, (Option<usize>, String)>,
    /// The row after a trade.
    ahead: Option<Row>,
    /// Filled shares by book and order that no `C` or `M` has removed yet, and the fills' time.
    filled: (HashMap<(usize, u64), u32>, u64),
    number: u64,
}

struct Columns {
    time: usize,
    action: usize,
    side: usize,
    price: usize,
    size: usize,
    order: usize,
    symbol: usize,
    instrument: usize,
    publisher: Option<usize>,
}

#[derive(Clone, Copy)]
struct Row {
    number: u64,
    time: u64,
    book: Option<usize>,
    action: u8,
    side: Option<Side>,
    price: u32,
    shares: u32,
    id: u64,
}

/// The price in a cell, and whether four decimals express it exactly. No price is 0.
pub(super) fn price(row: &Table, column: usize) -> Result<(u32, bool), String> {
    let (units, is_exact) = match (row.cell(column), row.cell(column).parse::<u64>()) {
        ("" | "9223372036854775807", _) => (0, true),
        // A readable price is never that high without a decimal point.
        (_, Ok(raw)) if raw >= 10 * RAW_UNITS || raw > 0 && raw.is_multiple_of(RAW_UNITS) => {
            (raw / RAW_UNITS, raw.is_multiple_of(RAW_UNITS))
        }
        (text, _) => {
            fixed(text, DECIMALS).ok_or_else(|| row.wrong(column, "price", "a positive number"))?
        }
    };
    Ok((u32::try_from(units).unwrap_or(u32::MAX), is_exact))
}

/// Nanoseconds since 1970, from that number or from ISO 8601. An offset is dropped, so that times
/// of day are those that the file shows.
fn moment(text: &str) -> Option<u64> {
    /// The year 2100.
    const END: u64 = 4_102_444_800 * Nanos::SECOND.0;
    let moment = if let Some((date, time)) = text.split_once(['T', ' ']) {
        let time = parse_clock(time.split(['Z', '+', '-']).next()?.trim())?;
        date.parse::<Date>().ok()?.midnight().0.checked_add(time)?
    } else {
        // Fewer digits are seconds or milliseconds.
        text.parse().ok().filter(|_| text.len() >= 18)?
    };
    (moment < END).then_some(moment)
}

impl Databento {
    /// The table is at its header.
    pub(super) fn new(table: Table) -> Result<Self, String> {
        let column = |names: &[&str]| {
            let found = names.iter().find_map(|name| table.column(name));
            found.ok_or_else(|| format!("the header lacks the column {}", names.join(" or ")))
        };
        let columns = Columns {
            // Databento sorts by the first.
            time: column(&["ts_recv", "ts_event"])?,
            action: column(&["action"])?,
            side: column(&["side"])?,
            price: column(&["price"])?,
            size: column(&["size"])?,
            order: column(&["order_id"])?,
            symbol: column(&["symbol", "instrument_id"])?,
            instrument: column(&["instrument_id", "symbol"])?,
            publisher: table.column("publisher_id"),
        };
        let (instruments, filled) = Default::default();
        Ok(Self { table, columns, date: None, instruments, ahead: None, filled, number: 0 })
    }

    fn row(&mut self, symbols: &mut Symbols) -> Result<Option<Row>, String> {
        let has_row = self.table.next();
        self.number = self.table.number;
        if !has_row? {
            return Ok(None);
        }
        let (row, at) = (&self.table, &self.columns);
        let moment = moment(row.cell(at.time));
        let expected = "ISO 8601 or nanoseconds since 1970";
        let moment = moment.ok_or_else(|| row.wrong(at.time, "time", expected))?;
        let midnight = self.date.get_or_insert_with(|| Date::of(Nanos(moment))).midnight();
        let &[action @ (b'A' | b'C' | b'M' | b'R' | b'T' | b'F' | b'N')] =
            row.cell(at.action).as_bytes()
        else {
            return Err(row.wrong(at.action, "action", "one of A, C, M, R, T, F and N"));
        };
        let rests = b"ACMF".contains(&action);
        let side = match row.cell(at.side) {
            "B" => Some(Side::Buy),
            "A" => Some(Side::Sell),
            "N" if action != b'A' && action != b'M' => None,
            _ => return Err(row.wrong(at.side, "side", "B or A")),
        };
        let publisher = at.publisher.map_or("", |column| row.cell(column));
        let book = match self.instruments.get(row.cell(at.instrument)) {
            Some((book, first)) if book.is_none() || first == publisher => *book,
            Some(_) => return Err("the symbol has a second publisher; replay one venue".to_owned()),
            None => {
                let book = symbols.book(row.cell(at.symbol))?;
                let instrument = row.cell(at.instrument).to_owned();
                self.instruments.insert(instrument, (book, publisher.to_owned()));
                book
            }
        };
        let (price, is_exact) = if book.is_some() { price(row, at.price)? } else { (0, true) };
        if rests && !is_exact {
            return Err(row.wrong(at.price, "price", "one with at most four decimals"));
        }
        let (shares, id) = (row.small(at.size, "size")?, row.whole(at.order, "order_id")?);
        let time = moment.saturating_sub(midnight.0);
        Ok(Some(Row { number: row.number, time, book, action, side, price, shares, id }))
    }

    fn action(&mut self, book: usize, row: Row) -> Option<Action> {
        let Row { time, side, price, shares, id, .. } = row;
        let (filled, filled_at) = &mut self.filled;
        if std::mem::replace(filled_at, time) != time && !filled.is_empty() {
            *filled = HashMap::new();
        }
        let was = side.map(|side| (side, price));
        Some(match row.action {
            b'A' => Action::Add { id, terms: Terms { side: side?, price, shares } },
            b'M' => {
                filled.remove(&(book, id));
                Action::Modify { id, terms: Terms { side: side?, price, shares } }
            }
            b'F' => {
                let sum = filled.entry((book, id)).or_default();
                *sum = sum.saturating_add(shares);
                Action::Remove { id, how: Removal::Execute, shares, was }
            }
            b'C' => {
                let rest = shares.saturating_sub(filled.remove(&(book, id)).unwrap_or(0));
                (rest > 0).then_some(Action::Remove {
                    id,
                    how: Removal::Cancel,
                    shares: rest,
                    was,
                })?
            }
            b'T' if self.ahead.is_none_or(|next| next.action != b'F') => {
                Action::Hidden { side: side.map(Side::other), price, shares }
            }
            b'R' => Action::Clear,
            _ => return None,
        })
    }
}

impl Parser for Databento {
    fn next(&mut self, symbols: &mut Symbols) -> Result<Option<(u64, Message)>, String> {
        let ahead = self.ahead.take();
        let Some(row) = ahead.map_or_else(|| self.row(symbols), |row| Ok(Some(row)))? else {
            return Ok(None);
        };
        if row.action == b'T' {
            self.ahead = self.row(symbols)?;
        }
        self.number = row.number;
        let message = row.book.and_then(|book| Some(Message::Book(book, self.action(book, row)?)));
        Ok(Some((row.time, message.unwrap_or(Message::Other))))
    }

    fn number(&self) -> u64 {
        self.number
    }

    fn date(&self) -> Option<Date> {
        self.date
    }
}
