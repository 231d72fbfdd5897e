//! Tests of the engine as a whole: scenarios in the notation of `tests/golden`, a naive exchange as
//! an oracle, and the rules of the event log.
//!
//! They see only commands, events and views, not how the engine works inside. With the feature
//! `scenarios`, the tests of higher layers play their days through [`days`] and [`forging`].
#![allow(clippy::unwrap_used, reason = "these are tests, their helpers too")]
#![cfg_attr(not(test), allow(dead_code, unused_imports, reason = "built without the tests"))]

#[cfg(test)]
mod auctions;
#[cfg(test)]
mod capacity;
pub mod days;
#[cfg(test)]
mod every_field;
#[cfg(test)]
mod fast_path;
#[cfg(test)]
mod feed;
#[cfg(test)]
mod forged;
pub mod forging;
#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod golden;
#[cfg(test)]
mod hostile;
#[cfg(test)]
mod id_window;
mod invariants;
#[cfg(test)]
mod log;
mod naive;
mod notation;
mod oracle;
#[cfg(test)]
mod outcomes;
#[cfg(test)]
mod protection;
#[cfg(test)]
mod replay;
#[cfg(test)]
mod snapshot;
#[cfg(test)]
mod state_hash;
#[cfg(test)]
mod version;
mod world;

use proptest::test_runner::{Config, FileFailurePersistence};

/// Runs this many random cases, after the failed ones that are kept beside the test's file.
fn cases(cases: u32) -> Config {
    let kept = Box::new(FileFailurePersistence::WithSource("regressions"));
    Config { cases, failure_persistence: Some(kept), ..Config::default() }
}
