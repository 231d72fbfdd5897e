//! Makes a log durable on a separate thread, for writers whose appends count only once they are on
//! the disk, and who must not wait for that. Syncs one range at a time, as requested.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel};
use std::thread::{self, JoinHandle};

use rialto_protocol::types::Position;
use rialto_runtime::sys::log_memory::segment_path;
use rialto_runtime::sys::log_sync::SyncMap;

use crate::StoreError;

/// A handle to the thread that syncs a log.
#[derive(Debug)]
pub struct Syncer {
    /// `None` only during `drop`.
    requests: Option<SyncSender<Range<Position>>>,
    results: Receiver<Result<(), StoreError>>,
    thread: Option<JoinHandle<()>>,
    is_busy: bool,
}

impl Syncer {
    /// Starts the thread for the log in `directory`.
    ///
    /// # Errors
    /// A thread cannot be started.
    pub fn start(directory: &Path, segment_bytes: u64) -> Result<Self, StoreError> {
        let (requests, request_receiver) = sync_channel(1);
        let (result_sender, results) = sync_channel(1);
        let worker = Worker { directory: directory.to_owned(), segment_bytes, mapped: None };
        let thread = thread::Builder::new()
            .name("syncer".to_owned())
            .spawn(move || worker.run(&request_receiver, &result_sender))
            .map_err(StoreError::io("start a thread for", directory))?;
        Ok(Self { requests: Some(requests), results, thread: Some(thread), is_busy: false })
    }

    /// Starts to make `range` durable.
    ///
    /// # Panics
    /// If the previous range is not finished.
    pub fn begin(&mut self, range: Range<Position>) {
        assert!(!self.is_busy, "one range at a time");
        let requests = self.requests.as_ref().expect("missing only during drop");
        requests.send(range).expect("the thread ends when this does");
        self.is_busy = true;
    }

    /// The result of the current range once it is finished; `None` if it is not, or if there is
    /// none.
    pub fn poll(&mut self) -> Option<Result<(), StoreError>> {
        match self.results.try_recv() {
            Ok(result) => {
                self.is_busy = false;
                Some(result)
            }
            Err(TryRecvError::Empty) => None,
            Err(TryRecvError::Disconnected) => unreachable!("the thread ends when this does"),
        }
    }

    /// Waits until the current range is durable, if there is one.
    ///
    /// # Errors
    /// An error of the operating system. It is then unknown what is durable, and the node should
    /// stop.
    pub fn wait(&mut self) -> Result<(), StoreError> {
        if !self.is_busy {
            return Ok(());
        }
        self.is_busy = false;
        match self.results.recv() {
            Ok(result) => result,
            Err(_) => unreachable!("the thread ends when this does"),
        }
    }

    /// Whether a range was started whose result was not returned yet.
    #[must_use]
    pub const fn is_busy(&self) -> bool {
        self.is_busy
    }
}

impl Drop for Syncer {
    fn drop(&mut self) {
        // Closing the channel makes the thread return.
        self.requests = None;
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

/// The syncer's thread.
#[derive(Debug)]
struct Worker {
    directory: PathBuf,
    segment_bytes: u64,
    /// The segment that was synced last.
    mapped: Option<MappedSegment>,
}

#[derive(Debug)]
struct MappedSegment {
    number: u64,
    map: SyncMap,
}

impl Worker {
    /// Syncs each requested range, until the [`Syncer`] is dropped.
    fn run(
        mut self,
        requests: &Receiver<Range<Position>>,
        results: &SyncSender<Result<(), StoreError>>,
    ) {
        while let Ok(range) = requests.recv() {
            let result = self.sync(&range);
            if results.send(result).is_err() {
                return;
            }
            // After the send, so that a sleeping stage finds the result when it wakes.
            rialto_runtime::agent::wake::others();
        }
    }

    fn sync(&mut self, range: &Range<Position>) -> Result<(), StoreError> {
        let segments = range.start.0 / self.segment_bytes..range.end.0.div_ceil(self.segment_bytes);
        for number in segments {
            let path = segment_path(&self.directory, number);
            let map = match self.mapped.take() {
                Some(mapped) if mapped.number == number => mapped.map,
                _ => SyncMap::open(&path).map_err(StoreError::io("map to sync", &path))?,
            };
            let mapped = self.mapped.insert(MappedSegment { number, map });
            let segment_start = number * self.segment_bytes;
            let offset_of = |at: Position| {
                usize::try_from(at.0.saturating_sub(segment_start)).expect("a 64-bit machine")
            };
            let offsets = offset_of(range.start)..offset_of(range.end);
            mapped.map.sync(offsets).map_err(StoreError::unsynced(&path))?;
        }
        Ok(())
    }
}
