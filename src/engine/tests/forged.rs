//! An engine that accepts a snapshot with an extreme number must get through a further day.

use super::forging::{AFTERNOON, Forgery, MORNING, NEXT_DAY, must_survive, play};
use super::notation::script;
use super::snapshot::SMALL;
use super::world::{SEED, SEGMENT_BYTES, World};
use crate::{Engine, FrameList};

#[test]
fn no_huge_number_of_a_snapshot_causes_a_panic() {
    no_number_causes_a_panic(&[64]);
}

mod long {
    #[test]
    fn no_number_at_the_end_of_any_range_causes_a_panic() {
        super::no_number_causes_a_panic(&[8, 16, 31, 32, 62, 63, 64, 128]);
    }
}

fn no_number_causes_a_panic(bits: &[u32]) {
    let mut world = World::with(SMALL);
    for line in script::lines(include_str!("../../../tests/golden/market.txt")) {
        play(&mut world, line);
    }
    play(&mut world, MORNING);
    let snapshot = world.engine.snapshot();
    let frames_before = world.command_log.0.len();
    play(&mut world, AFTERNOON);
    play(&mut world, NEXT_DAY);
    let frames = &world.command_log.0[frames_before..];

    let limits = SMALL.limits(SEGMENT_BYTES);
    let last_snapshot = |forged: &[u8]| {
        let mut engine = Engine::from_snapshot(forged, &limits, SEED).ok()?;
        // A node compares this with the file's header.
        (engine.next_command() == frames[0].0.first_sequence).then_some(())?;
        for (header, payload) in frames {
            engine.apply(header, payload, &mut FrameList::default()).ok()?;
        }
        Some(engine.snapshot())
    };
    let forgeries = Forgery::of_varints(&snapshot, bits);
    must_survive(&snapshot, forgeries, |forged| last_snapshot(forged).is_some());
}
