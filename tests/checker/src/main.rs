//! The `rialto-checker` program: runs a whole venue under faults, and compares everything that its
//! clients sent and heard with its log.
//!
//! It runs twice: the outer process makes a private network by `lab.sh`, and the inner one is the
//! first process of a PID namespace there, so that everything ends with it.

mod alerts;
mod clients;
mod disks;
mod faults;
mod heavy;
mod hosts;
mod log;
mod market;
mod records;
mod report;
mod rules;
mod run;
mod script;
mod soak;
mod upgrade;
mod upkeep;
mod views;
mod witness;

use std::os::unix::process::CommandExt as _;
use std::path::{self, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{env, fs};

use clap::{Parser, ValueEnum};
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

use crate::disks::FileSystem;
use crate::faults::Fault;
use crate::hosts::{HostFiles, Storage};
use crate::records::now;
use crate::rules::planted::{self, PLANTED};
use crate::run::Run;

type Failure = Box<dyn std::error::Error + Send + Sync>;

const LAB: &str = include_str!("../../../hwconfig/lab.sh");

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Durability {
    Memory,
    Disk,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Threads {
    #[value(name = "1")]
    One,
    #[value(name = "4")]
    Four,
}

/// Runs a venue of three hosts under faults, and compares what its clients heard with its log.
#[derive(Debug, Parser)]
#[command(version, after_help = "The other programs of Rialto must lie beside this one.")]
#[expect(clippy::struct_excessive_bools, reason = "flags of the command line")]
struct Arguments {
    /// New directory for the hosts' files and for the logs of the run; must be on a disk.
    directory: PathBuf,
    /// Causes these faults, in this order, and no others.
    #[arg(long, value_delimiter = ',', conflicts_with = "minutes")]
    faults: Vec<Fault>,
    /// Causes all faults in a random order, again and again, for this long. With --heavy-member it
    /// repeats the trials, which otherwise run once.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(0..=60))]
    #[arg(default_value_if("heavy_member", "true", "0"))]
    minutes: u64,
    /// Chooses the faults and the requests [default: another one each time].
    #[arg(long)]
    seed: Option<u64>,
    /// Also judges limits in seconds, for which the machine must have time to spare.
    #[arg(long)]
    timed: bool,
    /// Checks these alerting rules instead of the clients' records: in the program `prometheus`
    /// each lasting fault must fire a fitting alert, and a calm venue none.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["released", "timed"])]
    alerts: Option<PathBuf>,
    /// Instead of faults: one member tries each kind of request at its most expensive, also with
    /// the logs out of the page cache, and the others must trade on.
    #[arg(
        long,
        conflicts_with_all = ["released", "alerts", "faults", "file_system", "brokers", "python"]
    )]
    heavy_member: bool,
    /// A Python that has the package quickfix: adds a broker that trades with it.
    #[arg(long, value_name = "PROGRAM")]
    python: Option<PathBuf>,
    /// A directory with the programs of the last release: begins with their venue, and upgrades it
    /// host by host while clients trade.
    #[arg(long, value_name = "DIRECTORY")]
    released: Option<PathBuf>,
    /// Runs a cluster with DPDK and Aeron, on several threads and on cards where the kernel has no
    /// address. The programs must be built with Aeron.
    #[arg(long)]
    dpdk_aeron: bool,
    /// Runs a cluster without a service address, as in a cloud: clients try each host, and reach
    /// it in the hosts' own network.
    #[arg(long, conflicts_with_all = ["released", "dpdk_aeron", "alerts", "heavy_member"])]
    no_service_address: bool,
    /// Gives each host a block device with this file system, for the faults of disks. Snapshots,
    /// retention, archiving, pruning and backups run meanwhile. Needs root, FUSE and xfsprogs.
    #[arg(long, conflicts_with_all = ["released", "dpdk_aeron"])]
    file_system: Option<FileSystem>,
    /// Makes the disks ignore flushes before each power cut, to show that the checker finds the
    /// loss.
    #[arg(long, requires = "file_system")]
    ignore_flushes: bool,
    /// The venue's `logs.durability`. Without --file-system the logs are in the directory, or with
    /// memory on a tmpfs of each host.
    #[arg(long, default_value = "disk")]
    durability: Durability,
    /// Threads for the agents of a node [default: as `rialto init` chooses].
    #[arg(long)]
    threads: Option<Threads>,
    /// Length of a trading day.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(5..=600))]
    day_seconds: u64,
    /// The venue's `cluster.election_ms`.
    #[arg(long, default_value_t = 200)]
    election_ms: u32,
    /// How long to wait for anything before the run fails.
    #[arg(long, value_name = "SECONDS", default_value_t = 240)]
    patience: u64,
    /// Adds this many OUCH brokers that enter orders at a steady rate.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u8).range(..=16))]
    brokers: u8,
    /// Orders per second of each of these brokers.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    rate: u64,
    /// Set by `rialto cluster soak`, which has made the directory: the length of the soak test.
    #[arg(long, hide = true, value_name = "SECONDS", requires = "inside")]
    soak: Option<u64>,
    /// Prints the soak's report as JSON.
    #[arg(long, hide = true, requires = "soak")]
    json: bool,
    /// Set for the inner process.
    #[arg(long, hide = true)]
    inside: bool,
    /// Set for the process that starts the next date on a host.
    #[arg(long, hide = true)]
    roll_date: bool,
    /// Set for the process that serves the disk of this host.
    #[arg(long, hide = true, value_name = "HOST")]
    serve_disk: Option<u32>,
}

