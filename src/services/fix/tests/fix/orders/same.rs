//! The same seeded requests over OUCH, each version of FIX and REST, for several days.

use std::collections::BTreeMap;
use std::iter::repeat_with;

use rialto::types::{Conditions, Price, Quantity, Side, UserRefNum};
use rialto::wire::ouch::{Options, Outbound, Replace, first_reference};
use rialto_config::venue::{Endpoint, Program};
use rialto_harness::fix::{buy, cancel, replace};
use rialto_harness::{Broker as Ouch, Caller, Venue, VenuePlan, immediate, order, price, wait_for};
use serde_json::json;

use crate::Broker;

const PRICES: [&str; 3] = ["24.99", "25.00", "25.01"];
const STOP: &str = PRICES[2];

#[derive(Clone, Copy, Debug)]
struct Bid {
    step: u32,
    shares: u32,
    at: &'static str,
    has_stop: bool,
    stays: bool,
}

/// An order as the exchange has accepted it.
type Entered = (Bid, u64);

enum Way {
    /// With the present number of each first reference.
    Ouch(Box<Ouch>, BTreeMap<u64, u32>),
    Fix(Broker),
    Rest(Caller),
}

/// Reads all that is due, and returns reference and open shares of the last order in it.
fn drain(ouch: &mut Ouch, numbers: &mut BTreeMap<u64, u32>) -> Option<(u64, u32)> {
    let (end, mut last) = (ouch.buys(1, "NOSUCH", "1.00"), None);
    loop {
        let (number, reference, open) = match Outbound::parse(&ouch.hears_bytes()).unwrap() {
            Outbound::Rejected(m, _) if m.user_ref_num == end => return last,
            Outbound::Accepted(m, _) => (m.user_ref_num, m.order_ref.get(), m.quantity),
            Outbound::Replaced(m, more) => (
                m.user_ref_num,
                first_reference(more).map_or(m.order_ref.get(), |it| it.0),
                m.quantity,
            ),
            _ => continue,
        };
        numbers.insert(reference, number.get());
        last = (number == end - 1).then_some((reference, open.get()));
    }
}

impl Way {
    /// Logs in, and waits until the day takes orders.
    fn open(venue: &Venue, name: &'static str) -> Self {
        let mut way = match name {
            "OUCH" => {
                let to = venue.public(Endpoint::OrderEntry);
                let client = wait_for("it logs in", || venue.log_in(to, "ALFA01", 1).ok());
                Self::Ouch(
                    Box::new(Ouch { client: client.into(), next_ref: 1_000 }),
                    BTreeMap::new(),
                )
            }
            "REST" => {
                let caller = venue.caller(&["--account=1001", "--scope=trade"]).unwrap();
                caller.await_trading().unwrap();
                Self::Rest(caller)
            }
            _ => {
                let version = if name == "FIX.5.0SP2" { "FIXT.1.1" } else { name };

                Self::Fix(Broker::log_on_soon(
                    venue.public(Endpoint::Fix),
                    version,
                    "ALFA01",
                    &venue.secret("ALFA01"),
                ))
            }
        };
        way.await_day();
        way
    }

    fn await_day(&mut self) {
        let probe = Bid { step: 0, shares: 1, at: "24.00", has_stop: false, stays: false };
        wait_for("an order is accepted", || self.enter(probe, None));
    }

