//! Tells a program that follows a node's logs whether what it reads is current.
//!
//! An idle event log looks like a dead one. So the command log is watched: a node commits a tick
//! to it at least once a second.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};
use std::{fmt, fs};

use rialto_protocol::types::{Nanos, Position};
use rialto_runtime::sys::log_positions::{POSITIONS_FILE, committed_in_this_boot};

use super::{Identity, Reader, StoreError, WriterState};

/// The logs are examined at most this often; that takes some system calls.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Three missed ticks.
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// The most that the engine may be behind the commands.
const ENGINE_LAG_MAX: Duration = Duration::from_secs(1);
/// The age of the newest commit varies by this much between two ticks.
const TICK_JITTER: Duration = Duration::from_millis(1_500);

/// The two logs of a node, watched by a program beside it.
#[derive(Debug)]
pub struct LogTail {
    commands: Watched,
    events: Watched,
    pace: Pace,
    checked: Option<(Instant, TailState)>,
}

/// Whether the logs show the present. Exhaustive, so that no program can ignore a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TailState {
    /// They do.
    Live,
    /// They do not, for now: the exchange may be trading on elsewhere.
    Stalled(Stall),
    /// Other logs have taken their place, by an image or a restore. This is final: the program
    /// must start again, and find its [`Cursor`](super::Cursor) in them.
    Replaced,
}

/// Why the logs do not show the present.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stall {
    /// No node has them open.
    NoWriter,
    /// The node commits nothing.
    Silent,
    /// The node is behind its cluster.
    NodeLags,
    /// The events are behind the commands.
    EngineLags,
}

impl fmt::Display for Stall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoWriter => "the node on this host is not running",
            Self::Silent => "the node on this host has committed nothing for 3 s",
            Self::NodeLags => "the newest commit on this host is more than 3 s old",
            Self::EngineLags => "the engine on this host is more than 1 s behind its commands",
        })
    }
}

impl LogTail {
    /// Opens the logs in a node's directory of logs. `None` until a node has opened them since the
    /// machine's boot: a reader that came first would keep the node from starting.
    ///
    /// # Errors
    /// As [`Reader::open`].
    pub fn open(logs: &Path) -> Result<Option<Self>, StoreError> {
        let Some(commands) = Watched::open(&logs.join("commands"))? else { return Ok(None) };
        let Some(events) = Watched::open(&logs.join("events"))? else { return Ok(None) };
        Ok(Some(Self { commands, events, pace: Pace::default(), checked: None }))
    }

    /// A reader before the first frame of the event log.
    #[must_use]
    pub fn events(&self) -> Reader {
        self.events.reader.clone()
    }

    /// A reader before the first frame of the command log.
    #[must_use]
    pub fn commands(&self) -> Reader {
        self.commands.reader.clone()
    }

    /// The exchange and the generation of the logs, from the node's file beside them; `None` until
    /// the node knows them. It explains a [`Place::Diverged`](super::Place::Diverged).
    #[must_use]
    pub fn identity(&self) -> Option<Identity> {
        Identity::read(self.commands.positions.ancestors().nth(2)?).ok().flatten()
    }

    /// The state of the logs, at most 100 ms old; cheap enough for every poll. Ask also after a
    /// read has failed, by [`LogTail::state_now`]: a replaced log can look damaged.
    pub fn state(&mut self) -> TailState {
        match self.checked {
            Some((at, state)) if at.elapsed() < CHECK_INTERVAL => state,
            _ => self.state_now(),
        }
    }

    /// The state of the logs after a read of them. It is fresh if the read has failed, because a
    /// replaced log can look damaged.
    #[doc(hidden)]
    pub fn state_after<T, E>(&mut self, read: &Result<T, E>) -> TailState {
        if read.is_ok() { self.state() } else { self.state_now() }
    }

    /// The log time of the newest command when the state was last examined.
    #[doc(hidden)]
    #[must_use]
    pub fn log_time(&self) -> Option<Nanos> {
        self.pace.newest.and_then(|(_, time)| time.as_nanos().try_into().ok()).map(Nanos)
    }

    /// The state of the logs at this moment.
    pub fn state_now(&mut self) -> TailState {
        let now = Instant::now();
        let was_replaced = matches!(self.checked, Some((_, TailState::Replaced)));
        let state = if was_replaced || self.commands.is_replaced() || self.events.is_replaced() {
            TailState::Replaced
        } else {
            let clock = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
            // Events first, so that none is newer than the command.
            let (event, command) = (self.events.new_commit(), self.commands.new_commit());
            let stall = self.pace.observe(now, clock, command, event);
            let is_written = self.commands.is_written() && self.events.is_written();
            let stall = if is_written { stall } else { Some(Stall::NoWriter) };
            stall.map_or(TailState::Live, TailState::Stalled)
        };
        self.checked = Some((now, state));
        state
    }
}

/// One log.
#[derive(Debug)]
struct Watched {
    reader: Reader,
    positions: PathBuf,
    /// Device and inode of the positions file. The reader's mapping keeps them from being reused.
    identity: (u64, u64),
    /// The commit position at the last check.
    seen: Position,
}

impl Watched {
    fn open(directory: &Path) -> Result<Option<Self>, StoreError> {
        let positions = directory.join(POSITIONS_FILE);
        let Some(identity) = identity_of(&positions) else { return Ok(None) };
        let committed = committed_in_this_boot(directory);
        if committed.map_err(StoreError::io("read", &positions))?.is_none() {
            return Ok(None);
        }
        let reader = Reader::open(directory);
        if identity_of(&positions) != Some(identity) {
            return Ok(None);
        }
        let watched = Self { reader: reader?, positions, identity, seen: Position(0) };
        Ok(watched.reader.is_live().then_some(watched))
    }

