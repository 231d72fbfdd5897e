//! Changes of definitions: carries them out, emits the new definitions, and cancels orders that are
//! no longer permitted.
//!
//! The order manager decides whether a change is permitted.

use rialto_protocol::types::command::{FeeRemove, InstrumentUpdate, SecretReplace, TimeZone};
use rialto_protocol::types::event::{EventHeader, FeeRemoved, TimeZoneSet};
use rialto_protocol::types::{
    CancelReason, DownReason, FirmCode, InstrumentId, PortId, Refusal, RiskScope, Side, Symbol,
};

use crate::administration::Requester;
use crate::administration::definitions::port_defined;
use crate::events::{EventSink, Route};
use crate::order_manager::{Asset, FeePayer};
use crate::{Engine, header_of};

impl Engine {
    /// Refuses the commands of this module while the active version of the engine's rules lacks
    /// them.
    pub(crate) fn may_change(&self) -> Result<(), Refusal> {
        if self.manager.rules.definitions_change() { Ok(()) } else { Err(Refusal::Version) }
    }

    pub(crate) fn update_instrument(
        &mut self,
        update: &InstrumentUpdate,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        self.may_change()?;
        let before = self.manager.instrument(update.symbol);
        let before = before.and_then(|id| self.manager.instruments.get(id.0.into()));
        let before = before.is_some_and(|row| row.short_allowed);
        let id = self.manager.update_instrument(update, self.day.is_some())?;
        let row = self.manager.instruments.get(id.0.into()).expect("just changed");
        let tick_size = row.tick_size;
        let short_allowed = row.short_allowed;
        self.emit_instrument(id, Route::port(requester.port), requester.request, out);
        if self.day.is_none() {
            self.books.set_tick(id, tick_size);
            return Ok(());
        }
        if short_allowed != before {
            self.emit_short_sales(id, out);
            if !short_allowed {
                self.cancel_short_sales_of(id, out);
            }
        }
        Ok(())
    }

    /// Cancels the short-sale orders of an instrument, then sell orders that the accounts' shares
    /// no longer cover.
    fn cancel_short_sales_of(&mut self, id: InstrumentId, out: &mut dyn EventSink) {
        for number in 1..=self.manager.ports.len() {
            self.cancel_orders_of_port(
                PortId(number),
                CancelReason::Regulatory,
                |order, _| order.instrument == id && order.side.is_short(),
                out,
            );
        }
        for account in 1..=self.manager.accounts.len() {
            if let Some(shares) = self.manager.wallet.find(account, Asset::Shares(id)) {
                let firm = self.manager.accounts.get(account).expect("numbers are dense").firm;
                let sells = (shares, Side::Sell);
                self.cancel_until_covered(firm, sells, CancelReason::Regulatory, out);
            }
        }
    }

    pub(crate) fn replace_secret(
        &mut self,
        replace: &SecretReplace,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        self.may_change()?;
        self.may_define(replace.port, requester)?;
        let id = self.manager.replace_secret(replace)?;
        let port = self.manager.ports.get(id.0).expect("just changed");
        self.emit(Route::port(requester.port), &port_defined(port, requester.request), out);
        if replace.ends_session == 1 {
            self.lose_session(id, DownReason::Lost, 0, out);
        }
        Ok(())
    }

    pub(crate) fn set_time_zone(
        &mut self,
        zone: &TimeZone,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        self.may_change()?;
        let is_name = |byte: &u8| (b' '..=b'~').contains(byte);
        if !zone.name.iter().all(is_name) {
            return Err(Refusal::Invalid);
        }
        self.time_zone = zone.name;
        let event = time_zone_set(&zone.name, requester.request);
        self.emit(Route::port(requester.port), &event, out);
        Ok(())
    }

    pub(crate) fn remove_fee(
        &mut self,
        remove: &FeeRemove,
        requester: Requester,
        out: &mut dyn EventSink,
    ) -> Result<(), Refusal> {
        self.may_change()?;
        let payer = self.manager.remove_fee(remove)?;
        let mut firm = FirmCode::BLANK;
        let mut symbol = Symbol::BLANK;
        let (scope, instrument) = match payer {
            FeePayer::Venue => (RiskScope::Venue, InstrumentId::NONE),
            FeePayer::Firm(_) => {
                firm = remove.firm;
                (RiskScope::Firm, InstrumentId::NONE)
            }
            FeePayer::Symbol(id) => {
                symbol = remove.symbol;
                (RiskScope::Symbol, id)
            }
        };
        let event = FeeRemoved {
            header: header_of::<FeeRemoved>(instrument),
            request: requester.request,
            symbol,
            firm,
            scope: scope.byte(),
            reserved: [0; 3],
        };
        self.emit(Route::port(requester.port), &event, out);
        Ok(())
    }
}

pub(crate) fn time_zone_set(name: &[u8; TimeZone::NAME_BYTES], request: u64) -> TimeZoneSet {
    let header = EventHeader::new::<TimeZoneSet>();
    TimeZoneSet { header, request, name: *name, reserved: [0; 40] }
}
