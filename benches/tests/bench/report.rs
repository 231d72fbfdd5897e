//! `rialto bench report`.

use crate::{figures, output};

#[test]
fn the_bench_makes_a_day_that_agrees_with_the_engine_to_the_last_unit() {
    let scratch = tempfile::tempdir_in("/dev/shm").unwrap();
    let directory = scratch.path().join("bench");
    let arguments = ["--reconcile", "--events", "190000", "--dir", directory.to_str().unwrap()];
    let (measured, _) = figures("report", &arguments);
    assert_eq!(measured["differences"], 0, "{measured}");
    assert!(measured["orders"].as_u64().unwrap() > 10_000, "{measured}");
    assert!(!directory.exists());
}

#[test]
fn a_directory_that_exists_is_refused_and_kept() {
    let directory = tempfile::tempdir().unwrap();
    let (output, _) = output(&["report", "--dir", directory.path().to_str().unwrap()]);
    assert!(!output.status.success() && directory.path().exists(), "{output:?}");
}
