//! The results of consensus alone, as JSON or as text.

use rialto_runtime::quantile::{median, quantiles};
use serde_json::{Value, json};

use super::in_process::Round;
use super::over_udp::Setting;
use super::{BATCH, REPAIR_DELAY};
use crate::harness::distribution::{Distribution, Distributions};
use crate::harness::figures::{Figure, Figures, each, float};
use crate::harness::nanos;

/// The result of the bench, to which each kind of measurement adds.
#[derive(Debug, Default)]
pub(super) struct Parts {
    pub(super) json: Value,
    pub(super) text: String,
    pub(super) figures: Figures,
    pub(super) distributions: Distributions,
}

/// All results of consensus alone.
pub(super) struct Report {
    rounds: u32,
    /// With one batch at a time, and with several concurrent ones.
    pub(super) in_process: [Vec<Round>; 2],
    /// Round-trip times in nanoseconds.
    pub(super) round_trips: Vec<u64>,
    /// Time of each batch in nanoseconds.
    pub(super) over_udp: [(Setting, Vec<u64>); 3],
    /// Throughput in commands per second, of each round.
    pub(super) rates: [(Setting, Vec<u64>); 2],
}

impl Report {
    pub(super) fn new(rounds: u32) -> Self {
        let nothing = Vec::new;
        Self {
            rounds,
            in_process: [nothing(), Vec::new()],
            round_trips: Vec::new(),
            over_udp: [Setting::Alone, Setting::Three, Setting::Lossy].map(|of| (of, Vec::new())),
            rates: [Setting::Alone, Setting::Three].map(|of| (of, Vec::new())),
        }
    }

    pub(super) fn parts(self) -> Parts {
        let mut figures = Figures::new();
        let mut distributions = Vec::new();
        let leader = self.in_process[0].iter().map(|round| float(nanos(round.leader)));
        figures.insert("leader_ns_per_batch".to_owned(), Figure::lower(leader));
        for (setting, times) in &self.over_udp {
            let name = format!("udp.{}", key(*setting));
            figures.insert(format!("{name}_commit_ns"), Figure::lower([float(median(times))]));
            distributions.push((name, Distribution::back_to_back(times)));
        }
        for (setting, rates) in &self.rates {
            let name = format!("udp.{}_per_s", key(*setting));
            figures.insert(name, Figure::higher(each(rates, 1)));
        }
        Parts { json: self.json(), text: self.table(), figures, distributions }
    }

    fn json(&self) -> Value {
        let [one, several] = self.in_process.each_ref().map(|rounds| Costs::of(rounds));
        let [alone, three, lossy] = self.over_udp.each_ref().map(|(_, times)| json_of(times));
        let [alone_rate, three_rate] = self.rates.each_ref().map(|(_, rates)| median(rates));
        json!({
            "batch_commands": BATCH,
            "leader_ns_per_batch": one.leader_ns,
            "leader_ns_per_batch_16_under_way": several.leader_ns,
            "in_process_per_s": one.per_second,
            "in_process_per_s_16_under_way": several.per_second,
            "udp_commit_ns": { "single_node": alone, "three_nodes": three, "three_nodes_loss_1_percent": lossy },
            "udp_round_trip_ns": json_of(&self.round_trips),
            "repair_delay_ns": REPAIR_DELAY.0,
            "loss_p99_goal_ns": self.loss_goal(),
            "udp_per_s": { "single_node": alone_rate, "three_nodes": three_rate },
        })
    }

    fn table(&self) -> String {
        let Self { rounds, in_process, .. } = self;
        let mut lines = vec![format!(
            "{rounds} rounds; batches of {BATCH} commands; 3 nodes, logs in memory\n"
        )];
        for (under_way, rounds) in [1, 16].into_iter().zip(in_process) {
            let Costs { leader_ns, per_second } = Costs::of(rounds);
            lines.push(format!(
                "in one thread, {under_way:2} under way: {leader_ns:>6} ns of the leader a batch, \
                 {per_second:>9} commands/s by all three"
            ));
        }
        lines.push(String::new());
        for (setting, latencies) in &self.over_udp {
            let [p50, p99] = quantiles(latencies, [500, 990]);
            let name = name(*setting);
            lines.push(format!("{name:28} commit p50 {p50:>9} ns, p99 {p99:>9} ns"));
        }
        let [p50, p99] = quantiles(&self.round_trips, [500, 990]);
        lines.push(format!("{:28}  round p50 {p50:>9} ns, p99 {p99:>9} ns", "UDP echo, 64 bytes"));
        lines.push(format!("with loss the p99 is to be at most {} ns\n", self.loss_goal()));
        for (setting, rates) in &self.rates {
            let name = name(*setting);
            lines.push(format!("{name:28} {:>9} commands/s", median(rates)));
        }
        lines.push(String::new());
        lines.join("\n") + "\n"
    }

    /// The goal for the 99th percentile of the commit time with 1 % of the messages lost: the one
    /// without loss, plus two round trips and the delay before a repair.
    fn loss_goal(&self) -> u64 {
        let [_, (_, three), _] = &self.over_udp;
        quantiles(three, [990])[0] + 2 * median(&self.round_trips) + REPAIR_DELAY.0
    }
}

fn json_of(times: &[u64]) -> Value {
    let [p50, p99] = quantiles(times, [500, 990]);
    json!({ "p50": p50, "p99": p99 })
}

/// Medians over the rounds.
struct Costs {
    leader_ns: u64,
    per_second: u64,
}

impl Costs {
    fn of(rounds: &[Round]) -> Self {
        let leader: Vec<_> = rounds.iter().map(|round| nanos(round.leader)).collect();
        let per_second = |round: &Round| {
            let commands = u64::from(round.batches) * u64::from(BATCH);
            commands * 1_000_000_000 / round.whole.0.max(1)
        };
        let rates: Vec<_> = rounds.iter().map(per_second).collect();
        Self { leader_ns: median(&leader), per_second: median(&rates) }
    }
}

/// The name of a setting in the figures.
const fn key(setting: Setting) -> &'static str {
    match setting {
        Setting::Alone => "single_node",
        Setting::Three => "three_nodes",
        Setting::Lossy => "three_nodes_loss_1_percent",
    }
}

const fn name(setting: Setting) -> &'static str {
    match setting {
        Setting::Alone => "UDP, a node alone",
        Setting::Three => "UDP, three nodes",
        Setting::Lossy => "UDP, three nodes, 1 % lost",
    }
}
