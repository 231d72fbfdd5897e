//! Passes a connection's segments to and from smoltcp, and makes smoltcp follow the
//! decisions of `recovery`.
//!
//! smoltcp has no calls for that, so it gets the input to which any TCP responds as wanted:
//!
//! | wanted | input |
//! |---|---|
//! | retransmit the oldest segment | three duplicate ACKs |
//! | retransmit everything | a time after its timeout |
//! | keep to a congestion window | an ACK with that window |
//! | accept an ACK from the edge of the receive window | that ACK from within the window |
//!
//! These ACKs never acknowledge more than the peer has, so a wrong decision cannot lose a byte.

use std::net::SocketAddrV4;

use smoltcp::iface::PollResult;
use smoltcp::socket::tcp::State;

use super::Stack;
use super::connection::Phase;
use super::phy_adapter::{PhyAdapter, Unanswered};
use super::recovery::Retransmit;
use crate::device::Device;
use crate::ethernet::MacAddress;
use crate::tcp::{Acknowledgment, bare_ack, has_right_checksum, is_before};

impl<D: Device> Stack<D> {
    /// Passes a packet to smoltcp, which may answer it.
    pub(super) fn pass_to_smoltcp(&mut self, slot: u32, packet: &[u8]) {
        let connection = &mut self.connections[slot as usize];
        let mut adapter = PhyAdapter::with(&mut self.device, connection.neighbour, packet)
            .noting(&mut connection.progress);
        let time = connection.recovery.smoltcp_time(self.clock.now());
        self.interface.poll_ingress_single(time, &mut adapter, &mut connection.sockets);
    }

    /// Passes `packet` with the peer's `segment` to smoltcp, and learns from it about the path.
    pub(super) fn receive_segment(
        &mut self,
        slot: u32,
        from: MacAddress,
        packet: &[u8],
        segment: &[u8],
    ) {
        let Some(ack) = Acknowledgment::parse(segment) else { return };
        if self.connections[slot as usize].neighbour != from {
            self.follow_peer(slot, from, packet, &ack);
        }
        // smoltcp does not tell what it has accepted, but the change of its queues does.
        let before = self.connections[slot as usize].queues();
        if ack.is_bare && ack.sequence != self.connections[slot as usize].recovery.rcv_nxt {
            self.pass_ack_after_gap(slot, packet, &ack);
        } else {
            self.pass_to_smoltcp(slot, packet);
        }
        let connection = &mut self.connections[slot as usize];
        let after = connection.queues();
        let received = after.unread.saturating_sub(before.unread);
        let acknowledged = before.unacknowledged.saturating_sub(after.unacknowledged);

        if connection.recovery.lift_limit() {
            connection.socket_mut().set_nagle_enabled(false);
        }
        let now = self.clock.now();
        let snd_nxt = connection.progress.next();
        let recovery = &mut connection.recovery;
        recovery.rcv_nxt = recovery.rcv_nxt.wrapping_add(received);
        if !ack.is_bare && is_before(recovery.rcv_nxt, ack.sequence) {
            // Data after a gap: the peer has to retransmit.
            connection.retransmissions = connection.retransmissions.saturating_add(1);
        }
        if acknowledged > 0 {
            recovery.advanced(acknowledged, snd_nxt, now);
        }

        // Only an ACK of exactly the oldest unacknowledged byte can be a sign of a loss.
        if ack.number != recovery.snd_una {
            return;
        }
        let old_window = std::mem::replace(&mut recovery.window, ack.window);
        let is_duplicate = ack.is_bare
            && after.unacknowledged == before.unacknowledged
            && ack.window == old_window
            && old_window > 0
            && recovery.in_flight(snd_nxt) > 0;
        if is_duplicate || ack.has_options() {
            recovery.detect_loss(&ack, is_duplicate, snd_nxt, now);
        }
        if is_duplicate {
            self.reset_duplicates(slot);
        }
    }

    /// Passes on a bare ACK whose sequence number is not the expected one.
    ///
    /// A peer that has filled the receive window and lost a segment sends its ACKs from the
    /// window's right edge. Linux accepts those. smoltcp does not, and would send nothing new until
    /// the gap is closed.
    #[cold]
    fn pass_ack_after_gap(&mut self, slot: u32, packet: &[u8], ack: &Acknowledgment<'_>) {
        let connection = &self.connections[slot as usize];
        let socket = connection.socket();
        let rcv_nxt = connection.recovery.rcv_nxt;
        let room = socket.recv_capacity() - socket.recv_queue();
        // The new packet gets a new checksum, so that of the old one is verified here.
        let is_acceptable = matches!(socket.state(), State::Established | State::FinWait1)
            && ack.sequence.wrapping_sub(rcv_nxt) as usize <= room
            && has_right_checksum(packet);
        if !is_acceptable {
            return self.pass_to_smoltcp(slot, packet);
        }
        let ours = SocketAddrV4::new(self.config.address, self.config.listen_port);
        let within_window = bare_ack(connection.peer, ours, rcv_nxt, ack.number, ack.window);
        self.pass_to_smoltcp(slot, &within_window);
    }

