//! The state of a gateway, its timers, and how sessions end.
//!
//! `tail` changes this state according to the event log, `intake` and `datagrams` according to the
//! input of participants.

use std::collections::VecDeque;

use rialto_event_store::Reader;
use rialto_net::{ConnectionId, Transport, Wheel};
use rialto_protocol::types;
use rialto_protocol::types::{
    DownReason, Line, Nanos, RECORD_LINES_MAX, ResumeState, Rules, SessionId,
};
use rialto_runtime::counters::{CounterBlock, Rejects};
use tracing::field::display;
use tracing::info;

use super::leadership::Leadership;
use super::{GatewayConfig, GatewayCounters};
use crate::input::arrivals::{ArrivalQueue, Item};
use crate::input::inbound::Market;
use crate::input::merge::Merge;
use crate::input::stopped::StoppedFirms;
use crate::input::window::Window;
use crate::monitoring::log_limits::LogLimits;
use crate::monitoring::operators::PendingCommands;
use crate::monitoring::traces::Tracing;
use crate::output::history::History;
use crate::output::outbound::Encoder;
use crate::output::socket::SessionSocket;
use crate::sessions::claims::Claim;
use crate::sessions::connection::{ClientConnection, LoginState, Turn, slot_in};
use crate::sessions::login_guard::LoginGuard;
use crate::sessions::peers::Peers;
use crate::sessions::ports::Ports;
use crate::sessions::session::Due;
use crate::sessions::strangers::Strangers;

/// Timers handled in one duty cycle.
const TIMERS_PER_CYCLE_MAX: usize = 64;
/// How often a throttled session is checked for room in its limit.
const THROTTLE_CHECK_INTERVAL: Nanos = Nanos::from_millis(50);

/// The gateway's state except for the transport and the log's tail, which can thus be borrowed
/// while the state changes.
#[derive(Debug)]
pub(super) struct Core {
    pub(super) config: GatewayConfig,
    pub(super) leadership: Leadership,
    /// The time of this duty cycle.
    pub(super) now: Nanos,

    // The state that the event log defines.
    pub(super) ports: Ports,
    /// The part of the market definition that is needed to read orders.
    pub(super) market: Market,
    pub(super) stopped: StoppedFirms,
    /// The latest trading day.
    pub(super) day: Option<Day>,
    /// The day before it, if this gateway has seen it.
    pub(super) day_before: Option<PastDay>,
    /// Whether events are skipped until a day starts, because the log begins in the middle of a day
    /// whose definitions were removed.
    pub(super) awaits_day: bool,

    // Sessions.
    /// By slot: first the slots of `peers`, then those of the transport's connections.
    pub(super) connections: Vec<Option<ClientConnection>>,
    /// The participants that send datagrams.
    pub(super) peers: Peers,
    pub(super) strangers: Strangers,
    pub(super) login_guard: LoginGuard,
    /// Whether logins wait for the end or start of a day that was overdue when the term began.
    pub(super) holds_logins: bool,
    /// The sessions' timers, by slot.
    timers: Wheel,

    // The way in.
    pub(super) arrivals: ArrivalQueue,
    pub(super) merge: Merge,
    /// The buffer for the command that is being built.
    pub(super) command: [Line; RECORD_LINES_MAX],
    pub(super) window: Window,

    // The way out.
    pub(super) encoder: Encoder,
    /// Sessions that read the log to catch up, or that end once they have caught up. Each at most
    /// once; tokens of closed connections are skipped.
    pub(super) lagging: VecDeque<types::Connection>,
    pub(super) history: History,

    // Monitoring.
    pub(super) counters: GatewayCounters,
    /// One gateway counts the rejects of all, because each reads the whole log.
    pub(super) rejects: Option<RejectCounters>,
    /// A login's claim to have more messages than the session, until it is judged.
    pub(super) claim: Option<Claim>,
    pub(super) tracing: Tracing,
    pub(super) log_limits: LogLimits,
    /// Operators' commands that await their result.
    pub(super) pending_commands: PendingCommands,
}

