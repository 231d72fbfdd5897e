//! The messages of a WebSocket.

use rialto_config::venue::Program;
use rialto_harness::process::memory;
use rialto_harness::websocket::{Socket, ask, ending, hear, open};
use serde_json::{Value, json};

use crate::site::ApiVenue;
use crate::trading::order;

#[test]
fn a_book_is_a_picture_and_then_its_changes_and_equals_rest_at_the_same_number() {
    let site = ApiVenue::new();
    site.trader.post("/v1/order", &order("BUY", "100", "24.00"));
    let mut socket = open(&site.anybody());
    ask(
        &mut socket,
        &json!({ "op": "subscribe", "channel": "book", "symbol": "ACME", "depth": 5 }),
    );
    let picture = hear(&mut socket);
    assert_eq!(
        (&picture["type"], &picture["bids"]),
        (&json!("snapshot"), &json!([["24.00", "100"]]))
    );
    site.trader.post("/v1/order", &order("BUY", "50", "24.10"));
    let change = hear(&mut socket);
    assert_eq!((&change["type"], &change["pu"]), (&json!("change"), &picture["u"]));
    assert_eq!((&change["b"], &change["a"]), (&json!([["24.10", "50"]]), &json!([])));
    let book = site.anybody().get("/v1/marketdata/orderBook/L2?symbol=ACME").json;
    assert_eq!(
        (&book["lastUpdateId"], &book["bids"]),
        (&change["u"], &json!([["24.10", "50"], ["24.00", "100"]]))
    );
    // The same channel again is another topic in its place.
    ask(&mut socket, &json!({ "op": "subscribe", "channel": "book", "symbol": "GLOBX" }));
    let picture = hear(&mut socket);
    assert_eq!((&picture["symbol"], &picture["bids"]), (&json!("GLOBX"), &json!([])));
}

#[test]
fn a_thousand_clients_hear_the_same_and_take_little_memory() {
    const CLIENTS: u64 = 1_000;
    rialto::sys::process::raise_file_limit().unwrap();
    let site = ApiVenue::with("api.connections_each = 1100");
    let server = site.venue.companion(1, Program::Api);
    let before = memory(server).unwrap();
    let mut sockets: Vec<_> = (0..CLIENTS).map(|_| open(&site.anybody())).collect();
    for socket in &mut sockets {
        ask(socket, &json!({ "op": "subscribe", "channel": "book", "symbol": "ACME" }));
        assert_eq!(hear(socket)["type"], "snapshot");
    }
    let each = memory(server).unwrap().saturating_sub(before) / CLIENTS;
    assert!(each < 64 * 1_024, "{each} bytes for each client");
    site.trader.post("/v1/order", &order("BUY", "100", "24.00"));
    let changes: Vec<_> = sockets.iter_mut().map(hear).collect();
    assert_eq!(changes[0]["b"], json!([["24.00", "100"]]));
    assert!(changes.iter().all(|change| *change == changes[0]));
}

#[test]
fn an_account_hears_of_its_orders_and_nobody_else_does() {
    let site = ApiVenue::new();
    let mut stranger = open(&site.anybody());
    ask(&mut stranger, &json!({ "op": "subscribe", "channel": "orders" }));
    let complaint = hear(&mut stranger);
    assert_eq!(
        (&complaint["code"], &complaint["channel"]),
        (&json!("NOT_SIGNED_IN"), &json!(null))
    );

    let mut socket = open(&site.reader);
    ask(&mut socket, &json!({ "op": "subscribe", "channel": "orders" }));
    assert_eq!(hear(&mut socket)["orders"], json!([]));
    let placed = site.trader.post("/v1/order", &order("BUY", "100", "24.00")).json;
    let news = hear(&mut socket);
    assert_eq!(
        (&news["type"], &news["orders"][0]["orderId"]),
        (&json!("change"), &placed["orderId"])
    );
    ask(&mut socket, &json!({ "op": "subscribe", "channel": "account" }));
    let account = hear(&mut socket)["account"].clone();
    assert_eq!((&account["number"], &account["cash"]), (&json!(1001), &json!(1_000_000)));
}

