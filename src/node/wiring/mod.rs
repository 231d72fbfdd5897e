//! Connects the stages of the pipeline with rings and log readers.

pub(crate) mod cores;
pub(crate) mod entry_point;
pub(crate) mod fronts;
pub(crate) mod threads;

use std::sync::Arc;

use rialto_config::{Config, Service, Stage};
use rialto_engine::order_manager::Instrument;
use rialto_engine::{Engine, EngineAgent, EngineParts};
use rialto_event_store::Durability;
use rialto_gateway::{GatewayConfig, GatewayCounters, MergePosition, Samples, Traces};
use rialto_market_data::{
    CapCounters, FeedCounters, FeedStart, MarketData, MarketDataParts, Publishes,
};
use rialto_net::{DATAGRAM_LINES_MAX, KernelConfig, KernelCounters, KernelTransport, Probes};
use rialto_protocol::types::{Nanos, PortKind, Price, RECORD_LINES_MAX, Rules, SessionId};
use rialto_protocol::wire::itch::Listing;
use rialto_runtime::agent::{Agent, Alarm, Idle, Progress, ReadyFlag, SystemClock, Tracer};
use rialto_runtime::counters::{CounterFile, CounterSet as _, Rejects};
use rialto_runtime::log::warn;
use rialto_runtime::ring::{Consumer, Producer, ring};

use crate::cluster::{LinkCounters, Replica, ReplicaCounters, ReplicaParts, Role};
use crate::monitoring::latency::Latency;
use crate::network::access::AccessFile;
use crate::network::devices::Devices;
use crate::startup::boot::{Alone, Booted, SequencingMode};
use crate::wiring::fronts::{
    Front, led, order_entry, order_entry_local, order_entry_tls, shard_name,
};
use crate::{Bench, NodeError};
use rialto_sequencer::{Sequencer, SequencerCounters, SequencerParts};

/// Lines of a gateway's command ring: space for at least 4,096 orders.
const COMMAND_RING_LINES: usize = 16 * 1024;
/// Lines of the ring for the feed's datagrams on their way to the device: 1 MiB.
const DATAGRAM_RING_LINES: usize = 16 * 1024;
/// Lines of the ring for the times of traced orders on their way to the histograms.
const TRACE_RING_LINES: usize = 1_024;
/// Lines of the ring for state hashes on their way to the sequencer: one per 65,536 commands.
const HASH_RING_LINES: usize = 16;
/// Lines of the ring for commands that the node itself proposes, which are rare.
const PROPOSAL_RING_LINES: usize = 256;
/// Interval between two checks of the operators' connections. Each check is a system call, which
/// would delay orders on the same core if it happened in every duty cycle.
pub(crate) const OPERATORS_POLL_INTERVAL: Nanos = Nanos::from_micros(100);
/// The same for operators alone, on a node that spins for the sake of its latency.
const SPINNING_POLL_INTERVAL: Nanos = Nanos::from_millis(1);
/// Maximum number of connected operators.
const OPERATORS_MAX: usize = 16;
/// The shard numbers of the operators' gateway, of the TLS gateway and of the gateway for this
/// host's programs. Those of order entry start from 0.
const ADMIN_SHARD: u8 = u8::MAX;
const TLS_SHARD: u8 = u8::MAX - 1;
const LOCAL_SHARD: u8 = u8::MAX - 2;

/// The stages of a node. Each is taken once, by its thread.
pub(crate) struct Stages {
    agents: Vec<(Stage, Box<dyn Agent>)>,
    /// One flag for each stage that reads earlier events before it serves.
    pub(crate) ready: Vec<ReadyFlag>,
    pub(crate) latency: Latency,
    pub(crate) devices: Devices,
    /// The connections of each gateway for brokers.
    pub(crate) samples: Vec<Samples>,
    /// The ring for commands that the node itself proposes.
    pub(crate) proposals: Producer,
}

impl Stages {
    /// Takes the agent of `stage`; if there are several, the first that is left.
    ///
    /// # Panics
    /// If none is left. A placement names each stage as often as it exists.
    pub(crate) fn take(&mut self, stage: Stage) -> Box<dyn Agent> {
        let place = self.agents.iter().position(|(placed, _)| *placed == stage);
        self.agents.remove(place.expect("a placement names each stage as often as it exists")).1
    }
}

