//! Rebuilds the order books from the market data feed alone.
//!
//! Keeps each resting order and its place in time priority. A message that contradicts this state
//! is counted as an anomaly, and the books are marked incomplete; nothing is guessed.

use std::fmt;

use foldhash::HashMap;
use rialto_protocol::types::{
    BookDumpHeader, BookDumpOrder, OrderRef, Price, Quantity, Symbol, write_book_dump,
};
use rialto_protocol::wire::itch::{AddOrder, Message, OrderReplace};

/// The books of all instruments of one trading day.
#[derive(Debug, Default)]
pub struct BookBuilder {
    /// Symbol of each instrument, by its stock locate code.
    symbols: HashMap<u16, Symbol>,
    /// Resting orders, by order reference number.
    orders: HashMap<u64, Resting>,
    arrivals: u64,
    anomalies: u64,
}

#[derive(Debug)]
struct Resting {
    /// Number of arrival, which decides time priority within a price.
    arrival: u64,
    locate: u16,
    buy: bool,
    price: u32,
    shares: u32,
}

/// A change of the shares at a price level; negative for a decrease.
#[derive(Clone, Copy, Debug)]
pub(super) struct Change {
    pub(super) locate: u16,
    pub(super) buy: bool,
    pub(super) price: u32,
    pub(super) shares: i64,
}

impl Resting {
    const fn change(&self, shares: i64) -> Change {
        Change { locate: self.locate, buy: self.buy, price: self.price, shares }
    }
}

impl BookBuilder {
    /// Creates a builder without any book.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Applies the feed's next message.
    pub fn apply(&mut self, message: &[u8]) {
        match Message::parse(message) {
            Ok(message) => self.apply_parsed(message, |_| {}),
            Err(_) => self.anomalies += 1,
        }
    }

    /// As [`BookBuilder::apply`], and passes each change of a price level to `each`.
    pub(super) fn apply_parsed(&mut self, message: Message<'_>, mut each: impl FnMut(Change)) {
        let each = &mut each;
        let known = match message {
            Message::StockDirectory(m) => {
                self.symbols.insert(m.header.locate.get(), m.symbol);
                true
            }
            Message::AddOrder(m) => self.add(m, each),
            Message::AttributedOrder(m) => self.add(&m.order, each),
            Message::OrderExecuted(m) => {
                self.reduce(m.header.locate.get(), m.order_ref.get(), m.shares.get(), each)
            }
            Message::OrderCancel(m) => {
                self.reduce(m.header.locate.get(), m.order_ref.get(), m.shares.get(), each)
            }
            Message::OrderDelete(m) => {
                let gone = self.remove(m.order_ref.get(), each);
                gone.is_some_and(|order| order.locate == m.header.locate.get())
            }
            Message::OrderReplace(m) => self.replace(m, each),
            Message::OrderExecutedWithPrice(m) => {
                self.reduce(m.header.locate.get(), m.order_ref.get(), m.shares.get(), each)
            }
            // Executions of non-displayed orders and status messages change no displayed book.
            Message::SystemEvent(_)
            | Message::TradingAction(_)
            | Message::ShortSaleRestriction(_)
            | Message::Trade(_)
            | Message::CrossTrade(_)
            | Message::BrokenTrade(_)
            | Message::Imbalance(_)
            | Message::Other(b'J') => true,
            // This exchange sends no other type. One could change a book in a way that is not known
            // here.
            Message::Other(_) => false,
        };
        if !known {
            self.anomalies += 1;
        }
    }

    fn add(&mut self, add: &AddOrder, each: &mut impl FnMut(Change)) -> bool {
        let locate = add.header.locate.get();
        self.arrivals += 1;
        let order = Resting {
            arrival: self.arrivals,
            locate,
            buy: add.side == b'B',
            price: add.price.get(),
            shares: add.shares.get(),
        };
        let is_new = self.insert(add.order_ref.get(), order, each);
        is_new && self.symbols.get(&locate) == Some(&add.symbol)
    }

