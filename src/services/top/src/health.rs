//! Whether a node works, and if not, what is missing in words.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use crate::format::{bytes, count};
use crate::reading::{Reading, Span};

/// A thread without a new duty cycle for this long hangs, and a log without a new command stands
/// still: the leader writes one a second at least.
const STILL: Duration = Duration::from_secs(5);
/// A follower that lacks more frames than this has not caught up.
const BEHIND_FRAMES_MAX: u64 = 1_024;
/// An engine that lags by more bytes than this does not keep up with the log.
const BEHIND_BYTES_MAX: u64 = 64 << 20;

/// Watches a node by its counters.
#[derive(Debug)]
pub struct Watcher {
    logs: PathBuf,
    /// The last readings, or why there are none.
    seen: Result<Span, String>,
    /// The last value of each counter that must move, and when it changed.
    moved: BTreeMap<String, (u64, Instant)>,
}

/// What is wrong with a node, each in a sentence.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// The process does not work and should be started again.
    pub broken: Vec<String>,
    /// The process works, but the node does not do its part in the exchange.
    pub missing: Vec<String>,
}

impl Watcher {
    /// Watches the node with this logs directory.
    #[must_use]
    pub fn new(logs: PathBuf) -> Self {
        let mut watcher = Self { logs, seen: Err(String::new()), moved: BTreeMap::new() };
        watcher.look();
        watcher
    }

    /// Reads the counters again. Should be called once a second.
    pub fn look(&mut self) {
        let next = match Reading::take(&self.logs) {
            Ok(next) => next,
            Err(error) => {
                self.seen = Err(error.to_string());
                return;
            }
        };
        let now = Instant::now();
        let threads = next.below("thread.").filter(|(name, _)| name.ends_with(".cycles"));
        let threads = threads.map(|(name, value)| (name.trim_end_matches(".cycles"), value));
        for (name, value) in threads.chain([(LOG, next.get("engine.commands"))]) {
            let moved = self.moved.entry(name.to_owned()).or_insert((value, now));
            if moved.0 != value {
                *moved = (value, now);
            }
        }
        match &mut self.seen {
            Ok(span) => span.advance(next),
            Err(_) => self.seen = Ok(Span::new(next)),
        }
    }

    /// The last readings.
    ///
    /// # Errors
    /// Why there are none.
    pub fn seen(&self) -> Result<&Span, &str> {
        self.seen.as_ref().map_err(String::as_str)
    }

    /// What is wrong with the node.
    #[must_use]
    pub fn findings(&self) -> Findings {
        let reading = match &self.seen {
            Ok(span) => &span.now,
            Err(error) => return Findings { broken: vec![error.clone()], missing: Vec::new() },
        };
        if !reading.is_running {
            let broken = vec!["the node does not run".to_owned()];
            return Findings { broken, missing: Vec::new() };
        }
        let still = |name: &str| {
            let (_, since) = self.moved.get(name)?;
            let still = since.elapsed();
            (still >= STILL).then_some(still.as_secs())
        };
        let threads = self.moved.keys().filter(|name| *name != LOG);
        let hangs = threads.filter_map(|name| {
            let seconds = still(name)?;
            Some(format!("the thread of {name} has hung for {seconds} s"))
        });
        Findings { broken: hangs.collect(), missing: missing(reading, still(LOG)) }
    }
}

/// Stands for the command log among the names of threads.
const LOG: &str = "the log";

/// What a running node lacks for its part. `still` is for how many seconds its log has not grown.
fn missing(reading: &Reading, still: Option<u64>) -> Vec<String> {
    let mut missing = Vec::new();
    let is_in_cluster = reading.has("replica.term");
    let leads = reading.get("replica.leads") > 0;
    if reading.has("node.ready") && reading.get("node.ready") == 0 {
        missing.push("the node has not finished its start".to_owned());
    }
    if is_in_cluster && !leads && reading.get("replica.leader") == 0 {
        let voters = reading.get("replica.voters");
        let quorum = voters / 2 + 1;
        missing.push(format!("no leader is heard: {quorum} of {voters} voters must run"));
    } else if let Some(seconds) = still {
        missing.push(format!("no command was committed for {seconds} s"));
    }
    let frames = reading.get("replica.behind_frames");
    if frames > BEHIND_FRAMES_MAX {
        missing.push(format!("the node lacks {} committed frames", count(frames)));
    }
    let behind = reading.get("engine.behind_bytes");
    if behind > BEHIND_BYTES_MAX {
        missing.push(format!("the engine is {} behind the log", bytes(behind)));
    }
    missing
}
