//! The network: TCP connections and UDP datagrams, over a DPDK port or over kernel sockets.
//!
//! A [`Transport`] carries bytes for a gateway, which knows the sessions. There are two: `stack`
//! implements Ethernet, ARP and IPv4 itself and uses smoltcp for TCP, over a [`Device`]; `kernel`
//! uses non-blocking sockets. Neither ever blocks, and each call does a bounded amount of work.

#[cfg(feature = "aeron")]
pub mod aeron;
#[cfg(test)]
mod behaviour;
mod buffer;
mod capture;
mod datagram;
pub mod device;
#[cfg(feature = "dpdk")]
pub mod dpdk;
mod echo;
mod elapsed;
mod events;
mod inbox;
pub mod kernel;
mod limits;
mod packets;
mod probes;
pub mod stack;
mod tail_probe;
#[cfg(feature = "tls")]
pub mod tls;
mod wheel;

use std::io;
use std::net::SocketAddrV4;
use std::time::Instant;

pub use capture::{Capture, CaptureCounters, SNAP_BYTES_MAX, Tap};
pub use datagram::{DATAGRAM_BYTES_MAX, DATAGRAM_LINES_MAX, Datagram};
#[cfg(feature = "dpdk")]
pub use device::dpdk::{DpdkConfig, DpdkDevice};
pub use device::marked::Marking;
pub use device::memory::MemoryDevice;
#[cfg(feature = "dpdk")]
pub use device::port_counters::PortCounters;
#[cfg(feature = "dpdk")]
pub use device::ports::Ports;
pub use device::settings::{MTU_MAX, PortSettings, device_name};
pub use device::{Device, steering};
pub use echo::WithEcho;
pub use kernel::{KernelConfig, KernelCounters, KernelError, KernelTransport};
pub use limits::access::{self, AccessList, Companions, PortNetworks};
pub use limits::rate::Rate;
pub use limits::rate::RateLimit;
pub use limits::recent::Lasting;
pub use limits::recent::Recent;
pub use packets::{arp, ethernet, igmp, ipv4, tcp, udp};
pub use probes::Probes;
use rialto_protocol::types::Nanos;
use rialto_runtime::sys::network::tcp::TcpInfo;
pub use stack::{
    ClientConnection, ClientHost, Counters as StackCounters, Stack, StackConfig, StackError,
};
pub use stack::{FeedGroupOptions, FeedOptions, StackOptions};
pub use tail_probe::TailProbe;
pub use wheel::Wheel;

/// Identifies a connection of a transport: its slot, and the slot's generation. So an old value
/// never refers to a later connection in the same slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ConnectionId {
    /// Index of the slot, below the transport's limit of connections.
    pub slot: u32,
    /// How many connections had the slot before.
    pub generation: u32,
}

/// An event of a transport.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NetEvent {
    /// A peer connected.
    Opened {
        /// The new connection.
        connection: ConnectionId,
        /// The peer's address.
        peer: SocketAddrV4,
    },
    /// Bytes are waiting in [`Transport::received`].
    Readable(ConnectionId),
    /// Queued bytes were sent, so there is room for more.
    Writable(ConnectionId),
    /// The peer has closed its direction: after the bytes in [`Transport::received`] no more will
    /// come. Reported once. The connection can still send until it is closed.
    Ended(ConnectionId),
    /// The connection broke, because the peer reset it or it timed out. Its id is invalid from now
    /// on.
    Closed(ConnectionId),
}

/// The input of one frame or one read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arrival {
    /// New bytes of a connection.
    Bytes {
        /// The connection.
        connection: ConnectionId,
        /// The number of its unconsumed bytes, up to the last new one.
        unread: usize,
    },
    /// The datagram that [`Transport::next_datagram`] returns next.
    Datagram,
}

/// The source of the times of a transport's arrivals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimestampSource {
    /// The start of the poll that took them from the device, however long they had waited there.
    Poll,
    /// The kernel's receive timestamps.
    Kernel,
}

/// TCP connections and UDP datagrams for one gateway.
///
/// # Order of calls
///
/// Once, before the first poll: [`enable_arrivals`](Self::enable_arrivals), if the user needs its
/// input in the order of the wire.
///
/// The user serves from [`open`](Self::open) to [`shut`](Self::shut), and may do so repeatedly. At
/// other times a duty cycle calls only [`stand_by`](Self::stand_by). While it serves, it repeats
/// these steps:
///
/// 1. [`poll`](Self::poll) receives.
/// 2. [`next_arrival`](Self::next_arrival) until it returns `None`, with
///    [`next_datagram`](Self::next_datagram) for each datagram that it announces. Then
///    [`next_event`](Self::next_event). The end of a connection would otherwise pass its last
///    bytes.
/// 3. [`received`](Self::received) shows a connection's bytes, and [`consume`](Self::consume)
///    removes them. Bytes may be left for a later cycle.
/// 4. [`send`](Self::send) and [`queue_datagram`](Self::queue_datagram) queue output.
///    [`close`](Self::close) and [`abort`](Self::abort) end a connection.
/// 5. [`flush`](Self::flush) puts the output on the wire.
/// 6. [`confirm`](Self::confirm) keeps the address on this host, and [`publish`](Self::publish)
///    updates the counters.
///
/// [`watermark`](Self::watermark) and [`first_stamp`](Self::first_stamp) describe the last poll.
/// The other methods may be called at any time.
pub trait Transport: Send {
    /// Starts to accept connections, if the transport does not yet.
    ///
    /// # Errors
    /// The operating system's error, if the address cannot be used.
    fn open(&mut self) -> io::Result<()> {
        Ok(())
    }

