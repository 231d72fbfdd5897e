//! `rialto cluster soak`: three nodes with a web server, a reporter and subscribers work for a long
//! time under load while random parts fail. In the end nothing may be lost, and nothing may have
//! grown without a reason.
//!
//! As the drill, the command runs twice: the outer process makes a private network, and the inner
//! process runs the soak in it.

mod companions;
mod inside;
mod report;
mod watch;

use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

use rialto_admin::CliError;

use crate::drill::outside;

/// Arguments of `rialto cluster soak`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto cluster soak\n  \
    rialto cluster soak --seconds 120 --seed 4711 --json\n\n\
    rialto-api and rialto-reporter must lie beside this program. The nodes' logs are in /dev/shm: \
    some 2 GB for 30 minutes at the default rate. The seed decides which part fails, and after how \
    long; it is printed at the start. In the first half of the time processes are killed. In the \
    second half they are only paused and cut off, so that it shows whether one of them grows.")]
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
    /// Set inside the lab: the directory of the nodes' logs.
    #[arg(long, hide = true)]
    inside_with_logs: Option<PathBuf>,
}

/// Runs the soak and prints its report.
///
/// # Errors
/// What was found, or why the soak could not run.
pub fn run(args: &Args) -> Result<(), CliError> {
    if let Some(logs) = &args.inside_with_logs {
        return inside::run(args, logs);
    }
    companions::check()?;
    outside("soak", &args.dir, args.json, || {
        let Args { seconds, brokers, rate, .. } = args;
        let time = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let seed = args.seed.unwrap_or(time.as_secs());
        eprintln!("soak: {seconds} s with seed {seed}; to repeat its faults: --seed {seed}");
        format!("--seconds {seconds} --seed {seed} --brokers {brokers} --rate {rate}")
    })
}
