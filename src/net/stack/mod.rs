//! The network over a [`Device`]: implements Ethernet, ARP and IPv4, and uses smoltcp for TCP.
//!
//! Each connection has its own socket set, which is found by the peer's address. So the cost of a
//! frame does not depend on the number of connections: only its connection is polled, only
//! connections with something to send are flushed, and timers are in a wheel. The stack never
//! closes idle connections; sessions detect silent peers with heartbeats.
//!
//! A duty cycle of the gateway uses the stack in three steps:
//!
//! 1. [`Transport::poll`] takes frames from the device. `ingress` checks each frame and finds its
//!    connection, `segments` passes it to smoltcp, and the new bytes are reported as an arrival.
//! 2. The gateway reads the bytes with [`Transport::received`], and queues its answers with
//!    [`Transport::send`], which marks the connection as dirty.
//! 3. [`Transport::flush`] lets each dirty connection send. `egress` gives them turns,
//!    `phy_adapter` puts smoltcp's segments into frames, and the device is flushed once at the
//!    end.

mod client_host;
mod clock;
mod config;
mod connection;
mod counters;
mod datagram_port;
mod datagrams;
mod egress;
mod feed;
mod feed_group;
#[cfg(test)]
mod fuzz;
mod ingress;
mod neighbours;
mod options;
mod phy_adapter;
mod presence;
mod recovery;
mod segments;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Arc;
use std::time::Instant;

use foldhash::{HashMap, HashMapExt as _};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::Watch;
use rialto_runtime::counters::{CounterBlock, CounterSet as _};
use rialto_runtime::sys::network::tcp::TcpInfo;
use smoltcp::iface::{Config, Interface, SocketSet};
use smoltcp::wire::{HardwareAddress, IpCidr};

pub use self::client_host::{ClientConnection, ClientHost};
use self::clock::smoltcp_time;
use self::config::check;
pub use self::config::{CONNECTIONS_MAX, StackConfig, StackError};
use self::connection::{Phase, StackConnection};
pub use self::counters::Counters;
pub use self::datagram_port::{DatagramPort, Unsent};
use self::datagrams::DATAGRAMS_WAITING_MAX;
use self::egress::ProbeTimer;
use self::feed::Feed;
use self::feed_group::FeedGroup;
pub use self::feed_group::FeedGroupCounters;
use self::neighbours::Following;
pub use self::options::{FeedGroupOptions, FeedOptions, StackOptions};
use self::phy_adapter::PhyAdapter;
use self::presence::{Announcing, LinkEpochs};
use super::access::AccessList;
use super::arp::{ArpPacket, Neighbours};
use super::device::marked::Marked;
use super::device::{Device, Offloads, RX_BURST_MAX};
use super::elapsed::Elapsed;
use super::ethernet::{ETHER_TYPE_ARP, EthernetHeader, MacAddress};
use super::events::EventQueue;
use super::igmp::{ALL_HOSTS, Membership};
use super::inbox::Inbox;
use super::ipv4::Ipv4Network;
use super::limits::source_limit::SourceLimit;
use super::limits::sources::Sources;
use super::steering::Steering;
use super::wheel::Wheel;
use super::{Arrival, ConnectionId, NetEvent, Probes, RateLimit, TimestampSource, Transport};

/// Time for a peer to finish its handshake. Shorter than the second after which an unanswered peer
/// repeats its request.
const HALF_OPEN: Nanos = Nanos::from_millis(500);
/// Most entries in the queue of handshakes. If it is full, a new handshake replaces the oldest
/// unfinished one. At the highest rate the queue covers a fifth of a second.
const HALF_OPEN_MAX: usize = 4_096;
/// How long a closed connection waits for the peer to close.
const LINGER: Nanos = Nanos::from_secs(4);
/// Handshakes started per second, and at once.
const SYN_PER_SECOND_MAX: u64 = 20_000;
const SYN_BURST_MAX: u64 = 2_000;
/// Resets sent per second, and at once, for segments without a connection. After a failover this
/// concerns the segments of all brokers, and the resets make them reconnect.
const RESETS_PER_SECOND_MAX: u64 = 20_000;
const RESET_BURST_MAX: u64 = 2_000;
/// Replies to ARP requests per second, and at once.
const ARP_REPLIES_PER_SECOND_MAX: u64 = 10_000;
const ARP_REPLY_BURST_MAX: u64 = 1_000;
/// Replies to pings per second, and at once.
const ECHOES_PER_SECOND_MAX: u64 = 1_000;
const ECHO_BURST_MAX: u64 = 100;

