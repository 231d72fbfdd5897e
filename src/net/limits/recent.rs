//! A table of recently used keys, with a fixed size.
//!
//! Keys may be chosen by attackers, so their places depend on a secret. A key has a few possible
//! places. When all are taken, the entry that expires first is replaced.

use std::hash::{BuildHasher, RandomState};

use rialto_protocol::types::Nanos;

/// Values for keys of up to 128 bits.
#[derive(Debug)]
pub struct Recent<V> {
    places: Box<[Place<V>]>,
    /// Random, so that nobody can choose keys that share the same places.
    secret: [u64; 2],
}

/// A value that expires.
pub trait Lasting: Copy + Default {
    /// From this time on, the value means the same as a default one.
    fn until(&self) -> Nanos;
}

#[derive(Clone, Copy, Debug, Default)]
struct Place<V> {
    key: u128,
    value: V,
}

/// An odd multiplier that mixes bits well: 2^64 divided by the golden ratio.
const SPREAD: u64 = 0x9E37_79B9_7F4A_7C15;

/// Number of places that a key may have, next to each other in memory.
const WAYS: usize = 4;

impl<V: Lasting> Recent<V> {
    /// Creates a table with `count` places, rounded up to a power of two.
    #[must_use]
    pub fn new(count: usize) -> Self {
        let count = count.next_power_of_two().max(WAYS);
        let random = RandomState::new();
        let secret = [random.hash_one(0), random.hash_one(1)];
        Self { places: vec![Place::default(); count].into_boxed_slice(), secret }
    }

    /// The value of `key`. A new key gets a default value, and may replace another entry.
    pub fn entry(&mut self, key: u128) -> &mut V {
        let first = self.first(key);
        let ways = &mut self.places[first..first + WAYS];
        let found = ways.iter().position(|place| place.key == key);
        let at = found.unwrap_or_else(|| {
            let least = (0..WAYS).min_by_key(|&way| ways[way].value.until()).unwrap_or(0);
            ways[least] = Place { key, value: V::default() };
            least
        });
        &mut ways[at].value
    }

    /// The value of `key`, if it is in the table.
    #[must_use]
    pub fn get(&self, key: u128) -> Option<&V> {
        let first = self.first(key);
        let ways = &self.places[first..first + WAYS];
        ways.iter().find(|place| place.key == key).map(|place| &place.value)
    }

    /// The first of the key's possible places.
    #[expect(clippy::cast_possible_truncation, reason = "the halves of a number")]
    fn first(&self, key: u128) -> usize {
        let [low, high] = [key as u64, (key >> 64) as u64];
        let product = u128::from(low ^ self.secret[0]) * u128::from(high ^ self.secret[1]);
        let mixed = product as u64 ^ (product >> 64) as u64;
        // Similar keys differ only in a few low bits of `mixed`. The multiplication spreads them to
        // the high bits, which select the place.
        let place = u128::from(mixed.wrapping_mul(SPREAD)) * self.places.len() as u128;
        (place >> 64) as usize & !(WAYS - 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Lasting for Nanos {
        fn until(&self) -> Nanos {
            *self
        }
    }

    #[test]
    fn an_entry_is_found_by_its_whole_key() {
        let mut recent = Recent::new(1024);
        for key in 0..64 {
            *recent.entry(key << 60) = Nanos(7);
        }
        assert_eq!(recent.get(5 << 60), Some(&Nanos(7)));
        assert_eq!(recent.get(5), None);
    }

    #[test]
    fn a_flood_of_keys_replaces_the_entries_that_expire_first() {
        let mut recent = Recent::new(1024);
        *recent.entry(u128::MAX) = Nanos::MAX;
        for key in 0..100_000 {
            *recent.entry(key) = Nanos(1);
        }
        assert_eq!(recent.places.len(), 1024);
        assert_eq!(recent.get(u128::MAX), Some(&Nanos::MAX));
    }

    #[test]
    fn keys_spread_over_the_table_whichever_bits_differ() {
        for shift in [0, 24, 32, 64, 100].repeat(100) {
            let mut recent: Recent<Nanos> = Recent::new(4096);
            for key in 0..512_u128 {
                *recent.entry(key << shift | 1 << 127) = Nanos(1);
            }
            let found = (0..512_u128).filter(|key| recent.get(key << shift | 1 << 127).is_some());
            assert!(found.count() > 500, "shift {shift}");
        }
    }
}
