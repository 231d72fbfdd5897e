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

pub(crate) use self::open::{Followers, open};
use crate::execution_reports::{ReportBuilder, Role, backfill};
use crate::market_data::BookFollower;
use crate::recovery::{CursorFile, RETIRED};
use crate::session::Session;
use crate::{Failure, checkpoint};

/// Polling interval while no request is pending.
const POLL_IDLE: Duration = Duration::from_millis(10);
/// Polling interval while all sessions stand by.
const POLL_STANDBY: Duration = Duration::from_millis(50);
/// Polling interval while a request is pending.
const POLL_PENDING: Duration = Duration::from_millis(1);
/// Interval at which cancels check again for orders that the view has lacked.
const CANCEL_RETRY: Duration = Duration::from_millis(100);

/// Why a request is rejected while the log does not show the present.
const STALLED: &str =
    "the gateway is not receiving the exchange's events; until it does, it takes only cancels";
pub(crate) const BEHIND: &str = "the gateway is behind the exchange's events; until it has caught \
     up, it takes only cancels and reductions";
pub(crate) const READING: &str = "the gateway is behind the exchange's events and still reading \
     the day; until it has caught up, it takes only cancels and mass cancels";

/// Why the gateway does not follow the log, or no longer.
#[derive(Debug)]
pub(crate) enum Stop {
    /// By a signal.
    Requested,
    /// The gateway must start again, for this reason.
    Again(&'static str),
    Failed(Failure),
}

impl Stop {
    pub(crate) const REPLACED: Self = Self::Again("the node's logs were replaced");
}

impl<T: Into<Failure>> From<T> for Stop {
    fn from(failure: T) -> Self {
        Self::Failed(failure.into())
    }
}

#[derive(Debug)]
pub(crate) struct LogFollower {
    state: Mutex<State>,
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
    /// The follower of order entry, if this is that of the drop copies.
    ahead: Option<Arc<Self>>,
    /// The thread of the drop copies, in the other case.
    trailing: OnceLock<Thread>,
}

#[derive(Debug)]
pub(crate) struct State {
    follower: Follower,
    pub(crate) reports: ReportBuilder,
    freshness: Arc<Freshness>,
    /// The start of the log's last day, and the log's end, when the follower was opened.
    last_day: Option<Position>,
    replay_end: Position,
    /// Until the view first has all that earlier processes did, and a whole day.
    pub(crate) defers_resends: bool,
}

impl State {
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

    /// Whether order entry is closed until the next trading day.
    pub(crate) fn is_day_over(&self) -> bool {
        self.view().day().is_none_or(|day| day.is_over)
    }

    /// Why the view may not show the present, in words for a broker.
    pub(crate) fn stale(&self) -> Option<&'static str> {
        match self.freshness.stale() {
            Some(Stale::Log(_)) => Some(STALLED),
            _ => self.is_behind().then_some(BEHIND),
        }
    }

    pub(crate) fn is_behind(&self) -> bool {
        self.freshness.is_behind() || self.is_replaying() || self.view().is_starting()
    }

    /// A reader after the last event applied, and the log time of that event.
    fn place(&self) -> (Reader, Nanos) {
        (self.follower.events().clone(), self.reports.time)
    }

    /// Whether events of before this process are still unread.
    pub(crate) const fn is_replaying(&self) -> bool {
        self.reports.is_replaying
    }

    /// Whether the view has the ports and orders that the last day has begun with.
    pub(crate) fn has_last_day(&self) -> bool {
        Some(self.events().position()) > self.last_day && !self.view().is_starting()
    }

    /// Applies a batch. Returns whether more was there before it began.
    fn follow(&mut self, books: &BookFollower) -> Result<bool, ViewError> {
        let Self { follower, reports, freshness, replay_end, .. } = self;
        let (start, leads) = (follower.events().position(), reports.role == Role::Orders);
        let end = if leads { follower.events().committed() } else { books.trail.end() };
        if start < end {
            let end = if reports.is_replaying { end.min(*replay_end) } else { end };
            follower.follow_orders(start.plus(BATCH_BYTES).min(end), reports)?;
            if reports.is_replaying && follower.events().position() >= *replay_end {
                reports.is_replaying = false;
                reports.throttle_stopped();
            }
            reports.end_batch();
            checkpoint::write(follower, reports)?;
        }
        if leads {
            books.trail.lead(follower);
        }
        freshness.note(follower.events().position(), follower.events().committed());
        Ok(follower.events().position() < end)
    }
}

