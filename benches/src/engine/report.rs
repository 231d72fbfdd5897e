//! The results of the engine bench: medians over the rounds, as JSON or as text.
#![expect(clippy::float_arithmetic, reason = "figures for people: nanoseconds and ratios")]

use rialto::types::Nanos;
use rialto_runtime::quantile::{median, quantiles};
use rialto_workloads::{Crowd, TradeHash};
use serde_json::{Map, Value, json};

use super::bulk::Bulk;
use super::flows::FlowTimes;
use super::limits::Cost;
use super::path::PathTimes;
use crate::harness::distribution::Distribution;
use crate::harness::figures::{Figure, float, hundredths};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;

/// All results.
pub(super) struct Report {
    host: Host,
    rounds: u32,
    pub(super) flows: Vec<FlowTimes>,
    pub(super) mixed: Vec<(&'static str, Figures)>,
    pub(super) sparse: Sparse,
    /// In thousandths of a nanosecond.
    pub(super) null_ns: u64,
    /// Number of resting orders, and the memory of the whole engine with them, in bytes.
    pub(super) crowded: (u32, u64),
    pub(super) bulk: Bulk,
    pub(super) path: Option<PathTimes>,
}

/// The times of a workload in each round.
#[derive(Default)]
pub(super) struct Figures {
    operations: usize,
    pub(super) matching: Vec<Nanos>,
    pub(super) slab: Vec<Nanos>,
    pub(super) naive: Vec<Nanos>,
    pub(super) engine: Vec<Nanos>,
    pub(super) hash: TradeHash,
    pub(super) trades: u64,
    /// Times of single operations, sorted.
    pub(super) latencies: Vec<u64>,
    /// Times of single commands in the whole engine, sorted.
    pub(super) engine_latencies: Vec<u64>,
    /// The costs of the rules, if requested.
    pub(super) limits: Vec<Cost>,
}

/// The times of the sparse book by phase, then by engine (ours, baseline, oracle), then by round.
#[derive(Debug, Default)]
pub(super) struct Sparse {
    /// Number of orders, cancels and swept levels.
    operations: [usize; 3],
    times: [[Vec<Nanos>; 3]; 3],
    pub(super) hash: TradeHash,
}

const PHASES: [&str; 3] = ["fill", "cancel", "sweep"];
const LOOK_AHEAD: &str =
    "our books 10 and 4 operations, the engine 12 commands of a frame; the others none";

/// The instruction set that this was compiled for.
const TARGET_CPU: &str = if cfg!(target_feature = "avx512f") {
    "x86-64-v4 or its like"
} else if cfg!(target_feature = "avx2") {
    "x86-64-v3 or its like"
} else if cfg!(target_arch = "x86_64") {
    "x86-64"
} else {
    std::env::consts::ARCH
};

impl Report {
    pub(super) fn new(host: Host, rounds: u32) -> Self {
        Self {
            host,
            rounds,
            flows: Vec::new(),
            mixed: Vec::new(),
            sparse: Sparse::default(),
            null_ns: 0,
            crowded: (0, 0),
            bulk: Bulk::default(),
            path: None,
        }
    }

    pub(super) fn outcome(self) -> Outcome {
        let figures = self.mixed.iter().flat_map(|(name, figures)| {
            let rounds = [
                ("matching_ns", &figures.matching),
                ("engine_ns", &figures.engine),
                ("slab_ns", &figures.slab),
            ];
            let operations = float(figures.operations.max(1) as u64);
            rounds.map(|(of, times)| {
                let each = times.iter().map(|time| float(time.0) / operations);
                (format!("{name}.{of}"), Figure::lower(each))
            })
        });
        let (orders, bytes) = self.crowded;
        let each = float(bytes) / f64::from(orders.max(1));
        let memory = ("memory_bytes_per_order".to_owned(), Figure::lower([each]));
        let path = self.path.iter().flat_map(PathTimes::figures);
        let flows = self.flows.iter().flat_map(FlowTimes::figures);
        let figures = figures.chain(flows).chain([memory]).chain(path).collect();
        let distributions = self.mixed.iter().flat_map(|(name, figures)| {
            [("matching", &figures.latencies), ("engine", &figures.engine_latencies)]
                .map(|(of, times)| (format!("{name}.{of}"), Distribution::of(times)))
        });
        let path = self.path.iter().map(PathTimes::distribution);
        let distributions = distributions.chain(path).collect();
        Outcome::new(&self.host, self.json(), self.table(), &figures).with(distributions)
    }

