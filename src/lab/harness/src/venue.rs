//! A venue on the loopback interface, made by the real `rialto init` and `rialto join`.
//!
//! Each venue has addresses of its own, `127.A.B.HOST`, so all use the same ports. The programs
//! are those beside `rialto` in Cargo's directory.

use std::collections::BTreeMap;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;

use rialto_client::SessionClient;
use rialto_config::venue::{Endpoint, Program};
use rialto_config::{CONFIG_VARIABLE, Config};
use rialto_protocol::types::SessionId;
use rialto_runtime::counters::CounterReader;

use crate::{
    Broker, NodeConfig, Port, Running, SMALL_MARKET, SOON, Scratch, credentials, eventually,
    rialto, run, secret, signal, succeeds, wait_for,
};

/// Below the ports that other tests claim.
const PORT_BASE: u16 = 19_000;
/// The last byte of the service address.
const SERVICE: u32 = 100;
/// Long enough for a busy machine, and short enough for a failover in a test.
const ELECTION_MS: u32 = 1_000;

/// The settings of a venue to start.
#[derive(Clone, Debug)]
pub struct VenuePlan {
    hosts: u32,
    programs: Vec<Program>,
    market: String,
    settings: Vec<String>,
    init_arguments: Vec<String>,
    program: Option<PathBuf>,
}

impl VenuePlan {
    /// A lone host, or a cluster, with all companions and `hwconfig/market-small.toml`.
    pub fn new(hosts: u32) -> Self {
        Self {
            hosts,
            programs: Program::ALL.to_vec(),
            market: SMALL_MARKET.to_owned(),
            settings: Vec::new(),
            init_arguments: Vec::new(),
            program: None,
        }
    }

    /// Runs only these companions, and the link.
    #[must_use]
    pub fn only(mut self, programs: &[Program]) -> Self {
        self.programs = [programs, &[Program::Link]].concat();
        self
    }

    /// Uses this text as the market file.
    #[must_use]
    pub fn market(mut self, text: impl Into<String>) -> Self {
        self.market = text.into();
        self
    }

    /// Adds keys to `node.toml`.
    #[must_use]
    pub fn settings(mut self, toml: &str) -> Self {
        self.settings.push(toml.to_owned());
        self
    }

    /// Adds arguments to `rialto init`.
    #[must_use]
    pub fn init_arguments(mut self, arguments: &[&str]) -> Self {
        self.init_arguments.extend(arguments.iter().map(|&argument| argument.to_owned()));
        self
    }

    /// Runs the nodes with this `rialto`, and so with the companions beside it.
    #[must_use]
    pub fn program(mut self, rialto: PathBuf) -> Self {
        self.program = Some(rialto);
        self
    }
}

/// The hosts of a venue, numbered from 1.
#[derive(Debug)]
pub struct Venue {
    /// Dropped before the directory and the addresses that they use.
    nodes: BTreeMap<u32, Running>,
    plan: VenuePlan,
    /// The settings of host 1 as `init` wrote them.
    first: Option<Config>,
    /// Contains the hosts' directories and logs. Tests may add files.
    pub folder: Scratch,
    /// Its number makes the addresses unique.
    claim: Port,
}

impl Venue {
    /// Sets up and starts all hosts. Returns when all are ready and vote, and host 1 leads.
    pub fn start(plan: &VenuePlan) -> Self {
        let mut venue = Self::prepare(plan);
        venue.start_host(1);
        for host in 2..=plan.hosts {
            venue.join_with(host, 1, &venue.directory(1).join(format!("tokens/{host}.token")));
            venue.start_host(host);
        }
        for host in 1..=plan.hosts {
            venue.await_ready(host);
            eventually("all hosts vote", || {
                plan.hosts == 1 || venue.counter(host, "replica.voters") == Some(plan.hosts.into())
            });
        }
        eventually("host 1 leads", || {
            let leader = venue.leader();
            if leader != 1 {
                venue.run(leader, &["cluster", "transfer", "--to", "1"]);
            }
            leader == 1
        });
        venue
    }

