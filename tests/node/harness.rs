//! Runs a node as a separate process, with its own files and addresses. Dropping it removes
//! everything.
//!
//! The harness starts, stops and kills nodes. It does not speak any protocol with them.

mod log;
mod market;
mod ports;

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

use rialto::client::Credentials;
use rialto::config::secrets::PortSecrets;
use rialto::counters::CounterReader;
use rialto::event_store::is_blank_log;
use rialto::types::PortName;

use market::market_text;
use ports::claim_port;
pub(crate) use ports::claim_udp_port;

/// Longer than any expected event takes. A test fails if it waits longer.
pub(crate) const SOON: Duration = Duration::from_secs(20);

/// Maximum number of connections of brokers to a node.
pub(crate) const CONNECTIONS_MAX: usize = 64;

/// All agents on one thread, as on a laptop.
pub(crate) const COMPOSITE: &str =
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
pub(crate) const PLACEMENTS: [&str; 3] = [COMPOSITE, TWO_THREADS, FIVE_THREADS];

/// How a node is configured and started.
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct Setup {
    /// The `threads` of the placement.
    pub(crate) placement: &'static str,
    /// Number of order entry gateways. The placement must name each.
    pub(crate) shards: u8,
    /// How long a port may be logged out before its orders are canceled.
    pub(crate) grace_ms: u32,
    /// Size of a log segment. Small segments give a test several of them.
    pub(crate) segment_mib: u32,
    /// The directory on a small file system, if any.
    pub(crate) small: Option<Small>,
    /// Where the logs are, and when an append is acknowledged.
    pub(crate) logs: Logs,
    /// Number of commands from one snapshot to the next, 0 = no snapshots.
    pub(crate) snapshot_every: u64,
    /// Whether firms also have OUCH 4.2 ports. The tokens of these ports are only in the day's
    /// events, so a start reads the events from the beginning of the day.
    pub(crate) older_ports: bool,
    /// Whether brokers can also connect over TLS. The placement must name that gateway.
    pub(crate) tls: bool,
    /// Lines of the `[retention]` table.
    pub(crate) retention: &'static str,
    /// The host number.
    pub(crate) host: u32,
    /// The `[cluster]` section and the file of the cluster key, if the node is in a cluster.
    pub(crate) cluster: Option<(String, PathBuf)>,
    /// Whether the node creates the market if its log is empty.
    pub(crate) founds: bool,
    /// Whether the node runs as an observer.
    pub(crate) observes: bool,
    /// Whether the node serves snapshots and lost messages of the feed.
    pub(crate) recovery: bool,
    /// The group of the feed, if the node shares it with others.
    pub(crate) feed: Option<SocketAddrV4>,
}

/// The part of a node's files that is on a small file system.
#[derive(Clone, Copy)]
pub(crate) enum Small {
    /// Everything in the directory of the logs.
    Logs { mib: u32 },
    /// The snapshots.
    Snapshots { kib: u32 },
}

/// Where a node's logs are, and when an append is acknowledged.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Logs {
    /// In `/dev/shm`.
    InMemory,
    /// On a disk, synced in the background.
    BehindOnDisk,
    /// On a disk, synced before an append is acknowledged.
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
            cluster: None,
            founds: true,
            observes: false,
            recovery: false,
            feed: None,
        }
    }
}

/// The files and addresses of a node.
pub(crate) struct Site {
    pub(crate) logs: PathBuf,
    /// Directory of the files that must be persistent, and of the test's own files.
    pub(crate) disk: PathBuf,
    pub(crate) order_entry: SocketAddr,
    pub(crate) admin: SocketAddr,
    /// Order entry over UDP.
    pub(crate) ufo: SocketAddr,
    /// Order entry over TLS.
    pub(crate) tls: SocketAddr,
    pub(crate) feed: SocketAddrV4,
    /// Where subscribers request lost messages of the feed, and read snapshots.
    pub(crate) requests: SocketAddr,
    pub(crate) snapshots: SocketAddr,
    small: Option<Small>,
    pub(crate) founds: bool,
    observes: bool,
    /// Environment variables of the node's process.
    pub(crate) environment: Vec<(&'static str, PathBuf)>,
    /// The node's program, if it is not the one under test itself.
    pub(crate) program: Option<PathBuf>,
    /// Sockets that reserve the node's ports, so that no other test takes them.
    _claims: [UdpSocket; 4],
    _udp_claims: [TcpListener; 2],
}

impl Site {
    /// Writes the configuration and the market file. Starts nothing.
    pub(crate) fn new(setup: &Setup) -> Self {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let name = format!("rialto-node-{}-{number}", std::process::id());
        let (order_entry, claim) = claim_port();
        let (admin, admin_claim) = claim_port();
        let (tls, tls_claim) = claim_port();
        let (snapshots, snapshots_claim) = claim_port();
        let (ufo, ufo_claim) = claim_udp_port();
        let (requests, requests_claim) = claim_udp_port();
        // The port number alone distinguishes this feed from those of other tests.
        let group = Ipv4Addr::new(239, 255, 71, 1);
        let feed = setup.feed.unwrap_or(SocketAddrV4::new(group, order_entry.port()));
        let disk = Path::new(env!("CARGO_TARGET_TMPDIR")).join(&name);
        let memory = Path::new("/dev/shm").join(&name);
        let site = Self {
            logs: if setup.logs == Logs::InMemory { memory } else { disk.join("logs") },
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
            _claims: [claim, admin_claim, tls_claim, snapshots_claim],
            _udp_claims: [ufo_claim, requests_claim],
        };
        fs::create_dir_all(&site.disk).unwrap();
        fs::write(site.config(), site.config_text(setup)).unwrap();
        fs::write(site.market(), market_text(setup)).unwrap();
        site
    }

