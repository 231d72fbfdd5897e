//! A statement is whole or refused, and its date is that of the lists.

use rialto_harness::{Scratch, eventually};
use rialto_protocol::types::{Date, Nanos};
use serde_json::Value;

use crate::history::with_history;
use crate::site::{ApiVenue, plan};
use crate::trading::order;

fn trading_day(site: &ApiVenue) -> Date {
    site.anybody().get("/v1/status").json["date"].as_str().unwrap().parse().unwrap()
}

fn column(rows: &Value, name: &str) -> Vec<String> {
    let cells = rows.as_array().unwrap().iter().filter_map(|row| row[name].as_str());
    cells.map(str::to_owned).collect()
}

#[test]
fn a_statement_that_would_lack_a_trade_is_refused() {
    let scratch = Scratch::on_disk();
    let (site, report) = with_history(&scratch);
    let path = format!("/v1/account/statement?date={}", trading_day(&site));
    report();
    assert_eq!(site.reader.get(&path).status, 200);

    site.trades_at("25.00");
    assert_eq!(site.reader.get(&path).problem(), (503, "UNAVAILABLE"));
    report();
    assert!(column(&site.reader.get(&path).json["movements"], "kind").contains(&"trade".into()));
}

#[test]
fn the_lists_of_a_date_have_its_sessions_whatever_the_calendar_says() {
    let scratch = Scratch::on_disk();
    let (site, report) = with_history(&scratch);
    let first = trading_day(&site);
    let mut carried = order("BUY", "1", "23.00");
    carried["timeInForce"] = "GTC".into();
    site.enter(&carried);
    site.trades_at("25.00");
    site.next_day(|_| ());
    site.trades_at("25.01");

    // The trades of this session are on another date of the calendar.
    let second = Date::of(first.midnight().after(Nanos::from_secs(2 * 86_400)));
    site.venue.operate(&["day-end"]);
    site.venue.start_date(second).unwrap();
    eventually("the day begins", || trading_day(&site) == second);
    site.await_trading();
    site.trades_at("25.02");
    report();

    let list = |path: &str, date: Date, rows: &str| {
        site.reader.get(&format!("/v1/{path}?date={date}")).json[rows].take()
    };
    let fills = |date| list("execution", date, "executions");
    let orders = |date| column(&list("orders", date, "orders"), "price");
    assert_eq!(column(&fills(first), "price"), ["25.00", "25.00", "25.01", "25.01"]);
    assert_eq!(column(&fills(second), "price"), ["25.02", "25.02"]);
    assert_eq!(orders(first), ["23.00", "25.00", "25.00", "25.01", "25.01"]);
    assert_eq!(orders(second), ["25.02", "25.02"]);
    assert!(orders("2020-01-01".parse().unwrap()).is_empty());
    for date in [first, second] {
        let mut stated = column(&list("account/statement", date, "movements"), "executionId");
        let mut listed = column(&fills(date), "executionId");
        for ids in [&mut stated, &mut listed] {
            ids.sort();
            ids.dedup();
        }
        assert_eq!(stated, listed, "{date}");
        assert_eq!(list("account/statement", date, "isFinal"), date == first);
    }
    assert_eq!(site.reader.get("/v1/orders?date=today").problem(), (400, "INVALID_DATE"));
}

#[test]
fn the_fee_account_has_the_fees_of_all_firms_during_the_day() {
    let market = include_str!("../../../../../hwconfig/market-small.toml");
    let market = market.replace("number = 9001\nfirm = \"XRLT\"", "number = 9001\nfirm = \"ALFA\"");
    let site = ApiVenue::start(&plan(1).market(market));
    let collector = site.customer("9001");
    let cash = || collector.get("/v1/account").json["balances"][0]["amount"].take();
    let _beta = site.beta_offers();

    // Of 1,500.00, the taker pays 0.30 basis points, and the maker of another firm gets 0.25.
    let bought = site.trader.post("/v1/order", &order("BUY", "60", "25.00")).json;
    assert_eq!(cash(), "0.0075");
    let trade = bought["fills"][0]["executionId"].as_str().unwrap();
    site.venue.operate(&["bust", "--yes", "--match", trade]);
    eventually("the fees are returned", || cash() == "0.00");
}
