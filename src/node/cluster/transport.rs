//! The transport between the nodes of a cluster.

#[cfg(feature = "aeron")]
use std::net::Ipv4Addr;
use std::net::SocketAddrV4;
#[cfg(feature = "aeron")]
use std::time::Duration;

use rialto_config as config;
use rialto_config::{ClusterTransport, Config, Peer, Replication};
#[cfg(feature = "aeron")]
use rialto_consensus::aeron::{AeronConfig, AeronTransport, PayloadStream};
use rialto_consensus::udp::{Sockets, UdpConfig, UdpTransport, Wire};
use rialto_consensus::{Delivery, PayloadMode, Transport};
use rialto_control_plane::exposure::ExposedGroup;
#[cfg(feature = "aeron")]
use rialto_net::aeron::Driver;
use rialto_protocol::types::Nanos;
#[cfg(feature = "aeron")]
use rialto_runtime::agent::AgentError;
use rialto_runtime::agent::{WorkResult, steady_time};
use rialto_runtime::counters::counter_set;
use tracing::warn;

#[cfg(feature = "dpdk")]
use super::port::{self, PortWire};
use crate::NodeError;

counter_set! {
    /// The messages that a transport between nodes has moved and lost.
    pub struct LinkCounters {
        /// Messages sent, counted once for each host.
        sent,
        /// Messages that could not be sent.
        unsent,
        /// Messages received completely.
        received,
        /// Datagrams from addresses of no host.
        strangers,
        /// Datagrams of hosts that are not valid parts of messages.
        malformed,
        /// Parts received more than once.
        doubled,
        /// Messages dropped because parts of them were missing.
        abandoned,
        /// Batches of datagrams that the UDP transport has handed to its wire.
        batches,
        /// Messages sent once to the multicast group.
        multicasts,
        /// Other hosts that are known to receive the group from this one now.
        group_hosts,
        /// Whether this host sends nothing to its group, because clients could join that.
        unicast_only,
        /// Requests for lost packets that Aeron has sent.
        naks_sent,
        /// Such requests of other hosts.
        naks_received,
        /// Aeron's answers to those.
        retransmits,
        /// Times that flow control held Aeron's stream of payloads back.
        back_pressure,
    }
}

/// A transport's path to one peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeerPath {
    /// How published messages reach the peer now.
    pub delivery: Delivery,
    /// Messages that were not sent because the peer had not taken earlier ones.
    pub back_pressure: u64,
}

/// Sends and receives the messages between nodes.
pub trait PeerTransport: Transport + Send {
    /// Moves messages between this process and the network, for transports that need it. Called at
    /// the beginning and at the end of a duty cycle.
    ///
    /// # Errors
    /// The transport has failed and moves nothing any more.
    fn do_work(&mut self) -> WorkResult {
        Ok(0)
    }

    /// The call of [`PeerTransport::do_work`] at the beginning of a duty cycle, at the steady
    /// time `now`.
    fn begin_cycle(&mut self, _now: Nanos) -> WorkResult {
        self.do_work()
    }

    /// The call of [`PeerTransport::do_work`] at the end of a duty cycle.
    fn end_cycle(&mut self) -> WorkResult {
        self.do_work()
    }

    /// Puts the next received message into `message`, replacing its contents; returns `false` if
    /// there is none. Never waits.
    fn receive(&mut self, message: &mut Vec<u8>) -> bool;

    /// Adds another host with its address.
    ///
    /// # Errors
    /// The host cannot be reached at this address.
    fn reach(&mut self, host: u32, address: SocketAddrV4) -> Result<(), NodeError>;

    /// Changes to the smallest packets that the transport can send, or back to those of full size.
    fn set_small_packets(&mut self, _are_small: bool) {}

    /// The state of the path to `host`.
    fn path_to(&self, _host: u32) -> PeerPath {
        PeerPath::default()
    }

    /// The messages moved and lost so far; zeroes for a transport that does not count.
    fn moved(&self) -> LinkCounters {
        LinkCounters::default()
    }
}

impl<W: Wire + Send> PeerTransport for UdpTransport<W> {
    fn set_small_packets(&mut self, are_small: bool) {
        Self::set_small_packets(self, are_small);
    }

    fn path_to(&self, host: u32) -> PeerPath {
        PeerPath { delivery: self.delivery_to(host), back_pressure: 0 }
    }

    fn do_work(&mut self) -> WorkResult {
        self.begin_cycle(steady_time())
    }

    fn begin_cycle(&mut self, now: Nanos) -> WorkResult {
        Self::do_work(self, now);
        Ok(0)
    }

    fn end_cycle(&mut self) -> WorkResult {
        self.flush();
        Ok(0)
    }

