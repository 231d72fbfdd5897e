//! An order with an id of its client is entered once, whatever breaks in between.

use std::{iter, thread};

use rialto_config::venue::Endpoint;
use rialto_harness::{eventually, wait_for, websocket};
use serde_json::{Value, json};

use crate::site::{ApiVenue, plan};
use crate::trading::order;
use crate::venue::await_trading;

fn named(id: &str, price: &str) -> Value {
    let mut order = order("BUY", "10", price);
    order["clientOrderId"] = json!(id);
    order
}

#[test]
fn an_order_that_is_sent_again_is_the_first_one_also_when_the_server_was_killed() {
    let mut site = ApiVenue::new();
    let first = site.trader.post("/v1/order", &named("first", "24.00"));
    assert_eq!((first.status, &first.json["clientOrderId"]), (201, &json!("first")), "{first:?}");
    let again = site.trader.post("/v1/order", &named("first", "24.00"));
    assert_eq!((again.status, &again.json["orderId"]), (200, &first.json["orderId"]));
    let other = site.trader.post("/v1/order", &named("first", "24.01"));
    assert_eq!(other.problem(), (409, "DUPLICATE_CLIENT_ORDER_ID"));
    site.restart_api();
    let again = site.trader.post("/v1/order", &named("first", "24.00"));
    assert_eq!((again.status, &again.json["orderId"]), (200, &first.json["orderId"]));
    let canceled = site.trader.send("DELETE", "/v1/order/client:first", "");
    assert_eq!((canceled.status, &canceled.json["orderId"]), (200, &first.json["orderId"]));
    let again = site.trader.post("/v1/order", &named("first", "24.00"));
    assert_eq!((again.status, &again.json["status"]), (200, &json!("CANCELED")));
    assert_eq!(site.reader.get("/v1/orders").json["orders"].as_array().unwrap().len(), 1);
    for id in ["", "no spaces", &"x".repeat(37)] {
        let answer = site.trader.post("/v1/order", &named(id, "24.00"));
        assert_eq!(answer.problem(), (400, "INVALID_CLIENT_ORDER_ID"), "{id}");
    }
}

#[test]
fn of_many_that_come_at_once_one_is_entered() {
    let site = ApiVenue::new();
    let answers: Vec<_> = thread::scope(|scope| {
        let send = |place: usize| {
            let caller = site.trader.clone();
            move || caller.post("/v1/order", &spaced(place))
        };
        let requests: Vec<_> = (0..8).map(|place| scope.spawn(send(place))).collect();
        requests.into_iter().map(|answer| answer.join().unwrap()).collect()
    });
    let ids: Vec<_> = answers.iter().map(|answer| &answer.json["orderId"]).collect();
    assert!(ids.iter().all(|id| *id == ids[0] && id.is_string()), "{answers:?}");
    assert_eq!(answers.iter().filter(|answer| answer.status == 201).count(), 1);
    assert_eq!(site.reader.get("/v1/orders").json["orders"].as_array().unwrap().len(), 1);
}

#[test]
fn orders_that_are_sent_again_after_a_failover_are_entered_once() {
    let mut site = ApiVenue::start(&plan(3).settings("cluster.election_ms = 2000"));
    let (leader, follower) = (leader(&site), site.venue.followers()[0]);
    await_trading(&site.venue, follower);
    site.trader.address = site.venue.address(follower, Endpoint::Api);
    site.reader.address = site.trader.address;
    let trader = site.trader.clone();
    // Sends an order until the exchange has taken it, however often that is.
    let enter = |place: usize| {
        let caller = trader.clone();
        move || {
            let order = named(&format!("order-{place}"), "24.00");
            wait_for("the order is taken", || {
                let answer = caller.post("/v1/order", &order);
                match answer.status {
                    200 | 201 => Some(answer.json["orderId"].clone()),
                    503 | 504 => None,
                    // Signed before the takeover, and not executed.
                    401 if answer.problem().1 == "TIMESTAMP_OUT_OF_WINDOW" => None,
                    _ => panic!("{answer:?}"),
                }
            })
        }
    };
    let first: Vec<_> = (0..20).map(|place| enter(place)()).collect();
    let under_way: Vec<_> = (20..40).map(|place| thread::spawn(enter(place))).collect();
    site.venue.kill(leader);
    let mut ids: Vec<_> = under_way.into_iter().map(|order| order.join().unwrap()).collect();
    let again: Vec<_> = (0..20).map(|place| enter(place)()).collect();
    assert_eq!(again, first);
    ids.extend(first);
    ids.sort_by_key(Value::to_string);
    let listed = site.reader.get("/v1/orders").json["orders"].clone();
    let mut listed: Vec<_> =
        listed.as_array().unwrap().iter().map(|order| order["orderId"].clone()).collect();
    listed.sort_by_key(Value::to_string);
    assert_eq!(listed, ids);
}

#[test]
fn beside_a_lost_leader_cancels_reach_the_new_one() {
    let mut site = ApiVenue::separate(&plan(3).only(&[]).settings("cluster.election_ms = 2000"));
    let first = site.enter(&order("BUY", "1", "24.00"));
    // More than a cancel-all has under way at once.
    for place in 0..260 {
        site.enter(&named(&format!("order-{place}"), "23.99"));
    }
    site.venue.kill(1);
    eventually("it logs in", || site.log().contains("carries only cancels"));
    assert_eq!(site.trader.post("/v1/order", &order("BUY", "1", "24.00")).status, 503);
    for path in [&first, "/v1/orders"] {
        assert_eq!(site.trader.send("DELETE", path, "").problem(), (504, "ORDER_STATUS_UNKNOWN"));
    }
    site.serve(2, site.venue.public(Endpoint::OrderEntry));
    let orders = site.reader.get("/v1/orders?limit=1000").json["orders"].take();
    let orders = orders.as_array().unwrap();
    assert_eq!(orders.iter().filter(|order| order["cancelReason"] == "USER").count(), 261);
}

/// The number of the node that leads.
fn leader(site: &ApiVenue) -> u32 {
    let mut socket = websocket::open(&site.anybody());
    websocket::ask(&mut socket, &json!({ "op": "subscribe", "channel": "stats" }));
    let leader = iter::repeat_with(|| websocket::hear(&mut socket)).find_map(|stats| {
        let nodes = stats["cluster"]["nodes"].as_array()?;
        let leader = nodes.iter().find(|node| node["role"] == "leader")?;
        leader["host"].as_u64()
    });
    u32::try_from(leader.unwrap()).unwrap()
}

/// The same order in other words, so that each request has a signature of its own.
fn spaced(place: usize) -> Value {
    let mut order = named("crowd", "24.00");
    order["price"] = json!(format!("24.{}", "0".repeat(place + 1)));
    order
}
