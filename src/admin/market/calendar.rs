//! The calendar's row in the registry, and the commands by which a venue follows it.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use rialto_client::SessionClient;
use rialto_config::market::{Defined, Market, TradingCalendar};
use rialto_config::{Config, Zone};
use rialto_control_plane::operator;
use rialto_control_plane::registry::{
    Expect, Grant, Registry, RegistryError, Table, Write, Writer,
};
use rialto_protocol::types::command::{Calendar, CommandHeader, DayStart, Halt, Put, Resume};
use rialto_protocol::types::event::{CalendarSet, Event};
use rialto_protocol::types::{Date, Line, Nanos, Record as _, Refusal, Rules, SessionId};
use rialto_runtime::deadlines::DAY_START_DELAY;
use rialto_runtime::sys::process;
use zerocopy::{FromZeros as _, IntoBytes as _};

use super::actions::refused;
use super::day;
use super::operator::Requests;
use crate::AdminError;

const LOGIN_TIMEOUT: Duration = Duration::from_secs(5);

/// The calendar in force, if there is one.
///
/// # Errors
/// The row cannot be read.
pub fn stored(registry: &Registry) -> Result<Option<TradingCalendar>, RegistryError> {
    Ok(registry.get(Table::CALENDAR, TradingCalendar::ROW)?.map(|row| row.value))
}

/// The commands that give a new log the calendar of `market`.
///
/// # Panics
/// Never: the limits of the market file keep a calendar inside a row, and the table has no key.
#[must_use]
pub fn first_commands(market: &Market) -> Vec<Line> {
    let commands = market.calendar().map(|calendar| write(Some(calendar)).commands(&Grant::none()));
    commands.transpose().expect("a calendar fits into a row").unwrap_or_default()
}

fn write(calendar: Option<&TradingCalendar>) -> Write {
    match calendar {
        Some(calendar) => {
            Write::store(Table::CALENDAR, TradingCalendar::ROW, Expect::Any, calendar)
        }
        None => Write::delete(Table::CALENDAR, TradingCalendar::ROW, Expect::Any),
    }
}

/// Without causes of halts, the end of a break would also end each instrument's own halt.
pub(super) fn check_breaks(market: &Market, defined: &Defined) -> Result<(), AdminError> {
    let is_old = defined.has_ports() && !defined.rules().halts_have_causes();
    if is_old && market.calendar().is_some_and(TradingCalendar::has_breaks) {
        return Err(refused(
            "calendar.breaks needs version 4 of the rules: run `rialto cluster activate 4`",
        ));
    }
    Ok(())
}

/// Refuses other special hours for the open day, whose auctions the engine has scheduled.
pub(super) fn check_open_day(
    there: Option<&TradingCalendar>,
    market: &Market,
    defined: &Defined,
) -> Result<(), AdminError> {
    let (Some(there), Some(wanted), Some(date)) = (there, market.calendar(), defined.open_date())
    else {
        return Ok(());
    };
    let special = |it: &TradingCalendar| {
        let [own, usual] = [Some(date), None].map(|on| it.schedules(on).as_bytes().to_vec());
        (own != usual).then_some(own)
    };
    if wanted.trades_on(date) && special(wanted) != special(there) {
        return Err(refused(format!(
            "the day of {date} has started, so the file cannot move its auctions; use `rialto \
             market phase` and `day-end`"
        )));
    }
    Ok(())
}

/// A change of the calendar's row.
#[derive(Debug)]
pub(super) struct Change {
    /// Empty if the row only follows a change of the schedules.
    pub(super) lines: Vec<String>,
    wanted: Option<TradingCalendar>,
}

impl Change {
    /// The change that `market` asks for. Gives `defined` the usual schedules in place of those of
    /// a half day, with which the market file must not be compared.
    pub(super) fn find(
        there: Option<&TradingCalendar>,
        market: &Market,
        defined: &mut Defined,
    ) -> Option<Self> {
        let lines = match (market.calendar(), there) {
            (None, None) => return None,
            (Some(wanted), None) => vec![format!("+ calendar: {wanted}")],
            (None, Some(there)) => vec![format!("- calendar: {there} -> days end at midnight")],
            (Some(wanted), Some(there)) => {
                for Calendar { opening_auction, open, closing_auction, close, group, .. } in
                    there.schedules(None)
                {
                    let blank = CalendarSet { group, ..CalendarSet::new_zeroed() };
                    let set =
                        CalendarSet { opening_auction, open, closing_auction, close, ..blank };
                    defined.learn(&Event::CalendarSet(&set));
                }
                if wanted == there {
                    return None;
                }
                wanted.changes_from(there)
            }
        };
        Some(Self { lines, wanted: market.calendar().cloned() })
    }

