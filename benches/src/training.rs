//! `rialto bench training`: the training run of `make dist` for profile-guided optimisation (PGO).
//! Writes the logs of a synthetic day for `rialto log replay`, and runs the books and the engine.
//!
//! The day differs from those that the benches measure: other numbers of instruments, firms
//! and accounts, shorter books, smaller frames, and other random numbers.

use std::path::{Path, PathBuf};

use rialto::engine::{Engine, IndexSeed, MEMORY_SEGMENT_BYTES};
use rialto::event_store::{LogKind, Options, Writer};
use rialto_workloads::{Appender, Crowd, Log, OurBooks, Workload, apply, run_once};

use crate::error::BenchError;

/// Arguments of `rialto bench training`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Args {
    /// New directory for the two logs, which take 500 MB.
    directory: PathBuf,
}

const SEED: u64 = 60_221;
const INSTRUMENTS: u16 = 61;
const ORDERS_PER_BOOK: usize = 1_700;
const COMMANDS: usize = 1_500_000;
const CROWD: Crowd = Crowd { firms: 150, ports: 450, accounts: 2_700 };
const COMMANDS_PER_FRAME: usize = 11;

/// Makes the logs and runs the engines.
pub(crate) fn run(args: &Args) -> Result<(), BenchError> {
    let workload = Workload::mixed(SEED, INSTRUMENTS, ORDERS_PER_BOOK, COMMANDS);
    run_once(&mut OurBooks::new(INSTRUMENTS, workload.resting_max, workload.numbers), &workload);
    let log = Log::new(&workload, CROWD, COMMANDS_PER_FRAME);
    let mut appender = Appender::new();
    apply(&mut log.engine(&mut appender), &log.timed, &mut appender);
    write(&log, &args.directory)
}

/// Writes the day as a node does.
fn write(log: &Log, directory: &Path) -> Result<(), BenchError> {
    let open =
        |name, kind| Writer::open(&directory.join(name), Options::new(kind, MEMORY_SEGMENT_BYTES));
    let (mut commands, _) = open("commands", LogKind::Commands)?;
    let (mut events, _) = open("events", LogKind::Events)?;
    let mut engine = Engine::new(&log.limits(), IndexSeed::new([7; IndexSeed::BYTES]));
    for (header, payload) in log.frames() {
        commands.append(header, payload)?;
        commands.commit(commands.chain().end);
        engine.apply(header, payload, &mut events)?;
        events.commit(engine.chain().end);
    }
    Ok(())
}
