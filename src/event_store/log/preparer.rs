//! Prepares segments ahead of time: a thread always has the next segment ready, so that the writer
//! does not wait for the file system.
//!
//! The thread also unmaps segments that are no longer used, because unmapping takes time, too. It
//! never changes bytes that are in use.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{self, JoinHandle};

use rialto_runtime::log::warn;
use rialto_runtime::sys::log_memory::Pace;

use crate::StoreError;
use crate::durability::rewriting::SegmentSync;
use crate::log::retirement::{Retirement, retire};
use crate::log::segment::SegmentHeader;
use crate::log::{Log, LogSegment};

/// Hands out prepared segments in order.
#[derive(Debug)]
pub(crate) struct Preparer {
    log: Arc<Log>,
    /// `None` only during `drop`.
    ready: Option<Receiver<Result<LogSegment, StoreError>>>,
    thread: Option<JoinHandle<()>>,
    retirement: Retirement,
    late: u64,
}

impl Preparer {
    /// Starts the thread for the segments after `current`, the first of which is prepared here.
    pub(crate) fn start(log: &Arc<Log>, current: LogSegment) -> Result<Self, StoreError> {
        let first = prepare(log, current.memory.number() + 1)?;
        // Without a buffer, the thread prepares only one segment ahead.
        let (sender, ready) = sync_channel(0);
        let retirement = Retirement::default();
        let worker = Worker { log: Arc::clone(log), retirement: retirement.clone() };
        let thread = thread::Builder::new()
            .name("segments".to_owned())
            .spawn(move || worker.run(current, first, &sender))
            .map_err(StoreError::io("start a thread for", log.memory.directory()))?;
        Ok(Self {
            log: Arc::clone(log),
            ready: Some(ready),
            thread: Some(thread),
            retirement,
            late: 0,
        })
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
        let ready = self.ready.as_ref().expect("missing only during drop");
        let segment = if let Ok(Ok(segment)) = ready.try_recv() {
            segment
        } else {
            // The segment is not ready, or the last attempt has failed. The attempt under way may
            // have begun before there was room, so only the failure of the next one counts.
            self.late += 1;
            let next_attempt = || ready.recv().expect("the thread ends when this does");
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
        // Closing the channel makes the thread return.
        self.ready = None;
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

/// The preparer's thread.
struct Worker {
    log: Arc<Log>,
    retirement: Retirement,
}

impl Worker {
    /// Offers `first` and then one segment after the other, until the [`Preparer`] is dropped.
    fn run(
        &self,
        current: LogSegment,
        first: LogSegment,
        ready: &SyncSender<Result<LogSegment, StoreError>>,
    ) {
        let mut number = first.memory.number();
        // With a reference to every segment, this thread is the one that unmaps it.
        let mut held = vec![current];
        let mut sync = SegmentSync::default();
        let mut next = Ok(first);
        loop {
            match &next {
                Ok(segment) => {
                    held.push(segment.clone());
                    number += 1;
                }
                Err(error) => warn!(%error, "cannot prepare the next segment"),
            }
            // Blocks until the writer needs the segment.
            if ready.send(next).is_err() {
                return;
            }
            for unused in held.extract_if(.., |segment| Arc::strong_count(&segment.memory) == 1) {
                unused.memory.unmap_in_steps();
            }
            // Retiring comes before preparing, which then reuses the file of a retired segment.
            if let Err(error) = retire(&self.log, self.retirement.position(), &mut sync) {
                warn!(%error, "cannot retire segments");
            }
            next = prepare_at(&self.log, number, Pace::InSteps);
        }
    }
}
