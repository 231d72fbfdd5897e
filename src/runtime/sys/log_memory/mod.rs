//! The mapped memory of a log. One writer writes after the commit position, and readers read before
//! it.
//!
//! This module does not know frames. Every `SAFETY` comment here relies on these rules:
//!
//! 1. A log's directory has at most one [`LogWriter`], because the writer holds the exclusive lock.
//! 2. A [`LogWriter`] never writes before the commit position, and never lowers it.
//! 3. Readers get slices only before the commit position, after an Acquire load of it; the writer
//!    stores it with Release after the bytes. So the bytes of a slice never change. Only the
//!    [`LogWriter`] gets slices after the commit position, and it is borrowed in the meantime.
//! 4. A *frozen* log may be read anywhere: its lock excludes all writers as long as a slice can
//!    exist.
//! 5. Every process that maps a segment holds a shared lock (`flock`) on its file as long as the
//!    mapping exists. The file of a retired segment is written again only under the exclusive lock,
//!    which is possible only if no process maps it. So is that of a segment that is no longer hot.
//! 6. A [`LogWriter`] never writes before the append position. It lowers that position, and ends,
//!    only under a lock that [`AppendedLines`] holds while it copies.
//! 7. A mapping that [is stale](Segment::is_stale) may lack committed bytes, or get them later.
//!    Readers ask that after they load the commit position, and then map the segment again.
//!
//! A disk that returns other bytes breaks rule 3, and so does the repair that puts the committed
//! ones back. Readers use such bytes only for a checksum, which fails until all are back.
//!
//! Between processes this holds only if nothing else writes these files. If another program
//! truncates a segment, processes that map it die with SIGBUS; if it writes into one, it breaks
//! rule 3. So only the node's user should have write access to the directory. A full disk is
//! harmless on file systems that write in place (ext4, XFS, tmpfs), because every byte is allocated
//! before it is mapped. Copy-on-write file systems (btrfs, ZFS) may need new space for any write,
//! so a full disk kills a process that writes a mapping of their files.

mod appended;
mod creating;
mod hot;

use std::assert_matches;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, RwLock, Weak};

use memmap2::{Advice, MmapOptions, MmapRaw};
use rialto_protocol::types::{LINE_BYTES, Line, Position};
use zerocopy::FromBytes;

pub use self::appended::AppendedLines;
pub use self::creating::Pace;
pub use self::hot::{HotPlace, HotSegments, remove_hot_segments, remove_with_hot_segments};
use super::disk::file::{self, DirectoryLock, Presence};
use super::disk::sectors::{BLOCK_BYTES, cache_alone};
use super::log_positions::{APPEND_WORD, COMMIT_WORD, HotRange, Positions, WriterState};
use super::memory::{is_sparing, prefetch_at};

/// The name of a retired segment's file that will be reused.
pub const SPARE_FILE: &str = "spare";

/// The path of segment `number` of the log in `directory`.
#[must_use]
pub fn segment_path(directory: &Path, number: u64) -> PathBuf {
    directory.join(format!("{number:08}.seg"))
}

/// The segments of a log in this process. Each is mapped only once at a time.
#[derive(Debug)]
pub struct LogMemory {
    directory: PathBuf,
    segment_bytes: u64,
    bound: Bound,
    /// Whether the file system is in memory, so that nothing is written back.
    is_volatile: bool,
    mapped: Mutex<Vec<(u64, Weak<Segment>)>>,
    /// The lock of rule 6. It is set when the writer ends.
    retraction: RwLock<bool>,
}

/// Which part of the log may be read.
#[derive(Debug)]
enum Bound {
    /// The part before the commit position.
    Live(Positions),
    /// Everything, because the lock excludes writers. The last one may have left hot segments.
    Frozen { lock: DirectoryLock, left: Option<Positions> },
}

/// The open file of a segment, with a shared lock.
#[derive(Debug)]
pub struct SegmentFile {
    /// The hot segment if there is one, and otherwise the file in the log's directory.
    pub file: File,
    /// Which of the two it is.
    pub is_hot: bool,
    /// The count of the positions file before it was opened.
    starts: u64,
}

