//! A clock that a test sets for the programs that it starts.

use std::fs;
use std::process::Command;

use rialto_harness::{Scratch, succeeds};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::real_time;

/// A library that adds the seconds in a file to the system's clock.
const LIBRARY: &str = include_str!("../../../../../tests/checker/src/clock.c");

/// Confined companions cannot read the library, and keep the real clock.
pub(crate) struct TestClock(Scratch);

impl TestClock {
    pub(crate) fn new() -> Self {
        let clock = Self(Scratch::on_disk());
        let [source, library] = ["clock.c", "clock.so"].map(|name| clock.0.file(name));
        fs::write(&source, LIBRARY).unwrap();
        succeeds(Command::new("cc").args(["-shared", "-fPIC", "-o", &library, &source]));
        clock.set(real_time());
        clock
    }

    /// No program with this clock may be running.
    pub(crate) fn set(&self, time: Nanos) {
        let offset = time.second().cast_signed() - real_time().second().cast_signed();
        fs::write(self.0.file("offset"), offset.to_ne_bytes()).unwrap();
    }

    pub(crate) fn set_ahead(&self, seconds: u64) {
        self.set(real_time().after(Nanos::from_secs(seconds)));
    }

    /// The real time at which this clock shows `time`.
    pub(crate) fn when_it_shows(&self, time: Nanos) -> Nanos {
        let offset = fs::read(self.0.file("offset")).unwrap().try_into().unwrap();
        Nanos::from_secs(time.second().saturating_add_signed(-i64::from_ne_bytes(offset)))
    }

    /// The environment of a program with this clock.
    pub(crate) fn variables(&self) -> [(String, String); 2] {
        [("LD_PRELOAD", "clock.so"), ("CLOCK_OFFSET", "offset")]
            .map(|(name, file)| (name.to_owned(), self.0.file(file)))
    }
}
