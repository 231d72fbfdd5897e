//! Turns datagrams into commands: sessions of participants that speak UFO, and which datagrams are
//! dropped.
//!
//! The source address of a datagram can be forged. So no state is kept for a peer before its login
//! is accepted, unread input is bounded, and an answer is shorter than its datagram.

use std::net::SocketAddrV4;

use rialto_net::Transport;
use rialto_protocol::types::{Connection, DownReason, Nanos, PortId, SessionId};
use rialto_protocol::wire::soup;
use rialto_protocol::wire::ufo::{self, LoginRequest, RetransmissionRequest, Upstream};

use super::arrivals::{Item, length};
use super::inbound::{self, Origin};
use super::stopped::TOO_MANY_REQUESTS;
use super::throttle::Throttle;
use crate::core::Core;
use crate::output::socket::SessionSocket;
use crate::sessions::connection::{ClientConnection, LoginState, connection_token};

/// Messages sent again for one request.
const RETRANSMITTED_PER_REQUEST_MAX: u32 = 512;

impl Core {
    /// Queues the transport's next datagram, or counts why not; `false` if there is none.
    pub(crate) fn take_datagram<T: Transport>(&mut self, transport: &mut T, time: Nanos) -> bool {
        if self.peers.slots() == 0 {
            return false;
        }
        let Some((from, datagram)) = transport.next_datagram() else { return false };
        self.counters.datagrams_in += 1;
        self.counters.bytes_in += datagram.len() as u64;
        let slot = self.peers.slot_of(from);
        let connection = slot.and_then(|slot| self.connections[slot as usize].as_mut());
        if let Some(ClientConnection { token, input, login: LoginState::Up { .. }, .. }) =
            connection
        {
            if !self.arrivals.push_datagram(*token, input, datagram, time) {
                self.counters.datagrams_unread += 1;
            }
            return true;
        }
        // The sender has no session, so only a login counts.
        match Upstream::parse(datagram) {
            // Its earlier login is still being decided.
            Ok((Upstream::Login(_), _)) if slot.is_some() => self.counters.logins_dropped += 1,
            Ok((Upstream::Login(login), _)) => self.log_in(from, login, transport),
            // Only a peer that believes it has a session sends these. Anything else stays
            // unanswered, so that two services cannot be made to answer each other for ever.
            Ok((
                Upstream::Heartbeat | Upstream::Retransmission(_) | Upstream::Unsequenced(_),
                _,
            )) if slot.is_none() => {
                self.answer_stranger(from, transport);
            }
            _ => self.counters.datagrams_of_strangers += 1,
        }
        true
    }

    /// Tells a peer that it has no session, and whether it may log in again.
    #[cold]
    fn answer_stranger<T: Transport>(&mut self, peer: SocketAddrV4, transport: &mut T) {
        self.counters.datagrams_of_strangers += 1;
        if self.login_guard.permits_any(*peer.ip())
            && let Some(reason) = self.strangers.answer(peer, self.now)
            && transport.send_datagram(peer, &ufo::login_rejected(reason))
        {
            self.counters.strangers_answered += 1;
        }
    }

    /// Sends the packets that hold messages for peers.
    pub(crate) fn send_datagrams<T: Transport>(&mut self, transport: &mut T) {
        for _ in 0..self.peers.unsent() {
            if let Some(slot) = self.peers.send_next(transport, self.now) {
                self.arm_timer(slot);
                self.unpark(slot);
            }
        }
    }

    /// Takes the login of a peer without a session. Only a correct secret gets an entry in the
    /// queue; any other is refused at once.
    fn log_in<T: Transport>(&mut self, from: SocketAddrV4, login: LoginRequest, transport: &mut T) {
        let now = self.now;
        if !self.peers.logins.take(now) {
            self.counters.logins_dropped += 1;
            return;
        }
        let Some(slot) = self.peers.open(from) else {
            self.counters.logins_dropped += 1;
            return;
        };
        let token = connection_token(self.config.shard, slot, self.peers.generation(slot));
        let throttle = Throttle::new(self.config.messages_per_second_max);
        let socket = SessionSocket::Udp { slot, address: from };
        let mut connection = ClientConnection::new(socket, token, from, throttle, now);
        connection.session.note_login();
        let login = as_in_soup(login);
        connection.login = LoginState::Held { login, not_before: now };
        self.connections[slot as usize] = Some(connection);
        if self.authorized(&login).is_some() {
            self.rejoin_queue(slot);
            self.arm_timer(slot);
        } else {
            self.decide_login(slot, &login, now, transport);
        }
    }

    /// Reads one message of the queue's first datagram, and returns the datagram's unread rest.
    pub(crate) fn read_datagram<T: Transport>(
        &mut self,
        token: Connection,
        bytes: u32,
        time: Nanos,
        transport: &mut T,
    ) -> Option<Item> {
        let Some(slot) = self.slot_of_token(token) else {
            // The session ended while its datagram waited.
            self.counters.datagrams_of_strangers += 1;
            self.arrivals.consume_datagram(bytes);
            return None;
        };
        let rest = self.read_ufo_message(slot, bytes, time, transport).unwrap_or(0);
        self.arrivals.consume_datagram(bytes - rest);

        // The message may have ended the session, and a new one may have its slot.
        let slot = self.slot_of_token(token)?;
        let input = &mut self.connections[slot as usize].as_mut()?.input;
        input.consume(bytes - rest);
        if rest == 0 {
            input.entries -= 1;
            return None;
        }
        Some(Item::Datagram { token, bytes: rest })
    }

