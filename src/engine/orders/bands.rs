//! Price bands: an order trades only near the current price of the market.
//!
//! An order's effective limit is its own price or the edge of the band, whichever is nearer to the
//! band's middle. It trades within the band, and its remaining shares rest at the edge at most. So
//! orders outside the band cannot keep others from trading within it.
//!
//! The middle of the band is measured each [`BAND_INTERVAL`]. It is the last price, raised to a
//! higher bid or lowered to a lower offer that was in the book during the whole interval. So if the
//! market agrees on another price, the band follows step by step: a bid at its upper edge moves it
//! up, unless somebody sells to that bid first.
//!
//! Under version 1 of the engine's rules an order keeps its limit, the band is around the last
//! price, and trading pauses for an auction before a fill outside the band.

use rialto_protocol::types::command::NewOrder;
use rialto_protocol::types::{InstrumentId, Nanos, OrderHandle, Phase, Price};

use crate::Engine;
use crate::matching::{BookSide, Incoming, OrderView, Section, Wanted};
use crate::order_manager::{AdmittedOrder, BandMiddle, FILLS_MAX, Trading};
use crate::phases::indication;

/// Time between two measurements of a band's middle.
pub(crate) const BAND_INTERVAL: Nanos = Nanos::from_secs(15);

impl Engine {
    /// Starts to measure the band of an instrument, if it has one and is in continuous trading.
    pub(crate) fn start_band(&mut self, id: InstrumentId) {
        if self.day.is_none() || !self.manager.rules.band_is_a_limit() {
            return;
        }
        self.trading_mut(id).band_middle = BandMiddle::default();
        if self.trading_of(id).phase == Phase::Continuous {
            self.phases.timers.disarm(indication(id));
            self.measure_band(id);
        }
    }

    /// Measures the middle of the band and schedules the next measurement.
    pub(crate) fn measure_band(&mut self, id: InstrumentId) {
        let &Trading { band_bps, last_price, band_middle, .. } = self.trading_of(id);
        if band_bps == 0 {
            return;
        }
        let BandMiddle { bid, ask, .. } = band_middle;
        let mut price = last_price;
        if price != Price(0) {
            price = bid.map_or(price, |bid| price.max(bid));
            price = ask.map_or(price, |ask| price.min(ask));
        }
        let [bid, ask] = self.best_shown(id);
        self.trading_mut(id).band_middle = BandMiddle { price, bid, ask };
        self.phases.timers.arm(indication(id), self.now.after(BAND_INTERVAL));
    }

    /// Records the best bid and offer for the next measurement. Called when the book may have lost
    /// orders.
    pub(crate) fn record_best_prices(&mut self, id: InstrumentId) {
        let trading = self.trading_of(id);
        let is_measured = trading.band_bps != 0 && trading.phase == Phase::Continuous;
        if !is_measured || !self.manager.rules.band_is_a_limit() {
            return;
        }
        let [bid, ask] = self.best_shown(id);
        let middle = &mut self.trading_mut(id).band_middle;
        // `None` is less than any price.
        middle.bid = middle.bid.min(bid);
        middle.ask = middle.ask.zip(ask).map(|(was, is)| was.max(is));
    }

    /// Whether [`Engine::record_best_prices`] may record another price once this order has left
    /// the book.
    #[inline(always)]
    pub(crate) fn may_move_band(&self, id: InstrumentId, handle: OrderHandle) -> bool {
        self.trading_of(id).band_bps != 0 && self.books.is_first(handle)
    }

    /// Prices of the best bid and the best offer; `None` where there is none or it is hidden.
    fn best_shown(&self, id: InstrumentId) -> [Option<Price>; 2] {
        [BookSide::Bids, BookSide::Asks].map(|side| {
            let first = self.books.order(self.books.first(id, side)?);
            (!first.shown.is_zero()).then_some(first.price)
        })
    }

    /// The band at whose edges trading pauses: the corridor, and under version 1 the price band.
    pub(crate) fn pausing_band(&self, id: InstrumentId) -> Option<(Price, Price)> {
        let row = self.instrument_row(id);
        if row.trading.has_corridor {
            return row.corridor();
        }
        if self.manager.rules.band_is_a_limit() { None } else { row.trading.band() }
    }

    /// Whether the book can fill an order's minimum quantity at once, within the price band and
    /// without the orders that self-match prevention excludes.
    pub(crate) fn can_fill_minimum(&self, order: &NewOrder, admitted: &AdmittedOrder) -> bool {
        let &AdmittedOrder { instrument, side, mut limit, .. } = admitted;
        let side = BookSide::from(side);
        let least = order.min_quantity;
        if least.is_zero() {
            return true;
        }
        if let Some((lowest, highest)) = self.pausing_band(instrument) {
            // Orders of the same owner do not trade with it and so cause no pause: the first order
            // of another owner decides.
            let met = self.books.orders_in(instrument, Section::Continuous, side.opposite());
            let is_own =
                |resting: &OrderView| self.prevention(resting.handle, order, admitted).is_some();
            let first = met.take(FILLS_MAX).find(|resting| !is_own(resting));
            if first.is_some_and(|first| !(lowest..=highest).contains(&first.price)) {
                return false;
            }
            limit = match side {
                BookSide::Bids => limit.min(highest),
                BookSide::Asks => limit.max(lowest),
            };
        }
        let wanted = Wanted { side, limit, quantity: order.quantity, least, fills_max: FILLS_MAX };
        let prevented = |resting| self.prevention(resting, order, admitted);
        if self.manager.rules.minimums_count_their_fills() {
            return self.books.fills(instrument, &wanted, prevented);
        }
        self.books.offers(instrument, &wanted, prevented)
    }

    /// Whether an incoming order would trade next at a price outside the band.
    pub(crate) fn leaves_band(
        &self,
        instrument: InstrumentId,
        incoming: &Incoming,
        band: (Price, Price),
    ) -> bool {
        let &Incoming { side, price, open, .. } = incoming;
        let crosses = !open.is_zero() && self.books.crosses(instrument, side, price);
        crosses && self.best_is_beyond(instrument, side, band)
    }

    /// Whether the best price on the side opposite to `side` is outside the band.
    fn best_is_beyond(
        &self,
        instrument: InstrumentId,
        side: BookSide,
        (lowest, highest): (Price, Price),
    ) -> bool {
        let best = self.books.first(instrument, side.opposite());
        let price = best.map(|handle| self.books.order(handle).price);
        price.is_some_and(|price| !(lowest..=highest).contains(&price))
    }
}
