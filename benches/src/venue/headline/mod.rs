//! `rialto bench headline`: the time of the exchange itself.
//!
//! The venue's order thread spins on a core of its own, and a load generator on another. They are
//! linked by DPDK's `net_memif` (shared memory), so the figures include no kernel, network card or
//! cable; or the generator is on a `remote` host, and they include all of these. `lone` measures
//! the round trips of a single node, and `leader` the time that an order spends inside the leader
//! of a cluster. Each runs in `rounds`, with the default durability and with "memory".

mod bare_write;
mod card;
mod disturbance;
mod highest;
mod leader;
mod limit;
mod lone;
mod pass;
mod plots;
mod remote;
mod rounds;
mod table;

use std::fs;
use std::path::{Path, PathBuf};

use rialto::agent::pin;
use rialto_harness::VenuePlan;
use rialto_lab::cores::SpinningCores;
use serde_json::json;

use self::remote::Hosts;
pub(crate) use self::remote::serve;
use super::market::OuchPorts;
use super::options::{Transport, VenueOptions};
use super::search::TRIAL_SECONDS;
use super::site::{echo_argument, plan};
use super::{Failure, check_disk, failed, failure, in_lab};
use crate::error::BenchError;
use crate::harness::durability::Durability;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::{Common, scratch};

/// The IP address of the node's DPDK port, with its prefix length.
const NODE_ADDRESS: &str = "10.9.5.1/24";

/// The connections and the ports that a node has room for by default.
const DEFAULT_CONNECTIONS: u32 = 1_024;
/// The connections that are kept free for the echoes, the operators and the gateways.
const OTHER_CONNECTIONS_MAX: u32 = 128;

/// The bytes that an order and its cancel take in the two logs, with a margin.
const LOG_BYTES_PER_ORDER: u64 = 700;
/// The order rate that the estimate of disk space assumes for the search of the highest rate.
const SEARCH_RATE: u64 = 500_000;
/// The total length of the search's short trials, as that estimate assumes it.
const TRIAL_SECONDS_MAX: u64 = 12;
/// The disk space for the logs of three hosts. Most of it is for preallocated segments.
const CLUSTER_BYTES: u64 = 2 << 30;

/// Arguments of `rialto bench headline`.
#[derive(Clone, Debug, clap::Args)]
// A round gets the user's arguments, and then its own durability and file.
#[command(args_override_self = true)]
#[command(after_help = "Examples:\n  \
    rialto bench headline\n  \
    rialto bench headline --rates 1000,10000,43000,100000,215000 --plots .\n  \
    rialto bench headline --rounds 1 --rates 1000 --sessions 1000 --durability memory\n  \
    rialto bench headline --transport aeron\n  \
    rialto bench headline --remote 'ssh broker rialto' --address 10.9.0.1 \
    --remote-address 10.9.0.2 --card 0000:03:00.0")]
pub(crate) struct Args {
    /// The fixed rates, in orders a second. Their cancels come on top.
    #[arg(long, value_name = "RATES", value_delimiter = ',', default_value = "43000,215000")]
    #[arg(value_parser = clap::value_parser!(u64).range(100..=10_000_000))]
    rates: Vec<u64>,
    /// How long each rate is held.
    #[arg(long, value_name = "N", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The number of undisturbed rounds whose medians are the result.
    #[arg(long, value_name = "N", default_value_t = 5)]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=100))]
    rounds: u8,
    /// Write plots of the latency by rate and by percentile into this directory.
    #[arg(long, value_name = "DIR", conflicts_with = "transport")]
    plots: Option<PathBuf>,
    /// Set for the process of a round.
    #[arg(long, hide = true)]
    is_round: bool,
    /// The number of OUCH sessions that share the load.
    #[arg(long, value_name = "N", default_value_t = 32)]
    #[arg(value_parser = clap::value_parser!(u32).range(8..=4_000))]
    sessions: u32,
    /// Instead, measure the leader's own time in three hosts with this transport between them.
    #[arg(long, value_enum, conflicts_with_all = ["rates", "remote"])]
    transport: Option<Transport>,
    #[command(flatten)]
    hosts: Hosts,
    #[command(flatten)]
    venue: VenueOptions,
    #[command(flatten)]
    pub(crate) options: Common,
}

/// A run of the benchmark with one durability.
struct Headline<'a> {
    venue: &'a VenueOptions,
    rates: &'a [u64],
    seconds: u64,
    sessions: u32,
    is_remote: bool,
    folder: &'a Path,
    cores: &'a SpinningCores,
}

/// Returns the result of the first durability, with that of the second under its name.
pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    let seconds = args.options.at_most(args.seconds, 2);
    check_disk(&args.venue.disk, log_bytes(args, seconds))?;
    if args.is_round {
        return run_round(args, seconds);
    }
    if let Some(directory) = &args.plots {
        fs::create_dir_all(directory).map_err(BenchError::file(directory))?;
    }
    let both = vec![Durability::Disk, Durability::Memory];
    let durabilities = args.venue.durability.map_or(both, |chosen| vec![chosen]);
    let wanted = args.options.at_most(args.rounds, 1).into();
    let folder = scratch(&args.venue.disk, "headline")?;
    let all = rounds::measure(&durabilities, wanted, folder.path())?;
    if let Some(directory) = &args.plots {
        plots::write(directory, &all, &args.rates)?;
    }
    let mut outcome = all[0].outcome();
    for rounds in &all[1..] {
        outcome.append(&rounds.durability.to_string(), rounds.outcome());
    }
    Ok(outcome)
}

