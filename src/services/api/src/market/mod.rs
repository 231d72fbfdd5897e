//! The orders and accounts of the server's firm. One follower thread applies the event log to them,
//! and skips the orders of other firms; all other threads only read.

pub(crate) mod books;
pub(crate) mod day_start;
pub(crate) mod fair_shares;
pub(crate) mod pending;
pub(crate) mod tape;
pub(crate) mod term;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use rialto_broker::ledger::{Answer, Change, Ledger, Scope};
use rialto_broker::priority::Priority;
use rialto_broker::session::{ANSWER_MAX, is_barrier};
use rialto_broker::trail::BATCH_BYTES;
use rialto_control_plane::ControlPlane;
use rialto_control_plane::lags::Lags;
use rialto_event_store::checkpoint::Checkpoint;
use rialto_event_store::freshness::{Freshness, Stale};
use rialto_event_store::{LogRecord, LogTail, Reader, TailState};
use rialto_market_data::views::{Follower, Instrument, MarketView, OrderSide, ViewError};
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{Nanos, OrderRef, PortName, Position};
use rialto_runtime::agent::real_time;
use rialto_runtime::sync::lock;
use tokio::time::{sleep, timeout};

use crate::market::books::{BookFollower, Books, find};
use crate::market::day_start::DayStart;
use crate::market::fair_shares::Limits;
use crate::market::pending::Pending;
use crate::market::term::Term;
use crate::wire::error::{ApiError, not_live};

/// Poll interval while the log is idle. [`Market::wake`] cuts it short.
const IDLE_POLL: Duration = Duration::from_millis(10);
/// Poll interval while a request is pending.
const PENDING_POLL: Duration = Duration::from_millis(1);
/// Closed orders are spilled after this time, or these bytes of log: a transaction writes nearly
/// the same pages of the indexes, however few rows it has.
const SPILL_EVERY: (Duration, u64) = (Duration::from_millis(100), 4 * BATCH_BYTES);

/// The inputs of the market.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    pub(crate) plane: ControlPlane,
    pub(crate) lags: Lags,
    /// The directory in which candles are stored.
    pub(crate) candles: PathBuf,
    /// The order-entry port (login) that this server uses.
    pub(crate) port: Option<PortName>,
    /// Whether any client can authenticate, so that accounts must be tracked.
    pub(crate) tracks_accounts: bool,
    /// Whether the servers of other hosts use the same port while their nodes lead.
    pub(crate) shares_port: bool,
}

/// The market's state, and the requests that wait for an answer from the log.
#[derive(Debug)]
pub(crate) struct Market {
    state: RwLock<State>,
    priority: Priority,
    pending: Mutex<Pending>,
    /// Only the follower thread uses it.
    tail: Mutex<LogTail>,
    pub(crate) books: Arc<BookFollower>,
    pub(crate) day_start: DayStart,
    freshness: Arc<Freshness>,
    /// See [`State::lacks_day`].
    lacks_day: AtomicBool,
    /// See [`Limits::is_firm_stopped`]. Orders read it without the lock.
    is_firm_stopped: AtomicBool,
    /// The log time of a command that was committed before the follower last reached the log's end.
    followed: AtomicU64,
    is_replaced: AtomicBool,
    directory: PathBuf,
    follower: OnceLock<Thread>,
    stop: AtomicBool,
}

#[derive(Debug)]
pub(crate) struct State {
    follower: Follower,
    pub(crate) ledger: Ledger,
    pub(crate) books: Arc<BookFollower>,
    pub(crate) limits: Limits,
    /// `None` for a server with a port of its own.
    term: Option<Term>,
    /// The cluster's number of the last term whose start is in the log.
    pub(crate) logged_term: Option<u32>,
    spill_due: (Instant, Position),
}

/// The frames of one step.
#[derive(Debug, Default)]
struct Batch {
    /// Whether more were committed before the step.
    has_backlog: bool,
    /// This server's barriers in them.
    barriers: usize,
    /// If a term began in them, the answers before it.
    of_last_term: Option<Vec<Answer>>,
}

/// The parts of a [`State`] that events change.
struct Step<'a> {
    ledger: &'a mut Ledger,
    limits: &'a mut Limits,
    term: &'a mut Option<Term>,
    logged_term: &'a mut Option<u32>,
    batch: Batch,
}

