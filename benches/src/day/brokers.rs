//! The brokers of the day. Those with OUCH follow a schedule, and their times count from when an
//! order was due. FIX and REST have one order in flight, and up to a fixed share of all.

use std::io::Write as _;
use std::net::TcpStream;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::thread;
use std::time::{Duration, Instant};

use rialto::agent::real_time;
use rialto_harness::http::{Answer, Caller};
use rialto_harness::{Venue, credentials};

use super::args::OrderFlow;
use super::flow::Flow;
use super::processes::POLL_INTERVAL;
use super::venue::{FIX_FIRM, OUCH_FIRMS, REST_FIRM, TIMEOUT, account, port, retry};
use super::{Failure, failure};
use crate::error::BenchError;
use crate::fix::client::Client;
use crate::harness::distribution::Distribution;
use crate::harness::nanos_since;
use crate::wire::client::{Session, login_when_open};
use crate::wire::ways::{KernelWire, Wire};

/// Unanswered orders of an OUCH session.
pub(super) const IN_FLIGHT_MAX: usize = 256;
/// The pause between two rounds of the OUCH sessions, which is part of their times.
const ROUND: Duration = Duration::from_micros(250);
/// One order in this many comes over FIX, and over REST.
pub(super) const FIX_SHARE: u64 = 200;
pub(super) const REST_SHARE: u64 = 2_000;

#[derive(Debug, Default)]
pub(super) struct Progress {
    /// Accepted orders and replaces.
    pub(super) orders: AtomicU64,
    pub(super) cancels: AtomicU64,
    pub(super) must_wait: AtomicBool,
    pub(super) is_over: AtomicBool,
}

pub(super) struct Rest {
    stream: TcpStream,
    caller: Caller,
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
        let mut rest =
            Rest { stream: rialto_harness::connect(caller.address)?, caller: caller.clone() };
        rest.trade(0).map(|_| rest)
    })?;
    let fix = retry(|| Ok(Client::log_on(venue, &port(FIX_FIRM))?))?;
    Ok((fix, rest))
}

/// Logs the brokers of OUCH in. Returns each firm with its session.
pub(super) fn log_in<W: Wire>(
    venue: &Venue,
    mut connect: impl FnMut(Option<u16>) -> Result<W, BenchError>,
) -> Result<Vec<(u32, Session<W>)>, Failure> {
    let sessions = (0..OUCH_FIRMS).map(|firm| {
        let login = credentials(&venue.secrets(), &port(firm))?;
        Ok((firm, login_when_open(&mut connect, login).map_err(failure)?))
    });
    sessions.collect()
}

/// When the order with this number is due: of every 20 seconds, the last has a quarter of them.
fn due(order: u64, rate: u64) -> Duration {
    let (period, within) = (order / (20 * rate), order % (20 * rate));
    let calm = within.min(15 * rate);
    let nanos = (19 * calm + 3 * (within - calm)) * 1_000_000_000 / (15 * rate);
    Duration::from_secs(20 * period) + Duration::from_nanos(nanos)
}

pub(super) fn ouch(
    sessions: Vec<(u32, Session<KernelWire>)>,
    day: OrderFlow,
    progress: &Progress,
) -> Result<Distribution, Failure> {
    let flows =
        sessions.into_iter().map(|(firm, it)| Flow::new(Box::new(it.wire), it.received, firm));
    let mut flows: Vec<_> = flows.collect();
    let (start, mut times) = (Instant::now(), Distribution::default());
    let mut poll = |flows: &mut [Flow<KernelWire>]| {
        for flow in flows {
            let accepted = flow.poll(|_, time, _| times.record(time))?;
            progress.orders.fetch_add(accepted, Relaxed);
        }
        thread::sleep(ROUND);
        Ok::<_, Failure>(!progress.is_over.load(Relaxed))
    };
    let (mut sent, mut turn) = (0, 0);
    while poll(&mut flows)? && progress.orders.load(Relaxed) < day.orders {
        let now = start.elapsed();
        while due(sent, day.rate) <= now
            && flows[turn].pending.len() < IN_FLIGHT_MAX
            && !progress.must_wait.load(Relaxed)
        {
            flows[turn].send(start + due(sent, day.rate));
            (sent, turn) = (sent + 1, (turn + 1) % flows.len());
        }
    }
    for flow in &mut flows {
        flow.send_last(Instant::now());
    }
    while poll(&mut flows)? && flows.iter().any(|flow| !flow.pending.is_empty()) {}
    progress.cancels.fetch_add(flows.iter().map(|flow| flow.cancels).sum(), Relaxed);
    Ok(times)
}

pub(super) fn fix(mut client: Client, progress: &Progress) -> Result<Distribution, Failure> {
    with_share(FIX_SHARE, progress, |_| Ok(client.bid()?))
}

pub(super) fn rest(mut client: Rest, progress: &Progress) -> Result<Distribution, Failure> {
    with_share(REST_SHARE, progress, |number| client.trade(number))
}

/// `trade` enters an order, cancels it, and returns the time until its acceptance. It runs at least
/// once a second, which keeps its connection alive.
fn with_share(
    share: u64,
    progress: &Progress,
    mut trade: impl FnMut(u64) -> Result<u64, Failure>,
) -> Result<Distribution, Failure> {
    let (mut times, mut count, mut last) = (Distribution::default(), 0, Instant::now());
    while !progress.is_over.load(Relaxed) {
        if count * share > progress.orders.load(Relaxed) && last.elapsed().as_secs() == 0 {
            thread::sleep(Duration::from_millis(5));
            continue;
        }
        (count, last) = (count + 1, Instant::now());
        times.record(trade(count)?);
        progress.orders.fetch_add(1, Relaxed);
        progress.cancels.fetch_add(1, Relaxed);
    }
    Ok(times)
}

impl Rest {
    pub(super) fn trade(&mut self, number: u64) -> Result<u64, Failure> {
        let (id, start) = (format!("rest-{number}"), Instant::now());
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_second_in_twenty_has_five_times_the_mean_rate() {
        let in_second = |second| (0..50_000).filter(|&n| due(n, 1_000).as_secs() == second).count();
        assert_eq!([0, 19, 20, 39].map(in_second), [790, 5_000, 790, 5_000]);
        assert_eq!(due(40_000, 1_000), Duration::from_secs(40));
    }
}
