//! Finds multicast replication on a network that the venue's clients share.
//!
//! Commands are not encrypted, and every machine of a subnet can join its multicast groups. A
//! client there would read all orders, hidden ones included.

use std::fmt;
use std::net::Ipv4Addr;

use rialto_config::{Backend, ClusterTransport, Config, PayloadStream};
use rialto_net::ipv4::Ipv4Network;

use crate::host_files::network_of;

/// A host's multicast group of replication, which clients can join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExposedGroup {
    /// The address from which this host would send to the group.
    sender: Ipv4Addr,
    neighbor: ClientFacing,
}

/// An address through which the venue serves clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ClientFacing {
    name: &'static str,
    /// The address, with the prefix of its subnet.
    address: Ipv4Network,
}

impl ExposedGroup {
    /// `None` if this host replicates by unicast, over loopback, or in a subnet without clients.
    #[must_use]
    pub fn find(config: &Config) -> Option<Self> {
        Self::among(config, |address| Some(network_of(address).ok()??.1.prefix()))
    }

    /// `prefix_of` gives the prefix of the kernel's subnet that contains an address.
    fn among(config: &Config, prefix_of: impl Fn(Ipv4Addr) -> Option<u8>) -> Option<Self> {
        let subnet = |address, known_prefix: Option<u8>| {
            let prefix = known_prefix.or_else(|| prefix_of(address)).unwrap_or(32);
            Ipv4Network::new(address, prefix).expect("a prefix has at most 32 bits")
        };
        let sender = sender(config).filter(|address| !address.is_loopback())?;
        let own_subnet = subnet(sender, config.replication().port.as_ref().map(|it| it.prefix));

        let service = config.service()?;
        let entry = &service.order_entry;
        let mut neighbors = Vec::new();
        let mut add = |name, address, known_prefix| {
            neighbors.push(ClientFacing { name, address: subnet(address, known_prefix) });
        };
        if let Some(venue) = config.venue() {
            add("the service address", venue.address.unwrap_or(venue.host_address), None);
        }
        if entry.backend == Backend::Dpdk {
            add("the brokers' DPDK port", *entry.listen.ip(), Some(entry.prefix));
        } else {
            add("order entry", *entry.listen.ip(), None);
        }
        let own_feed = config.network().feed.as_ref();
        add("the feed", own_feed.map_or(service.feed.source, |feed| feed.address), None);

        let shares_subnet = |neighbor: &ClientFacing| {
            neighbor.address.network().contains(sender)
                || own_subnet.network().contains(neighbor.address.address())
        };
        let neighbor = neighbors.into_iter().find(shares_subnet)?;
        Some(Self { sender, neighbor })
    }
}

/// The address from which this host sends to a multicast group of replication, if there is one.
fn sender(config: &Config) -> Option<Ipv4Addr> {
    let cluster = config.cluster()?;
    let path = config.replication();
    let member = cluster.peers.iter().find(|peer| peer.host == config.node().id)?;
    let own = *path.address_of(member.address).ip();
    match &cluster.transport {
        ClusterTransport::Udp => path.group.map(|_| own),
        ClusterTransport::Aeron(aeron) => match aeron.payload {
            PayloadStream::Multicast { interface, .. } => Some(interface.unwrap_or(own)),
            PayloadStream::Destinations { .. } => None,
        },
    }
}

impl fmt::Display for ExposedGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "multicast replication from {} is in the subnet of {}, {}, where any client could \
             join the group and read all orders",
            self.sender,
            self.neighbor.name,
            self.neighbor.address.address()
        )
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    const GROUP: &str = "group = '239.9.8.1:9300'";
    const AERON: &str = "transport = 'aeron'\naeron.group = '239.9.8.1:9300'";

    /// The name of the client-facing address beside which host 1 would send to the group.
    fn neighbor(member: &str, backend: &str, cluster_keys: &str) -> Option<&'static str> {
        let device = if backend == "dpdk" { "dpdk.device = 'net_null0'" } else { "" };
        let text = format!(
            "node = {{ id = 1, name = 'a' }}
             logs.directory = '/logs'
             control.directory = '/control'
             feed = {{ group = '239.9.9.9:9100', source = '10.9.3.11' }}
             {device}
             [order_entry]
             backend = '{backend}'
             listen = '10.9.0.1:9001'
             allow = ['10.9.0.0/24']
             [cluster]
             members = [{{ host = 1, address = '{member}:9200' }}]
             {cluster_keys}"
        );
        let config = Config::parse(Path::new("node.toml"), &text).unwrap();
        ExposedGroup::among(&config, |_| Some(24)).map(|exposed| exposed.neighbor.name)
    }

    #[test]
    fn a_group_is_exposed_only_in_a_subnet_with_clients() {
        for keys in [GROUP, AERON] {
            assert_eq!(neighbor("10.9.0.11", "kernel", keys), Some("order entry"));
            assert_eq!(neighbor("10.9.0.11", "dpdk", keys), Some("the brokers' DPDK port"));
            assert_eq!(neighbor("10.9.3.11", "kernel", keys), Some("the feed"));
            assert_eq!(neighbor("10.9.1.11", "kernel", keys), None);
            assert_eq!(neighbor("127.0.0.1", "kernel", keys), None);
        }
        assert_eq!(neighbor("10.9.0.11", "kernel", ""), None);
    }

    #[test]
    fn the_address_that_sends_counts_and_not_that_of_the_member() {
        let own_network = format!("{GROUP}\nnetwork = '10.9.2.0/24'");
        assert_eq!(neighbor("10.9.0.11", "kernel", &own_network), None);
        let brokers_interface = format!("{AERON}\naeron.interface = '10.9.0.11'");
        assert_eq!(neighbor("10.9.1.11", "kernel", &brokers_interface), Some("order entry"));
    }
}
