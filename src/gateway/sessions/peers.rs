//! Participants that send datagrams (UFO): the slot of each address, and its pending datagram.
//!
//! All memory is allocated at the start. The caller checks a peer's login.

use std::collections::{HashMap, VecDeque};
use std::net::{Ipv4Addr, SocketAddrV4};

use rialto_net::{RateLimit, TailProbe, Transport};
use rialto_protocol::types::Nanos;
use rialto_protocol::wire::ufo::PacketBuilder;

use super::connection::ClientConnection;
use crate::input::arrivals::OWN_DATAGRAM_BYTES;
use crate::output::replay::Cursor;

/// Logins of peers without a session that are checked, per second and at once. Each check costs a
/// keyed hash.
const LOGINS_PER_SECOND_MAX: u64 = 20_000;
const LOGIN_BURST_MAX: u64 = 2_000;
/// Messages that one session gets again on request, per second and at once. Without this limit,
/// somebody with a port's secret could forge the source address of a login and flood that address.
const RETRANSMITTED_PER_SECOND_MAX: u64 = 50_000;
const RETRANSMITTED_BURST_MAX: u64 = 16_384;

/// The peers, by slot and by address.
#[derive(Debug)]
pub(crate) struct Peers {
    by_slot: Box<[Peer]>,
    by_address: HashMap<SocketAddrV4, u32>,
    free: Vec<u32>,
    /// Slots whose packet is to be sent, each once. The packet may have left meanwhile.
    unsent: VecDeque<u32>,
    /// Limits the logins of peers without a session.
    pub(crate) logins: RateLimit,
}

/// State of one peer.
#[derive(Debug)]
struct Peer {
    address: SocketAddrV4,
    generation: u32,
    /// Messages that leave in one datagram, at the end of the duty cycle at the latest.
    packet: PacketBuilder,
    /// Whether the slot is in the queue `unsent`.
    is_unsent: bool,
    retransmission: Retransmission,
    probe: TailProbe,
    /// When the peer was first told that its stream is complete.
    ended_at: Option<Nanos>,
}

/// The limit for a session over UDP that the documentation states.
const _: () = assert!(
    size_of::<Peer>() + size_of::<Option<ClientConnection>>() + OWN_DATAGRAM_BYTES < 10 * 1024
);

/// Messages that a peer asked to get again.
#[derive(Debug)]
pub(crate) struct Retransmission {
    pub(crate) cursor: Cursor,
    /// The number after the last of these messages.
    pub(crate) end: u32,
    pub(crate) limit: RateLimit,
    /// The number of messages in all of the peer's requests so far.
    pub(crate) total: u32,
}

impl Retransmission {
    fn none() -> Self {
        let limit = RateLimit::new(RETRANSMITTED_PER_SECOND_MAX, RETRANSMITTED_BURST_MAX);
        Self { cursor: Cursor::default(), end: 0, limit, total: 0 }
    }

    /// Whether some of the messages are still to be sent.
    pub(crate) fn is_due(&self) -> bool {
        self.cursor.next < self.end
    }
}

