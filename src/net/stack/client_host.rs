//! A TCP client and a subscriber over a [`Device`], for the demo, benchmarks and tests over devices
//! that the kernel cannot use.
//!
//! Not part of the exchange. Each connection has a socket set of its own, because smoltcp visits
//! all sockets of a set for every packet: a load generator with many sessions would be slower than
//! the node that it measures.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddrV4;

use rialto_protocol::types::Nanos;
use smoltcp::iface::{Interface, PollResult, SocketHandle, SocketSet};
use smoltcp::socket::tcp::{Socket, SocketBuffer};
use smoltcp::wire::IpAddress;

use super::clock::{ACK_DELAY, real_time, smoltcp_time};
use super::phy_adapter::{PhyAdapter, Unanswered};
use super::{new_interface, send_arp};
use crate::arp::{ArpPacket, Neighbours};
use crate::device::{Device, FrameBurst};
use crate::ethernet::{ETHER_TYPE_ARP, ETHER_TYPE_IPV4, EthernetHeader, MacAddress};
use crate::inbox::Inbox;
use crate::ipv4::{Ipv4Header, Ipv4Network, PROTOCOL_TCP, PROTOCOL_UDP};
use crate::tcp::Segment;
use crate::udp::UdpHeader;

/// A host that connects to one server.
pub struct ClientHost<D> {
    device: D,
    server: SocketAddrV4,
    neighbours: Neighbours,
    /// The server's Ethernet address, and when the neighbours are asked for it again.
    server_mac: Option<MacAddress>,
    next_lookup: Nanos,
    interface: Interface,
    connections: Vec<Connection>,
    /// The newest connection from each local port.
    by_port: BTreeMap<u16, ClientConnection>,
    /// The connections that may have a segment to send now.
    active: VecDeque<ClientConnection>,
    /// The connections that have received bytes since [`ClientHost::next_readable`] returned them.
    readable: VecDeque<ClientConnection>,
    /// No connection has an earlier timer.
    next_timer: Nanos,
    subscription: Option<(SocketAddrV4, Inbox)>,
    now: Nanos,
}

/// A connection of a [`ClientHost`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientConnection(usize);

struct Connection {
    /// Has only the socket `handle`.
    sockets: SocketSet<'static>,
    handle: SocketHandle,
    /// When its socket has something to send, unless a segment arrives or the user acts before.
    timer: Nanos,
    /// Whether it is in [`ClientHost::active`].
    is_active: bool,
    /// Whether it is in [`ClientHost::readable`].
    is_readable: bool,
}

/// Size of each buffer of a connection.
const BUFFER_BYTES: usize = 16 * 1024;
/// Datagrams that may wait: more than a receive ring holds.
const DATAGRAMS_MAX: usize = 4_096;
/// Interval between two lookups of a known server's address, unless an ARP packet arrives.
const LOOKUP_INTERVAL: Nanos = Nanos::from_millis(1);

impl ClientConnection {
    /// The number of connections that its host has opened before it.
    #[must_use]
    pub const fn index(self) -> usize {
        self.0
    }
}

impl Connection {
    fn socket(&mut self) -> &mut Socket<'static> {
        self.sockets.get_mut(self.handle)
    }
}

impl<D: Device> ClientHost<D> {
    /// Creates a host with the address of `network`, in which `server` must be too.
    pub fn new(mut device: D, network: Ipv4Network, server: SocketAddrV4, now: Nanos) -> Self {
        let mtu = device.mtu();
        Self {
            interface: new_interface(&mut device, network, now.0, mtu, now),
            neighbours: Neighbours::new(device.mac(), network),
            device,
            server,
            server_mac: None,
            next_lookup: Nanos::ZERO,
            connections: Vec::new(),
            by_port: BTreeMap::new(),
            active: VecDeque::new(),
            readable: VecDeque::new(),
            next_timer: Nanos::MAX,
            subscription: None,
            now,
        }
    }

