//! The demo's figures: a broker's second as one line of JSON, the sum of all, and the result.
//! Histograms travel as their buckets, so the sum is exact: percentiles are never averaged.

use std::fmt;
use std::time::Duration;

use rialto_console::format::time;
use rialto_runtime::counters::CounterReader;
use rialto_traders::{Counts, Tally};
use serde::{Deserialize, Serialize};

use super::backend::Backend;

/// A broker's line: what happened since its last one.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Line {
    counts: Counts,
    latency: Vec<(u64, u64)>,
}

/// The line that a broker prints.
pub(super) fn line(tally: &Tally) -> String {
    let line = Line { counts: tally.counts.clone(), latency: tally.latencies.buckets() };
    serde_json::to_string(&line).expect("numbers and lists are JSON")
}

/// The sum of what brokers printed, over the whole run and over the current second.
#[derive(Clone, Debug, Default)]
pub(super) struct Totals {
    /// The sum of the seconds that have ended.
    pub(super) run: Tally,
    pub(super) second: Tally,
}

impl Totals {
    /// Adds a broker's line.
    pub(super) fn add(&mut self, text: &str) -> Result<(), serde_json::Error> {
        let Line { counts, latency } = serde_json::from_str(text)?;
        self.second.counts.add(&counts);
        self.second.latencies.add_buckets(&latency);
        Ok(())
    }

    /// Ends the second: says what it was, if orders were entered, and begins another.
    pub(super) fn end_second(
        &mut self,
        elapsed: Duration,
        node: NodeTime,
        feed_gaps: u64,
    ) -> Option<String> {
        let trading = self.second.counts.orders > 0;
        let shown = Second { tally: &self.second, node };
        let shown = format!("{:>4} s  {shown}  feed gaps {feed_gaps}", elapsed.as_secs());
        self.run.add(&self.second);
        self.second.clear();
        trading.then_some(shown)
    }
}

struct Second<'a> {
    tally: &'a Tally,
    node: NodeTime,
}

impl fmt::Display for Second<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Tally { counts, latencies } = self.tally;
        write!(f, "{:>7} orders/s  {:>7} fills/s", counts.orders, counts.executions)?;
        let [p50, p99, p999] = [500, 990, 999].map(|per_mille| match latencies.nanos(per_mille) {
            // No answer has arrived in this second.
            0 => "-".to_owned(),
            nanos => time(nanos),
        });
        write!(f, "  round trip p50 {p50:>7}  p99 {p99:>7}  p99.9 {p999:>7}")?;
        if self.node.median_ns > 0 {
            write!(f, "  in the node p50 {:>7}", time(self.node.median_ns))?;
        }
        match counts.rejected_in_all() {
            0 => Ok(()),
            rejected => write!(f, "  {rejected} rejected"),
        }
    }
}

/// The node's own time for an order, from receiving it to sending its answer. It is 0 if the node
/// has timed no order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct NodeTime {
    pub(super) median_ns: u64,
    pub(super) p99_ns: u64,
}

impl NodeTime {
    /// The node's times in the last second.
    pub(super) fn recent(counters: &CounterReader) -> Self {
        Self::read(counters, "latency.recent.")
    }

    /// Since the node's start.
    pub(super) fn of_run(counters: &CounterReader) -> Self {
        Self::read(counters, "latency.software.whole_")
    }

    fn read(counters: &CounterReader, prefix: &str) -> Self {
        let mut time = Self::default();
        for (name, value) in counters.counters() {
            match name.strip_prefix(prefix) {
                Some("p50_ns") => time.median_ns = value,
                Some("p99_ns") => time.p99_ns = value,
                _ => {}
            }
        }
        time
    }
}

/// The result of the feed's subscriber.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FeedResult {
    /// The last message that is in its books.
    pub(super) sequence: u64,
    #[serde(rename = "feed_messages")]
    pub(super) messages: u64,
    #[serde(rename = "feed_gaps")]
    pub(super) gaps: u64,
    /// Messages that were lost and then retransmitted.
    #[serde(rename = "feed_recovered", default)]
    pub(super) recovered: u64,
    /// Bytes of its socket's receive buffer, as the kernel granted it; 0 over memif.
    pub(super) rcvbuf: u64,
}

impl FeedResult {
    /// Takes a line of `rialto feed --quiet --json`: words and numbers each second, a JSON object
    /// at the end. Other lines tell of single events and change nothing here.
    pub(super) fn hear(&mut self, line: &str) -> Result<(), serde_json::Error> {
        if line.starts_with('{') {
            *self = serde_json::from_str(line)?;
        } else if line.starts_with("sequence ") {
            let words: Vec<_> = line.split(' ').collect();
            for pair in words.as_chunks::<2>().0 {
                match (pair[0], pair[1].parse()) {
                    ("sequence", Ok(number)) => self.sequence = number,
                    ("gaps", Ok(number)) => self.gaps = number,
                    _ => {}
                }
            }
        }
        Ok(())
    }
}

/// All that a demo has found.
#[derive(Clone, Debug)]
pub(super) struct Outcome {
    pub(super) backend: Backend,
    /// The node's DPDK driver, if it has one.
    pub(super) pmd: Option<String>,
    pub(super) spins: bool,
    pub(super) broker_processes: usize,
    pub(super) brokers: Tally,
    pub(super) node: NodeTime,
    pub(super) feed: FeedResult,
    pub(super) books_equal: bool,
}

