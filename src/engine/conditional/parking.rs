//! Orders that outlive the day: its end parks them with their holds, and the next start carries
//! them into the books, in their old order and before any login.

use rialto_protocol::types::command::{Cancel, Identity, NewOrder, Replace};
use rialto_protocol::types::{
    CancelReason, Date, InstrumentId, Lapse, Nanos, OrderHandle, OrderRef, OuchVersion, Phase,
    PortId, Price, Quantity, UserRefNum,
};
use zerocopy::FromZeros as _;

use super::stops::Trigger;
use super::{Conditional, Ticket};
use crate::Engine;
use crate::events::{EventSink, Route};
use crate::matching::{BookSide, Incoming, Section};
use crate::order_manager::{OpenOrder, successor};
use crate::orders::canceling::canceled;
use crate::orders::display::{display_of, shown_of};
use crate::orders::replacing::{Original, Successor, replaced};
use crate::orders::trading::EntryOutcome;
use crate::phases::{Move, NO_REASON};

/// An order's port, channel and user reference number.
pub(super) type Number = (PortId, u8, UserRefNum);

#[derive(Debug)]
pub(crate) struct Parked {
    pub(crate) row: OpenOrder,
    pub(crate) open: Quantity,
    pub(super) ticket: Ticket,
    pub(super) date: u32,
    /// Why the exchange has canceled it. No broker is logged in between two days, so the next day
    /// emits the cancel.
    pub(super) lapse: Option<u8>,
}

impl Parked {
    pub(super) const fn key(&self) -> Number {
        (self.row.port, self.row.user_ref_idx, self.row.user_ref_num)
    }
}

impl Engine {
    pub(crate) fn is_carrying(&self) -> bool {
        self.day.is_some() && !self.conditional.parked.is_empty()
    }

    /// The trading date on which an exact expiry falls. Midnight belongs to the date that it ends.
    pub(super) fn date_of_expiry(&self, expires: Nanos) -> Option<u32> {
        let day = self.day.filter(|_| self.manager.rules.sessions_continue())?;
        let time = Nanos(expires.0.checked_sub(1)?).since(day.midnight);
        Some(Date::of(Date::from_number(day.date)?.midnight().after(time)).number())
    }

    /// Gives a new on-close order a ticket, with which it can outlive a break. OUCH 4.2 has no
    /// message for a carried order.
    #[cold]
    pub(crate) fn keep_for_close(&mut self, order: &NewOrder, identity: Option<&Identity>) {
        let port = self.manager.ports.get(order.header.port.0).expect("orders come from ports");
        if !self.manager.rules.sessions_continue() || port.ouch_version != OuchVersion::V50 {
            return;
        }
        let handle = self.manager.orders.find(port.id, order.user_ref_idx, order.user_ref_num);
        let row = *self.manager.orders.get(handle.expect("it waits for its auction"));
        let deadline = Nanos::MAX;
        let last_date = self.last_day.0;
        let ticket = Ticket { deadline, last_date, price: order.price, ..Ticket::default() };
        let identity = identity.copied().unwrap_or_else(Identity::new_zeroed);
        self.keep(&row, ticket.succeeded(order, &identity, row.order, self.now));
        self.watch(&row);
    }

    /// Whether an open order lasts beyond the close, or beyond a break.
    pub(crate) fn outlives(&self, handle: OrderHandle, is_break: bool) -> bool {
        let last_date = self.ticket(handle).map_or(0, |ticket| ticket.last_date);
        let is_wanted = || !self.manager.orders.get(handle).is_cancel_pending();
        last_date > self.last_day.0 || is_break && last_date == self.last_day.0 && is_wanted()
    }

    /// A session starts. If its opening is past, the owners of carried orders get an auction in
    /// which to log in and cancel.
    pub(crate) fn protect_parked(&mut self) {
        for Parked { row, .. } in self.conditional.parked.values() {
            if row.cross_type == b'N' && self.scheduled(row.instrument).is_some() {
                let instrument = self.manager.instruments.get_mut(row.instrument.0.into());
                instrument.expect("it has an order").controls.reopens = true;
            }
        }
    }

    /// Takes an order out of the book and the feed. Its owner gets no message.
    pub(crate) fn park(&mut self, handle: OrderHandle, out: &mut dyn EventSink) {
        let row = *self.manager.orders.get(handle);
        let open = self.books.order(handle).open;
        let rank = self.books.rank(handle);
        let ticket = self.forget(&row).expect("it has a last date");
        let cut = self.withdraw(handle, open);
        self.emit_reduced(&row, &cut, out);
        self.add_parked(rank, Parked { row, open, ticket, date: self.last_day.0, lapse: None });
    }