/// A trading day.
#[derive(Clone, Copy, Debug)]
pub(super) struct Day {
    pub(super) session: SessionId,
    /// The time from which the timestamps of messages count.
    pub(super) midnight: Nanos,
    pub(super) open: bool,
}

/// A trading day that another has followed, with the ports and streams that it had at its end.
#[derive(Debug)]
pub(super) struct PastDay {
    pub(super) day: Day,
    pub(super) ports: Ports,
}

/// The counts of the engine's rejects, and the block in which they are published.
#[derive(Debug)]
pub(super) struct RejectCounters {
    pub(super) counts: Rejects,
    block: CounterBlock,
}

impl RejectCounters {
    pub(super) fn publish(&mut self, now: Nanos) {
        self.block.rewind();
        for value in self.counts.counters(now) {
            self.block.put(value);
        }
    }
}

impl Core {
    pub(super) fn new(
        mut config: GatewayConfig,
        window: Window,
        history: Reader,
        merge: Merge,
        rejects: Option<CounterBlock>,
        awaits_day: bool,
    ) -> Self {
        let peers = Peers::new(config.ufo_sessions_max);
        let slots = peers.slots() as usize;
        let login_guard = LoginGuard::new(config.networks.take());
        let tracing = Tracing::new(config.traces.take());
        let leadership = Leadership::new(config.term, config.day);
        Self {
            config,
            leadership,
            now: Nanos::ZERO,
            ports: Ports::default(),
            market: Market::default(),
            stopped: StoppedFirms::default(),
            day: None,
            day_before: None,
            awaits_day,
            connections: std::iter::repeat_with(|| None).take(slots).collect(),
            strangers: Strangers::new(peers.slots()),
            peers,
            login_guard,
            holds_logins: false,
            timers: Wheel::new(slots, Nanos::ZERO),
            arrivals: ArrivalQueue::new(slots),
            merge,
            command: [Line::ZERO; RECORD_LINES_MAX],
            window,
            encoder: Encoder::new(),
            lagging: VecDeque::new(),
            history: History::new(history),
            counters: GatewayCounters::default(),
            claim: None,
            rejects: rejects.map(|block| RejectCounters { counts: Rejects::default(), block }),
            tracing,
            log_limits: LogLimits::new(),
            pending_commands: PendingCommands::default(),
        }
    }

    /// Takes over the state of a snapshot.
    pub(super) fn resume(&mut self, state: &ResumeState) {
        for &firm in &state.stopped_firms {
            self.stopped.insert(firm);
        }
        self.ports = Ports::resume(state);
        let symbols = state.symbols.iter().copied();
        self.market = Market {
            price_decimals: symbols.zip(state.price_decimals.iter().copied()).collect(),
            rules: Rules::of(state.version),
        };
        self.day = Some(Day {
            session: state.session,
            midnight: state.midnight,
            open: !state.is_day_over,
        });
        self.awaits_day = false;
    }

    /// Resets all connections and forgets their sessions, because this node no longer leads.
    pub(super) fn stop_serving<T: Transport>(&mut self, transport: &mut T) {
        self.leadership.follow();
        // The broker may have got its messages from the new leader.
        self.claim = None;
        for slot in self.slots() {
            let Some(connection) = self.take_connection(slot) else { continue };
            connection.abort(transport);
            if let LoginState::Up { port, .. } = connection.login
                && let Some(port) = self.ports.get_mut(port)
            {
                port.slot = None;
            }
        }
        // When this node leads again, its former peers may have had new sessions elsewhere.
        self.strangers = Strangers::new(self.peers.slots());
        self.arrivals.clear();
        self.lagging.clear();
        self.window.clear();
    }

    /// Whether no session waits to be read, or to be sent more than its new events.
    #[inline]
    pub(super) fn is_at_rest(&self) -> bool {
        self.arrivals.is_empty()
            && self.arrivals.oldest_held().is_none()
            && self.lagging.is_empty()
            && !self.history.has_jobs()
            && self.peers.unsent() == 0
    }

    /// Starts to serve.
    pub(super) fn begin_to_serve(&mut self) {
        let term = self.leadership.serve();
        self.config.ready.set();
        info!(term, serves = ?self.config.serves, "gateway ready");
    }

