//! `rialto cluster drill`: whatever happens to a leader, no order is lost or doubled.

use rialto_harness::{Scratch, prints, rialto};
use serde_json::Value;

/// Runs a drill with these numbers of faults, and returns its report.
fn drill(name: &str, [kills, pauses, partitions, unplugs]: [u32; 4], more: &[&str]) -> Value {
    let scratch = Scratch::on_disk();
    let dir = scratch.join(name);
    let mut command = rialto();
    command.args(["cluster", "drill", "--json", "--rate", "200", "--dir"]).arg(&dir).args(more);
    let times = [
        ("--kills", kills),
        ("--pauses", pauses),
        ("--partitions", partitions),
        ("--unplugs", unplugs),
    ];
    for (fault, times) in times {
        command.arg(fault).arg(times.to_string());
    }
    let said = prints(&mut command);
    let report: Value = serde_json::from_str(&said).unwrap();
    for (key, value) in [("kills", kills), ("lost", 0), ("doubled", 0), ("rejected", 0)] {
        assert_eq!(report[key], value, "{said}");
    }
    assert_eq!((&report["hashes_equal"], &report["feed_continuous"]), (&true.into(), &true.into()));
    assert!(report["feed_messages"].as_u64() > Some(0), "{said}");
    report
}

#[test]
fn a_killed_paused_or_isolated_leader_is_replaced_without_losing_an_order() {
    let report = drill("kernel", [2, 1, 1, 1], &[]);
    for gap in ["gap_ms", "pause_gap_ms", "partition_gap_ms", "unplug_gap_ms"] {
        let [p50, p99, max] = ["p50", "p99", "max"].map(|part| report[gap][part].as_u64());
        assert!(p50 > Some(0) && p50 <= p99 && p99 <= max, "{report}");
    }
}

#[cfg(feature = "dpdk")]
#[test]
fn with_durability_memory_a_killed_leader_is_replaced_without_losing_an_order() {
    drill("memory", [1, 0, 0, 0], &["--durability", "memory"]);
}

#[test]
fn over_dpdk_a_failed_leader_is_replaced_without_losing_an_order() {
    drill("dpdk", [1, 1, 1, 1], &["--backend", "dpdk"]);
}

#[cfg(feature = "dpdk")]
#[test]
fn with_replication_over_dpdk_a_failed_leader_is_replaced_without_losing_an_order() {
    let ports = ["--backend", "dpdk", "--cluster-backend", "dpdk", "--transport", "udp-multicast"];
    drill("second-port", [1, 0, 1, 0], &ports);
}

#[cfg(feature = "aeron")]
mod long {
    use super::*;

    /// The options of `make cluster`.
    #[cfg(feature = "dpdk")]
    #[test]
    fn over_dpdk_and_aeron_the_subscribers_books_equal_those_of_every_node() {
        let options = "--backend dpdk --transport aeron --aeron-feed --election-ms auto";
        let makefile = include_str!("../../Makefile").replace("$(BACKEND)", "dpdk");
        assert!(makefile.contains(options));
        let report = drill("whole", [2, 1, 1, 1], &options.split(' ').collect::<Vec<_>>());
        assert_eq!(report["books_equal"], true, "{report}");
        let feed = |key: &str| report["aeron_feed"][key].as_u64().unwrap();
        assert!(feed("orders") > 10 && feed("aeron_publishers_joined") >= 3, "{report}");
    }

    #[cfg(feature = "dpdk")]
    #[test]
    fn over_dpdk_and_aeron_unicast_a_failed_leader_is_replaced_without_losing_an_order() {
        drill("dpdk-unicast", [1, 1, 1, 1], &["--backend", "dpdk", "--transport", "aeron-unicast"]);
    }

    #[test]
    fn over_udp_multicast_a_failed_leader_is_replaced_without_losing_an_order() {
        drill("udp-multicast", [1, 1, 1, 1], &["--transport", "udp-multicast"]);
    }

    #[cfg(feature = "dpdk")]
    #[test]
    fn with_each_transport_over_dpdk_a_failed_leader_is_replaced_without_losing_an_order() {
        for transport in ["udp", "udp-multicast", "aeron", "aeron-unicast"] {
            drill(
                transport,
                [1, 1, 1, 1],
                &["--cluster-backend", "dpdk", "--transport", transport],
            );
        }
    }

    #[test]
    fn over_aeron_multicast_a_failed_leader_is_replaced_without_losing_an_order() {
        drill("aeron", [1, 1, 1, 1], &["--transport", "aeron"]);
    }

    #[test]
    fn over_aeron_unicast_a_failed_leader_is_replaced_without_losing_an_order() {
        drill("aeron-unicast", [1, 1, 0, 1], &["--transport", "aeron-unicast"]);
    }
}
