//! The parts of a log that its writer and its readers share: memory, format and frame index.
//!
//! Finds and checks single frames; does not keep a position.
//!
//! A log is *live* once a writer has opened it in this boot of the machine: its commit position is
//! then in shared memory. A *frozen* log is locked against writers, and its end must be found by
//! reading it. A writer recovers its log frozen, and then thaws it.

pub(crate) mod beginning;
pub(crate) mod index;
pub(crate) mod loading;
pub(crate) mod preparer;
pub(crate) mod retirement;
pub(crate) mod segment;

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, PoisonError, RwLock};

use rialto_protocol::types::{
    FRAME_HEADER_BYTES, FrameChain, FrameError, FrameHeader, LINE_BYTES, Line, Position,
    SEGMENT_HEADER_BYTES, STORED_NUMBER_LIMIT,
};
use rialto_runtime::sys::disk::file::DirectoryLock;
use rialto_runtime::sys::disk::sectors;
use rialto_runtime::sys::log_memory::{LogMemory, LogWriter, Segment, segment_path};
use zerocopy::FromBytes;

use self::index::{FrameIndex, Hints};
use self::loading::Loaded;
use self::segment::{SEGMENT_BYTES_MAX, SegmentHeader};
use crate::durability::behind::Behind;
use crate::integrity::damage::Report;
use crate::{Damage, LogKind, StoreError};

/// A log in this process.
#[derive(Debug)]
pub(crate) struct Log {
    pub(crate) memory: Arc<LogMemory>,
    pub(crate) kind: LogKind,
    /// The end of a frozen log, whose commit position is unknown.
    pub(crate) frozen_end: Position,
    pub(crate) index: Arc<FrameIndex>,
    /// Whether the writer opened this log. Its readers are then the node's stages.
    pub(crate) has_local_writer: bool,
    /// The chain after the retired segments, as far as this process knows. A replica reads it in
    /// each duty cycle, and must not wait for a background thread that reads it too.
    beginning: RwLock<FrameChain>,
    /// In the writer's process, if the log has hot segments.
    pub(crate) behind: OnceLock<Arc<Behind>>,
}

/// A mapped segment.
#[derive(Clone, Debug)]
pub(crate) struct LogSegment {
    pub(crate) memory: Arc<Segment>,
    pub(crate) hints: Arc<Hints>,
    pub(crate) loaded: Loaded,
}

impl Log {
    /// Opens the log in the locked directory. Its contents do not change while it is locked.
    ///
    /// # Errors
    /// As [`beginning::load`].
    pub(crate) fn frozen(
        lock: DirectoryLock,
        segment_bytes: u64,
        kind: LogKind,
    ) -> Result<Self, StoreError> {
        Self::new(LogMemory::frozen(lock, segment_bytes), kind)
    }

    /// Opens the log of `memory`. No frame starts are known yet.
    ///
    /// # Errors
    /// As [`beginning::load`].
    pub(crate) fn new(memory: Arc<LogMemory>, kind: LogKind) -> Result<Self, StoreError> {
        let index = Arc::new(FrameIndex::new(memory.segment_bytes()));
        let beginning = RwLock::new(beginning::load(memory.directory(), memory.segment_bytes())?);
        Ok(Self {
            memory,
            kind,
            frozen_end: Position::FIRST,
            index,
            has_local_writer: false,
            beginning,
            behind: OnceLock::new(),
        })
    }

    /// Turns a frozen log that ends at `end` into one that can be written.
    ///
    /// # Errors
    /// An error of the operating system.
    pub(crate) fn thaw(self, end: Position) -> io::Result<(LogWriter, Self)> {
        let Self { memory, kind, index, beginning, behind, .. } = self;
        let segment_bytes = memory.segment_bytes();
        let begin = beginning.read().unwrap_or_else(PoisonError::into_inner).end;
        let lock = memory.into_lock().expect("the walk unmapped its segments");
        let writer = LogWriter::start(lock, segment_bytes, begin, end)?;
        let memory = Arc::clone(writer.log());
        let log = Self {
            memory,
            kind,
            frozen_end: end,
            index,
            has_local_writer: true,
            beginning,
            behind,
        };
        Ok((writer, log))
    }

