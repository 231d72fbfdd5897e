//! The tables and defaults of `node.toml`, and the checks that turn them into a [`Config`]. The
//! defaults suit a laptop: one thread for all stages, which sleeps for short times when it has no
//! work.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use rialto_protocol::types::Nanos;
use rialto_protocol::wire::itch::PRICE_DECIMALS;
use rialto_runtime::agent::Idle;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::cluster::ClusterTable;
use super::decimal::DECIMALS_MAX;
use super::error::{ConfigError, Source};
use super::logs::LogsTable;
use super::network::{DpdkTable, Network};
use super::order_entry::OrderEntryTable;
use super::placement::{self, Placement, ThreadPlacement};
use super::recovery::RecoveryTable;
use super::replication::Context;
use super::values::{in_range, non_empty_path, parsed, quoted};
use super::venue::tables::{
    ApiTable, ArchiveTable, DeskTable, FixTable, MetricsTable, ReporterTable, Tables, VenueTable,
};
use super::{
    Admin, Capacity, Cluster, Companions, Config, Control, Feed, HostChecks, Kept, Logs, Node,
    Retention, Service, Snapshots,
};

const ORDERS: RangeInclusive<u32> = 1_024..=64 << 20;
const PORTS: RangeInclusive<u32> = 1..=1 << 20;
const ACCOUNTS: RangeInclusive<u32> = 1..=16 << 20;
/// The feed's stock locate code has 16 bits and begins at 1.
const INSTRUMENTS: RangeInclusive<u32> = 1..=65_535;
/// With more of the disk in use, there may be no room for the next segment.
const DISK_PERCENT_MAX: u8 = 90;
/// Longer sleeps would delay heartbeats.
const IDLE_SLEEP_US: RangeInclusive<u64> = 1..=1_000_000;
/// File systems that are lost when the machine restarts. The control directory must not be there.
const VOLATILE: [&str; 2] = ["/dev/shm", "/run"];

/// The keys that a file must have are checked by [`Required`], because a host of a venue gets them
/// from its `host.toml`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct File {
    #[serde(default)]
    node: NodeTable,
    #[serde(default)]
    logs: LogsTable,
    #[serde(default)]
    snapshots: SnapshotsTable,
    #[serde(default)]
    retention: RetentionTable,
    #[serde(default)]
    pub(super) control: ControlTable,
    order_entry: Option<OrderEntryTable>,
    dpdk: Option<DpdkTable>,
    feed: Option<FeedTable>,
    admin: Option<AdminTable>,
    #[serde(default)]
    placement: PlacementTable,
    #[serde(default)]
    capacity: CapacityTable,
    pub(super) cluster: Option<ClusterTable>,
    recovery: Option<RecoveryTable>,
    pub(super) reporter: Option<ReporterTable>,
    pub(super) api: Option<ApiTable>,
    pub(super) venue: Option<VenueTable>,
    pub(super) fix: Option<FixTable>,
    pub(super) desk: Option<DeskTable>,
    pub(super) archive: Option<ArchiveTable>,
    pub(super) metrics: Option<MetricsTable>,
}

/// Defines a table that only checks that its keys are there.
macro_rules! required {
    ($($table:ident { $($key:ident: $kind:ty),+ })+) => {$(
        #[derive(Debug, Deserialize)]
        #[expect(dead_code, reason = "only the parser's error matters")]
        pub(super) struct $table { $($key: $kind),+ }
    )+};
}

