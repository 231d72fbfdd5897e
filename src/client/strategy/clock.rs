//! The venue's time of day, as this host's monotonic clock continues it.

use std::time::{Duration, Instant};

/// Times are nanoseconds since the venue's midnight.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock {
    /// A time of the venue, and when it was heard.
    pub(crate) start: u64,
    heard_at: Instant,
}

impl Clock {
    pub(crate) fn starting_at(start: u64) -> Self {
        Self { start, heard_at: Instant::now() }
    }

    pub(crate) fn now(&self) -> u64 {
        self.start + u64::try_from(self.heard_at.elapsed().as_nanos()).unwrap_or(0)
    }

    /// A time of the venue on this host's clock.
    pub(crate) fn instant(&self, time: u64) -> Instant {
        self.heard_at + Duration::from_nanos(time.saturating_sub(self.start))
    }
}
