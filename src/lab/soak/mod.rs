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

use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};
use std::{fs, io};

use rialto_admin::CliError;

use super::drill::Logs;
use super::drill::inside::NODES;
use crate::network;
use crate::network::Lab;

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
///
/// # Errors
/// The network cannot be made, a process fails, or a check finds a fault.
pub fn run(args: &Args) -> Result<(), CliError> {
    match &args.inside_with_logs {
        None => outside(args),
        Some(logs) => inside::run(args, logs),
    }
}

fn outside(args: &Args) -> Result<(), CliError> {
    companions::check()?;
    network::check(Lab::Nodes(NODES))?;
    fs::create_dir(&args.dir).map_err(|error| {
        io::Error::new(error.kind(), format!("{}: {error}", args.dir.display()))
    })?;
    let dir = args.dir.canonicalize()?;
    let logs = Logs::new("soak")?;
    let time = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let seed = args.seed.unwrap_or(time.as_secs());
    eprintln!("soak: {} s with seed {seed}; to repeat its faults: --seed {seed}", args.seconds);
    let status = network::run(Lab::Nodes(NODES), arguments(args, seed, &dir, &logs.0))?;
    if !status.success() {
        return Err(CliError::Drill { dir: args.dir.clone() });
    }
    Ok(fs::remove_dir_all(&dir)?)
}

fn arguments(args: &Args, seed: u64, dir: &Path, logs: &Path) -> Vec<String> {
    let numbers = [
        ("--seconds", args.seconds),
        ("--seed", seed),
        ("--brokers", args.brokers.into()),
        ("--rate", args.rate.into()),
    ];
    let numbers = numbers.map(|(name, number)| [name.to_owned(), number.to_string()]);
    let paths = [("--dir", dir), ("--inside-with-logs", logs)];
    let paths = paths.map(|(name, path)| [name.to_owned(), path.display().to_string()]);
    let json = args.json.then(|| "--json".to_owned());
    let words = ["cluster", "soak"].map(str::to_owned).into_iter();
    words.chain(numbers.into_iter().chain(paths).flatten()).chain(json).collect()
}
