//! `rialto bench flood`: measures what unwanted frames cost the node, and how they delay a broker's
//! orders.
//!
//! A broker enters orders over a veth pair. In turns, a generator floods either this pair or
//! another one, at whose end another DPDK port receives the frames and drops them. Both
//! measurements thus contain the CPU time of the generator, and that of its kernel for each
//! delivered frame, which a NIC would save. These would otherwise distort the result, because the
//! generator and the broker share a core. The ratio of both measurements shows only the effect of
//! the node's own work on the flood.
//!
//! The cost of each kind of frame is measured through a DPDK ring, without a kernel.
#![expect(clippy::float_arithmetic, reason = "ratios in the result")]

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rialto::counters::CounterReader;
use rialto_console::eprintln;
use rialto_lab::network::{NODE_ADDRESS, NODE_INTERFACE};
use rialto_runtime::quantile::median;
use serde_json::{Map, Value, json};

use super::client::Percentiles;
use super::flood_generator::FLOODING;
use super::flood_ring::Cost;
use super::inside::{END_MAX, Run};
use super::place::ORDER_ENTRY_PORT;
use super::{Cores, Medium, Place, cores, in_lab};
use crate::error::BenchError;
use crate::harness::Common;
use crate::harness::durability::Durability;
use crate::harness::figures::{Figure, Figures, float, micros};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::programs::{said, this};

/// Arguments of `rialto bench flood`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench flood\n  \
    rialto bench flood --json --rate 200000 --rounds 11\n\n\
    The flood consists of connection requests (from allowed hosts and from others), datagrams, \
    fragments, ARP requests and garbage, in turns. Broker and generator share a core; the baseline \
    contains the cost of that.")]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Common,
    /// Number of frames per second.
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1_000..=10_000_000))]
    rate: u64,
    /// Number of rounds, each with a baseline and a flood.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    rounds: u32,
    /// Number of orders in each baseline and in each flood.
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u32).range(100..=100_000))]
    samples: u32,
    /// Number of bursts of each kind of frame through the ring.
    #[arg(long, default_value_t = 20_000, value_parser = clap::value_parser!(u32).range(100..=10_000_000))]
    bursts: u32,
    /// The device of the DPDK port.
    #[arg(long, default_value = "net_af_packet0,iface=rialto0")]
    device: String,
    /// The core of the node, and the core of broker and generator.
    #[arg(long, value_name = "NODE,CLIENT", value_parser = cores, default_value = "0,1")]
    cores: Cores,
    /// When the node confirms an order. With `memory` its logs are in /dev/shm.
    #[arg(long, value_enum, default_value_t)]
    durability: Durability,
}

/// The brokers' end of the wire to the node, and both ends of the wire on which frames are only
/// dropped.
const NODE_WIRE: &str = "lab0";
const SINK_WIRE: &str = "flood0";
const SINK_INTERFACE: &str = "flood1";
const START_MAX: Duration = Duration::from_mins(1);
/// The stack's counters of dropped frames. Over `net_af_packet`, no fragments arrive, because the
/// kernel reassembles them.
const DROPS: [&str; 12] = [
    "malformed",
    "fragments",
    "not_ours",
    "denied",
    "impostors",
    "source_flood",
    "source_questions",
    "source_full",
    "syn_dropped",
    "half_open_gave_way",
    "half_open_expired",
    "datagrams_unwanted",
];

/// Times of an order in a round, with the flood on the other wire and on the node's wire.
struct Pair {
    baseline: Percentiles,
    flooded: Percentiles,
}

