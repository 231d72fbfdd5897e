//! Keeps TCP and UDP on the path to a peer when a host or the router gets another Ethernet address.
//!
//! Both use one table, which the first frame of a peer seeds and only ARP changes. A connection
//! keeps a copy of its address, so that a segment needs no lookup. It also follows its peer's own
//! segments, which finds hosts that announce nothing.
//!
//! A peer beyond the gateway is answered at the table's address, because a VRRP or HSRP router
//! forwards with its own address, and only the virtual one survives a failover. Such a connection
//! follows its segments only when it has stalled, as it does behind another router.

use std::net::Ipv4Addr;

use super::connection::Phase;
use super::{Stack, send_arp};
use crate::device::Device;
use crate::ethernet::MacAddress;
use crate::tcp::{Acknowledgment, has_right_checksum};

/// Slots compared with the table in one duty cycle. Few, so that ARP packets cannot delay orders.
const SLOTS_PER_CYCLE: usize = 32;

/// The state of following the table.
#[derive(Debug, Default)]
pub(super) struct Following {
    /// The slot compared last, and how many are left since the table last changed.
    slot: u32,
    left: usize,
    /// The sender of the last datagram, whose next ones need no lookup.
    sender: Option<(Ipv4Addr, MacAddress)>,
}

impl<D: Device> Stack<D> {
    /// The host on the segment through which `host` is reached.
    fn next_hop(&self, host: Ipv4Addr) -> Option<Ipv4Addr> {
        if self.neighbours.network().contains(host) { Some(host) } else { self.config.gateway }
    }

    /// The Ethernet address to which a datagram for `host` is sent. If it is unknown or in doubt,
    /// it is requested.
    pub(super) fn resolve(&mut self, host: Ipv4Addr) -> Option<MacAddress> {
        if host.is_multicast() {
            return Some(MacAddress::multicast(host));
        }
        let (known, arp_request) = self.neighbours.find(self.next_hop(host)?, self.clock.now());
        if let Some(arp_request) = arp_request {
            send_arp(&mut self.device, MacAddress::BROADCAST, &arp_request);
        }
        known
    }

    /// Notes that a datagram of `host` came from the Ethernet address `from`.
    pub(super) fn note_sender(&mut self, host: Ipv4Addr, from: MacAddress) {
        if self.following.sender.replace((host, from)) != Some((host, from))
            && let Some(hop) = self.next_hop(host)
        {
            self.neighbours.saw(hop, from);
        }
    }

    /// Enters the next hop of a connection into the table, so that its announcements are heard.
    pub(super) fn note_neighbour(&mut self, slot: u32) {
        let connection = &self.connections[slot as usize];
        if let Some(hop) = self.next_hop(*connection.peer.ip()) {
            self.neighbours.keep(hop);
            self.neighbours.saw(hop, connection.neighbour);
        }
    }

    /// If the peer is beyond the gateway, gives the connection the gateway's Ethernet address from
    /// the table. Returns whether it did.
    pub(super) fn route(&mut self, slot: u32, from: MacAddress) -> bool {
        let peer = *self.connections[slot as usize].peer.ip();
        if self.next_hop(peer).is_none_or(|hop| hop == peer) {
            return false;
        }
        self.note_sender(peer, from);
        let Some(gateway) = self.resolve(peer) else { return false };
        self.connections[slot as usize].neighbour = gateway;
        true
    }

    /// Answers to `from` in future, if `packet` has the sequence numbers that only the peer knows.
    #[cold]
    pub(super) fn follow_peer(
        &mut self,
        slot: u32,
        from: MacAddress,
        packet: &[u8],
        ack: &Acknowledgment<'_>,
    ) {
        let recovery = &self.connections[slot as usize].recovery;
        let is_stalled = recovery.is_stalled() && ack.number == recovery.snd_una;
        if !is_stalled && self.route(slot, from) {
            return;
        }
        let connection = &mut self.connections[slot as usize];
        let recovery = &mut connection.recovery;
        let distance = ack.sequence.wrapping_sub(recovery.rcv_nxt).cast_signed().unsigned_abs();
        let in_flight = recovery.in_flight(connection.progress.next());
        let is_genuine = connection.phase != Phase::HalfOpen
            && distance as usize <= self.config.rx_buffer_bytes
            && ack.number.wrapping_sub(recovery.snd_una) <= in_flight
            && has_right_checksum(packet);
        if is_genuine {
            connection.neighbour = from;
            recovery.rerouted();
            self.note_neighbour(slot);
        }
    }

    /// Takes changes of the table over into some connections. Returns the number of slots compared.
    pub(super) fn follow_neighbours(&mut self) -> usize {
        if self.neighbours.take_change() {
            self.following.left = self.connections.len();
        }
        let count = self.following.left.min(SLOTS_PER_CYCLE);
        self.following.left -= count;
        for _ in 0..count {
            let after = self.following.slot + 1;
            let slot = if (after as usize) < self.connections.len() { after } else { 0 };
            self.following.slot = slot;
            let connection = &self.connections[slot as usize];
            if connection.phase != Phase::Free
                && let Some(hop) = self.next_hop(*connection.peer.ip())
                && let Some(mac) = self.neighbours.successor(hop, connection.neighbour)
            {
                let connection = &mut self.connections[slot as usize];
                connection.neighbour = mac;
                connection.recovery.rerouted();
                self.refresh(slot);
            }
        }
        count
    }
}
