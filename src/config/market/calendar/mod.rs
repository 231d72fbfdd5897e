//! The table `[calendar]` of the market file: on which dates, and between which times, a trading
//! day is open. The engine knows only the schedules inside a day; a venue keeps the calendar in its
//! registry, and its leader starts and ends the days.

mod breaks;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use rialto_protocol::types::command::{Calendar, CommandHeader};
use rialto_protocol::types::{Date, Nanos};
use serde::{Deserialize, Serialize};
use zerocopy::FromZeros as _;

use super::outline::LISTED;
use super::schedule::parse_time;
use crate::Zone;
use crate::error::{ConfigError, Source};
use crate::values::quoted;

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
    breaks: Vec<String>,
    #[serde(default)]
    holidays: Vec<toml::Value>,
    #[serde(default)]
    half_days: BTreeMap<String, toml::Value>,
    #[serde(default)]
    extra_days: Vec<toml::Value>,
    #[serde(default)]
    late_openings: BTreeMap<String, toml::Value>,
}

/// A checked calendar. Times are those of local clocks, in seconds; dates are YYYYMMDD.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TradingCalendar {
    /// From Monday on.
    weekdays: [bool; 7],
    /// Start and end of each trading day of a date, in order.
    hours: Vec<(u64, u64)>,
    /// Start and end of each halt within the hours, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    breaks: Vec<(u64, u64)>,
    holidays: BTreeSet<u32>,
    /// The early close of each half day.
    half_days: BTreeMap<u32, u64>,
    /// Dates with trading on other weekdays.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    extra_days: BTreeSet<u32>,
    /// The time before which nothing opens on these dates.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    late_openings: BTreeMap<u32, u64>,
    /// The usual schedules. The engine has others while a half day is open or next.
    schedules: Vec<Schedule>,
}

/// A group with its opening auction, open, closing auction and close; 0 = no such phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Schedule(u8, [u64; 4]);

