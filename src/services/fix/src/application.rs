//! Validates a broker's application messages, and forwards its requests to the exchange.
//!
//! The engine decides: the gateway rejects by itself only what no later event can change, orders
//! that it could not report, and those of a stopped firm.
//!
//! A message may arrive twice: resent to fill a gap (`PossDupFlag`), or because its sender is
//! unsure of the outcome (`PossResend`). Order entry is idempotent: a known order is never entered
//! again, and a rejected request stays rejected.

use std::borrow::Cow;
use std::cell::Cell;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ironfix_core::message::{MsgType, RawMessage};
use rialto_broker::ledger::{Order, Status};
use rialto_protocol::types::{ClientOrderId, Nanos};
use tokio::time::sleep;

use crate::execution_reports::{Age, DAY_OVER, DUPLICATE, Named, UNKNOWN, stamp};
use crate::fields::{flag, text, time_of};
use crate::log_follower::{BEHIND, State};
use crate::market_data;
use crate::orders::{self, Rejection, reject, rejected};
use crate::protocol::CLOCK_SKEW_MAX;
use crate::refusals::REJECTED_BEFORE;
use crate::report::{BusinessReject, Echo, MassCancelReport, Report};
use crate::requests::{PendingRequest, Query, QueryKind, Request, RequestKey};
use crate::rules::{self, Fault};
use crate::session::{Session, now};
use crate::session_state::SessionState;
use crate::wire::{Inbound, RejectReason};

/// `BusinessRejectRefID` is truncated to this length.
const ID_BYTES_MAX: usize = 64;
const VIEW_POLL: Duration = Duration::from_millis(5);

/// The handling of one inbound message, under the lock of the market state.
struct Handler<'a, 'm> {
    session: &'a Session,
    message: &'a RawMessage<'m>,
    state: &'a mut State,
    seq_num: u64,
    /// Whether the message has `PossDupFlag` or `PossResend`.
    is_resend: bool,
    /// Whether another gateway may have answered it.
    is_doubted: bool,
    /// Whether the message arrived while the firm was stopped.
    has_met_stop: bool,
    /// The key of the message's placeholder, if it was deferred.
    key: Cell<Option<RequestKey>>,
}

/// Whether the view lacks the ports and orders of a day that is starting.
fn must_wait(state: &State) -> bool {
    state.view().is_starting() && state.stale() == Some(BEHIND)
}

impl Session {
    /// Handles an application message that has arrived in sequence. An error becomes a `Reject`.
    pub(crate) async fn on_application_message(
        &self,
        message: &RawMessage<'_>,
        has_met_stop: bool,
    ) -> Result<(), RejectReason> {
        // Two sides that answer rejects would never stop.
        if message.msg_type().as_str() == "j" {
            return Ok(());
        }
        let unsupported = match rules::check(message, self.settings.version) {
            Ok(()) => None,
            Err(Fault::Business { reason, text }) => Some((reason, text)),
            Err(Fault::Session(reason)) => {
                self.count_reject();
                return Err(reason);
            }
        };
        if self.access.is_drop_copy() {
            // A drop copy's answer must not be older than the reports that its firm's other
            // sessions have got.
            self.log_follower().catch_up().await;
        }
        let is_handled = loop {
            if let Some(mut state) = Some(self.log_follower().read()).filter(|it| !must_wait(it)) {
                break self.handle(&mut state, message, has_met_stop, unsupported);
            }
            sleep(VIEW_POLL).await;
        };
        if !is_handled && let Some(connection) = self.connection() {
            market_data::respond(self, &connection, message).await;
        }
        Ok(())
    }

    fn count_reject(&self) {
        self.rejected_count.fetch_add(1, Ordering::Relaxed);
        self.log_follower().lags.note_reject(self.settings.port);
    }

