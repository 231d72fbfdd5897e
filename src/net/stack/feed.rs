//! Sends multicast datagrams from an address, in a VLAN or through a port of their own.
//!
//! Nothing is received there but ARP requests for the feed's own address: some routers forward
//! multicast only from a source that answers them.

use std::net::{Ipv4Addr, SocketAddrV4};

use super::config::check_mtu;
use super::datagrams::transmit_datagram;
use super::{
    ARP_REPLIES_PER_SECOND_MAX, ARP_REPLY_BURST_MAX, FeedOptions, Stack, StackError, send_arp,
};
use crate::RateLimit;
use crate::arp::{ArpOperation, ArpPacket};
use crate::device::marked::{Marked, Marking};
use crate::device::{Device, FrameBurst as _};
use crate::ethernet::{ETHER_TYPE_ARP, EthernetHeader, MacAddress};

/// The route of multicast datagrams.
pub(super) struct Feed<D> {
    source: Ipv4Addr,
    pub(super) marking: Marking,
    /// Separate from the stack's limit, so that subscribers cannot use up the brokers' replies.
    replies: RateLimit,
    /// The feed's own port; `None` = that of the stack.
    pub(super) port: Option<Marked<D>>,
}

impl<D: Device> Feed<D> {
    /// Fails if the MTU of the feed's own port is too small.
    pub(super) fn new(options: FeedOptions<D>) -> Result<Self, StackError> {
        let FeedOptions { source, marking, port, tap } = options;
        if let Some(port) = &port {
            check_mtu(port.mtu())?;
        }
        Ok(Self {
            source,
            marking,
            replies: RateLimit::new(ARP_REPLIES_PER_SECOND_MAX, ARP_REPLY_BURST_MAX),
            port: port.map(|port| Marked::new(port, marking, tap)),
        })
    }
}

impl<D: Device> Stack<D> {
    /// Calls `queue` with the feed's device, which marks frames as the feed's, and its address.
    fn send_as_feed(&mut self, queue: impl FnOnce(&mut Marked<D>, Ipv4Addr) -> bool) -> bool {
        let Some(feed) = &mut self.feed else { return false };
        let device = feed.port.as_mut().unwrap_or(&mut self.device);
        if device.room() == 0 {
            self.counters.tx_frames += device.flush() as u64;
        }
        let usual = std::mem::replace(&mut device.marking, feed.marking);
        let sent = queue(device, feed.source);
        device.marking = usual;
        sent
    }

    /// Sends a multicast datagram; `false` if the device has no room.
    pub(super) fn emit_feed(&mut self, to: SocketAddrV4, payload: &[u8]) -> bool {
        let source_port = self.config.datagram_port;
        let ttl = self.config.multicast_ttl;
        let sent = self.send_as_feed(|device, source| {
            let from = SocketAddrV4::new(source, source_port);
            transmit_datagram(device, MacAddress::multicast(*to.ip()), from, to, ttl, payload)
        });
        self.counters.datagrams += u64::from(sent);
        sent
    }

    /// The feed, if it has an address of its own. The stack's address must never be claimed through
    /// another port, because orders would then be sent there.
    fn addressed_feed(&self) -> Option<&Feed<D>> {
        self.feed.as_deref().filter(|feed| feed.source != self.config.address)
    }

    pub(super) fn announce_feed(&mut self) {
        if self.addressed_feed().is_some() {
            self.send_as_feed(|device, source| {
                let packet = ArpPacket::announcement(device.mac(), source);
                send_arp(device, MacAddress::BROADCAST, &packet)
            });
        }
    }

    /// Handles an ARP packet from the feed's port or from the stack's, if it asks for the feed's
    /// address. Returns whether it does.
    pub(super) fn answers_for_feed(&mut self, at_own_port: bool, vlan: u16, packet: &[u8]) -> bool {
        let Some(feed) = self.addressed_feed() else { return false };
        let is_there = feed.port.is_some() == at_own_port && feed.marking.vlan == vlan;
        let asks = |asked: &ArpPacket| {
            let is_request = asked.operation == ArpOperation::Request;
            is_there && is_request && asked.target == feed.source && asked.sender != feed.source
        };
        let Some(request) = ArpPacket::parse(packet).filter(asks) else { return false };
        self.counters.arp += 1;
        let now = self.clock.now();
        if !self.feed.as_mut().is_some_and(|feed| feed.replies.take(now)) {
            self.counters.arp_suppressed += 1;
            return true;
        }
        self.send_as_feed(|device, source| {
            let reply = ArpPacket {
                operation: ArpOperation::Reply,
                sender_mac: device.mac(),
                sender: source,
                target_mac: request.sender_mac,
                target: request.sender,
            };
            send_arp(device, request.sender_mac, &reply)
        });
        true
    }

    /// Receives a burst at the feed's own port, if it has one. Returns the number of frames.
    pub(super) fn poll_feed_port(&mut self) -> usize {
        let port = self.feed.as_mut().and_then(|feed| feed.port.as_mut());
        let Some(mut burst) = port.and_then(Device::receive) else { return 0 };
        let mut frames = 0;
        while let Some(frame) = burst.next_frame() {
            frames += 1;
            if let Some(port) = self.feed.as_mut().and_then(|feed| feed.port.as_mut()) {
                port.capture(frame);
            }
            if self.is_for_feed_group(true, frame) {
                continue;
            }
            let is_answered = EthernetHeader::parse_tagged(frame)
                .filter(|(header, ..)| header.ether_type == ETHER_TYPE_ARP && !self.is_shut)
                .is_some_and(|(_, vlan, packet)| self.answers_for_feed(true, vlan, packet));
            self.counters.not_ours += u64::from(!is_answered);
        }
        self.counters.rx_frames += frames as u64;
        frames
    }
}
