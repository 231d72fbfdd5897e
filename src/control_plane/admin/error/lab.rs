//! Errors of the lab's private networks and processes.

use std::io;
use std::path::PathBuf;

/// Why a lab could not be made, or a process in it failed.
#[derive(Debug, thiserror::Error)]
pub enum LabError {
    /// The private network could not be made.
    #[error("cannot make the private network:{said}")]
    Network {
        /// Output of the set-up.
        said: String,
    },
    /// A process could not be started.
    #[error("cannot start {name}: {source}")]
    Start {
        /// Name of the process.
        name: String,
        /// Error of the operating system.
        source: io::Error,
    },
    /// A process ended unexpectedly or with a failure.
    #[error("{name} ended with {status}; last lines of {log}:{tail}", log = .log.display())]
    Ended {
        /// Name of the process.
        name: String,
        /// Its exit status.
        status: String,
        /// Its log file.
        log: PathBuf,
        /// The last lines of the log file.
        tail: String,
    },
    /// A process did not do something in time.
    #[error(
        "{name} did not {what} within {seconds} s; last lines of {log}:{tail}", log = .log.display()
    )]
    Slow {
        /// Name of the process.
        name: String,
        /// The action that the process did not complete.
        what: &'static str,
        /// The time limit, in seconds.
        seconds: u64,
        /// Its log file.
        log: PathBuf,
        /// The last lines of the log file.
        tail: String,
    },
}

impl LabError {
    pub fn start(name: &str) -> impl FnOnce(io::Error) -> Self {
        let name = name.to_owned();
        move |source| Self::Start { name, source }
    }
}
