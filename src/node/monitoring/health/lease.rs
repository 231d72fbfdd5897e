//! Fitness is a lease: before its first check, and when the checks stop, a node lags.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rialto_consensus::{Fitness, Troubles};
use rialto_protocol::types::Nanos;

/// The places of a [`Fitness`] in one word. Its troubles have the low 32 bits.
const ISOLATED_BIT: u64 = 1 << 32;
const COMPANIONS_SHIFT: u32 = 33;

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
    /// The bits of the protocols that the node does not serve, although it leads.
    pub(super) unserved: Arc<AtomicU64>,
    /// The tag of the trading network, and the hosts that are heard there.
    probes: Arc<[AtomicU64; 2]>,
}

impl SharedFitness {
    pub(crate) fn get(&self, now: Nanos) -> Fitness {
        let has_lapsed = now.0 >= self.until.load(Ordering::Acquire);
        let word = self.fitness.load(Ordering::Relaxed);
        let troubles = Troubles(u32::try_from(word % ISOLATED_BIT).expect("32 bits"));
        Fitness {
            troubles: troubles.with(Troubles::LAG, has_lapsed),
            companions: u32::try_from(word >> COMPANIONS_SHIFT).expect("31 bits"),
            is_isolated: word & ISOLATED_BIT != 0,
        }
    }

    pub(crate) fn confirmed(&self) -> Nanos {
        Nanos(self.confirmed.load(Ordering::Relaxed))
    }

    pub(crate) fn reconciled(&self) -> u64 {
        self.reconciled.load(Ordering::Relaxed)
    }

    pub(crate) fn unserved(&self) -> u64 {
        self.unserved.load(Ordering::Relaxed)
    }

    pub(crate) fn probes(&self) -> [u64; 2] {
        self.probes.each_ref().map(|word| word.load(Ordering::Relaxed))
    }

    pub(super) fn set_probes(&self, probes: [u64; 2]) {
        for (word, value) in self.probes.iter().zip(probes) {
            word.store(value, Ordering::Relaxed);
        }
    }

    pub(crate) fn renew(&self, fitness: Fitness, until: Nanos) {
        let companions = u64::from(fitness.companions) << COMPANIONS_SHIFT;
        let isolated = if fitness.is_isolated { ISOLATED_BIT } else { 0 };
        self.fitness
            .store(companions | isolated | u64::from(fitness.troubles.0), Ordering::Relaxed);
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
        let isolated = Fitness { troubles: Troubles::NO_LINK, companions: 3, is_isolated: true };
        lease.renew(isolated, Nanos(9));
        assert_eq!(lease.get(Nanos(5)), isolated);
        assert_eq!([5, 9].map(troubles), [Troubles::NO_LINK, Troubles(32 + 4)]);
    }
}
