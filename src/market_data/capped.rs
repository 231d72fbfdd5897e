//! Tells the operator of prices that were too high for the feed. It runs when the counters are
//! published, so other prices cost nothing.

use rialto_protocol::types::Nanos;
use rialto_protocol::wire::itch::Capped;
use rialto_text::decimal;
use tracing::warn;

/// The shortest time between two warnings.
const WARNING_INTERVAL: Nanos = Nanos::from_secs(60);

/// Warns when the number of capped prices has risen.
#[derive(Debug, Default)]
pub(super) struct CapAlarm {
    /// The number of capped prices at the last warning.
    warned: u64,
    quiet_until: Nanos,
}

impl CapAlarm {
    /// Returns whether it has warned.
    pub(super) fn check(&mut self, Capped { count, listing, price }: Capped, now: Nanos) -> bool {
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
        let mut alarm = CapAlarm::default();
        let warned = [(0, 1), (1, 2), (9, 61), (9, 62), (9, 999)].map(|(count, second)| {
            alarm.check(Capped { count, ..Capped::NONE }, Nanos::from_secs(second))
        });
        assert_eq!(warned, [false, true, false, true, false]);
    }
}
