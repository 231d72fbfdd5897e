//! Validates a broker's application messages, and forwards its requests to the exchange.
//!
//! The engine decides: the gateway rejects by itself only what no later event can change, orders
//! that it could not report, and those of a stopped firm. `resends` has the rules for a message
//! that arrives twice.

mod resends;

use std::borrow::Cow;
use std::cell::Cell;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ironfix_core::message::{MsgType, RawMessage};
use rialto_protocol::types::ClientOrderId;
use tokio::time::sleep;

use crate::execution_reports::{CancelKind, NamedOrder, Responder, SessionOrders, StopExposure};
use crate::fields::{flag, seq_num_of, text};
use crate::log_follower::{MarketState, Staleness};
use crate::order_entry::rejection::{DAY_OVER, DUPLICATE, Rejection, UNKNOWN, reject, rejected};
use crate::order_entry::requests::{
    ORDER_MASS_STATUS_REQUEST, OWN_CHANNEL, PendingRequest, Query, QueryKind, Request, RequestIds,
    RequestKey,
};
use crate::order_entry::translation;
use crate::report::{BusinessReject, Echo, MassCancelReport, Report};
use crate::rules::{self, Fault};
use crate::session::{Session, now};
use crate::session_state::SessionState;
use crate::wire::{Inbound, RejectReason};
use crate::{market_data, tag};

/// `BusinessRejectRefID` is truncated to this length.
const REF_ID_BYTES_MAX: usize = 64;
/// Polling interval while a message waits for the start of a day to be read.
const DAY_START_POLL: Duration = Duration::from_millis(5);
/// The `SubscriptionRequestType` that ends a subscription.
const UNSUBSCRIBE: &str = "2";

/// The handling of one inbound message, under the lock of the market state.
struct Handler<'a, 'm> {
    session: &'a Session,
    message: &'a RawMessage<'m>,
    market: &'a mut MarketState,
    seq_num: u64,
    /// Whether the message has `PossDupFlag` or `PossResend`, or may be answered elsewhere.
    is_resend: bool,
    /// Whether another gateway may have answered it before a takeover.
    may_be_answered_elsewhere: bool,
    /// Whether the message arrived while the firm was stopped.
    overlaps_stop: bool,
    /// The placeholder of a message that was deferred, until its request takes that place.
    placeholder: Cell<Option<RequestKey>>,
}

/// What is left to do for a message once the market state is unlocked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Next {
    Nothing,
    /// The answer may have to wait for the broker's socket.
    ServeMarketData,
}

impl Session {
    /// Handles an application message that has arrived in sequence. An error becomes a `Reject`.
    pub(crate) async fn on_application_message(
        &self,
        message: &RawMessage<'_>,
        overlaps_stop: bool,
    ) -> Result<(), RejectReason> {
        // Two sides that answer rejects would never stop.
        if *message.msg_type() == MsgType::BusinessMessageReject {
            return Ok(());
        }
        let checked = rules::check(message, self.settings.version);
        if let Err(Fault::Session(reason)) = checked {
            self.count_reject();
            return Err(reason);
        }
        if self.access.is_drop_copy() {
            // A drop copy's answer must not be older than the reports that its firm's other
            // sessions have got.
            self.log_follower().catch_up().await;
        }
        let next = loop {
            if let Some(mut market) = self.log_follower().lock_unless_day_starts() {
                let mut handler = Handler::new(self, message, &mut market, overlaps_stop);
                if let Err(Fault::Business { reason, text }) = checked {
                    let rejection = Rejection { reason: reject::UNSUPPORTED, text: text.into() };
                    handler.reject(reason, rejection);
                    break Next::Nothing;
                }
                break handler.handle();
            }
            sleep(DAY_START_POLL).await;
        };
        if next == Next::ServeMarketData
            && let Some(connection) = self.connection()
        {
            market_data::respond(self, &connection, message).await;
        }
        Ok(())
    }

