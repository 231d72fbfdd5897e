//! The settings of the DPDK ports, of `--transport` and of the feed's recovery.

use std::fmt::{self, Write as _};
use std::net::Ipv4Addr;
use std::str::FromStr;

use rialto_config::venue::Endpoint;
use rialto_net::ipv4::Ipv4Network;
use toml_edit::Value;

use super::Args;

/// The multicast groups of replication and of the feed over Aeron, which also uses the next
/// address.
const CLUSTER_GROUP: Ipv4Addr = Ipv4Addr::new(239, 9, 8, 1);
const AERON_FEED_GROUP: Ipv4Addr = Ipv4Addr::new(239, 9, 9, 11);

/// The brokers' DPDK port.
#[derive(Clone, Debug)]
pub(super) struct Card {
    device: String,
    pub(super) address: Ipv4Addr,
    prefix: u8,
    pub(super) network: Ipv4Network,
}

impl FromStr for Card {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let read = || {
            let (device, rest) = text.rsplit_once('@').filter(|(device, _)| !device.is_empty())?;
            let (address, prefix) = rest.split_once('/')?;
            let address = address.parse().ok()?;
            let prefix = prefix.parse().ok()?;
            let network = Ipv4Network::new(address, prefix)?.network();
            Some(Self { device: device.to_owned(), address, prefix, network })
        };
        let card =
            read().ok_or("write the device and its address as in 0000:81:00.0@10.9.5.1/24")?;
        if !(8..=30).contains(&card.prefix) {
            return Err("the network needs a prefix of 8 to 30 bits");
        }
        let host_bits = u32::MAX >> card.prefix;
        if [0, host_bits].contains(&(card.address.to_bits() & host_bits)) {
            return Err("no card can have the first or the last address of its network");
        }
        Ok(card)
    }
}

/// The DPDK port of replication.
#[derive(Clone, Debug)]
pub(super) struct ClusterCard {
    device: String,
    network: Ipv4Network,
}

impl FromStr for ClusterCard {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts = text.rsplit_once('@').filter(|it| !it.0.is_empty() && it.1.contains('/'));
        let card = parts.and_then(|(device, network)| {
            Some(Self { device: device.to_owned(), network: network.parse().ok()? })
        });
        card.ok_or("write the device and its network as in 0000:81:00.1@10.9.2.0/24")
    }
}

/// Where the feed's recovery listens. In a cluster the service address comes and goes.
pub(crate) fn recovery_address(is_cluster: bool, service: Option<Ipv4Addr>) -> Ipv4Addr {
    if is_cluster { Ipv4Addr::UNSPECIFIED } else { service.unwrap_or(Ipv4Addr::LOCALHOST) }
}

impl Args {
    /// Continues `[cluster]`.
    pub(super) fn write_transport(&self, text: &mut String) -> fmt::Result {
        if let Some(ClusterCard { device, network }) = &self.cluster_dpdk {
            writeln!(text, "network = \"{network}\"\ndpdk.device = {}", Value::from(device))?;
            writeln!(text, "dpdk.rx_descriptors = 4096")?;
        }
        let port = self.port_base.map_or(9300, |base| Endpoint::Feed.port(Some(base)));
        match self.transport.as_deref() {
            Some("aeron") => text.push_str("transport = \"aeron\"\n\n[cluster.aeron]\n"),
            Some("udp-multicast") => {}
            _ => return Ok(()),
        }
        writeln!(text, "group = \"{CLUSTER_GROUP}:{port}\"")
    }

    /// Continues `[order_entry]`.
    pub(super) fn write_card(&self, text: &mut String) -> fmt::Result {
        let Some(Card { device, address, prefix, .. }) = &self.dpdk else { return Ok(()) };
        let port = Endpoint::OrderEntry.port(self.port_base);
        writeln!(text, "backend = \"dpdk\"\nlisten = \"{address}:{port}\"\nprefix = {prefix}")?;
        writeln!(text, "\n[dpdk]\ndevice = {}", Value::from(device))?;
        writeln!(text, "rx_descriptors = 4096    # for a stall of 10 ms at 330,000 requests/s")
    }

    pub(super) fn write_recovery(
        &self,
        text: &mut String,
        allow: &dyn fmt::Display,
    ) -> fmt::Result {
        let address = recovery_address(!self.hosts.is_empty(), self.address);
        // One is UDP and the other TCP, so they can share a number.
        let [requests, snapshots] =
            self.port_base.map_or([9101, 9102], |base| [base.saturating_add(4); 2]);
        writeln!(
            text,
            "\n[recovery]\n# For subscribers of the feed that start late or lose messages."
        )?;
        writeln!(text, "requests = \"{address}:{requests}\"")?;
        writeln!(text, "snapshots = \"{address}:{snapshots}\"\nallow = {allow}")?;
        if self.transport.as_deref() == Some("aeron") {
            let port = Endpoint::Feed.port(self.port_base);
            writeln!(text, "\n[recovery.aeron]\ngroup = \"{AERON_FEED_GROUP}:{port}\"")?;
        }
        Ok(())
    }
}
