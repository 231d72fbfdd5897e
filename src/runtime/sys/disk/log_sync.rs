//! Makes files durable for which a sync may have failed. Their contents never change.
//!
//! Linux reports a failed sync once. Then it treats the pages that the disk did not take as clean:
//! they can be read while they stay in memory, and the next sync succeeds without writing them. So
//! these pages are durable only after they were written again.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::SystemTime;

use memmap2::MmapMut;

use super::file;
use super::sectors::{BLOCK_BYTES, is_unreadable};
use super::uncached::open_direct;

/// Bytes that are read and written at a time. A direct write makes the page cache drop each folio
/// that it touches, with pages in it that the disk never got. A folio has at most 8 MiB and starts
/// at a multiple of its size, so no folio crosses a part.
const PART_BYTES: usize = 8 << 20;

/// Writes the bytes of the file at `path` from `from` on to the disk again and makes the whole file
/// durable, including its blank end. No process may have the file open for writing.
///
/// # Errors
/// An error of the system. The page cache then still has the contents.
pub fn write_rest_again(path: &Path, from: u64) -> io::Result<()> {
    let file = File::options().read(true).write(true).open(path)?;
    let length = file.metadata()?.len();
    let blank = data_end(&file, length)?.next_multiple_of(BLOCK_BYTES).min(length);
    write_file_again(path, &file, from..blank)?;
    // This also drops the pages of the blank end, with their stale record of their place on the
    // disk.
    file::zero(&file, blank.max(from)..length)?;
    write_metadata_again(&file)
}

/// Makes a file durable together with its extents and its inode, even if an earlier write of them
/// failed.
///
/// ext4 without a journal writes the inode in the background, and no sync reports an error of that
/// write. A sync writes the inode only if it has changed. So this function changes it, and the last
/// block of the extent tree: it allocates a block after the end of the file and frees it.
pub fn write_metadata_again(file: &File) -> io::Result<()> {
    let length = file.metadata()?.len();
    match file::allocate_after(file, length, BLOCK_BYTES) {
        // Without room for a block, or without this feature, only the inode is written again.
        Err(error) if !file::is_full(&error) && error.raw_os_error() != Some(libc::EOPNOTSUPP) => {
            return Err(error);
        }
        _ => file.set_len(length)?,
    }
    file.set_modified(SystemTime::now())?;
    file.sync_all()
}

/// Writes `range` again: directly to the disk, but for an incomplete last block.
///
/// Rewriting through the page cache is not enough after a failed write of the extents. ext4
/// remembers with each cached page that its block on the disk counts as written, and does not
/// record that again.
fn write_file_again(path: &Path, file: &File, range: Range<u64>) -> io::Result<()> {
    let mut bytes = MmapMut::map_anon(PART_BYTES)?;
    let direct = open_direct(File::options().write(true), 0, path)?;
    let blocks_end = range.end / BLOCK_BYTES * BLOCK_BYTES;
    let mut at = range.start / PART_BYTES as u64 * PART_BYTES as u64;
    while at < range.end {
        let is_direct = at < blocks_end;
        let end = if is_direct { blocks_end } else { range.end };
        let part = usize::try_from(end - at).unwrap_or(usize::MAX).min(PART_BYTES);
        let part = &mut bytes[..part];
        match file.read_exact_at(part, at) {
            Err(error) if is_unreadable(&error) => {
                write_readable_again(file, part, at)?;
                at += part.len() as u64;
                continue;
            }
            read => read?,
        }
        let to = direct.as_ref().filter(|_| is_direct).unwrap_or(file);
        if let Err(error) = to.write_all_at(part, at) {
            // A direct write may have dropped the cached pages already: put their bytes back.
            file.write_all_at(part, at)?;
            return Err(error);
        }
        at += part.len() as u64;
    }
    Ok(())
}

/// Writes the blocks of a part at `offset` again through the page cache, with `part` as the buffer.
/// It skips unreadable ones, which the cache does not have; opening the log then reports them.
fn write_readable_again(file: &File, part: &mut [u8], mut offset: u64) -> io::Result<()> {
    for block in part.chunks_mut(usize::try_from(BLOCK_BYTES).expect("a block")) {
        match file.read_exact_at(block, offset) {
            Err(error) if is_unreadable(&error) => {}
            read => read.and_then(|()| file.write_all_at(block, offset))?,
        }
        offset += BLOCK_BYTES;
    }
    Ok(())
}

/// The offset after the last byte that is not zero, or after the last part that is unreadable.
fn data_end(file: &File, length: u64) -> io::Result<u64> {
    let mut bytes = vec![0; PART_BYTES];
    let mut end = length;
    while end > 0 {
        let start = end.saturating_sub(PART_BYTES as u64);
        let part = &mut bytes[..usize::try_from(end - start).expect("a part")];
        match file.read_exact_at(part, start) {
            Err(error) if is_unreadable(&error) => return Ok(end),
            read => read?,
        }
        if let Some(last) = part.iter().rposition(|byte| *byte != 0) {
            return Ok(start + last as u64 + 1);
        }
        end = start;
    }
    Ok(0)
}

#[cfg(test)]
mod tests {
    use memmap2::MmapOptions;

    use super::*;

    /// KiB of the file that wait for the disk. The kernel counts them for pages that are mapped.
    fn dirty_kib(file: &File) -> u64 {
        let map = MmapOptions::new().populate().map_raw_read_only(file).unwrap();
        let maps = std::fs::read_to_string("/proc/self/smaps").unwrap();
        let (_, ours) = maps.split_once(&format!("\n{:08x}-", map.as_ptr().addr())).unwrap();
        let kib = |name| -> u64 {
            ours.split_once(name).unwrap().1.split_whitespace().next().unwrap().parse().unwrap()
        };
        assert_eq!(kib("Rss:"), kib("Size:"), "some pages are not mapped");
        kib("Shared_Dirty:") + kib("Private_Dirty:")
    }

    #[test]
    fn what_is_written_again_waits_for_the_disk_no_more_and_is_what_it_was() {
        let path = tempfile::NamedTempFile::new_in("/var/tmp").unwrap().into_temp_path();
        let mut bytes = vec![0; 2 * PART_BYTES + 100];
        bytes[PART_BYTES - 10..PART_BYTES + 10].fill(7);
        bytes[2 * PART_BYTES + 99] = 8;
        std::fs::write(&path, &bytes).unwrap();
        for from in [0, 5_000, PART_BYTES as u64 + 50, 2 * PART_BYTES as u64] {
            write_rest_again(&path, from).unwrap();
        }
        let (found, file) = (std::fs::read(&path).unwrap(), File::open(&path).unwrap());
        assert!(found == bytes);
        assert_eq!(dirty_kib(&file), 0);
    }
}
