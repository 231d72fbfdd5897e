//! The journal: makes appended commands durable with one write to the disk, in which the order
//! thread takes no part.
//!
//! ```text
//! order thread --append--> command log, hot -----checkpoint--> segments on the disk
//!       ^                       |
//!       | journaled             v new frames
//!       +--------------- journal's thread --one direct write at a time--> journal, a circular file
//! ```
//!
//! A frame is *journaled* once the journal or the segments have it durably; that confirms its
//! orders. A *checkpoint* syncs the committed frames in the segments, which frees their room in the
//! journal. A *run* begins with synced segments and an empty journal. Within a run the log only
//! grows. When consensus truncates the log (a *cut*), a new run begins, so the journal needs no
//! record of the cut.
//!
//! While the journal is on, these positions say how far the log has come, from the newest to the
//! oldest:
//!
//! 1. `announced`: the writer has told the journal's thread of the frames up to here.
//! 2. `written`: the thread has made them durable. It may pass `announced`, because it reads the
//!    end of the log itself.
//! 3. `journaled`: the thread has told the writer so. Orders are confirmed up to here.
//! 4. `synced` and `checkpoint`: the segments are durable up to the later of the two. The thread
//!    moves the first when a run begins or the journal is full, and a checkpoint moves the second.
//! 5. `durable`: the control file vouches for the segments up to here. The checkpoints begin there.

mod file;
mod format;
mod patch;
mod recovery;
mod ring;
#[cfg(test)]
mod tests;
mod worker;

use std::path::PathBuf;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::{self, JoinHandle};
use std::{fmt, io};

use rialto_protocol::types::{Nanos, Position};
use rialto_runtime::agent::{WatchedPin, wake};
use rialto_runtime::sys::scheduling::prefer_short_slices;

use self::file::{Inode, JournalFile};
use self::format::Header;
pub(crate) use self::format::random;
pub use self::format::{JOURNAL_FILE, JournalId, journal_bytes};
pub use self::recovery::{JournalFault, JournaledEnd};
pub(crate) use self::ring::read_header;
use self::worker::Worker;
use crate::{Durability, StoreError, Watermark, Writer};

/// While this many appended bytes are not journaled yet, new commands wait in their rings.
const WAITING_BYTES_MAX: u64 = 16 << 20;

/// All that a [`Journal`] needs besides its log.
#[derive(Clone, Copy, Debug)]
pub struct JournalOptions {
    /// Whether the journal is on from the start.
    pub durability: Durability,
    /// The segments are known to be durable up to here.
    pub durable: Position,
    /// The id that the control file has now.
    pub previous_id: Option<JournalId>,
    /// The core on which the journal's thread polls; `None` = it sleeps until there are frames.
    pub core: Option<usize>,
}

/// The journal of a command log, as the log's writer uses it. Drop it before the writer.
pub struct Journal {
    shared: Arc<Shared>,
    /// The thread holds this lock for each step. The writer takes it only to cut or to close.
    worker: Arc<Mutex<Worker>>,
    /// `None` only during `drop`.
    thread: Option<JoinHandle<()>>,
    id: JournalId,
    durability: Durability,
    /// The end of the log for which the thread was last woken.
    announced: Position,
}

/// The state that the writer, the journal's thread and the checkpoints share.
#[derive(Debug, Default)]
struct Shared {
    path: PathBuf,
    /// The open file, to which `path` must lead.
    inode: Inode,
    is_on: AtomicBool,
    is_stopped: AtomicBool,
    /// The end of the last journaled frame.
    journaled: AtomicU64,
    has_failed: AtomicBool,
    /// The error that has ended the thread, until the writer takes it.
    failure: Mutex<Option<StoreError>>,
    /// The segments are durable up to here, and all of that is committed.
    checkpoint: AtomicU64,
    wants_checkpoint: AtomicBool,
    /// Whether a sync of the segments has failed. The lock is held during each sync.
    has_failed_sync: Mutex<bool>,
    statistics: Statistics,
}

