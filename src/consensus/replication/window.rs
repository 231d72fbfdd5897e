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

/// The window of one host.
#[derive(Debug)]
pub(crate) struct Window {
    size: u64,
    /// The appends in flight, oldest first.
    appends: VecDeque<Append>,
    /// The sum of their bytes.
    pub(crate) in_flight: u64,
    round: Option<Round>,
    round_trip_min: Nanos,
    /// Whether the line has dropped a full window. The window then grows more slowly.
    has_lost: bool,
}

/// An append that is not acknowledged yet.
#[derive(Debug)]
struct Append {
    last_index: u64,
    bytes: u64,
}

/// The time from sending an append to its acknowledgement.
#[derive(Debug)]
struct Round {
    /// The last frame of that append.
    index: u64,
    began: Nanos,
    /// Bytes acknowledged since the round began.
    delivered: u64,
    /// Whether the append filled the window. Otherwise the round shows the market's rate, and not
    /// the line's.
    was_full: bool,
}

impl Default for Window {
    fn default() -> Self {
        Self {
            size: BYTES_FIRST,
            appends: VecDeque::new(),
            in_flight: 0,
            round: None,
            round_trip_min: Nanos::MAX,
            has_lost: false,
        }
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
        self.appends.push_back(Append { last_index: index, bytes });
        self.in_flight += bytes;
        let was_full = !self.has_room();
        // The append that fills the window measures how long all of it takes.
        if self.round.as_ref().is_none_or(|round| was_full && !round.was_full) {
            self.round = Some(Round { index, began: now, delivered: 0, was_full });
        }
    }

    /// The host has the frames up to `matched`.
    pub(crate) fn acknowledge(&mut self, now: Nanos, matched: u64) {
        while let Some(append) = self.appends.pop_front_if(|append| append.last_index <= matched) {
            self.in_flight -= append.bytes;
            if let Some(round) = &mut self.round {
                round.delivered += append.bytes;
            }
        }
        assert_eq!(self.appends.is_empty(), self.in_flight == 0);
        if let Some(round) = self.round.take_if(|round| round.index <= matched) {
            self.end_round(now, &round);
        }
    }

    /// Adapts the window to the round trip and the bandwidth that `round` has measured.
    fn end_round(&mut self, now: Nanos, round: &Round) {
        let took = now.since(round.began);
        // The smallest window queues little, so it also shows a route that has become longer.
        self.round_trip_min =
            if self.size == BYTES_MIN { took } else { took.min(self.round_trip_min) };
        if round.was_full {
            let delay = self.round_trip_min.after(SLACK);
            let target = round.delivered.saturating_mul(2 * delay.0) / took.0.max(1);
            let growth_max = if self.has_lost { self.size / 4 } else { self.size };
            let size = target.clamp(self.size / 2, self.size + growth_max);
            self.size = size.clamp(BYTES_MIN, BYTES_MAX);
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
        self.in_flight = 0;
        self.round = None;
    }
}
