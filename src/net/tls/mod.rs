//! TLS over another transport, for brokers that connect over public networks.
//!
//! - TLS is a [`Transport`] like the others, so the gateway's sessions, admission, throttles and
//!   replay work as on the trading network. A connection is reported to the user when its handshake
//!   is finished.
//! - TLS has its own port, thread and sessions, on kernel sockets. A handshake costs a signature,
//!   some hundred microseconds, which co-located brokers should not wait for. At most
//!   [`HANDSHAKES_PER_CYCLE_MAX`] handshakes continue in a duty cycle, so they hardly delay
//!   established TLS sessions either.
//! - rustls with the `ring` provider supports only TLS 1.2 and 1.3, here without early data or
//!   session resumption. (`aws-lc-rs` would need `CMake` to build.) The exchange proves its
//!   identity with a certificate; brokers prove theirs with port name and secret, as everywhere.
//! - Unlike the other transports, this one allocates memory while it runs, because rustls does for
//!   each record. A connection takes at most [`BYTES_PER_CONNECTION_MAX`], some 122 KiB, and a
//!   handshake at most [`BYTES_PER_HANDSHAKE_MAX`], some 82 KiB. The underlying transport's
//!   [`KernelConfig::bytes_per_connection`](super::KernelConfig::bytes_per_connection) come on top.
//! - A connection keeps the certificate with which it began. After a reload, new connections get
//!   the new one.

mod connection;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddrV4;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rialto_protocol::types::Nanos;
use rialto_runtime::agent::Watch;
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use rialto_runtime::sys::network::tcp::TcpInfo;
use rialto_text::pem;
use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::server::NoServerSessionStorage;

use self::connection::{Phase, Step, TlsConnection};
use super::events::EventQueue;
use super::wheel::Wheel;
use super::{Arrival, ConnectionId, NetEvent, TimestampSource, Transport};

/// Most simultaneous handshakes. A further one replaces the oldest.
pub const HANDSHAKES_MAX: usize = 256;
/// Handshakes that continue in one duty cycle.
pub const HANDSHAKES_PER_CYCLE_MAX: usize = 2;
/// Time for a handshake: a few times the longest round trip on earth.
pub const HANDSHAKE_TIME_MAX: Nanos = Nanos::from_secs(3);
/// The most memory that a connection takes between two duty cycles, besides the underlying
/// connection: buffers for bytes from and to the user, and rustls' state. The latter holds a partly
/// received record in a buffer that grows by doubling, a decrypted record, an encrypted record that
/// was not sent yet, and keys.
pub const BYTES_PER_CONNECTION_MAX: usize =
    size_of::<TlsConnection>() + connection::BUFFERS_BYTES + (32 + 16 + 16 + 8) * 1024;
/// The most memory that a handshake takes: the longest hello message that rustls accepts, and an
/// answer that was not sent yet.
pub const BYTES_PER_HANDSHAKE_MAX: usize = size_of::<TlsConnection>() + (64 + 16) * 1024;
/// Connections read in one duty cycle.
const TURNS_PER_CYCLE_MAX: usize = 64;
/// Events of the underlying transport handled in one duty cycle.
const EVENTS_PER_CYCLE_MAX: usize = 256;
/// Time for queued bytes to be sent after the user has closed a connection.
const LINGER: Nanos = Nanos::from_secs(2);

/// A certificate with its private key.
pub type Identity = Arc<ServerConfig>;

/// All that [`Tls`] needs.
#[derive(Debug)]
pub struct TlsParts<T> {
    /// The transport that carries the encrypted bytes.
    pub transport: T,
    /// The most connections that `transport` has.
    pub slots: usize,
    /// The exchange's certificate.
    pub identity: Identity,
    /// Delivers renewed certificates, which new connections then get.
    pub renewals: Option<Watch<Identity>>,
    /// The block for [`TlsCounters`].
    pub published: CounterBlock,
}

