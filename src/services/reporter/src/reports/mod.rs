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

    /// Answers a query: passes each row to `see`, and keeps at most the filter's limit in memory. A
    /// server is asked day by day.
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
        if !on_server || !question.is_of_events() {
            return self.run(&question.statement(filter, span, on_server), see);
        }
        let all = span.unwrap_or(Span::ALL);
        let mut days = self.days_of(all, 0)?;
        days.retain(|day| filter.before.is_none_or(|it| day.events.0.cast_unsigned() < it));
        let Some(mut left) = filter.limit else {
            // Before the first row, so that no part of an answer passes for the whole.
            self.database.require(&question.statement(filter, span, true).text, all.days)?;
            let last = days.pop().unwrap_or(Span::NONE);
            for day in days {
                self.run_on(day, question.statement_of(filter, all, day), see)?;
            }
            return self.run_on(last, question.statement_of(filter, all, last), see);
        };
        let mut pages = Vec::new();
        let columns = loop {
            let (day, mut page) = (days.pop().unwrap_or(Span::NONE), Vec::new());
            let filter = Filter { limit: Some(left), ..filter.clone() };
            let columns =
                self.run_on(day, question.statement_of(&filter, all, day), &mut |row| {
                    page.push(row.values().to_vec());
                    left -= 1;
                    Ok(())
                })?;
            pages.push(page);
            if left == 0 || days.is_empty() {
                break columns;
            }
        };
        pages.iter().rev().flatten().try_for_each(|values| see(&columns.record(values)))?;
        Ok(columns)
    }

    /// The single days of a span that have not ended before the time `from`, with the night after
    /// the last.
    fn days_of(&mut self, span: Span, from: i64) -> Result<Vec<Span>, ReportError> {
        let text = "SELECT day, end_sequence, end_time FROM days WHERE end_sequence > 0 ORDER BY 1";
        let (mut days, mut next) = (Vec::new(), (1, 1));
        self.run(&Statement { text: text.to_owned(), parameters: Vec::new() }, &mut |row| {
            let (day, end) = (row.integer("day"), row.integer("end_sequence"));
            if row.integer("end_time") >= from {
                days.push(Span { days: (day, day), events: (next.1, end) });
            }
            next = (day + 1, end + 1);
            Ok(())
        })?;
        days.push(Span { days: (next.0, i64::MAX), events: (next.1, i64::MAX) });
        let meet = |a: (i64, i64), b: (i64, i64)| a.0 <= b.1 && b.0 <= a.1;
        days.retain(|day| meet(day.days, span.days) && meet(day.events, span.events));
        Ok(days)
    }

    /// Runs a statement about the rows of these days, unless one was removed.
    fn run_on(
        &mut self,
        span: Span,
        statement: Statement,
        see: See<'_>,
    ) -> Result<Columns, ReportError> {
        self.database.require(&statement.text, span.days)?;
        self.run(&self.database.within(statement, span.around()), see)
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
        Ok(Some(span.unwrap_or(Span::NONE)))
    }

    fn run(&mut self, statement: &Statement, see: See<'_>) -> Result<Columns, ReportError> {
        self.database.ask(statement, see)
    }
}
