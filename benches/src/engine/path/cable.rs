//! A cable in memory between brokers and a gateway that run in turns: a transport without a
//! network, which notes when an answer leaves the gateway.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use rialto::net::{Arrival, ConnectionId, NetEvent, TimestampSource, Transport};
use rialto::types::Nanos;

/// The brokers' end of the cable. All brokers share it, and one of them asks at a time.
#[derive(Clone, Debug, Default)]
pub(super) struct Cable(Arc<Mutex<Shared>>);

/// The bytes in transit. Both ends hold the lock only to move them, so neither ever waits.
#[derive(Debug, Default)]
struct Shared {
    /// The connection of the broker who asked last.
    requester: usize,
    request: Vec<u8>,
    answer: Vec<u8>,
    /// When the first byte of the answer left the gateway.
    answered_at: Option<Instant>,
}

/// The gateway's end of the cable.
#[derive(Debug)]
pub(super) struct CableTransport {
    cable: Cable,
    connections: Vec<Connection>,
    events: VecDeque<NetEvent>,
    /// The request that the last poll has brought, and the time of that poll.
    arrival: Option<(Arrival, Nanos)>,
    /// The connection that was last read from.
    requester: usize,
    /// Queued bytes for the requester, and for all others, who do not read them.
    answer: Vec<u8>,
    others: Vec<u8>,
}

#[derive(Debug, Default)]
struct Connection {
    received: Vec<u8>,
    /// Bytes at the front of `received` that the gateway has consumed.
    consumed: usize,
}

/// Room for queued bytes of a connection, as the sockets and the stack have it.
const SEND_ROOM: usize = 64 << 10;
const FIRST_PORT: u16 = 40_000;

impl Cable {
    /// Sends a request over the connection with this number. New connections are opened in the
    /// order of their numbers, from 0.
    pub(super) fn ask(&self, connection: usize, request: &[u8]) {
        let mut shared = self.lock();
        shared.requester = connection;
        shared.request.extend_from_slice(request);
        shared.answer.clear();
        shared.answered_at = None;
    }

    /// Appends the answer so far to `into`. Returns when its first byte left the gateway; `None` if
    /// there is no answer yet.
    pub(super) fn hear(&self, into: &mut Vec<u8>) -> Option<Instant> {
        let mut shared = self.lock();
        into.append(&mut shared.answer);
        shared.answered_at
    }

    /// The other end, of which there must be only one.
    pub(super) fn transport(&self) -> CableTransport {
        CableTransport {
            cable: self.clone(),
            connections: Vec::new(),
            events: VecDeque::new(),
            arrival: None,
            requester: 0,
            answer: Vec::with_capacity(SEND_ROOM),
            others: Vec::with_capacity(SEND_ROOM),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl CableTransport {
    fn id(connection: usize) -> ConnectionId {
        let slot = u32::try_from(connection).expect("a few connections");
        ConnectionId { slot, generation: 0 }
    }
}

impl Transport for CableTransport {
    fn poll(&mut self, now: Nanos) -> usize {
        let mut shared = self.cable.lock();
        if shared.request.is_empty() {
            return 0;
        }
        self.requester = shared.requester;
        let id = Self::id(self.requester);
        if self.requester == self.connections.len() {
            self.connections.push(Connection::default());
            let port = FIRST_PORT + u16::try_from(self.requester).expect("a few connections");
            let peer = SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
            self.events.push_back(NetEvent::Opened { connection: id, peer });
        }
        let Connection { received, consumed } = &mut self.connections[self.requester];
        received.append(&mut shared.request);
        self.arrival =
            Some((Arrival::Bytes { connection: id, unread: received.len() - *consumed }, now));
        self.events.push_back(NetEvent::Readable(id));
        1
    }

    /// As the stack over DPDK does.
    fn enable_arrivals(&mut self) -> TimestampSource {
        TimestampSource::Poll
    }

    fn next_arrival(&mut self) -> Option<(Arrival, Nanos)> {
        self.arrival.take()
    }

    fn next_event(&mut self) -> Option<NetEvent> {
        self.events.pop_front()
    }

    fn received(&mut self, connection: ConnectionId) -> &[u8] {
        let Connection { received, consumed } = &self.connections[connection.slot as usize];
        &received[*consumed..]
    }

    fn consume(&mut self, connection: ConnectionId, count: usize) {
        let Connection { received, consumed } = &mut self.connections[connection.slot as usize];
        *consumed += count;
        if *consumed == received.len() {
            received.clear();
            *consumed = 0;
        }
    }

    fn send(&mut self, connection: ConnectionId, bytes: &[u8]) -> bool {
        let is_answer = connection.slot as usize == self.requester;
        let queue = if is_answer { &mut self.answer } else { &mut self.others };
        queue.extend_from_slice(bytes);
        true
    }

    fn send_room(&self, _connection: ConnectionId) -> usize {
        SEND_ROOM
    }

    fn close(&mut self, _connection: ConnectionId) {}

    fn abort(&mut self, _connection: ConnectionId) {}

    fn flush(&mut self, _now: Nanos) -> usize {
        self.others.clear();
        if self.answer.is_empty() {
            return 0;
        }
        let mut shared = self.cable.lock();
        shared.answered_at.get_or_insert_with(Instant::now);
        shared.answer.append(&mut self.answer);
        1
    }

    fn publish(&mut self, _now: Nanos) {}

    /// The feed goes nowhere.
    fn send_datagram(&mut self, _to: SocketAddrV4, _payload: &[u8]) -> bool {
        true
    }

    fn next_datagram(&mut self) -> Option<(SocketAddrV4, &[u8])> {
        None
    }
}
