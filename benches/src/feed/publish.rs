//! Measures how fast the publisher turns an event log into datagrams, on one thread and without a
//! device.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Arc;

use rialto::agent::{Agent as _, ReadyFlag};
use rialto::counters::CounterBlock;
use rialto::event_store::Reader;
use rialto::market_data::{FeedStart, MarketData, MarketDataParts, Publishes};
use rialto::net::DATAGRAM_LINES_MAX;
use rialto::ring::ring;
use rialto::sys::cpu_time::thread_cpu_time;
use rialto::types::Nanos;
use rialto::wire::itch;

use crate::error::BenchError;

/// The publisher's output for a log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Published {
    /// Messages of the feed.
    pub(super) messages: u64,
    /// CPU time of the thread.
    pub(super) cpu: Nanos,
}

/// Space for the datagrams of some frames. They are removed after each duty cycle.
const RING_LINES: usize = 16 * 1024;

/// Publishes the feed of `events` from the first event of `term` on, as a leader does.
pub(super) fn publish(events: Reader, term: u32) -> Result<Published, BenchError> {
    let (producer, mut datagrams) = ring(RING_LINES, DATAGRAM_LINES_MAX);
    let opened = MarketData::open(MarketDataParts {
        group: SocketAddrV4::new(Ipv4Addr::new(239, 9, 9, 9), 9100),
        price_decimals: itch::PRICE_DECIMALS,
        events,
        start: FeedStart::AtReader,
        publishes: Publishes::InTerm(term),
        ready: ReadyFlag::default(),
        datagrams: producer,
        progress: Arc::default(),
        published: CounterBlock::none(),
    });
    let mut feed = opened.map_err(|error| BenchError::Stage(error.into()))?;
    let begin = thread_cpu_time();
    while feed.do_work(Nanos::ZERO).map_err(BenchError::Stage)? > 0 {
        while datagrams.peek().is_some() {
            datagrams.pop();
        }
    }
    let cpu = thread_cpu_time().since(begin);
    Ok(Published { messages: feed.counters().messages, cpu })
}
