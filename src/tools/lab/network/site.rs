//! The files and addresses of a node in the lab of a cluster.

use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};

use rialto_local::market_file::MarketFile;
use rialto_local::{NodeConfig, quoted};
use rialto_runtime::counters::CounterReader;

use super::NODE_PREFIX;
use super::nodes::{FRONT, NETWORK, PREFIX, SERVICE, back_address, front_address};

/// The address of order entry, which the leader has.
pub(crate) const ORDER_ENTRY: SocketAddrV4 = SocketAddrV4::new(SERVICE, 9_001);
/// The multicast group of the feed, shared by all nodes.
pub(crate) const FEED: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 9, 9, 9), 9_100);
/// The port for messages between nodes.
const CONSENSUS_PORT: u16 = 9_200;
/// The multicast group for payloads between nodes, and the port used instead without multicast.
const PAYLOADS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 9, 8, 1), 9_300);
const CONTROL_PORT: u16 = 9_301;
/// Capacity for resting orders.
const ORDERS: u32 = 131_072;

/// Network backend of order entry and feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum BackendArg {
    /// Kernel sockets.
    Kernel,
    /// A DPDK port.
    Dpdk,
}

impl BackendArg {
    /// The name on the command line and in `node.toml`.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Kernel => "kernel",
            Self::Dpdk => "dpdk",
        }
    }
}

/// When an order is confirmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum DurabilityArg {
    /// When a quorum has it on their disks.
    Disk,
    /// When a quorum has it in memory. The logs are then in memory too.
    Memory,
}

impl DurabilityArg {
    /// The name on the command line and in `node.toml`.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Disk => "disk",
            Self::Memory => "memory",
        }
    }
}

/// Transport of the messages between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum TransportArg {
    /// UDP, to each node directly.
    Udp,
    /// UDP, payloads by multicast.
    UdpMulticast,
    /// Aeron, payloads by multicast.
    Aeron,
    /// Aeron without multicast.
    AeronUnicast,
}

/// Settings of the nodes' configurations.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Setup {
    /// Number of nodes.
    pub(crate) nodes: u32,
    /// How brokers reach the nodes.
    pub(crate) backend: BackendArg,
    /// How the nodes reach each other.
    pub(crate) transport: TransportArg,
    /// Shortest silence of the leader before an election, in milliseconds.
    pub(crate) election_ms: u32,
    /// Number of brokers, each with its own session.
    pub(crate) brokers: u32,
}

/// The directories that the nodes of a lab share.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Directories<'a> {
    /// For configurations, control files and output.
    pub(crate) files: &'a Path,
    /// For the logs.
    pub(crate) logs: &'a Path,
    /// For Aeron's buffers.
    pub(crate) shared_memory: &'a Path,
}

/// The directories of one node.
#[derive(Debug)]
pub(crate) struct NodeDirectories {
    pub(crate) host: u32,
    dir: PathBuf,
    logs: PathBuf,
    aeron: PathBuf,
}

/// The file of the cluster key, shared by all nodes.
pub(crate) fn cluster_key(dir: &Path) -> PathBuf {
    dir.join("cluster.key")
}

/// The file of the market with which the cluster begins.
pub(crate) fn market(dir: &Path) -> PathBuf {
    dir.join("market.toml")
}

/// The file of the ports' secrets.
pub(crate) fn secrets(dir: &Path) -> PathBuf {
    dir.join("secrets")
}

impl NodeDirectories {
    pub(crate) fn new(directories: Directories<'_>, host: u32) -> Self {
        Self {
            host,
            dir: directories.files.to_owned(),
            logs: directories.logs.join(host.to_string()),
            aeron: directories.shared_memory.join(format!("{host}.aeron")),
        }
    }

    pub(crate) fn config(&self) -> PathBuf {
        self.dir.join(format!("node{}.toml", self.host))
    }

    /// The file to which the node writes its books when it stops.
    pub(crate) fn books(&self) -> PathBuf {
        self.dir.join(format!("node{}.books", self.host))
    }

    pub(crate) fn events(&self) -> PathBuf {
        self.logs.join("events")
    }

