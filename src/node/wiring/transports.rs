//! Opens the transport of each gateway: a network stack on a DPDK port, kernel sockets, or TLS.

use std::net::{Ipv4Addr, SocketAddrV4};

use rialto_config::{Backend, Config, Service, Stage};
use rialto_net::ipv4::Ipv4Network;
#[cfg(feature = "tls")]
use rialto_net::tls::{Identity, Tls, TlsCounters, TlsParts};
#[cfg(feature = "dpdk")]
use rialto_net::{DpdkDevice, Stack};
use rialto_net::{KernelConfig, KernelCounters, KernelError, KernelTransport, kernel};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::Idle;
use rialto_runtime::counters::{CounterFile, CounterSet as _};

use super::Leadership;
#[cfg(feature = "dpdk")]
use super::dpdk_stacks::DpdkStacks;
use super::gateways::GatewaySpec;
use crate::network::access::AccessFile;
use crate::network::devices::Devices;
use crate::{Bench, NodeError};

/// Interval between two polls of the loopback sockets. Each poll is a system call, which would
/// delay orders on the same core if it happened in every duty cycle.
const LOOPBACK_POLL_INTERVAL: Nanos = Nanos::from_micros(100);
/// The interval for the operators' sockets on a node that spins for the sake of its latency.
const SPINNING_POLL_INTERVAL: Nanos = Nanos::from_millis(1);
/// Maximum number of connected operators.
const OPERATORS_MAX: usize = 16;

/// The transport of one gateway.
#[allow(clippy::large_enum_variant, reason = "it is moved once, at the start")]
pub(super) enum AnyTransport {
    Kernel(KernelTransport),
    #[cfg(feature = "dpdk")]
    Dpdk(Stack<DpdkDevice>),
    #[cfg(feature = "tls")]
    Tls(Tls<KernelTransport>),
}

/// Opens the transports of a node's gateways.
pub(super) struct Transports<'a> {
    config: &'a Config,
    service: &'a Service,
    access: &'a AccessFile,
    /// Whether listeners stay closed until the node leads.
    shut: bool,
    /// The UDP port at which order entry receives, if it does.
    receive_port: Option<u16>,
    devices: Devices,
    /// The stacks that no shard has taken yet; empty with kernel sockets.
    #[cfg(feature = "dpdk")]
    stacks: std::vec::IntoIter<Stack<DpdkDevice>>,
}

impl<'a> Transports<'a> {
    /// Prepares what the shards of order entry share: opens the DPDK ports, or checks that the
    /// address of their kernel sockets is free. [`Self::open_for`] opens the sockets.
    pub(super) fn open(
        config: &'a Config,
        service: &'a Service,
        leadership: &Leadership,
        access: &'a AccessFile,
        bench: Option<&Bench>,
        counters: &mut CounterFile,
    ) -> Result<Self, NodeError> {
        let entry = &service.order_entry;
        let echo_port = bench.map(|_| entry.listen.port());
        let receive_port = entry.ufo_port.or(echo_port);
        #[cfg_attr(not(feature = "dpdk"), expect(unused_mut, reason = "only DPDK opens ports"))]
        let mut devices = Devices::new(counters);
        #[cfg(feature = "dpdk")]
        let stacks = match entry.backend {
            Backend::Dpdk => DpdkStacks { config, service, leadership, access, receive_port }
                .open(&mut devices, counters)?,
            Backend::Kernel => Vec::new(),
        };
        // Shards bind with `SO_REUSEPORT`, which would not fail beside another node's shards.
        if entry.backend == Backend::Kernel && entry.shards > 1 {
            kernel::is_free(entry.listen).map_err(|source| {
                NodeError::order_entry(KernelError::Listen { address: entry.listen, source })
            })?;
        }
        Ok(Self {
            config,
            service,
            access,
            shut: leadership.starts_as_follower(),
            receive_port,
            devices,
            #[cfg(feature = "dpdk")]
            stacks: stacks.into_iter(),
        })
    }

