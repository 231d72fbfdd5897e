//! Passes the ids and terms of requests from the builder of order entry to that of the drop copies.
//! Their reports need these details, and the event log lacks them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use rialto_protocol::types::{ClientOrderId, FirmId, OrderRef};
use rialto_runtime::sync::lock;

use super::ReportBuilder;
use crate::report::{ExecType, Report};

/// Limit on each list of [`Details`]. Beyond it a copy has only what the log has.
const DETAILS_MAX: usize = 65_536;

#[derive(Clone, Debug)]
pub(super) enum Detail {
    /// The whole copy of a reject.
    Reject(Report),
    Cancel(CancelAnswer),
}

/// The answer to a cancel or replace whose order ends, now or after its auction.
#[derive(Clone, Copy, Debug)]
pub(super) struct CancelAnswer {
    pub(super) order: OrderRef,
    pub(super) exec_type: ExecType,
    pub(super) text: &'static str,
    /// The `ClOrdID` of the request.
    pub(super) cl_ord_id: ClientOrderId,
}

/// Shared by all builders of a set of sessions. No other lock is taken while this one is held.
#[derive(Clone, Debug, Default)]
pub(super) struct SharedDetails(Arc<Mutex<Details>>);

/// Details by the sequence of their event.
#[derive(Debug, Default)]
struct Details {
    /// The builder of the drop copies has yet to reach these events.
    unread: BTreeMap<u64, FirmDetail>,
    /// It has passed these events, but a backfill will read them for a drop copy.
    kept: BTreeMap<u64, FirmDetail>,
}

#[derive(Debug)]
struct FirmDetail {
    firm: FirmId,
    detail: Detail,
}

impl SharedDetails {
    pub(super) fn forget_kept(&self) {
        lock(&self.0).kept.clear();
    }
}

impl ReportBuilder {
    /// Stores a detail of the current event, if this firm has a drop copy.
    pub(super) fn store_detail(&self, firm: FirmId, detail: impl FnOnce() -> Detail) {
        if !self.saved.reference.ports.values().any(|port| port.is_drop_copy_of(firm)) {
            return;
        }
        let unread = &mut lock(&self.details.0).unread;
        if unread.len() < DETAILS_MAX {
            unread.insert(self.saved.log.sequence, FirmDetail { firm, detail: detail() });
        }
    }

    /// The stored detail of the current event, if this builder makes drop copies.
    pub(super) fn stored_detail(&self) -> Option<Detail> {
        if !self.routing.has_any_drop_copy() {
            return None;
        }
        let event = self.saved.log.sequence;
        let details = lock(&self.details.0);
        let stored = details.unread.get(&event).or_else(|| details.kept.get(&event))?;
        Some(stored.detail.clone())
    }

    /// Drops the details of the events that were applied, unless a backfill will need them.
    pub(super) fn release_details(&self) {
        let Details { unread, kept } = &mut *lock(&self.details.0);
        while let Some(first) = unread.first_entry()
            && *first.key() <= self.saved.log.sequence
        {
            let (event, stored) = first.remove_entry();
            if kept.len() < DETAILS_MAX && self.has_absent_drop_copy(stored.firm) {
                kept.insert(event, stored);
            }
        }
    }

    /// Whether events were skipped for a drop copy of this firm.
    fn has_absent_drop_copy(&self, firm: FirmId) -> bool {
        let absent = self.served().filter(|session| self.saved.lacks_orders(session));
        let mut ports = absent.filter_map(|session| self.saved.reference.port_of(session));
        ports.any(|port| port.is_drop_copy_of(firm))
    }
}
