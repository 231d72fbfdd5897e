//! Breaks within a trading day. A break is a halt of the market, so it keeps books and sessions.

use std::ops::Range;

use rialto_protocol::types::{Date, Nanos};

use super::{TradingCalendar, spans};
use crate::Zone;
use crate::error::{ConfigError, Source};
use crate::values::quoted;

/// Keeps the calendar inside one row of the registry.
const BREAKS_MAX: usize = 16;

impl TradingCalendar {
    /// The reason code of a break's halt, which tells it from an operator's.
    pub const BREAK: [u8; 4] = rialto_protocol::types::Rules::BREAK;

    pub(super) fn add_breaks(
        &mut self,
        source: &Source<'_>,
        texts: &[String],
    ) -> Result<(), ConfigError> {
        let key = "calendar.breaks";
        let count = texts.len();
        if count == 0 {
            return Ok(());
        }
        let rule = format_args!("must have at most {BREAKS_MAX} entries");
        source.rule(count <= BREAKS_MAX, key, format_args!("[{count} entries]"), rule)?;
        self.breaks = spans(source, key, texts)?;
        for (text, &(start, end)) in texts.iter().zip(&self.breaks) {
            let is_inside = self.hours.iter().any(|day| day.0 < start && end < day.1);
            source.rule(
                is_inside,
                key,
                quoted(text),
                "must lie inside one entry of calendar.hours",
            )?;
            let rule = "must not touch the opening or the close of a schedule, or their auctions";
            source.rule(self.spares_auctions(start, end, None), key, quoted(text), rule)?;
        }
        Ok(())
    }

    /// A halted instrument would miss its auction.
    fn spares_auctions(&self, start: u64, end: u64, date: Option<Date>) -> bool {
        let spares = |from, to| to < start || end < if from == 0 { to } else { from };
        self.schedules.iter().all(|schedule| {
            let [opening, open, closing, close] = self.times(schedule, date);
            spares(opening, open) && spares(closing, close)
        })
    }

    /// Whether the calendar names any break.
    #[must_use]
    pub const fn has_breaks(&self) -> bool {
        !self.breaks.is_empty()
    }

    /// Whether a date has several trading days, each of which ends the day orders.
    #[must_use]
    pub const fn has_several_sessions(&self) -> bool {
        self.hours.len() > 1
    }

    /// The breaks of `date`, in order. A shortened day has only those with trading on both sides.
    pub fn breaks_of(&self, date: Date, zone: &Zone) -> impl Iterator<Item = Range<Nanos>> {
        let held = self.breaks.iter().filter(move |&&(start, end)| {
            self.trades_on(date)
                && self.late_openings.get(&date.number()).is_none_or(|open| *open < start)
                && self.half_days.get(&date.number()).is_none_or(|close| end < *close)
                && self.spares_auctions(start, end, Some(date))
        });
        held.map(move |&(start, end)| zone.moment(date, start)..zone.moment(date, end))
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{USUAL, calendar};
    use super::*;

    const LUNCH: &str = "breaks = ['12:00:00-13:00:00']\n";

    #[test]
    fn a_date_has_a_break_only_with_trading_on_both_sides() {
        let date: Date = "2026-11-27".parse().unwrap();
        let at = |hour: u64| date.midnight().after(Nanos::from_secs(hour * 3_600));
        for (keys, has_break) in [
            ("", true),
            ("holidays = [2026-11-27]", false),
            ("half_days.2026-11-27 = 11:00:00", false),
            ("half_days.2026-11-27 = 13:05:00", false),
            ("half_days.2026-11-27 = 14:00:00", true),
            ("late_openings.2026-11-27 = 11:00:00", true),
            ("late_openings.2026-11-27 = 14:00:00", false),
        ] {
            let calendar = calendar(&[USUAL, LUNCH, keys].concat()).unwrap();
            let first = calendar.breaks_of(date, &Zone::UTC).next();
            assert_eq!(first, has_break.then(|| at(12)..at(13)), "{keys}");
        }
    }

    #[test]
    fn a_break_outside_the_hours_or_in_an_auction_is_refused() {
        for (span, cause) in [
            ("12-13", "must be two times"),
            ("12:00-12:60", "must be two times"),
            ("9:45-10:00", "HH:MM"),
            ("lunch", "must be two times"),
            ("17:00:00-18:00:00", "inside one entry of calendar.hours"),
            ("09:00:00-09:30:00", "must not touch"),
            ("15:52:00-15:55:00", "must not touch"),
        ] {
            let error = calendar(&format!("{USUAL}breaks = ['{span}']")).unwrap_err();
            assert!(error.contains("calendar.breaks") && error.contains(cause), "{error}");
        }
    }

    #[test]
    fn a_span_needs_no_seconds_and_may_have_an_en_dash() {
        let full = calendar(&format!("hours = ['00:00:00-17:30:00']\n{LUNCH}")).unwrap();
        for dash in ["-", "\u{2013}", " \u{2013} "] {
            let keys = format!("hours = ['00:00{dash}17:30']\nbreaks = ['12:00{dash}13:00']");
            assert_eq!(calendar(&keys).unwrap(), full);
        }
    }

    #[test]
    fn a_new_break_is_a_change() {
        let [old, new] = ["", LUNCH].map(|keys| calendar(&[USUAL, keys].concat()).unwrap());
        assert!(new.changes_from(&old)[0].ends_with("17:30:00, break 12:00:00-13:00:00"));
    }
}