    fn json(&self) -> Value {
        let mut object = Map::new();
        object.insert("recorded".to_owned(), Value::Null);
        object.extend(self.flows.iter().map(|flow| (flow.name.to_owned(), flow.json())));
        for (name, figures) in &self.mixed {
            object.insert((*name).to_owned(), figures.json());
        }
        object.insert("c".to_owned(), self.sparse.json());
        object.insert("null_ns".to_owned(), json!(self.null()));
        let (orders, bytes) = self.crowded;
        object.insert("memory".to_owned(), json!({ "resting_orders": orders, "bytes": bytes }));
        object.insert("bulk_ms".to_owned(), self.bulk.json());
        object.insert("path".to_owned(), json!(self.path.as_ref().map(PathTimes::json)));
        object.insert("target_cpu".to_owned(), json!(TARGET_CPU));
        object.insert("look_ahead".to_owned(), json!(LOOK_AHEAD));
        object.insert("accounts".to_owned(), json!(Crowd::FULL.accounts));
        object.insert("rounds".to_owned(), json!(self.rounds));
        object.insert("host".to_owned(), json!(self.host));
        Value::Object(object)
    }

    fn table(&self) -> String {
        let mut lines = vec![
            format!("{TARGET_CPU}; look-ahead: {LOOK_AHEAD}; {} rounds", self.rounds),
            format!("reading a command and writing an event only: {:.1} ns", self.null()),
            self.flows.iter().fold(String::new(), |lines, flow| lines + "\n" + &flow.line()),
            "\nplain orders: a = 100 books, b = one book, c = sparse prices; slab and naive are \
             simpler order books"
                .to_owned(),
            format!(
                "{:8} {:>9} {:>9} {:>9} {:>9} {:>20} {:>20}",
                "ns each",
                "matching",
                "engine",
                "slab",
                "naive",
                "matching p50/99/99.9",
                "engine p50/99/99.9"
            ),
        ];
        for (name, figures) in &self.mixed {
            let [matching, engine, slab, naive] = figures.each();
            let times = [&figures.latencies, &figures.engine_latencies].map(|times| {
                let [p50, p99, p999] = quantiles(times, [500, 990, 999]);
                format!("{p50} / {p99} / {p999}")
            });
            let [alone, whole] = times;
            lines.push(format!(
                "{name:8} {matching:>9.1} {engine:>9.1} {slab:>9.1} {naive:>9.1} {alone:>20} \
                 {whole:>20}"
            ));
        }
        for (name, figures) in &self.mixed {
            let limits = figures.limits().map(|(rule, ns)| format!("{name} {rule:18} {ns:>+7.1}"));
            lines.extend(limits);
        }
        for (phase, [matching, slab, naive]) in PHASES.into_iter().zip(self.sparse.each()) {
            lines.push(format!("c {phase:6} {matching:>9.1} {:>9} {slab:>9.1} {naive:>9.1}", ""));
        }
        let (orders, bytes) = self.crowded;
        lines.push(format!(
            "{orders} resting orders: {} MB for the whole engine",
            bytes / 1_000_000
        ));
        lines.push(self.bulk.line());
        lines.extend(self.path.iter().map(PathTimes::text));
        lines.join("\n") + "\n"
    }

    fn null(&self) -> f64 {
        hundredths(float(self.null_ns) / 1_000.0)
    }
}

impl Figures {
    pub(super) fn new(operations: usize) -> Self {
        Self { operations, ..Self::default() }
    }

    fn each(&self) -> [f64; 4] {
        [&self.matching, &self.engine, &self.slab, &self.naive]
            .map(|times| each(times, self.operations))
    }

