//! Finds the end of a log. Checks all frames, or those after a snapshot if the earlier ones are
//! durable or were open since the machine's boot, and then examines the bytes after the last sound
//! frame.
//!
//! Only reads; the writer removes an unfinished end. Damage does not count as an unfinished write
//! if it lies before an acknowledged position, or if a later sound frame proves that the damaged
//! one was complete.

use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use rialto_protocol::types::{
    FRAME_BYTES_MAX, FRAME_PAYLOAD_LINES_MAX, FrameChain, FrameError, FrameHeader, LINE_BYTES,
    Line, Position, RECORD_LINES_MAX, SEGMENT_HEADER_BYTES,
};
use rialto_runtime::sys::disk::file;
use rialto_runtime::sys::disk::sectors::{Cached, is_unreadable};
use rialto_runtime::sys::log_memory::{LogMemory, segment_path};
use zerocopy::{FromBytes, transmute_ref};

use crate::log::beginning::was_retired;
use crate::log::loading::{next_block, readable_runs, unreadable_blocks, written_from};
use crate::log::segment::SegmentHeader;
use crate::log::{Log, LogSegment, SegmentError, exists, extent, format_of, segment_numbers};
use crate::reader::lock_to_read;
use crate::{Damage, JournaledEnd, LogKind, StoreError};

/// The state of a log when it was opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovered {
    /// Number of checked frames; 0 if the log is empty.
    pub frames: u64,
    /// Number of records in the whole log.
    pub records: u64,
    /// The removed rest of an unfinished write, if there was one.
    pub torn: Option<Torn>,
    /// The end of the log, where the next frame is appended.
    pub chain: FrameChain,
}

/// The end of a log that was not completely written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Torn {
    /// The segment in which it begins, or that of its first unreadable sector.
    pub path: PathBuf,
    /// The position at which its first frame would start.
    pub position: Position,
    /// Number of bytes in lines that are not blank, or unreadable.
    pub bytes: u64,
    /// Number of complete frames among them. A power loss can leave such frames, because pages
    /// reach the disk in any order.
    pub frames: u64,
    /// The file to which it was copied before it was removed; `None` if it had no complete frame,
    /// or was not [to be kept](crate::Options::keeps_torn).
    pub kept: Option<PathBuf>,
    /// The damage of its first frame.
    pub damage: Damage,
}

/// Bytes before a landmark that are always checked again: programs that follow the log go back this
/// far when its node starts.
pub const CHECKED_AGAIN_BYTES: u64 = 8 << 20;

/// The end of a frame up to which the log was sound when a snapshot was taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Landmark {
    /// The position after the frame.
    pub end: Position,
    /// The chain hash after the frame.
    pub hash: u64,
}

impl Landmark {
    /// The landmark at the end of `chain`.
    #[must_use]
    pub const fn of(chain: &FrameChain) -> Self {
        Self { end: chain.end, hash: chain.hash }
    }
}

/// Whether an event frame is so full that the events of its command frame may go on in the next.
#[must_use]
pub const fn may_continue(events: &FrameHeader) -> bool {
    events.payload_bytes as usize / LINE_BYTES + RECORD_LINES_MAX > FRAME_PAYLOAD_LINES_MAX
}

/// What is known about a log apart from its own bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Expectation {
    /// The log must reach this position.
    pub(crate) acknowledged: Position,
    /// Sound frames less than this many bytes after the first damage do not prove that the damaged
    /// frame was complete.
    pub(crate) unsynced: u64,
    /// The log ends before any frame with a higher index.
    pub(crate) last_index: u64,
    /// Frames far before it are skipped, if all segments begin correctly and the log matches it.
    pub(crate) landmark: Option<Landmark>,
}

impl Expectation {
    /// Nothing is known.
    pub(crate) const NONE: Self =
        Self { acknowledged: Position::FIRST, unsynced: 0, last_index: u64::MAX, landmark: None };
}

/// Checks a frozen log and finds its end. `see` gets each frame's header.
///
/// # Errors
/// [`StoreError::Damaged`] if the log ends before sound frames or before its acknowledged position,
/// or an error of the operating system.
pub(crate) fn recover(
    log: &Log,
    expectation: Expectation,
    see: &mut dyn FnMut(&FrameHeader),
) -> Result<Recovered, StoreError> {
    let Expectation { last_index, landmark, .. } = expectation;
    let from_there = landmark.and_then(|landmark| walk_past(log, landmark, last_index, see));
    let mut walk = from_there.unwrap_or_else(|| Walk { last_index, ..Walk::new(log) });
    let stopped = walk.walk_on(see)?;
    let torn = judge_end(&walk, stopped, expectation)?;
    if walk.frames == 0 && log.beginning().end > Position::FIRST {
        // The log has lost frames: retired segments always lie before a durable frame.
        return Err(walk.error(SegmentError::Damage(stopped)));
    }
    let Walk { frames, chain, .. } = walk;
    let records = chain.next_sequence - log.beginning().next_sequence;
    Ok(Recovered { frames, records, torn, chain })
}

