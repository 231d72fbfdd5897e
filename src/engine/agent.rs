//! The engine's agent: reads committed command frames and writes event frames. It is the only part
//! of the engine that accesses the logs.

use std::cell::Cell;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, panic_any};
use std::sync::Arc;

use rialto_event_store::{Frame, Reader, StoreError, Writer};
use rialto_protocol::types::command::{CommandHeader, StateHash};
use rialto_protocol::types::{
    FrameHeader, FrameSink, Line, Nanos, Position, Record as _, chain_hash,
};
use rialto_runtime::agent::{Agent, AgentError, Alarm, Progress, Step, Tracer, WorkResult};
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use rialto_runtime::log::{error, info};
use rialto_runtime::ring::Producer;
use zerocopy::FromBytes as _;

use super::{ApplyError, CommandError, Engine, StateSample};

/// The most command frames that one duty cycle applies.
const FRAMES_PER_CYCLE_MAX: usize = 8;
/// A duty cycle takes no further frame after so many events, so that the stages on its thread run
/// between large commands. It allows four events for each command of eight full frames.
const EVENTS_PER_CYCLE: u64 = 2_048;
/// A mass cancel or a killed fill-or-kill counts as so many more: it passes orders without events.
const SEARCH_EVENTS: u64 = EVENTS_PER_CYCLE / 8;

thread_local! {
    /// Whether this thread is applying commands.
    static APPLYING: Cell<bool> = const { Cell::new(false) };
}

/// The payload of the panic that follows one in the engine: cause and remedy, for the operator.
#[derive(Debug)]
pub struct Crash(pub String);

fn apply<S: FrameSink>(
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
    let record = frame.records().map_while(Result::ok).find(|it| it.sequence == sequence);
    let header = record.and_then(|it| CommandHeader::read_from_prefix(&it.lines[0].0).ok());
    let mut ports = engine.manager.ports.rows().iter();
    let sender = match header.and_then(|(header, _)| ports.find(|port| port.id == header.port)) {
        Some(port) if port.firm.is_none() => format!("port {}", port.name),
        Some(port) => format!("port {} of firm {}", port.name, port.firm_code),
        None => "the node itself".to_owned(),
    };
    format!("command {sequence}, from {sender}")
}

/// Called once with the engine when the node stops.
pub type OnClose = Box<dyn FnOnce(&Engine) + Send>;

/// The stage that applies commands.
pub struct EngineAgent {
    engine: Engine,
    commands: Reader,
    events: Writer,
    on_close: Option<OnClose>,
    /// The ring to the sequencer on which a leader proposes its state hashes.
    proposals: Option<Producer>,
    /// The last sample that was proposed, or that was taken before proposals began.
    proposed: Option<StateSample>,
    alarm: Alarm,
    tracer: Tracer,
    progress: Arc<Progress>,
    published: CounterBlock,
    /// For [`FastPathCounters`].
    fast_path: CounterBlock,
}

counter_set! {
    /// Use of the fast path.
    #[non_exhaustive]
    pub struct FastPathCounters {
        /// Commands that took the fast path.
        fast_path_commands,
    }
}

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
    }
}

/// Why the replay of the command log at the start failed.
#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    /// A log could not be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The replayed commands give other events than those in the event log.
    #[error(
        "at position {position} the event log differs from the events that this version derives \
         from command frame {index}, though neither log is damaged; participants received the \
         events in the log, so keep it, and start the version that wrote it"
    )]
    Diverged {
        /// The position in the event log.
        position: Position,
        /// Raft index of the command frame.
        index: u64,
    },
    /// The event log holds events of commands that are missing from the command log.
    #[error(
        "the event log continues at position {0}, after the events of the last command: commands \
         were lost"
    )]
    CommandsLost(Position),
    /// This version cannot apply a command of the log.
    #[error(transparent)]
    Command(#[from] CommandError),
}

impl From<ApplyError<Self>> for RecoveryError {
    fn from(error: ApplyError<Self>) -> Self {
        match error {
            ApplyError::Sink(error) => error,
            ApplyError::Command(error) => Self::Command(error),
        }
    }
}

