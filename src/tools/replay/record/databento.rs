//! Databento's market by order (MBO) as CSV, with readable or raw prices and times.
//!
//! An execution takes three rows: `T` for the trade, `F` for the resting order's fill, and the `C`
//! or `M` that takes its shares from the book. A `T` that no `F` follows was hidden. On CME the `C`
//! may come in a later packet, and an order that is amended into the market has an `F` too.
//! The `T` has the trade's price and size, and is passed on after its fills. Shares that an event
//! cancels unfilled, as self-match prevention does, go before the trades whose way they would bar.
//!
//! A snapshot leaves unchanged orders in their queues, enters new ones and cancels the others. Rows
//! that are flagged as price levels are refused, and negative prices are left out.

use std::collections::{HashMap, HashSet, VecDeque};

use dbn::FlagSet;
use jiff::fmt::temporal::Pieces;
use jiff::tz::Offset;
use rialto_protocol::types::{Date, Nanos};

use super::table::Table;
use super::{Action, Message, Parser, Removal, Side, Symbols, Terms};
use crate::units::{DECIMALS, fixed};

/// Raw prices have nine decimals: this many of their units make one of ours.
const RAW_UNITS: u64 = 100_000;
/// Raw prices from this one on mean no price: that is `i64::MAX`, which floating point rounds.
const RAW_UNDEFINED: u64 = 9_220_000_000_000_000_000;
/// The most rows that are read ahead to find the end of an event.
const EVENT_ROWS_MAX: usize = 16_384;

pub(super) struct Databento {
    table: Table,
    columns: Columns,
    /// The day of the first row. Times count from its midnight.
    date: Option<Date>,
    /// Book and publisher by instrument id, or else by symbol.
    instruments: HashMap<String, (Option<usize>, String)>,
    books: HashSet<Option<usize>>,
    /// The UTC offset of the first row, in which all times count.
    offset: Option<i64>,
    /// The `T` whose fills are being read, and whether a resting order was among them.
    trade: Option<(Row, bool)>,
    /// Rows that were read, and not passed on yet.
    ahead: VecDeque<Row>,
    /// Filled shares by book and order that no `C` or `M` has removed yet.
    filled: HashMap<(usize, u64), u32>,
    number: u64,
}

struct Columns {
    time: usize,
    event: Option<usize>,
    action: usize,
    side: usize,
    price: usize,
    size: usize,
    order: usize,
    symbol: usize,
    instrument: usize,
    publisher: Option<usize>,
    flags: Option<usize>,
}

#[derive(Clone, Copy)]
struct Row {
    number: u64,
    time: u64,
    /// The venue's time, which an event keeps over several packets. Only read from a trade on.
    event: Option<u64>,
    /// Whether the cancels of its event are in their places.
    is_sorted: bool,
    book: Option<usize>,
    action: u8,
    side: Option<Side>,
    price: u32,
    shares: u32,
    id: u64,
    flags: FlagSet,
}

/// The price in a cell, and whether four decimals express it exactly. No price is 0.
pub(super) fn price(row: &Table, column: usize) -> Result<(u32, bool), String> {
    let text = row.decimal(column);
    let has_exponent = text != row.cell(column);
    let (units, is_exact) = match (&*text, text.parse::<u64>()) {
        ("", _) | (_, Ok(RAW_UNDEFINED..)) => (0, true),
        // Spreads can be negative, which OUCH cannot express.
        (text, _) if text.strip_prefix('-').and_then(|it| fixed(it, 0)).is_some() => (0, true),
        // A readable price is never that high without a decimal point.
        (_, Ok(raw)) if raw >= 10 * RAW_UNITS => (raw / RAW_UNITS, raw.is_multiple_of(RAW_UNITS)),
        (_, Ok(raw)) if raw > 0 && raw.is_multiple_of(RAW_UNITS) => {
            if has_exponent {
                let expected = "clearly raw or readable; write it without an exponent";
                return Err(row.wrong(column, "price", expected));
            }
            (raw / RAW_UNITS, true)
        }
        (text, _) => fixed(text, DECIMALS).ok_or_else(|| row.wrong(column, "price", "a number"))?,
    };
    Ok((u32::try_from(units).unwrap_or(u32::MAX), is_exact))
}

/// A time as the file shows it.
pub(super) struct Moment {
    /// Nanoseconds since 1970 without the offset applied, so that times of day are the file's.
    pub(super) local: u64,
    /// The offset from UTC in nanoseconds; 0 if the file has none.
    offset: i64,
}

impl Moment {
    /// The year 2100.
    const END: u64 = 4_102_444_800 * Nanos::SECOND.0;

