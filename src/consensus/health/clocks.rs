//! Keeps a wrong clock out of the log, whose time never goes back.
//!
//! Reports carry the sender's clock. A node whose own is far from that of most voters stamps frames
//! by theirs, and is unfit to lead. It may still win an election and hand over, because it may have
//! the longest log. Against clocks that are all wrong there is the [`JumpLimit`].
//!
//! Of two clocks the slower one is trusted, so log time can fall behind. It steps forward once most
//! voters agree.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use rialto_protocol::types::Nanos;
use rialto_runtime::agent::LogClock;
use tracing::warn;

use crate::health::ANSWER_AGE_MAX;
use crate::node::Node;
use crate::storage::{Control, FrameLog};
use crate::{Moment, NodeId};

/// Clocks that differ by more than this disagree. It is far above any delay of a report.
const OFFSET_MAX: Nanos = Nanos::from_secs(10);
/// Log time steps to a clock that was set only after this time, because a step cannot be undone.
const SETTLING: Nanos = Nanos::from_secs(600);
/// An operator's confirmation holds for times this close to the confirmed one.
const CONFIRMED_SPAN: Nanos = Nanos::from_secs(86_400);

/// How far log time may jump when a node that was started begins to lead.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JumpLimit {
    /// The longest jump without a confirmation; `None` = any.
    pub longest: Option<Nanos>,
    /// The time that an operator has last confirmed; 0 = none.
    pub confirmed: Nanos,
}

impl JumpLimit {
    /// Whether a log that ends at the time `last` may continue at `now`.
    #[must_use]
    pub fn allows(self, last: Nanos, now: Nanos) -> bool {
        self.longest.is_none_or(|longest| now.since(last) <= longest)
            || now.0.abs_diff(self.confirmed.0) <= CONFIRMED_SPAN.0
    }
}

#[derive(Debug, Default)]
pub(crate) struct Clocks {
    /// Log time; `None` until the node has stamped a frame, or received one of its leader.
    log: Option<LogClock>,
    /// The last reading of each other host's clock, at this node's monotonic time.
    readings: BTreeMap<u32, Moment>,
    /// The reading that replaces this host's clock, while that is wrong.
    trusted: Option<Moment>,
    /// The last reading of each clock, this host's too, and when it has settled after it was set.
    settled: BTreeMap<u32, (Moment, Nanos)>,
    pub(crate) limit: JumpLimit,
}

impl Clocks {
    fn watch(&mut self, host: u32, reading: Moment) {
        let (last, settled) = self.settled.entry(host).or_insert((reading, Nanos::ZERO));
        let expected = shown(*last, reading.monotonic);
        *last = reading;
        if !agree(expected, reading.wall) {
            *settled = reading.monotonic.after(SETTLING);
        }
    }
}

const fn agree(a: Nanos, b: Nanos) -> bool {
    a.0.abs_diff(b.0) <= OFFSET_MAX.0
}

/// The time that the clock of `reading` shows at the monotonic time `now`.
fn shown(reading: Moment, now: Nanos) -> Nanos {
    reading.wall.after(now.since(reading.monotonic))
}

/// The clock to use instead of `own`, if that is far from the best one: the clock with which most
/// agree and, of these, the nearest to the end of the log.
fn better_clock(
    own: Nanos,
    others: impl Iterator<Item = Nanos> + Clone,
    log_end: Nanos,
) -> Option<Nanos> {
    let all = others.chain([own]);
    let votes = |clock| all.clone().filter(|other| agree(clock, *other)).count();
    let best = all.clone().max_by_key(|it| (votes(*it), Reverse(it.0.abs_diff(log_end.0))));
    best.filter(|best| !agree(*best, own))
}

impl<L: FrameLog, C: Control> Node<L, C> {
    /// The current log time. It continues after the times stamped by the last leader.
    pub fn log_time(&mut self, now: Moment) -> Nanos {
        let wall = self.trusted_time(now);
        self.log_clock(now.monotonic, wall).at(now.monotonic, wall)
    }

    /// Continues from the time of the leader's frame.
    pub(crate) fn follow_time(&mut self, now: Moment, time: Nanos) {
        let wall = self.trusted_time(now);
        self.log_clock(now.monotonic, wall).follow(now.monotonic, wall, time);
    }

    fn log_clock(&mut self, now: Nanos, wall: Nanos) -> &mut LogClock {
        let last = self.log().chain().time;
        self.clocks.log.get_or_insert_with(|| LogClock::new(now, wall, last))
    }

    /// The time of day by this host's clock or, if that is wrong, by those of the other voters.
    pub(crate) fn trusted_time(&self, now: Moment) -> Nanos {
        sabotage!(TrustOwnClock, now.wall);
        self.clocks.trusted.map_or(now.wall, |reading| shown(reading, now.monotonic))
    }

