//! `rialto bench rate`: sends orders over the wire on a fixed schedule, at higher and higher rates,
//! while a subscriber receives the feed. It measures which rates the node sustains, and the time
//! until acceptance at each rate.
//!
//! The highest sustained rate is then repeated for a longer time.
#![expect(clippy::float_arithmetic, reason = "times in the result")]

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rialto_console::eprintln;
use serde_json::{Value, json};

use super::hosts::Hosts;
use super::inside::Run;
use super::place::Place;
use super::report::Backend;
use super::step::Step;
use super::{Cores, Medium, Sampling, cores};
use crate::error::BenchError;
use crate::harness::Common;
use crate::harness::durability::Durability;
use crate::harness::figures::{Figure, Figures, float};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::plot::{self, Point};

/// Arguments of `rialto bench rate`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench rate\n  \
    rialto bench rate --json --seconds 60 --plot rate.svg\n  \
    rialto bench rate --backend kernel --rates 50000,100000\n  \
    rialto bench rate --backend memif --rates 200000,400000,600000,800000\n  \
    rialto bench rate --remote 'ssh broker rialto' --address 10.9.0.1 --remote-address 10.9.0.2 \
    --card 0000:03:00.0 --report rate.json\n\n\
    The time of an order begins when it is due, not when it is sent. The brokers and the feed's \
    subscriber share one core, also for their kernel's work; with only two cores, they are often \
    the limit. client_cpu_percent is the share of its core that the brokers' process gets. \
    client_busy_percent (busy) is the share of time in which it sends or receives. If that is near \
    100, the brokers are the limit, not the node.")]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Common,
    /// Orders per second of all sessions together, for each step of the sweep.
    #[arg(long, value_delimiter = ',', default_values_t = RATES,
        value_parser = clap::value_parser!(u64).range(100..=10_000_000))]
    rates: Vec<u64>,
    /// Duration of each step in seconds.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    step_seconds: u64,
    /// Duration in seconds for which the highest sustained rate is repeated; 0 = do not repeat it.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(0..=3_600))]
    seconds: u64,
    /// Number of sessions, an even number. In each pair, one buys what the other sells.
    #[arg(long, default_value_t = 8, value_parser = even)]
    sessions: u32,
    /// Number of orders in a TCP segment.
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=16))]
    batch: u32,
    /// How the brokers are connected: over a veth pair (dpdk or kernel), or over shared memory
    /// between two DPDK ports (memif). With memif, there is no subscriber of the feed.
    #[arg(long, value_enum, default_value = Medium::ALL[0].name(), conflicts_with = "remote")]
    backend: Medium,
    /// The device of the DPDK port.
    #[arg(
        long,
        default_value = "net_af_packet0,iface=rialto0,framecnt=4096",
        conflicts_with = "remote"
    )]
    device: String,
    /// The cores of the node and of the brokers.
    #[arg(long, value_name = "NODE,BROKERS", value_parser = cores, default_value = "0,1")]
    cores: Cores,
    /// When the node confirms an order. With `memory` its logs are in /dev/shm.
    #[arg(long, value_enum, default_value_t)]
    durability: Durability,
    /// Plot the sweep into this SVG file.
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,
    #[command(flatten)]
    hosts: Hosts,
}

const RATES: [u64; 8] = [10_000, 25_000, 50_000, 100_000, 150_000, 200_000, 250_000, 300_000];
/// Rounds of the echo, and samples in each.
const ECHOES: Sampling = Sampling { rounds: 3, samples: 200 };
const TIMEOUT: Duration = Duration::from_mins(1);

/// The way from the brokers to the node, with its floor: an echo, and single orders beside it.
struct Route<'a> {
    backend: &'static str,
    device: &'a str,
    echo: Backend,
}

fn even(text: &str) -> Result<u32, String> {
    let number = text.parse().ok().filter(|number: &u32| (2..=256).contains(number));
    number.filter(|number| number % 2 == 0).ok_or_else(|| "an even number from 2 to 256".to_owned())
}

/// Runs the bench.
pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    let Args { options, hosts, backend, device, cores, .. } = args;
    let in_lab = Place::in_lab(device, *cores, args.durability);
    hosts.run(options, &in_lab, &[*backend], |place, backends, scratch| {
        place.with_address(backends[0], || sweep(args, place, backends[0], scratch))
    })
}

