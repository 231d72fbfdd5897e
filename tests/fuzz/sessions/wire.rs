//! A transport in memory, on which a script decides when bytes arrive and how a connection ends.
//! The target `frames` tests the network stack.

use std::collections::VecDeque;
use std::mem;
use std::net::SocketAddrV4;
use std::sync::{Arc, Mutex, MutexGuard};

use rialto::net::{Arrival, ConnectionId, NetEvent, TimestampSource, Transport};
use rialto::types::Nanos;

/// Small, so that a few messages fill it when a client stops reading.
const SEND_BUFFER_BYTES: usize = 1_024;

/// The network between the clients and the gateway.
#[derive(Debug, Default)]
pub(super) struct Wire {
    /// The latest connection of each slot.
    sockets: Vec<Socket>,
    events: VecDeque<NetEvent>,
    /// The connections that have new bytes, in the order of the wire.
    arrivals: VecDeque<ConnectionId>,
    datagrams_in: VecDeque<Datagram>,
    datagrams_out: Vec<Datagram>,
}

#[derive(Debug, Default)]
struct Socket {
    generation: u32,
    /// Whether the gateway may use the connection.
    is_open: bool,
    /// Whether the client has closed its direction.
    has_ended: bool,
    inbound: Vec<u8>,
    outbound: Vec<u8>,
}

/// A datagram from or to a client.
#[derive(Debug)]
pub(super) struct Datagram {
    pub(super) client: SocketAddrV4,
    pub(super) payload: Vec<u8>,
}

/// The clients' side.
impl Wire {
    /// Opens a connection in the first free slot.
    pub(super) fn connect(&mut self, peer: SocketAddrV4) -> ConnectionId {
        let is_free = |socket: &Socket| !socket.is_open && socket.outbound.is_empty();
        let slot = self.sockets.iter().position(is_free).unwrap_or(self.sockets.len());
        if slot == self.sockets.len() {
            self.sockets.push(Socket::default());
        }
        let generation = self.sockets[slot].generation + 1;
        self.sockets[slot] = Socket { generation, is_open: true, ..Socket::default() };
        let connection = ConnectionId { slot: u32::try_from(slot).unwrap(), generation };
        self.events.push_back(NetEvent::Opened { connection, peer });
        connection
    }

    pub(super) fn write(&mut self, connection: ConnectionId, bytes: &[u8]) {
        if let Some(socket) = self.open_socket(connection)
            && !socket.has_ended
        {
            socket.inbound.extend_from_slice(bytes);
            self.arrivals.push_back(connection);
        }
    }

    /// Takes all that the gateway has sent, also after it has closed the connection.
    pub(super) fn read(&mut self, connection: ConnectionId) -> Vec<u8> {
        let Some(socket) = self.socket(connection) else { return Vec::new() };
        let bytes = mem::take(&mut socket.outbound);
        if socket.is_open && !bytes.is_empty() {
            self.events.push_back(NetEvent::Writable(connection));
        }
        bytes
    }

    /// Closes the client's direction.
    pub(super) fn end(&mut self, connection: ConnectionId) {
        if let Some(socket) = self.open_socket(connection)
            && !socket.has_ended
        {
            socket.has_ended = true;
            self.events.push_back(NetEvent::Ended(connection));
        }
    }

    pub(super) fn reset(&mut self, connection: ConnectionId) {
        let Some(socket) = self.socket(connection) else { return };
        socket.outbound.clear();
        if socket.is_open {
            socket.is_open = false;
            self.events.push_back(NetEvent::Closed(connection));
        }
    }

    pub(super) fn write_datagram(&mut self, datagram: Datagram) {
        self.datagrams_in.push_back(datagram);
    }

    /// Takes the datagrams to all addresses.
    pub(super) fn read_datagrams(&mut self) -> Vec<Datagram> {
        mem::take(&mut self.datagrams_out)
    }

    fn socket(&mut self, connection: ConnectionId) -> Option<&mut Socket> {
        let socket = self.sockets.get_mut(connection.slot as usize)?;
        (socket.generation == connection.generation).then_some(socket)
    }

