//! Reports: answers from a database, which they do not change.

mod gains;
mod life;
mod lots;
mod past;
mod statement;
mod supervision;

pub use past::Past;
use rialto_protocol::types::Date;
pub use supervision::Supervision;

use crate::answer::Columns;
use crate::question::{Filter, Question, Span, Statement};
use crate::store::{See, Store};
use crate::{Location, ReportError};

/// The database of a reporter, opened for queries. The reporter may write to it meanwhile.
#[derive(Debug)]
pub struct Reports {
    database: Store,
}

impl Reports {
    /// Opens a database, and does not change it.
    ///
    /// # Errors
    /// If there is no database, or its schema has another version.
    pub fn open(database: &Location) -> Result<Self, ReportError> {
        Ok(Self { database: Store::open_to_read(database)? })
    }

    /// Answers a query: passes each row to `see`, and keeps none in memory.
    ///
    /// # Errors
    /// [`ReportError::NoSuchFilter`], and errors of the database and of `see`.
    pub fn ask(
        &mut self,
        question: Question,
        filter: &Filter,
        see: See<'_>,
    ) -> Result<Columns, ReportError> {
        if let Some(option) = question.misses(filter) {
            return Err(ReportError::NoSuchFilter { option });
        }
        let span = self.span(filter)?;
        let on_server = matches!(self.database, Store::Postgres(_));
        self.run(&question.statement(filter, span, on_server), see)
    }

    /// The days on the dates of a filter, and their events; `None` if it has no dates. Events
    /// between two days belong to the later one.
    fn span(&mut self, filter: &Filter) -> Result<Option<Span>, ReportError> {
        let (from, to) = match (filter.from, filter.to) {
            (None, None) => return Ok(None),
            dates => dates,
        };
        let text = "SELECT day, date, end_sequence FROM days ORDER BY day".to_owned();
        let (from, to) = (from.map_or(0, Date::number), to.map_or(u32::MAX, Date::number));
        let dates = i64::from(from)..=i64::from(to);
        let (mut span, mut last_end) = (None::<Span>, 0);
        self.run(&Statement { text, parameters: Vec::new() }, &mut |row| {
            let (day, end) = (row.integer("day"), row.integer("end_sequence"));
            let first = last_end + 1;
            last_end = end;
            if dates.contains(&row.integer("date")) {
                let last = if end == 0 { i64::MAX } else { end };
                let span = span.get_or_insert(Span { days: (day, day), events: (first, last) });
                (span.days.1, span.events.1) = (day, last);
            }
            Ok(())
        })?;
        // Without such a day, the answer is empty.
        Ok(Some(span.unwrap_or(Span { days: (0, 0), events: (0, 0) })))
    }

    fn run(&mut self, statement: &Statement, see: See<'_>) -> Result<Columns, ReportError> {
        self.database.ask(statement, see)
    }
}