/// Runs the bench.
pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    let Some(scratch) = &args.options.inside else { return in_lab() };
    let options = &args.options;
    let args = &Args {
        rounds: options.at_most(args.rounds, 3),
        samples: options.at_most(args.samples, 500),
        bursts: options.at_most(args.bursts, 2_000),
        ..args.clone()
    };
    let Args { rounds, cores, .. } = *args;
    let host = Host::probe(&[cores.node, cores.client])?;
    let place = Place::in_lab(&args.device, cores, args.durability);
    let mut run = Run::new(&place, Medium::Dpdk, 2 * rounds, scratch, "flood")?;
    eprintln!("bench: frames through a ring");
    let costs = through_ring(args, &mut run)?;

    let mac = address_of(NODE_INTERFACE)?;
    // Made like the node's interface, with the same Ethernet address: the kernel has less work with
    // frames for its own address.
    let link = "type veth peer name";
    let link = format!("link add {SINK_INTERFACE} address {mac} {link} {SINK_WIRE} netns brokers");
    ip(&link)?;
    ip(&format!("link set {SINK_INTERFACE} up"))?;
    ip(&format!("-n brokers link set {SINK_WIRE} up"))?;
    let device = args.device.replace(NODE_INTERFACE, SINK_INTERFACE);
    let mut sink = this()?;
    sink.args(generator(args, &device, &mac, 0));
    let sink = run.children.start("sink", sink)?;
    run.children.await_line(sink, FLOODING, START_MAX)?;
    let node = run.start_node()?;
    let (mut pairs, mut sent) = (Vec::new(), 0);
    for round in 0..rounds {
        eprintln!("bench: round {} of {rounds}", round + 1);
        // Each run needs a new port, because a used port continues its user reference numbers.
        let port = 2 * round + 1;
        let (baseline, _) = orders_during(args, &mut run, SINK_WIRE, &mac, port)?;
        let (flooded, count) = orders_during(args, &mut run, NODE_WIRE, &mac, port + 1)?;
        sent += count;
        pairs.push(Pair { baseline, flooded });
    }
    run.children.close_input(sink);
    run.last_line(sink, END_MAX)?;
    let counters = counted(run.logs())?;
    run.stop(node)?;
    let json = json_of(&host, args, &costs, &pairs, sent, &counters);
    let text = table_of(args, &costs, &pairs, sent, &counters);
    Ok(Outcome::new(&host, json, text, &figures(&costs, &pairs)))
}

/// The figures for comparisons with other runs.
fn figures(costs: &[Cost], pairs: &[Pair]) -> Figures {
    let frames = costs
        .iter()
        .map(|cost| (format!("{}_ns", cost.kind), Figure::lower([float(cost.ns_per_frame)])));
    let p99 = pairs.iter().map(|pair| float(pair.flooded.p99) / float(pair.baseline.p99.max(1)));
    frames.chain([("p99_ratio".to_owned(), Figure::lower(p99))]).collect()
}

fn through_ring(args: &Args, run: &mut Run<'_>) -> Result<Vec<Cost>, BenchError> {
    let mut command = this()?;
    let (core, bursts) = (args.cores.node.to_string(), args.bursts.to_string());
    command.args(["flood-ring", "--core", &core, "--bursts", &bursts]);
    let ring = run.children.start("ring", command)?;
    let line = run.last_line(ring, START_MAX)?;
    serde_json::from_str(&line).map_err(|source| BenchError::Speech { line, source })
}

/// The arguments for a generator.
fn generator(args: &Args, device: &str, mac: &str, rate: u64) -> Vec<String> {
    let (address, port) = (NODE_ADDRESS, &ORDER_ENTRY_PORT.to_string());
    let (rate, core) = (rate.to_string(), args.cores.client.to_string());
    let words = [
        ["--device", device],
        ["--mac", mac],
        ["--address", address],
        ["--port", port],
        ["--rate", &rate],
        ["--core", &core],
    ];
    let words = ["flood-generator"].iter().chain(words.as_flattened());
    words.map(|&word| word.to_owned()).collect()
}

/// Measures a broker's orders while a generator floods `interface`. Also returns the number of
/// frames that it sent.
fn orders_during(
    args: &Args,
    run: &mut Run<'_>,
    interface: &str,
    mac: &str,
    session: u32,
) -> Result<(Percentiles, u64), BenchError> {
    let device = format!("net_af_packet0,iface={interface}");
    let command = generator(args, &device, mac, args.rate);
    let generator = run.start_beyond(&format!("generator-{session}"), &command)?;
    run.children.await_line(generator, FLOODING, START_MAX)?;
    let measured = run.run_client(
        session..=session,
        super::Sampling { rounds: 1, samples: args.samples },
        &[],
    )?;
    run.children.close_input(generator);
    let said = run.last_line(generator, END_MAX)?;
    let sent = said.parse().map_err(|_| BenchError::Answer(said))?;
    let order = measured.rounds.first().map_or_default(|round| round.order);
    Ok((order, sent))
}

/// Runs `ip` with these arguments.
fn ip(words: &str) -> Result<(), BenchError> {
    let mut command = Command::new("ip");
    command.args(words.split(' '));
    said(&mut command).map(drop)
}

/// The Ethernet address of an interface in this network namespace.
fn address_of(interface: &str) -> Result<String, BenchError> {
    let mut command = Command::new("ip");
    command.args(["-oneline", "link", "show", interface]);
    let line = said(&mut command)?;
    let mut words = line.split_whitespace().skip_while(|word| *word != "link/ether");
    words.nth(1).map(str::to_owned).ok_or(BenchError::Answer(line.clone()))
}

