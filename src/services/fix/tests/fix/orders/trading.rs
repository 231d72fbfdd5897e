//! Orders from a broker to the exchange and back.

use std::assert_matches;

use rialto_harness::fix::now;

use crate::Broker;
use crate::site::FixVenue;

/// Has BETA offer 60 ACME at 25.00 over OUCH, with this order number.
pub(crate) fn beta_offers(site: &FixVenue, number: u32) {
    let mut beta = site.venue.broker("BETA01");
    beta.next_ref = number;
    beta.sells(60, "ACME", "25.00");
    beta.hears();
}

fn trade(site: &FixVenue, mut broker: Broker, round: u32) {
    // The account is the same in each round, and takes an id once.
    let ids = ["one", "two", "three", "four", "five"].map(|id| format!("{id}-{round}"));
    let [one, two, three, four, five] = ids.each_ref().map(String::as_str);
    let report = [35, 150, 39, 11, 41, 38, 151, 14, 6];
    broker.enter(one, "1", "100", "24.00");
    let accepted = broker.receive();
    assert_eq!(accepted.all(report), ["8", "0", "0", one, "", "100", "100", "0", "0"]);
    assert_eq!(accepted.all([55, 54, 40, 44, 59, 1]), ["ACME", "1", "2", "24.00", "0", "1001"]);
    // The order is numbered by the event that accepted it, which this reports.
    assert_eq!(accepted.get(37), accepted.get(17));

    let about = |id, original| [(11, id), (41, original), (55, "ACME"), (54, "1")];
    let now = now();
    let terms = [(60, &now[..]), (38, "80"), (40, "2"), (44, "24.10")];
    broker.send("G", &[&about(two, one)[..], &terms].concat());
    let replaced = broker.receive();
    assert_eq!(replaced.all(report), ["8", "5", "0", two, one, "80", "80", "0", "0"]);
    broker.send("F", &[&about(three, two)[..], &terms[..1]].concat());
    let canceled = broker.receive();
    assert_eq!(canceled.all(report), ["8", "4", "4", three, two, "80", "0", "0", "0"]);
    broker.send("F", &[&about(four, two)[..], &terms[..1]].concat());
    let late = broker.receive();
    assert_eq!(late.all([35, 11, 41, 434, 102, 39]), ["9", four, two, "1", "0", "4"]);

    beta_offers(site, round);
    broker.order(five, &[(54, "1"), (38, "100"), (40, "2"), (44, "25.10"), (59, "3")]);
    assert_eq!(broker.receive().all([150, 11]), ["0", five]);
    let traded = broker.receive();
    assert_eq!(traded.all(report), ["8", "F", "1", five, "", "100", "40", "60", "25.00"]);
    assert_eq!(traded.all([32, 31, 851]), ["60", "25.00", "2"]);
    let rest = broker.receive();
    assert_eq!(rest.all(report), ["8", "4", "4", five, "", "100", "0", "60", "25.00"]);
    assert_eq!(rest.get(58), "there was no more to trade with at once");

    broker.send("H", &[(11, five), (55, "ACME"), (54, "1"), (790, "how")]);
    assert_eq!(broker.receive().all([150, 39, 11, 790, 14]), ["I", "4", five, "how", "60"]);
    broker.send("5", &[]);
    assert_eq!(broker.receive().get(35), "5");
}

#[test]
fn orders_are_entered_replaced_canceled_and_filled_in_both_versions() {
    for settings in ["", "fix.spin = true"] {
        let site = FixVenue::with(settings);
        trade(&site, site.alfa(), 1);
        trade(&site, site.alfa50(), 2);
    }
}

#[test]
fn a_market_order_beside_an_offer_beyond_its_collar_is_told_of_the_collar() {
    let site = FixVenue::new();
    site.venue.broker("BETA01").offers(500, "ACME", "28.00");
    let mut broker = site.alfa();
    assert_eq!(broker.ask("D 11=far 54=1 38=10 40=1").get(150), "0");
    let end = ["4", "the price would have been outside the collar"];
    assert_eq!(broker.receive().all([39, 58]), end);
}

