//! Facts about an instrument or order that its feed messages need, but its event does not contain.

use std::cell::Cell;
use std::cmp::Ordering;

use crate::types::{FirmCode, Price, Rules, Symbol};

/// The default number of price decimals in the feed, which ITCH readers assume.
pub const PRICE_DECIMALS: u8 = 4;

/// The facts that feed messages need besides their event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Listing {
    /// The instrument's symbol.
    pub symbol: Symbol,
    /// Decimals of the instrument's prices in events.
    pub price_decimals: u8,
    /// Decimals of prices in the feed.
    pub feed_decimals: u8,
    /// The firm that the message names with the order, blank for an anonymous order.
    pub firm: FirmCode,
}

/// The prices that were too high for the feed, and were sent as its highest price.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct Capped {
    /// Their number.
    pub count: u64,
    /// The instrument of the last one.
    pub listing: Listing,
    /// The last one, in the decimals of its instrument.
    pub price: Price,
}

impl Capped {
    /// No price was too high.
    pub const NONE: Self = Self { count: 0, listing: Listing::NONE, price: Price(0) };
}

impl Listing {
    /// For messages without an instrument, and for prices that have the feed's decimals already.
    pub const NONE: Self = Self {
        symbol: Symbol::BLANK,
        price_decimals: PRICE_DECIMALS,
        feed_decimals: PRICE_DECIMALS,
        firm: FirmCode::BLANK,
    };

    /// An instrument whose prices have `own` decimals, in a feed configured for `feed` decimals.
    #[doc(hidden)]
    #[must_use]
    pub const fn new(rules: Rules, symbol: Symbol, own: u8, feed: u8) -> Self {
        let feed_decimals = rules.feed_decimals(feed, own);
        Self { symbol, price_decimals: own, feed_decimals, firm: FirmCode::BLANK }
    }

    /// Converts a price of the instrument to the decimals of the feed. A price that the feed cannot
    /// express is rounded down, or limited to the highest price that four bytes hold.
    #[must_use]
    pub fn feed_price(&self, price: Price) -> u32 {
        u32::try_from(self.scaled(price)).unwrap_or(u32::MAX)
    }

    /// As [`Listing::feed_price`], and notes a price that is limited in `capped`.
    pub(super) fn noted_price(&self, price: Price, capped: &Cell<Capped>) -> u32 {
        u32::try_from(self.scaled(price)).unwrap_or_else(|_| self.cap(price, capped))
    }

    #[cold]
    fn cap(&self, price: Price, capped: &Cell<Capped>) -> u32 {
        capped.set(Capped { count: capped.get().count + 1, listing: *self, price });
        u32::MAX
    }

    /// The price in the decimals of the feed, rounded down.
    fn scaled(&self, price: Price) -> u64 {
        let power = |exponent: u8| 10_u64.saturating_pow(exponent.into());
        match self.feed_decimals.cmp(&self.price_decimals) {
            Ordering::Equal => price.0,
            Ordering::Greater => {
                price.0.saturating_mul(power(self.feed_decimals - self.price_decimals))
            }
            Ordering::Less => price.0 / power(self.price_decimals - self.feed_decimals),
        }
    }

    /// Whether the feed can express this price exactly.
    #[must_use]
    pub fn is_exact(&self, price: Price) -> bool {
        let back = Self {
            price_decimals: self.feed_decimals,
            feed_decimals: self.price_decimals,
            ..*self
        };
        let told = self.feed_price(price);
        u64::from(back.feed_price(Price(told.into()))) == price.0
    }
}
