//! `rialto bench store`.

use std::path::Path;

use crate::page::assert_fills;
use crate::{figures, output, positive, positive_integer};

const SHORT: [&str; 4] = ["--rounds", "1", "--shorten", "1000"];

#[test]
fn directory_in_memory_and_missing_core_are_refused() {
    let said = |arguments: &[&str]| {
        let (output, _) = output(&[&["store"], &SHORT[..], arguments].concat());
        assert_eq!(output.status.code(), Some(1));
        String::from_utf8(output.stderr).unwrap()
    };
    let error = said(&["--disk", "/dev/shm"]);
    assert!(
        error.contains("is in memory, not on a disk; choose another directory with --disk"),
        "{error}"
    );
    let error = said(&["--cores", "0,100000"]);
    assert!(error.contains("core 100000 is not available"), "{error}");
}

mod long {
    use super::*;

    #[test]
    fn every_figure_is_reported_and_no_file_remains() {
        let disk = env!("CARGO_TARGET_TMPDIR");
        let (figures, process) = figures("store", &[&SHORT[..], &["--disk", disk]].concat());
        for key in [
            "append_batch64_per_s",
            "append_batch1_per_s",
            "reader_p50_ns",
            "replay_per_s",
            "day_command_gb",
            "day_event_gb",
            "day_command_mb_per_s",
            "restart_orders",
            "snapshot_bytes",
        ] {
            assert!(positive_integer(&figures[key]), "{key} in {figures}");
        }
        for key in ["restart_ms", "restart_logs_ms", "restart_engine_ms", "restart_since_ms"] {
            assert!(figures[key].is_u64(), "{key} in {figures}");
        }
        for key in ["snapshot_p99_ratio", "snapshot_p99_ratio_same_core"] {
            assert!(positive(&figures[key]), "{key} in {figures}");
        }
        assert!(figures["fdatasync_p50_us"].is_u64(), "{figures}");
        for batch in ["1", "8", "64", "256"] {
            let figures = &figures["disk_mode"][batch];
            assert!(
                positive_integer(&figures["commands_per_s"]) && positive_integer(&figures["bytes"]),
                "{figures}"
            );
            assert!(
                figures["sync_p50_us"].is_u64() && figures["fdatasync_p50_us"].is_u64(),
                "{figures}"
            );
        }
        assert_eq!(figures["host"]["jitter"].as_array().unwrap().len(), 2, "{figures}");
        assert_fills("store", &figures);
        for parent in ["/dev/shm", disk] {
            let left = Path::new(parent).join(format!("rialto-bench-store-{process}"));
            assert!(!left.exists(), "{}", left.display());
        }
    }
}
