//! Repeats the benchmark, and makes one result of the medians.
//!
//! A round is a whole run with a new venue. It is a process of its own, because a process can open
//! a DPDK port only once. Only the hypervisor's steal time makes a round disturbed: the delay of a
//! thread of ours is a part of the result.
#![expect(clippy::float_arithmetic, reason = "figures for people")]

use std::env;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use procfs::{CurrentSI as _, KernelStats};
use rialto_console::eprintln;
use serde_json::{Value, json};

use crate::error::BenchError;
use crate::harness::distribution::Distribution;
use crate::harness::durability::Durability;
use crate::harness::figures::{Figure, Figures, hundredths};
use crate::harness::outcome::Outcome;
use crate::harness::plot::count_label;
use crate::harness::programs::this;

/// A round is dropped if the hypervisor has taken a larger share of any core. Above it, the
/// hypervisor alone could decide the 99th percentile.
const STEAL_PERCENT_MAX: f64 = 1.0;
/// The benchmark gives up after this many times the wanted rounds.
const ATTEMPTS_PER_ROUND: usize = 3;
/// The ends of the names of the figures in a row of the table.
const PERCENTILES: [&str; 3] = [".p50_ns", ".p99_ns", ".p999_ns"];

/// The rounds of one durability.
pub(super) struct Rounds {
    pub(super) durability: Durability,
    wanted: usize,
    measured: Vec<Round>,
}

struct Round {
    outcome: Outcome,
    /// The steal time of the core that has had the most, as a share of the round.
    steal_percent: f64,
}

/// Measures `wanted` undisturbed rounds of each durability. The durabilities take turns, so that a
/// change in the machine's speed meets both.
pub(super) fn measure(
    durabilities: &[Durability],
    wanted: usize,
    folder: &Path,
) -> Result<Vec<Rounds>, BenchError> {
    let new = |&durability| Rounds { durability, wanted, measured: Vec::new() };
    let mut all: Vec<_> = durabilities.iter().map(new).collect();
    while all.iter().any(Rounds::needs_another) {
        for rounds in all.iter_mut().filter(|rounds| rounds.needs_another()) {
            let number = rounds.measured.len() + 1;
            let most = rounds.attempts_max();
            eprintln!("bench: round {number} of at most {most} with \"{}\"", rounds.durability);
            let round = Round::measure(rounds.durability, &folder.join("round"))?;
            let verdict = if round.is_undisturbed() { "undisturbed" } else { "disturbed" };
            eprintln!(
                "bench: the round was {verdict}: the hypervisor took {} % of a core, and the limit \
                 is {STEAL_PERCENT_MAX} %",
                round.steal_percent
            );
            rounds.measured.push(round);
        }
    }
    Ok(all)
}

impl Round {
    /// Runs this program again with the same arguments. It leaves its result in `file`.
    fn measure(durability: Durability, file: &Path) -> Result<Self, BenchError> {
        let mut command = this()?;
        command.args(env::args_os().skip(1)).arg(format!("--durability={durability}"));
        command.arg("--is-round").arg("--outcome").arg(file).stdin(Stdio::null());
        let began = Instant::now();
        let stolen_before = steal_times()?;
        if !command.status().map_err(BenchError::file("headline"))?.success() {
            return Err(BenchError::Failed(format!("headline --durability {durability}")));
        }
        let cores = steal_times()?.into_iter().zip(stolen_before);
        let stolen = cores.map(|(now, before)| now.saturating_sub(before)).max();
        let share = stolen.unwrap_or_default().div_duration_f64(began.elapsed());
        Ok(Self { outcome: Outcome::read(file)?, steal_percent: hundredths(100.0 * share) })
    }

    fn is_undisturbed(&self) -> bool {
        self.steal_percent <= STEAL_PERCENT_MAX
    }

    fn figures(&self) -> Figures {
        serde_json::from_value(self.outcome.json["figures"].clone()).expect("a result has figures")
    }
}

/// The steal time of each core since the boot.
fn steal_times() -> Result<Vec<Duration>, BenchError> {
    let cores = KernelStats::current()?.cpu_time;
    Ok(cores.iter().map(|core| core.steal_duration().unwrap_or_default()).collect())
}

impl Rounds {
    /// A single round is a trial, and is never repeated.
    const fn attempts_max(&self) -> usize {
        if self.wanted == 1 { 1 } else { ATTEMPTS_PER_ROUND * self.wanted }
    }

