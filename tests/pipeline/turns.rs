//! Checks what a duty cycle of the gateway does for which session. The transport accepts and
//! delivers everything at once.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::{Arc, Mutex, MutexGuard};

use rialto::agent::Agent;
use rialto::net::{Arrival, ConnectionId, NetEvent, TimestampSource, Transport};
use rialto::types::{Nanos, Side, TimeInForce};
use rialto::wire::soup::{self, Packet};
use rialto_harness::pipeline::orders;
use rialto_harness::pipeline::{Pipeline, port_name, ports};

/// Sessions that have a turn to replay in a duty cycle.
const TURNS: usize = 64;
/// Replayed messages in a turn.
const REPLAYED_PER_TURN: usize = 64;
/// Heartbeats that a flooding session sends at once: as many bytes as 200 orders.
const FLOOD_HEARTBEATS: usize = 3_333;
/// More sessions than have a turn in one duty cycle.
const MANY: usize = 100;
/// Slots that other connections take over, spread over the queue of turns.
const REUSED: [usize; 10] = [0, 10, 20, 30, 40, 50, 60, 70, 80, 90];
const SEGMENT_BYTES: u64 = 16 << 20;
const CYCLES_MAX: usize = 10_000;

/// State that the transport and the test share: connections by slot, and their events.
#[derive(Debug, Default)]
struct Wire {
    events: VecDeque<NetEvent>,
    /// In the order of the wire: a connection, and the bytes that it had sent by then.
    arrivals: VecDeque<(ConnectionId, usize)>,
    lines: Vec<Line>,
}

/// A slot and its current connection.
#[derive(Clone, Debug, Default)]
struct Line {
    generation: u32,
    is_open: bool,
    sent: Vec<u8>,
    /// Bytes of it that the gateway has read.
    read: usize,
    is_accepted: bool,
    /// Messages of its stream.
    heard: usize,
}

/// A transport without bounds.
#[derive(Debug)]
struct Boundless {
    wire: Arc<Mutex<Wire>>,
    shown: Vec<u8>,
    polled_at: Nanos,
}

fn lock(wire: &Mutex<Wire>) -> MutexGuard<'_, Wire> {
    wire.lock().expect("no thread panics while it holds the lock")
}

impl Wire {
    fn line(&mut self, id: ConnectionId) -> Option<&mut Line> {
        let line = self.lines.get_mut(id.slot as usize)?;
        (line.is_open && line.generation == id.generation).then_some(line)
    }

    fn id(&self, slot: usize) -> ConnectionId {
        let generation = self.lines[slot].generation;
        ConnectionId { slot: u32::try_from(slot).unwrap(), generation }
    }
}

impl Transport for Boundless {
    fn poll(&mut self, now: Nanos) -> usize {
        self.polled_at = now;
        0
    }

    fn enable_arrivals(&mut self) -> TimestampSource {
        TimestampSource::Poll
    }

    fn next_arrival(&mut self) -> Option<(Arrival, Nanos)> {
        let mut wire = lock(&self.wire);
        let (connection, sent) = wire.arrivals.pop_front()?;
        let unread = wire.line(connection).map_or(0, |line| sent.saturating_sub(line.read));
        Some((Arrival::Bytes { connection, unread }, self.polled_at))
    }

    fn next_event(&mut self) -> Option<NetEvent> {
        lock(&self.wire).events.pop_front()
    }

    fn received(&mut self, connection: ConnectionId) -> &[u8] {
        self.shown.clear();
        if let Some(line) = lock(&self.wire).line(connection) {
            self.shown.extend_from_slice(&line.sent[line.read..]);
        }
        &self.shown
    }

    fn consume(&mut self, connection: ConnectionId, count: usize) {
        lock(&self.wire).line(connection).unwrap().read += count;
    }

    fn send(&mut self, connection: ConnectionId, bytes: &[u8]) -> bool {
        let mut wire = lock(&self.wire);
        let Some(line) = wire.line(connection) else { return false };
        match soup::parse(bytes, bytes.len()).unwrap() {
            Some((Packet::LoginAccepted(_), _)) => line.is_accepted = true,
            Some((Packet::SequencedData(_), _)) => line.heard += 1,
            Some((Packet::ServerHeartbeat, _)) => {}
            other => panic!("{other:?}"),
        }
        true
    }

    fn send_room(&self, _: ConnectionId) -> usize {
        usize::MAX
    }

    fn close(&mut self, connection: ConnectionId) {
        self.abort(connection);
    }

    fn abort(&mut self, connection: ConnectionId) {
        panic!("the gateway must not close a connection: {connection:?}");
    }

    fn flush(&mut self, _: Nanos) -> usize {
        0
    }

    fn publish(&mut self, _: Nanos) {}

    fn send_datagram(&mut self, _: SocketAddrV4, _: &[u8]) -> bool {
        true
    }

    fn next_datagram(&mut self) -> Option<(SocketAddrV4, &[u8])> {
        None
    }
}

