//! Samples the state of each connection for `rialto stat` and `top`, at a bounded rate.

use std::net::SocketAddrV4;
use std::sync::{Arc, Mutex};

use rialto_net::Transport;
use rialto_protocol::types::{Nanos, PortName};
use rialto_runtime::counters::connections::ConnectionRow;
use rialto_runtime::sys::tcp::TcpInfo;

use super::core::Core;
use super::link::Link;

/// The time for each slot. A sample of a kernel socket takes three system calls.
const SLOT_TIME: Nanos = Nanos::from_micros(500);
/// Slots of one idle duty cycle, after the thread has slept.
const SLOTS_MAX: u64 = 32;
/// Duty cycles with work that a due sample lets pass, so that a single order never waits for it.
const BUSY_CYCLES: u32 = 8;
/// The pause after a pass over all slots.
const PAUSE: Nanos = Nanos::SECOND;

#[derive(Clone, Copy, Debug)]
struct Sample {
    port: Option<PortName>,
    peer: SocketAddrV4,
    is_tcp: bool,
    throttled: u32,
    info: TcpInfo,
}

/// The last pass over a gateway's connections. Neither side ever waits for its lock.
#[derive(Clone, Debug, Default)]
pub struct Samples(Arc<Mutex<Vec<Sample>>>);

impl Samples {
    /// `None` while the gateway replaces them.
    #[must_use]
    pub fn rows(&self) -> Option<Vec<ConnectionRow>> {
        let samples = self.0.try_lock().ok()?.clone();
        let row = |Sample { port, peer, is_tcp, throttled, info }| ConnectionRow {
            port: port.map(|name| name.text()),
            peer,
            round_trip_us: is_tcp.then_some(info.round_trip_us),
            retransmissions: info.retransmissions,
            throttled,
            unread_bytes: info.unread_bytes,
            unsent_bytes: info.unsent_bytes,
        };
        Some(samples.into_iter().map(row).collect())
    }
}

#[derive(Debug)]
pub(super) struct Sampler {
    shared: Samples,
    pass: Vec<Sample>,
    next_slot: u32,
    /// Since the sample fell due.
    busy_cycles: u32,
    pub(super) due_at: Nanos,
}

impl Sampler {
    /// Without `shared` it is never due.
    pub(super) fn new(shared: Option<Samples>) -> Self {
        let due_at = shared.as_ref().map_or(Nanos::MAX, |_| Nanos::ZERO);
        let shared = shared.unwrap_or_default();
        Self { shared, pass: Vec::new(), next_slot: 0, busy_cycles: 0, due_at }
    }

    #[cold]
    pub(super) fn step(&mut self, core: &mut Core, transport: &mut impl Transport, is_idle: bool) {
        if !is_idle && self.busy_cycles < BUSY_CYCLES {
            self.busy_cycles += 1;
            return;
        }
        self.busy_cycles = 0;
        let missed = if is_idle { core.now.since(self.due_at).0 / SLOT_TIME.0 } else { 0 };
        for _ in 0..SLOTS_MAX.min(1 + missed) {
            self.pass.extend(sample(core, self.next_slot, transport));
            self.next_slot += 1;
        }
        self.due_at = core.now.after(SLOT_TIME);
        if !core.slots().contains(&self.next_slot)
            && let Ok(mut shared) = self.shared.0.try_lock()
        {
            std::mem::swap(&mut *shared, &mut self.pass);
            self.pass.clear();
            (self.next_slot, self.due_at) = (0, core.now.after(PAUSE));
        }
    }
}

fn sample(core: &mut Core, slot: u32, transport: &mut impl Transport) -> Option<Sample> {
    let connection = core.connections.get(slot as usize)?.as_ref()?;
    let (is_tcp, info) = match connection.link {
        Link::Tcp(id) => (true, transport.tcp_info(id)?),
        Link::Udp(..) => (
            false,
            TcpInfo {
                retransmissions: core.peers.retransmission(slot)?.total,
                ..TcpInfo::default()
            },
        ),
    };
    let (port, peer) = (connection.port_name(&core.ports), connection.peer);
    Some(Sample { port, peer, is_tcp, throttled: connection.throttled, info })
}
