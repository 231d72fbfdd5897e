//! A port's statistics: the driver's counters of the whole port, and those of each pair of queues.

use std::ffi::CStr;
use std::sync::Arc;

use dpdk_sys as c;

use super::drivers::{self, Counted, OfLink, OfQueue};
use super::port::Started;

/// The counters of a port since its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PortStats {
    /// Frames received.
    pub rx_packets: u64,
    /// Frames sent.
    pub tx_packets: u64,
    /// Bytes received.
    pub rx_bytes: u64,
    /// Bytes sent.
    pub tx_bytes: u64,
    /// Frames lost because the receive queue was full.
    pub rx_missed: u64,
    /// Damaged frames.
    pub rx_errors: u64,
    /// Frames that could not be sent.
    pub tx_errors: u64,
    /// Frames lost because the pool was empty.
    pub rx_no_mbuf: u64,
}

/// The counters of a pair of queues since the start of its port; zeroes if the driver does not
/// count by queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueueStats {
    /// Frames received.
    pub rx_packets: u64,
    /// Received frames that were lost or damaged.
    pub rx_dropped: u64,
    /// Frames sent.
    pub tx_packets: u64,
    /// Frames that could not be sent.
    pub tx_dropped: u64,
}

/// Reads the counters of a port in any thread. The port stays open as long as this exists.
#[derive(Debug)]
pub struct PortWatch {
    started: Arc<Started>,
    /// The detailed counters of each card.
    details: Vec<Details>,
    queues: Vec<QueueStats>,
}

/// Those of a card's detailed counters that are published.
#[derive(Debug)]
struct Details {
    port: u16,
    /// For each counter: its position among the driver's, what it counts, and its last value.
    places: Vec<u64>,
    counted: Vec<Counted>,
    values: Vec<u64>,
}

const NAME_BYTES: usize = c::RIALTO_DETAIL_NAME_BYTES as usize;

impl Started {
    /// The driver's counters; zeroes if it has none.
    pub(super) fn stats(&self) -> PortStats {
        let mut stats = [0_u64; c::RIALTO_STAT_COUNT as usize];
        // SAFETY: the port is open, and `stats` has the length that the shim expects.
        let result = unsafe { c::rialto_port_stats(self.number, stats.as_mut_ptr()) };
        if result < 0 {
            return PortStats::default();
        }
        let stat = |index: c::rialto_stat| stats[index as usize];
        PortStats {
            rx_packets: stat(c::RIALTO_STAT_RX_PACKETS),
            tx_packets: stat(c::RIALTO_STAT_TX_PACKETS),
            rx_bytes: stat(c::RIALTO_STAT_RX_BYTES),
            tx_bytes: stat(c::RIALTO_STAT_TX_BYTES),
            rx_missed: stat(c::RIALTO_STAT_RX_MISSED),
            rx_errors: stat(c::RIALTO_STAT_RX_ERRORS),
            tx_errors: stat(c::RIALTO_STAT_TX_ERRORS),
            rx_no_mbuf: stat(c::RIALTO_STAT_RX_NO_MBUF),
        }
    }

    /// The names of the detailed counters of one of the cards; none if it has no such counters.
    fn detail_names(&self, card: usize) -> Vec<String> {
        let port = self.cards[card].number;
        // SAFETY: the port is open; without room for a name, nothing is stored.
        let count = unsafe { c::rialto_port_detail_names(port, std::ptr::null_mut(), 0) };
        let count = u32::try_from(count).unwrap_or(0);
        let mut names = vec![[0_u8; NAME_BYTES]; count as usize];
        // SAFETY: the port is open, and `names` has room for `count` names.
        let stored = unsafe { c::rialto_port_detail_names(port, names.as_mut_ptr().cast(), count) };
        if u32::try_from(stored) != Ok(count) {
            return Vec::new();
        }
        let text = |name: &[u8; NAME_BYTES]| {
            let name = CStr::from_bytes_until_nul(name).unwrap_or_default();
            name.to_string_lossy().into_owned()
        };
        names.iter().map(text).collect()
    }
}

impl PortWatch {
    pub(super) fn new(started: Arc<Started>) -> Self {
        let queues = vec![QueueStats::default(); usize::from(started.queues)];
        let details = started.cards.iter().enumerate().map(|(at, card)| {
            let names = (0..).zip(started.detail_names(at));
            let (places, counted): (Vec<u64>, Vec<_>) = names
                .filter_map(|(place, name)| Some((place, drivers::counted(&card.driver, &name)?)))
                .filter(|(_, what)| !matches!(what, Counted::Queue(at, _) if *at >= queues.len()))
                .unzip();
            Details { port: card.number, values: vec![0; places.len()], places, counted }
        });
        Self { details: details.collect(), started, queues }
    }

    /// The driver's counters of the whole port; zeroes if it has none.
    #[must_use]
    pub fn stats(&self) -> PortStats {
        self.started.stats()
    }

    /// The names of the cards: the port itself, or the members of a bond with the primary first.
    pub(crate) fn cards(&self) -> impl Iterator<Item = &str> {
        self.started.cards.iter().map(|card| card.name.as_str())
    }

    /// For each card, the speed of its link in Mbit/s; `None` if the link is down.
    pub(crate) fn links(&self) -> impl Iterator<Item = Option<u32>> {
        self.started.links()
    }

    /// Whether the drivers count by queue.
    pub(crate) fn counts_queues(&self) -> bool {
        let counts = |details: &Details| {
            details.counted.iter().any(|what| matches!(what, Counted::Queue(..)))
        };
        self.details.iter().all(counts)
    }

    /// A counter of the link as of the last call of [`PortWatch::queues`]; `None` if the drivers do
    /// not have it.
    pub(crate) fn of_link(&self, wanted: OfLink) -> Option<u64> {
        let found = self.values().filter(|(what, _)| *what == Counted::Link(wanted));
        found.map(|(_, value)| value).reduce(u64::saturating_add)
    }

    fn values(&self) -> impl Iterator<Item = (Counted, u64)> {
        self.details.iter().flat_map(|of| of.counted.iter().copied().zip(of.values.iter().copied()))
    }

    /// The counters of each pair of queues.
    pub fn queues(&mut self) -> &[QueueStats] {
        for Details { port, places, values, .. } in &mut self.details {
            let count = u32::try_from(places.len()).unwrap_or(0);
            if count > 0 {
                // SAFETY: the port is open; `places` and `values` have `count` elements each. After
                // an error the earlier values stay.
                unsafe {
                    c::rialto_port_details(*port, places.as_ptr(), values.as_mut_ptr(), count)
                };
            }
        }
        let mut queues = std::mem::take(&mut self.queues);
        queues.fill(QueueStats::default());
        for (counted, value) in self.values() {
            let Counted::Queue(queue, what) = counted else { continue };
            let queue = &mut queues[queue];
            let sum = match what {
                OfQueue::RxPackets => &mut queue.rx_packets,
                OfQueue::RxDropped => &mut queue.rx_dropped,
                OfQueue::TxPackets => &mut queue.tx_packets,
                OfQueue::TxDropped => &mut queue.tx_dropped,
            };
            *sum = sum.saturating_add(value);
        }
        self.queues = queues;
        &self.queues
    }
}
