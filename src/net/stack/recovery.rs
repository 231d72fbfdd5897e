//! Retransmits a connection's last segment earlier than the TCP engine would.
//!
//! The engine's retransmission timeout starts at the last acknowledgment, and delayed
//! acknowledgments also make it longer. So the loss of a last segment could delay a nearby peer by
//! 90 ms or more. Therefore, 50 ms after a segment was sent for the first time (a tail loss probe,
//! RFC 8985 7), the connection's clock is advanced to the engine's own deadline. The engine still
//! decides what to send and how the timeout backs off.

use rialto_protocol::types::Nanos;
use smoltcp::time::{Duration, Instant};

use super::clock::{engine_time, real_time};

/// A connection's clock, and what is known about the distance to its peer.
#[derive(Clone, Copy, Debug)]
pub(super) struct Recovery {
    /// How far the connection's clock was advanced, in the engine's time.
    ahead: Duration,
    /// When to advance the clock next, unless everything is acknowledged by then.
    pub(super) probe_at: Nanos,
    /// When the last SYN|ACK was sent, and how many were.
    answered_at: Nanos,
    answers: u8,
    /// Whether the round trip is so short that an acknowledgment would have arrived before the
    /// probe.
    near: bool,
}

/// Time from a new segment to the probe: more than a kernel's 40 ms delayed ACK and the round trip.
const PROBE_AFTER: Nanos = Nanos::from_millis(50);
/// The longest round trip to a near peer. For others only the engine's timeout applies, because
/// probes would repeat segments that are not lost.
const NEAR: Nanos = Nanos::from_millis(8);
/// Most SYN|ACKs in one handshake. A genuine peer that gets none repeats its request after a
/// second. A host whose address was forged gets no more than this.
pub(super) const SYN_ACKS_MAX: u8 = 2;

impl Default for Recovery {
    fn default() -> Self {
        Self {
            ahead: Duration::ZERO,
            probe_at: Nanos::MAX,
            answered_at: Nanos::ZERO,
            answers: 0,
            near: false,
        }
    }
}

impl Recovery {
    /// The engine's time for this connection.
    pub(super) fn engine_time(&self, now: Nanos) -> Instant {
        engine_time(now) + self.ahead
    }

    /// The real time at which the connection's clock shows `instant`.
    pub(super) fn real_time(&self, instant: Instant) -> Nanos {
        real_time(instant - self.ahead)
    }

    /// Notes that a SYN|ACK was sent.
    pub(super) fn answered(&mut self, now: Nanos) {
        self.answered_at = now;
        self.answers = self.answers.saturating_add(1);
    }

    /// Whether another SYN|ACK may be sent.
    pub(super) fn may_answer(&self) -> bool {
        self.answers < SYN_ACKS_MAX
    }

    /// Notes that the peer has finished the handshake.
    pub(super) fn established(&mut self, now: Nanos) {
        self.near = now.since(self.answered_at) <= NEAR;
    }

    /// Notes that a segment was sent for the first time.
    pub(super) fn sent(&mut self, now: Nanos) {
        if self.near {
            self.probe_at = now.after(PROBE_AFTER);
        }
    }

    /// Advances the clock to `deadline`, at which the engine retransmits what is not acknowledged.
    /// Returns whether the clock had to be advanced.
    pub(super) fn probe(&mut self, now: Nanos, deadline: Option<Instant>) -> bool {
        self.probe_at = Nanos::MAX;
        let Some(deadline) = deadline.filter(|&at| at > self.engine_time(now)) else {
            return false;
        };
        self.ahead += deadline - self.engine_time(now);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Nanos = Nanos::from_secs(5);

    #[test]
    fn a_probe_advances_the_clock_to_the_deadline() {
        let mut recovery = Recovery::default();
        let deadline = engine_time(NOW) + Duration::from_secs(4);
        assert!(recovery.probe(NOW, Some(deadline)));
        assert_eq!(recovery.engine_time(NOW), deadline);
        assert_eq!(recovery.real_time(deadline + Duration::from_secs(1)), NOW.after(PROBE_AFTER));
        assert!(!recovery.probe(NOW, Some(deadline)), "the deadline has passed already");
        assert!(!recovery.probe(NOW, None));
    }

    #[test]
    fn only_a_near_peer_is_probed() {
        for (millis, probe_at) in [(1, NOW.after(PROBE_AFTER)), (80, Nanos::MAX)] {
            let mut recovery = Recovery::default();
            recovery.answered(NOW);
            recovery.established(NOW.after(Nanos::from_millis(millis)));
            recovery.sent(NOW);
            assert_eq!(recovery.probe_at, probe_at);
        }
    }
}
