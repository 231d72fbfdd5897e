//! Builds a session's rejects and status reports, from the present state of its orders.

use std::borrow::Cow;
use std::time::Duration;

use rialto_broker::ledger::Order;
use rialto_protocol::types::{ClientOrderId, Nanos, OrderRef};

use super::{SavedState, SessionOrders};
use crate::encode::no_instrument;
use crate::order_entry::refusals::REJECTED_BEFORE;
use crate::order_entry::rejection::{DUPLICATE, Rejection, TOO_LATE, reject};
use crate::order_entry::requests::{ClosedRequest, Query, QueryKind, Request, RequestIds};
use crate::order_entry::translation;
use crate::report::{
    BusinessReject, CancelReject, Echo, ExecId, ExecType, Execution, MassCancelReport, OrdStatus,
    OrderReject, Report, Stamp, cancel_reject,
};
use crate::session::{Session, now};
use crate::session_state::QueuedReport;
use crate::tag;

/// A session with more queued reports gets no mass status, which could otherwise fill the disk.
const BACKLOG_MAX: usize = 65_536;

/// Its methods lock the session's state, so the caller must not hold that.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Responder<'a> {
    saved: &'a SavedState,
    session: &'a Session,
    orders: SessionOrders<'a>,
}

/// The request that an `OrderCancelReject` answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CancelKind {
    Cancel,
    Replace,
}

impl<'a> Responder<'a> {
    pub(super) fn new(saved: &'a SavedState, session: &'a Session) -> Self {
        Self { saved, session, orders: SessionOrders::new(saved, session) }
    }

    /// Rejects a request for a reason that is no event of the log.
    pub(crate) fn refuse(self, closed: &ClosedRequest, time: Nanos, rejection: Rejection) {
        self.queue_reject(closed, self.session.stamp_at(time), rejection);
    }

    /// Queues the reject message that fits the request.
    pub(super) fn queue_reject(self, closed: &ClosedRequest, stamp: Stamp, rejection: Rejection) {
        let ids = closed.pending.ids;
        let report = match &closed.pending.request {
            Request::NewOrder { options, terms, .. } => {
                let scale = self.saved.reference.scale_of_symbol(terms.symbol);
                let echo = translation::echo_of_terms(terms, options, scale);
                self.order_reject(ids.cl_ord_id, echo, stamp, rejection)
            }
            Request::Replace { .. } => {
                self.cancel_reject(CancelKind::Replace, ids, stamp.time, rejection)
            }
            Request::Cancel => self.cancel_reject(CancelKind::Cancel, ids, stamp.time, rejection),
            Request::MassCancel { request_type, .. } => {
                Report::MassCancel(Box::new(MassCancelReport {
                    event: stamp.exec_id.event().unwrap_or(0),
                    time: stamp.time,
                    cl_ord_id: ids.cl_ord_id,
                    request_type: *request_type,
                    affected: None,
                    is_repeated: false,
                    text: rejection.text,
                }))
            }
            Request::Query(_) | Request::Local => return,
        };
        self.session.answer(closed.key, report);
    }

    /// The reject of a new order. A duplicate is told the state of the order that has its id.
    pub(crate) fn order_reject(
        self,
        cl_ord_id: ClientOrderId,
        mut echo: Echo,
        mut stamp: Stamp,
        rejection: Rejection,
    ) -> Report {
        // The broker may have this reject from another gateway, and drops repeats by their ExecID.
        if matches!(stamp.exec_id, ExecId::Gateway(_)) {
            let state = self.session.lock_state();
            if let Some(event) = state.requests.refusals.logged_event(cl_ord_id, &rejection) {
                stamp.exec_id = ExecId::Repeated(event);
            }
        }
        if rejection == REJECTED_BEFORE || matches!(stamp.exec_id, ExecId::Repeated(_)) {
            echo.insert(0, (tag::POSS_RESEND, "Y".to_owned()));
        }
        let Rejection { reason, text } = rejection;
        if reason == reject::DUPLICATE
            && let Some(known) = self.orders.find(cl_ord_id)
        {
            let latest = self.saved.orders.latest(&known);
            let mut execution = self.saved.execution(&latest, stamp, ExecType::Duplicate);
            execution.ids.cl_ord_id = cl_ord_id;
            execution.text = text;
            return Report::Execution(Box::new(execution));
        }
        let reject = OrderReject { stamp, cl_ord_id, echo, reason, text, is_status: false };
        Report::OrderReject(Box::new(reject))
    }

    /// The reject of a cancel or replace, with the present status of its order.
    pub(crate) fn cancel_reject(
        self,
        kind: CancelKind,
        ids: RequestIds,
        time: Nanos,
        rejection: Rejection,
    ) -> Report {
        let state = self.session.lock_state();
        let requests = &state.requests;
        let order = self.orders.find_in_chain(requests, ids.orig_cl_ord_id);
        let order = order.map(|order| self.saved.orders.latest(&order));
        let is_in_flight =
            requests.ids_of_chain(ids.orig_cl_ord_id).any(|id| requests.is_in_flight(id));
        drop(state);

        let is_repeated = rejection == REJECTED_BEFORE;
        let mut text = rejection.text;
        let reason = match rejection.reason {
            reject::UNKNOWN_ORDER if order.as_ref().is_some_and(|order| order.end.is_some()) => {
                text = TOO_LATE.text;
                cancel_reject::TOO_LATE
            }
            reject::UNKNOWN_ORDER if order.is_some() || is_in_flight => {
                text = Cow::from("OrigClOrdID(41) names a cancel, or a replace that was rejected");
                cancel_reject::EXCHANGE
            }
            reject::UNKNOWN_ORDER => cancel_reject::UNKNOWN,
            reject::TOO_LATE => cancel_reject::TOO_LATE,
            reject::CANCEL_PENDING => cancel_reject::PENDING,
            reject::DUPLICATE => cancel_reject::DUPLICATE,
            _ => cancel_reject::EXCHANGE,
        };
        let ord_status = match &order {
            Some(order) => self.saved.orders.ord_status(order),
            // The exchange may yet accept it.
            None if is_in_flight => OrdStatus::PendingNew,
            None => OrdStatus::Rejected,
        };
        Report::CancelReject(Box::new(CancelReject {
            time,
            order: order.map_or(OrderRef::NONE, |order| order.reference),
            ord_status,
            ids,
            is_replace: kind == CancelKind::Replace,
            is_repeated,
            reason,
            text,
        }))
    }