impl OrderSide for Step<'_> {
    fn skips(&mut self, header: &EventHeader, record: &LogRecord<'_>) -> bool {
        self.ledger.skips(header, record)
    }

    fn apply(&mut self, event: &Event<'_>, header: &EventHeader, record: &LogRecord<'_>) {
        let (ledger, batch, time) = (&mut *self.ledger, &mut self.batch, record.header.time);
        if let Event::TermStarted(started) = event {
            *self.logged_term = Some(started.term);
            if let Some(term) = self.term {
                *term = term.next(time, real_time());
                batch.of_last_term.get_or_insert_with(|| ledger.take_answers());
            }
        }
        ledger.apply(event, header, record.sequence, time);
        self.limits.apply(event);
        batch.barriers += usize::from(ledger.is_own_port(header.port) && is_barrier(event));
    }
}

impl Source {
    /// A ledger with the date's sessions before the one of `next`, whose trades can be busted.
    fn ledger_before(&self, next: &Reader, freshness: &Freshness) -> Result<Ledger, ViewError> {
        let mut ledger = Ledger::new(self.port, self.tracks_accounts)
            .spilling(self.candles.clone(), Scope::Account);
        let (mut earlier, end) = (Follower::of_orders(next.clone()), next.position());
        if let Some(first) = next.last_date().filter(|_| self.tracks_accounts) {
            earlier.begin_at(first.start)?;
        }
        while earlier.events().position() < end {
            let batch_end = end.min(earlier.events().position().plus(BATCH_BYTES));
            earlier.follow_orders(batch_end, &mut ledger)?;
            drop((ledger.take_answers(), ledger.take_changes()));
            ledger.spill(|_| false);
            freshness.note(earlier.events().position(), next.committed());
        }
        Ok(ledger)
    }

    /// Replays the log to its end.
    fn replay(&self, log: Reader, freshness: &Freshness) -> Result<State, ViewError> {
        let (books, began) =
            BookFollower::replay(&log, &self.candles, self.lags.reader("api_books"))?;
        let tracked = format!("{:?}", (self.port, self.tracks_accounts));
        let file = Checkpoint::new(self.candles.join("checkpoint"), tracked);
        let (mut follower, saved) = Follower::resume_orders(log, file, |_| None)?;
        let (ledger, limits, logged_term) = if let Some(saved) = saved {
            saved
        } else {
            // The days that the server has missed have the former names of carried orders.
            let last_day = follower.events().position();
            follower.begin_at(began.map_or(last_day, |began| began.min(last_day)))?;
            (self.ledger_before(follower.events(), freshness)?, Limits::of_port(self.port), None)
        };
        ledger.remove_leftovers();
        // This server's own predecessor has used the port too.
        let term =
            self.shares_port.then(|| Term::default().next(follower.view().time(), real_time()));
        let (books, spill_due) = (Arc::new(books), (Instant::now(), Position::FIRST));
        let mut state = State { follower, ledger, books, limits, term, logged_term, spill_due };
        loop {
            let batch = state.follow(freshness)?;
            // No client is connected yet, and a whole day's answers and changes would take much
            // memory.
            drop((state.ledger.take_answers(), state.ledger.take_changes()));
            state.checkpoint()?;
            if !batch.has_backlog {
                return Ok(state);
            }
        }
    }
}

impl State {
    pub(crate) fn view(&self) -> &MarketView {
        self.follower.view()
    }

    /// A reader of the event log.
    pub(crate) fn events(&self) -> Reader {
        self.follower.events().clone()
    }

    pub(crate) fn term(&self) -> Term {
        self.term.unwrap_or_default()
    }

    pub(crate) fn is_day_over(&self) -> bool {
        self.view().day().is_some_and(|day| day.is_over)
    }

    /// Looks up an instrument by the symbol in a request.
    pub(crate) fn find(&self, symbol: &str) -> Result<&Instrument, ApiError> {
        find(self.view(), symbol)
    }

    /// Whether the log lacks the start of the day, so that the state stays empty until the next.
    fn lacks_day(&self) -> bool {
        self.view().day().is_none() && self.follower.events().beginning().next_sequence > 1
    }

