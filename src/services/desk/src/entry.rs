//! A row of the audit table, and the rule by which rows are added.

use rialto_runtime::agent::real_time;
use rusqlite::{Connection, ErrorCode, Row, params};
use serde::{Deserialize, Serialize};

use crate::case::Event;

/// The number in the column `action` of rows that belong to no action.
pub(crate) const NO_ACTION: u64 = 0;

/// A row without its number. `docs/operating/desk.md` describes the columns.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) time: u64,
    pub(crate) action: u64,
    pub(crate) event: String,
    pub(crate) person: String,
    pub(crate) step: u64,
    pub(crate) request: u64,
    pub(crate) subject: String,
    pub(crate) text: String,
    pub(crate) data: String,
}

impl Entry {
    pub(crate) fn new((action, event, person): (u64, Event, &str), text: &str) -> Self {
        let event = event.name().to_owned();
        let person = person.to_owned();
        let text = text.to_owned();
        Self { time: real_time().0, action, event, person, text, ..Self::default() }
    }

    pub(crate) fn of(row: &Row<'_>) -> Result<Self, rusqlite::Error> {
        let number = |name| row.get::<_, i64>(name).map(i64::cast_unsigned);
        Ok(Self {
            time: number("time")?,
            action: number("action")?,
            event: row.get("event")?,
            person: row.get("person")?,
            step: number("step")?,
            request: number("request")?,
            subject: row.get("subject")?,
            text: row.get("text")?,
            data: row.get("data")?,
        })
    }

    pub(crate) fn is(&self, event: Event) -> bool {
        self.event == event.name()
    }
}

/// Rows of one action that are added together, or not at all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Batch {
    /// The number of rows that the action had when its writer decided on these. In a cluster this
    /// discards the decisions of a desk that lost the leadership in between.
    pub(crate) after: usize,
    pub(crate) entries: Vec<Entry>,
}

impl Batch {
    pub(crate) fn action(&self) -> u64 {
        self.entries.first().map_or(NO_ACTION, |entry| entry.action)
    }

    /// Adds the rows. Returns false, and adds none, if the action has changed or they would decide
    /// it a second time. Every host applies this rule to the same batches in the same order.
    pub(crate) fn apply(&self, connection: &Connection) -> Result<bool, rusqlite::Error> {
        connection.execute_batch("SAVEPOINT batch")?;
        let inserted = self.insert(connection).and_then(|is_added| {
            connection.execute_batch("RELEASE batch")?;
            Ok(is_added)
        });
        inserted.or_else(|error| {
            let undone = connection.execute_batch("ROLLBACK TO batch; RELEASE batch");
            match error.sqlite_error_code() {
                Some(ErrorCode::ConstraintViolation) => undone.map(|()| false),
                _ => Err(error),
            }
        })
    }

    fn insert(&self, connection: &Connection) -> Result<bool, rusqlite::Error> {
        if self.action() != NO_ACTION {
            let mut count =
                connection.prepare_cached("SELECT COUNT(*) FROM audit WHERE action = ?1")?;
            let count: i64 = count.query_row([self.action().cast_signed()], |row| row.get(0))?;
            if usize::try_from(count) != Ok(self.after) {
                return Ok(false);
            }
        }
        let mut insert = connection.prepare_cached(
            "INSERT INTO audit (time, action, event, person, step, request, subject, text, data) \
             VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)",
        )?;
        for entry in &self.entries {
            let Entry { event, person, subject, text, data, .. } = entry;
            let [time, action, step, request] =
                [entry.time, entry.action, entry.step, entry.request].map(u64::cast_signed);
            insert.execute(params![
                time, action, event, person, step, request, subject, text, data
            ])?;
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::audit_log::SCHEMA;

    #[test]
    fn the_batch_of_a_writer_that_missed_a_row_is_discarded_whole() {
        let connection = Connection::open_in_memory().unwrap();
        connection.execute_batch(SCHEMA).unwrap();
        let add = |after, events: &[Event]| {
            let entries = events.iter().map(|&event| Entry::new((7, event, "Ann"), "")).collect();
            Batch { after, entries }.apply(&connection).unwrap()
        };
        assert!(add(0, &[Event::Proposed, Event::Approved]));
        assert!(!add(0, &[Event::Proposed]), "the number is taken");
        assert!(add(2, &[Event::Sent]));
        assert!(!add(2, &[Event::Sent]), "a second request number would execute it twice");
        assert!(!add(3, &[Event::CarriedOut, Event::Declined]));
        assert!(add(3, &[Event::CarriedOut]));
    }
}
