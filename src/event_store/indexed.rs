//! The command log of a cluster: frames are found by their index, whether committed or not, and an
//! uncommitted end can be removed. Indexes have no gaps.
//!
//! This module does not decide what to commit or to remove.

use std::cell::Cell;
use std::collections::VecDeque;
use std::path::Path;
use std::sync::OnceLock;

use rialto_protocol::types::{
    FRAME_HEADER_BYTES, FrameChain, FrameHeader, LINE_BYTES, Line, Position, SEGMENT_HEADER_BYTES,
};

use crate::log::loading::Pages;
use crate::log::{LogSegment, checked_header};
use crate::{Durability, Frame, Options, Reader, Recovered, StoreError, Writer};

/// The writer of a log that can be read by index.
#[derive(Debug)]
pub struct IndexedWriter {
    writer: Writer,
    starts: FrameStarts,
    /// The last headers. Raft cannot go on without them, so they do not depend on the disk.
    recent: VecDeque<FrameHeader>,
    /// The index and the position of the frame that was last found by reading headers. A follower
    /// that lags asks for the next one.
    found: Cell<(u64, Position)>,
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
        let mut found: Vec<Position> = Vec::new();
        let (writer, recovered) = Writer::open_watched(directory, options, &mut |start, all| {
            // If the walk from a landmark fails, a second walk covers the whole log.
            if found.last().is_some_and(|last| *last >= start) {
                found.clear();
            }
            found.push(start);
            progress(start, all);
        })?;
        let mut starts = FrameStarts::after(&writer.log.beginning());
        // The walk also reads a frame after the last valid index, which is not in the log.
        let frames = usize::try_from(recovered.frames).expect("a 64-bit machine");
        found.truncate(frames);
        let log = &writer.log;
        let begins = log.segment_number(log.beginning().end);
        let first = found.first().map_or(begins, |first| log.segment_number(*first));
        if first > begins {
            // The walk skipped these segments, which are committed. Only their first frames are
            // recorded.
            let header = |number| log.first_header(number).expect("a landmark follows the segment");
            for number in begins..first {
                let FrameHeader { index, start, .. } = header(number);
                starts.pass_over(index, start);
            }
            starts.last = header(first).index - 1;
        }
        for start in &found {
            starts.note(*start);
        }
        assert_eq!(starts.last, recovered.chain.index, "a log of frames without gaps");
        let (last, found) = (found.iter().rev().take(RECENT_MAX), Cell::new((0, Position::FIRST)));
        let recent = VecDeque::with_capacity(RECENT_MAX);
        let mut log = Self { writer, starts, recent, found, segments: Vec::new() };
        log.make_room_for_segments();
        let last: Vec<_> = last.map_while(|start| log.header_at(*start).copied()).collect();
        log.recent.extend(last.into_iter().rev());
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
        let (header, hash) = (self.header(index)?, self.header(index + 1)?.previous_hash);
        Some(FrameChain { hash, ..Frame { header, payload: &[] }.chain(beginning.segment_bytes) })
    }

    /// The frame with this index, if the log has it undamaged.
    #[must_use]
    pub fn frame(&self, index: u64) -> Option<Frame<'_>> {
        let header @ &FrameHeader { start, .. } = self.header(index)?;
        let lines = header.payload_bytes as usize / LINE_BYTES;
        let first = start.plus(FRAME_HEADER_BYTES as u64);
        let payload = self.writer.written(self.load(start, header.frame_bytes())?, first, lines)?;
        // Later frames were checked just now, when they arrived or the log was opened.
        if start < self.writer.committed() {
            header.check_payload(payload).inspect_err(|_| self.report(start)).ok()?;
        }
        Some(Frame { header, payload })
    }

    /// The header of the frame with this index, if the log has it.
    #[must_use]
    pub fn header(&self, index: u64) -> Option<&FrameHeader> {
        let from_end = self.starts.last.checked_sub(index).filter(|_| index > self.starts.base)?;
        let recent = self.recent.len().checked_sub(usize::try_from(from_end).ok()? + 1);
        recent.map(|at| &self.recent[at]).or_else(|| self.header_at(self.start_of(index)?))
    }

    /// The index and the start of this frame or of one before it in its segment. Reads no frame.
    #[doc(hidden)]
    #[must_use]
    pub fn mark_before(&self, index: u64) -> Option<(u64, Position)> {
        self.starts.near(index).map(|(start, steps)| (index - steps, start))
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
            && header.start.plus(header.frame_bytes()) <= position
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
        self.starts.note(header.start);
        if self.recent.len() == RECENT_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back(*header);
        self.make_room_for_segments();
        Ok(())
    }

    /// Commits all frames up to this index, so that readers see them. A commit cannot be undone.
    ///
    /// # Panics
    /// If the log has no such frame.
    pub fn commit(&mut self, index: u64) {
        let header = self.header(index).expect("a frame that is committed is in the log");
        let end = header.start.plus(header.frame_bytes());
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
        let headers: Vec<_> = (last + 1..=self.starts.last).map(header).collect();
        self.writer.cut(to, &headers, durability == Durability::Disk)?;
        self.starts.truncate(last);
        self.recent.truncate(self.recent.len().saturating_sub(headers.len()));
        self.found.set((0, Position::FIRST));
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

    fn start_of(&self, index: u64) -> Option<Position> {
        let (mut start, mut steps) = self.starts.near(index)?;
        if steps == 0 {
            return Some(start);
        }
        let (found, at) = self.found.get();
        if let Some(fewer) = index.checked_sub(found).filter(|fewer| *fewer < steps) {
            (start, steps) = (at, fewer);
        }
        for _ in 0..steps {
            let header = self.header_at(start)?;
            start = self.writer.log.next_start(start.plus(header.frame_bytes()));
        }
        self.found.set((index, start));
        Some(start)
    }

    fn header_at(&self, start: Position) -> Option<&FrameHeader> {
        let line = self.writer.written(self.load(start, FRAME_HEADER_BYTES as u64)?, start, 1);
        checked_header(line, start).inspect_err(|_| self.report(start)).ok()
    }

    fn report(&self, damaged: Position) {
        self.writer.log.report(damaged).send(self.writer.log.memory.directory());
    }

    /// The segment with `bytes` bytes from `start` on, if the disk can read them.
    fn load(&self, start: Position, bytes: u64) -> Option<&LogSegment> {
        let is_recent = start.plus(RECENT_BYTES) >= self.writer.committed();
        let pages = if is_recent { Pages::Recent } else { Pages::Old };
        let segment = self.segment(start)?;
        let loaded = segment.load(&self.writer.log, start, bytes, pages);
        loaded.inspect_err(|_| self.report(start)).ok().map(|()| segment)
    }

    /// The segment that contains `at`. If it cannot be mapped, its frames cannot be found.
    fn segment(&self, at: Position) -> Option<&LogSegment> {
        let log = &self.writer.log;
        let number = log.segment_number(at);
        let cell = self.segments.get(usize::try_from(number).ok()?)?;
        if cell.get().is_none() {
            let memory = log.memory.segment(number).inspect_err(|_| self.report(at)).ok()?;
            let _ = cell.set(log.segment_of(memory));
        }
        cell.get()
    }

    /// Called when a new segment begins. Unmaps all but the last two segments, so that their files
    /// can be reused, and drops the frame starts of retired segments.
    fn make_room_for_segments(&mut self) {
        let last = self.writer.log.segment_number(self.chain().end);
        let room = usize::try_from(last).expect("a 64-bit machine") + 1;
        if self.segments.len() < room {
            self.segments.resize_with(room, OnceLock::new);
            let old = room.saturating_sub(2);
            self.segments[..old].iter_mut().for_each(|segment| drop(segment.take()));
            self.starts.forget(self.writer.log.beginning().index);
        }
    }
}

