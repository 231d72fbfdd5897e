//! Tests the network stack over memory that two DPDK ports share. The far end builds its frames
//! itself and sees all frames of the stack: there is no kernel between them that could answer, add
//! or drop anything.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::process::Command;
use std::time::Instant;

use rialto::net::arp::{ArpOperation, ArpPacket};
use rialto::net::ethernet::{ETHER_TYPE_ARP, ETHER_TYPE_IPV4, EthernetHeader, MacAddress};
use rialto::net::igmp::{ALL_HOSTS, Report};
use rialto::net::ipv4::{
    Ipv4Header, Ipv4Network, PROTOCOL_ICMP, PROTOCOL_IGMP, PROTOCOL_UDP, checksum, sum,
};
use rialto::net::stack::Counters;
use rialto::net::udp::UdpHeader;
use rialto::net::{ClientHost, DATAGRAM_BYTES_MAX, Device as _, DpdkDevice, Transport as _};
use rialto_harness::process::mapped_files;

use crate::LAB;
use crate::lab::{
    BESIDE_THE_SERVER, OURS, PATIENCE, PORT, THEIRS, apart, both_ends, device, echo, now, serve,
    stack,
};

const GROUP: Ipv4Addr = Ipv4Addr::new(239, 9, 0, 7);
/// A second host that the far end simulates, which never sends first.
const QUIET: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 3);
const QUIET_MAC: MacAddress = MacAddress([2, 0, 0, 0, 0, 3]);
/// A host whose Ethernet address is configured in the stack.
const GIVEN: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 4);
const GIVEN_MAC: MacAddress = MacAddress([2, 0, 0, 0, 0, 4]);
/// Datagrams whose answers go to these two hosts.
const TELL_QUIET: &[u8] = b"tell the quiet one";
const TELL_GIVEN: &[u8] = b"tell the given one";
/// The longest packet.
const MTU: usize = 1_500;
/// More than a connection's buffers hold.
const BULK: usize = 200_000;

#[test]
fn memif_carries_arp_pings_group_reports_and_the_longest_frames() {
    // The client runs in the same namespace, because the shared memory belongs to it.
    both_ends(BESIDE_THE_SERVER, be_the_server, || {
        let device = device("net_memif0,role=client,socket=rialto-lab");
        let mut far = Far { device, start: Instant::now(), mac: None };
        far.sees_the_groups_reported();
        far.asks_for_their_address();
        far.pings();
        far.is_known_without_being_asked_for();
        far.answers_for_the_quiet_host();
        far.is_no_host_whose_address_is_given();
        far.echoes_over_tcp();
    });
}

/// DPDK's interrupt thread outlives the port, and may still read memif's record of a socket.
#[test]
fn the_memory_of_dpdk_stays_mapped_when_the_last_port_is_closed() {
    apart(&[LAB], || {
        let is_mapped = || {
            let mut files = mapped_files(std::process::id());
            files.any(|file| file.to_string_lossy().contains("memfd:nohuge"))
        };
        let device = device("net_memif0,role=server,socket=rialto-lab");
        assert!(is_mapped());
        drop(device);
        assert!(is_mapped());
    });
}

/// Echoes until the client is done.
fn be_the_server(client: Command) {
    let mut stack = stack("net_memif0,role=server,socket=rialto-lab", |config| {
        (config.receive_port, config.groups) = (Some(PORT), vec![GROUP]);
        config.neighbours = vec![(GIVEN, GIVEN_MAC)];
    });
    assert_eq!(stack.device().mtu(), MTU);
    let mut answers = Vec::new();
    serve(&mut stack, client, |stack| {
        echo(stack);
        while let Some((from, payload)) = stack.next_datagram() {
            let to = match payload {
                TELL_QUIET => QUIET,
                TELL_GIVEN => GIVEN,
                _ => *from.ip(),
            };
            answers.push((SocketAddrV4::new(to, from.port()), payload.to_vec()));
        }
        // Tries again until the Ethernet address of the receiver is known.
        answers.retain(|(to, payload)| !stack.send_datagram(*to, payload));
        stack.flush(now());
        true
    });
    let Counters { opened, echo_replies, malformed, impostors, .. } = *stack.counters();
    // One damaged datagram, and one ARP packet with another host's address.
    assert_eq!((opened, echo_replies, malformed, impostors), (1, 3, 1, 1), "{stack:?}");
}

/// The far end of the memory.
struct Far {
    device: DpdkDevice,
    start: Instant,
    /// The stack's Ethernet address, once it is known.
    mac: Option<MacAddress>,
}

impl Far {
    fn put(&mut self, destination: MacAddress, ether_type: u16, packet: &[u8]) {
        let header = EthernetHeader { destination, source: self.device.mac(), ether_type };
        let frame = [&header.emit()[..], packet].concat();
        assert!(frame.len() <= EthernetHeader::LEN + MTU);
        self.device.transmit(frame.len(), |sent| sent.copy_from_slice(&frame)).unwrap();
    }

