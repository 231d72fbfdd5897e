//! `rialto bench feed`.

use std::path::Path;

use crate::{figures, positive_integer};

#[test]
fn every_figure_is_reported_and_no_file_remains() {
    let (figures, process) = figures("feed", &["--rounds", "1", "--shorten", "200"]);
    let left = Path::new("/dev/shm").join(format!("rialto-bench-feed-{process}"));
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
        assert!(positive_integer(&figures[key]), "{key} in {figures}");
    }
    assert!(figures["host"].is_object(), "{figures}");
    assert!(!left.exists(), "{}", left.display());
}
