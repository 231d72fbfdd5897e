//! The end of a day that no calendar and no operator ends. It is the market's midnight, because
//! expiries, corporate actions and reports go by the day's date. The third midnight is the limit
//! for all other days, because the feed's timestamps hold 78 hours.

use std::collections::BTreeSet;

use rialto_config::Zone;
use rialto_protocol::types::event::{DayEnded, DayStarted, PortDefined};
use rialto_protocol::types::{Date, Nanos, OwnPort, PortId, Rules};

use super::step::Step;

/// Noon of the day that begins with the third midnight, also if the clocks change before it.
const TO_FOURTH_NOON: Nanos = Nanos::from_secs(84 * 3_600);
const DAY_S: u64 = 86_400;

/// What the event log says about the limit of its last day.
#[derive(Debug, Default)]
pub(super) struct DayLimit {
    /// Whether the venue's settings keep the third midnight.
    has_long_days: bool,
    /// The ports of this program.
    own_ports: BTreeSet<PortId>,
    day: Option<Day>,
}

#[derive(Debug)]
struct Day {
    date: Date,
    /// The time from which its schedules and timestamps count.
    midnight: Nanos,
    started: Nanos,
    /// The port that has started it; none for the node itself.
    starter: PortId,
    /// A change of the zone applies from the next day on.
    zone: Zone,
    /// The latest close of its schedules, since `midnight`.
    last_close: Nanos,
    /// Since when the rules limit a day's length.
    limited_since: Option<Nanos>,
    /// Since when they end it at midnight.
    one_date_since: Option<Nanos>,
    end: Option<End>,
}

#[derive(Clone, Copy, Debug)]
struct End {
    time: Nanos,
    /// Whether this program ended the day, and neither for a calendar nor an operator.
    is_of_limit: bool,
}

impl DayLimit {
    pub(super) const fn keep_long_days(&mut self, has_long_days: bool) {
        self.has_long_days = has_long_days;
    }

    pub(super) fn learn_port(&mut self, defined: &PortDefined) {
        if OwnPort::named(defined.name) == Some(OwnPort::Days) {
            self.own_ports.insert(defined.port);
        }
    }

    pub(super) fn learn_start(&mut self, started: &DayStarted, date: Date, time: Nanos) {
        self.day = Some(Day {
            date,
            midnight: started.midnight,
            started: time,
            starter: started.header.port,
            zone: Zone::UTC,
            last_close: Nanos::ZERO,
            limited_since: None,
            one_date_since: None,
            end: None,
        });
    }

    /// The day, if an event at `time` is among the definitions that its start repeats.
    fn starting_at(&mut self, time: Nanos) -> Option<&mut Day> {
        self.day.as_mut().filter(|day| day.started == time)
    }

    pub(super) fn learn_zone(&mut self, zone: &Zone, time: Nanos) {
        if let Some(day) = self.starting_at(time) {
            day.zone = zone.clone();
        }
    }

    pub(super) fn learn_close(&mut self, close: Nanos, time: Nanos) {
        if let Some(day) = self.starting_at(time) {
            day.last_close = day.last_close.max(close);
        }
    }

    /// The start of a day repeats the active version.
    pub(super) fn learn_rules(&mut self, rules: Rules, time: Nanos) {
        let Some(day) = self.day.as_mut().filter(|day| day.end.is_none()) else { return };
        if rules.days_end_in_time() {
            day.limited_since.get_or_insert(time);
        }
        if rules.days_end_at_midnight() {
            day.one_date_since.get_or_insert(time);
        }
    }

    pub(super) fn learn_end(&mut self, ended: &DayEnded, has_calendar: bool, time: Nanos) {
        let is_of_limit = self.own_ports.contains(&ended.header.port) && !has_calendar;
        if let Some(day) = &mut self.day {
            day.end = Some(End { time, is_of_limit });
        }
    }

