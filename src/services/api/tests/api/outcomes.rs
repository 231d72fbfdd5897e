//! Each request gets one answer that is true of the log, and a log that stands still gives none.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Mutex;
use std::thread;

use rialto_config::venue::Endpoint;
use rialto_harness::http::Answer;
use rialto_harness::{SMALL_MARKET, VenuePlan, eventually, signal, wait_for};
use serde_json::{Value, json};

use crate::site::ApiVenue;
use crate::trading::{fields, order};

#[test]
fn of_replaces_and_cancels_that_come_at_once_one_wins_and_the_others_hear_so() {
    let site = ApiVenue::new();
    for round in 0..30 {
        let path = site.enter(&order("BUY", "10", "24.00"));
        let send = |place: usize| {
            let terms = json!({ "price": format!("24.0{}", place + 1), "quantity": "10" });
            let (trader, path) = (&site.trader, &path);
            move || match place {
                _ if place == round % 6 => trader.send("DELETE", path, ""),
                _ => trader.send("PUT", path, &terms.to_string()),
            }
        };
        let answers: Vec<Answer> = thread::scope(|scope| {
            let requests = [0, 1, 2, 3].map(|place| scope.spawn(send(place)));
            requests.into_iter().map(|request| request.join().unwrap()).collect()
        });
        let (won, lost): (Vec<_>, Vec<_>) = answers.iter().partition(|of| of.status == 200);
        assert!(lost.iter().all(|of| of.problem() == (409, "ORDER_NOT_OPEN")), "{answers:?}");
        let [won] = won[..] else { panic!("{answers:?}") };
        let lives = won.json["status"] == "NEW";
        let successor = if lives { won.json["orderId"].clone() } else { Value::Null };
        assert_eq!(site.reader.get(&path).json["replacedBy"], successor);
        let canceled = site.trader.send("DELETE", "/v1/orders", "").json;
        assert_eq!(canceled["canceled"], if lives { json!([successor]) } else { json!([]) });
    }
}

#[test]
fn an_order_with_the_odd_lot_of_a_split_gets_a_new_price() {
    let site = ApiVenue::of_market(&SMALL_MARKET.replacen("lot_size = 1\n", "lot_size = 100\n", 1));
    let date = site.anybody().get("/v1/status").json["date"].take();
    let split = ["split", "ACME", "1:3", "--late", "--date", date.as_str().unwrap()];
    site.next_day(|venue| venue.operate(&split));
    let sale = site.enter(&order("SELL", "133", "75.00"));
    let other_part = site.trader.put(&sale, &json!({ "quantity": "134" }));
    assert_eq!(other_part.problem().1, "INVALID_QUANTITY");
    let changed = site.trader.put(&sale, &json!({ "price": "75.10" })).json;
    assert_eq!(fields(&changed, "status quantity price"), json!(["NEW", "133", "75.10"]));

    // The odd remainder of its counterpart is no such lot, and stays as it is.
    let buy = site.enter(&order("BUY", "200", "75.10"));
    assert_eq!(site.trader.put(&buy, &json!({ "price": "75.00" })).problem().1, "INVALID_QUANTITY");
    let kept = site.trader.get(&buy).json;
    assert_eq!(fields(&kept, "status price"), json!(["PARTIALLY_FILLED", "75.10"]));
}

#[test]
fn a_replace_that_is_sent_again_is_the_first_one() {
    let mut site = ApiVenue::new();
    let path = site.enter(&order("BUY", "10", "24.00"));
    let mut terms = json!({ "price": "24.05", "quantity": "10", "clientOrderId": "second" });
    let first = site.trader.put(&path, &terms).json;
    site.restart_api();
    let again = site.trader.put(&path, &terms);
    assert_eq!((again.status, &again.json["orderId"]), (200, &first["orderId"]));
    let old = site.reader.get(&path).json;
    assert_eq!((&old["replacedBy"], &first["replaces"]), (&first["orderId"], &old["orderId"]));
    terms["price"] = json!("24.06");
    assert_eq!(site.trader.put(&path, &terms).problem(), (409, "DUPLICATE_CLIENT_ORDER_ID"));
    let late = site.trader.send("DELETE", &path, "");
    assert_eq!(late.problem(), (409, "ORDER_NOT_OPEN"));
    assert!(late.json["message"].as_str().unwrap().ends_with(first["orderId"].as_str().unwrap()));
}

#[test]
fn a_cancel_that_the_engine_ignores_is_answered() {
    let site = ApiVenue::new();
    let mut on_close = order("BUY", "10", "24.00");
    on_close["auction"] = json!("CLOSING");
    let path = site.enter(&on_close);
    site.venue.operate(&["phase", "closing-auction"]);
    // The engine notes the first cancel of a final order, and answers no other.
    for _ in 0..2 {
        assert_eq!(site.trader.send("DELETE", &path, "").problem(), (409, "ORDER_FINAL"));
    }
    let id = site.reader.get(&path).json["orderId"].clone();
    let all = site.trader.send("DELETE", "/v1/orders", "").json;
    assert_eq!(all, json!({ "canceled": [], "open": [id] }));
}

#[test]
fn a_replace_that_the_engine_refuses_has_its_reason_and_leaves_the_order() {
    let site = ApiVenue::new();
    let path = site.enter(&order("BUY", "10", "24.00"));
    let before = site.reader.get(&path).json;
    let too_dear = site.trader.put(&path, &json!({ "price": "24.00", "quantity": "90000" }));
    assert_eq!(too_dear.problem(), (422, "INSUFFICIENT_FUNDS"));
    assert_eq!(site.reader.get(&path).json, before);
}

