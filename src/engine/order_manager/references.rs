//! The references of transfers, which make transfers idempotent: each is carried out once.
//!
//! A reference is remembered on the day it was used and on the next. So a deposit that is retried
//! over night is not carried out twice; a later retry must first check the outcome. A day has room
//! for as many transfers as the venue has balances.

use rialto_runtime::sys::prefault::prefaulted_room;

use super::{IdMap, IndexSeed};

mod snapshot;

/// The references used today and on the previous day.
#[derive(Debug)]
pub(super) struct References {
    today: NumberSet,
    yesterday: NumberSet,
}

/// A set of numbers.
#[derive(Debug)]
struct NumberSet {
    numbers: Vec<u64>,
    by_number: IdMap,
    max: usize,
}

impl References {
    /// Room for `max` references in a day.
    pub(super) fn new(max: u32, seed: IndexSeed) -> Self {
        Self { today: NumberSet::new(max, seed), yesterday: NumberSet::new(max, seed) }
    }

    /// Whether the reference was used today or on the previous day.
    pub(super) fn contains(&self, reference: u64) -> bool {
        self.today.contains(reference) || self.yesterday.contains(reference)
    }

    /// Whether no further reference can be stored today.
    pub(super) fn is_full(&self) -> bool {
        self.today.is_full()
    }

    /// Stores a reference that was used.
    ///
    /// # Panics
    /// If it was used today. Callers check [`References::contains`] first.
    pub(super) fn insert(&mut self, reference: u64) {
        self.today.insert(reference);
    }

    /// Starts a day: forgets the references of the day before the previous one.
    pub(super) fn start_day(&mut self) {
        std::mem::swap(&mut self.today, &mut self.yesterday);
        self.today.clear();
    }
}

impl NumberSet {
    /// Room for `max` numbers.
    fn new(max: u32, seed: IndexSeed) -> Self {
        let max = max as usize;
        let by_number = IdMap::with_capacity(max, seed);
        Self { numbers: prefaulted_room(0, max), by_number, max }
    }

    /// Whether the set contains the number.
    fn contains(&self, number: u64) -> bool {
        let is_it = |id: u32| self.numbers[id as usize - 1] == number;
        self.by_number.get(number, is_it).is_some()
    }

    /// Whether the set is full.
    fn is_full(&self) -> bool {
        self.numbers.len() == self.max
    }

    /// Adds a number.
    ///
    /// # Panics
    /// If the number is in the set, or the set is full. Callers check this first.
    fn insert(&mut self, number: u64) {
        assert!(!self.is_full(), "no room for another reference");
        let numbers = &mut self.numbers;
        numbers.push(number);
        let id = u32::try_from(numbers.len()).expect("max was a u32");
        self.by_number.insert(number, id, |id| numbers[id as usize - 1] == number);
    }

    /// Removes all numbers.
    fn clear(&mut self) {
        self.numbers.clear();
        self.by_number.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_are_known_for_two_days_and_limited_per_day() {
        let mut references = References::new(2, IndexSeed::new([7; IndexSeed::BYTES]));
        references.insert(5);
        references.insert(6);
        assert!(references.is_full() && references.contains(5));
        references.start_day();
        assert!(!references.is_full() && references.contains(5));
        references.insert(7);
        references.start_day();
        assert!(!references.contains(5) && references.contains(7));
    }
}