    /// Returns false if the message is a request for market data that can be served.
    fn handle(
        &self,
        state: &mut State,
        message: &RawMessage<'_>,
        has_met_stop: bool,
        unsupported: Option<(u32, String)>,
    ) -> bool {
        let seq_num = message.get_field_as(34).unwrap_or(0);
        // `PossResend` can repeat any request of the day, also one from before a takeover.
        let is_doubted = self.seat.as_ref().is_some_and(|seat| {
            seat.on_request(seq_num)
                || (flag(message, 97) && self.journal.loss().1 >= state.day_start())
        });
        let is_resend = flag(message, 43) || flag(message, 97) || is_doubted;
        let mut handler = Handler {
            session: self,
            message,
            state,
            seq_num,
            is_resend,
            is_doubted,
            has_met_stop,
            key: Cell::new(None),
        };
        if let Some((reason, text)) = unsupported {
            handler.reject_as(reason, Rejection { reason: reject::UNSUPPORTED, text: text.into() });
            return true;
        }
        handler.defer() || handler.dispatch()
    }

    /// Handles the messages that have waited for the end of the replay.
    pub(crate) fn handle_deferred(&self, state: &mut State) {
        let deferred = std::mem::take(&mut self.session_state().requests.deferred);
        for (key, frame) in deferred {
            let placeholder = self.session_state().requests.get(key).cloned();
            if let Some(PendingRequest { seq_num, is_doubted, .. }) = placeholder
                && let Some(Inbound { message, .. }) = &Inbound::parse(&frame)
            {
                let mut handler = Handler {
                    session: self,
                    message,
                    state,
                    seq_num,
                    is_resend: true,
                    is_doubted,
                    has_met_stop: false,
                    key: Cell::new(Some(key)),
                };
                handler.dispatch();
                if let Some(needs_no_answer) = handler.key.get() {
                    self.session_state().requests.remove(needs_no_answer);
                }
            }
        }
    }
}

impl Handler<'_, '_> {
    /// Sets a resend aside that an earlier process may have carried out, until the view knows.
    /// Later resent orders stay behind it; cancels overtake it.
    fn defer(&self) -> bool {
        if !self.is_resend || !self.state.defers_resends {
            return false;
        }
        let mut state = self.session.session_state();
        let kind = self.message.msg_type().as_str();
        let must = matches!(kind, "G" | "q") || kind == "D" && !state.requests.deferred.is_empty();
        if must {
            let key = self.add(&mut state, self.local());
            state.requests.deferred.push((key, self.message.buffer().to_vec()));
        }
        must
    }

    /// Returns what [`Session::handle`] does.
    fn dispatch(&mut self) -> bool {
        let outcome = match self.message.msg_type().as_str() {
            "D" => self.new_order(),
            "F" => self.cancel(),
            "G" => self.replace(),
            "q" => self.mass_cancel(),
            // An unsubscribe needs no current view.
            _ if let Some(why) = self.session.stale(self.state)
                && text(self.message, 263) != Some("2") =>
            {
                self.reject_business(BusinessReject::NOT_AVAILABLE, why.into());
                Ok(())
            }
            "H" => {
                self.status_request();
                Ok(())
            }
            "AF" => self.mass_status_request(),
            _ => return false,
        };
        // The unread part of the log may have the order or the instrument.
        let behind = || self.session.stale(self.state).filter(|_| self.state.is_behind());
        if outcome == Err(UNKNOWN)
            && !self.session.session_state().requests.has_synced()
            && let Some(why) = behind()
        {
            self.reject_business(BusinessReject::NOT_AVAILABLE, why.into());
        } else if outcome.as_ref().is_err_and(|rejection| rejection.reason == reject::SYMBOL)
            && let Some(why) = behind()
        {
            self.reject_as(BusinessReject::NOT_AVAILABLE, Rejection::new(reject::EXCHANGE, why));
        } else if let Err(rejection) = outcome {
            let is_symbol = rejection.reason == reject::SYMBOL;
            self.reject_as(if is_symbol { BusinessReject::SYMBOL } else { 0 }, rejection);
        }
        true
    }

