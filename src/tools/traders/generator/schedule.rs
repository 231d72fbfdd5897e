//! When requests are due, and which session sends each. Except at [`Pace::Full`] they follow the
//! clock, whether or not answers come, so a stall counts for every request that it delays.

use std::range::Range;

use fastrand::Rng;
use rialto_protocol::types::Nanos;
use serde::{Deserialize, Serialize};

/// The times of requests. Rates are requests a second, of all sessions together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Pace {
    /// This many requests in this many seconds, at even intervals, from the sessions in turns.
    Even { requests: u64, seconds: u64 },
    /// `rate` requests a second in at most `per_second` bursts, which the sessions send in turns.
    Bursts { rate: u64, per_second: u64 },
    /// Single requests of random sessions at random times, as many independent brokers send them.
    /// They are the same for each load of a rate.
    Poisson { rate: u64 },
    /// This mean rate. Of every twenty seconds, the last has a quarter of the requests.
    Day { rate: u64 },
    /// Single requests, as soon as the next session has room.
    Full,
}

/// The requests that a generator is to send.
#[derive(Clone, Copy, Debug)]
pub struct Load {
    pub pace: Pace,
    /// No request is due after this time from the start.
    pub length: Nanos,
    /// The numbers of the sessions that send.
    pub sessions: Range<usize>,
    /// A request waits while its session has this many in flight.
    pub window: usize,
    /// The most requests between two reads of the answers.
    pub burst_max: u64,
    /// A request that is later is skipped.
    pub lateness_max: Nanos,
    /// The shortest time between two requests, which slows down a generator that catches up.
    pub gap_min: Nanos,
}

/// A request of the schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slot {
    pub due: Nanos,
    pub session: usize,
}

/// A load, and how much of it has passed.
#[derive(Clone, Debug)]
pub struct Schedule {
    pub(super) load: Load,
    start: Nanos,
    /// The number of requests that were sent or skipped.
    passed: u64,
    next: Option<Slot>,
    not_before: Nanos,
    random: Rng,
    /// For [`Pace::Poisson`]: the time of the next request from the start.
    offset_ns: f64,
}

impl Pace {
    /// This rate, at even intervals.
    pub const fn even(rate: u64) -> Self {
        Self::Even { requests: rate, seconds: 1 }
    }

    /// Whether each request has a TCP segment of its own.
    pub(super) const fn has_single_requests(self) -> bool {
        matches!(self, Self::Poisson { .. } | Self::Full)
    }
}

impl Load {
    /// A load of the first session, without an end and without limits.
    pub fn of(pace: Pace) -> Self {
        Self {
            pace,
            length: Nanos::MAX,
            sessions: (0..1).into(),
            window: usize::MAX,
            burst_max: u64::MAX,
            lateness_max: Nanos::MAX,
            gap_min: Nanos::ZERO,
        }
    }
}

impl Schedule {
    /// The schedule of a load that begins at `start`.
    pub fn new(load: Load, start: Nanos) -> Self {
        let seed = if let Pace::Poisson { rate } = load.pace { rate } else { 0 };
        let mut schedule = Self {
            load,
            start,
            passed: 0,
            next: None,
            not_before: start,
            random: Rng::with_seed(seed),
            offset_ns: 0.0,
        };
        schedule.next = schedule.plan(start);
        schedule
    }

    /// A schedule without requests.
    pub(super) fn none() -> Self {
        Self::new(Load::of(Pace::even(0)), Nanos::ZERO)
    }

    /// The next request; `None` if the schedule is over.
    #[inline]
    pub const fn next(&self) -> Option<Slot> {
        self.next
    }

    /// The next request, if it is to be sent `now`.
    #[inline]
    pub fn due_at(&self, now: Nanos) -> Option<Slot> {
        let slot = self.next.filter(|slot| slot.due <= now && self.not_before <= now)?;
        Some(if self.load.pace == Pace::Full { Slot { due: now, ..slot } } else { slot })
    }

    /// Notes that the next request was sent `now`.
    #[inline]
    pub fn advance(&mut self, now: Nanos) {
        self.not_before = now.after(self.load.gap_min);
        self.pass(now);
    }

    /// Skips the requests that are too late, and returns their number.
    #[inline]
    pub fn skip_late(&mut self, now: Nanos) -> u64 {
        let before = self.passed;
        while self.next.is_some_and(|slot| now.since(slot.due) > self.load.lateness_max) {
            self.pass(now);
        }
        self.passed - before
    }

    fn pass(&mut self, now: Nanos) {
        self.passed += 1;
        self.next = self.plan(now);
    }

