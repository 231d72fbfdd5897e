//! Makes the stages of the order path, and connects them with rings and log readers.
//!
//! ```text
//!            rings                     command log              event log
//! gateways --------> sequencer or replica --------> engine --+----------> gateways (answers)
//!                      ^   ^                          |      |
//!     the node's own   |   +------ state hashes ------+      +----------> market data
//!     proposals -------+                                                      | ring
//!                                              the first gateway <------------+ (datagrams)
//! ```
//!
//! [`gateways`] lists the gateways that a configuration asks for, [`transports`] opens their
//! sockets and DPDK ports, and [`threads`] runs the finished stages.

pub(crate) mod cores;
#[cfg(feature = "dpdk")]
mod dpdk_stacks;
mod gateways;
pub(crate) mod threads;
mod transports;

use std::sync::Arc;

use rialto_config::{Config, Service, Stage};
use rialto_engine::order_manager::Instrument;
use rialto_engine::{Engine, EngineAgent, EngineParts};
use rialto_gateway::{Samples, Traces};
use rialto_market_data::{FeedCounters, FeedStart, MarketData, MarketDataParts, Publishes};
use rialto_net::DATAGRAM_LINES_MAX;
use rialto_protocol::types::{Nanos, Price, RECORD_LINES_MAX, Rules, SessionId};
use rialto_protocol::wire::itch::Listing;
use rialto_runtime::agent::{Agent, Alarm, Leads, Progress, ReadyFlag, SystemClock, Tracer};
use rialto_runtime::counters::{CounterFile, CounterSet as _};
use rialto_runtime::ring::{Consumer, Producer, ring};
use rialto_sequencer::{Sequencer, SequencerCounters, SequencerParts};
use tracing::warn;

use self::gateways::{FirstGateway, GatewayFactory, GatewaySpec};
use self::transports::Transports;
use crate::cluster::{Led, LinkCounters, Replica, ReplicaCounters, ReplicaParts, Role};
use crate::monitoring::graces;
use crate::monitoring::latency::Latency;
use crate::network::access::AccessFile;
use crate::network::devices::Devices;
use crate::startup::booted::{Booted, SequencingMode};
use crate::{Bench, NodeError};

/// Lines of the ring for the feed's datagrams on their way to the device: 1 MiB.
const DATAGRAM_RING_LINES: usize = 16 * 1024;
/// Lines of the ring for the times of traced orders on their way to the histograms.
const TRACE_RING_LINES: usize = 1_024;
/// Lines of the ring for state hashes on their way to the sequencer: one per 65,536 commands.
const HASH_RING_LINES: usize = 16;
/// Lines of the ring for commands that the node itself proposes, which are rare.
const PROPOSAL_RING_LINES: usize = 256;

/// The connected stages of a node, which no thread runs yet.
pub(crate) struct Stages {
    /// A stage with several shards has one entry for each, in the order of the shards.
    agents: Vec<StageAgent>,
    /// One flag for each stage that reads earlier events before it serves.
    ready: Vec<ReadyFlag>,
    latency: Latency,
    devices: Devices,
    /// The ring for commands that the node itself proposes.
    proposals: Producer,
    counters: CounterFile,
    /// The connections of each gateway for brokers.
    pub(crate) samples: Vec<Samples>,
    /// The ring for the ticks that extend grace periods; `None` for an observer.
    pub(crate) grace_ticks: Option<Producer>,
    /// Set when the feed is published; `None` for an observer.
    pub(crate) feed_ready: Option<ReadyFlag>,
    pub(crate) progress: Arc<Progress>,
}

/// An agent, and the name by which the placement assigns it to a thread.
struct StageAgent {
    stage: Stage,
    agent: Box<dyn Agent>,
}

