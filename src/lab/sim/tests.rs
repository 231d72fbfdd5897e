//! Tests a few seeds, and that the checks work: each protection is disabled once, and a check must
//! notice it.

use raft::eraftpb::{Message, MessageType};
use rialto_consensus::{
    Body, Codec, ControlState, Members, Moment, Node, NodeFailure, NodeId, Packet,
    STAGING_BYTES_MAX, Settings, Timing,
};
use rialto_protocol::types::{ClusterKey, Line};

use super::disk::{SimControl, SimLog};
use super::images::SimImages;
use super::network::Outbox;
use super::world::SimNode;
use super::*;

const SECONDS: u64 = 8;

fn plan(seed: u64, sabotage: Sabotage) -> Plan {
    Plan {
        sabotage: Some(sabotage),
        voters: 3,
        learners: 0,
        payload: PayloadMode::Multicast,
        durability: Durability::Memory,
        removes_voters: false,
        blackout: false,
        replaces: false,
        ..Plan::new(seed, SECONDS)
    }
}

/// The first violation found in the seeds from 1 to `seeds` under `sabotage`.
fn first_violation(sabotage: Sabotage, seeds: u64) -> String {
    let mut found = (1..=seeds).filter_map(|seed| {
        let outcome = run(&plan(seed, sabotage));
        outcome.violations.into_iter().next()
    });
    found.next().unwrap_or_else(|| panic!("{sabotage:?} was not detected in {seeds} seeds"))
}

#[test]
fn seeds_have_no_violation_and_all_nodes_converge() {
    let (mut incarnations, mut cuts, mut fetches, mut images) = (0, 0, 0, 0);
    for seed in 1..=10 {
        let outcome = run(&Plan::new(seed, SECONDS));
        images += outcome.images;
        incarnations += outcome.incarnations;
        cuts += outcome.cuts;
        fetches += outcome.fetches;
        assert!(outcome.violations.is_empty(), "seed {seed}: {:?}", outcome.violations);
        assert!(outcome.converged, "seed {seed}: {:#?}", outcome.nodes);
        assert!(outcome.acknowledged > 0, "seed {seed} did nothing");
    }
    // The faults had their effects: nodes returned as new incarnations, ends of logs were cut,
    // payloads were fetched, and images were received by nodes that lacked deleted frames.
    let happened = [incarnations, cuts, fetches, images];
    assert!(happened.iter().all(|count| *count > 0), "{happened:?}");
}

#[test]
fn a_former_leader_campaigns_after_frames_that_it_committed_ahead_of_its_disk_were_retired() {
    let outcome = run(&Plan::new(273, 10));
    assert!(outcome.violations.is_empty() && outcome.converged, "{:?}", outcome.violations);
}

#[test]
fn a_host_that_becomes_the_leader_before_its_removal_is_still_replaced() {
    let outcome = run(&Plan::new(2_918, 10));
    assert!(outcome.violations.is_empty() && outcome.converged, "{outcome:?}");
    assert_eq!(outcome.replaced, 1);
}

#[test]
fn equal_seeds_give_equal_runs_and_others_differ() {
    let runs = [5, 5, 6].map(|seed| run(&Plan::new(seed, SECONDS)));
    assert_eq!(runs[0], runs[1]);
    assert_ne!(runs[0].trace, runs[2].trace);
}

#[test]
fn an_entry_without_its_payload_is_detected() {
    let violation = first_violation(Sabotage::NeverHoldBack, 4);
    assert!(violation.contains("without its payload"), "{violation}");
}

#[test]
fn a_forgotten_vote_is_detected_as_two_leaders_of_a_term() {
    let violation = first_violation(Sabotage::ForgetVotes, 40);
    assert!(violation.contains("two leaders"), "{violation}");
}

#[test]
fn a_node_that_lost_data_but_kept_its_incarnation_is_detected() {
    let violation = first_violation(Sabotage::KeepIdentity, 20);
    let seen = ["lost data", "another frame", "cut", "committed", "not in the log", "range"];
    assert!(seen.iter().any(|words| violation.contains(words)), "{violation}");
}

#[test]
fn an_order_acknowledged_before_its_commit_is_detected_as_lost() {
    let violation = first_violation(Sabotage::AcknowledgeEarly, 20);
    assert!(violation.contains("acknowledged orders are not in the log"), "{violation}");
}

#[test]
fn an_order_that_was_sent_twice_is_detected() {
    let violation = first_violation(Sabotage::RepeatOrders, 1);
    assert!(violation.contains("more than once"), "{violation}");
}

#[test]
fn an_engine_with_other_events_is_detected() {
    let violation = first_violation(Sabotage::SkipCommand, 1);
    assert!(violation.contains("derived other events"), "{violation}");
}

