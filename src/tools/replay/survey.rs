//! The first pass over a record. It finds every fault before an order is sent, the symbols and
//! prices of the market, and the orders that the record names but never adds.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use rialto_protocol::types::Symbol;

use crate::error::{Error, Result};
use crate::progress::Progress;
use crate::record::{Action, Event, Message, Record, Removal, Symbols, Terms, is_in_range};

const CENT: u32 = 100;
/// Below a dollar, US markets have a finer tick.
const DOLLAR: u32 = 10_000;
/// With fewer different prices, a common divisor above a cent may be chance.
const PRICES_MIN: usize = 16;

#[derive(Debug, Default)]
pub(crate) struct Survey {
    pub(crate) symbols: Symbols,
    /// By the index of the symbol.
    pub(crate) books: Vec<BookSurvey>,
    pub(crate) messages: u64,
    /// The times of the first order and of the last message.
    pub(crate) first: Option<u64>,
    pub(crate) last: u64,
    /// Up to when the books are known: `--to` if the record goes on after it, or else `last`.
    pub(crate) end: u64,
    /// Messages that change a book, from the start of the replay on.
    pub(crate) actions: u64,
    /// The most orders that rest at one time.
    pub(crate) resting_max: usize,
    resting: usize,
}

#[derive(Debug, Default)]
pub(crate) struct BookSurvey {
    /// Orders that are never added, by id, with all the shares that the record takes from them.
    pub(crate) earlier: BTreeMap<u64, Terms>,
    /// Whether the record takes shares from such an order after the replay's start.
    pub(crate) has_look_ahead: bool,
    /// The greatest common divisors of all prices, and of displayed ones below and from a dollar.
    divisor: u32,
    displayed: [u32; 2],
    /// Up to [`PRICES_MIN`] displayed prices.
    prices: BTreeSet<u32>,
    /// Whether the book was cleared, after which the record adds every order.
    is_whole: bool,
    first_order: Option<u32>,
    /// The last trade before the replay starts, or else the first.
    trade: Option<u32>,
    /// Price and open shares by id.
    open: HashMap<u64, (u32, u32)>,
    /// The files that had its messages, in turn.
    files: Vec<usize>,
}

/// An instrument of a market. Prices have four decimals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Listing {
    pub(crate) symbol: Symbol,
    /// The tick of all recorded prices.
    pub(crate) tick: u32,
    /// The tick of displayed orders, which users get, and the price from which it holds.
    pub(crate) displayed: (u32, u32),
    pub(crate) reference: u32,
}

impl Survey {
    /// Reads the record to its end. The replay is to start at `from`.
    pub(crate) fn of(record: &mut Record, from: u64) -> Result<Self> {
        let mut survey = Self::default();
        let mut progress = Progress::new();
        while let Some(event) = record.next()? {
            survey.messages += u64::from(!matches!(event.message, Message::Correction(..)));
            survey.last = event.time;
            if let Message::Book(book, action) | Message::Correction(book, action) = event.message {
                survey.take(record, &event, (book, action), from)?;
            }
            progress.show(|| (record.bytes(), "checking the record".to_owned()));
        }
        survey.end = record.cut_at.unwrap_or(survey.last);
        survey.symbols = record.symbols.clone();
        survey.books.resize_with(survey.symbols.names.len(), BookSurvey::default);
        for book in &mut survey.books {
            book.open = HashMap::new();
            survey.resting_max += book.earlier.len();
        }
        Ok(survey)
    }

    fn take(
        &mut self,
        record: &Record,
        event: &Event,
        (book, action): (usize, Action),
        from: u64,
    ) -> Result<()> {
        if self.books.len() <= book {
            self.books.resize_with(book + 1, BookSurvey::default);
        }
        let survey = &mut self.books[book];
        let file = event.place.file;
        if let Some(&other) = survey.files.last().filter(|last| **last != file)
            && survey.files.contains(&file)
        {
            let symbol = record.symbols.names[book];
            let other = record.path(other).display();
            let why = format!("has {symbol} at the same time as {other}; name one of them");
            return Err(Error::in_file(record.path(file), why));
        }
        survey.files.extend((survey.files.last() != Some(&file)).then_some(file));
        self.resting -= survey.open.len();
        survey.take(action, event.time < from);
        self.resting += survey.open.len();
        self.resting_max = self.resting_max.max(self.resting);
        self.actions += u64::from(event.time >= from);
        self.first = self
            .first
            .or((!matches!(action, Action::Clear | Action::Snapshot)).then_some(event.time));
        Ok(())
    }