    fn new_order(&mut self) -> Result<(), Rejection> {
        let (session, message) = (self.session, self.message);
        let id = orders::id(message, 11)?;
        if self.state.reports.port(session).is_none() {
            return rejected(reject::ACCOUNT, "the port of this session no longer exists");
        }
        if !self.state.reports.is_order_entry(session) {
            return rejected(reject::ACCOUNT, "this session only gets drop copies");
        }
        let known = self.state.reports.order(session, id);
        if known.is_some() || self.is_under_way(id) {
            if !self.is_resend {
                session.count_reject();
                self.query(id, QueryKind::Duplicate, orders::echo_of(message));
            } else if let Some(known) = known {
                self.answer_known(&known);
            }
            return Ok(());
        }
        if self.may_be_of_previous_day(id) {
            return Ok(());
        }
        let request = orders::enter(message, self.state, now())?;
        if self.is_resend {
            let sent = self.first_sent();
            let day = self.state.view().day().map(|day| day.started.time);
            if sent.zip(day).is_some_and(|(sent, day)| sent < day) {
                return rejected(reject::OTHER, "stale order: it is from an earlier trading day");
            }
        }
        self.may_forward(id, &request)?;
        self.forward(request, (id, ClientOrderId::NONE));
        Ok(())
    }

    fn cancel(&self) -> Result<(), Rejection> {
        let (session, reports) = (self.session, &self.state.reports);
        let (id, original) = self.request_ids()?;
        if self.is_resend {
            if self.is_under_way(id) {
                return Ok(());
            }
            if session.session_state().requests.refusals.contains(id) {
                return Err(REJECTED_BEFORE);
            }
            let is_done = |end| matches!(end, Some(Status::Canceled | Status::Expired));
            let order = reports.order(session, original);
            if let Some(order) = order.filter(|order| is_done(reports.latest(order).end)) {
                session.session_state().requests.refusals.note_cancel(id, original);
                self.answer(reports.status_with_ids(session, &order, Vec::new(), (id, original)));
                return Ok(());
            }
        }
        {
            let requests = &session.session_state().requests;
            let is_complete = (requests.has_synced() || self.state.is_day_over())
                && !self.state.view().is_starting();
            match reports.to_cancel(session, requests, original, RequestKey::MAX) {
                // The previous process may have entered an order that the view still lacks.
                Err(rejection) if rejection != UNKNOWN || is_complete => {
                    return Err(rejection);
                }
                _ => {}
            }
        }
        self.forward(Request::Cancel, (id, original));
        Ok(())
    }

    fn replace(&self) -> Result<(), Rejection> {
        let (session, reports) = (self.session, &self.state.reports);
        let (id, original) = self.request_ids()?;
        let known = reports.order(session, id);
        if known.is_some() || self.is_under_way(id) {
            if !self.is_resend {
                return Err(DUPLICATE);
            }
            if let Some(known) = known {
                self.answer_known(&known);
            }
            return Ok(());
        }
        // A resend of a replace that was carried out on the previous day is ignored. One that was
        // not carried out is rejected below, for its unknown order.
        if self.is_of_previous_day(original) && self.may_be_of_previous_day(id) {
            return Ok(());
        }
        let now = now();
        let terms = {
            let requests = &session.session_state().requests;
            match reports.to_replace(session, requests, original, RequestKey::MAX)? {
                Named::Open(order) if order.channel != 0 => {
                    let text = "the order was entered over OUCH and can only be canceled";
                    return rejected(reject::UNSUPPORTED, text);
                }
                Named::Open(order) => reports.terms(order),
                Named::UnderWay(pending) => match &pending.request {
                    Request::Enter(_, _, terms) | Request::Replace(_, _, terms, _) => Some(*terms),
                    _ => None,
                },
            }
        };
        let request = orders::replace(self.message, self.state, terms.ok_or(UNKNOWN)?, now)?;
        self.may_forward(id, &request)?;
        self.forward(request, (id, original));
        Ok(())
    }

