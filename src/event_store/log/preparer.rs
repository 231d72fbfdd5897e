//! Prepares segments ahead of time: a thread always has the next segment ready, so that the writer
//! waits neither for the file system nor for new pages.
//!
//! The thread also unmaps segments that are no longer used, because unmapping takes time, too. It
//! never changes bytes that are in use.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use rialto_protocol::types::Position;
use rialto_runtime::agent::wake;
use rialto_runtime::sys::log_memory::{HotSegments, Pace};
use tracing::warn;

use crate::StoreError;
use crate::log::retirement::{Retirement, retire};
use crate::log::segment::SegmentHeader;
use crate::log::{Log, LogSegment};

/// How often the thread tries again while the hot segments are at their limit.
const LIMIT_POLL_INTERVAL: Duration = Duration::from_millis(2);

const THREAD_LIVES: &str = "the thread ends when the preparer does";

/// Hands out prepared segments in order.
#[derive(Debug)]
pub(crate) struct Preparer {
    log: Arc<Log>,
    /// `None` once the thread was told to end.
    channels: Option<Channels>,
    thread: Option<JoinHandle<()>>,
    /// See [`Preparer::ready_end`].
    ready_end: Arc<AtomicU64>,
    late: u64,
}

/// The writer's ends of the channels to the thread.
#[derive(Debug)]
struct Channels {
    /// The prepared segment, or the reason why there is none.
    ready: Receiver<Result<LogSegment, StoreError>>,
    /// Tells the thread that this was taken.
    taken: SyncSender<()>,
}

/// Where the segments of a log come from.
#[derive(Debug)]
pub(crate) enum Source {
    /// The writer maps the log's own files, as in memory or for a tool. The thread also retires
    /// them.
    Files {
        retirement: Retirement,
        /// With a reference to every segment, the thread is the one that unmaps it.
        held: Vec<LogSegment>,
    },
    /// The thread touches no disk, so a slow one delays it only at the limit.
    Hot(Box<HotSegments>),
}

impl Preparer {
    /// Starts the thread for the segments after `current`. The first file is prepared here, so that
    /// a full disk fails the start. A start does not wait for the pages of a second hot segment.
    pub(crate) fn start(log: &Arc<Log>, current: u64, source: Source) -> Result<Self, StoreError> {
        let (ready_sender, ready) = sync_channel(1);
        let (taken, taken_receiver) = sync_channel(1);
        let ready_end = Arc::new(AtomicU64::new(u64::MAX));
        let mut worker = Worker {
            log: Arc::clone(log),
            source,
            number: current + 1,
            ready: ready_sender,
            taken: taken_receiver,
            ready_end: Arc::clone(&ready_end),
        };
        let file = match worker.source {
            Source::Files { .. } => worker.prepare(Pace::AtOnce)?,
            Source::Hot(_) => {
                ready_end.store(worker.number * log.memory.segment_bytes(), Ordering::Relaxed);
                None
            }
        };
        let thread = thread::Builder::new()
            .name("segments".to_owned())
            .spawn(move || worker.run(file))
            .map_err(StoreError::io("start a thread for", log.memory.directory()))?;
        Ok(Self {
            log: Arc::clone(log),
            channels: Some(Channels { ready, taken }),
            thread: Some(thread),
            ready_end,
            late: 0,
        })
    }

    /// The end of the hot segments that are ready. It is beyond every position for other segments,
    /// and if [`Preparer::take`] has an error to return.
    #[inline]
    pub(crate) fn ready_end(&self) -> Position {
        Position(self.ready_end.load(Ordering::Relaxed))
    }

    /// Returns the next segment, whose number must be `number`. Waits until it is ready.
    ///
    /// # Errors
    /// [`StoreError::NoSpace`] or an error of the operating system, from an attempt just made. The
    /// call may be repeated.
    pub(crate) fn take(&mut self, number: u64) -> Result<LogSegment, StoreError> {
        let Channels { ready, taken } = self.channels.as_ref().expect("the thread runs");
        let note_taken = || taken.send(()).expect(THREAD_LIVES);
        let waiting = ready.try_recv().ok();
        if waiting.is_some() {
            note_taken();
        }
        let segment = if let Some(Ok(segment)) = waiting {
            segment
        } else {
            // The segment is not ready, or the last attempt has failed. The attempt under way may
            // have begun before there was room, so only the failure of the next one counts.
            self.late += 1;
            let next_attempt = || {
                let attempt = ready.recv().expect(THREAD_LIVES);
                note_taken();
                attempt
            };
            match next_attempt() {
                Ok(segment) => segment,
                Err(_) => next_attempt()?,
            }
        };
        assert_eq!(segment.memory.number(), number, "segments are taken in their order");
        Ok(segment)
    }

