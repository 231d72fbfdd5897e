//! Multicast groups: membership reports, and the datagrams that are received.

use super::by_hand::{Bench, bench, bench_with, datagram, peer, query};
use super::*;
use crate::igmp::ALL_HOSTS;
use crate::ipv4::{Ipv4Header, PROTOCOL_IGMP, PROTOCOL_UDP};

const GROUP: Ipv4Addr = Ipv4Addr::new(239, 9, 0, 7);
const OTHER: Ipv4Addr = Ipv4Addr::new(239, 9, 0, 8);
const UDP_PORT: u16 = 2;

fn member() -> Bench {
    let groups = vec![GROUP];
    bench(StackConfig { receive_port: Some(UDP_PORT), groups, ..config() })
}

#[test]
fn membership_reports_have_the_router_alert_option() {
    let mut bench = member();
    let frames = bench.answers(Nanos::from_secs(3));
    assert_eq!((frames.len(), bench.stack.counters.membership_reports), (2, 2));
    for frame in frames {
        let (header, packet) = EthernetHeader::parse(&frame).unwrap();
        assert_eq!(header.destination, MacAddress([1, 0, 0x5e, 0, 0, 22]));
        let (ip, message) = Ipv4Header::parse(packet).unwrap();
        assert_eq!((ip.source, ip.protocol, ip.ttl), (OURS, PROTOCOL_IGMP, 1));
        assert_eq!(packet[20..24], [0x94, 4, 0, 0], "the router alert");
        assert_eq!(message[12..16], GROUP.octets());
    }
}

#[test]
fn a_query_without_a_source_address_is_answered_but_a_forwarded_one_is_not() {
    let mut bench = member();
    bench.answers(Nanos::from_secs(3));
    for source in [Ipv4Addr::UNSPECIFIED, THEIRS] {
        bench.put_multicast(source, ALL_HOSTS, 1, (PROTOCOL_IGMP, &query()));
        assert_eq!(bench.answers(Nanos::from_secs(2)).len(), 1, "{source}");
    }
    bench.put_multicast(THEIRS, ALL_HOSTS, 2, (PROTOCOL_IGMP, &query()));
    assert!(bench.answers(Nanos::from_secs(2)).is_empty());
    assert_eq!(bench.stack.counters.malformed, 1);
}

#[test]
fn datagrams_to_our_groups_are_received_from_allowed_senders() {
    let mut bench = member();
    bench.answers(Nanos::from_secs(3));
    let from = peer(2, 777);
    let bytes = unchecked(b"prices");
    bench.put_multicast(THEIRS, GROUP, 8, (PROTOCOL_UDP, &bytes));
    bench.put_multicast(THEIRS, OTHER, 8, (PROTOCOL_UDP, &unchecked(b"others")));
    bench.cycle();
    assert_eq!(bench.stack.next_datagram(), Some((from, &b"prices"[..])));
    assert_eq!(bench.stack.next_datagram(), None);
    let nobody = Ipv4Addr::new(224, 0, 0, 9);
    bench.put_multicast(nobody, GROUP, 8, (PROTOCOL_UDP, &bytes));
    bench.cycle();
    assert_eq!(bench.stack.next_datagram(), None);
    assert_eq!((bench.stack.counters.not_ours, bench.stack.counters.malformed), (1, 1));
}

#[test]
fn other_senders_to_the_feeds_group_are_counted_and_are_no_input_also_while_shut() {
    for shut in [false, true] {
        let group = SocketAddrV4::new(GROUP, UDP_PORT);
        let feed_group = Some(FeedGroupOptions { group, published: CounterBlock::none() });
        let config = StackConfig { receive_port: Some(UDP_PORT), shut, ..config() };
        let mut bench = bench_with(config, StackOptions { feed_group, ..StackOptions::default() });
        let reports = bench.answers(Nanos::from_secs(3)).len();
        assert_eq!(reports, if shut { 0 } else { 2 }, "only an open stack joins the group");
        let mut senders_of = |datagrams: &[(u8, Ipv4Addr)]| {
            let before = bench.stack.feed_group.as_ref().unwrap().counters;
            for &(host, group) in datagrams {
                let source = *peer(host, 777).ip();
                bench.put_multicast(source, group, 8, (PROTOCOL_UDP, &unchecked(b"prices")));
            }
            bench.cycle();
            assert_eq!(bench.stack.next_datagram(), None);
            bench.stack.feed_group.as_ref().unwrap().counters.senders_since(&before)
        };
        assert_eq!(senders_of(&[(2, OTHER)]), []);
        assert_eq!(senders_of(&[(2, GROUP), (2, GROUP)]), [peer(2, 777)]);
        assert_eq!(senders_of(&[(3, GROUP)]), [peer(3, 777)], "as after a failover");
        assert_eq!(senders_of(&[(2, GROUP), (3, GROUP)]), [peer(3, 777), peer(2, 777)]);
        assert_eq!(senders_of(&[(3, GROUP), (2, GROUP)]), [peer(2, 777), peer(3, 777)]);
        assert_eq!(senders_of(&[]), []);
    }
}

/// A datagram that is valid for any destination, because it has no checksum (zero).
fn unchecked(payload: &[u8]) -> Vec<u8> {
    let mut bytes = datagram(peer(2, 777), UDP_PORT, payload);
    bytes[6..8].fill(0);
    bytes
}

#[test]
fn only_multicast_addresses_can_be_joined() {
    let (near, _far) = MemoryDevice::pair(8);
    let groups = vec![Ipv4Addr::new(10, 9, 0, 1)];
    let error = Stack::new(
        StackConfig { groups, ..config() },
        near,
        CounterBlock::none(),
        StackOptions::default(),
    );
    let error = error.map(drop).unwrap_err().to_string();
    assert!(error.contains("use at most 16 multicast addresses"), "{error}");
}
