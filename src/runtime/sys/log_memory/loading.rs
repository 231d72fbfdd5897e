//! Brings pages of a segment into memory before they are read. A page fault on a sector that the
//! disk cannot read would end the process with SIGBUS.

use std::ops::Range;

use memmap2::Advice;
use rialto_protocol::types::Position;

use super::super::sectors::{BLOCK_BYTES, cache_alone};
use super::{Segment, to_usize};

impl Segment {
    /// Loads the pages of these positions, as far as the file has them. Returns the first position
    /// that the disk cannot read, if there is one. Unless the log is in memory, this is a system
    /// call.
    #[doc(hidden)]
    #[must_use]
    pub fn first_unreadable(&self, range: Range<Position>) -> Option<Position> {
        let within = |at: Position| at.0.saturating_sub(self.start).min(self.map.len() as u64);
        let from = within(range.start);
        let to = within(range.end);
        if self.log.is_volatile || from >= to || self.populate(from..to) {
            return None;
        }
        let is_readable = |block: u64| {
            self.populate(block..block + 1)
                || cache_alone(&self.file, block).is_ok() && self.populate(block..block + 1)
        };
        let mut blocks = (from / BLOCK_BYTES..to.div_ceil(BLOCK_BYTES)).map(|it| it * BLOCK_BYTES);
        let block = blocks.find(|block| !is_readable(*block))?;
        Some(Position(self.start + block.max(from)))
    }

    /// Whether reading these offsets raises no SIGBUS. Linux before 5.14 cannot tell.
    fn populate(&self, Range { start, end }: Range<u64>) -> bool {
        let advised =
            self.map.advise_range(Advice::PopulateRead, to_usize(start), to_usize(end - start));
        !advised.is_err_and(|error| error.raw_os_error() == Some(libc::EFAULT))
    }
}
