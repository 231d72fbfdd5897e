//! `rialto market day-start` and `day-end`. The operator's own session ends and begins with the
//! day.

use rialto_config::Zone;
use rialto_console::println;
use rialto_engine::DAY_LENGTH_MAX;
use rialto_protocol::types::command::{CommandHeader, DayEnd, DayStart, TimeZone};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{Date, Nanos, Record, Refusal, SessionId};
use rialto_runtime::agent::real_time;
use zerocopy::FromZeros as _;

use super::operator::{Answer, Operator, answer};
use crate::AdminError;

pub(super) fn end(operator: &Operator) -> Result<(), AdminError> {
    let mut session = operator.login(SessionId::BLANK, 0)?;
    match operator.requests().ask(&mut session, end_command().lines())? {
        Answer::Done => println!("day of session {} ended", session.session()),
        Answer::SessionOver => return Err(AdminError::DayRolled),
    }
    Ok(())
}

pub(super) const fn end_command() -> DayEnd {
    DayEnd { header: CommandHeader::internal::<DayEnd>(Nanos::ZERO), request: 0, reserved: [0; 32] }
}

/// Starts a day in the market's time zone. The first attempt assumes UTC; if the market has another
/// zone, the node's refusal tells which. A date is refused only in the zone that the node has told.
pub(super) fn start(operator: &Operator, date: Option<Date>) -> Result<(), AdminError> {
    let mut session = operator.login(SessionId::BLANK, 0)?;
    let mut requests = operator.requests();
    let mut known: Option<Zone> = None;
    let (date, day, answered) = loop {
        let zone = known.clone().unwrap_or(Zone::UTC);
        let attempt = match command(date, &zone, real_time(), session.session()) {
            Err(error) if known.is_some() => return Err(error),
            attempt => attempt,
        };
        let sent = attempt.as_ref().map_or_else(|_| zone_probe(), |(_, day)| *day);
        let mut told = None;
        let answered = requests.ask_seeing(&mut session, sent.lines(), &mut |event| {
            if let Event::TimeZoneSet(set) = event {
                told = Some(set.name);
            }
        });
        match (answered, told) {
            (Err(AdminError::Refused(Some(Refusal::TimeZone))), Some(name)) => {
                let markets = Zone::of_record(&name).filter(|zone| known.as_ref() != Some(zone));
                let name = || String::from_utf8_lossy(&name).trim_end().to_owned();
                known = Some(markets.ok_or_else(|| AdminError::UnknownZone(name()))?);
            }
            (Err(error @ AdminError::Refused(Some(Refusal::Day))), _) => return Err(error),
            (answered, _) => {
                let (date, day) = attempt?;
                break (date, day, answered?);
            }
        }
    };
    // The operator's own session restarts with the day, so the answer is in the new session.
    if answered == Answer::SessionOver && operator.uses_cluster_key() {
        // The next login may get another port, which lacks the answer. The session id tells it.
        session = operator.login(SessionId::BLANK, 0)?;
        if session.session() != day.session {
            return Err(AdminError::DayRolled);
        }
    } else if answered == Answer::SessionOver {
        session = operator.login(day.session, 1)?;
        if answer(&mut session, requests.last())? == Answer::SessionOver {
            return Err(AdminError::DayRolled);
        }
    }
    println!("day {date} started, session {}", session.session());
    Ok(())
}

/// The command that starts `date`, by default today, at the time `now`, after the session `last`.
pub(super) fn command(
    date: Option<Date>,
    zone: &Zone,
    now: Nanos,
    last: SessionId,
) -> Result<(Date, DayStart), AdminError> {
    let (today, begun) = zone.today(now);
    let date = date.unwrap_or(today);
    let midnight = if date == today { begun } else { zone.midnight(date) };
    if midnight > now || now.since(midnight) >= DAY_LENGTH_MAX {
        return Err(AdminError::NotToday { date, today, zone: zone.name().to_owned() });
    }
    let session =
        date.session(date.generation_after(last).ok_or(AdminError::NoMoreSessions(date))?);
    if session.0 < last.0 {
        return Err(AdminError::DayPassed { date, last });
    }
    let header = CommandHeader::internal::<DayStart>(Nanos::ZERO);
    let day = DayStart { header, midnight, date: date.number(), session, ..DayStart::new_zeroed() };
    Ok((date, day.in_zone(&zone.record())))
}

/// A command that starts no day: it has no date, and a zone that no market has. So the node's
/// refusal tells the market's zone.
fn zone_probe() -> DayStart {
    let header = CommandHeader::internal::<DayStart>(Nanos::ZERO);
    DayStart { header, ..DayStart::new_zeroed() }.in_zone(&[b'?'; TimeZone::NAME_BYTES])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_is_judged_in_the_markets_zone() {
        // 2026-01-14 23:50 UTC is the morning of the 15th in Tokyo.
        let now = Nanos::from_secs(1_768_434_600);
        let start = |date: &str, zone, last| {
            let (zone, last) = (Zone::named(zone).unwrap(), SessionId::new(last).unwrap());
            match command(date.parse().ok(), &zone, now, last) {
                Ok((_, day)) => day.session.to_string(),
                Err(error) => error.to_string(),
            }
        };
        assert_eq!(start("2026-01-15", "Asia/Tokyo", "2601140001"), "2601150001");
        assert_eq!(
            start("2026-01-15", "UTC", "2601140001"),
            "2026-01-15 cannot be started now: in UTC it is 2026-01-14"
        );
        assert_eq!(start("2026-01-14", "Asia/Tokyo", "2601140001"), "2601140002");
        assert_eq!(
            start("2026-01-14", "Asia/Tokyo", "2601150001"),
            "2026-01-14 cannot be started: a later day has already had the session 2601150001 \
             (YYMMDD and a number); start that day again, or a later one"
        );
    }
}
