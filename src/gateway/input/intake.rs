//! An order's way in: queues what arrives, and reads the queue in its order. Messages become
//! commands in the ring.
//!
//! [`Core::take_input`] fills the queue, and [`Core::read_arrivals`] empties it. Reading stops
//! while the window is closed, so nothing passes the first entry. Only a session that cannot be
//! read for a reason of its own leaves the queue: its login is undecided, or it is over its rate
//! limit. It joins again at the end.

use std::net::SocketAddrV4;
use std::ops::ControlFlow::{self, Break, Continue};

use rialto_net::{Arrival, ConnectionId, NetEvent, Transport};
use rialto_protocol::types::command::{CommandHeader, PortDown};
use rialto_protocol::types::{
    Connection, DownReason, FRAME_COMMANDS_MAX, Nanos, PortKind, Record as _,
};
use rialto_protocol::wire::inquiry::Question;
use rialto_protocol::wire::soup::LoginRequest;
use tracing::field::display;
use tracing::{debug, warn};

use super::arrivals::{Entry, Item, length};
use super::inbound::{self, Origin, Written};
use super::stopped::TOO_MANY_REQUESTS;
use super::throttle::{OVER_TOO_LONG, Throttle, Verdict};
use crate::core::Core;
use crate::output::socket::SessionSocket;
use crate::sessions::connection::{ClientConnection, LoginState, connection_token};
use crate::sessions::session::{PACKET_LENGTH_MAX, Received, Request, Violation};

/// Network events handled in one duty cycle.
const NET_EVENTS_PER_CYCLE_MAX: usize = 256;
/// Messages read in one duty cycle. On one thread with sequencer and engine, order entry runs twice
/// in each turn, and so can fill the four frames that the sequencer writes in one cycle.
const MESSAGES_PER_CYCLE_MAX: usize = 2 * FRAME_COMMANDS_MAX;
/// This many bytes of heartbeats or debug packets count as a message.
const BYTES_PER_MESSAGE: usize = 64;
/// Size of the longest packet, with its length field.
const PACKET_BYTES_MAX: usize = size_of::<u16>() + PACKET_LENGTH_MAX;

/// The bytes of a TCP connection that one entry of the queue stands for.
#[derive(Clone, Copy, Debug)]
struct Span {
    slot: u32,
    /// The offset in the connection's stream at which they end.
    end: u32,
    arrived: Nanos,
}

/// The state of a [`Span`] after a message of it was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SpanState {
    /// It has more bytes.
    HasMore,
    /// Its login was accepted. Any bytes after the login are read next.
    LoggedIn,
    /// It has no further whole packet.
    Exhausted,
    /// Its session has left the queue, or has ended.
    LeftQueue,
}

/// The result of [`Core::read_message`].
#[derive(Clone, Copy, Debug)]
struct MessageRead {
    state: SpanState,
    /// Its share of [`MESSAGES_PER_CYCLE_MAX`]: one, and more for heartbeats and debug packets.
    work: usize,
}

impl MessageRead {
    /// An attempt that has read no packet. It counts as one message.
    const fn without_packet(state: SpanState) -> Self {
        Self { state, work: 1 }
    }
}

/// The result of reading the first entry of the queue.
#[derive(Clone, Copy, Debug)]
struct EntryRead {
    /// The part of the entry that stays at the head of the queue, if any.
    rest: Option<Item>,
    /// Its share of [`MESSAGES_PER_CYCLE_MAX`]; at least one.
    work: usize,
}