impl Peers {
    /// Creates `slots` slots.
    pub(crate) fn new(slots: u32) -> Self {
        let peer = |_| Peer {
            address: SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0),
            generation: 0,
            packet: PacketBuilder::new(),
            is_unsent: false,
            retransmission: Retransmission::none(),
            probe: TailProbe::NONE,
            ended_at: None,
        };
        let count = slots as usize;
        Self {
            by_slot: (0..slots).map(peer).collect(),
            // Twice the bound, so that the map does not grow because of removed entries.
            by_address: HashMap::with_capacity(2 * count),
            free: (0..slots).rev().collect(),
            unsent: VecDeque::with_capacity(count),
            logins: RateLimit::new(LOGINS_PER_SECOND_MAX, LOGIN_BURST_MAX),
        }
    }

    /// Number of slots. These are the lowest slots of the gateway.
    pub(crate) fn slots(&self) -> u32 {
        u32::try_from(self.by_slot.len()).expect("they were counted in 32 bits")
    }

    pub(crate) fn slot_of(&self, address: SocketAddrV4) -> Option<u32> {
        self.by_address.get(&address).copied()
    }

    /// Gives a free slot to an address that has none, and returns it; `None` if no slot is free.
    pub(crate) fn open(&mut self, address: SocketAddrV4) -> Option<u32> {
        debug_assert!(self.slot_of(address).is_none(), "an address has one slot");
        let slot = self.free.pop()?;
        self.by_slot[slot as usize].address = address;
        self.by_address.insert(address, slot);
        Some(slot)
    }

    /// How many peers had this slot before.
    pub(crate) fn generation(&self, slot: u32) -> u32 {
        self.by_slot[slot as usize].generation
    }

    /// Frees a slot, and drops its unsent messages.
    pub(crate) fn release(&mut self, slot: u32) {
        let Some(peer) = self.by_slot.get_mut(slot as usize) else { return };
        self.by_address.remove(&peer.address);
        peer.generation = peer.generation.wrapping_add(1);
        peer.packet.clear();
        peer.retransmission = Retransmission::none();
        peer.probe = TailProbe::NONE;
        peer.ended_at = None;
        self.free.push(slot);
    }

    /// Messages that a peer asked to get again.
    pub(crate) fn retransmission(&mut self, slot: u32) -> Option<&mut Retransmission> {
        self.by_slot.get_mut(slot as usize).map(|peer| &mut peer.retransmission)
    }

    /// The early heartbeats of a slot, if it is a peer's.
    pub(crate) fn probe(&mut self, slot: u32) -> Option<&mut TailProbe> {
        self.by_slot.get_mut(slot as usize).map(|peer| &mut peer.probe)
    }

    /// When the peer was first told that its stream is complete; `now`, if it is told only now.
    pub(crate) fn ended_at(&mut self, slot: u32, now: Nanos) -> Nanos {
        *self.by_slot[slot as usize].ended_at.get_or_insert(now)
    }

    /// Whether the peer was told that its stream is complete.
    pub(crate) fn has_ended(&self, slot: u32) -> bool {
        self.by_slot[slot as usize].ended_at.is_some()
    }

    /// Adds a message to the peer's next datagram; `false` if it has no room and cannot be sent
    /// now.
    pub(crate) fn send<T: Transport>(
        &mut self,
        slot: u32,
        sequence: u32,
        message: &[u8],
        transport: &mut T,
    ) -> bool {
        let mut is_taken = self.by_slot[slot as usize].packet.push(sequence, message);
        if !is_taken && self.send_packet(slot, transport) {
            is_taken = self.by_slot[slot as usize].packet.push(sequence, message);
        }
        // Also if the message was not taken: sending the pending datagram resumes the session.
        let peer = &mut self.by_slot[slot as usize];
        if !peer.is_unsent {
            peer.is_unsent = true;
            self.unsent.push_back(slot);
        }
        is_taken
    }

    /// Sends the peer's pending datagram, if any; `false` if the transport cannot take it now.
    pub(crate) fn send_packet<T: Transport>(&mut self, slot: u32, transport: &mut T) -> bool {
        let peer = &mut self.by_slot[slot as usize];
        if peer.packet.is_empty() {
            return true;
        }
        let sent = transport.send_datagram(peer.address, peer.packet.packet());
        if sent {
            peer.packet.clear();
        }
        sent
    }

    /// Number of slots whose packet is to be sent.
    pub(crate) fn unsent(&self) -> usize {
        self.unsent.len()
    }

    /// Sends the packet of the next slot in the queue and returns the slot. If the transport cannot
    /// take it now, the slot goes to the end of the queue and `None` is returned.
    pub(crate) fn send_next<T: Transport>(&mut self, transport: &mut T, now: Nanos) -> Option<u32> {
        let slot = self.unsent.pop_front()?;
        if !self.send_packet(slot, transport) {
            self.unsent.push_back(slot);
            return None;
        }
        let peer = &mut self.by_slot[slot as usize];
        debug_assert!(peer.is_unsent, "the queue holds a slot once");
        peer.is_unsent = false;
        peer.probe = TailProbe::after(now);
        Some(slot)
    }
}
