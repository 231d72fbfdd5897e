//! Tests the number of messages for a commit, hosts that are too old, and replayed messages.

mod cluster;

use rialto_protocol::types::{ClusterKey, FRAME_PAYLOAD_BYTES_MAX, LINE_BYTES, Nanos};

use self::cluster::{Cluster, HOSTS, KEY, Sent, codec};
use super::PayloadMode::{Multicast, Unicast};
use super::{Body, Dropped, Fitness, FrameLog as _, Mismatch, NodeId, Packet};

const MOMENT: Nanos = Nanos::from_millis(50);

/// Each message as "kind from>to".
fn describe(sent: &[Sent]) -> Vec<String> {
    let tell = |message: &Sent| {
        let kind = match message.kind() {
            1 => "append",
            2 => "response",
            11 => "frame+append",
            12 => "notice",
            32 => "frame",
            _ => "other",
        };
        let to = message.to.map_or("all".to_owned(), |to| to.to_string());
        format!("{kind} {}>{to}", message.from)
    };
    sent.iter().map(tell).collect()
}

const FOUR: [&str; 4] = ["frame+append 1>2", "frame+append 1>3", "response 2>1", "response 3>1"];
const THREE: [&str; 3] = ["frame+append 1>all", "response 2>1", "response 3>1"];

fn assert_nothing_dropped(cluster: &Cluster) {
    for node in HOSTS.map(|host| cluster.node(host)) {
        assert_eq!((node.counters().unreadable, node.dropped()), (0, Dropped::default()));
    }
}

#[test]
fn a_frame_takes_four_messages_and_three_by_multicast() {
    let [mut unicast, mut multicast] = [Unicast, Multicast].map(Cluster::new);
    for lines in 1..=100 {
        let sent = unicast.commit(lines);
        assert_eq!(describe(&sent), FOUR);
        assert_eq!(sent[0].bytes, sent[1].bytes, "one encoding and one MAC for both");
        assert_eq!(describe(&multicast.commit(lines)), THREE);
    }
    assert_nothing_dropped(&unicast);
    assert_nothing_dropped(&multicast);
}

#[test]
fn the_quorum_causes_no_message_and_followers_learn_the_commit_by_a_frame_or_a_notice() {
    let mut cluster = Cluster::new(Unicast);
    let [first, ..] = cluster.committed();
    cluster.propose(1);
    cluster.cycle(2);
    assert_eq!(cluster.committed(), [first; 3], "a frame in two logs is not visible yet");
    assert_eq!(describe(&cluster.record(|cluster| cluster.cycle(1))), [""; 0]);
    assert_eq!(cluster.node(1).log().committed(), first + 1);

    cluster.settle();
    assert_eq!(describe(&cluster.commit(1)), FOUR);
    assert_eq!(cluster.committed(), [first + 2, first + 1, first + 1]);
    assert_eq!(cluster.node(1).due().since(cluster.now.monotonic), Nanos::from_micros(200));
    let sent = cluster.record(|cluster| cluster.pass(Nanos::from_millis(1)));
    let mut notices = describe(&sent);
    notices.sort();
    assert_eq!(notices, ["notice 1>2", "notice 1>3"]);
    assert_eq!(cluster.committed(), [first + 2; 3]);
}

#[test]
fn a_burst_of_frames_gets_one_response() {
    let mut cluster = Cluster::new(Unicast);
    let [first, ..] = cluster.committed();
    (0..20).for_each(|_| cluster.propose(3));
    assert_eq!(describe(&cluster.record(Cluster::settle)), FOUR[2..]);
    assert_eq!(cluster.node(1).committed(), first + 20);
}

#[test]
fn the_largest_frame_travels_apart_from_its_append() {
    let mut cluster = Cluster::new(Unicast);
    let lines = FRAME_PAYLOAD_BYTES_MAX / LINE_BYTES;
    assert_eq!(describe(&cluster.commit(lines - 1)), FOUR);
    let sent = cluster.commit(lines);
    assert_eq!(sent.len(), 6);
    assert!(sent.iter().all(|message| message.bytes.len() <= super::MESSAGE_BYTES_MAX));
}

