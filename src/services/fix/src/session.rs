//! A broker's FIX session, which outlives its connections.

use std::net::IpAddr;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::{Duration, Instant};
use std::{fmt, io};

use rialto_protocol::types::{Nanos, PortKind};
use rialto_runtime::agent::real_time;
use rialto_runtime::sync::lock;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::timeout;

use crate::Failure;
use crate::access::Access;
use crate::connection::{Connection, Driver, Grant, moment};
use crate::counters::COUNTS;
use crate::execution_reports::Port;
use crate::fields::flag;
use crate::journal::Journal;
use crate::log_follower::{Followers, LogFollower};
use crate::market_data::Subscriptions;
use crate::message_log::MessageLog;
use crate::ouch_link::LinkState;
use crate::protocol::{Identity, Numbered, Protocol, Start, Store};
use crate::recovery::LOST;
use crate::requests::RequestKey;
use crate::session_state::{Entry, SessionState};
use crate::settings::{Policy, Settings};
use crate::takeover::{Point, Seat};
use crate::throttle::Throttle;
use crate::wire::Inbound;

/// How long a logon waits for the previous connection, whose end may not have been noticed yet.
const PREVIOUS_WAIT: Duration = Duration::from_secs(1);
/// With `cancel_on_disconnect`, how long the port stays logged in for the requests under way.
const DRAIN_MAX: Duration = Duration::from_secs(1);

const STALLED: &str = "the gateway cannot follow the exchange at present; log on again later";
const NOT_LEADING: &str = "this host no longer leads; log on again, at the service address";
const NEW_GENERATION: &str = "the exchange has lost history and begun a new generation, so the \
    sequence numbers cannot be continued: log on with ResetSeqNumFlag(141)";
const REMOVED: &str = "the session was removed";

pub(crate) struct Session {
    /// Its index among the sessions of its log follower.
    pub(crate) index: usize,
    pub(crate) settings: Settings,
    /// `None` once a reload has removed the session.
    policy: Mutex<Option<Policy>>,
    pub(crate) access: Access,
    pub(crate) throttle: Throttle,
    state: Arc<Mutex<SessionState>>,
    pub(crate) journal: Journal,
    /// Whether the journal existed at startup.
    pub(crate) had_journal: bool,
    /// `None` in a separate gateway.
    pub(crate) seat: Option<Seat>,
    message_log: Option<Mutex<MessageLog>>,
    pub(crate) link: LinkState,
    /// Whether the OUCH session is ready for requests.
    pub(crate) is_up: Arc<AtomicBool>,
    has_output: Arc<Notify>,
    /// The connection of a broker that is logged on.
    connection: watch::Sender<Option<Connection>>,
    /// Held for the active connection.
    connection_lock: tokio::sync::Mutex<()>,
    /// When the last connection ended.
    disconnected: Mutex<Option<Instant>>,
    followers: OnceLock<Followers>,
    /// Held while its orders are read again.
    pub(crate) backfill: Mutex<()>,
    pub(crate) subscriptions: Subscriptions,
    /// Inbound messages rejected during the current connection.
    pub(crate) rejected_count: AtomicU64,
    /// Whether to send a Logout once the outbox is drained, so that the broker logs on again.
    pub(crate) is_logout_due: AtomicBool,
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session").field("comp_id", &self.settings.comp_id).finish_non_exhaustive()
    }
}

/// An authenticated Logon.
pub(crate) struct Logon<'a, 'f> {
    pub(crate) inbound: &'a Inbound<'f>,
    pub(crate) identity: Identity,
    pub(crate) grant: Grant,
    /// The bytes that followed it.
    pub(crate) rest: Vec<u8>,
}

impl Session {
    /// Returns the session and the queue of its requests for the OUCH link.
    pub(crate) fn new(
        index: usize,
        (settings, policy): (Settings, Policy),
        state: Arc<Mutex<SessionState>>,
        (journal, had_journal): (Journal, bool),
        seat: Option<Seat>,
        message_log: Option<MessageLog>,
        messages_per_second_max: u32,
    ) -> (Self, mpsc::Receiver<RequestKey>) {
        let (link, queue) = LinkState::new(messages_per_second_max);
        let session = Self {
            index,
            settings,
            policy: Mutex::new(Some(policy)),
            access: Access::default(),
            throttle: Throttle::default(),
            state,
            journal,
            had_journal,
            seat,
            message_log: message_log.map(Mutex::new),
            link,
            is_up: Arc::new(AtomicBool::new(false)),
            has_output: Arc::default(),
            connection: watch::Sender::new(None),
            connection_lock: tokio::sync::Mutex::new(()),
            disconnected: Mutex::new(None),
            followers: OnceLock::new(),
            backfill: Mutex::new(()),
            subscriptions: Subscriptions::default(),
            rejected_count: AtomicU64::new(0),
            is_logout_due: AtomicBool::new(false),
        };
        (session, queue)
    }

