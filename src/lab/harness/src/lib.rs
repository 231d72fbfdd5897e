//! Exchanges on this machine, for tests and benches: nodes and the programs beside them are
//! processes of their own, which are gone when they are dropped. All connections stay on the
//! loopback interface.
//!
//! This is the harness of all tests and benches. Tests of the services start an [`Exchange`]. Tests
//! of the package `rialto` start a `Node` at a `Site`, which they can configure, damage and
//! restart. Nothing is shared through a static, because each test may be a process of its own.
//! Items that this documentation does not show serve Rialto's own tests, and are not promised.
#![allow(
    clippy::unwrap_used,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "a harness fails its test by a panic, and tests ignore many results"
)]

#[doc(hidden)]
mod broker;
#[doc(hidden)]
mod cluster;
#[doc(hidden)]
mod command;
#[doc(hidden)]
mod config;
mod market;
#[doc(hidden)]
mod node;
mod port;
#[doc(hidden)]
mod random;
mod running;
#[doc(hidden)]
mod scratch;
#[doc(hidden)]
mod site;
#[doc(hidden)]
mod venue;
mod wait;

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

use clap::Parser;
use rialto_admin::CliError;
use rialto_client::{Credentials, SessionClient};
use rialto_config::secrets::{PortSecrets, load_or_create_cluster_key};
use rialto_protocol::types::{PortName, PortSecret, SessionId};
use rialto_runtime::logging::pass_on;

pub use port::free;
pub use running::Running;
pub use wait::SOON;
#[doc(hidden)]
pub use {
    broker::{Broker, WAYS, immediate, order, price, said},
    cluster::{FAILOVER_MS, QUICK_MS, STEADY_MS, counter},
    command::{Outcome, fails, installed, must_say, prints, python, rialto, run, signal, succeeds},
    config::NodeConfig,
    node::Node,
    port::Port,
    random::Random,
    scratch::Scratch,
    site::{COMPOSITE, CONNECTIONS_MAX, Logs, PLACEMENTS, Setup, Site, Small},
    venue::{Venue, VenuePlan},
    wait::{eventually, wait_for},
};

/// The text of `hwconfig/market-small.toml`.
#[doc(hidden)]
pub const SMALL_MARKET: &str = include_str!("../../../../hwconfig/market-small.toml");

/// What an exchange is to be like.
#[derive(Clone, Debug)]
pub struct Plan {
    /// Where the folder of its files is made: on a disk, because terms must be on one.
    folder: PathBuf,
    is_test: bool,
    /// One node, or the three of a cluster, whose leader has the address for orders.
    pub nodes: u16,
    /// The market file: at first the one in `hwconfig`, in which ALFA has account 1001 and BETA
    /// account 2001.
    pub market: String,
    /// Lines that continue the section `[order_entry]` of each node's configuration. `DIRECTORY`
    /// stands for the folder.
    pub more: String,
}

impl Plan {
    /// For a test. `folder` is the `CARGO_TARGET_TMPDIR` of its package, whose test `site::a_node`
    /// calls [`be_a_node`].
    #[must_use]
    pub fn of_test(folder: &str) -> Self {
        let market = SMALL_MARKET.to_owned();
        Self { folder: folder.into(), is_test: true, nodes: 1, market, more: String::new() }
    }

    /// For a bench, whose accounts have more cash. The node is the program `rialto` beside this
    /// one.
    #[must_use]
    pub fn of_bench() -> Self {
        let plan = Self::of_test("/var/tmp");
        let market = plan.market.replace("\"1000000.00\"", "\"900000000.00\"");
        Self { is_test: false, market, ..plan }
    }
}

/// The nodes of an exchange.
#[derive(Debug)]
pub struct Exchange {
    /// The folder of its files, in which other programs may have theirs.
    pub directory: PathBuf,
    /// Where it takes orders.
    pub order_entry: SocketAddr,
    /// Where the first node takes commands of operators.
    pub admin: SocketAddr,
    is_test: bool,
    hosts: u16,
    /// Dropped before the directories and ports that they use.
    nodes: Vec<Running>,
    logs: Scratch,
    disk: Scratch,
    ports: Vec<Port>,
}

impl Exchange {
    /// Starts the nodes, and waits until brokers can log in.
    ///
    /// # Errors
    /// A file cannot be written, or a node ended; then the error has its log.
    pub fn start(plan: &Plan) -> io::Result<Self> {
        let mut exchange = Self::prepare(plan)?;
        exchange.open()?;
        Ok(exchange)
    }

