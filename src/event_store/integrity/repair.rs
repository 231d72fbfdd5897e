//! Repairs a damaged log from a copy: frames that are damaged or missing are replaced by those of
//! the copy.
//!
//! Nothing is written until all frames of the copy are checked and agree with the sound frames of
//! the log before and after each damage. Sound frames are never replaced. An interrupted repair can
//! be repeated.

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use rialto_protocol::types::{
    FRAME_BYTES_MAX, FrameChain, FrameHeader, LINE_BYTES, Line, Position, SEGMENT_HEADER_BYTES,
};
use rialto_runtime::sys::disk::file::DirectoryLock;
use rialto_runtime::sys::disk::{file, sectors};

use crate::integrity::recovery::{Expectation, Walk, begins_with_frame, judge_end, recover};
use crate::log::loading::readable_runs;
use crate::log::{Log, LogSegment, SegmentError, extent, format_of};
use crate::{Damage, JournaledEnd, LogKind, StoreError, has_kept_memory, write_out};

/// The changes that a repair made, or would make.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repair {
    /// The replaced frames in the order of the log; empty if the log is undamaged.
    pub repaired: Vec<RepairedRange>,
    /// Number of frames in the copy. All of them are sound.
    pub frames: u64,
    /// The end of the repaired log.
    pub end: Position,
}

/// Consecutive frames of one segment that are replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RepairedRange {
    /// The segment.
    pub path: PathBuf,
    /// The position of the first frame.
    pub from: Position,
    /// The end of the last frame.
    pub to: Position,
    /// Number of frames.
    pub frames: u64,
}

/// Why a log cannot be repaired from a copy. Nothing was written.
#[derive(Debug, thiserror::Error)]
pub enum RepairError {
    /// The log or the copy cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The copy is damaged, too.
    #[error("the copy is damaged: {0}")]
    Copy(#[source] StoreError),
    /// The given copy is the log itself.
    #[error("{}: this is the log itself, not a copy of it", path.display())]
    Same {
        /// The directory.
        path: PathBuf,
    },
    /// The log has a sound frame where the copy has another one.
    #[error(
        "at position {position} the log has a sound frame that the copy does not have: it is not a \
         copy of this log, or both were written after the copy was made; nothing was written"
    )]
    Rival {
        /// The position of the frame.
        position: Position,
    },
    /// The copy begins after the beginning of the log.
    #[error("the copy begins at position {copy}, but the log at {log}: use an older copy")]
    CopyBegins {
        /// The beginning of the copy.
        copy: Position,
        /// The beginning of the log.
        log: Position,
    },
    /// The damage lies after the end of the copy.
    #[error("the copy ends at position {end}, but the log is damaged after that: {damage}")]
    CopyEnds {
        /// The end of the copy.
        end: Position,
        /// The damage in the log.
        damage: StoreError,
    },
}

/// Repairs the log in `directory`, which may be missing, from the copy in `from`. Both are locked
/// during the repair. With `dry_run`, nothing is written. `progress` gets the position up to which
/// the copy was compared, and an upper bound for the last position.
///
/// # Errors
/// [`RepairError`]. Nothing was written, unless an error of the operating system or a new reader of
/// the log interrupted the repair; then repeat it.
///
/// # Panics
/// If the repaired log is not as planned, which is a defect of this function.
pub fn repair(
    directory: &Path,
    from: &Path,
    dry_run: bool,
    mut progress: impl FnMut(Position, Position),
) -> Result<Repair, RepairError> {
    if fs::canonicalize(directory).is_ok_and(|own| fs::canonicalize(from).ok() == Some(own)) {
        return Err(RepairError::Same { path: directory.to_owned() });
    }
    let (segment_bytes, kind) = format_of(from)?;
    check_same_format(directory, kind, segment_bytes)?;
    let copy = Log::frozen(locked(from, DirectoryLock::shared)?, segment_bytes, kind)?;
    file::create_directory(directory).map_err(StoreError::io("create", directory))?;
    if !dry_run {
        write_out(directory, 0)?;
    }
    // After a power cut the end of the segments has holes, which the next start fills.
    let has_holes = !has_kept_memory(directory, None)? && JournaledEnd::is_left_open(directory);
    let unsynced = if has_holes { u64::MAX } else { 0 };
    let lock = locked(directory, DirectoryLock::exclusive)?;
    let own = Log::frozen(lock, segment_bytes, kind)?;

    let extent = extent(&copy)?;
    let plan = Plan::make(&own, &copy, unsynced, &mut |done| progress(done, extent))?;
    let Plan { repaired, frames, end } = plan;
    if !dry_run && !repaired.is_empty() {
        // The log is no longer mapped, so its bytes may change.
        let lock = own.memory.into_lock().expect("the plan unmapped its segments");
        let by_segment = || repaired.chunk_by(|a, b| a.path == b.path);
        for runs in by_segment() {
            open_to_repair(&runs[0].path)?;
        }
        for runs in by_segment() {
            let file = open_to_repair(&runs[0].path)?;
            for run in runs {
                replace_frames(&file.0, &copy, run)?;
            }
        }
        let own = Log::frozen(lock, segment_bytes, kind)?;
        let expectation = Expectation { acknowledged: end, unsynced, ..Expectation::NONE };
        let repaired = recover(&own, expectation, &mut |_| ())?;
        assert_eq!(repaired.chain.end, end, "the repaired log differs from the plan");
    }
    if !dry_run {
        // This also syncs segments that an earlier repair created before it failed.
        file::sync_directory(directory).map_err(StoreError::io("sync", directory))?;
    }
    Ok(Repair { repaired, frames, end })
}