/// Filling the queue.
impl Core {
    /// Queues the input of the last poll in the order of the wire, and handles the transport's
    /// events. Returns the number of events and datagrams.
    pub(crate) fn take_input<T: Transport>(&mut self, transport: &mut T) -> usize {
        let mut events = 0;
        let mut datagrams = 0;
        loop {
            // Arrivals come before events: the end of a connection must not pass its last bytes.
            while let Some((arrival, time)) = transport.next_arrival() {
                match arrival {
                    Arrival::Bytes { connection: id, unread } => self.on_bytes(id, unread, time),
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

    /// Queues a connection on which bytes arrived at `time`, so that it now has `unread` bytes.
    #[inline]
    fn on_bytes(&mut self, id: ConnectionId, unread: usize, time: Nanos) {
        if unread > 0
            && let Some(slot) = self.slot_of_id(id)
            && let Some(connection) = &mut self.connections[slot as usize]
        {
            connection.input.unread = length(unread);
            self.enqueue(slot, time);
        }
    }

    #[inline]
    fn on_net_event<T: Transport>(&mut self, event: NetEvent, transport: &mut T) {
        match event {
            // Its bytes were reported as an arrival.
            NetEvent::Readable(_) => {}
            NetEvent::Opened { connection, peer } => {
                self.on_opened(connection, peer);
                // Arrivals before this event found no session.
                self.on_bytes(connection, transport.received(connection).len(), self.now);
            }
            NetEvent::Writable(id) => {
                if let Some(slot) = self.slot_of_id(id) {
                    self.unpark(slot);
                }
            }
            NetEvent::Ended(id) => self.on_peer_closed(id),
            NetEvent::Closed(id) => {
                if let Some(slot) = self.slot_of_id(id) {
                    self.depart(slot, DownReason::Lost);
                }
            }
        }
    }

    fn on_opened(&mut self, id: ConnectionId, peer: SocketAddrV4) {
        let slot = self.slot_for(id);
        self.grow(slot);
        let token = connection_token(self.config.shard, slot, id.generation);
        let throttle = Throttle::new(self.config.messages_per_second_max);
        let connection =
            ClientConnection::new(SessionSocket::Tcp(id), token, peer, throttle, self.now);
        self.connections[slot as usize] = Some(connection);
        self.arm_timer(slot);
        self.counters.connections += 1;
        debug!(%peer, "connected");
    }

    /// Whole packets received before a close or a reset still count; the session ends after them.
    fn on_peer_closed(&mut self, id: ConnectionId) {
        let Some(slot) = self.slot_of_id(id) else { return };
        if let Some(connection) = &mut self.connections[slot as usize] {
            connection.has_peer_closed = true;
            self.rejoin_queue(slot);
        }
    }

    /// Adds a connection's unread bytes to the end of the queue. Until its login is accepted it has
    /// one entry for one packet, so that unknown peers cannot make the queue long.
    #[inline]
    fn enqueue(&mut self, slot: u32, time: Nanos) {
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        let ClientConnection { token, input, login, .. } = connection;
        let bytes = match login {
            LoginState::Up { .. } => input.unread,
            _ if input.entries > 0 => return,
            _ => input.unread.min(length(PACKET_BYTES_MAX)),
        };
        self.arrivals.push_bytes(*token, input, bytes, time);
    }

    /// Adds a session to the end of the queue, unless it has an entry.
    pub(crate) fn rejoin_queue(&mut self, slot: u32) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        if connection.input.entries == 0 {
            self.enqueue(slot, self.now);
        }
    }
}

/// Reading the queue.
impl Core {
    /// Reads the queue from its first entry on, as far as the duty cycle and the window allow.
    /// Returns the work that it has done, in the units of [`MessageRead::work`].
    pub(crate) fn read_arrivals<T: Transport>(&mut self, transport: &mut T) -> usize {
        debug_assert!(self.leadership.serves(), "only the leader's gateways make commands");
        let mut work = 0;
        self.merge.release(&mut self.arrivals, self.now);
        while !self.arrivals.is_empty()
            && self.may_read(work)
            && let Some(Entry { time, item }) = self.arrivals.begin()
        {
            let read = match item {
                Item::Bytes { token, end } => self.read_bytes(token, end, time, work, transport),
                Item::Datagram { token, bytes } => {
                    EntryRead { rest: self.read_datagram(token, bytes, time, transport), work: 1 }
                }
                Item::Departure { port, epoch, reason } => {
                    let header = CommandHeader::new::<PortDown>(port, epoch, time);
                    let down = PortDown { header, reason: reason.byte(), reserved: [0; 39] };
                    self.window.push(down.lines());
                    EntryRead { rest: None, work: 1 }
                }
            };
            work += read.work;
            self.arrivals.finish(read.rest);
            // The session may have joined the queue again.
            self.merge.release(&mut self.arrivals, self.now);
        }
        if !self.arrivals.is_empty() && !self.window.is_open() {
            self.counters.ring_full += 1;
        }
        work
    }

    /// Whether a further message may be read after `work` others. Each makes at most one command.
    #[inline]
    fn may_read(&self, work: usize) -> bool {
        work < MESSAGES_PER_CYCLE_MAX && self.window.is_open()
    }

    /// Reads the messages in a connection's bytes before the offset `end`, in a duty cycle that has
    /// done `work_before`.
    fn read_bytes<T: Transport>(
        &mut self,
        token: Connection,
        end: u32,
        arrived: Nanos,
        work_before: usize,
        transport: &mut T,
    ) -> EntryRead {
        let Some(slot) = self.slot_of_token(token) else {
            return EntryRead { rest: None, work: 1 };
        };
        let span = Span { slot, end, arrived };
        let mut work = 0;
        loop {
            let read = self.read_message(span, transport);
            work += read.work;
            if matches!(read.state, SpanState::Exhausted | SpanState::LeftQueue) {
                self.finish_span(span, read.state, transport);
                return EntryRead { rest: None, work };
            }
            if !self.may_read(work_before + work) {
                return EntryRead { rest: Some(Item::Bytes { token, end }), work };
            }
        }
    }

    /// Ends a session's entry in the queue. After its last entry, decides what the session does
    /// next.
    #[inline]
    fn finish_span<T: Transport>(&mut self, span: Span, state: SpanState, transport: &mut T) {
        let Some(connection) = &mut self.connections[span.slot as usize] else { return };
        let input = &mut connection.input;
        debug_assert!(input.entries > 0, "a session counts its entries in the queue");
        input.entries -= 1;
        if state != SpanState::Exhausted || input.entries > 0 {
            return;
        }
        if !connection.socket.is_tcp() {
            return;
        }
        if input.unread > input.before(span.end) {
            // Later bytes have no entry, because the session had too many or was not logged in.
            self.enqueue(span.slot, self.now);
        } else if connection.has_peer_closed {
            self.disconnect(span.slot, DownReason::Lost, transport);
        } else {
            connection.throttle.note_all_read();
        }
    }

    /// Checks the session's login and its rate limit. Continues with its connection if the next
    /// packets may be read now.
    #[inline]
    fn check_session<T: Transport>(
        &mut self,
        span: Span,
        transport: &mut T,
    ) -> ControlFlow<SpanState, ConnectionId> {
        let Span { slot, arrived, .. } = span;
        let Some(connection) = &mut self.connections[slot as usize] else {
            return Break(SpanState::LeftQueue);
        };
        let id = match (connection.login, connection.socket) {
            (LoginState::Up { .. } | LoginState::None, SessionSocket::Tcp(id)) => id,
            (LoginState::Held { login, not_before }, _) if self.now >= not_before => {
                return Break(self.read_login(slot, &login, arrived, transport));
            }
            // The bytes after a login stay unread until it is accepted.
            _ => return Break(SpanState::LeftQueue),
        };

        // The throttle goes by the time of arrival. Otherwise a wait in the queue would make a
        // steady session look like a burst.
        match connection.throttle.verdict(arrived) {
            Verdict::Read => Continue(id),
            Verdict::Leave { first } => Break(self.hold_back(slot, first, transport)),
            Verdict::Disconnect => Break(self.end_flood_in_queue(slot, OVER_TOO_LONG, transport)),
        }
    }

    /// Reads the packets of a span up to the first request, and carries that out.
    #[inline]
    fn read_message<T: Transport>(&mut self, span: Span, transport: &mut T) -> MessageRead {
        let Span { slot, end, arrived } = span;
        let now = self.now;
        let id = match self.check_session(span, transport) {
            Continue(id) => id,
            Break(state) => return MessageRead::without_packet(state),
        };
        let connection = self.connections[slot as usize].as_mut().expect("it was just checked");

        // Bytes beyond the span arrived later, and wait for their own entry.
        let span_bytes = connection.input.before(end) as usize;
        let bytes = transport.received(id);
        let bytes = &bytes[..bytes.len().min(span_bytes).min(PACKET_BYTES_MAX)];
        let Received { consumed, packets, request } = match connection.session.receive(now, bytes) {
            Ok(Received { consumed: 0, .. }) => {
                return MessageRead::without_packet(SpanState::Exhausted);
            }
            Ok(received) => received,
            Err(violation) => {
                return MessageRead::without_packet(self.end_violation(slot, violation, transport));
            }
        };
        connection.throttle.spend(packets, arrived);
        connection.input.consume(length(consumed));
        self.counters.bytes_in += consumed as u64;
        // Heartbeats and debug packets are work too, or a flood of them would prolong the cycle.
        let is_only_a_request = packets <= 1 && request.is_some();
        let work = if is_only_a_request { 1 } else { 1 + consumed / BYTES_PER_MESSAGE };

        let state = 'request: {
            match request {
                None => {}
                Some(Request::Message(message)) => {
                    if let LoginState::Up { port, epoch } = connection.login {
                        // A firm that is stopped may send only a limited number of requests.
                        if !self.stopped.take(port, message, &self.ports, now) {
                            break 'request self.end_flood_in_queue(
                                slot,
                                TOO_MANY_REQUESTS,
                                transport,
                            );
                        }
                        let origin = Origin { port, epoch, arrived };
                        match self.make_command(message, origin) {
                            Ok(Written::Lines(size)) => self.push_command(size, origin, transport),
                            Ok(Written::Ignored) => {}
                            Err(why) => break 'request self.end_violation(slot, why, transport),
                        }
                    }
                }
                Some(Request::Login(login)) => {
                    // Consumed first, because a refusal reads the packet after the login.
                    transport.consume(id, consumed);
                    break 'request self.read_login(slot, &login, arrived, transport);
                }
                Some(Request::Logout) => {
                    self.disconnect(slot, DownReason::Logout, transport);
                    break 'request SpanState::LeftQueue;
                }
                Some(Request::Question(text)) => {
                    if let Some(question) = Question::parse(text) {
                        self.answer(slot, question, transport);
                    }
                }
            }
            // Only now, because the request borrows the connection's buffer.
            transport.consume(id, consumed);
            if consumed == span_bytes { SpanState::Exhausted } else { SpanState::HasMore }
        };
        MessageRead { state, work }
    }

    /// Writes the command for a message into `self.command`.
    #[inline]
    fn make_command(&mut self, message: &[u8], origin: Origin) -> Result<Written, Violation> {
        // A session without an epoch only reads a trading day that has ended.
        if origin.epoch.is_none() {
            return Ok(Written::Ignored);
        }
        let Some(port) = self.ports.get_mut(origin.port) else { return Ok(Written::Ignored) };
        inbound::write_command(port, message, origin, &self.market, &mut self.command)
    }

    /// Hands the first `size` lines of `self.command` to the sequencer.
    #[inline]
    pub(crate) fn push_command<T: Transport>(
        &mut self,
        size: usize,
        origin: Origin,
        transport: &T,
    ) {
        let command = &self.command[..size];
        debug_assert!(
            CommandHeader::view(command).is_some_and(|header| {
                header.port == origin.port
                    && header.epoch == origin.epoch
                    && usize::from(header.lines) == size
            }),
            "a command has the port and epoch of its session, and states its own size"
        );
        // The trace must exist before another thread can take the command from the ring.
        self.tracing.command_admitted(command, origin, transport, self.now);
        if self.config.serves == PortKind::Admin {
            self.pending_commands.remember(origin.port, command);
        }
        self.window.push(command);
        self.counters.messages_in += 1;
    }

    /// Decides a login. The session stays in the queue only if it is up at once.
    fn read_login<T: Transport>(
        &mut self,
        slot: u32,
        login: &LoginRequest,
        arrived: Nanos,
        transport: &mut T,
    ) -> SpanState {
        self.decide_login(slot, login, arrived, transport);
        match self.connections[slot as usize] {
            Some(ClientConnection { login: LoginState::Up { .. }, .. }) => SpanState::LoggedIn,
            _ => SpanState::LeftQueue,
        }
    }
}

/// Sessions that send too much, or break the protocol.
impl Core {
    /// Takes a session that is over its rate limit out of the queue; its timer lets it join again.
    /// `is_first` says that it was within the limit until now.
    #[cold]
    fn hold_back<T: Transport>(
        &mut self,
        slot: u32,
        is_first: bool,
        transport: &mut T,
    ) -> SpanState {
        let Some(connection) = &mut self.connections[slot as usize] else {
            return SpanState::LeftQueue;
        };
        // The input of a stopped firm must not wait, because it could outlast the stop.
        if let LoginState::Up { port, .. } = connection.login
            && self.stopped.contains(port, &self.ports)
        {
            return self.end_flood_in_queue(slot, TOO_MANY_REQUESTS, transport);
        }
        self.counters.throttled += u64::from(is_first);
        connection.throttled = connection.throttled.saturating_add(1);
        self.arm_timer(slot);
        SpanState::LeftQueue
    }