/// TCP connections and UDP datagrams over a [`Device`].
pub struct Stack<D> {
    config: StackConfig,
    device: Marked<D>,
    /// The address, VLAN or port of multicast datagrams, if they have their own.
    feed: Option<Box<Feed<D>>>,
    feed_group: Option<Box<FeedGroup>>,
    /// The state of the links at the last poll.
    link_epochs: LinkEpochs,
    /// The longest TCP packet.
    tcp_mtu: usize,
    mac: MacAddress,
    clock: Elapsed,
    neighbours: Neighbours,
    following: Following,
    /// smoltcp's interface. It is used for all connections, each with its own socket set.
    interface: Interface,
    /// An empty socket set, with which smoltcp answers packets without a connection.
    no_sockets: SocketSet<'static>,
    /// All slots, in use or free.
    connections: Vec<StackConnection>,
    /// The slot of each peer's connection. The hash has a random seed, as peers choose the keys.
    by_peer: HashMap<SocketAddrV4, u32>,
    /// The slots without a connection.
    free: Vec<u32>,
    /// Handshakes, oldest first. Some may be finished.
    half_open: VecDeque<ConnectionId>,
    /// Connections with something to send, each at most once.
    dirty: VecDeque<u32>,
    /// Connections that have changed since their timers were armed, each at most once.
    unscheduled: Vec<u32>,
    /// The early probe timers that connections have started in this duty cycle.
    just_sent: Vec<ProbeTimer>,
    /// When a poll last left no frame in the device.
    drained_at: Nanos,
    timers: Wheel,
    sources: Sources,
    source_limit: SourceLimit,
    /// The addresses that may connect.
    access: Arc<AccessList>,
    pub(crate) access_changes: Option<Watch<AccessList>>,
    /// A random key from which initial sequence numbers are derived.
    secret: RandomState,
    /// Our membership in multicast groups.
    membership: Membership,
    offloads: Offloads,
    /// The device's timestamp of the first frame in the last poll.
    first_stamp: Option<u64>,
    syns: RateLimit,
    resets: RateLimit,
    arp_replies: RateLimit,
    echoes: RateLimit,
    announcing: Announcing,
    probes: Option<Arc<Probes>>,
    /// When a shut stack next reads its device.
    stand_by_at: Nanos,
    /// Whether the stack is shut, because the address belongs to another host or to none.
    is_shut: bool,
    events: EventQueue,
    inbox: Inbox,
    /// The new bytes and datagrams of the last poll, in the order of their frames.
    arrivals: VecDeque<Arrival>,
    /// When the last poll began, by the user's clock.
    polled_at: Nanos,
    /// The time of `drained_at` by the user's clock.
    watermark: Nanos,
    /// Whether a broken connection stays until the user closes it.
    keeps_unread: bool,
    /// Distributes frames among the shards that share the device's address, if there are several.
    steering: Option<Box<Steering>>,
    counters: Counters,
    published: CounterBlock,
}