/// An exchange with this many ports of one firm, and the port BETA01 of another.
struct World {
    pipeline: Pipeline<Boundless>,
    wire: Arc<Mutex<Wire>>,
}

impl World {
    fn with_ports(count: usize) -> Self {
        let wire = Arc::<Mutex<Wire>>::default();
        lock(&wire).lines.resize(count + 1, Line::default());
        let transport =
            Boundless { wire: Arc::clone(&wire), shown: Vec::new(), polled_at: Nanos::ZERO };
        Self { pipeline: Pipeline::open(transport, SEGMENT_BYTES, &ports(count)), wire }
    }

    /// Creates an exchange with this many messages in the stream of each port and no sessions.
    fn with_past(count: usize, messages: usize) -> Self {
        let mut world = Self::with_ports(count);
        for slot in 0..count {
            world.connects(slot, &port_name(slot), 0);
            // The start of the day is a message too.
            world.sends(slot, &(1..messages).flat_map(order).collect::<Vec<_>>());
        }
        world.until(|lines| lines[..count].iter().all(|line| line.heard == messages - 1));
        for slot in 0..count {
            world.breaks(slot);
        }
        // The cycles let the log record the ends of the sessions.
        for _ in 0..20 {
            world.cycle(&mut |_| ());
        }
        world
    }

    /// Connects in a free slot and logs in.
    fn connects(&self, slot: usize, port: &str, sequence: u64) {
        let login = self.pipeline.login_from(port, sequence);
        let mut wire = lock(&self.wire);
        let generation = wire.lines[slot].generation + 1;
        wire.lines[slot] = Line { generation, is_open: true, ..Line::default() };
        let (connection, peer) = (wire.id(slot), SocketAddrV4::new(Ipv4Addr::LOCALHOST, 40_000));
        wire.events.push_back(NetEvent::Opened { connection, peer });
        drop(wire);
        self.sends(slot, &login);
    }

    fn sends(&self, slot: usize, bytes: &[u8]) {
        let mut wire = lock(&self.wire);
        wire.lines[slot].sent.extend_from_slice(bytes);
        let id = wire.id(slot);
        let sent = wire.lines[slot].sent.len();
        wire.arrivals.push_back((id, sent));
    }

    /// Resets the connection of a slot.
    fn breaks(&self, slot: usize) {
        let mut wire = lock(&self.wire);
        wire.lines[slot].is_open = false;
        let id = wire.id(slot);
        wire.events.push_back(NetEvent::Closed(id));
    }

    /// One cycle of the exchange, in which the gateway has two duty cycles; the lines are shown
    /// after each.
    fn cycle(&mut self, seen: &mut dyn FnMut(&[Line])) {
        let Self { pipeline, wire } = self;
        pipeline.cycle(&mut |agent: &mut dyn Agent, now| {
            agent.do_work(now).unwrap();
            if agent.name() == "order_entry" {
                seen(&lock(wire).lines);
            }
        });
    }

    fn until(&mut self, has_happened: impl Fn(&[Line]) -> bool) {
        for _ in 0..CYCLES_MAX {
            if has_happened(&lock(&self.wire).lines) {
                return;
            }
            self.cycle(&mut |_| ());
        }
        panic!("never: {:?}", self.pipeline.gateway.counters());
    }

    fn heard(&self, slot: usize) -> usize {
        lock(&self.wire).lines[slot].heard
    }
}

/// The share that each of some sessions has received so far. In each duty cycle a session has
/// at most one turn, and no session may be more than one turn ahead of another.
struct Shares {
    first: Vec<usize>,
    last: Vec<usize>,
    turn: usize,
}

impl Shares {
    fn since(first: Vec<usize>, turn: usize) -> Self {
        Self { last: first.clone(), first, turn }
    }

    /// Records the state after a duty cycle.
    fn record_cycle(&mut self, now: Vec<usize>) {
        let took: Vec<_> = now.iter().zip(&self.last).map(|(now, last)| now - last).collect();
        assert!(took.iter().all(|&took| took <= self.turn), "in one duty cycle: {took:?}");
        let turns = took.iter().filter(|&&took| took > 0).count();
        assert!(turns <= TURNS, "{turns} turns in one duty cycle");
        self.last = now;
    }

    #[track_caller]
    fn must_be_equal(&self) {
        let all: Vec<_> =
            self.last.iter().zip(&self.first).map(|(last, first)| last - first).collect();
        let (least, most) = (all.iter().min().unwrap(), all.iter().max().unwrap());
        let allowed = if all.len() <= TURNS { 0 } else { self.turn };
        assert!(most - least <= allowed, "{all:?}");
    }
}

/// The numbers of messages that the first `count` sessions have received.
fn heard(lines: &[Line], count: usize) -> Vec<usize> {
    lines[..count].iter().map(|line| line.heard).collect()
}

