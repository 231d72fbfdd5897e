//! Writes the files of one day, after its end or while it goes on. The tables and the copy of each
//! log have a thread each.
//!
//! A day is written in parts. After each all files are closed and read back, and a restart goes on
//! from there.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::mpsc::channel;
use std::{fs, thread};

use rialto_event_store::checkpoint::Checkpoint;
use rialto_event_store::trades::Origin;
use rialto_event_store::{Causes, LogWalk, WalkStart};
use rialto_protocol::types::event::{DayEnded, DayStarted, Event, EventHeader};
use rialto_protocol::types::{Date, Position, Record as _, SessionId};
use rialto_runtime::sys::disk::file::sync_directory;
use rialto_runtime::sys::disk::page_cache::PAGE_CACHE_FILE;
use serde::{Deserialize, Serialize};

use crate::copy::{self, Copied, Reach};
use crate::extract::{Extractor, Known, Refused};
use crate::file::{Cut, check_bytes};
use crate::format::Format;
use crate::manifest::FileEntry;
use crate::names::Names;
use crate::tables::Tables;
use crate::verify::{Checks, Verified, joined};
use crate::{ArchiveError, LogPart, Manifest};

/// The copies follow the tables in steps of this many events.
const STEP: u64 = 1 << 16;
/// Some ten seconds of work, and 900 parts for a billion orders.
pub const PART_EVENTS: u64 = 4 << 20;
const CHECKPOINT: &str = "checkpoint";
/// The files that the checkpoint brings into the folder of an unfinished day.
const CHECKPOINT_FILES: [&str; 2] = [CHECKPOINT, PAGE_CACHE_FILE];
const UNPAIRED: &str = "starts and ends of days do not alternate";

/// A day that has begun.
pub(crate) struct Day {
    pub(crate) session: SessionId,
    date: Date,
    format: Format,
    /// The number of events after which a part ends.
    pub(crate) part_events: u64,
    progress: Progress,
    /// The last event of its start.
    begun: u64,
    events: LogWalk,
    commands: Causes,
}

/// The state after the finished parts of a day.
#[derive(Serialize, Deserialize)]
struct Progress {
    known: Known,
    tables: Vec<FileEntry>,
    copies: [Copied; 2],
    /// How much of the event log and the command log the tables have.
    taken: Option<[LogPart; 2]>,
    checks: Checks,
}

impl Progress {
    fn files(&self) -> impl Iterator<Item = &FileEntry> {
        self.tables.iter().chain(self.copies.iter().flat_map(|copied| &copied.files))
    }
}

fn wrong(log: &Path, sequence: u64, what: &(impl ToString + ?Sized)) -> ArchiveError {
    ArchiveError::Log { path: log.to_owned(), sequence, what: what.to_string() }
}

/// What the events say up to the end of a day's start.
struct DayStart {
    session: SessionId,
    date: Date,
    format: Format,
    names: Names,
    /// The last event of the command that has started the day.
    last_event: u64,
}

impl DayStart {
    /// Finds the first start of a day in the rest of the walk.
    fn find(events: &LogWalk) -> Result<Option<Self>, ArchiveError> {
        let mut reader = events.reader().clone();
        let mut names = Names::new();
        let mut format = Format::Rows;
        let mut started = None;
        while let Some(frame) = reader.next_frame()? {
            let wrong =
                |what: &dyn ToString| wrong(events.path(), frame.header.first_sequence, what);
            for record in frame.records() {
                let record = record.map_err(|error| wrong(&error))?;
                if record.sequence <= events.after() {
                    continue;
                }
                let event = Event::parse(record.lines).map_err(|error| wrong(&error))?;
                names.learn(&event);
                if let Event::DayStarted(day) = event {
                    started = Some(*day);
                } else if let Event::VersionActivated(activated) = event {
                    format = Format::under(activated.version);
                } else if let Event::DayEnded(_) = event {
                    return Err(wrong(&UNPAIRED));
                }
                let ends_command = EventHeader::view(record.lines)
                    .is_some_and(|it| it.flags & EventHeader::LAST != 0);
                if ends_command && let Some(DayStarted { session, date, .. }) = started {
                    let date = Date::from_number(date)
                        .ok_or_else(|| wrong(&"the day has an invalid date"))?;
                    return Ok(Some(Self {
                        session,
                        date,
                        format,
                        names,
                        last_event: record.sequence,
                    }));
                }
            }
        }
        Ok(None)
    }
}