/// The last line of the demo.
#[derive(Clone, Debug, Serialize)]
struct Summary {
    orders: u64,
    accepted: u64,
    rejected: u64,
    executions: u64,
    symbols_traded: usize,
    broker_processes: usize,
    feed_messages: u64,
    feed_gaps: u64,
    feed_recovered: u64,
    rcvbuf: u64,
    books_equal: bool,
    p50_us: u64,
    p99_us: u64,
    p999_us: u64,
    backend: &'static str,
    pmd: Option<String>,
    #[serde(flatten)]
    memif: Option<MemifSummary>,
}

/// The further keys of a demo over memif, whose times are too short for whole microseconds.
#[derive(Clone, Debug, Serialize)]
struct MemifSummary {
    spins: bool,
    p50_ns: u64,
    p99_ns: u64,
    node_p50_ns: u64,
    node_p99_ns: u64,
}

impl Outcome {
    /// As one line of JSON.
    pub(super) fn json(&self) -> String {
        let Self { backend, spins, broker_processes, node, feed, books_equal, .. } = *self;
        let Tally { counts, latencies } = &self.brokers;
        let memif = MemifSummary {
            spins,
            p50_ns: latencies.nanos(500),
            p99_ns: latencies.nanos(990),
            node_p50_ns: node.median_ns,
            node_p99_ns: node.p99_ns,
        };
        let summary = Summary {
            orders: counts.orders,
            accepted: counts.accepted,
            rejected: counts.rejected_in_all(),
            executions: counts.executions,
            symbols_traded: counts.traded.len(),
            broker_processes,
            feed_messages: feed.messages,
            feed_gaps: feed.gaps,
            feed_recovered: feed.recovered,
            rcvbuf: feed.rcvbuf,
            books_equal,
            p50_us: latencies.micros(500),
            p99_us: latencies.micros(990),
            p999_us: latencies.micros(999),
            backend: backend.name(),
            pmd: self.pmd.clone(),
            memif: (backend == Backend::Memif).then_some(memif),
        };
        serde_json::to_string(&summary).expect("numbers and names are JSON")
    }
}

#[cfg(test)]
mod tests {
    use rialto_traders::Latencies;

    use super::*;

    fn broker(latencies_us: impl IntoIterator<Item = u64>, traded: usize) -> String {
        let mut latencies = Latencies::default();
        let mut counts = Counts { executions: 1, ..Counts::default() };
        for latency in latencies_us {
            latencies.record(Duration::from_micros(latency));
            counts.orders += 1;
            counts.accepted += 1;
        }
        counts.rejected.insert(0x17, 2);
        counts.traded.insert(traded);
        line(&Tally { counts, latencies })
    }

    #[test]
    fn percentiles_of_the_sum_are_those_of_one_histogram() {
        let mut totals = Totals::default();
        totals.add(&broker(1..=500, 1)).unwrap();
        totals.add(&broker(501..=1000, 2)).unwrap();
        let node = NodeTime { median_ns: 3_400, p99_ns: 17_000 };
        let shown = totals.end_second(Duration::from_secs(3), node, 0).unwrap();
        assert_eq!(
            shown,
            "   3 s     1000 orders/s        2 fills/s  round trip p50  500 us  p99  990 us  \
             p99.9  999 us  in the node p50  3.4 us  4 rejected  feed gaps 0"
        );
        let mut whole = Latencies::default();
        (1..=1000).for_each(|latency| whole.record(Duration::from_micros(latency)));
        assert_eq!(totals.run.latencies.buckets(), whole.buckets());
    }

    #[test]
    fn the_summary_has_every_key() {
        let mut totals = Totals::default();
        for second in 0..2 {
            totals.add(&broker([100; 50], 7)).unwrap();
            totals.add(&broker([100; 50], 8)).unwrap();
            totals.end_second(Duration::from_secs(second), NodeTime::default(), 0);
        }
        let feed = FeedResult { sequence: 10, messages: 9, gaps: 1, recovered: 3, rcvbuf: 212_992 };
        let outcome = Outcome {
            backend: Backend::Dpdk,
            pmd: Some("net_af_packet".to_owned()),
            spins: false,
            broker_processes: 8,
            brokers: totals.run,
            node: NodeTime { median_ns: 3_400, p99_ns: 17_000 },
            feed,
            books_equal: false,
        };
        assert_eq!(
            outcome.json(),
            "{\"orders\":200,\"accepted\":200,\"rejected\":8,\"executions\":4,\"symbols_traded\":2,\
             \"broker_processes\":8,\"feed_messages\":9,\"feed_gaps\":1,\"feed_recovered\":3,\"rcvbuf\":212992,\
             \"books_equal\":false,\"p50_us\":100,\"p99_us\":100,\"p999_us\":100,\
             \"backend\":\"dpdk\",\"pmd\":\"net_af_packet\"}"
        );
    }

    #[test]
    fn the_subscriber_is_understood() {
        let mut feed = FeedResult::default();
        feed.hear("joined 239.9.9.9:9100, receive buffer 425984 bytes").unwrap();
        assert_eq!(feed, FeedResult::default());
        feed.hear("sequence 17 messages/s 9 gaps 2 missing 3 orders 4").unwrap();
        assert_eq!((feed.sequence, feed.gaps), (17, 2));
        let last =
            "{\"sequence\":20,\"feed_messages\":18,\"feed_gaps\":2,\"rcvbuf\":5,\"orders\":4}";
        feed.hear(last).unwrap();
        let expected = FeedResult { sequence: 20, messages: 18, gaps: 2, recovered: 0, rcvbuf: 5 };
        assert_eq!(feed, expected);
        assert!(feed.hear("{\"sequence\":20}").is_err());
    }

    #[test]
    fn a_line_of_another_program_is_refused() {
        assert!(Totals::default().add("{\"orders\":1}").is_err());
    }
}
