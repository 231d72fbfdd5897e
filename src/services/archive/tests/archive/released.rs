//! Tests that this program verifies archives of released programs.

use std::path::Path;

use rialto_archive::{archives, verify};

#[test]
fn archives_of_both_releases_are_valid() {
    for (format, days, last) in [("format-1", 1, "2612180001"), ("format-2", 3, "2612260003")] {
        let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/released");
        let found = archives(&released.join(format).join("archive")).unwrap();
        let mut verified: Vec<_> = found.iter().map(|day| verify(day).unwrap().manifest).collect();
        assert_eq!(verified.len(), days);
        let manifest = verified.pop().unwrap();
        assert_eq!(manifest.session, last);
        let rows = |table| manifest.files_of(table).map(|file| file.rows).sum::<u64>();
        assert!(rows("executions") > 100 && rows("orders") > 100, "{manifest:?}");
    }
}