#[test]
fn beside_a_node_that_stands_still_only_cancels_are_sent() {
    rialto_harness::keep_users_deadlines();
    let mut site = ApiVenue::new();
    let path = site.enter(&order("BUY", "10", "24.00"));
    site.venue.node(1).suspend();
    let status = || site.anybody().get("/v1/status").json;
    eventually("the stall is noticed", || status()["live"] == false);
    assert_eq!(status()["trading"], false);
    let market = ["orderBook/L2?symbol=ACME", "trades?symbol=ACME", "tickers"];
    let market = market.map(|path| format!("/v1/marketdata/{path}"));
    let own = ["/v1/products", "/v1/account", "/v1/orders", "/v1/execution", &path];
    for path in market.iter().map(String::as_str).chain(own) {
        assert_eq!(site.reader.get(path).problem(), (503, "NOT_LIVE"), "{path}");
    }
    let terms = json!({ "price": "24.05", "quantity": "10" });
    for refused in [
        site.trader.post("/v1/order", &order("BUY", "1", "24.00")),
        site.trader.put(&path, &terms),
        site.trader.send("DELETE", "/v1/order/999999", ""),
    ] {
        assert_eq!(refused.problem(), (503, "NOT_LIVE"));
    }
    assert_eq!(site.trader.send("DELETE", &path, "").problem(), (504, "ORDER_STATUS_UNKNOWN"));
    site.venue.signal(1, "CONT");
    let orders = wait_for("the cancel has arrived", || {
        let orders = site.reader.get("/v1/orders").json["orders"].as_array()?.clone();
        (orders[0]["status"] == "CANCELED").then_some(orders)
    });
    assert_eq!((orders.len(), fields(&orders[0], "cancelReason")), (1, json!(["USER"])));
}

#[test]
fn a_server_whose_logs_are_replaced_starts_again_with_them() {
    let mut site = ApiVenue::separate(&VenuePlan::bare_node());
    site.trades_at("25.50");
    site.next_day(|_| ());
    site.enter(&order("BUY", "10", "24.00"));
    let api = site.separate.as_ref().unwrap();
    // Until the new market has its secrets.
    api.suspend();
    site.venue.stop(1);
    for gone in [site.venue.logs(1), site.venue.path("control").into()] {
        for entry in std::fs::read_dir(gone).unwrap().map(Result::unwrap) {
            // The server's own files stay.
            if entry.file_name() != "api" {
                let path = entry.path();
                std::fs::remove_dir_all(&path).or_else(|_| std::fs::remove_file(path)).unwrap();
            }
        }
    }
    std::fs::remove_file(site.venue.secrets()).unwrap();
    site.venue.open(1, &[]).unwrap();
    signal(api.id(), "CONT");
    api.await_line("ready");
    site.await_trading();
    let ticker = site.anybody().get("/v1/marketdata/ticker?symbol=ACME").json;
    assert_eq!(fields(&ticker, "bid previous"), json!([null, "25.00"]));
    let candles = site.anybody().get("/v1/marketdata/candles?symbol=ACME&resolution=1d").json;
    assert_eq!(candles["candles"], json!([]));
    site.enter(&order("BUY", "10", "24.00"));
}

/// Starts a proxy, which holds up what goes to `node` while `gate` is locked.
fn proxy(node: SocketAddr, gate: &'static Mutex<()>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let carry = move |mut near: TcpStream| -> io::Result<()> {
        let (mut far, mut bytes) = (TcpStream::connect(node)?, [0; 4_096]);
        let (mut from, mut to) = (far.try_clone()?, near.try_clone()?);
        thread::spawn(move || (io::copy(&mut from, &mut to), to.shutdown(Shutdown::Both)));
        while let count @ 1.. = near.read(&mut bytes)? {
            drop(gate.lock());
            far.write_all(&bytes[..count])?;
        }
        far.shutdown(Shutdown::Write)
    };
    thread::spawn(move || {
        for near in listener.incoming().flatten() {
            thread::spawn(move || carry(near));
        }
    });
    address
}

#[test]
fn an_order_that_is_held_up_on_its_way_is_denied_by_no_answer() {
    static GATE: Mutex<()> = Mutex::new(());
    let mut site = ApiVenue::separate(&VenuePlan::bare_node());
    site.serve(1, proxy(site.venue.public(Endpoint::OrderEntry), &GATE));
    let held = GATE.lock();
    let mut doubted = order("BUY", "1", "24.00");
    doubted["clientOrderId"] = json!("doubt");
    assert_eq!(site.trader.post("/v1/order", &doubted).status, 504);
    let (trader, one, all) = (&site.trader, "/v1/order/client:doubt", "/v1/orders");
    thread::scope(|scope| {
        for (method, path, status) in
            [("GET", one, 503), ("DELETE", one, 503), ("GET", all, 503), ("DELETE", all, 504)]
        {
            scope.spawn(move || {
                assert_eq!(trader.send(method, path, "").status, status, "{method} {path}");
            });
        }
    });
    drop(held);
    eventually("a cancel-all succeeds", || trader.send("DELETE", all, "").status == 200);
    assert_eq!(trader.get("/v1/orders?open=true").json["orders"], json!([]));
}
