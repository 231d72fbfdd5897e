//! Tests the answers about days that a real engine traded. Both databases must give the same ones.

use std::collections::BTreeMap;

use rialto::types::{Date, Side};
use rialto_harness::Scratch;
use rialto_harness::history::{
    ALFA, BETA, Exchange, day_of_busts, ended_day, new_exchange, open_day,
};
use rialto_harness::postgresql::Server;
use rialto_reports::{Filter, Keeper, Location, Question, Reports, reconcile};
use serde_json::Value as Json;

use crate::databases::{InFile as _, OnServer as _};
use crate::{ask, catch_up, rows};

/// Fills a file and a server from the same logs, and passes each to `see`.
pub(crate) fn in_both(scratch: &Scratch, mut see: impl FnMut(&Location)) {
    let server = Server::start();
    for database in [scratch.sqlite(), server.database("answers")] {
        catch_up(scratch, &database);
        see(&database);
    }
}

/// All balances in the database, by account and name of the asset, as integers of the exchange.
pub(crate) fn balances(database: &Location) -> BTreeMap<(i64, String), i64> {
    let mut found = BTreeMap::new();
    for (question, name) in [(Question::Cash, "currency"), (Question::Positions, "symbol")] {
        for row in ask(database, question, &Filter::default()) {
            let closing = match &row["closing"] {
                Json::String(decimal) => decimal.replace('.', "").parse().unwrap(),
                integer => integer.as_i64().unwrap(),
            };
            let account = row["account"].as_i64().unwrap();
            found.insert((account, row[name].as_str().unwrap().to_owned()), closing);
        }
    }
    found
}

/// These columns of the rows, one row per line.
pub(crate) fn told(rows: &[Json], columns: &str) -> String {
    let text = |value: &Json| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let line = |row: &Json| {
        columns.split(' ').map(|column| text(&row[column])).collect::<Vec<_>>().join(" ") + "\n"
    };
    rows.iter().map(line).collect()
}

#[test]
fn trades_orders_and_executions_are_told_with_names_and_decimals() {
    let (scratch, _exchange) = ended_day(0);
    in_both(&scratch, |database| {
        let trades = ask(database, Question::Trades, &Filter::default());
        let columns =
            "quantity symbol price notional currency aggressor auction buy_account sell_account";
        assert_eq!(
            told(&trades, columns),
            "100 ACME 25.0000 2500.000000 USD B  2 1\n\
             10 BOLT 11.50 115.000000 USD B  2 1\n\
             50 ACME 26.0000 1300.000000 USD  H 1 2\n"
        );
        let filter =
            Filter { account: Some(1), symbol: Some("ACME".to_owned()), ..Filter::default() };
        let executions = ask(database, Question::Executions, &filter);
        assert_eq!(told(&executions, "side liquidity quantity leaves"), "S A 100 0\nB H 50 20\n");
        let orders = ask(database, Question::Orders, &filter);
        assert_eq!(
            told(&orders, "side price quantity executed leaves state"),
            "S 25.0000 100 100 0 filled\nB 26.0000 70 50 0 canceled\n"
        );
        let newest = Filter { limit: Some(1), ..Filter::default() };
        assert_eq!(told(&ask(database, Question::Trades, &newest), "notional"), "1300.000000\n");
        let rejects = ask(database, Question::Rejects, &Filter::default());
        assert_eq!(told(&rejects[..2], "account symbol reason"), "0 NOPE 23\n77 DOTS 35\n");
        assert_eq!(rejects[1]["client_order_id"], r"\xffodd\\");
    });
}

#[test]
fn an_order_has_the_long_id_that_its_client_gave_it() {
    let (scratch, mut exchange) = new_exchange();
    exchange.activate(2);
    exchange.start_day();
    let order = exchange.order(ALFA, 1, Side::Buy, "10 ACME 250000");
    exchange.give_identified(&order, "web-7");
    exchange.buy(ALFA, 2, "10 ACME 250000");
    exchange.end_day();
    in_both(&scratch, |database| {
        let orders = ask(database, Question::Orders, &Filter::default());
        assert_eq!(told(&orders, "client_order_id state"), "web-7 canceled\nid 2 canceled\n");
    });
}

