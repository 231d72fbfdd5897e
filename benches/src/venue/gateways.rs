//! The brokers that trade over FIX and REST. Each has one order in flight, which it then cancels.

use std::io::Write as _;
use std::net::TcpStream;
use std::thread;
use std::time::Instant;

use rialto::agent::real_time;
use rialto_harness::Venue;
use rialto_harness::http::{Answer, Caller};

use super::market::{FIX_FIRM, REST_FIRM, account, port};
use super::{Failure, POLL_INTERVAL, TIMEOUT, retry};
use crate::fix::client::Client;
use crate::harness::nanos_since;

/// One order in this many comes over FIX, and over REST.
pub(super) const FIX_SHARE: u64 = 200;
pub(super) const REST_SHARE: u64 = 2_000;

pub(super) struct Rest {
    stream: TcpStream,
    caller: Caller,
    /// The number of its orders so far.
    orders: u64,
}

/// The REST broker's key, once the API takes orders.
pub(super) fn caller(venue: &Venue) -> Result<Caller, Failure> {
    let account = account(REST_FIRM, 0).to_string();
    let caller = retry(|| Ok(venue.caller(&["--scope=trade", "--account", &account])?))?;
    caller.await_trading()?;
    Ok(caller)
}

/// Logs the brokers of FIX and REST in, as soon as the gateways serve.
pub(super) fn connect(venue: &Venue, caller: &Caller) -> Result<(Client, Rest), Failure> {
    let rest = retry(|| {
        let mut rest = Rest {
            stream: rialto_harness::connect(caller.address)?,
            caller: caller.clone(),
            orders: 0,
        };
        rest.trade().map(|_| rest)
    })?;
    let fix = retry(|| Ok(Client::log_on(venue, &port(FIX_FIRM))?))?;
    Ok((fix, rest))
}

impl Rest {
    /// Returns the time until the order was accepted.
    pub(super) fn trade(&mut self) -> Result<u64, Failure> {
        self.orders += 1;
        let id = format!("rest-{}", self.orders);
        let start = Instant::now();
        let order = serde_json::json!({
            "symbol": "ACME", "side": "BUY", "quantity": "1", "price": "24.00", "clientOrderId": id,
        });
        self.call("POST", "/v1/order", &order.to_string())?;
        let time = nanos_since(start);
        self.call("DELETE", &format!("/v1/order/client:{id}"), "")?;
        Ok(time)
    }

    /// Both requests are idempotent, so one that a busy server has not answered is repeated.
    fn call(&mut self, method: &str, path: &str, body: &str) -> Result<(), Failure> {
        let start = Instant::now();
        loop {
            let time = real_time().0 / 1_000_000;
            let _shows_in_the_read =
                self.stream.write_all(&self.caller.prepare(time, method, path, body));
            let answer = match Answer::read(&self.stream) {
                // The server closes a connection that was idle between two loads.
                Err(_) if start.elapsed() < TIMEOUT => {
                    self.stream = rialto_harness::connect(self.caller.address)?;
                    continue;
                }
                answer => answer?,
            };
            match answer.status {
                200 | 201 => return Ok(()),
                503 | 504 if start.elapsed() < TIMEOUT => thread::sleep(POLL_INTERVAL),
                status => return Err(format!("{status} {}", answer.text()).into()),
            }
        }
    }
}
