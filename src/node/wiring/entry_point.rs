//! Where in the event log gateways and feed begin, so that a start does not read the whole log.

use rialto_engine::Engine;
use rialto_event_store::{Reader, StoreError};
use rialto_market_data::MarketData;
use rialto_protocol::types::event::DayStarted;
use rialto_protocol::types::{FirmId, Position, Standing};

#[derive(Debug)]
pub(crate) struct EntryPoint {
    /// The start of the last day, which repeats all definitions, if the log has it.
    pub(crate) day: Option<Position>,
    /// The state of all streams at a later snapshot.
    pub(crate) standing: Option<Standing>,
    /// Whether the day had ended at that snapshot.
    pub(crate) is_day_over: bool,
    /// The firms that were stopped then.
    pub(crate) stopped: Vec<FirmId>,
}

impl EntryPoint {
    /// `engine` is that of the snapshot.
    pub(crate) fn of(engine: &Engine, events: &Reader) -> Self {
        // Damage before the snapshot concerns only the sessions that ask for those messages.
        let day = events.days_back().next().map(|(frame, started)| (frame.start, started));
        let standing = match day {
            Some((day, DayStarted { session, midnight, .. })) => {
                Some(engine.standing_in(session, midnight)).filter(|it| it.position > day)
            }
            None => engine.standing(),
        };
        let firms = engine.order_manager().firms.rows().iter();
        let stopped = firms.filter(|firm| firm.is_stopped()).map(|firm| firm.id).collect();
        Self { day: day.map(|day| day.0), stopped, standing, is_day_over: engine.day().is_none() }
    }

    pub(crate) fn place(&self, feed: MarketData) -> Result<MarketData, StoreError> {
        match &self.standing {
            Some(standing) if !self.is_day_over => feed.resume(standing),
            _ if self.day.is_some() => feed.near_the_end(),
            _ => Ok(feed),
        }
    }
}
