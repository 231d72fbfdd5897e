//! The state of a gateway, its timers, and how sessions end.
//!
//! `tail` changes this state according to the event log, `intake` and `datagrams` according to what
//! participants send.

use std::collections::VecDeque;

use rialto_event_store::Reader;
use rialto_net::{ConnectionId, Transport, Wheel};
use rialto_protocol::types;
use rialto_protocol::types::{
    DownReason, Line, Nanos, RECORD_LINES_MAX, Rules, SessionId, Standing,
};
use rialto_runtime::counters::{CounterBlock, Rejects};
use rialto_runtime::log::info;
use rialto_runtime::log::tracing::field::display;
use rialto_runtime::ring;

use super::arrivals::{ArrivalQueue, Item};
use super::connection::{ClientConnection, LoginState, Turn};
use super::history::History;
use super::inbound::Market;
use super::intake::shard_and_slot;
use super::leadership::Leadership;
use super::link::Link;
use super::log_limits::LogLimits;
use super::login_guard::LoginGuard;
use super::merge::Merge;
use super::operators::PendingCommands;
use super::outbound::Encoder;
use super::peers::Peers;
use super::ports::Ports;
use super::session::Due;
use super::stopped::StoppedFirms;
use super::traces::Traces;
use super::window::Window;
use super::{GatewayConfig, GatewayCounters};

/// Timers handled in one duty cycle.
const TIMERS_PER_CYCLE_MAX: usize = 64;
/// How often a throttled session is checked for room in its limit.
const THROTTLE_CHECK_INTERVAL: Nanos = Nanos::from_millis(50);

/// The gateway's state except for the transport and the log's tail, which can thus be borrowed
/// while the state changes.
#[derive(Debug)]
pub(super) struct Core {
    pub(super) config: GatewayConfig,
    pub(super) window: Window,
    pub(super) history: History,
    pub(super) ports: Ports,
    pub(super) login_guard: LoginGuard,
    pub(super) stopped: StoppedFirms,
    /// One gateway counts those of all, because each reads the whole log.
    pub(super) rejects: Option<(Rejects, CounterBlock)>,
    pub(super) traces: Option<Traces>,
    /// Limits for lines about participants in the node's log.
    pub(super) log_limits: LogLimits,
    /// Operators' commands that await their result.
    pub(super) pending_commands: PendingCommands,
    pub(super) day: Option<Day>,
    /// The day before it with its streams, if this gateway has seen it.
    pub(super) day_before: Option<(Day, Ports)>,
    /// The part of the market definition that is needed to read orders.
    pub(super) market: Market,
    /// By slot: first the slots of `peers`, then those of the transport's connections.
    pub(super) connections: Vec<Option<ClientConnection>>,
    /// The participants that send datagrams.
    pub(super) peers: Peers,
    pub(super) arrivals: ArrivalQueue,
    pub(super) merge: Merge,
    /// Sessions that read the log to catch up, or that end once they have caught up. Each at most
    /// once; tokens of closed connections are skipped.
    pub(super) lagging: VecDeque<types::Connection>,
    pub(super) leadership: Leadership,
    /// Whether events are skipped until a day starts, because the log begins in the middle of a day
    /// whose definitions were removed.
    pub(super) awaits_day: bool,
    /// The sessions' timers, by slot.
    timers: Wheel,
    /// The time of this duty cycle.
    pub(super) now: Nanos,
    pub(super) encoder: Encoder,
    pub(super) command: [Line; RECORD_LINES_MAX],
    pub(super) counters: GatewayCounters,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Day {
    pub(super) session: SessionId,
    pub(super) midnight: Nanos,
    pub(super) open: bool,
}

impl Core {
    pub(super) fn new(
        mut config: GatewayConfig,
        commands: ring::Producer,
        history: Reader,
        merge: Merge,
        rejects: Option<CounterBlock>,
        awaits_day: bool,
    ) -> Self {
        let peers = Peers::new(config.ufo_sessions_max);
        let slots = peers.slots() as usize;
        Self {
            login_guard: LoginGuard::new(config.networks.take()),
            traces: config.traces.take(),
            stopped: StoppedFirms::default(),
            rejects: rejects.map(|block| (Rejects::default(), block)),
            log_limits: LogLimits::new(),
            pending_commands: PendingCommands::default(),
            leadership: Leadership::new(config.term, config.day),
            config,
            window: Window::new(commands),
            history: History::new(history),
            ports: Ports::default(),
            day: None,
            day_before: None,
            market: Market::default(),
            connections: std::iter::repeat_with(|| None).take(slots).collect(),
            peers,
            arrivals: ArrivalQueue::new(slots),
            merge,
            lagging: VecDeque::new(),
            awaits_day,
            timers: Wheel::new(slots, Nanos::ZERO),
            now: Nanos::ZERO,
            encoder: Encoder::new(),
            command: [Line::ZERO; RECORD_LINES_MAX],
            counters: GatewayCounters::default(),
        }
    }

