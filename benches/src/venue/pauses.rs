//! Tells the orders that the load generator has delayed itself from those that it has not.
#![cfg_attr(not(feature = "dpdk"), allow(dead_code, reason = "only the headline notes pauses"))]

use rialto::types::Nanos;

/// The pauses of the generator, in which it has lost its core. They delay the requests that are
/// in flight or due, and those that queue behind these at the node. A stall of the node is no
/// pause, because the generator never waits for the node.
#[derive(Clone, Default)]
pub(super) struct Pauses {
    cycle_start: Nanos,
    /// When the effects of the last pause were over; `None` while they last.
    calm_since: Option<Nanos>,
}

impl Pauses {
    /// A duty cycle of this length counts as a pause. A normal one takes under a microsecond, and a
    /// timer interrupt adds a few.
    const PAUSE_MIN: Nanos = Nanos::from_micros(25);

    pub(super) fn begin_cycle(&mut self, now: Nanos) {
        if self.has_paused(now) {
            self.calm_since = None;
        }
        self.cycle_start = now;
    }

    /// Notes that no request is due or in flight.
    pub(super) fn note_idle(&mut self, now: Nanos) {
        self.calm_since.get_or_insert(now);
    }

    /// Whether a request that is answered in this duty cycle was delayed by no pause.
    pub(super) fn spares(&self, due: Nanos, answered: Nanos) -> bool {
        self.calm_since.is_some_and(|calm| calm <= due) && !self.has_paused(answered)
    }

    fn has_paused(&self, now: Nanos) -> bool {
        now.since(self.cycle_start) >= Self::PAUSE_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_of_the_generator_disturbs_requests_and_a_stall_of_the_node_does_not() {
        let at = Nanos::from_micros;
        let mut pauses = Pauses::default();
        let mut spin = |micros: std::ops::Range<u64>, is_idle: bool| {
            for now in micros.map(at) {
                pauses.begin_cycle(now);
                if is_idle {
                    pauses.note_idle(now);
                }
            }
            pauses.clone()
        };
        spin(0..10, true);
        let stalled = spin(10..5_000, false);
        assert!(stalled.spares(at(10), at(5_000)));
        assert!(!stalled.spares(at(10), at(6_000)), "it has paused within this cycle");
        let catching_up = spin(6_000..6_100, false);
        assert!(!catching_up.spares(at(6_050), at(6_100)));
        let calm = spin(6_100..6_200, true);
        assert!(calm.spares(at(6_190), at(6_200)) && !calm.spares(at(5_500), at(6_200)));
    }
}
