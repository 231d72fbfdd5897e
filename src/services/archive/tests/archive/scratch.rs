//! A directory and processes for the tests of the archive and of the reporter.

use std::path::PathBuf;
use std::process::{Command, Output};
use std::thread;
use std::time::{Duration, Instant};

use tempfile::TempDir;

/// A separate directory for a test, removed at the end.
pub(crate) struct Scratch(TempDir);

impl Scratch {
    pub(crate) fn new() -> Self {
        Self(TempDir::with_prefix_in("rialto-", "/dev/shm").unwrap())
    }

    pub(crate) fn join(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn logs(&self) -> PathBuf {
        self.join("logs")
    }

    pub(crate) fn archives(&self) -> PathBuf {
        self.join("archives")
    }
}

/// Runs a program, and returns its exit code and both of its outputs.
#[track_caller]
pub(crate) fn said(command: &mut Command) -> (Option<i32>, String) {
    let output = command.output();
    let Output { status, stdout, stderr } =
        output.unwrap_or_else(|error| panic!("cannot start {command:?}: {error}"));
    (status.code(), String::from_utf8([stdout, stderr].concat()).unwrap())
}

/// Waits for something that another process does. The time limit only ends a test that hangs.
#[track_caller]
pub(crate) fn until(what: &str, mut has_happened: impl FnMut() -> bool) {
    let given_up = Instant::now() + Duration::from_mins(5);
    let mut pause = Duration::from_millis(1);
    while !has_happened() {
        assert!(Instant::now() < given_up, "waited in vain until {what}");
        thread::sleep(pause);
        pause = (pause + pause / 8).min(Duration::from_millis(50));
    }
}
