//! Tests that databases of the released reporter are migrated, and then equal new ones.

use std::fs;
use std::path::Path;

use rialto_harness::history::open_day;
use rialto_harness::postgresql::Server;
use rialto_harness::{Scratch, exit_of, must_end};
use rialto_reports::{Keeper, Location, People, Reports};

use crate::answers::told;
use crate::databases::{InFile as _, OnServer as _};
use crate::process::{address, run};
use crate::reconciling::execute;
use crate::{catch_up, reconciled, rows};

/// A file of `tests/released`, which the README of its folder describes.
fn stored(name: &str) -> Vec<u8> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/released");
    fs::read(directory.join(name)).unwrap()
}

fn released(schema: u32, name: &str) -> Vec<u8> {
    zstd::decode_all(&stored(&format!("reporter-{schema}/{name}.zst"))[..]).unwrap()
}

/// The result of a query, one text for each row.
fn texts(database: &Location, in_file: &str, on_server: &str) -> Vec<String> {
    match database {
        Location::File(path) => {
            let connection = rusqlite::Connection::open(path).unwrap();
            let mut statement = connection.prepare(in_file).unwrap();
            let count = statement.column_count();
            let rows = statement.query_map([], |row| {
                let cells =
                    (0..count).map(|nth| row.get::<_, rusqlite::types::Value>(nth).unwrap());
                Ok(row
                    .get(0)
                    .ok()
                    .filter(|_| count == 1)
                    .unwrap_or_else(|| format!("{:?}", cells.collect::<Vec<_>>())))
            });
            rows.unwrap().map(Result::unwrap).collect()
        }
        Location::Server(at) => {
            let rows = at.config.connect(postgres::NoTls).unwrap().query(on_server, &[]).unwrap();
            rows.iter().map(|row| row.get(0)).collect()
        }
    }
}

/// The rows of all tables and views that come from the log, sorted.
fn contents(database: &Location) -> Vec<String> {
    let names = texts(
        database,
        "SELECT name FROM sqlite_schema WHERE type IN ('table', 'view')",
        "SELECT table_name::text FROM information_schema.tables WHERE table_schema = 'public'",
    );
    let mut all = Vec::new();
    for name in names.iter().filter(|name| !name.contains("applicant") && !name.starts_with("own"))
    {
        let in_file = format!("SELECT * FROM {name}");
        let found = texts(database, &in_file, &format!("SELECT whole::text FROM {name} whole"));
        all.extend(found.iter().map(|row| format!("{name} {row}")));
    }
    all.sort();
    all
}

/// Checks that the views have the columns of `tests/surface/views.txt`.
fn assert_has_listed_views(database: &Location) {
    let list = String::from_utf8(stored("../surface/views.txt")).unwrap();
    for line in list.lines().filter_map(|line| line.strip_prefix("reporter ")) {
        let (view, columns) = line.split_once(": ").unwrap();
        let in_file = format!("SELECT (cid + 1) || '.' || name FROM pragma_table_info('{view}')");
        let on_server = format!(
            "SELECT attnum || '.' || attname FROM pg_attribute \
             WHERE attrelid = '{view}'::regclass ORDER BY attnum"
        );
        assert_eq!(texts(database, &in_file, &on_server).join(" "), columns, "{view}");
    }
}

/// Continues both databases of a schema from logs with this `segment`, and compares them with new
/// ones. `before` and `after` check more of each.
fn continues(
    schema: u32,
    ended_days: u64,
    segment: impl Fn(&str) -> Vec<u8>,
    before: impl Fn(&Location),
    after: impl Fn(&Location),
) {
    let scratch = Scratch::in_memory();
    for log in ["commands", "events"] {
        fs::create_dir_all(scratch.logs().join(log)).unwrap();
        fs::write(scratch.logs().join(log).join("00000000.seg"), segment(log)).unwrap();
    }
    let (server, (other, _exchange)) = (Server::start(), open_day(0));
    let in_files = [scratch.sqlite(), Location::File(scratch.join("new.db"))];
    let on_server = [server.database("old"), server.database("anew")];
    for ([old, new], dump) in [(in_files, "sqlite.sql"), (on_server, "postgres.sql")] {
        execute(&old, &String::from_utf8(released(schema, dump)).unwrap());
        execute(&old, "CREATE VIEW own AS SELECT session FROM days");
        let shared = "SELECT name FROM sqlite_schema WHERE type = 'view' OR name = 'candles'";
        let views = "SELECT viewname::text FROM pg_views WHERE schemaname = 'public'";
        let shared = texts(&old, shared, &format!("{views} UNION SELECT 'candles'"));
        let each = |sql: &str| shared.iter().map(|it| sql.replace('?', it)).collect::<String>();
        execute(&old, &each("CREATE VIEW own_? AS SELECT * FROM ?;"));
        let mut reads = each("SELECT * FROM ?, own_? LIMIT 0;");
        if let Location::Server(_) = old {
            execute(
                &old,
                "CREATE ROLE analyst; GRANT SELECT ON ALL TABLES IN SCHEMA public TO analyst",
            );
            reads.insert_str(0, "SET ROLE analyst;");
        }
        let once = |scratch| exit_of(run(scratch, &address(&old)).arg("--once"));
        must_end(&once(&other), 1, "nothing was written");
        let version = "SELECT CAST(version AS text) FROM schema_version";
        assert_eq!(texts(&old, version, version), [schema.to_string()]);
        before(&old);
        // The last release can go on with its database only while nothing is migrated.
        let (status, told) = once(&scratch);
        assert_eq!((status, told.contains("migrated")), (Some(0), schema < 8), "{told}");
        execute(&old, &reads);
        catch_up(&scratch, &new);
        Keeper::open(&new).unwrap().close_days().unwrap();
        let (migrated, right) = (contents(&old), contents(&new));
        assert!(right.len() > 500, "{}", right.len());
        assert_eq!(migrated.len(), right.len());
        for (migrated, right) in migrated.iter().zip(&right) {
            assert_eq!(migrated, right);
        }
        assert_eq!(reconciled(&scratch, &old).days, ended_days);
        // Data that is in no log is still there.
        assert_eq!(texts(&old, "SELECT * FROM own", "SELECT * FROM own").len(), 4);
        assert_has_listed_views(&old);
        after(&old);
    }
}

#[test]
fn a_database_of_schema_5_is_migrated_and_then_equals_a_new_one() {
    let before = |old: &Location| {
        let refused = Reports::open(old).unwrap_err().to_string();
        assert!(refused.contains("its schema is version 5"), "{refused}");
    };
    let after = |old: &Location| {
        let applicants = rows(|see| People::open(old)?.list(see));
        assert_eq!(told(&applicants, "applicant decision account"), "1 approved 2\n");
    };
    continues(5, 4, |log| released(5, log), before, after);
}

#[test]
fn a_database_of_schema_7_carries_its_orders_into_the_next_day_and_then_equals_a_new_one() {
    carries_orders(7, "format-4");
}

#[test]
fn a_database_of_schema_8_carries_its_orders_into_the_next_day_and_then_equals_a_new_one() {
    carries_orders(8, "format-5");
}

fn carries_orders(schema: u32, logs: &str) {
    let segment = |log: &str| {
        let mut bytes = stored(&format!("{logs}/{log}/00000000.seg"));
        bytes.resize(1 << 20, 0);
        bytes
    };
    let sql = "SELECT CAST(count(*) AS text) FROM order_conditions";
    let has = |count| move |old: &Location| assert_eq!(texts(old, sql, sql), [count]);
    continues(schema, 3, segment, has("3"), has("6"));
}