/// Makes the stages of a node that serves participants.
pub(crate) fn wire(
    config: &Config,
    service: &Service,
    mut booted: Booted,
    access: &AccessFile,
    bench: Option<&Bench>,
) -> Result<Stages, NodeError> {
    warn_of_unfit_settings(booted.engine.engine(), service);
    let counters = &mut booted.counters;
    let specs = GatewaySpec::list(config, service);
    let leadership = Leadership::of(&booted.sequencing);
    let broker_gateways = specs.iter().filter(|spec| spec.serves_brokers()).count();
    let signals = Signals {
        progress: Arc::new(Progress::of_gateways(broker_gateways)),
        tracer: Tracer::new(),
        alarm: Alarm::default(),
    };
    let (datagrams_producer, datagrams) = ring(DATAGRAM_RING_LINES, DATAGRAM_LINES_MAX);
    let (traces_producer, traces) = ring(TRACE_RING_LINES, 1);
    let (hashes_producer, state_hashes) = ring(HASH_RING_LINES, RECORD_LINES_MAX);
    let (proposals_producer, proposals) = ring(PROPOSAL_RING_LINES, RECORD_LINES_MAX);

    // 1. The gateways turn the bytes of sessions into commands, each in a ring of its own.
    let transports = Transports::open(config, service, &leadership, access, bench, counters)?;
    let factory = GatewayFactory {
        order_entry: &service.order_entry,
        leadership: &leadership,
        cluster_key: &booted.cluster_key,
        access,
        durability: config.logs().durability,
        events: &booted.events,
        resume: &booted.resume,
        progress: &signals.progress,
        bench,
    };
    let first =
        FirstGateway { datagrams, traces: Traces::new(signals.tracer.clone(), traces_producer) };
    let gateways = factory.open_all(&specs, transports, first, counters)?;

    // 2. The sequencer merges those rings into the command log. In a cluster the replica does.
    let mut commands = gateways.commands;
    commands.push(proposals);
    let (grace_ticks_producer, grace_ticks) = ring(graces::RING_LINES, 1);
    commands.push(grace_ticks);
    let inputs = SequencerInputs { commands, state_hashes };
    let sequencer = open_sequencer(booted.sequencing, inputs, &signals, counters);

    // 3. The engine applies committed commands, and writes the event log.
    let engine = EngineAgent::open(EngineParts {
        recovered: booted.engine,
        state_hashes: hashes_producer,
        alarm: signals.alarm,
        progress: Arc::clone(&signals.progress),
        tracer: signals.tracer,
        published: booted.engine_counters,
        on_close: booted.on_close,
    });

    // 4. Market data turns the event log into the feed, as the gateways turn it into answers.
    let feed_ready = ReadyFlag::default();
    let market_data = MarketData::open(MarketDataParts {
        group: service.feed.group,
        price_decimals: service.feed.price_decimals,
        events: booted.events,
        start: FeedStart::resuming(&booted.resume),
        publishes: Publishes::InTerm(leadership.term()),
        ready: feed_ready.clone(),
        datagrams: datagrams_producer,
        progress: Arc::clone(&signals.progress),
        published: counters.block(Stage::MarketData.name(), FeedCounters::NAMES),
    })?;
    let market_data = leadership.govern(market_data, AfterStall::Continue);

    let mut agents = gateways.agents;
    agents.push(StageAgent { stage: Stage::Sequencer, agent: sequencer });
    agents.push(StageAgent { stage: Stage::Engine, agent: Box::new(engine) });
    agents.push(StageAgent { stage: Stage::MarketData, agent: market_data });
    let mut ready = gateways.ready;
    ready.push(feed_ready.clone());
    Ok(Stages {
        agents,
        ready,
        latency: Latency::new(traces, counters),
        devices: gateways.devices,
        proposals: proposals_producer,
        counters: booted.counters,
        samples: gateways.samples,
        grace_ticks: Some(grace_ticks_producer),
        feed_ready: Some(feed_ready),
        progress: signals.progress,
    })
}

/// Makes the stages of an observer, which serves no participants: the replica follows the log, and
/// the engine checks it.
pub(crate) fn wire_observer(mut booted: Booted) -> Stages {
    let counters = &mut booted.counters;
    let signals = Signals::default();
    let (hashes_producer, state_hashes) = ring(HASH_RING_LINES, RECORD_LINES_MAX);
    let (proposals_producer, proposals) = ring(PROPOSAL_RING_LINES, RECORD_LINES_MAX);
    // No gateway traces an order, so the latency histograms stay empty.
    let (_, traces) = ring(TRACE_RING_LINES, 1);

    let inputs = SequencerInputs { commands: vec![proposals], state_hashes };
    let replica = open_sequencer(booted.sequencing, inputs, &signals, counters);
    let engine = EngineAgent::open(EngineParts {
        recovered: booted.engine,
        state_hashes: hashes_producer,
        alarm: signals.alarm,
        progress: Arc::clone(&signals.progress),
        tracer: signals.tracer,
        published: booted.engine_counters,
        on_close: booted.on_close,
    });
    Stages {
        agents: vec![
            StageAgent { stage: Stage::Sequencer, agent: replica },
            StageAgent { stage: Stage::Engine, agent: Box::new(engine) },
        ],
        ready: Vec::new(),
        latency: Latency::new(traces, counters),
        devices: Devices::new(counters),
        proposals: proposals_producer,
        counters: booted.counters,
        samples: Vec::new(),
        grace_ticks: None,
        feed_ready: None,
        progress: signals.progress,
    }
}