/// Checks the frames from the beginning of a segment, at least [`CHECKED_AGAIN_BYTES`] before
/// `landmark`, up to `landmark`. Returns `None` if that is the first segment, or if the log does
/// not match the landmark; checking the whole log then finds the error.
fn walk_past<'a>(
    log: &'a Log,
    landmark: Landmark,
    last_index: u64,
    see: &mut dyn FnMut(&FrameHeader),
) -> Option<Walk<'a>> {
    let back = Position(landmark.end.0.checked_sub(CHECKED_AGAIN_BYTES)?);
    let chain = before_segment(log, log.segment_number(back))?;
    let mut walk = Walk { last_index, ..Walk::after(log, chain) };
    while walk.chain.end < landmark.end {
        see(&walk.step().ok()?);
    }
    (walk.chain.end == landmark.end && walk.chain.hash == landmark.hash).then_some(walk)
}

/// Finds the end of a frozen log whose readers check each frame that they read. If all segments
/// begin correctly, only the last one is checked; otherwise the whole log, to report the error.
/// `progress` gets the position of each frame and an upper bound for the last position.
///
/// # Errors
/// As [`recover`], except for damage in the segments before the last.
pub(crate) fn find_end(
    log: &Log,
    expectation: Expectation,
    progress: &mut dyn FnMut(Position, Position),
) -> Result<Position, StoreError> {
    let extent = extent(log)?;
    let mut see = |header: &FrameHeader| progress(header.start, extent);
    let last = log.segment_number(extent).checked_sub(1);
    if let Some(chain) = last.and_then(|last| before_segment(log, last)) {
        let mut walk = Walk::after(log, chain);
        let stopped = walk.walk_on(&mut see)?;
        if walk.frames > 0 {
            judge_end(&walk, stopped, expectation)?;
            return Ok(walk.chain.end);
        }
    }
    Ok(recover(log, expectation, &mut see)?.chain.end)
}

/// What the journal in `directory`, if there is one, says about a log whose page cache was lost.
///
/// # Errors
/// The segments are not the whole log, or an error of the operating system.
pub(crate) fn expectation_by_journal(directory: &Path) -> Result<Expectation, StoreError> {
    let Some(journaled) = JournaledEnd::read_if_open(directory)? else {
        return Ok(Expectation::NONE);
    };
    journaled.check_is_in_segments()?;
    Ok(Expectation { acknowledged: journaled.end(), unsynced: u64::MAX, ..Expectation::NONE })
}

/// The chain before segment `last`, as its first frame header tells it. `None` if it is the first
/// segment, or if a segment up to it does not begin correctly.
fn before_segment(log: &Log, last: u64) -> Option<FrameChain> {
    let segment_bytes = log.memory.segment_bytes();
    let first = log.segment_number(log.beginning().end);
    let mut header = None;
    for number in first + 1..=last {
        header = Some(log.first_header(number)?);
    }
    log.first_header(first)?;
    let header = header?;
    Some(FrameChain {
        segment_bytes,
        end: Position(last * segment_bytes),
        next_sequence: header.first_sequence,
        hash: header.previous_hash,
        index: header.index.saturating_sub(1),
        term: header.term,
        time: header.time,
    })
}

/// Decides whether a frozen log may end where `walk` was stopped by the damage `stopped`. Returns
/// the unfinished write there, if there is one.
///
/// # Errors
/// As [`recover`].
pub(crate) fn judge_end(
    walk: &Walk<'_>,
    stopped: Damage,
    expectation: Expectation,
) -> Result<Option<Torn>, StoreError> {
    let Expectation { acknowledged, unsynced, .. } = expectation;
    let chain = &walk.chain;
    let after = scan_after(walk.log, chain)?;
    let window = chain.next_start().0.saturating_add(unsynced);
    // An unreadable sector may hold acknowledged commands, unless their loss is accepted anyway.
    let hides_commands = stopped == Damage::Short
        && after.unreadable.is_some()
        && walk.log.kind == LogKind::Commands
        && unsynced != u64::MAX;
    let is_followed = after.farthest.is_some_and(|at| at.0 >= window);
    if is_followed || hides_commands || chain.end < acknowledged {
        return Err(walk.error(SegmentError::Damage(stopped)));
    }
    Ok((after.bytes > 0).then(|| Torn {
        damage: if after.unreadable.is_some() { Damage::Short } else { stopped },
        path: after.unreadable.unwrap_or_else(|| walk.path()),
        position: chain.next_start(),
        bytes: after.bytes,
        frames: after.frames,
        kept: None,
    }))
}