    /// Writes a checkpoint if one is due. It needs no write lock, so requests go on meanwhile.
    fn checkpoint(&self) -> Result<(), ViewError> {
        if self.follower.is_checkpoint_due() {
            self.follower.checkpoint(&(&self.ledger, &self.limits, self.logged_term))?;
        }
        Ok(())
    }

    fn follow(&mut self, freshness: &Freshness) -> Result<Batch, ViewError> {
        let Self { follower, ledger, books, limits, term, logged_term, spill_due } = self;
        let (start, end) = (follower.events().position(), follower.events().committed());
        if (Instant::now() >= spill_due.0 || start >= spill_due.1) && !follower.view().is_starting()
        {
            // The changes of the last batch are published by now.
            ledger.spill(|_| true);
            *spill_due = (Instant::now() + SPILL_EVERY.0, start.plus(SPILL_EVERY.1));
        }
        let mut step = Step { ledger, limits, term, logged_term, batch: Batch::default() };
        // Each batch of a backlog is full, and a cancel waits for its end.
        follower.follow_orders(start.plus(BATCH_BYTES / 4), &mut step)?;
        let log = follower.events();
        books.trail.lead(follower);
        freshness.note(log.position(), log.committed());
        Ok(Batch { has_backlog: log.position() < end, ..step.batch })
    }
}

impl Market {
    /// Waits for the log and replays it to its end. `None` if `stop` is set first.
    pub(crate) fn open(source: &Source, stop: &AtomicBool) -> Result<Option<Arc<Self>>, ViewError> {
        let Some(mut tail) = source.plane.await_logs(stop)? else { return Ok(None) };
        tail.first_state();
        let freshness = source.lags.reader("api");
        let state = source.replay(tail.events(), &freshness)?;
        freshness.note_log(tail.state_now());
        let mut pending = Pending::default();
        pending.begin_term(state.term().count);
        let day_start = DayStart::default();
        day_start.note(state.view().is_starting());
        Ok(Some(Arc::new(Self {
            day_start,
            priority: Priority::default(),
            pending: Mutex::new(pending),
            books: Arc::clone(&state.books),
            freshness,
            lacks_day: AtomicBool::new(state.lacks_day()),
            is_firm_stopped: AtomicBool::new(state.limits.is_firm_stopped()),
            followed: AtomicU64::new(0),
            state: RwLock::new(state),
            tail: Mutex::new(tail),
            is_replaced: AtomicBool::new(false),
            directory: source.candles.clone(),
            follower: OnceLock::new(),
            stop: AtomicBool::new(false),
        })))
    }

