//! `rialto bench sessions`: measures what an order costs the gateway, and how long its acceptance
//! takes, with more and more sessions that are logged in.
//!
//! The sessions enter orders in turns, so that the session of an order is in no cache. Each round
//! also measures echoes over as many connections, up to [`ECHOES_MAX`], and orders that are each
//! sent directly after a burst of another session. Races of two sessions come last.
#![expect(clippy::float_arithmetic, reason = "ratios in the result")]

use rialto_console::eprintln;
use rialto_lab::network;
use serde_json::{Map, Value, json};

use super::breakdown::gateway;
use super::inside::{ECHOES_MAX, Run};
use super::races::{RACE, Races};
use super::report::Backend;
use super::{Cores, Medium, Place, Sampling, cores, in_lab};
use crate::error::BenchError;
use crate::harness::Common;
use crate::harness::durability::Durability;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;

/// Arguments of `rialto bench sessions`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench sessions\n  \
    rialto bench sessions --json --sessions 1,1000 --backend kernel\n  \
    rialto bench sessions --sessions 1,1000 --rounds 1 --samples 100 --backend memif\n\n\
    cpu_ns_per_order is the time of the gateway's own steps (receive, parse, emit, send). It comes \
    from a separate run. The node spins, so this time is CPU time. Over a veth \
    pair, `send` includes the work of the client's kernel with the frame, on the node's core. \
    \"logins ms\" is the time until all sessions are logged in, if all request it at once. \
    \"beside a greedy one\" is head-of-line blocking: the latency of an order sent directly after \
    256 orders of another session; \"burst us\" is the time until these are answered. The client has a socket \
    for each session and for up to 1,000 echoes, so 10,000 sessions need `ulimit -n 12000`.")]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Common,
    /// Number of sessions that are logged in, for each of the measurements.
    #[arg(long, value_delimiter = ',', default_values_t = [1, 1_000, 10_000],
        value_parser = clap::value_parser!(u32).range(1..=16_000))]
    sessions: Vec<u32>,
    /// Number of rounds of each measurement. Each measures echoes first, then orders.
    #[arg(long, default_value_t = 11, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    rounds: u32,
    /// Number of echoes and of orders in a round.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(100..=100_000))]
    samples: u32,
    /// How the client is connected: over a veth pair (dpdk or kernel), or over shared memory
    /// (memif). With memif, the node's core does no work for the client's kernel. But the memif
    /// client polls all connections at each step, so its orders are slow, and 10,000 sessions are
    /// too many.
    #[arg(long, value_enum, default_value = Medium::ALL[0].name())]
    backend: Medium,
    /// The device of the DPDK port.
    #[arg(long, default_value = "net_af_packet0,iface=rialto0,framecnt=8192")]
    device: String,
    /// The cores of the node and of the client.
    #[arg(long, value_name = "NODE,CLIENT", value_parser = cores, default_value = "0,1")]
    cores: Cores,
    /// When the node confirms an order. With `memory` its logs are in /dev/shm.
    #[arg(long, value_enum, default_value_t)]
    durability: Durability,
}

/// The results for one number of sessions.
struct Measurement {
    sessions: u32,
    cpu_ns_per_order: Option<u64>,
    login_ns: u64,
    times: Backend,
    races: Option<Races>,
}

/// Runs the bench.
pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    let Some(scratch) = &args.options.inside else { return in_lab() };
    let Args { options, sessions, rounds, samples, backend, device, cores, durability } =
        args.clone();
    let sampling =
        Sampling { rounds: options.at_most(rounds, 3), samples: options.at_most(samples, 300) };
    let most = options.at_most(u32::MAX, 1_000);
    let host = Host::probe(&[cores.node, cores.client])?;
    let place = Place::in_lab(&device, cores, durability);
    let kernel = backend == Medium::Kernel;
    if kernel {
        network::give_address()?;
    }
    let mut sessions: Vec<_> = sessions.into_iter().map(|sessions| sessions.min(most)).collect();
    sessions.dedup();
    let mut all = Vec::new();
    for sessions in sessions {
        eprintln!("bench: {sessions} sessions");
        let run = |kind: &str| {
            Run::new(&place, backend, sessions, scratch, &format!("{sessions}-{kind}"))
        };
        let measured = run("figures")?.measure(sampling, &["--greedy"])?;
        let steps = run("breakdown")?.breakdown()?;
        let cpu_ns_per_order = steps.as_ref().map(gateway);
        let times = Backend::new(backend.name(), None, &measured, steps);
        let login_ns = measured.login_ns;
        all.push(Measurement {
            sessions,
            cpu_ns_per_order,
            login_ns,
            times,
            races: measured.races,
        });
    }
    if kernel {
        network::take_address()?;
    }
    let json = json_of(&host, args, sampling, &all);
    let figures = all.iter().flat_map(|of| of.times.figures(of.sessions.to_string())).collect();
    let outcome = Outcome::new(&host, json, table_of(args, sampling, &all), &figures);
    let named = all.iter().flat_map(|of| of.times.distributions(of.sessions.to_string()));
    Ok(outcome.with(named.collect()))
}

