//! The command log of a cluster: frames are found by their index, whether committed or not, and an
//! uncommitted end can be removed. Indexes have no gaps.
//!
//! A header is found in one of three ways: among the last ones, which are kept in memory; at a
//! *mark*, the recorded position of every 64th frame; or by reading headers from the mark before.
//!
//! This module does not decide what to commit or to remove.

use std::cell::Cell;
use std::collections::VecDeque;
use std::path::Path;
use std::sync::OnceLock;

use rialto_protocol::types::{
    FRAME_HEADER_BYTES, FrameChain, FrameHeader, FrameSink as _, Line, Position,
    SEGMENT_HEADER_BYTES,
};

use crate::log::{Log, LogSegment, checked_header, frame_end, payload_lines, payload_start};
use crate::{
    Durability, Frame, HotPlace, Journal, JournalOptions, Options, Reader, Recovered, StoreError,
    Writer,
};

/// The writer of a log that can be read by index.
#[derive(Debug)]
pub struct IndexedWriter {
    writer: Writer,
    starts: FrameStarts,
    /// The last headers. Raft cannot go on without them, so they do not depend on the disk.
    recent: VecDeque<FrameHeader>,
    /// The frame that was last found by reading headers. A lagging follower asks for the next.
    last_found: Cell<Mark>,
    /// The mapped segments, by number. They are mapped on demand, and released when another segment
    /// begins.
    segments: Vec<OnceLock<LogSegment>>,
}

impl IndexedWriter {
    /// Opens the log in `directory` as [`Writer::open_watched`] does.
    ///
    /// # Errors
    /// As [`Writer::open`].
    ///
    /// # Panics
    /// If an index is missing, because the log is not a cluster's command log.
    pub fn open(
        directory: &Path,
        options: Options,
        progress: &mut dyn FnMut(Position, Position),
    ) -> Result<(Self, Recovered), StoreError> {
        // The starts of the frames that recovery checks.
        let mut checked: Vec<Position> = Vec::new();
        let (writer, recovered) =
            Writer::open_watched(directory, options, &mut |start, extent| {
                // If the walk from a landmark fails, a second walk covers the whole log.
                if checked.last().is_some_and(|last| *last >= start) {
                    checked.clear();
                }
                checked.push(start);
                progress(start, extent);
            })?;
        // The walk also reads a frame after the last valid index, which is not in the log.
        checked.truncate(usize::try_from(recovered.frames).expect("a 64-bit machine"));
        let starts = FrameStarts::recovered(&writer.log, &checked);
        assert_eq!(starts.last, recovered.chain.index, "a log of frames without gaps");

        let mut log = Self {
            writer,
            starts,
            recent: VecDeque::with_capacity(RECENT_MAX),
            last_found: Cell::new(Mark::NONE),
            segments: Vec::new(),
        };
        // `header_at` finds only segments for which there is room.
        log.make_room_for_segments();
        for &start in checked.iter().rev().take(RECENT_MAX) {
            let Some(&header) = log.header_at(start) else { break };
            log.recent.push_front(header);
        }
        Ok((log, recovered))
    }

    /// The end of the log.
    #[must_use]
    pub const fn chain(&self) -> &FrameChain {
        self.writer.chain()
    }

    /// The chain after the retired segments; empty if none were retired.
    #[must_use]
    pub fn beginning(&self) -> FrameChain {
        self.writer.log.beginning()
    }

    /// The chain up to the frame with this index, if the log has the frame or begins after it.
    #[must_use]
    pub fn chain_at(&self, index: u64) -> Option<FrameChain> {
        let beginning = self.beginning();
        if index == beginning.index {
            return Some(beginning);
        }
        if index == self.chain().index {
            return Some(*self.chain());
        }
        let header = self.header(index)?;
        // The next header has this frame's chain hash, so the payload need not be read.
        let hash = self.header(index + 1)?.previous_hash;
        Some(FrameChain { hash, ..Frame { header, payload: &[] }.chain(beginning.segment_bytes) })
    }

