//! Times a signed order over REST beside its floors, with one request in flight.

use std::io::{self, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use rialto_harness::connect;
use rialto_harness::http::{Answer, now};
use serde::Serialize;

use super::error::Error;
use super::report::Latency;
use super::site::{ApiVenue, OTHER};
use crate::harness::{nanos_since, ouch};

/// Requests have the same timestamp for this long, which is well within a signature's validity.
const TIMESTAMP_AGE_MAX: Duration = Duration::from_secs(1);

/// An order over REST cannot be faster than the two other requests together.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct RoundTrips {
    /// A signed order that rests.
    pub(super) rest: Latency,
    /// The same order over OUCH.
    pub(super) ouch: Latency,
    /// An unsigned `GET /v1/time`.
    pub(super) time: Latency,
}

/// The three requests take turns, so that all see the same load on the host.
pub(super) fn measure(site: &ApiVenue, duration: Duration) -> Result<RoundTrips, Error> {
    let mut broker = site.log_in()?;
    let stream = connect(site.caller.address)?;
    let get_time = format!("GET /v1/time HTTP/1.1\r\nHost: {}\r\n\r\n", site.caller.address);
    let mut rest = Vec::new();
    let mut ouch = Vec::new();
    let mut time = Vec::new();
    let end = Instant::now() + duration;
    while Instant::now() < end {
        let timestamp = now();
        let expiry = end.min(Instant::now() + TIMESTAMP_AGE_MAX);
        while Instant::now() < expiry {
            rest.push(bid(site, &stream, timestamp)?);
            ouch.push(ouch::bid(&mut broker, site.next_number(), OTHER, "24.00")?);
            time.push(round_trip(&stream, get_time.as_bytes())?);
        }
    }
    Ok(RoundTrips { rest: Latency::of(&rest), ouch: Latency::of(&ouch), time: Latency::of(&time) })
}

/// Enters a bid of one share, and cancels it. Returns the nanoseconds until its acceptance.
fn bid(site: &ApiVenue, stream: &TcpStream, timestamp: u64) -> io::Result<u64> {
    let id = format!("bid-{}", site.next_number());
    let body = format!(
        "{{\"symbol\":\"{OTHER}\",\"side\":\"BUY\",\"quantity\":\"1\",\"price\":\"24.00\",\
         \"clientOrderId\":\"{id}\"}}"
    );
    let took = round_trip(stream, &site.caller.prepare(timestamp, "POST", "/v1/order", &body))?;
    let cancel = site.caller.prepare(timestamp, "DELETE", &format!("/v1/order/client:{id}"), "");
    round_trip(stream, &cancel).map(|_| took)
}

/// The nanoseconds until the response arrives. Its parsing does not count, and a refusal is an
/// error.
fn round_trip(mut stream: &TcpStream, request: &[u8]) -> io::Result<u64> {
    let start = Instant::now();
    stream.write_all(request)?;
    stream.peek(&mut [0])?;
    let took = nanos_since(start);
    let answer = Answer::read(stream)?;
    if answer.status < 300 { Ok(took) } else { Err(io::Error::other(answer.text())) }
}
