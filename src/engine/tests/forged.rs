//! A snapshot's checksum does not prove that its numbers are in range. Each of them is replaced by
//! extreme ones here, and an engine that accepts the result must get through a further day.

use super::notation::script;
use super::snapshot::SMALL;
use super::world::{SEED, SEGMENT_BYTES, World};
use crate::{Engine, FrameList};

/// Fills every part of a snapshot.
const BEFORE: &str = "\
    fee venue account=2 maker=-1.23 taker=4.56; fee firm ALFA maker=3.33 taker=0; \
    limit firm ALFA ACME OrderQuantity 2000; limit venue USD GrossExposure 1000000.00; \
    limit account 2 SharesPerDay 100000; limit venue DuplicateWindow 1; \
    limit venue SymbolMessageRate 300; limit port A1 MessageRate 500; band ACME 200 for=1s; \
    A1 sell 1 100 ACME @10.00 id=web-7; A1 sell 2 90 ACME @10.00 floor=30; \
    A1 sell 3 100 ACME @10.05 display=N; B1 buy 1 110 ACME @10.00 ioc; \
    bust B1.1 A1.1 erroneous; A1 short 4 50 CHIP @10.00 account=5; \
    A1 buy 5 100 ACME @9.90 tif=6 expires=20; A1 buy 6 100 ACME @11.00 cross=C; \
    A1 buy 7 10 ACME @9.85 tif=1; A1 sell 8 10 ACME @market tif=1 stop=9.90; \
    phase BOLT opening; B1 buy 2 100 BOLT @10.00; issue ACME account=2; \
    announce ACME 20260303 dividend 0.01; A2 buy 1 1 ACME @9.00; down A2";

/// Uses every part.
const AFTER: &str = "\
    B1 buy 3 200 ACME @10.05 ioc; B1 sell 4 110 ACME @9.85 ioc; B1 buy 5 20 CHIP @10.00; \
    A1 sell 9 100 BOLT @10.00 id=web-8; A1 replace 4 by 10 60 @10.01; A1 cancel 10 to 40; \
    deposit 1 1.00 USD; deposit 2 1 ACME; phase BOLT continuous; \
    bust B1.5 A1.4 erroneous; wait 60s; up A2; A2 buy 3 1 ACME @9.00; halt ACME T1; \
    resume ACME; wait 600s; phase ACME closing; phase ACME closed; term 2; day end; \
    day start 20260303; up A1; up B1; A1 buy 1 10 ACME @10.00; B1 sell 1 20 ACME @9.85; day end";

fn play(world: &mut World, lines: &str) {
    for line in lines.split("; ") {
        let said = script::run(world, line);
        assert!(!said.iter().any(|event| event.starts_with("refused")), "{line}: {said:?}");
    }
}

/// The largest numbers of these sizes, those just below, and 0, as varints. A signed number has the
/// same bytes as twice its size.
fn extremes(bits: &[u32]) -> impl Iterator<Item = Vec<u8>> {
    let ends = bits.iter().map(|bits| u128::MAX >> (128 - bits));
    let numbers = ends.flat_map(|end| [end, end - 1]).chain([0]);
    numbers.map(|mut number| {
        let mut bytes = Vec::new();
        while number >= 0x80 {
            bytes.push(number.to_le_bytes()[0] | 0x80);
            number >>= 7;
        }
        bytes.push(number.to_le_bytes()[0]);
        bytes
    })
}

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
    play(&mut world, BEFORE);
    let snapshot = world.engine.snapshot();
    let frames_before = world.command_log.0.len();
    play(&mut world, AFTER);
    let frames = &world.command_log.0[frames_before..];

    let limits = SMALL.limits(SEGMENT_BYTES);
    let mut accepted = 0;
    let mut panics = Vec::new();
    for at in 0..snapshot.len() {
        let length = snapshot[at..].iter().take_while(|byte| **byte >= 0x80).count() + 1;
        let rest = snapshot.get(at + length..).unwrap_or_default();
        for number in extremes(bits) {
            let forged = [&snapshot[..at], &number, rest].concat();
            let outcome = std::panic::catch_unwind(|| {
                let mut engine = Engine::from_snapshot(&forged, &limits, SEED).ok()?;
                // A node compares this with the file's header.
                (engine.next_command() == frames[0].0.first_sequence).then_some(())?;
                for (header, payload) in frames {
                    engine.apply(header, payload, &mut FrameList::default()).ok()?;
                }
                Some(engine.snapshot())
            });
            match outcome {
                Ok(end) => accepted += usize::from(end.is_some()),
                Err(_) => panics.push(format!("byte {at}: {number:02x?}")),
            }
        }
    }
    assert_eq!(panics, [""; 0]);
    assert!(accepted > snapshot.len() / 4, "only {accepted} got through the day");
}
