//! Verifies the copies of the archived days. Only this vouches for them.
//!
//! Every function may wait for the storage without end.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rialto_control_plane::copies::{State, Verified, is_url};
use rialto_event_store::manifest::{CLOSING, MANIFEST, Summary, sessions, sync_copy, verify_copy};

/// A directory of copies, as one host sees it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Copies<'a> {
    pub(crate) directory: &'a Path,
    pub(crate) archive: &'a Path,
    pub(crate) host: u32,
}

/// A state of the copies, with the path that it concerns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Trouble {
    pub(crate) state: State,
    place: String,
}

impl Trouble {
    pub(crate) fn at(state: State, path: &Path) -> Self {
        Self { state, place: path.display().to_string() }
    }

    fn because(state: State, path: &Path, why: impl Display) -> Self {
        Self { state, place: format!("{}: {why}", path.display()) }
    }

    /// A file that is missing may still be on its way.
    fn of_file(path: &Path, error: &io::Error) -> Self {
        let is_missing = error.kind() == ErrorKind::NotFound;
        Self::because(if is_missing { State::Behind } else { State::Unreadable }, path, error)
    }
}

impl Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (finding, remedy) = self.state.words();
        write!(f, "{finding} ({}): {remedy}", self.place)
    }
}

impl std::error::Error for Trouble {}

/// The session id of a day's directory.
pub(crate) fn name_of(day: &Path) -> String {
    day.file_name().unwrap_or_default().display().to_string()
}

fn day_names(directory: &Path) -> Result<BTreeSet<String>, Trouble> {
    match sessions(directory) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(Trouble::of_file(directory, &error))
        }
        days => Ok(days.iter().flatten().map(|day| name_of(&day.1)).collect()),
    }
}

fn open(path: &Path) -> Result<std::fs::Metadata, Trouble> {
    let file = std::fs::File::open(path).and_then(|file| file.metadata());
    file.map_err(|error| Trouble::of_file(path, &error))
}

fn summary(day: &Path) -> Result<Summary, Trouble> {
    open(&day.join(MANIFEST))?;
    Summary::read(day).map_err(|why| Trouble::because(State::Damaged, &day.join(MANIFEST), why))
}