/// The part of a log that a dead writer has left in hot segments.
#[derive(Clone, Copy, Debug)]
pub struct HotLeft {
    /// The beginning of the first hot segment.
    pub start: Position,
    /// The files of the segments are durable up to here.
    pub durable: Position,
    /// The append position.
    pub appended: Position,
}

impl LogMemory {
    /// Opens the log in `directory` that a process is writing, or has written since the machine's
    /// boot. `None` if there was no such process; the commit position is then unknown.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn live(directory: &Path, segment_bytes: u64) -> io::Result<Option<Arc<Self>>> {
        let positions = Positions::of_this_boot(directory)?;
        Ok(positions.map(|positions| Self::new(directory, segment_bytes, Bound::Live(positions))))
    }

    /// Opens the log in the locked directory. Its contents do not change while it is locked.
    #[must_use]
    pub fn frozen(lock: DirectoryLock, segment_bytes: u64) -> Arc<Self> {
        let directory = lock.path().to_owned();
        let left = Positions::of_this_boot(&directory).ok().flatten();
        Self::new(&directory, segment_bytes, Bound::Frozen { lock, left })
    }

    /// Returns the lock of a frozen log, if none of its segments is in use.
    #[must_use]
    pub fn into_lock(self: Arc<Self>) -> Option<DirectoryLock> {
        match Arc::into_inner(self)?.bound {
            Bound::Frozen { lock, .. } => Some(lock),
            Bound::Live(_) => None,
        }
    }

    fn new(directory: &Path, segment_bytes: u64, bound: Bound) -> Arc<Self> {
        let is_volatile = file::is_in_memory(directory).unwrap_or(false);
        Arc::new(Self {
            directory: directory.to_owned(),
            segment_bytes,
            bound,
            is_volatile,
            mapped: Mutex::default(),
            retraction: RwLock::new(false),
        })
    }

    /// The append position of the log in `directory`, if a writer of this boot has hot segments of
    /// it, or has left some.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn hot_end(directory: &Path) -> io::Result<Option<Position>> {
        let positions = Positions::of_this_boot(directory)?.filter(|it| it.hot().is_some());
        Ok(positions.map(|positions| Position(positions.load(APPEND_WORD))))
    }

    #[inline]
    fn positions(&self) -> Option<&Positions> {
        match &self.bound {
            Bound::Live(positions) => Some(positions),
            Bound::Frozen { left, .. } => left.as_ref(),
        }
    }

    #[inline]
    fn live_positions(&self) -> &Positions {
        match &self.bound {
            Bound::Live(positions) => positions,
            Bound::Frozen { .. } => unreachable!("a writer's log is live"),
        }
    }

    /// The numbers of the hot segments; `0..0` if there are none.
    #[must_use]
    pub fn hot_numbers(&self) -> Range<u64> {
        self.positions().and_then(Positions::hot).map_or(0..0, |hot| hot.numbers)
    }

    /// Whether segment `number` is hot.
    #[must_use]
    pub fn is_hot(&self, number: u64) -> bool {
        self.hot_numbers().contains(&number)
    }

    /// The position up to which the files are durable, while the log has hot segments.
    #[must_use]
    pub fn durable(&self) -> Option<Position> {
        self.positions()?.durable()
    }

    /// Publishes a higher durable position. Only one thread of the writer's process may at a time.
    pub fn raise_durable(&self, to: Position) {
        assert!(self.durable() < Some(to), "only a cut lowers the durable position");
        self.live_positions().set_durable(to);
    }

    /// As [`LogMemory::raise_durable`], before the frames after `end` are cut.
    pub fn lower_durable(&self, end: Position) {
        if self.durable() > Some(end) {
            self.live_positions().set_durable(end);
        }
    }

    /// What a dead writer has left of a frozen log in hot segments.
    #[must_use]
    pub fn hot_left(&self) -> Option<HotLeft> {
        let positions = self.positions()?;
        let Range { start, end } = positions.hot()?.numbers;
        Some(HotLeft {
            start: Position(start * self.segment_bytes),
            durable: positions.durable()?,
            appended: Position(positions.load(APPEND_WORD).min(end * self.segment_bytes)),
        })
    }

    /// Opens hot segment `number` that a dead writer has left, even if the positions file does not
    /// name it: that file may be an earlier copy.
    ///
    /// # Errors
    /// An error of the operating system; [`io::ErrorKind::NotFound`] if there is no such segment.
    pub fn open_left(&self, number: u64) -> io::Result<File> {
        let hot = self.positions().and_then(Positions::hot).ok_or(io::ErrorKind::NotFound)?;
        self.open_hot(&hot, number)
    }

    /// Sends all readers to the files, which must have the whole log, and removes the hot segments.
    /// The caller has the log's exclusive lock.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn end_hot(&self) -> io::Result<()> {
        let Some(range) = self.positions().and_then(Positions::hot) else { return Ok(()) };
        match &self.bound {
            Bound::Live(positions) => positions.end_hot(),
            Bound::Frozen { .. } => Positions::to_change(&self.directory)?.end_hot(),
        }
        hot::remove_hot(&self.directory, &range)
    }

    /// The directory of the log.
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Whether the log's file system is in memory.
    #[must_use]
    pub const fn is_volatile(&self) -> bool {
        self.is_volatile
    }

    /// The size of the log's segments.
    #[must_use]
    pub const fn segment_bytes(&self) -> u64 {
        self.segment_bytes
    }

    /// The commit position; `None` for a frozen log, where it is unknown.
    #[must_use]
    #[inline]
    pub fn committed(&self) -> Option<Position> {
        match &self.bound {
            Bound::Live(positions) => Some(Position(positions.load(COMMIT_WORD))),
            Bound::Frozen { .. } => None,
        }
    }

    /// The append position; `None` for a frozen log.
    #[must_use]
    #[inline]
    pub fn appended(&self) -> Option<Position> {
        match &self.bound {
            Bound::Live(positions) => Some(Position(positions.load(APPEND_WORD))),
            Bound::Frozen { .. } => None,
        }
    }

    /// The first known positions from `at` on at which, by the writer's word, there is nothing but
    /// order flow. A frame starts at their end.
    #[must_use]
    pub fn routine(&self, at: Position) -> Option<Range<Position>> {
        let Bound::Live(positions) = &self.bound else { return None };
        let possible = positions.routines().filter(|range| range.end.is_possible());
        let ahead = possible.filter(|range| range.end > range.start.max(at));
        ahead.min_by_key(|range| range.start)
    }

    /// The state of the log's writer. A frozen log has none.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn writer(&self) -> io::Result<WriterState> {
        match &self.bound {
            Bound::Live(positions) => positions.writer(),
            Bound::Frozen { .. } => Ok(WriterState::Closed),
        }
    }

    /// Returns segment `number`: an existing mapping of this process, or a new one for reading. If
    /// the file is shorter than a segment, it has fewer lines; an incomplete last line is filled
    /// with zeroes.
    ///
    /// # Errors
    /// An error of the operating system; [`io::ErrorKind::WouldBlock`] if the file is just being
    /// reused.
    pub fn segment(self: &Arc<Self>, number: u64) -> io::Result<Arc<Segment>> {
        if let Some(segment) = self.mapped(number) {
            return Ok(segment);
        }
        let opened = self.open_file(number)?;
        // Whole lines never extend beyond the file's last page, whose rest reads as zeroes.
        let length = opened.file.metadata()?.len().next_multiple_of(LINE_BYTES as u64);
        let length = length.min(self.segment_bytes);
        let map = MmapOptions::new().len(to_usize(length)).map_raw_read_only(&opened.file)?;
        if (self.is_volatile || opened.is_hot) && !is_sparing() {
            let _only_for_speed = map.advise(Advice::HugePage);
        }
        Ok(self.register(Segment::new(self, number, opened, map, false)))
    }

    /// Opens the file that has the bytes of segment `number` now, for reading.
    ///
    /// # Errors
    /// As [`LogMemory::segment`].
    pub fn open_file(&self, number: u64) -> io::Result<SegmentFile> {
        loop {
            let starts = self.positions().map_or(0, Positions::starts);
            let hot = self.positions().and_then(Positions::hot);
            let Some(hot) = hot.filter(|hot| hot.numbers.contains(&number)) else {
                let file = File::open(segment_path(&self.directory, number))?;
                file.try_lock_shared()?;
                return Ok(SegmentFile { file, is_hot: false, starts });
            };
            let opened = self.open_hot(&hot, number);
            // A segment is given up before its file is reused or removed.
            let now = self.positions().and_then(Positions::hot);
            if now.is_some_and(|now| now.token == hot.token && now.numbers.contains(&number)) {
                let file = opened.map_err(|error| self.cannot_see_hot(&error))?;
                return Ok(SegmentFile { file, is_hot: true, starts });
            }
        }
    }

    fn open_hot(&self, hot: &HotRange, number: u64) -> io::Result<File> {
        let [in_memory, beside] = hot.paths(&self.directory, number);
        let file = File::open(in_memory).or_else(|error| File::open(beside).map_err(|_| error))?;
        file.try_lock_shared()?;
        Ok(file)
    }

    /// Its kind is never `NotFound`, which would pass for damage of the log.
    fn cannot_see_hot(&self, error: &io::Error) -> io::Error {
        let link = self.directory.join(super::log_positions::HOT_LINK);
        io::Error::other(format!(
            "its newest frames are in {}, which this process cannot read ({error}): give it the \
             same view of that directory as the node has, and the group of the logs",
            link.read_link().unwrap_or(link).display()
        ))
    }

    fn mapped(&self, number: u64) -> Option<Arc<Segment>> {
        let mapped = self.mapped.lock().unwrap_or_else(PoisonError::into_inner);
        let of_number = mapped.iter().filter(|(mapped, _)| *mapped == number);
        of_number.filter_map(|(_, segment)| segment.upgrade()).find(|it| !it.is_stale())
    }

    fn register(&self, segment: Segment) -> Arc<Segment> {
        let segment = Arc::new(segment);
        let mut mapped = self.mapped.lock().unwrap_or_else(PoisonError::into_inner);
        mapped.retain(|(_, other)| other.strong_count() > 0);
        mapped.push((segment.number, Arc::downgrade(&segment)));
        segment
    }
}

