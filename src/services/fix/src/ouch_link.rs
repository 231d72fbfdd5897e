//! A FIX session's requests on their way to the exchange, over its OUCH session.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rialto_broker::ledger::Answer;
use rialto_broker::session::SessionHandler;
use rialto_client::{ClientError, SessionClient};
use rialto_protocol::types::{Nanos, Quantity, SessionId, UserRefNum};
use rialto_protocol::wire::ouch::{Cancel, Enter, MassCancel, Options, REQUEST_BYTES_MAX, Replace};
use rialto_runtime::agent::steady_time;
use rialto_runtime::deadlines::READER_LAG;
use rialto_runtime::sync::lock;
use tokio::sync::{mpsc, oneshot};

use crate::counters::COUNTS;
use crate::log_follower::{BEHIND, READING, State};
use crate::orders::{Rejection, reject};
use crate::report::Report;
use crate::requests::{PendingRequest, Request, RequestKey, Requests, Target};
use crate::session::{Session, now};
use crate::session_state::Entry;

/// Limit on a session's pending requests. At the limit, its inbound messages are no longer
/// processed.
pub(crate) const PENDING_MAX: usize = 65_536;
/// Requests of a session that may be on their way through the exchange. A larger basket would come
/// back at once, and put the gateway behind for everybody.
const WINDOW: usize = 256;
/// How long a request may wait for an OUCH session before it is rejected.
const OUCH_WAIT_MAX: Duration = Duration::from_secs(10);
/// How long the log may still count as stalled after it has begun to move again.
const STALL_ECHO: Duration = Duration::from_secs(2);
const UNREACHABLE: &str = "the exchange is unreachable; the request was not forwarded";
const NOT_FORWARDED: &str =
    "the gateway is behind the exchange's events; the request was not forwarded";
const LATE: Rejection = Rejection::new(
    reject::EXCHANGE,
    "the request has waited in the gateway for more than 1 s, and was not forwarded",
);

/// The state that a session keeps for its requests.
#[derive(Debug)]
pub(crate) struct LinkState {
    requests: mpsc::Sender<RequestKey>,
    ouch_ready: Mutex<Option<oneshot::Sender<Answer>>>,
    /// The last `ExecID` that the gateway generated itself.
    last_exec_id: AtomicU64,
    /// The node's limit for one OUCH session.
    messages_per_second_max: u32,
}

impl LinkState {
    /// Returns the state and the queue of requests for the OUCH link.
    pub(crate) fn new(messages_per_second_max: u32) -> (Self, mpsc::Receiver<RequestKey>) {
        let (requests, queue) = mpsc::channel(PENDING_MAX);
        (
            Self {
                requests,
                ouch_ready: Mutex::new(None),
                last_exec_id: AtomicU64::new(0),
                messages_per_second_max,
            },
            queue,
        )
    }
}

impl Session {
    /// Whether the session's connection may be read. The window holds only while answers come in
    /// time, so that no cancel waits for them.
    pub(crate) fn has_capacity(&self) -> bool {
        let (pending, answered) = self.session_state().backlog();
        pending < PENDING_MAX
            && (pending < answered + WINDOW
                || !self.is_up.load(Ordering::Relaxed)
                || self.log_follower().freshness.stale().is_some())
    }

    /// Queues the answer to a request.
    pub(crate) fn answer(&self, key: RequestKey, report: Report) {
        self.session_state().requests.note_answer(&report);
        self.enqueue(Entry { report, answers: Some(key) });
    }

    /// The event log has the answer to the Account Query that starts an OUCH session.
    pub(crate) fn on_ouch_ready(&self, answer: Answer) {
        if let Some(ouch_ready) = lock(&self.link.ouch_ready).take() {
            // Fails if the OUCH session was lost meanwhile.
            let _session_lost = ouch_ready.send(answer);
        }
    }

    pub(crate) fn awaits_exchange(&self) -> bool {
        lock(&self.link.ouch_ready).is_some() || self.session_state().requests.awaits_exchange()
    }

    /// A unique `ExecID` for a report without a log event: the time, forced to rise strictly.
    pub(crate) fn next_exec_id(&self, time: Nanos) -> u64 {
        let next = |last: u64| Some(time.0.max(last + 1));
        let last = self.link.last_exec_id.fetch_update(Ordering::Relaxed, Ordering::Relaxed, next);
        time.0.max(last.unwrap_or(0) + 1)
    }

    /// Whether the OUCH session is down or has just begun. The log stands still during a failover,
    /// but orders may wait then: a session begins only when the log shows its first answer.
    pub(crate) fn is_failing_over(&self) -> bool {
        let synced = self.session_state().requests.synced;
        !self.is_up.load(Ordering::Relaxed) || synced.is_some_and(|at| at.elapsed() < STALL_ECHO)
    }

    /// Has the OUCH link send the next unsent request.
    pub(crate) fn wake_link(&self, key: RequestKey) {
        // A full queue has a job for every pending request already.
        let _full = self.link.requests.try_send(key);
    }

