//! Turns datagrams into commands: sessions of participants that speak UFO, and which datagrams are
//! dropped.
//!
//! The source address of a datagram can be forged. So no state is kept for a peer before its login
//! is accepted, unread input is bounded, and only logins are answered.

use std::net::SocketAddrV4;

use rialto_net::Transport;
use rialto_protocol::types::{Connection, DownReason, Nanos, PortId, SessionId};
use rialto_protocol::wire::soup;
use rialto_protocol::wire::ufo::{LoginRequest, RetransmissionRequest, Upstream};

use super::arrivals::{Item, length};
use super::connection::{ClientConnection, LoginState};
use super::core::Core;
use super::inbound;
use super::intake::connection_token;
use super::link::Link;
use super::stopped::TOO_MANY_REQUESTS;
use super::throttle::Throttle;

/// Messages sent again for one request.
const RETRANSMITTED_PER_REQUEST_MAX: u32 = 512;

impl Core {
    /// Queues the transport's next datagram, or counts why not; `false` if there is none.
    pub(super) fn take_datagram<T: Transport>(&mut self, transport: &mut T, time: Nanos) -> bool {
        if self.peers.slots() == 0 {
            return false;
        }
        let Some((from, datagram)) = transport.next_datagram() else { return false };
        self.counters.datagrams_in += 1;
        self.counters.bytes_in += datagram.len() as u64;
        match self.peers.slot_of(from).and_then(|slot| self.connections[slot as usize].as_mut()) {
            Some(ClientConnection { token, input, login: LoginState::Up { .. }, .. }) => {
                let is_queued = self.arrivals.push_datagram(*token, input, datagram, time);
                self.counters.datagrams_unread += u64::from(!is_queued);
            }
            undecided => match Upstream::parse(datagram) {
                Ok((Upstream::Login(_), _)) if undecided.is_some() => {
                    self.counters.logins_dropped += 1;
                }
                Ok((Upstream::Login(login), _)) => self.log_in(from, login, transport, self.now),
                _ => self.counters.datagrams_of_strangers += 1,
            },
        }
        true
    }

    /// Sends the packets that hold messages for peers.
    pub(super) fn send_datagrams<T: Transport>(&mut self, transport: &mut T) {
        for _ in 0..self.peers.unsent() {
            if let Some(slot) = self.peers.send_next(transport, self.now) {
                self.arm(slot);
                self.unpark(slot);
            }
        }
    }

    /// Takes the login of a peer without a session. Only a correct secret gets a place in the
    /// queue; any other is refused at once.
    fn log_in<T: Transport>(
        &mut self,
        from: SocketAddrV4,
        login: LoginRequest,
        transport: &mut T,
        now: Nanos,
    ) {
        if !self.peers.logins.take(now) {
            self.counters.logins_dropped += 1;
            return;
        }
        let Some((slot, generation)) = self.peers.open(from) else {
            self.counters.logins_dropped += 1;
            return;
        };
        let token = connection_token(self.config.shard, slot, generation);
        let throttle = Throttle::new(self.config.messages_per_second_max);
        let mut connection =
            ClientConnection::new(Link::Udp(slot, from), token, from, throttle, now);
        connection.session.note_login();
        let login = as_in_soup(login);
        connection.login = LoginState::Held { login, not_before: now };
        self.connections[slot as usize] = Some(connection);
        if self.authorized(&login).is_some() {
            self.queue(slot);
            self.arm(slot);
        } else {
            self.decide_login(slot, &login, transport, now);
        }
    }

    /// Reads one message of the queue's first datagram, and returns what is left of that.
    pub(super) fn read_datagram<T: Transport>(
        &mut self,
        of: Connection,
        bytes: u32,
        time: Nanos,
        transport: &mut T,
    ) -> Option<Item> {
        let slot = self.slot_of_token(of);
        self.counters.datagrams_of_strangers += u64::from(slot.is_none());
        let left = slot.and_then(|slot| self.read_ufo_message(slot, bytes, time, transport));
        let left = left.unwrap_or(0);
        self.arrivals.consume_datagram(bytes - left);
        let slot = self.slot_of_token(of)?;
        let input = &mut self.connections[slot as usize].as_mut()?.input;
        input.consume(bytes - left);
        input.entries -= u16::from(left == 0);
        (left > 0).then_some(Item::Datagram { of, bytes: left })
    }

