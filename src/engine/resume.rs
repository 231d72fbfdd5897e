//! The state that gateways and the feed need to follow the event log from its current end.

use rialto_protocol::types::event::DayStarted;
use rialto_protocol::types::{
    Date, FrameHeader, Nanos, OuchVersion, PortState, ResumePoint, ResumeState, SessionId,
};

use crate::Engine;
use crate::administration::definitions::port_defined;

impl Engine {
    /// The session id of the latest trading day, open or not; `None` before the first.
    #[must_use]
    pub fn last_session(&self) -> Option<SessionId> {
        let (date, generation) = self.last_day;
        let generation = u16::try_from(generation).ok().filter(|own| *own <= Date::GENERATION_MAX);
        Some(Date::from_number(date)?.session(generation?))
    }

    /// The point from which a node's gateways and feed start. `last_day` is the last start of a day
    /// in the event log, with its frame; that day may be over.
    #[must_use]
    pub fn resume_point(&self, last_day: Option<&(FrameHeader, DayStarted)>) -> ResumePoint {
        let state = match last_day {
            Some((frame, started)) => {
                let state = self.resume_state(started.session, started.midnight);
                // A snapshot from before the start of the day says nothing about its streams.
                (state.position > frame.start).then_some(state)
            }
            None => self.state_of_open_day(),
        };
        ResumePoint { day_start: last_day.map(|(frame, _)| frame.start), state }
    }

    /// The state for a log that no longer has the start of the day. `None` while no day is open,
    /// because streams restart with the day, and if a port speaks OUCH 4.2, because only the day's
    /// events have its order tokens.
    fn state_of_open_day(&self) -> Option<ResumeState> {
        let day = self.day.as_ref()?;
        let mut ports = self.manager.ports.rows().iter();
        let has_tokens = ports.any(|port| port.ouch_version == OuchVersion::V42);
        (!has_tokens).then(|| self.resume_state(day.session, day.midnight))
    }

    /// The state after the last command frame.
    fn resume_state(&self, session: SessionId, midnight: Nanos) -> ResumeState {
        let manager = &self.manager;
        let ports = manager.ports.rows().iter().map(|port| PortState {
            defined: port_defined(port, 0),
            epoch: port.epoch,
            stream: port.stream.end(),
        });
        let instruments = || manager.instruments.rows().iter();
        let firms = || manager.firms.rows().iter();
        ResumeState {
            position: self.events.chain().end,
            session,
            is_day_over: self.day.is_none(),
            midnight,
            version: self.version(),
            feed_sequence: self.events.feed_sequence(),
            symbols: instruments().map(|row| row.symbol).collect(),
            price_decimals: instruments().map(|row| row.price_decimals).collect(),
            ports: ports.collect(),
            firm_codes: firms().map(|firm| firm.code).collect(),
            firms: firms().map(|firm| firm.stream.end()).collect(),
            stopped_firms: firms().filter(|firm| firm.is_stopped()).map(|firm| firm.id).collect(),
        }
    }
}
