//! The checker's short run: some faults, three short days, and no limits in seconds. Also its soak.

use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

const PYTHON: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../.python/bin/python");

#[test]
fn a_venue_keeps_its_rules_under_faults_and_the_rules_find_planted_ones() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let mut checker = Command::new(env!("CARGO_BIN_EXE_rialto-checker"));
    checker.arg(folder.path().join("run")).args(["--python", PYTHON]);
    checker.args(["--day-seconds", "15", "--election-ms", "1000"]);
    checker.args([
        "--faults",
        "night,revoke-key,destroy-leader,suspend,revoke-secret,repeat-transfer",
    ]);
    checker.args(["--seed", &std::env::var("RIALTO_SEED").unwrap_or_else(|_| "1".to_owned())]);
    let status = checker.status().unwrap();
    assert!(status.success(), "its logs are kept in {}", folder.keep().display());
}

/// The soak has limits in seconds, so it needs a machine with time to spare.
mod long {
    use super::*;

    #[test]
    fn cluster_soak_reports_what_the_checker_has_measured() {
        let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let rialto = Path::new(env!("CARGO_BIN_EXE_rialto-checker")).with_file_name("rialto");
        let mut soak = Command::new(rialto);
        soak.args("cluster soak --seconds 30 --seed 1 --brokers 2 --rate 20 --json".split(' '));
        // An operator's variable must not lead the soak's commands to another venue.
        soak.current_dir(&folder).env("RIALTO_CONFIG", "no-such-file");
        let output = soak.stderr(Stdio::inherit()).output().unwrap();
        let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        assert!(output.status.success(), "{report}; its logs are in {}", folder.keep().display());
        assert!(!folder.path().join("rialto-soak").exists());
        assert_eq!((&report["findings"], &report["visitors"]["refused"]), (&json!([]), &json!([])));
        let number = |key: &str| report.pointer(&format!("/{key}")).and_then(Value::as_u64);
        let positive = "seed,seconds,orders,feed_messages,requests_answered,longest_outage_ms,disk_mib,\
            visitors/orders,visitors/readers,visitors/changes,processes/node1/memory_mib/1,\
            processes/web server/files/1,processes/reporter/looks";
        positive.split(',').for_each(|key| assert!(number(key) > Some(0), "{key}: {report}"));
        let present =
            "companion_kills,requests_unanswered,visitors/repeated,visitors/reconnections";
        present.split(',').for_each(|key| assert!(number(key).is_some(), "{key}: {report}"));
        assert_eq!(
            ["visitors/lost", "visitors/gaps", "visitors/wrong_books"].map(number),
            [Some(0); 3]
        );
        let fault = report["leader_faults"].as_object().unwrap().values().next().unwrap();
        assert!(["times", "p50_ms", "max_ms"].iter().all(|key| fault[key].is_u64()), "{report}");
    }
}
