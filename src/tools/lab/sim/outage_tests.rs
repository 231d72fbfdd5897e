//! Scenarios after which a healthy majority must serve. Each runs with several seeds, and must fail
//! with one of them when its protection is switched off.

use std::panic::catch_unwind;

use rialto_consensus::sabotage::Flaw;
use rialto_consensus::{FrameLog as _, Troubles};
use rialto_event_store::Durability;
use rialto_protocol::types::command::Put;
use rialto_protocol::types::{Nanos, PutAction, Record as _, Table};

use super::faults::YEAR;
use super::host::{Host, Loss};
use super::machine::records;
use super::world::World;
use super::{Plan, Sabotage};

const SEEDS: u64 = 8;

fn check(flaw: Flaw, (voters, durability): (u32, Durability), scenario: fn(&mut World)) {
    let run = |seed, sabotage| {
        let plan = Plan { voters, learners: 0, durability, sabotage, ..Plan::lags(seed, 0) };
        let mut world = World::new(plan);
        world.calm = true;
        scenario(&mut world);
        pass(&mut world, 4);
        let before = world.checks.acknowledged();
        pass(&mut world, 1);
        assert!(world.checks.acknowledged() > before, "seed {seed}: nobody is served");
    };
    (1..=SEEDS).for_each(|seed| run(seed, None));
    let fails = |seed| catch_unwind(|| run(seed, Some(Sabotage::Flaw(flaw)))).is_err();
    assert!((1..=SEEDS).any(fails), "the scenario does not meet {flaw:?}");
}

fn pass(world: &mut World, seconds: u64) {
    world.run_until(world.now.after(Nanos::from_secs(seconds)));
    world.checks.orders_are_in_the_log_once();
    assert_eq!(world.checks.violations, [""; 0], "seed {}", world.plan.seed);
}

#[test]
fn hosts_that_join_an_unfit_founder_one_by_one_get_its_market() {
    check(Flaw::PromoteBeforeMarket, (5, Durability::Memory), |world| {
        (3..=5).for_each(|host| world.stop(host));
        world.host_mut(1).suffer(Troubles::NO_LINK);
        pass(world, 5);
        assert_eq!(world.checks.acknowledged(), 0);
        world.start(3);
    });
}

#[test]
fn a_founder_that_loses_its_lead_writes_the_rest_of_its_market_and_no_row_in_halves() {
    let plan = Plan { voters: 3, learners: 0, durability: Durability::Disk, ..Plan::lags(1, 0) };
    let mut world = World::new(plan);
    world.calm = true;
    let row = |key: u16| {
        Put::parts(Table::FACTS, &key.to_le_bytes(), PutAction::Store, Put::ANY, &[0; 900])
    };
    (1..=3).for_each(|host| world.stop(host));
    world.staging_bytes = rialto_consensus::STAGING_BYTES_MAX;
    world.host_mut(1).large_market =
        (0..1_000).flat_map(row).flat_map(|it| it.lines().to_vec()).collect();
    (1..=3).for_each(|host| world.start(host));
    let written =
        |world: &World| world.host(1).node().map_or(0, |it| it.log().chain().next_sequence);
    while written(&world) < 100 {
        world.run_until(world.now.after(Nanos::from_micros(10)));
    }
    assert!(written(&world) < 7_000);
    let (now, process) = (world.moment(1), world.host_mut(1).process.as_mut().unwrap());
    process.replica.node_mut().resign(now, &mut process.transport).unwrap();

    let (mut read, mut parts, mut whole) = (0, 0, 0);
    for _ in 0..5_000 {
        while let Some(frame) = world.host(1).node().unwrap().log().payload(read + 1) {
            read += 1;
            for command in records(frame) {
                parts =
                    Put::view(command).map_or(0, |put| if put.offset == 0 { 1 } else { parts + 1 });
                whole += usize::from(parts == row(0).len());
            }
        }
        world.run_until(world.now.after(Nanos::from_millis(1)));
    }
    assert_eq!((whole, world.checks.terms()), (1_000, 2));
    assert!(world.checks.acknowledged() > 0);
}

#[test]
fn a_founder_that_is_killed_twice_writes_each_row_of_its_market_once() {
    const ROWS: u16 = 1_000;
    let plan = Plan { voters: 3, learners: 0, durability: Durability::Disk, ..Plan::lags(1, 0) };
    let mut world = World::new(plan);
    world.calm = true;
    let row = |key: u16| {
        Put::parts(Table::FACTS, &key.to_le_bytes(), PutAction::Store, Put::ANY, &[0; 900])
    };
    for host in 1..=3 {
        world.stop(host);
    }
    world.staging_bytes = rialto_consensus::STAGING_BYTES_MAX;
    world.host_mut(1).large_market =
        (0..ROWS).flat_map(row).flat_map(|it| it.lines().to_vec()).collect();
    for host in 1..=3 {
        world.start(host);
    }

    let mut frames_read = 0;
    let mut parts = Vec::new();
    let mut stored = Vec::new();
    let mut kills_at = vec![3_000, 100];
    while world.now < Nanos::from_secs(20) && world.checks.acknowledged() == 0 {
        // A real node deletes no frame before the last command of its market.
        world.host_mut(1).next_image = u64::MAX;
        let step = if kills_at.is_empty() { 1_000 } else { 10 };
        world.run_until(world.now.after(Nanos::from_micros(step)));
        let log = world.host(1).node().unwrap().log();
        while let Some(frame) = log.payload(frames_read + 1) {
            frames_read += 1;
            for command in records(frame) {
                // The start of a term drops the parts of an unfinished row.
                let Some(put) = Put::view(command).filter(|put| put.header.kind == Put::KIND)
                else {
                    parts.clear();
                    continue;
                };
                parts.extend_from_slice(command);
                if put.action == PutAction::Store.byte() {
                    stored.push(std::mem::take(&mut parts));
                }
            }
        }
        let written = log.chain().next_sequence;
        if kills_at.pop_if(|commands| written >= *commands).is_some() {
            assert!(stored.len() < ROWS.into(), "the market is unfinished");
            world.stop(1);
            world.start(1);
        }
    }
    assert_eq!(stored.len(), usize::from(ROWS));
    assert!(stored.concat() == world.host(1).large_market, "each row once, and in order");
    assert!(kills_at.is_empty() && world.checks.acknowledged() > 0);
}

