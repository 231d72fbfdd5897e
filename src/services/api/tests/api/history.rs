//! Orders and executions of earlier days.

use std::cell::RefCell;

use rialto_harness::{Scratch, eventually, wait_for};
use rialto_reports::{Location, Reporter};
use serde_json::{Value, json};

use crate::market::paged;
use crate::site::ApiVenue;
use crate::trading::{fields, order};

#[test]
fn yesterday_is_as_it_was() {
    let scratch = Scratch::on_disk();
    let location = Location::File(scratch.join("history.db"));
    let site = ApiVenue::with(&format!("api.arguments = ['--history', '{location}']"));
    let _beta = site.beta_offers();
    let mut whole = order("BUY", "60", "25.00");
    whole["timeInForce"] = json!("FOK");
    let mut rests = order("BUY", "70", "24.50");
    rests["clientOrderId"] = json!("rests");
    let placed = [whole, rests, order("SELL", "5", "26.00")];
    let placed = placed.map(|order| site.trader.post("/v1/order", &order));
    assert!(placed.iter().all(|answer| answer.status == 201), "{placed:?}");
    let last = placed[2].headers["location"].clone();
    assert_eq!(site.trader.send("DELETE", &last, "").status, 200);
    let terms = json!({ "price": "24.60", "quantity": "80" }).to_string();
    assert_eq!(site.trader.send("PUT", "/v1/order/client:rests", &terms).status, 200);
    let of = |path: &str, rows: &str| site.reader.get(path).json[rows].clone();
    let [orders, executions] = [of("/v1/orders", "orders"), of("/v1/execution", "executions")];
    assert_eq!(orders.as_array().unwrap().len(), 4);

    site.venue.next_day();
    eventually("the day begins", || of("/v1/orders", "orders") == json!([]));
    let missing = site.reader.get("/v1/execution?startTime=0");
    assert_eq!(missing.problem(), (503, "UNAVAILABLE"));
    let mut reporter = Reporter::open(&site.venue.logs(1), None, &location).unwrap();
    let behind = site.reader.get("/v1/account/statement?date=2026-11-23");
    assert!(behind.status == 503 && behind.json.to_string().contains("caught up"), "{behind:?}");
    while !reporter.step().unwrap().is_current() {}

    assert_eq!(of("/v1/execution?startTime=0", "executions"), executions);
    let filled = executions[0]["orderId"].as_str().unwrap();
    assert_eq!(of(&format!("/v1/execution?orderId={filled}"), "executions"), executions);
    let mut ended = orders;
    ended[3]["status"] = json!("EXPIRED");
    (ended[3]["cancelReason"], ended[3]["remainingQuantity"]) =
        (json!("MARKET_CLOSED"), json!("0"));
    assert_eq!(of("/v1/orders?startTime=0", "orders"), ended);
    let date = site.anybody().get("/v1/status").json["date"].as_str().unwrap().to_owned();
    let statement = of(&format!("/v1/account/statement?date={date}"), "movements");
    let cash: Vec<_> =
        statement.as_array().unwrap().iter().filter(|m| m["asset"] == "USD").collect();
    let told = |at: usize| (&cash[at]["kind"], &cash[at]["amount"], &cash[at]["balance"]);
    assert_eq!(told(0), (&json!("opening"), &json!("0.00"), &json!("0.00")));
    assert_eq!(told(1), (&json!("transfer"), &json!("1000000.00"), &json!("1000000.00")));
    assert_eq!(told(2), (&json!("trade"), &json!("-1500.00"), &json!("998500.00")));
    assert_eq!(told(4), (&json!("closing"), &json!("0.00"), &json!("998499.955")));
    assert_eq!(cash[2]["executionId"], executions[0]["executionId"]);
    assert_eq!(of("/v1/orders?startTime=0&open=true", "orders"), json!([]));
    assert_eq!(site.reader.get(&last).json, ended[2]);
    // The API logs in to the new day.
    let enter = || site.trader.post("/v1/order", &order("BUY", "1", "24.00"));
    let today =
        wait_for("an order is accepted", || Some(enter()).filter(|answer| answer.status == 201))
            .json;
    let (mut paged, mut after) = (Vec::new(), json!("0"));
    while let Some(place) = after.as_str() {
        let page = site.reader.get(&format!("/v1/orders?startTime=0&limit=2&after={place}")).json;
        paged.extend(page["orders"].as_array().unwrap().clone());
        after = page["next"].clone();
    }
    let ids = |orders: &[Value]| -> Vec<_> {
        orders.iter().map(|order| order["orderId"].clone()).collect()
    };
    let mut all = ids(ended.as_array().unwrap());
    all.push(today["orderId"].clone());
    assert_eq!(ids(&paged), all);
}

