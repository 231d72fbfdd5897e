//! Aeron over ports of our own stack, on a switch in memory that loses and reorders frames.
//!
//! Nine of ten duty cycles run only the media driver's sender or receiver, which are not Aeron's
//! public interface. These tests must pass before another version of Aeron is used.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rialto::agent::steady_time;
use rialto::consensus::Transport as _;
use rialto::consensus::aeron::{AeronConfig, AeronTransport, PayloadStream};
use rialto::net::MemoryDevice;
use rialto::net::aeron::Driver;
use rialto::net::device::Device;
use rialto::net::ethernet::{EthernetHeader, MacAddress};
use rialto::net::ipv4::Ipv4Network;
use rialto::net::stack::DatagramPort;
use rialto::types::Nanos;
use rialto_harness::{SOON, Scratch};

const LEADER: usize = 0;
const FOLLOWERS: [usize; 2] = [1, 2];
/// Receive descriptors of a port, which give a stream a window of 512 KiB.
const DESCRIPTORS: u16 = 1_024;
/// Simulated duration of a duty cycle.
const CYCLE: Nanos = Nanos::from_micros(10);
/// Payloads that the leader publishes ahead of the followers that it waits for.
const IN_FLIGHT_MAX: usize = 50;
/// The number of a payload that the transport takes for a frame, and so sends as it sends payloads.
const FRAME_KIND_IN_EVERY_BYTE: usize = 0x2020_2020_2020_2020;
/// Multiples of this number give payloads of 200 bytes that the transport takes for no frame.
const SMALL_MESSAGE: usize = 3 * 256;

#[test]
fn lost_frames_are_sent_again() {
    let mut cluster = Cluster::connected();
    cluster.switch.loses_every = Some(7);
    cluster.replicate(1_000, &FOLLOWERS);
    assert!(cluster.switch.impaired > 300);
    cluster.assert_all_heard_once_in_order(1_000);
}

#[test]
fn reordered_frames_are_put_in_order() {
    let mut cluster = Cluster::connected();
    cluster.switch.delays_every = Some(5);
    cluster.replicate(1_000, &FOLLOWERS);
    assert!(cluster.switch.impaired > 300);
    cluster.assert_all_heard_once_in_order(1_000);
}

#[test]
fn a_slow_follower_gets_everything() {
    let mut cluster = Cluster::connected();
    cluster.hosts[2].works_every = 40;
    cluster.replicate(1_000, &FOLLOWERS);
    cluster.assert_all_heard_once_in_order(1_000);
}

#[test]
fn a_stopped_follower_delays_no_other_and_hears_the_leader_when_it_continues() {
    let mut cluster = Cluster::connected();
    cluster.hosts[2].works_every = u64::MAX;
    // Several windows of the stopped host.
    cluster.replicate(2_000, &[1]);
    assert!(cluster.hosts[1].heard.iter().copied().eq(0..2_000));
    assert!(cluster.hosts[2].heard.is_empty());

    cluster.hosts[2].works_every = 1;
    let mut number = 2_000;
    cluster.until("the follower hears a new payload", |cluster| {
        // It may have missed payloads, which consensus would fetch.
        if cluster.cycles % 20 == 0 {
            cluster.hosts[LEADER].transport.publish(&payload(number));
            number += 1;
        }
        cluster.hosts[2].heard.last() >= Some(&2_000)
    });
}

#[test]
fn replication_continues_after_the_transmit_ring_was_full() {
    // The least size that the configuration allows, and that of virtio.
    for ring in [64, 256] {
        let mut cluster = Cluster::with_transmit_ring(ring);
        // The leader's line stands still, until more than a ring and a batch of packets wait.
        cluster.switch.frames_per_cycle = 0;
        for number in 0..200 {
            cluster.hosts[LEADER].transport.publish(&payload(number));
            cluster.cycle();
        }
        // The line then frees the descriptors one at a time.
        cluster.switch.frames_per_cycle = 1;
        cluster.until("all payloads are acknowledged", |it| it.hosts[LEADER].heard.len() >= 400);
        cluster.assert_all_heard_once_in_order(200);
    }
}

