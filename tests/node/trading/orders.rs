//! Orders and their answers, as two brokers see them, including rejected orders.

use rialto::types::Side;
use rialto::wire::ouch::{Enter, Outbound};
use rialto_harness::{Broker, Node, PLACEMENTS, Setup, eventually, immediate, order};

#[test]
fn both_sides_of_a_trade_are_informed() {
    let mut node = Node::start();
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let mut beta = Broker::greeted(&node, "BETA01");

    alfa.offers(100, "ACME", "25.00");
    beta.bids(60, "ACME", "25.10");
    let (resting, incoming) = (alfa.hears_bytes(), beta.hears_bytes());
    let (Ok(Outbound::Executed(resting, _)), Ok(Outbound::Executed(incoming, _))) =
        (Outbound::parse(&resting), Outbound::parse(&incoming))
    else {
        panic!("no executions")
    };
    assert_eq!(resting.match_number, incoming.match_number);
    assert_eq!(resting.timestamp, incoming.timestamp);
    for (side, liquidity) in [(resting, b'A'), (incoming, b'R')] {
        let trade = (side.user_ref_num.get(), side.quantity.get(), side.price.get());
        assert_eq!((trade, side.liquidity), ((1, 60, 250_000), liquidity));
    }

    // Only the rest of the order is in the book.
    let books = node.stop_in_order();
    let order: Vec<_> = books.lines().skip(3).collect();
    assert!(matches!(
        order.as_slice(),
        [one] if one.starts_with("ACME S 250000 ") && one.ends_with(" 40")
    ));
}

#[test]
fn orders_trade_by_price_then_time() {
    let node = Node::start();
    let mut alfa = Broker::login(&node, "ALFA01");
    let mut beta = Broker::login(&node, "BETA01");
    alfa.sells(100, "ACME", "25.02");
    alfa.sells(100, "ACME", "25.01");
    alfa.sells(100, "ACME", "25.01");
    for _ in 0..4 {
        alfa.hears();
    }
    beta.buys(250, "ACME", "25.02");
    beta.must_hear(&[
        "system S",
        "accepted #1 B 250 ACME 25.02",
        "executed #1 100 25.01 R",
        "executed #1 100 25.01 R",
        "executed #1 50 25.02 R",
    ]);
    alfa.must_hear(&[
        "executed #2 100 25.01 A",
        "executed #3 100 25.01 A",
        "executed #1 50 25.02 A",
    ]);
    alfa.must_hear_nothing();
    beta.must_hear_nothing();
}

#[test]
fn a_replaced_order_trades_under_its_new_number_after_the_others() {
    let mut node = Node::start();
    let mut alfa = Broker::login(&node, "ALFA01");
    let mut beta = Broker::login(&node, "BETA01");
    let first = alfa.sells(100, "ACME", "25.00");
    alfa.sells(100, "ACME", "25.00");
    alfa.replaces(first, 150, "25.00");
    alfa.must_hear(&[
        "system S",
        "accepted #1 S 100 ACME 25.00",
        "accepted #2 S 100 ACME 25.00",
        "replaced #1 by #3 S 150 ACME 25.00",
    ]);
    beta.buys(120, "ACME", "25.00");
    alfa.must_hear(&["executed #2 100 25.00 A", "executed #3 20 25.00 A"]);
    let bid = beta.buys(50, "ACME", "24.00");
    // The order now crosses the book, and the rest of it rests.
    beta.replaces(bid, 200, "25.00");
    beta.must_hear(&[
        "system S",
        "accepted #1 B 120 ACME 25.00",
        "executed #1 100 25.00 R",
        "executed #1 20 25.00 R",
        "accepted #2 B 50 ACME 24.00",
        "replaced #2 by #3 B 200 ACME 25.00",
        "executed #3 130 25.00 R",
    ]);
    // An invalid replace cancels the order. A replace of a canceled order gets no answer.
    beta.replaces(3, 0, "25.00");
    beta.must_hear(&["canceled #3 70 U"]);
    beta.replaces(3, 200, "25.00");
    beta.must_hear_nothing();
    alfa.must_hear(&["executed #3 130 25.00 A"]);
    alfa.must_hear_nothing();
    let books = node.stop_in_order();
    assert_eq!(books.lines().count(), 3, "{books}");
}

#[test]
fn an_immediate_order_trades_what_it_can_and_never_rests() {
    let mut node = Node::start();
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let mut beta = Broker::login(&node, "BETA01");
    alfa.offers(100, "ACME", "25.00");
    beta.enters(immediate(order(Side::Buy, 150, "ACME", "25.00")));
    beta.enters(immediate(order(Side::Buy, 10, "ACME", "25.00")));
    beta.must_hear(&[
        "system S",
        "accepted #1 B 150 ACME 25.00",
        "executed #1 100 25.00 R",
        "canceled #1 50 I",
        "accepted #2 B 10 ACME 25.00 dead",
    ]);
    alfa.must_hear(&["executed #1 100 25.00 A"]);
    beta.must_hear_nothing();
    assert_eq!(node.stop_in_order().lines().count(), 3, "the books are empty");
}

#[test]
fn an_order_is_reduced_and_canceled() {
    let mut node = Node::start();
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let mut beta = Broker::login(&node, "BETA01");
    alfa.bids(100, "GLOBX", "112.50");
    beta.sells(30, "GLOBX", "112.50");
    alfa.must_hear(&["executed #1 30 112.50 A"]);
    // Reduce to 80 shares, of which 30 are executed.
    alfa.cancels(1, 80);
    alfa.must_hear(&["canceled #1 20 U"]);
    alfa.cancels(1, 0);
    alfa.must_hear(&["canceled #1 50 U"]);
    assert_eq!(node.stop_in_order().lines().count(), 3, "the books are empty");
}

