//! The partitions of days: those that a query reads, and how they come and go.

use std::collections::{BTreeMap, BTreeSet};

use postgres::Transaction;

use super::Postgres;
use crate::ReportError;
use crate::question::Statement;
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
pub(crate) fn within(
    text: &str,
    (first, last): (i64, i64),
    stored: &BTreeMap<String, String>,
) -> String {
    let words = words(text);
    let rows =
        |table| (table, format!("SELECT * FROM {table} WHERE day BETWEEN {first} AND {last}"));
    let views = views().into_iter().map(|(name, select)| {
        (name, stored.get(name).cloned().unwrap_or_else(|| for_postgres(select)))
    });
    let used = tables_by_day().map(rows).chain(views).filter(|(name, _)| words.contains(name));
    let used: Vec<_> =
        used.map(|(name, select)| format!("{name} AS NOT MATERIALIZED ({select})")).collect();
    match (used.join(", "), text.starts_with("WITH ")) {
        (used, _) if used.is_empty() => text.to_owned(),
        (used, true) => format!("WITH {used} SELECT * FROM ({text}) bounded"),
        (used, false) => format!("WITH {used} {text}"),
    }
}

/// Finds the partitions of these days that a query reads, and an operator has dropped or detached.
pub(crate) fn dropped(text: &str, (first, last): (i64, i64)) -> Statement {
    let words = words(text);
    let tables: Vec<_> = tables_by_day().filter(|table| words.contains(table)).collect();
    let text = format!(
        "SELECT d.date, name FROM days d, unnest('{{{}}}'::text[]) name \
         WHERE d.day BETWEEN $1 AND $2 AND (SELECT c.relispartition FROM pg_class c \
         WHERE c.oid = to_regclass(name || '_day_' || d.day)) IS NOT TRUE ORDER BY d.day, name",
        tables.join(",")
    );
    Statement::new(text, [first, last])
}

/// `CREATE TABLE ... PARTITION OF` would wait for every reader of the table, such as `pg_dump`, and
/// later readers would wait behind it. Attaching a table waits for none.
pub(super) fn add_partition(
    transaction: &mut Transaction<'_>,
    table: &str,
    day: u64,
) -> Result<(), postgres::Error> {
    let name = format!("{table}_day_{day}");
    // A partition goes into the tablespace that a user has chosen for its table.
    let sql = "SELECT COALESCE('TABLESPACE ' || quote_ident(spcname), '') FROM pg_class c \
               LEFT JOIN pg_tablespace t ON t.oid = reltablespace \
               WHERE c.oid = to_regclass($1) AND to_regclass($2) IS NULL";
    let Some(missing) = transaction.query_opt(sql, &[&table, &name])? else { return Ok(()) };
    let space: &str = missing.get(0);
    transaction.batch_execute(&format!(
        "CREATE TABLE {name} (LIKE {table} INCLUDING ALL EXCLUDING INDEXES) {space}; \
         ALTER TABLE {table} ATTACH PARTITION {name} FOR VALUES IN ({day})"
    ))
}

impl Postgres {
    /// Fails while a long query reads the tables, because the reporter would wait behind this. A
    /// partition that a user's view names is detached, and left to that user.
    pub(crate) fn drop_day(&mut self, day: i64) -> Result<(), ReportError> {
        tables_by_day().try_for_each(|table| {
            let name = format!("{table}_day_{day}");
            let drop = format!(
                "DO $$ BEGIN DROP TABLE IF EXISTS {name}; \
                 EXCEPTION WHEN dependent_objects_still_exist THEN \
                 IF (SELECT relispartition FROM pg_class WHERE oid = to_regclass('{name}')) THEN \
                 ALTER TABLE {table} DETACH PARTITION {name}; END IF; END $$"
            );
            self.first.execute(&format!("SET LOCAL lock_timeout = '500ms'; {drop}"))
        })
    }
}
