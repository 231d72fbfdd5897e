//! Rejects of pending requests: by the exchange, as too late, or because they were never forwarded.

use rialto_broker::refusal;
use rialto_protocol::types::event::{EventHeader, Rejected};
use rialto_protocol::types::{Nanos, OrderRef, PortId, RejectReason};

use super::{DAY_OVER, ReportBuilder, TOO_LATE_TEXT};
use crate::encode::{order_reject_reason, order_status};
use crate::orders::echo;
use crate::report::{CancelReject, ExecId, MassCancelReport, OrderReject, Report};
use crate::session::{Session, now};
use crate::session_state::{Entry, PendingRequest, Request, RequestKey};

/// The `ExecID` and reason of a reject.
struct RejectDetails {
    id: ExecId,
    /// An `OrdRejReason`.
    reason: u32,
    text: &'static str,
}

impl ReportBuilder {
    pub(super) fn reject(&mut self, event: &Rejected, header: &EventHeader, at: (u64, Nanos)) {
        let answered = self.answered(header.port, event.user_ref_idx, event.user_ref_num.0);
        let Some((key, pending)) = answered else { return };
        let Some(index) = self.order_entry_session(header.port).map(|session| session.index) else {
            return;
        };
        let is_duplicate = event.reason == RejectReason::ClientOrderIdUsed.code();
        if is_duplicate && pending.is_resent {
            // The first transmission did reach the exchange, and has its own report.
            return self.sessions[index].remove_request(key);
        }
        let text = if is_duplicate {
            "duplicate ClOrdID(11): the account already used it today"
        } else {
            refusal::reason(event.reason).1
        };
        let details = RejectDetails {
            id: ExecId::Event(at.0),
            reason: order_reject_reason(event.reason),
            text,
        };
        if let Some(report) = self.reject_report(&pending, at.1, details) {
            self.drafts.push((index, Entry { report, answers: Some(key) }));
        }
    }

    /// The reject message that fits the request; `None` if the gateway has already answered it.
    fn reject_report(
        &self,
        pending: &PendingRequest,
        time: Nanos,
        RejectDetails { id, reason, text }: RejectDetails,
    ) -> Option<Report> {
        let event = if let ExecId::Event(event) = id { event } else { 0 };
        Some(match &pending.request {
            Request::Enter(order, options) => Report::OrderReject(Box::new(OrderReject {
                id,
                time,
                order: pending.id,
                echo: echo(order, options, self.scale_of(order.symbol)),
                reason,
                text: text.into(),
                is_status: false,
            })),
            Request::MassCancel { kind, .. } => Report::MassCancel(Box::new(MassCancelReport {
                event,
                time,
                request: pending.id,
                kind: *kind,
                affected: None,
                text: text.into(),
            })),
            Request::Replace { order, .. } | Request::Cancel { order, .. } => {
                self.cancel_reject(pending, *order, time, text)
            }
            Request::Local => return None,
        })
    }

    /// Rejects requests that never reached the exchange.
    pub(crate) fn reject_unsent(
        &self,
        session: &Session,
        unanswered: Vec<(RequestKey, PendingRequest)>,
    ) {
        let time = now();
        for (key, pending) in unanswered {
            let text = "the exchange is unreachable; the request was not forwarded";
            let details =
                RejectDetails { id: ExecId::Gateway(session.next_exec_id(time)), reason: 0, text };
            if let Some(report) = self.reject_report(&pending, time, details) {
                session.enqueue(Entry { report, answers: Some(key) });
            }
        }
    }

    /// Rejects all pending requests: no order carries over to the next day.
    pub(super) fn end_day(&mut self, time: Nanos) {
        for session in self.sessions.clone() {
            let unanswered = session.session_state().day_ended();
            for (key, pending) in unanswered {
                let details = RejectDetails {
                    id: ExecId::Gateway(session.next_exec_id(time)),
                    reason: 4,
                    text: DAY_OVER,
                };
                if let Some(report) = self.reject_report(&pending, time, details) {
                    self.drafts.push((session.index, Entry { report, answers: Some(key) }));
                }
            }
        }
    }

    /// Rejects an order's pending cancels and replaces as too late.
    pub(super) fn reject_late(&mut self, order: OrderRef, port: PortId, time: Nanos) {
        let pending = self.close_requests(order, port);
        self.reject_all_late(pending, order, port, time);
    }

    pub(super) fn reject_all_late(
        &mut self,
        pending: Vec<(RequestKey, PendingRequest)>,
        order: OrderRef,
        port: PortId,
        time: Nanos,
    ) {
        let Some(index) = self.order_entry_session(port).map(|session| session.index) else {
            return;
        };
        for (key, pending) in pending {
            let report = self.cancel_reject(&pending, order, time, TOO_LATE_TEXT);
            self.drafts.push((index, Entry { report, answers: Some(key) }));
        }
    }

    pub(super) fn cancel_reject(
        &self,
        pending: &PendingRequest,
        order: OrderRef,
        time: Nanos,
        text: &'static str,
    ) -> Report {
        let status = self.ledger.order(order).map_or('8', order_status);
        Report::CancelReject(Box::new(CancelReject {
            time,
            order,
            status,
            request: pending.id,
            original: pending.original,
            is_replace: matches!(pending.request, Request::Replace { .. }),
            reason: if text == TOO_LATE_TEXT { 0 } else { 2 },
            text: text.into(),
        }))
    }
}
