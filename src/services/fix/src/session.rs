//! A broker's session: what outlives its connections, and the line to the exchange.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;
use std::{fmt, io};

use ironfix_core::message::MsgType;
use ironfix_engine::{Connection, EngineError};
use rialto_broker::ledger::Answer;
use rialto_broker::session::Trade;
use rialto_client::{ClientError, SessionClient};
use rialto_protocol::types::{Nanos, PortKind, PortSecret, Quantity, UserRefNum};
use rialto_protocol::wire::ouch::{Cancel, Enter, MassCancel, Options, REQUEST_BYTES_MAX, Replace};
use rialto_runtime::agent::real_time;
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};

use crate::encode;
use crate::counters::COUNTS;
use crate::session_state::{Dealings, Entry, Key, Request};
use crate::log_follower::Floor;
use crate::journal::{Journal, lock};
use crate::market_data::Subscriptions;
use crate::report::{BusinessReject, Told};
use crate::execution_reports::Port;
use crate::settings::Settings;

/// The released name, which `RUST_LOG` filters match.
const LOG_TARGET: &str = "rialto_fix::member";

/// Requests of a broker without a report that is filed.
pub(crate) const WAITING_MAX: usize = 65_536;
/// How long a request may wait for a session with the exchange before it is refused.
const HOLD_MAX: Duration = Duration::from_secs(10);

/// Interval at which a broker with too many open requests is looked at.
const ROOM_LOOK: Duration = Duration::from_millis(10);

/// How long the first messages of a connection may wait for its logon to be over.
const LOGON_MAX: Duration = Duration::from_millis(500);
/// How long a broker may take to answer a logout.
const LOGOUT_MAX: Duration = Duration::from_secs(1);

pub(crate) struct Member {
    /// Its place among all members.
    pub(crate) place: usize,
    pub(crate) settings: Settings,
    pub(crate) secret: PortSecret,
    dealings: Arc<Mutex<Dealings>>,
    pub(crate) journal: Arc<Journal>,
    /// Whether the journal was there when the program started.
    is_known: bool,
    jobs: mpsc::Sender<Key>,
    /// Whether the exchange takes requests now.
    pub(crate) is_up: Arc<AtomicBool>,
    begun: Mutex<Option<oneshot::Sender<Answer>>>,
    news: Notify,
    connection: watch::Sender<Option<Connection>>,
    /// Taken by the connection that is served. Another one waits until it has ended.
    turn: tokio::sync::Mutex<()>,
    floor: OnceLock<Arc<Floor>>,
    /// The last time that numbered a report of the gateway itself.
    last_unique: AtomicU64,
    pub(crate) subscriptions: Subscriptions,
    /// Messages that were refused since the session began.
    pub(crate) refused: AtomicU64,
    /// Whether the broker is to log on again, once he has been told everything.
    is_leaving: AtomicBool,
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Member").field("comp_id", &self.settings.comp_id).finish_non_exhaustive()
    }
}

impl Member {
    /// The member, and the end of its line to the exchange.
    pub(crate) fn new(
        place: usize,
        settings: Settings,
        secret: PortSecret,
        dealings: Arc<Mutex<Dealings>>,
        (journal, is_known): (Journal, bool),
    ) -> (Self, mpsc::Receiver<Key>) {
        let (jobs, due) = mpsc::channel(WAITING_MAX);
        let member = Self {
            place,
            settings,
            secret,
            dealings,
            journal: Arc::new(journal),
            is_known,
            jobs,
            is_up: Arc::new(AtomicBool::new(false)),
            begun: Mutex::new(None),
            news: Notify::new(),
            connection: watch::Sender::new(None),
            turn: tokio::sync::Mutex::new(()),
            floor: OnceLock::new(),
            last_unique: AtomicU64::new(0),
            subscriptions: Subscriptions::default(),
            refused: AtomicU64::new(0),
            is_leaving: AtomicBool::new(false),
        };
        (member, due)
    }

    pub(crate) fn enter_floor(&self, floor: Arc<Floor>) {
        let _set_once = self.floor.set(floor);
    }

    pub(crate) fn floor(&self) -> &Arc<Floor> {
        self.floor.get().expect("members enter the floor before anybody logs on")
    }

