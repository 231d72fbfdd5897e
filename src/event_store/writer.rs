//! The writer of a log: recovers the end of the log, appends frames, and moves the commit position.
//!
//! The caller decides what is committed, and when it is made durable.
//!
//! A frame gets into the log in one of two ways. [`Writer::append`] and [`Writer::seal`] copy a
//! finished payload. A [`FrameSink`]'s caller can instead write its records straight into the
//! mapped segment (`room`), and then add the header (`sealed_in_room`). Both ways end in
//! `end_frame`.

use std::fs::{self, File};
use std::path::Path;
use std::sync::Arc;

use rialto_protocol::types::{
    Cause, FRAME_BYTES_MAX, FRAME_PAYLOAD_LINES_MAX, FrameChain, FrameHeader, FrameKind, FrameSink,
    LINE_BYTES, Line, Position, chain_hash,
};
use rialto_runtime::sys::disk::file::DirectoryLock;
use rialto_runtime::sys::disk::{file, sectors};
use rialto_runtime::sys::log_memory::{
    AppendedLines, HotPlace, HotSegments, LogWriter, Pace, Segment, segment_path,
};
use rialto_runtime::sys::log_positions::{POSITIONS_BYTES, POSITIONS_FILE, committed_in_this_boot};
use tracing::warn;
use zerocopy::{FromBytes, IntoBytes};

use crate::durability::behind::{Behind, BehindThread};
use crate::durability::left_behind::write_out;
use crate::integrity::recovery::{
    CHECKED_AGAIN_BYTES, Expectation, Landmark, Recovered, keep_after, may_continue, recover,
};
use crate::journal::random;
use crate::log::loading::unreadable_blocks;
use crate::log::preparer::{Preparer, Source, prepare_file};
use crate::log::retirement::{Retirement, discard_left};
use crate::log::segment::is_segment_size;
use crate::log::{
    Log, LogSegment, extent, frame_end, payload_lines, payload_start, segment_numbers,
    stored_header,
};
use crate::{Frame, LogKind, Reader, StoreError};

/// Options for opening a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// The kind of the log.
    pub kind: LogKind,
    /// The size of the segments: a power of two, which cannot change once the log exists.
    pub segment_bytes: u64,
    /// The log was durable up to this position, so it is damaged if it ends earlier.
    /// [`Position::FIRST`] if nothing is known.
    pub durable: Position,
    /// Length of the part after `durable` whose pages may have reached the disk in any order,
    /// because the machine failed before they were synced. Sound frames in this part after a damage
    /// do not prove that the log was complete. The log is then cut at the damage. 0 if only the
    /// process can have ended.
    pub unsynced: u64,
    /// Frames with a higher index are cut in the same way, with all later frames. For an event log
    /// that has events of lost commands.
    pub last_index: u64,
    /// A position up to which the log was sound when a snapshot was taken. Only the frames after
    /// it and in the [`CHECKED_AGAIN_BYTES`] before it are checked, if the earlier ones are durable
    /// or the log was open up to it since the machine's boot.
    pub landmark: Option<Landmark>,
    /// Whether complete frames that are cut go into a file first. Frames that were never confirmed,
    /// or that are derived again, need none.
    pub keeps_torn: bool,
}

impl Options {
    /// Options for a log of which nothing is known to be durable, and whose machine did not fail.
    #[must_use]
    pub const fn new(kind: LogKind, segment_bytes: u64) -> Self {
        Self {
            kind,
            segment_bytes,
            durable: Position::FIRST,
            unsynced: 0,
            last_index: u64::MAX,
            landmark: None,
            keeps_torn: true,
        }
    }