    /// Keeps the datagrams to `group` from now on. It sends no IGMP, so it needs a direct link.
    pub fn subscribe(&mut self, group: SocketAddrV4) {
        self.subscription = Some((group, Inbox::new(DATAGRAMS_MAX)));
    }

    /// The oldest of those datagrams that [`ClientHost::poll`] has received.
    pub fn next_datagram(&mut self) -> Option<&[u8]> {
        Some(self.subscription.as_mut()?.1.pop()?.1)
    }

    /// A connection for which [`ClientHost::poll`] has received bytes. It is returned again only
    /// after another segment has arrived, so the caller must read all that it has.
    pub fn next_readable(&mut self) -> Option<ClientConnection> {
        let connection = self.readable.pop_front()?;
        self.connections[connection.0].is_readable = false;
        Some(connection)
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

        let mut sockets = SocketSet::new(Vec::with_capacity(1));
        let handle = sockets.add(socket);
        let connection = ClientConnection(self.connections.len());
        self.connections.push(Connection {
            sockets,
            handle,
            timer: Nanos::MAX,
            is_active: false,
            is_readable: false,
        });
        self.by_port.insert(port, connection);
        self.activate(connection);
        connection
    }

    /// Whether the connection is established.
    pub fn is_open(&self, connection: ClientConnection) -> bool {
        let Connection { sockets, handle, .. } = &self.connections[connection.0];
        sockets.get::<Socket<'_>>(*handle).may_send()
    }

    /// Whether more bytes can be read: the server has not closed it, or some are still unread.
    pub fn may_receive(&self, connection: ClientConnection) -> bool {
        let Connection { sockets, handle, .. } = &self.connections[connection.0];
        sockets.get::<Socket<'_>>(*handle).may_recv()
    }

    /// Receives frames, runs timers, and sends what is due.
    pub fn poll(&mut self, now: Nanos) {
        self.now = now;
        while let Some(mut burst) = self.device.receive() {
            while let Some(frame) = burst.next_frame() {
                self.take_frame(frame);
            }
        }
        if now >= self.next_timer {
            self.run_timers();
        }
        self.egress();
        self.device.flush();
    }

    /// Sends as much of `bytes` as the connection takes now, and returns the number of bytes taken.
    pub fn send(&mut self, connection: ClientConnection, bytes: &[u8]) -> usize {
        let taken = self.queue(connection, bytes);
        self.device.flush();
        taken
    }

    /// As [`ClientHost::send`], but the segments leave with the next flush or poll.
    pub fn queue(&mut self, connection: ClientConnection, bytes: &[u8]) -> usize {
        let taken = self.connections[connection.0].socket().send_slice(bytes).unwrap_or(0);
        self.activate(connection);
        self.egress();
        taken
    }

    /// Sends the segments that are queued.
    pub fn flush(&mut self) {
        self.device.flush();
    }

    /// Copies bytes that [`ClientHost::poll`] received to `into`, and returns their number.
    pub fn receive(&mut self, connection: ClientConnection, into: &mut [u8]) -> usize {
        let count = self.connections[connection.0].socket().recv_slice(into).unwrap_or(0);
        if count > 0 {
            // The server may have to learn that the window is open again.
            self.activate(connection);
        }
        count
    }

    fn take_frame(&mut self, frame: &[u8]) {
        let Some((header, payload)) = EthernetHeader::parse(frame) else { return };
        match header.ether_type {
            ETHER_TYPE_ARP => {
                self.next_lookup = Nanos::ZERO;
                let packet = ArpPacket::parse(payload);
                if let Some(reply) = packet.and_then(|arp| self.neighbours.take(&arp, self.now)) {
                    send_arp(&mut self.device, reply.target_mac, &reply);
                }
            }
            ETHER_TYPE_IPV4 if header.destination == self.device.mac() => {
                match self.connection_of(payload) {
                    Some(connection) => self.take_segment(connection, header.source, payload),
                    None => self.take_stray_packet(header.source, payload),
                }
            }
            ETHER_TYPE_IPV4 => self.take_multicast(payload),
            _ => {}
        }
    }

