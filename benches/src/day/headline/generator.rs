//! The load generator: single requests of random sessions at random times, as many independent
//! brokers send them. It is an open loop, so a stall of the node counts for every order that it
//! delays.

use std::collections::VecDeque;
use std::thread;

use fastrand::Rng;
use rialto::types::Nanos;
use rialto_runtime::agent::real_time;

use super::SESSIONS;
use super::clients::{Clients, Prepared, Target, Times};
use super::limit::{Cycle, Delays, Shortfall};
use crate::day::Failure;
use crate::day::orders::Orders;
use crate::harness::distribution::Distribution;
use crate::harness::figures::float;

/// How fast requests are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    /// This many requests a second, cancels included, as a Poisson process.
    Requests(u64),
    /// A closed loop: [`IN_FLIGHT`] orders are unanswered at all times.
    Full,
}

/// What the generator does with its core when no request is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Core {
    /// It spins.
    Kept,
    /// It yields, because orders wait for the journal's thread on the same core. The kernel may
    /// leave a thread that wakes up waiting until a spinning one has used up its time slice.
    Shared,
}

/// The results of one load. All times are of orders and replaces.
#[derive(Default)]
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
}

/// The number of requests that are prepared before they are due. A prepared request ignores later
/// fills, so with a longer queue more cancels would name orders that are already filled.
const AHEAD: usize = 256;
/// The most requests that one duty cycle sends, each in a frame of its own.
const BURST_MAX: usize = 8;
/// The unanswered orders at full load. They keep the node busy while the generator has lost its
/// core, and with their cancels they fit into the port's ring.
const IN_FLIGHT: usize = 2_048;
/// A pass is given up when a request is this late.
const LATENESS_MAX: Nanos = Nanos::SECOND;
/// The timeout for an answer.
const SILENCE_MAX: Nanos = Nanos::from_secs(60);
/// Marks a request that is left out of all figures.
const NOT_TIMED: Times = Times { due: Nanos::MAX, sent: Nanos::MAX };

/// Sends `load` to `target` for the time `length`, and waits for all answers.
pub(super) fn run(
    clients: &mut Clients,
    target: Target,
    load: Load,
    length: Nanos,
    core: Core,
) -> Result<Pass, Failure> {
    let missing_before = clients.feed_missing();
    let mut generator = Generator {
        clients,
        target,
        load,
        length,
        core,
        arrivals: Arrivals::new(load),
        queue: VecDeque::with_capacity(AHEAD),
        start: Nanos::ZERO,
        last_due: Nanos::ZERO,
        last_answer: Nanos::ZERO,
        is_given_up: false,
        shortfall: Shortfall::default(),
        pauses: Pauses::default(),
        pass: Pass::default(),
    };
    while generator.prepare(Nanos::ZERO) {}
    generator.start = real_time();
    generator.last_due = generator.start;
    generator.last_answer = generator.start;
    generator.send_all()?;
    generator.await_answers()?;

    let Generator { clients, start, last_due, last_answer, pass, .. } = generator;
    let delays = Delays {
        length,
        overrun: last_answer.since(last_due),
        median: Nanos(pass.from_due.at(0.5)),
        is_given_up: generator.is_given_up,
        feed_missing: clients.feed_missing() - missing_before,
        shortfall: generator.shortfall.total(),
    };
    Ok(Pass { took: last_answer.since(start), delays, ..pass })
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

struct Generator<'a> {
    clients: &'a mut Clients,
    target: Target,
    load: Load,
    length: Nanos,
    core: Core,
    arrivals: Arrivals,
    queue: VecDeque<Scheduled>,
    start: Nanos,
    /// When the last request that was sent was due.
    last_due: Nanos,
    last_answer: Nanos,
    is_given_up: bool,
    shortfall: Shortfall,
    pauses: Pauses,
    pass: Pass,
}

struct Scheduled {
    /// When the request is due, from the start.
    offset: Nanos,
    request: Prepared,
}

