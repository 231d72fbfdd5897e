//! Keeps readers from touching a mapped page that the disk cannot read.
//!
//! Such a page counts as [`Damage::Short`]: the readable part of the file ends there.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use rialto_protocol::types::{
    FRAME_BYTES_MAX, FRAME_HEADER_BYTES, FrameHeader, LINE_BYTES, Line, Position,
};
use rialto_runtime::sys::disk::sectors::BLOCK_BYTES;
use rialto_runtime::sys::log_memory::Segment;
use zerocopy::FromBytes as _;

use crate::log::{Log, LogSegment, checked_header, payload_lines, payload_start};
use crate::{Damage, Frame};

/// One system call loads pages up to the next multiple of this.
const STEP_BYTES: u64 = 64 << 10;

/// The positions that a reader has loaded last. They are atomic only so that readers are `Sync`.
#[derive(Debug, Default)]
pub(crate) struct Loaded {
    start: AtomicU64,
    end: AtomicU64,
}

impl Clone for Loaded {
    /// The clone may be used much later, when the pages have left the page cache.
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl LogSegment {
    /// Makes sure that `bytes` bytes from `start` on can be read, as far as the file has them.
    ///
    /// # Errors
    /// The disk cannot read them.
    #[inline]
    pub(crate) fn load(&self, log: &Log, start: Position, bytes: u64) -> Result<(), Damage> {
        let wanted = start..start.plus(bytes);
        if self.memory.is_resident() || self.has_loaded(&wanted) {
            return Ok(());
        }
        // The pages after the commit position are the writer's.
        let limit = log.memory.committed().unwrap_or(Position(u64::MAX)).max(wanted.end);
        let end = Position(wanted.end.0.next_multiple_of(STEP_BYTES)).min(limit);
        let end = self.memory.first_unreadable(start..end).unwrap_or(end);
        self.loaded.start.store(start.0, Relaxed);
        self.loaded.end.store(end.0, Relaxed);
        if end < wanted.end { Err(Damage::Short) } else { Ok(()) }
    }

    fn has_loaded(&self, wanted: &Range<Position>) -> bool {
        self.loaded.start.load(Relaxed) <= wanted.start.0
            && wanted.end.0 <= self.loaded.end.load(Relaxed)
    }

    /// Loads the frame header at `start`, and checks its checksum and position.
    ///
    /// # Errors
    /// The damage of the header.
    #[inline]
    pub(crate) fn header(&self, log: &Log, start: Position) -> Result<&FrameHeader, Damage> {
        self.load(log, start, FRAME_HEADER_BYTES as u64)?;
        checked_header(self.memory.lines(start, 1), start)
    }

    /// The committed frame at `start`, which this process has just written: its pages are in
    /// memory, and it needs no checksum. `None` if it is evidently no frame.
    #[inline]
    pub(crate) fn unchecked_frame(&self, start: Position) -> Option<Frame<'_>> {
        let line = Line::bytes(self.memory.lines(start, 1)?);
        let header = FrameHeader::ref_from_bytes(line).ok()?;
        let payload = self.memory.lines(payload_start(start), payload_lines(header))?;
        (header.start == start).then_some(Frame { header, payload })
    }

    /// Loads the payload of a frame in this segment. Its checksum is not checked.
    ///
    /// # Errors
    /// [`Damage::Short`] if the readable or the committed part of the segment ends before the end
    /// of the payload.
    #[inline]
    pub(crate) fn payload(&self, log: &Log, header: &FrameHeader) -> Result<&[Line], Damage> {
        self.load(log, header.start, header.frame_bytes())?;
        self.memory.lines(payload_start(header.start), payload_lines(header)).ok_or(Damage::Short)
    }
}

/// The position after the block that contains `at`.
pub(crate) const fn next_block(at: Position) -> Position {
    Position((at.0 + 1).next_multiple_of(BLOCK_BYTES))
}

/// The positions of `segment` from `from` on that may have bytes of a frame. A copy of the file may
/// have a hole in place of the zeroes at a frame's end.
pub(crate) fn written_from(segment: &Segment, from: Position) -> Range<Position> {
    from..segment.written_end().plus(FRAME_BYTES_MAX)
}

/// A position in each block of `range` that the disk cannot read.
pub(crate) fn unreadable_blocks(segment: &Segment, range: &Range<Position>) -> Vec<Position> {
    let first_from = |from| segment.first_unreadable(from..range.end);
    std::iter::successors(first_from(range.start), |last| first_from(next_block(*last))).collect()
}

/// The lines of a frozen log's segment in `range`, around the `unreadable` blocks, which are those
/// of [`unreadable_blocks`]. Each run of lines comes with its position.
pub(crate) fn readable_runs<'a>(
    segment: &'a Segment,
    range: &Range<Position>,
    unreadable: &[Position],
) -> Vec<(Position, &'a [Line])> {
    let starts = std::iter::once(range.start).chain(unreadable.iter().copied().map(next_block));
    let ends = unreadable.iter().chain([&range.end]);
    let run = |(start, end): (Position, &Position)| {
        let count = usize::try_from(end.0.saturating_sub(start.0)).expect("64 bits") / LINE_BYTES;
        let lines = segment.lines_from(start);
        (start, &lines[..count.min(lines.len())])
    };
    starts.zip(ends).map(run).collect()
}
