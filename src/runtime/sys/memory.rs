//! Memory hints: prefetches, huge pages, and saving memory. They affect only speed and memory use,
//! never values.

use std::sync::atomic::{AtomicBool, Ordering};

use zerocopy::FromZeros;

/// Whether memory is allocated only when it is used.
static IS_SPARING: AtomicBool = AtomicBool::new(false);

/// Makes this process save memory from now on: memory is not written before it is needed, and there
/// are no huge pages. This also applies to processes that it starts.
pub fn spare() {
    IS_SPARING.store(true, Ordering::Relaxed);
    let _may_use_huge_pages = rustix::thread::disable_transparent_huge_pages(true);
    #[cfg(target_env = "gnu")]
    map_large_blocks();
}

/// Makes the allocator map each block of at least 16 KiB separately, and not keep free memory for
/// such blocks. New pages are zero without being written; in reused memory the allocator would have
/// to write the zeroes.
#[cfg(target_env = "gnu")]
fn map_large_blocks() {
    for (option, bytes) in [(libc::M_MMAP_THRESHOLD, 16 << 10), (libc::M_TOP_PAD, 0)] {
        // SAFETY: takes only numbers, and affects only later allocations.
        unsafe { libc::mallopt(option, bytes) };
    }
}

/// Whether [`spare`] was called.
pub(crate) fn is_sparing() -> bool {
    IS_SPARING.load(Ordering::Relaxed)
}

/// Returns `count` zeroes in memory whose pages are mapped only when they are used. The zeroes are
/// not written, because the system provides pages of zeroes.
#[must_use]
pub fn spare_zeroes<T: FromZeros>(count: usize) -> Vec<T> {
    /// No supported system has larger pages.
    const PAGE_BYTES: usize = 64 << 10;
    let mut memory = Vec::<T>::with_capacity(count);
    let first: *mut u8 = memory.as_mut_ptr().cast();
    let bytes = count * size_of::<T>();
    let before = first.align_offset(PAGE_BYTES).min(bytes);
    let whole = (bytes - before) / PAGE_BYTES * PAGE_BYTES;
    let pages = first.wrapping_add(before);
    // SAFETY: the range is within the new allocation, which nothing refers to yet. Allocators use
    // private anonymous memory, whose pages read as zeroes after this call.
    let given_back =
        whole > 0 && unsafe { libc::madvise(pages.cast(), whole, libc::MADV_DONTNEED) } == 0;
    let written = if given_back { [0..before, before + whole..bytes] } else { [0..bytes, 0..0] };
    for part in written {
        // SAFETY: the part is within the allocation.
        unsafe { std::ptr::write_bytes(first.wrapping_add(part.start), 0, part.len()) };
    }
    // SAFETY: there is room for `count` elements. All their bytes are zero, which is valid for `T`.
    unsafe { memory.set_len(count) };
    memory
}

/// Maps the pages of the first `count` elements for which `memory` has room, and changes no byte.
/// Returns `false` if the kernel cannot do this: Linux before 5.14.
pub(super) fn map_pages<T>(memory: &mut Vec<T>, count: usize) -> bool {
    /// The smallest pages.
    const PAGE_BYTES: usize = 4 << 10;
    let bytes = count.min(memory.capacity()) * size_of::<T>();
    let before = memory.as_mut_ptr() as usize % PAGE_BYTES;
    let from = memory.as_mut_ptr().wrapping_byte_sub(before);
    // SAFETY: the allocator has mapped every page in which a byte of `memory` lies, and this advice
    // changes no contents, so it does not matter what else lies in the first and the last page.
    bytes == 0
        || unsafe { libc::madvise(from.cast(), before + bytes, libc::MADV_POPULATE_WRITE) } == 0
}

/// Prefetches the cache line at the start of `place`. Takes one instruction and does not wait.
#[inline]
pub fn prefetch<T>(place: &T) {
    prefetch_at(std::ptr::from_ref(place));
}

/// Prefetches the element of `slice` at this index, which may be out of range.
#[inline]
pub fn prefetch_in<T>(slice: &[T], index: usize) {
    prefetch_at(slice.as_ptr().wrapping_add(index));
}

/// As [`prefetch`], for an address that need not be valid.
#[inline]
pub fn prefetch_at<T>(place: *const T) {
    cfg_select! {
        target_arch = "x86_64" => {
            use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
            // SAFETY: a prefetch has no visible effect and does not fault at any address.
            unsafe { _mm_prefetch::<_MM_HINT_T0>(place.cast()) };
        }
        _ => { let _ = place; }
    }
}

/// Requests huge pages for the whole capacity of `memory`. If the kernel refuses, it uses small
/// pages.
pub fn prefer_huge_pages<T>(memory: &Vec<T>) {
    const PAGE_BYTES: usize = 2 << 20;
    if is_sparing() {
        return;
    }
    let start = memory.as_ptr() as usize;
    let end = start + memory.capacity() * size_of::<T>();
    let from = start.next_multiple_of(PAGE_BYTES);
    let to = end / PAGE_BYTES * PAGE_BYTES;
    if from >= to {
        return;
    }
    let from: *const T = memory.as_ptr().wrapping_byte_add(from - start);
    let bytes = to - (from as usize);
    // SAFETY: the range is within an allocation of `memory`, and this advice does not change its
    // contents. The result is ignored, because the program works with or without huge pages.
    unsafe { libc::madvise(from.cast_mut().cast(), bytes, libc::MADV_HUGEPAGE) };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hints_do_not_change_memory() {
        let mut numbers: Vec<u64> = Vec::with_capacity(1 << 20);
        prefer_huge_pages(&numbers);
        numbers.extend(0..1 << 20);
        prefer_huge_pages(&numbers);
        prefetch(&numbers[7]);
        prefetch_in(&numbers, usize::MAX);
        prefetch_at(std::ptr::dangling::<u64>());
        assert!(numbers.iter().zip(0..).all(|(&number, expected)| number == expected));
        prefer_huge_pages(&Vec::<u64>::new());
    }

    #[test]
    fn spare_zeroes_are_zeroes_in_memory_that_was_in_use() {
        for count in [0, 1, 3, 5_000, 100_000, 1 << 20] {
            drop(std::hint::black_box(vec![7_u64; count]));
            let mut zeroes: Vec<u64> = spare_zeroes(count);
            assert!(zeroes.len() == count && zeroes.iter().all(|&zero| zero == 0));
            zeroes.fill(9);
            assert!(map_pages(&mut zeroes, count) && zeroes.iter().all(|&nine| nine == 9));
        }
    }
}
