//! Finds out how far the logs are archived, from the newest manifest of `rialto archive eod`. That
//! program writes a day's manifest after it has read back the day's files, and names the directory
//! last, durably. So a manifest proves that the day may be removed from the logs.
//!
//! Only the positions up to which the logs are archived are read. They count only if the manifest's
//! hash is right and it belongs to these logs.

use std::io;
use std::path::{Path, PathBuf};

use rialto_event_store::manifest::{Part, Sealed, Summary, is_session, newest_first};
use rialto_event_store::{Reader, StoreError};
use rialto_protocol::types::{Position, chain_hash};

use super::Below;

/// Why an archive cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveSignError {
    /// The operating system refused access.
    #[error("cannot read {}: {source}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A manifest belongs to other logs, or is damaged.
    #[error(
        "{}: {what}; check it with `rialto archive verify`, and archive the day again if necessary",
        path.display()
    )]
    Manifest {
        /// The file.
        path: PathBuf,
        /// The error in the manifest.
        what: String,
    },
    /// The reporter's file is damaged or belongs to other logs.
    #[error("{}: {what}; remove it, and rialto report run writes it again", path.display())]
    Reported {
        /// The file.
        path: PathBuf,
        /// The error in the file.
        what: String,
    },
    /// A log cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The positions below which both logs are archived in `directory`; `None` if nothing is archived.
///
/// # Errors
/// [`ArchiveSignError`]; then nothing may be removed.
pub fn archived(
    directory: &Path,
    commands: &mut Reader,
    events: &mut Reader,
) -> Result<Option<Below>, ArchiveSignError> {
    let Some((path, newest)) = newest(directory)? else { return Ok(None) };
    let wrong = |what| ArchiveSignError::Manifest { path, what };
    below(&newest, commands, events, wrong).map(Some)
}

/// The positions below which both logs are stored elsewhere. If a part belongs to another log,
/// `wrong` makes the error from its description.
pub(super) fn below(
    summary: &Summary,
    commands: &mut Reader,
    events: &mut Reader,
    wrong: impl FnOnce(String) -> ArchiveSignError,
) -> Result<Below, ArchiveSignError> {
    for (part, log) in [(&summary.commands, commands), (&summary.events, events)] {
        if !is_of(part, log)? {
            let what = "it does not belong to the log in";
            return Err(wrong(format!("{what} {}", log.directory().display())));
        }
    }
    let [commands, events] =
        [&summary.commands, &summary.events].map(|part| Position(part.sealed_below));
    Ok(Below { commands, events })
}

/// Whether the log has the last frame of an archived part, or begins after it.
fn is_of(part: &Part, log: &mut Reader) -> Result<bool, StoreError> {
    if part.sealed_below < log.beginning().end.0 {
        return Ok(true);
    }
    match log.frame_containing(Position(part.sealed_below)) {
        Ok(frame) => {
            let hash = chain_hash(frame.header, frame.payload);
            Ok(frame.header.start.0 == part.sealed_below
                && format!("{hash:016x}") == part.hash_after)
        }
        Err(StoreError::NotCommitted { .. } | StoreError::NoRecord { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}

/// The manifest of the last archived day in `directory`.
fn newest(directory: &Path) -> Result<Option<(PathBuf, Summary)>, ArchiveSignError> {
    let files = match newest_first(directory) {
        Ok(files) => files,
        Err((_, error)) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err((path, source)) => return Err(ArchiveSignError::Io { path, source }),
    };
    let mut days = Vec::new();
    for file in files {
        let (path, file) = file.map_err(|(path, source)| ArchiveSignError::Io { path, source })?;
        let is_last = path.parent().is_some_and(is_session);
        match Sealed::<Summary>::parse(&file).and_then(|sealed| sealed.checked(&file)) {
            Ok(summary) => days.push((path, summary)),
            // Names rise with the days, and a later day proves that this one was archived.
            Err(_) if !days.is_empty() => {}
            Err(what) => return Err(ArchiveSignError::Manifest { path, what }),
        }
        if is_last {
            break;
        }
    }
    Ok(days.into_iter().max_by_key(|(_, summary)| summary.events.last_sequence))
}
