//! An exchange with its FIX gateway: a node, or a cluster, and `rialto-fix` as processes of their
//! own, which are gone when it is dropped.

use std::collections::HashMap;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;

use rialto::counters::CounterReader;
use rialto_site::{Exchange, Plan, Port, Running};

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
";
/// The sessions of the gateway.
const SESSIONS: &str = "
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

    pub(crate) fn start_gateway(&mut self) {
        let Self { exchange, .. } = self;
        let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-fix"));
        command.args(["serve", "--listen", &self.address.to_string()]);
        command.args(["--connect", &exchange.order_entry.to_string()]);
        command.arg("--config").arg(exchange.config(self.followed));
        for (name, file) in
            [("--secrets", "secrets"), ("--sessions", "fix.toml"), ("--state", "fix")]
        {
            command.args([name, &exchange.path(file)]);
        }
        self.gateway = Some(exchange.start_beside("fix", command.args(&self.arguments)));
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

/// No test: it is the process of a node where the environment says so.
#[test]
fn a_node() {
    rialto_site::be_a_node();
}
