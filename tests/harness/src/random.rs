//! Random numbers that a seed repeats.

/// The `SplitMix64` generator.
#[derive(Clone, Debug)]
pub struct Random(pub u64);

impl Random {
    /// The seed of this run: `RIALTO_SEED`, or 1. It is printed.
    pub fn seed() -> u64 {
        let given = std::env::var("RIALTO_SEED").ok().and_then(|text| text.parse().ok());
        let seed = given.unwrap_or(1);
        eprintln!("RIALTO_SEED={seed}");
        seed
    }

    pub fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    pub fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.next_u64() % bound as u64).unwrap()
    }

    pub fn bytes(&mut self, count: usize) -> Vec<u8> {
        (0..count).map(|_| self.next_u64().to_be_bytes()[0]).collect()
    }
}
