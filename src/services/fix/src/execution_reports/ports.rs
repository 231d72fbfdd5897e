//! The ports and firms of the gateway's sessions.

use std::sync::Arc;

use rialto_event_store::checkpoint::Raw;
use rialto_protocol::types::event::PortDefined;
use rialto_protocol::types::{FirmId, Lei, PortId, PortKind, PortName};
use serde::{Deserialize, Serialize};

use super::{Port, ReportBuilder};
use crate::session::Session;

/// The sessions for which a builder makes reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Role {
    /// All sessions but the drop copies.
    #[default]
    Orders,
    Copies,
    /// The session with this index, for the events that its follower has skipped.
    Backfill(usize),
}

impl Role {
    pub(super) fn serves(self, session: &Session) -> bool {
        match self {
            Self::Backfill(index) => session.index == index,
            role => session.access.is_drop_copy() == (role == Self::Copies),
        }
    }
}

impl ReportBuilder {
    pub(crate) fn serves(&self, session: &Session) -> bool {
        self.role.serves(session)
    }

    pub(super) fn served(&self) -> impl Iterator<Item = &Arc<Session>> {
        self.sessions.iter().filter(|session| self.serves(session))
    }

    /// Tells sessions what a checkpoint knows of their ports.
    pub(crate) fn tell_kinds(&self, sessions: &[Arc<Session>]) {
        for (index, Raw(port)) in &self.definitions {
            sessions[*index].access.learn_kind(port);
        }
    }

    /// The session whose requests the current event of this port may answer.
    pub(super) fn requester(&self, port: PortId) -> Option<&Arc<Session>> {
        self.order_entry_session(port).filter(|_| !self.is_replaying)
    }

    /// The name of a port, and the LEI of its firm.
    pub(super) fn owner(&self, port: PortId) -> Option<(PortName, Option<Lei>)> {
        let (name, firm) = self.port_names.get(&port)?;
        Some((*name, self.leis.get(firm).copied().flatten()))
    }

    pub(super) fn define_port(&mut self, event: &PortDefined) {
        self.port_names.insert(event.port, (event.name, event.firm));
        self.firms.insert(event.port, event.firm_id);
        let name = event.name.upper();
        let Some(session) = self.sessions.iter().find(|session| session.settings.port == name)
        else {
            return;
        };
        if self.role == Role::Orders {
            session.access.on_port_defined(event);
        }
        let port =
            Port { id: event.port, firm: event.firm_id, kind: PortKind::from_byte(event.kind) };
        let index = session.index;
        self.ports.insert(index, port);
        self.definitions.insert(index, Raw(*event));
        match port.kind {
            _ if !self.serves(session) => {}
            Some(PortKind::OrderEntry) => {
                self.order_entry.insert(port.id, index);
            }
            Some(PortKind::DropCopy) => {}
            _ => {
                tracing::error!(
                    "port {name} is neither order entry nor drop copy; its session gets no reports"
                );
            }
        }
        self.throttle_stopped();
        // Once all ports are known, the ledger can drop the accounts of other firms.
        if self.ports.len() == self.sessions.len() {
            self.ledger.keep_firms(self.ports.values().map(|port| port.firm).collect());
        }
    }

    /// The order entry session of a port.
    pub(super) fn order_entry_session(&self, port: PortId) -> Option<&Arc<Session>> {
        self.sessions.get(*self.order_entry.get(&port)?)
    }

    pub(super) fn drop_copies_of(&self, firm: FirmId) -> impl Iterator<Item = usize> {
        self.drop_copies.iter().filter(move |(other, _)| *other == firm).map(|(_, index)| *index)
    }
}
