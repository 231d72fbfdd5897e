//! The brokers' statistics: the outcomes of their orders, and the times until they were accepted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};

/// The outcomes of some brokers' orders in a period.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// The outcomes.
    pub counts: Counts,
    /// The round trips: from sending an order until its acceptance has arrived.
    pub latencies: Latencies,
}

impl Tally {
    /// Adds all of `other`.
    pub fn add(&mut self, other: &Self) {
        self.counts.add(&other.counts);
        self.latencies.add(&other.latencies);
    }

    /// Begins again at zero, and keeps the histogram's memory.
    pub fn clear(&mut self) {
        self.counts = Counts::default();
        self.latencies.clear();
    }
}

/// The counts of one broker since its last line, or of all brokers since the start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Counts {
    /// Enter messages sent.
    pub orders: u64,
    /// Orders accepted.
    pub accepted: u64,
    /// Rejections by OUCH reason.
    pub rejected: BTreeMap<u16, u64>,
    /// Fills, each counted by the broker whose order took liquidity.
    pub executions: u64,
    /// Cancellations, of a whole order or of a part.
    pub canceled: u64,
    /// Orders left out because the broker was too far behind its schedule.
    pub skipped: u64,
    /// Indices of instruments that were executed.
    pub traded: BTreeSet<usize>,
}

impl Counts {
    /// Adds the counts of another broker, or of another second.
    pub fn add(&mut self, other: &Self) {
        self.orders += other.orders;
        self.accepted += other.accepted;
        for (reason, count) in &other.rejected {
            *self.rejected.entry(*reason).or_default() += count;
        }
        self.executions += other.executions;
        self.canceled += other.canceled;
        self.skipped += other.skipped;
        self.traded.extend(&other.traded);
    }

    /// The rejections for all reasons.
    pub fn rejected_in_all(&self) -> u64 {
        self.rejected.values().sum()
    }
}

/// Latencies, in buckets that are the same in every process.
#[derive(Clone, Debug)]
pub struct Latencies(Histogram<u64>);

/// Three significant digits: a microsecond in a millisecond.
const DIGITS: u8 = 3;
/// Longer than that is counted as that.
const LATENCY_MAX: Duration = Duration::from_mins(1);

impl Default for Latencies {
    fn default() -> Self {
        let most = nanoseconds(LATENCY_MAX);
        let buckets = Histogram::new_with_bounds(1, most, DIGITS);
        Self(buckets.expect("one nanosecond to a minute is a range"))
    }
}

impl Latencies {
    /// Counts one latency.
    pub fn record(&mut self, latency: Duration) {
        self.0.saturating_record(nanoseconds(latency));
    }

    /// Adds all of `other`.
    pub fn add(&mut self, other: &Self) {
        self.0.add(&other.0).expect("all have the same bounds");
    }

    /// Forgets all.
    pub fn clear(&mut self) {
        self.0.reset();
    }

    /// Every bucket that is not empty: its value and its count.
    pub fn buckets(&self) -> Vec<(u64, u64)> {
        let recorded = self.0.iter_recorded();
        recorded.map(|step| (step.value_iterated_to(), step.count_at_value())).collect()
    }

    /// Adds the [`Latencies::buckets`] of another process.
    pub fn add_buckets(&mut self, buckets: &[(u64, u64)]) {
        for &(value, count) in buckets {
            self.0.saturating_record_n(value, count);
        }
    }

    /// The latency that `per_mille` of a thousand do not exceed, in whole microseconds.
    pub fn micros(&self, per_mille: u32) -> u64 {
        self.nanos(per_mille) / 1_000
    }

    /// As [`Latencies::micros`], in nanoseconds.
    #[expect(clippy::float_arithmetic, reason = "the histogram takes a share of one")]
    pub fn nanos(&self, per_mille: u32) -> u64 {
        self.0.value_at_quantile(f64::from(per_mille) / 1_000.0)
    }
}

fn nanoseconds(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}
