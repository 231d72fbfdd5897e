//! Decides from the calendar and the last day of the log what is to be done next. Pure, and
//! independent of who did what before, so a new leader continues where the old one stopped.

use rialto_config::Zone;
use rialto_config::market::{TradingCalendar, TradingDay};
use rialto_protocol::types::{Date, Nanos, SessionId};

/// The last trading day of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LastDay {
    pub(super) date: Date,
    pub(super) session: SessionId,
    pub(super) started: Nanos,
    pub(super) ended: Option<Nanos>,
}

/// The next thing that the calendar does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Ends the open day at this time.
    End(Nanos),
    /// Starts this day.
    Start(TradingDay),
    /// Starts the day after one that has reached its limit at this time, without a calendar.
    StartAfterLimit(Nanos),
    /// Begins a break at this time.
    Halt(Nanos),
    /// Ends the break at this time.
    Resume(Nanos),
}

impl Step {
    /// The value of the counter `health.calendar_break`.
    pub(super) const fn break_code(self) -> u64 {
        match self {
            Self::End(_) | Self::Start(_) | Self::StartAfterLimit(_) => 0,
            Self::Halt(_) => 1,
            Self::Resume(_) => 2,
        }
    }

    pub(super) const fn due(self) -> Nanos {
        match self {
            Self::End(at)
            | Self::StartAfterLimit(at)
            | Self::Halt(at)
            | Self::Resume(at)
            | Self::Start(TradingDay { start: at, .. }) => at,
        }
    }
}

/// The next step at `now`; `None` if the calendar has no further day.
pub(super) fn next(
    calendar: &TradingCalendar,
    zone: &Zone,
    last: LastDay,
    now: Nanos,
) -> Option<Step> {
    let own = own_day(calendar, zone, last);
    if last.ended.is_none() {
        // A day outside the calendar is the operator's until the calendar's next one.
        let mut later = calendar.days_from(now, zone).map(|day| day.start);
        return own.map(|day| day.end).or_else(|| later.next()).map(Step::End);
    }
    let used = own.filter(|day| has_used(last, *day));
    let mut days = calendar.days_from(now, zone);
    days.find(|day| Some(*day) != used && day.date >= last.date).map(Step::Start)
}

/// The calendar's day that the last day stands for, also if an operator has started it early.
fn own_day(calendar: &TradingCalendar, zone: &Zone, last: LastDay) -> Option<TradingDay> {
    let mut same_date = calendar.days_of(last.date, zone);
    same_date.find(|day| day.end > last.started).or_else(|| {
        calendar.days_from(last.started, zone).next().filter(|day| day.start <= last.started)
    })
}

/// Whether the last day has ended, and has taken the place of `own`, its day in the calendar. The
/// empty day after a loss of history starts and ends at once, and replaces no real one.
fn has_used(last: LastDay, own: TradingDay) -> bool {
    last.ended.is_some_and(|ended| ended >= own.start && ended > last.started)
}