impl Journal {
    /// Opens or creates the journal of `log`, and gives it a new id. With [`Durability::Disk`] the
    /// whole log is durable on return. The file's earlier contents are discarded, so the frames
    /// of the last run must have been [copied](JournaledEnd::copy_to_segments) to the segments.
    ///
    /// Call this from a thread that is not pinned, because the journal's thread inherits its cores.
    ///
    /// # Errors
    /// [`StoreError::NoSpace`], [`StoreError::Unsynced`], or an error of the operating system.
    pub fn open(log: &mut Writer, options: JournalOptions) -> Result<Self, StoreError> {
        let file_bytes = journal_bytes(log.chain().segment_bytes);
        let mut journal = Self::without_thread(log, options, file_bytes)?;
        let shared = Arc::clone(&journal.shared);
        let worker = Arc::clone(&journal.worker);
        let thread = thread::Builder::new()
            .name("journal".to_owned())
            .spawn(move || run(&shared, &worker, options.core))
            .map_err(StoreError::io("start a thread for", &journal.shared.path))?;
        journal.thread = Some(thread);
        Ok(journal)
    }

    fn without_thread(
        log: &mut Writer,
        options: JournalOptions,
        file_bytes: u64,
    ) -> Result<Self, StoreError> {
        let JournalOptions { durability, durable, previous_id, .. } = options;
        let is_on = durability == Durability::Disk;
        let id = JournalId::random();
        let end = log.chain().end;
        let mut header = Header::new(file_bytes, id, previous_id);
        let mut journaled = Position::FIRST;
        // A power cut may come before the control file has the new id. Recovery then accepts this
        // header by `previous_id`, and trusts the segments up to its base, so they are synced.
        if is_on {
            log.sync()?;
            header = header.opened(end);
            journaled = end;
        }

        let directory = log.directory();
        let file = JournalFile::open(directory, header)?;
        let shared = Arc::new(Shared {
            path: directory.join(JOURNAL_FILE),
            inode: file.inode()?,
            is_on: is_on.into(),
            journaled: journaled.0.into(),
            checkpoint: durable.min(log.committed()).0.into(),
            ..Shared::default()
        });
        let worker = Worker::new(Arc::clone(&shared), file, log.appended_lines(), log.reader());
        let worker = Arc::new(Mutex::new(worker));
        Ok(Self { shared, worker, thread: None, id, durability, announced: end })
    }

    /// The id that the control file must have before the journal confirms a command.
    #[must_use]
    pub const fn id(&self) -> JournalId {
        self.id
    }

    /// Notes in the journal that the control file has its id. From then on, a start recognises an
    /// earlier copy of the control file. Call it before the first append.
    ///
    /// # Errors
    /// As [`Journal::journaled`].
    pub fn note_id_is_recorded(&self) -> Result<(), StoreError> {
        self.with_worker(|worker| worker.file.forget_previous_id())
    }

    /// A handle for the threads that make checkpoints and publish counters.
    #[must_use]
    pub fn monitor(&self) -> JournalMonitor {
        JournalMonitor(Arc::clone(&self.shared))
    }

    /// [`Durability::Disk`] while the journal is on.
    #[inline]
    #[must_use]
    pub const fn durability(&self) -> Durability {
        self.durability
    }

    /// Turns the journal on or off, without waiting for the disk. After it is turned on, no frame
    /// counts as journaled until the segments are synced and a new run has begun.
    #[inline]
    pub fn set_durability(&mut self, durability: Durability) {
        if durability == self.durability {
            return;
        }
        self.durability = durability;
        self.shared.journaled.store(Position::FIRST.0, Release);
        self.shared.is_on.store(durability == Durability::Disk, Release);
        self.wake();
    }

    /// Wakes the journal's thread if the log, which ends at `end`, has grown. Never waits. Returns
    /// the end of the last frame that is durable by now.
    ///
    /// # Errors
    /// As [`Journal::journaled`].
    #[inline]
    pub fn poll(&mut self, end: Position) -> Result<Position, StoreError> {
        if self.announced != end {
            self.announced = end;
            self.wake();
        }
        self.journaled()
    }

    /// Wakes the journal's thread. That takes a system call only if the thread sleeps.
    #[inline]
    fn wake(&self) {
        if let Some(thread) = &self.thread {
            thread.thread().unpark();
        }
    }

    /// The end of the last frame that is durable.
    ///
    /// # Errors
    /// A write or a sync has failed. It is then unknown what is durable, and the node must stop.
    #[inline]
    pub fn journaled(&self) -> Result<Position, StoreError> {
        if self.shared.has_failed.load(Acquire) {
            return Err(self.shared.take_failure());
        }
        Ok(Position(self.shared.journaled.load(Acquire)))
    }

