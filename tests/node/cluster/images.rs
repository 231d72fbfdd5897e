//! Nodes that lack frames which no other node has any more: they take over an image of another node
//! (its snapshots and logs), and then continue like any other node.

use std::collections::BTreeMap;
use std::fs;
use std::thread;
use std::time::Duration;

use rialto::event_store::Control;
use rialto::types::SessionId;
use rialto_harness::{Node, Setup, Site, eventually};

use crate::cluster::failover::Cluster;
use crate::replay::read_log;
use crate::storage::retention::{Flood, first_is_gone, setup};

/// Maximum number of bursts until the first segment must have been removed.
const BURSTS_MAX: u32 = 100;

/// Three nodes, of which the first leads, and a learner that is not running yet.
pub(crate) fn cluster(setup: &Setup) -> Cluster {
    let cluster = Cluster::start_with(setup);
    assert_eq!(cluster.traded().0, 0, "the node that created the market leads first");
    cluster
}

/// Enters orders at the leader until its first command segment is removed.
pub(crate) fn flood(cluster: &Cluster, number: u32) -> u32 {
    let mut flood = Flood::login(&cluster.nodes[0], number);
    for _ in 0..BURSTS_MAX {
        flood.burst();
        if first_is_gone(&cluster.nodes[0].site.commands()) {
            return flood.number;
        }
        thread::sleep(Duration::from_millis(100));
    }
    panic!("no segment was released: {}", cluster.nodes[0].site.log_text());
}

/// Waits until node `at` has started from an image, and checks that its later frames equal the
/// leader's.
#[track_caller]
pub(crate) fn begins_with_an_image(cluster: &Cluster, at: usize) {
    let site = &cluster.nodes[at].site;
    site.await_log("begins with an image");
    let committed = cluster.counter(0, "replica.committed_index");
    eventually("the node catches up", || {
        cluster.counter_if_any(at, "replica.committed_index") >= Some(committed)
    });
    for log in [Site::commands, Site::events] {
        let [theirs, ours] = [0, at].map(|node| read_log(&log(&cluster.nodes[node].site)).0);
        let theirs: BTreeMap<_, _> =
            theirs.iter().map(|(header, payload)| (header.start, (header, payload))).collect();
        let mut common = 0;
        for (header, payload) in &ours {
            if let Some(frame) = theirs.get(&header.start) {
                assert!(*frame == (header, payload), "{header:?}");
                common += 1;
            }
        }
        assert!(common > 10, "{common} frames in common");
    }
    assert!(first_is_gone(&site.commands()));
    assert!(!first_is_gone(&site.events()), "the day's events are all there");
}

#[test]
fn a_node_that_needs_removed_frames_takes_an_image_and_can_lead() {
    let mut cluster = cluster(&setup());
    cluster.nodes[2].kill9();
    let control = cluster.nodes[2].site.disk.join("control/control");
    let life = || Control::read(&control).unwrap().incarnation;
    let before = life();
    let number = flood(&cluster, 0);
    cluster.nodes[2].start_again();
    begins_with_an_image(&cluster, 2);
    assert_eq!(life(), before, "the incarnation stays, because the node lost nothing");
    // A new node takes an image, too.
    let learner = cluster.start_learner();
    begins_with_an_image(&cluster, learner);
    assert_eq!(cluster.counter(learner, "replica.votes"), 0);

    // The node is a full member: it votes while another node is down, and as a leader it replays
    // the day from its beginning.
    cluster.await_vote(2);
    cluster.nodes[1].kill9();
    let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    assert_eq!(leader, 0);
    alfa.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    alfa.next_ref = 2;
    alfa.bids(5, "ACME", "23.00");
    let committed = cluster.counter(0, "replica.committed_index");
    eventually("the order arrives", || cluster.counter(2, "replica.committed_index") >= committed);
    cluster.nodes[1].start_again();
    eventually("the node catches up", || {
        cluster.counter_if_any(1, "replica.committed_index") >= Some(committed)
    });
    cluster.nodes[0].kill9();
    let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    assert_ne!(leader, 0);
    alfa.must_hear(&["system S", "accepted #1 B 100 ACME 24.00", "accepted #2 B 5 ACME 23.00"]);
    cluster.nodes[0].start_again();
    eventually("the old leader follows", || {
        cluster.counter_if_any(0, "replica.leader") == Some(leader as u64 + 1)
    });
    cluster.nodes[0].site.await_log("begins with a snapshot");
    let books: Vec<_> = cluster.nodes.iter_mut().map(Node::stop_in_order).collect();
    assert!(number > 0 && books[1..].iter().all(|other| *other == books[0]));
}

#[test]
fn a_damaged_image_is_not_used_and_another_one_is_taken() {
    let mut cluster = cluster(&setup());
    cluster.nodes[2].kill9();
    flood(&cluster, 0);
    // As if an image had been taken and then damaged on the disk.
    let [from, to] = [0, 2].map(|node| cluster.nodes[node].site.logs.clone());
    let installed = to.join("installed");
    for log in ["commands", "events", "snapshots"] {
        fs::create_dir_all(installed.join(log)).unwrap();
    }
    fs::write(installed.join("description"), b"nonsense").unwrap();
    assert!(from.join("commands").exists());
    cluster.nodes[2].start_again();
    cluster.nodes[2].site.await_log("removed an invalid image");
    begins_with_an_image(&cluster, 2);
    assert!(!installed.exists() && !to.join("incoming").exists());
}
