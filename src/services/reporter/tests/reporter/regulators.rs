//! Tests the export for regulators: it has every event of a day, and a gap in an order's events
//! stops it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use rialto::types::Date;
use rialto::types::event::Event;
use rialto_harness::history::{live, new_exchange, open_day, same_rows};
use rialto_harness::oracle::{Facts, Order};
use rialto_harness::postgresql::Server;
use rialto_harness::{Scratch, exit_of, must_end, must_say};
use rialto_reports::{Location, export_day};
use rusqlite::Connection;
use serde_json::{Value as Json, json};

use crate::catch_up;
use crate::databases::{InFile as _, OnServer as _};
use crate::process::{address, program};
use crate::reconciling::execute;

/// Exports a date. Returns the events of each file, by the name of their type.
fn export(scratch: &Scratch, database: &Location, date: Date) -> BTreeMap<String, Vec<Json>> {
    let directory = scratch.join(date.to_string());
    let files = export_day(database, None, date, &directory).unwrap();
    assert_eq!(fs::read_dir(directory).unwrap().count(), files.len());
    let events = files.iter().map(|file| {
        let text = fs::read_to_string(&file.path).unwrap();
        assert_eq!(text.lines().count() as u64, file.events);
        let name = file.path.file_stem().unwrap().to_str().unwrap();
        let name = name.strip_prefix(&format!("{}_", date.number())).unwrap();
        (name.to_owned(), text.lines().map(|line| line.parse().unwrap()).collect())
    });
    events.collect()
}

/// Compares every file of every date with the lived-in history.
pub(crate) fn every_date_agrees(scratch: &Scratch, database: &Location, facts: &Facts) {
    let (mut counts, mut keys) = (BTreeMap::<_, usize>::new(), BTreeMap::new());
    for date in facts.sessions.iter().map(|it| it.date).collect::<BTreeSet<_>>() {
        for (kind, events) in export(scratch, database, date) {
            let (columns, right) =
                right_events(&kind, facts, |day| facts.sessions[day].date == date);
            *counts.entry(kind).or_default() += same_rows(&events, columns, right);
            // The key of an order links its events, also across a change of the clocks.
            for [id, key] in [["orderID", "orderKeyDate"], ["priorOrderID", "priorOrderKeyDate"]] {
                for event in &events {
                    let known = keys.entry(event[id].to_string()).or_insert(event[key].clone());
                    assert_eq!(*known, event[key], "{event}");
                }
            }
        }
    }
    assert!(counts.values().all(|count| *count > 0), "{counts:?}");
}

/// Some fields of a kind of event, and their values on the days that are wanted.
fn right_events(
    kind: &str,
    facts: &Facts,
    is_wanted: impl Fn(usize) -> bool,
) -> (&'static str, Vec<Json>) {
    let side = |side| ["B", "SL", "SS", "SX"]["BSTE".find(side).unwrap()];
    let mut rows = BTreeMap::new();
    for it @ Order { number, symbol, .. } in facts.orders.values() {
        let earlier = facts.chain(it).skip(1).flat_map(|it| &it.fills);
        let mut executed: u32 = earlier.map(|&at| facts.fills[at].made.quantity.0).sum();
        let mut before = it.quantity;
        for &(at, day, action, leaves) in &it.steps {
            let lost = std::mem::replace(&mut before, leaves) - leaves;
            executed += if action == "executed" { lost } else { 0 };
            let row = match (kind, action, it.replaces) {
                _ if !is_wanted(day) => continue,
                ("OrderAccepted", "entered", 0) => json!([number, symbol, side(it.side), leaves]),
                ("OrderModified", "entered", 1..) => {
                    json!([number, it.replaces, executed + leaves, leaves])
                }
                ("OrderModified", "modified", _) => {
                    json!([number, number, executed + leaves, leaves])
                }
                ("OrderCanceled", "canceled", _) | ("OrderFilled", "executed", _) => {
                    json!([number, lost, leaves])
                }
                _ => continue,
            };
            rows.insert(at, row);
        }
    }
    for [it, sale] in facts.trades().filter(|[it, _]| kind == "Trade" && is_wanted(it.day)) {
        let row =
            json!([it.trade, it.quantity, it.made.order.0, sale.made.order.0, side(sale.side)]);
        rows.insert(it.trade, row);
    }
    for (at, _, event) in facts.events().filter(|it| is_wanted(it.1)) {
        let row = match (kind, event) {
            ("OrderRestated", Event::Restated(e)) => json!([e.order.0, e.quantity.0]),
            ("TradeBreak", Event::TradeBusted(e)) => json!([e.terms.match_number.0]),
            ("TradeCorrection", Event::TradeCorrected(e)) => json!([e.terms.match_number.0]),
            _ => continue,
        };
        rows.insert(at, row);
    }
    let columns = match kind {
        "OrderAccepted" => "orderID symbol side quantity",
        "OrderModified" => "orderID priorOrderID quantity leavesQty",
        "OrderCanceled" => "orderID cancelQty leavesQty",
        "OrderFilled" => "orderID quantity leavesQty",
        "OrderRestated" => "orderID displayQty",
        "Trade" => "tradeID quantity buyDetails/orderID sellDetails/orderID sellDetails/side",
        "TradeBreak" | "TradeCorrection" => "tradeID",
        _ => panic!("compare the events {kind} with the history here"),
    };
    (columns, rows.into_values().collect())
}

