//! Brokers that share no code with the exchange: npm's `soupbintcp` and Nasdaq's `nasdaq-protocols`
//! for Python, unmodified, frame orders that are written by hand. `hwconfig/setup.sh test` installs
//! them.

use std::process::Command;

use rialto_harness::{Node, installed, prints, python};

use crate::replay::{bytes_of, port_stream, read_log};

const PARTIES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/parties");

/// Runs a broker that trades and prints the messages it receives, and compares them with the event
/// log.
fn trades_and_hears_what_is_in_the_log(mut command: Command, broker: &str) {
    let mut node = Node::start();
    let credentials = node.site.credentials("ALFA01");
    command.arg(format!("{PARTIES}/{broker}"));
    command.arg(node.site.order_entry.ip().to_string());
    command.arg(node.site.order_entry.port().to_string());
    command.args([&credentials.name.0[..], &credentials.secret].map(|text| {
        let text = str::from_utf8(text).unwrap();
        text.trim_end().to_owned()
    }));
    let heard = prints(&mut command);

    node.stop_in_order();
    assert_eq!(node.counter("order_entry", "violations"), 0);
    let heard: Vec<_> = heard.lines().map(bytes_of).collect();
    assert_eq!(heard, port_stream(&read_log(&node.site.events()), "ALFA01"));
}

#[test]
fn a_third_party_broker_trades_and_receives_the_same_bytes_at_each_login() {
    trades_and_hears_what_is_in_the_log(installed("node", "nodejs"), "soupbintcp/broker.js");
}

mod long {
    use super::*;

    #[test]
    fn nasdaqs_own_client_trades_and_stays_connected_until_its_first_heartbeat() {
        trades_and_hears_what_is_in_the_log(python(), "nasdaq_protocols/broker.py");
    }
}
