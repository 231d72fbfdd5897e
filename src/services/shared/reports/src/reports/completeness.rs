//! Decides whether a database has every session of some dates, as an export must.
//!
//! A date may have several sessions, so the end of one proves nothing. The proof is a session of a
//! later date, a log time after the date's end, or a log that has no further session.

use std::path::Path;

use rialto_event_store::{Cursor, Place, Reader, StoreError};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{Date, Nanos};

use super::Reports;
use crate::ReportError;
use crate::answer::{Columns, Value, moment};
use crate::days::Days;
use crate::question::Filter;
use crate::store::See;

/// The length of a date on which the clocks go back.
const DATE_MAX: Nanos = Nanos::from_secs(25 * 3_600);

/// What the event log has after the database's last event.
enum Rest {
    /// The start of a session of this date, YYYYMMDD.
    Session(u32),
    /// No session up to this log time.
    Quiet(Nanos),
    /// The log does not have the database's last event.
    Unknown,
}

impl Reports {
    /// Says why the database may lack a session of the filter's dates; `None` if it has them all.
    /// Without a last date they reach to the present. `logs` is the directory of a node's logs.
    ///
    /// # Errors
    /// Errors of the database and of the log.
    pub fn incompleteness(
        &mut self,
        filter: &Filter,
        logs: Option<&Path>,
    ) -> Result<Option<String>, ReportError> {
        // Before the days, so that a session which begins meanwhile is in one of the two.
        let Some(cursor) = self.cursor()? else { return Ok(Some("it has no events".to_owned())) };
        let (_, stored_time) = self.reached()?;
        let days = Days::read_for(&mut self.database, filter)?;
        let last = days.last();
        let is_later = |date: u32| filter.to.is_some_and(|to| date > to.number());
        if is_later(last.date) {
            return Ok(None);
        }
        if let Some(open) = Date::from_number(last.date).filter(|_| !last.has_ended()) {
            return Ok(Some(format!("a session of {open} has not ended in it")));
        }
        if filter.to.is_some_and(|to| stored_time >= end_of(to, &days)) {
            return Ok(None);
        }
        let Some(logs) = logs else {
            let why =
                "a further session may have begun, which only a node's logs can tell (--logs)";
            return Ok(Some(why.to_owned()));
        };
        let why = match rest(logs, cursor)? {
            Rest::Session(date) if is_later(date) => None,
            Rest::Session(_) => Some("its reporter has not stored a further session".to_owned()),
            Rest::Unknown => Some(format!("{} lacks its last event", logs.display())),
            Rest::Quiet(time) => {
                // A date after the last session may still get one.
                let unreached = filter.from.max(filter.to).filter(|date| {
                    date.number() > last.date && time.max(stored_time) < end_of(*date, &days)
                });
                unreached.map(|date| format!("{date} has had no session, and is not over"))
            }
        };
        Ok(why)
    }

    /// As [`Reports::gains`], with the column `partial_up_to`: the time of the last stored event.
    ///
    /// # Errors
    /// Errors of the database and of `see`.
    pub fn partial_gains(&mut self, filter: &Filter, see: See<'_>) -> Result<Columns, ReportError> {
        const MARK: &[&str] = &["partial_up_to"];
        let time = Value::Text(moment(self.reached()?.1));
        let mut marked = None;
        let columns = self.gains(filter, &mut |row| {
            let columns = marked.get_or_insert_with(|| row.columns().and(MARK));
            let values = [row.values(), std::slice::from_ref(&time)].concat();
            see(&columns.record(&values))
        })?;
        Ok(columns.and(MARK))
    }

    /// Whether the database has a session on or after the filter's first date.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn has_reached(&mut self, filter: &Filter) -> Result<bool, ReportError> {
        let last = self.last_date()?;
        Ok(last.is_some() && last >= filter.from)
    }
}

/// The log time by which a date is over, in the time zone of the last session.
fn end_of(date: Date, days: &Days) -> Nanos {
    let in_utc = date.midnight().after(DATE_MAX);
    let Some(row) = days.row(days.last().number) else { return in_utc };
    let midnight_in_utc = Date::from_number(row.date).map_or(row.midnight, Date::midnight);
    in_utc.after(row.midnight).since(midnight_in_utc)
}

/// Reads the event log from the cursor up to the next start of a session.
fn rest(logs: &Path, cursor: Cursor) -> Result<Rest, StoreError> {
    let events = Reader::open(&logs.join("events"))?;
    let Place::Found(mut reader) = cursor.find(&events)? else { return Ok(Rest::Unknown) };
    let mut time = Nanos::ZERO;
    while let Some(frame) = reader.next_frame()? {
        time = frame.header.time;
        for record in frame.records() {
            let Ok(record) = record else { return Ok(Rest::Unknown) };
            if let Ok(Event::DayStarted(started)) = Event::parse(record.lines) {
                return Ok(Rest::Session(started.date));
            }
        }
    }
    Ok(Rest::Quiet(time))
}
