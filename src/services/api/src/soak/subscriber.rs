//! A WebSocket client that keeps a book up to date by its changes.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{WebSocketStream, client_async};

use super::{BenchError, DEPTH, RETRY};

/// How long a reader waits for the last changes of a market at rest.
const LAST_MAX: Duration = Duration::from_secs(30);
/// Without a message for this long, a reader looks whether the market is at rest.
const SILENCE: Duration = Duration::from_millis(300);

/// The book as a reader has it.
#[derive(Debug, Default)]
pub(super) struct Book {
    /// Number of the last message of the feed that is in it.
    last: u64,
    /// Shares by price, as the server writes them.
    bids: BTreeMap<String, String>,
    asks: BTreeMap<String, String>,
    changes: u64,
    /// Changes that did not follow on the last message.
    gaps: u64,
    reconnections: u64,
}

/// What all readers were told.
#[derive(Debug, Default)]
pub(super) struct Read {
    pub(super) changes: u64,
    pub(super) gaps: u64,
    pub(super) reconnections: u64,
    /// Readers whose book differs from that of the server.
    pub(super) wrong: u64,
}

impl Read {
    /// Adds a reader, whose book must be `server`.
    pub(super) fn add(&mut self, book: &Book, server: &Value) {
        self.changes += book.changes;
        self.gaps += book.gaps;
        self.reconnections += book.reconnections;
        self.wrong += u64::from(!book.is_equal(server));
    }
}

/// Reads until the market is at rest, which is when `end` has the number of its last message.
pub(super) async fn read(address: SocketAddr, symbol: String, end: Arc<AtomicU64>) -> Book {
    let (mut book, mut given_up) = (Book::default(), None);
    let mut has_all = |book: &Book| {
        let end = end.load(Ordering::Relaxed);
        let given_up = given_up.get_or_insert_with(|| Instant::now() + LAST_MAX);
        if end == 0 {
            *given_up = Instant::now() + LAST_MAX;
        }
        end != 0 && (book.last >= end || Instant::now() > *given_up)
    };
    loop {
        // However a connection ends, the next one begins with a snapshot of the book.
        let mut socket = open(address, &symbol).await.ok();
        while let Some(opened) = &mut socket {
            match timeout(SILENCE, opened.next()).await {
                Ok(Some(Ok(message))) => book.hear(message.to_text().unwrap_or_default()),
                Ok(_) => socket = None,
                Err(_) if has_all(&book) => return book,
                Err(_) => {}
            }
        }
        if has_all(&book) {
            return book;
        }
        book.reconnections += 1;
        sleep(RETRY).await;
    }
}

async fn open(address: SocketAddr, symbol: &str) -> Result<WebSocketStream<TcpStream>, BenchError> {
    let stream = TcpStream::connect(address).await?;
    let opened = client_async(format!("ws://{address}/v1/stream"), stream).await;
    let (mut socket, _) = opened.map_err(Box::new)?;
    let request = json!({ "op": "subscribe", "channel": "book", "symbol": symbol, "depth": DEPTH });
    socket.send(Message::text(request.to_string())).await.map_err(Box::new)?;
    Ok(socket)
}

impl Book {
    /// Takes a message of the server.
    fn hear(&mut self, message: &str) {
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

/// Levels as the server writes them: pairs of a price and shares.
fn levels(pairs: &Value) -> BTreeMap<String, String> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let pairs = pairs.as_array().into_iter().flatten();
    pairs.map(|pair| (text(&pair[0]), text(&pair[1]))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_book_follows_its_changes_and_notices_a_missing_one() {
        let mut book = Book::default();
        book.hear(r#"{"type":"snapshot","u":7,"bids":[["25.00","100"],["24.00","5"]],"asks":[]}"#);
        book.hear(
            r#"{"type":"change","U":8,"u":9,"pu":7,"b":[["25.00","0"]],"a":[["26.00","3"]]}"#,
        );
        let server = json!({ "bids": [["24.00", "5"]], "asks": [["26.00", "3"]] });
        assert!(book.is_equal(&server) && book.gaps == 0, "{book:?}");
        book.hear(r#"{"type":"change","U":11,"u":11,"pu":10,"b":[["24.00","6"]],"a":[]}"#);
        assert!(!book.is_equal(&server) && book.gaps == 1, "{book:?}");
    }
}
