//! An exchange has an id, and a generation after each loss of history. Nodes of another exchange or
//! history are refused, and keep their logs.

use std::fs;

use rialto::event_store::Identity;
use rialto_harness::{
    FAILOVER_MS, Logs, Node, Outcome as _, QUICK_MS, STEADY_MS, Setup, Site, eventually, rialto,
    run, wait_for,
};

use crate::cluster::failover::Cluster;
use crate::replay::{read_log, stop_and_replay};
use crate::storage::recovery::lose_power;
use crate::storage::released::site_of;

/// The identity of a running node, once both of its copies have the same one.
fn identity(site: &Site) -> Identity {
    wait_for("the node has an identity", || {
        let kept = Identity::read(&site.disk.join("control")).unwrap();
        kept.filter(|kept| Identity::read(&site.logs).unwrap() == Some(*kept))
    })
}

#[test]
fn the_id_stays_and_the_generation_rises_only_when_history_may_be_lost() {
    let mut node = Node::start_with(&Setup { logs: Logs::BehindOnDisk, ..Setup::default() });
    let first = identity(&node.site);
    assert_eq!(first.generation, 0);
    node.stop_in_order();
    // The log has it, too.
    fs::write(node.site.disk.join("control/identity"), "damaged").unwrap();
    node.start_again();
    node.crash_and_restart();
    assert_eq!(identity(&node.site), first);

    node.kill9();
    lose_power(&node);
    node.start_again();
    let second = identity(&node.site);
    assert!(second.exchange == first.exchange && second.generation > 0, "{second}");
    assert_eq!(node.stat("exchange.generation"), second.generation);
    node.stop_in_order();
    node.start_again_with(&["--new-incarnation"]);
    let third = identity(&node.site);
    assert!(third.exchange == first.exchange && third.generation > second.generation, "{third}");
    stop_and_replay(&mut node);

    fs::remove_dir_all(&node.site.logs).unwrap();
    node.start_again_with(&["--new-incarnation"]);
    let other = identity(&node.site);
    assert!(other.exchange != first.exchange && other.generation == 0, "{other}");
}

#[test]
fn an_exchange_of_a_release_gets_its_id_when_version_3_is_activated() {
    let mut node = Node::start_at(site_of("format-1"));
    assert_eq!(Identity::read(&node.site.logs).unwrap(), None);
    run(rialto().args(["cluster", "activate", "3", "--config"]).arg(node.site.config()))
        .must_succeed();
    let given = identity(&node.site);
    node.stop_in_order();
    fs::remove_file(node.site.disk.join("control/identity")).unwrap();
    node.start_again();
    assert_eq!(identity(&node.site), given);
}

/// A cluster that has traded, and of which only host 3 is left with its files. No node runs.
fn with_one_survivor() -> Cluster {
    let mut cluster = Cluster::steady(Logs::InMemory);
    let leader = cluster.traded().0;
    cluster.comes_to_have(2, leader);
    identity(&cluster.nodes[2].site);
    cluster.nodes.iter_mut().for_each(Node::kill9);
    (0..2).for_each(|at| cluster.empty(at));
    cluster
}

#[test]
fn a_survivor_keeps_its_log_and_is_no_member_of_the_exchange_that_wiped_hosts_have_founded() {
    let mut cluster = with_one_survivor();
    let had = read_log(&cluster.nodes[2].site.commands()).0;
    let site =
        |host| cluster.site(&Setup { host, ..Setup::default() }, STEADY_MS, [&[1, 2, 3], &[4]]);
    let (wiped, survivor) = ([1, 2].map(site), cluster.nodes.remove(2));
    cluster.nodes = Node::start_cluster(wiped.into());
    cluster.nodes.push(survivor);
    cluster.nodes[2].site.configure(&format!("cluster.election_ms = {QUICK_MS}"));
    cluster.nodes[2].launch(&[]);

    cluster.nodes[0].site.await_log("host 3 belongs to another exchange");
    cluster.nodes[2].site.await_log("host 1 belongs to another exchange");
    eventually("the status says so", || {
        cluster.command(0, "status").contains("host 3 is no member; refused: it belongs to another")
    });
    cluster.traded();
    assert!(cluster.nodes[2].is_running());
    assert!(read_log(&cluster.nodes[2].site.commands()).0.starts_with(&had));
    assert_ne!(identity(&cluster.nodes[2].site), identity(&cluster.nodes[0].site));

    // Once it is given up and emptied, it joins.
    cluster.nodes[2].kill9();
    cluster.empty(2);
    cluster.rejoin(2, &[]);
    assert_eq!(identity(&cluster.nodes[2].site), identity(&cluster.nodes[0].site));
}

