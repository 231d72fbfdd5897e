//! A session over the end of trading days, and what operators do to trades.

use std::fs;

use rialto_config::venue::Program;
use rialto_harness::eventually;
use rialto_harness::fix::{buy, cancel, replace};
use rialto_harness::process::suspend;

use crate::Broker;
use crate::client::{Client, value};
use crate::orders::trading::beta_offers;
use crate::site::FixVenue;

/// Type, state, id, executed and open shares of a report. The firm's drop copy must have the same.
fn both(client: &mut Client, copies: &mut Broker) -> [String; 5] {
    let report = client.hear();
    let values =
        [value::EXEC_TYPE, value::ORD_STATUS, value::CL_ORD_ID, value::CUM_QTY, value::LEAVES_QTY];
    let values = values.map(|place| report[place].clone());
    let copy = copies.receive();
    assert_eq!(copy.all([150, 39, 11, 14, 151]), values, "{copy:?}");
    assert_eq!(copy.all([17, 797]), [&report[value::EXEC_ID], "Y"]);
    values
}

fn await_ports(site: &FixVenue, count: u64) {
    eventually("the exchange takes orders or not", || site.counters()["fix.ports_up"] == count);
}

#[test]
fn quickfix_goes_on_from_one_trading_day_to_the_next() {
    let mut site = FixVenue::new();
    let (mut copies, mut client) = (site.copies(), Client::quickfix(&site));
    beta_offers(&site, 1);
    client.enter("rests", 1, 100, "24");
    assert_eq!(both(&mut client, &mut copies), ["0", "0", "rests", "0", "100"]);
    client.enter("trades", 1, 60, "25");
    assert_eq!(both(&mut client, &mut copies), ["0", "0", "trades", "0", "60"]);
    assert_eq!(both(&mut client, &mut copies), ["F", "2", "trades", "60", "0"]);
    let trade = client.reports.last().unwrap().clone();
    let (report, number) = (&trade[value::EXEC_ID], &trade[value::SECONDARY_EXEC_ID]);

    // An operator gives the trade another price, and then undoes it.
    site.venue.operate(&["correct", "--match", number, "--price", "24.90", "--yes"]);
    assert_eq!(both(&mut client, &mut copies), ["G", "2", "trades", "60", "0"]);
    let corrected = client.reports.last().unwrap();
    assert_eq!(&corrected[value::EXEC_REF_ID], report);
    assert_eq!(corrected[value::LAST_PX], "24.90");
    site.venue.operate(&["bust", "--match", number, "--yes"]);
    assert_eq!(both(&mut client, &mut copies), ["H", "4", "trades", "0", "0"]);
    assert_eq!(&client.reports.last().unwrap()[value::EXEC_REF_ID], report);

    // With the day its orders end, and between two days there are none.
    site.venue.operate(&["day-end"]);
    assert_eq!(both(&mut client, &mut copies), ["C", "C", "rests", "0", "0"]);
    await_ports(&site, 0);
    client.enter("late", 1, 1, "24");
    assert_eq!(client.hear()[value::EXEC_TYPE], "8");

    // The next one begins in the same session, and ids may be used again.
    site.venue.operate(&["day-start"]);
    await_ports(&site, 1);
    client.enter("rests", 1, 100, "24");
    assert_eq!(both(&mut client, &mut copies), ["0", "0", "rests", "0", "100"]);

    // The gateway is not there when the day ends. It reports that on the next day.
    suspend(site.venue.companion(1, Program::Fix));
    site.venue.next_day();
    site.restart_gateway();
    let mut copies = copies.come_back(site.address, &site.secret("ALFACC"));
    assert_eq!(both(&mut client, &mut copies), ["C", "C", "rests", "0", "0"]);
    client.enter("today", 1, 100, "24");
    assert_eq!(both(&mut client, &mut copies), ["0", "0", "today", "0", "100"]);
}

