//! Both logs, read side by side: events, and the commands that caused them. For programs that store
//! the history elsewhere: the archive and the reporter.
//!
//! Every frame is checked on the way, its checksum and its link to the frame before. At most one
//! frame of each log is held.

use std::path::{Path, PathBuf};

use rialto_protocol::types::command::{Command, CommandHeader};
use rialto_protocol::types::{FrameHeader, Line, Position, chain_hash, split_record};

use crate::{Frame, Frames, Reader, StoreError};

/// Why logs cannot be read side by side.
#[derive(Debug, thiserror::Error)]
pub enum WalkError {
    /// A log cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A log is damaged.
    #[error("{}: record {sequence}: {what}; check it with rialto log verify", path.display())]
    Damaged {
        /// The log.
        path: PathBuf,
        /// The record, or the first of its frame.
        sequence: u64,
        /// A description of the damage.
        what: String,
    },
    /// The two logs do not belong together.
    #[error(
        "{}: no commands for the events of index {index} ({found}); are both logs of the same \
         node?",
        path.display()
    )]
    NoCommands {
        /// The command log.
        path: PathBuf,
        /// The index that the event frame names.
        index: u64,
        /// A description of the frame that was found instead.
        found: String,
    },
}

/// Where a walk begins: at the frame that the last record was taken from, which may hold more of
/// them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WalkStart {
    /// Where the frame starts.
    pub frame: Position,
    /// The last record that was taken.
    pub after: u64,
    /// The chain hash after the frame, if it was read before.
    pub hash: Option<u64>,
}

impl WalkStart {
    /// The beginning of a log.
    pub const BEGINNING: Self = Self { frame: Position::FIRST, after: 0, hash: None };
}

/// A frame that a walk has passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Passed {
    /// Where the frame starts.
    pub frame: Position,
    /// The chain hash before the first frame of a walk, or after the last one.
    pub hash: u64,
}

/// A walk over the frames of a log, or of a copy.
#[derive(Debug)]
pub struct LogWalk<F = Reader> {
    path: PathBuf,
    frames: F,
    start: WalkStart,
    /// The first frame, and the hash before it.
    first: Option<Passed>,
    /// The last frame, and the hash after it.
    last: Passed,
    next_sequence: u64,
}

impl LogWalk {
    /// A walk over the log in `path`, of which `log` is a reader, from `start` on.
    ///
    /// # Errors
    /// The log's: [`StoreError::NotCommitted`] if it ends before `start`, [`StoreError::Retired`]
    /// if it begins after it.
    pub fn new(path: &Path, log: &Reader, start: WalkStart) -> Result<Self, WalkError> {
        let mut reader = log.clone();
        reader.seek(start.frame)?;
        Ok(Self::over(path, reader, start))
    }

    /// A walk that continues an earlier one, which ended with the frame at `start`. `None` if that
    /// frame is another one here, so that this is another log.
    ///
    /// # Errors
    /// As [`LogWalk::new`] and [`LogWalk::next_frame`].
    pub fn resume(path: &Path, log: &Reader, start: WalkStart) -> Result<Option<Self>, WalkError> {
        if let Some(expected) = start.hash {
            let mut earlier = Self::new(path, log, start)?;
            if earlier.next_frame()?.is_none() || earlier.last.hash != expected {
                return Ok(None);
            }
        }
        Self::new(path, log, start).map(Some)
    }

    /// The reader, at the end of the last frame.
    #[must_use]
    pub const fn reader(&self) -> &Reader {
        &self.frames
    }
}

impl<F: Frames> LogWalk<F> {
    /// A walk over `frames`, the first of which is the one at `start`. Errors call them `path`.
    #[must_use]
    pub fn over(path: &Path, frames: F, start: WalkStart) -> Self {
        let last = Passed { frame: start.frame, hash: start.hash.unwrap_or_default() };
        Self { path: path.to_owned(), frames, start, first: None, last, next_sequence: 0 }
    }

    /// The log's directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The source of the frames, at the end of the last frame.
    #[must_use]
    pub const fn frames(&self) -> &F {
        &self.frames
    }

    /// Ends the walk, and returns the source of its frames.
    #[must_use]
    pub fn into_frames(self) -> F {
        self.frames
    }

    /// The last record before the walk.
    #[must_use]
    pub const fn after(&self) -> u64 {
        self.start.after
    }

    /// The first frame, and the hash before it.
    #[must_use]
    pub fn first(&self) -> Passed {
        self.first.unwrap_or(self.last)
    }

