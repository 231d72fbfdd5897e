//! The gateway's counters, for `rialto stat` and Prometheus. `docs/reference/counters.md` explains
//! each.
//!
//! All sessions share one set, so a message costs a few atomic additions, and an order's first
//! report also takes the lock of the latency histograms.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, Mutex};
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::real_time;
use rialto_runtime::counters::{COUNTERS_FILE, CounterBlock, CounterFile, ErrorsFile};
use rialto_runtime::sync::lock;

use crate::order_entry::rejection::reject;
use crate::session::Session;

/// A monotonic counter.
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

/// Defines the scalar counters and their names from one list, so that they cannot diverge.
macro_rules! scalar_counts {
    ($( $(#[$doc:meta])* $name:ident, )*) => {
        #[derive(Debug, Default)]
        pub(crate) struct Counts {
            $( $(#[$doc])* pub(crate) $name: Count, )*
            received: [Count; RECEIVED.len()],
            sent: [Count; SENT.len()],
            refused: [Count; REASONS.len()],
            latencies: Latencies,
        }

        const SCALARS: &[&str] = &[$( stringify!($name), )*];

        impl Counts {
            fn scalars(&self) -> [&Count; SCALARS.len()] {
                [$( &self.$name, )*]
            }
        }
    };
}

scalar_counts! {
    logons,
    /// Includes connections that closed before a Logon.
    refused_logons,
    wrong_passwords,
    /// Connections that were closed before anything was read.
    refused_connections,
    exchange_sessions,
    /// Inbound sequence gaps: the `ResendRequest` messages sent.
    gaps,
    /// Application messages resent on a `ResendRequest`.
    repeated,
    /// Sessions that were continued without their journal.
    takeovers,
    marks,
}

/// Inbound `MsgType` values and the names of their counters. The last entry counts all others.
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
/// Outbound `MsgType` values, in the same form.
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
/// `OrdRejReason` values and the names of their counters. The last entry counts all others.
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
        self.received[index_of(&RECEIVED, kind)].add(1);
    }

    pub(crate) fn send(&self, kind: &str) {
        self.sent[index_of(&SENT, kind)].add(1);
        self.gaps.add(usize::from(kind == "2"));
    }

    /// Counts an order reject with this `OrdRejReason`.
    pub(crate) fn reject(&self, reason: u32) {
        let index = REASONS.iter().position(|(known, _)| *known == Some(reason));
        self.refused[index.unwrap_or(REASONS.len() - 1)].add(1);
    }

    /// Records an order's latency to its first report, and the part of it spent at the exchange.
    pub(crate) fn record_latency(&self, total: Duration, exchange: Option<Duration>) {
        let mut latencies = lock(&self.latencies.0);
        for (histogram, time) in latencies.iter_mut().zip([Some(total), exchange]) {
            if let Some(time) = time {
                histogram.saturating_record(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX));
            }
        }
    }

    fn values(&self) -> impl Iterator<Item = u64> {
        let by_kind = self.received.iter().chain(&self.sent).chain(&self.refused);
        self.scalars().into_iter().chain(by_kind).map(Count::get)
    }
}

fn index_of(kinds: &[(&[&str], &str)], kind: &str) -> usize {
    let index = kinds.iter().position(|(types, _)| types.contains(&kind));
    index.unwrap_or(kinds.len() - 1)
}

/// Latency histograms, in nanoseconds: from an inbound order to its first report, and from sending
/// it over OUCH to its event.
#[derive(Debug)]
struct Latencies(Mutex<[Histogram<u64>; PARTS.len()]>);

const PARTS: [&str; 2] = ["order", "exchange"];
/// Higher latencies are clamped to this.
const LATENCY_MAX_NS: u64 = 60_000_000_000;
/// Significant digits: an error of at most 1 %.
const DIGITS: u8 = 2;

impl Default for Latencies {
    fn default() -> Self {
        let new = |_| Histogram::new_with_bounds(1, LATENCY_MAX_NS, DIGITS).expect("valid bounds");
        Self(Mutex::new(PARTS.map(new)))
    }
}

impl Latencies {
    fn values(&self) -> Vec<u64> {
        let latencies = lock(&self.0);
        let of = |latencies: &Histogram<u64>| {
            [latencies.value_at_quantile(0.5), latencies.value_at_quantile(0.99), latencies.max()]
        };
        latencies.iter().flat_map(of).collect()
    }
}

/// The gauges: sessions logged on, OUCH sessions up, pending requests, queued reports.
const GAUGES: [&str; 4] = ["sessions", "ports_up", "open_requests", "waiting_reports"];

/// A session's part of each of the [`GAUGES`].
fn gauges(session: &Session) -> [u64; GAUGES.len()] {
    let backlog = session.lock_state().backlog();
    // The reports that a session keeps for a takeover are waiting for nobody.
    let waiting_reports = if session.stands_by() { 0 } else { backlog.reports };
    [
        session.is_logged_on().into(),
        session.ouch.is_up().into(),
        backlog.requests as u64,
        waiting_reports as u64,
    ]
}

/// The names of all counters, in the order of publication.
fn counter_names() -> [Vec<String>; 2] {
    let of = |prefix: &'static str, names: &[&str]| -> Vec<String> {
        names.iter().map(|name| format!("{prefix}{name}")).collect()
    };
    let mut counts = of("", &GAUGES);
    counts.extend(of("", SCALARS));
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
    latencies: CounterBlock,
    errors: ErrorsFile,
}

