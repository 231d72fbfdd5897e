//! Retention: releases the oldest segments of both logs once they are not needed.
//!
//! Needed are the frames after the older of the two snapshots, in case the newest one is damaged;
//! the events of the trading day, which sessions replay; and what the configuration keeps. A
//! thread of its own decides this. The logs' writers then reuse or remove released segments when
//! they next need a segment.

mod archive;
mod days;
mod reporter;

use std::io;
use std::path::PathBuf;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

pub use archive::{ArchiveSignError, archived};
pub use reporter::reported;
use rialto_config::venue::Program;
use rialto_config::{Config, Kept};
use rialto_event_store::{
    ControlError, Reader, Retention as Newest, Retirement, SNAPSHOTS_KEPT, SnapshotFileError,
    SnapshotMark, Snapshots, StoreError, Writer,
};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{LINE_BYTES, Position};
use rialto_runtime::agent::StopFlag;
use rialto_runtime::counters::CounterBlock;
use rialto_runtime::sys::disk::file::{sync_directory, used_percent};
use tracing::{info, warn};

use self::days::{Days, Start};
use crate::NodeError;
use crate::monitoring::health::read_status;
use crate::storage::durable::SharedControl;

/// Interval between two checks of the logs.
const INTERVAL: Duration = Duration::from_millis(500);

/// From this use of the disk on, the node waits neither for the reporter nor for brokers.
const WAITING_DISK_PERCENT: u64 = 80;

/// The handles through which segments of both logs are released.
#[derive(Clone, Debug)]
pub(crate) struct Held {
    commands: Retirement,
    events: Retirement,
}

impl Held {
    pub(crate) fn new(commands: &Writer, events: &Writer) -> Self {
        Self { commands: commands.retirement(), events: events.retirement() }
    }
}

/// The running thread.
#[derive(Debug)]
pub(crate) struct Retention {
    thread: JoinHandle<()>,
    stop: StopFlag,
}

/// All that retention needs.
#[derive(Debug)]
pub(crate) struct RetentionParts {
    /// The frames to keep although no restart needs them.
    pub(crate) kept: Kept,
    pub(crate) held: Held,
    pub(crate) control: SharedControl,
    /// Whether the logs are on a disk; then `control` says how far the segments are durable.
    pub(crate) is_behind: bool,
    /// Publishes how many bytes of events the reporter has not read.
    pub(crate) published: CounterBlock,
}

impl Retention {
    /// Starts retention for the logs of `config`.
    pub(crate) fn start(config: &Config, parts: RetentionParts) -> Result<Self, NodeError> {
        let RetentionParts { kept, held, control, is_behind, published } = parts;
        // With readers of its own, as in another process, so that it shares no lock with a stage.
        let commands = Reader::open(&config.logs().commands())?;
        let events = Reader::open(&config.logs().events())?;
        let venue = config.venue().filter(|venue| venue.runs(Program::Reporter));
        let is_load_test = config.is_load_test();
        if is_load_test {
            warn!("retention.load_test removes events that are in no archive: never trade with it");
        }
        let keeper = Keeper {
            kept: Kept { archive: kept.archive.filter(|_| !is_load_test), ..kept },
            is_load_test,
            held,
            control,
            is_behind,
            logs: config.logs().directory.clone(),
            reported_in: venue.map_or_else(
                || config.logs().directory.clone(),
                |venue| venue.state(Program::Reporter),
            ),
            snapshots: Snapshots::new(&config.snapshots().directory),
            proven: Vec::new(),
            published,
            day: events.clone(),
            days: Days::default(),
            fix_status: config
                .venue()
                .filter(|_| !is_load_test)
                .map(|it| it.status_file(Program::Fix)),
            durable_events: events.beginning().end,
            commands,
            events,
            released: None,
            logged_reason: None,
        };
        let stop = StopFlag::default();
        let asked = stop.clone();
        let thread = thread::Builder::new()
            .name("retention".to_owned())
            .spawn(move || keeper.run(&asked))
            .map_err(NodeError::Thread)?;
        Ok(Self { thread, stop })
    }

    /// Stops the thread.
    pub(crate) fn stop(self) {
        self.stop.stop();
        self.thread.thread().unpark();
        self.thread.join().expect("a panic ends the process");
    }
}

