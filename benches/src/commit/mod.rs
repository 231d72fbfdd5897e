//! `rialto bench commit`: measures what replication costs.
//!
//! First three consensus nodes run over logs in memory, without the rest of the exchange: in one
//! thread with queues as transport, which shows the leader's cost, and over UDP on loopback, with
//! and without loss, next to a node alone. Then the whole exchange runs in network namespaces
//! (`exchange`).
//!
//! The queue carries a payload once for all followers, as Aeron does; UDP carries it once for each
//! follower.

mod broker;
pub(crate) mod cost;
mod echo;
mod exchange;
mod exchange_report;
mod in_process;
mod member;
mod over_udp;
mod over_wires;
mod report;
pub(crate) mod setup;
mod sustained;

use std::path::{Path, PathBuf};

use rialto::sys::log_memory::remove_with_hot_segments;
use rialto::types::{Line, Nanos};
use rialto_console::eprintln;
use rialto_lab::network::{self, Lab};
use serde_json::json;

use self::exchange::Plan;
use self::over_wires::Directories;
use self::report::{Parts, Report};
use crate::error::BenchError;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::scratch;
use crate::harness::{Common, floors};
use crate::store::pool;

pub(crate) use echo::{EchoArgs, run_echo};
pub(crate) use over_wires::{NodesArgs, run_nodes};

/// Arguments of `rialto bench commit`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench commit\n  \
    rialto bench commit --json --rounds 9\n  \
    rialto bench commit --only-exchange --backends kernel --transports udp --before old/rialto\n  \
    rialto bench commit --only-exchange --backends kernel --transports udp --seconds 60\n\n\
    Consensus alone has its logs in /dev/shm, which needs 4 GiB of space. So has the whole exchange \
    with --durability memory; otherwise its logs are below --disk. Three nodes and the brokers run \
    at once; with fewer than four free cores, they disturb each other, and CPU time and system calls say more \
    than latencies. System calls are counted if perf is installed and may count them, as for root. \
    A setup that a program does not have is skipped. Build with --release.")]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Common,
    /// Number of rounds of each measurement.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    rounds: u32,
    /// Run only one in so many batches.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    shorten: u32,
    /// A directory on a disk, for the nodes' logs and control files.
    #[arg(long, default_value_os_t = rialto_local::scratch::temp_dir_on_disk())]
    disk: PathBuf,
    #[command(flatten)]
    plan: Plan,
}

/// Number of commands in a batch.
const BATCH: u16 = 64;
/// Per round: batches that run one at a time, batches that run concurrently, and echoes.
const BATCHES: u32 = 4_000;
const RATE_BATCHES: u32 = 16_000;
const PINGS: u32 = 2_000;

/// How long a node waits for a lost payload before it requests it.
const REPAIR_DELAY: Nanos = member::timing().patience.delay;

/// The batches to commit: payloads of frames, used in turn.
#[derive(Clone, Debug)]
struct Batches {
    /// Number of commands in each payload.
    commands: u16,
    payloads: Vec<Vec<Line>>,
}

impl Batches {
    fn cycle(&self, batches: u32) -> impl Iterator<Item = &Vec<Line>> {
        self.payloads.iter().cycle().take(batches as usize)
    }
}

/// Runs the bench.
pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    let rounds = args.options.at_most(args.rounds, 3);
    let shorten = args.options.at_least(args.shorten, 10);
    let memory = scratch("/dev/shm", "commit")?;
    let disk = scratch(&args.disk, "commit")?;
    network::check(Lab::Nodes(3))?;
    let host = Host::probe(&[0])?;
    let mut parts = if args.plan.only_exchange {
        Parts::default()
    } else {
        consensus_alone(memory.path(), rounds, shorten)?
    };
    let at = Directories { memory: memory.path(), disk: disk.path() };
    args.plan.measure(&args.options, rounds, shorten, &at)?.add_to(&mut parts);
    let Parts { mut json, text, figures, distributions } = parts;
    (json["rounds"], json["host"]) = (json!(rounds), json!(host));
    json["host"]["durability"] = json!(args.plan.durability);
    Ok(Outcome::new(&host, json, text, &figures).with(distributions))
}

/// Measures consensus without the rest of the exchange, with its logs below `memory`.
fn consensus_alone(memory: &Path, rounds: u32, shorten: u32) -> Result<Parts, BenchError> {
    let mut report = Report::new(rounds);
    let pool = pool(BATCH.into());
    let payloads = pool.into_iter().map(|(_, payload)| payload).collect();
    let batches = Batches { commands: BATCH, payloads };
    let [one_by_one, many, pings] = [BATCHES, RATE_BATCHES, PINGS].map(|count| count / shorten);
    let logs = memory.join("logs");
    for round in 0..rounds {
        eprintln!("bench: round {} of {}", round + 1, rounds);
        for (of, in_flight) in report.in_process.iter_mut().zip([1, 16]) {
            of.push(in_process::in_process(&logs, &batches, many, in_flight)?);
        }
        report.round_trips.extend(floors::round_trips(pings)?);
        for (setting, times) in &mut report.over_udp {
            times.extend(over_udp::under_way(&logs, *setting, &batches, one_by_one)?);
        }
        for (setting, rates) in &mut report.rates {
            rates.push(over_udp::rate(&logs, *setting, &batches, many)?);
        }
    }
    Ok(report.parts())
}

/// Runs `work`, and then removes the directory of its logs.
fn with_logs<R>(
    directory: &Path,
    work: impl FnOnce() -> Result<R, BenchError>,
) -> Result<R, BenchError> {
    let result = work();
    match remove_with_hot_segments(directory) {
        Err(error) if result.is_ok() => Err(BenchError::file(directory)(error)),
        _ => result,
    }
}

#[cfg(test)]
mod tests {
    use super::in_process::in_process;
    use super::over_udp::{Setting, rate, under_way};
    use super::*;

    fn batches() -> Batches {
        let mut record = Line::ZERO;
        (record.0[0], record.0[1]) = (1, 1);
        Batches { commands: 4, payloads: vec![vec![record; 4]; 3] }
    }

    fn directory(name: &str) -> PathBuf {
        std::env::temp_dir().join(format!("rialto-commit-{name}-{}", std::process::id()))
    }

    #[test]
    fn all_batches_are_committed_with_any_number_in_flight() {
        for in_flight in [1, 16] {
            let round = in_process(&directory("queue"), &batches(), 160, in_flight).unwrap();
            assert_eq!(round.batches, 160);
            assert!(round.whole > Nanos::ZERO && !round.leader.is_zero());
        }
    }

    #[test]
    fn all_batches_are_committed_over_udp_with_lost_messages() {
        for setting in [Setting::Alone, Setting::Three, Setting::Lossy] {
            let times = under_way(&directory("udp"), setting, &batches(), 50).unwrap();
            assert_eq!(times.len(), 50, "{setting:?}");
            assert!(rate(&directory("udp"), setting, &batches(), 50).unwrap() > 0);
        }
    }
}
