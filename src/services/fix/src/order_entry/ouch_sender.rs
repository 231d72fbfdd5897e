//! Sends a FIX session's requests to the exchange, over the OUCH session of its port.
//!
//! The answers are not read from that session, but from the event log.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rialto_broker::ledger::Answer;
use rialto_broker::session::SessionHandler;
use rialto_client::{ClientError, SessionClient};
use rialto_protocol::types::{Quantity, SessionId, UserRefNum};
use rialto_protocol::wire::ouch::{Cancel, Enter, MassCancel, Options, REQUEST_BYTES_MAX, Replace};
use rialto_runtime::agent::steady_time;
use rialto_runtime::deadlines::READER_LAG;
use rialto_runtime::sync::lock;
use tokio::sync::{mpsc, oneshot};

use crate::counters::COUNTS;
use crate::execution_reports::SessionOrders;
use crate::log_follower::{MarketState, Staleness};
use crate::order_entry::rejection::{Rejection, reject};
use crate::order_entry::requests::{OuchOrder, PendingRequest, Request, RequestKey, Requests};
use crate::report::Report;
use crate::session::{Session, now};

/// Limit on a session's pending requests. At the limit, its inbound messages are no longer
/// processed.
const PENDING_MAX: usize = 65_536;
/// Requests of a session that may be on their way through the exchange. The events of a larger
/// basket would arrive at once, and put the gateway behind for all sessions.
const WINDOW: usize = 256;
/// How long a request may wait for an OUCH session before it is rejected.
const OUCH_WAIT_MAX: Duration = Duration::from_secs(10);
/// How long the log may still count as stalled after it has begun to move again.
const STALL_AFTERMATH: Duration = Duration::from_secs(2);
const UNREACHABLE: &str = "the exchange is unreachable; the request was not forwarded";
const NOT_FORWARDED: &str =
    "the gateway is behind the exchange's events; the request was not forwarded";
const LATE: Rejection = Rejection::new(
    reject::EXCHANGE,
    "the request has waited in the gateway for more than 1 s, and was not forwarded",
);

/// The state that a FIX session shares with the task of its OUCH session.
#[derive(Debug)]
pub(crate) struct OuchState {
    /// Whether the OUCH session is ready for requests.
    pub(crate) is_up: Arc<AtomicBool>,
    /// Each key makes the task send the oldest unsent request.
    wakeups: mpsc::Sender<RequestKey>,
    /// Set from a login until the event log has the answer to its Account Query.
    ready: Mutex<Option<oneshot::Sender<Answer>>>,
    /// The node's limit for one OUCH session.
    messages_per_second_max: u32,
}

/// The task's end of [`OuchState::wakeups`].
pub(crate) type Wakeups = mpsc::Receiver<RequestKey>;

impl OuchState {
    pub(crate) fn new(messages_per_second_max: u32) -> (Self, Wakeups) {
        let (wakeups, receiver) = mpsc::channel(PENDING_MAX);
        let is_up = Arc::new(AtomicBool::new(false));
        (Self { is_up, wakeups, ready: Mutex::new(None), messages_per_second_max }, receiver)
    }

    pub(crate) fn is_up(&self) -> bool {
        self.is_up.load(Ordering::Relaxed)
    }
}

impl Session {
    /// Whether the session's connection may be read. The window holds only while answers come in
    /// time, so that no cancel waits for them.
    pub(crate) fn has_capacity(&self) -> bool {
        let backlog = self.lock_state().backlog();
        // A request with a queued answer is still pending, but has left the exchange.
        let is_within_window = backlog.requests < backlog.reports + WINDOW;
        let are_answers_late =
            || !self.ouch.is_up() || self.log_follower().freshness.stale().is_some();
        backlog.requests < PENDING_MAX && (is_within_window || are_answers_late())
    }

    /// The event log has the answer to an Account Query, with this sequence in the port's stream.
    /// Unless it is older than the gateway's login, it starts the OUCH session.
    pub(crate) fn on_ouch_ready(&self, answer: Answer, port_sequence: u32) {
        let is_own = |_: &mut _| u64::from(port_sequence) >= self.port_login.first_sequence();
        if let Some(ready) = lock(&self.ouch.ready).take_if(is_own) {
            // Fails if the OUCH session was lost meanwhile.
            let _session_lost = ready.send(answer);
        }
    }

