//! A reader's place in a log, to be stored with what it has derived from the log.
//!
//! Sequence numbers repeat after a restore. The chain hash covers all frames before it, so it
//! tells whether a log has the same history.

use std::fmt;
use std::str::FromStr;

use rialto_protocol::types::{Nanos, Position, chain_hash};
use serde::{Deserialize, Serialize};

use crate::{Frame, Reader, StoreError};

/// The last frame that a reader has taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    /// Where the frame starts.
    pub frame: Position,
    /// The last record up to the frame's end.
    pub sequence: u64,
    /// The chain hash after the frame.
    pub hash: u64,
}

/// Where a cursor is in a log. Exhaustive, so that no program can ignore a case.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a program has only a few")]
pub enum Place {
    /// The log has the same history. The reader is at the cursor: its next frame is new.
    Found(Reader),
    /// The log begins after the cursor, with the record `first`.
    Retired {
        /// The sequence of the log's first record.
        first: u64,
    },
    /// The log ends before the cursor. It may still be catching up: see [`Cursor::find_as_of`].
    Shorter,
    /// The log has another history: it was restored, or is of another exchange.
    Diverged,
}

impl Cursor {
    /// The cursor after this frame.
    #[must_use]
    pub fn after(frame: &Frame<'_>) -> Self {
        let &Frame { header, payload } = frame;
        let sequence = (header.first_sequence + u64::from(header.count)).saturating_sub(1);
        Self { frame: header.start, sequence, hash: chain_hash(header, payload) }
    }

    /// The cursor of a reader, after the last frame that it has returned; `None` at the beginning
    /// of the log. Reads the frame headers in some 16 KiB of log, and one frame.
    ///
    /// # Errors
    /// As [`Reader::frame_containing`].
    pub fn of(reader: &Reader) -> Result<Option<Self>, StoreError> {
        Ok(reader.clone().frame_before(reader.position())?.as_ref().map(Self::after))
    }

    /// Looks for this cursor in the log of which `log` is a reader.
    ///
    /// # Errors
    /// The log cannot be read.
    pub fn find(&self, log: &Reader) -> Result<Place, StoreError> {
        let mut reader = log.clone();
        let found = reader.seek(self.frame).and_then(|()| {
            let frame = reader.next_frame()?;
            Ok(frame.as_ref().map(Self::after))
        });
        match found {
            Ok(Some(found)) if (found.frame, found.hash) == (self.frame, self.hash) => {
                Ok(Place::Found(reader))
            }
            Ok(Some(_)) => Ok(Place::Diverged),
            Ok(None) | Err(StoreError::NotCommitted { .. }) => Ok(Place::Shorter),
            Err(StoreError::Retired { .. }) => {
                let beginning = reader.beginning();
                if beginning.hash == self.hash {
                    reader.seek_to_sequence(beginning.next_sequence)?;
                    Ok(Place::Found(reader))
                } else if beginning.next_sequence <= self.sequence {
                    Ok(Place::Diverged)
                } else {
                    Ok(Place::Retired { first: beginning.next_sequence })
                }
            }
            Err(error) => Err(error),
        }
    }

    /// As [`Cursor::find`], for a cursor whose frame has the log time `time` or an earlier one.
    ///
    /// Log time rises with every frame. So a log that has passed `time` without reaching the cursor
    /// has diverged, and any other shorter log may only be catching up, however long that takes.
    ///
    /// # Errors
    /// The log cannot be read.
    pub fn find_as_of(&self, time: Nanos, log: &Reader) -> Result<Place, StoreError> {
        // Taken first, because a log that is catching up may pass the cursor in between.
        let end = log.committed();
        let place = self.find(log)?;
        if !matches!(place, Place::Shorter) {
            return Ok(place);
        }
        let newest = log.clone().frame_before(end)?.map(|frame| frame.header.time);
        Ok(if newest > Some(time) { Place::Diverged } else { Place::Shorter })
    }
}

/// Three numbers of 16 hexadecimal digits. The length is fixed, so that a file can be overwritten
/// in place.
impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x} {:016x} {:016x}", self.frame.0, self.sequence, self.hash)
    }
}

impl FromStr for Cursor {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let number = |word: &str| u64::from_str_radix(word, 16).ok().filter(|_| word.len() == 16);
        match text.split_ascii_whitespace().map(number).collect::<Vec<_>>()[..] {
            [Some(frame), Some(sequence), Some(hash)] => {
                Ok(Self { frame: Position(frame), sequence, hash })
            }
            _ => Err("a cursor is three numbers of 16 hexadecimal digits"),
        }
    }
}
