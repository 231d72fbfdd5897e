//! A gateway's part in the node's one order of arrival; see [`Watermarks`].
//!
//! A DPDK port has no timestamps, so a frame that has waited in the device seems younger than it
//! is. Arrivals at sockets would pass it. They therefore wait until each such device was drained,
//! and take the time of that poll.

use std::sync::Arc;

use rialto_net::Dating;
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::{Hold, Progress, Watermarks};

use super::arrivals::Arrivals;

/// The gateway's position among the node's.
#[derive(Debug, Default)]
pub(super) struct Merge {
    /// The index of its marks and of its ring; `None` if it is merged with no other.
    index: Option<usize>,
    /// One for each shard of the trading port. These are the first gateways.
    holds: Box<[Hold]>,
    progress: Arc<Progress>,
    /// Until this time a throttled session may have unread input.
    pub(super) throttled_until: Nanos,
}

impl Merge {
    pub(super) fn new(index: usize, shards: usize, progress: Arc<Progress>) -> Self {
        let holds = vec![Hold::default(); shards].into();
        Self { index: Some(index), holds, progress, throttled_until: Nanos::ZERO }
    }

    #[inline]
    pub(super) fn own(&self) -> Option<&Watermarks> {
        self.progress.gateways.get(self.index?)
    }

    /// Whether the other gateways have read all that had arrived at `time`.
    pub(super) fn have_others_read(&self, Nanos(time): Nanos) -> bool {
        self.progress.gateways.iter().enumerate().all(|(index, marks)| {
            Some(index) == self.index || marks.polled.get().min(marks.caught_up.get()) >= time
        })
    }

    /// Releases the new arrivals that no frame in another gateway's device can precede.
    #[inline]
    pub(super) fn release(&mut self, arrivals: &mut Arrivals, now: Nanos) {
        let Some(oldest) = arrivals.oldest_held() else { return };
        let (mut cutoff, mut date) = (Nanos::MAX, Nanos::ZERO);
        if self.index >= Some(self.holds.len()) {
            for (shard, hold) in self.progress.gateways.iter().zip(&mut self.holds) {
                let drained = Nanos(shard.drained.get());
                if drained >= oldest || (drained != Nanos::ZERO && hold.lasts(drained.0, now)) {
                    (cutoff, date) = (cutoff.min(drained), date.max(drained));
                }
            }
        }
        arrivals.release(cutoff, date);
    }

    /// Publishes the marks, after the commands of this duty cycle are in the ring. A shard also
    /// answers for what may have come since the `watermark` of its transport.
    #[inline]
    pub(super) fn publish(
        &self,
        arrivals: &Arrivals,
        (dating, watermark): (Option<Dating>, Nanos),
        work: usize,
        now: Nanos,
    ) {
        let Some(own) = self.own() else { return };
        if self.index < Some(self.holds.len()) {
            let unpolled = (dating == Some(Dating::Timestamp)).then(|| watermark.after(Nanos(1)));
            let unread = arrivals.oldest().or(unpolled);
            own.unread.update(unread.unwrap_or(Nanos::ZERO).0);
            if dating == Some(Dating::Poll) {
                own.drained.set(watermark.0);
            }
        }
        own.polled.set(watermark.min(now).0);
        let is_empty = arrivals.is_empty() && arrivals.oldest_held().is_none();
        if work == 0 && is_empty && now > self.throttled_until {
            own.caught_up.set(now.0);
        }
    }
}