#[test]
fn the_end_of_a_term_delays_no_message() {
    let mut cluster = Cluster::connected();
    cluster.until("the streams for small messages are connected", |cluster| {
        let leader = &mut cluster.hosts[LEADER];
        leader.transport.send(2, &payload(0));
        !leader.heard.is_empty()
    });
    for _ in 0..100 {
        cluster.cycle();
    }
    cluster.hosts[1].heard.clear();
    // The stream for small messages has terms of 256 KiB, which these fill twice. Their size leaves
    // a rest at the end of each.
    for count in 1..=2_000 {
        cluster.hosts[LEADER].transport.send(2, &payload(SMALL_MESSAGE * count));
        // No time passes, so no whole step of the driver comes to help.
        let now = cluster.now;
        for _ in 0..4 {
            cluster.cycle_at(now);
        }
        assert_eq!(cluster.hosts[1].heard.len(), count);
        // Flow control needs whole steps.
        for _ in 0..20 {
            cluster.cycle();
        }
    }
}

/// A payload of one to three packets that begins with its number.
fn payload(number: usize) -> Vec<u8> {
    let mut bytes = number.to_le_bytes().to_vec();
    bytes.resize(200 + number % 3 * 1_400, number.to_le_bytes()[0]);
    bytes
}

struct Cluster {
    hosts: Vec<Host>,
    switch: Switch,
    cycles: u64,
    now: Nanos,
    _directory: Scratch,
}

struct Host {
    transport: AeronTransport,
    /// The host runs in every n-th of the cluster's duty cycles.
    works_every: u64,
    /// The numbers of the payloads that it has received; for the leader, of the acknowledgments.
    heard: Vec<usize>,
}

impl Cluster {
    /// Three hosts whose streams are all connected.
    fn connected() -> Self {
        Self::with_transmit_ring(DESCRIPTORS.into())
    }

    /// As [`Cluster::connected`], with cards whose transmit rings hold this many frames.
    fn with_transmit_ring(frames: usize) -> Self {
        let directory = Scratch::in_memory();
        let mut switch = Switch::new(frames);
        let hosts = (1..=3).map(|number| Host::start(number, &directory, &mut switch)).collect();
        let mut cluster =
            Self { hosts, switch, cycles: 0, now: steady_time(), _directory: directory };
        // A follower that joins a stream late has missed its beginning, so both must have heard a
        // payload that went to nobody directly.
        let mut number = 0;
        cluster.until("all streams are connected", |cluster| {
            let leader = &mut cluster.hosts[LEADER];
            let directly = leader.transport.counters().published_directly;
            number += 1;
            leader.transport.publish(&payload(number));
            let is_streamed = leader.transport.counters().published_directly == directly;
            for _ in 0..20 {
                cluster.cycle();
            }
            let heard = &cluster.hosts[LEADER].heard;
            is_streamed && heard.iter().filter(|heard| **heard == number).count() == 2
        });
        // A payload that flow control holds back goes to each follower on a stream of its own. That
        // stream may connect later, and until then it drops what it is given.
        let heard_before = cluster.hosts[LEADER].heard.len();
        for follower in [2, 3] {
            cluster.until("the direct stream is connected", |cluster| {
                let leader = &mut cluster.hosts[LEADER].transport;
                let sent = leader.counters().sent;
                leader.send(follower, &payload(FRAME_KIND_IN_EVERY_BYTE));
                leader.counters().sent > sent
            });
        }
        cluster.until("both followers have answered", |cluster| {
            let answers = cluster.hosts[LEADER].heard[heard_before..].iter();
            answers.filter(|number| **number == FRAME_KIND_IN_EVERY_BYTE).count() == 2
        });
        for host in &mut cluster.hosts {
            host.heard.clear();
        }
        cluster
    }

