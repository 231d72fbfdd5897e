//! The in-memory market and accounts. One follower thread applies the event log to them; all other
//! threads only read.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock, RwLockReadGuard};
use std::thread::{self, Thread};
use std::time::Duration;

use rialto_broker::ledger::{Answer, Change, Ledger};
use rialto_event_store::{Reader, WriterState};
use rialto_market_data::views::{
    Candle, CandleError, Follower, Instrument, MarketView, Resolution, TradeSettings, Trades,
    ViewError,
};
use rialto_protocol::types::{InstrumentId, Nanos, OrderRef, PortName, Symbol};
use tokio::sync::oneshot;

use crate::error::ApiError;

/// Frames applied per batch. Readers are blocked during a batch.
const BATCH_FRAMES: usize = 64;
/// Poll interval while the log is idle. [`Market::wake`] cuts it short.
const IDLE_POLL: Duration = Duration::from_millis(10);
/// Poll interval while a request is pending.
const PENDING_POLL: Duration = Duration::from_millis(1);
/// Pause between two full batches, so that readers can take the lock.
const BATCH_PAUSE: Duration = Duration::from_micros(20);
/// Retry interval for opening the log of a node that has not started yet.
const RETRY: Duration = Duration::from_secs(1);
/// Recent trades kept per instrument.
pub(crate) const TAPE_MAX: usize = 1_000;

/// The inputs of the market.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    /// The node's event log.
    pub(crate) events: PathBuf,
    /// The directory in which candles are stored.
    pub(crate) candles: PathBuf,
    /// The order-entry port (login) that this server uses.
    pub(crate) port: Option<PortName>,
    /// Whether any client can authenticate, so that accounts must be tracked.
    pub(crate) tracks_accounts: bool,
}

/// The market's state, and the requests that wait for an answer from the log.
#[derive(Debug)]
pub(crate) struct Market {
    state: RwLock<State>,
    pending: Mutex<Vec<PendingRequest>>,
    follower: OnceLock<Thread>,
    stop: AtomicBool,
}

#[derive(Debug)]
pub(crate) struct State {
    follower: Follower,
    pub(crate) ledger: Ledger,
}

/// A request that waits for its answer.
#[derive(Debug)]
struct PendingRequest {
    request: Request,
    sender: oneshot::Sender<Answer>,
}

/// A request, identified by the fields that its answer will carry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Request {
    /// A new order with this `UserRefNum`.
    Enter { number: u32 },
    /// A replace of `order`, with this new `UserRefNum`.
    Replace { number: u32, order: OrderRef },
    /// A cancel of `order`, which has this `UserRefNum`.
    Cancel { number: u32, order: OrderRef },
    /// The query with which each session starts.
    Sync,
}

impl Request {
    fn is_answered_by(self, answer: &Answer) -> bool {
        match (self, *answer) {
            (Self::Sync, Answer::Ready { .. }) => true,
            (
                Self::Cancel { order, .. } | Self::Replace { order, .. },
                Answer::Closed { order: of },
            ) => order == of,
            (Self::Cancel { number, .. }, Answer::TooLate { number: of })
            | (
                Self::Enter { number } | Self::Replace { number, .. },
                Answer::Accepted { number: of, .. } | Answer::Rejected { number: of, .. },
            ) => number == of,
            _ => false,
        }
    }
}

impl Source {
    /// Replays the log to its end. `None` while no node writes the log: a reader that attaches
    /// earlier would keep the node from starting.
    fn open(&self) -> Result<Option<State>, ViewError> {
        if !self.events.is_dir() {
            return Ok(None);
        }
        let events = Reader::open(&self.events)?;
        if !events.is_live() {
            return Ok(None);
        }
        let settings = TradeSettings {
            directory: Some(self.candles.clone()),
            tape_max: TAPE_MAX,
            ..TradeSettings::default()
        };
        let follower = Follower::with_trades(events, settings)?;
        let mut state = State { follower, ledger: Ledger::new(self.port, self.tracks_accounts) };
        while state.follow(BATCH_FRAMES)? > 0 {
            // No client is connected yet, and a whole day's answers and changes would take much
            // memory.
            drop((state.ledger.take_answers(), state.ledger.take_changes()));
        }
        Ok(Some(state))
    }
}

