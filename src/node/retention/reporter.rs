//! The file `reported` beside the logs, in which the reporter writes up to where its database has
//! them.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use rialto_event_store::{Passed, Reader};
use serde_json::json;

use super::Below;
use super::archive::{ArchiveSignError, Parts};

/// The file's name, in the directory of the logs.
pub const REPORTED_FILE: &str = "reported";

/// The text of the file: for the event log and the command log, the last record in the database,
/// and its frame.
#[must_use]
pub fn reported_text(events: (u64, Passed), commands: (u64, Passed)) -> String {
    let part = |(last_sequence, (frame, hash)): (u64, Passed)| {
        json!({
            "last_sequence": last_sequence,
            "sealed_below": frame.0,
            "hash_after": format!("{hash:016x}"),
        })
    };
    json!({ "events": part(events), "commands": part(commands) }).to_string()
}

/// The positions below which the reporter's database has both logs; `None` without the file.
///
/// # Errors
/// [`ArchiveSignError`]; then nothing may be removed.
pub fn reported(
    logs: &Path,
    commands: &mut Reader,
    events: &mut Reader,
) -> Result<Option<Below>, ArchiveSignError> {
    let path = logs.join(REPORTED_FILE);
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(ArchiveSignError::Io { path, source }),
    };
    let wrong = |what: String| ArchiveSignError::Reported { path: path.clone(), what };
    let parts: Parts = serde_json::from_str(&text).map_err(|error| wrong(error.to_string()))?;
    parts.below(commands, events, wrong).map(Some)
}