    /// The present state of the chain of replaces that this order belongs to.
    pub(crate) fn status(self, order: &Order, mut echo: Echo) -> Execution {
        let latest = self.saved.orders.latest(order);
        let stamp = self.session.stamp_at(now());
        let mut execution = self.saved.execution(&latest, stamp, ExecType::Status);
        if latest.reference != order.reference {
            execution.ids.orig_cl_ord_id = order.client_id;
        }
        // The order has its own symbol and side.
        echo.retain(|(tag, _)| !matches!(*tag, tag::SIDE | tag::SYMBOL));
        execution.echo = echo;
        if !self.orders.is_order_entry() {
            execution.copy_of = self.saved.reference.parties(order.port);
        }
        execution
    }

    pub(super) fn answer_query(self, closed: &ClosedRequest) {
        let Query { kind, echo } = closed.query();
        let cl_ord_id = closed.pending.ids.cl_ord_id;
        let report = match *kind {
            QueryKind::Duplicate => {
                self.order_reject(cl_ord_id, echo.clone(), self.session.stamp_at(now()), DUPLICATE)
            }
            QueryKind::Status => self.order_status(cl_ord_id, echo.clone()),
            QueryKind::MassStatus(filter) => {
                let queued = self.session.lock_state().backlog().reports;
                if queued > BACKLOG_MAX {
                    let why = "too many reports are queued for this session; ask again after them";
                    return self.refuse_query(closed, why);
                }
                let mut orders = self.orders.open_orders();
                orders.retain(|order| filter.matches(order));
                self.mass_status(&orders, echo)
            }
        };
        self.session.answer(closed.key, report);
    }

    /// Rejects the queries that have waited for `age` or longer.
    pub(crate) fn refuse_queries(self, age: Duration, why: &'static str) {
        loop {
            let Some(closed) = self.session.lock_state().requests.take_query_older_than(age) else {
                return;
            };
            self.refuse_query(&closed, why);
        }
    }

    fn refuse_query(self, closed: &ClosedRequest, why: &'static str) {
        let query = closed.query();
        let ref_id = match query.kind {
            // A duplicate order is rejected in any case.
            QueryKind::Duplicate => return self.answer_query(closed),
            QueryKind::Status => closed.pending.ids.cl_ord_id.to_string(),
            QueryKind::MassStatus(_) => {
                let field = query.echo.iter().find(|(tag, _)| *tag == tag::MASS_STATUS_REQ_ID);
                field.map_or_default(|(_, value)| value.clone())
            }
        };
        let reject = BusinessReject {
            ref_seq_num: closed.pending.seq_num,
            ref_msg_type: query.kind.msg_type().to_owned(),
            ref_id,
            reason: BusinessReject::NOT_AVAILABLE,
            text: why.into(),
        };
        self.session.answer(closed.key, Report::BusinessReject(Box::new(reject)));
    }

    /// The answer to an `OrderStatusRequest`.
    fn order_status(self, cl_ord_id: ClientOrderId, echo: Echo) -> Report {
        let order = self.orders.for_status(&self.session.lock_state().requests, cl_ord_id);
        let Some(order) = order else {
            return self.unknown_order(cl_ord_id, echo, "no order of today has this ClOrdID");
        };
        let mut execution = self.status(&order, echo);
        if order.client_id != cl_ord_id {
            // The broker has asked by the id of a cancel or of a refused replace.
            execution.ids.orig_cl_ord_id = cl_ord_id;
        }
        Report::Execution(Box::new(execution))
    }

    /// Queues the status of each order but the last, and returns the last report.
    fn mass_status(self, orders: &[&Order], echo: &Echo) -> Report {
        let fields = |last_rpt_requested: &str| {
            let mut fields = echo.clone();
            fields.push((tag::TOT_NUM_REPORTS, orders.len().to_string()));
            fields.push((tag::LAST_RPT_REQUESTED, last_rpt_requested.to_owned()));
            fields
        };
        let Some((last, others)) = orders.split_last() else {
            let mut echo = fields("Y");
            echo.extend(no_instrument());
            return self.unknown_order(ClientOrderId::NONE, echo, "no open order matches");
        };
        for order in others {
            let report = Report::Execution(Box::new(self.status(order, fields("N"))));
            self.session.enqueue(QueuedReport { report, answers: None });
        }
        Report::Execution(Box::new(self.status(last, fields("Y"))))
    }

    fn unknown_order(self, cl_ord_id: ClientOrderId, echo: Echo, why: &str) -> Report {
        Report::OrderReject(Box::new(OrderReject {
            stamp: self.session.stamp_at(now()),
            cl_ord_id,
            echo,
            reason: reject::UNKNOWN_ORDER,
            text: format!("unknown order: {why}").into(),
            is_status: true,
        }))
    }
}
