//! The whole path with its allocations counted, and participants that wait for their answers.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Instant;

use rialto::net::Transport;
use rialto::sys::alloc_count::{counted, counted_bytes};
use rialto::types::Nanos;
use rialto::wire::soup::{self, Packet};
use rialto_harness::SOON;
use rialto_harness::pipeline::Pipeline;
use rialto_harness::pipeline::orders::packet;

/// Small, so that the logs use several segments.
pub(super) const SEGMENT_BYTES: u64 = 1 << 20;

pub(super) struct Exchange<T: Transport> {
    pub(super) pipeline: Pipeline<T>,
    /// The number of allocations of each agent that made any. Tests clear it after the warm-up.
    pub(super) allocated: BTreeMap<&'static str, u64>,
    /// Bytes that the gateway has allocated.
    pub(super) gateway_bytes: usize,
}

impl<T: Transport + Debug> Exchange<T> {
    pub(super) fn open(transport: T, rules: &str) -> Self {
        let pipeline = Pipeline::open(transport, SEGMENT_BYTES, rules);
        Self { pipeline, allocated: BTreeMap::new(), gateway_bytes: 0 }
    }

    /// A client that has sent a login.
    pub(super) fn client<W: Wire>(&self, wire: W, port: &str) -> Client<W> {
        Client::new(wire, &self.pipeline.login(port))
    }

    /// Runs cycles until the clients have received all expected messages, and no others.
    pub(super) fn run<W: Wire>(&mut self, clients: &mut [&mut Client<W>]) {
        let start = Instant::now();
        while clients.iter().any(|c| c.heard < c.expected) && start.elapsed() < SOON {
            self.pipeline.cycle(&mut |agent, now| {
                let ((done, bytes), count) = counted(|| counted_bytes(|| agent.do_work(now)));
                done.unwrap();
                if count > 0 {
                    *self.allocated.entry(agent.name()).or_default() += count;
                }
                self.gateway_bytes += if agent.name() == "order_entry" { bytes } else { 0 };
            });
            for client in clients.iter_mut() {
                client.hear(self.pipeline.core.now);
            }
        }
        for client in clients {
            assert_eq!(client.heard, client.expected);
        }
    }

    #[track_caller]
    pub(super) fn assert_nothing_allocated(&self) {
        assert!(self.allocated.is_empty(), "allocations: {:?}", self.allocated);
    }
}

/// A participant's connection; it never waits.
pub(super) trait Wire {
    fn send(&mut self, bytes: &[u8]);
    fn receive(&mut self, now: Nanos, into: &mut [u8]) -> usize;
}

impl Wire for TcpStream {
    fn send(&mut self, bytes: &[u8]) {
        self.write_all(bytes).unwrap();
    }

    fn receive(&mut self, _now: Nanos, into: &mut [u8]) -> usize {
        self.read(into).unwrap_or(0)
    }
}

pub(super) struct Client<W> {
    wire: W,
    received: Vec<u8>,
    /// Packets received, without heartbeats.
    heard: u64,
    pub(super) expected: u64,
    pub(super) is_refused: bool,
}

impl<W: Wire> Client<W> {
    /// Sends this login packet and expects its answer.
    pub(super) fn new(mut wire: W, login: &[u8]) -> Self {
        wire.send(login);
        Self { wire, received: Vec::new(), heard: 0, expected: 1, is_refused: false }
    }

    pub(super) fn says(&mut self, message: &[u8]) {
        self.wire.send(&packet(message));
    }

    fn hear(&mut self, now: Nanos) {
        let mut bytes = [0; 4_096];
        let came = self.wire.receive(now, &mut bytes);
        self.received.extend_from_slice(&bytes[..came]);
        while let Some((packet, size)) = soup::parse(&self.received, 65_535).unwrap() {
            assert_ne!(packet, Packet::EndOfSession);
            self.is_refused |= matches!(packet, Packet::LoginRejected(_));
            self.heard += u64::from(packet != Packet::ServerHeartbeat);
            self.received.drain(..size);
        }
    }
}