/// Logs which settings of the node do not suit the market in the log.
fn warn_of_unfit_settings(engine: &Engine, service: &Service) {
    let manager = engine.order_manager();
    let read_max = service.order_entry.messages_per_second_max;
    if let Some(rate) = manager.message_rate_max().filter(|&rate| rate >= read_max) {
        warn!(
            rate,
            read_max,
            "the message rate limit of a port is not below messages_per_second_max: the gateway \
             stops reading before the port gets a reject"
        );
    }
    let rules = Rules::of(engine.version());
    let feed_decimals = service.feed.price_decimals;
    let is_rounded = |row: &&Instrument| {
        let &&Instrument { symbol, price_decimals, tick_size, .. } = row;
        let listing = Listing::new(rules, symbol, price_decimals, feed_decimals);
        !listing.is_exact(Price(tick_size)) || !listing.is_exact(row.reference())
    };
    let mut rounded = manager.instruments.rows().iter().filter(is_rounded);
    if let Some(first) = rounded.next() {
        warn!(
            instrument = %first.symbol,
            others = rounded.count(),
            feed_decimals,
            "the feed cannot express all prices of this instrument, and rounds or caps them: \
             change feed.price_decimals"
        );
    }
}

/// Makes every stage:
///
/// ```text
/// order_entry --ring--> sequencer --command log--> engine --event log--> order_entry, admin,
/// admin -------ring-------^                                              market_data
/// engine ------ring (state hashes)--> sequencer <--ring-- the node
/// market_data --ring (datagrams)--> order_entry, which owns the device
/// ```
///
/// Each shard of order entry has its own ring and reads the whole event log, so it knows all
/// sessions. The first shard also sends the feed, and its orders are the ones that are traced. The
/// TLS gateway and the gateway for this host's programs are further shards.
///
/// In a cluster, the replica takes the sequencer's place, and the engine reads only committed
/// frames.
#[allow(clippy::too_many_lines, reason = "it is the diagram above")]
pub(crate) fn wire(
    (config, service): (&Config, &Service),
    booted: Booted,
    bench: Option<&Bench>,
    access: &AccessFile,
) -> Result<Stages, NodeError> {
    let entry = &service.order_entry;
    let shards = entry.shards;
    let (orders_in, mut inputs): (Vec<_>, Vec<_>) =
        (0..shards).map(|_| ring(COMMAND_RING_LINES, RECORD_LINES_MAX)).unzip();
    let (tls, local) = (entry.tls.as_ref(), config.network().local);
    let [tls_in, local_in] = [tls.is_some(), local.is_some()].map(|is_there| {
        let (commands, input) = is_there.then(|| ring(COMMAND_RING_LINES, RECORD_LINES_MAX))?;
        inputs.push(input);
        Some(commands)
    });
    let progress = &Arc::new(Progress::of_gateways(inputs.len()));
    let (operators_in, operators) = ring(COMMAND_RING_LINES, RECORD_LINES_MAX);
    let (hashes_in, hashes) = ring(HASH_RING_LINES, RECORD_LINES_MAX);
    let (datagrams_in, datagrams) = ring(DATAGRAM_RING_LINES, DATAGRAM_LINES_MAX);
    let Booted {
        sequencing: order,
        engine,
        engine_blocks,
        on_close,
        events,
        entry_point,
        durability,
        cluster_key,
        mut counters,
        ..
    } = booted;
    let (proposals, proposed) = ring(PROPOSAL_RING_LINES, RECORD_LINES_MAX);
    inputs.extend([operators, proposed]);
    let (tracer, alarm, probes) = (Tracer::new(), Alarm::default(), order.probes());
    let Ordering { agent: sequencer, term, day, role } =
        ordering(order, durability, (inputs, hashes), (&tracer, &alarm, progress), &mut counters);

    let feed_ready = ReadyFlag::default();
    let mut ready = vec![feed_ready.clone()];
    let gateway = |serves, shard| GatewayConfig {
        serves,
        shard,
        term,
        day,
        cluster_key: cluster_key.clone(),
        // Operators have no message limit: they are few and trusted, and send a whole market file
        // at once.
        messages_per_second_max: (serves == PortKind::OrderEntry)
            .then_some(entry.messages_per_second_max),
        networks: (serves == PortKind::OrderEntry).then(|| access.ports()),
        traces: None,
        ufo_sessions_max: match entry.ufo_port {
            Some(_) if shard < shards => entry.connections_max,
            _ => 0,
        },
        ready: ReadyFlag::default(),
    };
    warn_of_unfit_settings(engine.engine(), service);
    let entry_point = &entry_point;
    let (times_in, times) = ring(TRACE_RING_LINES, 1);
    let latency = Latency::new(times, &mut counters);
    // The gateways are made in the order of their rings.
    let (mut rings, mut samples) = (0..progress.gateways.len(), Vec::new());
    let mut front = |config: GatewayConfig, commands, name: &str, role| {
        ready.push(config.ready.clone());
        let (events, published) = (events.clone(), counters.block(name, GatewayCounters::NAMES));
        let merged = rings.next().map(|index| MergePosition { index, shards: shards.into() });
        let own = (config.serves != PortKind::Admin).then(Samples::default);
        samples.extend(own.clone());
        Front {
            samples: own,
            probes: probes.clone(),
            config,
            commands,
            merged,
            datagrams: None,
            rejects: None,
            events,
            entry_point,
            progress,
            published,
            role,
        }
    };
    let brokers = |shard| gateway(PortKind::OrderEntry, shard);
    let fronts = (0..).zip(orders_in).map(|(shard, commands)| {
        front(brokers(shard), commands, &shard_name(entry, shard), role.clone())
    });
    let mut fronts: Vec<_> = fronts.collect();
    fronts[0].config.traces = Some(Traces::new(tracer.clone(), times_in));
    fronts[0].datagrams = Some(datagrams);
    let tls_name = Stage::OrderEntryTls.name();
    let tls_front = tls_in.map(|to| front(brokers(TLS_SHARD), to, tls_name, role.clone()));
    // Late messages to operators and subscribers do no harm. So only order entry, which has the
    // service address, gives up the leadership after a stall.
    let role = role.map(|(role, _)| (role, Nanos::MAX));
    let own_front =
        local_in.map(|to| front(brokers(LOCAL_SHARD), to, "order_entry_local", role.clone()));
    let operators = gateway(PortKind::Admin, ADMIN_SHARD);
    let back = front(operators, operators_in, Stage::Admin.name(), role.clone());
    fronts[0].rejects = Some(counters.block("rejects.engine", Rejects::NAMES));
    let operators_transport =
        operators_transport((config, service), &mut counters, role.is_some())?;
    let market_data = MarketData::open(MarketDataParts {
        group: service.feed.group,
        price_decimals: service.feed.price_decimals,
        events,
        start: FeedStart::resuming(&entry_point.state),
        publishes: Publishes::InTerm(term),
        ready: feed_ready,
        datagrams: datagrams_in,
        progress: Arc::clone(progress),
        published: counters.block(Stage::MarketData.name(), FeedCounters::NAMES),
        published_caps: counters.block(Stage::MarketData.name(), CapCounters::NAMES),
    })?;
    let (order_entry, devices) =
        order_entry((config, service), fronts, &mut counters, bench, access)?;
    let mut stages: Vec<(Stage, Box<dyn Agent>)> =
        order_entry.into_iter().map(|shard| (Stage::OrderEntry, shard)).collect();
    if let (Some(front), Some(tls)) = (tls_front, tls) {
        let front = order_entry_tls(entry, tls, front, &mut counters, access)?;
        stages.push((Stage::OrderEntryTls, front));
    }
    let mut admin = back.over(operators_transport)?;
    if let (Some(front), Some(local)) = (own_front, local) {
        admin = order_entry_local((config, entry), local, front, &mut counters, admin)?;
    }
    let engine = EngineAgent::open(EngineParts {
        recovered: engine,
        state_hashes: hashes_in,
        alarm,
        progress: Arc::clone(progress),
        tracer,
        published: engine_blocks,
        on_close,
    });
    stages.extend([
        (Stage::Sequencer, sequencer),
        (Stage::Engine, Box::new(engine) as _),
        (Stage::MarketData, led(market_data, role)),
        (Stage::Admin, admin),
    ]);
    Ok(Stages { agents: stages, ready, latency, devices, samples, proposals })
}