    fn json(&self) -> Value {
        let [matching, engine, slab, naive] = self.each();
        let [p50, p99, p999] = quantiles(&self.latencies, [500, 990, 999]);
        let [engine_p50, engine_p99, engine_p999] =
            quantiles(&self.engine_latencies, [500, 990, 999]);
        let limits: Map<_, _> =
            self.limits().map(|(name, ns)| (name.to_owned(), json!(ns))).collect();
        json!({
            "limits_ns": limits,
            "matching_ns": matching,
            "engine_ns": engine,
            "slab_ns": slab,
            "naive_ns": naive,
            "trade_hash": hex(self.hash),
            "trades": self.trades,
            "operations": self.operations,
            "p50_ns": p50,
            "p99_ns": p99,
            "p999_ns": p999,
            "engine_p50_ns": engine_p50,
            "engine_p99_ns": engine_p99,
            "engine_p999_ns": engine_p999,
        })
    }
}

impl Figures {
    /// The time that each rule adds to a command.
    fn limits(&self) -> impl Iterator<Item = (&str, f64)> {
        self.limits.iter().map(|cost| {
            let [with, without] =
                [&cost.with, &cost.without].map(|times| each(times, self.operations));
            (cost.name.as_str(), hundredths(with - without))
        })
    }
}

impl Sparse {
    pub(super) fn new(ends: [usize; 3], orders: u32) -> Self {
        let sweeps = ends[2] - ends[1];
        let operations = [ends[0], ends[1] - ends[0], sweeps * (orders as usize / 100)];
        Self { operations, ..Self::default() }
    }

    /// Adds the times of a round, by engine and then by phase.
    pub(super) fn add(&mut self, engines: [[Nanos; 3]; 3]) {
        for (engine, phases) in engines.into_iter().enumerate() {
            for (phase, time) in phases.into_iter().enumerate() {
                self.times[phase][engine].push(time);
            }
        }
    }

    fn each(&self) -> [[f64; 3]; 3] {
        std::array::from_fn(|phase| {
            std::array::from_fn(|engine| each(&self.times[phase][engine], self.operations[phase]))
        })
    }

    fn json(&self) -> Value {
        let mut object = Map::new();
        for (phase, [matching, slab, naive]) in PHASES.into_iter().zip(self.each()) {
            let figures = json!({
                "matching_ns": matching,
                "slab_ns": slab,
                "naive_ns": naive,
                "to_slab": hundredths(matching / slab),
            });
            object.insert(phase.to_owned(), figures);
        }
        let all: usize = self.operations.iter().sum();
        for (engine, name) in ["matching_ns", "slab_ns", "naive_ns"].into_iter().enumerate() {
            let rounds = self.times[0][engine].len();
            let sums = (0..rounds).map(|round| {
                Nanos(self.times.iter().map(|engines| engines[engine][round].0).sum())
            });
            object.insert(name.to_owned(), json!(each(&sums.collect::<Vec<_>>(), all)));
        }
        object.insert("trade_hash".to_owned(), json!(hex(self.hash)));
        Value::Object(object)
    }
}

impl Bulk {
    fn json(&self) -> Value {
        let mut object = Map::new();
        object.insert("orders".to_owned(), json!(self.orders));
        for &(name, time) in &self.worst {
            object.insert(name.to_owned(), json!(millis(time)));
        }
        Value::Object(object)
    }

    fn line(&self) -> String {
        let times = self.worst.iter().map(|&(name, time)| format!("{name} {} ms", millis(time)));
        let times = times.collect::<Vec<_>>().join(", ");
        format!(
            "\nlongest time of one command, with {} open orders of a firm: {times}",
            self.orders
        )
    }
}

/// Milliseconds, rounded to three decimals.
fn millis(time: Nanos) -> f64 {
    (float(time.0) / 1_000.0).round() / 1_000.0
}

fn hex(hash: TradeHash) -> String {
    format!("{:016x}", hash.0)
}

/// The median time per operation, in nanoseconds.
fn each(times: &[Nanos], operations: usize) -> f64 {
    hundredths(float(median(times).0) / float(operations.max(1) as u64))
}