#[test]
fn the_life_of_an_order_has_those_that_it_replaced_and_that_replaced_it() {
    let (scratch, _exchange) = open_day(0);
    in_both(&scratch, |database| {
        let filter = Filter { account: Some(2), ..Filter::default() };
        let orders = ask(database, Question::Orders, &filter);
        assert_eq!(
            told(&orders[..2], "quantity executed leaves state"),
            "140 100 0 replaced\n90 0 0 canceled\n"
        );
        for order in &orders[..2] {
            let number = order["order_number"].as_u64().unwrap();
            let steps = rows(|see| Reports::open(database)?.order(number, see));
            let first = orders[0]["order_number"].as_u64().unwrap();
            let has_arrival = |step: usize| steps[step]["receive_time"].as_str() > Some("");
            assert_eq!([0, 1, 3].map(has_arrival), [true, false, true], "{steps:?}");
            assert_eq!(
                told(&steps, "action quantity leaves"),
                format!(
                    "accepted 140 140\nexecuted 100 40\nrested 40 40\n\
                     replaces {first} 90 90\ncanceled 90 0\n"
                )
            );
        }
        let error = Reports::open(database).unwrap().order(1, &mut |_| Ok(())).unwrap_err();
        assert!(error.to_string().contains("no order has number 1"));
    });
}

#[test]
fn a_statement_goes_from_the_opening_balance_to_the_closing_one() {
    let (scratch, mut exchange) = ended_day(0);
    exchange.transfer(1, "USD", 7);
    exchange.start_day();
    let first: Date = "2026-11-23".parse().unwrap();
    in_both(&scratch, |database| {
        let filter = Filter { from: Some(first), to: Some(first), ..Filter::default() };
        for (account, expected) in [
            (
                1,
                "opening 0.000000 0.000000\n\
                 transfer 1000000.000000 1000000.000000\n\
                 trade 2500.000000 1002500.000000\n\
                 fee 0.500000 1002500.500000\n\
                 trade 115.000000 1002615.500000\n\
                 fee 0.023000 1002615.523000\n\
                 trade -1300.000000 1001315.523000\n\
                 fee 0.260000 1001315.783000\n\
                 closing 0.000000 1001315.783000\n",
            ),
            (
                9,
                "opening 0.000000 0.000000\n\
                 fees received -0.258500 -0.258500\n\
                 closing 0.000000 -0.258500\n",
            ),
        ] {
            let rows = rows(|see| Reports::open(database)?.statement(account, &filter, see));
            let cash: Vec<_> = rows.into_iter().filter(|row| row["asset"] == "USD").collect();
            assert_eq!(told(&cash, "movement amount balance"), expected);
        }
        // A transfer between two days belongs to the later one.
        let second: Date = "2026-11-24".parse().unwrap();
        let filter = Filter { account: Some(1), from: Some(second), to: None, ..Filter::default() };
        let cash = ask(database, Question::Cash, &filter);
        let usd: Vec<_> = cash.into_iter().filter(|row| row["currency"] == "USD").collect();
        assert_eq!(
            told(&usd, "date opening transferred traded closing"),
            "2026-11-24 1001315.783000 0.000007 0.000000 1001315.783007\n"
        );
    });
}

#[test]
fn busted_trades_are_in_no_candle_and_no_gain() {
    let (scratch, mut exchange) = new_exchange();
    day_of_busts(&mut exchange);
    in_both(&scratch, |database| {
        let candles = ask(database, Question::Candles, &Filter::default());
        assert_eq!(
            told(&candles, "symbol open high low close volume trades"),
            "ACME 25.1000 25.1000 25.1000 25.1000 30 1\nDOTS 69999 69999 69999 69999 7 1\n"
        );
        let gains = rows(|see| {
            Reports::open(database)?.gains(&Filter { account: Some(1), ..Filter::default() }, see)
        });
        assert_eq!(told(&gains, "symbol quantity cost"), "ACME 30 unknown\nDOTS 7 unknown\n");
    });
}