    /// Whether any displayed order can be entered.
    pub(crate) fn has_orders(&self) -> bool {
        self.books.iter().any(|book| !book.prices.is_empty())
    }

    /// The symbols that have orders or trades, with the indexes of their books.
    pub(crate) fn listings(&self) -> impl Iterator<Item = (usize, Listing)> {
        self.books.iter().zip(&self.symbols.names).enumerate().filter_map(
            |(at, (book, &symbol))| {
                let (displayed @ (step, from), price) =
                    (book.tick(), book.trade.or(book.first_order)?);
                let reference = if price < from { price } else { price - price % step };
                Some((at, Listing { symbol, tick: gcd(book.divisor, step), displayed, reference }))
            },
        )
    }
}

impl BookSurvey {
    /// The tick of displayed orders, and the price from which it holds.
    fn tick(&self) -> (u32, u32) {
        let [low, high] = self.displayed;
        let tick = gcd(
            if high == 0 { low } else { high },
            if self.prices.len() < PRICES_MIN { CENT } else { 0 },
        );
        if low.is_multiple_of(tick) { (tick, tick) } else { (gcd(tick, CENT), DOLLAR) }
    }

    fn take(&mut self, action: Action, is_before_start: bool) {
        let mut traded = None;
        match action {
            Action::Add { id, terms }
            | Action::Modify { id, terms }
            | Action::Restate { id, terms, .. } => {
                self.add(id, terms.price, terms.shares);
            }
            Action::Replace { id, new_id, price, shares } => {
                if self.open.remove(&id).is_some() {
                    self.add(new_id, price, shares);
                }
            }
            Action::Remove { id, how, shares, was } => {
                let price = if let Some((price, open)) = self.open.get_mut(&id) {
                    *open = if how == Removal::Delete { 0 } else { open.saturating_sub(shares) };
                    let price = *price;
                    if *open == 0 {
                        self.open.remove(&id);
                    }
                    price
                } else {
                    let Some((side, price)) = was.filter(|_| !self.is_whole) else { return };
                    let terms = self.earlier.entry(id).or_insert(Terms { side, price, shares: 0 });
                    terms.shares = terms.shares.saturating_add(shares);
                    self.has_look_ahead |= !is_before_start;
                    self.note_displayed(price);
                    price
                };
                traded = match how {
                    Removal::Execute => Some(was.map_or(price, |(_, price)| price)),
                    Removal::ExecuteAt(price) => Some(price),
                    _ => None,
                };
            }
            Action::Hidden { price, .. } | Action::Trade { price, .. } => traded = Some(price),
            Action::Clear | Action::Snapshot => (self.open, self.is_whole) = (HashMap::new(), true),
        }
        let Some(price) = traded.filter(|price| is_in_range(*price, 1)) else { return };
        self.add_price(price);
        if is_before_start || self.trade.is_none() {
            self.trade = Some(price);
        }
    }

    fn add(&mut self, id: u64, price: u32, shares: u32) {
        self.open.insert(id, (price, shares));
        if is_in_range(price, shares) {
            self.note_displayed(price);
        }
    }

    fn note_displayed(&mut self, price: u32) {
        self.add_price(price);
        if is_in_range(price, 1) {
            let divisor = &mut self.displayed[usize::from(price >= DOLLAR)];
            *divisor = gcd(price, *divisor);
            self.prices.extend((self.prices.len() < PRICES_MIN).then_some(price));
        }
    }

    fn add_price(&mut self, price: u32) {
        if is_in_range(price, 1) {
            self.divisor = gcd(price, self.divisor);
            self.first_order.get_or_insert(price);
        }
    }
}

const fn gcd(one: u32, other: u32) -> u32 {
    if other == 0 { one } else { gcd(other, one % other) }
}
