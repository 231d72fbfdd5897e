//! Token buckets: rate limits with bursts.
//!
//! A limit stores a single time (generic cell rate algorithm), and a refusal does not change it.

use rialto_protocol::types::Nanos;

/// A rate and a burst, which any number of limits can share.
#[derive(Clone, Copy, Debug)]
pub struct Rate {
    interval: Nanos,
    burst: Nanos,
}

/// A limit that grants a burst at once and a rate over time.
#[derive(Clone, Copy, Debug)]
pub struct RateLimit {
    rate: Rate,
    /// The time at which the limit is as full as if nothing had been granted.
    paid: Nanos,
}

impl Rate {
    /// Grants `per_second` units per second, and up to `burst` at once.
    ///
    /// # Panics
    /// If `per_second` is zero.
    #[must_use]
    pub const fn new(per_second: u64, burst: u64) -> Self {
        let interval = Nanos(Nanos::SECOND.0 / per_second);
        Self { interval, burst: Nanos(interval.0 * burst) }
    }

    /// Takes one unit if the limit has room; returns whether it had. `paid` is the limit's state:
    /// the time at which all units granted so far are paid for.
    pub fn take(&self, paid: &mut Nanos, now: Nanos) -> bool {
        let next = (*paid).max(now).after(self.interval);
        let granted = next.since(now) <= self.burst;
        if granted {
            *paid = next;
        }
        granted
    }

    /// How many units of the burst are used up at `now`, a partly refilled one included.
    #[must_use]
    pub fn used(&self, paid: Nanos, now: Nanos) -> u64 {
        paid.0.saturating_sub(now.0).div_ceil(self.interval.0.max(1))
    }
}

impl RateLimit {
    /// The requests of a firm that is stopped, at one gateway.
    pub const STOPPED_FIRM: Self = Self::new(10, 1_000);

    /// Grants `per_second` units per second, and up to `burst` at once.
    ///
    /// # Panics
    /// If `per_second` is zero.
    #[must_use]
    pub const fn new(per_second: u64, burst: u64) -> Self {
        Self { rate: Rate::new(per_second, burst), paid: Nanos::ZERO }
    }

    /// Takes one unit if the limit has room; returns whether it had.
    pub fn take(&mut self, now: Nanos) -> bool {
        self.rate.take(&mut self.paid, now)
    }

    /// Whether [`RateLimit::take`] would grant a unit now.
    #[must_use]
    pub fn has_room(&self, now: Nanos) -> bool {
        self.rate.take(&mut { self.paid }, now)
    }

    /// Counts `count` units that were used without asking. If the limit had no room for them, later
    /// units wait longer.
    pub fn spend(&mut self, count: u64, now: Nanos) {
        let cost = Nanos(self.rate.interval.0.saturating_mul(count));
        self.paid = self.paid.max(now).after(cost);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_is_granted_and_then_the_rate() {
        let mut limit = RateLimit::new(1_000, 5);
        let granted = |limit: &mut RateLimit, now| (0..20).filter(|_| limit.take(now)).count();
        assert_eq!(granted(&mut limit, Nanos::SECOND), 5);
        let later = Nanos::SECOND.after(Nanos::from_millis(2));
        assert_eq!(granted(&mut limit, later), 2);
        assert_eq!(granted(&mut limit, Nanos::from_secs(9)), 5);
    }
}
