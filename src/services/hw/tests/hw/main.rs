//! Runs `rialto-hw` on snapshots and copies of hosts, and in private networks.
#![expect(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod cores;
mod files;
mod interface;
mod services;
mod tables;

use std::path::{Path, PathBuf};

/// A file of the repository.
fn repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").join(path)
}

fn fixtures() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures")
}
