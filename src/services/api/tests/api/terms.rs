//! An order's terms reach the engine and survive a replace, and its totals follow busts.

use rialto_harness::{Outcome as _, SMALL_MARKET, eventually};
use serde_json::{Value, json};

use crate::site::ApiVenue;
use crate::trading::{fields, order};

fn with(mut order: Value, name: &str, value: impl Into<Value>) -> Value {
    order[name] = value.into();
    order
}

#[test]
fn a_replace_keeps_post_only_hidden_and_iceberg() {
    let site = ApiVenue::new();
    let _beta = site.beta_offers();
    let reprice = |order: Value, price: &str| {
        site.trader.put(&site.enter(&order), &json!({ "price": price, "quantity": "50" })).json
    };
    let bid = || order("BUY", "50", "24.00");
    let maker = reprice(with(bid(), "postOnly", true), "25.00");
    assert_eq!(
        fields(&maker, "status cancelReason postOnly executedQuantity"),
        json!(["CANCELED", "POST_ONLY", true, "0"])
    );
    let hidden = reprice(with(bid(), "hidden", true), "24.20");
    assert_eq!(fields(&hidden, "status hidden"), json!(["NEW", true]));
    let iceberg = reprice(with(bid(), "displayQuantity", "10"), "24.10");
    assert_eq!(fields(&iceberg, "status displayQuantity"), json!(["NEW", "10"]));
    site.await_book("bids", &json!([["24.10", "10"]]));
    let none = site.trader.post("/v1/order", &with(bid(), "displayQuantity", "0"));
    assert_eq!(none.problem(), (400, "INVALID_DISPLAY_QUANTITY"));
}

#[test]
fn a_plain_market_order_takes_what_there_is() {
    let site = ApiVenue::new();
    let _beta = site.beta_offers();
    let buy = json!({ "symbol": "ACME", "side": "BUY", "quantity": "100", "type": "MARKET" });
    let names = "timeInForce executedQuantity averagePrice status cancelReason";
    let outcome = || fields(&site.trader.post("/v1/order", &buy).json, names);
    assert_eq!(outcome(), json!(["IOC", "60", "25.00", "CANCELED", "IMMEDIATE_OR_CANCEL"]));
    assert_eq!(outcome(), json!(["IOC", "0", null, "CANCELED", "IMMEDIATE_OR_CANCEL"]));
}

#[test]
fn busts_and_corrections_change_the_totals_and_a_replace_loses_no_shares() {
    let site = ApiVenue::new();
    let first = site.enter(&order("BUY", "100", "25.00"));
    let mut beta = site.venue.broker("BETA01");
    beta.sells(40, "ACME", "25.00");
    beta.sells(10, "ACME", "25.00");
    site.await_book("bids", &json!([["25.00", "50"]]));
    let trades = site.anybody().get("/v1/marketdata/trades?symbol=ACME").json;
    let id = |place: usize| trades[place]["id"].as_str().unwrap();
    site.venue.operate(&["bust", "--match", id(0), "--yes"]);
    let names = "quantity executedQuantity bustedQuantity remainingQuantity averagePrice";
    let totals = |path: &str| fields(&site.reader.get(path).json, names);
    eventually("the bust shows", || totals(&first) == json!(["100", "10", "40", "50", "25.00"]));

    let second = site.trader.put(&first, &json!({ "price": "24.90", "quantity": "100" })).json;
    assert_eq!(fields(&second, names), json!(["100", "10", "0", "90", "25.00"]));
    let second = format!("/v1/order/{}", second["orderId"].as_str().unwrap());
    site.venue.operate(&["correct", "--match", id(1), "--price", "24.50", "--yes"]);
    beta.sells(20, "ACME", "24.90");
    let corrected = json!(["100", "30", "0", "70", "24.76666666"]);
    eventually("the correction shows", || totals(&second) == corrected);
    let trades = site.anybody().get("/v1/marketdata/trades?symbol=ACME").json;
    assert_eq!(fields(&trades[0], "amended price"), json!(["BUSTED", "25.00"]));
    assert_eq!(fields(&trades[1], "amended price"), json!(["CORRECTED", "24.50"]));
}

#[test]
fn what_is_free_is_exactly_what_the_engine_lets_go() {
    let market = SMALL_MARKET.replace("maker_bp = \"-0.20\"", "maker_bp = \"0.37\"");
    let site = ApiVenue::of_market(&market);
    site.trades_at("25.33");
    site.next_day(|_| ());
    site.enter(&order("BUY", "777", "24.99"));
    site.enter(&order("SELL", "300", "26.00"));
    let on_close = json!({
        "symbol": "ACME", "side": "BUY", "quantity": "9", "type": "MARKET", "auction": "CLOSING",
    });
    let on_close = site.trader.put(&site.enter(&on_close), &json!({ "quantity": "11" })).json;
    assert_eq!(fields(&on_close, "type auction status"), json!(["MARKET", "CLOSING", "NEW"]));
    let mut beta = site.venue.broker("BETA01");
    beta.sells(13, "ACME", "24.99");
    site.await_book("bids", &json!([["24.99", "764"]]));

    let account = site.reader.get("/v1/account").json;
    assert_eq!(account["positions"][0]["held"], "300");
    let mut reference = 1_000;
    for (asset, least, row) in [("USD", "0.0001", "balances"), ("ACME", "1", "positions")] {
        let mut withdraw = |amount| {
            reference += 1;
            let reference = reference.to_string();
            site.venue
                .run(1, &["market", "withdraw", "1001", amount, asset, "--reference", &reference])
        };
        withdraw(account[row][0]["free"].as_str().unwrap()).must_succeed();
        assert!(!withdraw(least).0, "more {asset} was free than {account}");
    }
}

