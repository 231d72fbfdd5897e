//! The registry and the rotation of the cluster key, in venues of real nodes.
#![expect(clippy::unwrap_used, reason = "these are tests, their helpers too")]

mod rotation;
mod rows;

use rialto_config::venue::Endpoint;
use rialto_control_plane::registry::{Follower, Grant, Registry, Writer};
use rialto_site::{SOON, Venue, VenuePlan};

/// A venue without companions but the link.
fn start(hosts: u32) -> Venue {
    Venue::start(&VenuePlan::new(hosts).only(&[]))
}

fn operator(venue: &Venue, host: u32) -> Grant {
    Grant::operator(&venue.config(host)).unwrap()
}

/// A writer on a host, which reaches whichever node leads.
fn writer(venue: &Venue, host: u32, grant: Grant) -> Writer {
    let admin = venue.config(host).venue().unwrap().leader(Endpoint::Admin);
    Writer::new(admin.into(), grant).patience(SOON)
}

fn follower(venue: &Venue, host: u32, grant: Grant) -> Follower {
    Follower::open(&venue.config(host).logs().directory, Registry::new(grant)).unwrap()
}

/// The output of a command that succeeds.
#[track_caller]
fn done(venue: &Venue, host: u32, command: &[&str]) -> String {
    let (succeeded, output) = venue.run(host, command);
    assert!(succeeded, "{command:?}: {output}");
    output
}

#[track_caller]
fn refused(venue: &Venue, host: u32, command: &[&str], why: &str) {
    let (succeeded, output) = venue.run(host, command);
    assert!(!succeeded && output.contains(why), "{command:?}: {output}");
}