    fn receive(&mut self, message: &mut Vec<u8>) -> bool {
        // The message's MAC tells which host wrote it.
        keep(Self::receive(self), message)
    }

    fn reach(&mut self, host: u32, address: SocketAddrV4) -> Result<(), NodeError> {
        Ok(Self::reach(self, host, address)?)
    }

    fn moved(&self) -> LinkCounters {
        let counted = self.counters();
        let batched = self.batch_counters();
        LinkCounters {
            sent: counted.sent,
            unsent: counted.not_sent_full + counted.not_sent_refused + counted.not_sent_unknown,
            received: counted.received,
            strangers: counted.strangers,
            malformed: counted.malformed,
            doubled: counted.doubled,
            abandoned: counted.abandoned,
            batches: batched.batches,
            multicasts: batched.multicasts,
            group_hosts: batched.group_hosts,
            unicast_only: self.is_unicast_only().into(),
            ..LinkCounters::default()
        }
    }
}

#[cfg(feature = "aeron")]
impl PeerTransport for AeronTransport {
    fn set_small_packets(&mut self, are_small: bool) {
        if let Err(error) = Self::set_small_packets(self, are_small) {
            warn!(%error, "cannot change the size of the packets");
        }
    }

    fn path_to(&self, host: u32) -> PeerPath {
        PeerPath { delivery: self.delivery(), back_pressure: self.not_sent_full(host) }
    }

    fn do_work(&mut self) -> WorkResult {
        Self::do_work(self).map_err(AgentError::from)
    }

    fn begin_cycle(&mut self, now: Nanos) -> WorkResult {
        self.do_work_at(now).map_err(AgentError::from)
    }

    fn end_cycle(&mut self) -> WorkResult {
        self.send_queued().map_err(AgentError::from)
    }

    fn receive(&mut self, message: &mut Vec<u8>) -> bool {
        keep(Self::receive(self), message)
    }

    fn reach(&mut self, host: u32, address: SocketAddrV4) -> Result<(), NodeError> {
        Ok(Self::reach(self, host, address)?)
    }

    fn moved(&self) -> LinkCounters {
        let counted = self.counters();
        LinkCounters {
            sent: counted.published + counted.sent,
            unsent: counted.not_sent_absent + counted.not_sent_full + counted.not_sent_unknown,
            received: counted.received,
            multicasts: if self.has_group() { counted.published } else { 0 },
            unicast_only: self.is_unicast_only().into(),
            naks_sent: self.driver().naks_sent(),
            naks_received: self.driver().naks_received(),
            retransmits: self.driver().retransmits(),
            back_pressure: counted.held_back,
            ..LinkCounters::default()
        }
    }
}

/// Copies the bytes of a `received` message to `message`. Returns whether there was one.
fn keep(received: Option<(u32, &[u8])>, message: &mut Vec<u8>) -> bool {
    message.clear();
    let Some((_host, bytes)) = received else { return false };
    message.extend_from_slice(bytes);
    true
}

/// A transport in `cluster.network`, which is told the members' addresses of new hosts.
struct InNetwork {
    transport: Box<dyn PeerTransport>,
    path: Replication,
}

impl Transport for InNetwork {
    fn send(&mut self, host: u32, message: &[u8]) {
        self.transport.send(host, message);
    }

    fn send_trial(&mut self, host: u32, message: &[u8]) {
        self.transport.send_trial(host, message);
    }

    fn publish(&mut self, message: &[u8]) {
        self.transport.publish(message);
    }

    fn flush(&mut self) {
        self.transport.flush();
    }

    fn has_unread(&mut self) -> bool {
        self.transport.has_unread()
    }
}

impl PeerTransport for InNetwork {
    fn set_small_packets(&mut self, are_small: bool) {
        self.transport.set_small_packets(are_small);
    }

    fn path_to(&self, host: u32) -> PeerPath {
        self.transport.path_to(host)
    }

    fn do_work(&mut self) -> WorkResult {
        self.transport.do_work()
    }

    fn begin_cycle(&mut self, now: Nanos) -> WorkResult {
        self.transport.begin_cycle(now)
    }

    fn end_cycle(&mut self) -> WorkResult {
        self.transport.end_cycle()
    }

    fn receive(&mut self, message: &mut Vec<u8>) -> bool {
        self.transport.receive(message)
    }

    fn reach(&mut self, host: u32, address: SocketAddrV4) -> Result<(), NodeError> {
        self.transport.reach(host, self.path.address_of(address))
    }

    fn moved(&self) -> LinkCounters {
        self.transport.moved()
    }
}

