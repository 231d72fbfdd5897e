//! Follows the event log for the sessions' orders, and generates the brokers' reports.
//!
//! A task that gets a message from the exchange polls the log itself, so that a report waits for
//! no other thread. It applies one batch at most, and leaves a backlog to the follower's thread.
//! So a cancel or a heartbeat waits for a few batches, however long the backlog is.
//!
//! Drop copies have a follower of their own, which trails that of order entry. It reads whole
//! firms, and its lag refuses no order.

mod open;

use std::io;
use std::sync::{Arc, OnceLock};
use std::thread::{self, JoinHandle, Thread};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use rialto_broker::priority::Priority;
use rialto_broker::trail::BATCH_BYTES;
use rialto_control_plane::clients::ClientAccess;
use rialto_control_plane::lags::Lags;
use rialto_event_store::freshness::{Freshness, Stale};
use rialto_event_store::{Cursor, LogTail, Reader, StoreError, TailState};
use rialto_market_data::views::{Follower, MarketView, ViewError};
use rialto_protocol::types::{Nanos, Position};
use rialto_runtime::deadlines::FIX_LOG_STALL;
use tokio::task::yield_now;

pub(crate) use self::open::{Followers, Opening, open};
use crate::execution_reports::{ReportBuilder, Role, backfill};
use crate::market_data::BookFollower;
use crate::recovery::{CursorFile, RETIRED, TimedCursor};
use crate::session::Session;
use crate::{Failure, checkpoint};

/// Polling interval while no request is pending.
const POLL_IDLE: Duration = Duration::from_millis(10);
/// Polling interval while all sessions stand by.
const POLL_STANDBY: Duration = Duration::from_millis(50);
/// Polling interval while a request is pending.
const POLL_PENDING: Duration = Duration::from_millis(1);
/// Interval at which cancels check again for orders that were still unread.
const CANCEL_RETRY: Duration = Duration::from_millis(100);

/// Why the market state may not show the present. It decides which requests are taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Staleness {
    /// The log does not grow. Only cancels are taken.
    Stalled,
    /// The gateway has yet to read a part of the log. Cancels and reductions are taken.
    Behind,
    /// The same while a session has no OUCH session, without which a reduction has no `UserRefNum`.
    BehindWithoutOuch,
}

impl Staleness {
    /// The text of a reject.
    pub(crate) const fn text(self) -> &'static str {
        match self {
            Self::Stalled => {
                "the gateway is not receiving the exchange's events; until it does, it takes only \
                 cancels"
            }
            Self::Behind => {
                "the gateway is behind the exchange's events; until it has caught up, it takes \
                 only cancels and reductions"
            }
            Self::BehindWithoutOuch => {
                "the gateway is behind the exchange's events and still reading the day; until it \
                 has caught up, it takes only cancels and mass cancels"
            }
        }
    }
}

/// Why the gateway ends.
#[derive(Debug)]
pub(crate) enum Exit {
    /// By a signal.
    Requested,
    /// The gateway must start again, for this reason.
    Restart(&'static str),
    Failed(Failure),
}

impl Exit {
    pub(crate) const REPLACED: Self = Self::Restart("the node's logs were replaced");
}

impl<T: Into<Failure>> From<T> for Exit {
    fn from(failure: T) -> Self {
        Self::Failed(failure.into())
    }
}

#[derive(Debug)]
pub(crate) struct LogFollower {
    /// It is taken before the locks of a session's seat, journal and state: see the
    /// [lock order](crate::session).
    market: Mutex<MarketState>,
    /// Makes a follower that is behind pause for the tasks that wait for `market`.
    priority: Priority,
    tail: Mutex<LogTail>,
    stalled_since: Mutex<Option<Instant>>,
    cursor_file: Arc<CursorFile>,
    sessions: Vec<Arc<Session>>,
    pub(crate) freshness: Arc<Freshness>,
    pub(crate) books: Arc<BookFollower>,
    pub(crate) lags: Lags,
    pub(crate) access: Arc<ClientAccess>,
    thread: OnceLock<Thread>,
    /// In the follower of the drop copies, the follower that it trails.
    order_entry: Option<Arc<Self>>,
    /// In the follower of order entry, the thread of the one that trails it.
    drop_copy_thread: OnceLock<Thread>,
}

/// The instruments, the trading day and the sessions' orders, as of the last event applied.
#[derive(Debug)]
pub(crate) struct MarketState {
    follower: Follower,
    pub(crate) reports: ReportBuilder,
    freshness: Arc<Freshness>,
    /// The start of the log's last day when the follower was opened.
    last_day: Option<Position>,
    /// The end of the log at that time. The events before it are replayed.
    replay_end: Position,
    /// Set until the replay has ended and the start of the day has been read. Until then it is
    /// unknown what an earlier process has done with a request that is resent.
    pub(crate) defers_resends: bool,
}

impl MarketState {
    pub(crate) const fn view(&self) -> &MarketView {
        self.follower.view()
    }

