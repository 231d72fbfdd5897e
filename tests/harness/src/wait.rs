//! Waiting for a condition. The time limit only bounds a failure.

use std::time::{Duration, Instant};
use std::{io, thread};

/// Longer than any answer takes where all is well, even on a busy host.
pub const SOON: Duration = Duration::from_mins(1);
/// The pause between two checks doubles up to this, which is below the API's default rate limit.
const PAUSE_MAX: Duration = Duration::from_millis(20);

/// Waits until a condition holds. `what` names the expected event. Panics after [`SOON`].
#[track_caller]
pub fn eventually(what: &str, mut has_happened: impl FnMut() -> bool) {
    wait_for(what, || has_happened().then_some(()));
}

/// As [`eventually`], for a condition that yields a value.
#[track_caller]
pub fn wait_for<T>(what: &str, check: impl FnMut() -> Option<T>) -> T {
    poll(what, check).unwrap()
}

/// As [`wait_for`], with an error in place of the panic.
pub fn poll<T>(what: &str, mut check: impl FnMut() -> Option<T>) -> io::Result<T> {
    let (deadline, mut pause) = (Instant::now() + SOON, Duration::from_millis(1));
    loop {
        if let Some(value) = check() {
            return Ok(value);
        }
        if Instant::now() > deadline {
            return Err(io::Error::new(io::ErrorKind::TimedOut, format!("timeout: {what}")));
        }
        thread::sleep(pause);
        pause = PAUSE_MAX.min(2 * pause);
    }
}