    /// Handles the resends that have waited for the end of the replay.
    pub(crate) fn handle_deferred(&self, market: &mut MarketState) {
        let all = std::mem::take(&mut self.lock_state().requests.deferred);
        for deferred in all {
            let placeholder = self.lock_state().requests.get(deferred.placeholder).cloned();
            let Some(placeholder) = placeholder else { continue };
            let Some(inbound) = Inbound::parse(&deferred.frame) else { continue };
            let mut handler = Handler {
                session: self,
                message: &inbound.message,
                market,
                seq_num: placeholder.seq_num,
                is_resend: true,
                may_be_answered_elsewhere: placeholder.may_be_answered_elsewhere,
                overlaps_stop: false,
                placeholder: Cell::new(Some(deferred.placeholder)),
            };
            handler.dispatch();
            // A placeholder that is left belongs to a resend that needs no answer.
            if let Some(unused) = handler.placeholder.get() {
                self.lock_state().requests.remove(unused);
            }
        }
    }

    fn count_reject(&self) {
        self.rejected_count.fetch_add(1, Ordering::Relaxed);
        self.log_follower().lags.note_reject(self.settings.port);
    }
}

impl<'a, 'm> Handler<'a, 'm> {
    fn new(
        session: &'a Session,
        message: &'a RawMessage<'m>,
        market: &'a mut MarketState,
        overlaps_stop: bool,
    ) -> Self {
        let seq_num = seq_num_of(message);
        let is_poss_resend = flag(message, tag::POSS_RESEND);
        // `PossResend` can repeat any request of the day, also one from before a takeover.
        let was_taken_over_today = || session.journal.poss_resend_through() >= market.day_start();
        let may_be_answered_elsewhere = session.seat.as_ref().is_some_and(|seat| {
            seat.on_request(seq_num) || (is_poss_resend && was_taken_over_today())
        });
        let is_resend =
            flag(message, tag::POSS_DUP_FLAG) || is_poss_resend || may_be_answered_elsewhere;
        Self {
            session,
            message,
            market,
            seq_num,
            is_resend,
            may_be_answered_elsewhere,
            overlaps_stop,
            placeholder: Cell::new(None),
        }
    }