    /// Stops accepting connections, drops the existing ones, and no longer answers at the address.
    fn shut(&mut self) {}

    /// Takes the place of [`Transport::poll`] while the user serves no connection.
    fn stand_by(&mut self, _now: Nanos) {}

    /// Says that the service is known to run on this host now. An address that moves between hosts
    /// stays here only while this is called regularly.
    fn confirm(&mut self) {}

    /// Receives from the device or the sockets, up to a bound, and runs due timers. Packets that
    /// this causes may wait for the next flush, so that the user's answers can leave with them.
    /// Returns the amount of work done.
    fn poll(&mut self, now: Nanos) -> usize;

    /// Whether [`Transport::poll`] and [`Transport::flush`] would do nothing now, because the
    /// transport polls at intervals and has nothing to send or report.
    fn is_between_polls(&mut self, _now: Nanos) -> bool {
        false
    }

    /// The next event. Events of a connection come in order. `Readable` is reported after each
    /// arrival, but not again for bytes left unread. After a refused [`Transport::send`],
    /// `Writable` or `Closed` always follows.
    fn next_event(&mut self) -> Option<NetEvent>;

    /// Switches [`Transport::next_arrival`] on, and returns the source of the arrivals' times.
    /// From then on, a connection that breaks is `Ended` instead of `Closed`: its bytes can be read
    /// until the user closes it.
    fn enable_arrivals(&mut self) -> TimestampSource;

    /// The next arrival in the order of the wire, and its time, which is at most that of the poll.
    /// All must be taken after each poll, before the events.
    fn next_arrival(&mut self) -> Option<(Arrival, Nanos)>;

    /// All that arrived up to this time has been reported.
    fn watermark(&self) -> Nanos {
        Nanos::MAX
    }

    /// Received bytes that were not consumed, in one piece from the oldest on: all of them, or at
    /// least 2 KiB. After consuming them, call again for more. Empty if the id is invalid.
    fn received(&mut self, connection: ConnectionId) -> &[u8];

    /// Removes the `count` oldest received bytes, so that the peer can send more.
    fn consume(&mut self, connection: ConnectionId, count: usize);

    /// Queues `bytes` completely and returns `true`, or returns `false` if there is no room or the
    /// id is invalid. Queued bytes leave with the next [`Transport::flush`] or [`Transport::poll`].
    fn send(&mut self, connection: ConnectionId, bytes: &[u8]) -> bool;

    /// Number of bytes that [`Transport::send`] would take now.
    fn send_room(&self, connection: ConnectionId) -> usize;

    /// The state of a connection, for operators. It may take system calls.
    fn tcp_info(&mut self, _connection: ConnectionId) -> Option<TcpInfo> {
        None
    }

    /// The device's timestamp of the first frame received in the last poll, if the device
    /// timestamps frames.
    fn first_stamp(&self) -> Option<u64> {
        None
    }

    /// Converts a device's timestamp to the time at which the frame came from the wire; `None` if
    /// that is not possible now.
    fn arrival(&mut self, _stamp: u64) -> Option<Instant> {
        None
    }

    /// Closes a connection after sending what is queued. The id is invalid at once, and no event
    /// follows.
    fn close(&mut self, connection: ConnectionId);

    /// Resets a connection. The id is invalid at once, and no event follows.
    fn abort(&mut self, connection: ConnectionId);

    /// Sends queued bytes and packets. Returns the amount of work done.
    fn flush(&mut self, now: Nanos) -> usize;

    /// Publishes the counters if that is due; always at [`Nanos::MAX`].
    fn publish(&mut self, now: Nanos);

    /// Sends a UDP datagram, multicast or unicast. Returns `false` if the device has no room now,
    /// or if a unicast neighbour's address is not known yet; it is then requested.
    fn send_datagram(&mut self, to: SocketAddrV4, payload: &[u8]) -> bool;

    /// As [`Transport::send_datagram`], but it may wait for the next [`Transport::flush`].
    fn queue_datagram(&mut self, to: SocketAddrV4, payload: &[u8]) -> bool {
        self.send_datagram(to, payload)
    }

    /// Removes the oldest datagram received at the configured port, and returns its sender and its
    /// payload of at most [`DATAGRAM_BYTES_MAX`] bytes. Only datagrams from allowed networks are
    /// returned. Datagrams are lost if they are not taken in time.
    fn next_datagram(&mut self) -> Option<(SocketAddrV4, &[u8])>;
}
