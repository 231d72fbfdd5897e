//! Anonymous readers of market data: WebSocket subscribers that maintain a book from a snapshot
//! and incremental updates, and a client that polls over REST.

use std::collections::BTreeMap;
use std::net::TcpStream;
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use tungstenite::Message;

use crate::Failure;
use crate::clients::{CONNECT, SILENCE_MS};
use crate::hosts::HOSTS;
use crate::market::{API_PORT, address};
use crate::records::{Time, now};

const SUBSCRIBERS: usize = 50;
/// Price levels per side of the subscribed book.
const DEPTH: usize = 20;
const BOOK: &str = "marketdata/orderBook/L2?symbol=ACME";
const POLLED: [&str; 4] =
    [BOOK, "marketdata/trades?symbol=ACME", "marketdata/ticker?symbol=ACME", "status"];
/// Pause between two requests.
const PAUSE: Duration = Duration::from_millis(50);
const SILENCE: Duration = Duration::from_millis(SILENCE_MS);

/// The readers' threads, which end with the process.
#[derive(Clone, Debug, Default)]
pub(super) struct Readers(Arc<Mutex<Reads>>);

/// The results of all readers.
#[derive(Clone, Debug, Default)]
pub(super) struct Reads {
    pub(super) books: Vec<Book>,
    pub(super) answered: u64,
    /// Requests without an answer, or with the status 503.
    pub(super) unanswered: u64,
    /// Answers with any other error.
    pub(super) refused: u64,
    /// The longest time without an answer.
    pub(super) outage_ms: Time,
}

/// A subscriber's copy of the book.
#[derive(Clone, Debug, Default)]
pub(super) struct Book {
    /// Feed sequence number of the last applied update.
    last: u64,
    /// Quantity by price, both as the server formats them.
    bids: BTreeMap<String, String>,
    asks: BTreeMap<String, String>,
    pub(super) changes: u64,
    /// Sequence gaps.
    pub(super) gaps: u64,
    pub(super) reconnections: u64,
}

impl Readers {
    pub(super) fn start() -> Self {
        let readers = Self::default();
        readers.reads().books.resize_with(SUBSCRIBERS, Book::default);
        for index in 0..SUBSCRIBERS {
            let readers = readers.clone();
            thread::spawn(move || {
                loop {
                    let _connection_lost = readers.subscribe(index);
                    readers.reads().books[index].reconnections += 1;
                    thread::sleep(CONNECT);
                }
            });
        }
        let polling = readers.clone();
        thread::spawn(move || polling.poll());
        readers
    }

    pub(super) fn reads(&self) -> MutexGuard<'_, Reads> {
        rialto_runtime::sync::lock(&self.0)
    }

    /// Counts the subscribers whose book differs from the leader's.
    pub(super) fn wrong_books(&self) -> Result<usize, Failure> {
        let server = serde_json::from_slice(&get(&format!("{BOOK}&depth={DEPTH}"))?)?;
        Ok(self.reads().books.iter().filter(|book| !book.is_equal(&server)).count())
    }

    fn subscribe(&self, index: usize) -> Result<(), Failure> {
        let address = address(Some(HOSTS[index % HOSTS.len()]), API_PORT);
        let stream = TcpStream::connect_timeout(&address, CONNECT)?;
        stream.set_read_timeout(Some(SILENCE))?;
        let (mut socket, _) = tungstenite::client(format!("ws://{address}/v1/stream"), stream)?;
        // The statistics come each second. Without them a quiet book would time out, and a new
        // snapshot would hide a wrong one.
        for request in [
            json!({ "op": "subscribe", "channel": "book", "symbol": "ACME", "depth": DEPTH }),
            json!({ "op": "subscribe", "channel": "stats" }),
        ] {
            socket.send(Message::text(request.to_string()))?;
        }
        loop {
            let Message::Text(text) = socket.read()? else { continue };
            self.reads().books[index].apply(&text);
        }
    }

    fn poll(&self) {
        let mut answered_at = now();
        for path in POLLED.into_iter().cycle() {
            thread::sleep(PAUSE);
            let (answer, mut reads) = (get(path), self.reads());
            reads.outage_ms = reads.outage_ms.max(now().saturating_sub(answered_at));
            match answer {
                Ok(_) => (reads.answered, answered_at) = (reads.answered + 1, now()),
                Err(ureq::Error::StatusCode(status)) if status != 503 => reads.refused += 1,
                Err(_) => reads.unanswered += 1,
            }
        }
    }
}

/// Sends a request to the service address.
fn get(path: &str) -> Result<Vec<u8>, ureq::Error> {
    let request = ureq::get(format!("http://{}/v1/{path}", address(None, API_PORT))).config();
    let request = request.proxy(None).timeout_connect(Some(CONNECT)).timeout_global(Some(SILENCE));
    request.build().call()?.body_mut().read_to_vec()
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