    /// Whether a log that ends at `end` may take more frames.
    #[inline]
    #[must_use]
    pub fn has_room(&self, end: Position) -> bool {
        self.durability == Durability::Memory
            || end.0 < self.shared.journaled.load(Relaxed) + WAITING_BYTES_MAX
    }

    /// Waits until all appended frames are journaled, if the journal is on.
    ///
    /// # Errors
    /// As [`Journal::journaled`].
    pub fn drain(&mut self) -> Result<(), StoreError> {
        self.with_worker(|worker| {
            while worker.step()? {}
            Ok(())
        })
    }

    /// Lets `cut` remove the frames after `end` from the log. Waits for the disk if the journal is
    /// on, so that a recovery cannot restore those frames.
    ///
    /// # Errors
    /// As [`Journal::journaled`], or that of `cut`.
    pub fn cut(
        &mut self,
        end: Position,
        cut: impl FnOnce() -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        self.announced = end;
        self.with_worker(|worker| {
            worker.forget_after(end)?;
            cut()
        })
    }

    /// Turns the journal off, and waits until the segments have all its frames.
    ///
    /// # Errors
    /// As [`Journal::journaled`].
    pub fn close(&mut self) -> Result<(), StoreError> {
        // While the journal is off, a checkpoint may pass its end, so it is drained first.
        self.drain()?;
        self.set_durability(Durability::Memory);
        self.drain()
    }

    /// Runs `work` on the calling thread, while the journal's thread is locked out. Fails if an
    /// earlier write has failed.
    fn with_worker(
        &self,
        work: impl FnOnce(&mut Worker) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut worker = lock(&self.worker);
        self.journaled()?;
        work(&mut worker).inspect_err(|_| self.shared.has_failed.store(true, Release))
    }
}

impl Drop for Journal {
    /// Ends the thread, and leaves the file as it is.
    fn drop(&mut self) {
        self.shared.is_stopped.store(true, Release);
        self.wake();
        if let Some(thread) = self.thread.take() {
            let _reported_by_the_panic = thread.join();
        }
    }
}

impl fmt::Debug for Journal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Journal").field("shared", &self.shared).finish_non_exhaustive()
    }
}

/// The loop of the journal's thread. It ends at the first failure: Linux may have dropped the
/// unwritten pages, so a retry that succeeds would not show that the frames are durable.
fn run(shared: &Shared, worker: &Mutex<Worker>, core: Option<usize>) {
    let pin = core.map(|core| WatchedPin::new("journal", core));
    let has_core = pin.as_ref().is_some_and(WatchedPin::is_held);
    prefer_short_slices();
    while !shared.is_stopped.load(Acquire) {
        let mut worker = lock(worker);
        if shared.has_failed.load(Acquire) {
            return;
        }
        let has_worked = match worker.step() {
            Ok(has_worked) => has_worked,
            Err(error) => return shared.fail(error),
        };
        drop(worker);
        if has_worked {
            continue;
        }
        if has_core && shared.is_on.load(Relaxed) {
            // This pause lets the log's writer take the lock. It is far shorter than a write.
            for _ in 0..16 {
                std::hint::spin_loop();
            }
        } else {
            thread::park();
        }
    }
}

impl Shared {
    fn checkpoint(&self) -> Position {
        Position(self.checkpoint.load(Acquire))
    }

    /// Runs a sync of the segments. Syncs run one at a time, and all fail once one has failed.
    /// Linux reports a failed sync only once, so another would seem to succeed, and the journal
    /// would then overwrite the only durable copy of the frames.
    fn sync_segments<T>(
        &self,
        sync: impl FnOnce() -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let mut has_failed = lock(&self.has_failed_sync);
        if *has_failed {
            return Err(self.earlier_failure());
        }
        sync().inspect_err(|_| *has_failed = true)
    }

    fn fail(&self, error: StoreError) {
        *lock(&self.failure) = Some(error);
        self.has_failed.store(true, Release);
        wake::others();
    }

    #[cold]
    fn take_failure(&self) -> StoreError {
        lock(&self.failure).take().unwrap_or_else(|| self.earlier_failure())
    }

