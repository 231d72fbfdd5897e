//! Finds visible orders by their references.
//!
//! A reference is the sequence of an event, so new orders have ever higher ones, and most changes
//! concern orders that are not much older. Each order has its place in a table by the last bits of
//! its reference: no hash is computed, and consecutive references lie side by side. An order whose
//! place is taken by a later one moves to a hash map.

use std::hash::{BuildHasher as _, RandomState};

use rialto_engine::order_manager::{IdMap, IndexSeed};
use rialto_protocol::types::OrderRef;
use rialto_runtime::sys::memory::prefetch;

/// An index from references to the numbers of rows; 0 is not a valid number. The rows store the
/// references.
#[derive(Debug)]
pub(super) struct References {
    /// Row numbers, 0 = the place is free. There is a power of two of places.
    places: Vec<u32>,
    /// Orders that had to leave their places.
    displaced: IdMap,
}

/// Minimum number of places for each order. With fewer, more orders are displaced.
const PLACES: usize = 4;

impl References {
    pub(super) fn new() -> Self {
        Self { places: vec![0; PLACES], displaced: IdMap::with_capacity(0, random_seed()) }
    }

    /// Removes all orders.
    pub(super) fn clear(&mut self) {
        self.places.fill(0);
        self.displaced.clear();
    }

    /// The row of an order. `reference` returns the reference in a row.
    pub(super) fn get(&self, order: OrderRef, reference: impl Fn(u32) -> OrderRef) -> Option<u32> {
        let row = self.places[self.place(order)];
        if row != 0 && reference(row) == order {
            return Some(row);
        }
        self.displaced.get(order.0, |row| reference(row) == order)
    }

    /// The probable row of an order, not verified; 0 = none.
    pub(super) fn likely(&self, order: OrderRef) -> u32 {
        self.places[self.place(order)]
    }

    /// Prefetches the place of an order.
    pub(super) fn prefetch(&self, order: OrderRef) {
        prefetch(&self.places[self.place(order)]);
    }

    /// Adds an order that is not in the index, as the `count`th one.
    pub(super) fn insert(
        &mut self,
        order: OrderRef,
        row: u32,
        count: usize,
        reference: impl Fn(u32) -> OrderRef,
    ) {
        if count * PLACES > self.places.len() {
            self.grow(&reference);
        }
        let place = self.place(order);
        let displaced = std::mem::replace(&mut self.places[place], row);
        if displaced != 0 {
            self.displaced.insert(reference(displaced).0, displaced, |_| false);
        }
    }

    /// Removes an order that is in this row.
    pub(super) fn remove(&mut self, order: OrderRef, row: u32) {
        let place = self.place(order);
        if self.places[place] == row {
            self.places[place] = 0;
        } else {
            self.displaced.remove(order.0, row);
        }
    }

    fn grow(&mut self, reference: impl Fn(u32) -> OrderRef) {
        let doubled = vec![0; self.places.len() * 2];
        // For the case that all orders are displaced, so that the index allocates memory only when
        // there are more orders than ever before.
        self.displaced.reserve(doubled.len() / PLACES);
        for row in std::mem::replace(&mut self.places, doubled) {
            if row != 0 {
                let place = self.place(reference(row));
                self.places[place] = row;
            }
        }
    }

    #[expect(clippy::cast_possible_truncation, reason = "only the last bits matter")]
    const fn place(&self, order: OrderRef) -> usize {
        order.0 as usize & (self.places.len() - 1)
    }
}

/// The hash map gets a random seed because participants influence which references stay in it, and
/// must not be able to cause collisions.
fn random_seed() -> IndexSeed {
    let draw = |number: u64| u128::from(RandomState::new().hash_one(number));
    IndexSeed::new((draw(0) << 64 | draw(1)).to_le_bytes())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Few references for many places: orders are displaced and found again.
        #[test]
        fn it_agrees_with_an_ordered_map(
            operations in prop::collection::vec((0_u64..200, any::<bool>()), 1..400),
        ) {
            let mut index = References::new();
            let mut model = BTreeMap::new();
            let mut rows = vec![OrderRef::NONE];
            for (row, (number, add)) in (1..).zip(operations) {
                let order = OrderRef(number + 1);
                rows.push(order);
                let reference = |row: u32| rows[row as usize];
                if add && !model.contains_key(&order) {
                    model.insert(order, row);
                    index.insert(order, row, model.len(), reference);
                } else if let Some(row) = model.remove(&order) {
                    index.remove(order, row);
                }
                for order in (0..=201).map(OrderRef) {
                    prop_assert_eq!(index.get(order, reference), model.get(&order).copied());
                }
            }
        }
    }
}
