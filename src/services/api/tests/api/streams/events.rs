//! Streams have every trade, order and fill, and name those that an operator changes.

use std::fs;

use rialto_config::venue::Program;
use rialto_harness::signal;
use rialto_harness::websocket::{Socket, hear, subscribed};
use serde_json::{Value, json};

use crate::site::ApiVenue;
use crate::trading::order;

/// The rows under `key` of the next changes, until there are `count`.
fn rows(socket: &mut Socket, key: &str, count: usize) -> Vec<Value> {
    let mut rows = Vec::new();
    while rows.len() < count {
        let message = hear(socket);
        assert_eq!(message["type"], "change");
        let new = message[key].as_array().unwrap();
        assert!(new.len() <= 1_000);
        rows.extend(new.iter().cloned());
    }
    assert_eq!(rows.len(), count);
    rows
}

#[test]
fn a_sweep_arrives_whole_and_its_first_trades_are_busted_and_corrected_by_name() {
    const COUNT: usize = 1_200;
    let site = ApiVenue::new();
    for number in 0..COUNT {
        let mut offer = order("SELL", "1", "25.00");
        offer["clientOrderId"] = json!(number.to_string());
        assert_eq!(site.trader.post("/v1/order", &offer).status, 201);
    }
    let [mut trades, mut fills, mut orders] =
        ["trades", "fills", "orders"].map(|channel| subscribed(&site.reader, channel));
    let mut beta = site.venue.broker("BETA01");
    beta.buys(COUNT.try_into().unwrap(), "ACME", "25.00");
    let (public, own) = (rows(&mut trades, "trades", COUNT), rows(&mut fills, "fills", COUNT));
    assert!(public.iter().zip(&own).all(|(trade, fill)| trade[0] == fill["executionId"]));
    assert!(rows(&mut orders, "orders", COUNT).iter().all(|order| order["status"] == "FILLED"));

    // Both trades are far older than those in a snapshot.
    let mut candles = subscribed(&site.anybody(), "candles");
    let id = |index: usize| public[index][0].as_str().unwrap();
    site.venue.operate(&["bust", "--yes", "--match", id(0)]);
    let snapshot = hear(&mut trades);
    assert_eq!((&snapshot["busted"], &snapshot["corrected"]), (&json!([public[0]]), &json!([])));
    assert_eq!(snapshot["trades"], json!(public[COUNT - 60..]));
    let amended = &hear(&mut fills)["amended"][0];
    assert_eq!((&amended["executionId"], &amended["busted"]), (&json!(id(0)), &json!(true)));
    assert_eq!(rows(&mut orders, "orders", 1)[0]["orderId"], own[0]["orderId"]);
    let snapshot = hear(&mut candles);
    let volume = |candle: &Value| candle[5].as_str().unwrap().parse::<usize>().unwrap();
    assert_eq!(
        snapshot["candles"].as_array().unwrap().iter().map(volume).sum::<usize>(),
        COUNT - 1
    );

    site.venue.operate(&["correct", "--yes", "--match", id(1), "--price", "25.10"]);
    let corrected = &hear(&mut trades)["corrected"][0];
    assert_eq!([&corrected[0], &corrected[2]], [id(1), "25.10"]);
    let amended = &hear(&mut fills)["amended"][0];
    assert_eq!([&amended["executionId"], &amended["price"]], [id(1), "25.10"]);
    assert_eq!(amended["corrected"], true);
    assert_eq!(rows(&mut orders, "orders", 1)[0]["averagePrice"], "25.10");
}

#[test]
fn the_stream_has_the_balances_and_orders_of_rest() {
    let site = ApiVenue::new();
    let [mut account, mut orders] =
        ["account", "orders"].map(|channel| subscribed(&site.reader, channel));
    let placed = site.trader.post("/v1/order", &order("BUY", "100", "24.00"));
    let (heard, asked) = (hear(&mut account), site.reader.get("/v1/account").json);
    for key in ["balances", "positions"] {
        assert_eq!(heard["account"][key], asked[key]);
    }
    assert_ne!(asked["balances"][0]["free"], asked["balances"][0]["amount"]);
    assert_eq!(hear(&mut orders)["orders"][0]["status"], "NEW");
    site.trader.send("DELETE", &placed.headers["location"], "");
    let canceled = &hear(&mut orders)["orders"][0];
    assert_eq!(*canceled, site.reader.get("/v1/orders").json["orders"][0]);
    assert!(canceled["cancelReason"].is_string(), "{canceled}");
    assert_eq!(hear(&mut account)["account"]["balances"][0]["free"], "1000000.00");
}

#[test]
fn streams_go_on_in_the_next_day_and_name_the_balance_of_each_currency() {
    let site = ApiVenue::new();
    let mut trades = subscribed(&site.anybody(), "trades");
    site.venue.operate(&["day-end"]);
    let market = site.venue.path("market.toml");
    let euro = "\n[[currency]]\ncode = \"EUR\"\ncash_decimals = 4\n";
    fs::write(&market, fs::read_to_string(&market).unwrap() + euro).unwrap();
    site.venue.operate(&["apply", "--market", &market]);
    site.venue.operate(&["day-start"]);
    let snapshot =
        json!({ "channel": "trades", "type": "snapshot", "symbol": "ACME", "trades": [] });
    assert_eq!(hear(&mut trades), snapshot);

    let _beta = site.beta_offers();
    let mut account = subscribed(&site.reader, "account");
    site.venue.operate(&["deposit", "1001", "12.50", "EUR", "--reference", "1"]);
    let balances = hear(&mut account)["account"]["balances"].clone();
    let named = balances.as_array().unwrap().iter().map(|one| [&one["currency"], &one["amount"]]);
    assert_eq!(named.collect::<Vec<_>>(), [["USD", "1000000.00"], ["EUR", "12.50"]]);
    site.await_trading();
    assert_eq!(site.trader.post("/v1/order", &order("BUY", "5", "25.00")).status, 201);
    assert_eq!(rows(&mut trades, "trades", 1)[0][3], "5");
}

#[test]
fn a_server_that_reads_a_whole_night_at_once_reports_the_expired_orders() {
    let site = ApiVenue::new();
    let mut orders = subscribed(&site.reader, "orders");
    site.trader.post("/v1/order", &order("BUY", "100", "24.00"));
    assert_eq!(rows(&mut orders, "orders", 1)[0]["status"], "NEW");
    let server = site.venue.companion(1, Program::Api);
    signal(server, "STOP");
    site.venue.next_day();
    signal(server, "CONT");
    assert_eq!(rows(&mut orders, "orders", 1)[0]["status"], "EXPIRED");
}