    /// Whether this host's clock is far from those of the other voters.
    #[must_use]
    pub const fn has_wrong_clock(&self) -> bool {
        self.clocks.trusted.is_some()
    }

    /// Sets how far log time may jump.
    pub const fn set_jump_limit(&mut self, limit: JumpLimit) {
        self.clocks.limit = limit;
    }

    /// Whether this node stands in no election until an operator confirms the time, on any host.
    #[must_use]
    pub fn refuses_jump(&self, now: Moment) -> bool {
        self.clocks.log.is_none() && !self.allows_jump(now)
    }

    fn allows_jump(&self, now: Moment) -> bool {
        let limit = self.clocks.limit;
        let last = self.log().chain().time;
        let allows =
            |confirmed| JumpLimit { confirmed, ..limit }.allows(last, self.trusted_time(now));
        self.health.confirmations().chain([limit.confirmed]).any(allows)
    }

    /// A node without log time takes it from a clock when it wins, so it must know the voter's.
    /// Its own may also have been set since the campaign began.
    pub(crate) fn may_count_vote(&self, now: Moment, voter: NodeId) -> bool {
        let waits = self.health.own.is_some() && !self.knows_clock_of(now, voter);
        self.clocks.log.is_some() || !(waits || self.refuses_jump(now))
    }

    fn knows_clock_of(&self, now: Moment, node: NodeId) -> bool {
        sabotage!(CountVoteWithoutClock, true);
        // A late report leaves no reading.
        self.report_of(now.monotonic, node).is_some()
            && self.clocks.readings.contains_key(&node.host)
    }

    /// Records that the clock of `host` shows `wall` now.
    pub(crate) fn note_clock(&mut self, now: Moment, host: u32, wall: Nanos) {
        self.clocks.readings.insert(host, Moment { wall, ..now });
        self.clocks.watch(host, Moment { wall, ..now });
        self.compare_clocks(now);
    }

    pub(crate) fn compare_clocks(&mut self, now: Moment) {
        self.clocks.readings.retain(|_, read| now.monotonic.since(read.monotonic) < ANSWER_AGE_MAX);
        let voters = self.settings.voters.iter().filter_map(|host| self.clocks.readings.get(host));
        let others = voters.map(|reading| shown(*reading, now.monotonic));
        let better = better_clock(now.wall, others, self.log().chain().time);
        self.clocks.trusted = better.map(|wall| Moment { wall, ..now });
        self.clocks.watch(self.settings.id.host, now);
        self.step_forward(now);
    }

    /// Sets a leader's log time to the settled clocks of most voters, if it is far behind them.
    fn step_forward(&mut self, now: Moment) {
        sabotage!(NeverStepForward);
        let wall = self.trusted_time(now);
        let voters = &self.settings.voters;
        let clocks = voters.iter().filter_map(|host| self.clocks.settled.get(host));
        let agreeing = clocks.filter(|(reading, settled)| {
            now.monotonic >= *settled
                && now.monotonic.since(reading.monotonic) < ANSWER_AGE_MAX
                && agree(shown(*reading, now.monotonic), wall)
        });
        if agreeing.count() > voters.len() / 2 && self.is_leader() && self.allows_jump(now) {
            let behind = wall.since(self.log_time(now));
            if behind > OFFSET_MAX {
                warn!(seconds = behind.second(), "log time steps forward to most voters' clocks");
                self.clocks.log = Some(LogClock::new(now.monotonic, wall, wall));
            }
        }
    }

    /// Milliseconds by which the clock of each host that reports it is ahead of this host's.
    pub fn clock_offsets(&self, now: Moment) -> impl Iterator<Item = (u32, i64)> {
        self.clocks.readings.iter().map(move |(host, reading)| {
            let ahead = shown(*reading, now.monotonic).0.wrapping_sub(now.wall.0);
            (*host, ahead.cast_signed() / 1_000_000)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_clocks_decide_and_then_the_end_of_the_log() {
        for (own, others, expected) in [
            (9_000, &[][..], None),
            (1_105, &[1_100, 9_000], None),
            (9_000, &[1_100, 1_101], Some(1_100)),
            (1_000, &[9_000, 9_001], Some(9_000)),
            (9_000, &[1_100], Some(1_100)),
            (1_100, &[9_000], None),
            (0, &[1_100, 9_000], Some(1_100)),
        ] {
            let clocks = others.iter().copied().map(Nanos::from_secs);
            let better = better_clock(Nanos::from_secs(own), clocks, Nanos::from_secs(1_000));
            assert_eq!(better.map(Nanos::second), expected, "{own} beside {others:?}");
        }
    }
}
