//! A fourth host that observes a cluster of three: it stores and verifies everything, lets other
//! programs read its logs, and never votes.

use std::fs;
use std::path::Path;

use rialto::types::SessionId;
use rialto_harness::{
    Logs, Node, Outcome as _, QUICK_MS, Setup, eventually, fails, must_say, prints, rialto,
    succeeds,
};

use crate::cluster::failover::Cluster;
use crate::cluster::images;
use crate::storage::retention::{Flood, setup};

/// Number of commands between two comparisons of state hashes.
const SAMPLE_INTERVAL: u64 = 65_536;
/// Maximum number of bursts until a log has more commands than that.
const BURSTS_MAX: u32 = 80;

fn observed() -> Setup {
    Setup { observes: true, ..Setup::default() }
}

/// The output of a `rialto log` command, which must succeed.
fn log(words: &[&str], directory: &Path) -> String {
    succeeds(rialto().arg("log").args(words).arg(directory))
}

/// An observer joins late, its logs are read while it follows, leaders are replaced, and the
/// observer itself is killed.
fn follows_whoever_leads(mut cluster: Cluster) {
    let (leader, mut alfa) = cluster.traded();
    let observer = cluster.start_learner();
    cluster.comes_to_have(observer, leader);
    eventually("the observer is a learner", || cluster.counter(observer, "replica.learners") == 1);

    // Other processes read both logs while the observer writes them.
    for _ in 2..=50 {
        alfa.bids(100, "ACME", "24.00");
    }
    cluster.comes_to_have(observer, leader);
    let site = &cluster.nodes[observer].site;
    let events = log(&["dump", "--quiet"], &site.events());
    assert_eq!(events.lines().filter(|line| line.contains(" Accepted ")).count(), 50);
    log(&["replay"], &site.commands());
    log(&["verify"], &site.commands());

    cluster.nodes[leader].kill9();
    let (next, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 51);
    alfa.must_hear(&["accepted #50 B 100 ACME 24.00"]);
    alfa.next_ref = 51;
    alfa.bids(5, "ACME", "23.00");
    cluster.comes_to_have(observer, next);

    cluster.nodes[observer].kill9();
    alfa.bids(6, "ACME", "23.00");
    cluster.restart_behind(observer, next);
    assert_eq!(cluster.counter(observer, "replica.votes"), 0);
    cluster.restart_behind(leader, next);
    cluster.stop();
}

#[test]
fn an_observer_follows_every_leader_and_its_logs_can_be_read() {
    follows_whoever_leads(Cluster::start_with(&observed()));
}

#[test]
fn a_damaged_log_of_an_observer_is_repaired_from_the_others() {
    let mut cluster = Cluster::start_with(&Setup { logs: Logs::OnDisk, ..observed() });
    let (leader, _) = cluster.traded();
    let observer = cluster.start_learner();
    cluster.comes_to_have(observer, leader);
    cluster.nodes[observer].kill9();
    cluster.flip_a_bit(observer);
    cluster.nodes[observer].start_again();
    cluster.comes_to_have(observer, leader);
    cluster.stop();
}

#[test]
fn an_observer_never_votes_or_leads_even_on_request() {
    let mut cluster = Cluster::steady(Logs::InMemory);
    let (leader, _) = cluster.traded();
    // As if the operator had forgotten the option for a host that only learns.
    cluster.asks(leader, &["add", &cluster.host(5)]).must_succeed();
    let site = cluster.site(&Setup { host: 5, ..observed() }, QUICK_MS, [&[1, 2, 3], &[5, 4]]);
    cluster.nodes.push(Node::start_at(site));
    let observer = cluster.nodes.len() - 1;
    cluster.comes_to_have(observer, leader);
    eventually("the observer is admitted", || cluster.counter(leader, "replica.learners") == 1);
    // A host that may vote joins later, and the leader promotes it past the observer.
    let voter = (leader + 1) % 3;
    cluster.nodes[voter].kill9();
    fs::remove_dir_all(&cluster.nodes[voter].site.logs).unwrap();
    cluster.rejoin(voter, &["--new-incarnation"]);
    cluster.comes_to_have(observer, leader);
    for node in [leader, observer] {
        eventually("the promotion is known", || cluster.counter(node, "replica.voters") >= 3);
        assert_eq!(cluster.counter(node, "replica.learners"), 1);
        assert_eq!(cluster.counter(node, "replica.voters"), 3);
    }
    assert_eq!(cluster.counter(observer, "replica.votes"), 0);

    // Without the other nodes the observer starts no election, even on request.
    for node in &mut cluster.nodes[..3] {
        node.kill9();
    }
    let term = cluster.counter(observer, "replica.term");
    let lost = ["1", "2", "3", "4"].map(|host| ["--lost", host]);
    let recover = [&["recover-quorum"], lost.as_flattened()].concat();
    for words in [&["promote"][..], &recover] {
        cluster.asks(observer, words).must_fail_with("this node only observes");
    }
    assert_eq!(cluster.counter(observer, "replica.term"), term);
}

