//! Random and mutated input to the stack. Nothing may panic, and no state may remain afterwards.
//!
//! A failure prints its seed; `RIALTO_SEED=n` repeats it.
#![expect(clippy::cast_possible_truncation, reason = "random numbers are cut to what is needed")]

use std::net::Ipv4Addr;

use rialto_runtime::rng::Rng;
use smoltcp::wire::{TcpControl, TcpRepr, TcpSeqNumber};

use super::tests::by_hand::{Bench, bench, datagram, parsed, peer, query, syn};
use super::tests::{OURS, THEIRS, config};
use super::*;
use crate::MemoryDevice;
use crate::arp::ArpOperation;
use crate::ipv4::{
    Ipv4Header, PROTOCOL_ICMP, PROTOCOL_IGMP, PROTOCOL_TCP, PROTOCOL_UDP, checksum, sum,
};
use crate::tcp::Segment;
use crate::udp::UdpHeader;

const SEEDS: u64 = 8;
const ROUNDS: usize = 2_000;

/// Flips bits, replaces bytes, truncates or extends.
fn mutate(random: &mut Rng, bytes: &mut Vec<u8>) {
    for _ in 0..=random.index(4) {
        match random.index(6) {
            0 => bytes.truncate(random.index(bytes.len() + 1)),
            1 => bytes.resize(bytes.len() + random.index(40), random.next() as u8),
            _ if bytes.is_empty() => {}
            2 => {
                let at = random.index(bytes.len());
                bytes[at] = random.pick(&[0, 1, 0x7f, 0x80, 0xff]);
            }
            _ => {
                let at = random.index(bytes.len());
                bytes[at] ^= 1 << random.index(8);
            }
        }
    }
}

/// Runs `play` for each seed, or only for the seed in `RIALTO_SEED`.
fn for_each_seed(play: impl Fn(&mut Rng)) {
    let only = std::env::var("RIALTO_SEED").ok().map(|seed| seed.parse().expect("a number"));
    for seed in only.map_or(1..=SEEDS, |seed| seed..=seed) {
        println!("RIALTO_SEED={seed}");
        play(&mut Rng::new(seed));
    }
}

const UDP_PORT: u16 = 2;
const GROUP: Ipv4Addr = Ipv4Addr::new(239, 9, 0, 7);

/// One valid frame of each kind.
fn corpus() -> Vec<Vec<u8>> {
    let mut bench = bench(config());
    bench.put_segment(peer(2, 5000), &syn());
    bench.put_arp(ArpOperation::Request, THEIRS, OURS);
    bench.put_arp(ArpOperation::Reply, THEIRS, OURS);
    bench.put_packet(THEIRS, PROTOCOL_UDP, &datagram(peer(2, 1), UDP_PORT, b"data"));
    let mut ping = vec![8, 0, 0, 0, 0, 1, 0, 2];
    let check = checksum(sum(0, &ping));
    ping[2..4].copy_from_slice(&check.to_be_bytes());
    bench.put_packet(THEIRS, PROTOCOL_ICMP, &ping);
    bench.put_multicast(THEIRS, ALL_HOSTS, 1, (PROTOCOL_IGMP, &query()));
    bench.sent()
}

#[test]
fn parsers_survive_mutated_bytes() {
    let corpus = corpus();
    for_each_seed(|random| {
        let mut membership = Membership::new(&[GROUP], 7, Nanos::ZERO);
        for _ in 0..20 * ROUNDS {
            let mut frame = corpus[random.index(corpus.len())].clone();
            mutate(random, &mut frame);
            let payload = EthernetHeader::parse(&frame).map_or(&frame[..], |(_, payload)| payload);
            std::hint::black_box(ArpPacket::parse(payload));
            if let Some((ip, payload)) = Ipv4Header::parse(payload) {
                std::hint::black_box(UdpHeader::parse(&ip, payload));
                std::hint::black_box(Segment::parse(payload));
            }
            // Test the inner parsers also on frames that a wrong checksum would keep from them.
            let inner = payload.get(Ipv4Header::LEN..).unwrap_or(payload);
            let ip = Ipv4Header {
                source: THEIRS,
                destination: OURS,
                protocol: PROTOCOL_TCP,
                ttl: 1,
                payload_len: 0,
            };
            std::hint::black_box(UdpHeader::parse(&ip, inner));
            std::hint::black_box(Segment::parse(inner));
            std::hint::black_box(membership.take(inner, Nanos::SECOND));
        }
    });
}

#[test]
fn the_stack_survives_mutated_frames() {
    let corpus = corpus();
    for_each_seed(|random| {
        let groups = vec![GROUP];
        let mut bench = bench(StackConfig { receive_port: Some(UDP_PORT), groups, ..config() });
        for _ in 0..ROUNDS {
            for _ in 0..random.index(20) {
                let mut frame = corpus[random.index(corpus.len())].clone();
                mutate(random, &mut frame);
                bench.put(&frame);
            }
            bench.answers(Nanos::from_micros(200));
            while bench.stack.next_datagram().is_some() {}
        }
        let Counters { datagrams_received, membership_reports, .. } = *bench.stack.counters();
        assert!(datagrams_received > 100 && membership_reports > 2, "{:?}", bench.stack);
        nothing_is_left(&mut bench);
    });
}