/// A mapped segment.
#[derive(Debug)]
pub struct Segment {
    log: Arc<LogMemory>,
    number: u64,
    /// The log position of the segment's first byte.
    start: u64,
    map: MmapRaw,
    /// Holds the shared lock. Declared after `map`, so that the mapping is removed first.
    file: File,
    writable: bool,
    is_hot: bool,
    /// See [`SegmentFile::starts`].
    starts: u64,
}

impl Segment {
    fn new(
        log: &Arc<LogMemory>,
        number: u64,
        opened: SegmentFile,
        map: MmapRaw,
        writable: bool,
    ) -> Self {
        let SegmentFile { file, is_hot, starts } = opened;
        let start = number * log.segment_bytes;
        Self { log: Arc::clone(log), number, start, map, file, writable, is_hot, starts }
    }

    /// Whether a reader must map the segment again: a writer has started or stopped since, or the
    /// segment is no longer hot, and its memory is wanted back.
    #[must_use]
    #[inline]
    pub fn is_stale(&self) -> bool {
        let Bound::Live(positions) = &self.log.bound else { return false };
        positions.starts() != self.starts || self.is_hot && self.number < positions.hot_first()
    }

    /// Whether the segment's pages are in memory, so that no read of them can fail or wait.
    #[must_use]
    #[inline]
    pub fn is_resident(&self) -> bool {
        self.is_hot || self.log.is_volatile
    }

