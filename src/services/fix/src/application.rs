//! Validates a broker's application messages, and forwards its requests to the exchange.
//!
//! A message may arrive twice: resent to fill a gap (`PossDupFlag`), or because its sender is
//! unsure of the outcome (`PossResend`). Order entry is idempotent: a known order is never entered
//! again.

use std::borrow::Cow;
use std::sync::atomic::Ordering;

use ironfix_core::message::{MsgType, RawMessage};
use ironfix_engine::RejectReason;
use rialto_broker::ledger::{Order, Status};
use rialto_protocol::types::{ClientOrderId, OrderRef, PortKind};

use crate::encode::order_status;
use crate::execution_reports::{DAY_OVER, TOO_LATE_TEXT};
use crate::fields::{flag, text, time_of};
use crate::log_follower::State;
use crate::market_data;
use crate::orders::{self, ECHOED, Rejection, reject, rejected};
use crate::report::{
    BusinessReject, CancelReject, ExecId, ExecType, Execution, MassCancelReport, OrderReject,
    Report,
};
use crate::rules::{self, Fault};
use crate::session::{Session, now};
use crate::session_state::{Entry, Request};

/// `BusinessRejectRefID` is truncated to this length.
const ID_BYTES_MAX: usize = 64;

impl Session {
    /// Handles an application message that has arrived in sequence. An error becomes a `Reject`.
    pub(crate) async fn on_application_message(
        &self,
        message: &RawMessage<'_>,
    ) -> Result<(), RejectReason> {
        let seq_num = message.get_field_as(34).unwrap_or(0);
        match rules::check(message, self.settings.version) {
            Ok(()) => {}
            Err(Fault::Session(reason)) => {
                self.rejected_count.fetch_add(1, Ordering::Relaxed);
                return Err(reason);
            }
            Err(Fault::Business { reason, text }) => {
                self.reject_unsupported(message, seq_num, reason, text);
                return Ok(());
            }
        }
        match message.msg_type() {
            MsgType::NewOrderSingle => self.on_new_order(message, seq_num),
            MsgType::OrderCancelRequest => self.on_cancel(message, seq_num),
            MsgType::OrderCancelReplaceRequest => self.on_replace(message, seq_num),
            MsgType::OrderMassCancelRequest => self.on_mass_cancel(message, seq_num),
            MsgType::OrderStatusRequest => self.on_status_request(message),
            _ => {
                if let Some(connection) = self.connection().await {
                    market_data::respond(self, &connection, message).await;
                }
            }
        }
        Ok(())
    }

    fn on_new_order(&self, message: &RawMessage<'_>, seq_num: u64) {
        let state = self.log_follower().read();
        match self.new_order_request(message, &state, seq_num) {
            Ok(None) => {}
            Ok(Some(request)) => {
                let id = orders::id(message, 11).unwrap_or_default();
                let key =
                    self.session_state().add_request(seq_num, request, (id, ClientOrderId::NONE));
                self.send(key);
            }
            Err(rejection) => self.reject_order(message, seq_num, rejection, false),
        }
    }

