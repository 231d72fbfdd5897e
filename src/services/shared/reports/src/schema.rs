//! The schema: one text for both databases, in the SQL of SQLite.

use std::fmt::Write as _;

/// The statements that make each version from the one before. A released version never changes.
pub(crate) const VERSIONS: &[&str] = &[
    include_str!("../schema/1.sql"),
    include_str!("../schema/2.sql"),
    include_str!("../schema/3.sql"),
    include_str!("../schema/4.sql"),
    include_str!("../schema/5.sql"),
    include_str!("../schema/6.sql"),
    include_str!("../schema/7.sql"),
    include_str!("../schema/8.sql"),
];

/// The views. They are created again whenever this text changes.
pub(crate) const VIEWS: &str = include_str!("../schema/views.sql");

/// The statements that drop the views in SQLite. Those that users have made stay, and work again
/// with the new ones.
pub(crate) fn drop_views() -> impl Iterator<Item = String> {
    views().into_iter().rev().map(|(name, _)| format!("DROP VIEW IF EXISTS {name}"))
}

/// The name and the query of each view. A view uses only earlier ones.
pub(crate) fn views() -> Vec<(&'static str, &'static str)> {
    let statements = VIEWS.split("\nCREATE VIEW ").skip(1);
    statements.filter_map(|it| it.split_once(";\n")?.0.split_once(" AS\n")).collect()
}

/// The newest version.
pub(crate) fn newest() -> i64 {
    i64::try_from(VERSIONS.len()).expect("few versions")
}

/// The statements that bring a server from the version `found` to the newest. They drop no table
/// or view, because the grants and the views of users would go with it. So a view can only get new
/// columns at its end.
pub(crate) fn migration_for_postgres(found: i64) -> String {
    let versions = VERSIONS.iter().skip(usize::try_from(found).unwrap_or_default());
    let mut text: String = versions.copied().map(for_postgres).collect();
    // SQLite cannot change a key, so version 6 makes this table anew.
    if let Some((before, rest)) = text.split_once("DROP TABLE candles;")
        && let Some((_creation, after)) = rest.split_once(';')
    {
        text = format!(
            "{before} TRUNCATE candles; ALTER TABLE candles DROP CONSTRAINT candles_pkey, \
             ADD PRIMARY KEY (instrument, time, day); {after}"
        );
    }
    text + &for_postgres(VIEWS).replace("CREATE VIEW ", "CREATE OR REPLACE VIEW ")
}

/// The last line of a table that PostgreSQL partitions by day.
const BY_DAY: &str = ") STRICT; -- by day";

/// Converts statements to the SQL of PostgreSQL.
///
/// The key of a partitioned table must have the column by which it is partitioned. So the key is
/// the first column, a sequence of events, together with the day. The day is last: as the first
/// column it would make the planner use this key for every search within a day.
pub(crate) fn for_postgres(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 1_024);
    let mut key = "";
    for line in text.lines() {
        let first = line.split_whitespace().next().unwrap_or_default();
        if first == "--" {
            continue;
        }
        if line.ends_with("INTEGER PRIMARY KEY,") {
            key = first;
        }
        if line == BY_DAY {
            // The first column was written as a key of its own.
            let own = format!("    {key} BIGINT PRIMARY KEY,\n");
            let at = out.rfind(&own).expect("a table by day begins with its key");
            out.replace_range(at..at + own.len(), &format!("    {key} BIGINT NOT NULL,\n"));
            out.truncate(out.trim_end().len());
            let _infallible =
                writeln!(out, ",\n    PRIMARY KEY ({key}, day)\n) PARTITION BY LIST (day);");
            continue;
        }
        let line = line.replace("INTEGER", "BIGINT").replace("BLOB", "BYTEA");
        let line = line.replace(" ->> ", "::json ->> ");
        out.push_str(&line.replace(") STRICT, WITHOUT ROWID;", ");").replace(") STRICT;", ");"));
        out.push('\n');
    }
    out
}

/// The tables that are partitioned by day.
pub(crate) fn tables_by_day() -> impl Iterator<Item = &'static str> {
    keys().map(|(table, _)| table)
}

/// The tables that are partitioned by day, each with its first column, which is unique.
pub(crate) fn keys() -> impl Iterator<Item = (&'static str, &'static str)> {
    VERSIONS.iter().flat_map(|text| {
        let mut table = "";
        let mut key = "";
        text.lines().filter_map(move |line| {
            if let Some(name) = line.strip_prefix("CREATE TABLE ") {
                table = name.trim_end_matches(" (");
            } else if let Some(column) = line.strip_suffix(" INTEGER PRIMARY KEY,") {
                key = column.trim();
            }
            (line == BY_DAY).then_some((table, key))
        })
    })
}

/// An index for queries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Index {
    pub(crate) name: &'static str,
    pub(crate) table: &'static str,
    /// Its columns, and which rows it has.
    pub(crate) terms: &'static str,
}

/// The indexes of the tables that are partitioned by day.
///
/// A database lacks most of them while it catches up for the first time: rows are stored
/// faster, and an index of many rows is made in a fraction of the time that single rows take.
pub(crate) fn indexes() -> impl Iterator<Item = Index> {
    VERSIONS.iter().flat_map(|text| text.lines()).filter_map(|line| {
        let (name, rest) = line.strip_prefix("CREATE INDEX ")?.split_once(" ON ")?;
        let (table, terms) = rest.trim_end_matches(';').split_once(' ')?;
        tables_by_day().any(|it| it == table).then_some(Index { name, table, terms })
    })
}

/// Whether a view searches this index for each of its rows. A database never lacks such an index,
/// because a query that began without it would take hours.
pub(crate) fn is_searched_by_row(index: &str) -> bool {
    ["_of_order", "_in_place_of", "_of_trade"].iter().any(|end| index.ends_with(end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_view_is_found() {
        assert_eq!(views().len(), VIEWS.matches("CREATE VIEW").count());
    }

    #[test]
    fn every_index_is_found_but_those_of_balances_and_candles() {
        let found = indexes().find(|index| index.name == "orders_in_place_of").unwrap();
        assert_eq!((found.table, found.terms), ("orders", "(replaces) WHERE replaces <> 0"));
        let count = VERSIONS.iter().map(|text| text.matches("INDEX").count()).sum::<usize>();
        assert_eq!(indexes().count(), count - 2);
    }

    #[test]
    fn postgres_partitions_tables_by_day_with_the_day_in_their_key() {
        let text = "-- Why.\nCREATE TABLE a (\n    id INTEGER PRIMARY KEY,\n    day INTEGER NOT \
                    NULL,\n    b BLOB NOT NULL\n) STRICT; -- by day\nCREATE TABLE c (\n    id \
                    INTEGER PRIMARY KEY\n) STRICT;\n";
        let expected = "CREATE TABLE a (\n    id BIGINT NOT NULL,\n    day BIGINT NOT NULL,\n    \
                        b BYTEA NOT NULL,\n    PRIMARY KEY (id, day)\n) PARTITION BY LIST \
                        (day);\nCREATE TABLE c (\n    id BIGINT PRIMARY KEY\n);\n";
        assert_eq!(for_postgres(text), expected);
        assert!(tables_by_day().any(|table| table == "executions"));
        assert!(!tables_by_day().any(|table| table == "days"));
        assert!(keys().any(|key| key == ("trades", "match_number")));
    }
}
