//! VLANs, priorities and segment sizes, and the feed in a VLAN or on a port of its own.

use super::by_hand::*;
use super::*;
use crate::Marking;
use crate::arp::ArpOperation;
use crate::ipv4::{Ipv4Header, PROTOCOL_UDP};
use crate::udp::UdpHeader;

const GROUP: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 9, 9, 9), 9_100);
const SOURCE: Ipv4Addr = Ipv4Addr::new(10, 9, 5, 1);
const ORDERS: Marking = Marking { vlan: 100, priority: Some(5), dscp: 46 };
const FEED: Marking = Marking { vlan: 200, priority: None, dscp: 34 };

/// A bench whose stack has `options`, and has announced itself.
fn announced(options: StackOptions<MemoryDevice>) -> Bench {
    let mut bench = bench_with(config(), options);
    bench.answers_at(Nanos::from_secs(3), SHORT);
    bench
}

fn marked(marking: Marking) -> StackOptions<MemoryDevice> {
    StackOptions { marking, ..StackOptions::default() }
}

/// Options for a feed in its own VLAN.
fn with_feed(source: Ipv4Addr, port: Option<MemoryDevice>) -> StackOptions<MemoryDevice> {
    let feed = FeedOptions { source, marking: FEED, port, tap: None };
    StackOptions { feed: Some(feed), ..StackOptions::default() }
}

/// The frame that `put` builds, with a tag of this priority and VLAN if there is one.
fn built(control: Option<u16>, put: impl FnOnce(&mut Bench)) -> Vec<u8> {
    let mut bench = bench(config());
    put(&mut bench);
    let mut frame = bench.sent().remove(0);
    let tag = control.map(|control| [[0x81, 0], control.to_be_bytes()].concat());
    frame.splice(12..12, tag.unwrap_or_default());
    frame
}

fn request(control: Option<u16>, target: Ipv4Addr) -> Vec<u8> {
    built(control, |bench| bench.put_arp(ArpOperation::Request, THEIRS, target))
}

/// The priority and VLAN of a tagged frame, and the frame without its tag.
fn untagged(frame: &[u8]) -> (u16, Vec<u8>) {
    assert_eq!(frame[12..14], [0x81, 0], "no tag");
    (u16::from_be_bytes([frame[14], frame[15]]), [&frame[..12], &frame[16..]].concat())
}

/// The tag, source and DSCP of a tagged datagram, whose checksums must be right.
fn feed_of(frame: &[u8]) -> (u16, Ipv4Addr, u8) {
    let (control, frame) = untagged(frame);
    let (ip, packet) = Ipv4Header::parse(&frame[14..]).unwrap();
    assert_eq!((ip.protocol, ip.destination), (PROTOCOL_UDP, *GROUP.ip()));
    assert_eq!(UdpHeader::parse(&ip, packet).unwrap().1, b"feed");
    (control, ip.source, frame[15] >> 2)
}

/// The tag of a tagged ARP packet, and the address that it claims.
fn claim_of(frame: &[u8]) -> (u16, Ipv4Addr) {
    let (control, frame) = untagged(frame);
    (control, ArpPacket::parse(&frame[14..]).unwrap().sender)
}

#[test]
fn a_stack_answers_only_in_its_own_vlan() {
    let priority_only = Marking { priority: Some(3), ..Marking::default() };
    let tags = [None, Some(0xe000), Some(100), Some(0xa000 + 100), Some(101), Some(0xfff)];
    for (marking, expected) in [
        (Marking::default(), [1, 1, 0, 0, 0, 0]),
        (priority_only, [1, 1, 0, 0, 0, 0]),
        (ORDERS, [0, 0, 1, 1, 0, 0]),
    ] {
        let mut bench = announced(marked(marking));
        let answers = tags.map(|control| {
            bench.put(&request(control, OURS));
            bench.cycle().len()
        });
        assert_eq!(answers, expected, "{marking:?}");
    }
    let mut bench = announced(marked(priority_only));
    bench.put(&request(None, OURS));
    assert_eq!(claim_of(&bench.cycle()[0]), (0x6000, OURS));
}

