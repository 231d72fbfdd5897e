//! Archives days: finds those that have ended and are not archived yet, and archives each.
//!
//! An open day is never archived, and an existing archive is never changed.

use std::fs;
use std::path::{Path, PathBuf};

use rialto_event_store::trades::Origin;
use rialto_event_store::{Causes, Cursor, LogWalk, Place, Reader, WalkStart};
use rialto_protocol::types::event::{EventHeader, LogEvent};
use rialto_protocol::types::{Date, SessionId};
use rialto_runtime::sys::file::{DirectoryLock, create_directory, sync_directory};

use crate::extract::{Extractor, Refused};
use crate::file::Cut;
use crate::names::Names;
use crate::tables::Tables;
use crate::verify::{Verified, verify, verify_files};
use crate::{ArchiveError, LogPart, Manifest, copy};

/// The result for one day.
#[derive(Debug)]
pub enum Outcome {
    /// The day was archived now, and read back.
    Archived(Verified),
    /// The day was archived before, and verified again.
    WasArchived(Verified),
}

/// Archives every ended day of the logs below `logs` into `directory`, and passes each result to
/// `say`. If all days are archived, verifies the last archive.
///
/// # Errors
/// [`ArchiveError::DayOpen`] if the next day has not ended, even if earlier days were archived.
/// Otherwise errors of the logs, the existing archives or the disk. An incomplete archive is
/// removed.
pub fn archive(
    logs: &Path,
    directory: &Path,
    cut: Cut,
    say: impl FnMut(&Outcome),
) -> Result<(), ArchiveError> {
    archive_days(logs, directory, cut, false, say)
}

/// As [`archive`]. With `anew`, days that neither the archive nor the logs have are left out.
///
/// # Errors
/// Those of [`archive`].
#[doc(hidden)]
pub fn archive_days(
    logs: &Path,
    directory: &Path,
    cut: Cut,
    anew: bool,
    mut say: impl FnMut(&Outcome),
) -> Result<(), ArchiveError> {
    let (events, commands) = (logs.join("events"), logs.join("commands"));
    let (event_log, command_log) = (Reader::open(&events)?, Reader::open(&commands)?);
    create_directory(directory).map_err(ArchiveError::io("create", directory))?;
    let lock = DirectoryLock::exclusive(directory).map_err(ArchiveError::io("lock", directory))?;
    let _lock = lock.ok_or_else(|| ArchiveError::Busy { path: directory.to_owned() })?;
    remove_unfinished(directory)?;
    // An earlier attempt may have renamed an archive without making the new name durable.
    sync_directory(directory).map_err(ArchiveError::io("sync", directory))?;

    let newest = newest(directory)?;
    let (mut event_start, mut command_start) = (WalkStart::BEGINNING, WalkStart::BEGINNING);
    if let Some((_, manifest)) = &newest {
        event_start = manifest.events.next();
        command_start = manifest.commands.next();
    }
    if event_start.frame < event_log.beginning().end
        || command_start.frame < command_log.beginning().end
    {
        if !anew {
            return Err(ArchiveError::Detached { archive: directory.into(), logs: logs.into() });
        }
        let first = first_day_end(event_log.clone(), command_log.clone())?;
        (event_start, command_start) = first.ok_or(ArchiveError::NoDay { path: events.clone() })?;
    }
    let walk = |path: &Path, log: &Reader, start: WalkStart| {
        let (frame, sequence) = (start.frame, start.after);
        let cursor = start.hash.map(|hash| Cursor { frame, sequence, hash });
        match cursor.map(|cursor| cursor.find(log)).transpose()? {
            Some(Place::Shorter | Place::Diverged) => Err(other_log(path, directory)),
            // The cursor's frame may have records of the next day. If it is gone, the log says so.
            None | Some(Place::Found(_) | Place::Retired { .. }) => {
                Ok(LogWalk::new(path, log, start)?)
            }
        }
    };
    let mut found_any = false;
    loop {
        let of_events = walk(&events, &event_log, event_start)?;
        let of_commands = walk(&commands, &command_log, command_start)?;
        let day = match next_day(&of_events)? {
            NextDay::None => break,
            NextDay::Open(_) if anew && found_any => break,
            NextDay::Open(session) => {
                return Err(ArchiveError::DayOpen { session: session.text() });
            }
            NextDay::Ended(day) => day,
        };
        let partial = directory.join(format!("{PARTIAL}{}", day.session));
        let archived = write(day, of_events, Causes::new(of_commands), &partial, cut)
            .and_then(|verified| publish(directory, &partial, verified));
        let archived = archived.inspect_err(|_| {
            // If this fails, the next attempt removes the directory.
            let _ = fs::remove_dir_all(&partial);
        })?;
        event_start = archived.manifest.events.next();
        command_start = archived.manifest.commands.next();
        say(&Outcome::Archived(archived));
        found_any = true;
    }
    match newest {
        _ if found_any => Ok(()),
        None => Err(ArchiveError::NoDay { path: events }),
        Some((path, _)) => {
            say(&Outcome::WasArchived(verify(&path)?));
            Ok(())
        }
    }
}

