//! A cluster on its trading network: the probes, the operator who overrules them, and the
//! announcements of the service address.

use std::process::Command;

use rialto::types::SessionId;
use rialto_site::{Broker, Node, eventually, succeeds, wait_for};

use crate::cluster::Cluster;
use crate::health::{in_lab, is_in_lab};

/// Starts three hosts, each with its own additional settings. Host 1 leads.
fn start(settings: [&str; 3]) -> Cluster {
    let mut cluster = Cluster::unstarted("");
    let sites = (1..).zip(settings).map(|(host, settings)| {
        let site = in_lab(&cluster, host);
        site.configure(settings);
        site
    });
    cluster.nodes = Node::start_cluster(sites.collect());
    cluster
}

fn ip(arguments: &str) -> String {
    succeeds(Command::new("ip").args(arguments.split(' ')))
}

fn log_in(cluster: &Cluster, port: &str) -> Broker {
    let address = "10.9.0.1:9001".parse().unwrap();
    let login = cluster.nodes[0].site.credentials(port);
    wait_for("a login", || Broker::login_to(address, login, SessionId::BLANK, 0).ok())
}

#[test]
fn the_leader_announces_the_new_mac_address_of_its_interface() {
    const NEW_MAC: &str = "02:00:00:00:00:99";
    if !is_in_lab() {
        return;
    }
    let cluster = start([""; 3]);
    // The brokers' host learns the address from announcements, and has no reason to ask for it.
    std::fs::write("/proc/sys/net/ipv4/conf/front/arp_accept", "1").unwrap();
    eventually("an announcement", || ip("neigh show 10.9.0.1").contains("lladdr"));
    ip(&format!("-n node1 link set front address {NEW_MAC}"));
    eventually("the new address is announced", || ip("neigh show 10.9.0.1").contains(NEW_MAC));
    log_in(&cluster, "ALFA01").bids(1, "ACME", "24.00");
}
