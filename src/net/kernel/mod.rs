//! The network over non-blocking kernel sockets, for hosts without DPDK.
//!
//! One epoll instance reports which connections changed, so idle connections cost nothing. A poll
//! reads all of those, so that `reorder` can sort them, and never blocks.
//!
//! # Memory
//!
//! The process allocates [`KernelConfig::bytes_per_connection`] for each connection at the start:
//! some 81 KiB with the default buffers, whatever the peers do. The kernel's buffers for each
//! connection come on top: twice [`KernelConfig::rx_buffer_bytes`] to receive, and up to the last
//! number of `net.ipv4.tcp_wmem` to send.

mod config;
mod connection;
mod datagrams;
mod listener;
mod reorder;
mod service_address;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::fmt;
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpListener, TcpStream};
use std::sync::Arc;

use rialto_protocol::types::Nanos;
use rialto_runtime::agent::{Watch, wake};
use rialto_runtime::counters::{CounterBlock, CounterSet as _, counter_set};
use rialto_runtime::sys::network::epoll::Epoll;
use rialto_runtime::sys::network::tcp::TcpInfo;
use tracing::warn;

pub use self::config::{KernelConfig, KernelError};
use self::connection::{KernelConnection, Phase};
use self::datagrams::{Datagrams, Refusal};
pub use self::listener::is_free;
use self::listener::{Listening, listen};
use self::reorder::Reorder;
pub use self::service_address::ServiceAddress;
use super::access::AccessList;
use super::elapsed::Elapsed;
use super::ethernet::MacAddress;
use super::events::EventQueue;
use super::limits::source_limit::SourceLimit;
use super::limits::sources::Sources;
use super::wheel::Wheel;
use super::{Arrival, ConnectionId, NetEvent, TimestampSource, Transport};

counter_set! {
    /// Counters of the transport.
    pub struct KernelCounters {
        /// Connections opened by peers.
        opened,
        /// Connections and datagrams refused because their address is not allowed.
        denied,
        /// Connections refused because all slots were taken.
        refused,
        /// Connections refused because their address already had its most connections.
        source_full,
        /// Connections refused because their address opened too many in a short time.
        source_questions,
        /// Datagrams dropped because their sender exceeded its rate.
        source_flood,
        /// Connections reset because their address is no longer allowed.
        expelled,
        /// Closed connections that were reset because the peer did not close in time.
        linger_expired,
        /// Datagrams sent.
        datagrams,
        /// Datagrams that the kernel refused to send.
        datagram_errors,
        /// Datagrams received and passed to the user.
        datagrams_received,
        /// Datagrams dropped because they were too long, or the kernel had no room for them.
        datagrams_lost,
        /// Failures to add, renew or remove the address that moves between hosts.
        address_errors,
        /// Connections now, including those that are closing.
        connections,
    }
}

/// Connections accepted in one duty cycle.
const ACCEPT_MAX: usize = 16;
/// Connections written in one call.
const SERVE_MAX: usize = 256;
/// How long a closed connection waits for the peer to close. Must be less than one turn of the
/// timer wheel.
const LINGER: Nanos = Nanos::from_secs(4);
/// The tokens of epoll that are not slots.
const LISTENER: u64 = u64::MAX;
const RECEIVER: u64 = u64::MAX - 1;

/// TCP connections and UDP datagrams over the kernel.
pub struct KernelTransport {
    epoll: Epoll,
    listening: Listening,
    /// `None` while the transport is shut.
    listener: Option<TcpListener>,
    /// When to try again to listen at an address that another node of this machine still holds.
    listens_at: Option<Nanos>,
    /// The addresses that may connect, and where changes are reported.
    access: Arc<AccessList>,
    watch: Option<Watch<AccessList>>,
    /// The address, if it moves between hosts.
    service: Option<ServiceAddress>,
    datagrams: Datagrams,
    /// Where datagrams are received while the transport is open.
    receive_at: Option<SocketAddrV4>,
    connections: Vec<KernelConnection>,
    free: Vec<u32>,
    /// Connections to serve, each at most once.
    busy: VecDeque<u32>,
    /// Deadlines for peers to close connections that this side has closed.
    timers: Wheel,
    sources: Sources,
    source_limit: SourceLimit,
    may_accept: bool,
    clock: Elapsed,
    /// The shortest time between two polls of an idle transport.
    poll_interval: Nanos,
    next_poll_at: Nanos,
    events: EventQueue,
    /// `None` unless the user takes arrivals.
    reorder: Option<Reorder>,
    counters: KernelCounters,
    published: CounterBlock,
}