    /// What recovery may assume, given the log's commit position in this boot of the machine.
    fn expectation(&self, committed: Option<Position>) -> Expectation {
        let acknowledged = match committed {
            // A log that is cut after `last_index` need not reach its commit position.
            Some(committed) if self.last_index == u64::MAX => self.durable.max(committed),
            _ => self.durable,
        };
        // The frames before a landmark may be skipped only if no power loss can have damaged them.
        let landmark = self.landmark.filter(|landmark| {
            let was_committed_in_this_boot = committed >= Some(landmark.end);
            was_committed_in_this_boot || self.durable.plus(CHECKED_AGAIN_BYTES) >= landmark.end
        });
        Expectation { acknowledged, unsynced: self.unsynced, last_index: self.last_index, landmark }
    }
}

/// When an append counts as done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Durability {
    /// When it is in memory: in the page cache or in `/dev/shm`. Survives a failure of the process,
    /// but not of the machine.
    #[default]
    Memory,
    /// When it is on the disk.
    Disk,
}

/// Number of lines after the end of the log that are prefetched for the next frame: enough for the
/// command of a single order, or for its events. Reduces the sequencer's time for such an order
/// from about 300 ns to 230 ns.
const PREFETCH_LINES: usize = 12;

/// [`Writer::has_room`] promises this much, which is more than an ordinary duty cycle appends.
const ROOM_BYTES: u64 = 6 * FRAME_BYTES_MAX;

/// No frame starts here, because a segment begins with its header.
const NO_ROOM: Position = Position(0);

/// The only writer of a log.
///
/// Appending and committing are separate steps, because a cluster replicates in between. A node
/// without a cluster does both at once.
#[derive(Debug)]
pub struct Writer {
    /// The chain after the last appended frame.
    chain: FrameChain,
    /// The segment that is being written.
    segment: LogSegment,
    /// Blank segments after `segment` that a cut has left; the next one is at the end of the list.
    blank: Vec<LogSegment>,
    pub(crate) log: Arc<Log>,
    /// The start of the next frame while its records are written straight into the current segment;
    /// otherwise [`NO_ROOM`].
    room: Position,
    /// Everything before this position is durable.
    synced: Position,
    /// See [`Writer::found_whole`].
    whole: Position,
    retirement: Retirement,
    // Declared before `memory`, because their threads must end before the lock in `memory` is
    // released.
    preparer: Preparer,
    /// Only with hot segments.
    behind_thread: Option<BehindThread>,
    memory: LogWriter,
}

impl Writer {
    /// Opens the log in `directory`, which is created if necessary, and recovers its end. The rest
    /// of an unfinished write is removed and reported. Commits of the machine's current boot remain
    /// valid; after a reboot nothing is committed until [`Writer::commit`] is called.
    ///
    /// Call this from a thread that is not pinned, because the thread that prepares segments
    /// inherits its cores.
    ///
    /// # Errors
    /// [`StoreError`], each with its remedy. After [`StoreError::Damaged`], nothing was changed.
    pub fn open(directory: &Path, options: Options) -> Result<(Self, Recovered), StoreError> {
        Self::open_watched(directory, options, &mut |_, _| ())
    }

