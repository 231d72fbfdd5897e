//! Turns datagrams into commands: sessions of participants that speak UFO, and which datagrams are
//! dropped.
//!
//! The source address of a datagram can be forged. So no state is kept for a peer before its login
//! is accepted, unread input is bounded, and only logins are answered.

use std::net::SocketAddrV4;

use rialto_net::device::RX_BURST_MAX;
use rialto_net::{DATAGRAM_BYTES_MAX, Transport};
use rialto_protocol::types::{DownReason, Nanos, PortId, RECORD_LINES_MAX, SessionId};
use rialto_protocol::wire::soup;
use rialto_protocol::wire::ufo::{LoginRequest, RetransmissionRequest, Upstream};

use super::connection::{ClientConnection, LoginState};
use super::core::Core;
use super::inbound;
use super::intake::{BYTES_PER_TURN_MAX, MESSAGES_PER_TURN_MAX, connection_token};
use super::link::Link;
use super::throttle::Throttle;

/// Datagrams taken in one duty cycle: as many as the stack takes from the device and from other
/// shards. So the stack's shared queue never fills up with the datagrams of one sender.
const DATAGRAMS_PER_CYCLE_MAX: usize = 2 * RX_BURST_MAX;
/// Messages sent again for one request.
const AGAIN_PER_REQUEST_MAX: u32 = 512;

/// A turn must have room for at least one datagram, or a session could get stuck.
const _: () = assert!(DATAGRAM_BYTES_MAX <= BYTES_PER_TURN_MAX);

impl Core {
    /// Takes the datagrams that have arrived. Logins are decided at once; datagrams of sessions
    /// wait for the session's turn.
    pub(super) fn take_datagrams<T: Transport>(&mut self, transport: &mut T, now: Nanos) -> usize {
        if self.peers.slots() == 0 {
            return 0;
        }
        for taken in 0..DATAGRAMS_PER_CYCLE_MAX {
            let Some((from, datagram)) = transport.next_datagram() else { return taken };
            self.counters.datagrams_in += 1;
            self.counters.bytes_in += datagram.len() as u64;
            if let Some(slot) = self.peers.slot_of(from) {
                self.keep_for_turn(slot, datagram);
            } else if let Ok((Upstream::Login(login), _)) = Upstream::parse(datagram) {
                self.log_in(from, login, transport, now);
            } else {
                self.counters.datagrams_of_strangers += 1;
            }
        }
        DATAGRAMS_PER_CYCLE_MAX
    }

    /// Sends the packets that hold messages for peers.
    pub(super) fn send_datagrams<T: Transport>(&mut self, transport: &mut T) {
        for _ in 0..self.peers.unsent() {
            if let Some(slot) = self.peers.send_next(transport) {
                self.unpark(slot);
            }
        }
    }

    fn keep_for_turn(&mut self, slot: u32, datagram: &[u8]) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        // Datagrams that follow an undecided login are dropped.
        let LoginState::Up { .. } = connection.login else { return };
        if datagram.is_empty() {
            return;
        }
        if self.peers.unread(slot).push(datagram) {
            self.queue(slot);
        } else {
            self.counters.datagrams_unread += 1;
        }
    }

    /// Decides the login of a peer without a session. A login that cannot be decided now is
    /// dropped; the peer repeats it.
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
        self.connections[slot as usize] = Some(connection);
        self.decide_login(slot, &as_in_soup(login), transport, now);
        let Some(connection) = &self.connections[slot as usize] else { return };
        if let LoginState::Sequencing { .. } | LoginState::Up { .. } = connection.login {
            self.arm(slot);
        } else {
            self.counters.logins_dropped += 1;
            self.take_connection(slot);
        }
    }

    /// Reads the datagrams of a peer's session, as much as one turn allows. A datagram is dropped
    /// from the first message on that cannot be read.
    pub(super) fn serve_peer<T: Transport>(
        &mut self,
        slot: u32,
        transport: &mut T,
        now: Nanos,
    ) -> usize {
        let mut bytes_left = BYTES_PER_TURN_MAX;
        for taken in 0..MESSAGES_PER_TURN_MAX {
            let Some(connection) = &mut self.connections[slot as usize] else { return taken };
            let LoginState::Up { port, epoch } = connection.login else { return taken };
            let unread = self.peers.unread(slot);
            let Some(datagram) = unread.first() else { return taken };
            if !connection.throttle.admits(now) {
                self.counters.datagrams_throttled += 1;
                unread.leave(0);
                continue;
            }
            let Ok((message, remainder)) = Upstream::parse(datagram) else {
                self.counters.datagrams_refused += 1;
                unread.leave(0);
                continue;
            };
            let (size, left) = (datagram.len() - remainder.len(), remainder.len());
            if size > bytes_left {
                break;
            }
            if self.commands.room() < RECORD_LINES_MAX {
                self.counters.ring_full += 1;
                break;
            }
            bytes_left -= size;
            connection.throttle.spend(1, now);
            if let Upstream::Login(login) = message {
                unread.leave(0);
                self.log_in_again(slot, port, login, transport, now);
                continue;
            }
            match message {
                Upstream::Heartbeat => connection.session.note_heartbeat(now),
                _ => connection.session.note_received(now),
            }
            match message {
                Upstream::Login(_) | Upstream::Heartbeat => unread.leave(left),
                Upstream::Retransmission(request) => {
                    unread.leave(left);
                    self.ask_again(slot, port, request, now);
                }
                Upstream::Logoff => {
                    self.disconnect(slot, DownReason::Logout, transport);
                    return taken;
                }
                Upstream::Unsequenced(message) => {
                    let sender = self.ports.get_mut(port).filter(|_| !connection.ending);
                    let command = sender.map(|sender| {
                        let (market, lines) = (&self.market, &mut self.command);
                        inbound::command(sender, message, (epoch, now), market, lines)
                    });
                    let Some(Ok(count)) = command else {
                        self.counters.datagrams_refused += 1;
                        unread.leave(0);
                        continue;
                    };
                    unread.leave(left);
                    if count > 0 {
                        let pushed = self.commands.push(&self.command[..count]);
                        pushed.expect("room was checked above");
                        self.counters.messages_in += 1;
                    }
                }
            }
        }
        self.queue(slot);
        MESSAGES_PER_TURN_MAX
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
        let next = connection.outbound.next;
        connection.link.accept(session, next, &mut self.peers, transport);
    }

    /// Handles a peer's request to send messages again. They are read from the log in the session's
    /// turns.
    fn ask_again(&mut self, slot: u32, port: PortId, request: RetransmissionRequest, now: Nanos) {
        let Some(port) = self.ports.get(port) else { return };
        let stream = self.ports.stream_of(port);
        let RetransmissionRequest { sequence, count } = request;
        let next = stream.last_sequence() + 1;
        if sequence == 0 || count == 0 || sequence >= next {
            self.counters.sequence_alarms += u64::from(sequence > next);
            return;
        }
        let Some(again) = self.peers.again(slot) else { return };
        if !again.limit.has_room(now) {
            self.counters.retransmissions_refused += 1;
            return;
        }
        let count = u32::from(count).min(AGAIN_PER_REQUEST_MAX).min(next - sequence);
        again.limit.spend(count.into(), now);
        // A request that continues the previous one continues where that one ended.
        if again.cursor.next != sequence {
            again.cursor.start(sequence, stream);
        }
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
