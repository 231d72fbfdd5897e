//! A file of a recorded market, in any of the formats of `rialto replay`.

use std::path::Path;

/// The file is converted into orders that leave no book crossed, or the error names the file.
pub(crate) fn target(bytes: &[u8]) {
    if let Err(error) = rialto::cli::replay::dry_run(Path::new("ACME.csv"), bytes) {
        assert!(error.to_string().starts_with("ACME.csv"), "{error}");
    }
}