    fn open_socket(&mut self, connection: ConnectionId) -> Option<&mut Socket> {
        self.socket(connection).filter(|socket| socket.is_open)
    }
}

/// An end of a [`Wire`]. Its clones share the wire.
#[derive(Clone, Debug, Default)]
pub(super) struct WireEnd {
    wire: Arc<Mutex<Wire>>,
    /// A copy of the bytes that the gateway is reading, which cannot be lent through the lock.
    lent: Vec<u8>,
    polled_at: Nanos,
    /// Datagrams of the last poll that were not reported as arrivals yet.
    unreported_datagrams: usize,
}

impl WireEnd {
    pub(super) fn wire(&self) -> MutexGuard<'_, Wire> {
        self.wire.lock().unwrap()
    }
}

/// The gateway's side.
impl Transport for WireEnd {
    fn poll(&mut self, now: Nanos) -> usize {
        let datagrams = self.wire().datagrams_in.len();
        self.polled_at = now;
        self.unreported_datagrams = datagrams;
        let wire = self.wire();
        wire.events.len() + wire.arrivals.len() + datagrams
    }

    fn enable_arrivals(&mut self) -> TimestampSource {
        TimestampSource::Poll
    }

    fn next_arrival(&mut self) -> Option<(Arrival, Nanos)> {
        let next = self.wire().arrivals.pop_front();
        let arrival = if let Some(connection) = next {
            let unread = self.wire().open_socket(connection).map_or(0, |it| it.inbound.len());
            Arrival::Bytes { connection, unread }
        } else {
            self.unreported_datagrams = self.unreported_datagrams.checked_sub(1)?;
            Arrival::Datagram
        };
        Some((arrival, self.polled_at))
    }

    fn next_event(&mut self) -> Option<NetEvent> {
        self.wire().events.pop_front()
    }

    fn received(&mut self, connection: ConnectionId) -> &[u8] {
        let inbound = self.wire().open_socket(connection).map(|socket| socket.inbound.clone());
        self.lent = inbound.unwrap_or_default();
        &self.lent
    }

    fn consume(&mut self, connection: ConnectionId, count: usize) {
        if let Some(socket) = self.wire().open_socket(connection) {
            socket.inbound.drain(..count);
        }
    }

    fn send(&mut self, connection: ConnectionId, bytes: &[u8]) -> bool {
        let has_room = bytes.len() <= self.send_room(connection);
        let mut wire = self.wire();
        let Some(socket) = wire.open_socket(connection) else { return false };
        if has_room {
            socket.outbound.extend_from_slice(bytes);
        }
        has_room
    }

    fn send_room(&self, connection: ConnectionId) -> usize {
        let mut wire = self.wire();
        wire.open_socket(connection).map_or(0, |socket| SEND_BUFFER_BYTES - socket.outbound.len())
    }

    fn close(&mut self, connection: ConnectionId) {
        let mut wire = self.wire();
        if let Some(socket) = wire.socket(connection) {
            socket.is_open = false;
        }
        // No event follows a close.
        wire.events.retain(|event| match *event {
            NetEvent::Opened { connection: id, .. }
            | NetEvent::Readable(id)
            | NetEvent::Writable(id)
            | NetEvent::Ended(id)
            | NetEvent::Closed(id) => id != connection,
        });
    }

    fn abort(&mut self, connection: ConnectionId) {
        self.close(connection);
        self.wire().reset(connection);
    }

    fn flush(&mut self, _now: Nanos) -> usize {
        0
    }

    fn publish(&mut self, _now: Nanos) {}

    fn send_datagram(&mut self, to: SocketAddrV4, payload: &[u8]) -> bool {
        self.wire().datagrams_out.push(Datagram { client: to, payload: payload.to_vec() });
        true
    }

    fn next_datagram(&mut self) -> Option<(SocketAddrV4, &[u8])> {
        let datagram = self.wire().datagrams_in.pop_front()?;
        self.lent = datagram.payload;
        Some((datagram.client, &self.lent))
    }
}