fn run_round(args: &Args, seconds: u64) -> Result<Outcome, BenchError> {
    // Before a cluster serves, it connects to its service address through the kernel. That
    // connection must not reach a host of this machine's networks.
    if args.transport.is_some() && args.options.inside.is_none() {
        return in_lab();
    }
    let folder = scratch(&args.venue.disk, "venue")?;
    let mut outcome = measure(args, seconds, folder.path()).map_err(failed)?;
    outcome.json["host"]["durability"] = json!(args.venue.durability());
    Ok(outcome)
}

/// The disk space that a run needs.
fn log_bytes(args: &Args, seconds: u64) -> u64 {
    if args.transport.is_some() {
        return CLUSTER_BYTES;
    }
    let fixed_orders = seconds * args.rates.iter().sum::<u64>();
    let trial_seconds = (6 * seconds).min(TRIAL_SECONDS_MAX);
    // A repeated pass counts as a short trial: most are trials, or end early.
    let repeat_seconds = highest::REPEATS_MAX * seconds.min(TRIAL_SECONDS);
    let search_orders = (seconds + trial_seconds + repeat_seconds) * SEARCH_RATE;
    (fixed_orders + search_orders) * LOG_BYTES_PER_ORDER
}

fn measure(args: &Args, seconds: u64, folder: &Path) -> Result<Outcome, Failure> {
    let cores = SpinningCores::choose(|_| true)
        .ok_or("it needs two cores: one for the node, and one for the load generator")?;
    let cores = &args.hosts.core.map_or(cores.clone(), |core| cores.with_node_on(core));
    let link = args.hosts.link(cores)?;
    let host = Host::probe(&[cores.node, cores.clients]).map_err(failure)?;
    // The venue's programs inherit this thread's CPU affinity. Only the order thread then pins
    // itself to the node's core.
    cores.move_to_others()?;
    let Args { venue, rates, sessions, .. } = args;
    let is_remote = link.is_some();
    let bench = &Headline { venue, rates, seconds, sessions: *sessions, is_remote, folder, cores };
    match (args.transport, link) {
        (Some(transport), _) => leader::run(bench, transport, &host),
        (None, Some(link)) => lone::run_remote(bench, &link, &host),
        (None, None) => lone::run(bench, &host),
    }
}

/// Moves the calling thread to the core of the load generator.
fn take_core(core: usize) -> Result<(), Failure> {
    if !pin(core) {
        return Err(format!("cannot pin the load generator to core {core}").into());
    }
    Ok(())
}

impl Headline<'_> {
    /// The plan of a venue as `rialto init` makes it, in which the order thread of host 1 spins.
    fn plan(&self) -> Result<VenuePlan, Failure> {
        let ports = OuchPorts { count: self.sessions, of_api_firm: 0 };
        let connections = DEFAULT_CONNECTIONS.max(self.sessions + OTHER_CONNECTIONS_MAX);
        let plan = plan(self.venue, ports, self.folder)?
            .run_argument(echo_argument())
            // All sessions come from one IP address, so the limits of a source would cap them all.
            .settings(&format!(
                "capacity.ports = {connections}
                 [order_entry]
                 frames_per_second_per_source_max = 100000000
                 connections_max = {connections}
                 connections_per_source_max = {connections}"
            ))
            .host_settings(1, &format!("[placement]\n{}", self.cores.placement()));
        if self.cores.clients_share_their_core() {
            let settings = "snapshots.every_commands = 0\nretention.keep = 'all'";
            return Ok(plan.only(&[]).settings(settings));
        }
        Ok(plan)
    }

    /// As [`Headline::plan`], with order entry on this end of a memif link.
    fn memif_plan(&self, device: &str) -> Result<VenuePlan, Failure> {
        Ok(self.plan()?.init_arguments(&[&format!("--dpdk={device}@{NODE_ADDRESS}")]))
    }

    fn generator_shares_its_core(&self) -> bool {
        !self.is_remote && self.cores.clients_share_their_core()
    }

    /// Describes which thread runs on which core, and what the figures leave out.
    fn describe(&self) -> String {
        let SpinningCores { node, clients, others } = self.cores;
        let sessions = self.sessions;
        let durability = match self.venue.durability() {
            Durability::Disk => {
                "\"disk\", the default: an order is confirmed when it is on the disk"
            }
            Durability::Memory => "\"memory\": a power cut loses the last confirmed orders",
        };
        let generator = if self.is_remote {
            "from another host.".to_owned()
        } else {
            format!(
                "over DPDK's net_memif: no kernel, but also no\n\
                 network card and no wire. The load generator has core {clients}."
            )
        };
        let rest = if self.cores.clients_share_their_core() {
            format!(
                "No third core is free, so the companions and the snapshots are left out, and the\n\
                 node's helper threads run on core {clients}."
            )
        } else {
            let count = others.len();
            format!("The companions and the node's helper threads have {count} other cores.")
        };
        format!(
            "== durability {durability}\n\n\
             A venue from `rialto init`, with its logs on a disk, trades the ordinary market.\n\
             {sessions} sessions send single requests {generator}\n\
             The order thread spins on core {node}.\n{rest}\n"
        )
    }
}