    /// Takes the read lock. The follower is blocked while the caller holds it.
    pub(crate) fn read(&self) -> RwLockReadGuard<'_, State> {
        self.priority.claim();
        self.state.read()
    }

    /// See [`Ledger::trace`].
    pub(crate) fn trace(&self, order: OrderRef, predecessor: OrderRef) {
        self.state.write().ledger.trace(order, predecessor);
    }

    /// Like [`Market::read`], but fails while the state may be out of date.
    pub(crate) fn live(&self) -> Result<RwLockReadGuard<'_, State>, ApiError> {
        let state = self.check_live().map(|()| self.read())?;
        (!state.view().is_starting()).then_some(state).ok_or_else(not_live)
    }

    /// Fails while the state may be out of date.
    pub(crate) fn check_live(&self) -> Result<(), ApiError> {
        self.is_live().then_some(()).ok_or_else(not_live)
    }

    /// Whether the state shows the present.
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
        let end = self.read().follower.events().committed();
        while self.is_live() && self.read().follower.events().position() < end {
            self.wake();
            sleep(PENDING_POLL).await;
        }
    }

    /// Whether streams wait for a server that is not live, instead of closing.
    pub(crate) fn is_settling(&self) -> bool {
        self.day_start.is_recent() && self.is_log_live()
    }

    /// Whether the node's log shows the present, even if this server is behind it.
    pub(crate) fn is_log_live(&self) -> bool {
        !matches!(self.freshness.stale(), Some(Stale::Log(_)))
            && !self.lacks_day.load(Ordering::Relaxed)
    }

    /// Whether the books show the present too.
    pub(crate) fn are_books_live(&self) -> bool {
        self.is_live() && !self.books.trail.freshness.is_behind()
    }

    /// Waits until the books have all that clients were told of their orders. Fails while they may
    /// be out of date.
    pub(crate) async fn await_books(&self) -> Result<(), ApiError> {
        (self.is_live() && self.books.trail.catch_up().await).then_some(()).ok_or_else(not_live)
    }

    /// Takes the read lock of the books after [`Market::await_books`].
    pub(crate) async fn live_books(&self) -> Result<RwLockReadGuard<'_, Books>, ApiError> {
        self.await_books().await.map(|()| self.books.read())
    }

    /// Waits until the node has committed a command that is later than this call. An idle one
    /// commits a tick each second.
    pub(crate) async fn await_commit(&self) -> Result<(), ApiError> {
        let followed = || self.followed.load(Ordering::Acquire);
        // A wall clock that is ahead of log time must not make a live log look stalled.
        let seen = followed();
        let called = real_time().0.clamp(seen, seen + 2 * Nanos::SECOND.0);
        let committed = async {
            while followed() <= called {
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

    /// Follows the log until [`Market::stop`] or until the log is replaced, and passes account
    /// changes to `publish`.
    pub(crate) fn follow(&self, publish: impl Fn(&[Change], &State)) -> Result<(), ViewError> {
        let _set_once = self.follower.set(thread::current());
        let mut tail = lock(&self.tail);
        self.freshness.begin();
        let mut logged = (false, None);
        while !self.stop.load(Ordering::Relaxed) {
            let began = Instant::now();
            let stepped = self.books.trail.check().and_then(|()| self.step(&publish));
            if let (Ok(false), Some(Nanos(time))) = (&stepped, tail.log_time()) {
                self.followed.store(time, Ordering::Release);
            }
            let log = tail.state_after(&stepped);
            self.freshness.note_log(log);
            if log == TailState::Replaced {
                tracing::warn!("the node's logs were replaced; starting again with them");
                self.is_replaced.store(true, Ordering::Relaxed);
                break;
            }
            self.log_change(&mut logged);
            if !stepped? {
                let is_awaited = self.pending().is_awaited();
                thread::park_timeout(if is_awaited { PENDING_POLL } else { IDLE_POLL });
            } else if self.freshness.is_behind() {
                self.priority.give_way(began.elapsed());
            }
        }
        Ok(())
    }

    fn log_change(&self, logged: &mut (bool, Option<Stale>)) {
        match (self.lacks_day.load(Ordering::Relaxed), self.freshness.stale()) {
            now if std::mem::replace(logged, now) == now => {}
            (true, _) => tracing::warn!(
                "the event log lacks the day's beginning; answering 503 until the next day"
            ),
            (_, Some(why)) => tracing::warn!("{why}; answering 503 meanwhile, except to cancels"),
            (_, None) => tracing::info!("the event log is current"),
        }
    }

    /// Runs the thread of the books until [`Market::stop`].
    pub(crate) fn follow_books(&self) {
        self.books.follow(&self.stop);
    }

    pub(crate) fn stop(&self) {
        self.stop.store(true, Ordering::Relaxed);
        self.wake();
    }

    /// Applies a batch. Returns whether a backlog is left.
    fn step(&self, publish: &impl Fn(&[Change], &State)) -> Result<bool, ViewError> {
        let mut state = self.state.write();
        let Batch { has_backlog, barriers, of_last_term } = state.follow(&self.freshness)?;
        let (answers, is_starting) = (state.ledger.take_answers(), state.view().is_starting());
        let changes = if is_starting { Vec::new() } else { state.ledger.take_changes() };
        self.day_start.note(is_starting);
        self.lacks_day.store(state.lacks_day(), Ordering::Relaxed);
        self.is_firm_stopped.store(state.limits.is_firm_stopped(), Ordering::Relaxed);
        RwLockWriteGuard::unlock_fair(state);
        if let Some(earlier) = of_last_term {
            let term = self.read().term();
            let mut pending = self.pending();
            for answer in earlier {
                pending.deliver(answer);
            }
            pending.begin_term(term.count);
        }
        if !answers.is_empty() || barriers > 0 {
            let mut pending = self.pending();
            for answer in answers {
                pending.deliver(answer);
            }
            for _ in 0..barriers {
                pending.pass_barrier();
            }
        }
        let state = self.state.read();
        if !changes.is_empty() {
            publish(&changes, &state);
        }
        state.checkpoint().map(|()| has_backlog)
    }
}
