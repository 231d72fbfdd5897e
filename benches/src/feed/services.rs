//! Measures the services for subscribers of the feed on loopback: the time until a request for lost
//! messages is answered, and the time to read a snapshot of a large market while the feed is
//! published from the same log.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::thread;
use std::time::Instant;

use rialto::agent::StopFlag;
use rialto::client::{SnapshotEnd, read_snapshot};
use rialto::counters::CounterBlock;
use rialto::event_store::Reader;
use rialto::market_data::recovery::{
    Requests, RequestsConfig, Snapshots, SnapshotsConfig, SnapshotsParts, open_requests,
    open_snapshots,
};
use rialto::net::ipv4::Ipv4Network;
use rialto::wire::itch::PRICE_DECIMALS;
use rialto::wire::mold::{PACKET_BYTES_MAX, Request};

use super::publish::publish;
use crate::error::BenchError;
use crate::harness::nanos_since;
use crate::harness::{TIMEOUT, silence};

/// The results.
#[derive(Debug)]
pub(super) struct Services {
    /// Nanoseconds from each request to its answer.
    pub(super) requests: Vec<u64>,
    /// Orders in the snapshot.
    pub(super) orders: u64,
    /// Milliseconds from the connection to the end of the snapshot.
    pub(super) snapshot_ms: u64,
    /// Messages of the feed that were published from the same log while the snapshot was read.
    pub(super) published: u64,
}

/// Measures both services with the log of `events`, whose first term is `term`. Asks `count` times
/// for lost messages.
pub(super) fn serve(events: &Reader, term: u32, count: u32) -> Result<Services, BenchError> {
    let stop = StopFlag::default();
    let listener = open_snapshots(loopback()).map_err(BenchError::Connection)?;
    let address = listener.local_addr().map_err(BenchError::Connection)?;
    let server = snapshots(listener, events)?;
    thread::scope(|scope| {
        let serving = scope.spawn(|| server.run(&stop));
        let publishing = scope.spawn(|| publish(events.clone(), term));
        let begun = Instant::now();
        let mut orders = 0;
        let read = read_snapshot(address, |message| orders += u64::from(message[0] == b'A'));
        let snapshot_ms = u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX);
        stop.stop();
        serving.join().expect("a panic ends the process")?;
        let end = read?;
        let published = publishing.join().expect("a panic ends the process")?.messages;
        let requests = requests(events, end, count)?;
        Ok(Services { requests, orders, snapshot_ms, published })
    })
}

fn snapshots(listener: TcpListener, events: &Reader) -> Result<Snapshots, BenchError> {
    let config =
        SnapshotsConfig { allow: allowed(), readers_max: 1, price_decimals: PRICE_DECIMALS };
    Ok(Snapshots::open(SnapshotsParts {
        listener,
        config,
        events: events.clone(),
        checkpoint: None,
        caught_up: None,
        published: CounterBlock::none(),
        published_lag: None,
    })?)
}

/// The time from each of `count` requests until its answer, in nanoseconds. The feed ends at `end`.
fn requests(events: &Reader, end: SnapshotEnd, count: u32) -> Result<Vec<u64>, BenchError> {
    let stop = StopFlag::default();
    let config = RequestsConfig {
        allow: allowed(),
        per_source_max: 1_000_000,
        total_max: 1_000_000,
        price_decimals: PRICE_DECIMALS,
    };
    let server = open_requests(loopback()).map_err(BenchError::Connection)?;
    let address = server.local_addr().map_err(BenchError::Connection)?;
    let server = Requests::new(server, config, events.clone(), CounterBlock::none())?;
    thread::scope(|scope| {
        let serving = scope.spawn(|| server.run(&stop));
        let times = ask(address, end, count);
        stop.stop();
        serving.join().expect("a panic ends the process")?;
        times
    })
}

fn ask(server: SocketAddr, end: SnapshotEnd, count: u32) -> Result<Vec<u64>, BenchError> {
    let subscriber = UdpSocket::bind(loopback()).map_err(BenchError::Connection)?;
    subscriber.connect(server).map_err(BenchError::Connection)?;
    subscriber.set_read_timeout(Some(TIMEOUT)).map_err(BenchError::Connection)?;
    let mut datagram = [0; PACKET_BYTES_MAX];
    // The server answers once it has read the log.
    let begun = Instant::now();
    subscriber.set_read_timeout(Some(TIMEOUT / 100)).map_err(BenchError::Connection)?;
    let last = Request { session: end.session, sequence: end.next - 1, count: 1 };
    while begun.elapsed() < TIMEOUT * 6 {
        subscriber.send(&last.emit()).map_err(BenchError::Connection)?;
        if subscriber.recv(&mut datagram).is_ok() {
            break;
        }
    }
    while subscriber.recv(&mut datagram).is_ok() {}
    subscriber.set_read_timeout(Some(TIMEOUT)).map_err(BenchError::Connection)?;
    let mut times = Vec::with_capacity(count as usize);
    for number in 0..u64::from(count) {
        // Spread over the whole day, so that successive requests never need the same frame.
        let sequence = 1 + number * 1_000_003 % (end.next - 1);
        let request = Request { session: end.session, sequence, count: 20 };
        let begun = Instant::now();
        subscriber.send(&request.emit()).map_err(BenchError::Connection)?;
        subscriber
            .recv(&mut datagram)
            .map_err(|_| silence("answer to a request for lost messages"))?;
        times.push(nanos_since(begun));
    }
    Ok(times)
}

fn loopback() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, 0).into()
}

fn allowed() -> Vec<Ipv4Network> {
    vec![Ipv4Network::ALL]
}