    fn orders(&self) -> SessionOrders<'_> {
        self.market.reports.orders_of(self.session)
    }

    fn responder(&self) -> Responder<'_> {
        self.market.reports.responder(self.session)
    }

    fn handle(&mut self) -> Next {
        if self.must_defer() {
            self.defer();
            return Next::Nothing;
        }
        self.dispatch()
    }

    fn dispatch(&mut self) -> Next {
        let outcome = match self.message.msg_type() {
            MsgType::NewOrderSingle => self.new_order(),
            MsgType::OrderCancelRequest => self.cancel(),
            MsgType::OrderCancelReplaceRequest => self.replace(),
            MsgType::OrderMassCancelRequest => self.mass_cancel(),
            _ => return self.dispatch_query(),
        };
        if let Err(rejection) = outcome {
            self.reject_request(rejection);
        }
        Next::Nothing
    }

    /// Handles a message that asks for the state of orders or of the market.
    fn dispatch_query(&mut self) -> Next {
        let msg_type = self.message.msg_type();
        if let Some(staleness) = self.session.staleness(self.market)
            && text(self.message, tag::SUBSCRIPTION_REQUEST_TYPE) != Some(UNSUBSCRIBE)
        {
            self.reject_business(BusinessReject::NOT_AVAILABLE, staleness.text().into());
        } else if *msg_type == MsgType::OrderStatusRequest {
            self.status_request();
        } else if msg_type.as_str() == ORDER_MASS_STATUS_REQUEST {
            if let Err(rejection) = self.mass_status_request() {
                self.reject_request(rejection);
            }
        } else {
            return Next::ServeMarketData;
        }
        Next::Nothing
    }

    fn new_order(&mut self) -> Result<(), Rejection> {
        let cl_ord_id = translation::id(self.message, tag::CL_ORD_ID)?;
        let orders = self.orders();
        if orders.port.is_none() {
            return rejected(reject::ACCOUNT, "the port of this session no longer exists");
        }
        if !orders.is_order_entry() {
            return rejected(reject::ACCOUNT, "this session only gets drop copies");
        }
        let known = orders.find(cl_ord_id);
        if known.is_some() || self.is_in_flight(cl_ord_id) {
            if !self.is_resend {
                // The reject tells the state of the first order, so it waits like a query.
                self.session.count_reject();
                self.query(cl_ord_id, QueryKind::Duplicate, translation::echo_of(self.message));
            } else if let Some(known) = known {
                self.answer_known_order(&known);
            }
            return Ok(());
        }
        if self.may_be_of_previous_day(cl_ord_id) {
            return Ok(());
        }
        let request = translation::new_order(self.message, self.market, now())?;
        if self.is_resend && self.was_first_sent_before_today() {
            return rejected(reject::OTHER, "stale order: it is from an earlier trading day");
        }
        self.check_forwarding(cl_ord_id, &request)?;
        self.forward(request, RequestIds::new(cl_ord_id));
        Ok(())
    }

    fn cancel(&self) -> Result<(), Rejection> {
        let ids = self.cancel_ids()?;
        if self.is_resend && self.answer_resent_cancel(ids)? {
            return Ok(());
        }
        let state = self.session.lock_state();
        let has_all_orders = (state.requests.has_synced() || self.market.is_day_over())
            && !self.market.view().is_starting();
        match self.orders().for_cancel(&state.requests, ids.orig_cl_ord_id, RequestKey::MAX) {
            Ok(_) => {}
            // The previous process may have entered an order that is still unread.
            Err(rejection) if rejection == UNKNOWN && !has_all_orders => {}
            Err(rejection) => return Err(rejection),
        }
        drop(state);
        self.forward(Request::Cancel, ids);
        Ok(())
    }

    fn replace(&self) -> Result<(), Rejection> {
        let ids = self.cancel_ids()?;
        let orders = self.orders();
        let known = orders.find(ids.cl_ord_id);
        if known.is_some() || self.is_in_flight(ids.cl_ord_id) {
            if !self.is_resend {
                return Err(DUPLICATE);
            }
            if let Some(known) = known {
                self.answer_known_order(&known);
            }
            return Ok(());
        }
        // A resend of a replace that was carried out on the previous day is ignored. One that was
        // not carried out is rejected below, for its unknown order.
        if self.is_of_previous_day(ids.orig_cl_ord_id) && self.may_be_of_previous_day(ids.cl_ord_id)
        {
            return Ok(());
        }
        let state = self.session.lock_state();
        let named = orders.for_replace(&state.requests, ids.orig_cl_ord_id, RequestKey::MAX)?;
        if matches!(named, NamedOrder::Open(order) if order.channel != OWN_CHANNEL) {
            let text = "the order was entered over OUCH and can only be canceled";
            return rejected(reject::UNSUPPORTED, text);
        }
        let original = orders.terms(named).ok_or(UNKNOWN)?;
        drop(state);
        let request = translation::replace(self.message, self.market, original, now())?;
        self.check_forwarding(ids.cl_ord_id, &request)?;
        self.forward(request, ids);
        Ok(())
    }

    fn mass_cancel(&self) -> Result<(), Rejection> {
        let cl_ord_id = translation::id(self.message, tag::CL_ORD_ID)?;
        self.check_order_entry()?;
        let request = translation::mass_cancel(self.message, self.market)?;
        if self.is_resend && self.answer_resent_mass_cancel(cl_ord_id, &request)? {
            return Ok(());
        }
        let is_stopped_and_idle = self.orders().is_firm_stopped()
            && !self.market.is_behind()
            && !self.session.lock_state().requests.awaits_orders();
        if (self.market.is_day_over() || is_stopped_and_idle)
            && !self.orders().has_open_order(|_| true)
        {
            // There is nothing to cancel. No OUCH session exists between trading days, and the node
            // may end that of a stopped firm at its next request.
            self.answer(self.local_mass_cancel_report(cl_ord_id, Some(0), Cow::from("")));
            return Ok(());
        }
        self.forward(request, RequestIds::new(cl_ord_id));
        Ok(())
    }

    fn status_request(&mut self) {
        const ECHOED: [u32; 4] = [tag::CL_ORD_ID, tag::SYMBOL, tag::SIDE, tag::ORD_STATUS_REQ_ID];
        let cl_ord_id = translation::id(self.message, tag::CL_ORD_ID).unwrap_or_default();
        // A valid `ClOrdID` is a field of the report itself.
        let tags = if cl_ord_id.is_none() { &ECHOED[..] } else { &ECHOED[1..] };
        self.query(cl_ord_id, QueryKind::Status, translation::fields_of(self.message, tags));
    }

    fn mass_status_request(&mut self) -> Result<(), Rejection> {
        let filter = translation::mass_status(self.message, self.market)?;
        let echo = translation::fields_of(self.message, &[tag::MASS_STATUS_REQ_ID]);
        self.query(ClientOrderId::NONE, QueryKind::MassStatus(filter), echo);
        Ok(())
    }

    /// The ids of a cancel or replace, if the session may trade.
    fn cancel_ids(&self) -> Result<RequestIds, Rejection> {
        let cl_ord_id = translation::id(self.message, tag::CL_ORD_ID)?;
        let orig_cl_ord_id = self.orig_cl_ord_id()?;
        self.check_order_entry()?;
        Ok(RequestIds { cl_ord_id, orig_cl_ord_id })
    }

    /// If `OrigClOrdID` is absent or `NONE`, `OrderID` names the order.
    fn orig_cl_ord_id(&self) -> Result<ClientOrderId, Rejection> {
        if matches!(text(self.message, tag::ORIG_CL_ORD_ID), None | Some("NONE"))
            && let Some(order_id) = text(self.message, tag::ORDER_ID)
            && let Some(id) = self.orders().id_of_order(order_id)
        {
            return Ok(id);
        }
        translation::id(self.message, tag::ORIG_CL_ORD_ID)
    }

    fn is_in_flight(&self, cl_ord_id: ClientOrderId) -> bool {
        self.session.lock_state().requests.is_in_flight(cl_ord_id)
    }

    /// Why the market state is stale, if the reason is this gateway's own lag.
    fn lag(&self) -> Option<Staleness> {
        self.session.staleness(self.market).filter(|_| self.market.is_behind())
    }

    fn check_order_entry(&self) -> Result<(), Rejection> {
        if !self.orders().is_order_entry() {
            return rejected(reject::OTHER, "this session cannot trade");
        }
        Ok(())
    }

    /// The last checks of a valid order or replace whose `ClOrdID` is new.
    fn check_forwarding(
        &self,
        cl_ord_id: ClientOrderId,
        request: &Request,
    ) -> Result<(), Rejection> {
        if self.market.is_day_over() {
            return match self.lag() {
                // The unread part of the log may have the start of the next day.
                Some(lag) => rejected(reject::EXCHANGE, lag.text()),
                None => Err(DAY_OVER),
            };
        }
        if self.is_resend {
            let requests = &self.session.lock_state().requests;
            if !requests.has_synced() {
                // The request may be in the log after all. The sender checks it once that is known.
                return Ok(());
            }
            requests.refusals.check_resend(cl_ord_id, self.may_be_answered_elsewhere)?;
        }
        if let Some(staleness) = self.session.staleness(self.market) {
            let waits_for_failover = !self.market.is_behind() && self.session.is_failing_over();
            let is_allowed_reduction = staleness == Staleness::Behind && !request.adds_risk();
            if !waits_for_failover && !is_allowed_reduction {
                return rejected(reject::EXCHANGE, staleness.text());
            }
        }
        self.orders().check_stop(self.stop_exposure())
    }

    fn stop_exposure(&self) -> StopExposure {
        let first_sent = self.is_resend.then(|| self.earliest_first_sent());
        StopExposure { overlaps_stop: self.overlaps_stop, first_sent }
    }

    /// Queues a request for the session's OUCH sender.
    fn forward(&self, request: Request, ids: RequestIds) {
        // Such a cancel must not time out while its order is still unread.
        let may_be_early = matches!(request, Request::Cancel) && self.market.is_behind();
        let mut pending = self.pending(request, ids);
        pending.is_resend = self.is_resend;
        pending.stop_exposure = self.stop_exposure();
        let mut state = self.session.lock_state();
        pending.may_be_delivered = (self.is_resend || may_be_early) && !state.requests.has_synced();
        let key = self.add(&mut state, pending);
        drop(state);
        self.session.wake_sender(key);
    }

    fn query(&mut self, cl_ord_id: ClientOrderId, kind: QueryKind, echo: Echo) {
        let request = Request::Query(Box::new(Query { kind, echo }));
        let pending = self.pending(request, RequestIds::new(cl_ord_id));
        self.market.reports.add_query(self.session, pending);
    }

    /// Answers the message without the exchange.
    fn answer(&self, report: Report) {
        let pending = self.pending(Request::Local, RequestIds::default());
        let key = self.add(&mut self.session.lock_state(), pending);
        self.session.answer(key, report);
    }

    fn pending(&self, request: Request, ids: RequestIds) -> PendingRequest {
        let mut pending = PendingRequest::new(self.seq_num, request, ids);
        pending.may_be_answered_elsewhere = self.may_be_answered_elsewhere;
        pending
    }

    fn add(&self, state: &mut SessionState, pending: PendingRequest) -> RequestKey {
        match self.placeholder.take() {
            Some(key) => state.requests.insert(key, pending),
            None => state.add_request(pending),
        }
    }

    /// Rejects a request that has failed a check. An unknown order or instrument may be in the
    /// unread part of the log; the broker is then told of the lag instead.
    fn reject_request(&self, rejection: Rejection) {
        if rejection == UNKNOWN {
            let has_synced = self.session.lock_state().requests.has_synced();
            if !has_synced && let Some(lag) = self.lag() {
                return self.reject_business(BusinessReject::NOT_AVAILABLE, lag.text().into());
            }
        }
        if rejection.reason != reject::SYMBOL {
            self.reject(BusinessReject::OTHER, rejection);
        } else if let Some(lag) = self.lag() {
            self.reject(
                BusinessReject::NOT_AVAILABLE,
                Rejection::new(reject::EXCHANGE, lag.text()),
            );
        } else {
            self.reject(BusinessReject::SYMBOL, rejection);
        }
    }

    /// Rejects the message with the reject of its type. If it has none, or lacks a valid id that
    /// the reject requires, a `BusinessMessageReject` has `business_reason`.
    fn reject(&self, business_reason: u32, rejection: Rejection) {
        let cl_ord_id = translation::id(self.message, tag::CL_ORD_ID).unwrap_or_default();
        let orig_cl_ord_id = self.orig_cl_ord_id().unwrap_or_default();
        let ids = RequestIds { cl_ord_id, orig_cl_ord_id };
        let has_both_ids = !cl_ord_id.is_none() && !orig_cl_ord_id.is_none();
        let responder = self.responder();
        let report = match self.message.msg_type() {
            MsgType::NewOrderSingle => {
                let echo = translation::echo_of(self.message);
                responder.order_reject(cl_ord_id, echo, self.session.stamp_at(now()), rejection)
            }
            MsgType::OrderCancelRequest if has_both_ids => {
                responder.cancel_reject(CancelKind::Cancel, ids, now(), rejection)
            }
            MsgType::OrderCancelReplaceRequest if has_both_ids => {
                responder.cancel_reject(CancelKind::Replace, ids, now(), rejection)
            }
            MsgType::OrderMassCancelRequest if !cl_ord_id.is_none() => {
                self.local_mass_cancel_report(cl_ord_id, None, rejection.text)
            }
            _ => return self.reject_business(business_reason, rejection.text),
        };
        self.session.count_reject();
        self.answer(report);
    }

    fn reject_business(&self, reason: u32, why: Cow<'static, str>) {
        const ID_TAGS: [u32; 6] = [
            tag::CL_ORD_ID,
            tag::MD_REQ_ID,
            tag::SECURITY_REQ_ID,
            tag::SECURITY_STATUS_REQ_ID,
            tag::TRAD_SES_REQ_ID,
            tag::MASS_STATUS_REQ_ID,
        ];
        let id = ID_TAGS.iter().find_map(|tag| text(self.message, *tag)).unwrap_or_default();
        let printable = id.chars().take_while(|c| (' '..='~').contains(c));
        let reject = BusinessReject {
            ref_seq_num: self.seq_num,
            ref_msg_type: self.message.msg_type().as_str().to_owned(),
            ref_id: printable.take(REF_ID_BYTES_MAX).collect(),
            reason,
            text: why,
        };
        self.session.count_reject();
        self.answer(Report::BusinessReject(Box::new(reject)));
    }

    /// The gateway's own answer to a mass cancel; a reject if `affected` is `None`.
    fn local_mass_cancel_report(
        &self,
        cl_ord_id: ClientOrderId,
        affected: Option<u32>,
        why: Cow<'static, str>,
    ) -> Report {
        let request_type = text(self.message, tag::MASS_CANCEL_REQUEST_TYPE);
        let request_type = request_type.and_then(|value| value.bytes().next());
        Report::MassCancel(Box::new(MassCancelReport {
            event: 0,
            time: now(),
            cl_ord_id,
            request_type: request_type.unwrap_or(MassCancelReport::ALL_ORDERS),
            affected,
            is_repeated: false,
            text: why,
        }))
    }
}