impl Generator<'_> {
    /// Each duty cycle sends the requests that are due, and prepares one if there are none.
    fn send_all(&mut self) -> Result<(), Failure> {
        let mut now = real_time();
        loop {
            let elapsed = now.since(self.start);
            self.pauses.begin_cycle(now);
            if self.queue.is_empty() {
                // The generator has fallen behind, or the pass is over.
                for _ in 0..BURST_MAX {
                    self.prepare(elapsed);
                }
                if self.queue.is_empty() {
                    return Ok(());
                }
            }
            let sent = (0..BURST_MAX).take_while(|_| self.queue_if_due(now)).count();
            self.clients.flush();
            if sent == 0 {
                if self.clients.unanswered() == 0 {
                    self.pauses.note_idle(now);
                }
                if !self.prepare(elapsed) && self.core == Core::Shared {
                    thread::yield_now();
                }
            }
            self.poll(now)?;
            now = self.end_cycle(now);
        }
    }

    /// Accounts for the duty cycle that began at `start`, and returns the time.
    fn end_cycle(&mut self, start: Nanos) -> Nanos {
        let end = real_time();
        let next = self.queue.front().map_or(self.arrivals.next_offset(), |next| next.offset);
        let overdue = end.since(self.start.after(next));
        let is_node_idle = self.clients.unanswered() == 0;
        self.shortfall.add(Cycle { start, end, overdue, is_node_idle });
        end
    }

    /// Adds a request to the queue. Returns `false` if that is full, or the pass is over.
    fn prepare(&mut self, elapsed: Nanos) -> bool {
        let is_over = match self.load {
            Load::Requests(_) => self.arrivals.next_offset() >= self.length,
            Load::Full => elapsed >= self.length,
        };
        if is_over || self.is_given_up || self.queue.len() == AHEAD {
            return false;
        }
        let Arrival { offset, session } = self.arrivals.take();
        let request = self.clients.prepare(self.target, session, Orders::next);
        self.queue.push_back(Scheduled { offset, request });
        true
    }

    fn queue_if_due(&mut self, now: Nanos) -> bool {
        let Some(Scheduled { offset, request }) = self.queue.front() else { return false };
        let due = match self.load {
            Load::Requests(_) => self.start.after(*offset),
            Load::Full if self.clients.unanswered() < IN_FLIGHT => now,
            Load::Full => return false,
        };
        if due > now {
            return false;
        }
        if !self.clients.can_send(request) {
            self.shortfall.note_refusal(now);
            return false;
        }
        self.clients.queue(request, Times { due, sent: now });
        self.pass.requests += 1;
        self.last_due = due;
        self.is_given_up |= now.since(due) > LATENESS_MAX;
        self.queue.pop_front();
        true
    }

    fn poll(&mut self, now: Nanos) -> Result<(), Failure> {
        let Self { clients, last_answer, pauses, pass, .. } = self;
        clients.poll(now, |Times { due, sent }, answered| {
            if due == NOT_TIMED.due {
                return;
            }
            pass.from_due.record(answered.since(due).0);
            if pauses.spares(due, answered) {
                pass.undisturbed.record(answered.since(due).0);
            }
            pass.lateness.record(sent.since(due).0);
            *last_answer = answered;
        })?;
        if clients.unanswered() > 0 && now.since(*last_answer) > SILENCE_MAX {
            return Err("the venue has answered nothing for a minute".into());
        }
        Ok(())
    }

    /// Waits for all answers. The replace of a filled order gets none, so each session sends a
    /// last, untimed order, whose answer shows that no earlier one is still to come.
    fn await_answers(&mut self) -> Result<(), Failure> {
        for session in 0..SESSIONS {
            let last = self.clients.prepare(self.target, session, Orders::immediate);
            self.clients.queue(&last, NOT_TIMED);
        }
        while self.clients.unanswered() > 0 {
            self.poll(real_time())?;
        }
        Ok(())
    }
}

/// The pauses of the generator, in which it has lost its core. They delay the requests that are
/// in flight or due, and those that queue behind these at the node. A stall of the node is no
/// pause, because the generator never waits for the node.
#[derive(Clone, Default)]
struct Pauses {
    cycle_start: Nanos,
    /// When the effects of the last pause were over; `None` while they last.
    calm_since: Option<Nanos>,
}

