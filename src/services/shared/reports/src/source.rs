//! Reads the logs of a node frame by frame, and has the events made into rows.

use std::path::{Path, PathBuf};

use rialto_event_store::trades::Origin;
use rialto_event_store::{
    Causes, Cursor, Frame, Frames, LogWalk, Place, Reader, StoreError, WalkError, WalkStart,
};
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{AccountId, Nanos, Position};

use crate::archive::{self, Day};
use crate::batch::Batch;
use crate::extract::Extractor;
use crate::rows::PositionRow;
use crate::{Location, ReportError};

/// The events of [`Source::in_batches`] at a time. Their rows stay in the processor's cache.
pub(crate) const BATCH_EVENTS: u64 = 16_384;

/// Where the logs are.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Places<'a> {
    /// The directory of a node's logs.
    pub(crate) logs: &'a Path,
    /// The directory of archived days, for what the node has removed.
    pub(crate) archive: Option<&'a Path>,
    /// The database, for errors.
    pub(crate) database: &'a Location,
}

/// Both logs, up to the event that was taken last.
#[derive(Debug)]
pub(crate) struct Source {
    events: LogWalk<Log>,
    causes: Causes<Log>,
    /// The directory of the events, for errors.
    path: PathBuf,
    /// The node's event log, for its end; `None` if only the archive is read.
    newest: Option<Reader>,
    /// The last event of the archived day that is read; `None` for the node's logs.
    archived: Option<u64>,
    /// The position from which the logs are read.
    opened_at: Option<PositionRow>,
    /// The last event that was taken, and its log time.
    pub(crate) taken: (u64, Nanos),
    /// No later event is taken, even if it is in the same frame.
    pub(crate) until: u64,
}

/// A log of a node, or its copy in an archive.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a program has only a few")]
enum Log {
    Node(Reader),
    Archive(Box<archive::Copy>),
}

impl Frames for Log {
    fn next_frame(&mut self) -> Result<Option<Frame<'_>>, WalkError> {
        match self {
            Self::Node(log) => Frames::next_frame(log),
            Self::Archive(copy) => copy.next_frame(),
        }
    }
}

impl Source {
    /// Starts at the position that a database has, or at the beginning of the logs.
    pub(crate) fn open(
        places: Places<'_>,
        written: Option<&PositionRow>,
    ) -> Result<Self, ReportError> {
        let Places { logs, archive, database } = places;
        let event_path = logs.join("events");
        let command_path = logs.join("commands");
        let event_log = Reader::open(&event_path)?;
        let command_log = Reader::open(&command_path)?;
        if event_log.committed() <= Position::FIRST {
            return Err(ReportError::EmptyLog { path: event_path });
        }
        let [of_events, of_commands] =
            written.map_or([WalkStart::BEGINNING; 2], PositionRow::starts);
        let time = written.map_or(Nanos::ZERO, |written| written.time);
        let walks = walk(&event_path, &event_log, of_events, time, database).and_then(|events| {
            Ok((events, walk(&command_path, &command_log, of_commands, time, database)?))
        });
        let source = match (walks, archive) {
            (Ok((events, commands)), _) => Self::over(events, commands, written),
            (Err(hole @ ReportError::Hole { .. }), Some(archive)) => {
                let Some(day) = Day::with(archive, of_events.after + 1)? else { return Err(hole) };
                Self::of_copy(&day, [of_events, of_commands], written, database)?
            }
            (Err(error), _) => return Err(error),
        };
        Ok(Self { newest: Some(event_log), ..source })
    }

    /// As [`Source::open`], from the archive alone, up to the event `until`.
    pub(crate) fn archived(
        archive: &Path,
        written: Option<&PositionRow>,
        until: u64,
        database: &Location,
    ) -> Result<Self, ReportError> {
        let starts = written.map_or([WalkStart::BEGINNING; 2], PositionRow::starts);
        let day = Day::needed(archive, starts[0].after + 1)?;
        Ok(Self { until, ..Self::of_copy(&day, starts, written, database)? })
    }

    /// One archived day.
    pub(crate) fn of_day(day: &Day, database: &Location) -> Result<Self, ReportError> {
        Ok(Self { until: day.last_event(), ..Self::of_copy(day, day.starts(), None, database)? })
    }

