//! A market with a tick table, daily limits and names in Hangul.

use serde_json::{Value, json};

use crate::site::ApiVenue;

const KOREA: &str = include_str!("../../../../../hwconfig/market-kr.toml");

fn order(side: &str, price: &str) -> Value {
    json!({ "symbol": "990010", "side": side, "quantity": "1", "price": price })
}

#[test]
fn products_have_the_rules_that_orders_are_held_to_and_limits_follow_the_close() {
    let in_zone = |zone| KOREA.replace("Asia/Seoul", zone);
    let site = ApiVenue::of_market(&in_zone("Etc/GMT+12"));
    // The first syllable of the name.
    let product = || site.anybody().get("/v1/products?query=%EA%B0%80").json["products"][0].clone();
    let prices = || ["lowLimit", "referencePrice", "highLimit"].map(|key| product()[key].clone());
    assert_eq!(product()["displaySymbol"], "\u{ac00}\u{b098}\u{b2e4}\u{c804}\u{c790}");
    assert_eq!(product()["tickTable"][5], json!({ "from": "200000", "tickSize": "500" }));
    assert_eq!(prices(), ["139600", "199400", "259000"]);
    let resting = site.enter(&order("SELL", "200500"));
    for (price, code) in [("200100", "INVALID_PRICE"), ("259500", "PRICE_TOO_FAR")] {
        assert_eq!(site.trader.post("/v1/order", &order("BUY", price)).problem(), (422, code));
        assert_eq!(site.trader.put(&resting, &json!({ "price": price })).problem().1, code);
    }
    site.enter(&order("BUY", "200500"));
    // Limits belong to a date, and it is always a later one beyond the date line.
    site.next_day(|venue| venue.apply(&in_zone("Etc/GMT-14")));
    rialto_harness::eventually("the limits move", || prices() == ["140500", "200500", "260500"]);
}

#[test]
fn a_product_shows_its_halts_and_actions_and_short_sales_have_their_limit() {
    let site = ApiVenue::of_market(include_str!("../../../../../hwconfig/market-us.toml"));
    let sale = |shares| {
        json!({
            "symbol": "ACME", "side": "SELL", "quantity": shares, "price": "25", "short": true
        })
    };
    assert_eq!(site.trader.post("/v1/order", &sale("15001")).problem().0, 422);
    site.enter(&sale("15000"));
    assert_eq!(site.trader.get("/v1/account").json["firmLei"], "000000EXAMPLE0ALFA72");
    for line in ["dividend ACME 0.25 --date 2099-01-02", "halt --symbol ACME --reason T1", "halt"] {
        site.venue.operate(&line.split(' ').collect::<Vec<_>>());
    }
    let product =
        || site.anybody().get("/v1/products?query=XX00ACME0103").json["products"][0].clone();
    rialto_harness::eventually("it is halted", || {
        product()["haltCauses"] == json!(["INSTRUMENT", "MARKET"])
    });
    assert_eq!(product()["phaseReason"], "T1");
    let dividend = json!({ "type": "DIVIDEND", "date": "2099-01-02", "terms": "0.25" });
    assert_eq!(product()["corporateActions"], json!([dividend]));
}
