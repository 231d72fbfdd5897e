//! An index from 64-bit keys to the dense numbers of rows. It is a hash table with open addressing
//! and linear probing, and the rows store the full keys.
//!
//! An entry takes eight bytes: a row's number, and 32 bits derived from the key. If those bits are
//! equal, the caller compares the row's own key; a row that is found is needed next anyway.
//! Participants choose half of the bits of some keys, so the hash is keyed with a seed that only
//! this process knows, and nobody can choose keys that collide. The table allocates memory only if
//! it holds more entries than it was made for. It cannot be iterated, so no outcome depends on the
//! places of entries, and nodes with different seeds give equal results.

use std::fmt;

use rialto_runtime::sys::memory::prefetch_in;
use rialto_runtime::sys::prefault::{prefault, spare_zeroes, zeroes};
use zerocopy::FromZeros;

/// An index from keys to numbers of rows; 0 is not a valid number.
#[derive(Debug)]
pub struct IdMap {
    /// The entries, of which there is a power of two. At most three fifths are used.
    lines: Vec<Neighbourhood>,
    len: usize,
    seed: IndexSeed,
}

/// The number of consecutive keys whose entries lie side by side in one cache line. User reference
/// numbers are consecutive, so seven in eight new orders use the line of the index that the
/// previous order loaded. Loading another line takes longer than anything else in the engine's work
/// for an order: about a third of the time of a single one.
const NEIGHBOURS: u32 = 8;
/// The bits of a hash that are taken from the key unchanged.
const PLACE: u32 = NEIGHBOURS - 1;

/// Keys the hashes of all indexes. A node draws it at random when it starts and never reveals it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct IndexSeed([u64; 2]);

impl IndexSeed {
    /// The number of random bytes that a seed needs.
    pub const BYTES: usize = 16;

    /// The seed with these bytes.
    #[must_use]
    pub const fn new(bytes: [u8; Self::BYTES]) -> Self {
        let bits = u128::from_le_bytes(bytes);
        #[expect(clippy::cast_possible_truncation, reason = "the two halves of 128 bits")]
        Self([bits as u64, (bits >> 64) as u64])
    }

    /// Hashes a value of several words to a key. Participants, who do not know the seed, cannot
    /// find values with equal keys.
    pub(super) fn key_of(self, words: impl IntoIterator<Item = u64>) -> u64 {
        words.into_iter().fold(0, |key, word| self.hash(key ^ word))
    }

    /// Two multiplications to 128 bits, each folded to 64, as in `wyhash`. This takes less than
    /// half of the time of SipHash-1-3, which Rust's own maps use. It is not a cipher. It resists
    /// participants because they know neither the seed nor any hash.
    const fn hash(self, key: u64) -> u64 {
        // The constants have many bits set, so that a seed of zeroes, as tests use, works too.
        let [k0, k1] = [self.0[0] ^ 0xA076_1D64_78BD_642F, self.0[1] ^ 0xE703_7ED1_A0B4_28DB];
        fold(fold(key ^ k0, k1) ^ k1, k0)
    }
}

const fn fold(a: u64, b: u64) -> u64 {
    let product = a as u128 * b as u128;
    #[expect(clippy::cast_possible_truncation, reason = "the two halves of 128 bits")]
    let low = product as u64;
    let high = (product >> 64) as u64;
    low ^ high
}

/// The number of cache lines of an index with room for `count` entries.
fn lines_for(count: usize) -> usize {
    (count.max(3) * 5).div_ceil(3).next_power_of_two() / NEIGHBOURS as usize
}

/// The hash of a key, which serves several operations with the same key.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct KeyHash(u32);

/// Hides the seed, because anyone who knows it can choose keys that collide.
impl fmt::Debug for IndexSeed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("IndexSeed(..)")
    }
}

#[derive(Clone, Copy, Debug, Default, FromZeros)]
#[repr(C, align(8))]
struct Entry {
    /// The upper half of the neighbourhood's hash, with its last bits replaced by those of the key.
    /// The first and the last bits determine the entry's first possible place, its home.
    hash: u32,
    /// 0 = the entry is free.
    id: u32,
}

/// Entries that share a cache line.
#[derive(Clone, Copy, Debug, Default, FromZeros)]
#[repr(C, align(64))]
struct Neighbourhood([Entry; NEIGHBOURS as usize]);

const _: () = assert!(size_of::<Neighbourhood>() == 64);

impl IdMap {
    /// An empty index with room for `count` entries before it grows.
    #[must_use]
    pub fn with_capacity(count: usize, seed: IndexSeed) -> Self {
        Self { lines: zeroes(lines_for(count)), len: 0, seed }
    }

