//! Archives days: finds those that have ended and are not archived yet, and archives each.
//!
//! The files of an open day stay hidden, and an existing archive is never changed.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, thread};

use rialto_event_store::manifest::{LOST, is_session};
use rialto_event_store::{Cursor, LogWalk, Place, Reader, WalkStart};
use rialto_protocol::types::event::Event;
use rialto_runtime::sys::disk::file::{DirectoryLock, create_directory, sync_directory};

use crate::day::Day;
pub use crate::day::PART_EVENTS;
use crate::file::Cut;
use crate::verify::{Verified, verify};
use crate::{ArchiveError, Manifest};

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
pub fn archive_days(
    logs: &Path,
    directory: &Path,
    cut: Cut,
    anew: bool,
    mut say: impl FnMut(&Outcome),
) -> Result<(), ArchiveError> {
    let logs = Logs::open(logs, directory)?;
    let _lock = lock(directory)?;
    remove_unfinished(directory)?;
    // An earlier attempt may have renamed an archive without making the new name durable.
    sync_directory(directory).map_err(ArchiveError::io("sync", directory))?;

    let newest = newest(directory)?;
    let mut last = newest.as_ref().map(|(_, manifest)| manifest.clone());
    let mut found_any = false;
    while let Some(day) = logs.day_after(last.as_ref(), anew)? {
        if !day.has_ended()? {
            if anew && found_any {
                break;
            }
            return Err(ArchiveError::DayOpen { session: day.session.text() });
        }
        let partial = directory.join(format!("{PARTIAL}{}", day.session));
        let archived = day
            .write(&partial, cut, &mut || false)
            .and_then(|verified| publish(directory, &partial, verified));
        let archived = archived.inspect_err(|_| {
            // If this fails, the next attempt removes the directory.
            let _ = fs::remove_dir_all(&partial);
        })?;
        (last, found_any) = (Some(archived.manifest.clone()), true);
        say(&Outcome::Archived(archived));
    }
    match newest {
        _ if found_any => Ok(()),
        None => Err(ArchiveError::NoDay { path: logs.path.join("events") }),
        Some((path, _)) => {
            say(&Outcome::WasArchived(verify(&path)?));
            Ok(())
        }
    }
}

/// Archives the day after the newest archive, if it has begun. With `wait` it follows a day that is
/// open: at the end of the log `wait` pauses, and says whether to go on. Returns the day's path,
/// if it is in the archive now. A later call repeats at most some `part_events` of an open day.
///
/// Only one process may call this for a directory. Others can add days meanwhile.
///
/// # Errors
/// Errors of the logs, the existing archives or the disk.
pub fn archive_next(
    logs: &Path,
    directory: &Path,
    part_events: u64,
    wait: Option<&mut dyn FnMut() -> bool>,
) -> Result<Option<PathBuf>, ArchiveError> {
    let logs = Logs::open(logs, directory)?;
    let folder = directory.join(OPEN);
    if let Ok(_lock) = lock(directory) {
        remove_unfinished(directory)?;
    }
    sync_directory(directory).map_err(ArchiveError::io("sync", directory))?;
    let last = newest(directory)?.map(|(_, manifest)| manifest);
    let mut day = logs.day_after(last.as_ref(), false)?;
    if day.as_mut().and_then(|day| day.resume(&folder)).is_none() {
        let _may_be_missing = fs::remove_dir_all(&folder);
    }
    let Some(mut day) = day else { return Ok(None) };
    day.part_events = part_events;
    let path = directory.join(day.session.text());
    // A reader that is not live would keep the node from opening its log.
    let written = match wait.filter(|_| logs.events.is_live()) {
        Some(wait) => day.write(&folder, Cut::USUAL, wait),
        None if day.has_ended()? => day.write(&folder, Cut::USUAL, &mut || false),
        None => return Ok(None),
    };
    let published = written.and_then(|verified| {
        let _lock = loop {
            match lock(directory) {
                Err(ArchiveError::Busy { .. }) => thread::sleep(LOCK_RETRY),
                other => break other?,
            }
        };
        let is_there =
            Manifest::read(&path)?.is_some_and(|it| it.events == verified.manifest.events);
        if is_there { Ok(()) } else { publish(directory, &folder, verified).map(drop) }
    });
    if let Err(ArchiveError::DayOpen { .. }) = published {
        return Ok(None);
    }
    let _gone_if_published = fs::remove_dir_all(&folder);
    published.map(|()| Some(path))
}

