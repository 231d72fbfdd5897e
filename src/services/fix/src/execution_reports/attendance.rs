//! Decides whose orders are kept. A session attends once it has logged on, on any host.
//!
//! The events of a port that no attending session needs are skipped, which saves time and memory.
//! The sessions that miss orders this way get them from a backfill at their first logon.

use std::sync::Arc;

use foldhash::{HashMap, HashSet};
use rialto_protocol::types::{FirmId, PortId};
use serde::{Deserialize, Serialize};

use super::ReportBuilder;
use crate::session::Session;

/// Sets of session indexes, for the current date.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Attendance {
    /// The sessions for which events were skipped.
    pub(super) lacking: HashSet<usize>,
    /// The sessions that have begun a first logon.
    arrived: HashSet<usize>,
}

/// Where the events of each port go. It is derived from the [`Attendance`] and the ports.
#[derive(Debug, Default)]
pub(super) struct Routing {
    /// A cache of [`ReportBuilder::is_skipped`].
    skipped: HashMap<PortId, bool>,
    /// The drop copies that attend.
    drop_copies: Vec<DropCopy>,
}

#[derive(Clone, Copy, Debug)]
struct DropCopy {
    firm: FirmId,
    session_index: usize,
}

impl Routing {
    /// The indexes of the sessions that get copies of this firm's reports.
    pub(super) fn drop_copies_of(&self, firm: FirmId) -> impl Iterator<Item = usize> {
        self.drop_copies.iter().filter(move |copy| copy.firm == firm).map(|copy| copy.session_index)
    }

    pub(super) fn has_drop_copy(&self, firm: FirmId) -> bool {
        self.drop_copies.iter().any(|copy| copy.firm == firm)
    }

    pub(super) const fn has_any_drop_copy(&self) -> bool {
        !self.drop_copies.is_empty()
    }
}

impl ReportBuilder {
    /// Keeps a session's orders and reports from now on.
    pub(crate) fn attend(&mut self, session: &Session) {
        self.saved.attendance.lacking.remove(&session.index);
        self.saved.attendance.arrived.insert(session.index);
        self.update_routing();
    }

    /// The sessions whose first logon has happened, and whose orders are still missing.
    pub(crate) fn awaiting_backfill(&self) -> impl Iterator<Item = &Arc<Session>> {
        let lacking = self.saved.attendance.lacking.iter().map(|index| &self.sessions[*index]);
        lacking.filter(|it| self.role.serves(it) && !it.is_unmarked() && !it.is_deposed())
    }

    /// Call it when a port, a mark or the day has changed.
    pub(super) fn update_routing(&mut self) {
        let mut drop_copies = Vec::new();
        for session in self.served().filter(|session| self.attends(session)) {
            if let Some(port) = self.saved.reference.port_of(session)
                && port.is_drop_copy()
            {
                drop_copies.push(DropCopy { firm: port.firm, session_index: session.index });
            }
        }
        self.routing.drop_copies = drop_copies;
        self.routing.skipped.clear();
    }

    /// Whether the events of a port's orders are skipped.
    #[inline]
    pub(super) fn is_skipped(&mut self, port: PortId) -> bool {
        let known = self.routing.skipped.get(&port).copied();
        known.unwrap_or_else(|| self.decide_skipping(port))
    }

    /// Also notes the sessions that need this port's events and do not attend.
    #[cold]
    fn decide_skipping(&mut self, port: PortId) -> bool {
        let mut is_skipped = true;
        for session in &self.sessions {
            if !self.needs_events(session, port) {
                continue;
            }
            if self.attends(session) {
                is_skipped = false;
            } else {
                self.saved.attendance.lacking.insert(session.index);
            }
        }
        self.routing.skipped.insert(port, is_skipped);
        is_skipped
    }

    /// Whether this builder reports the orders of `port` to the session.
    fn needs_events(&self, session: &Session, port: PortId) -> bool {
        let reference = &self.saved.reference;
        let Some(own) = reference.port_of(session) else {
            // A session without a port may yet become a drop copy of any firm.
            return self.role.is_drop_copy() && session.access.may_be_drop_copy();
        };
        let is_copied = reference.firm_of(port).is_some_and(|firm| own.is_drop_copy_of(firm));
        self.role.serves(session) && (own.id == port || is_copied)
    }

    fn attends(&self, session: &Session) -> bool {
        let is_complete = !session.is_unmarked() && !self.saved.lacks_orders(session);
        is_complete
            || self.saved.attendance.arrived.contains(&session.index)
            || self.role.backfilled_session().is_some()
    }
}
