//! Finds damaged frames in the file of a segment, and replaces them in place by another host's.
//!
//! Unlike [`repair`](crate::repair()), this works while the log is in use. The caller sets the pace
//! and fetches the bytes.

use std::fs::{self, File};
use std::io::{self, BufReader, ErrorKind, Read};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rialto_protocol::types::{FrameHeader, Line, Position};
use rialto_runtime::agent::real_time;
use rialto_runtime::sys::disk::file;
use rialto_runtime::sys::disk::sectors::{self, Cached};
use rialto_runtime::sys::disk::uncached::Uncached;
use rialto_runtime::sys::log_memory::segment_path;
use serde::{Deserialize, Serialize};
use zerocopy::{FromZeros as _, IntoBytes as _};

use crate::log::Log;
use crate::{FrameCheck, LogKind, Reader, StoreError};

/// A patch reaches this far past the damage, so that it covers a whole bad block, and sound frames
/// show that it is of this log.
const PATCH_BYTES: usize = 256 << 10;
const DAY_S: u64 = 86_400;
/// The most repairs within a day. A disk that needs more is failing.
const REPAIRS_MAX: usize = 100;
/// The most repairs of one place within a day.
const REPAIRS_OF_PLACE_MAX: usize = 3;

/// The check of one segment.
#[derive(Clone, Debug)]
pub struct SegmentScrub {
    path: PathBuf,
    kind: LogKind,
    start: u64,
    bytes: u64,
    check: FrameCheck,
    /// The log, if it is in use. The segment may then be hot.
    log: Option<Arc<Log>>,
}

/// Sound frames that replace damaged ones.
#[derive(Debug)]
pub struct Patch {
    /// The bytes from [`SegmentScrub::reached`] on.
    pub bytes: Vec<u8>,
    /// Whether the damage of a stopped log goes on after them, or reaches the log's end.
    pub leaves_gap: bool,
}

impl SegmentScrub {
    /// Begins with the segment that contains `position`.
    #[must_use]
    pub fn new(directory: &Path, kind: LogKind, bytes: u64, position: Position) -> Self {
        let path = segment_path(directory, position.0 / bytes);
        let start = position.0 / bytes * bytes;
        let check = FrameCheck::at(kind, bytes, Position(start));
        Self { path, kind, start, bytes, check, log: None }
    }

    /// As [`SegmentScrub::new`], for a log in use. `reader` is one of the log's writer.
    #[must_use]
    pub fn of(reader: &Reader, position: Position) -> Self {
        let new = Self::new(&reader.directory(), reader.kind(), reader.segment_bytes(), position);
        Self { log: Some(Arc::clone(&reader.log)), ..new }
    }

    /// The file from which readers get the segment.
    fn open(&self) -> io::Result<File> {
        match &self.log {
            Some(log) => Ok(log.memory.open_file(self.start / self.bytes)?.file),
            None => File::open(&self.path),
        }
    }

    /// The position up to which the segment's file on the disk is complete.
    fn in_file(&self) -> Position {
        self.log.as_ref().and_then(|log| log.memory.durable()).unwrap_or(self.end())
    }

    /// The segment's file.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The end of the sound frames so far.
    #[must_use]
    pub const fn reached(&self) -> Position {
        self.check.end()
    }

    /// The position after the segment.
    #[must_use]
    pub const fn end(&self) -> Position {
        Position(self.start + self.bytes)
    }

    /// Whether all frames of the segment that start before `end` are checked.
    #[must_use]
    pub fn has_reached(&self, end: Position) -> bool {
        self.check.next_start() >= end.min(self.end())
    }

