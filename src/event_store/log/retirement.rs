//! Retires the oldest segments of a log.
//!
//! The caller decides which records are no longer needed, because it knows the archive and the
//! snapshots. Later segments, and segments that are being read, are never touched.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rialto_protocol::types::{
    FRAME_BYTES_MAX, FrameChain, FrameError, FrameHeader, LINE_BYTES, Nanos, Position,
    SEGMENT_HEADER_BYTES, chain_hash,
};
use rialto_runtime::sys::log_memory::SPARE_FILE;

use crate::log::beginning;
use crate::log::loading::next_block;
use crate::log::{Log, LogSegment, segment_numbers};
use crate::reader::{frame_at, hold};
use crate::{Damage, Frame, Reader, StoreError};

/// A handle to release the oldest segments of a log that is being written.
///
/// Released segments are retired when the log next enters a segment, by a thread of its
/// writer. A new segment reuses the file of a retired one, if no process reads it.
#[derive(Clone, Debug, Default)]
pub struct Retirement(Arc<AtomicU64>);

impl Retirement {
    /// Releases all segments that end at or before `position`. This part must be durable, and no
    /// start may need it. A release cannot be revoked.
    pub fn below(&self, position: Position) {
        self.0.fetch_max(position.0, Ordering::Relaxed);
    }

    pub(crate) fn position(&self) -> Position {
        Position(self.0.load(Ordering::Relaxed))
    }
}

/// The minimum part of a log that is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention {
    /// This many bytes before the commit position.
    pub bytes: u64,
    /// All frames that are not older than this.
    pub time: Nanos,
}

impl Retention {
    /// The position before which the log of `reader` need not be kept at time `now`, as far as
    /// these limits decide. It is the beginning of a segment.
    ///
    /// # Errors
    /// As [`Reader::next_frame`].
    pub fn below(&self, reader: &mut Reader, now: Nanos) -> Result<Position, StoreError> {
        let oldest = now.since(self.time);
        let kept = reader.first_segment_where(|header| header.time >= oldest)?;
        // The previous segment may end with frames that must be kept.
        let by_time = kept.saturating_sub(1) * reader.segment_bytes();
        let by_bytes = reader.committed().0.saturating_sub(self.bytes);
        let below = by_time.min(by_bytes);
        Ok(Position(below - below % reader.segment_bytes()))
    }
}

/// Retires the segments of a log in use that end at or before `below`. Removes their files, except
/// for one that the next segment may reuse.
///
/// # Errors
/// [`StoreError::Unreadable`] if the log is damaged at its new beginning, or an error of the
/// operating system. Then no further segment is retired.
pub(crate) fn retire(log: &Log, below: Position) -> Result<(), StoreError> {
    let committed = log.committed().min(log.memory.durable().unwrap_or(Position(u64::MAX)));
    if committed <= log.beginning().end {
        return Ok(());
    }
    // The log keeps at least the segment of its last durable frame.
    let first = log.segment_number(below.min(Position(committed.0 - 1)));
    let segment_bytes = log.memory.segment_bytes();
    if first * segment_bytes <= log.beginning().end.0 {
        return Ok(());
    }
    let chain = chain_before(log, first)?;
    log.sync_file(first)?;
    beginning::store(log.memory.directory(), &chain)?;
    log.begin_after(chain);
    discard(log)
}

/// Removes retired segments that remained because a process died while it retired them. The record
/// of the log's beginning may be only in memory, so it is written again first.
///
/// # Errors
/// An error of the operating system.
pub(crate) fn discard_left(log: &Log) -> Result<(), StoreError> {
    let beginning = log.beginning();
    let directory = log.memory.directory();
    let first = segment_numbers(directory)?.first().copied();
    if first.is_some_and(|first| first < log.segment_number(beginning.end)) {
        beginning::store(directory, &beginning)?;
    }
    discard(log)
}

/// Removes the segments before the beginning of the log.
///
/// # Errors
/// An error of the operating system.
fn discard(log: &Log) -> Result<(), StoreError> {
    let first = log.segment_number(log.beginning().end);
    let spare = log.memory.directory().join(SPARE_FILE);
    for number in segment_numbers(log.memory.directory())? {
        if number >= first {
            break;
        }
        let path = log.segment_path(number);
        let discarded =
            if spare.exists() { fs::remove_file(&path) } else { fs::rename(&path, &spare) };
        discarded.map_err(StoreError::io("discard", &path))?;
    }
    log.index.forget_below(first);
    Ok(())
}

/// The chain at the start of segment `number`, checked against the segment's first frame. Of the
/// segment before, only the last frame must be sound.
pub(crate) fn chain_before(log: &Log, number: u64) -> Result<FrameChain, StoreError> {
    let segment_bytes = log.memory.segment_bytes();
    let boundary = Position(number * segment_bytes);
    let first = boundary.plus(SEGMENT_HEADER_BYTES);
    let mut held = None;
    let mut next_held = None;
    let last_line = Position(boundary.0 - LINE_BYTES as u64);
    let segment = hold(log, &mut held, last_line)?;
    let next = frame_at(log, hold(log, &mut next_held, first)?, first)?;
    loop {
        if let Some(last) = last_frame(log, segment, next.header) {
            return Ok(FrameChain { end: boundary, ..last.chain(segment_bytes) });
        }
        log.await_repair(last_line, Damage::Frame(FrameError::Chain))?;
    }
}

/// The frame of `segment` whose chain hash is in `next`, the first header of the next segment.
fn last_frame<'a>(log: &Log, segment: &'a LogSegment, next: &FrameHeader) -> Option<Frame<'a>> {
    // A frame starts only where the longest one fits, and the last one leaves less room than that.
    let latest = Position(next.start.0 - SEGMENT_HEADER_BYTES - FRAME_BYTES_MAX);
    let mut start = Position(latest.0 - FRAME_BYTES_MAX);
    while start <= latest {
        if segment.load(log, start, LINE_BYTES as u64).is_err() {
            start = next_block(start);
            continue;
        }
        if let Ok(header) = segment.header(log, start)
            && let Ok(payload) = segment.payload(log, header)
            && chain_hash(header, payload) == next.previous_hash
        {
            return Some(Frame { header, payload });
        }
        start = start.plus(LINE_BYTES as u64);
    }
    None
}
