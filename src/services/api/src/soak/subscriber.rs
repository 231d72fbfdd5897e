//! A WebSocket subscriber that maintains a book from a snapshot and incremental updates.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};
use tokio_tungstenite::tungstenite::{self, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

/// Price levels per side of the subscribed book.
pub(super) const DEPTH: usize = 20;
/// Delay before a reconnect.
const RETRY: Duration = Duration::from_millis(100);
/// Maximum wait for the final updates, once the market is quiescent.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);
/// After this long without a message, a subscriber checks whether the run is over.
const IDLE: Duration = Duration::from_millis(300);

/// A subscriber's copy of the book.
#[derive(Debug, Default)]
pub(super) struct Book {
    /// Feed sequence number of the last applied update.
    last: u64,
    /// Quantity by price, both as the server formats them.
    bids: BTreeMap<String, String>,
    asks: BTreeMap<String, String>,
    changes: u64,
    /// Sequence gaps.
    gaps: u64,
    reconnections: u64,
}

/// Totals over all subscribers.
#[derive(Debug, Default)]
pub(super) struct Totals {
    pub(super) changes: u64,
    pub(super) gaps: u64,
    pub(super) reconnections: u64,
    /// Subscribers whose book differs from the server's.
    pub(super) wrong: u64,
}

impl Totals {
    /// Adds a subscriber's counts, and compares its book with the server's.
    pub(super) fn add(&mut self, book: &Book, server: &Value) {
        self.changes += book.changes;
        self.gaps += book.gaps;
        self.reconnections += book.reconnections;
        self.wrong += u64::from(!book.is_equal(server));
    }
}

/// Follows the book until it reaches `final_sequence`, which is 0 while the run lasts.
pub(super) async fn run(
    address: SocketAddr,
    symbol: String,
    final_sequence: Arc<AtomicU64>,
) -> Book {
    let (mut book, mut deadline) = (Book::default(), None);
    let mut is_done = |book: &Book| {
        let final_sequence = final_sequence.load(Ordering::Relaxed);
        let deadline = deadline.get_or_insert_with(|| Instant::now() + DRAIN_TIMEOUT);
        if final_sequence == 0 {
            *deadline = Instant::now() + DRAIN_TIMEOUT;
        }
        final_sequence != 0 && (book.last >= final_sequence || Instant::now() > *deadline)
    };
    loop {
        // Every new connection starts with a snapshot.
        let mut socket = open(address, &symbol).await.ok();
        while let Some(opened) = &mut socket {
            match timeout(IDLE, opened.next()).await {
                Ok(Some(Ok(message))) => book.apply(message.to_text().unwrap_or_default()),
                Ok(_) => socket = None,
                Err(_) if is_done(&book) => return book,
                Err(_) => {}
            }
        }
        if is_done(&book) {
            return book;
        }
        book.reconnections += 1;
        sleep(RETRY).await;
    }
}

async fn open(
    address: SocketAddr,
    symbol: &str,
) -> Result<WebSocketStream<TcpStream>, Box<tungstenite::Error>> {
    let stream = TcpStream::connect(address).await.map_err(tungstenite::Error::Io)?;
    let opened = client_async(format!("ws://{address}/v1/stream"), stream).await;
    let (mut socket, _) = opened?;
    let request = json!({ "op": "subscribe", "channel": "book", "symbol": symbol, "depth": DEPTH });
    socket.send(Message::text(request.to_string())).await?;
    Ok(socket)
}

impl Book {
    /// Applies a snapshot or an update.
    fn apply(&mut self, message: &str) {
        let Ok(message) = serde_json::from_str::<Value>(message) else { return };
        let Some(last) = message["u"].as_u64() else { return };
        if message["type"] == "snapshot" {
            (self.bids, self.asks) = (levels(&message["bids"]), levels(&message["asks"]));
        } else {
            self.changes += 1;
            self.gaps += u64::from(message["pu"].as_u64() != Some(self.last));
            for (side, changes) in [(&mut self.bids, "b"), (&mut self.asks, "a")] {
                side.extend(levels(&message[changes]));
                side.retain(|_, shares| shares != "0");
            }
        }
        self.last = last;
    }

    fn is_equal(&self, server: &Value) -> bool {
        [&self.bids, &self.asks] == [&levels(&server["bids"]), &levels(&server["asks"])]
    }
}

/// Parses pairs of price and quantity.
fn levels(pairs: &Value) -> BTreeMap<String, String> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let pairs = pairs.as_array().into_iter().flatten();
    pairs.map(|pair| (text(&pair[0]), text(&pair[1]))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_book_applies_updates_and_detects_a_gap() {
        let mut book = Book::default();
        book.apply(r#"{"type":"snapshot","u":7,"bids":[["25.00","100"],["24.00","5"]],"asks":[]}"#);
        book.apply(
            r#"{"type":"change","U":8,"u":9,"pu":7,"b":[["25.00","0"]],"a":[["26.00","3"]]}"#,
        );
        let server = json!({ "bids": [["24.00", "5"]], "asks": [["26.00", "3"]] });
        assert!(book.is_equal(&server) && book.gaps == 0, "{book:?}");
        book.apply(r#"{"type":"change","U":11,"u":11,"pu":10,"b":[["24.00","6"]],"a":[]}"#);
        assert!(!book.is_equal(&server) && book.gaps == 1, "{book:?}");
    }
}