/// TLS over the transport `T`.
pub struct Tls<T> {
    transport: T,
    identity: Identity,
    /// Brings the certificate for new connections after a reload.
    renewals: Option<Watch<Identity>>,
    /// By the slots of the underlying transport.
    connections: Vec<Option<Box<TlsConnection>>>,
    /// Handshakes, oldest first. Some may be finished.
    handshakes: VecDeque<ConnectionId>,
    /// Slots in handshake with something to read, each once.
    handshaking: VecDeque<u32>,
    /// Open slots with something to read, each once.
    reading: VecDeque<u32>,
    /// Slots with something to send, each once.
    sending: VecDeque<u32>,
    /// Deadlines of handshakes, and of closed connections with queued bytes.
    timers: Wheel,
    events: EventQueue,
    /// `None` unless the user takes arrivals.
    arrivals: Option<VecDeque<(Arrival, Nanos)>>,
    now: Nanos,
    counters: TlsCounters,
    published: CounterBlock,
}

counter_set! {
    /// Counters of the TLS transport.
    pub struct TlsCounters {
        /// Handshakes started.
        handshakes,
        /// Handshakes finished.
        established,
        /// Handshakes that failed because of another protocol, version or cipher, or because of
        /// malformed data.
        handshakes_bad,
        /// Handshakes given up because they took too long.
        handshakes_slow,
        /// Handshakes given up to make room for newer ones.
        handshakes_gave_way,
        /// Handshakes that the peer gave up.
        handshakes_left,
        /// Connections closed because the peer violated the TLS protocol after the handshake.
        broken,
        /// Connections now, including those in handshake.
        connections,
    }
}

/// Why the exchange's certificate and key cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The certificates cannot be read.
    #[error("{}: cannot read PEM certificates, the exchange's own first: {reason}", path.display())]
    Certificate {
        /// The file.
        path: PathBuf,
        /// The reason why it cannot be read.
        reason: String,
    },
    /// The private key cannot be read.
    #[error("{}: cannot read a PEM private key: {reason}", path.display())]
    Key {
        /// The file.
        path: PathBuf,
        /// The reason why it cannot be read.
        reason: String,
    },
    /// The certificate and the key do not belong together, or rustls does not support them.
    #[error("{}: not usable with the key in {}: {source}", certificate.display(), key.display())]
    Pair {
        /// The file with the certificates.
        certificate: PathBuf,
        /// The file with the key.
        key: PathBuf,
        /// The error of rustls.
        source: rustls::Error,
    },
}