/// A venue with a history database, and a function that brings the database up to date.
pub(crate) fn with_history(scratch: &Scratch) -> (ApiVenue, impl Fn() + use<>) {
    let location = Location::File(scratch.join("history.db"));
    let site = ApiVenue::with(&format!("api.arguments = ['--history', '{location}']"));
    let (logs, open) = (site.venue.logs(1), RefCell::new(None));
    let report = move || {
        // The database stays open, as in a venue: the confined server cannot create SQLite's shared
        // memory.
        let mut open = open.borrow_mut();
        let reporter = open.get_or_insert_with(|| Reporter::open(&logs, None, &location).unwrap());
        while !reporter.step().unwrap().is_current() {}
    };
    (site, report)
}

#[test]
fn busts_corrections_and_terms_are_the_same_in_the_database() {
    let scratch = Scratch::on_disk();
    let (site, report) = with_history(&scratch);
    let operate = |words: &[&str], trade: &Value| {
        let trade = ["--yes", "--match", trade["executionId"].as_str().unwrap()];
        site.venue.operate(&[words, &trade].concat());
    };
    let mut iceberg = order("BUY", "100", "25.00");
    (iceberg["displayQuantity"], iceberg["postOnly"]) = (json!("30"), json!(true));
    let first = site.enter(&iceberg);
    let fills = site.trader.post("/v1/order", &order("SELL", "70", "25.00")).json["fills"].take();
    operate(&["bust"], &fills[0]);
    eventually("the bust shows", || site.reader.get(&first).json["bustedQuantity"] == "30");
    site.trader.put(&first, &json!({ "price": "24.90", "quantity": "100" }));
    operate(&["correct", "--price", "24.77"], &fills[1]);
    operate(&["bust"], &fills[2]);
    site.enter(&order("SELL", "7", "24.90"));
    site.enter(&json!({ "symbol": "ACME", "side": "BUY", "quantity": "1", "type": "MARKET" }));
    site.trader.send("DELETE", "/v1/orders", "");
    let (orders, trades) = (site.reader.get("/v1/orders").json, paged(&site, "", 100));
    let totals = fields(&orders["orders"][2], "quantity executedQuantity bustedQuantity");
    assert_eq!((totals, trades.len()), (json!(["100", "37", "10"]), 4));

    site.next_day(|_| ());
    report();
    assert_eq!(site.reader.get("/v1/orders?startTime=0").json, orders);
    site.trades_at("25.00");
    assert_eq!(paged(&site, "&startTime=0", 3), [trades, paged(&site, "", 3)].concat());
}

