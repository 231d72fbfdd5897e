//! A venue on the loopback interface, made by the real `rialto init` and `rialto join`.
//!
//! Each venue has addresses of its own, `127.A.B.HOST`, so all use the same ports. The programs
//! are those beside `rialto` in Cargo's directory.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpStream};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use rialto_client::SessionClient;
use rialto_config::venue::{Endpoint, Program};
use rialto_config::{CONFIG_VARIABLE, Config};
use rialto_event_store::Reader;
use rialto_protocol::types::command::{CommandHeader, DayStart};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{Date, Nanos, OwnPort, SessionId};
use rialto_runtime::agent::real_time;
use rialto_runtime::counters::CounterReader;
use rialto_runtime::sys::log_memory::remove_with_hot_segments;
use zerocopy::{FromZeros as _, IntoBytes as _};

use crate::http::printed_key;
use crate::plan::{ADD_CARD, CARDS_ENTRY};
use crate::process::{children, companions, is_running};
use crate::{
    Backend, Broker, Caller, NodeConfig, Outcome as _, Port, Running, SOON, Scratch, Transport,
    VenuePlan, credentials, eventually, output, poll, rialto, run, secret, signal, succeeds, tied,
    wait_for,
};

/// Below the ports that other tests claim.
const PORT_BASE: u16 = 19_000;
/// The last byte of the service address.
const SERVICE: u32 = 100;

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
    /// A claimed port, whose number makes the venue's addresses unique.
    claim: Port,
    /// Contains the files of Aeron's media drivers.
    drivers: Option<Scratch>,
}

impl Drop for Venue {
    /// No companion may write while the folder is removed.
    fn drop(&mut self) {
        let running =
            self.nodes.values_mut().filter_map(|it| it.status().is_none().then(|| it.id()));
        let all: Vec<_> = running.flat_map(|node| [vec![node], children(node)].concat()).collect();
        let ids = all.iter().map(u32::to_string);
        let _ended = Command::new("sh").args(["-c", "kill -KILL \"$@\"", "-"]).args(ids).output();
        let _stuck =
            poll("the companions end", || (!all.iter().copied().any(is_running)).then_some(()));
    }
}

impl Venue {
    /// Sets up and starts all hosts. Returns when all are ready and vote, and host 1 leads.
    pub fn start(plan: &VenuePlan) -> Self {
        Self::try_start(plan).unwrap()
    }

