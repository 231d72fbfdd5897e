//! The `[cluster]` section: the nodes, the transport between them, and the timeouts of elections.
//!
//! The section is equal on all nodes. The cluster key of `[control]` authenticates the messages.

use std::net::SocketAddrV4;
use std::ops::RangeInclusive;

use rialto_protocol::types::Nanos;
use serde::Deserialize;

use super::Node;
use super::aeron::{AeronTable, ClusterTransport, transport};
use super::error::{ConfigError, Source};
use super::replication::{ClusterPortTable, ReplicationKeys};
use super::values::{in_range, parsed, quoted};

/// Settings of the cluster that a node belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// Number of the cluster. Nodes ignore messages with another number.
    pub number: u64,
    /// All nodes including this one, sorted by host.
    pub peers: Vec<Peer>,
    /// Who starts a failover.
    pub failover: Failover,
    /// Transport of the messages between the nodes.
    pub transport: ClusterTransport,
    /// Unit of time of heartbeats and elections.
    pub tick: Nanos,
    /// Size in bytes of the largest IP packet that every path between the nodes carries.
    pub mtu: usize,
    /// Ticks between the leader's heartbeats.
    pub heartbeat_ticks: usize,
    /// Ticks without a heartbeat after which a node starts an election. Each node waits a random
    /// time between this number and twice as many.
    pub election_ticks: usize,
}

/// One node of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The node's `node.id`.
    pub host: u32,
    /// The address at which it receives messages of other nodes.
    pub address: SocketAddrV4,
    /// Whether the node votes. A node that does not vote (a learner) receives all entries, but
    /// counts neither for commits nor for elections.
    pub votes: bool,
}

/// Who starts a failover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failover {
    /// The nodes, when the leader's heartbeats stop.
    Automatic,
    /// An operator.
    Manual,
}

impl Cluster {
    /// The hosts that vote, or with `false` the learners.
    #[must_use]
    pub fn hosts(&self, votes: bool) -> Vec<u32> {
        self.peers.iter().filter(|peer| peer.votes == votes).map(|peer| peer.host).collect()
    }

    /// Whether `host` votes.
    #[must_use]
    pub fn votes(&self, host: u32) -> bool {
        self.hosts(true).contains(&host)
    }

    /// Number of voters that a majority needs.
    #[must_use]
    pub fn quorum(&self) -> usize {
        self.hosts(true).len() / 2 + 1
    }
}

const PEERS: RangeInclusive<usize> = 1..=16;
const VOTERS_MAX: usize = 7;
/// From the IPv6 minimum, which every path carries, to the largest IP packet.
const MTU: RangeInclusive<usize> = 1_280..=65_535;
/// Shorter ticks would count a delay by the scheduler as a silent leader.
const TICK_MS: RangeInclusive<u64> = 1..=100;
/// A longer timeout would delay a failover without any use.
const ELECTION_MS: RangeInclusive<u64> = 10..=60_000;
/// Heartbeats in an election timeout, so that one lost heartbeat starts no election.
const HEARTBEATS_MIN: u64 = 3;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ClusterTable {
    #[serde(default = "ClusterTable::number")]
    number: u64,
    members: Vec<PeerTable>,
    #[serde(default)]
    learners: Vec<PeerTable>,
    #[serde(default = "ClusterTable::failover")]
    failover: String,
    #[serde(default = "ClusterTable::transport")]
    transport: String,
    aeron: Option<AeronTable>,
    group: Option<String>,
    ttl: Option<u8>,
    /// Has no effect, but files in backups have it.
    #[serde(rename = "refuse_old_messages")]
    _refuse_old_messages: Option<bool>,
    probes: Option<bool>,
    network: Option<String>,
    dpdk: Option<ClusterPortTable>,
    #[serde(default = "ClusterTable::mtu")]
    mtu: usize,
    #[serde(default = "ClusterTable::tick_ms")]
    tick_ms: u64,
    #[serde(default = "ClusterTable::heartbeat_ms")]
    heartbeat_ms: u64,
    #[serde(default = "ClusterTable::election_ms")]
    election_ms: u64,
    /// Whether the hosts are those of the venue's file of hosts. They change one at a time, so
    /// their number can be even.
    #[serde(skip)]
    is_current: bool,
}

/// The venue's file of hosts.
#[derive(Debug, Deserialize)]
pub(super) struct HostsFile {
    members: Vec<PeerTable>,
    #[serde(default)]
    learners: Vec<PeerTable>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct PeerTable {
    host: u32,
    address: String,
}

impl ClusterTable {
    const fn number() -> u64 {
        1
    }

    fn failover() -> String {
        "automatic".to_owned()
    }

    fn transport() -> String {
        "udp".to_owned()
    }

    const fn mtu() -> usize {
        1_500
    }

    const fn tick_ms() -> u64 {
        5
    }

    const fn heartbeat_ms() -> u64 {
        20
    }

