//! Random trading days for tests of modules that read the event log. Those modules are above the
//! engine and do not know the notation of scenarios.
#![allow(
    missing_debug_implementations,
    clippy::pedantic,
    clippy::new_without_default,
    reason = "for tests alone"
)]

use std::path::Path;

use proptest::prelude::*;
use rialto_event_store::{LogKind, Options, Reader, Writer};
use rialto_protocol::types::Nanos;

use super::notation::script;
use super::oracle::{line, steps};
use super::world::{SEGMENT_BYTES, World};
use crate::{Engine, FrameList};

/// An engine with its day open.
pub struct Exchange(World);

/// Random actions of participants and operators, at most this many, each in the notation of
/// `tests/golden`.
pub fn day(steps_max: usize) -> impl Strategy<Value = Vec<String>> {
    let lines =
        |steps: Vec<_>| (1..).zip(&steps).map(|(number, step)| line(step, number)).collect();
    steps(steps_max).prop_map(lines)
}

/// Lives through a year in which the oracle agrees with every event, and writes both logs.
pub fn write_year(seed: u64, has_listing_rules: bool, logs: &Path) {
    let kinds = [("commands", LogKind::Commands), ("events", LogKind::Events)];
    let year = super::oracle::year::logs(seed, has_listing_rules);
    let sizes = [crate::MEMORY_SEGMENT_BYTES, SEGMENT_BYTES];
    for (((name, kind), bytes), frames) in kinds.into_iter().zip(sizes).zip(year) {
        let (mut log, _) = Writer::open(&logs.join(name), Options::new(kind, bytes)).unwrap();
        for (header, payload) in &frames.0 {
            log.append(header, payload).unwrap();
        }
        log.commit(log.chain().end);
    }
}

impl Exchange {
    /// Opens a day in the market of `tests/golden/market.txt`. The key defines which orders of a
    /// firm must not trade with each other.
    pub fn open(self_match_key: u8) -> Self {
        Self(World::ruled(self_match_key))
    }

    /// Sets the log time that passes between two commands.
    pub fn pace(&mut self, pace: Nanos) {
        self.0.pace = pace;
    }

    /// Carries out a line of the notation.
    pub fn run(&mut self, line: &str) {
        script::run(&mut self.0, line);
    }

    /// Ends the day, starts that of `date`, and logs all ports in.
    pub fn roll(&mut self, date: &str) {
        for line in ["day end", &format!("day start {date}"), "up A1", "up A2", "up B1"] {
            let said = script::run(&mut self.0, line);
            assert!(!said[0].contains("refused"), "{line}: {said:?}");
        }
    }

    /// All events so far.
    pub fn events(&self) -> &FrameList {
        &self.0.events
    }

    pub fn engine(&self) -> &Engine {
        &self.0.engine
    }
}

/// The events of an exchange in files, as its node would write them.
pub struct EventLog {
    events: Writer,
    directory: tempfile::TempDir,
    frames: usize,
}

impl EventLog {
    /// Creates an empty log in a directory of its own, which is removed with this value.
    pub fn new() -> Self {
        let directory = tempfile::tempdir_in("/dev/shm").unwrap();
        let options = Options::new(LogKind::Events, SEGMENT_BYTES);
        let (events, _) = Writer::open(&directory.path().join("events"), options).unwrap();
        Self { events, directory, frames: 0 }
    }

    /// Writes the events since the last call.
    pub fn write(&mut self, exchange: &Exchange) {
        let frames = &exchange.events().0;
        for (header, payload) in &frames[self.frames..] {
            self.events.append(header, payload).unwrap();
        }
        self.events.commit(self.events.chain().end);
        self.frames = frames.len();
    }

    /// The directory in which the log is `events`.
    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    pub fn reader(&self) -> Reader {
        self.events.reader()
    }
}