#[test]
fn a_trade_of_the_morning_is_amended_after_lunch_also_by_a_gateway_that_has_started_since() {
    let mut site = FixVenue::new();
    let (mut copies, mut client) = (site.copies(), Client::quickfix(&site));
    beta_offers(&site, 1);
    client.enter("a", 1, 60, "25");
    both(&mut client, &mut copies);
    assert_eq!(both(&mut client, &mut copies), ["F", "2", "a", "60", "0"]);
    let trade = client.reports.last().unwrap().clone();
    let number = &trade[value::SECONDARY_EXEC_ID];
    for (command, ports) in [("day-end", 0), ("day-start", 1)] {
        site.venue.operate(&[command]);
        await_ports(&site, ports);
    }
    client.enter("a", 1, 100, "24");
    assert_eq!(both(&mut client, &mut copies), ["0", "0", "a", "0", "100"]);
    site.venue.operate(&["correct", "--match", number, "--price", "24.90", "--yes"]);
    assert_eq!(both(&mut client, &mut copies), ["G", "2", "a", "60", "0"]);
    suspend(site.venue.companion(1, Program::Fix));
    assert!(
        !fs::exists(site.venue.path("fix/checkpoint")).unwrap(),
        "it must read the morning again"
    );
    site.restart_gateway();
    let mut copies = copies.come_back(site.address, &site.secret("ALFACC"));
    site.venue.operate(&["bust", "--match", number, "--yes"]);
    assert_eq!(both(&mut client, &mut copies), ["H", "4", "a", "0", "0"]);
    assert_eq!(client.reports.last().unwrap()[value::EXEC_REF_ID], trade[value::EXEC_ID]);
}

#[test]
fn a_long_journal_is_cut_once_its_broker_has_logged_on_again() {
    // Each has two reports, which take over a megabyte together.
    const ORDERS: usize = 3_000;
    let site = FixVenue::with("fix.journal_mib = 1");
    let journal = site.venue.path("fix/ALFA.journal");
    let bytes = || fs::metadata(&journal).unwrap().len();
    let mut broker = site.alfa();
    for first in (0..ORDERS).step_by(100) {
        for number in first..first + 100 {
            broker.enter(&format!("o{number}"), "1", "1", "24.00");
        }
        for _ in 0..100 {
            assert_eq!(broker.receive().get(150), "0");
        }
    }
    site.venue.operate(&["day-end"]);
    for _ in 0..ORDERS {
        assert_eq!(broker.receive().get(150), "C");
    }
    let long = bytes();
    assert!(long > 1 << 20);
    site.venue.operate(&["day-start"]);
    let logout = loop {
        let message = broker.hear_any().unwrap();
        assert_eq!(message.get(34), broker.expected.to_string());
        broker.expected += 1;
        // The gateway first makes sure that the broker has all reports.
        let ["1", id] = message.all([35, 112]) else { break message };
        broker.send("0", &[(112, id)]);
    };
    assert_eq!(logout.get(35), "5");
    assert!(logout.get(58).contains("log on again"), "{logout:?}");
    broker.send("5", &[]);
    assert_eq!(broker.hear(), None);

    // He asks for nothing after his logon, so he has all that was sent before.
    let mut broker = broker.come_back(site.address, &site.secret("ALFA01"));
    assert!(bytes() >= long);
    eventually("the journal is cut", || {
        broker.send("0", &[]);
        bytes() < long / 10
    });
    await_ports(&site, 1);
    broker.enter("o1", "1", "1", "24.00");
    assert_eq!(broker.receive().all([150, 11]), ["0", "o1"]);
}

#[test]
fn a_request_that_is_resent_between_two_days_does_not_wait_for_the_next() {
    let mut site = FixVenue::new();
    site.venue.operate(&["day-end"]);
    site.restart_gateway();
    let mut broker = site.alfa();
    assert_eq!(broker.ask(buy("late", 1, "24") + " 97=Y").all([150, 103]), ["8", "2"]);
    assert_eq!(broker.ask(cancel("stop", "late") + " 97=Y").all([35, 102]), ["9", "1"]);
}

#[test]
fn a_replace_that_is_resent_on_the_next_day_is_rejected_unless_it_was_carried_out() {
    let site = FixVenue::new();
    let mut broker = site.alfa();
    broker.answers([buy("a", 1, "24"), buy("b", 1, "24"), replace("done", "a", 2, "24")]);
    site.venue.operate(&["day-end"]);
    assert_eq!([broker.receive(), broker.receive()].map(|end| end.get(150) == "C"), [true; 2]);
    await_ports(&site, 0);
    site.venue.operate(&["day-start"]);
    await_ports(&site, 1);
    let resent = [("done", "a"), ("lost", "b")].map(|(id, of)| replace(id, of, 2, "24") + " 43=Y");
    broker.together(&resent);
    assert_eq!(broker.receive().all([35, 11, 102]), ["9", "lost", "1"]);
}