impl KernelTransport {
    /// Creates a transport, which listens unless `config.shut` is set. Its counters go to
    /// `published`.
    ///
    /// # Errors
    /// [`KernelError`] for the first socket that cannot be opened, or for a size of zero.
    pub fn new(config: &KernelConfig, published: CounterBlock) -> Result<Self, KernelError> {
        let slots = config.connections_max;
        let slot_count = u32::try_from(slots).ok().filter(|&count| count > 0);
        let slot_count = slot_count.ok_or(KernelError::Sizes)?;
        let KernelConfig { connections_per_source_max, rx_buffer_bytes, tx_buffer_bytes, .. } =
            *config;
        let frames = config.frames_per_second_per_source_max;
        let sizes = [connections_per_source_max, rx_buffer_bytes, tx_buffer_bytes, frames as usize];
        if sizes.contains(&0) {
            return Err(KernelError::Sizes);
        }
        let mut service = None;
        if let Some((interface, network)) = &config.service {
            let failed = |source| KernelError::Service { interface: interface.clone(), source };
            service = Some(ServiceAddress::new(interface, *network).map_err(failed)?);
        }
        let clock = Elapsed::new();
        let listening = Listening {
            address: config.listen,
            shards: config.shards,
            window_bytes: rx_buffer_bytes,
        };
        let listener = (!config.shut).then(|| listen(listening, service.as_mut(), clock.now()));
        let listener = listener.transpose()?;
        let interface = config.multicast_interface;
        let datagrams = Datagrams::new(interface, config.multicast_ttl)
            .map_err(|source| KernelError::Datagrams { interface, source })?;
        let epoll = Epoll::new().map_err(KernelError::Epoll)?;
        let connection = |_| KernelConnection::new(rx_buffer_bytes, tx_buffer_bytes);
        let receive_at = config.receive_port;
        let mut transport = Self {
            epoll,
            listening,
            listener: None,
            listens_at: None,
            access: Arc::new(AccessList::new(&config.allow, &[])),
            watch: None,
            service,
            datagrams,
            receive_at: receive_at.map(|port| SocketAddrV4::new(*config.listen.ip(), port)),
            connections: (0..slots).map(connection).collect(),
            free: (0..slot_count).rev().collect(),
            busy: VecDeque::with_capacity(slots),
            timers: Wheel::new(slots, clock.now()),
            sources: Sources::new(slots, connections_per_source_max),
            source_limit: SourceLimit::new(frames, connections_per_source_max),
            may_accept: true,
            clock,
            poll_interval: config.look_interval,
            next_poll_at: clock.now(),
            events: EventQueue::new(slots, ACCEPT_MAX),
            reorder: None,
            counters: KernelCounters::default(),
            published,
        };
        if let Some(listener) = listener {
            transport.start_accepting(listener)?;
        }
        Ok(transport)
    }

    /// Accepts connections from `listener`, and receives datagrams if configured.
    fn start_accepting(&mut self, listener: TcpListener) -> Result<(), KernelError> {
        self.epoll.add(&listener, LISTENER).map_err(KernelError::Epoll)?;
        self.listener = Some(listener);
        self.may_accept = true;
        if let Some(address) = self.receive_at {
            let receiver = self.datagrams.receive_at(address, self.listening.shards);
            let receiver = receiver.map_err(|source| KernelError::Receive { address, source })?;
            self.epoll.add(receiver, RECEIVER).map_err(KernelError::Epoll)?;
        }
        Ok(())
    }

    /// Takes the allowed addresses, and their changes, from `watch`.
    #[must_use]
    pub fn watching(self, watch: Option<Watch<AccessList>>) -> Self {
        Self { watch, ..self }
    }

    /// The address on which the transport listens.
    ///
    /// # Errors
    /// The operating system's error, or [`ErrorKind::NotConnected`] if the transport is shut.
    pub fn local_address(&self) -> io::Result<SocketAddr> {
        self.listener.as_ref().ok_or(ErrorKind::NotConnected)?.local_addr()
    }

    /// Number of connections, including those that are closing.
    #[must_use]
    pub fn connection_count(&self) -> usize {
        self.connections.len() - self.free.len()
    }

    #[inline]
    fn connection(&mut self, id: ConnectionId) -> Option<&mut KernelConnection> {
        let connection = self.connections.get_mut(id.slot as usize)?;
        let valid = connection.generation == id.generation && connection.phase == Phase::Open;
        valid.then_some(connection)
    }