    pub(crate) fn set_followers(&self, followers: Followers) {
        let _set_once = self.followers.set(followers);
    }

    pub(crate) fn log_follower(&self) -> &Arc<LogFollower> {
        let Followers { orders, copies } = self.followers.get().expect("set before any logon");
        copies.as_ref().filter(|_| self.access.is_drop_copy()).unwrap_or(orders)
    }

    pub(crate) fn session_state(&self) -> MutexGuard<'_, SessionState> {
        lock(&self.state)
    }

    /// The last event reported to the broker; `None` for a new session.
    pub(crate) fn last_reported(&self) -> Option<u64> {
        (self.had_journal || self.seat.is_some())
            .then(|| self.session_state().progress().reported_event)
            .filter(|event| *event > 0)
    }

    /// Sets where the reports begin if none was ever reported. New order entry begins after the
    /// event `last`, since the port's earlier orders did not come over FIX. A drop copy, and a
    /// session whose journal is lost or was set aside, begin after `day`, the first event of the
    /// trading day.
    pub(crate) fn begin_at(
        &self,
        (last, day): (u64, u64),
        port: Option<&Port>,
        is_lost: bool,
    ) -> Result<(), Failure> {
        let is_drop_copy = port.is_some_and(|port| port.kind == Some(PortKind::DropCopy));
        let mut state = self.session_state();
        state.skip_to(if is_drop_copy || is_lost || self.had_journal { day } else { last });
        state.requests.mass_cancels.pass(u64::MAX);
        let has_reports = state.backlog().1 > 0;
        drop(state);
        if is_lost {
            tracing::warn!(
                "{}: there is no journal, but orders of today seem to have come over FIX; the day \
                 is reported with PossResend, and the broker cannot continue its sequence numbers",
                self.settings.comp_id
            );
            self.journal.begin_after_loss(last, LOST)?;
        } else if has_reports && !self.had_journal {
            // The log does not show whether another gateway has served a drop copy.
            self.journal.begin_after_loss(last, "")?;
        }
        self.checkpoint();
        Ok(())
    }

    /// Reads today's refusals and mass cancels from the journal.
    pub(crate) fn recall_answers(&self) -> io::Result<()> {
        self.journal.recall(|message| {
            let requests = &mut self.session_state().requests;
            requests.refusals.note_message(message);
            requests.mass_cancels.note_message(message);
        })
    }

    /// Starts the trading day that begins with this event.
    pub(crate) fn begin_day(&self, event: u64) {
        match &self.seat {
            _ if self.is_removed() || self.is_deposed() => return,
            Some(seat) => self.begin_marked_day(seat, event),
            None => self.session_state().begin_day(event),
        }
        if !self.stands_by()
            && self.journal.begin_day(event).inspect_err(self.log_journal_error()).unwrap_or(false)
        {
            self.is_logout_due.store(true, Ordering::Relaxed);
            self.has_output.notify_one();
        }
    }

    /// Records that inbound messages were handled.
    pub(crate) fn on_inbound(&self) {
        let _logged = self.journal.on_inbound(Instant::now()).inspect_err(self.log_journal_error());
    }

    /// The session's gauges: logged on, OUCH session up, pending requests, queued reports.
    pub(crate) fn gauges(&self) -> [u64; 4] {
        let (requests, reports) = self.session_state().backlog();
        let reports = if self.stands_by() { 0 } else { reports };
        let is_up = self.is_up.load(Ordering::Relaxed);
        [self.is_logged_on().into(), is_up.into(), requests as u64, reports as u64]
    }

    /// Queues a report for the broker.
    pub(crate) fn enqueue(&self, entry: Entry) {
        if !self.is_removed() && !self.is_deposed() {
            self.session_state().enqueue(entry);
            self.has_output.notify_one();
        }
    }

    /// The current connection, if the broker is logged on.
    pub(crate) fn connection(&self) -> Option<Connection> {
        self.connection.borrow().clone()
    }

    pub(crate) fn is_logged_on(&self) -> bool {
        self.connection.borrow().is_some()
    }

    pub(crate) fn log_messages(&self, write: impl FnOnce(&mut MessageLog)) {
        if let Some(log) = &self.message_log {
            write(&mut lock(log));
        }
    }

    pub(crate) fn set_policy(&self, policy: Policy) {
        *lock(&self.policy) = Some(policy);
    }

    /// Whether the broker may connect from this address.
    pub(crate) fn allows(&self, address: IpAddr) -> bool {
        lock(&self.policy).as_ref().is_some_and(|policy| policy.allows(address))
    }

    pub(crate) fn is_removed(&self) -> bool {
        lock(&self.policy).is_none()
    }

    /// Whether another gateway may serve the session by now.
    pub(crate) fn is_deposed(&self) -> bool {
        self.seat.as_ref().is_some_and(Seat::is_deposed)
    }

    /// Whether its firm is stopped. The log is read first, so that an order which follows
    /// `start-firm` is not refused.
    pub(crate) async fn is_stopped(&self) -> bool {
        if !self.throttle.is_on() {
            return false;
        }
        self.log_follower().catch_up().await;
        self.throttle.is_on()
    }

    /// Whether the journaled messages may leave.
    pub(crate) fn may_send(&self) -> bool {
        self.seat.as_ref().is_none_or(Seat::may_send)
    }

    fn cancels_on_disconnect(&self) -> bool {
        lock(&self.policy).as_ref().is_some_and(|policy| policy.cancel_on_disconnect)
    }

    /// Whether the port should be logged in. Cancel on disconnect logs it out with the broker, so
    /// that the exchange applies the port's own rule and grace period.
    pub(crate) fn wants_port(&self) -> bool {
        let is_draining = || {
            let disconnected = *lock(&self.disconnected);
            disconnected.is_some_and(|since| since.elapsed() < DRAIN_MAX) && self.awaits_exchange()
        };
        !self.is_removed()
            && self.seat.as_ref().is_none_or(|seat| seat.is_open() && seat.leads())
            && (!self.cancels_on_disconnect() || self.is_logged_on() || is_draining())
    }

    /// Why a broker with this logon may not be logged on now, if there is a reason.
    pub(crate) fn objection(&self, grant: Grant) -> Option<&'static str> {
        if self.is_removed() {
            Some(REMOVED)
        } else if self.seat.as_ref().is_some_and(|seat| !seat.leads()) {
            Some(NOT_LEADING)
        } else if !self.allows(grant.address) {
            Some("your address is no longer in the session's allowlist")
        } else if !self.log_follower().access.admits_to(self.settings.port, grant.address) {
            Some("the exchange's access list no longer admits your address")
        } else if self.access.verifier() != grant.verifier {
            Some("the port's secret was replaced; log on with the new one")
        } else if self.cancels_on_disconnect() && self.access.keeps_orders() {
            Some(
                "the session has cancel on disconnect, but its port keeps orders; ask the exchange",
            )
        } else {
            self.log_follower().is_stalled_long().then_some(STALLED)
        }
    }

    /// Answers a Logon, and runs the connection until it ends. `on_accepted` is called if the logon
    /// succeeds; an error says why it did not.
    pub(crate) async fn serve(
        &self,
        Logon { inbound, identity, grant, rest }: Logon<'_, '_>,
        (reader, writer): (impl AsyncRead + Unpin, impl AsyncWrite + Unpin),
        on_accepted: impl FnOnce(),
    ) -> Result<(), String> {
        let comp_id = &self.settings.comp_id;
        let was_stopped = self.is_stopped().await;
        let active = timeout(PREVIOUS_WAIT, self.connection_lock.lock()).await;
        let _active = active.map_err(|_| "the session is already logged on")?;
        self.throttle.admit_logon().await;
        let mut refusal = self.objection(grant);
        let number = inbound.message.get_field_as(34).unwrap_or(0);
        if let Some(seat) = &self.seat {
            // No Logout, because the broker may have a gap: see `protocol::position`.
            refusal.map_or(Ok(()), Err)?;
            self.claim(seat).await?;
            let is_reset = number == 1 || flag(&inbound.message, 141);
            refusal = (!is_reset && seat.owes_reset_for_generation()).then_some(NEW_GENERATION);
        }
        if was_stopped && !self.is_stopped().await {
            // Orders may have followed the Logon while it waited.
            return Err(
                "the firm's stop was lifted during the logon, which must be repeated".into()
            );
        }
        let (next_out, is_reset_owed) = self.journal.next_out().map_err(|_| REMOVED)?;
        let next_in = {
            let mut state = self.session_state();
            state.rewind();
            state.last_processed() + 1
        };
        COUNTS.receive("A");
        self.log_messages(|log| log.inbound(&inbound.message, now()));
        let start = Start { next_out, next_in, is_reset_owed, refusal };
        let protocol = Protocol::accept(identity, &inbound.message, start, self, moment());
        let is_accepted = protocol.is_active();
        if is_accepted {
            self.seat.as_ref().inspect(|seat| seat.on_logon(number));
            self.session_state().mark_processed(protocol.last_in());
            self.checkpoint();
        }
        let connection = Connection::new(protocol, Arc::clone(&self.has_output));
        if is_accepted {
            COUNTS.logons.add(1);
            tracing::info!("{comp_id}: logged on");
            self.is_logout_due.store(false, Ordering::Relaxed);
            self.connection.send_replace(Some(connection.clone()));
            self.access.changed.notify_one();
            on_accepted();
        }
        let reason = Driver::new(self, &connection, grant).run(reader, writer, rest).await;
        self.log_messages(MessageLog::flush);
        if !is_accepted {
            return Err(reason);
        }
        self.subscriptions.end_all();
        self.checkpoint();
        *lock(&self.disconnected) = Some(Instant::now());
        self.connection.send_replace(None);
        self.access.changed.notify_one();
        tracing::info!(
            "{comp_id}: session ended: {reason}; {} messages were rejected",
            self.rejected_count.swap(0, Ordering::Relaxed)
        );
        Ok(())
    }

    /// Logs the broker out, and waits until its connection has ended. Returns whether it was logged
    /// on.
    pub(crate) async fn log_out(&self, why: &str) -> bool {
        let mut changes = self.connection.subscribe();
        let Some(connection) = changes.borrow_and_update().clone() else { return false };
        connection.log_out(self, why);
        changes.changed().await.is_ok()
    }

    /// Ends the session for good, and releases its port and its journal.
    pub(crate) async fn remove(&self) {
        *lock(&self.policy) = None;
        self.access.changed.notify_one();
        self.log_out(REMOVED).await;
        let _active = self.connection_lock.lock().await;
        self.journal.close();
    }

    fn checkpoint(&self) {
        let _logged = self.journal.checkpoint().inspect_err(self.log_journal_error());
    }

    /// In a venue, a journal that fails ends the gateway.
    fn check<T>(&self, result: io::Result<T>) -> io::Result<T> {
        if let (Err(error), Some(seat)) = (&result, &self.seat) {
            seat.fail(error);
        }
        result
    }

    fn log_journal_error(&self) -> impl FnOnce(&io::Error) {
        let comp_id = &self.settings.comp_id;
        move |error| {
            tracing::error!("{comp_id}: cannot write the journal: {error}");
        }
    }
}