    /// The chain after the retired segments; empty if none were retired.
    pub(crate) fn beginning(&self) -> FrameChain {
        *self.beginning.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the beginning of the log to the end of `chain`.
    pub(crate) fn begin_after(&self, chain: FrameChain) {
        *self.beginning.write().unwrap_or_else(PoisonError::into_inner) = chain;
    }

    /// Whether segment `number` was retired, possibly just now by another process.
    fn is_retired(&self, number: u64) -> bool {
        let segment_bytes = self.memory.segment_bytes();
        if let Ok(beginning) = beginning::load(self.memory.directory(), segment_bytes) {
            self.begin_after(beginning);
        }
        number < self.segment_number(self.beginning().end)
    }

    /// The error for a position before the beginning of the log.
    pub(crate) fn retired(&self, position: Position) -> StoreError {
        let FrameChain { end, next_sequence, .. } = self.beginning();
        StoreError::Retired { position, first: end, sequence: next_sequence }
    }

    /// The report of damage at this position.
    pub(crate) const fn report(&self, position: Position) -> Report {
        Report { kind: self.kind, position, is_needed: self.has_local_writer }
    }

    /// Reports damage to the node, which repairs it from another host. Returns `Ok` after a pause
    /// if the caller should read again, and the error if no repair can be awaited.
    #[cold]
    pub(crate) fn await_repair(
        &self,
        position: Position,
        damage: Damage,
    ) -> Result<(), StoreError> {
        if self.report(position).await_repair(self.memory.directory()) {
            return Ok(());
        }
        let path = self.segment_path(self.segment_number(position));
        Err(StoreError::Unreadable { path, position, damage })
    }

    /// Whether the commit position is in shared memory, and so may still move.
    #[inline]
    pub(crate) fn is_live(&self) -> bool {
        self.memory.committed().is_some()
    }

    /// The position up to which readers may read.
    #[inline]
    pub(crate) fn committed(&self) -> Position {
        self.memory.committed().unwrap_or(self.frozen_end)
    }

    /// The position up to which the writer's bytes are final. Consensus may cut commands that are
    /// not committed. Events are committed only after their whole command frame, but never cut.
    pub(crate) fn final_end(&self) -> Position {
        match self.kind {
            LogKind::Commands => self.committed(),
            LogKind::Events => self.memory.appended().unwrap_or(self.frozen_end),
        }
    }

    /// The beginning of the segment that contains `at`.
    pub(crate) fn segment_start(&self, at: Position) -> Position {
        Position(at.0 - at.0 % self.memory.segment_bytes())
    }

    /// The numbers of the segments in ascending order, with hot ones that have no file yet.
    pub(crate) fn segment_numbers(&self) -> Result<Vec<u64>, StoreError> {
        let mut numbers = segment_numbers(self.memory.directory())?;
        numbers.extend(self.memory.hot_numbers());
        numbers.sort_unstable();
        numbers.dedup();
        Ok(numbers)
    }

    /// The number of the segment that contains `at`.
    #[inline]
    pub(crate) fn segment_number(&self, at: Position) -> u64 {
        // The size is a power of two, and a division takes up to 90 cycles.
        at.0 >> self.memory.segment_bytes().trailing_zeros()
    }

    /// The path of segment `number`.
    pub(crate) fn segment_path(&self, number: u64) -> PathBuf {
        segment_path(self.memory.directory(), number)
    }

    /// Maps segment `number` and checks its header.
    ///
    /// # Errors
    /// The segment was retired, is damaged, or cannot be mapped.
    pub(crate) fn segment(&self, number: u64) -> Result<LogSegment, SegmentError> {
        match self.sound_memory(number) {
            Ok(memory) => Ok(self.segment_of(memory)),
            // The beginning of the log is read only after an error. Until then, a reader need not
            // know of retired segments.
            Err(_) if self.is_retired(number) => Err(SegmentError::Retired),
            Err(error) => Err(error),
        }
    }

    /// The header of the first frame of segment `number`, if the segment header and the frame
    /// header are valid. A start asks this of every segment, so it maps none: a page fault would
    /// read megabytes around it.
    pub(crate) fn first_header(&self, number: u64) -> Option<FrameHeader> {
        let segment_bytes = self.memory.segment_bytes();
        let mut lines = [Line::ZERO; 2];
        let file = self.memory.open_file(number).ok()?.file;
        sectors::read_exact_at(&file, Line::bytes_mut(&mut lines), 0).ok()?;
        if lines[0] != SegmentHeader::new(self.kind, segment_bytes, number).line() {
            return None;
        }
        checked_header(Some(&lines[1..]), self.first_start(number)).ok().copied()
    }

    /// The position of the first frame of segment `number`.
    pub(crate) fn first_start(&self, number: u64) -> Position {
        Position(number * self.memory.segment_bytes()).plus(SEGMENT_HEADER_BYTES)
    }

    /// The mapped segment `memory` with its hints. Its header is not checked.
    pub(crate) fn segment_of(&self, memory: Arc<Segment>) -> LogSegment {
        let hints = self.index.segment(memory.number());
        LogSegment { memory, hints, loaded: Loaded::default() }
    }

    /// Maps segment `number`, if it has the header that this log expects there.
    fn sound_memory(&self, number: u64) -> Result<Arc<Segment>, SegmentError> {
        let memory = self.memory.segment(number).map_err(|error| match error.kind() {
            // Only a process that retires a segment locks its file exclusively.
            io::ErrorKind::NotFound | io::ErrorKind::WouldBlock => {
                SegmentError::Damage(Damage::SegmentMissing)
            }
            _ => SegmentError::Io(error),
        })?;
        let expected = SegmentHeader::new(self.kind, self.memory.segment_bytes(), number);
        let start = Position(number * self.memory.segment_bytes());
        if memory.first_unreadable(start..start.plus(1)).is_some() {
            return Err(SegmentError::Damage(Damage::Short));
        }
        match memory.lines(start, 1) {
            Some([line]) if *line == expected.line() => Ok(memory),
            _ => Err(SegmentError::Damage(Damage::SegmentHeader)),
        }
    }

    /// The position of the next frame after one that ends at `end`.
    #[inline]
    pub(crate) fn next_start(&self, end: Position) -> Position {
        FrameChain { end, ..FrameChain::empty(self.memory.segment_bytes()) }.next_start()
    }
}

/// Why a segment cannot be used.
#[derive(Debug)]
pub(crate) enum SegmentError {
    Io(io::Error),
    Damage(Damage),
    /// The segment was retired.
    Retired,
}

/// The position of the payload of the frame that starts at `start`.
#[inline]
pub(crate) const fn payload_start(start: Position) -> Position {
    start.plus(FRAME_HEADER_BYTES as u64)
}

/// The number of lines in a frame's payload.
#[inline]
pub(crate) const fn payload_lines(header: &FrameHeader) -> usize {
    header.payload_bytes as usize / LINE_BYTES
}

/// The position after a frame.
#[inline]
pub(crate) const fn frame_end(header: &FrameHeader) -> Position {
    header.start.plus(header.frame_bytes())
}

/// The header in the `line` at `start`, with its checksum and position checked.
#[inline]
pub(crate) fn checked_header(
    line: Option<&[Line]>,
    start: Position,
) -> Result<&FrameHeader, Damage> {
    let line = line.ok_or(Damage::Short)?;
    let header = FrameHeader::ref_from_bytes(Line::bytes(line)).expect("a line is a header");
    if header.is_blank() {
        return Err(Damage::Blank);
    }
    header.check()?;
    if header.start != start {
        return Err(FrameError::Chain.into());
    }
    Ok(header)
}

/// Whether `path` exists. A file system that has shut down fails this, and has lost nothing.
pub(crate) fn exists(path: &Path) -> Result<bool, StoreError> {
    path.try_exists().map_err(StoreError::io("examine", path))
}

/// No log reaches this segment, and the positions in the earlier ones do not overflow.
const SEGMENT_NUMBER_LIMIT: u64 = STORED_NUMBER_LIMIT / SEGMENT_BYTES_MAX;

/// The numbers of the segment files in `directory`, in ascending order. Files with other names are
/// ignored.
pub(crate) fn segment_numbers(directory: &Path) -> Result<Vec<u64>, StoreError> {
    let entries = std::fs::read_dir(directory).map_err(StoreError::io("list", directory))?;
    let mut numbers = Vec::new();
    for entry in entries {
        let path = entry.map_err(StoreError::io("list", directory))?.path();
        let number = path.file_stem().and_then(|stem| stem.to_str()?.parse().ok());
        if let Some(number @ ..SEGMENT_NUMBER_LIMIT) = number
            && path == segment_path(directory, number)
        {
            numbers.push(number);
        }
    }
    numbers.sort_unstable();
    Ok(numbers)
}

/// An upper bound for the end of a frozen log: the end of the last segment with frames.
pub(crate) fn extent(log: &Log) -> Result<Position, StoreError> {
    let segment_bytes = log.memory.segment_bytes();
    for number in log.segment_numbers()?.into_iter().rev() {
        let path = log.segment_path(number);
        let segment = log.memory.segment(number).map_err(StoreError::io("map", &path))?;
        let first = log.first_start(number);
        if segment.first_unreadable(first..first.plus(1)).is_some()
            || segment.lines(first, 1).is_some_and(|line| line != [Line::ZERO])
        {
            return Ok(Position((number + 1) * segment_bytes));
        }
    }
    Ok(Position::FIRST)
}

/// The segment size and the kind of the log in `directory`, from the first segment with a valid
/// header. A segment without one is reported later, when the log is checked.
///
/// # Errors
/// [`StoreError::NoLog`], [`StoreError::NoFormat`], or as [`stored_header`].
pub(crate) fn format_of(directory: &Path) -> Result<(u64, LogKind), StoreError> {
    let numbers = segment_numbers(directory)?;
    for &number in &numbers {
        if let Some((header, kind)) = stored_header(directory, number)? {
            return Ok((header.segment_bytes, kind));
        }
    }
    let path = directory.to_owned();
    Err(if numbers.is_empty() { StoreError::NoLog { path } } else { StoreError::NoFormat { path } })
}

/// The header of segment `number` in `directory` with the log's kind; `None` if the header is
/// missing, unreadable or invalid.
///
/// # Errors
/// An error of the operating system, or [`StoreError::Version`].
pub(crate) fn stored_header(
    directory: &Path,
    number: u64,
) -> Result<Option<(SegmentHeader, LogKind)>, StoreError> {
    let path = segment_path(directory, number);
    let file = match File::open(&path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(StoreError::io("open", &path)(error)),
    };
    let mut line = Line::ZERO;
    match sectors::read_exact_at(&file, &mut line.0, 0) {
        Ok(()) => {}
        Err(error) if sectors::is_unreadable(&error) => return Ok(None),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        Err(error) => return Err(StoreError::io("read", &path)(error)),
    }
    let Some((header, kind)) = SegmentHeader::parse(&line) else { return Ok(None) };
    let reads = SegmentHeader::VERSION;
    if header.version != reads {
        return Err(StoreError::Version { path, found: header.version, reads });
    }
    Ok(Some((header, kind)))
}
