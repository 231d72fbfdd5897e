//! The in-memory market and accounts. One follower thread applies the event log to them; all other
//! threads only read.

use std::cell::Cell;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock, RwLockReadGuard};
use std::thread::{self, Thread};
use std::time::Duration;

use axum::http::StatusCode;
use rialto_broker::ledger::{Answer, Change, Ledger, Scope};
use rialto_broker::session::{ANSWER_MAX, is_barrier};
use rialto_control_plane::ControlPlane;
use rialto_event_store::checkpoint::Checkpoint;
use rialto_event_store::{LogRecord, LogTail, Reader, TailState};
use rialto_market_data::views::{
    Candle, CandleError, Follower, Instrument, MarketView, Resolution, TradeSettings, Trades,
    ViewError,
};
use rialto_protocol::types::event::{EventHeader, LogEvent};
use rialto_protocol::types::{InstrumentId, Nanos, OrderRef, PortName, Symbol};
use rialto_runtime::agent::real_time;
use rialto_runtime::sync::lock;
use tokio::time::{sleep, timeout};

use crate::error::ApiError;
use crate::pending::Pending;
use crate::shares::Limits;
use crate::tape::Tape;
use crate::term::Term;

/// Frames applied per batch. Readers are blocked during a batch.
const BATCH_FRAMES: usize = 64;
/// Poll interval while the log is idle. [`Market::wake`] cuts it short.
const IDLE_POLL: Duration = Duration::from_millis(10);
/// Poll interval while a request is pending.
const PENDING_POLL: Duration = Duration::from_millis(1);
/// Pause between two full batches, so that readers can take the lock.
const BATCH_PAUSE: Duration = Duration::from_micros(20);

/// The inputs of the market.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    pub(crate) plane: ControlPlane,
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
    pending: Mutex<Pending>,
    /// Only the follower thread uses it.
    tail: Mutex<LogTail>,
    is_live: AtomicBool,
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
    pub(crate) tape: Tape,
    pub(crate) limits: Limits,
    /// `None` for a server with a port of its own.
    term: Option<Term>,
    /// The cluster's number of the last term whose start is in the log.
    pub(crate) logged_term: Option<u32>,
    /// The name of the market's time zone; empty for UTC.
    pub(crate) time_zone: String,
}

/// The frames of one step.
#[derive(Debug, Default)]
struct Batch {
    /// [`BATCH_FRAMES`] unless the end of the log was reached.
    frames: usize,
    /// This server's barriers in them.
    barriers: usize,
    /// If a term began in them, the answers before it.
    of_last_term: Option<Vec<Answer>>,
}

/// The error while the state may be out of date.
pub(crate) fn not_live() -> ApiError {
    let message = "this server's view of the exchange is not current; the request was not \
        executed and can be retried, also at another server";
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "NOT_LIVE", message).with_retry_after(1)
}

impl Source {
    /// A ledger with the date's sessions before the one of `next`, whose trades can be busted.
    fn ledger_before(&self, log: &mut Reader, next: &Follower) -> Result<Ledger, ViewError> {
        let mut ledger = Ledger::new(self.port, self.tracks_accounts)
            .spilling(self.candles.clone(), Scope::Account);
        let end = next.events().position();
        let Some(first) = log.last_date().filter(|_| self.tracks_accounts) else {
            return Ok(ledger);
        };
        log.seek(first.start)?;
        while let Some(frame) = log.next_frame_if(|frame| frame.header.start < end)? {
            for LogRecord { lines, sequence, .. } in frame.records().flatten() {
                if let Some((event, header)) =
                    LogEvent::parse(lines).ok().zip(EventHeader::view(lines))
                {
                    ledger.apply_logged(&event, header, sequence, frame.header.time);
                }
            }
            drop((ledger.take_answers(), ledger.take_changes()));
            ledger.spill(|_| false);
        }
        Ok(ledger)
    }

