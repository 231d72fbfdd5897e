//! Requests that concern a whole port or firm: mass cancel, disabling and enabling order entry,
//! account query.
//!
//! A mass cancel or a switch of order entry concerns the port that sends it, or all ports of its
//! firm if the firm is named as [`FirmCode::ALL_PORTS`]. Both have user reference numbers like
//! orders: a request with a used number gets no answer, an invalid one is rejected. A mass cancel
//! counts towards its port's message rate, because it can look at many orders. A switch does not,
//! because it has to work in an emergency. A mass cancel is one step: first its response, then the
//! cancel of each order, port by port and the oldest of each port first; final orders stay. A
//! switch lasts until the end of the day. The node itself can refuse the new orders of all firms
//! until it accepts them again.

use rialto_protocol::types::command::{
    AccountQuery, CommandHeader, DisableEntry, EnableEntry, MassCancel,
};
use rialto_protocol::types::event::{
    AccountAnswered, EntrySwitched, EventHeader, MassCanceled, Rejected,
};
use rialto_protocol::types::{
    CancelReason, ClOrdId, FirmCode, FirmId, InstrumentId, Phase, PortId, RejectReason, Side,
    Symbol, UserRefNum,
};

use crate::events::{EventSink, Route};
use crate::order_manager::{DISABLED_BY_FIRM, DISABLED_BY_VENUE, Filter, OpenOrder, Port};
use crate::{Engine, header_of};

/// A request, identified by its channel and its user reference number.
#[derive(Clone, Copy)]
struct Request<'a> {
    header: &'a CommandHeader,
    channel: u8,
    number: UserRefNum,
}

/// The ports that a request concerns.
#[derive(Clone, Copy)]
struct Asked {
    /// The firm of the port that asks.
    firm: FirmId,
    /// Whether it concerns all ports of the firm, or only the one that asks.
    all_ports: bool,
}

impl Engine {
    /// Cancels the orders of a port or its firm that meet all conditions of the request.
    pub(crate) fn mass_cancel(&mut self, mass: &MassCancel, out: &mut dyn EventSink) {
        let &MassCancel { ref header, user_ref_idx: channel, user_ref_num: number, .. } = mass;
        let request = Request { header, channel, number };
        if !self.takes_request(request, out) {
            return;
        }
        let (asked, instrument, side) = match self.check_mass_cancel(mass) {
            Ok(found) => found,
            Err(reason) => return self.reject_request(request, reason, out),
        };
        let taken = MassCanceled {
            header: header_of::<MassCanceled>(instrument),
            user_ref_num: number,
            firm: self.firm_code(asked, mass.firm),
            symbol: mass.symbol,
            group_id: mass.group_id,
            user_ref_idx: channel,
            side: mass.side,
            reserved: [0; 4],
        };
        self.emit(Route::order_entry(header.port, asked.firm), &taken, out);
        let matches = |order: &OpenOrder, phase: Phase| {
            !order.is_final(phase)
                && (instrument.is_none() || order.instrument == instrument)
                && side.is_none_or(|side| order.side == side)
                && (mass.group_id == 0 || order.group_id == mass.group_id)
                && (channel == 0 || (order.port, order.user_ref_idx) == (header.port, channel))
        };
        self.searches += 1;
        let own = header.port.0;
        let filter = Filter::new(instrument, side, mass.group_id, channel);
        for number in if asked.all_ports { 1..=self.manager.ports.len() } else { own..=own } {
            let port = self.manager.ports.get(number).expect("numbers are dense");
            if port.firm != asked.firm || (channel != 0 && number != own) {
                continue;
            }
            if filter == Filter::default() {
                self.cancel_orders_of_port(port.id, CancelReason::User, matches, out);
            } else {
                self.cancel_filtered(port.id, filter, &matches, out);
            }
        }
    }

