//! All brokers and the subscriber of a demo in one poll loop, over a DPDK port of their own.
//!
//! No kernel is between them and the node. The loop never blocks, except that the subscriber waits
//! for the answers to its retransmission requests.

mod subscriber;

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use rialto_client::Credentials;
use rialto_net::dpdk::DpdkError;
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::steady_time;

pub use self::subscriber::Subscriber;
use crate::generator::{self, Generator, Idle, Load, Network as _, Port, StreamPosition};
use crate::{Desk, Tally, Trader};

/// The settings and the clients with which the loop starts.
#[derive(Debug)]
pub struct Parts {
    /// The port's device.
    pub device: String,
    /// The port's address.
    pub address: Ipv4Addr,
    /// The address of the node's order entry.
    pub order_entry: SocketAddrV4,
    /// The brokers.
    pub brokers: Vec<BrokerLogin>,
    /// The subscriber.
    pub subscriber: Subscriber,
    /// Whether the loop has a core of its own. Otherwise it sleeps while it has no work.
    pub spins: bool,
}

/// A broker before its login.
#[derive(Debug)]
pub struct BrokerLogin {
    /// Its port and secret.
    pub credentials: Credentials,
    /// Its trading.
    pub trader: Trader,
}

/// The loop. It polls its port only during a call, and closes the port when it is dropped.
#[derive(Debug)]
pub struct PollLoop {
    generator: Generator<Port, Desk>,
    brokers: usize,
    subscriber: Subscriber,
    /// When the last answer or feed message arrived.
    last_heard: Nanos,
}

/// Why the loop has stopped.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The port cannot be opened.
    #[error(transparent)]
    Dpdk(#[from] DpdkError),
    /// A session was refused, or has ended.
    #[error(transparent)]
    Session(#[from] generator::Error),
    /// The subscriber's socket has failed.
    #[error("cannot request lost messages of the feed: {0}")]
    Recovery(#[from] std::io::Error),
}

const LOGIN_MAX: Duration = Duration::from_mins(1);
/// A loop that has lost its core makes up for its orders at this many times their rate. In one
/// burst they would queue at the node, and the loop would measure its own delay.
const CATCH_UP_SPEED: u64 = 4;

impl PollLoop {
    /// Opens the port, and logs the brokers in.
    pub fn open(parts: Parts) -> Result<Self, Error> {
        let Parts { device, address, order_entry, brokers, subscriber, spins } = parts;
        let mut port = Port::new(Port::open_device(&device)?, address, order_entry);
        port.subscribe(subscriber.group());
        let mut generator = Generator::new(port, Tally::default(), Idle::Sleep);
        let count = brokers.len();
        for BrokerLogin { credentials, trader } in brokers {
            let session = generator.add(Desk::new(trader));
            generator.log_in(session, credentials, StreamPosition::NEXT, LOGIN_MAX)?;
        }
        if spins {
            generator.idle = Idle::Spin;
        }
        Ok(Self { generator, brokers: count, subscriber, last_heard: steady_time() })
    }

    /// Whether the subscriber has caught up with the feed.
    pub fn is_ready(&self) -> bool {
        self.subscriber.has_caught_up()
    }

    /// Lets the brokers enter `rate` orders a second in turns, from now on.
    pub fn start_trading(&mut self, rate: u32, seconds: u32) {
        for session in 0..self.brokers {
            self.generator.send(session, |desk, _, _| desk.start_clock());
        }
        let rate = u64::from(rate);
        let gap_min = match self.generator.idle {
            Idle::Sleep => Nanos::ZERO,
            Idle::Spin | Idle::Yield => Nanos(Nanos::SECOND.0 / CATCH_UP_SPEED / rate.max(1)),
        };
        // After a delay, the answers are read between the orders that make up for it.
        self.generator.follow(Load {
            sessions: (0..self.brokers).into(),
            burst_max: 1,
            gap_min,
            ..Desk::load(rate * u64::from(seconds), seconds)
        });
    }

    /// Ends the schedule early. The orders that rest stay in the books.
    pub fn stop_trading(&mut self) {
        self.generator.stop();
    }

    /// Whether more orders will be entered.
    pub fn is_trading(&self) -> bool {
        self.generator.next_due().is_some()
    }

    /// Whether no answer and no feed message is missing, and none has arrived for this long.
    pub fn is_quiet(&self, time: Nanos) -> bool {
        self.generator.in_flight() == 0
            && self.subscriber.has_caught_up()
            && steady_time().since(self.last_heard) >= time
    }

    /// The outcomes and times of the orders since the caller last cleared them.
    pub const fn tally(&mut self) -> &mut Tally {
        &mut self.generator.tally
    }

    /// The subscriber.
    pub const fn subscriber(&self) -> &Subscriber {
        &self.subscriber
    }

    /// Runs duty cycles for this long.
    pub fn run_for(&mut self, time: Nanos) -> Result<(), Error> {
        let end = steady_time().after(time);
        loop {
            let cycle = self.generator.cycle(time)?;
            self.generator.tally.counts.skipped += cycle.skipped;
            if self.read_feed()? || cycle.heard > 0 {
                self.last_heard = cycle.began;
            }
            if cycle.began >= end {
                return Ok(());
            }
        }
    }

    /// Returns whether the books have got further.
    fn read_feed(&mut self) -> Result<bool, Error> {
        let before = self.subscriber.sequence();
        while let Some(datagram) = self.generator.network.next_datagram() {
            self.subscriber.take(datagram);
        }
        self.subscriber.recover()?;
        Ok(self.subscriber.sequence() != before)
    }
}
