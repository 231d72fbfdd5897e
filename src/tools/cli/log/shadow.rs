//! The shadow engine: follows a command log in its own process and takes snapshots of the state, so
//! that the trading engine neither stops nor forks for a snapshot.

mod durable;

use std::convert::Infallible;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};
use std::{io, thread};

use rialto_config::{Config, secrets};
use rialto_console::println;
use rialto_control_plane::signals;
use rialto_control_plane::supervisor::output_to_log;
use rialto_engine::{ApplyError, Engine, IndexSeed};
use rialto_event_store::{LogKind, Reader, SnapshotMark, Snapshots, WriterState};
use rialto_node::{Progress, StartCompanion};
use rialto_protocol::types::{FrameHeader, FrameSink, LINE_BYTES, Line, Position};
use rialto_restart::{known_limits, resume_shadow};
use rialto_runtime::agent::StopFlag;
use rialto_runtime::logging::pass_on;
use rialto_runtime::sys::memory;
use rialto_runtime::sys::owner::become_owner;
use rialto_runtime::sys::process::{die_with, give_way, leave_real_time};
use tracing::warn;

use self::durable::DurableSnapshots;
use super::{LogError, walk};
use crate::CliError;

/// Arguments of `rialto log replay` for snapshots.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct ShadowArgs {
    /// Write a snapshot to this directory, taken after the last whole frame up to --to. Starts from
    /// the newest valid snapshot in the directory, and keeps two.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["events", "alone"])]
    snapshot: Option<PathBuf>,
    /// Follow the log and take snapshots regularly, until the node stops or a SIGTERM or SIGINT
    /// arrives. Exit status 1 means that the node died.
    #[arg(long, requires = "snapshot", conflicts_with = "to")]
    follow: bool,
    /// If the node has stopped, wait until it starts again.
    #[arg(long, requires = "follow")]
    wait: bool,
    /// Number of commands between two snapshots.
    #[arg(long, value_name = "COMMANDS", requires = "follow", default_value_t = 1_000_000,
        value_parser = clap::value_parser!(u64).range(1..))]
    every: u64,
    /// End when the process with this id ends: set by the node.
    #[arg(long, hide = true, value_name = "PID", requires = "follow")]
    child_of: Option<u32>,
    /// Do not reserve memory before it is used: set by a node that does not either.
    #[arg(long, hide = true, requires = "follow")]
    spare_memory: bool,
}

impl ShadowArgs {
    pub(super) const fn is_wanted(&self) -> bool {
        self.snapshot.is_some()
    }
}

/// Runs a shadow engine over the command log in `directory`.
pub(super) fn run(directory: &Path, args: &ShadowArgs, to: Option<u64>) -> Result<(), CliError> {
    let Some(snapshots) = &args.snapshot else { return Ok(()) };
    if let Some(parent) = args.child_of
        && !die_with(parent)?
    {
        return Ok(());
    }
    become_owner(snapshots);
    let stop = signals::stop()?;
    // No thread may raise its priority again, so this one starts before that is lowered.
    let hurry = Hurry::start(args, &stop)?;
    give_way()?;
    if args.spare_memory {
        memory::spare();
    }
    let Some(mut shadow) = Shadow::open(directory, snapshots, args, &stop)? else {
        return Ok(());
    };
    if args.follow && shadow.commands.is_live() {
        while shadow.follow(args, &stop, |lag| lag > LAG_MAX)? {
            shadow = hurry.catch_up(shadow)?;
        }
        if stop.is_set() { Ok(()) } else { shadow.end(directory) }
    } else {
        shadow.go_to(to.unwrap_or(u64::MAX), &stop)
    }
}

/// Returns a function that starts the shadow engine for this configuration, if it takes snapshots.
/// The shadow engine runs the same program as this process, even if the file at its path has
/// changed.
pub(crate) fn start_shadow(config: &Config) -> Option<StartCompanion> {
    let snapshots = config.snapshots().clone();
    let (commands, prefaults) = (config.logs().commands(), config.prefaults());
    let start = move || {
        let mut command = Command::new("/proc/self/exe");
        command.arg0("rialto").args(["log", "replay"]).arg(&commands);
        // The shadow engine does not end when the log does: the node's thread that supervises it
        // stops it.
        command.args(["--follow", "--wait"]);
        command.arg("--snapshot").arg(&snapshots.directory);
        command.args(["--every", &snapshots.every_commands.to_string()]);
        command.args(["--child-of", &std::process::id().to_string()]);
        command.args((!prefaults).then_some("--spare-memory"));
        pass_on(&mut command);
        // In its own process group, so that an interrupt from the keyboard reaches only the node.
        command.stdin(Stdio::null()).stdout(output_to_log()?).process_group(0).spawn()
    };
    (config.snapshots().every_commands > 0).then(|| Box::new(start) as StartCompanion)
}

/// Applies commands at the usual priority. Under lasting load the lowest gets no time, and without
/// snapshots neither retention nor a quick restart is possible.
struct Hurry(Sender<Shadow>, Receiver<Result<Shadow, CliError>>);

/// Bytes of the command log by which a shadow engine may lag before it hurries.
const LAG_MAX: u64 = 256 << 20;

impl Hurry {
    fn start(args: &ShadowArgs, stop: &StopFlag) -> io::Result<Self> {
        let ((give, given), (give_back, back)) = (channel::<Shadow>(), channel());
        let (args, stop) = (args.clone(), stop.clone());
        thread::Builder::new().name("hurry".to_owned()).spawn(move || {
            let _stays_if_refused = leave_real_time();
            for mut shadow in given {
                let followed = shadow.follow(&args, &stop, |lag| lag < LAG_MAX / 2);
                let _nobody_waits = give_back.send(followed.map(|_| shadow));
            }
        })?;
        Ok(Self(give, back))
    }

