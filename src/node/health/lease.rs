//! Fitness is a lease: before its first check, and when the checks stop, a node lags.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rialto_consensus::{Fitness, Troubles};
use rialto_protocol::types::Nanos;

/// A node's fitness, written by the watchdog and read by the replica.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedFitness {
    fitness: Arc<AtomicU64>,
    /// The steady time at which the lease ends.
    until: Arc<AtomicU64>,
    /// The time that an operator has last confirmed.
    pub(super) confirmed: Arc<AtomicU64>,
    /// The last event of the newest reconciled day.
    pub(super) reconciled: Arc<AtomicU64>,
    /// The tag of the trading network, and the hosts that are heard there.
    probes: Arc<[AtomicU64; 2]>,
}

impl SharedFitness {
    pub(crate) fn get(&self, now: Nanos) -> Fitness {
        let has_lapsed = now.0 >= self.until.load(Ordering::Acquire);
        let both = self.fitness.load(Ordering::Relaxed);
        let [troubles, companions] =
            [both << 32 >> 32, both >> 32].map(|half| u32::try_from(half).expect("32 bits"));
        Fitness { troubles: Troubles(troubles).with(Troubles::LAG, has_lapsed), companions }
    }

    pub(crate) fn confirmed(&self) -> Nanos {
        Nanos(self.confirmed.load(Ordering::Relaxed))
    }

    pub(crate) fn reconciled(&self) -> u64 {
        self.reconciled.load(Ordering::Relaxed)
    }

    pub(crate) fn probes(&self) -> [u64; 2] {
        self.probes.each_ref().map(|word| word.load(Ordering::Relaxed))
    }

    pub(super) fn set_probes(&self, probes: [u64; 2]) {
        self.probes.iter().zip(probes).for_each(|(word, it)| word.store(it, Ordering::Relaxed));
    }

    pub(crate) fn renew(&self, Fitness { troubles, companions }: Fitness, until: Nanos) {
        self.fitness.store(u64::from(companions) << 32 | u64::from(troubles.0), Ordering::Relaxed);
        self.until.store(until.0, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_fit_only_while_it_renews_its_lease() {
        let lease = SharedFitness::default();
        let troubles = |now| lease.get(Nanos(now)).troubles;
        assert_eq!(troubles(0), Troubles::LAG);
        lease.renew(Fitness::default(), Nanos(5));
        assert_eq!([4, 5].map(troubles), [Troubles::NONE, Troubles::LAG]);
        lease.renew(Fitness { troubles: Troubles::NO_LINK, companions: 0 }, Nanos(9));
        assert_eq!([5, 9].map(troubles), [Troubles::NO_LINK, Troubles(32 + 4)]);
    }
}
