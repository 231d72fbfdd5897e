//! `rialto cluster drill`: stops the leader of a test cluster repeatedly while brokers trade, and
//! reports what they noticed.
//!
//! The command runs twice: the outer process makes a private network and starts the inner process
//! in it, which runs the drill.

pub(super) mod broker;
pub(super) mod fault;
pub(super) mod inside;
mod outcome;

use std::path::{Path, PathBuf};
use std::{fs, io};

use rialto_admin::CliError;

use self::fault::Fault;
use crate::network;
use crate::network::Lab;
use crate::network::site::{BackendArg, Setup, TransportArg};

/// Arguments of `rialto cluster drill`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto cluster drill\n  \
    rialto cluster drill --kills 30 --pauses 0 --partitions 0 --unplugs 0 --json\n\n\
    Three nodes run in separate network namespaces; brokers know one address, which moves with the \
    leader. The nodes' logs are in /dev/shm. The drill fails if an acknowledged order is lost or \
    carried out twice, if a message of the feed is missing, or if the logs of two nodes differ.")]
pub struct Args {
    /// Number of times that the leader is killed (SIGKILL).
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(0..=10_000))]
    kills: u32,
    /// Number of times that the leader is paused (SIGSTOP) until another node leads.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(0..=10_000))]
    pauses: u32,
    /// Number of times that the leader is cut off from the other nodes, but not from brokers.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(0..=10_000))]
    partitions: u32,
    /// Number of times that the leader is cut off from nodes and brokers, as if its machine failed.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(0..=10_000))]
    unplugs: u32,
    /// Number of brokers, each with its own session.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=16))]
    brokers: u32,
    /// Orders per second of each broker.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,
    /// Network backend of order entry and feed.
    #[arg(long, value_enum, default_value_t = BackendArg::Kernel)]
    backend: BackendArg,
    /// Transport of the messages between nodes.
    #[arg(long, value_enum, default_value_t = TransportArg::Udp)]
    transport: TransportArg,
    /// Shortest silence of the leader before an election, in milliseconds.
    #[arg(long, default_value_t = 250, value_parser = clap::value_parser!(u32).range(60..=10_000))]
    election_ms: u32,
    /// New directory for the nodes' configuration, control files and output; must be on a disk.
    #[arg(long, default_value = "rialto-drill")]
    dir: PathBuf,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// Set inside the lab: the directory of the nodes' logs.
    #[arg(long, hide = true)]
    inside_with_logs: Option<PathBuf>,
}

impl Args {
    /// The number of times that each fault happens, in this order.
    const fn faults(&self) -> [(Fault, u32); 4] {
        [
            (Fault::Kill, self.kills),
            (Fault::Pause, self.pauses),
            (Fault::Partition, self.partitions),
            (Fault::Unplug, self.unplugs),
        ]
    }

    const fn setup(&self) -> Setup {
        let Self { backend, transport, election_ms, brokers, .. } = *self;
        Setup { nodes: inside::NODES, backend, transport, election_ms, brokers }
    }
}

/// Runs the drill and prints its results.
///
/// # Errors
/// What the cluster lost or did twice, or why the drill could not run.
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
    network::check(Lab::Nodes(inside::NODES))?;
    fs::create_dir(&args.dir).map_err(|error| {
        io::Error::new(error.kind(), format!("{}: {error}", args.dir.display()))
    })?;
    let dir = args.dir.canonicalize()?;
    let logs = Logs::new("drill")?;
    let status = network::run(Lab::Nodes(inside::NODES), arguments(args, &dir, &logs.0))?;
    if !status.success() {
        return Err(CliError::Drill { dir: args.dir.clone() });
    }
    Ok(fs::remove_dir_all(&dir)?)
}

/// The directory of the nodes' logs, removed when dropped.
pub(super) struct Logs(pub(super) PathBuf);

impl Logs {
    /// Makes a directory in memory for the command `name`.
    pub(super) fn new(name: &str) -> io::Result<Self> {
        let path = PathBuf::from(format!("/dev/shm/rialto-{name}-{}", std::process::id()));
        fs::create_dir(&path)?;
        Ok(Self(path))
    }
}

impl Drop for Logs {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            eprintln!("rialto: cannot remove {}: {error}", self.0.display());
        }
    }
}

fn arguments(args: &Args, dir: &Path, logs: &Path) -> Vec<String> {
    let Args { kills, pauses, partitions, unplugs, brokers, rate, election_ms, .. } = args;
    let numbers = [
        ("--kills", kills),
        ("--pauses", pauses),
        ("--partitions", partitions),
        ("--unplugs", unplugs),
        ("--brokers", brokers),
        ("--rate", rate),
        ("--election-ms", election_ms),
    ];
    let numbers = numbers.map(|(name, number)| [name.to_owned(), number.to_string()]);
    let kinds = [("--backend", name(&args.backend)), ("--transport", name(&args.transport))];
    let kinds = kinds.map(|(option, name)| [option.to_owned(), name]);
    let paths = [("--dir", dir), ("--inside-with-logs", logs)];
    let paths = paths.map(|(name, path)| [name.to_owned(), path.display().to_string()]);
    let json = args.json.then(|| "--json".to_owned());
    let words = ["cluster", "drill"].map(str::to_owned).into_iter();
    words.chain(numbers.into_iter().chain(kinds).chain(paths).flatten()).chain(json).collect()
}

/// A value as written on the command line.
fn name(value: &impl clap::ValueEnum) -> String {
    value.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
}
