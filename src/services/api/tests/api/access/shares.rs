//! One account cannot use up what all accounts of the server share.

use rialto_harness::{Caller, SMALL_MARKET};
use serde_json::json;

use crate::site::{ApiVenue, plan};
use crate::trading::order;

/// Account 1002 belongs to ALFA too, which may have 12 open orders.
fn market(more: &str) -> String {
    let firm = SMALL_MARKET.replacen("open_orders_max = 0", "open_orders_max = 12", 1);
    format!(
        "{firm}\n[[account]]\nnumber = 1002\nfirm = \"ALFA\"\nstatus = \"approved\"\n\
         cash = {{ USD = \"1000.00\" }}\n{more}"
    )
}

/// Enters bids until one is refused. Returns how many were accepted, and the refusal's message.
fn fill_up(caller: &Caller, terms: impl Fn(usize) -> serde_json::Value) -> (usize, String) {
    let answers = (0..100).map(|number| (number, caller.post("/v1/order", &terms(number))));
    let (count, refused) = answers.into_iter().find(|(_, answer)| answer.status != 201).unwrap();
    assert_eq!(refused.problem(), (422, "NOT_ACCEPTED"));
    (count, refused.json["message"].as_str().unwrap().to_owned())
}

#[test]
fn an_account_has_a_quarter_of_its_firms_open_orders_once_another_can_trade() {
    let site = ApiVenue::of_market(&market(""));
    let bid = |_| order("BUY", "1", "24.00");
    // An account of another firm cannot trade through this server.
    site.customer("2001");
    assert_eq!(fill_up(&site.trader, bid).0, 12);
    assert_eq!(site.trader.send("DELETE", "/v1/orders", "").status, 200);

    let other = site.customer("1002");
    let (count, message) = fill_up(&site.trader, bid);
    assert_eq!((count, &*message), (3, "the account has reached its share of 3 open orders"));
    let path = &other.post("/v1/order", &bid(0)).headers["location"];
    assert_eq!(fill_up(&other, bid).0, 2);
    assert_eq!(other.put(path, &json!({ "price": "24.01" })).status, 200);

    let immediate = |number| {
        let mut order = bid(0);
        (order["timeInForce"], order["clientOrderId"]) = (json!("IOC"), json!(format!("{number}")));
        order
    };
    // Ids have no quota, and the server knows one that has left the firm's window of 96.
    let enter = |number| site.trader.post("/v1/order", &immediate(number)).status;
    assert!((0..400).all(|number| enter(number) == 201));
    assert_eq!(enter(0), 200);
    assert_eq!(other.post("/v1/order", &immediate(0)).status, 201);
}

#[test]
fn a_limit_of_the_market_file_takes_the_place_of_the_share() {
    let limit = "[[limit]]\naccount = 1001\nopen_orders_max = 7\n";
    let site = ApiVenue::of_market(&market(limit));
    let other = site.customer("1002");
    let bid = |_| order("BUY", "1", "24.00");
    assert_eq!((fill_up(&site.trader, bid).0, fill_up(&other, bid).0), (7, 3));
    site.next_day(|_| {});
    assert_eq!((fill_up(&site.trader, bid).0, fill_up(&other, bid).0), (7, 3));
}

#[test]
fn the_rate_of_an_account_is_shared_by_its_addresses_and_not_by_its_neighbours() {
    let flags = "api.arguments = ['--rate', '5', '--trusted-proxy', '127.0.0.1']";
    let site = ApiVenue::start(&plan(1).market(market("")).settings(flags));
    let other = site.customer("1002");
    let from = |caller: &Caller, host: u8| {
        let headers = vec![("X-Forwarded-For", format!("127.0.1.{host}"))];
        Caller { headers, ..caller.clone() }.get("/v1/account").status
    };
    let (id, _) = other.key.clone().unwrap();
    let forger = Caller::new(site.address, Some((id, "wrong".to_owned())));
    assert!((0..1_000).any(|_| from(&forger, 1) == 429));
    assert!((1..=250).any(|host| from(&site.reader, host) == 429));
    assert_eq!(from(&other, 1), 200);
}
