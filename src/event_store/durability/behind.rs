//! Writes the hot segments of a log to their files on the disk, behind the log's writer.
//!
//! A thread writes finished pieces, one at a time, so that the journal's writes wait for at most
//! one. A *sync* also writes the last partial block, flushes the disk, and publishes the log's
//! *durable position*. Only then can a hot segment be used again.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::sync::atomic::AtomicU64;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rialto_protocol::types::{LINE_BYTES, Line, Position};
use rialto_runtime::sync::lock;
use rialto_runtime::sys::disk::file;
use rialto_runtime::sys::disk::sectors::BLOCK_BYTES;
use rialto_runtime::sys::disk::uncached::open_for_direct_writes;
use rialto_runtime::sys::log_memory::{AppendedLines, LogMemory, Pace, segment_path};
use tracing::warn;
use zerocopy::{FromBytes, FromZeros as _, Immutable, IntoBytes, KnownLayout};

use crate::log::Log;
use crate::log::retirement::{Retirement, retire};
use crate::log::segment::SegmentHeader;
use crate::{LogKind, StoreError};

/// The size of a write. Pieces of 1 MiB delay the journal's writes noticeably.
pub(super) const PIECE_BYTES: u64 = 256 << 10;
/// The thread's pause while the log grows by less than a block in it, by less than half a piece,
/// and by more.
const PAUSES: [Duration; 3] =
    [Duration::from_millis(50), Duration::from_millis(6), Duration::from_millis(2)];

/// The unit of direct writes.
#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C, align(4096))]
struct Block([Line; 4_096 / LINE_BYTES]);

/// The files of a log with hot segments, shared by the threads that write and sync them.
pub(crate) struct Behind {
    memory: Arc<LogMemory>,
    kind: LogKind,
    /// Only the holder of this lock writes the files. `None` once the log's writer has ended.
    progress: Mutex<Option<Progress>>,
    /// The error that has ended all writes.
    failure: OnceLock<StoreError>,
    /// The number of hot segments that are not in memory.
    pub(crate) on_disk: AtomicU64,
}

struct Progress {
    lines: AppendedLines,
    /// The files have the log up to here. Only a cut lowers it.
    written: Position,
    /// The file that was written last, with its number.
    open: Option<(u64, File)>,
    /// The writer changes the last block during its write, so each write is of a copy.
    buffer: Vec<Block>,
}

impl Behind {
    /// For a log that is durable up to its end.
    pub(crate) fn new(log: &Log, lines: AppendedLines) -> Self {
        let buffer = vec![Block::new_zeroed(); to_usize(PIECE_BYTES / BLOCK_BYTES)];
        let progress = Progress { written: lines.end(), lines, open: None, buffer };
        Self {
            memory: Arc::clone(&log.memory),
            kind: log.kind,
            progress: Mutex::new(Some(progress)),
            failure: OnceLock::new(),
            on_disk: AtomicU64::default(),
        }
    }

    /// Fails once a write or a sync has failed.
    pub(crate) fn check(&self) -> Result<(), StoreError> {
        let Some(failure) = self.failure.get() else { return Ok(()) };
        let copy = |error: &io::Error| io::Error::new(error.kind(), error.to_string());
        Err(match failure {
            StoreError::NoSpace { path, need, free } => {
                StoreError::NoSpace { path: path.clone(), need: *need, free: *free }
            }
            StoreError::Unsynced { path, source } | StoreError::Io { path, source, .. } => {
                StoreError::Unsynced { path: path.clone(), source: copy(source) }
            }
            other => StoreError::Unsynced {
                path: self.memory.directory().to_owned(),
                source: io::Error::other(other.to_string()),
            },
        })
    }

    /// Makes the log durable up to `end`, which is appended. Blocks until the disk has it.
    pub(crate) fn sync_to(&self, end: Position) -> Result<(), StoreError> {
        self.with_progress(|progress| self.sync(progress, end))
    }

    /// Lets `erase` remove the frames after `end` from the hot segments, and then durably removes
    /// them from the files.
    pub(crate) fn cut(
        &self,
        end: Position,
        erase: impl FnOnce() -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        self.with_progress(|progress| {
            self.memory.lower_durable(end);
            erase()?;
            // From the last piece to the first, so that a crash leaves no frame after a gap.
            while progress.written > end {
                let last = progress.written.0 - 1;
                let piece = Position(last - last % PIECE_BYTES);
                let from = piece.max(Position(end.0 - end.0 % BLOCK_BYTES));
                self.write(progress, from, end.max(from), progress.written)?;
                progress.written = piece.max(end);
                if progress.written == end || piece.0.is_multiple_of(self.memory.segment_bytes()) {
                    self.flush(progress, self.number(piece))?;
                }
            }
            Ok(())
        })
    }

