//! Reads the rows from an event log.

use std::path::Path;

use rialto_event_store::{Reader, StoreError};
use rialto_protocol::types::Nanos;

use super::error::RegistryError;
use super::grant::Grant;
use super::rows::Registry;

impl Registry {
    /// Reads all tables from a node's directory of logs. The node need not run.
    ///
    /// # Errors
    /// The log cannot be read.
    pub fn read(logs: &Path, grant: Grant) -> Result<Self, RegistryError> {
        let empty = Self::new(grant);
        Reader::open(&logs.join("events"))?.despite_retention(|events| {
            let mut registry = empty.clone();
            seek_last_day(events)?;
            events
                .read_rare(events.committed(), &mut |record| drop(registry.learn(record.lines)))?;
            Ok(registry)
        })
    }
}

/// Moves a reader to the last start of a day, which repeats all rows.
pub(crate) fn seek_last_day(events: &mut Reader) -> Result<(), StoreError> {
    events.seek(events.last_day(Nanos::MAX)?.unwrap_or(events.beginning().end))
}
