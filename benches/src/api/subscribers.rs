//! Fan-out of book updates to WebSocket subscribers.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use futures_util::{SinkExt as _, StreamExt as _};
use rialto::agent::real_time;
use rialto_harness::process;
use serde_json::json;
use tokio::net::TcpStream;
use tokio::runtime::Builder;
use tokio::task::JoinSet;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{WebSocketStream, client_async};

use super::error::Error;
use super::report::{FanOut, Latency};
use super::site::{ApiVenue, BOOK};

/// Connections that are opened concurrently.
const CONNECT_BATCH: usize = 100;

type Socket = WebSocketStream<TcpStream>;

/// Phases: subscribers ignore updates, measure them, or stop at the next one.
const IGNORE: u8 = 0;
const MEASURE: u8 = 1;
const END: u8 = 2;

/// Connects `clients` subscribers and measures the latency of their updates for `time`.
pub(super) fn measure(site: &ApiVenue, clients: usize, time: Duration) -> Result<FanOut, Error> {
    let runtime = Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let before = process::memory(site.api)?;
        let mut sockets = Vec::with_capacity(clients);
        while sockets.len() < clients {
            let mut opening = JoinSet::new();
            for _ in sockets.len()..clients.min(sockets.len() + CONNECT_BATCH) {
                opening.spawn(open(site.caller.address));
            }
            while let Some(opened) = opening.join_next().await {
                sockets.push(opened.expect("it does not panic")?);
            }
        }
        let memory_each = process::memory(site.api)?.saturating_sub(before) / clients.max(1) as u64;
        let phase = Arc::new(AtomicU8::new(IGNORE));
        let mut listening = JoinSet::new();
        for socket in sockets {
            listening.spawn(listen(socket, Arc::clone(&phase)));
        }
        // Drain the backlog that built up while the subscribers connected.
        tokio::time::sleep(Duration::from_secs(2)).await;
        let cpu = process::cpu_ns(site.api);
        phase.store(MEASURE, Ordering::Relaxed);
        tokio::time::sleep(time).await;
        phase.store(END, Ordering::Relaxed);
        let seconds = u32::try_from(time.as_secs()).unwrap_or(u32::MAX);
        let server_cpu_percent = site.cpu_percent_since(cpu, seconds)?;
        let mut times = Vec::new();
        while let Some(samples) = listening.join_next().await {
            times.extend(samples.expect("it does not panic")?);
        }
        let messages = times.len();
        let times = Latency::of(&times);
        Ok(FanOut { clients, memory_each, messages, times, server_cpu_percent })
    })
}

/// Subscribes to the book and waits for its snapshot.
async fn open(address: std::net::SocketAddr) -> Result<Socket, Error> {
    let stream = TcpStream::connect(address).await?;
    let opened = client_async(format!("ws://{address}/v1/stream"), stream).await;
    let (mut socket, _) = opened.map_err(Box::new)?;
    let request = json!({ "op": "subscribe", "channel": "book", "symbol": BOOK, "depth": 20 });
    socket.send(Message::text(request.to_string())).await.map_err(Box::new)?;
    socket.next().await.transpose().map_err(Box::new)?;
    Ok(socket)
}

/// Records the latency of updates while `phase` is [`MEASURE`].
async fn listen(mut socket: Socket, phase: Arc<AtomicU8>) -> Result<Vec<u64>, Error> {
    let mut times = Vec::new();
    while let Some(message) = socket.next().await.transpose().map_err(Box::new)? {
        let now = real_time().0;
        match phase.load(Ordering::Relaxed) {
            IGNORE => {}
            MEASURE => {
                let due = message.to_text().ok().and_then(due);
                times.extend(due.map(|due| now.saturating_sub(due * 1_000_000)));
            }
            _ => break,
        }
    }
    Ok(times)
}

/// An update's scheduled time, in Unix milliseconds.
pub(super) fn due(message: &str) -> Option<u64> {
    let (_, rest) = message.split_once("\"due\":")?;
    rest.split([',', '}']).next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_update_carries_its_scheduled_time() {
        assert_eq!(due("{\"a\":[],\"due\":1798025527123,\"u\":7}"), Some(1_798_025_527_123));
        assert_eq!(due("{\"type\":\"snapshot\"}"), None);
    }
}
