//! A broker's FIX session, which outlives its connections.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;
use std::{fmt, io};

use ironfix_core::message::MsgType;
use ironfix_engine::{Connection, EngineError};
use rialto_protocol::types::{Nanos, PortKind, PortSecret};
use rialto_runtime::agent::real_time;
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::timeout;

use crate::counters::COUNTS;
use crate::encode;
use crate::execution_reports::Port;
use crate::journal::{Journal, lock};
use crate::log_follower::LogFollower;
use crate::market_data::Subscriptions;
use crate::ouch_link::LinkState;
use crate::session_state::{Entry, RequestKey, SessionState};
use crate::settings::Settings;

/// The released name, which `RUST_LOG` filters match.
const LOG_TARGET: &str = "rialto_fix::member";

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
    pub(crate) link: LinkState,
    /// Whether the OUCH session is ready for requests.
    pub(crate) is_up: Arc<AtomicBool>,
    has_reports: Notify,
    connection: watch::Sender<Option<Connection>>,
    /// Held for the active connection. A new connection waits until the previous one has ended.
    connection_lock: tokio::sync::Mutex<()>,
    log_follower: OnceLock<Arc<LogFollower>>,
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
        let (link, queue) = LinkState::new();
        let session = Self {
            index,
            settings,
            secret,
            state,
            journal: Arc::new(journal),
            had_journal,
            link,
            is_up: Arc::new(AtomicBool::new(false)),
            has_reports: Notify::new(),
            connection: watch::Sender::new(None),
            connection_lock: tokio::sync::Mutex::new(()),
            log_follower: OnceLock::new(),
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

/// The wall-clock time.
pub(crate) fn now() -> Nanos {
    real_time()
}
