//! The search for the highest rate that a venue keeps up with.

use super::Failure;

/// The longest first try of a rate, in seconds.
pub(super) const TRIAL_SECONDS: u64 = 2;
/// The bisection ends when its interval is at most the rate divided by this.
const SEARCH_DIVISOR: u64 = 10;
/// No lower rate is tried.
const RATE_MIN: u64 = 100;

/// A rate that the venue has kept up with, and the result of that pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Carried<T> {
    pub(super) rate: u64,
    pub(super) result: T,
}

/// The highest rate for which `hold(rate, seconds)` has a result. Short trials double the rate from
/// a quarter of the `full` load, and then bisect. The rate then descends until it holds for all of
/// `seconds`.
pub(super) fn search<T>(
    full: u64,
    seconds: u64,
    mut hold: impl FnMut(u64, u64) -> Result<Option<T>, Failure>,
) -> Result<Option<Carried<T>>, Failure> {
    let trial_seconds = seconds.min(TRIAL_SECONDS);
    let mut low = 0;
    let mut high = RATE_MIN.max(full / 4);
    let mut best = None;
    while let Some(result) = hold(high, trial_seconds)? {
        best = Some(Carried { rate: high, result });
        low = high;
        high *= 2;
    }
    while high >= 2 * RATE_MIN && high - low > high / SEARCH_DIVISOR {
        let rate = low.midpoint(high);
        if let Some(result) = hold(rate, trial_seconds)? {
            best = Some(Carried { rate, result });
            low = rate;
        } else {
            high = rate;
        }
    }
    if seconds <= TRIAL_SECONDS {
        return Ok(best);
    }
    // The steps grow, because each failure can take the whole time.
    for tenths in 1..SEARCH_DIVISOR {
        if low >= RATE_MIN
            && let Some(result) = hold(low, seconds)?
        {
            return Ok(Some(Carried { rate: low, result }));
        }
        low -= low * tenths / SEARCH_DIVISOR;
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_search_ends_with_a_rate_that_has_held_for_the_whole_time() {
        let highest = |seconds, short_max: u64, long_max: u64| {
            let most = |seconds| if seconds > TRIAL_SECONDS { long_max } else { short_max };
            search(200_000, seconds, |rate, time| Ok((rate <= most(time)).then_some(time))).unwrap()
        };
        assert_eq!(highest(2, 130_000, 0), Some(Carried { rate: 125_000, result: 2 }));
        assert_eq!(highest(2, 310_000, 0), Some(Carried { rate: 300_000, result: 2 }));
        assert_eq!(highest(60, 130_000, 120_000), Some(Carried { rate: 112_500, result: 60 }));
        assert_eq!([highest(60, 130_000, 0), highest(60, 0, 0), highest(1, 0, 0)], [None; 3]);
    }
}
