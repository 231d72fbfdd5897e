//! Finds the actions that a restore of an older log may have lost.
//!
//! With each action the desk keeps the end of the command log that the action depends on. If a log
//! does not have that history, the action is in doubt. The event log would not do: it is derived
//! anew after a restore, and does not grow while the market is idle.

use std::path::Path;

use rialto_admin::AdminError;
use rialto_control_plane::ControlPlane;
use rialto_event_store::{Cursor, Place, Reader, StoreError};
use rialto_protocol::types::Position;

use crate::client::timestamp;
use crate::desk::Desk;
use crate::error::DeskError;

/// The newest frame of a command log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogEnd {
    pub(crate) cursor: Cursor,
    /// Log time, in ns since 1970.
    pub(crate) time: u64,
}

impl LogEnd {
    /// The end of the command log in a node's directory of logs, if a node has written it.
    pub(crate) fn in_directory(logs: &Path) -> Result<Option<Self>, DeskError> {
        let end = || {
            ControlPlane::of_logs(logs).logs()?.map_or(Ok(None), |tail| Self::of(tail.commands()))
        };
        Ok(end().map_err(AdminError::from)?)
    }

    fn of(mut log: Reader) -> Result<Option<Self>, StoreError> {
        let end = log.committed();
        if end <= log.beginning().end {
            return Ok(None);
        }
        let frame = log.frame_containing(Position(end.0 - 1))?;
        Ok(Some(Self { cursor: Cursor::after(&frame), time: frame.header.time.0 }))
    }
}

impl Desk {
    /// Compares the actions with a command log that was newly opened, and records those in doubt.
    /// Returns false, and records nothing, if the log may still be catching up with one of them.
    pub(crate) fn compare_with_log(&self, log: &Reader) -> Result<bool, DeskError> {
        // A venue's audit is in the log, and is restored with it.
        if self.grant.is_some() {
            return Ok(true);
        }
        let Some(end) = LogEnd::of(log.clone()).map_err(AdminError::from)? else {
            return Ok(false);
        };
        let kept = self.audit_log().log_ends(end)?;
        let mut doubted = Vec::new();
        for (number, LogEnd { cursor, time }) in kept {
            match cursor.find(log).map_err(AdminError::from)? {
                Place::Found(_) | Place::Retired { .. } => {}
                Place::Shorter if end.time <= time => return Ok(false),
                Place::Shorter | Place::Diverged => doubted.push(number),
            }
        }
        let Some(&first) = doubted.first() else { return Ok(true) };
        let mut audit_log = self.audit_log();
        let warning = format!(
            "the node's log was restored from an older copy: actions from number {first} of {} UTC \
             on may be lost",
            timestamp(audit_log.case(first)?.time)
        );
        audit_log.doubt(&doubted, &warning)?;
        tracing::warn!("{warning}; check and repeat the actions {doubted:?}");
        Ok(true)
    }
}
