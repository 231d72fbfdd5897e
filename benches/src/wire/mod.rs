//! `rialto bench wire`: measures the time from the first byte of an order to the last byte of its
//! acceptance, as seen by a client on the other side of a wire. Next to it, measures raw echoes on
//! the same port, over TCP and over UDP.
//!
//! Orders and echoes use the same stack, port and client, at nearly the same time. Their ratio
//! therefore shows what the exchange itself adds. The command runs twice: outside, where it makes
//! the lab, and inside the lab (`inside`). Between two hosts (`hosts`) there is no lab. `sessions`
//! makes the same measurements with many sessions.

mod breakdown;
pub(crate) mod brokers;
pub(crate) mod client;
#[cfg(feature = "dpdk")]
mod flood;
#[cfg(feature = "dpdk")]
mod flood_frames;
#[cfg(feature = "dpdk")]
mod flood_generator;
#[cfg(feature = "dpdk")]
mod flood_ring;
mod greedy;
mod hosts;
mod inside;
mod loss;
mod loss_client;
mod place;
mod races;
mod rate;
mod rate_client;
mod remote;
mod report;
mod sessions;
pub(crate) mod step;
pub(crate) mod ways;

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use rialto_console::eprintln;
use rialto_lab::network::{self, Lab};
use rialto_local::scratch::Scratch;

use self::hosts::Hosts;
use self::inside::Run;
use self::place::Place;
use self::report::{Backend, Report};
use crate::error::BenchError;
use crate::harness::Common;
use crate::harness::durability::Durability;
use crate::harness::outcome::Outcome;
use crate::harness::scratch;

pub(crate) use client::{Args as ClientArgs, run as run_client};
#[cfg(feature = "dpdk")]
pub(crate) use flood::{Args as FloodArgs, run as run_flood};
#[cfg(feature = "dpdk")]
pub(crate) use flood_generator::{Args as FloodGeneratorArgs, run as run_flood_generator};
#[cfg(feature = "dpdk")]
pub(crate) use flood_ring::{Args as FloodRingArgs, run as run_flood_ring};
pub(crate) use hosts::{DescribeArgs, describe};
pub(crate) use loss_client::{Args as LossClientArgs, run as run_loss_client};
pub(crate) use rate::{Args as RateArgs, run as run_rate};
pub(crate) use rate_client::{Args as RateClientArgs, run as run_rate_client};
pub(crate) use remote::serve as run_remote;
pub(crate) use sessions::{Args as SessionsArgs, run as run_sessions};

/// Arguments of `rialto bench wire`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench wire\n  \
    rialto bench wire --json --backends dpdk,kernel\n  \
    rialto bench wire --loss 1\n  \
    rialto bench wire --device net_af_xdp0,iface=rialto0     as root\n  \
    rialto bench wire --remote 'ssh broker rialto' --address 10.9.0.1 --remote-address 10.9.0.2 \
    --card 0000:03:00.0 --report wire.json\n\n\
    The node runs as a single thread that spins on its own core; the client spins on another core. \
    The client sends echoes and orders in turns, one at a time, with a pause in between. Each \
    figure is the median of the rounds, and each ratio is the median of the rounds' ratios. On a \
    veth pair, most of the time is spent in the kernel, so compare only results of the \
    same run.")]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Common,
    /// Number of rounds. Each measures echoes first, then orders.
    #[arg(long, default_value_t = 11, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    rounds: u32,
    /// Number of echoes and of orders in a round.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(100..=100_000))]
    samples: u32,
    /// The connections to measure: a DPDK port on a veth pair, the kernel's sockets on the same
    /// pair, or shared memory between two DPDK ports (memif).
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = Medium::ALL, conflicts_with = "remote")]
    backends: Vec<Medium>,
    /// The device of the DPDK port.
    #[arg(long, default_value = "net_af_packet0,iface=rialto0", conflicts_with = "remote")]
    device: String,
    /// Keep the node's packet buffers in huge pages. 64 pages of 2 MiB must be free.
    #[arg(long, conflicts_with = "remote")]
    hugepages: bool,
    /// Lose this share of the TCP segments in each direction, and measure a busy session and a
    /// replay instead, over DPDK and over kernel sockets.
    #[arg(long, value_name = "PERCENT", conflicts_with = "remote",
        value_parser = clap::value_parser!(u8).range(0..=10))]
    loss: Option<u8>,
    /// The cores of the node and of the client.
    #[arg(long, value_name = "NODE,CLIENT", value_parser = cores, default_value = "0,1")]
    cores: Cores,
    /// When the node confirms an order. With `memory` its logs are in /dev/shm.
    #[arg(long, value_enum, default_value_t)]
    durability: Durability,
    #[command(flatten)]
    hosts: Hosts,
}

