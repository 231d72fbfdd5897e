//! `[cluster] transport` and the `[cluster.aeron]` section: the transport of messages between
//! nodes.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::PathBuf;

use serde::Deserialize;

use super::Node;
use super::error::{ConfigError, Source};
use super::values::{parsed, quoted};

/// Transport of messages between nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterTransport {
    /// Kernel UDP sockets. The leader sends each payload to every node separately.
    Udp,
    /// Aeron. The leader publishes each payload once for all nodes.
    Aeron(Aeron),
}

/// Settings of Aeron, whose media driver runs inside the node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Aeron {
    /// Directory of the driver, in shared memory; emptied at the start.
    pub directory: PathBuf,
    /// How payloads reach all nodes.
    pub payload: PayloadStream,
}

/// How payloads reach all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PayloadStream {
    /// Payloads are sent by multicast.
    Multicast {
        /// The multicast group. Aeron also uses the next address.
        group: SocketAddrV4,
        /// This node's address on the network of the group; `None` = the address at which it
        /// receives the cluster's messages.
        interface: Option<Ipv4Addr>,
        /// Time to live of the packets: the number of routers they may cross, plus one.
        ttl: u8,
    },
    /// For networks without multicast: payloads are sent to each node that subscribes at this port
    /// of the leader.
    Destinations {
        /// The UDP port, equal on all nodes.
        control_port: u16,
    },
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct AeronTable {
    directory: Option<PathBuf>,
    group: Option<String>,
    interface: Option<Ipv4Addr>,
    #[serde(default = "AeronTable::ttl")]
    ttl: u8,
    control_port: Option<u16>,
}

impl AeronTable {
    const fn ttl() -> u8 {
        1
    }

    fn validate(self, source: &Source, node: &Node) -> Result<Aeron, ConfigError> {
        let Self { directory, group, interface, ttl, control_port } = self;
        let directory =
            directory.unwrap_or_else(|| format!("/dev/shm/rialto-aeron-{}", node.name).into());
        let payload = stream(source, "cluster.aeron", (group, control_port), interface, ttl)?;
        Ok(Aeron { directory, payload })
    }
}

/// The stream that the keys `group` and `control_port` of `table` describe.
pub(super) fn stream(
    source: &Source,
    table: &str,
    keys: (Option<String>, Option<u16>),
    interface: Option<Ipv4Addr>,
    ttl: u8,
) -> Result<PayloadStream, ConfigError> {
    match keys {
        (Some(text), None) => {
            let key = format!("{table}.group");
            let rule = "must be a multicast address whose last number is odd, and a port, such as \
                        239.9.8.1:9300: Aeron also uses the next address";
            let group: SocketAddrV4 = parsed(source, &key, &text, rule)?;
            let is_valid =
                group.ip().is_multicast() && group.ip().octets()[3] % 2 == 1 && group.port() != 0;
            source.rule(is_valid, key, group, rule)?;
            source.rule(ttl > 0, format!("{table}.ttl"), ttl, "must be at least 1")?;
            Ok(PayloadStream::Multicast { group, interface, ttl })
        }
        (None, Some(control_port)) => {
            let rule = "must be a UDP port in 1..=65535";
            source.rule(control_port != 0, format!("{table}.control_port"), control_port, rule)?;
            Ok(PayloadStream::Destinations { control_port })
        }
        (group, _) => {
            let value = if group.is_some() { "both are set" } else { "neither is set" };
            let rule = "set exactly one: group sends by multicast, control_port sends to each \
                        receiver that subscribes at this port";
            let keys = format!("{table}.group or control_port");
            Err(source.broken(keys, format_args!("({value})"), rule))
        }
    }
}

/// The transport called `name`, with its settings.
pub(super) fn transport(
    source: &Source,
    name: &str,
    aeron: Option<AeronTable>,
    node: &Node,
) -> Result<ClusterTransport, ConfigError> {
    let key = "cluster.transport";
    match (name, aeron) {
        ("udp", None) => Ok(ClusterTransport::Udp),
        ("udp", Some(_)) => {
            let rule = "the section [cluster.aeron] is only for transport = \"aeron\": remove it";
            Err(source.broken(key, quoted(name), rule))
        }
        ("aeron", None) => {
            let rule = "needs a section [cluster.aeron] with a group, or with a control_port if \
                        the network has no multicast";
            Err(source.broken(key, quoted(name), rule))
        }
        ("aeron", Some(table)) => Ok(ClusterTransport::Aeron(table.validate(source, node)?)),
        _ => Err(source.broken(key, quoted(name), "must be \"udp\" or \"aeron\"")),
    }
}
