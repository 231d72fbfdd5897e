//! WebSocket clients that get the changes of a book.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use futures_util::{SinkExt as _, StreamExt as _};
use rialto_runtime::agent::real_time;
use serde_json::json;
use tokio::net::TcpStream;
use tokio::runtime::Builder;
use tokio::task::JoinSet;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{WebSocketStream, client_async};

use super::report::{Times, Watched};
use super::site::Site;
use super::{BOOK, BenchError};

/// Connections that are opened at a time.
const AT_ONCE: usize = 100;

type Socket = WebSocketStream<TcpStream>;

/// What clients do with messages: ignore, measure, or end with the next one.
const IGNORE: u8 = 0;
const MEASURE: u8 = 1;
const END: u8 = 2;

/// Connects so many clients, and measures for `time` how late they get the changes.
pub(super) fn watch(site: &Site, clients: usize, time: Duration) -> Result<Watched, BenchError> {
    let runtime = Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let before = site.api.memory()?;
        let mut sockets = Vec::with_capacity(clients);
        while sockets.len() < clients {
            let mut opening = JoinSet::new();
            for _ in sockets.len()..clients.min(sockets.len() + AT_ONCE) {
                opening.spawn(open(site.address));
            }
            while let Some(opened) = opening.join_next().await {
                sockets.push(opened.expect("it does not panic")?);
            }
        }
        let memory_each = site.api.memory()?.saturating_sub(before) / clients.max(1) as u64;
        let phase = Arc::new(AtomicU8::new(IGNORE));
        let mut listening = JoinSet::new();
        for socket in sockets {
            listening.spawn(listen(socket, Arc::clone(&phase)));
        }
        // What has piled up while the clients connected is old.
        tokio::time::sleep(Duration::from_secs(2)).await;
        let cpu = site.cpu_time()?;
        phase.store(MEASURE, Ordering::Relaxed);
        tokio::time::sleep(time).await;
        phase.store(END, Ordering::Relaxed);
        let seconds = u32::try_from(time.as_secs()).unwrap_or(u32::MAX);
        let server_cpu_percent = site.cpu_percent_since(cpu, seconds)?;
        let mut times = Vec::new();
        while let Some(heard) = listening.join_next().await {
            times.extend(heard.expect("it does not panic")?);
        }
        let messages = times.len();
        let times = Times::of(times);
        Ok(Watched { clients, memory_each, messages, times, server_cpu_percent })
    })
}

/// Opens a WebSocket, and waits for the first picture of the book.
async fn open(address: std::net::SocketAddr) -> Result<Socket, BenchError> {
    let stream = TcpStream::connect(address).await?;
    let opened = client_async(format!("ws://{address}/v1/stream"), stream).await;
    let (mut socket, _) = opened.map_err(Box::new)?;
    let request = json!({ "op": "subscribe", "channel": "book", "symbol": BOOK, "depth": 20 });
    socket.send(Message::text(request.to_string())).await.map_err(Box::new)?;
    socket.next().await.transpose().map_err(Box::new)?;
    Ok(socket)
}

/// Measures how late changes come while `phase` is [`MEASURE`].
async fn listen(mut socket: Socket, phase: Arc<AtomicU8>) -> Result<Vec<u64>, BenchError> {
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

/// The time in milliseconds at which a message was due.
fn due(message: &str) -> Option<u64> {
    let (_, rest) = message.split_once("\"due\":")?;
    rest.split([',', '}']).next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_says_when_it_was_due() {
        assert_eq!(due("{\"a\":[],\"due\":1798025527123,\"u\":7}"), Some(1_798_025_527_123));
        assert_eq!(due("{\"type\":\"snapshot\"}"), None);
    }
}