    fn mass_cancel(&self) -> Result<(), Rejection> {
        let id = orders::id(self.message, 11)?;
        self.may_trade()?;
        let request = orders::mass_cancel(self.message, self.state)?;
        if self.is_resend {
            if self.is_under_way(id) {
                return Ok(());
            }
            let outcome = self.session.session_state().requests.mass_cancels.outcome(id, &request);
            if let Some(outcome) = outcome {
                self.answer(Report::MassCancel(Box::new(outcome)));
                return Ok(());
            }
            if self.may_run_twice(&request) {
                let text = "this resend is not executed, because it may have run before, and \
                            orders were entered since; send a new mass cancel if needed";
                return rejected(reject::OTHER, text);
            }
            // A resend that fills a gap is still in sequence, because the later messages are yet to
            // come. The exception is one that a lost gateway may have answered between two days.
            if (flag(self.message, 97) && self.has_later_orders()) || self.has_later_day() {
                let text = "this resend is not executed, because orders may have been entered \
                            since its TransactTime(60); send a new mass cancel if needed";
                return rejected(reject::OTHER, text);
            }
        }
        let is_stopped = self.state.reports.is_stopped(self.session)
            && !self.state.is_behind()
            && !self.session.session_state().requests.awaits_orders();
        if (self.state.is_day_over() || is_stopped)
            && !self.state.reports.has_open_order(self.session, |_| true)
        {
            // There is nothing to cancel. The night has no OUCH session, and the node may end that
            // of a stopped firm at its next request.
            self.answer(self.local_mass_cancel(id, Some(0), Cow::from("")));
            return Ok(());
        }
        self.forward(request, (id, ClientOrderId::NONE));
        Ok(())
    }

    /// The gateway's own answer to a mass cancel; a reject if `affected` is `None`.
    fn local_mass_cancel(
        &self,
        request: ClientOrderId,
        affected: Option<u32>,
        text: Cow<'static, str>,
    ) -> Report {
        let kind = self::text(self.message, 530).and_then(|kind| kind.bytes().next());
        Report::MassCancel(Box::new(MassCancelReport {
            event: 0,
            time: now(),
            request,
            kind: kind.unwrap_or(b'7'),
            affected,
            is_repeated: false,
            text,
        }))
    }

    /// When a resent message was first sent, by the broker's clock.
    fn first_sent(&self) -> Option<Nanos> {
        text(self.message, 122).or_else(|| text(self.message, 60)).and_then(time_of)
    }

    /// The earliest time by the exchange's clock at which a resent message was first sent.
    fn earliest_sent(&self) -> Nanos {
        let skew = Nanos::from_secs(CLOCK_SKEW_MAX.as_secs());
        Nanos(self.first_sent().map_or(0, |sent| sent.0.saturating_sub(skew.0)))
    }

    /// Whether the log has a mass cancel that may be this one, and open orders after it.
    fn may_run_twice(&self, request: &Request) -> bool {
        let since = self.earliest_sent();
        let ran = self.session.session_state().requests.mass_cancels.may_have_run(request, since);
        ran.is_some_and(|event| {
            self.state.reports.has_open_order(self.session, |order| order.reference.0 > event)
        })
    }

    /// A time of the message by the exchange's clock. Its age by the broker's own clock is free of
    /// skew.
    fn without_skew(&self, time: Option<Nanos>) -> Nanos {
        let sent = text(self.message, 52).and_then(time_of);
        let age = sent.zip(time).map_or(u64::MAX, |(sent, time)| sent.0.saturating_sub(time.0));
        Nanos(now().0.saturating_sub(age))
    }

    /// Whether the session may have entered orders since the message's `TransactTime`.
    fn has_later_orders(&self) -> bool {
        let made = self.without_skew(text(self.message, 60).and_then(time_of));
        self.session.session_state().requests.awaits_orders()
            || self.state.reports.has_open_order(self.session, |order| order.time > made)
    }

