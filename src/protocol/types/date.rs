//! Calendar dates for trading days: session ids and midnights, in UTC only.
//!
//! Only the calendar of `jiff` is used here, never its clock or its time zones.

use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use jiff::{SignedDuration, civil};

use super::{Nanos, SessionId};

/// A day of the Gregorian calendar.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Date(civil::Date);

const EPOCH: civil::Date = civil::Date::constant(1970, 1, 1);
/// The whole years that [`Nanos`] can express.
const YEARS: RangeInclusive<i16> = 1970..=2553;
const SECONDS_PER_DAY: u64 = 86_400;

impl Date {
    /// The highest generation of a date's sessions: session ids have four digits for it.
    pub const GENERATION_MAX: u16 = 9_999;

    /// The UTC date of `moment`.
    ///
    /// # Panics
    /// Never: the latest representable time lies in 2554.
    #[must_use]
    pub fn of(moment: Nanos) -> Self {
        let elapsed = SignedDuration::from_secs(moment.second().cast_signed());
        Self(EPOCH.checked_add(elapsed).expect("nanoseconds end in 2554"))
    }

    /// The date that the decimal number YYYYMMDD denotes, `None` if the calendar has no such date.
    #[must_use]
    pub fn from_number(number: u32) -> Option<Self> {
        Self::new(number / 10_000, number / 100 % 100, number % 100)
    }

    fn new(year: u32, month: u32, day: u32) -> Option<Self> {
        let year = i16::try_from(year).ok().filter(|year| YEARS.contains(year))?;
        civil::Date::new(year, month.try_into().ok()?, day.try_into().ok()?).ok().map(Self)
    }

    /// The time at which the date begins.
    #[must_use]
    pub fn midnight(self) -> Nanos {
        Nanos::from_secs(self.0.duration_since(EPOCH).as_secs().cast_unsigned())
    }

    /// The date as the decimal number YYYYMMDD.
    #[must_use]
    pub fn number(self) -> u32 {
        let year = i32::from(self.0.year());
        (year * 10_000 + i32::from(self.0.month()) * 100 + i32::from(self.0.day())).cast_unsigned()
    }

    /// The id of the date's session with this generation: YYMMDD and four digits.
    ///
    /// # Panics
    /// If the generation is above [`Date::GENERATION_MAX`]: shortened to four digits, the id would
    /// be that of another session.
    #[must_use]
    pub fn session(self, generation: u16) -> SessionId {
        assert!(generation <= Self::GENERATION_MAX, "generation {generation} of {self}");
        let text = format!("{:06}{generation:04}", self.number() % 1_000_000);
        SessionId::new(&text).expect("ten digits")
    }

    /// The highest session id of this date that a lost history can have used at the time `elapsed`
    /// after the date's midnight. A restored disk sets a counter back, but not the clock.
    #[doc(hidden)]
    #[must_use]
    pub fn session_by_clock(self, elapsed: Nanos) -> SessionId {
        /// The generation at midnight, far above those that count a date's days.
        const FIRST: u64 = 900;
        const STEP_SECONDS: u64 = 10;
        /// The longest date. A trading day can last 48 hours, for which only longer steps fit
        /// into four digits.
        const DATE_SECONDS_MAX: u64 = 25 * 3_600;
        const LATE_STEP_SECONDS: u64 = 900;

        let steps = elapsed.second().min(DATE_SECONDS_MAX) / STEP_SECONDS;
        let late_steps = elapsed.second().saturating_sub(DATE_SECONDS_MAX) / LATE_STEP_SECONDS;
        let generation = u16::try_from(FIRST + steps + late_steps).unwrap_or(u16::MAX);
        self.session(generation.min(Self::GENERATION_MAX))
    }

    /// The generation of this date's next session, if `last` is the latest session id. 1 if `last`
    /// belongs to another date, `None` if it was the date's highest generation.
    #[must_use]
    pub fn generation_after(self, last: SessionId) -> Option<u16> {
        let (day, generation) = last.0.split_at(6);
        let same = self.session(1).0.starts_with(day);
        let last = str::from_utf8(generation).ok().and_then(|text| text.parse::<u16>().ok());
        let next = last.filter(|_| same).map_or(1, |last| last + 1);
        (next <= Self::GENERATION_MAX).then_some(next)
    }

    /// The date and id of the next session, if `last` is the latest session id. Session ids always
    /// increase, so that none is used twice: the date is that of `last` if it is later than this
    /// one, and a date without a free generation is followed by the next date.
    #[must_use]
    pub fn session_behind(self, last: SessionId) -> (Self, SessionId) {
        let century = self.number() / 1_000_000 * 1_000_000;
        let day = str::from_utf8(&last.0[..6]).ok().and_then(|text| text.parse::<u32>().ok());
        let seen = day.and_then(|day| Self::from_number(century + day));
        let date = seen.map_or(self, |seen| self.max(seen));
        match date.generation_after(last) {
            Some(generation) => (date, date.session(generation)),
            None => (date.next(), date.next().session(1)),
        }
    }

