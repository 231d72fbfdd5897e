//! The orders and accounts of the server's firm. The `follower` applies the event log to them, and
//! skips the orders of other firms; everything else only reads.

pub(crate) mod books;
pub(crate) mod day_start;
pub(crate) mod fair_shares;
mod follower;
#[cfg(test)]
mod long;
pub(crate) mod pending;
mod state;
pub(crate) mod tape;
pub(crate) mod term;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::thread::Thread;
use std::time::Duration;

pub(crate) use follower::Publisher;
use parking_lot::{RwLock, RwLockReadGuard};
use rialto_broker::priority::Priority;
use rialto_broker::session::ANSWER_MAX;
use rialto_event_store::LogTail;
use rialto_event_store::freshness::{Freshness, Stale};
use rialto_market_data::views::ViewError;
use rialto_protocol::types::{Nanos, OrderRef};
use rialto_runtime::agent::real_time;
use rialto_runtime::sync::lock;
pub(crate) use state::{MarketSettings, State};
use tokio::time::{sleep, timeout};

use crate::market::books::{BookFollower, Books};
use crate::market::day_start::DayStart;
use crate::market::pending::Pending;
use crate::wire::error::{ApiError, not_live};

/// Poll interval while the log is idle. [`Market::wake`] cuts it short.
const IDLE_POLL: Duration = Duration::from_millis(10);
/// Poll interval while a request is pending.
const PENDING_POLL: Duration = Duration::from_millis(1);

/// The market's state, and the requests that wait for an answer from the log.
#[derive(Debug)]
pub(crate) struct Market {
    state: RwLock<State>,
    /// Lets requests overtake a follower that works off a backlog, at the lock of `state`.
    priority: Priority,
    /// Has a lock of its own, so that sending a request does not wait for a batch of events.
    pending: Mutex<Pending>,
    /// Locked from the reading of a batch until its changes are published, so that batches stay in
    /// order. It is taken before all other locks, and is `None` unless the follower thread runs.
    publisher: parking_lot::Mutex<Option<Publisher>>,
    /// Only the follower thread uses it.
    tail: Mutex<LogTail>,
    pub(crate) books: Arc<BookFollower>,
    pub(crate) day_start: DayStart,
    freshness: Arc<Freshness>,
    /// See [`State::lacks_day`].
    lacks_day: AtomicBool,
    /// A copy of the same flag in [`State::limits`], which orders read without the lock.
    is_firm_stopped: AtomicBool,
    /// The log time of a command that was committed before the follower last reached the log's end.
    caught_up_to: AtomicU64,
    is_replaced: AtomicBool,
    directory: PathBuf,
    /// The follower thread, for [`Market::wake`].
    follower: OnceLock<Thread>,
    stop: AtomicBool,
}

impl Market {
    /// Waits for the log and replays it to its end. `None` if `stop` is set first.
    pub(crate) fn open(
        settings: &MarketSettings,
        stop: &AtomicBool,
    ) -> Result<Option<Arc<Self>>, ViewError> {
        let Some(mut tail) = settings.plane.await_logs(stop)? else { return Ok(None) };
        // On a host that follows, this waits a moment for the leader's first commit.
        tail.first_state();
        let freshness = settings.lags.reader("api");
        let state = State::replay(settings, tail.events(), &freshness)?;
        freshness.note_log(tail.state_now());
        let mut pending = Pending::default();
        pending.begin_term(state.term().count);
        let day_start = DayStart::default();
        day_start.set_under_way(state.view().is_starting());
        Ok(Some(Arc::new(Self {
            day_start,
            priority: Priority::default(),
            pending: Mutex::new(pending),
            books: Arc::clone(&state.books),
            freshness,
            lacks_day: AtomicBool::new(state.lacks_day()),
            is_firm_stopped: AtomicBool::new(state.limits.is_firm_stopped()),
            caught_up_to: AtomicU64::new(0),
            state: RwLock::new(state),
            publisher: parking_lot::Mutex::new(None),
            tail: Mutex::new(tail),
            is_replaced: AtomicBool::new(false),
            directory: settings.directory.clone(),
            follower: OnceLock::new(),
            stop: AtomicBool::new(false),
        })))
    }

