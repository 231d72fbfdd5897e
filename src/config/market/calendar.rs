//! The table `[calendar]` of the market file: on which dates, and between which times, a trading
//! day is open. The engine knows only the schedules inside a day; a venue keeps the calendar in its
//! registry, and its leader starts and ends the days.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use rialto_protocol::types::command::{Calendar, CommandHeader};
use rialto_protocol::types::{Date, Nanos};
use serde::{Deserialize, Serialize};
use zerocopy::FromZeros as _;

use super::schedule::parse_time;
use crate::Zone;
use crate::error::{ConfigError, Source};
use crate::table::quoted;

const DAY_S: u64 = 86_400;
const WEEKDAYS: [&str; 7] =
    ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
/// These limits keep the calendar inside one row of the registry.
const DATES_MAX: usize = 1_000;
const HOURS_MAX: usize = 500;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct CalendarTable {
    weekdays: Option<Vec<String>>,
    hours: Vec<String>,
    #[serde(default)]
    holidays: Vec<toml::Value>,
    #[serde(default)]
    half_days: BTreeMap<String, toml::Value>,
}

/// A checked calendar. Times are seconds since a date's midnight; dates are YYYYMMDD.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TradingCalendar {
    /// From Monday on.
    weekdays: [bool; 7],
    /// Start and end of each trading day of a date, in order.
    hours: Vec<(u64, u64)>,
    holidays: BTreeSet<u32>,
    /// The early close of each half day.
    half_days: BTreeMap<u32, u64>,
    /// The usual schedules. The engine has others while a half day is open or next.
    schedules: Vec<Schedule>,
}

/// A group with its opening auction, open, closing auction and close; 0 = no such phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Schedule(u8, [u64; 4]);

/// One trading day of a calendar.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TradingDay {
    /// Its date.
    pub date: Date,
    /// When it starts.
    pub start: Nanos,
    /// When it ends.
    pub end: Nanos,
}

impl TradingCalendar {
    /// The key of its row in the registry.
    pub const ROW: &str = "calendar";

    pub(super) fn check(
        source: &Source<'_>,
        table: &CalendarTable,
        schedules: &[Calendar],
    ) -> Result<Self, ConfigError> {
        let schedules = schedules.iter().map(|row| {
            let times = [row.opening_auction, row.open, row.closing_auction, row.close];
            Schedule(row.group, times.map(Nanos::second))
        });
        let mut calendar = Self {
            weekdays: weekdays(source, table.weekdays.as_deref())?,
            hours: hours(source, &table.hours)?,
            holidays: BTreeSet::new(),
            half_days: BTreeMap::new(),
            schedules: schedules.collect(),
        };
        for (index, &Schedule(_, [_, open, _, close])) in calendar.schedules.iter().enumerate() {
            let is_inside = |time| calendar.hours.iter().any(|day| (day.0..=day.1).contains(&time));
            for (key, time) in [("open", open), ("close", close)] {
                let key = format_args!("schedule[{index}].{key}");
                let rule = "must lie within calendar.hours, outside which no day is open";
                source.rule(is_inside(time), key, quoted(&clock(time)), rule)?;
            }
        }
        let dates = table.holidays.len() + table.half_days.len();
        let rule = format_args!("must have at most {DATES_MAX} dates: remove those that are past");
        source.rule(dates <= DATES_MAX, "calendar", format_args!("[{dates} dates]"), rule)?;
        for holiday in &table.holidays {
            calendar.holidays.insert(date(source, "calendar.holidays", &text(holiday))?.number());
        }
        for (day, close) in &table.half_days {
            calendar.add_half_day(source, day, &text(close))?;
        }
        Ok(calendar)
    }

    fn add_half_day(
        &mut self,
        source: &Source<'_>,
        day: &str,
        close: &str,
    ) -> Result<(), ConfigError> {
        let day = date(source, "calendar.half_days", day)?;
        let (key, value) = (format!("calendar.half_days.{day}"), quoted(close));
        let rule = |holds, rule: &str| source.rule(holds, &key, &value, rule);
        rule(!self.holidays.contains(&day.number()), "the date is also in calendar.holidays")?;
        let name = WEEKDAYS[weekday(day)];
        let not_traded = format!("the date is a {name}, which is not in calendar.weekdays");
        rule(self.weekdays[weekday(day)], &not_traded)?;
        let close = parse_time(close).map_or(0, Nanos::second);
        rule(close > 0, "must be the time of the early close, as in \"13:00:00\"")?;
        let usual = self.usual_close();
        rule(close < usual, &format!("must be before the usual close, {}", clock(usual)))?;
        let is_inside = self.hours.iter().any(|&(start, end)| start < close && close <= end);
        rule(is_inside, "must lie within calendar.hours")?;
        let leaves_time = |&Schedule(_, [_, open, auction, usual]): &Schedule| {
            usual <= close || open + if auction == 0 { 0 } else { usual - auction } < close
        };
        let too_early = "must leave time for the open and the closing auction of every schedule";
        rule(self.schedules.iter().all(leaves_time), too_early)?;
        rule(self.half_days.insert(day.number(), close).is_none(), "the date is given twice")
    }