/// Measures the echo, and then all rates.
fn sweep(
    args: &Args,
    place: &Place,
    backend: Medium,
    scratch: &Path,
) -> Result<Outcome, BenchError> {
    let Args { ref options, sessions, step_seconds, seconds, .. } = *args;
    let host = place.host()?;
    let measured = Run::new(place, backend, 1, scratch, "echo")?.measure(ECHOES, &[])?;
    let echo = Backend::new(backend.name(), None, &measured, None);
    let route = Route { backend: backend.name(), device: place.device_name(backend), echo };
    let step = |rate, seconds, name: &str| {
        eprintln!("bench: {rate} orders per second for {seconds} s");
        let mut run = Run::new(place, backend, sessions, scratch, name)?;
        measure(args, &mut run, rate, seconds)
    };
    let mut sweep = Vec::new();
    // A quick run has every second rate.
    let rates = args.rates.iter().step_by(options.at_least(1, 2));
    for &rate in rates {
        sweep.push(step(rate, options.at_most(step_seconds, 1), &rate.to_string())?);
    }
    let longer = longest(&sweep, options.at_most(seconds, 3), step)?;
    if let Some(path) = &args.plot {
        let points: Vec<_> = sweep.iter().map(point).collect();
        let title = format!("order to Accepted over {}, {}", route.backend, route.device);
        let text = plot::rates(&points, &title, &host.line());
        fs::write(path, text).map_err(BenchError::file(path))?;
    }
    let json = json_of(&host, args, &route, &sweep, &longer);
    let text = table_of(args, &route, &sweep, &longer);
    let outcome = Outcome::new(&host, json, text, &figures(&sweep, &longer));
    let distribution = |step: Step| (format!("{}_per_s", step.rate), step.outcome.times);
    // The longer steps repeat rates of the sweep.
    Ok(outcome.with(sweep.into_iter().map(distribution).collect()))
}

/// Repeats sustained rates of the sweep for `seconds`, from the highest down, because a rate that
/// was sustained for a short time may not be for a longer one.
fn longest(
    sweep: &[Step],
    seconds: u64,
    step: impl Fn(u64, u64, &str) -> Result<Step, BenchError>,
) -> Result<Vec<Step>, BenchError> {
    let sustained = sweep.iter().filter(|step| step.is_sustained()).map(|step| step.rate);
    let mut candidates: Vec<_> = sustained.collect();
    candidates.sort_unstable();
    let mut longer = Vec::new();
    for rate in candidates.into_iter().rev().filter(|_| seconds > 0) {
        let last = step(rate, seconds, &format!("{rate}-longer"))?;
        let is_sustained = last.is_sustained();
        longer.push(last);
        if is_sustained {
            break;
        }
    }
    Ok(longer)
}

/// The figures for comparisons with other runs. Each rate is measured once.
fn figures(sweep: &[Step], longer: &[Step]) -> Figures {
    let times = sweep.iter().flat_map(|step| {
        let time = |name, quantile| {
            let micros = float(step.outcome.times.at(quantile)) / 1e3;
            (format!("{}_per_s.{name}_us", step.rate), Figure::lower([micros]))
        };
        [time("p50", 0.5), time("p99", 0.99)]
    });
    let best = sustained(sweep, longer).map(|step| float(step.outcome.per_second()));
    let best = best.map(|rate| ("sustained_per_s".to_owned(), Figure::higher([rate])));
    times.chain(best).collect()
}

fn point(step: &Step) -> Point {
    let [p50_ns, p99_ns] = [0.5, 0.99].map(|quantile| step.outcome.times.at(quantile));
    Point { rate: step.rate, p50_ns, p99_ns }
}

/// Runs a node, the brokers and a subscriber of the feed, for one rate.
fn measure(args: &Args, run: &mut Run<'_>, rate: u64, seconds: u64) -> Result<Step, BenchError> {
    let node = run.start_node()?;
    let feed = run.subscribe()?;
    let numbers = [
        ("--sessions", args.sessions.into()),
        ("--rate", rate),
        ("--seconds", seconds),
        ("--batch", args.batch.into()),
    ];
    let options = numbers.iter().flat_map(|(name, value)| [(*name).to_owned(), value.to_string()]);
    let limit = TIMEOUT + Duration::from_secs(3 * seconds);
    let outcome = run.client("rate-client", options.collect(), limit)?;
    let feed = feed.map(|feed| run.heard(feed)).transpose()?;
    run.stop(node)?;
    Ok(Step { rate, seconds, outcome, feed })
}