    fn catch_up(&self, shadow: Shadow) -> Result<Shadow, CliError> {
        let _fails_below = self.0.send(shadow);
        self.1.recv().map_err(io::Error::other)?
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
    /// exchange's limits yet; with `--follow` this waits for them. Returns `None` if it is told to
    /// stop.
    fn open(
        directory: &Path,
        snapshots: &Path,
        args: &ShadowArgs,
        stop: &StopFlag,
    ) -> Result<Option<Self>, CliError> {
        let commands = walk::open(directory)?;
        let (path, found) = (directory.to_owned(), commands.kind());
        if found != LogKind::Commands {
            return Err(LogError::WrongKind { path, found, wanted: LogKind::Commands }.into());
        }
        let snapshots = Snapshots::new(snapshots);
        let limits = loop {
            if let Some(limits) = known_limits(&commands, &snapshots)? {
                break limits;
            }
            let goes_on = args.wait || commands.writer()? == WriterState::Lives;
            if !(args.follow && commands.is_live() && goes_on) {
                return Err(LogError::NoLimits(path).into());
            }
            if stop.is_set() {
                return Ok(None);
            }
            thread::sleep(POLL_INTERVAL);
        };
        let mut seed = [0; IndexSeed::BYTES];
        secrets::random(&mut seed)?;
        snapshots.remove_unfinished()?;
        let venue = (&limits, IndexSeed::new(seed));
        let (engine, commands) = resume_shadow(&snapshots, venue, &commands)?;
        let end = commands.position();
        let due = engine.next_command() + args.every;
        let snapshots = DurableSnapshots::new(snapshots);
        Ok(Some(Self { engine, commands, due, end, taken: end, snapshots }))
    }

    /// Follows the log until told to stop, or until no process writes to it. If a snapshot cannot
    /// be written, this is logged and the next is taken when it is due. Returns true as soon as it
    /// `pauses` at its lag in bytes.
    fn follow(
        &mut self,
        args: &ShadowArgs,
        stop: &StopFlag,
        pauses: fn(u64) -> bool,
    ) -> Result<bool, CliError> {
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
                let is_over = !args.wait && self.commands.writer()? != WriterState::Lives;
                if !self.apply_next(u64::MAX)? {
                    if is_over {
                        return Ok(false);
                    }
                    thread::sleep(POLL_INTERVAL);
                    continue;
                }
            }
            if self.engine.next_command() >= self.due {
                self.due = self.engine.next_command() + args.every;
                match self.take() {
                    Err(CliError::Snapshot(error)) => warn!(%error, "cannot take a snapshot"),
                    taken => taken?,
                }
            }
        }
        Ok(false)
    }

    /// Takes a last snapshot if commands were applied since the previous one, and reports how the
    /// log ended.
    fn end(&mut self, directory: &Path) -> Result<(), CliError> {
        if self.taken < self.end {
            self.take()?;
        }
        let last = self.engine.next_command() - 1;
        if self.commands.writer()? == WriterState::Died {
            return Err(LogError::WriterDied { path: directory.to_owned(), last }.into());
        }
        println!("the node stopped in order; all commands up to {last} were applied");
        Ok(())
    }

    /// Applies all commands up to the log's current end or to command `to`, and takes a snapshot
    /// there.
    fn go_to(&mut self, to: u64, stop: &StopFlag) -> Result<(), CliError> {
        let (begun, all) = (self.end, self.commands.committed());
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
    fn apply_next(&mut self, to: u64) -> Result<bool, CliError> {
        let Some(frame) = self.commands.next_frame()? else { return Ok(false) };
        if frame.header.first_sequence + u64::from(frame.header.count) - 1 > to {
            return Ok(false);
        }
        match self.engine.apply(frame.header, frame.payload, &mut Nowhere) {
            Ok(()) => {}
            Err(ApplyError::Command(error)) => return Err(LogError::Command(error).into()),
            Err(ApplyError::Sink(never)) => match never {},
        }
        self.end = frame.end();
        Ok(true)
    }

    /// Takes a snapshot after the last applied frame, and prints its details.
    fn take(&mut self) -> Result<(), CliError> {
        let (start, state_hash) = (Instant::now(), self.engine.state_hash());
        let events = *self.engine.chain();
        let segment_bytes = self.commands.segment_bytes();
        let last = self.commands.frame_containing(Position(self.end.0 - LINE_BYTES as u64))?;
        let mark = SnapshotMark::behind(&last, segment_bytes, (&events, state_hash));
        let content = self.engine.snapshot();
        let path = self.snapshots.store(&self.commands, &mark, &content)?;
        self.taken = self.end;
        let (sequence, bytes) = (mark.commands.next_sequence - 1, content.len());
        let (millis, path) = (start.elapsed().as_millis(), path.display());
        println!(
            "snapshot of command {sequence}: state {state_hash:016x}, {bytes} bytes, {millis} ms, \
             {path}"
        );
        Ok(())
    }
}

/// Discards events, which the trading engine has already written.
struct Nowhere;

impl FrameSink for Nowhere {
    type Error = Infallible;

    fn frame(&mut self, _: &FrameHeader, _: &[Line]) -> Result<(), Infallible> {
        Ok(())
    }
}
