//! The one rule for whether a reader of the logs may show what it has read as current.
//!
//! A reader's lag is the monotonic time since it last had everything that was committed. Only
//! progress resets the lag, so a slow, hung or paused reader counts as behind without reporting it.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use rialto_protocol::types::Position;
use rialto_runtime::counters::{CounterBlock, Verdict};
use rialto_runtime::deadlines::READER_LAG;
use rialto_runtime::sync::lock;

use crate::{Stall, TailState};

/// A reader is current again when its lag has stayed low for this long, so that it does not flap.
/// That also refuses the orders that have waited in the sockets of a paused process.
pub(crate) const HOLD_DOWN: Duration = Duration::from_secs(1);
/// Samples are at least the lag divided by this apart, which bounds their number and the error.
const RESOLUTION: u32 = 64;

/// Why a reader's state is not current.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Stale {
    /// The log is stalled.
    Log(Stall),
    /// The reader lags behind the log.
    Reader,
}

impl fmt::Display for Stale {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log(stall) => stall.fmt(f),
            Self::Reader => f.write_str("this program is more than 1 s behind the event log"),
        }
    }
}

/// A reader's state, for the operator.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lag {
    /// Time since it last had everything.
    pub lag: Duration,
    /// Time since it last advanced or had everything.
    pub still: Duration,
    /// Whether its log is stalled.
    pub is_stalled: bool,
}

impl Lag {
    /// The counters of a reader.
    pub const NAMES: &[&str] = &["lag_ms", "still_s", "stalled", "verdict"];

    /// The verdict on the reader with this name.
    #[must_use]
    pub fn verdict(self, reader: &str) -> Verdict {
        Verdict::of(reader, self.lag, self.still, self.is_stalled)
    }

    /// Writes its counters.
    pub fn publish(self, reader: &str, block: &mut CounterBlock) {
        let millis = self.lag.as_millis().try_into().unwrap_or(u64::MAX);
        block.rewind();
        for value in
            [millis, self.still.as_secs(), self.is_stalled.into(), self.verdict(reader) as u64]
        {
            block.put(value);
        }
    }
}

/// The freshness of one reader. The reader notes its progress, and any thread can ask.
#[derive(Debug)]
pub struct Freshness(Mutex<State>);

impl Default for Freshness {
    fn default() -> Self {
        Self(Mutex::new(State::new(Instant::now())))
    }
}

impl Freshness {
    /// Notes how far the reader has got, and the commit position of this moment. Call it after each
    /// poll, also one that has found nothing.
    pub fn note_progress(&self, read: Position, committed: Position) {
        lock(&self.0).note_progress(Instant::now(), read.0, committed.0);
    }

    /// Notes the state of the reader's log.
    pub fn note_log(&self, log: TailState) {
        lock(&self.0).note_log(Instant::now(), log);
    }

    /// Marks the reader as idle until its next [`Freshness::note_progress`]. An idle reader has no
    /// lag, and is not current.
    pub fn rest(&self) {
        *lock(&self.0) = State { phase: Phase::Resting, ..State::new(Instant::now()) };
    }

    /// The reader begins to serve. If its program's start has left it waiting, it is current
    /// without a hold-down once it has caught up.
    pub fn begin(&self) {
        let mut state = lock(&self.0);
        if state.is_behind(Instant::now()) {
            state.phase = Phase::Replaying;
        }
    }

    /// Whether the reader is behind its log, stalled or not.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        lock(&self.0).is_behind(Instant::now())
    }

    /// Why the reader's state is not current; `None` if it is.
    #[must_use]
    pub fn stale(&self) -> Option<Stale> {
        let state = lock(&self.0);
        state.stall.map(Stale::Log).or(state.is_behind(Instant::now()).then_some(Stale::Reader))
    }

    /// The reader's state now.
    #[must_use]
    pub fn lag(&self) -> Lag {
        let State { phase, as_of, advanced, stall, .. } = &*lock(&self.0);
        if *phase == Phase::Resting {
            return Lag::default();
        }
        Lag { lag: as_of.elapsed(), still: advanced.0.elapsed(), is_stalled: stall.is_some() }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Resting,
    /// The reader replays the frames that were committed before its start.
    Replaying,
    Current,
    Behind,
}

#[derive(Debug)]
struct State {
    phase: Phase,
    backlog: Backlog,
    /// The reader has all frames that were committed by this time.
    as_of: Instant,
    /// When it last advanced or had everything, and its position.
    advanced: (Instant, u64),
    /// When its lag was last above half of [`READER_LAG`].
    was_high: Instant,
    stall: Option<Stall>,
    /// When the log was first found live after a stall.
    live_since: Option<Instant>,
}

impl State {
    fn new(now: Instant) -> Self {
        let phase = Phase::Replaying;
        let backlog = Backlog::default();
        Self {
            phase,
            backlog,
            as_of: now,
            advanced: (now, 0),
            was_high: now,
            stall: None,
            live_since: None,
        }
    }