/// The journal, with the cursor written before the reports that it covers.
impl Store for Session {
    fn append(&self, bytes: &[u8], messages: &[Numbered]) -> io::Result<()> {
        let event = messages.iter().map(|message| message.event).max().unwrap_or(0);
        let covered = self.log_follower().cover(event).inspect_err(self.log_journal_error());
        self.check(covered.and_then(|()| self.journal.append(bytes, messages)))?;
        if let Some((seat, last)) = self.seat.as_ref().zip(messages.last()) {
            seat.on_journaled(Point::new(last.number + 1, self.journal.progress()), messages);
        }
        Ok(())
    }

    fn read(&self, numbers: Range<u64>, bytes_max: usize) -> io::Result<Vec<(u64, Vec<u8>)>> {
        self.check(self.journal.read(numbers, bytes_max))
    }

    fn reset(&self) -> io::Result<()> {
        let marked = self.seat.as_ref().map_or(Ok(()), |seat| self.reset_mark(seat));
        self.check(marked.and_then(|()| self.journal.reset()))
    }

    fn is_marked(&self) -> bool {
        self.seat.is_some()
    }

    fn awaits_place(&self) -> bool {
        self.seat.as_ref().is_some_and(Seat::awaits_place)
    }

    fn place(&self, expected: u64) -> io::Result<u64> {
        self.check(self.place_at(self.seat.as_ref().ok_or(io::ErrorKind::Unsupported)?, expected))
    }

    fn begin_probe(&self) -> bool {
        let end = |(next, _)| Point::new(next, self.journal.progress());
        let seat = self.seat.as_ref().zip(self.journal.next_out().ok().map(end));
        seat.is_some_and(|(seat, end)| seat.begin_probe(end))
    }

    fn acknowledge(&self) {
        self.seat.as_ref().inspect(|seat| seat.acknowledge());
    }
}

/// The wall-clock time.
pub(crate) fn now() -> Nanos {
    real_time()
}
