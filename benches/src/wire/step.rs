//! A step of a search for the highest sustained rate: orders at one rate, and a subscriber of the
//! feed.
//!
//! A rate is sustained if every order is accepted, the last acceptance is not late, the 99th
//! percentile is below 25 ms, and the feed has no gap.

use std::net::Ipv4Addr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::brokers::Traded;
use crate::error::BenchError;
use crate::harness::figures::micros;
use crate::harness::programs::result;

/// The achieved rate may be lower by a hundredth, because the last answers arrive after the
/// schedule ends.
const LATE_DIVISOR: u64 = 100;
const P99_MAX_NS: u64 = 25_000_000;
/// Time for the feed's last datagrams to arrive.
pub(crate) const SETTLE: Duration = Duration::from_millis(200);
const GROUP: &str = "239.9.9.9:9100";

/// The results for one rate.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Step {
    pub(crate) rate: u64,
    pub(crate) seconds: u64,
    pub(crate) outcome: Traded,
    /// None if there is no subscriber.
    pub(crate) feed: Option<Feed>,
}

/// The subscriber's counts of the feed.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Feed {
    pub(crate) gaps: u64,
    pub(crate) messages: u64,
}

impl Step {
    pub(crate) fn lost(&self) -> u64 {
        self.outcome.entered - self.outcome.accepted - self.outcome.refused
    }

    pub(crate) fn is_sustained(&self) -> bool {
        let asked = self.rate - self.rate / LATE_DIVISOR;
        let is_all = self.lost() == 0 && self.outcome.refused == 0 && !self.outcome.gave_up;
        let is_quick = self.outcome.times.at(0.99) < P99_MAX_NS;
        is_all && is_quick && self.feed_gaps() == 0 && self.outcome.per_second() >= asked
    }

    fn feed_gaps(&self) -> u64 {
        self.feed.map_or(0, |feed| feed.gaps)
    }

    /// If this is near 100, the client limits the rate; otherwise the node does.
    pub(crate) fn client_busy_percent(&self) -> u64 {
        self.outcome.busy_ns * 100 / self.outcome.elapsed_ns.max(1)
    }

    pub(crate) fn client_cpu_percent(&self) -> u64 {
        self.outcome.cpu_ns * 100 / self.outcome.elapsed_ns.max(1)
    }

    pub(crate) fn json(&self) -> Value {
        let Traded { entered, accepted, refused, .. } = self.outcome;
        let us = |nanos: u64| json!(micros(nanos));
        json!({
            "rate": self.rate,
            "seconds": self.seconds,
            "sustained": self.is_sustained(),
            "achieved_per_s": self.outcome.per_second(),
            "entered": entered,
            "accepted": accepted,
            "refused": refused,
            "lost": self.lost(),
            "feed_messages": self.feed.map(|feed| feed.messages),
            "feed_gaps": self.feed.map(|feed| feed.gaps),
            "p50_us": us(self.outcome.times.at(0.5)),
            "p90_us": us(self.outcome.times.at(0.9)),
            "p99_us": us(self.outcome.times.at(0.99)),
            "p999_us": us(self.outcome.times.at(0.999)),
            "max_us": us(self.outcome.times.max()),
            "client_cpu_percent": self.client_cpu_percent(),
            "client_busy_percent": self.client_busy_percent(),
        })
    }

    /// The lines of a table of steps.
    pub(crate) fn table<'a>(steps: impl Iterator<Item = &'a Self>) -> Vec<String> {
        let mut lines = vec![format!(
            "{:>8} {:>4} {:>9} {:>8} {:>5} {:>9} {:>9} {:>9} {:>9} {:>7}",
            "rate",
            "s",
            "achieved",
            "lost",
            "gaps",
            "p50 us",
            "p99 us",
            "p99.9 us",
            "max us",
            "busy"
        )];
        for step in steps {
            let [p50, p99, p999, max] =
                [0.5, 0.99, 0.999, 1.0].map(|quantile| micros(step.outcome.times.at(quantile)));
            lines.push(format!(
                "{:>8} {:>4} {:>9} {:>8} {:>5} {p50:>9.1} {p99:>9.1} {p999:>9.1} {max:>9.1} {:>6}%",
                step.rate,
                step.seconds,
                step.outcome.per_second(),
                step.lost() + step.outcome.refused,
                step.feed_gaps(),
                step.client_busy_percent()
            ));
        }
        lines
    }
}

impl Feed {
    /// The line with which the subscriber reports that it listens.
    pub(crate) const JOINED: &str = "joined";

    /// The arguments of `rialto` for a subscriber at this address.
    pub(crate) fn subscriber(interface: Ipv4Addr) -> Vec<String> {
        let interface = interface.to_string();
        let words = ["feed", "--group", GROUP, "--interface", &interface, "--quiet", "--json"];
        words.map(str::to_owned).into()
    }

    /// Reads the subscriber's last line. A feed of which nothing arrived counts as one gap.
    pub(crate) fn heard(line: String) -> Result<Self, BenchError> {
        let seen: Value = result(line)?;
        let count = |key: &str| seen[key].as_u64().unwrap_or(u64::MAX);
        let messages = count("feed_messages");
        Ok(Self { gaps: count("feed_gaps").max((messages == 0).into()), messages })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_feed_that_never_arrives_is_not_without_gaps() {
        let gaps = |line: &str| Feed::heard(line.to_owned()).unwrap().gaps;
        assert_eq!(gaps(r#"{"feed_gaps": 0, "feed_messages": 0}"#), 1);
        assert_eq!(gaps(r#"{"feed_gaps": 0, "feed_messages": 9}"#), 0);
    }
}