    /// Whether a day has begun since the message was first sent, and has open orders of its own.
    fn has_later_day(&self) -> bool {
        let start = self.state.view().day().map(|day| day.started.time);
        start.is_some_and(|start| {
            self.without_skew(self.first_sent()) < start
                && self.state.reports.has_open_order(self.session, |order| order.time > start)
        })
    }

    /// Handles the resend of an order or replace that the exchange has. Its reports are queued or
    /// sent; `PossResend` also gets the order's status.
    fn answer_known(&self, order: &Order) {
        self.session.session_state().requests.mass_cancels.pass(order.reference.0);
        if flag(self.message, 97) {
            self.answer(self.state.reports.status(self.session, order, Vec::new()));
        }
    }

    fn status_request(&mut self) {
        let id = orders::id(self.message, 11).unwrap_or_default();
        let tags = if id.is_none() { &[11, 55, 54, 790][..] } else { &[55, 54, 790] };
        self.query(id, QueryKind::Status, orders::fields_of(self.message, tags));
    }

    fn mass_status_request(&mut self) -> Result<(), Rejection> {
        let kind = orders::mass_status(self.message, self.state)?;
        self.query(ClientOrderId::NONE, kind, orders::fields_of(self.message, &[584]));
        Ok(())
    }

    /// The `ClOrdID` and `OrigClOrdID` of a cancel or replace, if the session may trade.
    fn request_ids(&self) -> Result<(ClientOrderId, ClientOrderId), Rejection> {
        let ids = (orders::id(self.message, 11)?, self.id_in(41)?);
        self.may_trade().map(|()| ids)
    }

    /// The id in a tag. If `OrigClOrdID` is absent or `NONE`, `OrderID` names the order.
    fn id_in(&self, tag: u32) -> Result<ClientOrderId, Rejection> {
        let is_absent = tag == 41 && matches!(text(self.message, 41), None | Some("NONE"));
        let number = text(self.message, 37).filter(|_| is_absent);
        let id = number.and_then(|number| self.state.reports.id_of(self.session, number));
        id.map_or_else(|| orders::id(self.message, tag), Ok)
    }

    fn may_trade(&self) -> Result<(), Rejection> {
        if !self.state.reports.is_order_entry(self.session) {
            return rejected(reject::OTHER, "this session cannot trade");
        }
        Ok(())
    }

    /// The last checks of an order or replace that the view does not have.
    fn may_forward(&self, id: ClientOrderId, request: &Request) -> Result<(), Rejection> {
        let is_behind = self.state.is_behind();
        if self.state.is_day_over() {
            let behind = self.session.stale(self.state).filter(|_| is_behind);
            return behind.map_or(Err(DAY_OVER), |why| rejected(reject::EXCHANGE, why));
        }
        if self.is_resend {
            let requests = &self.session.session_state().requests;
            if !requests.has_synced() {
                // The request may be in the log after all, so it waits until the view is complete.
                return Ok(());
            }
            requests.refusals.check_resend(id, self.is_doubted)?;
        }
        let stale =
            self.session.stale(self.state).filter(|_| is_behind || !self.session.is_failing_over());
        let stale = stale.filter(|why| *why != BEHIND || request.adds_risk());
        if let Some(why) = stale {
            return rejected(reject::EXCHANGE, why);
        }
        self.state.reports.check_stop(self.session, self.age())
    }

    fn age(&self) -> Age {
        let first_sent = self.is_resend.then(|| self.earliest_sent());
        Age { has_met_stop: self.has_met_stop, first_sent }
    }

    fn is_under_way(&self, id: ClientOrderId) -> bool {
        self.session.session_state().requests.under_way(id).is_some()
    }

    /// Whether the message fills a gap with a request for an order of the previous day.
    fn is_of_previous_day(&self, original: ClientOrderId) -> bool {
        self.may_be_of_previous_day(original)
            && self.state.reports.order(self.session, original).is_none()
            && !self.is_under_way(original)
    }