    /// Takes the read lock. The follower is blocked while the caller holds it.
    pub(crate) fn read(&self) -> RwLockReadGuard<'_, State> {
        self.priority.claim();
        self.state.read()
    }

    /// Records the order that a carried one has replaced.
    pub(crate) fn trace(&self, order: OrderRef, predecessor: OrderRef) {
        self.state.write().ledger.trace(order, predecessor);
    }

    /// Like [`Market::read`], but fails while the state may be out of date.
    pub(crate) fn live(&self) -> Result<RwLockReadGuard<'_, State>, ApiError> {
        self.check_live()?;
        let state = self.read();
        // A day's start may have begun between the check and the lock.
        if state.view().is_starting() { Err(not_live()) } else { Ok(state) }
    }

    /// Fails while the state may be out of date.
    pub(crate) fn check_live(&self) -> Result<(), ApiError> {
        if self.is_live() { Ok(()) } else { Err(not_live()) }
    }

    /// Whether the state is current: the node commits, this server keeps up with it, and no day is
    /// starting.
    pub(crate) fn is_live(&self) -> bool {
        self.freshness.stale().is_none()
            && !self.lacks_day.load(Ordering::Relaxed)
            && !self.day_start.is_under_way()
    }

    /// Whether the kill switch has stopped the server's firm, as far as the log is read.
    pub(crate) fn is_firm_stopped(&self) -> bool {
        self.is_firm_stopped.load(Ordering::Relaxed)
    }

    /// Waits until the state has all that is committed by now, or is no longer live.
    pub(crate) async fn catch_up(&self) {
        let end = self.read().events().committed();
        while self.is_live() && self.read().events().position() < end {
            self.wake();
            sleep(PENDING_POLL).await;
        }
    }

    /// Whether a day's start explains that the state is not live. Streams then wait instead of
    /// closing.
    pub(crate) fn is_settling(&self) -> bool {
        self.day_start.is_recent() && self.is_log_live()
    }

    /// Whether the node's log is current, even if this server is behind it.
    pub(crate) fn is_log_live(&self) -> bool {
        !matches!(self.freshness.stale(), Some(Stale::Log(_)))
            && !self.lacks_day.load(Ordering::Relaxed)
    }

    /// Whether the books are current too.
    pub(crate) fn are_books_live(&self) -> bool {
        self.is_live() && !self.books.trail.freshness.is_behind()
    }

    /// Waits until the books have every event that the ledger has, so that a client finds its own
    /// order in them. Fails while they may be out of date.
    pub(crate) async fn await_books(&self) -> Result<(), ApiError> {
        self.check_live()?;
        if self.books.trail.catch_up().await { Ok(()) } else { Err(not_live()) }
    }

    /// Takes the read lock of the books after [`Market::await_books`].
    pub(crate) async fn live_books(&self) -> Result<RwLockReadGuard<'_, Books>, ApiError> {
        self.await_books().await.map(|()| self.books.read())
    }

    /// Waits until the node has committed a command that is later than this call. An idle node
    /// commits a tick each second.
    pub(crate) async fn await_commit(&self) -> Result<(), ApiError> {
        let caught_up_to = || self.caught_up_to.load(Ordering::Acquire);
        // A wall clock that is ahead of log time must not make a live log look stalled.
        let seen = caught_up_to();
        let called = real_time().0.clamp(seen, seen + 2 * Nanos::SECOND.0);
        let committed = async {
            while caught_up_to() <= called {
                self.check_live()?;
                sleep(IDLE_POLL).await;
            }
            Ok(())
        };
        timeout(ANSWER_MAX, committed).await.map_err(|_| not_live())?
    }

    /// Whether other logs have taken the place of the node's. The program must start again then.
    pub(crate) fn is_replaced(&self) -> bool {
        self.is_replaced.load(Ordering::Relaxed)
    }

    /// A directory that this server alone writes to.
    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Makes the follower poll the log now.
    pub(crate) fn wake(&self) {
        if let Some(thread) = self.follower.get() {
            thread.unpark();
        }
    }

    /// The requests that wait for an answer from the log.
    pub(crate) fn pending(&self) -> MutexGuard<'_, Pending> {
        lock(&self.pending)
    }

    /// Runs the thread of the books until [`Market::stop`].
    pub(crate) fn follow_books(&self) {
        self.books.follow(&self.stop);
    }

    pub(crate) fn stop(&self) {
        self.stop.store(true, Ordering::Relaxed);
        self.wake();
    }
}
