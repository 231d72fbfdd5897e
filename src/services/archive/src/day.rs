//! Writes the files of one day, after its end or while it goes on. The tables and the copy of each
//! log have a thread each.

use std::path::Path;
use std::sync::mpsc::channel;
use std::{fs, thread};

use rialto_event_store::trades::Origin;
use rialto_event_store::{Causes, LogWalk, WalkStart};
use rialto_protocol::types::event::{DayEnded, EventHeader, LogEvent};
use rialto_protocol::types::{Date, Record as _, SessionId};
use rialto_runtime::sys::file::sync_directory;

use crate::copy::{self, Reach};
use crate::extract::{Extractor, Refused};
use crate::file::Cut;
use crate::names::Names;
use crate::tables::Tables;
use crate::verify::{Verified, joined, verify_files};
use crate::{ArchiveError, LogPart, Manifest};

/// The copies follow the tables in steps of so many events.
const STEP: u64 = 1 << 16;
const UNPAIRED: &str = "starts and ends of days do not alternate";

/// A day that has begun.
pub(crate) struct Day {
    pub(crate) session: SessionId,
    date: Date,
    /// The names that its start repeats. Transfers before the start need them too.
    names: Names,
    /// The last event of its start.
    begun: u64,
    events: LogWalk,
    commands: Causes,
}

fn wrong(log: &Path, sequence: u64, what: &(impl ToString + ?Sized)) -> ArchiveError {
    ArchiveError::Log { path: log.to_owned(), sequence, what: what.to_string() }
}

impl Day {
    /// The first day of these walks, if it has begun.
    pub(crate) fn next(events: LogWalk, commands: LogWalk) -> Result<Option<Self>, ArchiveError> {
        let mut reader = events.reader().clone();
        let (mut names, mut day) = (Names::new(), None);
        while let Some(frame) = reader.next_frame()? {
            let (path, first) = (events.path(), frame.header.first_sequence);
            for record in frame.records() {
                let record = record.map_err(|error| wrong(path, first, &error))?;
                if record.sequence <= events.after() {
                    continue;
                }
                let event =
                    LogEvent::parse(record.lines).map_err(|error| wrong(path, first, &error))?;
                names.learn(&event);
                if let LogEvent::DayStarted(started) = event {
                    let invalid = || wrong(path, first, "the day has an invalid date");
                    day = Some((
                        started.session,
                        Date::from_number(started.date).ok_or_else(invalid)?,
                    ));
                } else if let LogEvent::DayEnded(_) = event {
                    return Err(wrong(path, first, UNPAIRED));
                }
                let is_last = EventHeader::view(record.lines)
                    .is_some_and(|it| it.flags & EventHeader::LAST != 0);
                if let Some((session, date)) = day.filter(|_| is_last) {
                    let (begun, commands) = (record.sequence, Causes::new(commands));
                    return Ok(Some(Self { session, date, names, begun, events, commands }));
                }
            }
        }
        Ok(None)
    }

    pub(crate) fn has_ended(&self) -> Result<bool, ArchiveError> {
        let (mut reader, mut has_ended) = (self.events.reader().clone(), false);
        let end = reader.committed();
        while !has_ended && reader.position() < end {
            reader.read_rare(reader.next_segment(), &mut |record| {
                has_ended |= record.sequence > self.begun && record.lines[0].0[0] == DayEnded::KIND;
            })?;
        }
        Ok(has_ended)
    }

    /// Writes the files into `folder`, and reads them back. At the end of the log `wait` pauses,
    /// and says whether to go on.
    pub(crate) fn write(
        mut self,
        folder: &Path,
        cut: Cut,
        wait: &mut dyn FnMut() -> bool,
    ) -> Result<Verified, ArchiveError> {
        fs::create_dir(folder).map_err(ArchiveError::io("create", folder))?;
        // As many records in a file of frames as rows in a file of a table.
        let records_max = (cut.group_rows * cut.file_groups) as u64;
        let (files, [events, commands]) = thread::scope(|scope| {
            let start = |name, walk: &LogWalk| {
                let first = WalkStart { frame: walk.first().0, after: walk.after(), hash: None };
                let (walk, (tell, told)) =
                    (LogWalk::new(walk.path(), walk.reader(), first)?, channel());
                let copy = move || copy::write(walk, told, (folder, name), records_max);
                Ok::<_, ArchiveError>((tell, scope.spawn(copy)))
            };
            let copies =
                [start(copy::EVENTS, &self.events)?, start(copy::COMMANDS, self.commands.walk())?];
            // A copy that has failed says why when it is joined.
            let tell = |reaches: [Reach; 2]| {
                copies.iter().zip(reaches).for_each(|((tell, _), reach)| drop(tell.send(reach)));
            };
            let (tables, parts) = self.extract(Tables::new(folder, cut), wait, &tell)?;
            tell(parts.clone().map(Reach::Ended));
            let mut files = tables.finish()?;
            for (_, copy) in copies {
                files.extend(joined(copy)?);
            }
            Ok::<_, ArchiveError>((files, parts))
        })?;
        sync_directory(folder).map_err(ArchiveError::io("sync", folder))?;
        let (session, date) = (self.session.text(), self.date.to_string());
        verify_files(folder, Manifest::new(session, date, events, commands, files))
    }

    /// Fills the tables. Returns them with the day's parts of the event log and the command log.
    fn extract(
        &mut self,
        tables: Tables,
        wait: &mut dyn FnMut() -> bool,
        tell: &dyn Fn([Reach; 2]),
    ) -> Result<(Tables, [LogPart; 2]), ArchiveError> {
        let Self { session, names, begun, events, commands, .. } = self;
        let mut extractor = Extractor::new(tables, std::mem::replace(names, Names::new()));
        let path = events.path().to_owned();
        let refused = |sequence, refused| match refused {
            Refused::Archive(error) => error,
            Refused::Event(what) => wrong(&path, sequence, &what),
        };
        let (mut last, mut last_command, mut has_ended) = (events.after(), 0, false);
        loop {
            let Some(frame) = events.next_frame()? else {
                if wait() {
                    continue;
                }
                return Err(ArchiveError::DayOpen { session: session.text() });
            };
            commands.follow(frame.header)?;
            let before = last;
            for record in frame.records() {
                let record =
                    record.map_err(|error| wrong(&path, frame.header.first_sequence, &error))?;
                if record.sequence <= last || has_ended {
                    continue;
                }
                last = record.sequence;
                let taken = (|| {
                    let event = LogEvent::parse(record.lines).map_err(|error| error.to_string())?;
                    let header = EventHeader::view(record.lines);
                    let header = header.ok_or_else(|| "the event has no header".to_owned())?;
                    let cause = commands.cause(header.cause)?;
                    (last_command, has_ended) =
                        (cause.sequence, matches!(event, LogEvent::DayEnded(_)));
                    if last > *begun {
                        if matches!(event, LogEvent::DayStarted(_)) {
                            return Err(UNPAIRED.to_owned().into());
                        }
                        extractor.learn(&event);
                    }
                    let (sequence, time, lines) = (last, frame.header.time, record.lines);
                    extractor.take(&event, Origin { sequence, time, header, cause, lines })
                })();
                taken.map_err(|error| refused(last, error))?;
            }
            let parts = || [LogPart::of(events, last), LogPart::of(commands.walk(), last_command)];
            if has_ended {
                return Ok((extractor.finish().map_err(|error| refused(last, error))?, parts()));
            } else if before / STEP != last / STEP {
                tell(parts().map(Reach::Open));
            }
        }
    }
}
