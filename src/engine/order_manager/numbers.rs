//! Finds a port's open orders by their user reference numbers.
//!
//! A port's numbers increase, and most commands concern orders that are not much older than its
//! last one. So each port has a window of places, in which the last bits of an order's number give
//! its place: no hash is computed, and consecutive numbers lie side by side. An order whose place
//! is taken by a later one moves to a hash map, which also has the orders of other channels than
//! the first.

use rialto_protocol::types::{PortId, UserRefNum};
use rialto_runtime::sys::memory::prefetch_in;
use rialto_runtime::sys::prefault::zeroes;

use super::{IdMap, IndexSeed};

/// An index from ports, channels and numbers to the handles of orders. The orders store the keys.
#[derive(Debug)]
pub(super) struct OrderNumbers {
    /// Handles, 0 = the place is free: the window of port 1, then that of port 2.
    places: Vec<u32>,
    /// Places in a window, a power of two.
    window: usize,
    /// Orders outside the windows.
    others: IdMap,
}

/// Minimum number of places for each order that may be open. With fewer, more orders are displaced.
const PLACES: usize = 2;
/// Places in the smallest window, one cache line.
const WINDOW_MIN: usize = 16;

/// The key of an order: 24 bits for the port, 8 for the channel and 32 for the number.
/// [`Capacity::PORTS_MAX`](super::Capacity::PORTS_MAX) ensures that the port fits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Key(u64);

impl Key {
    pub(super) fn new(port: PortId, channel: u8, number: UserRefNum) -> Self {
        Self(u64::from(port.0) << 40 | u64::from(channel) << 32 | u64::from(number.0))
    }
}

impl OrderNumbers {
    /// Room for `max` orders of this number of ports.
    pub(super) fn new(max: u32, ports: u32, seed: IndexSeed) -> Self {
        let max = max as usize;
        let ports = ports.max(1) as usize;
        let window = (PLACES * max / ports).next_power_of_two().max(WINDOW_MIN);
        let others = IdMap::with_spare_capacity(max, seed);
        Self { places: zeroes(window * ports), window, others }
    }

    pub(super) fn prefault(&mut self) {
        self.others.prefault();
    }

    /// The order with this key. `key_of` returns the key of an order.
    pub(super) fn get(&self, key: Key, key_of: impl Fn(u32) -> Key) -> Option<u32> {
        let order = self.places.get(self.place(key)).copied().unwrap_or(0);
        if order != 0 && key_of(order) == key {
            return Some(order);
        }
        self.others.get(key.0, |order| key_of(order) == key)
    }

    /// The probable order with this key, not verified; 0 = none.
    pub(super) fn likely(&self, key: Key) -> u32 {
        let in_window = self.places.get(self.place(key)).copied();
        in_window.or_else(|| self.others.get(key.0, |_| true)).unwrap_or(0)
    }

    /// Prefetches the place of a key.
    pub(super) fn prefetch(&self, key: Key) {
        match self.place(key) {
            usize::MAX => _ = self.others.prefetch(key.0),
            place => prefetch_in(&self.places, place),
        }
    }

    /// Adds an order. Its key is not in use, because a port's numbers increase.
    #[inline(always)]
    pub(super) fn insert(&mut self, key: Key, order: u32, key_of: impl Fn(u32) -> Key) {
        let place = self.place(key);
        let Some(place) = self.places.get_mut(place) else {
            return self.others.insert(key.0, order, |order| key_of(order) == key);
        };
        let displaced = std::mem::replace(place, order);
        if displaced != 0 {
            let other = key_of(displaced);
            assert_ne!(other, key, "a number is in use");
            self.others.insert(other.0, displaced, |_| false);
        }
    }

    /// Removes an order. Returns false if it is not in the index.
    #[inline(always)]
    pub(super) fn remove(&mut self, key: Key, order: u32) -> bool {
        let place = self.place(key);
        match self.places.get_mut(place) {
            Some(place) if *place == order => {
                *place = 0;
                true
            }
            _ => self.others.remove(key.0, order),
        }
    }

    /// The most entries that a look-up has to skip.
    #[cfg(test)]
    pub(super) fn longest_probe(&self) -> usize {
        self.others.probes().max().unwrap_or(0)
    }

    /// Out of range for other channels than the first, and for no port.
    #[expect(clippy::cast_possible_truncation, reason = "only the last bits matter")]
    const fn place(&self, Key(key): Key) -> usize {
        let port = (key >> 40) as usize;
        let channel = key as usize >> 32 & 0xFF;
        if channel != 0 {
            return usize::MAX;
        }
        port.wrapping_sub(1)
            .wrapping_mul(self.window)
            .wrapping_add(key as usize & (self.window - 1))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Few places for many numbers: orders are displaced and found again.
        #[test]
        fn it_agrees_with_an_ordered_map(
            operations in prop::collection::vec(
                (1_u32..4, 0_u8..2, 1_u32..60, any::<bool>()),
                1..400,
            ),
        ) {
            let mut index = OrderNumbers::new(24, 3, IndexSeed::new([7; IndexSeed::BYTES]));
            let mut model = BTreeMap::new();
            let mut keys = vec![Key(0)];
            for (order, (port, channel, number, add)) in (1..).zip(operations) {
                let key = Key::new(PortId(port), channel, UserRefNum(number));
                keys.push(key);
                let key_of = |order: u32| keys[order as usize];
                if add && !model.contains_key(&key.0) {
                    index.insert(key, order, key_of);
                    model.insert(key.0, order);
                } else if let Some(order) = model.remove(&key.0) {
                    prop_assert!(index.remove(key, order));
                    prop_assert!(!index.remove(key, order));
                }
                for &key in &keys[1..] {
                    prop_assert_eq!(index.get(key, key_of), model.get(&key.0).copied());
                }
            }
        }
    }
}
