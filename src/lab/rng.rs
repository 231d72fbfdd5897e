//! Pseudorandom choices from a seed. An equal seed gives equal choices, because neither a clock nor
//! system randomness is used.

use rialto_protocol::types::Nanos;

/// A generator of pseudorandom numbers (`SplitMix64`).
#[derive(Clone, Debug)]
pub(super) struct Chance(u64);

impl Chance {
    pub(super) const fn new(seed: u64) -> Self {
        Self(seed)
    }

    pub(super) const fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    /// A number below `end`, which must not be zero.
    pub(super) const fn below(&mut self, end: u64) -> u64 {
        self.next() % end
    }

    /// A number from `low` to `high`.
    pub(super) const fn between(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high - low + 1)
    }

    /// A duration from `low` to `high` milliseconds.
    pub(super) const fn millis(&mut self, low: u64, high: u64) -> Nanos {
        Nanos::from_micros(self.between(low * 1000, high * 1000))
    }

    /// Returns `true` with a probability of `often` in a thousand.
    pub(super) const fn permille(&mut self, often: u64) -> bool {
        self.below(1000) < often
    }

    /// One of the values in `from`.
    pub(super) fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[usize::try_from(self.below(from.len() as u64)).expect("below a length")]
    }
}