#[test]
fn a_statement_has_all_movements_of_a_busy_day() {
    let scratch = Scratch::on_disk();
    let (site, report) = with_history(&scratch);
    let mut iceberg = order("SELL", "100", "25.00");
    iceberg["displayQuantity"] = json!("1");
    for _ in 0..25 {
        site.enter(&iceberg);
    }
    site.enter(&order("BUY", "2500", "25.00"));
    report();
    let date = site.anybody().get("/v1/status").json["date"].take();
    let path = format!("/v1/account/statement?date={}", date.as_str().unwrap());
    let statement = site.reader.get(&path);
    assert!(statement.body.len() > 1 << 20, "it is too large for memory");
    let movements = statement.json["movements"].as_array().unwrap();
    // Cash, shares and the fee of each side.
    assert_eq!(movements.iter().filter(|row| row["executionId"].is_string()).count(), 6 * 2_500);
    let closing = movements.iter().find(|row| row["kind"] == "closing").unwrap();
    assert_eq!(closing["balance"], site.reader.get("/v1/account").json["balances"][0]["amount"]);
}

#[test]
fn who_has_no_database_says_that_earlier_days_are_missing() {
    let site = ApiVenue::new();
    for path in [
        "/v1/execution?startTime=0",
        "/v1/orders?endTime=1",
        "/v1/account/statement?date=2026-11-23",
    ] {
        assert_eq!(site.reader.get(path).problem(), (404, "NO_HISTORY_HERE"));
    }
    for date in ["", "2026-02-30", "today", "20261123"] {
        let answer = site.reader.get(&format!("/v1/account/statement?date={date}"));
        assert_eq!(answer.problem(), (400, "INVALID_DATE"), "{date}");
    }
    let now = rialto_harness::http::now();
    assert_eq!(site.reader.get(&format!("/v1/orders?startTime={now}")).status, 200);
}

#[test]
fn a_database_of_another_history_is_not_served() {
    let scratch = Scratch::on_disk();
    let (lost, report) = with_history(&scratch);
    lost.trades_at("25.00");
    lost.next_day(|_| ());
    report();
    drop(lost);
    let (site, _) = with_history(&scratch);
    let date = site.anybody().get("/v1/status").json["date"].as_str().unwrap().to_owned();
    let statement = format!("/v1/account/statement?date={date}");
    // First the log is shorter than the database, and then longer.
    for _ in 0..2 {
        let answer = site.reader.get(&statement);
        assert_eq!(answer.problem(), (503, "UNAVAILABLE"));
        assert!(answer.json["message"].as_str().unwrap().contains("restore"), "{answer:?}");
        site.next_day(|_| ());
        site.next_day(|_| ());
    }
    for path in ["/v1/execution?startTime=0", "/v1/orders?startTime=0"] {
        assert_eq!(site.reader.get(path).problem(), (503, "UNAVAILABLE"), "{path}");
    }
    assert_eq!(site.log().matches("as after a restore").count(), 1);
}

#[test]
fn between_two_days_the_market_is_closed_and_a_deposit_follows_the_opening_balance() {
    let scratch = Scratch::on_disk();
    let (site, report) = with_history(&scratch);
    let status = || site.anybody().get("/v1/status").json;
    site.next_day(|venue| {
        eventually("the day ends", || status()["ended"] == true);
        assert_eq!(site.anybody().get("/v1/products").json["products"][0]["phase"], "CLOSED");
        assert_eq!(site.anybody().get("/v1/marketdata/ticker?symbol=ACME").json["phase"], "CLOSED");
        let refused = site.trader.post("/v1/order", &order("BUY", "1", "24.00"));
        assert_eq!(refused.problem(), (503, "UNAVAILABLE"));
        assert!(refused.json["message"].as_str().unwrap().contains("day has ended"));
        venue.operate(&["deposit", "1001", "7.00", "USD", "--reference", "9"]);
    });
    report();
    let path = format!("/v1/account/statement?date={}", status()["date"].as_str().unwrap());
    let rows = site.reader.get(&path).json["movements"].take();
    let rows = rows.as_array().unwrap();
    let deposit = rows.iter().position(|row| row["amount"] == "7.00").unwrap();
    assert_eq!(rows[deposit - 1]["kind"], "opening");
    assert_eq!(rows[deposit - 1]["time"], rows[deposit]["time"]);
}
