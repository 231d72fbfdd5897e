//! How far a host is behind, in time. A number of frames says little: a busy leader with a core of
//! its own makes a hundred times as many as one that shares it.

use rialto_protocol::types::Nanos;

/// The lag of one host.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Lag {
    /// The host has all frames that were committed by this time.
    pub(crate) as_of: Option<Nanos>,
    goal: Option<Goal>,
}

/// A commit index that the host has yet to reach.
#[derive(Clone, Copy, Debug)]
struct Goal {
    index: u64,
    /// When this was the commit index.
    time: Nanos,
}

impl Lag {
    /// The lag of a host that lacks no frame at the time `now`.
    pub(crate) const fn none_at(now: Nanos) -> Self {
        Self { as_of: Some(now), goal: Some(Goal { index: 0, time: now }) }
    }

    /// How far the host is behind at the time `now`.
    pub(crate) fn at(&self, now: Nanos) -> Nanos {
        let first_seen = self.goal.map(|goal| goal.time);
        now.since(self.as_of.or(first_seen).unwrap_or(now))
    }

    /// Records that the host has the frames up to `reached`, while the commit index is `committed`.
    pub(crate) fn record_progress(&mut self, now: Nanos, reached: u64, committed: u64) {
        if let Some(goal) = self.goal.take_if(|goal| reached >= goal.index) {
            self.as_of = Some(goal.time);
        }
        if reached >= committed {
            self.as_of = Some(now);
        }
        if self.goal.is_none() {
            self.goal = Some(Goal { index: committed, time: now });
        }
    }
}
