//! Passes the ids and terms of requests to the drop copies, whose reports need them. The event log
//! lacks them. Also tells when the drop copies have something to follow.

use std::collections::BTreeMap;

use rialto_protocol::types::event::EventHeader;
use rialto_protocol::types::{ClientOrderId, FirmId, Nanos, OrderRef, PortKind};
use rialto_runtime::sync::lock;

use super::{Port, ReportBuilder, Role};
use crate::report::{ExecType, Report};
use crate::requests::RequestKey;

/// Limit on each list of [`Details`]. Beyond it a copy has only what the log has.
const DETAILS_MAX: usize = 65_536;

#[derive(Clone, Debug)]
pub(super) enum Detail {
    Reject(Report),
    Cancel(CancelAnswer),
}

/// The answer to a cancel or replace with this `ClOrdID`.
#[derive(Clone, Copy, Debug)]
pub(super) struct CancelAnswer {
    pub(super) order: OrderRef,
    pub(super) exec_type: ExecType,
    pub(super) text: &'static str,
    pub(super) id: ClientOrderId,
}

/// By event.
#[derive(Debug, Default)]
pub(crate) struct Details {
    /// The drop copies' follower has yet to reach these.
    unread: BTreeMap<u64, (FirmId, Detail)>,
    /// For drop copies that have yet to log on.
    kept: BTreeMap<u64, (FirmId, Detail)>,
}

/// The firms that have a drop copy logged on.
#[derive(Debug, Default)]
pub(crate) struct Copied {
    firms: Vec<FirmId>,
    has_report: bool,
}

impl Copied {
    /// The session with this port gets a report.
    pub(super) fn note_report(&mut self, port: Option<&Port>) {
        self.has_report |= port.is_some_and(|port| self.firms.contains(&port.firm));
    }

    /// Whether one of these firms has got a report since the last call.
    pub(crate) fn take_report(&mut self) -> bool {
        std::mem::take(&mut self.has_report)
    }
}

impl Port {
    fn copies(self, firm: FirmId) -> bool {
        self.firm == firm && self.kind == Some(PortKind::DropCopy)
    }
}

impl ReportBuilder {
    /// Finds the drop copies that are logged on. Returns whether there is one.
    pub(crate) fn review_copies(&mut self) -> bool {
        let copies =
            self.sessions.iter().filter(|it| it.access.is_drop_copy() && it.is_logged_on());
        let ports = copies.filter_map(|session| self.ports.get(&session.index));
        self.copied.firms = ports.map(|port| port.firm).collect();
        !self.copied.firms.is_empty()
    }

    /// Keeps a detail of the current event, if this firm has a drop copy.
    pub(super) fn keep_detail(&self, firm: FirmId, detail: impl FnOnce() -> Detail) {
        if self.ports.values().any(|port| port.copies(firm)) {
            let unread = &mut lock(&self.details).unread;
            let has_room = unread.len() < DETAILS_MAX;
            unread.extend(has_room.then(|| (self.sequence, (firm, detail()))));
        }
    }

    /// The detail of the current event, if drop copies are built.
    pub(super) fn detail(&self) -> Option<Detail> {
        self.drop_copies.first()?;
        let Details { unread, kept } = &*lock(&self.details);
        unread.get(&self.sequence).or_else(|| kept.get(&self.sequence)).map(|it| it.1.clone())
    }

    /// The drop copies' follower has applied a batch.
    pub(super) fn pass_details(&self) {
        let Details { unread, kept } = &mut *lock(&self.details);
        while let Some(first) = unread.first_entry().filter(|it| *it.key() <= self.sequence) {
            let mut absent =
                self.served().filter(|it| self.lacks_orders(it)).filter_map(|it| self.port(it));
            let is_wanted = kept.len() < DETAILS_MAX && absent.any(|it| it.copies(first.get().0));
            kept.extend(is_wanted.then_some(first.remove_entry()));
        }
    }

    /// A date begins.
    pub(super) fn forget_details(&self) {
        if self.role == Role::Copies {
            lock(&self.details).kept.clear();
        }
    }

    /// Drafts the copy of an answer to a cancel, if the current event is one.
    pub(super) fn copy_answer(&mut self, header: &EventHeader, at: (u64, Nanos)) -> bool {
        let Some(Detail::Cancel(answer)) = self.detail() else { return false };
        self.draft_cancel(answer, header, at, None);
        true
    }

    pub(super) fn draft_cancel(
        &mut self,
        CancelAnswer { order, exec_type, text, id }: CancelAnswer,
        header: &EventHeader,
        at: (u64, Nanos),
        answers: Option<RequestKey>,
    ) {
        if matches!(exec_type, ExecType::PendingCancel) {
            self.cancel_pending.insert(order);
        }
        let first = self.drafts.len();
        self.draft(order, header, at, exec_type, text, answers);
        for execution in self.drafts_from(first) {
            (execution.request, execution.original) = (id, execution.order.client_id);
        }
    }
}
