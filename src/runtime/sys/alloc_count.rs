//! An allocator that counts heap allocations, for tests of code that must not allocate.
//!
//! It passes all calls to the system's allocator. It is the global allocator of some tests and
//! benchmarks, never of a node.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

/// The system's allocator, which counts on threads that run [`counted`].
#[derive(Clone, Copy, Debug, Default)]
pub struct CountingAllocator;

thread_local! {
    /// Whether this thread counts, and its counts. They are constant-initialised and have no
    /// destructor, so that access never allocates and is possible until the thread ends.
    static COUNTS: Cell<bool> = const { Cell::new(false) };
    static COUNT: Cell<u64> = const { Cell::new(0) };
    static BYTES: Cell<usize> = const { Cell::new(0) };
    static HELD: Cell<i64> = const { Cell::new(0) };
}

/// Runs `code`, and returns its result with the number of allocations that it made on this thread.
/// Counts only if [`CountingAllocator`] is the global allocator. Freed memory does not reduce the
/// number.
pub fn counted<R>(code: impl FnOnce() -> R) -> (R, u64) {
    let before = COUNT.get();
    let counted = COUNTS.replace(true);
    let result = code();
    COUNTS.set(counted);
    (result, COUNT.get() - before)
}

/// As [`counted`], with the number of bytes allocated. Freed memory does not reduce it.
pub fn counted_bytes<R>(code: impl FnOnce() -> R) -> (R, usize) {
    let before = BYTES.get();
    let (result, _) = counted(code);
    (result, BYTES.get() - before)
}

/// As [`counted`], with the change of the allocated memory in bytes; negative if more was freed
/// than allocated.
pub fn counted_held<R>(code: impl FnOnce() -> R) -> (R, i64) {
    let before = HELD.get();
    let (result, _) = counted(code);
    (result, HELD.get() - before)
}

/// Runs `code` without counting, inside code that is counted.
pub fn uncounted<R>(code: impl FnOnce() -> R) -> R {
    let counted = COUNTS.replace(false);
    let result = code();
    COUNTS.set(counted);
    result
}

fn count(bytes: usize) {
    if COUNTS.get() {
        COUNT.set(COUNT.get() + 1);
        BYTES.set(BYTES.get().saturating_add(bytes));
        HELD.set(HELD.get().saturating_add_unsigned(bytes as u64));
    }
}

fn uncount(bytes: usize) {
    if COUNTS.get() {
        HELD.set(HELD.get().saturating_sub_unsigned(bytes as u64));
    }
}

// SAFETY: every method passes its arguments to the same method of the system's allocator, which
// fulfils the contract, and returns its result. Counting accesses four thread-local cells and
// cannot unwind.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size());
        // SAFETY: the caller fulfils the contract of `alloc`, which is also that of the system's
        // allocator.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count(layout.size());
        // SAFETY: as for `alloc`.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(size);
        uncount(layout.size());
        // SAFETY: as for `alloc`; the pointer is from the system's allocator, like all pointers.
        unsafe { System.realloc(pointer, layout, size) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        uncount(layout.size());
        // SAFETY: as for `realloc`.
        unsafe { System.dealloc(pointer, layout) }
    }
}