/// Makes the stages of an observer, which serves no participants: the replica follows the log, and
/// the engine checks it.
pub(crate) fn wire_observer(booted: Booted) -> Stages {
    let Booted {
        sequencing: order, engine, engine_blocks, on_close, durability, mut counters, ..
    } = booted;
    let (hashes_in, hashes) = ring(HASH_RING_LINES, RECORD_LINES_MAX);
    let (proposals, proposed) = ring(PROPOSAL_RING_LINES, RECORD_LINES_MAX);
    let (_, times) = ring(TRACE_RING_LINES, 1);
    let inputs = (vec![proposed], hashes);
    let progress = Arc::default();
    let watched = (&Tracer::default(), &Alarm::default(), &progress);
    let Ordering { agent: replica, .. } =
        ordering(order, durability, inputs, watched, &mut counters);
    let engine = EngineAgent::open(EngineParts {
        recovered: engine,
        state_hashes: hashes_in,
        alarm: Alarm::default(),
        progress,
        tracer: Tracer::default(),
        published: engine_blocks,
        on_close,
    });
    Stages {
        agents: vec![(Stage::Sequencer, replica), (Stage::Engine, Box::new(engine))],
        ready: Vec::new(),
        samples: Vec::new(),
        latency: Latency::new(times, &mut counters),
        devices: Devices::new(&mut counters),
        proposals,
    }
}