#[test]
fn both_databases_give_the_same_export() {
    let ((scratch, mut exchange), server) = (new_exchange(), Server::start());
    live(&mut exchange, rialto_harness::seed(), |_| ());
    let [in_file, on_server] = [scratch.sqlite(), server.database("regulators")].map(|database| {
        catch_up(&scratch, &database);
        ["2026-11-23", "2026-11-25"].map(|date| export(&scratch, &database, date.parse().unwrap()))
    });
    assert_eq!(in_file, on_server);
    let [events, _] = in_file;

    // The day's first order rests and trades.
    let first = events["OrderAccepted"][0].to_string();
    let number = exchange.facts().orders.keys().next().unwrap().to_string();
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
    assert_eq!((&trade["buyDetails"]["side"], &trade["quantity"]), (&"B".into(), &40.into()));
}

#[test]
fn a_gap_in_the_events_of_an_order_stops_the_export_and_is_named() {
    let (scratch, mut exchange) = open_day(300);
    let (database, out) = (scratch.sqlite(), scratch.join("out"));
    let export = || {
        let mut command = program();
        command.args(["regulators", "--date", "2026-11-23", "--database", &address(&database)]);
        exit_of(command.arg("--logs").arg(scratch.logs()).arg("--out").arg(&out))
    };
    must_end(&export(), 1, "rialto report run makes it");
    catch_up(&scratch, &database);
    must_end(&export(), 1, "a session of 2026-11-23 has not ended in it");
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

#[test]
fn a_gap_in_an_order_that_outlives_its_session_stops_the_export() {
    let (scratch, mut exchange) = new_exchange();
    live(&mut exchange, rialto_harness::seed(), |_| ());
    let (database, facts) = (scratch.sqlite(), exchange.facts());
    catch_up(&scratch, &database);
    // A stop order that waits through a night, and an order that is reduced in a break.
    let calm = || facts.orders.values().filter(|it| it.symbol == "CALM");
    let stop = calm().find(|it| it.waits && it.replaces != 0).unwrap();
    let reduced = calm().find(|it| it.replaces != 0).unwrap();
    for (table, order, named, what) in [
        ("orders", stop, stop.replaces, "30 shares are left at the end of the day"),
        (
            "order_events",
            reduced,
            reduced.number,
            "continues it with 470 shares, but 520 were left",
        ),
    ] {
        execute(&database, &format!("DELETE FROM {table} WHERE order_number = {}", order.number));
        let error =
            export_day(&database, None, facts.sessions[order.day].date, &scratch.join("out"));
        must_say(&error.unwrap_err().to_string(), &[&format!("order {named}: "), what]);
    }
}
