//! `rialto report run`: stores events in the database until it is stopped.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};
use std::{env, fs, io, thread};

use rialto_config::Config;
use rialto_config::venue::{Program, Venue};
use rialto_control_plane::lags::Lags;
use rialto_control_plane::{ControlPlane, signals};
use rialto_event_store::freshness::Freshness;
use rialto_event_store::{LogTail, Stall, TailState};
use rialto_reports::{Keeper, Load, Location, Progress, ReportError, Reporter};
use rialto_runtime::sys::owner::become_owner;
use rialto_runtime::sys::process::execute_again;

use super::auditor::Auditor;
use super::database::Database;
use super::{ARCHIVE, become_owner_of, keeping, now, say};

/// Arguments of `rialto report run`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto report run --logs /var/lib/rialto --database /srv/report.db\n  \
    rialto report run --logs /var/lib/rialto --database /srv/report.db --once\n\n\
    It can be stopped or killed at any moment. The next run continues where the database ends, so \
    no event is lost or stored twice.")]
pub(crate) struct Args {
    /// The node's configuration, which names its logs, and in a venue the database and the archive.
    /// The other options override it.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The node's logs: the directory with commands/ and events/.
    #[arg(long, value_name = "DIR", required_unless_present = "config")]
    logs: Option<PathBuf>,
    #[arg(long, value_name = "DIR", help = ARCHIVE)]
    archive: Option<PathBuf>,
    #[command(flatten)]
    database: Database,
    /// Reconcile each day when it has ended, as `rialto report reconcile` does, and record the
    /// result in the database. A node with retention.reporter keeps the day's logs until then.
    #[arg(long, conflicts_with = "once")]
    reconcile: bool,
    /// End when the database has all events of the log.
    #[arg(long)]
    once: bool,
}

/// The least and the most time from the start of one transaction to that of the next.
const PACE: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));
/// Each event adds this to the pace, so above 20,000 a second it grows to its limit: a commit
/// writes nearly the same pages of the indexes, however few rows it has.
const PACE_US: u64 = 50;
/// After a transaction of this many events the next begins at once.
const LARGE: u64 = 250_000;
/// The time between two messages about the progress.
const SAY_EVERY: Duration = Duration::from_secs(5);
/// The first and the longest time to wait before a failed call is repeated.
const RETRY: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(10));
/// The time between two looks at logs that end before the database.
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(500);

/// The arguments, completed from the node's configuration.
struct Settings {
    logs: PathBuf,
    archive: Option<PathBuf>,
    reconcile: bool,
    once: bool,
    /// The venue whose companion this is.
    venue: Option<Venue>,
}

impl Args {
    fn settings(&self) -> Result<(Settings, Location), ReportError> {
        let config = self.config.as_ref().map(|path| {
            let path = path.clone();
            let action = "use";
            Config::load(&path).map_err(|error| ReportError::Io {
                action,
                path,
                source: io::Error::other(error),
            })
        });
        let config = config.transpose()?;
        let table = config.as_ref().and_then(|config| config.companions().reporter.as_ref());
        let database = self.database.location_or(table.map(|table| table.database.as_str()))?;
        let logs = config.as_ref().map(|config| &config.logs().directory);
        let venue = config.as_ref().and_then(Config::venue);
        let archive = venue.map(|venue| &venue.archive);
        let is_companion = !self.database.is_given() && !self.once;
        let settings = Settings {
            logs: self.logs.as_ref().or(logs).expect("one of them is required").clone(),
            archive: self.archive.as_ref().or(archive).cloned(),
            reconcile: self.reconcile || !self.once && table.is_some_and(|table| table.reconciles),
            once: self.once,
            venue: venue.filter(|venue| is_companion && venue.runs(Program::Reporter)).cloned(),
        };
        Ok((settings, database))
    }
}

