//! A directory that is removed when its command ends, or by a later command if that one is killed.

use std::fs::File;
use std::io::Write as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::{self, exit};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;
use std::{env, fs, io};

use rialto_console::eprintln;
use rialto_runtime::agent::real_time;
use rialto_runtime::sys::disk::file::is_in_memory;
use rialto_runtime::sys::log_memory::remove_with_hot_segments;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::flag;

/// The directory, which is removed when this is dropped.
#[derive(Debug)]
pub struct Scratch {
    path: PathBuf,
    _lock: File,
}

/// The names of the directories begin with this.
const PREFIX: &str = "rialto-";
/// A file in each directory, which its command locks while it lives. It contains the directory's
/// name, so a copy or a renamed directory is never taken for an abandoned one.
const LOCK: &str = ".lock";
/// The directories that exist now.
static MADE: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());
/// How often this process checks whether it is to end: seldom, because that disturbs a measurement.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Attempts to remove a directory to which other processes still write until they end too.
const ATTEMPTS: u32 = 10;
/// The exit status after a signal is its number and this, as shells have it.
const BY_SIGNAL: i32 = 128;

impl Scratch {
    /// Makes the directory, after removing the abandoned ones beside it. A name that is taken gets
    /// a suffix: names have a process id, which repeats in containers and other PID namespaces.
    ///
    /// # Errors
    /// It cannot be made.
    pub fn make(path: &Path) -> io::Result<Self> {
        remove_abandoned(&path.with_file_name("."));
        match fs::create_dir(path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                return Self::make(&path.with_added_extension(real_time().0.to_string()));
            }
            created => created?,
        }
        let mut lock = File::create_new(path.join(LOCK))?;
        lock.lock()?;
        lock.write_all(path.file_name().unwrap_or_default().as_bytes())?;
        made().push(path.to_owned());
        Ok(Self { path: path.to_owned(), _lock: lock })
    }

    /// Makes a directory with a new name in `parent`.
    pub fn within(parent: &Path, purpose: &str) -> io::Result<Self> {
        // In a container, every run has the same process id.
        Self::make(&parent.join(format!("{PREFIX}{purpose}-{}-{}", process::id(), real_time().0)))
    }

    /// A place for a node's control files, which it refuses to keep in memory. `None` if `dir` is
    /// on a disk, and can have them.
    pub fn for_control(dir: &Path) -> io::Result<Option<Self>> {
        if is_on_disk(dir) {
            return Ok(None);
        }
        let made = disks().find_map(|parent| Self::within(&parent, "control").ok());
        let why = "a node needs a disk for its control file; set TMPDIR to a directory on one";
        made.map(Some).ok_or_else(|| io::Error::other(why))
    }

    /// The path of the directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        made().retain(|path| *path != self.path);
        if let Err(error) = remove_with_hot_segments(&self.path) {
            eprintln!("rialto: cannot remove {}: {error}", self.path.display());
        }
    }
}

fn is_on_disk(path: &Path) -> bool {
    is_in_memory(path).is_ok_and(|is_in_memory| !is_in_memory)
}

/// The directories for temporary files that are not in memory, the best first.
fn disks() -> impl Iterator<Item = PathBuf> {
    let places = [env::temp_dir(), "/var/tmp".into()].into_iter().chain(env::home_dir());
    places.filter_map(|path| path.canonicalize().ok()).filter(|path| is_on_disk(path))
}

/// The temporary directory, or one on a disk if that is in memory.
#[must_use]
pub fn temp_dir_on_disk() -> PathBuf {
    disks().next().unwrap_or_else(env::temp_dir)
}

/// Removes the directories that killed commands of this user have left in `parent`.
pub fn remove_abandoned(parent: &Path) {
    let remove = |entry: fs::DirEntry| {
        let name = entry.file_name();
        let lock = entry.path().join(LOCK);
        let own = entry.metadata()?;
        // The name is written under the lock, so it is read before the lock is tried.
        let is_abandoned = name.as_bytes().starts_with(PREFIX.as_bytes())
            && own.is_dir()
            && own.uid() == rialto_runtime::sys::owner::user()
            && fs::read(&lock)? == name.as_bytes()
            && File::open(&lock)?.try_lock_shared().is_ok();
        if is_abandoned { remove_with_hot_segments(&entry.path()) } else { Ok(()) }
    };
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let _stays = remove(entry);
    }
}

fn made() -> MutexGuard<'static, Vec<PathBuf>> {
    rialto_runtime::sync::lock(&MADE)
}

/// Lets the first signal remove all directories before it ends this process. If the system refuses
/// that, they stay. For commands that do not handle signals themselves; call it once.
pub fn remove_on_signal() {
    let signal = Arc::new(AtomicUsize::new(0));
    for (number, value) in [(SIGHUP, 1), (SIGINT, 2), (SIGTERM, 15)] {
        let _refused = flag::register_usize(number, Arc::clone(&signal), value);
    }
    thread::spawn(move || {
        while signal.load(Ordering::Relaxed) == 0 {
            thread::sleep(POLL_INTERVAL);
        }
        for path in made().iter() {
            for _ in 0..ATTEMPTS {
                if remove_with_hot_segments(path).is_ok() || !path.exists() {
                    break;
                }
                thread::sleep(POLL_INTERVAL);
            }
        }
        exit(BY_SIGNAL + i32::try_from(signal.load(Ordering::Relaxed)).unwrap_or(0));
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_commands_with_the_same_process_id_get_a_directory_each() {
        let parent = tempfile::tempdir().unwrap();
        let name = parent.path().join("rialto-bench-wire-1");
        let [first, second] = [(); 2].map(|()| Scratch::make(&name).unwrap());
        drop(first);
        assert!(!name.exists() && second.path().is_dir());
    }
}
