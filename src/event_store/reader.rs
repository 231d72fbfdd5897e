//! Readers of a log: they follow the writer in order, or read anywhere before the commit position.
//!
//! Readers never slow the writer and never see uncommitted bytes. They test all checksums, with one
//! exception: a stage of the node that keeps up with the writer skips those of frames that its own
//! process has just written to memory.
//!
//! An order passes [`Reader::next_frame`] and [`Frame::records`]. Seeks and lookups serve replays,
//! recovery and tools.
#![warn(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc)]

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rialto_protocol::types::{
    FRAME_PAYLOAD_LINES_MAX, FrameChain, FrameHeader, LINE_BYTES, Line, Position, RecordError,
    chain_hash, split_record,
};
use rialto_runtime::sys::disk::file::DirectoryLock;
use rialto_runtime::sys::log_memory::LogMemory;

use crate::integrity::recovery::{expectation_by_journal, find_end};
use crate::log::{Log, LogSegment, SegmentError, format_of, frame_end, payload_start};
use crate::{Damage, LogKind, StoreError, WriterState};

/// A stage skips the checksums of frames within this many bytes of the commit position.
const FRESH_BYTES: u64 = 16 << 20;

/// A position in a log, with access to everything before the commit position.
///
/// Cloning is cheap. A clone starts from the same position and then moves independently.
#[derive(Clone, Debug)]
pub struct Reader {
    pub(crate) log: Arc<Log>,
    /// The end of the last frame that was returned.
    pub(crate) end: Position,
    /// The segment of the last frame that was returned in order.
    following: Option<LogSegment>,
    /// The segment of the last frame that was looked up.
    looked_up: Option<LogSegment>,
    /// The record starts of the last frame in which a record was looked up.
    records: RecordStarts,
    /// For a frozen log: the chain after the last frame that was returned in order.
    proven: Option<FrameChain>,
    /// Whether the reader is in the writer's process, and was at the commit position after the last
    /// payload that it checked. It then skips the checksums of fresh frames.
    is_tailing: bool,
}

/// A committed frame.
#[derive(Clone, Copy, Debug)]
pub struct Frame<'a> {
    /// The frame's header.
    pub header: &'a FrameHeader,
    /// The frame's records.
    pub payload: &'a [Line],
}

/// A record in a committed frame.
#[derive(Clone, Copy, Debug)]
pub struct LogRecord<'a> {
    /// The header of the record's frame, with log time and cause.
    pub header: &'a FrameHeader,
    /// The record's sequence in the log.
    pub sequence: u64,
    /// The record's position.
    pub position: Position,
    /// The record's lines.
    pub lines: &'a [Line],
}

impl Reader {
    /// Opens a reader before the first frame of the log in `directory`, which another process may
    /// be writing.
    ///
    /// If no process has opened the log since the machine's boot, the commit position is unknown.
    /// Then all sound frames count as committed, and no writer can open the log until this reader
    /// and its clones are dropped. The end is found by reading the last segment. Each frame is
    /// checked, with its link to the previous frame, before it is returned.
    ///
    /// # Errors
    /// [`StoreError`], each with its remedy.
    pub fn open(directory: &Path) -> Result<Self, StoreError> {
        Self::open_watched(directory, &mut |_, _| ())
    }

    /// As [`Reader::open`]. After each frame that must be checked, `progress` gets its position and
    /// an upper bound for the last position.
    ///
    /// # Errors
    /// As [`Reader::open`].
    pub fn open_watched(
        directory: &Path,
        progress: &mut dyn FnMut(Position, Position),
    ) -> Result<Self, StoreError> {
        let (segment_bytes, kind) = format_of(directory)?;
        let live = LogMemory::live(directory, segment_bytes)
            .map_err(StoreError::io("read the positions file in", directory))?;
        let mut log = match live {
            Some(live) => Log::new(live, kind)?,
            None => Log::frozen(lock_to_read(directory)?, segment_bytes, kind)?,
        };
        if !log.is_live() {
            log.frozen_end = find_end(&log, expectation_by_journal(directory)?, progress)?;
        }
        Ok(Self::new(Arc::new(log)))
    }

