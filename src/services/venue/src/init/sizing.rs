//! Fits a new venue to its first host's cores and network.

use std::fs;

use rialto_config::{Backend, Config};
use rialto_control_plane::host_files::network_of;
use rialto_runtime::agent::Idle;

/// Physical cores for each busy thread: a node keeps at most half of them free for those threads.
const CORES_PER_THREAD: usize = 2;
/// From this many cores on order entry has its own thread: one thread for all misses the peak.
const SPREAD_CORES: usize = 6;
/// The other agents on one, two or three threads, as `rialto hw topo` has them.
const SPREADS: [&[&[&str]]; 3] = [
    &[&["sequencer", "engine", "market_data", "admin"]],
    &[&["sequencer", "engine"], &["market_data", "admin"]],
    &[&["sequencer"], &["engine"], &["market_data", "admin"]],
];
const SPIN: &str = "idle = \"spin\"    # a DPDK port wakes no thread that sleeps\n";
const JUMBO_MTU: usize = 9_000;

/// A `[placement]` for this many physical cores, unless the `settings` have one. A trial keeps one
/// thread. No thread is pinned, because all hosts share the file.
pub(super) fn placement(cores: usize, is_trial: bool, settings: &toml::Table) -> String {
    let get = |table: &str, key: &str| settings.get(table)?.get(key);
    let has = |table, key| get(table, key).is_some();
    let backend = get("order_entry", "backend").and_then(toml::Value::as_str);
    let polls = backend == Some("dpdk") || has("cluster", "dpdk");
    let has_tls = has("order_entry", "tls");
    // TLS and the Aeron feed have threads of their own, which spin with the others.
    let beside = usize::from(has_tls) + usize::from(polls && has("recovery", "aeron"));
    let fits = |threads| CORES_PER_THREAD * (threads + beside) <= cores;
    let spins = polls && fits(1);
    let spreads = cores >= SPREAD_CORES && !(is_trial || has("order_entry", "shards"));
    if settings.contains_key("placement") || !(spins || spreads) {
        return String::new();
    }
    let mut lines = vec!["\n[placement]\n".to_owned()];
    lines.extend(spins.then(|| SPIN.to_owned()));
    if spreads {
        let others = SPREADS.into_iter().rfind(|it| fits(1 + it.len())).unwrap_or(SPREADS[0]);
        let entry =
            [&["order_entry"][..]].into_iter().chain(has_tls.then_some(&["order_entry_tls"][..]));
        lines
            .push(format!("threads = [    # for {cores} cores; without this list all share one\n"));
        lines.extend(
            entry.chain(others.iter().copied()).map(|it| format!("    {{ agents = {it:?} }},\n")),
        );
        lines.push("]\n".to_owned());
    }
    lines.concat()
}

/// Advice for a venue with a DPDK port: the cost of spinning, or of sleeping.
pub(super) fn idling(config: &Config) -> Option<String> {
    let polls = config.service()?.order_entry.backend == Backend::Dpdk
        || config.replication().port.is_some();
    let has_line = config.recovery().is_some_and(|recovery| recovery.aeron.is_some());
    let threads = config.placement().threads.len() + usize::from(has_line);
    polls.then(|| {
        if config.placement().idle == Idle::Spin {
            format!(
                "The node spins: it keeps {threads} of each host's cores busy (placement.idle)."
            )
        } else {
            format!(
                "The node sleeps when it is idle, and a DPDK port does not wake it. In a quiet\n\
             market an order is then no faster than over kernel sockets, and can wait for\n\
             milliseconds. With {} physical cores on each host, set placement.idle = \"spin\".",
                CORES_PER_THREAD * threads
            )
        }
    })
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

    fn config(cores: usize, settings: &str) -> Config {
        let placement = placement(cores, false, &settings.parse().unwrap());
        let text = format!("{settings}\n[venue]\n{placement}");
        let host = Host::new(1, "/srv/venue".into());
        Config::parse_with_host("node.toml".as_ref(), &text, &host, None).unwrap()
    }

    #[test]
    fn a_large_host_spreads_the_agents_unless_the_settings_decide() {
        let threads = |cores, settings| config(cores, settings).placement().threads.len();
        assert_eq!(
            [threads(4, ""), threads(8, ""), threads(8, "placement.idle = 'spin'")],
            [1, 4, 1]
        );
        let tls = "order_entry.tls = { listen = '127.0.0.1:9443', certificate = 'c', key = 'k' }";
        assert_eq!([threads(5, tls), threads(6, tls)], [2, 3]);
    }

    #[test]
    fn a_venue_with_dpdk_spins_on_half_of_the_cores_or_says_what_it_loses() {
        let dpdk = "order_entry = { backend = 'dpdk', listen = '10.9.5.1:9001' }";
        let line = "recovery = { requests = '127.0.0.1:9101', aeron.control_port = 9103 }";
        for (cores, more, said) in [
            (1, "", "With 2 physical cores"),
            (2, "", "keeps 1 of"),
            (8, "", "keeps 4 of"),
            (2, line, "With 4 physical cores"),
            (6, line, "keeps 3 of"),
            (8, line, "keeps 4 of"),
            (10, line, "keeps 5 of"),
            (16, "placement.idle = 'backoff'", "sleeps"),
        ] {
            let told = idling(&config(cores, &format!("{dpdk}\n{more}"))).unwrap();
            assert!(told.contains(said), "{cores} cores, {more}: {told}");
        }
        let sockets = config(16, "");
        assert!(sockets.placement().idle != Idle::Spin && idling(&sockets).is_none());
    }
}