    /// Publishes `count` payloads, and runs until these followers have acknowledged all of them.
    fn replicate(&mut self, count: usize, followers: &[usize]) {
        let mut published = 0;
        self.until("all payloads are acknowledged", |cluster| {
            let heard = followers.iter().map(|&at| cluster.hosts[at].heard.len()).min().unwrap();
            if published < count.min(heard + IN_FLIGHT_MAX) {
                cluster.hosts[LEADER].transport.publish(&payload(published));
                published += 1;
            }
            cluster.hosts[LEADER].heard.len() >= count * followers.len()
        });
    }

    #[track_caller]
    fn assert_all_heard_once_in_order(&self, count: usize) {
        for at in FOLLOWERS {
            assert!(self.hosts[at].heard.iter().copied().eq(0..count), "follower {at}");
        }
        assert_eq!(self.hosts[LEADER].heard.len(), 2 * count);
    }

    #[track_caller]
    fn until(&mut self, what: &str, mut is_so: impl FnMut(&mut Self) -> bool) {
        let start = Instant::now();
        while !is_so(self) {
            self.cycle();
            let counters = self.hosts[LEADER].transport.counters();
            assert!(start.elapsed() < SOON, "{what}: {counters:?}");
        }
    }

    fn cycle(&mut self) {
        self.cycle_at(self.now.after(CYCLE));
    }

    fn cycle_at(&mut self, now: Nanos) {
        self.cycles += 1;
        self.now = now;
        for host in &mut self.hosts {
            if self.cycles.is_multiple_of(host.works_every) {
                host.cycle(self.now);
            }
        }
        self.switch.forward();
    }
}

impl Host {
    fn start(number: u8, directory: &Scratch, switch: &mut Switch) -> Self {
        let place = |number| SocketAddrV4::new(Ipv4Addr::new(10, 9, 1, number), 9_200);
        let address = *place(number).ip();
        let group = SocketAddrV4::new(Ipv4Addr::new(239, 9, 1, 1), 9_201);
        let others = (1..=3).filter(|other| *other != number);
        let config = AeronConfig {
            host: number.into(),
            directory: directory.join(number.to_string()),
            bind: place(number),
            peers: others.map(|other| (other.into(), place(other))).collect(),
            voters: 3,
            votes: true,
            // Aeron wants an interface of the kernel, although it sends nothing there.
            payload: PayloadStream::Multicast { group, interface: Ipv4Addr::LOCALHOST, ttl: 1 },
            mtu: 1_500,
        };
        let network = Ipv4Network::new(address, 24).unwrap();
        let port = Box::new(DatagramPort::new(switch.plug(number), network, None, 1).unwrap());
        let start = |directory: &_, bytes, silence| {
            Driver::start_over((port, DESCRIPTORS), directory, bytes, silence)
        };
        let transport = AeronTransport::new(&config, Duration::from_mins(1), start);
        Self { transport: transport.unwrap(), works_every: 1, heard: Vec::new() }
    }

    /// A duty cycle as a replica's. A follower acknowledges each new payload with its number.
    fn cycle(&mut self, now: Nanos) {
        self.transport.do_work_at(now).unwrap();
        while let Some((from, message)) = self.transport.receive() {
            let number = usize::from_le_bytes(*message.first_chunk().unwrap());
            if from != 1 {
                self.heard.push(number);
                continue;
            }
            assert!(message == payload(number), "payload {number} is damaged");
            // A payload that flow control holds back is also sent directly, and so comes twice.
            if self.heard.last() < Some(&number) {
                self.heard.push(number);
                self.transport.send(from, &number.to_le_bytes());
            }
        }
        self.transport.send_queued().unwrap();
    }
}