    /// As [`Venue::start`], with an error if the programs refuse the plan.
    pub fn try_start(plan: &VenuePlan) -> io::Result<Self> {
        let mut venue = Self::try_prepare(plan)?;
        venue.start_host(1);
        for host in 2..=plan.hosts {
            venue.join_with(host, 1, &venue.directory(1).join(format!("tokens/{host}.token")));
            venue.start_host(host);
        }
        for host in 1..=plan.hosts {
            venue.node(host).await_ready()?;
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
        eventually("the venue's own ports are defined", || plan.is_bare || venue.has_own_ports());
        Ok(venue)
    }

    /// The leader defines them in the order of their names, a moment after it is ready.
    fn has_own_ports(&self) -> bool {
        let Ok(mut log) = Reader::open(&self.logs(1).join("events")) else { return false };
        let (last, mut has) = (OwnPort::Operator.names().last(), false);
        let _read_again = log.read_rare(log.committed(), &mut |record| {
            if let Ok(Event::PortDefined(port)) = Event::parse(record.lines) {
                has |= Some(&port.name) == last;
            }
        });
        has
    }

    /// Runs `rialto init` for host 1, and starts nothing.
    pub fn prepare(plan: &VenuePlan) -> Self {
        Self::try_prepare(plan).unwrap()
    }

    /// As [`Venue::prepare`], with an error in place of the panic.
    pub fn try_prepare(plan: &VenuePlan) -> io::Result<Self> {
        let folder =
            plan.bench.as_deref().map_or_else(|| Ok(Scratch::on_disk()), Scratch::within)?;
        let (nodes, claim) = (BTreeMap::new(), Port::try_claim()?);
        let drivers = (plan.transport == Transport::Aeron).then(Scratch::in_memory);
        let mut venue = Self { nodes, plan: plan.clone(), first: None, folder, claim, drivers };
        fs::write(venue.folder.join("market.toml"), &plan.market)?;
        if plan.is_bare {
            let [entry, admin] = [Endpoint::OrderEntry, Endpoint::Admin].map(|at| venue.public(at));
            let config = NodeConfig::new(&venue.logs(1), &venue.directory(1).join("control"));
            let config = config.on_loopback(entry, admin, venue.feed());
            fs::create_dir(venue.directory(1))?;
            plan.configure(config, venue.feed()).write(&venue.config_file(1))?;
        } else {
            venue.init()?;
        }
        Ok(venue)
    }

    fn init(&mut self) -> io::Result<()> {
        let plan = &self.plan;
        let without = Program::ALL.into_iter().filter(|each| !plan.programs.contains(each));
        let without: Vec<_> = without.map(Program::name).collect();
        let settings = NodeConfig::default().with(&format!("venue.without = {without:?}"));
        plan.configure(settings, self.feed()).write(&self.folder.join("settings.toml"))?;
        let mut init = self.command(1, &["init", "--market", "market.toml", "--directory", "1"]);
        init.args([
            "--settings",
            "settings.toml",
            "--port-base",
            &PORT_BASE.to_string(),
            "--address",
        ]);
        if plan.hosts == 1 {
            init.arg(self.ip(1).to_string());
        } else {
            let hosts: Vec<_> = (1..=plan.hosts).map(|host| self.ip(host).to_string()).collect();
            init.args([&self.ip(SERVICE).to_string(), "--hosts", &hosts.join(",")]);
        }
        init.args(plan.api_firm_arguments()).arg("--unsafe-api-firm");
        output(init.args(&plan.init_arguments).current_dir(&self.folder))?;
        // The secrets must outlive host 1.
        fs::copy(self.directory(1).join("secrets.txt"), self.secrets())?;
        for file in fs::read_dir(self.directory(1).join("staff"))?.flatten() {
            fs::copy(file.path(), self.folder.join(file.file_name()))?;
        }
        self.first = Some(Config::load(&self.config_file(1)).map_err(io::Error::other)?);
        Ok(())
    }

    /// The multicast group of the feed.
    pub fn feed(&self) -> SocketAddrV4 {
        SocketAddrV4::new(Ipv4Addr::new(239, 255, 72, 2), self.claim.address.port())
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

    /// A file in the directory of host 1, as a command's argument.
    pub fn path(&self, name: &str) -> String {
        self.folder.file(&format!("1/{name}"))
    }

    /// The directory of a host's command log and event log.
    pub fn logs(&self, host: u32) -> PathBuf {
        self.directory(host).join("logs")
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
        self.spawn(host, &[]).unwrap();
    }

    /// Hosts that start from now on run this tree's program.
    pub fn upgrade(&mut self) {
        self.plan.program = None;
    }

    /// Starts the node of a host with more arguments, and waits until it is ready.
    pub fn open(&mut self, host: u32, arguments: &[&str]) -> io::Result<()> {
        self.spawn(host, arguments)?.await_ready()
    }

    fn spawn(&mut self, host: u32, arguments: &[&str]) -> io::Result<&mut Running> {
        assert!(!self.nodes.contains_key(&host), "host {host} is running");
        let mut command = self.command(host, &[]);
        if self.plan.bench.is_none() {
            command = self.plan.program.as_ref().map_or(command, Command::new);
            crate::checkpoint_often(&mut command).env(CONFIG_VARIABLE, self.config_file(host));
        }
        command.arg("run").args(arguments).args(&self.plan.run_arguments);
        if self.plan.is_bare && !self.secrets().exists() {
            command
                .args(["--market", &self.folder.file("market.toml"), "--secrets"])
                .arg(self.secrets());
        }
        self.equip(host)?;
        let node = Running::spawn(&mut command, &self.log(host))?;
        Ok(self.nodes.entry(host).or_insert(node))
    }

    /// Gives a host the media driver, the card and the keys that its own machine would have.
    pub fn equip(&self, host: u32) -> io::Result<()> {
        if let Some(own) = self.drivers.as_ref().map(|all| all.file(&host.to_string())) {
            self.configure(host, &format!("cluster.aeron.directory = '{own}'"));
        }
        if self.plan.backend == Backend::Cards {
            output(Command::new("sh").args(["-ec", ADD_CARD, &host.to_string()]))?;
            let device = format!("net_af_packet0,iface=card{host},framecnt=4096");
            self.configure(host, &format!("dpdk.device = '{device}'"));
        }
        for (_, keys) in self.plan.host_settings.iter().filter(|(of, _)| *of == host) {
            self.configure(host, keys);
        }
        Ok(())
    }

    /// Starts a separate service, with the log `NAME.log`, and waits until it is ready.
    #[track_caller]
    pub fn start_beside(&self, name: &str, command: &mut Command) -> Running {
        Running::start(command, &self.folder.join(format!("{name}.log"))).unwrap()
    }

    /// The process id of a host's node.
    pub fn id(&self, host: u32) -> u32 {
        self.nodes[&host].id()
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
        let companions = children(self.id(host));
        drop(self.nodes.remove(&host).expect("the host is running"));
        eventually("the companions end", || !companions.iter().copied().any(is_running));
    }

    /// Stops the node of a host in order.
    pub fn stop(&mut self, host: u32) {
        self.nodes.remove(&host).expect("the host is running").stop();
    }

    /// Ends host 1 by `end`, copies its logs and control files, and starts it again.
    pub fn copy_files(&mut self, end: fn(&mut Self, u32)) {
        self.offline(end, "mkdir copy && cp -a logs control copy");
    }

    /// As [`Venue::copy_files`], but puts the copy back. Unlike `rialto restore`, it tells nobody.
    pub fn restore_files(&mut self, end: fn(&mut Self, u32)) {
        self.offline(end, "rm -r logs control && cp -a copy/* .");
    }

    fn offline(&mut self, end: fn(&mut Self, u32), script: &str) {
        end(self, 1);
        succeeds(Command::new("sh").args(["-c", script]).current_dir(self.directory(1)));
        self.open(1, &[]).unwrap();
    }

    /// Destroys a host with its disk.
    pub fn wipe(&mut self, host: u32) {
        if self.nodes.contains_key(&host) {
            self.kill(host);
        }
        remove_with_hot_segments(&self.directory(host)).unwrap();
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
        eventually("the link listens", || TcpStream::connect(address).is_ok());
        let mut join = if self.plan.bench.is_some() { self.command(host, &[]) } else { rialto() };
        join.args(["join", &address.to_string(), "--token"]).arg(token);
        succeeds(join.arg("--directory").arg(self.directory(host)));
    }

    /// Sends a signal, such as `HUP`, to the node of a host.
    pub fn signal(&self, host: u32, name: &str) {
        signal(self.id(host), name);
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
        self.config(host).venue().unwrap().own_address(at).into()
    }

    /// The address of OUCH, FIX or API that follows the leader.
    pub fn public(&self, at: Endpoint) -> SocketAddr {
        match self.first.as_ref().and_then(Config::venue) {
            _ if (self.plan.backend, at) == (Backend::Cards, Endpoint::OrderEntry) => {
                CARDS_ENTRY.into()
            }
            Some(venue) if self.plan.backend == Backend::Dpdk => venue.own_address(at).into(),
            Some(venue) => venue.public(at).into(),
            None => (self.ip(1), at.port(Some(PORT_BASE))).into(),
        }
    }

    /// `rialto` with these arguments, as an operator of a host runs it.
    pub fn command(&self, host: u32, arguments: &[&str]) -> Command {
        let mut command = match &self.plan.program {
            Some(program) if self.plan.bench.is_some() => tied(program),
            Some(program) if self.plan.is_released => Command::new(program),
            _ => rialto(),
        };
        command.args(arguments).env(CONFIG_VARIABLE, self.config_file(host));
        command.envs(self.plan.environment.iter().cloned());
        command
    }

    /// Runs [`Venue::command`]. Returns whether it succeeded, and its output.
    #[track_caller]
    pub fn run(&self, host: u32, arguments: &[&str]) -> (bool, String) {
        run(&mut self.command(host, arguments))
    }

    /// Runs `rialto market` with these words on the leader's host. It must succeed.
    #[track_caller]
    pub fn operate(&self, words: &[&str]) {
        let mut command = self.command(self.leader(), &[&["market"], words].concat());
        if self.plan.is_bare {
            command.arg("--config").arg(self.config_file(1));
            command.args(["--port", "OPER01", "--secrets"]).arg(self.secrets());
        }
        run(&mut command).must_succeed();
    }

    /// Starts the day of a date that has not come yet, which `rialto market` would refuse.
    pub fn start_date(&self, date: Date) -> io::Result<()> {
        let mut operator =
            self.log_in(self.address(self.leader(), Endpoint::Admin), "OPER01", 0)?;
        let start = DayStart {
            header: CommandHeader::internal::<DayStart>(Nanos::ZERO),
            request: date.number().into(),
            midnight: Date::of(real_time()).midnight(),
            date: date.number(),
            session: date.session(1),
            ..DayStart::new_zeroed()
        };
        operator.send(start.as_bytes()).map_err(io::Error::other)?;
        // The start of a day ends the sessions of the last one.
        eventually("the day starts", || operator.receive(Duration::from_millis(10)).is_err());
        Ok(())
    }

    /// Ends the trading day, and starts the next one.
    #[track_caller]
    pub fn next_day(&self) {
        self.operate(&["day-end"]);
        self.operate(&["day-start"]);
    }

    /// Applies a market file with this text.
    #[track_caller]
    pub fn apply(&self, market: &str) {
        let file = self.folder.file("market.toml");
        fs::write(&file, market).unwrap();
        self.operate(&["apply", "--market", &file]);
    }

    /// A caller of the API with a new key, which these options of `rialto api key` describe.
    pub fn caller(&self, options: &[&str]) -> io::Result<Caller> {
        let printed = output(self.command(1, &["api", "key"]).args(options))?;
        Ok(Caller::new(self.public(Endpoint::Api), Some(printed_key(&printed))))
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
        let address = self.public(Endpoint::OrderEntry);
        let client = wait_for("the broker logs in", || self.log_in(address, port, 0).ok());
        Broker { client: client.into(), next_ref: 1 }
    }

    /// Tries once to log in over OUCH, for the messages from `sequence` on, 0 = from the next one.
    pub fn log_in(&self, at: SocketAddr, port: &str, sequence: u64) -> io::Result<SessionClient> {
        let credentials = credentials(&self.secrets(), port)?;
        SessionClient::login(at, credentials, SessionId::BLANK, sequence, SOON)
            .map_err(io::Error::other)
    }

    /// A counter of a host's node, if that runs.
    pub fn counter(&self, host: u32, name: &str) -> Option<u64> {
        let reader = CounterReader::open(&self.logs(host)).ok()?;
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

    /// Waits until a companion of a host runs, and returns the id of its process.
    #[track_caller]
    pub fn companion(&self, host: u32, program: Program) -> u32 {
        wait_for("the companion runs", || companions(self.id(host)).remove(program.name()))
    }

    /// Kills a companion, and waits until its node has started another. The node's pause before
    /// that doubles each time.
    #[track_caller]
    pub fn restart(&self, host: u32, program: Program) {
        let killed = self.companion(host, program);
        signal(killed, "KILL");
        eventually("the companion runs again", || self.companion(host, program) != killed);
    }

    /// Pauses a companion of host 1 during `meanwhile`, and until its node has seen its lag.
    /// It needs [`keep_users_deadlines`](crate::keep_users_deadlines).
    pub fn hold_back<T>(&self, program: Program, meanwhile: impl FnOnce() -> T) -> T {
        let (id, name) = (self.companion(1, program), program.name());
        let lag = || self.counter(1, &format!("reader.{name}.lag_ms"));
        let file = self.directory(1).join(name).join("lags");
        eventually("it keeps up", || file.exists() && lag() < Some(1_000));
        crate::process::suspend(id);
        let result = meanwhile();
        eventually("the node sees its lag", || lag() > Some(2_000));
        signal(id, "CONT");
        result
    }
}
