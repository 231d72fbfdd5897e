//! A node and a FIX gateway as child processes, which end with the bench.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::{fs, io};

use rialto::client::SessionClient;
use rialto_site::{Exchange, Plan, Running, beside};

use super::{GATEWAY, relay};

pub(super) struct Site {
    pub(super) gateway: Running,
    /// Where the gateway accepts sessions.
    pub(super) fix: SocketAddr,
    pub(super) exchange: Exchange,
}

/// The `CompID` of the session with this index.
pub(super) fn comp_id(index: u16) -> String {
    format!("BROKER{index}")
}

/// The port of the session with this index.
pub(super) fn port(index: u16) -> String {
    format!("FIX{index:03}")
}

/// The port whose connection goes through the relay.
const RELAYED: &str = "RELAY1";

impl Site {
    /// Configures sessions 1 to `sessions` for throughput, and session 0 for latency.
    pub(super) fn start(sessions: u16, spins: bool) -> io::Result<Self> {
        let mut plan = Plan::of_bench();
        // Writing to a String cannot fail.
        let _ = write!(
            plan.market,
            "\n[[port]]\nname = \"{RELAYED}\"\nfirm = \"BETA\"\nkind = \"order_entry\"\n\
             default_account = 2001\n"
        );
        let mut brokers = String::new();
        for index in 0..=sessions {
            let (port, comp_id) = (port(index), comp_id(index));
            let _ = write!(
                plan.market,
                "\n[[port]]\nname = \"{port}\"\nfirm = \"ALFA\"\nkind = \"order_entry\"\n\
                 default_account = 1001\ndisconnect = \"keep\"\n"
            );
            let _ = write!(
                brokers,
                "[[session]]\ncomp_id = \"{comp_id}\"\nport = \"{port}\"\n\
                 version = \"FIX.4.4\"\nnetworks = [\"127.0.0.1\"]\n"
            );
        }
        let exchange = Exchange::start(&plan)?;
        fs::write(exchange.path("fix.toml"), brokers)?;
        let mut command = beside(GATEWAY)?;
        command.args([
            "serve",
            "--listen",
            "127.0.0.1:0",
            "--sessions",
            &exchange.path("fix.toml"),
        ]);
        command.arg("--config").arg(exchange.config(1));
        command.args(["--connect", &exchange.order_entry.to_string()]);
        command.args(["--secrets", &exchange.path("secrets")]).args(spins.then_some("--spin"));
        let gateway = Running::start(&mut command, Path::new(&exchange.path("fix.log")))?;
        Ok(Self { fix: gateway.address()?, gateway, exchange })
    }

    /// An OUCH session through the relay.
    pub(super) fn relayed(&self) -> io::Result<SessionClient> {
        self.exchange.log_in_at(relay::start(self.exchange.order_entry)?, RELAYED)
    }
}