impl State {
    pub(crate) fn view(&self) -> &MarketView {
        self.follower.view()
    }

    pub(crate) fn trades(&self) -> &Trades {
        self.follower.trades().expect("the follower was created with trades")
    }

    /// Looks up an instrument by the symbol in a request.
    pub(crate) fn find(&self, symbol: &str) -> Result<&Instrument, ApiError> {
        let known = Symbol::new(symbol).and_then(|symbol| self.view().find(symbol));
        known.ok_or_else(|| {
            let message = "unknown symbol; GET /v1/products lists the instruments";
            ApiError::new(axum::http::StatusCode::NOT_FOUND, "UNKNOWN_SYMBOL", message)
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

    /// Whether a running node is writing the log.
    pub(crate) fn is_live(&self) -> bool {
        self.follower.events().writer().is_ok_and(|writer| writer == WriterState::Lives)
    }

    fn follow(&mut self, frames_max: usize) -> Result<usize, ViewError> {
        let Self { follower, ledger } = self;
        follower.follow_with(frames_max, |event, header, sequence, time| {
            ledger.apply(event, header, sequence, time);
        })
    }
}

impl Market {
    /// Waits for the log and replays it to its end. `None` if `stop` is set first.
    pub(crate) fn open(source: &Source, stop: &AtomicBool) -> Result<Option<Arc<Self>>, ViewError> {
        loop {
            if stop.load(Ordering::Relaxed) {
                return Ok(None);
            }
            if let Some(state) = source.open()? {
                return Ok(Some(Arc::new(Self {
                    state: RwLock::new(state),
                    pending: Mutex::default(),
                    follower: OnceLock::new(),
                    stop: AtomicBool::new(false),
                })));
            }
            thread::sleep(RETRY);
        }
    }

    /// Takes the read lock. The follower is blocked while the caller holds it.
    pub(crate) fn read(&self) -> RwLockReadGuard<'_, State> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes the follower poll the log now.
    pub(crate) fn wake(&self) {
        if let Some(thread) = self.follower.get() {
            thread.unpark();
        }
    }

    /// Registers for the answer to a request. Call this before sending the request.
    pub(crate) fn register(&self, request: Request) -> oneshot::Receiver<Answer> {
        let (sender, receiver) = oneshot::channel();
        let mut pending = self.pending();
        pending.retain(|pending| !pending.sender.is_closed());
        pending.push(PendingRequest { request, sender });
        drop(pending);
        // Switches the follower from the idle poll interval to the short one.
        self.wake();
        receiver
    }

    /// Follows the log until [`Market::stop`], and passes account changes to `publish`.
    pub(crate) fn follow(&self, publish: impl Fn(&[Change], &State)) -> Result<(), ViewError> {
        let _set_once = self.follower.set(thread::current());
        while !self.stop.load(Ordering::Relaxed) {
            match self.step(&publish)? {
                0 if self.has_pending() => thread::park_timeout(PENDING_POLL),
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
        let (count, answers, changes) = {
            let mut state = self.state.write().unwrap_or_else(PoisonError::into_inner);
            let count = state.follow(BATCH_FRAMES)?;
            (count, state.ledger.take_answers(), state.ledger.take_changes())
        };
        if !answers.is_empty() {
            self.deliver(&answers);
        }
        if !changes.is_empty() {
            publish(&changes, &self.read());
        }
        Ok(count)
    }

    fn has_pending(&self) -> bool {
        self.pending().iter().any(|pending| !pending.sender.is_closed())
    }

    fn pending(&self) -> MutexGuard<'_, Vec<PendingRequest>> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn deliver(&self, answers: &[Answer]) {
        let mut pending = self.pending();
        for answer in answers {
            if let Answer::Ready { .. } = answer {
                // All other requests were sent over a session that has ended, and the exchange
                // never received them. Dropping their senders fails them.
                pending.retain(|pending| pending.request == Request::Sync);
            }
            while let Some(index) = pending.iter().position(|w| w.request.is_answered_by(answer)) {
                // Fails if the caller has timed out.
                let _timed_out = pending.swap_remove(index).sender.send(*answer);
            }
        }
    }
}
