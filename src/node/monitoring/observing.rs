//! Logs the position of an observer, and up to which command its state was equal to that of the
//! other nodes. Only reads and logs.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use rialto_event_store::Reader;
use rialto_protocol::types::event::StateConfirmed;
use rialto_runtime::counters::CounterReader;
use rialto_runtime::deadlines::REPLICA_LAG;
use tracing::info;

/// Interval between two checks, and between two log lines while the observer catches up; and
/// between log lines once it has caught up.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
const STEADY_INTERVAL: Duration = Duration::from_mins(1);

/// Logs the observer's position from time to time.
#[derive(Debug)]
pub(crate) struct Observing {
    /// Where the node publishes its counters.
    logs: PathBuf,
    /// The sequence and the hash of the last state that was compared since the start.
    equal: Option<(u64, u64)>,
    polled_at: Instant,
    /// When the log last said that the observer has caught up; none if it has lagged since.
    steady: Option<Instant>,
}

impl Observing {
    /// Observes the node with these logs.
    pub(crate) fn new(logs: PathBuf) -> Self {
        Self { logs, equal: None, polled_at: Instant::now(), steady: None }
    }

    /// Records that the state was compared and is equal. If it differed, the node would have
    /// stopped.
    pub(crate) fn record_equal_state(&mut self, confirmed: &StateConfirmed) {
        if self.equal.replace((confirmed.at_sequence, confirmed.hash)).is_none() {
            // Logs the first comparison without delay.
            self.steady = None;
        }
    }

    /// Logs the position, if it is time.
    pub(crate) fn poll(&mut self, commands: &Reader) {
        if self.polled_at.elapsed() < POLL_INTERVAL {
            return;
        }
        self.polled_at = Instant::now();
        let Ok(counters) = CounterReader::open(&self.logs) else { return };
        let count = |wanted: &str| {
            counters.counters().find_map(|(name, value)| (name == wanted).then_some(value))
        };
        let [leader, last, committed, told] =
            ["leader", "last_index", "committed_index", "told_index"]
                .map(|name| count(&format!("replica.{name}")).unwrap_or_default());
        let behind = told.saturating_sub(committed);
        let is_steady = leader != 0 && count("replica.behind_ms") <= Some(REPLICA_LAG.millis());
        if is_steady && self.steady.is_some_and(|said| said.elapsed() < STEADY_INTERVAL) {
            return;
        }
        self.steady = is_steady.then(Instant::now);
        let frames = last.saturating_sub(commands.beginning().index);
        let equal = self.equal.map_or("not compared yet".to_owned(), |(at, hash)| {
            format!("at sequence {at}, {hash:016x}")
        });
        info!(position = %commands.committed(), frames, behind, leader, equal, "observing");
    }
}
