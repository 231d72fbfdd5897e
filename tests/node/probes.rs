//! A cluster on its trading network: the probes, the operator who overrules them, and the
//! announcements of the service address.

use std::process::Command;

use rialto::types::SessionId;
use rialto_site::{Broker, Node, eventually, must_say, succeeds, wait_for};

use crate::cluster::Cluster;
use crate::health::{in_lab, is_in_lab};

/// Values of the counter `health.probes`.
const OFF: u64 = 0;
const HEARD: u64 = 1;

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

fn verdicts(cluster: &Cluster) -> [u64; 3] {
    [0, 1, 2].map(|at| cluster.counter(at, "health.probes"))
}

fn log_in(cluster: &Cluster, port: &str) -> Broker {
    let address = "10.9.0.1:9001".parse().unwrap();
    let login = cluster.nodes[0].site.credentials(port);
    wait_for("a login", || Broker::login_to(address, login, SessionId::BLANK, 0).ok())
}

/// Repeats `step` until the watchdog of host 1 has run for this many more seconds.
fn while_host_1_checks(cluster: &Cluster, seconds: u64, mut step: impl FnMut()) {
    let end = cluster.counter(0, "health.checked_s") + seconds;
    eventually("the watchdog has run", || {
        step();
        cluster.counter(0, "health.checked_s") >= end
    });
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

#[test]
fn a_host_whose_probes_are_off_has_no_verdict() {
    if !is_in_lab() {
        return;
    }
    let cluster = start(["cluster.probes = false", "", ""]);
    eventually("the others hear each other", || verdicts(&cluster) == [OFF, HEARD, HEARD]);
    while_host_1_checks(&cluster, 2, || assert_eq!(cluster.counter(0, "health.probes"), OFF));
    // Its peers would hear a probe of host 1.
    ip("link set front3 nomaster");
    eventually("host 2 hears no host", || cluster.counter(1, "health.probes") != HEARD);
}

mod long {
    use rialto_site::Outcome as _;

    use super::*;
    use crate::health::doctor_finds;

    const SILENT: u64 = 2;
    const ISOLATED: u64 = 3;

    /// Moves hosts 2 and 3 to a switch without an uplink. Brokers then reach only host 1.
    fn cut_off_the_pair(cluster: &Cluster) {
        eventually("all hear each other", || verdicts(cluster) == [HEARD; 3]);
        ip("link add far up type bridge");
        ip("link set front2 master far");
        ip("link set front3 master far");
    }

    fn transfer_to_host_1(cluster: &Cluster) {
        let leads = |at: &usize| cluster.counter(*at, "replica.leads") > 0;
        let leader = wait_for("a host of the pair leads", || (1..3).find(leads));
        cluster.asks(leader, &["transfer", "--to", "1"]).must_succeed();
    }

    #[test]
    fn an_operator_gives_the_lead_to_a_host_without_probes_which_keeps_it_for_a_broker() {
        if !is_in_lab() {
            return;
        }
        let cluster = start([""; 3]);
        cut_off_the_pair(&cluster);
        let hand_overs = || cluster.counter(0, "replica.hand_overs");
        eventually("the idle leader hands over", || hand_overs() == 1);
        let said = doctor_finds(&cluster.nodes[0], [true, true], &["interface"]);

        transfer_to_host_1(&cluster);
        must_say(&said, &["VLAN", "uplink", "transfer --to"]);
        eventually("without a broker the lead moves on", || hand_overs() == 2);

        transfer_to_host_1(&cluster);
        while_host_1_checks(&cluster, 4, || {});
        let mut broker = log_in(&cluster, "ALFA01");
        while_host_1_checks(&cluster, 16, || broker.bids(1, "ACME", "24.00"));
        assert_eq!(hand_overs(), 2);
        assert_eq!(verdicts(&cluster), [SILENT, HEARD, HEARD]);
    }

    #[test]
    fn under_manual_failover_the_probes_only_warn() {
        if !is_in_lab() {
            return;
        }
        let cluster = start(["cluster.failover = 'manual'"; 3]);
        cut_off_the_pair(&cluster);
        eventually("the verdict", || cluster.counter(0, "health.probes") == ISOLATED);
        while_host_1_checks(&cluster, 4, || {});
        assert_eq!(cluster.counter(0, "replica.hand_overs"), 0);
        cluster.nodes[0].site.await_log("this one hears none");
        let said = doctor_finds(&cluster.nodes[0], [true, true], &[]);
        must_say(&said, &["warning  probes", "uplink"]);
    }
}
