//! Sessions: logins and disconnects of ports. A port that stays disconnected loses its orders if
//! its policy says so, and an account that may no longer trade loses its orders.
//!
//! The newest login of a port is its session; commands of earlier logins are ignored.

use rialto_protocol::types::command::{PortDown, PortUp, TermStart, Tick};
use rialto_protocol::types::event::{EventHeader, PortWentDown, PortWentUp, TermStarted};
use rialto_protocol::types::{
    CancelReason, Connection, DisconnectPolicy, DownReason, Epoch, FirmId, InstrumentId, Nanos,
    OrderHandle, Phase, PortId, PortKind, PortName, Side,
};

use crate::Engine;
use crate::events::{EventSink, Route, StreamOwner};
use crate::order_manager::{Account, BalanceId, OpenOrder, Port};

impl Engine {
    /// Starts a term. No participant is connected to the new leader yet, so every session is lost.
    pub(super) fn term_start(&mut self, start: &TermStart, out: &mut dyn EventSink) {
        if !start.header.port.is_none() {
            self.counters.not_allowed += 1;
            return;
        }
        let started = TermStarted {
            header: EventHeader::new::<TermStarted>(),
            term: start.term,
            node: start.node,
            term_grace_ms: start.term_grace_ms,
            reserved: [0; 12],
        };
        self.emit(Route::NONE, &started, out);
        self.learn_feed(start.feed());
        self.registry.drop_parts(PortId::NONE);
        self.conditional.logins.clear();
        for number in 1..=self.manager.ports.len() {
            let port = self.manager.ports.get(number).expect("numbers are dense");
            self.lose_session(port.id, DownReason::Lost, term_grace_ms(port, start), out);
        }
    }

    /// Restarts every running grace period, because nobody could log in while there was no leader.
    /// Each lasts as long as that of a session which the start of the term ends.
    pub(super) fn postpone_graces(&mut self, start: &TermStart) {
        for port in self.manager.ports.rows() {
            if self.deadlines.grace.is_armed(port.id.0) {
                let deadline = self.now.after(grace(port, term_grace_ms(port, start)));
                self.deadlines.grace.arm(port.id.0, deadline);
            }
        }
    }

    /// Extends the running grace periods, or that of one port, by the time in which the node says
    /// that no login was possible.
    pub(super) fn extend_graces(&mut self, tick: &Tick) {
        const ALL_PORTS: PortName = PortName([0; 6]);
        let extension = tick.grace_extension();
        let applies = self.manager.rules.outages_extend_graces() && tick.header.port.is_none();
        if !applies || extension == Nanos::ZERO {
            return;
        }
        let graces = &mut self.deadlines.grace;
        if tick.grace_port() == ALL_PORTS {
            graces.postpone_all(extension);
        } else if let Some(port) = self.manager.port_named(tick.grace_port())
            && let Some(deadline) = graces.deadline(port.id.0)
        {
            graces.arm(port.id.0, deadline.after(extension));
        }
    }

    /// Starts the session of a port that has logged in. It replaces an existing one.
    pub(super) fn port_up(&mut self, up: &PortUp, out: &mut dyn EventSink) {
        let id = up.header.port;
        let is_open =
            self.day.is_some() || up.is_for_parked() && self.manager.rules.has_conditions();
        let may_log_in = self
            .manager
            .ports
            .get(id.0)
            .filter(|port| is_open || !port.is_of_the_day())
            .is_some_and(|port| self.has_numbers(port));
        if !may_log_in {
            self.counters.refused_logins += 1;
            return;
        }
        let rules = self.manager.rules;
        let port = self.manager.ports.get_mut(id.0).expect("it may log in");
        port.login_keeps_orders = up.keeps_orders() && rules.logins_can_keep_orders();
        port.extra_grace_s = if rules.logins_can_ask_for_grace() { up.extra_grace_s() } else { 0 };
        let login = (id, up.connection, Epoch(self.sequence));
        if self.is_carrying() && self.manager.ports.get(id.0).is_some_and(Port::is_of_the_day) {
            return self.conditional.logins.push(login);
        }
        self.begin_session(login, out);
    }