    /// As [`Writer::open`]. After each frame, `progress` gets the position up to which the log was
    /// checked, and an upper bound for the last position.
    ///
    /// # Errors
    /// As [`Writer::open`].
    pub fn open_watched(
        directory: &Path,
        options: Options,
        progress: &mut dyn FnMut(Position, Position),
    ) -> Result<(Self, Recovered), StoreError> {
        let Options { kind, segment_bytes, .. } = options;
        if !is_segment_size(segment_bytes) {
            return Err(StoreError::SegmentSizeRange { bytes: segment_bytes });
        }
        file::create_directory(directory).map_err(StoreError::io("create", directory))?;
        write_out(directory, 0)?;
        let lock = DirectoryLock::exclusive(directory)
            .map_err(StoreError::io("lock", directory))?
            .ok_or_else(|| StoreError::Locked { path: directory.to_owned() })?;
        check_format(directory, kind, segment_bytes)?;

        // Recovery only reads, so a damaged log is refused before anything has changed.
        let committed = committed_in_this_boot(directory)
            .map_err(StoreError::io("read the positions file in", directory))?;
        let frozen = Log::frozen(lock, segment_bytes, kind)?;
        let extent = extent(&frozen)?;
        let mut whole = WholeCommands::new();
        let mut recovered = recover(&frozen, options.expectation(committed), &mut |header| {
            whole.add_frame(header);
            progress(header.start, extent);
        })?;
        let end = recovered.chain.end;

        // Complete frames after the end are saved to a file before `resume` erases them.
        if let Some(torn) = &mut recovered.torn
            && torn.frames > 0
            && options.keeps_torn
        {
            torn.kept = Some(keep_after(&frozen, end)?);
        }
        discard_left(&frozen)?;
        // A commit position never goes back, so a log that was cut below it gets a new file.
        let positions = directory.join(POSITIONS_FILE);
        if committed.is_some_and(|committed| committed > end) {
            fs::remove_file(&positions).map_err(StoreError::io("remove", &positions))?;
        }

        let (mut memory, log) =
            frozen.thaw(end).map_err(StoreError::allocating(&positions, POSITIONS_BYTES))?;
        let log = Arc::new(log);
        // `resume` removes the segments after the end, so the preparer must start after it.
        let segment = resume(&log, &mut memory, &recovered)?;
        let retirement = Retirement::default();
        let files = Source::Files { retirement: retirement.clone(), held: vec![segment.clone()] };
        let preparer = Preparer::start(&log, segment.memory.number(), files)?;
        let writer = Self {
            chain: recovered.chain,
            segment,
            blank: Vec::new(),
            log,
            room: NO_ROOM,
            synced: options.durable,
            whole: whole.end,
            retirement,
            preparer,
            behind_thread: None,
            memory,
        };
        Ok((writer, recovered))
    }

    /// From now on appends to hot segments in `place`, which a thread writes to the log's files.
    /// Without them, each append touches new pages of a mapped file. A log in memory needs none.
    ///
    /// Call this before the first append, from a thread that is not pinned.
    ///
    /// # Errors
    /// [`StoreError::Unsynced`], [`StoreError::NoSpace`], or an error of the operating system. This
    /// writer can then no longer be used.
    ///
    /// # Panics
    /// If it is called twice.
    pub fn use_hot_segments(&mut self, place: &HotPlace) -> Result<(), StoreError> {
        if self.log.memory.is_volatile() {
            return Ok(());
        }
        self.preparer.stop();
        // Older events can be derived again, and may fill thousands of files that a start syncs
        // all at once.
        match self.log.kind {
            LogKind::Commands => self.sync()?,
            LogKind::Events => self.sync_segment()?,
        }

        let number = self.segment.memory.number();
        let (hot, segment) = HotSegments::start(&mut self.memory, place, number, random())
            .map_err(StoreError::io("make hot segments for", self.log.memory.directory()))?;
        self.segment = self.log.segment_of(segment);
        let behind = Arc::new(Behind::new(&self.log, self.memory.appended_lines()));
        self.log.behind.set(Arc::clone(&behind)).expect("hot segments begin only once");
        self.preparer = Preparer::start(&self.log, number, Source::Hot(Box::new(hot)))?;
        self.behind_thread = Some(BehindThread::start(&self.log, &behind, self.retirement())?);
        Ok(())
    }

    /// Makes all frames in hot segments durable, if the log has any.
    ///
    /// # Errors
    /// As [`Writer::sync`].
    pub fn sync_hot_segments(&mut self) -> Result<(), StoreError> {
        self.log.behind.get().map_or(Ok(()), |behind| behind.sync_to(self.chain.end))
    }

    /// Whether some more frames can be appended without a wait. Otherwise the disk is so far behind
    /// that the hot segments are at their limit, and a caller that has other duties pauses.
    #[inline]
    #[must_use]
    pub fn has_room(&self) -> bool {
        self.chain.end.plus(ROOM_BYTES) < self.preparer.ready_end()
    }

