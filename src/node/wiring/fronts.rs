//! Builds the gateways of order entry, each with its transport. If order entry has several shards,
//! their transports share the address.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Arc;

use rialto_config as config;
use rialto_config::{Backend, Config, OrderEntry, Service, Stage};
use rialto_event_store::Reader;
use rialto_gateway::{
    Gateway, GatewayConfig, GatewayParts, MergePosition, OldEventsReader, OpenError, Samples,
};
use rialto_net as net;
use rialto_net::ipv4::Ipv4Network;
#[cfg(feature = "dpdk")]
use rialto_net::stack::FeedGroupCounters;
#[cfg(feature = "dpdk")]
use rialto_net::steering::Steering;
#[cfg(feature = "tls")]
use rialto_net::tls::{Identity, Tls, TlsCounters, TlsParts};
#[cfg(feature = "dpdk")]
use rialto_net::{
    Capture, DpdkDevice, FeedGroupOptions, FeedOptions, Stack, StackConfig, StackCounters,
    StackOptions,
};
use rialto_net::{KernelConfig, KernelCounters, KernelTransport, Probes, Transport};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::{Agent, AgentError, Leads, Progress, WorkResult};
use rialto_runtime::counters::{CounterBlock, CounterFile, CounterSet as _};
use rialto_runtime::ring::{Consumer, Producer};

use crate::Bench;
use crate::NodeError;
use crate::cluster::{Led, Role};
use crate::network::access::AccessFile;
#[cfg(feature = "dpdk")]
use crate::network::capture::Capturing;
use crate::network::devices::Devices;
use crate::wiring::OPERATORS_POLL_INTERVAL;
use crate::wiring::entry_point::EntryPoint;

/// The parts of a gateway, except its transport.
pub(crate) struct Front<'a> {
    pub(crate) config: GatewayConfig,
    pub(crate) commands: Producer,
    /// The gateway's position, if brokers have several gateways.
    pub(crate) merged: Option<MergePosition>,
    pub(crate) datagrams: Option<Consumer>,
    pub(crate) events: Reader,
    pub(crate) entry_point: &'a EntryPoint,
    pub(crate) rejects: Option<CounterBlock>,
    pub(crate) samples: Option<Samples>,
    #[cfg_attr(not(feature = "dpdk"), expect(dead_code, reason = "the watchdog has own sockets"))]
    pub(crate) probes: Option<Arc<Probes>>,
    pub(crate) progress: &'a Arc<Progress>,
    pub(crate) published: CounterBlock,
    /// In a cluster: the node's role, and the stall after which the stage gives it up.
    pub(crate) role: Option<(Role, Nanos)>,
}

/// Returns the stage itself or, in a cluster, a stage that leads and follows with the node.
pub(crate) fn led<A: Leads + 'static>(stage: A, role: Option<(Role, Nanos)>) -> Box<dyn Agent> {
    match role {
        None => Box::new(stage),
        Some((role, stall_max)) => Box::new(Led::new(stage, role, stall_max)),
    }
}

/// The name for the counters of an order entry shard; it has the shard's number if there are
/// several.
pub(crate) fn shard_name(entry: &OrderEntry, shard: u8) -> String {
    match entry.shards {
        1 => Stage::OrderEntry.name().to_owned(),
        _ => format!("{}.{shard}", Stage::OrderEntry.name()),
    }
}

