//! Tests UFO on the whole path, over our own network stack on a wire in memory: floods, spoofed
//! addresses and guessed secrets are counted, and other participants are answered as on an idle
//! exchange. No memory is allocated.

use std::net::{Ipv4Addr, SocketAddrV4};

use rialto::agent::Agent;
use rialto::net::device::{Device, FrameBurst};
use rialto::net::ethernet::{ETHER_TYPE_ARP, EthernetHeader};
use rialto::net::ipv4::Ipv4Header;
use rialto::net::udp::UdpHeader;
use rialto::net::{MemoryDevice, Stack, StackConfig};
use rialto::sys::alloc_count::counted;
use rialto::types::{Nanos, Side};
use rialto::wire::soup::{self, Packet};
use rialto::wire::ufo::{Downstream, LoginRequest, RetransmissionRequest, Upstream};
use rialto_harness::pipeline::Pipeline;
use rialto_harness::pipeline::orders::{cancel, enter};

use crate::network::{THEIR_MAC, THEIRS, send_datagram, send_frame, stack, tcp_and_udp};
use crate::uncounted::Uncounted;

/// The brokers' host, whose Ethernet address is configured.
const ALFA: SocketAddrV4 = SocketAddrV4::new(THEIRS, 5_001);
const BETA: SocketAddrV4 = SocketAddrV4::new(THEIRS, 5_002);
/// A host whose address others use as a false source, and which answers nothing.
const VICTIM: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(10, 9, 0, 99), 5_001);
/// The multicast group of the feed.
const FEED: Ipv4Addr = Ipv4Addr::new(239, 9, 9, 9);
const SEGMENT_BYTES: u64 = 16 << 20;
/// Cycles in which an idle exchange answers an order, with a margin.
const CYCLES_MAX: usize = 12;

/// An exchange, and the far end of its wire.
struct World {
    pipeline: Pipeline<Stack<Uncounted>>,
    far: MemoryDevice,
    /// Whether the far end answers ARP requests for the victim's address.
    tells_victim: bool,
}

/// The messages that a participant has received.
#[derive(Debug, Default)]
struct Heard {
    accepted: usize,
    rejected: usize,
    messages: usize,
    /// Bytes of payload.
    bytes: usize,
}

impl World {
    fn new(messages_per_second_max: Option<u32>) -> Self {
        let config = StackConfig { neighbours: vec![(THEIRS, THEIR_MAC)], ..tcp_and_udp() };
        let (stack, far) = stack(config, 4_096);
        let pipeline = Pipeline::open_throttled(stack, SEGMENT_BYTES, messages_per_second_max);
        let mut world = Self { pipeline, far, tells_victim: false };
        world.cycle();
        world
    }

    /// Runs one cycle of the exchange and returns the number of its allocations.
    fn cycle(&mut self) -> u64 {
        let mut allocated = 0;
        self.pipeline.cycle(&mut |agent: &mut dyn Agent, now| {
            let (done, count) = counted(|| agent.do_work(now).is_ok());
            assert!(done, "{} failed", agent.name());
            allocated += count;
        });
        allocated
    }

    fn cycles(&mut self, count: usize) {
        for _ in 0..count {
            self.cycle();
        }
    }

