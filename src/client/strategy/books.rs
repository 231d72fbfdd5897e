//! The price levels of all books, over the orders that a [`BookBuilder`] keeps.

use foldhash::HashMap;
use rialto_protocol::types::{OrderRef, Price, Quantity, Side, Symbol, TradingState};
use rialto_protocol::wire::itch::Message;

use crate::BookBuilder;
use crate::book_builder::Change;

/// The displayed orders of a symbol, your own included. Prices are in the feed's unit.
#[derive(Clone, Debug)]
pub struct Book {
    symbol: Symbol,
    /// On both sides the best level is the last, because most changes are near it.
    bids: Vec<Level>,
    asks: Vec<Level>,
    last: Option<Price>,
    state: TradingState,
    lot: Quantity,
}

/// The displayed shares at a price.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Level {
    /// The price.
    pub price: Price,
    /// The shares of all its orders.
    pub shares: u64,
}

impl Book {
    /// The symbol.
    #[must_use]
    pub const fn symbol(&self) -> Symbol {
        self.symbol
    }

    /// The best price of the buyers, or for any other side that of the sellers.
    #[must_use]
    pub fn best(&self, side: Side) -> Option<Price> {
        self.levels(side).next().map(|level| level.price)
    }

    /// The levels of the buyers, or for any other side those of the sellers; the best comes first.
    pub fn levels(&self, side: Side) -> impl Iterator<Item = Level> {
        let levels = if side.is_buy() { &self.bids } else { &self.asks };
        levels.iter().rev().copied()
    }

    /// The price of the last trade that was heard.
    #[must_use]
    pub const fn last(&self) -> Option<Price> {
        self.last
    }

    /// Tells of halts, and of volatility and reopening auctions. In every other phase it is
    /// [`TradingState::Trading`], also before the opening and after the close.
    #[must_use]
    pub const fn state(&self) -> TradingState {
        self.state
    }

    /// The shares of a lot.
    #[must_use]
    pub const fn lot(&self) -> Quantity {
        self.lot
    }

    fn change(&mut self, change: Change) {
        let price = Price(change.price.into());
        let levels = if change.buy { &mut self.bids } else { &mut self.asks };
        let place = levels.binary_search_by(|level| {
            if change.buy { level.price.cmp(&price) } else { price.cmp(&level.price) }
        });
        match place {
            Ok(at) => {
                levels[at].shares = levels[at].shares.saturating_add_signed(change.shares);
                if levels[at].shares == 0 {
                    levels.remove(at);
                }
            }
            Err(at) if change.shares > 0 => {
                levels.insert(at, Level { price, shares: change.shares.unsigned_abs() });
            }
            Err(_) => {}
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Books {
    orders: BookBuilder,
    by_locate: Vec<Option<Book>>,
    locates: HashMap<Symbol, u16>,
}

impl Books {
    pub(crate) fn apply(&mut self, message: &[u8]) {
        let Ok(message) = Message::parse(message) else { return };
        let is_execution = matches!(message, Message::OrderExecuted(_));
        let books = &mut self.by_locate;
        self.orders.apply_parsed(message, |change| {
            let Some(Some(book)) = books.get_mut(usize::from(change.locate)) else { return };
            book.change(change);
            if is_execution {
                book.last = Some(Price(change.price.into()));
            }
        });
        match message {
            Message::StockDirectory(it) => {
                self.list(it.header.locate.get(), it.symbol, Quantity(it.round_lot_size.get()));
            }
            Message::TradingAction(it) => {
                if let Some(book) = self.at_mut(it.header.locate.get()) {
                    book.state = TradingState::from_byte(it.state).unwrap_or(book.state);
                }
            }
            Message::Trade(it) => self.note_trade(it.header.locate.get(), it.price.get()),
            Message::CrossTrade(it) if it.shares.get() > 0 => {
                self.note_trade(it.header.locate.get(), it.price.get());
            }
            _ => {}
        }
    }

    fn list(&mut self, locate: u16, symbol: Symbol, lot: Quantity) {
        self.locates.insert(symbol, locate);
        if let Some(book) = self.at_mut(locate) {
            book.symbol = symbol;
            book.lot = lot;
            return;
        }
        let at = usize::from(locate);
        self.by_locate.resize(self.by_locate.len().max(at + 1), None);
        let state = TradingState::Trading;
        self.by_locate[at] =
            Some(Book { symbol, bids: Vec::new(), asks: Vec::new(), last: None, state, lot });
    }

    fn note_trade(&mut self, locate: u16, price: u32) {
        if let Some(book) = self.at_mut(locate) {
            book.last = Some(Price(price.into()));
        }
    }

    fn at_mut(&mut self, locate: u16) -> Option<&mut Book> {
        self.by_locate.get_mut(usize::from(locate))?.as_mut()
    }

    pub(crate) fn at(&self, locate: u16) -> Option<&Book> {
        self.by_locate.get(usize::from(locate))?.as_ref()
    }

    pub(crate) fn of(&self, symbol: Symbol) -> Option<&Book> {
        self.at(*self.locates.get(&symbol)?)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Book> {
        self.by_locate.iter().flatten()
    }

    pub(crate) fn has_order(&self, reference: OrderRef) -> bool {
        self.orders.has_order(reference)
    }
}