    /// Until the OUCH session has begun, sends the cancels whose orders have been read since they
    /// arrived, and continues the mass cancels.
    pub(crate) fn retry_cancels(&self) {
        let requests = &self.session_state().requests;
        if !self.is_up.load(Ordering::Relaxed) && self.link.requests.capacity() == PENDING_MAX {
            let is_due = |key: &_| match requests.get(*key) {
                Some(PendingRequest { request: Request::Cancel, target: None, .. }) => {
                    !requests.has_synced()
                }
                Some(PendingRequest { request: Request::MassCancel { .. }, .. }) => true,
                _ => false,
            };
            requests.unanswered().into_iter().filter(is_due).for_each(|key| self.wake_link(key));
        }
    }

    /// Why the view may not show the present, and which requests are taken meanwhile. A reduction
    /// needs a `UserRefNum`, and so an OUCH session that has begun.
    pub(crate) fn stale(&self, state: &State) -> Option<&'static str> {
        let is_up = self.is_up.load(Ordering::Relaxed);
        state.stale().map(|why| if why == BEHIND && !is_up { READING } else { why })
    }

    /// Rejects the requests that have waited too long for an OUCH session, and the queries that the
    /// view cannot answer in time.
    pub(crate) fn reject_stale(&self) {
        let is_up = self.is_up.load(Ordering::Relaxed);
        let may_be_stale = |all: &Requests| all.has_queries() || !is_up && all.awaits_exchange();
        if !may_be_stale(&self.session_state().requests) {
            return;
        }
        let state = &mut *self.log_follower().read();
        if let Some(why) = self.stale(state) {
            state.reports.refuse_queries(self, Duration::ZERO, why);
        }
        if !is_up {
            let waited = self.session_state().requests.close_stale(OUCH_WAIT_MAX);
            let why = if state.is_behind() { NOT_FORWARDED } else { UNREACHABLE };
            let rejection = Rejection::new(reject::EXCHANGE, why);
            state.reports.refuse_all(self, waited, now(), &rejection);
            state.reports.answer_queries();
            let text = "the exchange is unreachable, and earlier requests are still unanswered";
            state.reports.refuse_queries(self, OUCH_WAIT_MAX, text);
        }
    }
}

/// Sends a FIX session's requests over its OUCH session.
#[derive(Debug)]
pub(crate) struct OuchLink(pub(crate) Arc<Session>);

impl OuchLink {
    /// Sends the oldest unsent request, if there is one.
    fn send_next(&self, client: &mut SessionClient, next: &mut u32) -> Result<(), ClientError> {
        if self.0.is_deposed() {
            return Ok(());
        }
        let mut state = self.0.session_state();
        let Some(key) = state.requests.next_unsent() else { return Ok(()) };
        let needs_view = state.requests.get(key).is_some_and(|pending| {
            pending.is_in_doubt
                || pending.age.has_met_stop
                || self.is_late(pending)
                || matches!(pending.request, Request::Cancel | Request::Replace(..))
        });
        let pending = if needs_view {
            // The market state is locked before a session's.
            drop(state);
            self.prepare(&mut self.0.log_follower().read(), key, next)
        } else {
            let pending = state.requests.mark_sent(key, next, None).cloned();
            drop(state);
            pending
        };
        pending.map_or(Ok(()), |pending| transmit(client, &pending))
    }

    /// Whether a request adds risk, and has waited too long in a gateway that is behind. A basket
    /// may wait for its own earlier orders, and the wait for an OUCH session has its own limit.
    fn is_late(&self, pending: &PendingRequest) -> bool {
        pending.request.adds_risk()
            && pending.received.elapsed() > READER_LAG.duration()
            && self.0.log_follower().freshness.is_behind()
    }

    /// Marks a request as sent, for the order that it means by now; or answers it if the view has
    /// decided it meanwhile.
    fn prepare(&self, view: &mut State, key: RequestKey, next: &mut u32) -> Option<PendingRequest> {
        if view.view().is_starting() {
            // The night's OUCH session has ended, and the next one sends the request.
            return None;
        }
        let (session, reports) = (&*self.0, &mut view.reports);
        let mut state = session.session_state();
        let requests = &mut state.requests;
        if let Some(outcome) = requests.close_by_outcome(key) {
            drop(state);
            session.answer(key, Report::MassCancel(Box::new(outcome)));
            reports.answer_queries();
            return None;
        }
        let pending = requests.get(key)?;
        let may_be_known = pending.is_in_doubt && pending.request.makes_order();
        let rejection = if may_be_known && reports.order(session, pending.id).is_some() {
            // The previous process delivered it, and it has its report.
            None
        } else if may_be_known
            && let Err(rejection) = requests.refusals.check_resend(pending.id, pending.is_doubted)
        {
            Some(rejection)
        } else if pending.request.makes_order()
            && let Err(rejection) = reports.check_stop(session, pending.age)
        {
            Some(rejection)
        } else if self.is_late(pending) {
            Some(LATE)
        } else {
            match reports.target(session, requests, key) {
                Ok(target) => return requests.mark_sent(key, next, target).cloned(),
                Err(rejection) => Some(rejection),
            }
        };
        let closed = requests.close(key)?;
        if let Some(rejection) = rejection {
            drop(state);
            reports.refuse_all(session, [closed], now(), &rejection);
        } else {
            requests.remove(key);
            drop(state);
        }
        reports.answer_queries();
        None
    }
}

