//! Turns a record's messages into OUCH requests that make a matching engine repeat them.
//!
//! A record has no incoming orders, so each execution becomes an immediate order at its price and
//! size. That order names no resting order: whoever is first in the queue gets the fill, a user's
//! order too. The conversion reads no answers. It cancels every order that the record has finished
//! with, so the node's book returns to the record's after a user has traded.
//!
//! An order can only join the back of a queue. Where that would put a user ahead of a recorded
//! order, its execution becomes a cancel, so that the user gains nothing.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use rialto_protocol::types::Symbol;

use crate::book::{Book, Order, rank};
use crate::mending::{Mend, Mendings};
use crate::record::{Action, Event, Format, Message, Place, Removal, Side, Terms, is_in_range};
use crate::survey::Survey;
use crate::users::Users;

/// The most orders that are entered again to bring one to the front of its level.
const REQUEUED_MAX: usize = 256;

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

/// The record's book of one symbol.
#[derive(Debug, Default)]
pub(crate) struct Recorded {
    /// The orders that are at the node.
    pub(crate) entered: Book,
    /// Orders that would trade at the node but rest in the record, as they do before an auction.
    pub(crate) held: Book,
    /// Orders that the record never adds. Each is entered before the first with a higher id.
    earlier: BTreeMap<u64, Terms>,
    /// Those of them that would have traded then. They wait for their first message.
    postponed: BTreeMap<u64, Terms>,
    /// Orders that a mending entered behind a user's, although they may be older.
    overtaken: BTreeSet<u64>,
    /// Orders that the current snapshot has not restated yet.
    unconfirmed: BTreeSet<u64>,
    symbol: Symbol,
    pub(crate) last_trade: Option<u32>,
    /// The users' tick.
    tick: u32,
}

#[derive(Debug)]
pub(crate) struct Converter {
    pub(crate) books: Vec<Recorded>,
    pub(crate) out: Output,
    pub(crate) users: Users,
}

/// What messages have led to.
#[derive(Debug, Default)]
pub(crate) struct Output {
    /// The caller takes these after each message.
    pub(crate) requests: Vec<Request>,
    /// The fill that the last message's requests are to cause, and whether its order is hidden.
    pub(crate) expected: Option<(Fill, bool)>,
    pub(crate) mendings: Mendings,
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
            out: Output { is_partial: format == Format::Lobster, ..Output::default() },
        }
    }

    pub(crate) fn take(&mut self, event: &Event) {
        (self.out.place, self.out.expected) = (event.place, None);
        if event.went_back {
            self.out.note(Mend::Backwards);
        }
        match event.message {
            Message::Book(index, action) | Message::Correction(index, action) => {
                if let Some(book) = self.books.get_mut(index) {
                    let mut step = Step { index, book, out: &mut self.out, users: &mut self.users };
                    step.take(action);
                    if let Message::Correction(..) = event.message {
                        step.out.note(Mend::Corrected);
                    }
                    if let Message::Correction(_, Action::Add { id, terms }) = event.message {
                        step.note_late(id, terms);
                    }
                }
            }
            Message::LeftOut(mend) => self.out.note(mend),
            Message::Other => {}
        }
    }

    /// Starts a replay after messages whose requests were not sent: enters all resting orders.
    pub(crate) fn start_here(&mut self) {
        self.out = Output { is_partial: self.out.is_partial, ..Output::default() };
        for (index, book) in self.books.iter_mut().enumerate() {
            let resting = std::mem::take(&mut book.entered);
            book.overtaken.clear();
            let mut step = Step { index, book, out: &mut self.out, users: &mut self.users };
            for (id, order) in Side::BOTH.into_iter().flat_map(|side| resting.queue(side)) {
                step.enter(id, order.terms);
            }
        }
    }
}