    /// The group of the feed's second line.
    pub(crate) fn second_line(&self) -> SocketAddrV4 {
        SocketAddrV4::new(Ipv4Addr::new(239, 255, 71, 3), self.feed.port())
    }

    pub(crate) fn config(&self) -> PathBuf {
        self.disk.join("node.toml")
    }

    pub(crate) fn market(&self) -> PathBuf {
        self.disk.join("market.toml")
    }

    pub(crate) fn secrets(&self) -> PathBuf {
        self.disk.join("secrets")
    }

    pub(crate) fn commands(&self) -> PathBuf {
        self.logs.join("commands")
    }

    pub(crate) fn events(&self) -> PathBuf {
        self.logs.join("events")
    }

    pub(crate) fn books(&self) -> PathBuf {
        self.disk.join("books")
    }

    pub(crate) fn credentials(&self, port: &str) -> Credentials {
        let secrets = PortSecrets::read(&self.secrets()).unwrap();
        let secret = secrets.get(PortName::new(port).unwrap()).expect("the market has the port");
        Credentials::new(port, &secret.reveal()).unwrap()
    }

    /// The command that starts the node, with a market file if its log is empty.
    pub(crate) fn command(&self) -> Command {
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

    fn tls_text(&self) -> String {
        let files = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/tls");
        format!(
            "[order_entry.tls]\nlisten = \"{}\"\ncertificate = \"{files}/certificate.pem\"\n\
             key = \"{files}/key.pem\"\nconnections_per_source_max = 1024\n",
            self.tls
        )
    }

    /// The sections for order entry, feed, administration and placement.
    fn service_text(&self, setup: &Setup) -> String {
        let Self { order_entry, admin, feed, .. } = self;
        let ufo_port = self.ufo.port();
        let Setup { placement, shards, .. } = setup;
        let tls = if setup.tls { self.tls_text() } else { String::new() };
        format!(
            r#"
            [order_entry]
            backend = "kernel"
            listen = "{order_entry}"
            ufo_port = {ufo_port}
            shards = {shards}
            connections_max = {CONNECTIONS_MAX}
            connections_per_source_max = {CONNECTIONS_MAX}
            allow = ["127.0.0.0/8"]
            {tls}
            [feed]
            group = "{feed}"
            source = "127.0.0.1"
            [admin]
            listen = "{admin}"
            [placement]
            threads = [{placement}]
            "#
        )
    }

    fn config_text(&self, setup: &Setup) -> String {
        let Self { logs, disk, .. } = self;
        let Setup { segment_mib, snapshot_every, retention, host, .. } = setup;
        let own_key = disk.join("control/cluster.key");
        let (cluster, key) = match &setup.cluster {
            Some((section, key)) => (section.as_str(), key),
            None => ("", &own_key),
        };
        let service = if setup.observes { String::new() } else { self.service_text(setup) };
        let recovery = if setup.recovery {
            let Self { requests, snapshots, .. } = self;
            let second = self.second_line();
            format!(
                "[recovery]\nrequests = \"{requests}\"\nsnapshots = \"{snapshots}\"\n\
                 second_line = \"{second}\""
            )
        } else {
            String::new()
        };
        let durability = if setup.logs == Logs::OnDisk { "disk" } else { "memory" };
        // Most tests must not depend on how full the disk of this host is.
        let percent = if setup.small.is_some() { [90, 95] } else { [101, 101] };
        let [refuse, hand_over] = percent;
        format!(
            r#"
            [node]
            id = {host}
            name = "test"
            host_checks = "off"
            [logs]
            directory = "{}"
            command_segment_mib = {segment_mib}
            event_segment_mib = {segment_mib}
            durability = "{durability}"
            refuse_orders_percent = {refuse}
            hand_over_percent = {hand_over}
            [snapshots]
            every_commands = {snapshot_every}
            [retention]
            {retention}
            [control]
            directory = "{}"
            cluster_key_file = "{}"
            {service}
            {recovery}
            [capacity]
            orders = 65536
            ports = 64
            accounts = 64
            instruments = 64
            {cluster}
            "#,
            logs.display(),
            disk.join("control").display(),
            key.display(),
        )
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.logs);
        let _ = fs::remove_dir_all(&self.disk);
    }
}

/// A node that runs, or was stopped and can run again.
pub(crate) struct Node {
    pub(crate) site: Site,
    process: Option<Process>,
}

struct Process {
    child: Child,
    /// Lines of the standard output; disconnected when the process ends. The lock lets the threads
    /// of a test share the node.
    said: Mutex<Receiver<String>>,
}

impl Node {
    pub(crate) fn start() -> Self {
        Self::start_with(&Setup::default())
    }