    /// Parses nanoseconds since 1970, or ISO 8601.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let moment = match text.parse() {
            // Fewer digits are seconds or milliseconds.
            Ok(_) if text.len() < 18 => return None,
            Ok(local) => Self { local, offset: 0 },
            Err(_) => Self::parse_iso(text)?,
        };
        (moment.local < Self::END).then_some(moment)
    }

    fn parse_iso(text: &str) -> Option<Self> {
        // Some databases export a space before the offset.
        let text = match text.rsplit_once(' ') {
            Some((time, offset)) if offset.starts_with(['+', '-', 'Z']) => &[time, offset].concat(),
            _ => text,
        };
        let pieces = Pieces::parse(text).ok()?;
        let local = Offset::UTC.to_timestamp(pieces.date().to_datetime(pieces.time()?)).ok()?;
        let offset = pieces.to_numeric_offset().unwrap_or(Offset::UTC);
        Some(Self {
            local: local.as_nanosecond().try_into().ok()?,
            offset: i64::from(offset.seconds()) * Nanos::SECOND.0.cast_signed(),
        })
    }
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
            event: table.column("ts_event"),
            action: column(&["action"])?,
            side: column(&["side"])?,
            price: column(&["price"])?,
            size: column(&["size"])?,
            order: column(&["order_id"])?,
            symbol: column(&["symbol", "instrument_id"])?,
            instrument: column(&["instrument_id", "symbol"])?,
            publisher: table.column("publisher_id"),
            flags: table.column("flags"),
        };
        let (instruments, filled) = Default::default();
        Ok(Self {
            table,
            columns,
            date: None,
            offset: None,
            instruments,
            books: HashSet::new(),
            ahead: VecDeque::new(),
            filled,
            trade: None,
            number: 0,
        })
    }

    fn row(&mut self, symbols: &mut Symbols) -> Result<Option<Row>, String> {
        let has_row = self.table.next();
        self.number = self.table.number;
        if !has_row? {
            return Ok(None);
        }
        let row = &self.table;
        let at = &self.columns;
        // All rows are shown with the offset of the first.
        let moment = Moment::parse(row.cell(at.time)).and_then(|Moment { local, offset }| {
            local.checked_add_signed(*self.offset.get_or_insert(offset) - offset)
        });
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
                let symbol = row.cell(at.symbol);
                let instrument = row.cell(at.instrument).to_owned();
                let book = symbols.book(if symbol.is_empty() { &instrument } else { symbol })?;
                if book.is_some() && !self.books.insert(book) {
                    return Err(format!(
                        "{symbol} has a second instrument_id; replay one contract of one day"
                    ));
                }
                self.instruments.insert(instrument, (book, publisher.to_owned()));
                book
            }
        };
        let (price, is_exact) = if book.is_some() { price(row, at.price)? } else { (0, true) };
        if rests && !is_exact {
            return Err(row.wrong(at.price, "price", "one with at most four decimals"));
        }
        let shares = row.small(at.size, "size")?;
        let id = row.identifier(at.order, "order_id")?;
        let flags = at.flags.map_or(Ok(0), |column| row.whole(column, "flags"))?;
        let flags = FlagSet::new(flags.to_le_bytes()[0]);
        if book.is_some() && (flags.is_tob() || flags.is_mbp()) {
            return Err(
                "the flags say that this is a price level, not an order; use a dataset with orders"
                    .to_owned(),
            );
        }
        let time = moment.saturating_sub(midnight.0);
        let event = at.event.filter(|_| action == b'T' || !self.ahead.is_empty());
        let event = event.and_then(|column| Moment::parse(row.cell(column))).map(|it| it.local);
        let number = row.number;
        let is_sorted = false;
        Ok(Some(Row {
            number,
            time,
            event,
            is_sorted,
            book,
            action,
            side,
            price,
            shares,
            id,
            flags,
        }))
    }

    /// The next row in the order in which they are played.
    fn sorted_row(&mut self, symbols: &mut Symbols) -> Result<Option<Row>, String> {
        let row = self.ahead.pop_front().map_or_else(|| self.row(symbols), |row| Ok(Some(row)))?;
        let Some(trade) = row.filter(|it| it.action == b'T' && !it.is_sorted) else {
            return Ok(row);
        };
        let Some(book) = trade.book else { return Ok(row) };
        self.ahead.push_front(trade);
        let count = self.read_event(&trade, symbols)?;
        for cancel in self.take_unfilled(book, count).into_iter().rev() {
            self.ahead.push_front(Row { time: trade.time, ..cancel });
        }
        Ok(self.ahead.pop_front())
    }

    /// Reads to the end of the event of the first row ahead, and returns the number of its rows.
    fn read_event(&mut self, first: &Row, symbols: &mut Symbols) -> Result<usize, String> {
        for at in 0..EVENT_ROWS_MAX {
            if at == self.ahead.len() {
                let Some(row) = self.row(symbols)? else { return Ok(at) };
                self.ahead.push_back(row);
            }
            let row = &self.ahead[at];
            if row.time != first.time && (row.event.is_none() || row.event != first.event) {
                return Ok(at);
            }
            if row.book == first.book && row.flags.is_last() {
                return Ok(at + 1);
            }
        }
        Ok(EVENT_ROWS_MAX)
    }

    /// Takes from the cancels among this many rows the unfilled shares that a trade has reached.
    fn take_unfilled(&mut self, book: usize, count: usize) -> Vec<Row> {
        let mut cancels = Vec::new();
        let mut staying = HashMap::<u64, u32>::new();
        let mut lowest_sale = u32::MAX;
        let mut highest_buy = 0;
        for row in self.ahead.iter_mut().take(count).filter(|row| row.book == Some(book)) {
            row.is_sorted = true;
            let earlier = self.filled.get(&(book, row.id));
            // The shares whose cancel keeps its place: all of an order that was changed before.
            let stays = staying.entry(row.id).or_insert(earlier.map_or(0, |_| u32::MAX));
            let is_reached = match row.side {
                Some(Side::Buy) => row.price >= lowest_sale,
                Some(Side::Sell) => row.price <= highest_buy,
                None => false,
            };
            match (row.action, row.side) {
                (b'T', Some(Side::Buy)) => highest_buy = highest_buy.max(row.price),
                (b'T', Some(Side::Sell)) => lowest_sale = lowest_sale.min(row.price),
                (b'F', _) => *stays = stays.saturating_add(row.shares),
                (b'C', _) if is_reached && row.shares > *stays => {
                    cancels.push(Row { shares: row.shares - *stays, ..*row });
                    row.shares = std::mem::replace(stays, u32::MAX);
                }
                (b'A' | b'M' | b'C', _) => *stays = u32::MAX,
                _ => {}
            }
        }
        self.ahead.retain(|row| !(row.is_sorted && row.action == b'C' && row.shares == 0));
        cancels
    }

    fn action(&mut self, book: usize, row: Row) -> Option<Action> {
        let Row { side, price, shares, id, flags, .. } = row;
        let aggressor = self.trade.and_then(|(trade, _)| trade.side);
        let filled = &mut self.filled;
        let was = side.map(|side| (side, price));
        if b"AM".contains(&row.action) {
            filled.remove(&(book, id));
        }
        Some(match row.action {
            b'R' if flags.is_snapshot() && !flags.is_last() => Action::Snapshot,
            b'A' if flags.is_snapshot() => Action::Restate {
                id,
                terms: Terms { side: side?, price, shares },
                is_last: flags.is_last(),
            },
            b'F' if side.is_some() && side == aggressor => return None,
            b'A' => Action::Add { id, terms: Terms { side: side?, price, shares } },
            b'M' => Action::Modify { id, terms: Terms { side: side?, price, shares } },
            b'F' => {
                let sum = filled.entry((book, id)).or_default();
                *sum = sum.saturating_add(shares);
                let how = self.trade.as_mut().map_or(Removal::Execute, |(_, has_fills)| {
                    *has_fills = true;
                    Removal::Fill
                });
                Action::Remove { id, how, shares, was }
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
            b'R' => Action::Clear,
            _ => return None,
        })
    }
}

impl Parser for Databento {
    fn next(&mut self, symbols: &mut Symbols) -> Result<Option<(u64, Message)>, String> {
        let mut row = self.sorted_row(symbols)?;
        if let Some(trade) = row.filter(|row| row.action == b'T' && self.trade.is_none()) {
            self.trade = Some((trade, false));
            row = self.sorted_row(symbols)?;
        }
        if let Some((Row { number, time, book, side, price, shares, .. }, has_fills)) = self.trade {
            if let Some(fill) = row.as_mut().filter(|row| row.action == b'F' && row.book == book) {
                // A fill gets its trade's time, so that `--from` and `--to` never separate the two.
                fill.time = time;
            } else {
                (self.trade, self.number) = (None, number);
                if let Some(row) = row {
                    self.ahead.push_front(row);
                }
                let side = side.map(Side::other);
                let action = if has_fills {
                    Action::Trade { side, price, shares }
                } else {
                    Action::Hidden { side, price, shares }
                };
                return Ok(Some((
                    time,
                    book.map_or(Message::Other, |it| Message::Book(it, action)),
                )));
            }
        }
        let Some(row) = row else { return Ok(None) };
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
