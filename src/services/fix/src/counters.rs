//! What the gateway counts, for `rialto stat` and Prometheus. `docs/reference/counters.md` explains each
//! value.
//!
//! All sessions share one set of counters, so that a message costs a few additions and, if it ends
//! an order's way, one lock.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, Mutex};
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::real_time;
use rialto_runtime::counters::{COUNTERS_FILE, CounterBlock, CounterFile, ErrorsFile};

use crate::journal::lock;
use crate::session::Member;
use crate::orders::reject;

/// A number that only rises.
#[derive(Debug, Default)]
pub(crate) struct Count(AtomicU64);

impl Count {
    pub(crate) fn add(&self, more: usize) {
        self.0.fetch_add(more as u64, Ordering::Relaxed);
    }

    fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Defines the counters that have no kinds together with their names, so that both always match.
macro_rules! plain_counts {
    ($( $(#[$doc:meta])* $name:ident, )*) => {
        #[derive(Debug, Default)]
        pub(crate) struct Counts {
            $( $(#[$doc])* pub(crate) $name: Count, )*
            received: [Count; RECEIVED.len()],
            sent: [Count; SENT.len()],
            refused: [Count; REASONS.len()],
            times: Times,
        }

        const PLAIN: &[&str] = &[$( stringify!($name), )*];

        impl Counts {
            fn plain(&self) -> [&Count; PLAIN.len()] {
                [$( &self.$name, )*]
            }
        }
    };
}

plain_counts! {
    logons,
    /// Also connections that ended before a logon.
    refused_logons,
    wrong_passwords,
    /// Connections that were closed before anything was read.
    refused_connections,
    exchange_sessions,
    /// Numbers that a broker left out.
    gaps,
    /// Reports that a broker got again because he had asked for them.
    repeated,
}

/// Messages of brokers: types of FIX, and the name of their counter. The last one has the others.
const RECEIVED: [(&[&str], &str); 10] = [
    (&["D"], "order"),
    (&["G"], "replace"),
    (&["F"], "cancel"),
    (&["q"], "mass_cancel"),
    (&["H"], "status"),
    (&["V"], "market_data"),
    (&["x"], "instruments"),
    (&["g"], "phases"),
    (&["2"], "resend"),
    (&[], "other"),
];
/// The same for messages to brokers.
const SENT: [(&[&str], &str); 9] = [
    (&["8"], "execution"),
    (&["9"], "cancel_reject"),
    (&["r"], "mass_cancel"),
    (&["j"], "business_reject"),
    (&["3"], "reject"),
    (&["W", "X", "Y"], "market_data"),
    (&["y"], "instruments"),
    (&["h"], "phases"),
    (&[], "other"),
];
/// Values of `OrdRejReason` for which orders are refused. The last one has the others.
const REASONS: [(Option<u32>, &str); 10] = [
    (Some(reject::EXCHANGE), "exchange"),
    (Some(reject::SYMBOL), "symbol"),
    (Some(reject::CLOSED), "closed"),
    (Some(reject::LIMIT), "limit"),
    (Some(reject::UNKNOWN_ORDER), "unknown_order"),
    (Some(reject::DUPLICATE), "duplicate"),
    (Some(reject::UNSUPPORTED), "unsupported"),
    (Some(reject::QUANTITY), "quantity"),
    (Some(reject::ACCOUNT), "account"),
    (None, "other"),
];

/// The counters of this process.
pub(crate) static COUNTS: LazyLock<Counts> = LazyLock::new(Counts::default);

impl Counts {
    pub(crate) fn receive(&self, kind: &str) {
        self.received[place(&RECEIVED, kind)].add(1);
    }

    pub(crate) fn send(&self, kind: &str) {
        self.sent[place(&SENT, kind)].add(1);
        self.gaps.add(usize::from(kind == "2"));
    }

    /// An order was refused for this `OrdRejReason`.
    pub(crate) fn refuse(&self, reason: u32) {
        let place = REASONS.iter().position(|(known, _)| *known == Some(reason));
        self.refused[place.unwrap_or(REASONS.len() - 1)].add(1);
    }

    /// An order took this time to its report, of which it was at the exchange for the other one.
    pub(crate) fn time(&self, whole: Duration, exchange: Option<Duration>) {
        let mut times = lock(&self.times.0);
        for (histogram, time) in times.iter_mut().zip([Some(whole), exchange]) {
            if let Some(time) = time {
                histogram.saturating_record(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX));
            }
        }
    }

    fn values(&self) -> impl Iterator<Item = u64> {
        let by_kind = self.received.iter().chain(&self.sent).chain(&self.refused);
        self.plain().into_iter().chain(by_kind).map(Count::get)
    }
}

fn place(kinds: &[(&[&str], &str)], kind: &str) -> usize {
    let place = kinds.iter().position(|(types, _)| types.contains(&kind));
    place.unwrap_or(kinds.len() - 1)
}

/// Times of orders, in nanoseconds: from a broker's order to its first report, and the part of it
/// between the sending over OUCH and the event.
#[derive(Debug)]
struct Times(Mutex<[Histogram<u64>; PARTS.len()]>);

const PARTS: [&str; 2] = ["order", "exchange"];
/// Longer times are recorded as this.
const LONGEST_NS: u64 = 60_000_000_000;
/// Significant digits: an error of at most 1 %.
const DIGITS: u8 = 2;

impl Default for Times {
    fn default() -> Self {
        let new = |_| Histogram::new_with_bounds(1, LONGEST_NS, DIGITS).expect("sound bounds");
        Self(Mutex::new(PARTS.map(new)))
    }
}

impl Times {
    fn values(&self) -> Vec<u64> {
        let times = lock(&self.0);
        let of = |times: &Histogram<u64>| {
            [times.value_at_quantile(0.5), times.value_at_quantile(0.99), times.max()]
        };
        times.iter().flat_map(of).collect()
    }
}

/// Values of the moment: sessions of brokers, ports whose orders the exchange takes, requests
/// without a report that is filed, and reports that wait for their brokers.
const NOW: [&str; 4] = ["sessions", "ports_up", "open_requests", "waiting_reports"];

/// The names of all counters, in the order of publication.
fn names() -> [Vec<String>; 2] {
    let of = |prefix: &'static str, names: &[&str]| -> Vec<String> {
        names.iter().map(|name| format!("{prefix}{name}")).collect()
    };
    let mut counts = of("", &NOW);
    counts.extend(of("", PLAIN));
    counts.extend(of("in.", &RECEIVED.map(|(_, name)| name)));
    counts.extend(of("out.", &SENT.map(|(_, name)| name)));
    counts.extend(of("refused.", &REASONS.map(|(_, name)| name)));
    let figures = |part| ["p50", "p99", "max"].map(|figure| format!("{part}_{figure}_ns"));
    [counts, PARTS.into_iter().flat_map(figures).collect()]
}

/// The files from which other programs read the counters and the logged errors.
#[derive(Debug)]
pub(crate) struct Files {
    started: Instant,
    counts: CounterBlock,
    times: CounterBlock,
    errors: ErrorsFile,
}

impl Files {
    /// Creates them in the gateway's own directory. `node` is the one whose log it reads.
    pub(crate) fn create(directory: &Path, node: u32) -> io::Result<Self> {
        let mut file = CounterFile::create(&directory.join(COUNTERS_FILE), node, real_time())?;
        let mut block = |stage, names: &[String]| {
            let names: Vec<_> = names.iter().map(String::as_str).collect();
            file.block(stage, &names)
        };
        let [counts, times] = names();
        Ok(Self {
            started: Instant::now(),
            counts: block("fix", &counts),
            times: block("fix.latency", &times).every(Nanos::SECOND),
            errors: ErrorsFile::new(directory),
        })
    }

    /// Writes what is due.
    pub(crate) fn look(&mut self, members: &[Arc<Member>]) {
        let since_start = u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX);
        self.write(members, Nanos(since_start));
        self.errors.look();
    }

    /// Writes the last values.
    pub(crate) fn close(mut self, members: &[Arc<Member>]) {
        self.write(members, Nanos::MAX);
    }

    fn write(&mut self, members: &[Arc<Member>], now: Nanos) {
        if self.counts.is_due(now) {
            let mut sums = [0; NOW.len()];
            for member in members {
                for (sum, value) in sums.iter_mut().zip(member.now()) {
                    *sum += value;
                }
            }
            sums.into_iter().chain(COUNTS.values()).for_each(|value| self.counts.put(value));
        }
        if self.times.is_due(now) {
            COUNTS.times.values().into_iter().for_each(|value| self.times.put(value));
        }
    }
}

#[cfg(test)]
mod tests {
    use rialto_runtime::counters::Meanings;

    use super::*;

    #[test]
    fn every_counter_is_explained_and_every_explanation_has_a_counter() {
        let meanings = Meanings::new();
        let [counts, times] = names();
        let counts = counts.iter().map(|name| format!("fix.{name}"));
        let names: Vec<_> =
            counts.chain(times.iter().map(|name| format!("fix.latency.{name}"))).collect();
        let unexplained: Vec<_> = names.iter().filter(|name| meanings.of(name).is_none()).collect();
        assert!(unexplained.is_empty(), "docs/reference/counters.md lacks {unexplained:?}");
        let explained: Vec<_> = names.iter().filter_map(|name| meanings.of(name)).collect();
        let ours = meanings.all().iter().filter(|meaning| meaning.name.starts_with("fix."));
        let unused: Vec<_> =
            ours.filter(|ours| !explained.iter().any(|known| known.meaning == *ours)).collect();
        assert!(
            unused.is_empty(),
            "docs/reference/counters.md explains {unused:?}, which is not counted"
        );
    }

    #[test]
    fn messages_and_refusals_are_counted_by_their_kind() {
        let counts = Counts::default();
        for kind in ["D", "D", "F", "A"] {
            counts.receive(kind);
        }
        counts.send("X");
        counts.send("2");
        counts.refuse(reject::DUPLICATE);
        counts.refuse(77);
        let [names, _] = names();
        let values: Vec<_> = names[NOW.len()..]
            .iter()
            .zip(counts.values())
            .filter(|(_, value)| *value > 0)
            .map(|(name, value)| (name.as_str(), value))
            .collect();
        let expected = [
            ("gaps", 1),
            ("in.order", 2),
            ("in.cancel", 1),
            ("in.other", 1),
            ("out.market_data", 1),
            ("out.other", 1),
            ("refused.duplicate", 1),
            ("refused.other", 1),
        ];
        assert_eq!(values, expected);
    }
}
