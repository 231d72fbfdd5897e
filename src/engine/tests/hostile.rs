//! Input with which a broker could try to slow the exchange down. The tests count steps instead of
//! measuring time, so that they do not fail on a slow machine.

use rialto_event_store::{LogKind, Options, Writer};
use rialto_protocol::types::Side;
use rialto_protocol::types::command::NewOrder;
use rialto_protocol::types::{Price, Quantity, Symbol, UserRefNum};
use rialto_runtime::agent::Agent as _;
use zerocopy::FromZeros;

use super::notation::script;
use super::world::{SEED, SEGMENT_BYTES, World};
use crate::order_manager::Filter;
use crate::{Capacity, Engine, EngineAgent, EngineParts, RecoveredEngine, RecoveryParts};

/// An index position computed without a secret key, as in common hash maps.
fn unkeyed_home(key: u64, bits: u32) -> u64 {
    let mixed = (key ^ key >> 32).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    let mixed = (mixed ^ mixed >> 29).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    mixed >> (64 - bits)
}

#[test]
fn chosen_user_reference_numbers_do_not_slow_down_lookups() {
    const ORDERS: usize = 2_000;
    const BITS: u32 = 13; // Slots of an index for 4,096 orders.
    let port = 1_u64 << 40;
    let together: Vec<u32> =
        (1..).filter(|&n| unkeyed_home(port | u64::from(n), BITS) < 32).take(ORDERS).collect();
    let in_turn: Vec<u32> = (1..).take(ORDERS).collect();
    let far_apart: Vec<u32> = (1..).map(|n| n << BITS).take(ORDERS).collect();
    for numbers in [together, in_turn, far_apart] {
        let mut world = World::open();
        let header = world.header::<NewOrder>("A1");
        for number in numbers {
            world.apply(&NewOrder {
                header,
                price: Price(100),
                symbol: Symbol::new("ACME").unwrap(),
                user_ref_num: UserRefNum(number),
                quantity: Quantity(1),
                side: b'B',
                time_in_force: b'0',
                display: b'Y',
                capacity: b'A',
                intermarket_sweep: b'N',
                cross_type: b'N',
                ..NewOrder::new_zeroed()
            });
        }
        assert_eq!(world.engine.books().order_count(), ORDERS);
        let longest = world.engine.order_manager().orders.longest_probe();
        assert!(longest < 32, "a look-up steps over {longest} entries");
        script::run(&mut world, "down A1");
        script::run(&mut world, "wait 10s");
        assert_eq!(world.engine.books().order_count(), 0);
    }
}

/// How many orders the index looks at for a port's mass cancel of a symbol. It must find those
/// that a walk over all orders of the port finds, in the same order.
fn steps_to_list(world: &mut World, port: &str, symbol: &str) -> usize {
    steps_with(world, port, (symbol, None, 0))
}

fn steps_with(
    world: &mut World,
    port: &str,
    (symbol, side, group): (&str, Option<Side>, u16),
) -> usize {
    let id = world.port(port);
    let manager = &mut world.engine.manager;
    let instrument = manager.instrument(Symbol::new(symbol).unwrap()).unwrap_or_default();
    let port = manager.ports.get(id.0).unwrap();
    let (mut listed, mut walked, mut next) = (Vec::new(), Vec::new(), port.oldest);
    let steps = manager.orders.list_in(port, Filter::new(instrument, side, group, 0), &mut listed);
    while !next.is_none() {
        let order = manager.orders.get(next);
        let passes = (instrument.is_none() || order.instrument == instrument)
            && side.is_none_or(|it| it == order.side)
            && [0, order.group_id].contains(&group);
        walked.extend(passes.then_some((order.order, next)));
        next = order.younger;
    }
    assert_eq!(listed, walked);
    steps
}

#[test]
fn mass_cancels_by_symbol_look_only_once_at_the_orders_in_other_symbols() {
    let mut world = World::open();
    for number in 1..=1_000 {
        script::run(&mut world, &format!("A1 buy {number} 1 ACME @0.01"));
    }
    script::run(&mut world, "A1 masscancel 1001 symbol=BOLT");
    script::run(&mut world, "A1 buy 1002 100 BOLT @1.00");
    assert_eq!(world.engine.books().order_count(), 1_001);
    assert_eq!(steps_to_list(&mut world, "A1", "BOLT"), 2);
    script::run(&mut world, "A1 masscancel 1003 symbol=ACME");
    assert_eq!([(); 2].map(|()| steps_to_list(&mut world, "A1", "ACME")), [1_000, 0]);
}

