//! Reusable slots of one type: the memory of resting orders and of price levels.
//!
//! Unless it was created as growing, a slab never allocates after its creation, and touches new
//! memory pages only if more slots are in use than usual. Slot numbers begin with 1; 0 means
//! "none", as for every identifier.

use rialto_runtime::sys::memory::prefetch_in;
use rialto_runtime::sys::prefault::prefaulted_part;

/// A number of slots of type `T`, each in use or free.
#[derive(Debug)]
pub struct Slab<T> {
    /// Slot 0 is never used. Slots after the last entry have never been used either.
    slots: Vec<T>,
    /// Slots that were freed; the latest is reused first.
    free: Vec<u32>,
    /// The highest slot number allowed.
    max: u32,
}

impl<T: Copy + Default> Slab<T> {
    /// Creates a slab of `max` slots, of which seldom more than `usual` are in use.
    pub(super) fn new(max: u32, usual: u32) -> Self {
        let mut slots = prefaulted_part(T::default(), usual as usize + 1, max as usize + 1);
        slots.push(T::default());
        let free = prefaulted_part(0, usual as usize / 4, max as usize);
        Self { slots, free, max }
    }

    /// Creates a slab without a limit, which allocates memory as it grows.
    #[must_use]
    pub fn growing() -> Self {
        Self { slots: vec![T::default()], free: Vec::new(), max: u32::MAX }
    }

    /// Creates a growing slab with address space for `room` slots.
    pub(crate) fn sparse(room: u32) -> Self {
        let mut slab = Self::growing();
        slab.slots.reserve_exact(room as usize);
        slab.free.reserve_exact(room as usize);
        slab
    }

    /// Puts `value` into a free slot, preferably one that was used before. `None` if all are in
    /// use.
    #[inline(always)]
    pub fn insert(&mut self, value: T) -> Option<u32> {
        if let Some(slot) = self.free.pop() {
            self.slots[slot as usize] = value;
            return Some(slot);
        }
        let slot = u32::try_from(self.slots.len()).ok().filter(|&slot| slot <= self.max)?;
        self.slots.push(value);
        // `free` has room for every slot, so that a growing slab allocates only when more slots are
        // in use than ever before.
        if self.free.capacity() < slot as usize {
            self.free.reserve(self.slots.capacity() - self.free.len());
        }
        Some(slot)
    }

    /// Frees a slot that is in use.
    #[inline(always)]
    pub fn remove(&mut self, slot: u32) {
        self.slots[slot as usize] = T::default();
        self.free.push(slot);
    }

    /// Number of slots in use.
    #[must_use]
    #[expect(clippy::len_without_is_empty, reason = "nothing asks whether a slab is empty")]
    pub fn len(&self) -> usize {
        self.slots.len() - 1 - self.free.len()
    }

    /// All slots with their numbers. Those that are free have the default value.
    pub fn iter(&self) -> impl Iterator<Item = (u32, &T)> {
        (0..).zip(&self.slots)
    }

    /// Prefetches a slot that will be used soon. Any number is allowed.
    pub fn prefetch(&self, slot: u32) {
        prefetch_in(&self.slots, slot as usize);
    }

    #[must_use]
    pub fn get(&self, slot: u32) -> &T {
        &self.slots[slot as usize]
    }

    pub fn get_mut(&mut self, slot: u32) -> &mut T {
        &mut self.slots[slot as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_slab_accepts_a_value_after_one_is_removed() {
        let mut slab = Slab::new(2, 1);
        let first = slab.insert(10_u64).unwrap();
        slab.insert(20).unwrap();
        assert_eq!(slab.insert(30), None);
        slab.remove(first);
        assert_eq!(slab.len(), 1);
        assert_eq!(slab.insert(30), Some(first));
        assert_eq!(*slab.get(first), 30);
    }
}
