//! `rialto cluster soak`: runs the checker's soak test in a private network. The checker is a
//! program of its own, in `checker/`.

use std::io::{self, BufReader};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::Ordering;
use std::{env, thread};

use rialto_console::{eprintln, println};
use rialto_control_plane::programs::{API, ARCHIVE, DESK, FIX, METRICS, REPORTER, TOP, VENUE};
use rialto_runtime::agent::real_time;
use serde_json::Value;

use crate::drill::run_in_lab;
use crate::network::site::DurabilityArg;
use crate::{LabError, network};

const CHECKER: &str = "rialto-checker";
const SECONDS_MIN: u64 = 10;
/// The orders of one round, which the checker keeps in memory: an estimated 15 GB.
const ORDERS_MAX: u64 = 3_000_000;
/// An allowance for the orders a second of the checker's own clients.
const OTHERS_RATE: u32 = 50;

/// Arguments of `rialto cluster soak`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto cluster soak\n  \
    rialto cluster soak --seconds 120 --seed 4711 --json\n\n\
    rialto-checker and the programs of a venue must lie beside this one. The checker keeps all \
    orders in memory: an estimated 4 GB for 30 minutes at the default rate. Over 3 million \
    orders are divided into rounds, each with a new venue and the next seed. The seed decides \
    which part fails, and after how long; it is printed at the start. In the first half of the \
    time processes are killed. In the second half they are only paused and cut off, so \
    that leaks show.")]
pub struct Args {
    /// How long brokers trade.
    #[arg(long, default_value_t = 1_800, value_parser = clap::value_parser!(u64).range(SECONDS_MIN..=604_800))]
    seconds: u64,
    /// Chooses the faults [default: another one each time].
    #[arg(long)]
    seed: Option<u64>,
    /// Number of brokers, each with its own session.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=16))]
    brokers: u32,
    /// Orders per second of each broker.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,
    /// When an order is acknowledged.
    #[arg(long, value_enum, default_value_t = DurabilityArg::Disk)]
    durability: DurabilityArg,
    /// New directory for configurations, logs, databases and output; must be on a disk.
    #[arg(long, default_value = "rialto-soak")]
    dir: PathBuf,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// Runs the soak and prints its report.
///
/// # Errors
/// The soak has findings, or cannot run.
pub fn run(args: &Args) -> Result<(), LabError> {
    let this = env::current_exe()?;
    for program in [CHECKER, VENUE, API, FIX, DESK, REPORTER, ARCHIVE, METRICS] {
        let path = this.with_file_name(program);
        if !path.exists() {
            let package = if program == METRICS { TOP } else { program };
            return Err(LabError::NoProgram { path, package });
        }
    }
    let Args { seconds, brokers, rate, .. } = args;
    let first_seed = args.seed.unwrap_or(real_time().second());
    eprintln!(
        "soak: {seconds} s with seed {first_seed}; to repeat its faults: --seed {first_seed}"
    );
    let round_max = (ORDERS_MAX / u64::from(brokers * rate + OTHERS_RATE)).max(SECONDS_MIN);
    let rounds = seconds.div_ceil(round_max);
    let stop = network::signals()?;
    let mut total = Value::Null;
    let mut outcome = Ok(());
    for round in 0..rounds {
        // These lengths differ by a second at most, and add up to the whole.
        let seconds = (seconds + round) / rounds;
        let seed = first_seed.wrapping_add(round);
        if rounds > 1 {
            eprintln!("soak: round {} of {rounds}: --seconds {seconds} --seed {seed}", round + 1);
        }
        let words = format!(
            "--inside --soak {seconds} --seed {seed} --brokers {brokers} --rate {rate} \
             --election-ms 250 --durability {}",
            args.durability.name()
        );
        outcome = run_round(args, &this.with_file_name(CHECKER), &words, &mut total);
        if outcome.is_err() || stop.load(Ordering::Relaxed) {
            break;
        }
    }
    if !total.is_null() {
        println!("{total}");
    }
    outcome
}

/// Runs the checker on a new venue. A report in JSON is added to `total` instead of being printed.
fn run_round(args: &Args, checker: &Path, words: &str, total: &mut Value) -> Result<(), LabError> {
    if !args.json {
        return run_in_lab(checker, words, &args.dir, false, Stdio::inherit());
    }
    let (reader, writer) = io::pipe()?;
    let report = thread::spawn(move || serde_json::from_reader(BufReader::new(reader)));
    let outcome = run_in_lab(checker, words, &args.dir, true, writer.into());
    match report.join() {
        Ok(Ok(report)) => merge("", total, report),
        // The reports of earlier rounds alone would say that nothing was found.
        _ => *total = Value::Null,
    }
    outcome
}

/// Adds a round's value of `key` to the total: counts are summed, and levels keep their maximum.
fn merge(key: &str, total: &mut Value, round: Value) {
    let is_level =
        key.ends_with("_ms") || key.ends_with("_mib") || ["files", "readers"].contains(&key);
    match (total, round) {
        (total @ Value::Null, round) => *total = round,
        (Value::Object(total), Value::Object(round)) => {
            for (key, value) in round {
                merge(&key, total.entry(key.as_str()).or_insert(Value::Null), value);
            }
        }
        (Value::Array(total), Value::Array(round)) if is_level => {
            total.iter_mut().zip(round).for_each(|(total, round)| merge(key, total, round));
        }
        (Value::Array(total), Value::Array(round)) => total.extend(round),
        (total, round) => {
            if let Some((old, new)) = total.as_u64().zip(round.as_u64()).filter(|_| key != "seed") {
                *total = Value::from(if is_level { old.max(new) } else { old + new });
            }
        }
    }
}
