//! Errors of archiving and verifying.
//!
//! Each message names the file, the problem and the remedy.

use std::io;
use std::path::{Path, PathBuf};

use rialto_event_store::{StoreError, WalkError};

/// Why a day cannot be archived, or an archive does not verify.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ArchiveError {
    /// A log cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A system call failed.
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// The action that failed, in words that follow "cannot".
        action: &'static str,
        /// Path of the file or directory.
        path: PathBuf,
        /// Error of the operating system.
        source: io::Error,
    },
    /// The file system is full. The next attempt removes the incomplete archive.
    #[error(
        "{}: the file system is full; free space and run the command again, which then starts from \
         the beginning",
        path.display()
    )]
    NoSpace {
        /// The file that did not fit.
        path: PathBuf,
    },
    /// The day has not ended yet.
    #[error("the day of session {session} is still open; end it first: rialto market day-end")]
    DayOpen {
        /// Session id of the day.
        session: String,
    },
    /// No day has begun in the log.
    #[error("{}: no day has begun in this log", path.display())]
    NoDay {
        /// Path of the event log.
        path: PathBuf,
    },
    /// The directory has archives of another log.
    #[error(
        "{}: this archive belongs to another log than {}; nothing was written: use a separate \
         directory for this log. After a restore keep this one, which has the lost days",
        archive.display(), log.display()
    )]
    OtherLog {
        /// Path of the archive.
        archive: PathBuf,
        /// Path of the log.
        log: PathBuf,
    },
    /// Another process is archiving into the directory.
    #[error("{}: another process is archiving here; wait for it", path.display())]
    Busy {
        /// Path of the directory.
        path: PathBuf,
    },
    /// The command log does not match the event log.
    #[error(
        "{}: no commands for the events of index {index} ({found}); are both logs of the same \
         node?",
        path.display()
    )]
    NoCommands {
        /// Path of the command log.
        path: PathBuf,
        /// Index of the event frame.
        index: u64,
        /// A description of what the command log has instead.
        found: String,
    },
    /// A log is damaged or inconsistent.
    #[error("{}: record {sequence}: {what}; check it with rialto log verify", path.display())]
    Log {
        /// Path of the log.
        path: PathBuf,
        /// Sequence of the record, or of the first record of its frame.
        sequence: u64,
        /// Description of the problem.
        what: String,
    },
    /// The directory has no archive.
    #[error(
        "{}: no archive here: neither manifest.json nor directories with one. No day has been \
         archived yet, the storage is not mounted, or the path is wrong", path.display()
    )]
    NoArchive {
        /// Path of the directory.
        path: PathBuf,
    },
    /// The logs no longer have the records after the newest archived day.
    #[error(
        "{0} does not reach to where the logs begin, whose older segments are retired: put its \
         newest day back. If that is lost, and no other host has it, run `rialto archive eod {0} \
         --logs {1} --anew` as the node's user, once a day has ended", archive.display(), logs.display()
    )]
    Detached {
        /// Directory of the archives.
        archive: PathBuf,
        /// Directory of the logs.
        logs: PathBuf,
    },
    /// A day does not continue the one before it.
    #[error(
        "{} does not continue {}: a day between them is missing, or one is of another log; restore \
         it from a backup or from another host", later.display(), earlier.display()
    )]
    Gap {
        /// The day before the gap.
        earlier: PathBuf,
        /// The day after it.
        later: PathBuf,
    },
    /// An archive differs from what was written.
    #[error(
        "{}: damaged: {what}; restore it from a copy, or move it away and archive the day again \
         while the log still has it", path.display()
    )]
    Damaged {
        /// Path of the file or directory.
        path: PathBuf,
        /// Description of the problem.
        what: String,
    },
}

impl From<WalkError> for ArchiveError {
    fn from(error: WalkError) -> Self {
        match error {
            WalkError::Damaged { path, sequence, what } => Self::Log { path, sequence, what },
            WalkError::NoCommands { path, index, found } => Self::NoCommands { path, index, found },
            WalkError::Store(error) => Self::Store(error),
        }
    }
}

impl ArchiveError {
    /// Returns a function for `map_err`, for a failed `action` on the file at `path`.
    pub(crate) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| match source.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::NoSpace { path },
            _ => Self::Io { action, path, source },
        }
    }

    /// The error that the file at `path` differs from what was written.
    pub(crate) fn damaged(path: &Path, what: impl Into<String>) -> Self {
        Self::Damaged { path: path.to_owned(), what: what.into() }
    }
}
