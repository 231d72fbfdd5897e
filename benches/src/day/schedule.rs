//! Brokers that hold a load. All times count from when a request was due.
//!
//! Real brokers have hosts of their own. So these sleep between events, and run with real-time
//! priority on the first core, which a node never reserves. Beside a node that spins, those of
//! OUCH spin too if they have one order in flight, or a third core.

use std::process::Command;
use std::sync::OnceLock;
use std::thread;
use std::time::{Duration, Instant};

use rialto_harness::output;
use rialto_runtime::sys::scheduling::{CoreSet, thread_id};

use super::Failure;
use super::brokers::{FIX_SHARE, REST_SHARE, Rest};
use super::processes::POLL_INTERVAL;
use super::sessions::{Pass, Sessions};
use crate::fix::client::Client;
use crate::harness::distribution::{Distribution, Distributions};
use crate::harness::{nanos, nanos_since};

/// For FIX, REST and the echo.
const SINGLES_PER_SECOND_MAX: u64 = 20;
/// A venue keeps up if it takes this share of the rate, and answers within these times. A queue
/// that grows soon exceeds the median, and a stall of the host does not.
const SENT_PERCENT_MIN: u64 = 98;
const MEDIAN_MAX: Duration = Duration::from_millis(50);
const WAIT_MAX: Duration = Duration::from_secs(1);

/// The load of the OUCH sessions. Rates are requests a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    OneInFlight,
    Rate(u64),
    /// A rate that is given up once a request has waited too long.
    Trial(u64),
    /// As much as the node takes.
    Full,
}

impl Load {
    pub(super) const fn rate(self) -> u64 {
        match self {
            Self::OneInFlight => 0,
            Self::Rate(rate) | Self::Trial(rate) => rate,
            Self::Full => 1_000_000,
        }
    }
}

pub(super) struct Schedule {
    pub(super) load: Load,
    /// Whether a rate is sent as a Poisson process of single requests, instead of even bursts.
    pub(super) has_singles: bool,
    pub(super) start: Instant,
    pub(super) counts_from: Instant,
    pub(super) end: Instant,
    /// When it was ended early.
    stopped: OnceLock<Instant>,
}

#[derive(Default)]
pub(super) struct Held {
    /// The OUCH requests that were sent in the measured time.
    pub(super) requests: u64,
    pub(super) per_second: Option<u64>,
    pub(super) times: Distributions,
    pub(super) feed_missing: u64,
    pub(super) is_stopped: bool,
    pub(super) is_real_time: bool,
    pub(super) spins: bool,
}

impl Held {
    pub(super) fn keeps_up(&self, rate: u64) -> bool {
        let is_prompt = |times: &Distribution| {
            times.counted_at(0.5).is_some_and(|median| median < nanos(MEDIAN_MAX))
                && times.max() < nanos(WAIT_MAX)
        };
        self.per_second >= Some(rate * SENT_PERCENT_MIN / 100)
            && !self.is_stopped
            && self.feed_missing == 0
            && self.times.iter().all(|(_, times)| is_prompt(times))
    }
}

pub(super) struct Brokers {
    pub(super) sessions: Sessions,
    pub(super) fix: Client,
    /// With the number of its last order.
    pub(super) rest: (Rest, u64),
    pub(super) node_spins: bool,
}

impl Brokers {
    /// Follows the schedule, while another thread runs `watch`.
    pub(super) fn hold<T: Send>(
        &mut self,
        schedule: &Schedule,
        watch: impl FnOnce() -> Result<T, Failure> + Send,
    ) -> Result<(Held, T), Failure> {
        let Self { sessions, fix, rest: (rest, number), node_spins } = self;
        let rest = || {
            *number += 1;
            rest.trade(*number)
        };
        let all = CoreSet::of(thread_id()).unwrap_or_default();
        let has_core = all.cores().count() > 2;
        let spins = *node_spins && (has_core || schedule.load == Load::OneInFlight);
        thread::scope(|scope| {
            let watch = scope.spawn(watch);
            // Each has its own phase, so that none finds the node awake from another.
            let singles = [
                ("fix", scope.spawn(|| schedule.singles(FIX_SHARE, 293, || Ok(fix.bid()?)))),
                ("rest", scope.spawn(|| schedule.singles(REST_SHARE, 733, rest))),
            ];
            move_to_core(usize::from(spins && has_core));
            // A real-time thread that spins would starve the companions.
            let is_real_time = !spins && set_real_time(true);
            let mut pass = Pass::new(sessions, schedule, spins);
            let mut ended = pass.run().inspect_err(|_| schedule.stop());
            while ended.is_ok() && !singles.iter().all(|(_, thread)| thread.is_finished()) {
                ended = pass.poll(Instant::now() + POLL_INTERVAL).map(drop);
            }
            // Later threads and programs inherit both.
            set_real_time(false);
            all.give_to(thread_id())?;
            ended.map_err(|error| format!("ouch: {error}"))?;
            let (requests, feed_missing) = (pass.requests, pass.feed.counters().missing);
            let mut times = pass.times();
            for (name, thread) in singles {
                let taken = thread.join().expect("it does not panic");
                times.push((name.to_owned(), taken.map_err(|error| format!("{name}: {error}"))?));
            }
            let stopped = schedule.stopped.get();
            let length = schedule.end.min(*stopped.unwrap_or(&schedule.end)) - schedule.counts_from;
            let per_second = (1_000_000_000 * requests).checked_div(nanos(length));
            let (per_second, is_stopped) = (per_second.filter(|_| requests > 0), stopped.is_some());
            let held =
                Held { requests, per_second, times, feed_missing, is_stopped, is_real_time, spins };
            Ok((held, watch.join().expect("it does not panic")?))
        })
    }
}