/// The first end of a day that both logs have, as the starts of the next day's walks.
fn first_day_end(
    mut events: Reader,
    mut commands: Reader,
) -> Result<Option<(WalkStart, WalkStart)>, ArchiveError> {
    let retained = commands.beginning().index + 1;
    while let Some(frame) = events.next_frame()? {
        let end = frame.records().map_while(Result::ok).find_map(|record| {
            let Ok(LogEvent::DayEnded(ended)) = LogEvent::parse(record.lines) else { return None };
            Some((record.sequence, ended.header.cause))
        });
        let Some((event, ordinal)) = end.filter(|_| frame.header.index >= retained) else {
            continue;
        };
        while let Some(cause) = commands.next_frame()? {
            if cause.header.index == frame.header.index {
                let command = cause.header.first_sequence + u64::from(ordinal);
                let start = |frame, after| WalkStart { frame, after, hash: None };
                return Ok(Some((
                    start(frame.header.start, event),
                    start(cause.header.start, command),
                )));
            }
        }
    }
    Ok(None)
}

/// Prefix of the directory of an incomplete archive.
const PARTIAL: &str = ".partial-";

/// A day that has ended.
struct Day {
    session: SessionId,
    date: Date,
    /// Sequence of the day's last event.
    last: u64,
    names: Names,
}

enum NextDay {
    /// No further day has begun.
    None,
    Open(SessionId),
    Ended(Day),
}

/// Finds the first day after the current position of `walk`.
fn next_day(walk: &LogWalk) -> Result<NextDay, ArchiveError> {
    let mut reader = walk.reader().clone();
    let (mut names, mut begun) = (Names::new(), None);
    while let Some(frame) = reader.next_frame()? {
        let first = frame.header.first_sequence;
        let wrong = |what: String| ArchiveError::Log {
            path: walk.path().to_owned(),
            sequence: first,
            what,
        };
        for record in frame.records() {
            let record = record.map_err(|error| wrong(error.to_string()))?;
            if record.sequence <= walk.after() {
                continue;
            }
            let event = LogEvent::parse(record.lines).map_err(|error| wrong(error.to_string()))?;
            names.learn(&event);
            match (event, begun) {
                (LogEvent::DayStarted(started), None) => {
                    let date = Date::from_number(started.date);
                    let date =
                        date.ok_or_else(|| wrong("the day has an invalid date".to_owned()))?;
                    begun = Some((started.session, date));
                }
                (LogEvent::DayEnded(_), Some((session, date))) => {
                    return Ok(NextDay::Ended(Day { session, date, last: record.sequence, names }));
                }
                (LogEvent::DayStarted(_), Some(_)) | (LogEvent::DayEnded(_), None) => {
                    return Err(wrong("starts and ends of days do not alternate".to_owned()));
                }
                _ => {}
            }
        }
    }
    Ok(begun.map_or(NextDay::None, |(session, _)| NextDay::Open(session)))
}