    fn needs_another(&self) -> bool {
        self.is_disturbed() && self.measured.len() < self.attempts_max()
    }

    /// Whether too few rounds were undisturbed. All rounds count then.
    pub(super) fn is_disturbed(&self) -> bool {
        self.measured.iter().filter(|round| round.is_undisturbed()).count() < self.wanted
    }

    fn counts(&self, round: &Round) -> bool {
        round.is_undisturbed() || self.is_disturbed()
    }

    fn counted(&self) -> impl Iterator<Item = &Round> {
        self.measured.iter().filter(|round| self.counts(round))
    }

    /// The distribution of this name in each round that counts.
    pub(super) fn times(&self, name: &str) -> Vec<&Distribution> {
        let all = self.counted().flat_map(|round| &round.outcome.distributions);
        all.filter(|(other, _)| other == name).map(|(_, times)| times).collect()
    }

    /// The machine, in a line.
    pub(super) fn host(&self) -> &str {
        &self.measured[0].outcome.host
    }

    /// The medians, after the text of the first round that counts. A single round stays as it is.
    pub(super) fn outcome(&self) -> Outcome {
        let mut outcome = self.counted().next().expect("a round was measured").outcome.clone();
        if self.wanted == 1 {
            return outcome;
        }
        let figures = medians(self.counted());
        let of_all_rounds = medians(self.measured.iter());
        let names: Vec<_> = outcome.distributions.iter().map(|(name, _)| name.as_str()).collect();
        outcome.text = format!(
            "{}\nThat was one round. {}\n\n{}",
            outcome.text,
            self.verdict(),
            table(&names, &figures, &of_all_rounds)
        );
        outcome.json = json!({
            "host": outcome.json["host"],
            "figures": figures,
            "all_rounds": of_all_rounds,
            "is_disturbed": self.is_disturbed(),
            "dropped_rounds": self.measured.len() - self.counted().count(),
            "rounds": self.measured.iter().map(|round| self.json_of(round)).collect::<Value>(),
        });
        for (name, times) in &mut outcome.distributions {
            *times = self.times(name).into_iter().sum();
        }
        for (number, round) in (1..).zip(&self.measured) {
            for (name, times) in &round.outcome.distributions {
                outcome.of_rounds.push((format!("round{number}.{name}"), times.clone()));
            }
        }
        outcome
    }

    fn json_of(&self, round: &Round) -> Value {
        let mut json = round.outcome.json.clone();
        json["steal_percent"] = json!(round.steal_percent);
        json["is_dropped"] = json!(!self.counts(round));
        json
    }

    fn verdict(&self) -> String {
        let all = self.measured.len();
        let disturbed = self.measured.iter().filter(|round| !round.is_undisturbed()).count();
        let consequence = if self.is_disturbed() {
            "Too few are left, so all rounds count, and the result is disturbed."
        } else if disturbed > 0 {
            "Those are dropped."
        } else {
            "None is dropped."
        };
        format!(
            "In {disturbed} of {all} rounds the hypervisor took over {STEAL_PERCENT_MAX} % of a \
             core.\n{consequence}"
        )
    }
}

/// The median of each figure that every round has. A figure of only some rounds, such as a highest
/// rate, would be that of the best or the worst ones.
fn medians<'a>(rounds: impl Iterator<Item = &'a Round>) -> Figures {
    let rounds: Vec<_> = rounds.map(Round::figures).collect();
    let complete = rounds[0].iter().filter_map(|(name, first)| {
        let values = rounds.iter().map(|figures| Some(figures.get(name)?.value));
        Some((name.clone(), Figure::of(first.better, values.collect::<Option<Vec<_>>>()?)))
    });
    complete.collect()
}

/// A row for each of the distributions `names`, and then one for each other figure.
fn table(names: &[&str], counted: &Figures, all: &Figures) -> String {
    let line = |name: &str, [counted, all]: [[String; 3]; 2]| {
        let cells = |cells: [String; 3]| cells.map(|cell| format!("{cell:>9}")).concat();
        format!("  {name:<30}{}  {}", cells(counted), cells(all)).trim_end().to_owned() + "\n"
    };
    let mut text = format!("{:<32}{:>27}  {:>27}\n", "Medians", "of those that count", "of all");
    text += &line("microseconds", [["p50", "p99", "p99.9"]; 2].map(|row| row.map(str::to_owned)));
    for name in names {
        let micros = |figures: &Figures| {
            PERCENTILES.map(|end| cell(figures, &format!("{name}{end}"), 1_000.0))
        };
        text += &line(name, [counted, all].map(micros));
    }
    text += "\n";
    for name in counted.keys().filter(|name| !name.ends_with("_ns")) {
        let alone = |figures: &Figures| [cell(figures, name, 1.0), String::new(), String::new()];
        text += &line(name, [counted, all].map(alone));
    }
    text
}

