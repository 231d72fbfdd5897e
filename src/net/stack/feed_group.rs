//! Counts the datagrams that other hosts send to the feed's group, for the doctor. The kernel has
//! no address on a DPDK card, so only the stack can see a second exchange there.

use std::hash::BuildHasher as _;
use std::net::{Ipv4Addr, SocketAddrV4};

use rialto_protocol::types::Nanos;
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};

use super::{FeedGroupOptions, Stack, hear_groups};
use crate::device::Device;
use crate::ethernet::{ETHER_TYPE_IPV4, EthernetHeader};
use crate::igmp::Membership;
use crate::ipv4::{Ipv4Header, PROTOCOL_UDP};

counter_set! {
    /// The datagrams that a stack has received for the feed's group.
    pub struct FeedGroupCounters {
        /// Their number.
        datagrams,
        /// The sender of the last one: its IPv4 address times 65,536, plus its port.
        sender,
        /// The last other sender before it.
        previous_sender,
        /// The value of `datagrams` after the last one of that sender.
        previous_sender_at,
    }
}

impl FeedGroupCounters {
    /// The senders that were heard since the `earlier` reading: all, or the last two.
    #[must_use]
    pub fn senders_since(&self, earlier: &Self) -> Vec<SocketAddrV4> {
        let mut senders = Vec::new();
        if self.datagrams > earlier.datagrams {
            senders.push(address(self.sender));
        }
        if self.previous_sender_at > earlier.datagrams {
            senders.push(address(self.previous_sender));
        }
        senders
    }

    fn count(&mut self, sender: SocketAddrV4) {
        let sender = u64::from(sender.ip().to_bits()) << 16 | u64::from(sender.port());
        if sender != self.sender {
            self.previous_sender = std::mem::replace(&mut self.sender, sender);
            self.previous_sender_at = self.datagrams;
        }
        self.datagrams += 1;
    }
}

fn address(counter: u64) -> SocketAddrV4 {
    let [_, _, ip @ .., high, low] = counter.to_be_bytes();
    SocketAddrV4::new(Ipv4Addr::from(ip), u16::from_be_bytes([high, low]))
}

/// The feed's group, and what was received for it.
pub(super) struct FeedGroup {
    group: SocketAddrV4,
    pub(super) counters: FeedGroupCounters,
    published: CounterBlock,
}

impl<D: Device> Stack<D> {
    /// Begins to count the datagrams to the group at the feed's port and in its VLAN.
    ///
    /// If the feed leaves from the stack's own address, the open stack also joins the group, or a
    /// switch with IGMP snooping would pass nothing. Its own datagrams do not come back.
    pub(super) fn watch_feed_group(&mut self, options: FeedGroupOptions) {
        let FeedGroupOptions { group, published } = options;
        let counters = FeedGroupCounters::default();
        self.feed_group = Some(Box::new(FeedGroup { group, counters, published }));
        if self.steering.as_ref().is_some_and(|steering| !steering.is_first()) {
            return;
        }
        let feed_port = self.feed.as_mut().and_then(|feed| feed.port.as_mut());
        hear_groups(feed_port.unwrap_or(&mut self.device), &[*group.ip()]);
        if self.feed.is_none() {
            self.config.groups.push(*group.ip());
            let seed = self.secret.hash_one(self.mac);
            self.membership = Membership::new(&self.config.groups, seed, self.clock.now());
        }
    }

    /// Returns whether a frame, from the feed's own port or from the stack's, is a datagram for the
    /// address of the feed's group. Such a frame must go no further: it is no broker's input.
    #[inline]
    pub(super) fn is_for_feed_group(&mut self, at_feed_port: bool, frame: &[u8]) -> bool {
        let is_multicast = frame.first().is_some_and(|byte| byte & 1 != 0);
        is_multicast && self.count_for_feed_group(at_feed_port, frame).is_some()
    }

    #[cold]
    fn count_for_feed_group(&mut self, at_feed_port: bool, frame: &[u8]) -> Option<()> {
        let feed = self.feed.as_deref();
        let has_feed_port = feed.is_some_and(|feed| feed.port.is_some());
        let feed_vlan = feed.map_or(self.device.marking.vlan, |feed| feed.marking.vlan);
        let watched = self.feed_group.as_mut()?;
        let (header, vlan, packet) = EthernetHeader::parse_tagged(frame)?;
        if header.ether_type != ETHER_TYPE_IPV4 {
            return None;
        }
        let (ip, datagram) = Ipv4Header::parse(packet)?;
        if ip.protocol != PROTOCOL_UDP || ip.destination != *watched.group.ip() {
            return None;
        }
        // The checksum is not verified, because a follower may receive its leader's whole feed.
        if let ([source_port, destination_port, ..], _) = datagram.as_chunks()
            && u16::from_be_bytes(*destination_port) == watched.group.port()
            && at_feed_port == has_feed_port
            && vlan == feed_vlan
        {
            watched.counters.count(SocketAddrV4::new(ip.source, u16::from_be_bytes(*source_port)));
        }
        self.counters.not_ours += 1;
        Some(())
    }

    pub(super) fn publish_feed_group(&mut self, now: Nanos) {
        if let Some(watched) = &mut self.feed_group
            && watched.published.is_due(now)
        {
            watched.counters.publish(&mut watched.published);
        }
    }
}