impl Files {
    /// Creates the files in the gateway's state directory. `node` is the node whose log it reads.
    pub(crate) fn create(directory: &Path, node: u32) -> io::Result<Self> {
        let mut file = CounterFile::create(&directory.join(COUNTERS_FILE), node, real_time())?;
        let mut block = |stage, names: &[String]| {
            let names: Vec<_> = names.iter().map(String::as_str).collect();
            file.block(stage, &names)
        };
        let [counts, latencies] = counter_names();
        Ok(Self {
            started: Instant::now(),
            counts: block("fix", &counts),
            latencies: block("fix.latency", &latencies).every(Nanos::SECOND),
            errors: ErrorsFile::new(directory),
        })
    }

    /// Publishes the values whose interval has elapsed.
    pub(crate) fn publish(&mut self, sessions: &[Arc<Session>]) {
        let since_start = u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX);
        self.write(sessions, Nanos(since_start));
        self.errors.look();
    }

    /// Publishes the final values.
    pub(crate) fn close(mut self, sessions: &[Arc<Session>]) {
        self.write(sessions, Nanos::MAX);
    }

    fn write(&mut self, sessions: &[Arc<Session>], now: Nanos) {
        if self.counts.is_due(now) {
            let mut sums = [0; GAUGES.len()];
            for session in sessions {
                for (sum, value) in sums.iter_mut().zip(gauges(session)) {
                    *sum += value;
                }
            }
            sums.into_iter().chain(COUNTS.values()).for_each(|value| self.counts.put(value));
        }
        if self.latencies.is_due(now) {
            COUNTS.latencies.values().into_iter().for_each(|value| self.latencies.put(value));
        }
    }
}

#[cfg(test)]
mod tests {
    use rialto_console::counters::Meanings;

    use super::*;

    #[test]
    fn every_counter_is_explained_and_every_explanation_has_a_counter() {
        let meanings = Meanings::new();
        let [counts, latencies] = counter_names();
        let counts = counts.iter().map(|name| format!("fix.{name}"));
        let names: Vec<_> =
            counts.chain(latencies.iter().map(|name| format!("fix.latency.{name}"))).collect();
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
    fn messages_are_counted_by_type_and_rejects_by_reason() {
        let counts = Counts::default();
        for kind in ["D", "D", "F", "A"] {
            counts.receive(kind);
        }
        counts.send("X");
        counts.send("2");
        counts.reject(reject::DUPLICATE);
        counts.reject(77);
        let [names, _] = counter_names();
        let values: Vec<_> = names[GAUGES.len()..]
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
