//! Takes the messages of brokers from the FIX engine: checks them, and sends their requests to the
//! exchange.
//!
//! A message may come twice: after a gap (`PossDupFlag`), or because its sender does not know what
//! became of it (`PossResend`). An order that is there already is never entered again.

use std::borrow::Cow;
use std::net::IpAddr;
use std::sync::atomic::Ordering;

use async_trait::async_trait;
use ironfix_core::message::{MsgType, RawMessage};
use ironfix_engine::{
    Application, InboundLoss, InboundLossCause, OutboundMessage, RejectReason, SendVerdict,
    SessionId,
};
use rialto_broker::ledger::{Order, Status};
use rialto_protocol::types::{ClientOrderId, OrderRef, PortKind};

use crate::encode::order_status;
use crate::counters::COUNTS;
use crate::session_state::{Entry, Request};
use crate::fields::{flag, text, time_of};
use crate::log_follower::State;
use crate::market_data;
use crate::session::{Member, now};
use crate::orders::{self, ECHOED, Wrong, reject, wrong};
use crate::report::{
    BusinessReject, CancelReject, ExecId, Execution, MassCancelReport, Refusal, Told, What,
};
use crate::rules::{self, Fault};
use crate::execution_reports::DAY_OVER;

/// The released name, which `RUST_LOG` filters match.
const LOG_TARGET: &str = "rialto_fix::gateway";

tokio::task_local! {
    /// Where the connection comes from whose logon is checked.
    pub(crate) static PEER: IpAddr;
}

/// Longest id that a reject repeats.
const ID_BYTES_MAX: usize = 64;

#[async_trait]
impl Application for Member {
    async fn on_create(&self, _session: &SessionId) {}

    async fn on_logon(&self, _session: &SessionId) {
        COUNTS.logons.add(1);
        tracing::info!(target: LOG_TARGET, "{}: logged on", self.settings.comp_id);
    }

    async fn on_logout(&self, _session: &SessionId) {}

    /// The broker sends those messages again: they do not count as taken.
    async fn on_inbound_lost(&self, _session: &SessionId, loss: &InboundLoss) {
        if loss.cause() == InboundLossCause::DispatcherStopped {
            self.dealings().lose();
        }
    }

    async fn to_admin(&self, _message: &mut OutboundMessage, _session: &SessionId) {}

    async fn from_admin(
        &self,
        message: &RawMessage<'_>,
        _session: &SessionId,
    ) -> Result<(), RejectReason> {
        if *message.msg_type() == MsgType::Logon {
            self.admit(message)?;
        }
        self.hear(message.msg_type());
        Ok(())
    }

    async fn to_app(&self, _message: &mut OutboundMessage, _session: &SessionId) {}

    /// Messages go out as they are. The default would allocate a future for each of them.
    fn to_app_checked<'a>(
        &'a self,
        _message: &'a mut OutboundMessage,
        _session: &'a SessionId,
    ) -> SendVerdict<'a> {
        SendVerdict::ready(Ok(()))
    }

    async fn from_app(
        &self,
        message: &RawMessage<'_>,
        _session: &SessionId,
    ) -> Result<(), RejectReason> {
        let number = message.get_field_as(34).unwrap_or(0);
        self.hear(message.msg_type());
        self.room().await;
        match rules::check(message, self.settings.version) {
            Ok(()) => {}
            Err(Fault::Session(reason)) => {
                self.refused.fetch_add(1, Ordering::Relaxed);
                return Err(reason);
            }
            Err(Fault::Business { reason, text }) => {
                self.refuse_message(message, number, reason, text);
                return Ok(());
            }
        }
        match message.msg_type() {
            MsgType::NewOrderSingle => self.enter(message, number),
            MsgType::OrderCancelRequest => self.cancel(message, number),
            MsgType::OrderCancelReplaceRequest => self.replace(message, number),
            MsgType::OrderMassCancelRequest => self.cancel_all(message, number),
            MsgType::OrderStatusRequest => self.show(message),
            _ => {
                if let Some(connection) = self.connection().await {
                    market_data::answer(self, &connection, message).await;
                }
            }
        }
        Ok(())
    }
}

/// Whether two secrets are equal. Takes the same time wherever they differ.
fn is_same(secret: &[u8], other: &[u8]) -> bool {
    let differences = secret.iter().zip(other).fold(0, |all, (one, other)| all | (one ^ other));
    secret.len() == other.len() && differences == 0
}

