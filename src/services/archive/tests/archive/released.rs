//! Tests that this program verifies archives of released programs.

use std::path::Path;

use rialto_archive::{archives, verify};

#[test]
fn archives_of_format_1_are_valid() {
    let released =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/released/format-1/archive");
    let found = archives(&released).unwrap();
    assert_eq!(found.len(), 1);
    let verified = verify(&found[0]).unwrap();
    assert_eq!(verified.manifest.session, "2612180001");
    let rows = |table| verified.manifest.files_of(table).map(|file| file.rows).sum::<u64>();
    assert!(rows("executions") > 100 && rows("orders") > 100, "{:?}", verified.manifest);
}
