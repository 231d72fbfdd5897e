//! Orders that are good till canceled, on a venue with all its programs.

use rialto::types::{Conditions, SessionId, Side};
use rialto::wire::ouch::Enter;
use rialto_config::venue::{Endpoint, Program};
use rialto_harness::fix::{buy, replace};
use rialto_harness::{
    Broker, Venue, VenuePlan, credentials, eventually, order, succeeds, wait_for,
};

use crate::venue::Dealer;

#[test]
fn an_order_keeps_its_place_through_a_night_a_failover_and_a_restart_of_each_program() {
    let mut venue = Venue::start(&VenuePlan::new(3).settings("cluster.election_ms = 3000"));
    let mut dealer = Dealer::new(&venue);
    let [_, second, third] = [("a/1", 10), ("b", 20), ("c", 30)]
        .map(|(id, shares)| dealer.enter(&(buy(id, shares, "24") + " 59=1")));
    dealer.send(&(replace("a:2", "a/1", 8, "24") + " 59=1"));
    assert_eq!(dealer.receive().all([150, 151]), ["5", "8"]);
    venue.broker("BETA01").offers(3, "ACME", "24.00");
    assert_eq!(dealer.receive().all([150, 11]), ["F", "a:2"]);

    let lost = venue.leader();
    assert!(venue.run(lost, &["market", "day-end"]).0);
    venue.kill(lost);
    let leader = venue.leader();
    venue.start_host(lost);
    for program in Program::ALL {
        venue.restart(leader, program);
    }
    dealer.log_on();
    let mut attempts = 0..;
    eventually("a parked order is canceled by its OrderID", || {
        dealer.send(&format!("F 11=x{} 37={} 54=1", attempts.next().unwrap(), second.get(37)));
        dealer.receive().get(39) == "4"
    });

    eventually("the day starts", || venue.run(venue.leader(), &["market", "day-start"]).0);
    assert_eq!(dealer.receive().all([150, 378, 11, 38, 14, 151]), ["D", "1", "a:2", "8", "3", "5"]);
    assert_eq!(dealer.receive().all([150, 37]), ["D", third.get(37)]);
    venue.broker("BETA01").offers(6, "ACME", "24.00");
    assert_eq!(dealer.receive().all([11, 32, 14, 39]), ["a:2", "5", "8", "2"]);
    assert_eq!(dealer.receive().all([11, 32, 151]), ["c", "1", "29"]);
}

#[test]
fn a_restore_cancels_an_order_whose_fill_it_may_have_lost() {
    let mut venue = Venue::start(&VenuePlan::new(1).only(&[]));
    let mut beta = venue.broker("BETA01");
    let time_in_force = Conditions::GOOD_TILL_CANCELED;
    beta.enters(Enter { time_in_force, ..order(Side::Buy, 10, "ACME", "24.00") });
    beta.must_hear(&["accepted #1 B 10 ACME 24.00"]);
    venue.stop(1);
    succeeds(&mut venue.command(1, &["restore", "--from-log"]));
    venue.start_host(1);
    let login = credentials(&venue.secrets(), "BETA01").unwrap();
    let to = venue.public(Endpoint::OrderEntry);
    let mut beta = wait_for("it logs in", || Broker::login_to(to, login, SessionId::BLANK, 1).ok());
    beta.must_hear(&["system S", "replaced #0 by #1 B 10 ACME 24.00", "canceled #1 10 Z"]);
}
