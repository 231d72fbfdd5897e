//! Writes the journal file: a header that names the current run, and a ring of that run's writes.
//!
//! Every write is durable when it returns. The file is never mapped, because direct I/O destroys
//! bytes that are written through a mapping.

use std::collections::VecDeque;
use std::fs::{File, Metadata};
use std::io::{self, BufWriter, Write as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use rialto_protocol::types::Position;
use rialto_runtime::sys::disk::atomic_file::{UNRESTRICTED, replace_with};
use rialto_runtime::sys::disk::file;
use rialto_runtime::sys::disk::uncached::open_for_durable_writes;
use zerocopy::{FromZeros as _, IntoBytes as _};

use super::format::{
    BLOCK_BYTES, BLOCK_SECTORS, Block, Extent, HEADER_BLOCKS, Header, JOURNAL_FILE,
    SECTOR_DATA_BYTES,
};
use super::ring::read_blocks;
use crate::StoreError;

/// Blocks in the longest write. If a write takes 2 ms, this allows ten times the peak rate.
const WRITE_BLOCKS_MAX: usize = 256;

/// The journal file, open for writing.
pub(super) struct JournalFile {
    path: PathBuf,
    file: File,
    header: Header,
    ring_blocks: usize,
    /// The block of the ring at which the next write begins.
    next_block: usize,
    /// The writes that no checkpoint covers yet, oldest first. They must not be overwritten.
    needed: VecDeque<Extent>,
    /// The blocks of these writes.
    needed_blocks: usize,
    /// Aligned buffer with room for the longest write.
    buffer: Vec<Block>,
}

/// Identifies a file, whatever its name is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Inode {
    device: u64,
    number: u64,
}

impl Inode {
    pub(super) fn of(file: &Metadata) -> Self {
        Self { device: file.dev(), number: file.ino() }
    }
}

impl JournalFile {
    /// Opens the journal in `directory`, or creates it, and gives it `header`. A recovery then
    /// ignores its earlier writes.
    pub(super) fn open(directory: &Path, header: Header) -> Result<Self, StoreError> {
        let path = directory.join(JOURNAL_FILE);
        let file_blocks = usize::try_from(header.file_bytes).expect("64 bits") / BLOCK_BYTES;
        if !is_reusable(&path, header.file_bytes) {
            create(&path, file_blocks).map_err(StoreError::allocating(&path, header.file_bytes))?;
        }
        let file = open_for_durable_writes(&path).map_err(StoreError::io("open", &path))?;
        // A direct write would first have to drop the pages that a recovery has read.
        file::drop_cached(&file).map_err(StoreError::io("drop the cached pages of", &path))?;

        let ring_blocks = file_blocks - HEADER_BLOCKS;
        let mut journal = Self {
            path,
            file,
            header,
            ring_blocks,
            next_block: 0,
            needed: VecDeque::with_capacity(ring_blocks),
            needed_blocks: 0,
            buffer: vec![Block::new_zeroed(); WRITE_BLOCKS_MAX.min(ring_blocks / 4)],
        };
        journal.store_header(header)?;
        Ok(journal)
    }

    /// Whether a run has begun and not ended, so that frames can be appended.
    pub(super) const fn is_open(&self) -> bool {
        self.header.is_open()
    }

    /// Begins a new run. The segments must be durable up to `base`.
    pub(super) fn begin_run(&mut self, base: Position) -> Result<(), StoreError> {
        self.store_header(self.header.opened(base))
    }

    /// Ends the run. The segments must be durable up to `base`.
    pub(super) fn close(&mut self, base: Position) -> Result<(), StoreError> {
        self.store_header(self.header.closed(base))
    }

    /// Removes the control file's earlier id from the header. The run must have no write yet.
    pub(super) fn forget_previous_id(&mut self) -> Result<(), StoreError> {
        assert!(self.needed.is_empty(), "a new header restarts the ring");
        self.store_header(self.header.recorded())
    }

    /// The device and the inode of the open file.
    pub(super) fn inode(&self) -> Result<Inode, StoreError> {
        let found = self.file.metadata().map_err(StoreError::io("examine", &self.path))?;
        Ok(Inode::of(&found))
    }

