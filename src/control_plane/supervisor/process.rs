//! Supervises a process beside the node, such as the shadow engine, which takes snapshots: a thread
//! starts it, restarts it when it ends, and stops it with the node.
//!
//! No stage waits for the thread or the process. Without the process, the node continues to trade.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rialto_runtime::agent::StopFlag;
use rialto_runtime::counters::{CounterBlock, counter_set};
use rialto_runtime::deadlines::{COMPANION_RESTART, COMPANION_SILENCE};
use rialto_runtime::logging::{pass_on, queued_stderr};
use rialto_runtime::sys::process::{hang_up, terminate};
use tracing::{info, warn};

/// Starts the process. Always called on the same thread, because the process may be set to end with
/// the thread that started it.
pub type StartCompanion = Box<dyn FnMut() -> io::Result<Child> + Send>;

/// Interval between two checks whether the process has ended or the node stops.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Wait before the first restart, and the longest wait. The wait doubles with each restart.
const BACK_OFF_MIN: Duration = Duration::from_millis(100);
const BACK_OFF_MAX: Duration = Duration::from_mins(1);
/// After a run of this length, the wait starts again from the shortest.
const STEADY_AFTER: Duration = Duration::from_mins(1);
/// A process that has ended this often without a steady run in between counts as failing, until it
/// has run for [`RECOVERED_AFTER`]. So a single crash does not make its node unfit.
const FAILING_AFTER: u32 = 3;
const RECOVERED_AFTER: Duration = Duration::from_secs(3);
/// SIGHUP waits until the process has run this long.
const HANG_UP_AFTER: Duration = Duration::from_secs(1);
/// How long the process may take to stop in order. It loses nothing if it is killed instead.
const STOP_MAX: Duration = Duration::from_secs(3);
const STORAGE_IS_BACK: &str = "its storage answers again";

counter_set! {
    /// Counters of a process.
    pub struct CompanionCounters {
        /// Number of restarts.
        restarts,
    }
}

counter_set! {
    /// The state of a process.
    pub struct WatchCounters {
        /// Whether it ends again and again, or is paused.
        failing,
        /// Seconds since its main thread last ran.
        still_s,
    }
}

/// A supervised process.
#[derive(Debug)]
pub struct Companion {
    thread: Option<JoinHandle<()>>,
    flags: Flags,
}

/// Shared with the thread.
#[derive(Clone, Debug, Default)]
struct Flags {
    stop: StopFlag,
    failing: Arc<AtomicBool>,
    hangs_up: Arc<AtomicBool>,
    signs: Signs,
}

/// Reasons to restart a process that still runs.
#[derive(Clone, Debug, Default)]
pub(super) struct Signs {
    /// Set while a server leaves the node's probes unanswered.
    pub(super) hangs: Option<Arc<AtomicBool>>,
    /// Landlock knows a file by its inode, so the process cannot read a replacement of these.
    pub(super) files: Vec<PathBuf>,
    /// Set when storage answers that the process had to start without.
    pub(super) storage_is_back: Arc<AtomicBool>,
}

impl Signs {
    fn inodes(&self) -> Vec<Option<u64>> {
        self.files.iter().map(|file| Some(file.metadata().ok()?.ino())).collect()
    }
}

impl Companion {
    /// Starts the thread. The log calls the process `name`.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn start(
        name: &'static str,
        start: StartCompanion,
        published: CounterBlock,
    ) -> io::Result<Self> {
        Self::watched(name, start, [published, CounterBlock::none()], Signs::default())
    }

    /// As [`Companion::start`]. The second block gets the [`WatchCounters`].
    pub(super) fn watched(
        name: &'static str,
        start: StartCompanion,
        published: [CounterBlock; 2],
        signs: Signs,
    ) -> io::Result<Self> {
        let flags = Flags { signs, ..Flags::default() };
        let shared = flags.clone();
        let thread = thread::Builder::new()
            .name(name.chars().take(THREAD_NAME_MAX).collect())
            .spawn(move || supervise(name, start, published, &shared))?;
        Ok(Self { thread: Some(thread), flags })
    }

    /// A flag that is set while the process ends again and again, or is paused.
    #[must_use]
    pub fn failing(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.flags.failing)
    }

    /// Makes the thread send SIGHUP to the process.
    pub(super) fn hang_up(&self) {
        self.flags.hangs_up.store(true, Ordering::Relaxed);
    }

    /// Tells the process to stop, and does not wait for it.
    pub(super) fn begin_stop(&self) {
        self.flags.stop.stop();
    }
}

