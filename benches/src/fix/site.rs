//! A node and a gateway beside it, as processes of their own, which end with the bench.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::{fs, io};

use rialto_client::SessionClient;
use rialto_site::{Exchange, Plan, Running, beside};

use super::relay;

pub(super) struct Site {
    pub(super) gateway: Running,
    /// Where the gateway accepts sessions.
    pub(super) fix: SocketAddr,
    pub(super) exchange: Exchange,
}

/// The `CompID` of the session at this place.
pub(super) fn comp_id(place: u16) -> String {
    format!("BROKER{place}")
}

/// The port of the session at this place.
pub(super) fn port(place: u16) -> String {
    format!("FIX{place:03}")
}

/// The port whose connection goes through the relay.
const RELAYED: &str = "RELAY1";

impl Site {
    /// With one session more than this number.
    pub(super) fn start(sessions: u16, spins: bool) -> io::Result<Self> {
        let mut plan = Plan::of_bench();
        // Writing to a String cannot fail.
        let _ = write!(
            plan.market,
            "\n[[port]]\nname = \"{RELAYED}\"\nfirm = \"BETA\"\nkind = \"order_entry\"\n\
             default_account = 2001\n"
        );
        let mut brokers = String::new();
        for place in 0..=sessions {
            let (port, comp_id) = (port(place), comp_id(place));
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
        let mut command = beside("rialto-fix")?;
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

    /// A session over OUCH whose bytes another program passes on.
    pub(super) fn relayed(&self) -> io::Result<SessionClient> {
        self.exchange.log_in_at(relay::start(self.exchange.order_entry)?, RELAYED)
    }
}
