//! The state that gateways and the feed need to follow the event log from its current end.

use rialto_protocol::types::event::DayStarted;
use rialto_protocol::types::{
    Date, FrameHeader, Nanos, OuchVersion, PortStanding, ResumeState, SessionId, Standing,
};

use crate::Engine;
use crate::administration::definitions::port_defined;

impl Engine {
    /// The session id of the latest trading day, open or not; `None` before the first.
    #[doc(hidden)]
    #[must_use]
    pub fn last_session(&self) -> Option<SessionId> {
        let (date, generation) = self.last_day;
        let generation = u16::try_from(generation).ok().filter(|own| *own <= Date::GENERATION_MAX);
        Some(Date::from_number(date)?.session(generation?))
    }

    /// Returns that state as it is after the last command frame. `None` while no day is open,
    /// because streams restart with the day, and if a port speaks OUCH 4.2, because only the day's
    /// events have its order tokens.
    #[must_use]
    pub fn standing(&self) -> Option<Standing> {
        let day = self.day.as_ref()?;
        let mut ports = self.manager.ports.rows().iter();
        let has_tokens = ports.any(|port| port.ouch_version == OuchVersion::V42);
        (!has_tokens).then(|| self.standing_in(day.session, day.midnight))
    }

    /// The state from which a node's gateways and feed start. `last_day` is the last start of a day
    /// in the event log, with its frame; that day may be over.
    #[doc(hidden)]
    #[must_use]
    pub fn resume_state(&self, last_day: Option<&(FrameHeader, DayStarted)>) -> ResumeState {
        let standing = match last_day {
            Some((frame, started)) => {
                let standing = self.standing_in(started.session, started.midnight);
                // A snapshot from before the start of the day says nothing about its streams.
                (standing.position > frame.start).then_some(standing)
            }
            None => self.standing(),
        };
        let firms = self.manager.firms.rows().iter();
        ResumeState {
            day_start: last_day.map(|(frame, _)| frame.start),
            standing,
            is_day_over: self.day.is_none(),
            stopped_firms: firms.filter(|firm| firm.is_stopped()).map(|firm| firm.id).collect(),
        }
    }

    fn standing_in(&self, session: SessionId, midnight: Nanos) -> Standing {
        let manager = &self.manager;
        let ports = manager.ports.rows().iter().map(|port| PortStanding {
            defined: port_defined(port, 0),
            epoch: port.epoch,
            stream: port.stream.end(),
        });
        let instruments = || manager.instruments.rows().iter();
        let firms = manager.firms.rows().iter().map(|firm| firm.stream.end());
        Standing {
            position: self.events.chain().end,
            session,
            midnight,
            version: self.version(),
            feed_sequence: self.events.feed_sequence(),
            symbols: instruments().map(|row| row.symbol).collect(),
            price_decimals: instruments().map(|row| row.price_decimals).collect(),
            ports: ports.collect(),
            firm_codes: manager.firms.rows().iter().map(|firm| firm.code).collect(),
            firms: firms.collect(),
        }
    }
}
