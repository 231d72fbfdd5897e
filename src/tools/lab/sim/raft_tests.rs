//! The duties that raft-rs leaves to its caller, one in each test.

use std::assert_matches;

use raft::eraftpb::{Entry, Message, MessageType};
use rialto_consensus::{
    Body, Change, Codec, FrameLog as _, JumpLimit, Members, Moment, Node, NodeFailure, NodeId,
    NodeParts, Packet, Proposed, STAGING_BYTES_MAX, Serials, Settings, Timing,
};
use rialto_protocol::types::{Cause, ClusterKey, FrameKind, Line};
use zerocopy::IntoBytes as _;

use super::disk::SimLog;
use super::host::SimNode;
use super::images::SimImages;
use super::network::SimTransport;
use super::*;

const KEY: ClusterKey = ClusterKey::new([3; ClusterKey::BYTES]);
const NOW: Moment = Moment { monotonic: Nanos(1), wall: Nanos(1) };

/// Host 2 of three, with an empty log.
fn second_of_three() -> SimNode {
    node_of(2, &[1, 2, 3], Durability::Memory)
}

/// Host `host` of a cluster of `voters`, with an empty log.
fn node_of(host: u32, voters: &[u32], durability: Durability) -> SimNode {
    member_of(host, Members::first(voters, &[]), durability)
}

fn member_of(host: u32, members: Members, durability: Durability) -> SimNode {
    let settings = Settings {
        cluster: 1,
        key: KEY,
        id: NodeId::first(host),
        voters: members.voters.iter().map(|it| it.host).collect(),
        learners: Vec::new(),
        payload: PayloadMode::Multicast,
        durability,
        campaigns: true,
        observes: false,
        supports: 1,
        timing: Timing::default(),
        staging_bytes_max: STAGING_BYTES_MAX,
        seed: 1,
    };
    let control = ControlFile::of(members);
    let mut log = SimLog::new();
    log.fuse = control.fuse.clone();
    Node::open(NodeParts {
        settings,
        log,
        images: Box::<SimImages>::default(),
        control,
        probed_mtu: None,
        first_image_source: 0,
        now: NOW,
    })
    .unwrap()
}

fn heartbeat(from: NodeId, to: NodeId, commit: u64) -> Vec<u8> {
    let mut message = Message::default();
    message.set_msg_type(MessageType::MsgHeartbeat);
    (message.from, message.to, message.term) = (from.raft(), to.raft(), 1);
    message.commit = commit;
    let mut bytes = Vec::new();
    let packet = Packet { from, to: Some(to), body: Body::Raft(message) };
    Codec::new(1, &KEY).encode(&packet, 1, &mut bytes);
    bytes
}

#[test]
fn messages_from_or_to_earlier_incarnations_are_dropped() {
    let (first, here) = (NodeId::first(1), NodeId::first(2));
    // Only a committed change replaces an incarnation.
    let mut members = Members::first(&[1, 2, 3], &[]);
    members.voters[0] = first.next();
    let (mut node, mut out) = (member_of(2, members, Durability::Memory), SimTransport::default());
    node.receive(NOW, &heartbeat(first.next(), here, 0), &mut out).unwrap();
    assert_eq!((node.leader(), node.counters().stale_incarnation), (Some(first.next()), 0));
    node.receive(NOW, &heartbeat(first, here, 0), &mut out).unwrap();
    node.receive(NOW, &heartbeat(first.next(), here.next(), 0), &mut out).unwrap();
    assert_eq!((node.leader(), node.counters().stale_incarnation), (Some(first.next()), 2));
}

#[test]
fn a_node_that_lacks_a_committed_frame_gives_up_its_incarnation() {
    let (mut node, mut out) = (second_of_three(), SimTransport::default());
    let lost = heartbeat(NodeId::first(1), NodeId::first(2), 10);
    let failure = node.receive(NOW, &lost, &mut out).unwrap_err();
    assert_matches!(failure, NodeFailure::Moved { index: 0 }, "{failure}");
    assert!(node.control().is_renounced && out.queues().sent.iter().all(|it| it.1[5] != 4));
}