    pub(crate) fn start_with(setup: &Setup) -> Self {
        Self::start_at(Site::new(setup))
    }

    pub(crate) fn start_at(site: Site) -> Self {
        let node = Self::launch_at(site);
        node.awaits_ready();
        node
    }

    /// Starts the node, and does not wait until it is ready.
    pub(crate) fn launch_at(site: Site) -> Self {
        let mut node = Self { site, process: None };
        node.launch(&[]);
        node
    }

    /// Starts the node again with its existing files, and waits until it is ready.
    pub(crate) fn start_again(&mut self) {
        self.start_again_with(&[]);
    }

    /// Starts the node again with more arguments, and waits until it is ready.
    pub(crate) fn start_again_with(&mut self, arguments: &[&str]) {
        self.launch(arguments);
        self.awaits_ready();
    }

    /// Starts the node with more arguments, and does not wait until it is ready.
    pub(crate) fn launch(&mut self, arguments: &[&str]) {
        assert!(self.process.is_none(), "the node is running");
        let log = File::options().create(true).append(true).open(self.site.log()).unwrap();
        let mut command = self.site.command();
        let mut child = command.args(arguments).stdout(Stdio::piped()).stderr(log).spawn().unwrap();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        let (say, said) = channel();
        thread::spawn(move || {
            stdout.lines().map_while(Result::ok).try_for_each(|line| say.send(line)).ok()
        });
        self.process = Some(Process { child, said: Mutex::new(said) });
    }

    /// Waits until the node is ready. A node of a cluster is ready only if the cluster has a
    /// quorum.
    #[track_caller]
    pub(crate) fn awaits_ready(&self) {
        let process = self.process.as_ref().expect("it was started");
        match process.said.lock().unwrap().recv_timeout(SOON) {
            Ok(line) => assert_eq!(line, "ready"),
            Err(error) => panic!("the node does not start: {error}\n{}", self.site.log_text()),
        }
    }

    /// Whether there is a line of output that no test has read, such as `ready`.
    pub(crate) fn said_something(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.said.lock().unwrap().try_recv().is_ok())
    }

    /// Starts the node with its existing files, expects it to fail, and returns the error.
    #[track_caller]
    pub(crate) fn fails_to_start(&self) -> String {
        assert!(self.process.is_none(), "the node is running");
        fails(&mut self.site.command())
    }

    /// Kills the node with SIGKILL, as the kernel does when memory runs out.
    pub(crate) fn kill9(&mut self) {
        let mut process = self.process.take().expect("the node is running");
        process.child.kill().unwrap();
        process.child.wait().unwrap();
    }

    /// The path under which this test reaches a file that the node sees as `path`.
    pub(crate) fn sees(&self, path: &Path) -> PathBuf {
        let process = self.process.as_ref().expect("the node is running");
        let root = PathBuf::from(format!("/proc/{}/root", process.child.id()));
        root.join(path.strip_prefix("/").unwrap())
    }

