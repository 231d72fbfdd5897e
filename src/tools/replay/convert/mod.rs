//! Turns a record's messages into OUCH requests that make a matching engine repeat them.
//!
//! A record has no incoming orders, so each trade becomes an immediate order at its price and
//! size. That order names no resting order: whoever is first in the queue gets the fill, a user's
//! order too. The conversion reads no answers. It cancels every order that the record has finished
//! with, so the node's book returns to the record's after a user has traded.
//!
//! An order can only join the back of a queue. Where that would put a user ahead of a recorded
//! order, its execution becomes a cancel, so that the user gains nothing.

mod crossed;
mod queue;
#[cfg(test)]
mod tests;
mod trade;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use rialto_protocol::types::Symbol;

use self::crossed::Phase;
use self::queue::Queue;
use crate::book::{Book, Order, rank};
use crate::record::{Action, Event, Format, Message, Place, Removal, Side, Terms, is_in_range};
use crate::repairs::{Repair, Repairs};
use crate::survey::Survey;
use crate::users::Users;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Request {
    Enter {
        number: u32,
        book: usize,
        terms: Terms,
        kind: Kind,
    },
    /// Reduces an order to `total` shares, executed ones included; 0 cancels it.
    Cancel {
        number: u32,
        total: u32,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Displayed,
    Hidden,
    Immediate,
}

/// An execution of a resting order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Fill {
    pub(crate) number: u32,
    pub(crate) price: u32,
    pub(crate) shares: u32,
}

/// Traded shares by book and price.
pub(crate) type Volume = HashMap<(usize, u32), u64>;

/// The expected result of a message's requests, if no user interferes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Expected {
    pub(crate) fills: Vec<Fill>,
    /// The numbers of the orders that they fill completely.
    pub(crate) ended: Vec<u32>,
    /// How many executions of displayed and of hidden orders they repeat exactly.
    pub(crate) exact: [u64; 2],
}

/// The record's book of one symbol.
#[derive(Debug, Default)]
pub(crate) struct Recorded {
    /// The orders that are at the node.
    pub(crate) entered: Book,
    /// Orders that are kept from the node because the book is crossed, as before an auction.
    pub(crate) held: Book,
    phase: Phase,
    /// The levels whose shares the node divides among its orders otherwise than the record.
    shifted: HashMap<(Side, u32), Queue>,
    /// Order and shares of the fills whose trade comes next.
    fills: Vec<(u64, u32)>,
    /// Orders that the record never adds. Each is entered before the first with a higher id.
    earlier: BTreeMap<u64, Terms>,
    /// The `earlier` orders that would have traded on entry. They wait for their first message.
    postponed: BTreeMap<u64, Terms>,
    /// Orders that a repair entered behind a user's, although they may be older.
    overtaken: BTreeSet<u64>,
    /// Orders that the current snapshot has not restated yet.
    unconfirmed: BTreeSet<u64>,
    symbol: Symbol,
    pub(crate) last_trade: Option<u32>,
    /// The users' tick.
    tick: u32,
}

impl Recorded {
    /// Number and terms of the orders that the node is to have on a side, in their priority.
    pub(crate) fn at_node(&self, side: Side) -> Vec<(u32, Terms)> {
        let mut orders = Vec::new();
        for (price, _) in self.entered.levels(side) {
            if let Some(queue) = self.shifted.get(&(side, price)) {
                orders
                    .extend(queue.orders().map(|(it, shares)| (it, Terms { side, price, shares })));
            } else {
                orders.extend(self.entered.level(side, price).map(|(_, it)| (it.number, it.terms)));
            }
        }
        orders
    }
}

#[derive(Debug)]
pub(crate) struct Converter {
    pub(crate) books: Vec<Recorded>,
    pub(crate) out: Output,
    pub(crate) users: Users,
    /// The books whose phase may change at the end of this instant.
    crossed: BTreeSet<usize>,
}

