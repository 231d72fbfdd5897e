//! Queues what arrives, and reads the queue in its order: messages become commands in the ring.
//!
//! Reading stops while the window is closed, so nothing passes the first place. Only a session that
//! cannot be read for a reason of its own leaves the queue: its login is undecided, or it is over
//! its rate limit. It joins again at the end.

use std::net::SocketAddrV4;

use rialto_net::{Arrival, ConnectionId, NetEvent, Transport};
use rialto_protocol::types::command::{CommandHeader, PortDown};
use rialto_protocol::types::{
    self as types, DownReason, FRAME_COMMANDS_MAX, Nanos, PortId, PortKind, Record as _,
};
use rialto_protocol::wire::inquiry::Question;
use rialto_protocol::wire::soup::LoginRequest;
use rialto_runtime::log::tracing::field::display;
use rialto_runtime::log::{debug, warn};

use super::arrivals::{Entry, Item, length};
use super::connection::{ClientConnection, LoginState};
use super::core::Core;
use super::inbound;
use super::link::Link;
use super::session::{PACKET_LENGTH_MAX, Received, Request, Violation};
use super::stopped::TOO_MANY_REQUESTS;
use super::throttle::{OVER_TOO_LONG, Throttle, Verdict};
use super::with_arrivals::WithArrivals;

/// Network events handled in one duty cycle.
pub(super) const NET_EVENTS_PER_CYCLE_MAX: usize = 256;
/// Messages read in one duty cycle. A gateway on the sequencer's thread runs twice in each of its
/// cycles, and so fills the frames that the sequencer writes at once.
const MESSAGES_PER_CYCLE_MAX: usize = 2 * FRAME_COMMANDS_MAX;
/// So many bytes of heartbeats or debug packets count as a message.
const BYTES_PER_MESSAGE: usize = 64;
/// Size of the longest packet, with its length field.
const PACKET_BYTES_MAX: usize = size_of::<u16>() + PACKET_LENGTH_MAX;

/// What came of reading a message of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Read {
    /// The place has more bytes.
    Partly,
    /// The place has no further whole packet.
    All,
    /// The session has left the queue.
    Left,
}

impl Core {
    /// Queues the input of the last poll in the order of the wire, and handles the transport's
    /// events. Returns the number of events and datagrams.
    pub(super) fn take_input<T: Transport>(&mut self, transport: &mut T) -> usize {
        let mut events = 0;
        let mut datagrams = 0;
        loop {
            // Arrivals come before events: the end of a connection must not pass its last bytes.
            while let Some((arrival, time)) = transport.next_arrival() {
                match arrival {
                    Arrival::Bytes(id, unread) => self.arrived(id, unread, time),
                    Arrival::Datagram => {
                        datagrams += usize::from(self.take_datagram(transport, time));
                    }
                }
            }
            if events == NET_EVENTS_PER_CYCLE_MAX {
                break;
            }
            let Some(event) = transport.next_event() else { break };
            self.on_net_event(event, transport);
            events += 1;
        }
        events + datagrams
    }

    #[inline]
    fn arrived(&mut self, id: ConnectionId, unread: usize, time: Nanos) {
        let Some(slot) = self.slot_of_id(id).filter(|_| unread > 0) else { return };
        if let Some(connection) = &mut self.connections[slot as usize] {
            connection.input.unread = length(unread);
            self.place(slot, time);
        }
    }

    #[inline]
    fn on_net_event<T: Transport>(&mut self, event: NetEvent, transport: &mut T) {
        match event {
            // Its bytes were reported as an arrival.
            NetEvent::Readable(_) => {}
            NetEvent::Opened { connection, peer } => {
                self.opened(connection, peer, self.now);
                // Arrivals before this event found no session.
                self.arrived(connection, transport.received(connection).len(), self.now);
            }
            NetEvent::Writable(id) => {
                if let Some(slot) = self.slot_of_id(id) {
                    self.unpark(slot);
                }
            }
            NetEvent::Ended(id) => self.ended(id),
            NetEvent::Closed(id) => {
                if let Some(slot) = self.slot_of_id(id) {
                    self.depart(slot, DownReason::Lost);
                }
            }
        }
    }

    fn opened(&mut self, id: ConnectionId, peer: SocketAddrV4, now: Nanos) {
        let slot = self.slot_of(id);
        self.grow(slot);
        let token = connection_token(self.config.shard, slot, id.generation);
        let throttle = Throttle::new(self.config.messages_per_second_max);
        let connection = ClientConnection::new(Link::Tcp(id), token, peer, throttle, now);
        self.connections[slot as usize] = Some(connection);
        self.arm(slot);
        self.counters.connections += 1;
        debug!(%peer, "connected");
    }

    /// Whole packets received before a close or a reset still count; the session ends after them.
    fn ended(&mut self, id: ConnectionId) {
        let Some(slot) = self.slot_of_id(id) else { return };
        if let Some(connection) = &mut self.connections[slot as usize] {
            connection.has_peer_closed = true;
            self.queue(slot);
        }
    }

