//! Bare writes to a disk, as the journal makes them, for measurements without an exchange.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;

use memmap2::MmapMut;

use super::uncached::open_direct_if_possible;

/// Each write begins a new block, and fills whole blocks.
pub const BLOCK_BYTES: usize = 4_096;
/// The largest write.
pub const WRITE_BYTES_MAX: usize = 1 << 20;

/// A circular file whose writes are durable when they return. It has no name, so nothing remains
/// of it, however the process ends.
#[derive(Debug)]
pub struct RingFile {
    file: File,
    file_bytes: u64,
    /// The offset of the next write.
    next: u64,
    /// A mapping, because direct I/O needs a buffer that is aligned to the disk's blocks.
    buffer: MmapMut,
}

impl RingFile {
    /// Creates a file of `mib` MiB in `directory`, and fills it, so that later writes change no
    /// metadata. It uses direct I/O if the file system has that.
    ///
    /// # Errors
    /// An error of the operating system.
    ///
    /// # Panics
    /// If `mib` is 0.
    pub fn create(directory: &Path, mib: u64) -> io::Result<Self> {
        assert!(mib > 0, "the file has room for the largest write");
        let flags = libc::O_TMPFILE | libc::O_DSYNC;
        let file =
            open_direct_if_possible(File::options().write(true).mode(0o600), flags, directory)?;
        let mut buffer = MmapMut::map_anon(WRITE_BYTES_MAX)?;
        // Some storage only notes that a block is full of zeroes.
        for (byte, value) in buffer.iter_mut().zip((1..=251).cycle()) {
            *byte = value;
        }
        let mut ring = Self { file, file_bytes: mib << 20, next: 0, buffer };
        for _ in 0..mib {
            ring.write(WRITE_BYTES_MAX)?;
        }
        Ok(ring)
    }

    /// Writes the blocks that `bytes` bytes need, and waits until they are durable.
    ///
    /// # Errors
    /// An error of the operating system.
    ///
    /// # Panics
    /// If `bytes` exceeds [`WRITE_BYTES_MAX`].
    pub fn write(&mut self, bytes: usize) -> io::Result<()> {
        let blocks = &self.buffer[..bytes.next_multiple_of(BLOCK_BYTES)];
        let length = blocks.len() as u64;
        if self.next + length > self.file_bytes {
            self.next = 0;
        }
        self.file.write_all_at(blocks, self.next)?;
        self.next += length;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_take_whole_blocks_of_a_file_that_has_no_name_and_never_grows() {
        let directory = tempfile::tempdir_in("/var/tmp").unwrap();
        let mut ring = RingFile::create(directory.path(), 2).unwrap();
        let mut ends = Vec::new();
        for bytes in [1, 4_097, WRITE_BYTES_MAX, WRITE_BYTES_MAX] {
            ring.write(bytes).unwrap();
            ends.push(ring.next);
        }
        assert_eq!(ends, [4_096, 12_288, 12_288 + (1 << 20), 1 << 20]);
        assert_eq!(ring.file.metadata().unwrap().len(), 2 << 20);
        assert_eq!(directory.path().read_dir().unwrap().count(), 0);
    }
}