    /// Whether an idle transport saves this poll's system call. A thread that is about to sleep
    /// must make it, or it would miss what has arrived.
    #[inline]
    fn may_skip_poll(&self) -> bool {
        let is_idle = || self.busy.is_empty() && self.unreported() == 0;
        self.clock.now() < self.next_poll_at && is_idle() && !wake::is_final_poll()
    }

    /// Asks epoll which sockets have become ready, and marks their connections as busy.
    fn poll_readiness(&mut self) {
        wake::on(self.epoll.file());
        self.next_poll_at = self.clock.now().after(self.poll_interval);
        // The connections, the listener and the receiver of datagrams.
        let sockets = self.connections.len() + 2;
        for _ in 0..sockets.div_ceil(Epoll::EVENTS_MAX) {
            let mut changes = 0;
            self.epoll.poll(|token, readiness| {
                changes += 1;
                match token {
                    LISTENER => self.may_accept = true,
                    RECEIVER => self.datagrams.may_receive = true,
                    _ => {
                        let slot = u32::try_from(token).expect("tokens are slots");
                        let connection = &mut self.connections[slot as usize];
                        connection.ready(readiness);
                        mark_busy(connection, slot, &mut self.busy);
                    }
                }
            });
            if changes < Epoll::EVENTS_MAX {
                break;
            }
        }
    }

    /// Tries again to listen at an address that was in use, if that is due.
    #[inline]
    fn retry_listening(&mut self) {
        let is_due = self.listens_at.is_some_and(|due| due <= self.clock.now());
        if is_due && self.open().is_err() {
            self.counters.address_errors += 1;
            self.listens_at = Some(self.clock.now().after(LISTEN_INTERVAL));
        }
    }

    /// Reads every socket that is ready. Returns the amount of work.
    fn read(&mut self, now: Nanos) -> usize {
        let Self { access, source_limit, reorder, clock, .. } = self;
        if let Some(reorder) = reorder {
            reorder.begin_poll(now);
        }
        let admits = |from: Ipv4Addr| {
            if !access.permits(from) {
                Err(Refusal::Denied)
            } else if !source_limit.take_frame(MacAddress::default(), from, clock.now()) {
                Err(Refusal::Flood)
            } else {
                Ok(())
            }
        };
        let datagrams = self.datagrams.read(admits, reorder.as_mut(), &mut self.counters);
        for &slot in &self.busy {
            if !reorder.as_ref().is_some_and(Reorder::is_full) {
                self.connections[slot as usize].read(slot, &mut self.events, reorder.as_mut());
            }
        }
        if let Some(reorder) = reorder {
            reorder.end_poll();
        }
        datagrams + self.unreported()
    }

    /// The number of reads whose arrival the user has not taken yet.
    #[inline]
    fn unreported(&self) -> usize {
        self.reorder.as_ref().map_or(0, Reorder::len)
    }

    /// Accepts waiting connections, or refuses them. Returns their number.
    fn accept(&mut self) -> usize {
        for accepted in 0..ACCEPT_MAX {
            if !self.may_accept || self.events.is_full() {
                return accepted;
            }
            let Some(listener) = &self.listener else { return accepted };
            match listener.accept() {
                Ok((_, SocketAddr::V4(peer))) if !self.access.permits(*peer.ip()) => {
                    self.counters.denied += 1;
                }
                Ok((_, SocketAddr::V4(peer))) if !self.may_connect(*peer.ip()) => {
                    self.counters.source_questions += 1;
                }
                Ok((_, SocketAddr::V4(peer))) if !self.sources.admit(*peer.ip()) => {
                    self.counters.source_full += 1;
                }
                Ok((stream, SocketAddr::V4(peer))) => self.add_connection(stream, peer),
                Ok((_, SocketAddr::V6(_))) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => self.may_accept = false,
                // The request is gone, or the process has no free file descriptor. The next cycle
                // tries again.
                Err(_) => return accepted,
            }
        }
        ACCEPT_MAX
    }

    /// Gives an accepted connection a slot and reports it. Without a free slot it is closed.
    fn add_connection(&mut self, stream: TcpStream, peer: SocketAddrV4) {
        let Some(slot) = self.free.pop() else {
            self.counters.refused += 1;
            return;
        };
        let prepared = stream
            .set_nonblocking(true)
            .and_then(|()| stream.set_nodelay(true))
            .and_then(|()| self.epoll.add(&stream, u64::from(slot)));
        if prepared.is_err() {
            // The connection broke before it was set up.
            self.free.push(slot);
            return;
        }
        self.counters.opened += 1;
        let connection = &mut self.connections[slot as usize];
        connection.open(stream, *peer.ip());
        self.sources.enter(*peer.ip());
        self.events.push(NetEvent::Opened { connection: connection.id(slot), peer });
        mark_busy(connection, slot, &mut self.busy);
    }

