//! The bytes of the journal file, as described in `docs/reference/formats/log.md`.
//!
//! A power cut leaves each sector either old or new. Every sector has its own checksum, which is
//! valid in both cases: the sector is *sound*. So a wrong checksum proves damage, not a torn write.

use std::hash::{BuildHasher as _, RandomState};
use std::num::NonZeroU32;

use rialto_protocol::types::Position;
use zerocopy::{FromBytes, FromZeros as _, Immutable, IntoBytes, KnownLayout};

/// The name of the journal in the directory of the command log.
pub const JOURNAL_FILE: &str = "journal";

/// Bytes of the log in one sector.
pub(super) const SECTOR_DATA_BYTES: usize = 480;
pub(super) const BLOCK_SECTORS: usize = 8;
/// The file begins with two copies of its header, each in a block of its own. The ring follows.
pub(super) const HEADER_BLOCKS: usize = 2;

/// Limits of the size of the file. A quarter of the smaller one holds many of the longest frames.
const FILE_BYTES_MIN: u64 = 4 << 20;
const FILE_BYTES_MAX: u64 = 64 << 20;

/// The size of the journal of a log with segments of this size.
#[must_use]
pub fn journal_bytes(segment_bytes: u64) -> u64 {
    segment_bytes.clamp(FILE_BYTES_MIN, FILE_BYTES_MAX)
}

/// Ties a journal to a control file. Each start of a node chooses a new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JournalId(pub NonZeroU32);

impl JournalId {
    /// A new id.
    #[must_use]
    pub fn random() -> Self {
        #[expect(clippy::cast_possible_truncation, reason = "all bits are random")]
        Self(NonZeroU32::new(random() as u32).unwrap_or(NonZeroU32::MIN))
    }
}

/// A number from the random keys that the operating system gives to hash tables.
pub(crate) fn random() -> u64 {
    RandomState::new().hash_one(())
}

/// The unit that a disk writes atomically, even during a power cut.
#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub(super) struct Sector {
    /// The run that wrote it; 0 in a new file.
    pub(super) run: u64,
    pub(super) write: Extent,
    pub(super) data: [u8; SECTOR_DATA_BYTES],
    /// The number of this sector within its write, from 0.
    pub(super) index: u32,
    /// CRC-32C of all bytes before this field, seeded with the sector's number in the file.
    crc: u32,
}

const _: () = assert!(size_of::<Sector>() == 512);

/// The range of the log that one write covers. It begins and ends where a frame ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub(super) struct Extent {
    /// Rises from write to write within a run, and so identifies the write.
    pub(super) from: Position,
    pub(super) to: Position,
}

impl Extent {
    pub(super) fn bytes(self) -> usize {
        usize::try_from(self.to.0.saturating_sub(self.from.0)).expect("a 64-bit machine")
    }

    /// The number of blocks of the write. No two writes share a block.
    pub(super) fn blocks(self) -> usize {
        self.bytes().div_ceil(SECTOR_DATA_BYTES * BLOCK_SECTORS)
    }
}

impl Sector {
    /// Sets the checksum for the sector with this number in the file.
    pub(super) fn seal(&mut self, place: usize) {
        self.crc = self.crc(place);
    }

    /// Whether the sector was sealed for this place, and has not changed since.
    pub(super) fn is_sound(&self, place: usize) -> bool {
        self.crc == self.crc(place)
    }

    fn crc(&self, place: usize) -> u32 {
        let seed = u32::try_from(place).expect("a journal has at most 64 MiB");
        crc32c::crc32c_append(seed, &self.as_bytes()[..size_of::<Self>() - size_of::<u32>()])
    }
}

/// The unit of writes, aligned for direct I/O.
#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C, align(4096))]
pub(super) struct Block(pub(super) [Sector; BLOCK_SECTORS]);

pub(super) const BLOCK_BYTES: usize = size_of::<Block>();

impl Block {
    /// Sets the checksums for the block with this number in the file.
    pub(super) fn seal(&mut self, number: usize) {
        for (within, sector) in self.0.iter_mut().enumerate() {
            sector.seal(number * BLOCK_SECTORS + within);
        }
    }
}

/// Describes the current run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub(crate) struct Header {
    magic: [u8; 8],
    pub(super) file_bytes: u64,
    /// The id of the run. A recovery ignores the sectors of other runs.
    pub(super) run: u64,
    /// The segments were synced up to here before the run began.
    pub(crate) base: Position,
    id: u32,
    /// The id of the control file until it has `id`; otherwise 0. The header is written first, so a
    /// power cut can leave the control file with that id.
    previous_id: u32,
    /// 0 if the journal is closed: the segments have the whole log, and no write follows.
    is_open: u64,
}

const MAGIC: [u8; 8] = *b"RLJOURN1";

impl Header {
    /// The header of a journal without a run.
    pub(super) fn new(file_bytes: u64, id: JournalId, previous_id: Option<JournalId>) -> Self {
        Self {
            magic: MAGIC,
            file_bytes,
            run: 0,
            base: Position::FIRST,
            id: id.0.get(),
            previous_id: previous_id.map_or(0, |id| id.0.get()),
            is_open: 0,
        }
    }

    /// The header of a new run, which begins at `base`.
    pub(super) fn opened(self, base: Position) -> Self {
        Self { run: random().max(1), base, is_open: 1, ..self }
    }

    /// The header of a journal that has nothing but what the segments have up to `base`.
    pub(super) const fn closed(self, base: Position) -> Self {
        Self { run: 0, base, is_open: 0, ..self }
    }

    /// The header once the control file has its id.
    pub(super) const fn recorded(self) -> Self {
        Self { previous_id: 0, ..self }
    }

    pub(crate) const fn is_open(&self) -> bool {
        self.is_open != 0
    }

    /// Whether a control file with this id was written in the same start as this header.
    pub(crate) fn belongs_to(&self, id: JournalId) -> bool {
        [self.id, self.previous_id].contains(&id.0.get())
    }

    /// The copy of the header for the block with this number.
    pub(super) fn block(&self, number: usize) -> Block {
        let mut block = Block::new_zeroed();
        block.0[0].data[..size_of::<Self>()].copy_from_slice(self.as_bytes());
        block.seal(number);
        block
    }

    /// The header in the first blocks of a file. The first copy is written first, so it is never
    /// the older one.
    pub(super) fn find(blocks: &[Block]) -> Option<Self> {
        blocks.iter().take(HEADER_BLOCKS).enumerate().find_map(|(number, block)| {
            let sector = &block.0[0];
            let (header, _) = Self::read_from_prefix(&sector.data).expect("a header fits");
            let sizes = ((HEADER_BLOCKS + 1) * BLOCK_BYTES) as u64..=FILE_BYTES_MAX;
            let is_sound = sector.is_sound(number * BLOCK_SECTORS)
                && header.magic == MAGIC
                && sizes.contains(&header.file_bytes)
                && header.base.is_possible();
            is_sound.then_some(header)
        })
    }
}