/// What [`EngineAgent::recover`] has processed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Replayed {
    /// Command frames that were applied.
    pub frames: u64,
    /// Commands in those frames.
    pub commands: u64,
    /// Event frames that existed and were equal to the derived ones.
    pub compared: u64,
    /// Event frames that were missing and have been written.
    pub regenerated: u64,
}

impl EngineAgent {
    /// For a panic hook: whether this thread is applying commands. If the hook then lets the panic
    /// unwind, a second one follows with a [`Crash`].
    #[doc(hidden)]
    #[must_use]
    pub fn is_applying() -> bool {
        APPLYING.get()
    }

    /// Maps the pages of the tables that only orders with ids, channels or a long life use.
    #[doc(hidden)]
    pub fn prefault(&mut self) {
        self.engine.manager.prefault();
    }

    /// Whether the node refuses the new orders of all firms.
    #[must_use]
    pub fn refuses_orders(&self) -> bool {
        self.engine.refuses_orders()
    }

    /// Applies every committed command from the position of `engine` and `commands` to the end of
    /// the log. Derived event frames are compared with those that `existing` still holds; missing
    /// ones are appended to `events`, and committed once their command frame is applied.
    /// Counters are published in `published`:
    /// [`EngineCounters`](super::EngineCounters), then [`EngineGauges`]. `progress` is called after
    /// each frame with the position in the command log.
    ///
    /// # Errors
    /// [`RecoveryError`]; the node must stop.
    pub fn recover(
        engine: Engine,
        commands: Reader,
        existing: Reader,
        events: Writer,
        published: CounterBlock,
        progress: &mut dyn FnMut(Position),
    ) -> Result<(Self, Replayed), RecoveryError> {
        let mut agent = Self {
            engine,
            commands,
            events,
            on_close: None,
            proposals: None,
            proposed: None,
            alarm: Alarm::default(),
            tracer: Tracer::default(),
            progress: Arc::default(),
            published,
            fast_path: CounterBlock::none(),
        };
        let mut replayed = Replayed::default();
        let committed = existing.committed();
        let mut sink =
            Compare { existing, committed, events: &mut agent.events, replayed: &mut replayed };
        while let Some(frame) = agent.commands.next_frame()? {
            apply(&mut agent.engine, &frame, &mut sink)?;
            if agent.engine.chain().end == sink.events.chain().end {
                sink.events.commit(agent.engine.chain().end);
            }
            sink.replayed.frames += 1;
            sink.replayed.commands += u64::from(frame.header.count);
            progress(frame.end());
        }
        if agent.engine.chain().end < agent.events.chain().end {
            return Err(RecoveryError::CommandsLost(agent.engine.chain().next_start()));
        }
        agent.events.commit(agent.engine.chain().end);
        Ok((agent, replayed))
    }

    /// Sets the function that is called with the engine after its last command.
    #[must_use]
    pub fn on_close(mut self, on_close: OnClose) -> Self {
        self.on_close = Some(on_close);
        self
    }

    /// Proposes the state hash to the sequencer at each new sample from now on.
    #[must_use]
    pub fn proposing(mut self, proposals: Producer) -> Self {
        self.proposed = self.engine.last_sample();
        self.proposals = Some(proposals);
        self
    }

    /// Sets `alarm` to the time of the next timer, from now on after every cycle that applied
    /// commands.
    #[must_use]
    #[doc(hidden)]
    pub fn waking(self, alarm: Alarm) -> Self {
        alarm.set(self.engine.next_wake());
        Self { alarm, ..self }
    }

    /// Publishes [`FastPathCounters`] in this block.
    #[must_use]
    pub fn counting_fast_path(self, fast_path: CounterBlock) -> Self {
        Self { fast_path, ..self }
    }

    /// Tells the gateways which frames are applied.
    #[doc(hidden)]
    #[must_use]
    pub fn sharing(self, progress: Arc<Progress>) -> Self {
        Self { progress, ..self }
    }

