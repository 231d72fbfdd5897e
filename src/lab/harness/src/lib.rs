//! Exchanges on this machine, for tests and benches: nodes and the programs beside them are
//! processes of their own, which are gone when they are dropped. All connections stay on the
//! loopback interface.

mod running;

use std::fs;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};
use std::{env, process, thread};

use clap::Parser;
use rialto_admin::CliError;
use rialto_client::{Credentials, SessionClient};
use rialto_config::secrets::{PortSecrets, load_or_create_cluster_key};
use rialto_protocol::types::{PortName, PortSecret, SessionId};
use rialto_runtime::counters::CounterReader;
use rialto_runtime::logging::pass_on;

pub use running::Running;

/// Longer than any answer takes where all is well.
pub const SOON: Duration = Duration::from_secs(30);
/// Interval at which a state is looked at that is waited for.
const LOOK: Duration = Duration::from_millis(10);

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
        let market = include_str!("../../../../hwconfig/market-small.toml").to_owned();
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
    logs: PathBuf,
    is_test: bool,
    hosts: u16,
    nodes: Vec<Running>,
}

impl Drop for Exchange {
    fn drop(&mut self) {
        self.nodes.clear();
        let _left_behind = fs::remove_dir_all(&self.directory);
        let _left_behind = fs::remove_dir_all(&self.logs);
    }
}

/// An address of this host that the system gives out once, so that it stays free until somebody
/// listens there.
///
/// # Errors
/// The operating system has none.
pub fn free() -> io::Result<SocketAddr> {
    TcpListener::bind("127.0.0.1:0")?.local_addr()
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
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let name = format!("rialto-site-{}-{number}", process::id());
        let (directory, logs) = (plan.folder.join(&name), Path::new("/dev/shm").join(&name));
        fs::create_dir_all(&directory)?;
        let (order_entry, admin, hosts) = (free()?, free()?, plan.nodes);
        let Plan { is_test, .. } = *plan;
        let exchange =
            Self { directory, order_entry, admin, logs, is_test, hosts, nodes: Vec::new() };
        fs::write(exchange.path("market.toml"), &plan.market)?;
        load_or_create_cluster_key(Path::new(&exchange.path("cluster.key")))
            .map_err(io::Error::other)?;
        exchange.configure(&plan.more)?;
        Ok(exchange)
    }

    fn configure(&self, more: &str) -> io::Result<()> {
        let mut members = Vec::new();
        for host in 1..=self.hosts {
            members.push(format!("{{ host = {host}, address = \"{}\" }}", free()?));
        }
        let members = members.join(", ");
        let cluster = format!("[cluster]\nelection_ms = 250\nmembers = [{members}]\n");
        let more = more.replace("DIRECTORY", &self.path(""));
        let (order_entry, feed) = (self.order_entry, free()?.port());
        for host in 1..=self.hosts {
            let config = format!(
                "[node]\nid = {host}\nname = \"here\"\nhost_checks = \"off\"\n\
                 [logs]\ndirectory = \"{}\"\n{}\
                 [control]\ndirectory = \"{}\"\ncluster_key_file = \"{}\"\n\
                 [feed]\ngroup = \"239.255.72.1:{feed}\"\nsource = \"127.0.0.1\"\nttl = 1\n\
                 [admin]\nlisten = \"{}\"\n{}\
                 [order_entry]\nbackend = \"kernel\"\nlisten = \"{order_entry}\"\n\
                 allow = [\"127.0.0.0/8\"]\n{more}",
                self.logs(host).display(),
                // Tests start many nodes.
                if self.is_test { "command_segment_mib = 4\nevent_segment_mib = 4\n" } else { "" },
                self.path(&format!("control-{host}")),
                self.path("cluster.key"),
                if host == 1 { self.admin } else { free()? },
                if self.hosts > 1 { &cluster } else { "" },
            );
            fs::write(self.config(host), config)?;
        }
        Ok(())
    }

    /// Starts the nodes that [`Exchange::prepare`] has prepared.
    ///
    /// # Errors
    /// As [`Exchange::start`].
    pub fn open(&mut self) -> io::Result<()> {
        for host in 1..=self.hosts {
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
            let log = self.path(&format!("node-{host}.log"));
            self.nodes.push(Running::spawn(&mut command, Path::new(&log))?);
        }
        self.nodes.iter_mut().try_for_each(Running::await_ready)?;
        if self.hosts > 1 { self.await_voters() } else { Ok(()) }
    }

    /// Waits until every node of a cluster votes. Until then the others may need the one that a
    /// test kills.
    fn await_voters(&self) -> io::Result<()> {
        let knows_all = |host| -> io::Result<bool> {
            let counters = CounterReader::open(&self.logs(host)).map_err(io::Error::other)?;
            let mut counters = counters.counters();
            Ok(counters.any(|counter| counter == ("replica.voters".to_owned(), self.hosts.into())))
        };
        let begun = Instant::now();
        for host in 1..=self.hosts {
            while !knows_all(host)? {
                if begun.elapsed() > SOON {
                    return Err(io::Error::other("not all nodes of the cluster vote"));
                }
                thread::sleep(LOOK);
            }
        }
        Ok(())
    }

    /// A file of the folder.
    #[must_use]
    pub fn path(&self, name: &str) -> String {
        self.directory.join(name).display().to_string()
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
        let secrets =
            PortSecrets::read(Path::new(&self.path("secrets"))).map_err(io::Error::other)?;
        let secret = PortName::new(port).and_then(|port| secrets.get(port).map(PortSecret::reveal));
        secret.ok_or_else(|| io::Error::other(format!("no secret for {port}")))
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
        let credentials = Credentials::new(port, &self.secret(port)?);
        let credentials = credentials.ok_or_else(|| io::Error::other("no valid secret"))?;
        SessionClient::login(address, credentials, SessionId::BLANK, 0, SOON)
            .map_err(io::Error::other)
    }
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
