//! Prepares segments ahead of time: a thread always has the next segment ready, so that the writer
//! does not wait for the file system.
//!
//! A busy disk can take longer for one segment than the writer takes to fill it. So a log on a disk
//! may be allowed to [prepare more](Preparer::allow_more) while it grows quickly.
//!
//! The thread also unmaps segments that are no longer used, because unmapping takes time, too. It
//! never changes bytes that are in use.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rialto_runtime::sys::file::used_percent_with;
use rialto_runtime::sys::log_memory::Pace;
use tracing::warn;

use crate::StoreError;
use crate::durability::rewriting::SegmentSync;
use crate::log::retirement::{Retirement, retire};
use crate::log::segment::SegmentHeader;
use crate::log::{Log, LogSegment};

/// The prepared segments should last this long at the rate at which the last one was filled.
const AHEAD_TIME: Duration = Duration::from_secs(5);
/// Limits of the prepared segments of one log, unless a single segment is larger.
const AHEAD_BYTES_MAX: u64 = 256 << 20;
const AHEAD_SEGMENTS_MAX: usize = 16;

const THREAD_LIVES: &str = "the thread ends when the preparer does";

/// Hands out prepared segments in order.
#[derive(Debug)]
pub(crate) struct Preparer {
    log: Arc<Log>,
    /// `None` only during `drop`.
    channels: Option<Channels>,
    thread: Option<JoinHandle<()>>,
    /// See [`Preparer::allow_more`]; 0 until that is called.
    disk_percent_max: Arc<AtomicU8>,
    retirement: Retirement,
    late: u64,
}

/// The writer's ends of the channels to the thread.
#[derive(Debug)]
struct Channels {
    /// The prepared segments in order, or the reason why there is none.
    ready: Receiver<Result<LogSegment, StoreError>>,
    /// Tells the thread when each of those was taken.
    taken: SyncSender<Instant>,
}

impl Preparer {
    /// Starts the thread for the segments after `current`, the first of which is prepared here.
    pub(crate) fn start(log: &Arc<Log>, current: LogSegment) -> Result<Self, StoreError> {
        let first = prepare(log, current.memory.number() + 1)?;
        // Neither channel ever fills, so only the wait for a message blocks.
        let (ready_sender, ready) = sync_channel(AHEAD_SEGMENTS_MAX);
        let (taken, taken_receiver) = sync_channel(AHEAD_SEGMENTS_MAX);
        let retirement = Retirement::default();
        let disk_percent_max = Arc::default();
        let mut worker = Worker {
            log: Arc::clone(log),
            retirement: retirement.clone(),
            disk_percent_max: Arc::clone(&disk_percent_max),
            ready: ready_sender,
            taken: taken_receiver,
            held: vec![current],
            sync: SegmentSync::default(),
            has_moved_on: false,
            offered: 0,
            taken_at: Instant::now(),
            fill_time: Duration::MAX,
        };
        let thread = thread::Builder::new()
            .name("segments".to_owned())
            .spawn(move || worker.run(first))
            .map_err(StoreError::io("start a thread for", log.memory.directory()))?;
        Ok(Self {
            log: Arc::clone(log),
            channels: Some(Channels { ready, taken }),
            thread: Some(thread),
            disk_percent_max,
            retirement,
            late: 0,
        })
    }

    /// Lets the thread prepare several segments while one is filled in less than [`AHEAD_TIME`], as
    /// long as the file system stays less than `disk_percent_max` full. A log in memory keeps one.
    pub(crate) fn allow_more(&self, disk_percent_max: u8) {
        if !self.log.memory.is_volatile() {
            self.disk_percent_max.store(disk_percent_max, Ordering::Relaxed);
        }
    }

    /// The handle through which old segments are released.
    pub(crate) fn retirement(&self) -> Retirement {
        self.retirement.clone()
    }

    /// Returns the next segment, whose number must be `number`. Waits until it is ready.
    ///
    /// # Errors
    /// [`StoreError::NoSpace`] or an error of the operating system, from an attempt just made. The
    /// call may be repeated.
    pub(crate) fn take(&mut self, number: u64) -> Result<LogSegment, StoreError> {
        let Channels { ready, taken } = self.channels.as_ref().expect("missing only during drop");
        let note_taken = || taken.send(Instant::now()).expect(THREAD_LIVES);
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
}

impl Drop for Preparer {
    /// Ends the thread before the writer releases its lock, because the thread creates files.
    fn drop(&mut self) {
        // Closing the channels makes the thread return.
        self.channels = None;
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            warn!(log = %self.log.memory.directory().display(), "segment thread panicked");
        }
    }
}

/// Creates segment `number` at full speed, for a caller that waits for it.
pub(crate) fn prepare(log: &Log, number: u64) -> Result<LogSegment, StoreError> {
    prepare_at(log, number, Pace::AtOnce)
}

