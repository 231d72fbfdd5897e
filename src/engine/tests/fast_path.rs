//! Compares the fast path with the full checks: both must give the same events and the same state.

use proptest::prelude::*;

use super::super::{Capacity, Engine, FrameList};
use super::fuzz::{corpus, is_applied, mutant, owners};
use super::oracle::{line, steps};
use super::script;
use super::world::{SEED, SEGMENT_BYTES, World};

/// Applies the commands of a world again, all with the full checks. Returns how many of them had
/// taken the fast path.
fn compare(world: &World) -> u64 {
    let mut twin = Engine::new(&Capacity::SMALL.limits(SEGMENT_BYTES), SEED);
    twin.checks_fully = true;
    let mut events = FrameList::default();
    for (header, payload) in &world.command_log.0 {
        twin.apply(header, payload, &mut events).unwrap();
    }
    assert!(events == world.events, "the fast path gives other events");
    assert!(twin.snapshot() == world.engine.snapshot(), "the fast path gives another state");
    assert_eq!((twin.counters, twin.fast_path_commands), (world.engine.counters, 0));
    world.engine.fast_path_commands
}

#[test]
fn simple_limit_orders_and_their_cancels_take_the_fast_path() {
    let mut world = World::open();
    for line in [
        // The first order opens balances.
        "A1 buy 1 100 ACME @9.90",
        "B1 buy 1 100 ACME @9.80",
        // Trades on arrival.
        "B1 sell 2 100 ACME @9.90",
        "A1 buy 2 100 ACME @9.91",
        "A1 sell 3 100 ACME @10.10",
        "A1 buy 4 100 ACME @9.80 postonly=P",
        "A1 cancel 2",
        "A1 cancel 3 to 50",
        "A1 cancel 3",
    ] {
        script::run(&mut world, line);
    }
    assert_eq!(compare(&world), 5);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 250, ..ProptestConfig::default() })]

    #[test]
    fn the_fast_path_changes_nothing_of_a_trading_day(
        steps in steps(150),
        rule in 0_u8..4,
        has_fees: bool,
        has_listing_rules: bool,
    ) {
        let mut world = World::ruled(rule).with_listing_rules(has_listing_rules);
        if has_fees {
            script::run(&mut world, "fee venue account=2 maker=1.23 taker=4.56");
        }
        for (number, step) in (1..).zip(&steps) {
            script::run(&mut world, &line(step, number));
        }
        compare(&world);
    }

    #[test]
    fn the_fast_path_changes_nothing_of_random_commands(
        mutants in prop::collection::vec(mutant(), 1..150),
    ) {
        let mut world = owners();
        let corpus = corpus();
        for (number, mutant) in (1..).zip(mutants) {
            let command = mutant.of(&corpus, &world, number);
            if is_applied(&command) {
                world.apply_lines(&command);
            }
        }
        compare(&world);
    }
}
