//! Clusters whose leader sends commands to a multicast group, `cluster.group`.

use rialto::types::SessionId;
use rialto_harness::{FAILOVER_MS, Node, Port, STEADY_MS, Setup, eventually};

use crate::cluster::failover::Cluster;

/// The key for a group that only this test uses.
fn group(port: &Port, last: u8) -> String {
    format!("group = '239.255.74.{last}:{}'", port.address.port())
}

#[test]
fn commands_go_once_to_the_group_also_from_the_next_leader() {
    let port = Port::claim();
    let mut cluster = Cluster::new(&group(&port, 1), [STEADY_MS, FAILOVER_MS], &Setup::default());
    let (first, mut alfa) = cluster.traded();
    eventually("both followers hear the group", || cluster.counter(first, "link.group_hosts") == 2);
    let multicasts = cluster.counter(first, "link.multicasts");
    for _ in 0..20 {
        alfa.bids(100, "ACME", "24.00");
    }
    eventually("the group is used", || {
        cluster.counter(first, "link.multicasts") >= multicasts + 20
    });
    cluster.nodes[first].kill9();
    let (next, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 22);
    alfa.must_hear(&["accepted #21 B 100 ACME 24.00"]);
    alfa.next_ref = 22;
    alfa.bids(100, "ACME", "24.00");
    eventually("one follower hears the group", || cluster.counter(next, "link.group_hosts") == 1);
    cluster.restart_behind(first, next);
    eventually("both hear it again", || cluster.counter(next, "link.group_hosts") == 2);
    cluster.stop();
}

/// Starts three voters, of which `adapt` changes the third, and has the quorum depend on that one.
fn trade_beside(adapt: impl Fn(&mut rialto_harness::Site, &Port)) {
    let port = Port::claim();
    let mut cluster = Cluster::unstarted("");
    let site = |host| {
        let mut site =
            cluster.site(&Setup { host, ..Setup::default() }, STEADY_MS, [&[1, 2, 3], &[]]);
        match host {
            3 => adapt(&mut site, &port),
            _ => site.configure(&format!("cluster.{}", group(&port, 1))),
        }
        site
    };
    cluster.nodes = Node::start_cluster([1, 2, 3].map(site).into());
    cluster.nodes[0].site.await_log("host 3 does not receive the multicast group 239.255.74.1:");
    eventually("one follower hears the group", || cluster.counter(0, "link.group_hosts") == 1);
    let (leader, mut alfa) = cluster.traded();
    eventually("the other follower learns who has lost the multicast", || {
        cluster.counter(1, "replica.multicast_lost_host") == 3
    });
    cluster.comes_to_have(1, leader);
    cluster.nodes[1].kill9();
    for _ in 0..20 {
        alfa.bids(100, "ACME", "24.00");
    }
    cluster.comes_to_have(2, leader);
    let unknown = ["link.malformed", "link.strangers", "replica.unreadable"];
    assert_eq!(unknown.map(|name| cluster.counter(2, name)), [0; 3]);
}

#[test]
fn a_host_that_does_not_receive_the_group_is_named_and_gets_its_own_copy() {
    trade_beside(|site, port| site.configure(&format!("cluster.{}", group(port, 2))));
}

#[cfg(feature = "aeron")]
#[test]
fn every_host_names_a_follower_that_does_not_receive_aerons_multicast() {
    use rialto_harness::Scratch;

    let port = Port::claim();
    let shared = Scratch::in_memory();
    let mut cluster = Cluster::unstarted("");
    let site = |host| {
        let site = cluster.site(&Setup { host, ..Setup::default() }, STEADY_MS, [&[1, 2, 3], &[]]);
        let group = group(&port, if host == 3 { 5 } else { 3 });
        let directory = shared.file(&host.to_string());
        site.configure(&format!(
            "cluster.transport = 'aeron'\ncluster.aeron = {{ {group}, directory = '{directory}' }}"
        ));
        site
    };
    cluster.nodes = Node::start_cluster([1, 2, 3].map(site).into());
    let (leader, _alfa) = cluster.traded();
    assert_eq!(leader, 0);
    eventually("host 2 gets multicast, and host 3 has lost it", || {
        let of = |slot, name| cluster.counter(leader, &format!("link.follower.{slot}.{name}"));
        let state = |slot| ["host", "multicast", "multicast_lost"].map(|name| of(slot, name));
        [state(0), state(1)] == [[2, 1, 0], [3, 0, 1]]
            && of(1, "resent_frames") > 0
            && cluster.counter(leader, "link.group_hosts") == 1
            && cluster.counter(leader, "link.multicasts") > 0
    });
    for (at, node) in cluster.nodes.iter().enumerate() {
        let run = |words: &[&str]| {
            let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_rialto"));
            let output = command.args(words).arg("--config").arg(node.site.config()).output();
            String::from_utf8(output.unwrap().stdout).unwrap()
        };
        let named = if at == 2 { "this host " } else { "host 3 " };
        eventually("the status names the host", || {
            let is_named = |line: &str| line.starts_with(named) && line.contains("lost the multi");
            run(&["cluster", "status"]).lines().any(is_named)
        });
        eventually("the doctor names the host", || {
            run(&["doctor", "--json"]).contains("host 3 has lost the multicast of host 1")
        });
    }
}

mod long {
    use std::process::Command;

    use rialto_harness::prints;

    #[test]
    fn a_node_of_the_last_release_follows_a_leader_with_a_group() {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/program.sh");
        let release = prints(&mut Command::new(script));
        super::trade_beside(|site, _| site.program = Some(release.trim().into()));
    }
}
