//! The highest rate that a cluster sustains while a subscriber receives its feed.

use std::fs;
use std::path::Path;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use rialto::sys::log_memory::segment_path;
use rialto_lab::network::nodes::INSIDE;
use rialto_lab::network::site::NodeDirectories;
use rialto_local::children::Children;
use rialto_local::program;
use serde::{Deserialize, Serialize};

use super::setup::{BATCH, Exchange};
use crate::error::BenchError;
use crate::harness::programs::last_line;
use crate::wire::brokers::Load;
use crate::wire::step::{Feed, SETTLE, Step};

/// Duration of a first try of each rate.
const TRIAL_SECONDS: u64 = 2;
/// Each rate is lower than the one before by this part of it.
const DESCENT_DIVISOR: u64 = 10;
const RATES_MAX: usize = 20;
/// A step ends early when an order has waited this long.
const BEHIND_MAX: Duration = Duration::from_secs(1);
/// A follower may lack this part of the leader's events at the end of a step.
const LACK_DIVISOR: u64 = 100;
/// Segments that each log keeps: 384 MiB, the events of more than [`BEHIND_MAX`].
const SEGMENTS_KEPT: u64 = 24;
const PRUNE_INTERVAL: Duration = Duration::from_millis(100);
const TIMEOUT: Duration = Duration::from_mins(1);

/// A step of a cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Held {
    pub(super) step: Step,
    /// Whether all followers have the events. A quorum hides one that falls behind.
    pub(super) all_follow: bool,
}

impl Held {
    pub(super) fn is_sustained(&self) -> bool {
        self.step.is_sustained() && self.all_follow
    }
}

/// Tries lower and lower rates from `highest` on, until one holds for `seconds`. Returns all steps.
pub(super) fn search<E>(
    highest: u64,
    seconds: u64,
    mut step: impl FnMut(u64, u64) -> Result<Held, E>,
) -> Result<Vec<Held>, E> {
    let rates = std::iter::successors(Some(highest), |rate| Some(rate - rate / DESCENT_DIVISOR));
    let durations = [TRIAL_SECONDS, seconds];
    let durations = &durations[usize::from(seconds <= TRIAL_SECONDS)..];
    let mut steps = Vec::new();
    'rates: for rate in rates.take(RATES_MAX).map(|rate| (rate / 1_000).max(1) * 1_000) {
        for &seconds in durations {
            let held = step(rate, seconds)?;
            let is_sustained = held.is_sustained();
            steps.push(held);
            if !is_sustained {
                continue 'rates;
            }
        }
        break;
    }
    Ok(steps)
}

/// Inside a lab: trades at `rate` for `seconds`. Files go to `dir`.
pub(super) fn step(
    exchange: &Exchange,
    rate: u64,
    seconds: u64,
    dir: &Path,
) -> Result<Held, BenchError> {
    let mut children = Children::new(dir);
    let mut command = program::rialto()?;
    command.args(Feed::subscriber(INSIDE));
    let subscriber = children.start("feed", command)?;
    children.await_line(subscriber, Feed::JOINED, TIMEOUT)?;
    let mut brokers = exchange.brokers()?;
    let behind_max = Some(BEHIND_MAX);
    let load = Load::Open { rate, orders: rate * seconds, batch: BATCH, behind_max };
    let outcome = pruning(exchange.sites(), || brokers.trade(load))?;
    thread::sleep(SETTLE);
    let events = exchange.sites().iter().map(|site| site.value("engine.events"));
    let (least, most) =
        events.fold((u64::MAX, 0), |(least, most), events| (least.min(events), most.max(events)));
    children.terminate(subscriber)?;
    let feed = Some(Feed::heard(last_line(&mut children, subscriber, TIMEOUT)?)?);
    let all_follow = most > 0 && most - least <= most / LACK_DIVISOR;
    Ok(Held { step: Step { rate, seconds, outcome, feed }, all_follow })
}

/// Runs `work`, and meanwhile removes segments that all nodes have long passed: a minute of three
/// nodes' logs is tens of gigabytes.
fn pruning<R>(sites: &[NodeDirectories], work: impl FnOnce() -> R) -> R {
    let (working, ended) = channel::<()>();
    let prune = move || {
        let mut oldest = [("commands", 0), ("events", 0)];
        while ended.recv_timeout(PRUNE_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            for (log, number) in &mut oldest {
                let path =
                    |site: &NodeDirectories, number| segment_path(&site.logs().join(*log), number);
                while sites.iter().all(|site| path(site, *number + SEGMENTS_KEPT).exists()) {
                    for site in sites {
                        // A segment that stays only takes space.
                        let _stays = fs::remove_file(path(site, *number));
                    }
                    *number += 1;
                }
            }
        }
    };
    thread::scope(move |scope| {
        let _until_the_end = working;
        scope.spawn(prune);
        work()
    })
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::*;
    use crate::wire::brokers::Traded;

    #[test]
    fn the_search_descends_until_a_rate_holds_for_the_whole_time() {
        let steps = search(100_500, 60, |rate, seconds| {
            let most = if seconds == 60 { 75_000 } else { 95_000 };
            let (entered, elapsed_ns) = (rate * seconds, seconds * 1_000_000_000);
            let gave_up = rate > most;
            let outcome =
                Traded { entered, accepted: entered, elapsed_ns, gave_up, ..Traded::default() };
            let step = Step { rate, seconds, outcome, feed: None };
            Ok::<_, Infallible>(Held { step, all_follow: rate != 81_000 })
        });
        let steps = steps.unwrap();
        let tried: Vec<_> = steps.iter().map(|held| (held.step.rate, held.step.seconds)).collect();
        let expected =
            [(100_000, 2), (90_000, 2), (90_000, 60), (81_000, 2), (73_000, 2), (73_000, 60)];
        assert_eq!(tried, expected);
        assert!(steps[5].is_sustained());
    }
}
