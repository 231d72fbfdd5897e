//! Prices as clients show them. The checker's market has whole cents, so no sum is rounded.

use rialto_protocol::types::Price;

/// The executions of an order, net of busts and corrections.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Executions {
    pub(crate) shares: u64,
    /// In the units of a [`Price`].
    pub(super) value: u64,
}

impl Executions {
    /// Whether `average` is their average price, within its last digit. Without shares it is 0.
    pub(crate) fn has_average(self, average: Price) -> bool {
        average.0.abs_diff(self.value.checked_div(self.shares).unwrap_or(0)) <= 1
    }
}

/// Parses a decimal price, and cuts it to four decimals. Any other text gives 0.
pub(crate) fn price_of(text: &str) -> Price {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    Price(format!("{whole}{fraction:0<4.4}").parse().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_average_price_may_be_rounded_either_way() {
        let both = Executions { shares: 3, value: price_of("25.00").0 + 2 * price_of("25.01").0 };
        assert!(both.has_average(price_of("25.0066")) && both.has_average(price_of("25.0067")));
        assert!(!both.has_average(price_of("25.0068")));
        assert!(Executions::default().has_average(price_of("0")));
    }
}
