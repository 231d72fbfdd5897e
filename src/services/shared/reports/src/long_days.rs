//! Finds the orders and trades of a date that belong to the trading day of an earlier date, so that
//! no report denies them.

use std::fmt;

use rialto_protocol::types::{Date, Nanos};

use crate::ReportError;
use crate::days::{Days, date_after};
use crate::store::Store;

/// A trading day with orders or trades on a later date than its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LongDay {
    /// The day's own date, under which reports have all of its rows.
    pub date: Date,
    /// Its session id.
    pub session: String,
    /// The later date.
    pub reaches: Date,
}

impl fmt::Display for LongDay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { date, session, reaches } = self;
        write!(f, "orders and trades of {reaches} are in the trading day {date}, session {session}")
    }
}

impl LongDay {
    /// The first such day for `date`. One whose rows are gone counts if it was open on that date.
    pub(crate) fn find(
        store: &mut Store,
        days: &Days,
        date: Date,
    ) -> Result<Option<Self>, ReportError> {
        for day in days.reaching(date) {
            let [from, until] = [date, date_after(date)].map(|date| {
                days.midnight_within(day.number, date).unwrap_or(Nanos(i64::MAX.cast_unsigned())).0
            });
            let rows = format!("WHERE day = {} AND time >= {from} AND time < {until}", day.number);
            let mut has_rows = |table| {
                store
                    .numbers(&format!("SELECT 1 FROM {table} {rows} LIMIT 1"))
                    .map(|it| !it.is_empty())
            };
            if day.number < days.first || has_rows("trades")? || has_rows("orders")? {
                let session = days.row(day.number).map_or_default(|row| row.session.text());
                let own = Date::from_number(day.date).ok_or_else(store.damaged("days"))?;
                return Ok(Some(Self { date: own, session, reaches: date }));
            }
        }
        Ok(None)
    }
}