    /// Sends a datagram with this source address.
    fn sends(&mut self, from: SocketAddrV4, messages: &[Upstream<'_>]) -> usize {
        let (mut datagram, mut end) = ([0; 1_472], 0);
        for message in messages {
            end = message.emit(&mut datagram, end).unwrap();
        }
        send_datagram(&mut self.far, from, &datagram[..end]);
        end
    }

    /// Returns what was sent to an address, and drops everything sent to others.
    fn heard_by(&mut self, to: SocketAddrV4) -> Heard {
        let mut heard = Heard::default();
        let mut asked = Vec::new();
        while let Some(mut burst) = self.far.receive() {
            while let Some(frame) = burst.next_frame() {
                let (ethernet, packet) = EthernetHeader::parse(frame).unwrap();
                if ethernet.ether_type == ETHER_TYPE_ARP {
                    asked.push(packet.to_vec());
                    continue;
                }
                let (ip, packet) = Ipv4Header::parse(packet).unwrap();
                let (udp, payload) = UdpHeader::parse(&ip, packet).unwrap();
                if ip.destination != FEED
                    && (ip.destination, udp.destination_port) == (*to.ip(), to.port())
                {
                    heard.take(payload);
                }
            }
        }
        if self.tells_victim {
            for question in asked {
                self.answers(&question);
            }
        }
        heard
    }

    /// The far end answers an ARP request as the owner of the address.
    fn answers(&mut self, question: &[u8]) {
        let mut packet = question[..28].to_vec();
        packet[7] = 2;
        packet.copy_within(24..28, 14);
        packet[8..14].copy_from_slice(&THEIR_MAC.0);
        packet[18..28].copy_from_slice(&question[8..18]);
        send_frame(&mut self.far, ETHER_TYPE_ARP, &packet);
    }

    fn login_of(&self, port: &str) -> LoginRequest {
        let packet = self.pipeline.login(port);
        let Ok(Some((Packet::LoginRequest(login), _))) = soup::parse(&packet, 100) else {
            panic!()
        };
        LoginRequest { name: login.name, secret: login.secret, session: login.session }
    }

    fn logs_in(&mut self, from: SocketAddrV4, port: &str) {
        let login = self.login_of(port);
        self.sends(from, &[Upstream::Login(login)]);
        self.cycles(CYCLES_MAX);
        assert_eq!(self.heard_by(from).accepted, 1);
    }

    /// Enters an order, which must be answered as fast as on an idle exchange.
    fn is_served(&mut self, from: SocketAddrV4, number: u32) {
        self.sends(from, &[Upstream::Unsequenced(&enter(number, Side::Buy))]);
        self.cycles(CYCLES_MAX);
        assert_eq!(self.heard_by(from).messages, 1, "order {number} of {from}");
    }

    fn counters(&self) -> &rialto::gateway::GatewayCounters {
        self.pipeline.gateway.counters()
    }
}

impl Heard {
    fn take(&mut self, payload: &[u8]) {
        self.bytes += payload.len();
        match Downstream::parse(payload).unwrap() {
            Downstream::LoginAccepted(_) => self.accepted += 1,
            Downstream::LoginRejected(_) => self.rejected += 1,
            Downstream::Sequenced { messages, .. } => self.messages += usize::from(messages.left()),
            Downstream::EndOfSession(_) => panic!("no day ends here"),
        }
    }
}

fn again(sequence: u32, count: u16) -> Upstream<'static> {
    Upstream::Retransmission(RetransmissionRequest { sequence, count })
}

#[test]
fn session_over_its_limit_is_throttled_and_others_do_not_wait() {
    let mut world = World::new(Some(100));
    world.logs_in(ALFA, "ALFA01");
    world.logs_in(BETA, "BETA01");
    let mut heard = 0;
    for number in 1..=1_000 {
        world.sends(ALFA, &[Upstream::Unsequenced(&enter(number, Side::Buy))]);
        world.cycle();
        heard += world.heard_by(ALFA).messages;
        if number % 100 == 0 {
            world.is_served(BETA, number);
        }
    }
    world.cycles(CYCLES_MAX);
    heard += world.heard_by(ALFA).messages;
    // The limit of one second at once, and a few more for the milliseconds that passed.
    assert!((95..=110).contains(&heard), "{heard}");
    assert!(world.counters().datagrams_throttled >= 890);
    // The other messages are lost, but the session continues and can send again.
    world.pipeline.wait(Nanos::SECOND);
    world.is_served(ALFA, 2_000);
    assert_eq!((world.counters().floods, world.counters().violations), (0, 0));
}

/// Messages that the two duty cycles of a cycle read.
const MESSAGES_PER_CYCLE: usize = 256;

