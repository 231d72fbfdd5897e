//! Reports: answers from a database, which they do not change.

mod completeness;
mod gains;
mod holdings;
mod life;
pub(crate) mod lots;
mod past;
mod statement;
mod supervision;

pub use past::Past;
pub use supervision::{DateSums, Supervision};

use rialto_protocol::types::Date;

use crate::answer::Columns;
use crate::days::Days;
use crate::load::UNFINISHED;
use crate::question::{Filter, Question, Search, Span, Statement};
use crate::store::{See, Store};
use crate::{Location, LongDay, ReportError};

/// The database of a reporter, opened for queries. The reporter may write to it meanwhile.
#[derive(Debug)]
pub struct Reports {
    database: Store,
}

impl Reports {
    /// Opens a database, and does not change it.
    ///
    /// # Errors
    /// If there is no database, its schema has another version, or its load has not finished.
    pub fn open(database: &Location) -> Result<Self, ReportError> {
        let mut store = Store::open_to_read(database)?;
        if store.numbers("SELECT loaded_event FROM coverage")? == [UNFINISHED] {
            return Err(ReportError::LoadUnfinished(database.clone()));
        }
        Ok(Self { database: store })
    }

    /// Says how far the database has got, unless it has all of the filter's dates. `is_behind` says
    /// that it lacks events of the log, which matters also to a filter without dates.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn shortfall(
        &mut self,
        filter: &Filter,
        is_behind: bool,
    ) -> Result<Option<String>, ReportError> {
        let last = Days::read(&mut self.database)?.last();
        let lacks = match (filter.from.max(filter.to), filter.to) {
            (Some(wanted), _) if wanted.number() > last.date => format!("has not reached {wanted}"),
            (_, Some(to)) if to.number() < last.date => return Ok(None),
            _ if is_behind => "is behind the exchange".to_owned(),
            _ => match Date::from_number(last.date).filter(|_| !last.has_ended()) {
                Some(open) => format!("has not reached the end of {open}"),
                None => return Ok(None),
            },
        };
        let time = crate::answer::moment(self.reached()?.1);
        Ok(Some(format!("{lacks}; this answer has the events up to {time}")))
    }

    /// The day of an earlier date that has orders or trades of `date`, if there is one.
    ///
    /// # Errors
    /// Errors of the database.
    pub fn long_day(&mut self, date: Date) -> Result<Option<LongDay>, ReportError> {
        let days = Days::read(&mut self.database)?;
        LongDay::find(&mut self.database, &days, date)
    }

    /// Answers a query: passes each row to `see`, and keeps at most the filter's limit in memory.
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
        let days = Days::read_for(&mut self.database, filter)?;
        let mut all = days.span(filter).unwrap_or(Span::ALL);
        if question.is_of_now(filter) {
            // A day's start restates every balance, and may not be stored whole yet.
            let last = days.last().number;
            all.days = ((last - 1).max(days.first), last + 8);
        }
        let search = match (self.database.require_orders(filter.account, all.days), &self.database)
        {
            (Ok(()), Store::Sqlite(_)) => Search::InFile,
            (Ok(()), Store::Postgres(_)) => Search::OnServer,
            (Err(_), _) => Search::Scan,
        };
        let statement =
            |filter: &Filter, span| question.statement(filter, span, all.days.1, search);
        let text =
            if question.is_of_events() { statement(filter, all).text } else { String::new() };
        // The signature of an action in the night may be of the day before.
        let back = i64::from(question == Question::Audit);
        let read = |span: Span| Span { days: (span.days.0 - back, span.days.1), ..span };
        let require = |store: &mut Store, span: Span| {
            store.require(&text, read(span).days)?;
            if question.is_of_orders() {
                store.require_orders(filter.account, span.days)?;
            }
            Ok::<_, ReportError>(())
        };
        // Day by day, so that a server plans few partitions, and a limit needs only the last days.
        let mut parts = if question.is_of_now(filter) { vec![all] } else { days.split(all) };
        parts.retain(|day| filter.before.is_none_or(|it| day.events.0.cast_unsigned() < it));
        let Some(mut left) = filter.limit else {
            // Before the first row, so that no part of an answer passes for the whole.
            require(&mut self.database, all)?;
            let last = parts.pop().unwrap_or(Span::NONE);
            for day in parts {
                self.run_within(read(day), statement(filter, day), see)?;
            }
            return self.run_within(read(last), statement(filter, last), see);
        };
        let mut pages = Vec::new();
        let columns = loop {
            let day = parts.pop().unwrap_or(Span::NONE);
            let mut page = Vec::new();
            require(&mut self.database, day)?;
            let filter = Filter { limit: Some(left), ..filter.clone() };
            let columns = self.run_within(read(day), statement(&filter, day), &mut |row| {
                page.push(row.values().to_vec());
                left -= 1;
                Ok(())
            })?;
            pages.push(page);
            if left == 0 || parts.is_empty() {
                break columns;
            }
        };
        pages.iter().rev().flatten().try_for_each(|values| see(&columns.record(values)))?;
        Ok(columns)
    }

    /// Runs a statement about the rows of these days, unless one was removed.
    fn run_on(
        &mut self,
        span: Span,
        statement: Statement,
        see: See<'_>,
    ) -> Result<Columns, ReportError> {
        self.database.require(&statement.text, span.days)?;
        self.run_within(span, statement, see)
    }

    /// Fails afterwards if the removal of a day has begun meanwhile.
    fn run_within(
        &mut self,
        span: Span,
        statement: Statement,
        see: See<'_>,
    ) -> Result<Columns, ReportError> {
        let columns = self.run(&self.database.within(statement, span.with_next_day()), see)?;
        self.database.require("", span.days).map(|()| columns)
    }

    fn run(&mut self, statement: &Statement, see: See<'_>) -> Result<Columns, ReportError> {
        self.database.ask(statement, see)
    }
}
