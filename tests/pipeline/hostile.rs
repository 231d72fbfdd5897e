//! Tests participants that read no messages or send without end, on the whole path over our own TCP
//! stack on a wire in memory. The cost of each is counted, and others are answered as on an idle
//! exchange.

use std::assert_matches;
use std::net::Ipv4Addr;

use rialto::agent::{Agent, Publisher};
use rialto::net::device::{Device, FrameBurst};
use rialto::net::ipv4::Ipv4Network;
use rialto::net::{
    AccessList, ClientConnection, ClientHost, MemoryDevice, PortNetworks, Stack, StackConfig,
};
use rialto::sys::cpu_time::thread_cpu_time;
use rialto::types::{Nanos, PortName, Side};
use rialto::wire::soup::{self, Packet};
use rialto_harness::pipeline::orders::{enter, packet};
use rialto_harness::pipeline::{Pipeline, port_name, ports};

use crate::network::{OURS, host, stack, tcp};
use crate::uncounted::Uncounted;

/// Orders in a TCP window, and those that the two duty cycles of a cycle read.
const WINDOW_ORDERS: u64 = 330;
const ORDERS_PER_CYCLE: u64 = 256;
/// Cycles in which an idle exchange answers an order, with a margin.
const CYCLES_MAX: usize = 12;
/// Large enough that no new segment begins while something is counted.
const SEGMENT_BYTES: u64 = 16 << 20;

/// An exchange and the host of its participants.
struct World {
    pipeline: Pipeline<Stack<Uncounted>>,
    host: ClientHost<MemoryDevice>,
}

/// A participant.
struct Client {
    connection: ClientConnection,
    unsent: Vec<u8>,
    received: Vec<u8>,
    /// Messages of its stream received so far. Heartbeats are counted separately.
    heard: usize,
    heartbeats: usize,
    /// The text of the last debug packet.
    told: String,
    next: u32,
}

impl World {
    fn new() -> Self {
        Self::throttled(None)
    }

    /// Creates an exchange with ports for this many additional sessions.
    fn with_ports(count: usize) -> Self {
        let config = StackConfig { connections_per_source_max: tcp().connections_max, ..tcp() };
        let (stack, far) = stack(config, 1_024);
        Self::over(Pipeline::open(stack, SEGMENT_BYTES, &ports(count)), far)
    }

    /// Creates an exchange with a limit of messages a second for each session.
    fn throttled(messages_per_second_max: Option<u32>) -> Self {
        let (stack, far) = stack(tcp(), 1_024);
        let pipeline = Pipeline::open_throttled(stack, SEGMENT_BYTES, messages_per_second_max);
        Self::over(pipeline, far)
    }

    fn over(pipeline: Pipeline<Stack<Uncounted>>, far: MemoryDevice) -> Self {
        Self { host: host(far, pipeline.core.now), pipeline }
    }

    fn login(&mut self, port: &str, source_port: u16) -> Client {
        let connection = self.host.connect(source_port);
        let unsent = self.pipeline.login(port);
        let (received, heard, heartbeats) = (Vec::new(), 0, 0);
        let mut client = Client {
            connection,
            unsent,
            received,
            heard,
            heartbeats,
            told: String::new(),
            next: 1,
        };
        for _ in 0..1_000 {
            self.cycle();
            client.push(&mut self.host);
            if client.takes(&mut self.host) {
                return client;
            }
        }
        panic!("the login of {port} is not accepted");
    }

    /// Runs one cycle of the exchange and of the host. Participants read and write only when told
    /// to.
    fn cycle(&mut self) {
        self.pipeline.cycle(&mut |agent: &mut dyn Agent, now| {
            agent.do_work(now).unwrap();
        });
        self.host.poll(self.pipeline.core.now);
    }

    fn run(&mut self, cycles: usize) {
        for _ in 0..cycles {
            self.cycle();
        }
    }