#[test]
fn a_voter_returns_after_a_spare_has_run_in_its_place() {
    check(Flaw::TrustAnyIncarnation, (3, Durability::Memory), |world| {
        pass(world, 2);
        (2..=3).for_each(|host| world.stop(host));
        pass(world, 1);
        let real = std::mem::replace(world.host_mut(3), Host::new(3, false));
        world.start(3);
        pass(world, 2);
        *world.host_mut(3) = real;
        world.start(3);
    });
}

#[test]
fn a_pause_of_the_followers_disks_deposes_nobody() {
    check(Flaw::HeartbeatsWaitForDisk, (3, Durability::Disk), |world| {
        pass(world, 2);
        for host in 2..=3 {
            world.host_mut(host).stalled_until = world.now.after(Nanos::SECOND);
        }
        pass(world, 2);
        assert_eq!(world.checks.terms(), 1);
    });
}

#[test]
fn of_equal_logs_one_recovers_the_quorum() {
    check(Flaw::EqualLogsAllRecover, (3, Durability::Memory), |world| {
        pass(world, 2);
        for host in 1..=3 {
            world.stop(host);
            world.host_mut(host).loss = Loss::Cache;
            world.start(host);
        }
        world.operator.has_lost_quorum = true;
        pass(world, 2);
    });
}

#[test]
fn hosts_that_return_to_a_restored_venue_at_their_address_serve_nobody() {
    for seed in 1..=SEEDS {
        let world = &mut World::new(Plan { voters: 3, learners: 0, ..Plan::lags(seed, 0) });
        world.calm = true;
        pass(world, 2);
        (1..=3).for_each(|host| world.stop(host));
        world.network.has_other_venue = true;
        (1..=3).for_each(|host| world.start(host));
        // The other venue's failover leaves the address free for a moment.
        for second in 0..14 {
            world.network.has_other_venue = second != 11;
            pass(world, 1);
            let mut running = world.hosts.iter().flat_map(|host| &host.process);
            assert!(running.all(|it| it.replica.served_term() == 0), "seed {seed}, {second} s");
        }
    }
}

/// Whether log time is within seconds of the clock of host 1.
fn is_on_time(world: &mut World) -> bool {
    let logged = world.serving().unwrap().log().chain().time;
    world.moment(1).wall.0.abs_diff(logged.0) < Nanos::from_secs(5).0
}

#[test]
fn log_time_leaves_a_slow_clock_for_two_right_ones_and_ignores_a_step_of_all() {
    check(Flaw::NeverStepForward, (3, Durability::Memory), |world| {
        pass(world, 2);
        (1..=3).for_each(|host| world.stop(host));
        pass(world, 300);
        world.host_mut(2).behind = Nanos::from_secs(200);
        (1..=2).for_each(|host| world.start(host));
        pass(world, 4);
        assert!(!is_on_time(world));
        world.start(3);
        pass(world, 4);
        assert!(is_on_time(world));
        (1..=3).for_each(|host| world.host_mut(host).ahead = YEAR);
        pass(world, 3);
        (1..=3).for_each(|host| world.host_mut(host).ahead = Nanos::ZERO);
    });
}

#[test]
fn a_vote_does_not_count_while_the_report_with_the_voters_clock_is_lost() {
    check(Flaw::CountVoteWithoutClock, (3, Durability::Memory), |world| {
        pass(world, 2);
        world.host_mut(1).ahead = YEAR;
        for _ in 0..20 {
            (1..=3).for_each(|host| world.stop(host));
            (1..=3).for_each(|host| world.start(host));
            for (loss, millis) in [(1_000, 100), (300, 400)] {
                world.network.loss = loss;
                world.run_until(world.now.after(Nanos::from_millis(millis)));
            }
        }
        world.network.loss = 0;
    });
}

#[test]
fn a_quorum_given_up_without_the_longest_log_is_detected() {
    let sabotage = Some(Sabotage::Haste);
    let world = &mut World::new(Plan { voters: 3, learners: 0, sabotage, ..Plan::lags(1, 0) });
    world.calm = true;
    pass(world, 2);
    world.stop(3);
    pass(world, 2);
    (1..=2).for_each(|host| world.stop(host));
    world.start(3);
    world.operator.has_lost_quorum = true;
    world.run_until(world.now.after(Nanos::from_secs(4)));
    assert!(world.checks.violations[0].contains("but another log reaches"));
}