    /// The bytes from [`SegmentScrub::reached`] on, as readers get them.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn cached(&self) -> io::Result<BufReader<Cached<File>>> {
        let file = self.open()?;
        let offset = self.reached().0 - self.start;
        Ok(BufReader::with_capacity(64 << 10, Cached { file, offset }))
    }

    /// The blank bytes after the segment's last frame, once that frame is checked.
    #[must_use]
    pub fn unused_end(&self) -> Option<Vec<u8>> {
        let bytes = usize::try_from(self.end().0 - self.reached().0).ok()?;
        self.has_reached(self.end()).then(|| vec![0; bytes])
    }

    /// Checks the frames that start before `end`: on the disk, as far as it has them, or as readers
    /// get them.
    ///
    /// # Errors
    /// The first damage. A segment that is retired meanwhile looks damaged too.
    pub fn scan(&mut self, end: Position, is_on_disk: bool) -> Result<(), StoreError> {
        let end = end.min(if is_on_disk { self.in_file() } else { end }).min(self.end());
        let scanned = match is_on_disk {
            _ if self.has_reached(end) => Ok(()),
            true => Uncached::open(&self.path, self.reached().0 - self.start)
                .and_then(|bytes| self.check.until(end, bytes)),
            false => self.cached().and_then(|bytes| self.check.until(end, bytes)),
        };
        scanned.map_err(|error| self.check.blame(self.path.clone(), error))?;
        // Images and backups copy the unused end too, so it must be readable.
        let Some(mut unused) = self.unused_end() else { return Ok(()) };
        match self.cached().and_then(|mut bytes| bytes.read_exact(&mut unused)) {
            Err(error) if sectors::is_unreadable(&error) => {
                Err(StoreError::io("read", &self.path)(error))
            }
            _ => Ok(()),
        }
    }

    /// Reads the next sound frames from a `copy` that begins at [`SegmentScrub::reached`]. Past
    /// `committed`, frames are taken only for a stopped log, and only up to one whose header equals
    /// the local one.
    ///
    /// # Errors
    /// The copy lacks the first frame, has it damaged too, or is of another log.
    pub fn patch(
        &self,
        mut copy: impl Read,
        committed: Position,
        is_stopped: bool,
    ) -> io::Result<Patch> {
        let end = if is_stopped { self.end() } else { committed.min(self.end()) };
        let mut check = self.check.clone();
        let own = self.open().ok();
        let own_header = |start: Position| {
            let mut header = FrameHeader::new_zeroed();
            sectors::read_exact_at(own.as_ref()?, header.as_mut_bytes(), start.0 - self.start)
                .ok()?;
            (header.check().is_ok() && header.start == start).then_some(header)
        };
        let is_own = |at: Position, bytes: &[u8]| {
            let mut found = vec![0; bytes.len()];
            let read = |own| sectors::read_exact_at(own, &mut found, at.0 - self.start).is_ok();
            own.as_ref().is_some_and(read) && found == bytes
        };
        let mut patch = Vec::new();
        let mut proven = 0;
        // The patch's length up to the last frame that is also sound in the local segment.
        let mut joined = None;
        while check.next_start() < end && patch.len() < PATCH_BYTES {
            let (header, lines) = match check.step(&mut copy) {
                Err(_) if proven > 0 => break,
                step => step?,
            };
            let at = self.reached().plus(patch.len() as u64);
            patch.extend_from_slice(Line::bytes(lines));
            match (own_header(header.start).map(|own| own == header), header.start < committed) {
                (Some(false), true) => return Err(io::Error::other("it has other frames there")),
                (Some(false), false) => break,
                (None, false) => {}
                _ => proven = patch.len(),
            }
            if is_stopped && is_own(at, Line::bytes(lines)) {
                joined = Some(proven);
            }
        }
        if proven == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        // Damage after a sound frame gets a patch of its own, or is an unfinished write.
        patch.truncate(joined.unwrap_or(proven));
        let end = self.reached().plus(patch.len() as u64);
        let leaves_gap = is_stopped && joined.is_none() && !self.has_frame_after(end);
        Ok(Patch { bytes: patch, leaves_gap })
    }

    /// Whether the log has a sound frame right after the one that ends at `end`.
    fn has_frame_after(&self, end: Position) -> bool {
        let mut next = Self { check: FrameCheck::at(self.kind, self.bytes, end), ..self.clone() };
        if next.has_reached(self.end()) {
            next = Self::new(&self.path.with_file_name(""), self.kind, self.bytes, self.end());
        }
        next.cached().is_ok_and(|mut bytes| next.check.step(&mut bytes).is_ok())
    }

    /// Writes a [patch](SegmentScrub::patch) durably. The next scan reads it back.
    ///
    /// # Errors
    /// [`StoreError::NoSpace`] for a file that was missing or short, or an error of the disk.
    pub fn write(&self, patch: &[u8]) -> Result<(), StoreError> {
        let offset = self.reached().0 - self.start;
        // The file of a hot segment has only one writer, which takes the bytes from memory.
        if let Some(log) = &self.log
            && let Some(behind) = log.behind.get()
            && let Ok(hot) = log.memory.open_file(self.start / self.bytes)
            && hot.is_hot
        {
            sectors::reopen_to_write(&hot.file)
                .and_then(|hot| hot.write_all_at(patch, offset))
                .map_err(StoreError::io("write the hot copy of", &self.path))?;
            behind.write_again(self.reached(), self.reached().plus(patch.len() as u64))?;
            if log.memory.is_hot(self.start / self.bytes) {
                return Ok(());
            }
        }
        let opened = File::options().write(true).create(true).truncate(false).open(&self.path);
        let file = opened.map_err(StoreError::io("open", &self.path))?;
        // With the lock, a segment that still has its name cannot be reused for another.
        let held = file.lock_shared().and_then(|()| self.path.metadata());
        if held.map_err(StoreError::io("hold", &self.path))?.len() < self.bytes {
            file::allocate(&file, self.bytes)
                .map_err(StoreError::allocating(&self.path, self.bytes))?;
        }
        sectors::write_unreadable(&file, patch, offset)
            .and_then(|()| file.write_all_at(patch, offset))
            .and_then(|()| file.sync_data())
            .and_then(|()| file::sync_name(&self.path))
            .map_err(StoreError::io("write", &self.path))
    }
}