    /// Runs cycles until the client has received `count` more messages, and returns the number of
    /// cycles.
    fn hears(&mut self, client: &mut Client, count: usize) -> usize {
        let target = client.heard + count;
        for cycle in 1..=10 * CYCLES_MAX {
            client.push(&mut self.host);
            self.cycle();
            client.takes(&mut self.host);
            if client.heard >= target {
                assert_eq!(client.heard, target, "the client received unexpected messages");
                return cycle;
            }
        }
        panic!("{} of {target} messages, {:?}", client.heard, self.pipeline.gateway.counters());
    }
}

impl Client {
    /// Queues an order of 100 ACME at 25.00.
    fn enters(&mut self, side: Side) {
        self.unsent.extend(packet(&enter(self.next, side)));
        self.next += 1;
    }

    /// Sends as many bytes as the connection accepts.
    fn push(&mut self, host: &mut ClientHost<MemoryDevice>) {
        let sent = host.send(self.connection, &self.unsent);
        self.unsent.drain(..sent);
    }

    /// Reads all available packets. Returns whether a login was accepted.
    fn takes(&mut self, host: &mut ClientHost<MemoryDevice>) -> bool {
        let mut bytes = [0; 16 * 1024];
        let count = host.receive(self.connection, &mut bytes);
        self.received.extend_from_slice(&bytes[..count]);
        let (mut at, mut accepted) = (0, false);
        while let Some((packet, size)) = soup::parse(&self.received[at..], 65_535).unwrap() {
            match packet {
                Packet::SequencedData(_) => self.heard += 1,
                Packet::LoginAccepted(_) => accepted = true,
                Packet::ServerHeartbeat => self.heartbeats += 1,
                Packet::Debug(text) => self.told = String::from_utf8_lossy(text).into_owned(),
                other => panic!("{other:?}"),
            }
            at += size;
        }
        self.received.drain(..at);
        accepted
    }
}

#[test]
fn session_that_reads_nothing_costs_nothing_and_misses_no_message() {
    const TRADES: usize = 3_000;
    let mut world = World::new();
    let mut slow = world.login("BETA01", 40_001);
    let mut honest = world.login("ALFA01", 40_002);
    for _ in 0..TRADES {
        slow.enters(Side::Sell);
        world.hears(&mut slow, 1);
    }

    // From now on the slow client does not read its messages, one execution for each trade.
    let (heard, mut refused_halfway) = (slow.heard, 0);
    for trade in 0..TRADES {
        honest.enters(Side::Buy);
        let cycles = world.hears(&mut honest, 2);
        assert!(cycles <= CYCLES_MAX, "trade {trade} took {cycles} cycles");
        if trade == TRADES * 9 / 10 {
            refused_halfway = world.pipeline.gateway.counters().messages_refused;
        }
    }
    // After its window has closed, the gateway no longer tries to send, because no event reports
    // new room.
    let counters = *world.pipeline.gateway.counters();
    assert_eq!(counters.messages_refused, refused_halfway);
    assert!((1..500).contains(&counters.messages_refused), "{counters:?}");

    // It starts reading again and gets every message from the log.
    for _ in 0..100_000 {
        world.cycle();
        slow.takes(&mut world.host);
        if slow.heard == heard + TRADES {
            break;
        }
    }
    assert_eq!(slow.heard, heard + TRADES, "{:?}", world.pipeline.gateway.counters());
    honest.enters(Side::Sell);
    world.hears(&mut honest, 1);
}

