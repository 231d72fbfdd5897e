//! Administration: checks who may send the commands that define and open the market, and answers
//! refused commands.
//!
//! Requests of a port have increasing numbers, so that a retried request is carried out only once.

pub(crate) mod actions;
pub(crate) mod busts;
pub(crate) mod changes;
pub(crate) mod definitions;
pub(crate) mod listing;
pub(crate) mod registry;
pub(crate) mod risk;
pub(crate) mod suspending;
pub(crate) mod venue_limits;

use rialto_protocol::types::command::AdminHeader;
use rialto_protocol::types::event::{EventHeader, Refused};
use rialto_protocol::types::{
    OwnPort, PortId, PortKind, PortName, Record, Refusal, TRANSFERS_BLOCKED, Table, is_own_port,
};

use crate::Engine;
use crate::events::{EventSink, Route};

/// The sender of an administrative command.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Requester {
    /// The operator's port, or none for the node itself.
    pub(crate) port: PortId,
    /// Number of the request, which its answer repeats.
    pub(crate) request: u64,
}

impl Requester {
    /// No request: the calendar or a price causes the change.
    pub(crate) const NONE: Self = Self { port: PortId::NONE, request: 0 };
}

impl Engine {
    /// Carries out a command that only an operator or the node itself may send, or emits why it is
    /// refused.
    pub(crate) fn administer<C: Record>(
        &mut self,
        command: &C,
        carry_out: fn(&mut Self, &C, Requester, &mut dyn EventSink) -> Result<(), Refusal>,
        out: &mut dyn EventSink,
    ) {
        let &AdminHeader { ref common, request } =
            AdminHeader::view(command.lines()).expect("a whole line");
        if !common.port.is_none() && self.manager.session(common.port, common.epoch).is_none() {
            self.counters.stale_epochs += 1;
            return;
        }
        let requester = Requester { port: common.port, request };
        let done =
            self.authorize(requester).and_then(|()| carry_out(self, command, requester, out));
        if let Err(refusal) = done {
            self.refuse::<C>(requester, refusal, out);
        }
    }

    /// Tells the sender of a command `C` that it is refused.
    pub(crate) fn refuse<C: Record>(
        &mut self,
        requester: Requester,
        why: Refusal,
        out: &mut dyn EventSink,
    ) {
        let port = self.manager.ports.get(requester.port.0);
        // A broker's protocol has no message for a refusal, so the event is in no stream.
        let route = if port.is_some_and(|port| port.kind != PortKind::Admin) {
            Route::about(requester.port)
        } else {
            Route::port(requester.port)
        };
        self.emit(route, &refused::<C>(requester.request, why), out);
    }

    /// Checks that the port is an operator's and the request new, and records the request's number.
    fn authorize(&mut self, requester: Requester) -> Result<(), Refusal> {
        let Some(port) = self.manager.ports.get(requester.port.0) else {
            return Ok(()); // The node itself.
        };
        let own = self.own_port(requester.port);
        if port.kind != PortKind::Admin || own.is_some_and(|own| !own.administers()) {
            self.counters.not_allowed += 1;
            return Err(Refusal::NotAllowed);
        }
        let mut last = port.last_request;
        if own == Some(OwnPort::Operator) {
            // A command takes any free one of these ports, and so does its repetition.
            let ports = OwnPort::Operator.names().iter();
            let ports = ports.filter_map(|&name| self.manager.port_named(name));
            last = ports.map(|port| port.last_request).max().unwrap_or(last);
        }
        if requester.request <= last {
            return Err(Refusal::RepeatedRequest);
        }
        self.manager.ports.get_mut(requester.port.0).expect("found above").last_request =
            requester.request;
        Ok(())
    }

    /// The user of a port, if it is one of the venue's own.
    pub(crate) fn own_port(&self, id: PortId) -> Option<OwnPort> {
        let port = self.manager.ports.get(id.0).filter(|port| port.kind == PortKind::Admin)?;
        OwnPort::named(port.name).filter(|_| self.manager.rules.has_registry())
    }

    /// Only the node defines the venue's own ports and their secrets. Otherwise any administrative
    /// port could give itself their rights.
    pub(crate) fn may_define(&self, port: PortName, requester: Requester) -> Result<(), Refusal> {
        let is_reserved = is_own_port(port) && self.manager.rules.has_registry();
        if is_reserved && !requester.port.is_none() { Err(Refusal::NotAllowed) } else { Ok(()) }
    }

    /// A restore loses payments, so programs must not pay until an operator has repeated those.
    pub(crate) fn may_transfer(&self, requester: Requester) -> Result<(), Refusal> {
        let is_operator =
            requester.port.is_none() || self.own_port(requester.port) == Some(OwnPort::Operator);
        let is_blocked = || self.row(Table::EXCHANGE, TRANSFERS_BLOCKED.as_bytes()).is_some();
        if !is_operator && is_blocked() { Err(Refusal::NotAllowed) } else { Ok(()) }
    }
}

/// The event for a command `C` that was refused.
pub(crate) fn refused<C: Record>(request: u64, refusal: Refusal) -> Refused {
    Refused {
        header: EventHeader::new::<Refused>(),
        request,
        command: C::KIND,
        reason: refusal.byte(),
        reserved: [0; 14],
    }
}
