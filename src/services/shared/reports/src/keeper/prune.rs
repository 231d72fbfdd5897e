//! Deletes the rows of a day, in transactions that are short enough for the reporter to go on.

use std::thread;
use std::time::Instant;

use super::closing::IS_SPENT;
use crate::ReportError;
use crate::days::Day;
use crate::question::Statement;
use crate::schema::keys;
use crate::store::Store;

/// The events, and the accounts, of one transaction.
const EVENTS: usize = 1 << 18;
const ACCOUNTS: usize = 200;

/// Reports refuse the day from the first step on, so none sees a part of it.
pub(super) fn remove(store: &mut Store, day: Day) -> Result<(), ReportError> {
    store.execute(&Statement::new("UPDATE coverage SET first_day = $1", [day.number + 1]))?;
    delete(store, day)
}

/// Completes the removal of a day, if it was interrupted.
pub(super) fn finish(store: &mut Store, day: Day) -> Result<(), ReportError> {
    let left =
        store.numbers(&format!("SELECT 1 FROM balances WHERE day = {} LIMIT 1", day.number))?;
    if left.is_empty() { Ok(()) } else { delete(store, day) }
}

fn delete(store: &mut Store, day: Day) -> Result<(), ReportError> {
    // The events of an open day have no end, so the rows of all later days would go.
    if !day.has_ended() {
        return Err(store.damaged("balances")());
    }
    let number = day.number;
    let (first, last) = day.span().events;
    let mut by_event =
        vec![("order_conditions", "order_number"), ("amended_trades", "match_number")];
    match store {
        Store::Sqlite(_) => by_event.extend(keys()),
        Store::Postgres(server) => server.drop_day(number)?,
    }
    let accounts = store.numbers("SELECT account FROM accounts UNION SELECT 0 ORDER BY 1")?;
    let mut delete = |rows: String| {
        let start = Instant::now();
        store.execute(&Statement::new(format!("DELETE FROM {rows}"), []))?;
        // SQLite has no queue of writers: the reporter needs a pause to get the lock.
        thread::sleep(start.elapsed());
        Ok::<_, ReportError>(())
    };
    for end in (first..last).step_by(EVENTS).skip(1).chain([last]) {
        by_event
            .iter()
            .try_for_each(|(table, key)| delete(format!("{table} WHERE {key} <= {end}")))?;
    }
    for table in ["candles", "day_prices", "isins", "leis", "omitted_orders"] {
        delete(format!("{table} WHERE day = {number}"))?;
    }
    delete(format!("last_prices WHERE day < {number}"))?;
    // Balances go last, because they show that a removal is unfinished.
    let spent = format!("lots WHERE {}", IS_SPENT.replace("{day}", &number.to_string()));
    for rows in [spent, format!("balances WHERE day = {number}")] {
        for some in accounts.chunks(ACCOUNTS) {
            delete(format!("{rows} AND account BETWEEN {} AND {}", some[0], some[some.len() - 1]))?;
        }
    }
    Ok(())
}