    /// Enters or replaces an order. Returns its reference and its open shares.
    fn enter(&mut self, bid: Bid, original: Option<Entered>) -> Option<(u64, u32)> {
        let Bid { step, shares, at, has_stop, stays } = bid;
        match self {
            Self::Ouch(ouch, numbers) => {
                let (number, none) = (UserRefNum(ouch.next_ref), Options::default());
                let time_in_force = if stays { Conditions::GOOD_TILL_CANCELED } else { b'0' };
                let conditions = Conditions {
                    stop: if has_stop { price(STOP) } else { Price(0) },
                    ..Conditions::NONE
                };
                if let Some((_, reference)) = original {
                    let replace = Replace::new(
                        UserRefNum(*numbers.get(&reference)?),
                        number,
                        Quantity(shares),
                        price(at),
                    );
                    ouch.client
                        .replace_with(&Replace { time_in_force, ..replace }, &none, conditions)
                        .unwrap();
                } else {
                    let mut enter = order(Side::Buy, shares, "ACME", at);
                    (enter.user_ref_num, enter.time_in_force) = (number.0.into(), time_in_force);
                    ouch.client.enter_with(&enter, &none, conditions).unwrap();
                }
                ouch.next_ref += 1;
                drain(ouch, numbers)
            }
            Self::Fix(broker) => {
                let id = step.to_string();
                let request = original.map_or_else(
                    || buy(&id, shares, at),
                    |(old, _)| replace(&id, &old.step.to_string(), shares, at),
                );
                let kind = if has_stop { format!("40=4 99={STOP}") } else { "40=2".to_owned() };
                broker.together(&[
                    request.replace("40=2", &format!("21=1 {kind} 59={}", u8::from(stays)))
                ]);
                let report = repeat_with(|| broker.receive())
                    .find(|it| it.get(11) == id && it.get(150) != "C")?;
                matches!(report.get(150), "0" | "5").then(|| (0, report.get(151).parse().unwrap()))
            }
            Self::Rest(caller) => {
                let mut body = json!({ "quantity": shares.to_string(), "price": at });
                let answer = if let Some((_, reference)) = original {
                    caller.put(&format!("/v1/order/{reference}"), &body)
                } else {
                    (body["symbol"], body["side"]) = (json!("ACME"), json!("BUY"));
                    body["timeInForce"] = json!(if stays { "GTC" } else { "DAY" });
                    if has_stop {
                        (body["type"], body["stopPrice"]) = (json!("STOP_LIMIT"), json!(STOP));
                    }
                    caller.post("/v1/order", &body)
                };
                let text = |name: &str| answer.json[name].as_str().unwrap();
                (answer.status < 300).then(|| {
                    (text("orderId").parse().unwrap(), text("remainingQuantity").parse().unwrap())
                })
            }
        }
    }

    fn cancel(&mut self, id: &str, (bid, reference): Entered) {
        match self {
            Self::Ouch(ouch, numbers) => {
                if let Some(number) = numbers.get(&reference) {
                    ouch.cancels(*number, 0);
                }
                drain(ouch, numbers);
            }
            Self::Fix(broker) => {
                broker.together(&[cancel(id, &bid.step.to_string())]);
                while broker.receive().get(11) != id {}
            }
            Self::Rest(caller) => {
                drop(caller.send("DELETE", &format!("/v1/order/{reference}"), ""));
            }
        }
    }
}

/// The fills of a sale, which show the queues that it has met.
fn sell(seller: &mut Ouch, shares: u32, at: &str) -> Vec<String> {
    seller.enters(immediate(order(Side::Sell, shares, "ACME", at)));
    let end = format!("rejected #{} 0x17", seller.buys(1, "NOSUCH", "1.00"));
    repeat_with(|| seller.hears()).take_while(|it| *it != end).collect()
}

fn venue_for(name: &str) -> Venue {
    let plan = VenuePlan::new(1)
        .market(rialto_harness::SMALL_MARKET.replace("ACME = 10000", "ACME = 900000"));
    Venue::start(&match name {
        "OUCH" => plan.only(&[]),
        "REST" => plan.only(&[Program::Api]).settings("api.rate = 0"),
        _ => plan.only(&[Program::Fix]).settings(&format!(
            "[[fix.session]]\ncomp_id = 'ALFA01'\nport = 'ALFA01'\nversion = '{name}'"
        )),
    })
}

fn story(name: &'static str, seed: u64) -> Vec<String> {
    let mut random = rialto_harness::Rng::new(seed);
    let mut below = |bound| random.index(bound);
    let venue = venue_for(name);
    let (mut way, mut seller) = (Way::open(&venue, name), venue.broker("BETA01"));
    let (mut told, mut orders) = (Vec::new(), Vec::<Entered>::new());
    for step in 1..240 {
        if step % 60 == 0 {
            venue.next_day();
            if name == "OUCH" {
                way = Way::open(&venue, name);
            } else {
                way.await_day();
            }
            seller = venue.broker("BETA01");
        }
        // Small sales never fill as many shares of an order as a replace asks for.
        let shares = u32::try_from(200 + below(100)).unwrap();
        let new = Bid {
            step,
            shares,
            at: PRICES[below(3)],
            has_stop: below(4) == 0,
            stays: below(3) > 0,
        };
        let kind = if orders.len() < 5 { 9 } else { below(12) };
        let original = (kind < 4).then(|| orders.swap_remove(below(orders.len())));
        match (kind, original) {
            (_, Some(old)) if kind == 0 || old.0.has_stop => way.cancel(&step.to_string(), old),
            (4 | 5, _) => told.extend(sell(&mut seller, shares % 5 + 1, PRICES[0])),
            (6, _) => told.extend(sell(&mut seller, 50_000, STOP)),
            _ => {
                let bid = original.map_or(new, |(old, _)| Bid {
                    step,
                    shares,
                    at: if kind == 1 { new.at } else { old.at },
                    ..old
                });
                let answer = way.enter(bid, original);
                orders.extend(answer.map(|(reference, _)| (bid, reference)));
                told.push(format!("{bid:?} of kind {kind}: {:?}", answer.map(|(_, open)| open)));
            }
        }
    }
    [told, sell(&mut seller, 50_000, PRICES[0])].concat()
}

