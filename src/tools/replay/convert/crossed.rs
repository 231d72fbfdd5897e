//! Crossed books. The node trades continuously, so it cannot hold one.
//!
//! A book that is still crossed at the end of an instant waits for an auction, and nobody can trade
//! in it. All its orders leave the node until it uncrosses.

use super::{Request, Step};
use crate::book::Order;
use crate::record::Side;
use crate::repairs::Repair;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Phase {
    #[default]
    Continuous,
    /// Before an auction. All orders are held.
    Call,
    /// The record trades on in a crossed book, so it has lost a cancel. Only the orders that cross
    /// are held.
    Damaged,
}

impl Step<'_> {
    pub(super) fn settle_phase(&mut self) {
        let book = &mut *self.book;
        match book.phase {
            Phase::Continuous if !book.held.is_empty() && book.unconfirmed.is_empty() => {
                book.phase = Phase::Call;
                self.out.count_repair(Repair::Withdrawn);
                self.withdraw();
            }
            Phase::Call if !book.held.is_crossed() => {
                book.phase = Phase::Continuous;
                self.release();
            }
            Phase::Damaged if book.held.is_empty() => book.phase = Phase::Continuous,
            _ => {}
        }
    }

    /// An incoming order has met an order of this side, so the market is open.
    pub(super) fn resume(&mut self, side: Side) {
        if self.book.phase == Phase::Call {
            self.book.phase = Phase::Damaged;
            self.release_side(side);
            self.release_side(side.other());
        }
    }

    /// Cancels all orders at the node, and holds them.
    pub(super) fn withdraw(&mut self) {
        for side in Side::BOTH {
            let orders = self.book.at_node(side).into_iter();
            self.out
                .requests
                .extend(orders.map(|(number, _)| Request::Cancel { number, total: 0 }));
        }
        let entered = std::mem::take(&mut self.book.entered);
        for (id, order) in Side::BOTH.into_iter().flat_map(|side| entered.queue(side)) {
            self.book.held.add_after(id, order.terms, 0, order.after_user);
        }
        self.book.shifted.clear();
        self.book.overtaken.clear();
    }

    /// Enters the held orders that no longer cross the book.
    pub(super) fn release(&mut self) {
        if self.book.phase != Phase::Call {
            self.release_side(Side::Buy);
            self.release_side(Side::Sell);
        }
    }

    fn release_side(&mut self, side: Side) {
        while let Some((id, Order { terms, after_user, .. })) = self.book.held.first_of_worst(side)
            && !self.book.entered.is_crossed_by(side, terms.price)
        {
            self.book.held.reduce(id, u32::MAX, false);
            self.enter(id, terms, after_user);
            if self.users.newest_at(self.book.symbol, side, terms.price) > Some(after_user) {
                self.book.overtaken.insert(id);
            }
        }
    }
}
