//! Reads a journal after the page cache was lost: finds how far the log was confirmed, tells a torn
//! write from damage, and copies the frames into the segments.
//!
//! Only one write is under way at a time. So all writes before the last were complete. The last is
//! torn if one of its sectors still has the contents of an earlier write.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use rialto_protocol::types::{LINE_BYTES, Position};
use rialto_runtime::sys::file::DirectoryLock;
use rialto_runtime::sys::log_memory::segment_path;
use rialto_runtime::sys::sectors;
use zerocopy::{FromZeros as _, IntoBytes as _};

use super::format::{
    BLOCK_BYTES, BLOCK_SECTORS, Block, Extent, HEADER_BLOCKS, Header, JOURNAL_FILE, JournalId,
    POSITION_MAX, SECTOR_DATA_BYTES, Sector,
};
use crate::log::{beginning, format_of};
use crate::{FrameCheck, LogKind, StoreError};

/// Why a journal cannot prove that the log has all confirmed commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JournalFault {
    /// The file does not exist.
    #[error("is missing")]
    Missing,
    /// The control file names another journal.
    #[error("belongs to another node, or to an earlier start of this one")]
    Foreign,
    /// The file is shorter than its header says.
    #[error("is cut short")]
    CutShort,
    /// Both copies of the header are damaged.
    #[error("has no valid header")]
    NoHeader,
    /// Frames are damaged in the journal, and the segments lack them.
    #[error("is damaged after position {0}")]
    Damaged(Position),
}

/// The end of a stopped command log, put together from its segments and its journal.
#[derive(Debug)]
pub struct JournaledEnd {
    directory: PathBuf,
    segment_bytes: u64,
    /// The position in the log at which `bytes` begin. It is the end of a frame.
    from: Position,
    /// The log up to the end of the last write that may have been confirmed.
    bytes: Vec<u8>,
    is_in_segments: bool,
    fault: Option<JournalFault>,
}

impl JournaledEnd {
    /// Reads the journal that the control file names by `id`. The segments are durable up to
    /// `durable`. Changes nothing.
    ///
    /// # Errors
    /// [`StoreError::Journal`] if nothing in the file can be used, or an error of the operating
    /// system. Damage that leaves a part usable is the [`JournaledEnd::fault`].
    pub fn read(directory: &Path, id: JournalId, durable: Position) -> Result<Self, StoreError> {
        let Some((file, header)) = open(directory)? else {
            return Err(error(directory, JournalFault::Missing));
        };
        if ![header.id, header.previous_id].contains(&id.0.get()) {
            return Err(error(directory, JournalFault::Foreign));
        }
        Self::assemble(directory, &file, &header, durable)
    }

    /// As [`JournaledEnd::read`], for programs without the control file. `None` if there is no
    /// journal, or if its node has closed it.
    ///
    /// # Errors
    /// As [`JournaledEnd::read`].
    pub fn read_if_open(directory: &Path) -> Result<Option<Self>, StoreError> {
        match open(directory)? {
            Some((file, header)) if header.is_open() => {
                Self::assemble(directory, &file, &header, Position::FIRST).map(Some)
            }
            _ => Ok(None),
        }
    }

    /// Whether `directory` has a journal that was not closed, or cannot be read. It may then have
    /// frames that the segments lack.
    #[must_use]
    pub fn is_left_open(directory: &Path) -> bool {
        !open(directory).is_ok_and(|found| found.is_none_or(|(_, header)| !header.is_open()))
    }

    fn assemble(
        directory: &Path,
        file: &File,
        header: &Header,
        durable: Position,
    ) -> Result<Self, StoreError> {
        let (segment_bytes, _) = format_of(directory)?;
        let beginning = beginning::load(directory, segment_bytes)?;
        let ring = Ring::read(directory, file, header)?;
        let Confirmed { end, may_go_on } = ring.confirmed();
        let from = ring.first_needed(durable.max(header.base).max(beginning.end), end);

        let mut journaled = Self {
            directory: directory.to_owned(),
            segment_bytes,
            from,
            bytes: vec![0; Extent { from, to: end }.bytes()],
            is_in_segments: true,
            fault: may_go_on.then_some(JournalFault::Damaged(end)),
        };
        journaled.read_segments()?;
        for (_, sector) in ring.own_sectors() {
            journaled.overlay(sector);
        }
        let mut check = FrameCheck::at(LogKind::Commands, segment_bytes, from);
        if check.until(end, journaled.bytes.as_slice()).is_err() {
            journaled.fault = Some(JournalFault::Damaged(check.end()));
        }
        Ok(journaled)
    }