    fn end_flood_in_queue<T: Transport>(
        &mut self,
        slot: u32,
        why: &str,
        transport: &mut T,
    ) -> SpanState {
        self.end_flood(slot, why, transport);
        SpanState::LeftQueue
    }

    /// Ends a session that sends too much, and drops its unread input. The connection is closed in
    /// order, because a reset would discard the reason.
    #[cold]
    pub(crate) fn end_flood<T: Transport>(&mut self, slot: u32, why: &str, transport: &mut T) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        if self.log_limits.about(connection).has_room(self.now) {
            let name = connection.port_name(&self.ports).map(display);
            warn!(peer = %connection.peer, name, "disconnected: {why}");
        }
        self.counters.floods += 1;
        connection.socket.send_text(&why, transport);
        self.disconnect(slot, DownReason::Violation, transport);
    }

    /// Ends a session that has broken the protocol.
    #[cold]
    fn end_violation<T: Transport>(
        &mut self,
        slot: u32,
        violation: Violation,
        transport: &mut T,
    ) -> SpanState {
        if let Some(connection) = &self.connections[slot as usize]
            && self.log_limits.about(connection).has_room(self.now)
        {
            let name = connection.port_name(&self.ports).map(display);
            warn!(peer = %connection.peer, name, %violation, "disconnected");
        }
        self.counters.violations += 1;
        self.disconnect(slot, DownReason::Violation, transport);
        SpanState::LeftQueue
    }
}
