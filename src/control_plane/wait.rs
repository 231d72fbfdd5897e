//! Waits for a fact that another process publishes in shared memory or in a file.

use std::thread;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Repeats `poll` until it gives a value or fails. `None` once `time` is over.
pub(crate) fn within<T, E>(
    time: Duration,
    mut poll: impl FnMut() -> Result<Option<T>, E>,
) -> Result<Option<T>, E> {
    let begun = Instant::now();
    loop {
        match poll()? {
            None if begun.elapsed() < time => thread::sleep(POLL_INTERVAL),
            found => return Ok(found),
        }
    }
}
