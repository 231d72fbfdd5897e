//! Orders from a caller to the exchange and back.

use rialto_harness::{Backend, Caller, PLACEMENTS, VenuePlan};
use serde_json::{Value, json};

use crate::site::{ApiVenue, plan};

pub(crate) fn order(side: &str, quantity: &str, price: &str) -> Value {
    json!({ "symbol": "ACME", "side": side, "quantity": quantity, "price": price })
}

/// The values of the fields with these names, which spaces separate.
pub(crate) fn fields(object: &Value, names: &str) -> Value {
    let field = |name| object.get(name).unwrap_or_else(|| panic!("no {name} in {object}")).clone();
    names.split(' ').map(field).collect()
}

#[test]
fn an_order_is_entered_seen_replaced_and_canceled() {
    let site = ApiVenue::start(&plan(1).backend(Backend::Dpdk));
    let placed = site.trader.post("/v1/order", &order("BUY", "100", "24.00"));
    assert_eq!(placed.status, 201, "{placed:?}");
    assert_eq!((&placed.json["status"], &placed.json["fills"]), (&json!("NEW"), &json!([])));
    assert!(placed.json["exchangeNs"].as_u64().unwrap() > 0);
    let path = &placed.headers["location"];
    let seen = site.reader.get(path);
    assert_eq!((seen.status, &seen.json["orderId"]), (200, &placed.json["orderId"]));
    assert_eq!(site.anybody().get(path).problem(), (401, "NOT_SIGNED_IN"));
    let book = site.anybody().get("/v1/marketdata/orderBook/L2?symbol=ACME").json;
    assert_eq!(book["bids"], json!([["24.00", "100"]]));

    let terms = json!({ "price": "24.10", "quantity": "80" }).to_string();
    let replaced = site.trader.send("PUT", path, &terms);
    assert_eq!((replaced.status, &replaced.json["price"]), (200, &json!("24.10")), "{replaced:?}");
    assert_eq!(site.trader.get(path).json["status"], "REPLACED");
    assert_eq!(site.trader.send("PUT", path, &terms).problem(), (409, "ORDER_NOT_OPEN"));
    let path = format!("/v1/order/{}", replaced.json["orderId"].as_str().unwrap());
    for _ in 0..2 {
        let canceled = site.trader.send("DELETE", &path, "");
        assert_eq!((canceled.status, &canceled.json["status"]), (200, &json!("CANCELED")));
    }
    let orders = site.reader.get("/v1/orders?symbol=ACME").json;
    let statuses: Vec<_> =
        orders["orders"].as_array().unwrap().iter().map(|o| &o["status"]).collect();
    assert_eq!(statuses, ["REPLACED", "CANCELED"]);
    assert_eq!(site.reader.get("/v1/orders?open=true").json["orders"], json!([]));
    let book = site.anybody().get("/v1/marketdata/orderBook/L2?symbol=ACME").json;
    assert_eq!(book["bids"], json!([]));
}

#[test]
fn a_trade_is_seen_by_its_buyer_and_by_everybody() {
    let site = ApiVenue::start(&plan(1).placement(PLACEMENTS[2]));
    let _beta = site.beta_offers();
    let before = site.reader.get("/v1/account").json;
    let mut buy = order("BUY", "100", "25.10");
    buy["timeInForce"] = json!("IOC");
    let placed = site.trader.post("/v1/order", &buy).json;
    assert_eq!(
        (&placed["status"], &placed["executedQuantity"]),
        (&json!("CANCELED"), &json!("60"))
    );
    let fill = &placed["fills"][0];
    assert_eq!((&fill["price"], &fill["liquidity"]), (&json!("25.00"), &json!("TAKER")));
    let id = placed["orderId"].as_str().unwrap();
    let executions = site.reader.get(&format!("/v1/execution?orderId={id}")).json;
    assert_eq!(executions, json!({ "executions": [fill], "nextCursor": null }));
    let trades = site.anybody().get("/v1/marketdata/trades?symbol=ACME").json;
    assert_eq!((&trades[0]["id"], &trades[0]["side"]), (&fill["executionId"], &json!("BUY")));
    let ticker = site.anybody().get("/v1/marketdata/ticker?symbol=ACME").json;
    assert_eq!((&ticker["last"], &ticker["volume"]), (&json!("25.00"), &json!("60")));
    let candles = site.anybody().get("/v1/marketdata/candles?symbol=ACME&resolution=1d").json;
    assert_eq!(
        candles["candles"][0].as_array().unwrap()[1..],
        ["25.00", "25.00", "25.00", "25.00", "60"]
    );

    // 1,500.00 and a fee of 0.30 basis points.
    let after = site.reader.get("/v1/account").json;
    assert_eq!(before["balances"][0]["amount"], "1000000.00");
    assert_eq!(after["balances"][0]["amount"], "998499.955");
    assert_eq!(
        (&before["positions"][0], &after["positions"][0]),
        (
            &json!({ "symbol": "ACME", "quantity": "10000", "held": "0", "free": "10000" }),
            &json!({ "symbol": "ACME", "quantity": "10060", "held": "0", "free": "10060" }),
        )
    );
}

#[test]
fn what_the_exchange_refuses_has_its_reason() {
    let site = ApiVenue::new();
    for (order, code) in [
        (order("BUY", "100", "25.001"), "INVALID_PRICE"),
        (order("BUY", "100000", "25.00"), "INSUFFICIENT_FUNDS"),
        (order("BUY", "100001", "0.01"), "ORDER_QUANTITY_EXCEEDED"),
        (order("SELL", "10001", "25.00"), "INSUFFICIENT_FUNDS"),
        (
            json!({
                "symbol": "ACME", "side": "BUY", "quantity": "1", "type": "MARKET",
                "auction": "OPENING",
            }),
            "INVALID_CROSS",
        ),
    ] {
        assert_eq!(site.trader.post("/v1/order", &order).problem(), (422, code), "{order}");
    }
}