    pub(super) fn begin_session(
        &mut self,
        (id, connection, epoch): (PortId, Connection, Epoch),
        out: &mut dyn EventSink,
    ) {
        self.end_session(id, DownReason::Replaced, out);
        self.deadlines.grace.disarm(id.0);
        let port = self.manager.ports.get_mut(id.0).expect("it may log in");
        port.epoch = epoch;
        if self.day.is_none() && port.is_of_the_day() {
            port.switch_entry(false);
        }
        let last = match port.kind {
            PortKind::DropCopy => {
                self.manager.firms.get(port.firm.0.into()).expect("it has one").stream.end()
            }
            PortKind::OrderEntry | PortKind::Admin => port.stream.end(),
        };
        let went_up = PortWentUp {
            header: EventHeader::new::<PortWentUp>(),
            epoch: port.epoch,
            connection,
            next_sequence: last.sequence + 1,
            reserved: [0; 4],
        };
        self.emit(Route::about(id), &went_up, out);
    }

    /// Ends a session that the participant or the gateway has closed.
    pub(super) fn port_down(&mut self, down: &PortDown, out: &mut dyn EventSink) {
        let id = down.header.port;
        if self.manager.session(id, down.header.epoch).is_none() {
            self.counters.stale_epochs += 1;
            return;
        }
        let reason = DownReason::from_byte(down.reason).unwrap_or(DownReason::Lost);
        if reason == DownReason::Logout {
            self.manager.ports.get_mut(id.0).expect("it has a session").extra_grace_s = 0;
        }
        self.lose_session(id, reason, 0, out);
    }

    /// Ends a port's session, if it has one, and starts the grace period of a port whose orders are
    /// canceled on disconnect. The period is at least `least_ms`; one of 0 ends before the next
    /// command. A session that keeps its orders starts it only by a logout.
    pub(super) fn lose_session(
        &mut self,
        id: PortId,
        reason: DownReason,
        least_ms: u32,
        out: &mut dyn EventSink,
    ) {
        if !self.end_session(id, reason, out) {
            return;
        }
        let port = self.manager.ports.get(id.0).expect("it had a session");
        let is_kept = port.disconnect == DisconnectPolicy::Keep
            || (port.login_keeps_orders && reason != DownReason::Logout);
        if port.kind == PortKind::OrderEntry && !is_kept {
            self.deadlines.grace.arm(id.0, self.now.after(grace(port, least_ms)));
        }
    }

    /// Cancels the day orders of a port that has not logged in again in time.
    pub(super) fn end_grace(&mut self, id: PortId, out: &mut dyn EventSink) {
        self.cancel_open(
            id,
            CancelReason::Supervisory,
            |engine, it| !engine.is_good_till_canceled(it),
            out,
        );
    }

    /// Whether neither the port's nor its firm's stream is full.
    pub(super) fn has_numbers(&self, port: &Port) -> bool {
        let firm = self.manager.firms.get(port.firm.0.into());
        let streams = [Some(port.stream), firm.map(|firm| firm.stream)];
        streams.into_iter().flatten().all(|stream| self.events.has_numbers(stream))
    }

    /// Closes every port whose stream or whose firm's stream is full, because no numbers are left
    /// for its messages. It can log in again the next day, when streams start from 1.
    pub(super) fn close_full_streams(&mut self, out: &mut dyn EventSink) {
        while let Some(owner) = self.events.take_full() {
            for number in 1..=self.manager.ports.len() {
                let port = self.manager.ports.get(number).expect("numbers are dense");
                let id = port.id;
                let firm = port.firm;
                if owner == StreamOwner::Port(id) || owner == StreamOwner::Firm(firm) {
                    self.cancel_open(id, CancelReason::System, |_, _| true, out);
                    self.deadlines.grace.disarm(number);
                    self.end_session(id, DownReason::EndOfSession, out);
                }
            }
        }
    }

    /// Cancels open orders of a port, oldest first.
    fn cancel_open(
        &mut self,
        id: PortId,
        reason: CancelReason,
        is_meant: impl Fn(&Self, OrderHandle) -> bool,
        out: &mut dyn EventSink,
    ) {
        let mut next = self.manager.ports.get(id.0).expect("it exists").oldest;
        while !next.is_none() {
            let handle = next;
            next = self.manager.orders.get(handle).younger;
            if is_meant(self, handle) {
                self.cancel_remainder(handle, reason, out);
            }
        }
    }