#[test]
fn every_protocol_gives_the_same_books_places_and_quantities() {
    const SEED: u64 = 52;
    let expected = story("OUCH", SEED);
    assert!(expected.iter().filter(|line| line.starts_with("executed")).count() > 50);
    for name in ["FIX.4.4", "REST", "FIX.4.2", "FIX.5.0SP2"] {
        let told = story(name, SEED);
        assert_eq!(told.iter().zip(&expected).find(|(is, was)| is != was), None, "{name}");
        assert_eq!(told.len(), expected.len(), "{name}");
    }
}

#[test]
fn a_cancel_under_a_replaced_name_of_earlier_sessions_finds_the_carried_order() {
    for name in ["FIX.4.4", "REST"] {
        let venue = venue_for(name);
        let mut way = Way::open(&venue, name);
        let bid = Bid { step: 1, shares: 100, at: PRICES[0], has_stop: false, stays: true };
        let (first, _) = way.enter(bid, None).unwrap();
        let (second, _) =
            way.enter(Bid { step: 2, at: PRICES[1], ..bid }, Some((bid, first))).unwrap();
        for _ in 0..2 {
            venue.next_day();
            way.await_day();
        }
        if let Way::Rest(caller) = &way {
            let answer = caller.send("DELETE", &format!("/v1/order/{first}"), "").text();
            assert!(answer.contains(&format!("REPLACED by order {second}")), "{answer}");
        }
        way.cancel("3", (bid, second));
        let told = sell(&mut venue.broker("BETA01"), 100, PRICES[0]);
        assert!(!told.iter().any(|it| it.starts_with("executed")), "{name}: {told:?}");
    }
}

#[test]
fn a_triggered_stop_market_order_stays_one_and_its_end_in_the_night_is_told() {
    let venue = venue_for("REST");
    let Way::Rest(caller) = Way::open(&venue, "REST") else { unreachable!() };
    let stop = json!({
        "symbol": "ACME", "side": "SELL", "quantity": "100", "type": "STOP", "stopPrice": "24.00",
        "timeInForce": "GTC",
    });
    let path =
        format!("/v1/order/{}", caller.post("/v1/order", &stop).json["orderId"].as_str().unwrap());
    sell(&mut venue.broker("BETA01"), 1, "24.00");
    wait_for("it is triggered", || (caller.get(&path).json["triggered"] == true).then_some(()));
    let smaller = caller.put(&path, &json!({ "quantity": "50", "stopPrice": "24.00" })).json;
    let seen = json!([
        smaller["type"],
        smaller["price"],
        smaller["triggered"],
        smaller["remainingQuantity"]
    ]);
    assert_eq!(seen, json!(["STOP", null, true, "50"]), "{smaller}");

    let mut orders = rialto_harness::websocket::subscribed(&caller, "orders");
    venue.operate(&["split", "ACME", "2:1", "--date", "2020-01-02", "--late"]);
    venue.next_day();
    loop {
        let message = rialto_harness::websocket::hear(&mut orders);
        let mut rows = message["orders"].as_array().into_iter().flatten();
        if rows.any(|it| it["orderId"] == smaller["orderId"] && it["status"] == "CANCELED") {
            break;
        }
    }
}

#[test]
fn reports_of_a_stop_order_have_its_limit_which_a_replace_may_repeat() {
    let venue = venue_for("FIX.4.4");
    let Way::Fix(mut broker) = Way::open(&venue, "FIX.4.4") else { unreachable!() };
    let new = buy("a", 10, "1").replace(" 44=1", "").replace("40=2", "40=3 99=26.00");
    let moved = replace("b", "a", 10, "28.60").replace("40=2", "40=3 99=27.00");
    for (request, right) in [(new, ["0", "3", "28.60"]), (moved, ["5", "3", "29.70"])] {
        broker.together(&[request]);
        let report = broker.receive();
        assert_eq!([150, 40, 44].map(|tag| report.get(tag)), right);
    }
}
