//! The clocks of a node.
//!
//! Everything that waits uses steady time: timers of stages, elections, and the detection of
//! stalls. The system's clock can be set at any moment. It only determines the time towards which
//! [`LogClock`](super::LogClock) is adjusted.

use std::sync::LazyLock;
use std::time::{SystemTime, UNIX_EPOCH};

use rialto_protocol::types::Nanos;

use crate::sys::clock::since_boot;

/// The time since boot and the system's clock, both read at the first call in this process.
static START: LazyLock<(Nanos, Nanos)> = LazyLock::new(|| (since_boot(), real_time()));

/// Steady time: the system's clock at the start of this process, plus the time that has passed
/// since. It never jumps, continues while the machine sleeps, and is the same in all threads.
#[must_use]
pub fn steady_time() -> Nanos {
    let (boot, real) = *START;
    real.after(since_boot().since(boot))
}

/// The system's clock, which may jump. Only for code that needs a single timestamp; stages get the
/// time as an argument.
#[must_use]
pub fn real_time() -> Nanos {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Nanos(u64::try_from(since_epoch.as_nanos()).unwrap_or(u64::MAX))
}

/// The system's clock, extrapolated from its last reading with steady time.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemClock {
    /// Difference between the system's clock and steady time.
    ahead: i64,
    /// When the clock is read next.
    read_at: Nanos,
}

/// Interval between readings. In between, the clock runs as fast as steady time unless it is set,
/// because both have the same oscillator and the same rate corrections.
const READ_INTERVAL: Nanos = Nanos::from_millis(100);

impl SystemClock {
    /// A clock that always equals steady time.
    pub const STEADY: Self = Self { ahead: 0, read_at: Nanos::MAX };

    /// The time of the system's clock at the steady time `now`.
    #[inline]
    pub fn at(&mut self, now: Nanos) -> Nanos {
        if now >= self.read_at {
            self.read_at = now.after(READ_INTERVAL);
            self.ahead = ahead();
        }
        Nanos(now.0.saturating_add_signed(self.ahead))
    }
}

/// Difference between the system's clock and steady time. The fastest of several readings counts,
/// because an interruption in the middle of a reading would add to the difference.
#[cold]
fn ahead() -> i64 {
    let readings = [(); 3].map(|()| {
        let before = steady_time();
        let real = real_time();
        let after = steady_time();
        (after.since(before), real.0.wrapping_sub(before.0).cast_signed())
    });
    readings.into_iter().min().map_or(0, |(_, ahead)| ahead)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_systems_clock_advances_with_steady_time_between_readings() {
        let mut clock = SystemClock::default();
        let now = steady_time();
        let read = clock.at(now);
        let later = now.after(Nanos(READ_INTERVAL.0 - 1));
        assert_eq!(clock.at(later).since(read), later.since(now));
    }
}
