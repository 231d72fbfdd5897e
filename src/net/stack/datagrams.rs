//! UDP over the stack: receives datagrams at one port, and sends datagrams.
//!
//! Dropped datagrams are never answered with ICMP messages: their source address may be forged, and
//! the answer would reach another host.

use std::net::SocketAddrV4;

use super::{Stack, Unsent};
use crate::Arrival;
use crate::device::Device;
use crate::ethernet::{ETHER_TYPE_IPV4, EthernetHeader, MacAddress};
use crate::ipv4::{Ipv4Header, PROTOCOL_UDP};
use crate::udp::UdpHeader;

/// Datagrams that may wait for the user: several bursts.
pub(super) const DATAGRAMS_WAITING_MAX: usize = 256;
/// Hop limit of unicast datagrams, which is also that of TCP segments.
const UNICAST_TTL: u8 = 64;

impl<D: Device> Stack<D> {
    /// Keeps a datagram for the user if it was sent to the receiving port.
    pub(super) fn take_datagram(&mut self, ip: &Ipv4Header, packet: &[u8]) {
        let Some((udp, payload)) = UdpHeader::parse(ip, packet) else {
            self.counters.malformed += 1;
            return;
        };
        if self.config.receive_port != Some(udp.destination_port) && !self.inbox.is_for_every_port {
            self.counters.datagrams_unwanted += 1;
            return;
        }
        let from = SocketAddrV4::new(ip.source, udp.source_port);
        let to = SocketAddrV4::new(ip.destination, udp.destination_port);
        if self.inbox.push_addressed(from, to, payload) {
            self.arrivals.push_back(Arrival::Datagram);
            self.counters.datagrams_received += 1;
        } else {
            self.counters.datagrams_lost += 1;
        }
    }

    /// Sends a datagram; see [`Transport::send_datagram`](crate::Transport::send_datagram).
    pub(super) fn emit_datagram(&mut self, to: SocketAddrV4, payload: &[u8]) -> bool {
        let source_port = match self.config.receive_port {
            Some(port) if !to.ip().is_multicast() => port,
            _ => self.config.datagram_port,
        };
        self.emit_datagram_from(source_port, to, payload).is_ok()
    }

    /// Sends a datagram from the UDP port `source_port`.
    pub(super) fn emit_datagram_from(
        &mut self,
        source_port: u16,
        to: SocketAddrV4,
        payload: &[u8],
    ) -> Result<(), Unsent> {
        if !self.has_room(1) {
            return Err(Unsent::Full);
        }
        let Some(destination) = self.resolve(*to.ip()) else {
            self.counters.neighbour_unknown += 1;
            return Err(Unsent::Unreachable);
        };
        let ttl = if to.ip().is_multicast() { self.config.multicast_ttl } else { UNICAST_TTL };
        let from = SocketAddrV4::new(self.config.address, source_port);
        let sent = transmit_datagram(&mut self.device, destination, from, to, ttl, payload);
        self.counters.datagrams += u64::from(sent);
        if sent { Ok(()) } else { Err(Unsent::Full) }
    }
}

/// Queues a datagram for the neighbour `destination`; `false` if the device has no room.
pub(super) fn transmit_datagram<D: Device>(
    device: &mut D,
    destination: MacAddress,
    from: SocketAddrV4,
    to: SocketAddrV4,
    ttl: u8,
    payload: &[u8],
) -> bool {
    let length = UdpHeader::LEN + payload.len();
    assert!(Ipv4Header::LEN + length <= device.mtu(), "datagrams are never fragmented");
    let ip = Ipv4Header {
        source: *from.ip(),
        destination: *to.ip(),
        protocol: PROTOCOL_UDP,
        ttl,
        payload_len: u16::try_from(length).expect("below the MTU"),
    };
    let udp = UdpHeader { source_port: from.port(), destination_port: to.port() };
    let fills = device.offloads().fills;
    let header = EthernetHeader { destination, source: device.mac(), ether_type: ETHER_TYPE_IPV4 };
    let sent = device.transmit(EthernetHeader::LEN + Ipv4Header::LEN + length, |frame| {
        let (head, packet) = frame.split_at_mut(EthernetHeader::LEN);
        head.copy_from_slice(&header.emit());
        let (head, packet) = packet.split_at_mut(Ipv4Header::LEN);
        head.copy_from_slice(&ip.emit());
        let (head, body) = packet.split_at_mut(UdpHeader::LEN);
        let udp = if fills { udp.emit_unfilled(&ip) } else { udp.emit(&ip, payload) };
        head.copy_from_slice(&udp);
        body.copy_from_slice(payload);
    });
    if fills && sent.is_some() {
        device.fill_checksum(PROTOCOL_UDP);
    }
    sent.is_some()
}