    /// The last close of the schedules, or without any the end of the hours.
    fn usual_close(&self) -> u64 {
        let closes = self.schedules.iter().map(|schedule| schedule.1[3]);
        closes.max().or(self.hours.last().map(|day| day.1)).unwrap_or(0)
    }

    /// The trading days of `date`, in order.
    pub fn days_of(&self, date: Date, zone: &Zone) -> impl Iterator<Item = TradingDay> + '_ {
        let trades = self.weekdays[weekday(date)] && !self.holidays.contains(&date.number());
        let early = self.half_days.get(&date.number()).copied().unwrap_or(u64::MAX);
        // A half day ends as long after its close as other days do.
        let usual = self.usual_close();
        let after = self.hours.iter().find_map(|day| day.1.checked_sub(usual)).unwrap_or(0);
        let midnight = zone.midnight(date);
        let at = move |seconds| midnight.after(Nanos::from_secs(seconds));
        self.hours.iter().filter(move |day| trades && day.0 < early).map(move |&(start, end)| {
            TradingDay { date, start: at(start), end: at(end.min(early.saturating_add(after))) }
        })
    }

    /// The trading days that have not ended at `now`, in order, for the next twenty years.
    pub fn days_from<'a>(
        &'a self,
        now: Nanos,
        zone: &'a Zone,
    ) -> impl Iterator<Item = TradingDay> + 'a {
        // Hours reach at most into the next date.
        let first = zone.date_of(now).midnight().since(Nanos::from_secs(2 * DAY_S));
        let dates = (0..20 * 366).map(move |days| first.after(Nanos::from_secs(days * DAY_S)));
        let days = dates.flat_map(|date| self.days_of(Date::of(date), zone));
        days.filter(move |day| day.end > now)
    }

    /// The longest time without an open day, from a month before `now` to a year after it.
    #[must_use]
    pub fn longest_closure(&self, now: Nanos, zone: &Zone) -> Nanos {
        let until = now.after(Nanos::from_secs(366 * DAY_S));
        let days = || self.days_from(now.since(Nanos::from_secs(31 * DAY_S)), zone);
        let pairs = days().zip(days().skip(1)).take_while(|(day, _)| day.end < until);
        pairs.map(|(day, next)| next.start.since(day.end)).max().unwrap_or_default()
    }

    /// When trading ended on each date of the year before `now`, the latest first.
    pub fn past_ends<'a>(&'a self, now: Nanos, zone: &'a Zone) -> impl Iterator<Item = Nanos> + 'a {
        let today = zone.date_of(now).midnight();
        let dates = (0..366).map(move |days| Date::of(today.since(Nanos::from_secs(days * DAY_S))));
        let ends = dates.filter_map(|date| Some(self.days_of(date, zone).last()?.end));
        ends.filter(move |end| *end <= now)
    }

    /// The commands that set the schedules of `date`; for `None`, the usual ones.
    #[must_use]
    pub fn schedules(&self, date: Option<Date>) -> Vec<Calendar> {
        let early = date.and_then(|date| self.half_days.get(&date.number()));
        let command = |&Schedule(group, [opening, open, closing, close]): &Schedule| {
            let earlier = early.map_or(0, |&early| close.saturating_sub(early));
            Calendar {
                header: CommandHeader::internal::<Calendar>(Nanos::ZERO),
                opening_auction: Nanos::from_secs(opening),
                open: Nanos::from_secs(open),
                closing_auction: Nanos::from_secs(closing.saturating_sub(earlier)),
                close: Nanos::from_secs(close - earlier),
                group,
                ..Calendar::new_zeroed()
            }
        };
        self.schedules.iter().map(command).collect()
    }

    /// The differences from `old`, a line each; empty if only the schedules differ.
    #[must_use]
    pub fn changes_from(&self, old: &Self) -> Vec<String> {
        let mut lines = Vec::new();
        if (self.weekdays, &self.hours) != (old.weekdays, &old.hours) {
            lines.push(format!("~ calendar: {old} -> {self}"));
        }
        let named = |&number: &u32| Date::from_number(number).map(|date| date.to_string());
        for (sign, one, other) in [('-', old, self), ('+', self, old)] {
            let holidays = one.holidays.difference(&other.holidays).filter_map(named);
            lines.extend(holidays.map(|date| format!("{sign} holiday {date}")));
            for (date, close) in &one.half_days {
                if other.half_days.get(date) != Some(close) {
                    let (date, close) = (named(date).unwrap_or_default(), clock(*close));
                    lines.push(format!("{sign} half day {date}, close at {close}"));
                }
            }
        }
        lines
    }
}

