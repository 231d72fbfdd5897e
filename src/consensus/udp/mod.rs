//! The transport over UDP, with kernel sockets or another [`Wire`]. Messages go to each peer
//! directly; with a multicast group, a message for all peers is sent once. The transport repeats
//! nothing and never blocks; consensus and repair request lost messages again.

mod fragment;
mod group;
mod reassembly;
mod sockets;
mod wire;

use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{SocketAddr, SocketAddrV4};
use std::ops::Range;

pub use fragment::{FRAGMENT_HEADER_BYTES, Fragment, MessageShape, STRIDE_MIN};
use group::{Group, Reception, Signal};
pub use reassembly::{KEPT_MESSAGES_MAX, Reassembly, ReassemblyCounters};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::wake;
use rialto_runtime::sys::network::datagrams::Received;
pub use sockets::Sockets;
pub use wire::{Batch, Loss, Wire};

use super::{Delivery, Transport};

/// Maximum number of peers of a node. Each peer has memory for incomplete messages.
pub const PEERS_MAX: usize = 15;
/// Largest packet that a path can carry, and the smallest that is useful.
pub const MTU_MAX: usize = 65_535;
/// See [`MTU_MAX`].
pub const MTU_MIN: usize = IP_AND_UDP_BYTES + FRAGMENT_HEADER_BYTES + STRIDE_MIN;
/// Maximum number of datagrams that one call reads in search of a complete message.
const DATAGRAMS_AT_ONCE_MAX: usize = 64;
const IP_AND_UDP_BYTES: usize = 20 + 8;

/// Addresses of a node and its peers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UdpConfig {
    /// Number of this host.
    pub host: u32,
    /// Address at which this host receives, and from which it sends.
    pub bind: SocketAddrV4,
    /// Numbers and addresses of the other hosts. Each receives at and sends from its address.
    pub peers: Vec<(u32, SocketAddrV4)>,
    /// Size of the largest packet that every path carries, including the IP header: 1,500, or
    /// 9,000.
    pub mtu: usize,
}

/// Why the transport cannot start.
#[derive(Debug, thiserror::Error)]
pub enum UdpError {
    /// Two hosts have the same number or address, or an address is not specific.
    #[error("peer {host} at {address}: {rule}")]
    Peer {
        /// Number of the peer.
        host: u32,
        /// Address of the peer.
        address: SocketAddrV4,
        /// The rule that it breaks.
        rule: &'static str,
    },
    /// There are too many peers.
    #[error("{0} peers: must be at most {PEERS_MAX}")]
    Peers(usize),
    /// The packet size is too large or too small.
    #[error("an MTU of {0}: must be from {MTU_MIN} to {MTU_MAX}; 1500 on most networks")]
    Mtu(usize),
    /// The socket cannot be set up.
    #[error(
        "UDP socket at {address}: {source}; does the address belong to this host, and is it free?"
    )]
    Socket {
        /// Address of the socket.
        address: SocketAddrV4,
        /// Error of the operating system.
        source: io::Error,
    },
}

/// Counters of messages sent, not sent and received.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UdpCounters {
    /// Messages sent, counted once for each peer.
    pub sent: u64,
    /// Messages not sent completely because the kernel's buffer was full.
    pub not_sent_full: u64,
    /// Messages not sent completely for another reason: no route, or a path with a smaller MTU.
    pub not_sent_refused: u64,
    /// Messages not sent because the host is not a peer.
    pub not_sent_unknown: u64,
    /// Messages received completely.
    pub received: u64,
    /// Datagrams received, of any kind.
    pub datagrams_received: u64,
    /// Datagrams from addresses of no peer.
    pub strangers: u64,
    /// Datagrams of peers that are not valid parts of messages.
    pub malformed: u64,
    /// Parts received more than once.
    pub doubled: u64,
    /// Messages dropped because parts of them were missing.
    pub abandoned: u64,
}