/// The few words of memory that stages share besides rings and logs.
#[derive(Default)]
struct Signals {
    /// How far each stage has got, so that a faster one can wait for it.
    progress: Arc<Progress>,
    /// The order whose latency is being measured.
    tracer: Tracer,
    /// The time of the engine's next timer, at which an idle sequencer writes a tick.
    alarm: Alarm,
}

/// The rings that the sequencer or the replica reads.
struct SequencerInputs {
    /// The gateways' rings, then the ring of the node's own proposals. With equal receive times,
    /// the earlier ring goes first.
    commands: Vec<Consumer>,
    state_hashes: Consumer,
}

/// Makes the stage that writes the command log: the sequencer, or in a cluster the replica.
fn open_sequencer(
    mode: SequencingMode,
    inputs: SequencerInputs,
    signals: &Signals,
    counters: &mut CounterFile,
) -> Box<dyn Agent> {
    let SequencerInputs { mut commands, state_hashes } = inputs;
    match mode {
        SequencingMode::Alone(alone) => {
            // There is no other node to compare a hash with, so it is logged like any command.
            commands.push(state_hashes);
            Box::new(Sequencer::open(SequencerParts {
                log: alone.log,
                journal: alone.journal,
                durability_switch: alone.durability_switch,
                start: alone.start,
                proposals: alone.proposals,
                inputs: commands,
                system_clock: SystemClock::default(),
                alarm: signals.alarm.clone(),
                tracer: signals.tracer.clone(),
                progress: Arc::clone(&signals.progress),
                published: counters.block(Stage::Sequencer.name(), SequencerCounters::NAMES),
            }))
        }
        SequencingMode::Replicated(member) => Box::new(Replica::open(ReplicaParts {
            member: *member,
            inputs: commands,
            state_hashes,
            alarm: signals.alarm.clone(),
            tracer: signals.tracer.clone(),
            progress: Arc::clone(&signals.progress),
            published: counters.block("replica", ReplicaCounters::NAMES),
            link_published: counters.block("link", LinkCounters::NAMES),
        })),
    }
}

/// When the gateways and the feed may send: only a leader talks to participants.
enum Leadership {
    /// A node without a cluster leads from its start.
    Permanent {
        term: u32,
        /// The session of the trading day that starts with this term, if any.
        day: Option<SessionId>,
    },
    /// A member of a cluster leads in the terms for which it is elected.
    Elected {
        role: Role,
        /// After a stage has stood still for this long, another node may lead.
        stall_max: Nanos,
        /// Watch the trading network from the DPDK port.
        #[cfg(feature = "dpdk")]
        probes: Arc<rialto_net::Probes>,
    },
}

/// How a stage of an elected leader goes on after it has stood still for an election timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AfterStall {
    /// It holds the service address, which the next leader may have taken by now.
    StepDown,
    /// Its late messages do no harm.
    Continue,
}

impl Leadership {
    fn of(mode: &SequencingMode) -> Self {
        match mode {
            SequencingMode::Alone(alone) => {
                Self::Permanent { term: alone.start.term, day: alone.day }
            }
            SequencingMode::Replicated(member) => Self::Elected {
                role: member.role.clone(),
                stall_max: member.stall_max,
                #[cfg(feature = "dpdk")]
                probes: Arc::clone(&member.peers.probes),
            },
        }
    }

    /// The term that the node leads at its start; 0 for a member of a cluster, which follows.
    const fn term(&self) -> u32 {
        match self {
            Self::Permanent { term, .. } => *term,
            Self::Elected { .. } => 0,
        }
    }

    /// The session of a trading day that starts with the node.
    const fn day(&self) -> Option<SessionId> {
        match self {
            Self::Permanent { day, .. } => *day,
            Self::Elected { .. } => None,
        }
    }

    /// Whether the node starts as a follower, with its listeners closed.
    const fn starts_as_follower(&self) -> bool {
        matches!(self, Self::Elected { .. })
    }

    /// Makes `stage` lead and follow with the node.
    fn govern<A: Leads + 'static>(&self, stage: A, after_stall: AfterStall) -> Box<dyn Agent> {
        let Self::Elected { role, stall_max, .. } = self else { return Box::new(stage) };
        let stall_max = match after_stall {
            AfterStall::StepDown => *stall_max,
            AfterStall::Continue => Nanos::MAX,
        };
        Box::new(Led::new(stage, role.clone(), stall_max))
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