    /// As [`Engine::cancel_orders_of_port`], without looking at those that the filter excludes.
    fn cancel_filtered(
        &mut self,
        id: PortId,
        filter: Filter,
        matches: &dyn Fn(&OpenOrder, Phase) -> bool,
        out: &mut dyn EventSink,
    ) {
        let mut found = std::mem::take(&mut self.to_cancel);
        found.clear();
        let port = self.manager.ports.get(id.0).expect("it exists");
        self.manager.orders.list_in(port, filter, &mut found);
        for &(_, handle) in &found {
            let order = self.manager.orders.get(handle);
            if matches(order, self.trading_of(order.instrument).phase) {
                self.cancel_remainder(handle, CancelReason::User, out);
            }
        }
        self.to_cancel = found;
        self.cancel_parked_of_port(id, filter.instrument(), CancelReason::User, matches, out);
    }

    /// Refuses new orders of a port or its firm from now on, or those of all firms if the node
    /// itself asks.
    pub(crate) fn disable_entry(&mut self, disable: &DisableEntry, out: &mut dyn EventSink) {
        let &DisableEntry { ref header, user_ref_idx, user_ref_num, firm, .. } = disable;
        self.switch_entry(header, user_ref_idx, user_ref_num, firm, false, out);
    }

    /// Accepts new orders of a port or its firm again, or those of all firms if the node itself
    /// asks.
    pub(crate) fn enable_entry(&mut self, enable: &EnableEntry, out: &mut dyn EventSink) {
        let &EnableEntry { ref header, user_ref_idx, user_ref_num, firm, .. } = enable;
        self.switch_entry(header, user_ref_idx, user_ref_num, firm, true, out);
    }

    /// Whether the node refuses the new orders of all firms.
    #[must_use]
    pub fn refuses_orders(&self) -> bool {
        let firms = self.manager.firms.rows();
        firms.iter().any(|firm| firm.entry_disabled & DISABLED_BY_VENUE != 0)
    }

    /// Answers with the channel's next user reference number.
    pub(crate) fn answer_query(&mut self, query: &AccountQuery, out: &mut dyn EventSink) {
        if !self.may_trade(&query.header) {
            return;
        }
        if query.header.form_error != 0 {
            self.counters.malformed_cancels += 1;
            return;
        }
        let &Port { id, firm, ref user_refs, .. } = self.port_of(&query.header);
        let answered = AccountAnswered {
            header: EventHeader::new::<AccountAnswered>(),
            next_user_ref_num: user_refs.next(query.user_ref_idx),
            user_ref_idx: query.user_ref_idx,
            reserved: [0; 19],
        };
        self.emit(Route::order_entry(id, firm), &answered, out);
    }

    fn switch_entry(
        &mut self,
        header: &CommandHeader,
        channel: u8,
        number: UserRefNum,
        code: FirmCode,
        enabled: bool,
        out: &mut dyn EventSink,
    ) {
        if header.port.is_none() {
            return self.switch_venue(enabled, out);
        }
        let request = Request { header, channel, number };
        if !self.takes_request(request, out) {
            return;
        }
        let asked = match self.check_firm(header, code) {
            Ok(_) if self.day.is_none() => {
                return self.reject_request(request, RejectReason::PostMarket.code(), out);
            }
            Ok(asked) => asked,
            Err(reason) => return self.reject_request(request, reason, out),
        };
        if asked.all_ports {
            let row = self.manager.firms.get_mut(asked.firm.0.into()).expect("a port's firm");
            row.switch_entry(DISABLED_BY_FIRM, enabled);
        } else {
            let row = self.manager.ports.get_mut(header.port.0).expect("it has a session");
            row.switch_entry(enabled);
        }
        let switched = EntrySwitched {
            header: EventHeader::new::<EntrySwitched>(),
            user_ref_num: number,
            firm: self.firm_code(asked, code),
            user_ref_idx: channel,
            enabled: u8::from(enabled),
            reserved: [0; 14],
        };
        self.emit(Route::order_entry(header.port, asked.firm), &switched, out);
    }