impl Copies<'_> {
    /// Whether the directory is on another file system than the archive and the system.
    pub(crate) fn is_mounted(&self) -> bool {
        let device = |path: &Path| {
            let path = std::path::absolute(path).ok()?;
            path.ancestors().find_map(|path| Some(path.metadata().ok()?.dev()))
        };
        ![self.archive, Path::new("/")].map(device).contains(&device(self.directory))
    }

    /// Fails unless the directory is the storage with the `recorded` days.
    pub(crate) fn recognize(&self, recorded: Option<&Verified>) -> Result<(), Trouble> {
        let refuse = |state| Err(Trouble::at(state, self.directory));
        let stored = day_names(self.directory)?;
        let own = day_names(self.archive)?;
        let Some(record) = recorded else {
            // An earlier release removed days without a record. Their copies show the storage.
            let Some(oldest) = own.first().filter(|_| !self.is_mounted()) else { return Ok(()) };
            let has_removed = summary(&self.archive.join(oldest))?.events.first_sequence > 1;
            let lacks = has_removed && stored.first().is_none_or(|first| first >= oldest);
            return if lacks { refuse(State::LacksDays) } else { Ok(()) };
        };
        let is_recorded = |day: &&String| (&record.first_day..=&record.last_day).contains(day);
        let has_none = !stored.iter().any(|day| is_recorded(&day));
        // A tool may have filled the empty mount point with all days that were recorded.
        let expects_mount = record.mounted_on.iter().any(|host| has_none || *host == self.host);
        if expects_mount && !self.is_mounted() {
            return refuse(State::Unmounted);
        }
        let last = self.directory.join(&record.last_day);
        if summary(&last).is_ok_and(|day| day.events.hash_after != record.hash) {
            return Err(Trouble::at(State::OtherHistory, &last));
        }
        // A day that this host still has can be copied again.
        if has_none || stored.union(&own).filter(is_recorded).count() < record.days {
            return refuse(State::LacksDays);
        }
        Ok(())
    }

    /// Fails if the directory cannot take this archive's days, as when one of its own has events
    /// with the same numbers. A day that a restore has undone may have any name.
    pub(crate) fn check_history(&self) -> Result<(), Trouble> {
        if is_url(self.directory) {
            return Err(Trouble::at(State::Url, self.directory));
        }
        let events = |day: &Path| Some(Summary::read(day).ok()?.events);
        let own = day_names(self.archive)?.into_iter();
        let own: BTreeMap<_, _> = own
            .filter_map(|name| events(&self.archive.join(&name)).map(|day| (name, day)))
            .collect();
        let Some((oldest, begins)) = own.first_key_value() else { return Ok(()) };
        let mut foreign = None;
        for name in day_names(self.directory)?.iter().rev() {
            let path = self.directory.join(name);
            let Some(theirs) = events(&path) else { continue };
            if name < oldest && theirs.last_sequence < begins.first_sequence {
                break;
            }
            let overlaps = own.values().any(|ours| {
                ours.first_sequence <= theirs.last_sequence
                    && theirs.first_sequence <= ours.last_sequence
            });
            if own.get(name).map_or(overlaps, |ours| ours.hash_after != theirs.hash_after) {
                foreign = Some(Trouble::at(State::OtherHistory, &path));
            }
        }
        foreign.map_or(Ok(()), Err)
    }

    /// Extends `record` by the copies that follow it, up to the first that is missing or damaged.
    pub(crate) fn verify(&self, record: &mut Option<Verified>) -> Result<(), Trouble> {
        let own = day_names(self.archive)?;
        let days = self.verify_days(&own, record);
        let closings = record.as_mut().map_or(Ok(()), |record| {
            if !record.mounted_on.contains(&self.host) && self.is_mounted() {
                record.mounted_on.push(self.host);
            }
            self.verify_closings(&own, record)
        });
        let mut troubles = [days, closings].into_iter().filter_map(Result::err);
        troubles.find(|trouble| trouble.state != State::Behind).map_or(Ok(()), Err)
    }

    fn verify_days(
        &self,
        own: &BTreeSet<String>,
        record: &mut Option<Verified>,
    ) -> Result<(), Trouble> {
        let is_first = record.is_none();
        let mut next = record.clone().unwrap_or_default();
        let stored = day_names(self.directory)?;
        let after = next.last_day.clone();
        // Only a day of the archive shows that those before it are of this history.
        let last = own.intersection(&stored).last();
        for name in stored.union(own).filter(|name| **name > after && Some(*name) <= last) {
            let day = if own.contains(name) { self.check_day(name) } else { self.sizes(name) };
            if is_first && day.is_err() && !own.contains(name) {
                // This host has nothing with which to repair it, so it counts as a gap.
                next.days += usize::from(next.days > 0);
                continue;
            }
            let Summary { events, files, .. } = day?;
            if next.days == 0 || events.first_sequence != next.last_event + 1 {
                if !is_first {
                    let why = format!("the day after {}", next.last_day);
                    return Err(Trouble::because(State::LacksDays, self.directory, why));
                }
                next.first_event = events.first_sequence;
            }
            // The first releases archived no logs, from which a database could be filled again.
            if !files.iter().any(|file| file.name.ends_with(".frames.zst")) {
                next.first_event = events.last_sequence + 1;
            }
            if next.days == 0 {
                next.first_day.clone_from(name);
            }
            next.days += 1;
            next.last_day.clone_from(name);
            (next.last_event, next.hash) = (events.last_sequence, events.hash_after);
            if own.contains(name) {
                *record = Some(next.clone());
            }
        }
        Ok(())
    }

    /// A day gets its closing file on the next date, so that is copied later.
    fn verify_closings(
        &self,
        own: &BTreeSet<String>,
        record: &mut Verified,
    ) -> Result<(), Trouble> {
        for name in own.iter().filter(|name| **name <= record.last_day) {
            let end = summary(&self.archive.join(name))?.events.last_sequence;
            if end > record.closed_event && self.check_closing(name)? {
                record.closed_event = end;
            }
        }
        Ok(())
    }

    /// Reads the whole copy of a day of the archive.
    pub(crate) fn check(&self, name: &str) -> Result<(), Trouble> {
        self.check_closing(name)?;
        self.check_day(name).map(drop)
    }

    /// Returns whether the day has a closing file.
    fn check_closing(&self, name: &str) -> Result<bool, Trouble> {
        if !self.archive.join(name).join(CLOSING).exists() {
            return Ok(false);
        }
        let copy = self.directory.join(name);
        self.size(name, CLOSING)?;
        rialto_day_archive::verify_closing(&copy)
            .map_err(|why| Trouble { state: State::Damaged, place: why.to_string() })?;
        sync_copy(&copy).map(|()| true).map_err(|error| Trouble::of_file(&copy, &error))
    }

    /// Another host may have written the copy, in other files.
    fn check_day(&self, name: &str) -> Result<Summary, Trouble> {
        let copy = self.directory.join(name);
        let events = |it: Summary| (it.events.first_sequence, it.events.hash_after);
        if events(summary(&self.archive.join(name))?) != events(self.sizes(name)?) {
            return Err(Trouble::at(State::OtherHistory, &copy));
        }
        verify_copy(&copy).map_err(|why| Trouble::because(State::Damaged, &copy, why))
    }

    /// Checks that a copy has all files of its manifest, in their sizes.
    fn sizes(&self, name: &str) -> Result<Summary, Trouble> {
        let copy = self.directory.join(name);
        let day = summary(&copy)?;
        for file in &day.files {
            if self.size(name, &file.name)? != file.bytes {
                let why = "it has another size than its manifest says";
                return Err(Trouble::because(State::Damaged, &copy.join(&file.name), why));
            }
        }
        self.size(name, MANIFEST).map(|_| day)
    }

    fn size(&self, day: &str, file: &str) -> Result<u64, Trouble> {
        let [own, path] = [self.archive, self.directory].map(|it| it.join(day).join(file));
        let copy = open(&path)?;
        if own.metadata().is_ok_and(|own| (own.dev(), own.ino()) == (copy.dev(), copy.ino())) {
            let why = "it is a link to this host's own file";
            return Err(Trouble::because(State::Damaged, &path, why));
        }
        Ok(copy.len())
    }
}

#[cfg(test)]
pub(crate) mod tests;
