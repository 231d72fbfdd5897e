//! The sections `[order_entry]` and `[order_entry.tls]`: their keys and defaults, and the checks
//! that turn them into an [`OrderEntry`].

use std::collections::BTreeMap;
use std::net::SocketAddrV4;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use rialto_net::ipv4::Ipv4Network;
use rialto_net::steering::SHARDS_MAX;
use serde::Deserialize;

use super::access::networks;
use super::error::{ConfigError, Source};
use super::table::{in_range, non_empty_path, parsed, quoted};
use super::{Backend, OrderEntry, Tls};

const SHARDS: RangeInclusive<u8> = 1..=SHARDS_MAX;
const CONNECTIONS: RangeInclusive<u32> = 1..=65_536;
/// From manual trading to the highest rate that a gateway can read.
const MESSAGES_PER_SECOND: RangeInclusive<u32> = 100..=1_000_000;
/// From a few manual sessions to more frames than a core can receive.
const FRAMES_PER_SECOND: RangeInclusive<u32> = 100..=100_000_000;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct OrderEntryTable {
    #[serde(default)]
    backend: String,
    #[serde(default)]
    listen: String,
    local: Option<String>,
    ufo_port: Option<u16>,
    #[serde(default = "OrderEntryTable::prefix")]
    prefix: u8,
    interface: Option<String>,
    gateway: Option<String>,
    #[serde(default = "OrderEntryTable::shards")]
    shards: u8,
    #[serde(default = "OrderEntryTable::connections_max")]
    connections_max: u32,
    connections_per_source_max: Option<u32>,
    #[serde(default = "OrderEntryTable::messages_per_second_max")]
    messages_per_second_max: u32,
    #[serde(default = "OrderEntryTable::frames_per_second_per_source_max")]
    frames_per_second_per_source_max: u32,
    access_file: Option<PathBuf>,
    #[serde(default)]
    allow: Vec<String>,
    #[serde(default)]
    neighbours: BTreeMap<String, String>,
    tls: Option<TlsTable>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct TlsTable {
    listen: String,
    certificate: PathBuf,
    key: PathBuf,
    #[serde(default = "OrderEntryTable::connections_max")]
    connections_max: u32,
    connections_per_source_max: Option<u32>,
}

impl OrderEntryTable {
    const fn prefix() -> u8 {
        24
    }

    const fn shards() -> u8 {
        1
    }

    const fn connections_max() -> u32 {
        1_024
    }

    /// A quarter of the peak message rate of the whole exchange.
    const fn messages_per_second_max() -> u32 {
        50_000
    }

    /// Four sessions at the highest default rate, with one order per frame.
    const fn frames_per_second_per_source_max() -> u32 {
        200_000
    }

    /// The loopback address at which programs of this host reach order entry.
    pub(super) fn local(&self, source: &Source) -> Result<Option<SocketAddrV4>, ConfigError> {
        let Some(text) = &self.local else { return Ok(None) };
        let key = "order_entry.local";
        let rule = "is only for DPDK: programs of this host reach a kernel socket at `listen`";
        source.rule(self.backend != "kernel", key, quoted(text), rule)?;
        let rule = "must be a loopback address and a port, such as 127.0.0.1:9001";
        let local: SocketAddrV4 = parsed(source, key, text, rule)?;
        source.rule(local.ip().is_loopback(), key, local, rule)?;
        Ok(Some(local))
    }

    pub(super) fn validate(
        self,
        source: &Source,
        in_cluster: bool,
    ) -> Result<OrderEntry, ConfigError> {
        let Self { backend, listen, prefix, gateway, connections_max, allow, neighbours, .. } =
            self;
        let backend = match backend.as_str() {
            "kernel" => Backend::Kernel,
            "dpdk" => Backend::Dpdk,
            other => {
                let rule = "must be \"dpdk\" or \"kernel\"";
                return Err(source.broken("order_entry.backend", quoted(other), rule));
            }
        };
        let listen: SocketAddrV4 = parsed(
            source,
            "order_entry.listen",
            &listen,
            "must be an IPv4 address and a port, such as 10.9.0.1:9001",
        )?;
        let unicast = !listen.ip().is_multicast() && !listen.ip().is_broadcast();
        source.rule(unicast, "order_entry.listen", listen, "must be a unicast address")?;
        if backend == Backend::Dpdk {
            let whole = !listen.ip().is_unspecified() && listen.port() != 0;
            let rule = "must be a specific address and port, because with DPDK the node owns them";
            source.rule(whole, "order_entry.listen", listen, rule)?;
        }
        let shards = self.shards;
        in_range(source, "order_entry.shards", shards, &SHARDS)?;
        let rule = "must be a specific port, because all shards share it";
        source.rule(shards == 1 || listen.port() != 0, "order_entry.listen", listen, rule)?;
        let ufo_port = self.ufo_port;
        let rule = "must be a UDP port in 1..=65535; remove the key to disable UFO";
        source.rule(ufo_port != Some(0), "order_entry.ufo_port", 0, rule)?;
        let network = Ipv4Network::new(*listen.ip(), prefix).map(Ipv4Network::network);
        let network = network.ok_or_else(|| {
            source.broken(
                "order_entry.prefix",
                prefix,
                "must be in 0..=32, the length of the network mask",
            )
        })?;
        let gateway = match gateway {
            None => None,
            Some(text) => {
                let key = "order_entry.gateway";
                let gateway = parsed(source, key, &text, "must be an IPv4 address")?;
                let rule = format_args!("must lie in {network}, the network of listen and prefix");
                source.rule(network.contains(gateway), key, gateway, rule)?;
                Some(gateway)
            }
        };
        in_range(source, "order_entry.connections_max", connections_max, &CONNECTIONS)?;
        let quarter = connections_max.div_ceil(4);
        let connections_per_source_max = self.connections_per_source_max.unwrap_or(quarter);
        let key = "order_entry.connections_per_source_max";
        in_range(source, key, connections_per_source_max, &(1..=connections_max))?;
        let messages_per_second_max = self.messages_per_second_max;
        let key = "order_entry.messages_per_second_max";
        in_range(source, key, messages_per_second_max, &MESSAGES_PER_SECOND)?;
        let frames_per_second_per_source_max = self.frames_per_second_per_source_max;
        let key = "order_entry.frames_per_second_per_source_max";
        in_range(source, key, frames_per_second_per_source_max, &FRAMES_PER_SECOND)?;
        let rule = "must list at least one network that may connect; 0.0.0.0/0 allows everyone";
        source.rule(!allow.is_empty(), "order_entry.allow", "[]", rule)?;
        let allow = networks(source, "order_entry.allow", &allow)?;
        let access_file =
            self.access_file.map(|path| non_empty_path(source, "order_entry.access_file", path));
        let rule = "is only for DPDK; with kernel sockets use `ip neighbour replace`";
        let own = backend == Backend::Dpdk || neighbours.is_empty();
        source.rule(own, "order_entry.neighbours", format_args!("{neighbours:?}"), rule)?;
        let neighbours = neighbours.iter().map(|(host, mac)| {
            let key = format!("order_entry.neighbours.\"{host}\"");
            let rule = format_args!("must be for an address in {network}");
            let local = host.parse().ok().filter(|&host| network.contains(host));
            let host = local.ok_or_else(|| source.broken(&key, quoted(mac), rule))?;
            let mac = mac.parse().map_err(|rule| source.broken(&key, quoted(mac), rule))?;
            Ok((host, mac))
        });
        let neighbours = neighbours.collect::<Result<_, ConfigError>>()?;
        let key = "order_entry.interface";
        let named = format!("{:?}", self.interface.as_deref().unwrap_or_default());
        let rule = "is only for kernel sockets of a node in a [cluster]: remove it";
        let moves = backend == Backend::Kernel && in_cluster;
        source.rule(moves || self.interface.is_none(), key, &named, rule)?;
        let rule = "needs a specific address in order_entry.listen, because that address moves \
                    with the leader";
        let is_definite = !listen.ip().is_unspecified() && !listen.ip().is_loopback();
        source.rule(is_definite || self.interface.is_none(), key, &named, rule)?;
        let rule = "needs order_entry.shards = 1, because shards that share an address cannot take \
                    it over one by one";
        source.rule(shards == 1 || self.interface.is_none(), key, &named, rule)?;
        let taken = (backend == Backend::Kernel).then_some(listen);
        let tls = self.tls.map(|table| table.validate(source, taken)).transpose()?;
        Ok(OrderEntry {
            backend,
            listen,
            ufo_port,
            shards,
            prefix,
            interface: self.interface,
            gateway,
            connections_max,
            connections_per_source_max,
            messages_per_second_max,
            frames_per_second_per_source_max,
            access_file: access_file.transpose()?,
            allow,
            neighbours,
            tls,
        })
    }
}

impl TlsTable {
    /// `taken` is an address on which a kernel socket already listens.
    fn validate(self, source: &Source, taken: Option<SocketAddrV4>) -> Result<Tls, ConfigError> {
        let Self { listen, certificate, key, connections_max, .. } = self;
        let at = "order_entry.tls.listen";
        let rule = "must be an IPv4 address of the kernel and a port, such as 0.0.0.0:9443";
        let listen: SocketAddrV4 = parsed(source, at, &listen, rule)?;
        let unicast = !listen.ip().is_multicast() && !listen.ip().is_broadcast();
        source.rule(unicast, at, listen, "must be a unicast address")?;
        let is_free = taken.is_none_or(|taken| taken.port() == 0 || taken.port() != listen.port());
        source.rule(is_free, at, listen, "must not use the port of order_entry.listen")?;
        in_range(source, "order_entry.tls.connections_max", connections_max, &CONNECTIONS)?;
        let quarter = connections_max.div_ceil(4);
        let connections_per_source_max = self.connections_per_source_max.unwrap_or(quarter);
        let share = "order_entry.tls.connections_per_source_max";
        in_range(source, share, connections_per_source_max, &(1..=connections_max))?;
        Ok(Tls {
            listen,
            certificate: non_empty_path(source, "order_entry.tls.certificate", certificate)?,
            key: non_empty_path(source, "order_entry.tls.key", key)?,
            connections_max,
            connections_per_source_max,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::Config;
    use crate::tests::MINIMAL;

    #[test]
    fn an_address_that_moves_with_the_leader_allows_one_shard() {
        let text = |shards: u8| {
            let shared = format!("\"10.9.0.1:9001\"\ninterface = \"eth1\"\nshards = {shards}");
            MINIMAL.replace("\"127.0.0.1:0\"", &shared).replace("127.0.0.0/8", "10.9.0.0/24")
                + r#"
                [cluster]
                members = [
                    { host = 1, address = "10.9.1.1:9200" },
                    { host = 2, address = "10.9.1.2:9200" },
                    { host = 3, address = "10.9.1.3:9200" },
                ]
                "#
        };
        let parse = |shards| Config::parse(Path::new("node.toml"), &text(shards));
        let one = parse(1).unwrap();
        assert_eq!(one.service().unwrap().order_entry.interface.as_deref(), Some("eth1"));
        assert_eq!(
            parse(2).unwrap_err().to_string(),
            "node.toml: order_entry.interface = \"eth1\": needs order_entry.shards = 1, because \
             shards that share an address cannot take it over one by one"
        );
    }
}