#[test]
fn what_is_refused_has_its_reason() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    let limit = |price| vec![(54, "1"), (38, "100"), (40, "2"), (44, price)];
    for (terms, reason, words) in [
        (limit("24.001"), "99", "tick size"),
        (limit("24.00001"), "99", "decimal"),
        ([limit("24.00"), vec![(59, "5")]].concat(), "11", "TimeInForce(59)"),
        ([limit("24.00"), vec![(99, "23.00")]].concat(), "11", "StopPx(99)"),
        ([limit("24.00"), vec![(1, "2001")]].concat(), "15", "not approved"),
        (vec![(54, "1"), (38, "100"), (40, "1"), (44, "24")], "99", "market order"),
        (vec![(54, "1"), (38, "0"), (40, "2"), (44, "24.00")], "13", "999999"),
        (vec![(54, "5"), (38, "1"), (40, "2"), (44, "24.00")], "99", "short"),
    ] {
        broker.order("x", &terms);
        let rejected = broker.receive();
        assert_eq!(rejected.all([35, 150, 39, 11, 103]), ["8", "8", "8", "x", reason]);
        assert!(rejected.get(58).contains(words), "{rejected:?}");
    }
    broker.enter("x", "1", "100", "24.00");
    assert_eq!(broker.receive().all([150, 11]), ["0", "x"]);
    broker.enter("x", "1", "100", "24.00");
    assert_eq!(broker.receive().all([150, 11, 103]), ["8", "x", "6"]);
    // An invalid replace leaves the order as it is.
    let now = now();
    let ids = [(11, "y"), (41, "x"), (55, "ACME"), (54, "1"), (60, &now[..])];
    broker.send("G", &[&ids[..], &[(38, "100"), (40, "2"), (44, "24.001")]].concat());
    assert_eq!(broker.receive().all([35, 434, 39]), ["9", "2", "0"]);
    // So does one that only the exchange can judge.
    let ids = [(11, "z"), (41, "x"), (55, "ACME"), (54, "1"), (60, &now[..])];
    broker.send("G", &[&ids[..], &[(38, "900000"), (40, "2"), (44, "24.00")]].concat());
    assert_eq!(broker.receive().all([35, 11, 41, 434, 39]), ["9", "z", "x", "2", "0"]);
    broker.send("H", &[(11, "x"), (55, "ACME"), (54, "1")]);
    assert_eq!(broker.receive().all([150, 39, 151]), ["I", "0", "100"]);
    broker.send("N", &[(66, "list"), (429, "1"), (82, "1"), (431, "3"), (83, "1"), (68, "0")]);
    let unsupported = broker.receive();
    assert_matches!(unsupported.get(35), "3" | "j", "{unsupported:?}");
}

#[test]
fn all_orders_are_canceled_at_once_and_the_firm_s_copies_tell_of_it() {
    let site = FixVenue::new();
    let mut copies = site.copies();
    let mut broker = site.alfa();
    for id in ["a", "b", "c"] {
        broker.enter(id, "1", "100", "24.00");
        assert_eq!(broker.receive().all([150, 11]), ["0", id]);
        let copy = copies.receive();
        assert_eq!(copy.all([150, 11, 797, 448]), ["0", id, "Y", "ALFA01"]);
    }
    broker.send("q", &[(11, "all"), (530, "7"), (60, &now())]);
    let answer = broker.receive();
    assert_eq!(answer.all([35, 11, 530, 531, 533]), ["r", "all", "7", "7", "3"]);
    for id in ["a", "b", "c"] {
        assert_eq!(broker.receive().all([150, 39, 11]), ["4", "4", id]);
        assert_eq!(copies.receive().all([150, 39, 11]), ["4", "4", id]);
    }
    copies.enter("d", "1", "1", "24.00");
    assert!(copies.receive().get(58).contains("drop copies"));
}
