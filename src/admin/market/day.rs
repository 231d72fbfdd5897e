//! `rialto market day-start` and `day-end`. The operator's own session ends and begins with the
//! day.

use rialto_config::Zone;
use rialto_engine::DAY_LENGTH_MAX;
use rialto_protocol::types::command::{CommandHeader, DayEnd, DayStart};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{Date, Nanos, Record, Refusal, SessionId};
use rialto_runtime::agent::real_time;
use zerocopy::FromZeros as _;

use super::operator::{Answer, Operator, answer};
use crate::CliError;

pub(super) fn end(operator: &Operator) -> Result<(), CliError> {
    let mut session = operator.login(SessionId::BLANK, 0)?;
    let header = CommandHeader::internal::<DayEnd>(Nanos::ZERO);
    let end = DayEnd { header, request: 0, reserved: [0; 32] };
    match operator.requests().ask(&mut session, end.lines())? {
        Answer::Done => println!("day of session {} ended", session.session()),
        Answer::SessionOver => return Err(CliError::DayRolled),
    }
    Ok(())
}

/// Starts a day in the market's time zone. The first attempt assumes UTC; if the market has another
/// zone, the node's refusal tells which.
pub(super) fn start(operator: &Operator, date: Option<Date>) -> Result<(), CliError> {
    let mut session = operator.login(SessionId::BLANK, 0)?;
    let mut requests = operator.requests();
    let mut zone = Zone::UTC;
    let (date, day, answered) = loop {
        let now = real_time();
        let (today, begun) = zone.today(now);
        let date = date.unwrap_or(today);
        let midnight = if date == today { begun } else { zone.midnight(date) };
        if midnight > now || now.since(midnight) >= DAY_LENGTH_MAX {
            return Err(CliError::NotToday { date, today, zone: zone.name().to_owned() });
        }
        let generation = date.generation_after(session.session());
        let generation = generation.ok_or(CliError::NoMoreSessions(date))?;
        let day = DayStart {
            header: CommandHeader::internal::<DayStart>(Nanos::ZERO),
            midnight,
            date: date.number(),
            session: date.session(generation),
            ..DayStart::new_zeroed()
        };
        let command = day.in_zone(&zone.record());
        let mut told = None;
        let answered = requests.ask_seeing(&mut session, command.lines(), &mut |event| {
            if let Event::TimeZoneSet(set) = event {
                told = Some(set.name);
            }
        });
        match (answered, told) {
            (Err(CliError::Refused(Some(Refusal::TimeZone))), Some(name)) => {
                let name = || String::from_utf8_lossy(&name).trim_end().to_owned();
                let markets = Zone::of_record(&told.expect("there is one"));
                let markets = markets.filter(|markets| *markets != zone);
                zone = markets.ok_or_else(|| CliError::UnknownZone(name()))?;
            }
            (answered, _) => break (date, day, answered?),
        }
    };
    // The operator's own session restarts with the day, so the answer is in the new session.
    if answered == Answer::SessionOver {
        session = operator.login(day.session, 1)?;
        if answer(&mut session, requests.last())? == Answer::SessionOver {
            return Err(CliError::DayRolled);
        }
    }
    println!("day {date} started, session {}", session.session());
    Ok(())
}