    /// The segment's number in the log, from 0.
    #[must_use]
    pub const fn number(&self) -> u64 {
        self.number
    }

    /// Returns `count` lines from position `at`, or `None` if they extend beyond the commit
    /// position or the segment.
    ///
    /// # Panics
    /// If `at` is not a multiple of the line size.
    #[must_use]
    #[inline]
    pub fn lines(&self, at: Position, count: usize) -> Option<&[Line]> {
        let bytes = count.checked_mul(LINE_BYTES)?;
        let end = at.0.checked_add(bytes as u64)?;
        let readable = match &self.log.bound {
            Bound::Live(positions) => end <= positions.load(COMMIT_WORD),
            Bound::Frozen { .. } => true,
        };
        if !readable {
            return None;
        }
        let first = self.map.as_ptr().wrapping_add(self.offset(at, bytes)?);
        // The bytes do not change while the slice exists: before the commit position by rules 2 and
        // 3 above, in a frozen log by rule 4, because `self` holds the log, which holds the lock.
        // SAFETY: `offset` is `Some`, so `bytes` bytes from `first` are in the mapping, which lives
        // as long as `self`. They are initialised, as all bytes of a file, and do not change.
        let bytes = unsafe { std::slice::from_raw_parts(first, bytes) };
        Some(<[Line]>::ref_from_bytes(bytes).expect("whole lines, aligned as `offset` asserts"))
    }

