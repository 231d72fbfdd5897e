//! ARP packets, and the table of neighbours.
//!
//! Does no I/O: takes packets and the time, returns packets. Answers for one address only. Any ARP
//! packet updates the entry of its sender, but only a request for that address adds one (RFC 826).
//! Hosts that were only heard never take the place of a host to which something is sent.

use std::collections::VecDeque;
use std::net::Ipv4Addr;

use foldhash::{HashMap, HashMapExt as _};
use rialto_protocol::types::Nanos;

use super::ethernet::MacAddress;
use super::ipv4::Ipv4Network;

/// An ARP packet for IPv4 over Ethernet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ArpPacket {
    /// Request or reply.
    pub operation: ArpOperation,
    /// The sender's Ethernet address.
    pub sender_mac: MacAddress,
    /// The sender's IPv4 address.
    pub sender: Ipv4Addr,
    /// The target's Ethernet address; zero in a request.
    pub target_mac: MacAddress,
    /// The target's IPv4 address.
    pub target: Ipv4Addr,
}

/// Kind of an ARP packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArpOperation {
    /// Asks for the Ethernet address of an IPv4 address.
    Request,
    /// Answers a request.
    Reply,
}

/// Header fields: Ethernet, IPv4, and the lengths of their addresses.
const FORMAT: [u8; 6] = [0, 1, 8, 0, 6, 4];

impl ArpPacket {
    /// Size on the wire.
    pub const LEN: usize = 28;

    /// Parses a packet; `None` if it is malformed or not for IPv4 over Ethernet. Padding is
    /// ignored.
    #[must_use]
    pub fn parse(packet: &[u8]) -> Option<Self> {
        let bytes = packet.first_chunk::<{ Self::LEN }>()?;
        let mac = |at: usize| {
            let mut mac = [0; 6];
            mac.copy_from_slice(&bytes[at..at + 6]);
            MacAddress(mac)
        };
        let address =
            |at: usize| Ipv4Addr::new(bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]);
        if bytes[..6] != FORMAT {
            return None;
        }
        let operation = match u16::from_be_bytes([bytes[6], bytes[7]]) {
            1 => ArpOperation::Request,
            2 => ArpOperation::Reply,
            _ => return None,
        };
        Some(Self {
            operation,
            sender_mac: mac(8),
            sender: address(14),
            target_mac: mac(18),
            target: address(24),
        })
    }

    /// A gratuitous request (RFC 5227 3), which tells all hosts on the segment that `address` is
    /// now at `mac`.
    #[must_use]
    pub fn announcement(mac: MacAddress, address: Ipv4Addr) -> Self {
        Self {
            operation: ArpOperation::Request,
            sender_mac: mac,
            sender: address,
            target_mac: MacAddress::default(),
            target: address,
        }
    }

    /// Encodes the packet.
    #[must_use]
    pub fn emit(&self) -> [u8; Self::LEN] {
        let mut bytes = [0; Self::LEN];
        bytes[..6].copy_from_slice(&FORMAT);
        bytes[7] = match self.operation {
            ArpOperation::Request => 1,
            ArpOperation::Reply => 2,
        };
        bytes[8..14].copy_from_slice(&self.sender_mac.0);
        bytes[14..18].copy_from_slice(&self.sender.octets());
        bytes[18..24].copy_from_slice(&self.target_mac.0);
        bytes[24..28].copy_from_slice(&self.target.octets());
        bytes
    }
}