/// Reads the certificate and the key with which the exchange proves its identity.
///
/// # Errors
/// [`TlsError`] if a file cannot be read, or if the two do not fit together.
pub fn identity(certificate: &Path, key: &Path) -> Result<Arc<ServerConfig>, TlsError> {
    let unread = |reason: String| TlsError::Certificate { path: certificate.to_owned(), reason };
    let certificates = pem::certificates(certificate).map_err(|error| unread(error.to_string()))?;
    if certificates.is_empty() {
        return Err(unread("the file has none".to_owned()));
    }
    let secret = pem::private_key(key)
        .map_err(|error| TlsError::Key { path: key.to_owned(), reason: error.to_string() })?;
    let unfit = |source| TlsError::Pair {
        certificate: certificate.to_owned(),
        key: key.to_owned(),
        source,
    };
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(unfit)?
        .with_no_client_auth()
        .with_single_cert(certificates, secret)
        .map_err(unfit)?;
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

/// The cryptography of TLS.
#[must_use]
#[expect(deprecated, reason = "ring is our provider: see Cargo.toml")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

impl<T: Transport> Tls<T> {
    /// Creates TLS over the transport of `parts`.
    #[must_use]
    pub fn new(parts: TlsParts<T>) -> Self {
        let TlsParts { transport, slots, identity, renewals, published } = parts;
        Self {
            transport,
            identity,
            renewals,
            connections: std::iter::repeat_with(|| None).take(slots).collect(),
            handshakes: VecDeque::with_capacity(HANDSHAKES_MAX),
            handshaking: VecDeque::with_capacity(slots),
            reading: VecDeque::with_capacity(slots),
            sending: VecDeque::with_capacity(slots),
            timers: Wheel::new(slots, Nanos::ZERO),
            events: EventQueue::new(slots, EVENTS_PER_CYCLE_MAX),
            arrivals: None,
            now: Nanos::ZERO,
            counters: TlsCounters::default(),
            published,
        }
    }

    /// The counters' values now.
    #[must_use]
    pub const fn counters(&self) -> &TlsCounters {
        &self.counters
    }

    /// The underlying transport.
    #[must_use]
    pub const fn transport(&self) -> &T {
        &self.transport
    }

    /// The connection with this id, if it still exists.
    fn get(&mut self, id: ConnectionId) -> Option<&mut TlsConnection> {
        let connection = self.connections.get_mut(id.slot as usize)?.as_deref_mut()?;
        (connection.id == id).then_some(connection)
    }

    /// The connection with this id, if it is open for the user.
    fn open_connection(&mut self, id: ConnectionId) -> Option<&mut TlsConnection> {
        self.get(id).filter(|connection| connection.phase == Phase::Open)
    }

    /// Decrypts in the order of arrival. A record arrives with its last byte.
    fn take_arrivals(&mut self) {
        while self.arrivals.is_some()
            && let Some((arrival, time)) = self.transport.next_arrival()
        {
            let Arrival::Bytes { connection: id, unread } = arrival else {
                self.report(arrival, time);
                continue;
            };
            let Some(connection) = self.get(id).filter(|it| !it.has_ended) else { continue };
            connection.arrived = unread;
            match connection.phase {
                Phase::Open => self.decrypt(id.slot, time),
                Phase::Handshake => self.read_later(id),
                Phase::Draining => {}
            }
        }
    }

    fn report(&mut self, arrival: Arrival, time: Nanos) {
        if let Some(arrivals) = &mut self.arrivals {
            arrivals.push_back((arrival, time));
        }
    }

    fn take_events(&mut self) -> usize {
        for taken in 0..EVENTS_PER_CYCLE_MAX {
            if self.events.is_full() {
                return taken;
            }
            let Some(event) = self.transport.next_event() else { return taken };
            match event {
                NetEvent::Opened { connection, peer } => self.begin(connection, peer),
                NetEvent::Readable(id) => self.read_later(id),
                NetEvent::Writable(id) => self.send_later(id),
                NetEvent::Ended(id) => {
                    if let Some(connection) = self.get(id) {
                        connection.has_ended = true;
                        self.read_later(id);
                    }
                }
                NetEvent::Closed(id) => self.lost(id),
            }
        }
        EVENTS_PER_CYCLE_MAX
    }

    /// Starts the handshake of a new connection.
    fn begin(&mut self, id: ConnectionId, peer: SocketAddrV4) {
        if let Some(identity) = self.renewals.as_mut().and_then(Watch::changed) {
            self.identity = Arc::clone(&identity);
        }
        let Some(place) = self.connections.get_mut(id.slot as usize) else {
            return self.transport.abort(id);
        };
        let Some(connection) = TlsConnection::new(id, peer, &self.identity) else {
            return self.transport.abort(id);
        };
        *place = Some(Box::new(connection));
        self.counters.handshakes += 1;
        self.timers.arm(id.slot, self.now.after(HANDSHAKE_TIME_MAX));
        while self.handshakes.len() >= HANDSHAKES_MAX {
            let Some(oldest) = self.handshakes.pop_front() else { break };
            if self.get(oldest).is_some_and(|oldest| oldest.phase == Phase::Handshake) {
                self.counters.handshakes_gave_way += 1;
                self.drop_connection(oldest);
            }
        }
        self.handshakes.push_back(id);
    }

    fn read_later(&mut self, id: ConnectionId) {
        let Some(connection) = self.get(id) else { return };
        let is_handshaking = connection.phase == Phase::Handshake;
        if !std::mem::replace(&mut connection.queued.reading, true) {
            let queue = if is_handshaking { &mut self.handshaking } else { &mut self.reading };
            queue.push_back(id.slot);
        }
    }

    fn send_later(&mut self, id: ConnectionId) {
        let Some(connection) = self.get(id) else { return };
        if !std::mem::replace(&mut connection.queued.sending, true) {
            self.sending.push_back(id.slot);
        }
    }

    /// Handles the loss of the underlying connection.
    fn lost(&mut self, id: ConnectionId) {
        let Some(connection) = self.get(id) else { return };
        match connection.phase {
            Phase::Handshake => self.counters.handshakes_left += 1,
            Phase::Open => self.events.push(NetEvent::Closed(id)),
            Phase::Draining => {}
        }
        self.forget(id);
    }

    fn forget(&mut self, id: ConnectionId) {
        self.timers.cancel(id.slot);
        self.connections[id.slot as usize] = None;
    }

    fn drop_connection(&mut self, id: ConnectionId) {
        self.transport.abort(id);
        self.forget(id);
    }

    /// Lets connections read in turn. Few of them are in handshake, because anybody can start one.
    fn read(&mut self) -> usize {
        let handshaking = self.handshaking.len().min(HANDSHAKES_PER_CYCLE_MAX);
        let reading = self.reading.len().min(TURNS_PER_CYCLE_MAX);
        for _ in 0..handshaking {
            if let Some(slot) = self.handshaking.pop_front() {
                self.read_queued(slot);
            }
        }
        for _ in 0..reading {
            if let Some(slot) = self.reading.pop_front() {
                self.read_queued(slot);
            }
        }
        handshaking + reading
    }

    fn read_queued(&mut self, slot: u32) {
        let Some(connection) = self.connections[slot as usize].as_deref_mut() else { return };
        // A later connection in this slot has its own place in the queue.
        if !std::mem::replace(&mut connection.queued.reading, false)
            || connection.phase == Phase::Draining
        {
            return;
        }
        self.decrypt(slot, self.transport.watermark());
    }

    fn decrypt(&mut self, slot: u32, time: Nanos) {
        let Some(connection) = self.connections[slot as usize].as_deref_mut() else { return };
        let id = connection.id;
        let before = connection.phase;
        let mut step = connection.read(&mut self.transport);
        if step == Step::Bad && before == Phase::Open && self.arrivals.is_some() {
            self.counters.broken += 1;
            connection.cut_off();
            step = Step::Read;
        }
        let unread = connection.received().len();
        let phase = connection.phase;
        let ended = connection.take_end();
        let peer = connection.peer;
        let wants_turn = connection.wants_turn();
        if before == Phase::Handshake && phase == Phase::Open {
            self.counters.established += 1;
            self.timers.cancel(slot);
            self.events.push(NetEvent::Opened { connection: id, peer });
        }
        match step {
            Step::Read if phase == Phase::Open => {
                self.events.push(NetEvent::Readable(id));
                self.report(Arrival::Bytes { connection: id, unread }, time);
            }
            Step::Read | Step::Nothing => {}
            Step::Bad => return self.close_after_violation(id, phase),
        }
        if ended {
            match phase {
                Phase::Open => self.events.push(NetEvent::Ended(id)),
                Phase::Handshake => {
                    self.counters.handshakes_left += 1;
                    return self.drop_connection(id);
                }
                Phase::Draining => {}
            }
        }
        self.send_later(id);
        if wants_turn {
            self.read_later(id);
        }
    }

    /// Handles a violation of the TLS protocol: sends the peer an alert and closes the connection.
    fn close_after_violation(&mut self, id: ConnectionId, phase: Phase) {
        match phase {
            Phase::Handshake => self.counters.handshakes_bad += 1,
            Phase::Open | Phase::Draining => self.counters.broken += 1,
        }
        if phase == Phase::Open {
            self.events.push(NetEvent::Closed(id));
        }
        if let Some(connection) = self.connections[id.slot as usize].as_deref_mut() {
            connection.send(&mut self.transport);
        }
        self.transport.close(id);
        self.forget(id);
    }

    fn send_waiting(&mut self) -> usize {
        let count = self.sending.len();
        for _ in 0..count {
            let Some(slot) = self.sending.pop_front() else { break };
            let Some(connection) = self.connections[slot as usize].as_deref_mut() else { continue };
            if !std::mem::replace(&mut connection.queued.sending, false) {
                continue;
            }
            let id = connection.id;
            let has_sent = connection.send(&mut self.transport);
            let is_over = connection.phase == Phase::Draining && connection.has_sent_all();
            if has_sent && connection.phase == Phase::Open {
                self.events.push(NetEvent::Writable(id));
            }
            if is_over {
                self.transport.close(id);
                self.forget(id);
            }
        }
        count
    }

    fn run_timers(&mut self) {
        while let Some(slot) = self.timers.due(self.now) {
            let Some(connection) = self.connections[slot as usize].as_deref() else { continue };
            let id = connection.id;
            let phase = connection.phase;
            if phase == Phase::Handshake {
                self.counters.handshakes_slow += 1;
            }
            if phase != Phase::Open {
                self.drop_connection(id);
            }
        }
    }
}

impl<T: Transport> Transport for Tls<T> {
    fn open(&mut self) -> io::Result<()> {
        self.transport.open()
    }

    fn shut(&mut self) {
        self.transport.shut();
        for slot in 0..self.connections.len() {
            if let Some(connection) = self.connections[slot].take() {
                self.timers.cancel(connection.id.slot);
            }
        }
    }

    fn poll(&mut self, now: Nanos) -> usize {
        self.now = now;
        self.run_timers();
        let mut work = self.transport.poll(now);
        // Arrivals before events, as the underlying transport demands.
        self.take_arrivals();
        work += self.take_events();
        work += self.read();
        work += self.send_waiting();
        work
    }

    fn next_event(&mut self) -> Option<NetEvent> {
        self.events.pop()
    }

    fn enable_arrivals(&mut self) -> TimestampSource {
        self.arrivals = Some(VecDeque::new());
        self.transport.enable_arrivals()
    }

    fn next_arrival(&mut self) -> Option<(Arrival, Nanos)> {
        self.arrivals.as_mut()?.pop_front()
    }

    fn watermark(&self) -> Nanos {
        self.transport.watermark()
    }

    fn received(&mut self, connection: ConnectionId) -> &[u8] {
        self.open_connection(connection).map_or(&[], |open| open.received())
    }

    fn consume(&mut self, connection: ConnectionId, count: usize) {
        if let Some(open) = self.open_connection(connection) {
            open.consume(count);
            // The full buffer may have kept bytes waiting.
            self.read_later(connection);
        }
    }

    fn send(&mut self, connection: ConnectionId, bytes: &[u8]) -> bool {
        let queued = self.open_connection(connection).is_some_and(|open| open.queue(bytes));
        if queued {
            self.send_later(connection);
        }
        queued
    }

    fn tcp_info(&mut self, connection: ConnectionId) -> Option<TcpInfo> {
        let socket = self.transport.tcp_info(connection)?;
        Some(self.open_connection(connection)?.tcp_info(socket))
    }

    fn send_room(&self, connection: ConnectionId) -> usize {
        let open = self.connections.get(connection.slot as usize).and_then(Option::as_deref);
        let open = open.filter(|open| open.id == connection && open.phase == Phase::Open);
        open.map_or(0, TlsConnection::room)
    }

    fn close(&mut self, connection: ConnectionId) {
        let until = self.now.after(LINGER);
        if let Some(open) = self.open_connection(connection) {
            open.close();
            self.timers.arm(connection.slot, until);
            self.send_later(connection);
        }
    }

    fn abort(&mut self, connection: ConnectionId) {
        if self.open_connection(connection).is_some() {
            self.drop_connection(connection);
        }
    }

    fn flush(&mut self, now: Nanos) -> usize {
        self.send_waiting() + self.transport.flush(now)
    }

    fn publish(&mut self, now: Nanos) {
        self.transport.publish(now);
        if self.published.is_due(now) {
            self.counters.connections = self.connections.iter().flatten().count() as u64;
            self.counters.publish(&mut self.published);
        }
    }

    fn send_datagram(&mut self, to: SocketAddrV4, payload: &[u8]) -> bool {
        self.transport.send_datagram(to, payload)
    }

    fn next_datagram(&mut self) -> Option<(SocketAddrV4, &[u8])> {
        self.transport.next_datagram()
    }
}

/// For the node's log: the counters and the underlying transport.
impl<T: std::fmt::Debug> std::fmt::Debug for Tls<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tls")
            .field("counters", &self.counters)
            .field("transport", &self.transport)
            .finish_non_exhaustive()
    }
}
