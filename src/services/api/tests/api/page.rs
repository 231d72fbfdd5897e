//! The web page in a browser. `hwconfig/setup.sh test` installs what its checks need.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::Ipv4Addr;
use std::process::Stdio;

use rialto::client::{FeedItem, FeedOrder, FeedSocket};
use rialto::wire::itch::AddOrder;
use rialto_config::venue::{Endpoint, Program};
use rialto_harness::{SOON, Venue, VenuePlan, eventually, installed, prints, succeeds};
use zerocopy::FromBytes as _;

use crate::site::ApiVenue;
use crate::venue::{at, await_trading};

/// Runs a script of `tests/page/package.json`.
fn npm_run(script: &str, environment: &[(&str, &str)]) {
    let mut npm = installed("npm", "npm");
    npm.args(["run", "--silent", script]).envs(environment.iter().copied());
    npm.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/page"));
    succeeds(&mut npm);
}

#[test]
fn the_page_passes_its_own_checks() {
    for script in ["types", "format", "lint", "unit"] {
        npm_run(script, &[]);
    }
}

/// The browser's scenarios run in two halves, so that each ends well within a test's time limit.
#[test]
fn the_first_half_of_the_scenarios_passes_in_a_browser() {
    npm_run("browser", &[("SHARD", "1/2")]);
}

#[test]
fn the_second_half_of_the_scenarios_passes_in_a_browser() {
    npm_run("browser", &[("SHARD", "2/2")]);
}

