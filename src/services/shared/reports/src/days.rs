//! The trading days of a database. A day is a session, so a date may have several. The events
//! between two days belong to the later one.

use rialto_protocol::types::{Date, Nanos};

use crate::ReportError;
use crate::cell::Row as _;
use crate::question::{Filter, Span};
use crate::rows::{CoverageRow, DayRow};
use crate::store::Store;

/// A day that ends at most this long after a midnight has not reached the next date. The venue
/// ends it a moment after the time.
const LATE_END: Nanos = Nanos::from_secs(60);
const HOUR_S: i64 = 3_600;
const DAY_S: i64 = 24 * HOUR_S;

/// A day that has begun.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Day {
    pub(crate) number: i64,
    /// YYYYMMDD.
    pub(crate) date: u32,
    /// The last event and the last command before the day.
    pub(crate) before: (u64, u64),
    /// The day's own last event and last command; zero while it is open.
    pub(crate) end: (u64, u64),
}

impl Day {
    pub(crate) const fn has_ended(&self) -> bool {
        self.end.0 != 0
    }

    pub(crate) const fn span(&self) -> Span {
        let last = if self.has_ended() { self.end.0.cast_signed() } else { i64::MAX };
        Span { days: (self.number, self.number), events: (self.before.0.cast_signed() + 1, last) }
    }
}

/// All days, also those whose rows were removed.
#[derive(Debug)]
pub(crate) struct Days {
    rows: Vec<DayRow>,
    /// Earlier days have no rows.
    pub(crate) first: i64,
    /// Up to this day, lots and last prices are stored.
    pub(crate) closed: i64,
}

impl Days {
    pub(crate) fn read(store: &mut Store) -> Result<Self, ReportError> {
        let coverage = store.rows::<CoverageRow>("")?.pop().unwrap_or_default();
        if !coverage.is_possible() {
            return Err(store.damaged(CoverageRow::TABLE)());
        }
        let rows = store.rows::<DayRow>("ORDER BY day")?;
        if !rows.iter().all(DayRow::is_possible) {
            return Err(store.damaged(DayRow::TABLE)());
        }
        Ok(Self { rows, first: coverage.first_day, closed: coverage.closed_day })
    }

    /// As [`Days::read`], for a report. It fails if a load has ended before the filter's dates.
    pub(crate) fn read_for(store: &mut Store, filter: &Filter) -> Result<Self, ReportError> {
        let days = Self::read(store)?;
        let last = Date::from_number(days.last().date);
        let is_loaded = "SELECT 1 FROM coverage, log_position WHERE loaded_event = event_sequence";
        if let Some((last, wanted)) = last.zip(filter.from.max(filter.to))
            && wanted > last
            && !store.numbers(is_loaded)?.is_empty()
        {
            let database = store.location().clone();
            let from = filter.from.unwrap_or(last);
            return Err(ReportError::NotLoaded { database, last, from });
        }
        Ok(days)
    }

    pub(crate) fn row(&self, number: i64) -> Option<&DayRow> {
        let place = self.rows.binary_search_by_key(&number, |row| row.day.cast_signed());
        place.ok().map(|place| &self.rows[place])
    }

    /// A day that has not begun has no date and no end.
    pub(crate) fn get(&self, number: i64) -> Day {
        let end = |day| self.row(day).map_or((0, 0), |row| (row.end_sequence, row.end_command));
        let date = self.row(number).map_or(0, |row| row.date);
        Day { number, date, before: end(number - 1), end: end(number) }
    }

    pub(crate) fn all(&self) -> impl DoubleEndedIterator<Item = Day> {
        self.rows.iter().map(|row| self.get(row.day.cast_signed()))
    }

    pub(crate) fn last(&self) -> Day {
        self.all().next_back().unwrap_or_default()
    }

    pub(crate) fn ended_on(&self, date: Date) -> Vec<Day> {
        self.all().filter(|day| day.has_ended() && day.date == date.number()).collect()
    }

    /// The first day that is open, or of which `is_past` is false.
    pub(crate) fn after(&self, is_past: impl Fn(&DayRow) -> bool) -> i64 {
        let past = self.rows.partition_point(|row| row.end_sequence != 0 && is_past(row));
        self.rows[..past].last().map_or(1, |row| row.day.cast_signed() + 1)
    }

    pub(crate) fn with_event(&self, event: u64) -> i64 {
        self.after(|row| row.end_sequence < event)
    }

    /// The last day that can change the answers about this one. A trade can be busted during its
    /// date, and an order is canceled or carried by the next day.
    pub(crate) fn last_word(&self, number: i64) -> i64 {
        let date = self.get(number).date;
        self.after(|row| row.date <= date).max(number.saturating_add(1))
    }

