//! The venue's limits. The log's first command sets them, and from version 4 on they can be raised
//! between two days. They never fall, because the tables may be full.

use rialto_protocol::types::Refusal;
use rialto_protocol::types::command::VenueLimits;

use crate::administration::definitions::limits_set;
use crate::administration::refused;
use crate::events::{EventSink, Route};
use crate::{Capacity, Engine, IndexSeed};

/// The parameters for resizing the engine's tables.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sizing {
    /// The capacity with which the log begins. It identifies the venue in snapshots.
    pub(crate) founded: Capacity,
    /// Whether the tables were made for other limits than those in force.
    pub(crate) is_due: bool,
    pub(crate) seed: IndexSeed,
}

/// A raise cannot be undone, so one may multiply a size by at most this.
const FACTOR_MAX: u32 = 16;

fn sizes(it: &VenueLimits) -> [u32; 5] {
    [it.orders, it.balances, it.ports, it.accounts, it.instruments.into()]
}

/// Whether `new` is a valid successor of `old`.
pub(crate) fn raises(new: &VenueLimits, old: &VenueLimits) -> bool {
    let kept = Capacity { currencies: old.currencies, firms: old.firms, ..new.into() };
    new.says_the_same_as(&kept.limits(old.event_segment_bytes))
        && sizes(new).into_iter().zip(sizes(old)).all(|(new, old)| new >= old)
        && new.orders <= Capacity::ORDERS_MAX
        && new.ports <= Capacity::PORTS_MAX
}

impl Engine {
    /// The capacity that is in force.
    #[must_use]
    pub fn capacity(&self) -> Capacity {
        Capacity::from(&self.limits)
    }

    pub(crate) fn set_limits(&mut self, limits: &VenueLimits, out: &mut dyn EventSink) {
        if !limits.header.port.is_none() {
            self.counters.not_allowed += 1;
            return;
        }
        let may_rise = self.manager.rules.capacity_can_rise()
            && self.day.is_none()
            && sizes(limits)
                .into_iter()
                .zip(sizes(&self.limits))
                .all(|(new, old)| new <= old.saturating_mul(FACTOR_MAX));
        if limits.says_the_same_as(&self.limits) {
            // Nothing changes.
        } else if !self.limits_set {
            self.found(limits);
        } else if may_rise && raises(limits, &self.limits) {
            self.limits = *limits;
            self.sizing.is_due = true;
        } else {
            self.emit(Route::NONE, &refused::<VenueLimits>(0, Refusal::Exists), out);
            return;
        }
        self.limits_set = true;
        self.emit(Route::NONE, &limits_set(limits), out);
    }

    /// A host that joins is configured with today's limits, and its log begins with the first.
    fn found(&mut self, limits: &VenueLimits) {
        let own = &self.limits;
        assert!(
            raises(own, limits),
            "the log has other limits than the engine: {own:?} {limits:?}"
        );
        let Self { manager, books, phases, deadlines, sizing, .. } =
            Self::new(limits, self.sizing.seed);
        self.manager = manager;
        self.books = books;
        self.phases = phases;
        self.deadlines = deadlines;
        // The event writer is in the middle of a frame, and follows at its end.
        self.limits = *limits;
        self.sizing = Sizing { is_due: true, ..sizing };
    }

    /// A new engine of the same venue, with these limits.
    pub(crate) fn sized_for(&self, limits: &VenueLimits) -> Self {
        let sizing = Sizing { is_due: false, ..self.sizing };
        Self { sizing, ..Self::new(limits, sizing.seed) }
    }

    /// Moves the state into tables for the limits in force, between two frames.
    #[cold]
    pub(crate) fn resize(&mut self) {
        let mut engine = self.sized_for(&self.limits);
        engine.read_snapshot(&self.snapshot()).expect("the state is within the limits");
        *self =
            Self { counters: self.counters, fast_path_commands: self.fast_path_commands, ..engine };
    }
}
