//! The REST customer's WebSocket, with the market's trades and its own orders and fills.

use std::net::TcpStream;
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use tungstenite::Message;
use tungstenite::client::IntoClientRequest as _;

use super::{CONNECT, PAUSE, SILENCE_MS, Shared};
use crate::Failure;
use crate::market::{API_PORT, address};
use crate::records::{FillRow, OrderRow, Position, Shown, Span, now, number};
use crate::script::random_for;

pub(super) fn run(shared: &Shared) -> ! {
    let mut random = random_for(shared.seed, "stream");
    loop {
        if let Err(error) = listen(shared, random.pick(&[None, Some(1), Some(2), Some(3)])) {
            shared.log("WebSocket", error);
        }
        end_span(shared);
        thread::sleep(8 * PAUSE);
    }
}

fn end_span(shared: &Shared) {
    if let Some(span) = shared.records().stream.last_mut() {
        span.has_ended = true;
    }
}

fn listen(shared: &Shared, host: Option<u32>) -> Result<(), Failure> {
    let address = address(host, API_PORT);
    let mut request = format!("ws://{address}/v1/stream").into_client_request()?;
    shared.key.sign(&mut request, "")?;
    let stream = TcpStream::connect_timeout(&address, CONNECT)?;
    stream.set_read_timeout(Some(Duration::from_millis(SILENCE_MS)))?;
    let (mut socket, _) = tungstenite::client(request, stream).map_err(|e| e.to_string())?;
    // The last channel has a message each second, so silence means that the host is lost.
    for request in [
        json!({ "op": "subscribe", "channel": "trades", "symbol": "ACME" }),
        json!({ "op": "subscribe", "channel": "orders" }),
        json!({ "op": "subscribe", "channel": "fills" }),
        json!({ "op": "subscribe", "channel": "stats" }),
    ] {
        socket.send(Message::text(request.to_string()))?;
    }
    shared.log("WebSocket", format_args!("connected to {address}"));
    shared.records().stream.push(Span { began: now(), ..Span::default() });
    loop {
        let Message::Text(text) = socket.read()? else { continue };
        let message: Value = serde_json::from_str(&text)?;
        if message["channel"] == "stats" {
            continue;
        }
        shared.log("WebSocket", &text);
        if message["type"] == "error" {
            return Ok(());
        }
        if !message["lost"].is_null() {
            end_span(shared);
            // The other channels go on without a snapshot, which would show their newest order.
            let stream = &mut shared.records().stream;
            let heard = stream.last().into_iter().flat_map(|span| &span.orders);
            let newest = heard.max_by_key(|(_, row)| row.id).map(|(_, row)| (false, row.clone()));
            stream.push(Span { began: now(), orders: Vec::from_iter(newest), ..Span::default() });
        }
        let is_change = message["type"] == "change";
        let rows = |name| message[name].as_array().into_iter().flatten();
        let mut records = shared.records();
        let trades = rows("trades").filter_map(|trade| number(&trade[0]));
        let newest = trades.clone().max().filter(|_| is_change).map(Position::Trade);
        // A pause of the server or the network may have delayed the message.
        let at = now() - SILENCE_MS;
        records.shown.extend(newest.map(|position| Shown { at, host, position }));
        let span = records.stream.last_mut().ok_or("no span")?;
        span.trades.extend(trades.map(|trade| (is_change, trade)));
        span.orders.extend(rows("orders").filter_map(OrderRow::new).map(|row| (is_change, row)));
        let fills = rows("fills").chain(rows("amended"));
        let fills = fills.filter_map(|fill| FillRow::new(fill, ["executionId", "orderId"]));
        span.fills.extend(fills.map(|row| (is_change, row)));
    }
}