    /// The position from which the file was never written, so that it reads as zeroes. A search for
    /// other bytes saves loading those pages.
    #[must_use]
    pub fn written_end(&self) -> Position {
        let end = file::data_end(&self.file).unwrap_or(self.map.len() as u64);
        Position(self.start + end.next_multiple_of(BLOCK_BYTES))
    }

    /// Returns all lines of a frozen log's segment from position `at` on; none if the file ends
    /// before.
    ///
    /// # Panics
    /// If the log is not frozen, or `at` is not a multiple of the line size.
    #[must_use]
    pub fn lines_from(&self, at: Position) -> &[Line] {
        assert_matches!(
            self.log.bound,
            Bound::Frozen { .. },
            "only a frozen log can be read to its end"
        );
        let end = self.start + self.map.len() as u64;
        let count = to_usize(end.saturating_sub(at.0)) / LINE_BYTES;
        self.lines(at, count).unwrap_or_default()
    }

    /// Makes everything written to this segment durable (`fdatasync`).
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    /// The offset of position `at` in the mapping, if `bytes` bytes from there are in it.
    #[inline]
    fn offset(&self, at: Position, bytes: usize) -> Option<usize> {
        let offset = usize::try_from(at.0.checked_sub(self.start)?).ok()?;
        assert!(offset.is_multiple_of(LINE_BYTES), "position {at} is not on a line's boundary");
        (offset.checked_add(bytes)? <= self.map.len()).then_some(offset)
    }

    /// Loads the pages of these positions, as far as the file has them. Returns the first position
    /// that the disk cannot read, if there is one. Unless the segment is in memory, this is a
    /// system call. A page fault on such a sector would end the process with SIGBUS.
    #[must_use]
    pub fn first_unreadable(&self, range: Range<Position>) -> Option<Position> {
        let within = |at: Position| at.0.saturating_sub(self.start).min(self.map.len() as u64);
        let from = within(range.start);
        let to = within(range.end);
        if self.is_resident() || from >= to || self.populate(from..to) {
            return None;
        }
        let is_readable = |block: u64| {
            self.populate(block..block + 1)
                || cache_alone(&self.file, block).is_ok() && self.populate(block..block + 1)
        };
        let mut blocks = (from / BLOCK_BYTES..to.div_ceil(BLOCK_BYTES)).map(|it| it * BLOCK_BYTES);
        let block = blocks.find(|block| !is_readable(*block))?;
        Some(Position(self.start + block.max(from)))
    }

    /// Whether reading these offsets raises no SIGBUS. Linux before 5.14 cannot tell.
    fn populate(&self, Range { start, end }: Range<u64>) -> bool {
        let advised =
            self.map.advise_range(Advice::PopulateRead, to_usize(start), to_usize(end - start));
        !advised.is_err_and(|error| error.raw_os_error() == Some(libc::EFAULT))
    }
}

/// The only writer of a log.
#[derive(Debug)]
pub struct LogWriter {
    log: Arc<LogMemory>,
    // Both are held until the last write is done. The lock is declared last, so that it is released
    // last.
    _presence: Presence,
    _lock: DirectoryLock,
}

