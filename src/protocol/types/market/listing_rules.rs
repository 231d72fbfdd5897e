//! The listing rules of an instrument, the prices that follow from them for a day, and its name.
//!
//! Rules and prices are in reserved bytes of the records that define an instrument. Zeroes mean
//! that no rule applies, and versions 1 and 2 ignore these bytes.

use crate::types::command::{InstrumentDefine, InstrumentUpdate};
use crate::types::event::InstrumentDefined;
use crate::types::{Price, Ticks};

/// The rules of an instrument beyond one tick size and one lot size. By default none applies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ListingRules {
    /// The number of its tick table, 0 = one tick size for all prices.
    pub tick_table: u8,
    /// How far prices may be from the day's reference price, in basis points; 0 = no limit.
    pub daily_limit_bps: u16,
    /// Shares of a round lot, 0 = the lot size. It is only published: odd lots trade like others.
    pub round_lot: u32,
    /// Whether the previous close is the day's reference price. Otherwise the definition's is.
    pub follows_close: bool,
    /// Whether the instrument exists only for tests.
    pub is_test: bool,
}

impl ListingRules {
    /// Size in a record.
    pub const BYTES: usize = 8;
    /// The widest daily limit: from the lowest price to twice the reference price.
    pub const DAILY_LIMIT_BPS_MAX: u16 = 10_000;

    /// The bytes in a record.
    #[must_use]
    pub fn to_bytes(self) -> [u8; Self::BYTES] {
        let flags = u8::from(self.follows_close) | u8::from(self.is_test) << 1;
        let [low, high] = self.daily_limit_bps.to_le_bytes();
        let [a, b, c, d] = self.round_lot.to_le_bytes();
        [self.tick_table, flags, low, high, a, b, c, d]
    }

    /// The rules in the first bytes; `None` if they are too few, or have an unknown flag.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let &[tick_table, flags, low, high, ref round_lot @ ..] =
            bytes.first_chunk::<{ Self::BYTES }>()?;
        (flags < 4).then_some(Self {
            tick_table,
            daily_limit_bps: u16::from_le_bytes([low, high]),
            round_lot: u32::from_le_bytes(*round_lot),
            follows_close: flags & 1 != 0,
            is_test: flags & 2 != 0,
        })
    }

    /// The prices of a day with this reference price. Limits are rounded inward to a tick.
    #[must_use]
    pub fn day_prices(self, reference: Price, ticks: Ticks<'_>) -> DayPrices {
        self.day_prices_by(reference, ticks, |width| width)
    }

    /// As [`ListingRules::day_prices`], with the distance to the limits as `adjust` changes it.
    #[doc(hidden)]
    pub fn day_prices_by(
        self,
        reference: Price,
        ticks: Ticks<'_>,
        adjust: impl Fn(u64) -> u64,
    ) -> DayPrices {
        let reference = reference.min(Price::MAX);
        let width = adjust(reference.0 * u64::from(self.daily_limit_bps) / 10_000);
        let lowest = Price(reference.0.saturating_sub(width));
        let highest = reference.0 + width;
        // A reference price between two ticks would leave a narrow limit without any price.
        let lowest = ticks.ceil(lowest).min(ticks.floor(reference)).max(ticks.first());
        let highest = ticks.floor(Price(highest)).max(ticks.ceil(reference));
        let has_limits = self.daily_limit_bps != 0 && reference.0 != 0;
        let limits = has_limits.then(|| (lowest, highest.min(ticks.floor(Price::MAX))));
        DayPrices { reference, limits }
    }

    /// Whether an instrument with these rules has [`DayPrices`].
    #[must_use]
    pub const fn has_day_prices(self) -> bool {
        self.follows_close || self.daily_limit_bps != 0
    }
}

/// The prices that stand for a whole trading day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DayPrices {
    /// The day's reference price, 0 = none.
    pub reference: Price,
    /// The lowest and the highest price of the day, if the instrument has a daily limit.
    pub limits: Option<(Price, Price)>,
}

impl DayPrices {
    /// Whether the price is within the limits, or there are none.
    #[must_use]
    #[inline]
    pub fn allows(&self, price: Price) -> bool {
        self.limits.is_none_or(|(lowest, highest)| (lowest..=highest).contains(&price))
    }
}

