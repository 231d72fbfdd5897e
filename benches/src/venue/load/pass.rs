//! The OUCH sessions, the subscriber and the echo while they hold a load. They share a thread, as
//! they may share a DPDK port.

use std::mem;
use std::time::Instant;

use foldhash::HashMap;
use rialto::client::{FeedItem, FeedOrder};
use rialto::types::Nanos;
use rialto_runtime::agent::steady_time;
use rialto_traders::generator::{Generator, Load, Network, Pace, duration, nanos};

use super::period::{HeldLoad, Period};
use crate::harness::distribution::{Distribution, Distributions};
use crate::venue::market::OUCH_FIRMS;
use crate::venue::ouch::{self, Broker, Times};
use crate::venue::{Failure, TIMEOUT};

/// Each firm has one session, and the echo's follows them.
pub(super) const SESSIONS: usize = OUCH_FIRMS as usize;
const ECHO: usize = SESSIONS;
/// At higher rates several requests of a session are due together.
const BURSTS_PER_SECOND_MAX: u64 = 2_000;
/// The unanswered orders of a session: more than a burst at full load has.
const IN_FLIGHT_MAX: usize = 768;
/// The requests between two reads, so that brokers who are behind still time their answers.
const BURST_MAX: u64 = 512;
/// About this many orders a second are looked for in the feed.
const FOLLOWED_PER_SECOND: u64 = 5_000;
/// With one request in flight, the node gets this time to finish its work on the last one.
const PAUSE: Nanos = Nanos::from_micros(20);

/// The sessions during a period.
pub(super) struct Pass<'a, N> {
    generator: &'a mut Generator<N, Broker>,
    period: &'a Period,
    feed: FeedOrder,
    /// When the feed had some orders, by their reference numbers.
    seen: Vec<(u64, Nanos)>,
}

/// The counts and latencies of a pass.
pub(super) struct Passed {
    /// The requests that were sent in the measured time.
    pub(super) requests: u64,
    pub(super) feed_missing: u64,
    pub(super) times: Distributions,
}

/// A time on the generator's clock.
fn steady(time: Instant) -> Nanos {
    let now = steady_time();
    let instant = Instant::now();
    now.after(nanos(time - instant)).since(nanos(instant - time))
}

impl<'a, N: Network> Pass<'a, N> {
    pub(super) fn new(generator: &'a mut Generator<N, Broker>, period: &'a Period) -> Self {
        generator.tally = Times::of(steady(period.counts_from)..steady(period.end));
        generator.tally.followed_every = (period.load.rate() / FOLLOWED_PER_SECOND) | 1;
        Self { generator, period, feed: FeedOrder::new(false), seen: Vec::new() }
    }

    /// Sends until the period ends, and waits for all answers.
    pub(super) fn run(&mut self) -> Result<(), Failure> {
        match self.period.load {
            HeldLoad::OneInFlight => self.one_in_flight(),
            load => self.at_rate(load.rate()),
        }
    }

    fn one_in_flight(&mut self) -> Result<(), Failure> {
        while self.period.goes_on() {
            for session in [ECHO, 0] {
                self.bid(session, steady_time());
                self.await_answers()?;
            }
            self.generator.send(0, Broker::cancel_bid);
            self.await_answers()?;
        }
        Ok(())
    }

    fn at_rate(&mut self, rate: u64) -> Result<(), Failure> {
        let period = self.period;
        let pace = if period.has_singles {
            Pace::Poisson { rate }
        } else {
            Pace::Bursts { rate, per_second: BURSTS_PER_SECOND_MAX }
        };
        self.generator.follow(Load {
            sessions: (0..SESSIONS).into(),
            window: IN_FLIGHT_MAX,
            burst_max: BURST_MAX,
            ..Load::of(pace)
        });
        let end = steady(period.end);
        let mut echoes =
            period.slots(1, 551).take_while(|due| *due < period.end).map(steady).peekable();
        while period.goes_on() {
            let now = steady_time();
            if let Some(due) = echoes.next_if(|due| *due <= now) {
                self.bid(ECHO, due);
            }
            self.cycle(echoes.peek().unwrap_or(&end).since(now))?;
        }
        for due in echoes.take_while(|due| *due <= steady_time()) {
            self.bid(ECHO, due);
        }
        ouch::finish(self.generator, 0..SESSIONS);
        self.await_answers()
    }

    fn bid(&mut self, session: usize, due: Nanos) {
        self.generator.send(session, |broker, out, times| broker.bid(due, out, times));
    }

    fn await_answers(&mut self) -> Result<(), Failure> {
        let limit = steady_time().after(nanos(TIMEOUT));
        while self.generator.in_flight() > 0 {
            if self.cycle(Nanos::MAX)? > limit {
                return Err("a request got no answer".into());
            }
        }
        let next = steady_time().after(PAUSE);
        while self.cycle(next.since(steady_time()))? < next {}
        Ok(())
    }

    /// Sends what is due, and takes what arrives within `wait_max`. Returns when it began.
    pub(super) fn cycle(&mut self, wait_max: Nanos) -> Result<Nanos, Failure> {
        let cycle = self.generator.cycle(wait_max)?;
        self.period.note_wait(duration(cycle.lateness));
        let Generator { network, tally, .. } = &mut *self.generator;
        while let Some(datagram) = network.next_datagram() {
            let now = steady_time();
            self.feed.take(datagram, |item| {
                // ITCH's Add Order has its reference number at offset 11.
                let FeedItem::Message { message: message @ [b'A', ..], .. } = item else { return };
                let order = message.get(11..).and_then(<[u8]>::first_chunk).copied();
                let order = order.map(u64::from_be_bytes).filter(|it| tally.follows(*it));
                self.seen.extend(order.map(|order| (order, now)));
            });
        }
        Ok(cycle.began)
    }

    pub(super) fn finish(self) -> Passed {
        let Times { requests, orders, echoes, due, .. } = mem::take(&mut self.generator.tally);
        let due: HashMap<_, _> = due.into_iter().collect();
        let public = self.seen.iter().filter_map(|(order, at)| Some(at.since(*due.get(order)?).0));
        let public = Distribution::of(&public.collect::<Vec<_>>());
        let times = [("echo", echoes), ("ouch", orders), ("feed", public)];
        let times = times.map(|(name, times)| (name.to_owned(), times)).into();
        Passed { requests, feed_missing: self.feed.counters().missing, times }
    }
}
