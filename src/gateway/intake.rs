//! Takes connections, logins and messages from TCP sessions and writes commands into the ring.
//!
//! A message is only read if the ring has room for its command. What a participant sends after a
//! login request stays unread until the login is decided.

use std::net::SocketAddrV4;

use rialto_net::{ConnectionId, NetEvent, Transport};
use rialto_protocol::types::command::{CommandHeader, PortUp};
use rialto_protocol::types::{
    self as types, DownReason, Epoch, FRAME_COMMANDS_MAX, Nanos, OwnPort, PortId, PortKind,
    PortName, PortSecret, RECORD_LINES_MAX, Record, SessionId,
};
use rialto_protocol::wire::inquiry::Question;
use rialto_protocol::wire::soup;
use rialto_protocol::wire::soup::LoginReject;
use rialto_runtime::log::{debug, info, warn};
use zerocopy::FromZeros as _;

use super::PROBE_SESSION;
use super::admission::Unheard;
use super::connection::{ClientConnection, LoginState};
use super::core::{Core, TURNS_PER_CYCLE_MAX};
use super::inbound;
use super::link::Link;
use super::ports::Port;
use super::refusal::Refusal;
use super::session::{PACKET_LENGTH_MAX, Received, Request, Violation};
use super::throttle::{Throttle, Verdict};

/// Network events handled in one duty cycle.
const NET_EVENTS_PER_CYCLE_MAX: usize = 64;
/// Messages taken from one session in one turn.
pub(super) const MESSAGES_PER_TURN_MAX: usize = 16;
/// Bytes taken from one session in one turn: more than [`MESSAGES_PER_TURN_MAX`] orders, and more
/// than the longest packet.
pub(super) const BYTES_PER_TURN_MAX: usize = 4_096;
/// Turns of a session in one duty cycle if no other session waits: enough to fill a frame, whose
/// fixed costs in the logs and in replication are then shared by more commands.
const TURNS_ALONE_MAX: usize = FRAME_COMMANDS_MAX / MESSAGES_PER_TURN_MAX;
/// A session counts as alone after so many commands without one of another session. Thus a burst
/// gets no further turns while others trade, even if none of them waits at the moment.
const STREAK_COMMANDS_MIN: u64 = 256;
/// Size of the longest packet, with its length field.
const PACKET_BYTES_MAX: usize = size_of::<u16>() + PACKET_LENGTH_MAX;
/// Shortest time between two takeovers of a port by other logins, so that two clients that compete
/// for a port do not fill the log.
const TAKEOVER_INTERVAL: Nanos = Nanos::from_millis(250);

/// The latest commands that all came from one session.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Streak {
    of: types::Connection,
    commands: u64,
}

impl Streak {
    fn note(&mut self, of: types::Connection, commands: u64) {
        if of == self.of {
            self.commands += commands;
        } else if commands > 0 {
            *self = Self { of, commands };
        }
    }
}