required! {
    Required {
        node: NodeKeys, logs: DirectoryKey, control: DirectoryKey,
        order_entry: Option<OrderEntryKeys>, feed: Option<FeedKeys>
    }
    NodeKeys { id: IgnoredAny, name: IgnoredAny }
    DirectoryKey { directory: IgnoredAny }
    OrderEntryKeys { backend: IgnoredAny, listen: IgnoredAny, allow: IgnoredAny }
    FeedKeys { group: IgnoredAny }
    RequiredWithoutVenue { reporter: Option<ReporterKeys> }
    ReporterKeys { database: IgnoredAny }
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct NodeTable {
    id: u32,
    name: String,
    host_checks: Option<String>,
    outage_s: Option<u32>,
    reopening_s: Option<u32>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct SnapshotsTable {
    /// Default: `snapshots` in the logs' directory.
    directory: Option<PathBuf>,
    every_commands: u64,
}

impl Default for SnapshotsTable {
    fn default() -> Self {
        Self { directory: None, every_commands: 1_000_000 }
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct RetentionTable {
    keep: String,
    hours: Option<u32>,
    gib: Option<u32>,
    disk_percent: Option<u8>,
    archive: Option<PathBuf>,
    reporter: Option<bool>,
    load_test: Option<bool>,
}

impl Default for RetentionTable {
    fn default() -> Self {
        let keep = "all".to_owned();
        Self {
            keep,
            hours: None,
            gib: None,
            disk_percent: None,
            archive: None,
            reporter: None,
            load_test: None,
        }
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct ControlTable {
    pub(super) directory: PathBuf,
    cluster_key_file: Option<PathBuf>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct FeedTable {
    #[serde(default)]
    group: String,
    #[serde(default = "FeedTable::source")]
    source: Ipv4Addr,
    #[serde(default = "FeedTable::ttl")]
    ttl: u8,
    #[serde(default = "FeedTable::price_decimals")]
    price_decimals: u8,
}

impl FeedTable {
    const fn source() -> Ipv4Addr {
        Ipv4Addr::LOCALHOST
    }

    const fn ttl() -> u8 {
        1
    }

    const fn price_decimals() -> u8 {
        PRICE_DECIMALS
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct AdminTable {
    listen: String,
}

impl Default for AdminTable {
    fn default() -> Self {
        Self { listen: "127.0.0.1:9002".to_owned() }
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct PlacementTable {
    /// Default: one thread for all stages, except order entry over TLS.
    threads: Option<Vec<ThreadPlacement>>,
    idle: String,
    idle_sleep_us: u64,
    journal_core: Option<usize>,
}

impl Default for PlacementTable {
    fn default() -> Self {
        Self { threads: None, idle: "backoff".to_owned(), idle_sleep_us: 50, journal_core: None }
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct CapacityTable {
    orders: u32,
    ports: u32,
    accounts: u32,
    instruments: u32,
    /// Default: `true` if idle threads spin, because they then occupy cores anyway.
    prefault: Option<bool>,
}

impl Default for CapacityTable {
    fn default() -> Self {
        Self { orders: 1 << 20, ports: 1_024, accounts: 4_096, instruments: 1_024, prefault: None }
    }
}

impl File {
    /// Validates each table after those that it refers to.
    pub(super) fn validate(mut self, source: &Source) -> Result<Config, ConfigError> {
        let scrub = self.logs.scrub();
        let logs = self.logs.validate(source)?;
        let snapshots = self.snapshots.validate(source, &logs)?;
        let host_checks = self.node.host_checks(source)?;
        let outage = self.node.outage(source)?;
        let node = self.node.validate(source)?;
        let is_load_test = self.retention.load_test == Some(true);
        let retention = self.retention.validate(source, &snapshots)?;
        let replication_keys = self.cluster.as_mut().map(ClusterTable::take_replication);
        let cluster = self.cluster.map(|table| table.validate(source, &node)).transpose()?;

        let service_tables = ServiceTables {
            order_entry: self.order_entry,
            dpdk: self.dpdk,
            feed: self.feed,
            admin: self.admin,
        };
        let (service, network) = service_tables.validate(source, &node, cluster.as_ref())?.unzip();
        let feed = service.as_ref().map(|service| &service.feed);
        let recovery = self.recovery.map(|table| table.validate(source, feed)).transpose()?;
        let placement = self.placement.validate(source, service.as_ref())?;
        if let Some(line) = recovery.as_ref().and_then(|recovery| recovery.aeron.as_ref()) {
            line.check_own_core(source, &placement)?;
        }
        let replication = replication_keys.zip(cluster.as_ref()).map(|(keys, cluster)| {
            let context = Context {
                host: node.id,
                cluster,
                service: service.as_ref(),
                recovery: recovery.as_ref(),
                is_venue: self.venue.is_some(),
            };
            keys.validate(source, context)
        });

        let config = Config {
            replication: replication.transpose()?.unwrap_or_default(),
            prefaults: self.capacity.prefault.unwrap_or(placement.idle == Idle::Spin),
            cluster,
            recovery,
            node,
            host_checks,
            outage,
            retention,
            is_load_test,
            snapshots,
            logs,
            scrub,
            control: self.control.validate(source)?,
            companions: Companions::default(),
            venue: None,
            placement,
            service,
            network: network.unwrap_or_default(),
            capacity: self.capacity.validate(source)?,
        };
        let Self { reporter, api, fix, desk, archive, metrics, .. } = self;
        Tables { reporter, api, fix, desk, archive, metrics }.validate(source, self.venue, config)
    }
}

/// The tables that only a node with services has.
struct ServiceTables {
    order_entry: Option<OrderEntryTable>,
    dpdk: Option<DpdkTable>,
    feed: Option<FeedTable>,
    admin: Option<AdminTable>,
}

impl ServiceTables {
    /// Returns `None` for an observer: a learner of a cluster that has none of these tables.
    fn validate(
        self,
        source: &Source,
        node: &Node,
        cluster: Option<&Cluster>,
    ) -> Result<Option<(Service, Network)>, ConfigError> {
        let Self { order_entry, dpdk, feed, admin } = self;
        let is_learner = cluster.is_some_and(|cluster| !cluster.votes(node.id));
        let has_none = order_entry.is_none() && dpdk.is_none() && feed.is_none() && admin.is_none();
        if is_learner && has_none {
            return Ok(None);
        }
        let missing = |key: &str| {
            let rule = "is needed with [order_entry], [feed], [dpdk] or [admin], and by every host \
                        that is not in cluster.learners; a learner without it only observes";
            source.broken(key, "(missing)", rule)
        };
        let order_entry = order_entry.ok_or_else(|| missing("order_entry"))?;
        let feed = feed.ok_or_else(|| missing("feed"))?;

        let local = order_entry.local(source)?;
        let order_entry = order_entry.validate(source, cluster.is_some())?;
        let (dpdk, network) = dpdk.unwrap_or_default().validate(source, &order_entry)?;
        let feed = feed.validate(source)?;
        let admin = admin.unwrap_or_default().validate(source)?;
        let is_free = local.is_none_or(|local| local.port() == 0 || local != admin.listen);
        source.rule(is_free, "order_entry.local", admin.listen, "must not be admin.listen")?;
        Ok(Some((Service { order_entry, dpdk, feed, admin }, Network { local, ..network })))
    }
}

impl NodeTable {
    fn validate(self, source: &Source) -> Result<Node, ConfigError> {
        let Self { id, name, .. } = self;
        source.rule(id > 0, "node.id", id, "must be at least 1")?;
        let named = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_graphic());
        source.rule(named, "node.name", quoted(&name), "must be printable ASCII without spaces")?;
        Ok(Node { id, name })
    }

    fn outage(&self, source: &Source) -> Result<crate::Outage, ConfigError> {
        let gap = self.outage_s.unwrap_or(60);
        let auction = self.reopening_s.unwrap_or(60);
        source.rule(gap >= 2, "node.outage_s", gap, "must be at least 2")?;
        let rule = "must be in 1..=3600";
        source.rule((1..=3_600).contains(&auction), "node.reopening_s", auction, rule)?;
        Ok(crate::Outage { gap_max_s: gap, reopening_ms: auction * 1_000 })
    }

    fn host_checks(&self, source: &Source) -> Result<HostChecks, ConfigError> {
        match self.host_checks.as_deref() {
            None => Ok(HostChecks::default()),
            Some("off") => Ok(HostChecks::Off),
            Some("warn") => Ok(HostChecks::Warn),
            Some("require") => Ok(HostChecks::Require),
            Some(other) => {
                let rule = "must be \"warn\", \"require\" or \"off\"";
                Err(source.broken("node.host_checks", quoted(other), rule))
            }
        }
    }
}

impl SnapshotsTable {
    fn validate(self, source: &Source, logs: &Logs) -> Result<Snapshots, ConfigError> {
        let directory = self.directory.unwrap_or_else(|| logs.directory.join("snapshots"));
        let directory = non_empty_path(source, "snapshots.directory", directory)?;
        Ok(Snapshots { directory, every_commands: self.every_commands })
    }
}

impl RetentionTable {
    fn validate(self, source: &Source, snapshots: &Snapshots) -> Result<Retention, ConfigError> {
        let Self { keep, hours, gib, disk_percent, archive, reporter, load_test } = self;
        let is_all = match keep.as_str() {
            "all" => true,
            "needed" => false,
            other => {
                let rule = "must be \"all\" or \"needed\"";
                return Err(source.broken("retention.keep", quoted(other), rule));
            }
        };
        let more = [
            ("retention.hours", hours.map(|hours| hours.to_string())),
            ("retention.gib", gib.map(|gib| gib.to_string())),
            ("retention.disk_percent", disk_percent.map(|percent| percent.to_string())),
            ("retention.archive", archive.as_ref().map(|path| path.display().to_string())),
            ("retention.reporter", reporter.map(|keeps| keeps.to_string())),
            ("retention.load_test", load_test.map(|drops| drops.to_string())),
        ];
        for (key, value) in more.into_iter().filter(|_| is_all) {
            let rule = "is only for retention.keep = \"needed\"";
            source.rule(value.is_none(), key, value.unwrap_or_default(), rule)?;
        }
        if is_all {
            return Ok(Retention::All);
        }
        let rule = "needs snapshots, because a restart then begins with one: set \
                    snapshots.every_commands";
        source.rule(snapshots.every_commands > 0, "retention.keep", quoted(&keep), rule)?;
        let disk_percent = disk_percent.unwrap_or(0);
        in_range(source, "retention.disk_percent", disk_percent, &(0..=DISK_PERCENT_MAX))?;
        let archive =
            archive.map(|path| non_empty_path(source, "retention.archive", path)).transpose()?;
        Ok(Retention::Needed(Kept {
            time: Nanos::from_secs(u64::from(hours.unwrap_or(0)) * 3_600),
            bytes: u64::from(gib.unwrap_or(0)) << 30,
            disk_percent,
            archive,
            reporter: reporter.unwrap_or(false),
        }))
    }
}

impl ControlTable {
    fn validate(self, source: &Source) -> Result<Control, ConfigError> {
        let directory = non_empty_path(source, "control.directory", self.directory)?;
        let volatile = VOLATILE.iter().any(|place| directory.starts_with(place));
        let rule = "must be on a persistent file system, because a term must never be used twice";
        source.rule(!volatile, "control.directory", directory.display(), rule)?;
        let key_file = self.cluster_key_file.unwrap_or_else(|| directory.join("cluster.key"));
        let cluster_key_file = non_empty_path(source, "control.cluster_key_file", key_file)?;
        Ok(Control { directory, cluster_key_file })
    }
}

impl FeedTable {
    fn validate(self, source: &Source) -> Result<Feed, ConfigError> {
        let rule = "must be a multicast address and a port, such as 239.9.9.9:9100";
        let group: SocketAddrV4 = parsed(source, "feed.group", &self.group, rule)?;
        let multicast = group.ip().is_multicast() && group.port() != 0;
        source.rule(multicast, "feed.group", group, rule)?;
        source.rule(self.ttl > 0, "feed.ttl", self.ttl, "must be at least 1")?;
        let Self { source: interface, ttl, price_decimals, .. } = self;
        let rule = format_args!("must be at most {DECIMALS_MAX}");
        let is_valid = price_decimals <= DECIMALS_MAX;
        source.rule(is_valid, "feed.price_decimals", price_decimals, rule)?;
        Ok(Feed { group, source: interface, ttl, price_decimals })
    }
}

impl AdminTable {
    fn validate(self, source: &Source) -> Result<Admin, ConfigError> {
        let rule = "must be a loopback address and a port, because administration never leaves the \
                    machine";
        let listen: SocketAddrV4 = parsed(source, "admin.listen", &self.listen, rule)?;
        let loopback = listen.ip().is_loopback();
        source.rule(loopback, "admin.listen", listen, rule)?;
        Ok(Admin { listen })
    }
}

impl PlacementTable {
    fn validate(
        self,
        source: &Source,
        service: Option<&Service>,
    ) -> Result<Placement, ConfigError> {
        let Self { threads, idle, idle_sleep_us, journal_core } = self;
        let stages = placement::stages(service);
        in_range(source, "placement.idle_sleep_us", idle_sleep_us, &IDLE_SLEEP_US)?;
        let idle = match idle.as_str() {
            "spin" => Idle::Spin,
            "backoff" => Idle::BackOff { sleep: Duration::from_micros(idle_sleep_us) },
            other => {
                let rule = "must be \"spin\" (isolated cores only) or \"backoff\"";
                return Err(source.broken("placement.idle", quoted(other), rule));
            }
        };
        let threads = threads.unwrap_or_else(|| placement::default(&stages));
        placement::validate(source, &threads, &stages)?;
        if let Some(core) = journal_core {
            let is_free = threads.iter().all(|thread| thread.core != journal_core);
            let rule = "a thread of placement.threads is pinned to this core";
            source.rule(is_free, placement::JOURNAL_CORE, core, rule)?;
        }
        Ok(Placement { threads, idle, journal_core })
    }
}

impl Capacity {
    /// The highest capacity that a node accepts.
    pub const MAX: Self = Self {
        orders: *ORDERS.end(),
        ports: *PORTS.end(),
        accounts: *ACCOUNTS.end(),
        instruments: *INSTRUMENTS.end(),
    };
}

impl CapacityTable {
    fn validate(self, source: &Source) -> Result<Capacity, ConfigError> {
        let Self { orders, ports, accounts, instruments, prefault: _ } = self;
        in_range(source, "capacity.orders", orders, &ORDERS)?;
        in_range(source, "capacity.ports", ports, &PORTS)?;
        in_range(source, "capacity.accounts", accounts, &ACCOUNTS)?;
        in_range(source, "capacity.instruments", instruments, &INSTRUMENTS)?;
        Ok(Capacity { orders, ports, accounts, instruments })
    }
}