/// The end of the last sound frame of the stopped log in `directory`, whatever damage precedes it.
/// Only frames near or after `position` are read, so any result before that means only "earlier".
///
/// # Errors
/// There is no log, a writer has it open, or an error of the operating system.
pub fn sound_end(directory: &Path, position: Position) -> Result<Position, StoreError> {
    let (segment_bytes, kind) = format_of(directory)?;
    let log = Log::frozen(lock_to_read(directory)?, segment_bytes, kind)?;
    let beginning = log.beginning();
    let end = Position(position.0.saturating_sub(FRAME_BYTES_MAX)).max(beginning.end);
    Ok(scan_after(&log, &FrameChain { end, ..beginning })?.end.unwrap_or(beginning.end))
}

/// Checks a log that another process is writing, up to `committed`, an earlier commit position.
/// `see` gets each frame's header.
///
/// # Errors
/// [`StoreError::Damaged`] if the log ends before `committed`, or an error of the operating system.
pub(crate) fn check_committed(
    log: &Log,
    committed: Position,
    see: &mut dyn FnMut(&FrameHeader),
) -> Result<(), StoreError> {
    let mut walk = Walk::new(log);
    while walk.chain.end < committed {
        match walk.step() {
            Ok(header) => see(&header),
            Err(error) => return Err(walk.error(error)),
        }
    }
    Ok(())
}

/// Reads frames in order, and checks each of them completely.
pub(crate) struct Walk<'a> {
    log: &'a Log,
    segment: Option<(u64, LogSegment)>,
    last_index: u64,
    /// The chain after the last frame.
    pub(crate) chain: FrameChain,
    /// Number of frames read.
    pub(crate) frames: u64,
}

impl<'a> Walk<'a> {
    /// Starts at the beginning of the log.
    pub(crate) fn new(log: &'a Log) -> Self {
        Self::after(log, log.beginning())
    }

    /// Starts after the frames of `chain`, which are not checked.
    pub(crate) const fn after(log: &'a Log, chain: FrameChain) -> Self {
        Self { log, segment: None, last_index: u64::MAX, chain, frames: 0 }
    }

    /// Starts with the segment of `position` if the segments up to it begin correctly, and
    /// otherwise at the beginning of the log.
    pub(crate) fn from_segment_of(log: &'a Log, position: Position) -> Self {
        let chain = before_segment(log, log.segment_number(position));
        Self::after(log, chain.unwrap_or_else(|| log.beginning()))
    }

    /// Continues up to `end`, or returns the damage before it. `see` gets each frame's position.
    pub(crate) fn walk_to(
        &mut self,
        end: Position,
        see: &mut dyn FnMut(Position),
    ) -> Result<Option<Damage>, StoreError> {
        while self.chain.end < end {
            match self.step() {
                Ok(header) => see(header.start),
                Err(SegmentError::Damage(damage)) => return Ok(Some(damage)),
                Err(error) => return Err(self.error(error)),
            }
        }
        Ok(None)
    }

    /// Continues until a frame is damaged or missing, and returns that damage. `see` gets each
    /// frame's header.
    fn walk_on(&mut self, see: &mut dyn FnMut(&FrameHeader)) -> Result<Damage, StoreError> {
        loop {
            match self.step() {
                Ok(header) => see(&header),
                Err(SegmentError::Damage(damage)) => return Ok(damage),
                Err(error) => return Err(self.error(error)),
            }
        }
    }

    /// Reads the next frame, or returns why there is none.
    pub(crate) fn step(&mut self) -> Result<FrameHeader, SegmentError> {
        let start = self.chain.next_start();
        let number = self.log.segment_number(start);
        let segment = match self.segment.take() {
            Some((mapped, segment)) if mapped == number => segment,
            _ => self.log.segment(number)?,
        };
        let (_, segment) = self.segment.insert((number, segment));
        let header = segment.header(self.log, start).map_err(SegmentError::Damage)?;
        if header.index > self.last_index {
            return Err(SegmentError::Damage(Damage::BehindLast));
        }
        let payload = segment.payload(self.log, header).map_err(SegmentError::Damage)?;
        check(header, payload, &mut self.chain).map_err(|e| SegmentError::Damage(e.into()))?;
        segment.hints.record_start(start);
        self.frames += 1;
        Ok(*header)
    }

