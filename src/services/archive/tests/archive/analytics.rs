//! The views for other engines, on the archive of a venue that trades. `../analytics` has the test.

mod long {
    use rialto_harness::{Scratch, installed, must_say, python, rialto, succeeds};

    const PACKAGE: &str = env!("CARGO_MANIFEST_DIR");

    /// Needs the packages of `hwconfig/setup.sh long`.
    #[test]
    fn duckdb_and_clickhouse_agree_with_the_reporter_on_a_disk_and_in_s3() {
        let (folder, mut lab) = (Scratch::on_disk(), installed("sh", "dash"));
        lab.arg(format!("{PACKAGE}/../../../hwconfig/lab.sh")).arg(python().get_program());
        lab.args(["-B", &format!("{PACKAGE}/tests/analytics/compare.py")]);
        lab.arg(rialto().get_program()).current_dir(&folder);
        must_say(&succeeds(&mut lab), &["the views agree with the reporter"]);
    }
}
