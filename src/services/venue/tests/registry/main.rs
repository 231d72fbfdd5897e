//! The registry and the rotation of the cluster key, in venues of real nodes.
#![expect(clippy::unwrap_used, reason = "these are tests, their helpers too")]

mod rotation;
mod rows;

use std::time::Duration;

use rialto_control_plane::registry::{Change, Grant, Registry, RegistryError, Writer, all_tables};
use rialto_control_plane::{ControlPlane, Events, Projection};
use rialto_harness::{SOON, Venue, VenuePlan};

/// A venue without companions but the link.
fn start(hosts: u32) -> Venue {
    Venue::start(&VenuePlan::new(hosts).only(&[]))
}

fn operator(venue: &Venue, host: u32) -> Grant {
    Grant::operator(&venue.config(host)).unwrap()
}

/// A writer on a host, which reaches whichever node leads.
fn writer(venue: &Venue, host: u32, grant: Grant) -> Writer {
    ControlPlane::with_grant(&venue.config(host), grant).writer().timeout(SOON)
}

/// The writes that a test has not seen yet.
#[derive(Default)]
struct Changes(Vec<Change>);

impl Projection for Changes {
    fn change(&mut self, change: Change, _: u64, _: &Registry) {
        self.0.push(change);
    }
}

/// Reads the log of a host. Each call returns the new writes.
struct Follower(Events<Changes>);

impl Follower {
    fn poll(&mut self) -> Result<Vec<Change>, RegistryError> {
        self.wait_for(0, SOON)
    }

    fn wait_for(&mut self, version: u64, time: Duration) -> Result<Vec<Change>, RegistryError> {
        self.0.wait_for(version, time).map(|()| std::mem::take(&mut self.0.projection.0))
    }

    fn registry(&self) -> &Registry {
        self.0.rows()
    }
}

fn follower(venue: &Venue, host: u32, grant: Grant) -> Follower {
    let plane = ControlPlane::with_grant(&venue.config(host), grant);
    let mut follower = Follower(plane.events(&all_tables()));
    follower.poll().unwrap();
    follower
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