#[test]
fn mass_cancels_by_side_or_group_look_only_once_at_the_other_orders() {
    let mut world = World::open();
    for number in 1..=1_000 {
        script::run(&mut world, &format!("A1 buy {number} 1 ACME @0.01 group=1"));
    }
    for filter in [("", Some(Side::Sell), 0), ("", None, 2), ("ACME", Some(Side::Sell), 1)] {
        assert_eq!([(); 2].map(|()| steps_with(&mut world, "A1", filter)), [1_000, 0]);
    }
}

proptest::proptest! {
    #![proptest_config(super::cases(32))]

    #[test]
    fn the_indexes_survive_the_reuse_of_handles(
        steps in proptest::collection::vec((0..3_usize, 0..2_usize, 0..8_u8, 1..12_u32), 300),
    ) {
        let mut world = World::open();
        script::run(&mut world, "port A3 ALFA orders account=1");
        script::run(&mut world, "up A3");
        for (number, (port, symbol, kind, back)) in (12..).zip(steps) {
            let (port, symbol) = (["A1", "A3", "B1"][port], ["ACME", "BOLT"][symbol]);
            let line = match kind {
                0..3 => format!("{port} buy {number} 100 {symbol} @1.00 group={kind}"),
                3 => format!("{port} sell {number} 100 {symbol} @1.00"),
                4 | 5 => format!("{port} cancel {}", number - back),
                6 => format!("{port} masscancel {number} symbol={symbol}"),
                _ => {
                    steps_to_list(&mut world, port, symbol);
                    let side = (back % 2 == 0).then_some(Side::Buy);
                    let symbol = if back < 6 { symbol } else { "" };
                    steps_with(&mut world, port, (symbol, side, u16::try_from(back % 3).unwrap()));
                    continue;
                }
            };
            script::run(&mut world, &line);
        }
    }
}

#[test]
fn a_duty_cycle_ends_after_a_frame_with_thousands_of_events() {
    let mut world = World::open();
    for (number, symbol) in (1..=2_200).zip(["ACME", "CHIP"].iter().cycle()) {
        script::run(&mut world, &format!("A1 buy {number} 1 {symbol} @0.01"));
    }
    assert_eq!(world.engine.books().order_count(), 2_200);
    let lines =
        ["A1 masscancel 3000 symbol=ACME", "A1 masscancel 3001", "A1 buy 3002 1 ACME @0.01"];
    for line in lines {
        script::run(&mut world, line);
    }

    let scratch = tempfile::tempdir_in("/dev/shm").unwrap();
    let open = |name, kind, bytes| {
        Writer::open(&scratch.path().join(name), Options::new(kind, bytes)).unwrap().0
    };
    let mut commands = open("commands", LogKind::Commands, crate::memory::MEMORY_SEGMENT_BYTES);
    let events = open("events", LogKind::Events, SEGMENT_BYTES);
    let frames = &world.command_log.0;
    for (header, payload) in frames {
        commands.append(header, payload).unwrap();
    }
    commands.commit(frames[frames.len() - lines.len()].0.start);
    let engine = Engine::new(&Capacity::SMALL.limits(SEGMENT_BYTES), SEED);
    let logs = RecoveryParts {
        engine,
        commands: commands.reader(),
        existing_events: events.reader(),
        events,
    };
    let recovered = RecoveredEngine::replay(logs, &mut |_| {}).unwrap();
    let mut agent = EngineAgent::open(EngineParts::standalone(recovered));
    commands.commit(commands.chain().end);
    assert_eq!([(); 3].map(|()| agent.do_work(world.now).unwrap()), [2, 1, 0]);
}

#[test]
fn icebergs_do_not_kill_a_fill_or_kill_that_needs_few_of_their_parts() {
    let mut world = World::open();
    for number in 1..=101 {
        script::run(&mut world, &format!("A1 buy {number} 100 ACME @0.01 floor=1"));
    }
    let before = world.engine.chain().next_sequence;
    script::run(&mut world, "B1 sell 1 102 ACME @0.01 ioc min=102");
    assert_eq!(world.engine.chain().next_sequence - before, 1 + 3 * 102, "each fill refreshes");
}
