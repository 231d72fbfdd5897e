//! Tests that the documentation has the whole schema, and that older databases are updated.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use rialto_harness::Scratch;
use rialto_harness::history::{Exchange, eventful_day, open_day};
use rialto_harness::postgresql::Server;
use rialto_reports::{Filter, Location, Question, Reports};

use crate::databases::{InFile as _, OnServer as _};
use crate::{ask, catch_up, reconciled};

/// The tables with their columns, as the page lists them, and the columns that it explains.
fn documented() -> (Vec<(String, Vec<String>)>, BTreeSet<String>) {
    let page = fs::read_to_string(
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/reference/formats/database.md"),
    );
    let page = page.unwrap();
    let (_, dictionary) = page.split_once("\n## Dictionary\n").unwrap();
    let (listed, explained) = dictionary.split_once("\nThe `action` of").unwrap();
    let tables = listed.split("\n- **`").skip(1).map(|item| {
        let (name, _) = item.split_once('`').unwrap();
        let (_, columns) = item.split_once("Columns: ").unwrap();
        (name.to_owned(), columns.split('`').skip(1).step_by(2).map(str::to_owned).collect())
    });
    let (tables, mut columns) = (tables.collect(), BTreeSet::new());
    for line in explained.lines().filter_map(|line| line.strip_prefix("| `")) {
        let (name, meaning) = line.split_once("` | ").unwrap();
        assert!(meaning.len() > 2 && columns.insert(name.to_owned()), "{line}");
    }
    (tables, columns)
}

#[test]
fn the_dictionary_has_every_table_and_every_column() {
    let scratch = Scratch::in_memory();
    drop(Exchange::new(&scratch.logs()));
    let database = scratch.sqlite();
    catch_up(&scratch, &database);
    let Location::File(path) = &database else { panic!("a file") };
    let connection = rusqlite::Connection::open(path).unwrap();
    let names = |sql: &str| -> Vec<String> {
        let mut statement = connection.prepare(sql).unwrap();
        let names = statement.query_map([], |row| row.get(0)).unwrap();
        names.map(Result::unwrap).collect()
    };
    let tables = names("SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY rowid");
    let found: Vec<_> = tables
        .into_iter()
        .map(|table| {
            let columns = names(&format!("SELECT name FROM pragma_table_info('{table}')"));
            (table, columns)
        })
        .collect();
    let (tables, explained) = documented();
    assert_eq!(tables, found, "the page (left) and the schema (right)");
    let used: BTreeSet<_> = found.into_iter().flat_map(|(_, columns)| columns).collect();
    assert_eq!(explained, used, "the page (left) and the schema (right)");
}

#[test]
fn a_database_has_its_indexes_once_it_has_caught_up() {
    const NAMES: [&str; 13] = [
        "audit_trail_signatures",
        "executions_of_account",
        "executions_of_instrument",
        "executions_of_order",
        "order_events_of_order",
        "order_identifiers_of_account",
        "order_identifiers_of_order",
        "orders_in_place_of",
        "orders_of_account",
        "orders_of_instrument",
        "trade_amendments_of_trade",
        "trades_of_instrument",
        "transfers_of_account",
    ];
    let (scratch, mut exchange) = open_day(0);
    let file = scratch.sqlite();
    let all = [&NAMES[..1], &["balances_of_day", "candles_of_day"], &NAMES[1..]].concat();
    let in_file = || -> Vec<String> {
        let Location::File(path) = &file else { panic!("a file") };
        let connection = rusqlite::Connection::open(path).unwrap();
        let sql = "SELECT name FROM sqlite_schema WHERE type = 'index' AND sql <> '' ORDER BY name";
        let mut statement = connection.prepare(sql).unwrap();
        statement.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect()
    };
    catch_up(&scratch, &file);
    assert_eq!(in_file(), all);
    // A reporter that was killed while it made them.
    let Location::File(path) = &file else { panic!("a file") };
    rusqlite::Connection::open(path)
        .unwrap()
        .execute_batch("DROP INDEX orders_of_account")
        .unwrap();
    catch_up(&scratch, &file);
    assert_eq!(in_file(), all);

    let server = Server::start();
    let database = server.database("indexes");
    catch_up(&scratch, &database);
    exchange.end_day();
    eventful_day(&mut exchange, 1_000);
    catch_up(&scratch, &database);
    let Location::Server(at) = &database else { panic!("a server") };
    let mut client = at.config.connect(postgres::NoTls).unwrap();
    for day in [1, 2] {
        let sql = "SELECT indexname::text FROM pg_indexes WHERE tablename LIKE $1 AND indexname \
                   LIKE $1 ORDER BY indexname";
        let rows = client.query(sql, &[&format!("%\\_day\\_{day}")]).unwrap();
        let names: Vec<String> = rows.iter().map(|row| row.get(0)).collect();
        let keys = BY_DAY.map(|table| format!("{table}_pkey_day_{day}"));
        let mut expected = NAMES.map(|name| format!("{name}_day_{day}")).to_vec();
        expected.extend(keys);
        expected.sort();
        assert_eq!(names, expected);
    }
}

#[test]
fn a_day_begins_while_a_dump_reads_every_table() {
    let ((scratch, mut exchange), server) = (open_day(0), Server::start());
    let database = server.database("dumped");
    catch_up(&scratch, &database);
    let trades = || ask(&database, Question::Trades, &Filter::default()).len();
    let before = trades();
    let Location::Server(at) = &database else { panic!("a server") };
    let mut dump = at.config.connect(postgres::NoTls).unwrap();
    // So that a reporter which waits fails, and does not hang.
    dump.batch_execute("ALTER DATABASE dumped SET lock_timeout = '20s'").unwrap();
    dump.batch_execute(&format!("BEGIN; LOCK {} IN ACCESS SHARE MODE", BY_DAY.join(","))).unwrap();
    exchange.end_day();
    eventful_day(&mut exchange, 0);
    catch_up(&scratch, &database);
    assert!(trades() > before);
}