    /// The value of a `replica.` counter of the node; 0 if it has none.
    pub(crate) fn counter(&self, name: &str) -> u64 {
        let Ok(reader) = CounterReader::open(&self.logs) else { return 0 };
        let name = format!("replica.{name}");
        reader.counters().find(|(counter, _)| *counter == name).map_or(0, |(_, value)| value)
    }

    /// The node's configuration.
    pub(crate) fn settings(&self, setup: &Setup) -> NodeConfig {
        let Self { host, dir, logs, .. } = self;
        let config = lab_config(logs, &dir.join(format!("control{host}")), setup.backend)
            .segments(16)
            .with(&format!(
                "node = {{ id = {host}, name = 'lab-{host}' }}
                 control.cluster_key_file = {key}
                 feed.source = '{source}'
                 snapshots.every_commands = 0
                 capacity = {{ orders = {ORDERS}, ports = 64, accounts = 64, instruments = 64 }}
                 [order_entry]
                 allow = ['{NETWORK}/{PREFIX}']
                 connections_max = 64
                 connections_per_source_max = 64
                 messages_per_second_max = 1000000",
                key = quoted(&cluster_key(dir)),
                source = front_address(*host),
            ))
            .with(&self.cluster_text(setup));
        match setup.backend {
            BackendArg::Kernel => config.with(&format!("order_entry.interface = '{FRONT}'")),
            BackendArg::Dpdk => config.with(&format!(
                "[dpdk]
                 eal_args = ['--no-pci', '--no-telemetry', '--no-huge', '-m', '128', '--no-shconf']
                 device = 'net_af_packet0,iface={FRONT}'"
            )),
        }
    }

    fn cluster_text(&self, setup: &Setup) -> String {
        let mut members = String::new();
        for host in 1..=setup.nodes {
            let address = SocketAddrV4::new(back_address(host), CONSENSUS_PORT);
            let _infallible = write!(members, "{{ host = {host}, address = \"{address}\" }}, ");
        }
        let aeron = format!("[cluster.aeron]\ndirectory = {}\n", quoted(&self.aeron));
        let (transport, aeron) = match setup.transport {
            TransportArg::Udp => ("udp", String::new()),
            TransportArg::UdpMulticast => ("udp", format!("group = \"{PAYLOADS}\"\n")),
            TransportArg::Aeron => ("aeron", format!("{aeron}group = \"{PAYLOADS}\"\n")),
            TransportArg::AeronUnicast => {
                ("aeron", format!("{aeron}control_port = {CONTROL_PORT}\n"))
            }
        };
        let election_ms = setup.election_ms;
        format!(
            "[cluster]\nelection_ms = {election_ms}\ntransport = \"{transport}\"\n\
             members = [{members}]\n{aeron}"
        )
    }
}

/// The settings that the nodes of the demo and of the drill share.
pub(crate) fn lab_config(logs: &Path, control: &Path, backend: BackendArg) -> NodeConfig {
    let backend = backend.name();
    NodeConfig::new(logs, control).with(&format!(
        "order_entry = {{ backend = '{backend}', listen = '{ORDER_ENTRY}', prefix = {NODE_PREFIX} }}
         feed.group = '{FEED}'"
    ))
}

/// The name of a broker's port; brokers are numbered from 1.
pub(crate) fn port(broker: u32) -> String {
    format!("BRK{broker:02}")
}

/// The number of a broker's account.
pub(crate) const fn account(broker: u32) -> u32 {
    1_000 + broker
}

/// A market with one instrument, and brokers with balances that no drill can exhaust.
pub(crate) fn market_text(brokers: u32) -> String {
    let mut market = MarketFile::default();
    market.firm("XRLT", Some(1));
    market.instrument("ACME", "25.00");
    market.operator("XRLT");
    for broker in 1..=brokers {
        let firm = format!("BR{broker:02}");
        market.firm(&firm, Some((ORDERS / brokers - 1).into()));
        market.account(account(broker), &firm, "1000000000000.00", "ACME = 1000000000000");
        market.port(&port(broker), &firm, account(broker));
    }
    market.0
}