    /// The step that the limit asks for. A calendar starts the next day itself, and a day that an
    /// operator has ended stays ended. `zone` and `has_schedules` are those of the next day.
    pub(super) fn next(
        &self,
        zone: &Zone,
        has_calendar: bool,
        has_schedules: bool,
    ) -> Option<Step> {
        let day = self.day.as_ref()?;
        let limit = if has_calendar { day.third_midnight() } else { self.end_of(day) }?;
        let Some(end) = day.end else { return Some(Step::End(limit)) };
        if has_calendar || !end.is_of_limit || end.time < limit {
            return None;
        }
        // When the clocks go back, the times of a schedule count from an hour after midnight, and
        // the engine starts no day before that moment.
        let origin = zone.midnight(zone.date_of(end.time));
        Some(Step::StartAfterLimit(if has_schedules { limit.max(origin) } else { limit }))
    }

    /// The limit of a day without a calendar.
    fn end_of(&self, day: &Day) -> Option<Nanos> {
        let Some(third_midnight) = day.third_midnight() else {
            return day.limited_since.map(|since| self.first_midnight(day, since));
        };
        let since = day.one_date_since.filter(|_| !self.has_long_days);
        Some(
            since.map_or(third_midnight, |since| {
                self.first_midnight(day, since).min(third_midnight)
            }),
        )
    }

    /// The end of a day's date, or its last close if that is later. A rule that has applied only
    /// `since` a later date leaves it the rest of that date. So does an operator who has started
    /// yesterday's date.
    fn first_midnight(&self, day: &Day, since: Nanos) -> Nanos {
        let is_operators = !day.starter.is_none() && !self.own_ports.contains(&day.starter);
        let is_later = since > day.started || is_operators;
        let date = if is_later { day.date.max(day.zone.date_of(since)) } else { day.date };
        day.zone.moment(date, DAY_S).max(day.midnight.after(day.last_close))
    }
}

impl Day {
    /// `None` if the day began under rules that do not limit it.
    fn third_midnight(&self) -> Option<Nanos> {
        let date = self.zone.date_of(self.midnight.after(TO_FOURTH_NOON));
        (self.limited_since == Some(self.started)).then(|| self.zone.moment(date, 0))
    }
}

#[cfg(test)]
mod tests {
    use zerocopy::FromZeros as _;

    use super::*;

    const OWN: PortId = PortId(7);
    const OPERATOR: PortId = PortId(8);
    const MONDAY: &str = "2026-11-23";

    fn hours(hours: u64) -> Nanos {
        Nanos::from_secs(hours * 3_600)
    }

    /// Hours after the midnight of [`MONDAY`].
    fn hour(number: u64) -> Nanos {
        MONDAY.parse::<Date>().unwrap().midnight().after(hours(number))
    }

    fn started(date: &str, zone: &Zone, port: PortId, time: Nanos, version: u32) -> DayLimit {
        let mut limit = DayLimit::default();
        let date = date.parse().unwrap();
        let name = OwnPort::Days.names()[0];
        limit.learn_port(&PortDefined { name, port: OWN, ..PortDefined::new_zeroed() });
        let mut event = DayStarted { midnight: zone.midnight(date), ..DayStarted::new_zeroed() };
        event.header.port = port;
        limit.learn_start(&event, date, time);
        limit.learn_rules(Rules::of(version), time);
        limit.learn_zone(zone, time);
        limit
    }

    /// A day that began on Monday at 09:00 under this version.
    fn day(version: u32) -> DayLimit {
        started(MONDAY, &Zone::UTC, OWN, hour(9), version)
    }

    fn end(limit: &mut DayLimit, port: PortId, has_calendar: bool, time: Nanos) {
        let mut event = DayEnded::new_zeroed();
        event.header.port = port;
        limit.learn_end(&event, has_calendar, time);
    }

    fn next(limit: &DayLimit) -> Option<Step> {
        limit.next(&Zone::UTC, false, false)
    }

