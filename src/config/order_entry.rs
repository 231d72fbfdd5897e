//! The sections `[order_entry]` and `[order_entry.tls]`: their keys and defaults, and the checks
//! that turn them into an [`OrderEntry`].

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::RangeInclusive;
use std::path::PathBuf;

use rialto_net::ethernet::MacAddress;
use rialto_net::ipv4::Ipv4Network;
use rialto_net::steering::SHARDS_MAX;
use serde::Deserialize;

use super::access::networks;
use super::error::{ConfigError, Source};
use super::values::{in_range, non_empty_path, parsed, quoted};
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
        let backend = self.backend(source)?;
        let listen = self.listen(source, backend)?;
        self.check_ports(source, listen)?;
        let network = self.network(source, listen)?;
        let gateway = self.gateway(source, network)?;
        let connections_per_source_max = connections_per_source_max(
            source,
            "order_entry",
            self.connections_max,
            self.connections_per_source_max,
        )?;
        self.check_rates(source)?;
        let allow = self.allow(source)?;
        let neighbours = self.neighbours(source, backend, network)?;
        self.check_interface(source, backend, listen, in_cluster)?;
        let kernel_listen = (backend == Backend::Kernel).then_some(listen);
        let tls = self.tls.map(|table| table.validate(source, kernel_listen)).transpose()?;
        let access_file =
            self.access_file.map(|path| non_empty_path(source, "order_entry.access_file", path));
        Ok(OrderEntry {
            backend,
            listen,
            ufo_port: self.ufo_port,
            shards: self.shards,
            prefix: self.prefix,
            interface: self.interface,
            gateway,
            connections_max: self.connections_max,
            connections_per_source_max,
            messages_per_second_max: self.messages_per_second_max,
            frames_per_second_per_source_max: self.frames_per_second_per_source_max,
            access_file: access_file.transpose()?,
            allow,
            neighbours,
            tls,
        })
    }

    fn backend(&self, source: &Source) -> Result<Backend, ConfigError> {
        match self.backend.as_str() {
            "kernel" => Ok(Backend::Kernel),
            "dpdk" => Ok(Backend::Dpdk),
            other => {
                let rule = "must be \"dpdk\" or \"kernel\"";
                Err(source.broken("order_entry.backend", quoted(other), rule))
            }
        }
    }

    fn listen(&self, source: &Source, backend: Backend) -> Result<SocketAddrV4, ConfigError> {
        let key = "order_entry.listen";
        let form = "must be an IPv4 address and a port, such as 10.9.0.1:9001";
        let listen = unicast(source, key, &self.listen, form)?;
        if backend == Backend::Dpdk && (listen.ip().is_unspecified() || listen.port() == 0) {
            let rule = "must be a specific address and port, because with DPDK the node owns them";
            return Err(source.broken(key, listen, rule));
        }
        Ok(listen)
    }

    /// Checks the number of shards, their TCP port and their UDP port.
    fn check_ports(&self, source: &Source, listen: SocketAddrV4) -> Result<(), ConfigError> {
        in_range(source, "order_entry.shards", self.shards, &SHARDS)?;
        if self.shards > 1 && listen.port() == 0 {
            let rule = "must be a specific port, because all shards share it";
            return Err(source.broken("order_entry.listen", listen, rule));
        }
        if self.ufo_port == Some(0) {
            let rule = "must be a UDP port in 1..=65535; remove the key to disable UFO";
            return Err(source.broken("order_entry.ufo_port", 0, rule));
        }
        Ok(())
    }

    /// The local network, which `listen` and `prefix` define.
    fn network(&self, source: &Source, listen: SocketAddrV4) -> Result<Ipv4Network, ConfigError> {
        let Some(address) = Ipv4Network::new(*listen.ip(), self.prefix) else {
            let rule = "must be in 0..=32, the length of the network mask";
            return Err(source.broken("order_entry.prefix", self.prefix, rule));
        };
        Ok(address.network())
    }

    fn gateway(
        &self,
        source: &Source,
        network: Ipv4Network,
    ) -> Result<Option<Ipv4Addr>, ConfigError> {
        let Some(text) = &self.gateway else { return Ok(None) };
        let key = "order_entry.gateway";
        let gateway = parsed(source, key, text, "must be an IPv4 address")?;
        let rule = format_args!("must lie in {network}, the network of listen and prefix");
        source.rule(network.contains(gateway), key, gateway, rule)?;
        Ok(Some(gateway))
    }

    fn check_rates(&self, source: &Source) -> Result<(), ConfigError> {
        let messages = self.messages_per_second_max;
        in_range(source, "order_entry.messages_per_second_max", messages, &MESSAGES_PER_SECOND)?;
        let frames = self.frames_per_second_per_source_max;
        in_range(source, "order_entry.frames_per_second_per_source_max", frames, &FRAMES_PER_SECOND)
    }

    fn allow(&self, source: &Source) -> Result<Vec<Ipv4Network>, ConfigError> {
        let key = "order_entry.allow";
        let rule = "must list at least one network that may connect; 0.0.0.0/0 allows everyone";
        source.rule(!self.allow.is_empty(), key, "[]", rule)?;
        networks(source, key, &self.allow)
    }

    /// The static ARP entries.
    fn neighbours(
        &self,
        source: &Source,
        backend: Backend,
        network: Ipv4Network,
    ) -> Result<Vec<(Ipv4Addr, MacAddress)>, ConfigError> {
        if backend == Backend::Kernel && !self.neighbours.is_empty() {
            let rule = "is only for DPDK; with kernel sockets use `ip neighbour replace`";
            let value = format!("{:?}", self.neighbours);
            return Err(source.broken("order_entry.neighbours", value, rule));
        }
        let mut neighbours = Vec::new();
        for (host, mac) in &self.neighbours {
            let key = format!("order_entry.neighbours.\"{host}\"");
            let Some(host) = host.parse().ok().filter(|&host| network.contains(host)) else {
                let rule = format_args!("must be for an address in {network}");
                return Err(source.broken(key, quoted(mac), rule));
            };
            let mac = mac.parse().map_err(|rule| source.broken(key, quoted(mac), rule))?;
            neighbours.push((host, mac));
        }
        Ok(neighbours)
    }

    /// With `interface`, the address of `listen` moves to whichever host leads.
    fn check_interface(
        &self,
        source: &Source,
        backend: Backend,
        listen: SocketAddrV4,
        in_cluster: bool,
    ) -> Result<(), ConfigError> {
        let Some(interface) = &self.interface else { return Ok(()) };
        let rule = if backend != Backend::Kernel || !in_cluster {
            "is only for kernel sockets of a node in a [cluster]: remove it"
        } else if listen.ip().is_unspecified() || listen.ip().is_loopback() {
            "needs a specific address in order_entry.listen, because that address moves with the \
             leader"
        } else if self.shards > 1 {
            "needs order_entry.shards = 1, because shards that share an address cannot take it \
             over one by one"
        } else {
            return Ok(());
        };
        Err(source.broken("order_entry.interface", quoted(interface), rule))
    }
}