    fn put_packet(&mut self, to: Ipv4Addr, ttl: u8, protocol: u8, payload: &[u8]) {
        let payload_len = u16::try_from(payload.len()).unwrap();
        let ip = Ipv4Header { source: THEIRS, destination: to, protocol, ttl, payload_len };
        let mac = if to.is_multicast() { MacAddress::multicast(to) } else { self.mac.unwrap() };
        self.put(mac, ETHER_TYPE_IPV4, &[&ip.emit()[..], payload].concat());
    }

    fn put_datagram(&mut self, payload: &[u8]) {
        let payload_len = u16::try_from(UdpHeader::LEN + payload.len()).unwrap();
        let (source, destination) = (THEIRS, OURS);
        let ip = Ipv4Header { source, destination, protocol: PROTOCOL_UDP, ttl: 64, payload_len };
        let udp = UdpHeader { source_port: PORT, destination_port: PORT }.emit(&ip, payload);
        self.put_packet(OURS, 64, PROTOCOL_UDP, &[&udp[..], payload].concat());
    }

    /// Waits for a frame for which `is` returns a value.
    fn hears<T>(&mut self, what: &str, is: impl Fn(EthernetHeader, &[u8]) -> Option<T>) -> T {
        let mut heard = None;
        while heard.is_none() {
            assert!(self.start.elapsed() < PATIENCE, "not heard: {what}");
            self.device.flush();
            let Some(mut burst) = self.device.receive() else { continue };
            while let Some(frame) = burst.next_frame() {
                let (header, packet) = EthernetHeader::parse(frame).unwrap();
                assert!(packet.len() <= MTU, "a frame of {} bytes", frame.len());
                if let Some(asked) = question(header, packet) {
                    assert!(
                        ![THEIRS, GIVEN].contains(&asked),
                        "the stack must know the address of {asked}"
                    );
                }
                heard = heard.or_else(|| is(header, packet));
            }
        }
        heard.unwrap()
    }

    /// Waits for a packet from the stack with this protocol and payload.
    fn hears_packet(&mut self, what: &str, protocol: u8, payload: &[u8]) {
        let mac = self.device.mac();
        self.hears(what, |header, packet| {
            let (ip, inner) = ip_packet(header, packet)?;
            let is = (ip.protocol, ip.destination, inner) == (protocol, THEIRS, payload);
            is.then(|| assert_eq!(header.destination, mac))
        });
    }

    /// Expects a report without a query, and another one after a query of version 2.
    fn sees_the_groups_reported(&mut self) {
        let report = |version: u8| {
            move |header: EthernetHeader, packet: &[u8]| {
                let (ip, message) = ip_packet(header, packet)?;
                let is = ip.protocol == PROTOCOL_IGMP && message[0] == version;
                is.then(|| {
                    assert_eq!((checksum(sum(0, message)), ip.ttl), (0, 1));
                    assert_eq!(packet[Ipv4Header::LEN..][..4], Report::ROUTER_ALERT);
                    assert_eq!(header.destination, MacAddress::multicast(ip.destination));
                    assert!(message.ends_with(&GROUP.octets()));
                })
            }
        };
        self.hears("a report without a query", report(0x22));
        let mut query = [0x11, 1, 0, 0, 0, 0, 0, 0];
        put_checksum(&mut query);
        self.put_packet(ALL_HOSTS, 1, PROTOCOL_IGMP, &query);
        self.hears("a report after the query", report(0x16));
    }

    fn asks_for_their_address(&mut self) {
        let question = ArpPacket {
            operation: ArpOperation::Request,
            sender_mac: self.device.mac(),
            sender: THEIRS,
            target_mac: MacAddress::default(),
            target: OURS,
        };
        self.put(MacAddress::BROADCAST, ETHER_TYPE_ARP, &question.emit());
        let mac = self.device.mac();
        let answer = self.hears("an answer to the ARP request", |header, packet| {
            let arp = arp_packet(header, packet)?;
            (header.destination == mac && arp.operation == ArpOperation::Reply).then_some(arp)
        });
        let told = (answer.sender, answer.target, answer.target_mac);
        assert_eq!(told, (OURS, THEIRS, mac));
        self.mac = Some(answer.sender_mac);
    }

    /// Pings without data, with the usual amount, and with as much as a packet holds.
    fn pings(&mut self) {
        for length in [0, 56, MTU - Ipv4Header::LEN - 8] {
            let mut echo = [&[8, 0, 0, 0, 0, 1, 0, 2][..], &vec![7; length]].concat();
            put_checksum(&mut echo);
            self.put_packet(OURS, 64, PROTOCOL_ICMP, &echo);
            echo[..4].fill(0);
            put_checksum(&mut echo);
            self.hears_packet(&format!("a ping of {length} bytes"), PROTOCOL_ICMP, &echo);
        }
    }

