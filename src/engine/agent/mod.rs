//! The engine's stage: reads committed command frames and writes event frames. It is the only part
//! of the engine that accesses the logs.
//!
//! A start has two steps. [`RecoveredEngine::replay`] brings an engine to the end of the command
//! log, so that the node can read its state. [`EngineAgent::open`] then connects it to the other
//! stages.

mod recovery;

use std::cell::Cell;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, panic_any};
use std::sync::Arc;

use rialto_event_store::{Frame, Reader, Writer};
use rialto_protocol::types::command::{CommandHeader, StateHash};
use rialto_protocol::types::{FrameSink, Nanos, Record as _};
use rialto_runtime::agent::{Agent, AgentError, Alarm, Progress, Step, Tracer, WorkResult};
use rialto_runtime::counters::{CounterBlock, CounterFile, CounterSet as _, counter_set};
use rialto_runtime::ring::{Producer, ring};
use tracing::{error, info};

pub use self::recovery::{RecoveredEngine, RecoveryError, RecoveryParts, Replayed};
use crate::{ApplyError, Engine, EngineCounters, StateSample};

/// The most command frames that one duty cycle applies.
const FRAMES_PER_CYCLE_MAX: usize = 8;
/// A duty cycle takes no further frame after this many events, so that the stages on its thread run
/// between large commands. It allows four events for each command of eight full frames.
const EVENTS_PER_CYCLE: u64 = 2_048;
/// A mass cancel or a killed fill-or-kill counts as this many more events, because it may visit
/// many orders without emitting one.
const SEARCH_EVENTS: u64 = EVENTS_PER_CYCLE / 8;

/// The stage that applies commands.
pub struct EngineAgent {
    engine: Engine,
    commands: Reader,
    events: Writer,
    /// Whether the last duty cycles have begun, which wait for the disk instead of pausing.
    is_stopping: bool,
    // The remaining fields are those of `EngineParts`.
    state_hashes: Producer,
    /// The last sample that was proposed, or that was taken before the stage opened.
    proposed: Option<StateSample>,
    alarm: Alarm,
    progress: Arc<Progress>,
    tracer: Tracer,
    published: CounterBlock,
    on_close: Option<OnClose>,
}

/// Everything that [`EngineAgent::open`] needs.
pub struct EngineParts {
    /// The engine and its logs.
    pub recovered: RecoveredEngine,
    /// The ring to the sequencer, on which the stage proposes each new sample of the state hash.
    pub state_hashes: Producer,
    /// Tells the sequencer when the engine's next timer is due, so that it sends a tick then.
    pub alarm: Alarm,
    /// Tells the gateways which frames are applied.
    pub progress: Arc<Progress>,
    /// Records when the traced order is committed and applied.
    pub tracer: Tracer,
    /// The block from [`counter_block`].
    pub published: CounterBlock,
    /// A function to call with the engine after its last command.
    pub on_close: Option<OnClose>,
}

/// Called once with the engine when the node stops.
pub type OnClose = Box<dyn FnOnce(&Engine) + Send>;

counter_set! {
    /// Progress and load of the engine.
    pub struct EngineGauges {
        /// Events in the event log.
        events,
        /// The commit position of the event log.
        commit_position,
        /// Committed bytes of the command log that are not applied yet.
        behind_bytes,
        /// Orders in all books.
        resting_orders,
        /// Commands that took the fast path.
        fast_path_commands,
        /// New segments that were not prepared in time, so that the engine had to wait.
        segments_late,
    }
}

/// Adds the engine's block to `file`: [`EngineCounters`], then [`EngineGauges`].
#[must_use]
pub fn counter_block(file: &mut CounterFile) -> CounterBlock {
    file.block("engine", &[EngineCounters::NAMES, EngineGauges::NAMES].concat())
}

impl EngineParts {
    /// The parts of a stage that shares only its logs with other stages, as in a test. Its state
    /// hashes, alarm, progress and counters have no reader.
    #[must_use]
    pub fn standalone(recovered: RecoveredEngine) -> Self {
        /// Once this ring is full, every duty cycle tries in vain to propose, which does no harm.
        const UNREAD_RING_LINES: usize = 256;
        let (state_hashes, _unread) = ring(UNREAD_RING_LINES, StateHash::LINES.into());
        Self {
            recovered,
            state_hashes,
            alarm: Alarm::default(),
            progress: Arc::default(),
            tracer: Tracer::default(),
            published: CounterBlock::none(),
            on_close: None,
        }
    }
}

impl EngineAgent {
    /// Makes the stage, and sets the alarm to the engine's next timer.
    #[must_use]
    pub fn open(parts: EngineParts) -> Self {
        let EngineParts { recovered, state_hashes, alarm, progress, tracer, published, on_close } =
            parts;
        let RecoveredEngine { engine, commands, events, .. } = recovered;
        alarm.set(engine.next_wake());
        progress.applied.set(engine.chain().index);
        Self {
            // A sample from the replay is old, and is not proposed.
            proposed: engine.last_sample(),
            engine,
            commands,
            events,
            is_stopping: false,
            state_hashes,
            alarm,
            progress,
            tracer,
            published,
            on_close,
        }
    }

    /// The engine in its current state.
    #[must_use]
    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    /// For a panic hook: whether this thread is applying commands. If the hook then lets the panic
    /// unwind, a second one follows with a [`Crash`].
    #[must_use]
    pub fn is_applying() -> bool {
        APPLYING.get()
    }
}

