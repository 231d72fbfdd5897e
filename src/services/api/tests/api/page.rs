//! The web page in a browser. `hwconfig/setup.sh test` installs what its checks need.

use std::fs;
use std::net::Ipv4Addr;
use std::process::Command;

use rialto::client::{FeedItem, FeedOrder, FeedSocket};
use rialto::types::{Price, Quantity, Side, Symbol, TimeInForce, UserRefNum};
use rialto::wire::itch::AddOrder;
use rialto::wire::ouch::{Enter, Options};
use serde_json::json;
use zerocopy::FromBytes as _;

use crate::caller::{SOON, pause};
use crate::site::Site;

/// Runs a script of `tests/page/package.json`.
fn npm_run(script: &str, environment: &[(&str, &str)]) {
    let mut npm = Command::new("npm");
    npm.args(["run", "--silent", script]).envs(environment.iter().copied());
    npm.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/page"));
    let output = npm.output().expect("hwconfig/setup.sh test installs npm");
    let text = [output.stdout, output.stderr].concat();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&text));
}

#[test]
fn the_page_passes_its_own_checks() {
    npm_run("test", &[]);
}

#[test]
fn an_order_of_the_page_trades_and_is_in_the_feed() {
    let site = Site::new(&["--rate", "0"]);
    let config = fs::read_to_string(site.exchange.path("node.toml")).unwrap();
    let config: toml::Table = config.parse().unwrap();
    let group = config["feed"]["group"].as_str().unwrap().parse().unwrap();
    let mut feed = FeedSocket::join(group, Ipv4Addr::LOCALHOST).unwrap();
    let symbol = Symbol::new("ACME").unwrap();
    let (quantity, price) = (Quantity(60), Price(250_000));
    let sale = Enter::new(UserRefNum(1), Side::Sell, quantity, symbol, price, TimeInForce::Day);
    let mut beta = site.beta();
    beta.enter(&sale, &Options::default()).unwrap();
    beta.flush().unwrap();
    let book = || site.anybody().get("/v1/marketdata/orderBook/L2?symbol=ACME").json;
    while book()["asks"] != json!([["25.00", "60"]]) {
        pause();
    }

    npm_run("live", &[("RIALTO_PAGE", &site.link)]);

    let last = book()["lastUpdateId"].as_u64().unwrap();
    let mut feed_order = FeedOrder::new(false);
    let mut added = Vec::new();
    while feed_order.next_sequence() <= last {
        let datagram = feed.receive(SOON).unwrap().expect("a heartbeat comes each second");
        feed_order.take(datagram, |item| {
            let FeedItem::Message { message, .. } = item else { return };
            // Other messages have the same length.
            if let (b'A', Ok(order)) = (message[0], AddOrder::read_from_bytes(message)) {
                added.push((order.side, order.shares.get(), order.price.get()));
            }
        });
    }
    assert_eq!(added, [(b'S', 60, 250_000), (b'B', 40, 230_000)]);
}
