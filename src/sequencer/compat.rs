//! Constructors that are kept for programs written against a release. Each adapts to `open`.

use std::sync::Arc;

use rialto_event_store::{Durability, Writer};
use rialto_protocol::types::Line;
use rialto_protocol::types::command::TermStart;
use rialto_runtime::agent::{Alarm, Progress, SystemClock, Tracer};
use rialto_runtime::counters::CounterBlock;
use rialto_runtime::ring::Consumer;

use crate::{Intake, Sequencer, SequencerParts};

impl Sequencer {
    /// Creates the sequencer for the term in `start`, which continues at the end of `log`. The
    /// first command is `start`, then come the records of `proposals`, then those in the rings.
    ///
    /// With equal receive times, the earlier ring in `inputs` goes first.
    #[must_use]
    pub fn new(
        log: Writer,
        durability: Durability,
        start: &TermStart,
        proposals: &[Line],
        inputs: Vec<Consumer>,
        published: CounterBlock,
    ) -> Self {
        Self::open(SequencerParts {
            log,
            durability,
            syncer: None,
            durability_switch: None,
            start: *start,
            proposals: proposals.to_vec(),
            inputs,
            system_clock: SystemClock::STEADY,
            alarm: Alarm::default(),
            tracer: Tracer::default(),
            progress: Arc::default(),
            published,
        })
    }

    /// Tells the gateways which frames are appended, and waits for their older arrivals. It must be
    /// called before the first duty cycle.
    #[doc(hidden)]
    #[must_use]
    pub fn sharing(self, progress: Arc<Progress>) -> Self {
        let mut intake = Intake::open(self.intake.inputs, Arc::clone(&progress));
        intake.put_first(self.intake.first);
        Self { intake, progress, ..self }
    }

    /// Reports to `tracer` when the traced order passes the sequencer.
    #[must_use]
    pub fn traced(self, tracer: Tracer) -> Self {
        Self { tracer, ..self }
    }
}

impl Intake {
    /// Merges `inputs`. With equal receive times, the earlier ring in the list goes first.
    #[must_use]
    pub fn new(inputs: Vec<Consumer>) -> Self {
        Self::open(inputs, Arc::default())
    }
}