/// The weekdays and the hours.
impl fmt::Display for TradingCalendar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let days = WEEKDAYS.iter().zip(self.weekdays).filter(|(_, trades)| *trades);
        let days: Vec<_> = days.map(|(name, _)| &name[..3]).collect();
        let hours = self.hours.iter().map(|day| format!("{}-{}", clock(day.0), clock(day.1)));
        write!(f, "{} {}", days.join(","), hours.collect::<Vec<_>>().join(", "))
    }
}

fn weekdays(source: &Source<'_>, names: Option<&[String]>) -> Result<[bool; 7], ConfigError> {
    let Some(names) = names else { return Ok(std::array::from_fn(|day| day < 5)) };
    source.rule(!names.is_empty(), "calendar.weekdays", "[]", "must name at least one day")?;
    let mut trades = [false; 7];
    for name in names {
        let lower = name.to_lowercase();
        let day = WEEKDAYS.iter().position(|day| **day == lower || day[..3] == lower);
        let rule = "must be mon, tue, wed, thu, fri, sat or sun";
        trades[day.ok_or_else(|| source.broken("calendar.weekdays", quoted(name), rule))?] = true;
    }
    Ok(trades)
}

fn hours(source: &Source<'_>, texts: &[String]) -> Result<Vec<(u64, u64)>, ConfigError> {
    let (key, count) = ("calendar.hours", texts.len());
    let rule = format_args!("must have 1 to {HOURS_MAX} entries, such as \"07:00:00-17:30:00\"");
    source.rule((1..=HOURS_MAX).contains(&count), key, format_args!("[{count} entries]"), rule)?;
    let mut hours: Vec<(u64, u64)> = Vec::new();
    for text in texts {
        let time = |text: &str| match text.trim() {
            "00:00:00" => Some(0),
            text => parse_time(text).map(Nanos::second),
        };
        let both = text.split_once('-').and_then(|(start, end)| Some((time(start)?, time(end)?)));
        let rule = "must be two times below 48:00:00, as in \"07:00:00-17:30:00\"";
        let (start, end) = both.ok_or_else(|| source.broken(key, quoted(text), rule))?;
        let rule = "must end after its start; write 26:00:00 for 02:00:00 of the next date";
        source.rule(start < end, key, quoted(text), rule)?;
        let rule = "must not start before the entry before it has ended";
        source.rule(hours.last().is_none_or(|last| last.1 <= start), key, quoted(text), rule)?;
        hours.push((start, end));
        let rule = "must end before the hours of the next date start";
        source.rule(end <= hours[0].0 + DAY_S, key, quoted(text), rule)?;
    }
    Ok(hours)
}

