//! The checker's short run: some faults, three short days, and no limits in seconds. Also its soak.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

const PYTHON: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../.python/bin/python");

#[test]
fn a_venue_keeps_its_rules_under_faults_and_the_rules_find_planted_ones() {
    short_run(&[]);
}

fn short_run(options: &[&str]) {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let mut checker = Command::new(env!("CARGO_BIN_EXE_rialto-checker"));
    checker.arg(folder.path().join("run")).args(["--python", PYTHON]);
    checker.args(["--day-seconds", "15", "--election-ms", "1000"]).args(options);
    checker.args([
        "--faults",
        "night,revoke-key,destroy-leader,suspend,stop-firm,revoke-secret,repeat-transfer",
    ]);
    checker.args(["--seed", &std::env::var("RIALTO_SEED").unwrap_or_else(|_| "1".to_owned())]);
    let status = checker.status().unwrap();
    assert!(status.success(), "its logs are kept in {}", folder.keep().display());
}

/// Stands in for the checker, whose rounds take hours. It has a finding with seed 9.
const ROUND: &str = r#"#!/bin/sh
[ "$5" != 9 ] || found='"a leak"'
printf '{"seconds":%s,"seed":%s,"findings":[%s],"longest_outage_ms":%s,' "$3" "$5" "$found" "$5"
printf '"processes":{"node1":{"files":[%s,%s],"looks":1}}}' $((20 - $5)) "$5"
[ -z "$found" ]
"#;

#[test]
fn a_soak_of_many_orders_runs_in_rounds_until_one_has_findings() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    for suffix in ["", "-venue", "-api", "-fix", "-desk", "-reporter", "-archive", "-metrics"] {
        let name = format!("rialto{suffix}");
        let built = Path::new(env!("CARGO_BIN_EXE_rialto-checker")).with_file_name(&name);
        fs::hard_link(built, folder.path().join(name)).unwrap();
    }
    let checker = folder.path().join("rialto-checker");
    fs::write(&checker, ROUND).unwrap();
    fs::set_permissions(checker, fs::Permissions::from_mode(0o700)).unwrap();
    for (first, last, seconds, findings) in [(1, 4, 20_003, vec![]), (8, 9, 10_001, vec!["a leak"])]
    {
        let mut soak = Command::new(folder.path().join("rialto"));
        soak.args(format!("cluster soak --seconds 20003 --json --seed {first}").split(' '));
        let output = soak.current_dir(&folder).stderr(Stdio::inherit()).output().unwrap();
        let expected = json!({
            "seconds": seconds, "seed": first, "findings": findings, "longest_outage_ms": last,
            "processes": { "node1": { "files": [20 - first, last], "looks": last - first + 1 } },
        });
        assert_eq!(serde_json::from_slice::<Value>(&output.stdout).unwrap(), expected);
        assert_eq!(output.status.success(), findings.is_empty());
        assert_eq!(folder.path().join("rialto-soak").exists(), !findings.is_empty());
    }
}

/// The soak has limits in seconds, so it needs a machine with time to spare.
mod long {
    use super::*;

    #[test]
    fn a_venue_with_dpdk_and_aeron_keeps_its_rules_too() {
        short_run(&["--dpdk-aeron"]);
    }

    #[test]
    fn a_venue_of_the_last_release_with_dpdk_and_aeron_is_upgraded_under_load() {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../released/program.sh");
        let built = Command::new(script).stderr(Stdio::inherit()).output().unwrap();
        assert!(built.status.success());
        let program = String::from_utf8(built.stdout).unwrap();
        let programs = Path::new(program.trim()).parent().unwrap().to_str().unwrap();
        short_run(&["--released", programs, "--dpdk-aeron", "--brokers", "2"]);
    }

    #[test]
    fn a_venue_without_a_service_address_keeps_its_rules_too() {
        short_run(&["--no-service-address"]);
    }

    #[test]
    fn a_venue_with_durability_memory_keeps_its_rules_too() {
        short_run(&["--durability", "memory"]);
    }

    /// It needs root. The part `disks` of `make test-long` makes the same cuts with sound disks.
    #[test]
    fn a_power_cut_finds_syncs_that_do_nothing() {
        let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let mut checker = Command::new(env!("CARGO_BIN_EXE_rialto-checker"));
        checker.arg(folder.path().join("run"));
        checker
            .args("--file-system xfs --ignore-flushes --faults blackout-all --seed 1".split(' '));
        checker.args("--brokers 1 --rate 50 --day-seconds 5 --election-ms 2000".split(' '));
        let output = checker.args(["--patience", "90"]).stderr(Stdio::inherit()).output().unwrap();
        let findings = fs::read_to_string(folder.path().join("run/findings.log"));
        let is_found = findings.is_ok_and(|text| text.lines().any(|it| it.starts_with("History")));
        let said = String::from_utf8_lossy(&output.stdout);
        assert!(is_found && !output.status.success(), "{said}\nsee {}", folder.keep().display());
    }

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