impl<D: Device> Stack<D> {
    /// Creates a stack over `device`. Its counters go to `published`.
    ///
    /// # Errors
    /// [`StackError`] for the first setting that cannot be used.
    pub fn new(
        config: StackConfig,
        mut device: D,
        published: CounterBlock,
        options: StackOptions<D>,
    ) -> Result<Self, StackError> {
        let StackOptions { access, steering, marking, mss, tap, probes, feed, feed_group } =
            options;
        let network = check(&config, device.mtu())?;
        let feed = feed.map(Feed::new).transpose()?;
        let clock = Elapsed::new();
        let mac = device.mac();
        let tcp_mtu = tcp_mtu(device.mtu(), mss);
        let interface = new_interface(&mut device, network, 0, tcp_mtu, clock.now());
        let slots = config.connections_max;
        let secret = RandomState::new();
        let membership = Membership::new(&config.groups, secret.hash_one(mac), clock.now());
        if !config.groups.is_empty() {
            hear_groups(&mut device, &config.groups);
        }
        let offloads = device.offloads();
        let mut stack = Self {
            mac,
            clock,
            neighbours: Neighbours::new(mac, network).with_fixed(&config.neighbours),
            following: Following::default(),
            interface,
            no_sockets: SocketSet::new(Vec::new()),
            connections: StackConnection::many(
                slots,
                config.rx_buffer_bytes,
                config.tx_buffer_bytes,
            ),
            // Twice the bound, so that the map does not grow because of removed entries.
            by_peer: HashMap::with_capacity(2 * slots),
            free: free_slots(slots),
            half_open: VecDeque::with_capacity(HALF_OPEN_MAX),
            dirty: VecDeque::with_capacity(slots),
            unscheduled: Vec::with_capacity(slots),
            just_sent: Vec::with_capacity(2 * slots),
            drained_at: Nanos::ZERO,
            timers: Wheel::new(slots, clock.now()),
            sources: Sources::new(slots, config.connections_per_source_max),
            source_limit: SourceLimit::new(
                config.frames_per_second_per_source_max,
                config.connections_per_source_max,
            ),
            access: Arc::new(AccessList::new(&config.allow, &[])),
            access_changes: access,
            secret,
            membership,
            offloads,
            first_stamp: None,
            syns: RateLimit::new(SYN_PER_SECOND_MAX, SYN_BURST_MAX),
            resets: RateLimit::new(RESETS_PER_SECOND_MAX, RESET_BURST_MAX),
            arp_replies: RateLimit::new(ARP_REPLIES_PER_SECOND_MAX, ARP_REPLY_BURST_MAX),
            echoes: RateLimit::new(ECHOES_PER_SECOND_MAX, ECHO_BURST_MAX),
            announcing: if config.shut { Announcing::OVER } else { Announcing::AT_START },
            probes,
            stand_by_at: Nanos::ZERO,
            is_shut: config.shut,
            events: EventQueue::new(slots, RX_BURST_MAX),
            inbox: Inbox::new(config.receive_port.map_or(0, |_| DATAGRAMS_WAITING_MAX)),
            arrivals: VecDeque::with_capacity(ingress::BURSTS_MAX * RX_BURST_MAX),
            polled_at: Nanos::ZERO,
            watermark: Nanos::ZERO,
            keeps_unread: false,
            steering: None,
            counters: Counters::default(),
            published,
            config,
            feed: feed.map(Box::new),
            feed_group: None,
            link_epochs: LinkEpochs { device: device.link_epoch(), feed_port: Some(0) },
            tcp_mtu,
            device: Marked::new(device, marking, tap),
        };
        if let Some(steering) = steering {
            stack.become_shard(steering);
        }
        // After the steering, because only the first shard joins the group.
        if let Some(feed_group) = feed_group {
            stack.watch_feed_group(feed_group);
        }
        Ok(stack)
    }

    /// Makes the stack one of several shards. Only the first announces the address that they share.
    fn become_shard(&mut self, steering: Steering) {
        if !steering.is_first() {
            self.announcing = Announcing::OVER;
        }
        self.steering = Some(Box::new(steering));
    }

    /// Ends the stack, and returns its device.
    #[must_use]
    pub fn into_device(self) -> D {
        self.device.inner
    }

    /// The counters' values now.
    #[must_use]
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// The device.
    #[must_use]
    pub fn device(&self) -> &D {
        &self.device.inner
    }

    /// The device, to be changed by the stack's creator.
    pub fn device_mut(&mut self) -> &mut D {
        &mut self.device.inner
    }

    /// Number of connections, including those in handshake and those that are closing.
    #[must_use]
    pub fn connection_count(&self) -> usize {
        self.connections.len() - self.free.len()
    }

    /// Advances the clock, and forgets the arrivals of the last poll.
    #[inline]
    fn begin_poll(&mut self, now: Nanos) {
        self.advance_clock(now);
        self.arrivals.clear();
        self.polled_at = now;
    }

