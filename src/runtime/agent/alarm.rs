//! Tells the writer of the command log when the engine's next timer is due, so that it advances log
//! time then.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rialto_protocol::types::Nanos;

/// A log time at which something is due, shared between threads. Until it is set it is zero,
/// because something may be due at any time.
#[derive(Clone, Debug, Default)]
pub struct Alarm(Arc<AtomicU64>);

impl Alarm {
    /// Declares that nothing is due before `time`.
    pub fn set(&self, time: Nanos) {
        self.0.store(time.0, Ordering::Release);
    }

    /// The time before which nothing is due.
    #[must_use]
    pub fn time(&self) -> Nanos {
        Nanos(self.0.load(Ordering::Acquire))
    }
}
