//! Devices that verify and fill in checksums and timestamp frames, as NICs do: the stack relies on
//! them for this.

use std::time::{Duration, Instant};

use smoltcp::wire::{TcpControl, TcpRepr, TcpSeqNumber};

use super::by_hand::{Bench, bench, datagram, peer, syn};
use super::*;
use crate::device::memory::MemoryBurst;
use crate::device::{Checksum, Offloads};
use crate::ipv4::{Ipv4Header, PROTOCOL_TCP, PROTOCOL_UDP, checksum, sum};
use crate::udp::UdpHeader;

/// Wraps a device, verifies checksums of received frames and fills in those of sent ones.
struct Nic {
    inner: MemoryDevice,
    queued: Vec<(Vec<u8>, bool)>,
    checks: bool,
    /// Number of received frames. A frame's timestamp is its number.
    received: u64,
    start: Instant,
}

struct NicBurst {
    inner: MemoryBurst,
    found: Vec<Checksum>,
    next_stamp: u64,
}

impl Nic {
    /// With `checks` false, the device does not verify received frames, and the stack must.
    fn new(inner: MemoryDevice, checks: bool) -> Self {
        Self { inner, queued: Vec::new(), checks, received: 0, start: Instant::now() }
    }
}

impl Device for Nic {
    type Burst = NicBurst;

    fn receive(&mut self) -> Option<NicBurst> {
        let (inner, frames) = self.inner.receive()?.peeked();
        let found: Vec<_> = frames.iter().map(|frame| self.found(frame)).rev().collect();
        let next_stamp = self.received;
        self.received += found.len() as u64;
        Some(NicBurst { inner, found, next_stamp })
    }

    fn room(&mut self) -> usize {
        self.inner.room().saturating_sub(self.queued.len())
    }

    fn transmit<R>(&mut self, length: usize, write: impl FnOnce(&mut [u8]) -> R) -> Option<R> {
        if self.room() == 0 {
            return None;
        }
        let mut frame = vec![0; length];
        let result = write(&mut frame);
        self.queued.push((frame, false));
        Some(result)
    }

    fn flush(&mut self) -> usize {
        for (mut frame, fill) in self.queued.drain(..) {
            if fill {
                complete(&mut frame);
            }
            self.inner.transmit(frame.len(), |sent| sent.copy_from_slice(&frame)).unwrap();
        }
        self.inner.flush()
    }

    fn offloads(&self) -> Offloads {
        Offloads { verifies: true, fills: true, stamps: true }
    }

    fn arrival(&mut self, stamp: u64) -> Option<Instant> {
        Some(self.start + Duration::from_secs(stamp))
    }

    fn fill_checksum(&mut self, _protocol: u8) {
        self.queued.last_mut().expect("a frame was queued").1 = true;
    }

    fn mac(&self) -> MacAddress {
        self.inner.mac()
    }

    fn mtu(&self) -> usize {
        self.inner.mtu()
    }
}

impl Nic {
    fn found(&self, frame: &[u8]) -> Checksum {
        let parsed = EthernetHeader::parse(frame).and_then(|(_, packet)| Ipv4Header::parse(packet));
        match parsed.filter(|_| self.checks) {
            None => Checksum::Unknown,
            Some((ip, segment)) if checksum(sum(ip.pseudo_sum(), segment)) == 0 => Checksum::Right,
            Some(_) => Checksum::Wrong,
        }
    }
}

impl FrameBurst for NicBurst {
    fn next_frame(&mut self) -> Option<&[u8]> {
        self.found.pop();
        self.next_stamp += 1;
        self.inner.next_frame()
    }

    fn next_checksum(&self) -> Checksum {
        self.found.last().copied().unwrap_or_default()
    }

    fn next_stamp(&self) -> Option<u64> {
        Some(self.next_stamp)
    }
}

