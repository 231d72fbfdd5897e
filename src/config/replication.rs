//! The keys of `[cluster]` that choose the path of replication: a multicast group, a network of its
//! own, and `[cluster.dpdk]`, the second DPDK port.

use std::net::{Ipv4Addr, SocketAddrV4};

use rialto_net::ipv4::{Ipv4Network, is_host};
use serde::Deserialize;

use super::dpdk::PortTable;
use super::error::{ConfigError, Source};
use super::values::{in_range, parsed, quoted};
use super::{Backend, Cluster, ClusterTransport, Dpdk, PayloadStream, Recovery, Service};

/// The path of the messages between the nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Replication {
    /// The multicast group of the UDP transport.
    pub group: Option<SocketAddrV4>,
    /// Time to live of multicast packets: the number of routers they may cross, plus one.
    pub ttl: u8,
    /// The network of replication, if it is not that of the members' addresses.
    pub network: Option<Ipv4Network>,
    /// The DPDK port; `None` = kernel sockets.
    pub port: Option<ClusterPort>,
    /// Whether the hosts probe each other on the trading network.
    pub probes: bool,
}

/// The DPDK port for the messages between the nodes. It owns the host's replication address.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClusterPort {
    /// The device and its buffers.
    pub dpdk: Dpdk,
    /// Length of the local network's mask in bits.
    pub prefix: u8,
    /// The router to hosts in other networks.
    pub gateway: Option<Ipv4Addr>,
}

impl Replication {
    /// The address at which the host with the address `member` replicates: in
    /// [`Replication::network`] it has the same host bits and the same port.
    #[must_use]
    pub fn address_of(&self, member: SocketAddrV4) -> SocketAddrV4 {
        self.network.map_or(member, |network| {
            let (first, last) = network.range();
            let ip = first | (member.ip().to_bits() & (last - first));
            SocketAddrV4::new(ip.into(), member.port())
        })
    }
}

/// The largest packet of the port's network stack.
const PORT_MTU_MAX: usize = 1_500;
const PREFIX_DEFAULT: u8 = 24;

/// The keys as they stand in the file.
#[derive(Debug, Default)]
pub(super) struct ReplicationKeys {
    pub(super) group: Option<String>,
    pub(super) ttl: Option<u8>,
    pub(super) probes: Option<bool>,
    pub(super) network: Option<String>,
    pub(super) dpdk: Option<ClusterPortTable>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ClusterPortTable {
    device: String,
    prefix: Option<u8>,
    gateway: Option<Ipv4Addr>,
    eal_args: Option<Vec<String>>,
    mbufs: Option<u32>,
    rx_descriptors: Option<u16>,
    tx_descriptors: Option<u16>,
}

/// The other settings with which these keys must agree.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    pub(super) host: u32,
    pub(super) cluster: &'a Cluster,
    pub(super) service: Option<&'a Service>,
    pub(super) recovery: Option<&'a Recovery>,
    pub(super) is_venue: bool,
}

impl ReplicationKeys {
    pub(super) fn validate(
        self,
        source: &Source,
        context: Context<'_>,
    ) -> Result<Replication, ConfigError> {
        let cluster = context.cluster;
        let group = self.group.map(|text| group(source, &text, cluster)).transpose()?;
        if let Some(group) = group {
            context.check_apart(source, group, false)?;
        }
        if let Some(ttl) = self.ttl {
            source.rule(group.is_some(), "cluster.ttl", ttl, "is only for cluster.group")?;
            source.rule(ttl > 0, "cluster.ttl", ttl, "must be at least 1")?;
        }
        let ttl = match &cluster.transport {
            ClusterTransport::Aeron(aeron) => match aeron.payload {
                PayloadStream::Multicast { group, ttl, .. } => {
                    context.check_apart(source, group, true)?;
                    ttl
                }
                PayloadStream::Destinations { .. } => 1,
            },
            ClusterTransport::Udp => self.ttl.unwrap_or(1),
        };
        let network = self.network.map(|text| {
            text.parse().map_err(|rule| source.broken("cluster.network", quoted(&text), rule))
        });
        let path = Replication {
            probes: self.probes.unwrap_or(true),
            group,
            ttl,
            network: network.transpose()?,
            port: None,
        };
        if let Some(network) = path.network {
            check_network(source, network, &path, cluster)?;
        }
        let port = self.dpdk.map(|table| table.validate(source, &path, context)).transpose()?;
        Ok(Replication { port, ..path })
    }
}

impl Context<'_> {
    /// Refuses a group of replication that subscribers of the feed receive. Aeron also uses the
    /// address after its group.
    fn check_apart(
        self,
        source: &Source,
        group: SocketAddrV4,
        is_aeron: bool,
    ) -> Result<(), ConfigError> {
        let key = if is_aeron { "cluster.aeron.group" } else { "cluster.group" };
        let lines = [
            ("feed.group", self.service.map(|service| service.feed.group), false),
            ("recovery.second_line", self.recovery.and_then(|it| it.second_line), false),
            ("recovery.aeron.group", self.recovery.and_then(|it| it.aeron.as_ref()?.group), true),
        ];
        for (other, line, is_aeron_line) in lines {
            let Some(line) = line else { continue };
            let [ours, theirs] = [group, line].map(|at| at.ip().to_bits());
            let overlaps =
                ours <= theirs + u32::from(is_aeron_line) && theirs <= ours + u32::from(is_aeron);
            // Releases accepted this pair, which must go on working if the ports differ.
            let is_tolerated = is_aeron && !is_aeron_line && group.port() != line.port();
            let rule = format_args!(
                "must have another address than {other}, whose subscribers would get all orders"
            );
            source.rule(!overlaps || is_tolerated, key, group, rule)?;
        }
        Ok(())
    }
}

