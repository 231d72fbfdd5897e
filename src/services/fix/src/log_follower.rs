//! Follows the event log: keeps the market view current and generates the brokers' reports.
//!
//! The first task to get a reply from the exchange polls the log itself, so that a report waits for
//! no other thread. A timer is the fallback.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, TryLockError};
use std::thread;
use std::time::Duration;

use rialto_event_store::{Cursor, LogTail, Reader, StoreError, TailState};
use rialto_market_data::views::{Follower, MarketView, TradeSettings, ViewError};
use rialto_protocol::types::{Nanos, Symbol};
use tokio::task::yield_now;
use tokio::time::sleep;

use crate::execution_reports::ReportBuilder;
use crate::journal::lock;
use crate::market_data::Prints;
use crate::session::Session;

/// The released name, which `RUST_LOG` filters match.
const LOG_TARGET: &str = "rialto_fix::floor";

/// Log frames applied per acquisition of the state lock, which blocks request handlers.
const FRAMES_MAX: usize = 64;
/// Polling interval while no request is pending.
const POLL_IDLE: Duration = Duration::from_millis(10);
/// Polling interval while a request is pending.
const POLL_PENDING: Duration = Duration::from_millis(1);
/// Pause between attempts to open the log while the node has not started.
const OPEN_RETRY: Duration = Duration::from_secs(1);
/// Recent trades kept per instrument.
const TAPE_MAX: usize = 100;

/// Why a request is rejected while the log does not show the present.
pub(crate) const STALLED: &str =
    "the gateway is not receiving the exchange's events; until it does, it takes only cancels";

#[derive(Debug)]
pub(crate) struct LogFollower {
    state: Mutex<State>,
    /// Set when the log may have new events.
    needs_poll: AtomicBool,
    /// Held by the task that polls the log. Other tasks need not wait for it: they set
    /// `needs_poll`, and the holder polls again.
    poller: Mutex<()>,
    tail: Mutex<LogTail>,
    sessions: Vec<Arc<Session>>,
    failure: Mutex<Option<ViewError>>,
}

#[derive(Debug)]
pub(crate) struct State {
    follower: Follower,
    pub(crate) reports: ReportBuilder,
    pub(crate) prints: Prints,
    /// Whether the log showed the present when it was last examined.
    log: TailState,
}

impl State {
    pub(crate) const fn view(&self) -> &MarketView {
        self.follower.view()
    }

    pub(crate) const fn follower(&self) -> &Follower {
        &self.follower
    }

    /// Whether order entry is closed until the next trading day.
    pub(crate) fn is_day_over(&self) -> bool {
        self.view().day().is_none_or(|day| day.is_over)
    }

    /// Whether the view may be behind the market, so that new reports would not reach the broker.
    pub(crate) fn is_stalled(&self) -> bool {
        self.log != TailState::Live
    }

    fn follow(&mut self) -> Result<usize, ViewError> {
        let Self { follower, reports, prints, .. } = self;
        let count = follower.follow_with(FRAMES_MAX, |event, header, sequence, time| {
            // Events can repeat: see `ReportBuilder::apply`.
            if sequence > reports.sequence {
                prints.apply(event, header, sequence, time);
            }
            reports.apply(event, header, sequence, time);
        });
        // Reports are built from the events, so the ledger's own notifications are not needed.
        drop((reports.ledger.take_answers(), reports.ledger.take_changes()));
        count
    }
}

/// Generates the reports of earlier days that brokers missed while the gateway was down. `next` is
/// the follower that takes over at the start of the log's last day.
fn catch_up(
    reports: &mut ReportBuilder,
    mut log: Reader,
    next: &Follower,
) -> Result<(), ViewError> {
    let Some(last_reported) = reports.oldest_reported() else { return Ok(()) };
    let first = next.events().clone().next_frame()?.map(|frame| frame.header.first_sequence);
    if first.is_none_or(|first| first <= last_reported + 1) {
        return Ok(());
    }
    let since = match log.seek_to_sequence(last_reported + 1) {
        Ok(()) => log.next_frame()?.map_or(Nanos::MAX, |frame| frame.header.time),
        Err(StoreError::Retired { .. }) => {
            tracing::warn!(
                target: LOG_TARGET,
                "reports are missing: the last reported event is {last_reported}, and the log no \
                 longer has the events that follow it"
            );
            Nanos::ZERO
        }
        Err(error) => return Err(error.into()),
    };
    // Only this follower's events are needed; the blank symbol makes it keep no trades.
    let settings = TradeSettings { since, symbol: Some(Symbol::BLANK), ..TradeSettings::default() };
    let mut earlier = Follower::of_trades(log, settings)?;
    let apply_frame = |reports: &mut ReportBuilder, earlier: &mut Follower| {
        earlier.follow_with(1, |event, header, sequence, time| {
            reports.apply(event, header, sequence, time);
        })
    };
    while first.is_some_and(|first| reports.sequence + 1 < first)
        && apply_frame(reports, &mut earlier)? > 0
    {
        drop((reports.ledger.take_answers(), reports.ledger.take_changes()));
    }
    Ok(())
}

