//! `rialto cluster soak`: runs the checker's soak test in a private network. The checker is a
//! program of its own, in `checker/`.

use std::path::PathBuf;
use std::{env, io};

use rialto_admin::CliError;
use rialto_control_plane::programs::{API, ARCHIVE, DESK, FIX, METRICS, REPORTER, TOP, VENUE};
use rialto_runtime::agent::real_time;

use crate::drill::run_in_lab;

const CHECKER: &str = "rialto-checker";
/// An estimated 15 GB.
const ORDERS_MAX: u64 = 3_000_000;
/// An allowance for the orders a second of the checker's own clients.
const OTHERS_RATE: u32 = 50;

/// Arguments of `rialto cluster soak`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto cluster soak\n  \
    rialto cluster soak --seconds 120 --seed 4711 --json\n\n\
    rialto-checker and the programs of a venue must lie beside this one. The checker keeps all \
    orders in memory: an estimated 4 GB for 30 minutes at the default rate. The seed decides \
    which part fails, and after how long; it is printed at the start. In the first half of the \
    time processes are killed. In the second half they are only paused and cut off, so \
    that leaks show.")]
pub struct Args {
    /// How long brokers trade.
    #[arg(long, default_value_t = 1_800, value_parser = clap::value_parser!(u64).range(10..=604_800))]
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
    /// New directory for configurations, databases and output; must be on a disk.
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
pub fn run(args: &Args) -> Result<(), CliError> {
    let this = env::current_exe()?;
    for program in [CHECKER, VENUE, API, FIX, DESK, REPORTER, ARCHIVE, METRICS] {
        let path = this.with_file_name(program);
        if !path.exists() {
            let package = if program == METRICS { TOP } else { program };
            return Err(CliError::NoProgram { path, package });
        }
    }
    let Args { seconds, brokers, rate, .. } = args;
    let seconds_max = ORDERS_MAX / u64::from(brokers * rate + OTHERS_RATE);
    if *seconds > seconds_max {
        return Err(io::Error::other(format!(
            "the checker keeps every order in memory, so at this rate a soak lasts at most \
             {seconds_max} s: lower --seconds, --brokers or --rate, and run it several times"
        ))
        .into());
    }
    let seed = args.seed.unwrap_or(real_time().second());
    eprintln!("soak: {seconds} s with seed {seed}; to repeat its faults: --seed {seed}");
    let words = format!(
        "--inside --soak {seconds} --seed {seed} --brokers {brokers} --rate {rate} --election-ms 250"
    );
    run_in_lab(&this.with_file_name(CHECKER), &words, &args.dir, args.json)
}
