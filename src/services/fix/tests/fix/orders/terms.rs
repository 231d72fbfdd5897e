//! An order means over FIX what the standard says, and so do its reports.

use std::path::Path;

use rialto::agent::real_time;
use rialto::event_store::Reader;
use rialto::types::Nanos;
use rialto::types::event::{Event, Replaced};
use rialto_harness::fix::{buy, cancel, now, replace, status, time};

use crate::orders::trading::beta_offers;
use crate::site::FixVenue;

fn last_replace(events: &Path) -> Replaced {
    let (mut reader, mut last) = (Reader::open(events).unwrap(), None);
    while let Some(frame) = reader.next_frame().unwrap() {
        for record in frame.records() {
            if let Ok(Event::Replaced(replaced)) = Event::parse(record.unwrap().lines) {
                last = Some(*replaced);
            }
        }
    }
    last.unwrap()
}

#[test]
fn fill_or_kill_never_fills_in_part_and_a_plain_market_order_trades() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    beta_offers(&site, 1);
    let killed = broker.ask(buy("all", 100, "25") + " 59=4 110=10");
    assert_eq!(killed.all([39, 14, 59]), ["4", "0", "4"]);
    for order in ["D 11=plain 54=1 38=10 40=1", "D 11=day 54=1 38=10 40=1 59=0"] {
        assert_eq!(broker.ask(order).get(150), "0");
        assert_eq!(broker.receive().all([150, 39, 31]), ["F", "2", "25.00"]);
    }
}

#[test]
fn a_market_order_may_have_the_price_0_but_a_limit_order_may_not() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    beta_offers(&site, 1);
    for order in ["D 11=whole 54=1 38=10 40=1 44=0", "D 11=places 54=1 38=10 40=1 44=0.000000"] {
        assert_eq!(broker.ask(order).all([150, 40, 44]), ["0", "1", ""]);
        assert_eq!(broker.receive().all([150, 39, 31]), ["F", "2", "25.00"]);
    }
    assert_eq!(broker.ask("D 11=stop 54=1 38=10 40=3 44=0 99=25.50").all([150, 40]), ["0", "3"]);
    for terms in ["40=1 44=0.01", "40=1 44=25", "40=2 44=0", "40=4 44=0 99=25.50"] {
        let reject = broker.ask(format!("D 11=wrong 54=1 38=10 {terms}"));
        assert!(reject.get(150) == "8" && reject.get(58).contains("Price(44)"), "{reject:?}");
    }
}

#[test]
fn a_replace_keeps_the_terms_that_it_does_not_name() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    let expires = time(Nanos(real_time().0 + 3_600_000_000_000));
    let order =
        buy("a", 100, "24") + &format!(" 59=6 126={expires} 111=10 18=6 58=desk-7-of-the-north");
    let terms = || {
        let replaced = last_replace(&site.events());
        let minutes = replaced.expire_time_s.div_ceil(600) * 10;
        (minutes, replaced.max_floor.0, replaced.post_only, replaced.cl_ord_id.text())
    };
    // One replace finds its order under way, the other in the log.
    broker.answers([order, replace("b", "a", 100, "24.01")]);
    assert_eq!(broker.ask(replace("c", "b", 100, "24.02")).all([150, 59]), ["5", "6"]);
    assert_eq!(terms(), (60, 10, b'P', "desk-7-of-the-".to_owned()));
    // What the exchange would refuse, and cancel the order for, leaves the order alone.
    for wrong in [" 110=10", " 59=3 18=6", " 59=3 110=101", " 59=7", " 99=24"] {
        let reject = broker.ask(replace("d", "c", 100, "24.02") + wrong);
        assert_eq!(reject.all([35, 39, 102]), ["9", "0", "2"], "{wrong}");
    }
    assert_eq!(broker.ask(replace("d", "c", 100, "24.02") + " 59=0 111=20").get(150), "5");
    assert_eq!(terms(), (0, 20, b'P', "desk-7-of-the-".to_owned()));
}