#[test]
fn a_replace_keeps_the_price_or_quantity_that_it_omits() {
    let site = ApiVenue::new();
    let path = site.enter(&with(order("BUY", "10", "24.00"), "clientOrderId", "a"));
    site.enter(&order("SELL", "3", "24.00"));
    assert_eq!(site.trader.put(&path, &json!({})).problem(), (400, "INVALID_BODY"));
    let terms = json!({ "price": "24.05", "clientOrderId": "b" });
    for path in [&path, "/v1/order/client:a"] {
        let moved = site.trader.put(path, &terms).json;
        assert_eq!(fields(&moved, "price quantity remainingQuantity"), json!(["24.05", "10", "7"]));
    }
    let grown = site.trader.put("/v1/order/client:b", &json!({ "quantity": "20" })).json;
    assert_eq!(fields(&grown, "price remainingQuantity"), json!(["24.05", "17"]));
}

#[test]
fn a_stop_order_shows_and_holds_the_limit_of_the_tightest_collar() {
    let collar = "[[limit]]\nfirm = 'ALFA'\nsymbol = 'ACME'\ncollar_bp = 500\n";
    let site = ApiVenue::of_market(&[SMALL_MARKET, collar].concat());
    for (symbol, bps) in [("ACME", 500), ("GLOBX", 1_000)] {
        let path = format!("/v1/account/protection?symbol={symbol}");
        assert_eq!(site.reader.get(&path).json, json!({ "basisPoints": bps }));
    }
    let path = site.enter(&json!({
        "symbol": "ACME", "side": "BUY", "quantity": "10", "type": "STOP", "stopPrice": "26.01",
        "timeInForce": "GTC",
    }));
    for _ in 0..2 {
        let shown = fields(&site.reader.get(&path).json, "type price protectionPrice");
        assert_eq!(shown, json!(["STOP", null, "27.31"]));
        assert_eq!(site.reader.get("/v1/account").json["balances"][0]["held"], "273.10");
        site.next_day(|_| ());
    }
}

#[test]
fn an_on_close_buy_holds_at_twice_the_close_although_an_odd_lot_came_later() {
    let site =
        ApiVenue::of_market(&SMALL_MARKET.replacen("lot_size = 1\n", "round_lot = 5000\n", 1));
    site.trades_at("26.00");
    site.next_day(|_| ());
    site.enter(&json!({
        "symbol": "ACME", "side": "BUY", "quantity": "10", "type": "MARKET", "auction": "CLOSING",
    }));
    assert_eq!(site.reader.get("/v1/account").json["balances"][0]["held"], "500.00");
}

#[test]
fn a_stop_order_cancels_its_owners_resting_order_and_other_orders_cancel_themselves() {
    let market = SMALL_MARKET.replacen("self_match = \"none\"", "self_match = \"account\"", 1);
    let site = ApiVenue::of_market(&market);
    let stop = json!({
        "symbol": "ACME", "side": "SELL", "quantity": "400", "type": "STOP", "stopPrice": "24.00",
    });
    let changed = site.trader.put(&site.enter(&stop), &json!({ "quantity": "500" })).json;
    let stop = format!("/v1/order/{}", changed["orderId"].as_str().unwrap());
    let bid = site.enter(&order("BUY", "10", "23.90"));
    let end = |path: &str| fields(&site.trader.get(path).json, "executedQuantity cancelReason");
    assert_eq!(end(&site.enter(&order("SELL", "10", "23.90"))), json!(["0", "SELF_MATCH"]));

    let mut beta = site.venue.broker("BETA01");
    beta.bids(1_000, "ACME", "23.89");
    beta.bids(1, "ACME", "24.00");
    beta.sells(1, "ACME", "24.00");
    eventually("the stop order is filled", || site.trader.get(&stop).json["status"] == "FILLED");
    assert_eq!([&stop, &bid].map(|it| end(it)), [json!(["500", null]), json!(["0", "SELF_MATCH"])]);
}

#[test]
fn a_stop_order_cancels_no_order_of_another_customer() {
    let market = SMALL_MARKET.replacen("self_match = \"none\"", "self_match = \"firm\"", 1);
    let other = "[[account]]\nnumber = 1002\nfirm = 'ALFA'\nstatus = 'approved'\ncash.USD = '999'";
    let site = ApiVenue::of_market(&format!("{market}\n{other}"));
    let stop = site.enter(&json!({
        "symbol": "ACME", "side": "SELL", "quantity": "500", "type": "STOP", "stopPrice": "24.00",
    }));
    let other = site.customer("1002");
    let bid = other.post("/v1/order", &order("BUY", "10", "23.90"));
    let mut beta = site.venue.broker("BETA01");
    beta.bids(1, "ACME", "24.00");
    beta.sells(1, "ACME", "24.00");
    eventually("the stop order ends", || site.trader.get(&stop).json["status"] == "CANCELED");
    assert_eq!(other.get(&bid.headers["location"]).json["status"], "NEW");
}

#[test]
fn a_market_order_beside_an_offer_beyond_its_collar_is_told_of_the_collar() {
    let site = ApiVenue::new();
    let buy = json!({ "symbol": "ACME", "side": "BUY", "quantity": "10", "type": "MARKET" });
    let end = || fields(&site.trader.post("/v1/order", &buy).json, "status cancelReason");
    assert_eq!(end(), json!(["CANCELED", "IMMEDIATE_OR_CANCEL"]));
    site.venue.broker("BETA01").offers(500, "ACME", "28.00");
    assert_eq!(end(), json!(["CANCELED", "COLLAR"]));
}
