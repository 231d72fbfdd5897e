//! Finds the order that a cancel or replace means, and rejects the requests that are not carried
//! out: those that the exchange rejects or ignores, and those that never reach it.

use std::borrow::Cow;

use rialto_broker::ledger::{Order, Status};
use rialto_broker::refusal;
use rialto_protocol::types::event::{Canceled, EventHeader, Rejected};
use rialto_protocol::types::{CancelReason, ClientOrderId, Lapse, Nanos, OrderRef, RejectReason};

use super::{Detail, ReportBuilder};
use crate::encode::{NO_SYMBOL, UNDISCLOSED_SIDE, order_reject_reason, parties};
use crate::orders::{Rejection, echo, reject};
use crate::refusals::REJECTED_BEFORE;
use crate::report::{
    CancelReject, Echo, ExecId, ExecType, MassCancelReport, OrderReject, Report, cancel_reject,
};
use crate::requests::{Closed, PendingRequest, Request, RequestKey, Requests, Target};
use crate::session::{Session, now};
use crate::session_state::Entry;

pub(crate) const DAY_OVER: Rejection = Rejection::new(reject::CLOSED, "the trading day has ended");
pub(crate) const DUPLICATE: Rejection =
    Rejection::new(reject::DUPLICATE, "duplicate ClOrdID(11): already used today");
pub(crate) const UNKNOWN: Rejection =
    Rejection::new(reject::UNKNOWN_ORDER, "unknown order: no order of today has OrigClOrdID(41)");
const TOO_LATE: Rejection =
    Rejection::new(reject::TOO_LATE, "too late: the order is no longer open");
const REPLACED: Rejection = Rejection::new(
    reject::TOO_LATE,
    "too late: the order was replaced; OrigClOrdID(41) must name its last replacement",
);
const CANCEL_PENDING: Rejection = Rejection::new(
    reject::CANCEL_PENDING,
    "a cancel is already pending: the order takes part in its auction, and any remainder is \
     canceled afterwards",
);
const IGNORED: Rejection =
    Rejection::new(reject::EXCHANGE, "the exchange did not carry out the request");

/// Limit on the steps along replaces that are refused or under way. A cancel that stops short is
/// ignored by the exchange, and then sent again.
const STEPS_MAX: usize = 16;