impl Day {
    /// The first day of these walks, if it has begun.
    pub(crate) fn next(events: LogWalk, commands: LogWalk) -> Result<Option<Self>, ArchiveError> {
        let Some(start) = DayStart::find(&events)? else { return Ok(None) };
        let nothing_copied =
            |walk: &LogWalk| Copied { files: Vec::new(), end: walk.first().frame.0 };
        let progress = Progress {
            // Transfers before the start need the names that it repeats.
            known: Known::at_start(start.names),
            tables: Vec::new(),
            copies: [&events, &commands].map(nothing_copied),
            taken: None,
            checks: Checks::default(),
        };
        Ok(Some(Self {
            session: start.session,
            date: start.date,
            format: start.format,
            part_events: PART_EVENTS,
            progress,
            begun: start.last_event,
            events,
            commands: Causes::new(commands),
        }))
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

    fn checkpoint(&self, folder: &Path) -> Checkpoint {
        Checkpoint::new(folder.join(CHECKPOINT), format!("{} {}", self.session, self.begun))
    }

    /// Goes on after the parts in `folder`, if they are of this day and these logs.
    pub(crate) fn resume(&mut self, folder: &Path) -> Option<()> {
        let progress: Progress = self.checkpoint(folder).read()?;
        let [events, commands] = progress.taken.as_ref()?;
        let resume = |walk: &LogWalk, part: &LogPart| {
            LogWalk::resume(walk.path(), walk.reader(), part.next()).ok()?
        };
        let walks = (resume(&self.events, events)?, resume(self.commands.walk(), commands)?);
        let names = progress.files().map(|file| file.name.as_str()).chain(CHECKPOINT_FILES);
        let wanted: BTreeSet<_> = names.map(|name| folder.join(name)).collect();
        for entry in fs::read_dir(folder).ok()? {
            let path = entry.ok()?.path();
            if !wanted.contains(&path) {
                fs::remove_file(path).ok()?;
            }
        }
        // The parts were verified when they ended, and the close does not read them again.
        let is_whole = |file: &FileEntry| check_bytes(&folder.join(&file.name), file).is_ok();
        let are_whole = progress.files().all(is_whole);
        are_whole.then(|| {
            (self.events, self.commands, self.progress) = (walks.0, Causes::new(walks.1), progress);
        })
    }

    /// Writes the files into `folder`, and reads them back. At the end of the log `wait` pauses,
    /// and says whether to go on.
    pub(crate) fn write(
        mut self,
        folder: &Path,
        cut: Cut,
        wait: &mut dyn FnMut() -> bool,
    ) -> Result<Verified, ArchiveError> {
        fs::create_dir_all(folder).map_err(ArchiveError::io("create", folder))?;
        loop {
            let read: BTreeSet<_> = self.progress.files().map(|it| it.name.clone()).collect();
            let has_ended = self.write_part(folder, cut, wait)?;
            let mut part = self.manifest();
            part.files.retain(|file| !read.contains(&file.name));
            self.progress.checks.take(folder, &part)?;
            if has_ended {
                break;
            }
            self.checkpoint(folder).write(&self.progress);
        }
        for name in CHECKPOINT_FILES {
            let _absent_with_one_part = fs::remove_file(folder.join(name));
        }
        sync_directory(folder).map_err(ArchiveError::io("sync", folder))?;
        let manifest = self.manifest();
        // A power cut must not take the log back before the end of an archived day.
        let commands = self.commands.walk().reader();
        commands.sync_between(Position(manifest.commands.first_frame), commands.committed())?;
        // A part may have been removed or cut since it was read back.
        for FileEntry { name, bytes, .. } in &manifest.files {
            let path = folder.join(name);
            if path.metadata().map_err(ArchiveError::io("read", &path))?.len() != *bytes {
                return Err(ArchiveError::damaged(&path, "its size has changed"));
            }
        }
        self.progress.checks.finish(folder, manifest)
    }

    /// The manifest of the parts so far.
    fn manifest(&self) -> Manifest {
        let files = self.progress.files().cloned().collect();
        let [events, commands] = self.progress.taken.clone().expect("a part was written");
        let (session, date) = (self.session.text(), self.date.to_string());
        Manifest { format: self.format as u32, session, date, events, commands, files }
    }

    /// Returns whether the day has ended.
    fn write_part(
        &mut self,
        folder: &Path,
        cut: Cut,
        wait: &mut dyn FnMut() -> bool,
    ) -> Result<bool, ArchiveError> {
        // As many records in a file of frames as rows in a file of a table.
        let records_max = (cut.group_rows * cut.file_groups) as u64;
        let format = self.format;
        thread::scope(|scope| {
            let start = |name, walk: &LogWalk, Copied { files, end }| {
                let first = WalkStart { frame: Position(end), ..WalkStart::BEGINNING };
                let (walk, (tell, told)) =
                    (LogWalk::new(walk.path(), walk.reader(), first)?, channel());
                let copy =
                    move || copy::write((walk, files), told, (folder, name), (records_max, format));
                Ok::<_, ArchiveError>((tell, scope.spawn(copy)))
            };
            let [events, commands] = self.progress.copies.clone();
            let copies = [
                start(copy::EVENTS, &self.events, events)?,
                start(copy::COMMANDS, self.commands.walk(), commands)?,
            ];
            // A copy that has failed says why when it is joined.
            let tell = |reaches: [Reach; 2]| {
                copies.iter().zip(reaches).for_each(|((tell, _), reach)| drop(tell.send(reach)));
            };
            let known = std::mem::replace(&mut self.progress.known, Known::at_start(Names::new()));
            let mut extractor =
                Extractor::new(Tables::new(folder, (cut, format), &self.progress.tables), known);
            let (taken, has_ended) = self.extract(&mut extractor, wait, &tell)?;
            tell(taken.clone().map(if has_ended { Reach::Ended } else { Reach::Open }));
            let [events, commands] = copies.map(|(_, copy)| copy);
            let (tables, known) = extractor.finish()?;
            let copies = [joined(events)?, joined(commands)?];
            let checks = std::mem::take(&mut self.progress.checks);
            self.progress = Progress { known, tables, copies, taken: Some(taken), checks };
            Ok(has_ended)
        })
    }

    /// Fills the tables of a part. Returns how much of the event log and the command log they have
    /// now, and whether that is the whole day.
    fn extract(
        &mut self,
        extractor: &mut Extractor,
        wait: &mut dyn FnMut() -> bool,
        tell: &dyn Fn([Reach; 2]),
    ) -> Result<([LogPart; 2], bool), ArchiveError> {
        let Self { session, progress, part_events, begun, events, commands, .. } = self;
        let earlier = progress.taken.as_ref();
        let first = earlier.map_or(events.after(), |[events, _]| events.last_sequence);
        let path = events.path().to_owned();
        let refused = |sequence, refused| match refused {
            Refused::Archive(error) => error,
            Refused::Event(what) => wrong(&path, sequence, &what),
        };
        let (mut last, mut last_command, mut has_ended) = (first, 0, false);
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
                    let event = Event::parse(record.lines).map_err(|error| error.to_string())?;
                    let header = EventHeader::view(record.lines);
                    let header = header.ok_or_else(|| "the event has no header".to_owned())?;
                    let cause = commands.cause(header.cause)?;
                    (last_command, has_ended) =
                        (cause.sequence, matches!(event, Event::DayEnded(_)));
                    if last > *begun {
                        if matches!(event, Event::DayStarted(_)) {
                            return Err(UNPAIRED.to_owned().into());
                        }
                        extractor.learn(&event);
                    }
                    let (sequence, time, lines) = (last, frame.header.time, record.lines);
                    extractor.take(&event, Origin { sequence, time, header, cause, lines })
                })();
                taken.map_err(|error| refused(last, error))?;
            }
            let parts = || {
                let parts = [LogPart::of(events, last), LogPart::of(commands.walk(), last_command)];
                [0, 1].map(|log| earlier.unwrap_or(&parts)[log].up_to(&parts[log]))
            };
            if has_ended {
                extractor.end_day().map_err(|error| refused(last, error))?;
            }
            if has_ended || last - first >= *part_events && extractor.is_between_trades() {
                return Ok((parts(), has_ended));
            } else if before / STEP != last / STEP {
                tell(parts().map(Reach::Open));
            }
        }
    }
}

#[cfg(test)]
mod long {
    use rialto_engine::tests::forging::{Logs, no_number_causes_a_panic, scratch};

    use super::*;

    fn first_day(logs: &Logs) -> Day {
        let walk = |log| LogWalk::new(logs.directory(), &log, WalkStart::BEGINNING).unwrap();
        Day::next(walk(logs.events()), walk(logs.commands())).unwrap().unwrap()
    }

    #[test]
    fn no_number_in_a_checkpoint_causes_a_panic() {
        let [noon, _evening, next_day] = Logs::of_scenario();
        let folder = scratch();
        let mut open = first_day(&noon);
        let file = open.checkpoint(folder.path());
        // A part must end before noon, because only that writes a checkpoint.
        open.part_events = open.begun + 40;
        open.write(folder.path(), Cut::USUAL, &mut || false).unwrap_err();
        no_number_causes_a_panic(&file, &[next_day], |logs| {
            let mut day = first_day(logs);
            day.resume(folder.path()).is_some()
                && day.write(folder.path(), Cut::USUAL, &mut || false).is_ok()
        });
    }
}
