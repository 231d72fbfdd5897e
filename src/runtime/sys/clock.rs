//! A monotonic clock: the time since the machine's boot, including the time in suspend.

use rialto_protocol::types::Nanos;

/// The time since the machine's boot. It never steps when the system's clock is set, and includes
/// the time in which the machine was suspended, so that such a gap can be detected.
#[must_use]
#[inline]
pub fn since_boot() -> Nanos {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: `time` is valid for writing through the call, and the clock is one that every Linux
    // has.
    let result = unsafe { libc::clock_gettime(libc::CLOCK_BOOTTIME, &raw mut time) };
    assert_eq!(result, 0, "CLOCK_BOOTTIME exists since Linux 2.6.39");
    // Neither field is negative, and 64 bits of nanoseconds last for 584 years.
    let whole_seconds = time.tv_sec.cast_unsigned().wrapping_mul(Nanos::SECOND.0);
    Nanos(whole_seconds.wrapping_add(time.tv_nsec.cast_unsigned()))
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    #[test]
    fn the_clock_is_as_fast_as_the_monotonic_clock() {
        let (began, start) = (since_boot(), Instant::now());
        while start.elapsed() < Duration::from_millis(2) {}
        assert!(since_boot().since(began) >= Nanos::from_millis(2));
    }
}