/// Builds the shards of order entry with their transports. Also returns the node's DPDK ports.
#[cfg_attr(not(feature = "dpdk"), expect(unused_variables, reason = "only DPDK needs `config`"))]
pub(crate) fn order_entry(
    (config, service): (&Config, &Service),
    fronts: Vec<Front<'_>>,
    counters: &mut CounterFile,
    bench: Option<&Bench>,
    access: &AccessFile,
) -> Result<(Vec<Box<dyn Agent>>, Devices), NodeError> {
    let entry = &service.order_entry;
    let receive_port = entry.ufo_port.or_else(|| bench.map(|_| entry.listen.port()));
    let shut = fronts.iter().any(|front| front.role.is_some());
    match entry.backend {
        Backend::Kernel => {
            let settings = kernel_settings(service, receive_port, shut);
            if entry.shards > 1 {
                net::kernel::is_free(entry.listen).map_err(|source| {
                    NodeError::front(net::KernelError::Listen { address: entry.listen, source })
                })?;
            }
            let over = |(shard, front): (u8, Front<'_>)| {
                let name = shard_name(entry, shard) + ".kernel";
                let published = counters.block(&name, KernelCounters::NAMES);
                let transport =
                    KernelTransport::new(&settings, published).map_err(NodeError::front)?;
                front.over_benched(transport.watching(Some(access.list())), bench)
            };
            let shards = (0..).zip(fronts).map(over).collect::<Result<_, NodeError>>()?;
            Ok((shards, Devices::new(counters)))
        }
        #[cfg(feature = "dpdk")]
        Backend::Dpdk => {
            let (stacks, devices) =
                dpdk_stacks((config, service), &fronts, counters, access, receive_port, shut)?;
            let over = |(front, stack): (Front<'_>, _)| front.over_benched(stack, bench);
            let shards =
                fronts.into_iter().zip(stacks).map(over).collect::<Result<_, NodeError>>()?;
            Ok((shards, devices))
        }
        #[cfg(not(feature = "dpdk"))]
        Backend::Dpdk => unreachable!("the start has checked the features"),
    }
}

/// Builds the gateway for programs of this host, whose kernel cannot reach a DPDK port. Like
/// `admin` it uses kernel sockets, so it runs as a part of that stage.
pub(crate) fn order_entry_local(
    (config, entry): (&Config, &OrderEntry),
    listen: SocketAddrV4,
    front: Front<'_>,
    counters: &mut CounterFile,
    admin: Box<dyn Agent>,
) -> Result<Box<dyn Agent>, NodeError> {
    let alone = config.placement().threads.iter().any(|thread| thread.stages == [Stage::Admin]);
    let settings = KernelConfig {
        multicast_interface: Ipv4Addr::LOCALHOST,
        connections_max: entry.connections_max as usize,
        // All programs connect from loopback.
        connections_per_source_max: entry.connections_max as usize,
        look_interval: if alone { Nanos::ZERO } else { OPERATORS_POLL_INTERVAL },
        shut: front.role.is_some(),
        ..KernelConfig::new(listen)
    };
    let published = counters.block("order_entry_local.kernel", KernelCounters::NAMES);
    let transport = KernelTransport::new(&settings, published).map_err(NodeError::front)?;
    Ok(Box::new(Both(admin, front.over(transport)?)))
}

/// Two agents as one stage, which has the name of the first.
struct Both(Box<dyn Agent>, Box<dyn Agent>);

impl Agent for Both {
    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn do_work(&mut self, now: Nanos) -> WorkResult {
        Ok(self.0.do_work(now)? + self.1.do_work(now)?)
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        self.0.on_close().and(self.1.on_close())
    }
}

/// Builds the gateway for connections over TLS.
#[cfg(feature = "tls")]
pub(crate) fn order_entry_tls(
    entry: &OrderEntry,
    tls: &config::Tls,
    front: Front<'_>,
    counters: &mut CounterFile,
    access: &AccessFile,
) -> Result<Box<dyn Agent>, NodeError> {
    let settings = KernelConfig {
        allow: entry.allow.clone(),
        // This gateway sends no feed, so any interface will do.
        multicast_interface: Ipv4Addr::LOCALHOST,
        connections_max: tls.connections_max as usize,
        connections_per_source_max: tls.connections_per_source_max as usize,
        frames_per_second_per_source_max: entry.frames_per_second_per_source_max,
        shut: front.role.is_some(),
        ..KernelConfig::new(tls.listen)
    };
    let mut renewed = access.identity().expect("the access file has read the certificate");
    let identity = Identity::clone(&renewed.changed().expect("a new watch has a value"));
    let published = counters.block("order_entry_tls.kernel", KernelCounters::NAMES);
    let transport = KernelTransport::new(&settings, published).map_err(NodeError::front)?;
    let transport = transport.watching(Some(access.list()));
    let published = counters.block("order_entry_tls.tls", TlsCounters::NAMES);
    front.over(Tls::from_parts(TlsParts {
        transport,
        slots: settings.connections_max,
        identity,
        renewals: Some(renewed),
        published,
    }))
}

#[cfg(not(feature = "tls"))]
pub(crate) fn order_entry_tls(
    _: &OrderEntry,
    _: &config::Tls,
    _: Front<'_>,
    _: &mut CounterFile,
    _: &AccessFile,
) -> Result<Box<dyn Agent>, NodeError> {
    unreachable!("the start has checked the features")
}

fn kernel_settings(service: &Service, receive_port: Option<u16>, shut: bool) -> KernelConfig {
    let Service { order_entry: entry, feed, .. } = service;
    KernelConfig {
        receive_port,
        allow: entry.allow.clone(),
        multicast_interface: feed.source,
        multicast_ttl: feed.ttl,
        shards: entry.shards,
        connections_max: entry.connections_max as usize,
        connections_per_source_max: entry.connections_per_source_max as usize,
        frames_per_second_per_source_max: entry.frames_per_second_per_source_max,
        shut,
        service: entry.interface.clone().map(|interface| {
            let network = Ipv4Network::new(*entry.listen.ip(), entry.prefix);
            (interface, network.expect("the configuration is proven"))
        }),
        ..KernelConfig::new(entry.listen)
    }
}

/// Builds a network stack for each shard, each with its own pair of the port's queues, whose
/// counters the node publishes.
#[cfg(feature = "dpdk")]
fn dpdk_stacks(
    (config, service): (&Config, &Service),
    fronts: &[Front<'_>],
    counters: &mut CounterFile,
    access: &AccessFile,
    receive_port: Option<u16>,
    shut: bool,
) -> Result<(Vec<Stack<DpdkDevice>>, Devices), NodeError> {
    let (Service { order_entry: entry, feed, .. }, network) = (service, config.network());
    let port = network.port.as_ref().expect("the backend is DPDK");
    let mut watched = Devices::new(counters);
    let queues: Vec<_> = (0..entry.shards).map(|at| shard_name(entry, at) + ".queue").collect();
    let devices = watched.open((config, port), counters, (Stage::OrderEntry.name(), &queues));
    let devices = devices.map_err(NodeError::front)?;
    let feed_port = network.feed.as_ref().and_then(|feed| feed.port.as_ref());
    let feed_device = feed_port.map(|port| watched.open((config, port), counters, ("feed", &[])));
    let mut feed_device = feed_device.transpose().map_err(NodeError::front)?.unwrap_or_default();
    let mut capture = Capture::default();
    let settings = StackConfig {
        gateway: entry.gateway,
        connections_max: entry.connections_max as usize,
        connections_per_source_max: entry.connections_per_source_max as usize,
        frames_per_second_per_source_max: entry.frames_per_second_per_source_max,
        datagram_port: feed.group.port(),
        receive_port,
        shut,
        allow: entry.allow.clone(),
        neighbours: entry.neighbours.clone(),
        multicast_ttl: feed.ttl,
        ..StackConfig::new(*entry.listen.ip(), entry.prefix, entry.listen.port())
    };
    let parts = Steering::mesh(&devices[0].spread(entry.shards, *entry.listen.ip()), entry.gateway);
    let mut stacks = Vec::new();
    for ((shard, device), steering) in (0..).zip(devices).zip(parts) {
        let name = shard_name(entry, shard);
        let published = counters.block(&format!("{name}.stack"), StackCounters::NAMES);
        let feed_group = FeedGroupOptions {
            group: feed.group,
            published: counters.block(&format!("{name}.feed_group"), FeedGroupCounters::NAMES),
        };
        let mut options = StackOptions {
            access: Some(access.list()),
            steering: (entry.shards > 1).then_some(steering),
            marking: network.marking,
            mss: network.mss,
            tap: Some(capture.tap()),
            probes: fronts[usize::from(shard)].probes.clone(),
            feed: None,
            feed_group: Some(feed_group),
        };
        // The first shard sends the feed. On a shared port, any shard may be asked for its address.
        if let Some(feed) = network.feed.as_ref().filter(|_| shard == 0 || feed_port.is_none()) {
            let port = feed_device.pop();
            let tap = port.is_some().then(|| capture.tap());
            options.feed =
                Some(FeedOptions { source: feed.address, marking: feed.marking, port, tap });
        }
        let stack = Stack::with_options(settings.clone(), device, published, options);
        stacks.push(stack.map_err(NodeError::front)?);
    }
    watched.capture = Some(Capturing::start(capture, counters).map_err(NodeError::Thread)?);
    watched.reload(config).map_err(NodeError::front)?;
    Ok((stacks, watched))
}

impl Front<'_> {
    pub(crate) fn over<T: Transport + std::fmt::Debug + 'static>(
        self,
        transport: T,
    ) -> Result<Box<dyn Agent>, NodeError> {
        let gateway = Gateway::open(GatewayParts {
            config: self.config,
            transport,
            commands: self.commands,
            events: self.events,
            resume: &self.entry_point.state,
            feed: self.datagrams,
            progress: Arc::clone(self.progress),
            merge: self.merged,
            old_events: OldEventsReader::HistoryThread,
            counters: self.published,
            rejects: self.rejects,
            samples: self.samples,
        });
        match gateway {
            Ok(gateway) => Ok(led(gateway, self.role)),
            Err(OpenError::Log(error)) => Err(error.into()),
            Err(OpenError::Thread(error)) => Err(NodeError::Thread(error)),
        }
    }

    /// Builds the gateway over `transport`, which also echoes if a benchmark measures it.
    fn over_benched<T: Transport + std::fmt::Debug + 'static>(
        self,
        transport: T,
        bench: Option<&Bench>,
    ) -> Result<Box<dyn Agent>, NodeError> {
        match bench.cloned() {
            None => self.over(transport),
            Some(Bench { echo_ports }) => self.over(net::WithEcho::new(transport, echo_ports)),
        }
    }
}