    #[test]
    fn a_day_ends_at_its_first_midnight_unless_a_calendar_old_rules_or_a_sandbox_keep_the_third() {
        assert_eq!(next(&day(9)), Some(Step::End(hour(24))));
        let third = Some(Step::End(hour(72)));
        assert_eq!(day(9).next(&Zone::UTC, true, false), third);
        assert_eq!(next(&day(8)), third);
        let mut sandbox = day(9);
        sandbox.keep_long_days(true);
        assert_eq!(next(&sandbox), third);
        assert_eq!(next(&day(7)), None);
    }

    #[test]
    fn an_activation_ends_the_open_day_at_the_next_midnight_and_never_at_once() {
        for (begun_under, activations, due) in [
            (8, &[(9, 10)][..], 24),
            (8, &[(9, 30)], 48),
            (7, &[(8, 100)], 120),
            (7, &[(9, 100)], 120),
            (7, &[(8, 100), (9, 110)], 120),
        ] {
            let mut limit = day(begun_under);
            for &(version, at) in activations {
                limit.learn_rules(Rules::of(version), hour(at));
            }
            assert_eq!(next(&limit), Some(Step::End(hour(due))), "{activations:?}");
        }
    }

    #[test]
    fn a_close_after_midnight_ends_the_day_but_changes_wait_for_the_next() {
        let mut limit = day(9);
        limit.learn_close(hours(17), hour(9));
        limit.learn_close(hours(30), hour(10));
        limit.learn_zone(&Zone::named("Asia/Seoul").unwrap(), hour(16));
        assert_eq!(next(&limit), Some(Step::End(hour(24))));
        limit.learn_close(hours(26), hour(9));
        assert_eq!(next(&limit), Some(Step::End(hour(26))));
    }

    #[test]
    fn only_an_operator_can_go_on_with_yesterdays_date() {
        let yesterdays = |port| next(&started(MONDAY, &Zone::UTC, port, hour(33), 9));
        assert_eq!(yesterdays(OPERATOR), Some(Step::End(hour(48))));
        assert_eq!(yesterdays(PortId::NONE), Some(Step::End(hour(24))), "after a loss");
    }

    #[test]
    fn only_a_day_that_the_limit_has_ended_is_followed_by_the_next() {
        let ended = |port, had_calendar, at| {
            let mut limit = day(9);
            end(&mut limit, port, had_calendar, hour(at));
            limit
        };
        assert_eq!(next(&ended(OWN, false, 24)), Some(Step::StartAfterLimit(hour(24))));
        assert_eq!(ended(OWN, false, 72).next(&Zone::UTC, true, false), None, "a new calendar");
        assert_eq!(next(&ended(OWN, true, 24)), None, "a former calendar's end");
        assert_eq!(next(&ended(OPERATOR, false, 17)), None);
        assert_eq!(next(&ended(OPERATOR, false, 80)), None);
    }

    #[test]
    fn days_follow_the_local_clocks_when_those_change() {
        let zone = Zone::named("America/New_York").unwrap();
        let utc = |date: &str, hour| date.parse::<Date>().unwrap().midnight().after(hours(hour));
        for (date, midnight, scheduled_start) in [
            ("2026-03-07", utc("2026-03-08", 5), utc("2026-03-08", 5)),
            ("2026-03-08", utc("2026-03-09", 4), utc("2026-03-09", 4)),
            ("2026-10-31", utc("2026-11-01", 4), utc("2026-11-01", 5)),
            ("2026-11-01", utc("2026-11-02", 5), utc("2026-11-02", 5)),
        ] {
            let mut limit = started(date, &zone, OWN, utc(date, 15), 9);
            assert_eq!(limit.next(&zone, false, false), Some(Step::End(midnight)), "{date}");
            end(&mut limit, OWN, false, midnight);
            let starts = [false, true].map(|has_schedules| limit.next(&zone, false, has_schedules));
            let expected = [midnight, scheduled_start].map(|at| Some(Step::StartAfterLimit(at)));
            assert_eq!(starts, expected, "{date}");
        }
    }
}