#[test]
fn a_node_with_a_different_state_stops_and_the_others_continue() {
    let mut led = 0;
    for seed in 1..=4 {
        // The fourth host is a learner.
        for host in 1..=4 {
            let outcome = run(&Plan { learners: 1, ..plan(seed, Sabotage::Astray(host)) });
            assert!(outcome.violations.is_empty(), "seed {seed}: {:?}", outcome.violations);
            assert_eq!(outcome.halted, [host], "seed {seed}");
            assert!(outcome.converged, "seed {seed}: {:#?}", outcome.nodes);
            // There are no other faults, so a second term means that the leader had to hand over.
            led += u32::from(outcome.terms > 1);
        }
    }
    assert!((1..=4 * 2).contains(&led), "{led} of them led");
}

#[test]
fn after_a_power_loss_of_all_the_longest_log_continues() {
    let mut given_up = 0;
    for seed in 1..=12 {
        let plan = Plan { blackout: true, ..plan_of(seed) };
        let outcome = run(&plan);
        assert!(outcome.violations.is_empty(), "seed {seed}: {:?}", outcome.violations);
        assert!(outcome.converged, "seed {seed}: {:#?}", outcome.nodes);
        assert_eq!(outcome.refounded, 1, "seed {seed}");
        given_up += outcome.given_up;
    }
    // In some runs acknowledged orders were lost, because no disk had them.
    assert!(given_up > 0);
}

#[test]
fn a_quorum_given_up_without_the_longest_log_is_detected() {
    let seen = (1..=30).find_map(|seed| {
        let plan = Plan { blackout: true, sabotage: Some(Sabotage::Haste), ..plan_of(seed) };
        run(&plan).violations.into_iter().next()
    });
    assert!(seen.is_some_and(|violation| violation.contains("but another log reaches")));
}

#[test]
fn a_host_is_replaced_despite_faults() {
    for seed in 1..=8 {
        let outcome = run(&Plan { replaces: true, ..plan_of(seed) });
        assert!(outcome.violations.is_empty(), "seed {seed}: {:?}", outcome.violations);
        assert!(outcome.converged, "seed {seed}: {:#?}", outcome.nodes);
        assert_eq!(outcome.replaced, 1, "seed {seed}");
    }
}

/// Three nodes with commits in memory, with all kinds of faults.
fn plan_of(seed: u64) -> Plan {
    Plan {
        learners: u32::from(seed.is_multiple_of(3)),
        sabotage: None,
        ..plan(seed, Sabotage::KeepIdentity)
    }
}

#[test]
fn staging_without_a_limit_is_detected() {
    let violation = first_violation(Sabotage::UnboundedStaging, 10);
    assert!(violation.contains("has staged"), "{violation}");
}

#[test]
fn a_cluster_without_repair_does_not_converge() {
    assert!((1..=4).any(|seed| !run(&plan(seed, Sabotage::NoRepair)).converged));
}

#[test]
fn an_image_of_another_state_is_detected() {
    let violation = first_violation(Sabotage::StaleImages, 20);
    assert!(violation.contains("with another state"), "{violation}");
}

#[test]
fn a_cluster_without_images_does_not_converge() {
    assert!((1..=10).any(|seed| !run(&plan(seed, Sabotage::NoImages)).converged));
}

#[test]
fn another_leader_serves_within_a_quarter_of_a_second() {
    let mut gaps: Vec<_> = (1..=3).flat_map(|seed| run(&Plan::kills(seed, 20)).gaps).collect();
    gaps.sort_unstable();
    assert!(gaps.len() > 50, "{} kills", gaps.len());
    let p99 = gaps[gaps.len() * 99 / 100];
    assert!(p99 <= Nanos::from_millis(250), "{gaps:?}");
}

#[test]
fn a_slow_or_stopped_follower_does_not_delay_commits() {
    // Orders arrive at most 30 ms apart, a sync can take as long, and a follower is away for a
    // second.
    let late = Nanos::from_millis(100);
    for seed in 1..=6 {
        let outcome = run(&Plan::lags(seed, 20));
        assert!(outcome.violations.is_empty(), "seed {seed}: {:?}", outcome.violations);
        assert!(outcome.converged, "seed {seed}: {:#?}", outcome.nodes);
        assert!(outcome.terms == 1 && outcome.stall <= late, "seed {seed}: {:?}", outcome.stall);
        assert!(outcome.committed > 1_000, "seed {seed}: {}", outcome.committed);
    }
    // The measured value does rise when a leader is away.
    assert!(run(&Plan::kills(1, SECONDS)).stall > late);
}

