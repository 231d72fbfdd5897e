//! Auctions in a whole node: an operator starts them, brokers trade in them, and the feed gives the
//! same books.

use rialto::agent::real_time;
use rialto::types::Side;
use rialto::wire::ouch::Enter;
use rialto_harness::{Broker, Node, Outcome as _, Setup, order};

use crate::feed::multicast::Subscriber;
use crate::replay::{Replay, last_feed_sequence, read_log};

#[test]
fn an_operator_starts_an_auction_and_participants_and_feed_agree() {
    let (mut subscriber, mut node) = Subscriber::with_node(&Setup::default());
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let mut beta = Broker::greeted(&node, "BETA01");

    assert_eq!(node.market(&["phase", "pre-open", "--symbol", "ACME"]), (true, "done\n".into()));
    let bid = alfa.buys(100, "ACME", "25.10");
    let opening = alfa.enters(Enter { cross_type: b'O', ..order(Side::Buy, 50, "ACME", "25.20") });
    alfa.must_hear(&["accepted #1 B 100 ACME 25.10", "accepted #2 B 50 ACME 25.20"]);
    let offer = beta.sells(120, "ACME", "25.00");
    beta.must_hear(&["accepted #1 S 120 ACME 25.00"]);
    assert_eq!((bid, opening, offer), (1, 2, 1));

    // Orders for the opening auction cannot be canceled during that auction.
    assert!(node.market(&["phase", "opening-auction", "--symbol", "ACME"]).0);
    alfa.cancels(opening, 0);
    alfa.must_hear(&["cancel of #2 pending"]);
    assert!(node.market(&["phase", "continuous", "--symbol", "ACME"]).0);
    alfa.must_hear(&["executed #2 50 25.10 O", "executed #1 70 25.10 O"]);
    beta.must_hear(&["executed #1 50 25.10 O", "executed #1 70 25.10 O"]);

    assert!(node.market(&["halt", "--symbol", "ACME", "--reason", "T1"]).0);
    node.market(&["halt", "--symbol", "ACME"]).must_fail_with("phase does not allow this");
    beta.sells(10, "ACME", "25.00");
    beta.must_hear(&["rejected #2 0x07"]);
    // This auction outlasts the test, so the operator ends it.
    assert!(node.market(&["resume", "--symbol", "ACME", "--auction-ms", "3600000"]).0);
    beta.offers(10, "ACME", "25.00");
    assert!(node.market(&["phase", "continuous", "--symbol", "ACME"]).0);
    beta.must_hear(&["executed #3 10 25.10 H"]);
    alfa.must_hear(&["executed #1 10 25.10 H"]);
    // This one is ended by its timer. The order trades in it or after it.
    assert!(node.market(&["halt", "--symbol", "ACME"]).0);
    assert!(node.market(&["resume", "--symbol", "ACME", "--auction-ms", "200"]).0);
    beta.offers(10, "ACME", "25.10");
    assert!(beta.hears().starts_with("executed #4 10 25.10"));

    subscriber.listen_until(last_feed_sequence(&read_log(&node.site.events())));
    let books = node.stop_in_order();
    assert!(books.contains("ACME B 251000"), "{books}");
    assert_eq!(Replay::equal_to_event_log(&node.site).books(), books);
    subscriber.listen_until(last_feed_sequence(&read_log(&node.site.events())));
    assert_eq!(subscriber.books(), books);
}

#[test]
fn requests_dated_in_the_future_do_not_block_later_ones_and_repeated_ones_run_once() {
    let mut node = Node::start();
    let hour_ahead = (real_time().0 / 1_000 + 3_600_000_000).to_string();
    let halt = ["halt", "--symbol", "ACME", "--request", &hour_ahead];
    assert_eq!(node.market(&halt), (true, "done\n".into()));
    node.market(&halt).must_fail_with("already answered");
    assert_eq!(node.market(&["phase", "closed", "--symbol", "ACME"]), (true, "done\n".into()));
    assert_eq!(node.market(&["phase", "continuous"]), (true, "done\n".into()));
    node.stop_in_order();
}
