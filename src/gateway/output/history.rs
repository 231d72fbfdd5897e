//! Keeps replays from making orders wait for the disk. The gateway's thread reads only the last
//! second of the event log, as far as it is in memory. A history thread reads all older events.

use std::io;
use std::time::{Duration, Instant};

use rialto_event_store::{Reader, StoreError};
use rialto_protocol::types::{Connection, Nanos, Position};
use rialto_runtime::agent::Worker;

use super::replay::{Purpose, Replay};

/// An event is recent for this long at least, and at most twice as long.
const RECENT: Nanos = Nanos::from_millis(500);
/// After this time the thread turns to the next session, so that a long replay delays no short one.
const TIME_SLICE: Duration = Duration::from_millis(1);

/// Reads past events for replays.
#[derive(Debug)]
pub(crate) struct History {
    /// The reader of the gateway's thread.
    pub(crate) log: Reader,
    /// Without it the caller's thread reads everything, as a deterministic test needs.
    worker: Option<Worker<Job>>,
    /// Jobs that the worker has: at most two for each session.
    lent: usize,
    /// Events from here on are recent.
    horizon: Position,
    /// The horizon from `next_horizon_at` on.
    next_horizon: Position,
    next_horizon_at: Nanos,
}

/// A replay that is lent to the history thread.
#[derive(Debug)]
pub(crate) struct Job {
    /// The connection that waits for it.
    pub(crate) token: Connection,
    pub(crate) purpose: Purpose,
    pub(crate) replay: Box<Replay>,
    pub(crate) outcome: Result<(), StoreError>,
}

impl History {
    pub(crate) fn new(log: Reader) -> Self {
        let end = log.committed();
        Self {
            log,
            worker: None,
            lent: 0,
            horizon: end,
            next_horizon: end,
            next_horizon_at: Nanos::ZERO,
        }
    }

    pub(crate) fn start_thread(&mut self) -> io::Result<()> {
        let mut log = self.log.clone();
        let work = move |Job { replay, outcome, .. }: &mut Job| {
            let began = Instant::now();
            while outcome.is_ok() && replay.needs().is_some() && began.elapsed() < TIME_SLICE {
                *outcome = replay.step(&mut log);
            }
            if replay.needs().is_none() {
                log.release_segments();
            }
        };
        self.worker = Some(Worker::start("history", work)?);
        Ok(())
    }

    /// Notes that the gateway has read the log up to `end`.
    #[inline]
    pub(crate) fn advance(&mut self, end: Position, now: Nanos) {
        if now >= self.next_horizon_at {
            self.horizon = self.horizon.max(self.next_horizon);
            self.next_horizon = end;
            self.next_horizon_at = now.after(RECENT);
            self.log.release_stale_segments();
        }
    }

    /// Whether the replay's next step is for the history thread.
    pub(crate) fn is_cold(&self, replay: &Replay) -> bool {
        let is_old = |position| position < self.horizon.max(self.log.hot_start());
        self.worker.is_some() && replay.needs().is_some_and(is_old)
    }

    /// Lets the history thread continue a replay that [`History::is_cold`].
    pub(crate) fn lend(&mut self, token: Connection, purpose: Purpose, replay: Box<Replay>) {
        let worker = self.worker.as_mut().expect("without a thread nothing is cold");
        worker.give(Job { token, purpose, replay, outcome: Ok(()) });
        self.lent += 1;
    }

    /// Whether the history thread has yet to return a job.
    pub(crate) const fn has_jobs(&self) -> bool {
        self.lent > 0
    }

    /// The next job that the history thread has finished.
    #[inline]
    pub(crate) fn take_back(&mut self) -> Option<Job> {
        if !self.has_jobs() {
            return None;
        }
        let job = self.worker.as_mut()?.take()?;
        self.lent -= 1;
        Some(job)
    }
}
