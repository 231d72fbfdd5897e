//! Latency inside the node: a histogram for each stage of an order's way, published as counters.
//!
//! The thread that waits for the node's end keeps the histograms, so that no stage computes
//! percentiles.

use hdrhistogram::Histogram;
use rialto_gateway::{Times, Traces};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::{STAGES, steady_time};
use rialto_runtime::counters::{CounterBlock, CounterFile, PUBLISH_INTERVAL};
use rialto_runtime::ring::Consumer;

/// Latency histograms since the start of the node, in nanoseconds.
#[derive(Debug)]
pub(crate) struct Latency {
    traces: Consumer,
    /// Times by the system's clock: of each stage, of the whole way through the node, and of the
    /// transport's part of the first stage.
    software: Clocked,
    /// Times that need the network device's timestamps: from the wire to the stack, and from the
    /// wire to the end of the way. Without orders if the device has no timestamps.
    hardware: Clocked,
    /// Times of the whole way since the last publication: after hours, the percentiles since the
    /// start no longer show a slow second.
    recent: (Histogram<u64>, CounterBlock),
}

/// Times of orders by one clock. Published are the number of orders and, for each time, its
/// [`PERCENTILES`] and the maximum.
#[derive(Debug)]
struct Clocked {
    times: Vec<Histogram<u64>>,
    published: CounterBlock,
}

/// Longer times are recorded as this.
const LONGEST_NS: u64 = 10_000_000_000;
/// Significant digits: an error of at most 1 %.
const DIGITS: u8 = 2;
/// The published percentiles, and their names.
const PERCENTILES: [(f64, &str); 5] =
    [(0.5, "p50"), (0.9, "p90"), (0.99, "p99"), (0.999, "p999"), (0.9999, "p9999")];
/// Interval of publication. Computing the percentiles takes tens of microseconds.
const INTERVAL: Nanos = Nanos(10 * PUBLISH_INTERVAL.0);

impl Latency {
    /// Records the orders whose times arrive through `traces`.
    pub(crate) fn new(traces: Consumer, counters: &mut CounterFile) -> Self {
        let stages: Vec<_> = STAGES.into_iter().chain(["whole", "poll"]).collect();
        let recent = counters.block("latency.recent", &["p50_ns", "p99_ns"]).every(INTERVAL);
        Self {
            traces,
            software: Clocked::new("latency.software", &stages, counters),
            hardware: Clocked::new("latency.hardware", &["wire_to_rx", "wire_to_tx"], counters),
            recent: (histogram(), recent),
        }
    }

    /// Records new times, and publishes the histograms if it is time.
    pub(crate) fn poll(&mut self) {
        while let Some(line) = self.traces.peek().and_then(<[_]>::first) {
            let Times { stages, poll, wire_to_rx } = Traces::read(line);
            self.traces.pop();
            let whole = stages.iter().sum();
            self.software.record(stages.into_iter().chain([whole, poll]));
            self.recent.0.saturating_record(whole);
            if let Some(wait) = wire_to_rx {
                self.hardware.record([wait, wait + whole]);
            }
        }
        self.publish(steady_time());
    }

    /// Records the last times, and publishes the histograms once more.
    pub(crate) fn close(&mut self) {
        self.poll();
        self.publish(Nanos::MAX);
    }

    fn publish(&mut self, now: Nanos) {
        self.software.publish(now);
        self.hardware.publish(now);
        let (times, published) = &mut self.recent;
        if published.is_due(now) {
            published.put(times.value_at_quantile(0.5));
            published.put(times.value_at_quantile(0.99));
            times.reset();
        }
    }
}

impl Clocked {
    /// Creates a histogram for each of `names`.
    fn new(clock: &str, names: &[&str], counters: &mut CounterFile) -> Self {
        let figures = counter_names(names);
        let figures: Vec<_> = figures.iter().map(String::as_str).collect();
        Self {
            times: names.iter().map(|_| histogram()).collect(),
            published: counters.block(clock, &figures).every(INTERVAL),
        }
    }

    fn record(&mut self, times: impl IntoIterator<Item = u64>) {
        for (histogram, time) in self.times.iter_mut().zip(times) {
            histogram.saturating_record(time);
        }
    }

    fn publish(&mut self, now: Nanos) {
        if !self.published.is_due(now) {
            return;
        }
        self.published.put(self.times.first().map_or(0, Histogram::len));
        for histogram in &self.times {
            for (share, _) in PERCENTILES {
                self.published.put(histogram.value_at_quantile(share));
            }
            self.published.put(histogram.max());
        }
    }
}

fn histogram() -> Histogram<u64> {
    Histogram::new_with_bounds(1, LONGEST_NS, DIGITS).expect("the bounds are sound")
}

/// The names of the counters for these times, in the order of publication.
fn counter_names(times: &[&str]) -> Vec<String> {
    let figures = || PERCENTILES.iter().map(|(_, name)| *name).chain(["max"]);
    let of_each =
        times.iter().flat_map(|time| figures().map(move |figure| format!("{time}_{figure}_ns")));
    std::iter::once("orders".to_owned()).chain(of_each).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_orders_comes_before_the_figures_of_each_time() {
        let names = counter_names(&["wire_to_rx", "wire_to_tx"]);
        let [rx, tx] = ["wire_to_rx", "wire_to_tx"].map(|time| {
            ["p50", "p90", "p99", "p999", "p9999", "max"]
                .map(|figure| format!("{time}_{figure}_ns"))
        });
        assert_eq!(names[0], "orders");
        assert_eq!((&names[1..7], &names[7..]), (&rx[..], &tx[..]));
    }
}
