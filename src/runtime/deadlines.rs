//! The deadlines by which a venue judges its own health: lag, leases, supervisor and doctor.
//!
//! Tests of other subjects lengthen them all by [`FACTOR_VARIABLE`], so that a busy machine does
//! not look like a fault. The timeouts of consensus and the lease of the service address are not
//! here: a failover waits for them.

use std::sync::LazyLock;
use std::time::Duration;

/// A reader with more lag is behind, and an order that has waited longer in a gateway is refused.
pub const READER_LAG: Deadline = Deadline(1);
/// A reader that refuses no requests is behind later: it works in large batches, or gives way.
pub const BACKGROUND_LAG: Deadline = Deadline(5);
/// A node lags when it has lacked committed frames for this long.
pub const REPLICA_LAG: Deadline = Deadline(1);
/// A log without a commit is stalled: its leader has missed three ticks.
pub const LOG_SILENCE: Deadline = Deadline(3);
/// A FIX subscription ends when its reader has been behind for this long: silence would pass for a
/// market that does not move.
pub const FIX_SUBSCRIPTION_PAUSE: Deadline = Deadline(2);
/// FIX brokers are logged out when the log has been stalled for this long.
pub const FIX_LOG_STALL: Deadline = Deadline(10);

/// How long the watchdog's verdict on its node holds, for consensus and for the doctor.
pub const FITNESS_LEASE: Deadline = Deadline(5);
/// A thread of the node, or a sync of its command log, hangs after this time without progress.
pub const NODE_STALL: Deadline = Deadline(5);

/// A companion hangs if it is paused, or leaves a probe unanswered, for this long.
pub const COMPANION_SILENCE: Deadline = Deadline(10);
/// A companion that is behind does not hang if its reader has advanced within this time.
pub const COMPANION_PROGRESS: Deadline = Deadline(5);
/// The supervisor restarts a companion that has hung for this long. By then a cluster has moved
/// the lead.
pub const COMPANION_RESTART: Deadline = Deadline(30);

/// Grace periods wait at most this long for a gateway that has ended or hangs. That is enough for
/// the supervisor to restart it.
pub const GATEWAY_ABSENCE: Deadline = Deadline(60);
/// Grace periods wait at most this long for a gateway that runs, but still reads the log.
pub const GATEWAY_START: Deadline = Deadline(600);

/// The order path is stalled when it has completed no frame for this long, although one waits.
/// Shorter waits count against grace periods, so that these end on a disk that is always slow.
#[must_use]
pub fn order_path_stall() -> Duration {
    Duration::from_millis(100 * u64::from(*FACTOR))
}

/// A new leader holds brokers' logins at most this long for the end or start of an overdue day.
pub const OVERDUE_DAY: Deadline = Deadline(10);
/// A day that the calendar starts later than this may have traded in a history that was lost.
pub const DAY_START_DELAY: Deadline = Deadline(10);

/// The deadlines that only change a finding of the doctor.
pub mod doctor {
    use super::Deadline;

    /// The age of the last commit. A leader commits at least one command a second.
    pub const COMMIT_AGE: Deadline = Deadline(5);
    /// A companion that polls the log has not run: three times its longest sleep.
    pub const COMPANION_STILL: Deadline = Deadline(30);
    /// A gateway's lag fails the check. After a start or a burst it is behind for a shorter time.
    pub const GATEWAY_LAG: Deadline = Deadline(10);
    /// A leader serves no FIX or REST. After an election its gateways need a shorter time.
    pub const GATEWAY_OUTAGE: Deadline = Deadline(10);
    /// A reader that refuses no requests fails without progress. The reporter may build an index.
    pub const BACKGROUND_STUCK: Deadline = Deadline(600);
    /// A step of the calendar may be late by a failover.
    pub const CALENDAR_DELAY: Deadline = Deadline(15);
    /// A snapshot may be late while the node is busy.
    pub const SNAPSHOT_DELAY: Deadline = Deadline(600);
    /// A host that has joined cannot archive until the link has brought it the earlier days.
    pub const ARCHIVE_DELAY: Deadline = Deadline(600);
}

/// The environment variable with a whole number that multiplies every deadline. Not promised.
pub const FACTOR_VARIABLE: &str = "RIALTO_DEADLINE_FACTOR";

static FACTOR: LazyLock<u16> =
    LazyLock::new(|| factor(&std::env::var(FACTOR_VARIABLE).unwrap_or_default()));

fn factor(text: &str) -> u16 {
    text.parse().unwrap_or(1).max(1)
}

/// A deadline, given in seconds.
#[derive(Clone, Copy, Debug)]
pub struct Deadline(u64);

impl Deadline {
    /// Its length in this process.
    #[must_use]
    pub fn duration(self) -> Duration {
        Duration::from_secs(self.seconds())
    }

    /// The same in seconds.
    #[must_use]
    pub fn seconds(self) -> u64 {
        self.0 * u64::from(*FACTOR)
    }

    /// The same in milliseconds.
    #[must_use]
    pub fn millis(self) -> u64 {
        self.seconds() * 1_000
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn no_value_of_the_variable_shortens_a_deadline() {
        assert_eq!(["", "0", "-2", "0.5", "long", "60"].map(super::factor), [1, 1, 1, 1, 1, 60]);
    }
}
