//! The path to a broker changes: another Ethernet address or router, a smaller MTU.

use std::collections::HashSet;

use super::by_hand::{Bench, Player, bench, bench_with, datagram, peer};
use super::*;
use crate::arp::{ArpOperation, NEIGHBOURS_MAX};
use crate::ipv4::{Ipv4Header, PROTOCOL_UDP};
use crate::steering::{PLACES, Spread};

const ROUTER: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 254);
const NEAR: SocketAddrV4 = SocketAddrV4::new(THEIRS, 5000);
const FAR: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(10, 9, 1, 2), 5000);
const STANDBY: MacAddress = MacAddress([2, 0, 0, 0, 0, 0x22]);

fn routed() -> StackConfig {
    StackConfig { gateway: Some(ROUTER), receive_port: Some(PORT), ..config() }
}

fn put_arp(bench: &mut Bench, packet: &ArpPacket) {
    let (destination, source) = (MacAddress::BROADCAST, packet.sender_mac);
    let header = EthernetHeader { destination, source, ether_type: ETHER_TYPE_ARP };
    bench.put(&[&header.emit()[..], &packet.emit()].concat());
}

/// Where the IPv4 packets among `frames` go.
fn destinations(frames: &[Vec<u8>]) -> Vec<MacAddress> {
    let headers = frames.iter().map(|frame| EthernetHeader::parse(frame).unwrap().0);
    headers.filter(|it| it.ether_type == ETHER_TYPE_IPV4).map(|it| it.destination).collect()
}

/// Where an answer over UDP and one over TCP go, after what is on the wire was handled.
fn answered(bench: &mut Bench, broker: SocketAddrV4, id: ConnectionId) -> Vec<MacAddress> {
    bench.answers(SHORT);
    assert!(bench.stack.send_datagram(broker, b"answer") && bench.stack.send(id, b"answer"));
    destinations(&bench.cycle())
}

/// Puts an order on the wire that comes from the standby, after `change`.
fn order_from_standby(to: &mut Bench, player: &Player, change: fn(&mut [u8])) {
    let mut other = bench(config());
    player.puts(&mut other, smoltcp::wire::TcpControl::None, b"order");
    let mut frame = other.sent().remove(0);
    frame[6..12].copy_from_slice(&STANDBY.0);
    change(&mut frame[EthernetHeader::LEN + Ipv4Header::LEN..]);
    to.put(&frame);
}

#[test]
fn tcp_and_udp_follow_the_announcement_of_a_host_or_of_the_router() {
    for (broker, hop) in [(NEAR, THEIRS), (FAR, ROUTER)] {
        for operation in [ArpOperation::Request, ArpOperation::Reply] {
            let mut bench = bench(routed());
            let (_, id) = Player::connect(&mut bench, broker);
            let (_, other) = Player::connect(&mut bench, peer(3, 5000));
            put_arp(&mut bench, &ArpPacket { operation, ..ArpPacket::announcement(STANDBY, hop) });
            assert_eq!(answered(&mut bench, broker, id), [STANDBY; 2]);
            assert_eq!(answered(&mut bench, peer(3, 5000), other), [bench.far.mac(); 2]);
        }
    }
}

#[test]
fn answers_that_went_to_the_dead_router_are_repeated_at_the_announcement() {
    let mut bench = bench(routed());
    let (mut player, id) = Player::connect(&mut bench, FAR);
    assert!(bench.stack.send(id, b"executed"));
    bench.answers(Nanos::from_secs(2));
    put_arp(&mut bench, &ArpPacket::announcement(STANDBY, ROUTER));
    let frames = bench.answers(Nanos::from_micros(500));
    assert_eq!((destinations(&frames), player.hears(&frames)), (vec![STANDBY], b"executed".into()));
}

#[test]
fn answers_go_to_the_virtual_address_of_a_router_pair_unless_they_do_not_arrive_there() {
    const VIRTUAL: MacAddress = MacAddress([0, 0, 0x5e, 0, 1, 7]);
    let mut bench = bench(routed());
    let first = Player::connect(&mut bench, FAR);
    put_arp(&mut bench, &ArpPacket::announcement(VIRTUAL, ROUTER));
    let mut brokers = [first, Player::connect(&mut bench, SocketAddrV4::new(*FAR.ip(), 5001))];
    for (player, id) in &mut brokers {
        player.says(&mut bench, b"order");
        assert_eq!(answered(&mut bench, FAR, *id), [VIRTUAL; 2]);
    }
    bench.answers(Nanos::from_millis(200));
    brokers[0].0.says(&mut bench, b"heartbeat");
    assert!(destinations(&bench.cycle()).contains(&bench.far.mac()));
}

