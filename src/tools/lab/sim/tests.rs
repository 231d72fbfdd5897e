//! Tests a few seeds, and that the checks work: each protection is disabled once, and a check must
//! notice it.

use rialto_consensus::sabotage::Flaw;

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
        resizes: false,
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
    for seed in 1..=20 {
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
fn seeds_that_once_failed_have_no_violation_and_converge() {
    for (seed, seconds, case) in [
        (7_301_012, 8, "a former leader campaigns after frames were retired unapplied"),
        (7_301_150, 8, "a voter is lost, and then a learner whose promotion is in the logs"),
        (7_301_801, 24, "the only host that has applied a promotion is to lose its log"),
        (8_501_575, 60, "an acknowledged frame is cut, and a later leader sends it again"),
    ] {
        let outcome = run(&Plan::new(seed, seconds));
        assert!(outcome.violations.is_empty() && outcome.converged, "{case}: {outcome:#?}");
    }
}

/// Of the usual plans from `RIALTO_SEED` on, the first violation under `flaw`.
fn found_within_200_seeds(flaw: Flaw) -> String {
    violation_within_200_seeds(Sabotage::Flaw(flaw))
}

fn violation_within_200_seeds(sabotage: Sabotage) -> String {
    let first = std::env::var("RIALTO_SEED").map_or(1, |seed| seed.parse().unwrap());
    let found = (first..first + 200).find_map(|seed| {
        let plan = Plan { sabotage: Some(sabotage), ..Plan::new(seed, 60) };
        Some(format!("seed {seed}: {}", run(&plan).violations.first()?))
    });
    found.inspect(|it| println!("{it}")).expect("a violation")
}

#[test]
fn a_wrong_clock_in_the_log_is_detected() {
    assert!(found_within_200_seeds(Flaw::TrustOwnClock).contains("of the future"));
}

#[test]
fn a_cluster_grows_from_one_voter_and_shrinks_despite_faults() {
    for (seed, durability) in (1..).zip([Durability::Disk, Durability::Memory].repeat(2)) {
        let outcome =
            run(&Plan { voters: 1, resizes: true, durability, seconds: 20, ..plan_of(seed) });
        assert!(outcome.violations.is_empty() && outcome.converged, "seed {seed}: {outcome:#?}");
    }
}

#[test]
fn equal_seeds_give_equal_runs_and_others_differ() {
    let runs = [5, 5, 6].map(|seed| run(&Plan::new(seed, SECONDS)));
    assert_eq!(runs[0], runs[1]);
    assert_ne!(runs[0].trace, runs[2].trace);
}

#[test]
fn an_entry_without_its_payload_is_detected() {
    let violation = first_violation(Sabotage::Flaw(Flaw::NeverHoldBack), 4);
    assert!(violation.contains("without its payload"), "{violation}");
}

#[test]
fn a_forgotten_vote_is_detected_as_soon_as_it_is_sent() {
    let violation = found_within_200_seeds(Flaw::ForgetVotes);
    assert!(violation.contains("votes in term"), "{violation}");
}

#[test]
fn a_vote_forgotten_at_a_restart_is_detected_as_two_leaders_of_a_term() {
    let violation = violation_within_200_seeds(Sabotage::ForgetVoteAtRestart);
    assert!(violation.contains("two leaders"), "{violation}");
}

#[test]
fn a_commit_of_an_earlier_term_by_counting_replicas_is_detected() {
    let violation = found_within_200_seeds(Flaw::CommitEarlierTerms);
    let seen = ["committed another frame", "conflict with committed entry"];
    assert!(seen.iter().any(|words| violation.contains(words)), "{violation}");
}

#[test]
fn a_node_that_lost_data_but_kept_its_incarnation_is_detected() {
    let violation = first_violation(Sabotage::KeepIdentity, 20);
    let seen = ["lost data", "another frame", "cut", "committed", "not in the log", "range"];
    assert!(seen.iter().any(|words| violation.contains(words)), "{violation}");
}

#[test]
fn a_node_that_votes_after_damage_has_hidden_its_logs_end_is_detected() {
    let sabotage = Some(Sabotage::KeepVoteAfterRepair);
    let on_disk = |seed| Plan { sabotage, durability: Durability::Disk, ..plan_of(seed) };
    let violation = (1..=40).find_map(|seed| run(&on_disk(seed)).violations.into_iter().next());
    let violation = violation.expect("a violation");
    let seen = ["lost data", "another frame", "cut", "committed", "not in the log"];
    assert!(seen.iter().any(|words| violation.contains(words)), "{violation}");
}

#[test]
fn an_order_acknowledged_before_its_commit_is_detected_as_lost() {
    let violation = first_violation(Sabotage::AcknowledgeEarly, 20);
    assert!(violation.contains("acknowledged orders are not in the log"), "{violation}");
}

#[test]
fn a_night_that_begins_or_ends_in_the_wrong_order_is_detected_without_a_crash() {
    for sabotage in [Sabotage::RecordNightFirst, Sabotage::ClearNightLast] {
        let violation = first_violation(sabotage, 1);
        assert!(
            violation.contains("before its disk") || violation.contains("before a quorum"),
            "{violation}"
        );
    }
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
            let outcome = run(&Plan { learners: 1, ..plan(seed, Sabotage::Diverge(host)) });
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

mod long {
    use super::*;

    #[test]
    fn a_campaign_with_members_that_are_two_changes_old_is_detected() {
        assert!(found_within_200_seeds(Flaw::StaleMembers).contains("changes unapplied"));
    }

    #[test]
    fn a_leader_that_stays_after_its_removal_is_detected() {
        assert!(found_within_200_seeds(Flaw::LeadAfterRemoval).contains("panicked"));
    }
}