    fn reduce(
        &mut self,
        locate: u16,
        order_ref: u64,
        shares: u32,
        each: &mut impl FnMut(Change),
    ) -> bool {
        let Some(order) = self.orders.get_mut(&order_ref) else { return false };
        let fits = order.locate == locate && shares <= order.shares;
        let gone = shares.min(order.shares);
        each(order.change(-i64::from(gone)));
        order.shares -= gone;
        if order.shares == 0 {
            self.orders.remove(&order_ref);
        }
        fits
    }

    fn replace(&mut self, replace: &OrderReplace, each: &mut impl FnMut(Change)) -> bool {
        let Some(original) = self.remove(replace.original.get(), each) else { return false };
        let renamed = replace.original != replace.order_ref;
        self.arrivals += 1;
        let order = Resting {
            arrival: self.arrivals,
            price: replace.price.get(),
            shares: replace.shares.get(),
            ..original
        };
        let is_new = self.insert(replace.order_ref.get(), order, each);
        renamed && is_new && original.locate == replace.header.locate.get()
    }

    /// Returns whether the reference is new.
    fn insert(&mut self, order_ref: u64, order: Resting, each: &mut impl FnMut(Change)) -> bool {
        each(order.change(order.shares.into()));
        let Some(displaced) = self.orders.insert(order_ref, order) else { return true };
        each(displaced.change(-i64::from(displaced.shares)));
        false
    }

    fn remove(&mut self, order_ref: u64, each: &mut impl FnMut(Change)) -> Option<Resting> {
        let order = self.orders.remove(&order_ref)?;
        each(order.change(-i64::from(order.shares)));
        Some(order)
    }

    pub(super) fn has_order(&self, order_ref: OrderRef) -> bool {
        self.orders.contains_key(&order_ref.0)
    }

    /// Number of instruments announced by the feed.
    #[must_use]
    pub fn instruments(&self) -> usize {
        self.symbols.len()
    }

    /// Number of orders resting in all books.
    #[must_use]
    pub fn orders(&self) -> usize {
        self.orders.len()
    }

    /// Number of messages that contradict earlier ones, after a gap or through a fault of the
    /// exchange.
    #[must_use]
    pub fn anomalies(&self) -> u64 {
        self.anomalies
    }

