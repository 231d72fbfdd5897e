//! `rialto bench rate`: sends orders over the wire on a fixed schedule, at higher and higher rates,
//! while a subscriber receives the feed. It measures which rates the node sustains, and the time
//! until acceptance at each rate.
//!
//! A rate is sustained if every order is accepted, the last acceptance is not late, and the feed
//! has no gap. The highest sustained rate is then repeated for a longer time.
#![expect(clippy::float_arithmetic, reason = "times in the result")]

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use rialto_lab::network::{self, BROKERS_ADDRESS, ProcessId};
use serde_json::{Value, json};

use super::inside::{LISTEN, Run, client_device};
use super::rate_client::Traded;
use super::{Cores, Link, Place, cores, in_lab};
use crate::error::BenchError;
use crate::harness::Common;
use crate::harness::figures::{Figure, Figures, float, micros};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::plot::{self, Point};

/// Arguments of `rialto bench rate`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench rate\n  \
    rialto bench rate --json --seconds 60 --plot rate.svg\n  \
    rialto bench rate --backend kernel --rates 50000,100000\n  \
    rialto bench rate --backend memif --rates 200000,400000,600000,800000\n\n\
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
    #[arg(long, value_enum, default_value = Link::ALL[0].name())]
    backend: Link,
    /// The device of the DPDK port.
    #[arg(long, default_value = "net_af_packet0,iface=rialto0,framecnt=4096")]
    device: String,
    /// The cores of the node and of the brokers.
    #[arg(long, value_name = "NODE,BROKERS", value_parser = cores, default_value = "0,1")]
    cores: Cores,
    /// Plot the sweep into this SVG file.
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,
}

const RATES: [u64; 8] = [10_000, 25_000, 50_000, 100_000, 150_000, 200_000, 250_000, 300_000];
/// The achieved rate may be lower by a hundredth, because the last answers arrive after the
/// schedule ends.
const LATE_DIVISOR: u64 = 100;
/// Time for the feed's last datagrams to arrive.
const SETTLE: Duration = Duration::from_millis(200);
const PATIENCE: Duration = Duration::from_mins(1);
const GROUP: &str = "239.9.9.9:9100";

fn even(text: &str) -> Result<u32, String> {
    let number = text.parse().ok().filter(|number: &u32| (2..=256).contains(number));
    number.filter(|number| number % 2 == 0).ok_or_else(|| "an even number from 2 to 256".to_owned())
}

/// The results for one rate.
#[derive(Clone, Debug)]
struct Step {
    rate: u64,
    seconds: u64,
    outcome: Traded,
    /// None if there is no subscriber.
    feed: Option<Feed>,
}

/// What the subscriber received of the feed.
#[derive(Clone, Copy, Debug)]
struct Feed {
    gaps: u64,
    messages: u64,
}

impl Step {
    fn lost(&self) -> u64 {
        self.outcome.entered - self.outcome.accepted - self.outcome.refused
    }

    fn achieved_per_s(&self) -> u64 {
        let elapsed = u128::from(self.outcome.elapsed_ns.max(1));
        let per_s = u128::from(self.outcome.accepted) * 1_000_000_000 / elapsed;
        u64::try_from(per_s).unwrap_or(u64::MAX)
    }

    fn is_sustained(&self) -> bool {
        let asked = self.rate - self.rate / LATE_DIVISOR;
        let refused = self.outcome.refused;
        self.lost() == 0 && refused == 0 && self.feed_gaps() == 0 && self.achieved_per_s() >= asked
    }

    fn feed_gaps(&self) -> u64 {
        self.feed.map_or(0, |feed| feed.gaps)
    }

    /// If this is near 100, the client limits the rate; otherwise the node does.
    fn client_busy_percent(&self) -> u64 {
        self.outcome.busy_ns * 100 / self.outcome.elapsed_ns.max(1)
    }

    fn client_cpu_percent(&self) -> u64 {
        self.outcome.cpu_ns * 100 / self.outcome.elapsed_ns.max(1)
    }

