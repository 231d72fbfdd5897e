//! The interface between the transport and what carries its datagrams: kernel sockets, or a DPDK
//! port.

use std::net::SocketAddrV4;
use std::ops::Range;

use rialto_protocol::types::Nanos;
use rialto_runtime::sys::network::datagrams::Received;

use super::{FRAGMENT_HEADER_BYTES, Fragment};
use crate::MESSAGE_BYTES_MAX;

/// Carries datagrams. No method blocks or allocates.
pub trait Wire {
    /// Sends a batch in order. Calls `lost` with the index of each parcel that is not sent
    /// completely; its remaining datagrams would be useless, and are left out.
    fn send(&mut self, batch: &Batch, lost: impl FnMut(usize, Loss));

    /// Puts a burst of datagrams into the empty `inbox`. Returns whether more may be waiting.
    fn receive(&mut self, inbox: &mut Received) -> bool;

    /// Runs the wire's timers. `peers` are the addresses that must stay reachable without a delay.
    fn tend(&mut self, _now: Nanos, _peers: impl Iterator<Item = SocketAddrV4>) {}
}

/// Why a datagram was not sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Loss {
    /// The buffer of the socket or the ring of the device is full.
    Full,
    /// There is no route, or the path has a smaller MTU.
    Refused,
}

/// Parcels that wait to be sent. A parcel is the datagrams of one message to one address.
#[derive(Debug)]
pub struct Batch {
    /// The datagrams, back to back. Parcels of the same message share them.
    bytes: Vec<u8>,
    parcels: Vec<Parcel>,
    datagram_bytes: usize,
}

#[derive(Debug)]
struct Parcel {
    to: SocketAddrV4,
    bytes: Range<usize>,
    /// For how many hosts the message counts as sent.
    hosts: u64,
}

impl Batch {
    const BYTES_MAX: usize = 4 * MESSAGE_BYTES_MAX;
    const PARCELS_MAX: usize = 64;

    pub(super) fn new(datagram_bytes: usize) -> Self {
        let bytes = Vec::with_capacity(Self::BYTES_MAX);
        Self { bytes, parcels: Vec::with_capacity(Self::PARCELS_MAX), datagram_bytes }
    }

    /// Size of every datagram of a parcel except its last.
    #[must_use]
    pub const fn datagram_bytes(&self) -> usize {
        self.datagram_bytes
    }

    /// The receiver and the datagrams of each parcel.
    pub fn parcels(&self) -> impl ExactSizeIterator<Item = (SocketAddrV4, &[u8])> + Clone {
        self.parcels.iter().map(|parcel| (parcel.to, &self.bytes[parcel.bytes.clone()]))
    }

    /// Whether a message of this size fits, in this number of parcels.
    pub(super) fn has_room(&self, message_bytes: usize, parcels: usize) -> bool {
        let headers = message_bytes.div_ceil(self.stride()) * FRAGMENT_HEADER_BYTES;
        self.bytes.len() + message_bytes + headers <= Self::BYTES_MAX
            && self.parcels.len() + parcels <= Self::PARCELS_MAX
    }

    /// Stores the fragments of a message, and returns where they are.
    pub(super) fn put_message(&mut self, message: &[u8], number: u64) -> Range<usize> {
        let start = self.bytes.len();
        for fragment in Fragment::of(message, number, self.stride()) {
            self.bytes.extend_from_slice(&fragment.header());
            self.bytes.extend_from_slice(fragment.part);
        }
        start..self.bytes.len()
    }

    /// Adds a parcel of stored datagrams.
    pub(super) fn address(&mut self, bytes: Range<usize>, to: SocketAddrV4, hosts: u64) {
        self.parcels.push(Parcel { to, bytes, hosts });
    }

    /// Adds a single datagram that does not count as a message.
    pub(super) fn put_datagram(&mut self, datagram: &[u8], to: SocketAddrV4) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(datagram);
        self.address(start..self.bytes.len(), to, 0);
    }

    /// For how many hosts the parcel at `index` counts as sent.
    pub(super) fn hosts(&self, index: usize) -> u64 {
        self.parcels[index].hosts
    }

    pub(super) fn clear(&mut self) {
        self.bytes.clear();
        self.parcels.clear();
    }

    const fn stride(&self) -> usize {
        self.datagram_bytes - FRAGMENT_HEADER_BYTES
    }
}