    /// The frame with this index, if the log has it undamaged.
    #[must_use]
    pub fn frame(&self, index: u64) -> Option<Frame<'_>> {
        let header = self.header(index)?;
        let start = header.start;
        let segment = self.load(start, header.frame_bytes())?;
        let payload = self.writer.written(segment, payload_start(start), payload_lines(header))?;
        // Uncommitted frames were checked just now, when they arrived or the log was opened.
        if start < self.writer.committed() {
            self.report_if_damaged(start, header.check_payload(payload))?;
        }
        Some(Frame { header, payload })
    }

    /// The header of the frame with this index, if the log has it.
    #[must_use]
    pub fn header(&self, index: u64) -> Option<&FrameHeader> {
        if !self.starts.contains(index) {
            return None;
        }
        let from_end = usize::try_from(self.starts.last - index).ok()?;
        match self.recent.len().checked_sub(from_end + 1) {
            Some(place) => Some(&self.recent[place]),
            None => self.header_at(self.start_of(index)?),
        }
    }

    /// The index and the start of this frame or of one before it in its segment. Reads no frame.
    #[must_use]
    pub fn mark_before(&self, index: u64) -> Option<(u64, Position)> {
        self.starts.near(index).map(|mark| (mark.index, mark.start))
    }

    /// The index of the last committed frame.
    #[must_use]
    pub fn committed(&self) -> u64 {
        self.last_before(self.writer.committed())
    }

    /// The index of the last frame that ends at or before `position`.
    #[must_use]
    pub fn last_before(&self, position: Position) -> u64 {
        let mut index = self.starts.marked_before(position);
        while let Some(header) = self.header(index + 1)
            && frame_end(header) <= position
        {
            index += 1;
        }
        index
    }

    /// Appends a frame, as [`Writer::append`].
    ///
    /// # Errors
    /// As [`Writer::append`].
    ///
    /// # Panics
    /// If the frame does not continue the log, or leaves out an index.
    pub fn append(&mut self, header: &FrameHeader, payload: &[Line]) -> Result<(), StoreError> {
        assert_eq!(header.index, self.starts.last + 1, "a frame after a gap");
        self.writer.append(header, payload)?;
        self.note_appended(header);
        Ok(())
    }

    /// As [`IndexedWriter::append`], for a frame that the caller has sealed. `chain` is the chain
    /// after it, so the frame is not hashed again.
    ///
    /// # Errors
    /// As [`Writer::append`].
    ///
    /// # Panics
    /// As [`IndexedWriter::append`].
    pub fn append_sealed(
        &mut self,
        header: &FrameHeader,
        payload: &[Line],
        chain: &FrameChain,
    ) -> Result<(), StoreError> {
        assert_eq!(header.index, self.starts.last + 1, "a frame after a gap");
        self.writer.sealed(header, payload, chain)?;
        self.note_appended(header);
        Ok(())
    }

    fn note_appended(&mut self, header: &FrameHeader) {
        self.starts.count_frame(header.start);
        if self.recent.len() == RECENT_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back(*header);
        self.make_room_for_segments();
    }

    /// Commits all frames up to this index, so that readers see them. A commit cannot be undone.
    ///
    /// # Panics
    /// If the log has no such frame.
    pub fn commit(&mut self, index: u64) {
        let header = self.header(index).expect("a frame that is committed is in the log");
        let end = frame_end(header);
        if end > self.writer.committed() {
            self.writer.commit(end);
        }
    }

    /// Removes all frames after index `last`.
    ///
    /// # Errors
    /// An error of the operating system. This writer can then no longer be used.
    ///
    /// # Panics
    /// If one of these frames is committed.
    pub fn cut(&mut self, last: u64, durability: Durability) -> Result<(), StoreError> {
        let to = self.chain_at(last).expect("what stays is in the log");
        let header = |index| *self.header(index).expect("what goes is in the log");
        let removed: Vec<_> = (last + 1..=self.starts.last).map(header).collect();
        self.writer.cut(to, &removed, durability)?;
        self.starts.truncate(last);
        self.recent.truncate(self.recent.len().saturating_sub(removed.len()));
        self.last_found.set(Mark::NONE);
        Ok(())
    }

    /// As [`Writer::sync`].
    ///
    /// # Errors
    /// As [`Writer::sync`].
    pub fn sync(&mut self) -> Result<(), StoreError> {
        self.writer.sync()
    }

    /// A reader in this process, positioned before the first frame.
    #[must_use]
    pub fn reader(&self) -> Reader {
        self.writer.reader()
    }

    /// The underlying writer.
    #[must_use]
    pub const fn writer(&self) -> &Writer {
        &self.writer
    }

    /// The underlying writer, for opening its journal.
    pub(crate) const fn writer_mut(&mut self) -> &mut Writer {
        &mut self.writer
    }

    /// As [`Writer::use_hot_segments`].
    ///
    /// # Errors
    /// As there.
    pub fn use_hot_segments(&mut self, place: &HotPlace) -> Result<(), StoreError> {
        self.segments.fill_with(OnceLock::new);
        self.writer.use_hot_segments(place)
    }

    /// Opens the log's journal, as [`Journal::open`].
    ///
    /// # Errors
    /// As [`Journal::open`].
    pub fn open_journal(&mut self, options: JournalOptions) -> Result<Journal, StoreError> {
        Journal::open(self.writer_mut(), options)
    }

    /// Finds a frame by reading the headers from the nearest known frame before it.
    fn start_of(&self, index: u64) -> Option<Position> {
        let mut known = self.starts.near(index)?;
        if known.index == index {
            return Some(known.start);
        }
        let last_found = self.last_found.get();
        if known.index < last_found.index && last_found.index <= index {
            known = last_found;
        }
        let mut start = known.start;
        for _ in known.index..index {
            let header = self.header_at(start)?;
            start = self.writer.log.next_start(frame_end(header));
        }
        self.last_found.set(Mark { index, start });
        Some(start)
    }

    fn header_at(&self, start: Position) -> Option<&FrameHeader> {
        let segment = self.load(start, FRAME_HEADER_BYTES as u64)?;
        let line = self.writer.written(segment, start, 1);
        self.report_if_damaged(start, checked_header(line, start))
    }

    /// Returns the value of a read at `at`. If the read has failed, asks the node for a repair,
    /// without waiting for it.
    fn report_if_damaged<T, E>(&self, at: Position, read: Result<T, E>) -> Option<T> {
        if read.is_err() {
            let log = &self.writer.log;
            log.report(at).send(log.memory.directory());
        }
        read.ok()
    }

    /// The segment with `bytes` bytes from `start` on, if the disk can read them.
    fn load(&self, start: Position, bytes: u64) -> Option<&LogSegment> {
        let segment = self.segment(start)?;
        self.report_if_damaged(start, segment.load(&self.writer.log, start, bytes))?;
        Some(segment)
    }

    /// The segment that contains `at`. If it cannot be mapped, its frames cannot be found.
    fn segment(&self, at: Position) -> Option<&LogSegment> {
        let log = &self.writer.log;
        let number = log.segment_number(at);
        let cell = self.segments.get(usize::try_from(number).ok()?)?;
        if let Some(segment) = cell.get() {
            return Some(segment);
        }
        let memory = self.report_if_damaged(at, log.memory.segment(number))?;
        Some(cell.get_or_init(|| log.segment_of(memory)))
    }

    /// Does nothing unless a new segment has begun. Then unmaps all but the last two segments, so
    /// that their files can be reused, and drops the marks of retired segments.
    fn make_room_for_segments(&mut self) {
        let last = self.writer.log.segment_number(self.chain().end);
        let room = usize::try_from(last).expect("a 64-bit machine") + 1;
        if self.segments.len() < room {
            self.segments.resize_with(room, OnceLock::new);
            let old = room.saturating_sub(2);
            for segment in &mut self.segments[..old] {
                *segment = OnceLock::new();
            }
            self.starts.forget(self.writer.log.beginning().index);
        }
    }
}