    /// Gives a connection's unread bytes the last place. Before its login is accepted it has one
    /// place for one packet, so that strangers cannot make the queue long.
    #[inline]
    fn place(&mut self, slot: u32, time: Nanos) {
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        let ClientConnection { token, input, login, .. } = connection;
        let bytes = match login {
            LoginState::Up { .. } => input.unread,
            _ if input.entries > 0 => return,
            _ => input.unread.min(length(PACKET_BYTES_MAX)),
        };
        self.arrivals.push_bytes(*token, input, bytes, time);
    }

    /// Lets a session join the queue again, unless it is in it.
    pub(super) fn queue(&mut self, slot: u32) {
        if self.connections[slot as usize].as_ref().is_some_and(|it| it.input.entries == 0) {
            self.place(slot, self.now);
        }
    }

    /// Reads the queue from its first place on, as far as the duty cycle and the window allow.
    pub(super) fn read_arrivals<T: Transport>(&mut self, transport: &mut WithArrivals<T>) -> usize {
        let mut work = 0;
        self.merge.release(&mut self.arrivals, self.now);
        while !self.arrivals.is_empty()
            && self.may_read(work)
            && let Some(Entry { time, item }) = self.arrivals.begin()
        {
            work += 1;
            let left = match item {
                Item::Bytes { of, end } => {
                    let slot = self.slot_of_token(of);
                    let read = slot.map(|it| self.read_bytes(it, end, time, &mut work, transport));
                    (read == Some(Read::Partly)).then_some(item)
                }
                Item::Datagram { of, bytes } => self.read_datagram(of, bytes, time, transport),
                Item::Departure { port, epoch, reason } => {
                    let header = CommandHeader::new::<PortDown>(port, epoch, time);
                    let down = PortDown { header, reason: reason.byte(), reserved: [0; 39] };
                    self.window.push(down.lines());
                    None
                }
            };
            self.arrivals.finish(left);
            // The session may have joined the queue again.
            self.merge.release(&mut self.arrivals, self.now);
        }
        self.counters.ring_full += u64::from(!self.arrivals.is_empty() && !self.window.is_open());
        work
    }

    #[inline]
    fn may_read(&self, work: usize) -> bool {
        work < MESSAGES_PER_CYCLE_MAX && self.window.is_open()
    }

    /// Reads a connection's bytes before the offset `end`, which arrived at `time`.
    fn read_bytes<T: Transport>(
        &mut self,
        slot: u32,
        end: u32,
        time: Nanos,
        work: &mut usize,
        transport: &mut WithArrivals<T>,
    ) -> Read {
        let read = loop {
            match self.read_message(slot, end, time, work, transport) {
                Read::Partly if self.may_read(*work) => *work += 1,
                Read::Partly => return Read::Partly,
                read => break read,
            }
        };
        let Some(connection) = &mut self.connections[slot as usize] else { return read };
        let input = &mut connection.input;
        input.entries -= 1;
        let (Read::All, 0, Link::Tcp(id)) = (read, input.entries, connection.link) else {
            return read;
        };
        input.unread = length(transport.unread_bytes(id, input.unread as usize));
        if input.unread > input.before(end) {
            self.place(slot, self.now);
        } else if connection.has_peer_closed {
            self.disconnect(slot, DownReason::Lost, transport);
        } else {
            connection.throttle.note_all_read();
        }
        read
    }