#[test]
fn a_follower_without_the_multicast_gets_its_own_frames_until_it_passes_a_test() {
    let mut cluster = Cluster::new(Multicast);
    cluster.deaf = Some(3);
    cluster.commit(1);
    cluster.pass(MOMENT);
    assert!(describe(&cluster.commit(1)).contains(&"append 1>3".to_owned()));
    cluster.pass(Nanos::from_millis(1));
    assert_eq!(cluster.node(3).committed(), cluster.node(1).committed());
    assert!(describe(&cluster.commit(1)).contains(&"frame 1>3".to_owned()));
    cluster.deaf = None;
    cluster.pass(Nanos::SECOND);
    assert_eq!(
        describe(&cluster.commit(1))[..2],
        [THREE[0], "append 1>3"],
        "the multicast is tested"
    );
    assert_eq!(describe(&cluster.commit(1)), THREE);
}

/// A request to join of `host`, with the envelope of version 1.
fn join_in_version_1(host: u32) -> Vec<u8> {
    let join = Packet { from: NodeId::first(host), to: None, body: Body::Join };
    let mut message = Vec::new();
    // The cluster's number stands where version 2 has the serial number.
    codec().encode(&join, 1, &mut message);
    message[4] = 1;
    message
}

#[test]
fn version_1_names_a_listed_host_once_but_is_no_reason_to_drop_its_other_messages() {
    let mut cluster = Cluster::new(Unicast);
    for host in [3, 3, 9] {
        cluster.post(1, &join_in_version_1(host));
    }
    let sent = cluster.record(|cluster| cluster.cycle(1));
    assert!(sent.is_empty(), "{:?}", describe(&sent));
    cluster.act(1, |node, now, _| {
        assert_eq!(node.take_mismatches(), [(3, Mismatch::EarlierRelease)]);
        assert_eq!(node.earlier_hosts(now.monotonic), 1);
        assert_eq!(node.dropped(), Dropped { repeated: 0, outdated: 2 });
        assert_eq!(node.counters().unreadable, 1);
    });

    // Anyone can forge such a message, so it must not cost the quorum a host.
    cluster.stop(2);
    cluster.commit(1);
}

#[test]
fn a_host_with_short_reports_is_named_once_and_refused_until_it_is_upgraded() {
    let mut cluster = Cluster::new(Unicast);
    cluster.too_old = Some(3);
    for host in HOSTS {
        // Only nodes that know their health ask for reports, and send them.
        cluster.act(host, |node, _, _| node.set_health(Fitness::default(), [0; 32]));
    }
    cluster.pass(Nanos::SECOND);
    for host in [1, 2] {
        cluster.act(host, |node, now, _| {
            assert_eq!(node.take_mismatches(), [(3, Mismatch::EarlierRelease)]);
            assert_eq!(node.earlier_hosts(now.monotonic), 1);
        });
    }

    // Its acknowledgement does not count.
    let disk = cluster.stop(2);
    let before = cluster.node(1).committed();
    cluster.propose(1);
    cluster.settle();
    assert_eq!(cluster.node(1).committed(), before);
    cluster.start(2, disk);

    cluster.too_old = None;
    cluster.pass(Nanos::from_millis(3_500));
    assert_eq!(cluster.node(1).earlier_hosts(cluster.now.monotonic), 0);
    cluster.stop(2);
    cluster.commit(1);
}

/// A container's CPU quota stops a node at the same moment of every 100 ms.
#[test]
fn a_host_that_stands_still_in_step_with_its_election_timeout_still_asks_to_join() {
    for phase in 0..20 {
        let mut cluster = Cluster::new(Unicast);
        cluster.stop(1);
        cluster.pass(Nanos::from_millis(5 * phase));
        let sent = cluster.record(|cluster| {
            for _ in 0..10 {
                cluster.now.monotonic = cluster.now.monotonic.after(Nanos::from_millis(100));
                cluster.cycle(2);
            }
        });
        let joins = sent.iter().filter(|message| (message.kind(), message.to) == (34, Some(1)));
        let joins = joins.count();
        assert!((8..=10).contains(&joins), "{joins} at phase {phase}");
    }
}

