//! Samples the state of each connection for `rialto stat` and `top`, at a bounded rate.

use std::net::SocketAddrV4;
use std::sync::{Arc, Mutex};

use rialto_net::Transport;
use rialto_protocol::types::{Nanos, PortName};
use rialto_runtime::counters::connections::ConnectionRow;
use rialto_runtime::sys::network::tcp::TcpInfo;

use crate::core::Core;
use crate::output::socket::SessionSocket;

/// The time between the samples of two slots. A sample of a kernel socket takes three system calls.
const SLOT_TIME: Nanos = Nanos::from_micros(500);
/// Most slots sampled in one idle duty cycle, to catch up after the thread has slept.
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
    /// One row for each connection; `None` while the gateway replaces them.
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

/// Walks over a gateway's slots, a few at a time.
#[derive(Debug)]
pub(crate) struct Sampler {
    shared: Samples,
    /// The samples of the unfinished pass.
    pass: Vec<Sample>,
    next_slot: u32,
    /// Duty cycles with work since the next sample fell due.
    busy_cycles: u32,
    pub(crate) due_at: Nanos,
}

impl Sampler {
    /// Without `shared` it is never due.
    pub(crate) fn new(shared: Option<Samples>) -> Self {
        let due_at = if shared.is_some() { Nanos::ZERO } else { Nanos::MAX };
        let shared = shared.unwrap_or_default();
        Self { shared, pass: Vec::new(), next_slot: 0, busy_cycles: 0, due_at }
    }

    /// Takes the samples that are due, and publishes the pass if it is complete.
    #[cold]
    pub(crate) fn step(&mut self, core: &mut Core, transport: &mut impl Transport, is_idle: bool) {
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
            self.next_slot = 0;
            self.due_at = core.now.after(PAUSE);
        }
    }
}

fn sample(core: &mut Core, slot: u32, transport: &mut impl Transport) -> Option<Sample> {
    let connection = core.connections.get(slot as usize)?.as_ref()?;
    let info = match connection.socket {
        SessionSocket::Tcp(id) => transport.tcp_info(id)?,
        SessionSocket::Udp { .. } => {
            let retransmissions = core.peers.retransmission(slot)?.total;
            TcpInfo { retransmissions, ..TcpInfo::default() }
        }
    };
    Some(Sample {
        port: connection.port_name(&core.ports),
        peer: connection.peer,
        is_tcp: connection.socket.is_tcp(),
        throttled: connection.throttled,
        info,
    })
}
