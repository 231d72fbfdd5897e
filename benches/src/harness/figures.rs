//! The figures by which runs are compared: each with its rounds, whose spread shows the noise.
#![expect(clippy::float_arithmetic, reason = "figures for people")]

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Figures by name. A name ends with its unit.
pub(crate) type Figures = BTreeMap<String, Figure>;

/// A measured figure.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Figure {
    /// The median of the rounds.
    pub(crate) value: f64,
    /// The middle half of the rounds lies between these two.
    pub(crate) low: f64,
    pub(crate) high: f64,
    /// How often it was measured. The noise of a single round is unknown.
    pub(crate) rounds: usize,
    pub(crate) better: Better,
}

/// Which values of a figure are better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Better {
    Lower,
    Higher,
}

impl Figure {
    /// A cost or a time, measured in these rounds.
    pub(crate) fn lower(rounds: impl IntoIterator<Item = f64>) -> Self {
        Self::of(Better::Lower, rounds)
    }

    /// A rate, measured in these rounds.
    pub(crate) fn higher(rounds: impl IntoIterator<Item = f64>) -> Self {
        Self::of(Better::Higher, rounds)
    }

    /// A figure that was measured only once.
    pub(crate) fn once(better: Better, value: f64) -> Self {
        Self::of(better, [value])
    }

    /// A figure that was measured in these rounds.
    pub(crate) fn of(better: Better, rounds: impl IntoIterator<Item = f64>) -> Self {
        let mut sorted: Vec<_> = rounds.into_iter().collect();
        sorted.sort_by(f64::total_cmp);
        let last = sorted.len().saturating_sub(1);
        let at = |place: usize| rounded(sorted.get(place.min(last)).copied().unwrap_or(0.0));
        let low = at(sorted.len() / 4);
        let high = at(last - sorted.len() / 4);
        Self { value: at(sorted.len() / 2), low, high, rounds: sorted.len(), better }
    }
}

/// A number as a floating-point number.
#[expect(clippy::cast_precision_loss, reason = "measured values are far below 2^52")]
pub(crate) fn float(number: u64) -> f64 {
    number as f64
}

/// Measured values, each divided by `by`.
pub(crate) fn each(values: &[u64], by: u64) -> impl Iterator<Item = f64> {
    let by = float(by.max(1));
    values.iter().map(move |&value| float(value) / by)
}

/// Rounds to two decimals.
pub(crate) fn hundredths(value: f64) -> f64 {
    (value * 100.0).round() / 100.0
}

/// Rounds to three decimals.
pub(crate) fn rounded(value: f64) -> f64 {
    (value * 1_000.0).round() / 1_000.0
}

/// A row of a table for people.
pub(crate) fn table_line<const N: usize>(name: &str, cells: [String; N]) -> String {
    format!("{name:<11}{}", cells.map(|cell| format!("{cell:>10}")).concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_figure_is_the_median_with_the_middle_half_around_it() {
        let figure = Figure::lower([9.0, 1.0, 5.0, 4.0, 6.0, 2.0, 100.0]);
        assert_eq!(
            [figure.low, figure.value, figure.high].map(f64::to_bits),
            [2.0, 5.0, 9.0].map(f64::to_bits)
        );
        let once = Figure::higher([7.0]);
        assert_eq!(
            (once.rounds, once.low.to_bits(), once.high.to_bits()),
            (1, 7f64.to_bits(), 7f64.to_bits())
        );
        assert_eq!(Figure::lower([]).rounds, 0);
    }
}