    /// The OUCH request for a `NewOrderSingle`; `None` if it is a resend of a known order.
    fn new_order_request(
        &self,
        message: &RawMessage<'_>,
        state: &State,
        seq_num: u64,
    ) -> Result<Option<Request>, Rejection> {
        let now = now();
        let (order, options) = orders::enter(message, state, now)?;
        let Some(port) = state.reports.port(self) else {
            return rejected(reject::ACCOUNT, "the port of this session no longer exists");
        };
        if port.kind != Some(PortKind::OrderEntry) {
            return rejected(reject::ACCOUNT, "this session only gets drop copies");
        }
        let id = options.client_order_id;
        let is_resend = flag(message, 43) || flag(message, 97);
        if let Some(known) = state.reports.order(port.id, id) {
            if !is_resend {
                return rejected(
                    reject::DUPLICATE,
                    "duplicate ClOrdID(11): already used for an order today",
                );
            }
            // Its reports are queued or sent. `PossResend` also gets the order's status.
            if flag(message, 97) {
                self.report_status(known, state, String::new(), seq_num);
            }
            return Ok(None);
        }
        if self.session_state().is_pending(id) {
            if !is_resend {
                return rejected(
                    reject::DUPLICATE,
                    "duplicate ClOrdID(11): used by a pending request",
                );
            }
            return Ok(None);
        }
        if flag(message, 43) && state.reports.is_from_previous_day(port.id, id) {
            return Ok(None);
        }
        if is_resend {
            let sent = text(message, 122).or_else(|| text(message, 60)).and_then(time_of);
            let day = state.view().day().map(|day| day.started.time);
            if sent.zip(day).is_some_and(|(sent, day)| sent < day) {
                return rejected(reject::OTHER, "stale order: it is from an earlier trading day");
            }
        }
        if state.is_stalled() {
            return rejected(reject::EXCHANGE, "the gateway's event log is not current");
        }
        if state.is_day_over() {
            return rejected(reject::CLOSED, DAY_OVER);
        }
        Ok(Some(Request::Enter(order, options)))
    }

    /// Rejects an order, or an `OrderStatusRequest` for an unknown order.
    fn reject_order(
        &self,
        message: &RawMessage<'_>,
        seq_num: u64,
        rejection: Rejection,
        is_status: bool,
    ) {
        let (time, mut echo) = (now(), Vec::new());
        let order = orders::id(message, 11).unwrap_or_default();
        let own_tags = if order.is_none() { &[11][..] } else { &[] };
        let tags = if is_status { &[55, 54, 790][..] } else { &ECHOED };
        for tag in own_tags.iter().chain(tags) {
            if let Some(value) = text(message, *tag) {
                echo.push((*tag, value.to_owned()));
            }
        }
        let Rejection { reason, text } = rejection;
        let id = ExecId::Gateway(self.next_exec_id(time));
        let order_reject = OrderReject { id, time, order, echo, reason, text, is_status };
        self.reject_locally(seq_num, order, Report::OrderReject(Box::new(order_reject)));
    }

    /// Rejects a request in the gateway, without forwarding it.
    fn reject_locally(&self, seq_num: u64, id: ClientOrderId, report: Report) {
        self.rejected_count.fetch_add(1, Ordering::Relaxed);
        let key =
            self.session_state().add_request(seq_num, Request::Local, (id, ClientOrderId::NONE));
        self.enqueue(Entry { report, answers: Some(key) });
    }

    fn on_cancel(&self, message: &RawMessage<'_>, seq_num: u64) {
        let state = self.log_follower().read();
        let (id, original) = match self.request_ids(message, &state) {
            Ok(ids) => ids,
            Err(rejection) => {
                return self.reject_cancel_or_replace(message, seq_num, None, rejection);
            }
        };
        let port = state.reports.port(self).map(|port| port.id).unwrap_or_default();
        let Some(order) = state.reports.order(port, original) else {
            let is_from_previous_day = state.reports.is_from_previous_day(port, original);
            if self.session_state().is_pending(id) || (flag(message, 43) && is_from_previous_day) {
                return;
            }
            let text = "unknown order: OrigClOrdID(41) was not used today".into();
            let rejection = Rejection { reason: reject::UNKNOWN_ORDER, text };
            return self.reject_cancel_or_replace(message, seq_num, None, rejection);
        };
        if self.is_pending_resend(message, id) {
            return;
        }
        if order.end.is_some() {
            let is_done = matches!(order.end, Some(Status::Canceled | Status::Expired));
            if is_done && (flag(message, 43) || flag(message, 97)) {
                return self.report_status(order, &state, String::new(), seq_num);
            }
            let rejection = Rejection { reason: reject::EXCHANGE, text: TOO_LATE_TEXT.into() };
            return self.reject_cancel_or_replace(message, seq_num, Some(order), rejection);
        }
        let request = Request::Cancel { order: order.reference, user_ref_num: order.number.0 };
        let key = self.session_state().add_request(seq_num, request, (id, original));
        self.send(key);
    }

