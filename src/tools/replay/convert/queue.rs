//! The node's orders at a price where a trade went to other orders than in the record.
//!
//! The order that the record filled keeps its shares at the node, where they stand in for those
//! that the front of the queue lost. So the level has the record's shares, and no order moves.

use std::collections::BTreeMap;

use super::{Fill, Request};
use crate::book::Order;

/// By user reference number, which is their priority.
#[derive(Debug)]
pub(super) struct Queue(BTreeMap<u32, Shares>);

#[derive(Debug)]
struct Shares {
    open: u32,
    /// Open and executed.
    total: u32,
    /// The order's remaining shares in the record. Open shares beyond that stand in for others.
    recorded: u32,
}

impl Queue {
    pub(super) fn of(level: impl Iterator<Item = (u64, Order)>) -> Self {
        let shares = |Order { terms, total, .. }| Shares {
            open: terms.shares,
            total,
            recorded: terms.shares,
        };
        Self(level.map(|(_, order)| (order.number, shares(order))).collect())
    }

    pub(super) fn push(&mut self, number: u32, open: u32, recorded: u32) {
        self.0.insert(number, Shares { open, total: open, recorded });
    }

    pub(super) fn set_recorded(&mut self, number: u32, shares: u32) {
        self.0.entry(number).and_modify(|it| it.recorded = shares);
    }

    /// Cancels shares that the record has taken from an order: its own, then stand-ins from the
    /// back, so that no user moves up unduly.
    pub(super) fn cancel(&mut self, own: u32, mut shares: u32, requests: &mut Vec<Request>) {
        let has_spare = |(_, it): &(&u32, &Shares)| it.open > it.recorded;
        while shares > 0
            && let Some((&number, &Shares { open, total, recorded })) =
                self.0.get_key_value(&own).into_iter().chain(self.0.iter().rev()).find(has_spare)
        {
            let taken = shares.min(open - recorded);
            let (open, total) = (open - taken, if open == taken { 0 } else { total - taken });
            shares -= taken;
            requests.push(Request::Cancel { number, total });
            if open == 0 {
                self.0.remove(&number);
            } else {
                self.0.insert(number, Shares { open, total, recorded });
            }
        }
    }

    /// Takes shares from the front. Returns the fills, each with whether it ends its order.
    pub(super) fn execute(&mut self, price: u32, mut shares: u32) -> Vec<(Fill, bool)> {
        let mut fills = Vec::new();
        while shares > 0
            && let Some(mut first) = self.0.first_entry()
        {
            let fill = Fill { number: *first.key(), price, shares: shares.min(first.get().open) };
            shares -= fill.shares;
            first.get_mut().open -= fill.shares;
            fills.push((fill, first.get().open == 0));
            if first.get().open == 0 {
                first.remove();
            }
        }
        fills
    }

    /// Number and open shares of each order.
    pub(super) fn orders(&self) -> impl Iterator<Item = (u32, u32)> {
        self.0.iter().map(|(number, it)| (*number, it.open))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