/// A figure in multiples of `unit`, or `-` if it is missing.
fn cell(figures: &Figures, name: &str, unit: f64) -> String {
    match figures.get(name).map(|figure| figure.value / unit) {
        Some(value) if value < 100.0 => format!("{value:.2}"),
        Some(value) => count_label(value),
        None => "-".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A round in which all orders took `nanos`.
    fn round(nanos: u32, steal_percent: f64) -> Round {
        let outcome = json!({
            "json": { "figures": { "1000.order.p50_ns": Figure::lower([nanos.into()]) } },
            "text": format!("orders took {nanos} ns\n"),
            "host": "a host",
            "about": "",
            "distributions": [["1000.order", Distribution::of(&[nanos.into()])]],
            "of_rounds": [],
        });
        Round { outcome: serde_json::from_value(outcome).unwrap(), steal_percent }
    }

    /// Takes rounds from the `offered` ones for as long as the benchmark would.
    fn measured(wanted: usize, offered: impl IntoIterator<Item = Round>) -> Outcome {
        let mut rounds = Rounds { durability: Durability::Disk, wanted, measured: Vec::new() };
        let mut offered = offered.into_iter();
        while rounds.needs_another() {
            rounds.measured.push(offered.next().unwrap());
        }
        rounds.outcome()
    }

    fn median(figures: &Value) -> Option<f64> {
        figures["1000.order.p50_ns"]["value"].as_f64()
    }

    #[test]
    fn a_round_with_much_steal_time_is_repeated_and_kept_apart() {
        let offered =
            [round(900, 9.0), round(100, 0.0), round(800, 1.1), round(300, 1.0), round(200, 0.5)];
        let Outcome { json, text, distributions, of_rounds, .. } = measured(3, offered);
        assert_eq!(median(&json["figures"]), Some(200.0));
        assert_eq!(median(&json["all_rounds"]), Some(300.0));
        assert_eq!(json["dropped_rounds"], 2);
        assert_eq!(json["rounds"][2]["is_dropped"], true);
        assert!(text.starts_with("orders took 100 ns"), "{text}");
        assert!(text.contains("In 2 of 5 rounds the hypervisor took over 1 %"), "{text}");
        assert_eq!(distributions, [("1000.order".to_owned(), Distribution::of(&[100, 200, 300]))]);
        assert_eq!(of_rounds.len(), 5);
        assert_eq!(of_rounds[0], ("round1.1000.order".to_owned(), Distribution::of(&[900])));
    }

    #[test]
    fn a_slow_round_without_steal_time_counts() {
        let json = measured(3, [round(100, 0.0), round(9_000, 0.0), round(8_000, 0.0)]).json;
        assert_eq!(median(&json["figures"]), Some(8_000.0));
        assert_eq!(json["dropped_rounds"], 0);
    }

    #[test]
    fn a_host_that_is_always_disturbed_gives_the_median_of_all_rounds_and_says_so() {
        let disturbed = (1..).map(|number| round(100 * number, 20.0));
        let Outcome { json, text, .. } = measured(3, [round(1, 0.0)].into_iter().chain(disturbed));
        assert_eq!(json["rounds"].as_array().unwrap().len(), 9);
        assert_eq!(median(&json["figures"]), Some(400.0));
        assert_eq!(json["is_disturbed"], true);
        assert!(text.contains("all rounds count, and the result is disturbed"), "{text}");
    }

    #[test]
    fn a_single_round_is_not_repeated() {
        assert_eq!(measured(1, [round(100, 50.0)]).text, "orders took 100 ns\n");
    }

    #[test]
    fn a_figure_that_a_round_lacks_has_no_median() {
        let mut lucky = round(100, 0.0);
        lucky.outcome.json["figures"]["highest_per_s"] = json!(Figure::higher([1e6]));
        let json = measured(2, [lucky, round(200, 0.0)]).json;
        assert!(json["figures"].as_object().unwrap().keys().eq(["1000.order.p50_ns"]), "{json}");
    }
}