    fn on_replace(&self, message: &RawMessage<'_>, seq_num: u64) {
        let state = self.log_follower().read();
        let (id, original) = match self.request_ids(message, &state) {
            Ok(ids) => ids,
            Err(rejection) => {
                return self.reject_cancel_or_replace(message, seq_num, None, rejection);
            }
        };
        let port = state.reports.port(self).map(|port| port.id).unwrap_or_default();
        if self.is_pending_resend(message, id) {
            return;
        }
        if state.reports.order(port, id).is_some() {
            if flag(message, 43) || flag(message, 97) {
                return;
            }
            let text = "duplicate ClOrdID(11): already used for an order today".into();
            let rejection = Rejection { reason: reject::DUPLICATE, text };
            return self.reject_cancel_or_replace(message, seq_num, None, rejection);
        }
        let Some(order) = state.reports.order(port, original) else {
            if flag(message, 43) && state.reports.is_from_previous_day(port, original) {
                return;
            }
            let text = "unknown order: OrigClOrdID(41) was not used today".into();
            let rejection = Rejection { reason: reject::UNKNOWN_ORDER, text };
            return self.reject_cancel_or_replace(message, seq_num, None, rejection);
        };
        if order.end.is_some() {
            let rejection = Rejection { reason: reject::EXCHANGE, text: TOO_LATE_TEXT.into() };
            return self.reject_cancel_or_replace(message, seq_num, Some(order), rejection);
        }
        match orders::replace(message, &state, order, now()) {
            Ok((by, options)) => {
                let request = Request::Replace { order: order.reference, by, options };
                let key = self.session_state().add_request(seq_num, request, (id, original));
                self.send(key);
            }
            Err(rejection) => {
                self.reject_cancel_or_replace(message, seq_num, Some(order), rejection);
            }
        }
    }

    /// The `ClOrdID` and `OrigClOrdID` of a cancel or replace, if the session may trade.
    fn request_ids(
        &self,
        message: &RawMessage<'_>,
        state: &State,
    ) -> Result<(ClientOrderId, ClientOrderId), Rejection> {
        let ids = (orders::id(message, 11)?, orders::id(message, 41)?);
        self.may_trade(state).map(|()| ids)
    }

    /// Whether the message is a resend of a pending request.
    fn is_pending_resend(&self, message: &RawMessage<'_>, id: ClientOrderId) -> bool {
        (flag(message, 43) || flag(message, 97)) && self.session_state().is_pending(id)
    }

    /// Rejects a cancel or replace with an `OrderCancelReject`.
    fn reject_cancel_or_replace(
        &self,
        message: &RawMessage<'_>,
        seq_num: u64,
        order: Option<&Order>,
        Rejection { reason, text }: Rejection,
    ) {
        const TOO_LATE: u32 = 0;
        const UNKNOWN: u32 = 1;
        const EXCHANGE_OPTION: u32 = 2;
        const DUPLICATE: u32 = 6;
        let request = orders::id(message, 11).unwrap_or_default();
        let original = orders::id(message, 41).unwrap_or_default();
        if request.is_none() || original.is_none() {
            // An `OrderCancelReject` requires both ids.
            return self.reject_unsupported(message, seq_num, 0, text);
        }
        let cancel_reject = CancelReject {
            time: now(),
            order: order.map_or(OrderRef::NONE, |order| order.reference),
            status: order.map_or('8', order_status),
            request,
            original,
            is_replace: *message.msg_type() == MsgType::OrderCancelReplaceRequest,
            reason: match reason {
                reject::EXCHANGE => TOO_LATE,
                reject::UNKNOWN_ORDER => UNKNOWN,
                reject::DUPLICATE => DUPLICATE,
                _ => EXCHANGE_OPTION,
            },
            text,
        };
        self.reject_locally(seq_num, request, Report::CancelReject(Box::new(cancel_reject)));
    }

