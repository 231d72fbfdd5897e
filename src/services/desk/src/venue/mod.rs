//! The desk's state in the replicated log of a venue.
//!
//! Rows of the audit are notes: events that store no row of the registry, so no full table can
//! refuse them. Every host's desk derives its `audit` table from the notes. What a host needs even
//! if it lacks old notes is in rows: the staff, open proposals, the last action's number, the
//! blocklist and the keys of applications.

mod archive;
pub(crate) mod gaps;
mod index;
mod ledger;
pub(crate) mod migrate;
mod notes;
mod reasons;
mod rows;
mod staff_file;

use std::path::Path;

use rialto_admin::AdminError;
use rialto_config::Config;
use rialto_config::venue::Venue;

pub(crate) use self::archive::{days, removed_days};
pub(crate) use self::index::{Index, read_archive};
pub(crate) use self::ledger::Ledger;
pub(crate) use self::reasons::Reasons;
use crate::error::DeskError;

/// Loads the configuration that a flag, the environment or the default path names.
pub(crate) fn load(flag: Option<&Path>) -> Result<Config, DeskError> {
    let load = || Config::load(&rialto_config::locate(flag)?);
    Ok(load().map_err(AdminError::from)?)
}

/// The venue's settings. A bare node has no desk.
pub(crate) fn of(config: &Config) -> Result<&Venue, DeskError> {
    let message = "the desk needs a venue, and the node's configuration has no table [venue]: \
                   `rialto migrate` adds it";
    config.venue().ok_or_else(|| DeskError::Invalid(message.to_owned()))
}
