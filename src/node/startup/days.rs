//! The trading days that a node starts by itself: the first one, and one after commands may have
//! been lost. No session id is ever used twice.

use rialto_config::Zone;
use rialto_engine::{DAY_LENGTH_MAX, Engine};
use rialto_protocol::types::command::{Command, CommandHeader, DayEnd, DayStart};
use rialto_protocol::types::{Date, Line, Nanos, Record as _, SessionId, split_record};
use tracing::warn;
use zerocopy::FromZeros as _;

/// The first trading day of an empty log, in its market's time zone: today, or the date of the
/// session `used` if that is later.
pub(crate) fn first_day(market: &[Line], now: Nanos, used: SessionId) -> DayStart {
    let zone = zone_of(market);
    let (date, session) = zone.date_of(now).session_behind(used);
    day_start(date, now, session, &zone)
}

/// The time zone that the market's commands set.
fn zone_of(market: &[Line]) -> Zone {
    let mut zone = Zone::UTC;
    let mut rest = market;
    while let Ok((command, behind)) = split_record(rest) {
        if let Ok(Command::TimeZone(set)) = Command::parse(command) {
            zone = Zone::of_record(&set.name).unwrap_or(zone);
        }
        rest = behind;
    }
    zone
}

pub(crate) fn zone_in(engine: &Engine) -> Zone {
    Zone::of_record(engine.time_zone()).unwrap_or_else(|| {
        let name = String::from_utf8_lossy(engine.time_zone());
        warn!(
            zone = name.trim_end(),
            "this program does not know the market's time zone; the trading day continues in UTC"
        );
        Zone::UTC
    })
}

/// The highest session id that a lost history can have used, if no record of it is left. It comes
/// from the clock, because a counter that was restored from a copy would repeat.
pub(crate) fn used_by_now(engine: &Engine, now: Nanos) -> SessionId {
    let now = now.max(engine.log_time());
    let (today, midnight) = zone_in(engine).today(now);
    today.session_by_clock(now.since(midnight))
}

/// The commands that put the log past the session `used` after commands may have been lost, and
/// their session id. An open day ends and starts again. Between two days, an empty day starts and
/// ends, because operators take the next id from the log; `None` if the log has reached `used`
/// and has no order to cancel.
pub(crate) fn day_after_loss(
    engine: &Engine,
    used: SessionId,
    now: Nanos,
) -> Option<(Vec<Line>, SessionId)> {
    let last = engine.last_session()?;
    if engine.day().is_none() && last >= used && !engine.may_carry_orders() {
        return None;
    }
    let (commands, session) = day_around(engine, used, now, &[])?;
    if engine.day().is_some() {
        warn!(from = %last, to = %session, "committed commands may be lost: the trading day \
                                            continues under a new session id");
    } else {
        warn!(from = %last, to = %session, "trading days may be lost: an empty day skips their \
                                            session ids");
    }
    Some((commands, session))
}

/// As [`day_after_loss`], but always with a new day, whose first commands are `inside`. `None` if
/// the log has had no day.
pub(crate) fn day_around(
    engine: &Engine,
    used: SessionId,
    now: Nanos,
    inside: &[Line],
) -> Option<(Vec<Line>, SessionId)> {
    let now = now.max(engine.log_time());
    let zone = zone_in(engine);
    let last = engine.last_session()?;
    let date = match engine.day() {
        Some(day) => Date::from_number(day.date).expect("the engine takes no other"),
        None => zone.date_of(now),
    };
    let (date, session) = date.session_behind(last.max(used));
    let start = day_start(date, now, session, &zone).in_zone(engine.time_zone());
    let start = start.following_loss(engine.may_carry_orders());
    let header = CommandHeader::internal::<DayEnd>(now);
    let end = DayEnd { header, request: 0, reserved: [0; 32] };
    let commands = if engine.day().is_some() {
        [end.lines(), start.lines(), inside]
    } else {
        [start.lines(), inside, end.lines()]
    };
    Some((commands.concat(), session))
}

/// The start of the trading day `date`. Timestamps count from its midnight or, if the engine would
/// refuse that because it is in the future or too long ago, from today's midnight.
fn day_start(date: Date, now: Nanos, session: SessionId, zone: &Zone) -> DayStart {
    let midnight = zone.midnight(date);
    let begun = now.0.checked_sub(midnight.0);
    let is_near = begun.is_some_and(|begun| begun < DAY_LENGTH_MAX.0);
    let day = DayStart {
        header: CommandHeader::internal::<DayStart>(now),
        midnight: if is_near { midnight } else { zone.today(now).1 },
        date: date.number(),
        session,
        ..DayStart::new_zeroed()
    };
    day.in_zone(&zone.record())
}
