//! The shadow engine: follows a command log in its own process and takes snapshots of the state, so
//! that the trading engine neither stops nor forks for a snapshot.

mod durable;
mod error;

use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};
use std::{io, thread};

use rialto_console::println;
use rialto_control_plane::signals;
use rialto_engine::{ApplyError, Engine};
use rialto_event_store::{Reader, SnapshotMark, Snapshots, WriterState};
use rialto_protocol::types::{LINE_BYTES, Position};
use rialto_restart::{Nowhere, index_seed, known_limits, resume_shadow};
use rialto_runtime::agent::StopFlag;
use rialto_runtime::sys::process::{give_way, leave_real_time};
use tracing::warn;

use self::durable::DurableSnapshots;
pub use self::error::{NoLimits, ShadowError};
use crate::Progress;

/// How a shadow engine follows the log.
#[derive(Clone, Copy, Debug)]
pub struct Following {
    /// The number of commands between two snapshots.
    pub every: u64,
    /// Whether it waits for the next start of a node that has stopped.
    pub waits: bool,
}

/// The work of a shadow engine.
#[derive(Clone, Copy, Debug)]
pub enum Task {
    /// One snapshot, after the last whole frame up to this command.
    Snapshot { up_to: u64 },
    /// Regular snapshots while a node writes the log. A copy of a log gets a single one.
    Follow(Following),
}

/// Runs a shadow engine over the command log, with its snapshots in the directory `snapshots`. The
/// calling thread keeps the lowest priority afterwards.
///
/// # Errors
/// The log or the snapshots cannot be used, or the node that wrote the log has died.
pub fn run(commands: &Reader, snapshots: &Path, task: Task) -> Result<(), ShadowError> {
    let stop = signals::stop()?;
    // No thread may raise its priority again, so this one starts before that is lowered.
    let hurry = Hurry::start(&stop)?;
    give_way()?;
    let task = match task {
        Task::Follow(_) if !commands.is_live() => Task::Snapshot { up_to: u64::MAX },
        task => task,
    };
    let Some(mut shadow) = Shadow::open(commands, snapshots, task, &stop)? else {
        return Ok(());
    };
    match task {
        Task::Snapshot { up_to } => shadow.go_to(up_to, &stop),
        Task::Follow(following) => {
            shadow.due = shadow.engine.next_command() + following.every;
            while shadow.follow(following, &stop, |lag| lag > LAG_MAX)? {
                shadow = hurry.catch_up(shadow, following)?;
            }
            if stop.is_set() { Ok(()) } else { shadow.end() }
        }
    }
}

/// Applies commands at the usual priority. Under lasting load the lowest gets no time, and without
/// snapshots neither retention nor a quick restart is possible.
struct Hurry {
    give: Sender<(Shadow, Following)>,
    back: Receiver<Result<Shadow, ShadowError>>,
}

/// Bytes of the command log by which a shadow engine may lag before it hurries.
const LAG_MAX: u64 = 256 << 20;

impl Hurry {
    fn start(stop: &StopFlag) -> io::Result<Self> {
        let (give, given) = channel::<(Shadow, Following)>();
        let (give_back, back) = channel();
        let stop = stop.clone();
        thread::Builder::new().name("hurry".to_owned()).spawn(move || {
            let _stays_if_refused = leave_real_time();
            for (mut shadow, following) in given {
                let followed = shadow.follow(following, &stop, |lag| lag < LAG_MAX / 2);
                let _nobody_waits = give_back.send(followed.map(|_| shadow));
            }
        })?;
        Ok(Self { give, back })
    }

    fn catch_up(&self, shadow: Shadow, following: Following) -> Result<Shadow, ShadowError> {
        let _fails_below = self.give.send((shadow, following));
        self.back.recv().map_err(io::Error::other)?
    }
}

struct Shadow {
    engine: Engine,
    commands: Reader,
    /// The end of the last frame that was applied.
    end: Position,
    /// The position of the last snapshot.
    taken: Position,
    /// The command before which the next snapshot is taken.
    due: u64,
    snapshots: DurableSnapshots,
}

/// How long to wait for more commands. Snapshots are not urgent.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

impl Shadow {
    /// Starts from the newest snapshot, or before the first command. A new log may not have the
    /// exchange's limits yet; a shadow engine that follows waits for them. Returns `None` if it is
    /// told to stop.
    fn open(
        commands: &Reader,
        snapshots: &Path,
        task: Task,
        stop: &StopFlag,
    ) -> Result<Option<Self>, ShadowError> {
        let snapshots = Snapshots::new(snapshots);
        let limits = loop {
            if let Some(limits) = known_limits(commands, &snapshots)? {
                break limits;
            }
            let will_grow = match task {
                Task::Snapshot { .. } => false,
                Task::Follow(following) => {
                    following.waits || commands.writer()? == WriterState::Lives
                }
            };
            if !will_grow {
                return Err(NoLimits(commands.directory()).into());
            }
            if stop.is_set() {
                return Ok(None);
            }
            thread::sleep(POLL_INTERVAL);
        };
        snapshots.remove_unfinished()?;
        let (engine, commands) = resume_shadow(&snapshots, (&limits, index_seed()?), commands)?;
        let end = commands.position();
        let snapshots = DurableSnapshots::new(snapshots);
        Ok(Some(Self { engine, commands, due: u64::MAX, end, taken: end, snapshots }))
    }

