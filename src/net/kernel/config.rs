//! Settings of the kernel transport, and the errors with which it may fail to start.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};

use rialto_protocol::types::Nanos;

use super::connection::KernelConnection;
use crate::ipv4::Ipv4Network;

/// Settings of a [`KernelTransport`](super::KernelTransport).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KernelConfig {
    /// The address on which to listen. With port 0 the kernel chooses a free port.
    pub listen: SocketAddrV4,
    /// The UDP port at which datagrams are received, at the same address. Unicast datagrams are
    /// also sent from it. With port 0 the kernel chooses a free port; `None` = no datagrams are
    /// received.
    pub receive_port: Option<u16>,
    /// Networks from which connections and datagrams are accepted; empty = all.
    pub allow: Vec<Ipv4Network>,
    /// Address of the interface through which multicast is sent.
    pub multicast_interface: Ipv4Addr,
    /// Number of transports that share this address and port, including this one. The kernel
    /// assigns each peer's address to one of them. 1 = not shared.
    pub shards: u8,
    /// Most simultaneous connections, including those that are closing.
    pub connections_max: usize,
    /// Most connections from one address, so that one host cannot take all.
    pub connections_per_source_max: usize,
    /// Datagrams accepted per second from one address; a tenth of them may arrive at once. The
    /// kernel itself controls the rate of TCP segments.
    pub frames_per_second_per_source_max: u32,
    /// Size of a connection's receive buffer, and its `SO_RCVBUF` in the kernel.
    pub rx_buffer_bytes: usize,
    /// Size of a connection's send buffer, besides the kernel's buffer.
    pub tx_buffer_bytes: usize,
    /// Hops of multicast datagrams.
    pub multicast_ttl: u8,
    /// Whether to listen only after [`Transport::open`](crate::Transport::open).
    pub shut: bool,
    /// For an address that moves between hosts: the interface and network to which it is added
    /// while the transport is open.
    pub service: Option<(String, Ipv4Network)>,
    /// Shortest time between two polls of idle sockets. Each poll is a system call, which a
    /// transport without latency needs can save on a shared core.
    pub look_interval: Nanos,
}

impl KernelConfig {
    /// Settings for a gateway that listens on this address.
    #[must_use]
    pub fn new(listen: SocketAddrV4) -> Self {
        Self {
            listen,
            receive_port: None,
            allow: Vec::new(),
            multicast_interface: *listen.ip(),
            shards: 1,
            connections_max: 1024,
            connections_per_source_max: 256,
            frames_per_second_per_source_max: 200_000,
            rx_buffer_bytes: 16 * 1024,
            tx_buffer_bytes: 64 * 1024,
            multicast_ttl: 8,
            shut: false,
            service: None,
            look_interval: Nanos::ZERO,
        }
    }

    /// The most memory that a connection takes in this process: two buffers and its state. It is
    /// allocated when the transport is created; the buffers' pages are touched when they are first
    /// used.
    #[must_use]
    pub const fn bytes_per_connection(&self) -> usize {
        self.rx_buffer_bytes + self.tx_buffer_bytes + size_of::<KernelConnection>() + LISTED_BYTES
    }
}

/// A connection's entries in lists: sources, timers, queues and events.
const LISTED_BYTES: usize = 512;

/// Why the kernel transport cannot start.
#[derive(Debug, thiserror::Error)]
pub enum KernelError {
    /// A limit or buffer size is zero.
    #[error(
        "connections_max, connections_per_source_max, frames_per_second_per_source_max, \
         rx_buffer_bytes and tx_buffer_bytes must each be at least 1"
    )]
    Sizes,
    /// The listening socket could not be opened.
    #[error("cannot listen on {address}: is the address this host's, and the port free?")]
    Listen {
        /// The configured address.
        address: SocketAddrV4,
        /// The operating system's error.
        source: io::Error,
    },
    /// The interface for an address that moves between hosts cannot be used.
    #[error(
        "cannot change the addresses of interface {interface}: does it exist, and does this \
         process have the capabilities CAP_NET_ADMIN and CAP_NET_RAW? Root has them, but in a \
         container only with --cap-add NET_ADMIN"
    )]
    Service {
        /// The interface's name.
        interface: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The socket that sends datagrams could not be opened.
    #[error("cannot send datagrams through the interface with address {interface}")]
    Datagrams {
        /// The interface's address.
        interface: Ipv4Addr,
        /// The operating system's error.
        source: io::Error,
    },
    /// The socket that receives datagrams could not be opened.
    #[error(
        "cannot receive datagrams at {address}: is the address this host's, and the port free?"
    )]
    Receive {
        /// The configured address.
        address: SocketAddrV4,
        /// The operating system's error.
        source: io::Error,
    },
    /// The operating system could not create an epoll instance.
    #[error("cannot create an epoll instance")]
    Epoll(#[source] io::Error),
}
