//! Settings of the stack, and their checks.

use std::net::Ipv4Addr;

use smoltcp::iface::SocketStorage;

use super::connection::{CONTIGUOUS_BYTES, StackConnection};
use crate::DATAGRAM_BYTES_MAX;
use crate::ethernet::MacAddress;
use crate::igmp::GROUPS_MAX;
use crate::ipv4::{Ipv4Header, Ipv4Network, is_host};
use crate::udp::UdpHeader;

/// Settings of a [`Stack`](super::Stack).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StackConfig {
    /// The stack's own address. The kernel must not have it.
    pub address: Ipv4Addr,
    /// Prefix length of the stack's network.
    pub prefix: u8,
    /// The gateway for unicast destinations outside the network; `None` = they are unreachable.
    pub gateway: Option<Ipv4Addr>,
    /// The TCP port on which to listen.
    pub listen_port: u16,
    /// Most simultaneous connections, including those in handshake and those that are closing.
    pub connections_max: usize,
    /// Most connections from one address, so that one host cannot take all.
    pub connections_per_source_max: usize,
    /// Frames processed per second from one sender; a tenth of them may arrive at once. Frames
    /// above this rate are dropped early, so that one host's flood does not delay others.
    pub frames_per_second_per_source_max: u32,
    /// Size of a connection's receive buffer, which is also the largest TCP window.
    pub rx_buffer_bytes: usize,
    /// Size of a connection's send buffer, which holds bytes until the peer acknowledges them.
    pub tx_buffer_bytes: usize,
    /// Networks from which packets are accepted; empty = all. Checked before any state is kept.
    pub allow: Vec<Ipv4Network>,
    /// Hosts of the network with a configured Ethernet address. It is never requested, and frames
    /// with the host's IPv4 address from another Ethernet address are dropped.
    pub neighbours: Vec<(Ipv4Addr, MacAddress)>,
    /// Hops of multicast datagrams.
    pub multicast_ttl: u8,
    /// Source port of multicast datagrams, and of unicast datagrams if there is no `receive_port`.
    pub datagram_port: u16,
    /// The UDP port at which datagrams are received. Unicast datagrams are also sent from it.
    /// `None` = no datagrams are received.
    pub receive_port: Option<u16>,
    /// Whether to start shut: until [`Transport::open`](crate::Transport::open) the stack
    /// neither receives nor answers anything.
    pub shut: bool,
    /// Multicast groups whose datagrams to `receive_port` are received too.
    pub groups: Vec<Ipv4Addr>,
}

impl StackConfig {
    /// Settings for a gateway with this address and port.
    #[must_use]
    pub fn new(address: Ipv4Addr, prefix: u8, listen_port: u16) -> Self {
        Self {
            address,
            prefix,
            gateway: None,
            listen_port,
            connections_max: 1024,
            connections_per_source_max: 256,
            frames_per_second_per_source_max: 200_000,
            rx_buffer_bytes: 16 * 1024,
            tx_buffer_bytes: 64 * 1024,
            allow: Vec::new(),
            neighbours: Vec::new(),
            multicast_ttl: 8,
            datagram_port: listen_port,
            receive_port: None,
            shut: false,
            groups: Vec::new(),
        }
    }

    /// The most memory that a connection takes: two buffers and some 4 KiB of state. It is
    /// allocated when the stack is created; the buffers' pages are touched when they are first
    /// used.
    #[must_use]
    pub const fn bytes_per_connection(&self) -> usize {
        let kept =
            size_of::<StackConnection>() + size_of::<SocketStorage<'static>>() + CONTIGUOUS_BYTES;
        self.rx_buffer_bytes + self.tx_buffer_bytes + kept + LISTED_BYTES
    }
}

