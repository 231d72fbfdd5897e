//! A node restarts after a power cut, with damaged or truncated frames in its unsynced log.

use rialto_consensus::FrameLog as _;
use rialto_event_store::Durability;
use rialto_protocol::types::Nanos;

use super::host::Loss;
use super::world::World;
use super::{Plan, Sabotage};

fn in_memory() -> World {
    let durability = Durability::Memory;
    let mut world = World::new(Plan { voters: 3, learners: 0, durability, ..Plan::lags(1, 0) });
    world.calm = true;
    world
}

fn run_for(world: &mut World, millis: u64) {
    world.run_until(world.now.after(Nanos::from_millis(millis)));
    assert_eq!(world.checks.violations, [""; 0]);
}

/// Starts a stopped host as after a power cut that left its log as it is now.
fn reboot(world: &mut World, host: u32) {
    let former = world.host(host).id;
    let target = &mut world.hosts[host as usize - 1];
    let (log, _) = target.disk.as_mut().unwrap();
    log.sync_now();
    log.lose_power(&mut world.rng);
    target.loss = Loss::Cache;
    world.start(host);
    assert!(world.host(host).id.incarnation > former.incarnation);
}

fn votes_again(world: &mut World, host: u32) {
    run_for(world, 3_000);
    let id = world.host(host).id;
    assert!(world.host(host).node().unwrap().members().voters.contains(&id));
}

/// The third host is away while the leader and a follower commit. Both stop, and the follower comes
/// back first, without the end of its log. Returns the violations.
fn half_repaired_follower(sabotage: Option<Sabotage>) -> Vec<String> {
    let durability = Durability::Disk;
    let plan = Plan { voters: 3, learners: 0, durability, sabotage, ..Plan::lags(1, 0) };
    let mut world = World::new(plan);
    world.calm = true;
    run_for(&mut world, 2_000);
    let leader = world.leader().unwrap();
    let [follower, third] = [leader % 3 + 1, (leader + 1) % 3 + 1];
    world.stop(third);
    let (shared, acknowledged) = (world.checks.committed(), world.checks.acknowledged());
    let images = world.host(follower).images.copy();
    while world.checks.acknowledged() < acknowledged + 2 {
        run_for(&mut world, 1);
    }
    world.stop(leader);
    world.stop(follower);
    world.host_mut(follower).images = images;
    let behind = world.host(follower).files().0.committed().saturating_sub(shared);
    world.damage_end(follower, behind);
    for host in [third, follower, leader] {
        world.start(host);
        world.run_until(world.now.after(Nanos::from_secs(3)));
    }
    if world.checks.violations.is_empty() {
        votes_again(&mut world, follower);
    }
    world.checks.orders_are_in_the_log_once();
    world.checks.violations
}

#[test]
fn a_host_whose_damage_hides_its_acknowledgements_elects_nobody() {
    assert_eq!(half_repaired_follower(None), [""; 0]);
    let violations = half_repaired_follower(Some(Sabotage::KeepVoteAfterRepair));
    assert!(violations[0].contains("committed another frame"), "{violations:?}");
}

#[test]
fn damage_before_the_snapshot_does_not_stop_a_node() {
    let mut world = in_memory();
    while world.host(3).images.newest_index() == 0 {
        run_for(&mut world, 10);
    }
    let snapshot = world.host(3).images.newest_index();
    world.stop(3);
    reboot(&mut world, 3);
    let log = world.host_mut(3).node_mut().unwrap().log_mut();
    assert_eq!(log.base().0, 0, "the log still has the changes that founded the cluster");
    log.damaged = (1..snapshot, true);
    votes_again(&mut world, 3);
}

#[test]
fn a_node_that_is_killed_while_it_reads_the_members_from_its_log_skips_no_change() {
    // The fuse kills it at that write to its disk, or with 0 at none.
    for fatal_write in 0..=5 {
        let mut world = in_memory();
        while world.host(3).images.newest_index() == 0 {
            run_for(&mut world, 10);
        }
        let members = world.host(3).node().unwrap().members().clone();
        assert_eq!((members.voters.len(), world.host(3).files().0.base().0), (3, 0));
        // Without a leader, the node has only its own log to tell it what is committed.
        for host in 1..=3 {
            world.stop(host);
        }
        world.host_mut(3).loss = Loss::Log;
        for fuse in [fatal_write, 0] {
            world.stop(3);
            world.start(3);
            world.host(3).fuse.set(fuse);
            run_for(&mut world, 200);
        }
        let node = world.host(3).node().unwrap();
        assert_eq!(*node.members(), members, "killed at write {fatal_write}");
        assert_eq!(world.host(3).files().1.state.members, members);
    }
}

#[test]
fn frames_that_were_cut_do_not_return_as_committed() {
    let mut world = in_memory();
    while world.leader().is_none_or(|it| world.host(it).files().0.base().0 == 0) {
        run_for(&mut world, 10);
    }
    let deposed = world.leader().unwrap();
    let others = [deposed % 3 + 1, (deposed + 1) % 3 + 1];
    for host in others {
        world.stop(host);
    }
    run_for(&mut world, 100);
    world.stop(deposed);
    let (on_disk, images) =
        (world.host(deposed).files().0.clone(), world.host(deposed).images.copy());
    let stale = *on_disk.chain();

    for host in others {
        world.start(host);
    }
    run_for(&mut world, 2_000);
    assert!(world.host(others[0]).files().0.chain().term > stale.term);
    assert!(stale.index > on_disk.committed());
    world.start(deposed);
    run_for(&mut world, 2_000);
    world.stop(others[0]);
    reboot(&mut world, others[0]);
    votes_again(&mut world, others[0]);

    // The control file is synced at each change of members. The log was not written back.
    world.stop(deposed);
    let target = world.host_mut(deposed);
    let (log, file) = target.disk.as_mut().unwrap();
    assert!(file.state.members_index > stale.index);
    (*log, target.images) = (on_disk, images);
    reboot(&mut world, deposed);
    votes_again(&mut world, deposed);
}