impl InstrumentDefine {
    /// The listing rules; `None` if the reserved bytes are of a later version.
    #[must_use]
    pub fn rules(&self) -> Option<ListingRules> {
        rules_alone(self.listing_rules(), &self.with_listing_rules(0).split_last(0).reserved)
    }

    /// The command with these listing rules.
    #[must_use]
    pub fn with_rules(self, rules: ListingRules) -> Self {
        self.with_listing_rules(u64::from_le_bytes(rules.to_bytes()))
    }
}

impl InstrumentUpdate {
    /// The listing rules from now on; `None` if the reserved bytes are of a later version.
    #[must_use]
    pub fn rules(&self) -> Option<ListingRules> {
        rules_alone(self.listing_rules(), &self.with_listing_rules(0).reserved)
    }

    /// The command with these listing rules.
    #[must_use]
    pub fn with_rules(self, rules: ListingRules) -> Self {
        self.with_listing_rules(u64::from_le_bytes(rules.to_bytes()))
    }
}

/// The last reserved byte has this rule, for which [`ListingRules`] has no field.
macro_rules! cuts_limit_width {
    ($($record:ty),+) => {$(
        impl $record {
            /// Whether the width of the daily limit is first cut to the tick of the reference
            /// price, as in Korea. Since version 4.
            #[must_use]
            pub const fn cuts_limit_width(&self) -> bool {
                self.limit_width() == CUTS_WIDTH
            }

            /// The record with or without that rule.
            #[must_use]
            pub const fn cutting_limit_width(self, cuts: bool) -> Self {
                self.with_limit_width(if cuts { CUTS_WIDTH } else { 0 })
            }
        }
    )+};
}
cuts_limit_width!(InstrumentDefine, InstrumentUpdate, InstrumentDefined);
const CUTS_WIDTH: u8 = b'W';

fn rules_alone(rules: u64, rest: &[u8]) -> Option<ListingRules> {
    let is_alone = rest.strip_suffix(&[CUTS_WIDTH]).unwrap_or(rest).iter().all(|&byte| byte == 0);
    ListingRules::from_bytes(&rules.to_le_bytes()).filter(|_| is_alone)
}

impl InstrumentDefined {
    /// The listing rules.
    #[must_use]
    pub fn rules(&self) -> ListingRules {
        ListingRules::from_bytes(&self.listing_rules().to_le_bytes()).unwrap_or_default()
    }

    /// The prices of the open day, or between two days those of the next. Without a rule about
    /// them the reference price is that of the definition.
    #[must_use]
    pub fn day_prices(&self) -> DayPrices {
        if !self.rules().has_day_prices() {
            return DayPrices { reference: self.reference_price, limits: None };
        }
        let limits = (self.high_limit().0 != 0).then(|| (self.low_limit(), self.high_limit()));
        DayPrices { reference: self.day_reference(), limits }
    }

    /// Shares of a round lot.
    #[must_use]
    pub fn round_lot(&self) -> u32 {
        self.rules().round_lot.max(self.lot_size)
    }

    /// The event with these listing rules and, if the rules have them, these prices.
    #[doc(hidden)]
    #[must_use]
    pub fn with_rules(self, rules: ListingRules, day: DayPrices) -> Self {
        let day = if rules.has_day_prices() { day } else { DayPrices::default() };
        let (lowest, highest) = day.limits.unwrap_or_default();
        self.with_listing_rules(u64::from_le_bytes(rules.to_bytes()))
            .with_day_reference(day.reference)
            .with_low_limit(lowest)
            .with_high_limit(highest)
    }
}

/// The longest name of an instrument, in bytes of UTF-8.
pub const NAME_BYTES_MAX: usize = 144;

/// A name as records store it, padded with spaces. `None` if it is too long, or has a control
/// character or a line break.
#[must_use]
pub fn pad_name(name: &str) -> Option<[u8; NAME_BYTES_MAX]> {
    let mut padded = [b' '; NAME_BYTES_MAX];
    padded.get_mut(..name.len())?.copy_from_slice(name.as_bytes());
    name_in(&padded).map(|_| padded)
}

/// The name in a record, without its padding. `None` if [`pad_name`] makes no such bytes.
#[must_use]
pub fn name_in(padded: &[u8]) -> Option<&str> {
    let name = str::from_utf8(padded).ok()?.trim_end_matches(' ');
    let breaks = |letter: char| letter.is_control() || matches!(letter, '\u{2028}' | '\u{2029}');
    (!name.contains(breaks)).then_some(name)
}