/// Why nothing can be released now.
#[derive(Debug, thiserror::Error)]
enum ReleaseError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotFileError),
    #[error(transparent)]
    Control(#[from] ControlError),
    #[error(transparent)]
    Archive(#[from] ArchiveSignError),
    #[error("cannot determine how full {} is: {source}", path.display())]
    Disk { path: PathBuf, source: io::Error },
    #[error("cannot sync {}: {source}", path.display())]
    Sync { path: PathBuf, source: io::Error },
}

struct Keeper {
    kept: Kept,
    is_load_test: bool,
    held: Held,
    control: SharedControl,
    /// Whether commands are committed before they are durable in their segments.
    is_behind: bool,
    /// The directory of both logs.
    logs: PathBuf,
    /// The directory of the file `reported`. A venue's reporter may not write beside the logs.
    reported_in: PathBuf,
    snapshots: Snapshots,
    /// Snapshots that were completely checked and belong to this log.
    proven: Vec<(PathBuf, SnapshotMark)>,
    /// Publishes how many bytes of events the reporter has not read.
    published: CounterBlock,
    /// Follows the events to find the starts of trading days.
    day: Reader,
    days: Days,
    /// In a venue, the file in which the FIX gateway says how far its brokers have got.
    fix_status: Option<PathBuf>,
    /// Segments of the event log before this position are durable.
    durable_events: Position,
    commands: Reader,
    events: Reader,
    /// The positions below which segments were released last.
    released: Option<Below>,
    /// The last logged reason why nothing can be released.
    logged_reason: Option<String>,
}

/// Positions below which the logs are not needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Below {
    /// In the command log.
    pub commands: Position,
    /// In the event log.
    pub events: Position,
}

impl Below {
    fn min(self, other: Self) -> Self {
        let commands = self.commands.min(other.commands);
        let events = self.events.min(other.events);
        Self { commands, events }
    }
}

impl Keeper {
    fn run(mut self, stop: &StopFlag) {
        while !stop.is_set() {
            let begun = Instant::now();
            match self.poll(stop) {
                Ok(()) => self.logged_reason = None,
                Err(why) => self.log_once(why.to_string()),
            }
            for reader in [&mut self.day, &mut self.commands, &mut self.events] {
                reader.release_segments();
            }
            thread::park_timeout(INTERVAL.saturating_sub(begun.elapsed()));
        }
    }

    /// Logs the reason why nothing can be released, unless it was the last reason logged.
    fn log_once(&mut self, why: String) {
        if self.logged_reason.as_ref() != Some(&why) {
            warn!(why, "cannot release old segments");
            self.logged_reason = Some(why);
        }
    }

    /// Releases the segments that are not needed.
    fn poll(&mut self, stop: &StopFlag) -> Result<(), ReleaseError> {
        self.follow_days(stop)?;
        let reported = self.kept.reporter.then(|| self.reported()).transpose()?;
        let Some(below) = self.unneeded(reported)? else { return Ok(()) };
        let begins = [self.commands.beginning().end, self.events.beginning().end];
        if below.commands <= begins[0] && below.events <= begins[1] {
            return Ok(());
        }
        if self.released == Some(below) || !self.is_full()? {
            return Ok(());
        }
        if below.commands > begins[0] {
            self.sync_events()?;
        }
        if let Some(path) = &self.kept.archive {
            // The archiver may have named a day just now, or died before it synced the name.
            sync_directory(path)
                .map_err(|source| ReleaseError::Sync { path: path.clone(), source })?;
        }
        if reported.is_some_and(|reported| below.min(reported) != below) {
            warn!(
                percent = WAITING_DISK_PERCENT,
                "the disk is too full to keep segments until the reporter has read them, so it \
                 will need the archive: free space, and check that the reporter runs"
            );
        }
        self.held.commands.below(below.commands);
        self.held.events.below(below.events);
        self.released = Some(below);
        info!(
            commands = below.commands.0,
            events = below.events.0,
            "released the segments below these positions"
        );
        Ok(())
    }

    /// Notes the start of the last trading day.
    fn follow_days(&mut self, stop: &StopFlag) -> Result<(), StoreError> {
        let end = self.day.committed();
        while !stop.is_set() && self.day.position() < end {
            let mut starts = Vec::new();
            self.day.read_rare(self.day.next_segment(), &mut |event| {
                if let Ok(Event::DayStarted(day)) = Event::parse(event.lines) {
                    let frame = event.header.start;
                    let sequence = event.sequence;
                    starts.push(Start { frame, sequence, date: day.date });
                }
            })?;
            for start in starts {
                self.days.begin(start, &self.day)?;
            }
        }
        Ok(())
    }

