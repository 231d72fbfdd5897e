//! The results of the wire bench: medians over the rounds, as JSON or as text.
#![expect(clippy::float_arithmetic, reason = "microseconds and ratios in the result")]

use serde::Serialize;
use serde_json::{Map, Value, json};

use super::breakdown::STEPS;
use super::client::{Measured, Percentiles, Round};
use super::greedy::{BURST_ORDERS, BesideGreedy};
use super::{Cores, Sampling};
use crate::harness::distribution::{Distribution, Distributions};
use crate::harness::durability::Durability;
use crate::harness::figures::{Figure, Figures, float, hundredths};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;

/// All results.
pub(super) struct Report {
    host: Host,
    rounds: u32,
    samples: u32,
    placement: String,
    durability: Durability,
    pub(super) backends: Vec<Backend>,
}

/// The results of a backend, with the fields of its JSON.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Backend {
    #[serde(skip)]
    name: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pmd: Option<String>,
    echo: Micros,
    #[serde(skip_serializing_if = "Option::is_none")]
    datagram_echo: Option<Micros>,
    order: Micros,
    ratio_p50: f64,
    ratio_p99: f64,
    added_ns_per_order: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    beside_greedy: Option<Beside>,
    #[serde(skip_serializing_if = "Option::is_none")]
    steps_ns: Option<Map<String, Value>>,
    /// Percentiles of the times since each sample was due, over all rounds.
    from_due: Map<String, Value>,
    #[serde(skip)]
    distributions: Distributions,
    #[serde(skip)]
    figures: Figures,
}

/// Orders that were each sent directly after a burst of a greedy session.
#[derive(Clone, Debug, PartialEq, Serialize)]
struct Beside {
    order: Micros,
    /// Ratios to the times of orders without a burst.
    ratio_p50: f64,
    ratio_p99: f64,
    burst_orders: u32,
    /// From the first byte of a burst to its last answer.
    burst_us: f64,
}

/// Medians over the rounds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
struct Micros {
    p50_us: f64,
    p99_us: f64,
}

impl Report {
    pub(super) fn new(
        host: Host,
        sampling: Sampling,
        cores: Cores,
        durability: Durability,
    ) -> Self {
        let placement = format!(
            "node: one thread spinning on core {}; client spinning on core {}",
            cores.node, cores.client
        );
        let Sampling { rounds, samples } = sampling;
        Self { host, rounds, samples, placement, durability, backends: Vec::new() }
    }

    pub(super) fn outcome(self) -> Outcome {
        let named =
            self.backends.iter().flat_map(|backend| backend.figures(backend.name.to_owned()));
        let outcome = Outcome::new(&self.host, self.json(), self.table(), &named.collect());
        let named =
            self.backends.iter().flat_map(|backend| backend.distributions(backend.name.to_owned()));
        outcome.with(named.collect())
    }

    fn json(&self) -> Value {
        let mut object = Map::new();
        for backend in &self.backends {
            object.insert(backend.name.to_owned(), json!(backend));
        }
        let mut host = json!(self.host);
        host["durability"] = json!(self.durability);
        host["placement"] = json!(self.placement);
        host["rounds"] = json!(self.rounds);
        host["samples"] = json!(self.samples);
        object.insert("host".to_owned(), host);
        Value::Object(object)
    }

    fn table(&self) -> String {
        let Self { rounds, samples, placement, durability, backends, .. } = self;
        let mut lines =
            vec![format!("{placement}; durability {durability}; {rounds} rounds of {samples}")];
        lines.push(format!(
            "\n{:8} {:>20} {:>20} {:>20} {:>15} {:>14}",
            "",
            "echo p50 / p99 us",
            "UDP echo p50 / p99",
            "order p50 / p99 us",
            "ratio p50 / p99",
            "added ns p50"
        ));
        for backend in backends {
            let Backend { name, datagram_echo, added_ns_per_order, .. } = backend;
            let [echo, order, ratios] = backend.columns();
            let datagram_echo = datagram_echo.as_ref().map_or_else(|| "-".to_owned(), Micros::pair);
            lines.push(format!(
                "{name:8} {echo:>20} {datagram_echo:>20} {order:>20} {ratios:>15} \
                 {added_ns_per_order:>14}"
            ));
        }
        lines.push(String::from("\ninside the node, median ns (of a separate run)"));
        for step in STEPS {
            let times = backends.iter().map(|backend| {
                let time = backend.steps_ns.as_ref().and_then(|steps| steps[step].as_u64());
                let time = time.map_or_else(|| "-".to_owned(), |time| time.to_string());
                format!(" {:>8} {time:>6}", backend.name)
            });
            lines.push(format!("{step:30}{}", times.collect::<String>()));
        }
        lines.join("\n") + "\n"
    }
}

impl Beside {
    /// The results with a greedy session, if all rounds had one.
    fn new(rounds: &[Round]) -> Option<Self> {
        let beside = |round: &Round| Some((round.order, round.beside_greedy?));
        let all: Vec<_> = rounds.iter().map(beside).collect::<Option<_>>()?;
        let over = |value: fn(&(Percentiles, BesideGreedy)) -> f64| {
            median(all.iter().map(value).collect())
        };
        Some(Self {
            order: Micros::of(&all.iter().map(|(_, beside)| beside.order).collect::<Vec<_>>()),
            ratio_p50: hundredths(over(|(alone, it)| float(it.order.p50) / float(alone.p50))),
            ratio_p99: hundredths(over(|(alone, it)| float(it.order.p99) / float(alone.p99))),
            burst_orders: BURST_ORDERS,
            burst_us: hundredths(over(|(_, it)| float(it.burst.p50)) / 1e3),
        })
    }
}

