//! Codecs of the exchange's protocols: they only parse and write bytes.
//!
//! No codec reads a clock, keeps session state or allocates memory, and none panics on any input.
//! Integers on these wires are big-endian.
//!
//! See `docs/connecting/order-entry.md`.

mod blocks;
#[doc(hidden)]
pub mod inquiry;
pub mod itch;
pub mod mold;
pub mod ouch;
pub mod ouch42;
pub mod soup;
pub mod ufo;

#[cfg(test)]
mod tests {
    /// Decodes the hexadecimal digits of a captured packet.
    pub(super) fn hex(digits: &str) -> Vec<u8> {
        let pair = |at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
        (0..digits.len()).step_by(2).map(pair).collect()
    }

    /// Mutations per example.
    const ROUNDS: u32 = 2_000;

    /// Calls `check` with randomly damaged copies of each example. The seed is printed;
    /// `RIALTO_SEED` sets it.
    pub(super) fn each_damaged(examples: &[&[u8]], mut check: impl FnMut(&[u8])) {
        let seed =
            std::env::var("RIALTO_SEED").ok().and_then(|text| text.parse().ok()).unwrap_or(1);
        println!("RIALTO_SEED={seed}");
        let mut random = fastrand::Rng::with_seed(seed);
        for example in examples {
            for _ in 0..ROUNDS {
                let mut bytes = example.to_vec();
                for _ in 0..=random.usize(..4) {
                    damage(&mut bytes, &mut random);
                }
                check(&bytes);
            }
        }
    }

    fn damage(bytes: &mut Vec<u8>, random: &mut fastrand::Rng) {
        let at = random.usize(..bytes.len().max(1));
        match random.usize(..5) {
            0 => bytes.truncate(at),
            1 => bytes.push(random.u8(..)),
            2 if !bytes.is_empty() => bytes[at] = random.u8(..),
            3 if !bytes.is_empty() => bytes[at] ^= 1 << random.usize(..8),
            _ if !bytes.is_empty() => bytes[at] = [0, 1, 0x7F, 0xFF][random.usize(..4)],
            _ => {}
        }
    }
}