    pub(super) fn add_parked(&mut self, rank: OrderRef, parked: Parked) {
        self.manager.hold_parked(&parked.row, parked.open, 1);
        self.conditional.parked_by_number.insert(parked.key(), rank);
        self.conditional.parked_by_instrument.insert((parked.row.instrument, parked.key()), rank);
        self.conditional.parked.insert(rank, parked);
    }

    pub(super) fn take_parked(&mut self, rank: OrderRef) -> Parked {
        let parked = self.conditional.parked.remove(&rank).expect("it was found");
        self.conditional.parked_by_number.remove(&parked.key());
        self.conditional.parked_by_instrument.remove(&(parked.row.instrument, parked.key()));
        self.manager.hold_parked(&parked.row, parked.open, -1);
        parked
    }

    pub(crate) fn find_parked(
        &self,
        port: PortId,
        channel: u8,
        number: UserRefNum,
    ) -> Option<OrderRef> {
        self.conditional.parked_by_number.get(&(port, channel, number)).copied()
    }

    /// Returns false if the cancel names no parked order, or changes nothing.
    pub(crate) fn cancel_parked(&mut self, cancel: &Cancel, out: &mut dyn EventSink) -> bool {
        let Some(rank) =
            self.find_parked(cancel.header.port, cancel.user_ref_idx, cancel.user_ref_num)
        else {
            return false;
        };
        let Parked { row, open, .. } = &self.conditional.parked[&rank];
        let decrement = self.decrement(row, *open, cancel.quantity);
        decrement.map(|shares| self.reduce_parked(rank, shares, out)).is_some()
    }

    fn reduce_parked(&mut self, rank: OrderRef, shares: Quantity, out: &mut dyn EventSink) {
        let mut parked = self.take_parked(rank);
        parked.open.0 -= shares.0;
        let event = canceled(&parked.row, shares, parked.open, CancelReason::User);
        self.emit(Route::order_entry(parked.row.port, parked.row.firm), &event, out);
        if parked.open.is_zero() {
            self.conditional.forget_fills(parked.ticket.chain);
        } else {
            self.add_parked(rank, parked);
        }
    }

    /// Cancels a port's parked orders that match: those of one instrument, or without one, of all.
    pub(crate) fn cancel_parked_of_port(
        &mut self,
        port: PortId,
        id: InstrumentId,
        reason: CancelReason,
        matches: &dyn Fn(&OpenOrder, Phase) -> bool,
        out: &mut dyn EventSink,
    ) {
        let Conditional { parked_by_number, parked_by_instrument, .. } = &self.conditional;
        let first = (port, 0, UserRefNum::NONE);
        let last = (port, u8::MAX, UserRefNum(u32::MAX));
        let own: Vec<_> = if id.is_none() {
            parked_by_number.range(first..=last).map(|(_, rank)| *rank).collect()
        } else {
            parked_by_instrument.range((id, first)..=(id, last)).map(|(_, rank)| *rank).collect()
        };
        for rank in own {
            let parked = self.conditional.parked.get_mut(&rank).expect("it was found");
            match (matches(&parked.row, Phase::Closed), parked.open) {
                (true, open) if reason == CancelReason::User => self.reduce_parked(rank, open, out),
                (true, _) => parked.lapse = parked.lapse.or(Some(reason.byte())),
                (false, _) => {}
            }
        }
    }

    /// Marks the parked orders of an instrument as canceled by a corporate action.
    pub(crate) fn lapse_parked(&mut self, id: InstrumentId) {
        for parked in self.conditional.parked.values_mut().filter(|it| it.row.instrument == id) {
            parked.lapse.get_or_insert(Lapse::CorporateAction.byte());
        }
    }

    pub(crate) fn lapse_all_parked(&mut self) {
        for parked in self.conditional.parked.values_mut() {
            parked.lapse.get_or_insert(CancelReason::System.byte());
        }
    }

    /// Whether any order is parked, or could be.
    #[must_use]
    pub fn may_carry_orders(&self) -> bool {
        !(self.conditional.parked.is_empty() && self.conditional.open.is_empty())
    }

    /// For an operator's command that needs whole books.
    pub(crate) fn carry_all(&mut self, out: &mut dyn EventSink) {
        while self.is_carrying() {
            self.carry_batch(out);
        }
    }