/// The frames to replace.
struct Plan {
    repaired: Vec<RepairedRange>,
    frames: u64,
    end: Position,
}

impl Plan {
    /// `unsynced` is that of the log's [`Expectation`].
    fn make(
        own: &Log,
        copy: &Log,
        unsynced: u64,
        progress: &mut dyn FnMut(Position),
    ) -> Result<Self, RepairError> {
        let mut plan = Self { repaired: Vec::new(), frames: 0, end: Position::FIRST };
        let begins = own.beginning();
        if begins.end < copy.beginning().end {
            return Err(RepairError::CopyBegins { copy: copy.beginning().end, log: begins.end });
        }
        let mut walk = Walk::new(copy);
        let mut damaged = DamagedLog { log: own, segment: None };
        let copied = loop {
            let before = walk.chain;
            match walk.step() {
                // This frame was retired from the log after the copy was made.
                Ok(header) if header.start < begins.end => {}
                Ok(header) => {
                    let frame = walk.last_frame(&header);
                    match damaged.holds(&before, header.start, frame) {
                        Ok(true) => {}
                        Ok(false) => plan.add(own, &header),
                        // The copy diverges here, as a restored backup does. The log's own frame
                        // has the hash of all earlier ones, which proves the replacements so far.
                        Err(RepairError::Rival { .. })
                            if !plan.repaired.is_empty()
                                && Walk::after(own, before).step().is_ok() =>
                        {
                            break before;
                        }
                        Err(error) => return Err(error),
                    }
                    progress(walk.chain.end);
                }
                Err(SegmentError::Damage(damage)) => {
                    // An unfinished write at its end does not make the copy's frames suspect.
                    judge_end(&walk, damage, Expectation::NONE).map_err(RepairError::Copy)?;
                    break walk.chain;
                }
                Err(error) => return Err(walk.error(error).into()),
            }
        };
        plan.frames = walk.frames;

        // The log may continue after the end of the copy; this part must be undamaged.
        let mut rest = Walk::after(own, copied);
        let stopped = loop {
            match rest.step() {
                Ok(_) => {}
                Err(SegmentError::Damage(damage)) => break damage,
                Err(error) => return Err(rest.error(error).into()),
            }
        };
        // If the copy ends within an unreadable block, the repair leaves the rest of that blank.
        let is_blanked = stopped == Damage::Short
            && plan.repaired.last().is_some_and(|run| run.to == rest.chain.end)
            && !rest.chain.end.0.is_multiple_of(sectors::BLOCK_BYTES);
        let stopped = if is_blanked { Damage::Blank } else { stopped };
        judge_end(&rest, stopped, Expectation { unsynced, ..Expectation::NONE })
            .map_err(|damage| RepairError::CopyEnds { end: copied.end, damage })?;
        plan.end = rest.chain.end;
        Ok(plan)
    }

    /// Adds a frame to those to replace.
    fn add(&mut self, own: &Log, header: &FrameHeader) {
        let path = own.segment_path(own.segment_number(header.start));
        let to = header.start.plus(header.frame_bytes());
        match self.repaired.last_mut() {
            Some(run) if run.to == header.start && run.path == path => {
                run.to = to;
                run.frames += 1;
            }
            _ => self.repaired.push(RepairedRange { path, from: header.start, to, frames: 1 }),
        }
    }
}

/// The damaged log, for comparisons with the copy.
struct DamagedLog<'a> {
    log: &'a Log,
    /// The last segment that was compared.
    segment: Option<Compared>,
}

/// A segment of the damaged log.
struct Compared {
    segment: LogSegment,
    has_header: bool,
}