    /// Refuses the new orders of all firms, or accepts them again except from firms that disabled
    /// their own entry.
    fn switch_venue(&mut self, enabled: bool, out: &mut dyn EventSink) {
        for firm in self.manager.firms.rows_mut() {
            firm.switch_entry(DISABLED_BY_VENUE, enabled);
        }
        let switched = EntrySwitched {
            header: EventHeader::new::<EntrySwitched>(),
            user_ref_num: UserRefNum(0),
            firm: FirmCode::BLANK,
            user_ref_idx: 0,
            enabled: u8::from(enabled),
            reserved: [0; 14],
        };
        self.emit(Route::NONE, &switched, out);
    }

    /// Whether a request is carried out: its session is current and its number is new. The number
    /// is then used up. A request with the number of a carried order is rejected.
    fn takes_request(&mut self, request: Request<'_>, out: &mut dyn EventSink) -> bool {
        if !self.may_trade(request.header) {
            return false;
        }
        let port = self.manager.ports.get_mut(request.header.port.0).expect("it has a session");
        if port.user_refs.consume(request.channel, request.number) {
            return true;
        }
        if self.manager.rejects_request_number(request.header.port, request.channel, request.number)
        {
            self.reject_request(request, RejectReason::NumberTakenByCarriedOrder.code(), out);
        } else {
            self.counters.duplicate_orders += 1;
        }
        false
    }

    /// Checks a mass cancel and returns the ports, the instrument (none = all) and the side (none =
    /// all) that it names.
    fn check_mass_cancel(
        &mut self,
        mass: &MassCancel,
    ) -> Result<(Asked, InstrumentId, Option<Side>), u16> {
        let now = self.now;
        if !self.manager.count_message(mass.header.port, now) {
            return Err(RejectReason::PortMessageRate.code());
        }
        let asked = self.check_firm(&mass.header, mass.firm)?;
        let instrument = match mass.symbol {
            Symbol::BLANK | Symbol([0, ..]) => InstrumentId::NONE,
            symbol => self.manager.instrument(symbol).ok_or(RejectReason::InvalidSymbol.code())?,
        };
        let side = match mass.side {
            0 => None,
            side => Some(Side::from_byte(side).ok_or(RejectReason::InvalidSide.code())?),
        };
        Ok((asked, instrument, side))
    }

    /// Checks the form and the firm code of a request and returns the ports that it concerns.
    fn check_firm(&self, header: &CommandHeader, code: FirmCode) -> Result<Asked, u16> {
        if header.form_error != 0 {
            return Err(header.form_error);
        }
        let &Port { firm, firm_code, .. } = self.port_of(header);
        let of_the_port = self.manager.rules.requests_are_of_the_port();
        if of_the_port && code == FirmCode::ALL_PORTS {
            return Ok(Asked { firm, all_ports: true });
        }
        let is_own = matches!(code, FirmCode::BLANK | FirmCode([0, ..])) || code == firm_code;
        if !is_own {
            return Err(RejectReason::FirmNotAuthorized.code());
        }
        Ok(Asked { firm, all_ports: !of_the_port })
    }

    /// The firm code for the answer to a request that named the firm as `named`.
    fn firm_code(&self, asked: Asked, named: FirmCode) -> FirmCode {
        if named == FirmCode::ALL_PORTS {
            return named;
        }
        self.manager.firms.get(asked.firm.0.into()).expect("a port's firm").code
    }

    fn port_of(&self, header: &CommandHeader) -> &Port {
        self.manager.ports.get(header.port.0).expect("it has a session")
    }

    fn reject_request(&mut self, request: Request<'_>, reason: u16, out: &mut dyn EventSink) {
        let &Port { id, firm, .. } = self.port_of(request.header);
        let rejected = Rejected {
            header: EventHeader::new::<Rejected>(),
            user_ref_num: request.number,
            reason,
            user_ref_idx: request.channel,
            reserved: 0,
            cl_ord_id: ClOrdId::BLANK,
            reserved2: [0; 2],
        };
        self.emit(Route::order_entry(id, firm), &rejected, out);
    }
}
