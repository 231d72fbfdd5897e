//! `rialto bench store`: measures the event store with the commands of the engine bench's workload:
//! appends on a separate core, a reader in another process, the replay of a whole log, a restart
//! from a snapshot, an engine next to a shadow engine that takes snapshots, and a disk.
//!
//! Appends and replays are measured in CPU time of the thread, so that other load disturbs less;
//! the reader and the disk are measured by the clock. Each figure is the median of several rounds.

mod append;
mod disk;
mod report;
mod restart;
mod shadow;
mod tail;

use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::thread;

use rialto::agent::pin;
use rialto::engine::MEMORY_SEGMENT_BYTES;
use rialto::event_store::{LogKind, Options, Writer};
use rialto::types::FRAME_COMMANDS_MAX;
use rialto_console::eprintln;
use rialto_workloads::{Crowd, Log, Workload};
use serde::Deserialize;

use self::report::Report;
use crate::error::BenchError;
use crate::harness::Common;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::programs::{beside, said};
use crate::harness::scratch;

pub(crate) use tail::{ReaderArgs, run_reader};

/// Arguments of `rialto bench store`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench store\n  \
    rialto bench store --json --disk /var/lib/rialto --cores 2,3\n\n\
    Logs go to /dev/shm, which needs 3 GiB of space, and to the disk. The reader's times need two \
    free cores, so the result also shows how much time each core lost to other processes. `chrt -f \
    10` before the command keeps other processes away. Build with --release.")]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Common,
    /// Number of rounds of each measurement.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    rounds: u32,
    /// Run only one in so many commands.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    shorten: u32,
    /// A directory on the disk to measure.
    #[arg(long, default_value_os_t = rialto_local::scratch::temp_dir_on_disk())]
    disk: PathBuf,
    /// The cores of the writer and of the reader.
    #[arg(long, value_name = "WRITER,READER", value_parser = cores, default_value = "0,1")]
    cores: Cores,
}

/// The cores of the writer and of the reader.
#[derive(Clone, Copy, Debug)]
struct Cores {
    writer: usize,
    reader: usize,
}

fn cores(text: &str) -> Result<Cores, String> {
    let cores = text.split_once(',').and_then(|(writer, reader)| {
        Some(Cores { writer: writer.parse().ok()?, reader: reader.parse().ok()? })
    });
    cores.ok_or_else(|| "two cores, as in 0,1".to_owned())
}

/// Number of commands in the replayed log, without those that set up the market.
const REPLAYED: usize = 9_000_000;

/// The crowd for measurements that do not depend on the number of accounts.
const FEW: Crowd = Crowd { firms: 10, ports: 20, accounts: 100 };

/// Runs the bench.
pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    let args = &Args {
        rounds: args.options.at_most(args.rounds, 3),
        shorten: args.options.at_least(args.shorten, 20),
        ..args.clone()
    };
    let Args { rounds, shorten, cores, .. } = *args;
    let memory = scratch("/dev/shm", "store")?;
    let mut report = Report::new(Host::probe(&[cores.writer, cores.reader])?, rounds);
    eprintln!("bench: disk");
    {
        let disk = scratch(&args.disk, "store-disk")?;
        report.disk = disk::measure(disk.path(), shorten)?;
        report.disk_directory.clone_from(&args.disk);
    }
    eprintln!("bench: replay");
    (report.replay, report.event_bytes) = replayed(memory.path(), rounds, shorten)?;
    eprintln!("bench: restart");
    report.restarts = restart::measure(memory.path(), args)?;
    eprintln!("bench: shadow");
    report.beside = shadow::measure(memory.path(), args)?;
    eprintln!("bench: append");
    for (batch, figures) in [(FRAME_COMMANDS_MAX, &mut report.batch64), (1, &mut report.batch1)] {
        *figures = append::measure(memory.path(), batch, args)?;
    }
    eprintln!("bench: reader");
    report.reader = tail::measure(memory.path(), args)?;
    Ok(report.outcome())
}

/// A number of commands, their bytes, and the time of each round in nanoseconds.
#[derive(Clone, Debug, Default)]
struct Timed {
    commands: u64,
    bytes: u64,
    rounds_ns: Vec<u64>,
}

/// Replays a log of ten million commands in memory, in several rounds. Also returns the size in
/// bytes of the events that the replay makes.
fn replayed(directory: &Path, rounds: u32, shorten: u32) -> Result<(Timed, u64), BenchError> {
    let directory = directory.join("replay");
    let (crowd, workload) = if shorten == 1 {
        (Crowd::FULL, Workload::many_books(REPLAYED))
    } else {
        (FEW, Workload::mixed(0xA, 100, 30, REPLAYED / shorten as usize))
    };
    let log = Log::new(&workload, crowd, FRAME_COMMANDS_MAX);
    drop(workload);
    let options = Options::new(LogKind::Commands, MEMORY_SEGMENT_BYTES);
    let (mut writer, _) = Writer::open(&directory, options)?;
    let mut timed = Timed::default();
    for (header, payload) in log.frames() {
        writer.append(header, payload)?;
        timed.bytes += header.frame_bytes();
    }
    writer.commit(writer.chain().end);
    drop(log);
    let mut event_bytes = 0;
    for _ in 0..rounds {
        let replayed = replay(&directory)?;
        timed.commands = replayed.commands;
        timed.rounds_ns.push(replayed.cpu_ns);
        event_bytes = replayed.events_end;
    }
    drop(writer);
    std::fs::remove_dir_all(&directory).map_err(BenchError::file(&directory))?;
    Ok((timed, event_bytes))
}

/// The result of `rialto log replay`.
#[derive(Debug, Deserialize)]
struct Replayed {
    commands: u64,
    cpu_ns: u64,
    /// The end of the event log, which begins at 0.
    events_end: u64,
}

/// Replays the log in `directory` in a process of its own.
fn replay(directory: &Path) -> Result<Replayed, BenchError> {
    let mut command = beside("rialto")?;
    command.args(["log", "replay", "--alone", "--json"]).arg(directory);
    let line = said(&mut command)?;
    serde_json::from_str(&line).map_err(|source| BenchError::Speech { line, source })
}

/// Runs `work` in a thread that is pinned to `core`.
fn on_core<R: Send>(
    core: usize,
    work: impl FnOnce() -> Result<R, BenchError> + Send,
) -> Result<R, BenchError> {
    thread::scope(|scope| {
        let pinned =
            scope.spawn(move || if pin(core) { work() } else { Err(BenchError::Core { core }) });
        pinned.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}
