//! The engine decides requests that follow each other without a wait, and each gets one answer.

use rialto_harness::eventually;
use rialto_harness::fix::{Message, buy, cancel, replace, status};

use crate::log::facts;
use crate::orders::trading::beta_offers;
use crate::site::FixVenue;

/// `MsgType`, `ExecType`, `OrdStatus` and `CxlRejReason` of each answer.
fn outcomes<const N: usize>(answers: &[Message; N]) -> [String; N] {
    answers
        .each_ref()
        .map(|answer| answer.all([35, 150, 39, 102]).join(" ").replace("  ", " "))
        .map(|outcome| outcome.trim().to_owned())
}

#[test]
fn a_cancel_replace_or_status_request_may_follow_its_order_at_once() {
    let site = FixVenue::new();
    for (mut broker, round) in [(site.alfa(), 1), (site.alfa50(), 2)] {
        let [first, second, last, stop, again, late] =
            ["a", "b", "c", "x", "y", "z"].map(|id| format!("{id}{round}"));
        let answers = broker.answers([
            buy(&first, 100, "24"),
            replace(&second, &first, 90, "24.01"),
            replace(&last, &second, 80, "24.02"),
            cancel(&stop, &last),
            cancel(&again, &last),
            replace(&late, &last, 70, "24.03"),
            status(&first),
        ]);
        let expected = ["8 0 0", "8 5 0", "8 5 0", "8 4 4", "9 4 0", "9 4 0", "8 I 4"];
        assert_eq!(outcomes(&answers), expected);
        assert_eq!(answers[3].all([41, 38, 44]), [&last, "80", "24.02"]);
        // The status of a replaced order is that of its last replacement.
        assert_eq!(answers[6].all([11, 41, 37]), [&last, &first, answers[2].get(37)]);
    }
}

#[test]
fn requests_behind_an_order_that_does_not_rest_are_told_its_fate() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    let answers = broker.answers([
        buy("large", 900_000, "24"),
        replace("b", "large", 10, "24"),
        cancel("c", "b"),
        status("large"),
        buy("dead", 1, "24") + " 59=3",
        cancel("d", "dead"),
    ]);
    assert_eq!(outcomes(&answers), ["8 8 8", "9 8 1", "9 8 1", "8 I 8", "8 4 4", "9 4 0"]);

    beta_offers(&site, 1);
    broker.together(&[buy("fills", 60, "25"), cancel("e", "fills")]);
    let reports = [(); 3].map(|()| broker.receive());
    assert_eq!(outcomes(&reports), ["8 0 0", "8 F 2", "9 2 0"]);
}

#[test]
fn a_cancel_finds_its_order_whatever_became_of_the_replaces_before_it() {
    let site = FixVenue::new();
    let (mut broker, mut other) = (site.alfa(), site.alfa50());
    assert_eq!(other.ask(buy("taken", 1, "24")).get(39), "0");
    // The replace is carried out; rejected by the gateway; rejected by the exchange, because
    // another port of the account has used its id.
    for (order, change, price, named, outcome, last) in [
        ("a", "a2", "24.01", "a", "8 5 0", "a2"),
        ("b", "b2", "24.001", "b2", "9 0 2", "b"),
        ("c", "taken", "24.01", "taken", "9 0 6", "c"),
    ] {
        assert_eq!(broker.ask(buy(order, 100, "24")).get(39), "0");
        let answers = broker.answers([replace(change, order, 100, price), cancel("stop", named)]);
        assert_eq!(outcomes(&answers), [outcome, "8 4 4"], "{answers:?}");
        assert_eq!(answers[1].get(41), last);
    }
    // Of two replaces of one order the second is too late, and the order lives.
    let answers = broker.answers([
        buy("d", 100, "24"),
        replace("d2", "d", 100, "24.01"),
        replace("d3", "d", 100, "24.02"),
    ]);
    assert_eq!(outcomes(&answers), ["8 0 0", "8 5 0", "9 0 0"]);
    // A replace behind a mass cancel is too late; it has not canceled anything.
    broker.together(&["q 11=all 530=7".to_owned(), replace("d4", "d2", 100, "24.03")]);
    let [all, canceled, late] = [(); 3].map(|()| broker.receive());
    assert_eq!((all.get(533), canceled.all([150, 11])), ("1", ["4", "d2"]));
    assert_eq!(late.all([35, 11, 102]), ["9", "d4", "0"]);
}