impl LogFollower {
    /// Waits until a node is writing the log, then reads the log to its end. `None` if `stop` is
    /// set first.
    pub(crate) fn open(
        logs: &Path,
        candles: PathBuf,
        sessions: Vec<Arc<Session>>,
        stop: &AtomicBool,
    ) -> Result<Option<Self>, ViewError> {
        let mut tail = loop {
            if stop.load(Ordering::Relaxed) {
                return Ok(None);
            }
            if let Some(tail) = LogTail::open(logs)? {
                break tail;
            }
            thread::sleep(OPEN_RETRY);
        };
        let reader = tail.events();
        let settings = TradeSettings {
            directory: Some(candles),
            tape_max: TAPE_MAX,
            ..TradeSettings::default()
        };
        let follower = Follower::with_trades(reader.clone(), settings)?;
        let mut reports = ReportBuilder::new(sessions.clone());
        catch_up(&mut reports, reader, &follower)?;
        let mut state = State { follower, reports, prints: Prints::default(), log: tail.state() };
        while state.follow()? > 0 {}
        let day = state.view().day().map_or(0, |day| day.started.sequence);
        for session in &sessions {
            session.begin_at(state.reports.sequence, day, state.reports.port(session));
        }
        let (state, failure) = (Mutex::new(state), Mutex::new(None));
        let (needs_poll, poller) = (AtomicBool::new(false), Mutex::new(()));
        Ok(Some(Self { state, needs_poll, poller, tail: Mutex::new(tail), sessions, failure }))
    }

    /// Locks the current market state. No events are applied while the caller holds the guard.
    pub(crate) fn read(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Whether the log showed the present when it was last examined.
    #[expect(dead_code, reason = "for the session layer")]
    pub(crate) fn tail_state(&self) -> TailState {
        self.read().log
    }

    /// The place after the last frame applied; `None` in an empty log.
    #[expect(dead_code, reason = "for the session layer")]
    pub(crate) fn cursor(&self) -> Result<Option<Cursor>, StoreError> {
        let reader = self.read().follower.events().clone();
        Cursor::of(&reader)
    }

    /// Applies all new events, or makes the task that is already polling do so.
    pub(crate) fn follow(&self) {
        self.needs_poll.store(true, Ordering::SeqCst);
        while self.needs_poll.load(Ordering::SeqCst) {
            let _poller = match self.poller.try_lock() {
                Err(TryLockError::WouldBlock) => return,
                Err(TryLockError::Poisoned(poller)) => poller.into_inner(),
                Ok(poller) => poller,
            };
            self.needs_poll.store(false, Ordering::SeqCst);
            loop {
                // The state lock is released between batches, for the request handlers.
                match self.read().follow() {
                    Ok(0) => break,
                    Ok(_) => {}
                    Err(error) => {
                        lock(&self.failure).get_or_insert(error);
                        break;
                    }
                }
            }
        }
    }

    /// Busy-polls the log. The runtime polls the sockets whenever this yields.
    pub(crate) async fn spin(&self) {
        loop {
            self.follow();
            yield_now().await;
        }
    }

    /// Polls the log on a timer. Returns only if the log cannot be read.
    pub(crate) async fn run(&self) -> ViewError {
        loop {
            self.follow();
            let failure = lock(&self.failure).take();
            let tail_state = match failure {
                None => lock(&self.tail).state(),
                // A log that was replaced can look damaged.
                Some(_) if lock(&self.tail).state_now() == TailState::Replaced => {
                    TailState::Replaced
                }
                Some(failure) => return failure,
            };
            self.set_tail_state(tail_state);
            let mut is_pending = false;
            for session in &self.sessions {
                is_pending |= session.awaits_exchange();
                session.reject_stale();
            }
            sleep(if is_pending { POLL_PENDING } else { POLL_IDLE }).await;
        }
    }

    fn set_tail_state(&self, now: TailState) {
        let before = std::mem::replace(&mut self.read().log, now);
        match now {
            _ if now == before => {}
            TailState::Live => tracing::info!(target: LOG_TARGET, "the event log is current again"),
            TailState::Stalled(why) => tracing::warn!(
                target: LOG_TARGET,
                "{why}; orders and replaces are rejected, cancels are forwarded"
            ),
            TailState::Replaced => {}
        }
    }
}
