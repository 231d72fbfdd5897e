//! Answers requests for the state of orders. Each waits until the exchange has answered the
//! session's earlier requests, so that the answer includes their effects.

use std::time::Duration;

use rialto_broker::ledger::Order;
use rialto_protocol::types::{ClientOrderId, Nanos, OrderRef, PortKind};

use super::{DUPLICATE, ReportBuilder};
use crate::encode::{NO_SYMBOL, UNDISCLOSED_SIDE};
use crate::orders::reject;
use crate::report::{BusinessReject, Echo, ExecId, ExecType, OrderReject, Report};
use crate::requests::{Closed, PendingRequest, Query, QueryKind, Request, RequestKey};
use crate::session::{Session, now};
use crate::session_state::Entry;

/// A session with more queued reports gets no mass status, which could otherwise fill the disk.
const BACKLOG_MAX: usize = 65_536;

impl ReportBuilder {
    /// Answers a query now, or as soon as it is due.
    pub(crate) fn query(&mut self, session: &Session, pending: PendingRequest) {
        session.session_state().add_request(pending);
        self.querying.insert(session.index);
        self.answer_queries();
    }

    /// Answers the queries that are due.
    pub(crate) fn answer_queries(&mut self) {
        if self.is_within_command || self.querying.is_empty() {
            return;
        }
        let mut querying = std::mem::take(&mut self.querying);
        querying.retain(|index| {
            let session = &self.sessions[*index];
            let next = || session.session_state().requests.next_due_query();
            for (key, pending) in std::iter::from_fn(next) {
                if let Request::Query(query) = &pending.request {
                    self.answer_query(session, (key, &pending), query);
                }
            }
            session.session_state().requests.has_queries()
        });
        self.querying = querying;
    }

    /// Rejects the queries that have waited for `age` or longer.
    pub(crate) fn refuse_queries(&self, session: &Session, age: Duration, text: &'static str) {
        let is_old = |_, pending: &PendingRequest| pending.received.elapsed() >= age;
        let next = || session.session_state().requests.next_query_if(is_old);
        for closed in std::iter::from_fn(next) {
            self.refuse_query(session, &closed, text);
        }
    }

    fn refuse_query(&self, session: &Session, (key, pending): &Closed, text: &'static str) {
        let Request::Query(query) = &pending.request else { return };
        let (kind, id) = match query.kind {
            QueryKind::Duplicate => return self.answer_query(session, (*key, pending), query),
            QueryKind::Status => ("H", pending.id.to_string()),
            QueryKind::MassStatus { .. } => ("AF", echoed(&query.echo, 584)),
        };
        let reject = BusinessReject {
            ref_seq_num: pending.seq_num,
            kind: kind.to_owned(),
            id,
            reason: BusinessReject::NOT_AVAILABLE,
            text: text.into(),
        };
        session.answer(*key, Report::BusinessReject(Box::new(reject)));
    }

    fn answer_query(
        &self,
        session: &Session,
        (key, pending): (RequestKey, &PendingRequest),
        query: &Query,
    ) {
        let echo = query.echo.clone();
        let report = match query.kind {
            QueryKind::Duplicate => {
                self.order_reject(session, pending.id, echo, stamp(session), DUPLICATE)
            }
            QueryKind::Status => match &self.asked_order(session, pending.id) {
                Some(order) if order.client_id != pending.id => {
                    self.status_with_ids(session, order, echo, (ClientOrderId::NONE, pending.id))
                }
                Some(order) => self.status(session, order, echo),
                None => no_order(session, pending.id, echo, "no order of today has this ClOrdID"),
            },
            QueryKind::MassStatus { .. } if session.session_state().backlog().1 > BACKLOG_MAX => {
                let text = "too many reports are queued for this session; ask again after them";
                return self.refuse_query(session, &(key, pending.clone()), text);
            }
            QueryKind::MassStatus { symbol, side, account } => {
                let mut orders = self.open_orders(session);
                orders.retain(|order| {
                    symbol.is_none_or(|symbol| order.symbol == symbol)
                        && side.is_none_or(|side| order.side == side)
                        && account.is_none_or(|account| order.account == account)
                });
                self.mass_status(session, &orders, &echo)
            }
        };
        session.answer(key, report);
    }

    /// The present state of the chain of replaces that this order belongs to.
    pub(crate) fn status(&self, session: &Session, order: &Order, mut echo: Echo) -> Report {
        let latest = self.latest(order);
        let mut execution = self.execution(&latest, stamp(session), ExecType::Status);
        if latest.reference != order.reference {
            execution.original = order.client_id;
        }
        // The order has its own symbol and side.
        echo.retain(|(tag, _)| !matches!(tag, 54 | 55));
        execution.echo = echo;
        if !self.is_order_entry(session) {
            execution.copy_of = self.owner(order.port);
        }
        Report::Execution(Box::new(execution))
    }

    /// As [`ReportBuilder::status`], with this `ClOrdID`, unless it is none, and `OrigClOrdID`.
    pub(crate) fn status_with_ids(
        &self,
        session: &Session,
        order: &Order,
        echo: Echo,
        ids: (ClientOrderId, ClientOrderId),
    ) -> Report {
        let mut report = self.status(session, order, echo);
        if let Report::Execution(execution) = &mut report {
            (execution.request, execution.original) = ids;
        }
        report
    }

    /// Queues the status of each order but the last, and returns the last report.
    fn mass_status(&self, session: &Session, orders: &[&Order], echo: &Echo) -> Report {
        let fields = |is_last: bool| {
            let last = if is_last { "Y" } else { "N" };
            [echo, &[(911, orders.len().to_string()), (912, last.to_owned())][..]].concat()
        };
        let Some((last, others)) = orders.split_last() else {
            let mut echo = fields(true);
            echo.extend([(55, NO_SYMBOL.to_owned()), (54, UNDISCLOSED_SIDE.to_owned())]);
            return no_order(session, ClientOrderId::NONE, echo, "no open order matches");
        };
        for order in others {
            let report = self.status(session, order, fields(false));
            session.enqueue(Entry { report, answers: None });
        }
        self.status(session, last, fields(true))
    }

    /// The open orders of a session's port, or for a drop copy those of its firm; oldest first.
    fn open_orders(&self, session: &Session) -> Vec<&Order> {
        let Some(port) = self.port(session) else { return Vec::new() };
        let of_port = |port| self.ledger.open_orders_of_port(port, OrderRef::NONE);
        if port.kind != Some(PortKind::DropCopy) {
            return of_port(port.id).collect();
        }
        let ports = self.firms.iter().filter(|(_, firm)| **firm == port.firm);
        let mut orders: Vec<_> = ports.flat_map(|(port, _)| of_port(*port)).collect();
        orders.sort_by_key(|order| order.reference);
        orders
    }
}

/// The `ExecID` and time of a report that the gateway makes now.
pub(crate) fn stamp(session: &Session) -> (ExecId, Nanos) {
    let time = now();
    (ExecId::Gateway(session.next_exec_id(time)), time)
}

fn no_order(session: &Session, order: ClientOrderId, echo: Echo, why: &'static str) -> Report {
    let (id, time) = stamp(session);
    let (reason, text) = (reject::UNKNOWN_ORDER, format!("unknown order: {why}").into());
    let reject = OrderReject { id, time, order, echo, reason, text, is_status: true };
    Report::OrderReject(Box::new(reject))
}

fn echoed(echo: &Echo, tag: u32) -> String {
    echo.iter().find(|(other, _)| *other == tag).map(|(_, value)| value.clone()).unwrap_or_default()
}
