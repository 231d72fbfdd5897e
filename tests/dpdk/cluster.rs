//! Clusters that replicate over a second DPDK port. Over memif no kernel is between the nodes, so
//! these tests can show that an order makes no system call.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::Ordering;
use std::{fs, thread};

use rialto::config::secrets::load_or_create_cluster_key;
use rialto::net::ethernet::{ETHER_TYPE_IPV4, EthernetHeader, MacAddress};
use rialto::net::ipv4::{Ipv4Header, PROTOCOL_UDP};
use rialto::net::udp::UdpHeader;
use rialto::node::Request;
use rialto::types::{SessionId, Side};
use rialto::wire::ouch::{Enter, Options};
use rialto_harness::{
    Broker, Node, QUICK_MS, Running, STEADY_MS, Scratch, Setup, Site, counter, eventually,
    installed, must_say, order, signal, wait_for,
};

use crate::LAB;
use crate::lab::{OURS, apart, run};
use crate::switch::Switches;

const MEMBERS: &str = "members = [
    { host = 1, address = '10.9.2.1:9200' },
    { host = 2, address = '10.9.2.2:9200' },
    { host = 3, address = '10.9.2.3:9200' },
]
learners = [{ host = 4, address = '10.9.2.4:9200' }]";
const OBSERVER: u32 = 4;

#[test]
fn a_node_without_its_second_port_does_not_start_and_names_the_key() {
    apart(&[LAB], || {
        for (setup, device, why) in [
            (Setup::default(), "net_af_packet1,iface=absent", "there is no interface absent"),
            (Setup::default(), "ffff:ff:1f.7", "this machine has no PCI device ffff:ff:1f.7"),
            (setup(OBSERVER), "net_af_packet1,iface=absent", "there is no interface absent"),
        ] {
            let site = Site::new(&setup);
            load_or_create_cluster_key(&site.disk.join("control/cluster.key")).unwrap();
            site.configure(&format!("[cluster]\n{MEMBERS}\ndpdk.device = '{device}'"));
            let said = rialto_harness::fails(&mut site.command());
            must_say(&said, &["the cluster's port, [cluster.dpdk]", why]);
        }
    });
}

/// Host 1 and the observer have DPDK ports, hosts 2 and 3 kernel sockets. `keys` continue
/// `[cluster]`; SHARED stands for a directory and HOST for the node's number.
fn trade_beside_kernel_sockets(keys: &str) {
    run("ip link add back type bridge mcast_snooping 0");
    run("ethtool -K back tx off tso off gso off");
    run("ip link set back up");
    for host in [2, 3] {
        run(&format!("ip addr add 10.9.2.{host}/24 dev back"));
    }
    for host in [1, OBSERVER] {
        run(&format!("ip link add port{host} up type veth peer name cable{host}"));
        // The kernel would answer for hosts 2 and 3 on this interface, too.
        run(&format!("ip link set port{host} arp off"));
        run(&format!("ip link set cable{host} master back up"));
    }
    let shared = Scratch::in_memory();
    load_or_create_cluster_key(&shared.join("key")).unwrap();
    let site = |host| {
        let site = Site::new(&setup(host));
        let keys = keys.replace("HOST", &host.to_string()).replace("SHARED", &shared.file(""));
        let election_ms = if host == OBSERVER { QUICK_MS } else { STEADY_MS };
        site.configure(&format!(
            "control.cluster_key_file = '{}'
             [cluster]\n{MEMBERS}\nelection_ms = {election_ms}\n{keys}",
            shared.file("key")
        ));
        if [1, OBSERVER].contains(&host) {
            site.configure(&format!("cluster.dpdk.device = 'net_af_packet1,iface=port{host}'"));
        }
        site
    };
    let mut nodes = Node::start_cluster([1, 2, 3].map(site).into());
    nodes.push(Node::start_at(site(OBSERVER)));
    let _alfa = Broker::with_a_bid(&nodes[0]);
    let orders = |node: &Node| node.stat("engine.resting_orders");
    eventually("every host has the order", || nodes.iter().all(|node| orders(node) == 1));
    eventually("all hear the group", || nodes[0].stat("link.group_hosts") == 3);
    let books: Vec<_> = nodes.iter_mut().rev().map(Node::stop_in_order).collect();
    assert!(books.iter().all(|book| *book == books[0]), "{books:?}");
}

#[test]
fn hosts_with_a_second_port_replicate_with_hosts_on_kernel_sockets() {
    apart(&[LAB], || trade_beside_kernel_sockets("group = '239.9.8.1:9300'"));
}

