//! The probes by which the hosts of a cluster learn whether they hear each other on the trading
//! network.
//!
//! A probe is an Ethernet broadcast without an IP address, so it changes no neighbour's ARP cache.
//! Its payload is the tag of its cluster and network, and its sender's bit: two words, big-endian.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use rialto_runtime::sys::network::frame_filter::{Destination, FrameFilter, Pattern};

use crate::ethernet::{EthernetHeader, MacAddress};

/// Shared by the thread that judges the probes, and those that have the port.
#[derive(Debug, Default)]
pub struct Probes {
    tag: AtomicU64,
    /// This host's bit, until its next probe is sent.
    due: AtomicU64,
    /// The bits of the hosts that were heard.
    heard: AtomicU64,
}

impl Probes {
    /// IEEE's first `EtherType` for local use.
    pub const ETHER_TYPE: u16 = 0x88b5;
    /// The shortest frame of Ethernet.
    pub const FRAME_BYTES: usize = 60;

    /// Selects the probes with this tag at an interface of the kernel.
    #[must_use]
    pub fn filter(tag: u64) -> FrameFilter {
        FrameFilter {
            ether_type: Self::ETHER_TYPE,
            destination: Destination::Broadcast,
            patterns: vec![Pattern::default().with(EthernetHeader::LEN, &tag.to_be_bytes())],
        }
    }

    /// Asks for the next probe, and returns the other hosts heard since the last call. `None` if
    /// the last probe is still unsent: the port has no link, or is not polled.
    pub fn next_round(&self, tag: u64, own: u64) -> Option<u64> {
        self.tag.store(tag, Relaxed);
        (self.due.swap(own, Relaxed) == 0).then(|| self.heard.swap(0, Relaxed) & !own)
    }

    /// The frame to send now, if one is due.
    pub fn take_due(&self, source: MacAddress) -> Option<[u8; Self::FRAME_BYTES]> {
        let own = Some(self.due.swap(0, Relaxed)).filter(|own| *own != 0)?;
        let mut frame = [0; Self::FRAME_BYTES];
        let (head, payload) = frame.split_at_mut(EthernetHeader::LEN);
        head.copy_from_slice(
            &EthernetHeader {
                destination: MacAddress::BROADCAST,
                source,
                ether_type: Self::ETHER_TYPE,
            }
            .emit(),
        );
        let words = [self.tag.load(Relaxed), own].map(u64::to_be_bytes);
        payload[..size_of_val(&words)].copy_from_slice(words.as_flattened());
        Some(frame)
    }

    /// Notes a received frame, and returns whether it is a probe of this cluster in this VLAN.
    pub fn hear(&self, frame: &[u8], own_vlan: u16) -> bool {
        if let Some((header, vlan, payload)) = EthernetHeader::parse_tagged(frame)
            && (header.ether_type, vlan) == (Self::ETHER_TYPE, own_vlan)
            && let ([tag, host, ..], _) = payload.as_chunks()
            && u64::from_be_bytes(*tag) == self.tag.load(Relaxed)
        {
            self.heard.fetch_or(u64::from_be_bytes(*host), Relaxed);
            return true;
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_probes_of_other_hosts_of_the_cluster_and_vlan_count() {
        let probe = |tag, host| {
            let sender = Probes::default();
            sender.next_round(tag, host);
            sender.take_due(MacAddress([2; 6])).unwrap()
        };
        let probes = Probes::default();
        assert_eq!([(); 2].map(|()| probes.next_round(7, 1)), [Some(0), None]);
        probes.take_due(MacAddress::default()).unwrap();
        for (tag, host, vlan) in [(7, 1, 0), (7, 2, 0), (8, 4, 0), (7, 8, 100)] {
            probes.hear(&probe(tag, host), vlan);
        }
        assert!((0..30).all(|length| !probes.hear(&probe(7, 16)[..length], 0)));
        assert_eq!(probes.next_round(7, 1), Some(2));
    }
}
