//! Copies of both logs in an archive: the frames of the day, compressed. The
//! tables do not have every field of every event, so a program that needs the events themselves,
//! such as the reporter, reads these once the segments are gone.
//!
//! A copy is one file or several, each of whole frames. The frame that the previous archive ends
//! with is also the first of the next one. At most one block is in memory.

use std::fs::File;
use std::io::{BufReader, Write as _};
use std::path::Path;
use std::sync::mpsc::Receiver;

use rialto_event_store::{ColumnWriter, Frame, FrameStream, LogWalk, WalkStart};
use rialto_protocol::types::{FRAME_BYTES_MAX, Line};
use rialto_text::hex;
use serde::{Deserialize, Serialize};
use zerocopy::IntoBytes as _;

use crate::ArchiveError;
use crate::file::{HashingFile, check_bytes};
use crate::format::Format;
use crate::manifest::{FileEntry, LogPart, Manifest};

/// The names of both copies, as in `events-0000.frames.zst`.
pub(crate) const EVENTS: &str = "events";
pub(crate) const COMMANDS: &str = "commands";

/// zstd's fastest usual level.
const LEVEL: i32 = 1;

/// How far a copy may go.
pub(crate) enum Reach {
    /// The day goes on: up to the last frame of this part, which may yet turn out to be shared.
    Open(LogPart),
    Ended(LogPart),
}

/// The finished files of a copy, and the position after their last frame.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Copied {
    pub(crate) files: Vec<FileEntry>,
    pub(crate) end: u64,
}

/// Adds files in `directory` to `files`, each with some `records_max` records, until the day or
/// the `reaches` end.
///
/// # Errors
/// Errors of the log and the operating system.
pub(crate) fn write(
    (mut walk, mut files): (LogWalk, Vec<FileEntry>),
    reaches: Receiver<Reach>,
    (directory, name): (&Path, &str),
    (records_max, format): (u64, Format),
) -> Result<Copied, ArchiveError> {
    let mut open = None::<Open>;
    for reach in reaches {
        let (Reach::Open(part) | Reach::Ended(part)) = &reach;
        // A frame that ends just before the last one may be followed by the rest of its segment.
        let margin = if matches!(reach, Reach::Open(_)) { 2 * FRAME_BYTES_MAX } else { 0 };
        while walk.reader().position().0 + margin <= part.sealed_below {
            let Some(frame) = walk.next_frame()? else {
                let path = walk.path().to_owned();
                let sequence = part.last_sequence;
                let what = "the log ends before this record".to_owned();
                return Err(ArchiveError::Log { path, sequence, what });
            };
            let mut file = match open.take() {
                Some(file) => file,
                None => Open::create(
                    directory,
                    format!("{name}-{:04}.frames.zst", files.len()),
                    format,
                )?,
            };
            file.put(&frame)
                .map_err(|error| ArchiveError::io("write", &directory.join(&file.name))(error))?;
            file.rows += records_of(&frame, part);
            let is_last = frame.header.start.0 == part.sealed_below;
            if is_last || file.rows >= records_max {
                files.push(file.finish(directory, walk.last().hash)?);
            } else {
                open = Some(file);
            }
        }
    }
    files.extend(open.map(|file| file.finish(directory, walk.last().hash)).transpose()?);
    Ok(Copied { files, end: walk.reader().position().0 })
}

/// The number of records of a frame that belong to the part: the first and the last frame may also
/// have some of the days before and after.
fn records_of(frame: &Frame<'_>, part: &LogPart) -> u64 {
    let first = frame.header.first_sequence;
    let end = first + u64::from(frame.header.count);
    end.min(part.last_sequence + 1).saturating_sub(first.max(part.first_sequence))
}

/// A file that is being written.
struct Open {
    name: String,
    encoder: zstd::Encoder<'static, HashingFile>,
    columns: Option<ColumnWriter>,
    rows: u64,
}