#[test]
fn a_single_voter_leads_again_only_once_its_log_is_durable() {
    let (mut node, mut out) = (node_of(1, &[1], Durability::Disk), SimTransport::default());
    let tick = Timing::default().tick;
    let mut now = NOW;
    let mut passes = |node: &mut SimNode, out: &mut SimTransport, ticks: usize, is_fast: bool| {
        for _ in 0..ticks {
            let monotonic = now.monotonic.after(tick);
            now = Moment { monotonic, wall: monotonic };
            node.do_work(now, out).unwrap();
            if is_fast {
                node.log_mut().sync_now();
            }
        }
        now
    };
    let elections = 10 * Timing::default().election_ticks;
    let now = passes(&mut node, &mut out, elections, true);
    assert!(node.is_serving());
    let term = node.term();

    // The node resigns while a part of its log is not durable.
    let proposed = node.propose(now, 1, vec![Line::ZERO], &mut out).unwrap();
    assert_matches!(proposed, Proposed::Appended { .. });
    node.resign(now, &mut out).unwrap();
    let now = passes(&mut node, &mut out, elections, false);
    node.campaign(now, &mut out).unwrap().unwrap();
    assert_eq!((node.is_leader(), node.term()), (false, term));

    passes(&mut node, &mut out, elections, true);
    assert!(node.is_serving() && node.term() > term);
}

/// Three voters that commit on disks, after a second without faults. Host 1 leads.
fn three() -> World {
    let durability = Durability::Disk;
    let mut world = World::new(Plan { voters: 3, learners: 0, durability, ..Plan::lags(1, 0) });
    world.calm = true;
    pass(&mut world, 1_000);
    assert_eq!(world.leader(), Some(1));
    world
}

fn pass(world: &mut World, millis: u64) {
    world.run_until(world.now.after(Nanos::from_millis(millis)));
    assert_eq!(world.checks.violations, [""; 0]);
}

fn node(world: &mut World, host: u32) -> &mut SimNode {
    world.host_mut(host).node_mut().unwrap()
}

#[test]
fn a_node_without_a_vote_does_not_campaign() {
    for voters in [&[][..], &[1]] {
        let (mut node, mut out) = (node_of(2, voters, Durability::Memory), SimTransport::default());
        node.campaign(NOW, &mut out).unwrap().unwrap();
        assert_eq!((node.term(), out.queues().sent.len()), (0, 0));
    }
}

#[test]
fn a_vote_is_saved_before_it_is_sent() {
    let mut request = Message::default();
    request.set_msg_type(MessageType::MsgRequestVote);
    let (from, to, mut bytes) = (NodeId::first(1), NodeId::first(2), Vec::new());
    (request.from, request.to, request.term) = (from.raft(), to.raft(), 1);
    let codec = Codec::new(1, &KEY);
    codec.encode(&Packet { from, to: Some(to), body: Body::Raft(request) }, 1, &mut bytes);
    for (writes, expected) in [(1, (0, false)), (2, (from.raft(), false)), (0, (from.raft(), true))]
    {
        let (mut node, mut out) = (second_of_three(), SimTransport::default());
        node.log().fuse.set(writes);
        assert_eq!(node.receive(NOW, &bytes, &mut out).is_ok(), writes == 0);
        let is_vote =
            |sent: &(_, Vec<u8>)| matches!(codec.decode(&sent.1).unwrap().body, Body::Raft(_));
        let has_voted = out.queues().sent.iter().any(is_vote);
        assert_eq!((node.into_parts().1.state.vote, has_voted), expected);
    }
}

#[test]
fn a_restarted_node_applies_every_change_that_a_later_one_proves_committed() {
    let mut world = three();
    world.host_mut(3).stalled_until = Nanos::from_secs(9);
    for host in [8, 9] {
        assert!(node(&mut world, 1).propose_changes(&[Change::Learner(NodeId::first(host))]));
        pass(&mut world, 200);
    }
    assert_eq!(node(&mut world, 3).members().learners, []);
    world.numbers().for_each(|host| world.stop(host));
    world.start(3);
    pass(&mut world, 500);
    assert_eq!(node(&mut world, 3).members().learners, [NodeId::first(8)]);
}

