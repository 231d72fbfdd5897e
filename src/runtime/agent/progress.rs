//! How far the stages of a node have come, for the gateways that must wait for them.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use super::Watermarks;

/// The state that all stages share. Each mark has one writer.
#[derive(Debug, Default)]
pub struct Progress {
    /// The index of the last frame that the sequencer has appended.
    pub sequenced: Mark,
    /// The index of the last frame whose events are in the event log.
    pub applied: Mark,
    /// The position in the event log up to which the feed's datagrams are in their ring.
    pub encoded: Mark,
    /// The position in the event log up to which trades may be reported to their owners.
    pub public: Mark,
    /// In a cluster: the steady time at which the leader last heard a quorum of the voters.
    pub quorum_heard: Mark,
    /// The number of the brokers' gateways that take no logins yet. Each counts itself.
    pub closed_gateways: AtomicUsize,
    /// Whether a trading day is overdue to end or start. A gateway that begins to serve brokers
    /// holds their logins until it is not.
    pub is_day_overdue: AtomicBool,
    /// The watermarks of the brokers' gateways, in the order of the sequencer's first rings. Empty
    /// if there is only one such gateway.
    pub gateways: Box<[Watermarks]>,
}

impl Progress {
    /// For a node with this many gateways for brokers.
    #[must_use]
    pub fn of_gateways(count: usize) -> Self {
        let merged = if count > 1 { count } else { 0 };
        let gateways = (0..merged).map(|_| Watermarks::default()).collect();
        Self { gateways, ..Self::default() }
    }
}

/// A number that threads share, in a cache line of its own.
#[derive(Debug, Default)]
#[repr(align(64))]
pub struct Mark(AtomicU64);

impl Mark {
    /// Sets the mark. A thread that sees it also sees all that was written before.
    #[inline]
    pub fn set(&self, value: u64) {
        self.0.store(value, Ordering::Release);
    }

    /// As [`Mark::set`], but an unchanged mark stays in the caches of its readers.
    #[inline]
    pub fn update(&self, value: u64) {
        if self.get() != value {
            self.set(value);
        }
    }

    /// The mark now.
    #[inline]
    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Acquire)
    }
}
