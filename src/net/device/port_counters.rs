//! Watches the link of a DPDK port, and publishes what the port counts, its queues and its packet
//! buffers included.
//!
//! This is work for a thread without orders: the driver of a NIC reads registers or even asks the
//! kernel, which takes tens of microseconds and more.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;

use rialto_protocol::types::Nanos;
use rialto_runtime::counters::{CounterBlock, CounterFile, CounterSet};

use super::link_watch::{LinkState, LinkWatch};
use crate::dpdk::drivers::OfLink;
use crate::dpdk::{Mempool, Port, PortStats, PortWatch, QueueStats};

/// The link and the counters of a port.
pub struct PortCounters {
    watch: PortWatch,
    pool: Arc<Mempool>,
    /// Number of packet buffers in the pool.
    buffers: u32,
    link: LinkWatch,
    /// How often the link is read, and when next.
    link_interval: Nanos,
    link_due: Nanos,
    published: CounterBlock,
    link_state: CounterBlock,
    /// Those of [`LINK_COUNTERS`] that the driver has.
    link_counters: CounterBlock,
    /// For each pair of queues, as far as somebody wants its counters.
    queues: Vec<CounterBlock>,
}

/// How often the driver's counters are read.
const INTERVAL: Nanos = Nanos::SECOND;
/// How often a thread without orders reads the link. After the standby has taken over, frames to
/// the port are lost until this has noticed it, unless the port sends something.
const LINK_INTERVAL: Nanos = Nanos::from_millis(50);
const LINK_COUNTERS: [(OfLink, &str); 3] = [
    (OfLink::CrcErrors, "crc_errors"),
    (OfLink::PausesReceived, "pause_frames_received"),
    (OfLink::PausesSent, "pause_frames_sent"),
];

impl PortCounters {
    pub(super) fn new(
        port: &Port,
        pool: Arc<Mempool>,
        buffers: u32,
        published: CounterBlock,
    ) -> Self {
        let watch = port.watch();
        Self {
            link: LinkWatch::new(watch.cards().map(str::to_owned).zip(watch.links()).collect()),
            watch,
            pool,
            buffers,
            link_interval: INTERVAL,
            link_due: Nanos::ZERO,
            published: published.every(INTERVAL),
            link_state: CounterBlock::none(),
            link_counters: CounterBlock::none(),
            queues: Vec::new(),
        }
    }

    pub(super) fn link_epoch(&self) -> Arc<AtomicU32> {
        Arc::clone(&self.link.epoch)
    }

    /// The names of the counters of a port: those of the driver, and the numbers of packet buffers.
    pub(super) fn names() -> Vec<&'static str> {
        [PortStats::NAMES, &["mbufs_free", "mbufs_in_use"]].concat()
    }

    /// The names of the counters of a link, if the driver has all.
    #[must_use]
    pub fn link_names() -> Vec<&'static str> {
        [LinkState::NAMES, &LINK_COUNTERS.map(|(_, name)| name)].concat()
    }

    /// Publishes as `NETWORK.port` and `NETWORK.link` from now on, and the counters of each pair of
    /// queues under its name in `queues`. Counters that the driver lacks are left out.
    pub fn publish_in(&mut self, file: &mut CounterFile, network: &str, queues: &[String]) {
        let link = format!("{network}.link");
        let known = LINK_COUNTERS.iter().filter(|(what, _)| self.watch.of_link(*what).is_some());
        let known: Vec<_> = known.map(|(_, name)| *name).collect();
        self.published = file.block(&format!("{network}.port"), &Self::names()).every(INTERVAL);
        self.link_state = file.block(&link, LinkState::NAMES);
        self.link_counters = file.block(&link, &known);
        self.link_interval = LINK_INTERVAL;
        let queues = queues.iter().filter(|_| self.watch.counts_queues());
        self.queues = queues.map(|name| file.block(name, QueueStats::NAMES)).collect();
    }

    /// Whether the port had a link at the last refresh; `true` if its driver does not know.
    #[must_use]
    pub fn link_is_up(&self) -> bool {
        self.link.state().up == 1
    }

    /// Reads the link and publishes the counters if that is due; always at [`Nanos::MAX`].
    pub fn refresh(&mut self, now: Nanos) {
        if now >= self.link_due {
            self.link_due = now.after(self.link_interval);
            self.link.see(self.watch.links());
            self.link_state.publish_now(&self.link.state());
        }
        let Self { watch, pool, buffers, published, link_counters, queues, .. } = self;
        if !published.is_due(now) {
            return;
        }
        watch.stats().publish(published);
        let free = pool.available();
        published.put(free.into());
        published.put(buffers.saturating_sub(free).into());
        if !link_counters.is_due(Nanos::MAX) {
            return;
        }
        for (stats, published) in watch.queues().iter().zip(queues) {
            published.publish_now(stats);
        }
        for value in LINK_COUNTERS.iter().filter_map(|(what, _)| watch.of_link(*what)) {
            link_counters.put(value);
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
