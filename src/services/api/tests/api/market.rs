//! Public trades page by page, and tickers from day to day.

use serde_json::{Value, json};

use crate::site::ApiVenue;
use crate::trading::{fields, order};

/// The ids of all trades of ACME that a query selects, read in pages.
pub(crate) fn paged(site: &ApiVenue, query: &str, limit: usize) -> Vec<Value> {
    let (mut trades, mut after) = (Vec::new(), "0".to_owned());
    loop {
        let path = format!("/v1/marketdata/trades?symbol=ACME&limit={limit}&after={after}{query}");
        let page = site.anybody().get(&path);
        let page = page.json.as_array().unwrap_or_else(|| panic!("{page:?}"));
        trades.extend_from_slice(page);
        if page.len() < limit {
            return trades;
        }
        page[limit - 1]["id"].as_str().unwrap().clone_into(&mut after);
    }
}

#[test]
fn every_trade_of_a_sweep_can_be_read_and_those_that_are_gone_are_told() {
    let mut site = ApiVenue::new();
    let mut iceberg = order("SELL", "100", "25.00");
    iceberg["displayQuantity"] = json!("1");
    for _ in 0..25 {
        site.enter(&iceberg);
    }
    let fills = site.trader.post("/v1/order", &order("BUY", "2500", "25.00")).json["fills"].take();
    let ids = |rows: &[Value], name| rows.iter().map(|row| row[name].clone()).collect::<Vec<_>>();
    let all = ids(fills.as_array().unwrap(), "executionId");
    assert_eq!((all.len(), ids(&paged(&site, "", 1_000), "id")), (2_500, all.clone()));
    let time = fills[0]["time"].as_u64().unwrap();
    let within = |start, end| paged(&site, &format!("&startTime={start}&endTime={end}"), 999).len();
    assert_eq!(
        [within(time, time + 1), within(0, time), within(time + 1, time + 9)],
        [2_500, 0, 0]
    );
    let get = |site: &ApiVenue, query: &str| {
        site.anybody().get(&format!("/v1/marketdata/trades?symbol=ACME&{query}"))
    };
    assert_eq!(ids(get(&site, "limit=2").json.as_array().unwrap(), "id"), all[2_498..]);
    assert_eq!(get(&site, "endTime=1").problem(), (400, "INVALID_PARAMETER"));

    site.next_day(|_| ());
    site.trades_at("25.10");
    let after = |place: usize| format!("after={}", all[place].as_str().unwrap());
    assert_eq!(get(&site, &after(2_499)).json[0]["price"], "25.10");
    for _ in 0..2 {
        for gone in [after(2_498), format!("startTime={time}")] {
            assert_eq!(get(&site, &gone).problem(), (404, "NO_HISTORY_HERE"), "{gone}");
        }
        assert_eq!(paged(&site, "", 10).len(), 1);
        site.restart_api();
    }
}

#[test]
fn changes_are_measured_from_the_last_close_also_after_a_restart_and_a_split() {
    let mut site = ApiVenue::new();
    let must_be = |site: &mut ApiVenue, previous: &str| {
        for _ in 0..2 {
            let all = site.anybody().get("/v1/marketdata/tickers").json["tickers"].take();
            let told = [0, 1].map(|place| fields(&all[place], "symbol previous"));
            assert_eq!(told, [json!(["ACME", previous]), json!(["GLOBX", "112.50"])]);
            site.restart_api();
        }
    };
    site.trades_at("27.00");
    must_be(&mut site, "25.00");
    site.next_day(|_| ());
    must_be(&mut site, "27.00");
    // A day without trades.
    site.next_day(|_| ());
    must_be(&mut site, "27.00");
    site.trades_at("28.00");
    let date = site.anybody().get("/v1/status").json["date"].take();
    let split = ["split", "ACME", "2:1", "--late", "--date", date.as_str().unwrap()];
    site.next_day(|venue| venue.operate(&split));
    must_be(&mut site, "14.00");
    let day = |site: &ApiVenue| {
        let all = site.anybody().get("/v1/marketdata/tickers").json["tickers"].take();
        fields(&all[0], "last high")
    };
    assert_eq!(day(&site), json!([null, null]));
    site.trades_at("14.50");
    assert_eq!(day(&site), json!(["14.50", "14.50"]));
    site.next_day(|_| ());
    must_be(&mut site, "14.50");
    assert_eq!(day(&site), json!(["14.50", "14.50"]), "the date's earlier session counts");
}
