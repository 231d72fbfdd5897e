//! The candles of earlier days: one file for each session of the market, which only a bust
//! or correction in a later session of its date changes.
//!
//! The event log has the same data, so a file is used only if it agrees with the log. A file that
//! is damaged, missing or made from another log is rebuilt if the log still has its day.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::ops::Range;
use std::path::{Path, PathBuf};

use rialto_event_store::Reader;
use rialto_protocol::types::{
    InstrumentId, Nanos, Position, SessionId, Symbol, chain_hash, stored,
};
use rialto_runtime::sys::disk::file::{DirectoryLock, create_directory, is_full, sync_directory};
use serde::{Deserialize, Deserializer, Serialize};
use tracing::warn;
use zerocopy::{FromBytes, FromZeros as _, Immutable, IntoBytes, KnownLayout};

use super::candle::Candle;
use super::closes::Close;
use super::pages::{CandleError, PAGE_BYTES, Pages};
use super::series::read_back;
use crate::views::follower::ViewError;

/// The days before the current one.
#[derive(Debug)]
pub(super) struct History {
    /// Directory of the files; `None` = in memory.
    directory: Option<DirectoryLock>,
    /// In time order.
    pub(super) days: Vec<PastDay>,
    days_max: usize,
}

/// A day that has ended.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct PastDay {
    pub(super) mark: DayMark,
    pub(super) pages: Pages,
}

/// Identifies a day, and the part of a log that it was made from.
#[derive(
    Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable, Serialize, Deserialize,
)]
#[repr(C)]
pub(super) struct DayMark {
    /// Local midnight.
    pub(super) midnight: Nanos,
    /// Log time of its first event.
    pub(super) began_at: Nanos,
    /// Log time of its last event.
    pub(super) ended_at: Nanos,
    /// Position of the frame with the day's first event in the log.
    pub(super) began: Position,
    /// Position of the frame with the day's last event.
    pub(super) ended: Position,
    /// The chain hash after that frame, which identifies the log.
    pub(super) hash: u64,
    /// YYYYMMDD.
    pub(super) date: u32,
    /// Number of instruments.
    pub(super) instruments: u32,
    /// Number of the first directory page.
    pub(super) directory: u32,
    /// Number of pages.
    pub(super) pages: u32,
    /// The session.
    pub(super) session: SessionId,
    pub(super) reserved: [u8; 6],
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
struct HeaderPage {
    crc: u32,
    version: u32,
    magic: [u8; 8],
    mark: DayMark,
    reserved: [u8; PAGE_BYTES - 96],
}

/// A day's data of one instrument.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C, align(16))]
pub(super) struct Entry {
    /// All trades of the day.
    pub(super) day: Candle,
    pub(super) symbol: Symbol,
    /// The last page of the one-second candles.
    pub(super) seconds: u32,
    /// The last page of the one-minute candles.
    pub(super) minutes: u32,
}

const ENTRIES_MAX: usize = 42;

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C, align(16))]
struct DirectoryPage {
    crc: u32,
    reserved: [u8; 60],
    entries: [Entry; ENTRIES_MAX],
}

const _: () = assert!(size_of::<HeaderPage>() == PAGE_BYTES);
const _: () = assert!(size_of::<DirectoryPage>() == PAGE_BYTES);

const MAGIC: [u8; 8] = *b"RLCANDLE";
/// Version of the file format, and of the way in which candles are computed.
const VERSION: u32 = 1;
const EXTENSION: &str = "candles";
const UNFINISHED: &str = "unfinished";
const SET_ASIDE: &str = "damaged";

impl DayMark {
    /// Whether the positions are those of a day in a log, and the directory is within the file.
    fn is_possible(&self) -> bool {
        let entries = (self.instruments as usize).div_ceil(ENTRIES_MAX);
        self.began <= self.ended
            && self.ended.is_possible()
            && self.directory as usize + entries <= self.pages as usize
    }
}

/// Reads the days of a checkpoint, whose marks get the same checks as those in the files.
pub(super) fn saved_days<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<PastDay>, D::Error> {
    let is_possible = |day: &PastDay| day.mark.is_possible() && day.mark.pages == day.pages.count();
    stored::checked(input, |days: &Vec<PastDay>| days.iter().all(is_possible))
}