#[test]
fn flooding_session_delays_others_by_its_window_at_most() {
    const ROUNDS: usize = 50;
    let mut world = World::new();
    let mut noisy = world.login("BETA01", 40_001);
    let mut honest = world.login("ALFA01", 40_002);
    let mut taken = 0;
    for round in 0..ROUNDS {
        honest.enters(Side::Buy);
        let (target, mut cycles, earlier) = (honest.heard + 1, 0, taken);
        while honest.heard < target {
            while noisy.unsent.len() < 64 * 1024 {
                noisy.enters(Side::Buy);
            }
            let before = world.pipeline.gateway.counters().messages_in;
            honest.push(&mut world.host);
            noisy.push(&mut world.host);
            world.cycle();
            honest.takes(&mut world.host);
            noisy.takes(&mut world.host);
            let messages = world.pipeline.gateway.counters().messages_in - before;
            assert!(messages <= ORDERS_PER_CYCLE, "{messages} in a cycle");
            assert!(taken - earlier <= WINDOW_ORDERS + ORDERS_PER_CYCLE, "round {round}");
            taken += messages;
            cycles += 1;
            assert!(cycles <= CYCLES_MAX, "round {round} took more than {CYCLES_MAX} cycles");
        }
    }
    let rounds = ROUNDS as u64;
    assert!(taken > 100 * rounds, "the noise was faint: {taken} messages");
}

#[test]
fn heartbeats_and_debug_packets_do_not_make_a_duty_cycle_long() {
    // Bytes in a duty cycle, with the last packet, which may begin within it.
    const BYTES_MAX: u64 = 8_192 + 1_026;
    const ROUNDS: usize = 100;
    let mut world = World::new();
    let mut noisy = world.login("BETA01", 40_001);
    let mut honest = world.login("ALFA01", 40_002);
    let heartbeat = [0, 1, b'R'];
    let mut debug = vec![b'+'; 1_002];
    debug[..2].copy_from_slice(&1_000_u16.to_be_bytes());
    for noise in [&heartbeat[..], &debug] {
        let start = world.pipeline.gateway.counters().bytes_in;
        for round in 0..ROUNDS {
            honest.enters(Side::Buy);
            let (target, mut cycles) = (honest.heard + 1, 0);
            while honest.heard < target {
                while noisy.unsent.len() < 64 * 1024 {
                    noisy.unsent.extend(noise);
                }
                let before = world.pipeline.gateway.counters().bytes_in;
                honest.push(&mut world.host);
                noisy.push(&mut world.host);
                world.cycle();
                honest.takes(&mut world.host);
                let bytes = world.pipeline.gateway.counters().bytes_in - before;
                assert!(bytes <= 2 * BYTES_MAX, "{bytes} in a cycle");
                cycles += 1;
                assert!(cycles <= CYCLES_MAX, "round {round} took more than {CYCLES_MAX} cycles");
            }
        }
        let bytes = world.pipeline.gateway.counters().bytes_in - start;
        assert!(bytes > 4_096 * ROUNDS as u64, "the noise was faint: {bytes} bytes");
    }
    assert_eq!(world.pipeline.gateway.counters().violations, 0);
}

#[test]
fn unfinished_logins_are_disconnected_and_cost_only_what_they_send() {
    const STRANGERS: u16 = 200;
    let mut world = World::new();
    let mut honest = world.login("ALFA01", 40_000);
    let strangers: Vec<_> = (1..=STRANGERS).map(|n| world.host.connect(40_000 + n)).collect();
    world.run(100);
    assert_eq!(world.pipeline.gateway.counters().connections, 1 + u64::from(STRANGERS));
    // One byte each second, so that the login request is complete too late.
    let login = world.pipeline.login("BETA01");
    let timers = world.pipeline.gateway.counters().timers;
    for (second, byte) in login.iter().enumerate().take(28) {
        for &stranger in &strangers {
            assert_eq!(world.host.send(stranger, &[*byte]), 1);
        }
        world.run(20);
        world.pipeline.wait(Nanos::from_millis(500));
        honest.enters(Side::Buy);
        let cycles = world.hears(&mut honest, 1);
        assert!(cycles <= CYCLES_MAX, "an order took {cycles} cycles in second {second}");
        world.pipeline.wait(Nanos::from_millis(499));
        world.cycle();
    }
    // The timers of the honest client fire each second, those of the others once per turn of the
    // timer wheel.
    let counters = *world.pipeline.gateway.counters();
    let looks = counters.timers - timers;
    assert!(looks <= 60 + 8 * u64::from(STRANGERS), "{looks} looks");
    assert_eq!((counters.silent, counters.logins, counters.violations), (0, 1, 0));

    for _ in 0..4_000 {
        world.pipeline.wait(Nanos::from_millis(1));
        world.cycle();
        honest.unsent.clear();
    }
    let counters = *world.pipeline.gateway.counters();
    assert_eq!(counters.silent, u64::from(STRANGERS), "{counters:?}");
    honest.enters(Side::Buy);
    world.hears(&mut honest, 1);
}

