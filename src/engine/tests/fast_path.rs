//! Compares the fast path with the full checks: both must give the same events and the same state.

use proptest::prelude::*;

use super::fuzz::{corpus, is_applied, mutant, owners};
use super::naive::LISTINGS;
use super::notation::script;
use super::oracle::{line, steps};
use super::world::{SEED, SEGMENT_BYTES, World};
use crate::{Capacity, Engine, FrameList};

/// Applies the commands of a world again, all with the full checks. Returns how many of them had
/// taken the fast path.
fn compare(world: &World) -> u64 {
    let mut twin = Engine::new(&Capacity::SMALL.limits(SEGMENT_BYTES), SEED);
    twin.manager.checks_fully = true;
    let mut events = FrameList::default();
    for (header, payload) in &world.command_log.0 {
        twin.apply(header, payload, &mut events).unwrap();
    }
    assert!(events == world.events, "the fast path gives other events");
    assert!(twin.snapshot() == world.engine.snapshot(), "the fast path gives another state");
    assert_eq!((twin.counters, twin.fast_path_commands), (world.engine.counters, 0));
    world.engine.fast_path_commands
}

/// Whether the last of these commands takes the fast path, after an order of each side rests in a
/// book with a price band.
fn is_fast(lines: &str) -> bool {
    let mut world = World::ruled(1);
    let market = "band ACME 500 for=5s; A1 buy 1 100 ACME @9.90; B1 sell 1 100 ACME @10.10";
    let mut before = 0;
    for line in market.split("; ").chain(lines.split("; ")) {
        before = world.engine.fast_path_commands;
        let events = script::run(&mut world, line);
        assert!(!events.iter().any(|event| event.contains("rejected")), "{line}: {events:?}");
    }
    compare(&world) > before
}

#[test]
fn the_orders_of_an_ordinary_market_take_the_fast_path() {
    for lines in [
        "A1 buy 2 100 ACME @9.91",
        "A1 buy 2 100 ACME @9.91 id=web-1",
        "A1 buy 3/2 100 ACME @9.91",
        "A1 buy 2 100 ACME @9.91 postonly=P",
        "A1 buy 2 100 ACME @9.91 selfmatch=O",
        "A1 buy 2 100 ACME @9.91 ioc",
        "A1 buy 2 100 ACME @10.10 ioc",
        // The band is its limit.
        "A1 buy 2 100 ACME @10.10; A1 buy 3 100 ACME @20.00",
        // The port's first message in another second.
        "wait 2s; A1 buy 2 100 ACME @9.91",
        "A1 replace 1 by 2 100 @9.92 id=web-1 keep",
        "A1 replace 1 by 2 100 @10.10",
        "A1 cancel 1",
    ] {
        assert!(is_fast(lines), "{lines}");
    }
}

#[test]
fn rare_terms_auctions_and_partial_cancels_take_the_full_checks() {
    for lines in [
        "A1 buy 2 100 ACME @9.91 display=N",
        "A1 buy 2 100 ACME @9.91 floor=10",
        "A1 buy 2 100 ACME @9.91 tif=6 expires=5",
        "A1 buy 2 100 ACME @10.10 ioc min=50",
        "A1 buy 2 100 ACME @9.91 cross=C",
        "A1 cancel 1 to 50",
    ] {
        assert!(!is_fast(lines), "{lines}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 250, ..ProptestConfig::default() })]

    #[test]
    fn the_fast_path_changes_nothing_of_a_trading_day(
        steps in steps(150),
        rule in 0_u8..4,
        has_fees: bool,
        has_listing_rules: bool,
        band_bps in prop::option::of(1_u32..300),
    ) {
        let mut world = World::ruled(rule).with_listing_rules(has_listing_rules);
        if has_fees {
            script::run(&mut world, "fee venue account=2 maker=1.23 taker=4.56");
        }
        if let Some(bps) = band_bps {
            for listing in LISTINGS {
                script::run(&mut world, &format!("band {} {bps} for=5s", listing.symbol));
            }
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
