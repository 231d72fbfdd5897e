//! A broker's FIX session, which outlives its connections.
//!
//! # Lock order
//!
//! A thread that holds one of these locks takes only those below it:
//!
//! 1. `Session::connection_lock`, for the life of a connection.
//! 2. The [`Protocol`] of the connection, or [`Session::backfill`]; never both.
//! 3. The [market state](crate::log_follower::MarketState) of one log follower.
//! 4. The state of the [`Seat`].
//! 5. The [`Journal`].
//! 6. The [`SessionState`].
//!
//! The other locks guard single values, and none of the above is taken while they are held.

use std::net::IpAddr;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::{Duration, Instant};
use std::{fmt, io};

use ironfix_core::message::{MsgType, RawMessage};
use rialto_config::venue::CancelOnDisconnect;
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::real_time;
use rialto_runtime::sync::lock;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

use crate::Failure;
use crate::access::Access;
use crate::connection::{Connection, ConnectionTask, LogonGrant, moment};
use crate::counters::COUNTS;

use crate::fields::{flag, seq_num_of};
use crate::journal::{Journal, NextOut};
use crate::log_follower::{Followers, LogFollower};
use crate::market_data::Subscriptions;
use crate::message_log::MessageLog;
use crate::order_entry::ouch_sender::{OuchState, Wakeups};
use crate::order_entry::port_login::PortLogin;
use crate::order_entry::requests::RequestKey;
use crate::order_entry::throttle::Throttle;
use crate::protocol::{Numbered, Protocol, SessionIdentity, Start, Store, StoredMessage};
use crate::recovery::LOST;
use crate::report::{ExecId, Report, Stamp};
use crate::session_state::{QueuedReport, SessionState};
use crate::settings::{Policy, Settings};
use crate::tag;
use crate::takeover::{Point, Seat};
use crate::wire::Inbound;

/// How long a logon waits for the previous connection, whose end may not have been noticed yet.
const PREVIOUS_WAIT: Duration = Duration::from_secs(1);

const STALLED: &str = "the gateway cannot follow the exchange at present; log on again later";
const NOT_LEADING: &str = "this host no longer leads; log on again, at the one that does";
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
    /// The last in the lock order. The journal shares it.
    state: Arc<Mutex<SessionState>>,
    pub(crate) journal: Journal,
    /// Whether the journal existed at startup.
    pub(crate) had_journal: bool,
    /// `None` in a separate gateway.
    pub(crate) seat: Option<Seat>,
    message_log: Option<Mutex<MessageLog>>,
    pub(crate) ouch: OuchState,
    pub(crate) port_login: PortLogin,
    /// The last `ExecID` that the gateway generated itself.
    last_exec_id: AtomicU64,
    /// Wakes the writer of the connection.
    has_output: Arc<Notify>,
    /// The connection of a broker that is logged on.
    connection: watch::Sender<Option<Connection>>,
    /// Held for the active connection. The first in the lock order.
    connection_lock: tokio::sync::Mutex<()>,
    followers: OnceLock<Followers>,
    /// Held while its orders are read again. It is taken before the market state.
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

/// What a [`Session`] is made of.
pub(crate) struct Parts {
    pub(crate) index: usize,
    pub(crate) settings: Settings,
    pub(crate) policy: Policy,
    /// The state that `journal` was opened with.
    pub(crate) state: Arc<Mutex<SessionState>>,
    pub(crate) journal: Journal,
    pub(crate) seat: Option<Seat>,
    pub(crate) message_log: Option<MessageLog>,
    /// The node's limit for one OUCH session.
    pub(crate) messages_per_second_max: u32,
}

/// Where the reports of a session begin that has never had one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FirstReports {
    /// The last event that has been read.
    pub(crate) last_event: u64,
    /// The first event of the trading day.
    pub(crate) day_start: u64,
    pub(crate) is_drop_copy: bool,
    pub(crate) is_journal_lost: bool,
}