fn group(source: &Source, text: &str, cluster: &Cluster) -> Result<SocketAddrV4, ConfigError> {
    let key = "cluster.group";
    let rule = "is for transport = \"udp\": Aeron has cluster.aeron.group";
    source.rule(cluster.transport == ClusterTransport::Udp, key, quoted(text), rule)?;
    let rule = "must be a multicast address outside of 224.0.0.0/24, and a port, such as \
                239.9.8.1:9300";
    let group: SocketAddrV4 = parsed(source, key, text, rule)?;
    let is_valid = group.ip().is_multicast() && group.ip().octets()[..3] != [224, 0, 0];
    source.rule(is_valid && group.port() != 0, key, group, rule)?;
    Ok(group)
}

/// Every host needs an address of its own in the network.
fn check_network(
    source: &Source,
    network: Ipv4Network,
    path: &Replication,
    cluster: &Cluster,
) -> Result<(), ConfigError> {
    let (key, (first, last)) = ("cluster.network", network.range());
    for (at, peer) in cluster.peers.iter().enumerate() {
        let host = peer.host;
        let address = path.address_of(peer.address);
        let ip = address.ip();
        let is_usable =
            ![first, last].contains(&ip.to_bits()) && (is_host(*ip) || ip.is_loopback());
        let rule = format_args!("gives host {host} the address {ip}, which no host can have");
        source.rule(is_usable, key, network, rule)?;
        let mut earlier = cluster.peers[..at].iter();
        if let Some(other) = earlier.find(|other| path.address_of(other.address) == address) {
            let rule = format_args!(
                "gives hosts {} and {host} the same address {address}: use a shorter prefix",
                other.host
            );
            return Err(source.broken(key, network, rule));
        }
    }
    Ok(())
}

impl ClusterPortTable {
    fn validate(
        self,
        source: &Source,
        path: &Replication,
        context: Context<'_>,
    ) -> Result<ClusterPort, ConfigError> {
        let Self { device, prefix, gateway, eal_args, mbufs, rx_descriptors, tx_descriptors } =
            self;
        let key = "cluster.dpdk.device";
        let value = quoted(&device);
        let first = context.service.filter(|service| service.order_entry.backend == Backend::Dpdk);
        if let (Some(_), Some(arguments)) = (first, &eal_args) {
            let rule = "both ports share one EAL: put its arguments into dpdk.eal_args";
            return Err(source.broken(
                "cluster.dpdk.eal_args",
                format_args!("{arguments:?}"),
                rule,
            ));
        }
        let device = Some(device);
        let table = PortTable { eal_args, device, mbufs, rx_descriptors, tx_descriptors };
        let dpdk = table.validate(source, "cluster.dpdk", 1)?;
        let name = |port: &Dpdk| port.device.split(',').next().map(str::to_owned);
        let rule = "must be another device than dpdk.device, so that a flood from brokers cannot \
                    delay elections: use a second port or a virtual function";
        source.rule(
            first.is_none_or(|first| name(&first.dpdk) != name(&dpdk)),
            key,
            &value,
            rule,
        )?;
        let rule = format_args!("must be at most {PORT_MTU_MAX} with [cluster.dpdk]");
        source.rule(
            context.cluster.mtu <= PORT_MTU_MAX,
            "cluster.mtu",
            context.cluster.mtu,
            rule,
        )?;
        if let ClusterTransport::Aeron(aeron) = &context.cluster.transport
            && let PayloadStream::Multicast { interface: Some(interface), .. } = aeron.payload
        {
            let rule = "is only for kernel sockets: with [cluster.dpdk] that port sends the group";
            return Err(source.broken("cluster.aeron.interface", interface, rule));
        }
        let prefix = prefix.or(path.network.map(Ipv4Network::prefix)).unwrap_or(PREFIX_DEFAULT);
        in_range(source, "cluster.dpdk.prefix", prefix, &(1..=31))?;
        let port = ClusterPort { dpdk, prefix, gateway };
        port.check_addresses(source, path, context)?;
        Ok(port)
    }
}

impl ClusterPort {
    /// The port must be able to own its address, and to reach every other host.
    fn check_addresses(
        &self,
        source: &Source,
        path: &Replication,
        Context { host, cluster, is_venue, .. }: Context<'_>,
    ) -> Result<(), ConfigError> {
        let member =
            cluster.peers.iter().find(|peer| peer.host == host).expect("it is validated").address;
        let own = *path.address_of(member).ip();
        let rule = "a venue with [cluster.dpdk] needs a network for that port, because the kernel \
                    keeps the hosts' own addresses for the link";
        let value = path.network.map_or_else(|| "(missing)".to_owned(), |it| it.to_string());
        source.rule(!is_venue || own != *member.ip(), "cluster.network", value, rule)?;
        let local = Ipv4Network::new(own, self.prefix).expect("it is validated").network();
        if let Some(gateway) = self.gateway {
            let rule = format_args!("must lie in {local}, the network of the port");
            source.rule(local.contains(gateway), "cluster.dpdk.gateway", gateway, rule)?;
        }
        for peer in &cluster.peers {
            let other = peer.host;
            let ip = *path.address_of(peer.address).ip();
            let rule = "with [cluster.dpdk] the port owns its address, so hosts can neither share \
                        one nor use loopback";
            let is_apart = is_host(ip) && (other == host || ip != own);
            source.rule(is_apart, format_args!("the address of host {other}"), ip, rule)?;
            let rule = format_args!(
                "host {other} at {ip} is outside of {local}: correct it, or set \
                 cluster.dpdk.gateway"
            );
            let is_reached = local.contains(ip) || self.gateway.is_some();
            source.rule(is_reached, "cluster.dpdk.prefix", self.prefix, rule)?;
        }
        Ok(())
    }
}
