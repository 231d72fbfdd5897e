//! Requests of a port about all its orders or those of its firm: mass cancel, and disabling order
//! entry. The firm's drop copy receives the results; other firms notice nothing.

use rialto::types::Symbol;
use rialto_harness::{Broker, Node, WAYS};

use crate::sessions::drop_copy::must_copy;

#[test]
fn a_mass_cancel_removes_the_orders_of_a_port_or_of_its_whole_firm() {
    for login in WAYS {
        let mut node = Node::start();
        let mut copies = Broker::login(&node, "ALFADC");
        let [mut one, mut two] = ["ALFA01", "ALFA02"].map(|port| login(&node, port));
        let mut other = Broker::greeted(&node, "BETA01");
        one.buys(100, "ACME", "24.00");
        one.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
        one.offers(10, "GLOBX", "120.00");
        two.sells(50, "ACME", "26.00");
        two.must_hear(&["system S", "accepted #1 S 50 ACME 26.00"]);
        other.bids(20, "ACME", "23.00");

        one.mass_cancels(Symbol::new("ACME").unwrap(), false);
        one.must_hear(&["mass cancel #3 of ALFA ACME", "canceled #1 100 U"]);
        two.must_hear_nothing();
        // Requests and orders share one sequence of numbers. A repeated number gets no answer.
        one.next_ref = 3;
        one.mass_cancels(Symbol::BLANK, true);
        one.must_hear_nothing();
        // Every port may cancel the orders of the firm's other ports.
        two.mass_cancels(Symbol::BLANK, true);
        two.must_hear(&["mass cancel #3 of * all", "canceled #1 50 U"]);
        one.must_hear(&["canceled #2 10 U"]);
        two.mass_cancels(Symbol::new("NOSUCH").unwrap(), true);
        two.must_hear(&["rejected #4 0x17"]);
        for session in [&mut one, &mut two, &mut other] {
            session.must_hear_nothing();
        }

        must_copy(
            &mut copies,
            &[
                ("", "system S"),
                ("ALFA01", "accepted #1 B 100 ACME 24.00"),
                ("ALFA01", "accepted #2 S 10 GLOBX 120.00"),
                ("ALFA02", "accepted #1 S 50 ACME 26.00"),
                ("ALFA01", "mass cancel #3 of ALFA ACME"),
                ("ALFA01", "canceled #1 100 U"),
                ("ALFA02", "rejected #2 0x17"),
                ("ALFA01", "rejected #4 0x17"),
                ("ALFA02", "mass cancel #3 of * all"),
                ("ALFA01", "canceled #2 10 U"),
                ("ALFA02", "canceled #1 50 U"),
                ("ALFA02", "rejected #4 0x17"),
                ("ALFA01", "rejected #5 0x17"),
                ("ALFA02", "rejected #5 0x17"),
            ],
        );
        let books = node.stop_in_order();
        let orders: Vec<_> = books.lines().skip(3).collect();
        assert!(
            matches!(
                orders.as_slice(),
                [one] if one.starts_with("ACME B 230000 ") && one.ends_with(" 20")
            ),
            "{books}"
        );
    }
}

#[test]
fn while_a_firm_has_entry_disabled_its_new_orders_are_rejected() {
    for login in WAYS {
        let mut node = Node::start();
        let mut copies = Broker::login(&node, "ALFADC");
        let [mut one, mut two] = ["ALFA01", "ALFA02"].map(|port| login(&node, port));
        let mut other = Broker::login(&node, "BETA01");
        one.buys(100, "ACME", "24.00");
        one.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
        two.switches_entry(false);
        two.must_hear(&["system S", "entry #1 disabled of *"]);
        one.buys(100, "ACME", "24.00");
        one.must_hear(&["rejected #2 0x0C"]);
        two.sells(100, "ACME", "26.00");
        two.must_hear(&["rejected #2 0x0C"]);

        // Existing orders stay in the book until they are canceled; other firms continue to trade.
        other.sells(10, "ACME", "24.00");
        other.must_hear(&["system S", "accepted #1 S 10 ACME 24.00", "executed #1 10 24.00 R"]);
        one.must_hear(&["executed #1 10 24.00 A"]);
        one.cancels(1, 40);
        one.must_hear(&["canceled #1 60 U"]);

        must_copy(
            &mut copies,
            &[
                ("", "system S"),
                ("ALFA01", "accepted #1 B 100 ACME 24.00"),
                ("ALFA02", "entry #1 disabled of *"),
                ("ALFA01", "rejected #2 0x0C"),
                ("ALFA02", "rejected #2 0x0C"),
                ("ALFA01", "executed #1 10 24.00 A"),
                ("ALFA01", "canceled #1 60 U"),
            ],
        );

        // A restart of the node does not enable entry.
        node.crash_and_restart();
        let [mut copies, mut one] = [("ALFADC", copies), ("ALFA01", one)].map(|(port, before)| {
            let again = Broker::login_at(&node, port, before.client.next_sequence()).unwrap();
            Broker { next_ref: before.next_ref, ..again }
        });
        one.buys(100, "ACME", "24.00");
        one.must_hear(&["rejected #3 0x0C"]);
        one.mass_cancels(Symbol::BLANK, false);
        one.must_hear(&["mass cancel #4 of ALFA all", "canceled #1 30 U"]);
        // Any port of the firm may enable entry again.
        one.switches_entry(true);
        one.must_hear(&["entry #5 enabled of *"]);
        one.bids(100, "ACME", "24.00");
        must_copy(
            &mut copies,
            &[
                ("ALFA01", "rejected #3 0x0C"),
                ("ALFA01", "mass cancel #4 of ALFA all"),
                ("ALFA01", "canceled #1 30 U"),
                ("ALFA01", "entry #5 enabled of *"),
                ("ALFA01", "accepted #6 B 100 ACME 24.00"),
            ],
        );
    }
}
