//! Tick tables and long names: carries out their commands and makes their events.

use rialto_protocol::types::command::{InstrumentName, TickTableDefine};
use rialto_protocol::types::event::{EventHeader, InstrumentNamed, TickTableDefined};
use rialto_protocol::types::{InstrumentId, Nanos, Refusal, TickTable};

use crate::administration::Requester;
use crate::administration::definitions::instrument_defined;
use crate::events::{EventSink, Route};
use crate::order_manager::OrderManager;
use crate::{Engine, header_of};

impl Engine {
    fn may_list(&self) -> Result<(), Refusal> {
        if self.manager.rules.has_listing_rules() { Ok(()) } else { Err(Refusal::Version) }
    }

    pub(crate) fn define_tick_table(
        &mut self,
        define: &TickTableDefine,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        self.may_list()?;
        self.manager.define_tick_table(define)?;
        let event = tick_table_defined((define.table, &define.steps), requester.request, self.now);
        self.emit(Route::port(requester.port), &event, out);
        Ok(())
    }

    pub(crate) fn name_instrument(
        &mut self,
        name: &InstrumentName,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        self.may_list()?;
        let id = self.manager.name_instrument(name)?;
        self.emit_instrument(id, Route::port(requester.port), requester.request, out);
        Ok(())
    }

    /// Emits the definition of an instrument, then its long name if it has one.
    pub(crate) fn emit_instrument(
        &mut self,
        id: InstrumentId,
        route: Route,
        request: u64,
        out: &mut dyn EventSink,
    ) {
        let row = self.manager.instruments.get(id.0.into()).expect("it is defined");
        self.emit(route, &instrument_defined(&self.manager, row, request), out);
        if let Some(named) = instrument_named(&self.manager, id, self.now) {
            self.emit(Route::NONE, &named, out);
        }
    }
}

pub(crate) fn tick_table_defined(
    (table, &steps): (u8, &TickTable),
    request: u64,
    now: Nanos,
) -> TickTableDefined {
    let header = EventHeader::new::<TickTableDefined>();
    TickTableDefined { header, second: now.second(), request, steps, table, reserved: [0; 15] }
}

pub(crate) fn instrument_named(
    manager: &OrderManager,
    id: InstrumentId,
    now: Nanos,
) -> Option<InstrumentNamed> {
    let name = *manager.listings.name(id)?;
    Some(InstrumentNamed { header: header_of::<InstrumentNamed>(id), second: now.second(), name })
}
