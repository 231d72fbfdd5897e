//! Operators' requests to the nodes of a cluster, many at once and to a node that hangs.

use std::thread;

use rialto_harness::{Logs, Outcome as _, eventually, must_say, rialto, run};

use crate::cluster::failover::Cluster;

#[test]
fn twenty_monitors_at_once_all_get_an_answer_and_swallow_no_transfer() {
    let cluster = Cluster::start(Logs::InMemory);
    let (leader, _alfa) = cluster.traded();
    let next = (leader + 1) % 3;
    cluster.comes_to_have(next, leader);
    // A node that has just started counts as lagging, and the leader refuses a transfer to it. The
    // leader's count alone could be of the time before that start.
    eventually("the successor finds itself fit", || {
        cluster.counter(next, "health.checked_s") > 0
            && cluster.counter(next, "health.troubles") == 0
    });
    eventually("the leader knows", || cluster.counter(leader, "replica.fit_voters") == 2);
    let config = cluster.nodes[leader].site.config();
    let host = (next + 1).to_string();
    let status = || run(rialto().args(["cluster", "status", "--config"]).arg(&config));
    thread::scope(|scope| {
        for _ in 0..20 {
            scope.spawn(|| must_say(&status().must_succeed(), &[&format!("host {host} votes")]));
        }
        let said = cluster.asks(leader, &["transfer", "--to", &host]).must_succeed();
        must_say(&said, &[&format!("host {host} leads")]);
    });
}

#[test]
fn a_status_that_the_node_does_not_answer_fails() {
    let mut cluster = Cluster::start(Logs::InMemory);
    cluster.nodes[1].suspend();
    cluster.asks(1, &["status"]).must_fail_with("the state of the other hosts is unknown");
    cluster.nodes[1].signal("CONT");
    cluster.asks(1, &["status"]).must_succeed();
    cluster.nodes[1].kill9();
    for words in [&["status"][..], &["status", "--json"]] {
        cluster.asks(1, words).must_fail_with("this host's node is not running");
    }
}
