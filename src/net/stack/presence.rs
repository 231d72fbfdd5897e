//! Opens and shuts the stack at its address: announces the address and the multicast groups while
//! open, and sends only probes while shut.

use std::hash::BuildHasher as _;

use rialto_protocol::types::Nanos;

use super::connection::Phase;
use super::ingress::BURSTS_MAX;
use super::{Stack, send_arp};
use crate::device::{Device, FrameBurst, RX_BURST_MAX};
use crate::ethernet::{ETHER_TYPE_IPV4, EthernetHeader, MacAddress};
use crate::igmp::{Membership, Report};
use crate::ipv4::{Ipv4Header, PROTOCOL_IGMP};

/// Number and interval of the announcements of our address after the start. There are several,
/// because one may be lost.
pub(super) const ANNOUNCEMENTS: u8 = 2;
const ANNOUNCE_INTERVAL: Nanos = Nanos::SECOND;
/// Number and interval of announcements after the address has moved here from another host, which
/// may not know yet that it has lost the address.
const TAKEOVER_ANNOUNCEMENTS: u8 = 10;
const TAKEOVER_INTERVAL: Nanos = Nanos::from_millis(100);
/// How often a shut stack reads a quiet device. A switch may flood a feed to it, which must not
/// fill the receive ring meanwhile, or probes would be lost.
const STAND_BY_INTERVAL: Nanos = Nanos::from_millis(1);

/// Announcements of our address that are still to be sent.
#[derive(Clone, Copy, Debug)]
pub(super) struct Announcing {
    left: u8,
    /// The next announcement is sent at this time or later.
    next_at: Nanos,
    interval: Nanos,
}

impl Announcing {
    /// After the start.
    pub(super) const AT_START: Self =
        Self { left: ANNOUNCEMENTS, next_at: Nanos::ZERO, interval: ANNOUNCE_INTERVAL };
    /// After the address has moved here from another host or cable.
    const AT_ONCE: Self =
        Self { left: TAKEOVER_ANNOUNCEMENTS, next_at: Nanos::ZERO, interval: TAKEOVER_INTERVAL };
    /// None.
    pub(super) const OVER: Self =
        Self { left: 0, next_at: Nanos::MAX, interval: ANNOUNCE_INTERVAL };
}

/// The [`Device::link_epoch`] of each of the stack's ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct LinkEpochs {
    pub(super) device: Option<u32>,
    /// Always `Some(0)` if the feed has no port of its own.
    pub(super) feed_port: Option<u32>,
}

impl<D: Device> Stack<D> {
    /// Sends the ARP announcements and the IGMP reports that are due.
    #[inline]
    pub(super) fn maintain_presence(&mut self) {
        // First, because a link that has come up makes both due.
        self.check_links();
        self.announce();
        self.report_membership();
    }
    /// Receives and sends probes while the stack is shut.
    pub(super) fn exchange_probes(&mut self, now: Nanos) {
        if now < self.stand_by_at || !self.is_shut || self.probes.is_none() {
            return;
        }
        for _ in 0..BURSTS_MAX {
            let from_device = self.discard_burst();
            let from_feed_port = self.poll_feed_port();
            // Only when both ports are drained may the next reading wait.
            if from_device.max(from_feed_port) < RX_BURST_MAX {
                self.stand_by_at = now.after(STAND_BY_INTERVAL);
                break;
            }
        }
        self.publish_feed_group(now);
        self.send_probe();
    }

    pub(super) fn send_probe(&mut self) {
        if let Some(probes) = &self.probes
            && self.device.link_epoch().is_some()
            && let Some(probe) = probes.take_due(self.mac)
        {
            self.device.transmit(probe.len(), |frame| frame.copy_from_slice(&probe));
            self.flush_device();
        }
    }

    /// Notes a frame that is neither for our address nor for our groups.
    pub(super) fn take_foreign_frame(&mut self, frame: &[u8]) {
        let vlan = self.device.marking.vlan;
        let is_probe = self.probes.as_ref().is_some_and(|probes| probes.hear(frame, vlan));
        self.counters.not_ours += u64::from(!is_probe);
    }

    /// Starts to receive and answer at the address.
    pub(super) fn activate(&mut self) {
        if self.is_shut {
            self.is_shut = false;
            self.announce_at_once();
        }
    }