#[test]
fn every_shard_follows_an_announcement_that_one_queue_received() {
    let spread = Spread::new(3, OURS, PLACES);
    for network in [0, 1] {
        let shard = |(number, part)| {
            let options = StackOptions { steering: Some(part), ..StackOptions::default() };
            let mut bench = bench_with(routed(), options);
            let mut hosts = (2..).map(|last| Ipv4Addr::new(10, 9, network, last));
            let host = hosts.find(|&host| spread.shard_of(host) == number).unwrap();
            let broker = SocketAddrV4::new(host, 5000);
            let (_, id) = Player::connect(&mut bench, broker);
            (bench, broker, id)
        };
        let mut shards: Vec<_> =
            (0..).zip(Steering::mesh(&spread, Some(ROUTER))).map(shard).collect();
        let hosts = shards.iter().map(|(_, broker, _)| *broker.ip()).collect();
        for hop in if network == 0 { hosts } else { vec![ROUTER] } {
            put_arp(&mut shards[0].0, &ArpPacket::announcement(STANDBY, hop));
        }
        for (bench, broker, id) in &mut shards {
            assert_eq!(answered(bench, *broker, *id), [STANDBY; 2], "{broker}");
        }
    }
}

#[test]
fn a_connection_follows_its_peers_segments_but_no_guessed_or_damaged_ones() {
    type Change = fn(&mut [u8]);
    // Swapping the halves of a number keeps the checksum.
    let changes: [(Change, bool); 4] = [
        (|_| (), true),
        (|segment| segment[4..8].rotate_left(2), false),
        (|segment| segment[8..12].rotate_left(2), false),
        (|segment| segment[20] ^= 1, false),
    ];
    for (change, follows) in changes {
        // Without a gateway nothing says which router serves this broker.
        let mut bench = bench(config());
        let (player, id) = Player::connect(&mut bench, FAR);
        order_from_standby(&mut bench, &player, change);
        bench.cycle();
        assert!(bench.stack.send(id, b"answer"));
        assert_eq!(destinations(&bench.cycle()), [if follows { STANDBY } else { bench.far.mac() }]);
    }
}

#[test]
fn a_datagram_seeds_the_table_and_one_from_elsewhere_only_makes_it_ask() {
    let mut bench = bench(routed());
    let first = bench.far.mac();
    for mac in [first, STANDBY] {
        bench.put_packet_from(mac, *FAR.ip(), PROTOCOL_UDP, &datagram(FAR, PORT, b"order"));
        bench.cycle();
        assert!(bench.stack.send_datagram(FAR, b"answer"));
        let frames = bench.cycle();
        let asked = ArpPacket::parse(&frames[0][EthernetHeader::LEN..]).unwrap();
        assert_eq!((asked.target, destinations(&frames)), (ROUTER, vec![first]));
        let reply = ArpPacket { target: OURS, ..ArpPacket::announcement(mac, ROUTER) };
        put_arp(&mut bench, &ArpPacket { operation: ArpOperation::Reply, ..reply });
        bench.answers(Nanos::SECOND);
    }
    assert!(bench.stack.send_datagram(FAR, b"answer"));
    assert_eq!(destinations(&bench.cycle()), [STANDBY]);
}

#[test]
fn announcements_do_not_change_a_fixed_neighbour() {
    let fixed = bench(config()).far.mac();
    for (broker, hop) in [(NEAR, THEIRS), (FAR, ROUTER)] {
        let mut bench = bench(StackConfig { neighbours: vec![(hop, fixed)], ..routed() });
        let (_, id) = Player::connect(&mut bench, broker);
        put_arp(&mut bench, &ArpPacket::announcement(STANDBY, hop));
        assert_eq!(answered(&mut bench, broker, id), [fixed; 2]);
        assert_eq!(bench.stack.counters.impostors, 1);
    }
}

#[test]
fn arp_requests_of_many_hosts_do_not_evict_a_broker() {
    let mut bench = bench(StackConfig { prefix: 16, ..routed() });
    let (_, id) = Player::connect(&mut bench, NEAR);
    for host in 0..u16::try_from(2 * NEIGHBOURS_MAX).unwrap() {
        let [high, low] = host.to_be_bytes();
        let (mac, host) = (MacAddress([2, 1, 0, 0, high, low]), [10, 9, 100 + high, low].into());
        put_arp(&mut bench, &ArpPacket { target: OURS, ..ArpPacket::announcement(mac, host) });
        assert_eq!(bench.cycle().len(), 1);
    }
    put_arp(&mut bench, &ArpPacket::announcement(STANDBY, THEIRS));
    assert_eq!(answered(&mut bench, NEAR, id), [STANDBY; 2]);
}

#[test]
fn routers_may_fragment_long_segments_datagrams_and_packets_of_the_feed() {
    let mut bench = bench(routed());
    let (_, id) = Player::connect(&mut bench, FAR);
    bench.put_arp(ArpOperation::Reply, ROUTER, OURS);
    bench.cycle();
    assert!(bench.stack.send(id, &[7; 2_500]));
    for to in [FAR, SocketAddrV4::new(Ipv4Addr::new(239, 9, 0, 1), PORT)] {
        assert!(bench.stack.send_datagram(to, &[7; 549]));
    }
    let identification = |frame: &Vec<u8>| {
        let packet = smoltcp::wire::Ipv4Packet::new_checked(&frame[EthernetHeader::LEN..]).unwrap();
        assert!(packet.verify_checksum() && !packet.dont_frag());
        packet.ident()
    };
    assert_eq!(bench.cycle().iter().map(identification).collect::<HashSet<_>>().len(), 4);
}