    /// The connection with this id, if it is still open.
    fn open_connection(&mut self, id: ConnectionId) -> Option<&mut StackConnection> {
        let connection = self.connections.get_mut(id.slot as usize)?;
        let valid = connection.generation == id.generation && connection.phase == Phase::Open;
        valid.then_some(connection)
    }

    /// Must be called after any change of a connection. Reports its new bytes and its events,
    /// releases it if it is finished, and otherwise schedules its next turn.
    fn refresh(&mut self, slot: u32) {
        if self.report_changes(slot) {
            self.schedule(slot);
        }
    }

    /// As [`Stack::refresh`], on an order's way in or out. Asking smoltcp for its next timer takes
    /// long, so that is left to [`Stack::schedule_changed`]: once for many segments, and mostly
    /// after the answer has left.
    fn refresh_lazily(&mut self, slot: u32) {
        let is_alive = self.report_changes(slot);
        let connection = &mut self.connections[slot as usize];
        if is_alive && !connection.is_unscheduled {
            connection.is_unscheduled = true;
            self.unscheduled.push(slot);
        }
    }

    /// Schedules the connections that [`Stack::refresh_lazily`] has left. A dirty one gets a turn
    /// anyway, and is refreshed after that.
    #[inline]
    fn schedule_changed(&mut self) {
        for at in 0..self.unscheduled.len() {
            let slot = self.unscheduled[at];
            let connection = &mut self.connections[slot as usize];
            connection.is_unscheduled = false;
            if connection.phase != Phase::Free && !connection.dirty {
                self.schedule(slot);
            }
        }
        self.unscheduled.clear();
    }

    /// Reports a connection's new bytes and its events, and releases it if it is finished. Returns
    /// whether it still exists.
    fn report_changes(&mut self, slot: u32) -> bool {
        self.counters.visits += 1;
        let now = self.clock.now();
        let connection = &mut self.connections[slot as usize];
        let was_half_open = connection.phase == Phase::HalfOpen;
        let unread_before = connection.unread;
        let is_alive = connection.report_changes(slot, &mut self.events, self.keeps_unread, now);
        if connection.unread > unread_before {
            self.arrivals.push_back(Arrival::Bytes {
                connection: connection.id(slot),
                unread: connection.unread,
            });
        }
        if was_half_open && connection.phase == Phase::Open {
            self.counters.opened += 1;
            self.note_neighbour(slot);
            self.route(slot, self.connections[slot as usize].neighbour);
        }
        if !is_alive {
            self.release(slot);
        }
        is_alive
    }

    /// Marks a connection as dirty if it has something to send now, and arms its next timer.
    fn schedule(&mut self, slot: u32) {
        let now = self.clock.now();
        let connection = &self.connections[slot as usize];
        let recovery = &connection.recovery;
        let send_at = match self.interface.poll_at(recovery.smoltcp_time(now), &connection.sockets)
        {
            Some(at) if connection.may_send() => recovery.real_time(at),
            _ => Nanos::MAX,
        };
        let turn_at = send_at.min(recovery.probe_at);
        let has_turn = turn_at <= now || recovery.is_due();
        // A turn that is due needs no timer, which would only fire again and again until the flush.
        let timer = if has_turn { connection.deadline } else { turn_at.min(connection.deadline) };
        if has_turn {
            self.mark_dirty(slot);
        }
        if timer != Nanos::MAX {
            self.timers.arm(slot, timer);
        }
    }

    /// Takes over a change of the allowed addresses, and resets the connections that it excludes.
    #[cold]
    fn apply_access(&mut self, access: Arc<AccessList>) {
        let linger_until = self.clock.now().after(LINGER);
        for slot in 0..u32::try_from(self.connections.len()).unwrap_or(u32::MAX) {
            let connection = &mut self.connections[slot as usize];
            if connection.phase == Phase::Free || access.permits(*connection.peer.ip()) {
                continue;
            }
            self.counters.expelled += 1;
            if connection.phase == Phase::HalfOpen {
                self.release(slot);
                continue;
            }
            if connection.phase == Phase::Open {
                self.events.push(NetEvent::Closed(connection.id(slot)));
            }
            connection.abort(linger_until);
            self.refresh(slot);
        }
        self.access = access;
    }