    /// Takes over the state that the log had at the position from which it is read on.
    pub(super) fn resume(&mut self, standing: &Standing, is_day_over: bool) {
        let Standing { session, midnight, version, symbols, price_decimals, .. } = standing;
        let (session, midnight) = (*session, *midnight);
        self.ports = Ports::resume(standing);
        self.market = Market {
            price_decimals: symbols.iter().copied().zip(price_decimals.iter().copied()).collect(),
            rules: Rules::of(*version),
        };
        self.day = Some(Day { session, midnight, open: !is_day_over });
        self.awaits_day = false;
    }

    /// Resets all connections and forgets their sessions, because this node no longer leads.
    pub(super) fn leave_all<T: Transport>(&mut self, transport: &mut T) {
        self.leadership.follow();
        for slot in self.slots() {
            let Some(connection) = self.take_connection(slot) else { continue };
            connection.link.abort(transport);
            if let LoginState::Up { port, .. } = connection.login
                && let Some(port) = self.ports.get_mut(port)
            {
                port.slot = None;
            }
        }
        self.arrivals.clear();
        self.lagging.clear();
        self.window.clear();
    }

    /// Starts to serve.
    pub(super) fn begin_to_serve(&mut self) {
        let term = self.leadership.serve();
        self.config.ready.set();
        info!(term, serves = ?self.config.serves, "gateway ready");
    }

    pub(super) fn disconnect<T: Transport>(
        &mut self,
        slot: u32,
        reason: DownReason,
        transport: &mut T,
    ) {
        if let Some(connection) = &self.connections[slot as usize] {
            connection.link.close(transport);
        }
        self.depart(slot, reason);
    }

    /// Takes over a change of the ports' networks, and ends the sessions that it excludes.
    pub(super) fn refresh_networks<T: Transport>(&mut self, transport: &mut T) {
        if self.login_guard.follow() {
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
        let is_shut_out =
            matches!(connection.link, Link::Udp(..)) && !self.login_guard.permits_any(source);
        let name = self.ports.get(port).map(|port| port.name);
        if is_shut_out || name.is_some_and(|name| !self.login_guard.permits(name, source)) {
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
    pub(super) fn arm(&mut self, slot: u32) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        let mut due_at = connection.session.due_at();
        if connection.throttle.is_held_back() {
            due_at = due_at.min(self.now.after(THROTTLE_CHECK_INTERVAL));
            // The timer may be late.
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
    pub(super) fn run_timers<T: Transport>(&mut self, transport: &mut T, now: Nanos) {
        for _ in 0..TIMERS_PER_CYCLE_MAX {
            let Some(slot) = self.timers.due(now) else { break };
            self.counters.timers += 1;
            let Some(connection) = &mut self.connections[slot as usize] else { continue };
            // A participant whose messages wait for the exchange is not silent.
            if connection.input.entries > 0 {
                connection.session.note_received(now);
            }
            let probes = self.peers.probe(slot).is_some_and(|probe| probe.take(now))
                && matches!(connection.login, LoginState::Up { .. });
            match connection.session.due(now).or(probes.then_some(Due::Heartbeat)) {
                None => {}
                Some(Due::Heartbeat) => {
                    let next = connection.cursor.next;
                    connection.session.note_sent(now);
                    match connection.link {
                        Link::Udp(slot, _) if self.peers.has_ended(slot) => {
                            self.repeat_end(slot, transport);
                        }
                        link => link.heartbeat(next, &mut self.peers, transport),
                    }
                }
                Some(Due::Dead) => {
                    self.counters.silent += 1;
                    self.disconnect(slot, DownReason::Lost, transport);
                    continue;
                }
            }
            let Some(connection) = &self.connections[slot as usize] else { continue };
            let is_login_due = matches!(connection.login, LoginState::Held { not_before, .. } if not_before <= now);
            if is_login_due || connection.throttle.may_resume(now) {
                self.queue(slot);
            }
            self.arm(slot);
        }
    }

    /// The gateway's slot for a connection of the transport.
    pub(super) fn slot_of(&self, id: ConnectionId) -> u32 {
        self.peers.slots() + id.slot
    }

    /// The slot of a connection, if the gateway still has it.
    pub(super) fn slot_of_id(&self, id: ConnectionId) -> Option<u32> {
        let slot = self.slot_of(id);
        let connection = self.connections.get(slot as usize)?.as_ref()?;
        (connection.link == Link::Tcp(id)).then_some(slot)
    }

    /// The slot of the connection that the log knows by `token`, if the gateway still has it.
    pub(super) fn slot_of_token(&self, token: types::Connection) -> Option<u32> {
        let (_, slot) = shard_and_slot(token);
        let connection = self.connections.get(slot as usize)?.as_ref()?;
        (connection.token == token).then_some(slot)
    }

    pub(super) fn take_connection(&mut self, slot: u32) -> Option<ClientConnection> {
        let connection = self.connections.get_mut(slot as usize)?.take()?;
        if let Link::Udp(slot, _) = connection.link {
            self.peers.release(slot);
        }
        Some(connection)
    }

    pub(super) fn lag(&mut self, slot: u32) {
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

    pub(super) fn unpark(&mut self, slot: u32) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        if connection.turn == Turn::Parked {
            self.lag(slot);
        }
    }

    pub(super) fn slots(&self) -> std::ops::Range<u32> {
        0..u32::try_from(self.connections.len()).expect("slots are numbered in 32 bits")
    }
}
