//! Opens either log at a start, and says what was found.

use std::fs;
use std::path::{Path, PathBuf};

use rialto_config::Config;
use rialto_event_store::{
    Damage, Landmark, LogKind, Options, Recovered, Snapshots, StoreError, Writer, check_space,
    is_blank_log,
};
use rialto_protocol::types::{Nanos, Position};
use rialto_runtime::sys::disk::file::sync_name;
use rialto_runtime::sys::log_memory::segment_path;
use tracing::{info, warn};

use crate::NodeError;
use crate::startup::locks::when_unlocked;
use crate::startup::progress::Progress;

/// Where the newest snapshot was taken in both logs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Landmarks {
    pub(crate) commands: Landmark,
    pub(crate) events: Landmark,
}

/// `None` without a snapshot. A damaged one is skipped here, and reported when it would be
/// restored.
pub(crate) fn landmarks(config: &Config) -> Result<Option<Landmarks>, NodeError> {
    let snapshots = Snapshots::new(&config.snapshots().directory).newest_first()?;
    let newest = snapshots.first().and_then(|path| Snapshots::mark(path).ok());
    Ok(newest.map(|mark| Landmarks { commands: Landmark::of(&mark.commands), events: mark.events }))
}

/// Fails if the logs' directory is unsuitable for the durability, or has too little space. Returns
/// whether it is in memory.
pub(crate) fn check_place(config: &Config) -> Result<bool, NodeError> {
    let logs = config.logs();
    let volatile = config.check_disks()?;
    // Each log starts with two segments. A node that failed earlier may have left some of them.
    let sizes =
        [(logs.commands(), logs.command_segment_bytes), (logs.events(), logs.event_segment_bytes)];
    let lacking = |(directory, bytes): &(PathBuf, u64)| {
        let there = |number| segment_path(directory, number).exists();
        // An older log has later segments, too; only its first two are counted here.
        bytes * (0..2).filter(|&number| !there(number)).count() as u64
    };
    let need = sizes.iter().map(lacking).sum();
    check_space(&logs.directory, need)?;
    Ok(volatile)
}

/// Renames the directory of a log that is not empty; the new name has the time. The files are kept
/// for investigation.
pub(crate) fn set_aside(directory: &Path, now: Nanos) -> Result<(), NodeError> {
    if is_blank_log(directory)? {
        return Ok(());
    }
    let aside = directory.with_extension(format!("aside-{}", now.0));
    warn!(from = %directory.display(), to = %aside.display(), "renamed the log's directory");
    fs::rename(directory, &aside)
        .and_then(|()| sync_name(directory))
        .map_err(|source| NodeError::SetAside { directory: directory.to_owned(), source })
}

/// Opens a log for its writer. An existing log keeps the size of its segments.
pub(crate) fn open_log(
    config: &Config,
    options: Options,
) -> Result<(Writer, Recovered), NodeError> {
    let opened = match open_with(config, options, Writer::open_watched) {
        Err(StoreError::SegmentSize { found, wanted, .. }) => {
            warn!(log = %options.kind, found, wanted, "the configured segment size differs from \
                                                       the log's, which stays in force");
            open_with(config, Options { segment_bytes: found, ..options }, Writer::open_watched)
        }
        opened => opened,
    };
    Ok(opened?)
}

/// A function like [`Writer::open_watched`].
type Open<Log> =
    fn(&Path, Options, &mut dyn FnMut(Position, Position)) -> Result<(Log, Recovered), StoreError>;

/// Opens a log with `open`, shows its progress, and logs the result.
pub(crate) fn open_with<Log>(
    config: &Config,
    options: Options,
    open: Open<Log>,
) -> Result<(Log, Recovered), StoreError> {
    let directory = match options.kind {
        LogKind::Commands => config.logs().commands(),
        LogKind::Events => config.logs().events(),
    };
    let mut progress = Progress::new(format!("checking {}", options.kind));
    let (log, recovered) =
        when_unlocked(|| open(&directory, options, &mut |done, all| progress.at(done, all)))?;
    drop(progress);
    say_opened(options.kind, &recovered);
    Ok((log, recovered))
}

fn say_opened(kind: LogKind, recovered: &Recovered) {
    match &recovered.torn {
        Some(torn) if torn.kept.is_some() && torn.damage == Damage::BehindLast => {
            warn!(log = %kind, ?torn, "removed the frames after the last command that stays");
        }
        Some(torn) if torn.kept.is_some() => {
            warn!(log = %kind, ?torn, "removed complete frames after a gap, and kept them in a file");
        }
        // The engine writes events directly into the log, so this is normal after a kill.
        Some(torn) if kind == LogKind::Events => {
            info!(log = %kind, ?torn, "removed the last events; their commands are applied again");
        }
        Some(torn) => warn!(log = %kind, ?torn, "removed the rest of an unfinished write"),
        None => {}
    }
    info!(log = %kind, frames = recovered.frames, records = recovered.records, "opened");
}
