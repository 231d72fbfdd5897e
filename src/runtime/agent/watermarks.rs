//! One order of arrival for all gateways of a node.
//!
//! Each gateway publishes the time of its oldest unread arrival, and the sequencer takes no younger
//! command from another. Gateways go on filling their rings meanwhile, so they need not take turns.

use std::os::fd::OwnedFd;
use std::sync::OnceLock;

use rialto_protocol::types::Nanos;

use super::progress::Mark;
use super::wake;
use crate::sys::wait::is_readable;

/// A gateway that shows no sign of life holds the others for this long.
const HOLD_MAX: Nanos = Nanos::from_millis(50);
/// How soon a thread that is held looks again.
const RETRY: Nanos = Nanos::from_micros(20);
/// How old the last poll of TLS or of the local port may be. Without this slack each order would
/// wait for their threads.
const POLL_SLACK: Nanos = Nanos::from_micros(200);

/// The marks of a gateway, in steady time; 0 = none.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct Watermarks {
    /// No command that it has yet to put into its ring is older.
    pub unread: Mark,
    /// The start of its last poll.
    pub heartbeat: Mark,
    /// If it dates arrivals by their poll: the last poll that left no frame in its device.
    pub drained: Mark,
    /// Its last poll after which it had nothing unread, not even of a throttled session.
    pub caught_up: Mark,
    /// All that arrived up to this time was taken from its sockets.
    pub polled: Mark,
    /// Unless it serves the trading port: a file that is readable while its sockets have news.
    pub sockets: OnceLock<OwnedFd>,
}

impl Watermarks {
    /// The time before which commands need not wait for what is still in the gateway's sockets. If
    /// the gateway has not polled since a command of the time `wanted`, this asks the kernel, so
    /// that an idle gateway need not wake up. Call it before reading `unread`.
    #[must_use]
    pub fn sockets_limit(&self, wanted: Nanos, now: Nanos) -> Nanos {
        let (Some(sockets), polled @ 1..) = (self.sockets.get(), self.polled.get()) else {
            return wanted.after(POLL_SLACK);
        };
        let (limit, idle) = (Nanos(polled).after(POLL_SLACK), self.caught_up.get());
        // Asked twice, because a poll that begins meanwhile takes the news out of the file.
        let is_idle = || self.heartbeat.get() == idle;
        if wanted >= limit && is_idle() && !is_readable(sockets) && is_idle() {
            now.max(wanted).after(POLL_SLACK)
        } else {
            limit
        }
    }
}

/// Bounds the wait for another gateway.
#[derive(Clone, Copy, Debug, Default)]
#[doc(hidden)]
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