impl History {
    /// Opens the history in `directory`, which is created if necessary, or in memory. It keeps at
    /// most `days_max` sessions.
    ///
    /// # Errors
    /// [`CandleError::InUse`], or if the operating system refuses.
    pub(super) fn open(directory: Option<&Path>, days_max: usize) -> Result<Self, CandleError> {
        let Some(path) = directory else {
            return Ok(Self { directory: None, days: Vec::new(), days_max });
        };
        create_directory(path).map_err(CandleError::io("create", path))?;
        let lock = DirectoryLock::exclusive(path).map_err(CandleError::io("lock", path))?;
        let lock = lock.ok_or_else(|| CandleError::InUse { path: path.to_owned() })?;
        Ok(Self { directory: Some(lock), days: Vec::new(), days_max })
    }

    /// Loads the files that belong to the log of `events`. Returns where in the log the first day
    /// begins that must be read again: the first one without a valid file, or else the last day.
    ///
    /// # Errors
    /// If the log or a file cannot be read.
    pub(super) fn load(&mut self, events: &mut Reader) -> Result<Position, ViewError> {
        self.days.clear();
        let last = events.last_day(Nanos::MAX)?;
        let mut at = events.beginning().end;
        let end = last.unwrap_or(events.committed());
        // Files of days that the log no longer has are judged by the later files.
        let mut unverified = Vec::new();
        let mut has_diverged = false;
        let mut is_verified = false;
        for path in self.files()? {
            let Some(day) = sound(&path)? else { continue };
            let DayMark { began, ended, .. } = day.mark;
            if ended < events.beginning().end {
                self.days.push(day);
                unverified.push(path);
                continue;
            }
            if !is_of(&day.mark, events) {
                set_aside(&path, "it belongs to another event log")?;
                // A log that ends before the day may only be catching up.
                has_diverged |= ended < events.committed();
                continue;
            }
            is_verified = true;
            if began >= end || events.first_day(at..began)?.is_some() {
                break;
            }
            self.days.push(day);
            at = ended;
        }
        if has_diverged && !is_verified {
            self.days.clear();
            for path in unverified {
                set_aside(&path, "a later file belongs to another event log, so this one may too")?;
            }
        }
        Ok(events.first_day(at..end)?.unwrap_or(end))
    }

    /// Creates the pages of a new day.
    ///
    /// # Errors
    /// If the operating system refuses.
    pub(super) fn begin(&self, session: SessionId) -> Result<Pages, CandleError> {
        match &self.directory {
            None => Ok(Pages::in_memory()),
            Some(lock) => match Pages::in_file(&file_of(lock.path(), session, UNFINISHED)) {
                Err(CandleError::Io { source, .. }) if is_full(&source) => {
                    warn!("{}: {source}; the day's candles stay in memory", lock.path().display());
                    Ok(Pages::in_memory())
                }
                begun => begun,
            },
        }
    }

    /// Stores a day that has ended. `entries` and `closes` are those of its instruments, ordered by
    /// number.
    ///
    /// # Errors
    /// If the operating system refuses.
    pub(super) fn keep(
        &mut self,
        mut mark: DayMark,
        mut pages: Pages,
        entries: &[Entry],
        closes: &[Close],
    ) -> Result<(), CandleError> {
        mark.instruments = u32::try_from(entries.len()).expect("their ids are u16");
        mark.directory = pages.count();
        for entries in entries.chunks(ENTRIES_MAX) {
            let mut page = DirectoryPage::new_zeroed();
            page.entries[..entries.len()].copy_from_slice(entries);
            pages.push(&mut page)?;
        }
        Close::write_all(closes, &mut pages)?;
        mark.pages = pages.count();
        let mut header =
            HeaderPage { version: VERSION, magic: MAGIC, mark, ..HeaderPage::new_zeroed() };
        pages.write(0, &mut header)?;
        if !pages.settle()? {
            // After a restart the candles are rebuilt from the event log.
            warn!(
                "no room on the disk for the candles of session {}: they stay in memory",
                mark.session
            );
        } else if let (Pages::File { file, path, .. }, Some(lock)) = (&mut pages, &self.directory) {
            let kept = file_of(lock.path(), mark.session, EXTENSION);
            let stored = file.sync_all().and_then(|()| fs::rename(&*path, &kept));
            let stored = stored.and_then(|()| sync_directory(lock.path()));
            stored.map_err(CandleError::io("write", &kept))?;
            *path = kept;
        }
        self.days.push(PastDay { mark, pages });
        while self.days.len() > self.days_max {
            let oldest = self.days.remove(0);
            if let Pages::File { path, .. } = oldest.pages {
                fs::remove_file(&path).map_err(CandleError::io("remove", &path))?;
            }
        }
        Ok(())
    }

