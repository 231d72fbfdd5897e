//! Prices, amounts and times as callers write them. Prices and amounts are integers inside and
//! decimals in text outside, and never floats in between.

use rialto_market_data::views::Instrument;
use rialto_protocol::types::{Nanos, Price};

/// How the prices of an instrument are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scale {
    /// Decimals of the integer.
    pub decimals: u8,
    /// Decimals that are always shown: those of the tick.
    pub shown: u8,
}

impl Scale {
    /// That of an instrument.
    #[must_use]
    pub fn of(instrument: &Instrument) -> Self {
        Self::new(instrument.defined.event.tick_size, instrument.price_decimals())
    }

    /// That of prices with a tick and so many decimals.
    #[must_use]
    pub const fn new(mut tick: u64, decimals: u8) -> Self {
        let mut shown = decimals;
        while shown > 0 && tick > 0 && tick.is_multiple_of(10) {
            tick /= 10;
            shown -= 1;
        }
        Self { decimals, shown }
    }

    /// A price with the decimals of the tick, or with more where it lies between two ticks.
    #[must_use]
    pub fn price(self, price: Price) -> String {
        decimal(price.0.into(), self.decimals, self.shown)
    }

    /// The price in a text. `None` if the text is no price, or has more decimals than the
    /// instrument.
    #[must_use]
    pub fn parse(self, text: &str) -> Option<Price> {
        parse(text, self.decimals).map(Price)
    }
}

/// A value in units of 10^-`decimals`, with at least `shown` decimals and without zeros after
/// those.
#[must_use]
pub fn decimal(value: i128, decimals: u8, shown: u8) -> String {
    // A book has 80 of these. Divisions of 128 bits took half the time of a request for it.
    if let Ok(magnitude) = u64::try_from(value.unsigned_abs())
        && decimals <= SHORT_MAX
    {
        return short_decimal(value < 0, magnitude, decimals, shown);
    }
    let unit = 10_u128.pow(decimals.into());
    let (whole, part) = (value.unsigned_abs() / unit, value.unsigned_abs() % unit);
    let sign = if value < 0 { "-" } else { "" };
    if decimals == 0 {
        return format!("{sign}{whole}");
    }
    let width = usize::from(decimals);
    let mut text = format!("{sign}{whole}.{part:0width$}");
    let mut left = decimals;
    while left > shown && text.ends_with('0') {
        text.pop();
        left -= 1;
    }
    if left == 0 {
        text.pop();
    }
    text
}

/// Decimals up to which a value of 64 bits has at most 22 characters.
const SHORT_MAX: u8 = 18;

fn short_decimal(is_negative: bool, mut magnitude: u64, mut decimals: u8, shown: u8) -> String {
    while decimals > shown && magnitude.is_multiple_of(10) {
        magnitude /= 10;
        decimals -= 1;
    }
    let mut text = [0; 22];
    let mut start = text.len();
    let mut put = |byte| {
        start -= 1;
        text[start] = byte;
    };
    for place in 0_u8.. {
        if place == decimals && place > 0 {
            put(b'.');
        }
        put(b'0' + (magnitude % 10) as u8);
        magnitude /= 10;
        if magnitude == 0 && place >= decimals {
            break;
        }
    }
    if is_negative {
        put(b'-');
    }
    text[start..].iter().map(|byte| char::from(*byte)).collect()
}

/// The value of a text such as `85.05` in units of 10^-`decimals`. More decimals than that must be
/// zeros.
#[must_use]
pub fn parse(text: &str, decimals: u8) -> Option<u64> {
    let (whole, part) = text.split_once('.').unwrap_or((text, "0"));
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    if !is_number(whole) || !is_number(part) || text.len() > 40 {
        return None;
    }
    let part = part.trim_end_matches('0');
    let zeros = usize::from(decimals).checked_sub(part.len())?;
    let digits = format!("{whole}{part}{}", "0".repeat(zeros));
    digits.parse().ok()
}

/// Milliseconds since 1970.
#[must_use]
pub const fn millis(time: Nanos) -> u64 {
    time.0 / 1_000_000
}

/// The time of a caller's milliseconds since 1970.
#[must_use]
pub const fn nanos(millis: u64) -> Nanos {
    Nanos(millis.saturating_mul(1_000_000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimals_are_those_of_the_tick_or_as_many_as_it_takes() {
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
    fn a_text_is_read_exactly_or_not_at_all() {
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