impl SequencingMode {
    fn probes(&self) -> Option<Arc<Probes>> {
        let Self::Replicated(parts) = self else { return None };
        Some(Arc::clone(&parts.peers.probes))
    }
}

/// The stage that orders commands.
struct Ordering {
    agent: Box<dyn Agent>,
    /// The term without a cluster; 0 in a cluster.
    term: u32,
    day: Option<SessionId>,
    /// In a cluster: tells a stage which term the node leads, and how long the stage may stand
    /// still.
    role: Option<(Role, Nanos)>,
}

/// Makes the sequencer, or in a cluster the replica. It merges the commands of `inputs` and the
/// state hashes of `hashes`. `tracer` has the order that is being traced, and `alarm` the time of
/// the engine's next timer.
fn ordering(
    order: SequencingMode,
    durability: Durability,
    (mut inputs, hashes): (Vec<Consumer>, Consumer),
    (tracer, alarm, progress): (&Tracer, &Alarm, &Arc<Progress>),
    counters: &mut CounterFile,
) -> Ordering {
    match order {
        SequencingMode::Alone(alone) => {
            let Alone { log, syncer, durability_switch, start, proposals, day } = *alone;
            let published = counters.block(Stage::Sequencer.name(), SequencerCounters::NAMES);
            inputs.push(hashes);
            let agent = Box::new(Sequencer::open(SequencerParts {
                log,
                durability,
                syncer: Some(syncer),
                durability_switch,
                start,
                proposals,
                inputs,
                system_clock: SystemClock::default(),
                alarm: alarm.clone(),
                tracer: tracer.clone(),
                progress: Arc::clone(progress),
                published,
            }));
            Ordering { agent, term: start.term, day, role: None }
        }
        SequencingMode::Replicated(member) => {
            let role = Some((member.role.clone(), member.stall_max));
            let agent = Box::new(Replica::open(ReplicaParts {
                member: *member,
                inputs,
                state_hashes: hashes,
                alarm: alarm.clone(),
                tracer: tracer.clone(),
                progress: Arc::clone(progress),
                published: counters.block("replica", ReplicaCounters::NAMES),
                link_published: counters.block("link", LinkCounters::NAMES),
            }));
            Ordering { agent, term: 0, day: None, role }
        }
    }
}

/// The listener for operators; in a cluster it is closed until the node leads.
fn operators_transport(
    (config, service): (&Config, &Service),
    counters: &mut CounterFile,
    shut: bool,
) -> Result<KernelTransport, NodeError> {
    let spins = config.placement().idle == Idle::Spin;
    let loopback = KernelConfig {
        connections_max: OPERATORS_MAX,
        look_interval: if spins { SPINNING_POLL_INTERVAL } else { OPERATORS_POLL_INTERVAL },
        // All operators connect from loopback.
        connections_per_source_max: OPERATORS_MAX,
        shut,
        ..KernelConfig::new(service.admin.listen)
    };
    KernelTransport::new(&loopback, counters.block("admin.kernel", KernelCounters::NAMES))
        .map_err(NodeError::admin)
}
