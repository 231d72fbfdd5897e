//! Prices, quantities and cash: integers only.

use std::fmt;

use serde::{Deserialize, Serialize};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The most decimals of cash amounts: twice what any currency uses. An order whose value does not
/// fit 64 bits with that many decimals is rejected.
#[doc(hidden)]
pub const CASH_DECIMALS_MAX: u8 = 9;

/// A price: an integer in units of 10^-`price_decimals` of the instrument's currency, as on the
/// wire.
///
/// 101.25 USD with four decimals is `Price(1_012_500)`. Prices are integers because two nodes that
/// replay the same log must compute the same book, and integer arithmetic does not depend on a
/// rounding mode.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    FromBytes,
    IntoBytes,
    KnownLayout,
    Immutable,
    Serialize,
    Deserialize,
)]
#[repr(transparent)]
pub struct Price(pub u64);

impl Price {
    /// The highest price an order may carry: $199,999.9900 with four decimals, as on Nasdaq.
    pub const MAX: Self = Self(0x7735_939C);
    /// The value that stands for a market order on the wire.
    pub const MARKET: Self = Self(0x7FFF_FFFF);
}

impl fmt::Display for Price {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A number of whole shares.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    FromBytes,
    IntoBytes,
    KnownLayout,
    Immutable,
    Serialize,
    Deserialize,
)]
#[repr(transparent)]
pub struct Quantity(pub u32);

impl Quantity {
    /// No shares.
    pub const ZERO: Self = Self(0);
    /// The largest quantity of one order; OUCH requires less than a million.
    pub const MAX: Self = Self(999_999);

    /// Whether no shares are left.
    #[must_use]
    pub const fn is_zero(self) -> bool {
        self.0 == 0
    }
}

impl fmt::Display for Quantity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The cash value of `quantity` shares at `price`, in units of 10^-`cash_decimals` of the currency.
///
/// `scale` is 10^(`cash_decimals` - `price_decimals`). It is at least 1 by the definition of a
/// currency, so the product is exact. `None` if the product does not fit 64 bits: the order is then
/// rejected.
#[must_use]
pub fn notional(price: Price, quantity: Quantity, scale: i64) -> Option<i64> {
    // The last factor is at least 1, so if the whole product fits, the first two factors' product
    // does.
    let product = price.0.checked_mul(quantity.0.into())?;
    i64::try_from(product).ok()?.checked_mul(scale)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_order_has_a_notional_that_fits() {
        assert_eq!(notional(Price::MAX, Quantity::MAX, 1), Some(1_999_997_900_000_100));
    }

    #[test]
    fn a_notional_beyond_64_bits_is_none() {
        assert_eq!(notional(Price(u64::MAX), Quantity(u32::MAX), 1), None);
        assert_eq!(notional(Price::MAX, Quantity::MAX, i64::MAX), None);
    }
}
