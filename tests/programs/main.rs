//! The commands of `rialto` and the recipes of the pages, run as a user runs them.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod archive;
mod demo;
mod readme;
mod simulation;

use tempfile::TempDir;

/// A directory on the file system of the build, removed when it is dropped.
fn scratch() -> TempDir {
    tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap()
}
