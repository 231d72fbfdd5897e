//! Measures a restart from a snapshot as a node makes it: it checks both logs while a thread
//! restores the engine, and then applies the commands after the snapshot.

use std::path::Path;
use std::time::Instant;

use rialto::engine::{ApplyError, Engine, FrameList, IndexSeed, MEMORY_SEGMENT_BYTES};
use rialto::event_store::{Frame, LogKind, Options, SnapshotMark, Snapshots, Writer};
use rialto::types::FRAME_COMMANDS_MAX;
use rialto_restart::{Restart, Resumed};
use rialto_workloads::{Crowd, Log, Workload};

use super::{Args, FEW};
use crate::error::BenchError;
use crate::harness::nanos_since;

/// Number of orders that rest when the snapshot is taken, and of commands after it.
const RESTING: usize = 1_000_000;
const SINCE: usize = 50_000;
const SEED: IndexSeed = IndexSeed::new([7; IndexSeed::BYTES]);

/// Results of the restarts. Each list has the times of all rounds in nanoseconds.
#[derive(Clone, Debug, Default)]
pub(super) struct Restarts {
    /// Number of orders in the snapshot, and its size.
    pub(super) resting: usize,
    pub(super) snapshot_bytes: usize,
    /// Time to take the snapshot, without storing it.
    pub(super) taken_ns: u64,
    /// Times until both logs were checked to their end.
    pub(super) logs_ns: Vec<u64>,
    /// Times until the engine was restored from the snapshot, too.
    pub(super) engine_ns: Vec<u64>,
    /// Times to apply the commands after the snapshot.
    pub(super) since_ns: Vec<u64>,
}

/// Makes logs and a snapshot in memory, and restarts from them in several rounds.
pub(super) fn measure(directory: &Path, args: &Args) -> Result<Restarts, BenchError> {
    let directory = directory.join("restart");
    let snapshots = Snapshots::new(&directory.join("snapshots"));
    let commands = directory.join("commands");
    let events = directory.join("events");
    let log = filled(args.shorten, FRAME_COMMANDS_MAX, SINCE / args.shorten as usize);
    let limits = log.limits();
    let open = |path: &Path, kind| Writer::open(path, Options::new(kind, MEMORY_SEGMENT_BYTES));
    let mut restarts = Restarts::default();
    {
        let (mut commands, _) = open(&commands, LogKind::Commands)?;
        let (mut events, _) = open(&events, LogKind::Events)?;
        let mut engine = Engine::new(&limits, SEED);
        for (at, (header, payload)) in log.frames().enumerate() {
            commands.append(header, payload)?;
            engine.apply(header, payload, &mut events)?;
            if at + 1 == log.filled_frames() {
                restarts.resting = engine.books().order_count();
                let begun = Instant::now();
                restarts.snapshot_bytes = engine.snapshot().len();
                restarts.taken_ns = nanos_since(begun);
                store(snapshots.directory(), &Frame { header, payload }, &engine)?;
            }
        }
        commands.commit(commands.chain().end);
        events.commit(engine.chain().end);
    }
    drop(log);
    for _ in 0..args.rounds {
        let begun = Instant::now();
        let restart = Restart::begin(&snapshots, (&limits, SEED))?;
        let (commands, _) = open(&commands, LogKind::Commands)?;
        let (mut events, _) = open(&events, LogKind::Events)?;
        events.commit(events.chain().end);
        restarts.logs_ns.push(nanos_since(begun));
        let resumed = restart.resume(&limits, commands.reader(), events.reader());
        let Resumed { mut engine, commands: mut since, .. } = resumed?;
        restarts.engine_ns.push(nanos_since(begun));
        let begun = Instant::now();
        let mut made = FrameList::default();
        while let Some(frame) = since.next_frame()? {
            match engine.apply(frame.header, frame.payload, &mut made) {
                Ok(()) => made.0.clear(),
                Err(ApplyError::Command(error)) => return Err(BenchError::Command(error)),
                Err(ApplyError::Sink(never)) => match never {},
            }
        }
        restarts.since_ns.push(nanos_since(begun));
    }
    std::fs::remove_dir_all(&directory).map_err(BenchError::file(&directory))?;
    Ok(restarts)
}

/// Stores the snapshot of an engine whose last applied frame is `frame`.
pub(super) fn store(
    directory: &Path,
    frame: &Frame<'_>,
    engine: &Engine,
) -> Result<(), BenchError> {
    let state = (engine.chain(), engine.state_hash());
    let mark = SnapshotMark::behind(frame, MEMORY_SEGMENT_BYTES, state);
    Snapshots::new(directory).store(&mark, &engine.snapshot())?;
    Ok(())
}

/// A log with a million resting orders, or fewer if `shorten` is above 1, and `since` commands
/// after them.
pub(super) fn filled(shorten: u32, batch: usize, since: usize) -> Log {
    let crowd = if shorten == 1 { Crowd::FULL } else { FEW };
    let per_book = (RESTING / 100 / shorten as usize).max(1);
    Log::new(&Workload::mixed(0xA, 100, per_book, since), crowd, batch)
}
