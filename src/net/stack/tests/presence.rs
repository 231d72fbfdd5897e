//! A stack that opens and shuts at an address that moves between hosts.

use super::by_hand::*;
use super::*;
use crate::arp::ArpOperation;
use crate::ipv4::{PROTOCOL_TCP, PROTOCOL_UDP};

fn shut() -> StackConfig {
    StackConfig { shut: true, receive_port: Some(PORT), ..config() }
}

/// Sends frames that an open stack would answer.
fn disturb(bench: &mut Bench) {
    bench.put_arp(ArpOperation::Request, THEIRS, OURS);
    bench.put_ping(THEIRS);
    bench.put_segment(peer(2, 9), &syn());
    bench.put_packet(THEIRS, PROTOCOL_TCP, &[0; 20]);
    bench.put_packet(THEIRS, PROTOCOL_UDP, &datagram(peer(2, 9), PORT, b"order"));
}

#[test]
fn a_shut_stack_sends_nothing() {
    let mut bench = bench(shut());
    disturb(&mut bench);
    assert!(bench.answers(Nanos::from_secs(3)).is_empty());
    assert!(bench.announced.is_empty());
    assert_eq!(bench.stack.next_event(), None);
    assert!(bench.stack.next_datagram().is_none());
    assert_eq!(bench.stack.connection_count(), 0);
}

#[test]
fn a_stack_that_opens_announces_its_address_and_resets_unknown_connections() {
    let mut bench = bench(shut());
    Transport::open(&mut bench.stack).unwrap();
    let start = bench.now;
    assert!(bench.answers(Nanos::from_secs(3)).is_empty());
    let after: Vec<_> = bench.announced.iter().map(|at| at.since(start)).collect();
    assert!(after[0] <= STEP && after.len() >= 10, "{after:?}");
    assert!(after[9] < Nanos::SECOND, "{after:?}");
    assert_eq!(after[10..], [1, 2].map(|seconds| after[9].after(Nanos::from_secs(seconds))));
    // A segment of a connection that another leader had.
    let unknown = smoltcp::wire::TcpRepr {
        control: smoltcp::wire::TcpControl::None,
        ack_number: Some(smoltcp::wire::TcpSeqNumber(5)),
        ..syn()
    };
    bench.put_segment(peer(2, 9), &unknown);
    let answers = bench.cycle();
    assert!(parsed(&answers[0]).1.rst());
    let (mut player, id) = Player::connect(&mut bench, peer(2, 10));
    assert!(bench.stack.send(id, b"welcome"));
    let frames = bench.answers(SHORT);
    assert_eq!(player.hears(&frames), b"welcome");
}

#[test]
fn answers_queued_before_shutting_are_sent_before_it() {
    let mut bench = bench(config());
    bench.cycle();
    disturb(&mut bench);
    bench.far.flush();
    bench.now = bench.now.after(STEP);
    bench.stack.poll(bench.now);
    bench.stack.shut();
    assert!(!received(&mut bench.far).is_empty(), "the request for our address is answered");
    Transport::open(&mut bench.stack).unwrap();
    assert!(bench.answers(Nanos::from_secs(3)).is_empty());
}

#[test]
fn a_stack_that_shuts_forgets_its_connections() {
    let mut bench = bench(shut());
    Transport::open(&mut bench.stack).unwrap();
    let (player, id) = Player::connect(&mut bench, peer(2, 10));
    assert!(bench.stack.send(id, b"not yet sent"));
    bench.stack.abort(id);
    bench.stack.shut();
    player.puts(&mut bench, smoltcp::wire::TcpControl::None, b"and now?");
    disturb(&mut bench);
    bench.announced.clear();
    assert!(bench.stack.send_datagram(SocketAddrV4::new(Ipv4Addr::new(239, 9, 9, 9), 1), b"feed"));
    assert_eq!(bench.stack.flush(bench.now), 0);
    assert!(bench.answers(Nanos::from_secs(10)).is_empty());
    assert!(bench.announced.is_empty());
    assert_eq!(bench.stack.connection_count(), 0);
    assert_eq!(bench.stack.next_event(), None);
    // After opening again, nothing of the earlier connections is left.
    Transport::open(&mut bench.stack).unwrap();
    let (mut player, id) = Player::connect(&mut bench, peer(2, 10));
    assert!(bench.stack.send(id, b"welcome"));
    let frames = bench.answers(SHORT);
    assert_eq!(player.hears(&frames), b"welcome");
}

#[test]
fn a_shut_stack_exchanges_probes_without_naming_its_address() {
    let ours = Arc::new(Probes::default());
    let theirs = Probes::default();
    let options = StackOptions { probes: Some(Arc::clone(&ours)), ..StackOptions::default() };
    let mut bench = bench_with(shut(), options);
    ours.next_round(7, 1);
    theirs.next_round(7, 2);
    disturb(&mut bench);
    bench.put(&theirs.take_due(MacAddress([2; 6])).unwrap());
    bench.far.flush();
    bench.stack.stand_by(bench.now);
    let [probe] = <[_; 1]>::try_from(received(&mut bench.far)).unwrap();
    assert!(theirs.hear(&probe, 0) && !probe.windows(4).any(|bytes| bytes == OURS.octets()));
    assert_eq!([ours.next_round(7, 1), theirs.next_round(7, 2)], [Some(2), Some(1)]);
}