    /// Sends a signal to the node, by name.
    pub(crate) fn signal(&self, name: &str) {
        let process = self.process.as_ref().expect("the node is running");
        let kill = format!("kill -{name} {}", process.child.id());
        assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success());
    }

    /// Sends SIGSTOP, and waits until every thread has stopped: `kill` returns before that.
    pub(crate) fn suspend(&self) {
        self.signal("STOP");
        let process = self.process.as_ref().expect("the node is running");
        eventually("every thread stops", || {
            let threads = fs::read_dir(format!("/proc/{}/task", process.child.id())).unwrap();
            threads
                .flat_map(|thread| fs::read_to_string(thread?.path().join("status")))
                .all(|status| status.contains("State:\tT"))
        });
    }

    /// Stops the node with SIGTERM, and returns the dump of its books.
    pub(crate) fn stop_in_order(&mut self) -> String {
        let mut process = self.process.take().expect("the node is running");
        terminate(&process.child);
        let status = process.wait();
        assert!(status.success(), "{status}");
        fs::read_to_string(self.site.books()).unwrap()
    }

    pub(crate) fn is_running(&mut self) -> bool {
        self.process.as_mut().is_some_and(|process| process.child.try_wait().unwrap().is_none())
    }

    /// Waits until the node stops by itself with an error.
    pub(crate) fn must_fail(&mut self) {
        let status = self.process.take().expect("the node is running").wait();
        assert_eq!(status.code(), Some(1), "{}", self.site.log_text());
    }

    /// A counter as the node last published it.
    pub(crate) fn stat(&self, name: &str) -> u64 {
        let counters = CounterReader::open(&self.site.logs).unwrap();
        let found = counters.counters().find(|(known, _)| *known == name);
        found.unwrap_or_else(|| panic!("no counter {name}")).1
    }

    /// A counter from the log line of the last agent of this name that closed.
    pub(crate) fn counter(&self, agent: &str, name: &str) -> u64 {
        let log = self.site.log_text();
        let line = log.lines().rfind(|line| line.contains(agent) && line.contains("counters="));
        let line = line.unwrap_or_else(|| panic!("{agent} did not close:\n{log}"));
        let (_, rest) = line.split_once(&format!(" {name}: ")).expect("the line has the counter");
        rest.split(|c: char| !c.is_ascii_digit()).next().unwrap().parse().unwrap()
    }
}

impl Process {
    fn wait(&mut self) -> ExitStatus {
        let said = self.said.lock().unwrap();
        loop {
            match said.recv_timeout(SOON) {
                Err(RecvTimeoutError::Disconnected) => return self.child.wait().unwrap(),
                // A node that took over an image of another node became ready again.
                Ok(line) if line == "ready" => {}
                other => panic!("the node does not stop: {other:?}"),
            }
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _ = process.child.kill();
            let _ = process.child.wait();
        }
        if thread::panicking() {
            eprintln!("the node's log:\n{}", self.site.log_text());
        }
    }
}

/// Waits until a condition holds. `what` names the expected event.
#[track_caller]
pub(crate) fn eventually(what: &str, mut has_happened: impl FnMut() -> bool) {
    let deadline = Instant::now() + SOON;
    while !has_happened() {
        assert!(Instant::now() < deadline, "timeout: {what}");
        thread::sleep(Duration::from_millis(1));
    }
}

/// Runs a command that must fail by itself, and returns its error output.
#[track_caller]
pub(crate) fn fails(command: &mut Command) -> String {
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let given_up = Instant::now() + Duration::from_secs(20);
    while child.try_wait().unwrap().is_none() {
        if Instant::now() > given_up {
            child.kill().unwrap();
            panic!("the command did not fail and is still running");
        }
        thread::sleep(Duration::from_millis(5));
    }
    let Output { status, stderr, .. } = child.wait_with_output().unwrap();
    let said = String::from_utf8(stderr).unwrap();
    assert_eq!(status.code(), Some(1), "{said}");
    said
}

/// The command under test.
pub(crate) fn rialto() -> Command {
    Command::new(env!("CARGO_BIN_EXE_rialto"))
}

fn terminate(child: &Child) {
    let kill = format!("kill -TERM {}", child.id());
    assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success());
}

/// The program in a mount namespace of its own, in which `directory` is a file system of `kib` KiB.
/// A user namespace gives it the rights to mount.
fn on_small_file_system(directory: &Path, kib: u32) -> Command {
    fs::create_dir_all(directory).unwrap();
    let directory = directory.display();
    let script = format!("mount -t tmpfs -o size={kib}k small {directory} && exec \"$@\"");
    let mut command = Command::new("unshare");
    command.args(["--mount", "--map-root-user", "sh", "-c", &script, "sh"]);
    command.arg(rialto().get_program());
    command
}
