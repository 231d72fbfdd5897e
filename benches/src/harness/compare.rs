//! Compares a result with an earlier one, and knows how much the figures of each vary by
//! themselves.
#![expect(clippy::float_arithmetic, reason = "ratios")]

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use super::figures::{Better, Figure, Figures, rounded};
use crate::error::BenchError;

/// Smaller changes of a figure are not reported: builds of the same program differ by as much.
const LEAST: f64 = 0.05;
/// The least change if a figure was measured only once or twice, or on a noisy host.
const LEAST_UNSURE: f64 = 0.25;
/// The least number of rounds whose spread shows the noise.
const ROUNDS_MIN: usize = 3;

/// Checks the file of an earlier result before anything is measured.
pub(crate) fn result_file(path: &str) -> Result<PathBuf, String> {
    let text = fs::read_to_string(path).map_err(|error| error.to_string())?;
    let result: Value = serde_json::from_str(&text)
        .map_err(|error| format!("not a result that --json printed: {error}"))?;
    if Found::in_result(&result).figures.is_empty() {
        return Err(
            "a result without figures, which newer versions of this program print".to_owned()
        );
    }
    Ok(path.into())
}

/// A comparison with an earlier result.
#[derive(Debug)]
pub(crate) struct Comparison {
    file: String,
    is_same_host: bool,
    is_noisy: bool,
    rows: Vec<Row>,
}

/// The comparison of a figure.
#[derive(Debug)]
struct Row {
    name: String,
    before: f64,
    now: f64,
    verdict: Verdict,
}

/// The result of comparing one figure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Better,
    Worse,
    /// The difference is not larger than the noise.
    Same,
}

impl Verdict {
    /// `drift` is the largest change of a floor, if a host was noisy: no figure says more than
    /// that.
    fn of(before: &Figure, now: &Figure, drift: Option<f64>) -> Self {
        let unsure = drift.is_some() || before.rounds.min(now.rounds) < ROUNDS_MIN;
        let least = if unsure { LEAST_UNSURE } else { LEAST };
        let change = change(before, now);
        let is_apart = now.low > before.high || now.high < before.low;
        // Also false if a value is 0, and the change no number.
        let is_changed = is_apart && change >= (1.0 + least).ln().max(drift.unwrap_or(0.0));
        match (is_changed, now.value < before.value, now.better) {
            (false, ..) => Self::Same,
            (true, true, Better::Lower) | (true, false, Better::Higher) => Self::Better,
            (true, ..) => Self::Worse,
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Better => "better",
            Self::Worse => "worse",
            Self::Same => "same",
        }
    }
}

impl Comparison {
    /// Compares `now`, the result of `bench`, with the one that `--json` printed into `file`: of
    /// the same bench or of all.
    pub(crate) fn with(file: &Path, bench: &str, now: &Value) -> Result<Self, BenchError> {
        let text = fs::read_to_string(file).map_err(BenchError::file(file))?;
        let before: Value = serde_json::from_str(&text)
            .map_err(|source| BenchError::NoResult { path: file.to_owned(), source })?;
        let of_all = before.get(bench).filter(|inner| inner.get("figures").is_some());
        Ok(Self::of(&file.display().to_string(), of_all.unwrap_or(&before), now))
    }

    fn of(file: &str, before: &Value, now: &Value) -> Self {
        let [then, these] = [before, now].map(Found::in_result);
        let is_noisy = then.is_noisy || these.is_noisy;
        let both = || {
            let both =
                these.figures.iter().map(|(name, now)| Some((name, then.figures.get(name)?, now)));
            both.flatten()
        };
        let floors = both().filter(|(name, ..)| name.contains(FLOOR));
        let drift = floors.map(|(_, before, now)| change(before, now)).fold(0.0, f64::max);
        let drift = is_noisy.then_some(drift);
        let rows = both().map(|(name, before, now)| {
            let verdict = Verdict::of(before, now, drift);
            Row { name: name.clone(), before: before.value, now: now.value, verdict }
        });
        let is_same_host = then.host == these.host;
        Self { file: file.to_owned(), is_same_host, is_noisy, rows: rows.collect() }
    }

    fn names(&self, verdict: Verdict) -> Vec<&str> {
        let rows = self.rows.iter().filter(|row| row.verdict == verdict);
        rows.map(|row| row.name.as_str()).collect()
    }

    /// Caveats for the reader of the ratios.
    fn warnings(&self) -> Vec<&'static str> {
        let is_floor = |row: &Row| row.name.contains(FLOOR) && row.verdict != Verdict::Same;
        let warnings = [
            (!self.is_same_host, "the earlier result is of another host: the ratios compare hosts"),
            (
                self.is_noisy,
                "a host was noisy: only changes of a quarter and more are reported, and none that \
                 is smaller than those of the floors",
            ),
            (
                self.rows.iter().any(is_floor),
                "the host itself has changed, see its floors: other ratios contain that change",
            ),
            (self.rows.is_empty(), "the results have no figure in common"),
        ];
        warnings.into_iter().filter(|(holds, _)| *holds).map(|(_, warning)| warning).collect()
    }

    pub(crate) fn json(&self) -> Value {
        let rows = self.rows.iter().map(|row| {
            let &Row { ref name, before, now, verdict } = row;
            let ratio = rounded(now / before);
            let row =
                json!({ "before": before, "now": now, "ratio": ratio, "verdict": verdict.name() });
            (name.clone(), row)
        });
        json!({
            "file": self.file,
            "same_host": self.is_same_host,
            "noisy": self.is_noisy,
            "better": self.names(Verdict::Better),
            "worse": self.names(Verdict::Worse),
            "warnings": self.warnings(),
            "figures": rows.collect::<Map<_, _>>(),
        })
    }

    pub(crate) fn text(&self) -> String {
        let mut lines = vec![format!("\ncompared with {}", self.file)];
        lines.extend(self.warnings().into_iter().map(str::to_owned));
        let width = self.rows.iter().map(|row| row.name.len()).max().unwrap_or(0);
        lines.push(format!("{:width$} {:>14} {:>14} {:>7}", "", "before", "now", "ratio"));
        for &Row { ref name, before, now, verdict } in &self.rows {
            let verdict = if verdict == Verdict::Same { "" } else { verdict.name() };
            let line =
                format!("{name:width$} {before:>14.3} {now:>14.3} {:>7.2} {verdict}", now / before);
            lines.push(line.trim_end().to_owned());
        }
        let [better, worse, same] = [Verdict::Better, Verdict::Worse, Verdict::Same]
            .map(|verdict| self.names(verdict).len());
        lines.push(format!("{better} better, {worse} worse, {same} the same within the noise"));
        lines.join("\n") + "\n"
    }
}

