//! The transport over kernel UDP sockets. Messages go to each peer directly, so the network needs
//! no multicast. The transport repeats nothing and never blocks; consensus and repair request lost
//! messages again.

mod fragment;
mod reassembly;

use std::hash::{BuildHasher, RandomState};
use std::io::{self, ErrorKind, IoSlice};
use std::net::{SocketAddr, SocketAddrV4, UdpSocket};

pub use fragment::{FRAGMENT_HEADER_BYTES, Fragment, MessageShape, STRIDE_MIN};
pub use reassembly::{KEPT_MESSAGES_MAX, Reassembly, ReassemblyCounters};
use socket2::{SockAddr, SockRef};

use super::Transport;

/// Maximum number of peers of a node. Each peer has memory for incomplete messages.
pub const PEERS_MAX: usize = 15;
/// Largest packet that a path can carry, and the smallest that is useful.
pub const MTU_MAX: usize = 65_535;
/// See [`MTU_MAX`].
pub const MTU_MIN: usize = IP_AND_UDP_BYTES + FRAGMENT_HEADER_BYTES + STRIDE_MIN;
/// Socket buffer to request from the kernel for each direction: room for a burst of 16 of the
/// largest messages, with the kernel's own overhead.
const SOCKET_BUFFER_BYTES: usize = 4 << 20;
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

/// The transport: a socket, and the incomplete messages of each peer.
#[derive(Debug)]
pub struct UdpTransport {
    host: u32,
    bind: SocketAddrV4,
    socket: UdpSocket,
    peers: Vec<Peer>,
    /// Size of the part of a message in each datagram.
    stride: usize,
    /// Number of the next message. It starts at a random value, so that parts still in flight from
    /// an earlier process of this host do not mix with new ones, and no other host can guess it.
    number: u64,
    /// Buffer of the last datagram, with room for the longest possible one.
    datagram: Box<[u8]>,
    counters: UdpCounters,
}

const DATAGRAM_BYTES_MAX: usize = MTU_MAX - IP_AND_UDP_BYTES;

#[derive(Debug)]
struct Peer {
    host: u32,
    address: SocketAddrV4,
    /// The peer's address as the kernel's type.
    destination: SockAddr,
    parts: Reassembly,
}

impl UdpTransport {
    /// Binds the socket. All memory is allocated here: half a megabyte for each peer.
    ///
    /// # Errors
    /// [`UdpError`].
    pub fn new(config: &UdpConfig) -> Result<Self, UdpError> {
        config.check()?;
        let failed = |source| UdpError::Socket { address: config.bind, source };
        let socket = UdpSocket::bind(config.bind).map_err(failed)?;
        socket.set_nonblocking(true).map_err(failed)?;
        let options = SockRef::from(&socket);
        // The kernel limits these sizes: see `net.core.rmem_max` and `net.core.wmem_max`.
        options.set_recv_buffer_size(SOCKET_BUFFER_BYTES).map_err(failed)?;
        options.set_send_buffer_size(SOCKET_BUFFER_BYTES).map_err(failed)?;
        let peers = config.peers.iter().map(|&(host, address)| Peer::new(host, address));
        Ok(Self {
            host: config.host,
            bind: config.bind,
            socket,
            peers: peers.collect(),
            stride: config.mtu - IP_AND_UDP_BYTES - FRAGMENT_HEADER_BYTES,
            number: RandomState::new().hash_one(config.host),
            datagram: vec![0; DATAGRAM_BYTES_MAX].into(),
            counters: UdpCounters::default(),
        })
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

    /// The next complete message, and the host whose address it came from. `None` if there is none
    /// within the limit of datagrams for one call. The address does not prove the sender; the
    /// message's MAC does. Never blocks.
    pub fn receive(&mut self) -> Option<(u32, &[u8])> {
        let (peer, length) = self.find_whole()?;
        self.counters.received += 1;
        let fragment = Fragment::read(&self.datagram[..length])?;
        let Peer { host, parts, .. } = &self.peers[peer];
        parts.whole(&fragment).map(|message| (*host, message))
    }

    /// Reads datagrams until a message is complete. Returns the peer that sent it, and the size of
    /// its last datagram.
    fn find_whole(&mut self) -> Option<(usize, usize)> {
        let Self { socket, peers, datagram, counters, .. } = self;
        for _ in 0..DATAGRAMS_AT_ONCE_MAX {
            // Any error except an empty buffer concerns an earlier datagram that was sent; the next
            // call continues. The socket is of IPv4, so no other addresses occur.
            let Ok((length, SocketAddr::V4(from))) = socket.recv_from(datagram) else {
                return None;
            };
            counters.datagrams_received += 1;
            let Some(peer) = peers.iter().position(|peer| peer.address == from) else {
                counters.strangers += 1;
                continue;
            };
            let Some(fragment) = Fragment::read(&datagram[..length]) else {
                counters.malformed += 1;
                continue;
            };
            if peers[peer].parts.take(&fragment) {
                return Some((peer, length));
            }
        }
        None
    }

    /// Sends all parts, or only those before the first one that the kernel refuses: the remaining
    /// parts would be useless without it.
    fn send_to(&mut self, peer: usize, message: &[u8]) {
        let Self { socket, peers, counters, stride, .. } = self;
        let socket = SockRef::from(&*socket);
        for fragment in Fragment::of(message, self.number, *stride) {
            let header = fragment.header();
            let datagram = [IoSlice::new(&header), IoSlice::new(fragment.part)];
            match socket.send_to_vectored(&datagram, &peers[peer].destination) {
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    counters.not_sent_full += 1;
                    return;
                }
                Err(_) => {
                    counters.not_sent_refused += 1;
                    return;
                }
            }
        }
        counters.sent += 1;
    }

    /// Address at which the transport receives.
    ///
    /// # Errors
    /// Errors of the operating system.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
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
}

impl Transport for UdpTransport {
    fn send(&mut self, host: u32, message: &[u8]) {
        self.number = self.number.wrapping_add(1);
        match self.peers.iter().position(|peer| peer.host == host) {
            Some(peer) => self.send_to(peer, message),
            None => self.counters.not_sent_unknown += 1,
        }
    }

    /// Sends to each peer in turn.
    fn publish(&mut self, message: &[u8]) {
        self.number = self.number.wrapping_add(1);
        for peer in 0..self.peers.len() {
            self.send_to(peer, message);
        }
    }
}

impl Peer {
    fn new(host: u32, address: SocketAddrV4) -> Self {
        Self { host, address, destination: address.into(), parts: Reassembly::new() }
    }
}

impl UdpConfig {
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
mod tests;