impl Micros {
    /// The medians over these rounds.
    fn of(rounds: &[Percentiles]) -> Self {
        let over = |value: fn(&Percentiles) -> u64| {
            hundredths(median(rounds.iter().map(|round| float(value(round))).collect()) / 1e3)
        };
        Self { p50_us: over(|round| round.p50), p99_us: over(|round| round.p99) }
    }

    fn pair(&self) -> String {
        format!("{:.2} / {:.2}", self.p50_us, self.p99_us)
    }
}

impl Backend {
    /// The columns of a table: median and 99th percentile of an echo and of an order, and their
    /// ratios.
    pub(super) fn columns(&self) -> [String; 3] {
        let ratios = format!("{:.2} / {:.2}", self.ratio_p50, self.ratio_p99);
        [self.echo.pair(), self.order.pair(), ratios]
    }

    /// The columns of a table: median and 99th percentile of an order next to a greedy session,
    /// their ratios to those without it, and the time of a burst in microseconds.
    pub(super) fn greedy_columns(&self) -> [String; 3] {
        self.beside_greedy.as_ref().map_or_else(
            || std::array::from_fn(|_| "-".to_owned()),
            |Beside { order, ratio_p50, ratio_p99, burst_us, .. }| {
                [order.pair(), format!("{ratio_p50:.2} / {ratio_p99:.2}"), format!("{burst_us:.0}")]
            },
        )
    }

    pub(super) fn new(
        name: &'static str,
        pmd: Option<String>,
        measured: &Measured,
        steps: Option<[u64; STEPS.len()]>,
    ) -> Self {
        let rounds = &measured.rounds;
        let over = |value: fn(&Round) -> f64| median(rounds.iter().map(value).collect());
        let micros = |kind: fn(&Round) -> Percentiles| {
            Micros::of(&rounds.iter().map(kind).collect::<Vec<_>>())
        };
        let added = over(|round| float(round.order.p50) - float(round.echo.p50));
        Self {
            name,
            pmd,
            echo: micros(|round| round.echo),
            datagram_echo: rounds
                .iter()
                .all(|round| round.datagram.is_some())
                .then(|| micros(|round| round.datagram.unwrap_or_default())),
            order: micros(|round| round.order),
            ratio_p50: hundredths(over(|round| float(round.order.p50) / float(round.echo.p50))),
            ratio_p99: hundredths(over(|round| float(round.order.p99) / float(round.echo.p99))),
            added_ns_per_order: whole(added),
            beside_greedy: Beside::new(rounds),
            steps_ns: steps.map(|times| {
                let named = STEPS.into_iter().zip(times);
                named.map(|(step, time)| (step.to_owned(), json!(time))).collect()
            }),
            from_due: measured
                .from_due
                .iter()
                .map(|(of, times)| (of.clone(), times.json()))
                .collect(),
            distributions: measured.from_due.clone(),
            figures: figures(rounds),
        }
    }

    /// Its figures, with names that begin with `name`.
    pub(super) fn figures(&self, name: String) -> impl Iterator<Item = (String, Figure)> {
        self.figures.iter().map(move |(of, figure)| (format!("{name}.{of}"), *figure))
    }

    /// Its distributions, with names that begin with `name`.
    pub(super) fn distributions(
        &self,
        name: String,
    ) -> impl Iterator<Item = (String, Distribution)> {
        self.distributions.iter().map(move |(of, times)| (format!("{name}.{of}"), times.clone()))
    }
}

/// The figures for comparisons with other runs.
fn figures(rounds: &[Round]) -> Figures {
    let of = |value: fn(&Round) -> f64| Figure::lower(rounds.iter().map(value));
    let figures = [
        ("echo_p50_us", of(|round| float(round.echo.p50) / 1e3)),
        ("order_p50_us", of(|round| float(round.order.p50) / 1e3)),
        ("order_p99_us", of(|round| float(round.order.p99) / 1e3)),
        ("order_to_echo_p50", of(|round| float(round.order.p50) / float(round.echo.p50))),
    ];
    figures.into_iter().map(|(name, figure)| (name.to_owned(), figure)).collect()
}

#[expect(clippy::cast_possible_truncation, reason = "nanoseconds of an answer")]
fn whole(nanos: f64) -> i64 {
    nanos as i64
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round(echo: u64, order: u64) -> Round {
        let percentiles = |p50| Percentiles { p50, p99: 2 * p50 };
        let burst = percentiles(100 * order);
        let beside_greedy = Some(BesideGreedy { order: percentiles(3 * order), burst });
        let [echo, order] = [echo, order].map(percentiles);
        Round { echo, datagram: None, order, beside_greedy }
    }

    #[test]
    fn a_ratio_is_the_median_of_the_ratios_of_all_rounds() {
        let rounds = vec![round(5_000, 6_000), round(9_000, 27_000), round(10_000, 13_004)];
        let backend = Backend::new(
            "dpdk",
            None,
            &Measured { login_ns: 0, rounds, from_due: Vec::new(), races: None },
            None,
        );
        assert_eq!(backend.echo, Micros { p50_us: 9.0, p99_us: 18.0 });
        assert_eq!(backend.order, Micros { p50_us: 13.0, p99_us: 26.01 });
        assert_eq!(json!(backend.ratio_p50), json!(1.3));
        assert_eq!(backend.added_ns_per_order, 3_004);
        assert_eq!(backend.datagram_echo, None);
        let beside = backend.beside_greedy.unwrap();
        assert_eq!(beside.order, Micros { p50_us: 39.01, p99_us: 78.02 });
        assert_eq!(json!([beside.ratio_p50, beside.ratio_p99]), json!([3.0, 3.0]));
        assert_eq!(json!(beside.burst_us), json!(1_300.4));
    }
}