/// How the transport sends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BatchCounters {
    /// Batches of datagrams handed to the wire.
    pub batches: u64,
    /// Messages sent once to the multicast group.
    pub multicasts: u64,
    /// Peers that are known to receive the group now.
    pub group_hosts: u64,
}

/// The transport: a wire, and the incomplete messages of each peer.
#[derive(Debug)]
pub struct UdpTransport<W = Sockets> {
    host: u32,
    bind: SocketAddrV4,
    wire: W,
    peers: Vec<Peer>,
    group: Option<Group>,
    /// Number of the next message. It starts at a random value, so that parts still in flight from
    /// an earlier process of this host do not mix with new ones, and no other host can guess it.
    number: u64,
    batch: Batch,
    /// While `batch` makes small packets: the one for packets of full size, which is empty.
    full_size: Option<Batch>,
    inbox: Received,
    /// Number of datagrams in `inbox` that were read.
    read: usize,
    /// Whether `inbox` got all datagrams that were waiting, so that another poll would be in vain.
    is_drained: bool,
    counters: UdpCounters,
    batch_counters: BatchCounters,
}

#[derive(Debug)]
struct Peer {
    host: u32,
    address: SocketAddrV4,
    parts: Reassembly,
    reception: Reception,
}

impl UdpTransport {
    /// Address at which the transport receives.
    ///
    /// # Errors
    /// Errors of the operating system.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.wire.address()
    }
}

impl<W: Wire> UdpTransport<W> {
    /// A transport that collects messages until [`Transport::flush`] or [`Self::do_work`]. The wire
    /// must have joined `group`.
    ///
    /// # Errors
    /// [`UdpError`].
    pub fn over(
        wire: W,
        config: &UdpConfig,
        group: Option<SocketAddrV4>,
    ) -> Result<Self, UdpError> {
        config.check()?;
        let peers = config.peers.iter().map(|&(host, address)| Peer::new(host, address));
        Ok(Self {
            host: config.host,
            bind: config.bind,
            wire,
            peers: peers.collect(),
            group: group.map(Group::new),
            number: RandomState::new().hash_one(config.host),
            batch: Batch::new(config.datagram_bytes()),
            full_size: None,
            inbox: Received::new(),
            read: 0,
            is_drained: false,
            counters: UdpCounters::default(),
            batch_counters: BatchCounters::default(),
        })
    }

    /// Makes a new transport publish by unicast alone. It still receives the group.
    #[must_use]
    pub fn unicast_only(mut self) -> Self {
        assert_eq!(self.group_hosts(), 0, "no peer is confirmed before the first probe");
        if let Some(group) = &mut self.group {
            group.stop_probes();
        }
        self
    }

    /// Adds a peer, or changes the address of the peer with this number.
    ///
    /// # Errors
    /// [`UdpError`]: the peers are then unchanged.
    pub fn reach(&mut self, host: u32, address: SocketAddrV4) -> Result<(), UdpError> {
        if self.peers.iter().any(|peer| (peer.host, peer.address) == (host, address)) {
            return Ok(());
        }
        let others = self.peers.iter().filter(|peer| peer.host != host);
        let mut peers: Vec<_> = others.map(|peer| (peer.host, peer.address)).collect();
        peers.push((host, address));
        UdpConfig { host: self.host, bind: self.bind, peers, mtu: MTU_MIN }.check()?;
        self.peers.retain(|peer| peer.host != host);
        self.peers.push(Peer::new(host, address));
        Ok(())
    }

    /// Changes to packets of at most [`MTU_MIN`] bytes, or back to those of full size.
    pub fn set_small_packets(&mut self, are_small: bool) {
        self.flush();
        if let Some(full_size) = self.full_size.take() {
            self.batch = full_size;
        }
        if are_small {
            let small = Batch::new(MTU_MIN - IP_AND_UDP_BYTES);
            self.full_size = Some(std::mem::replace(&mut self.batch, small));
        }
    }

