//! The indexes of tables that have a partition for each day. Each partition has indexes of its own,
//! so that a day can be stored before it is indexed.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use postgres::Transaction;

use crate::schema::{Index, indexes, keys};

/// The memory in which rows are sorted. With 16 MB an index of three million rows takes a sixth
/// less time than with the server's 64 MB, because the processor's caches hold more of them.
const SORTED: &str = "SET LOCAL maintenance_work_mem = '16MB'";

/// The relations of the schema, each with its size in bytes.
pub(super) type Relations = BTreeMap<String, i64>;

pub(super) fn relations(transaction: &mut Transaction<'_>) -> Result<Relations, postgres::Error> {
    let sql = "SELECT relname::text, COALESCE(pg_relation_size(oid), 0) FROM pg_class WHERE \
               relkind IN ('r', 'i', 'I') AND relnamespace = current_schema()::regnamespace";
    let rows = transaction.query(sql, &[])?;
    Ok(rows.iter().map(|row| (row.get(0), row.get(1))).collect())
}

/// The statements that make tables by day without indexes, so that their partitions get none.
pub(super) fn removal() -> String {
    let others = indexes().map(|index| format!("DROP INDEX IF EXISTS {};\n", index.name));
    let keys = keys().map(|(table, _)| {
        format!("ALTER TABLE {table} DROP CONSTRAINT IF EXISTS {};\n", name_of_key(table))
    });
    others.chain(keys).collect()
}

/// The partitions that lack an index, the largest first, each with the statement that makes it. In
/// databases of earlier reporters the partitions get some indexes from their table.
pub(super) fn missing(
    relations: &Relations,
    is_wanted: impl Fn(&str) -> bool,
) -> Vec<(String, String)> {
    let keys = keys().map(|(table, column)| {
        (format!("UNIQUE INDEX IF NOT EXISTS {}", name_of_key(table)), table, format!("({column})"))
    });
    let others = indexes().map(|Index { name, table, terms }| {
        (format!("INDEX IF NOT EXISTS {name}"), table, terms.to_owned())
    });
    let mut missing = Vec::new();
    for (kind, table, terms) in others.chain(keys) {
        let (_, name) = kind.rsplit_once(' ').unwrap_or_default();
        if relations.contains_key(name) || !is_wanted(name) {
            continue;
        }
        for (day, bytes) in partitions(relations, table) {
            if !relations.contains_key(&format!("{name}_day_{day}")) {
                let partition = format!("{table}_day_{day}");
                let sql = format!("{SORTED}; CREATE {kind}_day_{day} ON {partition} {terms}");
                missing.push((bytes, (partition, sql)));
            }
        }
    }
    missing.sort_by_key(|&(bytes, _)| Reverse(bytes));
    missing.into_iter().map(|(_, found)| found).collect()
}

/// The days of a table's partitions, each with its size in bytes.
fn partitions(relations: &Relations, table: &str) -> impl Iterator<Item = (u64, i64)> {
    let prefix = format!("{table}_day_");
    relations.iter().filter_map(move |(name, bytes)| {
        let day = name.strip_prefix(&prefix)?.parse().ok()?;
        Some((day, *bytes))
    })
}

/// The name that PostgreSQL gives the primary key of a table.
fn name_of_key(table: &str) -> String {
    format!("{table}_pkey")
}