    pub(super) fn carry_batch(&mut self, out: &mut dyn EventSink) {
        for _ in 0..crate::Capacity::CARRIED_MAX {
            let Some((&rank, _)) = self.day.and(self.conditional.parked.first_key_value()) else {
                break;
            };
            let parked = self.take_parked(rank);
            self.carry(parked, out);
        }
        if !self.is_carrying() {
            for login in std::mem::take(&mut self.conditional.logins) {
                self.begin_session(login, out);
            }
        }
    }

    /// An order that lapses is carried first, so that the day's log knows what it cancels.
    fn carry(
        &mut self,
        Parked { mut row, open, mut ticket, date, lapse }: Parked,
        out: &mut dyn EventSink,
    ) {
        let id = row.instrument;
        let side = BookSide::from(row.side);
        let today = self.last_day.0;
        let stop = ticket.trigger.map(|_| ticket.conditions.stop);
        let lot = self.instrument_row(id).lot_size;
        let is_on_close = row.cross_type != b'N';
        let value = match lapse {
            _ if ticket.last_date < today || ticket.deadline <= self.now => {
                Err(CancelReason::Timeout.byte())
            }
            Some(reason) => Err(reason),
            None if is_on_close && self.trading_of(id).phase == Phase::Closed => {
                Err(CancelReason::Closed.byte())
            }
            None if !ticket.max_floor.0.is_multiple_of(lot) => Err(Lapse::Terms.byte()),
            None => self.manager.readmit(&mut row, open, ticket.price, stop),
        };
        if let Some(least) = self.manager.least_display(id, open, ticket.max_floor) {
            ticket.max_floor = least;
            row.note_least_display();
        }
        let rests = value.is_ok() && stop.is_none();
        if rests
            && !is_on_close
            && self.trading_of(id).phase == Phase::Continuous
            && self.books.crosses(id, side, ticket.price)
        {
            self.enter_phase(id, Move::to(Phase::ReopeningAuction, NO_REASON), out);
        }
        let port = self.manager.ports.get(row.port.0).expect("ports stay");
        row.user_ref_num = port.user_refs.next(row.user_ref_idx);
        if self.manager.rules.carried_numbers_are_rejected() {
            self.manager.carried_numbers.take(row.port, row.user_ref_idx, row.user_ref_num);
        }
        let replace =
            Replace { orig_user_ref_num: UserRefNum::NONE, ..ticket.as_replace(&row, open) };
        let order = successor(&replace, &row, self.instrument_row(id).symbol, self.manager.rules);
        let shown = if rests { shown_of(&order, open) } else { Quantity::ZERO };
        let original = Original { order: &row, shown_as: OrderRef::NONE };
        let carried = Successor {
            order: &order,
            price: ticket.price,
            executed: row.executed,
            shown,
            outcome: EntryOutcome::Rests,
        };
        let event = replaced(&replace, original, carried)
            .with_self_match(row.self_match())
            .attributed_to(row.attribution())
            .with_conditions(ticket.conditions, stop.is_some())
            .continuing(ticket.first, false);
        let route = Route::order_entry(row.port, row.firm).and_feed(!shown.is_zero());
        row.order = OrderRef(self.emit(route, &event, out));
        if self.logs_hold_price(&order) {
            ticket.history = ticket.history.with_prices(Price::MARKET, row.worth());
        }
        self.name_order(&order, &row, ticket.id, ticket.history, out);
        if date != today || value.is_err() {
            self.conditional.forget_fills(std::mem::take(&mut ticket.chain));
        }
        match value {
            Err(reason) => return self.emit_lapsed(&row, open, reason, 0, out),
            Ok(value) if rests => {
                let incoming = Incoming {
                    order: row.order,
                    side,
                    price: if ticket.price == Price::MARKET {
                        side.no_limit()
                    } else {
                        ticket.price
                    },
                    open,
                    display: display_of(&order),
                };
                let section = if is_on_close { Section::Closing } else { Section::Continuous };
                let handle = self.books.collect(id, section, &incoming);
                self.manager.hold_resting(&row, open, value);
                self.manager.open_order(handle, row, self.owner_of(&row));
            }
            Ok(value) => self.hold_aside(&row, open, value),
        }
        if let Some(Trigger { rank, .. }) = &mut ticket.trigger {
            *rank = row.order;
        }
        self.keep(&row, ticket);
        self.watch(&row);
    }
}