/// Table of the Ethernet addresses of hosts on the segment.
#[derive(Debug)]
pub struct Neighbours {
    mac: MacAddress,
    network: Ipv4Network,
    table: HashMap<Ipv4Addr, Neighbour>,
    /// The hosts in the table, oldest first: those to which something was sent, and the others.
    used: VecDeque<Ipv4Addr>,
    unused: VecDeque<Ipv4Addr>,
    /// Whether a used host has got another Ethernet address.
    has_changed: bool,
    /// Configured addresses, which ARP packets never change.
    fixed: HashMap<Ipv4Addr, MacAddress>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Neighbour {
    mac: Option<MacAddress>,
    /// The address that `mac` replaced.
    previous: Option<MacAddress>,
    /// When ARP last confirmed `mac`.
    heard: Option<Nanos>,
    asked: Option<Nanos>,
    /// Whether a frame has come from another address since then.
    is_doubted: bool,
    is_used: bool,
}

/// Most hosts in the table. When it is full, a new host replaces an old one, which is asked for
/// again when needed.
pub const NEIGHBOURS_MAX: usize = 1024;
/// An address is asked for again after this time. The old answer is used until the new one arrives.
const FRESH: Nanos = Nanos::from_secs(60);
/// Time between two requests for the same address.
const ASK_INTERVAL: Nanos = Nanos::SECOND;

impl Neighbours {
    /// Creates the table of the host with the addresses `mac` and `network.address()`.
    #[must_use]
    pub fn new(mac: MacAddress, network: Ipv4Network) -> Self {
        // Twice the bound, so that the map does not grow because of removed entries.
        let table = HashMap::with_capacity(2 * NEIGHBOURS_MAX);
        let [used, unused] = [(); 2].map(|()| VecDeque::with_capacity(NEIGHBOURS_MAX));
        Self { mac, network, table, used, unused, has_changed: false, fixed: HashMap::new() }
    }

    /// Adds hosts with configured Ethernet addresses.
    #[must_use]
    pub fn with_fixed(self, fixed: &[(Ipv4Addr, MacAddress)]) -> Self {
        Self { fixed: fixed.iter().copied().collect(), ..self }
    }

    /// Whether `host` has a configured Ethernet address other than `mac`, which means that somebody
    /// forges its address.
    #[must_use]
    pub fn contradicts(&self, host: Ipv4Addr, mac: MacAddress) -> bool {
        !self.fixed.is_empty() && self.fixed.get(&host).is_some_and(|&given| given != mac)
    }

    /// This host's address and network.
    #[must_use]
    pub fn network(&self) -> Ipv4Network {
        self.network
    }

    /// Learns from a packet, and returns the reply if it asks for this host's address.
    pub fn take(&mut self, packet: &ArpPacket, now: Nanos) -> Option<ArpPacket> {
        let ours = self.network.address();
        if packet.sender == ours
            || !packet.sender_mac.is_unicast()
            || !self.network.contains(packet.sender)
            || self.contradicts(packet.sender, packet.sender_mac)
        {
            return None;
        }
        let asks = packet.operation == ArpOperation::Request && packet.target == ours;
        if asks {
            self.admit(packet.sender);
        }
        if let Some(known) = self.table.get_mut(&packet.sender) {
            let before = known.mac.replace(packet.sender_mac);
            if before.is_some_and(|before| before != packet.sender_mac) {
                known.previous = before;
                self.has_changed |= known.is_used;
            }
            known.heard = Some(now);
            known.asked = None;
            known.is_doubted = false;
        }
        asks.then_some(ArpPacket {
            operation: ArpOperation::Reply,
            sender_mac: self.mac,
            sender: ours,
            target_mac: packet.sender_mac,
            target: packet.sender,
        })
    }

    /// Notes an IPv4 packet from or through `host` that came from `mac`. It may be forged, so the
    /// address only stands in for an unknown one, and makes [`Neighbours::find`] ask.
    pub(crate) fn saw(&mut self, host: Ipv4Addr, mac: MacAddress) {
        let known = match self.table.get_mut(&host) {
            None => self.admit(host),
            known => known,
        };
        if let Some(known) = known {
            known.is_doubted |= *known.mac.get_or_insert(mac) != mac;
        }
    }

    /// Gives `host` a place that received packets cannot take.
    pub(crate) fn keep(&mut self, host: Ipv4Addr) {
        if !self.fixed.contains_key(&host) {
            self.neighbour(host);
        }
    }