    /// Forgets the days that are about to be read again, from this position on.
    pub(super) fn forget_from(&mut self, position: Position) {
        self.days.retain(|day| day.mark.began < position);
    }

    /// All trades of an instrument in the ended sessions of a date.
    ///
    /// # Errors
    /// As [`Pages::read`].
    pub(super) fn of_date(
        &self,
        id: InstrumentId,
        date: u32,
        now: Close,
    ) -> Result<Candle, CandleError> {
        let mut all = Candle::default();
        for day in self.days.iter().filter(|day| day.mark.date == date) {
            // Prices and volumes before a split are those of other shares.
            if day.close(id)?.is_some_and(|then| then.last_split != now.last_split) {
                continue;
            }
            match day.entry(id)? {
                Some(entry) if all.is_empty() => all = entry.day,
                Some(entry) => all.join(&entry.day),
                None => {}
            }
        }
        Ok(all)
    }

    /// The days, in time order.
    pub(super) fn days(&self) -> &[PastDay] {
        &self.days
    }

    /// The files of days that have ended, in time order. Removes unfinished files, which are
    /// rebuilt.
    fn files(&self) -> Result<Vec<PathBuf>, CandleError> {
        let Some(lock) = &self.directory else { return Ok(Vec::new()) };
        let directory = lock.path();
        let mut files = Vec::new();
        for entry in fs::read_dir(directory).map_err(CandleError::io("read", directory))? {
            let path = entry.map_err(CandleError::io("read", directory))?.path();
            match path.extension().and_then(OsStr::to_str) {
                Some(EXTENSION) => files.push(path),
                Some(UNFINISHED) => {
                    fs::remove_file(&path).map_err(CandleError::io("remove", &path))?;
                }
                _ => {}
            }
        }
        // The file names begin with the date.
        files.sort();
        Ok(files)
    }
}

impl PastDay {
    /// The day's data of an instrument, if it had trades. An instrument has the same number every
    /// day, also if it was renamed.
    ///
    /// # Errors
    /// As [`Pages::read`].
    pub(super) fn entry(&self, id: InstrumentId) -> Result<Option<Entry>, CandleError> {
        let Some(place) = self.place(id) else { return Ok(None) };
        let number = self.mark.directory + u32::try_from(place / ENTRIES_MAX).expect("a u16");
        let page: DirectoryPage = self.pages.read(number)?;
        Ok(Some(page.entries[place % ENTRIES_MAX]).filter(|entry| !entry.day.is_empty()))
    }

    /// Replaces the day's candle of an instrument, and makes all changes of the file durable.
    ///
    /// # Errors
    /// As [`Pages::read`] and [`Pages::write`].
    pub(super) fn set_day(&mut self, id: InstrumentId, day: Candle) -> Result<(), CandleError> {
        let Some(place) = self.place(id) else { return Ok(()) };
        let number = self.mark.directory + u32::try_from(place / ENTRIES_MAX).expect("a u16");
        let mut page: DirectoryPage = self.pages.read(number)?;
        page.entries[place % ENTRIES_MAX].day = day;
        self.pages.write(number, &mut page)?;
        let Pages::File { file, path, .. } = &self.pages else { return Ok(()) };
        file.sync_data().map_err(CandleError::io("write", path))
    }