#[test]
fn a_frame_that_ends_in_its_tag_is_malformed() {
    let mut bench = announced(marked(ORDERS));
    for length in 14..18 {
        bench.put(&request(Some(100), OURS)[..length]);
    }
    assert!(bench.cycle().is_empty());
    assert_eq!(bench.stack.counters().malformed, 4);
}

#[test]
fn segments_carry_the_tag_and_the_dscp_with_right_checksums() {
    let mut bench = announced(marked(ORDERS));
    bench.put(&built(Some(100), |bench| bench.put_segment(peer(2, 9), &syn())));
    let (control, answer) = untagged(&bench.cycle()[0]);
    assert_eq!((control, answer[15]), (0xa000 + 100, 46 << 2));
    assert!(parsed(&answer).1.syn());
}

#[test]
fn the_mss_is_offered_and_kept() {
    let mut bench = announced(StackOptions { mss: Some(1_000), ..StackOptions::default() });
    bench.put_segment(peer(3, 9), &syn());
    assert_eq!(parsed(&bench.cycle()[0]).1.options()[..4], [2, 4, 0x03, 0xe8]);
    let (_, id) = Player::connect(&mut bench, peer(2, 9));
    assert!(bench.stack.send(id, &[7; 2_500]));
    let lengths = bench.cycle().into_iter().map(|frame| parsed(&frame).1.payload().len());
    assert_eq!(lengths.collect::<Vec<_>>(), [1_000, 1_000, 500]);
}

#[test]
fn the_feed_has_its_own_vlan_and_address_on_a_shared_port() {
    let mut bench = announced(StackOptions { marking: ORDERS, ..with_feed(SOURCE, None) });
    assert!(bench.stack.send_datagram(GROUP, b"feed"));
    for (vlan, target) in [(200, SOURCE), (200, OURS), (100, SOURCE), (100, OURS)] {
        bench.put(&request(Some(vlan), target));
    }
    let [feed, first, second] = &bench.cycle()[..] else { panic!("not three frames") };
    assert_eq!(feed_of(feed), (200, SOURCE, 34));
    assert_eq!([claim_of(first), claim_of(second)], [(200, SOURCE), (0xa000 + 100, OURS)]);
}

#[test]
fn the_feeds_own_port_carries_nothing_else_and_is_silent_while_shut() {
    let (near, mut far) = MemoryDevice::pair(64);
    let mut bench = announced(with_feed(SOURCE, Some(near)));
    // The announcements of the start.
    received(&mut far);
    let mut exchange = |bench: &mut Bench| {
        assert!(bench.stack.send_datagram(GROUP, b"feed"));
        let order = built(Some(200), |bench| bench.put_segment(peer(2, 9), &syn()));
        for frame in [request(Some(200), SOURCE), request(Some(200), OURS), order] {
            far.transmit(frame.len(), |sent| sent.copy_from_slice(&frame)).unwrap();
        }
        far.flush();
        assert!(bench.cycle().is_empty());
        received(&mut far)
    };
    let [feed, reply] = &exchange(&mut bench)[..] else { panic!("not two frames") };
    assert_eq!((feed_of(feed), claim_of(reply)), ((200, SOURCE, 34), (200, SOURCE)));
    bench.stack.shut();
    assert!(exchange(&mut bench).is_empty());
    Transport::open(&mut bench.stack).unwrap();
    bench.cycle();
    assert_eq!(claim_of(&received(&mut far)[0]), (200, SOURCE), "the address is announced");
}

#[test]
fn the_address_of_order_entry_is_never_claimed_at_the_feeds_port() {
    let (near, mut far) = MemoryDevice::pair(64);
    let mut bench = announced(with_feed(OURS, Some(near)));
    bench.stack.shut();
    Transport::open(&mut bench.stack).unwrap();
    let frame = request(Some(200), OURS);
    far.transmit(frame.len(), |sent| sent.copy_from_slice(&frame)).unwrap();
    far.flush();
    bench.answers(SHORT);
    assert_eq!(received(&mut far), Vec::<Vec<u8>>::new());
}