    /// The last closed day before `number`, or day 0.
    pub(crate) fn closed_before(&self, number: i64) -> Day {
        self.get(self.closed.min(number - 1).max(0))
    }

    /// The days on the dates of a filter; `None` if it has no dates.
    pub(crate) fn span(&self, filter: &Filter) -> Option<Span> {
        filter.from.or(filter.to)?;
        let dates = filter.from.map_or(0, Date::number)..=filter.to.map_or(u32::MAX, Date::number);
        let days = self.all().filter(|day| dates.contains(&day.date)).map(|day| day.span());
        Some(days.reduce(Span::up_to).unwrap_or(Span::NONE))
    }

    /// The time at which `date` began, if the day of an earlier date was open then.
    pub(crate) fn midnight_within(&self, number: i64, date: Date) -> Option<Nanos> {
        let row = self.row(number).filter(|row| row.date < date.number())?;
        // If the clocks go back during a day, only the next day's midnight shows that.
        let by_next = self.row(number + 1).map(|next| midnight_by(next, date));
        let midnight = midnight_by(row, date).max(by_next.unwrap_or_default());
        (row.end_sequence == 0 || row.end_time > midnight.after(LATE_END)).then_some(midnight)
    }

    /// The days of earlier dates that were open on `date`.
    pub(crate) fn reaching(&self, date: Date) -> impl Iterator<Item = Day> {
        self.all().filter(move |day| self.midnight_within(day.number, date).is_some())
    }

    /// As [`Days::span`], with the days that reach into the filter's dates.
    pub(crate) fn span_by_time(&self, filter: &Filter) -> Option<Span> {
        let own = self.span(filter)?;
        let earlier = filter.from.into_iter().flat_map(|from| self.reaching(from));
        let all = earlier.map(|day| day.span()).chain((own != Span::NONE).then_some(own));
        Some(all.reduce(Span::up_to).unwrap_or(Span::NONE))
    }

    /// Whether an event of this day happened on one of the filter's dates, by its `time`. The day
    /// must not be of a later date.
    pub(crate) fn is_on_dates(&self, number: i64, time: Nanos, filter: &Filter) -> bool {
        let has_begun = |date: Date| {
            self.get(number).date >= date.number()
                || self.midnight_within(number, date).is_some_and(|midnight| time >= midnight)
        };
        filter.from.is_none_or(has_begun) && !filter.to.map(date_after).is_some_and(has_begun)
    }

    /// The single days of a span. The present one has all later events.
    pub(crate) fn split(&self, span: Span) -> Vec<Span> {
        let present = self.get(self.after(|_| true)).span().up_to(Span::ALL);
        let all = self.all().filter(Day::has_ended).map(|day| day.span()).chain([present]);
        let within = all.filter(|day| (span.days.0..=span.days.1).contains(&day.days.0));
        within.map(|day| Span { days: (day.days.0, day.days.1.min(span.days.1)), ..day }).collect()
    }
}

pub(crate) fn date_after(date: Date) -> Date {
    Date::of(date.midnight().after(Nanos::from_secs(DAY_S.cast_unsigned())))
}

/// The midnight of `date` at a day's offset from UTC. The database has no time zone.
fn midnight_by(row: &DayRow, date: Date) -> Nanos {
    let in_utc = Date::from_number(row.date).map_or(row.midnight, Date::midnight);
    let mut offset = row.midnight.second().cast_signed() - in_utc.second().cast_signed();
    // A day that continues long after a loss counts its times from a later midnight.
    if offset.abs() > 15 * HOUR_S {
        offset = (offset + DAY_S / 2).rem_euclid(DAY_S) - DAY_S / 2;
    }
    Nanos::from_secs(date.midnight().second().saturating_add_signed(offset))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Location;
    use crate::question::Statement;

    #[test]
    fn a_number_of_a_day_out_of_range_is_an_error_that_names_its_table() {
        let least = i64::MIN + 1;
        let most = i64::MAX;
        let columns = DayRow::COLUMNS.join(", ");
        let day = |values: String| format!("INSERT INTO days ({columns}) VALUES ({values})");
        for (table, change) in [
            ("coverage", format!("UPDATE coverage SET first_day = {least}")),
            ("coverage", format!("UPDATE coverage SET closed_day = {most}")),
            ("days", day(format!("{most}, 20261123, 'A', 1, 1, 1, 2, 2, 2"))),
            ("days", day("1, 20261123, 'A', 1, 1, 1, -1, 2, 2".to_owned())),
        ] {
            let mut store = Store::open(&Location::File(":memory:".into())).unwrap();
            Days::read(&mut store).unwrap();
            store.execute(&Statement::new(change, [])).unwrap();
            let error = Days::read(&mut store).unwrap_err().to_string();
            assert!(error.contains(&format!("its table {table} ")), "{error}");
        }
    }
}