/// The requests and counts that the converted messages have produced.
#[derive(Debug, Default)]
pub(crate) struct Output {
    /// The caller takes these after each message.
    pub(crate) requests: Vec<Request>,
    /// The expected effect of the last message.
    pub(crate) expected: Expected,
    /// The record's trades before any repair. The price is 0 where it is not known.
    pub(crate) volume: Volume,
    pub(crate) repairs: Repairs,
    /// The record's executions of displayed and of hidden orders.
    pub(crate) executions: [u64; 2],
    /// Whether the record lacks what happens beyond its levels, so that orders can be stale.
    is_partial: bool,
    /// The last user reference number. It sticks at the highest, which the session refuses.
    number: u32,
    place: Place,
}

impl Converter {
    pub(crate) fn new(format: Format, survey: &Survey) -> Self {
        let earlier = survey.books.iter().map(|book| book.earlier.clone());
        let mut books: Vec<_> =
            earlier.map(|earlier| Recorded { earlier, ..Recorded::default() }).collect();
        for (at, listing) in survey.listings() {
            (books[at].symbol, books[at].tick) = (listing.symbol, listing.displayed.0);
        }
        Self {
            books,
            users: Users::default(),
            crossed: BTreeSet::new(),
            out: Output { is_partial: format == Format::Lobster, ..Output::default() },
        }
    }

    pub(crate) fn take(&mut self, event: &Event) {
        (self.out.place, self.out.expected) = (event.place, Expected::default());
        if event.went_back {
            self.out.count_repair(Repair::Backwards);
        }
        match event.message {
            Message::Book(index, action) | Message::Correction(index, action) => {
                if let Some(book) = self.books.get_mut(index) {
                    let mut step = Step { index, book, out: &mut self.out, users: &mut self.users };
                    step.take(action);
                    if let Message::Correction(..) = event.message {
                        step.out.count_repair(Repair::Corrected);
                    }
                    if let Message::Correction(_, Action::Add { id, terms }) = event.message {
                        step.note_late(id, terms);
                    }
                    if !book.held.is_empty() || book.phase != Phase::Continuous {
                        self.crossed.insert(index);
                    }
                }
            }
            Message::LeftOut(repair) => self.out.count_repair(repair),
            Message::Cross(shares) => {
                self.out.count_repair(Repair::Cross);
                self.out.traded(0, 0, u32::try_from(shares).unwrap_or(u32::MAX));
            }
            Message::Other => {}
        }
        while event.ends_instant
            && let Some(index) = self.crossed.pop_first()
        {
            let book = &mut self.books[index];
            Step { index, book, out: &mut self.out, users: &mut self.users }.settle_phase();
        }
    }

    /// Starts a replay after messages whose requests were not sent: enters all resting orders.
    pub(crate) fn start_here(&mut self) {
        // Orders that were inferred from later messages may still rest.
        let mut repairs = std::mem::take(&mut self.out.repairs);
        repairs.0.retain(|repair, _| *repair == Repair::Earlier);
        self.out = Output { is_partial: self.out.is_partial, repairs, ..Output::default() };
        for (index, book) in self.books.iter_mut().enumerate() {
            let resting = std::mem::take(&mut book.entered);
            book.overtaken.clear();
            book.shifted.clear();
            let mut step = Step { index, book, out: &mut self.out, users: &mut self.users };
            for (id, order) in Side::BOTH.into_iter().flat_map(|side| resting.queue(side)) {
                step.enter(id, order.terms, 0);
            }
        }
    }
}

impl Output {
    fn count_repair(&mut self, repair: Repair) {
        self.repairs.count_repair(repair, self.place);
    }

    fn traded(&mut self, book: usize, price: u32, shares: u32) {
        *self.volume.entry((book, price)).or_default() += u64::from(shares);
    }

    fn enter(&mut self, book: usize, terms: Terms, kind: Kind) -> u32 {
        self.number = self.number.saturating_add(1);
        self.requests.push(Request::Enter { number: self.number, book, terms, kind });
        self.number
    }
}

/// The conversion of one message.
struct Step<'a> {
    index: usize,
    book: &'a mut Recorded,
    out: &'a mut Output,
    users: &'a mut Users,
}

