//! Candles: prices and volume of the trades in an interval, computed with integers only.

use std::fmt;
use std::str::FromStr;

use rialto_protocol::types::{MatchNumber, Nanos, Price, Quantity};
use serde::{Deserialize, Serialize};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The trades of an interval, from its start up to but not including its end, by log time. The
/// [`Resolution`] gives the interval's length. Prices have the decimals of the instrument.
///
/// The candle files have the same layout, see `docs/reference/formats/candles.md`.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    FromBytes,
    IntoBytes,
    KnownLayout,
    Immutable,
    Serialize,
    Deserialize,
)]
#[repr(C, align(16))]
pub struct Candle {
    /// The sum of price times shares. Divided by the volume, it gives the average price per share.
    pub value: u128,
    /// Start of the interval; for a trading day, its local midnight.
    pub time: Nanos,
    /// The price of the first trade.
    pub open: Price,
    /// The highest price.
    pub high: Price,
    /// The lowest price.
    pub low: Price,
    /// The price of the last trade.
    pub close: Price,
    /// Number of shares traded.
    pub volume: u64,
    /// Number of trades.
    pub trades: u64,
    /// Where to begin reading the log for the candle's trades: at most the match number of its
    /// first trade, and higher than the match numbers of all trades before the interval.
    pub(super) first: MatchNumber,
}

const _: () = assert!(size_of::<Candle>() == 80);

/// Length of the interval of a candle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resolution {
    /// `1s`
    Second,
    /// `1m`
    Minute,
    /// `5m`
    FiveMinutes,
    /// `15m`
    QuarterHour,
    /// `30m`
    HalfHour,
    /// `1h`
    Hour,
    /// `1d`: a trading day, of whatever length.
    Day,
}

/// A resolution that no candles have.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no candles of {0:?}; there are 1s, 1m, 5m, 15m, 30m, 1h and 1d")]
pub struct UnknownResolution(String);

impl Candle {
    /// Creates a candle without trades.
    pub(super) fn empty(time: Nanos, first: MatchNumber) -> Self {
        Self { time, first, ..Self::default() }
    }

    /// Whether the candle has no trades. Such a candle is not shown.
    pub(super) const fn is_empty(&self) -> bool {
        self.trades == 0
    }

    /// Adds the next trade.
    pub(super) fn add(&mut self, price: Price, quantity: Quantity) {
        let shares = u64::from(quantity.0);
        self.join(&Self {
            value: u128::from(price.0) * u128::from(shares),
            open: price,
            high: price,
            low: price,
            close: price,
            volume: shares,
            trades: 1,
            ..*self
        });
    }

    /// Adds the trades of a later candle.
    pub(super) fn join(&mut self, later: &Self) {
        if later.is_empty() {
            return;
        }
        if self.is_empty() {
            self.open = later.open;
            self.high = later.high;
            self.low = later.low;
        }
        self.high = self.high.max(later.high);
        self.low = self.low.min(later.low);
        self.close = later.close;
        // Candles may come from a file, and any number of them are joined.
        self.value = self.value.saturating_add(later.value);
        self.volume = self.volume.saturating_add(later.volume);
        self.trades = self.trades.saturating_add(later.trades);
    }
}

impl Resolution {
    /// Every resolution, the finest first.
    pub const ALL: [Self; 7] = [
        Self::Second,
        Self::Minute,
        Self::FiveMinutes,
        Self::QuarterHour,
        Self::HalfHour,
        Self::Hour,
        Self::Day,
    ];

    /// The resolution's name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Second => "1s",
            Self::Minute => "1m",
            Self::FiveMinutes => "5m",
            Self::QuarterHour => "15m",
            Self::HalfHour => "30m",
            Self::Hour => "1h",
            Self::Day => "1d",
        }
    }

    /// Length of the interval; `None` for a trading day, which has no fixed length.
    #[must_use]
    pub const fn span(self) -> Option<Nanos> {
        Some(Nanos::from_secs(match self {
            Self::Second => 1,
            Self::Minute => 60,
            Self::FiveMinutes => 5 * 60,
            Self::QuarterHour => 15 * 60,
            Self::HalfHour => 30 * 60,
            Self::Hour => 60 * 60,
            Self::Day => return None,
        }))
    }

    /// Start of the interval that contains `time`: a whole number of intervals since 1970. Panics
    /// for days.
    pub(super) fn start_of(self, time: Nanos) -> Nanos {
        let span = self.span().expect("a day has no fixed length");
        Nanos(time.0 - time.0 % span.0)
    }
}

impl fmt::Display for Resolution {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Resolution {
    type Err = UnknownResolution;

    fn from_str(text: &str) -> Result<Self, UnknownResolution> {
        let known = Self::ALL.into_iter().find(|resolution| resolution.name() == text);
        known.ok_or_else(|| UnknownResolution(text.to_owned()))
    }
}

/// Joins candles, given in time order, into coarser ones. Intervals without trades get no candle.
pub(super) fn join_all(
    candles: impl IntoIterator<Item = Candle>,
    resolution: Resolution,
) -> Vec<Candle> {
    let mut joined: Vec<Candle> = Vec::new();
    for candle in candles.into_iter().filter(|candle| !candle.is_empty()) {
        let time = resolution.start_of(candle.time);
        match joined.last_mut() {
            Some(last) if last.time == time => last.join(&candle),
            _ => joined.push(Candle { time, ..candle }),
        }
    }
    joined
}

#[cfg(test)]
mod tests {
    use super::*;

    fn candle(time: u64, trades: &[(u64, u32)]) -> Candle {
        let mut candle = Candle::empty(Nanos::from_secs(time), MatchNumber(time));
        for &(price, quantity) in trades {
            candle.add(Price(price), Quantity(quantity));
        }
        candle
    }

    #[test]
    fn a_candle_has_the_first_highest_lowest_and_last_price() {
        let candle = candle(7, &[(100, 5), (103, 1), (98, 2), (101, 4)]);
        let prices = [candle.open, candle.high, candle.low, candle.close].map(|price| price.0);
        assert_eq!(prices, [100, 103, 98, 101]);
        assert_eq!((candle.volume, candle.trades, candle.value), (12, 4, 500 + 103 + 196 + 404));
    }

    #[test]
    fn candles_join_into_longer_intervals_and_empty_intervals_get_none() {
        let seconds = [
            candle(58, &[(1, 1)]),
            candle(59, &[]),
            candle(60, &[(3, 1), (2, 1)]),
            candle(119, &[(5, 1)]),
        ];
        let minutes = join_all(seconds, Resolution::Minute);
        let expected = [candle(0, &[(1, 1)]), candle(60, &[(3, 1), (2, 1), (5, 1)])];
        assert_eq!(minutes.len(), 2);
        for (minute, expected) in minutes.into_iter().zip(expected) {
            assert_eq!(Candle { first: expected.first, ..minute }, expected);
        }
        assert_eq!(join_all([candle(7_300, &[(1, 1)])], Resolution::Hour)[0].time.second(), 7_200);
    }

    #[test]
    fn resolutions_parse_from_their_own_names_only() {
        for resolution in Resolution::ALL {
            assert_eq!(resolution.to_string().parse(), Ok(resolution));
        }
        let error = "2m".parse::<Resolution>().unwrap_err().to_string();
        assert_eq!(error, "no candles of \"2m\"; there are 1s, 1m, 5m, 15m, 30m, 1h and 1d");
    }
}