    /// Cancels the orders of an account whose side satisfies `on`, port by port, the oldest of each
    /// first, because the account may no longer have them. This is one step: it looks only at the
    /// open orders of the firm, whose number the firm's limit bounds.
    pub(super) fn cancel_orders_of_account(
        &mut self,
        account: u32,
        on: impl Fn(Side) -> bool,
        out: &mut dyn EventSink,
    ) {
        let &Account { id, firm, .. } = self.manager.accounts.get(account).expect("it exists");
        self.cancel_orders_of_firm(
            firm,
            CancelReason::Regulatory,
            |order, _| order.account == id && on(order.side),
            out,
        );
    }

    /// Cancels the orders of a firm that satisfy `matches`, which also gets the phase of their
    /// instrument. Port by port, the oldest of each first.
    pub(super) fn cancel_orders_of_firm(
        &mut self,
        firm: FirmId,
        reason: CancelReason,
        matches: impl Fn(&OpenOrder, Phase) -> bool,
        out: &mut dyn EventSink,
    ) {
        for number in 1..=self.manager.ports.len() {
            let port = self.manager.ports.get(number).expect("numbers are dense");
            if port.firm == firm {
                self.cancel_orders_of_port(PortId(number), reason, &matches, out);
            }
        }
    }

    /// Cancels the orders of a port that satisfy `matches`, the oldest first.
    pub(super) fn cancel_orders_of_port(
        &mut self,
        id: PortId,
        reason: CancelReason,
        matches: impl Fn(&OpenOrder, Phase) -> bool,
        out: &mut dyn EventSink,
    ) {
        let is_meant = |engine: &Self, handle| {
            let order = engine.manager.orders.get(handle);
            matches(order, engine.trading_of(order.instrument).phase)
        };
        self.cancel_open(id, reason, is_meant, out);
        self.cancel_parked_of_port(id, InstrumentId::NONE, reason, &matches, out);
    }

    /// Cancels orders of one side that hold part of a balance, the youngest first, while more is
    /// held than the balance has. Short sales stay, because they need no cover. This is one step:
    /// it looks once at each open order of the firm, whose number the firm's limit bounds.
    pub(super) fn cancel_until_covered(
        &mut self,
        firm: FirmId,
        (balance, side): (BalanceId, Side),
        reason: CancelReason,
        out: &mut dyn EventSink,
    ) {
        let is_covered = |engine: &Self| engine.manager.wallet.get(balance).available() >= 0;
        if is_covered(self) {
            return;
        }
        let mut to_cancel = std::mem::take(&mut self.to_cancel);
        to_cancel.clear();
        for port in self.manager.ports.rows().iter().filter(|port| port.firm == firm) {
            let mut next = port.youngest;
            while !next.is_none() {
                let order = self.manager.orders.get(next);
                if order.side == side && [order.cash, order.shares].contains(&balance) {
                    to_cancel.push((order.order, next));
                }
                next = order.older;
            }
        }
        to_cancel.sort_unstable();
        while !is_covered(self)
            && let Some((_, youngest)) = to_cancel.pop()
        {
            self.cancel_remainder(youngest, reason, out);
        }
        self.to_cancel = to_cancel;
    }

    /// Ends a port's session; false if it has none.
    pub(super) fn end_session(
        &mut self,
        id: PortId,
        reason: DownReason,
        out: &mut dyn EventSink,
    ) -> bool {
        let Some(port) = self.manager.ports.get_mut(id.0) else { return false };
        if !port.is_up() {
            return false;
        }
        let went_down = PortWentDown {
            header: EventHeader::new::<PortWentDown>(),
            epoch: std::mem::take(&mut port.epoch),
            reason: reason.byte(),
            reserved: [0; 15],
        };
        self.emit(Route::about(id), &went_down, out);
        self.registry.drop_parts(id);
        true
    }
}

fn grace(port: &Port, least_ms: u32) -> Nanos {
    Nanos::from_millis(port.grace_ms.max(least_ms).into())
}

/// The length of a port's grace period from the start of a term on.
fn term_grace_ms(port: &Port, start: &TermStart) -> u32 {
    let extra_ms = 1_000 * u32::from(port.extra_grace_s);
    port.grace_ms.max(start.term_grace_ms).saturating_add(extra_ms)
}