impl Step<'_> {
    fn take(&mut self, action: Action) {
        if !matches!(action, Action::Restate { .. }) {
            self.end_snapshot();
        }
        match action {
            Action::Add { id, terms } => {
                self.enter_earlier(id);
                self.add(id, terms);
            }
            Action::Remove { id, how, shares, was } => self.remove(id, how, shares, was),
            Action::Replace { id, new_id, price, shares } => match self.find(id) {
                Some(order) => {
                    self.cancel(id, u32::MAX);
                    self.release();
                    self.add(new_id, Terms { price, shares, ..order.terms });
                }
                None => self.out.count_repair(Repair::UnknownOrder),
            },
            Action::Modify { id, terms } => _ = self.modify(id, terms),
            Action::Snapshot => {
                let books = [&self.book.entered, &self.book.held].into_iter();
                let orders =
                    books.flat_map(|book| book.queue(Side::Buy).chain(book.queue(Side::Sell)));
                self.book.unconfirmed = orders.map(|(id, _)| id).collect();
            }
            Action::Restate { id, terms, is_last } => {
                self.book.unconfirmed.remove(&id);
                if !self.modify(id, terms) {
                    self.note_late(id, terms);
                }
                if is_last {
                    self.end_snapshot();
                }
            }
            Action::Hidden { side, price, shares } => {
                self.out.executions[1] += 1;
                self.trade(side, price, shares, &[]);
            }
            Action::Trade { side, price, shares } => {
                let fills = std::mem::take(&mut self.book.fills);
                self.trade(side, price, shares, &fills);
            }
            Action::Clear => {
                self.withdraw();
                self.book.held = Book::default();
            }
        }
        self.release();
    }

    /// Returns whether the order has kept its place.
    fn modify(&mut self, id: u64, terms: Terms) -> bool {
        let old = self.find(id).map(|order| order.terms);
        let kept =
            old.filter(|old| Terms { shares: old.shares.min(terms.shares), ..*old } == terms);
        self.cancel(id, kept.map_or(u32::MAX, |old| old.shares - terms.shares));
        if kept.is_none() {
            self.release();
            self.add(id, terms);
        }
        kept.is_some()
    }

    fn end_snapshot(&mut self) {
        while let Some(id) = self.book.unconfirmed.pop_first() {
            self.out.count_repair(Repair::Corrected);
            self.cancel(id, u32::MAX);
        }
    }

    fn has_user(&mut self, Terms { side, price, .. }: Terms) -> bool {
        self.users.newest_at(self.book.symbol, side, price).is_some()
    }

    /// An order was just entered that may have rested for longer.
    fn note_late(&mut self, id: u64, terms: Terms) {
        self.book.entered.backdate(id);
        self.book.held.backdate(id);
        if self.has_user(terms) {
            self.book.overtaken.insert(id);
        }
    }

    fn find(&self, id: u64) -> Option<Order> {
        self.book.entered.get(id).or_else(|| self.book.held.get(id))
    }

    fn first(&self, side: Side) -> Option<(u64, Order)> {
        self.book.entered.queue(side).next()
    }

    fn enter(&mut self, id: u64, terms: Terms, after_user: u64) {
        let number = self.out.enter(self.index, terms, Kind::Displayed);
        self.book.entered.add_after(id, terms, number, after_user);
        if let Some(queue) = self.book.shifted.get_mut(&(terms.side, terms.price)) {
            queue.push(number, terms.shares, terms.shares);
        }
    }

    /// Cancels up to this many shares of an order, if it rests.
    fn cancel(&mut self, id: u64, shares: u32) {
        if shares == 0 {
            return;
        }
        let Some(Order { terms, number, total, .. }) = self.book.entered.get(id) else {
            self.book.held.reduce(id, shares, false);
            return;
        };
        let level = (terms.side, terms.price);
        let shares = shares.min(terms.shares);
        self.reduce(id, shares, false);
        if let Some(queue) = self.book.shifted.get_mut(&level) {
            queue.cancel(number, shares, &mut self.out.requests);
            if queue.is_empty() {
                self.book.shifted.remove(&level);
            }
        } else {
            let total = if shares == terms.shares { 0 } else { total - shares };
            self.out.requests.push(Request::Cancel { number, total });
        }
    }

    /// Takes shares from an entered order in the record's book alone.
    fn reduce(&mut self, id: u64, shares: u32, is_executed: bool) {
        let Some(Order { terms, number, .. }) = self.book.entered.reduce(id, shares, is_executed)
        else {
            return;
        };
        if terms.shares == 0 {
            self.book.overtaken.remove(&id);
        }
        if let Some(queue) = self.book.shifted.get_mut(&(terms.side, terms.price)) {
            queue.set_recorded(number, terms.shares);
        }
    }

    fn add(&mut self, id: u64, terms: Terms) {
        let Terms { side, price, shares } = terms;
        if self.find(id).is_some() {
            self.out.count_repair(Repair::Duplicate);
            self.cancel(id, u32::MAX);
        }
        if !is_in_range(price, shares) {
            return self.out.count_repair(Repair::OutOfRange);
        }
        self.cancel_stale(side.other(), |other| {
            rank(side.other(), other) <= rank(side.other(), price)
        });
        if self.book.phase == Phase::Call || self.book.entered.is_crossed_by(side, price) {
            self.out.count_repair(Repair::Held);
            self.users.catch_up();
            self.book.held.add_after(id, terms, 0, self.users.newest);
        } else {
            self.enter(id, terms, self.users.newest);
        }
    }

    /// In a partial record, cancels the best orders of a side while their price is impossible.
    fn cancel_stale(&mut self, side: Side, is_stale: impl Fn(u32) -> bool) {
        while self.out.is_partial
            && let Some((id, order)) = self.first(side)
            && is_stale(order.terms.price)
        {
            self.out.count_repair(Repair::Stale);
            self.cancel(id, u32::MAX);
        }
    }

    /// Nasdaq's order ids rise with time, so they tell when a missing order arrived.
    fn enter_earlier(&mut self, before: u64) {
        while let Some(first) =
            self.book.earlier.first_entry().filter(|first| *first.key() < before)
        {
            let (id, terms) = first.remove_entry();
            if self.book.entered.is_crossed_by(terms.side, terms.price) || self.find(id).is_some() {
                self.book.postponed.insert(id, terms);
            } else {
                self.out.count_repair(Repair::Earlier);
                self.add(id, terms);
                self.note_late(id, terms);
            }
        }
    }

    fn remove(&mut self, id: u64, how: Removal, shares: u32, was: Option<(Side, u32)>) {
        self.out.executions[0] += u64::from(matches!(how, Removal::Execute | Removal::Fill));
        if self.find(id).is_none()
            && let Some(terms) =
                self.book.earlier.remove(&id).or_else(|| self.book.postponed.remove(&id))
        {
            self.out.count_repair(Repair::Earlier);
            self.add(id, terms);
            self.note_late(id, terms);
        }
        let found = self.find(id).map(|order| order.terms);
        match found {
            None => self.out.count_repair(Repair::UnknownOrder),
            // The fill of an iceberg can exceed what it displays.
            Some(terms)
                if shares > terms.shares && !matches!(how, Removal::Delete | Removal::Fill) =>
            {
                self.out.count_repair(Repair::Excess);
            }
            Some(_) => {}
        }
        match (how, was.or(found.map(|terms| (terms.side, terms.price)))) {
            (Removal::Cancel, _) => self.cancel(id, shares),
            (Removal::Delete, _) => self.cancel(id, u32::MAX),
            (Removal::Fill, _) => self.book.fills.push((id, shares)),
            (Removal::Execute, Some((side, price))) => {
                self.trade(Some(side), price, shares, &[(id, shares)]);
            }
            (Removal::Execute, None) => self.out.traded(self.index, 0, shares),
            (Removal::ExecuteAt(price), _) => {
                self.trade(None, price, shares, &[(id, shares)]);
                // This trade is not among the executions that `--verify` counts.
                self.out.expected.exact = [0; 2];
            }
            (Removal::ExecuteElsewhere, Some(_)) => {
                self.out.count_repair(Repair::OtherPrice);
                self.cancel(id, shares);
            }
            (Removal::ExecuteElsewhere, None) => {}
        }
    }
}
