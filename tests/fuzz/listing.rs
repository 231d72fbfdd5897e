//! A listing for `rialto market import`.

use std::path::Path;

use rialto::config::market::Market;
use rialto_admin::market::import_listing;

/// A listing gives a valid market file, or problems that name the listing.
pub(crate) fn target(bytes: &[u8]) {
    match import_listing(bytes) {
        Ok(text) => drop(Market::parse(Path::new("market.toml"), &text).unwrap()),
        Err(problems) => {
            let are_named = problems.iter().all(|problem| problem.starts_with("listing: "));
            assert!(are_named && !problems.is_empty(), "{problems:?}");
        }
    }
}
