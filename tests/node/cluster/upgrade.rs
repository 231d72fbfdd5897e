//! A rolling upgrade from the last release while traders keep the cluster busy, and the refusal of
//! a release that is too old for one.

use rialto::config::Config;
use rialto::config::secrets::load_cluster_key;
use rialto::consensus::udp::{Sockets, UdpConfig, UdpTransport};
use rialto::consensus::{Body, Codec, NodeId, Packet, Transport as _};
use rialto::types::ClusterKey;
use rialto_harness::{STEADY_MS, Setup, eventually};

use crate::cluster::failover::Cluster;

/// A request to join in version 1 of the messages, by `docs/reference/formats/consensus.md`.
fn join_in_version_1(host: u32, cluster: u64, key: &ClusterKey) -> Vec<u8> {
    let join = Packet { from: NodeId::first(host), to: None, body: Body::Join };
    let mut message = Vec::new();
    // The cluster's number stands where version 2 has the serial number.
    Codec::new(cluster, key).encode(&join, cluster, &mut message);
    message.truncate(96);
    message[4] = 1;
    let hmac = ClusterKey::new(key.derive(b"rialto consensus 1")).derive(&message);
    message.extend(hmac);
    message
}

#[test]
fn a_host_that_sends_version_1_is_refused_with_the_upgrade_step() {
    // The key is accepted, and has no effect.
    let cluster = Cluster::new("refuse_old_messages = false", [STEADY_MS; 2], &Setup::default());
    let site = &cluster.nodes[0].site;
    let config = Config::load(&site.config()).unwrap();
    let listed = config.cluster().unwrap();
    let address = |host| listed.peers.iter().find(|peer| peer.host == host).unwrap().address;

    // The test takes the place of host 4, a learner that has not started.
    let udp =
        UdpConfig { host: 4, bind: address(4), peers: vec![(1, address(1))], mtu: listed.mtu };
    let sockets = Sockets::bind(&udp).unwrap();
    let mut old_host = UdpTransport::over(sockets, &udp, None).unwrap();
    let key = load_cluster_key(&config.control().cluster_key_file).unwrap();
    let join = join_in_version_1(4, listed.number, &key);
    eventually("the host is refused", || {
        old_host.send(1, &join);
        old_host.flush();
        cluster.counter(0, "replica.earlier_hosts") == 1
    });

    site.await_log("host 4 runs a release before 0.2.0");
    site.await_log("upgrade all other hosts to 0.2.0, and only then to this release");
    assert_eq!(cluster.counter(0, "replica.learners"), 0);
    cluster.traded();
}

mod long {
    use rialto_harness::{eventually, wait_for};

    use crate::cluster::failover::Cluster;
    use crate::cluster::identity::long::{release, start};
    use crate::replay::read_log;
    use crate::storage::recovery::told_once;
    use crate::traffic::Traffic;

    /// Messages that the traders receive between two steps.
    const MESSAGES: usize = 2_000;

    /// The leader among the nodes other than `except`.
    fn leader(cluster: &Cluster, except: Option<usize>) -> usize {
        let leads = |at: &usize| Some(*at) != except && cluster.counter(*at, "replica.leads") != 0;
        wait_for("a node leads", || (0..3).find(leads))
    }

    #[test]
    fn under_load_an_upgrade_rolls_is_taken_back_and_rolls_again_and_loses_nothing() {
        let mut cluster = start(&[1, 2, 3]);
        let traffic = Traffic::start_at(&cluster.nodes, rialto_harness::seed());
        for program in [None, Some(release()), None] {
            for at in 0..3 {
                traffic.wait_for_new(MESSAGES);
                if leader(&cluster, None) == at {
                    cluster.command(at, "transfer");
                }
                let leader = leader(&cluster, Some(at));
                cluster.nodes[at].stop_in_order();
                traffic.wait_for_new(MESSAGES);
                cluster.nodes[at].site.program.clone_from(&program);
                cluster.nodes[at].start_again();
                let committed = |at| cluster.counter(at, "replica.committed_index");
                let goal = committed(leader);
                eventually("the node catches up", || committed(at) >= goal);
            }
        }
        traffic.wait_for_new(MESSAGES);
        let mut traders = traffic.finish();

        let leader = leader(&cluster, None);
        let events = cluster.nodes[leader].site.events();
        for trader in &mut traders {
            trader.hears_its_stream(&events);
            told_once(trader, &read_log(&events)).unwrap();
            assert!(trader.logins > 3, "{} saw few changes of the leader", trader.port);
        }
        for at in 0..3 {
            cluster.comes_to_have(at, leader);
            assert_eq!(cluster.counter(at, "replica.earlier_hosts"), 0);
            assert_eq!(cluster.counter(at, "replica.unreadable"), 0);
        }
        cluster.stop();
    }
}
