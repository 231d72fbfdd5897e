//! The percentiles of the headline figures, for people and for programs.

use serde_json::{Value, json};

use crate::harness::distribution::{Distribution, Distributions};
use crate::harness::figures::{Better, Figure, Figures, float, hundredths};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;

/// The result so far.
#[derive(Default)]
pub(super) struct Report {
    pub(super) text: String,
    pub(super) json: Value,
    pub(super) figures: Figures,
    times: Distributions,
}

/// A row of a table.
pub(super) struct Row {
    /// Its key in JSON, and the last part of the names of its figures.
    pub(super) key: &'static str,
    pub(super) label: &'static str,
    pub(super) times: Distribution,
}

const PERCENTILES: [(&str, f64); 4] =
    [("p50", 0.5), ("p99", 0.99), ("p99.9", 0.999), ("p99.99", 0.9999)];

impl Report {
    /// Adds a table, whose rows become keys of the JSON object `name`.
    pub(super) fn add_table(&mut self, name: &str, rows: Vec<Row>) {
        self.text += &line("microseconds", &PERCENTILES.map(|(name, _)| name.to_owned()));
        for Row { key, label, times } in rows {
            self.text += &line(label, &PERCENTILES.map(|(_, share)| times.micros_text(share)));
            self.json[name][key] = times.json();
            self.json[name][key]["p9999_ns"] = json!(times.quantile_if_any(0.9999));
            if times.is_empty() {
                continue;
            }
            for (percentile, share) in &PERCENTILES[..3] {
                let figure = Figure::once(Better::Lower, float(times.at(*share)));
                let percentile = percentile.replace('.', "");
                self.figures.insert(format!("{name}.{key}.{percentile}_ns"), figure);
            }
            self.times.push((format!("{name}.{key}"), times));
        }
    }

    /// Adds the ratio of the medians of the rows `order` and `floor` of the table `name`, and
    /// returns it. There is none if a row is empty.
    #[expect(clippy::float_arithmetic, reason = "a figure for people")]
    pub(super) fn add_ratio(&mut self, name: &str, floor: &str) -> Option<f64> {
        let median = |row: &str| self.json[name][row]["p50_ns"].as_f64();
        let ratio = hundredths(median("order")? / median(floor)?);
        let key = format!("over_{floor}");
        self.json[name][&key] = json!(ratio);
        self.figures.insert(format!("{name}.{key}"), Figure::once(Better::Lower, ratio));
        Some(ratio)
    }

    /// Adds a figure of which more is better.
    pub(super) fn add_rate(&mut self, name: &str, rate: u64) {
        self.json[name] = json!(rate);
        self.figures.insert(name.to_owned(), Figure::once(Better::Higher, float(rate)));
    }

    pub(super) fn into_outcome(mut self, host: &Host) -> Outcome {
        self.json["host"] = json!(host);
        Outcome::new(host, self.json, self.text, &self.figures).with(self.times)
    }
}

fn line(label: &str, cells: &[String; 4]) -> String {
    let [p50, p99, p999, p9999] = cells;
    format!("  {label:<32}{p50:>10}{p99:>10}{p999:>10}{p9999:>10}\n")
}