/// The cost of an order with this number of sessions, divided by its cost with the first number.
fn cpu_ratio(figures: &Measurement, first: &Measurement) -> Option<f64> {
    let cost =
        |figures: &Measurement| figures.cpu_ns_per_order.and_then(|ns| u32::try_from(ns).ok());
    let ratio = f64::from(cost(figures)?) / f64::from(cost(first)?.max(1));
    Some((ratio * 100.0).round() / 100.0)
}

fn json_of(host: &Host, args: &Args, sampling: Sampling, all: &[Measurement]) -> Value {
    let Sampling { rounds, samples } = sampling;
    let mut object = Map::new();
    for figures in all {
        let mut entry = json!(figures.times);
        entry["cpu_ns_per_order"] = json!(figures.cpu_ns_per_order);
        entry["login_ms"] = json!(figures.login_ns / 1_000_000);
        entry["overtaking"] = json!(figures.races);
        entry["cpu_ratio"] = json!(cpu_ratio(figures, &all[0]));
        entry["echoed_connections"] = json!(figures.sessions.min(ECHOES_MAX.into()));
        object.insert(figures.sessions.to_string(), entry);
    }
    let mut host = json!(host);
    host["durability"] = json!(args.durability);
    host["backend"] = json!(args.backend.name());
    host["race"] = json!(RACE);
    host["rounds"] = json!(rounds);
    host["samples"] = json!(samples);
    object.insert("host".to_owned(), host);
    Value::Object(object)
}

fn table_of(args: &Args, sampling: Sampling, all: &[Measurement]) -> String {
    let mut lines = vec![format!(
        "{} over {}; durability {}; {} rounds of {}\n",
        args.backend.name(),
        args.device,
        args.durability,
        sampling.rounds,
        sampling.samples
    )];
    lines.push(format!(
        "{:>8} {:>20} {:>20} {:>15} {:>20} {:>15} {:>9} {:>12} {:>6} {:>9}",
        "sessions",
        "echo p50 / p99 us",
        "order p50 / p99 us",
        "ratio p50 / p99",
        "beside a greedy one",
        "its ratios",
        "burst us",
        "CPU ns/order",
        "ratio",
        "logins ms"
    ));
    for figures in all {
        let [echo, order, ratios] = figures.times.columns();
        let [beside, beside_ratios, burst] = figures.times.greedy_columns();
        let or_none = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
        lines.push(format!(
            "{:>8} {echo:>20} {order:>20} {ratios:>15} {beside:>20} {beside_ratios:>15} \
             {burst:>9} {:>12} {:>6} {:>9}",
            figures.sessions,
            or_none(figures.cpu_ns_per_order.map(|ns| ns.to_string())),
            or_none(cpu_ratio(figures, &all[0]).map(|ratio| format!("{ratio:.2}"))),
            figures.login_ns / 1_000_000
        ));
    }
    lines.push(format!("\nThe race: {RACE}"));
    lines
        .push("sessions   node   orders that overtook an earlier one   lead that wins 99 %".into());
    for (sessions, races) in all.iter().filter_map(|it| Some((it.sessions, it.races?))) {
        for (node, races) in [("idle", races.idle), ("loaded", races.loaded)] {
            let lead = races.lead_us.map_or_else(|| "over 1 ms".into(), |us| format!("{us} us"));
            lines.push(format!(
                "{sessions:>8} {node:>6} {:>35.1} % {lead:>21}",
                races.share * 100.0
            ));
        }
    }
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cost_is_compared_with_that_of_the_first_number_of_sessions() {
        let measured = super::super::client::Measured {
            login_ns: 0,
            rounds: Vec::new(),
            from_due: Vec::new(),
            races: None,
        };
        let figures = |sessions, cpu_ns_per_order| Measurement {
            sessions,
            cpu_ns_per_order,
            login_ns: 0,
            races: None,
            times: Backend::new("dpdk", None, &measured, None),
        };
        let [one, many] = [figures(1, Some(2_000)), figures(1_000, Some(3_001))];
        assert_eq!(cpu_ratio(&many, &one), Some(1.5));
        assert_eq!(cpu_ratio(&figures(1_000, None), &one), None);
    }
}