    /// The connection to whose port an IPv4 packet is addressed.
    fn connection_of(&self, packet: &[u8]) -> Option<ClientConnection> {
        let (ip, segment) = Ipv4Header::parse(packet)?;
        let segment = Segment::parse(segment).filter(|_| ip.protocol == PROTOCOL_TCP)?;
        self.by_port.get(&segment.destination_port).copied()
    }

    fn take_segment(&mut self, connection: ClientConnection, sender: MacAddress, packet: &[u8]) {
        let state = &mut self.connections[connection.0];
        let now = smoltcp_time(self.now);
        if self.device.room() > 0 {
            let mut adapter = PhyAdapter::with(&mut self.device, sender, packet);
            self.interface.poll_ingress_single(now, &mut adapter, &mut state.sockets);
        } else {
            // The server may empty our transmit ring only after we have emptied its own.
            self.interface.poll_ingress_single(now, &mut Unanswered(packet), &mut state.sockets);
        }
        if !state.is_readable && state.socket().can_recv() {
            state.is_readable = true;
            self.readable.push_back(connection);
        }
        self.activate(connection);
    }

    /// Answers a ping, and resets a connection that this host does not have.
    fn take_stray_packet(&mut self, sender: MacAddress, packet: &[u8]) {
        if self.device.room() > 0 {
            let mut adapter = PhyAdapter::with(&mut self.device, sender, packet);
            let mut no_sockets = SocketSet::new(Vec::new());
            self.interface.poll_ingress_single(
                smoltcp_time(self.now),
                &mut adapter,
                &mut no_sockets,
            );
        }
    }

    fn take_multicast(&mut self, packet: &[u8]) {
        if let Some((group, inbox)) = &mut self.subscription
            && let Some((ip, packet)) = Ipv4Header::parse(packet)
            && ip.protocol == PROTOCOL_UDP
            && let Some((udp, datagram)) = UdpHeader::parse(&ip, packet)
            && SocketAddrV4::new(ip.destination, udp.destination_port) == *group
        {
            inbox.push(SocketAddrV4::new(ip.source, udp.source_port), datagram);
        }
    }

    /// Makes the next egress visit the connection.
    fn activate(&mut self, connection: ClientConnection) {
        let state = &mut self.connections[connection.0];
        if !state.is_active {
            state.is_active = true;
            self.active.push_back(connection);
        }
    }

    /// Activates the connections whose timers have expired.
    fn run_timers(&mut self) {
        self.next_timer = Nanos::MAX;
        for index in 0..self.connections.len() {
            let timer = self.connections[index].timer;
            if timer <= self.now {
                self.activate(ClientConnection(index));
            } else {
                self.next_timer = self.next_timer.min(timer);
            }
        }
    }

    /// Queues the segments of the active connections, as far as the device has room.
    fn egress(&mut self) {
        if self.server_mac.is_none() || self.now >= self.next_lookup {
            self.look_up_server();
        }
        while let Some(server) = self.server_mac
            && !self.active.is_empty()
            && self.device.room() > 0
            && let Some(connection) = self.active.pop_front()
        {
            self.send_segments(connection, server);
        }
    }

    fn look_up_server(&mut self) {
        let (mac, request) = self.neighbours.find(*self.server.ip(), self.now);
        if let Some(request) = request {
            send_arp(&mut self.device, MacAddress::BROADCAST, &request);
        }
        self.server_mac = mac;
        self.next_lookup = self.now.after(LOOKUP_INTERVAL);
    }