/// Moves the calling thread to the core with this index among those that it may use.
fn move_to_core(index: usize) {
    let all = CoreSet::of(thread_id()).unwrap_or_default();
    let others = all.cores().take(index).chain(all.cores().skip(index + 1));
    let _only_for_steadiness = others.fold(all, CoreSet::without).give_to(thread_id());
}

/// Returns whether the calling thread has got that priority.
pub(super) fn set_real_time(is_on: bool) -> bool {
    let [policy, priority] = if is_on { ["--fifo", "1"] } else { ["--other", "0"] };
    output(Command::new("chrt").args([policy, "--pid", priority, &thread_id().to_string()])).is_ok()
}

impl Schedule {
    pub(super) fn new(load: Load, warm_up: Duration, length: Duration) -> Self {
        let (start, stopped) = (Instant::now(), OnceLock::new());
        Self {
            load,
            has_singles: false,
            start,
            counts_from: start + warm_up,
            end: start + warm_up + length,
            stopped,
        }
    }

    pub(super) fn stop(&self) {
        self.stopped.get_or_init(Instant::now);
    }

    pub(super) fn goes_on(&self) -> bool {
        self.stopped.get().is_none() && Instant::now() < self.end
    }

    pub(super) fn counts(&self, time: Instant) -> bool {
        (self.counts_from..self.end).contains(&time)
    }

    /// Ends a trial that has failed.
    pub(super) fn note_wait(&self, wait: Duration) {
        if wait > WAIT_MAX && matches!(self.load, Load::Trial(_)) {
            self.stop();
        }
    }

    /// Whether an order is among the some thousand a second that are looked for in the feed.
    pub(super) const fn follows(&self, order: u64) -> bool {
        order.is_multiple_of((self.load.rate() / 5_000) | 1)
    }

    /// A time for each `share` of the rate, at `phase` thousandths of their interval, without end.
    pub(super) fn slots(&self, share: u64, phase: u32) -> impl Iterator<Item = Instant> {
        let rate = (self.load.rate() / share).clamp(1, SINGLES_PER_SECOND_MAX);
        let interval = Duration::from_nanos(1_000_000_000 / rate);
        (0..).map(move |slot| self.start + interval * slot + interval * phase / 1_000)
    }

    /// A client with one request in flight. `ask` returns the time until its answer. Slots that
    /// pass meanwhile are left out, or the client would measure its own queue.
    fn singles(
        &self,
        share: u64,
        phase: u32,
        mut ask: impl FnMut() -> Result<u64, Failure>,
    ) -> Result<Distribution, Failure> {
        move_to_core(0);
        set_real_time(true);
        let mut times = Distribution::default();
        let first_counted = self.slots(share, phase).find(|due| *due >= self.counts_from);
        for due in self.slots(share, phase).filter(|due| *due >= Instant::now()) {
            while self.goes_on() && Instant::now() < due {
                thread::sleep(due.saturating_duration_since(Instant::now()).min(POLL_INTERVAL));
            }
            if self.stopped.get().is_some() || due >= self.end {
                break;
            }
            let time = nanos_since(due) + ask()?;
            self.note_wait(Duration::from_nanos(time));
            // A request of the warm-up counts if its wait has taken a measured slot.
            if Some(Instant::now()) >= first_counted {
                times.record(time);
            }
        }
        // After this answer the gateway has no backlog that would delay the next load.
        ask().map(|_| times)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_venue_keeps_up_only_with_the_whole_rate_and_prompt_answers() {
        let held = |times: &[u64]| Held {
            per_second: Some(1_000),
            times: vec![("fix".to_owned(), Distribution::of(times))],
            ..Held::default()
        };
        assert!(held(&[1, 1, 900_000_000]).keeps_up(1_000) && !held(&[1]).keeps_up(1_100));
        for late in [&[][..], &[60_000_000], &[1, 1, 1_100_000_000]] {
            assert!(!held(late).keeps_up(1_000), "{late:?}");
        }
        assert!(!Held { feed_missing: 1, ..held(&[1]) }.keeps_up(1_000));
        assert!(!Held { is_stopped: true, ..held(&[1]) }.keeps_up(1_000));
    }
}