    /// Carries out the first message in the queue's first datagram, which has `bytes` unread bytes.
    /// Returns the number of bytes after that message; `None` if they are to be dropped.
    fn read_ufo_message<T: Transport>(
        &mut self,
        slot: u32,
        bytes: u32,
        time: Nanos,
        transport: &mut T,
    ) -> Option<u32> {
        let now = self.now;
        let connection = self.connections[slot as usize].as_mut()?;
        let LoginState::Up { port, epoch } = connection.login else { return None };
        if !connection.throttle.has_room(time) {
            self.counters.datagrams_throttled += 1;
            connection.throttled = connection.throttled.saturating_add(1);
            return None;
        }
        let Ok((message, rest)) = Upstream::parse(self.arrivals.datagram(bytes)) else {
            self.counters.datagrams_refused += 1;
            return None;
        };
        let rest = length(rest.len());
        connection.throttle.spend(1, time);
        match message {
            Upstream::Login(login) => {
                self.log_in_again(slot, port, login, transport);
                return None;
            }
            Upstream::Logoff => {
                self.disconnect(slot, DownReason::Logout, transport);
                return None;
            }
            Upstream::Heartbeat => connection.session.note_heartbeat(now),
            Upstream::Retransmission(request) => {
                connection.session.note_received(now);
                self.request_retransmission(slot, port, request);
            }
            Upstream::Unsequenced(message) => {
                if !self.stopped.take(port, message, &self.ports, now) {
                    self.end_flood(slot, TOO_MANY_REQUESTS, transport);
                    return None;
                }
                connection.session.note_received(now);
                let origin = Origin { port, epoch, arrived: time };
                // A malformed message does not end the session, because it may be forged.
                if !connection.is_ending
                    && let Some(port) = self.ports.get_mut(port)
                    && let Ok(written) = inbound::write_command(
                        port,
                        message,
                        origin,
                        &self.market,
                        &mut self.command,
                    )
                {
                    if let inbound::Written::Lines(size) = written {
                        self.push_command(size, origin, transport);
                    }
                } else {
                    self.counters.datagrams_refused += 1;
                    return None;
                }
            }
        }
        Some(rest)
    }

    /// Handles a login from a peer that has a session. A login for the session's port is accepted
    /// again: the first answer was lost, or the peer restarted. A login for another port ends the
    /// session and starts a new one. A login with a wrong secret is dropped, because its sender may
    /// have forged the address.
    fn log_in_again<T: Transport>(
        &mut self,
        slot: u32,
        port: PortId,
        login: LoginRequest,
        transport: &mut T,
    ) {
        let now = self.now;
        let Some(asked) = self.authorized(&as_in_soup(login)) else {
            self.counters.datagrams_refused += 1;
            return;
        };
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        let session = self.day.map_or(SessionId::BLANK, |day| day.session);
        if asked != port {
            let peer = connection.peer;
            self.depart(slot, DownReason::Lost);
            return self.log_in(peer, login, transport);
        }
        if login.session != SessionId::BLANK && login.session != session {
            self.counters.datagrams_refused += 1;
            return;
        }
        connection.session.note_received(now);
        let next = connection.cursor.next;
        connection.socket.accept(session, next, &mut self.peers, transport);
    }

    /// Handles a peer's request to send messages again. They are read from the log in the session's
    /// turns.
    fn request_retransmission(&mut self, slot: u32, port: PortId, request: RetransmissionRequest) {
        let now = self.now;
        let Some(port) = self.ports.get(port) else { return };
        let stream = self.ports.stream_of(port);
        let RetransmissionRequest { sequence, count } = request;
        let next = stream.last_sequence() + 1;
        if sequence == 0 || count == 0 || sequence >= next {
            if sequence > next {
                self.counters.sequence_alarms += 1;
            }
            return;
        }
        let Some(retransmission) = self.peers.retransmission(slot) else { return };
        if !retransmission.limit.has_room(now) {
            self.counters.retransmissions_refused += 1;
            return;
        }
        let count = u32::from(count).min(RETRANSMITTED_PER_REQUEST_MAX).min(next - sequence);
        retransmission.limit.spend(count.into(), now);
        retransmission.cursor.start(sequence, stream);
        retransmission.total = retransmission.total.saturating_add(count);
        retransmission.end = sequence + count;
        self.queue_turn(slot);
    }
}

/// Converts a UFO login to a SoupBinTCP login, which [`Core::decide_login`] takes. Sequence 0 asks
/// for no earlier messages.
fn as_in_soup(login: LoginRequest) -> soup::LoginRequest {
    let LoginRequest { name, mut secret, session } = login;
    secret.make_ascii_uppercase();
    soup::LoginRequest {
        name: name.upper(),
        secret,
        session,
        sequence: 0,
        heartbeat_timeout_ms: None,
    }
}
