//! `rialto bench page` with the documentation's page and the results of real runs.

use std::fs;

use serde_json::Value;

use crate::output;

/// The page with padded cells, so that a written cell differs even if its figure is the same.
fn padded() -> String {
    include_str!("../../../docs/reference/performance.md").replace(" |", "  |")
}

/// Writes a result into a copy of the page. Returns the copy, or the error if it stayed as it was.
fn write(run: &str, result: &Value) -> Result<String, String> {
    let directory = tempfile::tempdir().unwrap();
    let [json, page] = ["run.json", "page.md"].map(|name| directory.path().join(name));
    fs::write(&json, result.to_string()).unwrap();
    fs::write(&page, padded()).unwrap();
    let (done, _) = output(&["page", json.to_str().unwrap(), page.to_str().unwrap(), "--run", run]);
    let page = fs::read_to_string(page).unwrap();
    if done.status.success() {
        return Ok(page);
    }
    assert_eq!(page, padded());
    Err(String::from_utf8(done.stderr).unwrap())
}

/// Checks that `result` has every figure that the page takes from `run`, and changes no other row.
pub(crate) fn assert_fills(run: &str, result: &Value) {
    let (page, old) = (write(run, result).unwrap(), padded());
    assert!(page != old && page.lines().count() == old.lines().count(), "{page}");
    for (row, _) in page.lines().zip(old.lines()).filter(|(now, before)| now != before) {
        assert!(['.', '`'].iter().any(|end| row.contains(&format!("| `{run}{end}"))), "{row}");
        assert!(!row.contains("not measured"), "{row}");
    }
}

/// The benchmarks that no other test of this program runs, except `api`, which needs `wrk`.
#[cfg(feature = "dpdk")]
mod long {
    use super::*;
    use crate::figures;

    #[test]
    fn a_result_is_written_only_under_the_name_of_its_run() {
        let (result, _) = figures("feed", &["--rounds", "1", "--shorten", "200"]);
        assert_fills("feed", &result);
        assert!(write("fed", &result).unwrap_err().contains("no key begins with \"fed\""));
        assert!(write("store", &result).unwrap_err().contains("no figure \"store."));
    }

    #[test]
    fn the_engine_and_the_services_have_the_figures_of_the_page() {
        let _alone = crate::alone();
        for (bench, arguments) in [
            ("engine", "--rounds 1 --shorten 1000"),
            ("fix", "--seconds 1 --sessions 2"),
            ("report", "--events 100000"),
        ] {
            let (result, _) = figures(bench, &arguments.split(' ').collect::<Vec<_>>());
            assert_fills(bench, &result);
        }
    }

    #[test]
    fn the_drill_has_the_figures_of_the_page() {
        let _alone = crate::alone();
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let faults = ["--kills=1", "--pauses=1", "--partitions=1", "--unplugs=1"];
        let mut drill = rialto_harness::rialto();
        drill.args(["cluster", "drill", "--json"]).args(faults).current_dir(&directory);
        let printed = rialto_harness::prints(&mut drill);
        assert_fills("cluster-long", &serde_json::from_str(&printed).unwrap());
    }
}