#[test]
fn a_node_started_in_the_wrong_role_is_told_what_to_change() {
    let mut cluster = Cluster::start_with(&observed());
    let voter = cluster.nodes[0].site.config();
    let said = fails(rialto().arg("observe").arg("--config").arg(&voter));
    must_say(
        &said,
        &["cluster.members = { host = 1, address = ", "move this line to cluster.learners"],
    );
    // It is not enough to change the configuration file of a voter.
    let leader = cluster.login("ALFA01", SessionId::BLANK, 1).0;
    let voter = (leader + 1) % 3;
    cluster.await_vote(voter);
    cluster.nodes[voter].stop_in_order();
    let file = cluster.nodes[voter].site.config();
    let text = fs::read_to_string(&file).unwrap();
    let [own, other] = [voter + 1, 4].map(|host| format!("host = {host}\n"));
    let text = text.replace(&own, "NEITHER").replace(&other, &own).replace("NEITHER", &other);
    fs::write(&file, text).unwrap();
    let said = fails(rialto().arg("observe").arg("--config").arg(&file));
    must_say(&said, &["has a vote that the cluster needs"]);

    let observer = cluster.start_learner();
    let file = cluster.nodes[observer].site.config();
    let said = fails(rialto().arg("run").arg("--config").arg(&file));
    must_say(&said, &["start it with `rialto observe`"]);
    let said = prints(rialto().args(["config", "check"]).arg(&file));
    must_say(&said, &["observer     serves no participants"]);
    must_say(&said, &["cluster      voters [1, 2, 3], learners [4]; UDP unicast over kernel"]);
}

mod long {
    use super::*;

    #[test]
    fn an_observer_takes_an_image_and_reports_up_to_where_its_state_equals_the_others() {
        let mut cluster = images::cluster(&Setup { observes: true, ..setup() });
        let number = images::flood(&cluster, 0);
        let observer = cluster.start_learner();
        images::begins_with_an_image(&cluster, observer);
        let mut flood = Flood::login(&cluster.nodes[0], number);
        let confirmed = |cluster: &Cluster| {
            let text = cluster.nodes[observer].site.log_text();
            text.lines().any(|line| line.contains("observing") && line.contains("at sequence 65"))
        };
        for _ in 0..BURSTS_MAX {
            flood.burst();
            if u64::from(flood.number) > SAMPLE_INTERVAL {
                break;
            }
        }
        eventually("the observer reports the equal state", || confirmed(&cluster));
        let text = cluster.nodes[observer].site.log_text();
        let said = text.lines().rfind(|line| line.contains("observing")).unwrap();
        must_say(said, &["position=", "frames=", "behind=", "leader=1"]);
        let books: Vec<_> = cluster.nodes.iter_mut().map(Node::stop_in_order).collect();
        assert!(books.iter().all(|other| *other == books[0]));
    }

    #[cfg(feature = "aeron")]
    #[test]
    fn over_aeron_an_observer_follows_every_leader_and_its_logs_can_be_read() {
        let (_drivers, cluster) = crate::cluster::failover::over_aeron(true, &observed());
        follows_whoever_leads(cluster);
    }
}
