//! A host behind a long line, while the leader makes tiny frames.

use rialto_consensus::{FrameLog as _, PayloadMode, STAGING_BYTES_MAX};
use rialto_event_store::Durability;
use rialto_protocol::types::Nanos;

use super::Plan;
use super::network::Line;
use super::world::World;

const FAR: u32 = 2;

/// A leader and a learner without the multicast, which was cut off during 3,000 frames.
fn cut_off(payload: PayloadMode, line: Line) -> World {
    let durability = Durability::Memory;
    let mut world =
        World::new(Plan { voters: 1, learners: 1, payload, durability, ..Plan::lags(1, 0) });
    (world.calm, world.staging_bytes) = (true, STAGING_BYTES_MAX);
    world.host_mut(1).next_image = u64::MAX;
    world.run_until(Nanos::from_secs(2));
    world.stop(FAR);
    world.start(FAR);
    world.network.deaf.insert(FAR);
    world.network.lines.insert(FAR, line);
    world.network.blocked.insert((1, FAR));
    trade(&mut world, 3_000);
    world.network.blocked.clear();
    world
}

/// Makes 5,000 frames a second.
fn trade(world: &mut World, frames: u32) {
    for _ in 0..frames {
        world.enter_orders_at(1);
        world.run_until(world.now.after(Nanos::from_micros(200)));
    }
    assert_eq!(world.checks.violations, [""; 0]);
}

/// The frames and the bytes that the far host lacks.
fn lacks(world: &World) -> (u64, u64) {
    let [near, far] = [1, FAR].map(|host| *world.host(host).node().unwrap().log().chain());
    (near.index - far.index, near.end.0 - far.end.0)
}

#[test]
fn a_host_catches_up_under_load_over_a_long_line() {
    for payload in [PayloadMode::Multicast, PayloadMode::Unicast] {
        let world = &mut cut_off(payload, Line::new(Nanos::from_millis(50), 1_000));
        assert!(lacks(world).0 >= 3_000);
        trade(world, 5_000);
        assert!(lacks(world).0 < 500, "{payload:?}: {:?}", lacks(world));
    }
}

#[test]
fn a_line_that_is_too_slow_is_filled_but_not_flooded() {
    for payload in [PayloadMode::Multicast, PayloadMode::Unicast] {
        let world = &mut cut_off(payload, Line::new(Nanos::from_millis(20), 8));
        let (_, bytes) = lacks(world);
        world.run_until(world.now.after(Nanos::from_millis(1_500)));
        assert!(world.host(FAR).node().unwrap().lag() > Nanos::SECOND);
        // A byte takes a microsecond, and envelopes and descriptors add half as many.
        world.run_until(world.now.after(Nanos::from_micros(2 * bytes - 1_500_000)));
        let sent = world.network.lines[&FAR].bytes;
        assert!(lacks(world).0 < 10 && sent < 2 * bytes, "{payload:?}: {sent} for {bytes}");
    }
}
