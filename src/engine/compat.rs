//! Constructors, builders and names of released versions. They are adapters for the programs that
//! were written against those versions; Rialto itself uses none of them.

use std::sync::Arc;

use rialto_event_store::{Reader, Writer};
use rialto_protocol::types::{InstrumentId, OrderHandle, Position, Price};
use rialto_runtime::agent::{Progress, Tracer};
use rialto_runtime::counters::CounterBlock;
use rialto_runtime::ring::Producer;

use crate::matching::{BookSide, Books};
use crate::{
    Engine, EngineAgent, EngineParts, OnClose, RecoveredEngine, RecoveryError, RecoveryParts,
    Replayed,
};

impl EngineAgent {
    /// Applies every committed command from the position of `engine` and `commands` to the end of
    /// the log. Derived event frames are compared with those that `existing` still holds; missing
    /// ones are appended to `events`, and committed once their command frame is applied.
    /// Counters are published in `published`:
    /// [`EngineCounters`](crate::EngineCounters), then [`EngineGauges`](crate::EngineGauges).
    /// `progress` is called after each frame with the position in the command log.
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
        let logs = RecoveryParts { engine, commands, existing_events: existing, events };
        let recovered = RecoveredEngine::replay(logs, progress)?;
        let replayed = recovered.replayed();
        let mut parts = EngineParts::standalone(recovered);
        parts.published.engine = published;
        Ok((Self::open(parts), replayed))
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
        self.proposed = self.engine().last_sample();
        self.state_hashes = proposals;
        self
    }

    /// Publishes [`FastPathCounters`](crate::FastPathCounters) in this block.
    #[must_use]
    pub fn counting_fast_path(mut self, fast_path: CounterBlock) -> Self {
        self.published.fast_path = fast_path;
        self
    }

    /// Tells the gateways which frames are applied.
    #[doc(hidden)]
    #[must_use]
    pub fn sharing(mut self, progress: Arc<Progress>) -> Self {
        self.progress = progress;
        self
    }

    /// Reports to `tracer` when the traced order is committed and applied.
    #[must_use]
    pub fn traced(mut self, tracer: Tracer) -> Self {
        self.tracer = tracer;
        self
    }

    /// Whether the node refuses the new orders of all firms.
    #[must_use]
    pub fn refuses_orders(&self) -> bool {
        self.engine().refuses_orders()
    }
}

impl Books {
    /// See [`Books::prefetch`].
    #[deprecated(note = "renamed to `prefetch`")]
    pub fn expect(&self, handle: OrderHandle) {
        self.prefetch(handle);
    }

    /// See [`Books::prefetch_level`].
    #[deprecated(note = "renamed to `prefetch_level`")]
    pub fn expect_level(&self, instrument: InstrumentId, side: BookSide, price: Price) {
        self.prefetch_level(instrument, side, price);
    }

    /// See [`Books::prefetch_youngest`].
    #[deprecated(note = "renamed to `prefetch_youngest`")]
    pub fn expect_youngest(&self, level: u32) {
        self.prefetch_youngest(level);
    }

    /// See [`Books::prefetch_removal`].
    #[deprecated(note = "renamed to `prefetch_removal`")]
    pub fn expect_removal(&self, handle: OrderHandle) {
        self.prefetch_removal(handle);
    }
}