impl Agent for EngineAgent {
    fn name(&self) -> &'static str {
        "engine"
    }

    fn do_work(&mut self, now: Nanos) -> WorkResult {
        let frames = self.apply_committed_frames()?;
        if frames > 0 {
            // Only commands set and cancel timers.
            self.alarm.set(self.engine.next_wake());
        }
        self.propose_state_hash(now);
        if self.published.is_due(now) {
            self.publish_counters();
        }
        Ok(frames)
    }

    fn before_last_cycles(&mut self) -> Result<(), AgentError> {
        self.is_stopping = true;
        Ok(())
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        self.publish_counters();
        info!(counters = ?self.engine.counters(), "engine closed");
        if let Some(on_close) = self.on_close.take() {
            on_close(&self.engine);
        }
        Ok(self.events.sync_hot_segments()?)
    }
}

/// The steps of the duty cycle.
impl EngineAgent {
    /// Applies committed command frames until there is none or the cycle's budget is spent, and
    /// returns their number. It pauses while the disk is too far behind the event log.
    #[inline]
    fn apply_committed_frames(&mut self) -> WorkResult {
        let budget_end = self.total_cost() + EVENTS_PER_CYCLE;
        let mut frames = 0;
        while frames < FRAMES_PER_CYCLE_MAX
            && self.total_cost() < budget_end
            && (self.events.has_room() || self.is_stopping)
        {
            let Some(frame) = self.commands.next_frame()? else { break };
            if self.tracer.is_in(Step::Sequenced, frame.header.index) {
                self.tracer.reach(Step::Committed);
            }
            apply_guarded(&mut self.engine, &frame, &mut self.events)?;
            // Commit first: a gateway that sees the frame as applied expects to find its events.
            self.events.commit(self.engine.chain().end);
            self.progress.applied.set(frame.header.index);
            self.tracer.reach(Step::Applied);
            frames += 1;
        }
        Ok(frames)
    }

    /// All work that the engine has done so far, counted in events.
    #[inline]
    const fn total_cost(&self) -> u64 {
        self.engine.chain().next_sequence + SEARCH_EVENTS * self.engine.searches
    }

    /// Proposes a new sample of the state hash. If the ring is full, a later cycle tries again.
    fn propose_state_hash(&mut self, now: Nanos) {
        let Some(sample) = self.engine.last_sample() else { return };
        if self.proposed == Some(sample) {
            return;
        }
        let proposal = StateHash {
            header: CommandHeader::internal::<StateHash>(now),
            at_sequence: sample.at_sequence,
            hash: sample.hash,
            reserved: [0; 24],
        };
        if self.state_hashes.push(proposal.lines()).is_ok() {
            self.proposed = Some(sample);
        }
    }

    #[cold]
    fn publish_counters(&mut self) {
        let gauges = EngineGauges {
            events: self.engine.chain().next_sequence - 1,
            commit_position: self.events.committed().0,
            behind_bytes: self.commands.committed().0 - self.commands.position().0,
            resting_orders: self.engine.books().order_count() as u64,
            fast_path_commands: self.engine.fast_path_commands(),
            segments_late: self.events.segments_late(),
        };
        // The gauges follow the counters in the same block.
        self.published.publish_now(self.engine.counters());
        gauges.publish(&mut self.published);
    }
}

thread_local! {
    /// Whether this thread is applying commands.
    static APPLYING: Cell<bool> = const { Cell::new(false) };
}

/// The payload of the panic that follows one in the engine: cause and remedy, for the operator.
#[derive(Debug)]
pub struct Crash(pub String);

/// Calls [`Engine::apply`]. If the engine panics or stops, tells the operator in which command.
fn apply_guarded<S: FrameSink>(
    engine: &mut Engine,
    frame: &Frame<'_>,
    out: &mut S,
) -> Result<(), ApplyError<S::Error>> {
    APPLYING.set(true);
    // After a panic the engine is only asked for the command and its port.
    let applied = catch_unwind(AssertUnwindSafe(|| engine.apply(frame.header, frame.payload, out)));
    APPLYING.set(false);
    let Ok(applied) = applied else {
        panic_any(Crash(format!(
            "the engine crashed in {}. If every start does, stop all hosts and run on one of them: \
             rialto restore --from-log --before {}",
            last_command(engine, frame),
            frame.header.first_sequence
        )))
    };
    if let Err(ApplyError::Command(_)) = applied {
        error!("the engine stopped in {}", last_command(engine, frame));
    }
    applied
}

/// Names the command of `frame` that the engine began last, and its sender.
#[cold]
fn last_command(engine: &Engine, frame: &Frame<'_>) -> String {
    let sequence = engine.sequence.max(frame.header.first_sequence);
    let record = frame.records().map_while(Result::ok).find(|record| record.sequence == sequence);
    let header = record.and_then(|record| CommandHeader::view(record.lines));
    let mut ports = engine.manager.ports.rows().iter();
    let sender = match header.and_then(|header| ports.find(|port| port.id == header.port)) {
        Some(port) if port.firm.is_none() => format!("port {}", port.name),
        Some(port) => format!("port {} of firm {}", port.name, port.firm_code),
        None => "the node itself".to_owned(),
    };
    format!("command {sequence}, from {sender}")
}

impl fmt::Debug for EngineAgent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EngineAgent").finish_non_exhaustive()
    }
}

impl fmt::Debug for EngineParts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EngineParts").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
