//! The reference data that reports need: ports, their firms, and the price scales of instruments.

use foldhash::HashMap;
use rialto_broker::number::Scale;
use rialto_event_store::checkpoint::Raw;
use rialto_protocol::types::event::{InstrumentDefined, PortDefined};
use rialto_protocol::types::{
    FirmCode, FirmId, InstrumentId, Lei, PortId, PortKind, PortName, Symbol,
};
use serde::{Deserialize, Serialize};

use crate::report::Parties;
use crate::session::Session;

/// The scale of an instrument that the log has not defined.
const WHOLE_NUMBERS: Scale = Scale { decimals: 0, shown: 0 };

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct ReferenceData {
    /// The ports that the trading day has defined, by session index.
    pub(super) ports: HashMap<usize, Port>,
    /// The last definition of each session's port, by session index. A restart gives it to the
    /// session again.
    pub(super) definitions: HashMap<usize, Raw<PortDefined>>,
    /// The index of the order entry session of each port, among those that the builder serves.
    pub(super) order_entry: HashMap<PortId, usize>,
    /// All ports of the market, also those without a session.
    owners: HashMap<PortId, Owner>,
    pub(super) leis: HashMap<FirmCode, Option<Lei>>,
    scales: HashMap<InstrumentId, Scale>,
    scales_by_symbol: HashMap<Symbol, Scale>,
}

/// The port of one of this gateway's sessions.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Port {
    pub(crate) id: PortId,
    pub(super) firm: FirmId,
    pub(super) kind: Option<PortKind>,
}

/// A port's name and firm.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Owner {
    name: PortName,
    firm: FirmId,
    firm_code: FirmCode,
}

impl Port {
    pub(crate) fn is_order_entry(self) -> bool {
        self.kind == Some(PortKind::OrderEntry)
    }

    pub(crate) fn is_drop_copy(self) -> bool {
        self.kind == Some(PortKind::DropCopy)
    }

    pub(super) fn is_drop_copy_of(self, firm: FirmId) -> bool {
        self.is_drop_copy() && self.firm == firm
    }
}

impl ReferenceData {
    pub(super) fn define_instrument(&mut self, id: InstrumentId, event: &InstrumentDefined) {
        let scale = Scale::new(event.tick_size, event.price_decimals);
        self.scales.insert(id, scale);
        self.scales_by_symbol.insert(event.symbol, scale);
    }

    pub(super) fn define_port(&mut self, event: &PortDefined) {
        let owner = Owner { name: event.name, firm: event.firm_id, firm_code: event.firm };
        self.owners.insert(event.port, owner);
    }

    /// Records that this port is the session's.
    pub(super) fn assign_port(&mut self, session: &Session, event: &PortDefined) -> Port {
        let kind = PortKind::from_byte(event.kind);
        let port = Port { id: event.port, firm: event.firm_id, kind };
        self.ports.insert(session.index, port);
        self.definitions.insert(session.index, Raw(*event));
        port
    }

    /// Forgets the ports of all sessions, except that of the session with this index.
    pub(super) fn forget_ports_except(&mut self, kept: Option<usize>) {
        self.ports.retain(|index, _| kept == Some(*index));
        self.order_entry.clear();
    }

    /// A session's port, if the market defines it.
    pub(super) fn port_of(&self, session: &Session) -> Option<Port> {
        self.ports.get(&session.index).copied()
    }

    pub(super) fn firm_of(&self, port: PortId) -> Option<FirmId> {
        self.owners.get(&port).map(|owner| owner.firm)
    }

    pub(super) fn ports_of_firm(&self, firm: FirmId) -> impl Iterator<Item = PortId> {
        self.owners.iter().filter(move |(_, owner)| owner.firm == firm).map(|(port, _)| *port)
    }

    /// The parties by which a drop copy names the origin of this port's orders.
    pub(super) fn parties(&self, port: PortId) -> Option<Parties> {
        let owner = self.owners.get(&port)?;
        let lei = self.leis.get(&owner.firm_code).copied().flatten();
        Some(Parties { port: owner.name, lei })
    }

    pub(super) fn scale(&self, instrument: InstrumentId) -> Scale {
        self.scales.get(&instrument).copied().unwrap_or(WHOLE_NUMBERS)
    }

    pub(super) fn scale_of_symbol(&self, symbol: Symbol) -> Scale {
        self.scales_by_symbol.get(&symbol).copied().unwrap_or(WHOLE_NUMBERS)
    }
}