    /// Reports to `tracer` when the traced order is committed and applied.
    #[must_use]
    pub fn traced(self, tracer: Tracer) -> Self {
        Self { tracer, ..self }
    }

    /// Proposes a new sample of the state hash. If the ring is full, a later cycle tries again.
    fn propose_state(&mut self, now: Nanos) {
        let last = self.engine.last_sample();
        if let (Some(proposals), Some(sample)) = (&mut self.proposals, last)
            && self.proposed != last
        {
            let StateSample { at_sequence, hash } = sample;
            let header = CommandHeader::internal::<StateHash>(now);
            let proposal = StateHash { header, at_sequence, hash, reserved: [0; 24] };
            if proposals.push(proposal.lines()).is_ok() {
                self.proposed = last;
            }
        }
    }

    fn publish(&mut self, now: Nanos) {
        if self.published.is_due(now) {
            let gauges = EngineGauges {
                events: self.engine.chain().next_sequence - 1,
                commit_position: self.events.committed().0,
                behind_bytes: self.commands.committed().0 - self.commands.position().0,
                resting_orders: self.engine.books().order_count() as u64,
            };
            self.engine.counters().publish(&mut self.published);
            gauges.publish(&mut self.published);
            if self.fast_path.is_due(now) {
                let fast_path_commands = self.engine.fast_path_commands();
                FastPathCounters { fast_path_commands }.publish(&mut self.fast_path);
            }
        }
    }

    /// The engine in its current state.
    #[must_use]
    pub fn engine(&self) -> &Engine {
        &self.engine
    }
}

impl fmt::Debug for EngineAgent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EngineAgent").finish_non_exhaustive()
    }
}

impl Agent for EngineAgent {
    fn name(&self) -> &'static str {
        "engine"
    }

    fn do_work(&mut self, now: Nanos) -> WorkResult {
        let spent = |it: &Engine| it.chain().next_sequence + SEARCH_EVENTS * it.searches;
        let (mut work, budget_end) = (0, spent(&self.engine) + EVENTS_PER_CYCLE);
        while work < FRAMES_PER_CYCLE_MAX && spent(&self.engine) < budget_end {
            let Some(frame) = self.commands.next_frame()? else { break };
            if self.tracer.is_in(Step::Sequenced, frame.header.index) {
                self.tracer.reach(Step::Committed);
            }
            apply(&mut self.engine, &frame, &mut self.events)?;
            self.events.commit(self.engine.chain().end);
            self.progress.applied.set(frame.header.index);
            self.tracer.reach(Step::Applied);
            work += 1;
        }
        if work > 0 {
            self.alarm.set(self.engine.next_wake());
        }
        self.propose_state(now);
        self.publish(now);
        Ok(work)
    }

    fn on_close(&mut self) -> Result<(), AgentError> {
        self.publish(Nanos::MAX);
        info!(counters = ?self.engine.counters(), "engine closed");
        if let Some(on_close) = self.on_close.take() {
            on_close(&self.engine);
        }
        Ok(())
    }
}

/// Compares derived event frames with existing ones and appends those that are missing.
struct Compare<'a> {
    existing: Reader,
    /// The commit position before the replay.
    committed: Position,
    events: &'a mut Writer,
    replayed: &'a mut Replayed,
}

impl FrameSink for Compare<'_> {
    type Error = RecoveryError;

    fn frame(&mut self, header: &FrameHeader, payload: &[Line]) -> Result<(), RecoveryError> {
        let log = self.events.chain();
        let is_equal = if header.start < self.committed {
            self.existing
                .next_frame()?
                .is_some_and(|it| (it.header, it.payload) == (header, payload))
        } else if header.start < log.end {
            // No reader sees these frames. The chain hash after the last one covers them all.
            header.start.plus(header.frame_bytes()) < log.end
                || chain_hash(header, payload) == log.hash
        } else {
            self.replayed.regenerated += 1;
            return Ok(self.events.append(header, payload)?);
        };
        if !is_equal {
            return Err(RecoveryError::Diverged { position: header.start, index: header.index });
        }
        self.replayed.compared += 1;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
