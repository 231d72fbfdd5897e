//! Tells a program that follows a node's logs whether they are current. Whether it keeps up with
//! them is its [`freshness`](crate::freshness).
//!
//! An idle event log looks like a dead one. So the command log is watched: a node commits a tick
//! to it at least once a second.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fmt, fs};

use rialto_protocol::types::{Nanos, Position};
use rialto_runtime::sys::log_positions::{POSITIONS_FILE, committed_in_this_boot};

use crate::following::pace::{Commit, Node, Pace};
use crate::{Identity, NodeCounters, Reader, StoreError, WriterState};

/// The logs are examined at most this often; that takes some system calls.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The interval between two ticks, with a margin.
const TICK_WAIT: Duration = Duration::from_millis(1_500);

/// The two logs of a node, watched by a program beside it.
#[derive(Debug)]
pub struct LogTail {
    commands: Watched,
    events: Watched,
    counters: NodeCounters,
    pace: Pace,
    checked: Option<(Instant, TailState)>,
}

/// Whether the logs are current. Exhaustive, so that no program can ignore a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TailState {
    /// The logs are current.
    Live,
    /// The logs are stale for now: the exchange may be trading on elsewhere.
    Stalled(Stall),
    /// Other logs have taken their place, by an image or a restore. This is final: the program
    /// must start again, and find its [`Cursor`](crate::Cursor) in them.
    Replaced,
}

/// Why the logs are stale.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stall {
    /// No node has them open.
    NoWriter,
    /// No commit has arrived yet that shows how current the logs are. It is normal after a start,
    /// and becomes [`Stall::Silent`] if it lasts.
    Starting,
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
            Self::Starting => "the next commit of the node on this host has not arrived yet",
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
        let counters = NodeCounters::new(logs);
        Ok(Some(Self { commands, events, counters, pace: Pace::default(), checked: None }))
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
    /// the node knows them. It explains a [`Place::Diverged`](crate::Place::Diverged).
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
    pub fn state_after<T, E>(&mut self, read: &Result<T, E>) -> TailState {
        if read.is_ok() { self.state() } else { self.state_now() }
    }

    /// The log time of the newest command when the state was last examined.
    #[must_use]
    pub fn log_time(&self) -> Option<Nanos> {
        self.pace.log_time()?.as_nanos().try_into().ok().map(Nanos)
    }

    /// The first state. A follower's logs are stalled until a commit arrives, so it waits a tick.
    pub fn first_state(&mut self) -> TailState {
        let end = Instant::now() + TICK_WAIT;
        while let TailState::Stalled(Stall::Starting | Stall::Silent | Stall::NodeLags) =
            self.state_now()
            && Instant::now() < end
        {
            std::thread::sleep(CHECK_INTERVAL / 10);
        }
        self.state()
    }

    /// The state of the logs at this moment.
    pub fn state_now(&mut self) -> TailState {
        let now = Instant::now();
        let was_replaced = matches!(self.checked, Some((_, TailState::Replaced)));
        let state = if was_replaced || self.commands.is_replaced() || self.events.is_replaced() {
            TailState::Replaced
        } else {
            // Events first, so that none is newer than the command.
            let event = self.events.new_commit();
            let command = self.commands.new_commit();
            let stall = self.pace.observe(now, command, event, Node::of(&self.counters));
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
        let Some(committed) = committed.map_err(StoreError::io("read", &positions))? else {
            return Ok(None);
        };
        let reader = Reader::open(directory);
        // The writer of a new log creates the positions file before the first segment.
        let is_being_created = committed <= Position::FIRST
            && matches!(reader, Err(StoreError::NoLog { .. } | StoreError::NoFormat { .. }));
        if is_being_created || identity_of(&positions) != Some(identity) {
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

    /// The newest frame, if it was committed since the last call.
    fn new_commit(&mut self) -> Option<Commit> {
        let committed = self.reader.committed();
        if std::mem::replace(&mut self.seen, committed) == committed {
            return None;
        }
        let header = self.reader.frame_before(committed).ok()??.header;
        Some(Commit { term: header.term, time: Duration::from_nanos(header.time.0) })
    }
}

fn identity_of(path: &Path) -> Option<(u64, u64)> {
    fs::metadata(path).ok().map(|file| (file.dev(), file.ino()))
}
