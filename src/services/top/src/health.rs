//! Liveness and readiness checks of a node, from its counters.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Instant;

use rialto_control_plane::Role;
use rialto_runtime::deadlines::NODE_STALL;
use rialto_runtime::deadlines::REPLICA_LAG;

use crate::format::{bytes, count};
use crate::reading::{Reading, Span};

/// An engine that lags by more bytes than this is not ready.
const BEHIND_BYTES_MAX: u64 = 64 << 20;

/// Monitors a node through its counters.
#[derive(Debug)]
pub struct Watcher {
    logs: PathBuf,
    /// The last readings, or the error that prevented them.
    readings: Result<Span, String>,
    /// The last value of each counter that must advance, and when it last changed.
    progress: BTreeMap<String, (u64, Instant)>,
}

/// A node's problems, one sentence each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// Liveness failures: the process should be restarted.
    pub broken: Vec<String>,
    /// Readiness failures: the process is live, but the node cannot serve.
    pub missing: Vec<String>,
}

impl Watcher {
    /// Monitors the node with this logs directory.
    #[must_use]
    pub fn new(logs: PathBuf) -> Self {
        let mut watcher = Self { logs, readings: Err(String::new()), progress: BTreeMap::new() };
        watcher.poll();
        watcher
    }

    /// Reads the counters again. Should be called once per second.
    pub fn poll(&mut self) {
        let next = match Reading::take(&self.logs) {
            Ok(next) => next,
            Err(error) => {
                self.readings = Err(error.to_string());
                return;
            }
        };
        let now = Instant::now();
        let threads = next.below("thread.").filter(|(name, _)| name.ends_with(".cycles"));
        let threads = threads.map(|(name, value)| (name.trim_end_matches(".cycles"), value));
        for (name, value) in threads.chain([(LOG, next.get("engine.commands"))]) {
            let progress = self.progress.entry(name.to_owned()).or_insert((value, now));
            if progress.0 != value {
                *progress = (value, now);
            }
        }
        match &mut self.readings {
            Ok(span) => span.advance(next),
            Err(_) => self.readings = Ok(Span::new(next)),
        }
    }

    /// The last readings.
    ///
    /// # Errors
    /// The counters cannot be read.
    pub fn readings(&self) -> Result<&Span, &str> {
        self.readings.as_ref().map_err(String::as_str)
    }

    /// The node's liveness and readiness failures.
    #[must_use]
    pub fn findings(&self) -> Findings {
        let reading = match &self.readings {
            Ok(span) => &span.now,
            Err(error) => return Findings { broken: vec![error.clone()], missing: Vec::new() },
        };
        if !reading.is_running {
            let broken = vec!["the node does not run".to_owned()];
            return Findings { broken, missing: Vec::new() };
        }
        let stalled = |name: &str| {
            let (_, since) = self.progress.get(name)?;
            let stalled = since.elapsed();
            (stalled >= NODE_STALL.duration()).then_some(stalled.as_secs())
        };
        let threads = self.progress.keys().filter(|name| *name != LOG);
        let hung = threads.filter_map(|name| {
            let seconds = stalled(name)?;
            Some(format!("thread {name} has been hung for {seconds} s"))
        });
        Findings { broken: hung.collect(), missing: readiness_failures(reading, stalled(LOG)) }
    }
}

/// The key of the command log among the thread names in `progress`.
const LOG: &str = "the log";

/// The readiness failures of a running node. `stalled` is the number of seconds without a commit.
fn readiness_failures(reading: &Reading, stalled: Option<u64>) -> Vec<String> {
    let mut missing = Vec::new();
    if reading.has("node.ready") && reading.get("node.ready") == 0 {
        missing.push("the node is still starting".to_owned());
    }
    if let Role::Follower { leader: None } = reading.role() {
        let voters = reading.get("replica.voters");
        // A founder is the only voter until others have joined it.
        let configured = (2 * reading.get("replica.quorum")).saturating_sub(1);
        let voters = voters.max(configured);
        let quorum = voters / 2 + 1;
        missing.push(format!("no leader: a quorum needs {quorum} of {voters} voters"));
    } else if let Some(seconds) = stalled {
        missing.push(format!("no command was committed for {seconds} s"));
    }
    let frames = reading.get("replica.behind_frames");
    if reading.get("replica.behind_ms") > REPLICA_LAG.millis() {
        missing.push(format!("replication lag: {} committed frames", count(frames)));
    }
    let behind = reading.get("engine.behind_bytes");
    if behind > BEHIND_BYTES_MAX {
        missing.push(format!("the engine is {} behind the log", bytes(behind)));
    }
    missing
}
