//! Earlier trading days, from a reporter's database. The market that this program follows has only
//! today's orders and executions.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use rialto_protocol::types::{AccountId, InstrumentId, Nanos};
use rialto_reporter::{Location, Past, Record, ReportError, Reports};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::error::ApiError;
use crate::market::{Market, State};
use crate::number::nanos;

/// Questions that the database answers at a time.
const QUESTIONS_MAX: usize = 8;
/// Longest wait of a question for its turn.
const TURN_MAX: Duration = Duration::from_secs(5);

/// A reporter's database, which this program can only read.
#[derive(Debug)]
pub(crate) struct History {
    database: Location,
    turns: Arc<Semaphore>,
}

/// A part of an account's orders or executions, as a caller asks for it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Asked {
    pub(crate) account: AccountId,
    pub(crate) instrument: Option<InstrumentId>,
    pub(crate) order: Option<u64>,
    /// Milliseconds since 1970.
    pub(crate) start: Option<u64>,
    pub(crate) end: Option<u64>,
    /// Only rows of later events than this one.
    pub(crate) after: u64,
    /// The most rows in the answer.
    pub(crate) limit: usize,
}

/// The rows of earlier days, each with the number of its event.
#[derive(Debug)]
pub(crate) struct Earlier<T> {
    rows: Vec<(u64, T)>,
    /// The first event of the day that is not in them.
    today: u64,
}

/// What to ask a database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Subject {
    Orders,
    Executions,
}

impl Subject {
    fn ask<T>(
        self,
        reports: &mut Reports,
        past: &Past,
        read: fn(&Record<'_>) -> T,
    ) -> Result<Vec<(u64, T)>, ReportError> {
        let mut rows = Vec::new();
        let sequence = if self == Self::Orders { "order_number" } else { "sequence" };
        let see = &mut |row: &Record<'_>| {
            rows.push((row.integer(sequence).cast_unsigned(), read(row)));
            Ok(())
        };
        match self {
            Self::Orders => reports.past_orders(past, see)?,
            Self::Executions => reports.past_executions(past, see)?,
        };
        Ok(rows)
    }
}

impl History {
    /// Opens the database once, to tell the operator if that fails.
    pub(crate) fn new(database: &Location) -> Self {
        if let Err(error) = Reports::open(database) {
            tracing::warn!("earlier days cannot be shown yet: {error}");
        }
        Self { database: database.clone(), turns: Arc::new(Semaphore::new(QUESTIONS_MAX)) }
    }

    /// The database, or the error of a server that has none.
    pub(crate) fn required(history: Option<&Self>) -> Result<&Self, ApiError> {
        history.ok_or_else(|| {
            let message = "this server has no history; it serves only the current trading day";
            ApiError::new(StatusCode::NOT_FOUND, "NO_HISTORY_HERE", message)
        })
    }

    /// The rows of `past`. Fails if the database has not got all of them yet.
    async fn page<T: Send + 'static>(
        &self,
        subject: Subject,
        past: Past,
        read: fn(&Record<'_>) -> T,
    ) -> Result<Vec<(u64, T)>, ApiError> {
        let question = move |reports: &mut Reports| {
            let (last, time) = reports.reached()?;
            let is_complete = last + 1 >= past.events.end || time >= past.times.end;
            let rows = subject.ask(reports, &past, read)?;
            Ok(is_complete.then_some(rows))
        };
        let rows = self.ask(question).await?;
        rows.ok_or_else(|| unavailable("the database has not got all of these days yet"))
    }

    /// Asks the database a question.
    pub(crate) async fn ask<T: Send + 'static>(
        &self,
        question: impl FnOnce(&mut Reports) -> Result<T, ReportError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let turn = timeout(TURN_MAX, Arc::clone(&self.turns).acquire_owned()).await;
        let Ok(Ok(turn)) = turn else { return Err(unavailable("too many ask for earlier days")) };
        let database = self.database.clone();
        let asked = move || {
            // A connection for each question: what one of them leaves behind concerns no other.
            let answer = question(&mut Reports::open(&database)?);
            drop(turn);
            answer
        };
        match tokio::task::spawn_blocking(asked).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(error)) => {
                tracing::error!("earlier days cannot be read: {error}");
                Err(unavailable("earlier days cannot be read now"))
            }
            Err(_) => Err(unavailable("earlier days cannot be read now")),
        }
    }
}

