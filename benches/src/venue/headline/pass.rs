//! A pass of the load generator: single requests of random sessions at random times, as many
//! independent brokers send them, or as many as the node takes.

use std::mem::{self, ManuallyDrop};

use rialto::client::FeedOrder;
use rialto::types::Nanos;
use rialto_runtime::agent::steady_time;
use rialto_runtime::sys::scheduling::thread_id;
use rialto_traders::generator::{Cycle, Generator, Idle, Load, Network, Pace, nanos};
use serde::{Deserialize, Serialize};

use super::disturbance::{Disturbance, Watch};
use super::limit::{self, Delays, Shortfall};
use crate::harness::distribution::Distribution;
use crate::venue::ouch::{self, Access, Broker, Habits, Times};
use crate::venue::{Failure, TIMEOUT};

/// The number of requests that all sessions together prepare before they are due.
const AHEAD: usize = 256;
/// The most sessions whose packets are echoed.
const ECHOES_MAX: usize = 64;
/// The most requests that one duty cycle sends, each in a frame of its own.
const BURST_MAX: u64 = 8;
/// The unanswered orders at full load. They keep the node busy while the generator has lost its
/// core, and with their cancels they fit into the port's ring.
const IN_FLIGHT: usize = 2_048;
/// A pass is given up when a request is this late.
const LATENESS_MAX: Nanos = Nanos::SECOND;

/// The part of the node that answers the requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Target {
    Exchange,
    /// The order thread returns each packet as soon as its TCP stack has it.
    Echo,
}

/// The load of a pass.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Plan {
    pub(super) target: Target,
    pub(super) pace: Pace,
    pub(super) seconds: u64,
    /// Whether orders wait for the journal's thread on the generator's core.
    pub(super) yields: bool,
}

/// The results of a pass. All times are of orders and replaces.
#[derive(Serialize, Deserialize)]
pub(super) struct Pass {
    pub(super) requests: u64,
    /// From the start until the last answer.
    pub(super) took: Nanos,
    /// From when a request was due until its answer.
    pub(super) from_due: Distribution,
    /// As `from_due`, but only of the requests that no pause of the generator has delayed.
    pub(super) undisturbed: Distribution,
    /// From when a request was due until it was sent.
    pub(super) lateness: Distribution,
    /// The measurements that decide whether the venue has kept up.
    pub(super) delays: Delays,
    pub(super) generator: Disturbance,
}

/// The load generator, on this host or on another.
pub(super) trait Brokers {
    /// Sends the load, and waits for all answers.
    fn run(&mut self, plan: Plan) -> Result<Pass, Failure>;
}

/// The sessions of this process.
pub(super) struct Clients<N> {
    /// A port stays open until the process ends. DPDK handles the end of a memif link in its
    /// interrupt thread, which crashes if EAL's clean-up unmaps the port's memory meanwhile.
    pub(super) generator: ManuallyDrop<Generator<N, Broker>>,
    /// The sessions with the exchange. Those with the echo follow them.
    pub(super) sessions: usize,
    feed: FeedOrder,
}

impl<N: Network> Clients<N> {
    pub(super) fn connect(access: &Access, network: N) -> Result<Self, Failure> {
        let sessions = access.sessions();
        let ahead = AHEAD.div_ceil(sessions);
        let habits = Habits { echoes: sessions.min(ECHOES_MAX), ahead, ..Habits::default() };
        let mut generator = ManuallyDrop::new(access.connect(network, habits)?);
        generator.idle = Idle::Spin;
        Ok(Self { generator, sessions, feed: FeedOrder::new(false) })
    }

    /// Sends what is due, and reads the answers and the feed.
    pub(super) fn cycle(&mut self) -> Result<Cycle, Failure> {
        let cycle = self.generator.cycle(Nanos::ZERO)?;
        while let Some(datagram) = self.generator.network.next_datagram() {
            self.feed.take(datagram, |_| {});
        }
        let silence = cycle.began.since(self.generator.tally.last_answer);
        if self.generator.in_flight() > 0 && silence > nanos(TIMEOUT) {
            return Err("the venue has answered nothing for a minute".into());
        }
        Ok(cycle)
    }

    /// Follows the schedule to its end. Returns when the last request that was sent was due.
    fn send_all(&mut self, delays: &mut Delays) -> Result<Nanos, Failure> {
        let mut shortfall = Shortfall::default();
        let mut start = steady_time();
        let mut last_due = start;
        while !delays.is_given_up && self.generator.next_due().is_some() {
            self.generator.tally.pauses.begin_cycle(start);
            let was_idle = self.generator.in_flight() == 0;
            let cycle = self.cycle()?;
            if cycle.sent > 0 {
                last_due = cycle.began.since(cycle.lateness);
            } else if was_idle {
                self.generator.tally.pauses.note_idle(start);
            }
            if cycle.was_refused {
                shortfall.note_refusal(cycle.began);
            }
            delays.is_given_up = cycle.lateness > LATENESS_MAX;
            let end = steady_time();
            let overdue = end.since(self.generator.next_due().unwrap_or(end));
            let is_node_idle = self.generator.in_flight() == 0;
            shortfall.add(limit::Cycle { start, end, overdue, is_node_idle });
            start = end;
        }
        delays.shortfall = shortfall.total();
        Ok(last_due)
    }
}

impl<N: Network> Brokers for Clients<N> {
    fn run(&mut self, plan: Plan) -> Result<Pass, Failure> {
        let sessions = match plan.target {
            Target::Exchange => 0..self.sessions,
            Target::Echo => self.sessions..self.sessions + self.sessions.min(ECHOES_MAX),
        };
        let length = Nanos::from_secs(plan.seconds);
        let window = match plan.pace {
            Pace::Full => IN_FLIGHT.div_ceil(sessions.len()),
            _ => usize::MAX,
        };
        let missing_before = self.feed.counters().missing;
        let watch = Watch::start(std::process::id(), thread_id())?;
        self.generator.idle = if plan.yields { Idle::Yield } else { Idle::Spin };
        self.generator.tally = Times::of(steady_time()..Nanos::MAX);
        let start = steady_time();
        self.generator.follow(Load {
            length,
            sessions: sessions.clone().into(),
            window,
            burst_max: BURST_MAX,
            ..Load::of(plan.pace)
        });

        let mut delays = Delays { length, ..Delays::default() };
        let last_due = self.send_all(&mut delays)?;
        ouch::finish(&mut self.generator, sessions);
        while self.generator.in_flight() > 0 {
            self.cycle()?;
        }

        let times = mem::take(&mut self.generator.tally);
        let from_due = if plan.target == Target::Echo { times.echoes } else { times.orders };
        delays.overrun = times.last_answer.since(last_due);
        delays.median = Nanos(from_due.at(0.5));
        delays.feed_missing = self.feed.counters().missing - missing_before;
        Ok(Pass {
            requests: times.requests,
            took: times.last_answer.since(start),
            from_due,
            undisturbed: times.undisturbed,
            lateness: times.lateness,
            delays,
            generator: watch.finish()?,
        })
    }
}

impl Pass {
    /// The orders and replaces that were accepted in a second.
    pub(super) fn orders_per_second(&self) -> u64 {
        self.per_second(self.from_due.len())
    }

    pub(super) fn requests_per_second(&self) -> u64 {
        self.per_second(self.requests)
    }

    fn per_second(&self, count: u64) -> u64 {
        let rate = u128::from(count) * u128::from(Nanos::SECOND.0) / u128::from(self.took.0.max(1));
        u64::try_from(rate).unwrap_or(u64::MAX)
    }
}
