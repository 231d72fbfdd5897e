//! Tells the operator of prices that were too high for the feed. It runs when the counters are
//! published, so other prices cost nothing.

use rialto_protocol::types::Nanos;
use rialto_protocol::wire::itch::Capped;
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use rialto_runtime::log::warn;
use rialto_text::decimal;

/// The shortest time between two warnings.
const WARNING_INTERVAL: Nanos = Nanos::from_secs(60);

counter_set! {
    /// Counters of the feed's prices.
    #[doc(hidden)]
    pub struct CapCounters {
        /// Prices that were too high for the feed, and were sent as its highest price.
        prices_capped,
    }
}

/// Publishes the number of capped prices, and warns when it has risen.
#[derive(Debug)]
pub(super) struct CapAlarm {
    published: CounterBlock,
    /// The number of capped prices at the last warning.
    warned: u64,
    quiet_until: Nanos,
}

impl CapAlarm {
    pub(super) const fn new(published: CounterBlock) -> Self {
        Self { published, warned: 0, quiet_until: Nanos::ZERO }
    }

    /// Returns whether it has warned.
    pub(super) fn check(&mut self, Capped { count, listing, price }: Capped, now: Nanos) -> bool {
        if self.published.is_due(now) {
            CapCounters { prices_capped: count }.publish(&mut self.published);
        }
        if count == self.warned || now < self.quiet_until {
            return false;
        }
        warn!(
            instrument = %listing.symbol,
            price = %decimal::show(price.0, listing.price_decimals),
            sent = %decimal::show(u32::MAX.into(), listing.feed_decimals),
            prices = count - self.warned,
            "the feed has sent wrong prices, because they are above its highest price: lower \
             feed.price_decimals"
        );
        self.warned = count;
        self.quiet_until = now.after(WARNING_INTERVAL);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_capped_prices_are_warned_of_once_a_minute_and_none_is_forgotten() {
        let mut alarm = CapAlarm::new(CounterBlock::none());
        let warned = [(0, 1), (1, 2), (9, 61), (9, 62), (9, 999)].map(|(count, second)| {
            alarm.check(Capped { count, ..Capped::NONE }, Nanos::from_secs(second))
        });
        assert_eq!(warned, [false, true, false, true, false]);
    }
}