    /// Whether the message fills a gap, and may mean the previous day's order with this id. Many
    /// brokers use the same ids each day.
    fn may_be_of_previous_day(&self, id: ClientOrderId) -> bool {
        let day = || self.state.view().day().map(|day| day.started.time);
        flag(self.message, 43)
            && self.state.reports.is_from_previous_day(self.session, id)
            && day().is_none_or(|day| self.earliest_sent() <= day)
    }

    fn forward(&self, request: Request, ids: (ClientOrderId, ClientOrderId)) {
        let mut pending = PendingRequest::new(self.seq_num, request, ids);
        let mut state = self.session.session_state();
        (pending.is_resend, pending.is_doubted) = (self.is_resend, self.is_doubted);
        pending.age = self.age();
        // Such a cancel must not time out while its order is still unread.
        let may_be_early = matches!(pending.request, Request::Cancel) && self.state.is_behind();
        pending.is_in_doubt = (self.is_resend || may_be_early) && !state.requests.has_synced();
        let key = self.add(&mut state, pending);
        drop(state);
        self.session.wake_link(key);
    }

    fn query(&mut self, id: ClientOrderId, kind: QueryKind, echo: Echo) {
        let request = Request::Query(Box::new(Query { kind, echo }));
        let mut pending = PendingRequest::new(self.seq_num, request, (id, ClientOrderId::NONE));
        pending.is_doubted = self.is_doubted;
        self.state.reports.query(self.session, pending);
    }

    /// Answers the message without the exchange.
    fn answer(&self, report: Report) {
        let key = self.add(&mut self.session.session_state(), self.local());
        self.session.answer(key, report);
    }

    fn local(&self) -> PendingRequest {
        let mut pending = PendingRequest::new(self.seq_num, Request::Local, Default::default());
        pending.is_doubted = self.is_doubted;
        pending
    }

    fn add(&self, state: &mut SessionState, pending: PendingRequest) -> RequestKey {
        match self.key.take() {
            Some(key) => state.requests.insert(key, pending),
            None => state.add_request(pending),
        }
    }

    /// Rejects the message with the reject of its type. If it has none, or lacks a valid id that
    /// the reject requires, a `BusinessMessageReject` has `business_reason`.
    fn reject_as(&self, business_reason: u32, rejection: Rejection) {
        let (session, message, reports) = (self.session, self.message, &self.state.reports);
        let [id, original] = [11, 41].map(|tag| self.id_in(tag).unwrap_or_default());
        let report = match message.msg_type() {
            MsgType::NewOrderSingle => reports.order_reject(
                session,
                id,
                orders::echo_of(message),
                stamp(session),
                rejection,
            ),
            kind @ (MsgType::OrderCancelRequest | MsgType::OrderCancelReplaceRequest)
                if !id.is_none() && !original.is_none() =>
            {
                let is_replace = *kind == MsgType::OrderCancelReplaceRequest;
                let reject = reports.cancel_reject(session, (id, original), is_replace, rejection);
                Report::CancelReject(Box::new(reject))
            }
            MsgType::OrderMassCancelRequest if !id.is_none() => {
                self.local_mass_cancel(id, None, rejection.text)
            }
            _ => return self.reject_business(business_reason, rejection.text),
        };
        session.count_reject();
        self.answer(report);
    }

    fn reject_business(&self, reason: u32, why: Cow<'static, str>) {
        let id = [11, 262, 320, 324, 335, 584].iter().find_map(|tag| text(self.message, *tag));
        let id = id.unwrap_or_default().chars().take_while(|c| (' '..='~').contains(c));
        let reject = BusinessReject {
            ref_seq_num: self.seq_num,
            kind: self.message.msg_type().as_str().to_owned(),
            id: id.take(ID_BYTES_MAX).collect(),
            reason,
            text: why,
        };
        self.session.count_reject();
        self.answer(Report::BusinessReject(Box::new(reject)));
    }
}
