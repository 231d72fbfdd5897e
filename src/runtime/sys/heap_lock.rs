//! Locks the heap in memory, so that no order waits for a page that was swapped out.
//!
//! `mlockall` would also pin the mapped logs, which are larger than memory. So only the private
//! anonymous mappings are locked, and each page only once it is used: most of the heap is reserved
//! for limits that a venue never reaches.

use std::ffi::c_void;
use std::ops::Range;
use std::{fs, io, ptr};

use super::memory::is_sparing;

/// Locks the heap as far as it is mapped now, and returns the size of its mappings. A process that
/// saves memory locks nothing, because it could not give locked pages back to the kernel.
///
/// # Errors
/// An error of the operating system, mostly because `ulimit -l` is too low. Nothing is locked then,
/// so that the limit is left to DPDK.
pub fn lock_heap() -> io::Result<usize> {
    if is_sparing() {
        return Ok(0);
    }
    let maps = fs::read_to_string("/proc/self/maps")?;
    let heap: Vec<_> = maps.lines().filter_map(heap_range).collect();
    for (locked, range) in heap.iter().enumerate() {
        if let Err(error) = lock(range) {
            for earlier in &heap[..locked] {
                unlock(earlier);
            }
            return Err(error);
        }
    }
    Ok(heap.iter().map(Range::len).sum())
}

/// The addresses in a line of `/proc/self/maps`, if they are private, writable and of no file.
fn heap_range(line: &str) -> Option<Range<usize>> {
    let mut fields = line.split_whitespace();
    let (start, end) = fields.next()?.split_once('-')?;
    let permissions = fields.next()?;
    // The name follows the offset, the device and the inode.
    let is_anonymous = matches!(fields.nth(3), None | Some("[heap]"));
    let range = usize::from_str_radix(start, 16).ok()?..usize::from_str_radix(end, 16).ok()?;
    (permissions == "rw-p" && is_anonymous).then_some(range)
}

fn lock(range: &Range<usize>) -> io::Result<()> {
    // SAFETY: the call changes no byte, and the kernel checks the addresses.
    if unsafe { libc::mlock2(address(range), range.len(), libc::MLOCK_ONFAULT) } == 0 {
        return Ok(());
    }
    let error = io::Error::last_os_error();
    // `ENOMEM` means the limit, or that another thread has just unmapped a part of the range.
    if is_mapped(range) { Err(error) } else { Ok(()) }
}

fn is_mapped(range: &Range<usize>) -> bool {
    // SAFETY: as in `lock`. For anonymous memory the call only checks that all of it is mapped.
    unsafe { libc::msync(address(range), range.len(), libc::MS_ASYNC) == 0 }
}

fn unlock(range: &Range<usize>) {
    // SAFETY: as in `lock`.
    unsafe { libc::munlock(address(range), range.len()) };
}

const fn address(range: &Range<usize>) -> *mut c_void {
    ptr::without_provenance_mut(range.start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_private_writable_memory_without_a_file_is_heap() {
        let maps = "\
            1000-3000 rw-p 00000000 00:00 0          [heap]
            4000-5000 rw-p 00000000 00:00 0
            5000-6000 ---p 00000000 00:00 0
            6000-7000 rw-s 00000000 fe:00 1835       /var/lib/rialto/logs/events/00000003.seg
            7000-8000 rw-p 0001f000 fe:00 2204       /usr/lib/libc.so.6
            8000-9000 rw-p 00000000 00:00 0          [stack]";
        let heap: Vec<_> = maps.lines().filter_map(heap_range).collect();
        assert_eq!(heap, [0x1000..0x3000, 0x4000..0x5000]);
    }
}