/// The positions of frames: of some, including the first frame of each segment.
#[derive(Debug)]
struct FrameStarts {
    segment_bytes: u64,
    /// The index before the first frame.
    base: u64,
    last: u64,
    /// Number of frames between two marks.
    spacing: u64,
    /// Marked frames: their index and their position.
    marks: VecDeque<(u64, Position)>,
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
/// Frames from this far before the commit position on are read without a system call. Only a host
/// that catches up asks for older ones, and no commit waits for those.
const RECENT_BYTES: u64 = 128 << 10;

impl FrameStarts {
    fn after(beginning: &FrameChain) -> Self {
        let &FrameChain { segment_bytes, index: base, .. } = beginning;
        // Growth would copy them during an append. Pages take memory only once they are written.
        let marks = VecDeque::with_capacity(MARKS_MAX + 1);
        Self { segment_bytes, base, last: base, spacing: SPACING, marks }
    }

    /// Marks the first frame of a segment whose other frames were not read.
    fn pass_over(&mut self, index: u64, start: Position) {
        self.marks.push_back((index, start));
    }

    fn note(&mut self, start: Position) {
        self.last += 1;
        let is_due = self.marks.back().is_none_or(|mark| self.last >= mark.0 + self.spacing);
        if is_due || begins_segment(start, self.segment_bytes) {
            self.marks.push_back((self.last, start));
            self.thin_out(MARKS_MAX);
        }
    }

