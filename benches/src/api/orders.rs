//! Orders over REST, signed in advance and sent on a fixed schedule.

use std::io::Write as _;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rialto_harness::http::{Answer, now};
use rialto_harness::{connect, process};

use super::error::Error;
use super::report::{Latency, Orders};
use super::site::{ApiVenue, BOOK};

/// Each connection has one order in flight. An order is sent late only if all are busy, and that
/// delay counts as its latency.
const CONNECTIONS: usize = 32;
/// Delay between signing and the first order.
const START: Duration = Duration::from_millis(100);

pub(super) fn enter(site: &ApiVenue, rate: u32, seconds: u32) -> Result<Orders, Error> {
    let time = now();
    let count = rate as usize * seconds as usize;
    let requests: Vec<_> = (0..count).map(|number| signed(site, time, number)).collect();
    let (next, before) = (AtomicUsize::new(0), process::cpu_ns(site.api));
    let start = Instant::now() + START;
    let send = || {
        let mut stream = connect(site.caller.address)?;
        let (mut times, mut refused) = (Vec::new(), 0);
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let Some(request) = requests.get(number) else { return Ok((times, refused)) };
            let due = start + Duration::from_secs(1) / rate * u32::try_from(number).unwrap_or(0);
            thread::sleep(due.saturating_duration_since(Instant::now()));
            stream.write_all(request)?;
            if Answer::read(&stream)?.status == 201 {
                times.push(u64::try_from(due.elapsed().as_nanos()).unwrap_or(u64::MAX));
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