#[test]
fn a_busy_day_sells_each_stored_lot_once_and_in_order() {
    const LOTS: u32 = 1_200;
    let (scratch, mut exchange) = new_exchange();
    exchange.transfer(2, "ACME", -1_000_000_000_000);
    exchange.start_day();
    for lot in 1..=LOTS {
        let terms = format!("1 ACME {}", 100_000 + 100 * lot);
        exchange.sell(ALFA, lot, &terms);
        exchange.buy(BETA, lot, &terms);
    }
    exchange.end_day();
    exchange.start_day();
    exchange.buy(ALFA, LOTS + 1, &format!("{LOTS} ACME 220000"));
    for lot in 1..=LOTS {
        exchange.sell(BETA, LOTS + lot, "1 ACME 220000");
    }
    let from = "2026-11-24".parse().ok();
    in_both(&scratch, |database| {
        Keeper::open(database).unwrap().close_days().unwrap();
        let filter = Filter { account: Some(2), from, ..Filter::default() };
        let gains = rows(|see| Reports::open(database)?.gains(&filter, see));
        let costs: Vec<f64> = told(&gains, "cost").lines().map(|it| it.parse().unwrap()).collect();
        assert_eq!(costs.len(), LOTS as usize);
        assert!(costs.is_sorted_by(|a, b| a < b), "{costs:?}");
    });
}

#[test]
fn a_planted_cent_and_a_planted_share_are_found() {
    let (scratch, _exchange) = ended_day(100);
    let database = scratch.sqlite();
    catch_up(&scratch, &database);
    let Location::File(path) = &database else { panic!("a file") };
    let differences = |plant: &str, mend: &str| {
        let connection = rusqlite::Connection::open(path).unwrap();
        assert_eq!(connection.execute(plant, []).unwrap(), 1);
        let mut differences = 0;
        let found = rows(|see| {
            differences = reconcile(&scratch.logs(), None, &database, None, see)?.0.differences;
            Ok(())
        });
        connection.execute_batch(mend).unwrap();
        assert_eq!(differences, found.len() as u64);
        told(&found, "table column")
    };
    let of_trade = "WHERE match_number = (SELECT MIN(match_number) FROM trades)";
    assert_eq!(
        differences(
            &format!("UPDATE trades SET notional = notional + 10000 {of_trade}"),
            &format!("UPDATE trades SET notional = notional - 10000 {of_trade}"),
        ),
        "trades notional\ncandles notional\n"
    );
    let of_balance = "WHERE account = 1 AND instrument = 1 AND day = 1";
    assert_eq!(
        differences(
            &format!("UPDATE balances SET traded = traded + 1 {of_balance}"),
            &format!("UPDATE balances SET traded = traded - 1 {of_balance}"),
        ),
        "balances traded\nbalances closing (engine)\n"
    );
    let row = "DELETE FROM order_events WHERE sequence = (SELECT MAX(sequence) FROM order_events)";
    assert_eq!(differences(row, "SELECT 1"), "order_events \n");
}

#[test]
fn a_filter_that_says_nothing_to_a_question_is_refused() {
    let scratch = Scratch::in_memory();
    drop(Exchange::new(&scratch.logs()));
    let database = scratch.sqlite();
    catch_up(&scratch, &database);
    let mut reports = Reports::open(&database).unwrap();
    let filter = Filter { symbol: Some("ACME".to_owned()), ..Filter::default() };
    let error = reports.ask(Question::Cash, &filter, &mut |_| Ok(())).unwrap_err();
    assert_eq!(error.to_string(), "--symbol does not belong to this question; leave it out");
}
