//! Puts on the disk what a start finds only in memory, before the node relies on it.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};

use rialto_config::Config;
use rialto_event_store::{ControlFile, FailedSyncs, StoreError, write_again, write_out};
use rialto_protocol::types::Position;
use rialto_runtime::sys::disk::file::{is_volatile, sync_file_system, sync_output};
use tracing::{info, warn};

use crate::NodeError;
use crate::startup::locks::when_unlocked;
use crate::storage::durable::SharedControl;

/// Bytes below the durable position that are written again after a failed sync. A disk that runs
/// full may drop writes that it confirmed shortly before it reports an error.
const DOUBTED_BYTES: u64 = 64 << 20;

/// Gives the files of both logs the frames that a killed node has left in hot segments.
pub(crate) fn write_hot_segments_out(
    config: &Config,
    control: &ControlFile,
) -> Result<(), NodeError> {
    let doubted_bytes = if control.failed_syncs().commands { DOUBTED_BYTES } else { 0 };
    for directory in [config.logs().commands(), config.logs().events()] {
        when_unlocked(|| write_out(&directory, doubted_bytes))?;
    }
    Ok(())
}

/// After an unclean end, writes the command log from its durable position on to the disk again. A
/// sync may have failed, and Linux reports that only once.
pub(crate) fn write_commands_again(
    config: &Config,
    control: &ControlFile,
) -> Result<(), NodeError> {
    let Some(known) = control.state().filter(|known| !known.clean) else { return Ok(()) };
    let directory = config.logs().commands();
    let examined = |source| NodeError::Examine { directory: directory.clone(), source };
    if is_volatile(&directory).map_err(examined)? {
        return Ok(());
    }
    let has_failed = control.failed_syncs().commands;
    let mut from = known.durable.0;
    if has_failed {
        from = from.saturating_sub(DOUBTED_BYTES);
        warn!(from, "a sync of the command log had failed: writing its end to the disk again");
    } else {
        info!(from, "unclean end of the last process: writing the last commands to the disk again");
    }
    Ok(when_unlocked(|| write_again(&directory, Position(from), has_failed))?)
}

/// Writes the whole event log to the disk again, if a sync of its files has failed.
pub(crate) fn write_events_again(config: &Config, control: &ControlFile) -> Result<(), NodeError> {
    if !control.failed_syncs().events {
        return Ok(());
    }
    warn!("a sync of the event log had failed: writing it to the disk again");
    Ok(when_unlocked(|| write_again(&config.logs().events(), Position::FIRST, true))?)
}

/// Syncs the file systems of the logs and the snapshots while the start goes on. `mv`, `cp` and
/// `rsync` do not sync, and a command is not durable unless the log before it is.
#[derive(Debug)]
pub(crate) struct WholeSync(JoinHandle<Result<(), StoreError>>);

impl WholeSync {
    pub(crate) fn begin(config: &Config) -> Result<Self, NodeError> {
        let logs = config.logs();
        let mut by_device = BTreeMap::<u64, Vec<PathBuf>>::new();
        for directory in [logs.commands(), logs.events(), config.snapshots().directory.clone()] {
            // A directory that does not exist has nothing to sync.
            if let Ok(found) = directory.metadata() {
                by_device.entry(found.dev()).or_default().push(directory);
            }
        }
        let sync = move || by_device.values().try_for_each(|directories| sync(directories));
        let thread = thread::Builder::new().name("syncing".to_owned()).spawn(sync);
        thread.map(Self).map_err(NodeError::Thread)
    }

    /// Linux reports a failed sync only once, so it is recorded in `control` for the next start.
    pub(crate) fn wait(self, control: &SharedControl) -> Result<(), NodeError> {
        let synced = self.0.join().expect("a panic ends the process");
        if synced.is_err() {
            control.note_failed_syncs(|_| FailedSyncs { commands: true, events: true })?;
        }
        Ok(synced?)
    }
}

/// Syncs directories that are on one file system.
fn sync(directories: &[PathBuf]) -> Result<(), StoreError> {
    if sync_file_system(&directories[0]).is_ok() {
        return Ok(());
    }
    // Linux reports here any write that has failed on this file system, also one of long ago and of
    // another program. Only the files themselves can tell whether it was one of them.
    directories.iter().try_for_each(|directory| sync_files(directory))
}

fn sync_files(directory: &Path) -> Result<(), StoreError> {
    // The start may have renamed or removed any of these in the meantime.
    for entry in directory.read_dir().into_iter().flatten().flatten() {
        let path = entry.path();
        if let Err(source) = sync_output(&path)
            && path.exists()
        {
            return Err(StoreError::Unsynced { path, source });
        }
    }
    Ok(())
}