impl Pauses {
    /// A duty cycle of this length counts as a pause. A normal one takes under a microsecond, and a
    /// timer interrupt adds a few.
    const PAUSE_MIN: Nanos = Nanos::from_micros(25);

    fn begin_cycle(&mut self, now: Nanos) {
        if self.has_paused(now) {
            self.calm_since = None;
        }
        self.cycle_start = now;
    }

    /// Notes that no request is due or in flight.
    fn note_idle(&mut self, now: Nanos) {
        self.calm_since.get_or_insert(now);
    }

    /// Whether a request that is answered in this duty cycle was delayed by no pause.
    fn spares(&self, due: Nanos, answered: Nanos) -> bool {
        self.calm_since.is_some_and(|calm| calm <= due) && !self.has_paused(answered)
    }

    fn has_paused(&self, now: Nanos) -> bool {
        now.since(self.cycle_start) >= Self::PAUSE_MIN
    }
}

/// The times and sessions of the requests. They are the same in every pass of a rate.
pub(super) struct Arrivals {
    random: Rng,
    /// The mean time between two requests; 0 at full load.
    mean_gap_ns: f64,
    next_ns: f64,
}

pub(super) struct Arrival {
    pub(super) offset: Nanos,
    session: u32,
}

#[expect(clippy::float_arithmetic, reason = "a load for a benchmark")]
impl Arrivals {
    pub(super) fn new(load: Load) -> Self {
        let (seed, mean_gap_ns) = match load {
            Load::Requests(rate) => (rate, float(Nanos::SECOND.0) / float(rate)),
            Load::Full => (0, 0.0),
        };
        Self { random: Rng::with_seed(seed), mean_gap_ns, next_ns: 0.0 }
    }

    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is positive")]
    pub(super) const fn next_offset(&self) -> Nanos {
        Nanos(self.next_ns as u64)
    }

    pub(super) fn take(&mut self) -> Arrival {
        let arrival = Arrival { offset: self.next_offset(), session: self.random.u32(..SESSIONS) };
        // The gaps of a Poisson process have an exponential distribution.
        self.next_ns -= self.mean_gap_ns * (1.0 - self.random.f64()).ln();
        arrival
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn requests_arrive_at_the_rate_with_the_gaps_of_a_poisson_process_from_all_sessions() {
        let mut arrivals = Arrivals::new(Load::Requests(50_000));
        let all: Vec<_> = (0..100_000).map(|_| arrivals.take()).collect();
        let two_seconds = 1_980_000_000..2_020_000_000;
        assert!(two_seconds.contains(&arrivals.next_offset().0));
        // A share of 1/e of the gaps is longer than their mean.
        let gaps = all.windows(2).map(|pair| pair[1].offset.since(pair[0].offset));
        let long = gaps.filter(|gap| *gap > Nanos::from_micros(20)).count();
        assert!((36_000..37_600).contains(&long), "{long}");
        let sessions: BTreeSet<_> = all.iter().map(|arrival| arrival.session).collect();
        assert!(sessions.into_iter().eq(0..SESSIONS));
    }

    #[test]
    fn a_pause_of_the_generator_disturbs_requests_and_a_stall_of_the_node_does_not() {
        let at = Nanos::from_micros;
        let mut pauses = Pauses::default();
        let mut spin = |micros: std::ops::Range<u64>, is_idle: bool| {
            for now in micros.map(at) {
                pauses.begin_cycle(now);
                if is_idle {
                    pauses.note_idle(now);
                }
            }
            pauses.clone()
        };
        spin(0..10, true);
        let stalled = spin(10..5_000, false);
        assert!(stalled.spares(at(10), at(5_000)));
        assert!(!stalled.spares(at(10), at(6_000)), "it has paused within this cycle");
        let catching_up = spin(6_000..6_100, false);
        assert!(!catching_up.spares(at(6_050), at(6_100)));
        let calm = spin(6_100..6_200, true);
        assert!(calm.spares(at(6_190), at(6_200)) && !calm.spares(at(5_500), at(6_200)));
    }
}
