//! Reads and writes files past the page cache, which would hide decay, delay writes, and lose more
//! useful pages.

use std::fs::{File, OpenOptions};
use std::io::{self, Read};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;

use rustix::fs::{AtFlags, StatxFlags, statx};

use super::sectors::is_unreadable;

/// Direct I/O needs buffer, offset and length aligned to the disk's blocks.
const BLOCK_BYTES: usize = 4_096;
/// Too small for the allocator to map it: an unmapping interrupts all threads of the process.
const READ_BYTES: usize = 96 << 10;

/// Opens a file with `flags` for direct I/O in blocks of 4 KiB. `None` if its file system has no
/// direct I/O, or needs larger blocks.
pub(super) fn open_direct(
    options: &OpenOptions,
    flags: libc::c_int,
    path: &Path,
) -> io::Result<Option<File>> {
    let file = match options.clone().custom_flags(libc::O_DIRECT | flags).open(path) {
        Err(error) if error.raw_os_error() == Some(libc::EINVAL) => return Ok(None),
        opened => opened?,
    };
    // Both are 0 before Linux 6.1, which has no larger sectors either.
    let found = statx(&file, "", AtFlags::EMPTY_PATH, StatxFlags::DIOALIGN)?;
    let alignment = found.stx_dio_offset_align.max(found.stx_dio_mem_align);
    Ok((alignment as usize <= BLOCK_BYTES).then_some(file))
}

/// As [`open_direct`], but through the page cache where there is no direct I/O.
pub(super) fn open_direct_if_possible(
    options: &OpenOptions,
    flags: libc::c_int,
    path: &Path,
) -> io::Result<File> {
    match open_direct(options, flags, path)? {
        Some(direct) => Ok(direct),
        None => options.clone().custom_flags(flags).open(path),
    }
}

/// Opens a file for writes that are durable when they return. Buffer, offset and length of a write
/// must be aligned to 4 KiB. The file must not be mapped.
///
/// # Errors
/// An error of the operating system.
pub fn open_for_durable_writes(path: &Path) -> io::Result<File> {
    open_direct_if_possible(File::options().write(true), libc::O_DSYNC, path)
}

/// Opens a file for writes that bypass the page cache where they can, aligned as for
/// [`open_for_durable_writes`]. They are durable only after a sync.
///
/// # Errors
/// An error of the operating system.
pub fn open_for_direct_writes(path: &Path) -> io::Result<File> {
    open_direct_if_possible(File::options().write(true), 0, path)
}

/// A file that is read in order, with direct I/O if its file system has that.
#[derive(Debug)]
pub struct Uncached {
    file: File,
    offset: u64,
    buffer: Vec<u8>,
    unread: Range<usize>,
    /// The size of one read.
    read_bytes: usize,
}

impl Uncached {
    /// Opens the file at `offset`.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn open(path: &Path, offset: u64) -> io::Result<Self> {
        let file = open_direct_if_possible(File::options().read(true), 0, path)?;
        let buffer = vec![0; READ_BYTES + BLOCK_BYTES];
        Ok(Self { file, offset, buffer, unread: 0..0, read_bytes: READ_BYTES })
    }
}

impl Read for Uncached {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        if self.unread.is_empty() {
            let start = self.buffer.as_ptr().addr().wrapping_neg() % BLOCK_BYTES;
            let skipped = usize::try_from(self.offset).map_err(io::Error::other)? % BLOCK_BYTES;
            let blocks = &mut self.buffer[start..][..self.read_bytes];
            let first = self.offset - skipped as u64;
            let count = match self.file.read_at(blocks, first) {
                // The blocks before an unreadable one are still delivered.
                Err(error) if is_unreadable(&error) => {
                    self.read_bytes = BLOCK_BYTES;
                    self.file.read_at(&mut blocks[..BLOCK_BYTES], first)?
                }
                read => read?,
            };
            self.unread = start + skipped.min(count)..start + count;
        }
        let count = (&self.buffer[self.unread.clone()]).read(to)?;
        self.unread.start += count;
        self.offset += count as u64;
        Ok(count)
    }
}