    fn plan(&mut self, now: Nanos) -> Option<Slot> {
        let sessions = self.load.sessions;
        let count = (sessions.end - sessions.start) as u64;
        let mut turn = self.passed;
        let offset = match self.load.pace {
            Pace::Even { requests, seconds } => share(Nanos::from_secs(seconds), turn, requests)?,
            Pace::Bursts { rate, per_second } => {
                let bursts = per_second.min(rate);
                turn = (turn * bursts).checked_div(rate)?;
                share(Nanos::SECOND, turn, bursts)?
            }
            Pace::Poisson { rate } => {
                turn = self.random.u64(..count);
                self.poisson_offset(rate)?
            }
            Pace::Day { rate } => day_offset(turn, rate)?,
            Pace::Full => now.since(self.start),
        };
        let session = sessions.start + usize::try_from(turn % count).ok()?;
        (offset < self.load.length).then(|| Slot { due: self.start.after(offset), session })
    }

    /// The gaps of a Poisson process have an exponential distribution.
    #[expect(
        clippy::float_arithmetic,
        clippy::cast_possible_truncation,
        clippy::cast_precision_loss,
        clippy::cast_sign_loss,
        reason = "a load needs no exact times"
    )]
    fn poisson_offset(&mut self, rate: u64) -> Option<Nanos> {
        let offset = Nanos(self.offset_ns as u64);
        self.offset_ns -= 1e9 / rate as f64 * (1.0 - self.random.f64()).ln();
        (rate > 0).then_some(offset)
    }
}

/// `part` of `whole` parts of a time; `None` if there are no parts.
fn share(time: Nanos, part: u64, whole: u64) -> Option<Nanos> {
    let nanos = (u128::from(time.0) * u128::from(part)).checked_div(whole.into())?;
    nanos.try_into().ok().map(Nanos)
}

fn day_offset(request: u64, rate: u64) -> Option<Nanos> {
    let period = request.checked_div(20 * rate)?;
    let within = request % (20 * rate);
    let calm = within.min(15 * rate);
    let offset = share(Nanos::SECOND, 19 * calm + 3 * (within - calm), 15 * rate)?;
    Some(Nanos::from_secs(20 * period).after(offset))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// All requests of eight sessions in this many seconds.
    fn slots(pace: Pace, seconds: u64) -> Vec<Slot> {
        let length = Nanos::from_secs(seconds);
        let load = Load { length, sessions: (0..8).into(), ..Load::of(pace) };
        let mut schedule = Schedule::new(load, Nanos::ZERO);
        std::iter::from_fn(|| schedule.next().inspect(|slot| schedule.advance(slot.due))).collect()
    }

    #[test]
    fn an_even_pace_has_its_exact_count_also_below_one_request_a_second() {
        let count = |requests, seconds| slots(Pace::Even { requests, seconds }, seconds).len();
        assert_eq!([count(60_003, 3), count(1, 7), count(0, 7)], [60_003, 1, 0]);
        assert_eq!(slots(Pace::even(2_500), 1)[9], Slot { due: Nanos(3_600_000), session: 1 });
    }

    #[test]
    fn a_burst_is_due_at_once_and_comes_from_one_session() {
        let all = slots(Pace::Bursts { rate: 6_000, per_second: 2_000 }, 1);
        assert_eq!(all.len(), 6_000);
        assert_eq!(all[3..6], [Slot { due: Nanos::from_micros(500), session: 1 }; 3]);
        assert_eq!(slots(Pace::Bursts { rate: 5, per_second: 2_000 }, 2).len(), 10);
    }

    #[test]
    fn requests_arrive_at_the_rate_with_the_gaps_of_a_poisson_process_from_all_sessions() {
        let all = slots(Pace::Poisson { rate: 50_000 }, 2);
        assert!((99_000..101_000).contains(&all.len()), "{}", all.len());
        // A share of 1/e of the gaps is longer than their mean.
        let gaps = all.array_windows().map(|[last, next]| next.due.since(last.due));
        let long = gaps.filter(|gap| *gap > Nanos::from_micros(20)).count();
        assert!((36_000..37_600).contains(&long), "{long}");
        let sessions: BTreeSet<_> = all.iter().map(|slot| slot.session).collect();
        assert!(sessions.into_iter().eq(0..8));
    }

    #[test]
    fn one_second_in_twenty_has_five_times_the_mean_rate() {
        let all = slots(Pace::Day { rate: 1_000 }, 41);
        let in_second = |second| all.iter().filter(|slot| slot.due.second() == second).count();
        assert_eq!([0, 19, 20, 39].map(in_second), [790, 5_000, 790, 5_000]);
        assert_eq!(all[40_000].due, Nanos::from_secs(40));
    }

    #[test]
    fn a_delayed_broker_skips_what_is_too_late_and_catches_up_at_its_limit() {
        let [lateness_max, gap_min] = [500_000, 250].map(Nanos::from_micros);
        let load = Load { lateness_max, gap_min, ..Load::of(Pace::even(1_000)) };
        let mut schedule = Schedule::new(load, Nanos::ZERO);
        let now = Nanos::from_secs(2);
        assert_eq!(schedule.skip_late(now), 1_500);
        assert_eq!(schedule.due_at(now).unwrap().due, Nanos::from_millis(1_500));
        schedule.advance(now);
        assert!(schedule.due_at(now).is_none() && schedule.due_at(now.after(gap_min)).is_some());
    }
}
