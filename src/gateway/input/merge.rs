//! A gateway's part in the node's single order of arrival; see [`Watermarks`].
//!
//! A DPDK device has no timestamps, so a frame that has waited in it seems younger than it is, and
//! arrivals at sockets would pass it. They therefore wait until each such device was drained, and
//! take the time of that poll.

use std::sync::Arc;

use rialto_net::TimestampSource;
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::{Hold, Progress, Watermarks};

use super::arrivals::ArrivalQueue;

/// The position of a gateway among a node's gateways for brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MergePosition {
    /// The index of its marks in the [`Progress`], and of its ring at the sequencer.
    pub index: usize,
    /// The number of shards of the trading port, which are the first gateways.
    pub shards: usize,
}

impl MergePosition {
    const fn is_shard(self) -> bool {
        self.index < self.shards
    }
}

/// Publishes this gateway's watermarks, and holds its arrivals back according to the others'.
#[derive(Debug)]
pub(crate) struct Merge {
    /// `None` if the gateway is merged with no other.
    position: Option<MergePosition>,
    /// The source of the times of this gateway's arrivals, if its transport has one.
    timestamps: TimestampSource,
    /// Bounds the wait for each shard of the trading port.
    holds: Box<[Hold]>,
    progress: Arc<Progress>,
    /// Until this time a throttled session may have unread input.
    pub(crate) throttled_until: Nanos,
}

impl Merge {
    pub(crate) fn new(
        position: Option<MergePosition>,
        timestamps: TimestampSource,
        progress: Arc<Progress>,
    ) -> Self {
        let shards = position.map_or(0, |position| position.shards);
        let holds = vec![Hold::default(); shards].into();
        Self { position, timestamps, holds, progress, throttled_until: Nanos::ZERO }
    }

    #[inline]
    fn own_marks(&self) -> Option<&Watermarks> {
        self.progress.gateways.get(self.position?.index)
    }

    /// Shows that this gateway is alive, so that the wait for it goes on.
    #[inline]
    pub(crate) fn publish_heartbeat(&self, now: Nanos) {
        if let Some(marks) = self.own_marks() {
            marks.heartbeat.set(now.0);
        }
    }

    /// Whether the other gateways have read all that had arrived at `time`.
    pub(crate) fn have_others_read(&self, time: Nanos) -> bool {
        let Some(position) = self.position else { return true };
        self.progress.gateways.iter().enumerate().all(|(index, marks)| {
            index == position.index || marks.polled.get().min(marks.caught_up.get()) >= time.0
        })
    }

    /// Releases the new arrivals that no frame in another gateway's device can precede.
    #[inline]
    pub(crate) fn release(&mut self, arrivals: &mut ArrivalQueue, now: Nanos) {
        let Some(oldest) = arrivals.oldest_held() else { return };
        let mut cutoff = Nanos::MAX;
        let mut time_min = Nanos::ZERO;
        // Only the other gateways wait for the shards, never a shard itself.
        if self.position.is_some_and(|position| !position.is_shard()) {
            for (shard, hold) in self.progress.gateways.iter().zip(&mut self.holds) {
                let drained = Nanos(shard.drained.get());
                if limits_release(drained, oldest, hold, now) {
                    cutoff = cutoff.min(drained);
                    time_min = time_min.max(drained);
                }
            }
        }
        arrivals.release(cutoff, time_min);
    }

    /// Publishes the marks. The commands of this duty cycle must be in the ring by now.
    ///
    /// The transport has reported all that arrived up to `watermark`. `is_idle` says that this duty
    /// cycle has neither received nor read anything.
    #[inline]
    pub(crate) fn publish(
        &self,
        arrivals: &ArrivalQueue,
        watermark: Nanos,
        is_idle: bool,
        now: Nanos,
    ) {
        let Some(marks) = self.own_marks() else { return };
        if self.position.is_some_and(MergePosition::is_shard) {
            // With receive timestamps, input that is still in a socket will be dated back, at most
            // to just after the watermark.
            let has_timestamps = self.timestamps == TimestampSource::Kernel;
            let unpolled = if has_timestamps { watermark.after(Nanos(1)) } else { Nanos::ZERO };
            marks.unread.update(arrivals.oldest().unwrap_or(unpolled).0);
            if self.timestamps == TimestampSource::Poll {
                marks.drained.set(watermark.0);
            }
        }
        marks.polled.set(watermark.min(now).0);
        let is_empty = arrivals.is_empty() && arrivals.oldest_held().is_none();
        if is_idle && is_empty && now > self.throttled_until {
            marks.caught_up.set(now.0);
        }
    }
}

/// Whether a shard whose device was last drained at `drained` limits the release of the held
/// arrivals, of which the first came at `oldest`.
#[inline]
fn limits_release(drained: Nanos, oldest: Nanos, hold: &mut Hold, now: Nanos) -> bool {
    // The shard is up to date. The arrivals up to its poll are released, with that poll's time.
    if drained >= oldest {
        return true;
    }
    // The shard has no DPDK device, so its input has timestamps and cannot be passed.
    if drained == Nanos::ZERO {
        return false;
    }
    // The shard lags. The arrivals wait for it, unless it hangs.
    hold.lasts(drained.0, now)
}