/// Forwards frames between the hosts' cards, and drops those for a card whose ring is full.
struct Switch {
    ports: Vec<SwitchPort>,
    /// The size of the transmit ring of each card.
    ring_frames: usize,
    /// Frames that the line of each card takes from its transmit ring in a duty cycle.
    frames_per_cycle: usize,
    /// Every n-th frame to a card is lost.
    loses_every: Option<u64>,
    /// Every n-th frame to a card is overtaken by the next one.
    delays_every: Option<u64>,
    /// Frames that were lost or delayed.
    impaired: u64,
}

struct SwitchPort {
    wire: MemoryDevice,
    ring: TransmitRing,
    card: MacAddress,
    frames: u64,
    delayed: Option<Vec<u8>>,
}

/// The frames that a card has been given, and that its line has not taken yet.
type TransmitRing = Arc<Mutex<VecDeque<Vec<u8>>>>;

impl Switch {
    const fn new(ring_frames: usize) -> Self {
        Self {
            ports: Vec::new(),
            ring_frames,
            frames_per_cycle: usize::MAX,
            loses_every: None,
            delays_every: None,
            impaired: 0,
        }
    }

    fn plug(&mut self, number: u8) -> Card {
        let (near, wire) = MemoryDevice::pair(DESCRIPTORS.into());
        let mac = MacAddress([2, 0, 0, 0, 1, number]);
        let ring = TransmitRing::default();
        let card = Card { wire: near, ring: Arc::clone(&ring), ring_frames: self.ring_frames, mac };
        self.ports.push(SwitchPort { wire, ring, card: mac, frames: 0, delayed: None });
        card
    }

    fn forward(&mut self) {
        for from in 0..self.ports.len() {
            for _ in 0..self.frames_per_cycle {
                let Some(frame) = self.ports[from].ring.lock().unwrap().pop_front() else { break };
                let (header, _) = EthernetHeader::parse(&frame).unwrap();
                let is_for_all = header.destination.0[0] & 1 == 1;
                for to in (0..self.ports.len()).filter(|to| *to != from) {
                    if is_for_all || header.destination == self.ports[to].card {
                        self.deliver(to, &frame);
                    }
                }
            }
        }
    }

    fn deliver(&mut self, to: usize, frame: &[u8]) {
        let port = &mut self.ports[to];
        port.frames += 1;
        let is_hit =
            |every: Option<u64>| every.is_some_and(|every| port.frames.is_multiple_of(every));
        if is_hit(self.loses_every) {
            self.impaired += 1;
        } else if is_hit(self.delays_every) {
            self.impaired += 1;
            port.delayed = Some(frame.to_vec());
        } else {
            for frame in [Some(frame), port.delayed.take().as_deref()].into_iter().flatten() {
                port.wire.transmit(frame.len(), |sent| sent.copy_from_slice(frame));
            }
            port.wire.flush();
        }
    }
}

/// A host's end of a wire, with an Ethernet address of its own.
struct Card {
    /// Only receives.
    wire: MemoryDevice,
    ring: TransmitRing,
    ring_frames: usize,
    mac: MacAddress,
}

impl Device for Card {
    type Burst = <MemoryDevice as Device>::Burst;

    fn receive(&mut self) -> Option<Self::Burst> {
        self.wire.receive()
    }

    fn room(&mut self) -> usize {
        self.ring_frames - self.ring.lock().unwrap().len()
    }

    fn transmit<R>(&mut self, length: usize, write: impl FnOnce(&mut [u8]) -> R) -> Option<R> {
        if self.room() == 0 {
            return None;
        }
        let mut frame = vec![0; length];
        let result = write(&mut frame);
        self.ring.lock().unwrap().push_back(frame);
        Some(result)
    }

    /// Frames enter the ring at once.
    fn flush(&mut self) -> usize {
        0
    }

    fn mac(&self) -> MacAddress {
        self.mac
    }

    fn mtu(&self) -> usize {
        self.wire.mtu()
    }
}
