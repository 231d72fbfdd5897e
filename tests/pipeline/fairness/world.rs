//! An exchange whose stages run at their own speeds, and brokers on hosts of their own behind a
//! switch that loses and delays frames.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};

use rialto::agent::Agent;
use rialto::gateway::Gateway;
use rialto::net::arp::ArpPacket;
use rialto::net::device::{Device as _, FrameBurst as _, RX_BURST_MAX};
use rialto::net::ethernet::{ETHER_TYPE_ARP, MacAddress};
use rialto::net::ipv4::Ipv4Network;
use rialto::net::{ClientConnection, ClientHost, MemoryDevice, Stack};
use rialto::types::{Nanos, Side, TimeInForce};
use rialto_harness::Rng;
use rialto_harness::pipeline::orders::{order, packet};
use rialto_harness::pipeline::{Pipeline, port_name, ports};

use super::tap::{Tap, UDP, number, packets, payload};
use crate::network::{OURS, THEIR_MAC, send_datagram, send_frame, stack, tcp_and_udp};
use crate::uncounted::Uncounted;

/// The last byte of the first broker's address.
const FIRST_HOST: u8 = 2;

pub(super) struct BrokerHost {
    address: Ipv4Addr,
    /// The switch delivers only frames to this address.
    mac: MacAddress,
    /// It speaks TCP, or for a broker over UFO only ARP.
    host: ClientHost<MemoryDevice>,
    pub(super) connection: Option<ClientConnection>,
    /// The switch's end of the host's cable.
    cable: MemoryDevice,
    pub(super) unsent: Vec<u8>,
    received: Vec<u8>,
    pub(super) reads: bool,
    pub(super) entered: u32,
    pub(super) answered: u32,
    /// The next sequence number that the exchange has announced over UFO.
    pub(super) announced: u32,
}

impl BrokerHost {
    /// Queues an order whose number no other broker has. Buys rest, and sales trade with them.
    pub(super) fn enters(&mut self, side: Side) {
        self.entered += 1;
        let number = self.entered << 8 | u32::from(self.address.octets()[3]);
        let rests =
            if side == Side::Buy { TimeInForce::Day } else { TimeInForce::ImmediateOrCancel };
        self.unsent.extend(packet(&order(number, side, "ACME", 250_000, rests)));
    }
}

pub(super) struct World {
    pub(super) pipeline: Pipeline<Stack<Uncounted>>,
    /// The gateways after the pipeline's. Brokers are dealt to all in turn.
    shards: Vec<Gateway<Stack<Uncounted>>>,
    /// Each gateway's port, and its last duty cycle.
    ports: Vec<(MemoryDevice, Nanos)>,
    /// A gateway that has no duty cycles.
    pub(super) hung: Option<usize>,
    pub(super) brokers: Vec<BrokerHost>,
    /// Frames in the switch, to the brokers and then to each port, by time and a running number.
    queues: Vec<BTreeMap<(Nanos, usize), Vec<u8>>>,
    frames: usize,
    pub(super) tap: Tap,
    pub(super) random: Rng,
    /// Of 1,000 frames, this many are lost, and as many are late.
    pub(super) trouble: usize,
    /// In how many of 100 steps gateway, sequencer, engine and publisher have a duty cycle.
    pub(super) speeds: [usize; 4],
}

impl World {
    /// Logs brokers in, the first ones over UFO.
    pub(super) fn new(seed: u64, brokers: u8, over_ufo: u8) -> Self {
        Self::sharded(seed, brokers, over_ufo, 1)
    }

