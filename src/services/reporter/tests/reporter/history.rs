//! Tests that reports of the past stay true through busts, corrections, a second session, renames
//! and a reverse split.

use std::fs;

use rialto::types::command::NewOrder;
use rialto::types::{Side, TimeInForce};
use rialto_harness::Scratch;
use rialto_harness::history::{ALFA, BETA, Exchange, day_end, new_exchange};
use rialto_reports::{Filter, Location, Past, Question, Reports, export_day};
use serde_json::Value as Json;

use crate::answers::{in_both, told};
use crate::past::all_of;
use crate::{ask, reconciled, rows};

/// On 2026-11-23 account 2 buys ACME in two sessions of one minute. Over night ACME becomes NEWCO,
/// ten of its shares become one, and BOLT takes the symbol ACME. On the next day both trade.
pub(crate) fn story() -> (Scratch, Exchange) {
    let (scratch, mut exchange) = new_exchange();
    exchange.activate(2);
    exchange.transfer(2, "ACME", -1_000_000_000_000);
    exchange.start_day();
    exchange.sell(ALFA, 1, "1000 ACME 250000");
    for (number, shares) in [(1, 105), (2, 200), (3, 300)] {
        exchange.buy(BETA, number, &format!("{shares} ACME 250000"));
    }
    // The seller's order has a bust before it is replaced, and a correction and a bust afterwards.
    exchange.bust(exchange.trades()[1]);
    exchange.replace(ALFA, (1, 2), 1_000, 260_000);
    exchange.buy(BETA, 4, "40 ACME 260000");
    exchange.replace(ALFA, (2, 3), 1_000, 270_000);
    exchange.correct(exchange.trades()[2], 240_000);
    exchange.bust(exchange.trades()[3]);
    let order = exchange.order(BETA, 5, Side::Buy, "9 ACME 200000");
    exchange.give(&NewOrder { time_in_force: TimeInForce::ImmediateOrCancel.byte(), ..order });
    exchange.buy(BETA, 6, "0 ACME 250000");
    exchange.give(&day_end());

    exchange.start_day();
    exchange.sell(ALFA, 1, "100 ACME 300000");
    exchange.buy(BETA, 1, "5 ACME 300000");
    exchange.buy(BETA, 2, "6 ACME 300000");
    exchange.bust(exchange.trades()[5]);
    exchange.end_day();

    exchange.rename("ACME", "NEWCO");
    exchange.split("NEWCO", (1, 10));
    exchange.rename("BOLT", "ACME");
    exchange.start_day();
    exchange.buy(ALFA, 1, "41 NEWCO 2500000");
    exchange.sell(BETA, 1, "41 NEWCO 2500000");
    exchange.buy(ALFA, 2, "3 ACME 1150");
    exchange.sell(BETA, 2, "3 ACME 1150");
    exchange.buy(BETA, 3, "0 ACME 1150");
    exchange.end_day();
    (scratch, exchange)
}

fn of_account(account: u32) -> Filter {
    Filter { account: Some(account), ..Filter::default() }
}

fn of_symbol(symbol: &str) -> Filter {
    Filter { symbol: Some(symbol.to_owned()), ..Filter::default() }
}

