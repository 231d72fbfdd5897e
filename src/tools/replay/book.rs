//! An order book without matching: the record's, and the node's as its answers describe it.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashMap};

use crate::record::{Depth, Side, Terms};

/// Price and shares of the best level, by [`Side`].
pub(crate) type Top = [Option<(u32, u64)>; 2];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Order {
    /// With the open shares.
    pub(crate) terms: Terms,
    /// Its user reference number in OUCH.
    pub(crate) number: u32,
    /// Open and executed shares, which is the size that an OUCH Cancel names.
    pub(crate) total: u32,
    /// Users' orders up to this reference are older than it.
    pub(crate) after_user: u64,
    arrival: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Book {
    orders: HashMap<u64, Order>,
    sides: [Ladder; 2],
    arrivals: u64,
}

#[derive(Debug, Default)]
struct Ladder {
    /// Order ids by [`rank`] and arrival: in price-time priority.
    queue: BTreeMap<(u32, u64), u64>,
    /// Shares by rank.
    levels: BTreeMap<u32, u64>,
}

/// Turns a price into a number that is lower for a better price, and back.
pub(crate) const fn rank(side: Side, price: u32) -> u32 {
    match side {
        Side::Buy => !price,
        Side::Sell => price,
    }
}

impl Book {
    /// Adds an order, whose id must be new, after all others at its price.
    pub(crate) fn add(&mut self, id: u64, terms: Terms, number: u32) {
        self.add_after(id, terms, number, 0);
    }

    /// As [`Book::add`], with [`Order::after_user`].
    pub(crate) fn add_after(&mut self, id: u64, terms: Terms, number: u32, after_user: u64) {
        self.arrivals += 1;
        let ladder = &mut self.sides[terms.side as usize];
        let rank = rank(terms.side, terms.price);
        ladder.queue.insert((rank, self.arrivals), id);
        *ladder.levels.entry(rank).or_default() += u64::from(terms.shares);
        self.orders.insert(
            id,
            Order { terms, number, total: terms.shares, after_user, arrival: self.arrivals },
        );
    }

    /// Takes up to this many shares from an order, and returns what is left of it.
    pub(crate) fn reduce(&mut self, id: u64, shares: u32, is_executed: bool) -> Option<Order> {
        let order = self.orders.get_mut(&id)?;
        let shares = shares.min(order.terms.shares);
        order.terms.shares -= shares;
        order.total -= if is_executed { 0 } else { shares };
        let order = *order;
        let Terms { side, price, shares: left } = order.terms;
        let ladder = &mut self.sides[side as usize];
        let rank = rank(side, price);
        if let Entry::Occupied(mut level) = ladder.levels.entry(rank) {
            *level.get_mut() -= u64::from(shares);
            if *level.get() == 0 {
                level.remove();
            }
        }
        if left == 0 {
            ladder.queue.remove(&(rank, order.arrival));
            self.orders.remove(&id);
        }
        Some(order)
    }

    /// Makes an order count as older than those of all users.
    pub(crate) fn backdate(&mut self, id: u64) {
        self.orders.entry(id).and_modify(|order| order.after_user = 0);
    }

    pub(crate) fn get(&self, id: u64) -> Option<Order> {
        self.orders.get(&id).copied()
    }

    pub(crate) fn len(&self) -> usize {
        self.orders.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.orders.is_empty()
    }

    /// The orders of a side with their ids, in the order in which they would trade.
    pub(crate) fn queue(&self, side: Side) -> impl Iterator<Item = (u64, Order)> {
        self.sides[side as usize].queue.values().map(|id| (*id, self.orders[id]))
    }

    /// The oldest order at the worst price of a side.
    pub(crate) fn first_of_worst(&self, side: Side) -> Option<(u64, Order)> {
        let ladder = &self.sides[side as usize];
        let (_, id) = ladder.queue.range((*ladder.levels.last_key_value()?.0, 0)..).next()?;
        Some((*id, self.orders[id]))
    }

    /// The orders of one price, oldest first.
    pub(crate) fn level(
        &self,
        side: Side,
        price: u32,
    ) -> impl DoubleEndedIterator<Item = (u64, Order)> {
        let at = rank(side, price);
        let ids = self.sides[side as usize].queue.range((at, 0)..=(at, u64::MAX));
        ids.map(|(_, id)| (*id, self.orders[id]))
    }

    pub(crate) fn levels(&self, side: Side) -> impl Iterator<Item = (u32, u64)> {
        self.sides[side as usize].levels.iter().map(move |(at, shares)| (rank(side, *at), *shares))
    }

    pub(crate) fn top(&self) -> Top {
        Side::BOTH.map(|side| self.levels(side).next())
    }

    pub(crate) fn depth(&self, levels: usize) -> Depth {
        Side::BOTH.map(|side| self.levels(side).take(levels).collect())
    }

    pub(crate) fn is_crossed(&self) -> bool {
        self.levels(Side::Buy).next().is_some_and(|(bid, _)| self.is_crossed_by(Side::Buy, bid))
    }

    /// Whether an order of this side and price would trade at once.
    pub(crate) fn is_crossed_by(&self, side: Side, price: u32) -> bool {
        let best = self.sides[side.other() as usize].levels.first_key_value();
        best.is_some_and(|(best, _)| *best <= rank(side.other(), price))
    }
}