    /// The exchange has a ring for one more gateway.
    pub(super) fn sharded(seed: u64, brokers: u8, over_ufo: u8, shards: usize) -> Self {
        let (mut stacks, ends): (Vec<_>, Vec<_>) =
            (0..shards).map(|_| stack(tcp_and_udp(), 4_096)).unzip();
        let mut pipeline = Pipeline::first_of(shards + 1, stacks.remove(0), &ports(brokers.into()));
        let broker = |at: u8| {
            let address = Ipv4Addr::new(10, 9, 0, FIRST_HOST + at);
            let (cable, end) = MemoryDevice::pair(4_096);
            let network = Ipv4Network::new(address, 24).unwrap();
            let mut host = ClientHost::new(end, network, OURS, pipeline.core.now);
            let connection = (at >= over_ufo).then(|| host.connect(40_000));
            let login = pipeline.login(&port_name(at.into()));
            BrokerHost {
                address,
                mac: MacAddress([2, 1, 0, 0, 0, at]),
                host,
                connection,
                cable,
                // UFO's login has no sequence number.
                unsent: if at < over_ufo { [&[0, 27], &login[2..29]].concat() } else { login },
                received: Vec::new(),
                reads: true,
                entered: 0,
                answered: 0,
                announced: 0,
            }
        };
        let mut world = Self {
            brokers: (0..brokers).map(broker).collect(),
            shards: stacks.into_iter().map(|it| pipeline.core.further(it, shards)).collect(),
            pipeline,
            ports: ends.into_iter().map(|end| (end, Nanos::ZERO)).collect(),
            hung: None,
            queues: vec![BTreeMap::new(); 1 + shards],
            frames: 0,
            tap: Tap::default(),
            random: Rng::new(seed),
            trouble: 0,
            speeds: [100; 4],
        };
        world.until(|world| {
            let gateways = world.shards.iter().chain([&world.pipeline.gateway]);
            gateways.map(|it| it.counters().logins).sum::<u64>() == u64::from(brokers)
        });
        world
    }

    /// Gives a broker a new TCP connection, without a login.
    pub(super) fn connects_again(&mut self, at: usize) {
        // The tap follows one connection of each host, so the old one must be silent.
        for _ in 0..3 {
            self.sends(at, 0);
            self.steps(20);
        }
        self.tap = Tap::default();
        let before = self.pipeline.gateway.counters().connections;
        self.brokers[at].connection = Some(self.brokers[at].host.connect(40_001));
        self.until(|world| world.pipeline.gateway.counters().connections > before);
    }

    /// Lets all brokers send, with time passing quickly enough for their TCP's timeouts.
    #[track_caller]
    pub(super) fn until(&mut self, is_done: impl Fn(&Self) -> bool) {
        for round in 0..400 {
            if is_done(self) {
                return;
            }
            for at in 0..self.brokers.len() {
                self.sends(at, usize::MAX);
            }
            self.steps(20);
            self.pipeline.wait(Nanos::from_millis(round.min(20) * 2));
        }
        panic!("never: {:?}", self.pipeline.gateway.counters());
    }

    /// Runs a broker's host, which sends up to this many bytes over TCP, or all in datagrams.
    pub(super) fn sends(&mut self, at: usize, most: usize) {
        let broker = &mut self.brokers[at];
        broker.host.poll(self.pipeline.core.now);
        let mut sent = Vec::new();
        if let Some(connection) = broker.connection {
            let mut bytes = [0; 16_384];
            let count = if broker.reads { broker.host.receive(connection, &mut bytes) } else { 0 };
            broker.received.extend(&bytes[..count]);
            for answer in packets(&mut broker.received) {
                broker.answered += u32::from(matches!(answer[..], [b'S', b'A' | b'J', ..]));
            }
            let count =
                broker.host.send(connection, &broker.unsent[..most.min(broker.unsent.len())]);
            broker.unsent.drain(..count);
        } else if most > 0 {
            let (mut near, mut far) = MemoryDevice::pair(4_096);
            for messages in packets(&mut broker.unsent).chunks(25) {
                let framed =
                    |it: &Vec<u8>| [&[0, u8::try_from(it.len()).unwrap()], &it[..]].concat();
                let datagram: Vec<_> = messages.iter().flat_map(framed).collect();
                send_datagram(&mut far, SocketAddrV4::new(broker.address, 5_001), &datagram);
            }
            sent = frames(&mut near);
        }
        sent.extend(frames(&mut broker.cable));
        self.uplink(at, sent);
    }

    /// Gives a broker another MAC address, as a router's failover does, and announces it.
    pub(super) fn moves(&mut self, at: usize) {
        let broker = &mut self.brokers[at];
        broker.mac.0[4] += 1;
        let (mut near, mut far) = MemoryDevice::pair(1);
        let announcement = ArpPacket::announcement(broker.mac, broker.address);
        send_frame(&mut far, ETHER_TYPE_ARP, &announcement.emit());
        self.uplink(at, frames(&mut near));
    }