impl Open {
    fn create(directory: &Path, name: String, format: Format) -> Result<Self, ArchiveError> {
        let path = directory.join(&name);
        let file = File::create_new(&path).map_err(ArchiveError::io("create", &path))?;
        let encoder = zstd::Encoder::new(HashingFile::new(file), LEVEL);
        let encoder = encoder.map_err(ArchiveError::io("write", &path))?;
        let columns = (format == Format::Columns).then(ColumnWriter::default);
        Ok(Self { name, encoder, columns, rows: 0 })
    }

    fn put(&mut self, frame: &Frame<'_>) -> std::io::Result<()> {
        if let Some(columns) = &mut self.columns {
            return columns.put(frame, &mut self.encoder);
        }
        self.encoder.write_all(frame.header.as_bytes())?;
        self.encoder.write_all(Line::bytes(frame.payload))
    }

    /// Makes the file durable. `hash` is the chain hash after its last frame.
    fn finish(self, directory: &Path, hash: u64) -> Result<FileEntry, ArchiveError> {
        let Self { name, mut encoder, columns, rows } = self;
        let path = directory.join(&name);
        let ended = columns.map_or(Ok(()), |mut columns| columns.end_block(&mut encoder));
        let synced = ended.and_then(|()| encoder.finish()).and_then(HashingFile::sync);
        let (bytes, sha256) = synced.map_err(ArchiveError::io("sync", &path))?;
        Ok(FileEntry { name, rows, bytes, sha256, content: hex::encode(&hash.to_be_bytes()) })
    }
}

/// Verifies both copies: every byte, every frame, and that the frames lead from the chain hash
/// before the day to the one after it. Archives of earlier versions have no copies.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct CopyCheck {
    /// The chain hashes after the files so far.
    hashes: [Option<String>; 2],
}

const fn logs(manifest: &Manifest) -> [(&str, &LogPart); 2] {
    [(COMMANDS, &manifest.commands), (EVENTS, &manifest.events)]
}

impl CopyCheck {
    /// Reads the files of `next`, which follow those read before.
    pub(crate) fn take(&mut self, directory: &Path, next: &Manifest) -> Result<(), ArchiveError> {
        for ((name, part), hash) in logs(next).into_iter().zip(&mut self.hashes) {
            for file in next.files_of(name) {
                let path = directory.join(&file.name);
                check_bytes(&path, file)?;
                let before = hash.replace(file.content.clone());
                let before = before.unwrap_or_else(|| part.hash_before.clone());
                if read(&path, part)? != (before, file.content.clone(), file.rows) {
                    return Err(ArchiveError::damaged(
                        &path,
                        "its frames differ from the manifest",
                    ));
                }
            }
        }
        Ok(())
    }

    pub(crate) fn finish(self, manifest: &Manifest) -> Result<(), String> {
        for ((name, part), hash) in logs(manifest).into_iter().zip(self.hashes) {
            if hash.is_some_and(|hash| hash != part.hash_after) {
                return Err(format!("the copy of the {name} does not end with the day"));
            }
        }
        Ok(())
    }
}

/// Reads a file. Returns the chain hashes before its first and after its last frame, and the number
/// of its records that belong to the part.
fn read(path: &Path, part: &LogPart) -> Result<(String, String, u64), ArchiveError> {
    let file = File::open(path).map_err(ArchiveError::io("open", path))?;
    let bytes = zstd::Decoder::new(file).map_err(ArchiveError::io("read", path))?;
    let stream = FrameStream::new(path, BufReader::with_capacity(1 << 17, bytes));
    let mut walk = LogWalk::over(path, stream, WalkStart::BEGINNING);
    let mut rows = 0;
    loop {
        match walk.next_frame() {
            Ok(Some(frame)) => rows += records_of(&frame, part),
            Ok(None) => break,
            Err(error) => return Err(ArchiveError::damaged(path, error.to_string())),
        }
    }
    let text = |hash: u64| hex::encode(&hash.to_be_bytes());
    Ok((text(walk.first().hash), text(walk.last().hash), rows))
}
