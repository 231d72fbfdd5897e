//! FIX engines of others, as they are, trade while things break.

use std::collections::BTreeSet;

use rialto_harness::installed;

use crate::client::{Client, value};
use crate::dictionary::{OURS, STANDARD};
use crate::fix42::site_of;
use crate::log::{Fact, facts};
use crate::orders::trading::beta_offers;
use crate::site::FixVenue;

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

/// `QuickFIX`, with this many orders to enter one after the other.
fn quickfix(site: &FixVenue, orders: usize) -> Client {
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
    let mut site = FixVenue::new();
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
    let mut site = FixVenue::beside_cluster(2);
    let mut client = quickfix(&site, ORDERS);
    client.read(150);
    site.venue.kill(1);
    client.read(ORDERS);
    compare(&client.reports, &facts(&site.events(), 1), ORDERS);
}

#[test]
fn quickfix_trades_over_the_other_versions() {
    let old = format!("BeginString=FIX.4.2\nDataDictionary={OURS}/FIX42-Rialto.xml");
    let new = format!(
        "BeginString=FIXT.1.1\nDefaultApplVerID=9\nTransportDataDictionary={STANDARD}/FIXT11.xml\n\
         AppDataDictionary={OURS}/FIX50SP2-Rialto.xml"
    );
    for (version, settings, fill) in [("FIX.4.2", old, "2"), ("FIX.5.0SP2", new, "F")] {
        let site = site_of(version);
        let (secret, directory) = (site.secret("ALFA01"), site.venue.directory(1).join("quickfix"));
        let mut client =
            Client::quickfix_with(&settings, ("ALFA", &secret), site.address, &directory);
        beta_offers(&site, 1);
        client.enter("a", 1, 60, "25");
        assert_eq!(client.hear()[value::EXEC_TYPE], "0");
        assert_eq!(client.hear()[value::EXEC_TYPE], fill);
    }
}

#[test]
fn jspurefix_trades() {
    const ORDERS: usize = 200;
    const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/jspurefix");
    let site = FixVenue::new();
    let mut command = installed("node", "nodejs");
    command.arg(format!("{FOLDER}/day.js")).arg(site.address.ip().to_string());
    command.args([site.address.port().to_string(), site.secret("ALFA01")]);
    command.args([site.venue.path("jspurefix"), ORDERS.to_string()]);
    let mut client = Client::start(&mut command);
    client.read(ORDERS);
    compare(&client.reports, &facts(&site.events(), 1), ORDERS);
}