    /// The positions below which the logs are not needed; `None` as long as everything is needed.
    fn unneeded(&mut self, reported: Option<Below>) -> Result<Option<Below>, ReleaseError> {
        let Some(day_began) = self.days.last() else { return Ok(None) };
        let day_began = if self.is_load_test { self.day.position() } else { day_began };
        let Some(oldest) = self.oldest_snapshot()? else { return Ok(None) };
        let durable = self.is_behind.then(|| self.control.durable());
        // The last frames in the snapshot are kept, because they prove that it belongs to these
        // logs.
        let last_line = |end: Position| Position(end.0.saturating_sub(LINE_BYTES as u64));
        let commands = last_line(oldest.commands.end).min(durable.unwrap_or(Position(u64::MAX)));
        let mut below = Below { commands, events: last_line(oldest.events.end).min(day_began) };
        if let Some(directory) = &self.kept.archive {
            let Some(sealed) = archived(directory, &mut self.commands, &mut self.events)? else {
                return Ok(None);
            };
            below = below.min(sealed);
        }
        let has_room = self.used_percent()? < WAITING_DISK_PERCENT;
        if has_room && let Some(reported) = reported {
            below = below.min(reported);
        }
        if has_room && let Some(path) = &self.fix_status {
            let reported = read_status(path).and_then(|it| it.get("reported_event").copied());
            let needed = self.days.needed(reported.unwrap_or(u64::MAX));
            below.events = below.events.min(needed.unwrap_or(day_began));
        }
        let Kept { time, bytes, .. } = self.kept;
        let newest = Newest { bytes, time };
        // Measured from the time of the last record, because the system's clock may have been
        // changed since.
        let last = Position(self.commands.committed().0 - LINE_BYTES as u64);
        let now = self.commands.frame_containing(last)?.header.time;
        let commands = newest.below(&mut self.commands, now)?;
        let events = newest.below(&mut self.events, now)?;
        let Below { commands, events } = below.min(Below { commands, events });
        let commands = self.commands.segment_start(commands);
        Ok(Some(Below { commands, events: self.events.segment_start(events) }))
    }

    /// The oldest kept snapshot, if there are as many as required and all are undamaged and belong
    /// to these logs.
    fn oldest_snapshot(&mut self) -> Result<Option<SnapshotMark>, ReleaseError> {
        let files = self.snapshots.newest_first()?;
        self.proven.retain(|(path, _)| files.contains(path));
        for path in &files {
            if self.proven.iter().any(|(proven, _)| proven == path) {
                continue;
            }
            let mark = match Snapshots::check(path) {
                // A newer snapshot has replaced it since the files were listed.
                Err(SnapshotFileError::Io { source, .. })
                    if source.kind() == io::ErrorKind::NotFound =>
                {
                    return Ok(None);
                }
                checked => checked?,
            };
            self.commands.has_passed(&mark.commands)?;
            self.proven.push((path.clone(), mark));
        }
        let marks = self.proven.iter().map(|(_, mark)| *mark);
        let is_enough = files.len() >= SNAPSHOTS_KEPT;
        Ok(marks.min_by_key(|mark| mark.commands.end).filter(|_| is_enough))
    }

    /// The positions below which the reporter has read the logs.
    fn reported(&mut self) -> Result<Below, ReleaseError> {
        let nothing = Below { commands: Position(0), events: Position(0) };
        let reported = reported(&self.reported_in, &mut self.commands, &mut self.events)?;
        let reported = reported.unwrap_or(nothing);
        // The database also has the frame that starts at this position.
        let start = reported.events;
        let end = self.events.frame_containing(start).map_or(start, |frame| frame.end());
        let behind = self.events.committed().0.saturating_sub(end.0);
        self.published.rewind();
        self.published.put(behind);
        Ok(reported)
    }

    /// Whether the disk is full enough for segments to be released.
    fn is_full(&self) -> Result<bool, ReleaseError> {
        Ok(self.used_percent()? >= u64::from(self.kept.disk_percent))
    }

    fn used_percent(&self) -> Result<u64, ReleaseError> {
        let path = &self.logs;
        used_percent(path).map_err(|source| ReleaseError::Disk { path: path.clone(), source })
    }

    /// Waits until the events are durable up to the oldest snapshot, because they cannot be derived
    /// again without the commands. They are, unless a start has derived them anew.
    fn sync_events(&mut self) -> Result<(), ReleaseError> {
        let Some(oldest) = self.oldest_snapshot()? else { return Ok(()) };
        self.snapshots.sync_names()?;
        let to = oldest.events.end;
        self.events.sync_between(self.durable_events, to)?;
        self.durable_events = to;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