    pub(crate) fn new(log: Arc<Log>) -> Self {
        let chain = log.beginning();
        Self {
            log,
            end: chain.end,
            following: None,
            looked_up: None,
            records: RecordStarts::default(),
            proven: Some(chain),
            is_tailing: false,
        }
    }

    /// The next committed frame, or `None` if there is none yet.
    ///
    /// # Errors
    /// [`StoreError::Retired`] if the frame was retired before it was read, with the sequence from
    /// which the reader can continue; [`StoreError::Unreadable`] if the frame is missing or
    /// damaged; or an error of the operating system.
    #[inline]
    pub fn next_frame(&mut self) -> Result<Option<Frame<'_>>, StoreError> {
        self.next_frame_if(|_| true)
    }

    /// As [`Reader::next_frame`], but a frame that is not `wanted` stays the next one.
    #[doc(hidden)]
    #[inline]
    pub fn next_frame_if(
        &mut self,
        wanted: impl FnOnce(&Frame<'_>) -> bool,
    ) -> Result<Option<Frame<'_>>, StoreError> {
        let committed = self.log.committed();
        if self.end >= committed {
            // A reader that has caught up must not keep the segment of its last lookup from reuse.
            self.looked_up.take_if(|segment| segment.memory.is_stale());
            return Ok(None);
        }
        self.read_frame_if(committed, wanted)
    }

    /// Reads the next frame, which ends at or before `committed`.
    fn read_frame_if(
        &mut self,
        committed: Position,
        wanted: impl FnOnce(&Frame<'_>) -> bool,
    ) -> Result<Option<Frame<'_>>, StoreError> {
        let start = self.log.next_start(self.end);
        let is_fresh = start.plus(FRESH_BYTES) >= committed;
        let segment = hold(&self.log, &mut self.following, start)?;
        let is_trusted = self.is_tailing && is_fresh && segment.memory.is_resident();
        let trusted = if is_trusted { segment.unchecked_frame(start) } else { None };
        let frame = match trusted {
            Some(frame) => frame,
            None => frame_at(&self.log, segment, start)?,
        };
        if !wanted(&frame) {
            return Ok(None);
        }

        if !is_trusted {
            check_payload(&self.log, &frame)?;
            // No writer has recovered a frozen log, so the reader checks its hash chain, too.
            if !self.log.is_live() {
                self.proven = Some(prove(&self.log, &frame, self.proven)?);
            }
            self.is_tailing = self.log.has_local_writer && frame.end() >= committed;
        }

        // The reader moves last, so that a frame that has failed a check stays the next one.
        self.end = frame.end();
        Ok(Some(frame))
    }

    /// Moves to `to`: the next frame is the one that contains this position, or else the first one
    /// after it. Use the commit position to read only new frames.
    ///
    /// # Errors
    /// [`StoreError::NotCommitted`] after the commit position, or as [`Reader::next_frame`].
    pub fn seek(&mut self, to: Position) -> Result<(), StoreError> {
        let committed = self.committed();
        if to > committed {
            return Err(StoreError::NotCommitted { position: to, committed });
        }
        self.forget_progress();
        if to == committed {
            self.end = to;
            return Ok(());
        }
        let segment = hold(&self.log, &mut self.following, to)?;
        self.end = match first_after(&self.log, segment, to)? {
            Some(frame) => frame.header.start,
            // `to` is in the unused space at the end of the segment.
            None => Position((segment.memory.number() + 1) * self.log.memory.segment_bytes()),
        };
        Ok(())
    }

    /// Moves to `end`, if the frame before it has this chain hash and a committed one follows.
    /// Returns whether it has moved. Reads no earlier frame, and leaves a hint for later lookups.
    #[doc(hidden)]
    pub fn resume(&mut self, end: Position, hash: u64) -> bool {
        if !end.is_possible() {
            return false;
        }
        let start = self.log.next_start(end);
        if start >= self.committed() {
            return false;
        }
        let Ok(segment) = hold(&self.log, &mut self.following, start) else {
            return false;
        };
        // The header alone comes first: `frame_at` would report a wrong position as damage.
        let next = segment.header(&self.log, start);
        let follows = next.is_ok_and(|next| next.previous_hash == hash);
        if !follows || frame_at(&self.log, segment, start).is_err() {
            return false;
        }
        self.end = end;
        self.forget_progress();
        true
    }

    /// Forgets what reading in order has established, because the reader jumps.
    const fn forget_progress(&mut self) {
        self.proven = None;
        self.is_tailing = false;
    }

    /// Moves to the record with `sequence`: the next frame is the one that contains it. Use the
    /// sequence after the last one to read only new records.
    ///
    /// Reads the first header of some segments, and the frame headers of one.
    ///
    /// # Errors
    /// [`StoreError::Retired`] before the beginning of the log, [`StoreError::NoSequence`] after
    /// its end, or as [`Reader::next_frame`].
    pub fn seek_to_sequence(&mut self, sequence: u64) -> Result<(), StoreError> {
        let committed = self.committed();
        let after = self.first_segment_where(|header| header.first_sequence > sequence)?;
        let beginning = self.log.beginning();
        if sequence < beginning.next_sequence {
            return Err(self.log.retired(Position(0)));
        }
        self.forget_progress();
        let number = after.saturating_sub(1).max(self.log.segment_number(beginning.end));
        let mut next = beginning.next_sequence;
        let mut start = self.log.first_start(number);
        while start < committed {
            let segment = hold(&self.log, &mut self.following, start)?;
            let frame = frame_at(&self.log, segment, start)?;
            next = frame.header.first_sequence + u64::from(frame.header.count);
            if sequence < next {
                self.end = start;
                return Ok(());
            }
            start = self.log.next_start(frame.end());
        }
        if sequence > next {
            return Err(StoreError::NoSequence { sequence, next });
        }
        self.end = committed;
        Ok(())
    }

    /// The chain at the beginning of the log: after the retired segments, or empty if none were
    /// retired. A reader that fell behind can continue from its sequence.
    #[must_use]
    pub fn beginning(&self) -> FrameChain {
        self.log.beginning()
    }

    /// Runs `search`, and again if it fails while retention moves the beginning of the log: a
    /// position that it has found may be gone when it reads there. Only for callers that may skip
    /// retired frames.
    ///
    /// # Errors
    /// The error of a search during which nothing was retired.
    #[doc(hidden)]
    pub fn despite_retention<T, E>(
        &mut self,
        mut search: impl FnMut(&mut Self) -> Result<T, E>,
    ) -> Result<T, E> {
        loop {
            let first = self.beginning().end;
            match search(self) {
                Err(_) if self.beginning().end != first => {}
                found => return found,
            }
        }
    }

    /// The number of the first segment whose first frame header satisfies `predicate`. All later
    /// segments must satisfy it, too. If there is none, the number after the last segment.
    pub(crate) fn first_segment_where(
        &mut self,
        predicate: impl Fn(&FrameHeader) -> bool,
    ) -> Result<u64, StoreError> {
        let mut searched = self.search_segments(&predicate);
        for _ in 0..SEARCHES_MAX {
            // A segment was retired during the search. The next search starts after it.
            let Err(StoreError::Retired { .. }) = searched else { break };
            searched = self.search_segments(&predicate);
        }
        searched
    }

    /// One binary search for [`Reader::first_segment_where`].
    fn search_segments(
        &mut self,
        predicate: &impl Fn(&FrameHeader) -> bool,
    ) -> Result<u64, StoreError> {
        let committed = self.committed();
        let mut low = self.log.segment_number(self.log.beginning().end);
        let mut high = self.log.segment_number(self.log.next_start(committed));
        if self.log.next_start(committed) == committed && committed > Position::FIRST {
            // The last segment has a frame.
            high += 1;
        }
        while low < high {
            let middle = low + (high - low) / 2;
            let start = self.log.first_start(middle);
            let segment = hold(&self.log, &mut self.looked_up, start)?;
            if predicate(frame_at(&self.log, segment, start)?.header) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        Ok(low)
    }

    /// The position of the next frame after one that ends at `end`.
    pub(crate) fn frame_start_after(&self, end: Position) -> Position {
        self.log.next_start(end)
    }

    /// The log's directory.
    #[must_use]
    pub fn directory(&self) -> PathBuf {
        self.segment_path(0).with_file_name("").components().collect()
    }

    /// The beginning of the segment that contains `position`.
    #[must_use]
    pub fn segment_start(&self, position: Position) -> Position {
        self.log.segment_start(position)
    }

    /// Gives up the reader's mappings; its next read maps them again. A reader that pauses for long
    /// calls this, because the node cannot reuse the memory of a segment that is mapped.
    pub fn release_segments(&mut self) {
        self.following = None;
        self.looked_up = None;
    }

    /// As [`Reader::release_segments`], but only those whose memory the node wants back.
    pub fn release_stale_segments(&mut self) {
        self.following.take_if(|segment| segment.memory.is_stale());
        self.looked_up.take_if(|segment| segment.memory.is_stale());
    }

    /// The path of segment `number`.
    pub(crate) fn segment_path(&self, number: u64) -> PathBuf {
        self.log.segment_path(number)
    }

    /// The end of the last frame that was returned, or the position of the last [`Reader::seek`].
    #[must_use]
    pub const fn position(&self) -> Position {
        self.end
    }

    /// The commit position.
    #[must_use]
    pub fn committed(&self) -> Position {
        self.log.committed()
    }

    /// The end of the frames that are appended, whether they are committed or not.
    #[doc(hidden)]
    #[must_use]
    pub fn appended(&self) -> Position {
        self.log.memory.appended().unwrap_or_else(|| self.committed())
    }

    /// Whether the commit position may still move. If no process has opened the log since the
    /// machine's boot, no writer can open it while this reader exists.
    #[must_use]
    pub fn is_live(&self) -> bool {
        self.log.is_live()
    }

    /// The state of the log's writer. If there is no writer, a reader that has reached the commit
    /// position after this call need not wait for more.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn writer(&self) -> Result<WriterState, StoreError> {
        let memory = &self.log.memory;
        memory.writer().map_err(StoreError::io("look for the writer of", memory.directory()))
    }

    /// The kind of the log.
    #[must_use]
    pub fn kind(&self) -> LogKind {
        self.log.kind
    }

    /// The size of the log's segments.
    #[must_use]
    pub fn segment_bytes(&self) -> u64 {
        self.log.memory.segment_bytes()
    }

    /// The committed record that begins at `position`. Does not move the reader.
    ///
    /// Reads the frame headers in some 16 KiB of log if this process has read there before, or else
    /// in at most one segment, and the records of one frame.
    ///
    /// # Errors
    /// [`StoreError::NotCommitted`], [`StoreError::NoRecord`], or as [`Reader::next_frame`].
    pub fn record_at(&mut self, position: Position) -> Result<LogRecord<'_>, StoreError> {
        let frame = look_up(&self.log, &mut self.looked_up, position)?;
        if !self.records.is_of(&frame) {
            check_payload(&self.log, &frame)?;
            self.records = RecordStarts::of(&frame);
        }
        self.records.find(&frame, position).ok_or(StoreError::NoRecord { position })
    }

    /// The committed frame that contains `position`. Does not move the reader.
    ///
    /// # Errors
    /// As [`Reader::record_at`].
    pub fn frame_containing(&mut self, position: Position) -> Result<Frame<'_>, StoreError> {
        let frame = look_up(&self.log, &mut self.looked_up, position)?;
        check_payload(&self.log, &frame)?;
        Ok(frame)
    }

    /// The frame that ends at `end`; `None` at the beginning of the log.
    pub(crate) fn frame_before(&mut self, end: Position) -> Result<Option<Frame<'_>>, StoreError> {
        if end <= self.beginning().end {
            return Ok(None);
        }
        self.frame_containing(Position(end.0 - 1)).map(Some)
    }
}

