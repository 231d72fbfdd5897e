//! Reads and writes files with sectors that the disk refuses to read.
//!
//! The page cache reads whole folios of up to several MiB, so one bad sector also fails the reads
//! of its sound neighbours. The functions here confine the failure to one block of 4 KiB.

use std::fs::File;
use std::io::{self, Read};
use std::num::NonZero;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use rustix::fs::{Advice, fadvise};

use super::uncached::{open_direct, open_direct_if_possible};

/// The unit in which a file is unreadable. Direct I/O is aligned to it.
pub const BLOCK_BYTES: u64 = 4_096;
/// A folio has at most this size, and starts at a multiple of its own.
const FOLIO_BYTES_MAX: u64 = 8 << 20;

#[repr(align(4096))]
struct Block([u8; 4_096]);

/// Whether a read has failed because of the medium. Direct reads pass on the driver's reason.
#[must_use]
pub fn is_unreadable(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EIO | libc::ENODATA | libc::EILSEQ))
}

/// A file that is read through the page cache from an offset on. Only an unreadable block fails.
#[derive(Debug)]
pub struct Cached<F> {
    /// The file, or a reference to it.
    pub file: F,
    /// The offset of the next byte.
    pub offset: u64,
}

impl<F: std::borrow::Borrow<File>> Read for Cached<F> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let file = self.file.borrow();
        let count = match file.read_at(to, self.offset) {
            Err(error) if is_unreadable(&error) => {
                cache_alone(file, self.offset)?;
                file.read_at(to, self.offset)?
            }
            read => read?,
        };
        self.offset += count as u64;
        Ok(count)
    }
}

/// Fills `bytes` from `offset` on, as [`Cached`] reads them.
///
/// # Errors
/// One of these bytes is in an unreadable block, or the file ends before them.
pub fn read_exact_at(file: &File, bytes: &mut [u8], offset: u64) -> io::Result<()> {
    Cached { file, offset }.read_exact(bytes)
}

/// Brings the block at `offset` into the page cache without its neighbours, after a failed read.
///
/// # Errors
/// The block itself is unreadable. The page cache then keeps all that it has.
pub(in crate::sys) fn cache_alone(file: &File, offset: u64) -> io::Result<()> {
    let mut block = Block([0; _]);
    let start = offset - offset % BLOCK_BYTES;
    // Without direct I/O, the read below decides.
    if let Some(direct) = open_direct(File::options().read(true), 0, &alias(file))? {
        direct.read_at(&mut block.0, start)?;
    }
    // Advice holds for an open file, so the caller's keeps its readahead.
    let alone = File::open(alias(file))?;
    let folio = offset - offset % FOLIO_BYTES_MAX;
    fadvise(&alone, folio, NonZero::new(FOLIO_BYTES_MAX), Advice::DontNeed)?;
    fadvise(&alone, 0, None, Advice::Random)?;
    alone.read_at(&mut block.0, start).map(drop)
}

/// Writes those of `bytes`, which belong at `offset`, that fall into unreadable blocks; the rest of
/// such a block becomes zeroes. The disk then replaces its sectors. The caller syncs the file.
///
/// A write through the page cache would first read the block, so these writes are direct. No
/// process can be writing an unreadable block through a mapping, because it is not in memory.
///
/// # Errors
/// An error of the operating system.
pub fn write_unreadable(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    let readable = File::open(alias(file))?;
    let mut at = offset;
    let mut rest = bytes;
    while !rest.is_empty() {
        let mut block = Block([0; _]);
        let skipped = usize::try_from(at % BLOCK_BYTES).map_err(io::Error::other)?;
        let (piece, after) = rest.split_at(rest.len().min(block.0.len() - skipped));
        if read_exact_at(&readable, &mut [0], at).is_err_and(|error| is_unreadable(&error)) {
            block.0[skipped..][..piece.len()].copy_from_slice(piece);
            let direct = open_direct_if_possible(File::options().write(true), 0, &alias(file))?;
            direct.write_all_at(&block.0, at - skipped as u64)?;
        }
        at += piece.len() as u64;
        rest = after;
    }
    Ok(())
}

/// Opens `file` again for writing, even if it was renamed or removed.
///
/// # Errors
/// An error of the operating system.
pub fn reopen_to_write(file: &File) -> io::Result<File> {
    File::options().write(true).open(alias(file))
}

/// A path that opens `file` again, even if it was renamed or removed.
fn alias(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}