    /// The lines of the frame that the last step read, whose header is `header`.
    pub(crate) fn last_frame(&self, header: &FrameHeader) -> &[Line] {
        let lines = usize::try_from(header.frame_bytes()).expect("bounded") / LINE_BYTES;
        let (_, segment) = self.segment.as_ref().expect("a step was made");
        segment.memory.lines(header.start, lines).expect("the step checked them")
    }

    /// The error that says why there is no next frame.
    pub(crate) fn error(&self, error: SegmentError) -> StoreError {
        let path = self.path();
        let chain = &self.chain;
        if matches!(error, SegmentError::Damage(_)) {
            self.log.report(chain.next_start()).send(self.log.memory.directory());
        }
        match error {
            SegmentError::Io(error) => StoreError::io("map", &path)(error),
            SegmentError::Retired => self.log.retired(chain.next_start()),
            SegmentError::Damage(damage) => StoreError::Damaged {
                path,
                position: chain.next_start(),
                index: chain.index,
                sequence: chain.next_sequence,
                damage,
            },
        }
    }

    /// The segment in which the next frame should be.
    fn path(&self) -> PathBuf {
        self.log.segment_path(self.log.segment_number(self.chain.next_start()))
    }
}

fn check(header: &FrameHeader, payload: &[Line], chain: &mut FrameChain) -> Result<(), FrameError> {
    header.check_payload(payload)?;
    chain.follow(header, payload)
}

/// The bytes after the last sound frame.
#[derive(Default)]
struct Remains {
    /// Number of complete frames of this log.
    frames: u64,
    /// The position of the last completely written frame.
    farthest: Option<Position>,
    /// The end of the last complete frame of this log.
    end: Option<Position>,
    /// Number of bytes in lines that are not blank, or unreadable.
    bytes: u64,
    /// The first segment with an unreadable sector.
    unreadable: Option<PathBuf>,
}

/// Examines every line after the end of `chain`, in all segment files. Usually the lines are blank,
/// because segments are prepared ahead of time.
fn scan_after(log: &Log, chain: &FrameChain) -> Result<Remains, StoreError> {
    let mut after = Remains::default();
    // A file with a higher number than this does not adjoin the log.
    let mut expected = log.segment_number(chain.next_start()) + 1;
    for number in segments_after(log, chain.end)? {
        let path = log.segment_path(number);
        let memory = log.memory.segment(number).map_err(StoreError::io("map", &path))?;
        let segment_start = Position(number * log.memory.segment_bytes());
        if memory.first_unreadable(segment_start..segment_start.plus(1)).is_none()
            && let Some([line]) = memory.lines(segment_start, 1)
            && *line != Line::ZERO
        {
            let named = SegmentHeader::parse(line).map(|(header, _)| header.number);
            if number > expected && named != Some(number) {
                return Err(StoreError::Stray { path });
            }
            if named.is_some_and(|named| named != number) {
                // The file belongs to another segment, which an unfinished write cannot cause.
                after.farthest = Some(Position(u64::MAX));
            }
        }
        expected = expected.max(number + 1);
        let first = chain.end.max(segment_start.plus(SEGMENT_HEADER_BYTES));
        let written = written_from(&memory, first);
        let unreadable = unreadable_blocks(&memory, &written);
        for (at, lines) in readable_runs(&memory, &written, &unreadable) {
            after.add(at, lines, chain);
        }
        if !unreadable.is_empty() {
            after.bytes += unreadable.iter().map(|at| next_block(*at).0 - at.0).sum::<u64>();
            after.unreadable.get_or_insert(path);
        }
    }
    Ok(after)
}

impl Remains {
    /// Adds the `lines` from position `at` on, which lie after the end of `chain`.
    fn add(&mut self, mut at: Position, lines: &[Line], chain: &FrameChain) {
        for (place, line) in lines.iter().enumerate() {
            if *line != Line::ZERO {
                self.bytes += LINE_BYTES as u64;
                if begins_with_frame(&lines[place..], at, chain) {
                    self.frames += 1;
                    self.farthest = self.farthest.max(Some(at));
                    let header: &FrameHeader = transmute_ref!(line);
                    self.end = Some(at.plus(header.frame_bytes()));
                }
            }
            at = at.plus(LINE_BYTES as u64);
        }
    }
}

