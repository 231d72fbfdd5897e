//! Reads the file of a journal: finds how far the log was confirmed, and tells a torn write from
//! damage.
//!
//! Only one write is under way at a time. So all writes before the last were complete. The last is
//! torn if one of its sectors still has the contents of an earlier write.

use std::fs::File;
use std::io;
use std::path::Path;

use rialto_protocol::types::Position;
use rialto_runtime::sys::disk::sectors;
use zerocopy::{FromZeros as _, IntoBytes as _};

use super::format::{
    BLOCK_BYTES, BLOCK_SECTORS, Block, Extent, HEADER_BLOCKS, Header, JOURNAL_FILE, Sector,
};
use crate::{JournalFault, StoreError};

/// How far the writes of a run may have been confirmed.
pub(super) struct Confirmed {
    pub(super) end: Position,
    /// Whether a further write may have followed, whose sectors are all damaged.
    pub(super) may_go_on: bool,
}

/// The ring of a journal, as the disk has it.
pub(super) struct Ring {
    pub(super) header: Header,
    /// The whole file; empty if the journal is closed.
    blocks: Vec<Block>,
    /// Whether each sector of the ring is sound.
    is_sound: Vec<bool>,
}

impl Ring {
    /// Reads the journal in `directory`.
    pub(super) fn read(directory: &Path) -> Result<Self, StoreError> {
        let (file, header) = open(directory)?;
        let mut ring = Self { header, blocks: Vec::new(), is_sound: Vec::new() };
        if !header.is_open() {
            return Ok(ring);
        }
        let path = directory.join(JOURNAL_FILE);
        if file.metadata().map_err(StoreError::io("examine", &path))?.len() < header.file_bytes {
            return Err(error(directory, JournalFault::CutShort));
        }
        let file_blocks = to_usize(header.file_bytes) / BLOCK_BYTES;
        ring.blocks = read_blocks(&file, file_blocks).map_err(StoreError::io("read", &path))?;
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
    pub(super) fn own_sectors(&self) -> impl Iterator<Item = (usize, &Sector)> {
        let sound = (0..self.is_sound.len()).filter_map(|at| Some((at, self.sound_sector(at)?)));
        sound.filter(|(_, sector)| sector.run == self.header.run && self.is_possible(sector))
    }

    /// Whether the sector's positions and index are in range. A valid checksum does not prove that.
    fn is_possible(&self, sector: &Sector) -> bool {
        let Extent { from, to } = sector.write;
        let sectors = sector.write.blocks() * BLOCK_SECTORS;
        from.is_possible()
            && to.is_possible()
            && (self.header.base..to).contains(&from)
            && sectors <= self.is_sound.len()
            && (sector.index as usize) < sectors
    }

    pub(super) fn confirmed(&self) -> Confirmed {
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

    /// The ring has no frame before this position, if its last write ends at `end`.
    pub(super) const fn oldest_before(&self, end: Position) -> Position {
        Position(end.0.saturating_sub(self.header.file_bytes))
    }

    /// The position from which the log up to `end` must be restored from the journal. The segments
    /// are synced up to `durable`. They also have all frames that lie more than the journal's size
    /// before `end`, because a write is overwritten only after a checkpoint.
    pub(super) fn first_needed(&self, durable: Position, end: Position) -> Position {
        let oldest = self.oldest_before(end);
        if durable >= oldest {
            return durable.min(end);
        }
        let starts = self.own_sectors().map(|(_, sector)| sector.write.from);
        starts.filter(|start| *start >= oldest).min().map_or(end, |start| start.min(end))
    }
}

/// The header of the journal in `directory`.
///
/// # Errors
/// [`JournalFault::Missing`], [`JournalFault::NoHeader`], or an error of the operating system.
pub(crate) fn read_header(directory: &Path) -> Result<Header, StoreError> {
    open(directory).map(|(_, header)| header)
}

fn open(directory: &Path) -> Result<(File, Header), StoreError> {
    let path = directory.join(JOURNAL_FILE);
    let file = match File::open(&path) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => {
            return Err(error(directory, JournalFault::Missing));
        }
        file => file.map_err(StoreError::io("open", &path))?,
    };
    let blocks = read_blocks(&file, HEADER_BLOCKS).map_err(StoreError::io("read", &path))?;
    let header = Header::find(&blocks).ok_or_else(|| error(directory, JournalFault::NoHeader))?;
    Ok((file, header))
}

/// The first blocks of a file. Missing and unreadable blocks are zero, so their checksums fail.
pub(super) fn read_blocks(file: &File, count: usize) -> io::Result<Vec<Block>> {
    let mut blocks = vec![Block::new_zeroed(); count];
    read_around_damage(file, blocks.as_mut_bytes(), 0)?;
    Ok(blocks)
}

/// Fills `bytes` from `offset` on, except for unreadable blocks and those after the file's end.
pub(super) fn read_around_damage(
    file: &File,
    mut bytes: &mut [u8],
    mut offset: u64,
) -> io::Result<()> {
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

pub(super) fn error(directory: &Path, fault: JournalFault) -> StoreError {
    StoreError::Journal { path: directory.join(JOURNAL_FILE), fault }
}

pub(super) fn to_usize(bytes: u64) -> usize {
    usize::try_from(bytes).expect("a 64-bit machine")
}