    fn uplink(&mut self, at: usize, frames: Vec<Vec<u8>>) {
        let mac = self.brokers[at].mac.0;
        for mut frame in frames {
            frame[6..12].copy_from_slice(&mac);
            if payload(&frame).is_none() {
                frame[22..28].copy_from_slice(&mac);
            }
            self.switch(1 + at % self.ports.len(), frame);
        }
    }

    fn switch(&mut self, direction: usize, frame: Vec<u8>) {
        let luck = if payload(&frame).is_some() { self.random.index(1_000) } else { usize::MAX };
        let delay = if luck < 2 * self.trouble { self.random.next() % 2_000 } else { 0 };
        let due = self.pipeline.core.now.after(Nanos::from_micros(delay));
        self.frames += 1;
        if luck >= self.trouble {
            self.queues[direction].insert((due, self.frames), frame);
        }
    }

    fn due(&mut self, direction: usize) -> Option<Vec<u8>> {
        let first = self.queues[direction].first_entry()?;
        (first.key().0 <= self.pipeline.core.now).then(|| first.remove())
    }

    /// Each step takes 50 us.
    pub(super) fn steps(&mut self, count: usize) {
        for _ in 0..count {
            self.pipeline.wait(Nanos::from_micros(50));
            for gateway in 0..self.ports.len() {
                self.run_gateway(gateway);
            }
            let Pipeline { market_data, core, .. } = &mut self.pipeline;
            let stages: [&mut dyn Agent; 3] = [&mut core.sequencer, &mut core.engine, market_data];
            for (stage, speed) in stages.into_iter().zip(&self.speeds[1..]) {
                if self.random.index(100) < *speed {
                    stage.do_work(core.now).unwrap();
                }
            }
            while let Some(frame) = self.due(0) {
                self.reach_broker(frame);
            }
        }
    }

    /// A duty cycle by chance, but so often that the gateway does not count as hung.
    fn run_gateway(&mut self, at: usize) {
        let now = self.pipeline.core.now;
        let is_overdue = now.since(self.ports[at].1) > Nanos::from_millis(10);
        if self.hung == Some(at) || (self.random.index(100) >= self.speeds[0] && !is_overdue) {
            return;
        }
        self.ports[at].1 = now;
        self.reach_port(at, RX_BURST_MAX);
        let gateway = if at == 0 { &mut self.pipeline.gateway } else { &mut self.shards[at - 1] };
        gateway.do_work(now).unwrap();
        for frame in frames(&mut self.ports[at].0) {
            self.tap.outbound(&frame);
            self.switch(0, frame);
        }
    }

    /// Delivers up to this many frames to a gateway's device.
    pub(super) fn reach_port(&mut self, at: usize, most: usize) {
        for _ in 0..most {
            let Some(frame) = self.due(1 + at) else { return };
            if self.tap.inbound(&frame, self.pipeline.core.now) {
                transmit(&mut self.ports[at].0, &frame);
            }
        }
    }

    fn reach_broker(&mut self, mut frame: Vec<u8>) {
        let host = frame[if payload(&frame).is_some() { 33 } else { 41 }];
        let at = usize::from(host.wrapping_sub(FIRST_HOST));
        let Some(broker) = self.brokers.get_mut(at) else { return };
        if frame[..6] != broker.mac.0 && frame[..6] != MacAddress::BROADCAST.0 {
            return;
        }
        match payload(&frame) {
            Some((UDP, bytes @ [b'S', ..])) => {
                broker.announced = number(bytes, 1, 4) + number(bytes, 5, 2);
            }
            Some((UDP, _)) => {}
            _ => {
                frame[..6].copy_from_slice(&THEIR_MAC.0);
                transmit(&mut broker.cable, &frame);
                self.sends(at, 0);
            }
        }
    }
}

fn frames(device: &mut MemoryDevice) -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    while let Some(mut burst) = device.receive() {
        all.extend(std::iter::from_fn(|| burst.next_frame().map(<[u8]>::to_vec)));
    }
    all
}

fn transmit(device: &mut MemoryDevice, frame: &[u8]) {
    device.transmit(frame.len(), |sent| sent.copy_from_slice(frame)).unwrap();
    device.flush();
}
