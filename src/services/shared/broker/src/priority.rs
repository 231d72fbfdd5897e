//! Gives requests priority over a reader of the log that is behind, at the lock that they share.
//!
//! A fair lock alone lets one request pass per batch, so a cancel would wait for as many batches as
//! there are requests before it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

/// Longer than the time between two requests that have queued up.
const PAUSE: Duration = Duration::from_micros(100);
/// The reader goes on after this many pauses, so that a flood of requests cannot stop it.
const PAUSES_MAX: usize = 16;
/// A batch takes milliseconds. One that takes this long shows a process that is starved of CPU
/// time, where a short pause would end before any request has run.
const STARVED: Duration = Duration::from_millis(100);
const STARVED_PAUSE_MAX: Duration = Duration::from_secs(1);

/// Whether a request has asked for the lock lately.
#[derive(Debug, Default)]
pub struct Priority(AtomicBool);

impl Priority {
    /// A request is about to take the lock.
    pub fn claim(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Waits between two batches while requests keep coming. `took` is the duration of the last
    /// one.
    pub fn give_way(&self, took: Duration) {
        if took > STARVED && self.0.load(Ordering::Relaxed) {
            thread::sleep(took.min(STARVED_PAUSE_MAX));
        }
        for _ in (0..PAUSES_MAX).take_while(|_| self.0.swap(false, Ordering::Relaxed)) {
            thread::sleep(PAUSE);
        }
    }
}
