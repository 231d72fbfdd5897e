//! Decimal formatting and parsing, shared with the other gateways, and conversion to JSON numbers.

pub(crate) use rialto_broker::number::{Scale, decimal, millis, nanos, parse};
use serde_json::Number;

/// Converts a decimal to a JSON number, for values that are only displayed. Digits beyond a
/// double's precision are rounded.
pub(crate) fn json_number(text: &str) -> Number {
    text.parse().unwrap_or_else(|_| Number::from(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_json_number_keeps_the_digits_of_the_decimal() {
        assert_eq!(json_number("85.05").to_string(), "85.05");
        assert_eq!(json_number("-12").to_string(), "-12");
    }
}
