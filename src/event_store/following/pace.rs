//! Judges whether a node's commits keep pace with time. No wall clock takes part, so a clock that
//! is wrong or is stepped never makes the logs count as stalled.

use std::time::{Duration, Instant};

use rialto_runtime::deadlines::{LOG_SILENCE, READER_LAG};

use crate::following::freshness::{Backlog, HOLD_DOWN};
use crate::{NodeCounters, Stall};

/// Log time may run slower than the monotonic clock by one part in this many. While it is slewed,
/// it runs slower by a tenth.
const SLACK: u32 = 8;
/// When late commands have arrived, the engine needs this long to show whether it lags.
const SETTLING: Duration = Duration::from_millis(350);

/// A committed frame.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Commit {
    pub(crate) term: u32,
    /// Log time.
    pub(crate) time: Duration,
}

/// The node's role and progress, from its counters.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Node {
    /// The index of the last frame that the node has committed.
    committed: u64,
    /// Number of further frames that its leader has.
    behind: u64,
    /// The commands that its engine has applied.
    applied: Option<u64>,
    is_follower: bool,
}

impl Node {
    pub(crate) fn of(counters: &NodeCounters) -> Self {
        let names = [
            "replica.committed_index",
            "replica.behind_frames",
            "engine.commands",
            "replica.leads",
        ];
        let [committed, behind, applied, leads] = counters.read(names).unwrap_or_default();
        Self {
            committed: committed.unwrap_or(0),
            behind: behind.unwrap_or(0),
            applied,
            is_follower: leads == Some(0),
        }
    }
}

/// A follower's state since the first check or the last silence. Until the follower has reached a
/// commit position of its leader, its own commits can have any age.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum CatchUp {
    #[default]
    Unknown,
    /// The follower has committed nothing after this frame, and may not know yet that it lags.
    StandsAt(u64),
    Running,
    Done,
}

#[derive(Debug, Default)]
pub(crate) struct Pace {
    first_observed: Option<Instant>,
    /// The newest command, when it was first seen, and how old it was then at least.
    newest: Option<(Commit, Instant, Duration)>,
    /// The node's backlog of its leader's commits.
    backlog: Backlog,
    catch_up: CatchUp,
    /// When commands were last seen to be late, and how.
    was_late: Option<(Instant, Stall)>,
    /// When the engine was last seen to lag.
    engine_lagged: Option<Instant>,
    /// [`Node::applied`], and since when commands have arrived without changing it.
    unapplied: Option<(u64, Instant)>,
}

impl Pace {
    pub(crate) fn log_time(&self) -> Option<Duration> {
        self.newest.map(|(commit, ..)| commit.time)
    }

    /// `command` and `event` are the newest frames, if those are new.
    pub(crate) fn observe(
        &mut self,
        now: Instant,
        command: Option<Commit>,
        event: Option<Commit>,
        node: Node,
    ) -> Option<Stall> {
        // Commands without events are normal, so only a new event can show that the engine lags.
        if let Some((event, known)) = event.zip(self.log_time()) {
            self.engine_lagged = (event.time + READER_LAG.duration() < known).then_some(now);
        }
        self.unapplied.take_if(|(applied, _)| Some(*applied) != node.applied);
        if let Some(command) = command {
            self.newest = Some((command, now, self.age(command, now)));
            self.unapplied = self.unapplied.or(node.applied.map(|applied| (applied, now)));
        }
        let reached = self.backlog.sample(now, node.committed, node.committed + node.behind);
        self.catch_up = match self.catch_up {
            _ if !node.is_follower && node.committed > 0 => CatchUp::Done,
            CatchUp::Unknown => CatchUp::StandsAt(node.committed),
            CatchUp::StandsAt(frame) if frame == node.committed => self.catch_up,
            CatchUp::StandsAt(_) | CatchUp::Running if reached.is_none() => CatchUp::Running,
            _ => CatchUp::Done,
        };
        let first_observed = *self.first_observed.get_or_insert(now);
        let is_starting = now - first_observed <= LOG_SILENCE.duration();
        let without_commit = if is_starting { Stall::Starting } else { Stall::Silent };
        let Some((newest, seen, _)) = self.newest else { return Some(without_commit) };
        if now - seen > LOG_SILENCE.duration() {
            (self.was_late, self.unapplied) = (Some((now, Stall::Silent)), None);
            self.catch_up = CatchUp::StandsAt(node.committed);
        } else if node.is_follower && matches!(self.catch_up, CatchUp::StandsAt(_)) {
            return Some(without_commit);
        } else if self.age(newest, now).max(self.backlog.age(now)) > LOG_SILENCE.duration()
            || self.catch_up == CatchUp::Running
        {
            self.was_late = Some((now, Stall::NodeLags));
        }
        if let Some((_, stall)) = self.was_late.filter(|(at, _)| now - *at < SETTLING) {
            return Some(stall);
        }
        let is_slow = self.engine_lagged.is_some_and(|at| now - at < HOLD_DOWN);
        let hangs = self.unapplied.is_some_and(|(_, since)| now - since > LOG_SILENCE.duration());
        (is_slow || hangs).then_some(Stall::EngineLags)
    }

