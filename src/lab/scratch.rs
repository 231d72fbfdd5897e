//! A directory that is removed when its command ends.

use std::path::{Path, PathBuf};
use std::process::exit;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;
use std::{fs, io};

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::flag;

/// The directory, which is removed when this is dropped.
#[derive(Debug)]
pub struct Scratch(PathBuf);

/// The directories that exist now.
static MADE: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());
/// How often this process looks whether it is to end: seldom, because that disturbs a measurement.
const LOOK: Duration = Duration::from_millis(200);
/// Attempts to remove a directory to which other processes still write until they end too.
const ATTEMPTS: u32 = 10;
/// The exit status after a signal is its number and this, as shells have it.
const BY_SIGNAL: i32 = 128;

impl Scratch {
    /// Makes the directory.
    ///
    /// # Errors
    /// It exists or cannot be made.
    pub fn make(path: &Path) -> io::Result<Self> {
        fs::create_dir(path)?;
        made().push(path.to_owned());
        Ok(Self(path.to_owned()))
    }

    /// The path of the directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        made().retain(|path| *path != self.0);
        if let Err(error) = fs::remove_dir_all(&self.0) {
            eprintln!("rialto: cannot remove {}: {error}", self.0.display());
        }
    }
}

fn made() -> MutexGuard<'static, Vec<PathBuf>> {
    MADE.lock().unwrap_or_else(PoisonError::into_inner)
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
            thread::sleep(LOOK);
        }
        for path in made().iter() {
            for _ in 0..ATTEMPTS {
                if fs::remove_dir_all(path).is_ok() || !path.exists() {
                    break;
                }
                thread::sleep(LOOK);
            }
        }
        exit(BY_SIGNAL + i32::try_from(signal.load(Ordering::Relaxed)).unwrap_or(0));
    });
}