/// The first day of the date of `next` that the log lacks: `next` itself, unless an outage has
/// skipped an earlier one.
pub(super) fn first_missing(
    calendar: &TradingCalendar,
    zone: &Zone,
    last: LastDay,
    next: TradingDay,
) -> TradingDay {
    let used = own_day(calendar, zone, last).filter(|day| has_used(last, *day));
    let mut days = calendar.days_of(next.date, zone);
    days.find(|day| day.end > last.started && Some(*day) != used).unwrap_or(next)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use rialto_config::market::Market;

    use super::*;

    /// A time in the week of Monday, 2026-11-23, such as "fri 17:00".
    fn at(text: &str) -> Nanos {
        let (day, time) = text.split_once(' ').unwrap();
        let days = ["mon", "tue", "wed", "thu", "fri", "sat", "sun", "next"];
        let day = days.iter().position(|name| *name == day).unwrap() as u64;
        let minutes = time[..2].parse::<u64>().unwrap() * 60 + time[3..].parse::<u64>().unwrap();
        let monday = "2026-11-23".parse::<Date>().unwrap().midnight();
        monday.after(Nanos::from_secs(day * 86_400 + minutes * 60))
    }

    fn step(hours: &str, (started, ended): (&str, &str), now: &str) -> (&'static str, Nanos) {
        let text = format!("calendar = {{ hours = [{hours}], holidays = [2026-11-26] }}");
        let market = Market::parse(Path::new("market.toml"), &text).unwrap();
        let (date, ended) = (Date::of(at(started)), (ended != "open").then(|| at(ended)));
        let last = LastDay { date, session: date.session(1), started: at(started), ended };
        match next(market.calendar().unwrap(), &Zone::UTC, last, at(now)).unwrap() {
            Step::End(due) => ("end", due),
            Step::Start(day) => ("start", day.start),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn the_calendar_respects_operators_and_catches_up_after_an_outage() {
        for (case, last, now, (what, due)) in [
            ("a usual day", ("mon 07:00", "open"), "mon 12:00", ("end", "mon 17:00")),
            ("a usual night", ("mon 07:00", "mon 17:00"), "mon 17:00", ("start", "tue 07:00")),
            ("a holiday", ("wed 07:00", "wed 17:00"), "wed 18:00", ("start", "fri 07:00")),
            ("a weekend", ("fri 07:00", "fri 17:00"), "sat 09:00", ("start", "next 07:00")),
            ("ended by hand", ("mon 07:00", "mon 11:00"), "mon 11:01", ("start", "tue 07:00")),
            ("started again", ("mon 12:00", "open"), "mon 12:01", ("end", "mon 17:00")),
            ("started early", ("mon 05:00", "open"), "mon 08:00", ("end", "mon 17:00")),
            ("a test at night", ("mon 03:00", "mon 04:00"), "mon 05:00", ("start", "mon 07:00")),
            ("a test on Saturday", ("sat 10:00", "open"), "sat 20:00", ("end", "next 07:00")),
            ("and after it", ("sat 10:00", "next 07:00"), "next 07:00", ("start", "next 07:00")),
            ("down for a day", ("mon 07:00", "open"), "tue 09:00", ("end", "mon 17:00")),
            ("and after it", ("mon 07:00", "tue 09:00"), "tue 09:00", ("start", "tue 07:00")),
            ("an empty day", ("tue 09:00", "tue 09:00"), "tue 09:00", ("start", "tue 07:00")),
        ] {
            assert_eq!(step("'07:00:00-17:00:00'", last, now), (what, at(due)), "{case}");
        }
    }

    #[test]
    fn a_date_may_have_several_days_and_the_last_may_pass_midnight() {
        let hours = "'07:00:00-17:00:00', '17:00:00-26:00:00'";
        for (last, now, (what, due)) in [
            (("mon 07:00", "mon 17:00"), "mon 17:00", ("start", "mon 17:00")),
            (("mon 17:00", "open"), "tue 01:00", ("end", "tue 02:00")),
            (("mon 07:00", "mon 17:00"), "tue 01:00", ("start", "mon 17:00")),
            (("mon 17:00", "tue 02:00"), "tue 02:00", ("start", "tue 07:00")),
        ] {
            assert_eq!(step(hours, last, now), (what, at(due)), "{last:?} at {now}");
        }
    }

    #[test]
    fn a_punctual_day_counts_as_late_if_the_log_lacks_an_earlier_one_of_its_date() {
        let text =
            "calendar.hours = ['07:00:00-11:00:00', '12:00:00-15:00:00', '16:00:00-18:00:00']";
        let market = Market::parse(Path::new("market.toml"), text).unwrap();
        let calendar = market.calendar().unwrap();
        for (started, ended, now, missing) in [
            ("mon 16:00", "mon 18:00", "tue 07:00", "tue 07:00"),
            ("mon 16:00", "mon 18:00", "tue 12:00", "tue 07:00"),
            ("tue 07:00", "tue 11:00", "tue 12:00", "tue 12:00"),
            ("tue 07:00", "tue 11:00", "tue 16:00", "tue 12:00"),
            ("tue 05:00", "tue 11:00", "tue 12:00", "tue 12:00"),
            ("tue 03:00", "tue 04:00", "tue 07:00", "tue 07:00"),
            ("tue 03:00", "tue 04:00", "tue 12:00", "tue 07:00"),
        ] {
            let date = Date::of(at(started));
            let ended = Some(at(ended));
            let last = LastDay { date, session: date.session(1), started: at(started), ended };
            let day = calendar.days_from(at(now), &Zone::UTC).next().unwrap();
            let found = first_missing(calendar, &Zone::UTC, last, day);
            assert_eq!(found.start, at(missing), "started {started}, now {now}");
        }
    }
}