#[test]
fn flooding_session_loses_only_its_own_datagrams_and_delays_others_within_the_bound() {
    /// Cycles in which the 512 KiB that a flood can take are read.
    const DELAY_MAX: usize = 512 * 1_024 / 50 / MESSAGES_PER_CYCLE + 3;
    const ROUNDS: usize = 60;
    let mut world = World::new(None);
    world.logs_in(ALFA, "ALFA01");
    world.logs_in(BETA, "BETA01");
    // Duplicates: they are sequenced, and get no answer.
    let noise = enter(1, Side::Buy);
    let mut heard = 0;
    for round in 1..=ROUNDS + DELAY_MAX {
        if round <= ROUNDS {
            for _ in 0..40 {
                world.sends(BETA, &[Upstream::Unsequenced(&noise); 25]);
            }
            let order = enter(u32::try_from(round).unwrap(), Side::Buy);
            world.sends(ALFA, &[Upstream::Unsequenced(&order)]);
        }
        world.cycle();
        heard += world.heard_by(ALFA).messages;
        assert!(heard + DELAY_MAX >= round, "{heard} answers in cycle {round}");
    }
    let counters = *world.counters();
    assert!(counters.datagrams_unread > 1_000, "{counters:?}");
    assert_eq!(counters.messages_in + 25 * counters.datagrams_unread, 1_001 * ROUNDS as u64);
    assert_eq!((counters.datagrams_refused, counters.ring_full), (0, 0), "{counters:?}");
    world.is_served(BETA, 2);
}

#[test]
fn messages_beyond_a_duty_cycle_wait_in_order_without_loss() {
    const DATAGRAMS: u32 = 15;
    const ORDERS_PER_DATAGRAM: u32 = 25;
    let mut world = World::new(None);
    world.logs_in(ALFA, "ALFA01");
    let mut number = 0;
    for round in 1..=10 {
        for _ in 0..DATAGRAMS {
            let mut orders = Vec::new();
            for _ in 0..ORDERS_PER_DATAGRAM {
                number += 1;
                orders.push(enter(number, Side::Buy));
            }
            let orders: Vec<_> = orders.iter().map(|order| Upstream::Unsequenced(order)).collect();
            world.sends(ALFA, &orders);
        }
        world.cycles(CYCLES_MAX);
        // An order read after one with a higher number would get no answer.
        let all = (DATAGRAMS * ORDERS_PER_DATAGRAM) as usize;
        assert_eq!(world.heard_by(ALFA).messages, all, "round {round}");
    }
    assert_eq!(world.counters().datagrams_unread, 0);
}

#[test]
fn heartbeats_and_invalid_messages_do_not_make_a_duty_cycle_long() {
    let mut world = World::new(None);
    world.logs_in(ALFA, "ALFA01");
    let noise = [Upstream::Heartbeat; 300];
    let order = enter(1, Side::Buy);
    world.sends(ALFA, &noise);
    world.sends(ALFA, &[Upstream::Unsequenced(&order)]);
    world.cycles(noise.len() / MESSAGES_PER_CYCLE);
    assert_eq!(world.counters().messages_in, 0);
    world.cycle();
    assert_eq!(world.counters().messages_in, 1);
    // An invalid message is dropped with the rest of its datagram, which is not read.
    for _ in 0..5 {
        world.sends(ALFA, &[Upstream::Unsequenced(b"?"); 300]);
    }
    world.cycle();
    assert_eq!(world.counters().datagrams_refused, 5);
}

