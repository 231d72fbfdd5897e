//! A broker's FIX session, which outlives its connections, and its OUCH link to the exchange.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;
use std::{fmt, io};

use ironfix_core::message::MsgType;
use ironfix_engine::{Connection, EngineError};
use rialto_broker::ledger::Answer;
use rialto_broker::session::SessionHandler;
use rialto_client::{ClientError, SessionClient};
use rialto_protocol::types::{Nanos, PortKind, PortSecret, Quantity, UserRefNum};
use rialto_protocol::wire::ouch::{Cancel, Enter, MassCancel, Options, REQUEST_BYTES_MAX, Replace};
use rialto_runtime::agent::real_time;
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};

use crate::counters::COUNTS;
use crate::encode;
use crate::execution_reports::Port;
use crate::journal::{Journal, lock};
use crate::log_follower::LogFollower;
use crate::market_data::Subscriptions;
use crate::report::{BusinessReject, Report};
use crate::session_state::{Entry, Request, RequestKey, SessionState};
use crate::settings::Settings;

/// The released name, which `RUST_LOG` filters match.
const LOG_TARGET: &str = "rialto_fix::member";

/// Limit on a session's pending requests. At the limit, its inbound messages are no longer
/// processed.
pub(crate) const PENDING_MAX: usize = 65_536;
/// How long a request may wait for an OUCH session before it is rejected.
const OUCH_WAIT_MAX: Duration = Duration::from_secs(10);

/// Polling interval of a session that is at [`PENDING_MAX`].
const BACKPRESSURE_POLL: Duration = Duration::from_millis(10);

/// How long a connection's first messages may wait for its logon to complete.
const LOGON_WAIT_MAX: Duration = Duration::from_millis(500);
/// How long to wait for the broker's reply to a Logout.
const LOGOUT_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) struct Session {
    /// Its index among all sessions.
    pub(crate) index: usize,
    pub(crate) settings: Settings,
    pub(crate) secret: PortSecret,
    state: Arc<Mutex<SessionState>>,
    pub(crate) journal: Arc<Journal>,
    /// Whether the journal existed at startup.
    had_journal: bool,
    requests: mpsc::Sender<RequestKey>,
    /// Whether the OUCH session is ready for requests.
    pub(crate) is_up: Arc<AtomicBool>,
    ouch_ready: Mutex<Option<oneshot::Sender<Answer>>>,
    has_reports: Notify,
    connection: watch::Sender<Option<Connection>>,
    /// Held for the active connection. A new connection waits until the previous one has ended.
    connection_lock: tokio::sync::Mutex<()>,
    log_follower: OnceLock<Arc<LogFollower>>,
    /// The last `ExecID` that the gateway generated itself.
    last_exec_id: AtomicU64,
    pub(crate) subscriptions: Subscriptions,
    /// Inbound messages rejected during the current connection.
    pub(crate) rejected_count: AtomicU64,
    /// Whether to send a Logout once the outbox is drained, so that the broker logs on again.
    is_logout_due: AtomicBool,
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session").field("comp_id", &self.settings.comp_id).finish_non_exhaustive()
    }
}

impl Session {
    /// Returns the session and the queue of its requests for the OUCH link.
    pub(crate) fn new(
        index: usize,
        settings: Settings,
        secret: PortSecret,
        state: Arc<Mutex<SessionState>>,
        (journal, had_journal): (Journal, bool),
    ) -> (Self, mpsc::Receiver<RequestKey>) {
        let (requests, queue) = mpsc::channel(PENDING_MAX);
        let session = Self {
            index,
            settings,
            secret,
            state,
            journal: Arc::new(journal),
            had_journal,
            requests,
            is_up: Arc::new(AtomicBool::new(false)),
            ouch_ready: Mutex::new(None),
            has_reports: Notify::new(),
            connection: watch::Sender::new(None),
            connection_lock: tokio::sync::Mutex::new(()),
            log_follower: OnceLock::new(),
            last_exec_id: AtomicU64::new(0),
            subscriptions: Subscriptions::default(),
            rejected_count: AtomicU64::new(0),
            is_logout_due: AtomicBool::new(false),
        };
        (session, queue)
    }

    pub(crate) fn set_log_follower(&self, log_follower: Arc<LogFollower>) {
        let _set_once = self.log_follower.set(log_follower);
    }

    pub(crate) fn log_follower(&self) -> &Arc<LogFollower> {
        self.log_follower.get().expect("the log follower is set before logons are accepted")
    }

