//! A FIX session's requests on their way to the exchange, over its OUCH session.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rialto_broker::ledger::Answer;
use rialto_broker::session::SessionHandler;
use rialto_client::{ClientError, SessionClient};
use rialto_protocol::types::{Nanos, Quantity, UserRefNum};
use rialto_protocol::wire::ouch::{Cancel, Enter, MassCancel, Options, REQUEST_BYTES_MAX, Replace};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;

use crate::counters::COUNTS;
use crate::journal::lock;
use crate::report::{BusinessReject, Report};
use crate::session::Session;
use crate::session_state::{Entry, Request, RequestKey};

/// The released name, which `RUST_LOG` filters match.
const LOG_TARGET: &str = "rialto_fix::member";

/// Limit on a session's pending requests. At the limit, its inbound messages are no longer
/// processed.
pub(crate) const PENDING_MAX: usize = 65_536;
/// How long a request may wait for an OUCH session before it is rejected.
const OUCH_WAIT_MAX: Duration = Duration::from_secs(10);

/// Polling interval of a session that is at [`PENDING_MAX`].
const BACKPRESSURE_POLL: Duration = Duration::from_millis(10);

/// What a session keeps for its requests.
#[derive(Debug)]
pub(crate) struct LinkState {
    requests: mpsc::Sender<RequestKey>,
    ouch_ready: Mutex<Option<oneshot::Sender<Answer>>>,
    /// The last `ExecID` that the gateway generated itself.
    last_exec_id: AtomicU64,
}

impl LinkState {
    /// Returns the state and the queue of requests for the OUCH link.
    pub(crate) fn new() -> (Self, mpsc::Receiver<RequestKey>) {
        let (requests, queue) = mpsc::channel(PENDING_MAX);
        (Self { requests, ouch_ready: Mutex::new(None), last_exec_id: AtomicU64::new(0) }, queue)
    }
}

impl Session {
    /// Backpressure: waits until the session is below [`PENDING_MAX`].
    pub(crate) async fn await_capacity(&self) {
        while self.session_state().backlog().0 >= PENDING_MAX {
            sleep(BACKPRESSURE_POLL).await;
        }
    }

    pub(crate) fn remove_request(&self, key: RequestKey) {
        self.session_state().remove_request(key);
    }

    /// The event log has the answer to the Account Query that starts an OUCH session.
    pub(crate) fn on_ouch_ready(&self, answer: Answer) {
        if let Some(ouch_ready) = lock(&self.link.ouch_ready).take() {
            // Fails if the OUCH session was lost meanwhile.
            let _session_lost = ouch_ready.send(answer);
        }
    }

    pub(crate) fn awaits_exchange(&self) -> bool {
        lock(&self.link.ouch_ready).is_some() || self.session_state().awaits_exchange()
    }

    /// A unique `ExecID` for a report without a log event: the time, forced to rise strictly.
    pub(crate) fn next_exec_id(&self, time: Nanos) -> u64 {
        let next = |last: u64| Some(time.0.max(last + 1));
        let last = self.link.last_exec_id.fetch_update(Ordering::Relaxed, Ordering::Relaxed, next);
        time.0.max(last.unwrap_or(0) + 1)
    }

    /// Forwards a pending request to the exchange.
    pub(crate) fn send(&self, key: RequestKey) {
        // If the queue is full, the next OUCH session sends the request, unless it is rejected
        // first.
        if self.link.requests.try_send(key).is_err() {
            tracing::warn!(
                target: LOG_TARGET,
                "{}: the queue of requests to the exchange is full",
                self.settings.comp_id
            );
        }
    }

    /// Rejects the requests that have waited too long for an OUCH session.
    pub(crate) fn reject_stale(&self) {
        if self.is_up.load(Ordering::Relaxed) {
            return;
        }
        let stale = self.session_state().take_stale(OUCH_WAIT_MAX);
        if !stale.is_empty() {
            self.log_follower().read().reports.reject_unsent(self, stale);
        }
    }

    /// Queues a `BusinessMessageReject`.
    pub(crate) fn reject_business(&self, reject: BusinessReject) {
        self.rejected_count.fetch_add(1, Ordering::Relaxed);
        self.enqueue(Entry { report: Report::BusinessReject(Box::new(reject)), answers: None });
    }
}

/// Sends a FIX session's requests over its OUCH session.
#[derive(Debug)]
pub(crate) struct OuchLink(pub(crate) Arc<Session>);

impl OuchLink {
    fn send_one(
        &self,
        client: &mut SessionClient,
        next: &mut u32,
        key: RequestKey,
    ) -> Result<(), ClientError> {
        let mut state = self.0.session_state();
        let Some(pending) = state.mark_sent(key, *next) else { return Ok(()) };
        let number = *next;
        match &pending.request {
            Request::Enter(order, options) => {
                *next += 1;
                client.enter(&Enter { user_ref_num: number.into(), ..*order }, options)
            }
            Request::Replace { by, options, .. } => {
                *next += 1;
                client.replace(&Replace { user_ref_num: number.into(), ..*by }, options)
            }
            Request::MassCancel { message, options, .. } => {
                *next += 1;
                let mut bytes = [0; REQUEST_BYTES_MAX];
                let message = MassCancel { user_ref_num: number.into(), ..*message };
                let size = message.emit(options, &mut bytes);
                client.send(&bytes[..size])
            }
            Request::Cancel { user_ref_num, .. } => client.cancel(
                &Cancel::new(UserRefNum(*user_ref_num), Quantity::ZERO),
                &Options::default(),
            ),
            Request::Local => Ok(()),
        }
    }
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

    /// Resends the unanswered requests. The exchange detects duplicates by their client order ids.
    fn resume(&self, client: &mut SessionClient, next: &mut u32) -> Result<(), ClientError> {
        let unanswered = self.0.session_state().take_unanswered();
        for key in unanswered {
            self.send_one(client, next, key)?;
        }
        Ok(())
    }

    fn send(
        &self,
        client: &mut SessionClient,
        next: &mut u32,
        key: RequestKey,
    ) -> Result<(), ClientError> {
        self.send_one(client, next, key)
    }
}