    /// Returns the bytes after the message; `None` if the rest of the datagram is dropped.
    fn read_ufo_message<T: Transport>(
        &mut self,
        slot: u32,
        bytes: u32,
        time: Nanos,
        transport: &mut T,
    ) -> Option<u32> {
        let (connection, now) = (self.connections[slot as usize].as_mut()?, self.now);
        let LoginState::Up { port, epoch } = connection.login else { return None };
        if !connection.throttle.admits(time) {
            self.counters.datagrams_throttled += 1;
            connection.throttled = connection.throttled.saturating_add(1);
            return None;
        }
        let Ok((message, rest)) = Upstream::parse(self.arrivals.datagram(bytes)) else {
            self.counters.datagrams_refused += 1;
            return None;
        };
        let left = length(rest.len());
        connection.throttle.spend(1, time);
        match message {
            Upstream::Login(login) => {
                self.log_in_again(slot, port, login, transport, now);
                return None;
            }
            Upstream::Logoff => {
                self.disconnect(slot, DownReason::Logout, transport);
                return None;
            }
            Upstream::Heartbeat => connection.session.note_heartbeat(now),
            Upstream::Retransmission(request) => {
                connection.session.note_received(now);
                self.request_retransmission(slot, port, request, now);
            }
            Upstream::Unsequenced(message)
                if !self.stopped.take(port, message, &self.ports, now) =>
            {
                self.end_flood(slot, TOO_MANY_REQUESTS, transport);
                return None;
            }
            Upstream::Unsequenced(message) => {
                connection.session.note_received(now);
                let sender = self.ports.get_mut(port).filter(|_| !connection.is_ending);
                let command = sender.map(|sender| {
                    let (market, lines) = (&self.market, &mut self.command);
                    inbound::command(sender, message, (epoch, time), market, lines)
                });
                let Some(Ok(lines)) = command else {
                    self.counters.datagrams_refused += 1;
                    return None;
                };
                self.admit(port, lines, time, transport);
            }
        }
        Some(left)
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
        now: Nanos,
    ) {
        let Some(asked) = self.authorized(&as_in_soup(login)) else {
            self.counters.datagrams_refused += 1;
            return;
        };
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        let session = self.day.map_or(SessionId::BLANK, |day| day.session);
        if asked != port {
            let peer = connection.peer;
            self.depart(slot, DownReason::Lost);
            return self.log_in(peer, login, transport, now);
        }
        if login.session != SessionId::BLANK && login.session != session {
            self.counters.datagrams_refused += 1;
            return;
        }
        connection.session.note_received(now);
        let next = connection.cursor.next;
        connection.link.accept(session, next, &mut self.peers, transport);
    }

    /// Handles a peer's request to send messages again. They are read from the log in the session's
    /// turns.
    fn request_retransmission(
        &mut self,
        slot: u32,
        port: PortId,
        request: RetransmissionRequest,
        now: Nanos,
    ) {
        let Some(port) = self.ports.get(port) else { return };
        let stream = self.ports.stream_of(port);
        let RetransmissionRequest { sequence, count } = request;
        let next = stream.last_sequence() + 1;
        if sequence == 0 || count == 0 || sequence >= next {
            self.counters.sequence_alarms += u64::from(sequence > next);
            return;
        }
        let Some(again) = self.peers.retransmission(slot) else { return };
        if !again.limit.has_room(now) {
            self.counters.retransmissions_refused += 1;
            return;
        }
        let count = u32::from(count).min(RETRANSMITTED_PER_REQUEST_MAX).min(next - sequence);
        again.limit.spend(count.into(), now);
        again.cursor.start(sequence, stream);
        again.total = again.total.saturating_add(count);
        again.end = sequence + count;
        self.lag(slot);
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
