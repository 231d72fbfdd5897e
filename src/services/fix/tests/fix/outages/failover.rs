//! Sessions move with the leader of a venue of three hosts.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat_with;
use std::net::{TcpListener, TcpStream};
use std::time::Instant;

use rialto_config::venue::Endpoint;
use rialto_harness::fix::buy;
use rialto_harness::{Venue, eventually, must_say, wait_for};

use crate::client::{Client, value};
use crate::log::facts;
use crate::outages::takeover::sell;
use crate::venue::{Dealer, await_mark, plan};

/// The first report of each event, with its `ExecType` and `OrderID`. A repeat must be marked.
fn record(client: &Client) -> Vec<(u64, String, u64)> {
    let (mut seen, mut record) = (BTreeMap::new(), Vec::new());
    for report in client.reports.iter().filter(|report| report[value::EXEC_TYPE] != "8") {
        let [event, order] =
            [value::EXEC_ID, value::ORDER_ID].map(|at| report[at].parse().unwrap());
        if let Some(first) = seen.insert(event, report) {
            assert_eq!(report[value::POSS_RESEND], "Y", "{report:?}");
            assert_eq!(report[..value::POSS_RESEND], first[..value::POSS_RESEND]);
        } else {
            record.push((event, report[value::EXEC_TYPE].clone(), order));
        }
    }
    record
}

/// The `ClOrdID` of each report with this `ExecType`.
fn ids<'a>(client: &'a Client, kind: &str) -> BTreeSet<&'a str> {
    let reports = client.reports.iter().filter(|report| report[value::EXEC_TYPE] == kind);
    reports.map(|report| &report[value::CL_ORD_ID][..]).collect()
}

pub(crate) fn hand_over(venue: &Venue, host: u32) {
    eventually("the lead moves", || {
        venue.leader() == host
            || venue.run(venue.leader(), &["cluster", "transfer", "--to", &host.to_string()]).0
    });
}

#[test]
fn quickfix_and_its_drop_copy_go_on_after_a_hand_over_and_a_destroyed_host() {
    const BURST: usize = 200;
    let mut venue = Venue::start(&plan(3));
    sell(&venue, "5000");
    let [mut trader, mut copies] = ["ALFA01", "ALFACC"].map(|port| {
        let (address, directory) = (venue.public(Endpoint::Fix), venue.folder.join(port));
        let mut client = Client::quickfix_as((port, &venue.secret(port)), address, &directory);
        client.await_logon();
        client
    });
    let mut orders = 0;
    let mut enter = |trader: &mut Client| {
        orders += 1;
        trader.enter(&format!("order-{orders}"), 1, 1, "24");
        format!("order-{orders}")
    };
    for is_destroyed in [false, true] {
        (0..BURST).for_each(|_| drop(enter(&mut trader)));
        trader.read(trader.reports.len() + BURST / 2);
        if is_destroyed {
            venue.wipe(venue.leader());
        } else {
            hand_over(&venue, 2);
        }
        let since = Instant::now();
        // Orders that QuickFIX queues while it is disconnected are rejected.
        loop {
            let id = enter(&mut trader);
            let answer = repeat_with(|| trader.hear()).find(|r| r[value::CL_ORD_ID] == id);
            if answer.unwrap()[value::EXEC_TYPE] == "0" {
                break;
            }
        }
        let told = trader.reports.iter().filter(|report| report[value::EXEC_TYPE] != "8").count();
        let repeats = told - record(&trader).len();
        eprintln!("QuickFIX trades again after {:?}; {repeats} repeats so far", since.elapsed());
    }

    let facts = facts(&venue.directory(venue.leader()).join("logs/events"), 1);
    let log: Vec<_> = facts.iter().map(|f| (f.sequence, f.kind.to_owned(), f.order)).collect();
    for client in [&mut trader, &mut copies] {
        let end = log.last().unwrap().0.to_string();
        while !client.reports.iter().any(|report| report[value::EXEC_ID] == end) {
            client.hear();
        }
        assert_eq!(record(client), log);
    }
    let (accepted, rejected) = (ids(&trader, "0"), ids(&trader, "8"));
    assert_eq!(accepted.len(), facts.iter().filter(|fact| fact.kind == "0").count());
    assert!(accepted.is_disjoint(&rejected) && accepted.len() + rejected.len() == orders);
    assert_eq!(ids(&trader, "F"), accepted);
}

#[test]
fn a_session_follows_a_hand_over_and_returns_to_a_host_with_a_stale_journal() {
    let venue = Venue::start(&plan(3));
    let mut dealer = Dealer::new(&venue);
    let mut last = dealer.enter(&buy("rests", 2, "24"));
    for (host, status) in [(2, "1"), (1, "2")] {
        await_mark(&venue, &last);
        hand_over(&venue, host);
        assert_eq!(dealer.hear(), None);
        sell(&venue, "1");
        last = dealer.receive();
        assert_eq!(last.all([150, 39]), ["F", status]);
        assert_eq!(dealer.repeats, 0);
    }

    // Some engines return to their first host after each connect that succeeds.
    for follower in venue.followers() {
        let address = venue.address(follower, Endpoint::Fix);
        eventually("a follower refuses", || TcpStream::connect(address).is_err());
    }
}

#[test]
fn a_follower_notices_that_another_program_has_taken_the_port_of_fix() {
    let venue = Venue::start(&plan(3));
    let follower = venue.followers()[0];
    let address = venue.address(follower, Endpoint::Fix);
    eventually("its gateway runs", || venue.directory(follower).join("fix/control.sock").exists());
    let _squatter = wait_for("the port is free", || TcpListener::bind(address).ok());
    eventually("the gateway ends", || venue.counter(follower, "companion.fix.restarts") > Some(0));
    must_say(&venue.log_text(follower), &[&format!("cannot listen on {address}")]);
}
