//! Whether a rate was carried, and if not, whether the node or the load generator was the limit.
//!
//! The generator measures the delay that it has caused itself, its [`Shortfall`]. The node is the
//! limit only if the pass fails even after that delay is subtracted.

use rialto::types::Nanos;
use serde::{Deserialize, Serialize};

/// A venue keeps up only if its last answer comes within this percentage of the pass's length.
const TIME_PERCENT_MAX: u64 = 102;
/// The median latency must also be below this. A growing queue soon exceeds it, but a single stall
/// does not.
const MEDIAN_MAX: Nanos = Nanos::from_millis(50);

/// The reason why a pass did not reach its rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Limit {
    /// The node, or its disk.
    Node,
    /// The load generator, so the pass says nothing about the node.
    Generator,
}

/// The facts by which a pass at a fixed rate is judged.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Delays {
    /// The planned length of the pass.
    pub(super) length: Nanos,
    /// From when the last request was due until the last answer.
    pub(super) overrun: Nanos,
    /// The median time of an order.
    pub(super) median: Nanos,
    /// Whether the pass was ended early, because a request had waited too long.
    pub(super) is_given_up: bool,
    pub(super) feed_missing: u64,
    /// See [`Shortfall`].
    pub(super) shortfall: Nanos,
}

impl Delays {
    /// `None` if the venue has kept up.
    pub(super) fn limit(&self) -> Option<Limit> {
        if self.is_late_without(self.shortfall) {
            return Some(Limit::Node);
        }
        // The feed loses messages if the generator leaves them unread; memif has no other way.
        let has_failed =
            self.is_late_without(Nanos::ZERO) || self.is_given_up || self.feed_missing > 0;
        has_failed.then_some(Limit::Generator)
    }

    /// Whether the answers were too late, even if they had all come earlier by `excused`.
    fn is_late_without(&self, excused: Nanos) -> bool {
        let overrun_max = Nanos(self.length.0 / 100 * (TIME_PERCENT_MAX - 100));
        // A pass is given up once a request is a second late. The tolerance of a long pass exceeds
        // a second, so it must not apply then.
        let overrun_max = if self.is_given_up { overrun_max.min(MEDIAN_MAX) } else { overrun_max };
        self.overrun.since(excused) > overrun_max || self.median.since(excused) >= MEDIAN_MAX
    }
}

/// The time in which the generator was behind its schedule although the node had room for more
/// requests. The generator was then preempted, or too slow.
#[derive(Debug, Default)]
pub(super) struct Shortfall {
    total: Nanos,
    /// Until this time the node is assumed to have a backlog, because a connection was full.
    backlog_until: Nanos,
}

/// A duty cycle of the generator, with the state at its end.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cycle {
    pub(super) start: Nanos,
    pub(super) end: Nanos,
    /// For how long the next request has been due.
    pub(super) overdue: Nanos,
    /// Whether all orders that were sent are answered.
    pub(super) is_node_idle: bool,
}

impl Shortfall {
    /// A shorter delay is normal within a burst, and does not count as shortfall.
    const OVERDUE_MIN: Nanos = Nanos::from_millis(1);
    /// Full TCP windows and a full ring keep the node busy for at least this long.
    const BACKLOG_TIME: Nanos = Nanos::from_millis(5);

    /// Notes that a request was due, and its connection had no room for it.
    pub(super) fn note_refusal(&mut self, now: Nanos) {
        self.backlog_until = now.after(Self::BACKLOG_TIME);
    }

    pub(super) fn add(&mut self, cycle: Cycle) {
        let Cycle { start, end, overdue, is_node_idle } = cycle;
        if overdue >= Self::OVERDUE_MIN && (is_node_idle || end > self.backlog_until) {
            self.total = self.total.after(end.since(start));
        }
    }

    pub(super) const fn total(&self) -> Nanos {
        self.total
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(millis: u64) -> Nanos {
        Nanos::from_millis(millis)
    }

    /// The limit of a pass of 10 s with these times in milliseconds.
    fn limit(overrun: u64, median: u64, shortfall: u64) -> Option<Limit> {
        let [overrun, median, shortfall] = [overrun, median, shortfall].map(ms);
        Delays { length: ms(10_000), overrun, median, shortfall, ..Delays::default() }.limit()
    }

    #[test]
    fn the_node_is_the_limit_only_if_the_generator_does_not_explain_the_delay() {
        assert_eq!(limit(200, 49, 5_000), None);
        assert_eq!([limit(900, 1, 0), limit(900, 1, 600)], [Some(Limit::Node); 2]);
        assert_eq!(limit(1, 300, 100), Some(Limit::Node));
        assert_eq!([limit(900, 1, 700), limit(1, 300, 5_000)], [Some(Limit::Generator); 2]);
    }

    #[test]
    fn a_long_pass_that_was_given_up_has_a_limit() {
        let long = Delays { length: ms(3_600_000), overrun: ms(1_020), ..Delays::default() };
        assert_eq!(long.limit(), None);
        let given_up = Delays { is_given_up: true, ..long };
        assert_eq!(given_up.limit(), Some(Limit::Node));
        assert_eq!(Delays { shortfall: ms(1_000), ..given_up }.limit(), Some(Limit::Generator));
    }

    #[test]
    fn a_gap_in_the_feed_is_the_fault_of_the_generator() {
        let delays = Delays { length: ms(10_000), feed_missing: 1, ..Delays::default() };
        assert_eq!(delays.limit(), Some(Limit::Generator));
    }

    #[test]
    fn a_late_generator_falls_short_unless_the_node_has_a_backlog() {
        let cycle = |start, end, overdue| Cycle {
            start: ms(start),
            end: ms(end),
            overdue: ms(overdue),
            is_node_idle: false,
        };
        let mut shortfall = Shortfall::default();
        shortfall.add(cycle(10, 11, 0));
        assert_eq!(shortfall.total(), Nanos::ZERO, "it is on time");
        shortfall.add(cycle(11, 14, 3));
        assert_eq!(shortfall.total(), ms(3));
        shortfall.note_refusal(ms(14));
        shortfall.add(cycle(14, 16, 5));
        assert_eq!(shortfall.total(), ms(3), "the node has work for the short pause");
        shortfall.add(Cycle { is_node_idle: true, ..cycle(16, 18, 7) });
        assert_eq!(shortfall.total(), ms(5), "the node has run out of work");
        shortfall.add(cycle(18, 48, 37));
        assert_eq!(shortfall.total(), ms(35), "no backlog outlasts the long pause");
    }
}