    /// Forgets a connection, and frees its slot.
    fn release(&mut self, slot: u32) {
        let connection = &mut self.connections[slot as usize];
        if self.by_peer.get(&connection.peer) == Some(&slot) {
            self.by_peer.remove(&connection.peer);
        }
        self.sources.leave(*connection.peer.ip());
        connection.release();
        self.timers.cancel(slot);
        self.free.push(slot);
    }

    /// Queues a connection for the next flush.
    fn mark_dirty(&mut self, slot: u32) {
        let connection = &mut self.connections[slot as usize];
        if !connection.dirty {
            connection.dirty = true;
            self.dirty.push_back(slot);
        }
    }

    /// Whether the device has room for this many frames, after sending queued frames if needed.
    #[inline]
    fn has_room(&mut self, frames: usize) -> bool {
        if self.device.room() >= frames {
            return true;
        }
        self.flush_device();
        self.device.room() >= frames
    }

    /// Hands the queued frames to the card: first those of the feed's own port, if there is one.
    #[inline]
    fn flush_device(&mut self) {
        if let Some(port) = self.feed.as_mut().and_then(|feed| feed.port.as_mut()) {
            self.counters.tx_frames += port.flush() as u64;
        }
        self.counters.tx_frames += self.device.flush() as u64;
    }
}

fn send_arp<D: Device>(device: &mut D, to: MacAddress, packet: &ArpPacket) -> bool {
    let header =
        EthernetHeader { destination: to, source: device.mac(), ether_type: ETHER_TYPE_ARP };
    let sent = device.transmit(EthernetHeader::LEN + ArpPacket::LEN, |frame| {
        let (head, body) = frame.split_at_mut(EthernetHeader::LEN);
        head.copy_from_slice(&header.emit());
        body.copy_from_slice(&packet.emit());
    });
    sent.is_some()
}

/// Makes `device` receive the frames for `groups`, and the queries about group membership.
fn hear_groups<D: Device>(device: &mut D, groups: &[Ipv4Addr]) {
    let mut addresses = vec![MacAddress::multicast(ALL_HOSTS)];
    addresses.extend(groups.iter().map(|&group| MacAddress::multicast(group)));
    device.hear_groups(&addresses);
}

/// The longest TCP packet on a device with `mtu`, if a segment has at most `mss` bytes.
fn tcp_mtu(mtu: usize, mss: Option<u16>) -> usize {
    /// The IPv4 and TCP headers, without options.
    const HEADER_BYTES: usize = 40;
    mss.map_or(mtu, |mss| mtu.min(usize::from(mss) + HEADER_BYTES))
}

/// All slots, so that the lowest is taken first.
fn free_slots(slots: usize) -> Vec<u32> {
    let count = u32::try_from(slots).expect("checked against CONNECTIONS_MAX");
    (0..count).rev().collect()
}

/// Creates a smoltcp interface with our address. Its initial sequence numbers depend on `seed`,
/// and its packets have at most `mtu` bytes.
fn new_interface<D: Device>(
    device: &mut D,
    network: Ipv4Network,
    seed: u64,
    mtu: usize,
    now: Nanos,
) -> Interface {
    let mut config = Config::new(HardwareAddress::Ip);
    config.random_seed = seed;
    let mut adapter = PhyAdapter::to(device, MacAddress::default()).limited(mtu);
    let mut interface = Interface::new(config, &mut adapter, smoltcp_time(now));
    interface.update_ip_addrs(|addresses| {
        let address = IpCidr::new(network.address().into(), network.prefix());
        addresses.push(address).expect("smoltcp has room for an address");
    });
    interface
}

impl<D: Device> Transport for Stack<D> {
    fn open(&mut self) -> io::Result<()> {
        self.activate();
        Ok(())
    }

    fn shut(&mut self) {
        self.deactivate();
    }

    fn stand_by(&mut self, now: Nanos) {
        self.exchange_probes(now);
    }

