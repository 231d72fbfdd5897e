//! Members join and leave while brokers trade, a quorum is lost, and all nodes are upgraded.

use std::thread;
use std::time::Duration;

use rialto::types::SessionId;
use rialto_harness::{
    Broker, FAILOVER_MS, Logs, Node, Outcome as _, QUICK_MS, Setup, counter, eventually, rialto,
    run, wait_for,
};

use crate::cluster::failover::Cluster;
use crate::storage::recovery::lose_power;

fn traded(cluster: &Cluster) -> usize {
    let (leader, _alfa) = cluster.traded();
    for other in (0..3).filter(|other| *other != leader) {
        cluster.comes_to_have(other, leader);
    }
    leader
}

#[test]
fn a_host_is_replaced_by_another_while_brokers_trade() {
    let mut cluster = Cluster::start(Logs::InMemory);
    let leader = traded(&cluster);
    let goes = (leader + 1) % 3;
    let stays = (leader + 2) % 3;
    let goes_host = u32::try_from(goes).unwrap() + 1;

    // Only the leader changes the members, and only for valid requests.
    cluster.asks(stays, &["add", &cluster.host(5)]).must_fail_with("does not lead");
    cluster.asks(leader, &["remove", "5"]).must_fail_with("host 5 is not a member");
    cluster
        .asks(leader, &["remove", &(leader + 1).to_string()])
        .must_fail_with("run `rialto cluster transfer` first");

    cluster.asks(leader, &["add", &cluster.host(5)]).must_succeed();
    let members = [1, 2, 3].map(|host| if host == goes_host { 5 } else { host });
    let mut site = cluster.site(&Setup { host: 5, ..Setup::default() }, QUICK_MS, [&members, &[]]);
    // With a market file, as the shipped service starts every node.
    site.founds = true;
    cluster.nodes.push(Node::start_at(site));
    let new = cluster.nodes.len() - 1;
    eventually("the new node votes", || {
        cluster.counter_if_any(new, "replica.votes") == Some(1)
            && cluster.counter(stays, "replica.voters") == 4
    });
    cluster.comes_to_have(new, leader);
    cluster.asks(leader, &["remove", &goes_host.to_string()]).must_succeed();
    eventually("three voters", || cluster.counter(stays, "replica.voters") == 3);
    cluster.nodes[goes].kill9();

    // The vote of the new node counts.
    cluster.settle(new);
    cluster.nodes[leader].kill9();
    let (next, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    assert!([stays, new].contains(&next), "{next}");
    alfa.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
}

#[test]
fn hosts_that_all_have_the_market_file_become_one_cluster() {
    assert_eq!(start_with_market_files(&[1, 2, 3]), [1]);
}

#[test]
fn any_host_founds_the_cluster_if_it_alone_has_the_market_file() {
    assert_eq!(start_with_market_files(&[2]), [2]);
}

#[test]
fn a_pause_of_the_only_voter_ends_no_session() {
    let cluster = Cluster::unstarted("");
    let node = Node::start_at(cluster.site(&Setup::default(), QUICK_MS, [&[1], &[]]));
    let mut alfa = Broker::with_a_bid(&node);
    node.suspend();
    thread::sleep(Duration::from_millis(QUICK_MS.into()) * 4);
    node.signal("CONT");
    alfa.bids(100, "ACME", "24.00");
}

#[test]
fn a_founder_is_not_stopped_by_a_late_answer_of_an_empty_host() {
    let cluster = Cluster::unstarted("");
    let launch = |host| {
        let setup = Setup { host, ..Setup::default() };
        Node::launch_at(cluster.site(&setup, FAILOVER_MS / 2, [&[1, 2, 3], &[]]))
    };
    let joiner = launch(2);
    eventually("it runs", || counter(&joiner.site.logs, "replica.host") == Some(2));
    // The founder asks for seconds, so the clock gives it a later incarnation when it starts.
    joiner.suspend();
    let founder = launch(1);
    eventually("it has a log", || counter(&founder.site.logs, "replica.committed_index") > Some(0));
    joiner.signal("CONT");
    founder.awaits_ready();
    eventually("both nodes vote", || joiner.stat("replica.voters") == 2);
}

#[test]
fn a_founder_that_is_stopped_before_its_market_writes_it_with_its_first_secrets() {
    let cluster = Cluster::unstarted("");
    let launch = |host| {
        let setup = Setup { host, ..Setup::default() };
        Node::launch_at(cluster.site(&setup, FAILOVER_MS / 2, [&[1, 2, 3], &[]]))
    };
    let mut founder = launch(1);
    eventually("it has a log", || counter(&founder.site.logs, "replica.committed_index") > Some(0));
    let [market, secrets] =
        [founder.site.market(), founder.site.secrets()].map(|path| path.display().to_string());
    let first_secrets = std::fs::read_to_string(format!("{secrets}.unconfirmed")).unwrap();
    founder.kill9();
    founder.launch(&["--market", &market, "--secrets", &secrets]);
    founder.site.await_log_times("starting as a node of the cluster", 2);
    founder.stop_in_order();
    founder.launch(&["--market", &market, "--secrets", &secrets]);
    let _joiner = launch(2);
    founder.awaits_ready();
    assert_eq!(std::fs::read_to_string(&secrets).unwrap(), first_secrets);
    let _alfa = Broker::with_a_bid(&founder);
}

/// Starts three voters, the highest first. Returns the hosts that made secrets for a market.
fn start_with_market_files(hosts: &[u32]) -> Vec<u32> {
    let cluster = Cluster::unstarted("");
    let nodes = [3, 2, 1].map(|host| {
        let setup = Setup { host, ..Setup::default() };
        let mut site = cluster.site(&setup, FAILOVER_MS / 2, [&[1, 2, 3], &[]]);
        site.founds = hosts.contains(&host);
        (host, Node::launch_at(site))
    });
    for (_, node) in &nodes {
        node.awaits_ready();
        eventually("three nodes vote", || node.stat("replica.voters") == 3);
    }
    nodes.iter().filter(|(_, node)| node.site.secrets().exists()).map(|(host, _)| *host).collect()
}

#[test]
fn a_member_is_not_removed_if_the_rest_is_no_quorum() {
    // A leader counts a node as down after three of its election timeouts. With these short ones,
    // either of the remaining nodes may lead.
    let mut cluster = Cluster::new("", [QUICK_MS; 2], &Setup::default());
    cluster.nodes[2].kill9();
    let (done, said) = wait_for("a leader knows that the node is down", || {
        let leader = (0..2).find(|at| cluster.counter(*at, "replica.leads") > 0)?;
        cluster.command(leader, "status").find("host 3 votes; no messages")?;
        let answer = cluster.asks(leader, &["remove", &(2 - leader).to_string()]);
        (!answer.1.contains("does not lead")).then_some(answer)
    });
    assert!(
        !done && said.contains("1 of 2 voters would be reachable, which is no quorum"),
        "{said}"
    );
}

#[test]
fn a_quorum_lost_for_good_is_given_up_by_naming_the_lost_hosts() {
    // A restart makes a node forget the others at once.
    give_up_quorum(|node| {
        node.kill9();
        node.launch(&[]);
    });
}

/// Kills both followers, and continues with the leader after `meanwhile`.
fn give_up_quorum(meanwhile: fn(&mut Node)) {
    let mut cluster = Cluster::new("", [FAILOVER_MS; 2], &Setup::default());
    let leader = traded(&cluster);
    let lost = [(leader + 1) % 3, (leader + 2) % 3];
    for node in lost {
        cluster.nodes[node].kill9();
    }
    eventually("the leader steps down", || cluster.counter(leader, "replica.leader") == 0);
    let [one, other] = lost.map(|node| (node + 1).to_string());
    meanwhile(&mut cluster.nodes[leader]);
    eventually("the host that is not named is missed", || {
        let (done, said) = cluster.asks(leader, &["recover-quorum", "--lost", &one]);
        assert!(!done, "{said}");
        said.contains("do not answer") && !said.contains("hosts [4]")
    });
    let (done, said) =
        cluster.asks(leader, &["recover-quorum", "--lost", &one, "--lost", &other, "--lost", "4"]);
    assert!(done && said.contains("are lost") && said.contains("restarts by itself"), "{said}");
    // A single node does not serve brokers. The lost nodes return without data.
    for node in lost {
        cluster.nodes[node].site.founds = false;
        cluster.empty(node);
        cluster.rejoin(node, &[]);
    }
    cluster.greeted();
}

#[test]
fn all_nodes_are_upgraded_one_by_one_without_losing_a_message() {
    let mut cluster = Cluster::start(Logs::InMemory);
    let old = traded(&cluster);
    let caught_up = |cluster: &Cluster, node: usize, leader: usize| {
        cluster.comes_to_have(node, leader);
        cluster.await_vote(node);
    };
    for follower in (0..3).filter(|node| *node != old) {
        cluster.nodes[follower].stop_in_order();
        cluster.nodes[follower].start_again();
        caught_up(&cluster, follower, old);
    }
    cluster.command(old, "transfer");
    eventually("the leader hands over", || cluster.counter(old, "replica.leads") == 0);
    let (new, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    assert_ne!(new, old);
    alfa.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    alfa.next_ref = 2;
    cluster.nodes[old].stop_in_order();
    cluster.nodes[old].start_again();
    caught_up(&cluster, old, new);
    alfa.bids(5, "ACME", "23.00");
    // The cluster activates a version that all nodes know, and refuses others.
    eventually("all versions are known", || cluster.asks(new, &["activate", "1"]).0);
    cluster.asks(new, &["activate", "99"]).must_fail_with("version 99 is not supported by nodes");
    cluster.asks(old, &["activate", "1"]).must_fail_with("does not lead");
    cluster.comes_to_have(old, new);
}

#[test]
fn a_node_is_ready_once_there_is_a_quorum_and_followers_name_the_leader() {
    let mut cluster = Cluster::start(Logs::InMemory);
    let leader = traded(&cluster);
    for node in &mut cluster.nodes {
        node.stop_in_order();
    }
    // The node starts as from a service file, with the arguments of its first start.
    let site = &cluster.nodes[0].site;
    let [market, secrets] = [site.market(), site.secrets()].map(|path| path.display().to_string());
    cluster.nodes[0].launch(&["--market", &market, "--secrets", &secrets]);
    // The last values of its earlier run may name host 2, too.
    eventually("the node answers", || {
        let said = cluster.asks(0, &["status"]).1;
        said.contains("host 2") && !said.contains("its last values")
    });
    let alone = cluster.command(0, "status");
    assert!(alone.contains("hears no leader"), "{alone}");
    assert!(
        alone.contains("host 2 votes; no messages") && alone.contains("host 3 votes; no messages"),
        "{alone}"
    );
    assert!(!cluster.nodes[0].said_something(), "{leader} led");
    for node in &mut cluster.nodes[1..] {
        node.launch(&[]);
    }
    cluster.nodes.iter().for_each(Node::awaits_ready);

    let (leader, _alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    let follower = (leader + 1) % 3;
    let follows = format!("follows host {}, has every frame", leader + 1);
    eventually("the leader sees it", || cluster.command(leader, "status").contains(&follows));
    let halts = |node: usize| {
        let words = ["market", "halt", "--port", "OPER01", "--secrets", &secrets, "--config"];
        run(rialto().args(words).arg(cluster.nodes[node].site.config()))
    };
    halts(follower).must_fail_with(&format!("host {} leads", leader + 1));
    halts(leader).must_succeed();
}

mod long {
    use super::*;

    #[test]
    fn a_running_node_gives_up_its_quorum_once_the_lost_hosts_have_been_silent_for_long() {
        give_up_quorum(|_| ());
    }

    #[test]
    fn when_all_nodes_lost_their_memory_an_operator_continues_with_the_longest_log() {
        let mut cluster = Cluster::start(Logs::BehindOnDisk);
        let leader = traded(&cluster);
        let session = cluster.login("ALFA01", SessionId::BLANK, 1).1.client.session();
        cluster.asks(leader, &["recover-quorum"]).must_fail_with("the quorum is not lost");
        for node in &mut cluster.nodes {
            node.kill9();
            lose_power(node);
        }
        for node in &mut cluster.nodes[..2] {
            node.launch(&[]);
        }
        // The third node may have a longer log.
        cluster.asks(0, &["recover-quorum"]).must_fail_with("hosts [3, 4] do not answer");
        cluster.nodes[2].launch(&[]);
        let mut said = Vec::new();
        eventually("one of the nodes recovers the quorum", || {
            // The learner never ran, so it must be declared lost.
            said = (0..3).map(|at| cluster.asks(at, &["recover-quorum", "--lost", "4"])).collect();
            said.iter().any(|(done, _)| *done)
        });
        eventually("three vote again", || {
            (0..3).all(|at| {
                cluster.counter_if_any(at, "replica.voters") == Some(3)
                    && cluster.counter_if_any(at, "replica.votes") == Some(1)
            })
        });
        // The day continues under another session, because the last messages may be lost.
        let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
        assert!(alfa.client.session() > session, "{said:?}");
        alfa.buys(5, "ACME", "23.00");
        alfa.must_hear(&["system S", "accepted #1 B 5 ACME 23.00"]);
        for other in (0..3).filter(|other| *other != leader) {
            cluster.comes_to_have(other, leader);
        }
    }
}