    /// Number of times that the writer had to wait.
    pub(crate) const fn late(&self) -> u64 {
        self.late
    }

    /// Ends the thread, which creates files, and so must not outlive the writer's lock.
    pub(crate) fn stop(&mut self) {
        // Closing the channels makes the thread return.
        self.channels = None;
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            warn!(log = %self.log.memory.directory().display(), "segment thread panicked");
        }
    }
}

impl Drop for Preparer {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Creates the file of segment `number`, and maps it.
pub(crate) fn prepare_file(log: &Log, number: u64, pace: Pace) -> Result<LogSegment, StoreError> {
    let header = SegmentHeader::new(log.kind, log.memory.segment_bytes(), number).line();
    let memory = log
        .memory
        .create_segment(number, header, pace)
        .map_err(StoreError::allocating(&log.segment_path(number), log.memory.segment_bytes()))?;
    Ok(log.segment_of(memory))
}

/// The preparer's thread.
struct Worker {
    log: Arc<Log>,
    source: Source,
    /// The segment to prepare next.
    number: u64,
    ready: SyncSender<Result<LogSegment, StoreError>>,
    taken: Receiver<()>,
    ready_end: Arc<AtomicU64>,
}

impl Worker {
    /// Offers one segment after the other, until the [`Preparer`] is stopped. The first may have
    /// been `prepared` already.
    fn run(&mut self, prepared: Option<LogSegment>) {
        let first = prepared.map(Ok).or_else(|| self.prepare(Pace::AtOnce).transpose());
        let mut next = first.expect("the limit allows three hot segments");
        while self.offer(next) && self.taken.recv().is_ok() {
            // Retiring comes before preparing, which then reuses the file of a retired segment.
            self.let_go_of_old_segments();
            next = loop {
                if let Some(attempt) = self.prepare(Pace::InSteps).transpose() {
                    break attempt;
                }
                if self.taken.recv_timeout(LIMIT_POLL_INTERVAL) != Err(RecvTimeoutError::Timeout) {
                    return;
                }
            };
        }
    }

    /// Returns whether the writer still listens.
    fn offer(&self, attempt: Result<LogSegment, StoreError>) -> bool {
        let mut ready_end = u64::MAX;
        match &attempt {
            Err(error) => warn!(%error, "cannot prepare the next segment"),
            Ok(_) if matches!(self.source, Source::Hot(_)) => {
                ready_end = self.number * self.log.memory.segment_bytes();
            }
            Ok(_) => {}
        }
        let is_offered = self.ready.send(attempt).is_ok();
        self.ready_end.store(ready_end, Ordering::Relaxed);
        // A stage may have paused for this segment.
        wake::others();
        is_offered
    }

    /// Makes the next segment. `None` while the hot segments are at their limit.
    fn prepare(&mut self, pace: Pace) -> Result<Option<LogSegment>, StoreError> {
        let log = &*self.log;
        let segment = match &mut self.source {
            Source::Files { held, .. } => {
                held.push_mut(prepare_file(log, self.number, pace)?).clone()
            }
            Source::Hot(hot) => {
                let size = log.memory.segment_bytes();
                let header = SegmentHeader::new(log.kind, size, self.number).line();
                let next = hot.next(header, log.final_end(), pace);
                let next =
                    next.map_err(StoreError::allocating(&log.segment_path(self.number), size))?;
                let behind = log.behind.get().expect("hot segments are written behind");
                behind.on_disk.store(hot.on_disk() as u64, Ordering::Relaxed);
                // After a failed write no segment becomes free.
                let Some(memory) = next else { return behind.check().map(|()| None) };
                log.segment_of(memory)
            }
        };
        self.number += 1;
        Ok(Some(segment))
    }

    /// Unmaps the files that are no longer used, and retires those that are released.
    fn let_go_of_old_segments(&mut self) {
        let Source::Files { retirement, held } = &mut self.source else { return };
        for unused in held.extract_if(.., |segment| Arc::strong_count(&segment.memory) == 1) {
            unused.memory.unmap_in_steps();
        }
        if let Err(error) = retire(&self.log, retirement.position()) {
            warn!(%error, "cannot retire segments");
        }
    }
}