    /// Durably writes a part of one hot segment again, after the disk has damaged it.
    pub(crate) fn write_again(&self, from: Position, to: Position) -> Result<(), StoreError> {
        self.with_progress(|progress| {
            let to = Position(to.0.next_multiple_of(BLOCK_BYTES)).min(progress.written);
            // The damage may be that the file is gone.
            progress.open = None;
            let mut at = Position(from.0 - from.0 % BLOCK_BYTES);
            while at < to {
                let next = next_piece(at).min(to);
                self.write(progress, at, next, next)?;
                at = next;
            }
            self.flush(progress, self.number(from))
        })
    }

    /// Syncs the whole log, and removes its hot segments. After a failure they stay, for the next
    /// start.
    pub(crate) fn finish(&self) -> Result<(), StoreError> {
        let synced = self.with_progress(|progress| self.sync(progress, progress.lines.end()));
        *lock(&self.progress) = None;
        synced?;
        self.memory
            .end_hot()
            .map_err(StoreError::io("remove the hot segments of", self.memory.directory()))
    }

    /// Runs `work` unless an earlier write has failed. Linux reports a failed sync only once, so a
    /// later one that succeeds would not show that the log is durable.
    fn with_progress(
        &self,
        work: impl FnOnce(&mut Progress) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut progress = lock(&self.progress);
        self.check()?;
        if let Err(error) = progress.as_mut().map_or(Ok(()), work) {
            self.failure.set(error).expect("no work follows a failure");
        }
        self.check()
    }

    fn sync(&self, progress: &mut Progress, end: Position) -> Result<(), StoreError> {
        while let Some(durable) = self.memory.durable().filter(|durable| *durable < end) {
            let number = self.number(durable);
            let to = end.min(Position((number + 1) * self.memory.segment_bytes()));
            while progress.written < to {
                self.write_piece(progress, next_piece(progress.written).min(to))?;
            }
            self.flush(progress, number)?;
            self.memory.raise_durable(to);
        }
        Ok(())
    }

    /// Writes the log from the end of the last write up to `to`, which is in the same piece.
    fn write_piece(&self, progress: &mut Progress, to: Position) -> Result<(), StoreError> {
        let from = Position(progress.written.0 - progress.written.0 % BLOCK_BYTES);
        self.write(progress, from, to, to)?;
        progress.written = to;
        Ok(())
    }

    /// Writes the blocks from `from` up to `to`, within one piece. They get the log's bytes up to
    /// `data_end`, and zeroes after it.
    fn write(
        &self,
        progress: &mut Progress,
        from: Position,
        data_end: Position,
        to: Position,
    ) -> Result<(), StoreError> {
        let number = self.number(from);
        // After a cut into an earlier segment, the writer has that file itself in its mapping.
        if !self.memory.is_hot(number) {
            return Ok(());
        }
        self.open(progress, number)?;
        let Progress { lines, open, buffer, .. } = progress;
        let blocks = &mut buffer[..to_usize((to.0 - from.0).div_ceil(BLOCK_BYTES))];
        let all = <[Line]>::mut_from_bytes(blocks.as_mut_bytes()).expect("blocks are lines");
        let (data, blank) = all.split_at_mut(to_usize(data_end.0 - from.0) / LINE_BYTES);
        if !data.is_empty() {
            lines.copy(from, data).map_err(StoreError::io("map", &self.path(number)))?;
        }
        blank.fill(Line::ZERO);
        let (_, file) = open.as_ref().expect("it was just opened");
        let written = file.write_all_at(blocks.as_bytes(), from.0 % self.memory.segment_bytes());
        written.map_err(|source| StoreError::Unsynced { path: self.path(number), source })
    }

    fn flush(&self, progress: &mut Progress, number: u64) -> Result<(), StoreError> {
        self.open(progress, number)?;
        let (_, file) = progress.open.as_ref().expect("it was just opened");
        // A read of the file may have cached zeroes just before a direct write replaced them.
        let flushed = file.sync_data().and_then(|()| file::drop_cached(file));
        flushed.map_err(|source| StoreError::Unsynced { path: self.path(number), source })
    }

