//! Tests of snapshots: an engine restored from one gives the same events as the original, byte for
//! byte, and invalid bytes give an error.

use std::path::PathBuf;
use std::{env, fs};

use proptest::prelude::*;
use rialto_protocol::types::{Nanos, SnapshotError, SnapshotWriter};

use super::fuzz::{corpus, is_applied, mutant, owners};
use super::notation::script;
use super::oracle::{line, steps};
use super::version::VERSION_RELEASED;
use super::world::{SEGMENT_BYTES, World};
use crate::{
    Capacity, Engine, FrameList, IndexSeed, SNAPSHOT_FORMAT, VERSION_MAX, full_state_hash,
};

/// An engine restored from the snapshot of another. It has another seed for its indexes, because
/// nothing may depend on it.
fn reborn(engine: &Engine) -> Engine {
    let bytes = engine.snapshot();
    let seed = IndexSeed::new([bytes.len().to_le_bytes()[0]; IndexSeed::BYTES]);
    let founded = engine.sizing.founded.limits(engine.limits.event_segment_bytes);
    let mut twin = Engine::from_snapshot(&bytes, &founded, seed).unwrap();
    assert!(twin.snapshot() == bytes, "the restored engine writes another snapshot");
    assert_eq!(twin.full_state_hash(), full_state_hash(&bytes));
    assert_eq!(twin.state_hash(), engine.state_hash());
    // Snapshots have no counters, but scenarios show them.
    twin.counters = engine.counters;
    twin
}

/// Replays a log, and replaces the engine before frame `cut` by one restored from its snapshot.
fn continued(commands: &FrameList, cut: usize) -> (FrameList, Engine) {
    let mut engine = Engine::new(&Capacity::SMALL.limits(SEGMENT_BYTES), super::world::SEED);
    let mut events = FrameList::default();
    for (frame, (header, payload)) in commands.0.iter().enumerate() {
        if frame == cut {
            engine = reborn(&engine);
        }
        engine.apply(header, payload, &mut events).unwrap();
    }
    (events, engine)
}

fn assert_continues(world: &World, cut: usize) {
    let (events, engine) = continued(&world.command_log, cut);
    assert!(events == world.events, "other events after a snapshot before frame {cut}");
    assert!(
        engine.snapshot() == world.engine.snapshot(),
        "another state after a snapshot at {cut}"
    );
}

proptest! {
    #![proptest_config(super::cases(120))]

    #[test]
    fn snapshot_at_any_frame_of_a_trading_day_changes_nothing(
        steps in steps(120),
        rule in 0_u8..4,
        has_listing_rules: bool,
        cuts in prop::collection::vec(any::<prop::sample::Index>(), 3),
    ) {
        let mut world = World::ruled(rule).with_listing_rules(has_listing_rules);
        world.pace = Nanos::from_micros(1);
        script::run(&mut world, "fee venue account=2 maker=-1.23 taker=4.56");
        for (number, step) in (1..).zip(&steps) {
            script::run(&mut world, &line(step, number));
        }
        for cut in cuts {
            assert_continues(&world, cut.index(world.command_log.0.len()));
        }
    }

    #[test]
    fn snapshot_at_any_frame_of_random_commands_changes_nothing(
        mutants in prop::collection::vec(mutant(), 1..150),
        cuts in prop::collection::vec(any::<prop::sample::Index>(), 3),
    ) {
        let mut world = owners();
        let corpus = corpus();
        for (number, mutant) in (1..).zip(mutants) {
            let command = mutant.of(&corpus, &world, number);
            if is_applied(&command) {
                world.apply_lines(&command);
            }
        }
        for cut in cuts {
            assert_continues(&world, cut.index(world.command_log.0.len()));
        }
    }
}

#[test]
fn every_scenario_gives_the_same_events_with_engines_restored_from_snapshots() {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../tests/golden");
    let (mut commands, mut snapshots) = (0_u32, 0);
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            continue; // Scenarios of earlier versions.
        }
        let scenarios = fs::read_to_string(&path).unwrap();
        let (mut world, mut twin) = (World::open(), World::open());
        let mut plain = false;
        for (number, line) in (1..).zip(scenarios.lines()) {
            if line.starts_with("# ") {
                (world, twin, plain) = (World::open(), World::open(), false);
            }
            // `nearly full` sets a stream's number without events, which a snapshot refuses.
            plain |= line.starts_with("nearly full");
            for command in script::lines(line).filter(|_| !line.starts_with("    ")) {
                let said = script::run(&mut twin, command);
                assert_eq!(said, script::run(&mut world, command), "{}:{number}", path.display());
                // Not after each command, because a snapshot takes longer than a scenario.
                commands += 1;
                if !plain && commands % 3 == 0 {
                    twin.engine = reborn(&twin.engine);
                    snapshots += 1;
                }
            }
            assert!(twin.events == world.events, "{}:{number}", path.display());
        }
    }
    assert!(snapshots > 500, "{snapshots}");
}

