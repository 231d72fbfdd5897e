//! Builds the gateways of order entry, each with its transport. If order entry has several shards,
//! their transports share the address.

#[cfg(feature = "tls")]
use std::net::Ipv4Addr;

use rialto_config as config;
use rialto_config::{Backend, OrderEntry, Service, Stage};
use rialto_event_store::Reader;
use rialto_gateway::{Gateway, GatewayConfig};
use rialto_net as net;
#[cfg(feature = "dpdk")]
use rialto_net::dpdk::QueueStats;
use rialto_net::ipv4::Ipv4Network;
#[cfg(feature = "dpdk")]
use rialto_net::steering::{PLACES, Spread, Steering};
#[cfg(feature = "tls")]
use rialto_net::tls::{Identity, Tls, TlsCounters};
#[cfg(feature = "dpdk")]
use rialto_net::{DpdkConfig, DpdkDevice, Stack, StackConfig, StackCounters};
use rialto_net::{KernelConfig, KernelCounters, KernelTransport, Transport};
use rialto_protocol::types::{Nanos, Standing};
use rialto_runtime::agent::{Agent, Leads};
use rialto_runtime::counters::{CounterBlock, CounterFile, CounterSet as _};
use rialto_runtime::ring::{Consumer, Producer};

use super::NodeError;
use super::cluster::{Led, Role};
use super::devices::Devices;
use crate::Bench;
use crate::access::AccessFile;

/// The parts of a gateway, except its transport.
pub(super) struct Front<'a> {
    pub(super) config: GatewayConfig,
    pub(super) commands: Producer,
    pub(super) datagrams: Option<Consumer>,
    pub(super) events: Reader,
    pub(super) standing: Option<&'a Standing>,
    pub(super) published: CounterBlock,
    /// In a cluster: the node's role, and the stall after which the stage gives it up.
    pub(super) role: Option<(Role, Nanos)>,
}

/// Returns the stage itself or, in a cluster, a stage that leads and follows with the node.
pub(super) fn led<A: Leads + 'static>(stage: A, role: Option<(Role, Nanos)>) -> Box<dyn Agent> {
    match role {
        None => Box::new(stage),
        Some((role, stall_max)) => Box::new(Led::new(stage, role, stall_max)),
    }
}

/// The name for the counters of an order entry shard; it has the shard's number if there are
/// several.
pub(super) fn shard_name(entry: &OrderEntry, shard: u8) -> String {
    match entry.shards {
        1 => Stage::OrderEntry.name().to_owned(),
        _ => format!("{}.{shard}", Stage::OrderEntry.name()),
    }
}

/// Builds the shards of order entry with their transports. Also returns the device that carries
/// them.
pub(super) fn order_entry(
    service: &Service,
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
            Ok((shards, Devices::default()))
        }
        #[cfg(feature = "dpdk")]
        Backend::Dpdk => {
            let (stacks, devices) = dpdk_stacks(service, counters, receive_port, shut)?;
            let over = |(front, stack): (Front<'_>, Stack<DpdkDevice>)| {
                front.over_benched(stack.watching(Some(access.list())), bench)
            };
            let shards =
                fronts.into_iter().zip(stacks).map(over).collect::<Result<_, NodeError>>()?;
            Ok((shards, devices))
        }
        #[cfg(not(feature = "dpdk"))]
        Backend::Dpdk => unreachable!("a configuration for DPDK is not proven without it"),
    }
}

/// Builds the gateway for connections over TLS.
#[cfg(feature = "tls")]
pub(super) fn order_entry_tls(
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
    front.over(Tls::new(transport, settings.connections_max, identity, published).renewing(renewed))
}

#[cfg(not(feature = "tls"))]
pub(super) fn order_entry_tls(
    _: &OrderEntry,
    _: &config::Tls,
    _: Front<'_>,
    _: &mut CounterFile,
    _: &AccessFile,
) -> Result<Box<dyn Agent>, NodeError> {
    unreachable!("a configuration with TLS is not proven without it")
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
    service: &Service,
    counters: &mut CounterFile,
    receive_port: Option<u16>,
    shut: bool,
) -> Result<(Vec<Stack<DpdkDevice>>, Devices), NodeError> {
    let Service { order_entry: entry, dpdk: port, feed, .. } = service;
    let settings = DpdkConfig {
        eal_arguments: port.eal_arguments(),
        queues: port.queues,
        mbufs: port.mbufs,
        rx_descriptors: port.rx_descriptors,
        tx_descriptors: port.tx_descriptors,
    };
    let published = counters.block("order_entry.port", &DpdkDevice::counter_names());
    let mut devices = DpdkDevice::open_queues(&settings, published).map_err(NodeError::front)?;
    let mut watched = Devices::default();
    if let Some(mut port) = devices.first_mut().and_then(DpdkDevice::take_counters) {
        for shard in 0..entry.shards {
            let name = shard_name(entry, shard) + ".queue";
            port.add_queue(counters.block(&name, QueueStats::NAMES));
        }
        watched.watch(port);
    }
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
    let places = devices.first().map_or(0, DpdkDevice::places);
    let places = if places == 0 { PLACES } else { places };
    let spread = Spread::new(entry.shards, *entry.listen.ip(), places);
    let parts = Steering::mesh(&spread, entry.gateway);
    let stack = |((shard, device), part)| {
        let name = shard_name(entry, shard) + ".stack";
        let published = counters.block(&name, StackCounters::NAMES);
        let stack = Stack::new(settings.clone(), device, published).map_err(NodeError::front)?;
        Ok(if entry.shards == 1 { stack } else { stack.steered(part) })
    };
    let stacks = (0..).zip(devices).zip(parts).map(stack).collect::<Result<_, NodeError>>()?;
    Ok((stacks, watched))
}

impl Front<'_> {
    pub(super) fn over<T: Transport + std::fmt::Debug + 'static>(
        self,
        transport: T,
    ) -> Result<Box<dyn Agent>, NodeError> {
        let Self { config, commands, datagrams, events, standing, published, role } = self;
        let history = events.clone();
        let gateway =
            Gateway::new(config, transport, commands, datagrams, events, history, published);
        let gateway = match standing {
            Some(standing) => gateway.resume(standing)?,
            None => gateway,
        };
        Ok(led(gateway, role))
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