#[test]
fn forged_repeated_and_old_messages_are_dropped_and_counted() {
    let mut cluster = Cluster::new(Unicast);
    let frame = cluster.commit(1).remove(0).bytes;
    let counts_after = |cluster: &mut Cluster, message: &[u8]| {
        cluster.post(2, message);
        let sent = cluster.record(|cluster| cluster.cycle(2));
        assert!(sent.iter().all(|hello| hello.kind() == 33), "{:?}", describe(&sent));
        let node = cluster.node(2);
        (node.counters().unreadable, node.dropped().repeated, node.dropped().outdated)
    };
    let mut forged = frame.clone();
    forged[8] ^= 0x80;
    assert_eq!(counts_after(&mut cluster, &forged), (1, 0, 0));
    assert_eq!(counts_after(&mut cluster, &frame), (1, 1, 0));
    assert_eq!(counts_after(&mut cluster, &join_in_version_1(1)), (1, 1, 1));

    // A restart moves the leader's serial numbers far ahead.
    let disk = cluster.stop(1);
    cluster.start(1, disk);
    cluster.pass(Nanos::from_millis(300));
    cluster.act(1, |node, now, out| node.campaign(now, out).unwrap().unwrap());
    cluster.pass(MOMENT);
    assert_eq!(counts_after(&mut cluster, &frame), (1, 1, 2));
}

#[test]
fn replayed_heartbeats_do_not_keep_a_dead_leader_alive() {
    let mut cluster = Cluster::new(Unicast);
    let recorded = cluster.record(|cluster| cluster.pass(MOMENT));
    cluster.stop(1);
    for _ in 0..10 {
        for message in recorded.iter().filter(|message| message.from == 1) {
            cluster.post(message.to.unwrap(), &message.bytes);
        }
        cluster.pass(MOMENT);
    }
    cluster.act(2, |node, now, out| node.campaign(now, out).unwrap().unwrap());
    cluster.settle();
    assert!(cluster.node(2).is_serving());
    assert!(cluster.node(3).dropped().repeated >= 20);
}

#[test]
fn a_host_that_restarts_with_its_clock_set_back_is_heard_again() {
    let mut cluster = Cluster::new(Unicast);
    let disk = cluster.stop(3);
    cluster.now.wall = cluster.now.wall.since(Nanos::from_secs(3_600));
    cluster.start(3, disk);
    cluster.pass(Nanos::from_millis(200));
    assert!(cluster.node(1).dropped().outdated > 0);
    cluster.stop(2);
    cluster.commit(1);
}

#[test]
fn the_key_is_rotated_host_by_host_and_the_old_one_is_then_refused() {
    let (mut cluster, next) = (Cluster::new(Unicast), [8; ClusterKey::BYTES]);
    let old = cluster.commit(1).remove(0).bytes;
    for (in_use, others) in [(KEY, &[next][..]), (next, &[KEY]), (next, &[])] {
        for at in 0..3 {
            cluster.keys[at].adopt(&ClusterKey::ring(in_use, others));
            cluster.pass(MOMENT);
            assert_eq!(describe(&cluster.commit(1)), FOUR);
        }
    }
    assert_nothing_dropped(&cluster);
    cluster.post(2, &old);
    cluster.cycle(2);
    assert_eq!(cluster.node(2).counters().unreadable, 1);
}

#[test]
fn a_leader_hears_its_quorum_by_heartbeats_alone_and_only_while_a_majority_answers() {
    let mut cluster = Cluster::new(Unicast);
    let heard_at = |cluster: &Cluster| cluster.node(1).quorum_heard_at(Nanos::MAX);
    for host in [3, 2] {
        let before = heard_at(&cluster);
        cluster.pass(Nanos::SECOND);
        assert!(heard_at(&cluster) > before);
        drop(cluster.stop(host));
    }
    let before = heard_at(&cluster);
    cluster.pass(Nanos::SECOND);
    assert_eq!(heard_at(&cluster), before);
}