    /// The last frame, and the hash after it.
    #[must_use]
    pub const fn last(&self) -> Passed {
        self.last
    }

    /// The next frame; `None` where the log ends.
    ///
    /// # Errors
    /// [`WalkError::Damaged`], and the log's.
    pub fn next_frame(&mut self) -> Result<Option<Frame<'_>>, WalkError> {
        let Some(frame) = self.frames.next_frame()? else { return Ok(None) };
        let Frame { header, payload } = frame;
        let sequence = header.first_sequence;
        let damaged = |what: String| WalkError::Damaged { path: self.path.clone(), sequence, what };
        header.check_payload(payload).map_err(|error| damaged(error.to_string()))?;
        let follows = header.previous_hash == self.last.hash && sequence == self.next_sequence;
        if self.first.is_some() && !follows {
            return Err(damaged("its frame does not continue the log".to_owned()));
        }
        self.first.get_or_insert(Passed { frame: header.start, hash: header.previous_hash });
        self.last = Passed { frame: header.start, hash: chain_hash(header, payload) };
        self.next_sequence = sequence + u64::from(header.count);
        Ok(Some(frame))
    }
}

/// The commands that caused the events of a walk.
#[derive(Debug)]
pub struct Causes<F = Reader> {
    walk: LogWalk<F>,
    header: Option<FrameHeader>,
    payload: Vec<Line>,
    /// Where in the payload each command begins.
    begins: Vec<usize>,
}

/// The command that caused an event.
#[derive(Clone, Copy, Debug)]
pub struct Cause<'a> {
    /// Its sequence in the command log.
    pub sequence: u64,
    /// Its header.
    pub header: &'a CommandHeader,
    /// The command.
    pub command: Command<'a>,
}

impl<F: Frames> Causes<F> {
    /// Reads the commands from a walk over the command log.
    #[must_use]
    pub const fn new(walk: LogWalk<F>) -> Self {
        Self { walk, header: None, payload: Vec::new(), begins: Vec::new() }
    }

    /// The walk over the command log.
    #[must_use]
    pub const fn walk(&self) -> &LogWalk<F> {
        &self.walk
    }

    /// The last command of the frame that it is at, 0 before the first.
    #[must_use]
    pub fn last_sequence(&self) -> u64 {
        self.header.map_or(0, |held| held.first_sequence + u64::from(held.count) - 1)
    }

    /// Goes on to the command frame that caused the event frame of this header.
    ///
    /// # Errors
    /// [`WalkError::NoCommands`] if there is none.
    ///
    /// # Panics
    /// Never: there is a frame by then.
    pub fn follow(&mut self, events: &FrameHeader) -> Result<(), WalkError> {
        while self.header.is_none_or(|held| held.index < events.index) {
            let Some(frame) = self.walk.next_frame()? else {
                return Err(self.missing(events, "the log ends before it"));
            };
            self.payload.clear();
            self.payload.extend_from_slice(frame.payload);
            self.header = Some(*frame.header);
        }
        let held = self.header.expect("there is one now");
        if held.index != events.index || held.time != events.time || held.term != events.term {
            return Err(self.missing(events, "the next frame has another index, term or time"));
        }
        self.begins.clear();
        let mut rest = self.payload.as_slice();
        for _ in 0..held.count {
            self.begins.push(self.payload.len() - rest.len());
            (_, rest) = split_record(rest).map_err(|error| WalkError::Damaged {
                path: self.walk.path.clone(),
                sequence: held.first_sequence,
                what: error.to_string(),
            })?;
        }
        Ok(())
    }

    /// The command at place `ordinal` of the frame: an event's header has its own as `cause`.
    ///
    /// # Errors
    /// If there is none, or one of no known kind.
    pub fn cause(&self, ordinal: u16) -> Result<Cause<'_>, String> {
        let begin = self.begins.get(usize::from(ordinal)).zip(self.header);
        let (begin, held) = begin.ok_or_else(|| format!("there is no command {ordinal}"))?;
        let lines = &self.payload[*begin..];
        let command = Command::parse(lines).map_err(|error| error.to_string())?;
        let header = CommandHeader::view(lines).ok_or("a command without header")?;
        Ok(Cause { sequence: held.first_sequence + u64::from(ordinal), header, command })
    }

    fn missing(&self, events: &FrameHeader, found: &str) -> WalkError {
        WalkError::NoCommands {
            path: self.walk.path.clone(),
            index: events.index,
            found: found.to_owned(),
        }
    }
}
