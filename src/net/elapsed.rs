//! Time since a transport was created. It never goes back, even if the caller's clock does.
//!
//! Reads no clock: the caller passes the time.

use rialto_protocol::types::Nanos;

/// The time in which deadlines are expressed. It starts at one second, because some users treat
/// zero as "at once".
#[derive(Clone, Copy, Debug)]
pub(super) struct Elapsed {
    seen: Option<Nanos>,
    now: Nanos,
}

/// The largest step. After a longer stall, or a jump of the caller's clock, timers run late instead
/// of all at once.
const STEP_MAX: Nanos = Nanos::SECOND;

impl Elapsed {
    pub(super) const fn new() -> Self {
        Self { seen: None, now: Nanos::SECOND }
    }

    /// Advances to `now`, the time of the caller's clock.
    #[inline]
    pub(super) fn advance(&mut self, now: Nanos) {
        let step = now.since(self.seen.unwrap_or(now)).min(STEP_MAX);
        self.now = self.now.after(step);
        self.seen = Some(now);
    }

    pub(super) const fn now(&self) -> Nanos {
        self.now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elapsed_time_never_goes_back_or_jumps_far_ahead() {
        let mut elapsed = Elapsed::new();
        let mut after = |secs| {
            elapsed.advance(Nanos::from_millis(secs));
            elapsed.now().since(Nanos::SECOND)
        };
        assert_eq!(after(5_000_000), Nanos::ZERO);
        assert_eq!(after(5_000_003), Nanos::from_millis(3));
        assert_eq!(after(1), Nanos::from_millis(3));
        assert_eq!(after(2), Nanos::from_millis(4));
        assert_eq!(after(9_000_000), Nanos::from_millis(1_004));
    }
}
