//! Reads and validates configuration files. `node.toml` becomes a [`Config`], the market file a
//! [`Market`](market::Market). Code that uses them does not check a setting again.
//!
//! The names of keys contain their units, because a TOML number has none. An unknown key is an
//! error. Relative paths are relative to the working directory of the command.

mod access;
mod aeron;
mod aeron_line;
mod cluster;
mod companions;
mod disks;
mod dpdk;
mod error;
mod features;
mod logs;
pub mod market;
mod memory;
mod network;
mod order_entry;
mod placement;
mod purpose;
mod recovery;
mod replication;
pub mod secrets;
mod table;
mod values;
pub mod venue;
mod zone;

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};

pub use access::Access;
pub use access::AccessRules;
pub use aeron::{Aeron, ClusterTransport, PayloadStream};
pub use aeron_line::AeronLine;
pub use cluster::{Cluster, Failover, Peer};
pub use companions::{Companions, Reporter};
pub use disks::DiskError;
pub use dpdk::Dpdk;
pub use error::ConfigError;
use error::read;
pub use features::{Features, NO_AERON};
pub use logs::ScrubPace;
pub use memory::MemoryShortage;
pub use network::{Capture, FeedNetwork, Network};
pub use placement::{Placement, Stage, ThreadPlacement};
pub use purpose::{CONFIG_VARIABLE, PACKAGE_CONFIG, default_path, locate};
pub use recovery::Recovery;
pub use replication::{ClusterPort, Replication};
use rialto_engine::order_manager;
pub use rialto_event_store::Durability;
use rialto_event_store::HotPlace;
use rialto_net::ethernet::MacAddress;
use rialto_net::ipv4::Ipv4Network;
use rialto_protocol::types::Nanos;
use rialto_runtime::counters::COUNTERS_FILE;
#[doc(inline)]
pub use rialto_text::decimal;
pub use zone::Zone;

/// Settings of a node, checked by [`Config::load`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    node: Node,
    host_checks: HostChecks,
    outage: Outage,
    logs: Logs,
    scrub: Option<ScrubPace>,
    snapshots: Snapshots,
    retention: Retention,
    is_load_test: bool,
    control: Control,
    service: Option<Service>,
    network: Network,
    placement: Placement,
    prefaults: bool,
    capacity: Capacity,
    cluster: Option<Cluster>,
    replication: Replication,
    recovery: Option<Recovery>,
    companions: Companions,
    venue: Option<Box<venue::Venue>>,
}

/// How a leader returns from an outage. By default, as from any other gap.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outage {
    gap_max_s: u32,
    reopening_ms: u32,
}

impl Outage {
    /// For how long no resting order trades after this gap in the log.
    #[must_use]
    pub fn reopening_ms(self, gap: Nanos) -> u32 {
        if gap > Nanos::from_secs(self.gap_max_s.into()) { self.reopening_ms } else { 0 }
    }
}

/// Identity of the node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// Number of the node, from 1, unique in its cluster.
    pub id: u32,
    /// Name of the node for operators, used in log lines.
    pub name: String,
}

/// Whether the host is checked when the node starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum HostChecks {
    /// The host is not checked.
    Off,
    /// The node logs the checks that fail.
    #[default]
    Warn,
    /// The node starts only if no check fails.
    Require,
}

/// The command log and the event log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Logs {
    /// Contains one directory for each log.
    pub directory: PathBuf,
    /// Size in bytes of a segment of the command log. It is equal on all nodes and never changes
    /// for an existing log.
    pub command_segment_bytes: u64,
    /// Size in bytes of a segment of the event log, under the same rule.
    pub event_segment_bytes: u64,
    /// When an appended frame counts as stored.
    pub durability: Durability,
    /// Where each log on a disk keeps its newest segments.
    pub hot: HotPlace,
    /// Percentage of the file system in use from which new orders are refused.
    pub refuse_orders_percent: u8,
    /// Percentage of the file system in use from which a leader hands over to another node.
    pub hand_over_percent: u8,
}