#[test]
fn log_time_follows_real_time_despite_changes_of_leaders_and_clocks() {
    // A frame can be committed this much later than it was stamped, and reach a follower as late.
    let late = Nanos::from_millis(100);
    for seed in 1..=6 {
        let outcome = run(&Plan::clocks(seed, 20));
        assert!(outcome.violations.is_empty(), "seed {seed}: {:?}", outcome.violations);
        assert!(outcome.converged, "seed {seed}: {:#?}", outcome.nodes);
        assert!(outcome.terms > 3, "seed {seed}: {} terms", outcome.terms);
        assert!(outcome.jump <= late, "seed {seed}: log time jumped by {}", outcome.jump);
    }
}

const KEY: ClusterKey = ClusterKey::new([3; ClusterKey::BYTES]);
const NOW: Moment = Moment { monotonic: Nanos(1), wall: Nanos(1) };

/// Host 2 of three, with an empty log.
fn second_of_three() -> SimNode {
    node_of(2, &[1, 2, 3], Durability::Memory)
}

/// Host `host` of a cluster of `voters`, with an empty log.
fn node_of(host: u32, voters: &[u32], durability: Durability) -> SimNode {
    let settings = Settings {
        cluster: 1,
        key: KEY,
        id: NodeId::first(host),
        voters: voters.to_vec(),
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
    let members = Members::first(voters, &[]);
    let control = SimControl(ControlState { term: 0, vote: 0, members, members_index: 0 });
    Node::new(settings, SimLog::new(), Box::<SimImages>::default(), control, NOW).unwrap()
}

fn heartbeat(from: NodeId, to: NodeId, commit: u64) -> Vec<u8> {
    let mut message = Message::default();
    message.set_msg_type(MessageType::MsgHeartbeat);
    (message.from, message.to, message.term) = (from.raft(), to.raft(), 1);
    message.commit = commit;
    let mut bytes = Vec::new();
    let packet = Packet { from, to: Some(to), body: Body::Raft(message) };
    Codec::new(1, &KEY).encode(&packet, &mut bytes);
    bytes
}

#[test]
fn messages_from_or_to_earlier_incarnations_are_dropped() {
    let (mut node, mut out) = (second_of_three(), Outbox::default());
    let (first, here) = (NodeId::first(1), NodeId::first(2));
    node.receive(NOW, &heartbeat(first.next(), here, 0), &mut out).unwrap();
    assert_eq!((node.leader(), node.counters().stale_incarnation), (Some(first.next()), 0));
    node.receive(NOW, &heartbeat(first, here, 0), &mut out).unwrap();
    node.receive(NOW, &heartbeat(first.next(), here.next(), 0), &mut out).unwrap();
    assert_eq!((node.leader(), node.counters().stale_incarnation), (Some(first.next()), 2));
}

#[test]
fn a_node_that_lacks_a_committed_frame_stops_with_advice() {
    let (mut node, mut out) = (second_of_three(), Outbox::default());
    let lost = heartbeat(NodeId::first(1), NodeId::first(2), 10);
    let failure = node.receive(NOW, &lost, &mut out).unwrap_err();
    assert!(matches!(failure, NodeFailure::LostTail { commit: 10, last: 0 }), "{failure}");
    assert!(failure.to_string().contains("started as a new incarnation"));
}

#[test]
fn a_single_voter_leads_again_only_once_its_log_is_durable() {
    let (mut node, mut out) = (node_of(1, &[1], Durability::Disk), Outbox::default());
    let tick = Timing::default().tick;
    let mut now = NOW;
    let mut passes = |node: &mut SimNode, out: &mut Outbox, ticks: usize, is_fast: bool| {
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
    node.propose(now, 1, vec![Line::ZERO], &mut out).unwrap().unwrap();
    node.resign(now, &mut out).unwrap();
    let now = passes(&mut node, &mut out, elections, false);
    node.campaign(now, &mut out).unwrap().unwrap();
    assert_eq!((node.is_leader(), node.term()), (false, term));

    passes(&mut node, &mut out, elections, true);
    assert!(node.is_serving() && node.term() > term);
}

#[test]
fn all_payload_modes_and_durabilities_survive_all_faults() {
    for (payload, durability, voters) in [
        (PayloadMode::Unicast, Durability::Memory, 3),
        (PayloadMode::Unicast, Durability::Disk, 5),
        (PayloadMode::Multicast, Durability::Disk, 3),
        (PayloadMode::Multicast, Durability::Memory, 5),
    ] {
        let plan = Plan { payload, durability, voters, learners: 1, ..Plan::new(77, SECONDS) };
        let outcome = run(&plan);
        assert!(outcome.violations.is_empty(), "{plan:?}: {:?}", outcome.violations);
        assert!(outcome.converged, "{plan:?}: {:#?}", outcome.nodes);
    }
}