    /// Whether a used host has got another Ethernet address since the last call.
    pub(crate) const fn take_change(&mut self) -> bool {
        std::mem::replace(&mut self.has_changed, false)
    }

    /// The Ethernet address of `host`, if it has replaced `mac`.
    pub(crate) fn successor(&self, host: Ipv4Addr, mac: MacAddress) -> Option<MacAddress> {
        self.table.get(&host).filter(|known| known.previous == Some(mac))?.mac
    }

    /// The Ethernet address of a host on the segment, if known, and a request to send, if one is
    /// due.
    pub fn find(&mut self, host: Ipv4Addr, now: Nanos) -> (Option<MacAddress>, Option<ArpPacket>) {
        if let Some(&given) = self.fixed.get(&host) {
            return (Some(given), None);
        }
        let neighbour = self.neighbour(host);
        let lasts = if neighbour.is_doubted { ASK_INTERVAL } else { FRESH };
        let fresh = neighbour.heard.is_some_and(|heard| now.since(heard) < lasts);
        let asked = neighbour.asked.is_some_and(|asked| now.since(asked) < ASK_INTERVAL);
        let mac = neighbour.mac;
        if fresh || asked {
            return (mac, None);
        }
        neighbour.asked = Some(now);
        (mac, Some(self.request(host)))
    }

    /// The packet that tells all hosts on the segment this host's Ethernet address.
    #[must_use]
    pub fn announcement(&self) -> ArpPacket {
        ArpPacket::announcement(self.mac, self.network.address())
    }

    fn request(&self, target: Ipv4Addr) -> ArpPacket {
        ArpPacket {
            operation: ArpOperation::Request,
            sender_mac: self.mac,
            sender: self.network.address(),
            target_mac: MacAddress::default(),
            target,
        }
    }

    /// The entry of a host that was heard, created unless it is fixed or all entries are used.
    fn admit(&mut self, host: Ipv4Addr) -> Option<&mut Neighbour> {
        if self.fixed.contains_key(&host) {
            return None;
        }
        if !self.table.contains_key(&host) {
            if self.table.len() == NEIGHBOURS_MAX {
                self.table.remove(&self.unused.pop_front()?);
            }
            self.unused.push_back(host);
        }
        Some(self.table.entry(host).or_default())
    }

    /// The entry of a host to which something is sent, created if needed. In a full table it
    /// replaces the oldest unused entry, or else the oldest.
    fn neighbour(&mut self, host: Ipv4Addr) -> &mut Neighbour {
        match self.table.get(&host) {
            Some(known) if known.is_used => {}
            Some(_) => self.unused.retain(|&other| other != host),
            None => {
                if self.table.len() == NEIGHBOURS_MAX
                    && let Some(oldest) = self.unused.pop_front().or_else(|| self.used.pop_front())
                {
                    self.table.remove(&oldest);
                }
            }
        }
        let neighbour = self.table.entry(host).or_default();
        if !std::mem::replace(&mut neighbour.is_used, true) {
            self.used.push_back(host);
        }
        neighbour
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OURS: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 1);
    const THEIRS: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 2);
    const OUR_MAC: MacAddress = MacAddress([2, 0, 0, 0, 0, 1]);
    const THEIR_MAC: MacAddress = MacAddress([2, 0, 0, 0, 0, 2]);

    fn neighbours() -> Neighbours {
        Neighbours::new(OUR_MAC, Ipv4Network::new(OURS, 16).unwrap())
    }

    fn packet(operation: ArpOperation, sender: Ipv4Addr, target: Ipv4Addr) -> ArpPacket {
        ArpPacket {
            operation,
            sender_mac: THEIR_MAC,
            sender,
            target_mac: MacAddress::default(),
            target,
        }
    }

    #[test]
    fn an_emitted_packet_is_parsed_back() {
        let sent = packet(ArpOperation::Reply, THEIRS, OURS);
        let mut padded = sent.emit().to_vec();
        padded.resize(46, 0);
        assert_eq!(ArpPacket::parse(&padded), Some(sent));
        assert_eq!(ArpPacket::parse(&padded[..27]), None);
    }