impl Arguments {
    /// Where the hosts' logs are.
    fn storage(&self) -> Storage {
        if self.file_system.is_some() {
            Storage::Device
        } else if self.durability == Durability::Disk || self.heavy_member {
            Storage::Directory
        } else {
            Storage::Tmpfs
        }
    }

    /// Whether the fault can happen to this run's venue.
    fn suit(&self, fault: Fault) -> bool {
        fault.applies(self.storage()) && !(self.no_service_address && fault.needs_service_address())
    }

    /// Whether the run may cause one of these faults, of which `rialto cluster soak` has none.
    fn may_cause(&self, faults: &[Fault]) -> bool {
        (self.faults.is_empty() && self.soak.is_none() && !self.heavy_member)
            || faults.iter().any(|fault| self.faults.contains(fault))
    }
}

fn main() -> ExitCode {
    let mut arguments = rialto_console::help::parse::<Arguments>();
    if let Some(seconds) = arguments.soak {
        return soak::run(&mut arguments, seconds).unwrap_or_else(|error| {
            eprintln!("soak: {error}");
            ExitCode::FAILURE
        });
    }
    let outcome = if arguments.roll_date {
        upkeep::roll_date()
    } else if let Some(host) = arguments.serve_disk {
        disks::serve(&arguments.directory, host)
    } else if arguments.inside {
        check(&mut arguments)
    } else {
        enter_lab(&arguments)
    };
    match outcome {
        Ok(()) => {
            println!("nothing was found");
            ExitCode::SUCCESS
        }
        Err(error) => {
            println!("FAILED: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Replaces this process by `lab.sh`, which runs the inner one.
fn enter_lab(arguments: &Arguments) -> Result<(), Failure> {
    let has_disks = arguments.file_system.is_some();
    if let Some(fault) = arguments.faults.iter().find(|fault| !arguments.suit(**fault)) {
        if fault.applies(arguments.storage()) {
            return Err(format!("the fault {} needs a service address", fault.name()).into());
        }
        let only = match fault {
            Fault::FillDisk => "with --durability memory or with",
            _ if has_disks => "without",
            _ => "with",
        };
        return Err(format!("the fault {} works only {only} --file-system", fault.name()).into());
    }
    let directory = path::absolute(&arguments.directory)?;
    let mut lab =
        if has_disks { disks::shell_with_devices(&directory)? } else { Command::new("sh") };
    fs::create_dir(&directory).map_err(|e| format!("cannot make {}: {e}", directory.display()))?;
    lab.args(["-c", LAB, "lab", "--nodes", "5"]).arg(env::current_exe()?);
    Err(lab.args(env::args_os().skip(1)).arg("--inside").exec().into())
}

fn check(arguments: &mut Arguments) -> Result<(), Failure> {
    // The first process of a PID namespace gets only the signals that it handles.
    for signal in [SIGINT, SIGTERM] {
        flag::register_conditional_shutdown(signal, 1, Arc::new(true.into()))?;
    }
    let directory = path::absolute(&arguments.directory)?;
    arguments.python = arguments.python.as_ref().map(path::absolute).transpose()?;
    arguments.released = arguments.released.as_ref().map(path::absolute).transpose()?;
    let seed = arguments.seed.unwrap_or(now() % 1_000_000);
    println!("seed {seed}; the logs of hosts, clients and commands are in {}", directory.display());
    let programs = env::current_exe()?.with_file_name("");
    let site = HostFiles { directory, programs, has_short_days: !arguments.heavy_member };
    let mut run = Run::begin(arguments, &site, seed)?;
    if let Some(rules) = &arguments.alerts {
        return run.check_alerts(arguments, rules);
    }
    if arguments.heavy_member {
        return run.check_heavy_member(Duration::from_mins(arguments.minutes));
    }
    let upgraded = arguments.released.as_ref().map_or(Ok(()), |released| run.upgrade(released));
    let ended =
        upgraded.and_then(|()| disturb(arguments, &mut run)).and_then(|()| run.stop_trading());
    let ended = ended.and_then(|()| run.end());
    let (evidence, findings) = run.judge(ended.is_ok(), arguments.timed)?;
    report::print(&evidence, &findings);
    ended?;
    if !findings.is_empty() {
        return Err(format!("{} findings with seed {seed}", findings.len()).into());
    }
    // The self-test is slow, and the other runs make it with the same rules.
    if arguments.file_system.is_some() {
        return Ok(());
    }
    let unnoticed = planted::unnoticed(&evidence);
    if !unnoticed.is_empty() {
        return Err(format!("the rules miss planted faults: {}", unnoticed.join("; ")).into());
    }
    println!("the rules find all {} faults that were planted in these records", PLANTED.len());
    Ok(())
}

fn disturb(arguments: &Arguments, run: &mut Run) -> Result<(), Failure> {
    run.await_trading()?;
    if arguments.file_system.is_none() {
        return cause_faults(arguments, run);
    }
    upkeep::start(&run.shared, arguments.day_seconds);
    let before = run.await_upkeep(Vec::new())?;
    cause_faults(arguments, run)?;
    run.await_upkeep(before).map(drop)
}

fn cause_faults(arguments: &Arguments, run: &mut Run) -> Result<(), Failure> {
    let (began, whole) = (Instant::now(), Duration::from_mins(arguments.minutes));
    let mut left: Vec<_> = arguments.faults.iter().rev().copied().collect();
    loop {
        if left.is_empty() && arguments.faults.is_empty() {
            // Each round has every fault once.
            for fault in Fault::value_variants().iter().filter(|fault| arguments.suit(**fault)) {
                left.insert(run.random.index(left.len() + 1), *fault);
            }
        }
        let is_over = arguments.faults.is_empty() && began.elapsed() > whole;
        let Some(fault) = left.pop().filter(|_| !is_over) else { return Ok(()) };

        let calm = 500 + run.random.index(if arguments.faults.is_empty() { 6_000 } else { 1_000 });
        run.venue.pass(calm as u64)?;
        println!("{} ({} s): {}", now(), began.elapsed().as_secs(), fault.name());
        run.cause(fault).map_err(|error| format!("{}: {error}", fault.name()))?;
    }
}