    pub(crate) fn dealings(&self) -> MutexGuard<'_, Dealings> {
        lock(&self.dealings)
    }

    /// The last event that the broker was told of when the program started; `None` if his session
    /// is new.
    pub(crate) fn told(&self) -> Option<u64> {
        self.is_known.then(|| self.dealings().progress().told).filter(|told| *told > 0)
    }

    /// A session that is new begins after the event `last`: what its port did before was not done
    /// over FIX. A drop copy begins with the day, which event `day` began.
    pub(crate) fn begin_at(&self, last: u64, day: u64, port: Option<&Port>) {
        if !self.is_known {
            let is_copy = port.is_some_and(|port| port.kind == Some(PortKind::DropCopy));
            self.dealings().skip(if is_copy { day } else { last });
            self.note();
        }
    }

    /// This event has begun a trading day.
    pub(crate) fn begin_day(&self, event: u64) {
        self.dealings().begin_day(event);
        let is_long = self.journal.begin_day(event).unwrap_or_else(|error| {
            self.log(&error);
            false
        });
        if is_long {
            self.is_leaving.store(true, Ordering::Relaxed);
            self.news.notify_one();
        }
    }

    /// The broker has sent a message of this type.
    pub(crate) fn hear(&self, kind: &MsgType) {
        COUNTS.receive(kind.as_str());
        if let Err(error) = self.journal.hear(kind) {
            self.log(&error);
        }
    }

    /// Waits until the broker has read enough of his reports to ask for more.
    pub(crate) async fn room(&self) {
        while self.dealings().open().0 >= WAITING_MAX {
            sleep(ROOM_LOOK).await;
        }
    }

    /// Values of the moment for the counters: whether the broker is logged on, whether the exchange
    /// takes his orders, his open requests, and the reports that wait for him.
    pub(crate) fn now(&self) -> [u64; 4] {
        let (requests, reports) = self.dealings().open();
        let is_here = self.connection.borrow().is_some();
        let is_up = self.is_up.load(Ordering::Relaxed);
        [is_here.into(), is_up.into(), requests as u64, reports as u64]
    }

    /// Has the broker told something.
    pub(crate) fn tell(&self, entry: Entry) {
        self.dealings().tell(entry);
        self.news.notify_one();
    }

    pub(crate) fn forget(&self, key: Key) {
        self.dealings().forget(key);
    }

    /// The exchange has answered the question with which a session begins.
    pub(crate) fn begun(&self, answer: Answer) {
        if let Some(begun) = lock(&self.begun).take() {
            // This fails if the session has broken off meanwhile.
            let _broken_off = begun.send(answer);
        }
    }

    pub(crate) fn is_waiting(&self) -> bool {
        lock(&self.begun).is_some() || self.dealings().is_waiting()
    }

    /// A number for a report of the gateway itself: the time, but never twice the same.
    pub(crate) fn unique(&self, time: Nanos) -> u64 {
        let next = |last: u64| Some(time.0.max(last + 1));
        let last = self.last_unique.fetch_update(Ordering::Relaxed, Ordering::Relaxed, next);
        time.0.max(last.unwrap_or(0) + 1)
    }

    /// Sends a request that was noted.
    pub(crate) fn send(&self, key: Key) {
        // Without room the request goes out with the next session, or is refused before.
        if self.jobs.try_send(key).is_err() {
            tracing::warn!(target: LOG_TARGET, "{}: too many requests wait for the exchange", self.settings.comp_id);
        }
    }

    /// Refuses what has waited too long for a session with the exchange.
    pub(crate) fn refuse_stale(&self) {
        if self.is_up.load(Ordering::Relaxed) {
            return;
        }
        let stale = self.dealings().stale(HOLD_MAX);
        if !stale.is_empty() {
            self.floor().read().scribe.refuse_unsent(self, stale);
        }
    }

    /// Refuses a message that the exchange has no use for.
    pub(crate) fn reject(&self, reject: BusinessReject) {
        self.refused.fetch_add(1, Ordering::Relaxed);
        self.tell(Entry { told: Told::BusinessReject(Box::new(reject)), answers: None });
    }

    /// The connection of now. Waits for it while the logon is not over; `None` if it has ended.
    pub(crate) async fn connection(&self) -> Option<Connection> {
        let mut connections = self.connection.subscribe();
        let found = timeout(LOGON_MAX, connections.wait_for(Option::is_some)).await;
        found.ok()?.ok()?.clone()
    }

    /// Tells the broker all that he is to be told, until his connection ends.
    pub(crate) async fn serve(&self, connection: Connection) {
        let _turn = self.turn.lock().await;
        self.dealings().begin_again();
        self.is_leaving.store(false, Ordering::Relaxed);
        self.connection.send_replace(Some(connection.clone()));
        tokio::select! {
            () = self.talk(&connection) => {}
            () = connection.wait_closed() => {}
        }
        self.connection.send_replace(None);
        self.subscriptions.end_all();
        let reason = connection.close_reason().map(|reason| format!("{reason:?}"));
        tracing::info!(
            target: LOG_TARGET, "{}: session ended: {}; {} messages were refused",
            self.settings.comp_id,
            reason.unwrap_or_default(),
            self.refused.swap(0, Ordering::Relaxed)
        );
        self.note();
    }

    fn note(&self) {
        if let Err(error) = self.journal.note() {
            self.log(&error);
        }
    }

    fn log(&self, error: &io::Error) {
        tracing::error!(target: LOG_TARGET, "{}: the journal cannot be written: {error}", self.settings.comp_id);
    }

    /// Logs the broker out, because the program ends.
    pub(crate) async fn log_out(&self) {
        let connection = self.connection.borrow().clone();
        if let Some(connection) = connection {
            // If this fails, the connection has ended, which is what the logout is for.
            let _ended = connection.logout_with_text("the gateway ends").await;
            let _waited = timeout(LOGOUT_MAX, connection.wait_closed()).await;
        }
    }

    async fn talk(&self, connection: &Connection) {
        loop {
            let message = {
                let mut dealings = self.dealings();
                dealings.next().map(|told| {
                    let mut message = connection.acquire(told.kind());
                    encode::write(told, self.settings.version, &mut message);
                    message
                })
            };
            let Some(message) = message else {
                if self.is_leaving.swap(false, Ordering::Relaxed) {
                    let text = "a trading day begins; log on again to continue";
                    // Both end with the connection.
                    let _ended = connection.logout_with_text(text).await;
                }
                self.news.notified().await;
                continue;
            };
            match connection.send(message).await {
                Ok(()) => {}
                Err(EngineError::Closed) => return,
                Err(error) => {
                    tracing::error!(target: LOG_TARGET, "{}: a message is lost: {error}", self.settings.comp_id);
                    self.dealings().drop_last();
                }
            }
        }
    }
}