    fn json(&self) -> Value {
        let Traded { entered, accepted, refused, .. } = self.outcome;
        let us = |nanos: u64| json!(micros(nanos));
        json!({
            "rate": self.rate,
            "seconds": self.seconds,
            "sustained": self.is_sustained(),
            "achieved_per_s": self.achieved_per_s(),
            "entered": entered,
            "accepted": accepted,
            "refused": refused,
            "lost": self.lost(),
            "feed_messages": self.feed.map(|feed| feed.messages),
            "feed_gaps": self.feed.map(|feed| feed.gaps),
            "p50_us": us(self.outcome.times.at(0.5)),
            "p90_us": us(self.outcome.times.at(0.9)),
            "p99_us": us(self.outcome.times.at(0.99)),
            "p999_us": us(self.outcome.times.at(0.999)),
            "max_us": us(self.outcome.times.max()),
            "client_cpu_percent": self.client_cpu_percent(),
            "client_busy_percent": self.client_busy_percent(),
        })
    }
}

/// Runs the bench.
pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    let Some(scratch) = &args.options.inside else { return in_lab() };
    let Args { ref options, backend, cores, sessions, step_seconds, seconds, .. } = *args;
    let host = Host::look(&[cores.node, cores.client])?;
    let place = Place { device: args.device.clone(), hugepages: false, cores };
    let kernel = backend == Link::Kernel;
    if kernel {
        network::give_address()?;
    }
    let step = |rate, seconds, name: &str| {
        eprintln!("bench: {rate} orders per second for {seconds} s");
        let mut run = Run::new(&place, backend, sessions, scratch, name)?;
        measure(args, &mut run, rate, seconds)
    };
    let mut sweep = Vec::new();
    // A quick run has every second rate.
    let rates = args.rates.iter().step_by(options.at_least(1, 2));
    for &rate in rates {
        sweep.push(step(rate, options.at_most(step_seconds, 1), &rate.to_string())?);
    }
    let longer = longest(&sweep, options.at_most(seconds, 3), step)?;
    if kernel {
        network::take_address()?;
    }
    if let Some(path) = &args.plot {
        let points: Vec<_> = sweep.iter().map(point).collect();
        let title = format!("order to Accepted over {}, {}", backend.name(), device(args));
        let text = plot::rates(&points, &title, &host.line());
        fs::write(path, text).map_err(BenchError::file(path))?;
    }
    let json = json_of(&host, args, &sweep, &longer);
    let text = table_of(args, &sweep, &longer);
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
    let best = sustained(sweep, longer).map(|step| float(step.achieved_per_s()));
    let best = best.map(|rate| ("sustained_per_s".to_owned(), Figure::higher([rate])));
    times.chain(best).collect()
}

/// The device of the node's port.
fn device(args: &Args) -> &str {
    if client_device(args.backend).is_some() {
        "net_memif"
    } else if args.backend == Link::Kernel {
        "rialto0"
    } else {
        &args.device
    }
}

fn point(step: &Step) -> Point {
    let [p50_ns, p99_ns] = [0.5, 0.99].map(|quantile| step.outcome.times.at(quantile));
    Point { rate: step.rate, p50_ns, p99_ns }
}

/// Runs a node, the brokers and a subscriber of the feed, for one rate.
fn measure(args: &Args, run: &mut Run<'_>, rate: u64, seconds: u64) -> Result<Step, BenchError> {
    let node = run.start_node()?;
    // Without a kernel between them, nobody can subscribe to the feed.
    let is_over_memory = client_device(args.backend).is_some();
    let feed = if is_over_memory { None } else { Some(subscribe(run)?) };
    let secrets = run.secrets().display().to_string();
    let numbers = [
        ("--sessions", args.sessions.to_string()),
        ("--rate", rate.to_string()),
        ("--seconds", seconds.to_string()),
        ("--batch", args.batch.to_string()),
        ("--core", args.cores.client.to_string()),
    ];
    let mut trade = words(&["rate-client", "--connect", LISTEN, "--secrets", &secrets]);
    if let Some(device) = client_device(args.backend) {
        trade.extend(words(&["--device", &device, "--address", BROKERS_ADDRESS]));
    }
    trade.extend(numbers.into_iter().flat_map(|(name, value)| [name.to_owned(), value]));
    let brokers = run.start_beyond("brokers", &trade)?;
    let limit = PATIENCE + Duration::from_secs(3 * seconds);
    let line = run.result_of(brokers, limit)?;
    let outcome = serde_json::from_str(&line)
        .map_err(|source| BenchError::Speech { line: line.clone(), source })?;
    let feed = feed.map(|feed| heard(run, feed)).transpose()?;
    run.stop(node)?;
    Ok(Step { rate, seconds, outcome, feed })
}