    pub(crate) fn awaits_exchange(&self) -> bool {
        let is_logging_in = lock(&self.ouch.ready).as_ref().is_some_and(|it| !it.is_closed());
        is_logging_in || self.lock_state().requests.awaits_exchange()
    }

    /// Whether the OUCH session is down or has just begun. The log stands still during a failover,
    /// but orders may wait then: a session begins only when the log shows its first answer.
    pub(crate) fn is_failing_over(&self) -> bool {
        let synced = self.lock_state().requests.synced;
        !self.ouch.is_up() || synced.is_some_and(|at| at.elapsed() < STALL_AFTERMATH)
    }

    /// Has the OUCH sender send the next unsent request.
    pub(crate) fn wake_sender(&self, key: RequestKey) {
        // A full queue has a wakeup for every pending request already.
        let _full = self.ouch.wakeups.try_send(key);
    }

    /// Until the OUCH session has begun, sends the cancels whose orders have been read since they
    /// arrived, and continues the mass cancels.
    pub(crate) fn retry_cancels(&self) {
        let requests = &self.lock_state().requests;
        let has_wakeups_queued = self.ouch.wakeups.capacity() < PENDING_MAX;
        if self.ouch.is_up() || has_wakeups_queued {
            return;
        }
        for key in requests.unanswered() {
            let Some(pending) = requests.get(key) else { continue };
            let is_due = match pending.request {
                Request::Cancel => pending.target.is_none() && !requests.has_synced(),
                Request::MassCancel { .. } => true,
                _ => false,
            };
            if is_due {
                self.wake_sender(key);
            }
        }
    }

    /// Why the market state may not show the present, as far as this session is concerned.
    pub(crate) fn staleness(&self, market: &MarketState) -> Option<Staleness> {
        match market.staleness()? {
            Staleness::Behind if !self.ouch.is_up() => Some(Staleness::BehindWithoutOuch),
            staleness => Some(staleness),
        }
    }

    /// Rejects the requests that have waited too long for an OUCH session, and the queries that
    /// cannot be answered in time.
    pub(crate) fn reject_overdue(&self) {
        let is_up = self.ouch.is_up();
        let may_be_overdue =
            |all: &Requests| all.has_queries() || (!is_up && all.awaits_exchange());
        if !may_be_overdue(&self.lock_state().requests) {
            return;
        }
        let mut market = self.log_follower().lock();
        if let Some(staleness) = self.staleness(&market) {
            market.reports.responder(self).refuse_queries(Duration::ZERO, staleness.text());
        }
        if is_up {
            return;
        }
        let overdue = self.lock_state().requests.close_overdue(OUCH_WAIT_MAX);
        let why = if market.is_behind() { NOT_FORWARDED } else { UNREACHABLE };
        for closed in &overdue {
            let rejection = Rejection::new(reject::EXCHANGE, why);
            market.reports.responder(self).refuse(closed, now(), rejection);
        }
        market.reports.answer_due_queries();
        let why = "the exchange is unreachable, and earlier requests are still unanswered";
        market.reports.responder(self).refuse_queries(OUCH_WAIT_MAX, why);
    }
}

/// The FIX session's side of its reconnecting OUCH session.
#[derive(Debug)]
pub(crate) struct OuchSender {
    pub(crate) session: Arc<Session>,
}

/// The outcome of the last check of a request, just before it would be sent.
enum Verdict {
    /// A cancel or replace names `target`.
    Send {
        target: Option<OuchOrder>,
    },
    /// An earlier OUCH session has delivered it, and the log has given it its report.
    AlreadyDelivered,
    Reject(Rejection),
}

impl OuchSender {
    /// Sends the oldest unsent request, if there is one. `next` is the next `UserRefNum`.
    fn send_next(&self, client: &mut SessionClient, next: &mut u32) -> Result<(), ClientError> {
        if self.session.is_deposed() {
            return Ok(());
        }
        let mut state = self.session.lock_state();
        let Some(key) = state.requests.next_unsent() else { return Ok(()) };
        let sent = if state.requests.get(key).is_some_and(|it| self.needs_last_check(it)) {
            // The market state comes before the session state in the lock order.
            drop(state);
            self.check_and_mark_sent(&mut self.session.log_follower().lock(), key, next)
        } else {
            let sent = state.requests.mark_sent(key, next, None).cloned();
            drop(state);
            sent
        };
        sent.map_or(Ok(()), |pending| transmit(client, &pending))
    }

