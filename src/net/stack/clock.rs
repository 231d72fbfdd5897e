//! smoltcp's clock, which runs faster than real time.
//!
//! smoltcp's timers are made for the Internet: it never retransmits before one second. On an
//! exchange's segment, the loss of the last segment would delay a participant that long. So
//! smoltcp gets a clock that runs [`SCALE`] times as fast, which gives its timers these real
//! durations:
//!
//! | timer | smoltcp | real |
//! |---|---|---|
//! | shortest and first retransmission timeout | 1 s | 50 ms, above a kernel's 40 ms delayed ACK |
//! | longest retransmission timeout | 60 s | 3 s |
//! | `TIME_WAIT` | 10 s | 500 ms |
//! | probe of a window that is already closed when bytes are queued | at once | at once |
//! | probe of a window that closes with bytes queued | retransmission timeout | 50 ms or more |
//! | further probes | twice as long each, up to 60 s | up to 3 s |
//! | interval between challenge ACKs | 1 s | 50 ms |
//! | delayed ACK | set to 200 ms | 10 ms |
//!
//! `recovery` repairs most losses before a timeout.

use rialto_protocol::types::Nanos;
use smoltcp::time::{Duration, Instant};

/// How many times faster than real time smoltcp's clock runs.
const SCALE: u64 = 20;
const _: () =
    assert!(1_000_u64.is_multiple_of(SCALE), "smoltcp's microsecond is whole nanoseconds");

/// How long smoltcp delays an ACK, by its clock. In real time these are 10 ms, in which data can
/// be sent along with the ACK.
pub(super) const ACK_DELAY: Duration = Duration::from_millis(10 * SCALE);

/// smoltcp's longest retransmission timeout, by its clock.
pub(super) const TIMEOUT_MAX: Duration = Duration::from_secs(60);

/// smoltcp's time at `now`.
pub(super) fn smoltcp_time(now: Nanos) -> Instant {
    let micros = now.0 / 1_000 * SCALE;
    Instant::from_micros(i64::try_from(micros).unwrap_or(i64::MAX))
}

/// The real time at which smoltcp's clock shows `instant`.
pub(super) fn real_time(instant: Instant) -> Nanos {
    let micros = u64::try_from(instant.total_micros()).unwrap_or(0);
    Nanos(micros.saturating_mul(1_000 / SCALE))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_of_smoltcp_lasts_fifty_milliseconds() {
        // A client host may count from 1970.
        for now in [7, 1_800_000_000].map(Nanos::from_secs) {
            let deadline = smoltcp_time(now) + Duration::from_secs(1);
            assert_eq!(real_time(deadline).since(now), Nanos::from_millis(50));
        }
    }
}