/// The numbers of the existing segments that extend beyond `end`.
fn segments_after(log: &Log, end: Position) -> Result<Vec<u64>, StoreError> {
    let segment_bytes = log.memory.segment_bytes();
    let mut numbers = log.segment_numbers()?;
    numbers.retain(|number| (number + 1) * segment_bytes > end.0);
    Ok(numbers)
}

/// Whether these lines at position `at` begin with a complete frame that was written after the end
/// of `chain`. Participants choose some bytes of the records in an unfinished write, so a frame
/// counts only if its header has this position and continues this log.
pub(crate) fn begins_with_frame(lines: &[Line], at: Position, chain: &FrameChain) -> bool {
    let header = FrameHeader::ref_from_bytes(Line::bytes(&lines[..1])).expect("a line is a header");
    let goes_on = header.start == at
        && header.index >= chain.index
        && header.first_sequence >= chain.next_sequence
        && header.term >= chain.term
        && header.time >= chain.time;
    if !goes_on || header.check().is_err() {
        return false;
    }
    let payload = lines.get(1..=header.payload_bytes as usize / LINE_BYTES);
    payload.is_some_and(|payload| header.check_payload(payload).is_ok())
}

/// Copies the bytes after `end` to a new file in the log's directory and returns its path. Offsets
/// in the file are relative to `end`.
///
/// # Errors
/// An error of the operating system, for example if the disk is full.
pub(crate) fn keep_after(log: &Log, end: Position) -> Result<PathBuf, StoreError> {
    let directory = log.memory.directory();
    let name = |copy: u32| directory.join(format!("cut-at-{end}.{copy}"));
    let kept = (1..=u32::MAX).map(name).find(|path| !path.exists()).expect("few have such a name");
    let numbers = segments_after(log, end)?;
    let copied = File::create_new(&kept).and_then(|file| {
        for &number in &numbers {
            let first = number * log.memory.segment_bytes() + SEGMENT_HEADER_BYTES;
            let from = end.max(Position(first));
            let memory = log.memory.segment(number)?;
            let written = written_from(&memory, from);
            let unreadable = unreadable_blocks(&memory, &written);
            for (mut at, lines) in readable_runs(&memory, &written, &unreadable) {
                for run in lines.chunk_by(|a, b| is_blank(a) == is_blank(b)) {
                    if !is_blank(&run[0]) {
                        file.write_all_at(Line::bytes(run), at.0 - end.0)?;
                    }
                    at = at.plus(size_of_val(run) as u64);
                }
            }
        }
        file.sync_all()?;
        file::sync_directory(directory)
    });
    copied.map_err(StoreError::io("copy the end of the log to", &kept))?;
    Ok(kept)
}

fn is_blank(line: &Line) -> bool {
    *line == Line::ZERO
}

/// Whether the log in `directory` was never written: it has no segments, or only prepared ones. A
/// log whose files were lost is blank, too.
///
/// # Errors
/// An error of the operating system.
pub fn is_blank_log(directory: &Path) -> Result<bool, StoreError> {
    if !exists(directory)? {
        return Ok(true);
    }
    if was_retired(directory)? {
        return Ok(false);
    }
    let hot = LogMemory::hot_end(directory).map_err(StoreError::io("examine", directory))?;
    if hot > Some(Position::FIRST) {
        return Ok(false);
    }
    for number in segment_numbers(directory)? {
        let path = segment_path(directory, number);
        let blank = File::open(&path).and_then(|file| is_blank_after_header(&file));
        if !blank.map_err(StoreError::io("read", &path))? {
            return Ok(false);
        }
    }
    Ok(true)
}

fn is_blank_after_header(file: &File) -> io::Result<bool> {
    let mut bytes = vec![0; 1 << 16];
    let mut rest = Cached { file, offset: SEGMENT_HEADER_BYTES };
    loop {
        match rest.read(&mut bytes) {
            Ok(0) => return Ok(true),
            Ok(read) if bytes[..read].iter().all(|&byte| byte == 0) => {}
            Err(error) if !is_unreadable(&error) => return Err(error),
            // An unreadable sector may hold frames.
            _ => return Ok(false),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn a_directory_that_cannot_be_examined_is_not_a_blank_log() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = scratch.path().join("commands");
        assert!(is_blank_log(&directory).unwrap());
        // As on a file system that has shut down, the lookup fails with another error than ENOENT.
        std::os::unix::fs::symlink(&directory, &directory).unwrap();
        assert_matches!(is_blank_log(&directory), Err(StoreError::Io { .. }));
    }
}
