//! The schedules and price bands of the market file: when instruments trade, and how far a price
//! can jump. Both can change with the file. A new schedule applies from the next day on.

use std::fmt;
use std::ops::Range;

use rialto_protocol::types::command::{Calendar, CommandHeader, PriceBand};
use rialto_protocol::types::event::{CalendarSet, PriceBandSet};
use rialto_protocol::types::{Nanos, Safeguards, Symbol};
use zerocopy::FromZeros as _;

use super::calendar::clock;
use super::table::{InstrumentTable, ScheduleTable};
use super::{Keys, Market, quoted};
use crate::error::ConfigError;

impl Market {
    pub(super) fn schedule(
        &self,
        keys: &Keys,
        table: &ScheduleTable,
    ) -> Result<Calendar, ConfigError> {
        let group = table.group.map_or(Ok(0), |group| keys.letter("group", group))?;
        let group_name = table.group.map_or("(absent)".to_owned(), |group| format!("{group:?}"));
        let unique = self.schedules.iter().all(|other| other.group != group);
        keys.rule(unique, "group", group_name, "already has a schedule")?;
        let fits = self.schedules.len() < SCHEDULES_MAX;
        let rule = format_args!("there can be at most {SCHEDULES_MAX} schedules");
        keys.rule(fits, "open", quoted(&table.open), rule)?;
        let mut last = None;
        let mut time = |key: &str, text: Option<&str>| {
            let Some(text) = text else { return Ok(Nanos::ZERO) };
            let rule = "must be a time above 00:00:00 and below 48:00:00, as in \"09:30:00\"";
            let time = parse_time(text).ok_or_else(|| keys.broken(key, quoted(text), rule))?;
            let rule = "must be later than the times before it: opening_auction, open, \
                        closing_auction, close";
            keys.rule(last < Some(time), key, quoted(text), rule)?;
            last = Some(time);
            Ok(time)
        };
        Ok(Calendar {
            header: CommandHeader::internal::<Calendar>(Nanos::ZERO),
            opening_auction: time("opening_auction", table.opening_auction.as_deref())?,
            open: time("open", Some(&table.open))?,
            closing_auction: time("closing_auction", table.closing_auction.as_deref())?,
            close: time("close", Some(&table.close))?,
            group,
            ..Calendar::new_zeroed()
        })
    }

    /// The calendar's break that includes `now`.
    #[must_use]
    pub fn break_at(&self, now: Nanos) -> Option<Range<Nanos>> {
        let (date, _) = self.zone.today(now);
        self.calendar.as_ref()?.breaks_of(date, &self.zone).find(|pause| pause.contains(&now))
    }

    /// The break or the schedule that keeps instruments from continuous trading at `now`.
    #[must_use]
    pub fn pause_at(&self, now: Nanos) -> Option<String> {
        let (date, midnight) = self.zone.today(now);
        let local = |moment: Nanos| clock(moment.since(midnight).second());
        let zone = self.zone.name();
        if let Some(pause) = self.break_at(now) {
            return Some(format!("the market has a break until {} ({zone})", local(pause.end)));
        }
        let todays = self.calendar.as_ref().map(|it| it.schedules_in(date, &self.zone));
        todays.as_ref().unwrap_or(&self.schedules).iter().find_map(|it| {
            let end = if it.closing_auction == Nanos::ZERO { it.close } else { it.closing_auction };
            let [from, to] = [it.open, end].map(|time| clock(time.second()));
            (!(it.open..end).contains(&now.since(midnight)))
                .then(|| format!("continuous trading is scheduled from {from} to {to} ({zone})"))
        })
    }

    /// Checks the price band of an instrument.
    pub(super) fn band(
        keys: &Keys,
        symbol: Symbol,
        table: &InstrumentTable,
    ) -> Result<PriceBand, ConfigError> {
        let &InstrumentTable { band_bps, auction_ms, .. } = table;
        let near = table.dynamic_corridor_bps;
        let far = table.static_corridor_bps;
        for (key, bps) in
            [("band_bps", band_bps), ("dynamic_corridor_bps", near), ("static_corridor_bps", far)]
        {
            keys.rule(bps <= 10_000, key, bps, "must be at most 10000")?;
        }
        let rule = "must be in 1..=3600000";
        keys.rule((1..=3_600_000).contains(&auction_ms), "auction_ms", auction_ms, rule)?;
        Ok(PriceBand {
            header: CommandHeader::internal::<PriceBand>(Nanos::ZERO),
            symbol,
            auction_ms,
            band_bps,
            ..PriceBand::new_zeroed()
        }
        .with_safeguards(Safeguards::of([near, far, table.random_end_ms])))
    }
}

