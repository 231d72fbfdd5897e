//! Early heartbeats after a burst of datagrams. A receiver cannot notice that the last one was lost
//! until something follows it, and the regular heartbeat takes a second.

use rialto_protocol::types::Nanos;

/// Silence after which the first heartbeat is due, and the second in case that is lost too.
const SILENCES: [Nanos; 2] = [Nanos::from_millis(10), Nanos::from_millis(100)];

/// When a stream of datagrams needs its next early heartbeat.
#[derive(Clone, Copy, Debug)]
pub struct TailProbe {
    data_at: Nanos,
    sent: usize,
}

impl TailProbe {
    /// For a stream without data.
    pub const NONE: Self = Self { data_at: Nanos::ZERO, sent: SILENCES.len() };

    /// For a stream whose last data left at `now`.
    #[inline]
    #[must_use]
    pub const fn after(now: Nanos) -> Self {
        Self { data_at: now, sent: 0 }
    }

    /// When the next heartbeat is due.
    #[inline]
    #[must_use]
    pub fn due_at(&self) -> Nanos {
        SILENCES.get(self.sent).map_or(Nanos::MAX, |&silence| self.data_at.after(silence))
    }

    /// Whether a heartbeat is due. It then counts as sent.
    #[inline]
    pub fn take(&mut self, now: Nanos) -> bool {
        let is_due = self.due_at() <= now;
        if is_due {
            self.sent = SILENCES.partition_point(|&silence| silence <= now.since(self.data_at));
        }
        is_due
    }
}