/// The events of a kind in the export of a date.
pub(crate) fn exported(
    scratch: &Scratch,
    database: &Location,
    date: &str,
    kind: &str,
) -> Vec<Json> {
    let files = export_day(database, None, date.parse().unwrap(), &scratch.join("out")).unwrap();
    let name = format!("_{kind}.jsonl");
    let file = files.iter().find(|file| file.path.to_str().unwrap().ends_with(&name)).unwrap();
    let text = fs::read_to_string(&file.path).unwrap();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn every_row_has_the_symbol_of_its_day_and_a_symbol_finds_all_days() {
    let (scratch, mut exchange) = story();
    exchange.rename("NEWCO", "LAST");
    exchange.transfer(2, "LAST", 1);
    in_both(&scratch, |database| {
        let symbols = |rows: &[Json], column| {
            let mut symbols: Vec<_> = rows.iter().map(|row| row[column].to_string()).collect();
            symbols.dedup();
            symbols.join(" ").replace('"', "")
        };
        for question in [
            Question::Orders,
            Question::Executions,
            Question::Trades,
            Question::Counterparties,
            Question::BestExecution,
            Question::Candles,
        ] {
            for name in ["NEWCO", "LAST"] {
                let found = ask(database, question, &of_symbol(name));
                assert_eq!(symbols(&found, "symbol"), "ACME NEWCO", "{question:?}");
            }
        }
        let audit = ask(database, Question::Audit, &of_symbol("LAST"));
        assert_eq!(symbols(&audit, "symbol"), "ACME NEWCO LAST");
        // A symbol that two instruments had names the one that had it last in the days asked for.
        let first = Filter { to: "2026-11-23".parse().ok(), ..of_symbol("ACME") };
        assert_eq!(told(&ask(database, Question::Trades, &of_symbol("ACME")), "quantity"), "3\n");
        assert_eq!(ask(database, Question::Trades, &first).len(), 6);
        let rejects = ask(database, Question::Rejects, &Filter::default());
        assert_eq!(told(&rejects, "symbol price"), "ACME 25.0000\nACME 11.50\n");

        let days = Filter { account: Some(2), from: first.to, ..of_symbol("LAST") };
        let positions = ask(database, Question::Positions, &days);
        assert_eq!(told(&positions, "symbol closing"), "ACME 405\nACME 410\nNEWCO 0\n");
        let now = Filter { from: None, ..days };
        assert_eq!(told(&ask(database, Question::Positions, &now), "symbol closing"), "LAST 1\n");
        let mut reports = Reports::open(database).unwrap();
        let statement = rows(|see| reports.statement(2, &first, see));
        assert_eq!(symbols(&statement, "asset"), "KRW USD ACME BOLT DOTS KRW USD ACME BOLT DOTS");
        let past = Past { instrument: Some(1), ..all_of(2) };
        for page in [Reports::past_orders, Reports::past_executions, Reports::past_trades] {
            assert_eq!(
                symbols(&rows(|see| page(&mut reports, &past, see)), "symbol"),
                "ACME NEWCO"
            );
        }
        for (date, right) in [("2026-11-23", "ACME"), ("2026-11-24", "NEWCO ACME")] {
            for kind in ["OrderAccepted", "OrderFilled", "Trade"] {
                assert_eq!(symbols(&exported(&scratch, database, date, kind), "symbol"), right);
            }
        }
    });
}

#[test]
fn busts_and_corrections_reach_every_report() {
    let (scratch, _exchange) = story();
    in_both(&scratch, |database| {
        let filter = Filter { to: "2026-11-23".parse().ok(), ..of_account(2) };
        let answer = |question, columns| told(&ask(database, question, &filter), columns);
        assert_eq!(
            answer(Question::Trades, "quantity price original_price notional buy_fee amended"),
            "105 25.0000 25.0000 2625.000000 0.787500 \n\
             200 25.0000 25.0000 5000.000000 1.500000 busted\n\
             300 24.0000 25.0000 7200.000000 2.160000 corrected\n\
             40 26.0000 26.0000 1040.000000 0.312000 busted\n\
             5 30.0000 30.0000 150.000000 0.045000 \n\
             6 30.0000 30.0000 180.000000 0.054000 busted\n"
        );
        assert_eq!(
            answer(Question::Executions, "price fee amended"),
            "25.0000 0.787500 \n24.0000 2.160000 corrected\n30.0000 0.045000 \n"
        );
        let standing = "105 2625.000000\n300 7200.000000\n5 150.000000\n";
        for question in [Question::Executions, Question::Counterparties, Question::BestExecution] {
            assert_eq!(answer(question, "quantity notional"), standing);
        }
        let orders = ask(database, Question::Orders, &of_account(1));
        assert_eq!(
            told(&orders[..3], "quantity executed average_price leaves state"),
            "1000 405 24.2593 0 replaced\n395 0 0.0000 0 replaced\n355 0 0.0000 0 canceled\n"
        );
        let mut reports = Reports::open(database).unwrap();
        let life = rows(|see| reports.order(orders[0]["order_number"].as_u64().unwrap(), see));
        let amended: Vec<_> = life.into_iter().filter(|row| row["reason"] != "").collect();
        assert_eq!(
            told(&amended[3..], "action price quantity leaves"),
            "busted 25.0000 200 395\ncorrected 24.0000 300 0\nexecuted 26.0000 40 355\n\
             busted 26.0000 40 0\ncanceled 0.0000 355 0\n"
        );
    });
}

#[test]
fn a_past_order_counts_the_standing_fills_of_its_chain_on_whichever_page() {
    let (scratch, _exchange) = story();
    in_both(&scratch, |database| {
        let mut reports = Reports::open(database).unwrap();
        let orders = rows(|see| reports.past_orders(&Past { limit: 3, ..all_of(1) }, see));
        assert_eq!(
            told(&orders, "quantity executed busted busted_before value state reason"),
            "1000 405 200 0 98250000 replaced \n800 405 240 200 98250000 replaced \n\
             800 405 240 200 98250000 canceled E\n"
        );
        assert_eq!(orders[1]["replaces"], orders[0]["order_number"]);
        assert_eq!(orders[1]["successor"], orders[2]["order_number"]);
        for order in orders {
            let alone = Past { order: order["order_number"].as_u64(), ..all_of(1) };
            assert_eq!(rows(|see| reports.past_orders(&alone, see)), [order]);
        }
    });
}

#[test]
fn a_dead_order_is_canceled_and_a_filled_one_stays_filled_after_a_bust() {
    let (scratch, _exchange) = story();
    in_both(&scratch, |database| {
        let orders = ask(database, Question::Orders, &of_account(2));
        assert_eq!(
            told(&orders[..5], "quantity executed leaves state"),
            "105 105 0 filled\n200 0 0 filled\n300 300 0 filled\n40 0 0 filled\n9 0 0 canceled\n"
        );
        let dead = orders[4]["order_number"].as_u64().unwrap();
        let life = rows(|see| Reports::open(database)?.order(dead, see));
        assert_eq!(told(&life, "action leaves"), "accepted 0\n");
        let canceled = exported(&scratch, database, "2026-11-23", "OrderCanceled");
        let columns = "orderID cancelQty leavesQty cancelReason";
        assert_eq!(told(&canceled[..1], columns), format!("{dead} 9 0 I\n"));
    });
}

#[test]
fn a_reverse_split_keeps_the_cost_and_deposited_shares_have_none() {
    let (scratch, _exchange) = story();
    in_both(&scratch, |database| {
        let gains = rows(|see| Reports::open(database)?.gains(&of_account(2), see));
        // 105, 300 and 5 shares have cost 2625.7875, 7202.16 and 150.045 with their fees.
        assert_eq!(
            told(&gains, "symbol quantity cost gain"),
            "NEWCO 10 2500.750000 -1.500000\nNEWCO 1 245.073500 4.851500\n\
             NEWCO 29 6962.088000 285.737000\nNEWCO 1 270.081000 -20.156000\n\
             ACME 3 unknown unknown\n"
        );
    });
}

#[test]
fn two_sessions_in_one_minute_have_a_candle_each_and_reconcile() {
    let (scratch, _exchange) = story();
    in_both(&scratch, |database| {
        let candles = ask(database, Question::Candles, &of_symbol("NEWCO"));
        assert_eq!(candles[0]["time"], candles[1]["time"]);
        assert_eq!(
            told(&candles[..2], "open close volume"),
            "25.0000 24.0000 405\n30.0000 30.0000 5\n"
        );
        assert_eq!(reconciled(&scratch, database).days, 3);
    });
}
