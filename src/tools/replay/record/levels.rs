//! Completes LOBSTER's messages with its book file. The messages lack the orders that rest at the
//! start, and all that happens beyond the file's levels. So whenever a price comes into view, its
//! shares are corrected to those of the book file, before the message that uncovers it.

use std::collections::{BTreeMap, VecDeque};

use rialto_protocol::types::{Date, Quantity};

use super::{Action, Depth, DepthFile, Message, Parser, Removal, Side, Symbols, Terms};
use crate::book::{Book, rank};

/// Ids from here on stand for shares that only the book file has.
const ANONYMOUS: u64 = 1 << 63;
/// This many rows show whether the two files belong together.
const SAMPLE: u64 = 100;

pub(super) struct WithLevels {
    messages: Box<dyn Parser>,
    file: DepthFile,
    book: Book,
    /// By side: the ranks below this were in view in the last row.
    seen: [u64; 2],
    last: Depth,
    next_id: u64,
    /// The time and book of the last message, and its actions. The last is the message itself.
    current: (u64, usize),
    actions: VecDeque<Action>,
    /// Rows that could be checked against their message, and those that contradict it.
    checked: (u64, u64),
}

impl WithLevels {
    pub(super) fn new(messages: Box<dyn Parser>, file: DepthFile) -> Self {
        let (book, seen, last, current, actions, checked) = Default::default();
        Self { messages, file, book, seen, last, next_id: ANONYMOUS, current, actions, checked }
    }

    /// Corrects the prices of a side that this row is the first to show. `change` is a price, and
    /// the shares that the row's message adds there.
    fn uncover(&mut self, side: Side, row: &[(u32, u64)], change: Option<(u32, i64)>) {
        let place = |price| u64::from(rank(side, price));
        let deepest = row.get(self.file.levels() - 1);
        let end = deepest.map_or(u64::MAX, |(price, _)| place(*price) + 1);
        let new = std::mem::replace(&mut self.seen[side as usize], end)..end;
        let shares_in = |row: &[(u32, u64)], price| {
            let shares = row.iter().find(|level| level.0 == price).map_or(0, |level| level.1);
            i64::from(u32::try_from(shares).unwrap_or(u32::MAX))
        };
        if let Some((price, added)) = change.filter(|it| place(it.0) < new.start.min(end)) {
            let before = shares_in(&self.last[side as usize], price);
            self.checked.0 += 1;
            self.checked.1 += u64::from(before + added != shares_in(row, price));
        }
        if new.is_empty() {
            return;
        }
        let ours = self.book.levels(side).take_while(|level| place(level.0) < end);
        let surplus = ours.map(|(price, shares)| (price, shares.cast_signed())).chain(change);
        let mut lacking = BTreeMap::<u32, i64>::new();
        for (price, shares) in surplus.filter(|level| new.contains(&place(level.0))) {
            *lacking.entry(rank(side, price)).or_default() -= shares;
        }
        for &(price, _) in row.iter().filter(|level| new.contains(&place(level.0))) {
            *lacking.entry(rank(side, price)).or_default() += shares_in(row, price);
        }
        for (at, lack) in lacking {
            let mut shares = u32::try_from(lack.unsigned_abs()).unwrap_or(u32::MAX);
            let terms = Terms { side, price: rank(side, at), shares };
            if lack < 0 {
                self.take_from_level(terms, Removal::Cancel);
            }
            while lack > 0 && shares > 0 {
                let terms = Terms { shares: shares.min(Quantity::MAX.0), ..terms };
                (shares, self.next_id) = (shares - terms.shares, self.next_id + 1);
                self.add(self.next_id, terms);
            }
        }
    }

    fn add(&mut self, id: u64, terms: Terms) {
        self.book.reduce(id, u32::MAX, false);
        self.book.add(id, terms, 0);
        self.actions.push_back(Action::Add { id, terms });
    }

    fn remove(&mut self, id: u64, how: Removal, Terms { side, price, shares }: Terms) {
        self.book.reduce(id, shares, false);
        self.actions.push_back(Action::Remove { id, how, shares, was: Some((side, price)) });
    }

    /// Takes shares whose order is unknown from the back of the queue, so that nobody moves up.
    fn take_from_level(&mut self, mut terms: Terms, how: Removal) {
        while terms.shares > 0 {
            let Some((id, order)) = self.book.level(terms.side, terms.price).next_back() else {
                return;
            };
            let shares = terms.shares.min(order.terms.shares);
            self.remove(id, how, Terms { shares, ..terms });
            terms.shares -= shares;
        }
    }

    /// Takes shares from their order, or else from an anonymous one that has enough.
    fn take(&mut self, id: u64, how: Removal, terms: Terms) {
        let how = if how == Removal::Delete { Removal::Cancel } else { how };
        let fits = |it: Terms| Terms { shares: it.shares.min(terms.shares), ..it } == terms;
        let named = self.book.get(id).filter(|order| fits(order.terms)).map(|_| id);
        let found = named.or_else(|| {
            let mut level = self.book.level(terms.side, terms.price);
            level.rfind(|(id, order)| *id > ANONYMOUS && fits(order.terms)).map(|(id, _)| id)
        });
        match found {
            Some(id) => self.remove(id, how, terms),
            None => self.take_from_level(terms, how),
        }
    }

    fn complete(&mut self, action: Action, row: Depth) {
        let change = match action {
            Action::Add { terms, .. } => Some((terms, 1)),
            Action::Remove { shares, was: Some((side, price)), .. } => {
                Some((Terms { side, price, shares }, -1))
            }
            _ => None,
        };
        for side in Side::BOTH {
            let change = change.filter(|(terms, _)| terms.side == side);
            let change = change.map(|(terms, sign)| (terms.price, sign * i64::from(terms.shares)));
            self.uncover(side, &row[side as usize], change);
        }
        self.last = row;
        let corrections = self.actions.len();
        match (action, change) {
            (Action::Add { id, terms }, _) if terms.shares > 0 => self.add(id, terms),
            (Action::Remove { id, how, .. }, Some((terms, _))) => self.take(id, how, terms),
            _ => {}
        }
        if self.actions.len() == corrections {
            self.actions.push_back(action);
        }
    }

    fn mismatch(&self, how: &str) -> String {
        format!("{} {how}: it is cut off, or of another day or symbol", self.file.path.display())
    }
}

impl Parser for WithLevels {
    fn next(&mut self, symbols: &mut Symbols) -> Result<Option<(u64, Message)>, String> {
        if self.actions.is_empty() {
            if self.checked.0 >= SAMPLE {
                self.check()?;
            }
            let next = self.messages.next(symbols)?;
            let Some((time, message)) = next else { return Ok(None) };
            let row = self.file.next_row()?.ok_or_else(|| self.mismatch("has no row for it"))?;
            let Message::Book(book, action) = message else { return Ok(next) };
            self.current = (time, book);
            self.complete(action, row);
        }
        let ((time, book), action) = (self.current, self.actions.pop_front());
        let kind = if self.actions.is_empty() { Message::Book } else { Message::Correction };
        Ok(action.map(|action| (time, kind(book, action))))
    }

    fn check(&self) -> Result<(), String> {
        let (all, wrong) = self.checked;
        if wrong * 2 > all {
            return Err(self.mismatch(&format!("contradicts {wrong} of {all} messages")));
        }
        Ok(())
    }

    fn number(&self) -> u64 {
        self.messages.number()
    }

    fn date(&self) -> Option<Date> {
        self.messages.date()
    }
}
