//! The kernel's clocks: the time since the machine's boot, and how exact the time of day is.

use std::io;
use std::time::Duration;

use rialto_protocol::types::Nanos;
use rustix::time::{ClockId, clock_gettime};

/// The time since the machine's boot. It never steps when the system's clock is set, and includes
/// the time in which the machine was suspended, so that such a gap can be detected.
#[must_use]
#[inline]
pub fn since_boot() -> Nanos {
    read(ClockId::Boottime)
}

#[inline]
pub(super) fn read(clock: ClockId) -> Nanos {
    let time = clock_gettime(clock);
    // Neither field is negative, and 64 bits of nanoseconds last for 584 years.
    let whole_seconds = time.tv_sec.cast_unsigned().wrapping_mul(Nanos::SECOND.0);
    Nanos(whole_seconds.wrapping_add(time.tv_nsec.cast_unsigned()))
}

/// The kernel's opinion of the system clock, which a time service keeps up to date.
#[derive(Clone, Copy, Debug)]
pub struct Synchronisation {
    /// Whether a time service steers the clock.
    pub is_synchronised: bool,
    /// The likely distance from that service's source.
    pub estimated_error: Duration,
    /// A bound of that distance. It grows between two updates, up to 16 s.
    pub maximum_error: Duration,
}

/// Reads the state of the system clock, which needs no privilege.
///
/// # Errors
/// The system call is forbidden.
pub fn synchronisation() -> io::Result<Synchronisation> {
    // SAFETY: the struct has only integers, for which all zeroes are valid.
    let mut state: libc::timex = unsafe { std::mem::zeroed() };
    // SAFETY: `state` is valid for reading and writing. Its `modes` are zero, so nothing is set.
    let result = unsafe { libc::adjtimex(&raw mut state) };
    if result < 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(Synchronisation {
        is_synchronised: result != libc::TIME_ERROR,
        estimated_error: Duration::from_micros(state.esterror.unsigned_abs()),
        maximum_error: Duration::from_micros(state.maxerror.unsigned_abs()),
    })
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;

    #[test]
    fn the_clock_is_as_fast_as_the_monotonic_clock() {
        let (began, start) = (since_boot(), Instant::now());
        while start.elapsed() < Duration::from_millis(2) {}
        assert!(since_boot().since(began) >= Nanos::from_millis(2));
    }
}