    pub(crate) const fn events(&self) -> &Reader {
        self.follower.events()
    }

    /// The first event of the trading day; 0 before the first day.
    pub(crate) fn day_start(&self) -> u64 {
        self.view().day().map_or(0, |day| day.started.sequence)
    }

    /// The log time at which the trading day began.
    pub(crate) fn day_start_time(&self) -> Option<Nanos> {
        self.view().day().map(|day| day.started.time)
    }

    /// Whether order entry is closed until the next trading day.
    pub(crate) fn is_day_over(&self) -> bool {
        self.view().day().is_none_or(|day| day.is_over)
    }

    pub(crate) fn staleness(&self) -> Option<Staleness> {
        match self.freshness.stale() {
            Some(Stale::Log(_)) => Some(Staleness::Stalled),
            _ => self.is_behind().then_some(Staleness::Behind),
        }
    }

    pub(crate) fn is_behind(&self) -> bool {
        self.freshness.is_behind() || self.is_replaying() || self.view().is_starting()
    }

    fn read_position(&self) -> ReadPosition {
        ReadPosition { reader: self.follower.events().clone(), time: self.reports.saved.log.time }
    }

    /// Whether events of before this process are still unread.
    pub(crate) const fn is_replaying(&self) -> bool {
        self.reports.is_replaying()
    }

    /// Whether the ports and orders with which the last day began have been read.
    pub(crate) fn has_last_day(&self) -> bool {
        Some(self.events().position()) > self.last_day && !self.view().is_starting()
    }

    /// Applies a batch. Returns whether a backlog is left.
    fn apply_batch(&mut self, books: &BookFollower) -> Result<bool, ViewError> {
        let Self { follower, reports, freshness, replay_end, .. } = self;
        // The drop copies and the books read only what the follower of order entry has read.
        let is_first_reader = reports.role.is_order_entry();
        let start = follower.events().position();
        let end = if is_first_reader { follower.events().committed() } else { books.trail.end() };
        if start < end {
            let mut batch_end = start.plus(BATCH_BYTES).min(end);
            if reports.is_replaying() {
                // No batch mixes replayed events with new ones.
                batch_end = batch_end.min(*replay_end);
            }
            follower.follow_orders(batch_end, reports)?;
            if reports.is_replaying() && follower.events().position() >= *replay_end {
                reports.set_replaying(false);
            }
            reports.end_batch();
            checkpoint::write(follower, reports)?;
        }
        if is_first_reader {
            books.trail.lead(follower);
        }
        freshness.note_progress(follower.events().position(), follower.events().committed());
        Ok(follower.events().position() < end)
    }
}

/// The place after the last event applied. It is a copy, so its cursor is found without a lock.
struct ReadPosition {
    reader: Reader,
    /// The log time of that event.
    time: Nanos,
}

impl ReadPosition {
    fn cursor(self) -> Result<Option<TimedCursor>, StoreError> {
        Ok(Cursor::of(&self.reader)?.map(|cursor| TimedCursor { cursor, time: self.time }))
    }
}

/// The log time of an event; 0 if it is retired.
pub(crate) fn time_of_event(mut log: Reader, event: u64) -> Result<Nanos, ViewError> {
    match log.seek_to_sequence(event) {
        Ok(()) => Ok(log.next_frame()?.map_or(Nanos::MAX, |frame| frame.header.time)),
        Err(StoreError::Retired { .. }) => Ok(Nanos::ZERO),
        Err(error) => Err(error.into()),
    }
}

/// A reader at the start of the last day that began at `since` or earlier, or else of the log.
pub(crate) fn day_since(mut log: Reader, since: Nanos) -> Result<Reader, ViewError> {
    log.despite_retention(|log| log.seek(log.last_day(since)?.unwrap_or(log.beginning().end)))?;
    Ok(log)
}

impl LogFollower {
    pub(crate) fn commands(&self) -> Reader {
        self.tail.lock().commands()
    }