#[test]
fn a_duplicate_id_is_rejected_with_the_state_of_its_order() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    beta_offers(&site, 1);
    broker.together(&[buy("twice", 100, "25"), buy("twice", 7, "24")]);
    let [new, fill, duplicate] = [(); 3].map(|()| broker.receive());
    assert_eq!(fill.get(150), "F");
    let values = duplicate.all([150, 103, 11, 37, 39, 38, 14, 151]);
    assert_eq!(values, ["8", "6", "twice", new.get(37), "1", "100", "60", "40"]);
}

#[test]
fn a_second_cancel_of_an_auction_order_is_told_that_the_first_is_pending() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    assert_eq!(broker.ask(buy("close", 100, "25") + " 59=7").get(39), "0");
    site.venue.operate(&["phase", "closing-auction", "--symbol", "ACME"]);
    let answers = broker.answers([cancel("x", "close"), cancel("y", "close"), status("close")]);
    assert_eq!(outcomes(&answers), ["8 6 6", "9 6 3", "8 I 6"]);
}

#[test]
fn a_rejected_request_stays_rejected_when_it_is_resent_after_a_restart() {
    let mut site = FixVenue::new();
    let mut broker = site.alfa();
    site.venue.operate(&["halt", "--symbol", "ACME", "--reason", "T1"]);
    assert_eq!(broker.ask(buy("halted", 1, "24")).all([150, 103]), ["8", "2"]);
    site.venue.operate(&["phase", "continuous", "--symbol", "ACME"]);
    site.restart_gateway();
    let mut broker = broker.come_back(site.address, &site.secret("ALFA01"));
    for flag in [" 43=Y", " 97=Y"] {
        let again = broker.ask(buy("halted", 1, "24") + flag);
        assert_eq!(again.all([150, 11, 97]), ["8", "halted", "Y"]);
    }
    assert_eq!(facts(&site.events(), 1), []);
    // A new order may use the id.
    assert_eq!(broker.ask(buy("halted", 1, "24")).get(150), "0");
}

#[test]
fn while_the_log_stands_still_cancels_are_forwarded_and_orders_rejected() {
    rialto_harness::keep_users_deadlines();
    let mut site = FixVenue::beside_cluster(2);
    let mut broker = site.alfa();
    assert_eq!(broker.ask(buy("rests", 1, "24")).get(39), "0");
    site.venue.node(2).suspend();
    broker.together(&[buy("blind", 1, "24")]);
    eventually("the gateway notices", || site.log().contains("orders and replaces are rejected"));

    assert_eq!(broker.ask(buy("new", 1, "24")).all([150, 11]), ["8", "new"]);
    assert_eq!(broker.ask(replace("change", "rests", 2, "24")).all([35, 11]), ["9", "change"]);
    assert_eq!(broker.ask(status("rests")).all([35, 380]), ["j", "4"]);
    broker.together(&[cancel("x", "blind"), cancel("y", "change")]);
    let events = site.venue.logs(1).join("events");
    let kinds = || facts(&events, 1).iter().map(|fact| fact.kind).collect::<String>();
    eventually("the leader cancels both orders", || kinds() == "0044");

    site.venue.signal(2, "CONT");
    for expected in [["0", "blind", ""], ["4", "x", "blind"], ["4", "y", "rests"]] {
        assert_eq!(broker.receive().all([150, 11, 41]), expected);
    }
}

#[test]
fn beside_a_lost_leader_cancels_reach_the_new_one() {
    let mut site = FixVenue::beside_cluster(1);
    let mut broker = site.alfa();
    for id in ["first", "second"] {
        assert_eq!(broker.ask(buy(id, 1, "24")).get(39), "0");
    }
    site.venue.kill(1);
    let events = site.venue.logs(2).join("events");
    let kinds = || facts(&events, 1).iter().map(|fact| fact.kind).collect::<String>();
    broker.together(&[cancel("x", "first")]);
    eventually("the cancel that waited arrives", || kinds() == "004");
    broker.together(&[buy("new", 1, "24"), cancel("y", "second")]);
    eventually("the next arrives, and no order", || kinds() == "0044");
}