#[test]
fn flood_from_unknown_peers_gets_limited_answers_and_sessions_do_not_wait() {
    let mut world = World::new(None);
    world.logs_in(ALFA, "ALFA01");
    let order = enter(1, Side::Buy);
    for round in 1..=100 {
        for port in 101..=140 {
            let from = SocketAddrV4::new(*VICTIM.ip(), 500 * round + port);
            let stranger = SocketAddrV4::new(*ALFA.ip(), 500 * round + port);
            world.sends(from, &[Upstream::Unsequenced(&order), Upstream::Logoff]);
            send_datagram(&mut world.far, stranger, &[0xFF; 300]);
        }
        world.is_served(ALFA, round.into());
    }
    assert_eq!(world.counters().datagrams_of_strangers, 8_000);
    // A burst, and more as time passes.
    assert!(
        (2_000..2_400).contains(&world.counters().strangers_answered),
        "{:?}",
        world.counters()
    );
    assert_eq!(world.heard_by(VICTIM).bytes, 0);
    world.pipeline.wait(Nanos::SECOND);
    let sent = world.sends(VICTIM, &[Upstream::Heartbeat]);
    world.cycles(CYCLES_MAX);
    assert_eq!((sent, world.heard_by(VICTIM).bytes), (3, 2));
}

#[test]
fn answers_to_failed_logins_are_smaller_than_requests_and_limited_per_second() {
    let mut world = World::new(None);
    world.logs_in(ALFA, "ALFA01");
    world.tells_victim = true;
    let wrong = LoginRequest { secret: *b"GUESS00001", ..world.login_of("BETA01") };
    let (mut sent, mut answered) = (0, Heard::default());
    for round in 0..100 {
        for port in 0..60 {
            let from = SocketAddrV4::new(*VICTIM.ip(), 1_024 + 60 * round + port);
            sent += world.sends(from, &[Upstream::Login(wrong)]);
        }
        let probe = SocketAddrV4::new(*VICTIM.ip(), 1_024 + 60 * round);
        world.cycles(3);
        let heard = world.heard_by(probe);
        answered.bytes += 60 * heard.bytes;
        answered.rejected += heard.rejected;
        // Failed logins from the address of a session do not affect it.
        world.sends(ALFA, &[Upstream::Login(wrong)]);
        world.is_served(ALFA, u32::from(round) + 1);
    }
    assert!(answered.rejected > 0 && answered.bytes * 10 < sent, "{answered:?} for {sent} bytes");
    let counters = world.counters();
    // A burst, and more as time passes; the secrets of the others were not checked.
    assert!(counters.logins_rejected < 2_300, "{counters:?}");
    assert!(counters.logins_dropped > 3_000, "{counters:?}");
    assert_eq!(counters.logins, 1);
}

#[test]
fn spoofed_login_sends_the_victim_a_bounded_stream_for_a_bounded_time() {
    let mut world = World::new(None);
    world.logs_in(ALFA, "ALFA01");
    for number in 1..=2_000 {
        world.sends(ALFA, &[Upstream::Unsequenced(&enter(number, Side::Buy))]);
        world.sends(ALFA, &[Upstream::Unsequenced(&cancel(number))]);
        world.cycle();
        world.heard_by(ALFA);
    }
    world.pipeline.wait(Nanos::SECOND);
    // Whoever knows a port's secret can direct its stream to another host, but only at the stated
    // rate.
    world.tells_victim = true;
    let login = world.login_of("ALFA01");
    for _ in 0..3 {
        world.sends(VICTIM, &[Upstream::Login(login)]);
        world.cycles(CYCLES_MAX);
        world.heard_by(VICTIM);
    }
    let mut heard = 0;
    for _ in 0..80 {
        world.sends(VICTIM, &[again(3_000, u16::MAX)]);
        world.cycles(30);
        heard += world.heard_by(VICTIM).messages;
    }
    // A burst, the last request that exceeds it, and the messages allowed for 24 ms.
    assert!((10_000..=16_384 + 512 + 1_300).contains(&heard), "{heard}");
    assert!(world.counters().retransmissions_refused > 30, "{:?}", world.counters());
    world.pipeline.wait(Nanos::from_secs(25));
    world.cycles(CYCLES_MAX);
    assert_eq!(world.heard_by(VICTIM).rejected, 1);
    for _ in 0..5 {
        world.pipeline.wait(Nanos::SECOND);
        world.cycles(CYCLES_MAX);
        assert_eq!(world.heard_by(VICTIM).bytes, 0);
    }
}

