//! Follows the event log: applies each batch of events to the state, answers the pending requests,
//! and then publishes the changes of accounts.
//!
//! A thread does this on a timer. The task that gets a message from the exchange applies one batch
//! itself, so that a response waits for no other thread.

use std::sync::atomic::Ordering;
use std::time::Instant;
use std::{fmt, thread};

use parking_lot::RwLockWriteGuard;
use rialto_broker::ledger::{Answer, Change};
use rialto_event_store::TailState;
use rialto_event_store::freshness::Stale;
use rialto_market_data::views::ViewError;
use rialto_runtime::sync::lock;

use super::state::Batch;
use super::{IDLE_POLL, Market, PENDING_POLL, State};

/// Whether the state shows the present, as the log lines report it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Liveness {
    Live,
    /// See [`State::lacks_day`].
    LacksDay,
    Stale(Stale),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    CaughtUp,
    /// More events are committed than were applied.
    Backlog,
}

/// Receives the changes of accounts.
pub(crate) struct Publisher(pub(crate) Box<Publish>);

type Publish = dyn Fn(&[Change], &State) + Send;

impl fmt::Debug for Publisher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Publisher").finish_non_exhaustive()
    }
}

impl Market {
    /// Follows the log until [`Market::stop`] or until the log is replaced, and passes the changes
    /// of accounts to `publisher`.
    pub(crate) fn follow(&self, publisher: Publisher) -> Result<(), ViewError> {
        let _set_once = self.follower.set(thread::current());
        *self.publisher.lock() = Some(publisher);
        let followed = self.follow_on_timer();
        *self.publisher.lock() = None;
        followed
    }

    /// Applies at most one batch, for a task that has other work. If that would have to wait, or
    /// leaves a backlog, the follower's thread goes on.
    pub(crate) fn poll(&self) {
        if !self.freshness.is_behind()
            && let Some(publisher) = self.publisher.try_lock()
            && let Some(publish) = &*publisher
        {
            match self.step(publish) {
                Ok(Progress::CaughtUp) => return,
                Ok(Progress::Backlog) => {}
                // The follower's thread finds the error in the trail, and ends the server.
                Err(error) => self.books.trail.fail(error),
            }
        }
        self.wake();
    }

    fn follow_on_timer(&self) -> Result<(), ViewError> {
        let mut tail = lock(&self.tail);
        let mut reported = Liveness::Live;
        self.freshness.begin();
        while !self.stop.load(Ordering::Relaxed) {
            let began = Instant::now();
            let progress = self.books.trail.check().and_then(|()| self.step_and_save());
            if matches!(progress, Ok(Progress::CaughtUp))
                && let Some(time) = tail.log_time()
            {
                self.caught_up_to.store(time.0, Ordering::Release);
            }
            // A replaced log can look damaged, so this check precedes the return of an error.
            let log = tail.state_after(&progress);
            self.freshness.note_log(log);
            if log == TailState::Replaced {
                tracing::warn!("the node's logs were replaced; starting again with them");
                self.is_replaced.store(true, Ordering::Relaxed);
                break;
            }
            let liveness = self.liveness();
            if liveness != reported {
                liveness.report();
                reported = liveness;
            }
            if progress? == Progress::CaughtUp {
                let is_awaited = self.pending().is_awaited();
                thread::park_timeout(if is_awaited { PENDING_POLL } else { IDLE_POLL });
            } else if self.freshness.is_behind() {
                self.priority.give_way(began.elapsed());
            }
        }
        Ok(())
    }

    /// Only the follower's thread copies the state for a checkpoint, because that can take long.
    fn step_and_save(&self) -> Result<Progress, ViewError> {
        let publisher = self.publisher.lock();
        let progress = self.step(publisher.as_ref().expect("it is set while the thread runs"))?;
        self.state.read().checkpoint()?;
        Ok(progress)
    }

    fn step(&self, Publisher(publish): &Publisher) -> Result<Progress, ViewError> {
        // 1. Apply a batch under the write lock.
        let mut state = self.state.write();
        let batch = state.apply_batch(&self.freshness)?;
        let answers = state.ledger.take_answers();
        let is_starting = state.view().is_starting();
        // The changes of a day's start are published together, once it is complete.
        let changes = if is_starting { Vec::new() } else { state.ledger.take_changes() };
        self.day_start.set_under_way(is_starting);
        self.lacks_day.store(state.lacks_day(), Ordering::Relaxed);
        self.is_firm_stopped.store(state.limits.is_firm_stopped(), Ordering::Relaxed);
        RwLockWriteGuard::unlock_fair(state);
        let progress = if batch.has_backlog { Progress::Backlog } else { Progress::CaughtUp };

        // 2. Wake the handlers, which build their responses from the new state.
        self.answer_requests(batch, answers);

        // 3. Queue the changes for the WebSockets.
        if !changes.is_empty() {
            publish(&changes, &self.state.read());
        }
        Ok(progress)
    }

    fn answer_requests(&self, batch: Batch, answers: Vec<Answer>) {
        if let Some(answers) = batch.answers_of_last_term {
            let term = self.read().term();
            let mut pending = self.pending();
            for answer in answers {
                pending.deliver(answer);
            }
            pending.begin_term(term.count);
        }
        if answers.is_empty() && batch.barriers == 0 {
            return;
        }
        let mut pending = self.pending();
        for answer in answers {
            pending.deliver(answer);
        }
        // Barriers come last, so that they resolve only the requests that have no answer.
        for _ in 0..batch.barriers {
            pending.pass_barrier();
        }
    }

    fn liveness(&self) -> Liveness {
        if self.lacks_day.load(Ordering::Relaxed) {
            return Liveness::LacksDay;
        }
        self.freshness.stale().map_or(Liveness::Live, Liveness::Stale)
    }
}

impl Liveness {
    fn report(self) {
        match self {
            Self::Live => tracing::info!("the event log is current"),
            Self::LacksDay => tracing::warn!(
                "the event log lacks the day's beginning; answering 503 until the next day"
            ),
            Self::Stale(why) => tracing::warn!("{why}; answering 503 meanwhile, except to cancels"),
        }
    }
}