    /// The position that the recovered log must reach. This disk confirmed no later command, unless
    /// there is a [`JournaledEnd::fault`].
    #[must_use]
    pub fn end(&self) -> Position {
        self.from.plus(self.bytes.len() as u64)
    }

    /// Whether the segments have all frames that the journal has.
    #[must_use]
    pub const fn is_in_segments(&self) -> bool {
        self.is_in_segments
    }

    /// The position that the segments must reach even without the journal's frames.
    pub(crate) fn end_in_segments(&self) -> Position {
        if self.is_in_segments { self.end() } else { self.from }
    }

    /// The error if confirmed commands may be lost.
    #[must_use]
    pub fn fault(&self) -> Option<StoreError> {
        self.fault.map(|fault| error(&self.directory, fault))
    }

    /// Fails unless the segments alone have all confirmed commands.
    pub(crate) fn check_is_in_segments(&self) -> Result<(), StoreError> {
        if let Some(fault) = self.fault() {
            return Err(fault);
        }
        if !self.is_in_segments {
            let path = self.directory.join(JOURNAL_FILE);
            return Err(StoreError::OnlyInJournal { path, end: self.end() });
        }
        Ok(())
    }

    /// Writes the frames into the segments, and makes them durable. It may be repeated.
    ///
    /// # Errors
    /// [`StoreError::Locked`], [`StoreError::Unsynced`], or an error of the operating system.
    pub fn copy_to_segments(&self) -> Result<(), StoreError> {
        let _lock = DirectoryLock::exclusive(&self.directory)
            .map_err(StoreError::io("lock", &self.directory))?
            .ok_or_else(|| StoreError::Locked { path: self.directory.clone() })?;
        // Bytes that the segments seem to have are written too: after a failed sync they may be
        // only in the page cache.
        for SegmentPart { path, offset, within } in self.segment_parts() {
            let file = File::options().read(true).write(true).open(&path);
            let file = file.map_err(StoreError::io("open", &path))?;
            let bytes = &self.bytes[within];
            sectors::write_unreadable(&file, bytes, offset)
                .and_then(|()| file.write_all_at(bytes, offset))
                .and_then(|()| file.sync_data())
                .map_err(StoreError::unsynced(&path))?;
        }
        Ok(())
    }

    fn read_segments(&mut self) -> Result<(), StoreError> {
        for SegmentPart { path, offset, within } in self.segment_parts() {
            File::open(&path)
                .and_then(|file| read_around_damage(&file, &mut self.bytes[within], offset))
                .map_err(StoreError::io("read", &path))?;
        }
        Ok(())
    }

    /// Copies a sector's data over `bytes`, unless its write ends after the confirmed end.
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
                path: segment_path(&self.directory, number),
                offset: at % self.segment_bytes,
                within: to_usize(at - self.from.0)..to_usize(end - self.from.0),
            });
            at = end;
        }
        parts
    }
}

/// The part of a [`JournaledEnd`] that lies in one segment.
struct SegmentPart {
    path: PathBuf,
    /// Where the part begins in the segment.
    offset: u64,
    /// The range of the part in `JournaledEnd::bytes`.
    within: Range<usize>,
}

/// How far the writes of a run may have been confirmed.
struct Confirmed {
    end: Position,
    /// Whether a further write may have followed, whose sectors are all damaged.
    may_go_on: bool,
}

/// The ring of a journal, as the disk has it.
struct Ring {
    header: Header,
    /// The whole file; empty if the journal is closed.
    blocks: Vec<Block>,
    /// Whether each sector of the ring is sound.
    is_sound: Vec<bool>,
}

impl Ring {
    fn read(directory: &Path, file: &File, header: &Header) -> Result<Self, StoreError> {
        let mut ring = Self { header: *header, blocks: Vec::new(), is_sound: Vec::new() };
        if !header.is_open() {
            return Ok(ring);
        }
        let path = directory.join(JOURNAL_FILE);
        if file.metadata().map_err(StoreError::io("examine", &path))?.len() < header.file_bytes {
            return Err(error(directory, JournalFault::CutShort));
        }
        let file_blocks = to_usize(header.file_bytes) / BLOCK_BYTES;
        ring.blocks = read_blocks(file, file_blocks).map_err(StoreError::io("read", &path))?;
        let places = 0..(file_blocks - HEADER_BLOCKS) * BLOCK_SECTORS;
        let is_sound = |place| ring.sector(place).is_sound(HEADER_BLOCKS * BLOCK_SECTORS + place);
        ring.is_sound = places.map(is_sound).collect();
        Ok(ring)
    }

    fn sector(&self, place: usize) -> &Sector {
        &self.blocks[HEADER_BLOCKS + place / BLOCK_SECTORS].0[place % BLOCK_SECTORS]
    }

