//! How long the duty cycles of a thread take, and which of its agents take the time.
//!
//! The thread writes these numbers and any other may read them. A cycle with work costs the thread
//! some 30 instructions and no reading of the clock, because the time at which the next cycle
//! begins is the end of this one. One cycle in [`SAMPLED`] also reads the clock after each agent,
//! if the thread has several.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use rialto_protocol::types::Nanos;

/// Upper bounds of the lengths of cycles that are counted together. Longer ones are counted last.
const BOUNDS: [Nanos; 5] = [
    Nanos::from_micros(1),
    Nanos::from_micros(10),
    Nanos::from_micros(100),
    Nanos::from_millis(1),
    Nanos::from_millis(10),
];
/// A cycle without work counts from this length on: an order that arrived meanwhile had to wait.
const STALL: Nanos = BOUNDS[2];
/// The time of each agent is measured in one of this many cycles.
const SAMPLED: u64 = 64;

/// The numbers of a thread. Clones share them.
#[derive(Clone, Debug)]
pub struct Duty(Arc<Shared>);

/// In cache lines of its own, because another thread reads it.
#[derive(Debug)]
#[repr(align(128))]
struct Shared {
    thread: AtomicU32,
    /// All cycles, idle ones included.
    all: AtomicU64,
    busy: AtomicU64,
    /// The longest cycle since a reader took this value.
    longest: AtomicU64,
    cycles: [AtomicU64; BOUNDS.len() + 1],
    agents: Box<[AtomicU64]>,
}

/// The numbers of a thread at a moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Duties {
    /// All cycles, idle ones included: a thread that has no new ones hangs.
    pub all: u64,
    /// Time in cycles with work.
    pub busy: Nanos,
    /// The longest cycle since the last reading.
    pub longest: Nanos,
    /// Cycles shorter than 1 us, 10 us, 100 us, 1 ms and 10 ms, and all longer ones.
    pub cycles: [u64; BOUNDS.len() + 1],
}

impl Duty {
    /// The numbers of a thread with this many agents.
    pub(super) fn new(agents: usize) -> Self {
        Self(Arc::new(Shared {
            thread: AtomicU32::new(0),
            all: AtomicU64::new(0),
            busy: AtomicU64::new(0),
            longest: AtomicU64::new(0),
            cycles: Default::default(),
            agents: (0..agents).map(|_| AtomicU64::new(0)).collect(),
        }))
    }

    pub(super) fn runs_here(&self) {
        self.0.thread.store(crate::sys::scheduling::thread_id(), Ordering::Relaxed);
    }

    /// The id of the thread, once it runs.
    #[must_use]
    pub fn thread(&self) -> Option<u32> {
        Some(self.0.thread.load(Ordering::Relaxed)).filter(|id| *id != 0)
    }

    /// Adds a cycle. Only the thread itself may call this.
    pub(super) fn add_cycle(&self, taken: Nanos, worked: bool) {
        if !worked && taken < STALL {
            return;
        }
        // Most cycles are short, so the first bounds decide.
        let place = BOUNDS.iter().position(|bound| taken < *bound).unwrap_or(BOUNDS.len());
        add(&self.0.cycles[place], 1);
        if worked {
            add(&self.0.busy, taken.0);
        }
        if taken.0 > self.0.longest.load(Ordering::Relaxed) {
            self.0.longest.store(taken.0, Ordering::Relaxed);
        }
    }

    /// Notes that the cycle with this number begins, and returns whether its agents are timed.
    pub(super) fn begin(&self, cycle: u64) -> bool {
        self.0.all.store(cycle, Ordering::Relaxed);
        cycle.is_multiple_of(SAMPLED) && self.0.agents.len() > 1
    }

    /// Adds the time that an agent worked in a sampled cycle.
    pub(super) fn note_agent(&self, agent: usize, taken: Nanos) {
        add(&self.0.agents[agent], taken.0);
    }

    /// The numbers now. The longest cycle is then forgotten.
    #[must_use]
    pub fn take(&self) -> Duties {
        let Shared { all, busy, longest, cycles, .. } = &*self.0;
        Duties {
            all: all.load(Ordering::Relaxed),
            busy: Nanos(busy.load(Ordering::Relaxed)),
            longest: Nanos(longest.swap(0, Ordering::Relaxed)),
            cycles: std::array::from_fn(|place| cycles[place].load(Ordering::Relaxed)),
        }
    }

    /// The time that the agent with this place on its thread has worked; estimated from samples,
    /// unless it is alone.
    #[must_use]
    pub fn agent_busy(&self, agent: usize) -> Nanos {
        match &self.0.agents[..] {
            [_] => Nanos(self.0.busy.load(Ordering::Relaxed)),
            agents => Nanos(agents[agent].load(Ordering::Relaxed) * SAMPLED),
        }
    }
}

/// Adds to a number that only this thread writes, without the cost of an atomic addition.
fn add(number: &AtomicU64, more: u64) {
    number.store(number.load(Ordering::Relaxed).wrapping_add(more), Ordering::Relaxed);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cycles_are_counted_by_length_and_idle_ones_only_if_they_are_long() {
        let duty = Duty::new(1);
        for (nanos, worked) in
            [(999, true), (1_000, true), (99_999, false), (100_000, false), (20_000_000, true)]
        {
            duty.add_cycle(Nanos(nanos), worked);
        }
        let duties = duty.take();
        assert_eq!(duties.cycles, [1, 1, 0, 1, 0, 1]);
        assert_eq!(duties.busy, Nanos(999 + 1_000 + 20_000_000));
        assert_eq!(duty.agent_busy(0), duties.busy);
        assert_eq!(duties.longest, Nanos(20_000_000));
        assert_eq!(duty.take().longest, Nanos::ZERO);
    }

    #[test]
    fn an_agent_among_others_has_the_time_of_its_samples() {
        let duty = Duty::new(2);
        assert_eq!([1, 2, SAMPLED].map(|cycle| duty.begin(cycle)), [false, false, true]);
        duty.note_agent(1, Nanos(5));
        assert_eq!([0, 1].map(|agent| duty.agent_busy(agent).0), [0, 5 * SAMPLED]);
        assert_eq!(duty.take().all, SAMPLED);
        assert!(!Duty::new(1).begin(SAMPLED), "a single agent has the time of its thread");
    }
}