/// The order that a request names.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Named<'a> {
    Open(&'a Order),
    /// An order or replace that the exchange has not answered yet.
    UnderWay(&'a PendingRequest),
}

impl ReportBuilder {
    /// The order that a replace names. Only requests before `key` count.
    pub(crate) fn to_replace<'a>(
        &'a self,
        session: &Session,
        requests: &'a Requests,
        original: ClientOrderId,
        key: RequestKey,
    ) -> Result<Named<'a>, Rejection> {
        if let Some(order) = self.order(session, original) {
            return match order.end {
                None => self.ledger.order(order.reference).map(Named::Open).ok_or(UNKNOWN),
                Some(Status::Replaced) => Err(REPLACED),
                Some(_) => Err(TOO_LATE),
            };
        }
        let under_way = requests
            .under_way(original)
            .filter(|(its_key, pending)| *its_key < key && pending.request.makes_order());
        under_way.map(|(_, pending)| Named::UnderWay(pending)).ok_or(UNKNOWN)
    }

    /// The order that a cancel means. A chain of replaces is one order to the broker, so each id of
    /// the chain will do, also that of a replace that was refused.
    pub(crate) fn to_cancel<'a>(
        &'a self,
        session: &Session,
        requests: &'a Requests,
        original: ClientOrderId,
        key: RequestKey,
    ) -> Result<Named<'a>, Rejection> {
        for id in ids_of_chain(requests, original) {
            if let Some(order) = self.order(session, id).map(|order| self.latest(&order)) {
                let open = self.ledger.order(order.reference).filter(|it| it.end.is_none());
                return open.map(Named::Open).ok_or(TOO_LATE);
            }
            if let Ok(under_way) = self.to_replace(session, requests, id, key) {
                return Ok(under_way);
            }
        }
        let heir = self.port(session).and_then(|port| self.ledger.heir_by_id(port.id.0, original));
        let open = self.ledger.order(heir.ok_or(UNKNOWN)?.reference).filter(|it| it.end.is_none());
        open.map(Named::Open).ok_or(TOO_LATE)
    }

    /// The order that a pending request must name if it is sent now; `None` if it names none.
    pub(crate) fn target(
        &self,
        session: &Session,
        requests: &Requests,
        key: RequestKey,
    ) -> Result<Option<Target>, Rejection> {
        let Some(pending) = requests.get(key) else { return Ok(None) };
        let (named, steps) = match pending.request {
            Request::Cancel => {
                (self.to_cancel(session, requests, pending.original, key), STEPS_MAX)
            }
            Request::Replace(..) => (self.to_replace(session, requests, pending.original, key), 0),
            _ => return Ok(None),
        };
        let first = match named? {
            Named::Open(order) => Target { channel: order.channel, number: order.number.0 },
            Named::UnderWay(order) => Target { channel: 0, number: order.number.ok_or(UNKNOWN)? },
        };
        let chain = std::iter::successors(Some(first), |order| requests.successor(*order));
        Ok(chain.take(1 + steps).last())
    }

    /// Answers a request that the exchange has ignored. A cancel that missed its order, because a
    /// replace before it failed, is sent again instead.
    pub(super) fn settle(&mut self, session: &Session, key: RequestKey, time: Nanos) {
        let mut state = session.session_state();
        let requests = &mut state.requests;
        let Some(pending) = requests.get(key) else { return };
        let rejection = match (self.target(session, requests, key), &pending.request) {
            (Err(rejection), _) => rejection,
            (Ok(target), Request::Cancel) if target != pending.target => {
                requests.send_again(key);
                return session.wake_link(key);
            }
            // The only cancel of an open order that the exchange ignores.
            (Ok(_), Request::Cancel) => {
                if let Ok(Named::Open(order)) =
                    self.to_cancel(session, requests, pending.original, key)
                {
                    let reference = order.reference;
                    self.cancel_pending.insert(reference);
                }
                CANCEL_PENDING
            }
            (Ok(_), _) => IGNORED,
        };
        let closed = requests.close(key);
        drop(state);
        self.refuse_all(session, closed, time, &rejection);
    }

    /// Reports a reject by the exchange to the session that sent the request, if it is one of ours,
    /// and to the firm's drop copies.
    pub(super) fn reject(
        &mut self,
        event: &Rejected,
        header: &EventHeader,
        (sequence, time): (u64, Nanos),
        answered: Option<Closed>,
    ) {
        let rejection = if event.reason == RejectReason::ClientOrderIdUsed.code() {
            DUPLICATE
        } else {
            Rejection::new(order_reject_reason(event.reason), refusal::reason(event.reason).1)
        };
        let event_id = self.event_id(sequence);
        let id = ExecId::Event(event_id);
        let pending = answered.as_ref().map(|(_, pending)| pending);
        if pending.is_some() {
            let copy = || self.copy_of_reject(header, pending, (id, time), &rejection);
            self.keep_detail(header.firm, || Detail::Reject(copy()));
        }
        for index in self.drop_copies_of(header.firm).collect::<Vec<_>>() {
            let report = match self.detail() {
                Some(Detail::Reject(whole)) => whole,
                _ => self.copy_of_reject(header, None, (id, time), &rejection),
            };
            self.drafts.push((index, Entry { report, answers: None }));
        }
        let session = self.order_entry_session(header.port).filter(|_| event.user_ref_idx == 0);
        let Some(session) = session.filter(|it| !it.is_unmarked()).cloned() else { return };
        if let Some(closed) = answered {
            let (request, why) = (closed.1.id, rejection.clone());
            session.session_state().requests.refusals.note_logged(request, why, event_id);
            return self.refuse(&session, &closed, (id, time), rejection);
        }
        // An earlier process sent the request, and may have died before it told the broker.
        match self.command_ids.as_mut().map(|ids| ids.find(event, header, time)) {
            Some(Ok(Some(id))) => {
                session.session_state().requests.refusals.note_logged(id, rejection, event_id);
            }
            Some(Err(error)) => tracing::warn!(
                "the request that event {sequence} rejects is unknown, and a resend may enter it: \
                 {error}"
            ),
            _ => {}
        }
    }

    /// The log has only the reason of a reject. The terms are known for this gateway's own orders.
    fn copy_of_reject(
        &self,
        header: &EventHeader,
        pending: Option<&PendingRequest>,
        (id, time): (ExecId, Nanos),
        rejection: &Rejection,
    ) -> Report {
        let mut fields = match pending.map(|pending| &pending.request) {
            Some(Request::Enter(_, options, order)) => {
                echo(order, options, self.scale_of(order.symbol))
            }
            _ => vec![(55, NO_SYMBOL.to_owned()), (54, UNDISCLOSED_SIDE.to_owned())],
        };
        let original = pending.map(|pending| pending.original).filter(|id| !id.is_none());
        fields.extend(original.map(|original| (41, original.to_string())));
        fields.extend(self.owner(header.port).into_iter().flat_map(parties));
        Report::OrderReject(Box::new(OrderReject {
            id,
            time,
            order: pending.map(|pending| pending.id).unwrap_or_default(),
            echo: fields,
            reason: rejection.reason,
            text: rejection.text.clone(),
            is_status: false,
        }))
    }

    /// Rejects requests for a reason that is no event of the log.
    pub(crate) fn refuse_all(
        &self,
        session: &Session,
        requests: impl IntoIterator<Item = Closed>,
        time: Nanos,
        rejection: &Rejection,
    ) {
        for closed in requests {
            let id = ExecId::Gateway(session.next_exec_id(time));
            self.refuse(session, &closed, (id, time), rejection.clone());
        }
    }

    /// Queues the reject message that fits the request.
    fn refuse(
        &self,
        session: &Session,
        (key, pending): &Closed,
        (id, time): (ExecId, Nanos),
        rejection: Rejection,
    ) {
        let report = match &pending.request {
            Request::Enter(_, options, order) => {
                let echo = echo(order, options, self.scale_of(order.symbol));
                self.order_reject(session, pending.id, echo, (id, time), rejection)
            }
            Request::MassCancel { kind, .. } => Report::MassCancel(Box::new(MassCancelReport {
                event: if let ExecId::Event(id) = id { id.event } else { 0 },
                time,
                request: pending.id,
                kind: *kind,
                affected: None,
                is_repeated: false,
                text: rejection.text,
            })),
            Request::Replace(..) | Request::Cancel => {
                let is_replace = matches!(pending.request, Request::Replace(..));
                let ids = (pending.id, pending.original);
                let reject = self.cancel_reject(session, ids, is_replace, rejection);
                Report::CancelReject(Box::new(CancelReject { time, ..reject }))
            }
            Request::Query(_) | Request::Local => return,
        };
        session.answer(*key, report);
    }

    /// Rejects a new order. A duplicate is told the state of the order that has its id.
    pub(crate) fn order_reject(
        &self,
        session: &Session,
        order: ClientOrderId,
        mut echo: Echo,
        (mut id, time): (ExecId, Nanos),
        rejection: Rejection,
    ) -> Report {
        // The broker may have this reject from another gateway, and drops repeats by their ExecID.
        if matches!(id, ExecId::Gateway(_))
            && let Some(event) =
                session.session_state().requests.refusals.logged_event(order, &rejection)
        {
            id = ExecId::Repeated(event);
        }
        if rejection == REJECTED_BEFORE || matches!(id, ExecId::Repeated(_)) {
            echo.insert(0, (97, "Y".to_owned()));
        }
        let Rejection { reason, text } = rejection;
        let Some(known) = self.order(session, order).filter(|_| reason == reject::DUPLICATE) else {
            let reject = OrderReject { id, time, order, echo, reason, text, is_status: false };
            return Report::OrderReject(Box::new(reject));
        };
        let mut execution = self.execution(&self.latest(&known), (id, time), ExecType::Duplicate);
        (execution.request, execution.text) = (order, text);
        Report::Execution(Box::new(execution))
    }

    /// Rejects a cancel or replace, with the present status of its order.
    pub(crate) fn cancel_reject(
        &self,
        session: &Session,
        (request, original): (ClientOrderId, ClientOrderId),
        is_replace: bool,
        rejection: Rejection,
    ) -> CancelReject {
        let is_repeated = rejection == REJECTED_BEFORE;
        let Rejection { reason, text } = rejection;
        let state = session.session_state();
        let order = ids_of_chain(&state.requests, original).find_map(|id| self.order(session, id));
        let order = order.map(|order| self.latest(&order));
        let order = order.as_ref();
        let is_pending = ids_of_chain(&state.requests, original)
            .any(|id| state.requests.under_way(id).is_some());
        let (reason, text) = match reason {
            reject::UNKNOWN_ORDER if order.is_some_and(|order| order.end.is_some()) => {
                (cancel_reject::TOO_LATE, TOO_LATE.text)
            }
            reject::UNKNOWN_ORDER if order.is_some() || is_pending => (
                cancel_reject::EXCHANGE,
                Cow::from("OrigClOrdID(41) names a cancel, or a replace that was rejected"),
            ),
            reject::UNKNOWN_ORDER => (cancel_reject::UNKNOWN, text),
            reject::TOO_LATE => (cancel_reject::TOO_LATE, text),
            reject::CANCEL_PENDING => (cancel_reject::PENDING, text),
            reject::DUPLICATE => (cancel_reject::DUPLICATE, text),
            _ => (cancel_reject::EXCHANGE, text),
        };
        // An order under way is pending new; the exchange may yet accept it.
        let unknown = if is_pending { 'A' } else { '8' };
        CancelReject {
            time: now(),
            order: order.map_or(OrderRef::NONE, |order| order.reference),
            status: order.map_or(unknown, |order| self.status_of(order)),
            request,
            original,
            is_replace,
            is_repeated,
            reason,
            text,
        }
    }

    /// Rejects all pending requests: the next day has other numbers.
    pub(super) fn end_day(&mut self, time: Nanos) {
        self.flush_drafts();
        for session in self.served().filter(|_| !self.is_replaying) {
            let unanswered = session.session_state().requests.close_all();
            self.refuse_all(session, unanswered, time, &DAY_OVER);
        }
    }
}

