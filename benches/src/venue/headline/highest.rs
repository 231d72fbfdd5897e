//! The search for the highest rate that the venue carries, which also tells whether the node or the
//! load generator was the limit.

use super::limit::Limit;
use crate::venue::Failure;
use crate::venue::search::{Carried, search};

/// A search repeats at most this many passes that have failed because of the generator.
pub(super) const REPEATS_MAX: u64 = 3;

/// The result of a search.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Highest<T> {
    /// The highest rate that the venue has kept up with for the whole time, and its pass.
    pub(super) carried: Option<Carried<T>>,
    /// The cause of the failure at the next higher rate that was tried.
    pub(super) limit: Limit,
}

/// Searches the highest rate; `full` is the rate at full load. `trade(rate, seconds)` runs one
/// pass, and returns its result if the venue has kept up, or else the limit.
pub(super) fn find<T>(
    full: u64,
    seconds: u64,
    mut trade: impl FnMut(u64, u64) -> Result<Result<T, Limit>, Failure>,
) -> Result<Highest<T>, Failure> {
    let mut repeats_left = REPEATS_MAX;
    // A search never tries a rate above one that has failed, so the last failure is the lowest.
    let mut limit = Limit::Generator;
    let carried = search(full, seconds, |rate, seconds| {
        let mut result = trade(rate, seconds)?;
        if matches!(result, Err(Limit::Generator)) && repeats_left > 0 {
            repeats_left -= 1;
            result = trade(rate, seconds)?;
        }
        Ok(result.inspect_err(|failed| limit = *failed).ok())
    })?;
    Ok(Highest { carried, limit })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The search on a node that carries 480,000 orders a second.
    fn highest(mut generator_fails: impl FnMut(u64) -> bool) -> Highest<()> {
        let trade = |rate, _| {
            Ok(if generator_fails(rate) {
                Err(Limit::Generator)
            } else if rate > 480_000 {
                Err(Limit::Node)
            } else {
                Ok(())
            })
        };
        find(480_000, 10, trade).unwrap()
    }

    #[test]
    fn the_limit_of_the_generator_is_not_taken_for_that_of_the_node() {
        let node =
            Highest { carried: Some(Carried { rate: 480_000, result: () }), limit: Limit::Node };
        assert_eq!(highest(|_| false), node);
        assert_eq!(highest(|rate| rate > 900_000), node);
        let generator = Highest {
            carried: Some(Carried { rate: 165_000, result: () }),
            limit: Limit::Generator,
        };
        assert_eq!(highest(|rate| rate > 170_000), generator);
        assert_eq!(highest(|_| true), Highest { carried: None, limit: Limit::Generator });
    }

    #[test]
    fn a_single_disturbance_of_the_generator_does_not_lower_the_result() {
        let mut passes = 0;
        let found = highest(|_| {
            passes += 1;
            passes == 2
        });
        assert_eq!(
            found,
            Highest { carried: Some(Carried { rate: 480_000, result: () }), limit: Limit::Node }
        );
    }
}
