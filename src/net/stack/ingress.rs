//! Assigns received frames to connections.
//!
//! The order of the checks protects the stack: form, address, allowed networks, the sender's rate,
//! the connection, and only for an acceptable handshake a slot. No state is kept of a packet that
//! fails a check, and all answers to peers without a connection are rate limited.

use std::hash::BuildHasher;
use std::net::{Ipv4Addr, SocketAddrV4};

use smoltcp::wire::IpListenEndpoint;

use super::clock::smoltcp_time;
use super::connection::Phase;
use super::phy_adapter::PhyAdapter;
use super::{HALF_OPEN, HALF_OPEN_MAX, Stack, new_interface, send_arp};
use crate::arp::{ArpOperation, ArpPacket};
use crate::device::{Checksum, Device, FrameBurst, RX_BURST_MAX};
use crate::ethernet::{ETHER_TYPE_ARP, ETHER_TYPE_IPV4, EthernetHeader, MacAddress};
use crate::igmp::ALL_HOSTS;
use crate::ipv4::{
    Ipv4Header, PROTOCOL_ICMP, PROTOCOL_IGMP, PROTOCOL_TCP, PROTOCOL_UDP, checksum, is_host, sum,
};
use crate::steering::Way;
use crate::tcp::{Segment, SynOptions};

const ICMP_ECHO_REQUEST: u8 = 8;
/// Bursts of one poll. A backlog thus gets longer duty cycles, in which answers share segments.
pub(super) const BURSTS_MAX: usize = 4;

impl<D: Device> Stack<D> {
    /// Processes bursts from the device, and as many frames passed on by other shards, while the
    /// device has room for all answers.
    pub(super) fn ingress(&mut self) -> usize {
        self.first_stamp = None;
        let mut frames = 0;
        for _ in 0..BURSTS_MAX {
            if !self.may_take_burst() {
                break;
            }
            let own = self.take_burst();
            let passed = self.take_passed();
            frames += own + passed;
            if own.max(passed) < RX_BURST_MAX {
                // A short burst has drained the device: all that arrived before the poll is taken.
                self.drained_at = self.clock.now();
                self.watermark = self.polled_at;
                break;
            }
            // Shards merge by the time of the poll, and the inbox may hold only one burst.
            if self.steering.is_some() || !self.inbox.is_empty() {
                break;
            }
        }
        frames
    }

    /// Whether there is room for the answers and events of a whole burst.
    fn may_take_burst(&mut self) -> bool {
        if !self.has_room(RX_BURST_MAX) {
            self.counters.tx_full += 1;
            return false;
        }
        if self.events.is_full() {
            self.counters.events_full += 1;
            return false;
        }
        true
    }

    /// Processes one burst from the device. Returns the number of its frames.
    fn take_burst(&mut self) -> usize {
        let Some(mut burst) = self.device.receive() else { return 0 };
        if self.offloads.stamps && self.first_stamp.is_none() {
            self.first_stamp = burst.next_stamp();
        }
        let mut frames = 0;
        loop {
            // The verdict on a frame must be read before the frame is taken.
            let checksum =
                if self.offloads.verifies { burst.next_checksum() } else { Checksum::Unknown };
            let Some(frame) = burst.next_frame() else { break };
            frames += 1;
            self.device.capture(frame);
            if checksum == Checksum::Wrong {
                self.counters.checksum_wrong += 1;
                continue;
            }
            if !self.is_for_feed_group(false, frame) && self.is_ours(frame, checksum) {
                self.take_frame(frame, checksum);
            }
        }
        self.counters.rx_frames += frames as u64;
        frames
    }

    /// Processes up to a burst of the frames that other shards have passed on to this one.
    fn take_passed(&mut self) -> usize {
        let Some(mut steering) = self.steering.take() else { return 0 };
        let mut frames = 0;
        if self.may_take_burst() {
            while frames < RX_BURST_MAX
                && let Some((frame, checksum)) = steering.next_frame()
            {
                frames += 1;
                self.take_frame(frame, checksum);
            }
        }
        self.counters.passed_here += frames as u64;
        self.steering = Some(steering);
        frames
    }

