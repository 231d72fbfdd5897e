//! A venue with its FIX gateway, and three sessions of ALFA.

use std::collections::HashMap;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;

use rialto::counters::CounterReader;
use rialto_config::venue::{Endpoint, Program};
use rialto_harness::{Running, SMALL_MARKET, Venue, VenuePlan, connect, eventually, signal};

use crate::Broker;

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

pub(crate) struct FixVenue {
    /// The gateway, if it is no companion.
    separate: Option<Running>,
    /// Where the gateway accepts sessions.
    pub(crate) address: SocketAddr,
    /// The host whose log the gateway reads.
    followed: u32,
    pub(crate) venue: Venue,
}

/// The entries of a sessions file as settings of a venue.
pub(crate) fn in_venue(sessions: &str) -> String {
    sessions.replace("[[session]]", "[[fix.session]]")
}

impl FixVenue {
    pub(crate) fn new() -> Self {
        Self::with("")
    }

    pub(crate) fn with(settings: &str) -> Self {
        let plan = VenuePlan::new(1).only(&[Program::Fix]).settings(&in_venue(SESSIONS));
        let site = Self::start(plan.settings(settings), 1);
        eventually("the gateway listens", || connect(site.address).is_ok());
        site
    }

    /// With a separate gateway, which has only its journals.
    pub(crate) fn separate() -> Self {
        Self::beside(VenuePlan::bare_node(), 1)
    }

    /// With a separate gateway that reads the log of one of three hosts. Host 1 leads.
    pub(crate) fn beside_cluster(followed: u32) -> Self {
        Self::beside(VenuePlan::new(3).only(&[]).settings("cluster.election_ms = 2000"), followed)
    }

    pub(crate) fn beside(plan: VenuePlan, followed: u32) -> Self {
        let mut site = Self::start(plan, followed);
        fs::write(site.venue.path("fix.toml"), SESSIONS).unwrap();
        site.start_gateway();
        site
    }

    fn start(plan: VenuePlan, followed: u32) -> Self {
        let venue = Venue::start(&plan.market([SMALL_MARKET, PORTS].concat()));
        let address = (venue.ip(1), venue.public(Endpoint::Fix).port()).into();
        Self { separate: None, address, followed, venue }
    }

    /// The command that runs a separate gateway, without `--secrets`.
    pub(crate) fn serve_command(&self) -> Command {
        let Self { venue, .. } = self;
        // With that signal ignored, a limit on the size of files acts like a full disk.
        let mut command = Command::new("sh");
        command.args(["-c", "trap '' XFSZ; exec \"$@\"", "-", env!("CARGO_BIN_EXE_rialto-fix")]);
        command.args(["serve", "--listen", &self.address.to_string()]);
        command.args(["--connect", &venue.public(Endpoint::OrderEntry).to_string()]);
        command.arg("--config").arg(venue.config_file(self.followed));
        command.args(["--sessions", &venue.path("fix.toml"), "--state", &venue.path("fix")]);
        command
    }

    pub(crate) fn start_gateway(&mut self) {
        self.start_gateway_by(self.serve_command().arg("--secrets").arg(self.venue.secrets()));
    }

    pub(crate) fn start_gateway_by(&mut self, command: &mut Command) {
        self.separate = Some(self.venue.start_beside("fix", command));
    }

    pub(crate) fn gateway(&mut self) -> &mut Running {
        self.separate.as_mut().unwrap()
    }

    pub(crate) fn kill_gateway(&mut self) {
        drop(self.separate.take().unwrap());
    }

    /// Replaces the sessions, sends SIGHUP, and waits for the gateway's verdict. Returns what has
    /// been logged since the signal.
    pub(crate) fn reload(&self, sessions: &str) -> String {
        let before = self.log().len();
        if let Some(gateway) = &self.separate {
            fs::write(self.venue.path("fix.toml"), sessions).unwrap();
            signal(gateway.id(), "HUP");
        } else {
            self.venue.configure(1, &in_venue(sessions));
            self.venue.signal(1, "HUP");
        }
        eventually("the gateway reloads", || self.log()[before..].contains("the sessions "));
        self.log().split_off(before)
    }

    /// Kills the gateway, and waits until the next one listens.
    pub(crate) fn restart_gateway(&mut self) {
        if self.separate.take().is_some() {
            return self.start_gateway();
        }
        self.venue.restart(1, Program::Fix);
        eventually("the gateway listens", || connect(self.address).is_ok());
    }

    /// The event log that the gateway reads.
    pub(crate) fn events(&self) -> PathBuf {
        self.venue.logs(self.followed).join("events")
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
        self.venue.secret(port)
    }

    /// The gateway's counters.
    pub(crate) fn counters(&self) -> HashMap<String, u64> {
        let reader = CounterReader::open(&self.venue.directory(1).join("fix")).unwrap();
        assert!(reader.is_running());
        reader.counters().collect()
    }

    /// The gateway's log.
    pub(crate) fn log(&self) -> String {
        self.separate.as_ref().map_or_else(|| self.venue.log_text(1), Running::log_text)
    }
}

/// A further entry of the sessions file, for FIX 4.4.
pub(crate) fn session(comp_id: &str, port: &str) -> String {
    format!(
        "[[session]]\ncomp_id = '{comp_id}'\nport = '{port}'\nversion = 'FIX.4.4'\n\
         networks = ['127.0.0.1']\n"
    )
}
