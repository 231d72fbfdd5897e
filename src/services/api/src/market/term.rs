//! The leader's terms. In a venue all servers share one port, which only the leader's server holds,
//! so a new term may mean that another server has used the port meanwhile.

use rialto_control_plane::{ControlPlane, Role};
use rialto_protocol::types::Nanos;

use crate::auth::replay::SKEW_MAX;
use crate::wire::number::millis;

/// How far, in milliseconds, an earlier leader's clock may be ahead of this host's. A takeover
/// waits for a clock that is ahead, so this bounds the wait.
const CLOCK_ERROR_MAX: u64 = 2_000;

/// A term, as the event log has shown it. It is constant for a server with a port of its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Term {
    /// Counts the terms that this process has seen. A request is sent to the exchange only in the
    /// term in which it was admitted.
    pub(crate) count: u64,
    /// In Unix milliseconds. Another server may have accepted signatures with an earlier timestamp,
    /// so this one refuses them.
    pub(crate) horizon: u64,
}

/// Tells whether the node beside this server leads its cluster.
#[derive(Debug)]
pub(crate) struct Leadership {
    plane: ControlPlane,
    /// The term that the node led when this server started. The log may have lost its first event.
    first: Option<u32>,
}

impl Term {
    /// The term after this one. Log time never runs backwards, so `started` is at least the time at
    /// which an earlier leader logged its last order, by that leader's own clock.
    pub(crate) fn next(self, started: Nanos, now: Nanos) -> Self {
        let latest = millis(started).clamp(millis(now), millis(now) + CLOCK_ERROR_MAX);
        Self { count: self.count + 1, horizon: self.horizon.max(latest + SKEW_MAX + 1) }
    }
}

impl Leadership {
    pub(crate) fn new(plane: ControlPlane) -> Self {
        Self { first: plane.role().term(), plane }
    }

    /// Whether the node leads, and this server has applied all events of earlier terms. `logged` is
    /// the last term whose start it has applied.
    pub(crate) fn leads(&self, logged: Option<u32>) -> bool {
        match self.plane.role() {
            Role::Leader { term, .. } => Some(term) == logged.or(self.first),
            role => role.leads(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_takeover_waits_for_a_clock_that_was_ahead_but_not_for_long() {
        let at = |second: u64| Nanos(second * Nanos::SECOND.0);
        let horizon = |started| Term::default().next(at(started), at(100)).horizon;
        assert_eq!([50, 100, 101, 4_000].map(horizon), [101_001, 101_001, 102_001, 103_001]);
    }
}