pub(crate) fn run(args: &Args) -> Result<(), ReportError> {
    let (settings, database) = args.settings()?;
    let args = &settings;
    let own_archive = args.archive.as_deref();
    match &args.venue {
        Some(venue) => become_owner(&venue.state(Program::Reporter)),
        None => become_owner_of(&database),
    }
    if args.once {
        store_once(args, &database).map_err(|error| error.given(own_archive))?;
        if let Err(error) = Keeper::open(&database).and_then(|mut keeper| keeper.close_days()) {
            say(&format!("cannot close an old day: {error}"));
        }
        return Ok(());
    }
    // SIGHUP has the other services reload their files. The reporter has none, and goes on.
    let path = PathBuf::from("SIGHUP");
    signals::reload().map_err(|source| ReportError::Io { action: "handle", path, source })?;
    let mut watch = Watch::open(&args.logs, args.venue.as_ref())?;
    let mut holes = Failures::default();
    // A host that was away for longer than the others keep their days needs the copies.
    let kept = args.venue.as_ref().and_then(|venue| venue.kept_days.as_ref());
    let copies = kept.map(|kept| kept.1.as_path());
    let mut archive = own_archive;
    let stored = loop {
        match follow(args, archive, &database, &mut watch) {
            // A host that has joined a venue gets these events with the archive of their day.
            Err(error @ ReportError::Hole { needed, .. }) if args.venue.is_some() => {
                let is_next =
                    |path: &&Path| needed > 1 && archive == own_archive && path.read_dir().is_ok();
                archive = copies.filter(is_next).or(own_archive);
                match own_archive
                    .map_or(Ok(false), |own_archive| Load::begin_late(own_archive, &database))
                {
                    Ok(true) => {}
                    Ok(false) => holes.wait(&error.given(own_archive)),
                    Err(error) => holes.wait(&error),
                }
            }
            // Copies of another history say nothing against the database.
            Err(ReportError::OtherLog { path, .. })
                if copies.is_some_and(|it| path.starts_with(it)) =>
            {
                archive = own_archive;
                holes.wait(&ReportError::NotArchived { path, what: "this history".to_owned() });
            }
            stored => break stored,
        }
    };
    // A log that was replaced can look damaged.
    let is_replaced = watch.tail.state_now() == TailState::Replaced;
    match (stored, &args.venue, &database) {
        _ if is_replaced => {
            say("the node has replaced its logs; starting again where the database ends");
        }
        (Err(ReportError::OtherLog { .. }), Some(venue), Location::File(file))
            if venue.applications.as_deref().map(Path::new) != Some(file) =>
        {
            let aside = set_aside(file).map_err(|source| ReportError::Io {
                action: "set aside",
                path: file.clone(),
                source,
            })?;
            let aside = aside.display();
            say(&format!("the log has lost events: {aside} shows them; filling a new database"));
        }
        (stored, ..) => return stored.map_err(|error| error.given(own_archive)),
    }
    let path = env::current_exe().unwrap_or_default();
    Err(ReportError::Io { action: "execute", path, source: execute_again() })
}

/// Renames a SQLite database, and returns its new path. The main file goes last, so that a new
/// database never finds an old write-ahead log.
fn set_aside(file: &Path) -> io::Result<PathBuf> {
    let with = |suffix: &str| {
        let mut path = file.as_os_str().to_owned();
        path.push(suffix);
        PathBuf::from(path)
    };
    let aside = format!(".lost-{}", now().second());
    for part in ["-wal", "-shm", ""].into_iter().filter(|part| with(part).exists()) {
        fs::rename(with(part), with(&format!("{aside}{part}")))?;
    }
    Ok(with(&aside))
}

/// Stores events until the database has all of them.
fn store_once(args: &Settings, database: &Location) -> Result<(), ReportError> {
    let reporter = Reporter::open(&args.logs, args.archive.as_deref(), database)?;
    let mut storing = Storing::start(reporter, args, database)?;
    while !storing.step()?.is_current() {}
    Ok(())
}

