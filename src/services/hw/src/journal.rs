//! The journal of changes. The previous value of a setting is synced to disk before the setting
//! changes, so `revert` works after a crash at any point of an `apply`.
//!
//! Each record is a line of JSON. Only the last record can be incomplete; its change was not made.
//! All settings belong to the running kernel, so a reboot resets them and makes older records void.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::change::Place;
use crate::host::create_directory;

const FILE: &str = "journal";
const LOCK: &str = "lock";

/// A record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Record {
    /// Identifier of the boot in which the following changes are made.
    Boot(String),
    /// Parameters that the user should add to the kernel's command line.
    Parameters(Vec<String>),
    /// A change that follows.
    Change { place: Place, before: String, after: String },
    /// The value that was read after the last change. Drivers round numbers, and huge pages can run
    /// out.
    Taken(String),
}

/// The changes of this boot.
#[derive(Debug, Default)]
pub(crate) struct State {
    /// Settings in the order of their last change.
    pub(crate) changed: Vec<Changed>,
    /// Parameters that the user should add to the kernel's command line.
    pub(crate) parameters: Vec<String>,
    /// Whether the journal has changes that a reboot has reset.
    pub(crate) is_of_earlier_boot: bool,
}

/// A journal that is open for writing. Its lock excludes other processes.
#[derive(Debug)]
pub(crate) struct Journal {
    path: PathBuf,
    file: File,
    boot: String,
    pub(crate) state: State,
    /// Held until the journal is dropped.
    _lock: File,
}

/// A setting that differs from its original value, or whose change was interrupted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Changed {
    pub(crate) place: Place,
    /// The value before the first change.
    pub(crate) original: String,
    /// The new value of the last change.
    pub(crate) wanted: String,
    /// The value that was read after the last change; `None` if the change was interrupted.
    pub(crate) taken: Option<String>,
}

impl Changed {
    /// The value after the last change: the new value if the change was interrupted.
    pub(crate) fn after(&self) -> &str {
        self.taken.as_ref().unwrap_or(&self.wanted)
    }
}

/// Error of the journal.
#[derive(Debug, thiserror::Error)]
pub(crate) enum JournalError {
    #[error("{}: {error}; only root of the host may tune it, not that of a container", .path.display())]
    Denied { path: PathBuf, error: io::Error },
    #[error("{}: {error}", .path.display())]
    Io { path: PathBuf, error: io::Error },
    #[error("another apply or revert is running: {} is locked", .0.display())]
    Busy(PathBuf),
    #[error(
        "{}, line {line}: damaged record; nothing was changed. Remove the file and reboot, which \
         resets all settings", .path.display()
    )]
    Damaged { path: PathBuf, line: usize },
}

impl JournalError {
    fn io(path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |error| match error.kind() {
            ErrorKind::PermissionDenied => Self::Denied { path, error },
            _ => Self::Io { path, error },
        }
    }
}

impl State {
    /// Reads the journal in a directory without a lock. A missing journal is empty. `boot`
    /// identifies this boot.
    pub(crate) fn read(directory: &Path, boot: &str) -> Result<Self, JournalError> {
        let path = directory.join(FILE);
        match fs::read_to_string(&path) {
            Ok(text) => Ok(Self::parse(&path, &text, boot)?.0),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(JournalError::io(&path)(error)),
        }
    }

    /// Parses the complete records. Also returns their length in bytes.
    fn parse(path: &Path, text: &str, boot: &str) -> Result<(Self, usize), JournalError> {
        let mut state = Self::default();
        let mut length = 0;
        let mut is_here = false;
        for (index, line) in text.split_inclusive('\n').enumerate() {
            // An incomplete last record.
            if !line.ends_with('\n') {
                break;
            }
            let damaged = |_| JournalError::Damaged { path: path.to_owned(), line: index + 1 };
            let record: Record = serde_json::from_str(line).map_err(damaged)?;
            is_here |= record == Record::Boot(boot.to_owned());
            state.follow(record);
            length += line.len();
        }
        if !is_here {
            state.is_of_earlier_boot = !state.changed.is_empty();
            state.changed.clear();
        }
        Ok((state, length))
    }

