//! All brokers and the subscriber of a demo in one poll loop, over a DPDK port of their own.
//!
//! No kernel is between them and the node. The loop never blocks, except that the subscriber waits
//! for the answers to its retransmission requests.

mod session;
mod subscriber;

use std::net::{Ipv4Addr, SocketAddrV4};
use std::thread;
use std::time::Duration;

use rialto_client::{ClientError, Credentials};
use rialto_net::dpdk::DpdkError;
use rialto_net::ipv4::Ipv4Network;
use rialto_net::{ClientHost, DpdkConfig, DpdkDevice};
use rialto_protocol::types::Nanos;
use rialto_protocol::wire::ouch::OuchError;
use rialto_runtime::agent::steady_time;
use rialto_runtime::counters::CounterBlock;

use self::session::Session;
pub use self::subscriber::Subscriber;
use crate::{Schedule, Tally, Trader};

/// The settings and the clients with which the loop starts.
#[derive(Debug)]
pub struct Parts {
    /// The arguments of EAL, which name the port's device.
    pub eal_arguments: Vec<String>,
    /// The port's address.
    pub address: Ipv4Addr,
    /// The length of its network's prefix, at most 32.
    pub prefix: u8,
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
    host: Host,
    /// In the order of their connections.
    sessions: Vec<Session>,
    subscriber: Subscriber,
    spins: bool,
    /// The orders of all brokers together; `None` while they enter none.
    schedule: Option<Schedule>,
    /// No order is entered before this time.
    next_entry: Nanos,
    /// The session that enters the next order.
    next_session: usize,
    tally: Tally,
    /// When trading began.
    start: Nanos,
    /// When the last answer or feed message arrived.
    last_heard: Nanos,
    next_heartbeat: Nanos,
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
    Session(#[from] ClientError),
    /// An answer is not OUCH.
    #[error("the exchange sent {0}")]
    Ouch(#[from] OuchError),
    /// The subscriber's socket has failed.
    #[error("cannot request lost messages of the feed: {0}")]
    Recovery(#[from] std::io::Error),
}

type Host = ClientHost<DpdkDevice>;

/// The local port of the first session.
const FIRST_PORT: u16 = 40_000;
/// A loop that has lost its core makes up for its orders at this many times their rate. In one
/// burst they would queue at the node, and the loop would measure its own delay.
const CATCH_UP_SPEED: u32 = 4;
const HEARTBEAT_INTERVAL: Nanos = Nanos::SECOND;
/// The pauses of a loop that does not spin: while it awaits an answer, and at most otherwise.
const SHORT_NAP: Duration = Duration::from_micros(50);
const LONG_NAP: Duration = Duration::from_millis(1);

impl PollLoop {
    /// Opens the port and the connections. The logins follow while the loop runs.
    pub fn open(parts: Parts) -> Result<Self, Error> {
        let Parts { eal_arguments, address, prefix, order_entry, brokers, subscriber, spins } =
            parts;
        let network = Ipv4Network::new(address, prefix).expect("a prefix of at most 32 bits");
        let device = DpdkDevice::open(&DpdkConfig::new(eal_arguments), CounterBlock::none())?;
        let now = steady_time();
        let mut host = ClientHost::new(device, network, order_entry, now);
        host.subscribe(subscriber.group());
        let mut sessions = Vec::new();
        for (broker, port) in brokers.into_iter().zip(FIRST_PORT..) {
            sessions.push(Session::new(host.connect(port), broker));
        }
        Ok(Self {
            host,
            sessions,
            subscriber,
            spins,
            schedule: None,
            next_entry: now,
            next_session: 0,
            tally: Tally::default(),
            start: now,
            last_heard: now,
            next_heartbeat: now,
        })
    }

    /// Whether all brokers are logged in, and the subscriber has caught up with the feed.
    pub fn is_ready(&self) -> bool {
        self.sessions.iter().all(Session::is_logged_in) && self.subscriber.has_caught_up()
    }

    /// Lets the brokers enter orders in turns, from now on.
    pub fn start_trading(&mut self, schedule: Schedule) {
        self.schedule = Some(schedule);
        self.start = steady_time();
    }

    /// Ends the schedule early. The orders that rest stay in the books.
    pub const fn stop_trading(&mut self) {
        self.schedule = None;
    }

    /// Whether more orders will be entered.
    pub const fn is_trading(&self) -> bool {
        self.schedule.is_some()
    }

    /// Whether no answer and no feed message is missing, and none has arrived for this long.
    pub fn is_quiet(&self, time: Nanos) -> bool {
        !self.awaits_answer()
            && self.subscriber.has_caught_up()
            && steady_time().since(self.last_heard) >= time
    }

    /// The outcomes and times of the orders since the caller last cleared them.
    pub const fn tally(&mut self) -> &mut Tally {
        &mut self.tally
    }

    /// The subscriber.
    pub const fn subscriber(&self) -> &Subscriber {
        &self.subscriber
    }

    /// Runs duty cycles for this long.
    pub fn run_for(&mut self, time: Nanos) -> Result<(), Error> {
        self.tend_sessions()?;
        let end = steady_time().after(time);
        loop {
            let now = steady_time();
            let has_entered = self.enter_order(now);
            self.host.poll(now);
            self.read_answers()?;
            self.read_feed(now)?;
            if now >= end {
                return Ok(());
            }
            if !self.spins && !has_entered {
                thread::sleep(self.nap(now));
            }
        }
    }

    /// Sends the logins and heartbeats that are due, and notices a lost connection.
    fn tend_sessions(&mut self) -> Result<(), Error> {
        let now = steady_time();
        let is_heartbeat_due = now >= self.next_heartbeat;
        if is_heartbeat_due {
            self.next_heartbeat = now.after(HEARTBEAT_INTERVAL);
        }
        for session in &mut self.sessions {
            session.check(&self.host)?;
            if is_heartbeat_due {
                session.queue_heartbeat();
            }
            session.flush(&mut self.host);
        }
        Ok(())
    }

    /// Enters one order if one is due. After a delay, the answers are thus read between the orders
    /// that make up for it. Returns whether it has entered one.
    fn enter_order(&mut self, now: Nanos) -> bool {
        let elapsed = self.elapsed(now);
        let Some(schedule) = &mut self.schedule else { return false };
        if schedule.is_over(elapsed) {
            self.schedule = None;
            return false;
        }
        let session = &mut self.sessions[self.next_session];
        if now < self.next_entry || !schedule.until_next(elapsed).is_zero() || !session.has_room() {
            return false;
        }
        if self.spins {
            let gap = schedule.interval() / CATCH_UP_SPEED;
            self.next_entry = now.after(Nanos(gap.as_nanos().try_into().unwrap_or(u64::MAX)));
        }
        self.tally.counts.skipped += schedule.skip_overdue(elapsed);
        schedule.advance(1);

        let order = session.queue_order(elapsed, &mut self.tally);
        let sent_at = steady_time();
        session.flush(&mut self.host);
        session.desk.sent(&order, duration(sent_at.since(self.start)));
        self.next_session = (self.next_session + 1) % self.sessions.len();
        true
    }

    fn read_answers(&mut self) -> Result<(), Error> {
        while let Some(connection) = self.host.next_readable() {
            // The clock is read after the poll, so that no round trip is too short.
            let now = steady_time();
            let elapsed = self.elapsed(now);
            let session = &mut self.sessions[connection.index()];
            if session.read(&mut self.host, elapsed, &mut self.tally)? > 0 {
                self.last_heard = now;
            }
        }
        Ok(())
    }

    fn read_feed(&mut self, now: Nanos) -> Result<(), Error> {
        let before = self.subscriber.sequence();
        while let Some(datagram) = self.host.next_datagram() {
            self.subscriber.take(datagram);
        }
        self.subscriber.recover()?;
        if self.subscriber.sequence() != before {
            self.last_heard = now;
        }
        Ok(())
    }

    /// How long a loop that does not spin may sleep now. A DPDK port wakes nobody.
    fn nap(&self, now: Nanos) -> Duration {
        match &self.schedule {
            _ if self.awaits_answer() => SHORT_NAP,
            Some(schedule) => schedule.until_next(self.elapsed(now)).min(LONG_NAP),
            None => LONG_NAP,
        }
    }

    fn awaits_answer(&self) -> bool {
        self.sessions.iter().any(|session| session.desk.unanswered > 0)
    }

    const fn elapsed(&self, now: Nanos) -> Duration {
        duration(now.since(self.start))
    }
}

const fn duration(time: Nanos) -> Duration {
    Duration::from_nanos(time.0)
}
