//! A TCP client and a subscriber over a [`Device`], for benchmarks and tests over devices that the
//! kernel cannot use.
//!
//! Not part of the exchange. It has few connections, so all share one socket set.

use std::net::SocketAddrV4;

use rialto_protocol::types::Nanos;
use smoltcp::iface::{Interface, PollResult, SocketHandle, SocketSet};
use smoltcp::socket::tcp::{Socket, SocketBuffer};
use smoltcp::wire::IpAddress;

use super::clock::{ACK_DELAY, engine_time};
use super::link::Link;
use super::{engine, send_arp};
use crate::arp::{ArpPacket, Neighbours};
use crate::device::{Device, FrameBurst};
use crate::ethernet::{ETHER_TYPE_ARP, ETHER_TYPE_IPV4, EthernetHeader, MacAddress};
use crate::inbox::Inbox;
use crate::ipv4::{Ipv4Header, Ipv4Network, PROTOCOL_UDP};
use crate::udp::UdpHeader;

/// A host that connects to one server.
pub struct ClientHost<D> {
    device: D,
    server: SocketAddrV4,
    neighbours: Neighbours,
    interface: Interface,
    sockets: SocketSet<'static>,
    subscription: Option<(SocketAddrV4, Inbox)>,
    now: Nanos,
}

/// A connection of a [`ClientHost`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientConnection(SocketHandle);

/// Size of each buffer of a connection.
const BUFFER_BYTES: usize = 16 * 1024;
/// Datagrams that may wait: more than a receive ring holds.
const DATAGRAMS_MAX: usize = 4_096;

impl<D: Device> ClientHost<D> {
    /// Creates a host with the address of `network`, in which `server` must be too.
    pub fn new(mut device: D, network: Ipv4Network, server: SocketAddrV4, now: Nanos) -> Self {
        let mtu = device.mtu();
        let interface = engine(&mut device, network, (now.0, mtu), now);
        let neighbours = Neighbours::new(device.mac(), network);
        let sockets = SocketSet::new(Vec::new());
        Self { device, server, neighbours, interface, sockets, subscription: None, now }
    }

    /// Keeps the datagrams to `group` from now on. It sends no IGMP, so it needs a direct link.
    #[doc(hidden)]
    pub fn subscribe(&mut self, group: SocketAddrV4) {
        self.subscription = Some((group, Inbox::new(DATAGRAMS_MAX)));
    }

    /// The oldest of those datagrams that [`ClientHost::poll`] has received.
    #[doc(hidden)]
    pub fn next_datagram(&mut self) -> Option<&[u8]> {
        Some(self.subscription.as_mut()?.1.pop()?.1)
    }

    /// Opens a connection from `port`. The server's Ethernet address is requested until it is
    /// known.
    ///
    /// # Panics
    /// If the port is 0.
    pub fn connect(&mut self, port: u16) -> ClientConnection {
        let buffer = || SocketBuffer::new(vec![0; BUFFER_BYTES]);
        let mut socket = Socket::new(buffer(), buffer());
        socket.set_nagle_enabled(false);
        socket.set_ack_delay(Some(ACK_DELAY));
        let server = (IpAddress::from(*self.server.ip()), self.server.port());
        let connected = socket.connect(self.interface.context(), server, port);
        connected.expect("a fresh socket, and two ports that are not zero");
        ClientConnection(self.sockets.add(socket))
    }

    /// Whether the connection is established.
    pub fn is_open(&self, connection: ClientConnection) -> bool {
        self.sockets.get::<Socket<'_>>(connection.0).may_send()
    }

    /// Receives frames, runs timers, and sends what is due.
    pub fn poll(&mut self, now: Nanos) {
        self.now = now;
        while let Some(mut burst) = self.device.receive() {
            while let Some(frame) = burst.next_frame() {
                self.take_frame(frame);
            }
        }
        self.egress();
    }

    /// Sends as much of `bytes` as the connection takes now, and returns the number of bytes taken.
    pub fn send(&mut self, connection: ClientConnection, bytes: &[u8]) -> usize {
        let socket = self.sockets.get_mut::<Socket<'_>>(connection.0);
        let taken = socket.send_slice(bytes).unwrap_or(0);
        self.egress();
        taken
    }

