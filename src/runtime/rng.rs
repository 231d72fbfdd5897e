//! The frozen random generator. A seed gives the same choices in every run and release, so the
//! simulator, the workloads and the demo each keep their own way of reducing a number to a range.
//! Code whose choices need not last uses `fastrand`.

use rialto_protocol::types::Nanos;

const GOLDEN: u64 = 0x9E37_79B9_7F4A_7C15;

/// Hashes two numbers: every bit of the result depends on every bit of both.
#[must_use]
pub const fn mix(left: u64, right: u64) -> u64 {
    Rng(left.wrapping_add(right.wrapping_mul(GOLDEN))).next()
}

/// The `SplitMix64` generator of Steele, Lea and Flood.
#[derive(Clone, Debug)]
pub struct Rng(u64);

impl Rng {
    /// The generator for `seed`.
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// The next 64 random bits.
    #[inline]
    pub const fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(GOLDEN);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    /// A number below `end`, which must not be zero.
    pub const fn below(&mut self, end: u64) -> u64 {
        self.next() % end
    }

    /// An index below `length`, which must not be zero.
    #[expect(clippy::cast_possible_truncation, reason = "it is below a `usize`")]
    pub const fn index(&mut self, length: usize) -> usize {
        self.below(length as u64) as usize
    }

    /// This many random bytes.
    pub fn bytes(&mut self, count: usize) -> Vec<u8> {
        (0..count).map(|_| self.next().to_be_bytes()[0]).collect()
    }

    /// A number below `end` without a division, for the workloads. The bias is at most 2^-32.
    #[inline]
    pub const fn scaled_below(&mut self, end: u64) -> u64 {
        ((self.next() >> 32) * end) >> 32
    }

    /// A number below `end`, hashed with `end`, for the demo.
    pub const fn mixed_below(&mut self, end: u64) -> u64 {
        self.0 = self.0.wrapping_add(GOLDEN);
        mix(self.0, end) % end
    }

    /// A number from `low` to `high`.
    pub const fn between(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high - low + 1)
    }

    /// A duration from `low` to `high` milliseconds.
    pub const fn millis(&mut self, low: u64, high: u64) -> Nanos {
        Nanos::from_micros(self.between(low * 1000, high * 1000))
    }

    /// Returns `true` with a probability of `often` in a thousand.
    pub const fn permille(&mut self, often: u64) -> bool {
        self.below(1000) < often
    }

    /// One of the values in `from`, which must not be empty.
    pub fn pick<T: Clone>(&mut self, from: &[T]) -> T {
        from[self.index(from.len())].clone()
    }
}