    /// Closes a connection, and ends its session.
    pub(super) fn disconnect<T: Transport>(
        &mut self,
        slot: u32,
        reason: DownReason,
        transport: &mut T,
    ) {
        if let Some(connection) = &self.connections[slot as usize] {
            self.close(connection.socket, transport);
        }
        self.depart(slot, reason);
    }

    /// Tells a participant that its session is ended on purpose.
    pub(super) fn close<T: Transport>(&mut self, socket: SessionSocket, transport: &mut T) {
        socket.close(transport);
        if let SessionSocket::Udp { address, .. } = socket {
            self.strangers.note_end(address, self.now);
        }
    }

    /// Takes over a change of the ports' networks, and ends the sessions that it excludes.
    pub(super) fn refresh_networks<T: Transport>(&mut self, transport: &mut T) {
        if self.login_guard.refresh_networks() {
            for slot in self.slots() {
                self.expel_if_excluded(slot, transport);
            }
        }
    }

    /// Ends a session whose port may no longer log in from its address. Sessions over UDP also end
    /// if nobody may connect from that address; for TCP connections the transport checks that.
    pub(super) fn expel_if_excluded<T: Transport>(&mut self, slot: u32, transport: &mut T) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        let LoginState::Up { port, .. } = connection.login else { return };
        let source = *connection.peer.ip();
        let is_shut_out = !connection.socket.is_tcp() && !self.login_guard.permits_any(source);
        let name = self.ports.get(port).map(|port| port.name);
        if is_shut_out || name.is_some_and(|name| !self.login_guard.permits(name, connection)) {
            self.counters.expelled += 1;
            self.disconnect(slot, DownReason::Lost, transport);
        }
    }

    /// Forgets a connection. If a session was up on it, its end is to be written to the command
    /// log.
    pub(super) fn depart(&mut self, slot: u32, reason: DownReason) {
        let Some(connection) = self.take_connection(slot) else { return };
        let LoginState::Up { port, epoch } = connection.login else { return };
        if let Some(port) = self.ports.get_mut(port)
            && port.slot == Some(slot)
        {
            port.slot = None;
        }
        if self.log_limits.sessions.has_room(self.now) {
            let name = connection.port_name(&self.ports).map(display);
            info!(peer = %connection.peer, name, %port, ?reason, "session ended");
        }
        // A participant that only reads an ended day has no session in the log.
        if !epoch.is_none() {
            self.arrivals.push_departure(Item::Departure { port, epoch, reason }, self.now);
        }
    }

    /// Makes room for a connection in `slot`.
    pub(super) fn grow(&mut self, slot: u32) {
        let slots = slot as usize + 1;
        if self.connections.len() < slots {
            self.connections.resize_with(slots, || None);
            self.timers.grow(slots);
        }
    }

    /// Sets a session's timer. Must be called after anything that may make its next deadline
    /// earlier.
    pub(super) fn arm_timer(&mut self, slot: u32) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        let mut due_at = connection.session.due_at();
        if connection.throttle.is_held_back() {
            due_at = due_at.min(self.now.after(THROTTLE_CHECK_INTERVAL));
            // One interval more, because the timer may be late.
            self.merge.throttled_until = due_at.after(THROTTLE_CHECK_INTERVAL);
        }
        if let LoginState::Held { not_before, .. } = connection.login {
            due_at = due_at.min(not_before);
        }
        if let Some(probe) = self.peers.probe(slot) {
            due_at = due_at.min(probe.due_at());
        }
        if due_at != Nanos::MAX {
            self.timers.arm(slot, due_at);
        }
    }

    /// Runs the timers that are due. Idle sessions cost nothing between their heartbeats.
    pub(super) fn run_timers<T: Transport>(&mut self, transport: &mut T) {
        for _ in 0..TIMERS_PER_CYCLE_MAX {
            let Some(slot) = self.timers.due(self.now) else { break };
            self.counters.timers += 1;
            self.on_timer(slot, transport);
        }
    }

    /// A session has one timer for all its deadlines, so each of them is checked.
    fn on_timer<T: Transport>(&mut self, slot: u32, transport: &mut T) {
        let now = self.now;
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        // A participant whose messages wait for the exchange is not silent.
        if connection.input.entries > 0 {
            connection.session.note_received(now);
        }
        // An early heartbeat lets a UDP peer notice that the last datagram was lost.
        let is_probe_due = self.peers.probe(slot).is_some_and(|probe| probe.take(now));
        let is_up = matches!(connection.login, LoginState::Up { .. });
        match connection.session.due(now) {
            Some(Due::Dead) => {
                self.counters.silent += 1;
                return self.disconnect(slot, DownReason::Lost, transport);
            }
            Some(Due::Heartbeat) => self.send_heartbeat(slot, transport),
            None if is_probe_due && is_up => self.send_heartbeat(slot, transport),
            None => {}
        }

        // `send_heartbeat` may have closed a UDP session whose stream is complete.
        let Some(connection) = &self.connections[slot as usize] else { return };
        let is_login_due = match connection.login {
            LoginState::Held { not_before, .. } => not_before <= now,
            _ => false,
        };
        if is_login_due || connection.throttle.may_resume(now) {
            self.rejoin_queue(slot);
        }
        self.arm_timer(slot);
    }

    /// Sends a heartbeat. A UDP peer whose stream is complete is told that again instead.
    fn send_heartbeat<T: Transport>(&mut self, slot: u32, transport: &mut T) {
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        connection.session.note_sent(self.now);
        if !connection.socket.is_tcp() && self.peers.has_ended(slot) {
            self.repeat_end(slot, transport);
        } else {
            connection.socket.heartbeat(connection.cursor.next, &mut self.peers, transport);
        }
    }

    /// The slot in which the gateway keeps a connection of the transport.
    pub(super) fn slot_for(&self, id: ConnectionId) -> u32 {
        self.peers.slots() + id.slot
    }

    /// The slot of a connection, if the gateway still has it.
    pub(super) fn slot_of_id(&self, id: ConnectionId) -> Option<u32> {
        let slot = self.slot_for(id);
        let connection = self.connections.get(slot as usize)?.as_ref()?;
        (connection.socket == SessionSocket::Tcp(id)).then_some(slot)
    }

    /// The slot of the connection that the log knows by `token`, if the gateway still has it.
    pub(super) fn slot_of_token(&self, token: types::Connection) -> Option<u32> {
        let slot = slot_in(token);
        let connection = self.connections.get(slot as usize)?.as_ref()?;
        (connection.token == token).then_some(slot)
    }

    /// Frees a slot, and returns its connection. Neither the peer nor the log is told.
    pub(super) fn take_connection(&mut self, slot: u32) -> Option<ClientConnection> {
        let connection = self.connections.get_mut(slot as usize)?.take()?;
        if !connection.socket.is_tcp() {
            self.peers.release(slot);
        }
        Some(connection)
    }

    /// Gives a session a turn in [`Core::catch_up`], unless it waits for one.
    pub(super) fn queue_turn(&mut self, slot: u32) {
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        if connection.turn != Turn::Queued {
            connection.turn = Turn::Queued;
            self.lagging.push_back(connection.token);
        }
    }

    /// Suspends sending to a session whose connection has no room. It costs nothing until the
    /// transport reports room, which it does after each refused message.
    pub(super) fn park(&mut self, slot: u32) {
        let Some(connection) = &mut self.connections[slot as usize] else { return };
        connection.cursor.is_live = false;
        if connection.turn != Turn::Queued {
            connection.turn = Turn::Parked;
        }
        self.counters.messages_refused += 1;
    }

    /// Resumes sending to a session whose connection has room again.
    pub(super) fn unpark(&mut self, slot: u32) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        if connection.turn == Turn::Parked {
            self.queue_turn(slot);
        }
    }

    /// All slots, also the free ones.
    pub(super) fn slots(&self) -> std::ops::Range<u32> {
        0..u32::try_from(self.connections.len()).expect("slots are numbered in 32 bits")
    }
}