#[test]
fn a_wiped_host_without_the_key_founds_nothing_while_a_survivor_runs() {
    let mut cluster = with_one_survivor();
    cluster.nodes[2].site.configure(&format!("cluster.election_ms = {FAILOVER_MS}"));
    cluster.nodes[2].launch(&[]);
    eventually("the survivor runs", || cluster.asks(2, &["status"]).1.contains("hears no leader"));
    let wiped = &mut cluster.nodes[0];
    let key = wiped.site.disk.join("control/cluster.key");
    wiped.site.configure(&format!("control.cluster_key_file = '{}'", key.display()));
    wiped.launch(&[]);
    wiped.site.await_log("runs with a log and another cluster key");
    assert!(!key.exists() && !wiped.site.commands().exists());
}

/// Clusters in which some nodes run the program of the last release.
pub(crate) mod long {
    use std::path::PathBuf;
    use std::process::Command;

    use rialto::engine::VERSION_MAX;
    use rialto::types::SessionId;
    use rialto_harness::prints;

    use super::*;

    /// The program `rialto` of the last release.
    pub(crate) fn release() -> PathBuf {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/program.sh");
        prints(&mut Command::new(script)).trim().into()
    }

    /// Starts three voters; those of `released` run the program of the release.
    pub(crate) fn start(released: &[u32]) -> Cluster {
        start_with(released, Logs::BehindOnDisk)
    }

    fn start_with(released: &[u32], logs: Logs) -> Cluster {
        let mut cluster = Cluster::unstarted("");
        let site = |host| {
            let setup = Setup { host, logs, ..Setup::default() };
            let mut site = cluster.site(&setup, STEADY_MS, [&[1, 2, 3], &[]]);
            site.program = released.contains(&host).then(release);
            site
        };
        cluster.nodes = Node::start_cluster([1, 2, 3].map(site).into());
        cluster
    }

    /// Enters an order at the leader, and checks that all earlier ones of the session are there.
    fn trade(cluster: &Cluster, orders: &mut u32) -> usize {
        let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
        alfa.must_hear(&["system S"]);
        for number in 1..=*orders {
            alfa.must_hear(&[&format!("accepted #{number} B 1 ACME 20.00")]);
        }
        *orders += 1;
        alfa.next_ref = *orders;
        alfa.bids(1, "ACME", "20.00");
        leader
    }

    /// Gives each node in turn another program, while the others trade.
    fn roll(cluster: &mut Cluster, program: Option<&PathBuf>, orders: &mut u32) {
        for at in 0..3 {
            if trade(cluster, orders) == at {
                cluster.command(at, "transfer");
                eventually("it hands over", || cluster.counter(at, "replica.leads") == 0);
                // The successor must serve before this node's vote is gone.
                trade(cluster, orders);
            }
            cluster.nodes[at].stop_in_order();
            let leader = trade(cluster, orders);
            cluster.nodes[at].site.program = program.cloned();
            cluster.restart_behind(at, leader);
        }
    }

    fn activate(cluster: &Cluster, leader: usize) {
        let newest = VERSION_MAX.to_string();
        eventually("all versions are known", || cluster.asks(leader, &["activate", &newest]).0);
        let given = identity(&cluster.nodes[leader].site);
        assert!(cluster.nodes.iter().all(|node| identity(&node.site) == given));
    }

    #[test]
    fn an_upgrade_from_the_newest_release_rolls_is_taken_back_and_rolls_again() {
        roll_thrice(start_with(&[1, 2, 3], Logs::OnDisk));
    }

    #[test]
    fn an_upgrade_from_the_newest_release_with_memory_rolls_is_taken_back_and_rolls_again() {
        roll_thrice(start(&[1, 2, 3]));
    }

    /// Upgrades a cluster of the last release, goes back, upgrades it again, and activates the
    /// newest rules.
    fn roll_thrice(mut cluster: Cluster) {
        let release = &release();
        let mut orders = 0;
        for program in [None, Some(release), None] {
            roll(&mut cluster, program, &mut orders);
        }
        activate(&cluster, trade(&cluster, &mut orders));
        let leader = trade(&cluster, &mut orders);
        for at in 0..3 {
            cluster.comes_to_have(at, leader);
            assert_eq!(cluster.counter(at, "replica.unreadable"), 0);
        }
    }

    #[test]
    fn a_founder_beside_nodes_of_the_release_begins_a_log_that_they_follow() {
        let (mut cluster, mut orders) = (start(&[2, 3]), 0);
        let leader = trade(&cluster, &mut orders);
        for at in 1..3 {
            cluster.comes_to_have(at, leader);
            assert_eq!(cluster.counter(at, "replica.unreadable"), 0);
        }
        roll(&mut cluster, None, &mut orders);
        activate(&cluster, trade(&cluster, &mut orders));
    }
}