impl<'a> Frame<'a> {
    /// The frame's records in order. A frame may have no records.
    #[must_use]
    pub const fn records(&self) -> Records<'a> {
        Records {
            header: self.header,
            sequence: self.header.first_sequence,
            position: payload_start(self.header.start),
            left: self.header.count,
            rest: self.payload,
        }
    }

    /// The position after the frame.
    #[must_use]
    pub const fn end(&self) -> Position {
        frame_end(self.header)
    }

    /// The chain after this frame, for a log with segments of this size.
    pub(crate) fn chain(&self, segment_bytes: u64) -> FrameChain {
        let &Self { header, payload } = self;
        FrameChain {
            segment_bytes,
            end: self.end(),
            next_sequence: header.first_sequence + u64::from(header.count),
            hash: chain_hash(header, payload),
            index: header.index,
            term: header.term,
            time: header.time,
        }
    }
}

/// The records of a frame.
#[derive(Clone, Debug)]
pub struct Records<'a> {
    header: &'a FrameHeader,
    sequence: u64,
    position: Position,
    left: u16,
    rest: &'a [Line],
}

impl<'a> Iterator for Records<'a> {
    /// After an error, there are no further items. An error in a frame with a valid checksum means
    /// that the frame was written with this error.
    type Item = Result<LogRecord<'a>, RecordError>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        let (lines, rest) = match split_record(self.rest) {
            Ok(split) => split,
            Err(error) => {
                self.left = 0;
                return Some(Err(error));
            }
        };
        let Self { header, sequence, position, .. } = *self;
        self.rest = rest;
        self.sequence += 1;
        self.position = position.plus((lines.len() * LINE_BYTES) as u64);
        Some(Ok(LogRecord { header, sequence, position, lines }))
    }
}