    /// Appends a frame that was sealed after the last one. Readers do not see it before it is
    /// committed. After an error nothing was appended, and the call may be repeated.
    ///
    /// # Errors
    /// [`StoreError::NoSpace`] or an error of the operating system, if the next segment cannot be
    /// created.
    ///
    /// # Panics
    /// If the frame does not continue this log, which is a defect of the caller.
    pub fn append(&mut self, header: &FrameHeader, payload: &[Line]) -> Result<(), StoreError> {
        assert_eq!(
            header.start,
            self.chain.next_start(),
            "the frame was sealed for another position"
        );
        let mut chain = self.chain;
        let followed = chain.follow(header, payload);
        assert_eq!(followed, Ok(()), "the frame does not continue the log");
        self.put(header, payload, chain)
    }

    /// Seals the next frame and appends it, for callers without a chain of their own. The frame is
    /// hashed only once.
    ///
    /// # Errors
    /// As [`Writer::append`].
    ///
    /// # Panics
    /// As [`FrameChain::seal`].
    pub fn seal(
        &mut self,
        kind: FrameKind,
        cause: Cause,
        count: u16,
        payload: &[Line],
    ) -> Result<FrameHeader, StoreError> {
        let mut chain = self.chain;
        let header = chain.seal(kind, cause, count, payload);
        self.put(&header, payload, chain)?;
        Ok(header)
    }

    /// Writes a frame; `chain` is the chain after it.
    fn put(
        &mut self,
        header: &FrameHeader,
        payload: &[Line],
        chain: FrameChain,
    ) -> Result<(), StoreError> {
        self.enter_segment(header.start)?;
        self.memory.write(&self.segment.memory, payload_start(header.start), payload);
        self.end_frame(header, chain);
        Ok(())
    }

    /// Makes the segment of the frame that will start at `start` the current one.
    #[inline]
    fn enter_segment(&mut self, start: Position) -> Result<(), StoreError> {
        let number = self.log.segment_number(start);
        if number == self.segment.memory.number() { Ok(()) } else { self.take_segment(number) }
    }

    #[cold]
    fn take_segment(&mut self, number: u64) -> Result<(), StoreError> {
        self.segment = match self.blank.pop() {
            Some(segment) => segment,
            None => self.preparer.take(number)?,
        };
        Ok(())
    }

    /// Completes a frame whose payload is written; `chain` is the chain after it. A scan finds the
    /// frame only once its header is written.
    fn end_frame(&mut self, header: &FrameHeader, chain: FrameChain) {
        let start = header.start;
        let line = Line::ref_from_bytes(header.as_bytes()).expect("a header is a line");
        self.memory.write(&self.segment.memory, start, std::slice::from_ref(line));
        self.chain = chain;
        self.room = NO_ROOM;
        // The append position moves first, because `written` returns only appended lines.
        self.memory.append(self.chain.end);
        if self.log.kind == LogKind::Events {
            // Programs that want only rare events skip the frames that are noted as routine.
            let payload = self.written(&self.segment, payload_start(start), payload_lines(header));
            let is_routine = payload
                .is_some_and(|payload| Frame { header, payload }.rare_events().next().is_none());
            self.memory.note_frame(start..self.chain.end, is_routine);
        }
        self.segment.hints.record_start(start);
        self.memory.prefetch(&self.segment.memory, self.chain.end, PREFETCH_LINES);
    }

    /// Asserts that a frame continues this log. `chain` is the chain after it.
    fn assert_continued(&self, header: &FrameHeader, chain: &FrameChain) {
        let continues = self.chain.precedes(header)
            && chain.segment_bytes == self.chain.segment_bytes
            && chain.end == frame_end(header);
        assert!(continues, "the frame does not continue the log");
    }

