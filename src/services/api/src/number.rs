//! Numbers as callers write and read them: those of all programs for brokers, and those of JSON.

pub(crate) use rialto_broker::number::{Scale, decimal, millis, nanos, parse};
use serde_json::Number;

/// A decimal as a number of JSON, for figures that are only shown. One with more digits than a
/// double becomes the nearest double.
pub(crate) fn plain(text: &str) -> Number {
    text.parse().unwrap_or_else(|_| Number::from(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_number_is_written_as_the_decimal_is() {
        assert_eq!(plain("85.05").to_string(), "85.05");
        assert_eq!(plain("-12").to_string(), "-12");
    }
}
