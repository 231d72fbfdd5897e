//! Reads the audit of days that this host's log no longer has, or never had, from the archive's
//! copy of the event log.

use std::fs::File;
use std::io::BufReader;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use rialto_control_plane::Projection as _;
use rialto_control_plane::registry::{Grant, Registry, Table};
use rialto_event_store::manifest::{Sealed, Summary, newest_first};
use rialto_event_store::{FrameStream, LogWalk, WalkStart};
use rialto_text::hex;

use super::notes::{Collector, Found};
use crate::error::DeskError;

/// A day in the archive.
#[derive(Debug)]
pub(crate) struct Day {
    pub(super) directory: PathBuf,
    manifest: Summary,
}

/// The days with a readable manifest, oldest first. The others stay missing from the audit.
pub(crate) fn days(archive: &Path) -> Vec<Day> {
    let day = |(path, file): (PathBuf, Vec<u8>)| {
        let manifest = Sealed::<Summary>::parse(&file).ok()?.checked(&file).ok()?;
        Some(Day { directory: path.parent()?.to_owned(), manifest })
    };
    let readable = newest_first(archive).into_iter().flatten().flatten();
    let mut days: Vec<_> = readable.filter_map(day).collect();
    days.sort_by_key(|day| day.manifest.events.first_sequence);
    days
}

/// The copies of the days before the archive. There are none unless the copies have a day of the
/// archive too, which shows that they are of this history.
pub(crate) fn removed_days(archive: &Path, copies: &Path) -> Vec<Day> {
    let Some(oldest) = days(archive).into_iter().next() else { return Vec::new() };
    let is_same = |day: &Day| day.manifest.events.hash_after == oldest.manifest.events.hash_after;
    let mut copies = days(copies);
    copies.truncate(copies.iter().position(is_same).unwrap_or(0));
    copies
}

impl Day {
    pub(super) const fn events(&self) -> RangeInclusive<u64> {
        self.manifest.events.first_sequence..=self.manifest.events.last_sequence
    }

    /// The day's batches. Each frame is checked, and the last must be the manifest's.
    pub(super) fn read(&self, grant: &Grant) -> Result<Vec<Found>, DeskError> {
        let mut registry = Registry::of_tables(grant.clone(), &[Table::AUDIT, Table::PROPOSALS]);
        let mut collector = Collector::default();
        let mut hash = None;
        let names = self.manifest.files.iter().map(|file| &file.name);
        for name in
            names.filter(|name| name.starts_with("events-") && name.ends_with(".frames.zst"))
        {
            let path = self.directory.join(name);
            let damaged = |why: String| DeskError::Content { path: path.clone(), why };
            let bytes = File::open(&path).and_then(zstd::Decoder::new);
            let bytes = bytes.map_err(|source| DeskError::File { path: path.clone(), source })?;
            let frames = FrameStream::new(&path, BufReader::with_capacity(1 << 17, bytes));
            let mut walk = LogWalk::over(&path, frames, WalkStart::BEGINNING);
            while let Some(frame) = walk.next_frame().map_err(|error| damaged(error.to_string()))? {
                for record in frame.records() {
                    let record = record.map_err(|error| damaged(error.to_string()))?;
                    if let Some(change) = registry.learn(record.lines) {
                        collector.change(change, record.sequence, &registry);
                    }
                }
            }
            if hash.replace(walk.last().hash).is_some_and(|before| before != walk.first().hash) {
                return Err(damaged("it does not continue the file before it".to_owned()));
            }
        }
        let hash = hash.map(|hash| hex::encode(&hash.to_be_bytes()));
        if hash.as_ref() != Some(&self.manifest.events.hash_after) {
            let why = "it has no complete copy of the event log".to_owned();
            return Err(DeskError::Content { path: self.directory.clone(), why });
        }
        Ok(collector.found)
    }
}