    /// Whether `source` may open another connection now.
    fn may_connect(&mut self, source: Ipv4Addr) -> bool {
        self.source_limit.take_request(MacAddress::default(), source, self.clock.now())
    }

    /// Takes over a change of the allowed addresses, and resets the connections that it excludes.
    fn apply_access_changes(&mut self) {
        let Some(access) = self.watch.as_mut().and_then(Watch::changed) else { return };
        for slot in 0..u32::try_from(self.connections.len()).unwrap_or(u32::MAX) {
            let connection = &mut self.connections[slot as usize];
            if connection.phase == Phase::Free || access.permits(connection.source) {
                continue;
            }
            self.counters.expelled += 1;
            if connection.phase == Phase::Open {
                self.events.push(NetEvent::Closed(connection.id(slot)));
            }
            connection.abort();
            self.release(slot);
        }
        self.access = access;
    }

    /// Lets the busy connections write, and report their ends. Returns their number.
    fn serve(&mut self) -> usize {
        let count = self.busy.len().min(SERVE_MAX);
        for _ in 0..count {
            let Some(slot) = self.busy.pop_front() else { break };
            let connection = &mut self.connections[slot as usize];
            connection.busy = false;
            if connection.phase == Phase::Free {
                continue;
            }
            if !connection.serve(slot, &mut self.events, self.reorder.is_some()) {
                self.release(slot);
                continue;
            }
            if connection.wants_service() {
                mark_busy(connection, slot, &mut self.busy);
            }
        }
        count
    }

    /// Resets the closed connections whose peers have not closed in time.
    fn run_timers(&mut self) {
        while let Some(slot) = self.timers.due(self.clock.now()) {
            self.counters.linger_expired += 1;
            self.connections[slot as usize].abort();
            self.release(slot);
        }
    }

    fn release(&mut self, slot: u32) {
        let connection = &mut self.connections[slot as usize];
        self.sources.leave(connection.source);
        connection.release();
        self.timers.cancel(slot);
        self.free.push(slot);
    }
}

/// Time between two attempts to listen at an address that is in use.
const LISTEN_INTERVAL: Nanos = Nanos::from_millis(5);

#[inline]
fn mark_busy(connection: &mut KernelConnection, slot: u32, busy: &mut VecDeque<u32>) {
    if !connection.busy {
        connection.busy = true;
        busy.push_back(slot);
    }
}

impl Transport for KernelTransport {
    fn open(&mut self) -> io::Result<()> {
        if self.listener.is_none() {
            let listener = listen(self.listening, self.service.as_mut(), self.clock.now());
            // Hosts on one machine share a service address 127.x.y.z, which the old leader may
            // close only after the new one is elected.
            let ip = *self.listening.address.ip();
            if let Err(KernelError::Listen { address, source }) = &listener
                && source.kind() == ErrorKind::AddrInUse
                && (ip.is_loopback() && ip != Ipv4Addr::LOCALHOST)
            {
                if self.listens_at.replace(self.clock.now().after(LISTEN_INTERVAL)).is_none() {
                    warn!(%address, "the address is still in use; listening as soon as it is free");
                }
                return Ok(());
            }
            listener
                .and_then(|listener| self.start_accepting(listener))
                .map_err(io::Error::other)?;
            self.listens_at = None;
        }
        Ok(())
    }

    fn shut(&mut self) {
        self.listener = None;
        self.listens_at = None;
        self.datagrams.count_drops(&mut self.counters);
        self.datagrams.stop_receiving();
        for slot in 0..self.connections.len() {
            // Connections that are being opened or closed are reset too.
            if self.connections[slot].phase != Phase::Free {
                self.connections[slot].abort();
                self.release(u32::try_from(slot).expect("slots are numbered in 32 bits"));
            }
        }
        self.events.clear();
        if let Some(reorder) = &mut self.reorder {
            reorder.clear();
        }
        // The address is removed last, because the resets are sent from it.
        if let Some(service) = &mut self.service {
            self.counters.address_errors += u64::from(service.give_up().is_err());
        }
    }

    fn confirm(&mut self) {
        if let Some(service) = &mut self.service {
            let kept = service.keep(self.clock.now());
            self.counters.address_errors += u64::from(kept.is_err());
        }
    }