    const fn election_ms() -> u64 {
        100
    }

    pub(super) fn replace_hosts(&mut self, hosts: &HostsFile) {
        self.members.clone_from(&hosts.members);
        self.learners.clone_from(&hosts.learners);
        self.is_current = true;
    }

    /// Takes the keys that choose the path of replication.
    pub(super) fn take_replication(&mut self) -> ReplicationKeys {
        let Self { group, ttl, network, dpdk, .. } = self;
        ReplicationKeys {
            group: group.take(),
            ttl: *ttl,
            probes: self.probes,
            network: network.take(),
            dpdk: dpdk.take(),
        }
    }

    /// The address of a host, if it is listed with a valid one.
    pub(super) fn address_of(&self, host: u32) -> Option<SocketAddrV4> {
        let mut peers = self.members.iter().chain(&self.learners);
        peers.find(|peer| peer.host == host)?.address.parse().ok()
    }

    pub(super) fn validate(self, source: &Source, node: &Node) -> Result<Cluster, ConfigError> {
        let Self { number, members, learners, failover, .. } = self;
        let Self { mtu, tick_ms, heartbeat_ms, election_ms, .. } = self;
        let voters = members.len();
        let rule = format_args!("must be an odd number of members, at most {VOTERS_MAX}");
        let is_odd =
            (self.is_current || !voters.is_multiple_of(2)) && (1..=VOTERS_MAX).contains(&voters);
        source.rule(is_odd, "cluster.members", format_args!("({voters} of them)"), rule)?;
        let peers = peers(source, members, learners)?;
        in_range(source, "cluster.members and learners", peers.len(), &PEERS)?;
        let rule = "must be the host of one of cluster.members or cluster.learners";
        let is_member = peers.iter().any(|peer| peer.host == node.id);
        source.rule(is_member, "node.id", node.id, rule)?;
        let failover = match failover.as_str() {
            "automatic" => Failover::Automatic,
            "manual" => Failover::Manual,
            other => {
                let rule = "must be \"automatic\" or \"manual\"";
                return Err(source.broken("cluster.failover", quoted(other), rule));
            }
        };
        let transport = transport(source, &self.transport, self.aeron, node)?;
        in_range(source, "cluster.mtu", mtu, &MTU)?;
        in_range(source, "cluster.tick_ms", tick_ms, &TICK_MS)?;
        in_range(source, "cluster.election_ms", election_ms, &ELECTION_MS)?;
        for (key, ms) in
            [("cluster.heartbeat_ms", heartbeat_ms), ("cluster.election_ms", election_ms)]
        {
            let rule = format_args!("must be a multiple of cluster.tick_ms = {tick_ms}");
            source.rule(ms > 0 && ms.is_multiple_of(tick_ms), key, ms, rule)?;
        }
        let least = HEARTBEATS_MIN * heartbeat_ms;
        let rule =
            format_args!("must be at least {least}, the time of {HEARTBEATS_MIN} heartbeats");
        source.rule(election_ms >= least, "cluster.election_ms", election_ms, rule)?;
        let ticks = |ms: u64| usize::try_from(ms / tick_ms).expect("bounded above");
        Ok(Cluster {
            number,
            peers,
            failover,
            transport,
            mtu,
            tick: Nanos::from_millis(tick_ms),
            heartbeat_ticks: ticks(heartbeat_ms),
            election_ticks: ticks(election_ms),
        })
    }
}

/// All nodes, sorted by host. No two have the same host number or the same address.
fn peers(
    source: &Source,
    members: Vec<PeerTable>,
    learners: Vec<PeerTable>,
) -> Result<Vec<Peer>, ConfigError> {
    let voting = members.into_iter().enumerate().map(|(at, peer)| ("members", at, peer));
    let learning = learners.into_iter().enumerate().map(|(at, peer)| ("learners", at, peer));
    let mut peers: Vec<Peer> = Vec::new();
    for (list, at, PeerTable { host, address }) in voting.chain(learning) {
        let key = format!("cluster.{list}[{at}]");
        let rule = "must be at least 1, and no other node may have it";
        let is_new = host > 0 && peers.iter().all(|peer| peer.host != host);
        source.rule(is_new, format!("{key}.host"), host, rule)?;
        let key = format!("{key}.address");
        let rule = "must be an IPv4 address and a port, such as 10.9.1.1:9200";
        let address: SocketAddrV4 = parsed(source, &key, &address, rule)?;
        let ip = address.ip();
        let is_valid = address.port() != 0
            && !ip.is_unspecified()
            && !ip.is_multicast()
            && !ip.is_broadcast()
            && peers.iter().all(|peer| peer.address != address);
        let rule = "must be a specific unicast address and port that no other node uses";
        source.rule(is_valid, key, address, rule)?;
        peers.push(Peer { host, address, votes: list == "members" });
    }
    peers.sort_by_key(|peer| peer.host);
    Ok(peers)
}
