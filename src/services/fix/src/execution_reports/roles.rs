//! The three roles of a report builder, each with the live state that only it needs.

use std::sync::Arc;

use foldhash::HashMap;
use rialto_protocol::types::{FirmId, Line};

use super::{Port, SavedState};
use crate::order_entry::throttle::{Buckets, SharedBuckets};
use crate::session::Session;
use crate::takeover::Rows;

#[derive(Debug)]
pub(crate) enum Role {
    OrderEntry(OrderEntryRole),
    DropCopy(DropCopyRole),
    Backfill(BackfillRole),
}

/// Serves all sessions but the drop copies. It reads the log first, matches events with pending
/// requests, and limits the sessions of stopped firms.
#[derive(Debug, Default)]
pub(crate) struct OrderEntryRole {
    rows: Rows,
    /// The token buckets that the sessions of each stopped firm share.
    buckets: HashMap<FirmId, SharedBuckets>,
    /// The firms that have a drop copy logged on.
    copied_firms: Vec<FirmId>,
    /// Whether one of these firms has got a report since the drop copies were last woken.
    is_copy_due: bool,
}

/// Serves the drop copies. It trails the builder of order entry, and reads whole firms.
#[derive(Debug, Default)]
pub(crate) struct DropCopyRole {
    rows: Rows,
}

/// Serves one session, with the events of the date that its follower has skipped.
#[derive(Debug)]
pub(crate) struct BackfillRole {
    pub(super) session_index: usize,
}

impl Role {
    pub(crate) fn order_entry() -> Self {
        Self::OrderEntry(OrderEntryRole::default())
    }

    pub(crate) fn drop_copy() -> Self {
        Self::DropCopy(DropCopyRole::default())
    }

    pub(crate) const fn is_order_entry(&self) -> bool {
        matches!(self, Self::OrderEntry(_))
    }

    pub(crate) const fn is_drop_copy(&self) -> bool {
        matches!(self, Self::DropCopy(_))
    }

    /// The index of the session that a backfill serves; `None` in the other roles.
    pub(super) const fn backfilled_session(&self) -> Option<usize> {
        match self {
            Self::Backfill(role) => Some(role.session_index),
            Self::OrderEntry(_) | Self::DropCopy(_) => None,
        }
    }

    /// Whether a builder in this role makes the session's reports.
    pub(crate) fn serves(&self, session: &Session) -> bool {
        match self {
            Self::OrderEntry(_) => !session.access.is_drop_copy(),
            Self::DropCopy(_) => session.access.is_drop_copy(),
            Self::Backfill(role) => session.index == role.session_index,
        }
    }

    /// Passes a mark in this event to its session. Returns the generation if the event names it.
    pub(super) fn follow_registry(
        &mut self,
        record: &[Line],
        sessions: &[Arc<Session>],
    ) -> Option<u64> {
        let is_drop_copy = self.is_drop_copy();
        let rows = match self {
            Self::OrderEntry(role) => &mut role.rows,
            Self::DropCopy(role) => &mut role.rows,
            // The session's follower has read these rows before.
            Self::Backfill(_) => return None,
        };
        let served = sessions.iter().filter(|it| it.access.is_drop_copy() == is_drop_copy);
        rows.learn(record, served)
    }

    /// The session with this port gets a report.
    pub(super) fn note_report(&mut self, port: Option<Port>) {
        if let Self::OrderEntry(role) = self {
            role.is_copy_due |= port.is_some_and(|port| role.copied_firms.contains(&port.firm));
        }
    }

    /// Whether a firm with a drop copy that is logged on has got a report since the last call.
    pub(crate) fn take_copy_due(&mut self) -> bool {
        match self {
            Self::OrderEntry(role) => std::mem::take(&mut role.is_copy_due),
            Self::DropCopy(_) | Self::Backfill(_) => false,
        }
    }
}

impl OrderEntryRole {
    /// Finds the drop copies that are logged on. Returns whether there is one.
    pub(crate) fn find_drop_copies(
        &mut self,
        saved: &SavedState,
        sessions: &[Arc<Session>],
    ) -> bool {
        let copies = sessions.iter().filter(|it| it.access.is_drop_copy() && it.is_logged_on());
        let ports = copies.filter_map(|session| saved.reference.port_of(session));
        self.copied_firms = ports.map(|port| port.firm).collect();
        !self.copied_firms.is_empty()
    }

    /// Gives the order entry sessions of each stopped firm the same token buckets, and all others
    /// none. A stop that a replay passes may be long over, and must not limit cancels.
    pub(super) fn throttle_stopped_firms(
        &mut self,
        saved: &SavedState,
        sessions: &[Arc<Session>],
        is_replaying: bool,
    ) {
        self.buckets.retain(|firm, _| saved.stops.is_stopped(*firm));
        for (index, port) in &saved.reference.ports {
            let throttle = &sessions[*index].throttle;
            if saved.stops.is_stopped(port.firm) && port.is_order_entry() && !is_replaying {
                let buckets = self.buckets.entry(port.firm).or_insert_with(Buckets::full);
                throttle.set(Some(Arc::clone(buckets)));
            } else {
                throttle.set(None);
            }
        }
    }
}
