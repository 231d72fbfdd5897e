//! The writing side: creates a node's counters file, and gives each stage a block of it.
//!
//! After the start nothing is allocated and no system call is made: publishing a counter is a
//! single store.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::Path;
use std::sync::Arc;

use rialto_protocol::types::Nanos;

use super::{
    COUNT_WORD, COUNTERS_MAX, MAGIC, MAGIC_WORD, NAME_BYTES_MAX, NODE_WORD, PROCESS_WORD,
    START_WORD, VERSION, VERSION_WORD, WORDS, value_word,
};
use crate::sys::disk::access_times;
use crate::sys::disk::file::allocate;
use crate::sys::words::SharedWords;

/// Default interval at which a stage publishes its counters.
pub const PUBLISH_INTERVAL: Nanos = Nanos::from_millis(100);

/// A counters file to which blocks can still be added.
#[derive(Debug)]
pub struct CounterFile {
    shared: Arc<Shared>,
    count: usize,
}

/// The mapped file. It exists as long as a block does.
#[derive(Debug)]
struct Shared {
    words: SharedWords,
    /// Locked while the node runs, which tells readers that it does.
    _file: File,
}

impl CounterFile {
    /// Creates the file of `node`, which started at `started`, and replaces the one at `path`.
    ///
    /// # Errors
    /// The operating system's error.
    pub fn create(path: &Path, node: u32, started: Nanos) -> io::Result<Self> {
        // Monitors read the counters and the files beside them, also while the disk stands still.
        if let Some(directory) = path.parent() {
            access_times::turn_off(directory);
        }
        let unfinished = path.with_extension("new");
        let mut options = File::options();
        let file = options.read(true).write(true).create(true).truncate(true).open(&unfinished)?;
        file.try_lock().map_err(|error| match error {
            TryLockError::Error(error) => error,
            TryLockError::WouldBlock => io::ErrorKind::ResourceBusy.into(),
        })?;
        allocate(&file, (WORDS * size_of::<u64>()) as u64)?;
        let words = SharedWords::write(&file, WORDS)?;
        words.store(VERSION_WORD, VERSION);
        words.store(NODE_WORD, node.into());
        words.store(PROCESS_WORD, std::process::id().into());
        words.store(START_WORD, started.0);
        words.store(MAGIC_WORD, MAGIC);
        fs::rename(&unfinished, path)?;
        Ok(Self { shared: Arc::new(Shared { words, _file: file }), count: 0 })
    }

    /// Adds counters to the file, each named `stage`.`name`. One thread may write them.
    ///
    /// # Panics
    /// If the file is full or a name is too long.
    pub fn block(&mut self, stage: &str, names: &[&str]) -> CounterBlock {
        let first = self.count;
        for name in names {
            assert!(self.count < COUNTERS_MAX, "a counters file holds {COUNTERS_MAX} counters");
            self.write_name(&format!("{stage}.{name}"));
            self.count += 1;
        }
        self.shared.words.store(COUNT_WORD, self.count as u64);
        CounterBlock {
            shared: Some(Arc::clone(&self.shared)),
            first,
            end: self.count,
            next: first,
            interval: PUBLISH_INTERVAL,
            due_at: Nanos::ZERO,
        }
    }

    fn write_name(&self, name: &str) {
        assert!(name.len() <= NAME_BYTES_MAX, "{name} is too long");
        let mut bytes = [0; NAME_BYTES_MAX];
        bytes[..name.len()].copy_from_slice(name.as_bytes());
        let (words, _) = bytes.as_chunks();
        for (place, word) in words.iter().enumerate() {
            let word = u64::from_le_bytes(*word);
            self.shared.words.store(value_word(self.count) + 1 + place, word);
        }
    }
}

/// The counters of one stage in the file. Their last values stay in the file when the stage has
/// ended.
#[derive(Debug)]
pub struct CounterBlock {
    shared: Option<Arc<Shared>>,
    first: usize,
    end: usize,
    /// The counter that the next value belongs to.
    next: usize,
    interval: Nanos,
    due_at: Nanos,
}

impl CounterBlock {
    /// A block without a file: it is never due.
    #[must_use]
    pub const fn none() -> Self {
        let interval = PUBLISH_INTERVAL;
        Self { shared: None, first: 0, end: 0, next: 0, interval, due_at: Nanos::MAX }
    }

    /// Sets the interval at which the block is published.
    #[must_use]
    pub const fn every(mut self, interval: Nanos) -> Self {
        self.interval = interval;
        self
    }

    /// Whether it is time to publish. If so, the next value belongs to the first counter. A block
    /// is always due at [`Nanos::MAX`].
    #[inline]
    pub fn is_due(&mut self, now: Nanos) -> bool {
        if now < self.due_at || self.shared.is_none() {
            return false;
        }
        self.due_at = now.after(self.interval);
        self.rewind();
        true
    }

    /// Publishes `counters` at once, whatever the block's interval.
    pub fn publish_now(&mut self, counters: &impl super::CounterSet) {
        self.rewind();
        counters.publish(self);
    }

    /// Makes the next value that of the first counter, whatever the block's interval.
    pub const fn rewind(&mut self) {
        self.next = self.first;
    }

    /// Publishes the value of the next counter.
    ///
    /// # Panics
    /// If there are more values than names.
    pub fn put(&mut self, value: u64) {
        let Some(shared) = &self.shared else { return };
        assert!(self.next < self.end, "more values than counter names");
        shared.words.store(value_word(self.next), value);
        self.next += 1;
    }
}
