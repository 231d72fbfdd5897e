//! Floors: what this machine needs at least for the parts of an order's path. They are measured in
//! the same run as the figures, so that a slower machine is not taken for a slower exchange.

use std::hint::black_box;
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Instant;

use rialto::ring::ring;
use rialto::types::Line;
use rialto_runtime::quantile::median;

use super::figures::{Figure, Figures, each};
use super::{TIMEOUT, nanos_since, silence};
use crate::error::BenchError;

const ROUNDS: usize = 5;
const CLOCKS: u64 = 20_000;
const PUSHES: u64 = 50_000;
const COPIED_BYTES: usize = 32 << 20;
const PINGS: u32 = 300;
const PING_BYTES: usize = 64;

/// Measures all floors, which takes some 100 ms.
pub(crate) fn measure() -> Result<Figures, BenchError> {
    let echoes = (0..ROUNDS).map(|_| round_trips(PINGS).map(|times| median(&times)));
    let echoes = echoes.collect::<Result<Vec<_>, _>>()?;
    let figures = [
        ("clock_ns", Figure::lower(each(&clock(), CLOCKS))),
        ("ring_ns", Figure::lower(each(&push_and_pop(), PUSHES))),
        ("memcpy_mb_per_s", Figure::higher(each(&copy(), 1))),
        ("udp_echo_us", Figure::lower(each(&echoes, 1_000))),
    ];
    Ok(figures.into_iter().map(|(name, figure)| (name.to_owned(), figure)).collect())
}

/// Time of each round for reading the clock.
fn clock() -> Vec<u64> {
    let round = |_| {
        let start = Instant::now();
        for _ in 1..CLOCKS {
            black_box(Instant::now());
        }
        nanos_since(start)
    };
    (0..ROUNDS).map(round).collect()
}

/// Time of each round for passing orders through a ring on one core.
fn push_and_pop() -> Vec<u64> {
    let (mut producer, mut consumer) = ring(16 * 1024, 2);
    let mut record = [Line([7; 64]); 2];
    (record[0].0[0], record[0].0[1]) = (1, 2);
    let mut round = || {
        let start = Instant::now();
        for _ in 0..PUSHES {
            producer.push(black_box(&record)).expect("the ring is empty");
            black_box(consumer.peek());
            consumer.pop();
        }
        nanos_since(start)
    };
    (0..ROUNDS).map(|_| round()).collect()
}

/// Megabytes a second that are copied in each round, from one place outside the caches to another.
fn copy() -> Vec<u64> {
    let from = vec![1_u8; COPIED_BYTES];
    let mut to = vec![0_u8; COPIED_BYTES];
    let mut round = || {
        let start = Instant::now();
        black_box(&mut to).copy_from_slice(black_box(&from));
        // Bytes in a microsecond are megabytes in a second.
        COPIED_BYTES as u64 * 1_000 / nanos_since(start).max(1)
    };
    // The first copy maps the pages.
    let _first = round();
    (0..ROUNDS).map(|_| round()).collect()
}

/// Round-trip times of `count` datagrams to another thread and back over loopback, in nanoseconds.
pub(crate) fn round_trips(count: u32) -> Result<Vec<u64>, BenchError> {
    let [ours, theirs] = [socket()?, socket()?];
    let to = address(&theirs)?;
    let from = address(&ours)?;
    let stop = AtomicBool::new(false);
    thread::scope(|scope| {
        let _stop = Stop(&stop);
        scope.spawn(|| {
            let mut bytes = [0; PING_BYTES];
            while !stop.load(Ordering::Relaxed) {
                match theirs.recv(&mut bytes) {
                    // If the answer cannot be sent, the other side reports a timeout.
                    Ok(_) => drop(theirs.send_to(&bytes, from)),
                    Err(_) => thread::yield_now(),
                }
            }
        });
        let mut bytes = [0; PING_BYTES];
        let mut times = Vec::new();
        for _ in 0..count {
            let begin = Instant::now();
            ours.send_to(&bytes, to).map_err(BenchError::Connection)?;
            while ours.recv(&mut bytes).is_err() {
                if begin.elapsed() > TIMEOUT {
                    return Err(silence("echo"));
                }
                thread::yield_now();
            }
            times.push(nanos_since(begin));
        }
        Ok(times)
    })
}

/// Stops the other threads when it is dropped, also after an error.
pub(crate) struct Stop<'a>(pub(crate) &'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// A socket on loopback that does not block.
pub(crate) fn socket() -> Result<UdpSocket, BenchError> {
    let bind = || {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        socket.set_nonblocking(true)?;
        Ok(socket)
    };
    bind().map_err(BenchError::Connection)
}

/// The address of such a socket.
pub(crate) fn address(socket: &UdpSocket) -> Result<SocketAddrV4, BenchError> {
    let port = socket.local_addr().map_err(BenchError::Connection)?.port();
    Ok(SocketAddrV4::new(Ipv4Addr::LOCALHOST, port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_floor_is_measured() {
        let floors = measure().unwrap();
        assert_eq!(floors.len(), 4);
        assert!(floors.values().all(|floor| floor.value > 0.0), "{floors:?}");
        assert_eq!(round_trips(20).unwrap().len(), 20);
    }
}
