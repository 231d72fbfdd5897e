//! The files and addresses of one node of a test.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::process::Command;

use rialto_client::Credentials;
use rialto_event_store::is_blank_log;

use crate::bare::market::market_text;
use crate::{NodeConfig, Port, Scratch, credentials, eventually, installed, rialto};

/// Maximum number of connections of brokers to a node.
pub const CONNECTIONS_MAX: usize = 64;

/// All agents on one thread, as on a laptop.
pub const COMPOSITE: &str =
    r#"{ agents = ["order_entry", "sequencer", "engine", "market_data", "admin"] }"#;

/// The network on one thread, the pipeline on another.
const TWO_THREADS: &str = r#"
    { agents = ["order_entry", "admin"] },
    { agents = ["sequencer", "engine", "market_data"] },
"#;
/// Each agent on its own thread.
const FIVE_THREADS: &str = r#"
    { agents = ["order_entry"] }, { agents = ["sequencer"] }, { agents = ["engine"] },
    { agents = ["market_data"] }, { agents = ["admin"] },
"#;
/// All placements.
pub const PLACEMENTS: [&str; 3] = [COMPOSITE, TWO_THREADS, FIVE_THREADS];

/// How a node is configured and started.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Setup {
    /// The `threads` of the placement.
    pub placement: &'static str,
    /// Number of order entry gateways. The placement must name each.
    pub shards: u8,
    /// How long a port may be logged out before its orders are canceled.
    pub grace_ms: u32,
    /// Size of a log segment. Small segments give a test several of them.
    pub segment_mib: u32,
    /// The directory on a small file system, if any.
    pub small: Option<Small>,
    /// Where the logs are, and when an append is acknowledged.
    pub logs: Logs,
    /// Number of commands from one snapshot to the next, 0 = no snapshots.
    pub snapshot_every: u64,
    /// Whether firms also have OUCH 4.2 ports. The tokens of these ports are only in the day's
    /// events, so a start reads the events from the beginning of the day.
    pub older_ports: bool,
    /// Whether brokers can also connect over TLS. The placement must name that gateway.
    pub tls: bool,
    /// Lines of the `[retention]` table.
    pub retention: &'static str,
    /// The host number.
    pub host: u32,
    /// Whether the node creates the market if its log is empty.
    pub founds: bool,
    /// Whether the node runs as an observer.
    pub observes: bool,
    /// Whether the node serves snapshots and lost messages of the feed.
    pub recovery: bool,
    /// The group of the feed, if the node shares it with others.
    pub feed: Option<SocketAddrV4>,
}

/// The part of a node's files that is on a small file system.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Small {
    /// Everything in the directory of the logs.
    Logs { mib: u32 },
    /// The snapshots.
    Snapshots { kib: u32 },
}

/// Where a node's logs are, and when an append is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Logs {
    /// In `/dev/shm`, with durability "memory".
    InMemory,
    /// On a disk with durability "memory": synced in the background.
    BehindOnDisk,
    /// On a disk with durability "disk", the default: synced before an append is acknowledged.
    OnDisk,
}

impl Default for Setup {
    fn default() -> Self {
        let (grace_ms, segment_mib) = (60_000, 4);
        Self {
            placement: COMPOSITE,
            shards: 1,
            grace_ms,
            segment_mib,
            small: None,
            logs: Logs::InMemory,
            snapshot_every: 0,
            older_ports: true,
            tls: false,
            retention: "",
            host: 1,
            founds: true,
            observes: false,
            recovery: false,
            feed: None,
        }
    }
}