/// The operators' listener is a kernel socket, so it has a thread of its own.
fn setup(host: u32) -> Setup {
    let placement = r#"{ agents = ["order_entry", "sequencer", "engine", "market_data"] },
                       { agents = ["admin"] }"#;
    Setup { host, founds: host == 1, observes: host == OBSERVER, placement, ..Setup::default() }
}

mod long {
    use super::*;

    /// Many threads poll two cores here, so a node may stand still for long.
    const ELECTION_MS: u64 = 4_000;
    const ORDERS: u32 = 100_000;
    const IN_FLIGHT: u32 = 1_000;
    /// A writer wakes the thread that prepares segments whenever it begins one. These orders fill
    /// none of the default size.
    const SPINNING: &str = "placement.idle = 'spin'
                            logs = { command_segment_mib = 64, event_segment_mib = 64 }";
    const GROUP: &str = "cluster.group = '239.9.8.1:9300'";

    /// Three voters with two memif ports each and an observer with one, behind switches. Brokers
    /// use the kernel's TCP through one more port of their switch.
    struct Cluster {
        nodes: Vec<Node>,
        switches: Switches,
        #[cfg_attr(not(feature = "aeron"), expect(dead_code, reason = "deleted when dropped"))]
        shared: Scratch,
    }

    impl Drop for Cluster {
        fn drop(&mut self) {
            self.switches.stop();
        }
    }

    fn memif(number: u32, role: &str, socket: &str) -> String {
        format!("net_memif{number},role={role},socket={socket}")
    }

    /// The Ethernet address of a voter's port for brokers. Each needs its own, because followers
    /// send probes, from which the switch learns where to forward.
    fn front_mac(host: u32) -> MacAddress {
        MacAddress([2, 0, 0, 0, 0, host.try_into().unwrap()])
    }

    /// A datagram from a broker to a port without a service, at the founder, which leads.
    fn flood_frame() -> Vec<u8> {
        let (source, payload) = (Ipv4Addr::new(10, 9, 0, 66), [0; 1_000]);
        let ip = Ipv4Header {
            source,
            destination: OURS,
            protocol: PROTOCOL_UDP,
            ttl: 64,
            payload_len: 1_008,
        };
        let udp = UdpHeader { source_port: 9_200, destination_port: 9_200 }.emit(&ip, &payload);
        let source = MacAddress([2, 0, 0, 0, 0, 66]);
        let header =
            EthernetHeader { destination: front_mac(1), source, ether_type: ETHER_TYPE_IPV4 };
        [&header.emit()[..], &ip.emit(), &udp, &payload].concat()
    }

    impl Cluster {
        /// `changes` is TOML for all nodes, in which SHARED stands for a directory and HOST for the
        /// node's number.
        fn start(changes: &str) -> Self {
            run("ip link add switch type veth peer name broker");
            run("ip addr add 10.9.0.2/24 dev broker");
            run("ethtool -K broker tx off tso off gso off");
            run("ip link set switch up");
            run("ip link set broker up");
            let front = (1..=3).map(|host| memif(host, "server", &format!("front{host}")));
            let front = front_of("net_af_packet0,iface=switch", front);
            let back = (1..=4).map(|host| memif(10 + host, "server", &format!("back{host}")));
            let switches = Switches::start([front, back.collect()], flood_frame());
            let shared = Scratch::in_memory();
            load_or_create_cluster_key(&shared.join("key")).unwrap();
            let launch = |host| {
                let site = Site::new(&setup(host));
                let (key, back) = (shared.file("key"), memif(1, "client", &format!("back{host}")));
                site.configure(&format!(
                    "control.cluster_key_file = '{key}'
                     [cluster]\n{MEMBERS}
                     election_ms = {ELECTION_MS}
                     dpdk.device = '{back}'"
                ));
                if host != OBSERVER {
                    let front = memif(0, "client", &format!("front{host}"));
                    let mac = front_mac(host);
                    site.configure(&format!(
                        "dpdk.device = '{front},mac={mac}'
                         feed.group = '239.9.9.9:9100'
                         [order_entry]
                         backend = 'dpdk'
                         listen = '{OURS}:9001'
                         allow = ['10.9.0.0/24']
                         messages_per_second_max = 1000000"
                    ));
                }
                let changes = changes.replace("HOST", &host.to_string());
                site.configure(&changes.replace("SHARED", &shared.file("")));
                Node::launch_at(site)
            };
            let nodes = (1..=4).map(launch).collect();
            let cluster = Self { nodes, switches, shared };
            let founder = &cluster.nodes[0].site;
            let is_set = |name| counter(&founder.logs, name).is_some_and(|value| value > 0);
            // The founder's own first election would take long. A request before its start would be
            // lost.
            eventually("the founder runs", || is_set("replica.host"));
            eventually("the founder is elected", || {
                let _refused = Request::Promote.ask(&founder.disk.join("control"));
                is_set("replica.elected")
            });
            cluster.nodes.iter().for_each(Node::awaits_ready);
            eventually("all hosts have joined", || {
                cluster.all("replica.voters") == [3; 4] && cluster.all("replica.learners") == [1; 4]
            });
            cluster
        }