    /// Makes the file of segment `number` the open one. It is created when it is first needed.
    fn open(&self, progress: &mut Progress, number: u64) -> Result<(), StoreError> {
        if progress.open.as_ref().is_some_and(|(open, _)| *open == number) {
            return Ok(());
        }
        let path = self.path(number);
        create_if_missing(&self.memory, self.kind, number)?;
        let file = open_for_direct_writes(&path).map_err(StoreError::io("open", &path))?;
        progress.open = Some((number, file));
        Ok(())
    }

    fn number(&self, at: Position) -> u64 {
        at.0 / self.memory.segment_bytes()
    }

    fn path(&self, number: u64) -> PathBuf {
        segment_path(self.memory.directory(), number)
    }
}

impl std::fmt::Debug for Behind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Behind").field("failure", &self.failure).finish_non_exhaustive()
    }
}

/// The thread that writes finished pieces. It also retires old segments.
#[derive(Debug)]
pub(crate) struct BehindThread(Option<(Sender<()>, JoinHandle<()>)>);

impl BehindThread {
    pub(crate) fn start(
        log: &Arc<Log>,
        behind: &Arc<Behind>,
        retirement: Retirement,
    ) -> Result<Self, StoreError> {
        let mut worker = Worker {
            log: Arc::clone(log),
            behind: Arc::clone(behind),
            retirement,
            durable: Position::FIRST,
            durable_since: Instant::now(),
        };
        let (stop, stopped) = channel();
        let thread = thread::Builder::new()
            .name("behind".to_owned())
            .spawn(move || worker.run(&stopped))
            .map_err(StoreError::io("start a thread for", log.memory.directory()))?;
        Ok(Self(Some((stop, thread))))
    }
}

impl Drop for BehindThread {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            let _reported_by_the_panic = thread.join();
        }
    }
}

struct Worker {
    log: Arc<Log>,
    behind: Arc<Behind>,
    retirement: Retirement,
    /// The durable position at the last round, and since when it has stood.
    durable: Position,
    durable_since: Instant,
}

impl Worker {
    fn run(&mut self, stopped: &Receiver<()>) {
        let mut last = self.log.final_end();
        let mut pause = PAUSES[0];
        while stopped.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
            let end = self.log.final_end();
            // The node learns of a failure from `Behind::check`.
            if self.catch_up(end).is_err() {
                return;
            }
            pause = match end.0.saturating_sub(std::mem::replace(&mut last, end).0) {
                ..BLOCK_BYTES => PAUSES[0],
                grown if grown < PIECE_BYTES / 2 => PAUSES[1],
                _ => PAUSES[2],
            };
        }
    }

    /// Writes the pieces before `end`. Syncs each full segment, and a log that nobody else syncs.
    fn catch_up(&mut self, end: Position) -> Result<(), StoreError> {
        let behind = &*self.behind;
        let mut has_written = true;
        while std::mem::take(&mut has_written) {
            behind.with_progress(|progress| {
                let full = self.log.segment_start(progress.written);
                behind.sync(progress, full)?;
                let to = next_piece(progress.written);
                has_written = to <= end;
                if has_written { behind.write_piece(progress, to) } else { Ok(()) }
            })?;
        }

        // The node's checkpoints sync the commands at least once a second.
        let interval = Duration::from_secs(if self.log.kind == LogKind::Events { 1 } else { 2 });
        if self.durable_since.elapsed() >= interval {
            self.durable_since = Instant::now();
            behind.sync_to(end)?;
        }
        let durable = self.log.memory.durable().unwrap_or(end);
        let last = std::mem::replace(&mut self.durable, durable);
        if durable != last {
            self.durable_since = Instant::now();
        }
        // Retention keeps the segment of the last durable byte.
        let kept = |durable: Position| self.log.segment_number(Position(durable.0 - 1));
        if kept(durable) > kept(last)
            && let Err(error) = retire(&self.log, self.retirement.position())
        {
            warn!(%error, "cannot retire segments");
        }
        Ok(())
    }
}

pub(super) fn create_if_missing(
    memory: &LogMemory,
    kind: LogKind,
    number: u64,
) -> Result<(), StoreError> {
    let path = segment_path(memory.directory(), number);
    if crate::log::exists(&path)? {
        return Ok(());
    }
    let header = SegmentHeader::new(kind, memory.segment_bytes(), number).line();
    let created = memory.create_file(number, header, Pace::AtOnce);
    created.map(drop).map_err(StoreError::allocating(&path, memory.segment_bytes()))
}

/// The end of the piece in which the byte at `at` lies.
const fn next_piece(at: Position) -> Position {
    Position((at.0 + 1).next_multiple_of(PIECE_BYTES))
}

pub(super) fn to_usize(bytes: u64) -> usize {
    usize::try_from(bytes).expect("a 64-bit machine")
}