impl Member {
    /// Checks a logon: where it comes from, and the password of the port.
    fn admit(&self, message: &RawMessage<'_>) -> Result<(), RejectReason> {
        let comp_id = &self.settings.comp_id;
        let peer = PEER.try_with(|peer| *peer).ok();
        if !peer.is_some_and(|peer| self.settings.allows(peer)) {
            tracing::warn!(target: LOG_TARGET, "{comp_id}: a logon from {peer:?} was refused, which is not allowed");
            return Err(RejectReason::new(99, "not from this address"));
        }
        let password = text(message, 554).unwrap_or_default().to_ascii_uppercase();
        if !is_same(self.secret.reveal().as_bytes(), password.as_bytes()) {
            COUNTS.wrong_passwords.add(1);
            tracing::warn!(target: LOG_TARGET, "{comp_id}: a logon from {peer:?} was refused: wrong Password(554)");
            return Err(RejectReason::new(99, "wrong Password(554)").with_ref_tag(554));
        }
        Ok(())
    }

    fn enter(&self, message: &RawMessage<'_>, number: u64) {
        let state = self.floor().read();
        match self.entered(message, &state, number) {
            Ok(None) => {}
            Ok(Some(request)) => {
                let id = orders::id(message, 11).unwrap_or_default();
                let key = self.dealings().ask(number, request, (id, ClientOrderId::NONE));
                self.send(key);
            }
            Err(wrong) => self.refuse_order(message, number, wrong, false),
        }
    }

    /// The request to enter an order; `None` if it was entered before.
    fn entered(
        &self,
        message: &RawMessage<'_>,
        state: &State,
        number: u64,
    ) -> Result<Option<Request>, Wrong> {
        let now = now();
        let (order, options) = orders::enter(message, state, now)?;
        let Some(port) = state.scribe.port(self) else {
            return wrong(reject::ACCOUNT, "the market has no port for this session any more");
        };
        if port.kind != Some(PortKind::OrderEntry) {
            return wrong(reject::ACCOUNT, "this session only gets drop copies");
        }
        let id = options.client_order_id;
        let is_repeated = flag(message, 43) || flag(message, 97);
        if let Some(known) = state.scribe.order(port.id, id) {
            if !is_repeated {
                return wrong(reject::DUPLICATE, "another order of today has this ClOrdID(11)");
            }
            // Its reports are on their way, or were sent. Who sends it anew wants to know more.
            if flag(message, 97) {
                self.tell_status(known, state, String::new(), number);
            }
            return Ok(None);
        }
        if self.dealings().awaits(id) {
            if !is_repeated {
                return wrong(reject::DUPLICATE, "another request has this ClOrdID(11)");
            }
            return Ok(None);
        }
        if flag(message, 43) && state.scribe.is_of_last_day(port.id, id) {
            return Ok(None);
        }
        if is_repeated {
            let sent = text(message, 122).or_else(|| text(message, 60)).and_then(time_of);
            let day = state.view().day().map(|day| day.started.time);
            if sent.zip(day).is_some_and(|(sent, day)| sent < day) {
                return wrong(reject::OTHER, "the order is of an earlier trading day");
            }
        }
        if state.is_day_over() {
            return wrong(reject::CLOSED, DAY_OVER);
        }
        Ok(Some(Request::Enter(order, options)))
    }

    /// Refuses an order, or answers a question about one that there is not.
    fn refuse_order(&self, message: &RawMessage<'_>, number: u64, wrong: Wrong, is_status: bool) {
        let (time, mut echo) = (now(), Vec::new());
        let order = orders::id(message, 11).unwrap_or_default();
        let own_tags = if order.is_none() { &[11][..] } else { &[] };
        let tags = if is_status { &[55, 54, 790][..] } else { &ECHOED };
        for tag in own_tags.iter().chain(tags) {
            if let Some(value) = text(message, *tag) {
                echo.push((*tag, value.to_owned()));
            }
        }
        let Wrong { reason, text } = wrong;
        let id = ExecId::Gateway(self.unique(time));
        let refusal = Refusal { id, time, order, echo, reason, text, is_status };
        self.refuse(number, order, Told::Refusal(Box::new(refusal)));
    }