/// The member's line to the exchange.
#[derive(Debug)]
pub(crate) struct Line(pub(crate) Arc<Member>);

impl Line {
    fn send_one(
        &self,
        session: &mut SessionClient,
        next: &mut u32,
        key: Key,
    ) -> Result<(), ClientError> {
        let mut dealings = self.0.dealings();
        let Some(asked) = dealings.send(key, *next) else { return Ok(()) };
        let number = *next;
        match &asked.request {
            Request::Enter(order, options) => {
                *next += 1;
                session.enter(&Enter { user_ref_num: number.into(), ..*order }, options)
            }
            Request::Replace { by, options, .. } => {
                *next += 1;
                session.replace(&Replace { user_ref_num: number.into(), ..*by }, options)
            }
            Request::MassCancel { message, options, .. } => {
                *next += 1;
                let mut bytes = [0; REQUEST_BYTES_MAX];
                let message = MassCancel { user_ref_num: number.into(), ..*message };
                let size = message.emit(options, &mut bytes);
                session.send(&bytes[..size])
            }
            Request::Cancel { number, .. } => session
                .cancel(&Cancel::new(UserRefNum(*number), Quantity::ZERO), &Options::default()),
            Request::Refused => Ok(()),
        }
    }
}

impl Trade for Line {
    type Job = Key;

    fn begin(&self) -> oneshot::Receiver<Answer> {
        COUNTS.exchange_sessions.add(1);
        let (sender, receiver) = oneshot::channel();
        *lock(&self.0.begun) = Some(sender);
        receiver
    }

    fn heard(&self) {
        self.0.floor().follow();
    }

    /// Sends again what the exchange never got. The ids of the orders keep it from entering one
    /// twice.
    fn resume(&self, session: &mut SessionClient, next: &mut u32) -> Result<(), ClientError> {
        let lost = self.0.dealings().lost();
        for key in lost {
            self.send_one(session, next, key)?;
        }
        Ok(())
    }

    fn send(
        &self,
        session: &mut SessionClient,
        next: &mut u32,
        key: Key,
    ) -> Result<(), ClientError> {
        self.send_one(session, next, key)
    }
}

/// The time of the system.
pub(crate) fn now() -> Nanos {
    real_time()
}