    /// The transport of the gateway `spec`. The shards of order entry ask in their order.
    pub(super) fn open_for(
        &mut self,
        spec: GatewaySpec,
        counters: &mut CounterFile,
    ) -> Result<AnyTransport, NodeError> {
        let name = spec.name(&self.service.order_entry);
        let mut sockets = |settings: KernelConfig| {
            let published = counters.block(&format!("{name}.kernel"), KernelCounters::NAMES);
            KernelTransport::new(&settings, published)
        };
        match spec {
            #[cfg(feature = "dpdk")]
            GatewaySpec::OrderEntry { .. } if self.service.order_entry.backend == Backend::Dpdk => {
                Ok(AnyTransport::Dpdk(self.stacks.next().expect("each shard has a stack")))
            }
            GatewaySpec::OrderEntry { .. } => {
                let sockets =
                    sockets(self.order_entry_settings()).map_err(NodeError::order_entry)?;
                Ok(AnyTransport::Kernel(sockets.watching(Some(self.access.list()))))
            }
            #[cfg(feature = "tls")]
            GatewaySpec::Tls => {
                let settings = self.tls_settings();
                let slots = settings.connections_max;
                let sockets = sockets(settings).map_err(NodeError::order_entry)?;
                let mut renewals = self.access.identity().expect("TLS has a certificate");
                let identity = Identity::clone(&renewals.changed().expect("a new watch has one"));
                Ok(AnyTransport::Tls(Tls::new(TlsParts {
                    transport: sockets.watching(Some(self.access.list())),
                    slots,
                    identity,
                    renewals: Some(renewals),
                    published: counters.block(&format!("{name}.tls"), TlsCounters::NAMES),
                })))
            }
            #[cfg(not(feature = "tls"))]
            GatewaySpec::Tls => unreachable!("the start has checked the features"),
            GatewaySpec::Local { listen } => {
                let sockets =
                    sockets(self.local_settings(listen)).map_err(NodeError::order_entry)?;
                Ok(AnyTransport::Kernel(sockets))
            }
            GatewaySpec::Operators => {
                let sockets = sockets(self.operators_settings()).map_err(NodeError::admin)?;
                Ok(AnyTransport::Kernel(sockets))
            }
        }
    }

    /// The node's DPDK ports, for the main thread to watch.
    pub(super) fn into_devices(self) -> Devices {
        self.devices
    }

    fn order_entry_settings(&self) -> KernelConfig {
        let Service { order_entry: entry, feed, .. } = self.service;
        let network = || Ipv4Network::new(*entry.listen.ip(), entry.prefix);
        KernelConfig {
            receive_port: self.receive_port,
            allow: entry.allow.clone(),
            multicast_interface: feed.source,
            multicast_ttl: feed.ttl,
            shards: entry.shards,
            connections_max: entry.connections_max as usize,
            connections_per_source_max: entry.connections_per_source_max as usize,
            frames_per_second_per_source_max: entry.frames_per_second_per_source_max,
            shut: self.shut,
            service: (entry.interface.clone())
                .map(|interface| (interface, network().expect("the configuration was checked"))),
            ..KernelConfig::new(entry.listen)
        }
    }

    #[cfg(feature = "tls")]
    fn tls_settings(&self) -> KernelConfig {
        let entry = &self.service.order_entry;
        let tls = entry.tls.as_ref().expect("the list has this gateway only with TLS");
        KernelConfig {
            allow: entry.allow.clone(),
            // This gateway sends no feed, so any interface will do.
            multicast_interface: Ipv4Addr::LOCALHOST,
            connections_max: tls.connections_max as usize,
            connections_per_source_max: tls.connections_per_source_max as usize,
            frames_per_second_per_source_max: entry.frames_per_second_per_source_max,
            shut: self.shut,
            ..KernelConfig::new(tls.listen)
        }
    }

    fn local_settings(&self, listen: SocketAddrV4) -> KernelConfig {
        let connections_max = self.service.order_entry.connections_max as usize;
        let threads = &self.config.placement().threads;
        let has_own_thread = threads.iter().any(|thread| thread.stages == [Stage::Admin]);
        KernelConfig {
            multicast_interface: Ipv4Addr::LOCALHOST,
            connections_max,
            // All programs connect from loopback.
            connections_per_source_max: connections_max,
            look_interval: if has_own_thread { Nanos::ZERO } else { LOOPBACK_POLL_INTERVAL },
            shut: self.shut,
            ..KernelConfig::new(listen)
        }
    }

    fn operators_settings(&self) -> KernelConfig {
        let spins = self.config.placement().idle == Idle::Spin;
        KernelConfig {
            connections_max: OPERATORS_MAX,
            // All operators connect from loopback.
            connections_per_source_max: OPERATORS_MAX,
            look_interval: if spins { SPINNING_POLL_INTERVAL } else { LOOPBACK_POLL_INTERVAL },
            shut: self.shut,
            ..KernelConfig::new(self.service.admin.listen)
        }
    }
}