/// A string, or one of TOML's own dates and times, as text.
fn text(value: &toml::Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn date(source: &Source<'_>, key: &str, text: &str) -> Result<Date, ConfigError> {
    text.parse().map_err(|rule| source.broken(key, quoted(text), rule))
}

/// 0 is Monday.
fn weekday(date: Date) -> usize {
    // 1970 began on a Thursday.
    usize::try_from((date.midnight().second() / DAY_S + 3) % 7).expect("below 7")
}

fn clock(seconds: u64) -> String {
    format!("{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use jiff::Timestamp;

    use super::*;
    use crate::market::Market;

    const NEW_YORK: &str = r#"
        time_zone = "America/New_York"
        [[schedule]]
        open = "09:30:00"
        closing_auction = "15:50:00"
        close = "16:00:00"
        [calendar]
    "#;
    const USUAL: &str = "hours = ['07:00:00-17:30:00']\n";

    fn calendar(keys: &str) -> Result<TradingCalendar, String> {
        let market = Market::parse(Path::new("market.toml"), &format!("{NEW_YORK}{keys}"));
        market.map(|market| market.calendar().unwrap().clone()).map_err(|error| error.to_string())
    }

    /// The next days from a time in UTC on.
    fn days(keys: &str, from: &str, count: usize) -> Vec<String> {
        let from = from.parse::<Timestamp>().unwrap().as_second().unsigned_abs();
        let (calendar, zone) = (calendar(keys).unwrap(), Zone::named("America/New_York").unwrap());
        let at = |time: Nanos| Timestamp::from_nanosecond(time.0.into()).unwrap();
        let days = calendar.days_from(Nanos::from_secs(from), &zone).take(count);
        days.map(|day| format!("{} {} {}", day.date, at(day.start), at(day.end))).collect()
    }

    #[test]
    fn thanksgiving_is_followed_by_a_half_day_and_a_weekend() {
        let keys = format!("{USUAL}holidays = [2026-11-26]\nhalf_days.2026-11-27 = 13:00:00");
        assert_eq!(
            days(&keys, "2026-11-25T22:29:59Z", 3),
            [
                "2026-11-25 2026-11-25T12:00:00Z 2026-11-25T22:30:00Z",
                "2026-11-27 2026-11-27T12:00:00Z 2026-11-27T19:30:00Z",
                "2026-11-30 2026-11-30T12:00:00Z 2026-11-30T22:30:00Z",
            ]
        );
        let calendar = calendar(&keys).unwrap();
        let close = |date: &str| {
            let schedule = calendar.schedules(date.parse().ok())[0];
            [schedule.open, schedule.closing_auction, schedule.close].map(|at| clock(at.second()))
        };
        assert_eq!(close("2026-11-27"), ["09:30:00", "12:50:00", "13:00:00"]);
        assert_eq!(close("2026-11-30"), ["09:30:00", "15:50:00", "16:00:00"]);
    }

    #[test]
    fn hours_follow_summer_time_and_reach_into_the_next_date() {
        let keys = "weekdays = ['Friday', 'MON']\nhours = ['09:00:00 - 26:00:00']";
        assert_eq!(
            days(keys, "2026-03-07T06:00:00Z", 2),
            [
                "2026-03-06 2026-03-06T14:00:00Z 2026-03-07T07:00:00Z",
                "2026-03-09 2026-03-09T13:00:00Z 2026-03-10T06:00:00Z",
            ]
        );
    }

    #[test]
    fn a_calendar_that_contradicts_itself_is_refused() {
        let half = |date, close| format!("{USUAL}half_days.{date} = '{close}'\n");
        for (keys, cause) in [
            ("hours = []".to_owned(), "must have 1 to 500 entries"),
            ("hours = ['7-17']".to_owned(), "must be two times"),
            ("hours = ['09:00:00-02:00:00']".to_owned(), "write 26:00:00"),
            ("hours = ['07:00:00-17:00:00', '16:00:00-18:00:00']".to_owned(), "entry before it"),
            ("hours = ['07:00:00-31:00:01']".to_owned(), "hours of the next date"),
            ("hours = ['10:00:00-17:00:00']".to_owned(), "schedule[0].open"),
            ("hours = ['07:00:00-15:59:59']".to_owned(), "schedule[0].close"),
            (format!("{USUAL}weekdays = []"), "at least one day"),
            (format!("{USUAL}weekdays = ['m\u{f6}']"), "must be mon, tue"),
            (format!("{USUAL}holidays = ['2026-02-30']"), "YYYY-MM-DD"),
            (half("2026-11-27", "13:00:00") + "holidays = ['2026-11-27']", "also in calendar.holi"),
            (half("2026-11-28", "13:00:00"), "the date is a saturday"),
            (half("2026-11-27", "1pm"), "the time of the early close"),
            (half("2026-11-27", "16:00:00"), "before the usual close, 16:00:00"),
            (half("2026-11-27", "09:40:00"), "must leave time"),
        ] {
            let error = calendar(&keys).unwrap_err();
            assert!(error.contains(cause), "{keys}: {error}");
        }
    }

    #[test]
    fn changes_are_named_date_by_date() {
        let old = calendar(&format!("{USUAL}holidays = [2026-11-26, 2026-12-24]")).unwrap();
        let keys = "hours = ['08:00:00-17:00:00']\nholidays = [2026-11-26]\n\
                    half_days.2026-12-24 = '13:00:00'";
        assert_eq!(
            calendar(keys).unwrap().changes_from(&old),
            [
                "~ calendar: mon,tue,wed,thu,fri 07:00:00-17:30:00 -> mon,tue,wed,thu,fri \
                 08:00:00-17:00:00",
                "- holiday 2026-12-24",
                "+ half day 2026-12-24, close at 13:00:00",
            ]
        );
    }
}