/// One trading day of a calendar.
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
            hours: spans(source, "calendar.hours", &table.hours)?,
            breaks: Vec::new(),
            holidays: BTreeSet::new(),
            half_days: BTreeMap::new(),
            extra_days: BTreeSet::new(),
            late_openings: BTreeMap::new(),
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
        calendar.add_breaks(source, &table.breaks)?;
        let dates = table.holidays.len()
            + table.half_days.len()
            + table.extra_days.len()
            + table.late_openings.len();
        let rule = format_args!("must have at most {DATES_MAX} dates: remove those that are past");
        source.rule(dates <= DATES_MAX, "calendar", format_args!("[{dates} dates]"), rule)?;
        for holiday in &table.holidays {
            calendar.holidays.insert(date(source, "calendar.holidays", &text(holiday))?.number());
        }
        for day in &table.extra_days {
            let day = date(source, "calendar.extra_days", &text(day))?;
            let is_free = !calendar.holidays.contains(&day.number());
            source.rule(is_free, "calendar.extra_days", day, "is also in calendar.holidays")?;
            calendar.extra_days.insert(day.number());
        }
        for (day, close) in &table.half_days {
            calendar.add_half_day(source, day, &text(close))?;
        }
        for (day, open) in &table.late_openings {
            calendar.add_late_opening(source, day, &text(open))?;
        }
        Ok(calendar)
    }

    /// Whether the calendar has a trading day on this date.
    #[must_use]
    pub fn trades_on(&self, date: Date) -> bool {
        (self.weekdays[weekday(date)] || self.extra_days.contains(&date.number()))
            && !self.holidays.contains(&date.number())
    }

    fn add_late_opening(
        &mut self,
        source: &Source<'_>,
        day: &str,
        open: &str,
    ) -> Result<(), ConfigError> {
        let day = date(source, "calendar.late_openings", day)?;
        let key = format!("calendar.late_openings.{day}");
        let value = quoted(open);
        let rule = |holds, rule: &str| source.rule(holds, &key, &value, rule);
        rule(self.trades_on(day), "the date is a holiday, or not in calendar.weekdays")?;
        let open = parse_time(open).map_or(0, Nanos::second);
        rule(open > 0, "must be the time of the late opening, as in \"10:00:00\"")?;
        let usual = self.schedules.iter().map(|it| it.1[1]).min().unwrap_or(self.hours[0].0);
        rule(open > usual, &format!("must be after the usual opening, {}", clock(usual)))?;
        let is_inside = self.hours.iter().any(|&(start, end)| (start..end).contains(&open));
        rule(is_inside, "must lie within calendar.hours")?;
        let ends =
            self.schedules.iter().flat_map(|it| self.times(it, Some(day)).into_iter().skip(2));
        let first_end =
            ends.chain(self.half_days.get(&day.number()).copied()).filter(|it| *it > 0).min();
        rule(
            first_end.is_none_or(|end| open < end),
            "must be before every closing auction and close",
        )?;
        rule(self.late_openings.insert(day.number(), open).is_none(), "the date is given twice")
    }

    fn add_half_day(
        &mut self,
        source: &Source<'_>,
        day: &str,
        close: &str,
    ) -> Result<(), ConfigError> {
        let day = date(source, "calendar.half_days", day)?;
        let key = format!("calendar.half_days.{day}");
        let value = quoted(close);
        let rule = |holds, rule: &str| source.rule(holds, &key, &value, rule);
        rule(!self.holidays.contains(&day.number()), "the date is also in calendar.holidays")?;
        let name = WEEKDAYS[weekday(day)];
        let not_traded = format!("the date is a {name}, which is not in calendar.weekdays");
        rule(self.trades_on(day), &not_traded)?;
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
        let trades = self.trades_on(date);
        let zone = zone.clone();
        let early = self.half_days.get(&date.number()).copied().unwrap_or(u64::MAX);
        // A half day ends as long after its close as other days do.
        let usual = self.usual_close();
        let after = self.hours.iter().find_map(|day| day.1.checked_sub(usual)).unwrap_or(0);
        // With schedules the day starts as usual, and collects orders.
        let late = self.late_openings.get(&date.number()).filter(|_| self.schedules.is_empty());
        let late = late.copied().unwrap_or(0);
        let last = early.saturating_add(after);
        let hours = self.hours.iter().filter(move |day| trades && day.0 < early);
        let days = hours.map(move |day| {
            let [start, end] = [day.0.max(late), day.1.min(last)].map(|it| zone.moment(date, it));
            TradingDay { date, start, end }
        });
        days.filter(|day| day.start < day.end)
    }

    /// The moment from which the engine counts the times of `date`. No day starts before it, also
    /// when the clocks go back.
    #[must_use]
    pub fn midnight(&self, date: Date, zone: &Zone) -> Nanos {
        let is_early = zone.moment(date, self.hours[0].0) <= zone.midnight(date);
        if is_early { zone.moment(date, 0) } else { zone.midnight(date) }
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

    /// The times of a schedule on a date. Auctions keep their lengths.
    fn times(
        &self,
        &Schedule(_, [opening, open, closing, close]): &Schedule,
        date: Option<Date>,
    ) -> [u64; 4] {
        let on = |dates: &BTreeMap<u32, u64>| dates.get(&date?.number()).copied();
        let earlier = on(&self.half_days).map_or(0, |early| close.saturating_sub(early));
        let later = on(&self.late_openings).map_or(0, |late| late.saturating_sub(open));
        let opening = if opening == 0 { 0 } else { opening + later };
        [opening, open + later, closing.saturating_sub(earlier), close - earlier]
    }

    /// The schedules of `date` as local clocks show them; for `None`, the usual ones.
    #[must_use]
    pub fn schedules(&self, date: Option<Date>) -> Vec<Calendar> {
        let command = |it: &Schedule| command(it.0, self.times(it, date).map(Nanos::from_secs));
        self.schedules.iter().map(command).collect()
    }

    /// The commands that set the schedules of `date`, counted from [`TradingCalendar::midnight`].
    #[must_use]
    pub fn schedules_in(&self, date: Date, zone: &Zone) -> Vec<Calendar> {
        let midnight = self.midnight(date, zone);
        let command = |schedule: &Schedule| {
            let mut last = Nanos::ZERO;
            let elapsed = |time| {
                if time == 0 {
                    return Nanos::ZERO;
                }
                // The engine wants rising times, also for two in an hour that the clocks skip.
                last = zone.moment(date, time).since(midnight).max(last.after(Nanos::SECOND));
                last
            };
            command(schedule.0, self.times(schedule, Some(date)).map(elapsed))
        };
        self.schedules.iter().map(command).collect()
    }

    /// Its keys and values for an [`Outline`](super::Outline).
    pub(super) fn keys(&self) -> Vec<(String, String)> {
        let days = WEEKDAYS.iter().zip(self.weekdays).filter(|it| it.1).map(|it| &it.0[..3]);
        let mut keys = vec![
            ("weekdays".to_owned(), format!("{:?}", days.collect::<Vec<_>>())),
            ("hours".to_owned(), format!("{:?}", texts(&self.hours))),
        ];
        keys.extend(
            self.has_breaks().then(|| ("breaks".to_owned(), format!("{:?}", texts(&self.breaks)))),
        );
        let key = |list, date: &u32| Some(format!("{list}.{}", Date::from_number(*date)?));
        for (list, dates) in [("holidays", &self.holidays), ("extra_days", &self.extra_days)] {
            keys.extend(dates.iter().filter_map(|it| Some((key(list, it)?, LISTED.to_owned()))));
        }
        for (list, dates) in
            [("half_days", &self.half_days), ("late_openings", &self.late_openings)]
        {
            keys.extend(
                dates.iter().filter_map(|it| Some((key(list, it.0)?, quoted(&clock(*it.1))))),
            );
        }
        keys
    }

    /// The differences from `old`, a line each; empty if only the schedules differ.
    #[must_use]
    pub fn changes_from(&self, old: &Self) -> Vec<String> {
        let mut lines = Vec::new();
        if (self.weekdays, &self.hours, &self.breaks) != (old.weekdays, &old.hours, &old.breaks) {
            lines.push(format!("~ calendar: {old} -> {self}"));
        }
        let named = |&number: &u32| Date::from_number(number).map(|date| date.to_string());
        for (sign, one, other) in [('-', old, self), ('+', self, old)] {
            for (what, one, other) in [
                ("holiday", &one.holidays, &other.holidays),
                ("extra day", &one.extra_days, &other.extra_days),
            ] {
                let dates = one.difference(other).filter_map(named);
                lines.extend(dates.map(|date| format!("{sign} {what} {date}")));
            }
            for (what, event, one, other) in [
                ("half day", "close", &one.half_days, &other.half_days),
                ("late opening", "open", &one.late_openings, &other.late_openings),
            ] {
                for (date, time) in one.iter().filter(|(date, time)| other.get(date) != Some(time))
                {
                    let date = named(date).unwrap_or_default();
                    let time = clock(*time);
                    lines.push(format!("{sign} {what} {date}, {event} at {time}"));
                }
            }
        }
        lines
    }
}

