//! Packet sockets on the kernel's interface of order entry: for the probes, and for the packets of
//! clients.
//!
//! Counters would not show clients: companions connect through loopback, and FIX and REST arrive at
//! other processes.

use rialto_config::venue::Endpoint;
use rialto_config::{Config, OrderEntry};
use rialto_net::Probes;
use rialto_net::ethernet::{ETHER_TYPE_IPV4, EthernetHeader, MacAddress};
use rialto_net::ipv4::{Ipv4Header, PROTOCOL_TCP, PROTOCOL_UDP};
use rialto_runtime::sys::network::frame_filter::{Destination, FrameFilter, Pattern};
use rialto_runtime::sys::network::interface::Interface;

/// Frames that are read from a socket in one round.
const FRAMES_MAX: usize = 256;
/// Offsets in a frame of IPv4 without options: protocol, destination address and destination port.
const PROTOCOL_AT: usize = EthernetHeader::LEN + 9;
const ADDRESS_AT: usize = EthernetHeader::LEN + 16;
const PORT_AT: usize = EthernetHeader::LEN + Ipv4Header::LEN + 2;

#[derive(Debug)]
pub(super) struct Sockets {
    interface: String,
    client_filter: FrameFilter,
    /// The socket of the probes, and the tag that it receives.
    probes: Option<(Interface, u64)>,
    clients: Option<Interface>,
}

impl Sockets {
    pub(super) fn new(interface: String, config: &Config, entry: &OrderEntry) -> Self {
        Self { interface, client_filter: client_filter(config, entry), probes: None, clients: None }
    }

    /// Receives the probes with this tag, and sends one if it is due. A failure closes the sockets,
    /// because a restart of the network creates a bond or a VLAN again.
    pub(super) fn exchange(&mut self, probes: &Probes, tag: u64) {
        let kept = self.probes.take().filter(|(_, received)| *received == tag);
        let open = || Interface::receiving(&self.interface, &Probes::filter(tag)).ok();
        let Some(socket) = kept.map(|(socket, _)| socket).or_else(open) else { return };
        drain(&socket, |frame| {
            probes.hear(frame, 0);
        });
        let sent = socket.current_mac().and_then(|mac| match probes.take_due(MacAddress(mac)) {
            Some(probe) => socket.send(&probe),
            None => Ok(()),
        });
        match sent {
            Ok(()) => self.probes = Some((socket, tag)),
            Err(_) => self.clients = None,
        }
    }

    /// Whether a client's packet has arrived since the last call. It listens only while the port is
    /// suspect, because that costs time for every packet.
    pub(super) fn has_client(&mut self, is_suspect: bool) -> bool {
        let open = || Interface::receiving(&self.interface, &self.client_filter).ok();
        self.clients = if is_suspect { self.clients.take().or_else(open) } else { None };
        let mut has_client = false;
        if let Some(socket) = &self.clients {
            drain(socket, |_| has_client = true);
        }
        has_client
    }
}

/// Selects the packets for a port of OUCH, UFO, FIX or the API, and all for the address of order
/// entry. The latter do not count if it is the host's own, which the companions of other hosts use.
fn client_filter(config: &Config, entry: &OrderEntry) -> FrameFilter {
    let mut tcp_ports = vec![entry.listen.port()];
    tcp_ports.extend(entry.tls.as_ref().map(|tls| tls.listen.port()));
    if let Some(venue) = config.venue() {
        tcp_ports.extend([Endpoint::Fix, Endpoint::Api].map(|at| venue.public(at).port()));
    }
    let to_port = |protocol, port: u16| {
        Pattern::default().with(PROTOCOL_AT, &[protocol]).with(PORT_AT, &port.to_be_bytes())
    };
    let mut patterns: Vec<_> = tcp_ports.iter().map(|port| to_port(PROTOCOL_TCP, *port)).collect();
    patterns.extend(entry.ufo_port.map(|port| to_port(PROTOCOL_UDP, port)));
    let address = *entry.listen.ip();
    if config.venue().is_none_or(|venue| venue.host_address != address) {
        patterns.push(Pattern::default().with(ADDRESS_AT, &address.octets()));
    }
    FrameFilter { ether_type: ETHER_TYPE_IPV4, destination: Destination::ThisHost, patterns }
}

/// Passes the start of each waiting frame to `receive`.
fn drain(socket: &Interface, mut receive: impl FnMut(&[u8])) {
    let mut buffer = [0; Probes::FRAME_BYTES];
    for _ in 0..FRAMES_MAX {
        let Some(frame) = socket.receive(&mut buffer) else { break };
        receive(frame);
    }
}