/// The step with the highest sustained rate. Longer steps are preferred to those of the sweep.
fn sustained<'a>(sweep: &'a [Step], longer: &'a [Step]) -> Option<&'a Step> {
    let longer = longer.iter().filter(|step| step.is_sustained());
    let sweep = sweep.iter().filter(|step| step.is_sustained());
    longer.max_by_key(|step| step.rate).or_else(|| sweep.max_by_key(|step| step.rate))
}

fn json_of(host: &Host, args: &Args, route: &Route<'_>, sweep: &[Step], longer: &[Step]) -> Value {
    let best = sustained(sweep, longer);
    let table: Vec<_> = sweep.iter().chain(longer).map(Step::json).collect();
    let mut host = json!(host);
    host["durability"] = json!(args.durability);
    host["backend"] = json!(route.backend);
    host["device"] = json!(route.device);
    json!({
        "host": host,
        "sessions": args.sessions,
        "orders_per_segment": args.batch,
        "sustained_per_s": best.map(|step| step.outcome.per_second()),
        "sustained_seconds": best.map(|step| step.seconds),
        "lost": best.map(Step::lost),
        "feed_gaps": best.and_then(|step| step.feed).map(|feed| feed.gaps),
        "client_cpu_percent": best.map(Step::client_cpu_percent),
        "client_busy_percent": best.map(Step::client_busy_percent),
        "latency": table,
        "one_at_a_time": route.echo,
    })
}

fn table_of(args: &Args, route: &Route<'_>, sweep: &[Step], longer: &[Step]) -> String {
    let [echo, order, _] = route.echo.columns();
    let mut lines = vec![format!(
        "{} over {}; durability {}; {} sessions, {} orders per segment\n\
         one at a time, p50 / p99 us: echo {echo}, order {order}\n",
        route.backend, route.device, args.durability, args.sessions, args.batch
    )];
    lines.extend(Step::table(sweep.iter().chain(longer)));
    lines.push(match sustained(sweep, longer) {
        Some(step) => format!(
            "\nsustained: {} orders per second for {} s, all accepted, {}",
            step.outcome.per_second(),
            step.seconds,
            if step.feed.is_some() { "no feed gap" } else { "no subscriber of the feed" }
        ),
        None => "\nsustained: none of these rates".to_owned(),
    });
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::super::brokers::Traded;
    use super::super::step::Feed;
    use super::*;

    fn step(rate: u64, accepted: u64, elapsed_ns: u64, feed_gaps: u64) -> Step {
        let outcome = Traded { entered: rate, accepted, elapsed_ns, ..Traded::default() };
        Step { rate, seconds: 1, outcome, feed: Some(Feed { gaps: feed_gaps, messages: 0 }) }
    }

    #[test]
    fn a_rate_is_sustained_if_all_orders_are_accepted_in_time_without_a_feed_gap() {
        assert!(step(1_000, 1_000, 1_000_000_000, 0).is_sustained());
        assert!(!step(1_000, 999, 1_000_000_000, 0).is_sustained());
        assert!(!step(1_000, 1_000, 1_200_000_000, 0).is_sustained());
        assert!(!step(1_000, 1_000, 1_000_000_000, 1).is_sustained());
    }

    #[test]
    fn a_longer_step_is_preferred_to_the_sweep() {
        let sweep = [step(1_000, 1_000, 1_000_000_000, 0), step(3_000, 3_000, 1_000_000_000, 0)];
        let longer = [step(3_000, 2_000, 1_000_000_000, 0), step(1_000, 1_000, 1_000_000_000, 0)];
        assert_eq!(sustained(&sweep, &longer).unwrap().rate, 1_000);
        assert_eq!(sustained(&sweep, &[]).unwrap().rate, 3_000);
        assert!(sustained(&[], &[]).is_none());
    }

    #[test]
    fn sessions_come_in_pairs() {
        assert_eq!(even("8"), Ok(8));
        assert!(even("3").is_err() && even("0").is_err() && even("x").is_err());
    }
}