    /// Whether a frame from the device is for this shard. Otherwise it is passed on, unless its
    /// sender is not allowed.
    fn is_ours(&mut self, frame: &[u8], checksum: Checksum) -> bool {
        let Some(steering) = &mut self.steering else { return true };
        let (way, source) = steering.way_of(frame);
        match way {
            Way::Here => true,
            Way::To(_) if source.is_some_and(|source| !self.access.permits(source)) => {
                self.counters.denied += 1;
                false
            }
            Way::To(shard) => {
                if steering.pass(shard, frame, checksum) {
                    self.counters.passed_on += 1;
                } else {
                    self.counters.passed_lost += 1;
                }
                false
            }
            Way::All => {
                let (shards, lost) = steering.pass_to_all(frame, checksum);
                self.counters.passed_on += shards - lost;
                self.counters.passed_lost += lost;
                true
            }
        }
    }

    /// Ethernet: dispatches a frame by its VLAN, its destination and its type.
    fn take_frame(&mut self, frame: &[u8], checksum: Checksum) {
        let Some((header, vlan, payload)) =
            EthernetHeader::parse_tagged(frame).filter(|(header, ..)| header.source.is_unicast())
        else {
            self.counters.malformed += 1;
            return;
        };
        let to_us = header.destination == self.mac;
        match header.ether_type {
            ETHER_TYPE_ARP if self.answers_for_feed(false, vlan, payload) => {}
            _ if vlan != self.device.marking.vlan => self.counters.not_ours += 1,
            ETHER_TYPE_ARP if to_us || header.destination == MacAddress::BROADCAST => {
                self.take_arp(header.source, payload);
            }
            ETHER_TYPE_IPV4 if to_us => self.take_packet(header.source, payload, checksum),
            ETHER_TYPE_IPV4 if self.membership.hears(header.destination) => {
                self.take_multicast(header.source, payload);
            }
            _ => self.take_foreign_frame(frame),
        }
    }

    #[cold]
    fn take_arp(&mut self, from: MacAddress, packet: &[u8]) {
        let Some(packet) = ArpPacket::parse(packet) else {
            self.counters.malformed += 1;
            return;
        };
        self.counters.arp += 1;
        if self.neighbours.contradicts(packet.sender, packet.sender_mac) {
            self.counters.impostors += 1;
            return;
        }
        // Replies to our own requests do not count against the limits for requests.
        let asks =
            packet.operation == ArpOperation::Request && packet.target == self.config.address;
        // Limited by the Ethernet address alone, because the IPv4 address may be forged.
        let now = self.clock.now();
        if asks && !self.source_limit.take_request(from, Ipv4Addr::UNSPECIFIED, now) {
            self.counters.source_questions += 1;
            return;
        }
        if asks && !self.arp_replies.take(self.clock.now()) {
            self.counters.arp_suppressed += 1;
            return;
        }
        if let Some(reply) = self.neighbours.take(&packet, self.clock.now()) {
            send_arp(&mut self.device, reply.target_mac, &reply);
        }
    }

    /// IPv4: admits a packet to our address, and dispatches it by its protocol.
    fn take_packet(&mut self, from: MacAddress, packet: &[u8], checksum: Checksum) {
        let Some((ip, payload)) = self.parse_packet(packet) else { return };
        if ip.destination != self.config.address {
            self.counters.not_ours += 1;
            return;
        }
        if !self.admits(from, &ip) {
            return;
        }
        match ip.protocol {
            PROTOCOL_TCP if !self.has_valid_checksum(&ip, payload, checksum) => {
                self.counters.malformed += 1;
            }
            PROTOCOL_TCP => self.take_segment(from, &ip, packet, payload),
            PROTOCOL_ICMP if payload.first() == Some(&ICMP_ECHO_REQUEST) => {
                if self.echoes.take(self.clock.now()) {
                    self.counters.echo_replies += 1;
                    self.answer(from, packet);
                }
            }
            PROTOCOL_UDP => {
                self.note_sender(ip.source, from);
                self.take_datagram(&ip, payload);
            }
            _ => self.counters.not_ours += 1,
        }
    }

    /// Processes a packet to all hosts or to one of our groups. Membership queries may come from a
    /// switch without an address; all other packets need an allowed address.
    fn take_multicast(&mut self, from: MacAddress, packet: &[u8]) {
        let Some((ip, payload)) = self.parse_packet(packet) else { return };
        let is_ours = self.membership.contains(ip.destination);
        if ip.protocol == PROTOCOL_IGMP && (is_ours || ip.destination == ALL_HOSTS) {
            let sound = ip.ttl == 1 && self.membership.take(payload, self.clock.now());
            self.counters.malformed += u64::from(!sound);
        } else if !is_ours || ip.protocol != PROTOCOL_UDP {
            self.counters.not_ours += 1;
        } else if self.admits(from, &ip) {
            self.take_datagram(&ip, payload);
        }
    }

