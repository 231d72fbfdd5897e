//! Directories that may be on a network mount. A Landlock rule must open its directory, so a mount
//! that hangs would keep a companion from starting, and with the calendar the market from opening.

use std::fs::File;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::Duration;
use std::{fs, io, thread};

use rialto_runtime::sys::disk::file::{create_directory, mount_id};
use tracing::warn;

const STORAGE_TIMEOUT: Duration = Duration::from_secs(5);
/// No companion needs the copies to start.
const COPIES_TIMEOUT: Duration = Duration::from_secs(1);
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

/// Creates `folder` if it can, and returns whether its storage has answered in time, even with an
/// error. If it answers later, `is_back` is set.
pub(super) fn answers(folder: &Path, is_back: &Arc<AtomicBool>) -> io::Result<bool> {
    let path = folder.to_owned();
    let touch = move || drop(create_directory(&path).and_then(|()| fs::read_dir(&path)));
    let answers = ends_within(STORAGE_TIMEOUT, touch, Arc::clone(is_back))?;
    if !answers {
        warn!(
            folder = %folder.display(),
            "the storage does not answer: a companion starts without it, and again when it does"
        );
    }
    Ok(answers)
}

/// Returns whether a companion can have a rule for the copies now. A rule covers no later mount, so
/// `is_back` is set once another directory is at that path, unless the watch was `ended` before.
pub(super) fn watch_copies(
    folder: &Path,
    is_back: &Arc<AtomicBool>,
    ended: Receiver<()>,
) -> io::Result<bool> {
    let (path, is_back, (tell, told)) = (folder.to_owned(), Arc::clone(is_back), sync_channel(0));
    thread::Builder::new().name("storage".to_owned()).spawn(move || {
        let identity = || {
            let folder = File::open(&path).ok()?;
            Some((mount_id(&folder).ok(), folder.metadata().map(|it| (it.dev(), it.ino())).ok()?))
        };
        let _or_a_backup_does = create_directory(&path);
        let first = identity();
        let mut known = tell.send(first.is_some()).ok().and(first);
        while ended.recv_timeout(WATCH_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            match identity() {
                now if now.is_some() && now != known => {
                    return is_back.store(true, Ordering::Relaxed);
                }
                now => known = now,
            }
        }
    })?;
    Ok(told.recv_timeout(COPIES_TIMEOUT) == Ok(true))
}

fn ends_within(
    timeout: Duration,
    job: impl FnOnce() + Send + 'static,
    ended_late: Arc<AtomicBool>,
) -> io::Result<bool> {
    // Without a buffer, both sides agree on whether it was in time.
    let (end, ended) = sync_channel(0);
    thread::Builder::new().name("storage".to_owned()).spawn(move || {
        job();
        ended_late.fetch_or(end.send(()).is_err(), Ordering::Relaxed);
    })?;
    Ok(ended.recv_timeout(timeout).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn storage_that_hangs_is_left_behind_and_says_when_it_is_back() {
        let is_back = Arc::new(AtomicBool::new(false));
        assert!(ends_within(Duration::from_mins(5), || (), Arc::clone(&is_back)).unwrap());
        let (thaw, frozen) = sync_channel(0);
        let hangs = move || frozen.recv().unwrap();
        assert!(!ends_within(Duration::ZERO, hangs, Arc::clone(&is_back)).unwrap());
        assert!(!is_back.load(Ordering::Relaxed));
        thaw.send(()).unwrap();
        while !is_back.load(Ordering::Relaxed) {
            thread::yield_now();
        }
    }
}
