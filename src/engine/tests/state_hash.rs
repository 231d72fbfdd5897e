//! Tests of the state hash: it is sampled at known sequences, compared with the leader's, and equal
//! wherever the commands are.

use rialto_protocol::types::command::{CommandHeader, StateHash, Tick};
use rialto_protocol::types::{FRAME_COMMANDS_MAX, Nanos, Record};
use zerocopy::FromZeros;

use super::notation::script;
use super::replay::replay;
use super::world::World;
use crate::{ApplyError, CommandError, SAMPLE_INTERVAL, StateSample};

/// Applies full frames of ticks until the next sample is taken.
fn until_sampled(world: &mut World) -> StateSample {
    let before = world.engine.last_sample();
    let tick = Tick { header: CommandHeader::internal::<Tick>(Nanos::ZERO), reserved: [0; 40] };
    while world.engine.last_sample() == before {
        for _ in 0..FRAME_COMMANDS_MAX {
            world.commands.push_lines(tick.lines());
        }
        world.seal();
    }
    world.engine.last_sample().unwrap()
}

fn proposal(sample: StateSample) -> StateHash {
    let StateSample { at_sequence, hash } = sample;
    let header = CommandHeader::internal::<StateHash>(Nanos::ZERO);
    StateHash { header, at_sequence, hash, ..StateHash::new_zeroed() }
}

#[test]
fn sample_is_taken_at_the_first_frame_that_reaches_an_interval_and_confirmed() {
    let mut world = World::open();
    let sample = until_sampled(&mut world);
    let past = sample.at_sequence - SAMPLE_INTERVAL;
    assert!((0..FRAME_COMMANDS_MAX as u64).contains(&past), "{past} past");
    assert_eq!(sample.hash, world.engine.state_hash());
    script::run(&mut world, "A1 sell 1 100 ACME @10.00");
    assert_ne!(sample.hash, world.engine.state_hash());
    let said = world.apply(&proposal(sample));
    assert_eq!(said, [format!("state behind {} confirmed", sample.at_sequence)]);
    let (events, replayed) = replay(&world.command_log);
    assert_eq!(events, world.events);
    assert_eq!(replayed.last_sample(), Some(sample));
}

#[test]
fn node_with_another_state_than_the_leader_stops() {
    let mut world = World::open();
    let sample = until_sampled(&mut world);
    let theirs = StateSample { hash: sample.hash ^ 1, ..sample };
    world.commands.push(&proposal(theirs));
    let (header, payload) = world.commands.seal(world.now);
    let seen = world.events.0.len();
    let result = world.engine.apply(&header, &payload, &mut world.events);
    let error = CommandError::OtherState {
        sequence: header.first_sequence,
        at_sequence: sample.at_sequence,
        ours: sample.hash,
        theirs: theirs.hash,
    };
    assert_eq!(result, Err(ApplyError::Command(error)));
    assert_eq!(world.events.0.len(), seen);
}

#[test]
fn hash_without_a_sample_or_from_a_port_is_ignored() {
    let mut world = World::open();
    let sample = until_sampled(&mut world);
    let unknown = StateSample { at_sequence: sample.at_sequence + 1, ..sample };
    assert!(world.apply(&proposal(unknown)).is_empty());
    let header = world.header::<StateHash>("A1");
    assert!(world.apply(&StateHash { header, ..proposal(sample) }).is_empty());
    for _ in 0..16 {
        until_sampled(&mut world);
    }
    assert!(world.apply(&proposal(sample)).is_empty(), "too old");
    assert_eq!(
        script::run(&mut world, "show ignored"),
        ["1 not allowed, 2 hashes of an unknown state"]
    );
}

#[test]
fn different_event_changes_the_hash() {
    let hash = |line: &str| {
        let mut world = World::open();
        script::run(&mut world, line);
        world.engine.state_hash()
    };
    let asked = hash("A1 sell 1 100 ACME @10.00");
    assert_eq!(asked, hash("A1 sell 1 100 ACME @10.00"));
    assert_ne!(asked, hash("A1 sell 1 100 ACME @10.01"));
    assert_ne!(hash("deposit 1 10.00 USD"), hash("deposit 2 10.00 USD"));
}