    /// Like [`IdMap::with_capacity`], but pages of memory are mapped only when they are used: for
    /// an index that stays almost empty on most venues.
    #[must_use]
    pub(crate) fn with_spare_capacity(count: usize, seed: IndexSeed) -> Self {
        Self { lines: spare_zeroes(lines_for(count)), len: 0, seed }
    }

    pub(super) fn prefault(&mut self) {
        prefault(&mut self.lines);
    }

    /// The number of the row with this key. `is_key` says whether the key is that of the row with a
    /// given number.
    #[must_use]
    pub fn get(&self, key: u64, is_key: impl Fn(u32) -> bool) -> Option<u32> {
        self.find(self.hash(key), is_key)
    }

    #[inline(always)]
    fn find(&self, hash: u32, is_key: impl Fn(u32) -> bool) -> Option<u32> {
        let mask = self.slots() - 1;
        let mut at = self.home(hash);
        loop {
            let entry = *self.entry(at);
            if entry.id == 0 {
                return None;
            }
            if entry.hash == hash && is_key(entry.id) {
                return Some(entry.id);
            }
            at = (at + 1) & mask;
        }
    }

    /// The probable number of the row with the key of this hash, not verified; 0 = none.
    #[must_use]
    #[inline(always)]
    pub(crate) fn likely(&self, KeyHash(hash): KeyHash) -> u32 {
        self.find(hash, |_| true).unwrap_or(0)
    }

    /// Prefetches the place where the key is, or would be inserted.
    pub(crate) fn prefetch(&self, key: u64) -> KeyHash {
        let hash = self.hash(key);
        prefetch_in(&self.lines, self.home(hash) / NEIGHBOURS as usize);
        KeyHash(hash)
    }

    /// Adds an entry.
    ///
    /// # Panics
    /// If the key is in use or the number is 0. Callers check this first.
    pub fn insert(&mut self, key: u64, id: u32, is_key: impl Fn(u32) -> bool) {
        assert_ne!(id, 0, "row numbers begin at 1");
        if (self.len + 1) * 5 > self.slots() * 3 {
            self.grow();
        }
        let hash = self.hash(key);
        let mask = self.slots() - 1;
        let mut at = self.home(hash);
        while self.entry(at).id != 0 {
            let entry = *self.entry(at);
            assert!(entry.hash != hash || !is_key(entry.id), "key {key:#x} is in use");
            at = (at + 1) & mask;
        }
        *self.entry_mut(at) = Entry { hash, id };
        self.len += 1;
    }

    /// Removes the entry of a row. Returns false if the row has no entry with this key.
    pub fn remove(&mut self, key: u64, id: u32) -> bool {
        let mask = self.slots() - 1;
        let mut hole = self.home(self.hash(key));
        while self.entry(hole).id != id {
            if self.entry(hole).id == 0 {
                return false;
            }
            hole = (hole + 1) & mask;
        }
        // Later entries that were displaced past the hole move into it, so that look-ups do not end
        // at the hole too early.
        let mut next = hole;
        loop {
            next = (next + 1) & mask;
            let entry = *self.entry(next);
            if entry.id == 0 {
                break;
            }
            let ideal = self.home(entry.hash);
            if next.wrapping_sub(ideal) & mask >= next.wrapping_sub(hole) & mask {
                *self.entry_mut(hole) = entry;
                hole = next;
            }
        }
        *self.entry_mut(hole) = Entry::default();
        self.len -= 1;
        true
    }

    /// Makes room for `count` entries in total, so that it does not grow before it has more.
    pub fn reserve(&mut self, count: usize) {
        while count * 5 > self.slots() * 3 {
            self.grow();
        }
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.lines.fill(Neighbourhood::default());
        self.len = 0;
    }

    #[expect(clippy::cast_possible_truncation, reason = "half of a hash, and a key's last bits")]
    fn hash(&self, key: u64) -> u32 {
        let neighbourhood = (self.seed.hash(key / u64::from(NEIGHBOURS)) >> u32::BITS) as u32;
        neighbourhood & !PLACE | key as u32 & PLACE
    }

    fn home(&self, hash: u32) -> usize {
        let neighbours = u64::from(NEIGHBOURS);
        let neighbourhoods = self.slots() as u64 / neighbours;
        let neighbourhood = (u64::from(hash & !PLACE) * neighbourhoods) >> u32::BITS;
        let home = neighbourhood * neighbours + u64::from(hash & PLACE);
        usize::try_from(home).expect("fewer than there are entries")
    }

    /// The distance of each entry from its home.
    #[cfg(test)]
    pub(super) fn probes(&self) -> impl Iterator<Item = usize> {
        let mask = self.slots() - 1;
        let used = (0..=mask).map(|at| (at, self.entry(at))).filter(|(_, entry)| entry.id != 0);
        used.map(move |(at, entry)| at.wrapping_sub(self.home(entry.hash)) & mask)
    }

