//! Limits on messages per second. A port above its limit gets rejections and can continue. The
//! gateway reads more than that, because its limit only protects the exchange.

use std::collections::BTreeMap;

use rialto::types::Nanos;
use rialto_harness::{Broker, Node, Setup, Site, WAYS, eventually, fails, must_say, rialto, said};

use crate::commands::tools::market;

/// A site whose market limits ALFA01 to `rate` messages per second.
fn held_to(rate: u32) -> Site {
    let site = Site::new(&Setup::default());
    site.change_market("\"ALFA01\"", &format!("\"ALFA01\"\nmessage_rate_max = {rate}"));
    site
}

/// Sets the number of messages per second that the gateway reads from a session.
fn reads(site: &Site, rate: u32) {
    site.configure(&format!("order_entry.messages_per_second_max = {rate}"));
}

/// The second of the day in the timestamp of a message.
fn second_of(message: &[u8]) -> u64 {
    u64::from_be_bytes(message[1..9].try_into().unwrap()) / Nanos::SECOND.0
}

#[test]
fn orders_above_a_ports_rate_are_rejected_and_accepted_again_in_the_next_second() {
    const RATE: u32 = 5;
    const ORDERS: u32 = 40;
    for login in WAYS {
        let mut node = Node::start_at(held_to(RATE));
        let [mut alfa, mut same_firm, mut beta] =
            ["ALFA01", "ALFA02", "BETA01"].map(|port| login(&node, port));
        for broker in [&mut alfa, &mut same_firm, &mut beta] {
            broker.must_hear(&["system S"]);
        }
        // Count by the second of log time, which each answer contains.
        let mut seconds = BTreeMap::new();
        let (mut accepted, mut refused) = (Vec::new(), 0);
        eventually("orders exceed the rate", || {
            let numbers: Vec<_> = (0..ORDERS).map(|_| alfa.buys(100, "ACME", "24.00")).collect();
            for number in numbers {
                let answer = alfa.hears_bytes();
                let taken = seconds.entry(second_of(&answer)).or_insert(0);
                if *taken < RATE {
                    assert_eq!(said(&answer), format!("accepted #{number} B 100 ACME 24.00"));
                    accepted.push(number);
                    *taken += 1;
                } else {
                    assert_eq!(said(&answer), format!("rejected #{number} 0x29"));
                    refused += 1;
                }
            }
            refused > 0
        });

        // Cancels do not count towards the limit, and neither do the messages of other ports.
        alfa.cancels(accepted[0], 0);
        alfa.must_hear(&[&format!("canceled #{} 100 U", accepted[0])]);
        for broker in [&mut same_firm, &mut beta] {
            for _ in 1..=2 * RATE {
                broker.bids(100, "ACME", "24.00");
            }
        }
        // The session can enter orders again in the next second.
        eventually("an order is accepted", || {
            let number = alfa.buys(100, "ACME", "24.00");
            let heard = alfa.hears();
            heard != format!("rejected #{number} 0x29") && {
                assert_eq!(heard, format!("accepted #{number} B 100 ACME 24.00"));
                true
            }
        });
        node.stop_in_order();
        assert_eq!(node.counter("order_entry", "throttled"), 0);
        assert_eq!(node.counter("order_entry", "logins"), 3);
    }
}

#[test]
fn a_market_whose_rates_exceed_what_the_gateway_reads_is_refused() {
    let rule = "port ALFA01: message_rate_max = 500: must be below the node's \
                order_entry.messages_per_second_max = 500";
    let site = held_to(500);
    reads(&site, 500);
    let mut check = rialto();
    check.args(["config", "check"]).arg(site.config()).arg("--market").arg(site.market());
    for command in [&mut site.command(), &mut check] {
        must_say(&fails(command), &[rule]);
    }

    // A running node refuses such a market, too.
    let node = Node::start();
    reads(&node.site, 500);
    for what in ["plan", "apply"] {
        must_say(&fails(&mut market(&node, what, &site.market())), &[rule]);
    }
    Broker::greeted(&node, "ALFA01");
}

#[test]
fn a_node_warns_if_it_reads_less_than_its_market_allows() {
    const WARNING: &str = "the message rate limit of a port is not below";
    let site = held_to(500);
    reads(&site, 501);
    let mut node = Node::start_at(site);
    node.stop_in_order();
    node.start_again();
    node.stop_in_order();
    assert!(!node.site.log_text().contains(WARNING));
    reads(&node.site, 500);
    node.start_again();
    node.site.await_log(WARNING);
    node.site.await_log("rate=500 read_max=500");
}
