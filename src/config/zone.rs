//! The time zone of a market, which decides the dates and midnights of its days. Its rules come
//! from the IANA database that is built into this program.
//!
//! The engine knows no time zone. The code that starts a day computes the day's midnight here.

use jiff::tz::{TimeZone, TimeZoneDatabase};
use jiff::{Timestamp, civil};
use rialto_protocol::types::{Date, Nanos};

/// Longest name that fits into a record.
const NAME_MAX: usize = 40;
const HALF_DAY: Nanos = Nanos::from_secs(12 * 3_600);

/// A time zone by its IANA name.
#[derive(Clone, Debug)]
pub struct Zone(TimeZone);

impl Zone {
    /// UTC.
    pub const UTC: Self = Self(TimeZone::UTC);

    /// The zone called `name`, in any case of letters; `None` if there is no such zone.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let fits = name.len() <= NAME_MAX;
        TimeZoneDatabase::bundled().get(name).ok().filter(|_| fits).map(Self)
    }

    /// The zone named by a record, which is padded with spaces or zeroes; blank is UTC.
    #[must_use]
    pub fn of_record(name: &[u8; NAME_MAX]) -> Option<Self> {
        let text = str::from_utf8(name).ok()?.trim_end_matches([' ', '\0']);
        if text.is_empty() { Some(Self::UTC) } else { Self::named(text) }
    }

    /// The zone's name as a record stores it; blank for UTC.
    #[must_use]
    pub fn record(&self) -> [u8; NAME_MAX] {
        let mut padded = [b' '; NAME_MAX];
        let name = self.name();
        if name != "UTC" {
            padded[..name.len()].copy_from_slice(name.as_bytes());
        }
        padded
    }

    /// The zone's IANA name.
    #[must_use]
    pub fn name(&self) -> &str {
        self.0.iana_name().unwrap_or("UTC")
    }

    /// The date in this zone at `moment`.
    #[must_use]
    pub fn date_of(&self, moment: Nanos) -> Date {
        let there = Timestamp::from_nanosecond(moment.0.into())
            .ok()
            .map(|at| at.to_zoned_datetime(self.0.clone()));
        let date = there.and_then(|there| {
            let year = u32::try_from(there.year()).ok()?;
            Date::from_number(year * 10_000 + part(there.month()) * 100 + part(there.day()))
        });
        date.unwrap_or_else(|| Date::of(moment))
    }

    /// The moment from which the times of a day are counted: twelve hours before its local noon.
    /// That is midnight, except on the two days of a year on which the clocks change. On those days
    /// every time after the change is as many hours after this moment as local clocks show.
    ///
    /// # Panics
    /// Never, because every [`Date`] is a day of the calendar.
    #[must_use]
    pub fn midnight(&self, date: Date) -> Nanos {
        let number = date.number();
        let part = |number: u32| i8::try_from(number % 100).expect("a month or a day");
        let year = i16::try_from(number / 10_000).expect("dates end in 2553");
        let noon = civil::date(year, part(number / 100), part(number)).at(12, 0, 0, 0);
        let noon = noon
            .to_zoned_datetime(self.0.clone())
            .ok()
            .map(|noon| noon.timestamp().as_nanosecond());
        let noon = noon.and_then(|nanos| u64::try_from(nanos).ok()).map(Nanos);
        noon.map_or_else(|| date.midnight(), |noon| noon.since(HALF_DAY))
    }

    /// When local clocks first show this many seconds after 00:00 of `date`, or more. A time that a
    /// change of the clocks skips is the moment of that change.
    #[must_use]
    pub fn moment(&self, date: Date, seconds: u64) -> Nanos {
        let in_utc = date.midnight().after(Nanos::from_secs(seconds));
        let local = || {
            let shown = Timestamp::from_nanosecond(in_utc.0.into()).ok()?;
            let shown = TimeZone::UTC.to_datetime(shown);
            let mut moment = self.0.to_ambiguous_timestamp(shown).earlier().ok()?;
            if self.0.to_datetime(moment) != shown {
                moment = self.0.following(moment).next()?.timestamp();
            }
            u64::try_from(moment.as_nanosecond()).ok()
        };
        local().map_or(in_utc, Nanos)
    }

    /// The current date in this zone, and the moment from which its times are counted, which is
    /// never later than `now`.
    #[must_use]
    pub fn today(&self, now: Nanos) -> (Date, Nanos) {
        let date = self.date_of(now);
        // On the day on which the clocks go back, `midnight` returns a moment one hour after the
        // day began.
        (date, self.midnight(date).min(now))
    }
}

impl PartialEq for Zone {
    fn eq(&self, other: &Self) -> bool {
        self.name() == other.name()
    }
}

fn part(number: i8) -> u32 {
    u32::try_from(number).expect("from 1")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Seconds since 1970, as `date -d '2026-03-09 09:30 EDT' +%s` gives them.
    const fn at(seconds: u64) -> Nanos {
        Nanos::from_secs(seconds)
    }

    fn date(text: &str) -> Date {
        text.parse().unwrap()
    }

    #[test]
    fn a_day_begins_at_local_midnight_in_winter_and_summer() {
        let new_york = Zone::named("america/new_york").unwrap();
        assert_eq!(new_york.name(), "America/New_York");
        for (day, midnight) in [
            // 05:00 and 04:00 UTC.
            ("2026-01-15", 1_768_453_200),
            ("2026-07-15", 1_784_088_000),
        ] {
            assert_eq!(new_york.midnight(date(day)), at(midnight));
            assert_eq!(new_york.date_of(at(midnight)), date(day));
            assert!(new_york.date_of(at(midnight - 1)).number() < date(day).number());
        }
        // Tokyo's morning is still yesterday in UTC.
        let tokyo = Zone::named("Asia/Tokyo").unwrap();
        let morning = at(1_768_453_200 - 5 * 3_600 - 10 * 60);
        assert_eq!(
            (tokyo.date_of(morning), Date::of(morning)),
            (date("2026-01-15"), date("2026-01-14"))
        );
    }

    #[test]
    fn trading_opens_at_local_time_on_days_when_clocks_change() {
        let new_york = Zone::named("America/New_York").unwrap();
        let open = Nanos::from_secs(9 * 3_600 + 1_800);
        // 13:30 UTC in summer time, 14:30 UTC in winter time.
        for (day, opens) in [("2026-03-08", 1_772_976_600), ("2026-11-01", 1_793_543_400)] {
            assert_eq!(new_york.midnight(date(day)).after(open), at(opens), "{day}");
        }
    }

    #[test]
    fn zones_are_restored_from_records_and_unknown_names_refused() {
        for name in ["America/New_York", "America/Argentina/ComodRivadavia", "Asia/Seoul", "UTC"] {
            let zone = Zone::named(name).unwrap();
            assert_eq!(Zone::of_record(&zone.record()), Some(zone));
        }
        assert_eq!(Zone::of_record(&[0; NAME_MAX]), Some(Zone::UTC));
        assert_eq!(Zone::UTC.record(), [b' '; NAME_MAX]);
        for name in ["", "Mars/Olympus_Mons", "New York", "UTC+1"] {
            assert!(Zone::named(name).is_none(), "{name}");
        }
    }
}