/// The session that [`archive_next`] would write, if the logs have its beginning.
#[must_use]
pub fn next_session(logs: &Path, directory: &Path) -> Option<String> {
    let logs = Logs::open(logs, directory).ok()?;
    let last = newest(directory).ok()?.map(|(_, manifest)| manifest);
    Some(logs.day_after(last.as_ref(), false).ok()??.session.text())
}

fn lock(directory: &Path) -> Result<DirectoryLock, ArchiveError> {
    let lock = DirectoryLock::exclusive(directory).map_err(ArchiveError::io("lock", directory))?;
    lock.ok_or_else(|| ArchiveError::Busy { path: directory.to_owned() })
}

/// Both logs below `path`, and their archive.
struct Logs<'a> {
    path: &'a Path,
    archive: &'a Path,
    events: Reader,
    commands: Reader,
}

impl<'a> Logs<'a> {
    fn open(path: &'a Path, archive: &'a Path) -> Result<Self, ArchiveError> {
        let events = Reader::open(&path.join("events"))?;
        let commands = Reader::open(&path.join("commands"))?;
        create_directory(archive).map_err(ArchiveError::io("create", archive))?;
        Ok(Self { path, archive, events, commands })
    }

    /// The day after the `last` archived one. With `anew`, the first whole one if that is gone.
    fn day_after(&self, last: Option<&Manifest>, anew: bool) -> Result<Option<Day>, ArchiveError> {
        let next = last.map(|last| (last.events.next(), last.commands.next()));
        let (mut events, mut commands) =
            next.unwrap_or((WalkStart::BEGINNING, WalkStart::BEGINNING));
        if events.frame < self.events.beginning().end
            || commands.frame < self.commands.beginning().end
        {
            if !anew {
                return Err(ArchiveError::Detached {
                    archive: self.archive.into(),
                    logs: self.path.into(),
                });
            }
            let first = first_day_end(self.events.clone(), self.commands.clone())?;
            (events, commands) =
                first.ok_or(ArchiveError::NoDay { path: self.path.join("events") })?;
        }
        let walk = |name, log: &Reader, start: WalkStart| {
            let path = self.path.join(name);
            let frame = start.frame;
            let sequence = start.after;
            let cursor = start.hash.map(|hash| Cursor { frame, sequence, hash });
            match cursor.map(|cursor| cursor.find(log)).transpose()? {
                Some(Place::Shorter | Place::Diverged) => Err(other_log(&path, self.archive)),
                // The cursor's frame may have records of the next day. If it is gone, the log says
                // so.
                None | Some(Place::Found(_) | Place::Retired { .. }) => {
                    Ok(LogWalk::new(&path, log, start)?)
                }
            }
        };
        Day::next(
            walk("events", &self.events, events)?,
            walk("commands", &self.commands, commands)?,
        )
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
            let Ok(Event::DayEnded(ended)) = Event::parse(record.lines) else { return None };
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
/// The directory of [`archive_next`], which writes without the lock.
pub(crate) const OPEN: &str = ".open";
const LOCK_RETRY: Duration = Duration::from_millis(100);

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
    for path in entries(directory)?.into_iter().rev().filter(|path| !path.ends_with(OPEN)) {
        // Names rise with the days. The damage of an older one is for `verify` to report.
        let read = Manifest::read(&path).or_else(|why| newest.as_ref().map(|_| None).ok_or(why));
        let Some(manifest) = read? else { continue };
        let is_newer = newest.as_ref().is_none_or(|(_, other)| {
            (manifest.events.last_sequence, &manifest.session)
                > (other.events.last_sequence, &other.session)
        });
        let is_last = is_session(&path);
        if is_newer {
            newest = Some((path, manifest));
        }
        if is_last {
            break;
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
        if path.is_dir() && !path.ends_with(LOST) {
            paths.push(path);
        }
    }
    paths.sort();
    Ok(paths)
}

fn other_log(log: &Path, archive: &Path) -> ArchiveError {
    ArchiveError::OtherLog { archive: archive.to_owned(), log: log.to_owned() }
}
