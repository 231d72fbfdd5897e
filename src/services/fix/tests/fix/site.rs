//! An exchange with its FIX gateway: a node, or a cluster, and `rialto-fix` as processes of their
//! own, which are gone when it is dropped.

use std::collections::HashMap;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;

use rialto::counters::CounterReader;
use rialto_site::{Exchange, Plan, Port, Running, eventually, signal};

use crate::broker::Broker;
use crate::log::leader;

/// Further ports for the market: ALFA's account 1001 trades here over FIX, BETA's by OUCH.
const PORTS: &str = "
[[port]]
name = \"ALFA02\"
firm = \"ALFA\"
kind = \"order_entry\"
disconnect = \"keep\"
default_account = 1001

[[port]]
name = \"ALFACC\"
firm = \"ALFA\"
kind = \"drop_copy\"

[[port]]
name = \"ALFA03\"
firm = \"ALFA\"
kind = \"order_entry\"
disconnect = \"cancel\"
grace_ms = 100
default_account = 1001
";
/// The sessions of the gateway.
pub(crate) const SESSIONS: &str = "
[[session]]
comp_id = \"ALFA\"
port = \"ALFA01\"
version = \"FIX.4.4\"
networks = [\"127.0.0.1\"]

[[session]]
comp_id = \"ALFA50\"
port = \"ALFA02\"
version = \"FIX.5.0SP2\"
networks = [\"127.0.0.1\"]

[[session]]
comp_id = \"COPIES\"
port = \"ALFACC\"
version = \"FIX.4.4\"
networks = [\"127.0.0.1\"]
";

pub(crate) struct Site {
    gateway: Option<Running>,
    /// Where the gateway accepts sessions.
    pub(crate) address: SocketAddr,
    /// The node whose log the gateway reads.
    followed: u16,
    arguments: Vec<String>,
    pub(crate) exchange: Exchange,
    _port: Port,
}

impl Site {
    pub(crate) fn new() -> Self {
        Self::with(&[])
    }

    /// With these arguments for the gateway besides the usual ones. `DIRECTORY` in them is the
    /// site's.
    pub(crate) fn with(arguments: &[&str]) -> Self {
        Self::of_nodes(1, arguments)
    }

    /// With a cluster of three nodes, whose leader has the address for orders. The gateway reads
    /// the log of a follower. Returns the leader, too.
    pub(crate) fn of_cluster() -> (Self, u16) {
        let mut site = Self::of_nodes(3, &[]);
        let leader = leader(&site.events());
        if leader == site.followed {
            site.followed = 3;
            site.restart_gateway();
        }
        (site, leader)
    }

    /// Has the gateway read the log of another node.
    pub(crate) fn follow_node(&mut self, host: u16) {
        self.followed = host;
        self.restart_gateway();
    }

    fn of_nodes(nodes: u16, arguments: &[&str]) -> Self {
        let mut plan = Plan::of_test(env!("CARGO_TARGET_TMPDIR"));
        plan.nodes = nodes;
        plan.market += PORTS;
        let exchange = Exchange::start(&plan).unwrap();
        fs::write(exchange.path("fix.toml"), SESSIONS).unwrap();
        let place = exchange.path("");
        let arguments = arguments.iter().map(|argument| argument.replace("DIRECTORY", &place));
        let port = Port::claim();
        let mut site = Self {
            gateway: None,
            address: port.address,
            followed: if nodes == 1 { 1 } else { 2 },
            arguments: arguments.collect(),
            exchange,
            _port: port,
        };
        site.start_gateway();
        site
    }

    /// The command that runs the gateway, without `--secrets`.
    pub(crate) fn serve_command(&self) -> Command {
        let Self { exchange, .. } = self;
        // With that signal ignored, a limit on the size of files acts like a full disk.
        let mut command = Command::new("sh");
        command.args(["-c", "trap '' XFSZ; exec \"$@\"", "-", env!("CARGO_BIN_EXE_rialto-fix")]);
        command.args(["serve", "--listen", &self.address.to_string()]);
        command.args(["--connect", &exchange.order_entry.to_string()]);
        command.arg("--config").arg(exchange.config(self.followed));
        command.args(["--sessions", &exchange.path("fix.toml"), "--state", &exchange.path("fix")]);
        command.args(&self.arguments);
        command
    }

    pub(crate) fn start_gateway(&mut self) {
        self.start_gateway_by(
            self.serve_command().args(["--secrets", &self.exchange.path("secrets")]),
        );
    }

    pub(crate) fn start_gateway_by(&mut self, command: &mut Command) {
        self.gateway = Some(self.exchange.start_beside("fix", command));
    }

    pub(crate) fn gateway(&mut self) -> &mut Running {
        self.gateway.as_mut().unwrap()
    }

    /// Writes the sessions file, sends SIGHUP, and waits for the verdict on the file. Returns what
    /// the gateway has logged since the signal.
    pub(crate) fn reload(&mut self, sessions: &str) -> String {
        fs::write(self.exchange.path("fix.toml"), sessions).unwrap();
        let before = self.log().len();
        signal(self.gateway().id(), "HUP");
        eventually("the gateway reloads", || self.log()[before..].contains("the sessions "));
        self.log().split_off(before)
    }

    pub(crate) fn kill_gateway(&mut self) {
        self.gateway = None;
    }

    /// Kills the gateway and starts it again, at the same address.
    pub(crate) fn restart_gateway(&mut self) {
        self.kill_gateway();
        self.start_gateway();
    }

    /// The event log that the gateway reads.
    pub(crate) fn events(&self) -> PathBuf {
        self.exchange.logs(self.followed).join("events")
    }

    /// ALFA, over FIX 4.4.
    pub(crate) fn alfa(&self) -> Broker {
        Broker::log_on(self.address, "FIX.4.4", "ALFA", &self.secret("ALFA01"))
    }

    /// The same firm over FIX 5.0 SP2, with another port.
    pub(crate) fn alfa50(&self) -> Broker {
        Broker::log_on(self.address, "FIXT.1.1", "ALFA50", &self.secret("ALFA02"))
    }

    /// The firm's drop copy, over FIX 4.4.
    pub(crate) fn copies(&self) -> Broker {
        Broker::log_on(self.address, "FIX.4.4", "COPIES", &self.secret("ALFACC"))
    }

    pub(crate) fn secret(&self, port: &str) -> String {
        self.exchange.secret(port).unwrap()
    }

    /// What the gateway has counted.
    pub(crate) fn counters(&self) -> HashMap<String, u64> {
        let reader = CounterReader::open(&self.exchange.directory.join("fix")).unwrap();
        assert!(reader.is_running());
        reader.counters().collect()
    }

    /// What the gateway has logged.
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.exchange.path("fix.log")).unwrap()
    }
}

/// A further entry of the sessions file, for FIX 4.4.
pub(crate) fn session(comp_id: &str, port: &str) -> String {
    format!(
        "[[session]]\ncomp_id = '{comp_id}'\nport = '{port}'\nversion = 'FIX.4.4'\n\
         networks = ['127.0.0.1']\n"
    )
}

/// No test: it is the process of a node where the environment says so.
#[test]
fn a_node() {
    rialto_site::be_a_node();
}