    /// Sends what a connection has to send now, and sets its timer. If the device runs out of room,
    /// that timer has already expired.
    fn send_segments(&mut self, connection: ClientConnection, server: MacAddress) {
        let state = &mut self.connections[connection.0];
        let now = smoltcp_time(self.now);
        let mut adapter = PhyAdapter::to(&mut self.device, server);
        let mut due = self.interface.poll_at(now, &state.sockets);
        while due.is_some_and(|due| due <= now) {
            let sent = self.interface.poll_egress(now, &mut adapter, &mut state.sockets);
            due = self.interface.poll_at(now, &state.sockets);
            if sent == PollResult::None {
                break;
            }
        }
        state.is_active = false;
        state.timer = due.map_or(Nanos::MAX, real_time);
        self.next_timer = self.next_timer.min(state.timer);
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
    use crate::{
        ConnectionId, MemoryDevice, NetEvent, Stack, StackConfig, StackOptions, Transport,
    };

    #[test]
    fn a_client_host_exchanges_bytes_with_a_server() {
        let ours = Ipv4Addr::new(10, 9, 0, 1);
        let (near, far) = MemoryDevice::pair(64);
        let mut server = Stack::new(
            StackConfig::new(ours, 24, 7001),
            near,
            CounterBlock::none(),
            StackOptions::default(),
        )
        .unwrap();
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

    /// A server that accepts every connection, and a host with this many connections to it.
    struct Pair {
        server: Stack<MemoryDevice>,
        accepted: Vec<ConnectionId>,
        host: ClientHost<MemoryDevice>,
        connections: Vec<ClientConnection>,
        now: Nanos,
    }

    impl Pair {
        fn connected(count: u16) -> Self {
            let address = Ipv4Addr::new(10, 9, 0, 1);
            let (near, far) = MemoryDevice::pair(64);
            let config = StackConfig::new(address, 24, 7001);
            let server =
                Stack::new(config, near, CounterBlock::none(), StackOptions::default()).unwrap();
            let network = Ipv4Network::new(Ipv4Addr::new(10, 9, 0, 2), 24).unwrap();
            let now = Nanos::from_secs(1);
            let host = ClientHost::new(far, network, SocketAddrV4::new(address, 7001), now);
            let mut pair =
                Self { server, accepted: Vec::new(), host, connections: Vec::new(), now };
            for port in 40_000..40_000 + count {
                pair.connections.push(pair.host.connect(port));
                pair.run(10);
            }
            assert_eq!(pair.accepted.len(), usize::from(count));
            pair
        }

        fn run(&mut self, millis: u64) {
            for _ in 0..millis {
                self.now = self.now.after(Nanos::from_millis(1));
                self.host.poll(self.now);
                self.server.poll(self.now);
                while let Some(event) = self.server.next_event() {
                    if let NetEvent::Opened { connection, .. } = event {
                        self.accepted.push(connection);
                    }
                }
                self.server.flush(self.now);
            }
        }
    }

    #[test]
    fn only_connections_that_have_received_bytes_are_readable() {
        let mut pair = Pair::connected(3);
        assert_eq!(pair.host.next_readable(), None);
        for bytes in [b"one", b"two"] {
            assert!(pair.server.send(pair.accepted[2], bytes));
            pair.run(2);
        }
        assert_eq!(pair.host.next_readable(), Some(pair.connections[2]));
        assert_eq!(pair.host.next_readable(), None);
        assert_eq!(pair.host.receive(pair.connections[2], &mut [0; 8]), 6);
    }

    #[test]
    fn bytes_that_found_the_device_full_leave_when_it_has_room() {
        let mut pair = Pair::connected(2);
        // The wire holds 64 frames.
        for _ in 0..200 {
            for &connection in &pair.connections {
                assert_eq!(pair.host.send(connection, b"x"), 1);
            }
        }
        pair.run(10);
        for accepted in pair.accepted.clone() {
            assert_eq!(pair.server.received(accepted), [b'x'; 200]);
        }
    }

    #[test]
    fn a_lost_segment_is_sent_again_without_a_call_for_its_connection() {
        let mut pair = Pair::connected(2);
        pair.host.send(pair.connections[1], b"order");
        assert!(pair.server.device_mut().receive().is_some(), "the segment is lost");
        pair.run(200);
        assert_eq!(pair.server.received(pair.accepted[1]), b"order");
    }
}
