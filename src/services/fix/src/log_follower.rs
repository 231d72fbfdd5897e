//! Follows the event log: keeps the market view current and generates the brokers' reports.
//!
//! A task that gets a message from the exchange polls the log itself, so that a report waits for
//! no other thread. A timer is the fallback.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use rialto_event_store::{Cursor, LogTail, Reader, StoreError, TailState};
use rialto_market_data::views::{Follower, MarketView, TradeSettings, ViewError};
use rialto_protocol::types::{Nanos, Symbol};
use rialto_runtime::sync::lock;
use tokio::task::yield_now;
use tokio::time::sleep;

use crate::execution_reports::ReportBuilder;
use crate::market_data::Prints;
use crate::recovery::{CursorFile, RETIRED};
use crate::session::Session;
use crate::takeover::Rows;
use crate::{Failure, checkpoint};

/// The released name, which `RUST_LOG` filters match.
const LOG_TARGET: &str = "rialto_fix::floor";

/// Log frames applied per acquisition of the state lock, which blocks request handlers.
const FRAMES_MAX: usize = 64;
/// Polling interval while no request is pending.
const POLL_IDLE: Duration = Duration::from_millis(10);
/// Polling interval while all sessions stand by.
const POLL_STANDBY: Duration = Duration::from_millis(50);
/// Polling interval while a request is pending.
const POLL_PENDING: Duration = Duration::from_millis(1);
/// Brokers are logged out when the log has been stalled for this long.
const STALL_MAX: Duration = Duration::from_secs(10);
/// Recent trades kept per instrument.
const TAPE_MAX: usize = 100;

/// Why a request is rejected while the log does not show the present.
pub(crate) const STALLED: &str =
    "the gateway is not receiving the exchange's events; until it does, it takes only cancels";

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
    tail: Mutex<LogTail>,
    stalled_since: Mutex<Option<Instant>>,
    cursor_file: Arc<CursorFile>,
    sessions: Vec<Arc<Session>>,
    failure: Mutex<Option<ViewError>>,
}

#[derive(Debug)]
pub(crate) struct State {
    follower: Follower,
    rows: Rows,
    pub(crate) reports: ReportBuilder,
    pub(crate) prints: Prints,
    /// Whether the log showed the present when it was last examined.
    log: TailState,
    /// Set when events were retired before they were read.
    has_skipped: bool,
}

impl State {
    pub(crate) const fn view(&self) -> &MarketView {
        self.follower.view()
    }

    pub(crate) const fn follower(&self) -> &Follower {
        &self.follower
    }

    /// The first event of the trading day; 0 before the first day.
    pub(crate) fn day_start(&self) -> u64 {
        self.view().day().map_or(0, |day| day.started.sequence)
    }

    /// Whether order entry is closed until the next trading day.
    pub(crate) fn is_day_over(&self) -> bool {
        self.view().day().is_none_or(|day| day.is_over)
    }

    /// Whether the view may be behind the market, so that new reports would not reach the broker.
    pub(crate) fn is_stalled(&self) -> bool {
        self.log != TailState::Live
    }

    /// A reader after the last event applied, and the log time of that event.
    fn place(&self) -> (Reader, Nanos) {
        (self.follower.events().clone(), self.reports.time)
    }

