//! The agents of a node on one thread, with a transport that the test provides, logs in `/dev/shm`,
//! and simulated time. Tests and benchmarks of the whole path run it cycle by cycle.

use std::fmt::Write as _;
use std::path::Path;

use rialto::agent::{Agent, ReadyFlag, Watch};
use rialto::config::market::Market;
use rialto::config::secrets::{PortSecrets, load_or_create_cluster_key};
use rialto::counters::{COUNTERS_FILE, CounterFile, CounterSet as _};
use rialto::engine::{Capacity, Engine, EngineAgent, EngineCounters, EngineGauges, IndexSeed};
use rialto::event_store::{Durability, LogKind, Options, Reader, Writer};
use rialto::gateway::{Gateway, GatewayConfig, GatewayCounters};
use rialto::market_data::{FeedCounters, MarketData, MarketDataConfig};
use rialto::net::{DATAGRAM_LINES_MAX, PortNetworks, Transport};
use rialto::ring::{Producer, ring};
use rialto::sequencer::{Sequencer, SequencerCounters};
use rialto::types::command::{CommandHeader, DayStart, TermStart};
use rialto::types::{
    ClusterKey, Date, Nanos, PortKind, PortName, RECORD_LINES_MAX, Record, SessionId,
};
use rialto::wire::soup::{LOGIN_REQUEST_BYTES_MAX, LoginRequest};
use tempfile::TempDir;
use zerocopy::FromZeros;

/// 2026-03-02 14:30 UTC.
const OPENING: Nanos = Nanos(1_772_461_800_000_000_000);
/// Simulated duration of a duty cycle.
const CYCLE: Nanos = Nanos::from_micros(10);
const TERM: u32 = 1;
/// More cycles than it takes to define the market and start the day.
const OPENING_CYCLES: usize = 100;
const RING_LINES: usize = 16 * 1024;

/// Sequencer and engine with their logs, and a ring that leads to the sequencer.
pub(crate) struct Core {
    pub(crate) commands: Producer,
    pub(crate) sequencer: Sequencer,
    pub(crate) engine: EngineAgent,
    pub(crate) events: Reader,
    counters: CounterFile,
    pub(crate) now: Nanos,
    secrets: PortSecrets,
    key: ClusterKey,
    _directory: TempDir,
}

/// The whole path from the transport to the feed.
pub(crate) struct Pipeline<T: Transport> {
    pub(crate) gateway: Gateway<T>,
    pub(crate) market_data: MarketData,
    pub(crate) core: Core,
}

impl Core {
    /// Opens a market and starts its day: two firms, ALFA and BETA, with a port each, the
    /// instrument ACME, and the additional definitions in `rules`.
    pub(crate) fn open(segment_bytes: u64, rules: &str) -> Self {
        let directory = TempDir::with_prefix_in("rialto-pipeline-", "/dev/shm").unwrap();
        let key = load_or_create_cluster_key(&directory.path().join("cluster.key")).unwrap();
        let market = Market::parse(Path::new("market"), &(market_text() + rules)).unwrap();
        let secrets = PortSecrets::generate(market.port_names()).unwrap();
        let definitions = market.commands(&key, &secrets, OPENING).concat();
        let today = Date::of(OPENING);
        let day = DayStart {
            header: CommandHeader::internal::<DayStart>(OPENING),
            midnight: today.midnight(),
            date: today.number(),
            session: today.session(1),
            ..DayStart::new_zeroed()
        };
        let log = |name: &str, kind| {
            let options = Options::new(kind, segment_bytes);
            Writer::open(&directory.path().join(name), options).unwrap().0
        };
        let commands = log("commands", LogKind::Commands);
        let events = log("events", LogKind::Events);
        let reader = events.reader();
        // Both firms together can use all orders.
        let ports = u32::try_from(market.port_names().count()).unwrap();
        let ports = ports.max(Capacity::SMALL.ports);
        let capacity = Capacity { orders: 8_192, ports, ..Capacity::SMALL };
        let limits = capacity.limits(segment_bytes);
        let engine = Engine::new(&limits, IndexSeed::new([0; IndexSeed::BYTES]));
        let path = directory.path().join(COUNTERS_FILE);
        let mut counters = CounterFile::create(&path, 1, OPENING).unwrap();
        let published =
            counters.block("engine", &[EngineCounters::NAMES, EngineGauges::NAMES].concat());
        let (past, existing) = (commands.reader(), reader.clone());
        let engine = EngineAgent::recover(engine, past, existing, events, published, &mut |_| ());
        let (engine, _) = engine.unwrap();
        let (producer, consumer) = ring(RING_LINES, RECORD_LINES_MAX);
        let proposals = [limits.lines(), definitions.as_slice(), day.lines()].concat();
        let start = TermStart {
            header: CommandHeader::internal::<TermStart>(OPENING),
            term: TERM,
            node: 1,
            ..TermStart::new_zeroed()
        };
        let inputs = vec![consumer];
        let published = counters.block("sequencer", SequencerCounters::NAMES);
        let durability = Durability::Memory;
        let sequencer = Sequencer::new(commands, durability, &start, &proposals, inputs, published);
        let mut core = Self {
            commands: producer,
            sequencer,
            engine,
            events: reader,
            counters,
            now: OPENING,
            secrets,
            key,
            _directory: directory,
        };
        for _ in 0..OPENING_CYCLES {
            core.cycle();
        }
        core
    }