impl DamagedLog<'_> {
    /// Whether the log has the copy's frame, whose lines are `expected`. `before` is the chain
    /// before it.
    ///
    /// # Errors
    /// [`RepairError::Rival`] if the log has another sound frame there, or an error of the
    /// operating system.
    fn holds(
        &mut self,
        before: &FrameChain,
        start: Position,
        expected: &[Line],
    ) -> Result<bool, RepairError> {
        let log = self.log;
        let bytes = size_of_val(expected) as u64;
        let Some(Compared { segment, has_header }) = self.segment(log.segment_number(start))?
        else {
            return Ok(false);
        };
        if segment.load(log, start, bytes).is_ok()
            && segment.memory.lines(start, expected.len()) == Some(expected)
        {
            return Ok(*has_header);
        }
        // A conflicting frame may begin anywhere within the expected one.
        let reach = start..start.plus(bytes + FRAME_BYTES_MAX);
        let unreadable = segment.memory.first_unreadable(reach.clone());
        let (_, found) = readable_runs(&segment.memory, &reach, unreadable.as_slice())[0];
        for line in 0..expected.len().min(found.len()) {
            let at = start.plus((line * LINE_BYTES) as u64);
            // Another sound frame at this place means that the copy is of another log. But
            // participants choose some bytes of records, so lines that the copy has as well do not
            // count as a frame.
            if found[line] != expected[line] && begins_with_frame(&found[line..], at, before) {
                return Err(RepairError::Rival { position: at });
            }
        }
        Ok(false)
    }

    /// Segment `number`; `None` if it is missing.
    fn segment(&mut self, number: u64) -> Result<Option<&Compared>, StoreError> {
        let log = self.log;
        if self.segment.as_ref().is_none_or(|held| held.segment.memory.number() != number) {
            let segment = match log.memory.segment(number) {
                Ok(memory) => log.segment_of(memory),
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
                Err(error) => return Err(StoreError::io("map", &log.segment_path(number))(error)),
            };
            let has_header = log.segment(number).is_ok();
            self.segment = Some(Compared { segment, has_header });
        }
        Ok(self.segment.as_ref())
    }
}

/// Opens the file of a segment with an exclusive lock. This fails if another process has mapped it,
/// such as a reader that was started while the node ran.
fn open_to_repair(path: &Path) -> Result<Locked, StoreError> {
    let file = File::options().read(true).write(true).create(true).truncate(false).open(path);
    let file = file.map_err(StoreError::io("open", path))?;
    match file.try_lock() {
        Ok(()) => Ok(Locked(file)),
        Err(TryLockError::WouldBlock) => Err(StoreError::Locked { path: path.to_owned() }),
        Err(TryLockError::Error(error)) => Err(StoreError::io("lock", path)(error)),
    }
}

/// The file of a segment, exclusively locked.
struct Locked(File);

impl Drop for Locked {
    /// Unlocks explicitly, because a child process that another thread is starting may have
    /// inherited the file.
    fn drop(&mut self) {
        let _ = self.0.unlock();
    }
}

/// Replaces consecutive frames. If the file has no valid segment header, its contents are
/// discarded; the frames to replace are then all those of the segment.
fn replace_frames(file: &File, copy: &Log, run: &RepairedRange) -> Result<(), StoreError> {
    let segment_bytes = copy.memory.segment_bytes();
    let number = copy.segment_number(run.from);
    let path = &run.path;
    let start = number * segment_bytes;
    let source = copy.memory.segment(number).map_err(StoreError::io("map", path))?;
    let lines = |from: Position, bytes: u64| {
        let count = usize::try_from(bytes).expect("a 64-bit machine") / LINE_BYTES;
        Line::bytes(source.lines(from, count).expect("verified before"))
    };
    let header = lines(Position(start), SEGMENT_HEADER_BYTES);
    let frames = lines(run.from, run.to.0 - run.from.0);
    let mut found = Line::ZERO;
    if sectors::read_exact_at(file, &mut found.0, 0).is_err() || found.0 != header {
        file.set_len(0).map_err(StoreError::io("empty", path))?;
    }
    file::allocate(file, segment_bytes).map_err(StoreError::allocating(path, segment_bytes))?;
    // The header is written last. Without it, the segment counts as damaged after an interruption.
    let written = || -> io::Result<()> {
        sectors::write_unreadable(file, frames, run.from.0 - start)?;
        file.write_all_at(frames, run.from.0 - start)?;
        file.sync_data()?;
        file.write_all_at(header, 0)?;
        file.sync_all()
    };
    written().map_err(|error| {
        // After a failed sync, memory may have data that the disk lacks. It is erased, so that the
        // next repair does not take it for repaired.
        let blank = vec![0; frames.len()];
        let _ = file.write_all_at(&blank, run.from.0 - start);
        StoreError::io("write", path)(error)
    })
}

/// Fails if the log is not of the same kind as the copy. A log without valid headers has no kind.
fn check_same_format(
    directory: &Path,
    kind: LogKind,
    segment_bytes: u64,
) -> Result<(), StoreError> {
    if !crate::log::exists(directory)? {
        return Ok(());
    }
    let path = directory.to_owned();
    match format_of(directory) {
        Err(StoreError::NoLog { .. } | StoreError::NoFormat { .. }) => Ok(()),
        Err(error) => Err(error),
        Ok((_, found)) if found != kind => Err(StoreError::Kind { path, found, wanted: kind }),
        Ok((found, _)) if found != segment_bytes => {
            Err(StoreError::SegmentSize { path, found, wanted: segment_bytes })
        }
        Ok(_) => Ok(()),
    }
}

fn locked(
    directory: &Path,
    lock: fn(&Path) -> io::Result<Option<DirectoryLock>>,
) -> Result<DirectoryLock, StoreError> {
    lock(directory)
        .map_err(StoreError::io("lock", directory))?
        .ok_or_else(|| StoreError::Locked { path: directory.to_owned() })
}
