//! The market and the accounts as the event log has them, followed by a thread of its own and read
//! by all others.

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

/// Frames that are applied at a time. Readers wait meanwhile.
const FRAMES_MAX: usize = 64;
/// Longest pause between two looks at a log without news. [`Market::wake`] ends it.
const IDLE: Duration = Duration::from_millis(10);
/// The same while somebody waits for an answer.
const AWAITED: Duration = Duration::from_millis(1);
/// Pause between two such steps while more frames wait, so that readers get their turn.
const BREATH: Duration = Duration::from_micros(20);
/// Pause between two attempts to open the log of a node that has not started yet.
const RETRY: Duration = Duration::from_secs(1);
/// Trades that are kept of each instrument.
pub(crate) const TAPE_MAX: usize = 1_000;

/// Where the market comes from.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    /// The node's event log.
    pub(crate) events: PathBuf,
    /// Where candles are kept.
    pub(crate) candles: PathBuf,
    /// The port that orders are sent through.
    pub(crate) port: Option<PortName>,
    /// Whether anybody can ask for an account.
    pub(crate) has_readers: bool,
}

/// What is known of the market.
#[derive(Debug)]
pub(crate) struct Market {
    state: RwLock<State>,
    waiting: Mutex<Vec<Waiting>>,
    follower: OnceLock<Thread>,
    stop: AtomicBool,
}

#[derive(Debug)]
pub(crate) struct State {
    follower: Follower,
    pub(crate) ledger: Ledger,
}

/// Somebody who waits for the answer to a request.
#[derive(Debug)]
struct Waiting {
    for_what: Request,
    sender: oneshot::Sender<Answer>,
}

/// A request by what its answer will name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Request {
    /// The order with this number of the port.
    Enter { number: u32 },
    /// The replace with this number, of an order.
    Replace { number: u32, order: OrderRef },
    /// The cancel of an order that has this number.
    Cancel { number: u32, order: OrderRef },
    /// The question with which a session begins.
    Begin,
}

impl Request {
    fn is_answered_by(self, answer: &Answer) -> bool {
        match (self, *answer) {
            (Self::Begin, Answer::Ready { .. }) => true,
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
    /// Follows the log up to its end. `None` as long as no node writes the log: reading it before a
    /// node has started would keep the node from starting.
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
        let mut state = State { follower, ledger: Ledger::new(self.port, self.has_readers) };
        while state.follow(FRAMES_MAX)? > 0 {
            // Nobody has asked for anything yet. A whole day's news would take much memory.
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
        self.follower.trades().expect("it was made with trades")
    }

    /// The instrument of a symbol as callers write it.
    pub(crate) fn find(&self, symbol: &str) -> Result<&Instrument, ApiError> {
        let known = Symbol::new(symbol).and_then(|symbol| self.view().find(symbol));
        known.ok_or_else(|| {
            let message = "no instrument has this symbol; GET /v1/products lists those there are";
            ApiError::new(axum::http::StatusCode::NOT_FOUND, "UNKNOWN_SYMBOL", message)
        })
    }

    /// The first `count` candles within `times`, or the last ones. Reads one day after another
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

    /// Whether a node writes the log now.
    pub(crate) fn is_written(&self) -> bool {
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
    /// Waits until there is a log, and follows it up to its end. `None` if `stop` comes first.
    pub(crate) fn open(source: &Source, stop: &AtomicBool) -> Result<Option<Arc<Self>>, ViewError> {
        loop {
            if stop.load(Ordering::Relaxed) {
                return Ok(None);
            }
            if let Some(state) = source.open()? {
                return Ok(Some(Arc::new(Self {
                    state: RwLock::new(state),
                    waiting: Mutex::default(),
                    follower: OnceLock::new(),
                    stop: AtomicBool::new(false),
                })));
            }
            thread::sleep(RETRY);
        }
    }

    /// The market as it is now. New events have to wait as long as the caller keeps this.
    pub(crate) fn read(&self) -> RwLockReadGuard<'_, State> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Has the follower look at the log now, because it has news.
    pub(crate) fn wake(&self) {
        if let Some(thread) = self.follower.get() {
            thread.unpark();
        }
    }

    /// Receives the answer to a request, which is sent after this call.
    pub(crate) fn expect(&self, request: Request) -> oneshot::Receiver<Answer> {
        let (sender, receiver) = oneshot::channel();
        let mut waiting = self.waiting();
        waiting.retain(|waiting| !waiting.sender.is_closed());
        waiting.push(Waiting { for_what: request, sender });
        drop(waiting);
        // Ends a long pause: from now on the pauses are short.
        self.wake();
        receiver
    }

    /// Follows the log until [`Market::stop`].
    pub(crate) fn follow(&self, publish: impl Fn(&[Change], &State)) -> Result<(), ViewError> {
        let _set_once = self.follower.set(thread::current());
        while !self.stop.load(Ordering::Relaxed) {
            match self.step(&publish)? {
                0 => thread::park_timeout(if self.is_awaited() { AWAITED } else { IDLE }),
                FRAMES_MAX => thread::sleep(BREATH),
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
            let count = state.follow(FRAMES_MAX)?;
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

    fn is_awaited(&self) -> bool {
        self.waiting().iter().any(|waiting| !waiting.sender.is_closed())
    }

    fn waiting(&self) -> MutexGuard<'_, Vec<Waiting>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn deliver(&self, answers: &[Answer]) {
        let mut waiting = self.waiting();
        for answer in answers {
            if let Answer::Ready { .. } = answer {
                // All other requests were sent through a session that is over, and the exchange
                // never got them. Dropping their senders tells those who wait.
                waiting.retain(|waiting| waiting.for_what == Request::Begin);
            }
            while let Some(place) = waiting.iter().position(|w| w.for_what.is_answered_by(answer)) {
                // This fails if the caller has given up.
                let _given_up = waiting.swap_remove(place).sender.send(*answer);
            }
        }
    }
}
