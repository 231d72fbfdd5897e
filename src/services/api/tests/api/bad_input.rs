//! A bad request gets its status and error code, and does not affect other callers.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use rialto_harness::http::{Caller, now};
use rialto_harness::{VenuePlan, eventually, installed, wait_for};
use serde_json::{Value, json};

use crate::site::ApiVenue;
use crate::trading::order;

#[test]
fn a_signature_is_of_this_request_at_this_time_and_counts_once() {
    // A venue's server would refuse all timestamps from before its start, whatever their window.
    let site = ApiVenue::separate(&VenuePlan::bare_node());
    let trader = &site.trader;
    let path = "/v1/order";
    let body = order("BUY", "1", "24.00").to_string();
    let send = |headers: &[(&'static str, String)], path: &str, body: &str| {
        trader.send_as("POST", path, headers, body)
    };
    let good = trader.signed(now(), "POST", path, &body);
    assert_eq!(send(&good, path, &body).status, 201);
    assert_eq!(send(&good, path, &body).problem(), (401, "REPLAYED_REQUEST"));
    assert_eq!(send(&good, "/v1/order?x=1", &body).problem(), (401, "BAD_SIGNATURE"));
    let other = body.replace("24.00", "24.01");
    assert_eq!(send(&good, path, &other).problem(), (401, "BAD_SIGNATURE"));
    for (time, code) in [
        (now() - 6_000, "TIMESTAMP_OUT_OF_WINDOW"),
        (now() + 60_000, "TIMESTAMP_OUT_OF_WINDOW"),
        (0, "TIMESTAMP_OUT_OF_WINDOW"),
    ] {
        let headers = trader.signed(time, "POST", path, &body);
        assert_eq!(send(&headers, path, &body).problem(), (401, code));
    }
    let mut late = trader.signed(now() - 6_000, "POST", path, &body);
    late.push(("X-RECV-WINDOW", "30000".to_owned()));
    assert_eq!(send(&late, path, &body).status, 201);
    for (place, value, code) in [
        (0, "nobody", "UNKNOWN_KEY"),
        (1, "yesterday", "INVALID_TIMESTAMP"),
        (2, "", "BAD_SIGNATURE"),
        (2, "00", "BAD_SIGNATURE"),
        (3, "0", "INVALID_WINDOW"),
        (3, "60001", "INVALID_WINDOW"),
    ] {
        let mut headers = trader.signed(now(), "POST", path, &body);
        headers.push(("X-RECV-WINDOW", "5000".to_owned()));
        headers[place].1 = value.to_owned();
        assert_eq!(send(&headers, path, &body).problem(), (401, code), "{value}");
    }
    assert_eq!(
        site.reader.post(path, &order("BUY", "1", "24.00")).problem(),
        (403, "KEY_MAY_NOT_TRADE")
    );
    assert_eq!(site.reader.get("/v1/orders").json["orders"].as_array().unwrap().len(), 2);
}

#[test]
fn a_body_is_json_of_the_right_form() {
    let site = ApiVenue::new();
    let changed = |key: &str, value: Value| {
        let mut order = order("BUY", "1", "24.00");
        order[key] = value;
        order.to_string()
    };
    let deep = "[".repeat(10_000);
    for (body, code) in [
        (String::new(), "UNSUPPORTED_MEDIA_TYPE"),
        ("{".to_owned(), "INVALID_BODY"),
        ("null".to_owned(), "INVALID_BODY"),
        (deep, "INVALID_BODY"),
        (changed("colour", json!("red")), "INVALID_BODY"),
        (changed("quantity", json!(1)), "INVALID_BODY"),
        (changed("price", json!(24.0)), "INVALID_BODY"),
        (changed("symbol", json!(1)), "INVALID_BODY"),
        (changed("side", json!("buy")), "INVALID_BODY"),
        (changed("postOnly", json!("true")), "INVALID_BODY"),
        (changed("quantity", json!("0")), "INVALID_QUANTITY"),
        (changed("quantity", json!("1.5")), "INVALID_QUANTITY"),
        (changed("quantity", json!("1000000")), "INVALID_QUANTITY"),
        (changed("price", json!("-1")), "INVALID_PRICE"),
        (changed("price", json!("1e2")), "INVALID_PRICE"),
        (changed("price", json!("0")), "INVALID_PRICE"),
        (changed("price", json!("99999999")), "INVALID_PRICE"),
        (changed("price", json!(null)), "INVALID_PRICE"),
        (changed("type", json!("MARKET")), "INVALID_PRICE"),
        (changed("symbol", json!("NONE")), "UNKNOWN_SYMBOL"),
        (changed("symbol", json!("<script>")), "UNKNOWN_SYMBOL"),
    ] {
        let status = match code {
            "UNSUPPORTED_MEDIA_TYPE" => 415,
            "UNKNOWN_SYMBOL" => 404,
            _ => 400,
        };
        assert_eq!(
            site.trader.send("POST", "/v1/order", &body).problem(),
            (status, code),
            "{body:.99}"
        );
    }
    let caller =
        Caller { headers: vec![("Content-Type", "text/plain".to_owned())], ..site.trader.clone() };
    let answer = caller.post("/v1/order", &order("BUY", "1", "24.00"));
    assert_eq!(answer.problem(), (415, "UNSUPPORTED_MEDIA_TYPE"));
    let huge = format!("\"{}\"", "x".repeat(20_000));
    assert_eq!(site.trader.send("POST", "/v1/order", &huge).problem(), (413, "BODY_TOO_LARGE"));
    assert_eq!(site.reader.get("/v1/orders").json["orders"], json!([]));
}

#[test]
fn parameters_and_addresses_that_are_wrong_are_named() {
    let site = ApiVenue::new();
    for (path, status, code) in [
        ("/v1/marketdata/orderBook/L2", 400, "INVALID_PARAMETER"),
        ("/v1/marketdata/orderBook/L2?symbol=NONE", 404, "UNKNOWN_SYMBOL"),
        ("/v1/marketdata/orderBook/L2?symbol=%00%ff", 404, "UNKNOWN_SYMBOL"),
        ("/v1/marketdata/orderBook/L2?symbol=ACME&depth=501", 400, "INVALID_DEPTH"),
        ("/v1/marketdata/orderBook/L2?symbol=ACME&deep=5", 400, "INVALID_PARAMETER"),
        ("/v1/marketdata/trades?symbol=ACME&limit=0", 400, "INVALID_LIMIT"),
        ("/v1/marketdata/trades?symbol=ACME&limit=-1", 400, "INVALID_PARAMETER"),
        ("/v1/marketdata/trades?symbol=ACME&limit=ten", 400, "INVALID_PARAMETER"),
        ("/v1/marketdata/candles?symbol=ACME&resolution=2m", 400, "INVALID_RESOLUTION"),
        ("/v1/nothing", 404, "NOT_FOUND"),
        ("/../Cargo.toml", 404, "NOT_FOUND"),
        ("/v1/orders", 401, "NOT_SIGNED_IN"),
    ] {
        let answer = site.anybody().get(path);
        assert_eq!(answer.problem(), (status, code), "{path}");
        assert_eq!(answer.json["requestId"], answer.headers["x-request-id"][..]);
    }
    for id in ["0", "1", "-1", "x", "99999999999999999999999", "%2e%2e"] {
        let path = format!("/v1/order/{id}");
        assert_eq!(site.trader.get(&path).problem(), (404, "ORDER_NOT_FOUND"), "{id}");
        assert_eq!(
            site.trader.send("DELETE", &path, "").problem(),
            (404, "ORDER_NOT_FOUND"),
            "{id}"
        );
    }
    assert_eq!(site.trader.get("/v1/order/%ff").problem(), (400, "INVALID_PARAMETER"));
    let answer = site.anybody().send("POST", "/v1/time", "");
    assert_eq!(answer.problem(), (405, "METHOD_NOT_ALLOWED"));
    assert_eq!(answer.headers["allow"], "GET,HEAD");
    let foreign = Caller { headers: vec![("Host", "evil.example".to_owned())], ..site.anybody() };
    assert_eq!(foreign.get("/v1/time").problem(), (421, "UNKNOWN_HOST"));
}

#[test]
fn whoever_asks_too_much_waits() {
    // Even a slow host exceeds this rate.
    let site = ApiVenue::with("api.rate = 2");
    let refused =
        (0..1_000).map(|_| site.anybody().get("/v1/time")).find(|a| a.status != 200).unwrap();
    assert_eq!(refused.problem(), (429, "TOO_MANY_REQUESTS"));
    assert_eq!(
        (&refused.headers["ratelimit-limit"][..], &refused.headers["ratelimit-remaining"][..]),
        ("4", "0")
    );
    assert!(refused.headers["retry-after"].parse::<u32>().unwrap() >= 1);
}

#[test]
fn a_thousand_connections_of_one_address_keep_nobody_else_out() {
    let site = ApiVenue::new();
    let mut crowd: Vec<_> = (0..1_000).map(|_| TcpStream::connect(site.address).unwrap()).collect();
    // The first hundred have a place. Of the others some may ask, to be told that they have none.
    let request = format!("GET /v1/time HTTP/1.1\r\nHost: {}\r\n\r\n", site.address);
    let mut answer = [0; 12];
    crowd[0].write_all(request.as_bytes()).unwrap();
    crowd[0].read_exact(&mut answer).unwrap();
    assert_eq!(&answer, b"HTTP/1.1 200");
    let refused = wait_for("an answer", || site.anybody().try_get("/v1/time"));
    assert_eq!(refused.problem(), (429, "TOO_MANY_CONNECTIONS"));
    assert_eq!(refused.headers["retry-after"], "1");

    let mut neighbour = installed("curl", "curl");
    neighbour.args(["--silent", "--show-error", "--interface", "127.0.0.2"]);
    let output = neighbour.arg(format!("http://{}/v1/time", site.address)).output().unwrap();
    let answer: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(answer["time"].is_u64(), "{output:?}");
    drop(crowd);
    eventually("the address has a place again", || {
        site.anybody().try_get("/v1/time").is_some_and(|answer| answer.status == 200)
    });
}

mod long {
    use super::*;

    #[test]
    fn a_body_that_does_not_come_is_not_waited_for() {
        let site = ApiVenue::new();
        let head = format!(
            "POST /v1/order HTTP/1.1\r\nHost: {}\r\nContent-Type: application/json\r\n\
             Content-Length: 100\r\nConnection: close\r\n\r\n{{\"symbol\":",
            site.address
        );
        let answer = site.anybody().send_bytes(head.as_bytes());
        assert_eq!(answer.problem(), (408, "BODY_TOO_SLOW"));
    }
}
