//! Stop-market orders under version 5 alone: a triggered one takes its price from the other side of
//! the book, up to a limit that may be far away.

use rialto_protocol::types::{Phase, Price, Quantity, Rules};

use super::Ticket;
use super::following::tighter;
use crate::Engine;
use crate::matching::BookSide;
use crate::order_manager::{FILLS_MAX, OpenOrder, OrderManager};

/// How far beyond its stop price a stop-market order rests, if no daily limit says it. Else one
/// share at a far price would set the price of all that remains.
const RESTING_BPS: u64 = 1_000;

impl Ticket {
    pub(super) fn chases(&self, rules: Rules) -> bool {
        self.asked_price() == Price::MARKET
            && rules.stops_persist()
            && !rules.stops_have_protection()
    }

    /// Gives a waiting stop-market sale its limit. That of a buy is the price that it holds.
    pub(super) fn fix_limit(&mut self, row: &OpenOrder, manager: &mut OrderManager) {
        if self.trigger.is_some() && self.price == Price::MARKET && !row.side.is_buy() {
            let limit = manager.lowest_sale(row, self.conditions.stop);
            self.history = self.history.with_prices(Price::MARKET, limit);
        }
    }
}

impl Engine {
    /// Gives the waiting stop-market orders their limits when version 5 is activated.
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

    /// At its far limit the order would give its shares or its cash to whoever comes next.
    pub(super) fn chasing_price(&self, row: &OpenOrder, ticket: &Ticket, open: Quantity) -> Price {
        let trading = self.trading_of(row.instrument);
        let limit = ticket.limit();
        let near = self.worst_resting_price(row, ticket);
        let corridor = self.pausing_band(row.instrument);
        let fills_now = |it: &Price| {
            trading.phase == Phase::Continuous
                && corridor.is_none_or(|(low, high)| (low..=high).contains(it))
        };
        // In an auction they all take the same price, so the earliest is served first.
        let needed = self.price_to_fill(row, open.0.into(), limit).filter(fills_now);
        needed
            .or_else(|| self.price_to_fill(row, u64::MAX, near))
            .or_else(|| self.price_to_fill(row, 1, limit))
            .unwrap_or(tighter(row.side.into(), trading.last_price, near))
    }

    /// The worst price at which an order rests while the other side does not ask for more.
    pub(super) fn worst_resting_price(&self, row: &OpenOrder, ticket: &Ticket) -> Price {
        let instrument = self.instrument_row(row.instrument);
        let range =
            instrument.day.limits.or(instrument.around(ticket.conditions.stop, RESTING_BPS));
        match range.filter(|_| ticket.chases(self.manager.rules)) {
            Some((_, highest)) if row.side.is_buy() => ticket.limit().min(highest),
            Some((lowest, _)) => ticket.limit().max(lowest),
            None => ticket.limit(),
        }
    }

    /// The price up to which the other side has `wanted` shares, or else its worst within `limit`.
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