    /// Writes the books as text, marked complete if `header` says so and there was no anomaly.
    ///
    /// # Errors
    /// Errors of `out`.
    pub fn write(&self, header: BookDumpHeader, out: &mut impl fmt::Write) -> fmt::Result {
        let complete = header.complete && self.anomalies == 0;
        let mut resting: Vec<_> = self.orders.iter().collect();
        resting.sort_by_key(|(_, order)| order.arrival);
        let orders = resting.into_iter().map(|(&order_ref, order)| BookDumpOrder {
            symbol: self.symbols.get(&order.locate).copied().unwrap_or(Symbol::BLANK),
            buy: order.buy,
            price: Price(u64::from(order.price)),
            order: OrderRef(order_ref),
            quantity: Quantity(order.shares),
        });
        write_book_dump(out, BookDumpHeader { complete, ..header }, orders.collect())
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::InstrumentId;
    use rialto_protocol::wire::itch::{
        Header, OrderCancel, OrderDelete, OrderExecuted, StockDirectory, SystemEvent,
    };
    use zerocopy::{FromZeros, IntoBytes as _};

    use super::*;

    fn header(kind: u8, locate: u16) -> Header {
        Header::new(kind, InstrumentId(locate), 0)
    }

    fn directory(books: &mut BookBuilder, locate: u16, symbol: &str) {
        let symbol = Symbol::new(symbol).unwrap();
        let header = header(b'R', locate);
        books.apply(StockDirectory { header, symbol, ..FromZeros::new_zeroed() }.as_bytes());
    }

    fn add(books: &mut BookBuilder, order_ref: u64, side: u8, shares: u32, price: u32) {
        let symbol = Symbol::new("ACME").unwrap();
        let header = header(b'A', 1);
        let (order_ref, shares, price) = (order_ref.into(), shares.into(), price.into());
        books.apply(AddOrder { header, order_ref, side, shares, symbol, price }.as_bytes());
    }

    fn execute(books: &mut BookBuilder, order_ref: u64, shares: u32) {
        let (order_ref, shares) = (order_ref.into(), shares.into());
        let header = header(b'E', 1);
        books.apply(OrderExecuted { header, order_ref, shares, match_number: 0.into() }.as_bytes());
    }

    fn cancel(books: &mut BookBuilder, order_ref: u64, shares: u32) {
        let (order_ref, shares) = (order_ref.into(), shares.into());
        books.apply(OrderCancel { header: header(b'X', 1), order_ref, shares }.as_bytes());
    }

    fn delete(books: &mut BookBuilder, order_ref: u64) {
        let order_ref = order_ref.into();
        books.apply(OrderDelete { header: header(b'D', 1), order_ref }.as_bytes());
    }

    fn replace(books: &mut BookBuilder, original: u64, order_ref: u64, shares: u32, price: u32) {
        let (original, order_ref) = (original.into(), order_ref.into());
        let (shares, price) = (shares.into(), price.into());
        let header = header(b'U', 1);
        books.apply(OrderReplace { header, original, order_ref, shares, price }.as_bytes());
    }

    fn text(books: &BookBuilder) -> String {
        let mut text = String::new();
        let header = BookDumpHeader { sequence: 9, gaps: 0, complete: true };
        books.write(header, &mut text).unwrap();
        text
    }

    #[test]
    fn books_follow_adds_executions_cancels_and_deletes() {
        let mut books = BookBuilder::new();
        books.apply(SystemEvent { header: header(b'S', 0), code: b'O' }.as_bytes());
        directory(&mut books, 1, "ACME");
        add(&mut books, 11, b'B', 100, 1_000);
        add(&mut books, 12, b'B', 100, 1_000);
        add(&mut books, 13, b'B', 100, 1_001);
        add(&mut books, 14, b'S', 100, 1_005);
        add(&mut books, 15, b'S', 100, 1_004);
        execute(&mut books, 13, 100);
        execute(&mut books, 15, 40);
        cancel(&mut books, 11, 30);
        delete(&mut books, 14);
        assert_eq!(
            text(&books),
            "sequence 9\ngaps 0\ncomplete true\n\
             ACME B 1000 11 70\nACME B 1000 12 100\nACME S 1004 15 60\n"
        );
        assert_eq!((books.instruments(), books.orders(), books.anomalies()), (1, 3, 0));
    }

    #[test]
    fn a_replaced_order_loses_time_priority() {
        let mut books = BookBuilder::new();
        directory(&mut books, 1, "ACME");
        add(&mut books, 11, b'B', 100, 1_000);
        add(&mut books, 12, b'B', 100, 1_000);
        replace(&mut books, 11, 13, 70, 1_000);
        assert_eq!(
            text(&books),
            "sequence 9\ngaps 0\ncomplete true\n\
             ACME B 1000 12 100\nACME B 1000 13 70\n"
        );
    }

    #[test]
    fn a_contradictory_message_makes_the_books_incomplete() {
        let broken = |act: fn(&mut BookBuilder)| {
            let mut books = BookBuilder::new();
            directory(&mut books, 1, "ACME");
            add(&mut books, 11, b'B', 100, 1_000);
            act(&mut books);
            assert_eq!(books.anomalies(), 1);
            assert!(text(&books).contains("complete false"));
        };
        broken(|books| execute(books, 99, 1));
        broken(|books| execute(books, 11, 101));
        broken(|books| cancel(books, 99, 1));
        broken(|books| delete(books, 99));
        broken(|books| add(books, 11, b'B', 1, 1));
        broken(|books| replace(books, 99, 100, 1, 1));
        broken(|books| replace(books, 11, 11, 1, 1));
        broken(|books| books.apply(b"?"));
        broken(|books| {
            directory(books, 1, "OTHER");
            add(books, 12, b'B', 1, 1);
        });
    }
}
