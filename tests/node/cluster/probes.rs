//! A cluster on its trading network: the probes, the operator who overrules them, and the
//! announcements of the service address.

use std::net::{TcpStream, UdpSocket};
use std::process::Command;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use rialto::net::Probes;
use rialto::net::ethernet::MacAddress;
use rialto::sys::network::interface::Interface;
use rialto::types::SessionId;
use rialto_harness::{Broker, Node, eventually, must_say, succeeds, wait_for};

use crate::cluster::failover::Cluster;
use crate::cluster::health::{in_lab, is_in_lab};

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
    use rialto_harness::Outcome as _;

    use super::*;
    use crate::cluster::health::doctor_finds;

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

    /// Sends multicast datagrams, and probes of another cluster, until the result is dropped.
    fn flood() -> mpsc::Sender<()> {
        let (stop, stopped) = mpsc::channel();
        let other_cluster = Probes::default();
        other_cluster.next_round(7, 1);
        let probe = other_cluster.take_due(MacAddress([2; 6])).unwrap();
        let interface = Interface::open("front").unwrap();
        let socket = UdpSocket::bind("10.9.0.100:0").unwrap();
        thread::spawn(move || {
            while stopped.recv_timeout(Duration::from_millis(2)) == Err(RecvTimeoutError::Timeout) {
                for _ in 0..20 {
                    socket.send_to(b"prices", "239.1.2.3:9001").unwrap();
                    interface.send(&probe).unwrap();
                }
            }
        });
        stop
    }

    #[test]
    fn foreign_traffic_hides_neither_probes_nor_brokers_and_is_no_broker() {
        if !is_in_lab() {
            return;
        }
        let cluster = start([""; 3]);
        eventually("all hear each other", || verdicts(&cluster) == [HEARD; 3]);
        let _flood = flood();
        while_host_1_checks(&cluster, 6, || assert_eq!(verdicts(&cluster), [HEARD; 3]));

        let mut broker = log_in(&cluster, "ALFA01");
        ip("link set front1 type bridge_slave bcast_flood off");
        // Only the heartbeats of its session, which the harness sends, reach the leader.
        while_host_1_checks(&cluster, 9, || {});
        assert_eq!(verdicts(&cluster), [SILENT, HEARD, HEARD]);
        broker.bids(1, "ACME", "24.00");

        ip("link set front1 type bridge_slave bcast_flood on");
        eventually("all hear each other again", || verdicts(&cluster) == [HEARD; 3]);
        ip("link set front3 type bridge_slave bcast_flood off");
        eventually("multicast is no broker", || cluster.counter(2, "health.probes") == ISOLATED);
        // A client that connects to another address of the interface is one.
        let mac = ip("-n node3 -brief link show front");
        let mac = mac.split_whitespace().nth(2).unwrap();
        ip(&format!("neigh replace 10.9.0.13 dev front lladdr {mac}"));
        let refused = TcpStream::connect("10.9.0.13:9001");
        assert!(refused.is_err());
        eventually("a client refutes the verdict", || {
            cluster.counter(2, "health.probes") == SILENT
        });
    }
}