    /// The sector at this place, which wraps around, if it is sound.
    fn sound_sector(&self, place: usize) -> Option<&Sector> {
        let place = place % self.is_sound.len();
        self.is_sound[place].then(|| self.sector(place))
    }

    /// The sound sectors of the current run, with their places.
    fn own_sectors(&self) -> impl Iterator<Item = (usize, &Sector)> {
        let sound = (0..self.is_sound.len()).filter_map(|at| Some((at, self.sound_sector(at)?)));
        sound.filter(|(_, sector)| sector.run == self.header.run && self.is_possible(sector))
    }

    /// Whether the sector's positions and index are in range. A valid checksum does not prove that.
    fn is_possible(&self, sector: &Sector) -> bool {
        let Extent { from, to } = sector.write;
        let sectors = sector.write.blocks() * BLOCK_SECTORS;
        from.0.is_multiple_of(LINE_BYTES as u64)
            && (self.header.base..to).contains(&from)
            && to < POSITION_MAX
            && sectors <= self.is_sound.len()
            && (sector.index as usize) < sectors
    }

    fn confirmed(&self) -> Confirmed {
        if !self.header.is_open() {
            return Confirmed { end: self.header.base, may_go_on: false };
        }
        let Some((place, newest)) = self.own_sectors().max_by_key(|(_, it)| it.write.from) else {
            return Confirmed { end: self.header.base, may_go_on: self.hides_write_at(0) };
        };
        let last = newest.write;
        let first_place = place + self.is_sound.len() - newest.index as usize;
        let next_place = first_place + last.blocks() * BLOCK_SECTORS;
        let mut sound = (first_place..next_place).filter_map(|place| self.sound_sector(place));
        let is_torn = sound.any(|sector| sector.run != self.header.run || sector.write != last);
        if is_torn {
            return Confirmed { end: last.from, may_go_on: false };
        }
        Confirmed { end: last.to, may_go_on: self.hides_write_at(next_place) }
    }

    /// Whether the block at this place is so damaged that it may have held a complete write. A
    /// write fills at least a block, so one sound sector of an earlier write there rules that out.
    fn hides_write_at(&self, place: usize) -> bool {
        (place..place + BLOCK_SECTORS).all(|place| self.sound_sector(place).is_none())
    }

    /// The position from which the log up to `end` must be restored from the journal. The segments
    /// are synced up to `durable`. They also have all frames that lie more than the journal's size
    /// before `end`, because a write is overwritten only after a checkpoint.
    fn first_needed(&self, durable: Position, end: Position) -> Position {
        let oldest = Position(end.0.saturating_sub(self.header.file_bytes));
        if durable >= oldest {
            return durable.min(end);
        }
        let starts = self.own_sectors().map(|(_, sector)| sector.write.from);
        starts.filter(|start| *start >= oldest).min().map_or(end, |start| start.min(end))
    }
}

/// Opens the journal and reads its header; `None` if there is no such file.
fn open(directory: &Path) -> Result<Option<(File, Header)>, StoreError> {
    let path = directory.join(JOURNAL_FILE);
    let file = match File::open(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file.map_err(StoreError::io("open", &path))?,
    };
    let blocks = read_blocks(&file, HEADER_BLOCKS).map_err(StoreError::io("read", &path))?;
    let header = Header::find(&blocks).ok_or_else(|| error(directory, JournalFault::NoHeader))?;
    Ok(Some((file, header)))
}

/// The first blocks of a file. Missing and unreadable blocks are zero, so their checksums fail.
pub(super) fn read_blocks(file: &File, count: usize) -> io::Result<Vec<Block>> {
    let mut blocks = vec![Block::new_zeroed(); count];
    read_around_damage(file, blocks.as_mut_bytes(), 0)?;
    Ok(blocks)
}

/// Fills `bytes` from `offset` on, except for unreadable blocks and those after the file's end.
fn read_around_damage(file: &File, mut bytes: &mut [u8], mut offset: u64) -> io::Result<()> {
    while !bytes.is_empty() {
        let count = match io::Read::read(&mut sectors::Cached { file, offset }, bytes) {
            Ok(0) => break,
            Ok(count) => count,
            Err(error) if sectors::is_unreadable(&error) => {
                bytes.len().min(BLOCK_BYTES - to_usize(offset) % BLOCK_BYTES)
            }
            Err(error) => return Err(error),
        };
        bytes = &mut bytes[count..];
        offset += count as u64;
    }
    Ok(())
}

fn error(directory: &Path, fault: JournalFault) -> StoreError {
    StoreError::Journal { path: directory.join(JOURNAL_FILE), fault }
}

fn to_usize(bytes: u64) -> usize {
    usize::try_from(bytes).expect("a 64-bit machine")
}
