//! Converts prices between OUCH, where each symbol has its own decimals, and the feed's unit.

use rialto_protocol::types::Price;

use crate::ClientError;

/// The decimals of a symbol's prices in OUCH and in the feed. By default they are equal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Scale {
    pub(crate) ouch: u8,
    pub(crate) feed: u8,
}

impl Scale {
    /// Rounds down, as the feed does.
    pub(crate) fn to_feed(self, price: Price) -> Price {
        if price == Price::MARKET { price } else { rescaled(price, self.ouch, self.feed) }
    }

    /// Fails for a price that would change, or be taken for that of a market order.
    pub(crate) fn to_ouch(self, price: Price) -> Result<Price, ClientError> {
        if price == Price::MARKET {
            return Ok(price);
        }
        let converted = rescaled(price, self.feed, self.ouch);
        if self.to_feed(converted) != price || !(1..Price::MARKET.0).contains(&converted.0) {
            return Err(ClientError::invalid(format!(
                "the price {price} is 0, or has more decimals or digits than its symbol's prices"
            )));
        }
        Ok(converted)
    }
}

fn rescaled(price: Price, from: u8, to: u8) -> Price {
    let factor = 10_u64.saturating_pow(from.abs_diff(to).into());
    Price(if to >= from { price.0.saturating_mul(factor) } else { price.0 / factor })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_price_is_converted_exactly_or_refused() {
        let cents = Scale { ouch: 2, feed: 4 };
        assert_eq!(cents.to_ouch(Price(251_000)).unwrap(), Price(2_510));
        assert_eq!(cents.to_ouch(Price::MARKET).unwrap(), Price::MARKET);
        assert!(cents.to_ouch(Price(251_050)).is_err());
        assert!(cents.to_ouch(Price(0)).is_err());
        assert!(cents.to_ouch(Price(Price::MARKET.0 * 100)).is_err());
        let fine = Scale { ouch: 6, feed: 4 };
        assert_eq!(fine.to_feed(Price(199)), Price(1));
        assert!(fine.to_ouch(Price(u64::MAX)).is_err());
    }
}