    /// An instrument's close, if the day had the instrument and its file has closes.
    ///
    /// # Errors
    /// As [`Pages::read`].
    pub(super) fn close(&self, id: InstrumentId) -> Result<Option<Close>, CandleError> {
        let Some(place) = self.place(id) else { return Ok(None) };
        let per_page = u32::try_from(ENTRIES_MAX).expect("a small number");
        let first = self.mark.directory + self.mark.instruments.div_ceil(per_page);
        Close::read(&self.pages, first, place)
    }

    fn place(&self, id: InstrumentId) -> Option<usize> {
        usize::from(id.0).checked_sub(1).filter(|place| *place < self.mark.instruments as usize)
    }

    /// The candles that start within `times`, newest first, from the chain of pages that ends with
    /// `last`.
    ///
    /// # Errors
    /// As [`Pages::read`].
    pub(super) fn newest_first(
        &self,
        last: u32,
        times: &Range<Nanos>,
    ) -> Result<Vec<Candle>, CandleError> {
        let mut found = Vec::new();
        read_back(last, times, &self.pages, &mut found)?;
        Ok(found)
    }
}

fn file_of(directory: &Path, session: SessionId, extension: &str) -> PathBuf {
    directory.join(session.text()).with_extension(extension)
}

/// Opens a file and checks all its pages. A damaged file is renamed, and gives `None`.
fn sound(path: &Path) -> Result<Option<PastDay>, CandleError> {
    let file = File::options().read(true).write(true).open(path);
    let file = file.map_err(CandleError::io("open", path))?;
    let bytes = file.metadata().map_err(CandleError::io("read", path))?.len();
    let count = u32::try_from(bytes / PAGE_BYTES as u64).unwrap_or(0);
    let pages = Pages::of(file, path, count);
    let checked = (0..count).try_for_each(|page| pages.read::<[u8; PAGE_BYTES]>(page).map(drop));
    let header = checked.and_then(|()| pages.read::<HeaderPage>(0));
    let what = match header {
        Ok(header) if header.magic != MAGIC || header.version != VERSION => {
            "its format has another version"
        }
        Ok(header) if u64::from(header.mark.pages) * PAGE_BYTES as u64 != bytes => {
            "its length is wrong"
        }
        Ok(header) if !header.mark.is_possible() => "a number in its header is out of range",
        Ok(HeaderPage { mark, .. }) => {
            return Ok(Some(PastDay { mark, pages }));
        }
        Err(CandleError::Damaged { .. }) => "a page is damaged",
        Err(_) if count == 0 => "it is too short",
        Err(error) => return Err(error),
    };
    set_aside(path, what)?;
    Ok(None)
}

fn set_aside(path: &Path, what: &str) -> Result<(), CandleError> {
    let path_then = path.with_extension(SET_ASIDE);
    warn!(
        "{}: {what}; renamed to {}, and rebuilt if the event log still has the day",
        path.display(),
        path_then.display()
    );
    fs::rename(path, &path_then).map_err(CandleError::io("rename", path))
}

/// Whether the file was made from this log, judged by the hash at the day's end.
fn is_of(mark: &DayMark, events: &mut Reader) -> bool {
    let frame = events.frame_containing(mark.ended);
    frame.is_ok_and(|frame| {
        frame.header.start == mark.ended && chain_hash(frame.header, frame.payload) == mark.hash
    })
}

#[cfg(test)]
mod tests {
    use rialto_event_store::checkpoint::Checkpoint;

    use super::*;

    #[derive(Deserialize)]
    struct Days(#[serde(deserialize_with = "saved_days")] Vec<PastDay>);

    #[test]
    fn a_checkpoint_with_a_directory_beyond_its_file_is_not_used() {
        let folder = tempfile::tempdir().unwrap();
        let checkpoint = Checkpoint::new(folder.path().join("checkpoint"), String::new());
        let days_read = |directory, pages| {
            let mark = DayMark { directory, pages, ..DayMark::new_zeroed() };
            let pages = Pages::in_file(&folder.path().join("day.candles")).unwrap();
            checkpoint.write(&vec![PastDay { mark, pages }]);
            checkpoint.read::<Days>().map(|days| days.0.len())
        };
        assert_eq!(days_read(1, 1), Some(1));
        assert_eq!(days_read(u32::MAX, 1), None);
        assert_eq!(days_read(u32::MAX, u32::MAX), None);
    }
}