    /// Removes the frames after `to`, none of which is committed; `removed` has their headers.
    /// Frames are overwritten from the last to the first, so that a process that dies in between
    /// leaves no frame after a gap. With hot segments or [`Durability::Disk`] the cut is durable on
    /// return.
    ///
    /// # Errors
    /// An error of the operating system. This writer can then no longer be used.
    ///
    /// # Panics
    /// If `to` is before the commit position, because committed frames are never removed.
    pub(crate) fn cut(
        &mut self,
        to: FrameChain,
        removed: &[FrameHeader],
        durability: Durability,
    ) -> Result<(), StoreError> {
        assert!(to.end >= self.committed(), "a cut at {}, before the commit position", to.end);
        match self.log.behind.get().cloned() {
            Some(behind) => {
                behind.cut(to.end, || self.erase_after(to, removed, Durability::Memory))
            }
            None => self.erase_after(to, removed, durability),
        }
    }

    /// The part of [`Writer::cut`] in the mapped segments.
    fn erase_after(
        &mut self,
        to: FrameChain,
        removed: &[FrameHeader],
        durability: Durability,
    ) -> Result<(), StoreError> {
        self.synced = self.synced.min(to.end);
        self.room = NO_ROOM;
        for header in removed.iter().rev() {
            self.go_back(self.log.segment_number(header.start), durability)?;
            self.erase(header);
        }
        // The last frame that stays may be in the segment before the first removed one.
        if to.end > Position::FIRST {
            self.go_back(self.log.segment_number(Position(to.end.0 - 1)), durability)?;
        }
        self.memory.retract(to.end);
        self.chain = to;
        if durability == Durability::Disk {
            self.sync_segment()?;
        }
        Ok(())
    }

    /// Overwrites the last frame, which is in the current segment, with blank lines.
    fn erase(&mut self, header: &FrameHeader) {
        let start = header.start;
        self.memory.retract(start);
        // The header goes first, so that recovery never finds it with a partly erased payload.
        self.memory.write(&self.segment.memory, start, &[Line::ZERO]);
        let blank = &BLANK[..payload_lines(header)];
        self.memory.write(&self.segment.memory, payload_start(start), blank);
        self.segment.hints.forget_from(start);
    }

    /// Makes segment `number` the current one. It must be the current one or an earlier one.
    fn go_back(&mut self, number: u64, durability: Durability) -> Result<(), StoreError> {
        while self.segment.memory.number() > number {
            if durability == Durability::Disk {
                self.sync_segment()?;
            }
            let before = self.segment.memory.number() - 1;
            let path = self.log.segment_path(before);
            let memory = self
                .memory
                .open_segment(before)
                .map_err(StoreError::allocating(&path, self.log.memory.segment_bytes()))?;
            let segment = self.log.segment_of(memory);
            self.blank.push(std::mem::replace(&mut self.segment, segment));
        }
        Ok(())
    }

    fn sync_segment(&self) -> Result<(), StoreError> {
        let path = self.log.segment_path(self.segment.memory.number());
        self.segment.memory.sync().map_err(StoreError::unsynced(&path))
    }

