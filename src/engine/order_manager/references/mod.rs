//! The references of transfers, which make transfers idempotent: each is carried out once.
//!
//! There is room for twice as many references as the venue has balances. When it is used up, each
//! new reference displaces the lowest, and no reference up to that one is accepted any more. So an
//! operator who counts upwards never runs out, and nothing is paid twice.
//!
//! Before version 3 of the rules a reference was remembered on the day it was used and on the next,
//! and each of the two days had half of the room.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rialto_protocol::types::{Refusal, Rules};
use rialto_runtime::sys::prefault::prefaulted_room;

use super::{IdMap, IndexSeed};

mod snapshot;

/// The references that were used.
#[derive(Debug)]
pub(super) struct References {
    numbers: Vec<u64>,
    by_number: IdMap,
    /// The remembered references in a heap, the lowest first.
    lowest: BinaryHeap<Reverse<u64>>,
    /// The highest reference that was displaced, 0 = none.
    displaced: u64,
    /// Before version 3: this many of the first numbers are those of the previous day.
    of_yesterday: usize,
    /// Half of the room.
    day_max: usize,
}

impl References {
    /// Room for twice `balances` references.
    pub(super) fn new(balances: u32, seed: IndexSeed) -> Self {
        let day_max = balances as usize;
        Self {
            numbers: prefaulted_room(0, 2 * day_max),
            by_number: IdMap::with_capacity(2 * day_max, seed),
            lowest: BinaryHeap::with_capacity(2 * day_max),
            displaced: 0,
            of_yesterday: 0,
            day_max,
        }
    }

    /// Checks that a reference, which is not 0, was never used.
    ///
    /// # Errors
    /// [`Refusal::RepeatedReference`] if it was, [`Refusal::Capacity`] if that is no longer known.
    pub(super) fn check(&self, reference: u64) -> Result<(), Refusal> {
        match self.find(reference) {
            Some(_) => Err(Refusal::RepeatedReference),
            None if reference <= self.displaced => Err(Refusal::Capacity),
            None => Ok(()),
        }
    }

    /// Whether a further reference can be stored.
    pub(super) const fn has_room(&self, rules: Rules) -> bool {
        rules.references_last() || self.numbers.len() - self.of_yesterday < self.day_max
    }

    /// Stores a reference that was used.
    ///
    /// # Panics
    /// If it is stored already. Callers use [`References::check`] first.
    pub(super) fn insert(&mut self, reference: u64) {
        let id = if self.numbers.len() < 2 * self.day_max {
            self.numbers.push(reference);
            u32::try_from(self.numbers.len()).expect("the index has as many entries")
        } else {
            let lowest = self.lowest.peek().map_or(reference, |lowest| lowest.0.min(reference));
            self.displaced = lowest;
            let Some(id) = self.find(lowest) else { return };
            self.lowest.pop();
            self.by_number.remove(lowest, id);
            self.numbers[id as usize - 1] = reference;
            id
        };
        self.index(reference, id);
    }

    /// Starts a day. Before version 3 that forgets the references of the day before the previous
    /// one.
    pub(super) fn start_day(&mut self, rules: Rules) {
        if rules.references_last() {
            return;
        }
        self.numbers.drain(..self.of_yesterday);
        self.of_yesterday = self.numbers.len();
        self.by_number.clear();
        self.lowest.clear();
        for (id, at) in (1..).zip(0..self.numbers.len()) {
            self.index(self.numbers[at], id);
        }
    }

    /// The place of a reference in `numbers`, from 1.
    fn find(&self, reference: u64) -> Option<u32> {
        self.by_number.get(reference, |id| self.numbers[id as usize - 1] == reference)
    }

    fn index(&mut self, reference: u64, id: u32) {
        self.by_number.insert(reference, id, |id| self.numbers[id as usize - 1] == reference);
        self.lowest.push(Reverse(reference));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;
    use rialto_protocol::types::{SnapshotReader, SnapshotWriter};

    use super::*;

    fn empty() -> References {
        References::new(2, IndexSeed::new([7; IndexSeed::BYTES]))
    }

    #[test]
    fn version_2_knows_references_for_two_days_and_limits_them_per_day() {
        let (mut references, rules) = (empty(), Rules::of(2));
        references.insert(5);
        references.insert(6);
        assert!(!references.has_room(rules) && references.check(5).is_err());
        references.start_day(rules);
        assert!(references.has_room(rules) && references.check(5).is_err());
        references.insert(7);
        references.start_day(rules);
        assert!(references.check(5).is_ok() && references.check(7).is_err());
    }

    fn restored(references: &References) -> References {
        let mut out = SnapshotWriter::default();
        out.set_format(9);
        references.write(&mut out);
        let (bytes, mut twin) = (out.finish(), empty());
        let mut input = SnapshotReader::new(&bytes);
        input.set_format(9);
        twin.read(&mut input).unwrap();
        twin
    }

    proptest! {
        #[test]
        fn no_reference_is_accepted_twice_and_only_low_ones_are_refused_unused(
            asked in prop::collection::vec((1_u64..40, any::<bool>()), 0..60),
        ) {
            let (mut references, mut paid) = (empty(), BTreeSet::new());
            for (reference, is_night) in asked {
                let displaced = paid.iter().rev().nth(4).copied().unwrap_or(0);
                let expected = match paid.contains(&reference) {
                    _ if reference <= displaced => Err(Refusal::Capacity),
                    true => Err(Refusal::RepeatedReference),
                    false => Ok(()),
                };
                prop_assert_eq!(references.check(reference), expected);
                if expected.is_ok() {
                    paid.insert(reference);
                    references.insert(reference);
                }
                if is_night {
                    references.start_day(Rules::of(3));
                    references = restored(&references);
                }
            }
        }
    }
}
