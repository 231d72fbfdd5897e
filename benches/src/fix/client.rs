//! Bids of one share over FIX 4.4. Reports are not parsed, because that would count as latency.

use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use rialto::config::venue::Endpoint;
use rialto_harness::fix::{Message, Session, cancel, now};
use rialto_harness::{Venue, connect, poll};

use crate::harness::nanos_since;

/// The pause after a refusal, and how long an order is tried.
const RETRY: (Duration, Duration) = (Duration::from_millis(100), Duration::from_mins(2));

pub(crate) struct Client(Session);

impl Client {
    /// Logs on to the session that `rialto init` has made for a port.
    pub(crate) fn log_on(venue: &Venue, port: &str) -> io::Result<Self> {
        Self::log_on_at(venue.public(Endpoint::Fix), port, &venue.secret(port))
    }

    pub(super) fn log_on_at(address: SocketAddr, port: &str, secret: &str) -> io::Result<Self> {
        let stream = poll("the FIX acceptor listens", || connect(address).ok())?;
        let mut client = Self(Session::over(Box::new(stream), "FIX.4.4", port));
        client.0.try_together(&[format!("A 98=0 108=30 141=Y 554={secret}")])?;
        client.await_message("\x0135=A\x01").map(|()| client)
    }

    /// The `ClOrdID` of the next request.
    fn next_id(&self) -> String {
        format!("{}-{}", self.0.comp_id, self.0.next)
    }

    /// Encodes the next `count` requests as orders.
    fn orders(&mut self, count: u32, time_in_force: &str) -> String {
        let time = now();
        let mut messages = String::new();
        for _ in 0..count {
            let id = self.next_id();
            let fields = [
                (11, id.as_str()),
                (55, "ACME"),
                (54, "1"),
                (38, "1"),
                (40, "2"),
                (44, "24.00"),
                (59, time_in_force),
                (60, &time),
            ];
            messages += &self.0.write("D", self.0.next, &time, &fields);
            self.0.next += 1;
        }
        messages
    }

    /// Sends `count` orders in a single write.
    pub(crate) fn enter(&mut self, count: u32, time_in_force: &str) -> io::Result<()> {
        let orders = self.orders(count, time_in_force);
        self.0.write_all(orders.as_bytes())
    }

    /// Enters an order, and cancels it. Returns the nanoseconds until its acceptance. An order that
    /// a lagging gateway refuses counts as unanswered, and is sent again.
    pub(crate) fn bid(&mut self) -> io::Result<u64> {
        let start = Instant::now();
        let is_lag = |text: String| text.contains("only cancels") || text.contains("has waited");
        let order = loop {
            let order = self.next_id();
            self.enter(1, "0")?;
            match self.await_reports(1) {
                Err(error) if is_lag(error.to_string()) && start.elapsed() < RETRY.1 => {
                    std::thread::sleep(RETRY.0);
                }
                accepted => break accepted.map(|()| order)?,
            }
        };
        let took = nanos_since(start);
        self.0.try_together(&[cancel(&self.next_id(), &order)])?;
        self.await_reports(1).map(|()| took)
    }

    pub(crate) fn await_reports(&mut self, count: u32) -> io::Result<()> {
        (0..count).try_for_each(|_| self.await_message("\x0135=8\x01"))
    }

    /// Discards messages up to and including the next of this type. An order reject is an error.
    fn await_message(&mut self, kind: &str) -> io::Result<()> {
        while let Some(text) = self.0.read_text()? {
            if text.contains("\x0139=8\x01") {
                return Err(io::Error::other(text));
            } else if text.contains(kind) {
                return Ok(());
            } else if let ["1", id] = Message::parse(&text).all([35, 112]) {
                // The gateway learns from the answer to a TestRequest what has arrived.
                self.0.try_together(&[format!("0 112={id}")])?;
            }
        }
        Err(io::Error::other("the gateway closed the connection"))
    }
}