    fn next(self) -> Self {
        Self::of(self.midnight().after(Nanos::from_secs(SECONDS_PER_DAY)))
    }
}

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// The text is not a date from 1970 to 2553 in the form YYYY-MM-DD.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a date is written YYYY-MM-DD, from 1970-01-01 to 2553-12-31")]
pub struct DateError;

impl FromStr for Date {
    type Err = DateError;

    fn from_str(text: &str) -> Result<Self, DateError> {
        let mut parts = text.split('-').map(|part| part.parse::<u32>().map_err(|_| DateError));
        let mut next = || parts.next().unwrap_or(Err(DateError));
        let year = next()?;
        let month = next()?;
        let day = next()?;
        let is_whole = parts.next().is_none();
        Self::new(year, month, day).filter(|_| is_whole).ok_or(DateError)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_is_found_from_any_moment_of_its_day() {
        for (text, seconds) in [
            ("1970-01-01", 0),
            ("2000-02-29", 951_782_400),
            ("2024-02-29", 1_709_164_800),
            ("2024-12-31", 1_735_603_200),
            ("2026-11-22", 1_795_305_600),
            ("2100-03-01", 4_107_542_400),
        ] {
            let date: Date = text.parse().unwrap();
            assert_eq!(date.midnight(), Nanos::from_secs(seconds), "{text}");
            assert_eq!(Date::of(Nanos::from_secs(seconds)), date);
            assert_eq!(Date::of(Nanos::from_secs(seconds + 86_399)), date);
            assert_eq!(date.to_string(), text);
        }
    }

    #[test]
    fn the_latest_moment_has_a_date() {
        assert_eq!(Date::of(Nanos(u64::MAX)).to_string(), "2554-07-21");
    }

    #[test]
    fn a_session_id_is_the_date_and_a_generation() {
        let date: Date = "2026-11-22".parse().unwrap();
        assert_eq!(&date.session(1).0, b"2611220001");
    }

    #[test]
    fn a_number_is_a_date_if_the_calendar_has_it() {
        for number in [19_700_101, 20_240_229, 25_531_231] {
            assert_eq!(Date::from_number(number).unwrap().number(), number);
        }
        for number in [0, 19_691_231, 20_260_229, 20_261_301, 20_260_431, 20_260_100, u32::MAX] {
            assert_eq!(Date::from_number(number), None, "{number}");
        }
    }

    #[test]
    fn session_ids_increase_whatever_the_date_of_the_last_one() {
        let date: Date = "2026-11-22".parse().unwrap();
        let next: Date = "2026-11-23".parse().unwrap();
        assert_eq!(date.session_behind(SessionId::BLANK), (date, date.session(1)));
        assert_eq!(date.session_behind(date.session(4)), (date, date.session(5)));
        assert_eq!(date.session_behind(next.session(4)), (next, next.session(5)));
        assert_eq!(next.session_behind(date.session(4)), (next, next.session(1)));
        assert_eq!(date.session_behind(SessionId(*b"2699990001")), (date, date.session(1)));
    }

    #[test]
    fn a_second_session_of_a_date_has_the_next_generation() {
        let date: Date = "2026-11-22".parse().unwrap();
        assert_eq!(date.generation_after(date.session(1)), Some(2));
        assert_eq!(date.generation_after(date.session(9_998)), Some(9_999));
        assert_eq!(
            date.generation_after("2026-11-21".parse::<Date>().unwrap().session(7)),
            Some(1)
        );
        assert_eq!(date.generation_after(SessionId::BLANK), Some(1));
    }

    #[test]
    fn a_date_without_free_generations_is_followed_by_the_next_and_ids_still_rise() {
        for (date, next) in [("2026-11-22", "2026-11-23"), ("2027-12-31", "2028-01-01")] {
            let (date, next): (Date, Date) = (date.parse().unwrap(), next.parse().unwrap());
            let last = date.session(Date::GENERATION_MAX);
            assert_eq!(date.generation_after(last), None);
            assert_eq!(date.session_behind(last), (next, next.session(1)));
            assert!(next.session(1) > last);
            // Later sessions keep the next date, although the clock still says the first one.
            assert_eq!(date.session_behind(next.session(1)), (next, next.session(2)));
        }
    }

    #[test]
    fn session_ids_by_the_clock_rise_during_the_longest_trading_day() {
        let date: Date = "2026-11-22".parse().unwrap();
        let seconds = [0, 9, 10, 25 * 3_600, 26 * 3_600, 48 * 3_600];
        assert_eq!(
            seconds.map(|seconds| date.session_by_clock(Nanos::from_secs(seconds))),
            [900, 900, 901, 9_900, 9_904, 9_992].map(|generation| date.session(generation))
        );
    }

    #[test]
    #[should_panic(expected = "generation 10000 of 2026-11-22")]
    fn a_generation_of_five_digits_panics() {
        let _ = "2026-11-22".parse::<Date>().unwrap().session(10_000);
    }

    #[test]
    fn text_that_is_no_date_is_refused() {
        for text in ["", "2026-11", "2026-13-01", "2026-02-29", "26-11-22", "2026-11-22-1", "x"] {
            assert_eq!(text.parse::<Date>(), Err(DateError), "{text}");
        }
    }
}
