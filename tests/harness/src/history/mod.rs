//! One lived-in history for the tests of every reader of the logs.
//!
//! [`live`] gives a real engine several dates with every kind of command, event and order.
//! Tests compare the readers with what the [oracle](crate::oracle) makes of the events.

/// A command of no session, with these fields and zero in all others.
macro_rules! internal {
    ($type:ident { $($field:ident $(: $value:expr)?),* $(,)? }) => {{
        let header = CommandHeader::internal::<$type>(Nanos::ZERO);
        $type { header, $($field $(: $value)?,)* ..$type::new_zeroed() }
    }};
}

mod dates;
mod days;
mod exchange;
mod fixtures;
mod flow;
#[cfg(test)]
mod tests;

pub use dates::{live, venue};
pub use days::{REFUSED_REQUEST, day_of_busts, day_of_order_types, eventful_day};
pub use exchange::{ALFA, BETA, Exchange, SLOW, day_end};
pub use fixtures::{ended_day, new_exchange, open_day};
pub use flow::amend_some;
use serde_json::Value as Json;

/// Compares the `columns` of a reader's rows, which are JSON pointers without the first slash, with
/// arrays of the right values. A number equals its text. Returns the number of rows.
#[track_caller]
pub fn same_rows(rows: &[Json], columns: &str, right: impl IntoIterator<Item = Json>) -> usize {
    let text = |value: &Json| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let mut right = right.into_iter();
    for row in rows {
        let cell = |column| text(row.pointer(&format!("/{column}")).unwrap_or(&Json::Null));
        let found: Vec<_> = columns.split(' ').map(cell).collect();
        let right = right.next().map(|it| it.as_array().unwrap().iter().map(text).collect());
        assert_eq!(Some(found), right, "{columns} of {row}");
    }
    assert_eq!(right.next(), None, "the reader lacks a row with {columns}");
    rows.len()
}