    /// Writes all files that the nodes need, and starts none yet.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn prepare(plan: &Plan) -> io::Result<Self> {
        let (disk, logs) =
            (Scratch::within(&plan.folder)?, Scratch::within(Path::new("/dev/shm"))?);
        let ports = vec![Port::try_claim()?, Port::try_claim()?];
        let mut exchange = Self {
            directory: disk.to_path_buf(),
            order_entry: ports[0].address,
            admin: ports[1].address,
            is_test: plan.is_test,
            hosts: plan.nodes,
            nodes: Vec::new(),
            logs,
            disk,
            ports,
        };
        fs::write(exchange.path("market.toml"), &plan.market)?;
        load_or_create_cluster_key(&exchange.disk.join("cluster.key")).map_err(io::Error::other)?;
        exchange.configure(&plan.more)?;
        Ok(exchange)
    }

    fn claim(&mut self) -> io::Result<SocketAddr> {
        self.ports.push(Port::try_claim()?);
        Ok(self.ports[self.ports.len() - 1].address)
    }

    fn configure(&mut self, more: &str) -> io::Result<()> {
        let mut members = Vec::new();
        for host in 1..=self.hosts {
            members.push(format!("{{ host = {host}, address = '{}' }}", self.claim()?));
        }
        let members = members.join(", ");
        let more = format!("[order_entry]\n{}", more.replace("DIRECTORY", &self.path("")));
        let feed = SocketAddrV4::new(Ipv4Addr::new(239, 255, 72, 1), self.claim()?.port());
        for host in 1..=self.hosts {
            let admin = if host == 1 { self.admin } else { self.claim()? };
            let control = self.disk.join(format!("control-{host}"));
            let mut config = NodeConfig::new(&self.logs(host), &control)
                .on_loopback(self.order_entry, admin, feed)
                .with(&format!("node = {{ id = {host}, name = 'here' }}\nfeed.ttl = 1"))
                .with(&format!("control.cluster_key_file = '{}'", self.path("cluster.key")));
            // Tests start many nodes.
            if self.is_test {
                config = config.segments(4);
            }
            if self.hosts > 1 {
                config = config.with(&format!(
                    "[cluster]\nelection_ms = {FAILOVER_MS}\nmembers = [{members}]"
                ));
            }
            config.try_with(&more)?.write(&self.config(host))?;
        }
        Ok(())
    }

    /// Starts the nodes that [`Exchange::prepare`] has prepared.
    ///
    /// # Errors
    /// As [`Exchange::start`].
    pub fn open(&mut self) -> io::Result<()> {
        self.nodes = if self.hosts > 1 {
            let files: Vec<_> = (1..=self.hosts).map(|host| self.config(host)).collect();
            cluster::form(&files, |at| self.spawn(u16::try_from(at + 1).unwrap()))?
        } else {
            vec![self.spawn(1)?]
        };
        self.nodes.iter_mut().try_for_each(Running::await_ready)
    }

    fn spawn(&self, host: u16) -> io::Result<Running> {
        let config = self.config(host).display().to_string();
        let (market, secrets) = (self.path("market.toml"), self.path("secrets"));
        let mut arguments = vec!["run", "--config", &config];
        // The first one creates the market.
        if host == 1 {
            arguments.extend(["--market", &market, "--secrets", &secrets]);
        }
        let mut command = if self.is_test {
            let mut command = Command::new(env::current_exe()?);
            command.args(["--exact", "site::a_node", "--nocapture"]);
            command.env(NODE, arguments.join("\n"));
            command
        } else {
            let mut command = beside("rialto")?;
            command.args(arguments);
            command
        };
        Running::spawn(&mut command, &self.disk.join(format!("node-{host}.log")))
    }

    /// Starts a program beside the nodes, with the log `NAME.log`, and waits until it is ready.
    #[doc(hidden)]
    #[track_caller]
    pub fn start_beside(&self, name: &str, command: &mut Command) -> Running {
        Running::start(command, &self.disk.join(format!("{name}.log"))).unwrap()
    }

    /// Logs a broker in over OUCH. It receives the messages from the next one on.
    #[doc(hidden)]
    #[track_caller]
    pub fn broker(&self, port: &str) -> Broker {
        Broker { client: self.log_in(port).unwrap(), next_ref: 1 }
    }

    /// A file of the folder.
    #[must_use]
    pub fn path(&self, name: &str) -> String {
        self.disk.file(name)
    }

    /// The configuration of a node; 1 is the first.
    #[must_use]
    pub fn config(&self, host: u16) -> PathBuf {
        self.directory.join(format!("node-{host}.toml"))
    }

    /// The logs directory of a node.
    #[must_use]
    pub fn logs(&self, host: u16) -> PathBuf {
        self.logs.join(host.to_string())
    }

    /// The process of a node.
    ///
    /// # Panics
    /// If there is no such node.
    pub fn node(&mut self, host: u16) -> &mut Running {
        &mut self.nodes[usize::from(host) - 1]
    }

    /// The secret of a port.
    ///
    /// # Errors
    /// The market has no such port.
    pub fn secret(&self, port: &str) -> io::Result<String> {
        secret(&self.disk.join("secrets"), port)
    }

    /// Carries out an operator's command, such as `day-end`, as `rialto market` does.
    ///
    /// # Errors
    /// The node refuses it.
    pub fn operate(&self, command: &[&str]) -> Result<(), CliError> {
        let (config, secrets) = (self.config(1).display().to_string(), self.path("secrets"));
        let operator = ["--config", &config, "--port", "OPER01", "--secrets", &secrets];
        let words = [&["market"], command, &operator].concat();
        rialto_admin::market::run(&Operator::parse_from(words).market)
    }

    /// Logs a broker in, over OUCH.
    ///
    /// # Errors
    /// The market has no such port, or the node refuses the login.
    pub fn log_in(&self, port: &str) -> io::Result<SessionClient> {
        self.log_in_at(self.order_entry, port)
    }

    /// As [`Exchange::log_in`], at an address that leads to the exchange.
    ///
    /// # Errors
    /// As [`Exchange::log_in`].
    pub fn log_in_at(&self, address: SocketAddr, port: &str) -> io::Result<SessionClient> {
        let credentials = credentials(&self.disk.join("secrets"), port)?;
        SessionClient::login(address, credentials, SessionId::BLANK, 0, SOON)
            .map_err(io::Error::other)
    }
}