/// The progress and recent repairs of a scrub. Without the file, both start from zero.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ScrubRecord {
    #[serde(skip)]
    path: PathBuf,
    /// The UNIX second at which the last pass ended, or else the scrub was first started.
    pub passed_s: u64,
    /// The last day that an unfinished pass of an archive has read.
    pub last_day: Option<String>,
    /// The archived days in which the pass has found damage.
    pub damaged_days: Vec<String>,
    /// The UNIX second and the place of each recent repair.
    repairs: Vec<(u64, String)>,
}

impl ScrubRecord {
    /// Reads the file, if there is a valid one.
    #[must_use]
    pub fn load(path: PathBuf) -> Self {
        let stored = fs::read(&path).ok().and_then(|text| serde_json::from_slice(&text).ok());
        let first = || Self { passed_s: real_time().second(), ..Self::default() };
        Self { path, ..stored.unwrap_or_else(first) }
    }

    /// Writes the file. A failure is ignored.
    pub fn store(&self) {
        let text = serde_json::to_vec(self);
        let new = self.path.with_added_extension("new");
        drop(fs::write(&new, text.unwrap_or_default()).and_then(|()| fs::rename(new, &self.path)));
    }

    /// The number of repairs in the last 24 hours.
    pub fn repairs(&mut self) -> usize {
        let now = real_time().second();
        self.repairs.retain(|(at, _)| now.abs_diff(*at) < DAY_S);
        self.repairs.len()
    }

    /// Whether another repair at this place stays within the daily limits.
    pub fn may_repair(&mut self, place: &str) -> bool {
        self.repairs() < REPAIRS_MAX
            && self.repairs.iter().filter(|it| it.1 == place).count() < REPAIRS_OF_PLACE_MAX
    }

    /// Counts a repair.
    pub fn note_repair(&mut self, place: &str) {
        self.repairs.push((real_time().second(), place.to_owned()));
        self.store();
    }
}
