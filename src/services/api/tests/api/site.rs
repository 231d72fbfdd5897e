//! An exchange with its public interface: a node and `rialto-api` as processes of their own, which
//! are gone when it is dropped.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;

use rialto_site::{
    Broker, Exchange, Plan, Running, SMALL_MARKET, checkpoint_often, eventually, prints,
};
use serde_json::{Value, json};

use crate::caller::Caller;
use crate::trading::order;

pub(crate) struct Site {
    pub(crate) api: Running,
    /// Where the API serves.
    pub(crate) address: SocketAddr,
    /// The link that signs a browser in.
    pub(crate) link: String,
    /// Keys of account 1001: the first may trade, the second may look.
    pub(crate) trader: Caller,
    pub(crate) reader: Caller,
    pub(crate) exchange: Exchange,
}

impl Site {
    /// With these arguments for the API besides the usual ones.
    pub(crate) fn new(arguments: &[&str]) -> Self {
        Self::of_market(SMALL_MARKET, arguments)
    }

    /// With this market file.
    pub(crate) fn of_market(market: &str, arguments: &[&str]) -> Self {
        Self::of_nodes(1, market, arguments)
    }

    /// With a cluster of three nodes, whose leader has the address for orders. The API reads the
    /// log of the second node.
    pub(crate) fn of_cluster() -> Self {
        Self::of_nodes(3, SMALL_MARKET, &["--rate", "0"])
    }

    fn of_nodes(nodes: u16, market: &str, arguments: &[&str]) -> Self {
        let mut plan = Plan::of_test(env!("CARGO_TARGET_TMPDIR"));
        (plan.nodes, plan.market) = (nodes, market.to_owned());
        let exchange = Exchange::start(&plan).unwrap();
        let followed = exchange.config(if nodes == 1 { 1 } else { 2 });
        fs::copy(followed, exchange.path("node.toml")).unwrap();
        let [trader, reader] = ["trade", "read"].map(|scope| make_key(&exchange, "1001", scope));
        let api = start_api(&exchange, arguments);
        let (address, link) = (api.address().unwrap(), api.ready().to_owned());
        let [trader, reader] = [trader, reader].map(|key| Caller::new(address, Some(key)));
        let site = Self { api, address, link, trader, reader, exchange };
        site.await_trading();
        site
    }

    /// A caller without a key.
    pub(crate) fn anybody(&self) -> Caller {
        Caller::new(self.address, None)
    }

    /// A caller with a new key that may trade for this account.
    pub(crate) fn customer(&self, account: &str) -> Caller {
        let caller = Caller::new(self.address, Some(make_key(&self.exchange, account, "trade")));
        // An account of another firm is not found.
        eventually("the key is known", || [200, 404].contains(&caller.get("/v1/account").status));
        caller
    }

    /// Kills the API and starts it again, at another address.
    pub(crate) fn restart_api(&mut self) {
        self.api.kill();
        self.api = start_api(&self.exchange, &["--rate", "0"]);
        self.address = self.api.address().unwrap();
        self.trader.address = self.address;
        self.reader.address = self.address;
        self.await_trading();
    }

    /// Has the API read the log of another node.
    pub(crate) fn follow_node(&mut self, host: u16) {
        fs::copy(self.exchange.config(host), self.exchange.path("node.toml")).unwrap();
        self.restart_api();
    }

    /// Logs of the first node.
    pub(crate) fn logs(&self) -> PathBuf {
        self.exchange.logs(1)
    }

    /// Waits until the API has a session with the exchange.
    pub(crate) fn await_trading(&self) {
        eventually("the API trades", || self.anybody().get("/v1/status").json["trading"] == true);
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
    pub(crate) fn next_day(&self, between: impl FnOnce(&Exchange)) {
        let status = || self.anybody().get("/v1/status").json;
        let session = status()["session"].clone();
        self.exchange.operate(&["day-end"]).unwrap();
        eventually("the session ends", || status()["trading"] == false);
        between(&self.exchange);
        self.exchange.operate(&["day-start"]).unwrap();
        eventually("the day begins", || status()["session"] != session);
        self.await_trading();
    }

    /// Waits until the API, which has executed itself again, trades at its new address.
    pub(crate) fn await_new_run(&mut self) {
        let ready = self.api.await_line("ready");
        self.address = ready.split('/').nth(2).unwrap().parse().unwrap();
        (self.trader.address, self.reader.address) = (self.address, self.address);
        self.await_trading();
    }

    /// Has BETA offer 60 ACME at 25.00 over OUCH, and waits until the API shows the offer.
    pub(crate) fn beta_offers(&self) -> Broker {
        let mut beta = self.exchange.broker("BETA01");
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

fn start_api(exchange: &Exchange, arguments: &[&str]) -> Running {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-api"));
    command.args(["serve", "--listen", "127.0.0.1:0", "--user", "ALFA01", "--sign-in", "1001"]);
    command.args(["--connect", &exchange.order_entry.to_string()]);
    for (name, file) in
        [("--config", "node.toml"), ("--secrets", "secrets"), ("--keys", "keys.toml")]
    {
        command.args([name, &exchange.path(file)]);
    }
    exchange.start_beside("api", checkpoint_often(command.args(arguments)))
}

/// A new key's id and secret.
fn make_key(exchange: &Exchange, account: &str, scope: &str) -> (String, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-api"));
    command.args(["key", "--account", account, "--network", "127.0.0.0/8", "--scope", scope]);
    printed_key(&prints(command.args(["--keys", &exchange.path("keys.toml")])))
}

/// The id and the secret that `rialto api key` has printed.
pub(crate) fn printed_key(text: &str) -> (String, String) {
    let words: Vec<_> = text.split_whitespace().collect();
    let &["id", id, "secret", secret] = &words[..] else { panic!("{text}") };
    (id.to_owned(), secret.to_owned())
}

/// No test: it is the process of a node where the environment says so.
#[test]
fn a_node() {
    rialto_site::be_a_node();
}