/// After this time a frame may have left the page cache, and is checked again.
const CHECKED_FOR: Duration = Duration::from_millis(10);

/// Where the records of one frame begin. A replay asks for each of up to a thousand, backwards and
/// then forwards, and would otherwise walk the frame each time.
#[derive(Clone, Debug, Default)]
struct RecordStarts {
    /// The frame that `bits` describes.
    frame: Option<CheckedFrame>,
    /// A bit for each line of the payload, which is set if a record begins there.
    bits: [u64; FRAME_PAYLOAD_LINES_MAX / 64],
}

#[derive(Clone, Copy, Debug)]
struct CheckedFrame {
    start: Position,
    checked_at: Instant,
}

impl RecordStarts {
    /// Walks a frame that has just been checked.
    fn of(frame: &Frame<'_>) -> Self {
        let checked = CheckedFrame { start: frame.header.start, checked_at: Instant::now() };
        let mut starts = Self { frame: Some(checked), ..Self::default() };
        let mut line = 0;
        for record in frame.records().map_while(Result::ok) {
            starts.bits[line / 64] |= 1 << (line % 64);
            line += record.lines.len();
        }
        starts
    }

    /// Whether these are the starts of `frame`, and its check is still valid.
    fn is_of(&self, frame: &Frame<'_>) -> bool {
        self.frame.is_some_and(|known| {
            known.start == frame.header.start && known.checked_at.elapsed() < CHECKED_FOR
        })
    }

