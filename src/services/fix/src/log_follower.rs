//! Follows the event log for the sessions' orders, and generates the brokers' reports.
//!
//! A task that gets a message from the exchange polls the log itself, so that a report waits for
//! no other thread. It applies one batch at most, and leaves a backlog to the follower's thread.
//! So a cancel or a heartbeat waits for a few batches, however long the backlog is.

use std::io;
use std::sync::{Arc, OnceLock};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use rialto_broker::priority::Priority;
use rialto_broker::trail::BATCH_BYTES;
use rialto_control_plane::clients::ClientAccess;
use rialto_control_plane::lags::Lags;
use rialto_event_store::freshness::{Freshness, Stale};
use rialto_event_store::{Cursor, LogTail, Reader, StoreError, TailState};
use rialto_market_data::views::{Follower, MarketView, ViewError};
use rialto_protocol::types::Nanos;
use rialto_runtime::deadlines::FIX_LOG_STALL;
use tokio::task::yield_now;

use crate::execution_reports::ReportBuilder;
use crate::gateway::Options;
use crate::market_data::BookFollower;
use crate::recovery::{CursorFile, RETIRED};
use crate::session::Session;
use crate::{Failure, checkpoint};

/// The released name, which `RUST_LOG` filters match.
const LOG_TARGET: &str = "rialto_fix::floor";

/// Polling interval while no request is pending.
const POLL_IDLE: Duration = Duration::from_millis(10);
/// Polling interval while all sessions stand by.
const POLL_STANDBY: Duration = Duration::from_millis(50);
/// Polling interval while a request is pending.
const POLL_PENDING: Duration = Duration::from_millis(1);

/// Why a request is rejected while the log does not show the present.
const STALLED: &str =
    "the gateway is not receiving the exchange's events; until it does, it takes only cancels";
pub(crate) const BEHIND: &str =
    "the gateway is behind the exchange's events; until it has caught up, it takes only cancels";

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
}

