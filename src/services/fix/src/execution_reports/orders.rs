//! Today's orders as brokers see them: by `ClOrdID`, with a chain of replaces as one order.

use rialto_broker::ledger::Order;
use rialto_broker::terms::Terms;
use rialto_protocol::types::event::{EventHeader, FillBusted, FillCorrected};
use rialto_protocol::types::{
    AccountId, ClientOrderId, MatchNumber, Nanos, OrderRef, PortId, PortKind,
};

use super::ReportBuilder;
use super::rejects::ids_of_chain;
use crate::encode::order_status;
use crate::fields::number_of;
use crate::report::{ExecId, ExecType, Execution};
use crate::session::Session;

/// Begins the `OrigClOrdID` of an order that has none, or is unknown.
const BY_ORDER_ID: &str = "OrderID:";

impl ReportBuilder {
    /// Today's order with this `ClOrdID` on a session's port.
    pub(crate) fn order(&self, session: &Session, id: ClientOrderId) -> Option<Order> {
        let port = self.port(session)?.id;
        match self.newest {
            Some((newest, order)) if newest == (port, id) => self.ledger.order(order).cloned(),
            _ => self.ledger.find_by_id(port.0, id).or_else(|| {
                let number = number_of(id.text().strip_prefix(BY_ORDER_ID.as_bytes())?)?;
                Some(self.ledger.find(OrderRef(number))?.0).filter(|order| order.port == port)
            }),
        }
    }

    /// The id under which [`ReportBuilder::order`] finds the order with this `OrderID`.
    pub(crate) fn id_of(&self, session: &Session, number: &str) -> Option<ClientOrderId> {
        let stand_in = ClientOrderId::new(&format!("{BY_ORDER_ID}{number}"))?;
        let is_found = |order: &Order| self.order(session, order.client_id).as_ref() == Some(order);
        Some(
            self.order(session, stand_in)
                .filter(is_found)
                .map_or(stand_in, |order| order.client_id),
        )
    }

    /// Today's order that a status request means: on a session's port by any id of its chain, and
    /// for a drop copy the firm's latest with this `ClOrdID`.
    pub(crate) fn asked_order(&self, session: &Session, id: ClientOrderId) -> Option<Order> {
        let port = self.port(session)?;
        if port.kind == Some(PortKind::DropCopy) {
            let ports = self.firms.iter().filter(|(_, firm)| **firm == port.firm);
            let orders = ports.filter_map(|(port, _)| self.ledger.find_by_id(port.0, id));
            return orders.max_by_key(|order| order.reference);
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
        self.last_ids.keys().copied().any(is_witness)
    }

    /// Whether a session's port has an open order that meets the condition.
    pub(crate) fn has_open_order(&self, session: &Session, is: impl Fn(&Order) -> bool) -> bool {
        self.port(session)
            .is_some_and(|port| self.ledger.open_orders_of_port(port.id, OrderRef::NONE).any(is))
    }

    /// Whether an order had this `ClOrdID` on the previous day. All its reports are sent or queued.
    pub(crate) fn is_from_previous_day(&self, session: &Session, id: ClientOrderId) -> bool {
        let ids = self.port(session).and_then(|port| self.previous_day_ids.get(&port.id));
        ids.is_some_and(|ids| ids.contains(&id))
    }

    /// The last order of this one's chain of replaces.
    pub(crate) fn latest(&self, order: &Order) -> Order {
        self.ledger.find_last(order.reference).unwrap_or_else(|| order.clone())
    }

    /// The terms of an open order.
    pub(crate) fn terms(&self, order: &Order) -> Option<Terms> {
        Some(Terms::of(order, self.ledger.details(order.reference)?))
    }

    /// An order as it is reported. Shares that were busted while it was open have left its
    /// quantity; only those busted later count as `busted`, because they undo a filled order.
    pub(super) fn reported(&self, order: &Order) -> Order {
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
        let details = self.ledger.find(order.reference).map(|it| it.1);
        Execution {
            id,
            time,
            exec_type,
            order: self.reported(order),
            conditions: details.map(|it| it.conditions).unwrap_or_default(),
            protection: details.and_then(|it| it.protection),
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
        let traded =
            self.ledger.order_of_fill(event.account, event.match_number, (event.order, event.side));
        let last = self.ledger.find_last(traded);
        let (order, is_closed) = last.map_or((traded, true), |it| (it.reference, it.end.is_some()));
        if is_closed {
            *self.late_busts.entry(order).or_default() += event.quantity.0;
        }
        let fill = self.exec_id_of_fill(event.account, event.match_number, traded);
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
        let traded =
            self.ledger.order_of_fill(event.account, event.match_number, (event.order, event.side));
        let Some(Order { reference: order, .. }) = self.ledger.find_last(traded) else {
            return;
        };
        let fill = self.exec_id_of_fill(event.account, event.match_number, traded);
        let side = (event.match_number.0, event.side);
        let corrected = self.corrections.insert(side, at.0).unwrap_or(fill);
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
        let fill = self.ledger.find_fill(account, number, order);
        fill.map_or(number.0, |fill| fill.sequence)
    }
}
