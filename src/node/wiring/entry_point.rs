//! Where in the event log gateways and feed begin, so that a start does not read the whole log.

use rialto_engine::Engine;
use rialto_event_store::Reader;
use rialto_protocol::types::ResumeState;

#[derive(Debug)]
pub(crate) struct EntryPoint {
    pub(crate) state: ResumeState,
}

impl EntryPoint {
    /// `engine` is that of the snapshot.
    pub(crate) fn of(engine: &Engine, events: &Reader) -> Self {
        // Damage before the snapshot concerns only the sessions that ask for those messages.
        let last_day = events.days_back().next();
        Self { state: engine.resume_state(last_day.as_ref()) }
    }
}