    fn note_progress(&mut self, now: Instant, read: u64, committed: u64) {
        if self.phase == Phase::Resting {
            *self = Self::new(now);
        }
        // The lag is taken before `as_of` advances, so that a pause is still noticed after it.
        let lag = now - self.as_of;
        let reached = self.backlog.sample(now, read, committed);
        self.as_of = reached.unwrap_or(self.as_of);
        if read != self.advanced.1 || read >= committed {
            self.advanced = (now, read);
        }
        let low = READER_LAG.duration() / 2;
        if lag > low {
            self.was_high = now;
        }
        self.phase = match self.phase {
            Phase::Replaying if reached.is_some_and(|at| now - at <= low) => Phase::Current,
            Phase::Current if lag > READER_LAG.duration() => Phase::Behind,
            Phase::Behind if now - self.was_high >= HOLD_DOWN => Phase::Current,
            phase => phase,
        };
    }

    /// The commits that end a stall are old, so it lasts until the reader has applied them.
    fn note_log(&mut self, now: Instant, log: TailState) {
        self.live_since = (log == TailState::Live).then(|| self.live_since.unwrap_or(now));
        self.stall = match log {
            TailState::Live if Some(self.as_of) >= self.live_since || self.is_behind(now) => None,
            TailState::Live => self.stall,
            TailState::Stalled(stall) => Some(stall),
            TailState::Replaced => Some(Stall::NoWriter),
        };
    }

    fn is_behind(&self, now: Instant) -> bool {
        self.phase != Phase::Current || now - self.as_of > READER_LAG.duration()
    }
}

/// Samples of a commit position that its follower has yet to reach.
#[derive(Debug, Default)]
pub(crate) struct Backlog(VecDeque<(Instant, u64)>);

impl Backlog {
    /// Samples `committed`, and drops the samples that `read` has reached. Returns the time of the
    /// newest of those: the follower has all that was committed then.
    pub(crate) fn sample(&mut self, now: Instant, read: u64, committed: u64) -> Option<Instant> {
        if read >= committed {
            self.0.clear();
            return Some(now);
        }
        if self.0.back().is_none_or(|(last, _)| now - *last >= self.age(now) / RESOLUTION) {
            self.0.push_back((now, committed));
        }
        let reached = self.0.partition_point(|(_, end)| *end <= read);
        self.0.drain(..reached).next_back().map(|(at, _)| at)
    }

    /// The time for which the oldest sample has not been reached.
    pub(crate) fn age(&self, now: Instant) -> Duration {
        self.0.front().map_or(Duration::ZERO, |(first, _)| now - *first)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    /// The times in milliseconds at which a reader that polls every 10 ms falls behind or is
    /// current again. `poll` gives what it has read and what is committed, unless it is paused.
    fn changes(end: u64, poll: impl Fn(u64) -> Option<(u64, u64)>) -> Vec<u64> {
        let start = Instant::now();
        let (mut state, mut was_behind) = (State::new(start), false);
        let has_changed = |ms: &u64| {
            let now = start + Duration::from_millis(*ms);
            if let Some((read, committed)) = poll(*ms) {
                state.note_progress(now, read, committed);
            }
            assert!(state.backlog.0.len() < 1_000);
            std::mem::replace(&mut was_behind, state.is_behind(now)) != was_behind
        };
        (0..end).step_by(10).filter(has_changed).collect()
    }

    #[test]
    fn a_night_and_a_burst_of_half_a_second_after_it_are_not_behind() {
        let burst = |ms: u64| ms.checked_sub(3_600_000).map_or((0, 0), |ms| (ms.min(500), 500));
        assert_eq!(changes(3_610_000, |ms| Some(burst(ms))), [0; 0]);
    }

    #[test]
    fn a_reader_that_never_reaches_the_end_of_a_busy_log_is_current() {
        assert_eq!(changes(60_000, |ms| Some((ms.saturating_sub(300), ms))), [0; 0]);
    }

    #[test]
    fn a_reader_at_the_threshold_does_not_flap() {
        let lag = |ms: u64| match ms {
            5_000..20_000 => 900 + ms % 200,
            _ => 0,
        };
        let changes = changes(30_000, |ms| Some((ms - lag(ms), ms)));
        assert_matches!(changes[..], [6_000..6_200, 21_000], "{changes:?}");
    }

    #[test]
    fn a_paused_reader_is_behind_without_reporting_it_and_for_a_second_afterwards() {
        let poll = |ms| (!(5_001..9_000).contains(&ms)).then_some((0, 0));
        assert_eq!(changes(20_000, poll), [6_010, 10_000]);
    }

    #[test]
    fn a_reader_is_current_as_soon_as_it_has_replayed_the_log() {
        assert_eq!(changes(9_000, |ms| Some((ms.min(5_000), 5_000))), [0, 5_000]);
    }

    #[test]
    fn a_stall_lasts_until_the_late_events_are_read() {
        let (start, stalled) = (Instant::now(), TailState::Stalled(Stall::NodeLags));
        let (mut state, live) = (State::new(start), TailState::Live);
        let polls = [(0, 0, stalled), (1, 3, live), (2, 3, live), (3, 3, live)];
        let stalls = polls.map(|(read, committed, log)| {
            let now = start + Duration::from_millis(10 * read);
            state.note_progress(now, read, committed);
            state.note_log(now, log);
            state.stall.is_some()
        });
        assert_eq!(stalls, [true, true, true, false]);
    }

    #[test]
    fn a_reader_that_is_stuck_for_hours_keeps_few_samples() {
        assert_eq!(changes(10_000_000, |ms| Some((ms.min(2_000), ms))), [3_010]);
    }
}