    /// A plain new order needs none, and so is sent without the lock of the market state.
    fn needs_last_check(&self, pending: &PendingRequest) -> bool {
        pending.may_be_delivered
            || pending.stop_exposure.overlaps_stop
            || self.is_late(pending)
            || matches!(pending.request, Request::Cancel | Request::Replace { .. })
    }

    /// Whether a request adds risk, and has waited too long in a gateway that is behind. A basket
    /// may wait for its own earlier orders, and the wait for an OUCH session has its own limit.
    fn is_late(&self, pending: &PendingRequest) -> bool {
        pending.request.adds_risk()
            && pending.received.elapsed() > READER_LAG.duration()
            && self.session.log_follower().freshness.is_behind()
    }

    /// Returns the request if it is to be sent now. Otherwise it is answered here, or waits.
    fn check_and_mark_sent(
        &self,
        market: &mut MarketState,
        key: RequestKey,
        next: &mut u32,
    ) -> Option<PendingRequest> {
        if market.view().is_starting() {
            // The OUCH session from between the days has ended, and the next one sends the request.
            return None;
        }
        let session = &*self.session;
        let reports = &mut market.reports;
        let mut state = session.lock_state();
        if let Some(outcome) = state.requests.close_resent_mass_cancel(key) {
            drop(state);
            session.answer(key, Report::MassCancel(Box::new(outcome)));
        } else {
            match self.last_check(reports.orders_of(session), &state.requests, key)? {
                Verdict::Send { target } => {
                    return state.requests.mark_sent(key, next, target).cloned();
                }
                Verdict::AlreadyDelivered => {
                    state.requests.close(key)?;
                    state.requests.remove(key);
                    drop(state);
                }
                Verdict::Reject(rejection) => {
                    let closed = state.requests.close(key)?;
                    drop(state);
                    reports.responder(session).refuse(&closed, now(), rejection);
                }
            }
        }
        reports.answer_due_queries();
        None
    }

    /// Judges a request by the events that have been read since it arrived. `None` if it is gone.
    fn last_check(
        &self,
        orders: SessionOrders<'_>,
        requests: &Requests,
        key: RequestKey,
    ) -> Option<Verdict> {
        let pending = requests.get(key)?;
        let cl_ord_id = pending.ids.cl_ord_id;
        if pending.request.makes_order() {
            if pending.may_be_delivered {
                if orders.find(cl_ord_id).is_some() {
                    return Some(Verdict::AlreadyDelivered);
                }
                let elsewhere = pending.may_be_answered_elsewhere;
                if let Err(rejection) = requests.refusals.check_resend(cl_ord_id, elsewhere) {
                    return Some(Verdict::Reject(rejection));
                }
            }
            if let Err(rejection) = orders.check_stop(pending.stop_exposure) {
                return Some(Verdict::Reject(rejection));
            }
        }
        if self.is_late(pending) {
            return Some(Verdict::Reject(LATE));
        }
        Some(match orders.target(requests, key) {
            Ok(target) => Verdict::Send { target },
            Err(rejection) => Verdict::Reject(rejection),
        })
    }

    /// The orders that this request cancels before the OUCH session has begun.
    fn early_cancels(&self, key: RequestKey) -> Vec<OuchOrder> {
        let market = self.session.log_follower().lock();
        let orders = market.reports.orders_of(&self.session);
        let requests = &mut self.session.lock_state().requests;
        match requests.get(key).map(|pending| &pending.request) {
            Some(Request::Cancel) => match orders.target(requests, key) {
                Ok(Some(order)) => requests.mark_sent_early(key, order),
                Ok(None) | Err(_) => Vec::new(),
            },
            Some(Request::MassCancel { .. }) if market.is_behind() => {
                let Some(port) = orders.port else { return Vec::new() };
                let ledger = &market.reports.saved.orders.ledger;
                requests.begin_sweep(key, self.session.ouch.messages_per_second_max);
                requests.sweeps.advance(key, ledger, port.id, steady_time())
            }
            _ => Vec::new(),
        }
    }
}

