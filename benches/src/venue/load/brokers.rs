//! Brokers that hold a load. All times count from when a request was due.
//!
//! Real brokers have hosts of their own. So these sleep between events, and run with real-time
//! priority on the first core, which a node never reserves. Beside a node that spins, those of
//! OUCH spin too if they have one order in flight, or a third core.

use std::thread;
use std::time::{Duration, Instant};

use rialto::types::Nanos;
use rialto_runtime::sys::scheduling::{CoreSet, thread_id};
use rialto_traders::generator::{Generator, Idle, Network};

use super::pass::{Pass, Passed};
use super::period::{HeldLoad, Period, WAIT_MAX};
use crate::fix::client::Client;
use crate::harness::distribution::{Distribution, Distributions};
use crate::harness::{nanos, nanos_since, set_real_time};
use crate::venue::gateways::{FIX_SHARE, REST_SHARE, Rest};
use crate::venue::ouch::Broker;
use crate::venue::{Failure, POLL_INTERVAL};

/// A venue keeps up if it takes this share of the rate, and its median is below this time. A queue
/// that grows soon exceeds the median, and a stall of the host does not.
const SENT_PERCENT_MIN: u64 = 98;
const MEDIAN_MAX: Duration = Duration::from_millis(50);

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
            times.quantile_if_any(0.5).is_some_and(|median| median < nanos(MEDIAN_MAX))
                && times.max() < nanos(WAIT_MAX)
        };
        self.per_second >= Some(rate * SENT_PERCENT_MIN / 100)
            && !self.is_stopped
            && self.feed_missing == 0
            && self.times.iter().all(|(_, times)| is_prompt(times))
    }
}

pub(super) struct Brokers<N> {
    pub(super) ouch: Generator<N, Broker>,
    pub(super) fix: Client,
    pub(super) rest: Rest,
    pub(super) node_spins: bool,
}

impl<N: Network> Brokers<N> {
    /// Follows the period, while another thread runs `watch`.
    pub(super) fn hold<T: Send>(
        &mut self,
        period: &Period,
        watch: impl FnOnce() -> Result<T, Failure> + Send,
    ) -> Result<(Held, T), Failure> {
        let Self { ouch, fix, rest, node_spins } = self;
        let all = CoreSet::of(thread_id()).unwrap_or_default();
        let has_core = all.cores().count() > 2;
        let spins = *node_spins && (has_core || period.load == HeldLoad::OneInFlight);
        thread::scope(|scope| {
            let watch = scope.spawn(watch);
            // Each has its own phase, so that none finds the node awake from another.
            let gateways = [
                ("fix", scope.spawn(|| singles(period, FIX_SHARE, 293, || Ok(fix.bid()?)))),
                ("rest", scope.spawn(|| singles(period, REST_SHARE, 733, || rest.trade()))),
            ];
            move_to_core(usize::from(spins && has_core));
            // A real-time thread that spins would starve the companions.
            let is_real_time = !spins && set_real_time(true);
            ouch.idle = if spins { Idle::Spin } else { Idle::Sleep };
            let mut pass = Pass::new(ouch, period);
            let mut ended = pass.run().inspect_err(|_| period.stop());
            while ended.is_ok() && !gateways.iter().all(|(_, thread)| thread.is_finished()) {
                ended = pass.cycle(Nanos::MAX).map(drop);
            }
            // Later threads and programs inherit both.
            set_real_time(false);
            all.give_to(thread_id())?;
            ended.map_err(|error| format!("ouch: {error}"))?;
            let Passed { requests, feed_missing, mut times } = pass.finish();
            for (name, thread) in gateways {
                let taken = thread.join().expect("it does not panic");
                times.push((name.to_owned(), taken.map_err(|error| format!("{name}: {error}"))?));
            }
            let stopped = period.stopped.get();
            let length = period.end.min(*stopped.unwrap_or(&period.end)) - period.counts_from;
            let per_second = (1_000_000_000 * requests).checked_div(nanos(length));
            let per_second = per_second.filter(|_| requests > 0);
            let is_stopped = stopped.is_some();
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

/// A client with one request in flight. `ask` returns the time until its answer. Slots that
/// pass meanwhile are left out, or the client would measure its own queue.
fn singles(
    period: &Period,
    share: u64,
    phase: u32,
    mut ask: impl FnMut() -> Result<u64, Failure>,
) -> Result<Distribution, Failure> {
    move_to_core(0);
    set_real_time(true);
    let mut times = Distribution::default();
    let first_counted = period.slots(share, phase).find(|due| *due >= period.counts_from);
    for due in period.slots(share, phase).filter(|due| *due >= Instant::now()) {
        while period.goes_on() && Instant::now() < due {
            thread::sleep(due.saturating_duration_since(Instant::now()).min(POLL_INTERVAL));
        }
        if period.stopped.get().is_some() || due >= period.end {
            break;
        }
        let time = nanos_since(due) + ask()?;
        period.note_wait(Duration::from_nanos(time));
        // A request of the warm-up counts if its wait has taken a measured slot.
        if Some(Instant::now()) >= first_counted {
            times.record(time);
        }
    }
    // After this answer the gateway has no backlog that would delay the next load.
    ask().map(|_| times)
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