fn transmit(client: &mut SessionClient, pending: &PendingRequest) -> Result<(), ClientError> {
    let user_ref_num = pending.number.unwrap_or_default().into();
    match (&pending.request, pending.target) {
        (Request::Enter(order, options, terms), _) => {
            client.enter_with(&Enter { user_ref_num, ..*order }, options, terms.conditions)
        }
        (Request::Replace(by, options, terms, _), Some(Target { number, .. })) => client
            .replace_with(
                &Replace { user_ref_num, orig_user_ref_num: number.into(), ..*by },
                options,
                terms.conditions,
            ),
        (Request::Cancel, Some(order)) => cancel(client, order),
        (Request::MassCancel { message, options, .. }, _) => {
            let mut bytes = [0; REQUEST_BYTES_MAX];
            let size = MassCancel { user_ref_num, ..*message }.emit(options, &mut bytes);
            client.send(&bytes[..size])
        }
        (Request::Replace(..) | Request::Cancel, None)
        | (Request::Query(_) | Request::Local, _) => Ok(()),
    }
}

fn cancel(client: &mut SessionClient, order: Target) -> Result<(), ClientError> {
    let options = Options { user_ref_idx: order.channel, ..Options::default() };
    client.cancel(&Cancel::new(UserRefNum(order.number), Quantity::ZERO), &options)
}

impl SessionHandler for OuchLink {
    type Job = RequestKey;

    fn begin(&self) -> oneshot::Receiver<Answer> {
        COUNTS.exchange_sessions.add(1);
        let (sender, receiver) = oneshot::channel();
        *lock(&self.0.link.ouch_ready) = Some(sender);
        receiver
    }

    fn heard(&self) {
        self.0.log_follower().follow();
    }

    /// Sends the unanswered requests. The log shows that no earlier session delivered them.
    fn resume(&self, client: &mut SessionClient, next: &mut u32) -> Result<(), ClientError> {
        let unsent = self.0.session_state().requests.begin_ouch_session(*next);
        (0..unsent).try_for_each(|_| self.send_next(client, next))
    }

    fn open_day(&self) -> Option<SessionId> {
        let state = self.0.log_follower().read();
        state.view().day().filter(|day| !day.is_over).map(|day| day.session)
    }

    fn has_parked_orders(&self) -> bool {
        let state = self.0.log_follower().read();
        state.is_day_over() && state.reports.has_open_order(&self.0, |_| true)
    }

    fn is_stalled_in(&self, session: SessionId) -> bool {
        let state = self.0.log_follower().read();
        // In a venue the next leader has a gateway of its own.
        (state.is_behind() || self.0.seat.is_none() && state.stale().is_some())
            && state.view().day().is_some_and(|day| day.session == session)
    }

    fn resume_cancels(&self, client: &mut SessionClient) -> Result<(), ClientError> {
        self.0.session_state().requests.sweeps.rewind();
        let keys = self.0.session_state().requests.unanswered();
        keys.into_iter().try_for_each(|key| self.send_if_cancel(client, key))
    }

    /// Other requests wait for [`SessionHandler::resume`], and so does a cancel of an order that
    /// has no `UserRefNum` yet. A gateway that is behind also [sweeps](crate::sweeps).
    fn send_if_cancel(
        &self,
        client: &mut SessionClient,
        key: RequestKey,
    ) -> Result<(), ClientError> {
        let orders = {
            let view = self.0.log_follower().read();
            let requests = &mut self.0.session_state().requests;
            let request = requests.get(key).map(|pending| &pending.request);
            match (request, view.reports.target(&self.0, requests, key)) {
                (Some(Request::Cancel), Ok(Some(order))) => requests.mark_sent_early(key, order),
                (Some(Request::MassCancel { .. }), _)
                    if view.is_behind()
                        && let Some(port) = view.reports.port(&self.0) =>
                {
                    requests.begin_sweep(key, self.0.link.messages_per_second_max);
                    requests.sweeps.advance(key, &view.reports.ledger, port.id, steady_time())
                }
                _ => Vec::new(),
            }
        };
        orders.into_iter().try_for_each(|order| cancel(client, order))
    }

    fn needs_barrier(&self) -> bool {
        self.0.session_state().requests.needs_barrier()
    }

    fn send(
        &self,
        client: &mut SessionClient,
        next: &mut u32,
        _wake: RequestKey,
    ) -> Result<(), ClientError> {
        self.send_next(client, next)
    }
}