/// The capacity of a small venue, the same as in the fuzz tests.
pub(super) const SMALL: Capacity = Capacity {
    orders: 4_096,
    balances: 64,
    currencies: 2,
    firms: 4,
    ports: 8,
    accounts: 8,
    instruments: 4,
};

/// Snapshots of a small venue at several times of a day, by name, under the rules of a version.
fn small_venue(version: u32) -> Vec<(&'static str, Vec<u8>)> {
    let mut world = World::of(version, SMALL);
    let mut taken = vec![("empty", world.engine.snapshot())];
    let mut play = |lines: &[&str]| {
        for line in lines {
            let said = script::run(&mut world, line);
            assert!(!said.iter().any(|event| event.starts_with("refused")), "{line}: {said:?}");
        }
        world.engine.snapshot()
    };
    let market: Vec<_> = script::lines(include_str!("../../../tests/golden/market.txt")).collect();
    taken.push(("market", play(&market)));
    if version > 1 {
        play(&["A1 buy 1/9 1 ACME @1.00 ioc id=web-7"]);
    }
    if version > 2 {
        play(&["suspend 4", "firm OMEG open=1", "account 6 OMEG", "stop OMEG"]);
    }
    taken.push((
        "trading",
        play(&[
            "fee venue account=2 maker=-1.23 taker=4.56",
            "fee firm ALFA maker=3.33 taker=0",
            "limit firm ALFA ACME OrderQuantity 2000",
            "limit venue USD GrossExposure 1000000.00",
            "limit venue DuplicateWindow 1",
            "limit venue SymbolMessageRate 300",
            "limit port A1 MessageRate 500",
            "band ACME 200 for=1s",
            "A1 sell 1 100 ACME @10.00",
            "A1 sell 2 100 ACME @10.00 floor=30",
            "A1 sell 3 100 ACME @10.05 display=N",
            "B1 buy 1 110 ACME @10.00 ioc",
            "bust B1.1 A1.1 erroneous",
            "A1 short 4 50 CHIP @10.00 account=5",
            "A1 buy 5 100 ACME @9.90 tif=6 expires=20",
            "A1 buy 6 100 ACME @11.00 cross=C",
            "B1 buy 7/2 100 BOLT @10.00",
        ]),
    ));
    taken.push((
        "auctions",
        play(&[
            "halt CHIP T1",
            "phase ACME opening",
            "B1 buy 8 20 ACME @10.50",
            "down B1",
            "resume CHIP for=9s",
        ]),
    ));
    taken.push(("night", play(&["calendar * opening=14:31 open=14:32 close=14:50", "day end"])));
    taken
}

/// The bytes of a released format never change. Those of the newest format may change until its
/// version is released; `RIALTO_GOLDEN=write` then writes the new ones.
#[test]
fn bytes_of_each_snapshot_format_do_not_change() {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../tests/corpus/snapshot");
    let of = |version| small_venue(version).into_iter().map(move |it| (version, it));
    for (version, (name, bytes)) in (1..=VERSION_MAX).flat_map(of) {
        let path = folder.join(match version {
            1 => name.to_owned(),
            2..=6 => format!("{name}-{}", bytes[0]),
            // It may share its format with an earlier version.
            _ => format!("{name}-{}-v{version}", bytes[0]),
        });
        let is_released = version <= VERSION_RELEASED;
        if !is_released && env::var_os("RIALTO_GOLDEN").is_some_and(|value| value == "write") {
            fs::create_dir_all(&folder).unwrap();
            fs::write(path, bytes).unwrap();
            continue;
        }
        assert!(fs::read(&path).unwrap() == bytes, "{} changed", path.display());
        Engine::from_snapshot(&bytes, &SMALL.limits(SEGMENT_BYTES), super::world::SEED).unwrap();
    }
}

