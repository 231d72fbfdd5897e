//! Tests the pages of an account's past.

use rialto::types::Nanos;
use rialto_event_store::{Place, Reader};
use rialto_reporter::{Filter, Past, Question, Record, Reports};

use crate::answers::{in_both, told};
use crate::exchange::ALFA;
use crate::scratch::{ended_day, new_exchange, open_day};
use crate::trading::{amend_some, day_of_busts};
use crate::{ask, rows};

/// All of an account's past, in one page.
pub(crate) fn all_of(account: u32) -> Past {
    let times = Nanos::ZERO..Nanos::MAX;
    Past { account, instrument: None, order: None, events: 0..u64::MAX, times, limit: 1_000 }
}

#[test]
fn pages_of_orders_and_executions_together_are_all_of_them() {
    let (scratch, mut exchange) = ended_day(0);
    exchange.start_day();
    exchange.buy(ALFA, 9, "10 ACME 250000");
    exchange.end_day();
    in_both(&scratch, |database| {
        let mut reports = Reports::open(database).unwrap();
        let orders = rows(|see| reports.past_orders(&all_of(1), see));
        let told = told(&orders, "side price quantity executed state");
        for order in ["S 25.0000 100 100 filled\n", "B 26.0000 70 50 canceled\n"] {
            assert!(told.contains(order), "{told}");
        }
        let executions = rows(|see| reports.past_executions(&all_of(1), see));
        assert!(executions.len() >= 2);
        for (all, sequence) in [(orders, "order_number"), (executions, "sequence")] {
            let mut paged = Vec::new();
            let mut next = 0;
            loop {
                let page = Past { events: next..u64::MAX, limit: 1, ..all_of(1) };
                let page = rows(|see| match sequence {
                    "sequence" => reports.past_executions(&page, see),
                    _ => reports.past_orders(&page, see),
                });
                let Some(last) = page.last() else { break };
                next = last[sequence].as_u64().unwrap() + 1;
                paged.extend(page);
            }
            assert_eq!(paged, all);
        }
        let (reached, time) = reports.reached().unwrap();
        assert!(reached > 0 && time > Nanos::ZERO);
        let log = Reader::open(&scratch.logs().join("events")).unwrap();
        let cursor = reports.cursor().unwrap().unwrap();
        assert!(matches!(cursor.find(&log), Ok(Place::Found(_))) && cursor.sequence == reached);
        let later = Past { times: time..Nanos::MAX, ..all_of(1) };
        assert_eq!(rows(|see| reports.past_orders(&later, see)), [] as [serde_json::Value; 0]);
    });
}

#[test]
fn executions_have_their_present_price_and_say_whether_they_were_busted() {
    let (scratch, mut exchange) = new_exchange();
    day_of_busts(&mut exchange);
    in_both(&scratch, |database| {
        let mut reports = Reports::open(database).unwrap();
        let executions = rows(|see| reports.past_executions(&all_of(1), see));
        let told = told(&executions, "quantity price busted");
        let mut lines: Vec<_> = told.lines().collect();
        lines.sort_unstable();
        let present = ["30 25.1000 0", "30 25.1000 0", "7 69999 0"];
        let busted = ["20 25.0000 1", "40 25.0000 1", "50 11.00 1"];
        let mut expected = [present, busted].concat();
        expected.sort_unstable();
        assert_eq!(lines, expected);
    });
}

#[test]
fn trades_of_an_instrument_are_paged_by_number_and_by_time() {
    let (scratch, mut exchange) = open_day(400);
    amend_some(&mut exchange);
    in_both(&scratch, |database| {
        let mut reports = Reports::open(database).unwrap();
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
        let filter = Filter { symbol: Some("ACME".to_owned()), ..Filter::default() };
        assert_eq!(all.len(), ask(database, Question::Trades, &filter).len());
        assert!(all.len() > 50, "{}", all.len());
        let until = all[all.len() - 10][1];
        for &[number, time] in all.iter().step_by(7) {
            for (first, from) in [(number, 0), (0, time), (0, time + 1), (number + 1, time)] {
                let (events, times) = (first..u64::MAX, Nanos(from)..Nanos(until));
                let is_wanted =
                    |trade: &&[u64; 2]| trade[0] >= first && (from..until).contains(&trade[1]);
                let right: Vec<_> = all.iter().filter(is_wanted).take(5).copied().collect();
                assert_eq!(page(&Past { events, times, limit: 5, ..acme.clone() }), right);
            }
        }
    });
}
