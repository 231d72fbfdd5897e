//! Reads a log from its beginning to its end.

use std::path::{Path, PathBuf};

use rialto_console::eprintln;
use rialto_event_store::{Damage, Frame, LogKind, LogRecord, Reader, StoreError};
use rialto_node::Progress;
use rialto_protocol::types::{FRAME_HEADER_BYTES, FrameHeader, LINE_BYTES, Position, RecordError};

use super::LogError;
use crate::CliError;

/// A pass over a log.
#[derive(Debug)]
pub(super) struct Walk {
    path: PathBuf,
    reader: Reader,
    /// The commit position at the start. A running node continues to write, and the pass must end.
    end: Position,
    progress: Option<Progress>,
    /// Number of records read so far.
    records: u64,
    /// Known once a frame was read.
    next_sequence: Option<u64>,
}

impl Walk {
    /// Starts before the first frame of the log in `directory`. Shows the progress, named `what`,
    /// if given.
    pub(super) fn open(directory: &Path, what: Option<&'static str>) -> Result<Self, CliError> {
        let reader = open(directory)?;
        // These commands also serve to examine a damaged host, so they read what there is.
        if let Err(lacks_end) = reader.check_has_its_end() {
            eprintln!("warning: {lacks_end}");
        }
        let path = directory.to_owned();
        let end = reader.committed();
        Ok(Self {
            path,
            reader,
            end,
            progress: what.map(Progress::new),
            records: 0,
            next_sequence: None,
        })
    }

    /// As [`open`](Self::open), but fails if the log is empty.
    pub(super) fn open_filled(directory: &Path, what: &'static str) -> Result<Self, CliError> {
        let walk = Self::open(directory, Some(what))?;
        if walk.end == Position::FIRST {
            return Err(LogError::Empty(walk.path).into());
        }
        Ok(walk)
    }

    /// The next frame.
    pub(super) fn next(&mut self) -> Result<Option<Frame<'_>>, CliError> {
        if self.is_at_end() {
            return Ok(None);
        }
        let frame = self.reader.next_frame().map_err(|error| match (error, self.next_sequence) {
            (
                StoreError::Unreadable { path, position, damage: Damage::Frame(why) },
                Some(sequence),
            ) => CliError::from(LogError::Damaged { path, position, sequence, why }),
            (error, _) => error.into(),
        });
        let Some(frame) = frame? else { return Ok(None) };
        self.next_sequence = Some(frame.header.first_sequence + u64::from(frame.header.count));
        self.records += u64::from(frame.header.count);
        Ok(Some(frame))
    }

    /// Whether the pass has reached its end. Also updates the progress display.
    fn is_at_end(&mut self) -> bool {
        let position = self.reader.position();
        if let Some(progress) = &mut self.progress {
            progress.at_record(position, self.end, self.records);
        }
        position >= self.end
    }

    /// Moves to the last segment whose first frame satisfies `before`, without reading the segments
    /// between. `before` must hold for a prefix of the log and for nothing after it.
    pub(super) fn skip_to(
        &mut self,
        before: impl Fn(&FrameHeader) -> bool,
    ) -> Result<(), CliError> {
        let segment_bytes = self.reader.segment_bytes();
        // The first segment is the answer if no other segment satisfies `before`.
        let mut last = 0;
        let mut none = (self.end.0 - 1) / segment_bytes + 1;
        while last + 1 < none {
            let middle = last.midpoint(none);
            self.reader.seek(Position(middle * segment_bytes))?;
            match self.reader.next_frame()? {
                Some(frame) if before(frame.header) => last = middle,
                _ => none = middle,
            }
        }
        Ok(self.reader.seek(Position((last * segment_bytes).max(Position::FIRST.0)))?)
    }

    pub(super) fn kind(&self) -> LogKind {
        self.reader.kind()
    }

    pub(super) const fn records(&self) -> u64 {
        self.records
    }

    /// Another reader at the current position.
    pub(super) fn reader(&self) -> Reader {
        self.reader.clone()
    }
}

/// Opens a reader before the first frame of the log in `directory`, with a progress display.
pub(super) fn open(directory: &Path) -> Result<Reader, CliError> {
    let mut progress = Progress::new("checking");
    match Reader::open_watched(directory, &mut |done, all| progress.at(done, all)) {
        Err(StoreError::NoLog { path }) => Err(no_log(path)),
        opened => Ok(opened?),
    }
}

/// The error for a directory without a log, which may be the parent of the log that was meant.
pub(super) fn no_log(path: PathBuf) -> CliError {
    if path.join("commands").is_dir() {
        return LogError::Parent(path).into();
    }
    StoreError::NoLog { path }.into()
}

/// The error for a malformed record in a frame with the right checksum.
pub(super) fn broken(path: &Path, frame: &Frame<'_>, why: RecordError) -> LogError {
    let behind =
        |record: LogRecord<'_>| record.position.plus((record.lines.len() * LINE_BYTES) as u64);
    let first = frame.header.start.plus(FRAME_HEADER_BYTES as u64);
    let position = frame.records().map_while(Result::ok).last().map_or(first, behind);
    let sequence = frame.header.first_sequence;
    LogError::Record { path: path.to_owned(), position, sequence, why }
}