        /// A counter of each node.
        fn all(&self, name: &str) -> Vec<u64> {
            self.nodes.iter().map(|node| counter(&node.site.logs, name).unwrap()).collect()
        }

        fn leader(&self) -> &Node {
            wait_for("a node leads", || self.nodes.iter().find(|it| it.stat("replica.leads") > 0))
        }

        fn log_in(&self, port: &str) -> Broker {
            let (address, credentials) =
                ((OURS, 9_001).into(), self.nodes[0].site.credentials(port));
            let log_in = || Broker::login_to(address, credentials, SessionId::BLANK, 0).ok();
            wait_for("the leader serves", log_in)
        }

        /// Waits until every host has applied what the leader has committed.
        fn await_all_hosts(&self) {
            // Ticks keep the counter rising, so its next value is not older than this call.
            let applied = || self.leader().stat("engine.commands");
            let stale = applied();
            let commands =
                wait_for("the leader counts", || Some(applied()).filter(|it| *it > stale));
            eventually("all hosts have applied the orders", || {
                self.all("engine.commands").iter().all(|applied| *applied >= commands)
            });
        }

        /// Trades [`ORDERS`] orders, and checks that no node's order path made a system call.
        fn trade_without_system_calls(&self) {
            let mut brokers = ["ALFA01", "BETA01"].map(|port| self.log_in(port));
            trade(&mut brokers, IN_FLIGHT);
            self.await_all_hosts();
            let terms = self.all("replica.term");
            let paths: Vec<_> = self.nodes.iter().map(|it| Trace::of(it, "composite")).collect();
            let operators = Trace::of(self.leader(), "admin");
            trade(&mut brokers, IN_FLIGHT);
            assert!(operators.calls().contains("epoll"), "strace sees no calls at all");
            trade(&mut brokers, ORDERS);
            self.await_all_hosts();
            let calls: Vec<_> = paths.into_iter().map(Trace::calls).collect();
            assert_eq!(calls, [""; 4], "the leader logged: {}", self.leader().site.log_text());
            assert_eq!(self.all("replica.term"), terms);
        }
    }

    fn front_of(brokers: &str, nodes: impl Iterator<Item = String>) -> Vec<String> {
        [brokers.to_owned()].into_iter().chain(nodes).collect()
    }

    /// Enters `orders` orders, of which each two trade, and waits for all executions.
    fn trade(brokers: &mut [Broker; 2], orders: u32) {
        for _ in 0..orders / IN_FLIGHT {
            for (broker, side) in brokers.iter_mut().zip([Side::Buy, Side::Sell]) {
                for number in broker.next_ref..broker.next_ref + IN_FLIGHT / 2 {
                    let order =
                        Enter { user_ref_num: number.into(), ..order(side, 1, "ACME", "25.00") };
                    broker.client.enter(&order, &Options::default()).unwrap();
                }
                broker.next_ref += IN_FLIGHT / 2;
                broker.client.flush().unwrap();
            }
            for broker in &mut *brokers {
                let answers = (0..IN_FLIGHT).map(|_| broker.hears());
                let executions = answers.filter(|answer| answer.starts_with("executed")).count();
                assert_eq!(executions, IN_FLIGHT as usize / 2);
            }
        }
    }

    /// strace, attached to one thread.
    struct Trace {
        strace: Running,
        output: PathBuf,
    }

    impl Trace {
        fn of(node: &Node, name: &str) -> Self {
            let threads = rialto_harness::process::threads(node.process_id());
            let named: Vec<_> = threads.filter(|thread| thread.name == name).collect();
            let [thread] = <[_; 1]>::try_from(named).unwrap();
            let output = node.site.disk.join(format!("{name}.calls"));
            let mut command: Command = installed("strace", "strace");
            command.arg("-o").arg(&output).arg("-p").arg(thread.id.to_string());
            let strace = Running::spawn(&mut command, &output.with_extension("log")).unwrap();
            eventually("strace is attached", || strace.log_text().contains("attached"));
            Self { strace, output }
        }

