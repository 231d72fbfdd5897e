//! The commands of `rialto report`: arguments in, text out.

pub(crate) mod ask;
mod auditor;
pub(crate) mod bench;
mod database;
mod keeping;
pub(crate) mod load;
mod output;
pub(crate) mod people;
pub(crate) mod run;
pub(crate) mod status;

use std::time::{SystemTime, UNIX_EPOCH};

use rialto_protocol::types::Nanos;
use rialto_reports::Location;
use rialto_runtime::logging::tell;
use rialto_runtime::sys::owner::become_owner;

/// The help of `--archive`.
const ARCHIVE: &str =
    "Directory of `rialto archive eod`, for events that the node has removed from its logs";

/// Writes a message to standard error.
fn say(words: &str) {
    tell("rialto", words);
}

/// Lets root use a SQLite file as its owner. A reader too makes files beside it.
fn become_owner_of(database: &Location) {
    if let Location::File(file) = database {
        become_owner(file);
    }
}

/// Whether the log has more than warnings.
fn says_all() -> bool {
    !std::env::var("RUST_LOG").is_ok_and(|level| matches!(level.as_str(), "warn" | "error" | "off"))
}

/// The time of the system's clock.
fn now() -> Nanos {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Nanos(u64::try_from(now.as_nanos()).unwrap_or_default())
}