#[test]
fn a_leader_steps_down_when_it_applies_its_own_removal() {
    let mut world = three();
    let own = world.host(1).id;
    assert!(node(&mut world, 1).propose_changes(&[Change::Dismiss(own)]));
    pass(&mut world, 1_000);
    assert!(!node(&mut world, 1).is_leader());
    assert_eq!(world.serving().unwrap().members().voters.len(), 2);
}

#[test]
fn a_change_that_raft_would_drop_in_silence_is_refused() {
    let mut world = three();
    let (leader, learner) = (node(&mut world, 1), [Change::Learner(NodeId::first(8))]);
    assert!(!leader.propose_changes(&[]), "there is no joint membership to leave");
    assert!(leader.propose_changes(&learner));
    assert!(!leader.propose_changes(&learner), "one at a time");
}

#[test]
fn a_former_leader_campaigns_while_its_disk_lacks_frames_that_it_committed() {
    let mut world = three();
    world.host_mut(1).stalled_until = Nanos::from_secs(20);
    pass(&mut world, 10_000);
    world.stop(2);
    world.stop(3);
    pass(&mut world, 1_000);
    let former = node(&mut world, 1);
    assert!(!former.is_leader() && former.committed() > former.log().synced() + 400);
}

#[test]
fn a_former_leader_is_elected_again_after_its_log_retired_frames_that_raft_had_not_applied() {
    let mut world = three();
    world.host_mut(1).stalled_until = Nanos::from_secs(5);
    pass(&mut world, 1_000);
    world.stop(2);
    world.stop(3);
    pass(&mut world, 1_000);
    let former = node(&mut world, 1);
    let committed = former.committed();
    assert!(!former.is_leader() && committed > former.log().synced());

    // The frames become durable and are retired between two duty cycles.
    former.log_mut().retire(committed);
    pass(&mut world, 3_000);
    // Only host 1 can win, because its log also has frames that were never committed.
    world.start(2);
    pass(&mut world, 1_000);
    assert!(node(&mut world, 1).is_serving());
}

#[test]
fn a_jump_beyond_the_limit_waits_for_a_confirmation_of_that_time() {
    let (mut node, mut out) = (node_of(1, &[1], Durability::Memory), SimTransport::default());
    let day = |days: u64| Nanos::from_secs(days * 86_400);
    for (confirmed, leads) in [(Nanos::ZERO, false), (day(300), false), (day(100), true)] {
        node.set_jump_limit(JumpLimit { longest: Some(day(4)), confirmed });
        node.campaign(Moment { wall: day(100), ..NOW }, &mut out).unwrap().unwrap();
        assert_eq!((node.is_leader(), node.log().chain().index > 0), (leads, leads));
    }
}

#[test]
fn changes_that_are_applied_again_may_pass_through_a_membership_without_voters() {
    let [one, two] = [1, 2].map(NodeId::first);
    let (mut node, mut out) = (node_of(3, &[2], Durability::Memory), SimTransport::default());
    let (codec, mut chain, mut bytes) = (Codec::new(1, &KEY), *node.log().chain(), Vec::new());
    let mut serials = Serials::new(NOW.wall);
    for (index, change) in
        (1..).zip([Change::Learner(two), Change::Voter(two), Change::Remove(one)])
    {
        let (cause, lines) =
            (Cause { index, term: 1, time: Nanos(index) }, Change::payload(&[change]));
        let header = chain.seal(FrameKind::ConfChange, cause, 0, &lines);
        let mut append = Message::default();
        append.set_msg_type(MessageType::MsgAppend);
        (append.term, append.index, append.log_term, append.commit) =
            (1, index - 1, (index > 1).into(), index);
        append
            .mut_entries()
            .push(Entry { data: header.as_bytes().to_vec().into(), ..Entry::default() });
        for body in [Body::Frame { header, payload: Line::bytes(&lines) }, Body::Raft(append)] {
            codec.encode(
                &Packet { from: two, to: Some(node.id()), body },
                serials.take(),
                &mut bytes,
            );
            node.receive(NOW, &bytes, &mut out).unwrap();
        }
    }
    assert_eq!((node.committed(), node.members()), (3, &Members::first(&[2], &[])));
}
