//! Received packet buffers. DPDK delivers them in bursts.
//!
//! A burst, not each buffer, counts as a user of the pool, which saves atomic operations per frame.

use std::sync::Arc;

use dpdk_sys::rialto_mbuf;

use super::Mempool;

/// Up to [`Burst::MAX`] received frames, oldest first. Unread frames are freed on drop.
#[derive(Debug)]
pub struct Burst {
    /// `mbufs[first..count]` belong to this value.
    mbufs: [*mut rialto_mbuf; Burst::MAX],
    first: usize,
    count: usize,
    /// Whether `next_frame` has returned `mbufs[first]`.
    shown: bool,
    // Keeps the memory of the buffers alive.
    _pool: Arc<Mempool>,
}

/// The result of a port's check of a frame's checksums.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameChecksum {
    /// The port did not check them.
    Unknown,
    /// All checksums are right.
    Right,
    /// A checksum is wrong.
    Wrong,
}

impl Burst {
    /// The maximum number of frames in a burst.
    pub const MAX: usize = 32;

    /// Takes ownership of the first `count` of `mbufs`, which the driver gave to the caller.
    pub(super) fn new(
        mbufs: [*mut rialto_mbuf; Self::MAX],
        count: usize,
        pool: &Arc<Mempool>,
    ) -> Self {
        assert!(count <= Self::MAX);
        Self { mbufs, first: 0, count, shown: false, _pool: Arc::clone(pool) }
    }

    /// Frees the frame that was returned last, and returns the next one.
    pub fn next_frame(&mut self) -> Option<&[u8]> {
        if self.shown {
            self.shown = false;
            self.free_first();
        }
        if self.first == self.count {
            return None;
        }
        self.shown = true;
        let mbuf = self.mbufs[self.first];
        // SAFETY: `mbufs[first..count]` belong to `self` and are not freed yet.
        let data = unsafe { dpdk_sys::rialto_mbuf_data(mbuf) };
        // SAFETY: as above.
        let length = unsafe { dpdk_sys::rialto_mbuf_length(mbuf) };
        // SAFETY: a received buffer has `length` bytes from `data` on, written by the driver. Only
        // `self` uses the buffer. It is freed by the next call or by the drop, neither of which is
        // possible while the returned slice is borrowed.
        Some(unsafe { std::slice::from_raw_parts(data, usize::from(length)) })
    }

    /// The result of the port's checksum check for the next frame.
    #[must_use]
    pub fn next_checksum(&self) -> FrameChecksum {
        use dpdk_sys as c;

        let next = self.first + usize::from(self.shown);
        if next >= self.count {
            return FrameChecksum::Unknown;
        }
        // SAFETY: `mbufs[first..count]` belong to `self` and are not freed yet.
        let found = unsafe { c::rialto_mbuf_checksum(self.mbufs[next]) };
        match found {
            c::RIALTO_CHECKSUM_RIGHT => FrameChecksum::Right,
            c::RIALTO_CHECKSUM_WRONG => FrameChecksum::Wrong,
            _ => FrameChecksum::Unknown,
        }
    }

    /// The arrival time of the next frame, in ticks of the port's clock; `None` without a
    /// timestamp.
    #[must_use]
    pub fn next_stamp(&self) -> Option<u64> {
        let next = self.first + usize::from(self.shown);
        if next >= self.count {
            return None;
        }
        let mut stamp = 0;
        // SAFETY: `mbufs[first..count]` belong to `self` and are not freed yet; `stamp` is valid
        // during the call.
        let stamped = unsafe { dpdk_sys::rialto_mbuf_stamp(self.mbufs[next], &raw mut stamp) };
        (stamped != 0).then_some(stamp)
    }

    fn free_first(&mut self) {
        let mbuf = self.mbufs[self.first];
        self.first += 1;
        // SAFETY: the buffer belonged to `self`, and moving `first` past it makes this its only
        // free. The pool is alive, since `self` holds it.
        unsafe { dpdk_sys::rialto_mbuf_free(mbuf) };
    }
}

impl Drop for Burst {
    fn drop(&mut self) {
        while self.first < self.count {
            self.free_first();
        }
    }
}