    /// The record that begins at `position`, which is within the committed `frame`.
    fn find<'a>(&self, frame: &Frame<'a>, position: Position) -> Option<LogRecord<'a>> {
        let &Frame { header, payload } = frame;
        let offset = usize::try_from(position.0 - header.start.0).ok()?;
        // The frame's first line is its header.
        let line = (offset / LINE_BYTES).checked_sub(1)?;
        let word = self.bits[line / 64];
        let bit = 1 << (line % 64);
        if word & bit == 0 || !offset.is_multiple_of(LINE_BYTES) {
            return None;
        }
        // Each lower bit that is set is an earlier record of the frame.
        let in_earlier_words: u32 = self.bits[..line / 64].iter().map(|it| it.count_ones()).sum();
        let earlier_records = in_earlier_words + (word & (bit - 1)).count_ones();
        let sequence = header.first_sequence + u64::from(earlier_records);
        let (lines, _) = split_record(&payload[line..]).ok()?;
        Some(LogRecord { header, sequence, position, lines })
    }
}

/// How often a search is repeated because segments were retired during it. The writer fills a
/// segment between two retirements, so this is rare.
const SEARCHES_MAX: usize = 8;

/// Returns the segment that contains `at`, and keeps it in `held` for the next call.
#[inline]
pub(crate) fn hold<'a>(
    log: &Log,
    held: &'a mut Option<LogSegment>,
    at: Position,
) -> Result<&'a LogSegment, StoreError> {
    let number = log.segment_number(at);
    if held.as_ref().is_none_or(|it| it.memory.number() != number || it.memory.is_stale()) {
        // The old segment is released first, because a repair may be awaited for long.
        *held = None;
        *held = Some(map_segment(log, at)?);
    }
    Ok(held.as_ref().expect("it was just set"))
}