/// This id, and if it is that of a refused replace or of a cancel, the ids before it.
pub(super) fn ids_of_chain(
    requests: &Requests,
    id: ClientOrderId,
) -> impl Iterator<Item = ClientOrderId> {
    std::iter::successors(Some(id), |id| requests.refusals.original_of(*id)).take(STEPS_MAX)
}

pub(super) fn cancel_text(event: &Canceled) -> &'static str {
    match CancelReason::from_byte(event.reason) {
        Some(CancelReason::User) => "canceled on request",
        Some(CancelReason::ImmediateOrCancel) => "there was no more to trade with at once",
        Some(CancelReason::Timeout) => "ExpireTime(126) reached",
        Some(CancelReason::Supervisory) => {
            "supervisory cancel: the port disconnected, or the account no longer covers the order"
        }
        Some(CancelReason::Regulatory) => {
            "regulatory cancel: the account may no longer enter this order"
        }
        Some(CancelReason::SelfMatch) => "self-match prevention",
        Some(CancelReason::Closed) => "the market closed",
        Some(CancelReason::Halted) => "the instrument was halted",
        Some(CancelReason::PostOnly) => "post-only order would have taken liquidity",
        Some(CancelReason::Cross) => "not filled in its auction",
        Some(CancelReason::Collars) => "the auction price was outside the collar",
        None if event.reject_code() != 0 => refusal::reason(event.reject_code()).1,
        Some(CancelReason::System) | None => {
            Lapse::from_byte(event.reason).map_or("canceled by the exchange", Lapse::text)
        }
    }
}