    /// A log whose files are gone has only lost its writer: there is nothing else to open yet.
    fn is_replaced(&self) -> bool {
        self.reader.committed() < self.seen
            || identity_of(&self.positions).is_some_and(|identity| identity != self.identity)
    }

    fn is_written(&self) -> bool {
        self.reader.writer().is_ok_and(|writer| writer == WriterState::Lives)
    }

    /// The log time of the newest frame, if it was committed since the last call.
    fn new_commit(&mut self) -> Option<Duration> {
        let committed = self.reader.committed();
        if std::mem::replace(&mut self.seen, committed) == committed {
            return None;
        }
        let Nanos(time) = self.reader.frame_before(committed).ok()??.header.time;
        Some(Duration::from_nanos(time))
    }
}

fn identity_of(path: &Path) -> Option<(u64, u64)> {
    fs::metadata(path).ok().map(|file| (file.dev(), file.ino()))
}

/// Judges whether commits keep pace with time.
///
/// Log time is the leader's clock. A constant difference from this host's clock is no lag, so that
/// a wrong clock does not close the venue.
#[derive(Debug, Default)]
struct Pace {
    /// When the newest command was first seen, and its log time.
    newest: Option<(Instant, Duration)>,
    /// The lowest age at which a command was seen: the difference of the clocks.
    age_min: Option<Duration>,
    /// The age of the newest command when it was last sampled, about once a second.
    sample: Option<(Instant, Duration)>,
    is_catching_up: bool,
    /// When the engine was last seen to lag.
    engine_lagged: Option<Instant>,
}

impl Pace {
    /// `command` and `event` are the log times of the newest frames, if those are new. `clock` is
    /// this host's time since the epoch.
    fn observe(
        &mut self,
        now: Instant,
        clock: Duration,
        command: Option<Duration>,
        event: Option<Duration>,
    ) -> Option<Stall> {
        // Commands without events are normal, so only a new event can show that the engine lags.
        if let Some((event, (_, known))) = event.zip(self.newest) {
            self.engine_lagged = (event + ENGINE_LAG_MAX < known).then_some(now);
        }
        self.newest = command.map(|time| (now, time)).or(self.newest);
        let Some((seen, time)) = self.newest else { return Some(Stall::Silent) };
        let age = clock.saturating_sub(time);
        let age_min = *self.age_min.insert(self.age_min.map_or(age, |least| least.min(age)));
        if self.sample.is_none_or(|(at, _)| now - at >= Duration::from_secs(1)) {
            let before = self.sample.replace((now, age));
            self.is_catching_up = before.is_some_and(|(_, before)| age + TICK_JITTER < before);
        }
        if now - seen > SILENCE_MAX {
            Some(Stall::Silent)
        } else if age > age_min + SILENCE_MAX || (self.is_catching_up && age > SILENCE_MAX) {
            Some(Stall::NodeLags)
        } else {
            self.engine_lagged.filter(|&at| now - at < ENGINE_LAG_MAX).map(|_| Stall::EngineLags)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The verdicts on observations of (this host's clock, new command, new event), in seconds.
    fn verdicts(observed: &[(u64, Option<u64>, Option<u64>)]) -> Vec<Option<Stall>> {
        let (mut pace, start, seconds) = (Pace::default(), Instant::now(), Duration::from_secs);
        let observe = |&(clock, command, event): &(u64, Option<u64>, Option<u64>)| {
            let clock = seconds(clock);
            pace.observe(start + clock, clock, command.map(seconds), event.map(seconds))
        };
        observed.iter().map(observe).collect()
    }

    #[test]
    fn an_idle_node_is_live_while_it_ticks() {
        let ticks = [(100, Some(100), Some(5)), (101, Some(101), None), (104, None, None)];
        assert_eq!(verdicts(&ticks), [None; 3]);
        let paused = [(100, Some(100), None), (104, None, None), (105, Some(105), None)];
        assert_eq!(verdicts(&paused), [None, Some(Stall::Silent), None]);
    }

    #[test]
    fn a_clock_that_differs_from_the_leaders_is_no_lag() {
        for leader in [40, 160] {
            let ticks: Vec<_> = (0..10).map(|at| (100 + at, Some(leader + at), None)).collect();
            assert_eq!(verdicts(&ticks), [None; 10]);
        }
    }

    #[test]
    fn a_node_that_falls_behind_or_catches_up_lags() {
        let lags = Some(Stall::NodeLags);
        let slow = [(100, Some(100), None), (105, Some(101), None), (106, Some(106), None)];
        assert_eq!(verdicts(&slow), [None, lags, None]);
        let returned = [(100, Some(10), None), (101, Some(50), None), (102, Some(102), None)];
        assert_eq!(verdicts(&returned), [None, lags, None]);
    }

    #[test]
    fn an_engine_lags_while_it_writes_the_events_of_old_commands() {
        let lags = Some(Stall::EngineLags);
        let replay = [
            (100, Some(100), Some(20)),
            (101, Some(101), Some(60)),
            (102, Some(102), Some(90)),
            (103, Some(103), None),
        ];
        assert_eq!(verdicts(&replay), [None, lags, lags, None]);
    }
}
