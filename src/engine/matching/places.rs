//! A set of places in the window of a ladder, in which the first one is found in constant time.

/// Places in a window.
pub(super) const PLACES: usize = 1_024;

const WORD_BITS: usize = u64::BITS as usize;

/// A set of numbers below [`PLACES`].
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Places {
    words: [u64; PLACES / WORD_BITS],
    /// The words that are not zero, one bit each.
    used: u16,
}

const _: () = assert!(PLACES / WORD_BITS == u16::BITS as usize);

impl Places {
    pub(super) const fn insert(&mut self, place: usize) {
        self.words[place / WORD_BITS] |= 1 << (place % WORD_BITS);
        self.used |= 1 << (place / WORD_BITS);
    }

    pub(super) const fn remove(&mut self, place: usize) {
        let word = &mut self.words[place / WORD_BITS];
        *word &= !(1 << (place % WORD_BITS));
        if *word == 0 {
            self.used &= !(1 << (place / WORD_BITS));
        }
    }

    /// The lowest place.
    pub(super) const fn first(&self) -> Option<usize> {
        if self.used == 0 {
            return None;
        }
        let word = self.used.trailing_zeros() as usize;
        Some(word * WORD_BITS + self.words[word].trailing_zeros() as usize)
    }

    /// The places in ascending order.
    pub(super) fn iter(mut self) -> impl Iterator<Item = usize> {
        std::iter::from_fn(move || {
            let first = self.first()?;
            self.remove(first);
            Some(first)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_agrees_with_an_ordered_set(
            changes in prop::collection::vec((0..PLACES, any::<bool>()), 1..300),
        ) {
            let (mut places, mut model) = (Places::default(), BTreeSet::new());
            for (place, insert) in changes {
                if insert {
                    places.insert(place);
                    model.insert(place);
                } else {
                    places.remove(place);
                    model.remove(&place);
                }
                prop_assert_eq!(places.first(), model.first().copied());
            }
            prop_assert!(places.iter().eq(model));
        }
    }
}