fn words(line: &[&str]) -> Vec<String> {
    line.iter().map(|&word| word.to_owned()).collect()
}

fn subscribe(run: &mut Run<'_>) -> Result<ProcessId, BenchError> {
    let subscribe = ["feed", "--group", GROUP, "--interface", BROKERS_ADDRESS, "--quiet", "--json"];
    let mut command = network::rialto_beyond_the_wire()?;
    command.args(subscribe);
    let feed = run.children.start("feed", command)?;
    run.children.await_line(feed, "joined", PATIENCE)?;
    Ok(feed)
}

/// Ends the subscriber, and returns what it received.
fn heard(run: &mut Run<'_>, feed: ProcessId) -> Result<Feed, BenchError> {
    std::thread::sleep(SETTLE);
    run.children.terminate(feed)?;
    let line = run.last_line(feed, PATIENCE)?;
    let seen: Value = serde_json::from_str(&line)
        .map_err(|source| BenchError::Speech { line: line.clone(), source })?;
    let count = |key: &str| seen[key].as_u64().unwrap_or(u64::MAX);
    Ok(Feed { gaps: count("feed_gaps"), messages: count("feed_messages") })
}

/// The step with the highest sustained rate. Longer steps are preferred to those of the sweep.
fn sustained<'a>(sweep: &'a [Step], longer: &'a [Step]) -> Option<&'a Step> {
    let longer = longer.iter().filter(|step| step.is_sustained());
    let sweep = sweep.iter().filter(|step| step.is_sustained());
    longer.max_by_key(|step| step.rate).or_else(|| sweep.max_by_key(|step| step.rate))
}

fn json_of(host: &Host, args: &Args, sweep: &[Step], longer: &[Step]) -> Value {
    let best = sustained(sweep, longer);
    let table: Vec<_> = sweep.iter().chain(longer).map(Step::json).collect();
    let mut host = json!(host);
    host["durability"] = json!("memory");
    host["backend"] = json!(args.backend.name());
    host["device"] = json!(device(args));
    json!({
        "host": host,
        "sessions": args.sessions,
        "orders_per_segment": args.batch,
        "sustained_per_s": best.map(Step::achieved_per_s),
        "sustained_seconds": best.map(|step| step.seconds),
        "lost": best.map(Step::lost),
        "feed_gaps": best.and_then(|step| step.feed).map(|feed| feed.gaps),
        "client_cpu_percent": best.map(Step::client_cpu_percent),
        "client_busy_percent": best.map(Step::client_busy_percent),
        "latency": table,
    })
}

fn table_of(args: &Args, sweep: &[Step], longer: &[Step]) -> String {
    let mut lines = vec![format!(
        "{} over {}; durability memory; {} sessions, {} orders per segment\n",
        args.backend.name(),
        device(args),
        args.sessions,
        args.batch
    )];
    lines.push(format!(
        "{:>8} {:>4} {:>9} {:>8} {:>5} {:>9} {:>9} {:>9} {:>9} {:>7}",
        "rate", "s", "achieved", "lost", "gaps", "p50 us", "p99 us", "p99.9 us", "max us", "busy"
    ));
    for step in sweep.iter().chain(longer) {
        let [p50, p99, p999, max] =
            [0.5, 0.99, 0.999, 1.0].map(|quantile| micros(step.outcome.times.at(quantile)));
        lines.push(format!(
            "{:>8} {:>4} {:>9} {:>8} {:>5} {p50:>9.1} {p99:>9.1} {p999:>9.1} {max:>9.1} {:>6}%",
            step.rate,
            step.seconds,
            step.achieved_per_s(),
            step.lost() + step.outcome.refused,
            step.feed_gaps(),
            step.client_busy_percent()
        ));
    }
    lines.push(match sustained(sweep, longer) {
        Some(step) => format!(
            "\nsustained: {} orders per second for {} s, all accepted, {}",
            step.achieved_per_s(),
            step.seconds,
            if step.feed.is_some() { "no feed gap" } else { "no subscriber of the feed" }
        ),
        None => "\nsustained: none of these rates".to_owned(),
    });
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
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
