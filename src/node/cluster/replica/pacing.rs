//! Lets frames grow with the time that a commit takes.
//!
//! A frame costs packets and CPU time on every host, however few commands it has. A plain limit on
//! the frames in flight would send them in a clump, and make the next order wait a round trip.

use rialto_protocol::types::Nanos;

/// So many frames that are not full leave in the time of one commit. A command waits half of the
/// gap between two on average.
const FRAMES: u64 = 12;
/// Below so many uncommitted frames nothing waits. A busy leader's frames are large anyway.
const UNPACED: u64 = FRAMES / 2;
const GAP_MAX: Nanos = Nanos::from_millis(2);

#[derive(Debug, Default)]
pub(super) struct Pacing {
    /// The index of an uncommitted frame, and when it left.
    timed: Option<(u64, Nanos)>,
    /// How long the last timed commit took.
    took: Nanos,
    /// The last frame, and the time until which commands gather behind it.
    last: (u64, Nanos),
}

impl Pacing {
    /// The time until which commands must wait, if they must.
    pub(super) fn holds(&mut self, now: Nanos, committed: u64) -> Option<Nanos> {
        if let Some((_, left)) = self.timed.take_if(|(index, _)| *index <= committed) {
            self.took = now.since(left);
        }
        (self.last.0 >= committed + UNPACED && now < self.last.1).then_some(self.last.1)
    }

    /// A frame has left. More may follow at once unless it has taken all commands.
    pub(super) fn note(&mut self, now: Nanos, index: u64, is_full: bool) {
        let (_, left) = *self.timed.get_or_insert((index, now));
        let gap = Nanos(self.took.max(now.since(left)).0 / FRAMES).min(GAP_MAX);
        self.last = (index, if is_full { now } else { now.after(gap) });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_wait_only_right_behind_a_small_frame_that_follows_several_uncommitted_ones() {
        let (mut pacing, at) = (Pacing::default(), Nanos::from_micros);
        pacing.note(at(0), 1, false);
        assert_eq!(pacing.holds(at(100 * FRAMES), 1), None);
        for index in 2..=7 {
            assert_eq!(pacing.holds(at(5_000), 1), None);
            pacing.note(at(5_000), index, false);
        }
        assert_eq!([5_001, 5_100].map(|now| pacing.holds(at(now), 1)), [Some(at(5_100)), None]);
        pacing.note(at(5_100), 8, true);
        assert_eq!(pacing.holds(at(5_100), 1), None);
        pacing.note(at(5_100), 9, false);
        assert_eq!(pacing.holds(at(5_101), 9), None);
    }
}