#[test]
fn unnecessary_cancels_get_no_answer() {
    let node = Node::start();
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let mut other = Broker::login(&node, "ALFA02");
    alfa.bids(100, "ACME", "24.00");
    alfa.cancels(7, 0); // an unknown order
    alfa.cancels(1, 100); // removes no shares
    alfa.cancels(1, 200); // more shares than the order has
    alfa.must_hear_nothing();
    other.cancels(1, 0); // an order of another port
    other.must_hear(&["system S"]);
    other.must_hear_nothing();
    alfa.cancels(1, 0);
    alfa.must_hear(&["canceled #1 100 U"]);
    alfa.cancels(1, 0); // canceled already
    alfa.must_hear_nothing();
}

#[test]
fn an_invalid_order_is_rejected_with_a_reason_and_uses_its_number() {
    let node = Node::start();
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let good = order(Side::Buy, 100, "ACME", "25.00");
    let broken = [
        (0x17, order(Side::Buy, 100, "NOSUCH", "25.00")),
        (0x1D, Enter { price: 0.into(), ..good }),
        (0x1D, Enter { price: 250_050.into(), ..good }), // not a multiple of the tick
        (0x1D, Enter { price: 0x7735_939D.into(), ..good }),
        (0x13, Enter { quantity: 0.into(), ..good }),
        (0x13, Enter { quantity: 1_000_000.into(), ..good }),
        (0x09, Enter { side: b'Q', ..good }),
        (0x0F, Enter { time_in_force: b'?', ..good }),
        (0x03, Enter { display: b'?', ..good }),
        (0x14, Enter { cross_type: b'?', ..good }),
        (0x23, Enter { side: b'T', ..good }), // short selling is not allowed in this market
        (0x20, Enter { quantity: 999_999.into(), price: 1_999_990_000.into(), ..good }),
    ];
    for (reason, order) in broken {
        let number = alfa.enters(order);
        assert_eq!(alfa.hears(), format!("rejected #{number} 0x{reason:02X}"));
        // The number is used, so a valid order with it counts as a retransmission and gets no
        // answer.
        alfa.enters_as(number, good);
    }
    let number = alfa.enters(good);
    assert_eq!(alfa.hears(), format!("accepted #{number} B 100 ACME 25.00"));
}

#[test]
fn a_number_that_is_not_higher_than_the_last_one_gets_no_answer() {
    let node = Node::start();
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let buy = order(Side::Buy, 100, "ACME", "24.00");
    alfa.enters_as(5, buy);
    alfa.must_hear(&["accepted #5 B 100 ACME 24.00"]);
    for number in [0, 1, 4, 5] {
        alfa.enters_as(number, buy);
    }
    alfa.enters_as(6, buy);
    alfa.must_hear(&["accepted #6 B 100 ACME 24.00"]);
    // Each port has its own numbers.
    let mut other = Broker::login(&node, "ALFA02");
    other.enters_as(1, buy);
    other.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
}

#[test]
fn each_instrument_has_its_own_book() {
    let mut node = Node::start();
    let mut alfa = Broker::login(&node, "ALFA01");
    let mut beta = Broker::login(&node, "BETA01");
    for symbol in ["ACME", "GLOBX", "INITECH"] {
        alfa.sells(100, symbol, "50.00");
    }
    for _ in 0..4 {
        alfa.hears();
    }
    beta.buys(100, "GLOBX", "50.00");
    beta.must_hear(&["system S", "accepted #1 B 100 GLOBX 50.00", "executed #1 100 50.00 R"]);
    alfa.must_hear(&["executed #2 100 50.00 A"]);
    let books = node.stop_in_order();
    let symbols: Vec<_> =
        books.lines().skip(3).map(|line| line.split_once(' ').unwrap().0).collect();
    assert_eq!(symbols, ["ACME", "INITECH"]);
}

#[test]
fn the_latency_of_orders_is_measured_by_stage() {
    for placement in PLACEMENTS {
        let mut node = Node::start_with(&Setup { placement, ..Setup::default() });
        let mut alfa = Broker::greeted(&node, "ALFA01");
        eventually("orders are traced", || {
            let number = alfa.buys(100, "ACME", "24.00");
            let accepted = format!("accepted #{number} B 100 ACME 24.00");
            alfa.must_hear(&[&accepted]);
            node.stat("latency.software.orders") >= 3
        });
        // A running node writes its figures one by one, so some may be older than others.
        node.stop_in_order();
        let counter = |name: &str| node.stat(&format!("latency.software.{name}"));
        for stage in ["rx_to_parse", "ring_wait", "sequence", "commit", "match", "emit", "tx"] {
            let [p50, p99, max] =
                ["p50", "p99", "max"].map(|figure| counter(&format!("{stage}_{figure}_ns")));
            assert!(0 < p50 && p50 <= p99 && p99 <= max, "{stage}: {p50} {p99} {max}");
            assert!(max <= counter("whole_max_ns"), "{stage}");
        }
        // A kernel socket has no hardware timestamps, so these counters stay 0.
        for name in ["orders", "wire_to_rx_max_ns", "wire_to_tx_max_ns"] {
            assert_eq!(node.stat(&format!("latency.hardware.{name}")), 0, "{name}");
        }
    }
}