/// Part of the names of the host's floors.
const FLOOR: &str = "floors.";

/// The factor between both values in either direction, as a logarithm.
fn change(before: &Figure, now: &Figure) -> f64 {
    (now.value / before.value).ln().abs()
}

/// The parts of a result that a comparison needs.
#[derive(Default)]
struct Found {
    host: Option<String>,
    is_noisy: bool,
    figures: BTreeMap<String, Figure>,
}

impl Found {
    fn in_result(result: &Value) -> Self {
        let mut found = Self::default();
        found.collect(result, "");
        found
    }

    /// Finds the figures of a result, or of all results in the one of `rialto bench all`.
    fn collect(&mut self, result: &Value, prefix: &str) {
        let Some(result) = result.as_object() else { return };
        let host = result.get("host").unwrap_or(&Value::Null);
        self.host = self.host.take().or_else(|| host["fingerprint"].as_str().map(str::to_owned));
        self.is_noisy |= host["noisy"] == true;
        for (part, figures) in [("", result.get("figures")), (FLOOR, host.get("floors"))] {
            let figures = figures.and_then(|figures| Figures::deserialize(figures).ok());
            let named = figures.into_iter().flatten();
            self.figures.extend(named.map(|(name, of)| (format!("{prefix}{part}{name}"), of)));
        }
        for (name, inner) in result.iter().filter(|(name, _)| *name != "host") {
            if inner.get("figures").is_some() && name != "comparison" {
                self.collect(inner, &format!("{prefix}{name}."));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn result(host: &str, noisy: bool, rounds: [f64; 4]) -> Value {
        let floors = json!({ "clock_ns": Figure::lower([20.0, 20.1, 20.2]) });
        let figures = json!({
            "order_us": Figure::lower(rounds),
            "orders_per_s": Figure::higher(rounds),
            "once_us": Figure::lower([rounds[0]]),
        });
        let host = json!({ "fingerprint": host, "noisy": noisy, "floors": floors });
        json!({ "host": host, "figures": figures })
    }

    fn verdicts(before: &Value, now: &Value) -> Vec<(String, &'static str)> {
        let compared = Comparison::of("before.json", before, now);
        compared.rows.iter().map(|row| (row.name.clone(), row.verdict.name())).collect()
    }

    #[test]
    fn a_change_counts_if_it_is_larger_than_the_noise() {
        let before = result("a", false, [10.0, 10.2, 10.4, 10.6]);
        let of = |now: [f64; 4], noisy| {
            let verdicts = verdicts(&before, &result("a", noisy, now));
            let of = |name: &str| verdicts.iter().find(|(of, _)| of == name).unwrap().1;
            [of("order_us"), of("orders_per_s"), of("once_us"), of("floors.clock_ns")]
        };
        assert_eq!(of([8.2, 8.3, 8.4, 8.5], false), ["better", "worse", "same", "same"]);
        assert_eq!(of([15.0, 15.1, 15.2, 15.3], false), ["worse", "better", "worse", "same"]);
        // Within the rounds of the other, or by less than a twentieth.
        assert_eq!(of([8.0, 10.1, 11.5, 15.0], false)[0], "same");
        assert_eq!(of([10.7, 10.7, 10.7, 10.7], false)[0], "same");
        assert_eq!(of([8.4, 8.5, 8.6, 8.7], true)[0], "same");
        // A host whose floors have doubled tells nothing of a figure that changed by half.
        let [mut before, mut now] = [[10.0; 4], [15.0; 4]].map(|rounds| result("a", true, rounds));
        assert_eq!(verdicts(&before, &now)[2].1, "worse");
        now["host"]["floors"]["clock_ns"] = json!(Figure::lower([40.0; 3]));
        assert_eq!(verdicts(&before, &now)[2].1, "same");
        before["host"]["noisy"] = json!(false);
        now["host"]["noisy"] = json!(false);
        assert_eq!(verdicts(&before, &now)[2].1, "worse");
    }

    #[test]
    fn results_of_all_benches_are_compared_bench_by_bench() {
        let all =
            |rounds| json!({ "host": { "fingerprint": "a" }, "wire": result("a", false, rounds) });
        let (before, now) = (all([10.0; 4]), all([20.0; 4]));
        let compared = Comparison::of("before.json", &before, &now);
        assert!(compared.is_same_host);
        assert_eq!(compared.names(Verdict::Worse), ["wire.once_us", "wire.order_us"]);
        let text = compared.text();
        assert!(text.contains("1 better, 2 worse, 1 the same"), "{text}");
        let elsewhere = Comparison::of("before.json", &result("b", false, [1.0; 4]), &now["wire"]);
        assert!(elsewhere.text().contains("another host"));
        let nothing = Comparison::of("before.json", &json!({}), &now);
        assert!(nothing.text().contains("no figure in common"));
    }
}
