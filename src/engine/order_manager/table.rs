//! A table of definitions, indexed by dense identifiers from 1 and by a key such as a name.
//!
//! Rows are never removed, so identifiers stay valid, also if a row gets another key. Rows are
//! never moved in memory, so adding one takes constant time.
//!
//! Keys are names and numbers that the exchange chose, so a multiplication is enough of a hash for
//! most of them. Only rows that share a place with a later one need the index.

use rialto_protocol::types::Refusal;
use rialto_runtime::sys::memory::{prefer_huge_pages, prefetch_in};
use rialto_runtime::sys::prefault::zeroes;

use super::{IdMap, IndexSeed};

/// Rows in the order of their definition.
#[derive(Debug)]
pub struct Table<T> {
    rows: Vec<T>,
    /// The key of each row.
    keys: Vec<u64>,
    /// Identifiers by the first bits of their multiplied keys, 0 = none. There is a power of two of
    /// places.
    places: Vec<u32>,
    by_key: IdMap,
    max: usize,
}

/// Minimum number of places for each row. With fewer, more rows share a place.
const PLACES: usize = 4;

impl<T> Table<T> {
    /// Room for `max` rows.
    #[must_use]
    pub(crate) fn new(max: usize, seed: IndexSeed) -> Self {
        let rows = Vec::with_capacity(max);
        prefer_huge_pages(&rows);
        let by_key = IdMap::with_capacity(max, seed);
        let places = zeroes((PLACES * max).next_power_of_two().max(2));
        Self { rows, keys: Vec::with_capacity(max), places, by_key, max }
    }

    /// Adds a row and returns its identifier, which is the new number of rows.
    ///
    /// # Errors
    /// [`Refusal::Exists`] if the key is in use, [`Refusal::Capacity`] if the table is full.
    pub(crate) fn add(&mut self, key: u64, row: T) -> Result<u32, Refusal> {
        if self.find(key).is_some() {
            return Err(Refusal::Exists);
        }
        if self.rows.len() == self.max {
            return Err(Refusal::Capacity);
        }
        self.rows.push(row);
        self.keys.push(key);
        let id = self.len();
        self.index(key, id);
        Ok(id)
    }

    /// Changes the key of a row.
    ///
    /// # Errors
    /// [`Refusal::Exists`] if the key is in use.
    pub(crate) fn rename(&mut self, id: u32, key: u64) -> Result<(), Refusal> {
        if self.find(key).is_some() {
            return Err(Refusal::Exists);
        }
        let was = std::mem::replace(&mut self.keys[id as usize - 1], key);
        self.by_key.remove(was, id);
        self.index(key, id);
        Ok(())
    }

    fn index(&mut self, key: u64, id: u32) {
        self.by_key.insert(key, id, |_| false);
        let place = self.place(key);
        self.places[place] = id;
    }

    fn place(&self, key: u64) -> usize {
        let mixed = key.wrapping_mul(0x9E37_79B9_7F4A_7C15);
        let place = mixed >> (u64::BITS - self.places.len().trailing_zeros());
        usize::try_from(place).expect("a place in memory")
    }

    /// The identifier of the row with this key.
    #[must_use]
    #[inline(always)]
    pub fn find(&self, key: u64) -> Option<u32> {
        let id = self.likely(key);
        if self.keys.get(index(id)) == Some(&key) { Some(id) } else { self.find_in_index(key) }
    }

    #[inline(never)]
    fn find_in_index(&self, key: u64) -> Option<u32> {
        self.by_key.get(key, |id| self.keys[id as usize - 1] == key)
    }

    /// The probable identifier of the row with this key, not verified; 0 = none.
    pub(crate) fn likely(&self, key: u64) -> u32 {
        self.places[self.place(key)]
    }

    /// Prefetches the place that has the identifier for this key.
    pub(crate) fn prefetch_key(&self, key: u64) {
        prefetch_in(&self.places, self.place(key));
    }

    /// Prefetches the first cache line of a row. Any number is allowed.
    pub(crate) fn prefetch(&self, id: u32) {
        prefetch_in(&self.rows, index(id));
    }

    /// The row with this identifier.
    #[must_use]
    pub fn get(&self, id: u32) -> Option<&T> {
        self.rows.get(index(id))
    }

    /// The row with this identifier, mutable.
    #[must_use]
    pub(crate) fn get_mut(&mut self, id: u32) -> Option<&mut T> {
        self.rows.get_mut(index(id))
    }

    /// The number of rows. Identifiers are 1 to this number.
    pub(crate) fn len(&self) -> u32 {
        u32::try_from(self.rows.len()).expect("capacities are u32")
    }

    /// Every row, in the order of definition.
    #[must_use]
    pub fn rows(&self) -> &[T] {
        &self.rows
    }

    /// Every row, mutable.
    pub(crate) fn rows_mut(&mut self) -> &mut [T] {
        &mut self.rows
    }
}

/// The place of the row with this number in a list that begins with number 1. For 0, which means
/// none, it is out of range, so that one comparison covers both.
#[inline]
pub(super) const fn index(id: u32) -> usize {
    (id as usize).wrapping_sub(1)
}

/// The index key of a short name: its bytes, of which there are at most eight.
pub(super) fn name_key(name: &[u8]) -> u64 {
    let mut bytes = [0; 8];
    bytes[..name.len()].copy_from_slice(name);
    u64::from_le_bytes(bytes)
}

/// Whether the bytes are a valid name: printable ASCII that does not start with a space.
pub(super) fn is_name(bytes: &[u8]) -> bool {
    bytes.first().is_some_and(|&first| first != b' ')
        && bytes.iter().all(|byte| (b' '..=b'~').contains(byte))
}
