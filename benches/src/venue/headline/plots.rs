//! The two plots of the headline: latency by rate and by percentile, for each durability beside its
//! floor.

use std::fs;
use std::path::Path;

use rialto_console::format::count;

use super::rounds::Rounds;
use crate::error::BenchError;
use crate::harness::durability::Durability;
use crate::harness::figures::float;
use crate::harness::plot::{self, COLORS, Curve, Panel, Plot};

/// Writes `latency-by-rate.svg`, and `latency-by-percentile.svg` for the middle one of the rates.
pub(super) fn write(directory: &Path, all: &[Rounds], rates: &[u64]) -> Result<(), BenchError> {
    let mut rates = rates.to_vec();
    rates.sort_unstable();
    let is_disturbed = all.iter().any(Rounds::is_disturbed);
    let remark = if is_disturbed { "; disturbed by the hypervisor" } else { "" };
    let host = &format!("{}{remark}", all[0].host());
    let save = |name: &str, plot: Plot<'_>| {
        let path = directory.join(name);
        fs::write(&path, plot.svg()).map_err(BenchError::file(&path))
    };

    let panel = |caption, quantile| {
        let curves = curves(all, |rounds, row| {
            let time = |rate| plot::median_at(&rounds.times(&format!("{rate}.{row}")), quantile);
            rates.iter().map(|&rate| (float(rate), time(rate))).collect()
        });
        Panel { caption, curves }
    };
    let by_rate = Plot {
        title: "Round trip of an order by rate",
        host,
        x_name: "orders a second",
        x_max: float(rates[rates.len() - 1]),
        x_label: plot::count_label,
        y_label: plot::time_label,
        panels: vec![panel("p50", 0.5), panel("p99", 0.99)],
    };
    save("latency-by-rate.svg", by_rate)?;

    let rate = rates[(rates.len() - 1) / 2];
    let title = format!("Round trip of an order at {} orders a second", count(rate));
    let curves =
        curves(all, |rounds, row| plot::percentile_points(&rounds.times(&format!("{rate}.{row}"))));
    save("latency-by-percentile.svg", Plot::by_percentile(&title, host, curves))
}

/// The curves of the orders and the floor of each durability. `points` gets the key of their row.
fn curves(all: &[Rounds], points: impl Fn(&Rounds, &str) -> Vec<(f64, f64)>) -> Vec<Curve> {
    let pairs = all.iter().map(|rounds| {
        let color = COLORS[usize::from(rounds.durability == Durability::Memory)];
        let [name, floor_name, floor_row] = match rounds.durability {
            Durability::Disk => ["confirmed from the disk (default)", "a bare write", "bare_write"],
            Durability::Memory => ["confirmed from memory", "an echo", "echo"],
        };
        let floor_name = format!("its floor: {floor_name}");
        [
            Curve { name: name.into(), color, is_dashed: false, points: points(rounds, "order") },
            Curve { name: floor_name, color, is_dashed: true, points: points(rounds, floor_row) },
        ]
    });
    pairs.flatten().collect()
}
