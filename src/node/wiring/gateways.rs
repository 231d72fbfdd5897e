//! The gateways of a node: which ones a configuration asks for, and how each is made.
//!
//! Every gateway has its own ring to the sequencer and reads the whole event log, so it knows all
//! sessions.

use std::fmt::Debug;
use std::net::SocketAddrV4;
use std::sync::Arc;

use rialto_config::{Config, OrderEntry, Service, Stage};
use rialto_event_store::{Durability, Reader};
use rialto_gateway::{
    Gateway, GatewayConfig, GatewayCounters, GatewayParts, MergePosition, OldEventsReader,
    OpenError, Samples, Traces,
};
use rialto_net::{Transport, WithEcho};
use rialto_protocol::types::{ClusterKey, Nanos, PortKind, RECORD_LINES_MAX, ResumePoint};
use rialto_runtime::agent::{Agent, AgentError, Progress, ReadyFlag, WorkResult};
use rialto_runtime::counters::CounterSet as _;
use rialto_runtime::counters::{CounterBlock, CounterFile, Rejects};
use rialto_runtime::ring::{Consumer, Producer, ring};

use super::transports::{AnyTransport, Transports};
use super::{AfterStall, Leadership, StageAgent};
use crate::network::access::AccessFile;
use crate::network::devices::Devices;
use crate::{Bench, NodeError};

/// Lines of a gateway's command ring: space for at least 4,096 orders.
const COMMAND_RING_LINES: usize = 16 * 1024;

/// One gateway of a node, by the clients that it serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GatewaySpec {
    /// Brokers at the service address, over DPDK or kernel sockets. The shards share that address.
    OrderEntry { shard: u8 },
    /// Brokers over TLS.
    Tls,
    /// Programs of this host, whose kernel cannot reach a DPDK port.
    Local { listen: SocketAddrV4 },
    /// Operators, on loopback.
    Operators,
}

impl GatewaySpec {
    /// The gateways of a node, in the order of their rings. Those for brokers come first, because
    /// the sequencer and [`Progress`] know them by their place in this list.
    pub(super) fn list(config: &Config, service: &Service) -> Vec<Self> {
        let mut specs = Vec::new();
        for shard in 0..service.order_entry.shards {
            specs.push(Self::OrderEntry { shard });
        }
        if service.order_entry.tls.is_some() {
            specs.push(Self::Tls);
        }
        if let Some(listen) = config.network().local {
            specs.push(Self::Local { listen });
        }
        specs.push(Self::Operators);
        specs
    }

    pub(super) const fn serves_brokers(self) -> bool {
        !matches!(self, Self::Operators)
    }

    /// The beginning of the names of the gateway's counters.
    pub(super) fn name(self, entry: &OrderEntry) -> String {
        match self {
            Self::OrderEntry { shard } if entry.shards > 1 => {
                format!("{}.{shard}", Stage::OrderEntry.name())
            }
            Self::OrderEntry { .. } => Stage::OrderEntry.name().to_owned(),
            Self::Tls => Stage::OrderEntryTls.name().to_owned(),
            Self::Local { .. } => "order_entry_local".to_owned(),
            Self::Operators => Stage::Admin.name().to_owned(),
        }
    }

    /// The number by which a gateway recognises its own logins in the event log.
    const fn shard(self) -> u8 {
        match self {
            Self::OrderEntry { shard } => shard,
            Self::Local { .. } => u8::MAX - 2,
            Self::Tls => u8::MAX - 1,
            Self::Operators => u8::MAX,
        }
    }

    const fn after_stall(self) -> AfterStall {
        match self {
            Self::OrderEntry { .. } | Self::Tls => AfterStall::StepDown,
            Self::Local { .. } | Self::Operators => AfterStall::Continue,
        }
    }
}

