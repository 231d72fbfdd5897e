//! How far a host is behind, in time. A number of frames says little: a busy leader with a core of
//! its own makes a hundred times as many as one that shares it.

use rialto_protocol::types::Nanos;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Lag {
    /// The host has all that was committed by then.
    pub(crate) as_of: Option<Nanos>,
    /// A commit index that it has yet to reach, with its time.
    goal: Option<(u64, Nanos)>,
}

impl Lag {
    pub(crate) fn at(&self, now: Nanos) -> Nanos {
        now.since(self.as_of.or(self.goal.map(|(_, time)| time)).unwrap_or(now))
    }

    pub(crate) fn note(&mut self, now: Nanos, has: u64, committed: u64) {
        let reached = self.goal.take_if(|(index, _)| has >= *index).map(|(_, time)| time);
        self.as_of = if has >= committed { Some(now) } else { reached.or(self.as_of) };
        self.goal.get_or_insert((committed, now));
    }
}