    /// Whether the transport has a group, and sends nothing to it: see [`Self::unicast_only`].
    #[must_use]
    pub fn is_unicast_only(&self) -> bool {
        self.group.as_ref().is_some_and(|group| !group.has_probes())
    }

    /// How published messages reach `host` now.
    #[must_use]
    pub fn delivery_to(&self, host: u32) -> Delivery {
        if self.group.is_none() || self.is_unicast_only() {
            Delivery::Unicast
        } else if self.peers.iter().any(|peer| peer.host == host && peer.reception.is_confirmed()) {
            Delivery::Multicast
        } else {
            Delivery::Fallback
        }
    }

    /// Runs the timers, and sends the collected messages.
    pub fn do_work(&mut self, now: Nanos) {
        self.wire.tend(now, self.peers.iter().map(|peer| peer.address));
        if let Some(group) = &mut self.group
            && let Some(probe) = group.due(now)
        {
            for peer in &mut self.peers {
                peer.reception.end_interval(peer.host, group);
            }
            let to = group.address;
            self.signal(probe, to);
        }
        self.flush();
    }

    /// The next complete message, and the host whose address it came from. `None` if there is none
    /// within the limit of datagrams for one call. The address does not prove the sender; the
    /// message's MAC does. Never blocks.
    pub fn receive(&mut self) -> Option<(u32, &[u8])> {
        let peer = self.find_whole()?;
        self.counters.received += 1;
        let (_, last_datagram) = self.inbox.get(self.read - 1)?;
        let fragment = Fragment::read(last_datagram)?;
        let Peer { host, parts, .. } = &self.peers[peer];
        parts.whole(&fragment).map(|message| (*host, message))
    }

    /// Reads datagrams until one completes a message, and returns the peer that sent it.
    fn find_whole(&mut self) -> Option<usize> {
        for _ in 0..DATAGRAMS_AT_ONCE_MAX {
            // After a burst that drained the wire, one call returns `None` without a poll.
            if self.inbox.get(self.read).is_none() && !std::mem::take(&mut self.is_drained) {
                self.inbox.clear();
                self.read = 0;
                let is_more = self.wire.receive(&mut self.inbox);
                self.is_drained = !is_more && self.inbox.get(0).is_some();
            }
            let (from, datagram) = self.inbox.get(self.read)?;
            self.read += 1;
            self.counters.datagrams_received += 1;
            let Some(at) = self.peers.iter().position(|peer| peer.address == from) else {
                self.counters.strangers += 1;
                continue;
            };
            let Peer { host, parts, reception, .. } = &mut self.peers[at];
            if let Some(fragment) = Fragment::read(datagram) {
                reception.note_alive();
                if parts.take(&fragment) {
                    return Some(at);
                }
                continue;
            }
            match Signal::read(datagram).zip(self.group.as_ref()) {
                Some((Signal::Probe(probe), _)) => self.signal(Signal::Confirmation(probe), from),
                Some((Signal::Confirmation(probe), group)) => {
                    reception.confirm(*host, group, probe);
                }
                None => self.counters.malformed += 1,
            }
        }
        // No socket signals the datagrams that are left in the inbox.
        wake::at(Nanos::ZERO);
        None
    }

    /// Puts a probe of the group, or its confirmation, into the batch.
    fn signal(&mut self, signal: Signal, to: SocketAddrV4) {
        if !self.batch.has_room(Signal::BYTES, 1) {
            self.flush();
        }
        self.batch.put_datagram(&signal.bytes(), to);
    }

    /// Stores a message in the batch, with room for this number of parcels.
    fn store(&mut self, message: &[u8], parcels: usize) -> Range<usize> {
        if !self.batch.has_room(message.len(), parcels) {
            self.flush();
        }
        self.number = self.number.wrapping_add(1);
        self.batch.put_message(message, self.number)
    }

    /// The number of peers that are known to receive the group.
    fn group_hosts(&self) -> u64 {
        self.peers.iter().filter(|peer| peer.reception.is_confirmed()).count() as u64
    }