#[test]
fn idle_seconds_get_heartbeats_and_a_silent_client_is_disconnected() {
    /// The interval at which the timer wheel advances.
    const TURN: Nanos = Nanos::from_millis(128);
    let mut world = World::new();
    let mut silent = world.login("ALFA01", 40_001);
    let mut last = world.pipeline.core.now;
    let (start, mut heartbeats) = (last, silent.heartbeats);
    while world.pipeline.gateway.counters().silent == 0 {
        world.pipeline.wait(Nanos::from_millis(1));
        world.cycle();
        silent.takes(&mut world.host);
        if silent.heartbeats > heartbeats {
            let silence = world.pipeline.core.now.since(last);
            assert!(silence >= Nanos::SECOND && silence < Nanos::SECOND.after(TURN), "{silence:?}");
            (last, heartbeats) = (world.pipeline.core.now, silent.heartbeats);
        }
    }
    let (took, due) = (world.pipeline.core.now.since(start), Nanos::from_secs(25));
    assert!(took.after(TURN) >= due && took < due.after(TURN), "{took:?}");
    assert!(heartbeats > 20, "{heartbeats}");
}

#[test]
fn simultaneous_logins_are_accepted_by_turns() {
    const SESSIONS: usize = 200;
    // Sessions that have a turn in a cycle of the exchange, in which the gateway has two duty
    // cycles.
    const TURNS: usize = 2 * 64;
    let mut world = World::with_ports(SESSIONS);
    let connect = |number: u16| world.host.connect(40_000 + number);
    let connections: Vec<_> = (0..u16::try_from(SESSIONS).unwrap()).map(connect).collect();
    world.run(100);
    assert_eq!(world.pipeline.gateway.counters().connections, SESSIONS as u64);
    for (number, &connection) in connections.iter().enumerate() {
        let login = world.pipeline.login(&port_name(number));
        assert_eq!(world.host.send(connection, &login), login.len());
    }
    let mut cycles = 0;
    while world.pipeline.gateway.counters().logins < SESSIONS as u64 {
        world.cycle();
        cycles += 1;
        assert!(cycles <= SESSIONS / TURNS + CYCLES_MAX, "{:?}", world.pipeline.gateway.counters());
    }
    let mut packet = [0; 64];
    world.run(CYCLES_MAX);
    for connection in connections {
        assert!(world.host.receive(connection, &mut packet) > 0);
        assert_matches!(soup::parse(&packet, 64), Ok(Some((Packet::LoginAccepted(_), _))));
    }
}

/// Moves frames from one wire to another.
fn relay(from: &mut MemoryDevice, to: &mut MemoryDevice) {
    while let Some(mut burst) = from.receive() {
        while let Some(frame) = burst.next_frame() {
            to.transmit(frame.len(), |sent| sent.copy_from_slice(frame)).unwrap();
        }
    }
    to.flush();
}

