//! Builds the agents of a node for one thread and simulated time.

use std::error::Error;
use std::fmt::Debug;
use std::path::Path;
use std::sync::Arc;

use rialto_config::market::Market;
use rialto_config::secrets::{PortSecrets, load_or_create_cluster_key};
use rialto_engine::{
    Capacity, Engine, EngineAgent, EngineParts, IndexSeed, RecoveredEngine, RecoveryParts,
    counter_block,
};
use rialto_event_store::{LogKind, Options, Reader, Writer};
use rialto_gateway::{
    Gateway, GatewayConfig, GatewayCounters, GatewayParts, MergePosition, OldEventsReader,
};
use rialto_market_data::{FeedCounters, FeedStart, MarketData, MarketDataParts, Publishes};
use rialto_net::{DATAGRAM_LINES_MAX, Transport};
use rialto_protocol::types::command::{CommandHeader, DayStart, TermStart};
use rialto_protocol::types::{
    ClusterKey, Date, Nanos, PortKind, PortName, RECORD_LINES_MAX, Record as _, ResumePoint,
    SessionId,
};
use rialto_protocol::wire::itch;
use rialto_protocol::wire::soup::{LOGIN_REQUEST_BYTES_MAX, LoginRequest};
use rialto_runtime::agent::{Progress, ReadyFlag, Tracer};
use rialto_runtime::counters::{CounterBlock, CounterFile, CounterSet as _};
use rialto_runtime::ring::{Consumer, Producer, ring};
use rialto_sequencer::{Sequencer, SequencerCounters, SequencerParts};
use rialto_workloads::OPENING;
use zerocopy::FromZeros as _;

use crate::Scratch;

const TERM: u32 = 1;
const RING_LINES: usize = 16 * 1024;

/// Sequencer and engine with their logs, and a ring that leads to the sequencer.
#[derive(Debug)]
pub struct Core {
    pub commands: Producer,
    /// The rings of further gateways.
    rings: Vec<Producer>,
    pub sequencer: Sequencer,
    pub engine: EngineAgent,
    pub command_log: Reader,
    pub events: Reader,
    progress: Arc<Progress>,
    counters: CounterFile,
    pub now: Nanos,
    pub secrets: PortSecrets,
    /// The sequencer and the engine report the steps of a traced order to it.
    pub tracer: Tracer,
    key: ClusterKey,
    /// The directory of the files, if it is to be removed with them.
    pub(super) scratch: Option<Scratch>,
}

impl Core {
    /// With all files in `directory`. The first cycles define the market and start its day.
    pub fn within(
        directory: &Path,
        mut counters: CounterFile,
        market: &Market,
        capacity: &Capacity,
        segment_bytes: u64,
        seed: u8,
        gateways: usize,
    ) -> Result<Self, Box<dyn Error>> {
        let key = load_or_create_cluster_key(&directory.join("cluster.key"))?;
        let secrets = PortSecrets::generate(market.port_names())?;
        let log = |name: &str, kind| {
            Writer::open(&directory.join(name), Options::new(kind, segment_bytes))
        };
        let (command_log, _) = log("commands", LogKind::Commands)?;
        let (event_log, _) = log("events", LogKind::Events)?;
        let (log, events) = (command_log.reader(), event_log.reader());

        let limits = capacity.limits(segment_bytes);
        let engine = Engine::new(&limits, IndexSeed::new([seed; IndexSeed::BYTES]));
        let logs = RecoveryParts {
            engine,
            commands: command_log.reader(),
            existing_events: events.clone(),
            events: event_log,
        };
        let recovered = RecoveredEngine::replay(logs, &mut |_| ())?;
        let engine_counters = counter_block(&mut counters);

        let today = Date::of(OPENING);
        let day = DayStart {
            header: CommandHeader::internal::<DayStart>(OPENING),
            midnight: today.midnight(),
            date: today.number(),
            session: today.session(1),
            ..DayStart::new_zeroed()
        };
        let definitions = market.commands(&key, &secrets, OPENING).concat();
        let proposals = [limits.lines(), &definitions[..], day.lines()].concat();
        let header = CommandHeader::internal::<TermStart>(OPENING);
        let start = TermStart { header, term: TERM, node: 1, ..TermStart::new_zeroed() };
        let published = counters.block("sequencer", SequencerCounters::NAMES);
        let (mut rings, inputs): (Vec<_>, _) =
            (0..gateways).map(|_| ring(RING_LINES, RECORD_LINES_MAX)).unzip();
        let commands = rings.remove(0);
        let (now, scratch, progress) = (OPENING, None, Arc::new(Progress::of_gateways(gateways)));
        let tracer = Tracer::new();
        let sequencer = Sequencer::open(SequencerParts {
            log: command_log,
            journal: None,
            durability_switch: None,
            start,
            proposals,
            inputs,
            system_clock: rialto_runtime::agent::SystemClock::STEADY,
            alarm: rialto_runtime::agent::Alarm::default(),
            tracer: tracer.clone(),
            progress: Arc::clone(&progress),
            published,
        });
        let engine = EngineAgent::open(EngineParts {
            progress: Arc::clone(&progress),
            published: engine_counters,
            tracer: tracer.clone(),
            ..EngineParts::standalone(recovered)
        });
        Ok(Self {
            commands,
            rings,
            sequencer,
            engine,
            command_log: log,
            events,
            progress,
            counters,
            now,
            secrets,
            tracer,
            key,
            scratch,
        })
    }