/// The weekdays, the hours and the breaks.
impl fmt::Display for TradingCalendar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let days = WEEKDAYS.iter().zip(self.weekdays).filter(|(_, trades)| *trades);
        let days: Vec<_> = days.map(|(name, _)| &name[..3]).collect();
        write!(f, "{} {}", days.join(","), texts(&self.hours).join(", "))?;
        texts(&self.breaks).iter().try_for_each(|span| write!(f, ", break {span}"))
    }
}

fn texts(spans: &[(u64, u64)]) -> Vec<String> {
    spans.iter().map(|span| format!("{}-{}", clock(span.0), clock(span.1))).collect()
}

fn command(group: u8, [opening_auction, open, closing_auction, close]: [Nanos; 4]) -> Calendar {
    let header = CommandHeader::internal::<Calendar>(Nanos::ZERO);
    let blank = Calendar { header, group, ..Calendar::new_zeroed() };
    Calendar { opening_auction, open, closing_auction, close, ..blank }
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

fn spans(source: &Source<'_>, key: &str, texts: &[String]) -> Result<Vec<(u64, u64)>, ConfigError> {
    let count = texts.len();
    let rule = format_args!("must have 1 to {HOURS_MAX} entries, such as \"07:00:00-17:30:00\"");
    source.rule((1..=HOURS_MAX).contains(&count), key, format_args!("[{count} entries]"), rule)?;
    let mut hours: Vec<(u64, u64)> = Vec::new();
    for text in texts {
        let time = |text: &str| match text.trim() {
            "00:00" | "00:00:00" => Some(0),
            text => {
                parse_time(text).or_else(|| parse_time(&format!("{text}:00"))).map(Nanos::second)
            }
        };
        let both = text.split_once(['-', '\u{2013}']);
        let both = both.and_then(|(start, end)| Some((time(start)?, time(end)?)));
        let rule = "must be two times below 48:00, as HH:MM or HH:MM:SS, such as \"07:00-17:30\"";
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
pub(super) fn text(value: &toml::Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn date(source: &Source<'_>, key: &str, text: &str) -> Result<Date, ConfigError> {
    text.parse().map_err(|rule| source.broken(key, quoted(text), rule))
}

/// 0 is Monday.
pub(super) fn weekday(date: Date) -> usize {
    // 1970 began on a Thursday.
    usize::try_from((date.midnight().second() / DAY_S + 3) % 7).expect("below 7")
}

pub(super) fn clock(seconds: u64) -> String {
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
    pub(super) const USUAL: &str = "hours = ['07:00:00-17:30:00']\n";

    pub(super) fn calendar(keys: &str) -> Result<TradingCalendar, String> {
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
    fn a_market_that_never_closes_has_no_gap_in_a_year_and_opens_by_the_local_clock() {
        let keys = "hours = ['00:00:00-02:30:00', '02:30:00-24:00:00']\n\
                    weekdays = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun']";
        let (calendar, first) = (calendar(keys).unwrap(), "2027-01-01".parse::<Date>().unwrap());
        // Clocks change at 02:00, at midnight, and by half an hour.
        for name in ["America/New_York", "America/Havana", "Australia/Lord_Howe"] {
            let zone = Zone::named(name).unwrap();
            let clocks = jiff::tz::TimeZoneDatabase::bundled().get(name).unwrap();
            let days: Vec<_> = calendar.days_from(first.midnight(), &zone).take(730).collect();
            for (day, next) in days.iter().zip(&days[1..]) {
                let midnight = calendar.midnight(day.date, &zone);
                assert!(midnight <= day.start && day.end == next.start, "{name} {day:?}");
                let open = midnight.after(calendar.schedules_in(day.date, &zone)[0].open);
                let shown = clocks.to_datetime(Timestamp::from_nanosecond(open.0.into()).unwrap());
                assert_eq!(shown.to_string(), format!("{}T09:30:00", day.date));
            }
        }
    }

    #[test]
    fn an_extra_saturday_opens_late() {
        let keys = format!("{USUAL}extra_days = [2026-11-28]\nlate_openings.2026-11-28 = 11:00:00");
        let saturday = "2026-11-28 2026-11-28T12:00:00Z 2026-11-28T22:30:00Z";
        assert_eq!(days(&keys, "2026-11-28T00:00:00Z", 1), [saturday]);
        let schedule = calendar(&keys).unwrap().schedules("2026-11-28".parse().ok())[0];
        assert_eq!([schedule.open, schedule.close].map(Nanos::second), [11 * 3_600, 16 * 3_600]);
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
            (format!("{USUAL}holidays = [2026-11-28]\nextra_days = [2026-11-28]"), "is also in"),
            (format!("{USUAL}late_openings.2026-11-28 = 10:00:00"), "not in calendar.weekdays"),
            (format!("{USUAL}late_openings.2026-11-27 = 09:30:00"), "after the usual opening"),
            (
                half("2026-11-27", "13:00:00") + "late_openings.2026-11-27 = 12:50:00",
                "before every",
            ),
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