fn cursor_of((reader, time): (Reader, Nanos)) -> Result<Option<(Cursor, Nanos)>, StoreError> {
    Ok(Cursor::of(&reader)?.map(|cursor| (cursor, time)))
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
    pub(crate) fn read(&self) -> MutexGuard<'_, State> {
        self.priority.claim();
        self.state.lock()
    }

    /// Whether the log has been stalled for so long that brokers should look elsewhere. The
    /// gateway's own lag does not count: they need it for their cancels.
    pub(crate) fn is_stalled_long(&self) -> bool {
        self.stalled_since.lock().is_some_and(|since| since.elapsed() >= FIX_LOG_STALL.duration())
    }

    /// Makes sure that the cursor file covers an event that has been applied.
    pub(crate) fn cover(&self, event: u64) -> io::Result<()> {
        self.cursor_file.cover(event, || {
            let place = self.state.lock().place();
            cursor_of(place)
        })
    }

    /// Applies a batch. Returns whether a backlog is left.
    fn step(&self) -> bool {
        let mut state = self.state.lock();
        let has_backlog = state.follow(&self.books).map_err(|error| self.books.trail.fail(error));
        if state.defers_resends && !state.is_replaying() && !state.view().is_starting() {
            state.defers_resends = false;
            self.own().for_each(|session| session.handle_deferred(&mut state));
        }
        let is_copy_due = state.reports.copied.take_report();
        MutexGuard::unlock_fair(state);
        if is_copy_due {
            self.wake_copies();
        }
        has_backlog == Ok(true)
    }

    fn wake_copies(&self) {
        if let Some(thread) = self.trailing.get() {
            thread.unpark();
        }
    }

    /// Polls the log, for a task that has other work.
    pub(crate) fn follow(&self) {
        self.ahead.as_ref().inspect(|ahead| ahead.follow());
        if self.freshness.is_behind() || self.step() {
            self.thread.get().inspect(|thread| thread.unpark());
        }
    }

    /// Applies the events that are committed by now, unless the view is stale. Returns whether it
    /// has.
    pub(crate) async fn catch_up(&self) -> bool {
        let end = self.read().events().committed();
        while self.freshness.stale().is_none() {
            let has_backlog = self.ahead.as_ref().is_some_and(|ahead| ahead.step());
            if !(self.step() || has_backlog) || self.read().events().position() >= end {
                return true;
            }
            yield_now().await;
        }
        false
    }

    /// Busy-polls the log. The runtime polls the sockets whenever this yields.
    pub(crate) async fn spin(&self) {
        loop {
            self.follow();
            yield_now().await;
        }
    }

    /// Polls the log on a timer. Returns if the log cannot be read or is replaced; or with `None`
    /// if no session can need this follower.
    ///
    /// It needs a thread of its own: one task that blocks can hold up the runtime's timers.
    pub(crate) fn run(self: &Arc<Self>) -> Option<Stop> {
        let _set_once = self.ahead.as_ref().map(|ahead| ahead.trailing.set(thread::current()));
        let _set_once = self.thread.set(thread::current());
        self.freshness.begin();
        let (mut logged, mut backfilling, mut retried) = (None, None, Instant::now());
        while self.ahead.is_none() || self.sessions.iter().any(|it| it.access.may_be_drop_copy()) {
            let began = Instant::now();
            let has_backlog = self.step();
            let read = self.books.trail.check();
            let tail_state = self.tail.lock().state_after(&read);
            if tail_state == TailState::Replaced {
                self.freshness.note_log(tail_state);
                return Some(Stop::REPLACED);
            } else if let Err(failure) = read {
                return Some(failure.into());
            }
            self.note_log(tail_state, &mut logged);
            let (day, has_gap) = {
                let state = &mut *self.state.lock();
                self.backfill_marked(&state.reports, &mut backfilling);
                (state.day_start(), std::mem::take(&mut state.reports.has_gap))
            };
            // A gateway without reports must keep its cursor within the log too.
            let _logged_with_the_next_report = self.cover(day);
            if has_gap {
                self.tell_of_skipped_events();
            }
            let mut is_pending = false;
            for session in self.own() {
                is_pending |= session.awaits_exchange();
                session.reject_stale();
            }
            if began - retried > CANCEL_RETRY {
                self.own().for_each(|session| session.retry_cancels());
                retried = began;
            }
            // For the orders of ports that have no session here.
            if self.ahead.is_none() && self.state.lock().reports.review_copies() {
                self.wake_copies();
            }
            let stands_by = self.sessions.iter().all(|session| session.stands_by());
            let idle = if stands_by { POLL_STANDBY } else { POLL_IDLE };
            if !has_backlog {
                thread::park_timeout(if is_pending { POLL_PENDING } else { idle });
            } else if self.freshness.is_behind() {
                self.priority.give_way(began.elapsed());
            }
        }
        self.freshness.rest();
        None
    }

    fn own(&self) -> impl Iterator<Item = &Arc<Session>> {
        self.sessions.iter().filter(|it| it.access.is_drop_copy() == self.ahead.is_some())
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
            let (main, thread) = (Arc::clone(self), thread::Builder::new().name("backfill".into()));
            *last = thread.spawn(move || backfill(&main, index)).ok();
        }
    }

    fn tell_of_skipped_events(&self) {
        tracing::error!("reports are missing: events were retired unread");
        for session in self.own().filter(|session| !session.is_removed()) {
            if let Some(seat) = session.seat.as_ref().filter(|_| session.stands_by()) {
                let day = self.read().day_start();
                seat.on_retired(day);
            } else if let Err(failure) = session.journal.add_notice(RETIRED) {
                tracing::error!("{failure}");
            }
            if let Some(connection) = session.connection() {
                connection.log_out(session, "reports may be missing; log on again for a notice");
            }
        }
    }

    fn note_log(&self, log: TailState, logged: &mut Option<Stale>) {
        let mut since = self.stalled_since.lock();
        *since = (log != TailState::Live).then(|| since.unwrap_or_else(Instant::now));
        drop(since);
        self.freshness.note_log(log);
        match self.freshness.stale() {
            now if std::mem::replace(logged, now) == now => {}
            Some(Stale::Reader) if self.ahead.is_some() => {
                tracing::warn!("drop copies are more than 1 s late");
            }
            _ if self.ahead.is_some() => {}
            None => tracing::info!("the event log is current again"),
            Some(why) => {
                tracing::warn!("{why}; orders and replaces are rejected, cancels are forwarded")
            }
        }
    }
}