        /// Ends the trace, and returns its lines: one for each system call.
        fn calls(mut self) -> String {
            assert_eq!(self.strace.status(), None, "strace has ended early");
            signal(self.strace.id(), "INT");
            self.strace.wait();
            fs::read_to_string(&self.output).unwrap()
        }
    }

    #[test]
    fn replicated_orders_make_no_system_call_on_any_host() {
        apart(&[LAB], || Cluster::start(SPINNING).trade_without_system_calls());
    }

    #[test]
    fn orders_replicated_by_multicast_make_no_system_call_on_any_host() {
        apart(&[LAB], || {
            let cluster = Cluster::start(&format!("{SPINNING}\n{GROUP}"));
            eventually("all hear the group", || cluster.leader().stat("link.group_hosts") == 3);
            let before = cluster.leader().stat("link.multicasts");
            cluster.trade_without_system_calls();
            assert!(cluster.leader().stat("link.multicasts") > before);
        });
    }

    #[cfg(feature = "aeron")]
    #[test]
    fn orders_replicated_over_aeron_make_no_system_call_on_any_host() {
        apart(&[LAB], || {
            let cluster = Cluster::start(&format!(
                "{SPINNING}
                 cluster.transport = 'aeron'
                 cluster.aeron = {{ group = '239.9.8.1:9300', directory = 'SHARED/aeron-HOST' }}"
            ));
            // The founder looked for a log over streams that have ended. Its peers unmap those
            // after a timeout, which is a system call, but not one of an order.
            eventually("each host maps three streams of each peer, and no more", || {
                let images = |host| cluster.shared.join(format!("aeron-{host}/images"));
                (1..=4).all(|host| fs::read_dir(images(host)).unwrap().count() == 3 * 3)
            });
            cluster.trade_without_system_calls();
        });
    }

    #[cfg(feature = "aeron")]
    #[test]
    fn aeron_over_a_second_port_replicates_with_aeron_on_kernel_sockets() {
        let aeron = "aeron = { group = '239.9.8.1:9300', directory = 'SHARED/aeron-HOST' }";
        apart(&[LAB], || trade_beside_kernel_sockets(&format!("transport = 'aeron'\n{aeron}")));
    }

    #[test]
    fn a_flood_at_the_brokers_port_causes_no_election() {
        apart(&[LAB], || {
            let cluster = Cluster::start("");
            let mut brokers = ["ALFA01", "BETA01"].map(|port| cluster.log_in(port));
            trade(&mut brokers, IN_FLIGHT);
            drop(brokers);
            let (terms, leader) = (cluster.all("replica.term"), cluster.leader());
            cluster.switches.controls.floods.store(true, Ordering::Relaxed);
            // Longer than the longest election timeout.
            thread::sleep(std::time::Duration::from_millis(3 * ELECTION_MS));
            // Followers do not read that port, so their rings are just full.
            eventually("the leader has got the flood", || {
                leader.stat("order_entry.stack.datagrams_unwanted") > 100_000
            });
            cluster.switches.controls.floods.store(false, Ordering::Relaxed);
            cluster.log_in("ALFA02").bids(1, "ACME", "20.00");
            assert_eq!(cluster.all("replica.term"), terms);
            assert!(leader.stat("replica.leads") > 0);
        });
    }

    #[test]
    fn when_the_switch_stops_passing_multicast_the_leader_says_so_and_uses_unicast() {
        apart(&[LAB], || {
            let cluster = Cluster::start(GROUP);
            let mut brokers = ["ALFA01", "BETA01"].map(|port| cluster.log_in(port));
            let leader = cluster.leader();
            for (round, drops) in (1..).zip([false, true, false]) {
                cluster.switches.controls.drops_multicast.store(drops, Ordering::Relaxed);
                trade(&mut brokers, IN_FLIGHT);
                cluster.await_all_hosts();
                let hosts = if drops { 0 } else { 3 };
                eventually("the leader notices", || leader.stat("link.group_hosts") == hosts);
                if drops {
                    leader.site.await_log("host 4 does not receive the multicast group 239.9.8.1");
                }
                // A session ends if its broker is silent while the test waits.
                brokers = ["ALFA01", "BETA01"]
                    .map(|port| Broker { next_ref: round * IN_FLIGHT, ..cluster.log_in(port) });
            }
            leader.site.await_log("host 4 receives the multicast group");
        });
    }
}
