//! Lets another thread of the writer's process copy lines that are appended, but not committed.

use std::io;
use std::sync::{Arc, PoisonError};

use rialto_protocol::types::{LINE_BYTES, Line, Position};

use super::{LogMemory, LogWriter, to_usize};

/// Copies the lines before the append position of a log.
#[derive(Debug)]
pub struct AppendedLines {
    log: Arc<LogMemory>,
}

impl LogWriter {
    /// A handle with which another thread copies what this writer appends.
    #[must_use]
    pub fn appended_lines(&self) -> AppendedLines {
        AppendedLines { log: Arc::clone(&self.log) }
    }
}

impl AppendedLines {
    /// The append position.
    #[must_use]
    pub fn end(&self) -> Position {
        // Only a frozen log has none, and that has no writer.
        self.log.appended().unwrap_or(Position::FIRST)
    }

    /// Fills `lines` from position `at` on, across segments.
    ///
    /// # Errors
    /// A segment cannot be mapped.
    ///
    /// # Panics
    /// If the writer is gone, or the lines extend beyond the append position.
    pub fn copy(&self, mut at: Position, lines: &mut [Line]) -> io::Result<()> {
        let log = &self.log;
        let is_writer_gone = log.retraction.read().unwrap_or_else(PoisonError::into_inner);
        assert!(!*is_writer_gone, "another writer may have the log now");
        let mut rest = Line::bytes_mut(lines);
        let end = at.plus(rest.len() as u64);
        assert!(Some(end) <= log.appended(), "a copy up to {end}, beyond the append position");

        while !rest.is_empty() {
            let number = at.0 / log.segment_bytes;
            // Not kept for the next call, because an idle caller would keep it from being reused.
            let source = log.segment(number)?;
            let left_in_segment = to_usize((number + 1) * log.segment_bytes - at.0);
            let (target, after) = rest.split_at_mut(rest.len().min(left_in_segment));
            debug_assert!(target.len().is_multiple_of(LINE_BYTES));
            let offset = source.offset(at, target.len()).ok_or(io::ErrorKind::UnexpectedEof)?;
            let first = source.map.as_ptr().wrapping_add(offset);
            // The bytes lie before the append position, whose Acquire load follows their writes.
            // They do not change during the copy, because it holds the lock of rule 6.
            // SAFETY: `offset` is `Some`, so they are in the mapping, which `source` keeps. The
            // target is a slice of the caller, and so does not overlap them.
            unsafe { std::ptr::copy_nonoverlapping(first, target.as_mut_ptr(), target.len()) };
            at = at.plus(target.len() as u64);
            rest = after;
        }
        Ok(())
    }
}
