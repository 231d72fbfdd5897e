//! The oracle's money. The checker's market has whole cents, so no sum is rounded.

use rialto_protocol::types::Price;

/// A [`Price`] has four decimals.
const PRICE_UNITS_PER_CENT: u64 = 100;

/// A price, or the value of some shares.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Cents(u64);

/// The executions of an order, net of busts and corrections.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Executions {
    pub(crate) shares: u32,
    value: Cents,
}

impl From<Price> for Cents {
    fn from(price: Price) -> Self {
        Self(price.0 / PRICE_UNITS_PER_CENT)
    }
}

impl Executions {
    /// One execution of `shares` at `price`.
    pub(crate) fn of(shares: u32, price: Cents) -> Self {
        Self { shares, value: Cents(u64::from(shares) * price.0) }
    }

    pub(crate) const fn plus(self, other: Self) -> Self {
        Self { shares: self.shares + other.shares, value: Cents(self.value.0 + other.value.0) }
    }

    /// These executions without `part`, which must be among them.
    pub(crate) const fn minus(self, part: Self) -> Self {
        Self { shares: self.shares - part.shares, value: Cents(self.value.0 - part.value.0) }
    }

    /// Whether `average` is their average price, within its last digit. Without shares it is 0.
    pub(crate) fn has_average(self, average: Price) -> bool {
        let exact = (self.value.0 * PRICE_UNITS_PER_CENT).checked_div(self.shares.into());
        average.0.abs_diff(exact.unwrap_or(0)) <= 1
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
    fn the_average_price_follows_fills_and_busts() {
        let first = Executions::of(1, price_of("25.00").into());
        let both = first.plus(Executions::of(2, price_of("25.01").into()));
        assert!(both.has_average(price_of("25.0066")) && both.has_average(price_of("25.0067")));
        assert!(!both.has_average(price_of("25.0068")));
        assert!(both.minus(first).has_average(price_of("25.01")));
        assert!(first.minus(first).has_average(price_of("0")));
    }
}