    /// Replays the log to its end.
    fn replay(&self, tail: &LogTail) -> Result<State, ViewError> {
        let settings = TradeSettings {
            directory: Some(self.candles.clone()),
            tape_max: 0,
            ..TradeSettings::default()
        };
        let tracked = format!("{:?}", (self.port, self.tracks_accounts));
        let file = Checkpoint::new(self.candles.join("checkpoint"), tracked);
        let (follower, saved) = Follower::resume(tail.events(), Some(settings), file, |_| None)?;
        let (ledger, tape, limits, logged_term, time_zone) = if let Some(saved) = saved {
            saved
        } else {
            let ledger =
                tail.events().despite_retention(|log| self.ledger_before(log, &follower))?;
            (ledger, Tape::default(), Limits::of_port(self.port), None, String::new())
        };
        ledger.remove_leftovers();
        // This server's own predecessor has used the port too.
        let term =
            self.shares_port.then(|| Term::default().next(follower.view().time(), real_time()));
        let mut state = State { follower, ledger, tape, limits, term, logged_term, time_zone };
        while state.follow()?.frames > 0 {
            // No client is connected yet, and a whole day's answers and changes would take much
            // memory.
            drop((state.ledger.take_answers(), state.ledger.take_changes()));
        }
        if state.has_whole_log() && !state.trades().has_ended_sessions() {
            state.tape.mark_complete();
        }
        Ok(state)
    }
}

impl State {
    pub(crate) fn view(&self) -> &MarketView {
        self.follower.view()
    }

    pub(crate) fn trades(&self) -> &Trades {
        self.follower.trades().expect("the follower was created with trades")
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
        let known = Symbol::new(symbol).and_then(|symbol| self.view().find(symbol));
        known.ok_or_else(|| {
            let message = "unknown symbol; GET /v1/products lists the instruments";
            ApiError::new(StatusCode::NOT_FOUND, "UNKNOWN_SYMBOL", message)
        })
    }

    /// The first `count` candles within `times`, or the last `count` if `is_last`. Reads day by day
    /// until there are enough.
    pub(crate) fn candles(
        &self,
        instrument: InstrumentId,
        resolution: Resolution,
        times: Range<Nanos>,
        (count, is_last): (usize, bool),
    ) -> Result<Vec<Candle>, CandleError> {
        let mut bounds = vec![times.start];
        if resolution != Resolution::Day {
            let days = self.trades().days(instrument)?;
            let starts = days.iter().skip(1).map(|(_, day)| day.time);
            bounds.extend(starts.filter(|start| times.contains(start)));
        }
        bounds.push(times.end);
        let mut days: Vec<_> = bounds.windows(2).map(|day| day[0]..day[1]).collect();
        if is_last {
            days.reverse();
        }
        let mut found = Vec::new();
        for day in days {
            let mut candles = self.trades().candles(instrument, resolution, day)?;
            if is_last {
                candles.reverse();
            }
            found.extend(candles);
            if found.len() >= count {
                break;
            }
        }
        found.truncate(count);
        if is_last {
            found.reverse();
        }
        Ok(found)
    }

    fn has_whole_log(&self) -> bool {
        self.follower.events().beginning().next_sequence <= 1
    }

    /// Whether the log lacks the start of the day, so that the state stays empty until the next.
    fn lacks_day(&self) -> bool {
        self.view().day().is_none() && !self.has_whole_log()
    }

    fn follow(&mut self) -> Result<Batch, ViewError> {
        let Self { follower, ledger, tape, limits, term, logged_term, time_zone } = self;
        // The changes of the last batch are published by now.
        ledger.spill(|_| true);
        if follower.is_checkpoint_due() {
            follower.checkpoint(&(
                &*ledger,
                tape.shortened(),
                &*limits,
                *logged_term,
                &*time_zone,
            ))?;
        }
        let (mut barriers, mut of_last_term) = (0, None);
        let has_day_ended = Cell::new(false);
        let mut apply =
            |event: &LogEvent<'_>, header: &EventHeader, record: &LogRecord<'_>, time| {
                has_day_ended.update(|had| had || matches!(event, LogEvent::DayEnded(_)));
                let sequence = record.sequence;
                if let LogEvent::TermStarted(started) = event {
                    *logged_term = Some(started.term);
                    if let Some(term) = term {
                        *term = term.next(time, real_time());
                        of_last_term.get_or_insert_with(|| ledger.take_answers());
                    }
                }
                if let LogEvent::TimeZoneSet(zone) = event {
                    *time_zone = String::from_utf8_lossy(zone.name.trim_ascii()).into();
                }
                ledger.apply_logged(event, header, sequence, time);
                tape.apply(event, header, sequence, time);
                limits.apply(event);
                barriers +=
                    usize::from(is_barrier(&event.released()) && ledger.is_own_port(header.port));
            };
        let mut frames = 0;
        while frames < BATCH_FRAMES && follower.follow_records(1, &mut apply)? > 0 {
            // The next day's start forgets the expired orders, so they are published before it.
            frames = if has_day_ended.get() { BATCH_FRAMES } else { frames + 1 };
        }
        Ok(Batch { frames, barriers, of_last_term })
    }
}