#[test]
fn an_order_of_the_page_trades_and_is_in_the_feed() {
    let site = ApiVenue::new();
    let mut feed = FeedSocket::join(site.venue.feed(), Ipv4Addr::LOCALHOST).unwrap();
    let _beta = site.beta_offers();
    let book = || site.anybody().get("/v1/marketdata/orderBook/L2?symbol=ACME").json;

    npm_run("live", &[("RIALTO_PAGE", &site.link())]);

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

const KOREA: &str = "time_zone = 'Asia/Seoul'
[[currency]]\ncode = 'KRW'\ncash_decimals = 0
[[firm]]\ncode = 'ALFA'
[[instrument]]\nsymbol = '005930'\ndisplay_symbol = 'Test Electronics'\ncurrency = 'KRW'
price_decimals = 0\ntick_size = '500'\nreference_price = '200000'
issuer_account = 1001
[[account]]\nnumber = 1001\nfirm = 'ALFA'\nstatus = 'approved'\nshares = { 005930 = 1000 }
cash = { KRW = '1000000' }
[[account]]\nnumber = 9001\nfirm = 'ALFA'\nstatus = 'pending'
[[fee]]\naccount = 9001\nmaker_bp = '0'\ntaker_bp = '1'
[[port]]\nname = 'ALFA01'\nfirm = 'ALFA'\nkind = 'order_entry'\ndefault_account = 1001
disconnect = 'keep'
[[port]]\nname = 'OPER01'\nfirm = 'ALFA'\nkind = 'admin'\n";

/// Admits the applicant, and gives it cash and offers. Returns a link, a key and its secret.
fn admit(venue: &Venue, host: u32) -> String {
    let desk = |person: &str, words: &str| {
        let mut desk = venue.command(host, &["desk"]);
        prints(
            desk.args(words.split(' '))
                .args(["--reason", "a test", "--secret"])
                .arg(venue.staff_secret(person)),
        )
    };
    let act = |words: &str| {
        let said = desk("admin1", words);
        said.split_once("rialto desk ")
            .map_or(said.clone(), |(_, next)| desk("admin2", next.trim()))
    };
    assert!(!act("application 1").contains("WARNING"));
    act("admit 1 --account 1017 --firm ALFA");
    act("deposit 1017 500000000 KRW --reference 77001");
    let said = act("key 1017");
    let mut offer = rialto_harness::rialto();
    offer.args(["client", "--connect", &venue.public(Endpoint::OrderEntry).to_string()]);
    succeeds(offer.args([
        "--user",
        "ALFA01",
        "--secret",
        &venue.secret("ALFA01"),
        "sell 10 005930 200500",
        "sell 10 005930 201000",
        "sell 30 005930 201500",
    ]));
    let words: Vec<_> =
        said[said.find("/sign-in").unwrap()..].split_whitespace().step_by(2).collect();
    words.join(" ")
}

fn a_customers_story(width: &str) {
    let server = rialto_harness::postgresql::Server::start();
    server.create_database("people");
    let url = format!("postgres://reporter@{}/people", server.host_for_companions());
    let settings = "cluster.election_ms = 3000\nfeed.price_decimals = 0";
    let plan = VenuePlan::new(3).only(&[Program::Api, Program::Desk, Program::Reporter]);
    let mut venue = Venue::start(
        &plan.market(KOREA).settings(settings).init_arguments(&["--applications", &url]),
    );
    let (host, mut date) = (venue.followers()[0], String::new());
    await_trading(&venue, host);
    let mut node = installed("node", "nodejs");
    node.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/page"));
    node.args([
        "live/customer.js",
        &format!("http://{}", venue.address(host, Endpoint::Api)),
        width,
    ]);
    let mut customer = node.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    for line in BufReader::new(customer.stdout.take().unwrap()).lines().map(Result::unwrap) {
        let mut answer = String::new();
        match line.trim_start_matches('?') {
            "admit" => {
                answer = admit(&venue, host);
                date = prints(std::process::Command::new("date").arg("+%F").env("TZ", "KST-9"));
            }
            "date" => date.trim().clone_into(&mut answer),
            "dividend" => {
                venue.operate(&["dividend", "005930", "500", "--date", date.trim(), "--late"]);
            }
            "neighbour" => {
                let said = prints(&mut venue.command(host, &["api", "link", "--account", "1001"]));
                said[said.find("/sign-in").unwrap()..].trim().clone_into(&mut answer);
            }
            "failover" => venue.kill(venue.leader()),
            day => eventually("the leader answers", || venue.run(host, &["market", day]).0),
        }
        writeln!(customer.stdin.as_mut().unwrap(), "{answer}").unwrap();
    }
    assert!(customer.wait().unwrap().success());
}

#[test]
fn a_customers_orders_end_in_known_outcomes_through_a_failover_and_a_restart() {
    let plan = VenuePlan::new(3).only(&[Program::Api, Program::Reporter]);
    let mut venue = Venue::start(&plan.settings("cluster.election_ms = 3000"));
    let host = venue.followers()[0];
    await_trading(&venue, host);
    let key = venue.caller(&["--account=1001", "--scope=trade"]).unwrap().key;
    let mut node = installed("node", "nodejs");
    node.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/page"));
    node.args(["live/orders.js", &format!("http://{}", venue.address(host, Endpoint::Api))]);
    let mut customer = node.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    for line in BufReader::new(customer.stdout.take().unwrap()).lines().map(Result::unwrap) {
        let mut answer = String::new();
        match line.trim_start_matches('?').split(' ').collect::<Vec<_>>()[..] {
            ["link"] => eventually("the key makes a link", || {
                let made = at(&venue, host, key.as_ref()).send("POST", "/v1/session", "");
                made.json["path"].as_str().unwrap_or_default().clone_into(&mut answer);
                !answer.is_empty()
            }),
            ["bust", trade] => venue.operate(&["bust", "--yes", "--match", trade]),
            ["failover"] => venue.kill(venue.leader()),
            ["restart"] => {
                venue.kill(host);
                venue.start_host(host);
                await_trading(&venue, host);
            }
            [side, shares, price] => {
                let mut beta = rialto_harness::rialto();
                beta.args(["client", "--connect", &venue.public(Endpoint::OrderEntry).to_string()]);
                beta.args(["--user", "BETA01", "--secret", &venue.secret("BETA01")]);
                succeeds(beta.arg(format!("{side} {shares} ACME {price}")));
            }
            _ => panic!("unknown act: {line}"),
        }
        writeln!(customer.stdin.as_mut().unwrap(), "{answer}").unwrap();
    }
    assert!(customer.wait().unwrap().success());
}

#[test]
fn a_customer_applies_trades_and_lives_through_a_failover_and_a_night() {
    a_customers_story("1440");
}

mod long {
    use super::*;

    #[test]
    fn a_customer_does_all_that_on_a_phone() {
        a_customers_story("360");
    }
}
