//! Orders that have long left the gateway's memory.

use rialto_config::venue::Program;
use rialto_harness::fix::{buy, cancel, status};
use rialto_harness::{Venue, VenuePlan, eventually, immediate, order, wait_for};
use rialto_protocol::types::{ClientOrderId, Side};
use rialto_protocol::wire::ouch::{Enter, Options};

use crate::venue::{Dealer, await_mark, keeping_market};

/// Several times as many as the gateway keeps.
const CLOSED: u32 = 700;

#[test]
fn a_broker_that_first_logs_on_in_the_afternoon_is_answered_for_the_whole_day() {
    let venue = Venue::start(&VenuePlan::new(1).only(&[Program::Fix]));
    let (mut morning, mut other) = (venue.broker("ALFA01"), venue.broker("BETA01"));
    other.offers(1, "ACME", "24.00");
    let bid = immediate(order(Side::Buy, 1, "ACME", "24.00"));
    for number in 1..=CLOSED {
        let client_order_id = ClientOrderId::new(&format!("early-{number}")).unwrap();
        let options = Options { client_order_id, ..Options::default() };
        morning.client.enter(&Enter { user_ref_num: number.into(), ..bid }, &options).unwrap();
        morning.client.flush().unwrap();
        while morning.hears_bytes()[0] != b'A' {}
    }
    drop(morning);

    let mut dealer = Dealer::new(&venue);
    let resent = wait_for("a resend is judged", || {
        dealer.send(&(buy("early-3", 1, "24.00") + " 97=Y"));
        Some(dealer.receive()).filter(|answer| answer.get(35) != "j")
    });
    assert_eq!(resent.all([150, 39]), ["I", "4"]);
    let entered = dealer.enter(&buy("late", 5, "24.00"));
    other.sells(5, "ACME", "24.00");
    let fill = dealer.receive();
    assert_eq!(fill.all([11, 39]), ["late", "2"]);
    for _ in 0..CLOSED {
        other.enters(bid);
        while other.hears_bytes()[0] != b'A' {}
    }
    let mut ask = |request: String| {
        dealer.send(&request);
        dealer.receive()
    };
    let first = wait_for("the morning is read", || {
        Some(ask(status("early-1"))).filter(|answer| answer.get(35) != "j")
    });
    assert_eq!(first.all([150, 39, 14]), ["I", "2", "1"]);
    assert_eq!(ask(status("early-2")).all([150, 39, 14]), ["I", "4", "0"]);
    assert_eq!(ask(status("never")).all([150, 39]), ["I", "8"]);
    assert_eq!(ask(cancel("c", "late")).all([35, 39, 102]), ["9", "2", "0"]);
    let resent = ask(buy("late", 5, "24.00") + " 97=Y");
    assert_eq!(resent.all([150, 37, 39]), ["I", entered.get(37), "2"]);

    // The resting side's fill comes first, and gives the trade its number.
    venue.operate(&["bust", "--yes", "--match", fill.get(17)]);
    assert_eq!(dealer.receive().all([150, 11, 19]), ["H", "late", fill.get(17)]);
}

#[test]
fn a_correction_names_its_own_fill_when_that_of_the_other_side_is_forgotten() {
    let venue = Venue::start(&VenuePlan::new(1).only(&[Program::Fix]));
    let (mut dealer, mut other) = (Dealer::new(&venue), venue.broker("BETA01"));
    dealer.enter(&buy("sale", 1, "24.00").replace("54=1", "54=2"));
    other.enters(order(Side::Buy, 2, "ACME", "24.00"));
    while other.hears_bytes()[0] != b'E' {}
    let fill = dealer.receive();
    for _ in 0..CLOSED {
        other.enters(immediate(order(Side::Buy, 1, "ACME", "23.00")));
        while other.hears_bytes()[0] != b'A' {}
    }
    let mut named = fill.get(17).to_owned();
    for price in ["23.99", "23.98"] {
        venue.operate(&["correct", "--yes", "--match", fill.get(527), "--price", price]);
        let correction = dealer.receive();
        assert_eq!(correction.all([150, 19]), ["G", &named]);
        correction.get(17).clone_into(&mut named);
    }
}

#[test]
fn a_checkpoint_has_closed_orders_and_all_reports_that_an_absent_broker_is_owed() {
    const FILLS: u32 = 2_000;
    let venue = Venue::start(&VenuePlan::new(1).only(&[Program::Fix]).market(keeping_market()));
    let (mut dealer, mut other) = (Dealer::new(&venue), venue.broker("BETA01"));
    dealer.enter(&buy("gone", 5, "23.00"));
    dealer.send(&cancel("c", "gone"));
    assert_eq!(dealer.receive().get(150), "4");
    await_mark(&venue, &dealer.enter(&buy("rests", FILLS, "24.00")));
    dealer.disconnect();
    for restarts in 1..=2 {
        for _ in 0..FILLS / 2 {
            other.enters(immediate(order(Side::Sell, 1, "ACME", "24.00")));
            while other.hears_bytes()[0] != b'E' {}
        }
        let file = venue.directory(1).join("fix/checkpoint");
        eventually("there is a checkpoint", || file.exists());
        venue.restart(1, Program::Fix);
        eventually("the gateway continues from it", || {
            venue.log_text(1).matches("continuing from a checkpoint").count() == restarts
        });
    }
    for filled in 1..=FILLS {
        assert_eq!(dealer.receive().all([150, 11, 14]), ["F", "rests", &filled.to_string()]);
    }
    dealer.send(&status("gone"));
    assert_eq!((dealer.receive().all([150, 39]), dealer.repeats), (["I", "4"], 0));
}
