//! Fits a new venue to its first host's cores and network.

use std::fs;

use rialto_config::Config;
use rialto_control_plane::init::network_of;

/// With fewer cores, the companions need them more than the node.
const CORES_MIN: usize = 8;
const JUMBO_MTU: usize = 9_000;

/// A `[placement]` for so many cores, unless the `settings` have one, or other agents than usual.
/// No thread is pinned, because all hosts share the file.
pub(super) fn placement(cores: usize, settings: &toml::Table) -> &'static str {
    let entry = |key| settings.get("order_entry").and_then(|table| table.get(key)).is_some();
    if cores < CORES_MIN || settings.contains_key("placement") || entry("shards") || entry("tls") {
        return "";
    }
    "\n[placement]\n# For eight cores or more. Without this table all agents share one thread.\n\
     threads = [\n    { agents = [\"order_entry\"] },\n    { agents = [\"sequencer\"] },\n    \
     { agents = [\"engine\"] },\n    { agents = [\"market_data\", \"admin\"] },\n]\n"
}

/// Advice if the cluster's interface has jumbo frames. Only the operator knows the switches.
pub(super) fn jumbo_frames(config: &Config) -> Option<String> {
    let own = Some(config.venue()?.host_address).filter(|own| !own.is_loopback())?;
    let name = network_of(own).ok()??.0.name;
    let mtu: usize =
        fs::read_to_string(format!("/sys/class/net/{name}/mtu")).ok()?.trim().parse().ok()?;
    let is_unused = config.cluster()?.mtu < JUMBO_MTU && config.replication().port.is_none();
    (is_unused && mtu >= JUMBO_MTU).then(|| {
        format!(
            "{name} has jumbo frames. If all hosts and switches do, cluster.mtu = {JUMBO_MTU} in\n\
             node.toml replicates with fewer packets."
        )
    })
}

#[cfg(test)]
mod tests {
    use rialto_config::venue::Host;

    use super::*;

    #[test]
    fn a_large_host_spreads_the_agents_unless_the_settings_decide() {
        let threads = |cores, settings: &str| {
            let text =
                format!("{settings}\n[venue]\n{}", placement(cores, &settings.parse().unwrap()));
            let host = Host::new(1, "/srv/venue".into());
            let config = Config::parse_with_host("node.toml".as_ref(), &text, &host, None).unwrap();
            config.placement().threads.len()
        };
        assert_eq!(
            [threads(4, ""), threads(8, ""), threads(8, "placement.idle = 'spin'")],
            [1, 4, 1]
        );
    }
}
