//! One order of arrival for all gateways of a node.
//!
//! Each shard of the trading port publishes the time of its oldest unread arrival, and the
//! sequencer takes no younger command from another gateway. The other gateways go on filling their
//! rings meanwhile. The sequencer never waits for the gateways of TLS and of the local port, whose
//! threads may lack a core.

use rialto_protocol::types::Nanos;

use super::progress::Mark;
use super::wake;

/// A gateway that shows no sign of life holds the others for this long.
const HOLD_MAX: Nanos = Nanos::from_millis(50);
/// How soon a thread that is held checks again.
const RETRY: Nanos = Nanos::from_micros(20);

/// The marks of a gateway, in steady time; 0 = none.
#[derive(Debug, Default)]
pub struct Watermarks {
    /// Of a shard: no command that it has yet to put into its ring is older.
    pub unread: Mark,
    /// The start of its last poll.
    pub heartbeat: Mark,
    /// If its arrivals have the time of their poll: the last poll that left no frame in its device.
    pub drained: Mark,
    /// Its last poll after which it had nothing unread, not even of a throttled session.
    pub caught_up: Mark,
    /// All that arrived up to this time was taken from its sockets.
    pub polled: Mark,
}

/// Bounds the wait for another gateway.
#[derive(Clone, Copy, Debug, Default)]
pub struct Hold {
    sign_of_life: u64,
    since: Nanos,
}

impl Hold {
    /// Whether to go on waiting. The time counts from the first call with this sign of life, so
    /// that a gateway which has slept, or was paused with the caller, is not taken for hung.
    pub fn lasts(&mut self, sign_of_life: u64, now: Nanos) -> bool {
        if sign_of_life != self.sign_of_life {
            *self = Self { sign_of_life, since: now };
        }
        let lasts = now.since(self.since) < HOLD_MAX;
        if lasts {
            wake::at(now.after(RETRY));
        }
        lasts
    }
}
