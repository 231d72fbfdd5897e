//! A server that is behind its log.

use std::io::Write as _;
use std::net::TcpStream;

use rialto_config::venue::Program;
use rialto_harness::http::{Answer, Caller, now};
use rialto_harness::websocket::{ending, hear, subscribed};
use rialto_harness::{SMALL_MARKET, Venue, VenuePlan, connect, eventually};
use rialto_protocol::types::{Conditions, Side};
use rialto_protocol::wire::ouch::{Enter, Options};
use serde_json::json;

use crate::trading::order;
use crate::venue::start;

const BOOK: &str = "/v1/marketdata/orderBook/L2?symbol=ACME";

fn customer(venue: &Venue) -> Caller {
    let caller = venue.caller(&["--scope=trade", "--account=1001"]).unwrap();
    eventually("the key is known", || caller.get("/v1/account").status == 200);
    caller
}

fn bid(id: &str) -> String {
    let mut bid = order("BUY", "1", "24.00");
    bid["clientOrderId"] = id.into();
    bid.to_string()
}

/// Sends a request that stays valid for a minute, and does not wait for its answer.
fn begin(caller: &Caller, method: &str, path: &str, body: &str) -> TcpStream {
    let request = String::from_utf8(caller.prepare(now(), method, path, body)).unwrap();
    let request = request.replacen("\r\n", "\r\nx-recv-window: 60000\r\n", 1);
    let mut stream = connect(caller.address).unwrap();
    stream.write_all(request.as_bytes()).unwrap();
    stream
}

#[test]
fn a_server_that_is_behind_takes_a_cancel_and_shows_nothing() {
    rialto_harness::keep_users_deadlines();
    let venue = start(1, "");
    let caller = customer(&venue);
    assert_eq!(caller.send("POST", "/v1/order", &bid("bid")).status, 201);
    let mut stream = subscribed(&caller, "book");
    let requests = [
        ("DELETE", "/v1/order/client:bid", ""),
        ("POST", "/v1/order", &bid("late")),
        ("GET", "/v1/order/client:bid", ""),
        ("GET", "/v1/account", ""),
        ("GET", BOOK, ""),
    ];
    let sent = venue.hold_back(Program::Api, || {
        requests.map(|(method, path, body)| begin(&caller, method, path, body))
    });
    let [canceled, refused @ ..] = sent.map(|stream| Answer::read(&stream).unwrap());
    assert_eq!(canceled.status, 200);
    assert_eq!(refused.each_ref().map(Answer::problem), [(503, "NOT_LIVE"); 4]);
    assert_eq!(ending(&mut stream), "1013 STALLED");
    caller.await_trading().unwrap();
    assert_eq!(caller.get("/v1/order/client:late").status, 404);
}

#[test]
fn with_the_deadlines_of_other_tests_a_pause_refuses_no_order() {
    let venue = start(1, "");
    let (caller, server) = (customer(&venue), venue.companion(1, Program::Api));
    rialto_harness::process::suspend(server);
    let sent = begin(&caller, "POST", "/v1/order", &bid("bid"));
    std::thread::sleep(2 * rialto_runtime::deadlines::READER_LAG.duration());
    rialto_harness::signal(server, "CONT");
    assert_eq!(Answer::read(&sent).unwrap().status, 201);
}

#[test]
fn a_cancel_counts_although_its_sender_has_stopped_waiting() {
    rialto_harness::keep_users_deadlines();
    let venue = start(1, "");
    let (caller, path) = (customer(&venue), "/v1/order/client:bid");
    assert_eq!(caller.send("POST", "/v1/order", &bid("bid")).status, 201);
    venue.hold_back(Program::Api, || drop(begin(&caller, "DELETE", path, "")));
    eventually("the order is canceled", || caller.get(path).json["status"] == "CANCELED");
}

#[test]
fn an_order_is_canceled_before_the_server_has_read_it_back() {
    rialto_harness::keep_users_deadlines();
    let venue = start(1, "");
    let caller = customer(&venue);
    rialto_harness::process::suspend(venue.id(1));
    let _entered = ["one", "other"].map(|id| begin(&caller, "POST", "/v1/order", &bid(id)));
    eventually("the log is stalled", || caller.get("/v1/account").status == 503);
    assert_eq!(caller.send("DELETE", "/v1/order/client:one", "").status, 504);
    venue.signal(1, "CONT");
    for (id, status) in [("one", "CANCELED"), ("other", "NEW")] {
        eventually(status, || {
            caller.get(&format!("/v1/order/client:{id}")).json["status"] == status
        });
    }
}

#[test]
fn the_book_has_each_order_as_soon_as_it_is_acknowledged() {
    let venue = start(1, "");
    let caller = customer(&venue);
    for count in (1..=50).map(|count: u32| count.to_string()) {
        assert_eq!(caller.send("POST", "/v1/order", &bid(&count)).status, 201);
        assert_eq!(caller.get(BOOK).json["bids"][0][1], json!(count));
    }
}

#[test]
fn no_answer_and_no_snapshot_lacks_an_order_while_a_day_starts() {
    let market = SMALL_MARKET.replace("open_orders_max = 1000 ", "open_orders_max = 5000 ");
    let venue = Venue::start(
        &VenuePlan::new(1).only(&[Program::Api]).market(market).settings("api.rate = 0"),
    );
    // Another firm's orders fill the first command that carries.
    let mut other = venue.broker("BETA01");
    let plain = rialto_harness::order(Side::Buy, 1, "ACME", "24.00");
    let plain = Enter { time_in_force: Conditions::GOOD_TILL_CANCELED, ..plain };
    let lasting = Conditions { last_date: Conditions::NO_DATE, ..Conditions::NONE };
    for number in 1..=4_096 {
        other
            .client
            .enter_with(
                &Enter { user_ref_num: number.into(), ..plain },
                &Options::default(),
                lasting,
            )
            .unwrap();
    }
    other.client.flush().unwrap();
    eventually("they rest", || venue.counter(1, "engine.resting_orders") == Some(4_096));
    let (caller, mut own) = (customer(&venue), order("BUY", "1", "24.00"));
    own["timeInForce"] = "GTC".into();
    caller.await_trading().unwrap();
    assert_eq!(caller.post("/v1/order", &own).status, 201);
    venue.operate(&["day-end"]);
    eventually("the day is over", || caller.get("/v1/status").json["ended"] == true);
    let [mut orders, mut book] = ["orders", "book"].map(|channel| subscribed(&caller, channel));
    std::thread::scope(|scope| {
        scope.spawn(|| venue.operate(&["day-start"]));
        eventually("the day is open", || {
            assert_eq!(caller.get("/v1/orders?open=true").json["orders"][0]["status"], "NEW");
            caller.get("/v1/status").json["trading"] == true
        });
    });
    assert_eq!(hear(&mut orders)["orders"][0]["status"], "NEW");
    assert_eq!(hear(&mut book)["bids"][0][1], "4097");
}
