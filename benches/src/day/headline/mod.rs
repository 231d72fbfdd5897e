//! `rialto bench day --headline`: the time of the exchange itself.
//!
//! The venue's order thread spins on a core of its own, and a load generator on another. They are
//! linked by DPDK's `net_memif` (shared memory), so the figures include no kernel, network card or
//! cable. `lone` measures the round trips of a single node, and `leader` the time that an order
//! spends inside the leader of a cluster. Each runs with the default durability, and then with
//! "memory".

mod bare_write;
mod clients;
mod generator;
mod highest;
mod leader;
mod limit;
mod lone;
mod table;

use std::env;
use std::path::Path;
use std::process::Stdio;

use rialto::agent::pin;
use rialto_console::eprintln;
use rialto_harness::VenuePlan;
use rialto_lab::cores::SpinningCores;

use super::args::VenueOptions;
use super::search::TRIAL_SECONDS;
use super::venue::{HEADLINE_SESSIONS as SESSIONS, OuchPorts, echo_argument, plan};
use super::{Failure, check_disk, failure};
use crate::commit::setup::Transport;
use crate::error::BenchError;
use crate::harness::durability::Durability;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::programs::this;
use crate::harness::{Common, scratch};

/// The IP address of the node's DPDK port, with its prefix length.
const NODE_ADDRESS: &str = "10.9.5.1/24";

/// The bytes that an order and its cancel take in the two logs, with a margin.
const LOG_BYTES_PER_ORDER: u64 = 700;
/// The order rate that the estimate of disk space assumes for the search of the highest rate.
const SEARCH_RATE: u64 = 500_000;
/// The total length of the search's short trials, as that estimate assumes it.
const TRIAL_SECONDS_MAX: u64 = 12;
/// The disk space for the logs of three hosts. Most of it is for preallocated segments.
const CLUSTER_BYTES: u64 = 2 << 30;

/// The benchmark of the headline figures.
pub(super) struct Headline<'a> {
    pub(super) venue: &'a VenueOptions,
    /// The fixed rates, in orders a second.
    pub(super) rates: &'a [u64],
    /// How long each rate is held.
    pub(super) seconds: u64,
    /// The transport between three hosts; `None` for a lone node.
    pub(super) transport: Option<Transport>,
}

impl Headline<'_> {
    pub(super) fn run(&self, options: &Common) -> Result<Outcome, BenchError> {
        check_disk(&self.venue.disk, self.log_bytes())?;
        if self.venue.durability.is_none() {
            return run_with_each_durability(&self.venue.disk);
        }
        // Before a cluster serves, it connects to its service address through the kernel. That
        // connection must not reach a host of this machine's networks.
        if self.transport.is_some() && options.inside.is_none() {
            return crate::wire::in_lab();
        }
        let folder = scratch(&self.venue.disk, "day")?;
        self.measure(folder.path()).map_err(|why| BenchError::Program {
            program: "the headline benchmark".to_owned(),
            said: why.to_string().trim_end().to_owned(),
        })
    }

    /// The disk space that a run needs.
    fn log_bytes(&self) -> u64 {
        if self.transport.is_some() {
            return CLUSTER_BYTES;
        }
        let fixed_orders = self.seconds * self.rates.iter().sum::<u64>();
        let trial_seconds = (6 * self.seconds).min(TRIAL_SECONDS_MAX);
        // A repeated pass counts as a short trial: most are trials, or end early.
        let repeat_seconds = highest::REPEATS_MAX * self.seconds.min(TRIAL_SECONDS);
        let search_orders = (self.seconds + trial_seconds + repeat_seconds) * SEARCH_RATE;
        (fixed_orders + search_orders) * LOG_BYTES_PER_ORDER
    }

    fn measure(&self, folder: &Path) -> Result<Outcome, Failure> {
        let cores = SpinningCores::choose(|_| true).ok_or(
            "--headline needs two cores: one for the node, and one for the load generator",
        )?;
        let host = Host::probe(&[cores.node, cores.clients]).map_err(failure)?;
        // The venue's programs inherit this thread's CPU affinity. Only the order thread then pins
        // itself to the node's core.
        cores.move_to_others()?;
        match self.transport {
            None => lone::run(self, folder, &cores, &host),
            Some(transport) => leader::run(self, transport, folder, &cores, &host),
        }
    }
}

/// Runs this program again for each durability, because a process can open a DPDK port only once.
/// Returns the result of "disk", with that of "memory" under the key `memory`.
fn run_with_each_durability(disk: &Path) -> Result<Outcome, BenchError> {
    let folder = scratch(disk, "headline")?;
    let run = |durability: Durability| {
        eprintln!("bench: durability {durability}");
        let file = folder.path().join(durability.to_string());
        let mut command = this()?;
        command.args(env::args_os().skip(1)).arg(format!("--durability={durability}"));
        command.arg("--outcome").arg(&file).stdin(Stdio::null());
        if !command.status().map_err(BenchError::file("day"))?.success() {
            return Err(BenchError::Failed(format!("day --headline --durability {durability}")));
        }
        Outcome::read(&file)
    };
    let mut outcome = run(Durability::Disk)?;
    outcome.append("memory", run(Durability::Memory)?);
    Ok(outcome)
}

/// The plan of a venue as `rialto init` makes it. The order thread of host 1 spins, and its order
/// entry uses the DPDK device `device`.
fn venue_plan(
    options: &VenueOptions,
    folder: &Path,
    cores: &SpinningCores,
    device: &str,
) -> Result<VenuePlan, Failure> {
    let plan = plan(options, OuchPorts { of_api_firm: 0, is_headline: true }, folder)?
        .run_argument(echo_argument())
        .init_arguments(&[&format!("--dpdk={device}@{NODE_ADDRESS}")])
        // All sessions come from one IP address, so the limit per source would cap the whole load.
        .settings("order_entry.frames_per_second_per_source_max = 100000000")
        .host_settings(1, &format!("[placement]\n{}", cores.placement()));
    if cores.clients_share_their_core() {
        return Ok(plan.only(&[]).settings("snapshots.every_commands = 0\nretention.keep = 'all'"));
    }
    Ok(plan)
}

/// Moves the calling thread to the core of the load generator.
fn take_clients_core(cores: &SpinningCores) -> Result<(), Failure> {
    if !pin(cores.clients) {
        return Err(format!("cannot pin the load generator to core {}", cores.clients).into());
    }
    Ok(())
}

/// Describes which thread runs on which core, and what the figures leave out.
fn describe(durability: Durability, cores: &SpinningCores) -> String {
    let SpinningCores { node, clients, others } = cores;
    let rest = if cores.clients_share_their_core() {
        "No third core is free, so the companions and the snapshots are left out, and the\n\
         generator shares its core with the node's helper threads."
            .to_owned()
    } else {
        format!("The companions and the node's helper threads have {} other cores.", others.len())
    };
    let durability = match durability {
        Durability::Disk => "\"disk\", the default: an order is confirmed when it is on the disk",
        Durability::Memory => "\"memory\": a power cut loses the last confirmed orders",
    };
    format!(
        "== durability {durability}\n\n\
         A venue from `rialto init`, with its logs on a disk, trades the ordinary market.\n\
         {SESSIONS} sessions send single requests over DPDK's net_memif: no kernel, but also no\n\
         network card and no wire. The order thread spins on core {node}, and the load\n\
         generator has core {clients}.\n{rest}\n"
    )
}
