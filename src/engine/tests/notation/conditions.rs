//! The notation of conditions, and more of such orders than one command handles.

use rialto_protocol::types::command::Identity;
use rialto_protocol::types::{ClientOrderId, Conditions, Line, Nanos, Price};

use super::script::{option, parse_decimal, span};
use crate::tests::world::OPENING;

/// The lines of an order's command, with its id and conditions. A stop price has four decimals, or
/// is in units; `till` counts from the opening.
pub(crate) fn identified(order: &[Line], options: &[&str]) -> Vec<Line> {
    let text = |name| option::<String>(options, name);
    let id = text("id").map_or_default(|id| ClientOrderId::new(&id).unwrap());
    let stop = text("stop").map_or(0, |it| parse_decimal(&it, 4 * u8::from(it.contains('.'))));
    let conditions = Conditions {
        stop: Price(stop.cast_unsigned()),
        expires: text("till").map_or(Nanos::ZERO, |it| OPENING.after(span(&it))),
        last_date: option(options, "until").unwrap_or(if options.contains(&"tif=1") {
            Conditions::NO_DATE
        } else {
            0
        }),
    };
    if (id, conditions) == Default::default() {
        return order.to_vec();
    }
    [&Identity::added_to(order, id)[..2], &[Identity::line(id, conditions)]].concat()
}

/// The events of a day's start after its definitions.
pub(crate) fn after_start(events: &[String]) -> &[String] {
    events.rsplit(|it| it.starts_with("system Start")).next().unwrap()
}

#[test]
fn many_stop_orders_are_carried_and_triggered_in_batches_also_across_snapshots() {
    use super::script::run;
    use crate::tests::world::{SEED, World};
    use crate::{Capacity, Engine};

    const STOPS: usize = 100_000;
    let world = &mut World::with(Capacity { orders: 1 << 17, ..Capacity::SMALL });
    let market = include_str!("../../../../tests/golden/market.txt").replace("2500", "101000");
    for line in super::script::lines(&market).chain(["deposit 1 100,000 ACME"]) {
        run(world, line);
    }
    for number in 1..=STOPS {
        run(world, &format!("A1 sell {number} 1 ACME @market tif=1 stop=1.00"));
    }
    run(world, "day end");
    let batches = |world: &mut World, lines: [&str; 2], word: &str| {
        let mut said = lines.map(|line| run(world, line)).to_vec();
        world.engine =
            Engine::from_snapshot(&world.engine.snapshot(), &world.engine.limits, SEED).unwrap();
        while world.engine.next_wake() <= world.now {
            said.push(run(world, "wait 10ms"));
        }
        let counts =
            said.iter().map(|events| events.iter().filter(|it| it.starts_with(word)).count());
        assert_eq!(counts.clone().sum::<usize>(), STOPS);
        (counts.max().unwrap(), said.concat().pop().unwrap())
    };
    let (most, last) = batches(world, ["day start 20260303", "up B1"], "carried");
    assert!(most == 4_096 && last.starts_with("B1 up"), "{most} {last}");
    let (most, last) =
        batches(world, ["B1 buy 1 100001 ACME @1.00", "B1 sell 2 1 ACME @1.00"], "triggered");
    assert_eq!((most, &*last), (64, "executed A1.100000 1 ACME @1.00 Removed, 0 left"));
    assert_eq!(run(world, "show balance 1 ACME"), ["10000 ACME, 0 held"]);
}

#[test]
fn a_mass_cancel_by_symbol_finds_the_parked_orders_of_its_port_also_after_a_snapshot() {
    use super::script::run;
    use crate::Engine;
    use crate::tests::world::{SEED, World};

    let world = &mut World::open();
    for order in
        ["A1 buy 1 100 BOLT", "A1 buy 2 100 ACME", "A1 buy 3 100 BOLT", "B1 buy 1 100 BOLT"]
    {
        run(world, &format!("{order} @1.00 tif=1"));
    }
    run(world, "day end");
    run(world, "up A1 parked");
    assert_eq!(run(world, "A1 masscancel 4 symbol=ACME")[1..], ["canceled A1.2 100 User, 0 left"]);
    assert_eq!(run(world, "A1 masscancel 5 symbol=ACME").len(), 1);
    world.engine =
        Engine::from_snapshot(&world.engine.snapshot(), &world.engine.limits, SEED).unwrap();
    let canceled = [1, 3].map(|number| format!("canceled A1.{number} 100 User, 0 left"));
    assert_eq!(run(world, "A1 masscancel 6 symbol=BOLT")[1..], canceled);
}