/// Has a program write checkpoints in a day as short as a test's.
pub fn checkpoint_often(command: &mut Command) -> &mut Command {
    const VARIABLE: &str = "RIALTO_CHECKPOINT_EVENTS";
    command.env(VARIABLE, env::var(VARIABLE).as_deref().unwrap_or("500"))
}

/// The secret of a port, from the file that `rialto run --secrets` has written.
#[doc(hidden)]
pub fn secret(file: &Path, port: &str) -> io::Result<String> {
    let secrets = PortSecrets::read(file).map_err(io::Error::other)?;
    let secret = PortName::new(port).and_then(|port| secrets.get(port).map(PortSecret::reveal));
    secret.ok_or_else(|| io::Error::other(format!("no secret for {port}")))
}

/// As [`secret`], with the port's name.
#[doc(hidden)]
pub fn credentials(file: &Path, port: &str) -> io::Result<Credentials> {
    Credentials::new(port, &secret(file, port)?).ok_or_else(|| io::Error::other("no valid secret"))
}

/// Starts `rialto run` with `node.toml`, `market.toml`, `secrets` and `log` in `directory`, and
/// waits until it is ready. For a test that writes the first two itself.
#[doc(hidden)]
#[track_caller]
pub fn start_node_in(directory: &Path) -> Running {
    let mut command = rialto();
    command.args([
        "run",
        "--config",
        "node.toml",
        "--market",
        "market.toml",
        "--secrets",
        "secrets",
    ]);
    Running::start(command.current_dir(directory), &directory.join("log")).unwrap()
}

/// An operator's command, as `rialto market` has it.
#[derive(Debug, Parser)]
struct Operator {
    #[command(flatten)]
    market: rialto_admin::market::Args,
}

/// A program of the same build, whose log has the form of this one's.
///
/// # Errors
/// The operating system does not say where this program is.
pub fn beside(program: &str) -> io::Result<Command> {
    let mut command = Command::new(env::current_exe()?.with_file_name(program));
    pass_on(&mut command);
    Ok(command)
}

/// Set for the process of a test that is to be a node, with its arguments, one a line.
const NODE: &str = "RIALTO_SITE_NODE";

/// The node's arguments, as `rialto run` has them.
#[derive(Debug, Parser)]
struct Arguments {
    #[command(flatten)]
    run: rialto_cli::run::Args,
}

/// Runs a node if this process was started to be one. The packages around the node have no `rialto`
/// of their own to test with, but everything that it is made of.
///
/// # Panics
/// If the node fails.
pub fn be_a_node() {
    if let Ok(arguments) = env::var(NODE) {
        let arguments = Arguments::parse_from(arguments.lines());
        rialto_cli::run::run(arguments.run).expect("the node runs until it is killed");
    }
}
