//! The trading day: its start emits every definition again, its end cancels or parks every
//! order.
//!
//! No session of a broker and no sequence number of a stream outlives it.

use rialto_protocol::types::command::{DayEnd, DayStart, TimeZone};
use rialto_protocol::types::event::{DayEnded, DayStarted, EventHeader};
use rialto_protocol::types::{
    Date, DownReason, Nanos, Phase, PortId, PortKind, Refusal, SessionId, SystemCode,
};

use crate::administration::Requester;
use crate::administration::changes::time_zone_set;
use crate::administration::definitions::system_message;
use crate::events::{EventSink, Route};
use crate::{Day, Engine};

impl Engine {
    /// Starts the day.
    pub(crate) fn start_day(
        &mut self,
        start: &DayStart,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        if self.day.is_some() {
            return Err(Refusal::Day);
        }
        let &DayStart { date, midnight, session, .. } = start;
        let is_utc = TimeZone::is_utc(&self.time_zone) && TimeZone::is_utc(start.time_zone());
        if !is_utc && self.time_zone != *start.time_zone() {
            // Tells the sender in which time zone to compute the midnight.
            let zone = time_zone_set(&self.time_zone, 0);
            self.emit(Route::port(requester.port), &zone, out);
            return Err(Refusal::TimeZone);
        }
        let name = generation(session, date).map(|generation| (date, generation));
        // Streams are numbered from 1 each day, so the session id must never have been used before:
        // clients would take messages of one session for those of the other.
        let name = name.filter(|name| *name > self.last_day).ok_or(Refusal::Invalid)?;
        let begun = self.now.0.checked_sub(midnight.0).ok_or(Refusal::Invalid)?;
        if Date::from_number(date).is_none() || begun >= DAY_LENGTH_MAX.0 {
            return Err(Refusal::Invalid);
        }
        self.end_sessions_of_day(out);
        self.take_due_actions(date, out);
        if start.follows_loss() {
            self.lapse_all_parked();
        }
        self.conditional.is_busy = true;
        let (last_date, _) = std::mem::replace(&mut self.last_day, name);
        self.day = Some(Day { date, midnight, session });
        self.manager.start_day(date != last_date, self.events.next_sequence());
        self.events.start_day();
        self.start_phases(midnight);
        let started = DayStarted {
            header: EventHeader::new::<DayStarted>(),
            request: requester.request,
            midnight,
            date,
            session,
            reserved: [0; 58],
        };
        self.emit(Route::port(requester.port).and_feed(true), &started, out);
        self.emit_everything(out);
        self.emit_rows(out);
        self.emit_system(SystemCode::StartOfSystem, out);
        let instruments = self.manager.instruments.rows();
        let trades = instruments.iter().any(|row| row.trading.phase == Phase::Continuous);
        if trades || self.phases.calendar.is_empty() {
            self.emit_start_of_market(out);
        }
        Ok(())
    }

    /// Ends the day.
    pub(crate) fn end_day(
        &mut self,
        end: &DayEnd,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        if self.day.is_none() {
            return Err(Refusal::Day);
        }
        self.carry_all(out);
        self.end_phases(end, out);
        self.emit_system(SystemCode::EndOfSystem, out);
        self.emit(Route::FEED, &system_message(SystemCode::EndOfMessages), out);
        self.end_sessions_of_day(out);
        self.day = None;
        assert!(self.manager.wallet.is_conserved(), "balances are not conserved");
        let ended = DayEnded {
            header: EventHeader::new::<DayEnded>(),
            request: requester.request,
            reserved: [0; 16],
        };
        self.emit(Route::port(requester.port), &ended, out);
        Ok(())
    }

    fn end_sessions_of_day(&mut self, out: &mut dyn EventSink) {
        for number in 1..=self.manager.ports.len() {
            let port = self.manager.ports.get(number).expect("numbers are dense");
            if port.is_of_the_day() {
                self.deadlines.grace.disarm(number);
                self.end_session(PortId(number), DownReason::EndOfSession, out);
            }
        }
    }

    /// Sends a system message to every order entry port, every firm and the feed, once each: the
    /// stream of a firm would otherwise get it once for every port.
    fn emit_system(&mut self, code: SystemCode, out: &mut dyn EventSink) {
        let message = system_message(code);
        for number in 1..=self.manager.ports.len() {
            let port = self.manager.ports.get(number).expect("numbers are dense");
            if port.kind == PortKind::OrderEntry {
                self.emit(Route::port(port.id), &message, out);
            }
        }
        for number in 1..=self.manager.firms.len() {
            let firm = self.manager.firms.get(number).expect("numbers are dense");
            self.emit(Route::firm(firm.id), &message, out);
        }
        self.emit(Route::FEED, &message, out);
    }
}

/// A day must start less than this after its midnight, from which the wire's timestamps count.
pub const DAY_LENGTH_MAX: Nanos = Nanos::from_secs(48 * 3_600);

/// The generation in a session id: the four digits after YYMMDD. `None` if the id is not of this
/// `date`.
fn generation(session: SessionId, date: u32) -> Option<u32> {
    let (day, generation) = session.0.split_at(6);
    let day = number(day)?;
    (day == date % 1_000_000).then(|| number(generation))?
}

/// Parses decimal digits.
fn number(digits: &[u8]) -> Option<u32> {
    digits.iter().try_fold(0, |number, digit| {
        digit.is_ascii_digit().then(|| number * 10 + u32::from(digit - b'0'))
    })
}
