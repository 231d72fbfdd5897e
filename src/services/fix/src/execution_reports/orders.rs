//! Today's orders as brokers see them: by `ClOrdID`, with a chain of replaces as one order.

use rialto_broker::ledger::Order;
use rialto_protocol::types::event::{EventHeader, FillBusted, FillCorrected};
use rialto_protocol::types::{
    AccountId, ClientOrderId, MatchNumber, Nanos, OrderRef, PortId, PortKind,
};

use super::ReportBuilder;
use super::rejects::ids_of_chain;
use crate::encode::order_status;
use crate::orders::Terms;
use crate::report::{ExecId, ExecType, Execution};
use crate::session::Session;

impl ReportBuilder {
    /// Today's order with this `ClOrdID` on a session's port.
    pub(crate) fn order(&self, session: &Session, id: ClientOrderId) -> Option<&Order> {
        self.ledger.order(*self.ids.get(&(self.port(session)?.id, id))?)
    }

    /// Today's order that a status request means: on a session's port by any id of its chain, and
    /// for a drop copy the firm's latest with this `ClOrdID`.
    pub(super) fn asked_order(&self, session: &Session, id: ClientOrderId) -> Option<&Order> {
        let port = self.port(session)?;
        if port.kind == Some(PortKind::DropCopy) {
            let ports = self.firms.iter().filter(|(_, firm)| **firm == port.firm);
            let orders = ports.filter_map(|(port, _)| self.ids.get(&(*port, id)));
            return self.ledger.order(*orders.max()?);
        }
        ids_of_chain(&session.session_state().requests, id).find_map(|id| self.order(session, id))
    }

    /// Whether a session without a journal seems to have had one today. An order over FIX always
    /// has a client order id and channel 0. A drop copy goes by its firm's other sessions.
    pub(crate) fn has_lost_journal(&self, session: &Session) -> bool {
        let Some(own) = self.port(session) else { return false };
        let is_witness = |port: PortId| match own.kind {
            Some(PortKind::DropCopy) => {
                self.firms.get(&port) == Some(&own.firm)
                    && self.order_entry_session(port).is_some_and(|other| !other.had_journal)
            }
            _ => port == own.id,
        };
        self.ids.iter().any(|((port, _), order)| {
            is_witness(*port) && self.ledger.order(*order).is_some_and(|order| order.channel == 0)
        })
    }

    /// Whether a session's port has an open order that meets the condition.
    pub(crate) fn has_open_order(&self, session: &Session, is: impl Fn(&Order) -> bool) -> bool {
        let port = self.port(session).map(|port| port.id);
        self.ledger.all_open_orders().any(|order| Some(order.port) == port && is(order))
    }

    /// Whether an order had this `ClOrdID` on the previous day. All its reports are sent or queued.
    pub(crate) fn is_from_previous_day(&self, session: &Session, id: ClientOrderId) -> bool {
        self.port(session).is_some_and(|port| self.previous_day_ids.contains(&(port.id, id)))
    }

    /// The last order of this one's chain of replaces.
    pub(crate) fn latest<'a>(&'a self, order: &'a Order) -> &'a Order {
        self.ledger.last_of(order.reference).unwrap_or(order)
    }

    /// The terms of an open order.
    pub(crate) fn terms(&self, order: &Order) -> Option<Terms> {
        let mut terms = Terms::of_order(order, self.ledger.details(order.reference)?);
        terms.expires = self.expiries.get(&order.reference).copied().or(terms.expires);
        Some(terms)
    }

    /// An order as it is reported. Shares that were busted while it was open have left its
    /// quantity; only those busted later count as `busted`, because they undo a filled order.
    fn reported(&self, order: &Order) -> Order {
        let mut order = order.clone();
        if order.busted > 0 {
            let late = self.late_busts.get(&order.reference).copied().unwrap_or(0);
            let early = order.busted - late;
            order.quantity = order.quantity.saturating_sub(early);
            (order.executed, order.busted) = (order.executed.saturating_sub(early), late);
        }
        order
    }

    /// The `OrdStatus`.
    pub(super) fn status_of(&self, order: &Order) -> char {
        let is_pending = order.end.is_none() && self.cancel_pending.contains(&order.reference);
        if is_pending { '6' } else { order_status(&self.reported(order)) }
    }

    /// A report of the order's present state.
    pub(super) fn execution(
        &self,
        order: &Order,
        (id, time): (ExecId, Nanos),
        exec_type: ExecType,
    ) -> Execution {
        Execution {
            id,
            time,
            exec_type,
            order: self.reported(order),
            status: self.status_of(order),
            scale: self.scale(order.instrument),
            request: ClientOrderId::NONE,
            original: ClientOrderId::NONE,
            copy_of: None,
            text: "".into(),
            echo: Vec::new(),
        }
    }

    /// A bust names the fill that it undoes.
    pub(super) fn bust(&mut self, event: &FillBusted, header: &EventHeader, at: (u64, Nanos)) {
        let Some(order) = self.ledger.order(event.order).map(|order| self.latest(order)) else {
            return;
        };
        let (order, is_closed) = (order.reference, order.end.is_some());
        if is_closed {
            *self.late_busts.entry(order).or_default() += event.quantity.0;
        }
        let fill = self.exec_id_of_fill(event.account, event.match_number, event.order);
        let exec_type = ExecType::Busted {
            exec_ref_id: self.event_id(fill),
            match_number: event.match_number,
            price: event.price,
            quantity: event.quantity.0,
        };
        self.draft(order, header, at, exec_type, "trade busted by an operator", None);
    }

    /// A correction names the report that it corrects: the fill, or the previous correction.
    pub(super) fn correct(
        &mut self,
        event: &FillCorrected,
        header: &EventHeader,
        at: (u64, Nanos),
    ) {
        let Some(order) = self.ledger.order(event.order) else { return };
        let order = self.latest(order).reference;
        let fill = self.exec_id_of_fill(event.account, event.match_number, event.order);
        let corrected = self.corrections.insert(fill, at.0).unwrap_or(fill);
        let exec_type = ExecType::Corrected {
            exec_ref_id: self.event_id(corrected),
            match_number: event.match_number,
            price: event.price,
            quantity: event.quantity.0,
        };
        self.draft(order, header, at, exec_type, "trade price corrected by an operator", None);
    }

    /// The `ExecID` of one of today's fills.
    fn exec_id_of_fill(&self, account: AccountId, number: MatchNumber, order: OrderRef) -> u64 {
        let fills = self.ledger.account(account).map_or(&[][..], |account| &account.fills);
        // A match number is the sequence of the trade's first fill.
        let later = &fills[fills.partition_point(|fill| fill.sequence < number.0)..];
        let fill = later.iter().find(|fill| fill.match_number == number && fill.order == order);
        fill.map_or(number.0, |fill| fill.sequence)
    }
}