    /// Answers a request without the exchange.
    fn refuse(&self, number: u64, id: ClientOrderId, told: Told) {
        self.refused.fetch_add(1, Ordering::Relaxed);
        let key = self.dealings().ask(number, Request::Refused, (id, ClientOrderId::NONE));
        self.tell(Entry { told, answers: Some(key) });
    }

    fn cancel(&self, message: &RawMessage<'_>, number: u64) {
        let state = self.floor().read();
        let (id, original) = match self.named(message, &state) {
            Ok(ids) => ids,
            Err(wrong) => return self.refuse_change(message, number, None, wrong),
        };
        let port = state.scribe.port(self).map(|port| port.id).unwrap_or_default();
        let Some(order) = state.scribe.order(port, original) else {
            let is_of_last_day = state.scribe.is_of_last_day(port, original);
            if self.dealings().awaits(id) || (flag(message, 43) && is_of_last_day) {
                return;
            }
            let text = "no order of today has this OrigClOrdID(41)".into();
            let wrong = Wrong { reason: reject::UNKNOWN_ORDER, text };
            return self.refuse_change(message, number, None, wrong);
        };
        if self.is_known(message, id) {
            return;
        }
        if order.end.is_some() {
            let is_done = matches!(order.end, Some(Status::Canceled | Status::Expired));
            if is_done && (flag(message, 43) || flag(message, 97)) {
                return self.tell_status(order, &state, String::new(), number);
            }
            let wrong = Wrong { reason: reject::EXCHANGE, text: "the order has ended".into() };
            return self.refuse_change(message, number, Some(order), wrong);
        }
        let request = Request::Cancel { order: order.reference, number: order.number.0 };
        let key = self.dealings().ask(number, request, (id, original));
        self.send(key);
    }

    fn replace(&self, message: &RawMessage<'_>, number: u64) {
        let state = self.floor().read();
        let (id, original) = match self.named(message, &state) {
            Ok(ids) => ids,
            Err(wrong) => return self.refuse_change(message, number, None, wrong),
        };
        let port = state.scribe.port(self).map(|port| port.id).unwrap_or_default();
        if self.is_known(message, id) {
            return;
        }
        if state.scribe.order(port, id).is_some() {
            if flag(message, 43) || flag(message, 97) {
                return;
            }
            let text = "another order of today has this ClOrdID(11)".into();
            let wrong = Wrong { reason: reject::DUPLICATE, text };
            return self.refuse_change(message, number, None, wrong);
        }
        let Some(order) = state.scribe.order(port, original) else {
            if flag(message, 43) && state.scribe.is_of_last_day(port, original) {
                return;
            }
            let text = "no order of today has this OrigClOrdID(41)".into();
            let wrong = Wrong { reason: reject::UNKNOWN_ORDER, text };
            return self.refuse_change(message, number, None, wrong);
        };
        if order.end.is_some() {
            let wrong = Wrong { reason: reject::EXCHANGE, text: "the order has ended".into() };
            return self.refuse_change(message, number, Some(order), wrong);
        }
        match orders::replace(message, &state, order, now()) {
            Ok((by, options)) => {
                let request = Request::Replace { order: order.reference, by, options };
                let key = self.dealings().ask(number, request, (id, original));
                self.send(key);
            }
            Err(wrong) => self.refuse_change(message, number, Some(order), wrong),
        }
    }

    /// The ids of a request about an order: its own, and the order's.
    fn named(
        &self,
        message: &RawMessage<'_>,
        state: &State,
    ) -> Result<(ClientOrderId, ClientOrderId), Wrong> {
        let ids = (orders::id(message, 11)?, orders::id(message, 41)?);
        self.may_trade(state).map(|()| ids)
    }

    /// Whether the same request waits for its answer, and comes once more.
    fn is_known(&self, message: &RawMessage<'_>, id: ClientOrderId) -> bool {
        (flag(message, 43) || flag(message, 97)) && self.dealings().awaits(id)
    }

