//! `rialto cluster drill`: stops the leader of a test cluster repeatedly while brokers trade, and
//! reports what they noticed.
//!
//! The command runs twice: the outer process makes a private network and starts the inner process
//! in it, which runs the drill.

mod aeron_feed;
mod broker;
mod election;
mod fault;
mod inside;
mod outcome;

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::{fs, io};

use clap::ValueEnum as _;
use rialto_local::scratch::Scratch;
use rialto_runtime::sys::log_memory::remove_with_hot_segments;

use self::election::Election;
use self::fault::Fault;
use crate::network::Lab;
use crate::network::site::{BackendArg, DurabilityArg, Setup, TransportArg};
use crate::{LabError, network};

/// Arguments of `rialto cluster drill`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto cluster drill\n  \
    rialto cluster drill --kills 30 --pauses 0 --partitions 0 --unplugs 0 --json\n  \
    rialto cluster drill --backend dpdk --transport aeron --aeron-feed --election-ms auto\n\n\
    Three nodes run in separate network namespaces; brokers know one address, which moves with the \
    leader. The nodes' logs are in --dir, so all three share its disk; with --durability memory \
    they are in /dev/shm. The drill fails if an acknowledged order is lost or \
    carried out twice, if a message of the feed is missing, if the logs of two nodes differ, or if \
    the books of the Aeron subscriber differ from theirs.")]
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
    /// Network backend of the messages between nodes; dpdk gives each node a second port.
    #[arg(long, value_enum, default_value_t = BackendArg::Kernel)]
    cluster_backend: BackendArg,
    /// Transport of the messages between nodes.
    #[arg(long, value_enum, default_value_t = TransportArg::Udp)]
    transport: TransportArg,
    /// When an order is acknowledged.
    #[arg(long, value_enum, default_value_t = DurabilityArg::Disk)]
    durability: DurabilityArg,
    /// Every node also publishes the feed over Aeron, and `rialto feed --aeron` builds books.
    #[arg(long)]
    aeron_feed: bool,
    /// Shortest silence of the leader before an election, in milliseconds; auto is the node's
    /// default, or more if this host stalls too long for it.
    #[arg(long, default_value = "250", value_parser = Election::parse)]
    election_ms: Election,
    /// New directory for the nodes' configuration, logs and output; must be on a disk.
    #[arg(long, default_value = "rialto-drill")]
    dir: PathBuf,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// Set inside the lab: a directory in shared memory.
    #[arg(long, hide = true)]
    inside_with_memory: Option<PathBuf>,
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

    /// The options for the inner process.
    fn options(&self) -> String {
        let Self { kills, pauses, partitions, unplugs, brokers, rate, election_ms, .. } = self;
        let transport = self.transport.to_possible_value().expect("no value is hidden");
        let feed = if self.aeron_feed { " --aeron-feed" } else { "" };
        format!(
            "--kills {kills} --pauses {pauses} --partitions {partitions} --unplugs {unplugs} \
             --brokers {brokers} --rate {rate} --election-ms {election_ms} --backend {} \
             --cluster-backend {} --transport {} --durability {}{feed}",
            self.backend.name(),
            self.cluster_backend.name(),
            transport.get_name(),
            self.durability.name()
        )
    }

    fn setup(&self) -> io::Result<Setup> {
        let Self { backend, transport, brokers, .. } = *self;
        let election_ms = self.election_ms.ms(&self.dir)?;
        Ok(Setup { nodes: inside::NODES, backend, transport, election_ms, brokers })
    }
}

/// Runs the drill and prints its results.
///
/// # Errors
/// What the cluster lost or did twice, or why the drill could not run.
pub fn run(args: &Args) -> Result<(), LabError> {
    if let Some(memory) = &args.inside_with_memory {
        return inside::run(args, memory);
    }
    let scratch = Scratch::within(Path::new("/dev/shm"), "drill")?;
    let memory = scratch.path().display();
    let words = format!("cluster drill {} --inside-with-memory {memory} --dir", args.options());
    run_in_lab(&std::env::current_exe()?, &words, &args.dir, args.json, Stdio::inherit())
}

/// Runs `program` in the lab of a cluster. Its arguments are `words` and the new directory `dir`,
/// which stays if the program fails.
pub(super) fn run_in_lab(
    program: &Path,
    words: &str,
    dir: &Path,
    json: bool,
    output: Stdio,
) -> Result<(), LabError> {
    network::check(Lab::Nodes(inside::NODES))?;
    fs::create_dir(dir)
        .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", dir.display())))?;
    let absolute = dir.canonicalize()?;
    let words = words.split(' ').map(OsStr::new).chain([absolute.as_os_str()]);
    let words = words.chain(json.then(|| OsStr::new("--json")));
    if !network::run_program(Lab::Nodes(inside::NODES), program, words, output)?.success() {
        return Err(LabError::Drill { dir: dir.to_owned() });
    }
    Ok(remove_with_hot_segments(&absolute)?)
}
