//! The state that gateways and the feed need to follow the event log from its current end.

use rialto_protocol::types::{Date, Nanos, OuchVersion, PortStanding, SessionId, Standing};

use super::Engine;
use super::definitions::port_defined;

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

    /// As [`Engine::standing`], for a reader with the events of the last day, which may be over.
    #[doc(hidden)]
    #[must_use]
    pub fn standing_in(&self, session: SessionId, midnight: Nanos) -> Standing {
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