    fn follow(&mut self) -> Result<usize, ViewError> {
        let Self { follower, rows, reports, prints, has_skipped, .. } = self;
        let count = follower.follow_records(FRAMES_MAX, |event, header, record, time| {
            let sequence = record.sequence;
            // Events can repeat: see `ReportBuilder::apply`.
            if sequence > reports.sequence {
                prints.apply(event, header, sequence, time);
                reports.learn(rows, record.lines);
            }
            *has_skipped |= (1..sequence - 1).contains(&reports.sequence);
            reports.apply(event, header, sequence, time);
        })?;
        if count > 0 {
            reports.end_batch();
            checkpoint::write(follower, reports, prints)?;
        }
        Ok(count)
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

/// A follower of events alone, from the start of the last day that began at `since` or earlier.
pub(crate) fn follower_since(log: Reader, since: Nanos) -> Result<Follower, ViewError> {
    // The blank symbol makes it keep no trades.
    let settings = TradeSettings { since, symbol: Some(Symbol::BLANK), ..TradeSettings::default() };
    Follower::of_trades(log, settings)
}

/// Generates the reports of earlier days that brokers missed while the gateway was down. `next` is
/// the follower that takes over at the start of the log's last day.
fn catch_up(
    (reports, rows): (&mut ReportBuilder, &mut Rows),
    log: Reader,
    next: &Follower,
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
    let mut earlier = follower_since(log.clone(), time_of_event(log, last_reported + 1)?)?;
    let mut apply_frame = |reports: &mut ReportBuilder, earlier: &mut Follower| {
        earlier.follow_records(1, |event, header, record, time| {
            reports.learn(rows, record.lines);
            reports.apply(event, header, record.sequence, time);
        })
    };
    while first.is_some_and(|first| reports.sequence + 1 < first)
        && apply_frame(reports, &mut earlier)? > 0
    {
        reports.end_batch();
    }
    Ok(())
}

impl LogFollower {
    /// Reads the log to its end. Only the follower of the start has `candles`, and checkpoints.
    pub(crate) fn open(
        mut tail: LogTail,
        (directory, candles): (PathBuf, Option<PathBuf>),
        cursor_file: Arc<CursorFile>,
        sessions: Vec<Arc<Session>>,
    ) -> Result<Self, Failure> {
        let is_first = candles.is_some();
        let settings =
            TradeSettings { directory: candles, tape_max: TAPE_MAX, ..TradeSettings::default() };
        let served = || sessions.iter().filter(|session| !session.stands_by());
        let new: Vec<_> = served().filter(|session| session.last_reported().is_none()).collect();
        let (follower, saved) = if is_first {
            checkpoint::resume(&tail, (&directory, settings), &sessions)?
        } else {
            (Follower::with_trades(tail.events(), settings)?, None)
        };
        let (mut reports, prints) = saved.unwrap_or_else(|| {
            (ReportBuilder::new(sessions.clone(), tail.commands(), directory), Prints::default())
        });
        if is_first {
            reports.ledger.remove_leftovers();
        }
        for session in &sessions {
            session.session_state().outbox.remove_unused_file();
        }
        let mut rows = Rows::default();
        if reports.sequence == 0 {
            catch_up((&mut reports, &mut rows), tail.events(), &follower)?;
        }
        let mut state =
            State { follower, rows, reports, prints, log: tail.state(), has_skipped: false };
        while state.follow()? > 0 {}
        // What was retired before the start is for `recovery` to tell.
        state.has_skipped = false;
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
        let (state, failure) = (Mutex::new(state), Mutex::new(None));
        let (tail, stalled_since) = (Mutex::new(tail), Mutex::new(None));
        Ok(Self { state, tail, stalled_since, cursor_file, sessions, failure })
    }

    /// Locks the current market state. No events are applied while the caller holds the guard.
    pub(crate) fn read(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Whether the log showed the present when it was last examined.
    pub(crate) fn tail_state(&self) -> TailState {
        self.read().log
    }

    /// Whether the log has been stalled for so long that brokers should look elsewhere.
    pub(crate) fn is_stalled_long(&self) -> bool {
        lock(&self.stalled_since).is_some_and(|since| since.elapsed() >= STALL_MAX)
    }

    /// Makes sure that the cursor file covers an event that has been applied.
    pub(crate) fn cover(&self, event: u64) -> io::Result<()> {
        self.cursor_file.cover(event, || {
            let place = self.read().place();
            cursor_of(place)
        })
    }

    /// Applies the events that are committed by now. Later ones are left to the next call, so that
    /// a busy market keeps no task from its own work.
    pub(crate) fn follow(&self) {
        let mut end = None;
        loop {
            // The lock is released between batches, for the request handlers.
            let mut state = self.read();
            let log = state.follower.events();
            if log.position() >= *end.get_or_insert_with(|| log.committed()) {
                return;
            }
            if let Err(error) = state.follow() {
                lock(&self.failure).get_or_insert(error);
                return;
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

    /// Polls the log on a timer. Returns only if the log cannot be read, or is replaced.
    pub(crate) async fn run(&self) -> Stop {
        loop {
            self.follow();
            let read = lock(&self.failure).take().map_or(Ok(()), Err);
            let tail_state = lock(&self.tail).state_after(&read);
            self.set_tail_state(tail_state);
            if tail_state == TailState::Replaced {
                return Stop::REPLACED;
            } else if let Err(failure) = read {
                return failure.into();
            }
            let (day, has_skipped) = {
                let state = &mut *self.read();
                state.reports.backfill(state.follower.events());
                (state.day_start(), std::mem::take(&mut state.has_skipped))
            };
            // A gateway without reports must keep its cursor within the log too.
            let _logged_with_the_next_report = self.cover(day);
            if has_skipped {
                self.tell_of_skipped_events();
            }
            let mut is_pending = false;
            for session in &self.sessions {
                is_pending |= session.awaits_exchange();
                session.reject_stale();
            }
            let stands_by = self.sessions.iter().all(|session| session.stands_by());
            let idle = if stands_by { POLL_STANDBY } else { POLL_IDLE };
            sleep(if is_pending { POLL_PENDING } else { idle }).await;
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

    fn set_tail_state(&self, now: TailState) {
        let mut since = lock(&self.stalled_since);
        *since = (now != TailState::Live).then(|| since.unwrap_or_else(Instant::now));
        drop(since);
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
