//! The customers: each follows what the web page does, and one enters and cancels orders.

use std::collections::BTreeMap;
use std::error::Error;
use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::{SinkExt as _, StreamExt as _};
use rialto::agent::real_time;
use rialto_harness::http::{Answer, now};
use rialto_harness::{Caller, connect};
use rialto_runtime::sync::lock;
use serde_json::json;
use tokio::net::TcpSocket;
use tokio::time::sleep;
use tokio_tungstenite::client_async_with_config;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;
use tokio_tungstenite::tungstenite::http::HeaderName;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;

use super::site::BUSY;
use crate::api::subscribers::due;
use crate::harness::nanos_since;

/// The last is private, so its snapshot shows that a stream is served.
const CHANNELS: [&str; 10] = [
    "instruments",
    "stats",
    "host",
    "instrument",
    "book",
    "trades",
    "candles",
    "account",
    "orders",
    "fills",
];
/// A customer connects within this time, also after a refusal.
const RECONNECT: Duration = Duration::from_secs(5);

/// The customers' measurements of one phase. Times are in nanoseconds.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// Unix time. An earlier book was not replaced because the market was quiet.
    pub(super) began_ms: u64,
    pub(super) snapshots: u32,
    pub(super) fills: u32,
    /// The age of each update of the book at its arrival, and at that of the next.
    pub(super) book_ages: [Vec<u64>; 2],
    pub(super) cancels: Vec<u64>,
    /// The number of each kind of refusal, and of closed streams.
    pub(super) troubles: BTreeMap<String, u32>,
}

impl Seen {
    fn count_trouble(&mut self, trouble: String) {
        *self.troubles.entry(trouble).or_default() += 1;
    }
}

/// Keeps a stream open, from an address of its own.
pub(super) async fn watch(caller: Caller, index: u32, seen: Arc<Mutex<Seen>>) {
    let address = Ipv4Addr::from_bits(Ipv4Addr::new(127, 200, 0, 1).to_bits() + index);
    loop {
        sleep(RECONNECT.mul_f64(fastrand::f64())).await;
        let end = stream(&caller, address, &seen).await;
        lock(&seen).count_trouble(end.unwrap_or_else(|error| format!("stream refused: {error}")));
    }
}

/// Returns why an open stream has ended.
async fn stream(
    caller: &Caller,
    address: Ipv4Addr,
    seen: &Mutex<Seen>,
) -> Result<String, Box<dyn Error + Send + Sync>> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((address, 0).into())?;
    let line = socket.connect(caller.address).await?;
    let mut request = format!("ws://{}/v1/stream", caller.address).into_client_request()?;
    for (name, value) in caller.signed(real_time().0 / 1_000_000, "GET", "/v1/stream", "") {
        request.headers_mut().append(name.parse::<HeaderName>()?, value.parse()?);
    }
    let config = WebSocketConfig::default().read_buffer_size(8 << 10);
    let (mut socket, _) = client_async_with_config(request, line, Some(config)).await?;
    for channel in CHANNELS {
        let request = json!({
            "op": "subscribe", "channel": channel, "symbol": BUSY, "depth": 50, "resolution": "1m",
        });
        socket.feed(Message::text(request.to_string())).await?;
    }
    socket.flush().await?;
    let mut shown = None;
    loop {
        match socket.next().await {
            Some(Ok(Message::Text(text))) if text.contains(r#""channel":"fills""#) => {
                let seen = &mut *lock(seen);
                *if text.contains("snapshot") { &mut seen.snapshots } else { &mut seen.fills } += 1;
            }
            Some(Ok(Message::Text(text))) if text.starts_with(r#"{"code""#) => {
                lock(seen).count_trouble(text.to_string());
            }
            Some(Ok(Message::Text(text))) if text.starts_with(r#"{"U""#) => {
                let age = |due: u64| real_time().0.saturating_sub(due * 1_000_000);
                let Seen { book_ages: [arrived, replaced], began_ms, .. } = &mut *lock(seen);
                let last = std::mem::replace(&mut shown, due(&text));
                replaced.extend(last.filter(|due| due >= began_ms).map(age));
                arrived.extend(shown.map(age));
            }
            Some(Ok(Message::Close(Some(frame)))) => {
                return Ok(format!("stream closed: {}", frame.reason));
            }
            Some(Ok(_)) => {}
            _ => return Ok("stream closed without a reason".to_owned()),
        }
    }
}

/// Enters an order and cancels it, each on a new connection.
pub(super) fn trade(caller: &Caller, seen: &Mutex<Seen>) {
    let call = |method, path: &str, body| {
        let answer = connect(caller.address).and_then(|mut line| {
            line.write_all(&caller.prepare(now(), method, path, body))?;
            Answer::read(&line)
        });
        let answer = answer.and_then(|answer| match answer.problem() {
            (..300, _) => Ok(answer),
            (_, code) => Err(io::Error::other(code)),
        });
        answer.map_err(|error| lock(seen).count_trouble(format!("{method} refused: {error}"))).ok()
    };
    let bid = r#"{"symbol":"GLOBX","side":"BUY","quantity":"1","price":"110.00"}"#;
    let Some(order) = call("POST", "/v1/order", bid) else { return };
    let id = order.json["orderId"].as_str().unwrap_or_default();
    let sent = Instant::now();
    let took = call("DELETE", &format!("/v1/order/{id}"), "").map(|_| nanos_since(sent));
    lock(seen).cancels.extend(took);
}