    fn poll(&mut self, now: Nanos) -> usize {
        self.begin_poll(now);
        let mut work = if self.feed.is_some() { self.poll_feed_port() } else { 0 };
        if self.is_shut {
            return work + self.discard_burst();
        }
        // Before any frame is read, so that a peer that was just blocked gets no order in.
        if let Some(access) = self.access_changes.as_mut().and_then(Watch::changed) {
            self.apply_access(access);
        }
        self.maintain_presence();
        work += self.run_timers();
        work += self.ingress();
        work += self.follow_neighbours();
        work
    }

    fn next_event(&mut self) -> Option<NetEvent> {
        self.events.pop()
    }

    fn enable_arrivals(&mut self) -> TimestampSource {
        // Arrivals wait in the user's queue, so their bytes must outlast a broken connection.
        self.keeps_unread = true;
        TimestampSource::Poll
    }

    fn next_arrival(&mut self) -> Option<(Arrival, Nanos)> {
        self.arrivals.pop_front().map(|arrival| (arrival, self.polled_at))
    }

    fn watermark(&self) -> Nanos {
        self.watermark
    }

    fn received(&mut self, connection: ConnectionId) -> &[u8] {
        self.open_connection(connection).map_or(&[], StackConnection::received)
    }

    fn consume(&mut self, connection: ConnectionId, count: usize) {
        let Some(open) = self.open_connection(connection) else { return };
        let unread_before = open.unread;
        open.consume(count);
        // If the receive window had narrowed, the next flush may have to tell the peer that it is
        // wide again.
        if unread_before > self.config.rx_buffer_bytes / 8 {
            self.mark_dirty(connection.slot);
        }
    }

    fn send(&mut self, connection: ConnectionId, bytes: &[u8]) -> bool {
        let Some(open) = self.open_connection(connection) else { return false };
        let is_queued = open.send(bytes);
        if is_queued {
            self.mark_dirty(connection.slot);
        }
        is_queued
    }

    fn send_room(&self, connection: ConnectionId) -> usize {
        let open = self.connections.get(connection.slot as usize);
        open.filter(|open| open.generation == connection.generation)
            .map_or(0, StackConnection::room)
    }

    fn tcp_info(&mut self, connection: ConnectionId) -> Option<TcpInfo> {
        self.open_connection(connection).map(|open| open.tcp_info())
    }

    fn first_stamp(&self) -> Option<u64> {
        self.first_stamp
    }

    fn arrival(&mut self, stamp: u64) -> Option<Instant> {
        self.device.arrival(stamp)
    }

    fn close(&mut self, connection: ConnectionId) {
        let linger_until = self.clock.now().after(LINGER);
        if let Some(open) = self.open_connection(connection) {
            open.close(linger_until);
            self.refresh(connection.slot);
        }
    }

    fn abort(&mut self, connection: ConnectionId) {
        let linger_until = self.clock.now().after(LINGER);
        if let Some(open) = self.open_connection(connection) {
            open.abort(linger_until);
            self.refresh(connection.slot);
        }
    }

    fn flush(&mut self, now: Nanos) -> usize {
        self.advance_clock(now);
        if self.is_shut {
            return 0;
        }
        self.schedule_changed();
        let work = self.egress();
        self.flush_device();
        self.schedule_changed();
        work
    }

    fn publish(&mut self, now: Nanos) {
        self.device.publish(now);
        if self.published.is_due(now) {
            self.counters.connections = self.connection_count() as u64;
            self.counters.publish(&mut self.published);
            self.publish_feed_group(now);
            self.send_probe();
        }
    }

    fn send_datagram(&mut self, to: SocketAddrV4, payload: &[u8]) -> bool {
        if self.is_shut {
            // Dropped: the datagram would be outdated when the stack opens again.
            true
        } else if self.feed.is_some() && to.ip().is_multicast() {
            self.emit_feed(to, payload)
        } else {
            self.emit_datagram(to, payload)
        }
    }

    fn next_datagram(&mut self) -> Option<(SocketAddrV4, &[u8])> {
        self.inbox.pop()
    }
}

/// For the node's log: the counters and the device.
impl<D: std::fmt::Debug> std::fmt::Debug for Stack<D> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Stack")
            .field("counters", &self.counters)
            .field("device", &self.device.inner)
            .finish_non_exhaustive()
    }
}
