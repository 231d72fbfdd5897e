//! The reading side: the counters of a running or stopped node.
//!
//! Reading never affects the node.

use std::array;
use std::ffi::CStr;
use std::fs::{File, TryLockError};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use rialto_protocol::types::Nanos;

use super::{
    COUNT_WORD, COUNTERS_FILE, LINE, MAGIC, MAGIC_WORD, NAME_BYTES_MAX, NODE_WORD, PROCESS_WORD,
    START_WORD, VERSION, VERSION_WORD, WORDS, WORDS_LEAST, value_word,
};
use crate::sys::words::SharedWords;

/// Reads the counters of a node.
#[derive(Debug)]
pub struct CounterReader {
    file: File,
    words: SharedWords,
}

/// Why counters cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum CountersError {
    /// The directory has no counters file.
    #[error(
        "{}: no counters here; give the logs directory of a node, as set in its configuration",
        path.display()
    )]
    Missing {
        /// The directory.
        path: PathBuf,
    },
    /// The file is blank or cut short. It is never synced, and is complete while its node runs.
    #[error(
        "{}: the node does not run, and its last counters were lost, as in a power cut; start it",
        path.display()
    )]
    Lost {
        /// The file.
        path: PathBuf,
    },
    /// The file is not a counters file.
    #[error("{}: not a file of counters", path.display())]
    Foreign {
        /// The file.
        path: PathBuf,
    },
    /// The file was written by another version of Rialto.
    #[error("{}: format version {found}, this program reads {VERSION}", path.display())]
    Version {
        /// The file.
        path: PathBuf,
        /// The file's format version.
        found: u64,
    },
    /// The operating system refused to read the file.
    #[error("cannot read {}: {source}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
}

impl CounterReader {
    /// Opens the counters in a node's logs directory: those of the running node, or the last ones
    /// of a stopped node.
    ///
    /// # Errors
    /// [`CountersError`] if there is no usable file.
    pub fn open(directory: &Path) -> Result<Self, CountersError> {
        let path = directory.join(COUNTERS_FILE);
        let opened = File::open(&path).and_then(|file| {
            let words = file.metadata()?.len() / size_of::<u64>() as u64;
            let words = usize::try_from(words).unwrap_or(WORDS).clamp(WORDS_LEAST, WORDS);
            Ok((SharedWords::read(&file, words)?, file))
        });
        let (words, file) = match opened {
            Ok(opened) => opened,
            Err(source) => {
                return Err(match source.kind() {
                    io::ErrorKind::NotFound => {
                        CountersError::Missing { path: directory.to_owned() }
                    }
                    io::ErrorKind::UnexpectedEof => unusable(path),
                    _ => CountersError::Io { path, source },
                });
            }
        };
        if words.load(MAGIC_WORD) != MAGIC {
            return Err(unusable(path));
        }
        match words.load(VERSION_WORD) {
            VERSION => Ok(Self { file, words }),
            found => Err(CountersError::Version { path, found }),
        }
    }

    /// The node's id.
    #[must_use]
    pub fn node(&self) -> u64 {
        self.words.load(NODE_WORD)
    }

    /// The process id of the node.
    #[must_use]
    pub fn process(&self) -> u64 {
        self.words.load(PROCESS_WORD)
    }

    /// When the node started.
    #[must_use]
    pub fn started(&self) -> Nanos {
        Nanos(self.words.load(START_WORD))
    }

    /// Whether the node still runs.
    #[must_use]
    pub fn is_running(&self) -> bool {
        match self.file.try_lock_shared() {
            Ok(()) => {
                // If this fails, closing the file unlocks it too.
                let _ = self.file.unlock();
                false
            }
            Err(TryLockError::WouldBlock) => true,
            Err(TryLockError::Error(_)) => false,
        }
    }

    /// Names and current values of all counters.
    pub fn counters(&self) -> impl Iterator<Item = (String, u64)> + '_ {
        let room = self.words.len() / LINE - 1;
        let count = usize::try_from(self.words.load(COUNT_WORD)).unwrap_or(room);
        let counter = |number| (self.name(number), self.words.load(value_word(number)));
        // After a power cut, pages of the file may be blank.
        (0..count.min(room)).map(counter).filter(|(name, _)| !name.is_empty())
    }

    fn name(&self, number: usize) -> String {
        let first = value_word(number) + 1;
        let words: [_; NAME_BYTES_MAX / size_of::<u64>()] =
            array::from_fn(|index| self.words.load(first + index).to_le_bytes());
        let bytes = words.as_flattened();
        let name = CStr::from_bytes_until_nul(bytes).map_or(bytes, CStr::to_bytes);
        String::from_utf8_lossy(name).into_owned()
    }
}

/// The error for a file that is too short or lacks the magic.
fn unusable(path: PathBuf) -> CountersError {
    let mut start = Vec::new();
    let read = File::open(&path).and_then(|file| file.take(8).read_to_end(&mut start));
    match read {
        Err(source) => CountersError::Io { path, source },
        Ok(_) if start.iter().all(|byte| *byte == 0) || start == MAGIC.to_le_bytes() => {
            CountersError::Lost { path }
        }
        Ok(_) => CountersError::Foreign { path },
    }
}
