//! Holds the reports against each other and against the engine, as an auditor would, over days of
//! random orders with fees, busts, corrections, a rename and splits.

use std::collections::BTreeMap;

use rialto_reporter::{Filter, Location, Past, Question, Record, ReportError, Reports};

use crate::answers::in_both;
use crate::history::{rename, split};
use crate::past::all_of;
use crate::scratch::new_exchange;
use crate::trading::{amend_after, eventful_day};
use crate::{See, reconciled};

/// Sums by day, account, and currency or symbol. Sums of zero are left out.
type Sums = BTreeMap<(i64, i64, String), i64>;

/// Adds up what `entries` makes of each row: account, name and amount.
fn sums_of<T>(
    answer: impl FnOnce(See<'_>) -> Result<T, ReportError>,
    entries: impl Fn(&Record<'_>) -> Vec<(i64, String, i64)>,
) -> Sums {
    let mut sums = Sums::new();
    let see = &mut |row: &Record<'_>| {
        for (account, name, amount) in entries(row) {
            *sums.entry((row.integer("day"), account, name)).or_default() += amount;
        }
        Ok(())
    };
    answer(see).unwrap();
    sums.retain(|_, sum| *sum != 0);
    assert!(!sums.is_empty());
    sums
}

/// An amount of the row's account, in the asset that a column names.
fn entry(row: &Record<'_>, asset: &str, amount: i64) -> Vec<(i64, String, i64)> {
    vec![(row.integer("account"), row.text(asset).to_owned(), amount)]
}

/// A column, negative in the row of a sale.
fn bought(row: &Record<'_>, column: &str) -> i64 {
    row.integer(column) * if row.text("side") == "B" { 1 } else { -1 }
}

type Entries = fn(&Record<'_>) -> Vec<(i64, String, i64)>;

fn sums(database: &Location, question: Question, entries: Entries) -> Sums {
    let all = Filter { from: "2026-01-01".parse().ok(), ..Filter::default() };
    sums_of(|see| Reports::open(database)?.ask(question, &all, see), entries)
}

fn shares_agree(database: &Location) {
    let sums = |question, entries| sums(database, question, entries);
    let shares = sums(Question::Positions, |row| entry(row, "symbol", row.integer("traded")));
    assert_eq!(sums(Question::Orders, |row| entry(row, "symbol", bought(row, "executed"))), shares);
    for question in [Question::Executions, Question::Counterparties, Question::BestExecution] {
        assert_eq!(sums(question, |row| entry(row, "symbol", bought(row, "quantity"))), shares);
    }
    assert_eq!(
        sums(Question::Candles, |row| entry(row, "symbol", row.integer("volume"))),
        sums(Question::Trades, |row| {
            entry(
                row,
                "symbol",
                row.integer("quantity") * i64::from(row.text("amended") != "busted"),
            )
        })
    );
}

fn cash_agrees(database: &Location) {
    let sums = |question, entries| sums(database, question, entries);
    let paid = sums(Question::Cash, |row| entry(row, "currency", -row.integer("traded")));
    for question in [Question::Executions, Question::Counterparties] {
        assert_eq!(sums(question, |row| entry(row, "currency", bought(row, "notional"))), paid);
    }
    let fees = sums(Question::Fees, |row| entry(row, "currency", row.integer("fee")));
    let of_executions = sums(Question::Executions, |row| {
        let (currency, fee) = (row.text("currency"), row.integer("fee"));
        vec![(row.integer("account"), currency.to_owned(), fee), (9, currency.to_owned(), -fee)]
    });
    assert_eq!(of_executions, fees);
    let of_trades = sums(Question::Trades, |row| {
        let stands = i64::from(row.text("amended") != "busted");
        let side = |account, sign: i64| {
            let amount = sign * stands * row.integer("notional");
            (row.integer(account), row.text("currency").to_owned(), amount)
        };
        vec![side("buy_account", 1), side("sell_account", -1)]
    });
    assert_eq!(of_trades, paid);
}

#[test]
fn all_reports_add_up_to_the_balances_of_the_engine() {
    let (scratch, mut exchange) = new_exchange();
    exchange.activate(2);
    for day in 0..3 {
        let earlier = exchange.trades().len();
        eventful_day(&mut exchange, 300 + 100 * day);
        amend_after(&mut exchange, earlier);
        exchange.end_day();
        if day == 0 {
            split(&mut exchange, "ACME", (3, 2));
            split(&mut exchange, "DOTS", (1, 7));
        } else if day == 1 {
            for (old, new) in [("ACME", "SWAP"), ("DOTS", "ACME"), ("SWAP", "DOTS")] {
                rename(&mut exchange, old, new);
            }
        }
    }
    in_both(&scratch, |database| {
        // So the balances are those of the engine.
        assert_eq!(reconciled(&scratch, database).days, 3);
        shares_agree(database);
        cash_agrees(database);
        let mut reports = Reports::open(database).unwrap();
        let see = &mut |row: &Record<'_>| {
            assert_eq!(row.integer("leaves"), 0, "{}", row.json());
            Ok(())
        };
        reports.ask(Question::Orders, &Filter::default(), see).unwrap();
        for account in [1, 2] {
            // Only the account for fees has movements that its statement does not list.
            let see = &mut |row: &Record<'_>| {
                assert_ne!(row.text("movement"), "fees received");
                Ok(())
            };
            reports.statement(account, &Filter::default(), see).unwrap();
            // The last order of each chain has the fills of all.
            let past = Past { limit: u32::MAX, ..all_of(account) };
            let of_orders = sums_of(
                |see| reports.past_orders(&past, see),
                |row| {
                    entry(
                        row,
                        "symbol",
                        row.integer("value") * i64::from(row.integer("successor") == 0),
                    )
                },
            );
            let filter = Filter { account: Some(account), ..Filter::default() };
            let of_executions = sums_of(
                |see| reports.ask(Question::Executions, &filter, see),
                |row| {
                    vec![(
                        0,
                        row.text("symbol").to_owned(),
                        row.integer("price") * row.integer("quantity"),
                    )]
                },
            );
            assert_eq!(of_orders, of_executions);
            // No account sells short, so each sale is in the report for tax, less its fee.
            let proceeds = sums_of(
                |see| reports.gains(&filter, see),
                |row| entry(row, "currency", row.integer("proceeds")),
            );
            let mut sales = Sums::new();
            let see = &mut |row: &Record<'_>| {
                let key = (0, account.into(), row.text("currency").to_owned());
                let net = row.integer("notional") - row.integer("fee");
                *sales.entry(key).or_default() += if row.text("side") == "B" { 0 } else { net };
                Ok(())
            };
            reports.ask(Question::Executions, &filter, see).unwrap();
            assert_eq!(proceeds, sales);
        }
    });
}