/// Writes the files of the day into `partial`, and reads them back.
fn write(
    day: Day,
    mut events: LogWalk,
    mut commands: Causes,
    partial: &Path,
    cut: Cut,
) -> Result<Verified, ArchiveError> {
    fs::create_dir(partial).map_err(ArchiveError::io("create", partial))?;
    let Day { session, date, last, names } = day;
    let mut extractor = Extractor::new(Tables::new(partial, cut), names);
    let path = events.path().to_owned();
    let refused = |sequence, refused| match refused {
        Refused::Archive(error) => error,
        Refused::Event(what) => ArchiveError::Log { path: path.clone(), sequence, what },
    };
    let (after, mut last_command) = (events.after(), 0);
    let mut done = after;
    while done < last {
        let Some(frame) = events.next_frame()? else {
            return Err(refused(
                last,
                Refused::Event("the log ends before this record".to_owned()),
            ));
        };
        commands.follow(frame.header)?;
        for record in frame.records() {
            let record = record.map_err(|error| {
                refused(frame.header.first_sequence, Refused::Event(error.to_string()))
            })?;
            if record.sequence <= after || record.sequence > last {
                continue;
            }
            done = record.sequence;
            let taken = (|| {
                let event = LogEvent::parse(record.lines).map_err(|error| error.to_string())?;
                let header = EventHeader::view(record.lines);
                let header = header.ok_or_else(|| "the event has no header".to_owned())?;
                let cause = commands.cause(header.cause)?;
                last_command = cause.sequence;
                let (sequence, time, lines) = (record.sequence, frame.header.time, record.lines);
                extractor.take(&event, Origin { sequence, time, header, cause, lines })
            })();
            taken.map_err(|error| refused(record.sequence, error))?;
        }
    }
    let tables = extractor.finish().map_err(|error| refused(last, error))?;
    let mut files = tables.finish()?;
    let logs = [(copy::EVENTS, &events, last), (copy::COMMANDS, commands.walk(), last_command)];
    // As many records in a file of frames as rows in a file of a table.
    let records_max = (cut.group_rows * cut.file_groups) as u64;
    let mut parts = Vec::new();
    for (name, walk, last) in logs {
        let part = LogPart::of(walk, last);
        let log = (walk.path(), walk.reader());
        files.extend(copy::write(log, &part, (partial, name), records_max)?);
        parts.push(part);
    }
    sync_directory(partial).map_err(ArchiveError::io("sync", partial))?;
    let [events, commands] = <[LogPart; 2]>::try_from(parts).expect("one of each log");
    let manifest = Manifest::new(session.text(), date.to_string(), events, commands, files);
    verify_files(partial, manifest)
}

/// Completes an archive: writes the manifest, and renames the directory.
fn publish(directory: &Path, partial: &Path, verified: Verified) -> Result<Verified, ArchiveError> {
    verified.manifest.write(partial)?;
    let path = directory.join(&verified.manifest.session);
    fs::rename(partial, &path).map_err(ArchiveError::io("rename", partial))?;
    sync_directory(directory).map_err(ArchiveError::io("sync", directory))?;
    Ok(Verified { path, ..verified })
}

/// Removes incomplete archives of earlier attempts.
fn remove_unfinished(directory: &Path) -> Result<(), ArchiveError> {
    for path in entries(directory)? {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with(PARTIAL) {
            fs::remove_dir_all(&path).map_err(ArchiveError::io("remove", &path))?;
        }
    }
    Ok(())
}

/// The newest archive in `directory`.
fn newest(directory: &Path) -> Result<Option<(PathBuf, Manifest)>, ArchiveError> {
    let mut newest: Option<(PathBuf, Manifest)> = None;
    for path in entries(directory)? {
        let Some(manifest) = Manifest::read(&path)? else { continue };
        let is_newer = newest.as_ref().is_none_or(|(_, other)| {
            (manifest.events.last_sequence, &manifest.session)
                > (other.events.last_sequence, &other.session)
        });
        if is_newer {
            newest = Some((path, manifest));
        }
    }
    Ok(newest)
}

/// The directories in `directory`, sorted by name.
pub(crate) fn entries(directory: &Path) -> Result<Vec<PathBuf>, ArchiveError> {
    let listed = fs::read_dir(directory).map_err(ArchiveError::io("list", directory))?;
    let mut paths = Vec::new();
    for entry in listed {
        let path = entry.map_err(ArchiveError::io("list", directory))?.path();
        if path.is_dir() {
            paths.push(path);
        }
    }
    paths.sort();
    Ok(paths)
}

fn other_log(log: &Path, archive: &Path) -> ArchiveError {
    ArchiveError::OtherLog { archive: archive.to_owned(), log: log.to_owned() }
}
