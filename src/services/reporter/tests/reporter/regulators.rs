//! Tests the export for regulators: it has every event of a day, and a gap in an order's events
//! stops it.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use rialto_reporter::{Filter, Question, export_day};
use rusqlite::Connection;
use serde_json::Value as Json;

use crate::process::{address, program};
use crate::scratch::{must_end, open_day};
use crate::server::Server;
use crate::trading::{amend_some, day_of_order_types};
use crate::{ask, catch_up, said};

/// The events of each file, by the name of their type.
fn events(directory: &Path) -> BTreeMap<String, Vec<Json>> {
    let files = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let events = files.map(|path| {
        let text = fs::read_to_string(&path).unwrap();
        let lines = text.lines().map(|line| serde_json::from_str(line).unwrap());
        let name = path.file_stem().unwrap().to_str().unwrap();
        let (date, name) = name.split_once('_').unwrap();
        assert_eq!(date, "20261123");
        (name.to_owned(), lines.collect::<Vec<Json>>())
    });
    events.collect()
}

#[test]
fn a_day_is_exported_completely_and_equally_from_both_databases() {
    let (scratch, mut exchange) = open_day(2_000);
    amend_some(&mut exchange);
    exchange.end_day();
    day_of_order_types(&mut exchange);
    exchange.end_day();
    let server = Server::start();
    let databases = [scratch.file(), server.database("regulators")];
    let exports = databases.each_ref().map(|database| {
        catch_up(&scratch, database);
        let directory = scratch.join("out");
        let files = export_day(database, "2026-11-23".parse().unwrap(), &directory).unwrap();
        let found = events(&directory);
        assert_eq!(files.len(), found.len());
        for file in files {
            assert_eq!(fs::read_to_string(&file.path).unwrap().lines().count() as u64, file.events);
        }
        // The second day has every type of order; its chains are complete too.
        export_day(database, "2026-11-24".parse().unwrap(), &scratch.join("second")).unwrap();
        fs::remove_dir_all(directory).unwrap();
        found
    });
    assert_eq!(exports[0], exports[1]);

    let [events, _] = exports;
    let count = |name: &str| events[name].len();
    let to = Filter { to: Some("2026-11-23".parse().unwrap()), ..Filter::default() };
    let rows = |question| ask(&databases[0], question, &to);
    let trades = rows(Question::Trades);
    assert_eq!((count("Trade"), count("OrderFilled")), (trades.len(), 2 * trades.len()));
    let orders = rows(Question::Orders);
    let replaced = |event: &&Json| event["orderID"] != event["priorOrderID"];
    let modified = events["OrderModified"].iter().filter(replaced).count();
    assert_eq!(count("OrderAccepted") + modified, orders.len());
    for name in ["OrderCanceled", "OrderRestated", "TradeBreak", "TradeCorrection"] {
        assert!(count(name) > 0, "{name}");
    }
    assert!(events["OrderModified"].len() > modified);

    // The day's first order rests and is filled, as docs/operating/reporter.md shows.
    let first = events["OrderAccepted"][0].to_string();
    let number = orders[0]["order_number"].to_string();
    let expected = format!(
        r#"{{"type":"OrderAccepted","eventTimestamp":"20261123T143000.000135000",
        "orderKeyDate":"20261123T143000.000135000","orderID":"{number}","symbol":"ACME",
        "senderIMID":"ALFA","session":"ALFA01","routedOrderID":"id 1","side":"SL","price":25.0000,
        "quantity":100,"displayQty":100,"orderType":"LMT","timeInForce":"DAY=20261123",
        "capacity":"A","isoInd":"N","crossType":"N"}}"#
    );
    let mut expected: Json = serde_json::from_str(&expected).unwrap();
    for time in ["eventTimestamp", "orderKeyDate"] {
        assert!(events["OrderAccepted"][0][time].as_str().unwrap().starts_with("20261123T1430"));
        expected[time] = events["OrderAccepted"][0][time].clone();
    }
    assert_eq!(first, expected.to_string());
    let trade = &events["Trade"][0];
    assert_eq!(trade["sellDetails"]["orderID"], number);
    assert_eq!((&trade["buyDetails"]["side"], &trade["quantity"]), (&"B".into(), &100.into()));
}

#[test]
fn a_gap_in_the_events_of_an_order_stops_the_export_and_is_named() {
    let (scratch, mut exchange) = open_day(300);
    let (database, out) = (scratch.file(), scratch.join("out"));
    let export = || {
        let mut command = program();
        command.args(["regulators", "--date", "2026-11-23", "--database", &address(&database)]);
        said(command.arg("--out").arg(&out))
    };
    must_end(&export(), 1, "rialto report run makes it");
    catch_up(&scratch, &database);
    must_end(&export(), 1, "no such trading day has ended here");
    exchange.end_day();
    catch_up(&scratch, &database);

    let connection = Connection::open(address(&database)).unwrap();
    let first = "(SELECT MIN(order_number) FROM orders)";
    for (table, order, what) in [
        ("executions", "order_number", "100 shares are left at the end of the day"),
        ("orders", "order_number", "was not open"),
    ] {
        let number: i64 =
            connection.query_row(&format!("SELECT {first}"), [], |row| row.get(0)).unwrap();
        connection
            .execute_batch(&format!(
                "CREATE TEMP TABLE saved AS SELECT * FROM {table} WHERE {order} = {number}; \
                 DELETE FROM {table} WHERE {order} = {number}"
            ))
            .unwrap();
        let (status, text) = export();
        assert_eq!(status, Some(2), "{text}");
        assert!(text.contains(&format!("order {number}: ")) && text.contains(what), "{text}");
        assert!(!out.exists());
        connection
            .execute_batch(&format!("INSERT INTO {table} SELECT * FROM saved; DROP TABLE saved"))
            .unwrap();
    }
    must_end(&export(), 0, "20261123_OrderAccepted.jsonl: ");
}