/// The further duties of the first shard of order entry.
pub(super) struct FirstGateway {
    /// The feed's datagrams, which it sends because it owns the device.
    pub(super) datagrams: Consumer,
    /// Measures the latency of some of its orders.
    pub(super) traces: Traces,
}

/// The gateways of a node, and the other ends of their connections.
pub(super) struct Gateways {
    pub(super) agents: Vec<StageAgent>,
    /// The sequencer's end of each gateway's ring, in the order of the specifications.
    pub(super) commands: Vec<Consumer>,
    /// For each gateway: set once it has read the earlier events, and serves.
    pub(super) ready: Vec<ReadyFlag>,
    /// For each gateway of brokers: the state of its connections.
    pub(super) samples: Vec<Samples>,
    pub(super) devices: Devices,
}

/// All that the gateways of a node have in common.
pub(super) struct GatewayFactory<'a> {
    pub(super) order_entry: &'a OrderEntry,
    pub(super) leadership: &'a Leadership,
    pub(super) cluster_key: &'a ClusterKey,
    pub(super) access: &'a AccessFile,
    /// A reader before the first event, of which each gateway gets a clone.
    pub(super) durability: Durability,
    pub(super) events: &'a Reader,
    pub(super) resume: &'a ResumePoint,
    pub(super) progress: &'a Arc<Progress>,
    pub(super) bench: Option<&'a Bench>,
}

/// The parts that differ from one gateway to the next, except its transport.
struct OwnParts {
    spec: GatewaySpec,
    /// The gateway's place in [`GatewaySpec::list`].
    index: usize,
    commands: Producer,
    ready: ReadyFlag,
    samples: Option<Samples>,
    /// The two parts of [`FirstGateway`]; `None` for all other gateways.
    feed: Option<Consumer>,
    traces: Option<Traces>,
    counters: CounterBlock,
    rejects: Option<CounterBlock>,
}