/// The number of schedules for which the engine has timers.
const SCHEDULES_MAX: usize = 16;

/// Band and auction length of an instrument for which neither was ever set.
const NO_BAND: (u16, u32, Safeguards) = (0, InstrumentTable::auction_ms(), Safeguards::NONE);

/// Describes the removal of a schedule.
pub(super) fn describe_removal(there: &CalendarSet) -> String {
    let times = [there.opening_auction, there.open, there.closing_auction, there.close];
    format!("- schedule {}: {} -> none, from the next day on", whose(there.group), Times(times))
}

fn whose(group: u8) -> String {
    match group {
        0 => "of the venue".to_owned(),
        group => format!("of group {:?}", char::from(group)),
    }
}

/// Describes the change to the `wanted` schedule; `None` if it already applies.
pub(super) fn describe_schedule(wanted: &Calendar, there: Option<&CalendarSet>) -> Option<String> {
    let group = whose(wanted.group);
    let times = [wanted.opening_auction, wanted.open, wanted.closing_auction, wanted.close];
    let was = there.map(|set| [set.opening_auction, set.open, set.closing_auction, set.close]);
    match was {
        Some(was) if was == times => None,
        Some(was) => Some(format!("~ schedule {group}: {} -> {}", Times(was), Times(times))),
        None => Some(format!("+ schedule {group}: {}", Times(times))),
    }
}

/// Describes the change to the `wanted` price band; `None` if it already applies.
pub(super) fn describe_band(wanted: &PriceBand, there: Option<&PriceBandSet>) -> Option<String> {
    let was = there.map_or(NO_BAND, |set| (set.band_bps, set.auction_ms, set.safeguards()));
    let will_be = (wanted.band_bps, wanted.auction_ms, wanted.safeguards());
    let shown = |(bps, millis, safeguards)| match safeguards {
        Safeguards::NONE => format!("{bps} bps, auctions of {millis} ms"),
        Safeguards {
            dynamic_corridor_bps: near, static_corridor_bps: far, random_end_ms, ..
        } => format!(
            "{bps} bps, corridors of {near} and {far} bps, auctions of {millis} ms and up to \
                 {random_end_ms} more"
        ),
    };
    let symbol = wanted.symbol;
    (was != will_be)
        .then(|| format!("~ price band of {symbol}: {} -> {}", shown(was), shown(will_be)))
}

struct Times([Nanos; 4]);

impl fmt::Display for Times {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for time in self.0.iter().filter(|&&time| time > Nanos::ZERO) {
            let seconds = time.second();
            let hours = seconds / 3_600;
            let minutes = seconds / 60 % 60;
            write!(f, "{separator}{hours:02}:{minutes:02}:{:02}", seconds % 60)?;
            separator = ", ";
        }
        Ok(())
    }
}

/// Parses a time such as "09:30:00" since midnight. Hours from 24 on are on the next day.
pub(super) fn parse_time(text: &str) -> Option<Nanos> {
    let parts: Vec<u64> = text.split(':').map(digits).collect::<Option<_>>()?;
    let &[hours, minutes, seconds] = parts.as_slice() else { return None };
    let time = Nanos::from_secs(hours * 3_600 + minutes * 60 + seconds);
    (hours < 48 && minutes < 60 && seconds < 60 && time > Nanos::ZERO).then_some(time)
}

fn digits(text: &str) -> Option<u64> {
    let two = text.len() == 2 && text.bytes().all(|byte| byte.is_ascii_digit());
    two.then(|| text.parse().ok())?
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use rialto_protocol::types::Date;

    use super::*;

    #[test]
    fn a_pause_is_named_in_a_break_and_outside_continuous_trading() {
        let text = "time_zone = 'Asia/Tokyo'
            calendar = { hours = ['07:00-17:00'], breaks = ['11:30-12:30'] }
            schedule = [{ open = '09:00:00', closing_auction = '15:25:00', close = '15:30:00' }]";
        let market = Market::parse(Path::new("market.toml"), text).unwrap();
        let lunch = Some("the market has a break until 12:30:00 (Asia/Tokyo)");
        let closed = Some("continuous trading is scheduled from 09:00:00 to 15:25:00 (Asia/Tokyo)");
        let (friday, saturday) = ("2026-11-27", "2026-11-28");
        for (date, hour, pause) in [
            (friday, 8, closed),
            (friday, 9, None),
            (friday, 12, lunch),
            (friday, 16, closed),
            (saturday, 12, None),
        ] {
            let now = market.zone.moment(date.parse::<Date>().unwrap(), hour * 3_600);
            assert_eq!(market.pause_at(now).as_deref(), pause, "{date} {hour}");
        }
    }
}
