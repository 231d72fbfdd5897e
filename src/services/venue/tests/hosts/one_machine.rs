//! A cluster on the loopback interface.

use rialto_config::venue::{Endpoint, Program};
use rialto_harness::{Caller, Venue, VenuePlan, eventually};

/// Waits until the service address leads to the API server that takes orders.
fn await_leading_api(venue: &Venue) {
    let server = Caller::new(venue.public(Endpoint::Api), None);
    eventually("the leader's API answers", || {
        server.try_get("/leader").is_some_and(|it| it.status == 200)
    });
}

#[test]
fn the_service_address_follows_the_leader_and_a_wiped_founder_joins() {
    let mut venue = Venue::start(&VenuePlan::new(3).only(&[Program::Api]));
    await_leading_api(&venue);
    assert!(!venue.config(1).control().founding().exists());
    venue.wipe(1);
    await_leading_api(&venue);
    venue.join(1);
    venue.start_host(1);
    venue.await_ready(1);
    let files = [1, 2, 3].map(|host| std::fs::read(venue.config_file(host)).unwrap());
    assert!(files[0] == files[1] && files[1] == files[2]);
    eventually("the new host has the market", || venue.run(1, &["book", "ACME"]).0);
}

#[test]
fn hosts_that_would_sleep_for_a_whole_election_timeout_elect_a_leader_and_trade() {
    let plan = VenuePlan::new(3).only(&[]).settings("placement.idle_sleep_us = 1000000");
    let mut venue = Venue::start(&plan);
    venue.kill(1);
    assert_ne!(venue.leader(), 1);
    let mut alfa = venue.broker("ALFA01");
    alfa.buys(10, "ACME", "25.00");
    while !alfa.hears().starts_with("accepted") {}
}
