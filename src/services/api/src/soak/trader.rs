//! A trader that enters an order, cancels it, and repeats. An order that gets no response is
//! retried with the same `clientOrderId`, which makes the retry idempotent.

use std::io::{self, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use rialto_runtime::agent::real_time;
use serde_json::{Value, json};

use super::http;
use crate::number::millis;

/// Timeout for connecting and for each response.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Delay before a retry.
const RETRY: Duration = Duration::from_millis(100);
/// Rejects that are kept for the report; a few are enough for a diagnosis.
const REJECTS_MAX: usize = 10;

pub(super) struct Trader<'a> {
    pub(super) server: SocketAddr,
    /// Id and secret of the API key.
    pub(super) key: &'a [String; 2],
    pub(super) symbol: &'a str,
    pub(super) price: &'a str,
}

/// The results of a trader's orders.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) entered: u64,
    /// Attempts that got no response from the server or the exchange.
    pub(super) retries: u64,
    /// The responses to rejected orders.
    pub(super) rejects: Vec<String>,
    /// The ids of accepted orders.
    pub(super) orders: Vec<String>,
}

impl Trader<'_> {
    /// Trades until `stop` is set, with `pause` between two orders.
    pub(super) fn run(&self, pause: Duration, stop: &AtomicBool) -> Outcome {
        let mut outcome = Outcome::default();
        let mut number = 0_u64;
        while !stop.load(Ordering::Relaxed) {
            number += 1;
            let order = json!({
                "symbol": self.symbol,
                "side": "BUY",
                "quantity": "1",
                "price": self.price,
                "clientOrderId": format!("visitor-{number}"),
            });
            if let Some(id) = self.enter(&order.to_string(), stop, &mut outcome) {
                // If the cancel is lost, the order stays in the book, which has room for many.
                let _ = self.request(("DELETE", &format!("/v1/order/{id}"), ""));
                outcome.orders.push(id);
            }
            thread::sleep(pause);
        }
        outcome
    }

    /// Counts the orders that the server does not know.
    pub(super) fn count_lost(&self, orders: &[String]) -> usize {
        let is_lost = |id: &&String| {
            let response = self.request(("GET", &format!("/v1/order/{id}"), ""));
            !response.is_ok_and(|(status, _)| status == 200)
        };
        orders.iter().filter(is_lost).count()
    }

    /// Enters an order, and returns its id once the exchange has accepted it.
    fn enter(&self, order: &str, stop: &AtomicBool, outcome: &mut Outcome) -> Option<String> {
        while !stop.load(Ordering::Relaxed) {
            match self.request(("POST", "/v1/order", order)) {
                Ok((200 | 201, body)) => {
                    let placed: Value = serde_json::from_str(&body).unwrap_or_default();
                    let Some(id) = placed["orderId"].as_str() else {
                        outcome.rejects.push(format!("a response without an orderId: {body}"));
                        return None;
                    };
                    outcome.entered += 1;
                    return Some(id.to_owned());
                }
                // The cluster has no leader, or the server has just started.
                Err(_) | Ok((503 | 504, _)) => outcome.retries += 1,
                // The request was signed while the server was starting.
                Ok((401, body)) if body.contains("TIMESTAMP_OUT_OF_WINDOW") => outcome.retries += 1,
                Ok((status, body)) => {
                    if outcome.rejects.len() < REJECTS_MAX {
                        outcome.rejects.push(format!("{status} {body}"));
                    }
                    return None;
                }
            }
            thread::sleep(RETRY);
        }
        None
    }

    fn request(&self, request: (&str, &str, &str)) -> io::Result<(u16, String)> {
        // Equal requests with one timestamp have one signature, which counts once.
        thread::sleep(Duration::from_millis(1));
        let time = millis(real_time()).to_string();
        let mut stream = connect(self.server)?;
        stream.write_all(&http::signed_request(self.server, self.key, &time, request))?;
        http::read_response(&mut stream)
    }
}

pub(super) fn connect(server: SocketAddr) -> io::Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&server, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    Ok(stream)
}
