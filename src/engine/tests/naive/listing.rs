//! Tick tables and daily limits of the naive exchange: it finds a tick by trying every price.

use std::ops::RangeInclusive;

use super::{LISTINGS, Naive};

/// The listing rules that `World::with_listing_rules` gives an instrument.
#[derive(Clone, Copy, Debug)]
pub(in super::super) struct Rules {
    /// The tick doubles from this price on, which is just above the usual one.
    pub(in super::super) doubles_from: u64,
    /// The daily limit, 0 = none.
    pub(in super::super) limit_bps: u64,
    /// The price of the last trade of the day before, 0 = none.
    pub(in super::super) close: u64,
}

/// By listing.
pub(in super::super) const RULES: [Rules; 3] = [
    Rules { doubles_from: 100_000_400, limit_bps: 2, close: 100_000_100 },
    Rules { doubles_from: 10_010, limit_bps: 13, close: 10_010 },
    Rules { doubles_from: 100_000_002, limit_bps: 0, close: 0 },
];

impl Naive {
    /// Begins on the day after the closes of [`RULES`], and with these rules.
    pub(in super::super) fn apply_listing_rules(&mut self) {
        self.has_listing_rules = true;
        for (listing, rules) in RULES.iter().enumerate() {
            self.last_price[listing] = rules.close;
            (self.opening_price, self.reference_price) = (self.last_price, self.last_price);
            self.trading[listing].anchor = rules.close;
            self.trading[listing].collar = self.cap(listing, rules.close);
        }
    }

    pub(super) fn rules(&self, listing: usize) -> Option<&Rules> {
        RULES.get(listing).filter(|_| self.has_listing_rules)
    }

    pub(super) fn is_on_tick(&self, listing: usize, price: u64) -> bool {
        let doubles = self.rules(listing).is_some_and(|rules| price >= rules.doubles_from);
        price.is_multiple_of(LISTINGS[listing].tick * if doubles { 2 } else { 1 })
    }

    pub(super) fn tick_at_most(&self, listing: usize, price: u64) -> u64 {
        (0..=price).rfind(|&price| self.is_on_tick(listing, price)).unwrap()
    }

    pub(super) fn tick_at_least(&self, listing: usize, price: u64) -> u64 {
        (price.max(1)..u64::MAX).find(|&price| self.is_on_tick(listing, price)).unwrap()
    }

    /// The prices that the daily limit allows.
    pub(super) fn daily_limits(&self, listing: usize) -> RangeInclusive<u64> {
        let Some(rules) = self.rules(listing).filter(|rules| rules.limit_bps > 0) else {
            return 0..=u64::MAX;
        };
        let reference = self.reference_price[listing];
        let tick = self.tick_at_least(listing, reference + 1) - reference;
        let width = tick.max(reference * rules.limit_bps / 10_000);
        let (lowest, highest) = (reference - width, reference + width);
        self.tick_at_least(listing, lowest)..=self.tick_at_most(listing, highest)
    }

    /// The most that an order without a limit pays in an auction, after this first price.
    pub(super) fn cap(&self, listing: usize, price: u64) -> u64 {
        self.tick_at_most(listing, 2 * price).min(*self.daily_limits(listing).end())
    }
}
