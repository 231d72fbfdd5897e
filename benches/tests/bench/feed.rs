//! Runs `rialto bench feed` as a user does. Checks that every figure is there and that no file
//! remains, not the measured values.
#![allow(clippy::unwrap_used, reason = "this is a test")]

use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::Value;

#[test]
fn every_figure_is_reported_and_no_file_remains() {
    let mut bench = Command::new(env!("CARGO_BIN_EXE_rialto-bench"));
    bench.args(["feed", "--json", "--rounds", "1", "--shorten", "200"]);
    let child = bench.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let left = Path::new("/dev/shm").join(format!("rialto-bench-feed-{}", child.id()));
    let output = child.wait_with_output().unwrap();
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{stderr}");
    let figures: Value = serde_json::from_slice(&output.stdout).unwrap();
    for key in [
        "events",
        "read_ns",
        "orders_ns",
        "views_ns",
        "views_update_ns",
        "depth10_ns",
        "publish_events_per_s",
        "publish_messages",
        "request_p50_ns",
        "snapshot_orders",
        "snapshot_published_meanwhile",
    ] {
        assert!(figures[key].as_u64().is_some_and(|number| number > 0), "{key} in {figures}");
    }
    assert!(figures["host"].is_object(), "{figures}");
    assert!(!left.exists(), "{}", left.display());
}