/// Stops the process; kills it if it does not stop in time.
impl Drop for Companion {
    fn drop(&mut self) {
        self.begin_stop();
        if let Some(thread) = self.thread.take() {
            thread.join().expect("a panic ends the process");
        }
    }
}

/// The kernel shows this many bytes.
const THREAD_NAME_MAX: usize = 15;

fn supervise(
    name: &str,
    mut start: StartCompanion,
    [mut published, mut watched]: [CounterBlock; 2],
    flags: &Flags,
) {
    let Flags { stop, failing, .. } = flags;
    let mut failures = 0;
    let mut tell = |fails: bool, still_s| {
        failing.store(fails, Ordering::Relaxed);
        watched.publish_now(&WatchCounters { failing: fails.into(), still_s });
    };
    let mut counters = CompanionCounters { restarts: 0 };
    let mut back_off = BACK_OFF_MIN;
    loop {
        let begun = Instant::now();
        let why = match start().and_then(|child| watch(name, child, flags, &mut tell)) {
            Ok(None) => return,
            // A mount that comes and goes must not make the node unfit.
            Ok(Some(why)) if why == STORAGE_IS_BACK => {
                info!(why, "the {name} starts anew");
                continue;
            }
            Ok(Some(ended)) => ended,
            Err(error) => error.to_string(),
        };
        if begun.elapsed() >= STEADY_AFTER {
            (back_off, failures) = (BACK_OFF_MIN, 0);
        }
        failures += 1;
        tell(failures >= FAILING_AFTER, 0);
        counters.restarts += 1;
        published.publish_now(&counters);
        warn!(why, restarts = counters.restarts, ?back_off, "the {name} is started again");
        let again = Instant::now() + back_off;
        while Instant::now() < again {
            if stop.is_set() {
                return;
            }
            thread::sleep(POLL_INTERVAL);
        }
        back_off = (2 * back_off).min(BACK_OFF_MAX);
    }
}

/// Waits until the process ends, or must start again, and returns why. `None` if the node stops.
fn watch(
    name: &str,
    mut child: Child,
    flags: &Flags,
    tell: &mut impl FnMut(bool, u64),
) -> io::Result<Option<String>> {
    let Flags { stop, hangs_up, signs, .. } = flags;
    info!(pid = child.id(), "started the {name}");
    let begun = Instant::now();
    let mut check_at = RECOVERED_AFTER;
    let mut activity = Activity::default();
    let inodes = signs.inodes();
    let mut hung = 0;
    let mut why = None;
    while !stop.is_set() && why.is_none() {
        if begun.elapsed() >= check_at {
            check_at = begun.elapsed() + Duration::from_secs(1);
            activity.refresh(child.id());
            let paused = if signs.hangs.is_some() { 0 } else { activity.paused };
            if paused == COMPANION_SILENCE.seconds() {
                warn!(companion = name, "a companion hangs, and is restarted if that lasts");
            }
            let is_paused = paused >= COMPANION_SILENCE.seconds();
            tell(is_paused, activity.still);
            let is_mute = signs.hangs.as_ref().is_some_and(|it| it.load(Ordering::Relaxed));
            let hangs = (is_mute || is_paused) && !activity.is_busy;
            hung = if hangs { hung + 1 } else { 0 };
            if hung >= COMPANION_RESTART.seconds() {
                why = Some("it hangs".to_owned());
            } else if activity.has_ended {
                why = Some("its main thread has ended".to_owned());
            } else if signs.storage_is_back.swap(false, Ordering::Relaxed) {
                why = Some(STORAGE_IS_BACK.to_owned());
            } else if signs.inodes() != inodes {
                why = Some("a file that it needs to reach its database was replaced".to_owned());
            }
        }
        // A process that has just been started has not set the signal aside yet.
        if begun.elapsed() >= HANG_UP_AFTER && hangs_up.swap(false, Ordering::Relaxed) {
            hang_up(&mut child)?;
        }
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status.to_string()));
        }
        thread::sleep(POLL_INTERVAL);
    }
    terminate(&mut child)?;
    if !ends_in_time(&mut child)? {
        child.kill()?;
        if !ends_in_time(&mut child)? {
            // The killed process runs no more code, but a thread that waits for hung storage may
            // never end.
            warn!(companion = name, "a killed companion still waits for its storage");
            thread::Builder::new().name("reaper".to_owned()).spawn(move || child.wait())?;
        }
    }
    Ok(why.filter(|_| !stop.is_set()))
}