impl Logs {
    /// Directory of the command log.
    #[must_use]
    pub fn commands(&self) -> PathBuf {
        self.directory.join("commands")
    }

    /// Directory of the event log.
    #[must_use]
    pub fn events(&self) -> PathBuf {
        self.directory.join("events")
    }

    /// File of the counters.
    #[must_use]
    pub fn counters(&self) -> PathBuf {
        self.directory.join(COUNTERS_FILE)
    }
}

/// Snapshots, from which a restart begins, and the shadow engine that takes them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshots {
    /// Directory of the snapshots.
    pub directory: PathBuf,
    /// Commands between two snapshots. With 0 no snapshots are taken and no shadow engine runs.
    pub every_commands: u64,
}

/// Which old segments of both logs are kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Retention {
    /// All segments are kept.
    All,
    /// A segment is deleted once no restart, no session of the current day and none of these
    /// settings needs it.
    Needed(Kept),
}

/// Segments that are kept although the node itself no longer needs them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kept {
    /// Records younger than this.
    pub time: Nanos,
    /// This number of bytes at the end of each log.
    pub bytes: u64,
    /// All segments, while less than this percentage of the logs' file system is in use.
    pub disk_percent: u8,
    /// Trading days that have no archive in this directory yet.
    pub archive: Option<PathBuf>,
    /// Records that the reporter has not stored in its database yet.
    pub reporter: bool,
}

/// Files that must survive a crash of the machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Control {
    /// Directory of the control file, on a persistent file system.
    pub directory: PathBuf,
    /// File of the cluster key, which also keys the verifiers of the ports' secrets.
    pub cluster_key_file: PathBuf,
}

impl Control {
    /// The file with the current hosts of a venue, which replace those of `[cluster]`. It has a
    /// folder of its own, because companions may read it and not the cluster key.
    #[must_use]
    pub fn hosts_file(&self) -> PathBuf {
        self.directory.join(venue::HOSTS_FILE)
    }

    /// The folder with the market and the first rows of a venue that `rialto init` has set up. It
    /// exists until the log has them.
    #[must_use]
    pub fn founding(&self) -> PathBuf {
        self.directory.join("founding")
    }
}

/// The services of a node for participants and operators. An observer has none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Service {
    /// Order entry.
    pub order_entry: OrderEntry,
    /// The DPDK port.
    pub dpdk: Dpdk,
    /// The market data feed.
    pub feed: Feed,
    /// Administration.
    pub admin: Admin,
}

/// Order entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderEntry {
    /// The network backend.
    pub backend: Backend,
    /// Address and port of order entry. With DPDK the node itself owns the address, and the kernel
    /// does not know it.
    pub listen: SocketAddrV4,
    /// UDP port of UFO at the same address; `None` = UFO is disabled.
    pub ufo_port: Option<u16>,
    /// Number of gateways that share the address and its ports. Each serves a part of the hosts,
    /// and can have a core of its own.
    pub shards: u8,
    /// Length of the local network's mask in bits.
    pub prefix: u8,
    /// The network interface that gets the address while this node leads a cluster; only with
    /// kernel sockets. With `None` the address stays on this host.
    pub interface: Option<String>,
    /// The router to other networks.
    pub gateway: Option<Ipv4Addr>,
    /// Maximum number of simultaneous TCP connections of a shard; also of simultaneous sessions
    /// over UDP.
    pub connections_max: u32,
    /// Maximum number of them from one source address, so that one host cannot take all.
    pub connections_per_source_max: u32,
    /// Packets per second that are read from one session. A session that sends more is not read for
    /// a while, and disconnected if it continues. This only protects the node, so it must be higher
    /// than the message rate of any port.
    pub messages_per_second_max: u32,
    /// Ethernet frames per second that are processed from one source address; more are dropped, so
    /// that a flood from one host does not slow down the others. With kernel sockets datagrams are
    /// counted.
    pub frames_per_second_per_source_max: u32,
    /// The file `access.toml`, which a running node reads again; see [`Access`].
    pub access_file: Option<PathBuf>,
    /// Networks that may connect. Others get no answer; with kernel sockets their connection is
    /// closed at once.
    pub allow: Vec<Ipv4Network>,
    /// Fixed Ethernet addresses of hosts on the local network, so that no other host can answer ARP
    /// requests in their name; used by [`Backend::Dpdk`].
    pub neighbours: Vec<(Ipv4Addr, MacAddress)>,
    /// TLS for brokers that connect over untrusted networks.
    pub tls: Option<Tls>,
}

