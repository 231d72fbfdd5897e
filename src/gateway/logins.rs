//! Decides logins, over TCP and UDP alike.

use rialto_net::Transport;
use rialto_protocol::types::command::{CommandHeader, PortUp};
use rialto_protocol::types::{
    Epoch, Nanos, OwnPort, PortId, PortKind, PortName, PortSecret, Record as _, SessionId,
};
use rialto_protocol::wire::soup::{self, LoginReject};
use rialto_runtime::log::{info, warn};
use zerocopy::FromZeros as _;

use super::PROBE_SESSION;
use super::connection::{ClientConnection, LoginState};
use super::core::Core;
use super::link::Link;
use super::login_guard::Denial;
use super::ports::Port;
use super::refusal::Refusal;

/// Shortest time between two takeovers of a port by other logins, so that two clients that compete
/// for a port do not fill the log.
const TAKEOVER_INTERVAL: Nanos = Nanos::from_millis(250);
/// The same between any two logins, for a stopped firm that has used up its burst.
const STOPPED_INTERVAL: Nanos = Nanos::SECOND;
/// A takeover waits up to this long for the unread messages of the port's session. They may have
/// arrived before the login, and still be behind it in the queue.
const DRAIN_TIME_MAX: Nanos = Nanos::from_secs(2);
const DRAIN_INTERVAL: Nanos = Nanos::from_millis(1);

impl Core {
    /// Refuses a login, holds it, or sequences it. For a correct secret the window must be open.
    pub(super) fn decide_login<T: Transport>(
        &mut self,
        slot: u32,
        login: &soup::LoginRequest,
        transport: &mut T,
        arrived: Nanos,
    ) {
        let now = self.now;
        let Some(connection) = &self.connections[slot as usize] else { return };
        let serves = self.config.serves;
        let source = *connection.peer.ip();
        // Over UDP, wrong secrets neither count nor are logged: with forged source addresses
        // anybody could lock out other participants or fill the node's log.
        let connected = matches!(connection.link, Link::Tcp(_));
        let unheard = self.login_guard.hear(login.name, source, now).err();
        // Operators log in from this machine, where one of them could lock out all others.
        if let Some(unheard) = unheard.filter(|_| serves != PortKind::Admin) {
            let refusal = match unheard {
                Denial::BackOff(wait) => {
                    self.counters.logins_backed_off += 1;
                    Refusal::TooManyFailures(wait)
                }
                Denial::Elsewhere => {
                    self.counters.logins_elsewhere += 1;
                    Refusal::Elsewhere
                }
            };
            return self.refuse_login(slot, login.name, refusal, transport);
        }
        let known = self.authorized(login);
        let Some(port) = known.and_then(|id| self.ports.get(id)) else {
            if connected {
                self.login_guard.refused(login.name, source, now);
            }
            return self.refuse_login(slot, login.name, Refusal::NotAuthorized, transport);
        };
        self.login_guard.accepted(login.name, source);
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
        let previous = port.slot.and_then(|slot| self.connections[slot as usize].as_ref());
        let is_unread = previous.is_some_and(ClientConnection::has_backlog);
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        let is_slowed = self.stopped.is_exhausted(id, &self.ports, now);
        let mut not_before =
            port.up_at.after(if is_slowed { STOPPED_INTERVAL } else { TAKEOVER_INTERVAL });
        let since = connection.session.login_time();
        let is_unread = is_unread || (port.is_elsewhere && !self.merge.have_others_read(since));
        if is_unread && arrived < since.after(DRAIN_TIME_MAX) {
            not_before = not_before.max(now.after(DRAIN_INTERVAL));
        }
        if (is_slowed || !port.epoch.is_none()) && now < not_before {
            connection.login = LoginState::Held { login: *login, not_before };
            if !connected && !is_unread {
                // The peer repeats it.
                self.counters.logins_dropped += 1;
                self.take_connection(slot);
            }
            return self.arm(slot);
        }
        if is_unread && !port.epoch.is_none() && self.log_limits.sessions.has_room(now) {
            warn!(name = %port.name, "a login ends a session that may have unread messages");
        }
        let up = PortUp {
            header: CommandHeader::new::<PortUp>(port.id, Epoch::NONE, arrived),
            connection: connection.token,
            source_address: connection.peer.ip().octets(),
            source_port: connection.peer.port(),
            transport: connection.link.transport_code(),
            ..PortUp::new_zeroed()
        };
        self.stopped.count_login(id, &self.ports, now);
        self.window.push(up.for_parked(is_for_parked).lines());
        connection.login = LoginState::Sequencing { port: port.id, sequence: login.sequence };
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
        (port, reads_day_before): (PortId, bool),
        sequence: u64,
        transport: &mut T,
        now: Nanos,
    ) {
        let before = self.day_before.as_mut().filter(|_| reads_day_before);
        let ports = before.map_or(&mut self.ports, |(_, ports)| ports);
        let Some(stream) = ports.stream_mut(port) else { return };
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        let next = match u32::try_from(sequence) {
            Ok(0) | Err(_) => stream.last_sequence() + 1,
            Ok(asked) => asked,
        };
        connection.login = LoginState::Up { port, epoch: Epoch::NONE };
        connection.cursor.start(next, stream);
        (connection.is_ending, connection.reads_day_before) = (true, reads_day_before);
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
                (&mut self.log_limits.between_days, Nanos(self.now.0 / 60))
            }
            LoginReject::NotAuthorized => (&mut self.log_limits.before_login, self.now),
            LoginReject::SessionNotAvailable => (&mut self.log_limits.sessions, self.now),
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
}
