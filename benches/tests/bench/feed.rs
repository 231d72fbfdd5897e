//! `rialto bench feed`.

use std::path::Path;

use crate::{figures, positive_integer};

mod long {
    use super::*;

    #[test]
    fn every_figure_is_reported_and_no_file_remains() {
        let (figures, process) = figures("feed", &["--rounds", "1", "--shorten", "200"]);
        let left = Path::new("/dev/shm").join(format!("rialto-bench-feed-{process}"));
        for key in [
            "events",
            "read_ns",
            "orders_ns",
            "views_ns",
            "depth10_ns",
            "publish_events_per_s",
            "publish_messages",
            "request_p50_ns",
            "snapshot_orders",
            "snapshot_published_meanwhile",
        ] {
            assert!(positive_integer(&figures[key]), "{key} in {figures}");
        }
        // An update is the difference of two timings, so 0 is a result. Each figure is rounded up.
        let of = |key: &str| figures[key].as_u64().unwrap();
        for view in ["orders", "views"] {
            let difference = of(&format!("{view}_ns")).saturating_sub(of("read_ns"));
            assert!(of(&format!("{view}_update_ns")).abs_diff(difference) <= 1, "{figures}");
        }
        assert!(figures["host"].is_object(), "{figures}");
        assert!(!left.exists(), "{}", left.display());
    }
}