/// Stores events until the logs are replaced.
fn follow(
    args: &Settings,
    archive: Option<&Path>,
    database: &Location,
    watch: &mut Watch,
) -> Result<(), ReportError> {
    let mut failures = Failures::default();
    let mut has_waited = false;
    let reporter = loop {
        if watch.is_replaced() {
            return Ok(());
        }
        match Reporter::open(&args.logs, archive, database) {
            Ok(reporter) => break reporter,
            // After a power cut a host learns from its cluster which of its frames are committed.
            Err(ReportError::ShortLog { .. }) => {
                if !std::mem::replace(&mut has_waited, true) {
                    say("the logs end before the database; waiting for the node to catch up");
                }
                thread::sleep(CATCH_UP_INTERVAL);
            }
            // A new venue starts its companions while it writes its first events.
            Err(ReportError::EmptyLog { .. }) if args.venue.is_some() => thread::sleep(RETRY.0),
            Err(error) if error.may_pass() => failures.wait(&error),
            Err(error) => return Err(error),
        }
    };
    let mut storing = Storing::start(reporter, args, database)?;
    while !watch.is_replaced() {
        let begun = Instant::now();
        match storing.step() {
            Ok(progress) => {
                failures.end();
                watch.freshness.note_progress(progress.position, watch.tail.events().committed());
                storing.tend_new_day(progress.day);
                if progress.events < LARGE {
                    let pace = Duration::from_micros(PACE_US * progress.events);
                    thread::sleep(pace.clamp(PACE.0, PACE.1).saturating_sub(begun.elapsed()));
                }
            }
            Err(error) if error.may_pass() => failures.wait(&error),
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// An open reporter, and the work that goes with its steps.
struct Storing<'a> {
    reporter: Reporter,
    firms: Option<&'a [String]>,
    /// Wakes the thread that closes old days.
    keeper: Sender<()>,
    auditor: Option<Auditor>,
    speed: Speed,
    has_warned: bool,
}

impl<'a> Storing<'a> {
    fn start(
        mut reporter: Reporter,
        args: &'a Settings,
        database: &Location,
    ) -> Result<Self, ReportError> {
        let venue = args.venue.as_ref();
        if let Some(venue) = venue {
            reporter.tell_node_in(&venue.state(Program::Reporter));
        }
        let firms = venue.and_then(|venue| venue.reported_firms.as_deref());
        if let Some(firms) = firms {
            reporter.choose_firms(firms)?;
        }
        let keeper = keeping::start(args.logs.clone(), database.clone(), venue.cloned());
        let archive = args.archive.as_deref();
        let auditor = args.reconcile.then(|| Auditor::new(&args.logs, archive, database, venue));
        if auditor.is_some() {
            reporter.hold_days();
        }
        Ok(Self { reporter, firms, keeper, auditor, speed: Speed::default(), has_warned: false })
    }

    fn step(&mut self) -> Result<Progress, ReportError> {
        let progress = self.reporter.step()?;
        if super::says_all() {
            self.speed.say(&progress);
        }
        if let Some(day) = self.auditor.as_mut().and_then(|auditor| auditor.poll(&progress)) {
            self.reporter.release_day(day);
        }
        if !progress.is_node_told && !self.has_warned {
            self.has_warned = true;
            say("cannot write the file `reported` beside the logs; a node with \
                 retention.reporter needs it to remove old segments");
        }
        Ok(progress)
    }

    /// If `day` has just begun, has the old days closed and checks the chosen firms.
    fn tend_new_day(&mut self, day: u64) {
        if !self.reporter.has_new_day() {
            return;
        }
        if day > 1 {
            let _has_panicked = self.keeper.send(());
        }
        if let Some(Err(error)) = self.firms.map(|firms| self.reporter.check_firms(firms)) {
            say(&format!("reporter.firms: {error}"));
        }
    }
}

/// The state of the node's logs. The beginning and the end of each stall are logged.
#[derive(Debug)]
struct Watch {
    tail: LogTail,
    freshness: Arc<Freshness>,
    is_live: bool,
}

impl Watch {
    /// Waits until a node has opened the logs.
    fn open(logs: &Path, venue: Option<&Venue>) -> Result<Self, ReportError> {
        let readers = Lags::publish(venue, Program::Reporter)
            .map_err(|source| ReportError::Io { action: "follow", path: logs.into(), source })?;
        let freshness = readers.reader("reporter");
        let plane = ControlPlane::of_logs(logs);
        if plane.logs()?.is_none() {
            let logs = logs.display();
            say(&format!("{logs}: waiting for a node to open these logs; --once needs none"));
        }
        let tail = plane.await_logs(&false.into())?.expect("only a signal ends the wait");
        Ok(Self { tail, freshness, is_live: true })
    }

    fn is_replaced(&mut self) -> bool {
        let state = self.tail.state();
        self.freshness.note_log(state);
        match state {
            TailState::Live if !self.is_live => {
                self.is_live = true;
                if super::says_all() {
                    say("the logs are live again");
                }
            }
            TailState::Live | TailState::Stalled(Stall::Starting) => {}
            TailState::Stalled(stall) => {
                // A node that stops in order closes its logs before it stops its companions.
                let is_told = stall != Stall::NoWriter || super::says_all();
                if std::mem::take(&mut self.is_live) && is_told {
                    say(&format!("{stall}; the database may lack the newest events"));
                }
            }
            TailState::Replaced => return true,
        }
        false
    }
}

/// The present failure. It is logged once, and the time to the next attempt doubles.
#[derive(Debug, Default)]
struct Failures {
    said: Option<String>,
    wait: Duration,
}

impl Failures {
    fn wait(&mut self, error: &ReportError) {
        let text = error.to_string();
        if self.said.as_ref() != Some(&text) {
            say(&format!("{text}; trying again"));
            self.said = Some(text);
        }
        self.wait = (self.wait * 2).clamp(RETRY.0, RETRY.1);
        thread::sleep(self.wait);
    }

    fn end(&mut self) {
        if self.said.take().is_some() {
            say("it works again");
        }
        self.wait = Duration::ZERO;
    }
}

/// The speed since the last message.
#[derive(Debug)]
struct Speed {
    since: Instant,
    events: u64,
    /// The position in the log at the last message.
    position: u64,
    was_current: bool,
}

impl Default for Speed {
    fn default() -> Self {
        Self { since: Instant::now(), events: 0, position: 0, was_current: false }
    }
}

impl Speed {
    /// Logs the progress regularly, and once when all events are in the database.
    fn say(&mut self, progress: &Progress) {
        self.events += progress.events;
        let Progress { sequence, position, committed, .. } = *progress;
        if progress.is_current() {
            if !self.was_current {
                say(&format!("the database has all events, up to {sequence}"));
            }
            *self = Self { was_current: true, position: position.0, ..Self::default() };
            return;
        }
        let elapsed = self.since.elapsed();
        if elapsed < SAY_EVERY {
            return;
        }
        let millis = elapsed.as_millis().max(1);
        let bytes = u128::from(position.0 - self.position).max(1);
        let left = u128::from(committed.0 - position.0);
        say(&format!(
            "event {sequence}, {} a second; {} % of the log, {} s left",
            u128::from(self.events) * 1_000 / millis,
            u128::from(position.0) * 100 / u128::from(committed.0),
            left * millis / bytes / 1_000,
        ));
        *self = Self { position: position.0, ..Self::default() };
    }
}