impl Core {
    pub(super) fn take_net_events<T: Transport>(&mut self, transport: &mut T, now: Nanos) -> usize {
        for taken in 0..NET_EVENTS_PER_CYCLE_MAX {
            let Some(event) = transport.next_event() else { return taken };
            match event {
                NetEvent::Opened { connection, peer } => self.opened(connection, peer, now),
                NetEvent::Readable(id) => {
                    if let Some(slot) = self.current(id) {
                        self.queue(slot);
                    }
                }
                NetEvent::Writable(id) => {
                    if let Some(slot) = self.current(id) {
                        self.unpark(slot);
                    }
                }
                NetEvent::Ended(id) => self.ended(id),
                NetEvent::Closed(id) => {
                    if let Some(slot) = self.current(id) {
                        self.depart(slot, DownReason::Lost);
                    }
                }
            }
        }
        NET_EVENTS_PER_CYCLE_MAX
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

    /// Whole packets received before the end still count; the connection is closed after them.
    fn ended(&mut self, id: ConnectionId) {
        let Some(slot) = self.current(id) else { return };
        if let Some(connection) = &mut self.connections[slot as usize] {
            connection.ended = true;
            self.queue(slot);
        }
    }

    /// Gives each waiting session a turn, round-robin. A session that has been the only one to send
    /// commands for a while gets further turns, as long as it fills them with commands.
    pub(super) fn serve_waiting<T: Transport>(&mut self, transport: &mut T, now: Nanos) -> usize {
        let is_alone = self.waiting.len() == 1
            && self.waiting[0] == self.streak.of
            && self.streak.commands >= STREAK_COMMANDS_MIN;
        let turns = if is_alone { TURNS_ALONE_MAX } else { self.waiting.len() };
        let mut work = 0;
        for _ in 0..turns.min(TURNS_PER_CYCLE_MAX) {
            let commands_before = self.counters.messages_in;
            let Some(token) = self.waiting.pop_front() else { break };
            let Some(slot) = self.slot_of_token(token) else { continue };
            let Some(connection) = &mut self.connections[slot as usize] else { continue };
            connection.queued = false;
            work += match connection.link {
                Link::Tcp(id) => self.serve(slot, id, transport, now),
                Link::Udp(..) => self.serve_peer(slot, transport, now),
            };
            let commands = self.counters.messages_in - commands_before;
            self.streak.note(token, commands);
            if is_alone && commands < MESSAGES_PER_TURN_MAX as u64 {
                break;
            }
        }
        work
    }

    /// Reads from one TCP session, as much as one turn allows.
    fn serve<T: Transport>(
        &mut self,
        slot: u32,
        id: ConnectionId,
        transport: &mut T,
        now: Nanos,
    ) -> usize {
        let mut bytes_left = BYTES_PER_TURN_MAX;
        for taken in 0..MESSAGES_PER_TURN_MAX {
            // With fewer bytes left, the end of a whole packet could be cut off, and the packet
            // would look incomplete.
            if bytes_left < PACKET_BYTES_MAX {
                break;
            }
            let Some(connection) = &mut self.connections[slot as usize] else { return taken };
            if let LoginState::Sequencing { .. } = connection.login {
                return taken; // later packets stay unread until the login is decided
            }
            if let LoginState::Held { login, not_before } = connection.login {
                if now >= not_before {
                    self.decide_login(slot, &login, transport, now);
                } else {
                    self.queue(slot);
                }
                return taken;
            }
            match connection.throttle.verdict(now) {
                Verdict::Read => {}
                // The session's timer resumes reading.
                Verdict::Leave { first } => {
                    self.counters.throttled += u64::from(first);
                    self.arm(slot);
                    return taken;
                }
                Verdict::Disconnect => {
                    if self.lines.about(connection).has_room(now) {
                        warn!(peer = %connection.peer, "disconnected: over its message rate limit");
                    }
                    self.counters.floods += 1;
                    // Reset, because an orderly close would first have to read everything that the
                    // participant has sent.
                    transport.abort(id);
                    self.depart(slot, DownReason::Violation);
                    return taken;
                }
            }
            if self.commands.room() < RECORD_LINES_MAX {
                self.counters.ring_full += 1;
                self.queue(slot);
                return taken;
            }
            let bytes = transport.received(id);
            let bytes = &bytes[..bytes.len().min(bytes_left)];
            let Received { consumed, packets, request } =
                match connection.session.receive(now, bytes) {
                    Ok(received) => received,
                    Err(violation) => {
                        self.violated(slot, violation, transport);
                        return taken;
                    }
                };
            connection.throttle.spend(packets, now);
            bytes_left -= consumed;
            self.counters.bytes_in += consumed as u64;
            match request {
                None if consumed == 0 => {
                    connection.throttle.has_read_all();
                    if connection.ended {
                        self.disconnect(slot, DownReason::Lost, transport);
                    }
                    return taken;
                }
                None => transport.consume(id, consumed),
                Some(Request::Login(login)) => {
                    transport.consume(id, consumed);
                    self.decide_login(slot, &login, transport, now);
                }
                Some(Request::Logout) => {
                    self.disconnect(slot, DownReason::Logout, transport);
                    return taken;
                }
                Some(Request::Question(text)) => {
                    let question = Question::parse(text);
                    transport.consume(id, consumed);
                    if let Some(question) = question {
                        self.answer(slot, question, transport);
                    }
                }
                Some(Request::Message(message)) => {
                    let LoginState::Up { port, epoch } = connection.login else { return taken };
                    // The trading day has ended, so orders are ignored.
                    if epoch.is_none() {
                        transport.consume(id, consumed);
                        continue;
                    }
                    let Some(sender) = self.ports.get_mut(port) else { return taken };
                    let (market, lines) = (&self.market, &mut self.command);
                    match inbound::command(sender, message, (epoch, now), market, lines) {
                        Ok(0) => {}
                        Ok(count) => {
                            if let Some(traces) = &mut self.traces {
                                traces.parsed(port, transport.first_stamp(), now);
                            }
                            if self.config.serves == PortKind::Admin {
                                self.asked.note(port, &self.command[..count]);
                            }
                            let pushed = self.commands.push(&self.command[..count]);
                            pushed.expect("room was checked above");
                            self.counters.messages_in += 1;
                        }
                        Err(violation) => {
                            self.violated(slot, violation, transport);
                            return taken;
                        }
                    }
                    transport.consume(id, consumed);
                }
            }
        }
        self.queue(slot);
        MESSAGES_PER_TURN_MAX
    }

    pub(super) fn decide_login<T: Transport>(
        &mut self,
        slot: u32,
        login: &soup::LoginRequest,
        transport: &mut T,
        now: Nanos,
    ) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        let serves = self.config.serves;
        let source = *connection.peer.ip();
        // Over UDP, wrong secrets neither count nor are logged: with forged source addresses
        // anybody could lock out other participants or fill the node's log.
        let connected = matches!(connection.link, Link::Tcp(_));
        let unheard = self.admission.hear(login.name, source, now).err();
        // Operators log in from this machine, where one of them could lock out all others.
        if let Some(unheard) = unheard.filter(|_| serves != PortKind::Admin) {
            let refusal = match unheard {
                Unheard::BackOff(wait) => {
                    self.counters.logins_backed_off += 1;
                    Refusal::TooManyFailures(wait)
                }
                Unheard::Elsewhere => {
                    self.counters.logins_elsewhere += 1;
                    Refusal::Elsewhere
                }
            };
            return self.refuse_login(slot, login.name, refusal, transport);
        }
        let known = self.authorized(login);
        let Some(port) = known.and_then(|id| self.ports.get(id)) else {
            if connected {
                self.admission.refused(login.name, source, now);
            }
            return self.refuse_login(slot, login.name, Refusal::NotAuthorized, transport);
        };
        self.admission.accepted(login.name, source);
        if Some(login.session) == SessionId::new(PROBE_SESSION) {
            if let Some(connection) = self.take_connection(slot) {
                connection.link.reject(Refusal::NoDay(None), transport);
            }
            return;
        }
        let id = port.id;
        if connected && serves != PortKind::Admin && self.has_missed(id, login) {
            return self.read_ended_day(slot, (id, true), login.sequence, transport, now);
        }
        let next = self.ports.stream_of(port).last_sequence() + 1;
        let is_for_parked =
            login.session == SessionId::PARKED && self.market.rules.has_conditions();
        let open =
            self.day.is_some_and(|day| day.open || is_for_parked) || serves == PortKind::Admin;
        let session = self.day.map(|day| day.session);
        let asked =
            Some(login.session).filter(|&asked| asked != SessionId::BLANK && !is_for_parked);
        let refusal = if login.sequence > u64::from(next) {
            self.counters.sequence_alarms += 1;
            Some(Refusal::NotReached(next))
        } else if asked.is_some() && asked != Some(session.unwrap_or_default()) {
            session
                .map_or(Some(Refusal::NoDay(None)), |session| Some(Refusal::OtherSession(session)))
        } else if !open && asked.is_none() {
            Some(Refusal::NoDay(session))
        } else if serves == PortKind::Admin && self.is_taken(port) {
            Some(Refusal::InUse)
        } else {
            None
        };
        if let Some(refusal) = refusal {
            return self.refuse_login(slot, login.name, refusal, transport);
        }
        if !open {
            return self.read_ended_day(slot, (id, false), login.sequence, transport, now);
        }
        let Some(port) = self.ports.get(id) else { return };
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        let not_before = port.up_at.after(TAKEOVER_INTERVAL);
        if !port.epoch.is_none() && now < not_before {
            connection.login = LoginState::Held { login: *login, not_before };
            return self.queue(slot);
        }
        let up = PortUp {
            header: CommandHeader::new::<PortUp>(port.id, Epoch::NONE, now),
            connection: connection.token,
            source_address: connection.peer.ip().octets(),
            source_port: connection.peer.port(),
            transport: connection.link.transport_code(),
            ..PortUp::new_zeroed()
        };
        if self.commands.push(up.for_parked(is_for_parked).lines()).is_ok() {
            connection.login = LoginState::Sequencing { port: port.id, sequence: login.sequence };
        } else {
            connection.login = LoginState::Held { login: *login, not_before: now };
            self.queue(slot);
        }
    }

