//! The desk's access to the log of a venue: it follows the host's own copy, and writes at the
//! leader.

use std::time::Duration;

use rialto_control_plane::registry::{Registry, RegistryError, Table, Write, Writer, all_tables};
use rialto_control_plane::{ControlPlane, Events};
use rialto_event_store::{Reader, Stall, TailState};

use super::notes::Collector;
use crate::error::DeskError;

/// How long a committed write may take to appear in this host's log.
const APPLY_TIMEOUT: Duration = Duration::from_secs(10);

/// The registry and the audit as this host's log has them, and a writer.
#[derive(Debug)]
pub(crate) struct Ledger {
    pub(super) plane: ControlPlane,
    pub(super) events: Events<Collector>,
    writer: Writer,
}

impl Ledger {
    pub(crate) fn new(plane: &ControlPlane, writer: Writer) -> Self {
        Self { plane: plane.clone(), events: plane.events(&all_tables()), writer }
    }

    pub(crate) const fn registry(&self) -> &Registry {
        self.events.rows()
    }

    /// Reads this host's event log to its end. Returns a reader at that end, and the logs' state.
    pub(super) fn poll(&mut self) -> Result<(Reader, TailState), DeskError> {
        let state = self.events.poll().map_err(|error| match error {
            RegistryError::NoLog(_) => DeskError::Stalled(Stall::NoWriter.to_string()),
            error => error.into(),
        })?;
        Ok((self.events.reader().expect("the poll has succeeded"), state))
    }

    /// Commits a write, and waits until this host's log has it.
    pub(crate) fn write(&mut self, write: &Write) -> Result<(), DeskError> {
        self.change(|_, writer| writer.write(write))
    }

    /// As [`Ledger::write`], for several writes. `change` returns the version of the last.
    pub(crate) fn change(
        &mut self,
        change: impl FnOnce(&Registry, &mut Writer) -> Result<u64, RegistryError>,
    ) -> Result<(), DeskError> {
        let version = change(self.events.rows(), &mut self.writer)?;
        Ok(self.events.wait_for(version, APPLY_TIMEOUT)?)
    }

    /// Waits until this host has every change that was committed before the call.
    pub(crate) fn synchronise(&mut self) -> Result<(), DeskError> {
        if !self.registry().is_active() {
            return Err(RegistryError::NotActive.into());
        }
        self.write(&Write::note(Table::PROPOSALS, "synchronise", &()))
    }
}