/// How the configured transport distributes payloads.
pub(super) const fn payload_mode(config: &Config, cluster: &config::Cluster) -> PayloadMode {
    match (&cluster.transport, config.replication().group) {
        (ClusterTransport::Udp, None) => PayloadMode::Unicast,
        _ => PayloadMode::Multicast,
    }
}

/// Opens the configured transport.
pub(crate) fn open(
    config: &Config,
    cluster: &config::Cluster,
) -> Result<Box<dyn PeerTransport>, NodeError> {
    crate::FEATURES.check_replication(config, "the configuration".as_ref())?;
    let host = config.node().id;
    let path = config.replication();
    let (own, peers): (Vec<&Peer>, Vec<&Peer>) =
        cluster.peers.iter().partition(|peer| peer.host == host);
    let bind = path.address_of(own.first().expect("the configuration is validated").address);
    let peers = peers.iter().map(|peer| (peer.host, path.address_of(peer.address))).collect();
    let hosts = UdpConfig { host, bind, peers, mtu: cluster.mtu };
    let transport = match &cluster.transport {
        ClusterTransport::Udp => over_udp(config, &hosts)?,
        #[cfg(feature = "aeron")]
        ClusterTransport::Aeron(aeron) => over_aeron(config, cluster, aeron, hosts)?,
        #[cfg(not(feature = "aeron"))]
        ClusterTransport::Aeron(_) => {
            unreachable!("the features were checked")
        }
    };
    Ok(if path.network.is_some() {
        Box::new(InNetwork { transport, path: path.clone() })
    } else {
        transport
    })
}

fn over_udp(config: &Config, hosts: &UdpConfig) -> Result<Box<dyn PeerTransport>, NodeError> {
    let path = config.replication();
    #[cfg(feature = "dpdk")]
    if let Some(port) = port::open(config, *hosts.bind.ip())? {
        let wire = PortWire::new(port, hosts.bind, path.group);
        let link = UdpTransport::over(wire, hosts, path.group)?;
        return Ok(guarded(config, link, UdpTransport::unicast_only));
    }
    let mut sockets = Sockets::bind(hosts)?;
    if let Some(group) = path.group {
        sockets.join(group, path.ttl);
    }
    let link = UdpTransport::over(sockets, hosts, path.group)?;
    Ok(guarded(config, link, UdpTransport::unicast_only))
}

/// Restricts a transport to unicast if clients could join its group. It goes on receiving the
/// group, to which a leader with other interfaces may still send.
fn guarded<T: PeerTransport + 'static>(
    config: &Config,
    link: T,
    unicast_only: fn(T) -> T,
) -> Box<dyn PeerTransport> {
    let Some(exposed) = ExposedGroup::find(config) else { return Box::new(link) };
    warn!(
        "{exposed}, so this host sends commands by unicast: to lift this, give replication a \
         network and an interface of its own, with cluster.network"
    );
    Box::new(unicast_only(link))
}

#[cfg(feature = "aeron")]
fn over_aeron(
    config: &Config,
    cluster: &config::Cluster,
    aeron: &config::Aeron,
    hosts: UdpConfig,
) -> Result<Box<dyn PeerTransport>, NodeError> {
    let UdpConfig { host, bind, peers, mtu } = hosts;
    let payload = match aeron.payload {
        config::PayloadStream::Multicast { group, interface, ttl } => {
            // Aeron wants an interface of the kernel even if it then uses a DPDK port, and knows
            // loopback by only one of its addresses.
            let is_unlisted = config.replication().port.is_some() || bind.ip().is_loopback();
            let usual = if is_unlisted { Ipv4Addr::LOCALHOST } else { *bind.ip() };
            let interface = interface.unwrap_or(usual);
            PayloadStream::Multicast { group, interface, ttl }
        }
        config::PayloadStream::Destinations { control_port } => {
            PayloadStream::Destinations { control: control_port }
        }
    };
    let settings = AeronConfig {
        host,
        directory: aeron.directory.clone(),
        bind,
        peers,
        voters: cluster.hosts(true).len(),
        votes: cluster.votes(host),
        payload,
        mtu,
    };
    let election = Duration::from_nanos(cluster.tick.0 * cluster.election_ticks as u64);
    #[cfg(feature = "dpdk")]
    if let Some(port) = port::open(config, *bind.ip())? {
        let descriptors = config.replication().port.as_ref().map_or(0, |it| it.dpdk.rx_descriptors);
        let start = |directory: &_, bytes, silence| {
            Driver::start_over((port, descriptors), directory, bytes, silence)
        };
        let link = AeronTransport::new(&settings, election, start)?;
        return Ok(guarded(config, link, AeronTransport::unicast_only));
    }
    let link = AeronTransport::new(&settings, election, Driver::start)?;
    Ok(guarded(config, link, AeronTransport::unicast_only))
}
