//! When the orders of a broker are due. They follow the clock, whether or not answers come.

use std::time::Duration;

/// Orders at even intervals, and how many of them are entered or skipped.
#[derive(Clone, Debug)]
pub struct Schedule {
    interval: Duration,
    duration: Duration,
    orders: u64,
    passed: u64,
}

/// A broker that was delayed makes up for at most this much of its schedule.
const CATCH_UP_MAX: Duration = Duration::from_millis(500);

impl Schedule {
    /// The schedule of `rate` orders a second, for this many `seconds`.
    pub fn new(rate: u32, seconds: u32) -> Self {
        Self::of(u64::from(rate) * u64::from(seconds), Duration::from_secs(seconds.into()))
    }

    /// The share of the broker with the number `broker`, from 0, if `brokers` divide the orders.
    #[must_use]
    pub fn share(&self, broker: u64, brokers: u64) -> Self {
        let orders = self.orders / brokers + u64::from(broker < self.orders % brokers);
        Self::of(orders, self.duration)
    }

    fn of(orders: u64, duration: Duration) -> Self {
        let nanos = duration.as_nanos() / u128::from(orders.max(1));
        let interval = Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX).max(1));
        Self { interval, duration, orders, passed: 0 }
    }

    /// The time between two orders.
    pub const fn interval(&self) -> Duration {
        self.interval
    }

    /// Whether all orders have passed, or it is too late for the rest.
    pub fn is_over(&self, elapsed: Duration) -> bool {
        self.passed == self.orders || elapsed > self.duration + CATCH_UP_MAX
    }

    /// The orders that are due and have not passed.
    pub fn backlog(&self, elapsed: Duration) -> u64 {
        self.orders_within(elapsed).min(self.orders).saturating_sub(self.passed)
    }

    /// Skips the orders that are too long overdue, and returns their number.
    pub fn skip_overdue(&mut self, elapsed: Duration) -> u64 {
        let kept = self.orders_within(CATCH_UP_MAX).max(1);
        let skipped = self.backlog(elapsed).saturating_sub(kept);
        self.passed += skipped;
        skipped
    }

    /// Notes that this many orders were entered.
    pub const fn advance(&mut self, entered: u64) {
        self.passed += entered;
    }

    /// The time until the next order is due; zero if it is.
    pub fn until_next(&self, elapsed: Duration) -> Duration {
        let nanos = self.interval.as_nanos() * u128::from(self.passed + 1);
        let due = Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX));
        due.saturating_sub(elapsed)
    }

    fn orders_within(&self, time: Duration) -> u64 {
        u64::try_from(time.as_nanos() / self.interval.as_nanos()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn the_brokers_schedules_add_up_to_the_rate() {
        let all = Schedule::new(20_001, 3);
        assert_eq!((0..8).map(|broker| all.share(broker, 8).orders).sum::<u64>(), 60_003);
        let mut schedule = Schedule::new(20_000, 60).share(0, 8);
        assert_eq!(schedule.backlog(SECOND), 2_500);
        assert_eq!(schedule.backlog(Duration::from_mins(10)), 150_000);
        schedule.advance(2_500);
        assert_eq!(schedule.until_next(SECOND), Duration::from_micros(400));
    }

    #[test]
    fn a_rate_below_one_order_each_is_a_schedule_too() {
        let all = Schedule::new(1, 1);
        assert_eq!((0..8).map(|broker| all.share(broker, 8).orders).sum::<u64>(), 1);
        assert_eq!(all.share(7, 8).backlog(9 * SECOND), 0);
    }

    #[test]
    fn a_delayed_broker_makes_up_for_half_a_second() {
        let mut schedule = Schedule::new(1_000, 60);
        assert_eq!(schedule.skip_overdue(2 * SECOND), 1_500);
        assert_eq!(schedule.backlog(2 * SECOND), 500);
        assert!(!schedule.is_over(60 * SECOND) && schedule.is_over(61 * SECOND));
    }
}
