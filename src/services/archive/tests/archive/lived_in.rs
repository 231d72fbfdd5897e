//! Archives the lived-in history, and compares every table and the exported feed with the fold of
//! the events.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use rialto::client::BookBuilder;
use rialto::types::Conditions;
use rialto_day_archive::rows::{
    BalanceRow, CashMovementRow, OrderConditionsRow, PayoutRow, PositionMovementRow, TradeRow,
};
use rialto_day_archive::{Cut, verify};
use rialto_harness::history::{live, new_exchange, same_rows};
use rialto_harness::oracle::{Facts, Fill, Order};
use rialto_harness::succeeds;
use serde_json::json;

use crate::Archives as _;
use crate::process::program;
use crate::rows::{cells, closing, compare};
use crate::rows_of;

#[test]
fn every_table_and_the_feed_agree_with_the_history() {
    let ((scratch, mut exchange), mut of_engine) = (new_exchange(), BTreeMap::new());
    live(&mut exchange, rialto_harness::seed(), |it| {
        of_engine.insert(it.facts().day, it.balances());
    });
    of_engine.insert(exchange.facts().day, exchange.balances());
    exchange.end_day();
    scratch.eod(Cut { group_rows: 200, file_groups: 100 }).unwrap();
    let mut facts = Facts::default();
    facts.follow(&mut exchange.event_reader());
    let mut filled = BTreeSet::new();
    for (day, session) in facts.sessions.iter().enumerate() {
        let archive = &scratch.archive_of(&session.started.session.text());
        let files = verify(archive).unwrap().manifest.files.into_iter().filter(|it| it.rows > 0);
        filled.extend(files.map(|it| it.name.split_once('-').unwrap().0.to_owned()));
        compare(archive, &mut exchange);
        trades_and_conditions_agree(archive, &facts, day);
        let mut paid = rows_of::<CashMovementRow>(archive);
        paid.retain(|it| matches!(it.kind.as_str(), "dividend" | "fraction"));
        let named =
            rows_of::<PayoutRow>(archive).into_iter().filter(|it| !it.symbol.as_str().is_empty());
        assert!(named.map(|it| it.sequence).eq(paid.iter().map(|it| it.sequence)));
        balances_agree(archive, &facts, day);
        assert_eq!(closing(archive), of_engine[&day]);

        let file = scratch.join(format!("{day}.itch"));
        succeeds(program().arg("feed").arg(archive).arg(&file));
        let (bytes, mut books) = (std::fs::read(file).unwrap(), BookBuilder::new());
        let (mut rest, mut messages) = (&bytes[..], 0);
        while let Some((length, after)) = rest.split_first_chunk() {
            let message;
            (message, rest) = after.split_at(u16::from_be_bytes(*length).into());
            books.apply(message);
            messages += 1;
        }
        assert_eq!((messages, books.anomalies(), books.orders()), (session.feed_messages, 0, 0));
    }
    let compared = "balances cash_movements commands events executions order_conditions orders \
                    payouts position_movements trade_amendments trades";
    assert_eq!(Vec::from_iter(filled).join(" "), compared, "compare a new table here");
    // A table without rows may have no file.
    let declared =
        include_str!("../../../shared/day_archive/src/rows.rs").split("Row in \"").skip(1);
    for table in declared.map(|rest| rest.split_once('"').unwrap().0) {
        assert!(compared.split(' ').any(|it| it == table), "the history has no row of {table}");
    }
}

fn trades_and_conditions_agree(archive: &Path, facts: &Facts, day: usize) {
    let row = |[it, sale]: [&Fill; 2]| {
        let (trade, buy, sale) = (it.trade, &it.made, &sale.made);
        json!([trade, it.symbol, it.quantity, buy.price.0, buy.order.0, sale.order.0, sale.fee])
    };
    let found: Vec<_> = rows_of::<TradeRow>(archive).into_iter().map(cells).collect();
    let columns = "match_number symbol quantity price buy_order sell_order sell_fee";
    same_rows(&found, columns, facts.trades().filter(|[it, _]| it.day == day).map(row));

    let row = |it: &Order| {
        let (first, of) = (if it.first == it.number { 0 } else { it.first }, it.conditions);
        json!([it.number, first, of.stop.0, u8::from(it.waits), of.expires.0, of.last_date])
    };
    let found: Vec<_> = rows_of::<OrderConditionsRow>(archive).into_iter().map(cells).collect();
    let orders =
        facts.orders.values().filter(|it| it.day == day && it.conditions != Conditions::NONE);
    same_rows(&found, "order first_order stop_price waits expires last_date", orders.map(row));
}

/// The movements lead from the opening balances to the closing ones.
fn balances_agree(archive: &Path, facts: &Facts, day: usize) {
    let key = |account: i64, name: &str| (u32::try_from(account).unwrap(), name.to_owned());
    let mut found = BTreeMap::new();
    for it in rows_of::<BalanceRow>(archive) {
        found.insert(
            key(it.account, it.name.as_str()),
            [it.opening, it.transferred, it.traded, it.fees, it.closing],
        );
    }
    let mut running = found.clone();
    found.retain(|_, row| *row != [0; 5]);
    assert_eq!(found, facts.balances(day));
    let cash = rows_of(archive)
        .into_iter()
        .map(|it: CashMovementRow| (it.account, it.currency, it.amount, it.balance));
    let shares = rows_of(archive)
        .into_iter()
        .map(|it: PositionMovementRow| (it.account, it.symbol, it.amount, it.balance));
    for (account, name, amount, balance) in cash.chain(shares) {
        let row = running.get_mut(&key(account, name.as_str())).unwrap();
        row[0] += amount;
        assert_eq!(row[0], balance, "{name:?} of {account}");
    }
    assert!(running.values().all(|row| row[0] == row[4]), "{running:?}");
}