fn ends_in_time(child: &mut Child) -> io::Result<bool> {
    let late = Instant::now() + STOP_MAX;
    while child.try_wait()?.is_none() {
        if Instant::now() > late {
            return Ok(false);
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(true)
}

/// The state of a process's main thread, from `/proc`.
#[derive(Debug, Default)]
struct Activity {
    switches: String,
    /// Consecutive checks that found the thread stopped by a signal or a debugger.
    paused: u64,
    /// Consecutive checks between which the thread has slept. Waiting for a core does not count.
    still: u64,
    /// Whether the process computes or reads, as a server does that replays the log, or is being
    /// debugged.
    is_busy: bool,
    /// Other threads may outlast it, while they wait for hung storage.
    has_ended: bool,
}

impl Activity {
    fn refresh(&mut self, pid: u32) {
        let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
        let field = |name| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        let state = field("State:").unwrap_or("R");
        let switches = field("voluntary_ctxt_switches:").unwrap_or_default();
        self.is_busy = state.starts_with(['R', 'D', 't']);
        self.has_ended = state.starts_with('Z');
        let has_run = state.starts_with('R') || switches != self.switches;
        self.paused = if state.starts_with(['T', 't']) && !has_run { self.paused + 1 } else { 0 };
        self.still = if has_run { 0 } else { self.still + 1 };
        switches.clone_into(&mut self.switches);
    }
}

/// A subcommand of this program, in a process that ends with the node.
pub(super) fn child(subcommand: &str) -> Command {
    let mut command = Command::new("/proc/self/exe");
    command.arg0("rialto").args([subcommand, "--child-of", &std::process::id().to_string()]);
    pass_on(&mut command);
    command
}

/// Standard output for a companion. Its lines go to the node's standard error, and the companion
/// goes on while that is blocked.
///
/// # Errors
/// No pipe or thread can be made.
pub fn output_to_log() -> io::Result<Stdio> {
    let ((lines, out), log) = (io::pipe()?, queued_stderr());
    thread::Builder::new().name("output".to_owned()).spawn(move || {
        let mut lines = BufReader::new(lines).split(b'\n');
        lines.try_for_each(|line| (&*log).write_all(&[line?, vec![b'\n']].concat()))
    })?;
    Ok(out.into())
}

pub(super) fn spawn(command: &mut Command) -> io::Result<Child> {
    // The companion's output, the line `ready`, goes to the node's log.
    let out = if super::is_watched() {
        command.env("RUST_LOG", "warn");
        Stdio::null()
    } else {
        output_to_log()?
    };
    // In its own process group, so that an interrupt from the keyboard reaches only the node.
    command.stdin(Stdio::null()).stdout(out).process_group(0).spawn()
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use super::*;

    #[test]
    fn a_process_stands_still_while_it_waits_for_what_does_not_come() {
        let mut child =
            Command::new("cat").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut activity = Activity::default();
        for _ in 0..2 {
            child.stdin.as_mut().unwrap().write_all(b"x").unwrap();
            child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
            activity.refresh(child.id());
            assert_eq!((activity.still, activity.paused), (0, 0));
            while activity.still < 100 {
                activity.refresh(child.id());
            }
        }
        child.wait().unwrap();
    }
}
