//! Administration: checks who may send the commands that define and open the market, and answers
//! refused commands.
//!
//! Requests of a port have increasing numbers, so that a retried request is carried out only once.

use rialto_protocol::types::command::AdminHeader;
use rialto_protocol::types::event::{EventHeader, Refused};
use rialto_protocol::types::{PortId, PortKind, Record, Refusal};

use super::Engine;
use super::events::{Outlet, Route};

/// Who sent an administrative command.
#[derive(Clone, Copy, Debug)]
pub(super) struct Asker {
    /// The operator's port, or none for the node itself.
    pub(super) port: PortId,
    /// Number of the request, which its answer repeats.
    pub(super) request: u64,
}

impl Asker {
    /// No request: the calendar or a price causes the change.
    pub(super) const NOBODY: Self = Self { port: PortId::NONE, request: 0 };
}

impl Engine {
    /// Carries out a command that only an operator or the node itself may send, or emits why it is
    /// refused.
    pub(super) fn administer<C: Record>(
        &mut self,
        command: &C,
        carry_out: fn(&mut Self, &C, Asker, &mut dyn Outlet) -> Result<(), Refusal>,
        out: &mut dyn Outlet,
    ) {
        let &AdminHeader { ref common, request } =
            AdminHeader::view(command.lines()).expect("a whole line");
        if !common.port.is_none() && self.manager.session(common.port, common.epoch).is_none() {
            self.counters.stale_epochs += 1;
            return;
        }
        let asker = Asker { port: common.port, request };
        let done = self.allow(asker).and_then(|()| carry_out(self, command, asker, out));
        let Err(refusal) = done else { return };
        let refused = refused::<C>(request, refusal);
        // A broker's protocol has no message for this refusal, so the event is in no stream.
        let route = if refusal == Refusal::NotAllowed {
            Route::about(asker.port)
        } else {
            Route::port(asker.port)
        };
        self.emit(route, &refused, out);
    }

    /// Checks that the port is an operator's and the request new, and records the request's number.
    fn allow(&mut self, asker: Asker) -> Result<(), Refusal> {
        let Some(port) = self.manager.ports.get_mut(asker.port.0) else {
            return Ok(()); // The node itself.
        };
        if port.kind != PortKind::Admin {
            self.counters.not_allowed += 1;
            return Err(Refusal::NotAllowed);
        }
        if asker.request <= port.last_request {
            return Err(Refusal::RepeatedRequest);
        }
        port.last_request = asker.request;
        Ok(())
    }
}

/// The event for a command `C` that was refused.
pub(super) fn refused<C: Record>(request: u64, refusal: Refusal) -> Refused {
    Refused {
        header: EventHeader::new::<Refused>(),
        request,
        command: C::KIND,
        reason: refusal.byte(),
        reserved: [0; 14],
    }
}