/// Order entry over TLS. It uses kernel sockets, and has the same sessions and access rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tls {
    /// Address and port of a kernel socket.
    pub listen: SocketAddrV4,
    /// File of the exchange's certificate in PEM, followed by the certificates of its issuers.
    pub certificate: PathBuf,
    /// File of the certificate's private key in PEM.
    pub key: PathBuf,
    /// Maximum number of simultaneous connections.
    pub connections_max: u32,
    /// Maximum number of them from one source address, so that one host cannot take all.
    pub connections_per_source_max: u32,
}

/// Network backend of order entry and feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backend {
    /// A DPDK port: the kernel is not involved.
    Dpdk,
    /// Non-blocking kernel sockets.
    Kernel,
}

/// The market data feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Feed {
    /// The multicast group and port.
    pub group: SocketAddrV4,
    /// Address of the interface that sends the feed; used by [`Backend::Kernel`].
    pub source: Ipv4Addr,
    /// Time to live of the datagrams: the number of routers they may cross, plus one.
    pub ttl: u8,
    /// Number of decimals of the feed's prices.
    pub price_decimals: u8,
}

/// Administration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Admin {
    /// Address and port of a kernel socket on loopback.
    pub listen: SocketAddrV4,
}

/// Capacity of the tables, which are allocated once at the start. It is written into an empty log;
/// afterwards the limits in the log apply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Capacity {
    /// Maximum number of resting orders.
    pub orders: u32,
    /// Maximum number of ports.
    pub ports: u32,
    /// Maximum number of accounts.
    pub accounts: u32,
    /// Maximum number of instruments.
    pub instruments: u32,
}

/// Fixed capacities, large enough for any venue, so that operators need not set them.
const CURRENCIES: u16 = 64;
const FIRMS: u16 = 4_096;
/// Average number of balances of an account: most accounts hold only a few currencies and
/// instruments.
const BALANCES_PER_ACCOUNT: u32 = 64;

impl Capacity {
    /// Capacity of all tables of the engine, derived from the four numbers of the configuration. In
    /// a small venue every account can hold every currency and instrument.
    #[must_use]
    pub fn tables(&self) -> order_manager::Capacity {
        let &Self { orders, ports, accounts, instruments } = self;
        let assets = instruments.saturating_add(CURRENCIES.into());
        let each = assets.min(BALANCES_PER_ACCOUNT);
        let balances = accounts.saturating_mul(each).max(assets.saturating_mul(each));
        order_manager::Capacity {
            orders,
            balances,
            currencies: CURRENCIES,
            firms: FIRMS,
            ports,
            accounts,
            instruments: u16::try_from(instruments).unwrap_or(u16::MAX),
        }
    }
}

