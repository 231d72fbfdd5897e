//! Distributions of latencies, and the files in which they are kept: logs of HDR histograms, which
//! many tools read and merge, and plots of percentiles.
#![expect(clippy::float_arithmetic, reason = "quantiles")]

use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::iter::Sum;
use std::path::Path;
use std::time::{Duration, SystemTime};

use hdrhistogram::Histogram;
use hdrhistogram::serialization::V2DeflateSerializer;
use hdrhistogram::serialization::interval_log::{IntervalLogWriterBuilder, Tag};
use rialto_runtime::quantile::median;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Value, json};

use super::figures::float;
use super::plot;
use crate::error::BenchError;

/// Latencies in nanoseconds.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Distribution(Histogram<u64>);

/// Distributions with their names, which have no blanks and commas.
pub(crate) type Distributions = Vec<(String, Distribution)>;

/// Longer times are recorded as this one.
const LONGEST_NS: u64 = 60_000_000_000;
const DIGITS: u8 = 3;

impl Distribution {
    /// The distribution of these times.
    pub(crate) fn of(times: &[u64]) -> Self {
        let mut distribution = Self::default();
        for &time in times {
            distribution.record(time);
        }
        distribution
    }

    /// The distribution of times that were taken back to back, corrected for coordinated omission
    /// with the median as the expected interval: a stall delays all that would come meanwhile.
    pub(crate) fn back_to_back(times: &[u64]) -> Self {
        let mut distribution = Self::default();
        let interval = median(times).max(1);
        for &time in times {
            let recorded = distribution.0.record_correct(time.min(LONGEST_NS), interval);
            recorded.expect("the time is within the bounds");
        }
        distribution
    }

    pub(crate) fn record(&mut self, nanos: u64) {
        self.0.saturating_record(nanos);
    }

    pub(crate) fn len(&self) -> u64 {
        self.0.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn max(&self) -> u64 {
        self.0.max()
    }

    /// The time that this share of all times does not exceed.
    pub(crate) fn at(&self, quantile: f64) -> u64 {
        self.0.value_at_quantile(quantile)
    }

    /// As [`Distribution::at`]; none if nothing was counted.
    pub(crate) fn quantile_if_any(&self, quantile: f64) -> Option<u64> {
        (!self.is_empty()).then(|| self.at(quantile))
    }

    /// A percentile in microseconds, for a table; `-` if there are too few samples for it.
    pub(crate) fn micros_text(&self, quantile: f64) -> String {
        match self.quantile_if_any(quantile) {
            Some(time) if float(self.len()) * (1.0 - quantile) >= 0.5 => {
                format!("{:.*}", usize::from(time < 100_000), float(time) / 1e3)
            }
            _ => "-".to_owned(),
        }
    }

    /// Its main percentiles, in nanoseconds.
    pub(crate) fn json(&self) -> Value {
        json!({
            "p50_ns": self.quantile_if_any(0.5),
            "p90_ns": self.quantile_if_any(0.9),
            "p99_ns": self.quantile_if_any(0.99),
            "p999_ns": self.quantile_if_any(0.999),
            "max_ns": self.quantile_if_any(1.0),
            "count": self.0.len(),
        })
    }
}

impl Default for Distribution {
    fn default() -> Self {
        Self(Histogram::new_with_bounds(1, LONGEST_NS, DIGITS).expect("the bounds are valid"))
    }
}

impl<'a> Sum<&'a Self> for Distribution {
    fn sum<I: Iterator<Item = &'a Self>>(parts: I) -> Self {
        let mut all = Self::default();
        for part in parts {
            all.0.add(&part.0).expect("all have the same bounds");
        }
        all
    }
}

/// Between processes, it is a list of values with their counts.
impl Serialize for Distribution {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let recorded = self.0.iter_recorded();
        serializer.collect_seq(
            recorded.map(|value| (value.value_iterated_to(), value.count_since_last_iteration())),
        )
    }
}