    /// Applies a record to the state.
    fn follow(&mut self, record: Record) {
        match record {
            Record::Boot(_) => {}
            Record::Parameters(parameters) => self.parameters = parameters,
            Record::Change { place, before, after } => {
                let known = self.changed.iter().position(|changed| changed.place == place);
                // Moves the setting to the end: a following `Taken` refers to the last entry.
                let original = known.map_or(before, |known| self.changed.remove(known).original);
                self.changed.push(Changed { place, original, wanted: after, taken: None });
            }
            Record::Taken(value) => {
                // A setting that has its original value needs no revert.
                if let Some(last) = self.changed.pop().filter(|last| last.original != value) {
                    self.changed.push(Changed { taken: Some(value), ..last });
                }
            }
        }
    }
}

impl Journal {
    /// Locks and reads the journal in a directory, and creates both if necessary. Removes an
    /// incomplete last record.
    pub(crate) fn open(directory: &Path, boot: &str) -> Result<Self, JournalError> {
        create_directory(directory).map_err(JournalError::io(directory))?;
        let lock = directory.join(LOCK);
        let held = OpenOptions::new().create(true).append(true).open(&lock);
        let held = held.map_err(JournalError::io(&lock))?;
        held.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => JournalError::Busy(lock.clone()),
            TryLockError::Error(error) => JournalError::io(&lock)(error),
        })?;
        let path = directory.join(FILE);
        let failed = || JournalError::io(&path);
        let file = OpenOptions::new().create(true).append(true).open(&path).map_err(failed())?;
        let text = fs::read_to_string(&path).map_err(failed())?;
        let (state, length) = State::parse(&path, &text, boot)?;
        if length < text.len() {
            file.set_len(length as u64).map_err(failed())?;
        }
        // Syncs the directory entry of a new file.
        File::open(directory).and_then(|directory| directory.sync_all()).map_err(failed())?;
        Ok(Self { path, file, boot: boot.to_owned(), state, _lock: held })
    }

    /// Records a change. The caller makes the change after this returns.
    pub(crate) fn begin(
        &mut self,
        place: &Place,
        before: &str,
        after: &str,
    ) -> Result<(), JournalError> {
        if self.state.changed.is_empty() {
            // Removes changes that a reboot has reset.
            let parameters = std::mem::take(&mut self.state.parameters);
            self.forget()?;
            self.append(Record::Boot(self.boot.clone()))?;
            self.expect_at_boot(&parameters)?;
        }
        let before = before.to_owned();
        let after = after.to_owned();
        self.append(Record::Change { place: place.clone(), before, after })
    }

    /// Records the value that was read after the change.
    pub(crate) fn end(&mut self, taken: String) -> Result<(), JournalError> {
        self.append(Record::Taken(taken))
    }

    /// Records kernel parameters to add. Replaces earlier ones with the same names.
    pub(crate) fn expect_at_boot(&mut self, parameters: &[String]) -> Result<(), JournalError> {
        let name = |parameter: &str| parameter.split('=').next().unwrap_or_default().to_owned();
        let is_new = |known: &&String| !parameters.iter().any(|new| name(new) == name(known));
        let mut all: Vec<_> = self.state.parameters.iter().filter(is_new).cloned().collect();
        all.extend_from_slice(parameters);
        if self.state.parameters == all { Ok(()) } else { self.append(Record::Parameters(all)) }
    }

    /// Removes all records.
    pub(crate) fn forget(&mut self) -> Result<(), JournalError> {
        self.file.set_len(0).map_err(JournalError::io(&self.path))?;
        self.state = State::default();
        Ok(())
    }

    fn append(&mut self, record: Record) -> Result<(), JournalError> {
        let failed = |error| JournalError::io(&self.path)(error);
        let mut line = serde_json::to_vec(&record).map_err(|error| failed(error.into()))?;
        line.push(b'\n');
        self.file.write_all(&line).and_then(|()| self.file.sync_data()).map_err(failed)?;
        self.state.follow(record);
        Ok(())
    }
}
