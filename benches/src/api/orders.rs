//! Orders over REST, signed in advance and sent on a fixed schedule.

use std::io::Write as _;
use std::sync::Mutex;
use std::thread;

use rialto::types::Nanos;
use rialto_harness::http::{Answer, now};
use rialto_harness::{connect, process};
use rialto_runtime::agent::steady_time;
use rialto_runtime::sync::lock;
use rialto_traders::generator::{Load, Pace, Schedule, duration};

use super::error::Error;
use super::report::{Latency, Orders};
use super::site::{ApiVenue, BOOK};

/// Each connection has one order in flight. An order is sent late only if all are busy, and that
/// delay counts as its latency.
const CONNECTIONS: usize = 32;
/// Delay between signing and the first order.
const START: Nanos = Nanos::from_millis(100);

pub(super) fn enter(site: &ApiVenue, rate: u32, seconds: u32) -> Result<Orders, Error> {
    let time = now();
    let count = rate as usize * seconds as usize;
    let requests: Vec<_> = (0..count).map(|number| signed(site, time, number)).collect();
    let before = process::cpu_ns(site.api);
    let schedule = Schedule::new(Load::of(Pace::even(rate.into())), steady_time().after(START));
    let unsent = Mutex::new((schedule, requests.iter()));
    let take_next = || {
        let (schedule, requests) = &mut *lock(&unsent);
        let due = schedule.next()?.due;
        schedule.advance(due);
        Some((due, requests.next()?))
    };
    let send = || {
        let mut stream = connect(site.caller.address)?;
        let mut times = Vec::new();
        let mut refused = 0;
        loop {
            let Some((due, request)) = take_next() else { return Ok((times, refused)) };
            thread::sleep(duration(due.since(steady_time())));
            stream.write_all(request)?;
            if Answer::read(&stream)?.status == 201 {
                times.push(steady_time().since(due).0);
            } else {
                refused += 1;
            }
        }
    };
    let results = thread::scope(|scope| {
        let threads: Vec<_> = (0..CONNECTIONS).map(|_| scope.spawn(send)).collect();
        let results = threads.into_iter().map(|thread| thread.join().expect("it does not panic"));
        results.collect::<Result<Vec<(Vec<u64>, usize)>, Error>>()
    })?;
    let refused = results.iter().map(|(_, refused)| refused).sum();
    let times: Vec<_> = results.into_iter().flat_map(|(times, _)| times).collect();
    Ok(Orders {
        per_second: rate,
        accepted: times.len(),
        refused,
        times: Latency::of(&times),
        server_cpu_percent: site.cpu_percent_since(before, seconds)?,
    })
}

/// A signed request for a passive order.
fn signed(site: &ApiVenue, time: u64, number: usize) -> Vec<u8> {
    let cents = number % 100;
    let body = format!(
        "{{\"symbol\":\"{BOOK}\",\"side\":\"BUY\",\"quantity\":\"1\",\"price\":\"23.{cents:02}\",\
         \"clientOrderId\":\"bench-{number}\"}}"
    );
    site.caller.prepare(time, "POST", "/v1/order", &body)
}