    fn slots(&self) -> usize {
        self.lines.len() * NEIGHBOURS as usize
    }

    fn entry(&self, slot: usize) -> &Entry {
        &self.lines[slot / NEIGHBOURS as usize].0[slot % NEIGHBOURS as usize]
    }

    fn entry_mut(&mut self, slot: usize) -> &mut Entry {
        &mut self.lines[slot / NEIGHBOURS as usize].0[slot % NEIGHBOURS as usize]
    }

    fn grow(&mut self) {
        let doubled = vec![Neighbourhood::default(); self.lines.len() * 2];
        let lines = std::mem::replace(&mut self.lines, doubled);
        let mask = self.slots() - 1;
        for entry in lines.into_iter().flat_map(|line| line.0).filter(|entry| entry.id != 0) {
            let mut at = self.home(entry.hash);
            while self.entry(at).id != 0 {
                at = (at + 1) & mask;
            }
            *self.entry_mut(at) = entry;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn keys_in_any_stride_are_spread_whatever_the_seed() {
        const KEYS: u64 = 10_000;
        let seeds = [[0; 16], [1; 16], [0xFF; 16], *b"a seed of chance"];
        for (seed, stride) in seeds.into_iter().flat_map(|seed| (0..50).map(move |bit| (seed, bit)))
        {
            let mut map = IdMap::with_capacity(10_000, IndexSeed::new(seed));
            for number in 1..=KEYS {
                map.insert(number << stride, 1, |_| false);
            }
            let longest = map.probes().max().unwrap();
            assert!(longest < 64, "{longest} at stride 2^{stride}");
        }
    }

    #[test]
    fn eight_consecutive_keys_lie_side_by_side() {
        let map = IdMap::with_capacity(10_000, IndexSeed::new([7; 16]));
        let homes = |keys: std::ops::Range<u64>| keys.map(|key| map.home(map.hash(key)));
        for first in (0..10_000).step_by(8) {
            let from = homes(first..first + 1).next().unwrap();
            assert!(homes(first..first + 8).eq(from..from + 8));
        }
        let neighbours = (0..10_000).step_by(8).map(|key| homes(key..key + 1).next().unwrap());
        let mut apart: Vec<_> = neighbours.collect();
        apart.dedup();
        assert_eq!(apart.len(), 1_250, "other neighbourhoods lie elsewhere");
    }

    #[test]
    fn a_full_index_probes_few_cache_lines_for_a_key() {
        let slots = 1 << 17;
        let mut map = IdMap::with_capacity(slots / 2, IndexSeed::new([7; 16]));
        assert_eq!(map.slots(), slots);
        // Keys of a thousand ports, each with consecutive numbers.
        let numbers = (0..).flat_map(|number| (0..1_000).map(move |port| port << 40 | number));
        for key in numbers.take(slots * 3 / 5) {
            map.insert(key, 1, |_| false);
        }
        let (count, sum) =
            map.probes().fold((0, 0), |(count, sum), probe| (count + 1, sum + probe));
        assert!((1..2 * NEIGHBOURS as usize).contains(&(sum / count)), "{} entries", sum / count);
        assert_eq!(map.slots(), slots, "it did not grow");
    }

    #[test]
    fn a_seed_determines_the_hashes_and_is_hidden_in_debug_output() {
        let (one, other) = (IndexSeed::new([1; 16]), IndexSeed::new([2; 16]));
        assert!((0..64).all(|key| one.hash(key) != other.hash(key)));
        assert_eq!(format!("{one:?}"), "IndexSeed(..)");
    }

    proptest! {
        #[test]
        fn it_agrees_with_an_ordered_map(
            operations in prop::collection::vec((0_u64..40, any::<bool>()), 1..400),
        ) {
            let mut map = IdMap::with_capacity(4, IndexSeed::new([7; 16]));
            let mut model = BTreeMap::new();
            let mut keys = vec![u64::MAX];
            for (number, (key, add)) in (1..).zip(operations) {
                keys.push(key);
                let is = |key| { let keys = &keys; move |id: u32| keys[id as usize] == key };
                if add && !model.contains_key(&key) {
                    map.insert(key, number, is(key));
                    model.insert(key, number);
                } else if let Some(number) = model.remove(&key) {
                    prop_assert!(map.remove(key, number));
                    prop_assert!(!map.remove(key, number));
                }
                for key in 0..40 {
                    prop_assert_eq!(map.get(key, is(key)), model.get(&key).copied());
                }
                prop_assert_eq!(map.len, model.len());
            }
        }
    }
}