#[test]
fn a_browser_signs_in_once_by_its_link_and_trades_from_its_page_alone() {
    signs_in(&ApiVenue::new());
    signs_in(&ApiVenue::separate(&VenuePlan::bare_node()));
}

#[test]
fn the_cookie_is_secure_behind_a_proxy_with_tls() {
    let site = ApiVenue::new();
    let link = site.link();
    let proxy = Caller { headers: vec![("X-Forwarded-Proto", "https".into())], ..site.anybody() };
    let signed_in = proxy.get(link.split_once(&site.address.to_string()).unwrap().1);
    assert!(signed_in.headers["set-cookie"].contains("Secure"));
}

fn signs_in(site: &ApiVenue) {
    let link = site.link();
    let path = link.split_once(&site.address.to_string()).unwrap().1;
    let signed_in = site.anybody().get(path);
    assert_eq!((signed_in.status, &signed_in.headers["location"][..]), (303, "/"));
    assert_eq!(site.anybody().get(path).problem(), (401, "LINK_USED"));
    let cookie = &signed_in.headers["set-cookie"];
    assert!(cookie.contains("HttpOnly") && cookie.contains("SameSite=Strict"), "{cookie}");
    assert!(!cookie.contains("Secure"), "{cookie}");
    let cookie = cookie.split(';').next().unwrap().to_owned();
    let mut browser = Caller { headers: vec![("Cookie", cookie)], ..site.anybody() };
    assert_eq!(browser.get(path).status, 303);
    assert_eq!(browser.get("/sign-in?token=0").problem(), (401, "LINK_USED"));
    assert_eq!(browser.get("/v1/account").json["account"], "1001");
    let order = order("BUY", "1", "24.00");
    assert_eq!(browser.post("/v1/order", &order).problem(), (403, "FOREIGN_ORIGIN"));
    browser.headers.push(("Origin", format!("http://{}", site.address)));
    browser.headers.push(("X-Account", "1002".to_owned()));
    assert_eq!(browser.post("/v1/order", &order).problem(), (403, "OTHER_ACCOUNT"));
    browser.headers.pop();
    assert_eq!(browser.post("/v1/order", &order).status, 201);
    assert_eq!(browser.send("DELETE", "/v1/session", "").status, 204);
    assert_eq!(browser.get("/v1/account").problem(), (401, "NOT_SIGNED_IN"));

    let invited = site.reader.post("/v1/session", &json!({}));
    let path = invited.json["path"].as_str().unwrap();
    let cookie = site.anybody().get(path).headers["set-cookie"].clone();
    cookie.split(';').next().unwrap().clone_into(&mut browser.headers[0].1);
    assert_eq!(browser.get("/v1/account").status, 200);
    assert_eq!(browser.post("/v1/order", &order).problem(), (403, "KEY_MAY_NOT_TRADE"));
}

#[test]
fn lists_and_cancel_all_select_by_symbol_time_and_order() {
    let site = ApiVenue::new();
    let globx = |side| json!({ "symbol": "GLOBX", "side": side, "quantity": "2", "price": "112" });
    let orders = [order("BUY", "1", "24.00"), globx("BUY"), globx("SELL"), globx("BUY")];
    let placed = orders.map(|order| site.trader.post("/v1/order", &order).json);
    site.trades_at("25.00");
    let id = |place: usize| placed[place]["orderId"].as_str().unwrap();
    let ids = |path: String, rows: &str| -> Vec<_> {
        let rows = site.reader.get(&path).json[rows].take();
        rows.as_array().unwrap().iter().map(|row| row["orderId"].clone()).collect()
    };
    let orders = |query: &str| ids(format!("/v1/orders?{query}"), "orders");
    let fills = |query: &str| ids(format!("/v1/execution?{query}"), "executions");
    assert_eq!(orders("symbol=GLOBX"), [id(1), id(2), id(3)]);
    assert_eq!(orders(&format!("symbol=GLOBX&after={}&limit=1", id(1))), [id(2)]);
    assert_eq!(orders("open=true"), [id(0), id(3)]);
    assert_eq!(orders(&format!("open=true&after={}", id(0))), [id(3)]);
    assert_eq!(fills("symbol=GLOBX"), [id(1), id(2)]);
    assert_eq!(fills(&format!("orderId={}", id(2))), [id(2)]);
    assert!(fills(&format!("orderId={}&symbol=ACME", id(2))).is_empty());
    let time = placed[2]["time"].as_u64().unwrap();
    let (before, from) = (format!("endTime={time}"), format!("startTime={time}"));
    assert_eq!([orders(&before), orders(&from)].concat(), orders(""));
    assert!(orders(&from).contains(&json!(id(2))) && fills(&before).is_empty());
    assert_eq!(fills(&from).len(), 4);

    assert_eq!(site.reader.send("DELETE", "/v1/orders", "").problem(), (403, "KEY_MAY_NOT_TRADE"));
    let canceled = site.trader.send("DELETE", "/v1/orders?symbol=GLOBX", "").json;
    assert_eq!(canceled, json!({ "canceled": [id(3)], "open": [] }));
    assert_eq!(orders("open=true"), [id(0)]);
}