#[test]
fn logins_among_ten_thousand_sessions_cost_at_most_twice_the_first_ones() {
    const SESSIONS: usize = 10_000;
    /// Sessions of one host. Each host exists until its sessions are accepted.
    const PER_HOST: usize = 250;
    /// The highest allowed ratio between the cost of a login among all sessions and of one among
    /// few. It should be equal; the rest allows for a busy machine.
    const RATIO_MAX: u64 = 2;
    let mut config = StackConfig::new(*OURS.ip(), 16, OURS.port());
    (config.connections_max, config.connections_per_source_max) = (SESSIONS, PER_HOST);
    (config.rx_buffer_bytes, config.tx_buffer_bytes) = (4_096, 4_096);
    let (stack, mut far) = stack(config, 8_192);
    let mut pipeline = Pipeline::open(stack, 4 * SEGMENT_BYTES, &ports(SESSIONS));
    let start = pipeline.core.now;
    // CPU time for the logins of each host.
    let mut costs = Vec::new();
    for host_number in 0..SESSIONS / PER_HOST {
        let numbers = host_number * PER_HOST..(host_number + 1) * PER_HOST;
        let logins: Vec<_> = numbers.map(|number| pipeline.login(&port_name(number))).collect();
        let (mut wire, end) = MemoryDevice::pair(8_192);
        let address = Ipv4Addr::new(10, 9, 1, u8::try_from(host_number).unwrap());
        let network = Ipv4Network::new(address, 16).unwrap();
        let mut host = ClientHost::new(end, network, OURS, pipeline.core.now);
        let mut clients: Vec<_> =
            (40_000..).zip(&logins).map(|(port, login)| (host.connect(port), &login[..])).collect();
        let (mut accepted, mut cycles, mut cost) = (0, 0, 0);
        while accepted < PER_HOST {
            pipeline.cycle(&mut |agent: &mut dyn Agent, now| {
                let start = thread_cpu_time();
                agent.do_work(now).unwrap();
                cost += thread_cpu_time().since(start).0;
            });
            relay(&mut far, &mut wire);
            host.poll(pipeline.core.now);
            for (connection, unsent) in &mut clients {
                *unsent = &unsent[host.send(*connection, unsent)..];
                let mut packet = [0; 64];
                let size = host.receive(*connection, &mut packet);
                if size > 0 {
                    let packet = soup::parse(&packet[..size], 64).unwrap();
                    assert_matches!(packet, Some((Packet::LoginAccepted(_), _)));
                    accepted += 1;
                }
            }
            relay(&mut wire, &mut far);
            cycles += 1;
            assert!(cycles < 10_000, "{accepted}: {:?}", pipeline.gateway.counters());
        }
        costs.push(cost);
        // Lets the host acknowledge what it has received.
        pipeline.wait(Nanos::from_millis(11));
        host.poll(pipeline.core.now);
        relay(&mut wire, &mut far);
    }
    let counters = *pipeline.gateway.counters();
    let sessions = SESSIONS as u64;
    assert_eq!((counters.connections, counters.logins), (sessions, sessions), "{counters:?}");
    // By the clock of the exchange this took little time, so no limit on logins has delayed them.
    let elapsed = pipeline.core.now.since(start);
    assert!(elapsed < Nanos::from_secs(2), "{elapsed:?}");
    // Medians, because other load on the machine affects only a few of them.
    let quarter = costs.len() / 4;
    let median = |costs: &[u64]| {
        let mut costs = costs.to_vec();
        costs.sort_unstable();
        costs[costs.len() / 2]
    };
    let [first, last] = [&costs[..quarter], &costs[3 * quarter..]].map(median);
    assert!(last <= RATIO_MAX * first, "{last} ns over {first} ns: {costs:?}");
}

/// Messages a second of a session in the tests of the throttle. The limit of one second may come at
/// once.
const LIMIT: u32 = 1_000;