impl LogWriter {
    /// Opens the log for writing. Its contents go from `begin` to `end`. An existing commit
    /// position is kept if it was written since the machine's boot, and otherwise reset.
    ///
    /// # Errors
    /// An error of the operating system.
    ///
    /// # Panics
    /// If the lock is not exclusive, or the log ends before its commit position.
    pub fn start(
        lock: DirectoryLock,
        segment_bytes: u64,
        begin: Position,
        end: Position,
    ) -> io::Result<Self> {
        assert!(lock.is_exclusive(), "a writer needs an exclusive lock");
        let (positions, presence) = Positions::start(lock.path(), begin, end)?;
        let log = LogMemory::new(lock.path(), segment_bytes, Bound::Live(positions));
        Ok(Self { log, _presence: presence, _lock: lock })
    }

    /// The log, for readers and for preparing segments.
    #[must_use]
    pub const fn log(&self) -> &Arc<LogMemory> {
        &self.log
    }

    /// Maps an existing segment for further writes. If the file is short or has holes, storage is
    /// allocated for them.
    ///
    /// # Errors
    /// An error of the operating system; [`io::ErrorKind::StorageFull`] if there is not enough
    /// space.
    pub fn open_segment(&mut self, number: u64) -> io::Result<Arc<Segment>> {
        if self.log.is_hot(number) {
            return self.log.segment(number);
        }
        let path = segment_path(&self.log.directory, number);
        let file = File::options().read(true).write(true).open(path)?;
        file.try_lock_shared()?;
        file::allocate(&file, self.log.segment_bytes)?;
        let opened = SegmentFile { file, is_hot: false, starts: self.positions().starts() };
        self.log.map_to_write(number, opened, Pace::AtOnce)
    }

    /// Writes `lines` at position `at`. Readers do not see them before [`LogWriter::commit`].
    ///
    /// # Panics
    /// If the lines would be before the append position or outside the segment, or if the segment
    /// belongs to another log or was mapped for reading. This is a defect of the caller.
    #[inline]
    pub fn write(&mut self, segment: &Segment, at: Position, lines: &[Line]) {
        let bytes = Line::bytes(lines);
        let first = self.place(segment, at, bytes.len());
        // `place` checks that the target is at or after the commit position. No other thread or
        // process writes there (rule 1, and `&mut self`), and no slice of it exists: `lines`
        // returns none, and the log is not frozen, since it has a writer.
        // SAFETY: `place` also checks that the target is in the mapping, which is writable and
        // outlives the call. Nothing else refers to it, so it cannot overlap the source.
        unsafe { std::ptr::copy_nonoverlapping(bytes.as_ptr(), first, bytes.len()) };
    }