    fn of_copy(
        day: &Day,
        [of_events, of_commands]: [WalkStart; 2],
        written: Option<&PositionRow>,
        database: &Location,
    ) -> Result<Self, ReportError> {
        let copied = |walk: LogWalk<archive::Copy>, start| {
            let path = walk.path().to_owned();
            LogWalk::over(&path, Log::Archive(Box::new(walk.into_frames())), start)
        };
        let events = copied(day.events(of_events, database)?, of_events);
        let commands = copied(day.commands(of_commands, database)?, of_commands);
        Ok(Self { archived: Some(day.last_event()), ..Self::over(events, commands, written) })
    }

    fn over(events: LogWalk<Log>, commands: LogWalk<Log>, written: Option<&PositionRow>) -> Self {
        Self {
            path: events.path().to_owned(),
            taken: (events.after(), written.map_or(Nanos::ZERO, |at| at.time)),
            events,
            causes: Causes::new(commands),
            newest: None,
            archived: None,
            opened_at: written.cloned(),
            until: u64::MAX,
        }
    }

    /// Starts after the event that ended a day, and the command that caused it; 0 and 0 are before
    /// the first day.
    pub(crate) fn after(
        places: Places<'_>,
        (event, command): (u64, u64),
    ) -> Result<Self, ReportError> {
        let Places { logs, archive, database } = places;
        if event == 0 {
            return Self::open(places, None);
        }
        if let Some(archive) = archive
            && let Some(day) = Day::with(archive, event)?.filter(|day| day.last_event() == event)
        {
            return Self::open(places, Some(&day.end()));
        }
        // The day before the oldest of the archive is gone.
        if let Some(archive) = archive
            && let Some(day) = Day::with(archive, event + 1)?
            && let Ok(source) = Self::of_day(&day, database)
        {
            return Ok(source);
        }
        let event_path = logs.join("events");
        let command_path = logs.join("commands");
        let walk = |path: &Path, after: u64| {
            let mut log = Reader::open(path)?;
            match log.seek_to_sequence(after + 1) {
                Err(StoreError::Retired { .. }) => return Err(hole(path, &log, after, database)),
                found => found?,
            }
            let start = WalkStart { frame: log.position(), after, hash: None };
            Ok((log.clone(), LogWalk::over(path, Log::Node(log), start)))
        };
        let (newest, events) = walk(&event_path, event)?;
        // The next event may be of the same frame of commands.
        let (_, commands) = walk(&command_path, command.saturating_sub(1))?;
        Ok(Self { newest: Some(newest), ..Self::over(events, commands, None) })
    }

    /// Passes the rows of the events up to `last` to `see`, with their first and their last event.
    pub(crate) fn in_batches(
        &mut self,
        extractor: &mut Extractor,
        places: Places<'_>,
        last: u64,
        mut see: impl FnMut(&Batch, (u64, u64)) -> Result<(), ReportError>,
    ) -> Result<(), ReportError> {
        let mut before = self.taken.0;
        while before < last {
            if !self.take(extractor, places)? {
                let path = self.path.clone();
                let database = places.database.clone();
                return Err(ReportError::ShortLog { path, sequence: last, database });
            }
            let taken = self.taken.0;
            if taken >= last || taken - before >= BATCH_EVENTS && extractor.is_complete() {
                see(&extractor.batch, (before + 1, taken))?;
                extractor.batch.clear_events();
                before = taken;
            }
        }
        Ok(())
    }

    /// Builds the rows of the next frame. Returns false at the end of the node's log. Goes on with
    /// the archive where the node has removed its log, and with the log after the archive.
    pub(crate) fn take(
        &mut self,
        extractor: &mut Extractor,
        places: Places<'_>,
    ) -> Result<bool, ReportError> {
        if self.taken.0 >= self.until {
            return Ok(false);
        }
        match (self.take_frame(extractor), self.archived) {
            (Ok(false), Some(last)) if self.taken.0 < last => {
                let path = self.path.clone();
                let what = format!("its copy of the events ends before event {last}");
                return Err(ReportError::Archive { path, what });
            }
            (Ok(false), Some(_)) => {}
            (Err(ReportError::Log(error)), Some(_)) => return Err(archive::damaged(error)),
            (Err(ReportError::Log(WalkError::Store(StoreError::Retired { .. }))), None)
                if places.archive.is_some() => {}
            (taken, _) => return taken,
        }
        let place = self.place(extractor.day, extractor.trades.fee_account);
        *self = match places.archive.filter(|_| self.newest.is_none()) {
            Some(archive) => Self::archived(archive, place.as_ref(), self.until, places.database)?,
            None => Self { until: self.until, ..Self::open(places, place.as_ref())? },
        };
        Ok(true)
    }