    fn store_header(&mut self, header: Header) -> Result<(), StoreError> {
        // The two copies are written one after the other, so a power cut tears at most one, and the
        // second is never newer than the first. Both are durable before the run's first write.
        for number in 0..HEADER_BLOCKS {
            self.buffer[0] = header.block(number);
            self.write_blocks(0..1, number)?;
        }
        self.header = header;
        self.next_block = 0;
        self.needed.clear();
        self.needed_blocks = 0;
        Ok(())
    }

    /// The most bytes of the log that one write takes.
    pub(super) const fn write_bytes_max(&self) -> usize {
        self.buffer.len() * BLOCK_SECTORS * SECTOR_DATA_BYTES
    }

    /// Frees the blocks of the writes whose frames are durable in the segments.
    pub(super) fn free_below(&mut self, checkpoint: Position) {
        while let Some(write) = self.needed.pop_front_if(|write| write.to <= checkpoint) {
            self.needed_blocks -= write.blocks();
        }
    }

    /// Whether this write fits into the ring beside the writes that no checkpoint covers.
    pub(super) fn has_room_for(&self, write: Extent) -> bool {
        self.needed_blocks + write.blocks() <= self.ring_blocks
    }

    /// Whether a checkpoint should free blocks, long before the ring is full.
    pub(super) const fn wants_checkpoint(&self) -> bool {
        self.needed_blocks >= self.ring_blocks / 4
    }

    /// Durably appends `bytes`, which are the part `write` of the log.
    pub(super) fn append(&mut self, write: Extent, bytes: &[u8]) -> Result<(), StoreError> {
        assert!(self.is_open(), "only a run takes writes");
        assert!(self.has_room_for(write), "a needed write is never overwritten");
        assert!(!bytes.is_empty() && bytes.len() == write.bytes());

        let blocks = write.blocks();
        let mut pieces = bytes.chunks(SECTOR_DATA_BYTES);
        let mut index = 0;
        for (within, block) in self.buffer[..blocks].iter_mut().enumerate() {
            for sector in &mut block.0 {
                let piece = pieces.next().unwrap_or_default();
                sector.run = self.header.run;
                sector.write = write;
                sector.index = index;
                sector.data[..piece.len()].copy_from_slice(piece);
                sector.data[piece.len()..].fill(0);
                index += 1;
            }
            block.seal(HEADER_BLOCKS + (self.next_block + within) % self.ring_blocks);
        }

        let before_end = blocks.min(self.ring_blocks - self.next_block);
        self.write_blocks(0..before_end, HEADER_BLOCKS + self.next_block)?;
        if before_end < blocks {
            self.write_blocks(before_end..blocks, HEADER_BLOCKS)?;
        }
        self.next_block = (self.next_block + blocks) % self.ring_blocks;
        self.needed.push_back(write);
        self.needed_blocks += blocks;
        Ok(())
    }

    /// Writes these blocks of the buffer to the file, from its block `number` on.
    fn write_blocks(
        &self,
        blocks: std::ops::Range<usize>,
        number: usize,
    ) -> Result<(), StoreError> {
        let offset = (number * BLOCK_BYTES) as u64;
        self.file
            .write_all_at(self.buffer[blocks].as_bytes(), offset)
            .map_err(|source| StoreError::Unsynced { path: self.path.clone(), source })
    }
}

/// Whether the file is a journal of this size, whose sectors therefore have valid checksums.
fn is_reusable(path: &Path, file_bytes: u64) -> bool {
    let Ok(file) = File::open(path) else { return false };
    let has_header = read_blocks(&file, HEADER_BLOCKS).is_ok_and(|it| Header::find(&it).is_some());
    has_header && file.metadata().is_ok_and(|it| it.len() == file_bytes)
}

/// Atomically creates a file of empty sectors with valid checksums. All its blocks are written, so
/// that a later write changes no metadata that the file system would have to commit.
fn create(path: &Path, file_blocks: usize) -> io::Result<()> {
    replace_with(path, &path.with_extension("new"), UNRESTRICTED, |file| {
        file::allocate(file, (file_blocks * BLOCK_BYTES) as u64)?;
        let mut file = BufWriter::with_capacity(1 << 20, file);
        let mut block = Block::new_zeroed();
        for number in 0..file_blocks {
            block.seal(number);
            file.write_all(block.as_bytes())?;
        }
        file.flush()
    })
}