/// An order in an unknown symbol, which gets exactly one message as its answer.
fn order(number: usize) -> Vec<u8> {
    let number = u32::try_from(number).unwrap();
    orders::packet(&orders::order(number, Side::Buy, "NOSUCH", 250_000, TimeInForce::Day))
}

#[test]
fn replays_advance_equally_and_live_sessions_are_answered_in_the_same_cycle() {
    const PAST: usize = 1_000;
    for count in [5, MANY] {
        let mut world = World::with_past(count, PAST);
        let live = count;
        world.connects(live, "BETA01", 0);
        world.until(|lines| lines[live].is_accepted);
        for slot in 0..count {
            world.connects(slot, &port_name(slot), 1);
        }
        world.until(|lines| lines[..count].iter().all(|line| line.is_accepted && line.heard > 0));

        let mut shares = Shares::since(heard(&lock(&world.wire).lines, count), REPLAYED_PER_TURN);
        let (mut cycles, mut together) = (0, 0);
        while shares.last.iter().any(|&heard| heard < PAST) {
            cycles += 1;
            assert!(cycles < CYCLES_MAX, "{:?}", shares.last);
            world.sends(live, &order(cycles));
            world.cycle(&mut |lines| {
                shares.record_cycle(heard(lines, count));
                if shares.last.iter().all(|&heard| heard < PAST) {
                    shares.must_be_equal();
                    together += 1;
                }
            });
            assert_eq!(world.heard(live), cycles, "during the replays of {count} others");
        }
        assert!(together > 5, "the replay was too short: {together} duty cycles");
        assert_eq!(shares.last, vec![PAST; count], "each message once");
    }
}

#[test]
fn reused_slot_does_not_inherit_turns_of_a_waiting_replay() {
    const PAST: usize = 1_500;
    let mut world = World::with_past(MANY + REUSED.len(), PAST);
    for slot in 0..MANY {
        world.connects(slot, &port_name(slot), 1);
    }
    world.until(|lines| lines[..MANY].iter().all(|line| line.is_accepted && line.heard > 0));
    for (slot, port) in REUSED.into_iter().zip(MANY..) {
        world.breaks(slot);
        world.connects(slot, &port_name(port), 1);
    }
    world.until(|lines| lines[..MANY].iter().all(|line| line.is_accepted && line.heard > 0));

    let mut shares = Shares::since(heard(&lock(&world.wire).lines, MANY), REPLAYED_PER_TURN);
    let mut together = 0;
    while shares.last.iter().all(|&heard| heard < PAST) {
        world.cycle(&mut |lines| {
            shares.record_cycle(heard(lines, MANY));
            if shares.last.iter().all(|&heard| heard < PAST) {
                shares.must_be_equal();
                together += 1;
            }
        });
    }
    assert!(together > 5, "the replay was too short: {together} duty cycles");
}

#[test]
fn a_burst_delays_a_later_order_only_by_what_the_transport_had_of_it() {
    let mut world = World::with_ports(2);
    for slot in 0..2 {
        world.connects(slot, &port_name(slot), 0);
    }
    world.until(|lines| lines[..2].iter().all(|line| line.is_accepted));
    // The rest of the burst is still on its way when the other order arrives.
    world.sends(0, &(1..=200).flat_map(order).collect::<Vec<_>>());
    world.sends(1, &order(1));
    world.sends(0, &(201..=1_000).flat_map(order).collect::<Vec<_>>());
    let (login, mut orders) = (lock(&world.wire).lines[0].read, Vec::new());
    world.cycle(&mut |lines| {
        orders.push([0, 1].map(|slot| (lines[slot].read - login) / order(1).len()));
    });
    assert_eq!(orders, [[128, 0], [255, 1]]);
    world.until(|lines| lines[0].heard == 1_000 && lines[1].heard == 1);
}

#[test]
fn reused_slot_does_not_inherit_the_place_of_a_flooding_session() {
    let mut world = World::with_ports(MANY + REUSED.len());
    for slot in 0..MANY {
        world.connects(slot, &port_name(slot), 0);
    }
    world.until(|lines| lines[..MANY].iter().all(|line| line.is_accepted));
    for slot in 0..MANY {
        world.sends(slot, &soup::CLIENT_HEARTBEAT.repeat(FLOOD_HEARTBEATS));
    }
    world.cycle(&mut |_| ());
    for (slot, port) in REUSED.into_iter().zip(MANY..) {
        world.breaks(slot);
        world.connects(slot, &port_name(port), 0);
    }
    world.until(|lines| {
        let last_waits = lines[MANY - 1].read < lines[MANY - 1].sent.len();
        assert!(!last_waits || REUSED.iter().all(|&slot| lines[slot].read == 0));
        lines[..MANY].iter().all(|line| line.is_accepted)
    });
    let counters = world.pipeline.gateway.counters();
    assert_eq!((counters.ring_full, counters.violations), (0, 0), "{counters:?}");
}
