//! The file `reported` beside the logs, in which the reporter writes up to where its database has
//! them.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use rialto_event_store::Reader;
use rialto_event_store::manifest::REPORTED_FILE;

use super::Below;
use super::archive::{ArchiveSignError, below};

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
        // It is not synced, so a power cut can leave it empty.
        Ok(text) if text.is_empty() => return Ok(None),
        Ok(text) => text,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(ArchiveSignError::Io { path, source }),
    };
    let wrong = |what: String| ArchiveSignError::Reported { path: path.clone(), what };
    let summary = serde_json::from_str(&text).map_err(|error| wrong(error.to_string()))?;
    below(&summary, commands, events, wrong).map(Some)
}
