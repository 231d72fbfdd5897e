//! An instrument gets a new symbol between two days, and another takes its old one.

use std::iter;

use rialto_harness::websocket::{ask, hear, subscribed};
use rialto_harness::{SMALL_MARKET, Scratch, prints, python};
use serde_json::json;

use crate::documents::CLIENTS;
use crate::history::with_history;
use crate::trading::fields;

const BY_CCXT: &str = r#"
import sys
from rialto import Rialto
exchange = Rialto({"urls": {"api": sys.argv[1]}, "apiKey": sys.argv[2], "secret": sys.argv[3]})
print({(row["symbol"], row["fee"]["currency"]) for row in exchange.fetch_my_trades(since=1)})
print({row["symbol"] for row in exchange.fetch_orders(since=1)})
print({row["symbol"] for row in exchange.fetch_trades("NEWCO/USD", since=1)})
"#;

#[test]
fn subscribers_are_told_and_old_fills_stay_with_their_instrument() {
    let scratch = Scratch::on_disk();
    let (site, report) = with_history(&scratch);
    site.trades_at("25.00");
    let id_of = |symbol: &str| {
        let products = site.anybody().get(&format!("/v1/products?query={symbol}")).json;
        products["products"][0]["instrumentId"].as_str().unwrap().to_owned()
    };
    let id = id_of("ACME");
    let channels = ["book", "trades", "candles", "ticker"];
    let sockets = channels.map(|channel| subscribed(&site.anybody(), channel));
    site.next_day(|venue| {
        let renamed = SMALL_MARKET.replace("ACME", "NEWCO");
        let reused = "\n[[instrument]]\nsymbol = \"ACME\"\ncurrency = \"USD\"\n\
            tick_size = \"0.01\"\nreference_price = \"5.00\"\n";
        let symbol = "\nsymbol = \"NEWCO\"";
        let marked = renamed.replacen(symbol, &format!("\nrenamed_from = \"ACME\"{symbol}"), 1);
        venue.apply(&marked);
        venue.apply(&(renamed + reused));
    });
    for (channel, mut socket) in channels.into_iter().zip(sockets) {
        let messages = iter::repeat_with(|| hear(&mut socket));
        let mut messages = messages.inspect(|of| assert_eq!(of["symbol"], "ACME", "{of}"));
        let last = messages.find(|message| message["type"] == "error").unwrap();
        let told = fields(&last, "code subscription newSymbol");
        assert_eq!(told, json!(["SYMBOL_CHANGED", channel, "NEWCO"]));
        // The old symbol is free for a new subscription, to the other instrument.
        ask(&mut socket, &json!({ "op": "add", "channel": channel, "symbol": "ACME" }));
        assert_eq!(fields(&hear(&mut socket), "type symbol"), json!(["snapshot", "ACME"]));
    }
    report();
    assert_eq!((id_of("NEWCO") == id, id_of("ACME") == id), (true, false));
    let fill = site.reader.get("/v1/execution?startTime=0").json["executions"][0].take();
    assert_eq!(fields(&fill, "symbol instrumentId feeCurrency"), json!(["ACME", id, "USD"]));
    let (key, secret) = site.reader.key.clone().unwrap();
    let mut command = python();
    command.args(["-B", "-c", BY_CCXT, &format!("http://{}", site.address), &key, &secret]);
    let said = prints(command.env("PYTHONPATH", CLIENTS));
    assert_eq!(said, "{('NEWCO/USD', 'USD')}\n{'NEWCO/USD'}\n{'NEWCO/USD'}\n");
}