/// Replaces the pseudo header's sum, which the stack has left in the checksum field, by the
/// checksum.
fn complete(frame: &mut [u8]) {
    let packet = &mut frame[EthernetHeader::LEN..];
    let (ip, _) = Ipv4Header::parse(packet).unwrap();
    let segment = &mut packet[Ipv4Header::LEN..];
    let at = if ip.protocol == PROTOCOL_TCP { 16 } else { 6 };
    let left = u16::from_be_bytes([segment[at], segment[at + 1]]);
    assert_eq!(left, !checksum(ip.pseudo_sum()), "not the sum of the pseudo header");
    let check = checksum(sum(0, segment));
    segment[at..at + 2].copy_from_slice(&check.to_be_bytes());
}

fn world(checks: bool) -> StackWorld<Nic> {
    let (near, far) = MemoryDevice::pair(256);
    world_of(config(), Nic::new(near, checks), far)
}

#[test]
fn the_device_handles_checksums_of_segments() {
    for checks in [true, false] {
        let mut world = world(checks);
        crate::behaviour::bytes_travel_both_ways(&mut world);
        let counters = world.stack.counters;
        assert_eq!((counters.malformed, counters.checksum_wrong), (0, 0));
    }
}

#[test]
fn the_device_fills_in_checksums_of_datagrams() {
    let mut world = world(true);
    let to = SocketAddrV4::new(Ipv4Addr::new(239, 9, 0, 1), 26_400);
    assert!(world.stack.send_datagram(to, b"prices"));
    world.stack.flush(world.now);
    let mut burst = world.clients.device.receive().unwrap();
    let (_, packet) = EthernetHeader::parse(burst.next_frame().unwrap()).unwrap();
    let (ip, bytes) = Ipv4Header::parse(packet).unwrap();
    assert_eq!(ip.protocol, PROTOCOL_UDP);
    assert_eq!(UdpHeader::parse(&ip, bytes).unwrap().1, b"prices");
}

/// A segment without a connection and with a flipped bit.
fn damaged(bench: &mut Bench) -> Vec<u8> {
    let stray = TcpRepr { control: TcpControl::None, ack_number: Some(TcpSeqNumber(7)), ..syn() };
    bench.put_segment(peer(2, 5000), &stray);
    bench.far.flush();
    let mut burst = bench.stack.device.receive().unwrap();
    let mut frame = burst.next_frame().unwrap().to_vec();
    *frame.last_mut().unwrap() ^= 1;
    frame
}

#[test]
fn a_wrong_checksum_is_found_by_the_device_or_by_the_stack() {
    let frame = damaged(&mut bench(config()));
    for (checks, expected) in [(true, (1, 0)), (false, (0, 1))] {
        let mut world = world(checks);
        world.clients.device.transmit(frame.len(), |sent| sent.copy_from_slice(&frame)).unwrap();
        world.clients.device.flush();
        world.step();
        let counters = world.stack.counters;
        assert_eq!((counters.checksum_wrong, counters.malformed), expected, "checks: {checks}");
        assert_eq!(counters.rst_sent, 0);
    }
}

#[test]
fn the_stack_verifies_datagrams_if_the_device_does_not() {
    let mut bytes = datagram(peer(2, 1), 2, b"data");
    bytes[9] ^= 1;
    let mut bench = bench(StackConfig { receive_port: Some(2), ..config() });
    bench.put_packet(THEIRS, PROTOCOL_UDP, &bytes);
    bench.cycle();
    assert_eq!(bench.stack.counters.malformed, 1);
}

#[test]
fn a_poll_keeps_the_timestamp_of_its_first_frame() {
    let (near, mut far) = MemoryDevice::pair(256);
    let mut stack =
        Stack::new(config(), Nic::new(near, true), CounterBlock::none(), StackOptions::default())
            .unwrap();
    let start = stack.device().start;
    for (first, count) in [(0, 3), (3, 1), (4, 20)] {
        for _ in 0..count {
            far.transmit(60, |frame| frame.fill(0)).unwrap();
        }
        far.flush();
        stack.poll(Nanos::ZERO);
        assert_eq!(stack.first_stamp(), Some(first));
        assert_eq!(stack.arrival(first), Some(start + Duration::from_secs(first)));
        stack.poll(Nanos::ZERO);
        assert_eq!(stack.first_stamp(), None, "no frame was received");
    }
}