/// The tables that a server partitions by day.
const BY_DAY: [&str; 10] = [
    "audit_trail",
    "executions",
    "order_events",
    "order_identifiers",
    "order_options",
    "orders",
    "rejects",
    "trade_amendments",
    "trades",
    "transfers",
];

/// Removes what version 6 has for listing rules, and the later versions.
const WITHOUT_LISTING_RULES: &str = "ALTER TABLE instruments DROP COLUMN round_lot; \
    ALTER TABLE instruments DROP COLUMN tick_table; ALTER TABLE instruments DROP COLUMN is_test; \
    DROP TABLE tick_steps; DROP TABLE day_prices; DROP TABLE isins; DROP TABLE leis; \
    DROP VIEW report_orders; DROP VIEW report_order_life; DROP TABLE order_conditions; \
    DROP TABLE coverage; DROP TABLE omitted_firms; DROP TABLE omitted_orders; DROP TABLE lots; \
    DROP TABLE last_prices; DROP INDEX balances_of_day; DROP INDEX candles_of_day; \
    DROP INDEX IF EXISTS audit_trail_signatures";

#[test]
fn a_server_whose_partitions_have_keys_from_their_tables_is_brought_to_this_version() {
    let (scratch, mut exchange) = open_day(100);
    let server = Server::start();
    let database = server.database("earlier");
    catch_up(&scratch, &database);
    let Location::Server(at) = &database else { panic!("a server") };
    let mut client = at.config.connect(postgres::NoTls).unwrap();
    // As version 4 had it.
    for table in BY_DAY {
        let key = "SELECT attname::text FROM pg_attribute WHERE attrelid = $1::text::regclass AND \
                   attnum = 1";
        let key: String = client.query_one(key, &[&table]).unwrap().get(0);
        let restore = format!(
            "DROP INDEX {table}_pkey_day_1; ALTER TABLE {table} ADD PRIMARY KEY ({key}, day)"
        );
        client.batch_execute(&restore).unwrap();
    }
    let restore = "DROP TABLE order_position, symbols, applicant_accesses CASCADE; \
                   UPDATE schema_version SET version = 4, views = ''";
    client.batch_execute(WITHOUT_LISTING_RULES).unwrap();
    client.batch_execute(restore).unwrap();
    let refused = Reports::open(&database).unwrap_err().to_string();
    assert!(refused.contains("rialto report run brings it to version 8"), "{refused}");

    exchange.end_day();
    eventful_day(&mut exchange, 5_000);
    exchange.end_day();
    catch_up(&scratch, &database);
    let done = reconciled(&scratch, &database);
    assert_eq!((done.days, done.differences), (2, 0));
    let sql = "SELECT COUNT(*) FROM pg_indexes WHERE tablename IN ('trades_day_1', 'trades_day_2')";
    // For each day the key and the index by instrument.
    assert_eq!(client.query_one(sql, &[]).unwrap().get::<_, i64>(0), 4);
}

#[test]
fn a_database_of_the_first_version_is_brought_to_this_one() {
    let (scratch, mut exchange) = open_day(0);
    let database = scratch.sqlite();
    catch_up(&scratch, &database);
    let trades = ask(&database, Question::Trades, &Filter::default());
    let Location::File(path) = &database else { panic!("a file") };
    let connection = rusqlite::Connection::open(path).unwrap();
    connection.execute_batch(WITHOUT_LISTING_RULES).unwrap();
    connection
        .execute_batch(
            "DROP VIEW report_applicants; DROP TABLE applicants; DROP TABLE applicant_documents; \
             DROP TABLE applicant_decisions; DROP TABLE reconciliations; DROP TABLE \
             applicant_secrets; DROP TABLE order_position; DROP TABLE symbols; DROP TABLE \
             applicant_accesses; UPDATE schema_version SET version = 1, views = ''",
        )
        .unwrap();
    drop(connection);
    let refused = Reports::open(&database).unwrap_err().to_string();
    assert!(refused.contains("rialto report run brings it to version 8"), "{refused}");
    exchange.transfer(1, "USD", 1);
    catch_up(&scratch, &database);
    assert_eq!(ask(&database, Question::Trades, &Filter::default()), trades);
    let mut people = rialto_reports::People::open(&database).unwrap();
    people.list(&mut |row| panic!("{}", row.json())).unwrap();
}

mod long {
    use rialto_reports::Reporter;

    use crate::databases::{InFile as _, OnServer as _};

    #[test]
    fn a_database_that_is_still_filled_finds_the_events_of_an_order_by_an_index() {
        let ((scratch, _exchange), server) = (super::open_day(150_000), super::Server::start());
        let names = ["order_events_of_order", "executions_of_order", "orders_in_place_of"];
        for (database, suffix) in [(scratch.sqlite(), ""), (server.database("filled"), "_day_1")] {
            assert!(
                !Reporter::open(&scratch.logs(), None, &database)
                    .unwrap()
                    .step()
                    .unwrap()
                    .is_current()
            );
            // It fails without the index.
            let sql = names.map(|name| format!("DROP INDEX {name}{suffix};")).concat();
            crate::reconciling::execute(&database, &sql);
        }
    }
}