/// Writes a request that is marked as sent to the OUCH session.
fn transmit(client: &mut SessionClient, pending: &PendingRequest) -> Result<(), ClientError> {
    let own_number = || pending.user_ref_num.expect("a sent request has its UserRefNum").into();
    let target = || pending.target.expect("a sent cancel or replace names its order");
    match &pending.request {
        Request::NewOrder { message, options, terms } => {
            let message = Enter { user_ref_num: own_number(), ..*message };
            client.enter_with(&message, options, terms.conditions)
        }
        Request::Replace { message, options, terms, .. } => {
            let orig_user_ref_num = target().user_ref_num.into();
            let message = Replace { user_ref_num: own_number(), orig_user_ref_num, ..*message };
            client.replace_with(&message, options, terms.conditions)
        }
        Request::Cancel => cancel(client, target()),
        Request::MassCancel { message, options, .. } => {
            let message = MassCancel { user_ref_num: own_number(), ..*message };
            let mut bytes = [0; REQUEST_BYTES_MAX];
            let size = message.emit(options, &mut bytes);
            client.send(&bytes[..size])
        }
        Request::Query(_) | Request::Local => unreachable!("the gateway answers these itself"),
    }
}

fn cancel(client: &mut SessionClient, order: OuchOrder) -> Result<(), ClientError> {
    let options = Options { user_ref_idx: order.user_ref_idx, ..Options::default() };
    client.cancel(&Cancel::new(UserRefNum(order.user_ref_num), Quantity::ZERO), &options)
}

impl SessionHandler for OuchSender {
    type Job = RequestKey;

    fn begin(&self, client: &SessionClient) -> oneshot::Receiver<Answer> {
        COUNTS.exchange_sessions.add(1);
        self.session.port_login.on_login(client);
        let (sender, receiver) = oneshot::channel();
        *lock(&self.session.ouch.ready) = Some(sender);
        receiver
    }

    fn poll_log(&self) {
        self.session.log_follower().poll();
    }

    /// Sends the unanswered requests. The log shows that no earlier session delivered them.
    fn resume(&self, client: &mut SessionClient, next: &mut u32) -> Result<(), ClientError> {
        self.session.port_login.end_claim();
        let mut state = self.session.lock_state();
        state.requests.first_sequence = self.session.port_login.first_sequence();
        let unsent = state.requests.begin_ouch_session(*next);
        drop(state);
        (0..unsent).try_for_each(|_| self.send_next(client, next))
    }

    fn open_day(&self) -> Option<SessionId> {
        let market = self.session.log_follower().lock();
        market.view().day().filter(|day| !day.is_over).map(|day| day.session)
    }

    fn has_parked_orders(&self) -> bool {
        let market = self.session.log_follower().lock();
        market.is_day_over() && market.reports.orders_of(&self.session).has_open_order(|_| true)
    }

    fn current_session(&self) -> SessionId {
        let rules = self.session.log_follower().lock().reports.rules();
        if self.session.overrides_port() && rules.logins_can_keep_orders() {
            SessionId::KEEP
        } else if let Some(seconds) = self.session.seconds_to_notice_failure()
            && rules.logins_can_ask_for_grace()
        {
            SessionId::waiting(seconds)
        } else {
            SessionId::BLANK
        }
    }

    fn is_stalled_in(&self, ouch_session: SessionId) -> bool {
        let market = self.session.log_follower().lock();
        // In a venue the next leader has a gateway of its own, so only a separate one waits out a
        // log that stands still.
        let is_separate = self.session.seat.is_none();
        let is_stalled = market.is_behind() || (is_separate && market.staleness().is_some());
        is_stalled && market.view().day().is_some_and(|day| day.session == ouch_session)
    }

    fn resume_cancels(&self, client: &mut SessionClient) -> Result<(), ClientError> {
        let mut state = self.session.lock_state();
        state.requests.sweeps.rewind();
        let keys = state.requests.unanswered();
        drop(state);
        keys.into_iter().try_for_each(|key| self.send_if_cancel(client, key))
    }

    /// Other requests wait for [`SessionHandler::resume`], and so does a cancel of an order that
    /// has no `UserRefNum` yet. A gateway that is behind also [sweeps](crate::order_entry::sweeps).
    fn send_if_cancel(
        &self,
        client: &mut SessionClient,
        key: RequestKey,
    ) -> Result<(), ClientError> {
        self.early_cancels(key).into_iter().try_for_each(|order| cancel(client, order))
    }

    fn needs_barrier(&self) -> bool {
        self.session.lock_state().requests.needs_barrier()
    }

    fn send(
        &self,
        client: &mut SessionClient,
        next: &mut u32,
        _wakeup: RequestKey,
    ) -> Result<(), ClientError> {
        self.send_next(client, next)
    }
}