    /// If there are more than `most` marks, drops every other one. Then more headers must be read
    /// to find a frame.
    fn thin_out(&mut self, most: usize) {
        if self.marks.len() > most && self.spacing < MARKS_MAX as u64 {
            self.spacing *= 2;
            let (mut keep, segment_bytes) = (false, self.segment_bytes);
            self.marks.retain(|(_, start)| {
                keep = !keep;
                keep || begins_segment(*start, segment_bytes)
            });
        }
    }

    fn truncate(&mut self, last: u64) {
        self.last = last;
        while self.marks.back().is_some_and(|mark| mark.0 > last) {
            self.marks.pop_back();
        }
    }

    /// Drops the frames up to this index, which is the last one of a retired segment.
    fn forget(&mut self, base: u64) {
        self.base = self.base.max(base);
        while self.marks.front().is_some_and(|mark| mark.0 <= base) {
            self.marks.pop_front();
        }
    }

    /// A known frame at or before the one with this index, in the same segment, and the distance in
    /// frames.
    fn near(&self, index: u64) -> Option<(Position, u64)> {
        if index <= self.base || index > self.last {
            return None;
        }
        let after = self.marks.partition_point(|mark| mark.0 <= index);
        let (marked, start) = *self.marks.get(after.checked_sub(1)?)?;
        Some((start, index - marked))
    }

    /// The index before the last marked frame that starts before `position`.
    fn marked_before(&self, position: Position) -> u64 {
        let after = self.marks.partition_point(|mark| mark.1 < position);
        after.checked_sub(1).map_or(self.base, |place| self.marks[place].0 - 1)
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
            let (near, steps) = starts.near(index).unwrap();
            assert_eq!(near, start(index - steps), "of {index}");
            assert_eq!(near.0 / SEGMENT, start(index).0 / SEGMENT, "{index} is in its segment");
            assert!(steps < spacing);
        }
    }

    fn starts(last: u64) -> FrameStarts {
        let mut starts = FrameStarts::after(&FrameChain::empty(SEGMENT));
        (1..=last).for_each(|index| starts.note(start(index)));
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
        starts.note(start(1));
        check(&starts, 0, 1, SPACING);
        assert_eq!(starts.marked_before(start(1)), 0);
    }

    #[test]
    fn retired_frames_are_dropped_and_the_others_still_found() {
        let mut starts = starts(30_000);
        starts.forget(16_000);
        check(&starts, 16_000, 30_000, SPACING);
        assert_eq!(starts.marks.front(), Some(&(16_001, start(16_001))));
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