/// A frame whose position is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Mark {
    index: u64,
    start: Position,
}

impl Mark {
    /// Before every frame, because indexes begin at 1.
    const NONE: Self = Self { index: 0, start: Position::FIRST };
}

/// A sparse index of the log. The first frame of each segment always has a mark.
#[derive(Debug)]
struct FrameStarts {
    segment_bytes: u64,
    /// The index before the first frame.
    base: u64,
    /// The index of the last frame.
    last: u64,
    /// Number of frames between two marks.
    spacing: u64,
    /// In the order of the log.
    marks: VecDeque<Mark>,
}

/// Number of frames between two marks, until there are too many marks. A mark takes 16 bytes, so
/// the 360 million frames of a day take 90 MB. Reading at most 63 headers from a mark takes
/// microseconds.
const SPACING: u64 = 64;
/// Maximum number of marks; beyond it, every other mark is dropped. 16 bytes each take 64 MiB, with
/// segments of ordinary size.
const MARKS_MAX: usize = 4 << 20;
/// Number of headers in memory: all that consensus reads without its read-ahead.
const RECENT_MAX: usize = 6_144;

impl FrameStarts {
    fn after(beginning: &FrameChain) -> Self {
        let &FrameChain { segment_bytes, index: base, .. } = beginning;
        // Growth would copy them during an append. Pages take memory only once they are written.
        let marks = VecDeque::with_capacity(MARKS_MAX + 1);
        Self { segment_bytes, base, last: base, spacing: SPACING, marks }
    }

    /// The marks of a log of which recovery has checked the frames that start at `checked`.
    fn recovered(log: &Log, checked: &[Position]) -> Self {
        let beginning = log.beginning();
        let mut starts = Self::after(&beginning);
        let first_kept = log.segment_number(beginning.end);
        let first_checked = checked.first().map_or(first_kept, |start| log.segment_number(*start));
        if first_checked > first_kept {
            // Recovery skipped these segments, which are committed. Only their first frames are
            // marked.
            let header = |number| log.first_header(number).expect("a landmark follows the segment");
            for number in first_kept..first_checked {
                let FrameHeader { index, start, .. } = header(number);
                starts.marks.push_back(Mark { index, start });
            }
            starts.last = header(first_checked).index - 1;
        }
        for &start in checked {
            starts.count_frame(start);
        }
        starts
    }

    /// Whether the log has the frame with this index.
    const fn contains(&self, index: u64) -> bool {
        self.base < index && index <= self.last
    }