#[test]
fn damaged_snapshot_is_an_error_or_another_valid_state() {
    let limits = SMALL.limits(SEGMENT_BYTES);
    let (_, bytes) = small_venue(VERSION_MAX).swap_remove(2);
    let read = |bytes: &[u8]| Engine::from_snapshot(bytes, &limits, super::world::SEED);
    for length in (0..bytes.len()).step_by(7) {
        assert!(read(&bytes[..length]).is_err(), "of {length} bytes");
    }
    let mut sound = 0;
    for bit in (0..bytes.len() * 8).step_by(3) {
        let mut damaged = bytes.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        if let Ok(engine) = read(&damaged) {
            assert!(engine.snapshot() == damaged, "bit {bit}");
            sound += 1;
        }
    }
    // Some flipped bits give a valid state: no other part contradicts a name, a time or a limit.
    assert!(sound > 0);
    assert!(read(&[&bytes[..], b"!"].concat()).is_err());
}

/// A number can be written with more bytes than it needs. The state is the same then, but not the
/// snapshot, and so not its hash.
#[test]
fn snapshot_with_a_number_in_more_bytes_than_it_needs_is_refused() {
    let limits = SMALL.limits(SEGMENT_BYTES);
    let mut refused = 0;
    for (name, bytes) in small_venue(VERSION_MAX) {
        for at in (0..bytes.len()).filter(|&at| bytes[at] < 0x80) {
            let mut longer = bytes.clone();
            longer[at] |= 0x80;
            longer.insert(at + 1, 0);
            match Engine::from_snapshot(&longer, &limits, super::world::SEED) {
                Ok(engine) => assert!(engine.snapshot() == longer, "{name}: byte {at}"),
                Err(_) => refused += 1,
            }
        }
    }
    assert!(refused > 1_000, "{refused}");
}

#[test]
fn a_restored_engine_knows_which_login_keeps_its_orders() {
    let mut world = World::open_of(VERSION_MAX);
    for line in ["up A1 keep", "A1 buy 1 100 ACME @10.00", "B1 buy 1 100 ACME @9.00"] {
        script::run(&mut world, line);
    }
    world.engine = reborn(&world.engine);
    for line in ["down A1", "down B1", "wait 60s"] {
        script::run(&mut world, line);
    }
    assert_eq!(script::run(&mut world, "show orders"), ["1 open orders"]);
}

#[test]
fn snapshot_of_another_format_or_venue_is_refused_with_its_reason() {
    let (_, mut bytes) = small_venue(VERSION_MAX).swap_remove(0);
    let read = |bytes: &[u8], capacity: Capacity| {
        Engine::from_snapshot(bytes, &capacity.limits(SEGMENT_BYTES), super::world::SEED)
    };
    let other = read(&bytes, Capacity { orders: 4_095, ..SMALL });
    assert_eq!(other.unwrap_err(), SnapshotError::Limits);
    bytes[0] += 1;
    assert_eq!(read(&bytes, SMALL).unwrap_err(), SnapshotError::Format(SNAPSHOT_FORMAT + 1));
}

#[test]
fn snapshot_with_limits_that_no_venue_can_have_is_refused() {
    let read = |capacity: Capacity, segment_bytes: u64| {
        let mut out = SnapshotWriter::default();
        out.put(&(SNAPSHOT_FORMAT, capacity, segment_bytes));
        Engine::limits_of_snapshot(&out.finish())
    };
    assert!(read(SMALL, SEGMENT_BYTES).is_ok());
    for segment_bytes in [0, 64, u64::MAX] {
        assert!(read(SMALL, segment_bytes).is_err(), "{segment_bytes}");
    }
    for number in [0, u32::MAX] {
        assert!(read(Capacity { orders: number, ..SMALL }, SEGMENT_BYTES).is_err());
        assert!(read(Capacity { ports: number, ..SMALL }, SEGMENT_BYTES).is_err());
        assert!(read(Capacity { accounts: number, ..SMALL }, SEGMENT_BYTES).is_err());
        assert!(read(Capacity { balances: number, ..SMALL }, SEGMENT_BYTES).is_err());
    }
}

#[test]
fn snapshot_with_a_log_time_out_of_range_is_refused() {
    let limits = SMALL.limits(SEGMENT_BYTES);
    let mut engine = World::of(VERSION_MAX, SMALL).engine;
    engine.now = Nanos::MAX;
    let read = Engine::from_snapshot(&engine.snapshot(), &limits, super::world::SEED);
    assert_eq!(read.unwrap_err(), SnapshotError::Contradiction("the log time is out of range"));
}
