//! Grows the heap of the replica's thread in advance. The buffers of consensus grow with the
//! longest burst so far, and the allocator would otherwise ask the kernel for each step.

use std::hint::black_box;

/// Blocks of this size come from the thread's heap; the allocator maps larger ones separately.
const BLOCK_BYTES: usize = 64 << 10;
/// 8 MiB: twice the payloads of a burst of the largest frames.
const BLOCKS: usize = 128;

/// Free memory that the allocator keeps for a thread.
#[derive(Debug)]
pub(crate) struct HeapReserve {
    is_wanted: bool,
    /// The last block. The allocator returns only the end of a heap to the kernel, so the freed
    /// blocks before this one stay.
    _last: Option<Vec<u8>>,
}

impl HeapReserve {
    /// A reserve that is made by the first [`HeapReserve::make`], if it is wanted at all.
    pub(super) const fn new(is_wanted: bool) -> Self {
        Self { is_wanted, _last: None }
    }

    /// Makes the reserve for the calling thread, unless that is done.
    pub(super) fn make(&mut self) {
        if self.is_wanted {
            let mut blocks: Vec<_> = (0..BLOCKS).map(|_| black_box(vec![1; BLOCK_BYTES])).collect();
            *self = Self { is_wanted: false, _last: blocks.pop() };
        }
    }
}
