//! Converts timestamps of a device's clock to [`Instant`]s, the times of this host's monotonic
//! clock.
//!
//! The length of a tick is measured, and measured again every second. If the device's clock is set
//! or steered (by PTP), conversions are wrong until the next measurement.

use std::time::{Duration, Instant};

/// Measures the rate of a device's clock and converts its timestamps.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DeviceClock {
    /// The reading at which the current measurement started.
    first: Option<Reading>,
}

/// The device's clock at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Reading {
    /// The clock's value, in ticks.
    pub(crate) ticks: u64,
    /// When the clock was read.
    pub(crate) at: Instant,
}

/// The shortest measurement. A reading takes about a microsecond, a ten thousandth of this.
const KNOWN_AFTER: Duration = Duration::from_millis(10);
/// After this time a new measurement starts.
const MEASURED_FOR: Duration = Duration::from_secs(1);

impl DeviceClock {
    /// The time of `stamp`, given a reading of the clock `now`. `None` if the measurement is still
    /// too short, or if the timestamp is from before its start or after `now`.
    pub(crate) fn arrival(&mut self, stamp: u64, now: Reading) -> Option<Instant> {
        let first = *self.first.get_or_insert(now);
        let measured = now.at.saturating_duration_since(first.at);
        if measured > MEASURED_FOR {
            self.first = Some(now);
        }
        let ticks = now.ticks.checked_sub(first.ticks).filter(|_| measured >= KNOWN_AFTER)?;
        let ago = now.ticks.checked_sub(stamp).filter(|&ago| ago <= ticks)?;
        let nanos = u128::from(ago) * measured.as_nanos() / u128::from(ticks.max(1));
        now.at.checked_sub(Duration::from_nanos(u64::try_from(nanos).ok()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A reading of a clock with 156.25 MHz, as NICs have, `nanos` after it showed `from`.
    fn reading(start: Instant, from: u64, nanos: u64) -> Reading {
        Reading { ticks: from + nanos * 5 / 32, at: start + Duration::from_nanos(nanos) }
    }

    #[test]
    fn a_timestamp_is_converted_with_the_measured_rate() {
        let (mut clock, start) = (DeviceClock::default(), Instant::now());
        let at = |nanos| reading(start, 1 << 60, nanos);
        assert_eq!(clock.arrival(at(0).ticks, at(0)), None, "the measurement just started");
        assert_eq!(
            clock.arrival(at(9_999_000).ticks, at(9_999_999)),
            None,
            "the measurement is too short"
        );
        let stamped = at(10_000_000);
        assert_eq!(clock.arrival(stamped.ticks, at(10_000_320)), Some(stamped.at));
        assert_eq!(clock.arrival(stamped.ticks, at(900_000_000)), Some(stamped.at));
    }

    #[test]
    fn timestamps_before_the_measurement_or_in_the_future_are_not_converted() {
        let (mut clock, start) = (DeviceClock::default(), Instant::now());
        let at = |nanos| reading(start, 1_000, nanos);
        clock.arrival(0, at(0));
        assert_eq!(clock.arrival(at(20_000_064).ticks, at(20_000_000)), None);
        assert_eq!(clock.arrival(999, at(20_000_000)), None);
        assert_eq!(clock.arrival(1_000, at(20_000_000)), Some(start));
    }

    #[test]
    fn a_clock_that_was_set_is_usable_after_the_next_measurement() {
        let (mut clock, start) = (DeviceClock::default(), Instant::now());
        clock.arrival(0, reading(start, 1 << 40, 0));
        let set = |nanos| reading(start, 77, nanos);
        let early = set(500_000_000);
        assert_eq!(clock.arrival(early.ticks, set(500_000_100)), None, "the clock was set back");
        assert_eq!(clock.arrival(0, set(1_000_000_320)), None, "a new measurement starts here");
        let stamped = set(1_020_000_000);
        assert_eq!(clock.arrival(stamped.ticks, set(1_020_000_640)), Some(stamped.at));
    }

    #[test]
    fn a_clock_that_stands_still_is_handled() {
        let (mut clock, start) = (DeviceClock::default(), Instant::now());
        let at = |millis| Reading { ticks: 5, at: start + Duration::from_millis(millis) };
        clock.arrival(5, at(0));
        assert_eq!(clock.arrival(5, at(20)), Some(at(20).at));
        assert_eq!(clock.arrival(4, at(20)), None);
    }
}