/// The files and addresses of a node.
#[derive(Debug)]
pub struct Site {
    pub logs: PathBuf,
    /// Directory of the files that must be persistent, and of the test's own files.
    pub disk: Scratch,
    pub order_entry: SocketAddr,
    pub admin: SocketAddr,
    /// Order entry over UDP.
    pub ufo: SocketAddr,
    /// Order entry over TLS.
    pub tls: SocketAddr,
    pub feed: SocketAddrV4,
    /// Where subscribers request lost messages of the feed, and read snapshots.
    pub requests: SocketAddr,
    pub snapshots: SocketAddr,
    pub(crate) small: Option<Small>,
    pub founds: bool,
    observes: bool,
    /// Environment variables of the node's process.
    pub environment: Vec<(&'static str, PathBuf)>,
    /// The node's program, if it is not the one under test itself.
    pub program: Option<PathBuf>,
    _memory: Scratch,
    _ports: [Port; 6],
}

impl Site {
    /// Writes the configuration and the market file. Starts nothing.
    pub fn new(setup: &Setup) -> Self {
        let ports = [(); 6].map(|()| Port::claim());
        let [order_entry, admin, tls, snapshots, ufo, requests] =
            ports.each_ref().map(|port| port.address);
        // The port number alone distinguishes this feed from those of other tests.
        let group = Ipv4Addr::new(239, 255, 71, 1);
        let feed = setup.feed.unwrap_or(SocketAddrV4::new(group, order_entry.port()));
        let (disk, memory) = (Scratch::on_disk(), Scratch::in_memory());
        let site = Self {
            logs: if setup.logs == Logs::InMemory { &memory } else { &disk }.join("logs"),
            disk,
            order_entry,
            admin,
            ufo,
            tls,
            feed,
            requests,
            snapshots,
            small: setup.small,
            founds: setup.founds,
            observes: setup.observes,
            environment: Vec::new(),
            program: None,
            _memory: memory,
            _ports: ports,
        };
        site.first_config(setup).write(&site.config()).unwrap();
        fs::write(site.market(), market_text(setup)).unwrap();
        site
    }

    /// Adds or replaces keys of the configuration file; `changes` is TOML.
    #[track_caller]
    pub fn configure(&self, changes: &str) {
        NodeConfig::read(&self.config()).with(changes).write(&self.config()).unwrap();
    }

    /// Gives the node an access file with this text, and returns its path.
    pub fn access_file(&self, text: &str) -> PathBuf {
        let file = self.disk.join("access.toml");
        fs::write(&file, text).unwrap();
        self.configure(&format!("order_entry.access_file = '{}'", file.display()));
        file
    }

    /// Replaces the first occurrence of `from` in the market file.
    #[track_caller]
    pub fn change_market(&self, from: &str, to: &str) {
        let text = fs::read_to_string(self.market()).unwrap();
        assert!(text.contains(from), "{from} is not in the market");
        fs::write(self.market(), text.replacen(from, to, 1)).unwrap();
    }

    /// The group of the feed's second line.
    pub fn second_line(&self) -> SocketAddrV4 {
        SocketAddrV4::new(Ipv4Addr::new(239, 255, 71, 3), self.feed.port())
    }

    pub fn config(&self) -> PathBuf {
        self.disk.join("node.toml")
    }

    pub fn market(&self) -> PathBuf {
        self.disk.join("market.toml")
    }

    pub fn secrets(&self) -> PathBuf {
        self.disk.join("secrets")
    }

    pub fn commands(&self) -> PathBuf {
        self.logs.join("commands")
    }

    pub fn events(&self) -> PathBuf {
        self.logs.join("events")
    }

    pub fn books(&self) -> PathBuf {
        self.disk.join("books")
    }

    pub fn credentials(&self, port: &str) -> Credentials {
        credentials(&self.secrets(), port).unwrap()
    }

