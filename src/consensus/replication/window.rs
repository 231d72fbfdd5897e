//! The congestion window of the frames that go to one host, in bytes.
//!
//! It aims at twice the bandwidth-delay product, as BBR does: that fills a long, fast line, and
//! queues only one more round trip on a slow one. A loss halves it.

use std::collections::VecDeque;

use rialto_protocol::types::Nanos;

const BYTES_MIN: u64 = 32 << 10;
const BYTES_FIRST: u64 = 128 << 10;
/// A quarter of a receiver's staging area: 1.3 Gbit/s at a round trip of 100 ms.
const BYTES_MAX: u64 = 16 << 20;
/// Added to the round trip, for the time until either host gets to its messages.
const SLACK: Nanos = Nanos::from_millis(2);

#[derive(Debug)]
pub(crate) struct Window {
    size: u64,
    /// The last index and the bytes of each append in flight, and their sum.
    appends: VecDeque<(u64, u64)>,
    pub(crate) in_flight: u64,
    round: Option<Round>,
    round_trip_min: Nanos,
    has_lost: bool,
}

/// The time from sending an append to its acknowledgement.
#[derive(Debug)]
struct Round {
    index: u64,
    began: Nanos,
    delivered: u64,
    /// Otherwise the round shows the market's rate, and not the line's.
    was_full: bool,
}

impl Default for Window {
    fn default() -> Self {
        let (appends, in_flight, round, has_lost) = Default::default();
        Self { size: BYTES_FIRST, appends, in_flight, round, round_trip_min: Nanos::MAX, has_lost }
    }
}

impl Window {
    pub(crate) const fn has_room(&self) -> bool {
        self.in_flight < self.size
    }

    /// An append ends once it has this many bytes, by which it can exceed the window.
    pub(crate) fn append_bytes(&self) -> u64 {
        self.size.min(BYTES_FIRST) / 4
    }

    /// An append up to `index` has left.
    pub(crate) fn add(&mut self, now: Nanos, index: u64, bytes: u64) {
        self.appends.push_back((index, bytes));
        self.in_flight += bytes;
        let was_full = !self.has_room();
        // The append that fills the window measures how long all of it takes.
        if self.round.as_ref().is_none_or(|round| was_full && !round.was_full) {
            self.round = Some(Round { index, began: now, delivered: 0, was_full });
        }
    }

    /// The host has the frames up to `matched`.
    pub(crate) fn acknowledge(&mut self, now: Nanos, matched: u64) {
        while let Some((_, bytes)) = self.appends.pop_front_if(|(index, _)| *index <= matched) {
            self.in_flight -= bytes;
            self.round.iter_mut().for_each(|round| round.delivered += bytes);
        }
        let Some(round) = self.round.take_if(|round| round.index <= matched) else { return };
        let took = now.since(round.began);
        // The smallest window queues little, so it also shows a route that has become longer.
        self.round_trip_min =
            if self.size == BYTES_MIN { took } else { took.min(self.round_trip_min) };
        if round.was_full {
            let aim = round.delivered.saturating_mul(2 * self.round_trip_min.after(SLACK).0)
                / took.0.max(1);
            let most = self.size + self.size / if self.has_lost { 4 } else { 1 };
            self.size = aim.clamp(self.size / 2, most).clamp(BYTES_MIN, BYTES_MAX);
        }
    }

    /// All that is in flight will be sent again.
    pub(crate) fn lose(&mut self) {
        if self.in_flight > self.size / 2 {
            // A window that never changed has met a host that was away.
            self.has_lost |= self.size != BYTES_FIRST;
            self.size = BYTES_MIN.max(self.size / 2);
        }
        self.appends.clear();
        (self.in_flight, self.round) = (0, None);
    }
}
