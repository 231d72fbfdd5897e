//! Orders over REST, signed beforehand and sent when they are due.

use std::io::Write as _;
use std::net::TcpStream;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rialto_runtime::agent::real_time;

use super::report::{Orders, Times};
use super::site::Site;
use super::{BOOK, BenchError, call};
use crate::number::millis;

/// Connections; each waits for its answer before its next order. All must wait at the same time
/// before an order leaves too late, and that counts as time of the order.
const CONNECTIONS: usize = 32;
/// From the last signature to the first order.
const START: Duration = Duration::from_millis(100);

pub(super) fn enter(site: &Site, rate: u32, seconds: u32) -> Result<Orders, BenchError> {
    let time = millis(real_time()).to_string();
    let count = rate as usize * seconds as usize;
    let requests: Vec<_> = (0..count).map(|number| signed(site, &time, number)).collect();
    let (next, before) = (AtomicUsize::new(0), site.cpu_time()?);
    let start = Instant::now() + START;
    let send = || {
        let mut stream = TcpStream::connect(site.address)?;
        stream.set_nodelay(true)?;
        let (mut times, mut refused) = (Vec::new(), 0);
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let Some(request) = requests.get(number) else { return Ok((times, refused)) };
            let due = start + Duration::from_secs(1) / rate * u32::try_from(number).unwrap_or(0);
            thread::sleep(due.saturating_duration_since(Instant::now()));
            stream.write_all(request)?;
            if call::answer(&mut stream)?.0 == 201 {
                times.push(u64::try_from(due.elapsed().as_nanos()).unwrap_or(u64::MAX));
            } else {
                refused += 1;
            }
        }
    };
    let results = thread::scope(|scope| {
        let threads: Vec<_> = (0..CONNECTIONS).map(|_| scope.spawn(send)).collect();
        let results = threads.into_iter().map(|thread| thread.join().expect("it does not panic"));
        results.collect::<Result<Vec<(Vec<u64>, usize)>, BenchError>>()
    })?;
    let refused = results.iter().map(|(_, refused)| refused).sum();
    let times: Vec<_> = results.into_iter().flat_map(|(times, _)| times).collect();
    Ok(Orders {
        per_second: rate,
        accepted: times.len(),
        refused,
        times: Times::of(times),
        server_cpu_percent: site.cpu_percent_since(before, seconds)?,
    })
}

/// The bytes of a request that enters an order which rests in the book.
fn signed(site: &Site, time: &str, number: usize) -> Vec<u8> {
    let cents = number % 100;
    let body = format!(
        "{{\"symbol\":\"{BOOK}\",\"side\":\"BUY\",\"quantity\":\"1\",\"price\":\"23.{cents:02}\",\
         \"clientOrderId\":\"bench-{number}\"}}"
    );
    call::signed(site.address, &site.key, time, ("POST", "/v1/order", &body))
}