/// Maps the segment that contains `at`, again and again while a repair can be awaited.
#[cold]
fn map_segment(log: &Log, at: Position) -> Result<LogSegment, StoreError> {
    let number = log.segment_number(at);
    loop {
        match log.segment(number) {
            Ok(segment) => return Ok(segment),
            Err(SegmentError::Damage(damage)) => log.await_repair(at, damage)?,
            Err(SegmentError::Retired) => return Err(log.retired(at)),
            Err(SegmentError::Io(error)) => {
                return Err(StoreError::io("map", &log.segment_path(number))(error));
            }
        }
    }
}

/// The committed frame that contains `position`. Only its header is checked.
fn look_up<'a>(
    log: &Log,
    held: &'a mut Option<LogSegment>,
    position: Position,
) -> Result<Frame<'a>, StoreError> {
    let committed = log.committed();
    if position >= committed {
        return Err(StoreError::NotCommitted { position, committed });
    }
    let segment = hold(log, held, position)?;
    first_after(log, segment, position)?
        .filter(|frame| frame.header.start <= position)
        .ok_or(StoreError::NoRecord { position })
}

/// The frame that starts at `start` in this segment. Only its header is checked. Damage is
/// reported, and the frame is read again while a repair can be awaited.
pub(crate) fn frame_at<'a>(
    log: &Log,
    segment: &'a LogSegment,
    start: Position,
) -> Result<Frame<'a>, StoreError> {
    loop {
        let frame = segment.header(log, start).and_then(|header| {
            let payload = segment.payload(log, header)?;
            Ok(Frame { header, payload })
        });
        match frame {
            Ok(frame) => {
                segment.hints.record_start(start);
                return Ok(frame);
            }
            Err(damage) => log.await_repair(start, damage)?,
        }
    }
}

/// Tests the checksum of a frame's payload, again and again while a repair can be awaited.
fn check_payload(log: &Log, frame: &Frame<'_>) -> Result<(), StoreError> {
    let &Frame { header, payload } = frame;
    // A repair changes the bytes, so the compiler must not reuse the last checksum.
    while let Err(error) = header.check_payload(std::hint::black_box(payload)) {
        log.await_repair(header.start, error.into())?;
    }
    Ok(())
}

/// Checks the link of a frozen log's frame to the previous one, if that was read. Returns the chain
/// after the frame.
fn prove(
    log: &Log,
    frame: &Frame<'_>,
    before: Option<FrameChain>,
) -> Result<FrameChain, StoreError> {
    let &Frame { header, payload } = frame;
    let proven = match before {
        Some(mut chain) => chain.follow(header, payload).map(|()| chain),
        None => Ok(frame.chain(log.memory.segment_bytes())),
    };
    proven.map_err(|error| StoreError::Unreadable {
        path: log.segment_path(log.segment_number(header.start)),
        position: header.start,
        damage: Damage::Frame(error),
    })
}

/// The first frame of this segment that ends after `at`, which must be before the commit position.
fn first_after<'a>(
    log: &Log,
    segment: &'a LogSegment,
    at: Position,
) -> Result<Option<Frame<'a>>, StoreError> {
    let mut start = segment.hints.at_or_before(at);
    while log.segment_number(start) == segment.memory.number() {
        let frame = frame_at(log, segment, start)?;
        if at < frame.end() {
            return Ok(Some(frame));
        }
        start = log.next_start(frame.end());
    }
    Ok(None)
}

/// Locks a log against writers, but not against other readers.
pub(crate) fn lock_to_read(directory: &Path) -> Result<DirectoryLock, StoreError> {
    DirectoryLock::shared(directory)
        .map_err(StoreError::io("lock", directory))?
        .ok_or_else(|| StoreError::Locked { path: directory.to_owned() })
}
