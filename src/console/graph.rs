//! A graph of the latest samples as text: one bar for each, the newest at the right.

use std::collections::VecDeque;

/// More than a terminal has columns.
const SAMPLES_MAX: usize = 1_024;
/// Columns of a label of the axis, such as `150,000`.
const LABEL: usize = 7;
/// A cell that is filled by 0 to 8 eighths.
const BLOCKS: [char; 9] = [
    ' ', '\u{2581}', '\u{2582}', '\u{2583}', '\u{2584}', '\u{2585}', '\u{2586}', '\u{2587}',
    '\u{2588}',
];
const ASCII: [char; 9] = [' ', '.', '.', '.', ':', ':', ':', '#', '#'];

/// The latest samples of a value.
#[derive(Clone, Debug, Default)]
pub struct Series(VecDeque<u64>);

impl Series {
    /// Adds a sample, and forgets one that no terminal would show.
    pub fn push(&mut self, value: u64) {
        self.0.push_front(value);
        self.0.truncate(SAMPLES_MAX);
    }

    /// The newest sample.
    #[must_use]
    pub fn last(&self) -> Option<u64> {
        self.0.front().copied()
    }

    /// The rows from the top, each as its bars and its part of the axis, which is at the right as
    /// on the web page. The axis runs from 0 to a round number, which `label` writes.
    pub fn graph(
        &self,
        (width, height): (usize, usize),
        label: impl Fn(u64) -> String,
        is_unicode: bool,
    ) -> Vec<(String, String)> {
        let columns = width.saturating_sub(LABEL + 1);
        let top = round_up(self.0.iter().take(columns).copied().max().unwrap_or(0));
        let (cells, line) = if is_unicode { (BLOCKS, '\u{2502}') } else { (ASCII, '|') };
        let eighths = |value: &u64| {
            let eighths = value.saturating_mul(8 * height as u64).div_ceil(top.max(1));
            usize::try_from(eighths).unwrap_or(usize::MAX)
        };
        let row = |row: usize| {
            let bars = (0..columns).rev().map(|age| self.0.get(age).map_or(0, eighths));
            let cell = |bar: usize| match (row, bar) {
                // The base line, so that an idle exchange has a graph too.
                (0, 0) => '_',
                _ => cells[bar.saturating_sub(8 * row).min(8)],
            };
            let bars = bars.map(cell).collect();
            let mark = match row {
                _ if row + 1 == height && top > 0 => label(top).replace(".0 ", " "),
                0 => "0".to_owned(),
                _ => String::new(),
            };
            (bars, format!("{line}{:LABEL$}", mark.replace(",000,000", " M")))
        };
        (0..height).rev().map(row).collect()
    }
}

/// The next higher number with one significant digit, so that the axis seldom changes.
fn round_up(value: u64) -> u64 {
    let Some(digits) = value.checked_ilog10() else { return 0 };
    let unit = 10_u64.pow(digits);
    (value / unit + 1).saturating_mul(unit)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::count;

    #[test]
    fn the_axis_fits_the_samples_in_view_and_only_zero_has_no_bar() {
        let mut series = Series::default();
        for value in [90_000, 0, 1, 2_000, 3_000] {
            series.push(value);
        }
        let rows = series.graph((12, 2), count, false);
        let rows: Vec<_> = rows.into_iter().map(|(bars, axis)| bars + &axis).collect();
        assert_eq!(rows, ["   :|4,000  ", "_.##|0      "]);
    }
}
