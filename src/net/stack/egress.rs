//! Runs the timers of connections, and sends their segments in turn.

use rialto_protocol::types::Nanos;

use super::connection::Phase;
use super::{LINGER, Stack};
use crate::device::Device;

/// Segments that one connection sends in its turn.
pub(super) const EGRESS_SEGMENTS_PER_TURN_MAX: usize = 32;
/// Segments that all connections together send in one flush.
pub(super) const EGRESS_SEGMENTS_PER_CYCLE_MAX: usize = 256;
/// Timers handled in one duty cycle. Few, so that many timers at once do not delay received frames.
pub(super) const TIMERS_MAX: usize = 64;

/// The timer of a tail loss probe that a connection has just started.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProbeTimer {
    slot: u32,
    probe_at: Nanos,
}

impl<D: Device> Stack<D> {
    /// Advances the clock, which shows the start of a duty cycle. Segments may have left at the end
    /// of the last one, so their probe timers start only now.
    pub(super) fn advance_clock(&mut self, now: Nanos) {
        let before = self.clock.now();
        self.clock.advance(now);
        let cycle = self.clock.now().since(before);
        while cycle > Nanos::ZERO
            && let Some(ProbeTimer { slot, probe_at }) = self.just_sent.pop()
        {
            let recovery = &mut self.connections[slot as usize].recovery;
            recovery.probe_at = recovery.probe_at.max(probe_at.after(cycle));
        }
    }

    /// Handles the connections whose timers are due. Returns their number.
    pub(super) fn run_timers(&mut self) -> usize {
        let mut work = 0;
        while work < TIMERS_MAX
            && let Some(slot) = self.timers.due(self.clock.now())
        {
            work += 1;
            self.counters.visits += 1;
            let now = self.clock.now();
            let connection = &mut self.connections[slot as usize];
            if connection.deadline <= now {
                // A peer that never finished its handshake may not exist, so nothing is sent.
                let half_open = connection.phase == Phase::HalfOpen;
                self.counters.half_open_expired += u64::from(half_open);
                if half_open || connection.is_finished() {
                    self.release(slot);
                    continue;
                }
                self.counters.linger_expired += 1;
                // Keep the slot a little longer, so that the reset can be sent. It needs no answer.
                connection.abort(now.after(LINGER));
            }
            // Often the timer's cause is gone meanwhile, and there is nothing to send.
            self.refresh(slot);
        }
        work
    }

    /// Asks for a retransmission of what is not acknowledged.
    fn probe(&mut self, slot: u32) {
        let now = self.clock.now();
        let connection = &mut self.connections[slot as usize];
        connection.recovery.probe_at = Nanos::MAX;
        if connection.awaits_acknowledgment()
            && connection.recovery.probe(connection.progress.next(), now)
        {
            self.counters.tail_probes += 1;
        }
    }

    /// Sends for the connections that have something to send, in turn, until the device is full or
    /// the cycle's bound is reached. The remaining connections are the first in the next cycle.
    pub(super) fn egress(&mut self) -> usize {
        let mut left = EGRESS_SEGMENTS_PER_CYCLE_MAX;
        for _ in 0..self.dirty.len() {
            if left == 0 || !self.has_room(1) {
                self.counters.egress_cut += 1;
                break;
            }
            let Some(slot) = self.dirty.pop_front() else { break };
            let connection = &mut self.connections[slot as usize];
            connection.dirty = false;
            self.counters.visits += 1;
            if connection.phase == Phase::Free {
                continue;
            }
            let sent = self.take_turn(slot, EGRESS_SEGMENTS_PER_TURN_MAX.min(left));
            // A turn without a segment also counts, because it takes time.
            left -= sent.max(1);
            self.refresh_lazily(slot);
        }
        EGRESS_SEGMENTS_PER_CYCLE_MAX - left
    }

    /// One connection's turn: a probe if that is due, and up to `most` segments. Returns their
    /// number.
    #[inline]
    fn take_turn(&mut self, slot: u32, most: usize) -> usize {
        let old_probe_at = self.connections[slot as usize].recovery.probe_at;
        // Not before the device was drained, because the ACK may be among its frames.
        if old_probe_at <= self.drained_at {
            self.probe(slot);
        }
        let sent = self.send_segments(slot, most);

        // `advance_clock` moves a new probe timer by the rest of this duty cycle.
        let recovery = &self.connections[slot as usize].recovery;
        let probe_at = recovery.probe_at;
        let is_new_timer =
            recovery.is_armed() && probe_at != old_probe_at && probe_at != Nanos::MAX;
        if is_new_timer && self.just_sent.len() < self.just_sent.capacity() {
            self.just_sent.push(ProbeTimer { slot, probe_at });
        }
        sent
    }

    /// Sends up to `most` segments of one connection.
    fn send_segments(&mut self, slot: u32, most: usize) -> usize {
        // smoltcp drops a retransmission that it cannot hand over, so it is only called when the
        // device has room.
        for sent in 0..most {
            if !self.has_room(1) {
                return sent;
            }
            let before = self.connections[slot as usize].progress;
            if !self.connections[slot as usize].may_send() || !self.send_segment(slot) {
                return sent;
            }
            // If that was the last new byte, another call of smoltcp would find nothing to send.
            let connection = &self.connections[slot as usize];
            if connection.progress.has_advanced(&before) && connection.has_sent_all() {
                return sent + 1;
            }
        }
        most
    }
}
