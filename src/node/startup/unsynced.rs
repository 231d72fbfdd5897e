//! Commands that were only in the page cache when the last process of the node ended. A sync may
//! have failed, and Linux reports that only once, so these commands are written to the disk again
//! before the node relies on them. If the cache was lost, the commands may be lost too.

use std::{fs, io};

use rialto_config::Config;
use rialto_event_store::{
    Control, ControlFile, FailedSyncs, StoreError, is_blank_log, write_again,
};
use rialto_protocol::types::Position;
use rialto_runtime::sys::file::{BootId, is_volatile};
use rialto_runtime::sys::log_positions::{POSITIONS_FILE, committed_in_this_boot};
use tracing::{error, info, warn};

use crate::NodeError;
use crate::startup::journal::{JournalLoss, copy_journal};
use crate::startup::locks::when_unlocked;

/// Whether the page cache of the logs was lost since the control file was written: the machine was
/// restarted, or the file system of the logs was unmounted. The writer of a log keeps its positions
/// file in memory; if that file is missing, so may commands be.
pub(crate) fn is_cache_lost(
    config: &Config,
    known: Option<&Control>,
    boot_id: BootId,
) -> Result<bool, NodeError> {
    let Some(known) = known else { return Ok(false) };
    let directory = config.logs().commands();
    if known.boot_id != boot_id || is_blank_log(&directory)? {
        return Ok(known.boot_id != boot_id);
    }
    let committed = committed_in_this_boot(&directory);
    Ok(committed.map_err(|source| NodeError::Examine { directory, source })?.is_none())
}

/// How the last process has left the command log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LastRun {
    /// Whether the page cache was lost since.
    pub(crate) cache_lost: bool,
    /// The position that the log must reach by its journal, if the journal was needed.
    pub(crate) journaled: Option<Position>,
}

impl LastRun {
    /// The position that a log must reach that was `durable` up to a position.
    pub(crate) fn must_reach(self, durable: Position) -> Position {
        self.journaled.map_or(durable, |end| end.max(durable))
    }
}

/// Writes the command log to the disk again if necessary, and then calls `open`. Returns the log,
/// and whether the page cache was lost. That can be `true` although `last_run` denies it: after a
/// failed sync the kernel may have dropped single pages.
pub(crate) fn open_written_again<T>(
    config: &Config,
    control: &mut ControlFile,
    known: Option<&Control>,
    mut last_run: LastRun,
    open: impl Fn(LastRun) -> Result<T, NodeError>,
) -> Result<(T, bool), NodeError> {
    if !last_run.cache_lost {
        let failed = control.failed_syncs();
        if let Some(known) = known.filter(|known| !known.clean) {
            write_commands_again(config, known.durable, failed)?;
        }
        match open(last_run) {
            Err(NodeError::Store(damage @ StoreError::Damaged { .. })) if failed.commands => {
                error!(
                    %damage,
                    "a sync had failed, and some commands are lost from memory too"
                );
                remove_positions(config)?;
                // The next start finds the cache lost from its beginning, and may accept a loss.
                let journaled = copy_journal(config, control, JournalLoss::Refuse)?;
                last_run = LastRun { cache_lost: true, journaled };
            }
            opened => return Ok((opened?, false)),
        }
    }
    Ok((open(last_run)?, true))
}

/// Bytes below the durable position that are written again after a failed sync. A disk that runs
/// full may drop writes that it confirmed shortly before it reports an error.
const DOUBTED_BYTES: u64 = 64 << 20;

/// Writes the part of the command log above the durable position to the disk again.
fn write_commands_again(
    config: &Config,
    durable: Position,
    failed: FailedSyncs,
) -> Result<(), NodeError> {
    let directory = config.logs().commands();
    let examined = |source| NodeError::Examine { directory: directory.clone(), source };
    if !directory.try_exists().map_err(examined)? || is_volatile(&directory).map_err(examined)? {
        return Ok(());
    }
    let mut from = durable.0;
    if failed.commands {
        from = from.saturating_sub(DOUBTED_BYTES);
        warn!(from, "a sync of the command log had failed: writing its end to the disk again");
    } else {
        info!(from, "unclean end of the last process: writing the last commands to the disk again");
    }
    Ok(when_unlocked(|| write_again(&directory, Position(from)))?)
}

/// Removes the file that tells how far the command log was committed in this boot.
pub(crate) fn remove_positions(config: &Config) -> Result<(), NodeError> {
    let positions = config.logs().commands().join(POSITIONS_FILE);
    match fs::remove_file(&positions) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => {
            Err(NodeError::SetAside { directory: positions, source })
        }
        _ => Ok(()),
    }
}
