//! Parses and formats prices, amounts and times. Prices and amounts are fixed-point integers
//! internally and decimal strings externally, never floats.

use rialto_market_data::views::{Candle, Instrument};
use rialto_protocol::types::{Nanos, Price, stored};
use rialto_text::decimal::trimmed;
use serde::{Deserialize, Serialize};

/// The decimal format of an instrument's prices.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scale {
    /// Implied decimal places of the fixed-point integer.
    #[serde(deserialize_with = "stored::decimals")]
    pub decimals: u8,
    /// Decimal places that are always printed: those of the tick size.
    #[serde(deserialize_with = "stored::decimals")]
    pub shown: u8,
}

impl Scale {
    /// The scale of an instrument.
    #[must_use]
    pub fn of(instrument: &Instrument) -> Self {
        Self::new(instrument.defined.event.tick_size, instrument.price_decimals())
    }

    /// The scale for this tick size and number of implied decimals.
    #[must_use]
    pub const fn new(mut tick: u64, decimals: u8) -> Self {
        let mut shown = decimals;
        while shown > 0 && tick > 0 && tick.is_multiple_of(10) {
            tick /= 10;
            shown -= 1;
        }
        Self { decimals, shown }
    }

    /// Formats a price with the tick size's decimals, or with more if it is not on a tick.
    #[must_use]
    pub fn price(self, price: Price) -> String {
        decimal(price.0.into(), self.decimals, self.shown)
    }

    /// Formats the average price of `shares` whose prices add up to `value`, with up to four more
    /// decimals than a price, rounded down. `None` without shares.
    #[must_use]
    pub fn average(self, value: u128, shares: u32) -> Option<String> {
        self.mean(value, shares.into())
    }

    /// Formats the volume-weighted average price of a candle, as [`Scale::average`] does.
    #[must_use]
    pub fn vwap(self, candle: &Candle) -> Option<String> {
        self.mean(candle.value, candle.volume)
    }

    fn mean(self, value: u128, shares: u64) -> Option<String> {
        const EXTRA_DECIMALS: u8 = 4;
        let value = value.saturating_mul(10_u128.pow(EXTRA_DECIMALS.into()));
        let average = i128::try_from(value.checked_div(shares.into())?).unwrap_or(i128::MAX);
        Some(decimal(average, self.decimals + EXTRA_DECIMALS, self.shown))
    }

    /// Parses a price. `None` if the text is not a decimal, or has more decimals than the
    /// instrument.
    #[must_use]
    pub fn parse(self, text: &str) -> Option<Price> {
        parse(text, self.decimals).map(Price)
    }
}

/// Formats a value in units of 10^-`decimals`, trimming trailing zeros down to `shown` decimals.
#[must_use]
pub fn decimal(value: i128, decimals: u8, shown: u8) -> String {
    trimmed(value, decimals, shown)
}

/// Parses a decimal such as `85.05` into units of 10^-`decimals`. Further decimals must be zeros.
#[must_use]
pub fn parse(text: &str, decimals: u8) -> Option<u64> {
    rialto_text::decimal::parse(text, decimals).ok().filter(|_| text.len() <= 40)
}

/// Converts to Unix time in milliseconds.
#[must_use]
pub const fn millis(time: Nanos) -> u64 {
    time.0 / 1_000_000
}

/// Converts from Unix time in milliseconds.
#[must_use]
pub const fn nanos(millis: u64) -> Nanos {
    Nanos(millis.saturating_mul(1_000_000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trailing_zeros_are_trimmed_to_the_decimals_of_the_tick() {
        for (value, text) in [
            (850_500, "85.05"),
            (850_000, "85.00"),
            (850_512, "85.0512"),
            (5, "0.0005"),
            (-850_500, "-85.05"),
            (-1, "-0.0001"),
            (0, "0.00"),
        ] {
            assert_eq!(decimal(value, 4, 2), text);
        }
        assert_eq!(decimal(71_000, 0, 0), "71000");
        assert_eq!(decimal(u64::MAX.into(), 18, 2), "18.446744073709551615");
        assert_eq!(decimal(-i128::from(u64::MAX), 18, 2), "-18.446744073709551615");
        assert_eq!(decimal(-i128::from(u64::MAX) - 1, 18, 2), "-18.446744073709551616");
        assert_eq!(decimal(71_000, 3, 0), "71");
    }

    #[test]
    fn an_average_has_up_to_four_more_decimals_than_a_price() {
        let scale = Scale::new(100, 4);
        assert_eq!(scale.average(253_700 * 100, 100).unwrap(), "25.37");
        assert_eq!(scale.average(250_000 + 2 * 250_100, 3).unwrap(), "25.00666666");
        assert_eq!(scale.average(0, 0), None);
    }

    #[test]
    fn parsing_is_exact_and_rejects_anything_else() {
        for (text, value) in
            [("85.05", 850_500), ("85", 850_000), ("0.0001", 1), ("1.50000", 15_000)]
        {
            assert_eq!(parse(text, 4), Some(value));
        }
        for text in [
            "",
            ".",
            "1.",
            ".5",
            "1.00001",
            "-1",
            "+1",
            "1e3",
            " 1",
            "1,5",
            "\u{0663}",
            "99999999999999999999",
        ] {
            assert_eq!(parse(text, 4), None, "{text}");
        }
    }
}
