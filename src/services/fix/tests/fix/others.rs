//! FIX engines of others, as they are, trade while things break.

use std::collections::BTreeSet;

use rialto_site::installed;

use crate::client::{Client, value};
use crate::log::{Fact, facts};
use crate::site::Site;

/// The reports must be what the log has: each event once, in its order.
fn compare(reports: &[Vec<String>], facts: &[Fact], orders: usize) {
    let number = |text: &str| text.parse::<u64>().unwrap();
    let told: Vec<_> = reports
        .iter()
        .map(|report| {
            let [event, kind, order] = [value::EXEC_ID, value::EXEC_TYPE, value::ORDER_ID];
            (number(&report[event]), &report[kind][..], number(&report[order]))
        })
        .collect();
    let known: Vec<_> = facts.iter().map(|fact| (fact.sequence, fact.kind, fact.order)).collect();
    assert_eq!(told, known);
    let ids: BTreeSet<_> = reports.iter().map(|report| &report[value::CL_ORD_ID]).collect();
    assert_eq!((ids.len(), reports.len()), (orders, orders));
}

/// `QuickFIX`, with so many orders to enter one after the other.
fn quickfix(site: &Site, orders: usize) -> Client {
    let mut client = Client::quickfix(site);
    for number in 0..orders {
        client.enter(&format!("day-{number}"), 1, 1, "24");
    }
    client.end();
    client
}

#[test]
fn quickfix_trades_while_the_gateway_is_killed() {
    const ORDERS: usize = 600;
    let mut site = Site::new();
    let mut client = quickfix(&site, ORDERS);
    for reports in [100, 250] {
        client.read(reports);
        site.restart_gateway();
    }
    client.read(ORDERS);
    compare(&client.reports, &facts(&site.events(), 1), ORDERS);
}

#[test]
fn quickfix_trades_while_the_leader_is_killed() {
    const ORDERS: usize = 600;
    let (mut site, leader) = Site::of_cluster();
    let mut client = quickfix(&site, ORDERS);
    client.read(150);
    site.exchange.node(leader).kill();
    client.read(ORDERS);
    compare(&client.reports, &facts(&site.events(), 1), ORDERS);
}

#[test]
fn jspurefix_trades() {
    const ORDERS: usize = 200;
    const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/jspurefix");
    let site = Site::new();
    let mut command = installed("node", "nodejs");
    command.arg(format!("{FOLDER}/day.js")).arg(site.address.ip().to_string());
    command.args([site.address.port().to_string(), site.secret("ALFA01")]);
    command.args([site.exchange.path("jspurefix"), ORDERS.to_string()]);
    let mut client = Client::start(&mut command);
    client.read(ORDERS);
    compare(&client.reports, &facts(&site.events(), 1), ORDERS);
}