#[test]
fn instruments_and_figures_come_by_themselves_and_wrong_requests_are_answered() {
    let site = ApiVenue::new();
    let mut socket = open(&site.anybody());
    ask(&mut socket, &json!({ "op": "subscribe", "channel": "instruments" }));
    let rows = hear(&mut socket)["rows"].clone();
    let acme = rows.as_array().unwrap().iter().find(|row| row["symbol"] == "ACME").unwrap();
    assert_eq!(
        (&acme["name"], &acme["decimals"], &acme["phase"]),
        (&json!("Acme Corp"), &json!(2), &json!("CONTINUOUS"))
    );
    ask(&mut socket, &json!({ "op": "unsubscribe", "channel": "instruments" }));
    ask(&mut socket, &json!({ "op": "subscribe", "channel": "ticker", "symbol": "ACME" }));
    let ticker = |wanted: Value| {
        move |message: &Value| message["channel"] == "ticker" && message["bid"] == wanted
    };
    let mut heard = std::iter::repeat_with(|| hear(&mut socket));
    assert_eq!(heard.find(ticker(json!(null))).unwrap()["previous"], "25.00");
    site.trader.post("/v1/order", &order("BUY", "100", "24.00"));
    assert_eq!(heard.find(ticker(json!(["24.00", "100"]))).unwrap()["type"], "change");
    ask(&mut socket, &json!({ "op": "unsubscribe", "channel": "ticker" }));
    ask(&mut socket, &json!({ "op": "subscribe", "channel": "stats" }));
    let stats =
        std::iter::repeat_with(|| hear(&mut socket)).find(|m| m["type"] == "change").unwrap();
    assert_eq!(stats["cluster"]["nodes"][0]["role"], "leader");
    assert_eq!(stats["latency"]["stages"].as_array().unwrap().len(), 7);
    ask(&mut socket, &json!({ "op": "unsubscribe", "channel": "stats" }));
    ask(&mut socket, &json!({ "op": "unsubscribe", "channel": "instruments" }));
    for (request, code) in [
        (json!({ "op": "dance" }), "INVALID_BODY"),
        (json!({ "op": "subscribe", "channel": "secrets" }), "UNKNOWN_CHANNEL"),
        (json!({ "op": "subscribe", "channel": "book" }), "INVALID_PARAMETER"),
        (json!({ "op": "subscribe", "channel": "book", "symbol": "NONE" }), "UNKNOWN_SYMBOL"),
        (
            json!({ "op": "subscribe", "channel": "book", "symbol": "ACME", "depth": 3 }),
            "INVALID_DEPTH",
        ),
        (json!({ "op": "add", "channel": "book", "symbols": [] }), "INVALID_PARAMETER"),
        (json!({ "op": "add", "channel": "tickers", "symbols": ["ACME"] }), "INVALID_PARAMETER"),
        (json!({ "op": "add", "channel": "host", "colour": "red" }), "INVALID_BODY"),
    ] {
        ask(&mut socket, &request);
        let complaint = std::iter::repeat_with(|| hear(&mut socket)).find(|m| m["type"] == "error");
        assert_eq!(complaint.unwrap()["code"], code, "{request}");
    }
    ask(&mut socket, &json!("x".repeat(2_000)));
    assert_eq!(ending(&mut socket), "1009 TOO_LARGE");
    assert_eq!(site.anybody().get("/v1/time").status, 200);
}

#[test]
fn one_connection_follows_several_symbols() {
    let site = ApiVenue::new();
    let mut socket = open(&site.anybody());
    // Bids for each symbol, and returns those whose books are heard of. The book of the last one is
    // always subscribed, and the server publishes books in the order of their symbols.
    let bid_for_all = |socket: &mut Socket| {
        for symbol in ["ACME", "GLOBX", "INITECH"] {
            let bid = json!({ "symbol": symbol, "side": "BUY", "quantity": "1", "price": "1.00" });
            assert_eq!(site.trader.post("/v1/order", &bid).status, 201);
        }
        let mut heard = Vec::new();
        while heard.last() != Some(&json!("INITECH")) {
            let change = hear(socket);
            assert_eq!(change["type"], "change");
            heard.push(change["symbol"].clone());
        }
        heard
    };
    let symbols = ["GLOBX", "INITECH", "GLOBX"];
    ask(&mut socket, &json!({ "op": "subscribe", "channel": "book", "symbols": symbols }));
    ask(&mut socket, &json!({ "op": "add", "channel": "book", "symbol": "ACME", "depth": 5 }));
    let snapshots = [(); 3].map(|()| hear(&mut socket)["symbol"].clone());
    assert_eq!(snapshots, ["GLOBX", "INITECH", "ACME"]);
    assert_eq!(bid_for_all(&mut socket), ["ACME", "GLOBX", "INITECH"]);

    ask(&mut socket, &json!({ "op": "unsubscribe", "channel": "book", "symbol": "GLOBX" }));
    // A request with one wrong symbol changes nothing.
    ask(&mut socket, &json!({ "op": "subscribe", "channel": "book", "symbols": ["GLOBX", "NO"] }));
    assert!(hear(&mut socket)["message"].as_str().unwrap().starts_with("NO: unknown symbol"));
    // Another depth replaces the first.
    ask(&mut socket, &json!({ "op": "add", "channel": "book", "symbol": "ACME", "depth": 10 }));
    assert_eq!(hear(&mut socket)["bids"], json!([["1.00", "1"]]));
    assert_eq!(bid_for_all(&mut socket), ["ACME", "INITECH"]);

    ask(&mut socket, &json!({ "op": "subscribe", "channel": "book", "symbol": "INITECH" }));
    assert_eq!(hear(&mut socket)["type"], "snapshot");
    assert_eq!(bid_for_all(&mut socket), ["INITECH"]);
}

#[test]
fn all_tickers_come_at_once_and_then_those_that_changed() {
    let site = ApiVenue::new();
    let ticker =
        |symbol| site.anybody().get(&format!("/v1/marketdata/ticker?symbol={symbol}")).json;
    let mut socket = open(&site.anybody());
    ask(&mut socket, &json!({ "op": "subscribe", "channel": "tickers" }));
    assert_eq!(hear(&mut socket)["tickers"], json!(["ACME", "GLOBX", "INITECH"].map(ticker)));
    site.trader.post("/v1/order", &order("BUY", "100", "24.00"));
    let changed = hear(&mut socket)["tickers"].clone();
    assert_eq!(
        (&changed, &changed[0]["bid"]),
        (&json!([ticker("ACME")]), &json!(["24.00", "100"]))
    );
    let mut later = open(&site.anybody());
    ask(&mut later, &json!({ "op": "subscribe", "channel": "tickers" }));
    assert_eq!(hear(&mut later)["tickers"][0], changed[0]);
}
