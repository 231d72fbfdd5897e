//! The price of a triggered stop order, since version 5.
//!
//! Its limit is fixed at entry. If it rests short of that, at the edge of a band or for lack of
//! orders to trade with, its timer tries once a second to move it closer.

use rialto_protocol::types::command::{NewOrder, Replace};
use rialto_protocol::types::{
    CancelReason, Nanos, OrderHandle, Phase, Price, Quantity, RejectReason, TimeInForce,
};

use super::Ticket;
use crate::Engine;
use crate::events::Outlet;
use crate::matching::BookSide;
use crate::order_manager::{Admission, FILLS_MAX, OpenOrder, OrderManager, successor};

/// How far beyond its stop price a stop-market order rests, if no daily limit says it. Else one
/// share at a far price would set the price of all that remains.
const PROTECTION_BPS: u64 = 1_000;

impl Ticket {
    pub(super) fn asked_price(&self) -> Price {
        Price(self.history.asked_price.into())
    }

    fn limit(&self) -> Price {
        let is_market = self.asked_price() == Price::MARKET;
        if is_market { Price(self.history.held_price.into()) } else { self.asked_price() }
    }

    pub(super) const fn is_immediate(&self) -> bool {
        self.time_in_force == TimeInForce::ImmediateOrCancel.byte()
    }

    /// A post-only order would be canceled by its move.
    fn may_follow(&self) -> bool {
        self.conditions.stop().is_some()
            && self.trigger.is_none()
            && self.price != self.asked_price()
            && self.post_only != b'P'
    }

    /// Gives a waiting stop-market sale its limit. That of a buy is the price that it holds.
    pub(super) fn fix_limit(&mut self, row: &OpenOrder, manager: &mut OrderManager) {
        if self.trigger.is_some() && self.price == Price::MARKET && !row.side.is_buy() {
            let limit = manager.lowest_sale(row, self.conditions.stop);
            self.history = self.history.with_prices(Price::MARKET, limit);
        }
    }
}

/// The price that gives the other side less.
fn tighter(side: BookSide, one: Price, other: Price) -> Price {
    if side == BookSide::Bids { one.min(other) } else { one.max(other) }
}

impl Engine {
    /// Version 5 begins.
    pub(crate) fn fix_stop_limits(&mut self) {
        for (_, &handle) in self.conditional.stops.iter() {
            let row = *self.manager.orders.get(handle);
            let ticket = self.conditional.open.get_mut(row.order).expect("a stop order has one");
            ticket.fix_limit(&row, &mut self.manager);
        }
        for parked in self.conditional.parked.values_mut() {
            parked.ticket.fix_limit(&parked.row, &mut self.manager);
        }
    }

    /// When the timer of an order with this ticket fires. All move at whole seconds, the oldest
    /// first, and so keep their order.
    pub(super) fn due(&self, ticket: &Ticket) -> Nanos {
        let follows = self.manager.rules.stops_persist() && ticket.may_follow();
        ticket.deadline.min(if follows {
            Nanos::from_secs(self.now.second() + 1)
        } else {
            Nanos::MAX
        })
    }

    /// As [`Engine::due`] for an order that has just entered. What remains of a sweep must withdraw
    /// before the next command can trade with it.
    pub(super) fn first_due(&self, ticket: &Ticket) -> Nanos {
        let has_swept = ticket.may_follow() && ticket.asked_price() == Price::MARKET;
        self.due(ticket).min(if has_swept { self.now } else { Nanos::MAX })
    }

    /// An order expires, or follows the market.
    pub(crate) fn fire_order_timer(&mut self, handle: OrderHandle, out: &mut dyn Outlet) {
        let Some(&ticket) = self.ticket(handle).filter(|it| it.deadline > self.now) else {
            return self.cancel_rest(handle, CancelReason::Timeout, out);
        };
        let (row, open) = (*self.manager.orders.get(handle), self.books.order(handle).open);
        self.deadlines.expiry.arm_ranked(handle.0, row.order.0, self.due(&ticket));
        if !ticket.may_follow() {
            return;
        }
        let price = self.stop_price_now(&row, &ticket, open);
        let is_beyond = |one, other| tighter(row.side.into(), one, other) != one;
        let is_exposed = is_beyond(ticket.price, self.protection(&row, &ticket));
        if !(is_beyond(price, ticket.price) || is_exposed && price != ticket.price) {
            return;
        }
        let (replace, value) =
            (ticket.as_replace(&row, open), self.manager.release_resting(&row, open));
        // In a halt, or without the cash for a higher price, it stays where it is.
        let Ok((order, admission)) = self.admit_stop(&row, &replace, price) else {
            return self.manager.hold_resting(&row, (open, value));
        };
        self.forget(&row);
        self.book_ticket(&order, &admission, ticket, Some((&replace, handle)), out);
        self.close_full_streams(out);
    }

    /// The limit order that a triggered stop order becomes. Its holds are released.
    pub(super) fn admit_stop(
        &self,
        row: &OpenOrder,
        replace: &Replace,
        price: Price,
    ) -> Result<(NewOrder, Admission), RejectReason> {
        let symbol = self.instrument_row(row.instrument).symbol;
        let order = NewOrder { price, ..successor(replace, row, symbol, self.manager.rules) };
        Ok((order, self.manager.admit_triggered(&order, row)?))
    }

    pub(super) fn stop_price_now(&self, row: &OpenOrder, ticket: &Ticket, open: Quantity) -> Price {
        let (instrument, side) = (self.instrument_row(row.instrument), row.side.into());
        let mut price = ticket.limit();
        // At its far limit it would give its shares or its cash to whoever comes next.
        if ticket.asked_price() == Price::MARKET && !ticket.is_immediate() {
            let near = self.protection(row, ticket);
            let last = tighter(side, instrument.trading.last_price, near);
            let (is_continuous, corridor) =
                (instrument.trading.phase == Phase::Continuous, self.pausing_band(row.instrument));
            let fills_now = |it: &Price| {
                is_continuous && corridor.is_none_or(|(low, high)| (low..=high).contains(it))
            };
            // In an auction they all take the same price, so the earliest is served first.
            let needed = self.price_to_fill(row, open.0.into(), price).filter(fills_now);
            price = needed
                .or_else(|| self.price_to_fill(row, u64::MAX, near))
                .or_else(|| self.price_to_fill(row, 1, price))
                .unwrap_or(last);
        }
        instrument.allowed_limit(price, row.side.is_buy(), self.manager.rules)
    }

    /// The worst price at which an order rests while the other side does not ask for more.
    fn protection(&self, row: &OpenOrder, ticket: &Ticket) -> Price {
        let instrument = self.instrument_row(row.instrument);
        let range =
            instrument.day.limits.or(instrument.around(ticket.conditions.stop, PROTECTION_BPS));
        match range.filter(|_| ticket.asked_price() == Price::MARKET) {
            Some((_, highest)) if row.side.is_buy() => ticket.limit().min(highest),
            Some((lowest, _)) => ticket.limit().max(lowest),
            None => ticket.limit(),
        }
    }

    /// The price up to which the other side has so many shares, or else its worst within `limit`.
    fn price_to_fill(&self, row: &OpenOrder, mut wanted: u64, limit: Price) -> Option<Price> {
        let side = BookSide::from(row.side);
        let levels = self.books.levels(row.instrument, side.opposite()).take(FILLS_MAX);
        let needed = levels.take_while(|level| {
            let left = wanted.saturating_sub(level.quantity);
            std::mem::replace(&mut wanted, left) > 0
                && tighter(side, level.price, limit) == level.price
        });
        needed.last().map(|level| level.price)
    }
}