#[test]
fn unreachable_peer_delays_no_others() {
    let mut world = World::new(None);
    world.logs_in(ALFA, "ALFA01");
    // It is beyond the segment, which has no router.
    let far = SocketAddrV4::new(Ipv4Addr::new(10, 8, 0, 99), 5_001);
    let login = world.login_of("BETA01");
    world.sends(far, &[Upstream::Login(login)]);
    for number in 1..=100 {
        let order = enter(number, Side::Buy);
        world.sends(far, &[Upstream::Unsequenced(&order)]);
        world.is_served(ALFA, number);
    }
    assert_eq!(world.heard_by(far).bytes, 0);
    assert!(world.counters().messages_refused > 0, "{:?}", world.counters());
}

#[test]
fn peer_that_answers_no_arp_gets_its_messages_once_the_wire_has_room() {
    let mut world = World::new(None);
    world.logs_in(VICTIM, "BETA01");
    // Single answers nearly fill the wire, and those to a burst exceed it.
    let orders: Vec<_> = (1..=5_000).flat_map(|it| [enter(it, Side::Buy), cancel(it)]).collect();
    let messages: Vec<_> = orders.iter().map(|it| Upstream::Unsequenced(it)).collect();
    for pair in messages[..4_000].chunks(2) {
        world.sends(VICTIM, pair);
        world.cycle();
    }
    for burst in messages[4_000..].chunks(40) {
        world.sends(VICTIM, burst);
    }
    world.cycles(200);
    assert!(world.counters().messages_refused > 0, "{:?}", world.counters());
    let mut heard = 0;
    for _ in 0..200 {
        world.cycles(CYCLES_MAX);
        heard += world.heard_by(VICTIM).messages;
    }
    assert_eq!(heard, 10_000);
}

#[test]
fn sessions_are_limited_and_only_one_peer_keeps_the_port() {
    let mut world = World::new(None);
    let login = world.login_of("ALFA01");
    let peers = (1..=30).map(|port| SocketAddrV4::new(*ALFA.ip(), 2_000 + port));
    let peers: Vec<_> = peers.collect();
    for &peer in &peers {
        world.sends(peer, &[Upstream::Login(login)]);
    }
    world.cycles(CYCLES_MAX);
    // The pipeline has room for eight.
    assert_eq!(world.counters().logins_dropped, 22, "{:?}", world.counters());
    assert_eq!(world.counters().logins, 8);
    let mut served = 0;
    for (number, &peer) in (1..).zip(&peers) {
        world.heard_by(peer);
        world.sends(peer, &[Upstream::Unsequenced(&enter(number, Side::Buy))]);
        world.cycles(CYCLES_MAX);
        served += world.heard_by(peer).messages;
    }
    assert_eq!(served, 1);
    world.logs_in(BETA, "BETA01");
}

#[test]
fn nothing_is_allocated_for_orders_and_retransmissions() {
    let mut world = World::new(None);
    world.logs_in(ALFA, "ALFA01");
    world.logs_in(BETA, "BETA01");
    let mut allocated = 0;
    for step in 0..1_200 {
        let (one, other) = (enter(step + 1, Side::Buy), enter(step + 1, Side::Sell));
        let nonsense = cancel(step + 1);
        world.sends(ALFA, &[Upstream::Unsequenced(&one), Upstream::Heartbeat]);
        world.sends(BETA, &[Upstream::Unsequenced(&other)]);
        world.sends(ALFA, &[again(2 * step + 1, 20)]);
        send_datagram(&mut world.far, ALFA, &nonsense[1..]);
        send_datagram(&mut world.far, VICTIM, &nonsense);
        for _ in 0..6 {
            let count = world.cycle();
            allocated += if step < 600 { 0 } else { count };
        }
        world.heard_by(ALFA);
    }
    assert!(world.counters().messages_retransmitted > 1_000);
    assert_eq!(allocated, 0);
}
