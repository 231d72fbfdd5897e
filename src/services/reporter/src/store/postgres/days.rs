//! The partitions that a query reads.

use std::collections::BTreeSet;

use rialto_protocol::types::Date;

use super::Postgres;
use crate::ReportError;
use crate::schema::{for_postgres, tables_by_day, views};

/// The words of a query, and those of all views that it uses.
fn words(text: &str) -> BTreeSet<&str> {
    let is_gap = |it: char| !it.is_ascii_alphanumeric() && it != '_';
    let mut words: BTreeSet<_> = text.split(is_gap).collect();
    for (name, select) in views().into_iter().rev() {
        if words.contains(name) {
            let code = select.lines().filter(|line| !line.trim_start().starts_with("--"));
            words.extend(code.flat_map(|line| line.split(is_gap)));
        }
    }
    words
}

/// Lets a query see only these days. The server plans and locks every partition that no constant
/// excludes, also in each subquery of a view. So tables and views are defined anew in front of it.
pub(crate) fn within(text: &str, (first, last): (i64, i64)) -> String {
    let words = words(text);
    let rows =
        |table| (table, format!("SELECT * FROM {table} WHERE day BETWEEN {first} AND {last}"));
    let views = views().into_iter().map(|(name, select)| (name, for_postgres(select)));
    let used = tables_by_day().map(rows).chain(views).filter(|(name, _)| words.contains(name));
    let used: Vec<_> =
        used.map(|(name, select)| format!("{name} AS NOT MATERIALIZED ({select})")).collect();
    format!("WITH {} {text}", used.join(", "))
}

impl Postgres {
    /// An operator may have dropped or detached partitions.
    pub(crate) fn require(&mut self, text: &str, days: (i64, i64)) -> Result<(), ReportError> {
        let words = words(text);
        let tables: Vec<_> = tables_by_day().filter(|table| words.contains(table)).collect();
        let sql = "SELECT d.date, t FROM days d, unnest($3::text[]) t \
                   WHERE d.day BETWEEN $1 AND $2 AND (SELECT c.relispartition FROM pg_class c \
                   WHERE c.oid = to_regclass(t || '_day_' || d.day)) IS NOT TRUE \
                   ORDER BY d.day DESC, t LIMIT 1";
        self.first.transact(|transaction, location| {
            let row = transaction.query_opt(sql, &[&days.0, &days.1, &tables]);
            let Some(row) = row.map_err(ReportError::postgres(location))? else { return Ok(()) };
            let date = row.get::<_, i64>(0).try_into().ok().and_then(Date::from_number);
            let date = date.map(|date| date.to_string()).unwrap_or_default();
            Err(ReportError::DayRemoved { database: location.clone(), date, table: row.get(1) })
        })
    }
}