/// An authenticated Logon.
pub(crate) struct Logon<'a, 'f> {
    pub(crate) inbound: &'a Inbound<'f>,
    pub(crate) identity: SessionIdentity,
    pub(crate) grant: LogonGrant,
    /// The bytes that followed it.
    pub(crate) rest: Vec<u8>,
}

impl Session {
    /// Also returns the wakeups for the task of the session's OUCH session.
    pub(crate) fn new(parts: Parts) -> (Self, Wakeups) {
        let (ouch, wakeups) = OuchState::new(parts.messages_per_second_max);
        let session = Self {
            index: parts.index,
            settings: parts.settings,
            policy: Mutex::new(Some(parts.policy)),
            access: Access::default(),
            throttle: Throttle::default(),
            state: parts.state,
            had_journal: parts.journal.existed(),
            journal: parts.journal,
            seat: parts.seat,
            message_log: parts.message_log.map(Mutex::new),
            ouch,
            port_login: PortLogin::default(),
            last_exec_id: AtomicU64::new(0),
            has_output: Arc::default(),
            connection: watch::Sender::new(None),
            connection_lock: tokio::sync::Mutex::new(()),
            followers: OnceLock::new(),
            backfill: Mutex::new(()),
            subscriptions: Subscriptions::default(),
            rejected_count: AtomicU64::new(0),
            is_logout_due: AtomicBool::new(false),
        };
        (session, wakeups)
    }

    pub(crate) fn set_followers(&self, followers: Followers) {
        assert!(self.followers.set(followers).is_ok(), "a session keeps its followers");
    }

    /// The follower that builds this session's reports.
    pub(crate) fn log_follower(&self) -> &Arc<LogFollower> {
        let followers = self.followers.get().expect("set before any logon");
        match &followers.drop_copy {
            Some(drop_copy) if self.access.is_drop_copy() => drop_copy,
            _ => &followers.order_entry,
        }
    }