#[test]
fn busted_shares_leave_the_order_and_corrections_name_the_report_before_them() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    beta_offers(&site, 1);
    broker.ask(buy("a", 100, "25"));
    let fill = broker.receive();
    let mut corrected = fill.get(17).to_owned();
    for price in ["24.90", "24.80"] {
        site.venue.operate(&["correct", "--match", fill.get(527), "--price", price, "--yes"]);
        let correction = broker.receive();
        assert_eq!(correction.all([150, 19, 14, 6]), ["G", &corrected, "60", price]);
        correction.get(17).clone_into(&mut corrected);
    }
    site.venue.operate(&["bust", "--match", fill.get(527), "--yes"]);
    let shares = [150, 39, 38, 14, 151, 6];
    let bust = broker.receive();
    assert_eq!((bust.all(shares), bust.get(19)), (["H", "0", "40", "0", "40", "0"], fill.get(17)));
    let replaced = broker.ask(replace("b", "a", 40, "25.01"));
    assert_eq!(replaced.all(shares), ["5", "0", "40", "0", "40", "0"]);
    beta_offers(&site, 2);
    assert_eq!(broker.receive().all(shares), ["F", "2", "40", "40", "0", "25.01"]);
}

#[test]
fn the_usual_tags_and_spellings_are_accepted() {
    const PARTIES: &str = " 453=2 448=A 447=D 452=1 448=B 447=D 452=11 802=1 523=desk 803=1";
    const INSTRUMENT: &str = " 48=US0000000000 22=4 207=XRLT 167=CS 526=ours";
    let site = FixVenue::new();
    for (mut broker, id) in [(site.alfa(), "a"), (site.alfa50(), "b")] {
        let usual = format!("{PARTIES}{INSTRUMENT} 50=trader 115=CLIENT 116=desk");
        let harmless = "21=3 18=1 63=0 128=XRLT 529=1 581=1 100=XRLT 114=N 528=A";
        let ordering = format!("{usual} {harmless} 58={}", "long".repeat(100));
        let new = broker.ask(format!("D 11={id} 54=1 38=0100. 40=2 44=24.{ordering}"));
        assert_eq!(new.all([150, 38, 44]), ["0", "100", "24.00"], "{new:?}");
        let changed = broker.ask(replace(&format!("{id}2"), id, 100, ".5") + &ordering);
        assert_eq!(changed.all([150, 44]), ["5", "0.50"], "{changed:?}");
        assert_eq!(broker.ask(status(id) + &ordering).get(150), "I");
        let canceled = broker.ask(cancel("stop", id) + &usual + " 58=caf\u{e9} 9999=x 44=24");
        assert_eq!(canceled.get(150), "4", "{canceled:?}");
        for (request, answer) in [
            ("AF 584=all 585=7", "8"),
            ("x 320=one 559=0 55=ACME", "y"),
            ("e 324=s 55=ACME 263=0", "f"),
        ] {
            assert_eq!(broker.ask(format!("{request}{usual}")).get(35), answer, "{request}");
        }
        let all = broker.ask(format!("q 11=all 530=7 55=[N/A]{usual} 58=caf\u{e9}"));
        assert_eq!(all.all([35, 531]), ["r", "7"], "{all:?}");
        assert_eq!(broker.ask("q 11=some 530=7 1=1001").all([35, 371]), ["3", "1"]);
        for harmful in [" 18=G", " 63=1"] {
            assert_eq!(broker.ask(buy("odd", 1, "24") + harmful).all([150, 103]), ["8", "11"]);
        }
    }
}

