//! Finds out how far the logs are archived, from the newest manifest of `rialto archive eod`. That
//! program writes a day's manifest after it has read back the day's files, and names the directory
//! last, durably. So a manifest proves that the day may be removed from the logs.
//!
//! Only the positions up to which the logs are archived are read. They count only if the manifest's
//! hash is right and it belongs to these logs.

use std::path::{Path, PathBuf};
use std::{fs, io};

use rialto_event_store::{Reader, StoreError};
use rialto_protocol::types::{Position, chain_hash};
use serde::Deserialize;
use sha2::{Digest as _, Sha256};

use super::Below;

/// The file name of a manifest in a day's directory.
const MANIFEST: &str = "manifest.json";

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

#[derive(Deserialize)]
struct Sealed {
    manifest: Parts,
    sha256: String,
}

/// How far both logs are stored elsewhere: in an archive, or in the reporter's database.
#[derive(Deserialize)]
pub(super) struct Parts {
    events: Part,
    commands: Part,
}

/// How far a log is stored elsewhere.
#[derive(Deserialize)]
struct Part {
    last_sequence: u64,
    /// Position of the frame with its last record.
    sealed_below: u64,
    /// The chain hash after that frame.
    hash_after: String,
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
    newest.below(commands, events, wrong).map(Some)
}

impl Parts {
    /// The positions below which both logs are stored elsewhere. If a part belongs to another log,
    /// `wrong` makes the error from its description.
    pub(super) fn below(
        &self,
        commands: &mut Reader,
        events: &mut Reader,
        wrong: impl FnOnce(String) -> ArchiveSignError,
    ) -> Result<Below, ArchiveSignError> {
        for (part, log) in [(&self.commands, commands), (&self.events, events)] {
            if !is_of(part, log)? {
                let what = "it does not belong to the log in";
                return Err(wrong(format!("{what} {}", log.directory().display())));
            }
        }
        let [commands, events] =
            [&self.commands, &self.events].map(|part| Position(part.sealed_below));
        Ok(Below { commands, events })
    }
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
fn newest(directory: &Path) -> Result<Option<(PathBuf, Parts)>, ArchiveSignError> {
    let failed = |path: &Path, source| ArchiveSignError::Io { path: path.to_owned(), source };
    let entries = match fs::read_dir(directory) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(failed(directory, error)),
    };
    let mut newest: Option<(PathBuf, Parts)> = None;
    for entry in entries {
        let entry = entry.map_err(|error| failed(directory, error))?;
        if entry.file_name().to_string_lossy().starts_with('.') {
            // An unfinished archive, which gets its final name last.
            continue;
        }
        let path = entry.path().join(MANIFEST);
        let text = match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(error)
                if matches!(
                    error.kind(),
                    io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
                ) =>
            {
                continue;
            }
            Err(error) => return Err(failed(&path, error)),
        };
        let manifest =
            parse(&text).map_err(|what| ArchiveSignError::Manifest { path: path.clone(), what })?;
        let last = |manifest: &Parts| manifest.events.last_sequence;
        if newest.as_ref().is_none_or(|(_, other)| last(&manifest) > last(other)) {
            newest = Some((path, manifest));
        }
    }
    Ok(newest)
}

/// Parses a manifest and checks its hash. The hash is of the manifest's text without the two spaces
/// by which the file indents it.
fn parse(text: &str) -> Result<Parts, String> {
    let sealed: Sealed = serde_json::from_str(text).map_err(|error| error.to_string())?;
    let Sealed { manifest, sha256 } = sealed;
    let body = text.strip_prefix("{\n  \"manifest\": ").and_then(|rest| rest.rsplit_once(",\n"));
    let (body, _) = body.ok_or("its layout was changed")?;
    if hash_text(&body.replace("\n  ", "\n")) == sha256 {
        Ok(manifest)
    } else {
        Err("its SHA-256 does not match its text".to_owned())
    }
}

/// The SHA-256 of a text, in hexadecimal digits.
pub(super) fn hash_text(text: &str) -> String {
    rialto_text::hex::encode(&Sha256::digest(text))
}
