//! What a port counts: the driver's counters of the whole port, and those of each pair of queues.

use std::ffi::CStr;
use std::sync::Arc;

use dpdk_sys as c;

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
    /// The driver's counters of queues: the position of each among its detailed counters, the queue
    /// to which it belongs, and what it counts.
    places: Vec<u64>,
    counted: Vec<(usize, Counted)>,
    values: Vec<u64>,
    queues: Vec<QueueStats>,
}

/// What a driver's counter of a queue counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Counted {
    RxPackets,
    RxDropped,
    TxPackets,
    TxDropped,
}

/// Parts of the names of counters of lost and damaged frames.
const LOSSES: [&str; 6] = ["err", "drop", "miss", "discard", "no_mbuf", "nombuf"];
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

    /// The names of the driver's detailed counters; none if it has no such counters.
    fn detail_names(&self) -> Vec<String> {
        // SAFETY: the port is open; without room for a name, nothing is stored.
        let count = unsafe { c::rialto_port_detail_names(self.number, std::ptr::null_mut(), 0) };
        let count = u32::try_from(count).unwrap_or(0);
        let mut names = vec![[0_u8; NAME_BYTES]; count as usize];
        // SAFETY: the port is open, and `names` has room for `count` names.
        let stored =
            unsafe { c::rialto_port_detail_names(self.number, names.as_mut_ptr().cast(), count) };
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
        let (mut places, mut counted) = (Vec::new(), Vec::new());
        for (place, name) in (0..).zip(started.detail_names()) {
            if let Some((queue, what)) =
                counter_of_queue(&name).filter(|(at, _)| *at < queues.len())
            {
                places.push(place);
                counted.push((queue, what));
            }
        }
        let values = vec![0; places.len()];
        Self { started, places, counted, values, queues }
    }

    /// The driver's counters of the whole port; zeroes if it has none.
    #[must_use]
    pub fn stats(&self) -> PortStats {
        self.started.stats()
    }

    /// Whether the link is up; `true` if the driver does not know.
    pub(crate) fn link_is_up(&self) -> bool {
        // SAFETY: the port is open.
        unsafe { c::rialto_port_link(self.started.number) != 0 }
    }

    /// The counters of each pair of queues.
    pub fn queues(&mut self) -> &[QueueStats] {
        let Self { started, places, counted, values, queues } = self;
        let count = u32::try_from(places.len()).unwrap_or(0);
        if count == 0 {
            return queues;
        }
        // SAFETY: the port is open; `places` and `values` have `count` elements each.
        let stored = unsafe {
            c::rialto_port_details(started.number, places.as_ptr(), values.as_mut_ptr(), count)
        };
        if u32::try_from(stored) == Ok(count) {
            queues.fill(QueueStats::default());
            for (&(queue, what), value) in counted.iter().zip(values) {
                let queue = &mut queues[queue];
                let sum = match what {
                    Counted::RxPackets => &mut queue.rx_packets,
                    Counted::RxDropped => &mut queue.rx_dropped,
                    Counted::TxPackets => &mut queue.tx_packets,
                    Counted::TxDropped => &mut queue.tx_dropped,
                };
                *sum = sum.saturating_add(*value);
            }
        }
        queues
    }
}

/// The queue of a driver's counter, and what it counts; `None` for other counters. The names are
/// not the same for all drivers, but those of queues begin with `rx_q0_` or `tx_q0_`.
fn counter_of_queue(name: &str) -> Option<(usize, Counted)> {
    let (direction, rest) = name.split_once("_q")?;
    let (queue, what) = rest.split_once('_')?;
    let is_packets = matches!(what, "packets" | "good_packets");
    let is_loss = LOSSES.iter().any(|loss| what.contains(loss));
    let what = match (direction, is_packets, is_loss) {
        ("rx", true, _) => Counted::RxPackets,
        ("tx", true, _) => Counted::TxPackets,
        ("rx", _, true) => Counted::RxDropped,
        ("tx", _, true) => Counted::TxDropped,
        _ => return None,
    };
    Some((queue.parse().ok()?, what))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_of_queues_are_found_by_the_names_of_several_drivers() {
        for (name, expected) in [
            ("rx_q0_packets", Some((0, Counted::RxPackets))),
            ("rx_q12_good_packets", Some((12, Counted::RxPackets))),
            ("rx_q3_errors", Some((3, Counted::RxDropped))),
            ("rx_q1_dropped", Some((1, Counted::RxDropped))),
            ("tx_q1_packets", Some((1, Counted::TxPackets))),
            ("tx_q0_errors", Some((0, Counted::TxDropped))),
            ("rx_q0_bytes", None),
            ("rx_good_packets", None),
            ("rx_missed_errors", None),
            ("rx_qos_errors", None),
        ] {
            assert_eq!(counter_of_queue(name), expected, "{name}");
        }
    }
}
