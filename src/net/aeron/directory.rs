//! The directory of a media driver. The driver deletes it with all its contents, so it must hold
//! nothing else. A running driver holds a lock on it.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use rialto_runtime::sys::disk::file;

use super::AeronError;

/// All that a driver creates in its directory.
const FILES: [&str; 4] = ["cnc.dat", "loss-report.dat", "images", "publications"];
/// Begins the name of each subscriber's directory.
const SUBSCRIBER: &str = "rialto-subscriber-";
/// A younger directory without a lock may belong to a driver that is starting.
const STARTING: Duration = Duration::from_mins(1);

/// Deletes the directory of a driver that has ended, if there is one.
pub(super) fn clear(directory: &Path) -> Result<(), AeronError> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries.map_err(failed(directory))?,
    };
    for entry in entries {
        let name = entry.map_err(failed(directory))?.file_name();
        if !FILES.iter().any(|file| name == *file) {
            return Err(failed(directory)(io::Error::other(format!(
                "contains {}, which Aeron would delete: name a directory for Aeron alone",
                name.display()
            ))));
        }
    }
    let _lock = lock(directory)?;
    fs::remove_dir_all(directory).map_err(failed(directory))
}

/// Locks the directory until the returned file is closed.
pub(super) fn lock(directory: &Path) -> Result<File, AeronError> {
    let file = File::open(directory).map_err(failed(directory))?;
    let locked = file.try_lock().map_err(|error| match error {
        TryLockError::WouldBlock => {
            io::Error::other("another media driver runs in it: stop that one, or name another")
        }
        TryLockError::Error(error) => error,
    });
    locked.map(|()| file).map_err(failed(directory))
}

/// Returns an error unless the directory's file system has `needed` free bytes.
pub(super) fn check_room(directory: &Path, needed: u64) -> Result<(), AeronError> {
    let parent = directory.parent().unwrap_or(directory);
    let free = file::free_bytes(parent).map_err(failed(parent))?;
    if free < needed {
        return Err(AeronError::Room { directory: parent.into(), free, needed });
    }
    Ok(())
}

/// A new name in `parent` for the driver of a subscriber. Deletes the directories of subscribers
/// that were killed, each of which holds tens of megabytes of memory.
pub(super) fn of_subscriber(parent: &Path) -> PathBuf {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let age = entry.metadata().and_then(|about| about.modified()).map(|at| at.elapsed());
        if entry.file_name().to_string_lossy().starts_with(SUBSCRIBER)
            && matches!(age, Ok(Ok(age)) if age > STARTING)
        {
            let _in_use_or_of_another_user = clear(&entry.path());
        }
    }
    // Containers can share the file system and have equal process ids.
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos();
    parent.join(format!("{SUBSCRIBER}{}-{now}", std::process::id()))
}

fn failed(directory: &Path) -> impl Fn(io::Error) -> AeronError {
    move |source| AeronError::Directory { directory: directory.into(), source }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_with_other_files_is_not_deleted() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("orders.csv"), "").unwrap();
        let error = clear(directory.path()).unwrap_err().to_string();
        assert!(error.contains("contains orders.csv, which Aeron would delete"), "{error}");
        assert!(directory.path().join("orders.csv").exists());
    }

    #[test]
    fn only_the_directories_of_dead_subscribers_are_deleted() {
        let parent = tempfile::tempdir().unwrap();
        let make = |name: String, age| {
            let directory = parent.path().join(name);
            fs::create_dir(&directory).unwrap();
            fs::write(directory.join("cnc.dat"), "").unwrap();
            File::open(&directory).unwrap().set_modified(SystemTime::now() - age).unwrap();
            directory
        };
        let dead = make(format!("{SUBSCRIBER}dead"), 2 * STARTING);
        let running = make(format!("{SUBSCRIBER}running"), 2 * STARTING);
        let starting = make(format!("{SUBSCRIBER}starting"), Duration::ZERO);
        let other = make("aeron-root".to_owned(), 2 * STARTING);
        let _lock = lock(&running).unwrap();
        assert!(!of_subscriber(parent.path()).exists());
        assert!(!dead.exists() && running.exists() && starting.exists() && other.exists());
        let error = clear(&running).unwrap_err().to_string();
        assert!(error.contains("another media driver runs in it"), "{error}");
    }
}