    /// Order entry without limits, traces and UFO.
    pub fn gateway_config(&self) -> GatewayConfig {
        GatewayConfig {
            day: None,
            serves: PortKind::OrderEntry,
            shard: 0,
            term: TERM,
            cluster_key: self.key.clone(),
            messages_per_second_max: None,
            networks: None,
            traces: None,
            ufo_sessions_max: 0,
            ready: ReadyFlag::default(),
        }
    }

    /// The agents around the core. The gateway takes over the ring to the sequencer.
    pub fn fronts<T: Transport + Debug>(
        &mut self,
        config: GatewayConfig,
        transport: T,
    ) -> (Gateway<T>, MarketData) {
        let commands = std::mem::replace(&mut self.commands, ring(1, 1).0);
        let (datagrams_in, datagrams) = ring(RING_LINES, DATAGRAM_LINES_MAX);
        let market_data = MarketData::open(MarketDataParts {
            group: "239.9.9.9:9100".parse().expect("an address and a port"),
            price_decimals: itch::PRICE_DECIMALS,
            events: self.events.clone(),
            start: FeedStart::AtReader,
            publishes: Publishes::InTerm(TERM),
            ready: ReadyFlag::default(),
            datagrams: datagrams_in,
            progress: Arc::clone(&self.progress),
            published: self.counters.block("market_data", FeedCounters::NAMES),
        });
        let market_data = market_data.expect("a start at the reader reads nothing");
        let published = self.counters.block("order_entry", GatewayCounters::NAMES);
        let position = MergePosition { index: 0, shards: 1 };
        let gateway =
            self.gateway(config, transport, commands, Some(datagrams), position, published);
        (gateway, market_data)
    }

    /// The next gateway beside that of [`Core::fronts`]. The first `shards` of all are shards.
    pub fn further<T: Transport>(&mut self, transport: T, shards: usize) -> Gateway<T> {
        let index = self.progress.gateways.len() - self.rings.len();
        let shard = u8::try_from(index).expect("a few gateways");
        let config = GatewayConfig { shard, ufo_sessions_max: 8, ..self.gateway_config() };
        let commands = self.rings.remove(0);
        let position = MergePosition { index, shards };
        self.gateway(config, transport, commands, None, position, CounterBlock::none())
    }

    /// Opens a gateway as a node does, but without a history thread, which would run in real time.
    fn gateway<T: Transport>(
        &self,
        config: GatewayConfig,
        transport: T,
        commands: Producer,
        feed: Option<Consumer>,
        position: MergePosition,
        counters: CounterBlock,
    ) -> Gateway<T> {
        let parts = GatewayParts {
            durability: rialto_event_store::Durability::Memory,
            config,
            transport,
            commands,
            events: self.events.clone(),
            resume: &ResumePoint::default(),
            feed,
            progress: Arc::clone(&self.progress),
            merge: (!self.progress.gateways.is_empty()).then_some(position),
            old_events: OldEventsReader::GatewayThread,
            counters,
            rejects: None,
            samples: None,
        };
        Gateway::open(parts).expect("it neither seeks in the log nor starts a thread")
    }
}

/// The login packet of a port that requests the messages of the day from `sequence` on.
pub fn login(secrets: &PortSecrets, port: &str, sequence: u64) -> Vec<u8> {
    let name = PortName::new(port).expect("six characters");
    let secret = secrets.get(name).expect("all ports have a secret").reveal();
    let secret = SessionId::new(&secret).expect("ten characters").0;
    let (session, heartbeat_timeout_ms) = (SessionId::BLANK, None);
    let request = LoginRequest { name, secret, session, sequence, heartbeat_timeout_ms };
    let mut packet = [0; LOGIN_REQUEST_BYTES_MAX];
    let length = request.emit(&mut packet);
    packet[..length].to_vec()
}
