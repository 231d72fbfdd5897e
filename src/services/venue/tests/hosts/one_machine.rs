//! A cluster on the loopback interface.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use rialto_config::venue::{Endpoint, Program};
use rialto_site::{SOON, Venue, VenuePlan, eventually};

/// Waits until the service address leads to the API server that takes orders.
fn await_leading_api(venue: &Venue) {
    eventually("the leader's API answers", || {
        let Ok(mut server) = TcpStream::connect(venue.public(Endpoint::Api)) else { return false };
        server.set_read_timeout(Some(SOON)).unwrap();
        let mut answer = String::new();
        let asked = server.write_all(b"GET /leader HTTP/1.0\r\nHost: localhost\r\n\r\n");
        asked.and_then(|()| server.read_to_string(&mut answer)).is_ok() && answer.contains(" 200 ")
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