impl GatewayFactory<'_> {
    /// Makes one gateway for each of `specs`.
    pub(super) fn open_all(
        &self,
        specs: &[GatewaySpec],
        mut transports: Transports<'_>,
        first: FirstGateway,
        counters: &mut CounterFile,
    ) -> Result<Gateways, NodeError> {
        // The first gateway takes these.
        let mut feed = Some(first.datagrams);
        let mut traces = Some(first.traces);
        let mut agents = Vec::new();
        let mut local_gateway = None;
        let mut rings = Vec::new();
        let mut ready = Vec::new();
        let mut samples = Vec::new();
        for (index, &spec) in specs.iter().enumerate() {
            let (producer, consumer) = ring(COMMAND_RING_LINES, RECORD_LINES_MAX);
            let own = OwnParts {
                spec,
                index,
                commands: producer,
                ready: ReadyFlag::default(),
                samples: spec.serves_brokers().then(Samples::default),
                feed: feed.take(),
                traces: traces.take(),
                counters: counters.block(&spec.name(self.order_entry), GatewayCounters::NAMES),
                // Each gateway reads all events, so one counts the engine's rejects for all.
                rejects: (index == 0).then(|| counters.block("rejects.engine", Rejects::NAMES)),
            };
            rings.push(consumer);
            ready.push(own.ready.clone());
            samples.extend(own.samples.clone());

            let agent = self.open(own, transports.open_for(spec, counters)?)?;
            match spec {
                GatewaySpec::OrderEntry { .. } => {
                    agents.push(StageAgent { stage: Stage::OrderEntry, agent });
                }
                GatewaySpec::Tls => agents.push(StageAgent { stage: Stage::OrderEntryTls, agent }),
                // It joins the operators' gateway, which is the last in the list.
                GatewaySpec::Local { .. } => local_gateway = Some(agent),
                GatewaySpec::Operators => {
                    let agent = match local_gateway.take() {
                        Some(local) => Box::new(AdminStage { operators: agent, local }),
                        None => agent,
                    };
                    agents.push(StageAgent { stage: Stage::Admin, agent });
                }
            }
        }
        assert!(local_gateway.is_none(), "the operators' gateway follows the local one");
        Ok(Gateways { agents, commands: rings, ready, samples, devices: transports.into_devices() })
    }

    /// A gateway is generic over its transport, so that an order pays for no dynamic call there.
    fn open(&self, own: OwnParts, transport: AnyTransport) -> Result<Box<dyn Agent>, NodeError> {
        match transport {
            AnyTransport::Kernel(sockets) => self.open_with_echo(own, sockets),
            #[cfg(feature = "dpdk")]
            AnyTransport::Dpdk(stack) => self.open_with_echo(own, stack),
            #[cfg(feature = "tls")]
            AnyTransport::Tls(tls) => self.open_over(own, tls),
        }
    }

    /// Order entry also echoes if a benchmark measures it against a bare round trip.
    fn open_with_echo<T: Transport + Debug + 'static>(
        &self,
        own: OwnParts,
        transport: T,
    ) -> Result<Box<dyn Agent>, NodeError> {
        if let Some(bench) = self.bench
            && let GatewaySpec::OrderEntry { .. } = own.spec
        {
            return self.open_over(own, WithEcho::new(transport, bench.echo_ports.clone()));
        }
        self.open_over(own, transport)
    }

    fn open_over<T: Transport + Debug + 'static>(
        &self,
        own: OwnParts,
        transport: T,
    ) -> Result<Box<dyn Agent>, NodeError> {
        let OwnParts { spec, index, commands, ready, samples, feed, traces, counters, rejects } =
            own;
        let shards = self.order_entry.shards.into();
        let opened = Gateway::open(GatewayParts {
            durability: self.durability,
            config: self.config(spec, ready, traces),
            transport,
            commands,
            events: self.events.clone(),
            resume: self.resume,
            feed,
            progress: Arc::clone(self.progress),
            merge: spec.serves_brokers().then_some(MergePosition { index, shards }),
            old_events: OldEventsReader::HistoryThread,
            counters,
            rejects,
            samples,
        });
        match opened {
            Ok(gateway) => Ok(self.leadership.govern(gateway, spec.after_stall())),
            Err(OpenError::Log(error)) => Err(error.into()),
            Err(OpenError::Thread(error)) => Err(NodeError::Thread(error)),
        }
    }

    fn config(&self, spec: GatewaySpec, ready: ReadyFlag, traces: Option<Traces>) -> GatewayConfig {
        let entry = self.order_entry;
        let serves_brokers = spec.serves_brokers();
        let serves_ufo = matches!(spec, GatewaySpec::OrderEntry { .. }) && entry.ufo_port.is_some();
        GatewayConfig {
            serves: if serves_brokers { PortKind::OrderEntry } else { PortKind::Admin },
            shard: spec.shard(),
            term: self.leadership.term(),
            day: self.leadership.day(),
            cluster_key: self.cluster_key.clone(),
            // Operators have no message limit: they are few and trusted, and send a whole market
            // file at once.
            messages_per_second_max: serves_brokers.then_some(entry.messages_per_second_max),
            networks: serves_brokers.then(|| self.access.ports()),
            traces,
            ufo_sessions_max: if serves_ufo { entry.connections_max } else { 0 },
            ready,
        }
    }
}

/// The stage `admin` of a node with a gateway for this host's programs. Both gateways make system
/// calls, so they share a stage, which a placement can keep off the core of order entry.
struct AdminStage {
    operators: Box<dyn Agent>,
    local: Box<dyn Agent>,
}

impl Agent for AdminStage {
    fn name(&self) -> &'static str {
        self.operators.name()
    }

    fn do_work(&mut self, now: Nanos) -> WorkResult {
        Ok(self.operators.do_work(now)? + self.local.do_work(now)?)
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        // Both close, even if the first fails.
        let operators = self.operators.on_close();
        let local = self.local.on_close();
        operators.and(local)
    }
}