impl Config {
    /// Reads and checks the file.
    ///
    /// # Errors
    /// The first problem: file, key, value and the rule that the value breaks.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        let text = read(path)?;
        Self::parse(path, &text)
    }

    /// Checks `text`. Errors call it `path`. For a venue, `host.toml` is read from beside `path`.
    ///
    /// # Errors
    /// Those of [`Config::load`].
    pub fn parse(path: &Path, text: &str) -> Result<Self, ConfigError> {
        venue::parse(path, text, None)
    }

    /// As [`Config::parse`], for a host whose files are not written yet. `hosts` is the text of
    /// [`Control::hosts_file`].
    ///
    /// # Errors
    /// Those of [`Config::load`].
    pub fn parse_with_host(
        path: &Path,
        text: &str,
        host: &venue::Host,
        hosts: Option<&str>,
    ) -> Result<Self, ConfigError> {
        venue::parse(path, text, Some((host, hosts)))
    }

    /// The settings of the venue, if the file has `[venue]`.
    #[must_use]
    pub fn venue(&self) -> Option<&venue::Venue> {
        self.venue.as_deref()
    }

    /// Identity of the node.
    #[must_use]
    pub const fn node(&self) -> &Node {
        &self.node
    }

    /// Whether the host is checked when the node starts.
    #[must_use]
    pub const fn host_checks(&self) -> HostChecks {
        self.host_checks
    }

    /// `node.outage_s` and `node.reopening_s`.
    #[must_use]
    pub const fn outage(&self) -> Outage {
        self.outage
    }

    /// Settings of the logs.
    #[must_use]
    pub const fn logs(&self) -> &Logs {
        &self.logs
    }

    /// Settings of the snapshots.
    #[must_use]
    pub const fn snapshots(&self) -> &Snapshots {
        &self.snapshots
    }

    /// Which old segments of the logs are kept.
    #[must_use]
    pub const fn retention(&self) -> &Retention {
        &self.retention
    }

    /// Whether retention removes segments of the open day, and of days that are not archived.
    #[must_use]
    pub const fn is_load_test(&self) -> bool {
        self.is_load_test
    }

    /// The directory of the archived days: the venue's, or the one that retention waits for.
    #[must_use]
    pub fn archive(&self) -> Option<&Path> {
        match (self.venue(), &self.retention) {
            (Some(venue), _) => Some(&venue.archive),
            (None, Retention::Needed(kept)) => kept.archive.as_deref(),
            (None, Retention::All) => None,
        }
    }

    /// Files that must survive a crash of the machine.
    #[must_use]
    pub const fn control(&self) -> &Control {
        &self.control
    }

    /// Recovery services for subscribers of the feed, if there are any.
    #[must_use]
    pub const fn recovery(&self) -> Option<&Recovery> {
        self.recovery.as_ref()
    }

    /// Programs that are started with the node.
    #[must_use]
    pub const fn companions(&self) -> &Companions {
        &self.companions
    }

    /// Services for participants and operators; `None` for an observer.
    #[must_use]
    pub const fn service(&self) -> Option<&Service> {
        self.service.as_ref()
    }

    /// The address at which the brokers of a venue reach UFO, if it is on.
    #[must_use]
    pub fn public_ufo(&self) -> Option<SocketAddrV4> {
        let ouch = self.venue()?.public(venue::Endpoint::OrderEntry);
        Some(SocketAddrV4::new(*ouch.ip(), self.service()?.order_entry.ufo_port?))
    }

    /// How order entry and the feed use their DPDK ports.
    #[must_use]
    pub const fn network(&self) -> &Network {
        &self.network
    }

    /// Which threads run which stages.
    #[must_use]
    pub const fn placement(&self) -> &Placement {
        &self.placement
    }

    /// Capacity of the tables.
    #[must_use]
    pub const fn capacity(&self) -> &Capacity {
        &self.capacity
    }

    /// Whether all memory of the tables and logs is mapped at the start. Otherwise it is mapped on
    /// first use.
    #[must_use]
    pub const fn prefaults(&self) -> bool {
        self.prefaults
    }

    /// The pace of the scrub; `None` if it is turned off.
    #[must_use]
    pub const fn scrub(&self) -> Option<ScrubPace> {
        self.scrub
    }

    /// The cluster of the node; `None` for a node alone.
    #[must_use]
    pub const fn cluster(&self) -> Option<&Cluster> {
        self.cluster.as_ref()
    }

    /// The path of the messages between the nodes of the cluster.
    #[must_use]
    pub const fn replication(&self) -> &Replication {
        &self.replication
    }
}

#[cfg(test)]
mod tests;