    /// Copies bytes that [`ClientHost::poll`] received to `into`, and returns their number.
    pub fn receive(&mut self, connection: ClientConnection, into: &mut [u8]) -> usize {
        let socket = self.sockets.get_mut::<Socket<'_>>(connection.0);
        socket.recv_slice(into).unwrap_or(0)
    }

    fn take_frame(&mut self, frame: &[u8]) {
        let Some((header, payload)) = EthernetHeader::parse(frame) else { return };
        match header.ether_type {
            ETHER_TYPE_ARP => {
                let packet = ArpPacket::parse(payload);
                if let Some(reply) = packet.and_then(|arp| self.neighbours.take(&arp, self.now)) {
                    send_arp(&mut self.device, reply.target_mac, &reply);
                }
            }
            ETHER_TYPE_IPV4 if header.destination == self.device.mac() => {
                let mut link = Link::with(&mut self.device, header.source, payload);
                let now = engine_time(self.now);
                self.interface.poll_ingress_single(now, &mut link, &mut self.sockets);
            }
            ETHER_TYPE_IPV4 => {
                if let Some((group, inbox)) = &mut self.subscription
                    && let Some((ip, packet)) = Ipv4Header::parse(payload)
                    && ip.protocol == PROTOCOL_UDP
                    && let Some((udp, datagram)) = UdpHeader::parse(&ip, packet)
                    && SocketAddrV4::new(ip.destination, udp.destination_port) == *group
                {
                    inbox.push(SocketAddrV4::new(ip.source, udp.source_port), datagram);
                }
            }
            _ => {}
        }
    }

    fn egress(&mut self) {
        let (known, arp_request) = self.neighbours.find(*self.server.ip(), self.now);
        if let Some(arp_request) = arp_request {
            send_arp(&mut self.device, MacAddress::BROADCAST, &arp_request);
        }
        if let Some(server) = known {
            let mut link = Link::to(&mut self.device, server);
            let now = engine_time(self.now);
            while self.interface.poll_egress(now, &mut link, &mut self.sockets) != PollResult::None
            {
            }
        }
        self.device.flush();
    }
}

impl<D> std::fmt::Debug for ClientHost<D> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ClientHost").field("server", &self.server).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use rialto_runtime::counters::CounterBlock;

    use super::*;
    use crate::{MemoryDevice, NetEvent, Stack, StackConfig, Transport};

    #[test]
    fn a_client_host_exchanges_bytes_with_a_server() {
        let ours = Ipv4Addr::new(10, 9, 0, 1);
        let (near, far) = MemoryDevice::pair(64);
        let mut server =
            Stack::new(StackConfig::new(ours, 24, 7001), near, CounterBlock::none()).unwrap();
        let network = Ipv4Network::new(Ipv4Addr::new(10, 9, 0, 2), 24).unwrap();
        let mut now = Nanos::from_secs(1);
        let mut host = ClientHost::new(far, network, SocketAddrV4::new(ours, 7001), now);
        let [first, second] = [40_000, 40_001].map(|port| host.connect(port));
        let mut received = [0; 8];
        for _ in 0..1_000 {
            now = now.after(Nanos::from_micros(100));
            host.poll(now);
            server.poll(now);
            while let Some(event) = server.next_event() {
                if let NetEvent::Readable(id) = event {
                    let bytes = server.received(id).to_vec();
                    assert!(server.send(id, &bytes));
                    server.consume(id, bytes.len());
                }
            }
            server.flush(now);
            if host.is_open(first) && host.send(first, b"x") == 1 && received[0] == b'x' {
                break;
            }
            host.receive(first, &mut received);
        }
        assert_eq!(received[0], b'x');
        assert!(host.is_open(second));
        assert_eq!(host.receive(second, &mut received), 0);

        let group = |port| SocketAddrV4::new(Ipv4Addr::new(239, 9, 9, 9), port);
        host.subscribe(group(9100));
        assert!(server.send_datagram(group(9101), b"other"));
        assert!(server.send_datagram(group(9100), b"feed"));
        server.flush(now);
        host.poll(now);
        assert_eq!(host.next_datagram(), Some(&b"feed"[..]));
        assert_eq!(host.next_datagram(), None);
    }
}
