//! A part of a stopped command log, put together in memory from its segments and its journal, and
//! then written into the segments.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use rialto_protocol::types::{FrameChain, Position, SEGMENT_HEADER_BYTES};
use rialto_runtime::sys::disk::file::DirectoryLock;
use rialto_runtime::sys::disk::{file, sectors};
use rialto_runtime::sys::log_memory::segment_path;

use super::format::{Extent, SECTOR_DATA_BYTES, Sector};
use super::ring::{Ring, read_around_damage, to_usize};
use crate::log::segment::SegmentHeader;
use crate::{FrameCheck, LogKind, StoreError};

/// The bytes of a command log between two ends of frames.
pub(super) struct Patch {
    pub(super) directory: PathBuf,
    pub(super) segment_bytes: u64,
    /// The position in the log at which `bytes` begin.
    pub(super) from: Position,
    bytes: Vec<u8>,
    /// Whether the journal has added nothing to the bytes of the segments.
    pub(super) is_in_segments: bool,
}

/// The part of a [`Patch`] that lies in one segment.
struct SegmentPart {
    number: u64,
    /// Where the part begins in the segment.
    offset: u64,
    /// The range of the part in `Patch::bytes`.
    within: Range<usize>,
}

impl Patch {
    /// Reads `extent` from the segments, and lays all sound writes of `ring` over it. A missing
    /// segment and an unreadable block count as blank.
    pub(super) fn assemble(
        directory: &Path,
        segment_bytes: u64,
        ring: &Ring,
        extent: Extent,
    ) -> Result<Self, StoreError> {
        let mut patch = Self {
            directory: directory.to_owned(),
            segment_bytes,
            from: extent.from,
            bytes: vec![0; extent.bytes()],
            is_in_segments: true,
        };
        for SegmentPart { number, offset, within } in patch.segment_parts() {
            let segment = segment_path(directory, number);
            match File::open(&segment) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                file => file
                    .and_then(|file| read_around_damage(&file, &mut patch.bytes[within], offset))
                    .map_err(StoreError::io("read", &segment))?,
            }
        }
        for (_, sector) in ring.own_sectors() {
            patch.overlay(sector);
        }
        Ok(patch)
    }

    pub(super) const fn end(&self) -> Position {
        self.from.plus(self.bytes.len() as u64)
    }

    /// Checks the frames as the successors of `before`, and returns the chain after the last sound
    /// one.
    pub(super) fn sound_chain(&self, before: FrameChain) -> FrameChain {
        assert_eq!(before.end, self.from, "the patch begins where the chain ends");
        let mut check = FrameCheck::after(LogKind::Commands, before);
        let _told_by_the_chain = check.until(self.end(), self.bytes.as_slice());
        check.chain()
    }

    /// Drops the bytes from `end` on.
    pub(super) fn truncate(&mut self, end: Position) {
        self.bytes.truncate(Extent { from: self.from, to: end }.bytes());
    }

    /// Writes the bytes into the segments, and makes them durable. It may be repeated.
    pub(super) fn write(&self) -> Result<(), StoreError> {
        let _lock = DirectoryLock::exclusive(&self.directory)
            .map_err(StoreError::io("lock", &self.directory))?
            .ok_or_else(|| StoreError::Locked { path: self.directory.clone() })?;
        // Bytes that the segments seem to have are written too: after a failed sync they may be
        // only in the page cache.
        self.segment_parts().into_iter().try_for_each(|part| self.write_part(part))
    }

    fn write_part(&self, part: SegmentPart) -> Result<(), StoreError> {
        let SegmentPart { number, offset, within } = part;
        let path = segment_path(&self.directory, number);
        let file = File::options().read(true).write(true).create(true).truncate(false).open(&path);
        let file = file.map_err(StoreError::io("open", &path))?;
        let is_new = file.metadata().map_err(StoreError::io("examine", &path))?.len() == 0;
        file::allocate(&file, self.segment_bytes)
            .map_err(StoreError::allocating(&path, self.segment_bytes))?;

        let bytes = &self.bytes[within];
        let write = || -> io::Result<()> {
            sectors::write_unreadable(&file, bytes, offset)?;
            file.write_all_at(bytes, offset)?;
            // The first write of a log begins after the header of its first segment.
            if is_new || offset == SEGMENT_HEADER_BYTES {
                let header = SegmentHeader::new(LogKind::Commands, self.segment_bytes, number);
                file.write_all_at(&header.line().0, 0)?;
            }
            file.sync_data()?;
            if is_new { file::sync_name(&path) } else { Ok(()) }
        };
        write().map_err(StoreError::unsynced(&path))
    }

    /// Copies a sector's data over `bytes`, unless its write ends after them.
    fn overlay(&mut self, sector: &Sector) {
        let write = sector.write;
        if write.to > self.end() {
            return;
        }
        let start = write.from.0 + u64::from(sector.index) * SECTOR_DATA_BYTES as u64;
        let first = start.max(self.from.0);
        let end = write.to.0.min(start + SECTOR_DATA_BYTES as u64);
        if first >= end {
            return;
        }
        let data = &sector.data[to_usize(first - start)..to_usize(end - start)];
        let place = &mut self.bytes[to_usize(first - self.from.0)..][..data.len()];
        self.is_in_segments &= place == data;
        place.copy_from_slice(data);
    }

    fn segment_parts(&self) -> Vec<SegmentPart> {
        let mut parts = Vec::new();
        let mut at = self.from.0;
        while at < self.end().0 {
            let number = at / self.segment_bytes;
            let end = self.end().0.min((number + 1) * self.segment_bytes);
            parts.push(SegmentPart {
                number,
                offset: at % self.segment_bytes,
                within: to_usize(at - self.from.0)..to_usize(end - self.from.0),
            });
            at = end;
        }
        parts
    }
}