/// How many orders are timed.
#[derive(Clone, Copy, Debug)]
struct Sampling {
    rounds: u32,
    /// The orders of each round.
    samples: u32,
}

/// The cores of the node and of the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Cores {
    node: usize,
    client: usize,
}

fn cores(text: &str) -> Result<Cores, String> {
    let cores = text.split_once(',').and_then(|(node, client)| {
        Some(Cores { node: node.parse().ok()?, client: client.parse().ok()? })
    });
    let different = cores.filter(|cores| cores.node != cores.client);
    different.ok_or_else(|| "two different cores, as in 0,1".to_owned())
}

/// How the client is connected to the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Medium {
    /// A DPDK port on a veth pair.
    #[cfg(feature = "dpdk")]
    Dpdk,
    /// The kernel's sockets on the same veth pair.
    Kernel,
    /// Shared memory between two DPDK ports.
    #[cfg(feature = "dpdk")]
    Memif,
}

impl Medium {
    #[cfg(feature = "dpdk")]
    const ALL: [Self; 3] = [Self::Dpdk, Self::Kernel, Self::Memif];
    #[cfg(not(feature = "dpdk"))]
    const ALL: [Self; 1] = [Self::Kernel];

    const fn name(self) -> &'static str {
        match self {
            #[cfg(feature = "dpdk")]
            Self::Dpdk => "dpdk",
            Self::Kernel => "kernel",
            #[cfg(feature = "dpdk")]
            Self::Memif => "memif",
        }
    }
}

/// Runs the bench.
pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    let Args { options, rounds, samples, backends, device, hugepages, loss, hosts, .. } = args;
    let sampling =
        Sampling { rounds: options.at_most(*rounds, 5), samples: options.at_most(*samples, 500) };
    let in_lab =
        Place { hugepages: *hugepages, ..Place::in_lab(device, args.cores, args.durability) };
    hosts.run(options, &in_lab, backends, |place, backends, scratch| {
        if let Some(percent) = *loss {
            return loss::run(place, backends, percent, sampling, scratch);
        }
        let mut report = Report::new(place.host()?, sampling, place.cores, place.durability);
        for &backend in backends {
            eprintln!("bench: {}", backend.name());
            let measured =
                place.with_address(backend, || measure(place, backend, sampling, scratch));
            report.backends.push(measured?);
        }
        Ok(report.outcome())
    })
}

/// Measures orders and echoes over one backend.
fn measure(
    place: &Place,
    backend: Medium,
    sampling: Sampling,
    scratch: &Path,
) -> Result<Backend, BenchError> {
    let measured = Run::new(place, backend, 1, scratch, "figures")?.measure(sampling, &[])?;
    let mut once = Run::new(place, backend, 1, scratch, "breakdown")?;
    let steps = once.breakdown()?;
    let service = once.config.service().filter(|_| backend != Medium::Kernel);
    let pmd = service.map(|service| service.dpdk.driver().to_owned());
    Ok(Backend::new(backend.name(), pmd, &measured, steps))
}

/// Runs this program again inside a lab, with the same arguments, and returns its result.
pub(crate) fn in_lab() -> Result<Outcome, BenchError> {
    network::check(Lab::Wire)?;
    let made = directories()?;
    let scratch = made[1].path();
    let inside = [OsString::from("--inside"), scratch.into()];
    let status = network::run(Lab::Wire, std::env::args_os().skip(1).chain(inside))?;
    if status.success() { Outcome::left_in(scratch) } else { Err(BenchError::Inside) }
}

/// Makes a directory in memory, for logs that need no disk, and one on a disk for all other files.
fn directories() -> Result<[Scratch; 2], BenchError> {
    Ok([scratch("/dev/shm", "wire")?, scratch(rialto_local::scratch::temp_dir_on_disk(), "wire")?])
}

/// The directory for the logs of a bench with this scratch directory.
fn logs(scratch: &Path, durability: Durability) -> PathBuf {
    match durability {
        Durability::Disk => scratch.join("logs"),
        Durability::Memory => Path::new("/dev/shm").join(scratch.file_name().unwrap_or_default()),
    }
}