/// Why a stack cannot be created.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StackError {
    /// The address is not a host's, or the prefix length is wrong.
    #[error("{0}/{1} is not the address of a host; use a unicast address and a prefix of 1 to 32")]
    Address(Ipv4Addr, u8),
    /// The gateway is not in the stack's network.
    #[error("gateway {0} is outside the network {1}")]
    Gateway(Ipv4Addr, Ipv4Network),
    /// A port is zero.
    #[error("the {0} port is 0; use 1 to 65535")]
    Port(&'static str),
    /// The limits allow no connection, or more than the stack can have.
    #[error("connections_max {0}, connections_per_source_max {1}: use 1 to {CONNECTIONS_MAX} each")]
    Connections(usize, usize),
    /// An address is not a usable multicast group, or there are too many groups.
    #[error("groups {0:?}: use at most {GROUPS_MAX} multicast addresses outside of 224.0.0.0/24")]
    Groups(Vec<Ipv4Addr>),
    /// The limit allows no frame.
    #[error("frames_per_second_per_source_max is 0; use 1 or more")]
    Frames,
    /// TCP cannot use buffers of these sizes.
    #[error(
        "rx_buffer_bytes {0}, tx_buffer_bytes {1}: use {BUFFER_MIN} to {RX_BUFFER_MAX} for rx, \
             {BUFFER_MIN} or more for tx"
    )]
    Buffers(usize, usize),
    /// The device cannot carry the longest datagram.
    #[error(
        "the device's MTU of {0} is below {MTU_MIN}, which the feed's datagrams need: \
             use ip link set dev INTERFACE mtu {MTU_MIN}"
    )]
    Mtu(usize),
}

/// A connection's entries in lists: peers, sources, timers, queues and events, and a list that
/// exists only while the stack is created.
const LISTED_BYTES: usize = 640;
/// The most connections a stack can have.
pub const CONNECTIONS_MAX: usize = 1 << 20;
/// Two segments of the usual size.
const BUFFER_MIN: usize = 2 * 1460;
/// The largest TCP window without scaling.
const RX_BUFFER_MAX: usize = 65_535;
const MTU_MIN: usize = Ipv4Header::LEN + UdpHeader::LEN + DATAGRAM_BYTES_MAX;

pub(super) fn check(config: &StackConfig, mtu: usize) -> Result<Ipv4Network, StackError> {
    let StackConfig { address, prefix, connections_max, connections_per_source_max, .. } = *config;
    let network = Ipv4Network::new(address, prefix)
        .filter(|_| is_host(address) && prefix > 0)
        .ok_or(StackError::Address(address, prefix))?;
    if let Some(gateway) = config.gateway.filter(|&gateway| !network.contains(gateway)) {
        return Err(StackError::Gateway(gateway, network));
    }
    if config.listen_port == 0 {
        return Err(StackError::Port("listening"));
    }
    if config.receive_port == Some(0) {
        return Err(StackError::Port("receiving"));
    }
    let is_group = |group: &Ipv4Addr| group.is_multicast() && group.octets()[..3] != [224, 0, 0];
    if config.groups.len() > GROUPS_MAX || !config.groups.iter().all(is_group) {
        return Err(StackError::Groups(config.groups.clone()));
    }
    let countable = 1..=CONNECTIONS_MAX;
    if !countable.contains(&connections_max) || !countable.contains(&connections_per_source_max) {
        return Err(StackError::Connections(connections_max, connections_per_source_max));
    }
    if config.frames_per_second_per_source_max == 0 {
        return Err(StackError::Frames);
    }
    let rx = config.rx_buffer_bytes;
    let tx = config.tx_buffer_bytes;
    if !(BUFFER_MIN..=RX_BUFFER_MAX).contains(&rx) || tx < BUFFER_MIN {
        return Err(StackError::Buffers(rx, tx));
    }
    check_mtu(mtu)?;
    Ok(network)
}

pub(super) fn check_mtu(mtu: usize) -> Result<(), StackError> {
    if mtu < MTU_MIN { Err(StackError::Mtu(mtu)) } else { Ok(()) }
}