    /// Datagrams up to the longest are answered at once, without an ARP request; damaged ones are
    /// not.
    fn is_known_without_being_asked_for(&mut self) {
        let longest: Vec<u8> = (0..=250).cycle().take(DATAGRAM_BYTES_MAX).collect();
        let damaged = [0, 1, 0x1B, 0x59, 0, 12, 0x12, 0x34, b'd', b'a', b't', b'a'];
        self.put_packet(OURS, 64, PROTOCOL_UDP, &damaged);
        for payload in [&b"order"[..], &longest] {
            self.put_datagram(payload);
            let mac = self.device.mac();
            let came = self.hears("an echoed datagram", |header, packet| {
                let (to, came) = datagram(header, packet)?;
                (to == THEIRS).then(|| (header.destination, came.to_vec()))
            });
            assert!(came == (mac, payload.to_vec()), "{} bytes", payload.len());
        }
    }

    fn answers_for_the_quiet_host(&mut self) {
        self.put_datagram(TELL_QUIET);
        self.hears("an ARP request for the quiet host", |header, packet| {
            (question(header, packet)? == QUIET).then(|| {
                assert_eq!(header.destination, MacAddress::BROADCAST);
            })
        });
        let answer = ArpPacket {
            operation: ArpOperation::Reply,
            sender_mac: QUIET_MAC,
            sender: QUIET,
            target_mac: self.mac.unwrap(),
            target: OURS,
        };
        self.put(self.mac.unwrap(), ETHER_TYPE_ARP, &answer.emit());
        self.hears("the datagram for the quiet host", |header, packet| {
            let (to, came) = datagram(header, packet)?;
            let is = (header.destination, to, came) == (QUIET_MAC, QUIET, TELL_QUIET);
            is.then_some(())
        });
    }

    /// The configured host is reached without an ARP request, and a false claim to its address is
    /// ignored.
    fn is_no_host_whose_address_is_given(&mut self) {
        let claim = ArpPacket {
            operation: ArpOperation::Request,
            sender_mac: self.device.mac(),
            sender: GIVEN,
            target_mac: MacAddress::default(),
            target: OURS,
        };
        self.put(MacAddress::BROADCAST, ETHER_TYPE_ARP, &claim.emit());
        self.put_datagram(TELL_GIVEN);
        self.hears("the datagram for the configured host", |header, packet| {
            let (to, came) = datagram(header, packet)?;
            let is = (header.destination, to, came) == (GIVEN_MAC, GIVEN, TELL_GIVEN);
            is.then_some(())
        });
    }

    fn echoes_over_tcp(self) {
        let network = Ipv4Network::new(THEIRS, 24).unwrap();
        let server = SocketAddrV4::new(OURS, PORT);
        let mut host = ClientHost::new(self.device, network, server, now());
        let connection = host.connect(40_000);
        let bulk: Vec<u8> = (0..=250).cycle().take(BULK).collect();
        let (mut sent, mut received) = (0, Vec::new());
        while received.len() < BULK {
            assert!(self.start.elapsed() < PATIENCE, "{} of {sent} bytes back", received.len());
            host.poll(now());
            if host.is_open(connection) {
                sent += host.send(connection, &bulk[sent..]);
            }
            let mut bytes = [0; 4_096];
            let count = host.receive(connection, &mut bytes);
            received.extend_from_slice(&bytes[..count]);
        }
        assert!(received == bulk);
    }
}

fn arp_packet(header: EthernetHeader, packet: &[u8]) -> Option<ArpPacket> {
    (header.ether_type == ETHER_TYPE_ARP).then(|| ArpPacket::parse(packet).unwrap())
}

/// The address that an ARP request of the stack asks for; `None` for other frames.
fn question(header: EthernetHeader, packet: &[u8]) -> Option<Ipv4Addr> {
    let asks = |arp: &ArpPacket| arp.operation == ArpOperation::Request;
    arp_packet(header, packet).filter(asks).map(|arp| arp.target)
}

fn ip_packet(header: EthernetHeader, packet: &[u8]) -> Option<(Ipv4Header, &[u8])> {
    let is_theirs = |(ip, _): &(Ipv4Header, _)| ip.source == OURS;
    let packet = (header.ether_type == ETHER_TYPE_IPV4).then(|| Ipv4Header::parse(packet).unwrap());
    packet.inspect(|packet| assert!(is_theirs(packet)))
}

/// The receiver and the payload of a datagram from the stack, after a check of its checksum.
fn datagram(header: EthernetHeader, packet: &[u8]) -> Option<(Ipv4Addr, &[u8])> {
    let (ip, inner) = ip_packet(header, packet).filter(|(ip, _)| ip.protocol == PROTOCOL_UDP)?;
    let (udp, payload) = UdpHeader::parse(&ip, inner).unwrap();
    assert_eq!((udp.source_port, udp.destination_port), (PORT, PORT));
    Some((ip.destination, payload))
}

/// Sets the checksum of an ICMP or IGMP message, which covers the whole message.
fn put_checksum(message: &mut [u8]) {
    message[2..4].fill(0);
    let check = checksum(sum(0, message));
    message[2..4].copy_from_slice(&check.to_be_bytes());
}