/// Frames that the stack dropped, by reason.
fn counted(logs: &Path) -> Result<Vec<(&'static str, u64)>, BenchError> {
    let reader = CounterReader::open(logs)?;
    let all: Vec<_> = reader.counters().collect();
    let count = |name: &str| {
        let name = format!("order_entry.stack.{name}");
        all.iter().find(|(known, _)| *known == name).map_or(0, |&(_, value)| value)
    };
    Ok(DROPS.iter().map(|&name| (name, count(name))).collect())
}

fn json_of(
    host: &Host,
    args: &Args,
    costs: &[Cost],
    pairs: &[Pair],
    sent: u64,
    counters: &[(&str, u64)],
) -> Value {
    let mut host = json!(host);
    host["durability"] = json!(args.durability);
    host["device"] = json!(args.device);
    let counters: Map<_, _> =
        counters.iter().map(|&(name, value)| (name.to_owned(), value.into())).collect();
    let kinds: Map<_, _> = costs.iter().map(|cost| (cost.kind.clone(), json!(cost))).collect();
    let us = |of: &dyn Fn(&Pair) -> u64| {
        json!(micros(median(&pairs.iter().map(of).collect::<Vec<_>>())))
    };
    json!({
        "host": host,
        "frames_per_s": args.rate,
        "frames_sent": sent,
        "rounds": args.rounds,
        "samples": args.samples,
        "p50_ratio": ratio(pairs, |times| times.p50),
        "p99_ratio": ratio(pairs, |times| times.p99),
        "baseline": {
            "p50_us": us(&|pair| pair.baseline.p50),
            "p99_us": us(&|pair| pair.baseline.p99),
        },
        "flooded": {
            "p50_us": us(&|pair| pair.flooded.p50),
            "p99_us": us(&|pair| pair.flooded.p99),
        },
        "dropped": counters,
        "ring": {
            "kinds": kinds,
            "ns_per_dropped_frame": costs.iter().map(|cost| cost.ns_per_frame).max(),
            "served_in_every_burst": costs.iter().all(|cost| cost.served == cost.bursts),
        },
    })
}

fn table_of(
    args: &Args,
    costs: &[Cost],
    pairs: &[Pair],
    sent: u64,
    counters: &[(&str, u64)],
) -> String {
    let mut lines =
        vec![format!("{:<18} {:>12} {:>20}", "through net_ring", "ns per frame", "bursts served")];
    for Cost { kind, ns_per_frame, bursts, served, .. } in costs {
        let served = format!("{served} of {bursts}");
        lines.push(format!("{kind:<18} {ns_per_frame:>12} {served:>20}"));
    }
    let [base50, base99, flood50, flood99] = [
        |pair: &Pair| pair.baseline.p50,
        |pair: &Pair| pair.baseline.p99,
        |pair: &Pair| pair.flooded.p50,
        |pair: &Pair| pair.flooded.p99,
    ]
    .map(|of| micros(median(&pairs.iter().map(of).collect::<Vec<_>>())));
    let [ratio50, ratio99] = [ratio(pairs, |times| times.p50), ratio(pairs, |times| times.p99)];
    lines.push(format!(
        "\nover {}, {} frames per second, {sent} frames in {} rounds of {} orders\n\
         {:<18} {:>12} {:>12}\n{:<18} {base50:>12.1} {base99:>12.1}\n{:<18} {flood50:>12.1} \
         {flood99:>12.1}\n{:<18} {ratio50:>12.2} {ratio99:>12.2}\n",
        args.device,
        args.rate,
        args.rounds,
        args.samples,
        "order to Accepted",
        "p50 us",
        "p99 us",
        "baseline",
        "flood",
        "ratio"
    ));
    for (name, value) in counters {
        lines.push(format!("{name:<18} {value:>12}"));
    }
    lines.join("\n") + "\n"
}

/// The median of the rounds' ratios, with two decimals.
fn ratio(pairs: &[Pair], of: impl Fn(&Percentiles) -> u64) -> f64 {
    let hundredths = |pair: &Pair| of(&pair.flooded) * 100 / of(&pair.baseline).max(1);
    let median = median(&pairs.iter().map(hundredths).collect::<Vec<_>>());
    f64::from(u32::try_from(median).unwrap_or(u32::MAX)) / 100.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ratio_is_the_median_of_the_rounds() {
        let times = |p50, p99| Percentiles { p50, p99 };
        let pair = |base, flood| Pair { baseline: times(1, base), flooded: times(2, flood) };
        let pairs = [pair(100, 900), pair(100, 150), pair(200, 220)];
        assert_eq!(
            (ratio(&pairs, |times| times.p99), ratio(&pairs, |times| times.p50)),
            (1.5, 2.0)
        );
    }
}