impl TlsTable {
    /// `kernel_listen` is the address of order entry without TLS, if that is a kernel socket too.
    fn validate(
        self,
        source: &Source,
        kernel_listen: Option<SocketAddrV4>,
    ) -> Result<Tls, ConfigError> {
        let key = "order_entry.tls.listen";
        let form = "must be an IPv4 address of the kernel and a port, such as 0.0.0.0:9443";
        let listen = unicast(source, key, &self.listen, form)?;
        let is_free =
            kernel_listen.is_none_or(|taken| taken.port() == 0 || taken.port() != listen.port());
        source.rule(is_free, key, listen, "must not use the port of order_entry.listen")?;
        let connections_per_source_max = connections_per_source_max(
            source,
            "order_entry.tls",
            self.connections_max,
            self.connections_per_source_max,
        )?;
        Ok(Tls {
            listen,
            certificate: non_empty_path(source, "order_entry.tls.certificate", self.certificate)?,
            key: non_empty_path(source, "order_entry.tls.key", self.key)?,
            connections_max: self.connections_max,
            connections_per_source_max,
        })
    }
}

/// Parses a unicast address and a port. `form` is the rule for a text that does not parse.
fn unicast(
    source: &Source,
    key: &str,
    text: &str,
    form: &str,
) -> Result<SocketAddrV4, ConfigError> {
    let address: SocketAddrV4 = parsed(source, key, text, form)?;
    let is_unicast = !address.ip().is_multicast() && !address.ip().is_broadcast();
    source.rule(is_unicast, key, address, "must be a unicast address")?;
    Ok(address)
}

/// Checks both connection limits of `table`, and returns that of one source address. By default it
/// is a quarter of the total.
fn connections_per_source_max(
    source: &Source,
    table: &str,
    total: u32,
    per_source: Option<u32>,
) -> Result<u32, ConfigError> {
    in_range(source, &format!("{table}.connections_max"), total, &CONNECTIONS)?;
    let per_source = per_source.unwrap_or(total.div_ceil(4));
    in_range(source, &format!("{table}.connections_per_source_max"), per_source, &(1..=total))?;
    Ok(per_source)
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