    fn poll(&mut self, now: Nanos) -> usize {
        self.clock.advance(now);
        self.apply_access_changes();
        self.run_timers();
        if self.events.is_full() || self.may_skip_poll() {
            return 0;
        }
        self.poll_readiness();
        self.retry_listening();
        // Accepting comes first, so that a new connection's first bytes are read in this poll.
        let mut work = self.accept();
        work += self.read(now);
        work += self.serve();
        work
    }

    #[inline]
    fn is_between_polls(&mut self, now: Nanos) -> bool {
        self.clock.advance(now);
        self.may_skip_poll() && self.events.is_empty()
    }

    fn enable_arrivals(&mut self) -> TimestampSource {
        // A duty cycle has two polls, whose reads may all wait for the next.
        self.reorder = Some(Reorder::new(3 * self.connections.len() + datagrams::READS_MAX));
        TimestampSource::Kernel
    }

    #[inline]
    fn next_arrival(&mut self) -> Option<(Arrival, Nanos)> {
        let (mut arrival, time) = self.reorder.as_mut()?.pop()?;
        // `Reorder` has the length of one read. The user needs all unread bytes up to its end.
        if let Arrival::Bytes { connection: id, unread: count } = &mut arrival {
            *count = self.connection(*id).map_or(0, |open| open.report(*count));
        }
        Some((arrival, time))
    }

    #[inline]
    fn watermark(&self) -> Nanos {
        self.reorder.as_ref().map_or(Nanos::MAX, Reorder::watermark)
    }

    #[inline]
    fn next_event(&mut self) -> Option<NetEvent> {
        self.events.pop()
    }

    #[inline]
    fn received(&mut self, connection: ConnectionId) -> &[u8] {
        self.connection(connection).map_or(&[], |open| open.received())
    }

    #[inline]
    fn consume(&mut self, connection: ConnectionId, count: usize) {
        if let Some(open) = self.connection(connection) {
            open.consume(count);
            // The full buffer may have kept bytes waiting in the kernel.
            let open = &mut self.connections[connection.slot as usize];
            if open.can_read() {
                mark_busy(open, connection.slot, &mut self.busy);
            }
        }
    }

    #[inline]
    fn send(&mut self, connection: ConnectionId, bytes: &[u8]) -> bool {
        let queued = self.connection(connection).is_some_and(|open| open.send(bytes));
        if queued {
            let open = &mut self.connections[connection.slot as usize];
            mark_busy(open, connection.slot, &mut self.busy);
        }
        queued
    }

    fn tcp_info(&mut self, connection: ConnectionId) -> Option<TcpInfo> {
        self.connection(connection)?.tcp_info()
    }

    fn send_room(&self, connection: ConnectionId) -> usize {
        let open = self.connections.get(connection.slot as usize);
        open.filter(|open| open.generation == connection.generation)
            .map_or(0, KernelConnection::room)
    }

    fn close(&mut self, connection: ConnectionId) {
        if let Some(open) = self.connection(connection) {
            open.close();
            self.timers.arm(connection.slot, self.clock.now().after(LINGER));
            let open = &mut self.connections[connection.slot as usize];
            mark_busy(open, connection.slot, &mut self.busy);
        }
    }

    fn abort(&mut self, connection: ConnectionId) {
        if let Some(open) = self.connection(connection) {
            open.abort();
            self.release(connection.slot);
        }
    }

    fn flush(&mut self, now: Nanos) -> usize {
        self.clock.advance(now);
        self.datagrams.flush(&mut self.counters);
        self.serve()
    }

    fn publish(&mut self, now: Nanos) {
        if self.published.is_due(now) {
            self.datagrams.count_drops(&mut self.counters);
            self.counters.connections = self.connection_count() as u64;
            self.counters.publish(&mut self.published);
        }
    }

    fn send_datagram(&mut self, to: SocketAddrV4, payload: &[u8]) -> bool {
        self.datagrams.send(to, payload, &mut self.counters)
    }

    fn queue_datagram(&mut self, to: SocketAddrV4, payload: &[u8]) -> bool {
        self.datagrams.queue(to, payload, &mut self.counters)
    }

    fn next_datagram(&mut self) -> Option<(SocketAddrV4, &[u8])> {
        self.datagrams.inbox.pop()
    }
}

/// For the node's log: the counters.
impl fmt::Debug for KernelTransport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KernelTransport").field("counters", &self.counters).finish_non_exhaustive()
    }
}
