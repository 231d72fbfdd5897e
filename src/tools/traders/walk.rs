//! Where each symbol's price is at each moment of the demo. All brokers must agree without talking,
//! so it is a pure function of seed, symbol and time: it reads no book and no clock.

use std::time::Duration;

use rialto_runtime::rng::mix;

/// Prices of the demo.
#[derive(Clone, Copy, Debug)]
pub struct Walk {
    seed: u64,
}

/// A swing: it turns every `period`, by at most `reach` hundredths of a percent each way.
struct Swing {
    period_ms: u64,
    reach: u64,
}

/// Slow drift under faster and smaller moves.
const SWINGS: [Swing; 5] = [
    Swing { period_ms: 2_400_000, reach: 250 },
    Swing { period_ms: 420_000, reach: 80 },
    Swing { period_ms: 60_000, reach: 30 },
    Swing { period_ms: 9_000, reach: 10 },
    Swing { period_ms: 1_700, reach: 4 },
];
const HUNDREDTHS_OF_PERCENT: i64 = 10_000;
/// Swings are added in such parts of their unit, or their rounding errors would add up to jumps.
const PARTS: i64 = 1_000;

impl Walk {
    /// The prices that belong to `seed`.
    pub const fn new(seed: u64) -> Self {
        Self { seed }
    }

    /// The price of `symbol`, in ticks, `elapsed` after the start; `reference` is where it began.
    pub fn ticks(self, symbol: u64, reference: u64, elapsed: Duration) -> u64 {
        let elapsed_ms = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX);
        let moved: i64 =
            (0..).zip(&SWINGS).map(|(n, swing)| self.swing(symbol, n, swing, elapsed_ms)).sum();
        let reference = reference.cast_signed();
        let moved = reference * moved / (HUNDREDTHS_OF_PERCENT * PARTS);
        (reference + moved).max(1).cast_unsigned()
    }

    /// Linear interpolation between two turning points, in [`PARTS`].
    fn swing(self, symbol: u64, number: u64, swing: &Swing, elapsed_ms: u64) -> i64 {
        let turn = elapsed_ms / swing.period_ms;
        let along = (elapsed_ms % swing.period_ms).cast_signed();
        let from = self.turning_point(symbol, number, swing, turn);
        let to = self.turning_point(symbol, number, swing, turn + 1);
        PARTS * from + PARTS * (to - from) * along / swing.period_ms.cast_signed()
    }

    fn turning_point(self, symbol: u64, number: u64, swing: &Swing, turn: u64) -> i64 {
        if turn == 0 {
            return 0;
        }
        let place = mix(mix(mix(self.seed, symbol), number), turn);
        (place % (2 * swing.reach + 1)).cast_signed() - swing.reach.cast_signed()
    }
}

#[cfg(test)]
mod tests {
    use rialto_runtime::rng::Rng;

    use super::*;

    const REFERENCE: u64 = 10_000;

    #[test]
    fn all_brokers_see_one_price_and_another_seed_another() {
        let at = |seed, ms| Walk::new(seed).ticks(7, REFERENCE, Duration::from_millis(ms));
        assert_eq!(at(1, 12_345), at(1, 12_345));
        assert_ne!(at(1, 12_345), at(2, 12_345));
        assert_eq!(at(1, 0), REFERENCE);
    }

    #[test]
    fn prices_drift_without_jumps_and_without_running_away() {
        let walk = Walk::new(3);
        let (mut lowest, mut highest) = (REFERENCE, REFERENCE);
        let mut last = REFERENCE;
        for ms in (0..7_200_000).step_by(60) {
            let price = walk.ticks(0, REFERENCE, Duration::from_millis(ms));
            assert!(price.abs_diff(last) <= 3, "at {ms} ms from {last} to {price}");
            (lowest, highest) = (lowest.min(price), highest.max(price));
            last = price;
        }
        assert!(highest - lowest > REFERENCE / 100, "{lowest}..{highest}");
        assert!(lowest > REFERENCE * 95 / 100 && highest < REFERENCE * 105 / 100);
    }

    #[test]
    fn the_rng_is_uniform_and_repeats() {
        let mut rng = Rng::new(mix(1, 2));
        let drawn: Vec<_> = (0..10_000).map(|_| rng.mixed_below(4)).collect();
        for side in 0..4 {
            let count = drawn.iter().filter(|&&number| number == side).count();
            assert!((2_300..2_700).contains(&count), "{side}: {count}");
        }
        let mut again = Rng::new(mix(1, 2));
        assert!(drawn.iter().all(|&number| number == again.mixed_below(4)));
    }
}
