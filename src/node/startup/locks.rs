//! A start waits for locks that other processes hold only for a moment.

use std::thread;
use std::time::{Duration, Instant};

use rialto_config::Config;
use rialto_event_store::{ControlError, ControlFile, StoreError};
use tracing::info;

/// A node that was killed holds its locks until each thread has had a core to end on, which can
/// take seconds on a busy host.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) fn open_control(config: &Config) -> Result<ControlFile, ControlError> {
    let path = config.control().directory.join("control");
    let is_locked = |error: &_| matches!(error, ControlError::Locked { .. });
    retry("the control file", is_locked, || ControlFile::open(&path))
}

/// An operator's command locks a log that it reads while no node runs.
pub(crate) fn when_unlocked<T>(
    open: impl FnMut() -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    retry("a log", |error| matches!(error, StoreError::Locked { .. }), open)
}

fn retry<T, E>(
    what: &str,
    is_locked: fn(&E) -> bool,
    mut open: impl FnMut() -> Result<T, E>,
) -> Result<T, E> {
    let start = Instant::now();
    let mut opened = open();
    if opened.as_ref().is_err_and(is_locked) {
        info!("waiting for another process to release {what}");
    }
    while opened.as_ref().is_err_and(is_locked) && start.elapsed() < LOCK_TIMEOUT {
        thread::sleep(Duration::from_millis(20));
        opened = open();
    }
    opened
}
