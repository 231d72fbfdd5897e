//! The checker's short run: some faults, three short days, and no limits in seconds.

use std::process::Command;

const PYTHON: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../.python/bin/python");

#[test]
fn a_venue_keeps_its_rules_under_faults_and_the_rules_find_planted_ones() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let mut checker = Command::new(env!("CARGO_BIN_EXE_rialto-checker"));
    checker.arg(folder.path().join("run")).args(["--python", PYTHON]);
    checker.args(["--day-seconds", "15", "--election-ms", "1000"]);
    checker.args(["--faults", "revoke-key,destroy-leader,suspend,revoke-secret,repeat-transfer"]);
    checker.args(["--seed", &std::env::var("RIALTO_SEED").unwrap_or_else(|_| "1".to_owned())]);
    let status = checker.status().unwrap();
    assert!(status.success(), "its logs are kept in {}", folder.keep().display());
}