    /// Appended lines, committed or not: see [`LogWriter::written`].
    pub(crate) fn written<'a>(
        &'a self,
        segment: &'a LogSegment,
        at: Position,
        count: usize,
    ) -> Option<&'a [Line]> {
        self.memory.written(&segment.memory, at, count)
    }

    pub(crate) fn directory(&self) -> &Path {
        self.log.memory.directory()
    }

    /// A handle with which the journal's thread copies appended frames.
    pub(crate) fn appended_lines(&self) -> AppendedLines {
        self.memory.appended_lines()
    }

    /// Makes all frames up to `to`, the end of a frame, visible to readers.
    ///
    /// # Panics
    /// If this lowers the commit position or passes the last frame, which is a defect of the
    /// caller.
    #[inline]
    pub fn commit(&mut self, to: Position) {
        self.memory.commit(to);
    }

    /// For an event log as it was opened: up to this position, each command frame has all its
    /// events. Later frames may be the first events of a large command in which the engine crashed.
    #[must_use]
    pub fn found_whole(&self) -> Position {
        self.whole.max(self.committed())
    }

    /// The commit position.
    #[must_use]
    #[inline]
    pub fn committed(&self) -> Position {
        self.memory.committed()
    }

    /// The chain at the end of the log, including frames that are not committed.
    #[must_use]
    pub const fn chain(&self) -> &FrameChain {
        &self.chain
    }

    /// Makes all appended frames durable. Blocks until the disk has them.
    ///
    /// # Errors
    /// An error of the operating system. It is then unknown what is durable, and the node should
    /// stop.
    pub fn sync(&mut self) -> Result<(), StoreError> {
        self.reader().sync_between(self.synced, self.chain.end)?;
        self.synced = self.chain.end;
        Ok(())
    }

    /// A reader in this process, positioned before the first frame. It shares the writer's
    /// mappings.
    #[must_use]
    pub fn reader(&self) -> Reader {
        Reader::new(Arc::clone(&self.log))
    }

    /// A handle to release the log's oldest segments.
    #[must_use]
    pub fn retirement(&self) -> Retirement {
        self.retirement.clone()
    }

    /// Number of appends that had to wait for their segment to be prepared.
    #[must_use]
    pub const fn segments_late(&self) -> u64 {
        self.preparer.late()
    }
}

impl Drop for Writer {
    /// Leaves the whole log in its files. If the disk fails, the hot segments stay.
    fn drop(&mut self) {
        self.preparer.stop();
        self.behind_thread = None;
        if let Some(behind) = self.log.behind.get().filter(|_| !std::thread::panicking())
            && let Err(error) = behind.finish()
        {
            warn!(%error, "the hot segments stay for the next start");
        }
    }
}

impl FrameSink for Writer {
    type Error = StoreError;

    fn frame(&mut self, header: &FrameHeader, payload: &[Line]) -> Result<(), StoreError> {
        self.append(header, payload)
    }

    fn sealed(
        &mut self,
        header: &FrameHeader,
        payload: &[Line],
        chain: &FrameChain,
    ) -> Result<(), StoreError> {
        self.assert_continued(header, chain);
        debug_assert_eq!(chain.hash, chain_hash(header, payload));
        self.put(header, payload, *chain)
    }

    #[inline]
    fn room(&mut self, start: Position) -> Option<&mut [Line]> {
        if self.room != start {
            // If the segment cannot be created, `sealed` tries again and returns the error.
            if start < self.chain.end || self.enter_segment(start).is_err() {
                return None;
            }
            self.room = start;
        }
        Some(self.memory.room(&self.segment.memory, payload_start(start), FRAME_PAYLOAD_LINES_MAX))
    }

    fn sealed_in_room(
        &mut self,
        header: &FrameHeader,
        chain: &FrameChain,
    ) -> Result<(), StoreError> {
        assert_eq!(self.room, header.start, "the frame has no room");
        self.assert_continued(header, chain);
        self.end_frame(header, *chain);
        Ok(())
    }
}

/// Finds [`Writer::found_whole`] from the headers of an event log, in their order.
struct WholeCommands {
    /// Up to here, each command frame has all its events.
    end: Position,
    /// The index of the command frame that caused the last event frame.
    last_index: u64,
    /// The end of the last event frame.
    last_end: Position,
}

impl WholeCommands {
    const fn new() -> Self {
        Self { end: Position::FIRST, last_index: 0, last_end: Position::FIRST }
    }

    fn add_frame(&mut self, header: &FrameHeader) {
        if !may_continue(header) {
            self.end = frame_end(header);
        } else if header.index > self.last_index {
            // The events of another command frame begin here, so the earlier ones are complete.
            self.end = self.last_end;
        }
        self.last_index = header.index;
        self.last_end = frame_end(header);
    }
}