    /// Whether a login asks for messages that the day before has. One that has them all is refused,
    /// which is how clients learn of the new day.
    fn has_missed(&self, port: PortId, login: &soup::LoginRequest) -> bool {
        let before = self.day_before.as_ref().filter(|(day, _)| day.session == login.session);
        let stream = before.and_then(|(_, ports)| Some(ports.stream_of(ports.get(port)?)));
        stream.is_some_and(|it| (1..=it.last_sequence().into()).contains(&login.sequence))
    }

    /// Whether a command uses this operator's port of the venue. A login must not end its session,
    /// as it does that of other ports: there are several, and the next command takes another.
    fn is_taken(&self, port: &Port) -> bool {
        let logs_in = |connection: &ClientConnection| match connection.login {
            LoginState::Sequencing { port: id, .. } => id == port.id,
            _ => false,
        };
        OwnPort::named(port.name) == Some(OwnPort::Operator)
            && (!port.epoch.is_none() || self.connections.iter().flatten().any(logs_in))
    }

    /// The port for which a login asks, if this gateway serves it and the secret is correct.
    pub(super) fn authorized(&self, login: &soup::LoginRequest) -> Option<PortId> {
        let is_served = |port: &&Port| match self.config.serves {
            PortKind::OrderEntry => port.kind != PortKind::Admin,
            other => port.kind == other,
        };
        let port = self.ports.named(login.name).filter(is_served)?;
        let secret = PortSecret::from_wire(login.secret);
        self.config.cluster_key.verify(login.name, &secret, &port.verifier).then_some(port.id)
    }

