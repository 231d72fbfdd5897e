//! Reads what a node writes to standard error.
//!
//! A thread of its own writes the lines, in order. A line may therefore reach the file after the
//! node has said `ready`, answered a request or published a counter.

use std::fs;
use std::path::PathBuf;

use super::{Site, eventually};

impl Site {
    pub(super) fn log(&self) -> PathBuf {
        self.disk.join("log")
    }

    /// The lines of all runs of the node. The newest may be missing if it runs or was killed.
    pub(crate) fn log_text(&self) -> String {
        fs::read_to_string(self.log()).unwrap_or_default()
    }

    /// Waits until the log contains `words`.
    #[track_caller]
    pub(crate) fn await_log(&self, words: &str) {
        self.await_log_times(words, 1);
    }

    /// Waits until the log contains `words` at least this many `times`.
    #[track_caller]
    pub(crate) fn await_log_times(&self, words: &str, times: usize) {
        let what = format!("the log says {words:?}");
        eventually(&what, || self.log_text().matches(words).count() >= times);
    }
}
