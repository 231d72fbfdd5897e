//! Times and prices as text. Conversions never use floating point.

use jiff::civil::Time;
use rialto_config::decimal::DECIMALS_MAX;
pub use rialto_config::decimal::show as show_price;
use rialto_protocol::types::{Date, DateError, Nanos};

/// Nanoseconds since midnight as a time of day.
#[must_use]
pub fn show_time(timestamp: u64) -> String {
    let seconds = timestamp / 1_000_000_000;
    let nanos = timestamp % 1_000_000_000;
    let hours = seconds / 3_600;
    let minutes = seconds / 60 % 60;
    format!("{hours:02}:{minutes:02}:{:02}.{nanos:09}", seconds % 60)
}

/// A moment as date and time of day, UTC.
#[must_use]
pub fn show_moment(moment: Nanos) -> String {
    let date = Date::of(moment);
    format!("{date} {}", show_time(moment.since(date.midnight()).0))
}

/// Reads a moment: nanoseconds since 1970, or a date, optionally with a time of day to the minute,
/// the second or a fraction of it, as [`show_moment`] writes it.
///
/// # Errors
/// The text is no date with a time of day.
pub fn parse_moment(text: &str) -> Result<Nanos, String> {
    if let Ok(nanos) = text.parse() {
        return Ok(Nanos(nanos));
    }
    let (date, time) = text.split_once([' ', 'T']).unwrap_or((text, "00:00"));
    let date: Date = date.parse().map_err(|error: DateError| error.to_string())?;
    let time = parse_time(time.trim_end_matches('Z'));
    let time = time.ok_or("a time of day is written HH:MM, HH:MM:SS or HH:MM:SS.fraction (UTC)")?;
    Ok(date.midnight().after(time))
}

fn parse_time(text: &str) -> Option<Nanos> {
    // The parser of `Time` would ignore an offset or a time zone.
    if text.contains(['+', '-', '[']) {
        return None;
    }
    let since_midnight = text.parse::<Time>().ok()?.duration_since(Time::midnight());
    u64::try_from(since_midnight.as_nanos()).ok().map(Nanos)
}

/// Parser of an argument that gives the number of decimals of prices.
#[must_use]
pub fn decimals() -> clap::builder::RangedI64ValueParser<u8> {
    clap::value_parser!(u8).range(0..=i64::from(DECIMALS_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_of_day_is_shown_to_the_nanosecond() {
        assert_eq!(show_time(34_200_000_000_001), "09:30:00.000000001");
        let moment = Nanos::from_secs(1_795_305_600 + 34_200);
        assert_eq!(show_moment(moment), "2026-11-22 09:30:00.000000000");
    }

    #[test]
    fn a_moment_is_read_in_full_and_shortened() {
        let day = 1_795_305_600_000_000_000;
        for (text, nanos) in [
            ("2026-11-22", day),
            ("2026-11-22 09:30", day + 34_200_000_000_000),
            ("2026-11-22T09:30:00.5Z", day + 34_200_500_000_000),
            ("2026-11-22 23:59:59.999999999", day + 86_399_999_999_999),
            ("1795305600000000001", day + 1),
        ] {
            assert_eq!(parse_moment(text), Ok(Nanos(nanos)), "{text}");
        }
        for text in [
            "",
            "9:30",
            "2026-11-22 9:30",
            "2026-11-22 24:00",
            "2026-11-22 09:30:",
            "2026-11-22 09:30+02:00",
            "2026-11-22 09.1:30",
        ] {
            assert!(parse_moment(text).is_err(), "{text}");
        }
    }
}
