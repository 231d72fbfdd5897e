//! Prefaulted memory. The system maps a page when it is first written, which takes longer than an
//! order may. A process that saves memory does not prefault it.

use std::hint::black_box;

use zerocopy::FromZeros;

pub use super::memory::spare_zeroes;
use super::memory::{is_sparing, map_pages, prefer_huge_pages};

/// Returns `count` copies of `value` in memory whose pages are all mapped, with huge pages if
/// possible.
#[must_use]
pub fn prefaulted<T: Clone>(value: T, count: usize) -> Vec<T> {
    let mut memory = Vec::with_capacity(count);
    prefer_huge_pages(&memory);
    // Hides from the compiler that the memory is new. Otherwise it could replace writing zeroes by
    // an allocation of zeroed pages, which are not mapped yet.
    black_box(&mut memory);
    memory.resize(count, value);
    memory
}

/// Returns `count` zeroes in memory whose pages are all mapped.
#[must_use]
pub fn zeroes<T: FromZeros + Clone>(count: usize) -> Vec<T> {
    let mut memory = spare_zeroes(count);
    if !is_sparing() {
        prefer_huge_pages(&memory);
        if !map_pages(&mut memory, count) {
            black_box(&mut memory).fill(T::new_zeroed());
        }
    }
    memory
}

/// Returns an empty vector with capacity for `count` elements, in memory whose pages are all
/// mapped. `value` may be anything.
#[must_use]
pub fn prefaulted_room<T: Clone>(value: T, count: usize) -> Vec<T> {
    prefaulted_part(value, count, count)
}

/// As [`prefaulted_room`], with capacity for `room` elements, of which only the first `count` are
/// in mapped pages. Later elements cause page faults when they are first written.
#[must_use]
pub fn prefaulted_part<T: Clone>(value: T, count: usize, room: usize) -> Vec<T> {
    let mut memory = Vec::with_capacity(room);
    if is_sparing() {
        return memory;
    }
    prefer_huge_pages(&memory);
    if !map_pages(&mut memory, count) {
        black_box(&mut memory);
        memory.resize(count.min(room), value);
        black_box(&mut memory);
        memory.clear();
    }
    memory
}

/// Maps all pages for which `memory` has room, and changes no byte. Needs Linux 5.14.
pub fn prefault<T>(memory: &mut Vec<T>) {
    prefer_huge_pages(memory);
    map_pages(memory, usize::MAX);
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// The number of page faults of this thread that needed no disk.
    fn faults() -> u64 {
        let stat = fs::read_to_string("/proc/thread-self/stat").unwrap();
        let (_, after_the_name) = stat.rsplit_once(") ").unwrap();
        after_the_name.split(' ').nth(7).unwrap().parse().unwrap()
    }

    #[test]
    fn prefaulted_memory_causes_no_faults_when_it_is_used() {
        const PAGE_BYTES: usize = 4_096;
        const PAGES: usize = 16_384;
        let made = faults();
        let mut memory = prefaulted([0_u64; PAGE_BYTES / 8], PAGES);
        let before = faults();
        for page in &mut memory {
            page[7] = black_box(1);
        }
        let touched = faults() - before;
        // With huge pages, one fault maps 2 MiB.
        assert!(before - made >= 16, "{} faults while it was allocated", before - made);
        assert!(touched < 8, "{touched} faults while it was used");
    }
}