/// Checks that the file system of `directory`, which need not exist yet, has `need` bytes free. A
/// new log needs two segments, and then another one for each segment that it fills.
///
/// # Errors
/// [`StoreError::NoSpace`], or an error of the operating system.
pub fn check_space(directory: &Path, need: u64) -> Result<(), StoreError> {
    let existing = directory.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."));
    let free =
        file::free_bytes(existing).map_err(StoreError::io("ask for free space of", existing))?;
    if free < need {
        return Err(StoreError::NoSpace { path: directory.to_owned(), need, free });
    }
    Ok(())
}

/// Fails if the log has another kind or segment size. A first segment without a header is ignored
/// here; recovery decides whether it is new or damaged.
fn check_format(directory: &Path, kind: LogKind, segment_bytes: u64) -> Result<(), StoreError> {
    let Some(&first) = segment_numbers(directory)?.first() else { return Ok(()) };
    let Some((header, found)) = stored_header(directory, first)? else { return Ok(()) };
    let path = segment_path(directory, first);
    if found != kind {
        return Err(StoreError::Kind { path, found, wanted: kind });
    }
    if header.segment_bytes != segment_bytes {
        let found = header.segment_bytes;
        return Err(StoreError::SegmentSize { path, found, wanted: segment_bytes });
    }
    Ok(())
}

/// Blank lines, written over the payload of a frame that is cut.
static BLANK: [Line; 1024] = [Line::ZERO; 1024];

/// Opens the segment in which the log ends, and removes everything after the end.
fn resume(
    log: &Log,
    memory: &mut LogWriter,
    recovered: &Recovered,
) -> Result<LogSegment, StoreError> {
    let end = recovered.chain.end;
    // Uses the last byte, because the log may end exactly at the end of a segment.
    let last = log.segment_number(Position(end.0 - 1));
    for number in segment_numbers(log.memory.directory())? {
        if number > last || end == Position::FIRST {
            let path = log.segment_path(number);
            fs::remove_file(&path).map_err(StoreError::io("remove", &path))?;
        }
    }
    if end == Position::FIRST {
        return prepare_file(log, 0, Pace::AtOnce);
    }
    let path = log.segment_path(last);
    let segment = memory
        .open_segment(last)
        .map_err(StoreError::allocating(&path, log.memory.segment_bytes()))?;
    if let Some(torn) = &recovered.torn {
        blank_after(log, memory, &segment, end)?;
        // After a power loss, complete frames must not return. Other lines would be removed again.
        if torn.frames > 0 {
            segment.sync().map_err(StoreError::unsynced(&path))?;
            file::sync_name(&path).map_err(StoreError::unsynced(&path))?;
        }
    }
    Ok(log.segment_of(segment))
}

/// Overwrites the rest of an unfinished write, from `end` to the end of `segment`.
fn blank_after(
    log: &Log,
    memory: &mut LogWriter,
    segment: &Segment,
    end: Position,
) -> Result<(), StoreError> {
    let segment_bytes = log.memory.segment_bytes();
    // Unreadable sectors come first, because touching one through the mapping ends the process.
    let path = log.segment_path(segment.number());
    for block in unreadable_blocks(segment, &(end..Position(u64::MAX))) {
        let file = File::options().write(true).open(&path);
        file.and_then(|file| sectors::write_unreadable(&file, &[0], block.0 % segment_bytes))
            .map_err(StoreError::io("overwrite an unreadable sector of", &path))?;
    }
    let bytes_left = segment_bytes * (segment.number() + 1) - end.0;
    let lines_left = usize::try_from(bytes_left).expect("a 64-bit machine") / LINE_BYTES;
    for line in memory.room(segment, end, lines_left) {
        // Blank lines are only read, so that their pages stay clean.
        if *line != Line::ZERO {
            *line = Line::ZERO;
        }
    }
    Ok(())
}
