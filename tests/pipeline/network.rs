//! Transports for a pipeline: our own stack on a wire in memory, and kernel sockets on loopback.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpStream};

use rialto::counters::CounterBlock;
use rialto::net::device::Device as _;
use rialto::net::ethernet::{ETHER_TYPE_IPV4, EthernetHeader, MacAddress};
use rialto::net::ipv4::{Ipv4Header, Ipv4Network, PROTOCOL_UDP};
use rialto::net::udp::UdpHeader;
use rialto::net::{
    ClientHost, KernelConfig, KernelTransport, MemoryDevice, Stack, StackConfig, StackOptions,
};
use rialto::types::Nanos;

use crate::uncounted::Uncounted;

pub(crate) const OURS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(10, 9, 0, 1), 7_001);
pub(crate) const THEIRS: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 2);
/// The Ethernet addresses of the two ends of a wire in memory.
const OUR_MAC: MacAddress = MacAddress([2, 0, 0, 0, 0, 1]);
pub(crate) const THEIR_MAC: MacAddress = MacAddress([2, 0, 0, 0, 0, 2]);

pub(crate) fn tcp() -> StackConfig {
    StackConfig::new(*OURS.ip(), 24, OURS.port())
}

pub(crate) fn tcp_and_udp() -> StackConfig {
    StackConfig { receive_port: Some(OURS.port()), ..tcp() }
}

/// Our stack on a wire that holds this many frames, and the far end of the wire.
pub(crate) fn stack(config: StackConfig, frames: usize) -> (Stack<Uncounted>, MemoryDevice) {
    let (near, far) = MemoryDevice::pair(frames);
    assert_eq!((near.mac(), far.mac()), (OUR_MAC, THEIR_MAC));
    (
        Stack::new(config, Uncounted::new(near), CounterBlock::none(), StackOptions::default())
            .unwrap(),
        far,
    )
}

/// The participants' host at the far end of a wire.
pub(crate) fn host(far: MemoryDevice, now: Nanos) -> ClientHost<MemoryDevice> {
    ClientHost::new(far, Ipv4Network::new(THEIRS, 24).unwrap(), OURS, now)
}

/// Sends a frame from the far end of a wire.
pub(crate) fn send_frame(far: &mut MemoryDevice, ether_type: u16, packet: &[u8]) {
    let header = EthernetHeader { destination: OUR_MAC, source: THEIR_MAC, ether_type };
    let frame = [&header.emit()[..], packet].concat();
    far.transmit(frame.len(), |sent| sent.copy_from_slice(&frame)).unwrap();
    far.flush();
}

/// Sends a datagram with this source address from the far end of a wire.
pub(crate) fn send_datagram(far: &mut MemoryDevice, from: SocketAddrV4, payload: &[u8]) {
    let (source, destination) = (*from.ip(), *OURS.ip());
    let payload_len = u16::try_from(UdpHeader::LEN + payload.len()).unwrap();
    let ip = Ipv4Header { source, destination, protocol: PROTOCOL_UDP, ttl: 64, payload_len };
    let udp = UdpHeader { source_port: from.port(), destination_port: OURS.port() };
    send_frame(far, ETHER_TYPE_IPV4, &[&ip.emit()[..], &udp.emit(&ip, payload), payload].concat());
}

pub(crate) fn loopback() -> KernelConfig {
    KernelConfig::new(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0))
}

/// Kernel sockets, and the address at which they listen.
pub(crate) fn kernel(config: &KernelConfig) -> (KernelTransport, SocketAddr) {
    let transport = KernelTransport::new(config, CounterBlock::none()).unwrap();
    let address = transport.local_address().unwrap();
    (transport, address)
}

/// A connection that never waits.
pub(crate) fn connect(address: SocketAddr) -> TcpStream {
    let stream = TcpStream::connect(address).unwrap();
    stream.set_nodelay(true).unwrap();
    stream.set_nonblocking(true).unwrap();
    stream
}
