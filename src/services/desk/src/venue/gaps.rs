//! Keeps an action from being executed twice by a host that has its older rows from the archive,
//! and still lacks a later day with its outcome.

use rialto_control_plane::registry::Table;

use super::rows::PROPOSAL;
use crate::audit_log::AuditLog;
use crate::error::DeskError;

pub(crate) const BEFORE_GAP: &str = "this host lacks a later part of the audit, which may show \
    that the action has ended; wait until its archive has all days";

impl AuditLog {
    /// Whether rows of an action may be missing. They are not if it was approved after the last gap
    /// of the audit, or if the registry still has its proposal.
    pub(crate) fn may_lack_rows(&self, action: u64) -> Result<bool, DeskError> {
        let gap = self.missing()?.into_iter().map(|gap| *gap.end()).max();
        let Some(gap) = gap else { return Ok(false) };
        let key = format!("{PROPOSAL}{action}");
        let approvals = self.numbers(&format!(
            "SELECT sequence FROM batches, json_each(batches.json, '$.entries') WHERE sequence > \
             {gap} AND value ->> 'action' = {action} AND value ->> 'event' = 'approved'"
        ))?;
        Ok(approvals.is_empty()
            && self.index.ledger.registry().version(Table::PROPOSALS, &key).is_none())
    }
}
