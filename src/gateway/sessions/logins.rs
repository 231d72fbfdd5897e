//! Decides logins, over TCP and UDP alike.
//!
//! A login that may go ahead becomes a `PortUp` command. It is accepted when the event
//! `PortWentUp` comes back; see `tail`.

use rialto_net::Transport;
use rialto_protocol::types::command::{CommandHeader, PortUp};
use rialto_protocol::types::{
    Epoch, Nanos, OwnPort, PortId, PortKind, PortName, PortSecret, Record as _, SessionId,
};
use rialto_protocol::wire::soup::{LoginReject, LoginRequest};
use tracing::{info, warn};
use zerocopy::FromZeros as _;

use super::connection::{ClientConnection, LoginState};
use super::ports::Port;
use super::refusal::Refusal;
use crate::core::Core;

/// Shortest time between two takeovers of a port by other logins, so that two clients that compete
/// for a port do not fill the log.
const TAKEOVER_INTERVAL: Nanos = Nanos::from_millis(250);
/// Shortest time between any two logins of a port whose firm is stopped and has used up its burst.
const STOPPED_INTERVAL: Nanos = Nanos::SECOND;
/// A takeover waits up to this long for the unread messages of the port's session. They may have
/// arrived before the login, and still be after it in the queue.
const DRAIN_TIME_MAX: Nanos = Nanos::from_secs(2);
/// How often a waiting takeover checks whether those messages have been read.
const DRAIN_INTERVAL: Nanos = Nanos::from_millis(1);
/// How often a login that waits for an overdue day is tried again.
const OVERDUE_INTERVAL: Nanos = Nanos::from_millis(20);

/// A trading day that has ended, and whose streams can still be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EndedDay {
    /// The latest day: no other has started yet.
    Latest,
    /// The day before the latest.
    Before,
}

impl Core {
    /// Refuses a login, holds it, or sequences it. For a correct secret the window must be open.
    pub(crate) fn decide_login<T: Transport>(
        &mut self,
        slot: u32,
        login: &LoginRequest,
        arrived: Nanos,
        transport: &mut T,
    ) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        let is_tcp = connection.socket.is_tcp();
        let is_operator = self.config.serves == PortKind::Admin;

        // The secret comes first, because the later refusals reveal something about the port.
        let port = match self.authenticate(slot, login) {
            Ok(port) => port,
            Err(refusal) => return self.refuse_login(slot, login.name, refusal, transport),
        };
        if login.session == SessionId::PROBE {
            let last = self.ports.get(port).map_or(Epoch::NONE, |port| port.last_epoch);
            if let Some(connection) = self.take_connection(slot) {
                connection.socket.reject(Refusal::Probe(last), transport);
            }
            return;
        }
        if self.holds_logins {
            return self.put_off_login(slot, login, self.now.after(OVERDUE_INTERVAL), is_tcp);
        }
        if is_tcp && !is_operator && self.asks_for_day_before(port, login) {
            return self.read_ended_day(slot, port, EndedDay::Before, login.sequence, transport);
        }