    #[test]
    fn a_request_for_our_address_is_answered_and_its_sender_learned() {
        let mut neighbours = neighbours();
        let reply =
            neighbours.take(&packet(ArpOperation::Request, THEIRS, OURS), Nanos::ZERO).unwrap();
        assert_eq!((reply.sender_mac, reply.sender), (OUR_MAC, OURS));
        assert_eq!((reply.target_mac, reply.target), (THEIR_MAC, THEIRS));
        assert_eq!(neighbours.find(THEIRS, Nanos::ZERO), (Some(THEIR_MAC), None));
    }

    #[test]
    fn requests_for_others_and_unrequested_replies_are_not_learned() {
        let mut neighbours = neighbours();
        let other = Ipv4Addr::new(10, 9, 0, 3);
        assert!(
            neighbours.take(&packet(ArpOperation::Request, THEIRS, other), Nanos::ZERO).is_none()
        );
        assert!(neighbours.take(&packet(ArpOperation::Reply, THEIRS, OURS), Nanos::ZERO).is_none());
        assert_eq!(neighbours.find(THEIRS, Nanos::ZERO).0, None);
    }

    #[test]
    fn an_unknown_host_is_requested_once_a_second_until_it_answers() {
        let mut neighbours = neighbours();
        let at = |millis| Nanos::from_millis(millis);
        let (mac, arp_request) = neighbours.find(THEIRS, at(0));
        assert_eq!((mac, arp_request.unwrap().target), (None, THEIRS));
        assert_eq!(neighbours.find(THEIRS, at(999)), (None, None));
        assert!(neighbours.find(THEIRS, at(1000)).1.is_some());
        neighbours.take(&packet(ArpOperation::Reply, THEIRS, OURS), at(1001));
        assert_eq!(neighbours.find(THEIRS, at(1002)), (Some(THEIR_MAC), None));
        let (mac, arp_request) = neighbours.find(THEIRS, at(61_001));
        assert!(
            mac.is_some() && arp_request.is_some(),
            "the old answer is used until the new one arrives"
        );
    }

    #[test]
    fn a_configured_address_is_never_requested_or_replaced() {
        const GIVEN: MacAddress = MacAddress([2, 0, 0, 0, 0, 9]);
        let mut table = neighbours().with_fixed(&[(THEIRS, GIVEN)]);
        let now = Nanos::from_secs(1);
        let ask = packet(ArpOperation::Request, THEIRS, OURS);
        for operation in [ArpOperation::Request, ArpOperation::Reply] {
            assert_eq!(table.take(&packet(operation, THEIRS, OURS), now), None);
        }
        assert!(table.take(&ArpPacket { sender_mac: GIVEN, ..ask }, now).is_some());
        assert_eq!(table.find(THEIRS, now), (Some(GIVEN), None));
        assert!(table.contradicts(THEIRS, THEIR_MAC) && !table.contradicts(THEIRS, GIVEN));
        assert!(!table.contradicts(Ipv4Addr::new(10, 9, 0, 3), THEIR_MAC));
        assert!(table.table.is_empty());
    }

    #[test]
    fn the_table_does_not_grow_beyond_its_bound() {
        let mut neighbours = neighbours();
        for host in 0..3 * u32::try_from(NEIGHBOURS_MAX).unwrap() {
            let sender = Ipv4Addr::from_bits(THEIRS.to_bits() + host);
            neighbours.take(&packet(ArpOperation::Request, sender, OURS), Nanos(u64::from(host)));
        }
        assert_eq!(
            (neighbours.table.len(), neighbours.unused.len()),
            (NEIGHBOURS_MAX, NEIGHBOURS_MAX)
        );
        assert_eq!(neighbours.find(THEIRS, Nanos(99_999)).0, None, "the oldest entry was replaced");
    }
}