#[derive(Debug)]
pub(crate) struct State {
    follower: Follower,
    pub(crate) reports: ReportBuilder,
    freshness: Arc<Freshness>,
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
        self.freshness.stale().map(|why| if why == Stale::Reader { BEHIND } else { STALLED })
    }

    pub(crate) fn is_behind(&self) -> bool {
        self.freshness.is_behind()
    }

    /// A reader after the last event applied, and the log time of that event.
    fn place(&self) -> (Reader, Nanos) {
        (self.follower.events().clone(), self.reports.time)
    }

    /// Applies a batch. Returns whether more was committed before it began.
    fn follow(&mut self, books: &BookFollower) -> Result<bool, ViewError> {
        let Self { follower, reports, freshness } = self;
        let (start, end) = (follower.events().position(), follower.events().committed());
        if start < end {
            follower.follow_orders(start.plus(BATCH_BYTES), reports)?;
            books.trail.lead(follower.events().position());
            reports.end_batch();
            checkpoint::write(follower, reports)?;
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

/// Generates the reports of earlier days that brokers missed while the gateway was down. `next` is
/// the follower that takes over at the start of the log's last day.
fn catch_up(
    reports: &mut ReportBuilder,
    log: Reader,
    next: &Follower,
    freshness: &Freshness,
) -> Result<(), ViewError> {
    // A bust can name an order of any session of the date.
    let before_date = log.last_date().map(|frame| frame.first_sequence - 1);
    let needed = reports.oldest_reported().into_iter().chain(before_date).min();
    let Some(last_reported) = needed else { return Ok(()) };
    let first = next.events().clone().next_frame()?.map(|frame| frame.header.first_sequence);
    if first.is_none_or(|first| first <= last_reported + 1) {
        return Ok(());
    }
    if last_reported + 1 < log.beginning().next_sequence {
        tracing::warn!(
            target: LOG_TARGET,
            "reports are missing: the last reported event is {last_reported}, and the log no \
             longer has the events that follow it"
        );
    }
    let since = time_of_event(log.clone(), last_reported + 1)?;
    let (mut earlier, end) =
        (Follower::of_orders(day_since(log, since)?), next.events().position());
    while earlier.events().position() < end {
        earlier.follow_orders(end.min(earlier.events().position().plus(BATCH_BYTES)), reports)?;
        reports.end_batch();
        freshness.note(earlier.events().position(), earlier.events().committed());
    }
    Ok(())
}

impl LogFollower {
    /// Reads the log to its end. Only the first follower, that of the start, has checkpoints.
    pub(crate) fn open(
        mut tail: LogTail,
        (Options { state: directory, lags, access, .. }, is_first): (&Options, bool),
        cursor_file: Arc<CursorFile>,
        sessions: Vec<Arc<Session>>,
    ) -> Result<Self, Failure> {
        tail.first_state();
        let freshness = lags.reader("fix");
        let candles = is_first.then(|| directory.join("candles"));
        let books = Arc::new(BookFollower::new(tail.events(), candles, lags.reader("fix_books")));
        let served = || sessions.iter().filter(|session| !session.stands_by());
        let new: Vec<_> = served().filter(|session| session.last_reported().is_none()).collect();
        let (follower, saved) = if is_first {
            checkpoint::resume(&tail, directory, &sessions)?
        } else {
            (Follower::of_orders(day_since(tail.events(), Nanos::MAX)?), None)
        };
        let mut reports = saved.unwrap_or_else(|| {
            ReportBuilder::new(sessions.clone(), tail.commands(), directory.clone())
        });
        if is_first {
            reports.ledger.remove_leftovers();
        }
        for session in &sessions {
            session.session_state().outbox.remove_unused_file();
        }
        if reports.sequence == 0 {
            catch_up(&mut reports, tail.events(), &follower, &freshness)?;
        }
        let mut state = State { follower, reports, freshness: Arc::clone(&freshness) };
        books.trail.lead(state.events().position());
        while state.follow(&books)? {}
        freshness.note_log(tail.state());
        // What was retired before the start is for `recovery` to tell.
        state.reports.has_gap = false;
        cursor_file.cover(state.reports.sequence, || cursor_of(state.place()))?;
        let day = state.day_start();
        for session in new {
            let is_lost = !session.had_journal && state.reports.has_lost_journal(session);
            session.begin_at(
                (state.reports.sequence, day),
                state.reports.port(session),
                is_lost,
            )?;
        }
        served().try_for_each(|session| session.recall_answers())?;
        let (state, thread) = (Mutex::new(state), OnceLock::new());
        let (tail, stalled_since) = (Mutex::new(tail), Mutex::new(None));
        Ok(Self {
            priority: Priority::default(),
            state,
            tail,
            stalled_since,
            cursor_file,
            sessions,
            freshness,
            books,
            lags: lags.clone(),
            access: Arc::clone(access),
            thread,
        })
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
        MutexGuard::unlock_fair(state);
        has_backlog == Ok(true)
    }

    /// Polls the log, for a task that has other work.
    pub(crate) fn follow(&self) {
        if self.freshness.is_behind() || self.step() {
            self.thread.get().inspect(|thread| thread.unpark());
        }
    }

    /// Applies the events that are committed by now, unless the view is stale. Returns whether it
    /// has.
    pub(crate) async fn catch_up(&self) -> bool {
        let end = self.read().events().committed();
        while self.freshness.stale().is_none() {
            if !self.step() || self.read().events().position() >= end {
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

    /// Polls the log on a timer. Returns only if the log cannot be read, or is replaced.
    ///
    /// It needs a thread of its own: one task that blocks can hold up the runtime's timers.
    pub(crate) fn run(&self) -> Stop {
        let _set_once = self.thread.set(thread::current());
        self.freshness.begin();
        let mut logged = None;
        loop {
            let began = Instant::now();
            let has_backlog = self.step();
            let read = self.books.trail.check();
            let tail_state = self.tail.lock().state_after(&read);
            if tail_state == TailState::Replaced {
                self.freshness.note_log(tail_state);
                return Stop::REPLACED;
            } else if let Err(failure) = read {
                return failure.into();
            }
            self.note_log(tail_state, &mut logged);
            let (day, has_gap) = {
                let state = &mut *self.state.lock();
                (state.day_start(), std::mem::take(&mut state.reports.has_gap))
            };
            // A gateway without reports must keep its cursor within the log too.
            let _logged_with_the_next_report = self.cover(day);
            if has_gap {
                self.tell_of_skipped_events();
            }
            let mut is_pending = false;
            for session in &self.sessions {
                is_pending |= session.awaits_exchange();
                session.reject_stale();
            }
            let stands_by = self.sessions.iter().all(|session| session.stands_by());
            let idle = if stands_by { POLL_STANDBY } else { POLL_IDLE };
            if !has_backlog {
                thread::park_timeout(if is_pending { POLL_PENDING } else { idle });
            } else if self.freshness.is_behind() {
                self.priority.give_way(began.elapsed());
            }
        }
    }

    fn tell_of_skipped_events(&self) {
        tracing::error!(target: LOG_TARGET, "reports are missing: events were retired unread");
        for session in self.sessions.iter().filter(|session| !session.is_removed()) {
            if let Some(seat) = session.seat.as_ref().filter(|_| session.stands_by()) {
                let day = self.read().day_start();
                seat.on_retired(day);
            } else if let Err(failure) = session.journal.add_notice(RETIRED) {
                tracing::error!(target: LOG_TARGET, "{failure}");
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
            None => tracing::info!(target: LOG_TARGET, "the event log is current again"),
            Some(why) => tracing::warn!(
                target: LOG_TARGET,
                "{why}; orders and replaces are rejected, cancels are forwarded"
            ),
        }
    }
}