fn unavailable(message: &str) -> ApiError {
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", message).after(5)
}

impl Asked {
    fn times(&self) -> Range<Nanos> {
        self.start.map_or(Nanos::ZERO, nanos)..self.end.map_or(Nanos::MAX, nanos)
    }

    /// Whether it names a time before a day that began at `today`.
    fn is_of_earlier_days(&self, today: Nanos) -> bool {
        match (self.start, self.end) {
            (Some(start), _) => nanos(start) < today,
            (None, Some(end)) => nanos(end) <= today,
            (None, None) => false,
        }
    }

    /// The rows of earlier days, if the caller asks for such.
    pub(crate) async fn earlier<T: Send + 'static>(
        &self,
        market: &Market,
        history: Option<&History>,
        subject: Subject,
        read: fn(&Record<'_>) -> T,
    ) -> Result<Earlier<T>, ApiError> {
        let (today, is_known) = {
            let state = market.read();
            (state.ledger.day(), state.ledger.account(self.account).is_some())
        };
        let (today, begun) = today;
        let events = self.after + 1..today;
        if !is_known || events.is_empty() || !self.is_of_earlier_days(begun) {
            return Ok(Earlier { rows: Vec::new(), today });
        }
        let history = History::required(history)?;
        let past = Past {
            account: self.account.0,
            instrument: self.instrument.map(|instrument| instrument.0.into()),
            order: self.order,
            events,
            times: self.times(),
            limit: u32::try_from(self.limit + 1).unwrap_or(u32::MAX),
        };
        Ok(Earlier { rows: history.page(subject, past, read).await?, today })
    }
}

/// An order of an earlier day.
pub(crate) async fn order<T: Send + 'static>(
    market: &Market,
    history: Option<&History>,
    account: AccountId,
    number: u64,
    read: fn(&Record<'_>) -> T,
) -> Result<Option<T>, ApiError> {
    let may_be = {
        let state = market.read();
        state.ledger.account(account).is_some() && (1..state.ledger.day().0).contains(&number)
    };
    let Some(history) = history.filter(|_| may_be) else { return Ok(None) };
    let past = Past {
        account: account.0,
        instrument: None,
        order: Some(number),
        events: number..number + 1,
        times: Nanos::ZERO..Nanos::MAX,
        limit: 1,
    };
    let found = history.page(Subject::Orders, past, read).await?;
    Ok(found.into_iter().next().map(|(_, order)| order))
}

impl<T> Earlier<T> {
    /// Adds the rows of today. Returns the first `limit` rows, and the number of the last of them
    /// if there are more.
    pub(crate) fn and_today(
        self,
        state: &State,
        today: impl Iterator<Item = (u64, T)>,
        limit: usize,
    ) -> Result<(Vec<T>, Option<String>), ApiError> {
        if state.ledger.day().0 != self.today {
            return Err(unavailable("another trading day has begun meanwhile"));
        }
        let mut rows = self.rows;
        rows.extend(today.take((limit + 1).saturating_sub(rows.len())));
        let has_more = rows.len() > limit;
        rows.truncate(limit);
        let next = rows.last().filter(|_| has_more).map(|(number, _)| number.to_string());
        Ok((rows.into_iter().map(|(_, row)| row).collect(), next))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_days_are_read_only_for_who_names_their_time() {
        let asked = |start, end| Asked {
            account: AccountId(1),
            instrument: None,
            order: None,
            start,
            end,
            after: 0,
            limit: 1,
        };
        let today = nanos(1_000);
        for (start, end, is_earlier) in [
            (None, None, false),
            (None, Some(1_001), false),
            (None, Some(1_000), true),
            (Some(999), None, true),
            (Some(1_000), None, false),
            (Some(0), Some(2_000), true),
        ] {
            assert_eq!(asked(start, end).is_of_earlier_days(today), is_earlier);
        }
    }
}
