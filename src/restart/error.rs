//! Why an engine cannot be restored, with the place of the error and its remedy.

use std::io;
use std::path::PathBuf;

use rialto_engine::CommandError;
use rialto_event_store::{Reader, SnapshotFileError, Snapshots, StoreError};
use rialto_protocol::types::SnapshotError;

/// Why an engine cannot be restored from the snapshots and the command log.
#[derive(Debug, thiserror::Error)]
pub enum RestartError {
    /// A log cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The snapshots cannot be listed.
    #[error(transparent)]
    Snapshots(#[from] SnapshotFileError),
    /// A command of the log cannot be applied.
    #[error(transparent)]
    Command(#[from] CommandError),
    /// The system gives no random bytes for the seed of the hash tables.
    #[error(transparent)]
    Seed(#[from] rialto_config::ConfigError),
    /// The node was killed while its market was being applied.
    #[error(
        "the log in {} ends before its first day: the market was not completely applied, and \
         nothing was traded; remove the directory and start again with --market FILE",
        directory.display()
    )]
    MarketIncomplete {
        /// The logs' directory.
        directory: PathBuf,
    },
    /// The first commands of the log were retired, and there is no usable snapshot to start from.
    #[error(
        "the command log in {} begins with sequence {sequence}, because earlier commands were \
         retired, so the node must start from a snapshot, but none in {} is usable ({why}): \
         rebuild one from the archive with `rialto restore --snapshot`, \
         restore a snapshot taken after that sequence from a copy or another node, or restore the \
         retired segments and remove the file `beginning`; to repair a damaged log, use `rialto \
         log repair DIR --from COPY`",
        directory.display(), snapshots.display()
    )]
    CommandsRetired {
        /// The log's directory.
        directory: PathBuf,
        /// Sequence of its first record.
        sequence: u64,
        /// The directory of the snapshots.
        snapshots: PathBuf,
        /// The reason for each snapshot that cannot be used.
        why: String,
    },
    /// A thread could not be started.
    #[error("cannot start a thread: {0}")]
    Thread(#[source] io::Error),
}

impl RestartError {
    /// The error for a log without its first commands, whose snapshots were all `passed_over`.
    #[must_use]
    pub fn commands_retired(
        commands: &Reader,
        snapshots: &Snapshots,
        passed_over: &[(PathBuf, Useless)],
    ) -> Self {
        let why: Vec<_> =
            passed_over.iter().map(|(path, why)| format!("{}: {why}", path.display())).collect();
        Self::CommandsRetired {
            directory: commands.directory(),
            sequence: commands.beginning().next_sequence,
            snapshots: snapshots.directory().to_owned(),
            why: if why.is_empty() { "there is none".to_owned() } else { why.join("; ") },
        }
    }
}

/// Why a snapshot cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Useless {
    /// Its file cannot be read, or is damaged.
    #[error(transparent)]
    File(#[from] SnapshotFileError),
    /// No engine can be made of its content.
    #[error(transparent)]
    Content(#[from] SnapshotError),
    /// It does not belong to the logs.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// It is not of the positions or the state hash that its header names.
    #[error("its header does not match its content")]
    Header,
}