    pub(super) fn apply(&self, config: &Config) -> Result<(), AdminError> {
        let grant = Grant::operator(config).map_err(io::Error::other)?;
        let mut writer = Writer::new(operator::leader_admin(config)?, grant);
        writer.write(&write(self.wanted.as_ref())).map_err(io::Error::other)?;
        // The audit trail has no rows of the registry, so each change gets a signature.
        let mut session = operator::login(config)?;
        let mut requests = Requests::by_clock();
        for line in &self.lines {
            match requests.ask(&mut session, Put::signature(&process::operator(), line).lines()) {
                Ok(_) | Err(AdminError::Refused(Some(Refusal::Version))) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// The session of the program that follows the calendar. It learns from the log what its commands
/// have done.
#[derive(Debug)]
pub struct Clerk {
    session: SessionClient,
    requests: Requests,
}

impl Clerk {
    /// Logs in at a leader's administrative address.
    pub fn login(grant: &Grant, admin: SocketAddr) -> Result<Self, AdminError> {
        let session = grant.login(admin, LOGIN_TIMEOUT).map_err(io::Error::other)?;
        Ok(Self { session, requests: Requests::by_clock() })
    }

    /// The session id of the last day.
    #[must_use]
    pub fn session(&self) -> SessionId {
        self.session.session()
    }

    /// Sets a schedule for the next day.
    pub fn set(&mut self, schedule: &Calendar) -> Result<(), AdminError> {
        self.requests.ask(&mut self.session, schedule.lines()).map(drop)
    }

    /// Halts the market for a break.
    pub fn begin_break(&mut self) -> Result<(), AdminError> {
        let header = CommandHeader::internal::<Halt>(Nanos::ZERO);
        let halt = Halt { header, reason: TradingCalendar::BREAK, ..Halt::new_zeroed() };
        self.requests.ask(&mut self.session, halt.lines()).map(drop)
    }

    /// Ends a break with the usual auctions.
    pub fn end_break(&mut self, rules: Rules) -> Result<(), AdminError> {
        let header = CommandHeader::internal::<Resume>(Nanos::ZERO);
        let reason = if rules.halts_replace_breaks() { Rules::BREAK } else { [0; 4] };
        let resume = Resume { header, reason, ..Resume::new_zeroed() };
        self.requests.ask(&mut self.session, resume.lines()).map(drop)
    }

    /// Ends the day.
    pub fn end_day(&mut self, is_break: bool) -> Result<(), AdminError> {
        self.requests
            .ask(&mut self.session, day::end_command().for_break(is_break).lines())
            .map(drop)
    }

    /// Ends a day after which the next begins at once, in the phases that operators have set.
    pub fn end_day_keeping_phases(&mut self) -> Result<(), AdminError> {
        let end = day::end_command().keeping_phases(true);
        self.requests.ask(&mut self.session, end.lines()).map(drop)
    }

    /// Starts a day of `date` at the log time `now`, and returns its session id. `due` is the
    /// calendar's start of the first day of that date that the log lacks.
    ///
    /// If that time has passed, the hosts may have come back from earlier disk images, and the day
    /// may have traded already. Its session id then comes from the clock, so that it is a new one.
    pub fn start_day(
        &mut self,
        (date, midnight): (Date, Nanos),
        zone: &Zone,
        due: Nanos,
        now: Nanos,
    ) -> Result<SessionId, AdminError> {
        let mut used = self.session();
        if now.since(due) > Nanos::from_secs(DAY_START_DELAY.seconds()) {
            used = used.max(date.session_by_clock(now.since(zone.midnight(date))));
        }
        let (_, start) = day::command(Some(date), zone, now, used)?;
        self.requests.ask(&mut self.session, DayStart { midnight, ..start }.lines())?;
        Ok(start.session)
    }
}
