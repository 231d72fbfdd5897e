//! Lets frames grow with the time that a commit takes.
//!
//! A frame costs packets and CPU time on every host, however few commands it has. A plain limit on
//! the frames in flight would send them in a clump, and make the next order wait a round trip.

use rialto_protocol::types::Nanos;

/// This many frames that are not full leave in the time of one commit. A command waits half of the
/// gap between two on average.
const FRAMES: u64 = 12;
/// With fewer uncommitted frames than this, nothing waits. A busy leader's frames are large anyway.
const UNPACED: u64 = FRAMES / 2;
const GAP_MAX: Nanos = Nanos::from_millis(2);

#[derive(Debug, Default)]
pub(super) struct Pacing {
    /// The uncommitted frame whose commit is being timed.
    timed: Option<Sent>,
    /// How long the last timed commit took.
    commit_time: Nanos,
    /// The index of the last frame that has left.
    last_index: u64,
    /// Until this time, commands gather for the next frame.
    next_frame_at: Nanos,
}

/// A frame, and when it left.
#[derive(Clone, Copy, Debug)]
struct Sent {
    index: u64,
    at: Nanos,
}

impl Pacing {
    /// The time until which commands must wait, if they must. `committed` is the commit index.
    pub(super) fn holds(&mut self, now: Nanos, committed: u64) -> Option<Nanos> {
        if let Some(timed) = self.timed.take_if(|timed| timed.index <= committed) {
            self.commit_time = now.since(timed.at);
        }
        let is_paced = self.last_index >= committed + UNPACED;
        (is_paced && now < self.next_frame_at).then_some(self.next_frame_at)
    }

    /// Notes that a frame has left. After a full one the next may follow at once.
    pub(super) fn note_frame(&mut self, now: Nanos, index: u64, is_full: bool) {
        let timed = *self.timed.get_or_insert(Sent { index, at: now });
        // A commit that is overdue counts before it has come.
        let commit_time = self.commit_time.max(now.since(timed.at));
        let gap = Nanos(commit_time.0 / FRAMES).min(GAP_MAX);
        self.last_index = index;
        self.next_frame_at = if is_full { now } else { now.after(gap) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_wait_only_right_after_a_small_frame_that_follows_several_uncommitted_ones() {
        let (mut pacing, at) = (Pacing::default(), Nanos::from_micros);
        pacing.note_frame(at(0), 1, false);
        assert_eq!(pacing.holds(at(100 * FRAMES), 1), None);
        for index in 2..=7 {
            assert_eq!(pacing.holds(at(5_000), 1), None);
            pacing.note_frame(at(5_000), index, false);
        }
        assert_eq!([5_001, 5_100].map(|now| pacing.holds(at(now), 1)), [Some(at(5_100)), None]);
        pacing.note_frame(at(5_100), 8, true);
        assert_eq!(pacing.holds(at(5_100), 1), None);
        pacing.note_frame(at(5_100), 9, false);
        assert_eq!(pacing.holds(at(5_101), 9), None);
    }
}
