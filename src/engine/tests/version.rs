//! Tests of the rules' versions: a command activates a version, never an earlier one, and an
//! unknown one stops the engine.

use rialto_protocol::types::command::{ActivateVersion, CommandHeader, Identity};
use rialto_protocol::types::{ClientOrderId, Nanos, RecordError};
use zerocopy::FromZeros as _;

use super::notation::script;
use super::world::{self, World};
use crate::{ApplyError, CommandError, Engine, SNAPSHOT_FORMAT, VERSION_MAX};

/// The newest version that a release has. No test rewrites the events or snapshots up to it.
pub(super) const VERSION_RELEASED: u32 = 8;

pub(super) fn to(version: u32) -> ActivateVersion {
    let header = CommandHeader::internal::<ActivateVersion>(Nanos::ZERO);
    ActivateVersion { header, version, ..ActivateVersion::new_zeroed() }
}

#[test]
fn log_begins_with_version_1_and_ignores_activations_of_no_later_version() {
    let mut world = World::open_of(1);
    assert_eq!(world.engine.version(), 1);
    for version in [0, 1] {
        assert!(world.apply(&to(version)).is_empty());
        assert_eq!(world.engine.version(), 1);
    }
    assert_eq!(world.engine.counters().not_allowed, 2);
}

#[test]
fn activation_tells_the_feed_the_trading_states_that_it_changes() {
    let mut world = World::open_of(1);
    script::run(&mut world, "phase ACME preopen");
    assert_eq!(world.apply(&to(2)), ["ACME PreOpen *", "version 2 active"]);
}

#[test]
fn activation_from_a_participant_is_ignored() {
    let mut world = World::open();
    let header = world.header::<ActivateVersion>("A1");
    world.apply(&ActivateVersion { header, ..to(VERSION_MAX + 1) });
    assert_eq!((world.engine.version(), world.engine.counters().not_allowed), (VERSION_MAX, 1));
}

#[test]
fn activation_of_an_unknown_version_stops_the_engine() {
    let mut world = World::open();
    world.commands.push(&to(VERSION_MAX + 1));
    let (header, payload) = world.commands.seal(world.now.after(Nanos::SECOND));
    let version = VERSION_MAX + 1;
    let (sequence, knows) = (header.first_sequence, VERSION_MAX);
    let error = CommandError::UnknownVersion { sequence, version, knows };
    let result = world.engine.apply(&header, &payload, &mut world.events);
    assert_eq!(result, Err(ApplyError::Command(error)));
}

/// Programs that know only version 1 stop at such a command, so no gateway may write one before.
#[test]
fn order_with_a_client_order_id_is_unreadable_under_version_1() {
    let mut world = World::open_of(1);
    script::run(&mut world, "A1 buy 1 10 ACME @10.00");
    let (_, order) = world.command_log.0.last().unwrap();
    let lines = Identity::added_to(order, ClientOrderId::new("web-7").unwrap());
    let sequence = world.commands.push_lines(&lines);
    let (header, payload) = world.commands.seal(world.now.after(Nanos::SECOND));
    let why = RecordError::Lines { kind: lines[0].0[0], lines: 3 };
    let error = CommandError::Unreadable { sequence, why };
    let result = world.engine.apply(&header, &payload, &mut world.events);
    assert_eq!(result, Err(ApplyError::Command(error)));
}

fn run(world: &mut World, lines: &[&str]) -> Vec<String> {
    lines.iter().flat_map(|line| script::run(world, line)).collect()
}

#[test]
fn replace_cannot_keep_its_original_before_version_3() {
    let mut world = World::open_of(2);
    let said = run(&mut world, &["A1 buy 1 10 ACME @10.00", "A1 replace 1 by 2 10 @off keep"]);
    assert_eq!(said[1..], ["canceled A1.1 10 User, 0 left *"]);
}

#[test]
fn version_3_takes_over_the_suspensions_and_references_of_version_2() {
    let mut world = World::open_of(2);
    run(&mut world, &["status 2 suspended", "deposit 1 1.00 USD ref=7"]);
    run(&mut world, &["day end", "day start 20260303", "deposit 1 1.00 USD ref=8"]);
    let limits = world.engine.limits;
    world.engine = Engine::from_snapshot(&world.engine.snapshot(), &limits, world::SEED).unwrap();
    assert_eq!(world.apply(&to(3)), ["version 3 active"]);
    run(&mut world, &["day end", "day start 20260304", "day end", "day start 20260305"]);
    assert_eq!(
        run(&mut world, &["deposit 1 1.00 USD ref=7", "deposit 1 1.00 USD ref=8", "suspend 2"]),
        [
            "refused Transfer, RepeatedReference",
            "refused Transfer, RepeatedReference",
            "account 2 of BETA Suspended (market file, compliance)"
        ]
    );
}

/// Until a version is activated, a node can return to the previous program, which reads no later
/// format.
#[test]
fn snapshot_has_the_active_version_and_its_format() {
    for (version, format) in
        [(1, 7), (2, 8), (3, 9), (4, 10), (5, 11), (8, 13), (VERSION_MAX, SNAPSHOT_FORMAT)]
    {
        let engine = World::open_of(version).engine;
        let bytes = engine.snapshot();
        assert_eq!(u16::from(bytes[0]), format);
        let limits = Engine::limits_of_snapshot(&bytes).unwrap();
        let twin = Engine::from_snapshot(&bytes, &limits, world::SEED).unwrap();
        assert_eq!(twin.version(), version);
    }
}