    /// Lets smoltcp send one segment, for which the device must have room. Returns whether it
    /// had one.
    pub(super) fn send_segment(&mut self, slot: u32) -> bool {
        let is_recovering = self.connections[slot as usize].recovery.is_armed();
        let wants_retransmission = is_recovering && self.apply_recovery(slot);
        let now = self.clock.now();
        let connection = &mut self.connections[slot as usize];
        let time = connection.recovery.smoltcp_time(now);
        let before = connection.progress;
        let mut adapter =
            PhyAdapter::to(&mut self.device, connection.neighbour).noting(&mut connection.progress);
        if self.interface.poll_egress(time, &mut adapter, &mut connection.sockets)
            == PollResult::None
        {
            return false;
        }

        // The adapter has noted the segment's sequence numbers, which show what kind it was.
        let progress = &connection.progress;
        let recovery = &mut connection.recovery;
        let repeats = progress.repeats_since(&before);
        self.counters.repeated += u64::from(repeats);
        // Probes of a closed window are no sign of a loss.
        if repeats > 0 && recovery.window > 0 {
            connection.retransmissions = connection.retransmissions.saturating_add(repeats);
        }
        if connection.phase == Phase::HalfOpen {
            recovery.answered(progress.next(), progress.expected(), now);
            return true;
        }
        // A retransmission that `recovery` did not ask for comes from smoltcp's timeout.
        if repeats > 0 && !wants_retransmission {
            recovery.timed_out(before.next(), now);
        }
        if progress.has_advanced(&before) {
            recovery.sent(progress.next(), now);
        }
        true
    }

    /// Prepares smoltcp for its next segment. Returns whether that is to be a retransmission.
    fn apply_recovery(&mut self, slot: u32) -> bool {
        let connection = &mut self.connections[slot as usize];
        let snd_nxt = connection.progress.next();
        let queued = connection.queues().unacknowledged;
        let retransmit = connection.recovery.take_due(queued, snd_nxt, self.clock.now());
        if !connection.awaits_acknowledgment() {
            return false;
        }
        let window = connection.recovery.window;
        match retransmit {
            Some(Retransmit::All) => connection.recovery.expire(),
            Some(Retransmit::Oldest) => {
                self.reset_duplicates(slot);
                self.repeat_ack(slot, &[window; 3]);
            }
            None => {}
        }
        let connection = &mut self.connections[slot as usize];
        if let Some(limit) = connection.recovery.take_limit(queued) {
            // Otherwise the rest of the window would be filled with ever shorter segments.
            connection.socket_mut().set_nagle_enabled(true);
            self.repeat_ack(slot, &[limit]);
        }
        retransmit.is_some()
    }

    /// Resets smoltcp's count of duplicate ACKs by a window update, so that it makes a fast
    /// retransmit when it is asked to, and only then.
    fn reset_duplicates(&mut self, slot: u32) {
        let window = self.connections[slot as usize].recovery.window;
        let other_window = if window == 1 { 2 } else { 1 };
        self.repeat_ack(slot, &[other_window, window]);
    }

    /// Repeats the peer's last ACK to smoltcp, once with each of `windows`.
    #[cold]
    fn repeat_ack(&mut self, slot: u32, windows: &[u16]) {
        let connection = &mut self.connections[slot as usize];
        let has_ended = match connection.socket().state() {
            State::Established | State::FinWait1 => false,
            State::CloseWait | State::Closing => true,
            // In LAST-ACK smoltcp ignores duplicate ACKs, so only its timeout is left.
            _ => return,
        };
        let recovery = &connection.recovery;
        let ours = SocketAddrV4::new(self.config.address, self.config.listen_port);
        // The peer's FIN has taken a sequence number.
        let sequence = recovery.rcv_nxt.wrapping_add(has_ended.into());
        let time = recovery.smoltcp_time(self.clock.now());
        for &window in windows {
            let packet = bare_ack(connection.peer, ours, sequence, recovery.snd_una, window);
            self.interface.poll_ingress_single(
                time,
                &mut Unanswered(&packet),
                &mut connection.sockets,
            );
        }
    }
}