    /// Runs `rialto init` for host 1, and starts nothing.
    pub fn prepare(plan: &VenuePlan) -> Self {
        let (folder, claim) = (Scratch::on_disk(), Port::claim());
        let nodes = BTreeMap::new();
        let mut venue = Self { nodes, plan: plan.clone(), first: None, folder, claim };
        let without = Program::ALL.into_iter().filter(|each| !plan.programs.contains(each));
        let without: Vec<_> = without.map(Program::name).collect();
        let mut settings = NodeConfig(toml::Table::new()).segments(4).with(&format!(
            "node.host_checks = 'off'
             venue.without = {without:?}
             capacity.orders = 65536
             feed.group = '239.255.72.2:{}'",
            venue.claim.address.port()
        ));
        let mut init = rialto();
        init.args(["init", "--market", "market.toml", "--settings", "settings.toml"]);
        init.args(["--port-base", &PORT_BASE.to_string(), "--directory", "1", "--address"]);
        if plan.hosts == 1 {
            init.arg(venue.ip(1).to_string());
        } else {
            let hosts: Vec<_> = (1..=plan.hosts).map(|host| venue.ip(host).to_string()).collect();
            init.args([&venue.ip(SERVICE).to_string(), "--hosts", &hosts.join(",")]);
            settings = settings.with(&format!("cluster.election_ms = {ELECTION_MS}"));
        }
        let settings = plan.settings.iter().fold(settings, |all, more| all.with(more));
        settings.write(&venue.folder.join("settings.toml")).unwrap();
        fs::write(venue.folder.join("market.toml"), &plan.market).unwrap();
        succeeds(init.args(&plan.init_arguments).current_dir(&venue.folder));
        // They outlive host 1.
        fs::copy(venue.directory(1).join("secrets.txt"), venue.secrets()).unwrap();
        for file in fs::read_dir(venue.directory(1).join("staff")).unwrap().flatten() {
            fs::copy(file.path(), venue.folder.join(file.file_name())).unwrap();
        }
        venue.first = Some(venue.config(1));
        venue
    }

    /// The address of a host, also of one that is still to be added.
    pub fn ip(&self, host: u32) -> Ipv4Addr {
        let [high, low] = self.claim.address.port().to_be_bytes();
        Ipv4Addr::new(127, high, low, u8::try_from(host).unwrap())
    }

    /// The directory of a host's files.
    pub fn directory(&self, host: u32) -> PathBuf {
        self.folder.join(host.to_string())
    }

    /// The `node.toml` of a host.
    pub fn config_file(&self, host: u32) -> PathBuf {
        self.directory(host).join("node.toml")
    }

    /// The configuration of a host.
    pub fn config(&self, host: u32) -> Config {
        Config::load(&self.config_file(host)).unwrap()
    }

    /// Adds or replaces keys in the `node.toml` of a host.
    pub fn configure(&self, host: u32, changes: &str) {
        let file = self.config_file(host);
        NodeConfig::read(&file).with(changes).write(&file).unwrap();
    }

    /// Starts the node of a host, and does not wait for it.
    pub fn start_host(&mut self, host: u32) {
        assert!(!self.nodes.contains_key(&host), "host {host} is running");
        let mut command = self.plan.program.as_ref().map_or_else(rialto, Command::new);
        command.arg("run").env(CONFIG_VARIABLE, self.config_file(host));
        crate::checkpoint_often(&mut command);
        self.nodes.insert(host, Running::spawn(&mut command, &self.log(host)).unwrap());
    }

    /// The process of a host's node.
    pub fn node(&mut self, host: u32) -> &mut Running {
        self.nodes.get_mut(&host).expect("the host is running")
    }

    /// Waits until the node of a host serves or follows. Its companions may need longer.
    #[track_caller]
    pub fn await_ready(&mut self, host: u32) {
        self.node(host).await_ready().unwrap();
    }

    /// Kills the node of a host, and waits until its companions have gone with it.
    pub fn kill(&mut self, host: u32) {
        let companions = self.children(host);
        drop(self.nodes.remove(&host).expect("the host is running"));
        for pid in companions {
            eventually("the companions end", || {
                let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten();
                let stats =
                    threads.flat_map(|thread| fs::read_to_string(thread?.path().join("stat")));
                stats.into_iter().all(|stat| stat.contains(") Z "))
            });
        }
    }

    /// Stops the node of a host in order.
    pub fn stop(&mut self, host: u32) {
        self.nodes.remove(&host).expect("the host is running").stop();
    }

    /// Destroys a host with its disk.
    pub fn wipe(&mut self, host: u32) {
        if self.nodes.contains_key(&host) {
            self.kill(host);
        }
        fs::remove_dir_all(self.directory(host)).unwrap();
    }

    /// Sets a host up with `rialto join` and a new token of a running host. Does not start it.
    pub fn join(&self, host: u32) {
        let other = *self.nodes.keys().next().expect("a host is running");
        let token = self.folder.file(&format!("{host}.token"));
        succeeds(
            &mut self.command(other, &["cluster", "token", &host.to_string(), "--token", &token]),
        );
        self.join_with(host, other, token.as_ref());
    }