impl Market {
    /// Waits for the log and replays it to its end. `None` if `stop` is set first.
    pub(crate) fn open(source: &Source, stop: &AtomicBool) -> Result<Option<Arc<Self>>, ViewError> {
        let Some(mut tail) = source.plane.await_logs(stop)? else { return Ok(None) };
        let state = source.replay(&tail)?;
        let is_live = tail.state_now() == TailState::Live && !state.lacks_day();
        let mut pending = Pending::default();
        pending.begin_term(state.term().count);
        Ok(Some(Arc::new(Self {
            pending: Mutex::new(pending),
            is_live: AtomicBool::new(is_live),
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
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// See [`Ledger::trace`].
    pub(crate) fn trace(&self, order: OrderRef, predecessor: OrderRef) {
        self.state.write().unwrap_or_else(PoisonError::into_inner).ledger.trace(order, predecessor);
    }

    /// Like [`Market::read`], but fails while the state may be out of date.
    pub(crate) fn live(&self) -> Result<RwLockReadGuard<'_, State>, ApiError> {
        self.check_live().map(|()| self.read())
    }

    /// Fails while the state may be out of date.
    pub(crate) fn check_live(&self) -> Result<(), ApiError> {
        self.is_live().then_some(()).ok_or_else(not_live)
    }

    /// Whether the node's log moves, so that the state shows the present.
    pub(crate) fn is_live(&self) -> bool {
        self.is_live.load(Ordering::Relaxed)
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
        let mut lacked_day = false;
        while !self.stop.load(Ordering::Relaxed) {
            let stepped = self.step(&publish);
            if let (Ok(..BATCH_FRAMES), Some(Nanos(time))) = (&stepped, tail.log_time()) {
                self.followed.store(time, Ordering::Release);
            }
            let lacks_day = self.read().lacks_day();
            if !std::mem::replace(&mut lacked_day, lacks_day) && lacks_day {
                tracing::warn!(
                    "the event log lacks the day's beginning; answering 503 until the next day"
                );
                self.is_live.store(false, Ordering::Relaxed);
            }
            match tail.state_after(&stepped) {
                TailState::Replaced => {
                    tracing::warn!("the node's logs were replaced; starting again with them");
                    self.is_live.store(false, Ordering::Relaxed);
                    self.is_replaced.store(true, Ordering::Relaxed);
                    break;
                }
                TailState::Stalled(stall) if self.is_live() => {
                    tracing::warn!("{stall}; answering 503 until the log is current again");
                    self.is_live.store(false, Ordering::Relaxed);
                }
                TailState::Live
                    if !self.is_live() && !lacks_day && matches!(stepped, Ok(..BATCH_FRAMES)) =>
                {
                    tracing::info!("the event log is current");
                    self.is_live.store(true, Ordering::Relaxed);
                }
                TailState::Stalled(_) | TailState::Live => {}
            }
            let is_awaited = self.pending().is_awaited();
            match stepped? {
                0 if is_awaited => thread::park_timeout(PENDING_POLL),
                0 => thread::park_timeout(IDLE_POLL),
                BATCH_FRAMES => thread::sleep(BATCH_PAUSE),
                _ => {}
            }
        }
        Ok(())
    }

    pub(crate) fn stop(&self) {
        self.stop.store(true, Ordering::Relaxed);
        self.wake();
    }

    fn step(&self, publish: &impl Fn(&[Change], &State)) -> Result<usize, ViewError> {
        let (Batch { frames, barriers, of_last_term }, answers, changes) = {
            let mut state = self.state.write().unwrap_or_else(PoisonError::into_inner);
            (state.follow()?, state.ledger.take_answers(), state.ledger.take_changes())
        };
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
        if !changes.is_empty() {
            publish(&changes, &self.read());
        }
        Ok(frames)
    }
}
