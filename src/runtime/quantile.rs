//! Quantiles of measured values. Each is one of the values; none is interpolated.

/// Quantiles of values in any order, each given in thousandths: 990 is p99, 1,000 the maximum.
/// Without values they are zero.
#[must_use]
pub fn quantiles<T, const N: usize>(values: &[T], thousandths: [usize; N]) -> [T; N]
where
    T: Copy + Default + Ord,
{
    let mut sorted = values.to_vec();
    sorted.sort_unstable();
    let at = |share| sorted.get(sorted.len() * share / 1_000).or(sorted.last());
    thousandths.map(|share| at(share).copied().unwrap_or_default())
}

/// The median of values in any order: the upper one of an even number, zero of none.
#[must_use]
pub fn median<T: Copy + Default + Ord>(values: &[T]) -> T {
    quantiles(values, [500])[0]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quantile_is_one_of_the_measured_values() {
        let values: Vec<u64> = (0..1_000).rev().collect();
        assert_eq!(quantiles(&values, [500, 990, 999, 1_000]), [500, 990, 999, 999]);
        assert_eq!(quantiles::<u64, 2>(&[], [500, 990]), [0, 0]);
        assert_eq!((median(&values), median(&[7])), (500, 7));
    }
}