fn prepare_at(log: &Log, number: u64, pace: Pace) -> Result<LogSegment, StoreError> {
    let header = SegmentHeader::new(log.kind, log.memory.segment_bytes(), number).line();
    let memory = log
        .memory
        .create_segment_at(number, header, pace)
        .map_err(StoreError::allocating(&log.segment_path(number), log.memory.segment_bytes()))?;
    Ok(log.segment_of(memory))
}

/// The number of segments of this size to keep prepared, if the last one took `fill_time` to fill.
fn segments_wanted(segment_bytes: u64, fill_time: Duration) -> usize {
    let by_time = AHEAD_TIME.as_micros().div_ceil(fill_time.as_micros().max(1));
    let by_size = AHEAD_BYTES_MAX / segment_bytes;
    let wanted = usize::try_from(by_time.min(by_size.into())).expect("at most 256");
    wanted.clamp(1, AHEAD_SEGMENTS_MAX)
}

/// The preparer's thread.
struct Worker {
    log: Arc<Log>,
    retirement: Retirement,
    disk_percent_max: Arc<AtomicU8>,
    ready: SyncSender<Result<LogSegment, StoreError>>,
    taken: Receiver<Instant>,
    /// With a reference to every segment, this thread is the one that unmaps it.
    held: Vec<LogSegment>,
    sync: SegmentSync,
    /// Whether the writer has taken a segment since old ones were last let go.
    has_moved_on: bool,
    /// Messages in `ready` that the writer is not known to have taken.
    offered: usize,
    /// When the writer last took one, and how long after the one before.
    taken_at: Instant,
    fill_time: Duration,
}

/// The [`Preparer`] was dropped.
struct Closed;

impl Worker {
    /// Offers `first` and then one segment after the other, until the [`Preparer`] is dropped.
    fn run(&mut self, first: LogSegment) {
        let mut number = first.memory.number();
        let mut next = Ok(first);
        loop {
            if let Ok(segment) = &next {
                self.held.push(segment.clone());
                number += 1;
            }
            if let Err(Closed) = self.offer_and_wait(next) {
                return;
            }
            // Retiring comes before preparing, which then reuses the file of a retired segment.
            self.let_go_of_old_segments();
            next = prepare_at(&self.log, number, Pace::InSteps);
        }
    }

    /// Unmaps the segments that are no longer used, and retires those that are released.
    fn let_go_of_old_segments(&mut self) {
        self.has_moved_on = false;
        for unused in self.held.extract_if(.., |segment| Arc::strong_count(&segment.memory) == 1) {
            unused.memory.unmap_in_steps();
        }
        if let Err(error) = retire(&self.log, self.retirement.position(), &mut self.sync) {
            warn!(%error, "cannot retire segments");
        }
    }

    /// Offers the result of an attempt to the writer, and waits until the next attempt is due.
    fn offer_and_wait(&mut self, attempt: Result<LogSegment, StoreError>) -> Result<(), Closed> {
        while let Ok(at) = self.taken.try_recv() {
            self.note_taken(at);
        }
        if let Err(error) = &attempt {
            // The writer does not need this segment yet, and there may be room by then.
            if self.offered > 0 {
                return self.wait_until_taken();
            }
            warn!(%error, "cannot prepare the next segment");
        }
        let has_failed = attempt.is_err();
        self.ready.send(attempt).map_err(|_| Closed)?;
        self.offered += 1;
        while self.offered > 0 && (has_failed || !self.wants_another()) {
            // After a burst the offered segments can last for hours, and retention must not wait
            // for the next one that is prepared.
            if self.has_moved_on {
                self.let_go_of_old_segments();
            }
            self.wait_until_taken()?;
        }
        Ok(())
    }

    fn wait_until_taken(&mut self) -> Result<(), Closed> {
        let at = self.taken.recv().map_err(|_| Closed)?;
        self.note_taken(at);
        Ok(())
    }

    fn note_taken(&mut self, at: Instant) {
        self.offered -= 1;
        self.has_moved_on = true;
        self.fill_time = at.duration_since(self.taken_at);
        self.taken_at = at;
    }

    /// Whether a segment should be prepared besides those that are offered.
    fn wants_another(&self) -> bool {
        let memory = &self.log.memory;
        let percent_max = u64::from(self.disk_percent_max.load(Ordering::Relaxed));
        // The node's other log may be preparing as much at this moment.
        let has_room = || {
            used_percent_with(memory.directory(), 2 * AHEAD_BYTES_MAX)
                .is_ok_and(|percent| percent < percent_max)
        };
        percent_max > 0
            && self.offered < segments_wanted(memory.segment_bytes(), self.fill_time)
            && has_room()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prepared_segments_last_five_seconds_within_their_limits() {
        let wanted = |mib: u64, millis| segments_wanted(mib << 20, Duration::from_millis(millis));
        assert_eq!(
            [60_000, 5_000, 4_999, 2_000, 800, 0].map(|ms| wanted(64, ms)),
            [1, 1, 2, 3, 4, 4]
        );
        assert_eq!([1, 32, 256, 4_096].map(|mib| wanted(mib, 10)), [16, 8, 1, 1]);
        assert_eq!(segments_wanted(64 << 20, Duration::MAX), 1);
    }
}
