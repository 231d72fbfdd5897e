//! The market as the event log has it, and what follows from it for the brokers.
//!
//! Whoever hears from the exchange first has the log followed, so that a report waits for no other
//! thread; a clock does it for the rest.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, TryLockError};
use std::thread;
use std::time::Duration;

use rialto_event_store::{Reader, StoreError};
use rialto_market_data::views::{Follower, MarketView, TradeSettings, ViewError};
use rialto_protocol::types::{Nanos, Symbol};
use tokio::task::yield_now;
use tokio::time::sleep;

use crate::journal::lock;
use crate::session::Member;
use crate::execution_reports::Scribe;

/// The released name, which `RUST_LOG` filters match.
const LOG_TARGET: &str = "rialto_fix::floor";

/// Frames that are applied at a time. Others who need the market wait meanwhile.
const FRAMES_MAX: usize = 64;
/// Interval between two looks at the log without news from the exchange.
const IDLE: Duration = Duration::from_millis(10);
/// The same while a broker waits for an answer.
const AWAITED: Duration = Duration::from_millis(1);
/// Pause between two attempts to open the log of a node that has not started yet.
const RETRY: Duration = Duration::from_secs(1);
/// Trades that are kept of each instrument.
const TAPE_MAX: usize = 100;

#[derive(Debug)]
pub(crate) struct Floor {
    state: Mutex<State>,
    /// Whether somebody has heard that the log may have news.
    has_news: AtomicBool,
    /// Taken by who follows the log. Others need not wait for it: whoever has it looks once more.
    turn: Mutex<()>,
    members: Vec<Arc<Member>>,
    failure: Mutex<Option<ViewError>>,
}

#[derive(Debug)]
pub(crate) struct State {
    follower: Follower,
    pub(crate) scribe: Scribe,
}

impl State {
    pub(crate) const fn view(&self) -> &MarketView {
        self.follower.view()
    }

    pub(crate) const fn follower(&self) -> &Follower {
        &self.follower
    }

    /// Whether the exchange takes no orders until the next day begins.
    pub(crate) fn is_day_over(&self) -> bool {
        self.view().day().is_none_or(|day| day.is_over)
    }

    fn follow(&mut self) -> Result<usize, ViewError> {
        let Self { follower, scribe } = self;
        let count = follower.follow_with(FRAMES_MAX, |event, header, sequence, time| {
            scribe.note(event, header, sequence, time);
        });
        // The reports have all that brokers are told.
        drop((scribe.ledger.take_answers(), scribe.ledger.take_changes()));
        count
    }
}

/// Writes the reports of earlier days that brokers do not have yet, because the gateway was not
/// there. `next` is what follows the log from its last day on.
fn catch_up(scribe: &mut Scribe, mut log: Reader, next: &Follower) -> Result<(), ViewError> {
    let Some(told) = scribe.least_told() else { return Ok(()) };
    let first = next.events().clone().next_frame()?.map(|frame| frame.header.first_sequence);
    if first.is_none_or(|first| first <= told + 1) {
        return Ok(());
    }
    let since = match log.seek_to_sequence(told + 1) {
        Ok(()) => log.next_frame()?.map_or(Nanos::MAX, |frame| frame.header.time),
        Err(StoreError::Retired { .. }) => {
            tracing::warn!(
                target: LOG_TARGET, "brokers were told of events up to {told}, and the log begins later: reports of \
                 the events between are missing"
            );
            Nanos::ZERO
        }
        Err(error) => return Err(error.into()),
    };
    // Only its events are of use, so it keeps no trades.
    let settings = TradeSettings { since, symbol: Some(Symbol::BLANK), ..TradeSettings::default() };
    let mut earlier = Follower::of_trades(log, settings)?;
    let note = |scribe: &mut Scribe, earlier: &mut Follower| {
        earlier.follow_with(1, |event, header, sequence, time| {
            scribe.note(event, header, sequence, time);
        })
    };
    while first.is_some_and(|first| scribe.sequence + 1 < first) && note(scribe, &mut earlier)? > 0
    {
        drop((scribe.ledger.take_answers(), scribe.ledger.take_changes()));
    }
    Ok(())
}

impl Floor {
    /// Waits until a node writes the log, and follows it up to its end. `None` if `stop` comes
    /// first.
    pub(crate) fn open(
        events: &Path,
        candles: PathBuf,
        members: Vec<Arc<Member>>,
        stop: &AtomicBool,
    ) -> Result<Option<Self>, ViewError> {
        let reader = loop {
            if stop.load(Ordering::Relaxed) {
                return Ok(None);
            }
            // Reading the log before a node has started would keep the node from starting.
            if events.is_dir() {
                let reader = Reader::open(events)?;
                if reader.is_live() {
                    break reader;
                }
            }
            thread::sleep(RETRY);
        };
        let settings = TradeSettings {
            directory: Some(candles),
            tape_max: TAPE_MAX,
            ..TradeSettings::default()
        };
        let follower = Follower::with_trades(reader.clone(), settings)?;
        let mut scribe = Scribe::new(members.clone());
        catch_up(&mut scribe, reader, &follower)?;
        let mut state = State { follower, scribe };
        while state.follow()? > 0 {}
        let day = state.view().day().map_or(0, |day| day.started.sequence);
        for member in &members {
            member.begin_at(state.scribe.sequence, day, state.scribe.port(member));
        }
        let (state, failure) = (Mutex::new(state), Mutex::new(None));
        let (has_news, turn) = (AtomicBool::new(false), Mutex::new(()));
        Ok(Some(Self { state, has_news, turn, members, failure }))
    }

    /// The market as it is now. New events have to wait as long as the caller keeps this.
    pub(crate) fn read(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Applies all that the log has, or has whoever does so now do it.
    pub(crate) fn follow(&self) {
        self.has_news.store(true, Ordering::SeqCst);
        while self.has_news.load(Ordering::SeqCst) {
            let _turn = match self.turn.try_lock() {
                Err(TryLockError::WouldBlock) => return,
                Err(TryLockError::Poisoned(turn)) => turn.into_inner(),
                Ok(turn) => turn,
            };
            self.has_news.store(false, Ordering::SeqCst);
            loop {
                // Brokers who need the market have a turn in between.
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

    /// Follows the log without a pause. The runtime looks for messages whenever this yields.
    pub(crate) async fn spin(&self) {
        loop {
            self.follow();
            yield_now().await;
        }
    }

    /// Follows the log by the clock, until it cannot be read.
    pub(crate) async fn run(&self) -> ViewError {
        loop {
            self.follow();
            if let Some(failure) = lock(&self.failure).take() {
                return failure;
            }
            let mut is_awaited = false;
            for member in &self.members {
                is_awaited |= member.is_waiting();
                member.refuse_stale();
            }
            sleep(if is_awaited { AWAITED } else { IDLE }).await;
        }
    }
}
