//! The window of client order ids, against a list of all ids of the day.

use proptest::prelude::*;

use super::notation::script;
use super::world::{SEED, SEGMENT_BYTES, World};
use crate::{Capacity, Engine};

/// The firm's window has 16 ids, and each port's 2.
const CAPACITY: Capacity = Capacity { orders: 4, ports: 2, ..Capacity::SMALL };
const MARKET: &str = "
    currency USD 4
    firm ALFA open=2
    port A1 ALFA orders account=1
    port A2 ALFA orders account=1
    account 1 ALFA
    instrument ACME USD 4 tick=100
    deposit 1 1,000,000.00 USD
    day start 20260302
    up A1
    up A2
";

fn open(version: u32) -> World {
    let mut world = World::of(version, CAPACITY);
    script::lines(MARKET).for_each(|line| drop(script::run(&mut world, line)));
    world
}

fn restore(world: &mut World) {
    let limits = CAPACITY.limits(SEGMENT_BYTES);
    world.engine = Engine::from_snapshot(&world.engine.snapshot(), &limits, SEED).unwrap();
}

#[test]
fn version_4_turns_an_exhausted_quota_into_a_window() {
    let (mut world, mut numbers) = (open(3), 1..);
    let mut buy = |world: &mut World, id: u32| {
        let number = numbers.next().unwrap();
        script::run(world, &format!("A1 buy {number} 1 ACME @1.00 ioc id=i{id}")).pop().unwrap()
    };
    for id in 1..=16 {
        assert_eq!(buy(&mut world, id), format!("identified A1.{id} as i{id} of 1"));
    }
    assert_eq!(buy(&mut world, 17), "rejected A1.17 Other id=i17");
    restore(&mut world);
    world.apply(&super::version::to(4));
    assert_eq!(buy(&mut world, 17), "identified A1.18 as i17 of 1");
    restore(&mut world);
    assert_eq!(buy(&mut world, 2), "rejected A1.19 ClientOrderIdUsed id=i2");
    assert_eq!(buy(&mut world, 1), "identified A1.20 as i1 of 1");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn an_id_is_refused_while_it_is_recent_or_its_order_is_open(
        steps in prop::collection::vec((0..30, 0..40, 0..30), 600),
    ) {
        let (mut world, mut twin) = (open(4), open(4));
        let (mut used, mut resting) = (Vec::new(), Vec::new());
        for (number, (port, id, fate)) in (1..).zip(steps) {
            let mut run = |line: String| {
                script::run(&mut twin, &line);
                script::run(&mut world, &line)
            };
            let (port, rests) = (if port == 0 { "A2" } else { "A1" }, fate == 0);
            if rests && resting.len() == 2 {
                let (port, number, _) = resting.remove(0);
                run(format!("{port} cancel {number}"));
            }
            let of_port = |wanted| used.iter().rev().filter(move |(port, _, _)| *port == wanted).take(2);
            let recent = used.iter().rev().take(16).chain(of_port("A1")).chain(of_port("A2"));
            let is_known = recent.chain(&resting).any(|(_, _, other)| *other == id);
            let term = if rests { "" } else { " ioc" };
            let said = run(format!("{port} buy {number} 1 ACME @1.00{term} id=i{id}")).pop().unwrap();
            if is_known {
                prop_assert_eq!(said, format!("rejected {port}.{number} ClientOrderIdUsed id=i{id}"));
            } else {
                prop_assert_eq!(said, format!("identified {port}.{number} as i{id} of 1"));
                used.push((port, number, id));
                resting.extend(rests.then_some((port, number, id)));
            }
            if number % 100 == 50 {
                restore(&mut twin);
            }
        }
        prop_assert!(world.engine.snapshot() == twin.engine.snapshot());
        prop_assert!(world.engine.order_manager().client_order_id_slots() <= 24);
    }
}