    pub(crate) fn session_state(&self) -> MutexGuard<'_, SessionState> {
        lock(&self.state)
    }

    /// The last event reported to the broker; `None` for a new session.
    pub(crate) fn last_reported(&self) -> Option<u64> {
        self.had_journal
            .then(|| self.session_state().progress().reported_event)
            .filter(|event| *event > 0)
    }

    /// Sets where a new session's reports begin. Order entry begins after the event `last`, since
    /// the port's earlier orders did not come over FIX. A drop copy begins after `day`, the first
    /// event of the trading day.
    pub(crate) fn begin_at(&self, last: u64, day: u64, port: Option<&Port>) {
        if !self.had_journal {
            let is_drop_copy = port.is_some_and(|port| port.kind == Some(PortKind::DropCopy));
            self.session_state().skip_to(if is_drop_copy { day } else { last });
            self.checkpoint();
        }
    }

    /// Starts the trading day that begins with this event.
    pub(crate) fn begin_day(&self, event: u64) {
        self.session_state().begin_day(event);
        let is_oversized = self.journal.begin_day(event).unwrap_or_else(|error| {
            self.log_journal_error(&error);
            false
        });
        if is_oversized {
            self.is_logout_due.store(true, Ordering::Relaxed);
            self.has_reports.notify_one();
        }
    }

    /// Records an inbound message of this type.
    pub(crate) fn on_inbound(&self, kind: &MsgType) {
        COUNTS.receive(kind.as_str());
        if let Err(error) = self.journal.on_inbound(kind) {
            self.log_journal_error(&error);
        }
    }

    /// Backpressure: waits until the session is below [`PENDING_MAX`].
    pub(crate) async fn await_capacity(&self) {
        while self.session_state().backlog().0 >= PENDING_MAX {
            sleep(BACKPRESSURE_POLL).await;
        }
    }

    /// The session's gauges: logged on, OUCH session up, pending requests, queued reports.
    pub(crate) fn gauges(&self) -> [u64; 4] {
        let (requests, reports) = self.session_state().backlog();
        let is_logged_on = self.connection.borrow().is_some();
        let is_up = self.is_up.load(Ordering::Relaxed);
        [is_logged_on.into(), is_up.into(), requests as u64, reports as u64]
    }

    /// Queues a report for the broker.
    pub(crate) fn enqueue(&self, entry: Entry) {
        self.session_state().enqueue(entry);
        self.has_reports.notify_one();
    }

    pub(crate) fn remove_request(&self, key: RequestKey) {
        self.session_state().remove_request(key);
    }

    /// The event log has the answer to the Account Query that starts an OUCH session.
    pub(crate) fn on_ouch_ready(&self, answer: Answer) {
        if let Some(ouch_ready) = lock(&self.ouch_ready).take() {
            // Fails if the OUCH session was lost meanwhile.
            let _session_lost = ouch_ready.send(answer);
        }
    }

    pub(crate) fn awaits_exchange(&self) -> bool {
        lock(&self.ouch_ready).is_some() || self.session_state().awaits_exchange()
    }

    /// A unique `ExecID` for a report without a log event: the time, forced to rise strictly.
    pub(crate) fn next_exec_id(&self, time: Nanos) -> u64 {
        let next = |last: u64| Some(time.0.max(last + 1));
        let last = self.last_exec_id.fetch_update(Ordering::Relaxed, Ordering::Relaxed, next);
        time.0.max(last.unwrap_or(0) + 1)
    }

    /// Forwards a pending request to the exchange.
    pub(crate) fn send(&self, key: RequestKey) {
        // If the queue is full, the next OUCH session sends the request, unless it is rejected
        // first.
        if self.requests.try_send(key).is_err() {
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

    /// The current connection, once its logon is complete; `None` if it has ended.
    pub(crate) async fn connection(&self) -> Option<Connection> {
        let mut connections = self.connection.subscribe();
        let found = timeout(LOGON_WAIT_MAX, connections.wait_for(Option::is_some)).await;
        found.ok()?.ok()?.clone()
    }

    /// Sends the queued reports until the connection ends.
    pub(crate) async fn serve(&self, connection: Connection) {
        let _active = self.connection_lock.lock().await;
        self.session_state().rewind();
        self.is_logout_due.store(false, Ordering::Relaxed);
        self.connection.send_replace(Some(connection.clone()));
        tokio::select! {
            () = self.send_reports(&connection) => {}
            () = connection.wait_closed() => {}
        }
        self.connection.send_replace(None);
        self.subscriptions.end_all();
        let reason = connection.close_reason().map(|reason| format!("{reason:?}"));
        tracing::info!(
            target: LOG_TARGET,
            "{}: session ended: {}; {} messages were rejected",
            self.settings.comp_id,
            reason.unwrap_or_default(),
            self.rejected_count.swap(0, Ordering::Relaxed)
        );
        self.checkpoint();
    }

    fn checkpoint(&self) {
        if let Err(error) = self.journal.checkpoint() {
            self.log_journal_error(&error);
        }
    }

    fn log_journal_error(&self, error: &io::Error) {
        tracing::error!(
            target: LOG_TARGET,
            "{}: cannot write the journal: {error}",
            self.settings.comp_id
        );
    }

    /// Logs the broker out at shutdown.
    pub(crate) async fn log_out(&self) {
        let connection = self.connection.borrow().clone();
        if let Some(connection) = connection {
            // Fails only if the connection is already closed.
            let _ended = connection.logout_with_text("the gateway is shutting down").await;
            let _waited = timeout(LOGOUT_TIMEOUT, connection.wait_closed()).await;
        }
    }

    async fn send_reports(&self, connection: &Connection) {
        loop {
            let message = {
                let mut state = self.session_state();
                state.next_report().map(|report| {
                    let mut message = connection.acquire(report.kind());
                    encode::write(report, self.settings.version, &mut message);
                    message
                })
            };
            let Some(message) = message else {
                if self.is_logout_due.swap(false, Ordering::Relaxed) {
                    let text = "new trading day; log on again to continue";
                    // This loop is canceled when the connection closes.
                    let _ended = connection.logout_with_text(text).await;
                }
                self.has_reports.notified().await;
                continue;
            };
            match connection.send(message).await {
                Ok(()) => {}
                Err(EngineError::Closed) => return,
                Err(error) => {
                    tracing::error!(
                        target: LOG_TARGET,
                        "{}: outbound message dropped: {error}",
                        self.settings.comp_id
                    );
                    self.session_state().drop_last();
                }
            }
        }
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
        *lock(&self.0.ouch_ready) = Some(sender);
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

/// The wall-clock time.
pub(crate) fn now() -> Nanos {
    real_time()
}