impl Output {
    fn note(&mut self, mend: Mend) {
        self.mendings.note(mend, self.place);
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
            Action::Remove { id, how: Removal::Execute, shares, was: Some(was) }
                if self.find(id).is_some_and(|it| (it.terms.side, it.terms.price) != was) =>
            {
                self.remove(id, Removal::ExecuteElsewhere, shares);
            }
            Action::Remove { id, how, shares, .. } => self.remove(id, how, shares),
            Action::Replace { id, new_id, price, shares } => match self.find(id) {
                Some(order) => {
                    self.cancel(id, u32::MAX);
                    self.release();
                    self.add(new_id, Terms { price, shares, ..order.terms });
                }
                None => self.out.note(Mend::UnknownOrder),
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
            Action::Hidden { side, price, shares } => self.trade_hidden(side, price, shares),
            Action::Clear => {
                self.book.held = Book::default();
                let resting = std::mem::take(&mut self.book.entered);
                let orders = Side::BOTH.into_iter().flat_map(|side| resting.queue(side));
                let cancel =
                    |(_, order): (_, Order)| Request::Cancel { number: order.number, total: 0 };
                self.out.requests.extend(orders.map(cancel));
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
            self.out.note(Mend::Corrected);
            self.cancel(id, u32::MAX);
        }
    }

    fn has_user(&mut self, Terms { side, price, .. }: Terms) -> bool {
        self.users.wait_at(self.book.symbol, side, price)
    }

    /// An order was just entered that may have rested for longer.
    fn note_late(&mut self, id: u64, terms: Terms) {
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

    fn enter(&mut self, id: u64, terms: Terms) {
        let number = self.out.enter(self.index, terms, Kind::Displayed);
        self.book.entered.add(id, terms, number);
    }

    /// Cancels up to so many shares of an order, if it rests.
    fn cancel(&mut self, id: u64, shares: u32) {
        if shares == 0 {
            return;
        }
        if let Some(left) = self.book.entered.reduce(id, shares, false) {
            let total = if left.terms.shares == 0 { 0 } else { left.total };
            if total == 0 {
                self.book.overtaken.remove(&id);
            }
            self.out.requests.push(Request::Cancel { number: left.number, total });
        } else {
            self.book.held.reduce(id, shares, false);
        }
    }

    fn add(&mut self, id: u64, terms: Terms) {
        let Terms { side, price, shares } = terms;
        if self.find(id).is_some() {
            self.out.note(Mend::Duplicate);
            self.cancel(id, u32::MAX);
        }
        if !is_in_range(price, shares) {
            return self.out.note(Mend::OutOfRange);
        }
        self.cancel_stale(side.other(), |other| {
            rank(side.other(), other) <= rank(side.other(), price)
        });
        if self.book.entered.is_crossed_by(side, price) {
            self.out.note(Mend::Held);
            self.book.held.add(id, terms, 0);
        } else {
            self.enter(id, terms);
        }
    }

    /// In a partial record, cancels the best orders of a side while their price is impossible.
    fn cancel_stale(&mut self, side: Side, is_stale: impl Fn(u32) -> bool) {
        while self.out.is_partial
            && let Some((id, order)) = self.first(side)
            && is_stale(order.terms.price)
        {
            self.out.note(Mend::Stale);
            self.cancel(id, u32::MAX);
        }
    }

    /// Enters the held orders that no longer cross the book.
    fn release(&mut self) {
        for side in Side::BOTH {
            while let Some((id, Order { terms, .. })) = self.book.held.first_of_worst(side)
                && !self.book.entered.is_crossed_by(side, terms.price)
            {
                self.book.held.reduce(id, u32::MAX, false);
                self.enter(id, terms);
                self.note_late(id, terms);
            }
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
                self.out.note(Mend::Earlier);
                self.add(id, terms);
                self.note_late(id, terms);
            }
        }
    }

    fn remove(&mut self, id: u64, how: Removal, shares: u32) {
        self.out.executions[0] += u64::from(how == Removal::Execute);
        if self.find(id).is_none()
            && let Some(terms) =
                self.book.earlier.remove(&id).or_else(|| self.book.postponed.remove(&id))
        {
            self.out.note(Mend::Earlier);
            self.add(id, terms);
            self.note_late(id, terms);
        }
        let Some(order) = self.find(id) else { return self.out.note(Mend::UnknownOrder) };
        if how != Removal::Delete && shares > order.terms.shares {
            self.out.note(Mend::Excess);
        }
        match how {
            Removal::Cancel => self.cancel(id, shares),
            Removal::Delete => self.cancel(id, u32::MAX),
            Removal::Execute if shares == 0 => self.out.note(Mend::OutOfRange),
            Removal::Execute if self.would_favour_user(id, order.terms) => {
                self.out.note(Mend::Withheld);
                self.cancel(id, shares);
                self.reach_better_prices(Terms {
                    shares: shares.min(order.terms.shares),
                    ..order.terms
                });
            }
            Removal::Execute if self.bring_to_front(id, order.terms) => {
                self.execute(id, shares.min(order.terms.shares));
            }
            Removal::Execute | Removal::ExecuteElsewhere => {
                self.out.note(if how == Removal::Execute {
                    Mend::OutOfTurn
                } else {
                    Mend::OtherPrice
                });
                self.cancel(id, shares);
            }
        }
    }

    /// Whether an execution needs a mending at a price where a user waits, or has taken shares
    /// that it would bring back.
    fn would_favour_user(&mut self, id: u64, terms: Terms) -> bool {
        let Terms { side, price, .. } = terms;
        self.cancel_stale(side, |other| rank(side, other) < rank(side, price));
        let is_in_turn = self.first(side).is_some_and(|(first, _)| first == id);
        if is_in_turn {
            return self.book.overtaken.contains(&id) && self.has_user(terms);
        }
        let waits = self.has_user(terms);
        let mut level = self.book.entered.level(side, price).take(REQUEUED_MAX);
        waits || level.any(|(_, order)| self.users.took_from(order.number))
    }

    /// The incoming order of a withheld execution still meets users with a better price.
    fn reach_better_prices(&mut self, Terms { side, price, shares }: Terms) {
        let price = rank(side, rank(side, price).saturating_sub(self.book.tick));
        if is_in_range(price, shares) && !self.book.entered.is_crossed_by(side.other(), price) {
            self.out.enter(
                self.index,
                Terms { side: side.other(), price, shares },
                Kind::Immediate,
            );
        }
    }

    /// Makes an order the next to trade on its side, if it has the best price.
    fn bring_to_front(&mut self, id: u64, Terms { side, price, .. }: Terms) -> bool {
        if self.first(side).is_some_and(|(first, _)| first == id) {
            return true;
        }
        let level =
            self.book.entered.queue(side).take_while(|(_, order)| order.terms.price == price);
        let mut level: Vec<_> = level.take(REQUEUED_MAX + 1).collect();
        let at = level.iter().position(|(other, _)| *other == id);
        let Some(at) = at.filter(|_| level.len() <= REQUEUED_MAX) else { return false };
        level.remove(at);
        self.out.note(Mend::Requeued);
        for (other, order) in level {
            self.cancel(other, u32::MAX);
            self.enter(other, order.terms);
        }
        true
    }

    fn execute(&mut self, id: u64, shares: u32) {
        let Some(Order { terms, number, .. }) = self.book.entered.reduce(id, shares, true) else {
            return;
        };
        self.take_from(number, Terms { shares, ..terms }, false);
        // If a user's order got the fill, the recorded one is still there.
        self.out
            .requests
            .extend((terms.shares == 0).then_some(Request::Cancel { number, total: 0 }));
    }

    /// Sends the immediate order that causes a fill with these terms of a resting order.
    fn take_from(&mut self, number: u32, resting: Terms, is_hidden: bool) {
        let Terms { side, price, shares } = resting;
        self.book.last_trade = Some(price);
        self.out.enter(self.index, Terms { side: side.other(), ..resting }, Kind::Immediate);
        self.out.expected = Some((Fill { number, price, shares }, is_hidden));
    }

    /// Enters a hidden order just before the order that takes it. Displayed orders trade first, so
    /// this works only inside the spread.
    fn trade_hidden(&mut self, side: Option<Side>, price: u32, shares: u32) {
        self.out.executions[1] += 1;
        if !is_in_range(price, shares) {
            return self.out.note(Mend::OutOfRange);
        }
        let book = &self.book.entered;
        if Side::BOTH.into_iter().any(|side| book.is_crossed_by(side, price)) {
            return self.out.note(Mend::HiddenLeftOut);
        }
        // The quote rule: a trade nearer to the bid had a resting buyer.
        let [to_bid, to_ask] =
            book.top().map(|best| best.map_or(u32::MAX, |(at, _)| at.abs_diff(price)));
        let side = side.unwrap_or(if to_bid <= to_ask { Side::Buy } else { Side::Sell });
        let terms = Terms { side, price, shares };
        let number = self.out.enter(self.index, terms, Kind::Hidden);
        self.take_from(number, terms, true);
        self.out.requests.push(Request::Cancel { number, total: 0 });
    }
}