    pub(crate) fn lock_state(&self) -> MutexGuard<'_, SessionState> {
        lock(&self.state)
    }

    /// The last event reported to the broker; `None` for a new session.
    pub(crate) fn last_reported(&self) -> Option<u64> {
        (self.had_journal || self.seat.is_some())
            .then(|| self.lock_state().progress().reported_event)
            .filter(|event| *event > 0)
    }

    /// New order entry begins after the last event, since the port's earlier orders did not come
    /// over FIX. A drop copy, and a session whose journal is lost or was set aside, begin with the
    /// trading day.
    pub(crate) fn begin_reports(&self, first: FirstReports) -> Result<(), Failure> {
        let FirstReports { last_event, day_start, is_drop_copy, is_journal_lost } = first;
        let reports_whole_day = is_drop_copy || is_journal_lost || self.had_journal;
        let mut state = self.lock_state();
        state.skip_to(if reports_whole_day { day_start } else { last_event });
        state.requests.mass_cancels.forget_unclaimed();
        let has_reports = state.backlog().reports > 0;
        drop(state);
        if is_journal_lost {
            tracing::warn!(
                "{}: there is no journal, but orders of today seem to have come over FIX; the day \
                 is reported with PossResend, and the broker cannot continue its sequence numbers",
                self.settings.comp_id
            );
            self.journal.begin_after_loss(last_event, LOST)?;
        } else if has_reports && !self.had_journal {
            // The log does not show whether another gateway has served a drop copy.
            self.journal.begin_after_loss(last_event, "")?;
        }
        self.save_numbers();
        Ok(())
    }

    /// Reads today's refusals and mass cancels from the journal.
    pub(crate) fn recall_answers(&self) -> io::Result<()> {
        self.journal.recall(|message| {
            let requests = &mut self.lock_state().requests;
            requests.refusals.note_message(message);
            requests.mass_cancels.note_message(message);
        })
    }

    /// Starts the trading day that begins with this event.
    pub(crate) fn begin_day(&self, event: u64) {
        if self.is_removed() || self.is_deposed() {
            return;
        }
        match &self.seat {
            Some(seat) => self.begin_marked_day(seat, event),
            None => self.lock_state().begin_day(event),
        }
        if self.stands_by() {
            return;
        }
        let needs_new_logon = self.journal.begin_day(event).inspect_err(self.log_journal_error());
        if needs_new_logon.unwrap_or(false) {
            self.is_logout_due.store(true, Ordering::Relaxed);
            self.has_output.notify_one();
        }
    }

    /// Records that inbound messages were handled.
    pub(crate) fn on_inbound(&self) {
        let _logged = self.journal.on_inbound(Instant::now()).inspect_err(self.log_journal_error());
    }

    /// The stamp of a report without an event. Its `ExecID` is the time, forced to rise strictly.
    pub(crate) fn stamp_at(&self, time: Nanos) -> Stamp {
        let after = |last: u64| time.0.max(last + 1);
        let order = Ordering::Relaxed;
        let last = self.last_exec_id.try_update(order, order, |last| Some(after(last)));
        Stamp { exec_id: ExecId::Gateway(after(last.expect("the update never declines"))), time }
    }

    /// Queues the answer to a request that is closed.
    pub(crate) fn answer(&self, key: RequestKey, report: Report) {
        self.lock_state().requests.note_answer(&report);
        self.enqueue(QueuedReport { report, answers: Some(key) });
    }

    /// Queues a report for the broker.
    pub(crate) fn enqueue(&self, report: QueuedReport) {
        if !self.is_removed() && !self.is_deposed() {
            self.lock_state().enqueue(report);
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

    /// `None` once the session is removed.
    pub(crate) fn cancel_on_disconnect(&self) -> Option<CancelOnDisconnect> {
        lock(&self.policy).as_ref().map(|policy| policy.cancel_on_disconnect)
    }

    /// Why a broker with this logon may not be logged on now, if there is a reason.
    pub(crate) fn objection(&self, grant: LogonGrant) -> Option<&'static str> {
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
        } else if self.cancel_on_disconnect() == Some(CancelOnDisconnect::Always)
            && self.access.keeps_orders()
        {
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
        logon: Logon<'_, '_>,
        reader: impl AsyncRead + Unpin,
        writer: impl AsyncWrite + Unpin,
        on_accepted: impl FnOnce(),
    ) -> Result<(), String> {
        let Logon { inbound, identity, grant, rest } = logon;
        let was_stopped = self.is_stopped().await;
        let active = timeout(PREVIOUS_WAIT, self.connection_lock.lock()).await;
        let _active = active.map_err(|_| "the session is already logged on")?;
        self.throttle.admit_logon().await;
        let refusal = self.prepare_logon(&inbound.message, grant).await?;
        if was_stopped && !self.is_stopped().await {
            // Orders may have followed the Logon while it waited.
            return Err(
                "the firm's stop was lifted during the logon, which must be repeated".into()
            );
        }
        let protocol = self.answer_logon(&inbound.message, identity, refusal)?;
        let is_accepted = protocol.is_active();
        let connection = Connection::new(protocol, Arc::clone(&self.has_output));
        if is_accepted {
            self.on_logged_on(&connection);
            on_accepted();
        }
        // A refused logon runs too, until its Logout is written.
        let reason = ConnectionTask::new(self, &connection, grant).run(reader, writer, rest).await;
        self.log_messages(MessageLog::flush);
        if !is_accepted {
            return Err(reason);
        }
        self.on_disconnected(&reason);
        Ok(())
    }

    /// In a venue, claims the session for this gateway. Returns the text of a Logout if the Logon
    /// is to be refused by one; after an error the connection is closed without a message.
    async fn prepare_logon(
        &self,
        logon: &RawMessage<'_>,
        grant: LogonGrant,
    ) -> Result<Option<&'static str>, String> {
        let objection = self.objection(grant);
        let Some(seat) = &self.seat else { return Ok(objection) };
        if let Some(why) = objection {
            // No Logout, because the broker may have a gap: see `protocol::position`.
            return Err(why.to_owned());
        }
        self.claim(seat).await?;
        let is_reset = seq_num_of(logon) == 1 || flag(logon, tag::RESET_SEQ_NUM_FLAG);
        Ok((!is_reset && seat.owes_reset_for_generation()).then_some(NEW_GENERATION))
    }

    /// Returns the protocol of the new connection, whose output has the Logon or a Logout.
    fn answer_logon(
        &self,
        logon: &RawMessage<'_>,
        identity: SessionIdentity,
        refusal: Option<&str>,
    ) -> Result<Protocol, &'static str> {
        let NextOut { seq_num: next_out, is_reset_owed } =
            self.journal.next_out().map_err(|_| REMOVED)?;
        let mut state = self.lock_state();
        state.rewind();
        let next_in = state.last_processed() + 1;
        drop(state);
        COUNTS.receive(MsgType::Logon.as_str());
        self.log_messages(|log| log.inbound(logon, now()));
        let start = Start { next_out, next_in, is_reset_owed, refusal };
        let protocol = Protocol::accept(identity, logon, start, self, moment());
        if protocol.is_active() {
            if let Some(seat) = &self.seat {
                seat.on_logon(seq_num_of(logon));
            }
            self.lock_state().mark_processed(protocol.last_in());
            self.save_numbers();
        }
        Ok(protocol)
    }

    fn on_logged_on(&self, connection: &Connection) {
        COUNTS.logons.add(1);
        tracing::info!("{}: logged on", self.settings.comp_id);
        self.is_logout_due.store(false, Ordering::Relaxed);
        // First, so that the logon is never seen without its right to the port.
        self.port_login.on_logon(self.ouch.is_up());
        self.connection.send_replace(Some(connection.clone()));
        self.port_login.wake();
    }

    fn on_disconnected(&self, reason: &str) {
        self.subscriptions.end_all();
        self.save_numbers();
        self.port_login.on_disconnect();
        self.connection.send_replace(None);
        self.port_login.wake();
        let comp_id = &self.settings.comp_id;
        let rejected = self.rejected_count.swap(0, Ordering::Relaxed);
        tracing::info!("{comp_id}: session ended: {reason}; {rejected} messages were rejected");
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
        self.port_login.wake();
        self.log_out(REMOVED).await;
        let _active = self.connection_lock.lock().await;
        self.journal.close();
    }

    fn save_numbers(&self) {
        let _logged = self.journal.save_numbers().inspect_err(self.log_journal_error());
    }

    /// In a venue, a journal that fails ends the gateway.
    fn exit_on_error<T>(&self, result: io::Result<T>) -> io::Result<T> {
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
        self.exit_on_error(covered.and_then(|()| self.journal.append(bytes, messages)))?;
        if let Some(seat) = &self.seat
            && let Some(last) = messages.last()
        {
            seat.on_journaled(Point::new(last.number + 1, self.journal.progress()), messages);
        }
        Ok(())
    }

    fn read(&self, numbers: Range<u64>, bytes_max: usize) -> io::Result<Vec<StoredMessage>> {
        self.exit_on_error(self.journal.read(numbers, bytes_max))
    }

    fn reset(&self) -> io::Result<()> {
        let marked = self.seat.as_ref().map_or(Ok(()), |seat| self.reset_mark(seat));
        self.exit_on_error(marked.and_then(|()| self.journal.reset()))
    }

    fn is_marked(&self) -> bool {
        self.seat.is_some()
    }

    fn awaits_position(&self) -> bool {
        self.seat.as_ref().is_some_and(Seat::awaits_position)
    }

    fn set_position(&self, expected: u64) -> io::Result<u64> {
        let seat = self.seat.as_ref().ok_or(io::ErrorKind::Unsupported)?;
        self.exit_on_error(self.set_broker_position(seat, expected))
    }

    fn begin_probe(&self) -> bool {
        let Some(seat) = &self.seat else { return false };
        let Ok(next_out) = self.journal.next_out() else { return false };
        seat.begin_probe(Point::new(next_out.seq_num, self.journal.progress()))
    }

    fn acknowledge(&self) {
        if let Some(seat) = &self.seat {
            seat.acknowledge();
        }
    }
}

/// The wall-clock time.
pub(crate) fn now() -> Nanos {
    real_time()
}
