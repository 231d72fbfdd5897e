//! Tests the pages of an account's past.

use rialto::types::Nanos;
use rialto_event_store::{Place, Reader};
use rialto_harness::Scratch;
use rialto_harness::history::same_rows;
use rialto_harness::oracle::Facts;
use rialto_reports::{Location, Past, Record, Reports};
use rialto_text::decimal::show;
use serde_json::json;

use crate::rows;

/// All of an account's past, in one page.
pub(crate) fn all_of(account: u32) -> Past {
    let times = Nanos::ZERO..Nanos::MAX;
    Past { account, instrument: None, order: None, events: 0..u64::MAX, times, limit: 1_000 }
}

/// Compares orders and executions, whole and page by page, with the lived-in history.
pub(crate) fn pages_agree(scratch: &Scratch, database: &Location, facts: &Facts) {
    let mut reports = Reports::open(database).unwrap();
    for account in [1, 2, 3] {
        let all = Past { limit: u32::MAX, ..all_of(account) };
        let orders = rows(|see| reports.past_orders(&all, see));
        let right = facts.client_orders(account).map(|[it, last]| {
            let (executed, value) = facts.executed(facts.chain(last));
            json!([it.number, last.symbol, it.side, executed, value, last.successor.unwrap_or(0)])
        });
        same_rows(&orders, "order_number symbol side executed value successor", right);
        let executions = rows(|see| reports.past_executions(&all, see));
        let right = facts.fills.iter().filter(|it| it.account == account).map(|it| {
            let decimals = facts.sessions[it.day].instruments[&it.instrument].price_decimals;
            let price = show(if it.stands() { it.price } else { it.made.price.0 }, decimals);
            let order = facts.orders[&it.made.order.0].first;
            json!([
                it.sequence,
                order,
                it.quantity,
                price,
                show(it.price, decimals),
                u8::from(!it.stands())
            ])
        });
        same_rows(&executions, "sequence order_number quantity price last_price busted", right);
        for (whole, sequence) in [(orders, "order_number"), (executions, "sequence")] {
            let mut next = 0;
            for right in whole.chunks(97).chain([&[][..]]) {
                let page = Past { events: next..u64::MAX, limit: 97, ..all_of(account) };
                let page = rows(|see| match sequence {
                    "sequence" => reports.past_executions(&page, see),
                    _ => reports.past_orders(&page, see),
                });
                assert_eq!(page, right);
                next = page.last().map_or(0, |last| last[sequence].as_u64().unwrap() + 1);
            }
        }
    }
    let (reached, time) = reports.reached().unwrap();
    assert!(reached > 0 && time > Nanos::ZERO);
    let log = Reader::open(&scratch.logs().join("events")).unwrap();
    let cursor = reports.cursor().unwrap().unwrap();
    assert!(matches!(cursor.find(&log), Ok(Place::Found(_))) && cursor.sequence == reached);
    let later = Past { times: time..Nanos::MAX, ..all_of(1) };
    assert!(rows(|see| reports.past_orders(&later, see)).is_empty());
    trades_are_paged_by_number_and_by_time(&mut reports, facts);
}

fn trades_are_paged_by_number_and_by_time(reports: &mut Reports, facts: &Facts) {
    let mut page = |past: &Past| {
        let mut trades = Vec::new();
        let see = &mut |row: &Record<'_>| {
            trades.push(["match_number", "time"].map(|name| row.integer(name).cast_unsigned()));
            Ok(())
        };
        reports.past_trades(past, see).unwrap();
        trades
    };
    let acme = Past { instrument: Some(1), ..all_of(0) };
    let all = page(&acme);
    let own = facts.trades().filter(|[it, _]| it.instrument == 1);
    assert_eq!(all, own.map(|[it, _]| [it.trade, it.time]).collect::<Vec<_>>());
    assert!(all.len() > 50, "{}", all.len());
    let until = all[all.len() - 10][1];
    for &[number, time] in all.iter().step_by(23) {
        for (first, from) in [(number, 0), (0, time), (0, time + 1), (number + 1, time)] {
            let (events, times) = (first..u64::MAX, Nanos(from)..Nanos(until));
            let is_wanted =
                |trade: &&[u64; 2]| trade[0] >= first && (from..until).contains(&trade[1]);
            let right: Vec<_> = all.iter().filter(is_wanted).take(5).copied().collect();
            assert_eq!(page(&Past { events, times, limit: 5, ..acme.clone() }), right);
        }
    }
}
