//! Restores the order of the wire from the kernel's receive timestamps.
//!
//! A poll reads every socket that was ready at its start. Input that is younger than that start
//! waits for the next poll, because a socket that was not read may have something older.

use std::collections::VecDeque;

use rialto_protocol::types::Nanos;
use rialto_runtime::agent::{SystemClock, real_time, steady_time};

use crate::Arrival;

/// A smaller change of the wall clock's offset is an error of reading, and no step.
const STEP_MIN: Nanos = Nanos::from_micros(5);

#[derive(Clone, Copy, Debug)]
struct Entry {
    /// In steady time.
    time: Nanos,
    /// Orders reads with equal times.
    number: u64,
    /// The start of the poll that has read it.
    read_at: Nanos,
    /// The number of bytes is that of this read.
    arrival: Arrival,
}

/// The reads that are not reported yet.
#[derive(Debug, Default)]
pub(super) struct Reorder {
    entries: VecDeque<Entry>,
    reads: u64,
    /// How far the wall clock is ahead of steady time, modulo 2^64: now, and before its last step.
    offsets: [u64; 2],
    /// The start of the last poll.
    now: Nanos,
    /// The last poll releases the reads up to this time.
    cutoff: Nanos,
    /// The watermark before the last poll. No arrival gets an earlier time.
    floor: Nanos,
}

impl Reorder {
    pub(super) fn new(capacity: usize) -> Self {
        Self { entries: VecDeque::with_capacity(capacity), ..Self::default() }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn is_full(&self) -> bool {
        self.entries.len() == self.entries.capacity()
    }

    pub(super) fn clear(&mut self) {
        self.entries.clear();
    }

    /// All that arrived up to this time has been read.
    pub(super) fn watermark(&self) -> Nanos {
        self.floor.max(self.cutoff)
    }

    pub(super) fn begin_poll(&mut self, now: Nanos) {
        self.floor = self.watermark();
        self.now = now;
        self.cutoff = now;
    }

    /// Adds a read. Without a timestamp it counts as having arrived just now.
    pub(super) fn push(&mut self, arrival: Arrival, stamp: Option<Nanos>) {
        let steady = steady_time();
        // An interruption between two readings looks like a step, so the clock is read again with
        // more care before the offset changes.
        if self.has_stepped(steady, real_time()) {
            self.set_clock(steady, SystemClock::default().at(steady));
        }
        self.push_at(arrival, stamp, steady);
    }

    /// Whether the wall clock was set since its offset was noted.
    fn has_stepped(&self, steady: Nanos, wall: Nanos) -> bool {
        wall.0.wrapping_sub(self.offsets[0]).abs_diff(steady.0) > STEP_MIN.0
    }

    fn set_clock(&mut self, steady: Nanos, wall: Nanos) {
        if self.has_stepped(steady, wall) {
            self.offsets = [wall.0.wrapping_sub(steady.0), self.offsets[0]];
        }
    }

    fn push_at(&mut self, arrival: Arrival, stamp: Option<Nanos>, steady: Nanos) {
        // A timestamp may be from either side of a step. The right offset puts it after the last
        // poll, and not into the future.
        let error = |time: &Nanos| self.floor.since(*time).max(time.since(steady));
        let time = stamp.and_then(|Nanos(stamp)| {
            self.offsets.iter().map(|offset| Nanos(stamp.wrapping_sub(*offset))).min_by_key(error)
        });
        self.reads += 1;
        let time = time.unwrap_or(steady);
        self.entries.push_back(Entry { time, number: self.reads, read_at: self.now, arrival });
    }

    /// The socket of the last read has more, so younger reads must wait.
    pub(super) fn cut_off(&mut self) {
        self.cutoff = self.entries.back().map_or(self.now, |last| last.time.min(self.now));
    }

    /// Sorts the reads by their time of arrival.
    pub(super) fn end_poll(&mut self) {
        if self.entries.len() > 1 {
            self.entries.make_contiguous().sort_unstable_by_key(|entry| (entry.time, entry.number));
        }
    }

    /// The oldest read that nothing unread can precede.
    pub(super) fn pop(&mut self) -> Option<(Arrival, Nanos)> {
        let &Entry { time, read_at, arrival, .. } = self.entries.front()?;
        // Whatever the clocks say, an earlier poll's read is older than this poll.
        let time = if read_at == self.now { time } else { time.min(self.now) };
        if time > self.cutoff {
            return None;
        }
        self.entries.pop_front();
        if self.entries.is_empty() {
            // Starts again at the front of the memory, which is in the cache.
            self.entries.clear();
        }
        Some((arrival, time.max(self.floor)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ConnectionId;

    /// Times are in milliseconds. Returns the lengths of the released reads, and their times.
    fn poll(reorder: &mut Reorder, now: u64, reads: &[(usize, u64)]) -> Vec<(usize, u64)> {
        let millis = Nanos::from_millis;
        reorder.begin_poll(millis(now));
        for &(length, stamp) in reads {
            let arrival = Arrival::Bytes {
                connection: ConnectionId { slot: 0, generation: 0 },
                unread: length,
            };
            reorder.push_at(arrival, Some(millis(stamp)), millis(now + 3));
        }
        reorder.end_poll();
        let described = |(arrival, time): (Arrival, Nanos)| match arrival {
            Arrival::Bytes { unread: length, .. } => (length, time.0 / 1_000_000),
            Arrival::Datagram => unreachable!(),
        };
        std::iter::from_fn(|| reorder.pop()).map(described).collect()
    }

    #[test]
    fn a_read_that_is_younger_than_its_poll_waits_for_the_other_sockets() {
        let mut reorder = Reorder::new(8);
        assert_eq!(poll(&mut reorder, 10, &[(4, 12), (2, 9), (1, 8)]), [(1, 8), (2, 9)]);
        assert_eq!(poll(&mut reorder, 20, &[(3, 11)]), [(3, 11), (4, 12)]);
    }

    #[test]
    fn a_step_of_the_clock_between_two_arrivals_keeps_their_order_and_their_times() {
        for wall in [4_010, 6_010] {
            let mut reorder = Reorder::new(8);
            poll(&mut reorder, 5_000, &[]);
            reorder.set_clock(Nanos::from_millis(5_010), Nanos::from_millis(wall));
            let released = poll(&mut reorder, 5_010, &[(2, wall - 3), (1, 5_002)]);
            assert_eq!(released, [(1, 5_002), (2, 5_007)]);
        }
    }

    #[test]
    fn timestamps_of_another_clock_keep_their_order_and_wait_one_poll_at_most() {
        let mut reorder = Reorder::new(8);
        assert_eq!(poll(&mut reorder, 100, &[(2, 9_002), (1, 9_001)]), []);
        assert_eq!(poll(&mut reorder, 110, &[]), [(1, 110), (2, 110)]);
        assert_eq!(poll(&mut reorder, 120, &[(4, 8), (3, 7)]), [(3, 110), (4, 110)]);
    }
}
