//! The web page in a browser. `hwconfig/setup.sh test` installs what its checks need.

use std::net::Ipv4Addr;

use rialto::client::{FeedItem, FeedOrder, FeedSocket};
use rialto::wire::itch::AddOrder;
use rialto_site::{NodeConfig, SOON, installed, succeeds};
use zerocopy::FromBytes as _;

use crate::site::Site;

/// Runs a script of `tests/page/package.json`.
fn npm_run(script: &str, environment: &[(&str, &str)]) {
    let mut npm = installed("npm", "npm");
    npm.args(["run", "--silent", script]).envs(environment.iter().copied());
    npm.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/page"));
    succeeds(&mut npm);
}

#[test]
fn the_page_passes_its_own_checks() {
    npm_run("test", &[]);
}

#[test]
fn an_order_of_the_page_trades_and_is_in_the_feed() {
    let site = Site::new(&["--rate", "0"]);
    let NodeConfig(config) = NodeConfig::read(&site.exchange.config(1));
    let group = config["feed"]["group"].as_str().unwrap().parse().unwrap();
    let mut feed = FeedSocket::join(group, Ipv4Addr::LOCALHOST).unwrap();
    let _beta = site.beta_offers();
    let book = || site.anybody().get("/v1/marketdata/orderBook/L2?symbol=ACME").json;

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