#[test]
fn no_answer_repeats_a_value_that_is_not_valid_fix() {
    let site = FixVenue::new();
    for mut broker in [site.alfa(), site.alfa50()] {
        for (request, tag, reason) in [
            ("D 11=a 54=Z 38=1 40=1".to_owned(), "54", "5"),
            ("D 11=a 54=H 38=1 40=1".to_owned(), "54", "5"),
            ("D 11=a 54=1 38=many 40=1".to_owned(), "38", "6"),
            ("D 11=a 54=1 38=1 40=w".to_owned(), "40", "5"),
            (buy("a", 1, "1e3"), "44", "6"),
            (buy("a", 1, "24") + " 59=x", "59", "5"),
            (buy("a", 1, "24") + " 126=20040415", "126", "6"),
            (buy("a", 1, "24") + " 453=2 448=A", "453", "16"),
            (buy(&"a".repeat(257), 1, "24"), "11", "5"),
            ("H 11=a 54=Z".to_owned(), "54", "5"),
            ("q 11=a 530=z".to_owned(), "530", "5"),
        ] {
            assert_eq!(broker.ask(&request).all([35, 371, 373]), ["3", tag, reason], "{request}");
        }
        broker.send("D", &[(11, "a"), (54, "1"), (60, &now()), (38, "1"), (40, "1")]);
        assert_eq!(broker.receive().all([35, 371, 373]), ["3", "55", "1"]);
        assert_eq!(broker.ask("D 11=a 54=1 38=1 40=P").all([150, 103, 40]), ["8", "11", ""]);
        assert_eq!(broker.ask("q 11=a 530=3").all([35, 530, 531]), ["r", "3", "0"]);
    }
}

#[test]
fn the_drop_copy_has_the_rejects_of_the_exchange() {
    let site = FixVenue::new();
    let (mut broker, mut copies) = (site.alfa(), site.copies());
    let reject = broker.ask(buy("large", 900_000, "24"));
    let (copy, same) = (copies.receive(), [17, 150, 11, 55, 38, 103, 58]);
    assert_eq!((copy.all(same), reject.get(150)), (reject.all(same), "8"));
    assert_eq!(copy.all([797, 448]), ["Y", "ALFA01"]);
    // Of an order that came over OUCH, the log has only the reason.
    site.venue.broker("ALFA02").buys(900_000, "ACME", "24.00");
    let copy = copies.receive();
    assert_eq!(copy.all([150, 11, 55, 448, 58]), ["8", "", "[N/A]", "ALFA02", reject.get(58)]);
}

#[test]
fn a_mass_status_lists_the_open_orders_after_all_earlier_requests() {
    let site = FixVenue::new();
    let (mut first, mut second) = (site.alfa(), site.alfa50());
    let mut copies = site.copies();
    for (broker, id) in [(&mut first, "a"), (&mut second, "b")] {
        let [bid, offer, gone] = ["bid", "offer", "gone"].map(|name| format!("{id}-{name}"));
        broker.together(&[
            buy(&bid, 1, "24"),
            format!("D 11={offer} 54=2 38=1 40=2 44=26"),
            buy(&gone, 1, "24"),
            cancel("stop", &gone),
            "AF 584=all 585=7".to_owned(),
            "AF 584=sales 585=1 55=ACME 54=2".to_owned(),
            "AF 584=none 585=1 55=GLOBX".to_owned(),
        ]);
        assert_eq!([(); 4].map(|()| broker.receive().get(150).to_owned()), ["0", "0", "0", "4"]);
        for expected in [
            ["I", "all", &bid, "0", "2", "N"],
            ["I", "all", &offer, "0", "2", "Y"],
            ["I", "sales", &offer, "0", "1", "Y"],
            ["I", "none", "", "8", "0", "Y"],
        ] {
            assert_eq!(broker.receive().all([150, 584, 11, 39, 911, 912]), expected);
        }
        let unknown = broker.ask("AF 584=odd 585=1 55=NONE");
        assert_eq!(unknown.all([35, 379, 380]), ["j", "odd", "2"]);
    }
    (0..8).for_each(|_| assert_eq!(copies.receive().get(797), "Y"));
    assert_eq!(copies.ask("AF 584=firm 585=7 54=1").all([11, 448, 911]), ["a-bid", "ALFA01", "2"]);
    assert_eq!(copies.receive().all([11, 448, 912]), ["b-bid", "ALFA02", "Y"]);
}