    /// A lower bound for a command's age. Between two terms log time may stand still.
    fn age(&self, command: Commit, now: Instant) -> Duration {
        let known = self.newest.filter(|(known, ..)| known.term == command.term);
        known.map_or(Duration::ZERO, |(known, seen, age)| {
            (known.time + age + (now - seen) / SLACK * (SLACK - 1)).saturating_sub(command.time)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAGS: Option<Stall> = Some(Stall::NodeLags);
    const STARTING: Option<Stall> = Some(Stall::Starting);

    /// The verdicts on (second, log time of a new command, of a new event), and on the node then.
    fn verdicts_with(
        observed: &[(u64, Option<u64>, Option<u64>)],
        node: impl Fn(u64) -> Node,
    ) -> Vec<Option<Stall>> {
        let (mut pace, start, seconds) = (Pace::default(), Instant::now(), Duration::from_secs);
        let commit = |time| Commit { term: 1, time: seconds(time) };
        let observe = |&(at, command, event): &(u64, Option<u64>, Option<u64>)| {
            pace.observe(start + seconds(at), command.map(commit), event.map(commit), node(at))
        };
        observed.iter().map(observe).collect()
    }

    fn verdicts(observed: &[(u64, Option<u64>, Option<u64>)]) -> Vec<Option<Stall>> {
        verdicts_with(observed, |_| Node::default())
    }

    fn follower(committed: u64, behind: u64) -> Node {
        Node { committed, behind, applied: None, is_follower: true }
    }

    /// A tick each second, while log time runs at `tenths` tenths of the monotonic clock.
    fn ticks(count: u64, tenths: u64) -> Vec<(u64, Option<u64>, Option<u64>)> {
        (0..count).map(|at| (at, Some(40 + at * tenths / 10), None)).collect()
    }

    #[test]
    fn an_idle_node_is_live_while_it_ticks() {
        let ticks = [(100, Some(100), Some(5)), (101, Some(101), None), (104, None, None)];
        assert_eq!(verdicts(&ticks), [None; 3]);
        let paused = [(100, Some(100), None), (104, None, None), (105, Some(105), None)];
        assert_eq!(verdicts(&paused), [None, Some(Stall::Silent), None]);
    }

    #[test]
    fn a_follower_is_live_only_once_a_commit_has_arrived() {
        let observed = [(0, Some(20), None), (1, None, None), (2, Some(102), None)];
        let follower = |at| follower(at / 2, 0);
        assert_eq!(verdicts_with(&observed, follower), [STARTING, STARTING, None]);
    }

    #[test]
    fn a_new_host_is_called_silent_only_after_three_seconds_without_a_commit() {
        for old_command in [None, Some(20)] {
            let observed = [(0, old_command, None), (3, None, None), (4, None, None)];
            let expected = [STARTING, STARTING, Some(Stall::Silent)];
            assert_eq!(verdicts_with(&observed, |_| follower(0, 0)), expected);
        }
    }

    #[test]
    fn the_first_commit_after_a_start_without_a_quorum_does_not_hide_the_engines_backlog() {
        let observed = [(0, Some(20), None), (18, None, None), (18, Some(47), None)];
        let observed = [&observed[..], &[(19, None, Some(21)), (20, Some(49), Some(49))]].concat();
        let follower = |at| follower(at / 19, 0);
        let expected = [Some(Stall::Silent), Some(Stall::EngineLags), None];
        assert_eq!(verdicts_with(&observed, follower)[2..], expected);
    }

    #[test]
    fn log_time_that_is_slewed_after_a_step_of_the_clock_is_no_lag() {
        for tenths in 9..=11 {
            assert_eq!(verdicts(&ticks(600, tenths)), [None; 600]);
        }
    }

    #[test]
    fn a_node_that_falls_behind_or_catches_up_lags() {
        let slow = [(100, Some(100), None), (105, Some(101), None), (106, Some(106), None)];
        assert_eq!(verdicts(&slow), [None, LAGS, None]);
        let returned = |at| follower(5_000 * at, 5_000 * (2 - at));
        assert_eq!(verdicts_with(&ticks(3, 400), returned), [STARTING, LAGS, None]);
    }

    #[test]
    fn a_host_that_joins_is_not_live_because_it_knew_of_no_commit_at_first() {
        let joins = |at| if at < 2 { follower(0, 0) } else { follower(100 * at, 400 - 100 * at) };
        assert_eq!(verdicts_with(&ticks(5, 100), joins), [STARTING, STARTING, LAGS, LAGS, None]);
    }

    #[test]
    fn a_node_that_stays_ten_ticks_behind_its_leader_lags_for_good() {
        let node = |committed| Node { committed, behind: 10, ..Node::default() };
        assert_eq!(verdicts_with(&ticks(600, 10), node)[4..], [LAGS; 596]);
    }

    #[test]
    fn an_engine_lags_while_it_writes_the_events_of_old_commands_or_hangs() {
        let lags = Some(Stall::EngineLags);
        let replay = [
            (100, Some(100), Some(20)),
            (101, Some(101), Some(60)),
            (102, Some(102), Some(90)),
            (103, Some(103), None),
        ];
        assert_eq!(verdicts(&replay), [None, lags, lags, None]);
        let hung = |at| Node { applied: Some(at / 5), ..Node::default() };
        assert_eq!(verdicts_with(&ticks(6, 10), hung), [None, None, None, None, lags, None]);
    }
}