    /// Counts the next frame, and marks it if a mark is due.
    fn count_frame(&mut self, start: Position) {
        self.last += 1;
        let is_due = self.marks.back().is_none_or(|mark| self.last >= mark.index + self.spacing);
        if is_due || begins_segment(start, self.segment_bytes) {
            self.marks.push_back(Mark { index: self.last, start });
            self.thin_out(MARKS_MAX);
        }
    }

    /// If there are more than `most` marks, drops every other one. Then more headers must be read
    /// to find a frame.
    fn thin_out(&mut self, most: usize) {
        if self.marks.len() > most && self.spacing < MARKS_MAX as u64 {
            self.spacing *= 2;
            let mut keep = false;
            self.marks.retain(|mark| {
                keep = !keep;
                keep || begins_segment(mark.start, self.segment_bytes)
            });
        }
    }

    /// Drops the frames after index `last`.
    fn truncate(&mut self, last: u64) {
        self.last = last;
        while self.marks.back().is_some_and(|mark| mark.index > last) {
            self.marks.pop_back();
        }
    }

    /// Drops the frames up to this index, which is the last one of a retired segment.
    fn forget(&mut self, base: u64) {
        self.base = self.base.max(base);
        while self.marks.front().is_some_and(|mark| mark.index <= base) {
            self.marks.pop_front();
        }
    }

    /// The last mark at or before the frame with this index. It is in the same segment.
    fn near(&self, index: u64) -> Option<Mark> {
        if !self.contains(index) {
            return None;
        }
        let after = self.marks.partition_point(|mark| mark.index <= index);
        self.marks.get(after.checked_sub(1)?).copied()
    }

    /// The index before the last marked frame that starts before `position`.
    fn marked_before(&self, position: Position) -> u64 {
        let after = self.marks.partition_point(|mark| mark.start < position);
        after.checked_sub(1).map_or(self.base, |place| self.marks[place].index - 1)
    }
}

const fn begins_segment(start: Position, segment_bytes: u64) -> bool {
    start.0 % segment_bytes == SEGMENT_HEADER_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEGMENT: u64 = 1 << 20;

    /// The position of the frame with this index, if each frame has a payload of one line and each
    /// segment has the same number of frames.
    fn start(index: u64) -> Position {
        let in_segment = 8_000;
        let (segment, place) = ((index - 1) / in_segment, (index - 1) % in_segment);
        Position(segment * SEGMENT + SEGMENT_HEADER_BYTES + place * 128)
    }

    fn check(starts: &FrameStarts, base: u64, last: u64, spacing: u64) {
        assert_eq!((starts.near(base), starts.near(last + 1)), (None, None));
        for index in base + 1..=last {
            let Mark { index: marked, start: near } = starts.near(index).unwrap();
            let steps = index - marked;
            assert_eq!(near, start(index - steps), "of {index}");
            assert_eq!(near.0 / SEGMENT, start(index).0 / SEGMENT, "{index} is in its segment");
            assert!(steps < spacing);
        }
    }

    fn starts(last: u64) -> FrameStarts {
        let mut starts = FrameStarts::after(&FrameChain::empty(SEGMENT));
        for index in 1..=last {
            starts.count_frame(start(index));
        }
        starts
    }

    #[test]
    fn a_start_is_known_or_near_a_mark_also_after_a_cut() {
        let last = RECENT_MAX as u64 + 16_000;
        let mut starts = starts(last);
        check(&starts, 0, last, SPACING);
        for last in [last - 1, 16_001, 16_000, 1, 0] {
            starts.truncate(last);
            check(&starts, 0, last, SPACING);
        }
        starts.count_frame(start(1));
        check(&starts, 0, 1, SPACING);
        assert_eq!(starts.marked_before(start(1)), 0);
    }

    #[test]
    fn retired_frames_are_dropped_and_the_others_still_found() {
        let mut starts = starts(30_000);
        starts.forget(16_000);
        check(&starts, 16_000, 30_000, SPACING);
        assert_eq!(starts.marks.front(), Some(&Mark { index: 16_001, start: start(16_001) }));
        starts.forget(8_000);
        check(&starts, 16_000, 30_000, SPACING);
    }

    #[test]
    fn every_other_mark_is_dropped_if_there_are_too_many() {
        let mut starts = starts(30_000);
        for (times, spacing) in [(1, 2 * SPACING), (2, 4 * SPACING)] {
            let before = starts.marks.len();
            starts.thin_out(before - 1);
            assert!(starts.marks.len() <= before / 2 + 4, "{times}");
            // A mark next to the beginning of a segment may be nearer.
            check(&starts, 0, 30_000, 2 * spacing);
        }
        starts.thin_out(usize::MAX);
        assert_eq!(starts.spacing, 4 * SPACING);
    }
}
