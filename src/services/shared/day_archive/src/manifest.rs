//! The manifest: the parts of the logs that an archive contains, and the hash of every file,
//! including its own. It is written last; a directory without it is not an archive.

use std::fs;
use std::io::Write;
use std::path::Path;

use rialto_event_store::manifest::{MANIFEST, Sealed, WRONG_HASH, seal};
use rialto_event_store::{LogWalk, WalkStart};
use rialto_protocol::types::{Position, stored};
use rialto_runtime::sys::disk::atomic_file::{UNRESTRICTED, replace_with};
use serde::{Deserialize, Serialize};

use crate::ArchiveError;
use crate::format::Format;

/// Contents of an archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// Version of the tables and of the manifest.
    pub format: u32,
    /// Session id of the day, which is also the name of the archive's directory.
    pub session: String,
    /// Date of the trading day, YYYY-MM-DD.
    pub date: String,
    /// The part of the event log in this archive.
    pub events: LogPart,
    /// The part of the command log that caused these events.
    pub commands: LogPart,
    /// All files except the manifest.
    pub files: Vec<FileEntry>,
}

/// A part of a log: consecutive records and their positions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LogPart {
    /// Sequence of the first record.
    #[serde(deserialize_with = "stored::number")]
    pub first_sequence: u64,
    /// Sequence of the last record, the end of the day.
    #[serde(deserialize_with = "stored::number")]
    pub last_sequence: u64,
    /// Position of the frame with the first record.
    #[serde(deserialize_with = "stored::number")]
    pub first_frame: u64,
    /// Position of the frame with the last record. All earlier frames are archived, so segments
    /// that end at or below this position can be deleted. The next archive begins with this frame.
    #[serde(deserialize_with = "stored::number")]
    pub sealed_below: u64,
    /// Chain hash before the frame with the first record. It identifies the log.
    pub hash_before: String,
    /// Chain hash after the frame with the last record.
    pub hash_after: String,
}

impl LogPart {
    /// The part of the log that `walk` has read, up to `last_sequence` in the last frame.
    pub(crate) fn of(walk: &LogWalk, last_sequence: u64) -> Self {
        let text = |hash: u64| format!("{hash:016x}");
        Self {
            first_sequence: walk.after() + 1,
            last_sequence,
            first_frame: walk.first().frame.0,
            sealed_below: walk.last().frame.0,
            hash_before: text(walk.first().hash),
            hash_after: text(walk.last().hash),
        }
    }

    /// From the beginning of this part to the end of a `later` one.
    pub(crate) fn up_to(&self, later: &Self) -> Self {
        let Self { first_sequence, first_frame, hash_before, .. } = self.clone();
        Self { first_sequence, first_frame, hash_before, ..later.clone() }
    }

    /// Where the next archive begins.
    pub(crate) fn next(&self) -> WalkStart {
        // A hash that is no number is that of no log.
        let hash = u64::from_str_radix(&self.hash_after, 16).unwrap_or_default();
        WalkStart {
            frame: Position(self.sealed_below),
            after: self.last_sequence,
            hash: Some(hash),
        }
    }
}

/// A file of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FileEntry {
    /// Name of the file.
    pub name: String,
    /// Number of rows.
    #[serde(deserialize_with = "stored::number")]
    pub rows: u64,
    /// Size in bytes.
    #[serde(deserialize_with = "stored::number")]
    pub bytes: u64,
    /// SHA-256 of the file's bytes.
    pub sha256: String,
    /// SHA-256, or in format 2 XXH3-64, of the values before their encoding. For each row group and
    /// column: the number of values, then each integer in 8 bytes, or each text as its length and
    /// its bytes; little-endian.
    pub content: String,
}

impl Manifest {
    pub(crate) fn known_format(&self, directory: &Path) -> Result<Format, ArchiveError> {
        Format::of_number(self.format).ok_or_else(|| {
            let what = format!("it has format {}, but this program reads 1 and 2", self.format);
            ArchiveError::damaged(&directory.join(MANIFEST), what)
        })
    }

    /// The files of a table, in order.
    pub fn files_of<'a>(&'a self, table: &'a str) -> impl Iterator<Item = &'a FileEntry> {
        self.files.iter().filter(move |file| {
            let number = file.name.strip_prefix(table).and_then(|rest| rest.strip_prefix('-'));
            number.is_some_and(|number| number.starts_with(|c: char| c.is_ascii_digit()))
        })
    }

    /// Reads the manifest in `directory`; `None` if there is no such file.
    ///
    /// # Errors
    /// [`ArchiveError::Damaged`] if any byte differs from what was written.
    pub fn read(directory: &Path) -> Result<Option<Self>, ArchiveError> {
        let path = directory.join(MANIFEST);
        let text = match fs::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(ArchiveError::io("read", &path)(error)),
        };
        let sealed = Sealed::<Self>::parse(&text);
        let manifest = sealed.map_err(|what| ArchiveError::damaged(&path, what))?.manifest;
        manifest.known_format(directory)?;
        if seal(&manifest) != text {
            return Err(ArchiveError::damaged(&path, WRONG_HASH));
        }
        Ok(Some(manifest))
    }

    /// Writes the manifest into `directory`, completely or not at all.
    ///
    /// # Errors
    /// Errors of the operating system.
    pub(crate) fn write(&self, directory: &Path) -> Result<(), ArchiveError> {
        let path = directory.join(MANIFEST);
        let unfinished = directory.join("manifest.part");
        replace_with(&path, &unfinished, UNRESTRICTED, |file| file.write_all(&seal(self)))
            .map_err(ArchiveError::io("write", &path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_out_of_range_is_damage_although_the_hash_is_valid() {
        let text = String::new;
        // One of the six numbers is the highest, and the others are 0.
        for place in 0..6 {
            let number = |own| if own == place { u64::MAX } else { 0 };
            let part = LogPart {
                first_sequence: number(0),
                last_sequence: number(1),
                first_frame: number(2),
                sealed_below: number(3),
                hash_before: text(),
                hash_after: text(),
            };
            let (rows, bytes) = (number(4), number(5));
            let file = FileEntry { name: text(), rows, bytes, sha256: text(), content: text() };
            let manifest = Manifest {
                format: 2,
                session: text(),
                date: text(),
                events: part.clone(),
                commands: part,
                files: vec![file],
            };
            let error = Sealed::<Manifest>::parse(&seal(&manifest)).unwrap_err();
            assert!(error.contains("out of range"), "{error}");
        }
    }
}
