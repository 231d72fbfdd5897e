//! The price of a triggered stop order, since version 5.
//!
//! Its limit is fixed at entry. If it rests short of that, at the edge of a band or of the daily
//! limits, its timer tries once a second to move it closer.

use rialto_protocol::types::command::{NewOrder, Replace};
use rialto_protocol::types::{
    CancelReason, Nanos, OrderHandle, Price, Quantity, RejectReason, Rules, TimeInForce,
};

use super::Ticket;
use crate::Engine;
use crate::events::EventSink;
use crate::matching::BookSide;
use crate::order_manager::{AdmittedOrder, OpenOrder, successor};

impl Ticket {
    pub(super) fn asked_price(&self) -> Price {
        Price(self.history.asked_price.into())
    }

    pub(super) fn limit(&self) -> Price {
        let is_market = self.asked_price() == Price::MARKET;
        if is_market { Price(self.history.held_price.into()) } else { self.asked_price() }
    }

    pub(super) const fn is_immediate(&self) -> bool {
        self.time_in_force == TimeInForce::ImmediateOrCancel.byte()
    }

    /// A post-only order would be canceled by its move.
    fn may_follow(&self, rules: Rules) -> bool {
        let goal = if self.chases(rules) { Price::MARKET } else { self.limit() };
        self.conditions.stop().is_some()
            && self.trigger.is_none()
            && self.price != goal
            && self.post_only != b'P'
    }
}

/// The less aggressive of two prices.
pub(super) fn tighter(side: BookSide, one: Price, other: Price) -> Price {
    if side == BookSide::Bids { one.min(other) } else { one.max(other) }
}

impl Engine {
    /// When the timer of an order with this ticket fires. All move at whole seconds, the oldest
    /// first, and so keep their order.
    pub(super) fn due(&self, ticket: &Ticket) -> Nanos {
        let follows = self.manager.rules.stops_persist() && ticket.may_follow(self.manager.rules);
        ticket.deadline.min(if follows {
            Nanos::from_secs(self.now.second() + 1)
        } else {
            Nanos::MAX
        })
    }

    /// As [`Engine::due`] for an order that has just entered. What remains of a sweep must withdraw
    /// before the next command can trade with it.
    pub(super) fn first_due(&self, ticket: &Ticket) -> Nanos {
        let rules = self.manager.rules;
        let has_swept = ticket.may_follow(rules) && ticket.chases(rules);
        self.due(ticket).min(if has_swept { self.now } else { Nanos::MAX })
    }

    /// Fires an order's timer: the order expires, or moves after the market.
    pub(crate) fn fire_order_timer(&mut self, handle: OrderHandle, out: &mut dyn EventSink) {
        let Some(&ticket) = self.ticket(handle).filter(|it| it.deadline > self.now) else {
            return self.cancel_remainder(handle, CancelReason::Timeout, out);
        };
        let row = *self.manager.orders.get(handle);
        let open = self.books.order(handle).open;
        self.deadlines.expiry.arm_ranked(handle.0, row.order.0, self.due(&ticket));
        if !ticket.may_follow(self.manager.rules) {
            return;
        }
        let price = self.stop_price_now(&row, &ticket, open);
        let is_beyond = |one, other| tighter(row.side.into(), one, other) != one;
        let is_exposed = is_beyond(ticket.price, self.worst_resting_price(&row, &ticket));
        if !(is_beyond(price, ticket.price) || is_exposed && price != ticket.price) {
            return;
        }
        let replace = ticket.as_replace(&row, open);
        let value = self.manager.release_resting(&row, open);
        // In a halt, or without the cash for a higher price, it stays where it is.
        let Ok((order, admitted)) = self.admit_stop(&row, &replace, price) else {
            return self.manager.hold_resting(&row, open, value);
        };
        self.forget(&row);
        self.book_ticket(&order, &admitted, ticket, Some((&replace, handle)), out);
        self.close_full_streams(out);
    }

    /// The limit order that a triggered stop order becomes. Its holds are released.
    pub(super) fn admit_stop(
        &self,
        row: &OpenOrder,
        replace: &Replace,
        price: Price,
    ) -> Result<(NewOrder, AdmittedOrder), RejectReason> {
        let symbol = self.instrument_row(row.instrument).symbol;
        let order = NewOrder { price, ..successor(replace, row, symbol, self.manager.rules) };
        Ok((order, self.manager.admit_triggered(&order, row)?))
    }

    pub(super) fn stop_price_now(&self, row: &OpenOrder, ticket: &Ticket, open: Quantity) -> Price {
        let chases = ticket.chases(self.manager.rules) && !ticket.is_immediate();
        let price = if chases { self.chasing_price(row, ticket, open) } else { ticket.limit() };
        let instrument = self.instrument_row(row.instrument);
        instrument.allowed_limit(price, row.side.is_buy(), self.manager.rules)
    }
}
