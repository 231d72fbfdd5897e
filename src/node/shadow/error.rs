//! Errors of the shadow engine.

use std::io;
use std::path::PathBuf;

use rialto_engine::CommandError;
use rialto_event_store::{SnapshotFileError, StoreError};
use rialto_restart::RestartError;

/// The command log in this directory does not have the limits from which an engine is made.
#[derive(Debug, thiserror::Error)]
#[error(
    "{path}: the log does not begin with the exchange's limits, which the engine needs: it was \
     written by another version, or its node stopped right after the first start",
    path = .0.display()
)]
pub struct NoLimits(pub PathBuf);

/// Why a shadow engine has ended.
#[derive(Debug, thiserror::Error)]
pub enum ShadowError {
    /// The node whose log was followed died.
    #[error(
        "{path}: the node died and no longer writes to the log; all commands up to {last} were \
         applied (start the node again, or use --wait to follow across restarts)",
        path = .path.display()
    )]
    WriterDied {
        /// The log.
        path: PathBuf,
        /// The sequence of the log's last command.
        last: u64,
    },
    #[error(transparent)]
    NoLimits(#[from] NoLimits),
    #[error(transparent)]
    Command(#[from] CommandError),
    #[error(transparent)]
    Restart(#[from] RestartError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotFileError),
    #[error(transparent)]
    Io(#[from] io::Error),
}