    fn announce_at_once(&mut self) {
        let speaks = self.steering.as_ref().is_none_or(|steering| steering.is_first());
        self.announcing = if speaks { Announcing::AT_ONCE } else { Announcing::OVER };
    }

    /// Announces the address and the groups again if a link has come up: the switch has forgotten
    /// them, or knows them at another cable.
    fn check_links(&mut self) {
        let feed_port = self.feed.as_ref().and_then(|feed| feed.port.as_ref());
        let epochs = LinkEpochs {
            device: self.device.link_epoch(),
            feed_port: feed_port.map_or(Some(0), Device::link_epoch),
        };
        if epochs != self.link_epochs {
            self.link_epochs = epochs;
            self.announce_at_once();
            let seed = self.secret.hash_one(epochs);
            self.membership = Membership::new(&self.config.groups, seed, self.clock.now());
        }
    }

    /// Reports membership in multicast groups, at the start and in answer to queries.
    fn report_membership(&mut self) {
        let now = self.clock.now();
        // Check for room first, because a due report is returned only once.
        while self.device.room() > 0
            && let Some(report) = self.membership.due(now)
        {
            let ip = Ipv4Header {
                source: self.config.address,
                destination: report.to,
                protocol: PROTOCOL_IGMP,
                ttl: 1,
                payload_len: u16::try_from(report.message().len()).expect("a few bytes"),
            };
            let ip = ip.emit_with_option(Report::ROUTER_ALERT);
            let header = EthernetHeader {
                destination: MacAddress::multicast(report.to),
                source: self.mac,
                ether_type: ETHER_TYPE_IPV4,
            };
            let parts = [&header.emit()[..], &ip, report.message()];
            let length = parts.iter().map(|part| part.len()).sum();
            self.device.transmit(length, |mut frame| {
                for part in parts {
                    let (head, rest) = frame.split_at_mut(part.len());
                    head.copy_from_slice(part);
                    frame = rest;
                }
            });
            self.counters.membership_reports += 1;
        }
    }

    /// Stops receiving and answering at the address, and forgets all connections. Peers get no
    /// notice: the next host with this address answers their segments.
    pub(super) fn deactivate(&mut self) {
        // Send what the last poll has queued now. It would be outdated when the stack opens again.
        self.flush_device();
        self.is_shut = true;
        self.announcing = Announcing::OVER;
        self.half_open.clear();
        for slot in 0..u32::try_from(self.connections.len()).unwrap_or(u32::MAX) {
            if self.connections[slot as usize].phase != Phase::Free {
                self.release(slot);
            }
        }
        self.events.clear();
        self.inbox.clear();
    }

    /// Drops all received frames, because they are for another host.
    pub(super) fn discard_burst(&mut self) -> usize {
        if let Some(steering) = &mut self.steering {
            while steering.next_frame().is_some() {}
        }
        let Some(mut burst) = self.device.receive() else { return 0 };
        let mut frames = 0;
        while let Some(frame) = burst.next_frame() {
            self.device.capture(frame);
            if !self.is_for_feed_group(false, frame) {
                self.take_foreign_frame(frame);
            }
            frames += 1;
        }
        self.counters.rx_frames += frames as u64;
        frames
    }

    /// Announces our address on the segment, for switches and for hosts that know another Ethernet
    /// address for it.
    fn announce(&mut self) {
        let now = self.clock.now();
        let Announcing { left, next_at, .. } = self.announcing;
        // A card keeps frames until its link is up, when the address may belong to another host.
        let has_link = self.link_epochs.device.is_some();
        if left == 0 || now < next_at || !has_link || !self.has_room(1) {
            return;
        }
        let packet = self.neighbours.announcement();
        if !send_arp(&mut self.device, MacAddress::BROADCAST, &packet) {
            return;
        }
        // An address that moves is announced for ever: a router that has missed the move would keep
        // the last leader for hours.
        let address_moves = self.config.shut;
        if left == 1 && address_moves {
            self.announcing.interval = ANNOUNCE_INTERVAL;
        } else {
            self.announcing.left -= 1;
        }
        self.announcing.next_at = now.after(self.announcing.interval);
        if self.link_epochs.feed_port.is_some() {
            self.announce_feed();
        }
    }
}