    /// Locks the current market state. No events are applied while the caller holds the guard.
    pub(crate) fn lock(&self) -> MutexGuard<'_, MarketState> {
        self.priority.claim();
        self.market.lock()
    }

    /// As [`LogFollower::lock`], but `None` while the ports and orders with which a day starts are
    /// being read. A request would then be rejected for no lasting reason.
    pub(crate) fn lock_unless_day_starts(&self) -> Option<MutexGuard<'_, MarketState>> {
        let market = self.lock();
        let is_starting =
            market.view().is_starting() && market.staleness() == Some(Staleness::Behind);
        (!is_starting).then_some(market)
    }

    /// Whether the log has been stalled for so long that brokers should look elsewhere. The
    /// gateway's own lag does not count: they need it for their cancels.
    pub(crate) fn is_stalled_long(&self) -> bool {
        self.stalled_since.lock().is_some_and(|since| since.elapsed() >= FIX_LOG_STALL.duration())
    }

    /// Makes sure that the cursor file covers an event that has been applied.
    pub(crate) fn cover(&self, event: u64) -> io::Result<()> {
        self.cursor_file.cover(event, || {
            let position = self.market.lock().read_position();
            position.cursor()
        })
    }

    /// Applies a batch. Returns whether a backlog is left.
    fn step(&self) -> bool {
        let mut market = self.market.lock();
        // The follower's thread finds an error in the trail, and ends the gateway.
        let has_backlog =
            market.apply_batch(&self.books).map_err(|error| self.books.trail.fail(error));
        if market.defers_resends && !market.is_replaying() && !market.view().is_starting() {
            market.defers_resends = false;
            for session in self.served() {
                session.handle_deferred(&mut market);
            }
        }
        let is_copy_due = market.reports.role.take_copy_due();
        if has_backlog == Ok(true) {
            // Otherwise this thread would take the lock again before any that waits for it.
            MutexGuard::unlock_fair(market);
        } else {
            drop(market);
        }
        if is_copy_due {
            self.wake_drop_copies();
        }
        has_backlog == Ok(true)
    }

    fn wake_drop_copies(&self) {
        if let Some(thread) = self.drop_copy_thread.get() {
            thread.unpark();
        }
    }

    /// Applies at most one batch, for a task that has other work. A backlog is left to the
    /// follower's thread.
    pub(crate) fn poll(&self) {
        if let Some(order_entry) = &self.order_entry {
            order_entry.poll();
        }
        let has_backlog = self.freshness.is_behind() || self.step();
        if has_backlog && let Some(thread) = self.thread.get() {
            thread.unpark();
        }
    }

    /// Applies the events that are committed by now, unless the market state is stale. Returns
    /// whether it has.
    pub(crate) async fn catch_up(&self) -> bool {
        let end = self.lock().events().committed();
        while self.freshness.stale().is_none() {
            let mut has_backlog = self.order_entry.as_ref().is_some_and(|first| first.step());
            has_backlog |= self.step();
            if !has_backlog || self.lock().events().position() >= end {
                return true;
            }
            yield_now().await;
        }
        false
    }

    /// Busy-polls the log. The runtime polls the sockets whenever this yields.
    pub(crate) async fn spin(&self) {
        loop {
            self.poll();
            yield_now().await;
        }
    }

    /// Polls the log on a timer. Returns if the log cannot be read or is replaced; or with `None`
    /// if no session can need this follower.
    ///
    /// It needs a thread of its own: one task that blocks can hold up the runtime's timers.
    pub(crate) fn run(self: &Arc<Self>) -> Option<Exit> {
        self.thread.set(thread::current()).expect("a follower has one thread");
        if let Some(order_entry) = &self.order_entry {
            order_entry.drop_copy_thread.set(thread::current()).expect("one follower trails it");
        }
        self.freshness.begin();
        let mut logged_staleness = None;
        let mut backfill_thread = None;
        let mut cancels_retried = Instant::now();
        while self.is_needed() {
            let began = Instant::now();
            let has_backlog = self.step();
            if let Err(exit) = self.check_log(&mut logged_staleness) {
                return Some(exit);
            }
            let mut market = self.market.lock();
            self.backfill_marked(&market.reports, &mut backfill_thread);
            let day_start = market.day_start();
            let has_gap = market.reports.take_gap();
            let has_drop_copy = find_drop_copies(&mut market.reports);
            drop(market);
            // A gateway without reports must keep its cursor within the log too.
            let _logged_with_the_next_report = self.cover(day_start);
            if has_gap {
                self.tell_of_skipped_events();
            }
            let is_pending = self.served().any(|session| session.awaits_exchange());
            self.served().for_each(|session| session.reject_overdue());
            if began - cancels_retried > CANCEL_RETRY {
                self.served().for_each(|session| session.retry_cancels());
                cancels_retried = began;
            }
            // Only this timer wakes the drop copies for the orders of ports without a session here.
            if has_drop_copy {
                self.wake_drop_copies();
            }
            if !has_backlog {
                thread::park_timeout(if is_pending { POLL_PENDING } else { self.idle_interval() });
            } else if self.freshness.is_behind() {
                self.priority.give_way(began.elapsed());
            }
        }
        self.freshness.rest();
        None
    }

    const fn is_for_drop_copies(&self) -> bool {
        self.order_entry.is_some()
    }

    fn is_needed(&self) -> bool {
        !self.is_for_drop_copies() || self.sessions.iter().any(|it| it.access.may_be_drop_copy())
    }

    fn idle_interval(&self) -> Duration {
        if self.sessions.iter().all(|it| it.stands_by()) { POLL_STANDBY } else { POLL_IDLE }
    }

    /// The sessions whose reports this follower builds.
    fn served(&self) -> impl Iterator<Item = &Arc<Session>> {
        self.sessions.iter().filter(|it| it.access.is_drop_copy() == self.is_for_drop_copies())
    }

    /// Reads the orders of sessions whose first logon was elsewhere, for one at a time.
    fn backfill_marked(
        self: &Arc<Self>,
        reports: &ReportBuilder,
        last: &mut Option<JoinHandle<()>>,
    ) {
        if last.as_ref().is_none_or(JoinHandle::is_finished)
            && let Some(index) = reports.awaiting_backfill().next().map(|session| session.index)
        {
            let main = Arc::clone(self);
            let thread = thread::Builder::new().name("backfill".into());
            *last = thread.spawn(move || backfill(&main, index)).ok();
        }
    }

    fn tell_of_skipped_events(&self) {
        tracing::error!("reports are missing: events were retired unread");
        for session in self.served().filter(|session| !session.is_removed()) {
            if let Some(seat) = session.seat.as_ref().filter(|_| session.stands_by()) {
                let day = self.lock().day_start();
                seat.on_retired(day);
            } else if let Err(failure) = session.journal.add_notice(RETIRED) {
                tracing::error!("{failure}");
            }
            if let Some(connection) = session.connection() {
                connection.log_out(session, "reports may be missing; log on again for a notice");
            }
        }
    }

    /// Notes whether the log is live, and logs each change from `logged`. Fails if the log cannot
    /// be followed any further.
    fn check_log(&self, logged: &mut Option<Stale>) -> Result<(), Exit> {
        let read = self.books.trail.check();
        let tail_state = self.tail.lock().state_after(&read);
        if tail_state == TailState::Replaced {
            self.freshness.note_log(tail_state);
            return Err(Exit::REPLACED);
        }
        read?;
        let mut since = self.stalled_since.lock();
        *since = (tail_state != TailState::Live).then(|| since.unwrap_or_else(Instant::now));
        drop(since);
        self.freshness.note_log(tail_state);
        let stale = self.freshness.stale();
        if stale != *logged {
            *logged = stale;
            self.log_staleness(stale);
        }
        Ok(())
    }

    fn log_staleness(&self, stale: Option<Stale>) {
        if self.is_for_drop_copies() {
            if stale == Some(Stale::Reader) {
                tracing::warn!("drop copies are more than 1 s late");
            }
        } else if let Some(why) = stale {
            tracing::warn!("{why}; orders and replaces are rejected, cancels are forwarded");
        } else {
            tracing::info!("the event log is current again");
        }
    }
}

/// Whether the builder is that of order entry, and a drop copy is logged on.
fn find_drop_copies(reports: &mut ReportBuilder) -> bool {
    match &mut reports.role {
        Role::OrderEntry(role) => role.find_drop_copies(&reports.saved, &reports.sessions),
        Role::DropCopy(_) | Role::Backfill(_) => false,
    }
}