        let may_send_commands =
            is_operator || self.day.is_some_and(|day| day.open || self.is_for_parked(login));
        if let Some(refusal) = self.session_refusal(port, login, may_send_commands) {
            if let Refusal::NotReached(_) = refusal {
                self.counters.sequence_alarms += 1;
                if !is_operator && self.day.is_some_and(|day| day.session == login.session) {
                    self.note_claim(port, login.sequence);
                }
            }
            return self.refuse_login(slot, login.name, refusal, transport);
        }
        if !may_send_commands {
            return self.read_ended_day(slot, port, EndedDay::Latest, login.sequence, transport);
        }
        if !self.hold_login(slot, port, login, arrived) {
            self.sequence_login(slot, port, login, arrived);
        }
    }

    /// Checks a login's source address and secret, and returns its port.
    fn authenticate(&mut self, slot: u32, login: &LoginRequest) -> Result<PortId, Refusal> {
        let connection = self.connections[slot as usize].as_ref().expect("it has sent the login");
        let source = *connection.peer.ip();
        let is_tcp = connection.socket.is_tcp();
        // Operators log in from this machine, where one of them could lock out all others.
        if self.config.serves != PortKind::Admin {
            if !self.login_guard.permits(login.name, connection) {
                self.counters.logins_elsewhere += 1;
                return Err(Refusal::Elsewhere);
            }
            if let Some(wait) = self.login_guard.back_off(login.name, source, self.now) {
                self.counters.logins_backed_off += 1;
                return Err(Refusal::TooManyFailures(wait));
            }
        }
        let Some(port) = self.authorized(login) else {
            // Over UDP, wrong secrets do not count: with forged source addresses anybody could lock
            // out other participants.
            if is_tcp {
                self.login_guard.note_failure(login.name, source, self.now);
            }
            return Err(Refusal::NotAuthorized);
        };
        self.login_guard.note_success(login.name, source);
        Ok(port)
    }

    /// The port for which a login asks, if this gateway serves it and the secret is correct.
    pub(crate) fn authorized(&self, login: &LoginRequest) -> Option<PortId> {
        let port = self.ports.named(login.name)?;
        let is_served = match self.config.serves {
            PortKind::OrderEntry => port.kind != PortKind::Admin,
            kind => port.kind == kind,
        };
        let secret = PortSecret::from_wire(login.secret);
        (is_served && self.config.cluster_key.verify(login.name, &secret, &port.verifier))
            .then_some(port.id)
    }

    /// Whether a login asks for messages that the day before has. A login that has them all is
    /// refused, which is how clients learn of the new day.
    fn asks_for_day_before(&self, port: PortId, login: &LoginRequest) -> bool {
        let Some(before) = &self.day_before else { return false };
        let Some(port) = before.ports.get(port) else { return false };
        let last = u64::from(before.ports.stream_of(port).last_sequence());
        login.session == before.day.session && (1..=last).contains(&login.sequence)
    }

    /// Whether a login asks for the session that reaches parked orders, also between two days.
    fn is_for_parked(&self, login: &LoginRequest) -> bool {
        login.session == SessionId::PARKED && self.market.rules.has_conditions()
    }

    /// Whether a login asks for the current day, with orders that outlive a lost session.
    fn keeps_orders(&self, login: &LoginRequest) -> bool {
        login.session == SessionId::KEEP && self.market.rules.logins_can_keep_orders()
    }

    /// The seconds by which a login for the current day wants an election or a restart to lengthen
    /// its grace period, if it asks for that.
    fn extra_grace_s(&self, login: &LoginRequest) -> Option<u8> {
        login.session.waited_seconds().filter(|_| self.market.rules.logins_can_ask_for_grace())
    }

    /// Why an authenticated login cannot have the session and sequence that it asks for, if so.
    fn session_refusal(
        &self,
        port: PortId,
        login: &LoginRequest,
        may_send_commands: bool,
    ) -> Option<Refusal> {
        let port = self.ports.get(port)?;
        let next = self.ports.stream_of(port).last_sequence() + 1;
        let current = self.day.map(|day| day.session);
        let names_a_day = login.session != SessionId::BLANK
            && !self.is_for_parked(login)
            && !self.keeps_orders(login)
            && self.extra_grace_s(login).is_none();
        if login.sequence > u64::from(next) {
            Some(Refusal::NotReached(next))
        } else if names_a_day && login.session != current.unwrap_or_default() {
            Some(current.map_or(Refusal::NoDay(None), Refusal::OtherSession))
        } else if !may_send_commands && !names_a_day {
            // A day that has ended is read only by a login that names it.
            Some(Refusal::NoDay(current))
        } else if self.config.serves == PortKind::Admin && self.is_operator_port_in_use(port) {
            Some(Refusal::InUse)
        } else {
            None
        }
    }

    /// Whether a command uses this operator's port of the venue. A login must not end its session,
    /// as it does that of other ports: there are several, and the next command takes another.
    fn is_operator_port_in_use(&self, port: &Port) -> bool {
        let logs_in = |connection: &ClientConnection| match connection.login {
            LoginState::Sequencing { port: id, .. } => id == port.id,
            _ => false,
        };
        OwnPort::named(port.name) == Some(OwnPort::Operator)
            && (!port.epoch.is_none() || self.connections.iter().flatten().any(logs_in))
    }

    /// Holds a login back if it comes too soon after the port's last one, or if it would end a
    /// session whose messages are unread. Returns whether it did.
    fn hold_login(&mut self, slot: u32, id: PortId, login: &LoginRequest, arrived: Nanos) -> bool {
        let now = self.now;
        let Some(port) = self.ports.get(id) else { return false };
        let Some(connection) = &self.connections[slot as usize] else { return false };
        let first_read = connection.session.login_time();
        let is_tcp = connection.socket.is_tcp();

        let is_takeover = !port.epoch.is_none();
        let is_paced = self.stopped.is_exhausted(id, &self.ports, now);
        let previous = port.slot.and_then(|slot| self.connections[slot as usize].as_ref());
        let has_unread = previous.is_some_and(ClientConnection::has_backlog)
            || (port.is_elsewhere && !self.merge.have_others_read(first_read));

        let interval = if is_paced { STOPPED_INTERVAL } else { TAKEOVER_INTERVAL };
        let mut not_before = port.up_at.after(interval);
        if has_unread && arrived < first_read.after(DRAIN_TIME_MAX) {
            not_before = not_before.max(now.after(DRAIN_INTERVAL));
        }
        let must_wait = (is_takeover || is_paced) && now < not_before;
        if !must_wait {
            if is_takeover && has_unread && self.log_limits.sessions.has_room(now) {
                warn!(name = %port.name, "a login ends a session that may have unread messages");
            }
            return false;
        }
        self.put_off_login(slot, login, not_before, is_tcp || has_unread);
        true
    }

    /// Tries a login again at `not_before`, or drops it unless it `keeps_slot`.
    fn put_off_login(
        &mut self,
        slot: u32,
        login: &LoginRequest,
        not_before: Nanos,
        keeps_slot: bool,
    ) {
        if let Some(connection) = &mut self.connections[slot as usize] {
            connection.login = LoginState::Held { login: *login, not_before };
        }
        if keeps_slot {
            self.arm_timer(slot);
        } else {
            // A UDP peer repeats its login, so it needs no slot while it waits.
            self.counters.logins_dropped += 1;
            self.take_connection(slot);
        }
    }

    /// Hands a login to the sequencer, as a `PortUp` command.
    fn sequence_login(&mut self, slot: u32, port: PortId, login: &LoginRequest, arrived: Nanos) {
        let is_for_parked = self.is_for_parked(login);
        let keeps_orders = self.keeps_orders(login);
        let extra_grace_s = self.extra_grace_s(login).unwrap_or(0);
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        debug_assert!(
            matches!(connection.login, LoginState::None | LoginState::Held { .. }),
            "a login is sequenced once"
        );
        let up = PortUp {
            header: CommandHeader::new::<PortUp>(port, Epoch::NONE, arrived),
            connection: connection.token,
            source_address: connection.peer.ip().octets(),
            source_port: connection.peer.port(),
            transport: connection.socket.transport_code(),
            ..PortUp::new_zeroed()
        };
        self.stopped.count_login(port, &self.ports, self.now);
        let up = up.for_parked(is_for_parked).keeping_orders(keeps_orders);
        self.window.push(up.with_extra_grace_s(extra_grace_s).lines());
        connection.login = LoginState::Sequencing { port, sequence: login.sequence };
    }

    /// Lets a participant read the stream of a trading day that has ended. There is no session in
    /// the log for this, so orders cannot be entered.
    fn read_ended_day<T: Transport>(
        &mut self,
        slot: u32,
        port: PortId,
        day: EndedDay,
        sequence: u64,
        transport: &mut T,
    ) {
        let ports = match &mut self.day_before {
            Some(before) if day == EndedDay::Before => &mut before.ports,
            _ => &mut self.ports,
        };
        let Some(stream) = ports.stream_mut(port) else { return };
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        let next = first_to_send(sequence, stream.last_sequence() + 1);
        connection.login = LoginState::Up { port, epoch: Epoch::NONE };
        connection.cursor.start(next, stream);
        connection.is_ending = true;
        connection.reads_day_before = day == EndedDay::Before;
        self.accept_login(slot, port, next, transport);
    }

    /// Refuses a login and logs the reason.
    pub(crate) fn refuse_login<T: Transport>(
        &mut self,
        slot: u32,
        name: PortName,
        refusal: Refusal,
        transport: &mut T,
    ) {
        let Some(connection) = self.take_connection(slot) else { return };
        self.counters.logins_rejected += 1;
        let is_authenticated = refusal.letter() == LoginReject::SessionNotAvailable;
        // The source address of a datagram can be forged, so over UDP a refusal is only logged if
        // the secret was correct.
        if (is_authenticated || connection.socket.is_tcp())
            && self.log_limits.has_room_for_refusal(refusal, self.now)
        {
            let peer = connection.peer;
            if let Refusal::NotReached(_) = refusal {
                warn!(%peer, %name, "login refused: {refusal}");
            } else {
                info!(%peer, %name, "login refused: {refusal}");
            }
        }
        connection.socket.reject(refusal, transport);
    }
}

/// The first message for a login that has `requested` a sequence. 0 asks only for new messages,
/// which begin at `next_new`.
pub(crate) fn first_to_send(requested: u64, next_new: u32) -> u32 {
    match u32::try_from(requested) {
        Ok(0) | Err(_) => next_new,
        Ok(requested) => requested,
    }
}