    /// Counters of messages sent, not sent and received.
    #[must_use]
    pub fn counters(&self) -> UdpCounters {
        let mut counters = self.counters;
        for peer in &self.peers {
            counters.doubled += peer.parts.counters().doubled;
            counters.abandoned += peer.parts.counters().abandoned;
        }
        counters
    }

    /// Counters of batches and multicast.
    #[must_use]
    pub fn batch_counters(&self) -> BatchCounters {
        BatchCounters { group_hosts: self.group_hosts(), ..self.batch_counters }
    }
}

impl<W: Wire> Transport for UdpTransport<W> {
    fn send(&mut self, host: u32, message: &[u8]) {
        let Some(&Peer { address, .. }) = self.peers.iter().find(|peer| peer.host == host) else {
            self.counters.not_sent_unknown += 1;
            return;
        };
        let stored = self.store(message, 1);
        self.batch.address(stored, address, 1);
    }

    fn send_trial(&mut self, host: u32, message: &[u8]) {
        let Some(full_size) = self.full_size.take() else { return self.send(host, message) };
        self.flush();
        let small = std::mem::replace(&mut self.batch, full_size);
        self.send(host, message);
        self.flush();
        self.full_size = Some(std::mem::replace(&mut self.batch, small));
    }

    /// Sends once to the group, and to each peer that is not known to receive the group.
    fn publish(&mut self, message: &[u8]) {
        if self.peers.is_empty() {
            return;
        }
        let stored = self.store(message, self.peers.len());
        let hosts = self.group_hosts();
        if let Some(group) = &self.group
            && hosts > 0
        {
            self.batch.address(stored.clone(), group.address, hosts);
            self.batch_counters.multicasts += 1;
        }
        for peer in self.peers.iter().filter(|peer| !peer.reception.is_confirmed()) {
            self.batch.address(stored.clone(), peer.address, 1);
        }
    }

    fn flush(&mut self) {
        let Self { wire, batch, counters, .. } = self;
        let parcels = batch.parcels().len();
        if parcels == 0 {
            return;
        }
        // All parcels count as sent, and those that the wire loses are then subtracted.
        counters.sent += (0..parcels).map(|parcel| batch.hosts(parcel)).sum::<u64>();
        wire.send(batch, |parcel, loss| {
            let hosts = batch.hosts(parcel);
            counters.sent -= hosts;
            match loss {
                Loss::Full => counters.not_sent_full += hosts,
                Loss::Refused => counters.not_sent_refused += hosts,
            }
        });
        batch.clear();
        self.batch_counters.batches += 1;
    }
}

impl Peer {
    fn new(host: u32, address: SocketAddrV4) -> Self {
        Self { host, address, parts: Reassembly::new(), reception: Reception::default() }
    }
}

impl UdpConfig {
    /// Size of the largest datagram.
    const fn datagram_bytes(&self) -> usize {
        self.mtu - IP_AND_UDP_BYTES
    }

    fn check(&self) -> Result<(), UdpError> {
        if !(MTU_MIN..=MTU_MAX).contains(&self.mtu) {
            return Err(UdpError::Mtu(self.mtu));
        }
        if self.peers.len() > PEERS_MAX {
            return Err(UdpError::Peers(self.peers.len()));
        }
        for (at, &(host, address)) in self.peers.iter().enumerate() {
            let earlier = &self.peers[..at];
            let rule = if host == 0 || host == self.host {
                "a peer must be another host, with a number from 1"
            } else if earlier.iter().any(|(other, _)| *other == host) {
                "two peers have this number"
            } else if address.ip().is_unspecified() || address.port() == 0 {
                "must be the specific address and port from which the peer sends"
            } else if earlier.iter().any(|(_, other)| *other == address) || address == self.bind {
                "two hosts have this address"
            } else {
                continue;
            };
            return Err(UdpError::Peer { host, address, rule });
        }
        Ok(())
    }
}

#[cfg(test)]
mod batch_tests;
#[cfg(test)]
mod tests;