impl<'de> Deserialize<'de> for Distribution {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut distribution = Self::default();
        for (value, count) in Vec::<(u64, u64)>::deserialize(deserializer)? {
            distribution.0.saturating_record_n(value, count);
        }
        Ok(distribution)
    }
}

/// Writes `BENCH.hlog` and `BENCH.svg` into `directory`, which is created if necessary. The
/// distributions `of_rounds` are only in the log.
pub(crate) fn write(
    directory: &Path,
    bench: &str,
    host: &str,
    distributions: &Distributions,
    of_rounds: &Distributions,
) -> Result<(), BenchError> {
    std::fs::create_dir_all(directory).map_err(BenchError::file(directory))?;
    let path = directory.join(format!("{bench}.hlog"));
    let all = [&distributions[..], of_rounds].concat();
    log(&path, host, &all).map_err(BenchError::file(&path))?;
    let path = directory.join(format!("{bench}.svg"));
    let title = format!("rialto bench {bench}: latency by percentile");
    std::fs::write(&path, plot::percentiles(distributions, &title, host))
        .map_err(BenchError::file(&path))
}

fn log(path: &Path, host: &str, distributions: &Distributions) -> io::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    let mut serializer = V2DeflateSerializer::new();
    let mut log = IntervalLogWriterBuilder::new()
        .add_comment(&format!("rialto bench, nanoseconds; {host}"))
        .with_start_time(SystemTime::now())
        .begin_log_with(&mut file, &mut serializer)?;
    for (name, Distribution(histogram)) in distributions {
        let written =
            log.write_histogram(histogram, Duration::ZERO, Duration::ZERO, Tag::new(name));
        written.map_err(|error| io::Error::other(error.to_string()))?;
    }
    file.flush()
}

#[cfg(test)]
mod tests {
    use hdrhistogram::serialization::interval_log::{IntervalLogIterator, LogEntry};

    use super::*;

    #[test]
    fn a_distribution_passes_between_processes_without_loss() {
        let times: Vec<_> = (0..10_000).map(|step: u64| step * step + 1).collect();
        let made = Distribution::of(&times);
        let read: Distribution = serde_json::from_str(&json!(made).to_string()).unwrap();
        for quantile in [0.0, 0.5, 0.99, 1.0] {
            assert_eq!(made.at(quantile), read.at(quantile));
        }
        assert_eq!(made.json()["count"], 10_000);
    }

    #[test]
    fn a_stall_counts_for_all_that_it_would_have_delayed() {
        let mut times = vec![1_000; 100];
        times[50] = 100_000;
        assert!(Distribution::of(&times).at(0.9) < 1_010);
        let distribution = Distribution::back_to_back(&times);
        assert_eq!(distribution.json()["count"], 199);
        assert!(distribution.at(0.9) > 70_000, "{:?}", distribution.json());
    }

    #[test]
    fn the_log_has_an_entry_for_each_distribution() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = scratch.path().join("new");
        let distributions = vec![
            ("dpdk.order".to_owned(), Distribution::of(&[1_000, 2_000])),
            ("dpdk.echo".to_owned(), Distribution::of(&[500])),
        ];
        let of_rounds = vec![("round1.dpdk.echo".to_owned(), Distribution::of(&[500]))];
        write(&directory, "wire", "a host", &distributions, &of_rounds).unwrap();
        let text = std::fs::read(directory.join("wire.hlog")).unwrap();
        let plot = std::fs::read_to_string(directory.join("wire.svg")).unwrap();
        let entries = IntervalLogIterator::new(&text).filter_map(Result::ok);
        let tags = entries.filter_map(|entry| match entry {
            LogEntry::Interval(interval) => interval.tag().map(|tag| tag.as_str().to_owned()),
            _ => None,
        });
        assert_eq!(tags.collect::<Vec<_>>(), ["dpdk.order", "dpdk.echo", "round1.dpdk.echo"]);
        assert!(plot.contains("dpdk.order") && !plot.contains("round1"), "{plot}");
    }
}