    fn earlier_failure(&self) -> StoreError {
        let source = io::Error::other("an earlier write has failed");
        StoreError::Unsynced { path: self.path.clone(), source }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("a panic ends the process")
}

/// The journal, as the node's other threads see it.
#[derive(Clone, Debug)]
pub struct JournalMonitor(Arc<Shared>);

impl JournalMonitor {
    /// Whether commits wait for the journal.
    #[must_use]
    pub fn is_on(&self) -> bool {
        self.0.is_on.load(Acquire)
    }

    /// Whether a checkpoint is due, because the journal is a quarter full.
    #[must_use]
    pub fn wants_checkpoint(&self) -> bool {
        self.0.wants_checkpoint.load(Relaxed)
    }

    /// How far a checkpoint may go in a log whose commit position was just read as `committed`.
    ///
    /// A leader commits frames that only other disks have yet. Its checkpoint still stays within
    /// its own journal, so that a journal which ends before the checkpoint is an earlier copy.
    #[must_use]
    pub fn checkpoint_limit(&self, committed: Position) -> Position {
        if !self.is_on() {
            return committed;
        }
        committed.min(Position(self.0.journaled.load(Acquire)))
    }

    /// Fails if the journal was removed, renamed or replaced, so that no start would find it.
    ///
    /// # Errors
    /// [`StoreError::JournalReplaced`], or an error of the operating system.
    pub fn check_name(&self) -> Result<(), StoreError> {
        let Shared { path, inode, .. } = &*self.0;
        match path.metadata() {
            Ok(found) if Inode::of(&found) == *inode => Ok(()),
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(StoreError::io("examine", path)(error))
            }
            _ => Err(StoreError::JournalReplaced { path: path.clone() }),
        }
    }

    /// Makes a checkpoint. `sync` makes committed frames durable in the segments, and says how far.
    ///
    /// # Errors
    /// That of `sync`, or [`StoreError::Unsynced`] after any earlier sync has failed.
    pub fn checkpoint(
        &self,
        sync: impl FnOnce() -> Result<Watermark, StoreError>,
    ) -> Result<Watermark, StoreError> {
        self.0.sync_segments(|| {
            let durable = sync()?;
            self.0.checkpoint.fetch_max(durable.position.0, Release);
            self.0.wants_checkpoint.store(false, Relaxed);
            Ok(durable)
        })
    }

    /// The journal's work so far, at the steady time `now`.
    #[must_use]
    pub fn statistics(&self, now: Nanos) -> JournalStatistics {
        let statistics = &self.0.statistics;
        let began = Nanos(statistics.write_began_ns.load(Relaxed));
        JournalStatistics {
            writes: statistics.writes.load(Relaxed),
            commands: statistics.commands.load(Relaxed),
            bytes: statistics.bytes.load(Relaxed),
            write_time: Nanos(statistics.write_ns.load(Relaxed)),
            longest_write: Nanos(statistics.longest_write_ns.swap(0, Relaxed)),
            waiting: if began == Nanos::ZERO { Nanos::ZERO } else { now.since(began) },
            full: statistics.full.load(Relaxed),
        }
    }
}

/// Counters of a journal's writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JournalStatistics {
    /// Writes to the disk.
    pub writes: u64,
    /// Commands in these writes.
    pub commands: u64,
    /// Size of these writes on the disk.
    pub bytes: u64,
    /// Total duration of these writes.
    pub write_time: Nanos,
    /// The longest write since the statistics were last read.
    pub longest_write: Nanos,
    /// The age of the write that is under way; zero if there is none.
    pub waiting: Nanos,
    /// How often the journal was full, so that commands waited for a sync of the segments.
    pub full: u64,
}

/// The counters behind [`JournalStatistics`]. They have their own cache lines, because the order
/// thread polls the neighbouring fields of [`Shared`].
#[derive(Debug, Default)]
#[repr(align(64))]
struct Statistics {
    writes: AtomicU64,
    commands: AtomicU64,
    bytes: AtomicU64,
    write_ns: AtomicU64,
    longest_write_ns: AtomicU64,
    /// The steady time at which the current write began; 0 if there is none.
    write_began_ns: AtomicU64,
    full: AtomicU64,
}

impl Statistics {
    fn count_write(&self, commands: u64, bytes: u64, time: Nanos) {
        self.writes.fetch_add(1, Relaxed);
        self.commands.fetch_add(commands, Relaxed);
        self.bytes.fetch_add(bytes, Relaxed);
        self.write_ns.fetch_add(time.0, Relaxed);
        self.longest_write_ns.fetch_max(time.0, Relaxed);
    }
}
