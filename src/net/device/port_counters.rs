//! Publishes what a DPDK port counts, its queues and its packet buffers included.
//!
//! This is work for a thread without orders: the driver of a NIC reads registers or even asks the
//! kernel, which takes tens of microseconds and more.

use std::fmt;
use std::sync::Arc;

use rialto_protocol::types::Nanos;
use rialto_runtime::counters::{CounterBlock, CounterSet};

use crate::dpdk::{Mempool, Port, PortStats, PortWatch, QueueStats};

/// The counters of a port.
#[doc(hidden)]
pub struct PortCounters {
    watch: PortWatch,
    pool: Arc<Mempool>,
    /// Number of packet buffers in the pool.
    buffers: u32,
    published: CounterBlock,
    /// For each pair of queues, as far as somebody wants its counters.
    queues: Vec<CounterBlock>,
}

/// How often the driver's counters are read.
const INTERVAL: Nanos = Nanos::SECOND;

impl PortCounters {
    pub(super) fn new(
        port: &Port,
        (pool, buffers): (Arc<Mempool>, u32),
        published: CounterBlock,
    ) -> Self {
        let published = published.every(INTERVAL);
        Self { watch: port.watch(), pool, buffers, published, queues: Vec::new() }
    }

    /// The names of the counters of a port: those of the driver, and the numbers of packet buffers.
    pub(super) fn names() -> Vec<&'static str> {
        [PortStats::NAMES, &["mbufs_free", "mbufs_in_use"]].concat()
    }

    /// Also publishes the counters of the next pair of queues, which are a [`QueueStats`].
    #[doc(hidden)]
    pub fn add_queue(&mut self, published: CounterBlock) {
        self.queues.push(published.every(INTERVAL));
    }

    /// Whether the port has a link; `true` if its driver does not know.
    #[doc(hidden)]
    #[must_use]
    pub fn link_is_up(&self) -> bool {
        self.watch.link_is_up()
    }

    /// Publishes the counters if that is due; always at [`Nanos::MAX`].
    #[doc(hidden)]
    pub fn look(&mut self, now: Nanos) {
        let Self { watch, pool, buffers, published, queues } = self;
        if !published.is_due(now) {
            return;
        }
        watch.stats().publish(published);
        let free = pool.available();
        published.put(free.into());
        published.put(buffers.saturating_sub(free).into());
        if queues.is_empty() {
            return;
        }
        for (stats, published) in watch.queues().iter().zip(queues) {
            if published.is_due(now) {
                stats.publish(published);
            }
        }
    }
}

impl fmt::Debug for PortCounters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PortCounters").field("stats", &self.watch.stats()).finish_non_exhaustive()
    }
}

impl CounterSet for PortStats {
    const NAMES: &'static [&'static str] = &[
        "rx_packets",
        "tx_packets",
        "rx_bytes",
        "tx_bytes",
        "rx_missed",
        "rx_errors",
        "tx_errors",
        "rx_no_mbuf",
    ];

    fn publish(&self, block: &mut CounterBlock) {
        let Self {
            rx_packets,
            tx_packets,
            rx_bytes,
            tx_bytes,
            rx_missed,
            rx_errors,
            tx_errors,
            rx_no_mbuf,
        } = *self;
        for value in [
            rx_packets, tx_packets, rx_bytes, tx_bytes, rx_missed, rx_errors, tx_errors, rx_no_mbuf,
        ] {
            block.put(value);
        }
    }
}

impl CounterSet for QueueStats {
    const NAMES: &'static [&'static str] =
        &["rx_packets", "rx_dropped", "tx_packets", "tx_dropped"];

    fn publish(&self, block: &mut CounterBlock) {
        let Self { rx_packets, rx_dropped, tx_packets, tx_dropped } = *self;
        for value in [rx_packets, rx_dropped, tx_packets, tx_dropped] {
            block.put(value);
        }
    }
}