    /// The command that starts the node, with a market file if its log is empty.
    pub fn command(&self) -> Command {
        let mut command = match self.small {
            None => self.program.as_ref().map_or_else(rialto, Command::new),
            Some(Small::Logs { mib }) => on_small_file_system(&self.logs, mib * 1024),
            Some(Small::Snapshots { kib }) => {
                on_small_file_system(&self.logs.join("snapshots"), kib)
            }
        };
        command.envs(self.environment.iter().cloned());
        let subcommand = if self.observes { "observe" } else { "run" };
        command.arg(subcommand).arg("--config").arg(self.config());
        command.arg("--books-out").arg(self.books());
        if self.founds && is_blank_log(&self.commands()).unwrap() {
            // Secrets are never overwritten, so those of a removed log must go first.
            let _ = fs::remove_file(self.secrets());
            command.arg("--market").arg(self.market()).arg("--secrets").arg(self.secrets());
        }
        command
    }

    pub(crate) fn log(&self) -> PathBuf {
        self.disk.join("log")
    }

    /// The log of all runs of the node. A thread of its own writes the lines, so a line may arrive
    /// after the node has said `ready`, answered a request or published a counter.
    pub fn log_text(&self) -> String {
        fs::read_to_string(self.log()).unwrap_or_default()
    }

    /// Waits until the log contains `words`.
    #[track_caller]
    pub fn await_log(&self, words: &str) {
        self.await_log_times(words, 1);
    }

    /// Waits until the log contains `words` at least this many `times`.
    #[track_caller]
    pub fn await_log_times(&self, words: &str, times: usize) {
        let what = format!("the log says {words:?}");
        eventually(&what, || self.log_text().matches(words).count() >= times);
    }

    fn first_config(&self, setup: &Setup) -> NodeConfig {
        let Self { order_entry, admin, feed, tls, requests, snapshots, .. } = *self;
        let Setup { placement, shards, snapshot_every, retention, host, .. } = *setup;
        let durability = if setup.logs == Logs::OnDisk { "disk" } else { "memory" };
        // Most tests must not depend on how full the disk of this host is.
        let [refuse, hand_over] = if setup.small.is_some() { [90, 95] } else { [101, 101] };
        let base = NodeConfig::new(&self.logs, &self.disk.join("control"));
        let mut config = base.segments(setup.segment_mib).with(&format!(
            "node.id = {host}
             logs.durability = '{durability}'
             logs.refuse_orders_percent = {refuse}
             logs.hand_over_percent = {hand_over}
             snapshots.every_commands = {snapshot_every}
             capacity = {{ orders = 65536, ports = 64, accounts = 64, instruments = 64 }}
             [retention]
             {retention}"
        ));
        if !setup.observes {
            config = config.on_loopback(order_entry, admin, feed).with(&format!(
                "placement.threads = [{placement}]
                 [order_entry]
                 ufo_port = {}
                 shards = {shards}
                 connections_max = {CONNECTIONS_MAX}
                 connections_per_source_max = {CONNECTIONS_MAX}",
                self.ufo.port()
            ));
        }
        if setup.tls {
            let files = concat!(env!("CARGO_MANIFEST_DIR"), "/../tls");
            config = config.with(&format!(
                "[order_entry.tls]
                 listen = '{tls}'
                 certificate = '{files}/certificate.pem'
                 key = '{files}/key.pem'
                 connections_per_source_max = 1024"
            ));
        }
        if setup.recovery {
            config = config.with(&format!(
                "[recovery]
                 requests = '{requests}'
                 snapshots = '{snapshots}'
                 second_line = '{}'",
                self.second_line()
            ));
        }
        config
    }
}

/// The program in a mount namespace of its own, in which `directory` is a file system of `kib` KiB.
/// A user namespace gives it the rights to mount.
fn on_small_file_system(directory: &Path, kib: u32) -> Command {
    fs::create_dir_all(directory).unwrap();
    let directory = directory.display();
    let script = format!("mount -t tmpfs -o size={kib}k small {directory} && exec \"$@\"");
    let mut command = installed("unshare", "util-linux");
    command.args(["--mount", "--map-root-user", "sh", "-c", &script, "sh"]);
    command.arg(rialto().get_program());
    command
}