    /// Refuses a cancel or a replace.
    fn refuse_change(
        &self,
        message: &RawMessage<'_>,
        number: u64,
        order: Option<&Order>,
        Wrong { reason, text }: Wrong,
    ) {
        const TOO_LATE: u32 = 0;
        const UNKNOWN: u32 = 1;
        const REFUSED: u32 = 2;
        const DUPLICATE: u32 = 6;
        let request = orders::id(message, 11).unwrap_or_default();
        let original = orders::id(message, 41).unwrap_or_default();
        if request.is_none() || original.is_none() {
            // Such a reject must have both.
            return self.refuse_message(message, number, 0, text);
        }
        let told = CancelReject {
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
                _ => REFUSED,
            },
            text,
        };
        self.refuse(number, request, Told::CancelReject(Box::new(told)));
    }

    fn cancel_all(&self, message: &RawMessage<'_>, number: u64) {
        let state = self.floor().read();
        let id = orders::id(message, 11).unwrap_or_default();
        if self.is_known(message, id) {
            return;
        }
        let asked = self.may_trade(&state).and_then(|()| {
            if flag(message, 43) || flag(message, 97) {
                // Meanwhile there may be orders that it was not meant for.
                let text = "it may have been carried out; send it anew if it is still wanted";
                return wrong(reject::OTHER, text);
            }
            if state.is_day_over() {
                return wrong(reject::CLOSED, DAY_OVER);
            }
            orders::mass_cancel(message, &state)
        });
        match asked {
            Ok((message, options, kind)) => {
                let request = Request::MassCancel { message, options, kind };
                let key = self.dealings().ask(number, request, (id, ClientOrderId::NONE));
                self.send(key);
            }
            Err(Wrong { text: words, .. }) if !id.is_none() => {
                let kind = text(message, 530).and_then(|kind| kind.bytes().next()).unwrap_or(b'7');
                let report = MassCancelReport {
                    event: 0,
                    time: now(),
                    request: id,
                    kind,
                    affected: None,
                    text: words,
                };
                self.refuse(number, id, Told::MassCancel(Box::new(report)));
            }
            Err(wrong) => self.refuse_message(message, number, 0, wrong.text),
        }
    }

    fn may_trade(&self, state: &State) -> Result<(), Wrong> {
        if state.scribe.port(self).is_none_or(|port| port.kind != Some(PortKind::OrderEntry)) {
            return wrong(reject::OTHER, "this session cannot trade");
        }
        Ok(())
    }

    /// Tells the broker how an order is.
    fn show(&self, message: &RawMessage<'_>) {
        let state = self.floor().read();
        let port = state.scribe.port(self).map(|port| port.id).unwrap_or_default();
        let id = orders::id(message, 11).unwrap_or_default();
        let number = message.get_field_as(34).unwrap_or(0);
        let question = text(message, 790).unwrap_or_default().to_owned();
        if let Some(order) = state.scribe.order(port, id) {
            self.tell_status(order, &state, question, number);
        } else {
            let text = "no order of today has this ClOrdID(11)".into();
            let wrong = Wrong { reason: reject::UNKNOWN_ORDER, text };
            self.refuse_order(message, number, wrong, true);
        }
    }

    fn tell_status(&self, order: &Order, state: &State, question: String, number: u64) {
        let time = now();
        let execution = Execution {
            id: ExecId::Gateway(self.unique(time)),
            time,
            what: What::Status,
            order: order.clone(),
            scale: state.scribe.scale(order.instrument),
            request: ClientOrderId::NONE,
            original: ClientOrderId::NONE,
            copy_of: None,
            text: "".into(),
            question,
        };
        let key =
            self.dealings().ask(number, Request::Refused, (ClientOrderId::NONE, order.client_id));
        let told = Told::Execution(Box::new(execution));
        self.tell(Entry { told, answers: Some(key) });
    }

    /// Refuses a message that is sound, and that the exchange has no use for.
    fn refuse_message(
        &self,
        message: &RawMessage<'_>,
        number: u64,
        reason: u32,
        why: impl Into<Cow<'static, str>>,
    ) {
        let why = why.into();
        if *message.msg_type() == MsgType::NewOrderSingle {
            return self.refuse_order(
                message,
                number,
                Wrong { reason: reject::UNSUPPORTED, text: why },
                false,
            );
        }
        let id = [11, 262, 320, 335].iter().find_map(|tag| text(message, *tag)).unwrap_or_default();
        let id = id.get(..ID_BYTES_MAX.min(id.len())).unwrap_or_default().to_owned();
        let kind = message.msg_type().as_str().to_owned();
        self.reject(BusinessReject { number, kind, id, reason, text: why });
    }
}