    /// Builds the rows of the next frame. Returns false at the end of the log.
    fn take_frame(&mut self, extractor: &mut Extractor) -> Result<bool, ReportError> {
        let Self { events, causes, path, taken, until, .. } = self;
        let wrong = |sequence, what| ReportError::Event { path: path.clone(), sequence, what };
        let Some(frame) = events.next_frame()? else { return Ok(false) };
        let time = frame.header.time;
        if frame.header.count == 0 {
            return Ok(true);
        }
        causes.follow(frame.header)?;
        for record in frame.records() {
            let first = frame.header.first_sequence;
            let record = record.map_err(|error| wrong(first, error.to_string()))?;
            let sequence = record.sequence;
            let lines = record.lines;
            if sequence <= taken.0 || sequence > *until {
                continue;
            }
            let taken_in = (|| {
                let event = Event::parse(lines).map_err(|error| error.to_string())?;
                let header = EventHeader::view(lines);
                let header = header.ok_or_else(|| "an event without header".to_owned())?;
                let cause = causes.cause(header.cause)?;
                extractor.take(&event, Origin { sequence, time, header, cause, lines })
            })();
            taken_in.map_err(|what| wrong(sequence, what))?;
            *taken = (sequence, time);
        }
        Ok(true)
    }

    /// The place of the last event that was taken, as a database keeps it. `None` before the first
    /// event.
    pub(crate) fn place(&self, day: u64, fee_account: AccountId) -> Option<PositionRow> {
        let opened_at = self.opened_at.as_ref();
        if self.taken.0 == opened_at.map_or(0, |at| at.event_sequence) {
            return opened_at.map(|at| PositionRow { day, fee_account, ..at.clone() });
        }
        let events = self.events.last();
        let commands = self.causes.walk().last();
        Some(PositionRow {
            id: 1,
            event_sequence: self.taken.0,
            event_frame: events.frame.0,
            event_hash: events.hash,
            command_sequence: self.causes.last_sequence(),
            command_frame: commands.frame.0,
            command_hash: commands.hash,
            time: self.taken.1,
            day,
            fee_account,
        })
    }

    /// The position up to which the event log was read, and its present end.
    pub(crate) fn positions(&self) -> (Position, Position) {
        let position = match self.events.frames() {
            Log::Node(log) => log.position(),
            Log::Archive(_) => self.events.last().frame,
        };
        (position, self.newest.as_ref().map_or(Position(u64::MAX), Reader::committed))
    }
}

/// A walk over a log from the position that the database has, whose log time is `time`.
fn walk(
    path: &Path,
    log: &Reader,
    start: WalkStart,
    time: Nanos,
    database: &Location,
) -> Result<LogWalk<Log>, ReportError> {
    let cursor = start.hash.map(|hash| Cursor { frame: start.frame, sequence: start.after, hash });
    let path = path.to_owned();
    let database = database.clone();
    match cursor.map(|cursor| cursor.find_as_of(time, log)).transpose()? {
        Some(Place::Diverged) => Err(ReportError::OtherLog { path, database }),
        Some(Place::Shorter) => {
            Err(ReportError::ShortLog { path, sequence: start.after, database })
        }
        Some(Place::Retired { .. }) => Err(hole(&path, log, start.after, &database)),
        // The cursor's frame is read again: its commands may cause further frames of events.
        None | Some(Place::Found(_)) => {
            let mut log = log.clone();
            match log.seek(start.frame) {
                Ok(()) => Ok(LogWalk::over(&path, Log::Node(log), start)),
                Err(StoreError::Retired { .. }) => Err(hole(&path, &log, start.after, &database)),
                Err(error) => Err(error.into()),
            }
        }
    }
}

/// The error that `log` begins after the record that follows `after`.
fn hole(path: &Path, log: &Reader, after: u64, database: &Location) -> ReportError {
    let path = path.to_owned();
    let database = database.clone();
    ReportError::Hole { path, first: log.beginning().next_sequence, needed: after + 1, database }
}
