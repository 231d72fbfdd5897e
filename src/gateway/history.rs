//! Keeps the disk off the order thread. That reads only the last seconds of the event log, which
//! are in the page cache; a thread of the gateway's own reads all that is older.

use std::io;
use std::time::{Duration, Instant};

use rialto_event_store::{Reader, StoreError};
use rialto_protocol::types::{Connection, Nanos, Position};
use rialto_runtime::agent::Worker;

use super::replay::Replay;

/// An event is recent for this long at least, and at most twice as long.
const RECENT: Nanos = Nanos::from_millis(500);
/// After this time the thread turns to the next session, so that a long replay delays no short one.
const TIME_SLICE: Duration = Duration::from_millis(1);

#[derive(Debug)]
pub(super) struct History {
    /// The order thread's reader.
    pub(super) log: Reader,
    /// Without it the caller's thread reads everything, as a deterministic test needs.
    worker: Option<Worker<Job>>,
    /// Jobs that the worker has: at most two for each session.
    lent: usize,
    /// Events from here on are recent.
    horizon: Position,
    /// The next horizon, and when it applies.
    next: (Position, Nanos),
}

#[derive(Debug)]
pub(super) struct Job {
    pub(super) of: Connection,
    /// Whether it is for a retransmission request, and not for the session's stream.
    pub(super) is_retransmission: bool,
    pub(super) replay: Box<Replay>,
    pub(super) outcome: Result<(), StoreError>,
}

impl History {
    pub(super) fn new(log: Reader) -> Self {
        let end = log.committed();
        Self { log, worker: None, lent: 0, horizon: end, next: (end, Nanos::ZERO) }
    }

    pub(super) fn start_thread(&mut self) -> io::Result<()> {
        let mut log = self.log.clone();
        let work = move |Job { replay, outcome, .. }: &mut Job| {
            let began = Instant::now();
            while outcome.is_ok() && replay.needs().is_some() && began.elapsed() < TIME_SLICE {
                *outcome = replay.step(&mut log);
            }
        };
        self.worker = Some(Worker::start("history", work)?);
        Ok(())
    }

    /// Notes that the gateway has read the log up to `end`.
    #[inline]
    pub(super) fn advance(&mut self, end: Position, now: Nanos) {
        if now >= self.next.1 {
            self.horizon = self.horizon.max(self.next.0);
            self.next = (end, now.after(RECENT));
            self.log.assume_recent_from(self.horizon);
        }
    }

    /// Whether the replay's next step is for the thread.
    pub(super) fn is_cold(&self, replay: &Replay) -> bool {
        self.worker.is_some() && replay.needs().is_some_and(|position| position < self.horizon)
    }

    pub(super) fn lend(&mut self, of: Connection, is_retransmission: bool, replay: Box<Replay>) {
        let worker = self.worker.as_mut().expect("without a thread nothing is cold");
        worker.give(Job { of, is_retransmission, replay, outcome: Ok(()) });
        self.lent += 1;
    }

    #[inline]
    pub(super) fn take_back(&mut self) -> Option<Job> {
        self.worker.as_mut().filter(|_| self.lent > 0)?.take().inspect(|_| self.lent -= 1)
    }
}