    fn on_mass_cancel(&self, message: &RawMessage<'_>, seq_num: u64) {
        let state = self.log_follower().read();
        let id = orders::id(message, 11).unwrap_or_default();
        if self.is_pending_resend(message, id) {
            return;
        }
        let parsed = self.may_trade(&state).and_then(|()| {
            if flag(message, 43) || flag(message, 97) {
                // Repeating it could cancel orders that were entered since.
                let text = "a resent mass cancel is not executed; send a new one if needed";
                return rejected(reject::OTHER, text);
            }
            if state.is_day_over() {
                return rejected(reject::CLOSED, DAY_OVER);
            }
            orders::mass_cancel(message, &state)
        });
        match parsed {
            Ok((message, options, kind)) => {
                let request = Request::MassCancel { message, options, kind };
                let key =
                    self.session_state().add_request(seq_num, request, (id, ClientOrderId::NONE));
                self.send(key);
            }
            Err(Rejection { text: why, .. }) if !id.is_none() => {
                let kind = text(message, 530).and_then(|kind| kind.bytes().next()).unwrap_or(b'7');
                let report = MassCancelReport {
                    event: 0,
                    time: now(),
                    request: id,
                    kind,
                    affected: None,
                    text: why,
                };
                self.reject_locally(seq_num, id, Report::MassCancel(Box::new(report)));
            }
            Err(rejection) => self.reject_unsupported(message, seq_num, 0, rejection.text),
        }
    }

    fn may_trade(&self, state: &State) -> Result<(), Rejection> {
        if state.reports.port(self).is_none_or(|port| port.kind != Some(PortKind::OrderEntry)) {
            return rejected(reject::OTHER, "this session cannot trade");
        }
        Ok(())
    }

    /// Answers an `OrderStatusRequest`.
    fn on_status_request(&self, message: &RawMessage<'_>) {
        let state = self.log_follower().read();
        let port = state.reports.port(self).map(|port| port.id).unwrap_or_default();
        let id = orders::id(message, 11).unwrap_or_default();
        let seq_num = message.get_field_as(34).unwrap_or(0);
        let status_request_id = text(message, 790).unwrap_or_default().to_owned();
        if let Some(order) = state.reports.order(port, id) {
            self.report_status(order, &state, status_request_id, seq_num);
        } else {
            let text = "unknown order: ClOrdID(11) was not used today".into();
            let rejection = Rejection { reason: reject::UNKNOWN_ORDER, text };
            self.reject_order(message, seq_num, rejection, true);
        }
    }

    fn report_status(&self, order: &Order, state: &State, status_request_id: String, seq_num: u64) {
        let time = now();
        let execution = Execution {
            id: ExecId::Gateway(self.next_exec_id(time)),
            time,
            exec_type: ExecType::Status,
            order: order.clone(),
            scale: state.reports.scale(order.instrument),
            request: ClientOrderId::NONE,
            original: ClientOrderId::NONE,
            copy_of: None,
            text: "".into(),
            status_request_id,
        };
        let key = self.session_state().add_request(
            seq_num,
            Request::Local,
            (ClientOrderId::NONE, order.client_id),
        );
        let report = Report::Execution(Box::new(execution));
        self.enqueue(Entry { report, answers: Some(key) });
    }

    /// Rejects a valid but unsupported message: an order with an `ExecutionReport`, any other with
    /// a `BusinessMessageReject`.
    fn reject_unsupported(
        &self,
        message: &RawMessage<'_>,
        seq_num: u64,
        reason: u32,
        why: impl Into<Cow<'static, str>>,
    ) {
        let why = why.into();
        if *message.msg_type() == MsgType::NewOrderSingle {
            return self.reject_order(
                message,
                seq_num,
                Rejection { reason: reject::UNSUPPORTED, text: why },
                false,
            );
        }
        let id = [11, 262, 320, 335].iter().find_map(|tag| text(message, *tag)).unwrap_or_default();
        let id = id.get(..ID_BYTES_MAX.min(id.len())).unwrap_or_default().to_owned();
        let kind = message.msg_type().as_str().to_owned();
        self.reject_business(BusinessReject { ref_seq_num: seq_num, kind, id, reason, text: why });
    }
}