    /// Follows the log until told to stop, or until no process writes to it. If a snapshot cannot
    /// be written, this is logged and the next is taken when it is due. Returns true as soon as it
    /// `pauses` at its lag in bytes.
    fn follow(
        &mut self,
        following: Following,
        stop: &StopFlag,
        pauses: fn(u64) -> bool,
    ) -> Result<bool, ShadowError> {
        let mut progress = Some(Progress::new("catching up"));
        while !stop.is_set() {
            if pauses(self.commands.committed().0.saturating_sub(self.end.0)) {
                return Ok(true);
            }
            if self.apply_next(u64::MAX)? {
                if let Some(progress) = &mut progress {
                    progress.at(self.end, self.commands.committed());
                }
            } else {
                progress = None;
                // The state of the writer is read first: a writer that has ended will not commit
                // more, so an end of the log found after that is final.
                let is_over = !following.waits && self.commands.writer()? != WriterState::Lives;
                if !self.apply_next(u64::MAX)? {
                    if is_over {
                        return Ok(false);
                    }
                    thread::sleep(POLL_INTERVAL);
                    continue;
                }
            }
            if self.engine.next_command() >= self.due {
                self.due = self.engine.next_command() + following.every;
                match self.take() {
                    Err(ShadowError::Snapshot(error)) => warn!(%error, "cannot take a snapshot"),
                    taken => taken?,
                }
            }
        }
        Ok(false)
    }

    /// Takes a last snapshot if commands were applied since the previous one, and reports how the
    /// log ended.
    fn end(&mut self) -> Result<(), ShadowError> {
        if self.taken < self.end {
            self.take()?;
        }
        let last = self.engine.next_command() - 1;
        if self.commands.writer()? == WriterState::Died {
            let path = self.commands.directory();
            return Err(ShadowError::WriterDied { path, last });
        }
        println!("the node stopped in order; all commands up to {last} were applied");
        Ok(())
    }

    /// Applies all commands up to the log's current end or to command `to`, and takes a snapshot
    /// there.
    fn go_to(&mut self, to: u64, stop: &StopFlag) -> Result<(), ShadowError> {
        let begun = self.end;
        let all = self.commands.committed();
        let mut progress = Progress::new("applying commands");
        while self.end < all && !stop.is_set() {
            progress.at(self.end, all);
            if !self.apply_next(to)? {
                break;
            }
        }
        drop(progress);
        if stop.is_set() {
            return Ok(());
        }
        if self.end == begun {
            let last = self.engine.next_command() - 1;
            println!("no snapshot taken: no complete frame to apply after command {last}");
            return Ok(());
        }
        self.take()
    }

    /// Applies the next frame, if there is one and all its commands are within `to`.
    fn apply_next(&mut self, to: u64) -> Result<bool, ShadowError> {
        let Some(frame) = self.commands.next_frame()? else { return Ok(false) };
        if frame.header.first_sequence + u64::from(frame.header.count) - 1 > to {
            return Ok(false);
        }
        match self.engine.apply(frame.header, frame.payload, &mut Nowhere) {
            Ok(()) => {}
            Err(ApplyError::Command(error)) => return Err(error.into()),
            Err(ApplyError::Sink(never)) => match never {},
        }
        self.end = frame.end();
        Ok(true)
    }

    /// Takes a snapshot after the last applied frame, and prints its details.
    fn take(&mut self) -> Result<(), ShadowError> {
        let start = Instant::now();
        let state_hash = self.engine.state_hash();
        let events = *self.engine.chain();
        let segment_bytes = self.commands.segment_bytes();
        let last = self.commands.frame_containing(Position(self.end.0 - LINE_BYTES as u64))?;
        let mark = SnapshotMark::behind(&last, segment_bytes, (&events, state_hash));
        let content = self.engine.snapshot();
        let path = self.snapshots.store(&self.commands, &mark, &content)?;
        self.taken = self.end;
        let sequence = mark.commands.next_sequence - 1;
        let bytes = content.len();
        let millis = start.elapsed().as_millis();
        let path = path.display();
        println!(
            "snapshot of command {sequence}: state {state_hash:016x}, {bytes} bytes, {millis} ms, \
             {path}"
        );
        Ok(())
    }
}
