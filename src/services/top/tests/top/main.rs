//! The operators' view of a real node: in a terminal, over HTTP, and in Prometheus.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod dashboard;
mod metrics;
mod screen;

use std::net::SocketAddr;

use rialto::config::venue::{Endpoint, Program};
use rialto_harness::{Broker, Caller, Venue, VenuePlan, wait_for};

/// A venue without companions.
fn start() -> Venue {
    Venue::start(&VenuePlan::new(1).only(&[]))
}

/// A venue, and the address of its metrics.
fn with_metrics() -> (Venue, SocketAddr) {
    let plan = VenuePlan::new(1).only(&[Program::Metrics]);
    let venue = Venue::start(&plan.settings("metrics.market = true"));
    let address = venue.address(1, Endpoint::Metrics);
    (venue, address)
}

/// BETA sells 100 shares of ACME at 25.00, of which ALFA buys 60. Both stay logged in.
fn trade(venue: &Venue) -> [Broker; 2] {
    let [mut seller, mut buyer] = ["BETA01", "ALFA01"].map(|port| venue.broker(port));
    seller.offers(100, "ACME", "25.00");
    buyer.bids(60, "ACME", "25.00");
    [seller, buyer]
}

/// The status and the body of a server's first answer.
fn get(address: SocketAddr, path: &str) -> (u16, String) {
    let answer = wait_for("the server answers", || Caller::new(address, None).try_get(path));
    (answer.status, answer.text())
}
