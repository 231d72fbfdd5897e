//! A line of the feed over Aeron, from any node that has the event log. Its messages are the
//! MoldUDP64 packets of the other lines, so the other recovery services serve it too.

use std::net::{Ipv4Addr, SocketAddrV4};

use rialto_event_store::{Reader, StoreError};
use rialto_net::Datagram;
use rialto_net::aeron::{FeedPublication, Offer};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::{Agent, AgentError, ReadyFlag, WorkResult, wake};
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use rialto_runtime::ring::Consumer;
use tracing::warn;

use super::second_line::open_line;
use crate::MarketData;

/// How long the line may lag behind the event log for the sake of its subscribers. After that it
/// drops the packets that nobody takes, until it has caught up.
const LAG_MAX: Nanos = Nanos::from_millis(100);
/// Maximum number of steps of the driver in a duty cycle.
const STEPS_MAX: usize = 64;

counter_set! {
    /// Counters of the line, besides those of every line.
    pub struct AeronLineCounters {
        /// 1 while the line has a subscriber.
        connected,
        /// Packets dropped because there was no subscriber.
        unheard,
        /// Packets dropped because even the fastest subscriber was too slow.
        dropped,
        /// NAKs received.
        naks,
        /// Retransmissions that answered them.
        retransmits,
    }
}

/// All that an [`AeronLine`] needs.
#[derive(Debug)]
pub struct AeronLineParts {
    /// The publication that takes the line's packets.
    pub publication: FeedPublication,
    /// The decimals of prices.
    pub price_decimals: u8,
    /// The event log.
    pub events: Reader,
    /// The service waits until this is set, when its host has caught up with its cluster.
    pub caught_up: Option<ReadyFlag>,
    /// The block for [`FeedCounters`](crate::FeedCounters).
    pub published_feed: CounterBlock,
    /// The block for [`AeronLineCounters`].
    pub published: CounterBlock,
}

/// The agent that publishes the line.
#[derive(Debug)]
pub struct AeronLine {
    publication: FeedPublication,
    feed: MarketData,
    packets: Consumer,
    /// When a packet was first refused since the line was last level with the event log.
    lags_since: Option<Nanos>,
    counters: AeronLineCounters,
    published: CounterBlock,
}

impl AeronLine {
    /// Creates the publisher, near the end of the event log.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn open(parts: AeronLineParts) -> Result<Self, StoreError> {
        let AeronLineParts {
            publication,
            price_decimals,
            events,
            caught_up,
            published_feed,
            published,
        } = parts;
        let unused_group = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);
        let (feed, packets) =
            open_line(unused_group, price_decimals, events, caught_up, published_feed)?;
        let counters = AeronLineCounters::default();
        Ok(Self { publication, feed, packets, lags_since: None, counters, published })
    }

    /// Offers the waiting packets. Returns how many were taken or dropped.
    fn offer(&mut self, now: Nanos) -> usize {
        let mut work = 0;
        while let Some((_, packet)) = self.packets.peek().and_then(Datagram::read) {
            match self.publication.offer(packet) {
                Offer::Taken => {}
                _ if now.since(*self.lags_since.get_or_insert(now)) < LAG_MAX => break,
                Offer::NotConnected => self.counters.unheard += 1,
                Offer::BackPressured => self.counters.dropped += 1,
            }
            self.packets.pop();
            work += 1;
        }
        work
    }

    fn publish(&mut self, now: Nanos) {
        if self.published.is_due(now) {
            self.counters.connected = self.publication.is_connected().into();
            self.counters.naks = self.publication.driver.naks_received();
            self.counters.retransmits = self.publication.driver.retransmits();
            self.counters.publish(&mut self.published);
            for error in self.publication.driver.new_errors() {
                warn!(error, "the media driver of the feed reports an error");
            }
        }
    }
}

impl Agent for AeronLine {
    fn name(&self) -> &'static str {
        "aeron_line"
    }

    fn do_work(&mut self, now: Nanos) -> WorkResult {
        let mut work = self.feed.do_work(now)?;
        if work == 0 && self.packets.peek().is_none() {
            self.lags_since = None;
        }
        work += self.offer(now);
        for _ in 0..STEPS_MAX {
            work += self.publication.driver.cycle()?;
            if self.publication.is_sent() {
                break;
            }
        }
        self.publish(now);
        if self.publication.is_connected() {
            return Ok(work);
        }
        // Nobody waits, so the line reads the log in batches between the longest sleeps.
        wake::not_by_others();
        if work > 0 {
            wake::at(Nanos::ZERO);
        }
        Ok(0)
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        self.publish(Nanos::MAX);
        self.feed.on_close()
    }
}