    /// Returns `count` lines from position `at` to write into. Readers do not see them before
    /// [`LogWriter::commit`].
    ///
    /// # Panics
    /// As [`LogWriter::write`].
    #[inline]
    pub fn room<'a>(
        &'a mut self,
        segment: &'a Segment,
        at: Position,
        count: usize,
    ) -> &'a mut [Line] {
        let bytes = count * LINE_BYTES;
        let first = self.place(segment, at, bytes);
        // `place` checks that the bytes are at or after the commit position. No other reference to
        // them exists: no other thread or process writes there (rule 1), `lines` returns none of
        // them, and `written` and this function need the writer, which the slice borrows
        // exclusively.
        // SAFETY: `place` also checks that they are in the mapping, which is writable and lives as
        // long as `segment`. They are initialised, as all bytes of a file, and only used here.
        let bytes = unsafe { std::slice::from_raw_parts_mut(first, bytes) };
        <[Line]>::mut_from_bytes(bytes).expect("whole lines, aligned as `offset` asserts")
    }

    /// The address of position `at`, from which `bytes` bytes may be written.
    #[inline]
    fn place(&self, segment: &Segment, at: Position, bytes: usize) -> *mut u8 {
        assert!(Arc::ptr_eq(&segment.log, &self.log), "a segment of another log");
        assert!(segment.writable, "segment {} is mapped for reading", segment.number);
        // The commit position is never above the append position.
        assert!(at >= self.appended(), "write at {at}, before the append position");
        let offset = segment.offset(at, bytes).expect("a write stays in its segment");
        segment.map.as_mut_ptr().wrapping_add(offset)
    }

    /// Prefetches up to `count` lines from position `at` on, which will be written soon. Usually
    /// they are not in the CPU's cache, and a write would have to wait for them.
    #[inline]
    pub fn prefetch(&self, segment: &Segment, at: Position, count: usize) {
        // A prefetch beyond the segment does no harm, so the addresses need no check.
        let offset = to_usize(at.0.wrapping_sub(segment.start));
        let first = segment.map.as_ptr().wrapping_add(offset);
        for line in 0..count {
            prefetch_at(first.wrapping_add(line * LINE_BYTES));
        }
    }

    /// Returns `count` written lines from position `at`, committed or not; `None` if they extend
    /// beyond the append position or the segment.
    ///
    /// # Panics
    /// If the segment belongs to another log, or `at` is not a multiple of the line size.
    #[must_use]
    #[inline]
    pub fn written<'a>(
        &'a self,
        segment: &'a Segment,
        at: Position,
        count: usize,
    ) -> Option<&'a [Line]> {
        assert!(Arc::ptr_eq(&segment.log, &self.log), "a segment of another log");
        let bytes = count.checked_mul(LINE_BYTES)?;
        if at.0.checked_add(bytes as u64)? > self.appended().0 {
            return None;
        }
        let first = segment.map.as_ptr().wrapping_add(segment.offset(at, bytes)?);
        // The bytes do not change while the slice exists: only this writer writes to a segment with
        // frames (rule 1), and `write` and `room` need it exclusively, while the slice borrows it.
        // SAFETY: `offset` is `Some`, so `bytes` bytes from `first` are in the mapping, which lives
        // as long as `segment`. They are initialised, as all bytes of a file, and do not change.
        let bytes = unsafe { std::slice::from_raw_parts(first, bytes) };
        Some(<[Line]>::ref_from_bytes(bytes).expect("whole lines, aligned as `offset` asserts"))
    }

    /// Raises the append position.
    ///
    /// # Panics
    /// If this would lower it, which is a defect of the caller.
    #[inline]
    pub fn append(&mut self, to: Position) {
        assert!(to >= self.appended(), "append up to {to}, before the append position");
        self.positions().store(APPEND_WORD, to.0);
    }

    /// Lowers the append position, so that the lines from there on may be written again.
    ///
    /// # Panics
    /// If they are committed or were never appended, which is a defect of the caller.
    pub fn retract(&mut self, to: Position) {
        assert!((self.committed()..=self.appended()).contains(&to), "retraction to {to}");
        let _no_copy = self.log.retraction.write().unwrap_or_else(PoisonError::into_inner);
        self.positions().store(APPEND_WORD, to.0);
    }

    /// Extends [`LogMemory::routine`] up to a new frame, or begins it anew after that.
    #[inline]
    pub fn note_frame(&mut self, frame: Range<Position>, is_routine: bool) {
        self.positions().note_frame(frame, is_routine);
    }

    /// Makes everything before `to` visible to readers.
    ///
    /// # Panics
    /// If this would lower the commit position or pass the append position, which is a defect of
    /// the caller.
    #[inline]
    pub fn commit(&mut self, to: Position) {
        let committed = self.committed();
        let appended = self.appended();
        assert!(
            (committed..=appended).contains(&to),
            "commit to {to}, not between {committed} committed and {appended} appended"
        );
        self.positions().store(COMMIT_WORD, to.0);
    }

    /// The commit position.
    #[must_use]
    #[inline]
    pub fn committed(&self) -> Position {
        Position(self.positions().load(COMMIT_WORD))
    }

    /// The append position.
    #[must_use]
    #[inline]
    pub fn appended(&self) -> Position {
        Position(self.positions().load(APPEND_WORD))
    }

    #[inline]
    fn positions(&self) -> &Positions {
        self.log.live_positions()
    }
}

impl Drop for LogWriter {
    /// Marks the log as closed in order, except after a panic.
    fn drop(&mut self) {
        *self.log.retraction.write().unwrap_or_else(PoisonError::into_inner) = true;
        if !std::thread::panicking() {
            self.positions().close();
        }
    }
}

#[inline]
fn to_usize(bytes: u64) -> usize {
    usize::try_from(bytes).expect("a 64-bit machine")
}

#[cfg(test)]
mod tests;
