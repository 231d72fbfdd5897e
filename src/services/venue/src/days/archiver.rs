//! Archives the days that have ended, in a thread of the lowest priority, so that the next day does
//! not wait for it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use rialto_archive::eod::{Outcome, archive};
use rialto_archive::{ArchiveError, Cut};
use rialto_runtime::agent::real_time;
use rialto_runtime::log::{info, warn};
use rialto_runtime::sys::process::give_way;

/// The first and the longest wait before another attempt.
const RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_mins(1));

/// The running thread, which ends with the process. An unfinished archive is removed next time.
#[derive(Debug)]
pub(super) struct Archiver {
    wake: Sender<()>,
    failing_since: Arc<AtomicU64>,
}

impl Archiver {
    /// Starts the thread, which first archives the days that have ended already.
    pub(super) fn start(logs: &Path, directory: &Path) -> io::Result<Self> {
        let ((wake, woken), failing_since) = (channel(), Arc::<AtomicU64>::default());
        let (paths, shared) = ((logs.to_owned(), directory.to_owned()), Arc::clone(&failing_since));
        thread::Builder::new().name("archiver".to_owned()).spawn(move || {
            work(&paths, &woken, &shared);
        })?;
        Ok(Self { wake, failing_since })
    }

    /// A day has ended.
    pub(super) fn wake(&self) {
        self.wake.send(()).expect("the archiver runs as long as the process");
    }

    /// Since when all attempts fail, in seconds since 1970; 0 if the last one succeeded.
    pub(super) fn failing_since(&self) -> u64 {
        self.failing_since.load(Ordering::Relaxed)
    }
}

fn work((logs, directory): &(PathBuf, PathBuf), woken: &Receiver<()>, failing_since: &AtomicU64) {
    // If this fails, archiving only takes more of the machine.
    let _ = give_way();
    let (mut wait, mut logged) = (Duration::ZERO, String::new());
    loop {
        let done = archive(logs, directory, Cut::USUAL, |outcome| {
            if let Outcome::Archived(day) = outcome {
                info!(path = %day.path.display(), "archived and verified a trading day");
            }
        });
        let patience = match done {
            Ok(()) | Err(ArchiveError::DayOpen { .. } | ArchiveError::NoDay { .. }) => {
                failing_since.store(0, Ordering::Relaxed);
                (wait, logged) = (Duration::ZERO, String::new());
                Duration::MAX
            }
            // Usual on a host that has joined: its log begins late, and the link brings those days.
            Err(error) => {
                if wait.is_zero() {
                    failing_since.store(real_time().second(), Ordering::Relaxed);
                }
                if logged != error.to_string() {
                    warn!(%error, "cannot archive yet; trying again");
                    logged = error.to_string();
                }
                wait = (wait * 2).clamp(RETRY.0, RETRY.1);
                wait
            }
        };
        if woken.recv_timeout(patience) == Err(RecvTimeoutError::Disconnected) {
            return;
        }
    }
}