    /// Lets a participant read the stream of the trading day that has ended. There is no session in
    /// the log for this, so orders cannot be entered.
    fn read_ended_day<T: Transport>(
        &mut self,
        slot: u32,
        (port, is_late): (PortId, bool),
        sequence: u64,
        transport: &mut T,
        now: Nanos,
    ) {
        let before = self.day_before.as_mut().filter(|_| is_late);
        let ports = before.map_or(&mut self.ports, |(_, ports)| ports);
        let Some(stream) = ports.stream_mut(port) else { return };
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        let next = match u32::try_from(sequence) {
            Ok(0) | Err(_) => stream.last_sequence() + 1,
            Ok(asked) => asked,
        };
        connection.login = LoginState::Up { port, epoch: Epoch::NONE };
        connection.outbound.start(next, stream);
        (connection.ending, connection.is_late) = (true, is_late);
        self.welcome(slot, port, next, transport, now);
    }

    /// Refuses a login and logs the reason.
    pub(super) fn refuse_login<T: Transport>(
        &mut self,
        slot: u32,
        name: PortName,
        refusal: Refusal,
        transport: &mut T,
    ) {
        let Some(connection) = self.take_connection(slot) else { return };
        self.counters.logins_rejected += 1;
        let peer = connection.peer;
        let (lines, now) = match refusal.letter() {
            _ if matches!(refusal, Refusal::NoDay(_)) => {
                (&mut self.lines.nights, Nanos(self.now.0 / 60))
            }
            LoginReject::NotAuthorized => (&mut self.lines.strangers, self.now),
            LoginReject::SessionNotAvailable => (&mut self.lines.sessions, self.now),
        };
        // The source address of a datagram can be forged, so over UDP a refusal is only logged if
        // the secret was correct.
        let is_written = refusal.letter() == LoginReject::SessionNotAvailable
            || matches!(connection.link, Link::Tcp(_));
        if is_written && lines.has_room(now) {
            if let Refusal::NotReached(_) = refusal {
                warn!(%peer, %name, "login refused: {refusal}");
            } else {
                info!(%peer, %name, "login refused: {refusal}");
            }
        }
        connection.link.reject(refusal, transport);
    }

    fn violated<T: Transport>(&mut self, slot: u32, violation: Violation, transport: &mut T) {
        if let Some(connection) = &self.connections[slot as usize]
            && self.lines.about(connection).has_room(self.now)
        {
            warn!(peer = %connection.peer, %violation, "disconnected");
        }
        self.counters.violations += 1;
        self.disconnect(slot, DownReason::Violation, transport);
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