    #[inline]
    fn read_message<T: Transport>(
        &mut self,
        slot: u32,
        end: u32,
        time: Nanos,
        work: &mut usize,
        transport: &mut T,
    ) -> Read {
        let now = self.now;
        let Some(connection) = &mut self.connections[slot as usize] else { return Read::Left };
        let id = match (connection.login, connection.link) {
            (LoginState::Up { .. } | LoginState::None, Link::Tcp(id)) => id,
            (LoginState::Held { login, not_before }, _) if now >= not_before => {
                return self.read_login(slot, &login, time, transport);
            }
            _ => return Read::Left,
        };
        // By the time of arrival, so that a wait in the queue makes no burst of a steady session.
        match connection.throttle.verdict(time) {
            Verdict::Read => {}
            Verdict::Leave { .. }
                if let LoginState::Up { port, .. } = connection.login
                    && self.stopped.contains(port, &self.ports) =>
            {
                self.end_flood(slot, TOO_MANY_REQUESTS, transport);
                return Read::Left;
            }
            // The session's timer lets it join again.
            Verdict::Leave { first } => {
                self.counters.throttled += u64::from(first);
                connection.throttled = connection.throttled.saturating_add(1);
                self.arm(slot);
                return Read::Left;
            }
            Verdict::Disconnect => {
                self.end_flood(slot, OVER_TOO_LONG, transport);
                return Read::Left;
            }
        }
        let (bytes, placed) = (transport.received(id), connection.input.before(end) as usize);
        let bytes = &bytes[..bytes.len().min(placed).min(PACKET_BYTES_MAX)];
        let Received { consumed, packets, request } = match connection.session.receive(now, bytes) {
            Ok(Received { consumed: 0, .. }) => return Read::All,
            Ok(received) => received,
            Err(violation) => return self.violated(slot, violation, transport),
        };
        connection.throttle.spend(packets, time);
        connection.input.consume(length(consumed));
        self.counters.bytes_in += consumed as u64;
        if packets > 1 || request.is_none() {
            *work += consumed / BYTES_PER_MESSAGE;
        }
        match request {
            None => {}
            Some(Request::Login(login)) => {
                transport.consume(id, consumed);
                return self.read_login(slot, &login, time, transport);
            }
            Some(Request::Logout) => {
                self.disconnect(slot, DownReason::Logout, transport);
                return Read::Left;
            }
            Some(Request::Question(text)) => {
                if let Some(question) = Question::parse(text) {
                    self.answer(slot, question, transport);
                }
            }
            Some(Request::Message(message))
                if let LoginState::Up { port, .. } = connection.login
                    && !self.stopped.take(port, message, &self.ports, now) =>
            {
                self.end_flood(slot, TOO_MANY_REQUESTS, transport);
                return Read::Left;
            }
            // Without an epoch the trading day has ended, and orders are ignored.
            Some(Request::Message(message)) => {
                if let LoginState::Up { port, epoch } = connection.login
                    && !epoch.is_none()
                    && let Some(sender) = self.ports.get_mut(port)
                {
                    let (market, lines) = (&self.market, &mut self.command);
                    match inbound::command(sender, message, (epoch, time), market, lines) {
                        Ok(lines) => self.admit(port, lines, time, transport),
                        Err(violation) => return self.violated(slot, violation, transport),
                    }
                }
            }
        }
        transport.consume(id, consumed);
        if consumed == placed { Read::All } else { Read::Partly }
    }

    /// What follows a login stays unread until that is accepted.
    fn read_login<T: Transport>(
        &mut self,
        slot: u32,
        login: &LoginRequest,
        time: Nanos,
        transport: &mut T,
    ) -> Read {
        self.decide_login(slot, login, transport, time);
        match self.connections[slot as usize].as_ref().map(|connection| connection.login) {
            Some(LoginState::Up { .. }) => Read::Partly,
            _ => Read::Left,
        }
    }

    /// Hands the first `lines` of `self.command` to the sequencer; none for an ignored message.
    #[inline]
    pub(super) fn admit<T: Transport>(
        &mut self,
        port: PortId,
        lines: usize,
        time: Nanos,
        transport: &T,
    ) {
        if lines == 0 {
            return;
        }
        if let Some(traces) = &mut self.traces {
            traces.parsed(port, transport.first_stamp(), time, self.now);
        }
        if self.config.serves == PortKind::Admin {
            self.pending_commands.note(port, &self.command[..lines]);
        }
        self.window.push(&self.command[..lines]);
        self.counters.messages_in += 1;
    }

    /// Ends a session that sends too much, and drops its unread input. The connection is closed in
    /// order, because a reset would discard the reason.
    #[cold]
    pub(super) fn end_flood<T: Transport>(&mut self, slot: u32, why: &str, transport: &mut T) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        if self.log_limits.about(connection).has_room(self.now) {
            let name = connection.port_name(&self.ports).map(display);
            warn!(peer = %connection.peer, name, "disconnected: {why}");
        }
        self.counters.floods += 1;
        connection.link.send_text(&why, transport);
        self.disconnect(slot, DownReason::Violation, transport);
    }

    fn violated<T: Transport>(
        &mut self,
        slot: u32,
        violation: Violation,
        transport: &mut T,
    ) -> Read {
        if let Some(connection) = &self.connections[slot as usize]
            && self.log_limits.about(connection).has_room(self.now)
        {
            let name = connection.port_name(&self.ports).map(display);
            warn!(peer = %connection.peer, name, %violation, "disconnected");
        }
        self.counters.violations += 1;
        self.disconnect(slot, DownReason::Violation, transport);
        Read::Left
    }
}

/// Identifies a connection in the log: the shard in the top byte, then 24 bits of the slot's
/// generation, then 32 bits of the slot.
pub(super) fn connection_token(shard: u8, slot: u32, generation: u32) -> types::Connection {
    let generation = u64::from(generation & GENERATION_MASK);
    types::Connection(u64::from(shard) << 56 | generation << 32 | u64::from(slot))
}

pub(super) fn shard_and_slot(token: types::Connection) -> (u8, u32) {
    let bytes = token.0.to_be_bytes();
    (bytes[0], u32::from_be_bytes([bytes[4], bytes[5], bytes[6], bytes[7]]))
}

const GENERATION_MASK: u32 = 0x00FF_FFFF;
