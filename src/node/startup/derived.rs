//! The event log at a node's start, alone or in a cluster: opens it, and derives from the command
//! log what it lacks.

use rialto_config::Config;
use rialto_engine::{RecoveredEngine, RecoveryParts, counter_block};
use rialto_event_store::{
    CHECKED_AGAIN_BYTES, Landmark, LogKind, Options, Reader, Snapshots, StoreError, Writer,
};
use rialto_protocol::types::command::VenueLimits;
use rialto_protocol::types::{Nanos, Position, ResumePoint};
use rialto_restart::{Restart, Resumed, lacks_beginning};
use rialto_runtime::counters::{CounterBlock, CounterFile};
use tracing::{info, warn};

use crate::NodeError;
use crate::startup::logs::{open_log, set_aside};
use crate::startup::progress::Progress;
use crate::storage::retention::Held;

/// The engine after the last committed command.
pub(crate) struct Derived {
    pub(crate) engine: RecoveredEngine,
    pub(crate) engine_counters: CounterBlock,
    /// A reader before the first event.
    pub(crate) events: Reader,
    /// Where gateways and feed begin in the event log, so that a start does not read all of it.
    pub(crate) resume: ResumePoint,
    pub(crate) held: Held,
}

/// Opens the event log of `commands`, and commits the events that are known to be whole.
///
/// While the command log has its beginning, a damaged event log is set aside. Otherwise only the
/// events after a snapshot can be derived again, so the log must reach the oldest one.
pub(crate) fn open(
    config: &Config,
    commands: &Writer,
    mut options: Options,
    now: Nanos,
) -> Result<Writer, NodeError> {
    let snapshots = Snapshots::new(&config.snapshots().directory).newest_first()?;
    let marks: Vec<_> = snapshots.iter().flat_map(|path| Snapshots::mark(path)).collect();
    let needs_snapshot = lacks_beginning(&commands.reader());
    if needs_snapshot {
        options.durable = marks.iter().map(|mark| mark.events.end).min().unwrap_or(Position::FIRST);
        options.unsynced = u64::MAX;
    }
    // The events up to a snapshot were synced before it, so they are not read. If the log turns
    // out shorter, the snapshot before may still do.
    let synced = options.landmark.map_or(0, |it| it.end.0.saturating_sub(CHECKED_AGAIN_BYTES));
    let durable = options.durable.max(Position(synced));
    let opened = open_log(config, Options { durable, ..options }).or_else(|error| match error {
        NodeError::Store(StoreError::Damaged { .. }) if durable > options.durable => {
            open_log(config, options)
        }
        error => Err(error),
    });
    let mut events = match opened {
        Err(NodeError::Store(
            error @ (StoreError::Damaged { .. } | StoreError::Beginning { .. }),
        )) => {
            if needs_snapshot {
                let directory = config.logs().events();
                return Err(NodeError::EventsGone { directory, why: error.to_string() });
            }
            warn!(%error, "the event log is damaged and is derived again from the command log");
            open_empty(config, options.segment_bytes, now)?
        }
        opened => opened?.0,
    };
    // A snapshot is taken between two command frames.
    let last = Landmark::of(events.chain());
    let ends_whole = marks.iter().any(|mark| mark.events == last);
    events.commit(if ends_whole { last.end } else { events.found_whole() });
    Ok(events)
}

fn open_empty(config: &Config, segment_bytes: u64, now: Nanos) -> Result<Writer, NodeError> {
    set_aside(&config.logs().events(), now)?;
    Ok(open_log(config, Options::new(LogKind::Events, segment_bytes))?.0)
}

/// Restores the engine up to the last committed command. It compares the existing events before any
/// session is served from them. `events` has its hot segments.
pub(crate) fn recover(
    config: &Config,
    commands: &Writer,
    mut events: Writer,
    limits: &VenueLimits,
    restart: Restart,
    counters: &mut CounterFile,
    now: Nanos,
) -> Result<Derived, NodeError> {
    let engine_counters = counter_block(counters);
    let Resumed { engine, commands: to_apply, events: mut existing } =
        restart.resume(limits, commands.reader(), events.reader())?;
    if engine.next_command() == 1 && lacks_beginning(&existing) {
        warn!("the event log lacks its beginning and is derived again from the command log");
        drop((existing, events));
        events = open_empty(config, limits.event_segment_bytes, now)?;
        events.use_hot_segments(&config.logs().hot)?;
        existing = events.reader();
    }
    let reader = events.reader();
    let held = Held::new(commands, &events);
    // From the snapshot's engine, before later commands change it. Damage before the snapshot
    // concerns only the sessions that ask for those messages.
    let resume = engine.resume_point(reader.days_back().next().as_ref());
    let mut progress = Progress::new("applying commands");
    let logs = RecoveryParts { engine, commands: to_apply, existing_events: existing, events };
    let engine =
        RecoveredEngine::replay(logs, &mut |done| progress.at(done, commands.committed()))?;
    drop(progress);
    info!(replayed = ?engine.replayed(), "recovered");
    Ok(Derived { engine, engine_counters, events: reader, resume, held })
}