    fn join_with(&self, host: u32, other: u32, token: &std::path::Path) {
        let address = self.address(other, Endpoint::Cluster);
        eventually("the link listens", || std::net::TcpStream::connect(address).is_ok());
        let mut join = rialto();
        join.args(["join", &address.to_string(), "--token"]).arg(token);
        succeeds(join.arg("--directory").arg(self.directory(host)));
    }

    /// Sends a signal, such as `HUP`, to the node of a host.
    pub fn signal(&self, host: u32, name: &str) {
        signal(self.nodes[&host].id(), name);
    }

    /// Waits until a running host leads and serves.
    #[track_caller]
    pub fn leader(&self) -> u32 {
        wait_for("a host leads", || {
            self.nodes.keys().copied().find(|&host| {
                let is = |name, value| self.counter(host, name) == Some(value);
                is("node.ready", 1)
                    && (self.counter(host, "replica.host").is_none()
                        || is("replica.elected", 1) && is("replica.leader", host.into()))
            })
        })
    }

    /// The running hosts besides the leader.
    pub fn followers(&self) -> Vec<u32> {
        let leader = self.leader();
        self.nodes.keys().copied().filter(|host| *host != leader).collect()
    }

    /// The address of a service of one host.
    pub fn address(&self, host: u32, at: Endpoint) -> SocketAddr {
        self.config(host).venue().unwrap().own(at).into()
    }

    /// The address of OUCH, FIX or API that follows the leader.
    pub fn public(&self, at: Endpoint) -> SocketAddr {
        self.first.as_ref().and_then(Config::venue).unwrap().public(at).into()
    }

    /// `rialto` with these arguments, as an operator of a host runs it.
    pub fn command(&self, host: u32, arguments: &[&str]) -> Command {
        let mut command = rialto();
        command.args(arguments).env(CONFIG_VARIABLE, self.config_file(host));
        command
    }

    /// Runs [`Venue::command`]. Returns whether it succeeded, and its output.
    #[track_caller]
    pub fn run(&self, host: u32, arguments: &[&str]) -> (bool, String) {
        run(&mut self.command(host, arguments))
    }

    /// The file with the secrets of the market's ports.
    pub fn secrets(&self) -> PathBuf {
        self.folder.join("secrets.txt")
    }

    /// The secret of a port.
    pub fn secret(&self, port: &str) -> String {
        secret(&self.secrets(), port).unwrap()
    }

    /// The file with the secret of one of the first staff.
    pub fn staff_secret(&self, name: &str) -> PathBuf {
        self.folder.join(format!("{name}.secret"))
    }

    /// Logs a broker in over OUCH, as soon as a leader lets it. It receives the messages from the
    /// next one on.
    #[track_caller]
    pub fn broker(&self, port: &str) -> Broker {
        let (address, file) = (self.public(Endpoint::OrderEntry), self.secrets());
        let client = wait_for("the broker logs in", || {
            let credentials = credentials(&file, port).unwrap();
            SessionClient::login(address, credentials, SessionId::BLANK, 0, SOON).ok()
        });
        Broker { client, next_ref: 1 }
    }

    /// A counter of a host's node, if that runs.
    pub fn counter(&self, host: u32, name: &str) -> Option<u64> {
        let reader = CounterReader::open(&self.directory(host).join("logs")).ok()?;
        let (_, value) = reader.counters().find(|(known, _)| known == name)?;
        reader.is_running().then_some(value)
    }

    fn log(&self, host: u32) -> PathBuf {
        self.folder.join(format!("{host}.log"))
    }

    /// The log of a host's node and companions, over all their starts.
    pub fn log_text(&self, host: u32) -> String {
        fs::read_to_string(self.log(host)).unwrap_or_default()
    }

    fn children(&self, host: u32) -> Vec<u32> {
        let parent = self.nodes[&host].id().to_string();
        let processes = fs::read_dir("/proc").unwrap().flatten();
        let child = |entry: fs::DirEntry| {
            let stat = fs::read_to_string(entry.path().join("stat")).ok()?;
            let is_child = stat.rsplit_once(") ")?.1.split(' ').nth(1)? == parent;
            entry.file_name().to_str()?.parse().ok().filter(|_| is_child)
        };
        processes.filter_map(child).collect()
    }

    /// Waits until a companion of a host runs, and returns the id of its process.
    #[track_caller]
    pub fn companion(&self, host: u32, program: Program) -> u32 {
        let copy = format!("/companions/{}/node.toml\0", program.name());
        wait_for("the companion runs", || {
            self.children(host).into_iter().find(|pid| {
                let line = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
                line.contains(&copy) && !line.contains("\0confined\0")
            })
        })
    }
}