    /// Runs one duty cycle of both agents.
    pub(crate) fn cycle(&mut self) {
        self.now = self.now.after(CYCLE);
        self.sequencer.do_work(self.now).unwrap();
        self.engine.do_work(self.now).unwrap();
    }
}

impl<T: Transport + std::fmt::Debug> Pipeline<T> {
    /// Opens the whole path over `transport`, ready for logins.
    pub(crate) fn open(transport: T, segment_bytes: u64, rules: &str) -> Self {
        Self::over(transport, Core::open(segment_bytes, rules), None, None)
    }

    /// Opens the whole path, with a limit of messages per second for each session.
    pub(crate) fn open_throttled(
        transport: T,
        segment_bytes: u64,
        messages_per_second_max: Option<u32>,
    ) -> Self {
        Self::over(transport, Core::open(segment_bytes, ""), messages_per_second_max, None)
    }

    /// Opens the whole path, with the networks from which ports may log in.
    pub(crate) fn open_told(
        transport: T,
        segment_bytes: u64,
        networks: Watch<PortNetworks>,
    ) -> Self {
        Self::over(transport, Core::open(segment_bytes, ""), None, Some(networks))
    }

    fn over(
        transport: T,
        mut core: Core,
        messages_per_second_max: Option<u32>,
        networks: Option<Watch<PortNetworks>>,
    ) -> Self {
        let (unused, _) = ring(1, 1);
        let commands = std::mem::replace(&mut core.commands, unused);
        let (datagrams_in, datagrams) = ring(RING_LINES, DATAGRAM_LINES_MAX);
        let group = "239.9.9.9:9100".parse().unwrap();
        let feed = MarketDataConfig { group, term: TERM, ready: ReadyFlag::default() };
        let published = core.counters.block("market_data", FeedCounters::NAMES);
        let market_data = MarketData::new(feed, core.events.clone(), datagrams_in, published);
        let config = GatewayConfig {
            day: None,
            serves: PortKind::OrderEntry,
            shard: 0,
            term: TERM,
            cluster_key: core.key.clone(),
            messages_per_second_max,
            networks,
            traces: None,
            ufo_sessions_max: 8,
            ready: ReadyFlag::default(),
        };
        let [tail, history] = [core.events.clone(), core.events.clone()];
        let published = core.counters.block("order_entry", GatewayCounters::NAMES);
        let datagrams = Some(datagrams);
        let gateway =
            Gateway::new(config, transport, commands, datagrams, tail, history, published);
        Self { gateway, market_data, core }
    }

    /// Runs one duty cycle of all agents, each through `run`.
    pub(crate) fn cycle(&mut self, run: &mut dyn FnMut(&mut dyn Agent, Nanos)) {
        let Self { gateway, market_data, core } = self;
        core.now = core.now.after(CYCLE);
        run(gateway, core.now);
        run(&mut core.sequencer, core.now);
        run(&mut core.engine, core.now);
        run(gateway, core.now);
        run(market_data, core.now);
    }

    /// Advances time without running a cycle.
    pub(crate) fn wait(&mut self, span: Nanos) {
        self.core.now = self.core.now.after(span);
    }

    /// The login packet of a port that requests new messages only.
    pub(crate) fn login(&self, port: &str) -> Vec<u8> {
        self.login_from(port, 0)
    }

    /// The login packet of a port that requests the messages of the day from `sequence` on.
    pub(crate) fn login_from(&self, port: &str, sequence: u64) -> Vec<u8> {
        let name = PortName::new(port).unwrap();
        let secret = self.core.secrets.get(name).unwrap().reveal();
        let request = LoginRequest {
            name,
            secret: SessionId::new(&secret).unwrap().0,
            session: SessionId::BLANK,
            sequence,
            heartbeat_timeout_ms: None,
        };
        let mut packet = [0; LOGIN_REQUEST_BYTES_MAX];
        let size = request.emit(&mut packet);
        packet[..size].to_vec()
    }
}

/// Definitions of `count` additional ports of ALFA.
pub(crate) fn ports(count: usize) -> String {
    let rules = (0..count).map(|number| {
        format!(
            "[[port]]\nname = \"{}\"\nfirm = \"ALFA\"\nkind = \"order_entry\"\n\
             disconnect = \"keep\"\ndefault_account = 1001\n",
            port_name(number)
        )
    });
    rules.collect()
}

/// The name of an additional port.
pub(crate) fn port_name(number: usize) -> String {
    format!("P{number:05}")
}

fn market_text() -> String {
    let mut text = "[[currency]]\ncode = \"USD\"\ncash_decimals = 4\n\
                    [[firm]]\ncode = \"ALFA\"\nopen_orders_max = 4096\n\
                    [[firm]]\ncode = \"BETA\"\nopen_orders_max = 4096\n\
                    [[instrument]]\nsymbol = \"ACME\"\ncurrency = \"USD\"\ntick_size = \"0.01\"\n\
                    reference_price = \"25.00\"\n"
        .to_owned();
    for (firm, account) in [("ALFA", 1001), ("BETA", 2001)] {
        write!(
            text,
            "[[account]]\nnumber = {account}\nfirm = \"{firm}\"\nstatus = \"approved\"\n\
             cash = {{ USD = \"1000000000.00\" }}\nshares = {{ ACME = 1000000000 }}\n\
             [[port]]\nname = \"{firm}01\"\nfirm = \"{firm}\"\nkind = \"order_entry\"\n\
             disconnect = \"keep\"\ndefault_account = {account}\n"
        )
        .expect("writing to a string cannot fail");
    }
    text
}