/// A peer that knows the stack's sequence numbers and ignores TCP's rules.
struct Rogue {
    port: u16,
    ours: u32,
    theirs: u32,
}

impl Rogue {
    fn segment(&mut self, random: &mut Rng) -> TcpRepr<'static> {
        const PAYLOAD: &[u8] = &[7; 1460];
        let near = |random: &mut Rng, base: u32| match random.index(8) {
            0 => random.next() as u32,
            1 => base.wrapping_add(random.index(70_000) as u32).wrapping_sub(35_000),
            2 => base.wrapping_sub(1),
            3 => base.wrapping_add(1),
            _ => base,
        };
        let control = match random.index(12) {
            0 => TcpControl::Syn,
            1 => TcpControl::Fin,
            2 => TcpControl::Rst,
            3..6 => TcpControl::Psh,
            _ => TcpControl::None,
        };
        let payload = match random.index(3) {
            0 => &PAYLOAD[..random.index(PAYLOAD.len())],
            1 => &PAYLOAD[..random.index(20)],
            _ => &[],
        };
        let seq = near(random, self.ours);
        let ack = near(random, self.theirs);
        if seq == self.ours && control != TcpControl::Rst {
            self.ours =
                seq.wrapping_add(payload.len() as u32 + u32::from(control == TcpControl::Fin));
        }
        let number = |value: u32| TcpSeqNumber(value.cast_signed());
        TcpRepr {
            control,
            seq_number: number(seq),
            ack_number: (random.index(10) > 0).then(|| number(ack)),
            window_len: [0, 1, 100, 8192, 65_535][random.index(5)],
            max_seg_size: (control == TcpControl::Syn).then(|| random.index(1600) as u16),
            window_scale: (control == TcpControl::Syn).then(|| random.index(16) as u8),
            sack_permitted: control == TcpControl::Syn,
            payload,
            ..syn()
        }
    }
}

#[test]
fn the_stack_survives_peers_that_break_every_rule_of_tcp() {
    for_each_seed(|random| {
        let mut bench = bench(config());
        let mut rogues: Vec<_> =
            (0..6).map(|port| Rogue { port: 6000 + port, ours: 0, theirs: 0 }).collect();
        let mut open = Vec::new();
        for round in 0..ROUNDS {
            let rogue = &mut rogues[random.index(6)];
            let from = peer(2, rogue.port);
            if random.index(10) == 0 {
                rogue.ours = random.next() as u32;
                let seq_number = TcpSeqNumber(rogue.ours.cast_signed());
                bench.put_segment(from, &TcpRepr { seq_number, ..syn() });
                rogue.ours = rogue.ours.wrapping_add(1);
            }
            for _ in 0..random.index(4) {
                let segment = rogue.segment(random);
                bench.put_segment(from, &segment);
            }
            // Mostly a short time, sometimes long enough for timers.
            let span = Nanos::from_micros(if random.index(50) == 0 { 3_000_000 } else { 100 });
            for frame in bench.answers_at(span, span.min(Nanos::from_millis(20))) {
                learn(&mut rogues, &frame);
            }
            while let Some(event) = bench.stack.next_event() {
                if let NetEvent::Opened { connection, .. } = event {
                    open.push(connection);
                }
            }
            if !open.is_empty() {
                act(random, &mut bench.stack, &mut open);
            }
            assert!(bench.stack.connection_count() <= 64, "round {round}");
        }
        for id in open {
            bench.stack.close(id);
        }
        println!("{:?}", bench.stack.counters());
        assert!(bench.stack.counters().opened > 20, "too few connections were opened");
        nothing_is_left(&mut bench);
    });
}

/// Updates the rogue that a frame of the stack was sent to with its sequence numbers.
fn learn(rogues: &mut [Rogue], frame: &[u8]) {
    let (_, segment) = parsed(frame);
    if let Some(rogue) = rogues.iter_mut().find(|rogue| rogue.port == segment.dst_port()) {
        let next = segment.seq_number() + segment.segment_len();
        rogue.theirs = next.0.cast_unsigned();
    }
}

/// Calls a random method on a random connection, whether it is still valid or not.
fn act(random: &mut Rng, stack: &mut Stack<MemoryDevice>, open: &mut Vec<ConnectionId>) {
    let at = random.index(open.len());
    let id = open[at];
    match random.index(12) {
        0 => {
            stack.close(id);
            open.swap_remove(at);
        }
        1 => {
            stack.abort(id);
            open.swap_remove(at);
        }
        2..6 => {
            let received = stack.received(id).len();
            stack.consume(id, received / (1 + random.index(2)));
        }
        _ => {
            stack.send(id, &[9; 3000][..random.index(3000)]);
        }
    }
}

/// Checks that the stack returns to its initial state once no frames arrive and the user has closed
/// all connections.
fn nothing_is_left(bench: &mut Bench) {
    while let Some(event) = bench.stack.next_event() {
        if let NetEvent::Opened { connection, .. } = event {
            bench.stack.close(connection);
        }
    }
    bench.answers_at(Nanos::from_secs(12), Nanos::from_millis(50));
    while bench.stack.next_event().is_some() {}
    let stack = &bench.stack;
    assert_eq!((stack.connection_count(), stack.sources.len()), (0, 0));
    assert!(stack.by_peer.is_empty() && stack.dirty.is_empty());
    assert!(stack.connections.iter().all(|connection| connection.phase == Phase::Free));
}
