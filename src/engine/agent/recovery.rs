//! Recovery: replays the command log at a start, and checks the event log against it.
//!
//! The engine is deterministic, so the replay must derive the event frames that the log already
//! holds. Frames that a crash has lost are written again.

use std::fmt;

use rialto_event_store::{Reader, StoreError, Writer};
use rialto_protocol::types::{FrameHeader, FrameSink, Line, Position, chain_hash};

use super::apply_guarded;
use crate::{ApplyError, CommandError, Engine};

/// An engine that has applied every committed command, with its two logs. It becomes a running
/// stage through [`EngineAgent::open`](super::EngineAgent::open).
pub struct RecoveredEngine {
    pub(super) engine: Engine,
    /// Stands after the last command frame that `engine` has applied.
    pub(super) commands: Reader,
    /// Ends with the events of that frame.
    pub(super) events: Writer,
    replayed: Replayed,
}

/// The inputs of [`RecoveredEngine::replay`].
#[derive(Debug)]
pub struct RecoveryParts {
    /// A new engine, or one restored from a snapshot.
    pub engine: Engine,
    /// The command log, before the first frame that `engine` has not applied.
    pub commands: Reader,
    /// The event log, before the first frame that `engine` has not derived.
    pub existing_events: Reader,
    /// The writer of the event log.
    pub events: Writer,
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
         were lost. Put back the command log as the node has last written it. Otherwise start once \
         with --new-incarnation: a lone node then loses their orders, and begins a new session"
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

/// Counts of the frames that the replay of the command log at the start has processed.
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

impl RecoveredEngine {
    /// Applies every committed command. Derived event frames are compared with the existing ones;
    /// missing ones are appended, and committed once their command frame is applied. `on_frame` is
    /// called after each frame with the position in the command log.
    ///
    /// # Errors
    /// [`RecoveryError`]; the node must stop.
    pub fn replay(
        parts: RecoveryParts,
        on_frame: &mut dyn FnMut(Position),
    ) -> Result<Self, RecoveryError> {
        let RecoveryParts { mut engine, mut commands, existing_events, mut events } = parts;
        let mut replayed = Replayed::default();
        let mut sink = CompareOrAppend {
            committed: existing_events.committed(),
            existing: existing_events,
            events: &mut events,
            replayed: &mut replayed,
        };
        while let Some(frame) = commands.next_frame()? {
            apply_guarded(&mut engine, &frame, &mut sink)?;
            // Uncommitted frames are verified only together, once the replay has reached the last.
            if engine.chain().end == sink.events.chain().end {
                sink.events.commit(engine.chain().end);
            }
            sink.replayed.frames += 1;
            sink.replayed.commands += u64::from(frame.header.count);
            on_frame(frame.end());
        }
        if engine.chain().end < events.chain().end {
            return Err(RecoveryError::CommandsLost(engine.chain().next_start()));
        }
        events.commit(engine.chain().end);
        Ok(Self { engine, commands, events, replayed })
    }

    /// The engine after the last committed command.
    #[must_use]
    pub const fn engine(&self) -> &Engine {
        &self.engine
    }

    /// How many frames the replay has applied, compared and written.
    #[must_use]
    pub const fn replayed(&self) -> Replayed {
        self.replayed
    }

    /// Maps the pages of the tables that only orders with ids, channels or a long life use.
    pub fn prefault(&mut self) {
        self.engine.manager.prefault();
    }
}

impl fmt::Debug for RecoveredEngine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RecoveredEngine").field("replayed", &self.replayed).finish_non_exhaustive()
    }
}

/// Compares derived event frames with existing ones and appends those that are missing.
struct CompareOrAppend<'a> {
    existing: Reader,
    /// The commit position before the replay.
    committed: Position,
    events: &'a mut Writer,
    replayed: &'a mut Replayed,
}

impl FrameSink for CompareOrAppend<'_> {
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