    fn parse_packet<'p>(&mut self, packet: &'p [u8]) -> Option<(Ipv4Header, &'p [u8])> {
        let parsed = Ipv4Header::parse(packet);
        if parsed.is_none() {
            let fragment = Ipv4Header::is_fragment(packet);
            self.counters.fragments += u64::from(fragment);
            self.counters.malformed += u64::from(!fragment);
        }
        parsed
    }

    /// Whether a packet is processed: its source address is possible, allowed, and below its rate.
    fn admits(&mut self, from: MacAddress, ip: &Ipv4Header) -> bool {
        if !is_host(ip.source) || ip.source == self.config.address {
            self.counters.malformed += 1;
            return false;
        }
        if self.neighbours.contradicts(ip.source, from) {
            self.counters.impostors += 1;
            return false;
        }
        if !self.access.permits(ip.source) {
            self.counters.denied += 1;
            return false;
        }
        if !self.source_limit.take_frame(from, ip.source, self.clock.now()) {
            self.counters.source_flood += 1;
            return false;
        }
        true
    }

    /// Whether a segment's checksum is correct, for devices that verify checksums but may skip some
    /// frames. For other devices smoltcp verifies it.
    fn has_valid_checksum(&self, ip: &Ipv4Header, segment: &[u8], found: Checksum) -> bool {
        let is_checked = !self.offloads.verifies || found == Checksum::Right;
        is_checked || checksum(sum(ip.pseudo_sum(), segment)) == 0
    }

    /// TCP: finds the segment's connection by the peer's address, or starts a handshake.
    fn take_segment(&mut self, from: MacAddress, ip: &Ipv4Header, packet: &[u8], payload: &[u8]) {
        let Some(segment) = Segment::parse(payload) else {
            self.counters.malformed += 1;
            return;
        };
        let peer = SocketAddrV4::new(ip.source, segment.source_port);
        let listening = segment.destination_port == self.config.listen_port;
        let known = self.by_peer.get(&peer).copied().filter(|_| listening);
        match known {
            // The peer reuses its port while we still keep the finished connection (RFC 9293
            // 3.10.7.4).
            Some(slot) if segment.opens() && self.connections[slot as usize].is_finished() => {
                self.release(slot);
                self.accept(from, peer, packet);
            }
            // Its earlier connection is broken, and only kept for the unread bytes.
            Some(slot)
                if segment.opens() && !self.connections[slot as usize].socket().is_open() =>
            {
                self.accept(from, peer, packet);
            }
            Some(slot) if segment.opens() => {
                self.counters.challenged += 1;
                self.challenge(slot, ip, segment);
            }
            Some(slot) if segment.resets() => self.take_reset(slot, ip, packet, segment),
            // The usual case: data or an acknowledgment for a connection.
            Some(slot) => {
                self.receive_segment(slot, from, packet, payload);
                self.refresh_lazily(slot);
            }
            None if listening && segment.opens() => self.accept(from, peer, packet),
            None if segment.resets() => {}
            None if self.resets.take(self.clock.now()) => {
                self.counters.rst_sent += 1;
                self.answer(from, packet);
            }
            None => self.counters.rst_suppressed += 1,
        }
    }

    /// Passes a reset or a keep-alive to smoltcp. Loss recovery learns nothing from it.
    fn take_own_segment(&mut self, slot: u32, packet: &[u8]) {
        self.pass_to_smoltcp(slot, packet);
        self.refresh(slot);
    }

    /// Handles a reset for a connection. It only counts with exactly the expected sequence number.
    /// smoltcp would accept any number in the window, which an attacker can hit with some
    /// 262,144 guesses. A genuine reset with another number is repeated correctly after a challenge
    /// (RFC 5961 3).
    #[cold]
    fn take_reset(&mut self, slot: u32, ip: &Ipv4Header, packet: &[u8], segment: Segment) {
        let ahead = self.connections[slot as usize].progress.ahead(segment);
        if ahead == 0 {
            self.take_own_segment(slot, packet);
            return;
        }
        self.counters.resets_doubted += 1;
        if ahead as usize <= self.config.rx_buffer_bytes {
            self.challenge(slot, ip, segment);
        }
    }

    /// Answers a connection request or a doubtful reset for an existing connection with an ACK (RFC
    /// 5961 4). If the peer has really lost the connection, it replies with a valid reset and can
    /// then connect again. If the segment was forged, nothing happens. smoltcp ignores such
    /// segments, so it is given a keep-alive instead, which it acknowledges within its own rate
    /// limit.
    #[cold]
    fn challenge(&mut self, slot: u32, ip: &Ipv4Header, segment: Segment) {
        let connection = &self.connections[slot as usize];
        // In a handshake smoltcp repeats its answer anyway.
        if connection.phase == Phase::HalfOpen {
            return;
        }
        let keep_alive = connection.progress.keep_alive(ip, segment);
        self.take_own_segment(slot, &keep_alive);
    }

    /// Starts a handshake in a free slot. Requests above a limit are dropped without an answer:
    /// genuine peers repeat them.
    #[cold]
    fn accept(&mut self, from: MacAddress, peer: SocketAddrV4, packet: &[u8]) {
        let now = self.clock.now();
        if !self.source_limit.take_request(from, *peer.ip(), now) {
            self.counters.source_questions += 1;
            return;
        }
        if !self.sources.admit(*peer.ip()) {
            self.counters.source_full += 1;
            return;
        }
        if !self.syns.take(now) {
            self.counters.syn_dropped += 1;
            return;
        }
        if self.free.is_empty() || self.half_open.len() >= HALF_OPEN_MAX {
            self.evict_handshake();
        }
        let Some(slot) = self.free.pop() else {
            self.counters.syn_dropped += 1;
            return;
        };

        // An attacker who sees two of smoltcp's initial sequence numbers could predict all later
        // ones. So each handshake has a smoltcp interface of its own, seeded with a keyed hash of
        // the peer and the time (RFC 6528).
        let seed = self.secret.hash_one((peer, now.0, self.counters.rx_frames, slot));
        let network = self.neighbours.network();
        let mut interface = new_interface(&mut self.device, network, seed, self.tcp_mtu, now);

        let local = IpListenEndpoint {
            addr: Some(self.config.address.into()),
            port: self.config.listen_port,
        };
        let connection = &mut self.connections[slot as usize];
        connection.listen(local, peer, from);
        connection.recovery.reset(SynOptions::of(packet, self.tcp_mtu));
        connection.deadline = now.after(HALF_OPEN);
        let mut adapter = PhyAdapter::with(&mut self.device, from, packet);
        let time = connection.recovery.smoltcp_time(now);
        interface.poll_ingress_single(time, &mut adapter, &mut connection.sockets);

        if connection.socket().remote_endpoint().is_none() {
            // smoltcp refused the segment, for example because of a wrong checksum.
            connection.release();
            self.free.push(slot);
            self.counters.malformed += 1;
            return;
        }
        self.by_peer.insert(peer, slot);
        self.sources.enter(*peer.ip());
        self.half_open.push_back(connection.id(slot));
        self.refresh(slot);
    }

    /// Makes room for a handshake. First forgets finished handshakes at the front of the queue. If
    /// that is not enough, gives up the oldest unfinished one: genuine peers need only a moment,
    /// and forged requests must not keep others out.
    fn evict_handshake(&mut self) {
        while let Some(&id) = self.half_open.front() {
            let connection = &self.connections[id.slot as usize];
            if connection.generation == id.generation && connection.phase == Phase::HalfOpen {
                break;
            }
            self.half_open.pop_front();
        }
        if !self.free.is_empty() && self.half_open.len() < HALF_OPEN_MAX {
            return;
        }
        if let Some(id) = self.half_open.pop_front() {
            self.counters.half_open_gave_way += 1;
            self.release(id.slot);
        }
    }

    /// Lets smoltcp answer a packet without a connection: with a reset, or with an echo reply.
    #[cold]
    fn answer(&mut self, to: MacAddress, packet: &[u8]) {
        let mut adapter = PhyAdapter::with(&mut self.device, to, packet);
        self.interface.poll_ingress_single(
            smoltcp_time(self.clock.now()),
            &mut adapter,
            &mut self.no_sockets,
        );
    }
}
