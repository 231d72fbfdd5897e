//! The highest price of each instrument that the feed can show.
//!
//! A price in the feed has four bytes and the feed's decimals. Those are a setting of the nodes, so
//! the leader states them in the log, and every replay then rejects the same orders.

use rialto_protocol::types::Price;

use crate::order_manager::{Instrument, OrderManager};

impl OrderManager {
    /// Bounds the prices of new orders by a feed with these decimals, if there is one.
    pub(crate) fn set_feed_decimals(&mut self, decimals: Option<u8>) {
        self.feed_decimals = decimals;
        for row in self.instruments.rows_mut() {
            row.bound_by_feed(decimals);
        }
    }
}

impl Instrument {
    pub(in crate::order_manager) fn bound_by_feed(&mut self, feed_decimals: Option<u8>) {
        let added_decimals = feed_decimals.unwrap_or(0).saturating_sub(self.price_decimals);
        let highest = u64::from(u32::MAX) / 10_u64.saturating_pow(added_decimals.into());
        self.controls.highest_price = Price(highest).min(Price::MAX);
        self.find_usual_prices();
    }
}
