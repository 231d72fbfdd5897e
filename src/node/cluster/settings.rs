//! The settings that must be equal on all nodes of a cluster. The nodes exchange a hash of each.

use rialto_config::{Backend, ClusterTransport, Config, OrderEntry, PayloadStream, Service};
use rialto_consensus::SettingHashes;
use twox_hash::XxHash3_64;

/// A setting's value as text; `None` if it does not matter on this node.
type Value = fn(&Config) -> Option<String>;

/// The key and the value of each setting. Nodes of different releases compare by index and text, so
/// new settings go at the end, and the text of a value never changes.
const SHARED: [(&str, Value); 15] = [
    // Consensus has the current lists.
    ("cluster.members or learners", |_| None),
    ("cluster.failover", |config| {
        let is_manual = voter(config)?.cluster()?.failover == rialto_config::Failover::Manual;
        Some(is_manual.to_string())
    }),
    ("cluster.transport", |config| {
        let ClusterTransport::Aeron(aeron) = &config.cluster()?.transport else {
            return Some("udp".to_owned());
        };
        Some(match aeron.payload {
            PayloadStream::Multicast { group, .. } => group.to_string(),
            PayloadStream::Destinations { .. } => "aeron".to_owned(),
        })
    }),
    ("cluster.mtu", |config| Some(config.cluster()?.mtu.to_string())),
    ("cluster.tick_ms", |config| Some(config.cluster()?.tick.0.to_string())),
    ("cluster.heartbeat_ms", |config| ticks(config, config.cluster()?.heartbeat_ticks)),
    ("cluster.election_ms", |config| ticks(config, config.cluster()?.election_ticks)),
    ("logs.command_segment_mib", |config| Some(config.logs().command_segment_bytes.to_string())),
    ("logs.event_segment_mib", |config| Some(config.logs().event_segment_bytes.to_string())),
    ("logs.durability", |config| {
        Some((voter(config)?.logs().durability == rialto_config::Durability::Disk).to_string())
    }),
    ("capacity", |config| {
        let rialto_config::Capacity { orders, ports, accounts, instruments } = config.capacity();
        Some(format!("{orders} {ports} {accounts} {instruments}"))
    }),
    ("feed.price_decimals", |config| Some(config.service()?.feed.price_decimals.to_string())),
    ("feed.group", |config| Some(moving(config)?.feed.group.to_string())),
    ("order_entry.listen", |config| Some(moving(config)?.order_entry.listen.to_string())),
    ("order_entry.allow", |config| {
        let networks = moving(config)?.order_entry.allow.iter().map(ToString::to_string);
        let mut networks: Vec<_> = networks.collect();
        networks.sort();
        Some(networks.join(" "))
    }),
];

fn ticks(config: &Config, count: usize) -> Option<String> {
    Some((config.cluster()?.tick.0 * count as u64).to_string())
}

/// The configuration, if its host votes.
fn voter(config: &Config) -> Option<&Config> {
    config.cluster()?.votes(config.node().id).then_some(config)
}

/// The services of a voter whose address moves with the leader. Otherwise each host has addresses
/// of its own.
fn moving(config: &Config) -> Option<&Service> {
    let moves = |entry: &OrderEntry| entry.interface.is_some() || entry.backend == Backend::Dpdk;
    voter(config)?.service().filter(|service| moves(&service.order_entry))
}

/// The hashes of the settings of `config`.
pub(super) fn hashes(config: &Config) -> SettingHashes {
    let mut hashes = SettingHashes::default();
    for (hash, (_, value)) in hashes.iter_mut().zip(SHARED) {
        let of = |text: String| XxHash3_64::oneshot(text.as_bytes()) >> 32 | 1;
        *hash = u32::try_from(value(config).map_or(0, of)).expect("32 bits");
    }
    hashes
}

/// The keys of the settings whose bits are set in `differences`, separated by commas.
#[doc(hidden)]
#[must_use]
pub fn setting_names(differences: u64) -> String {
    let differing = SHARED.iter().enumerate().filter(|(index, _)| differences >> index & 1 == 1);
    differing.map(|(_, (key, _))| *key).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    const NODE: &str = r#"
        node = { id = 1, name = "a" }
        logs = { directory = "/logs" }
        control = { directory = "/control" }
        feed = { group = "239.9.9.9:9100", source = "10.9.0.11" }
        [order_entry]
        backend = "kernel"
        listen = "10.9.0.1:9001"
        interface = "eth1"
        allow = ["10.9.0.0/24", "10.8.0.0/24"]
        [cluster]
        members = [{ host = 1, address = "10.9.1.1:9200" }]
    "#;

    fn differing(from: &str, to: &str) -> String {
        assert!(NODE.contains(from), "{from}");
        let [ours, theirs] = [NODE, &NODE.replace(from, to)]
            .map(|text| hashes(&Config::parse(Path::new("node.toml"), text).unwrap()));
        setting_names((0..32).filter(|at| ours[*at] != theirs[*at]).map(|at| 1 << at).sum())
    }

    #[test]
    fn a_setting_that_differs_is_named_and_those_of_a_host_are_not() {
        assert_eq!(differing("[cluster]", "[cluster]\nfailover = 'manual'"), "cluster.failover");
        assert_eq!(differing("[cluster]", "[cluster]\ntick_ms = 10"), "cluster.tick_ms");
        assert_eq!(differing("[cluster]", "[capacity]\nports = 9\n[cluster]"), "capacity");
        assert_eq!(differing("\"/logs\"", "'/l', durability = 'disk'"), "logs.durability");
        assert_eq!(differing(".0.1:9001", ".0.2:9001"), "order_entry.listen");
        assert_eq!(differing("10.8.0.0", "10.7.0.0"), "order_entry.allow");
        let networks = r#""10.9.0.0/24", "10.8.0.0/24""#;
        for (from, to) in [
            ("eth1", "eth2"),
            ("10.9.0.11", "10.9.0.12"),
            ("/logs", "/other"),
            (networks, "'10.8.0.0/24', '10.9.0.0/24'"),
        ] {
            assert_eq!(differing(from, to), "", "{to}");
        }
    }
}