#[test]
fn session_over_its_limit_waits_without_loss_and_others_are_not_delayed() {
    const ORDERS: usize = 5_000;
    let mut world = World::throttled(Some(LIMIT));
    let mut noisy = world.login("BETA01", 40_001);
    let mut honest = world.login("ALFA01", 40_002);
    for _ in 0..ORDERS {
        noisy.enters(Side::Buy);
    }
    let (heard, start) = (noisy.heard, world.pipeline.core.now);
    let (mut seconds, mut rounds) = (0, 0);
    while noisy.heard < heard + ORDERS {
        noisy.push(&mut world.host);
        honest.enters(Side::Buy);
        let cycles = world.hears(&mut honest, 1);
        assert!(cycles <= CYCLES_MAX, "an order took {cycles} cycles");
        noisy.takes(&mut world.host);
        world.pipeline.wait(Nanos::from_millis(5));
        let elapsed = world.pipeline.core.now.since(start);
        seconds = elapsed.0 / Nanos::SECOND.0;
        // The messages allowed for the first second come at once.
        let bound = u64::from(LIMIT) * (seconds + 2) + 1;
        assert!((noisy.heard - heard) as u64 <= bound, "{} after {seconds} s", noisy.heard);
        rounds += 1;
        assert!(rounds < 4_000, "{} of {ORDERS}", noisy.heard - heard);
    }
    assert!((3..=6).contains(&seconds), "{seconds} s");
    let counters = *world.pipeline.gateway.counters();
    assert!(counters.throttled > 0, "{counters:?}");
    assert_eq!((counters.floods, counters.violations), (0, 0), "{counters:?}");
}

#[test]
fn session_that_stays_over_its_limit_is_disconnected_and_told_why() {
    let mut world = World::throttled(Some(LIMIT));
    let mut noisy = world.login("BETA01", 40_001);
    let mut honest = world.login("ALFA01", 40_002);
    let start = world.pipeline.core.now;
    while world.pipeline.gateway.counters().floods == 0 {
        while noisy.unsent.len() < 64 * 1024 {
            noisy.enters(Side::Buy);
        }
        noisy.push(&mut world.host);
        honest.enters(Side::Buy);
        world.hears(&mut honest, 1);
        noisy.takes(&mut world.host);
        world.pipeline.wait(Nanos::from_millis(10));
        let elapsed = world.pipeline.core.now.since(start);
        assert!(elapsed < Nanos::from_secs(40), "{:?}", world.pipeline.gateway.counters());
    }
    let elapsed = world.pipeline.core.now.since(start);
    assert!(elapsed >= Nanos::from_secs(30), "{elapsed:?}");
    let counters = *world.pipeline.gateway.counters();
    assert_eq!((counters.floods, counters.throttled), (1, 1), "{counters:?}");
    honest.enters(Side::Buy);
    world.hears(&mut honest, 1);
    world.run(CYCLES_MAX);
    noisy.takes(&mut world.host);
    assert!(noisy.told.starts_with("over its message rate limit"), "{}", noisy.told);
}

#[test]
fn login_in_progress_ends_when_its_port_is_restricted_to_other_networks() {
    let told = Publisher::new(PortNetworks::default());
    let (stack, far) = stack(tcp(), 1_024);
    let mut world = World::over(Pipeline::open_told(stack, SEGMENT_BYTES, told.watch()), far);
    let mut honest = world.login("ALFA01", 40_002);
    let connection = world.host.connect(40_001);
    while !world.host.is_open(connection) {
        world.cycle();
    }
    let login = world.pipeline.login("BETA01");
    assert_eq!(world.host.send(connection, &login), login.len());
    // The gateway reads the login. Before the log confirms it, the port's networks change.
    let gateway = &mut world.pipeline.gateway;
    for _ in 0..CYCLES_MAX {
        gateway.do_work(world.pipeline.core.now).unwrap();
    }
    let elsewhere = "10.9.0.66".parse().unwrap();
    let everybody = AccessList::new(&[], &[]);
    told.publish(PortNetworks::new(
        everybody,
        [(PortName::new("BETA01").unwrap(), vec![elsewhere])],
    ));
    gateway.do_work(world.pipeline.core.now).unwrap();
    assert_eq!(gateway.counters().logins, 1, "only the honest client's login");
    world.run(CYCLES_MAX);
    assert_eq!(world.pipeline.gateway.counters().expelled, 1);
    honest.enters(Side::Buy);
    world.hears(&mut honest, 1);
}
