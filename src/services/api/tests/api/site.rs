//! A venue with its API server, and two callers of account 1001.

use std::net::SocketAddr;

use rialto_config::venue::{Endpoint, Program};
use rialto_harness::{
    Broker, Caller, Running, Venue, VenuePlan, checkpoint_often, eventually, prints,
};
use serde_json::{Value, json};

use crate::trading::order;

pub(crate) struct ApiVenue {
    /// The server, if it is no companion.
    pub(crate) separate: Option<Running>,
    /// Where the API serves.
    pub(crate) address: SocketAddr,
    /// The first may trade, the second may only read.
    pub(crate) trader: Caller,
    pub(crate) reader: Caller,
    pub(crate) venue: Venue,
}

/// Hosts that run only the API server, without a rate limit.
pub(crate) fn plan(hosts: u32) -> VenuePlan {
    VenuePlan::new(hosts).only(&[Program::Api]).settings("api.rate = 0")
}

impl ApiVenue {
    pub(crate) fn new() -> Self {
        Self::start(&plan(1))
    }

    pub(crate) fn with(settings: &str) -> Self {
        Self::start(&plan(1).settings(settings))
    }

    pub(crate) fn of_market(market: &str) -> Self {
        Self::start(&plan(1).market(market))
    }

    pub(crate) fn start(plan: &VenuePlan) -> Self {
        let site = Self::with_keys(Venue::start(plan), &[]);
        site.await_trading();
        eventually("the keys are known", || site.reader.get("/v1/account").status == 200);
        site
    }

    /// With a separate server, which has a keys file.
    pub(crate) fn separate(plan: &VenuePlan) -> Self {
        let venue = Venue::start(plan);
        let keys = venue.path("keys.toml");
        let mut site = Self::with_keys(venue, &["--keys", &keys]);
        site.serve(1, site.venue.public(Endpoint::OrderEntry));
        site
    }

    fn with_keys(venue: Venue, options: &[&str]) -> Self {
        let address = SocketAddr::from((venue.ip(1), venue.public(Endpoint::Api).port()));
        let [trader, reader] = ["trade", "read"].map(|scope| {
            let key = ["--account=1001", "--network=127.0.0.0/8", "--scope", scope];
            Caller { address, ..venue.caller(&[&key, options].concat()).unwrap() }
        });
        Self { separate: None, address, trader, reader, venue }
    }

    /// Replaces the separate server by one that reads the log of this host.
    pub(crate) fn serve(&mut self, host: u32, order_entry: SocketAddr) {
        self.separate = None;
        let venue = &self.venue;
        let mut command = venue.command(host, &["api", "serve", "--user=ALFA01", "--rate=0"]);
        command.args([format!("--listen={}", self.address), format!("--connect={order_entry}")]);
        command.args(["--sign-in=1001", "--keys", &venue.path("keys.toml")]);
        command.arg("--config").arg(venue.config_file(host)).arg("--secrets").arg(venue.secrets());
        self.separate = Some(venue.start_beside("api", checkpoint_often(&mut command)));
        self.await_trading();
    }

    /// A caller without a key.
    pub(crate) fn anybody(&self) -> Caller {
        Caller::new(self.address, None)
    }

    /// A caller with a new key that may trade for this account.
    pub(crate) fn customer(&self, account: &str) -> Caller {
        let caller = self.venue.caller(&["--scope=trade", "--account", account]).unwrap();
        // An account of another firm is not found.
        eventually("the key is known", || [200, 404].contains(&caller.get("/v1/account").status));
        caller
    }

    /// A link that signs a browser in.
    pub(crate) fn link(&self) -> String {
        let new = || prints(&mut self.venue.command(1, &["api", "link", "--account=1001"]));
        self.separate.as_ref().map_or_else(new, |api| api.ready().to_owned()).trim().to_owned()
    }

    /// Kills the server, and waits until the next one trades.
    pub(crate) fn restart_api(&mut self) {
        if self.separate.is_some() {
            self.serve(1, self.venue.public(Endpoint::OrderEntry));
        } else if self.venue.counter(1, "companion.api.restarts") < Some(3) {
            self.venue.restart(1, Program::Api);
        } else {
            // This node would wait longer and longer.
            self.venue.kill(1);
            self.venue.start_host(1);
        }
        self.await_trading();
    }

    /// The log that has the server's lines.
    pub(crate) fn log(&self) -> String {
        self.separate.as_ref().map_or_else(|| self.venue.log_text(1), Running::log_text)
    }

    pub(crate) fn await_trading(&self) {
        self.trader.await_trading().unwrap();
    }

    /// Enters an order that must be accepted, and returns its path.
    #[track_caller]
    pub(crate) fn enter(&self, order: &Value) -> String {
        let placed = self.trader.post("/v1/order", order);
        assert_eq!(placed.status, 201, "{placed:?}");
        placed.headers["location"].clone()
    }

    /// Has the account trade one share of ACME with itself.
    pub(crate) fn trades_at(&self, price: &str) {
        for side in ["SELL", "BUY"] {
            self.enter(&order(side, "1", price));
        }
    }

    /// Ends the day, and waits until the API trades in the next one.
    pub(crate) fn next_day(&self, between: impl FnOnce(&Venue)) {
        let status = || self.anybody().get("/v1/status").json;
        let session = status()["session"].clone();
        self.venue.operate(&["day-end"]);
        eventually("the session ends", || status()["trading"] == false);
        between(&self.venue);
        self.venue.operate(&["day-start"]);
        eventually("the day begins", || status()["session"] != session);
        self.await_trading();
    }

    /// Has BETA offer 60 ACME at 25.00 over OUCH, and waits until the API shows the offer.
    pub(crate) fn beta_offers(&self) -> Broker {
        let mut beta = self.venue.broker("BETA01");
        beta.sells(60, "ACME", "25.00");
        self.await_book("asks", &json!([["25.00", "60"]]));
        beta
    }

    /// Waits until a side of ACME's book has these levels.
    pub(crate) fn await_book(&self, side: &str, levels: &Value) {
        let path = "/v1/marketdata/orderBook/L2?symbol=ACME";
        eventually("the book changes", || self.anybody().get(path).json[side] == *levels);
    }
}
